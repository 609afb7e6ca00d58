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

function ttlOf(tx: string): number {
  const [op] = decodeSigned(tx).transaction.ops;
  return op && "ttlMs" in op ? Number(op.ttlMs) : 0;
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
    const { transaction } = decodeSigned(params.tx);
    const reads = [{ version: "7", expiresAtMs: Date.now() - node.lagMs + ttlOf(params.tx) }];
    if (node.delayMs > 0) await new Promise((resume) => setTimeout(resume, node.delayMs));
    const isExpired = node.lagMs < 0 && transaction.expiresAtMs < Date.now() - node.lagMs;
    return answer({ txId: transactionId(transaction), status: isExpired ? "expired" : status, result: { reason, reads } });
  };
  const node = Object.assign(new WitanClient("http://node.invalid", { fetch }), { mode, lagMs: 0, delayMs: 0, sent: [] as string[] });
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
  const taken = tryLock([scriptedNode("silent"), node], { ...options, ttlMs: 1_500, waitMs: 0 });
  await advance(1_100);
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

test("an aborted attempt gives back what it took", async (t) => {
  const advance = simulateTime(t);
  for (const [abortAt, extension] of [[250, []], [750, ["version renew"]]] as const) {
    const [node, wait] = [Object.assign(scriptedNode(), { delayMs: 500 }), new AbortController()];
    const ended = assert.rejects(lock([node], { ...options, ttlMs: 600_000, signal: wait.signal }), { name: "AbortError" });
    await advance(abortAt);
    wait.abort();
    await advance(2_000);
    await ended;
    assert.deepEqual(steps(node), ["absent put", ...extension, "version delete"]);
  }
});

test("a wait of zero takes only a free lock, and leaves at most a short claim", async (t) => {
  const [advance, once] = [simulateTime(t), { ...options, ttlMs: 600_000, waitMs: 0 }];
  assert.equal((await lock([scriptedNode()], once)).tokenText, `${"0".repeat(38)}7`);
  await assert.rejects(lock([scriptedNode("failed CHECK_FAILED")], once), { name: "TimeoutError" });
  const node = scriptedNode("silent");
  await Promise.all([assert.rejects(lock([node], once), { name: "TimeoutError" }), advance(3_100)]);
  assert.deepEqual([...new Set(node.sent)].map((tx) => [ttlOf(tx), Number(decodeSigned(tx).transaction.expiresAtMs)]), [[3_000, 3_000]]);
});

test("a backdated renewal ends the lease before its expiry", async (t) => {
  const [advance, node] = [simulateTime(t), scriptedNode()];
  const { signal } = await lock([node], options);
  node.lagMs = 900;
  await advance(1_100);
  node.mode = "silent";
  await advance(1_600);
  assert.equal(signal.aborted, false);
  await advance(150);
  assert.ok(signal.reason instanceof LeaseLostError);
});

test("no block before the last write may include a renewal", async (t) => {
  const [advance, node] = [simulateTime(t), scriptedNode()];
  await lock([node], options);
  await advance(2_100);
  assert.deepEqual(node.sent.slice(1).map((tx) => Number(decodeSigned(tx).transaction.expiresAtMs) - 120_000), [0, 1_000]);
});

test("a lasting lag of over half the TTL is an error", async (t) => {
  const [advance, node] = [simulateTime(t), Object.assign(scriptedNode(), { lagMs: 1_600 })];
  await Promise.all([assert.rejects(lock([node], options), { name: "ClockSkewError" }), advance(7_000)]);
  assert.deepEqual(steps(node), Array(3).fill(["absent put", "version renew", "version delete"]).flat());
});

test("a postdated lease is renewed, but withheld until it begins", async (t) => {
  const [advance, node] = [simulateTime(t), Object.assign(scriptedNode(), { lagMs: -8_000 })];
  const taken = lock([node], options).then(({ signal }) => [Date.now(), signal.aborted]);
  await advance(9_000);
  assert.deepEqual(await taken, [8_000, false]);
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
  await assert.rejects(lock([node], { ...options, waitMs: NaN }), RangeError);
  await assert.rejects(lock([node], { ...options, ttl: 1 } as never), /unknown field "ttl"/);
  await assert.rejects(deletePrefix([node], { ...account, prefix: "" }), RangeError);
  await assert.rejects(deletePrefix([node], { ...account, prefix: "a", check: [] } as never), /unknown field "check"/);
  await assert.rejects(deletePrefix([node], { ...account, prefix: "b" }), /outside the prefix/);
  assert.deepEqual(node.sent, []);
});
