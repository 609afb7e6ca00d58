//! Transaction status, derived from flushed receipts and the records of pending cross-shard transactions.

use super::Tracker;
use crate::api::backend::views::{value_view, version_of};
use std::collections::BTreeMap;
use witan_ledger::records::reading::{self, Step};
use witan_ledger::two_phase::CoordinatorRecord;
use witan_ledger::{BlockCommit, Participant, Read, Receipt, SentDecision, Store as _, TransactionOutcome};
use witan_rpc::encoding::Blob;
use witan_rpc::view::{Phase, PhaseView, ReadView, TransactionResult, TransactionState, TxStatusView};
use witan_types::{GroupId, Height, TxId};

/// A decided transaction, with the location of its receipt.
#[derive(Debug)]
pub(crate) struct Executed {
    /// The coordinator.
    pub(crate) group: GroupId,
    pub(crate) height: Height,
    pub(crate) sealed: bool,
    pub(crate) receipt: Receipt,
}

/// The progress of remote participants: whether each has applied the decision, and its latest step.
pub(crate) type Parts = BTreeMap<GroupId, (bool, Step)>;

impl Tracker {
    /// Returns the status of a transaction that is recorded in a local block.
    pub(crate) fn traced(&self, id: &TxId) -> Option<TxStatusView> {
        // Check the receipt again: the transaction may be decided between the first two lookups.
        let mut status = self.executed(id).or_else(|| self.pending(id)).or_else(|| self.executed(id))?;
        self.confirm_reads_here(&mut status);
        Some(status)
    }

    /// Returns the status of an executed transaction from its receipt.
    pub(crate) fn executed(&self, id: &TxId) -> Option<TxStatusView> {
        self.find(id).map(|executed| self.status_of(&executed, &Parts::new()))
    }

    /// Returns the status for the receipt at index `place` of a newly executed block.
    pub(crate) fn just_executed(&self, commit: &BlockCommit, place: usize) -> Option<TxStatusView> {
        let (group, height) = (commit.outcome.group, commit.outcome.height);
        let sealed =
            self.ledgers.shared.sealed().borrow().get(&group).is_some_and(|sealed| *sealed >= height);
        let receipt = commit.receipts.get(place)?.clone();
        Some(self.status_of(&Executed { group, height, sealed, receipt }, &Parts::new()))
    }

    /// Finds the receipt of a transaction that a hosted group coordinated.
    pub(crate) fn find(&self, id: &TxId) -> Option<Executed> {
        self.ledgers.stores.find_any(|group, store| {
            let (height, receipt) = store.find_transaction(id)?;
            Some(Executed { group, height, sealed: height <= store.sealed_tip(), receipt })
        })
    }

    /// Builds a status from a receipt and the known progress of remote participants.
    pub(crate) fn status_of(&self, executed: &Executed, parts: &Parts) -> TxStatusView {
        let Executed { group, height, sealed, receipt } = executed;
        let applied = receipt
            .participants
            .iter()
            // A shard retires only without locks, so it has applied every commit.
            .all(|it| {
                self.has_applied_decision(*group, it, parts) || self.ledgers.directory().is_retired(it.group)
            });
        let phases = self.phases_of(*group, *height, receipt, parts);
        let (status, mut result) = ended(receipt.outcome.clone());
        self.flag_provisional(&mut result.reads, executed);
        let (result, group, height, sealed) = (Some(result), Some(*group), Some(*height), *sealed);
        TxStatusView {
            tx_id: receipt.id,
            status,
            result,
            group,
            height,
            sealed,
            applied,
            phases,
            proof: None,
            witness: None,
        }
    }

    /// Returns the status of a transaction that its coordinator has not decided yet.
    fn pending(&self, id: &TxId) -> Option<TxStatusView> {
        let (group, known): (GroupId, CoordinatorRecord) = self
            .ledgers
            .stores
            .find_any(|group, store| reading::coordinator_record(store, id).map(|known| (group, known)))?;
        let participants: Vec<GroupId> = known.participants.to_vec();
        Some(self.pending_since(id, group, known.since_height, &participants, &Parts::new()))
    }

    /// Builds the status of a transaction that has been pending in `group` since height `since`.
    pub(crate) fn pending_since(
        &self,
        id: &TxId,
        group: GroupId,
        since: Height,
        participants: &[GroupId],
        parts: &Parts,
    ) -> TxStatusView {
        let own = self.ledgers.stores.find(group, |store| reading::three_phase_step(store, id));
        let (phase, height) = own.map_or((Phase::Pending, Some(since)), phase_of_step);
        let asked = PhaseView { group, phase, height };
        let others = participants.iter().map(|other| self.phase_of(group, id, *other, None, parts));
        let phases = std::iter::once(asked).chain(others).collect();
        let group = Some(group);
        TxStatusView { group, phases, ..TxStatusView::outside_blocks(*id, TransactionState::Pending) }
    }

    /// Whether a participant has applied the coordinator's decision.
    fn has_applied_decision(&self, coordinator: GroupId, participant: &Participant, parts: &Parts) -> bool {
        self.ledgers
            .read(participant.group, |store| Ok(reading::has_heard(store, coordinator, participant)))
            .unwrap_or_else(|_| parts.get(&participant.group).is_some_and(|(heard, _)| *heard))
    }

    fn phases_of(
        &self,
        coordinator: GroupId,
        height: Height,
        receipt: &Receipt,
        parts: &Parts,
    ) -> Vec<PhaseView> {
        if receipt.participants.is_empty() {
            return Vec::new();
        }
        let (phase, commits) = match receipt.outcome {
            TransactionOutcome::Applied { .. } => (Phase::Committed, true),
            _ if receipt.outcome.is_abort() => (Phase::Aborted, false),
            _ => (Phase::Failed, false),
        };
        let decided = PhaseView { group: coordinator, phase, height: Some(height) };
        let others = receipt.participants.iter().map(|to| {
            let decision = SentDecision { to: *to, commits };
            self.phase_of(coordinator, &receipt.id, to.group, Some(decision), parts)
        });
        std::iter::once(decided).chain(others).collect()
    }

    /// Returns a transaction's phase in one participant.
    fn phase_of(
        &self,
        coordinator: GroupId,
        id: &TxId,
        group: GroupId,
        decision: Option<SentDecision>,
        parts: &Parts,
    ) -> PhaseView {
        let own = self.ledgers.read(group, |store| Ok(reading::step(store, coordinator, id, decision)));
        let step = own.unwrap_or_else(|_| parts.get(&group).map_or(Step::Asked, |(_, step)| *step));
        let (phase, height) = phase_of_step(step);
        PhaseView { group, phase, height }
    }
}

pub(crate) fn phase_of_step(step: Step) -> (Phase, Option<Height>) {
    match step {
        Step::Asked => (Phase::Asked, None),
        Step::Prepared(height) => (Phase::Prepared, Some(height)),
        Step::Refused(height) => (Phase::Refused, Some(height)),
        Step::Applied(height) => (Phase::Applied, height),
        Step::Released(height) => (Phase::Released, height),
        Step::Precommitted(height) => (Phase::Precommitted, Some(height)),
        Step::Appealed(height) => (Phase::Appealed, Some(height)),
    }
}

/// Converts an outcome to its RPC state and result.
pub(crate) fn ended(outcome: TransactionOutcome) -> (TransactionState, TransactionResult) {
    let (reason, failed_check) = (outcome.reason().map(str::to_owned), outcome.failed_check());
    let failed_call = outcome.failed_call().map(Into::into);
    let (state, reads) = match outcome {
        TransactionOutcome::Applied { reads } => {
            (TransactionState::Committed, reads.into_iter().map(read_view).collect())
        }
        _ if outcome.is_abort() => (TransactionState::Aborted, Vec::new()),
        _ => (TransactionState::Failed, Vec::new()),
    };
    (state, TransactionResult { reason, reads, failed_check, failed_call, calls: Vec::new() }.with_calls())
}

fn read_view(read: Read) -> ReadView {
    ReadView {
        value: read.entry.as_ref().map(|entry| value_view(&entry.value)),
        version: version_of(read.entry.as_ref()),
        expires_at_ms: read.entry.and_then(|entry| entry.expires_at_ms()),
        key: Blob::from(read.key.0),
        encoding: None,
        provisional: None,
    }
}
