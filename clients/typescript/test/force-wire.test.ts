// Forced writes, without a network.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { decode, encode } from "../dist/codec.js";
import { type OpInput, SecretKey, addressOf, contractKeys, decodeSigned, fromHex, sign, transaction } from "../dist/index.js";
import * as wire from "../dist/wire.js";

const signer = SecretKey.random();
const [admin, contract] = [addressOf(new Uint8Array(32).fill(1)), addressOf(new Uint8Array(32).fill(2))];
const text = (value: string) => new TextEncoder().encode(value);
const header = { chain: new Uint8Array(32), signer: signer.address };
const build = (...ops: unknown[]) => transaction({ ...header, ops: ops as OpInput[] });
const force = { op: "force", key: text("k") } as const;

test("forced writes match ledger/vectors.txt in both directions, and survive signing", () => {
  const vectors = readFileSync(new URL("../../../ledger/vectors.txt", import.meta.url), "utf8");
  for (const [name, op] of Object.entries<wire.Op>({
    bytes: { ...force, value: text("a") },
    list: { ...force, items: [text("a")] },
    counter: { ...force, count: -7n },
    expiring: { ...force, value: text("a"), ttlMs: 9n },
    contract: { op: "forceContract", contract, code: text("code"), admin },
  })) {
    const vector = fromHex(`0x${new RegExp(`^op-force-${name} (\\w+)$`, "m").exec(vectors)?.[1]}`);
    assert.deepEqual(encode(wire.op, op), vector);
    assert.deepEqual(decode(wire.op, vector, 1024), op);
    assert.deepEqual(decodeSigned(sign(build(op), signer).tx).transaction.ops, [op]);
  }
});

test("forced writes have the rules of form of types/src/force.rs", () => {
  const keys = contractKeys(contract);
  const put = (key: unknown) => ({ ...force, key, value: "v" });
  build(...[`@${admin}/name`, keys.data(""), keys.data(Uint8Array.of(0xff)), keys.eventCount].map(put));
  build({ ...force, items: [new Uint8Array(65_527)] });
  const forbidden = [`@${admin}/balance`, `@${admin.toUpperCase()}/name`, keys.descriptor, keys.code[0], `${keys.eventCount}x`, "@nobody/n"];
  for (const [ops, error] of [
    ...forbidden.map((key) => [[put(key)], /cannot be forced|not a valid account/] as const),
    [[{ ...force, key: keys.data("n"), count: 1 }], /cannot be forced/],
    [[{ ...put(keys.data("n")), ttlMs: 1 }], /cannot be forced/],
    [[{ ...put("k"), ttlMs: 0 }], /a TTL is 0 ms/],
    [[{ ...put("k"), count: 1 }], /unknown field "value"/],
    [[{ ...force, items: [] }], /at least one item/],
    [[{ ...force, items: [new Uint8Array(65_528)] }], /65537 bytes/],
    [[{ op: "forceContract", contract, code: text("code") }], /no admin/],
    [[put("k"), { op: "get", key: "k" }], /no other kind of op/],
  ] as const) {
    assert.throws(() => build(...ops), error);
  }
  assert.throws(() => transaction({ ...header, ops: [{ ...force, count: 1 }], checks: [{ check: "absent", key: "k" }] }), /no checks/);
});
