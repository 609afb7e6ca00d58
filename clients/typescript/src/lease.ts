// A held lock, and its renewal. The counterpart of rpc/src/client/lease.rs.

import { onAbort } from "./abort.js";
import { copied } from "./bytes.js";
import { type Term, remove, renew } from "./lock-key.js";
import { callAt } from "./timer.js";
import type { CheckInput } from "./transaction.js";
import { type Writer, reasonOf } from "./writer.js";

/** A held lock, which renews itself until it is released or lost. A paused holder notices a loss late, so guard every write. */
export interface Lease {
  /** The fencing token. Each later holder of this lock gets a higher one. It has up to 128 bits. */
  readonly token: bigint;
  /** The fencing token as 39 decimal digits with leading zeros, which sort as text. */
  readonly tokenText: string;
  /** A check that passes only while this lease lasts. */
  readonly guard: CheckInput;
  /** Aborts on release, and with a `LeaseLostError` on loss. */
  readonly signal: AbortSignal;
  /** Frees the lock, and resolves to whether this lease still held it. After an error, the lock expires by itself. */
  release(): Promise<boolean>;
}

/** A lease's key is gone or replaced, or only a tenth of its TTL is known to remain. */
export class LeaseLostError extends Error {
  override name = "LeaseLostError";
}

const RETRY_MS = 50;
const UNREACHABLE_VERSION = 2n ** 128n - 1n;

export class RenewingLease implements Lease {
  readonly token: bigint;
  readonly tokenText: string;
  readonly guard: CheckInput;
  readonly #end = new AbortController();
  readonly signal: AbortSignal = this.#end.signal;
  readonly #writer: Writer;
  readonly #renewer: Writer;
  readonly #ttlMs: number;
  readonly #cancel: Partial<Record<"renewal" | "loss", () => void>> = {};
  #term: Term;
  #lastError: unknown;

  constructor(writer: Writer, term: Term, ttlMs: number) {
    [this.#writer, this.#term, this.#ttlMs] = [writer.fork(), term, ttlMs];
    [this.token, this.tokenText] = [term.token, term.token.toString().padStart(39, "0")];
    this.guard = {
      check: "version",
      key: copied(term.key),
      // Versions repeat after a test network's revert, so the token could pass for that of another holder.
      get version() {
        return writer.cluster.closed?.aborted ? UNREACHABLE_VERSION : term.token;
      },
    };
    // One silent node must not use up the TTL.
    this.#renewer = writer.fork({ signal: this.signal, timeoutMs: Math.ceil(ttlMs / 4), lane: "renewal" });
    this.signal.addEventListener("abort", () => Object.values(this.#cancel).forEach((cancel) => cancel()));
    this.#keepAlive(term);
    this.signal.addEventListener("abort", onAbort([writer.cluster.closed], () => this.#lose("its client is closed")));
  }

  async release(): Promise<boolean> {
    this.stop();
    return this.#writer.cluster.closed?.aborted ? false : remove(this.#writer, this.#term);
  }

  /** Ends the renewals, and leaves the key. */
  stop(): void {
    this.#end.abort();
  }

  #keepAlive(term: Term): void {
    [this.#term, this.#lastError] = [term, undefined];
    // The last tenth of the TTL is a margin for clock skew, and for the holder to stop.
    this.#schedule("loss", term.end - this.#ttlMs / 10, () => this.#lose("no renewal extended it in time"));
    this.#scheduleRenewal(term.sent + (term.end - term.sent) / 3);
  }

  #scheduleRenewal(at: number): void {
    this.#schedule("renewal", at, async () => {
      try {
        this.#keepAlive(await renew(this.#renewer, this.#term, this.#ttlMs));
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
    this.#cancel[timer]?.();
    if (!this.signal.aborted) this.#cancel[timer] = callAt(at, action);
  }
}
