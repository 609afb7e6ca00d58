// Bounds the calls in flight to one node.

import { onAbort } from "./abort.js";

/**
 * The precedence of a call. A `renewal` has spare places, so that a lease never waits for other calls. A `prompt` call has a
 * transaction that is already expiring. An `exempt` call needs no place: it is a probe, or part of a request that holds one.
 */
export type Lane = "renewal" | "prompt" | "normal" | "exempt";

// Browsers open six connections to a host and queue the rest unseen. One of the six stays free for a probe.
const IS_BROWSER = "document" in globalThis || "WorkerGlobalScope" in globalThis;
const MAX_IN_FLIGHT = IS_BROWSER ? 4 : 64;
const SPARE_FOR_RENEWALS = IS_BROWSER ? 1 : 32;

export class CallQueue {
  /** The number of JSON-RPC responses so far. Each proves that the node is alive. */
  responses = 0;
  readonly #waiting = { renewal: new Set<() => void>(), prompt: new Set<() => void>(), normal: new Set<() => void>() };
  readonly #onIdle: () => void;
  #inFlight = 0;
  #users = 0;

  constructor(onIdle: () => void) {
    this.#onIdle = onIdle;
  }

  /** Runs `work` once it has a place. Rejects with the signal's reason if that aborts first. */
  async run<T>(lane: Lane, signal: AbortSignal, work: () => Promise<T>): Promise<T> {
    let places = 0;
    this.#users += 1;
    try {
      if (lane !== "exempt") {
        if (this.#hasRoom(lane)) this.#inFlight += 1;
        else await this.#turn(this.#waiting[lane], signal);
        places = 1;
      }
      signal.throwIfAborted();
      return await work();
    } finally {
      this.#inFlight -= places;
      this.#admit();
      if (--this.#users === 0) this.#onIdle();
    }
  }

  #hasRoom(lane: string): boolean {
    return this.#inFlight < MAX_IN_FLIGHT + (lane === "renewal" ? SPARE_FOR_RENEWALS : 0);
  }

  #turn(line: Set<() => void>, signal: AbortSignal): Promise<void> {
    return new Promise((resolve, reject) => {
      const start = () => {
        cancel();
        resolve();
      };
      line.add(start);
      const cancel = onAbort([signal], (reason) => {
        line.delete(start);
        reject(reason);
      });
    });
  }

  #admit(): void {
    for (const [lane, line] of Object.entries(this.#waiting)) {
      for (const start of line) {
        if (!this.#hasRoom(lane)) return;
        line.delete(start);
        this.#inFlight += 1;
        start();
      }
    }
  }
}
