// The ops, results and failures of contracts, without a network.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { checkedCalls } from "../dist/call-results.js";
import { type Codec, MalformedError, decode, encode, list, struct, text as string, u8 } from "../dist/codec.js";
import { type OpInput, type ProvedStatus, type Receipt, SecretKey, addressOf, contractAddress, contractKeys } from "../dist/index.js";
import { decodeDescriptor, decodeSigned, fromHex, sign, transaction } from "../dist/index.js";
import * as wire from "../dist/wire.js";

const signer = SecretKey.random();
const contract = addressOf(new Uint8Array(32).fill(1));
const text = (value: string) => new TextEncoder().encode(value);
const build = (...ops: unknown[]) => transaction({ chain: new Uint8Array(32), signer: signer.address, ops: ops as OpInput[] });
const code = text("\0asm");
const deploy = { op: "deploy", salt: 1n, code, fuel: 1n };
const upgrade = { op: "upgrade", contract, code, admin: null, fuel: 1n };
const call = { op: "call", contract, method: "m", fuel: 1n };
const receiptOf = (outcome: Receipt["outcome"]): Receipt => ({ id: new Uint8Array(32), expiresAtMs: 0n, index: 0, outcome, told: [] });
const vectors = readFileSync(new URL("../../../ledger/vectors.txt", import.meta.url), "utf8");
const vector = (name: string) => new RegExp(`^${name} (\\w+)$`, "m").exec(vectors)?.[1] ?? assert.fail(name);

test("the encodings match ledger/vectors.txt in both directions", () => {
  const same = <T>(hex: string, codec: Codec<T>, value: NoInfer<T>) => {
    assert.deepEqual(encode(codec, value), fromHex(`0x${hex}`));
    assert.deepEqual(decode(codec, fromHex(`0x${hex}`), 1024), value);
  };
  const [admin, contract] = [addressOf(new Uint8Array(32).fill(1)), addressOf(new Uint8Array(32).fill(2))];
  const [code, input, fuel] = [text("code"), text("in"), 50_000n];
  same(vector("op-deploy"), wire.op, { op: "deploy", salt: 5n, code, admin, input, fuel });
  same(vector("op-upgrade"), wire.op, { op: "upgrade", contract, code, admin: null, input, fuel });
  same(vector("op-call"), wire.op, { op: "call", contract, method: "run", input, fuel, deposit: 3n, withdraw: 4n });
  same(vector("call-result"), wire.callResult, { fuelUsed: 9n, output: text("out"), firstEvent: 4n, events: [text("e")] });
  assert.equal(contractAddress(admin, 5), addressOf(`0x${vector("contract-address")}`));
  const descriptor = { abi: 1, codeHash: new Uint8Array(32).fill(3), codeBytes: 4, admin };
  assert.deepEqual(decodeDescriptor(fromHex(`0x${vector("contract-descriptor")}`)), descriptor);
  for (const [hex, outcome] of [
    [`01${vector("failure-call-failed")}`, { status: "failed", reason: "CALL_FAILED" }],
    [vector("outcome-call-failed"), { status: "aborted", reason: "CALL_FAILED", failedCall: { op: 2, cause: "REJECTED", code: 7 } }],
  ] as const) {
    same(`${"00".repeat(44)}${hex}00000000`, wire.receipt, receiptOf(outcome));
  }
});

test("the causes have the tags and names of the vector, and later ones are refused", () => {
  const causes = decode(list(struct({ tag: u8, cause: string(32) }), 256), fromHex(`0x${vector("call-causes")}`), 1024);
  const failed = (tag: number) => decode(wire.receipt, Uint8Array.of(...new Uint8Array(44), 4, 0, tag, ...new Uint8Array(9)), 100).outcome;
  for (const { tag, cause } of causes) {
    assert.deepEqual(failed(tag), { status: "failed", reason: "CALL_FAILED", failedCall: { op: 0, cause, code: 0 } });
  }
  assert.throws(() => failed(causes.length), MalformedError);
});

test("a contract's keys carry its address as their tag", () => {
  const { data, ...keys } = contractKeys(contract);
  assert.deepEqual(keys, {
    descriptor: `@/contract/{${contract}}`,
    code: [`@/code/{${contract}}/0`, `@/code/{${contract}}/1`],
    eventCount: `@/events/{${contract}}`,
  });
  assert.deepEqual(data(Uint8Array.of(0xff)), Uint8Array.of(...text(`@/data/{${contract}}/`), 0xff));
  assert.throws(() => contractKeys("witan1"), /not a valid account address/);
  assert.throws(() => contractAddress(contract, 2n ** 64n), /64-bit/);
});

test("contract ops get their defaults, and survive signing", () => {
  const input = new Uint8Array();
  assert.deepEqual(decodeSigned(sign(build(deploy, upgrade, call), signer).tx).transaction.ops, [
    { ...deploy, admin: null, input },
    { ...upgrade, input },
    { ...call, input, deposit: 0n, withdraw: 0n },
  ]);
});

test("contract ops are accepted up to each limit, and refused beyond it or if malformed", () => {
  const gets = (count: number) => Array(count).fill({ op: "get", key: "k" });
  build({ ...deploy, code: new Uint8Array(122_880), fuel: 5_000_000 });
  build({ ...call, method: "m".repeat(64), input: new Uint8Array(65_536) });
  build(...Array(8).fill(call), ...gets(112));
  for (const [ops, error] of [
    [[{ ...deploy, code: new Uint8Array(122_881) }], /the code has 122881 bytes/],
    [[{ ...call, input: new Uint8Array(65_537) }], /an input has 65537 bytes/],
    [[call, { ...call, fuel: 5_000_000 }], /declares 5000001 fuel/],
    [Array(9).fill(call), /9 contract ops/],
    [[call, ...gets(127)], /counts twice/],
    [[{ ...deploy, code: "0x0061736d" }], /code: expected the bytes/],
    [[{ ...call, fuel: undefined }], /no fuel: .* estimatedTransaction/],
    [[{ ...upgrade, admin: undefined }], /no admin/],
    [[{ ...deploy, admin: "ada" }], /not a valid account address/],
    [[{ ...call, deposit: -1 }], /unsigned 128-bit/],
    [[{ ...deploy, deposit: 1 }], /unknown field "deposit"/],
    ...["", "_init", "a-b", "m\n", "é", "m".repeat(65), undefined].map((method) => [[{ ...call, method }], /not a method name/] as const),
  ] as const) {
    assert.throws(() => build(...ops), error);
  }
});

test("a node's calls must match the receipt in every field", () => {
  const key = text(`@/result/{${contract}}`);
  const value = encode(wire.callResult, { fuelUsed: 9n, output: text("hi"), firstEvent: 4n, events: [text("e")] });
  const entry = { value: { type: "bytes", value }, version: 0n } as const;
  // Neither a plain get of the result key nor a stored copy of a result counts.
  const receipt = receiptOf({ status: "applied", reads: [{ key, entry: null }, { key: text(`x@/result/{${contract}}`), entry }, { key, entry }] });
  const view = { contract, fuelUsed: 9, output: "0x6869", firstEvent: 4, events: ["0x65"] };
  const check = (calls: object[], rest = {}) => checkedCalls({ status: "committed", result: { calls }, ...rest } as ProvedStatus, receipt);
  assert.deepEqual(check([view]), { calls: [{ ...view, output: text("hi"), events: [text("e")] }], failedCall: null });
  check([{ ...view, output: "hi", events: ["e"] }], { proof: { encoding: "utf8" } });
  check([{ ...view, output: "aGk=", events: ["ZQ=="] }], { proof: { encoding: "base64" } });
  check([{ ...view, encoding: "hex" }], { proof: { encoding: "utf8" } });
  const changes = [{ contract: signer.address }, { fuelUsed: 8 }, { output: "0x" }, { firstEvent: 0 }, { events: [] }, { encoding: "utf8" }];
  for (const calls of [[], [view, view], ...changes.map((change) => [{ ...view, ...change }])]) {
    assert.throws(() => check(calls), { reason: "WRONG_RESULT" }, JSON.stringify(calls));
  }
  assert.throws(() => check([view], { result: { calls: [view], failedCall: {} } }), { reason: "WRONG_RESULT" });
});

test("a node's failed call must match the receipt, except for its message", () => {
  const failedCall = { op: 1, cause: "REJECTED", code: 7 } as const;
  const receipt = receiptOf({ status: "aborted", reason: "CALL_FAILED", failedCall });
  const result = { reason: "CALL_FAILED", failedCall: { ...failedCall, message: "any text" } };
  assert.deepEqual(checkedCalls({ status: "aborted", result }, receipt), { calls: [], failedCall });
  const changes = [{ op: 0 }, { cause: "OUT_OF_FUEL" }, { code: 8 }, { code: undefined }];
  for (const claimed of [
    { status: "committed", result },
    { status: "aborted", result: { ...result, reason: "CONFLICT" } },
    { status: "aborted", result: { reason: "CALL_FAILED" } },
    ...changes.map((change) => ({ status: "aborted", result: { ...result, failedCall: { ...failedCall, ...change } } })),
  ]) {
    assert.throws(() => checkedCalls(claimed as ProvedStatus, receipt), { reason: "WRONG_RESULT" }, JSON.stringify(claimed));
  }
});
