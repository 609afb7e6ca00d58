// Made from openrpc.json by scripts/generate.mjs; don't edit.

/** An account: an ed25519 public key in bech32m. */
export type Account = string;

/** An account's role in a listed transaction. */
export type AccountRole = "signer" | "recipient";

/** A decided transaction that an account signed or was paid by. */
export type AccountTransaction = {
  /** That block. */
  blockId: BlockId;
  /** The generation of `next`. Sent only with the parameter `progress`. */
  generation?: string | null;
  /** The group that decided it. */
  group: GroupId;
  /** The height of the block that decided it. */
  height: number;
  /** The value of `from` that resumes after this event. */
  next: Position;
  /** The reason if it failed or was aborted. */
  reason?: string | null;
  /** The signing account. */
  signer: Account;
  /** The outcome: committed, failed or aborted. */
  status: TransactionState;
  /** Its id. */
  txId: TxId;
};

/** An account: the result of `state_account`. */
export type AccountView = {
  /** The account. */
  account: Account;
  /** The balance; 0 for an unknown account. */
  balance: Decimal;
  /** The block. */
  blockId: BlockId;
  /** The group. */
  group: GroupId;
  /** The block's height. */
  height: number;
  /** Set on a plain read if the node is out of touch with a quorum: the result may be stale, or lost in a recovery. */
  outOfTouch?: boolean;
  /** The version of the balance's last write; 0 if it was never written. */
  version: Decimal;
};

/**
 * A change to the validators, engines or permissions. A `place` is a validator's index in the network-wide list of
 * validators. The place of a removed validator is never reused.
 */
export type Action = {
  /** The new version. */
  protocol: number;
  type: "upgrade";
} | {
  /** The shards that it joins. */
  shards: GroupId[];
  type: "addValidator";
  /** The new validator. */
  validator: GenesisValidator;
} | {
  /** The hash of the equivocation evidence that the operators cite, or zero. */
  evidence: Hash;
  /** The validator. */
  place: ValidatorIndex;
  type: "removeValidator";
} | {
  /** The validator. */
  place: ValidatorIndex;
  type: "replaceValidator";
  /** Its new name and keys. */
  validator: GenesisValidator;
} | {
  /** The shard. */
  group: GroupId;
  /** The members, in ascending order. */
  places: ValidatorIndex[];
  type: "setMembers";
} | {
  /** The new engine. */
  engine: EngineKind;
  /** The group. */
  group: GroupId;
  type: "setEngine";
} | {
  /** The group's new base block and members. */
  recovery: Recovery;
  type: "recover";
} | {
  /** True to admit only allowed accounts. */
  restricted: boolean;
  type: "restrictSigners";
} | {
  /** The accounts. */
  accounts: Account[];
  /** False to remove them. */
  allowed: boolean;
  type: "allowSigners";
} | {
  /** The account. */
  account: Account;
  /** Transactions per shard and minute of block time, or 0 for no limit. */
  perMinute: number;
  type: "setQuota";
} | {
  /** False to remove it. */
  allowed: boolean;
  /** The node. */
  node: NodeId;
  type: "allowFollower";
} | {
  /** The group's latest epoch. The request has no effect in any other epoch. */
  epoch: Epoch;
  /** The group. */
  group: GroupId;
  /** The log with which the validator will vote. */
  log: LogId;
  type: "enrol";
} | {
  /** The slots and their new owners, in ascending order without overlap. */
  ranges: SlotAssignment[];
  type: "moveSlots";
} | {
  /** The move. */
  id: number;
  type: "cancelMove";
} | {
  /** Its engine. */
  engine: EngineKind;
  /** The lowest ID that no group has ever had. */
  group: GroupId;
  /** Its members, in ascending order. */
  places: ValidatorIndex[];
  type: "addShard";
} | {
  /** The shard. */
  group: GroupId;
  /** The new owners of its slots. */
  ranges: SlotAssignment[];
  type: "drainShard";
} | {
  /** The account. */
  account: Account;
  /** The minimum block time between two plans. */
  intervalSeconds: number;
  /** The maximum number of slots in one plan, or 0 to revoke the permission. */
  maxSlots: number;
  type: "setRebalancer";
} | {
  /** The version of the slot map on which the plan is based. The request has no effect under any other version. */
  mapVersion: number;
  /** The slots and their new owners, in ascending order without overlap. */
  ranges: SlotAssignment[];
  type: "rebalance";
} | {
  /** The reporter's epoch. */
  epoch: Epoch;
  /** The shard. */
  group: GroupId;
  /** Whether the reporter's log holds a block of this epoch. */
  hasBlock: boolean;
  /** The committee indices of the suspected members. */
  suspects: ValidatorIndex[];
  type: "suspect";
  /** The reporter's view number. The report has no effect in any other view. */
  view: number;
} | {
  /** The account. */
  account: Account;
  /** False to revoke the grant. */
  allowed: boolean;
  /** The prefix, in hex. */
  prefix: Hex;
  type: "allowWriter";
} | {
  /** The prefix, in hex. */
  prefix: Hex;
  type: "openPrefix";
} | {
  /**
   * The generation number: the time of the recovery, in seconds since the start of 2020 (UTC). The top 32 bits of every
   * key version that the group assigns afterwards are at least this number, so new versions exceed any that were lost.
   */
  generation: number;
  /** The group's new base block and members. */
  recovery: Recovery;
  type: "startGeneration";
} | {
  /** The shard. */
  group: GroupId;
  /** False to allow every validator, which is the default. */
  limited: boolean;
  /** The allowed validators, in ascending order. Empty unless `limited`. */
  places: ValidatorIndex[];
  type: "setSpares";
} | {
  /** Bytes per shard and minute of block time, up to 2^40, or 0 for no limit. */
  bytesPerMinute: number;
  type: "setOpenBudget";
} | {
  /**
   * The prepared transactions to commit instead of aborting. A list of the maximum length, 256, may be incomplete. In
   * that case the action only commits the listed transactions, and another repair must reconnect the shards.
   */
  commits: TxId[];
  /** The shard with the lower number. */
  group: GroupId;
  /** The position below which the messages from `other` to `group` are skipped. */
  incoming: number;
  /** The other shard. */
  other: GroupId;
  /** The position below which the messages from `group` to `other` are skipped. */
  outgoing: number;
  type: "repairChannels";
};

/** A change that has approvals but has not taken effect. */
export type ApprovalView = {
  /** The proposed change. */
  change: ChangeView;
  /** The change's hash. */
  hash: Hash;
  /** The operators who have approved it. */
  operators: TextAccount[];
};

/** The impairments of a network link. A field that is absent or 0 has no effect. */
export type BadLine = {
  /** The bandwidth limit, in bytes per second. */
  bytesPerSecond: number;
  /** Added latency in milliseconds, at most 60000. */
  delayMs: number;
  /** The percentage of messages duplicated. */
  duplicatePercent: number;
  /** Additional random latency in milliseconds, at most 60000. It preserves message order. */
  jitterMs: number;
  /** The percentage of messages lost. */
  lossPercent: number;
  /** The percentage of messages reordered. */
  reorderPercent: number;
};

/** The result of `tx_submitBatch`. */
export type BatchAnswer = {
  /** One item per transaction, in request order. */
  items: BatchItem[];
};

/** The result for one transaction of a batch. */
export type BatchItem = {
  /** The transaction's status. */
  status: TransactionState;
  /** Its id. */
  txId: TxId;
} | {
  /** The error that `tx_submit` would have returned. */
  error: ErrorView;
};

/** The hash of a block's header. */
export type BlockId = string;

/** An event of `chain_subscribeBlocks`. */
export type BlockNews = {
  type: "block";
} & FollowedBlock;

/** Blocks of one group: the result of `chain_listBlocks`. */
export type BlockPage = {
  /** The blocks in the requested order, without their transactions. */
  items: BlockView[];
  /** The cursor for the next page; null on the last page. */
  nextCursor: string | null;
};

/** A transaction of a block, with its id. */
export type BlockTransaction = {
  /** The chain id. */
  chain: ChainId;
  /** Preconditions. If one fails, the transaction has no effect. */
  checks?: TransactionCheck[];
  /**
   * The encoding of its keys and values, overriding the request's. A node uses hex for all of them if any can't be
   * represented in the requested encoding.
   */
  encoding?: Encoding | null;
  /** The expiry, compared with block time. */
  expiresAtMs: number;
  /** The operations, in order. */
  ops?: TransactionOp[];
  /** Any number below 2^64, to distinguish otherwise identical transactions. */
  salt: Decimal;
  /** The signer's ed25519 signature of the signing bytes. */
  signature: Hex;
  /** An account: an ed25519 public key in bech32m. */
  signer: string;
  /** Its id. */
  txId: TxId;
};

/** A block's transactions, in order of execution. */
export type BlockTransactions = TextId[] | BlockTransaction[];

/** A block: the result of `chain_getBlock`. */
export type BlockView = {
  /** The number of transactions in each batch of the payload, in order. */
  batches: number[];
  /** Its id. */
  blockId: BlockId;
  /** The root of the messages from other groups. Together with the batches, it determines the payload root. */
  envelopesRoot: Hash;
  /** The group's epoch. */
  epoch: Epoch;
  /** The group that the block belongs to. */
  group: GroupId;
  /** Its height. */
  height: number;
  /** The parent block's id. */
  parent: BlockId;
  /** The Merkle root of the payload. */
  payloadRoot: Hash;
  /** The proposer's index in the committee. */
  proposer: ValidatorIndex;
  /** The receipts root; null if the block's result is not stored. */
  receiptsRoot: Hash | null;
  /** Whether this node has the block's seal. */
  sealed: boolean;
  /** The state root after the block; null if its result is not stored. */
  stateRoot: Hash | null;
  /** Fixed at first proposal: HotStuff's round, Raft's term, otherwise 0. */
  tag: number;
  /** Its block time, Unix milliseconds. */
  timeMs: number;
  /** Number of transactions. */
  txCount: number;
  /** The transactions, at the level of detail requested by `txs`. */
  txs?: BlockTransactions | null;
};

/**
 * The bytes of a key or value, in the request's `encoding` (lowercase 0x hex by default). An `encoding` field in the
 * same object overrides the request's.
 */
export type Bytes = string;

/** The result of a deploy, an upgrade or a call. */
export type CallView = {
  /** The contract. */
  contract: Account;
  /** The encoding of the output and the events, if they could not be represented in the requested one. */
  encoding?: Encoding | null;
  /** Its events, in order. */
  events: Bytes[];
  /** The sequence number of its first event among all of the contract's; 0 without events. */
  firstEvent: number;
  /** The fuel that the op used. */
  fuelUsed: number;
  /** Its output. */
  output: Bytes;
};

/** A chain id: the hash of the network's genesis. */
export type ChainId = string;

/** A configuration change, which replaces either `parameters` or `operators` entirely, or performs an `action`. */
export type ChangeView = {
  /** The change to validators, engines or permissions, if it is one. */
  action?: Action | null;
  /** The new operators, if it changes them. */
  operators?: Operators | null;
  /** The new parameters, if it changes them. */
  parameters?: Parameters | null;
  /** The configuration version that it creates. */
  version: number;
};

/** The message counts between a group and another. */
export type ChannelView = {
  /** The sent messages that it has acknowledged. */
  acknowledged: number;
  /** The messages consumed from it. */
  consumed: number;
  /** The other group. */
  group: GroupId;
  /** The further messages from it that wait for execution, while this group has a quorum. */
  pending: number;
  /** The messages consumed from it by sealed blocks. */
  sealedConsumed: number;
  /** The messages sent to it by sealed blocks. */
  sent: number;
};

/** The result of `chain_checkPositions`. */
export type CheckedPositions = {
  /** The positions of the request, each with its generation. */
  positions: Position[];
};

/** The on-chain configuration: the result of `chain_getConfiguration`. */
export type ConfigurationView = {
  /** Approved actions that have not taken effect. */
  actionApprovals: ApprovalView[];
  /** Approved changes of parameters or operators that have not taken effect. */
  approvals: ApprovalView[];
  /** The block. */
  blockId: BlockId;
  /** The group. */
  group: GroupId;
  /** The block's height. */
  height: number;
  /** The same for actions of protocol version 6, which earlier clients cannot decode. */
  newerActionApprovals?: ApprovalView[];
  /** The operators and their approval threshold. */
  operators: Operators;
  /** The parameters. Each group applies them as soon as it receives them. */
  parameters: Parameters;
  /** The same for actions of protocol version 7. */
  protocol7Approvals?: ApprovalView[];
  /** The configuration version: 1 at genesis, incremented by each change. */
  version: number;
};

/**
 * An event of `consensus_subscribe`: the kind of change since the previous sample, with the current consensus status.
 */
export type ConsensusNews = {
  type: "view";
} & ConsensusStatusView | {
  type: "leader";
} & ConsensusStatusView | {
  type: "decided";
} & ConsensusStatusView | {
  type: "sealed";
} & ConsensusStatusView | {
  type: "timeout";
} & ConsensusStatusView;

/** A group's consensus status, as seen by this node: the result of `consensus_status`. */
export type ConsensusStatusView = {
  /** The height of the latest certified block. */
  certifiedHeight: number;
  /** The number of consecutive views that timed out. */
  consecutiveTimeouts: number;
  /** The height of the latest decided block. */
  decidedHeight: number;
  /** Its engine. */
  engine: EngineKind;
  /** The epoch. */
  epoch: Epoch;
  /** The height of the latest executed block. */
  executedHeight: number;
  /** The fault model. */
  faults: FaultModel;
  /** The group. */
  group: GroupId;
  /** The view's leader. */
  leader: ValidatorIndex | null;
  /** The height of the latest sealed block. */
  sealedHeight: number;
  /** The validators known to have timed out in the current view. */
  timedOut: ValidatorIndex[];
  /** Whether the view's timer is running. It runs only while work is pending. */
  timerRunning: boolean;
  /** The engine's round, view or term. */
  view: number;
  /** Under primary-backup, the members of the current view: the leader and its backups. */
  viewMembers?: ValidatorIndex[] | null;
};

/** An event that a contract has emitted. */
export type ContractEvent = {
  /** The block. */
  blockId: BlockId;
  /** The contract. */
  contract: Account;
  /** Its contents. */
  data: Bytes;
  /** The encoding of the contents, if they could not be represented in the requested one. */
  encoding?: Encoding | null;
  /** The generation of `next`. Sent only with the parameter `progress`. */
  generation?: string | null;
  /** The group. */
  group: GroupId;
  /** The block's height. */
  height: number;
  /** The value of `from` that resumes after this event. */
  next: Position;
  /** Its number among all of the contract's events, from 0. It orders those that different shards decided. */
  sequence: number;
  /** Its signer. */
  signer: Account;
  /** The transaction. */
  txId: TxId;
};

/** A contract: the result of `contract_get`. */
export type ContractView = {
  /** The version of the interface between its code and the ledger. */
  abi: number;
  /** The account that may upgrade it; null if its code is final. */
  admin: Account | null;
  /** Its balance. */
  balance: Decimal;
  /** The block. */
  blockId: BlockId;
  /** The size of its module. */
  codeBytes: number;
  /** The SHA-256 of its module. */
  codeHash: Hash;
  /** Its address. */
  contract: Account;
  /** The number of events that it has emitted. */
  events: number;
  /** The group. */
  group: GroupId;
  /** The block's height. */
  height: number;
  /** Set if the node is out of touch with a quorum: the result may be stale, or lost in a recovery. */
  outOfTouch?: boolean;
  /** The version of its descriptor, `@/contract/{ADDRESS}`. A check of that version pins the code. */
  version: Decimal;
};

/** The direction in which traffic between two nodes is blocked. */
export type CutDirection = "both" | "in" | "out";

/** An unsigned 128-bit integer as a decimal string. */
export type Decimal = string;

/** The side that opened a connection. */
export type Direction = "inbound" | "outbound";

/** The encoding of keys and values in a request and its response. */
export type Encoding = "hex" | "utf8" | "base64";

/** A consensus engine. */
export type EngineKind = "hotstuff" | "pbft" | "raft" | "paxos" | "primary-backup";

/** An epoch of a group: a range of blocks with a fixed committee and engine. The first is 1. */
export type Epoch = number;

/** Steps between consecutive epochs of the root group: the result of `chain_getEpochLinks`. */
export type EpochLinks = {
  /** At most 128 encoded steps, in order. Empty if the epoch has not ended. */
  links: HexBytes[];
  /** The recovered epoch that follows the last step, if any. No step leads to it: a verifier needs a new checkpoint. */
  recovered: Epoch | null;
  /** The encoded record of that recovery, with the operators' signatures. */
  recovery?: HexBytes | null;
  /** The encoded sealed header of the last block that it kept. */
  recoveryBase?: HexBytes | null;
};

/** A member of a group's committee in an epoch. */
export type EpochMemberView = {
  /** Its index in the group's committee, as used for signers and proposers. */
  index: ValidatorIndex;
  /** Its key for signing votes and seals. */
  key: Hash;
  /** Its name. */
  name: string;
  /** Its network identity. */
  nodeId: NodeId;
  /** Its index among all validators. */
  place: ValidatorIndex;
};

/** A group's committee and engine in an epoch: the result of `chain_getEpoch`. */
export type EpochView = {
  /** The block of the root group at which the record was read. */
  at: ReadPoint;
  /** The chain id. */
  chain: ChainId;
  /** Whether a later epoch has replaced it. A retired shard's last epoch has no successor: see `drained`. */
  closed: boolean;
  /**
   * Without `prove`: true if the shard was drained and is retired, so that all its epochs have ended. Otherwise absent.
   */
  drained?: boolean;
  /**
   * True if `lastHeight` and `lastBlockId` only repeat the record, and name the base of a recovery that another may
   * have replaced. Ask a node that hosts the shard, without `prove`. Otherwise absent.
   */
  endUnconfirmed?: boolean;
  /** Its engine. */
  engine: EngineKind;
  /** The epoch, starting at 1. */
  epoch: Epoch;
  /** The fault model. */
  faults: FaultModel;
  /** The group. */
  group: GroupId;
  /**
   * The hash of the record at the start of the epoch. The previous epoch's last seal and checkpoints refer to this
   * hash.
   */
  hash: Hash;
  /** The id of its last block; null while the epoch is active. */
  lastBlockId: BlockId | null;
  /** The height of its last block; null while the epoch is active. */
  lastHeight: number | null;
  /** The maximum number of faulty members tolerated. */
  maxFaulty: number;
  /** The members, in committee order. */
  members: EpochMemberView[];
  /** The proof, if requested. */
  proof?: ProofView | null;
  /** The quorum size. */
  quorum: number;
  /** The record in its wire format, for offline verification. */
  record: Hex;
  /**
   * For the root group, without `prove`: the shards' epochs that had ended at `at` or, if this epoch is closed, at its
   * start. A verifier that takes this result as its checkpoint rejects their seals.
   */
  retiredEpochs?: RetiredEpochs[] | null;
};

/** The JSON-RPC error object. */
export type ErrorView = {
  /** The JSON-RPC error code. */
  code: number;
  /**
   * For Witan's own errors: `reason`, `retryable`, `hint` and error-specific fields. Other errors may have any data or
   * none.
   */
  data?: unknown;
  /** A human-readable description. */
  message: string;
};

/** The values to declare in one contract op. */
export type EstimateItem = {
  /** Its failure on this node's state. */
  failedCall?: FailedCall | null;
  /** The fuel to declare: what it used with a margin, or else a share of what the other ops leave. */
  fuel: number;
  /** The fuel that it used. Absent if the node does not host the contract, or if this op or an earlier one failed. */
  fuelUsed?: number | null;
  /** The op's index in the transaction, from 0. */
  op: number;
  /** The amount that it paid to the signer, and so the withdrawal to declare. Present with `fuelUsed`. */
  withdraw?: Decimal | null;
};

/** The result of `contract_estimate`. */
export type EstimateView = {
  /** One item for each deploy, upgrade and call, in order. */
  items: EstimateItem[];
};

/** An event of `contract_subscribeEvents`. */
export type EventNews = {
  type: "event";
} & ContractEvent;

/** The equivocations that this node has detected: the result of `consensus_evidence`. */
export type EvidencePage = {
  /** The evidence, ordered by group, epoch, validator and kind of conflict. */
  items: EvidenceView[];
  /** The cursor for the next page; null on the last page. */
  nextCursor: string | null;
};

/** Evidence of equivocation: two conflicting messages signed by one validator. */
export type EvidenceView = {
  /** The kind of conflict, such as "two votes in a round". */
  conflict: string;
  /** The epoch. */
  epoch: Epoch;
  /** The first message. */
  first: SignedMessageView;
  /** The group. */
  group: GroupId;
  /** Its signing key. */
  key: Hash;
  /** Its name in genesis. */
  name: string;
  /** The second message. */
  second: SignedMessageView;
  /** The local time at which this node received the second message. */
  seenMs: number;
  /** The signer's index in the group's committee. */
  validator: ValidatorIndex;
};

/** The status of one group on the node. */
export type ExplainedGroup = {
  /** Its engine. */
  engine: EngineKind;
  /** The group. */
  group: GroupId;
  /** The height of the latest block executed on this node. */
  height: number;
  /** The leader, if the node votes and knows it. */
  leader?: string | null;
  /** The members that can't be reached or don't vote. */
  missing: string[];
  /** Milliseconds until the view times out, if its timer is running. */
  nextTimeoutMs?: number | null;
  /** Whether the group produces blocks when it has work. */
  progressing: boolean;
  /** The quorum size. */
  quorum: number;
  /** The number of members that can be reached and vote, the node itself included. */
  reached: number;
  /** The height of the latest block that is sealed on this node. */
  sealedHeight: number;
  /** The engine's round, view or term; 0 if the node does not vote. */
  view: number;
};

/** A diagnosis of the node: the result of `node_explain`. */
export type Explanation = {
  /** The problems found, most important first; empty if the node is healthy. */
  findings: Finding[];
  /** The status of each hosted group. */
  groups: ExplainedGroup[];
  /** Whether every hosted group produces blocks when it has work. */
  progressing: boolean;
  /** Whether transactions can be expected to commit here; as in `node_health`. */
  ready: boolean;
  /** A human-readable paragraph. Its first sentence names the affected nodes. */
  summary: string;
};

/** The failure of a deploy, an upgrade, a call or a query. */
export type FailedCall = {
  /** The cause: `REJECTED` if the contract returned an error code, or `OUT_OF_FUEL`, `UNREACHABLE`, `NO_METHOD`, ... */
  cause: string;
  /** The contract's error code, with `REJECTED`. */
  code?: number | null;
  /** A description for users. Its wording may change. */
  message: string;
  /** The op's index in the transaction, from 0. */
  op: number;
};

/** The kinds of faults. */
export type FaultKind = "clock" | "disk" | "diskFull" | "diskFailSync" | "network" | "line" | "byzantine" | "proposals" | "channel" | "shares";

/** The node's active injected faults: the result of `fault_list`. */
export type FaultList = {
  /** The faults, oldest first. */
  items: FaultView[];
};

/** The fault model of a group. */
export type FaultModel = "byzantine" | "crash" | "crash-failover";

/** An injected fault: the result of `fault_set`. */
export type FaultStaged = {
  /** The fault's id. */
  id: number;
};

/** An injected fault. */
export type FaultView = {
  /** Milliseconds until the fault ends, if it has a duration. */
  endsInMs?: number | null;
  /** The fault's id. */
  id: number;
} & ({
  kind: "clock";
  /** The offset in milliseconds; negative if the clock is behind. */
  offsetMs: number;
} | {
  /** The extra time per fsync, in milliseconds. */
  delayMs: number;
  kind: "disk";
} | {
  kind: "diskFull";
} | {
  kind: "diskFailSync";
} | {
  /** The blocked direction. */
  direction: CutDirection;
  /** The blocked nodes, by name or node id. */
  drop: string[];
  kind: "network";
} | {
  kind: "line";
  /** The link's impairments. */
  line: BadLine;
  /** The destination nodes, by name or node id; null for all other validators. */
  nodes: string[] | null;
} | {
  /** The Byzantine behaviour. */
  behaviour: Lie;
  kind: "byzantine";
} | {
  /** The delay in milliseconds. */
  delayMs: number;
  /** The group. */
  group: GroupId;
  kind: "proposals";
} | {
  /** The sending group. */
  fromGroup: GroupId;
  kind: "channel";
  /** The receiving group. */
  toGroup: GroupId;
} | {
  kind: "shares";
});

/** The cleared faults: the result of `fault_clear`. */
export type FaultsCleared = {
  /** Their ids. */
  cleared: number[];
};

/** One diagnosed problem. */
export type Finding = {
  /** A human-readable remedy. */
  fix: string;
  /** The affected group, if the problem is specific to one. */
  group?: GroupId | null;
  /** The names of the affected nodes, at most 8. */
  nodes: string[];
  /** The problem's code: `NO_QUORUM`, `DEAD_LEADER`, ... */
  reason: string;
  /** A human-readable description. */
  text: string;
};

/** A block and the position after it. */
export type FollowedBlock = {
  /** The number of transactions in each batch of the payload, in order. */
  batches: number[];
  /** Its id. */
  blockId: BlockId;
  /** The root of the messages from other groups. Together with the batches, it determines the payload root. */
  envelopesRoot: Hash;
  /** The group's epoch. */
  epoch: Epoch;
  /** The generation of `next`. Sent only with the parameter `progress`. */
  generation?: string | null;
  /** The group that the block belongs to. */
  group: GroupId;
  /** Its height. */
  height: number;
  /** The value of `from` that resumes after this event. */
  next: Position;
  /** The parent block's id. */
  parent: BlockId;
  /** The Merkle root of the payload. */
  payloadRoot: Hash;
  /** The proposer's index in the committee. */
  proposer: ValidatorIndex;
  /** The receipts root; null if the block's result is not stored. */
  receiptsRoot: Hash | null;
  /** Whether this node has the block's seal. */
  sealed: boolean;
  /** The state root after the block; null if its result is not stored. */
  stateRoot: Hash | null;
  /** Fixed at first proposal: HotStuff's round, Raft's term, otherwise 0. */
  tag: number;
  /** Its block time, Unix milliseconds. */
  timeMs: number;
  /** Number of transactions. */
  txCount: number;
  /** The transactions, at the level of detail requested by `txs`. */
  txs?: BlockTransactions | null;
};

/** The initial configuration of a network. */
export type Genesis = {
  /** All balances. */
  balances: GenesisBalance[];
  /** Whether fault injection and development accounts are allowed. */
  devnet: boolean;
  /** The non-voting nodes that may connect to a permissioned network. */
  followers?: NodeId[];
  /** All groups; group 0 is the root. */
  groups: GenesisGroup[];
  /** A display name. Like every other field, it affects the chain id. */
  name: string;
  /**
   * The accounts that may change the configuration, and their approval threshold. Without operators, the configuration
   * is immutable.
   */
  operators?: Operators;
  /** The consensus parameters. */
  parameters: Parameters;
  /** Whether only listed nodes may connect: validators and followers. Crash-fault engines require it. */
  permissioned: boolean;
  /** The time of each group's block 0, in Unix milliseconds. */
  timeMs: number;
  /** All validators. */
  validators: GenesisValidator[];
};

/** An initial balance. Genesis is the only source of funds. */
export type GenesisBalance = {
  /** The account. */
  account: Account;
  /** The amount, as a decimal string. */
  balance: Decimal;
};

/** A group at genesis. */
export type GenesisGroup = {
  /** Its engine. */
  engine: EngineKind;
  /** The group. */
  id: GroupId;
  /**
   * The members, as ascending indexes into the list of validators. If omitted, all validators are members, as they
   * always are in the root group.
   */
  members?: number[] | null;
};

/** A validator. Every committee orders its members by their positions in the network's list of validators. */
export type GenesisValidator = {
  /** Its key for signing votes and seals. */
  key: PublicKey;
  /** A display name. */
  name: string;
  /** Its network identity. */
  node: NodeId;
};

/** The network's genesis: the result of `chain_getGenesis`. */
export type GenesisView = {
  /** The hash of `genesis`. */
  chain: ChainId;
  /** The contents of the genesis file. */
  genesis: Genesis;
  /** Each group's engine and fault model in its first epoch. */
  groups: GroupEngine[];
};

/** A group's engine and fault model. */
export type GroupEngine = {
  /** Its engine. */
  engine: EngineKind;
  /** The fault model. */
  faults: FaultModel;
  /** The group. */
  group: GroupId;
};

/**
 * A consensus group, with its own engine, chain and state. Group 0 is the root group, and shards are numbered from 1.
 */
export type GroupId = number;

/** A group's latest epoch, and what operators want it to become. */
export type GroupMembership = {
  /** The joiners that have not caught up yet. The members change once there are none. */
  awaited: string[];
  /** That epoch's engine. */
  engine: EngineKind;
  /** Its latest epoch. */
  epoch: Epoch;
  /** The gaps that recoveries left in its epoch numbers: the epochs before (or 0) and after each, ascending. */
  epochGaps?: Epoch[][];
  /** That epoch's generation, or 0 if no recovery has started one. */
  generation: number;
  /** The group. */
  group: GroupId;
  /** This node's replica, if it hosts the group. */
  hosted: HostedGroup | null;
  /** That epoch's members, in committee order. */
  members: string[];
  /** The lowest generation that a recovery of the group may start. */
  minGeneration: number;
  /** That epoch's protocol version. */
  protocol: number;
  /** The height of the block that the epoch follows, if a recovery imposed it. */
  recoveredAt?: number | null;
  /** Whether the group has reached the roster, with no change in flight. */
  settled: boolean;
  /** The validators that a primary-backup shard may recruit, if operators have limited them. */
  spares?: string[] | null;
  /** Whether that epoch still waits for its first block. */
  starting: boolean;
};

/** The status of one group on this node. */
export type GroupStatus = {
  /** Its id. */
  blockId: BlockId;
  /** The number of validators connected to this node, including itself. */
  connectedValidators: number;
  /** Its engine. */
  engine: EngineKind;
  /** The epoch that this node's replica runs. Absent on nodes that predate epochs. */
  epoch?: Epoch | null;
  /** The fault model. */
  faults: FaultModel;
  /** The group. */
  group: GroupId;
  /** The height of the latest block executed on this node. */
  height: number;
  /** The view's leader. */
  leader: ValidatorIndex | null;
  /** The leader's name. `leader` is an index among the members of the epoch, which may differ from genesis. */
  leaderName?: string | null;
  /** The number of transactions in the mempool. */
  mempool: number;
  /** The oldest height whose block and state this node keeps; 0 unless it was pruned or started from a snapshot. */
  oldestHeight: number;
  /** The height of the latest block that is sealed on this node. */
  sealedHeight: number;
  /** The state root at the sealed height. */
  sealedStateRoot: Hash;
  /** This node's part in the group. Absent on nodes that predate epochs. */
  standing?: Standing | null;
  /** The state root after the block. */
  stateRoot: Hash;
  /** The progress of state sync, while the node needs or fetches a snapshot of this group. */
  stateSync?: StateSyncView | null;
  /** Whether the node is catching up. */
  syncing: boolean;
  /** Number of validators. */
  validators: number;
  /** The engine's round, view or term. */
  view: number;
};

/** The result of `shard_listHandoffs`. */
export type HandoffPage = {
  /** The handoffs, by ascending height. */
  items: HandoffView[];
  /** Whether further handoffs exist already. */
  more: boolean;
  /**
   * The value of `from` that continues the list. Items at or above it are listed again, unless a recovery discards
   * them.
   */
  next: number;
};

/** The block in which a shard gained or lost slots. */
export type HandoffView = {
  /** At the source: the block that froze the slots. All its changes to them are in earlier blocks. */
  frozenAt?: number | null;
  /** The block after which the listed shard holds the slots, or no longer does. */
  height: number;
  /** The move's number. */
  id: number;
  /** The shard that gave up the slots. */
  source: GroupId;
  /** The shard that received them. */
  target: GroupId;
};

/** A SHA-256 hash or a 32-byte key. */
export type Hash = string;

/** The node's liveness and readiness: the result of `node_health`, `/livez` and `/readyz`. */
export type Health = {
  /** Present and true if block time is so far ahead of the clocks that every new transaction has expired already. */
  clockRejectsTransactions?: boolean | null;
  /** Human-readable explanations of the reasons, with remedies. */
  details: string[];
  /** Whether its event loop is running. */
  live: boolean;
  /** Whether transactions can be expected to commit here. */
  ready: boolean;
  /** The reasons if it is not ready: `SYNCING`, `NO_QUORUM`, ... */
  reasons: string[];
  /** Whether this validator votes in every group that it is a member of. Absent if the node is not a validator. */
  voting?: boolean | null;
  /** Problems that do not affect readiness: `NOT_VOTING`, `CLOCK_SKEW`, `SLOW_DISK`, ... Absent if there are none. */
  warnings?: Finding[];
};

/** Bytes as lowercase 0x hex. */
export type Hex = string;

/** Bytes in a list, always as `0x` hex. */
export type HexBytes = Hex;

/** A version of a key. */
export type HistoryItem = {
  /** That block. */
  blockId: BlockId;
  /** The value's encoding, if it could not be represented in the requested one. */
  encoding?: Encoding | null;
  /** The block time from which the key is absent, if it has a TTL. */
  expiresAtMs?: number | null;
  /** The height of the block that changed the key. */
  height: number;
  /** Its time. */
  timeMs: number;
  /** The value's type; null if the key is absent. */
  type: ValueType | null;
  /** The value: bytes, a list of bytes, or a decimal string; null if the key is absent. */
  value: ValueForms | null;
  /** The version; 0 if the key was deleted. */
  version: Decimal;
};

/** The versions of a key, newest first: the result of `state_history`. */
export type HistoryPage = {
  /** The block. */
  blockId: BlockId;
  /** The group. */
  group: GroupId;
  /** The block's height. */
  height: number;
  /** The versions: the last write of each block that changed the key. */
  items: HistoryItem[];
  /** The cursor for the next page; null on the last page. */
  nextCursor: string | null;
  /** Set on a plain read if the node is out of touch with a quorum: the result may be stale, or lost in a recovery. */
  outOfTouch?: boolean;
};

/** The facts about a node's replica that a change of membership or a recovery needs. */
export type HostedGroup = {
  /** Whether it has, or may have, sealed blocks that a recovery discarded. */
  abandoned: boolean;
  /**
   * The shards that have lost blocks on which this one has acted, until operators repair their channels. Absent if
   * there are none.
   */
  brokenChannels?: GroupId[];
  /** The channels to and from other groups that have carried messages. */
  channels: ChannelView[];
  /** The engine that the replica runs. */
  engine?: EngineKind | null;
  /** The epoch that the replica runs. */
  epoch: Epoch;
  /** Whether a primary-backup shard cannot fail over, because it has no block since the root group's recovery. */
  failoverFrozen: boolean;
  /** Whether they make a quorum. */
  hasQuorum: boolean;
  /** The height of the latest executed block. */
  height: number;
  /** The highest epoch that this node's log or signing marker names. A restored ledger may be behind it. */
  highestEpoch?: Epoch | null;
  /** The highest generation that the replica knows, including that of a recovery without a block. */
  highestGeneration: number;
  /** Whether the replica has every block that its peers have reported as sealed. */
  isCurrent: boolean;
  /** The ID of this node's consensus log, if it has a validator key. */
  log: LogId | null;
  /** The ID of that block. */
  sealedBlockId: BlockId;
  /** The epoch of the latest sealed block. */
  sealedEpoch?: Epoch | null;
  /** The height of the latest sealed block. */
  sealedHeight: number;
  /** Why this member's remote signer does not sign, if so. */
  signerFault?: SignerFault | null;
  /** This node's part in the group. */
  standing: Standing;
  /** The number of transactions that the blocks above it ended. */
  unsealedTransactions: number;
  /** The recovered shards whose channels this node cannot check, because it lacks the blocks that consumed them. */
  unverifiedChannels?: GroupId[];
  /** The reachable members that vote, including this node. */
  voters: string[];
};

/** A much used key. */
export type HotKey = {
  /** The key, as hex. */
  key: Bytes;
  /** Its accesses per minute. */
  load: number;
  /** Its slot. */
  slot: number;
};

/** The result of `shard_listInDoubt`. */
export type InDoubtPage = {
  /**
   * The transactions that this shard has committed or precommitted because of blocks that the other has lost. One may
   * be listed more than once.
   */
  applied: TxId[];
  /** The `from` of the next page; null on the last page. */
  next: number | null;
  /** The transactions that hold locks in this shard until the other decides them. Only the first page lists them. */
  prepared: TxId[];
  /** Whether the search ended at a block that this node has pruned, so that `applied` may be incomplete. */
  pruned: boolean;
};

/** A key's slot and shard: the result of `shard_forKey`. */
export type KeyShardView = {
  /** The group that owns the slot. */
  group: GroupId;
  /** The key's slot, one of 4,096. */
  slot: number;
};

/** The last notification of a subscription that the node ends. */
export type Last = {
  type: "end";
} | {
  /** Always true. */
  lagged: boolean;
  /** The value of `from` that resumes after the last event sent. */
  resumeFrom: Position[];
  type: "lagged";
} | {
  /** The error that ended it. */
  error: ErrorView;
  /** The value of `from` that resumes after the last event sent. */
  resumeFrom: Position[];
  type: "error";
};

/** A Byzantine behaviour. */
export type Lie = "mute" | "equivocate" | "delay" | "withhold" | "replay" | "corrupt" | "mislead-sync" | "false-shares";

/** A block header with the data needed to verify it: the result of `chain_getLightBlock`. */
export type LightBlockView = {
  /** Its id. */
  blockId: BlockId;
  /** The chain id. */
  chain: ChainId;
  /** The header and seal in their wire format, for offline verification. */
  encoded: Hex;
  /** The group's epoch. */
  epoch: Epoch;
  /**
   * The root group's epoch changes in their wire format, oldest first. Each has the last block of one epoch and the
   * record of the next. Empty during the first epoch.
   */
  epochs: HexBytes[];
  /** The group that the block belongs to. */
  group: GroupId;
  /** Its height. */
  height: number;
  /** The next epoch's record, if the block ends its epoch. */
  nextEpoch: Hash | null;
  /** The root of the block's messages to other groups. */
  outboxRoot: Hash;
  /** The parent block's id. */
  parent: BlockId;
  /** The Merkle root of the payload. */
  payloadRoot: Hash;
  /** The proposer's index in the committee. */
  proposer: ValidatorIndex;
  /** The receipts root. */
  receiptsRoot: Hash;
  /** The signers' committee indexes, in ascending order. */
  signers: ValidatorIndex[];
  /** The state root after the block. */
  stateRoot: Hash;
  /** Fixed at first proposal: HotStuff's round, Raft's term, otherwise 0. */
  tag: number;
  /** Its block time, Unix milliseconds. */
  timeMs: number;
};

/** A finished transaction in a list. */
export type ListedTransaction = {
  /** The group whose block decided it: the coordinator, for a cross-shard transaction. */
  group: GroupId;
  /** That block's height. */
  height: number;
  /** The index of its receipt in the block, from 0. */
  index: number;
  /** The reason if it failed or was aborted. */
  reason?: string | null;
  /** The account's role, if the list is for one account. */
  role?: AccountRole | null;
  /** Whether this node has that block's seal. */
  sealed: boolean;
  /** The signing account. */
  signer: Account;
  /** The outcome: committed, failed or aborted. */
  status: TransactionState;
  /** That block's time. */
  timeMs: number;
  /** Its id. */
  txId: TxId;
};

/** A lock's mode, which determines the access that other transactions have until the decision. */
export type LockMode = "read" | "write" | "add";

/** A group's locks, grouped by transaction: the result of `shard_locks`. */
export type LockPage = {
  /** One item per transaction and key. */
  items: LockView[];
  /** The cursor for the next page; null on the last page. Locks may change between pages. */
  nextCursor: string | null;
};

/** A key locked by a cross-shard transaction. */
export type LockView = {
  /** The amount that an add reserves, as a decimal number; negative for a subtraction. */
  delta?: string | null;
  /** The key's encoding, if it could not be represented in the requested one. */
  encoding?: Encoding | null;
  /** The key. */
  key: Bytes;
  /** The lock's mode. */
  mode: LockMode;
  /**
   * Under three-phase commit: `prepared`, `precommitted` or `appealed`. A coordinator has none before its precommit.
   */
  phase?: Phase | null;
  /** The height at which the transaction started in this group. */
  sinceHeight: number;
  /** The transaction. */
  txId: TxId;
};

/** A key that another transaction has locked or claimed. */
export type LockedKeyView = {
  /** The key's encoding, if it could not be represented in the requested one. */
  encoding?: Encoding | null;
  /** The group that owns the key. */
  group: GroupId;
  /** The key. */
  key: Bytes;
  /** The transaction that holds the lock, or that has claimed the key because it has waited longer. */
  txId: TxId;
};

/**
 * Identifies one incarnation of a validator's consensus log in a group. An epoch lists a log ID for each member, and a
 * member votes only if its own ID matches. A node that loses its log generates a new ID, so it cannot contradict votes
 * that it has forgotten.
 */
export type LogId = Hash;

/** Values at several keys: the result of `state_getMany`. */
export type ManyValues = {
  /** The block read in each group. A strict read has only that of the first key's shard. */
  at: ReadPoint[];
  /**
   * For a strict read, the block read in each shard. The values also include the cross-shard transactions that were
   * committed by then, and that a later block applies. Absent if the read fell back to a transaction.
   */
  heights?: ReadPoint[];
  /** The values, in the order of the requested keys. */
  items: ScanItem[];
  /** Set on a plain read if the node is out of touch with a quorum: the result may be stale, or lost in a recovery. */
  outOfTouch?: boolean;
};

/** The validators and each group's epoch: the result of `chain_getMembership`. */
export type MembershipView = {
  /** The accounts that approve changes: the operators or, if there are none, all validators by their keys. */
  authority: Operators;
  /** The block. */
  blockId: BlockId;
  /** The followers that a permissioned network admits. */
  followers: NodeId[];
  /** The group. */
  group: GroupId;
  /** Every group, starting with the root group. */
  groups: GroupMembership[];
  /** The block's height. */
  height: number;
  /** The public validator keys that it holds: two during a rotation. Releases before protocol version 6 omit this. */
  keys?: Hash[] | null;
  /** The node that answers. */
  nodeId: NodeId;
  /** The later of its clock and the root group's block time, in Unix milliseconds. */
  nowMs?: number | null;
  /** The protocol version that operators have chosen. Each group adopts it with its next epoch. */
  protocol: number;
  /** Whether only allowed accounts may sign transactions. */
  restrictedSigners: boolean;
  /**
   * The recoveries in its sealed chain of the root group, oldest first. Releases before protocol version 6 omit this.
   */
  rootRecoveries?: RootRecovery[] | null;
  /** The encoded roster: the validators, engines and members that operators want. */
  roster: HexBytes;
  /** The validators, including those that are joining or leaving. */
  validators: ValidatorEntry[];
  /** The configuration version. */
  version: number;
};

/** The mempools of this node: the result of `mempool_status`. */
export type MempoolStatus = {
  /** One item per group, or only the requested group. */
  items: MempoolView[];
};

/** The mempool of one group. */
export type MempoolView = {
  /** Their total size in bytes. */
  bytes: number;
  /** The group. */
  group: GroupId;
  /** The maximum total size in bytes. */
  maxBytes: number;
  /** The maximum number of transactions. */
  maxTransactions: number;
  /** The number of waiting transactions. */
  transactions: number;
};

/** The result of `shard_listMoves`. */
export type MoveList = {
  /** All unfinished moves and the latest finished ones, by ascending id. */
  items: MoveView[];
  /** The version of the slot map, which rises by one with each move that changes it. */
  mapVersion: number;
  /** The number of the next shard to be added. */
  nextGroup: GroupId;
  /** The account that may move slots without approvals, if there is one. */
  rebalancer?: RebalancerView | null;
  /** The shards that are not simply active, including the retired ones, in ascending order. */
  shards: ShardChange[];
};

/**
 * The stage of a move. A node that does not host the source reports `copying` for `waiting`, `draining` and `frozen`.
 */
export type MoveState = "planned" | "copying" | "waiting" | "draining" | "frozen" | "cleaning" | "done" | "cancelling" | "cancelled";

/** A move of slots from one shard to another. */
export type MoveView = {
  /** In the stage `waiting`: the block time from which the source drains the slots. */
  drainAtMs?: number | null;
  /** The move's number, from 1. */
  id: number;
  /** Why the move does not advance and what helps, if this node can tell. */
  obstacle?: string | null;
  /** The number of entries sent, including changes. Present while this node's replica of the source sends. */
  sentEntries?: number | null;
  /** The slots, as ranges in order. */
  slots: SlotRange[];
  /** The shard that gives up the slots. */
  source: GroupId;
  /** How far it has come. */
  stage: MoveState;
  /** The shard that receives them. */
  target: GroupId;
};

/** This node's network information: the result of `net_info`. */
export type NetInfo = {
  /** The listening addresses. */
  listen: string[];
  /** Its network identity. */
  nodeId: NodeId;
  /** The number of connected peers. */
  peers: number;
  /** Whether only listed nodes may connect. */
  permissioned: boolean;
  /** The number of connected peers that are validators. */
  validators: number;
};

/** The ed25519 public key of a node's network identity. */
export type NodeId = string;

/** The node's status: the result of `node_status`. */
export type NodeStatus = {
  /** The chain id. */
  chain: ChainId;
  /** Whether genesis allows fault injection and development accounts. */
  devnet: boolean;
  /** Every group that the node hosts. */
  groups: GroupStatus[];
  /** The ID of a local network's run, which a revert or a reset changes. */
  incarnation?: string | null;
  /** The name in its configuration or, for a validator, in genesis. */
  name?: string | null;
  /** Its network identity. */
  nodeId: NodeId;
  /** The number of connected peers. */
  peers: number;
  /** Whether transactions can be expected to commit here. */
  ready: boolean;
  /** The reasons if it is not ready: `SYNCING`, `NO_QUORUM`, ... */
  reasons: string[];
  /** Its index among the validators, if it is one. */
  validator: ValidatorIndex | null;
  /** The release version. */
  version: string;
};

/** One notification of a subscription. */
export type Notification = {
  /** The sequence number within the subscription: 1, 2, 3, ... */
  seq: number;
} & (Last | BlockNews);

/** One notification of a subscription. */
export type Notification2 = {
  /** The sequence number within the subscription: 1, 2, 3, ... */
  seq: number;
} & (Last | TransactionNews);

/** One notification of a subscription. */
export type Notification3 = {
  /** The sequence number within the subscription: 1, 2, 3, ... */
  seq: number;
} & (Last | StateNews);

/** One notification of a subscription. */
export type Notification4 = {
  /** The sequence number within the subscription: 1, 2, 3, ... */
  seq: number;
} & (Last | ConsensusNews);

/** One notification of a subscription. */
export type Notification5 = {
  /** The sequence number within the subscription: 1, 2, 3, ... */
  seq: number;
} & (Last | EventNews);

/** The accounts that may change the configuration together. */
export type Operators = {
  /** The operators' accounts. */
  accounts: Account[];
  /** The number of operators who must approve the same change before it takes effect. */
  threshold: number;
};

/** The sort order of a list. */
export type Order = "asc" | "desc";

/** Parameters shared by all validators. */
export type Parameters = {
  /** The initial view timeout, in milliseconds. */
  baseTimeoutMs: number;
  /** The minimum interval between blocks, in milliseconds. */
  blockTimeMs: number;
  /**
   * The interval at which an idle group produces an empty block, in milliseconds. These blocks are due at multiples of
   * the interval.
   */
  idleIntervalMs: number;
  /**
   * The maximum total size of a block's transactions, in bytes. Transactions in a batch that the block references by
   * digest count at half their size.
   */
  maxBlockBytes: number;
  /** The maximum lead of a block's time over a voter's clock, in milliseconds. */
  maxDriftMs: number;
  /** The maximum view timeout, in milliseconds. */
  maxTimeoutMs: number;
  /** The maximum time between block time and a transaction's expiry, in milliseconds. */
  maxTxLifetimeMs: number;
  /**
   * The time after which a cross-shard transaction is aborted if a participant has not voted, in milliseconds of the
   * coordinator's block time.
   */
  prepareTimeoutMs: number;
  /** The prepare timeout for read-only transactions, in milliseconds. */
  readTimeoutMs: number;
};

/** The connected peers: the result of `net_peers`. */
export type PeerList = {
  /** One item per peer. */
  items: PeerView[];
};

/** One connected peer. */
export type PeerView = {
  /** Its address; null if unknown. */
  address: string | null;
  /** The side that opened the connection; null if unknown. */
  direction: Direction | null;
  /** Its name, if genesis lists it. */
  name?: string | null;
  /** Its network identity. */
  nodeId: NodeId;
  /** The latest round-trip time, in microseconds. */
  roundTripUs?: number | null;
  /**
   * The failure detector's phi, from 0 to 99: a live peer leaves pings unanswered for this long with a probability of
   * at most 10^-phi.
   */
  suspicion?: number | null;
  /** Its index among the validators, if it is one. */
  validator: ValidatorIndex | null;
  /** The version that it reports, at most 64 printable characters. */
  version?: string | null;
};

/** A phase of a cross-shard commit in one group. The coordinator is the group that owns the transaction's first key. */
export type Phase = "pending" | "committed" | "failed" | "aborted" | "asked" | "prepared" | "refused" | "applied" | "released" | "precommitted" | "appealed";

/** The phase of a cross-shard transaction in one group. */
export type PhaseView = {
  /** The group. */
  group: GroupId;
  /** The height of the block that entered the phase; null if there is none yet, or if the group has forgotten it. */
  height: number | null;
  /** The latest phase. */
  phase: Phase;
};

/** A position in a chain, from which a subscription can resume. */
export type Position = {
  /**
   * The generation of the last block that was read, as opaque text. Without it, a node cannot tell whether a recovery
   * has abandoned the position.
   */
  generation?: string | null;
  /** The group. */
  group: GroupId;
  /** The first block whose events have not all been sent. */
  height: number;
  /**
   * The number of that block's events already sent. Values from 2147483648 are markers that the node defines;
   * 4294967295 is the end of a retired shard.
   */
  index?: number;
};

/** The bytes to sign: the result of `tx_prepare`. */
export type PreparedView = {
  /** The same transaction as bytes. Append the signature to submit it. Nodes up to release 0.1.2 omit it. */
  encoded: Hex;
  /** The exact bytes to sign with ed25519. */
  signingBytes: Hex;
  /**
   * The completed transaction, with its `encoding` and the signer's address. Add `signature` to submit it. Nodes up to
   * release 0.1.2 omit it.
   */
  transaction: UnsignedTransaction;
  /** The id: the SHA-256 of those bytes. */
  txId: TxId;
};

/** The subscription's positions after all earlier notifications. */
export type Progress = {
  /** The value of `from` that resumes here. */
  positions: Position[];
  type: "progress";
};

/** A proof that can be verified offline with only the genesis file. */
export type ProofView = {
  /** The proof. */
  bytes: Hex;
  /** The encoding of the keys and values that accompany the proof. */
  encoding: Encoding;
  /** The format of the bytes. */
  format: string;
  /**
   * For an outcome, the indexes of the provisional reads. They are shown as sealed, so their `version` and
   * `expiresAtMs` must not be used in a check. This list is not proved.
   */
  provisionalReads?: number[];
};

/** An ed25519 public key. */
export type PublicKey = string;

/** The result of `contract_query`. It has either `output` and `fuelUsed`, or `failedCall`. */
export type QueryView = {
  /** The block. */
  blockId: BlockId;
  /** The encoding of the output, if it could not be represented in the requested one. */
  encoding?: Encoding | null;
  /** Its failure. */
  failedCall?: FailedCall | null;
  /** The fuel that it used. */
  fuelUsed?: number | null;
  /** The group. */
  group: GroupId;
  /** The block's height. */
  height: number;
  /** Set if the node is out of touch with a quorum: the result may be stale, or lost in a recovery. */
  outOfTouch?: boolean;
  /** The method's output. */
  output?: Bytes | null;
};

/** The group and block at which a read was made. */
export type ReadPoint = {
  /** The block. */
  blockId: BlockId;
  /** The group. */
  group: GroupId;
  /** The block's height. */
  height: number;
};

/** The result of a get. */
export type ReadView = {
  /** The encoding of the key and value, if they could not be represented in the requested one. */
  encoding?: Encoding | null;
  /** The block time from which the key is absent, if it has a TTL. */
  expiresAtMs?: number | null;
  /** The key. */
  key: Bytes;
  /**
   * True if `version` and `expiresAtMs` are unconfirmed, and must not be used in a check. A participant of a
   * cross-shard transaction assigns them to the keys that it writes only when it applies the commit.
   */
  provisional?: boolean | null;
  /** The value's type; null if the key is absent. */
  type: ValueType | null;
  /** The value: bytes, a list of bytes, or a decimal string; null if the key is absent. */
  value: ValueForms | null;
  /** The version of the last write; 0 if the key was absent. */
  version: Decimal;
};

/** The permission to move slots without approvals. */
export type RebalancerView = {
  /** The account. */
  account: Account;
  /** The minimum time between two plans. */
  intervalSeconds: number;
  /** The maximum number of slots in one plan. */
  maxSlots: number;
  /** The block time from which the next plan may start. */
  nextAtMs: number;
};

/** A new epoch that operators impose on a group that has lost its quorum and so cannot end its current epoch. */
export type Recovery = {
  /** The ID of that block. */
  blockId: BlockId;
  /** Its engine. */
  engine: EngineKind;
  /** The new epoch. */
  epoch: Epoch;
  /** The group. */
  group: GroupId;
  /** The height of the last block that is kept, which must be sealed. */
  height: number;
  /** The new members, by ascending place. */
  members: Survivor[];
};

/** The result of `chain_recover`. */
export type RecoveryAccepted = {
  /** The epoch of the root group that the node now enters. */
  epoch: Epoch;
};

/** The epochs of a shard that ended before a checkpoint. */
export type RetiredEpochs = {
  /** The shard. */
  group: GroupId;
  /** The last of these epochs. */
  through: Epoch;
};

/** A recovery of the root group. */
export type RootRecovery = {
  /** The hash of its plan, which differs even between recoveries from one snapshot. */
  hash: Hash;
  /** The height of the last block that it kept. */
  height: number;
};

/** One key with its value, in a list. */
export type ScanItem = {
  /** The encoding of the key and value, if they could not be represented in the requested one. */
  encoding?: Encoding | null;
  /** The block time from which the key is absent, if it has a TTL. */
  expiresAtMs?: number | null;
  /** The key. */
  key: Bytes;
  /**
   * Set in a consistent scan on a counter or balance whose value was never stored, because concurrent adds were applied
   * in another order. The value is exact, but the version passes no check.
   */
  provisional?: boolean;
  /** The value's type; null if the key is absent. */
  type: ValueType | null;
  /** The value: bytes, a list of bytes, or a decimal string; null if the key is absent. */
  value: ValueForms | null;
  /** The version of the last write; 0 if the key is absent. */
  version: Decimal;
};

/** An ordered range of keys: the result of `state_scan`. */
export type ScanPage = {
  /** The block. */
  blockId: BlockId;
  /** The group. */
  group: GroupId;
  /** The block's height. */
  height: number;
  /** Keys and their values, in the requested order. */
  items: ScanItem[];
  /** The cursor for the next page; null on the last page. */
  nextCursor: string | null;
  /** Set on a plain read if the node is out of touch with a quorum: the result may be stale, or lost in a recovery. */
  outOfTouch?: boolean;
  /**
   * For a consistent scan, the position after its view in each shard, the same on every page. A subscription from there
   * misses no change.
   */
  positions?: Position[];
};

/** A quorum's signatures on a block's result: the result of `chain_getSeal`. */
export type SealView = {
  /** The block. */
  blockId: BlockId;
  /** The seal in its wire format, for offline verification. */
  encoded: Hex;
  /** The epoch. */
  epoch: Epoch;
  /** The group. */
  group: GroupId;
  /** The block's height. */
  height: number;
  /** The next epoch's record, if the block ends its epoch. */
  nextEpoch: Hash | null;
  /** The root of the block's messages to other groups. */
  outboxRoot: Hash;
  /** The receipts root. */
  receiptsRoot: Hash;
  /** Their signatures, in the same order, `0x` hex. */
  signatures: string[];
  /** The signers' committee indexes, in ascending order. */
  signers: ValidatorIndex[];
  /** The state root after the block. */
  stateRoot: Hash;
};

/** A shard that is being added or drained, or is retired. */
export type ShardChange = {
  /** The shard. */
  group: GroupId;
  /** Why it does not advance and what helps, if this node can tell. */
  obstacle?: string | null;
  /** Its stage. */
  stage: ShardState;
};

/** The shards: the result of `shard_list`. */
export type ShardList = {
  /** One item per shard, in ascending order. */
  items: ShardView[];
};

/** The stage of a shard that is not simply active. */
export type ShardState = "starting" | "draining" | "leaving" | "retired";

/** A shard: a group that owns keys. */
export type ShardView = {
  /** Its engine. */
  engine: EngineKind;
  /** The fault model. */
  faults: FaultModel;
  /** The group. */
  group: GroupId;
  /** The configuration version that set the group's current parameters; absent if this node does not host the group. */
  parametersVersion?: number | null;
  /** The slots it owns, as ranges in order. */
  slots: SlotRange[];
};

/** A signed 128-bit integer as a decimal string. */
export type SignedDecimal = string;

/** A signed message, which anyone can verify with the signer's key. */
export type SignedMessageView = {
  /** The exact signed bytes, including the domain separator. */
  message: Hex;
  /** The 64-byte ed25519 signature, valid under ZIP-215. */
  signature: Hex;
};

/** A transaction with its signature. */
export type SignedTransactionJson = {
  /** The chain id. */
  chain: ChainId;
  /** Preconditions. If one fails, the transaction has no effect. */
  checks?: TransactionCheck[];
  /**
   * The encoding of its keys and values, overriding the request's. A node uses hex for all of them if any can't be
   * represented in the requested encoding.
   */
  encoding?: Encoding | null;
  /** The expiry, compared with block time. */
  expiresAtMs: number;
  /** The operations, in order. */
  ops?: TransactionOp[];
  /** Any number below 2^64, to distinguish otherwise identical transactions. */
  salt: Decimal;
  /** The signer's ed25519 signature of the signing bytes. */
  signature: Hex;
  /** The signing account: witan1..., or its public key as 64 hex digits, with or without 0x. */
  signer: string;
};

/** Why a member gets no signatures from its remote signer. */
export type SignerFault = "unavailable" | "refusing";

/** A page of the accounts that are allowed or have a quota: the result of `chain_listSigners`. */
export type SignerPage = {
  /** The accounts, in ascending order of their keys. */
  items: SignerView[];
  /** The cursor of the next page, if there is one. */
  nextCursor: string | null;
  /** The bytes per shard and minute that all accounts share which are not allowed. Absent if there is no limit. */
  openBudget?: number | null;
  /** Whether only allowed accounts may sign transactions. */
  restricted: boolean;
};

/** An account's permission and quota. */
export type SignerView = {
  /** The account. */
  account: Account;
  /** Whether it may sign while signers are restricted. */
  allowed: boolean;
  /** Its limit of transactions per shard and minute, if it has one. */
  perMinute: number | null;
};

/** The predicted outcome of a transaction. */
export type SimulatedState = "committed" | "failed" | "aborted" | "deferred" | "repeated";

/** A transaction's predicted outcome if nothing else executes first: the result of `tx_simulate`. */
export type SimulationView = {
  /** The block of each group on whose state the simulation ran. These blocks are not a consistent snapshot. */
  at: ReadPoint[];
  /** The keys that other transactions have locked or claimed. */
  locked?: LockedKeyView[];
  /**
   * The predicted result. A deferred transaction reports `LOCKED` or `NO_ROOM`. The versions of its own writes are
   * placeholders.
   */
  result: TransactionResult;
  /** The predicted outcome. */
  status: SimulatedState;
  /** Its id. */
  txId: TxId;
  /** The predicted writes, by group and then in key order. */
  writes: WriteView[];
};

/** A range of slots and the shard that is to own it. */
export type SlotAssignment = {
  /** The first slot. */
  first: number;
  /** The last slot, inclusive. */
  last: number;
  /** The new owner. */
  to: GroupId;
};

/** The result of `shard_getLoad`. Each list has one number for each slot. */
export type SlotLoad = {
  /**
   * The size of these keys and their entries. For a shard with over 50,000 keys it is estimated from the first 50,000.
   */
  bytes: number[];
  /** The most used keys, busiest first. */
  hotKeys: HotKey[];
  /** The number of keys in the slots that the shard holds; 0 for the others. */
  keys: number[];
  /** Key accesses per minute by the transactions that the shard admitted, including their keys in other shards. */
  load: number[];
  /** The time over which the load was measured. */
  windowMs: number;
};

/** A contiguous range of slots. */
export type SlotRange = {
  /** The first slot. */
  first: number;
  /** The last slot, inclusive. */
  last: number;
};

/** The contents of a slot: the result of `state_getSlot`. */
export type SlotView = {
  /** The block. */
  blockId: BlockId;
  /** The group. */
  group: GroupId;
  /** The block's height. */
  height: number;
  /** Every key in the slot with its value, in ascending order. */
  items: ScanItem[];
  /** Set on a plain read if the node is out of touch with a quorum: the result may be stale, or lost in a recovery. */
  outOfTouch?: boolean;
  /** The proof, if requested. */
  proof?: ProofView | null;
  /** The slot. */
  slot: number;
};

/** A node's part in a group. */
export type Standing = "follower" | "joining" | "starting" | "voting" | "lost" | "rejoining";

/** A key's state after a block. Several writes in one block are reported as one change. */
export type StateChange = {
  /** The block. */
  blockId: BlockId;
  /** The encoding of the key and value, if they could not be represented in the requested one. */
  encoding?: Encoding | null;
  /** True if the key is gone because its TTL ended. */
  expired?: boolean | null;
  /** The block time from which the key is absent, if it has a TTL. */
  expiresAtMs?: number | null;
  /** The generation of `next`. Sent only with the parameter `progress`. */
  generation?: string | null;
  /** The group. */
  group: GroupId;
  /** The block's height. */
  height: number;
  /** The key. */
  key: Bytes;
  /** The value of `from` that resumes after this event. */
  next: Position;
  /** What the key stored before the block, even if that had expired; only if requested. */
  previous?: ScanItem | null;
  /** The new value; null if the block deleted the key. */
  value: ValueForms | null;
  /** The value's type; null if the block deleted the key. */
  valueType: ValueType | null;
  /** The new version; 0 if the block deleted the key. */
  version: Decimal;
};

/** An event of `state_subscribe`. */
export type StateNews = {
  type: "change";
} & StateChange;

/** A stage of state sync. */
export type StateSyncPhase = "blocked" | "waiting" | "preparing" | "downloading" | "installing";

/** The progress of fetching a snapshot from peers. */
export type StateSyncView = {
  /** The bytes fetched in this attempt, since the node started. */
  bytes: number;
  /** The snapshot's height, once it is chosen. */
  height: number | null;
  /** The number of keys that are fetched and verified. */
  keys: number;
  /** The stage. */
  phase: StateSyncPhase;
  /** The number of peers that serve the snapshot. */
  sources: number;
  /** The number of keys in the snapshot, according to a peer. */
  totalKeys: number;
};

/** The value at a key: the result of `state_get`. */
export type StateValue = {
  /** The block. */
  blockId: BlockId;
  /** The encoding of the key and value, if they could not be represented in the requested one. */
  encoding?: Encoding | null;
  /** The block time from which the key is absent, if it has a TTL. */
  expiresAtMs?: number | null;
  /** The group. */
  group: GroupId;
  /** The block's height. */
  height: number;
  /** The requested key. */
  key: Bytes;
  /** Set on a plain read if the node is out of touch with a quorum: the result may be stale, or lost in a recovery. */
  outOfTouch?: boolean;
  /** The proof, if requested. */
  proof?: ProofView | null;
  /** The value's type; null if the key is absent. */
  type: ValueType | null;
  /** The value: bytes, a list of bytes, or a decimal string; null if the key is absent. */
  value: ValueForms | null;
  /** The version of the last write; 0 if the key is absent. */
  version: Decimal;
};

/** A member of a recovered group. */
export type Survivor = {
  /** The log with which it votes. */
  log: LogId;
  /** Its index among all validators. */
  place: ValidatorIndex;
  /** Its name and keys. */
  validator: GenesisValidator;
};

/** An account in a list. */
export type TextAccount = Account;

/** A transaction id in a list. */
export type TextId = TxId;

/** A precondition of a transaction. */
export type TransactionCheck = {
  check: "absent";
  /** The key. */
  key: Bytes;
} | {
  check: "exists";
  /** The key. */
  key: Bytes;
} | {
  check: "value";
  /** The key. */
  key: Bytes;
  /** The bytes. */
  value: Bytes;
} | {
  check: "version";
  /** The key. */
  key: Bytes;
  /** The version. */
  version: Decimal;
} | {
  /** The account. */
  account: Account;
  /** The amount, below 2^128. */
  atLeast: Decimal;
  check: "balance";
} | {
  /** The bound, inclusive. */
  bound: SignedDecimal;
  check: "atLeast";
  /** The key. */
  key: Bytes;
} | {
  /** The bound, inclusive. */
  bound: SignedDecimal;
  check: "atMost";
  /** The key. */
  key: Bytes;
} | {
  check: "threePhase";
};

/** A transaction without its signature, which may also omit chain, salt and expiresAtMs. */
export type TransactionDraft = {
  /** The chain id. */
  chain?: ChainId;
  /** Preconditions. If one fails, the transaction has no effect. */
  checks?: TransactionCheck[];
  /**
   * The encoding of its keys and values, overriding the request's. A node uses hex for all of them if any can't be
   * represented in the requested encoding.
   */
  encoding?: Encoding | null;
  /** The expiry, compared with block time. */
  expiresAtMs?: number;
  /** The operations, in order. */
  ops?: TransactionOp[];
  /** Any number below 2^64, to distinguish otherwise identical transactions. */
  salt?: Decimal;
  /** The signing account: witan1..., or its public key as 64 hex digits, with or without 0x. */
  signer: string;
};

/** An event of `tx_subscribe`. */
export type TransactionNews = {
  type: "status";
} & TxStatusView | {
  type: "tx";
} & AccountTransaction;

/** An operation of a transaction. */
export type TransactionOp = {
  /** The key. */
  key: Bytes;
  op: "put";
  /** The lifetime in milliseconds of block time, at most 3,650 days. */
  ttlMs?: number;
  /** The value. */
  value: Bytes;
} | {
  /** The key. */
  key: Bytes;
  op: "delete";
} | {
  /** The key. */
  key: Bytes;
  op: "append";
  /** The item. */
  value: Bytes;
} | {
  /** The amount to add, from -2^127 to 2^127 - 1. A negative amount subtracts. */
  delta: SignedDecimal;
  /** The key. */
  key: Bytes;
  /** The highest permitted result; beyond it the transaction fails with `OUT_OF_BOUNDS`. */
  max?: SignedDecimal;
  /** The lowest permitted result; beyond it the transaction fails with `OUT_OF_BOUNDS`. */
  min?: SignedDecimal;
  op: "add";
} | {
  /** The amount, below 2^128. */
  amount: Decimal;
  op: "transfer";
  /** The recipient. */
  to: Account;
} | {
  /** The key. */
  key: Bytes;
  op: "get";
} | {
  /** The complete change. */
  change: ChangeView;
  op: "approve";
} | {
  /** The key. */
  key: Bytes;
  op: "renew";
  /** The lifetime in milliseconds of block time, at most 3,650 days. */
  ttlMs: number;
} | {
  /** The account that may upgrade it. Without one, the code is final. */
  admin?: Account | null;
  /** The WebAssembly module, at most 120 KiB, as 0x hex whatever the encoding. */
  code: Hex;
  /** The fuel limit. A transaction has at most 5,000,000 in all. */
  fuel: number;
  /** The input of `_init`, at most 64 KiB. Default: empty. */
  input?: Bytes | null;
  op: "deploy";
  /** Any number below 2^64, to distinguish the signer's contracts. */
  salt: Decimal;
} | {
  /** The admin after the upgrade. Null makes the code final. */
  admin: Account | null;
  /** The WebAssembly module, at most 120 KiB, as 0x hex whatever the encoding. */
  code: Hex;
  /** The contract. */
  contract: Account;
  /** The fuel limit. A transaction has at most 5,000,000 in all. */
  fuel: number;
  /** The input of `_migrate`, at most 64 KiB. Default: empty. */
  input?: Bytes | null;
  op: "upgrade";
} | {
  /** The contract. */
  contract: Account;
  /** The amount that the signer pays to the contract. Default: 0. */
  deposit?: Decimal | null;
  /** The fuel limit. A transaction has at most 5,000,000 in all. */
  fuel: number;
  /** The input of the method, at most 64 KiB. Default: empty. */
  input?: Bytes | null;
  /** The method. */
  method: string;
  op: "call";
  /** The amount that the method must pay to the signer. Default: 0. */
  withdraw?: Decimal | null;
} | {
  /** A counter. */
  count?: SignedDecimal | null;
  /** A list, oldest item first. */
  items?: Bytes[] | null;
  /** The key: neither a balance, nor a contract's descriptor or code. */
  key: Bytes;
  op: "force";
  /** The lifetime of `value` in milliseconds of block time. Default: unlimited. */
  ttlMs?: number | null;
  /** Bytes. */
  value?: Bytes | null;
} | {
  /** The admin. Null makes the code final. */
  admin: Account | null;
  /** The WebAssembly module, at most 120 KiB, as 0x hex whatever the encoding. */
  code: Hex;
  /** The contract, which need not exist. */
  contract: Account;
  op: "forceContract";
};

/** Transactions, newest first: the result of `tx_list`. */
export type TransactionPage = {
  /** The latest block of each group that the list covers; the same on every page. */
  at: ReadPoint[];
  /** The transactions, merged by block time if they come from several groups. */
  items: ListedTransaction[];
  /** The cursor for the next page; null on the last page. */
  nextCursor: string | null;
};

/** The result of a transaction. */
export type TransactionResult = {
  /** The results of its deploys, upgrades and calls, in order. */
  calls?: CallView[];
  /** With `CALL_FAILED`: the contract op that failed, and why. */
  failedCall?: FailedCall | null;
  /** With `CHECK_FAILED` and several checks: the index of one that failed, from 0. Needs protocol version 5. */
  failedCheck?: number | null;
  /** The results of its gets, in order. Each contract op adds one of `@/result/{ADDRESS}`, which `calls` decodes. */
  reads?: ReadView[];
  /** The reason if it failed or was aborted: `CHECK_FAILED`, `INSUFFICIENT_BALANCE`, `CONFLICT`, ... */
  reason?: string | null;
};

/** The stage or outcome of a transaction. */
export type TransactionState = "unknown" | "accepted" | "pending" | "committed" | "failed" | "aborted" | "expired";

/** A transaction id: the hash of its signing bytes. */
export type TxId = string;

/** A transaction's status: the result of `tx_get` and `tx_submit`. */
export type TxStatusView = {
  /**
   * Whether it has finished in every group that it touches, as executed by this node, so that any effect is visible in
   * all of them.
   */
  applied: boolean;
  /** The group whose block decided it. */
  group?: GroupId | null;
  /** That block's height. */
  height?: number | null;
  /** For a cross-shard transaction, its phase in each group, the coordinator first. */
  phases?: PhaseView[];
  /** The proof of its outcome in every group that it touches, if requested. */
  proof?: ProofView | null;
  /** The result, once the transaction is executed or aborted. */
  result?: TransactionResult | null;
  /** Whether this node has that block's seal, which makes the outcome provable. */
  sealed: boolean;
  /** The transaction's status. */
  status: TransactionState;
  /** Its id. */
  txId: TxId;
  /**
   * The outcome of a three-phase transaction, while it is known only from another group than its coordinator. There is
   * then no `height`, and a commit with gets or contract ops stays `pending` until its results are known.
   */
  witness?: WitnessView | null;
};

/** A transaction without its signature. */
export type UnsignedTransaction = {
  /** The chain id. */
  chain: ChainId;
  /** Preconditions. If one fails, the transaction has no effect. */
  checks?: TransactionCheck[];
  /**
   * The encoding of its keys and values, overriding the request's. A node uses hex for all of them if any can't be
   * represented in the requested encoding.
   */
  encoding?: Encoding | null;
  /** The expiry, compared with block time. */
  expiresAtMs: number;
  /** The operations, in order. */
  ops?: TransactionOp[];
  /** Any number below 2^64, to distinguish otherwise identical transactions. */
  salt: Decimal;
  /** The signing account: witan1..., or its public key as 64 hex digits, with or without 0x. */
  signer: string;
};

/** One validator. */
export type ValidatorEntry = {
  /** Whether it is this node or connected to it. */
  connected: boolean;
  /** The groups in whose latest epoch it is a member. */
  groups: GroupId[];
  /** Its index among all validators. A replacement has the index of the validator that it replaces. */
  place: ValidatorIndex;
  /** Whether its membership is changing. */
  state: ValidatorState;
  /** The newest protocol version that it supports, if it is connected. */
  supportedProtocol: number | null;
  /** Its name and keys. */
  validator: GenesisValidator;
  /** Whether it votes in the root group, as far as this node sees. */
  votes: boolean;
};

/** A validator's index in its group's committee. */
export type ValidatorIndex = number;

/** A group's validator set: the result of `consensus_validators`. */
export type ValidatorSetView = {
  /** The block. */
  blockId: BlockId;
  /** The epoch. */
  epoch: Epoch;
  /** The fault model. */
  faults: FaultModel;
  /** The group. */
  group: GroupId;
  /** The block's height. */
  height: number;
  /** The maximum number of faulty members that the group tolerates. */
  maxFaulty: number;
  /** The quorum size. */
  quorum: number;
  /** The members, in committee order. */
  validators: ValidatorView[];
};

/** The stage of a validator's membership. */
export type ValidatorState = "active" | "joining" | "leaving";

/** One validator. */
export type ValidatorView = {
  /** Whether it is connected to this node, or is this node. */
  connected: boolean;
  /** Its index in the committee. */
  index: ValidatorIndex;
  /** Its key for signing votes and seals, as `0x` hex. */
  key: Hash;
  /** Its name in genesis. */
  name: string;
  /** Its network identity. */
  nodeId: NodeId;
};

/** The JSON form of a value. */
export type ValueForms = string | Bytes[];

export type ValueType = "bytes" | "list" | "counter" | "balance";

/** The software version: the result of `node_version`. */
export type VersionView = {
  /** All supported engines. Absent means `engines`. */
  allEngines?: EngineKind[];
  /** The supported engines of protocol version 1, which every client can decode. */
  engines: EngineKind[];
  /** The newest supported protocol version. Absent means 1. */
  protocol?: number | null;
  /** The release version. */
  version: string;
};

/** The stage that a submission waits for. Each stage includes the earlier ones. */
export type Wait = "accepted" | "committed" | "sealed" | "applied";

/** A group that knows a three-phase transaction's outcome. */
export type WitnessView = {
  /** The root group, or a participant. */
  group: GroupId;
  /** The block in which it decided or applied the outcome. */
  height: number;
  /** `committed` or `aborted`. */
  outcome: TransactionState;
};

/** The result of `chain_listWriteRules`. */
export type WriteRuleList = {
  /** The protected prefixes, in ascending order. A key under one or more of them needs a grant on one of those. */
  items: WriteRuleView[];
};

/** A protected prefix. */
export type WriteRuleView = {
  /** The prefix's encoding, if it could not be represented in the requested one. */
  encoding?: Encoding | null;
  /** The prefix. */
  prefix: Bytes;
  /** The accounts that may write under it. */
  writers: TextAccount[];
};

/** A key that a transaction would change. */
export type WriteView = {
  /** The encoding of the key and value, if they could not be represented in the requested one. */
  encoding?: Encoding | null;
  /** The block time from which the key is absent, if it has a TTL. */
  expiresAtMs?: number | null;
  /** The group that owns it. */
  group: GroupId;
  /** The key. */
  key: Bytes;
  /** The value's type; null if the key is absent. */
  type: ValueType | null;
  /** The value: bytes, a list of bytes, or a decimal string; null if the key is absent. */
  value: ValueForms | null;
};

/** Every method: its parameters, by name, and what it answers. */
export interface Methods {
  /** Returns the OpenRPC document that describes every method. */
  "rpc.discover": {
    params: {};
    result: unknown;
  };
  /** Returns the node's identity and readiness, and each group's height, roots and view. */
  node_status: {
    params: {};
    result: NodeStatus;
  };
  /** Returns liveness and readiness, as reported by /livez and /readyz. */
  node_health: {
    params: {};
    result: Health;
  };
  /** Diagnoses the node: reports its progress, or why it has stalled and how to fix that. */
  node_explain: {
    params: {};
    result: Explanation;
  };
  /** Returns the software version. */
  node_version: {
    params: {};
    result: VersionView;
  };
  /** Returns the network's genesis and chain id. */
  chain_getGenesis: {
    params: {};
    result: GenesisView;
  };
  /** Returns the on-chain configuration and the operators' pending approvals. */
  chain_getConfiguration: {
    params: {};
    result: ConfigurationView;
  };
  /** Returns one block. */
  chain_getBlock: {
    params: {
      /** The group that the block belongs to. */
      group: GroupId;
      /** The block to return. Default: latest. */
      at?: "latest" | "sealed" | number;
      /** The level of transaction detail. Default: none. */
      txs?: "none" | "ids" | "full" | boolean;
      /** The encoding of keys and values in full transactions. Default: hex. */
      encoding?: Encoding;
    };
    result: BlockView;
  };
  /** Lists the blocks of one group, without their transactions. */
  chain_listBlocks: {
    params: {
      /** The group. */
      group: GroupId;
      /**
       * The first height. Default: the latest if descending, 0 if ascending. With a cursor, omit it or repeat the first
       * page's value.
       */
      from?: number;
      /** The sort order. Default: descending. */
      order?: Order;
      /** The page size, at most 1000. Default: 100. */
      limit?: number;
      /** The nextCursor of the previous page. */
      cursor?: string;
    };
    result: BlockPage;
  };
  /** Returns a block's seal: a quorum's signatures on its execution result. */
  chain_getSeal: {
    params: {
      /** The group. */
      group: GroupId;
      /** The block's height. */
      height: number;
    };
    result: SealView;
  };
  /** Returns a block's header and seal, with the root group's epoch changes, for offline verification. */
  chain_getLightBlock: {
    params: {
      /** The group. */
      group: GroupId;
      /** A sealed block. Default, and the meaning of latest: the latest sealed block. */
      at?: "latest" | "sealed" | number;
    };
    result: LightBlockView;
  };
  /** Returns a group's committee and engine in an epoch, as recorded by the root group. */
  chain_getEpoch: {
    params: {
      /** The group. */
      group: GroupId;
      /** The epoch, starting at 1. Default: the latest. */
      epoch?: number;
      /** Whether to include a proof for offline verification. */
      prove?: boolean;
    };
    result: EpochView;
  };
  /**
   * Returns the steps that lead from an epoch of the root group to later ones. A verifier that is more than 128 epochs
   * behind follows them before it verifies an epoch proof.
   */
  chain_getEpochLinks: {
    params: {
      /** The latest epoch of the root group that the verifier knows. */
      from: number;
    };
    result: EpochLinks;
  };
  /** Returns the validators, each group's latest epoch, and the changes under way. */
  chain_getMembership: {
    params: {};
    result: MembershipView;
  };
  /** Lists the accounts that are allowed to sign or have a quota. */
  chain_listSigners: {
    params: {
      /** The maximum number of accounts, up to 1000. Default: 100. */
      limit?: number;
      /** The nextCursor of the previous page. */
      cursor?: string;
    };
    result: SignerPage;
  };
  /** Lists the protected key prefixes, and the accounts that may write under each. */
  chain_listWriteRules: {
    params: {
      /** The encoding of the prefixes. Default: hex. */
      encoding?: Encoding;
    };
    result: WriteRuleList;
  };
  /**
   * Submits a recovery of a root group that has lost its quorum. The certificate carries the operators' signatures, and
   * the node passes it to its peers. `witan chain recover` makes it.
   */
  chain_recover: {
    params: {
      /** The encoded certificate, as 0x hex. */
      certificate: string;
    };
    result: RecoveryAccepted;
  };
  /**
   * Fails with ABANDONED if a recovery has discarded a block before one of these positions, and otherwise adds their
   * generations. The node need not host the groups or keep the blocks.
   */
  chain_checkPositions: {
    params: {
      /** At most 1,000 positions. */
      positions: Position[];
    };
    result: CheckedPositions;
  };
  /**
   * Completes an unsigned transaction, and returns the exact bytes to sign. A caller that signs them trusts this node
   * to have encoded the transaction that it was given.
   */
  tx_prepare: {
    params: {
      /**
       * signer and ops. The other fields default to this chain, a random salt, no checks, and an expiry after the
       * client libraries' lifetime: one minute with the default parameters.
       */
      unsigned: UnsignedTransaction | TransactionDraft;
      /** The encoding of the transaction's keys and values. Default: hex. */
      encoding?: Encoding;
    };
    result: PreparedView;
  };
  /**
   * Submits a signed transaction and waits until it reaches the requested stage. Resubmitting the same bytes returns
   * the same status, including `expired` if it expired while waiting. An unknown transaction that is already past its
   * expiry is rejected as `EXPIRED`.
   */
  tx_submit: {
    params: {
      /** The signed bytes, or the JSON form with its signature. */
      tx: Hex | SignedTransactionJson;
      /** The stage to wait for. Default: committed. */
      wait?: Wait;
      /** The timeout in milliseconds, at most 120000. Default: 10000. */
      timeoutMs?: number;
      /** The encoding of keys and values in the request and the result. Default: hex. */
      encoding?: Encoding;
    };
    result: TxStatusView;
  };
  /** Submits several signed transactions without waiting, and returns a separate result for each. */
  tx_submitBatch: {
    params: {
      /** The transactions, up to the node's batch limit (100 by default). */
      txs: (Hex | SignedTransactionJson)[];
      /** The encoding of keys and values in JSON transactions. Default: hex. */
      encoding?: Encoding;
    };
    result: BatchAnswer;
  };
  /** Returns a transaction's status. */
  tx_get: {
    params: {
      /** Its id. */
      txId: TxId;
      /** The encoding of keys and values in its reads. Default: hex. */
      encoding?: Encoding;
      /**
       * Whether to include a proof of its outcome in every group that it touches. The call fails if it is not yet
       * finished and sealed.
       */
      prove?: boolean;
    };
    result: TxStatusView;
  };
  /**
   * Lists finished transactions, newest first: all of them, or those that an account signed or was paid by. An
   * account's list fails with NOT_FOUND at blocks that the node wrote without `storage.index_signers`.
   */
  tx_list: {
    params: {
      /** The account, witan1... Default: all accounts. */
      account?: Account;
      /**
       * The group that decided them (the coordinator, for a cross-shard transaction). Default: all hosted groups,
       * merged by block time.
       */
      group?: GroupId;
      /** The page size, at most 1000. Default: 100. */
      limit?: number;
      /**
       * The nextCursor of the previous page. It pins the latest block of each group. Without `group`, it lists the
       * groups of the first page, even if shards have been added or drained since.
       */
      cursor?: string;
    };
    result: TransactionPage;
  };
  /**
   * Predicts a transaction's outcome without submitting it, assuming that nothing else executes first. Each part runs
   * on this node's latest state of its group; these states are not a consistent snapshot across groups.
   */
  tx_simulate: {
    params: {
      /** The signed bytes, or the JSON form with its signature. The signature is verified. */
      tx?: Hex | SignedTransactionJson;
      /** Instead of tx: chain, signer, salt, expiresAtMs, checks and ops. */
      unsigned?: UnsignedTransaction;
      /** The encoding of keys and values in the request and the result. Default: hex. */
      encoding?: Encoding;
    };
    result: SimulationView;
  };
  /**
   * Returns the value of a key. With a proof, latest waits for the latest block's seal, which follows immediately if a
   * quorum is up; otherwise it reads the latest sealed block.
   */
  state_get: {
    params: {
      /** The key. */
      key: string;
      /** The block to read at. Default: latest. */
      at?: "latest" | "sealed" | number;
      /** Whether to include a proof for offline verification. */
      prove?: boolean;
      /** Whether to make a linearizable read, which a quorum confirms. */
      strict?: boolean;
      /** The encoding of the key and value. Default: hex. */
      encoding?: Encoding;
    };
    result: StateValue;
  };
  /**
   * Returns the values of several keys, from one snapshot per group or, with strict, one snapshot across all groups.
   */
  state_getMany: {
    params: {
      /** The keys, at most 128. */
      keys: string[];
      /** Whether to make one atomic, linearizable read of all keys, which a quorum of each shard confirms. */
      strict?: boolean;
      /** The block to read at. Default: latest. */
      at?: "latest" | "sealed" | number;
      /** The encoding of keys and values. Default: hex. */
      encoding?: Encoding;
    };
    result: ManyValues;
  };
  /**
   * Returns all keys and values of one slot, up to 4,096 keys and 1 MiB. The node scans the whole group to find them,
   * one scan at a time, so the cost grows with the group's size.
   */
  state_getSlot: {
    params: {
      /** The slot, 0 to 4095. An alternative to key. */
      slot?: number;
      /** Any key in the slot. */
      key?: string;
      /** The block to read at. Default: latest. */
      at?: "latest" | "sealed" | number;
      /** Whether to include a proof for offline verification, which also shows that no key is omitted. */
      prove?: boolean;
      /** The encoding of keys and values. Default: hex. */
      encoding?: Encoding;
    };
    result: SlotView;
  };
  /**
   * Lists keys and values by prefix, or from start (inclusive) to end (exclusive), in key order within each group or,
   * with consistent, across all. A page may be short or empty if many keys were deleted: continue until nextCursor is
   * null. If this node does not host the next group, the error names the nodes that do, and the cursor is valid there.
   */
  state_scan: {
    params: {
      /** The prefix. An alternative to start and end. */
      prefix?: string;
      /** The first key. */
      start?: string;
      /** The end of the range, exclusive. Default: unbounded. */
      end?: string;
      /** The page size, at most 1000. Default: 100. */
      limit?: number;
      /** The nextCursor of the previous page. It pins the height within a group. */
      cursor?: string;
      /** The block to read at. Default: latest. With a cursor, omit it or repeat the first page's value. */
      at?: "latest" | "sealed" | number;
      /** The encoding of keys and values. Default: hex. */
      encoding?: Encoding;
      /** Whether to list the keys in descending order. Repeat it with a cursor. */
      reverse?: boolean;
      /**
       * Whether to read one fresh, atomic view of all shards, in global key order. The node must host them all. Repeat
       * it with a cursor.
       */
      consistent?: boolean;
    };
    result: ScanPage;
  };
  /** Lists a key's versions, newest first: one for each block that changed it. */
  state_history: {
    params: {
      /** The key. */
      key: string;
      /** The page size, at most 1000. Default: 100. */
      limit?: number;
      /** The nextCursor of the previous page. It pins the latest block. */
      cursor?: string;
      /** The encoding of the key and values. Default: hex. */
      encoding?: Encoding;
    };
    result: HistoryPage;
  };
  /** Returns an account's balance. */
  state_account: {
    params: {
      /** The account, witan1... */
      account: Account;
      /** Whether to make a linearizable read, which a quorum confirms. */
      strict?: boolean;
      /** The block to read at. Default: latest. */
      at?: "latest" | "sealed" | number;
    };
    result: AccountView;
  };
  /** Returns a contract's code hash, admin and balance. */
  contract_get: {
    params: {
      /** The contract, witan1... */
      contract: Account;
      /** The block to read at. Default: latest. */
      at?: "latest" | "sealed" | number;
    };
    result: ContractView;
  };
  /**
   * Runs a contract's method on the state of one block, without a transaction. The method must not write, pay or emit.
   * The node must host the contract's shard, and the answer has no proof: submit a call for a provable one.
   */
  contract_query: {
    params: {
      /** The contract, witan1... */
      contract: Account;
      /** The method. */
      method: string;
      /** Its input, at most 64 KiB. Default: empty. */
      input?: string;
      /** The account that the contract sees as the signer, without authentication. Default: 32 zero bytes. */
      signer?: Account;
      /** The block to read at. Default: latest, with the node's clock as the time. */
      at?: "latest" | "sealed" | number;
      /** The encoding of the input and output. Default: hex. */
      encoding?: Encoding;
    };
    result: QueryView;
  };
  /**
   * Returns the fuel and the withdrawal to declare in each contract op of a transaction. It runs only those ops, and
   * ignores their declared fuel and withdrawals, and locks. Any node answers; it measures the contracts that it hosts.
   */
  contract_estimate: {
    params: {
      /** chain, signer, salt, expiresAtMs, checks and ops. */
      unsigned: UnsignedTransaction;
      /** The encoding of the transaction's keys, values and inputs. Default: hex. */
      encoding?: Encoding;
    };
    result: EstimateView;
  };
  /** Lists the shards, and which of the 4,096 slots each owns. */
  shard_list: {
    params: {};
    result: ShardList;
  };
  /** Returns a key's slot and the group that owns it. Keys with the same {tag} share a slot. */
  shard_forKey: {
    params: {
      /** The key. */
      key: string;
      /** The encoding of the key. Default: hex. */
      encoding?: Encoding;
    };
    result: KeyShardView;
  };
  /**
   * Lists the unfinished slot moves, the latest 20 finished ones, and the shards that are starting, draining or
   * retired.
   */
  shard_listMoves: {
    params: {};
    result: MoveList;
  };
  /**
   * Lists up to 1,000 blocks in which a hosted shard gained or lost slots. They order the changes of subscriptions to
   * single shards.
   */
  shard_listHandoffs: {
    params: {
      /** The shard. */
      group: GroupId;
      /** The lowest height. Default: 0. */
      from?: number;
    };
    result: HandoffPage;
  };
  /**
   * Returns a hosted shard's keys, bytes and recent load by slot. The load comes from the blocks of the last 30
   * seconds, or of a shorter time if these have more than 200,000 key accesses.
   */
  shard_getLoad: {
    params: {
      /** The shard. */
      group: GroupId;
    };
    result: SlotLoad;
  };
  /**
   * Lists the keys that undecided cross-shard transactions have locked in a group. A page may be short or empty if many
   * transactions have finished: continue until nextCursor is null.
   */
  shard_locks: {
    params: {
      /** The group. */
      group: GroupId;
      /** The page size, at most 1000. Default: 100. */
      limit?: number;
      /** The nextCursor of the previous page. */
      cursor?: string;
      /** The encoding of keys. Default: hex. */
      encoding?: Encoding;
    };
    result: LockPage;
  };
  /**
   * Lists a hosted shard's transactions that a forced recovery may have split between it and another shard. A page
   * searches up to 128 blocks, newest first.
   */
  shard_listInDoubt: {
    params: {
      /** The hosted shard. */
      group: GroupId;
      /** The other shard. */
      other: GroupId;
      /** The `next` of the previous page. */
      from?: number;
    };
    result: InDoubtPage;
  };
  /** Returns the sizes and limits of this node's mempools. */
  mempool_status: {
    params: {
      /** One group. Default: all groups. */
      group?: GroupId;
    };
    result: MempoolStatus;
  };
  /** Returns this node's network identity, addresses and peer counts. */
  net_info: {
    params: {};
    result: NetInfo;
  };
  /** Lists the connected peers. */
  net_peers: {
    params: {};
    result: PeerList;
  };
  /** Returns a group's consensus status, as seen by this node. */
  consensus_status: {
    params: {
      /** The group. */
      group: GroupId;
    };
    result: ConsensusStatusView;
  };
  /** Returns a group's validator set. */
  consensus_validators: {
    params: {
      /** The group. */
      group: GroupId;
      /** The block to read at. Default: latest. */
      at?: "latest" | "sealed" | number;
    };
    result: ValidatorSetView;
  };
  /**
   * Lists the equivocation evidence that this node has detected: pairs of conflicting signed messages, verifiable
   * offline with the validator's key. Nodes do not exchange evidence.
   */
  consensus_evidence: {
    params: {
      /** The page size, at most 1000. Default: 100. */
      limit?: number;
      /** The nextCursor of the previous page. */
      cursor?: string;
    };
    result: EvidencePage;
  };
  /** Injects a fault on this node. Available only on a devnet. */
  fault_set: {
    params: {
      /** The kind of fault. */
      kind: FaultKind;
      /** Clock: the offset in milliseconds, negative for a clock that is behind. At most one day. */
      offsetMs?: number;
      /** Disk: the extra time per fsync. Proposals: the delay before sending. In milliseconds, at most 60000. */
      delayMs?: number;
      /** Network: the names or ids of the nodes to block, at most 64. */
      drop?: string[];
      /** Network: the direction to block. Default: both. */
      direction?: CutDirection;
      /** The duration in milliseconds, at most one hour. Default: until cleared. */
      forMs?: number;
      /** Line: the names or ids of the destination nodes, at most 64. Default: all other validators. */
      nodes?: string[];
      /** Line: the impairments applied to this node's outgoing messages. */
      line?: BadLine;
      /** Byzantine: the behaviour, applied in every group that the node is a member of. */
      behaviour?: Lie;
      /** Proposals: the affected group. */
      group?: GroupId;
      /** Channel: the sending group. */
      fromGroup?: GroupId;
      /** Channel: the receiving group. */
      toGroup?: GroupId;
    };
    result: FaultStaged;
  };
  /** Lists the active injected faults on this node. Available only on a devnet. */
  fault_list: {
    params: {};
    result: FaultList;
  };
  /** Clears one injected fault on this node, or all of them. Available only on a devnet. */
  fault_clear: {
    params: {
      /** The fault's id. Default: all faults. */
      id?: number;
    };
    result: FaultsCleared;
  };
  /** Streams the blocks of one group, or of all hosted groups: each block once, in chain order. */
  chain_subscribeBlocks: {
    params: {
      /** One group. Default: all hosted groups. */
      group?: GroupId;
      /**
       * The first block to send: a height together with group, or a list of {group, height}. Default: the next block.
       */
      from?: number | Position[];
      /** The level of transaction detail. Default: none. */
      txs?: "none" | "ids" | "full" | boolean;
      /** The encoding of keys and values in full transactions. Default: hex. */
      encoding?: Encoding;
      /** Whether to send progress notifications, whose positions advance without events, and generations. */
      progress?: boolean;
    };
    result: string;
  };
  /** Ends a subscription that chain_subscribeBlocks started on this connection. */
  chain_unsubscribeBlocks: {
    params: {
      /** The subscription's id. */
      subscription: string;
    };
    result: boolean;
  };
  /**
   * Streams the status of one transaction until it finishes, or the transactions that an account signs or is paid by.
   */
  tx_subscribe: {
    params: {
      /** The transaction. An alternative to account. */
      txId?: TxId;
      /** The account. An alternative to txId. */
      account?: Account;
      /** With account: one group. Default: all groups of the network, which the node must then host. */
      group?: GroupId;
      /** With account: the first block to send, as for chain_subscribeBlocks. */
      from?: number | Position[];
      /** The encoding of keys and values in the transaction's reads. Default: hex. */
      encoding?: Encoding;
      /** Whether to send progress notifications, whose positions advance without events, and generations. */
      progress?: boolean;
    };
    result: string;
  };
  /** Ends a subscription that tx_subscribe started on this connection. */
  tx_unsubscribe: {
    params: {
      /** The subscription's id. */
      subscription: string;
    };
    result: boolean;
  };
  /** Streams changes to the keys with a prefix: one per key and block, with the value after that block. */
  state_subscribe: {
    params: {
      /** The key prefix. An empty prefix (0x in hex) selects every key. */
      prefix: string;
      /** One group. Default: all groups of the network, which the node must then host. */
      group?: GroupId;
      /** The first block to send, as for chain_subscribeBlocks. */
      from?: number | Position[];
      /** The encoding of the prefix, keys and values. Default: hex. */
      encoding?: Encoding;
      /** Whether to include what each key held before the block. */
      previous?: boolean;
      /** Whether to send progress notifications, whose positions advance without events, and generations. */
      progress?: boolean;
    };
    result: string;
  };
  /** Ends a subscription that state_subscribe started on this connection. */
  state_unsubscribe: {
    params: {
      /** The subscription's id. */
      subscription: string;
    };
    result: boolean;
  };
  /**
   * Streams changes of the consensus status. The status is sampled periodically, so short-lived states may be missed.
   */
  consensus_subscribe: {
    params: {
      /** One group. Default: all hosted groups. */
      group?: GroupId;
    };
    result: string;
  };
  /** Ends a subscription that consensus_subscribe started on this connection. */
  consensus_unsubscribe: {
    params: {
      /** The subscription's id. */
      subscription: string;
    };
    result: boolean;
  };
  /**
   * Streams a contract's events, each from the block that decided its transaction. Those that different shards decided
   * can arrive out of order; sequence orders them.
   */
  contract_subscribeEvents: {
    params: {
      /** The contract, witan1... */
      contract: Account;
      /** One group. Default: all groups of the network, which the node must then host. */
      group?: GroupId;
      /** The first block to send, as for chain_subscribeBlocks. */
      from?: number | Position[];
      /** The encoding of the events' data. Default: hex. */
      encoding?: Encoding;
      /** Whether to send progress notifications, whose positions advance without events, and generations. */
      progress?: boolean;
    };
    result: string;
  };
  /** Ends a subscription that contract_subscribeEvents started on this connection. */
  contract_unsubscribeEvents: {
    params: {
      /** The subscription's id. */
      subscription: string;
    };
    result: boolean;
  };
}

/** Witan's own errors with the code of each. */
export const ERROR_CODES = {
  Abandoned: -32035,
  BadParameter: -32602,
  CursorInvalid: -32034,
  Forbidden: -32041,
  FutureHeight: -32032,
  Internal: -32603,
  MempoolFull: -32022,
  NotFound: -32030,
  NotHosted: -32030,
  NotReady: -32033,
  Pruned: -32031,
  RateLimited: -32040,
  ReadAborted: -32024,
  Rejected: -32020,
  TooManySubscriptions: -32006,
  Unauthorized: -32041,
  WaitTimeout: -32023,
  WebSocketOnly: -32042,
} as const;
