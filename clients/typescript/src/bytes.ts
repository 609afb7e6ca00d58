// Bytes, their hex, and SHA-256.

import { sha256 as digest } from "@noble/hashes/sha2.js";
import { bytesToHex, hexToBytes, isBytes as isUint8Array } from "@noble/hashes/utils.js";

/** Has its own type, because older versions of TypeScript cannot read the declarations of the dependency. */
export const isBytes: (value: unknown) => value is Uint8Array = isUint8Array;

/** Bytes that someone else owns: never changed here. */
export type Bytes = Uint8Array;

const HEX = /^0x(?:[0-9a-f]{2})*$/;

/** Bytes as lowercase `0x` hex. */
export function toHex(bytes: Bytes): string {
  return `0x${bytesToHex(bytes)}`;
}

/** The bytes of lowercase `0x` hex; `what` names them in the error. */
export function fromHex(text: string, what = "value"): Bytes {
  if (typeof text !== "string" || !HEX.test(text)) {
    throw new TypeError(`${what}: expected lowercase 0x hex, got ${shown(text)}`);
  }
  return hexToBytes(text.slice(2));
}

/** A copy of exactly `length` bytes, given as such or as `0x` hex. */
export function fixedBytes(value: Bytes | string, length: number, what: string): Bytes {
  const bytes = typeof value === "string" ? fromHex(value, what) : value;
  if (!isBytes(bytes) || bytes.length !== length) {
    throw new TypeError(`${what}: expected ${length} bytes, got ${shown(value)}`);
  }
  return new Uint8Array(bytes);
}

/** A deep copy of bytes, arrays and plain objects, which later changes by the caller do not reach. `Buffer.slice` would not copy. */
export function copied<T>(value: T): T {
  if (isBytes(value)) return new Uint8Array(value) as T;
  if (Array.isArray(value)) return value.map(copied) as T;
  const isPlain = typeof value === "object" && value !== null && Object.getPrototypeOf(Object.getPrototypeOf(value) ?? {}) === null;
  return isPlain ? (Object.fromEntries(Object.entries(value).map(([name, item]) => [name, copied(item)])) as T) : value;
}

/** Text as UTF-8; bytes as they are. What is neither is refused, and so is half a pair of surrogates, which has no UTF-8. */
export function textBytes(value: string | Bytes): Bytes {
  if (typeof value === "string" && !/\p{Surrogate}/u.test(value)) {
    return new TextEncoder().encode(value);
  }
  if (!isBytes(value)) {
    throw new TypeError(`expected text or bytes, got ${shown(value)}`);
  }
  return value;
}

/** UTF-8 as text; nothing if it is none. */
export function utf8(bytes: Bytes): string | undefined {
  try {
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch {
    return undefined;
  }
}

/** SHA-256 over all parts in a row; text stands for its UTF-8. */
export function sha256(...parts: (Bytes | string)[]): Bytes {
  return digest(concat(...parts));
}

/** All parts in a row. */
export function concat(...parts: (Bytes | string)[]): Bytes {
  return joined(parts.map(textBytes));
}

/** The same of a list of any length: arguments stand on the stack, which has room for some ten thousand. */
export function joined(parts: Bytes[]): Bytes {
  const whole = new Uint8Array(parts.reduce((sum, { length }) => sum + length, 0));
  parts.reduce((at, part) => (whole.set(part, at), at + part.length), 0);
  return whole;
}

/** Whether both are the same bytes. */
export function equal(one: Bytes, other: Bytes): boolean {
  return one.length === other.length && one.every((byte, place) => byte === other[place]);
}

/** A value's start, for an error to show. */
export function shown(value: unknown): string {
  const text = isBytes(value) ? `${value.length} bytes` : String(JSON.stringify(value) ?? value);
  return text.length > 100 ? `${text.slice(0, 100)}...` : text;
}
