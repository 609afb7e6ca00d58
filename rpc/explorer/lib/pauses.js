// Tells an idle group from a stalled one. Blocks alone cannot: both leave a gap.

/** @typedef {import("../../../clients/typescript/src/rpc-types.js").GroupStatus} GroupStatus */
/** @typedef {import("../../../clients/typescript/src/rpc-types.js").Parameters} Parameters */
/** @typedef {{ height: number, epoch: number, tag: number, proposer: number, timeMs: number }} Header */

/** A shorter gap, beyond the minimum block time, is the group's ordinary pace. */
const MIN_IDLE_MS = 500;
/** One poll may see a transaction that has just arrived, so work counts as delayed only once a second poll sees it. */
const MIN_WAIT_MS = 500;
const MIN_STALL_MS = 2000;
/** Polls and blocks arrive separately, so the latest few heights are remembered. */
const KEPT_HEIGHTS = 8;

/** What the node's status has shown of one group's pauses. */
export class Pauses {
  /** @type {Map<number, { sinceMs: number, workSinceMs?: number, waitedMs: number, lastedMs: number }>} By the height before the pause. */
  #seen = new Map();
  /** @type {GroupStatus | undefined} */
  #status;

  /**
   * @param {GroupStatus} status
   * @param {number} nowMs From a monotonic clock.
   */
  observe(status, nowMs) {
    const pause = this.#seen.get(status.height) ?? { sinceMs: nowMs, waitedMs: 0 };
    pause.workSinceMs = status.mempool > 0 ? pause.workSinceMs ?? nowMs : undefined;
    pause.waitedMs = Math.max(pause.waitedMs, nowMs - (pause.workSinceMs ?? nowMs));
    pause.lastedMs = nowMs - pause.sinceMs;
    // A recovery repeats heights.
    if (status.height < this.#status?.height) this.#seen.clear();
    this.#seen.set(status.height, pause);
    if (this.#seen.size > KEPT_HEIGHTS) this.#seen.delete(this.#seen.keys().next().value);
    this.#status = status;
  }

  /** @type {(parameters: Parameters) => boolean} Whether the next block is overdue. */
  isStalled(parameters) {
    const pause = this.#seen.get(this.#status?.height);
    return pause !== undefined && (pause.waitedMs > parameters.blockTimeMs + MIN_STALL_MS || pause.lastedMs > longestIdleMs(parameters) + MIN_STALL_MS);
  }

  /** @type {(parent: Header, block: Header, parameters: Parameters) => boolean} Whether nothing suggests that the block was held up. */
  wasIdle(parent, block, parameters) {
    const gapMs = block.timeMs - parent.timeMs;
    if (gapMs < parameters.blockTimeMs + MIN_IDLE_MS || gapMs > longestIdleMs(parameters)) return false;
    // HotStuff changes its leader with every block, and skips a round that times out.
    const keptLeader = this.#status?.engine === "hotstuff" ? block.tag <= parent.tag + 1 : block.proposer === parent.proposer;
    return (keptLeader || block.epoch !== parent.epoch) && (this.#seen.get(parent.height)?.waitedMs ?? 0) < MIN_WAIT_MS;
  }
}

/** @type {(parameters: Parameters) => number} An idle group still produces a block every `idleIntervalMs`. */
const longestIdleMs = ({ idleIntervalMs, blockTimeMs, baseTimeoutMs }) => Math.max(idleIntervalMs, blockTimeMs) + baseTimeoutMs;
