// A held lock, and its renewal. The counterpart of rpc/src/client/lease.rs.

import type { CheckInput, Text } from "./transaction.js";
import { type Writer, reasonOf } from "./writer.js";

/** A held lock, which renews itself until it is released or lost. A paused holder notices a loss late, so guard every write. */
export interface Lease {
  /** The fencing token. Each later holder of this lock gets a higher one. */
  readonly token: bigint;
  /** A check that passes only while this lease lasts. */
  readonly guard: CheckInput;
  /** Aborts on release, and with a `LeaseLostError` on loss. */
  readonly signal: AbortSignal;
  /** Frees the lock, and resolves to whether this lease still held it. After an error, the lock expires by itself. */
  release(): Promise<boolean>;
}

/** A lease's key is gone or replaced, or no renewal was confirmed for nine tenths of its TTL. */
export class LeaseLostError extends Error {
  override name = "LeaseLostError";
}

const RETRY_MS = 50;
/** `setTimeout` fires at once for a longer delay. */
const MAX_TIMER_MS = 2 ** 31 - 1;

export class RenewingLease implements Lease {
  readonly guard: CheckInput;
  readonly #end = new AbortController();
  readonly signal: AbortSignal = this.#end.signal;
  readonly #writer: Writer;
  readonly #renewer: Writer;
  readonly #key: Text;
  readonly #ttlMs: number;
  readonly #timers: Partial<Record<"renewal" | "loss", ReturnType<typeof setTimeout>>> = {};
  #lastError: unknown;

  constructor(
    writer: Writer,
    key: Text,
    ttlMs: number,
    readonly token: bigint,
  ) {
    [this.#writer, this.#key, this.#ttlMs] = [writer.fork(), key, ttlMs];
    // One silent node must not use up the TTL.
    this.#renewer = writer.fork({ signal: this.signal, timeoutMs: Math.ceil(ttlMs / 4) });
    this.guard = { check: "version", key, version: token };
    this.signal.addEventListener("abort", () => Object.values(this.#timers).forEach((timer) => clearTimeout(timer)));
  }

  /** Renews once, and returns when the renewal was sent: that precedes the block from which the TTL counts. */
  async renew(writer: Writer): Promise<number> {
    const sent = performance.now();
    await writer.send([this.guard], [{ op: "renew", key: this.#key, ttlMs: this.#ttlMs }]);
    return sent;
  }

  /** Schedules the next renewal and the loss, from the time at which the last confirmed write was sent. */
  keepAlive(sent: number): void {
    this.#lastError = undefined;
    this.#schedule("loss", sent + this.#ttlMs * 0.9, () => this.#lose("no renewal was confirmed in time"));
    this.#scheduleRenewal(sent + this.#ttlMs / 3);
  }

  async release(): Promise<boolean> {
    this.#end.abort();
    try {
      await this.#writer.send([this.guard], [{ op: "delete", key: this.#key }]);
      return true;
    } catch (error) {
      if (reasonOf(error) === "CHECK_FAILED") return false;
      throw error;
    }
  }

  #scheduleRenewal(at: number): void {
    this.#schedule("renewal", at, async () => {
      try {
        this.keepAlive(await this.renew(this.#renewer));
      } catch (error) {
        this.#lastError = error;
        if (reasonOf(error) === "CHECK_FAILED") this.#lose("its key has expired or was replaced");
        else this.#scheduleRenewal(performance.now() + RETRY_MS);
      }
    });
  }

  #lose(why: string): void {
    this.#end.abort(new LeaseLostError(`the lease is lost: ${why}`, { cause: this.#lastError }));
  }

  #schedule(timer: "renewal" | "loss", at: number, action: () => void): void {
    clearTimeout(this.#timers[timer]);
    if (this.signal.aborted) return;
    const left = at - performance.now();
    if (left <= 0) return action();
    this.#timers[timer] = setTimeout(() => this.#schedule(timer, at, action), Math.min(Math.ceil(left), MAX_TIMER_MS));
  }
}
