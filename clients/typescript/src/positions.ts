// Where a subscription that reads chains begins in each group: known before anything is told, so that a group which had told
// nothing when the connection was lost goes on where it stood too. The counterpart of rpc/src/client/subscriber.rs.

import { shown } from "./bytes.js";
import { TransportError, WitanError, isObject } from "./errors.js";
import { ERROR_CODES } from "./rpc-types.js";
import { MAX_GROUPS, MAX_GROUP_IDS } from "./wire.js";

const METHOD_NOT_FOUND = -32601;
/** The index that marks a retired shard whose events have all been delivered. */
const END = 2 ** 32 - 1;

/** A place in a chain: what comes next there. `index` news of that block were told already. */
export interface Position {
  group: number;
  height: number;
  index?: number;
  /** Opaque. It lets a node detect that a recovery has abandoned the position, so persist it too. */
  generation?: string | null;
}

/** Where to begin: a height beside `group`, or positions as `next` and `resumeFrom` name them; where absent, the next block. */
export type From = number | Position[];

/** Calls a method of the node that is subscribed to. */
export type Call = (method: string, params: object) => Promise<unknown>;

/**
 * The parameters with a position of every group they are about: those given, and the next block of any other. A subscription
 * that resumes begins at block 1 of an added shard that it has no position in, because that shard appeared while it was away.
 * Parameters of a subscription that reads no chains, or that the node will refuse, stay as they are.
 */
export async function withPositions(name: string, params: unknown, call: Call): Promise<unknown> {
  const readsChains = name !== "consensus_subscribe" && isObject(params) && params["txId"] === undefined;
  if (!readsChains) {
    return params;
  }
  const { group, from } = params as { group?: number; from?: From };
  if (typeof from === "number") {
    return group === undefined ? params : { ...params, from: [{ group, height: from }] };
  }
  const positions = [...(from ?? [])];
  const covered = group === undefined ? await groupsOf(call) : [group];
  const missing = covered.filter((one) => !positions.some((position) => position.group === one));
  const unseen = group === undefined && from !== undefined ? await addedAmong(missing, call) : [];
  for (const one of missing) {
    positions.push({ group: one, height: unseen.includes(one) ? 1 : await nextHeight(one, call) });
  }
  if (group === undefined && from === undefined) {
    positions.push(...(await retiredEnds(covered, call)));
  }
  return { ...params, from: positions };
}

export const isEnd = (position: Position | undefined): boolean => position?.index === END;

/** Whether a node sent a valid list of positions. */
export function arePositions(value: unknown): value is Position[] {
  const isPosition = (one: unknown) =>
    isObject(one) &&
    typeof (one["generation"] ?? "") === "string" &&
    isPlace(one["group"]) && one["group"] < MAX_GROUP_IDS && isPlace(one["height"]) && isPlace(one["index"] ?? 0);
  return Array.isArray(value) && value.length <= MAX_GROUP_IDS && value.every(isPosition);
}

/** Subscribes with progress notifications. A node of an earlier release is asked again without these, ends and generations. */
export async function withProgress<T>(params: unknown, subscribe: (params: unknown) => Promise<T>, call: Call): Promise<T> {
  if (!isObject(params) || !Array.isArray(params["from"])) {
    return subscribe(params);
  }
  try {
    return await subscribe({ ...params, progress: true });
  } catch (error) {
    if (!(error instanceof WitanError && error.data["parameter"] === "progress")) throw error;
  }
  const from: Position[] = [];
  for (const { generation: _, ...position } of params["from"] as Position[]) {
    if (!isEnd(position)) {
      from.push(position);
      continue;
    }
    try {
      from.push({ group: position.group, height: Math.max(position.height, await nextHeight(position.group, call)) });
    } catch (error) {
      if (!(error instanceof WitanError && "nodes" in error.data)) throw error;
    }
  }
  return subscribe({ ...params, from });
}

const isPlace = (value: unknown): value is number => Number.isSafeInteger(value) && (value as number) >= 0;

/** The groups that the node hosts. */
async function groupsOf(call: Call): Promise<number[]> {
  const status = await call("node_status", {});
  const listed = isObject(status) && Array.isArray(status["groups"]) ? status["groups"] : [];
  const groups = listed.map((one: unknown) => (isObject(one) ? one["group"] : one));
  // Each one costs a question, so a node can't name as many as it likes.
  if (groups.length === 0 || groups.length > MAX_GROUPS || !groups.every(isPlace)) {
    throw new TransportError(`node_status returned an invalid list of groups: ${shown(groups)}`);
  }
  return groups;
}

/** Those of the groups that were added after genesis. */
async function addedAmong(groups: number[], call: Call): Promise<number[]> {
  // Every genesis has the groups 0 and 1.
  if (groups.every((group) => group <= 1)) {
    return [];
  }
  const genesis = await call("chain_getGenesis", {});
  const first = isObject(genesis) ? genesis["groups"] : undefined;
  if (!Array.isArray(first)) {
    throw new TransportError(`chain_getGenesis returned no list of groups: ${shown(genesis)}`);
  }
  return groups.filter((group) => group >= first.length);
}

/** The ends of the added shards that have retired on this node. Without a position, the node would replay them from block 1. */
async function retiredEnds(running: number[], call: Call): Promise<Position[]> {
  const moves = await call("shard_listMoves", {}).catch(ignoring(METHOD_NOT_FOUND));
  const shards = isObject(moves) && Array.isArray(moves["shards"]) ? moves["shards"].slice(0, MAX_GROUP_IDS) : [];
  // A leaving shard may retire between two calls, so the stage does not decide.
  const stopped = shards
    .map((one: unknown) => (isObject(one) ? one["group"] : undefined))
    .filter(isPlace)
    .filter((group) => !running.includes(group));
  const ends: Position[] = [];
  for (const group of await addedAmong(stopped, call)) {
    const height = await nextHeight(group, call).catch(ignoring(ERROR_CODES.NotHosted));
    if (shards.some((one: unknown) => isObject(one) && one["group"] === group && one["stage"] === "retired")) {
      ends.push({ group, height: height ?? 0, index: END });
    } else if (height !== undefined) {
      ends.push({ group, height });
    }
  }
  return ends;
}

const ignoring = (code: number) => (error: unknown) => {
  if (error instanceof WitanError && error.code === code) return undefined;
  throw error;
};

/** The height of the block that a group makes next. */
async function nextHeight(group: number, call: Call): Promise<number> {
  const newest = await call("chain_getBlock", { group, at: "latest", txs: "none" });
  const height = isObject(newest) ? newest["height"] : undefined;
  if (!isPlace(height)) {
    throw new TransportError(`chain_getBlock returned no height: ${shown(newest)}`);
  }
  return height + 1;
}
