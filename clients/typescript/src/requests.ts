// Requests with failover between nodes, shared by updates, locks, scans and prefix deletion.

import { fromHex } from "./bytes.js";
import { type CallOptions, type ClientOptions, WitanClient } from "./client.js";
import { HostRefusal, TransportError, WitanError } from "./errors.js";
import { ERROR_CODES, type ScanItem } from "./rpc-types.js";
import type { Entry } from "./wire.js";

/** The reasons after which a new transaction may succeed. */
export const CONFLICTS = ["CHECK_FAILED", "CONFLICT", "DEADLINE"];
const DEFAULT_LIFETIME_MS = 60_000;
const DEFAULT_MAX_LIFETIME_MS = 120_000;
const DEFAULT_BASE_TIMEOUT_MS = 1_000;
const READ_DEADLINE_MS = 30_000;
const FIRST_PAUSE_MS = 50;
const MAX_PAUSE_MS = 2_000;

export type Nodes = readonly (string | WitanClient)[];

export function clientsOf(nodes: Nodes, options: ClientOptions): WitanClient[] {
  if (nodes.length === 0) throw new RangeError("expected at least one node");
  return nodes.map((node) => (typeof node === "string" ? new WitanClient(node, options) : node));
}

/** Returns the first success, and rotates `clients` so that later requests start at that node. */
export async function fromAnyNode<T>(clients: WitanClient[], request: (client: WitanClient) => Promise<T>, deadlineMs = READ_DEADLINE_MS): Promise<T> {
  const deadline = performance.now() + deadlineMs;
  for (let round = 0; ; round++) {
    const errors: unknown[] = [];
    for (const client of [...clients]) {
      try {
        return await request(client);
      } catch (error) {
        if (isAbandoned(error)) throw error;
        errors.push(error);
        clients.push(...clients.splice(0, 1));
      }
    }
    // A dead node must not delay an error on which the others agree.
    const answers = errors.filter((error) => !(error instanceof TransportError));
    const refusals = errors.filter((error) => error instanceof HostRefusal);
    const isOutage = answers.length === 0 && refusals.length < errors.length;
    const mayPass = isOutage || answers.some((error) => error instanceof WitanError && error.retryable);
    if (!mayPass || performance.now() >= deadline) {
      // The refusal says more, but callers must still wait for the nodes that are down.
      if (isOutage && refusals[0]) throw new TransportError(refusals[0].message, { cause: refusals[0] });
      throw answers[0] ?? errors[0];
    }
    await backOff(round, Math.min(...errors.map(retryAfterMs)));
  }
}

/** Whether a recovery discarded what was read. That is final, even if a node that missed the recovery disagrees. */
export function isAbandoned(error: unknown): boolean {
  return error instanceof WitanError && error.code === ERROR_CODES.Abandoned;
}

function retryAfterMs(error: unknown): number {
  const delay = error instanceof WitanError && error.data["retryAfterMs"];
  return typeof delay === "number" ? Math.min(delay, MAX_PAUSE_MS) : 0;
}

/** How far ahead a transaction's expiry is by default, and may be at most. */
export interface Lifetimes {
  defaultMs: number;
  maxMs: number;
}

export async function lifetimes(client: WitanClient, options?: CallOptions): Promise<Lifetimes> {
  const { genesis } = await client.call("chain_getGenesis", {}, options);
  const maxMs = genesis.parameters?.maxTxLifetimeMs ?? DEFAULT_MAX_LIFETIME_MS;
  // The base timeout bounds the block time, so a longer one lengthens the wait for a decision.
  const scale = Math.max(1, (genesis.parameters?.baseTimeoutMs ?? 0) / DEFAULT_BASE_TIMEOUT_MS);
  // Half the network's limit leaves room for clock skew in both directions.
  return { defaultMs: Math.floor(Math.min(DEFAULT_LIFETIME_MS * scale, maxMs / 2)), maxMs };
}

export async function defaultLifetime(client: WitanClient, options?: CallOptions): Promise<number> {
  return (await lifetimes(client, options)).defaultMs;
}

export async function read(client: WitanClient, keys: string[], strict: boolean, options?: CallOptions): Promise<(Entry | null)[]> {
  const { items } = await client.call("state_getMany", { keys, strict }, options);
  if (items.length !== keys.length || items.some((item, index) => item.key !== keys[index])) {
    throw new TransportError("the response is for other keys");
  }
  return items.map((item) => (item.type === null ? null : entryOf(item)));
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

/** Exponential backoff with full jitter. */
export function backOff(attempt: number, atLeastMs = 0): Promise<void> {
  const pause = Math.random() * Math.min(FIRST_PAUSE_MS * 2 ** attempt, MAX_PAUSE_MS);
  return new Promise((resume) => setTimeout(resume, Math.max(pause, atLeastMs)));
}
