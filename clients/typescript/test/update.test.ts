import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { type Modify, OutcomeUnknownError, SecretKey, UpdateFailedError, Verifier, WitanClient } from "../dist/index.js";
import { decodeSigned, slotOf, transactionId, update, utf8 } from "../dist/index.js";
import { lifetimes } from "../dist/requests.js";
import { WITHOUT_TESTNET, fakeNode, refusal, result, testnet } from "./support.js";

const options = { chain: new Uint8Array(32), signer: SecretKey.random(), keys: ["a", "b"] };
const write: Modify = () => [{ op: "add", key: "a", delta: 1 }];

/** A node whose plain reads are stale, at version 1 instead of 2, and which answers submissions from a script. */
async function staleNode(t: TestContext, ...script: string[]) {
  const submitted: string[] = [];
  const { url } = await fakeNode(t, (request) => {
    const { method, params } = request.body;
    if (method === "chain_getGenesis") return result(request, { genesis: { parameters: { maxTxLifetimeMs: 100_000 } } });
    if (method === "state_getMany") {
      const version = params.strict ? "2" : "1";
      return result(request, { items: params.keys.map((key: string) => ({ key, type: "counter", value: version, version })) });
    }
    const step = script[submitted.push(params.tx) - 1] ?? "committed";
    if (step === "hang up") return step;
    const [status, reason = ""] = step.split(" ");
    if (status === "rejected") return refusal(request, -32020, reason);
    return result(request, { txId: transactionId(decodeSigned(params.tx).transaction), status, result: { reason } });
  });
  return { nodes: [url], submitted };
}

test("a conflict is retried with the current versions of all keys, within the network's lifetime", async (t) => {
  const { nodes, submitted } = await staleNode(t, "failed CHECK_FAILED", "aborted CONFLICT", "aborted DEADLINE");
  assert.equal((await update(nodes, options, write))?.status, "committed");
  const sent = submitted.map((tx) => decodeSigned(tx).transaction);
  const versions = sent.map(({ checks }) => checks.map((check) => "version" in check && check.version).join());
  assert.deepEqual(versions, ["1,1", "2,2", "2,2", "2,2"]);
  assert.ok(sent.every(({ expiresAtMs }) => expiresAtMs <= Date.now() + 50_000));
});

test("attempts are bounded, and other failures are final after a strict read", async (t) => {
  for (const [step, count] of [["failed CHECK_FAILED", 3], ["failed OVERFLOW", 2], ["expired", 1]] as const) {
    const { nodes, submitted } = await staleNode(t, step, step, step);
    await assert.rejects(update(nodes, { ...options, attempts: 3 }, write), UpdateFailedError);
    assert.equal(submitted.length, count, step);
  }
});

test("declining or throwing counts only on a strict read", async (t) => {
  const { nodes, submitted } = await staleNode(t);
  for (const decline of [() => [], () => assert.fail("sold out")]) {
    assert.ok(await update(nodes, options, (entries) => (entries[0]?.value.value === 1n ? decline() : write(entries))));
  }
  assert.equal(await update(nodes, options, () => []), null);
  await assert.rejects(update(nodes, options, () => assert.fail("sold out")), /sold out/);
  assert.equal(submitted.length, 2);
});

test("nothing is signed again while the outcome is unknown", async (t) => {
  const script = ["pending", "hang up", "rejected BAD_SIGNATURE"];
  const { nodes, submitted } = await staleNode(t, ...script);
  const error = await update(nodes, options, write).catch((thrown: unknown) => thrown);
  assert.ok(error instanceof OutcomeUnknownError);
  assert.deepEqual(submitted, script.map(() => error.signed.tx));
});

test("a rejection after a lost response is retried with the same bytes", async (t) => {
  for (const reason of ["QUOTA_EXCEEDED", "A_FUTURE_REASON"]) {
    const { nodes, submitted } = await staleNode(t, "hang up", `rejected ${reason}`);
    assert.equal((await update(nodes, options, write))?.status, "committed");
    assert.deepEqual([submitted.length, new Set(submitted).size], [3, 1]);
  }
});

test("a rate-limited strict read waits as the node asks, and uses no attempt", async (t) => {
  const timers = t.mock.method(globalThis, "setTimeout");
  const { url, requests } = await fakeNode(t, (request, count) => {
    if (count === 2) return refusal(request, -32040, "RATE_LIMITED", { retryable: true, retryAfterMs: 123, of: "node" });
    const items = [{ key: "0x61", type: null, value: null, version: "0" }];
    return result(request, { items, ...(request.body.params.strict && { heights: [{ group: 1, height: 7 }] }) });
  });
  assert.equal(await update([url], { ...options, keys: ["a"], attempts: 1, lifetimeMs: 1 }, () => []), null);
  assert.deepEqual(requests.map(({ body }) => body.params.strict), [false, true, true]);
  assert.ok(timers.mock.calls.some((call) => call.arguments[1] === 123));
});

test("a dead node is tried once", async (t) => {
  const [dead, { nodes }] = [await fakeNode(t, () => "hang up"), await staleNode(t)];
  assert.ok(await update([dead.url, ...nodes], options, write));
  assert.equal(dead.requests.length, 1);
});

test("invalid options are rejected", async (t) => {
  const { nodes } = await staleNode(t);
  await assert.rejects(update(nodes, { ...options, ...{ atempts: 1 } }, write), /unknown field "atempts"/);
  for (const invalid of [{ keys: [] }, { attempts: NaN }, { wait: "accepted" }] as object[]) {
    await assert.rejects(update(nodes, { ...options, ...invalid }, write), RangeError);
  }
});

test("concurrent updates across shards each apply once", { skip: WITHOUT_TESTNET }, async () => {
  const { network, genesis } = testnet();
  const signer = SecretKey.random();
  const names = [..."abcdefgh"].map((tag) => `{${tag}}/${signer.address}`);
  const keys = [0, 1].map((half) => names.find((name) => slotOf(Buffer.from(name)) >> 11 === half) ?? assert.fail());
  const extend: Modify = (entries) =>
    keys.map((key, index) => {
      const old = entries[index]?.value;
      return { op: "put", key, value: `${old?.type === "bytes" ? utf8(old.value) : ""}x` };
    });
  const urls = network.nodes.map((node) => node.rpc);
  await Promise.all(urls.map((url) => update([url], { chain: new Verifier(genesis).chain, signer, keys }, extend)));
  const { items } = await new WitanClient(urls[0] ?? assert.fail()).call("state_getMany", { keys, strict: true, encoding: "utf8" });
  assert.deepEqual(items.map((item) => item.value), keys.map(() => "x".repeat(urls.length)));
});

test("the default lifetime grows with the base timeout", async (t) => {
  for (const [baseTimeoutMs, defaultMs] of [[100, 60_000], [2_000, 120_000], [24_000, 192_000]]) {
    const { url } = await fakeNode(t, (request) => result(request, { genesis: { parameters: { baseTimeoutMs, maxTxLifetimeMs: 384_000 } } }));
    assert.equal((await lifetimes(new WitanClient(url))).defaultMs, defaultMs);
  }
});
