// The checks, ops, entries and outcomes of protocol version 5, without a network.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { type Codec, decode, encode } from "../dist/codec.js";
import { type OpInput, SecretKey, addressOf, decodeSigned, fromHex, sign, transaction } from "../dist/index.js";
import * as wire from "../dist/wire.js";

const signer = SecretKey.random();
const build = (...ops: unknown[]) => transaction({ chain: new Uint8Array(32), signer: signer.address, ops: ops as OpInput[] });
const key = Uint8Array.of(0x6b);
const [put, renew, add] = [{ op: "put", key, value: key }, { op: "renew", key }, { op: "add", key, delta: 1n }];

test("the encodings match ledger/vectors.txt in both directions", () => {
  const lines = readFileSync(new URL("../../../ledger/vectors.txt", import.meta.url), "utf8").split("\n");
  const vector = (name: string) => lines.find((line) => line.startsWith(`${name} `))?.split(" ")[1] ?? assert.fail(name);
  const same = <T>(hex: string, codec: Codec<T>, value: NoInfer<T>) => {
    assert.deepEqual(encode(codec, value), fromHex(`0x${hex}`));
    assert.deepEqual(decode(codec, fromHex(`0x${hex}`), 1024), value);
  };
  const text = (value: string) => new TextEncoder().encode(value);
  const [key, value, prefix, account] = [text("key"), text("a"), text("app/"), addressOf(new Uint8Array(32).fill(1))];
  same(vector("check-at-least"), wire.check, { check: "atLeast", key, bound: -7n });
  same(vector("check-at-most"), wire.check, { check: "atMost", key, bound: 7n });
  same(vector("check-three-phase"), wire.check, { check: "threePhase" });
  same(vector("op-put-expiring"), wire.op, { op: "put", key, value, ttlMs: 5_000n });
  same(vector("op-renew"), wire.op, { op: "renew", key, ttlMs: 5_000n });
  same(vector("op-add-bounded"), wire.op, { op: "add", key, delta: -1n, min: 0n, max: 9n });
  same(vector("action-allow-writer"), wire.action, { type: "allowWriter", prefix, account, allowed: true });
  same(vector("action-open-prefix"), wire.action, { type: "openPrefix", prefix });
  same(vector("value-expiring") + "00".repeat(16), wire.entry, { value: { type: "bytes", value }, version: 0n, expiresAtMs: 8n });
  for (const [hex, outcome] of [
    [`01${vector("failure-out-of-bounds")}`, { status: "failed", reason: "OUT_OF_BOUNDS" }],
    [`01${vector("failure-key-absent")}`, { status: "failed", reason: "KEY_ABSENT" }],
    [vector("outcome-check-failed"), { status: "aborted", reason: "CHECK_FAILED", failedCheck: 3 }],
  ] as const) {
    same(`${"00".repeat(44)}${hex}00000000`, wire.receipt, { id: new Uint8Array(32), expiresAtMs: 0n, index: 0, outcome, told: [] });
  }
});

test("a TTL and bounds survive signing, and plain ops gain no fields", () => {
  const built = build(put, add, { ...put, ttlMs: wire.MAX_TTL_MS }, { ...add, min: 0 }, { ...add, max: "0" });
  assert.deepEqual(decodeSigned(sign(built, signer).tx).transaction.ops, [
    put,
    add,
    { ...put, ttlMs: 3_650n * 86_400_000n },
    { ...add, min: 0n, max: wire.MAX_COUNTER },
    { ...add, min: wire.MIN_COUNTER, max: 0n },
  ]);
});

test("invalid, misspelt and misplaced TTLs and bounds are refused", () => {
  for (const [op, error] of [
    [{ ...put, ttlMs: 0 }, /a TTL is 0 ms/],
    [{ ...renew, ttlMs: wire.MAX_TTL_MS + 1 }, /a TTL is/],
    [renew, /ttlMs: expected a whole number/],
    [{ ...put, ttlMs: undefined }, /ttlMs: expected a whole number/],
    [{ ...add, min: undefined }, /min: expected a whole number/],
    [{ ...add, min: 2, max: 1 }, /min above its max/],
    [{ ...add, max: 2n ** 127n }, /128-bit/],
    [{ ...put, ttl: 1 }, /unknown field "ttl"/],
    [{ ...put, op: "append", ttlMs: 1 }, /unknown field "ttlMs"/],
    [{ ...add, ttlMs: 1 }, /unknown field "ttlMs"/],
    [{ ...renew, key: "@other/lock", ttlMs: 1 }, /may not be written/],
  ] as const) {
    assert.throws(() => build(op), error);
  }
});
