// Locks and prefix deletion against scripted nodes, on a simulated clock.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { ERROR_CODES, LeaseLostError, OutcomeUnknownError, SecretKey, WitanClient } from "../dist/index.js";
import { decodeSigned, deletePrefix, lock, transactionId, tryLock } from "../dist/index.js";

const account = { chain: new Uint8Array(32), signer: SecretKey.random() };
const options = { ...account, key: "a", ttlMs: 3_000 };
const STEP_MS = 50;

/** Returns a function that advances the clock. */
function simulateTime(t: TestContext) {
  t.mock.timers.enable({ apis: ["setTimeout", "Date"] });
  t.mock.method(performance, "now", () => Date.now());
  return async (ms: number) => {
    await turn();
    for (let passed = 0; passed < ms; passed += STEP_MS) {
      t.mock.timers.tick(STEP_MS);
      await turn();
    }
  };
}

/** A node whose `mode` is `down`, `silent`, or the status and reason of submissions. It always lists the key as held. */
function scriptedNode(mode = "committed") {
  const fetch: typeof globalThis.fetch = async (_, request) => {
    const { id, method, params } = JSON.parse(String(request?.body));
    const answer = (result: object) => Response.json({ id, result });
    if (node.mode === "down") throw new Error("connection refused");
    if (method === "chain_getGenesis") return answer({ genesis: {} });
    if (method !== "tx_submit") {
      return answer({ items: [{ key: "0x61", type: "bytes", value: "0x", version: "1", expiresAtMs: 5_000 }], nextCursor: null });
    }
    node.sent.push(params.tx);
    if (node.mode === "silent") return new Promise((_, reject) => request?.signal?.addEventListener("abort", reject));
    const [status, reason] = node.mode.split(" ");
    if (status === "rejected") return Response.json({ id, error: { code: ERROR_CODES.Rejected, data: { reason } } });
    return answer({ txId: transactionId(decodeSigned(params.tx).transaction), status, result: { reason, reads: [{ version: "7" }] } });
  };
  const node = Object.assign(new WitanClient("http://node.invalid", { fetch }), { mode, sent: [] as string[] });
  return node;
}

/** The first check and op of each submission. */
const steps = ({ sent }: { sent: string[] }) =>
  sent.map((tx) => decodeSigned(tx).transaction).map(({ checks, ops }) => `${checks[0]?.check} ${ops[0]?.op}`);

test("a lease renews under its guard until it is released, whatever the signal of its acquisition", async (t) => {
  const [advance, node, wait] = [simulateTime(t), scriptedNode(), new AbortController()];
  const lease = await lock([node], { ...options, signal: wait.signal });
  wait.abort();
  assert.deepEqual([lease.token, lease.guard], [7n, { check: "version", key: "a", version: 7n }]);
  await advance(3_500);
  assert.deepEqual([lease.signal.aborted, await lease.release(), lease.signal.aborted], [false, true, true]);
  await advance(3_500);
  assert.deepEqual(steps(node), ["absent put", ...Array(3).fill("version renew"), "version delete"]);
});

for (const mode of ["down", "silent", "failed QUOTA_EXCEEDED", "failed CHECK_FAILED"]) {
  test(`a lease is lost before it expires, and stops renewing: ${mode}`, async (t) => {
    const [advance, node] = [simulateTime(t), scriptedNode()];
    const { signal } = await lock([node], options);
    node.mode = mode;
    await advance(2_500);
    assert.equal(signal.aborted, mode === "failed CHECK_FAILED");
    await advance(300);
    assert.ok(signal.reason instanceof LeaseLostError);
    [node.mode, node.sent] = ["committed", []];
    await advance(5_000);
    assert.deepEqual(node.sent, []);
  });
}

test("a lease survives a silent node", async (t) => {
  const [advance, first, second] = [simulateTime(t), scriptedNode(), scriptedNode()];
  const { signal } = await lock([first, second], options);
  first.mode = "silent";
  await advance(6_000);
  assert.equal(signal.aborted, false);
  assert.deepEqual(first.sent.slice(1), second.sent.slice(0, 1));
});

test("a slow acquisition is confirmed by a renewal", async (t) => {
  const [advance, node] = [simulateTime(t), scriptedNode()];
  const taken = tryLock([scriptedNode("silent"), node], options);
  await advance(5_100);
  assert.equal((await taken)?.signal.aborted, false);
  assert.deepEqual(steps(node), ["absent put", "version renew"]);
});

test("a waiter only reads until the holder's expiry, and outlasts an outage", async (t) => {
  const [advance, node] = [simulateTime(t), scriptedNode("failed CHECK_FAILED")];
  const taken = lock([node], options);
  await advance(4_000);
  assert.equal(node.sent.length, 1);
  node.mode = "down";
  await advance(40_000);
  node.mode = "committed";
  await advance(3_000);
  assert.equal((await taken).token, 7n);
});

test("a signal ends the wait", async (t) => {
  const advance = simulateTime(t);
  for (const mode of ["failed CHECK_FAILED", "silent", "down"]) {
    const wait = new AbortController();
    const ended = assert.rejects(lock([scriptedNode(mode)], { ...options, signal: wait.signal }), { name: "AbortError" });
    await advance(500);
    wait.abort();
    await advance(3_000);
    await ended;
  }
});

test("a refusal ends the wait, also beside a dead node", async (t) => {
  simulateTime(t);
  const refusing = scriptedNode("rejected NOT_PERMITTED");
  await assert.rejects(lock([refusing], options), { reason: "NOT_PERMITTED" });
  await assert.rejects(lock([scriptedNode("down"), refusing], options), OutcomeUnknownError);
  await assert.rejects(lock([scriptedNode("failed FORBIDDEN_KEY")], options), /FORBIDDEN_KEY/);
});

test("nothing is sent for invalid options, or for a listed key outside the prefix", async (t) => {
  simulateTime(t);
  const node = scriptedNode();
  await assert.rejects(lock([], options), RangeError);
  await assert.rejects(lock([node], { ...options, ttlMs: 0 }), RangeError);
  await assert.rejects(lock([node], { ...options, ttl: 1 } as never), /unknown field "ttl"/);
  await assert.rejects(deletePrefix([node], { ...account, prefix: "" }), RangeError);
  await assert.rejects(deletePrefix([node], { ...account, prefix: "a", check: [] } as never), /unknown field "check"/);
  await assert.rejects(deletePrefix([node], { ...account, prefix: "b" }), /outside the prefix/);
  assert.deepEqual(node.sent, []);
});
