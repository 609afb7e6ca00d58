// The transactions on a lock's key, and the local time that each one covers.

import { TransportError } from "./errors.js";
import type { CheckInput, OpInput, Text } from "./transaction.js";
import { type Timing, type Writer, reasonOf } from "./writer.js";

/** The period that one confirmed write of a lease covers. */
export interface Term {
  key: Text;
  token: bigint;
  /** The time of the block that applied the write, from which the TTL counts. */
  blockMs: number;
  /** How far that was behind the wall clock. It can catch up in a single block, so this part of the TTL is void. */
  lagMs: number;
  /** On the clock of `performance.now`, like `end`. */
  sent: number;
  end: number;
}

export interface LockRequest {
  key: Text;
  value: Text;
  ttlMs: number;
}

export const guardOf = ({ key, token }: Term): CheckInput => ({ check: "version", key, version: token });

/** Creates the key within `windowMs`, and for at most as long. Resolves to `null` if it exists. */
export async function claim(writer: Writer, { key, value, ttlMs }: LockRequest, windowMs: number): Promise<Term | null> {
  const put = { op: "put", key, value, ttlMs: Math.min(ttlMs, windowMs) } as const;
  // One silent node must not use up the window.
  const timing = { expiresAtMs: await expiry(writer, windowMs), firstTimeoutMs: windowMs / 3 };
  return write(writer, { check: "absent", key }, put, timing).catch(nullIfCheckFailed);
}

export async function extend(writer: Writer, term: Term, ttlMs: number, windowMs: number): Promise<Term> {
  return write(writer, guardOf(term), { op: "renew", key: term.key, ttlMs }, { expiresAtMs: await expiry(writer, windowMs) });
}

export async function renew(writer: Writer, term: Term, ttlMs: number): Promise<Term> {
  // No block older than the last write's may include this expiry. After a move to a shard whose time lags, a renewal
  // would otherwise shorten the lease.
  const expiresAtMs = Math.max(term.blockMs + (await writer.lifetimes()).maxMs, await expiry(writer));
  return write(writer, guardOf(term), { op: "renew", key: term.key, ttlMs }, { expiresAtMs });
}

/** Resolves to whether the key still had the term's version. */
export async function remove(writer: Writer, term: Term): Promise<boolean> {
  return (await writer.send([guardOf(term)], [{ op: "delete", key: term.key }]).catch(nullIfCheckFailed)) !== null;
}

function nullIfCheckFailed(error: unknown): null {
  if (reasonOf(error) === "CHECK_FAILED") return null;
  throw error;
}

async function expiry(writer: Writer, windowMs = Infinity): Promise<number> {
  return Math.min(windowMs, (await writer.lifetimes()).defaultMs) + Date.now();
}

async function write(writer: Writer, check: CheckInput, op: OpInput & { key: Text; ttlMs: number }, timing: Timing): Promise<Term> {
  const [{ key, ttlMs }, sent, sentMs] = [op, performance.now(), Date.now()];
  const read = (await writer.send([check], [op, { op: "get", key }], "committed", timing)).result?.reads?.[0];
  // A guard with version 0 would pass exactly when the lock is free.
  if (typeof read?.expiresAtMs !== "number" || !/^[1-9]\d{0,38}$/.test(read.version)) {
    throw new TransportError("the response lacks the lock's entry");
  }
  const blockMs = read.expiresAtMs - ttlMs;
  const lagMs = Math.max(sentMs - blockMs, 0);
  return { key, token: BigInt(read.version), blockMs, lagMs, sent, end: sent + ttlMs - lagMs };
}
