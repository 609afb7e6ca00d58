// Protocol version 5 against a real two-shard network.

import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { type Answer, type CheckInput, type OpInput, LeaseLostError, SecretKey } from "../dist/index.js";
import { commit, deletePrefix, holder, lock, sign, submit, transaction, tryLock, update, utf8 } from "../dist/index.js";
import { keyIn, startNetwork } from "./network.js";
import { WITHOUT_TESTNET } from "./support.js";

/** A TTL that outlasts the test. A key expires when a test shortens it. */
const ttlMs = 3_600_000;

test("protocol version 5 on a network", { skip: WITHOUT_TESTNET }, async (t) => {
  const { witan, client, key: signer, chain, fresh } = await startNetwork(t, { nodes: 2 });
  const [nodes, account, verifier] = [[client], { chain, signer }, fresh()];
  await assert.rejects(lock(nodes, { ...account, key: "early", ttlMs }), { reason: "NEEDS_PROTOCOL" });
  await witan("chain upgrade");

  /** Returns the node's result, and the proved outcome. */
  const send = async (checks: CheckInput[], ...ops: OpInput[]) => {
    const signed = sign(transaction({ chain, signer: signer.address, checks, ops }), signer);
    await submit(nodes, signed, { wait: "sealed" });
    const { txId, status, result } = await submit(nodes, signed, { wait: "applied" });
    const { proof } = await client.call("tx_get", { txId, prove: true });
    return { status, ...result, proved: (await verifier.verifyOutcome(proof ?? assert.fail(), txId)).receipt.outcome };
  };
  const prove = async (key: string) => {
    const { proof } = await client.call("state_get", { key, encoding: "utf8", at: "sealed", prove: true });
    return (await verifier.verifyState(proof ?? assert.fail(), key)).entry;
  };

  await t.test("an expiring key is proved, read by update, and reported when it expires", async (t) => {
    const key = "session";
    const { reads, proved } = await send([], { op: "put", key, value: "v", ttlMs }, { op: "get", key });
    const entry = await prove(key);
    assert.deepEqual([entry?.value.type, Number(entry?.expiresAtMs)], ["bytes", reads?.[0]?.expiresAtMs]);
    assert.deepEqual(proved.status === "applied" && proved.reads[0]?.entry, entry);
    const changes = await client.subscribe("state_subscribe", { prefix: key, encoding: "utf8", previous: true });
    t.after(() => changes.close());
    await update(nodes, { ...account, keys: [key] }, ([read]) => {
      assert.deepEqual(read, entry);
      return [{ op: "renew", key, ttlMs: 1 }];
    });
    for await (const { value, expired, previous } of changes) {
      if (value !== null) continue;
      assert.deepEqual([expired, previous?.value], [true, "v"]);
      break;
    }
    assert.deepEqual((await send([], { op: "renew", key, ttlMs })).proved, { status: "failed", reason: "KEY_ABSENT" });
    assert.equal(await prove(key), null);
  });

  await t.test("bounds hold across shards, and the failed check is proved", async () => {
    const [one, two] = [await keyIn(client, 1), await keyIn(client, 2)];
    const adds: OpInput[] = [{ op: "add", key: one, delta: 2, max: 9 }, { op: "add", key: two, delta: -2, min: -3 }];
    assert.equal((await send([], ...adds)).status, "committed");
    assert.equal((await send([], ...adds)).reason, "OUT_OF_BOUNDS");
    const statuses = [];
    for (const [index, least, most] of [[0, 3, -2], [1, 2, -3]] as const) {
      const checks: CheckInput[] = [{ check: "atLeast", key: one, bound: least }, { check: "atMost", key: two, bound: most }];
      const { status, failedCheck, proved } = await send(checks, { op: "delete", key: one });
      assert.deepEqual([failedCheck, proved], [index, { status, reason: "CHECK_FAILED", failedCheck }]);
      statuses.push(status);
    }
    assert.deepEqual(statuses.sort(), ["aborted", "failed"]);
  });

  await t.test("three-phase commit is signed, applied and proved", async () => {
    const ops: OpInput[] = [{ op: "add", key: await keyIn(client, 1, "three"), delta: 1 }, { op: "add", key: await keyIn(client, 2, "three"), delta: 1 }];
    const input = { chain, signer: signer.address, ops };
    assert.deepEqual(transaction({ ...input, commit: "three-phase" }).checks, [{ check: "threePhase" }]);
    assert.throws(() => transaction({ ...input, commit: "3pc" as "two-phase" }), /two-phase or three-phase/);
    assert.equal((await send([{ check: "threePhase" }], ...ops)).status, "committed");
    const { outcome } = await commit(nodes, { ...account, commit: "three-phase" }, ops);
    assert.deepEqual([outcome.status, outcome.phases?.length], ["committed", 2]);
  });

  await t.test("a waiter takes over an expired lock, and the stale guard fails in another shard", async (t) => {
    const [key, data] = [await keyIn(client, 1, "leader"), await keyIn(client, 2, "data")];
    const options = { ...account, key, ttlMs, signal: t.signal };
    const first = await lock(nodes, { ...options, value: "first" });
    t.after(() => first.release());
    assert.equal(await tryLock(nodes, options), null);
    const waiting = lock(nodes, { ...options, value: "second" });
    assert.equal((await send([first.guard], { op: "renew", key, ttlMs: 1 })).status, "committed");
    const second = await waiting;
    t.after(() => second.release());
    assert.ok(second.token > first.token);
    const write = { op: "put", key: data, value: "x" } as const;
    assert.equal((await send([first.guard], write)).reason, "CHECK_FAILED");
    assert.equal((await send([second.guard], write)).status, "committed");
    await assert.rejects(deletePrefix(nodes, { ...account, prefix: data, checks: [first.guard] }), /CHECK_FAILED/);
    assert.equal(await first.release(), false);
    const leader = (await holder(nodes, key)) ?? assert.fail("no holder");
    assert.deepEqual([utf8(leader.value), leader.token], ["second", second.token]);
    assert.deepEqual([await second.release(), await holder(nodes, key)], [true, null]);
  });

  await t.test("a holder learns that its key is gone", async () => {
    const { signal } = await lock(nodes, { ...account, key: "lost", ttlMs: 15_000 });
    await Promise.all([once(signal, "abort"), send([], { op: "delete", key: "lost" })]);
    assert.ok(signal.reason instanceof LeaseLostError);
  });

  await t.test("a prefix is scanned in reverse, and deleted in batches", async () => {
    const keys = Array.from({ length: 300 }, (_, index) => `job/${100 + index}`);
    const puts = [...keys, "job0"].map((key) => ({ op: "put", key, value: "" }) as const);
    while (puts.length > 0) assert.equal((await send([], ...puts.splice(0, 128))).status, "committed");
    const shards: string[][] = [];
    for (let from: object | null = {}; from !== null; ) {
      const params = { prefix: "job/", encoding: "utf8", reverse: true } as const;
      const page: Answer<"state_scan"> = await client.call("state_scan", { ...params, ...from });
      (shards[page.group] ??= []).push(...page.items.map(({ key }) => key));
      from = page.nextCursor === null ? null : { cursor: page.nextCursor };
    }
    shards.forEach((listed) => assert.deepEqual(listed, [...listed].sort().reverse()));
    assert.deepEqual(shards.flat().sort(), keys);
    const progress: number[] = [];
    assert.equal(await deletePrefix(nodes, { ...account, prefix: "job/", onProgress: (count) => progress.push(count) }), 300);
    assert.deepEqual([progress.length > 2, progress.at(-1)], [true, 300]);
    assert.equal(await deletePrefix(nodes, { ...account, prefix: "job" }), 1);
  });

  await t.test("deleting an account's prefix skips its balance", async () => {
    const prefix = `@${signer.address}/`;
    await send([], { op: "put", key: `${prefix}note`, value: "" });
    assert.equal(await deletePrefix(nodes, { ...account, prefix }), 1);
  });

  await t.test("a write rule is listed, and keeps others from a lock", async () => {
    await witan(`chain acl grant app/ ${signer.address}`);
    const { items } = await client.call("chain_listWriteRules", { encoding: "utf8" });
    assert.deepEqual(items, [{ prefix: "app/", writers: [signer.address] }]);
    const options = { ...account, key: "app/lock", ttlMs };
    const asStranger = lock(nodes, { ...options, signer: SecretKey.random() }).then((lease) => lease.release());
    await assert.rejects(asStranger, { reason: "NOT_PERMITTED" });
    assert.equal(await (await lock(nodes, options)).release(), true);
  });
});
