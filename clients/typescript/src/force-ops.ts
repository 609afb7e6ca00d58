// Forced writes, with which a devnet takes on another network's state. The counterpart of types/src/force.rs.

import { addressOf, publicKeyOf } from "./account.js";
import { type Bytes, shown, textBytes } from "./bytes.js";
import { checkedCode } from "./contract-ops.js";
import type { Text, Whole } from "./transaction.js";
import { whole } from "./whole.js";
import { MAX_VALUE_BYTES, type Op, type Transaction } from "./wire.js";

/** Only the first genesis account of a devnet may sign these, in a transaction of forced writes to one shard. */
export type ForceOpInput =
  | { op: "force"; key: Text; value: Text; ttlMs?: Whole }
  | { op: "force"; key: Text; items: Text[] }
  | { op: "force"; key: Text; count: Whole }
  | { op: "forceContract"; contract: string; code: Bytes; admin: string | null };
type ForceOp = Extract<Op, { op: ForceOpInput["op"] }>;

const CONTRACT_STATE = /^@\/(?:data\/\{(\w+)\}\/|events\/\{(\w+)\}$)/;
const ACCOUNT_KEY = /^@(\w+)\/(?!balance$)/;

export function buildForceOp(given: ForceOpInput): ForceOp {
  if (given.op === "forceContract") {
    // A forgotten admin must not freeze the code for good.
    if (given.admin === undefined) throw new TypeError("the forceContract op has no admin: name one, or pass null to make the code final");
    return { op: given.op, contract: given.contract, code: checkedCode(given.code), admin: given.admin };
  }
  const target = { op: given.op, key: textBytes(given.key) };
  if ("count" in given) return { ...target, count: whole(given.count, "count") };
  if ("items" in given) return { ...target, items: given.items.map((item) => textBytes(item)) };
  return { ...target, value: textBytes(given.value), ...("ttlMs" in given && { ttlMs: whole(given.ttlMs, "ttlMs") }) };
}

/** Checks the rules of form that only forced writes have. */
export function checkForceOps({ ops, checks }: Transaction): void {
  const forced = ops.filter(({ op }) => op === "force" || op === "forceContract");
  if (forced.length > 0 && forced.length < ops.length + checks.length) {
    throw new RangeError("a transaction with a forced write must have no other kind of op, and no checks");
  }
  for (const op of forced) {
    if (op.op !== "force") continue;
    checkKey(op.key, "value" in op && op.ttlMs === undefined);
    if ("items" in op) checkList(op.items);
  }
}

function checkKey(key: Bytes, isPlainValue: boolean): void {
  // The end of a key need not be UTF-8, and the patterns do not look at it.
  const text = new TextDecoder("utf-8", { ignoreBOM: true }).decode(key);
  if (!text.startsWith("@")) return;
  const state = isPlainValue ? CONTRACT_STATE.exec(text) : null;
  const owner = state?.[1] ?? state?.[2] ?? ACCOUNT_KEY.exec(text)?.[1];
  if (owner === undefined || addressOf(publicKeyOf(owner)) !== owner) {
    throw new RangeError(
      `key ${shown(text)} cannot be forced: below @, only an account's keys other than its balance can, and a contract's storage to plain bytes`,
    );
  }
}

function checkList(items: Bytes[]): void {
  if (items.length === 0) throw new RangeError("a list needs at least one item");
  // The limit applies to the encoding: a tag, a count, and each item with its length.
  const size = items.reduce((sum, item) => sum + 4 + item.length, 5);
  if (size > MAX_VALUE_BYTES) throw new RangeError(`a list has ${size} bytes, above the limit of ${MAX_VALUE_BYTES}`);
}
