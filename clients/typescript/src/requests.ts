// Reads that several features share.

import { fromHex } from "./bytes.js";
import type { Answer, CallOptions, WitanClient } from "./client.js";
import { TransportError } from "./errors.js";
import type { ScanItem } from "./rpc-types.js";
import type { Entry } from "./wire.js";

/** The reasons after which a new transaction may succeed. */
export const CONFLICTS = ["CHECK_FAILED", "CONFLICT", "DEADLINE"];
const DEFAULT_LIFETIME_MS = 60_000;
const DEFAULT_MAX_LIFETIME_MS = 120_000;
const DEFAULT_BASE_TIMEOUT_MS = 1_000;

/** How far ahead a transaction's expiry is by default, and may be at most. */
export interface Lifetimes {
  defaultMs: number;
  maxMs: number;
}

export async function lifetimes(client: WitanClient, options?: CallOptions): Promise<Lifetimes> {
  return lifetimesOf((await client.call("chain_getGenesis", {}, options)).genesis);
}

export function lifetimesOf(genesis: Answer<"chain_getGenesis">["genesis"]): Lifetimes {
  const maxMs = genesis.parameters?.maxTxLifetimeMs ?? DEFAULT_MAX_LIFETIME_MS;
  // The base timeout bounds the block time, so a longer one lengthens the wait for a decision.
  const scale = Math.max(1, (genesis.parameters?.baseTimeoutMs ?? 0) / DEFAULT_BASE_TIMEOUT_MS);
  // Half the network's limit leaves room for clock skew in both directions.
  return { defaultMs: Math.floor(Math.min(DEFAULT_LIFETIME_MS * scale, maxMs / 2)), maxMs };
}

export async function readItems(client: WitanClient, keys: string[], strict: boolean, options: CallOptions): Promise<Answer<"state_getMany">> {
  const answer = await client.call("state_getMany", { keys, strict }, options);
  if (!Array.isArray(answer?.items) || answer.items.length !== keys.length || answer.items.some((item, index) => item?.key !== keys[index])) {
    throw new TransportError("the response is for other keys");
  }
  return answer;
}

export async function read(client: WitanClient, keys: string[], strict: boolean, options: CallOptions): Promise<(Entry | null)[]> {
  return (await readItems(client, keys, strict, options)).items.map((item) => (item.type === null ? null : entryOf(item)));
}

export function entryOf(item: ScanItem): Entry {
  const expiry = typeof item.expiresAtMs === "number" && { expiresAtMs: BigInt(item.expiresAtMs) };
  return { value: valueOf(item), version: BigInt(item.version), ...expiry };
}

function valueOf({ type, value }: ScanItem): Entry["value"] {
  if (type === "list" && Array.isArray(value)) return { type, value: value.map((item) => fromHex(item)) };
  if (type === "bytes" && typeof value === "string") return { type, value: fromHex(value) };
  if ((type === "counter" || type === "balance") && typeof value === "string") return { type, value: BigInt(value) };
  throw new TypeError("unknown value type: the node may be newer than this package");
}
