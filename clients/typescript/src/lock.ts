// Locks and leader election. A lock is an expiring key, and that key's version is its fencing token.

import { type Bytes, copied, textBytes, toHex } from "./bytes.js";
import { CLIENT_OPTIONS, type ClientOptions } from "./client.js";
import { Cluster, type Nodes, isRetryable } from "./cluster.js";
import { rejectUnknownFields } from "./fields.js";
import type { Lease } from "./lease.js";
import { type Attempt, ClockSkewError, type Wish, acquire, isExpired, writerInTime } from "./lock-attempt.js";
import { read } from "./requests.js";
import { sleep, until } from "./timer.js";
import type { Text } from "./transaction.js";
import { MAX_TTL_MS } from "./wire.js";
import { OutcomeUnknownError } from "./write-errors.js";
import { WRITER_OPTIONS, Writer, type WriterOptions } from "./writer.js";

export interface LockOptions extends WriterOptions {
  key: Text;
  /** Tells others who holds the lock. Default: empty. */
  value?: Text;
  /** The time after which the lock of a dead holder is free. It should cover several commits. */
  ttlMs: number;
  /**
   * The time after which `lock` rejects with a `TimeoutError`, and `tryLock` resolves to `null`. Default: no limit. There is at
   * least one attempt, and the one in progress is finished. A silent network delays that by a few seconds.
   */
  waitMs?: number;
}

/** Who holds a lock. */
export interface Holder {
  value: Bytes;
  /** The fencing token. */
  token: bigint;
  /** In block time; absent if the key was written without a TTL. */
  expiresAtMs?: bigint;
}

const OPTIONS: (keyof LockOptions)[] = [...WRITER_OPTIONS, "key", "value", "ttlMs", "waitMs"];
const POLL_MS = 50;
/** Lets contenders take turns. */
const POLL_JITTER_MS = 200;
/** Block time can lag briefly after an outage, so a waiter tries again before it blames the clocks. */
const SKEW_RETRIES = 2;
const SKEW_DELAY_MS = 1_000;

/** Takes a lock, or resolves to `null` if it is held or contended. A failed or aborted call gives back whatever it took. */
export async function tryLock(nodes: Nodes, options: LockOptions): Promise<Lease | null> {
  return acquire(prepare(nodes, options));
}

/**
 * Waits for a lock, also through an outage. Contenders are not served in order. `signal` ends the wait, but not the lease.
 *
 * For an election, each candidate passes its address as `value`, and others call `holder`.
 */
export async function lock(nodes: Nodes, options: LockOptions): Promise<Lease> {
  return waitForLock(prepare(nodes, options));
}

export async function waitForLock(attempt: Attempt): Promise<Lease> {
  for (let skewed = 0; ; ) {
    try {
      const lease = await acquire(attempt);
      if (lease !== null) return lease;
      skewed = 0;
    } catch (error) {
      attempt.signal?.throwIfAborted();
      if (error instanceof ClockSkewError && ++skewed <= SKEW_RETRIES && performance.now() + SKEW_DELAY_MS < attempt.deadline) {
        await sleep(SKEW_DELAY_MS, attempt.signal);
      } else if (!isTransient(error)) throw error;
    }
    const isFree = await until(attempt.deadline, attempt.signal, (signal) => untilFree(attempt, signal));
    if (!isFree) throw timedOut();
  }
}

/** Awaits a writer that needs a node first, for as long as the wait for the lock lasts. */
export async function throughOutage(wish: Wish, getWriter: () => Promise<Writer>): Promise<Writer> {
  do {
    try {
      const writer = await writerInTime(wish, getWriter);
      if (writer) return writer;
    } catch (error) {
      if (!isTransient(error)) throw error;
      await sleep(POLL_JITTER_MS, wish.signal);
    }
  } while (performance.now() < wish.deadline);
  throw timedOut();
}

const timedOut = () => new DOMException("timed out waiting for the lock", "TimeoutError");

/** Reads a lock linearizably. Resolves to `null` if it is free. */
export async function holder(nodes: Nodes, key: Text, options: ClientOptions = {}): Promise<Holder | null> {
  rejectUnknownFields(options, CLIENT_OPTIONS, "client options");
  const keys = [toHex(textBytes(key))];
  const [entry] = await Cluster.of(nodes, options).run((client, call) => read(client, keys, true, call));
  if (!entry) return null;
  const { value, version, ...expiry } = entry;
  if (value.type !== "bytes") throw new TypeError(`the key holds a ${value.type}, not a lock`);
  return { value: value.value, token: version, ...expiry };
}

function prepare(nodes: Nodes, options: LockOptions): Attempt {
  rejectUnknownFields(options, OPTIONS, "lock options");
  const { key, value, ttlMs, waitMs, signal, ...ofWriter } = options;
  return { ...attemptOf({ key, value, ttlMs, waitMs, signal }), writer: Writer.of(nodes, ofWriter).fork({ lane: "prompt" }) };
}

type Given = Pick<LockOptions, "key" | "ttlMs"> & { [F in "value" | "waitMs" | "signal"]?: LockOptions[F] | undefined };

export function attemptOf({ key, value = "", ttlMs, waitMs = Infinity, signal }: Given): Wish {
  if (!Number.isInteger(ttlMs) || ttlMs < 1 || ttlMs > MAX_TTL_MS) {
    throw new RangeError(`ttlMs: expected an integer from 1 to ${MAX_TTL_MS}`);
  }
  if (typeof waitMs !== "number" || !(waitMs >= 0)) throw new RangeError("waitMs: expected a number of at least 0");
  return { key: copied(key), value: copied(value), ttlMs, signal, deadline: performance.now() + waitMs };
}

/** Polls with plain reads, which need no quorum. */
async function untilFree(attempt: Attempt, signal: AbortSignal): Promise<true> {
  const writer = attempt.writer.fork({ signal });
  for (;;) {
    await sleep(POLL_MS + Math.random() * POLL_JITTER_MS, signal);
    try {
      const [entry] = await writer.ask((client, options) => read(client, [toHex(textBytes(attempt.key))], false, options));
      // A node that is cut off shows a lease for ever, so its expiry counts too.
      if (!entry || (entry.expiresAtMs ?? Infinity) <= Date.now()) return true;
    } catch (error) {
      if (!isTransient(error)) throw error;
    }
  }
}

function isTransient(error: unknown): boolean {
  if (error instanceof OutcomeUnknownError) {
    // A transaction expires during a long outage. If it is refused as expired at once, the local clock is wrong.
    return isTransient(error.cause) || isExpired(error);
  }
  return isRetryable(error);
}
