import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { type Scan, ScanExpiredError, scan, toHex, utf8 } from "../dist/index.js";
import { type Request, type Response, fakeNode, refusal, refusingUrl, result } from "./support.js";

type Reply = (request: Request) => Response | "nothing" | "hang up";

const positions = [{ group: 1, height: 8, generation: "0" }, { group: 2, height: 5, generation: "0" }];
const consistent = { prefix: "k", consistent: true } as const;
const item = (key: string) => ({ key: toHex(Buffer.from(key)), type: "counter", value: "7", version: "1" });
const page = (keys: string[], nextCursor: string | null = null, more = {}): Reply => (request) =>
  result(request, { items: keys.map(item), nextCursor, positions, ...more });
const hangUp: Reply = () => "hang up";
const expired: Reply = (request) => refusal(request, -32034, "CURSOR_INVALID", { expired: true });

/** A node whose last reply repeats. */
async function node(t: TestContext, ...script: Reply[]) {
  const { url, requests } = await fakeNode(t, (request, count) => (script[count - 1] ?? script.at(-1) ?? assert.fail())(request));
  return { url, params: () => requests.map(({ body }) => body.params) };
}

async function keysOf(entries: Scan | Promise<Scan>): Promise<unknown[]> {
  const keys = [];
  for await (const { key } of await entries) keys.push(utf8(key));
  return keys;
}

test("every page repeats the options, and false ones are not sent", async (t) => {
  for (const flags of [{}, { reverse: true }, { consistent: true, reverse: true }]) {
    const { url, params } = await node(t, page(["k3", "k2"], "a"), page([], "b"), page(["k1"]));
    const options = { prefix: "k", pageSize: 2, consistent: false, reverse: false, ...flags };
    assert.deepEqual(await keysOf(scan([url], options)), ["k3", "k2", "k1"]);
    assert.deepEqual(params(), [{}, { cursor: "a" }, { cursor: "b" }].map((from) => ({ prefix: "0x6b", limit: 2, ...flags, ...from })));
  }
});

test("entries are decoded with their flags", async (t) => {
  const items = [{ ...item("k1"), provisional: true }, { ...item("k2"), type: "bytes", value: "0x01", expiresAtMs: 9 }];
  const { url } = await node(t, page([], "a", { items: items.slice(0, 1) }), page([], null, { items: items.slice(1), outOfTouch: true }));
  const entries = [];
  for await (const { key, ...entry } of await scan([url])) entries.push([utf8(key), entry]);
  assert.deepEqual(entries, [
    ["k1", { value: { type: "counter", value: 7n }, version: 1n, provisional: true, outOfTouch: false }],
    ["k2", { value: { type: "bytes", value: Uint8Array.of(1) }, version: 1n, expiresAtMs: 9n, provisional: false, outOfTouch: true }],
  ]);
});

test("an empty scan has positions", async (t) => {
  const view = await scan([(await node(t, page([]))).url], consistent);
  assert.deepEqual([view.positions, await keysOf(view)], [positions, []]);
});

test("later pages stay with the node of the first, through a failure that the others cannot cover", async (t) => {
  const [other, origin] = [await node(t, hangUp, expired), await node(t, page(["k1"], "a"), page(["k2"], "b"), hangUp, page(["k3"]))];
  assert.deepEqual(await keysOf(scan([other.url, origin.url], consistent)), ["k1", "k2", "k3"]);
  assert.deepEqual(other.params().map(({ cursor }) => cursor), [undefined, "b"]);
});

test("another node takes over only with the same view", async (t) => {
  for (const change of [{ height: 9 }, { generation: "1" }]) {
    const origin = await node(t, page(["k1"], "a"), hangUp);
    const stranger = await node(t, page(["k9"], null, { positions: positions.map((one) => ({ ...one, ...change })) }));
    const heir = await node(t, page(["k2"], "b"), page(["k3"]));
    assert.deepEqual(await keysOf(scan([origin.url, stranger.url, heir.url], consistent)), ["k1", "k2", "k3"]);
    assert.deepEqual([origin, stranger, heir].map(({ params }) => params().length), [2, 1, 2]);
  }
});

test("an expired or pruned view ends the scan, even if another node is down", async (t) => {
  for (const gone of [expired, (request: Request) => refusal(request, -32031, "PRUNED")]) {
    const origin = await node(t, page(["k1"], "a"), gone, page(["k2"]));
    await assert.rejects(keysOf(scan([origin.url, await refusingUrl(t)], consistent)), ScanExpiredError);
  }
});

test("an abandoned scan does not continue on a node that missed the recovery", async (t) => {
  const origin = await node(t, page(["k1"], "a"), (request) => refusal(request, -32035, "ABANDONED"));
  await assert.rejects(keysOf(scan([origin.url, (await node(t, page(["k2"]))).url], consistent)), { reason: "ABANDONED" });
});

test("after an error, iterating continues at the same page, and concurrent iterations share the entries", async (t) => {
  const { url, params } = await node(t, page(["k1"], "a"), (request) => refusal(request, -32603, "INTERNAL"), page(["k2", "k3"]));
  const view = await scan([url], consistent);
  await assert.rejects(keysOf(view), { reason: "INTERNAL" });
  assert.deepEqual((await Promise.all([keysOf(view), keysOf(view)])).flat().sort(), ["k2", "k3"]);
  assert.deepEqual(params().map(({ cursor }) => cursor), [undefined, "a", "a"]);
});

test("invalid pages are rejected", async (t) => {
  for (const [reply, message] of [
    [page(["l"]), /outside the prefix/],
    [page(["k4", "k3"]), /out of order/],
    [page(["k2"]), /out of order/],
    [page(["k3", "k4", "k5"]), /at most 2 items/],
    [page([], null, { nextCursor: undefined }), /expected a scan's page/],
    [page(["k3"], "b"), /did not advance/],
    [page([], null, { positions: undefined }), /one position for each shard/],
    [page([], null, { positions: [] }), /one position for each shard/],
    [page([], null, { positions: [...positions, ...positions] }), /one position for each shard/],
    [page([], null, { positions: positions.slice(1) }), /another view/],
  ] as const) {
    const { url } = await node(t, page(["k2"], "a"), page([], "b"), reply);
    await assert.rejects(keysOf(scan([url], { ...consistent, pageSize: 2, deadlineMs: 1 })), { name: "TransportError", message });
  }
  const { url } = await node(t, page(["k1", "k2"]));
  await assert.rejects(scan([url], { ...consistent, reverse: true, deadlineMs: 1 }), /out of order/);
});

test("a scan of nothing but empty pages ends", async () => {
  let id = 0;
  const fetch = async () => Response.json({ id: ++id, result: { items: [], nextCursor: `${id}` } });
  await assert.rejects(keysOf(scan(["http://127.0.0.1"], { fetch })), /10000 empty pages/);
});

test("a signal cancels a request in progress", async (t) => {
  const [abort, reason] = [new AbortController(), new Error("stop")];
  const { url } = await node(t, page(["k1"], "a"), () => (abort.abort(reason), "nothing"));
  await assert.rejects(keysOf(scan([url], { ...consistent, signal: abort.signal })), reason);
});

test("invalid options are rejected before any request", async (t) => {
  const { url, params } = await node(t, page([]));
  for (const invalid of [{ consistant: true }, { consistent: "true" }, { prefix: 1 }] as object[]) await assert.rejects(scan([url], invalid), TypeError);
  for (const invalid of [{ pageSize: 0 }, { pageSize: 1001 }, { deadlineMs: NaN }]) await assert.rejects(scan([url], invalid), RangeError);
  await assert.rejects(scan([]), RangeError);
  assert.deepEqual(params(), []);
});
