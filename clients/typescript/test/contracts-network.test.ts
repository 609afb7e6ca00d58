// The example token on a real two-shard network.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { concat } from "../dist/bytes.js";
import { decode, encode, u128, u64 } from "../dist/codec.js";
import { CallFailedError, SecretKey, Verifier, callContract, codeHash, commit, contractAddress, contractKeys, decodeDescriptor } from "../dist/index.js";
import { deployContract, getContract, publicKeyOf, queryContract, toHex, update, upgradeContract } from "../dist/index.js";
import { keyIn, startNetwork } from "./network.js";
import { WITHOUT_TESTNET, until } from "./support.js";

const example = (name: string) => readFileSync(new URL(`../../../contracts/examples/wasm/${name}.wasm`, import.meta.url));
const amount = (value: bigint) => encode(u128, value);

test("contracts on a network", { skip: WITHOUT_TESTNET }, async (t) => {
  const { witan, client, key: signer, chain, genesis, fresh } = await startNetwork(t, { nodes: 2 });
  await witan("chain upgrade");
  const [nodes, account, verifier, code] = [[client], { chain, signer }, fresh(), example("token")];
  const [contract, friend] = [contractAddress(signer.address, 7), SecretKey.random().address];
  const transfer = (value: bigint) => ({ contract, method: "transfer", input: concat(publicKeyOf(friend), amount(value)) });
  const event = (value: bigint) => concat(signer.publicKey, publicKeyOf(friend), amount(value));
  const balance = async () => decode(u128, (await queryContract(nodes, { contract, method: "balance", input: publicKeyOf(friend) })).output, 16);
  const failure = (attempt: Promise<unknown>) =>
    attempt.then(() => assert.fail("it succeeded"), (error: unknown) => (error instanceof CallFailedError ? error : assert.fail(error as Error)));
  const proved = async (txId: string) => {
    await until("it is sealed and applied", () => client.call("tx_get", { txId }), ({ sealed, applied }) => sealed && applied);
    return client.call("tx_get", { txId, prove: true, encoding: "utf8" });
  };

  assert.equal(await getContract(nodes, contract), null);
  const deployed = await deployContract(nodes, { ...account, code, salt: 7, admin: signer.address, input: amount(100n), wait: "sealed" });
  assert.equal(deployed.contract, contract);
  const { group, events: eventsBefore } = (await getContract(nodes, contract)) ?? assert.fail("no contract");
  const elsewhere = { op: "put", key: await keyIn(client, 3 - group), value: "v" } as const;

  await t.test("its descriptor and storage are proved like other keys", async () => {
    const prove = async (key: Uint8Array) => {
      const { proof } = await client.call("state_get", { key: toHex(key), at: "sealed", prove: true });
      return (await verifier.verifyState(proof ?? assert.fail(), key)).entry?.value.value as Uint8Array;
    };
    const keys = contractKeys(contract);
    const descriptor = decodeDescriptor(await prove(concat(keys.descriptor)));
    assert.deepEqual([toHex(descriptor.codeHash), descriptor.codeBytes, descriptor.admin], [codeHash(code), code.length, signer.address]);
    assert.deepEqual(await prove(keys.data("s")), amount(100n));
  });

  await t.test("calls commit alone, across shards and in updates, and their events resume without a gap", async (t) => {
    const first = await client.subscribe("contract_subscribeEvents", { contract });
    t.after(() => first.close());
    const called = await callContract(nodes, { ...account, ...transfer(1n) });
    assert.deepEqual([called.events, called.firstEvent], [[event(1n)], eventsBefore]);
    assert.equal((await first.next()).value.txId, called.outcome.txId);
    const from = first.positions();
    first.close();
    await commit(nodes, account, [elsewhere, { op: "call", ...transfer(2n) }]);
    await update(nodes, { ...account, keys: ["guard"] }, () => [{ op: "call", ...transfer(3n) }]);
    assert.equal(await balance(), 6n);
    const later = [];
    for await (const { sequence, data } of await client.subscribe("contract_subscribeEvents", { contract, from })) {
      if (later.push([sequence - eventsBefore, data]) === 2) break;
    }
    assert.deepEqual(later.sort(), [[1, toHex(event(2n))], [2, toHex(event(3n))]]);
  });

  await t.test("results verify offline, and altered ones do not", async () => {
    const query = { op: "call", contract, method: "supply" } as const;
    const { outcome, calls } = await commit(nodes, account, [elsewhere, { op: "get", key: `@/result/{${contract}}` }, query, { op: "call", ...transfer(4n) }]);
    const status = await proved(outcome.txId);
    assert.deepEqual((await verifier.verifyCalls(status, outcome.txId)).calls, calls);
    assert.deepEqual(calls[0]?.output, amount(100n));
    const epochs = await Promise.all([0, 1, 2].map((group) => client.call("chain_getEpoch", { group, prove: true })));
    const offline = new Verifier(genesis);
    epochs.forEach(({ proof }) => offline.learnEpoch(proof ?? assert.fail()));
    assert.deepEqual(offline.verifyCalls(status, outcome.txId).calls, calls);
    status.result?.calls?.[1]?.events.pop();
    assert.throws(() => offline.verifyCalls(status, outcome.txId), { reason: "WRONG_RESULT" });
    assert.throws(() => offline.verifyCalls(outcome, outcome.txId), /has no proof/);
  });

  await t.test("failures show their code or cause, are proved, and have no effect", async () => {
    const before = await balance();
    for (const [ops, expected, message] of [
      [[elsewhere, { op: "call", ...transfer(1000n) }], { op: 1, cause: "REJECTED", code: 1 }, /error code 1/],
      [[{ op: "call", ...transfer(1n), fuel: 10 }], { op: 0, cause: "OUT_OF_FUEL", code: 0 }, /ran out of fuel/],
    ] as const) {
      const error = await failure(commit(nodes, account, [...ops]));
      assert.match(error.message, message);
      const txId = error.outcome?.txId ?? assert.fail();
      assert.deepEqual((await verifier.verifyCalls(await proved(txId), txId)).failedCall, expected);
    }
    assert.equal((await failure(queryContract(nodes, { ...transfer(1n), signer: signer.address }))).failedCall.cause, "READ_ONLY");
    assert.equal(await balance(), before);
  });

  await t.test("a deposit reaches the contract, and a withdrawal is estimated", async () => {
    const { contract } = await deployContract(nodes, { ...account, code: example("escrow") });
    const [self, id, deadline] = [signer.publicKey, encode(u64, 1n), encode(u64, BigInt(Date.now() + 3_600_000))];
    await callContract(nodes, { ...account, contract, method: "open", input: concat(id, self, self, deadline), deposit: 25 });
    assert.equal((await getContract(nodes, contract))?.balance, "25");
    const step = (method: string) => ({ op: "call", contract, method, input: concat(self, id) }) as const;
    const wrong = await failure(commit(nodes, account, [step("release"), { ...step("claim"), withdraw: 24 }]));
    assert.equal(wrong.failedCall.cause, "WRONG_WITHDRAWAL");
    await commit(nodes, account, [step("release"), step("claim")]);
    assert.equal((await getContract(nodes, contract))?.balance, "0");
  });

  await t.test("an upgrade keeps the admin, until one makes the code final", async () => {
    const next = concat(code, Uint8Array.of(0, 2, 1, 0x78)); // an empty custom section
    await upgradeContract(nodes, { ...account, contract, code: next });
    const view = await getContract(nodes, contract);
    assert.deepEqual([view?.codeHash, view?.admin], [codeHash(next), signer.address]);
    await upgradeContract(nodes, { ...account, contract, code, admin: null });
    assert.equal((await failure(upgradeContract(nodes, { ...account, contract, code }))).failedCall.cause, "NOT_ADMIN");
  });
});
