//! The request and response messages for querying a remote group.
//!
//! No final result is trusted on one member's word: values and receipts carry proofs, and everything else is either a
//! hint or needs f + 1 matching answers.

use borsh::{BorshDeserialize, BorshSerialize};
use witan_ledger::absence::{Finding, Search};
use witan_ledger::records::reading::Ending;
use witan_ledger::{Entry, PortableReceipt, PortableStateProof, SentDecision, Version};
use witan_replica::Admission;
use witan_types::codec::bounded;
use witan_types::transaction::MAX_OPS;
use witan_types::{GroupId, Height, IdentifiedTransaction, Key, TxId, Wire};

/// The maximum number of transactions in a request.
pub(crate) const MAX_FORWARDED: usize = 256;
/// The maximum transaction bytes in a request, unless a single transaction is larger.
pub(crate) const FORWARDED_BYTES: usize = 128 * 1024;
/// The maximum number of keys in a request.
pub(crate) const MAX_KEYS: usize = 128;
/// The maximum number of participants in a transaction.
const MAX_PARTICIPANTS: usize = witan_types::genesis::MAX_GROUPS;
/// The maximum size of a state response, unless a single proof is larger.
pub(crate) const RESPONSE_BYTES: usize = 2 * 1024 * 1024;

/// A request to a member of a group.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub(crate) struct Query {
    pub(crate) group: GroupId,
    pub(crate) what: QueryKind,
}

/// The body of a request.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub(crate) enum QueryKind {
    /// Admits these transactions as if from a client.
    Submit(#[borsh(deserialize_with = "bounded::<MAX_FORWARDED, _, _>")] Vec<IdentifiedTransaction>),
    /// Queries the status of a transaction that the group coordinates.
    Transaction(TxId),
    /// Queries the group's progress as a participant in a transaction.
    Part {
        /// The coordinator.
        coordinator: GroupId,
        /// The transaction.
        id: TxId,
        /// The coordinator's decision, if there is one.
        decision: Option<SentDecision>,
    },
    /// Reads keys with proofs.
    State {
        /// The keys, all owned by the group.
        #[borsh(deserialize_with = "bounded::<MAX_KEYS, _, _>")]
        keys: Vec<Key>,
        /// The sealed height to read at; `None` for the latest.
        at: Option<Height>,
        /// The minimum acceptable latest height: the highest that the requester has seen proved.
        at_least: Height,
    },
    /// Searches the ledger for a transaction that may have expired.
    Search(Search),
    /// Asks for the final stamps of a committed transaction's reads, given those in its receipt.
    Stamps(TxId, #[borsh(deserialize_with = "bounded::<MAX_OPS, _, _>")] Vec<(Key, Stamp)>),
    /// Asks whether the node is low on disk space.
    Space,
    /// Like [`QueryKind::Space`], from a node that is low itself.
    SpaceWhileLow,
    /// Asks a participant how a three-phase transaction ended.
    Ending(TxId),
}

/// The parts of an entry that depend on the block that wrote it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub(crate) struct Stamp {
    pub(crate) version: Version,
    pub(crate) expires_at_ms: Option<u64>,
}

impl From<Entry> for Stamp {
    fn from(entry: Entry) -> Stamp {
        Stamp { version: entry.version, expires_at_ms: entry.expires_at_ms() }
    }
}

/// A member's response.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
#[expect(clippy::large_enum_variant, reason = "answers are made and consumed one by one")]
pub(crate) enum Answer {
    /// The admission result of each transaction, in request order.
    Admitted(#[borsh(deserialize_with = "bounded::<MAX_FORWARDED, _, _>")] Vec<Admission>),
    /// The transaction's status.
    Stands(TxStatus),
    /// The participant's progress.
    Part {
        /// Whether it has applied the decision.
        heard: bool,
        /// Its latest step.
        step: PartStep,
    },
    /// Proofs for a prefix of the keys, all at one height.
    State(#[borsh(deserialize_with = "bounded::<MAX_KEYS, _, _>")] Vec<PortableStateProof>),
    /// The member has proofs only from this height on.
    Pruned(Height),
    /// The member has sealed blocks only up to this height. If that would do for a read of the latest state, the member
    /// is waiting for a quorum to confirm it.
    Future(Height),
    /// The member cannot serve the request now.
    Busy,
    /// The result of a search that found no sealed receipt.
    Finding(Finding),
    /// The final stamp of each read that the member can confirm, in request order.
    Stamps(#[borsh(deserialize_with = "bounded::<MAX_OPS, _, _>")] Vec<Option<Stamp>>),
    /// Whether the node is low on disk space.
    LowSpace(bool),
    /// How the transaction ended, if the participant knows.
    Ending(Option<Ending>),
}

/// A transaction's status at a member of its coordinator.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
#[expect(clippy::large_enum_variant, reason = "answers are made and consumed one by one")]
pub(crate) enum TxStatus {
    /// Unknown to the member.
    Unknown,
    /// In the mempool, or in a block that is not sealed yet.
    Accepted,
    /// Awaiting a cross-shard decision.
    Pending {
        /// The height of its first execution.
        since: Height,
        /// The other groups involved.
        #[borsh(deserialize_with = "bounded::<MAX_PARTICIPANTS, _, _>")]
        participants: Vec<GroupId>,
    },
    /// Expired, and in none of the member's blocks.
    Expired,
    /// Decided in a sealed block.
    Ended(PortableReceipt),
}

/// A participant's latest step: the wire form of [`witan_ledger::records::reading::Step`].
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub(crate) enum PartStep {
    /// Asked to prepare; no vote yet.
    Asked,
    /// Voted yes at this height.
    Prepared(Height),
    /// Voted no at this height.
    Refused(Height),
    /// Applied, at this height if it is still known.
    Applied(Option<Height>),
    /// Released without applying, at this height if it is still known.
    Released(Option<Height>),
    /// Precommitted at this height.
    Precommitted(Height),
    /// Appealed to the root group at this height.
    Appealed(Height),
}

impl Wire for Query {
    const MAX_BYTES: usize = witan_p2p::MAX_REQUEST_BYTES;
}

impl Wire for Answer {
    const MAX_BYTES: usize = witan_p2p::MAX_RESPONSE_BYTES;
}
