// The shards' epochs that ended before a checkpoint. The counterpart of light/src/checkpoint.rs.

import { MalformedError } from "./codec.js";
import { ROOT_GROUP } from "./epochs.js";
import { isObject } from "./errors.js";
import { refuse } from "./proof-error.js";
import { type EpochRecord, MAX_GROUP_IDS } from "./wire.js";

/** The epochs whose seals a verifier rejects. */
export class Retirements {
  /** The last retired epoch of each shard. */
  readonly #through = new Map<number, bigint>();
  readonly isUnlisted: boolean;
  /** The root group's height at a checkpoint without a list. */
  #height: bigint | undefined;

  /** Reads these fields of a checkpoint. Throws a `MalformedError`. */
  constructor(retiredEpochs: unknown, at?: unknown) {
    const list = retiredEpochs ?? [];
    if (!Array.isArray(list) || list.length > MAX_GROUP_IDS) {
      throw new MalformedError(`retiredEpochs: expected a list of at most ${MAX_GROUP_IDS} items`);
    }
    for (const item of list) {
      this.#retire(count(item, "group"), BigInt(count(item, "through")));
    }
    this.isUnlisted = retiredEpochs === undefined || retiredEpochs === null;
    this.#height = at === undefined || at === null ? undefined : BigInt(count(at, "height"));
  }

  /** Throws a `ProofError` if the epoch ended before the checkpoint. */
  check(group: number, epoch: bigint): void {
    if (epoch <= (this.#through.get(group) ?? -1n)) {
      refuse("RETIRED_EPOCH", `epoch ${epoch} of group ${group} counts as ended before the checkpoint, so its keys are not trusted`);
    }
  }

  /**
   * Notes a record that the root group wrote at `written` and proved at `proved`. `end` is the last height of the
   * checkpoint's epoch, if known. Closing a record is the last write to it.
   */
  observe({ group, epoch, closed }: EpochRecord, written: bigint, proved: bigint, end: bigint | undefined): void {
    if (!this.isUnlisted) return;
    this.#height ??= proved;
    if (group !== ROOT_GROUP && closed !== null && written <= this.#height && written <= (end ?? written)) {
      this.#retire(group, epoch);
    }
  }

  #retire(group: number, epoch: bigint): void {
    if (epoch > (this.#through.get(group) ?? -1n)) this.#through.set(group, epoch);
  }
}

function count(parent: unknown, name: string): number {
  const value = isObject(parent) ? parent[name] : undefined;
  if (typeof value !== "number" || !Number.isSafeInteger(value) || value < 0) {
    throw new MalformedError(`${name} in the checkpoint: expected a non-negative integer`);
  }
  return value;
}
