// One attempt to take a lock. A sent transaction cannot be recalled, so it first writes a short-lived claim, and extends
// that to the full TTL only if its caller still waits. The counterpart of rpc/src/client/lease/acquire.rs.

import { WitanError } from "./errors.js";
import { type Lease, RenewingLease } from "./lease.js";
import { type LockRequest, type Term, claim, extend, remove } from "./lock-key.js";
import { CONFLICTS } from "./requests.js";
import { sleep, until } from "./timer.js";
import { OutcomeUnknownError } from "./write-errors.js";
import { type Writer, reasonOf } from "./writer.js";

/** A lock was given back, because block time is behind this clock by more than half of its TTL. */
export class ClockSkewError extends Error {
  override name = "ClockSkewError";
}

export interface Wish extends LockRequest {
  signal: AbortSignal | undefined;
  /** From this time on, a step is awaited only until its transaction expires. */
  deadline: number;
}

export interface Attempt extends Wish {
  writer: Writer;
}

/** The TTL of a claim, and the lifetime of its transaction. It doubles while the network reports that it was too short. */
const FIRST_WINDOW_MS = 3_000;
const MAX_WINDOW_MS = 96_000;

export async function acquire(attempt: Attempt): Promise<Lease | null> {
  for (let windowMs = FIRST_WINDOW_MS; ; windowMs *= 2) {
    try {
      return await claimAndExtend(attempt, windowMs);
    } catch (error) {
      const isConflict = [...CONFLICTS, "expired"].includes(reasonOf(error));
      if (windowMs < MAX_WINDOW_MS && (isConflict || isExpired(error))) continue;
      if (isConflict) return null;
      throw error;
    }
  }
}

async function claimAndExtend(attempt: Attempt, windowMs: number): Promise<Lease | null> {
  attempt.signal?.throwIfAborted();
  // The request outlives a caller that gives up, to learn the token that the withdrawal needs.
  const forget = new AbortController();
  const writer = attempt.writer.fork({ signal: forget.signal });
  const claiming = claim(writer, attempt, windowMs);
  let term: Term | null = null;
  let lease: Lease | null = null;
  try {
    term = await until(stepEnd(attempt, windowMs), attempt.signal, () => claiming).finally(() => {
      // Keeps what the writer has learned of the network's limits.
      attempt.writer = writer.fork();
    });
    lease = term && (await establish(attempt, term, windowMs));
    return lease;
  } finally {
    if (!lease) {
      const withdrawal = until(performance.now() + windowMs, undefined, () => claiming)
        .then((taken) => taken && remove(writer.fork(), taken))
        // The key expires by itself.
        .catch(() => null)
        .finally(() => forget.abort());
      // The caller may exit next.
      if (term) await until(performance.now() + FIRST_WINDOW_MS, undefined, () => withdrawal);
    }
  }
}

async function establish(attempt: Attempt, claimed: Term, windowMs: number): Promise<Lease | null> {
  const { writer, ttlMs } = attempt;
  let term: Term | null = claimed;
  const enough = performance.now() + (ttlMs * 2) / 3;
  if (windowMs < ttlMs || claimed.end < enough) {
    term = await until(Math.min(stepEnd(attempt, windowMs), enough), attempt.signal, (signal) =>
      extend(writer.fork({ signal, timeoutMs: Math.ceil(ttlMs / 4) }), claimed, ttlMs, windowMs),
    );
  }
  if (term && term.lagMs > ttlMs / 2) {
    throw new ClockSkewError(`block time is ${term.lagMs} ms behind this clock, over half of the lock's TTL: synchronize the clocks or raise the TTL`);
  }
  if (!term || term.end - performance.now() < ttlMs / 3) return null;
  const lease = new RenewingLease(writer, term, ttlMs);
  try {
    // If block time is ahead, the previous holder may still be acting. The claim's expiry bounds the lead.
    await sleep(Math.min(claimed.blockMs - Date.now(), windowMs), attempt.signal);
  } catch (error) {
    lease.stop();
    throw error;
  }
  return lease.signal.aborted ? null : lease;
}

/** Awaits a writer that needs a node first, for as long as a step of an attempt may take. */
export function writerInTime(wish: Wish, getWriter: () => Promise<Writer>): Promise<Writer | null> {
  return until(stepEnd(wish, FIRST_WINDOW_MS), wish.signal, getWriter);
}

function stepEnd({ deadline }: Wish, windowMs: number): number {
  return Math.max(deadline, performance.now() + windowMs);
}

/** Whether a node found the transaction past its expiry. */
export function isExpired(error: unknown): boolean {
  const cause = error instanceof OutcomeUnknownError ? error.cause : error;
  return cause instanceof WitanError && (["EXPIRED", "PRUNED"].includes(cause.reason) || cause.data["status"] === "expired");
}
