//! Inputs ([`Event`]) and outputs ([`Effects`]) of a replica's step function.

use crate::branch::Discounted;
use crate::log_head::LogHead;
use crate::message::Message;
use crate::signer::SignerView;
use crate::verify::{MessageVerifier, SharedSignatures, VerifiedMessage};
use borsh::{BorshDeserialize, BorshSerialize};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use witan_consensus::engine::{Evidence, Seq, Tick};
use witan_consensus::guard::Request;
use witan_ledger::configuration::{Certificate, SignedRecovery};
use witan_ledger::execute::Footprint;
use witan_ledger::{BlockCommit, Directory, Origin, Workers};
use witan_types::{
    Envelope, Epoch, GroupId, Height, IdentifiedTransaction, Key, NodeId, Seal, SealedHeader, Signature, TxId,
};

/// A reading of the host's two clocks.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Now {
    /// Monotonic time since the host started.
    pub tick: Tick,
    /// Wall clock, Unix milliseconds.
    pub wall_ms: u64,
}

/// Identifies a pending request or submission, which gets exactly one response.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Ticket(pub u64);

/// Sequence number of a ledger write. It starts at 1 when the replica opens and has no gaps.
pub type WriteSeq = u64;

/// The sender of a message and the way it was delivered.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Source {
    /// A one-way message, or the response to a request from this node.
    Node(NodeId),
    /// A gossip message, which this peer may only have forwarded.
    Gossip(NodeId),
    /// A request. The same step must return exactly one entry with this ticket in [`Effects::replies`].
    Request(NodeId, Ticket),
}

impl Source {
    /// The peer that delivered the message.
    pub fn node(&self) -> NodeId {
        match self {
            Source::Node(node) | Source::Gossip(node) | Source::Request(node, _) => *node,
        }
    }
}

/// A timer that the host runs for the replica. Setting a timer again replaces its deadline.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Timer {
    /// An engine timer, encoded.
    Engine(Vec<u8>),
    /// Sends heartbeats and retries overdue work.
    Heartbeat,
    /// Ends the batching delay of buffered transactions.
    Gather,
    /// Rechecks whether the leader should propose.
    Propose,
    /// Revalidates blocks whose timestamp was too far in the future.
    Revalidate,
    /// Fires at a block-time deadline of a cross-shard or parked transaction.
    Due,
    /// Fires when a seal that another member collects is overdue.
    Seal,
    /// The host's own timer for its reads. It reaches no replica.
    Reads,
    /// The host's own timer for withheld transactions.
    LookAhead,
    /// Fires when a crash-fault leader has decided no block for a moment.
    Pause,
    /// Sends the seal shares that a member of a crash-fault group has delayed.
    Shares,
    /// Checks for pending work that the leader of a BFT group may never have received.
    Remind,
}

/// An input to a replica.
#[derive(Debug)]
pub enum Event {
    /// A peer's message, verified by [`crate::MessageVerifier`].
    Message(Source, VerifiedMessage),
    /// Client transactions whose format, chain ID and signatures are verified. The same step returns the
    /// results in [`Effects::admissions`].
    Submit(Ticket, Vec<IdentifiedTransaction>),
    /// A timer fired.
    Timer(Timer),
    /// All consensus records up to this sequence number are durable.
    Durable(Seq),
    /// All batches up to this number are durable.
    BatchesDurable(u64),
    /// All ledger writes up to this one are readable from the store and survive a process crash.
    Written(WriteSeq),
    /// All ledger writes up to this one are fsynced, so they also survive power loss.
    LedgerDurable(WriteSeq),
    /// A peer connected.
    PeerUp(NodeId),
    /// A peer disconnected.
    PeerDown(NodeId),
    /// A request to this peer got no response.
    RequestFailed(NodeId),
    /// A cross-group envelope from the source group's replica on this node. Envelopes from other nodes arrive
    /// as messages.
    Envelope(Arc<Envelope>),
    /// Sets the factor that multiplies the batching delays of blocks and batches; 1 is normal. The host
    /// raises it under CPU pressure, because each block or batch has a fixed cost for every member.
    Stretch(u32),
    /// Pauses (`true`) or resumes voting. A paused node sends no consensus messages and reports itself as
    /// non-voting.
    PauseVoting(bool),
    /// The host is shutting down. It still sends the messages of this step.
    Leaving,
    /// [`Event::Submit`] with each transaction's origin, so that origins share the mempool and blocks fairly.
    SubmitFrom(Ticket, Vec<(Origin, IdentifiedTransaction)>),
    /// This peer reports that it has no blocks below this height, so it is not asked for them.
    PeerPruned(NodeId, Height),
    /// Suspends (`true`) or resumes the fetching of blocks, while the host waits for a snapshot.
    HoldBlockSync(bool),
    /// The root group's replica on this node has reported a new [`Effects::directory`].
    Directory(Arc<Directory>),
    /// The newest protocol version that the root group's members support. Upgrades beyond it are not admitted.
    Upgradable(u32),
    /// The operator asks a validator that has lost its vote to request it back.
    Rejoin,
    /// A recovery of the root group. It is ignored unless [`Group::check_recovery`](crate::Group::check_recovery) passes.
    Recover(Box<Certificate>),
    /// The shard is retired, and the host drops the replica after this step. It returns the transactions that it has accepted.
    Retired,
    /// The root group's replica on this node is sealed up to this height, which covers a new view.
    RootSealed(Height),
    /// [`Event::Recover`] for a recovery that may start a generation.
    RecoverSigned(Box<SignedRecovery>),
    /// Whether the root group's ledger on this node is abandoned or shut out, which hides the shards' recoveries.
    RootAbandoned(bool),
    /// This node has lost no consensus record since the shard was added, so an empty log means that it never signed.
    NeverSigned,
    /// A sealed block of the root group lists this epoch of the shard. A recovery with a generation waits for that.
    EpochSealed(Epoch),
    /// This node has lost its log of the root group, so a shard that it has just opened empty may not be new.
    RootLogLost,
    /// Sets where new writes are refused for lack of disk space.
    LowSpace(LowSpace),
    /// For the root group: the newest protocol version that a peer supports, or `None` until it has identified itself.
    /// The first report precedes [`Event::PeerUp`]. Without any, the peer counts whatever its branch.
    PeerProtocol(NodeId, Option<u32>),
    /// For a shard: the peers that the root group's replica on this node discounts.
    Discount(Arc<Discounted>),
    /// For the root group: its ledger was abandoned when this node last ran.
    WasAbandoned,
    /// For the root group: a shard's ledger was withheld when this node last ran.
    ShardWasAbandoned,
    /// This peer takes part in vote collection, until [`Event::PeerDown`]. The host derives it from [`Event::PeerProtocol`].
    PeerCollects(NodeId),
    /// The state of this shard's round has changed.
    Round(Round),
    /// The host's answer to [`Effects::needs_schedule`], or a change that another shard has caused.
    Schedule(Schedule),
    /// The host's cache, which spares a participant the verification of prepares that this node has seen.
    Signatures(SharedSignatures),
    /// The host's threads for hashing.
    Workers(Arc<dyn Workers>),
    /// This peer waits for the next blocks, so a crash-fault group does not delay the news of them.
    Awaited(NodeId),
    /// A client waits for the seal of this executed block.
    SealAwaited(Height),
    /// The remote signer's state, or `None` while it is unreachable, which it is at first.
    Signer(Option<Arc<SignerView>>),
    /// The signer's answers to [`Group::unsigned`](crate::Group::unsigned): a verified signature, or `None` for a refusal.
    Signed(Vec<(Request, Option<Signature>)>),
}

/// A shard's position among the hosted shards with which it exchanges messages.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Round {
    /// There are none, so it keeps its own pace.
    #[default]
    Alone,
    /// It may propose once its own blocks are sealed.
    Open,
    /// One of them is about to seal a block, or its envelope is on its way.
    Waiting,
}

/// The host's decision on a shard's contended transactions.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Schedule {
    /// The keys whose transactions are scheduled.
    pub(crate) hot: Arc<BTreeSet<Key>>,
    /// The transactions that must not be proposed yet.
    pub(crate) withheld: BTreeSet<TxId>,
}

/// The disks that are nearly full.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct LowSpace {
    /// Whether this node's own disk is.
    pub is_local: bool,
    /// The shards that would halt if their members with such a disk stopped.
    pub groups: BTreeSet<GroupId>,
}

/// A member's report to the root group that other members of its primary-backup shard have failed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FailureReport {
    /// The reporter's epoch.
    pub epoch: Epoch,
    /// The view that is to end.
    pub view: u64,
    /// The suspected members.
    pub suspects: Vec<NodeId>,
}

impl FailureReport {
    /// The delay before a report that has had no effect is signed anew.
    pub(crate) const AGAIN_AFTER: Duration = Duration::from_secs(2);
}

/// The result of submitting one transaction.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum Admission {
    /// The transaction is in the mempool, whether added by this submission or an earlier one.
    Pending,
    /// The transaction is cross-shard and has started, but has no outcome yet.
    Started,
    /// The transaction was already executed, in the block at this height.
    Final(Height),
    /// The expiry is at or before the latest block's timestamp.
    Expired,
    /// The expiry is beyond the network's deduplication window. Holds the latest allowed expiry in Unix
    /// milliseconds.
    ExpiryTooFar(u64),
    /// The transaction touches a key that another group owns.
    Elsewhere,
    /// The mempool is full.
    MempoolFull,
    /// The signer has reached its limit of pending transactions.
    SignerFull,
    /// The network admits only listed signers, and this one is not listed.
    NotPermitted,
    /// The signer has used up its quota for this minute.
    QuotaExceeded,
    /// The transaction needs this protocol version, which the network does not run or its members do not support.
    NeedsProtocol(u32),
    /// This node, or a shard that the transaction uses, is low on disk space. Releases up to 0.1.1 cannot decode it.
    LowSpace,
}

/// The priority class of a message.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Class {
    /// Consensus messages, seal shares, and batch acknowledgements and certificates.
    Consensus,
    /// Transactions and batches.
    Transactions,
    /// Heartbeats and catch-up traffic.
    Sync,
}

/// The destination of a one-way message.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Recipient {
    /// Every other validator of the group.
    Validators,
    /// One validator of the group.
    Node(NodeId),
}

/// A one-way message, encoded once.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Outgoing {
    /// The destination.
    pub to: Recipient,
    /// The priority class.
    pub class: Class,
    /// The encoded [`Message`].
    pub bytes: Arc<[u8]>,
}

/// An envelope from a sealed block of this group to another group. The host delivers it to the destination's
/// local replica, if there is one, and sends it to `nodes` as a one-way message of the destination group in
/// the sync class.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Relay {
    /// The destination group.
    pub to: GroupId,
    /// The cross-group messages and their proof.
    pub envelope: Arc<Envelope>,
    /// The remote recipients. Empty if every node runs every group.
    pub nodes: Vec<NodeId>,
}

impl Relay {
    /// The encoded [`Message`] to send to `nodes`.
    pub fn bytes(&self) -> Arc<[u8]> {
        Message::Envelope(Arc::clone(&self.envelope)).bytes()
    }
}

/// One write to the ledger store. The host applies writes in order.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum LedgerWrite {
    /// A block and its execution results, written atomically.
    Block(Arc<BlockCommit>),
    /// A block's seal.
    Seal(Box<Seal>),
}

impl LedgerWrite {
    /// Whether this is the seal of an epoch's last block. The next epoch waits for its fsync.
    pub fn ends_epoch(&self) -> bool {
        matches!(self, LedgerWrite::Seal(seal) if seal.outcome.next_epoch.is_some())
    }
}

/// A notification for the host's clients, emitted once the data is readable from the store. Power loss may
/// drop the data from this node but not from the group: the decision is durable on a quorum, and re-execution
/// is deterministic.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Notice {
    /// A block was executed and is readable.
    Committed(Arc<BlockCommit>),
    /// A block was sealed, so its results are provable.
    Sealed(Box<SealedHeader>),
    /// These transactions expired in the mempool, and no group has executed them or ever will.
    Expired(Vec<TxId>),
    /// These transactions expired here during a slot move. Only a [search](witan_ledger::absence) can tell whether
    /// another group executes them.
    Dropped(Vec<witan_ledger::absence::Subject>),
}

/// A prefix of the consensus log that is safe to delete, and the sealed height that supersedes it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Truncation {
    /// Records with a lower sequence number may be deleted.
    pub before: Seq,
    /// The sealed height up to which the ledger supersedes those records. The host persists it with the
    /// truncation and passes it back as [`Open::stable`]: a member whose ledger ends below it has lost safety
    /// state.
    ///
    /// [`Open::stable`]: crate::Open::stable
    pub stable: Height,
}

/// The actions that the host must perform after a step, in field order.
#[derive(Debug, Default)]
#[must_use]
pub struct Effects {
    /// Consensus records to persist, in one fsynced write shared with other groups. The host then reports
    /// `Durable`.
    pub persist: Vec<(Seq, Vec<u8>)>,
    /// Consensus records that may be deleted once `persist` is durable.
    pub truncate: Option<Truncation>,
    /// Batches to persist in the same write, by ascending number. The host then reports `BatchesDurable`.
    pub batches: Vec<(u64, Vec<u8>)>,
    /// The numbers of batches that may be deleted.
    pub forget_batches: Vec<u64>,
    /// Ledger writes. The host reports `Written` once they are readable and `LedgerDurable` once they are
    /// fsynced.
    pub writes: Vec<(WriteSeq, LedgerWrite)>,
    /// Messages to send immediately. The records that they depend on are already durable.
    pub send: Vec<Outgoing>,
    /// Requests to other nodes. The host reports a response as a message and a failure as `RequestFailed`.
    pub requests: Vec<(NodeId, Message)>,
    /// Responses to peers' requests.
    pub replies: Vec<(Ticket, Message)>,
    /// Envelopes for other groups. The replica retransmits lost ones.
    pub relays: Vec<Relay>,
    /// Gossip: sealed headers for non-members, and transactions from a non-member. It only reduces latency.
    pub gossip: Vec<Message>,
    /// Timers to set.
    pub timers: Vec<(Timer, Duration)>,
    /// The results of each submission, in transaction order.
    pub admissions: Vec<(Ticket, Vec<Admission>)>,
    /// Notifications for clients.
    pub notices: Vec<Notice>,
    /// Evidence of equivocation by members.
    pub accuse: Vec<Evidence>,
    /// Set if this member started without consensus records but its signature is on the sealed block at this
    /// height. It will not vote in this epoch, and the host should persist that fact.
    pub signed_before: Option<Height>,
    /// The new head of the consensus log, to persist in one atomic write with `persist` and `truncate`.
    pub head: Option<Box<LogHead>>,
    /// The verifier for all further messages. The host installs it before it sends `requests`.
    pub verifier: Option<Box<MessageVerifier>>,
    /// From the root group: the changed directory, for the host and its other replicas.
    pub directory: Option<Arc<Directory>>,
    /// This validator's request for a vote, to submit to the root group.
    pub enrolment: Option<Box<IdentifiedTransaction>>,
    /// A recovery has dropped the unsealed blocks above this height. The host closes the replica, deletes any such blocks
    /// and opens it again.
    pub rewind: Option<Height>,
    /// The next epoch has this protocol version, which this release lacks. The host stops.
    pub unsupported: Option<u32>,
    /// Transactions accepted here whose first key has moved. The host submits them to its new owner.
    pub misrouted: Vec<IdentifiedTransaction>,
    /// A failure report, with the transaction to submit to the root group.
    pub report: Option<(FailureReport, Box<IdentifiedTransaction>)>,
    /// A recovery has discarded sealed blocks of this shard. The host closes the replica, empties its ledger but not its
    /// consensus log, and opens it again.
    pub discard: bool,
    /// The footprint of each block in `writes`, in order.
    pub footprints: Vec<Footprint>,
    /// The replica proposes nothing until it gets an [`Event::Schedule`]. This happens only after a first one.
    pub needs_schedule: bool,
}
