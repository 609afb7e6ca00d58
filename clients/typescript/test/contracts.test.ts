// Estimates, results and errors of the contract functions, against fake nodes.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { CallFailedError, ERROR_CODES, type OpInput, OutcomeUnknownError, SecretKey, UpdateFailedError, callContract, commit, decodeSigned } from "../dist/index.js";
import { deployContract, estimatedTransaction, getContract, queryContract, transactionId, update, upgradeContract } from "../dist/index.js";
import { fakeNode, refusal, result } from "./support.js";

const signer = SecretKey.random();
const account = { chain: new Uint8Array(32), signer };
const contract = SecretKey.random().address;
const call = { op: "call", contract, method: "m" } as const;
const code = Uint8Array.of(0, 0x61);
const failedCall = { op: 0, cause: "REJECTED", code: 7, message: "the contract returned error code 7" };
const success = { status: "committed", result: { calls: [{ contract, fuelUsed: 9, output: "0x01", events: ["0x02"], firstEvent: 3 }] } };

/** A node with a fixed estimate, and a fixed outcome for every submission. */
async function node(t: TestContext, items: unknown, outcome: object = success) {
  const { url, requests } = await fakeNode(t, (request) => {
    const { method, params } = request.body;
    if (method === "chain_getGenesis") return result(request, { genesis: {} });
    if (method === "state_getMany") return result(request, { items: [{ key: params.keys[0], type: null }] });
    if (method === "contract_estimate") return result(request, { items });
    return result(request, { txId: transactionId(decodeSigned(params.tx).transaction), ...outcome });
  });
  const sent = (method: string) => requests.filter(({ body }) => body.method === method).map(({ body }) => body.params);
  const submitted = () => sent("tx_submit").flatMap(({ tx }) => decodeSigned(tx).transaction.ops);
  const estimate = async (...ops: OpInput[]) => (await estimatedTransaction([url], { ...account, signer: signer.address, ops })).ops;
  return { nodes: [url], requests, sent, submitted, estimate };
}

const declared = (ops: object[]) => ops.map((op) => ["fuel" in op ? Number(op.fuel) : null, "withdraw" in op ? Number(op.withdraw) : null]);

test("one estimate of all ops fills only the fields that are unset", async (t) => {
  const items = [1, 2, 3, 4].map((op) => ({ op, fuel: op * 100, fuelUsed: 1, ...(op < 4 && { withdraw: `${op}` }) }));
  const { estimate, sent } = await node(t, items);
  const put = { op: "put", key: "k", value: "v", ttlMs: 5 } as const;
  const ops = await estimate(put, { op: "deploy", salt: 2n ** 63n, code }, { ...call, fuel: 0 }, { ...call, withdraw: 0 }, call);
  assert.deepEqual(declared(ops), [[null, null], [100, null], [0, 2], [300, 0], [400, 0]]);
  assert.equal(sent("contract_estimate").length, 1);
  assert.deepEqual(sent("contract_estimate")[0].unsigned.ops.slice(0, 3), [
    { op: "put", key: "0x6b", value: "0x76", ttlMs: 5 },
    { op: "deploy", salt: "9223372036854775808", code: "0x0061", admin: null, input: "0x", fuel: 0 },
    { ...call, input: "0x", fuel: 0, deposit: "0", withdraw: "0" },
  ]);
});

test("complete and malformed ops cause no request", async (t) => {
  const { estimate, nodes, requests } = await node(t, []);
  await estimate({ op: "get", key: "k" }, { ...call, fuel: 1, withdraw: 0 });
  await assert.rejects(estimate({ ...call, method: "_init" }), /not a method name/);
  await assert.rejects(callContract(nodes, { ...account, contract, method: "m", gas: 1 } as never), /unknown field "gas"/);
  await assert.rejects(commit(nodes, { ...account, wait: "accepted" as never }, [call]), /wait must be/);
  await assert.rejects(queryContract(nodes, { contract, method: "m", signer: signer as never }), /expected an address/);
  await assert.rejects(getContract(nodes, "ada"), /not a valid account address/);
  assert.deepEqual(requests, []);
});

const measured = (op: number, withdraw = "5") => ({ op, fuel: 900_000, fuelUsed: 600_000, withdraw });
const unmeasured = (op: number) => ({ op, fuel: 4_100_000 });

test("filled fuel stays within the limit, and the margins shrink first", async (t) => {
  const { estimate } = await node(t, [unmeasured(0), unmeasured(1), measured(2), measured(3)]);
  const beside = async (fuel: number) => declared(await estimate({ ...call, fuel }, call, call, call)).slice(1).map(([filled]) => filled);
  assert.deepEqual(await beside(3_800_000), [0, 600_000, 600_000]);
  assert.deepEqual(await beside(3_330_000), [410_000, 630_000, 630_000]);
  assert.deepEqual(await beside(4_000_000), [0, 600_000, 400_000]);
});

test("other nodes complete an estimate, and their failures are ignored", async (t) => {
  const first = await node(t, [measured(0), unmeasured(1)], { ...success, result: { calls: [...success.result.calls, ...success.result.calls] } });
  const broken = await fakeNode(t, () => "hang up");
  const malformed = await node(t, [unmeasured(0), { ...measured(1), fuelUsed: -1 }]);
  const host = await node(t, [measured(0, "6"), measured(1, "7")]);
  const spare = await node(t, []);
  const nodes = [...first.nodes, broken.url, ...malformed.nodes, ...host.nodes, ...spare.nodes];
  const expected = [[900_000, 5], [900_000, 7]];
  const { ops } = await estimatedTransaction(nodes, { ...account, signer: signer.address, ops: [call, call] });
  await commit(nodes, account, [call, call]);
  await update(nodes, { ...account, keys: ["k"] }, () => [call, call]);
  assert.deepEqual(declared([...ops, ...first.submitted()]), [...expected, ...expected, ...expected]);
  assert.equal(first.sent("contract_estimate").length, 3);
  assert.deepEqual([broken, malformed, host, spare].map(({ requests }) => requests.length), [3, 3, 3, 0]);
});

test("a silent further node does not get the client's whole timeout", { timeout: 60_000 }, async (t) => {
  const [first, silent, host] = [await node(t, [unmeasured(0)]), await fakeNode(t, () => "nothing"), await node(t, [measured(0)])];
  const input = { ...account, signer: signer.address, ops: [call] };
  const { ops } = await estimatedTransaction([...first.nodes, silent.url, ...host.nodes], input, { timeoutMs: 3_600_000 });
  assert.deepEqual(declared(ops), [[900_000, 5]]);
});

test("no further node is asked once an estimate is measured or predicts a failure", async (t) => {
  const failing = [{ ...unmeasured(0), failedCall }, unmeasured(1)];
  const spare = await node(t, []);
  for (const answers of [[[measured(0), measured(1)]], [failing], [[unmeasured(0), unmeasured(1)], failing]]) {
    const asked = await Promise.all(answers.map((items) => node(t, items)));
    await estimatedTransaction([...asked, spare].flatMap(({ nodes }) => nodes), { ...account, signer: signer.address, ops: [call, call] });
  }
  assert.deepEqual(spare.requests, []);
});

test("an invalid estimate is an error, and nothing is submitted", async (t) => {
  for (const items of [null, [], [null], [{ op: 0, fuel: -1 }], [{ op: 0, fuel: "1" }], [{ op: 0, fuel: 1, withdraw: "-1" }]]) {
    const { nodes, submitted } = await node(t, items);
    await assert.rejects(commit(nodes, account, [call]), /no valid estimate for op 0/);
    assert.deepEqual(submitted(), []);
  }
});

test("a call is submitted although its estimate fails, and the receipt decides", async (t) => {
  const { nodes, submitted } = await node(t, [{ op: 0, fuel: 50, failedCall }]);
  const { outcome, ...called } = await callContract(nodes, { ...account, contract, method: "m" });
  assert.deepEqual(called, { contract, fuelUsed: 9, output: Uint8Array.of(1), events: [Uint8Array.of(2)], firstEvent: 3 });
  assert.deepEqual([outcome.status, declared(submitted())], ["committed", [[50, 0]]]);
});

test("errors show the contract's code, also in an update, which estimates too", async (t) => {
  const items = [{ op: 0, fuel: 50, withdraw: "4" }];
  const { nodes, submitted } = await node(t, items, { status: "failed", result: { reason: "CALL_FAILED", failedCall } });
  await assert.rejects(update(nodes, { ...account, keys: ["k"], attempts: 1 }, () => [call]), { name: "UpdateFailedError", message: /error code 7/ });
  assert.deepEqual(declared(submitted()), [[50, 4]]);
  await assert.rejects(commit(nodes, account, [call]), { name: "CallFailedError", message: /^op 0 failed with REJECTED: .* code 7$/, failedCall });
  const poor = await node(t, items, { status: "failed", result: { reason: "INSUFFICIENT_BALANCE" } });
  await assert.rejects(commit(poor.nodes, account, [call]), UpdateFailedError);
  const silent = await node(t, items, { status: "committed" });
  await assert.rejects(commit(silent.nodes, account, [call]), OutcomeUnknownError);
});

test("deploys get a random salt and no admin, and upgrades keep the admin, unless told otherwise", async (t) => {
  const { nodes, submitted } = await node(t, [{ op: 0, fuel: 50 }]);
  await deployContract(nodes, { ...account, code });
  await deployContract(nodes, { ...account, code, admin: contract });
  await upgradeContract(nodes, { ...account, contract, code });
  await upgradeContract(nodes, { ...account, contract, code, admin: null });
  assert.deepEqual(submitted().map((op) => "admin" in op && op.admin), [null, contract, signer.address, null]);
  assert.equal(new Set(submitted().flatMap((op) => ("salt" in op ? [op.salt] : []))).size, 2);
});

test("a query passes over a node without the shard, and throws the method's failure", async (t) => {
  const elsewhere = await fakeNode(t, (request) => refusal(request, ERROR_CODES.NotHosted, "NOT_HOSTED"));
  const host = await fakeNode(t, (request) => result(request, request.body.params.method === "m" ? { output: "0x05", fuelUsed: 1 } : { failedCall }));
  const nodes = [elsewhere.url, host.url];
  assert.deepEqual((await queryContract(nodes, { contract, method: "m" })).output, Uint8Array.of(5));
  await assert.rejects(queryContract(nodes, { contract, method: "other" }), (error) => error instanceof CallFailedError && error.outcome === null);
});
