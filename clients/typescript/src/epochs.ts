// Who seals when: the committees of epochs, from genesis or from a checkpoint on. The counterpart of light/src/epochs.rs.

import { type Bytes, equal, toHex } from "./bytes.js";
import { type ValueOf, decode } from "./codec.js";
import { isOfSmallOrder, verifySignature } from "./keys.js";
import { MissingEpochError, refuse } from "./proof-error.js";
import {
  type EpochRecord,
  LIMITS,
  MAX_VALIDATORS,
  type Outcome,
  type PortableStateProof,
  type Seal,
  type engine,
  epochHash,
  epochRecord,
  outcome as wireOutcome,
  signingBytes,
  trustsMembers,
} from "./wire.js";

/** A consensus engine. */
export type Engine = ValueOf<typeof engine>;

export const ROOT_GROUP = 0;
const FIRST_GENERATION_EPOCH = 1n << 20n;

/** Who seals a group's blocks, and how many of them it takes. */
interface Committee {
  /** The members' public keys, in the order of their places. */
  keys: Bytes[];
  /** How many signatures make a quorum. */
  quorum: number;
  /** The engine. */
  engine: Engine;
}

/** What is known of an epoch. */
interface Era {
  record: EpochRecord;
  committee: Committee;
  hash: Bytes;
  /** Its last block, if that is known. */
  last: EpochRecord["closed"];
}

/** Any two quorums share a member that does not lie (docs/protocol.md, Seals). */
function committeeOf({ engine, members }: EpochRecord): Committee {
  const size = members.length;
  const faulty = Math.floor((size - 1) / 3);
  const overlapping = Math.floor((size + (trustsMembers(engine) ? 0 : faulty)) / 2) + 1;
  // Under primary-backup all members of a view decide a block, so one of them seals it.
  const quorum = engine === "primary-backup" ? 1 : overlapping;
  return { keys: members.map(({ key }) => key), quorum, engine };
}

/** Refuses a record that makes no committee in which each member counts once. */
export function checkRecord({ group, epoch, members }: EpochRecord): void {
  const unsound = (why: string) =>
    refuse("UNSOUND_EPOCH", `the record of epoch ${epoch} of group ${group} is invalid: ${why}`);
  if (members.length === 0) {
    unsound("it has no members");
  }
  if (epoch === 0n) {
    unsound("its number is 0, but epochs start at 1");
  }
  if (members.some(({ key }) => isOfSmallOrder(key))) {
    unsound("a member has a small-order key, whose signatures anyone can forge");
  }
  const keys = new Set(members.map(({ key }) => toHex(key)));
  const places = new Set(members.map(({ place }) => place));
  if (keys.size !== members.length || places.size !== members.length) {
    unsound("two members share a key or an index");
  }
}

/** The group and epoch of a reserved key: 00 | E | group u32 | epoch u64, big endian. */
function namedBy(key: Bytes): { group: number; epoch: bigint } | undefined {
  if (key.length !== 14 || key[0] !== 0 || key[1] !== 0x45) {
    return undefined;
  }
  const view = new DataView(key.buffer, key.byteOffset);
  return { group: view.getUint32(2), epoch: view.getBigUint64(6) };
}

/** The record that a proof of the root group's state shows, once its path and header are proved: `judge` does that. */
export function provedRecord({ header, key, entry }: PortableStateProof, judge: () => void): EpochRecord {
  const none = () => refuse("NOT_AN_EPOCH", "the proved value is not an epoch record");
  const named = namedBy(key) ?? none();
  judge();
  const { group, epoch } = named;
  if (entry === null) {
    const { height } = header.header;
    refuse("NO_SUCH_EPOCH", `epoch ${epoch} of group ${group} does not exist as of block ${height} of the root group`);
  }
  const record = entry.value.type === "record" ? read(entry.value.value) : undefined;
  if (record === undefined || record.group !== group || record.epoch !== epoch) {
    return none();
  }
  checkRecord(record);
  return record;
}

function read(bytes: Bytes): EpochRecord | undefined {
  try {
    return decode(epochRecord, bytes, LIMITS.epochRecord);
  } catch {
    return undefined;
  }
}

/** The known epoch whose end precedes this one's blocks. Only generations leave gaps. */
function previous(known: Map<bigint, Era>, epoch: bigint): Era | undefined {
  if (epoch < FIRST_GENERATION_EPOCH || known.has(epoch - 1n)) return known.get(epoch - 1n);
  let nearest = 0n;
  for (const other of known.keys()) {
    if (nearest < other && other < epoch) nearest = other;
  }
  return known.get(nearest);
}

/** The epochs that are known, by group. What is known never changes. */
export class Epochs {
  readonly #known = new Map<number, Map<bigint, Era>>();
  #root: { first: bigint; newest: bigint } | undefined;

  constructor(records: EpochRecord[]) {
    records.forEach((record) => this.learn(record));
  }

  /** The oldest and the newest epoch of the root group that are known. */
  get root(): { first: bigint; newest: bigint } {
    return this.#root ?? refuse("UNKNOWN_GROUP", "no epoch of the root group is known");
  }

  /** A copy of a known epoch's record. */
  record(group: number, epoch: bigint): EpochRecord | undefined {
    const era = this.#known.get(group)?.get(epoch);
    return era && structuredClone({ ...era.record, closed: era.last });
  }

  /** Takes in what a record says, which was proved. */
  learn(record: EpochRecord): void {
    checkRecord(record);
    const { group, epoch, closed } = record;
    const hash = epochHash(record);
    const ofGroup = this.#known.get(group) ?? new Map<bigint, Era>();
    const known = ofGroup.get(epoch);
    if (known !== undefined) {
      if (!equal(known.hash, hash) || !agree(known.last, closed)) {
        refuse("CONFLICTING_EPOCH", `a different record of epoch ${epoch} of group ${group} is already known`);
      }
      known.last ??= closed;
      return;
    }
    ofGroup.set(epoch, { record, committee: committeeOf(record), hash, last: closed });
    this.#known.set(group, ofGroup);
    if (group === ROOT_GROUP) {
      const { first, newest } = this.#root ?? { first: epoch, newest: epoch };
      this.#root = { first: epoch < first ? epoch : first, newest: epoch > newest ? epoch : newest };
    }
  }

  /** Refuses a seal unless a quorum of its epoch signed it, and the block may be one of that epoch; the engine, and who signed. */
  verify({ outcome, signatures }: Seal): { engine: Engine; signers: number[] } {
    const { group, epoch, height } = outcome;
    const ofGroup = this.#known.get(group);
    if (ofGroup === undefined) {
      throw new MissingEpochError(
        "UNKNOWN_GROUP",
        `the validators of group ${group} are unknown: if it was added after genesis, or verification started from a ` +
          "checkpoint, verify its epoch's record first, or use an OnlineVerifier",
        group,
        epoch,
      );
    }
    const era = ofGroup.get(epoch);
    if (era === undefined) {
      throw new MissingEpochError(
        "UNKNOWN_EPOCH",
        `the validators of epoch ${epoch} of group ${group} are unknown: verify that epoch's record first, or use an OnlineVerifier`,
        group,
        epoch,
      );
    }
    const outside = (bound: string) =>
      refuse("OUTSIDE_EPOCH", `block ${height} of group ${group} is sealed by epoch ${epoch}, which ${bound}`);
    const before = previous(ofGroup, epoch)?.last ?? null;
    if (before !== null && height <= before.height) {
      outside(`begins after block ${before.height}`);
    }
    const { last } = era;
    const isBeyond = last !== null && (height > last.height || (height === last.height && !equal(outcome.blockId, last.id)));
    if (isBeyond) {
      outside(`ended with a different block, at height ${last.height}`);
    }
    return { engine: era.committee.engine, signers: checkQuorum(era.committee, outcome, signatures) };
  }

  /** The root group's epoch ended with this block. */
  endRoot(epoch: bigint, last: NonNullable<EpochRecord["closed"]>): void {
    const era =
      this.#known.get(ROOT_GROUP)?.get(epoch) ??
      refuse("UNKNOWN_EPOCH", `the validators of epoch ${epoch} of the root group are unknown`);
    if (!agree(era.last, last)) {
      refuse("CONFLICTING_EPOCH", `epoch ${epoch} of the root group is already known to end with a different block`);
    }
    era.last = last;
  }
}

/** Whether two may be told of the last block of one epoch. */
function agree(one: EpochRecord["closed"], other: EpochRecord["closed"]): boolean {
  return one === null || other === null || (one.height === other.height && equal(one.id, other.id));
}

/** Signers are the bits of a number, from the lowest on; their signatures stand in the same order. The places of all that signed. */
function checkQuorum(
  { keys, quorum }: Committee,
  outcome: Outcome,
  { signers, signatures }: Seal["signatures"],
): number[] {
  const all = Array.from({ length: MAX_VALIDATORS }, (_, place) => place);
  const places = all.filter((place) => (signers >> BigInt(place)) & 1n);
  if (places.length !== signatures.length || places.length < quorum) {
    refuse("SEAL", `${places.length} signers with ${signatures.length} signatures, but the quorum is ${quorum}`);
  }
  const where = { chain: outcome.chain, group: outcome.group, epoch: outcome.epoch, role: "seal" } as const;
  const message = signingBytes(where, wireOutcome, outcome);
  for (const [at, place] of places.entries()) {
    const [key, signature] = [keys[place], signatures[at]];
    if (key === undefined || signature === undefined) {
      refuse("SEAL", `validator ${place} is not a committee member`);
    }
    if (!verifySignature(key, message, signature)) {
      refuse("SEAL", `the signature of validator ${place} is invalid`);
    }
  }
  return places;
}
