// Timers for any delay.

import { abortable, onAbort } from "./abort.js";

/** `setTimeout` fires at once for a longer delay. */
export const MAX_TIMER_MS = 2 ** 31 - 1;

/** Calls `action` after `ms`, which may be infinite. Returns a function that cancels it. A quiet timer keeps no process alive. */
export function after(ms: number, action: () => void, isQuiet = false): () => void {
  let timer: ReturnType<typeof setTimeout>;
  const wait = (left: number) => {
    timer = left > MAX_TIMER_MS ? setTimeout(() => wait(left - MAX_TIMER_MS), MAX_TIMER_MS) : setTimeout(action, left);
    // In browsers, a timer is a number.
    if (isQuiet) (timer as { unref?: () => void }).unref?.();
  };
  wait(ms);
  return () => clearTimeout(timer);
}

/** Calls `action` at the time `at` of `performance.now`, or at once if that has passed. Returns a function that cancels it. */
export function callAt(at: number, action: () => void): () => void {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const check = () => {
    const left = at - performance.now();
    if (left <= 0) action();
    else timer = setTimeout(check, Math.min(Math.ceil(left), MAX_TIMER_MS));
  };
  check();
  return () => clearTimeout(timer);
}

/** Resolves to `null` if `work` has not settled at the time `at`, and rejects if `signal` aborts. Both abort the work's signal. */
export async function until<T>(at: number, signal: AbortSignal | undefined, work: (signal: AbortSignal) => Promise<T>): Promise<T | null> {
  signal?.throwIfAborted();
  const end = new AbortController();
  try {
    return await new Promise<T | null>((resolve, reject) => {
      end.signal.addEventListener("abort", onAbort([signal], reject));
      end.signal.addEventListener("abort", callAt(at, () => resolve(null)));
      work(end.signal).then(resolve, reject);
    });
  } finally {
    end.abort();
  }
}

/** Rejects as soon as one of the signals aborts. */
export async function sleep(ms: number, ...signals: (AbortSignal | undefined)[]): Promise<void> {
  let cancel = (): void => undefined;
  const passed = new Promise<void>((resume) => (ms > 0 ? (cancel = after(ms, resume)) : resume()));
  await abortable(passed, signals).finally(cancel);
}
