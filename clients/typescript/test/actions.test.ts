// The encodings that protocol versions 2 to 6 add. A real node checks them in reconfiguration.test.ts.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { decode, encode } from "../dist/codec.js";
import { type Action, MalformedError, addressOf, fromHex, toHex } from "../dist/index.js";
import * as wire from "../dist/wire.js";
import { ACTIONS } from "./actions.js";

test("every action has the layout of types/src/action.rs", () => {
  for (const [action, layout] of ACTIONS) {
    const change: wire.Change = { version: 5n, kind: { kind: "action", action } };
    const hex = `0x050000000000000002${layout.replaceAll(" ", "")}`;
    assert.equal(toHex(encode(wire.change, change)), hex, action.type);
    assert.deepEqual(decode(wire.change, fromHex(hex), 1024), change);
  }
  assert.throws(() => decode(wire.action, Uint8Array.of(ACTIONS.length), 1), MalformedError);
});

test("the actions on slots, shards and views match ledger/vectors.txt", () => {
  const vectors = readFileSync(new URL("../../../ledger/vectors.txt", import.meta.url), "utf8").split("\n");
  const ranges = [{ first: 1, last: 9, to: 2 }];
  const actions: Record<string, Action> = {
    "action-move-slots": { type: "moveSlots", ranges },
    "action-cancel-move": { type: "cancelMove", id: 5 },
    "action-add-shard": { type: "addShard", group: 4, engine: "pbft", places: [3] },
    "action-drain-shard": { type: "drainShard", group: 4, ranges },
    "action-set-rebalancer": { type: "setRebalancer", account: addressOf(new Uint8Array(32).fill(1)), maxSlots: 5, intervalSeconds: 6 },
    "action-rebalance": { type: "rebalance", mapVersion: 7n, ranges },
    "action-set-paxos": { type: "setEngine", group: 4, engine: "paxos" },
    "action-set-primary-backup": { type: "setEngine", group: 4, engine: "primary-backup" },
    "action-set-open-budget": { type: "setOpenBudget", bytesPerMinute: 1n << 20n },
    "action-suspect": { type: "suspect", group: 4, epoch: 7n, view: 2n, suspects: [1], hasBlock: true },
  };
  for (const [name, action] of Object.entries(actions)) {
    assert.equal(`${name} ${toHex(encode(wire.action, action)).slice(2)}`, vectors.find((line) => line.startsWith(`${name} `)));
  }
});

test("an action with a long name, or with a flag that is not a boolean, is not encoded", () => {
  const validator = { name: "n".repeat(65), key: new Uint8Array(32), node: new Uint8Array(32) };
  assert.throws(() => encode(wire.action, { type: "replaceValidator", place: 0, validator }), RangeError);
  for (const restricted of [undefined, "false"]) {
    assert.throws(() => encode(wire.action, { type: "restrictSigners", restricted } as unknown as Action), TypeError);
  }
});

test("receipts fail and abort with the new reasons", () => {
  for (const [tag, reason] of [["09", "NOT_PERMITTED"], ["0a", "QUOTA_EXCEEDED"], ["0b", "OUT_OF_BOUNDS"], ["0c", "KEY_ABSENT"]]) {
    for (const [prefix, status] of [["01", "failed"], ["0202", "aborted"]]) {
      const bytes = fromHex(`0x${"00".repeat(44)}${prefix}${tag}00000000`);
      const receipt = decode(wire.receipt, bytes, bytes.length);
      assert.deepEqual(receipt.outcome, { status, reason });
      assert.deepEqual(encode(wire.receipt, receipt), bytes);
    }
  }
});
