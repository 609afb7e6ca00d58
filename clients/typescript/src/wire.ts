// What is hashed, signed and sent, as docs/protocol.md describes it. Each limit has the name it has in the Rust crates.

import { account } from "./account.js";
import { type Bytes, concat, sha256 } from "./bytes.js";
import {
  type Codec,
  type ValueOf,
  bool,
  bytes,
  choice,
  encode,
  fixed,
  i128,
  list,
  mapped,
  oneOf,
  option,
  struct,
  text,
  u8,
  u16,
  u32,
  u64,
  u128,
} from "./codec.js";

export const MAX_KEY_BYTES = 256;
export const MAX_VALUE_BYTES = 64 * 1024;
export const MAX_OPS = 128;
export const MAX_CHECKS = 128;
export const MAX_TRANSACTION_BYTES = 128 * 1024;
export const MAX_TTL_MS = 315_360_000_000;
export const MIN_COUNTER = -(2n ** 127n);
export const MAX_COUNTER = 2n ** 127n - 1n;
export const MAX_CONTRACT_OPS = 8;
export const MAX_CODE_BYTES = 120 * 1024;
export const MAX_INPUT_BYTES = 64 * 1024;
export const MAX_METHOD_BYTES = 64;
export const MAX_FUEL = 5_000_000;
const MAX_RESULT_BYTES = 16 * 1024;
export const MAX_VALIDATORS = 128;
export const MAX_GROUPS = 65;
export const MAX_GROUP_IDS = 256;
export const MAX_OPERATORS = 64;
const MAX_LIST_ITEMS = 16_384;
const MAX_RECORD_BYTES = 768 * 1024;
const MAX_PROOF_STEPS = 32;
const MAX_SLOT_SIBLINGS = 13;
const MAX_DEPTH = 256;
const MAX_SLOT_ENTRIES = 4096;
const MAX_SLOT_BYTES = 1024 * 1024;
const MAX_LINKS = 128;
export const MAX_NAME_BYTES = 64;
const MAX_PAYLOAD_BYTES = 2 * 1024 * 1024;
const MAX_BATCH_TRANSACTIONS = 16_384;
const MAX_BATCHES = 256;
const MAX_ENVELOPES = 1024;
const MAX_ENVELOPE_MESSAGES = 4096;
const MAX_MESSAGE_BYTES = 320 * 1024;
const MAX_CONTENTS_BYTES = 640 * 1024;
const MAX_FOLLOWERS = 1024;
const MAX_ACTION_ACCOUNTS = 256;
const MAX_ACTION_RANGES = 4096;

/** The most bytes that an encoding of each kind may have. */
export const LIMITS = (() => {
  const header = 256;
  const seal = 320 + 32 + 64 * MAX_VALIDATORS;
  const sealedHeader = header + seal;
  const listProof = 8 + 8 + 4 + 32 * MAX_PROOF_STEPS;
  const stateProof = 6 + (4 + 32 * MAX_SLOT_SIBLINGS) + (4 + 32 * MAX_DEPTH) + 65;
  const entry = MAX_RECORD_BYTES + 32;
  const block = MAX_PAYLOAD_BYTES + header;
  const portableStateProof = sealedHeader + (4 + MAX_KEY_BYTES) + (1 + entry) + stateProof;
  const portableReceipt = sealedHeader + 1024 * 1024 + listProof;
  const portablePart = sealedHeader + 64 + stateProof;
  const member = 2 + 32 + 32 + 4 + MAX_NAME_BYTES;
  const epochRecord = 4 + 8 + 1 + (4 + MAX_VALIDATORS * member) + (1 + 8 + 32);
  const epochLink = sealedHeader + epochRecord;
  return {
    header,
    seal,
    sealedHeader,
    listProof,
    block,
    signedTransaction: MAX_TRANSACTION_BYTES,
    payload: MAX_PAYLOAD_BYTES,
    sealedBlock: block + seal,
    contents: MAX_CONTENTS_BYTES,
    envelope: seal + MAX_CONTENTS_BYTES + listProof,
    portableStateProof,
    portableReceipt,
    portableSlotProof: sealedHeader + 2 + 4 + MAX_SLOT_BYTES + (5 + 4 + 32 * MAX_SLOT_SIBLINGS),
    portableOutcome: 1 + MAX_TRANSACTION_BYTES + portableReceipt + (4 + MAX_GROUPS * portablePart),
    incoming: 16,
    callResult: 24 + MAX_RESULT_BYTES,
    descriptor: 4 + 32 + 4 + 33,
    epochRecord,
    epochLink,
    portableEpoch: 4 + MAX_LINKS * epochLink + portableStateProof,
  };
})();

export const hash = fixed(32);
export const signature = fixed(64);
export const key = bytes(MAX_KEY_BYTES);
const value = bytes(MAX_VALUE_BYTES);

export const parameters = struct({
  blockTimeMs: u64,
  idleIntervalMs: u64,
  baseTimeoutMs: u64,
  maxTimeoutMs: u64,
  maxTxLifetimeMs: u64,
  maxDriftMs: u64,
  maxBlockBytes: u64,
  prepareTimeoutMs: u64,
  readTimeoutMs: u64,
});
export const operators = struct({ accounts: list(account, MAX_OPERATORS), threshold: u16 });
export const engine = oneOf("hotstuff", "pbft", "raft", "paxos", "primary-backup");
/** Whether an engine tolerates only crashes, so that one Byzantine member can forge its seals. */
export const trustsMembers = (name: string): boolean => ["raft", "paxos", "primary-backup"].includes(name);
const validator = struct({ name: text(MAX_NAME_BYTES), key: hash, node: hash });
const recovery = struct({
  group: u32,
  epoch: u64,
  engine,
  height: u64,
  blockId: hash,
  members: list(struct({ place: u16, validator, log: hash }), MAX_VALIDATORS),
});
const MAX_REPAIR_COMMITS = 256;
const ranges = list(struct({ first: u16, last: u16, to: u32 }), MAX_ACTION_RANGES);
export const action = choice("type", {
  upgrade: { protocol: u32 },
  addValidator: { validator, shards: list(u32, MAX_GROUPS) },
  removeValidator: { place: u16, evidence: hash },
  replaceValidator: { place: u16, validator },
  setMembers: { group: u32, places: list(u16, MAX_VALIDATORS) },
  setEngine: { group: u32, engine },
  recover: { recovery },
  restrictSigners: { restricted: bool },
  allowSigners: { accounts: list(account, MAX_ACTION_ACCOUNTS), allowed: bool },
  setQuota: { account, perMinute: u32 },
  allowFollower: { node: hash, allowed: bool },
  enrol: { group: u32, epoch: u64, log: hash },
  moveSlots: { ranges },
  cancelMove: { id: u32 },
  addShard: { group: u32, engine, places: list(u16, MAX_VALIDATORS) },
  drainShard: { group: u32, ranges },
  setRebalancer: { account, maxSlots: u16, intervalSeconds: u32 },
  rebalance: { mapVersion: u64, ranges },
  suspect: { group: u32, epoch: u64, view: u64, suspects: list(u16, MAX_VALIDATORS), hasBlock: bool },
  allowWriter: { prefix: key, account, allowed: bool },
  openPrefix: { prefix: key },
  startGeneration: { recovery, generation: u32 },
  setSpares: { group: u32, limited: bool, places: list(u16, MAX_VALIDATORS) },
  setOpenBudget: { bytesPerMinute: u64 },
  repairChannels: { group: u32, other: u32, outgoing: u64, incoming: u64, commits: list(hash, MAX_REPAIR_COMMITS) },
});
export const change = struct({
  version: u64,
  kind: choice("kind", { parameters: { parameters }, operators: { operators }, action: { action } }),
});

export const check = choice("check", {
  absent: { key },
  exists: { key },
  value: { key, value },
  version: { key, version: u128 },
  balance: { account, atLeast: u128 },
  atLeast: { key, bound: i128 },
  atMost: { key, bound: i128 },
  threePhase: {},
});
const input = bytes(MAX_INPUT_BYTES);
const installation = { code: bytes(MAX_CODE_BYTES), admin: option(account), input, fuel: u64 };
const forcedValue = choice("type", {
  bytes: { value },
  list: { items: list(value, MAX_LIST_ITEMS) },
  counter: { count: i128 },
  expiring: { value, ttlMs: u64 },
});
const wireOp = choice("op", {
  put: { key, value },
  delete: { key },
  append: { key, value },
  add: { key, delta: i128 },
  transfer: { to: account, amount: u128 },
  get: { key },
  approve: { change },
  putExpiring: { key, value, ttlMs: u64 },
  renew: { key, ttlMs: u64 },
  addBounded: { key, delta: i128, min: i128, max: i128 },
  deploy: { salt: u64, ...installation },
  upgrade: { contract: account, ...installation },
  call: { contract: account, method: text(MAX_METHOD_BYTES), input, fuel: u64, deposit: u128, withdraw: u128 },
  force: { key, forced: forcedValue },
  forceContract: { contract: account, code: installation.code, admin: installation.admin },
});
type Forced = { value: Bytes; ttlMs?: bigint } | { items: Bytes[] } | { count: bigint };
function forcedOf(it: Forced): ValueOf<typeof forcedValue> {
  if ("count" in it) return { type: "counter", count: it.count };
  if ("items" in it) return { type: "list", items: it.items };
  return it.ttlMs === undefined ? { type: "bytes", value: it.value } : { type: "expiring", value: it.value, ttlMs: it.ttlMs };
}
/** As in JSON, a TTL and bounds are optional fields of `put` and `add`, and a forced value's fields are those of its op. */
export const op = mapped<
  ValueOf<typeof wireOp>,
  | Exclude<ValueOf<typeof wireOp>, { op: "put" | "putExpiring" | "add" | "addBounded" | "force" }>
  | { op: "put"; key: Bytes; value: Bytes; ttlMs?: bigint }
  | { op: "add"; key: Bytes; delta: bigint; min?: bigint; max?: bigint }
  | ({ op: "force"; key: Bytes } & Forced)
>(
  wireOp,
  (it) => {
    if (it.op === "force") return { op: it.op, key: it.key, forced: forcedOf(it) };
    if (it.op === "put" && it.ttlMs !== undefined) return { ...it, op: "putExpiring", ttlMs: it.ttlMs };
    if (it.op !== "add" || (it.min === undefined && it.max === undefined)) return it;
    return { min: MIN_COUNTER, max: MAX_COUNTER, ...it, op: "addBounded" };
  },
  (it) => {
    if (it.op === "force") {
      const { type: _, ...fields } = it.forced;
      return { op: it.op, key: it.key, ...fields };
    }
    return it.op === "putExpiring" ? { ...it, op: "put" } : it.op === "addBounded" ? { ...it, op: "add" } : it;
  },
);
export const transaction = struct({
  chain: hash,
  signer: account,
  salt: u64,
  expiresAtMs: u64,
  checks: list(check, MAX_CHECKS),
  ops: list(op, MAX_OPS),
});
export const signedTransaction = struct({ transaction, signature });

export const header = struct({
  chain: hash,
  group: u32,
  epoch: u64,
  height: u64,
  tag: u64,
  parent: hash,
  proposer: u16,
  timeMs: u64,
  payloadRoot: hash,
});
export const outcome = struct({
  chain: hash,
  group: u32,
  epoch: u64,
  height: u64,
  blockId: hash,
  stateRoot: hash,
  receiptsRoot: hash,
  outboxRoot: hash,
  nextEpoch: option(hash),
});
export const quorumSignatures = struct({ signers: u128, signatures: list(signature, MAX_VALIDATORS) });
export const seal = struct({ outcome, signatures: quorumSignatures });
export const sealShare = struct({ outcome, validator: u16, signature });
export const sealedHeader = struct({ header, seal });

export const listProof = struct({ index: u64, length: u64, siblings: list(hash, MAX_PROOF_STEPS) });
export const contents = struct({
  destination: u32,
  first: u64,
  consumed: u64,
  messages: list(bytes(MAX_MESSAGE_BYTES), MAX_ENVELOPE_MESSAGES),
});
export const envelope = struct({ seal, contents, proof: listProof });
const transactions = list(signedTransaction, MAX_BATCH_TRANSACTIONS);
export const batch = choice("batch", { inline: { transactions } });
export const payload = struct({ batches: list(batch, MAX_BATCHES), envelopes: list(envelope, MAX_ENVELOPES) });
export const block = struct({ header, payload });
export const sealedBlock = struct({ block, seal });

const wireEntry = struct({
  value: choice("type", {
    bytes: { value },
    list: { value: list(value, MAX_LIST_ITEMS) },
    counter: { value: i128 },
    balance: { value: u128 },
    record: { value: bytes(MAX_RECORD_BYTES) },
    expiring: { value, expiresAtMs: u64 },
  }),
  version: u128,
});
/** An expiring value is shown as bytes, so programs that know no TTLs can read it. */
export const entry = mapped<
  ValueOf<typeof wireEntry>,
  { value: Exclude<ValueOf<typeof wireEntry>["value"], { type: "expiring" }>; version: bigint; expiresAtMs?: bigint }
>(
  wireEntry,
  ({ value, version, expiresAtMs }) =>
    value.type === "bytes" && expiresAtMs !== undefined
      ? { value: { ...value, type: "expiring", expiresAtMs }, version }
      : { value, version },
  ({ value, version }) =>
    value.type === "expiring"
      ? { value: { type: "bytes", value: value.value }, version, expiresAtMs: value.expiresAtMs }
      : { value, version },
);

export const descriptor = struct({ abi: u32, codeHash: hash, codeBytes: u32, admin: option(account) });
export const callResult = struct({
  fuelUsed: u64,
  output: bytes(MAX_RESULT_BYTES),
  firstEvent: u64,
  events: list(bytes(MAX_RESULT_BYTES), MAX_RESULT_BYTES / 4),
});
const callFailure = struct({
  op: u8,
  cause: oneOf(
    "REJECTED",
    "OUT_OF_FUEL",
    "UNREACHABLE",
    "BAD_POINTER",
    "BAD_INDIRECT_CALL",
    "ARITHMETIC",
    "CALL_DEPTH",
    "LIMIT_EXCEEDED",
    "READ_ONLY",
    "WRONG_WITHDRAWAL",
    "NO_CONTRACT",
    "NO_METHOD",
    "CONTRACT_EXISTS",
    "NOT_ADMIN",
    "INVALID_CODE",
    "TOO_MUCH_CODE",
  ),
  code: u32,
});

const failure = oneOf(
  "CHECK_FAILED",
  "INSUFFICIENT_BALANCE",
  "WRONG_TYPE",
  "OVERFLOW",
  "READ_TOO_LARGE",
  "FORBIDDEN_KEY",
  "NOT_AN_OPERATOR",
  "STALE_VERSION",
  "BAD_CHANGE",
  "NOT_PERMITTED",
  "QUOTA_EXCEEDED",
  "OUT_OF_BOUNDS",
  "KEY_ABSENT",
  "CALL_FAILED",
);
const given = oneOf("CONFLICT", "DEADLINE", "failed there");
/** Why a transaction was aborted; a reason for which it would have failed in another group stands for itself. */
const abort: Codec<"CONFLICT" | "DEADLINE" | ValueOf<typeof failure>> = {
  write(to, reason) {
    if (reason === "CONFLICT" || reason === "DEADLINE") {
      given.write(to, reason);
    } else {
      given.write(to, "failed there");
      failure.write(to, reason);
    }
  },
  read(from) {
    const reason = given.read(from);
    return reason === "failed there" ? failure.read(from) : reason;
  },
};
const wireResult = choice("status", {
  applied: { reads: list(struct({ key, entry: option(entry) }), MAX_OPS) },
  failed: { reason: failure },
  aborted: { reason: abort },
  checkFailed: { check: u8, aborted: bool },
  callFailed: { failure: callFailure, aborted: bool },
});
/** An outcome that names a check or a call is shown as the plain failure or abort, with those details. */
const result = mapped<
  ValueOf<typeof wireResult>,
  | Extract<ValueOf<typeof wireResult>, { status: "applied" }>
  | { status: "failed"; reason: ValueOf<typeof failure>; failedCheck?: number; failedCall?: CallFailure }
  | { status: "aborted"; reason: ValueOf<typeof abort>; failedCheck?: number; failedCall?: CallFailure }
>(
  wireResult,
  (it) => {
    if (it.status === "applied") return it;
    const aborted = it.status === "aborted";
    if (it.failedCall !== undefined) return { status: "callFailed", failure: it.failedCall, aborted };
    return it.failedCheck === undefined ? it : { status: "checkFailed", check: it.failedCheck, aborted };
  },
  (it) => {
    if (it.status !== "checkFailed" && it.status !== "callFailed") return it;
    const status = it.aborted ? "aborted" : "failed";
    return it.status === "checkFailed"
      ? { status, reason: "CHECK_FAILED", failedCheck: it.check }
      : { status, reason: "CALL_FAILED", failedCall: it.failure };
  },
);
export const receipt = struct({
  id: hash,
  expiresAtMs: u64,
  index: u32,
  outcome: result,
  told: list(struct({ group: u32, place: u64 }), MAX_GROUPS),
});

const marker = struct({ incarnation: u32, state: oneOf("serving", "frozen") });
export const stateProof = struct({
  marker: option(marker),
  slotSiblings: list(hash, MAX_SLOT_SIBLINGS),
  siblings: list(hash, MAX_DEPTH),
  other: option(struct({ path: hash, entry: hash })),
});
export const portableStateProof = struct({ header: sealedHeader, key, entry: option(entry), proof: stateProof });
export const portableReceipt = struct({ header: sealedHeader, receipt, proof: listProof });
export const portableSlotProof = struct({
  header: sealedHeader,
  slot: u16,
  entries: list(struct({ key, entry }), MAX_SLOT_ENTRIES),
  proof: struct({ marker, siblings: list(hash, MAX_SLOT_SIBLINGS) }),
});
export const portableOutcome = struct({
  transaction: option(signedTransaction),
  receipt: portableReceipt,
  parts: list(struct({ header: sealedHeader, cursor: entry, proof: stateProof }), MAX_GROUPS),
});
/** What a group remembers of the channel from another. */
export const incoming = struct({ consumed: u64, told: u64 });

export const epochRecord = struct({
  group: u32,
  epoch: u64,
  engine,
  members: list(struct({ place: u16, key: hash, node: hash, name: bytes(MAX_NAME_BYTES) }), MAX_VALIDATORS),
  closed: option(struct({ height: u64, id: hash })),
});
export const epochLink = struct({ closing: sealedHeader, record: epochRecord });
export const portableEpoch = struct({ links: list(epochLink, MAX_LINKS), record: portableStateProof });
const name = text(1024 * 1024);
export const genesis = struct({
  name,
  timeMs: u64,
  devnet: bool,
  permissioned: bool,
  validators: list(struct({ name, key: hash, node: hash }), MAX_VALIDATORS),
  followers: list(hash, MAX_FOLLOWERS),
  operators,
  groups: list(struct({ id: u32, engine, members: option(list(u16, MAX_VALIDATORS)) }), MAX_GROUPS),
  balances: list(struct({ account, balance: u128 }), 0xffff_ffff),
  parameters,
});

export type Transaction = ValueOf<typeof transaction>;
export type SignedTransaction = ValueOf<typeof signedTransaction>;
export type Check = ValueOf<typeof check>;
export type Op = ValueOf<typeof op>;
export type Action = ValueOf<typeof action>;
export type Change = ValueOf<typeof change>;
export type Header = ValueOf<typeof header>;
export type Outcome = ValueOf<typeof outcome>;
export type Seal = ValueOf<typeof seal>;
export type SealedHeader = ValueOf<typeof sealedHeader>;
export type SealedBlock = ValueOf<typeof sealedBlock>;
export type Payload = ValueOf<typeof payload>;
export type Entry = ValueOf<typeof entry>;
export type Receipt = ValueOf<typeof receipt>;
/** The failure of the op with index `op`. `code` is the contract's error code if the cause is `REJECTED`, and otherwise 0. */
export type CallFailure = ValueOf<typeof callFailure>;
/** A contract's ABI version, the SHA-256 and size of its module, and the account that may upgrade it. */
export type Descriptor = ValueOf<typeof descriptor>;
export type ListProof = ValueOf<typeof listProof>;
export type StateProof = ValueOf<typeof stateProof>;
export type PortableStateProof = ValueOf<typeof portableStateProof>;
export type PortableReceipt = ValueOf<typeof portableReceipt>;
export type PortableSlotProof = ValueOf<typeof portableSlotProof>;
export type SlotEntry = PortableSlotProof["entries"][number];
export type PortableOutcome = ValueOf<typeof portableOutcome>;
export type EpochRecord = ValueOf<typeof epochRecord>;
export type EpochLink = ValueOf<typeof epochLink>;

const SIGNING_PREFIX = "witan\0v1";

/** Where a signature counts. Engine messages are not for clients, and have no role here. */
const domain = struct({ chain: hash, group: u32, epoch: u64, role: oneOf("transaction", "seal") });

/** The bytes that are signed for a statement: prefix, domain, statement. */
export function signingBytes<T>(where: ValueOf<typeof domain>, codec: Codec<T>, statement: T): Bytes {
  return concat(SIGNING_PREFIX, encode(domain, where), encode(codec, statement));
}

/** `hash(tag | encoding)`: what stands for a value in a tree or a chain. */
function tagged<T>(tag: string, codec: Codec<T>): (value: T) => Bytes {
  return (value) => sha256(tag, encode(codec, value));
}

export const blockId = tagged("witan block", header);
export const entryHash = tagged("witan entry", entry);
export const receiptHash = tagged("witan receipt", receipt);
export const changeHash = tagged("witan change", change);
export const chainOf = tagged("witan genesis", genesis);
export const envelopeHash = tagged("witan envelope", envelope);
export const outboxLeaf = tagged("witan outbox", contents);
const openedHash = tagged("witan epoch", epochRecord);
/** Of the record as the epoch opens: it stays the same when the epoch closes. */
export const epochHash = (record: EpochRecord): Bytes => openedHash({ ...record, closed: null });
const transactionsDigest = tagged("witan batch", transactions);
export const batchDigest = (one: ValueOf<typeof batch>): Bytes => transactionsDigest(one.transactions);
