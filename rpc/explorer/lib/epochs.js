// Epoch records, which name the members that a block's proposer and signers are indices into. They are not verified.

import { call } from "./api.js";
import { breaks } from "./live.js";
import { store } from "./store.js";

/** @typedef {import("../../../clients/typescript/src/rpc-types.js").EpochView} EpochView */
/** @typedef {import("../../../clients/typescript/src/rpc-types.js").MembershipView} MembershipView */

const MAX_CACHED = 512;
const RETRY_MS = 2000;
const METHOD_NOT_FOUND = -32601;

/** @type {Map<string, EpochView | undefined>} Undefined while the request is pending. */
const cache = new Map();

/** Changes whenever `epochOf` may have a new result. */
export const epochsLoaded = store(0);
const notify = () => epochsLoaded.set(epochsLoaded.get() + 1);

breaks.listen(() => {
  cache.clear();
  notify();
});

/**
 * Lists a group's epoch numbers, newest first. A recovery may skip any number of them.
 * @param {{ epoch: number, epochGaps?: number[][] }} group
 * @param {number} count
 * @returns {number[]}
 */
export function newestEpochs({ epoch, epochGaps = [] }, count) {
  const previous = new Map(epochGaps.map(([before, after]) => [after, before]));
  const numbers = [];
  for (let next = epoch; next > 0 && numbers.length < count; next = previous.get(next) ?? next - 1) numbers.push(next);
  return numbers;
}

/**
 * Returns a cached epoch, or starts to load it. Its members and engine never change, but its last block may be stale.
 * @param {number} group
 * @param {number} epoch
 * @returns {EpochView | undefined}
 */
export function epochOf(group, epoch) {
  const id = `${group}/${epoch}`;
  if (!cache.has(id) && !document.hidden) {
    if (cache.size >= MAX_CACHED) cache.delete(cache.keys().next().value);
    cache.set(id, undefined);
    call("chain_getEpoch", { group, epoch }).then(
      (record) => cache.set(id, record),
      // The node's root group may lag behind the shard, so the next render asks again.
      () => new Promise((resume) => setTimeout(resume, RETRY_MS)).then(() => cache.delete(id)),
    ).then(notify);
  }
  return cache.get(id);
}

/**
 * Returns the name at an index of an epoch's committee, or the index until the epoch has loaded.
 * @param {{ group: number, epoch?: number }} at A block, seal or status. Nodes that predate epoch changes omit the epoch.
 * @param {number} index
 * @returns {string}
 */
export const memberName = ({ group, epoch = 1 }, index) => epochOf(group, epoch)?.members[index]?.name ?? `#${index}`;

/**
 * @param {AbortSignal} [signal]
 * @returns {Promise<MembershipView | undefined>} Undefined if the node predates epoch changes.
 */
export async function loadMembership(signal) {
  try {
    return await call("chain_getMembership", {}, { signal });
  } catch (error) {
    if (error.code === METHOD_NOT_FOUND) return undefined;
    throw error;
  }
}
