// `Witan` on a real network, and across a revert.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, describe, test } from "node:test";
import { LeaseLostError, SecretKey, TransactionFailedError, Verifier, Witan, commit, lock, slotOf } from "../dist/index.js";
import { type TemporaryNetwork, startNetwork } from "../dist/testing/index.js";

const skip = process.env["WITAN_BINARY"] === undefined && "WITAN_BINARY is not set; scripts/testing/test-clients.sh sets it";

describe("on a network of two shards", { skip }, () => {
  let network: TemporaryNetwork;
  before(async () => (network = await startNetwork({ shards: 2 })));
  after(() => network.stop());

  test("entries have plain values, and a failed check is a typed error", async () => {
    const witan = network.connect();
    const payee = SecretKey.random().address;
    const { reads } = await witan.transact([
      { op: "put", key: "{t}/text", value: "é", ttlMs: 60_000 },
      { op: "put", key: "{t}/binary", value: Uint8Array.of(0xff) },
      { op: "add", key: "{t}/counter", delta: -2 },
      { op: "append", key: "{t}/list", value: "x" },
      { op: "get", key: "{t}/text" },
    ]);
    const entries = await witan.getMany(["text", "binary", "counter", "list", "absent"].map((name) => `{t}/${name}`), { strict: true });
    assert.deepEqual(entries.map(({ type, value, text, integer, items }) => [type, value?.length, text, integer, items?.length].join()), [
      "bytes,2,é,,", "bytes,1,,,", "counter,,,-2,", "list,,,,1", ",,,,",
    ]);
    assert.deepEqual([reads[0]?.text, entries[4]?.version], ["é", 0n]);
    await witan.renew("{t}/text", 600_000);
    assert.ok(Number((await witan.get("{t}/text")).expiresAtMs) > Number(entries[0]?.expiresAtMs));
    await assert.rejects(witan.delete("{t}/text", { checks: [{ check: "absent", key: "{t}/text" }] }), { name: "TransactionFailedError", reason: "CHECK_FAILED" });
    const signed = await witan.sign([{ op: "transfer", to: payee, amount: 5 }]);
    await new Witan({ nodes: network.urls }).submit(signed);
    assert.deepEqual([await witan.balance(payee), (await witan.status(signed.txId)).status, await witan.writeRules()], [5n, "committed", []]);
  });

  test("a watch continues a consistent scan, through updates and a deletion", async () => {
    const witan = network.connect();
    await witan.put("s/a", "1");
    const [scan, keys] = [witan.scan("s/", { consistent: true }), [] as string[]];
    assert.throws(() => scan.positions, /once iteration has begun/);
    for await (const { key } of scan) keys.push(key);
    await Promise.all([1, 2].map(() => witan.update(["s/a"], ([entry]) => [{ op: "put", key: "s/a", value: `${entry?.text}+` }])));
    assert.deepEqual([keys, await witan.deletePrefix("s/"), await witan.update(["s/a"], () => [])], [["s/a"], 1, undefined]);
    const seen = [];
    for await (const { key, text, previous } of await witan.watch("s/", { since: scan.positions, previous: true })) {
      if (seen.push([key, previous?.text, text]) === 3) break;
    }
    assert.deepEqual(seen, [["s/a", "1", "1+"], ["s/a", "1+", "1++"], ["s/a", "1++", undefined]]);
  });

  test("contracts run, emit events, and are proved", async () => {
    const witan = network.connect();
    const code = readFileSync(new URL("../../../contracts/examples/wasm/counter.wasm", import.meta.url));
    const { contract } = await witan.deployContract(code, { admin: witan.address ?? null });
    const events = await witan.watchEvents(contract);
    const { output, outcome, events: [data] } = await witan.callContract(contract, "increment", { wait: "sealed" });
    assert.deepEqual((await events.next()).value.data, data);
    assert.deepEqual([(await witan.queryContract(contract, "count")).output, (await witan.proveOutcome(outcome.txId)).calls[0]?.output], [output, output]);
    await assert.rejects(witan.callContract(contract, "missing"), (error) => error instanceof TransactionFailedError && error.failedCall?.op === 0);
    await witan.upgradeContract(contract, code, { admin: null });
    assert.deepEqual([(await witan.getContract(contract))?.admin, await witan.getContract(SecretKey.random().address)], [null, undefined]);
    await witan.close();
  });

  test("reads are proved, and a verifier of another network stops them and writes", async () => {
    const witan = network.connect();
    await witan.put("p", "proved", { wait: "sealed" });
    const [{ text, trust }, { entries }] = [await witan.prove("p"), await witan.proveSlot(slotOf(Buffer.from("p")))];
    assert.deepEqual([text, trust, entries.length, (await witan.prove("absent")).type], ["proved", "quorum", 1, undefined]);
    const genesis: unknown = JSON.parse(readFileSync(new URL("../../../cli/src/commands/verify/vectors/genesis.json", import.meta.url), "utf8"));
    const stranger = network.connect(0, { verifier: new Verifier(genesis) });
    await assert.rejects(stranger.prove("p"), { name: "ProofError" });
    await assert.rejects(stranger.put("p", "x"), { reason: "WRONG_CHAIN" });
  });

  test("a revert ends the clients, leases, watches and retries of the last test", async () => {
    await network.save("clean");
    const [old, ttlMs] = [network.connect(), 600_000];
    const leases = [await old.lock("locks/a", { ttlMs }), await lock(network.urls, { ...network.account(), key: "locks/b", ttlMs })];
    const read = (await old.watch("quiet/")).next();
    const waiter = assert.rejects(lock(network.urls, { ...network.account(), key: "locks/b", ttlMs }), /reverted/);
    await network.revert("clean");
    await waiter;
    assert.ok((await read).done && leases.every(({ signal }) => signal.reason instanceof LeaseLostError));
    await assert.rejects(old.put("report", "stale"), /the network was reverted/);

    const next = network.connect(1);
    for (const [index, key] of ["locks/a", "locks/b"].entries()) {
      const [stale, lease] = [leases[index] ?? assert.fail(), await next.lock(key, { value: "new", ttlMs })];
      await assert.rejects(commit(network.urls, { ...network.account(), checks: [stale.guard] }, [{ op: "delete", key }]), /CHECK_FAILED/);
      assert.deepEqual([await stale.release(), await next.tryLock(key), (await next.holder(key))?.version], [false, undefined, lease.token]);
    }
  });
});
