//! Crash point enumeration along the transaction pipeline, from submission to ledger sync and log truncation.
//!
//! One run lists the crash points that nodes pass; further runs then crash at each of them.

use super::SimFault;
use crate::host::disk::SyncContent;
use crate::report::trace::TraceEvent;
use crate::scenario::plan::Plan;
use crate::scenario::{GROUP, Scenario};
use crate::world::{ReplicaEvent, World};
use serde::Serialize;
use witan_replica::Message;
use witan_replica::attack::is_proposal;
use witan_replica::message::split_epoch;
use witan_types::{GroupId, IdentifiedTransaction, Wire as _};

/// The time after submission for which crash points count, in µs. By then the transactions are durable everywhere
/// and deleted from the logs.
const WINDOW_US: u64 = 800_000;
/// Downtime of the first crashed node, and (`DOWN_STEP`) the increment for each further one, in microseconds.
const DOWN: u64 = 1_000_000;
const DOWN_STEP: usize = 30_000;
/// The main batch author, and (`TO_AUTHOR`) the number of transactions submitted to it.
const AUTHOR: usize = 1;
const TO_AUTHOR: usize = 3;
/// The node that authors one more batch.
const SECOND_AUTHOR: usize = 2;
/// The node that receives no batches, so it must fetch those that a block references.
const WITHOUT_BATCHES: usize = 3;

/// A stage of the pipeline at which a node can crash.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Step {
    /// A client's transactions reach the node.
    Asked,
    /// The node has created or received a batch, but not queued it for writing.
    BatchToWrite,
    /// The batch is being written.
    BatchWriting,
    /// The batch is on disk, but the replica has not been notified.
    BatchWritten,
    /// The node is about to send a batch to one member.
    BatchSent,
    /// A batch reaches the node.
    BatchHeard,
    /// The node is about to acknowledge that it stores a batch.
    HeldSent,
    /// A batch acknowledgement reaches the node.
    HeldHeard,
    /// The node is about to send one member the certificate that a quorum stores a batch.
    ReadySent,
    /// A batch certificate reaches the node.
    ReadyHeard,
    /// The node is about to send a proposal to one member.
    ProposalSent,
    /// A proposal reaches the node.
    ProposalHeard,
    /// The node is about to request a batch that a decided block references.
    FetchSent,
    /// A batch request reaches the node.
    FetchHeard,
    /// The node is about to answer a batch request.
    FetchedSent,
    /// The response to a batch request reaches the node.
    FetchedHeard,
    /// The node has consensus records, but has not queued them for writing.
    RecordsToWrite,
    /// A log sync that contains only consensus records is in progress.
    RecordsWriting,
    /// The records are on disk, but the replica has not been notified.
    RecordsWritten,
    /// The node has a block or seal for the ledger, but has not queued it for writing.
    BlockToWrite,
    /// Blocks and seals are being written, without a sync.
    BlockWriting,
    /// Blocks and seals are readable, but the replica has not been notified.
    BlockWritten,
    /// Clients have been notified of the blocks and seals.
    BlockTold,
    /// The ledger is being synced.
    LedgerSyncing,
    /// The ledger is durable, but the engine has not been notified.
    LedgerSynced,
    /// The engine knows that the ledger is durable, and the resulting deletions are queued.
    LedgerTold,
    /// The node has batches to delete, but has not queued the deletion.
    ForgetToWrite,
    /// Batches are being deleted.
    Forgetting,
    /// The batches have been deleted.
    Forgotten,
    /// The log is being truncated, in a sync that deletes no batches.
    Truncating,
    /// The log has been truncated.
    Truncated,
    /// The node has a new log head, but has not queued it for writing.
    HeadToWrite,
    /// A log sync that contains a head is in progress.
    HeadWriting,
    /// The head is on disk.
    HeadWritten,
    /// The node has durable statements, but has not sent them to its signer.
    SignToAsk,
    /// The signer has admitted them, and is syncing its state.
    SignerWriting,
    /// The signer's state is on disk, but it has not answered.
    SignerWritten,
    /// The signatures reach the node, which has not sent or counted them.
    SignedHeard,
}

impl Step {
    /// The further steps of an epoch change.
    pub const OF_EPOCHS: [Step; 3] = [Step::HeadToWrite, Step::HeadWriting, Step::HeadWritten];

    /// The further steps with a remote signer.
    pub const OF_SIGNERS: [Step; 4] =
        [Step::SignToAsk, Step::SignerWriting, Step::SignerWritten, Step::SignedHeard];

    /// All steps within one epoch.
    pub const ALL: [Step; 31] = [
        Step::Asked,
        Step::BatchToWrite,
        Step::BatchWriting,
        Step::BatchWritten,
        Step::BatchSent,
        Step::BatchHeard,
        Step::HeldSent,
        Step::HeldHeard,
        Step::ReadySent,
        Step::ReadyHeard,
        Step::ProposalSent,
        Step::ProposalHeard,
        Step::FetchSent,
        Step::FetchHeard,
        Step::FetchedSent,
        Step::FetchedHeard,
        Step::RecordsToWrite,
        Step::RecordsWriting,
        Step::RecordsWritten,
        Step::BlockToWrite,
        Step::BlockWriting,
        Step::BlockWritten,
        Step::BlockTold,
        Step::LedgerSyncing,
        Step::LedgerSynced,
        Step::LedgerTold,
        Step::ForgetToWrite,
        Step::Forgetting,
        Step::Forgotten,
        Step::Truncating,
        Step::Truncated,
    ];

    /// Whether this step occurs only in groups that disseminate transactions in batches.
    pub fn is_of_batches(self) -> bool {
        !matches!(
            self,
            Step::Asked
                | Step::ProposalSent
                | Step::ProposalHeard
                | Step::RecordsToWrite
                | Step::RecordsWriting
                | Step::RecordsWritten
                | Step::BlockToWrite
                | Step::BlockWriting
                | Step::BlockWritten
                | Step::BlockTold
                | Step::LedgerSyncing
                | Step::LedgerSynced
                | Step::LedgerTold
                | Step::Truncating
                | Step::Truncated
                | Step::HeadToWrite
                | Step::HeadWriting
                | Step::HeadWritten
        ) && !Step::OF_SIGNERS.contains(&self)
    }
}

/// The nodes to crash when the crash point is reached.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Whom {
    /// The author of most of the batches.
    Author,
    /// The current leader.
    Leader,
    /// A validator that is neither author nor leader: the one at the crash point if it qualifies, otherwise the first
    /// that does.
    Other,
    /// All nodes at once, including followers, whose data could otherwise mask what the validators lost.
    All,
    /// No node, but the signer of the one at the crash point.
    Signer,
    /// No node, but all signers at once.
    Signers,
}

impl Whom {
    /// All targets that are nodes.
    pub const ALL: [Whom; 4] = [Whom::Author, Whom::Leader, Whom::Other, Whom::All];
}

/// The kind of crash, which determines the writes that survive.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Crash {
    /// Power loss: only synced writes survive. The node's signer loses power too.
    Power,
    /// Process crash: completed ledger writes survive too, even if unsynced.
    Process,
}

/// A planned crash at one crash point of the pipeline.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PipelineCrash {
    /// The crash point, numbered from 1 in the order in which nodes reach them; 0 means no crash.
    pub place: usize,
    /// The nodes to crash.
    pub whom: Whom,
    /// The kind of crash.
    pub crash: Crash,
}

/// The record of a planned crash that occurred.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Crashed {
    /// The node that reached the crash point.
    pub node: usize,
    /// That node's pipeline step.
    pub step: Step,
    /// The nodes that crashed.
    pub hit: Vec<usize>,
}

/// The crash points seen in a run.
#[derive(Debug, Default)]
pub(crate) struct CrashPoints {
    /// End of the counting window; `None` before the transactions are submitted and after counting stops.
    open_until_us: Option<u64>,
    /// The crash points in order, each with the node that reached it.
    pub(crate) places: Vec<(usize, Step)>,
    pub(crate) crashed: Option<Crashed>,
}

impl CrashPoints {
    /// Whether to drop this message because it is a batch for the `WITHOUT_BATCHES` node.
    pub(crate) fn loses(&self, to: usize, bytes: &[u8]) -> bool {
        self.open_until_us.is_some()
            && to == WITHOUT_BATCHES
            && matches!(Message::decode(split_epoch(bytes).1), Ok(Message::Batch(_)))
    }
}

impl Scenario {
    /// Returns the kind of crash, if this run enumerates pipeline crash points.
    pub(crate) fn planned_crash(&self) -> Option<Crash> {
        if let Plan::CrashInPipeline(planned) = *self.inner_plan() { Some(planned.crash) } else { None }
    }
}

impl World {
    /// Submits all transactions at once and starts counting crash points. In a run with epochs, the operators also
    /// replace the last validator.
    pub(crate) fn fill_pipeline(&mut self) {
        if self.scenario.has_epochs() {
            self.plan_change();
            self.approve_planned();
        }
        self.plan.crash_points.open_until_us = Some(self.queue.now_us().saturating_add(WINDOW_US));
        let wall_ms = self.queue.wall_ms();
        for at in std::iter::repeat_n(AUTHOR, TO_AUTHOR).chain([SECOND_AUTHOR]) {
            let Some(transaction) = self.load.clients.spanning(wall_ms) else { return };
            self.record(&transaction);
            let transaction = IdentifiedTransaction::from(transaction);
            self.schedule_replica(500, at, GROUP, ReplicaEvent::Submit(transaction));
        }
    }

    /// Registers a crash point and triggers the planned crash if it is due. Returns whether this node crashed.
    pub(crate) fn crash_point(&mut self, at: usize, step: Step) -> bool {
        let Plan::CrashInPipeline(planned) = *self.scenario.inner_plan() else { return false };
        let is_open = self.plan.crash_points.open_until_us.is_some_and(|until| self.queue.now_us() < until);
        if !is_open || at >= self.scenario.nodes + usize::from(self.scenario.has_epochs()) {
            self.plan.crash_points.open_until_us = self.plan.crash_points.open_until_us.filter(|_| is_open);
            return false;
        }
        self.plan.crash_points.places.push((at, step));
        if self.plan.crash_points.places.len() != planned.place {
            return false;
        }
        self.plan.crash_points.open_until_us = None;
        let (incarnation, hit) = (self.nodes.node(at).incarnation, self.hit(planned.whom, at));
        self.trace.event(
            self.queue.now_us(),
            at,
            TraceEvent::Fault(format!("planned crash of {hit:?} at {step:?}")),
        );
        for (down, node) in (DOWN..).step_by(DOWN_STEP).zip(&hit) {
            self.inject(SimFault::crash(*node), down);
        }
        match planned.whom {
            Whom::Signer => self.crash_signer(at),
            Whom::Signers => (0..self.scenario.all_nodes()).for_each(|home| self.crash_signer(home)),
            _ => {}
        }
        self.plan.crash_points.crashed = Some(Crashed { node: at, step, hit });
        self.apply_faults();
        self.nodes.node(at).incarnation != incarnation
    }

    /// Like `crash_point`, for a message that is about to be sent or, with `is_received`, received.
    pub(crate) fn message_crash_point(
        &mut self,
        at: usize,
        group: GroupId,
        bytes: &[u8],
        is_received: bool,
    ) -> bool {
        if self.plan.crash_points.open_until_us.is_none() {
            return false;
        }
        let (sent, delay) = match Message::decode(split_epoch(bytes).1) {
            Ok(Message::Batch(_)) => (Step::BatchSent, Step::BatchHeard),
            Ok(Message::BatchHeld { .. }) => (Step::HeldSent, Step::HeldHeard),
            Ok(Message::BatchReady(_)) => (Step::ReadySent, Step::ReadyHeard),
            Ok(Message::BatchesRequest(_)) => (Step::FetchSent, Step::FetchHeard),
            Ok(Message::Batches(_)) => (Step::FetchedSent, Step::FetchedHeard),
            Ok(Message::Engine(_)) if is_proposal(self.scenario.engine_of(group), bytes) => {
                (Step::ProposalSent, Step::ProposalHeard)
            }
            _ => return false,
        };
        self.crash_point(at, if is_received { delay } else { sent })
    }

    /// Like `crash_point`, for a log sync that is in progress or, with `is_done`, just completed.
    pub(crate) fn sync_crash_point(&mut self, at: usize, content: SyncContent, is_done: bool) -> bool {
        let (during, after) = match content {
            SyncContent::Head => (Step::HeadWriting, Step::HeadWritten),
            SyncContent::Batches => (Step::BatchWriting, Step::BatchWritten),
            SyncContent::Forgetting => (Step::Forgetting, Step::Forgotten),
            SyncContent::Truncation => (Step::Truncating, Step::Truncated),
            SyncContent::Records => (Step::RecordsWriting, Step::RecordsWritten),
        };
        self.crash_point(at, if is_done { after } else { during })
    }

    fn hit(&self, whom: Whom, at: usize) -> Vec<usize> {
        let leader = (0..self.scenario.nodes).find(|node| self.leads(*node, GROUP)).unwrap_or(at);
        let is_other = |node: &usize| *node != AUTHOR && *node != leader;
        match whom {
            Whom::Author => vec![AUTHOR],
            Whom::Leader => vec![leader],
            Whom::Other => {
                std::iter::once(at).chain(0..self.scenario.nodes).find(is_other).into_iter().collect()
            }
            Whom::All => (0..self.scenario.all_nodes()).collect(),
            Whom::Signer | Whom::Signers => Vec::new(),
        }
    }
}
