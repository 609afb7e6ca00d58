// The failover of the functions that take `nodes`. clients/cases has the table that all clients share.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { type TestContext, test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { OutcomeUnknownError, SecretKey, TransportError, WitanClient, commit, holder, lock, sign, submit, transaction, update } from "../dist/index.js";
import { committed, heldNode, ledgerNode } from "./ledger.js";
import { fakeNode, refusal, refusingUrl, until } from "./support.js";

const account = { chain: new Uint8Array(32), signer: SecretKey.random() };
const ops = [{ op: "put", key: "a", value: "b" } as const];
const signed = sign(transaction({ ...account, signer: account.signer.address, ops }), account.signer);
const isUnsent = (error: unknown) => error instanceof TransportError && !error.sent && !/commit/.test(error.message);

async function untrustedUrl(t: TestContext): Promise<string> {
  const request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout - -subj /CN=node".split(" ");
  const pem = execFileSync("openssl", request, { stdio: ["ignore", "pipe", "ignore"] });
  const server = createServer({ key: pem, cert: pem }).listen(0, "127.0.0.1");
  t.after(() => server.close());
  await once(server, "listening");
  return `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test("a frozen node is left without its timeout, and the next call starts at the good one", { timeout: 60_000 }, async (t) => {
  const [frozen, good] = [await fakeNode(t, () => "nothing"), await ledgerNode(t)];
  const patient = { timeoutMs: 3_600_000 };
  await submit([frozen.url, good.url], signed, patient);
  assert.deepEqual(frozen.requests.map(({ body }) => body.method), ["tx_submit", "node_version"]);
  assert.deepEqual(good.sent(), [signed.tx]);
  await commit([frozen.url, good.url], { ...account, ...patient }, ops);
  assert.equal(await holder([frozen.url, good.url], "a", patient), null);
  assert.equal(frozen.requests.length, 2);
});

test("a busy node keeps its request while it answers probes", async () => {
  const [busy, spare] = [heldNode(), heldNode()];
  const outcome = submit([busy.client(), spare.client()], signed);
  await until("three probes", () => busy.probes, (probes) => probes >= 3);
  busy.release();
  assert.equal((await outcome).status, "committed");
  assert.deepEqual([busy.calls.length, spare.calls.length], [1, 0]);
});

test("an untrusted certificate ends a write without doubt", { timeout: 60_000 }, async (t) => {
  const [url, forever] = [await untrustedUrl(t), 3_600_000];
  await assert.rejects(submit([url, url], signed, { deadlineMs: forever }), isUnsent);
  await assert.rejects(update([url], { ...account, keys: ["a"], deadlineMs: forever }, () => ops), isUnsent);
  await assert.rejects(lock([url], { ...account, key: "a", ttlMs: 1_000 }), isUnsent);
});

test("a refused connection is no doubt, but it does not end one", async (t) => {
  const [dead, lost] = [await refusingUrl(t), await fakeNode(t, () => "hang up")];
  await assert.rejects(submit([dead], signed, { deadlineMs: 50 }), isUnsent);
  const rejecting = await fakeNode(t, (request) => refusal(request, -32020, "BAD_SIGNATURE"));
  await assert.rejects(submit([lost.url, dead, rejecting.url], signed), /may still commit/);
});

test("a fetch that hides why it failed leaves the outcome in doubt", async () => {
  const fetch = () => Promise.reject(new TypeError("Failed to fetch"));
  await assert.rejects(submit(["http://127.0.0.1"], signed, { fetch, deadlineMs: 50 }), /may still commit/);
});

test("a refused token leaves no doubt in an update", async (t) => {
  const node = await ledgerNode(t, (request) => refusal(request, -32041, "UNAUTHORIZED"));
  await assert.rejects(update([node.url], { ...account, keys: ["a"] }, () => ops), (error) => !(error instanceof OutcomeUnknownError));
  assert.equal(node.sent().length, 1);
});

test("clients of one node share 64 places, and a waiting call's timeout has not begun", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const node = heldNode();
  const first = Array.from({ length: 64 }, () => node.client().call("node_status"));
  const waiting = node.client({ timeoutMs: 10 }).call("node_status");
  const stop = new AbortController();
  const withdrawn = node.client().call("node_status", {}, { signal: stop.signal });
  await turn();
  t.mock.timers.tick(1_000);
  assert.equal(node.calls.length, 64);
  stop.abort();
  await assert.rejects(withdrawn, isUnsent);
  node.release();
  await Promise.all([...first, waiting]);
  assert.equal(node.calls.length, 65);
});

test("a lease renews while the queue is full", async (t) => {
  const node = heldNode(({ method }) => method === "node_status");
  const lease = await lock([node.client()], { ...account, key: "a", ttlMs: 3_000 });
  const stuck = Promise.all(Array.from({ length: 100 }, () => node.client({ timeoutMs: Infinity }).call("node_status")));
  t.after(() => (node.release(), Promise.all([stuck, lease.release()])));
  const writes = () => node.calls.filter(({ method }) => method === "tx_submit").length;
  const before = writes();
  await until("a renewal", writes, (count) => count > before);
  assert.equal(node.calls.filter(({ method }) => method === "node_status").length, 64);
});

test("long and infinite timeouts do not fire at once, and the node is asked for a wait that it allows", async () => {
  for (const timeoutMs of [Infinity, 2 ** 31]) {
    const waits: unknown[] = [];
    const fetch: typeof globalThis.fetch = async (_, request) => {
      const { id, method, params } = JSON.parse(String(request?.body));
      await new Promise((resume) => setTimeout(resume, 20));
      request?.signal?.throwIfAborted();
      if (method === "tx_submit") waits.push(params.timeoutMs);
      return Response.json({ id, result: method === "tx_submit" ? committed(params.tx) : { genesis: {} } });
    };
    const [nodes, options] = [["http://127.0.0.1"], { fetch, timeoutMs }];
    await new WitanClient("http://127.0.0.1", options).call("node_status");
    await submit(nodes, signed, { ...options, waitMs: timeoutMs, deadlineMs: timeoutMs });
    await commit(nodes, { ...account, ...options }, ops);
    assert.deepEqual(waits, [120_000, 120_000]);
  }
});
