// The integers of a transaction, as callers give them.

import { shown } from "./bytes.js";
import type { Whole } from "./transaction.js";

/** Throws a `TypeError` that names `what` unless the value is an exact integer. */
export function whole(value: Whole, what: string): bigint {
  const isWhole =
    typeof value === "string" ? /^-?[0-9]+$/.test(value) : typeof value === "bigint" || Number.isSafeInteger(value);
  if (!isWhole) {
    throw new TypeError(
      `${what}: expected a whole number, above 2^53 as a bigint or decimal text, got ${shown(value)}`,
    );
  }
  return BigInt(value);
}

export function randomSalt(): bigint {
  return crypto.getRandomValues(new BigUint64Array(1))[0] ?? 0n;
}
