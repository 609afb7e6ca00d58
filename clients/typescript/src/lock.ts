// Locks and leader election. A lock is an expiring key, and that key's version is its fencing token.

import { type Bytes, textBytes, toHex } from "./bytes.js";
import { CLIENT_OPTIONS, type ClientOptions } from "./client.js";
import { TransportError, WitanError } from "./errors.js";
import { rejectUnknownFields } from "./fields.js";
import { type Lease, RenewingLease } from "./lease.js";
import { CONFLICTS, fromAnyNode, read } from "./requests.js";
import type { Text } from "./transaction.js";
import { OutcomeUnknownError } from "./update.js";
import { MAX_TTL_MS } from "./wire.js";
import { type Nodes, WRITER_OPTIONS, Writer, type WriterOptions, clientsOf, reasonOf } from "./writer.js";

export interface LockOptions extends WriterOptions {
  key: Text;
  /** Tells others who holds the lock. Default: empty. */
  value?: Text;
  /** The time after which the lock of a dead holder is free. It should cover several commits. */
  ttlMs: number;
}

/** Who holds a lock. */
export interface Holder {
  value: Bytes;
  /** The fencing token. */
  token: bigint;
  /** In block time; absent if the key was written without a TTL. */
  expiresAtMs?: bigint;
}

type Claim = Required<Pick<LockOptions, "key" | "value" | "ttlMs">>;

const OPTIONS: (keyof LockOptions)[] = [...WRITER_OPTIONS, "key", "value", "ttlMs"];
const POLL_MS = 50;
/** Lets contenders take turns. */
const POLL_JITTER_MS = 200;

/** Takes a lock, or resolves to `null` if it is held or contended. A lock that was taken despite an error expires by itself. */
export async function tryLock(nodes: Nodes, options: LockOptions): Promise<Lease | null> {
  return acquire(...prepare(nodes, options));
}

/**
 * Waits for a lock, also through an outage. Contenders are not served in order. `signal` ends the wait, but not the lease.
 *
 * For an election, each candidate passes its address as `value`, and others call `holder`.
 */
export async function lock(nodes: Nodes, options: LockOptions): Promise<Lease> {
  const [writer, claim] = prepare(nodes, options);
  for (let isFirst = true; ; isFirst = false) {
    try {
      const lease = isFirst || (await looksFree(writer, claim.key)) ? await acquire(writer, claim) : null;
      if (lease !== null) return lease;
    } catch (error) {
      options.signal?.throwIfAborted();
      if (!isTransient(error)) throw error;
    }
    await new Promise((resume) => setTimeout(resume, POLL_MS + Math.random() * POLL_JITTER_MS));
  }
}

/** Reads a lock linearizably. Resolves to `null` if it is free. */
export async function holder(nodes: Nodes, key: Text, options: ClientOptions = {}): Promise<Holder | null> {
  rejectUnknownFields(options, CLIENT_OPTIONS, "client options");
  const [entry] = await fromAnyNode(clientsOf(nodes, options), (client) => read(client, [toHex(textBytes(key))], true));
  if (!entry) return null;
  const { value, version, ...expiry } = entry;
  if (value.type !== "bytes") throw new TypeError(`the key holds a ${value.type}, not a lock`);
  return { value: value.value, token: version, ...expiry };
}

function prepare(nodes: Nodes, options: LockOptions): [Writer, Claim] {
  rejectUnknownFields(options, OPTIONS, "lock options");
  const { key, value = "", ttlMs, ...ofWriter } = options;
  if (!Number.isInteger(ttlMs) || ttlMs < 1 || ttlMs > MAX_TTL_MS) {
    throw new RangeError(`ttlMs: expected an integer from 1 to ${MAX_TTL_MS}`);
  }
  return [new Writer(nodes, ofWriter), { key, value, ttlMs }];
}

async function acquire(writer: Writer, { key, value, ttlMs }: Claim): Promise<Lease | null> {
  try {
    const sent = performance.now();
    const { result } = await writer.send([{ check: "absent", key }], [{ op: "put", key, value, ttlMs }, { op: "get", key }]);
    const version = result?.reads?.[0]?.version;
    if (version === undefined) throw new TransportError("the response lacks the lock's version");
    const lease = new RenewingLease(writer, key, ttlMs, BigInt(version));
    // After a slow commit, too little of the TTL is known to remain.
    lease.keepAlive(performance.now() - sent > ttlMs / 3 ? await lease.renew(writer) : sent);
    return lease.signal.aborted ? null : lease;
  } catch (error) {
    if ([...CONFLICTS, "expired"].includes(reasonOf(error))) return null;
    throw error;
  }
}

/** A plain read costs no block. A node that is cut off shows a lease for ever, so its expiry counts too. */
async function looksFree(writer: Writer, key: Text): Promise<boolean> {
  const [entry] = await writer.ask((client, options) => read(client, [toHex(textBytes(key))], false, options));
  return !entry || (entry.expiresAtMs ?? Infinity) <= Date.now();
}

function isTransient(error: unknown): boolean {
  if (error instanceof OutcomeUnknownError) {
    // A transaction expires during a long outage. If it is refused as expired at once, the local clock is wrong.
    const { cause } = error;
    return isTransient(cause) || (cause instanceof WitanError && (cause.reason === "EXPIRED" || cause.data["status"] === "expired"));
  }
  return error instanceof TransportError || (error instanceof WitanError && error.retryable);
}
