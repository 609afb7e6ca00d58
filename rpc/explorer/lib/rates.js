// Blocks as series over time: what they come to in each second, of each group.

/** The seconds that plots show. */
export const WINDOW = 120;
/** The newest of them, which tell how it goes now. */
const LATELY = 10;
/** The seconds that are kept of each group. */
const MAX_SECONDS = WINDOW + 30;

/** An interval above this is plotted as it is, and not as part of a mean. */
const LONG_MS = 1000;

/** What the blocks of one group come to in each of the newest seconds. */
export class Seconds {
  #all = new Map();
  /** From when on every block is counted. */
  #since = Number.POSITIVE_INFINITY;

  /** Counts a block, with its interval and delay in milliseconds where they are known. */
  add({ timeMs, txCount, height, intervalMs, wasIdle, delayMs }) {
    const second = Math.floor(timeMs / 1000);
    // Before a chain's first blocks there was nothing; before any other one that is known, nothing is known.
    this.#since = Math.min(this.#since, height <= 1 ? 0 : second);
    const kept = this.#at(second);
    kept.transactions += txCount;
    if (wasIdle) kept.idleMs = Math.max(kept.idleMs, intervalMs);
    else if (intervalMs !== undefined) [kept.intervals, kept.intervalMs, kept.longestMs] = [kept.intervals + 1, kept.intervalMs + intervalMs, Math.max(kept.longestMs, intervalMs)];
    if (delayMs !== undefined) [kept.delays, kept.delayMs] = [kept.delays + 1, kept.delayMs + delayMs];
  }

  /** Notes that the next block is overdue. That block may carry a time from before the stall, and so leave no long interval. */
  addStall(timeMs, lastedMs) {
    const kept = this.#at(Math.floor(timeMs / 1000));
    kept.longestMs = Math.max(kept.longestMs, lastedMs);
  }

  #at(second) {
    const kept = this.#all.get(second) ?? { transactions: 0, intervals: 0, intervalMs: 0, longestMs: 0, idleMs: null, delays: 0, delayMs: 0 };
    this.#all.set(second, kept);
    // In the order in which they came, which is the order of time but for what is late.
    for (const oldest of this.#all.keys()) {
      if (this.#all.size <= MAX_SECONDS) break;
      this.#all.delete(oldest);
      this.#since = Math.max(this.#since, oldest + 1);
    }
    return kept;
  }

  transactions(second) {
    return second < this.#since ? null : (this.#all.get(second)?.transactions ?? 0);
  }

  /** The mean interval without idle gaps. Null breaks a plot's line where the group was idle; undefined does not. */
  interval(second) {
    const kept = this.#all.get(second);
    // The quick blocks after a stall must not average it away.
    if (kept?.longestMs > LONG_MS) return kept.longestMs;
    if (kept?.intervals > 0) return kept.intervalMs / kept.intervals;
    return this.idle(second) === null && this.idle(second + 1) === null ? undefined : null;
  }

  /** The idle gap that ended in a second. */
  idle(second) {
    return this.#all.get(second)?.idleMs ?? null;
  }

  delay(second) {
    const kept = this.#all.get(second);
    return kept === undefined || kept.delays === 0 ? undefined : kept.delayMs / kept.delays;
  }
}

/**
 * The seconds that ended by `nowMs` in the form that plots take, times in seconds and then one list a group: transactions, and means
 * of block intervals and of delays (milliseconds). The intervals are followed by one list a group of idle gaps.
 */
export function series(seconds, ids, nowMs) {
  const first = Math.floor(nowMs / 1000) - WINDOW;
  const times = Array.from({ length: WINDOW }, (_, at) => first + at);
  const none = new Seconds();
  const lines = (of) => [times, ...ids.map((id) => times.map((second) => of(seconds.get(id) ?? none, second)))];
  return {
    transactions: lines((group, second) => group.transactions(second)),
    intervals: [...lines((group, second) => group.interval(second)), ...lines((group, second) => group.idle(second)).slice(1)],
    delays: lines((group, second) => group.delay(second)),
  };
}

/** The mean of a plotted line over its newest seconds, as far as they are known. */
export function lately(line) {
  const known = line.slice(-LATELY).filter((value) => value !== null);
  return known.length === 0 ? 0 : known.reduce((sum, value) => sum + value, 0) / known.length;
}

/** The share `of` (0 to 1) of values that is not above the answer; nothing of none. */
export function percentile(values, of) {
  if (values.length === 0) return undefined;
  const sorted = values.toSorted((one, other) => one - other);
  return sorted[Math.min(sorted.length - 1, Math.floor(of * sorted.length))];
}

/** What the newest blocks of a group say of its pace. Idle gaps do not count. */
export function pace(blocks) {
  const recent = blocks.slice(0, 100);
  const delays = recent.map(({ delayMs }) => delayMs).filter((delay) => delay !== undefined);
  const gaps = recent.filter(({ intervalMs, wasIdle }) => intervalMs !== undefined && !wasIdle).map(({ intervalMs }) => intervalMs);
  return {
    median: percentile(gaps, 0.5),
    high: percentile(gaps, 0.95),
    delay: percentile(delays, 0.5),
    highDelay: percentile(delays, 0.95),
  };
}
