// Timers on the clock of `performance.now`, for any delay.

/** `setTimeout` fires at once for a longer delay. */
const MAX_TIMER_MS = 2 ** 31 - 1;

/** Calls `action` at the time `at`, or at once if that has passed. Returns a function that cancels it. */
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
      signal?.addEventListener("abort", () => reject(signal.reason), { signal: end.signal });
      end.signal.addEventListener("abort", callAt(at, () => resolve(null)));
      work(end.signal).then(resolve, reject);
    });
  } finally {
    end.abort();
  }
}

export async function sleep(ms: number, signal: AbortSignal | undefined): Promise<void> {
  await until(performance.now() + ms, signal, () => new Promise(() => undefined));
}
