// The package against a real network of its own, whose validators, engine and shards change.

import assert from "node:assert/strict";
import { test } from "node:test";
import { type Position, OnlineVerifier, Verifier, slotOf, toHex, transactionId, utf8 } from "../dist/index.js";
import { ACTIONS } from "./actions.js";
import { keyIn, startNetwork } from "./network.js";
import { WITHOUT_TESTNET, until } from "./support.js";

/** A byte array as hex and a bigint as a number, as in the JSON form of a change. */
const asJson = (value: unknown) =>
  JSON.parse(JSON.stringify(value, (_, it) => (it instanceof Uint8Array ? toHex(it) : typeof it === "bigint" ? Number(it) : it)));

test("proofs verify from genesis after validators and an engine have changed", { skip: WITHOUT_TESTNET }, async (t) => {
  const { witan, client, genesis, build, apply, fresh } = await startNetwork(t);
  const blocks = await client.subscribe("chain_subscribeBlocks", { group: 1 });
  t.after(() => blocks.close());
  for (const command of ["chain upgrade", "testnet add --validator", "validator remove n0", "chain set-engine --group 1 pbft"]) {
    await witan(command);
  }
  const [key, other] = [await keyIn(client, 1), await keyIn(client, 2)];
  const { txId } = await apply({ op: "put", key, value: "new" }, { op: "put", key: other, value: "new" });
  const outcome = (await client.call("tx_get", { txId, prove: true })).proof ?? assert.fail("no proof");
  const read = { key, encoding: "utf8", at: "sealed", prove: true } as const;
  const state = (await client.call("state_get", read)).proof ?? assert.fail("no proof");

  await t.test("a key, a slot and a cross-shard outcome", async () => {
    assert.throws(() => new Verifier(genesis).verifyState(state, key), { reason: "UNKNOWN_EPOCH" });
    const online = fresh();
    const { entry, engine, epoch } = await online.verifyState(state, key);
    assert.deepEqual([entry?.value.value, engine], [new TextEncoder().encode("new"), "pbft"]);
    assert.deepEqual(online.verifier.knownEpoch(1, epoch)?.members.map(({ name }) => utf8(name)), ["n1", "n2", "n3", "n4"]);
    const slot = slotOf(new TextEncoder().encode(key));
    const { proof } = await client.call("state_getSlot", { slot, prove: true });
    assert.deepEqual((await fresh().verifySlot(proof ?? assert.fail(), slot)).entries.map((it) => utf8(it.key)), [key]);
    const { receipt, parts } = await fresh().verifyOutcome(outcome, txId);
    assert.deepEqual([receipt.outcome.status, parts.length], ["applied", 1]);
  });

  await t.test("from a checkpoint", async () => {
    const verifier = Verifier.fromCheckpoint(await client.call("chain_getEpoch", { group: 0 }));
    assert.equal((await new OnlineVerifier(verifier, client).verifyOutcome(outcome, txId)).txId, txId);
  });

  await t.test("offline, from the documents that the CLI writes", async () => {
    const [entry, light] = await Promise.all(
      [`state get ${key} --prove --json`, "chain light --group 1 --json"].map(async (command) => JSON.parse((await witan(command)).stdout)),
    );
    const verifier = new Verifier(genesis);
    verifier.learnEpochsOf(entry);
    assert.equal(verifier.verifyState(entry.proof, key).blockId, entry.blockId);
    assert.equal(new Verifier(genesis).verifyLightBlock(light).blockId, light.blockId);
  });

  await t.test("the blocks of a subscription that spans the changes", async () => {
    const online = fresh();
    const last = await fresh().verifyState(state, key);
    const epochs = new Set<number>();
    for await (const { height, blockId } of blocks) {
      const { encoded } = await client.call("chain_getSeal", { group: 1, height });
      const verified = await online.verifySeal(encoded);
      assert.equal(verified.blockId, blockId);
      epochs.add(verified.epoch);
      if (height === last.height) break;
    }
    assert.deepEqual([...epochs], [1, 2, 3, 4, 5]);
  });

  await t.test("root blocks and transactions with actions", async () => {
    const online = fresh();
    const types = new Set<string>();
    const { height } = await client.call("chain_getBlock", { group: 0, at: "sealed" });
    for (let at = 1; at <= height; at += 1) {
      const { blockId, txs } = await client.call("chain_getBlock", { group: 0, at, txs: "ids" });
      assert.equal((await online.verifyLightBlock(await client.call("chain_getLightBlock", { group: 0, at }))).blockId, blockId);
      for (const id of txs as string[]) {
        const { proof } = await client.call("tx_get", { txId: id, prove: true });
        const op = (await online.verifyOutcome(proof ?? assert.fail(), id)).transaction?.transaction.ops[0];
        assert.ok(op?.op === "approve");
        types.add(op.change.kind.kind === "action" ? op.change.kind.action.type : op.change.kind.kind);
      }
    }
    assert.deepEqual([...types], ["parameters", "upgrade", "addValidator", "enrol", "removeValidator", "setEngine"]);
  });

  await t.test("the node encodes every action as this package does", async () => {
    for (const [action] of ACTIONS) {
      const built = build({ op: "approve", change: { version: 9n, kind: { kind: "action", action } } });
      const unsigned = asJson({ ...built, salt: String(built.salt), ops: [{ op: "approve", change: { version: 9, action } }] });
      assert.equal((await client.call("tx_prepare", { unsigned })).txId, transactionId(built), action.type);
    }
  });
});

test("proofs and subscriptions cover a shard that is added and then retired", { skip: WITHOUT_TESTNET }, async (t) => {
  const { witan, client, genesis, apply, fresh } = await startNetwork(t, { nodes: 2, movesSlots: true });
  const follow = async (from?: Position[]) => {
    const blocks = await client.subscribe("chain_subscribeBlocks", from === undefined ? {} : { from });
    t.after(() => blocks.close());
    return blocks;
  };
  const [open, interrupted] = [await follow(), await follow()];
  interrupted.close();
  for (const command of ["chain upgrade", "shard add", "shard move --slots 0..511 --to 3"]) {
    await witan(command);
  }
  const [key, other] = [await keyIn(client, 3), await keyIn(client, 2)];
  const { txId } = await apply({ op: "put", key, value: "new" }, { op: "put", key: other, value: "new" });
  const outcome = (await client.call("tx_get", { txId, prove: true })).proof ?? assert.fail("no proof");
  const state = (await client.call("state_get", { key, encoding: "utf8", at: "sealed", prove: true })).proof ?? assert.fail("no proof");

  await t.test("its first epoch is proved from genesis, online and offline", async () => {
    assert.throws(() => new Verifier(genesis).verifyState(state, key), { reason: "UNKNOWN_GROUP" });
    const { group, epoch } = await fresh().verifyState(state, key);
    assert.deepEqual([group, epoch], [3, 1]);
    assert.equal((await fresh().verifyOutcome(outcome, txId)).group, 3);
    const entry = JSON.parse((await witan(`state get ${key} --prove --json`)).stdout);
    const verifier = new Verifier(genesis);
    verifier.learnEpochsOf(entry);
    assert.equal(verifier.verifyState(entry.proof, key).group, 3);
  });

  await t.test("an open subscription and a resumed one begin at its first block", async () => {
    for (const blocks of [open, await follow(interrupted.positions())]) {
      for await (const { group, height } of blocks) {
        if (group !== 3) continue;
        assert.equal(height, 1);
        break;
      }
      assert.deepEqual(blocks.positions().find(({ group }) => group === 3)?.height, 2);
    }
  });

  await t.test("once it is retired its proofs still verify, and a new subscription does not replay it", async () => {
    await witan("shard drain 3");
    await until("shard 3 is closed", () => client.call("node_status"), ({ groups }) => groups.every(({ group }) => group !== 3));
    assert.equal((await fresh().verifyOutcome(outcome, txId)).group, 3);
    const { height } = await client.call("chain_getBlock", { group: 3, at: "latest" });
    const { generation, ...end } = (await follow()).positions().at(-1) ?? assert.fail();
    assert.deepEqual(end, { group: 3, height: height + 1, index: 2 ** 32 - 1 });
    assert.match(generation ?? "", /^0@/);
  });
});
