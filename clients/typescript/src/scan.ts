// Scans of a prefix, as async iterables.

import { textBytes, toHex } from "./bytes.js";
import { CLIENT_OPTIONS, type ClientOptions } from "./client.js";
import { Cluster, type Nodes } from "./cluster.js";
import { rejectUnknownFields } from "./fields.js";
import type { Position } from "./positions.js";
import { Pages, type ScanEntry } from "./scan-pages.js";
import type { Text } from "./transaction.js";

export interface ScanOptions extends ClientOptions {
  /** Default: empty, for all keys. */
  prefix?: Text;
  /** Whether to read one fresh, atomic view of all shards, in global key order. A node must host them all. */
  consistent?: boolean;
  /** Whether keys descend: within each shard or, in a consistent scan, across all. */
  reverse?: boolean;
  /** The entries per request, 1 to 1,000. Default: 100. */
  pageSize?: number;
  /** How long each page is retried. Default: 30,000. */
  deadlineMs?: number;
  /** Cancels the scan. */
  signal?: AbortSignal;
}

/** Yields each entry once. After a `break` or an error, iterating again continues with the next entry. */
export type Scan = AsyncIterable<ScanEntry>;

export interface ConsistentScan extends Scan {
  /** The positions after the view. With them as `from`, `state_subscribe` misses no later change. */
  readonly positions: Position[];
}

const OPTIONS: (keyof ScanOptions)[] = [...CLIENT_OPTIONS, "prefix", "consistent", "reverse", "pageSize", "deadlineMs", "signal"];
const DEFAULT_PAGE = 100;
const MAX_PAGE = 1000;

/**
 * Reads the first page of the entries with a prefix; iterating reads the others. A plain scan goes shard by shard, and reads one
 * snapshot of each, which may be stale. A consistent scan throws a `ScanExpiredError` if the node no longer has its view.
 */
export function scan(nodes: Nodes, options: ScanOptions & { consistent: true }): Promise<ConsistentScan>;
export function scan(nodes: Nodes, options?: ScanOptions): Promise<Scan>;
export async function scan(nodes: Nodes, options: ScanOptions = {}): Promise<Scan | ConsistentScan> {
  rejectUnknownFields(options, OPTIONS, "scan options");
  const ofClient = Object.fromEntries(Object.entries(options).filter(([name]) => CLIENT_OPTIONS.some((known) => known === name)));
  const pages = pagesOf(Cluster.of(nodes, ofClient), options);
  const entries = reader(pages, await pages.next(), options.signal);
  return { ...(options.consistent && { positions: pages.positions }), [Symbol.asyncIterator]: entries };
}

export function pagesOf(cluster: Cluster, options: ScanOptions): Pages {
  const { prefix = "", consistent = false, reverse = false, pageSize = DEFAULT_PAGE, deadlineMs, signal } = options;
  if (typeof consistent !== "boolean" || typeof reverse !== "boolean") throw new TypeError("consistent and reverse must be booleans");
  if (!Number.isInteger(pageSize) || pageSize < 1 || pageSize > MAX_PAGE) throw new RangeError(`pageSize: expected an integer from 1 to ${MAX_PAGE}`);
  if (deadlineMs !== undefined && !(Number.isSafeInteger(deadlineMs) && deadlineMs > 0)) throw new RangeError("deadlineMs: expected a positive integer");
  // Older nodes reject parameters that they do not know, even if false.
  const query = { prefix: toHex(textBytes(prefix)), limit: pageSize, ...(reverse && { reverse }), ...(consistent && { consistent }) };
  return new Pages(cluster, query, { signal, retryForMs: deadlineMs });
}

/** Returns a generator function whose iterations share the entries: first `unread`, then those of the remaining pages. */
export function reader(pages: Pages, unread: ScanEntry[], signal?: AbortSignal): () => AsyncGenerator<ScanEntry> {
  let fetching: Promise<unknown> | undefined;
  return async function* () {
    while (unread.length > 0 || !pages.isDone) {
      signal?.throwIfAborted();
      const entry = unread.shift();
      if (entry) yield entry;
      // Concurrent iterations share the request, or each would yield the page.
      else await (fetching ??= pages.next().then((entries) => unread.push(...entries)).finally(() => (fetching = undefined)));
    }
  };
}
