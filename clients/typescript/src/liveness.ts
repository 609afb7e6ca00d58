// Tells a silent node from a busy one, by probing it while requests wait.

import type { CallQueue } from "./call-queue.js";
import { INTERNAL, type WitanClient, endpointOf } from "./client.js";
import { TransportError } from "./errors.js";

const PROBE_AFTER_MS = 500;
const TICK_MS = 100;
/** A stalled event loop has read no responses, so a late tick counts for no more than this. */
const MAX_TICK_MS = 250;

interface Waiter {
  client: WitanClient;
  since: number;
  patienceMs: number;
  leave: (error: TransportError) => void;
}

const monitors = new WeakMap<CallQueue, Monitor>();

/** Calls `leave` if a probe of the client's node fails, or is unanswered for `patienceMs`. Returns a function that ends this. */
export function watchForSilence(client: WitanClient, queue: CallQueue, patienceMs: number, leave: Waiter["leave"]): () => void {
  const monitor = monitors.get(queue) ?? new Monitor(queue);
  monitors.set(queue, monitor);
  return monitor.add({ client, patienceMs, leave });
}

class Monitor {
  readonly #queue: CallQueue;
  readonly #waiters = new Set<Waiter>();
  #timer: ReturnType<typeof setTimeout> | undefined;
  /** The sum of the ticks, which is the clock of all times here. */
  #now = 0;
  #heardAt = 0;
  #responses = 0;
  #probe: { sentAt: number; stop: AbortController } | undefined;

  constructor(queue: CallQueue) {
    this.#queue = queue;
  }

  add(request: Omit<Waiter, "since">): () => void {
    const waiter = { ...request, since: this.#now };
    if (this.#waiters.add(waiter).size === 1) {
      this.#responses = this.#queue.responses;
      this.#schedule();
    }
    return () => {
      if (!this.#waiters.delete(waiter) || this.#waiters.size > 0) return;
      clearTimeout(this.#timer);
      this.#probe?.stop.abort();
      this.#probe = undefined;
    };
  }

  #schedule(): void {
    const start = performance.now();
    this.#timer = setTimeout(() => {
      this.#now += Math.min(Math.max(performance.now() - start, TICK_MS), MAX_TICK_MS);
      this.#schedule();
      this.#tick();
    }, TICK_MS);
  }

  #tick(): void {
    if (this.#responses !== this.#queue.responses) [this.#responses, this.#heardAt] = [this.#queue.responses, this.#now];
    const [oldest] = this.#waiters;
    if (this.#probe) {
      const silentMs = this.#now - Math.max(this.#probe.sentAt, this.#heardAt);
      for (const { client, patienceMs, leave } of this.#waiters) {
        if (silentMs >= patienceMs) leave(new TransportError(`${endpointOf(client).name}: no response to a probe within ${patienceMs} ms`));
      }
    } else if (oldest && this.#now - Math.max(oldest.since, this.#heardAt) >= PROBE_AFTER_MS) {
      void this.#send(oldest.client);
    }
  }

  async #send(client: WitanClient): Promise<void> {
    const [probe, responses] = [{ sentAt: this.#now, stop: new AbortController() }, this.#queue.responses];
    this.#probe = probe;
    const options = { signal: probe.stop.signal, timeoutMs: Infinity, [INTERNAL]: "exempt" } as const;
    const failure = await client.call("node_version", {}, options).catch((error: unknown) => error);
    if (this.#probe !== probe) return;
    this.#probe = undefined;
    if (failure instanceof TransportError && responses === this.#queue.responses) {
      // The probe's own error may say that it was never sent, which does not hold for the requests.
      this.#waiters.forEach(({ leave }) => leave(new TransportError(`a probe failed: ${failure.message}`)));
    }
  }
}
