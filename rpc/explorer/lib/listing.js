// One page of the keys under a prefix.

import { WitanError } from "../vendor/witan-client.js";
import { call } from "./api.js";
import { prefixEnd } from "./prefixes.js";

/** @typedef {import("./prefixes.js").Position} Position */
/** @typedef {import("../../../clients/typescript/src/rpc-types.js").ScanItem} ScanItem */
/**
 * @typedef {object} Listing
 * @property {ScanItem[]} items
 * @property {Position} [previous]
 * @property {Position} [next]
 * @property {boolean} [byShard] Whether the keys are ordered only within each shard.
 * @property {boolean} [outOfTouch]
 * @property {WitanError} [error] What ended the page early.
 * @property {Position} [resume] Where the scan was when `error` occurred.
 */

const PAGE = 50;
/** The errors of a consistent scan that a plain one may avoid. */
const NO_SNAPSHOT = ["NOT_FOUND", "NO_QUORUM", "SYNCING"];

/**
 * Collects up to `count` keys. The node's pages may be short or empty, so it follows their cursors.
 * @param {object} params The parameters of `state_scan`.
 * @param {number} count
 * @param {AbortSignal} signal
 * @returns {Promise<{ items: ScanItem[], cursor?: string, outOfTouch?: boolean, error?: WitanError }>}
 */
async function collect({ cursor, ...params }, count, signal) {
  const found = { items: [], cursor };
  try {
    do {
      const page = await call("state_scan", { ...params, cursor: found.cursor, limit: count - found.items.length }, { signal });
      found.items.push(...page.items);
      found.cursor = page.nextCursor ?? undefined;
      found.outOfTouch ||= page.outOfTouch;
    } while (found.cursor !== undefined && found.items.length < count);
    return found;
  } catch (error) {
    if (error instanceof WitanError) return { ...found, error };
    throw error;
  }
}

/**
 * Reads one snapshot of all shards. Its neighbours are named by key, so their addresses outlive moves and pruning.
 * @type {(prefix: string, position: Position, signal: AbortSignal) => Promise<Listing>}
 */
async function inKeyOrder(prefix, { from, before }, signal) {
  const range = before ? { start: prefix, end: before, reverse: true } : { start: from ?? prefix, end: prefixEnd(prefix) };
  const { items, error } = await collect({ ...range, consistent: true }, PAGE + 1, signal);
  if (error) return { items: [], error };
  const [beyond] = items.splice(PAGE);
  if (!before) return { items, previous: from && { before: from }, next: beyond && { from: beyond.key } };
  // Less than a page may precede the key, after deletions or from a shared address.
  if (!beyond) return inKeyOrder(prefix, {}, signal);
  return { items: items.reverse(), previous: { before: items[0].key }, next: { from: before } };
}

/**
 * Reads one shard after another, up to the first that this node does not host.
 * @type {(prefix: string, position: Position, signal: AbortSignal) => Promise<Listing>}
 */
async function byShard(prefix, { from, cursor }, signal) {
  const { cursor: reached, ...found } = await collect({ start: from ?? prefix, end: prefixEnd(prefix), cursor }, PAGE, signal);
  const position = { from, cursor: reached };
  return { ...found, byShard: true, ...(found.error ? { resume: position } : { next: reached && position }) };
}

/** @type {(prefix: string, position: Position, signal: AbortSignal) => Promise<Listing>} */
export async function listKeys(prefix, position, signal) {
  if (position.cursor === undefined) {
    const listing = await inKeyOrder(prefix, position, signal);
    if (!NO_SNAPSHOT.includes(listing.error?.reason)) return listing;
  }
  return byShard(prefix, position, signal);
}
