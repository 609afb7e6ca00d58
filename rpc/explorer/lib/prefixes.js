// Key prefixes: their segments, their ranges and their addresses. Keys and prefixes are lowercase 0x hex.

import { fromHex, toHex } from "../vendor/witan-client.js";
import { hexOf, textOf } from "./format.js";

/** @typedef {{ from?: string, before?: string, cursor?: string }} Position Where a page of keys starts or ends. */
/** @typedef {{ prefix: string, label: string, isHex: boolean }} Segment `prefix` runs to the segment's end. */

export const MAX_KEY_BYTES = 256;
const SLASH = 0x2f;

/** @type {(text: string) => string | undefined} Accepts either case, spaces and a missing 0x. */
export function parseHex(text) {
  const digits = text.replace(/\s/g, "").toLowerCase().replace(/^0x/, "");
  return /^([0-9a-f]{2})*$/.test(digits) ? `0x${digits}` : undefined;
}

/** @type {(hex: string) => boolean} */
export const fitsKey = (hex) => hex.length - 2 <= 2 * MAX_KEY_BYTES;

/**
 * Splits a key after each slash. From the first segment that is not text, the rest is one segment in hex.
 * @param {string} key
 * @returns {Segment[]}
 */
export function segments(key) {
  const bytes = fromHex(key);
  const found = [];
  for (let start = 0; start < bytes.length; ) {
    const end = bytes.indexOf(SLASH, start) + 1 || bytes.length;
    const label = textOf(toHex(bytes.slice(start, end)));
    if (label === undefined) return [...found, { prefix: key, label: toHex(bytes.slice(start)), isHex: true }];
    found.push({ prefix: toHex(bytes.slice(0, end)), label, isHex: false });
    start = end;
  }
  return found;
}

/** @type {(prefix: string) => string | undefined} The first key after all those with the prefix, if there is one. */
export function prefixEnd(prefix) {
  const bytes = fromHex(prefix);
  const last = bytes.findLastIndex((byte) => byte < 0xff);
  return last < 0 ? undefined : toHex(Uint8Array.of(...bytes.slice(0, last), bytes[last] + 1));
}

/**
 * A text prefix is the path, as in `#/keys/shop/fruit/`. A binary one is the parameter `hex`.
 * @param {string} prefix
 * @param {Position} [position]
 * @returns {string}
 */
export function keysHref(prefix, position = {}) {
  const text = prefix === "0x" ? "" : textOf(prefix);
  const path = text ? `/${text.split("/").map(encodeURIComponent).join("/")}` : "";
  const fields = Object.entries({ hex: text === undefined ? prefix : undefined, ...position });
  const query = String(new URLSearchParams(fields.filter(([, value]) => value !== undefined)));
  return `#/keys${path}${query && `?${query}`}`;
}

/**
 * The inverse of `keysHref`.
 * @param {string[]} path
 * @param {URLSearchParams} query
 * @returns {{ prefix: string, position: Position } | undefined} Undefined if the address is malformed.
 */
export function readKeysAddress(path, query) {
  const prefix = query.has("hex") ? parseHex(query.get("hex")) : hexOf(path.join("/"));
  if (prefix === undefined || !fitsKey(prefix)) return undefined;
  const position = { cursor: query.get("cursor") ?? undefined };
  for (const name of ["from", "before"].filter((one) => query.has(one))) {
    position[name] = parseHex(query.get(name));
    if (!position[name]?.startsWith(prefix)) return undefined;
  }
  return { prefix, position };
}
