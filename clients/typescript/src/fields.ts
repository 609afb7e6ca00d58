// Validation of the objects that callers pass. Types do not catch a misspelt field in JavaScript or in parsed JSON.

import { shown } from "./bytes.js";
import { isObject } from "./errors.js";

/** Throws a `TypeError` unless `value` is an object with only `known` fields. Values are never shown: one may be a token. */
export function rejectUnknownFields(value: unknown, known: readonly string[], what: string): void {
  if (!isObject(value)) {
    throw new TypeError(`${what}: expected an object with the fields ${known.join(", ")}`);
  }
  const unknown = Object.keys(value).filter((name) => !known.includes(name));
  if (unknown.length > 0) {
    throw new TypeError(`${what}: unknown field ${unknown.map(shown).join(", ")}; the fields are ${known.join(", ")}`);
  }
}

/** Throws like `rejectUnknownFields` for a field of `given`, at any depth, that is missing from `kept`, its processed form. */
export function rejectDroppedFields(given: unknown, kept: unknown, what: string): void {
  if (Array.isArray(given) && Array.isArray(kept)) {
    given.forEach((item, index) => rejectDroppedFields(item, kept[index], `${what}[${index}]`));
  } else if (isObject(given) && isObject(kept) && !ArrayBuffer.isView(kept)) {
    rejectUnknownFields(given, Object.keys(kept), what);
    Object.keys(given).forEach((name) => rejectDroppedFields(given[name], kept[name], `${what}.${name}`));
  }
}
