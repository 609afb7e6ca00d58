//! Client submissions and queries for groups that this node does not host.

use super::status::Parts;
use super::{Executed, Tracker};
use crate::api::backend::views::accepted;
use crate::remote::message::PartStep;
use crate::remote::{RemoteRead, RemoteStatus};
use futures::future::join_all;
use std::time::Duration;
use tokio::time::Instant;
use witan_ledger::records::reading::Step;
use witan_ledger::{Participant, PortableReceipt, Receipt, SentDecision, Store as _, TransactionOutcome};
use witan_rpc::RpcError;
use witan_rpc::parameter::Wait;
use witan_rpc::view::{ReadPoint, TransactionState, TxStatusView};
use witan_types::{BlockId, GroupId, TxId};

/// The initial delay between polls of a transaction's status; it doubles each time.
const FIRST_PAUSE: Duration = Duration::from_millis(20);
/// The maximum delay between polls.
const MAX_PAUSE: Duration = Duration::from_millis(250);

/// A transaction's status, and the block that decided it.
#[derive(Debug)]
pub(crate) struct Found {
    pub(crate) status: TxStatusView,
    pub(crate) block_id: Option<BlockId>,
}

impl Found {
    pub(crate) fn outside_blocks(status: TxStatusView) -> Found {
        Found { status, block_id: None }
    }
}

/// Exponential backoff.
struct Backoff(Duration);

impl Backoff {
    fn new() -> Backoff {
        Backoff(FIRST_PAUSE)
    }

    /// Sleeps for the next delay; returns false once the deadline has passed.
    async fn next(&mut self, deadline: Instant) -> bool {
        let until = (Instant::now() + self.0).min(deadline);
        tokio::time::sleep_until(until).await;
        self.0 = self.0.saturating_mul(2).min(MAX_PAUSE);
        Instant::now() < deadline
    }
}

impl Tracker {
    /// Runs `direct`, which waits for a transaction in the group that it was sent to. A slot move can make it end in any
    /// other group, or it may have ended there before, so this also polls them all.
    pub(crate) async fn following_moves(
        &self,
        id: TxId,
        wait: Wait,
        direct: impl Future<Output = Result<Found, RpcError>>,
    ) -> Result<Found, RpcError> {
        let poll = async {
            loop {
                tokio::time::sleep(MAX_PAUSE).await;
                let is_over = |it: &Found| {
                    it.status.group.is_some()
                        && wait.is_over(it.status.status, it.status.sealed, it.status.applied)
                };
                if let Some(found) = self.find_anywhere(id).await.filter(is_over) {
                    return Ok(found);
                }
            }
        };
        tokio::select! {
            found = direct => found,
            found = Box::pin(poll) => found,
        }
    }

    /// Looks up a transaction in all groups, if slots have ever moved.
    pub(crate) async fn find_anywhere(&self, id: TxId) -> Option<Found> {
        if !self.ledgers.directory().has_moves() {
            return None;
        }
        if let Some(status) = self.traced_everywhere(&id).await {
            return Some(self.found_here(status));
        }
        let found = join_all(
            self.ledgers
                .remote
                .groups()
                .chain(self.ledgers.remote.retired())
                .map(|group| self.find_remote(group, id)),
        )
        .await;
        found.into_iter().flatten().flatten().find(|found| found.block_id.is_some())
    }

    /// Adds the deciding block to the status of a transaction in a hosted group.
    pub(crate) fn found_here(&self, status: TxStatusView) -> Found {
        let outcome = status
            .group
            .zip(status.height)
            .and_then(|(group, height)| self.ledgers.stores.find(group, |store| store.outcome(height)));
        Found { status, block_id: outcome.map(|outcome| outcome.block_id) }
    }

    /// Polls until a member of the coordinator proves the transaction's outcome, or the transaction expires.
    pub(crate) async fn wait_remote(
        &self,
        group: GroupId,
        id: TxId,
        deadline: Instant,
    ) -> Result<(Found, Option<Executed>), RpcError> {
        let (mut pauses, mut newest) = (Backoff::new(), TransactionState::Accepted);
        while pauses.next(deadline).await {
            match self.ledgers.remote.standing(group, id).await {
                RemoteStatus::Ended(proved) => {
                    let (executed, block_id) = ended(group, proved);
                    let status = self.status_of(&executed, &Parts::new());
                    return Ok((Found { status, block_id: Some(block_id) }, Some(executed)));
                }
                RemoteStatus::Expired => {
                    let status = TxStatusView::outside_blocks(id, TransactionState::Expired);
                    return Ok((Found::outside_blocks(status), None));
                }
                RemoteStatus::Pending(..) => newest = TransactionState::Pending,
                RemoteStatus::Accepted
                | RemoteStatus::Unknown
                | RemoteStatus::Unheard
                | RemoteStatus::Unprovable => {}
            }
        }
        Err(RpcError::WaitTimeout { tx_id: id, status: newest })
    }

    /// Polls until every participant has applied the decision.
    pub(crate) async fn wait_applied_remote(
        &self,
        executed: &Executed,
        deadline: Instant,
    ) -> Result<TxStatusView, RpcError> {
        let mut pauses = Backoff::new();
        loop {
            let status = self.status_of(executed, &self.parts_of(executed).await);
            if status.applied || !status.status.is_executed() {
                return Ok(status);
            }
            if !pauses.next(deadline).await {
                return Err(RpcError::WaitTimeout { tx_id: status.tx_id, status: status.status });
            }
        }
    }

    /// Whether any participant is a remote group.
    pub(crate) fn is_partly_remote(&self, receipt: &Receipt) -> bool {
        receipt.participants.iter().any(|participant| self.ledgers.remote.has(participant.group))
    }

    /// Queries the remote participants' progress on a decided transaction.
    async fn parts_of(&self, executed: &Executed) -> Parts {
        let commits = matches!(executed.receipt.outcome, TransactionOutcome::Applied { .. });
        let id = executed.receipt.id;
        let participants = executed.receipt.participants.iter();
        let ask = |to: &Participant| {
            let (group, decision) = (to.group, Some(SentDecision { to: *to, commits }));
            async move { (group, self.ledgers.remote.part(group, executed.group, id, decision).await) }
        };
        let asked = participants.filter(|participant| self.ledgers.remote.has(participant.group));
        let parts = join_all(asked.map(ask)).await.into_iter();
        parts.map(|(group, (heard, step))| (group, (heard, off_wire(step)))).collect()
    }

    /// Queries the remote participants' progress on an undecided transaction.
    pub(super) async fn undecided_parts(
        &self,
        coordinator: GroupId,
        id: TxId,
        participants: &[GroupId],
    ) -> Parts {
        let asked = participants.iter().copied().filter(|group| self.ledgers.remote.has(*group));
        let ask =
            |group| async move { (group, self.ledgers.remote.part(group, coordinator, id, None).await) };
        let parts = join_all(asked.map(ask)).await.into_iter();
        parts.map(|(group, (heard, step))| (group, (heard, off_wire(step)))).collect()
    }

    /// Returns the status of a transaction recorded in a local block, including its remote participants' progress.
    pub(crate) async fn traced_everywhere(&self, id: &TxId) -> Option<TxStatusView> {
        if let Some(executed) = self.find(id).filter(|executed| self.is_partly_remote(&executed.receipt)) {
            return Some(self.status_of(&executed, &self.parts_of(&executed).await));
        }
        self.traced(id)
    }

    /// Looks up a transaction with no local record: in the group it was forwarded to, or else in all remote groups.
    ///
    /// # Errors
    /// If no group knows it and at least one is unreachable.
    pub(crate) async fn query_remote(&self, id: TxId) -> Result<TxStatusView, RpcError> {
        // After a move it may end in another group than the one that it was sent to.
        let groups: Vec<GroupId> =
            match self.ledgers.remote.keeps(&id).filter(|_| !self.ledgers.directory().has_moves()) {
                Some(group) => vec![group],
                None => self.ledgers.remote.groups().chain(self.ledgers.remote.retired()).collect(),
            };
        // The former hosts of a retired shard may be gone for good.
        let find = async |group| match self.find_remote(group, id).await {
            Err(_) if self.ledgers.directory().is_retired(group) => Ok(None),
            found => found,
        };
        let found = join_all(groups.into_iter().map(find)).await;
        let (found, unheard): (Vec<_>, Vec<_>) = found.into_iter().partition(Result::is_ok);
        let status = found.into_iter().flatten().flatten().map(|found| found.status);
        let status = status.min_by_key(|it| (!it.status.is_executed(), it.group.is_none()));
        match (status, unheard.into_iter().find_map(Result::err)) {
            (Some(status), _) => Ok(status),
            (None, Some(error)) => Err(error),
            (None, None) => Ok(TxStatusView::outside_blocks(id, TransactionState::Unknown)),
        }
    }

    /// Looks up a transaction in one remote group; `None` if the queried members do not know it.
    pub(crate) async fn find_remote(&self, group: GroupId, id: TxId) -> Result<Option<Found>, RpcError> {
        Ok(match self.ledgers.remote.standing(group, id).await {
            RemoteStatus::Unheard => return Err(self.ledgers.remote.unreachable(group)),
            RemoteStatus::Unprovable => return Err(self.ledgers.remote.not_hosted(group)),
            RemoteStatus::Unknown => None,
            RemoteStatus::Accepted => Some(Found::outside_blocks(accepted(id))),
            RemoteStatus::Expired => {
                Some(Found::outside_blocks(TxStatusView::outside_blocks(id, TransactionState::Expired)))
            }
            RemoteStatus::Pending(since, participants) => {
                let parts = self.undecided_parts(group, id, &participants).await;
                let status = self.pending_since(&id, group, since, &participants, &parts);
                Some(Found::outside_blocks(status))
            }
            RemoteStatus::Ended(proved) => Some(self.found_remote(group, proved).await),
        })
    }

    pub(crate) async fn found_remote(&self, group: GroupId, proved: PortableReceipt) -> Found {
        let (executed, block_id) = ended(group, proved);
        Found { status: self.status_of(&executed, &self.parts_of(&executed).await), block_id: Some(block_id) }
    }
}

impl RemoteRead {
    pub(crate) fn point(&self, group: GroupId) -> ReadPoint {
        ReadPoint { group, height: self.height, block_id: self.block_id }
    }
}

fn ended(group: GroupId, proved: PortableReceipt) -> (Executed, BlockId) {
    let header = proved.header.header;
    let executed = Executed { group, height: header.height, sealed: true, receipt: proved.receipt };
    (executed, header.id())
}

fn off_wire(step: PartStep) -> Step {
    match step {
        PartStep::Asked => Step::Asked,
        PartStep::Prepared(height) => Step::Prepared(height),
        PartStep::Refused(height) => Step::Refused(height),
        PartStep::Applied(height) => Step::Applied(height),
        PartStep::Released(height) => Step::Released(height),
        PartStep::Precommitted(height) => Step::Precommitted(height),
        PartStep::Appealed(height) => Step::Appealed(height),
    }
}
