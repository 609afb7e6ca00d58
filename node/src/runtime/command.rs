//! The events that other threads send to the event loop.

use super::submission::Submission;
use super::writers::Durable;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::sync::oneshot;
use witan_p2p::{LinkRoom, ResponseToken};
use witan_replica::{Source, VerifiedMessage, WriteSeq};
use witan_storage::StorageError;
use witan_types::{GroupId, NodeId, TxId};

/// What reaches the loop.
#[derive(Debug)]
pub(crate) enum Command {
    /// A peer's message, judged, and the room that it takes until it is handled.
    Message(Source, VerifiedMessage, LinkRoom),
    /// A peer's request, judged; the token is for the answer.
    Request(NodeId, ResponseToken, VerifiedMessage),
    /// A request of ours failed.
    RequestFailed(u64),
    /// A request of ours was answered, with a judged message.
    Response(u64, VerifiedMessage),
    /// A peer came.
    PeerUp(NodeId),
    /// A peer went.
    PeerDown(NodeId),
    /// Clients' transactions, judged.
    Submit(Vec<Submission>),
    /// The owner wants the node to say nothing in consensus, or to go on.
    PauseVoting(bool),
    /// Whether a transaction waits, in whichever group.
    IsPending(TxId, oneshot::Sender<bool>),
    /// Consensus records and batches are durable.
    Durable(Durable),
    /// Ledger writes can be read.
    Written(GroupId, WriteSeq),
    /// Ledger writes are durable, up to these of each group.
    LedgerDurable(BTreeMap<GroupId, WriteSeq>),
    /// The processor is short, and what clients signed waited so long to be verified.
    ProcessorShort { waited: Duration },
    /// The disk failed.
    DiskFailed(StorageError),
    /// Stop in order: every group hears of it first, and what it says then still leaves.
    Stop,
}
