//! The interface of all engines: each step takes one [`Input`] and returns [`Outputs`].
//!
//! The host processes the fields of [`Outputs`] in declaration order, and sends messages in FIFO order. A message, even
//! a retransmitted vote, is sent only when the records of its step and of all earlier steps are durable. Only
//! [`Outputs::at_once`] is exempt.

pub use crate::verify::check_block;

use crate::marks::Mark;
use crate::statement::{Settled, Statement};
use std::fmt::Debug;
use std::sync::Arc;
use std::time::Duration;
use witan_types::{
    Block, BlockId, ChainId, Committee, Domain, EngineKind, Epoch, FaultModel, GroupId, Header, Height,
    Payload, PublicKey, Role, Seal, SealedHeader, SecretKey, Signature, SignerSet, ValidatorIndex, View,
    Wire,
};

/// A record's sequence number in the consensus log. Numbers are consecutive from the epoch's first record.
pub type Seq = u64;

/// [`Setup::proposers`] holds at most `PROPOSERS_A_MEMBER * n` entries in a committee of n members.
pub const PROPOSERS_A_MEMBER: usize = 2;

/// The time since the host started, on a monotonic clock. Only differences are meaningful.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct Tick(pub Duration);

/// The scope in which an engine's signatures are valid: one group of one network, in one epoch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Instance {
    /// The network.
    pub chain: ChainId,
    /// The group.
    pub group: GroupId,
    /// The epoch.
    pub epoch: Epoch,
}

impl Instance {
    /// The signing domain of one kind of message of engine `E`.
    pub fn domain<E: Engine>(&self, message: u8) -> Domain {
        let role = Role::Engine { engine: E::KIND, version: E::VERSION, message };
        Domain { chain: self.chain, group: self.group, epoch: self.epoch, role }
    }
}

/// The configuration and ledger state with which an engine starts.
#[derive(Clone, Debug)]
pub struct Setup {
    /// The network, group and epoch.
    pub instance: Instance,
    /// The voting members.
    pub committee: Committee,
    /// This validator's index in the committee.
    pub me: ValidatorIndex,
    /// This validator's key. If it is [remote](SecretKey::remote), see [`Engine::unsigned`].
    pub key: SecretKey,
    /// The block from which the epoch starts. The engine treats it as a block of round (or view, or term) 0, even if
    /// its header records a different number.
    pub base: Header,
    /// The root of the block tree: the newest block that is both sealed and locally durable. A block is sealed once a
    /// quorum has signed its execution result. When an epoch starts, this field equals `base`.
    pub stable: Header,
    /// A quorum's signatures on the execution result of `stable`. The engine can send them to peers as proof that the
    /// block is final. `None` if `stable` is the epoch's base block.
    pub stable_seal: Option<Seal>,
    /// The proposers of `stable` and of its ancestors in this epoch, newest first. The length is at most
    /// [`PROPOSERS_A_MEMBER`] times the committee size.
    pub proposers: Vec<ValidatorIndex>,
    /// Height of the newest block whose execution is locally durable; at least `stable.height`.
    pub durable: Height,
    /// The view timeout before any backoff.
    pub base_timeout: Duration,
    /// The cap on the backoff of the view timeout.
    pub max_timeout: Duration,
    /// The seed for timeout jitter.
    pub seed: u64,
}

/// A message that [`Engine::verify`] accepted, and its sender.
#[derive(Clone, Debug)]
pub struct Verified<M> {
    from: ValidatorIndex,
    message: M,
}

impl<M> Verified<M> {
    /// Marks a message as verified. Call it only in [`Engine::verify`], after every check.
    pub fn new(from: ValidatorIndex, message: M) -> Verified<M> {
        Verified { from, message }
    }

    /// The sender, as authenticated by the connection and, for a signed message, by its signature.
    pub fn from(&self) -> ValidatorIndex {
        self.from
    }

    /// The message.
    pub fn message(&self) -> &M {
        &self.message
    }

    /// Unwraps the message.
    pub fn into_message(self) -> M {
        self.message
    }
}

/// The reason for rejecting a message. Either the sender has violated the protocol, or the validator that signed the
/// invalid part of the message has.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Rejected {
    /// The sender or signer is not in the committee.
    #[error("validator {0} is not a committee member")]
    NotAMember(ValidatorIndex),
    /// A signature or certificate does not verify.
    #[error("{0} does not verify")]
    BadSignature(&'static str),
    /// Parts of the message contradict each other.
    #[error("inconsistent: {0}")]
    Inconsistent(&'static str),
}

/// A leader's request to its host for the payload of the next block.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Turn {
    /// The block's height.
    pub height: Height,
    /// The tag for the block's header, such as its round or term.
    pub tag: u64,
    /// The parent block's id.
    pub parent: BlockId,
    /// The parent's time, in Unix milliseconds. The new block's time must be later.
    pub parent_time_ms: u64,
    /// The new block's undecided ancestors, parent first. The payload must not repeat their transactions. Ids alone
    /// would not suffice, because after a restart only the engine still has these blocks.
    pub ancestors: Vec<Arc<Block>>,
    /// If true, the host must answer at once, even with an empty payload: deciding an ancestor requires this block.
    pub at_once: bool,
}

impl Turn {
    /// Builds the block of `proposer` from the host's draft.
    pub fn block(&self, instance: &Instance, proposer: ValidatorIndex, draft: Draft) -> Arc<Block> {
        let Instance { chain, group, epoch } = *instance;
        let header = Header {
            chain,
            group,
            epoch,
            height: self.height,
            tag: self.tag,
            parent: self.parent,
            proposer,
            time_ms: draft.time_ms.max(self.parent_time_ms.saturating_add(1)),
            payload_root: draft.payload.root(),
        };
        Arc::new(Block { header, payload: draft.payload })
    }

    /// Whether both requests are for a block with the same height, tag (round or term) and parent. Their lists of
    /// undecided ancestors may differ.
    pub fn is_place_of(&self, other: &Turn) -> bool {
        (self.height, self.tag, self.parent) == (other.height, other.tag, other.parent)
    }
}

/// A host's answer to a [`Turn`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Draft {
    /// The block's time, in Unix milliseconds. It is later than the parent's.
    pub time_ms: u64,
    /// The block's payload.
    pub payload: Payload,
}

/// The result of the host's validation of a block.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Verdict {
    /// The engine may vote for the block.
    Valid,
    /// The engine must never vote for the block.
    Never,
}

/// The recipients of a message.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum To {
    /// Every other member. An engine never sends to itself.
    All,
    /// One member.
    One(ValidatorIndex),
}

/// Proof of equivocation: two conflicting messages signed by one validator. It holds the signed bytes, domain included,
/// and the signatures in wire form, so that a third party can verify it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Evidence {
    /// The validator that signed both messages.
    pub validator: ValidatorIndex,
    /// The validator's public key.
    pub key: PublicKey,
    /// The kind of conflict, e.g. "two votes in a round".
    pub conflict: &'static str,
    /// The first of the conflicting messages, with its signature.
    pub first: witan_types::Signed,
    /// The second of the conflicting messages, with its signature.
    pub second: witan_types::Signed,
}

/// A statement that waits for a remote signer.
#[derive(Clone, PartialEq, Eq, Debug, borsh::BorshSerialize, borsh::BorshDeserialize)]
pub struct Unsigned {
    /// The bytes to sign, domain included.
    #[borsh(deserialize_with = "witan_types::codec::bounded_bytes::<{ Unsigned::MAX_BYTES }, _>")]
    pub bytes: Vec<u8>,
    /// For a HotStuff vote, the round on which the voter locks, which is at least the round of the block's parent. It
    /// is passed separately because `bytes` does not contain it. For other statements it is 0.
    pub lock: u64,
}

impl Unsigned {
    /// The size limit of a statement. The largest is a PBFT view change.
    pub const MAX_BYTES: usize = 2_048;
}

impl From<Vec<u8>> for Unsigned {
    fn from(bytes: Vec<u8>) -> Unsigned {
        Unsigned { bytes, lock: 0 }
    }
}

/// An event that the host passes to [`Engine::step`].
#[expect(clippy::large_enum_variant, reason = "inputs are consumed one by one, never stored in numbers")]
#[derive(Clone, Debug)]
pub enum Input<E: Engine> {
    /// A peer's message.
    Message(Verified<E::Message>),
    /// A timer fired. A stale one is ignored.
    Timeout(E::Timer),
    /// The answer to [`Outputs::want`]. A stale answer is ignored.
    Payload(Turn, Draft),
    /// The answer to [`Outputs::validate`]. The host gives no answer while it cannot yet determine validity.
    Validated(BlockId, Verdict),
    /// All records up to and including this sequence number are durable.
    Durable(Seq),
    /// A quorum has signed this block's execution result, and both the block and its state are locally durable. The
    /// host reports every block of the epoch in this way, in height order. This is the only input that lets the engine
    /// truncate its log.
    Stable(SealedHeader),
    /// Whether the host has work waiting to be ordered. View timers run only while the host has such work or the engine
    /// has an undecided block.
    Pending(bool),
    /// The given peer has executed more blocks than this node, and this node is not closing the distance. The engine
    /// should ask that peer for what it has missed. An idle engine runs no timer, so it would not notice lost messages
    /// by itself.
    Ahead(ValidatorIndex),
    /// This node is about to stop. A leader may transfer leadership, which saves the group a timeout.
    Leaving,
    /// The connection to the given member has closed, which suggests that the member has stopped.
    Disconnected(ValidatorIndex),
    /// The root group, acting as the view service, has finalized this view of the epoch. Only engines under
    /// [`FaultModel::Failover`] receive it.
    View(View),
    /// The connected peers that take part in [vote collection](crate::fanout). The host reports every change of this
    /// set, but only in large groups.
    Collectors(SignerSet),
    /// The remote signer's verified signature for a statement from [`Engine::unsigned`], or `None` if the signer has
    /// refused. A stale answer is ignored.
    Signed(Unsigned, Option<Signature>),
}

/// A failure report: the engine asks the view service for a new view that excludes the suspected members.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Suspicion {
    /// The number of the view that this report asks the view service to replace.
    pub view: u64,
    /// The members that seem to have failed.
    pub suspects: Vec<ValidatorIndex>,
    /// Whether the reporting member stores any block of this epoch. The view service uses this to reject reports from a
    /// member that has lost its data.
    pub has_block: bool,
}

/// The effects of one step, which the host must carry out in field order.
#[derive(Clone, Debug)]
#[must_use]
pub struct Outputs<E: Engine> {
    /// Messages that need not wait for an fsync, because they make no promise that a power failure could break.
    pub at_once: Vec<(To, E::Message)>,
    /// Records for the write-ahead log. They must be durable before the host acts on the fields declared below.
    pub persist: Vec<(Seq, E::Record)>,
    /// Records below this sequence number may be deleted once `persist` is durable.
    pub truncate: Option<Seq>,
    /// Messages to other members.
    pub send: Vec<(To, E::Message)>,
    /// Timers to set. Setting a timer again replaces its deadline. Timers are never cancelled.
    pub timers: Vec<(E::Timer, Duration)>,
    /// Asks the host for the payload of the block that this leader will propose. A new request replaces any earlier
    /// one.
    pub want: Option<Turn>,
    /// Blocks that the host must validate against the ledger before the engine votes for them.
    pub validate: Vec<Arc<Block>>,
    /// Final blocks, in height order without gaps or repeats. After a restart, the engine resumes with the first block
    /// that is not yet durable in the ledger.
    pub decided: Vec<Arc<Block>>,
    /// Asks the host to fetch sealed blocks up to this height and to report them as [`Input::Stable`], because peers
    /// have truncated blocks that the engine needs.
    pub behind: Option<Height>,
    /// Conflicting signed messages.
    pub accuse: Vec<Evidence>,
}

impl<E: Engine> Default for Outputs<E> {
    fn default() -> Self {
        Outputs {
            at_once: Vec::new(),
            persist: Vec::new(),
            truncate: None,
            send: Vec::new(),
            timers: Vec::new(),
            want: None,
            validate: Vec::new(),
            decided: Vec::new(),
            behind: None,
            accuse: Vec::new(),
        }
    }
}

/// A summary of an engine's state, for the `consensus_status` RPC method, metrics and diagnostic messages.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct EngineStatus {
    /// The current round, view or term.
    pub view: u64,
    /// The current leader, if known.
    pub leader: Option<ValidatorIndex>,
    /// Height of the newest decided block.
    pub decided: Height,
    /// Height of the newest certified block.
    pub certified: Height,
    /// The number of consecutive views that have ended in a timeout.
    pub consecutive_timeouts: u32,
    /// The validators known to have timed out in the current view.
    pub timed_out: Vec<ValidatorIndex>,
    /// Whether the view's timer runs.
    pub timer_running: bool,
}

/// Whether a leader's message carries its commit height. A host may delay a [`CommitNews::Notice`] briefly, and drop it
/// if a later message to the same member also carries the commit height.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CommitNews {
    /// The message has no commit height.
    Absent,
    /// The message carries the commit height, and nothing else that is urgent.
    Notice,
    /// The message carries the commit height along with blocks.
    Included,
}

/// A consensus engine.
pub trait Engine: Sized + Debug {
    /// A message between members; opaque to the host.
    type Message: Wire + Clone + Debug + Send + 'static;
    /// A write-ahead log record: state that must survive a crash.
    type Record: Wire + Clone + Debug;
    /// A timer's id. Timers are never cancelled, so the id includes a view or a counter that lets the engine recognize
    /// and ignore a stale timer.
    type Timer: Wire + Copy + Ord + Debug + Send;
    /// The engine's kind; part of the signing domain.
    const KIND: EngineKind;
    /// The engine's wire version; part of the signing domain.
    const VERSION: u16;
    /// The kind of faults that the engine tolerates.
    const FAULTS: FaultModel;

    /// Starts the engine. On a restart, `records` must hold every log record that became durable and was not truncated.
    fn open(setup: Setup, records: Vec<(Seq, Self::Record)>) -> (Self, Outputs<Self>);

    /// Checks a message's sender, signatures, quorums and consistency. It is stateless, so any thread can run it.
    ///
    /// # Errors
    /// The first check that fails. The host attributes the failure to the sender.
    fn verify(
        instance: &Instance,
        committee: &Committee,
        from: ValidatorIndex,
        message: Self::Message,
    ) -> Result<Verified<Self::Message>, Rejected>;

    /// The blocks that a message carries: the host checks their payload (client signatures) before `step` sees them.
    fn blocks(message: &Self::Message) -> Vec<&Arc<Block>>;

    /// Returns the block in `record`, if any.
    ///
    /// When an operator forces the recovery of another group, some of that group's blocks may be discarded. The host
    /// uses this method to find blocks in this engine's log that depend on cross-group messages from the discarded
    /// blocks.
    fn recorded_block(_record: &Self::Record) -> Option<&Arc<Block>> {
        None
    }

    /// Summarizes an encoded vote, timeout or view change, so that the host can skip the message if the engine no
    /// longer needs it. If this returns `None`, the host never skips the message.
    fn statement(_bytes: &[u8]) -> Option<Statement> {
        None
    }

    /// Whether a message carries the commit height.
    fn commit_news(_message: &Self::Message) -> CommitNews {
        CommitNews::Absent
    }

    /// The engine's progress, from which the host determines which incoming votes and timeouts are no longer needed.
    fn settled(&self) -> Settled {
        Settled::default()
    }

    /// An upper bound on the height (in HotStuff, the round) of any block that this member has helped to decide. A
    /// linearizable read polls a quorum for these bounds, called [marks](crate::marks). If this returns `None`, the
    /// member does not answer such polls.
    fn mark(&self) -> Option<Mark> {
        None
    }

    /// The durable statements that await the remote signer, in the order in which they must be signed. The engine
    /// neither sends nor counts a statement before its [`Input::Signed`] arrives.
    fn unsigned(&self) -> Vec<Unsigned> {
        Vec::new()
    }

    /// Processes one input. It must not fail or panic on any input.
    fn step(&mut self, now: Tick, input: Input<Self>) -> Outputs<Self>;

    /// The current view, leader and progress.
    fn status(&self) -> EngineStatus;

    /// The timer whose expiry abandons the current view, or `None` if it is not running.
    fn view_timer(&self) -> Option<Self::Timer>;

    /// The engine's current report of members that seem to have failed. While this returns a report, the host must keep
    /// submitting it to the root group, which acts as the view service.
    fn suspicion(&self) -> Option<Suspicion> {
        None
    }
}

/// An independent model of an engine's persist-before-send rule, against which the simulator checks every message.
pub trait WriteAheadRules: Engine {
    /// The safety state that the durable records imply.
    type Durable: Default + Debug + Send + 'static;

    /// Applies a record that became durable.
    fn apply(durable: &mut Self::Durable, record: Self::Record);

    /// Whether the records that `message` depends on are durable.
    fn is_durable(durable: &Self::Durable, message: &Self::Message) -> bool;
}
