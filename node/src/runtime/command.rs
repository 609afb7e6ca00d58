//! The events that other threads send to the event loop.

use super::groups::OpenGroup;
use super::submission::{Routed, Submission};
use super::writers::{Barrier, Durable};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::sync::oneshot;
use witan_ledger::configuration::SignedRecovery;
use witan_ledger::reads::Cut;
use witan_p2p::{LinkRoom, ResponseToken};
use witan_replica::event::LowSpace;
use witan_replica::host::{NoCut, Subject};
use witan_replica::window::Presence;
use witan_replica::{Event, SignerView, Source, VerifiedMessage, WriteSeq};
use witan_storage::StorageError;
use witan_types::{GroupId, NodeId, Signature, TxId};

/// An input to the event loop.
#[derive(Debug)]
pub(crate) enum Command {
    /// A verified peer message, with the link capacity that it holds until it is handled.
    Message(Source, VerifiedMessage, LinkRoom),
    /// A verified peer request, with the token for responding.
    Request(NodeId, ResponseToken, VerifiedMessage),
    /// An outgoing request failed.
    RequestFailed(u64),
    /// A verified response to an outgoing request.
    Response(u64, VerifiedMessage),
    /// A peer connected.
    PeerUp(NodeId),
    /// A peer disconnected.
    PeerDown(NodeId),
    /// Verified client submissions.
    Submit(Vec<Submission>),
    /// The operator pauses (`true`) or resumes voting.
    PauseVoting(bool),
    /// The operator asks for the vote back wherever the signing records are lost.
    Rejoin,
    /// A recovery of the root group, with the channel for the reason of a refusal.
    Recover(Box<SignedRecovery>, oneshot::Sender<Result<(), String>>),
    /// Asks whether a transaction is pending in any hosted group.
    IsPending(TxId, oneshot::Sender<bool>),
    /// Asks for the state of unverified transactions that have met a full admission window.
    Presence(Vec<Routed>, oneshot::Sender<Vec<Presence>>),
    /// Asks for a fresh cut of some keys.
    Read(Subject, oneshot::Sender<Result<Cut, NoCut>>),
    /// Consensus records and batches are durable.
    Durable(Durable),
    /// A group's ledger writes are readable up to this sequence number.
    Written(GroupId, WriteSeq),
    /// Each group's ledger writes are durable up to its sequence number.
    LedgerDurable(BTreeMap<GroupId, WriteSeq>),
    /// CPU contention was detected; `waited` is the queueing delay of client signatures.
    CpuPressure { waited: Duration },
    /// An event from state sync for one replica.
    Step(GroupId, Box<Event>),
    /// Drops a group's replica, so that its ledger can be replaced. The barrier is released when its writes are done.
    Close(GroupId, Barrier),
    /// Adds the new replica of a closed group, or the first of a group that this node joins.
    Open(GroupId, Box<OpenGroup>),
    /// The disks that are nearly full have changed.
    LowSpace(LowSpace),
    /// The remote signer's state, or `None` when its connection has ended.
    Signer(Option<SignerView>),
    /// The signer's verified answers to the requests with this ID.
    Signed(u64, Vec<Option<Signature>>),
    /// The disk failed.
    DiskFailed(StorageError),
    /// Starts a graceful shutdown. Every group is notified first, and its final messages are still sent.
    Stop,
}
