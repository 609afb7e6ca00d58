//! The coordinator: sends the prepares, counts the votes, and decides once.

use super::LockFailure;
use super::TwoPhase;
use crate::execute::PartEvent;
use crate::execute::pending::Stopped;
use crate::execute::runner::Part;
use crate::model::faults::PlantedFault;
use crate::model::messages::Message;
use crate::model::messages::two_phase::{Answer, Decision, Refusal};
use crate::model::rules::Rule;
use crate::model::transaction::{MAX_READ_BYTES, Place, is_read_only, reads_size, returned_key};
use crate::model::value::{AbortReason, FailureReason, Participant, Read, TransactionOutcome};
use crate::tables::coordinator::{CoordinatorRecord, CoordinatorStage, Vote};
use crate::tables::locks::Holder;
use std::collections::BTreeMap;
use witan_types::codec::encoded_length;
use witan_types::genesis::Parameters;
use witan_types::{GroupId, Op, SignedTransaction, Transaction, TxId};

/// The most due commits, aborts and retries in one block.
const MAX_DUE: usize = 512;
/// The minimum block time before the second attempt. It doubles with each further one.
const BACKOFF_MS: u64 = 20;
/// The range of the cap on that delay. The cap rises with the number of pending transactions: a few that conflict retry
/// soon, and many do not keep the group busy with refusals.
const MAX_BACKOFF_MS: std::ops::RangeInclusive<u64> = 40..=1_280;
/// The cap's increase for each pending transaction.
const BACKOFF_FOR_EACH_MS: u64 = 2;

/// The maximum size of a prepare without its transaction: its tag, attempt and age, and its length in the outbox.
pub(crate) const PREPARE_BYTES: usize = 32;

/// A participant's refusal that allows a retry.
#[derive(Clone, Copy)]
struct Refused {
    by: GroupId,
    why: Refusal,
}

impl TwoPhase<'_, '_> {
    /// Starts a cross-shard transaction whose first key this group owns.
    pub(crate) fn coordinate(&mut self, signed: &SignedTransaction, id: TxId, participants: Vec<GroupId>) {
        if let Some(group) = self.full_channel(&participants, signed) {
            return self.runner.block.defer(id, Stopped::Group(group));
        }
        if self.runner.block.is_full() || !self.runner.has_fuel_for(&signed.transaction, Part::Owned) {
            return self.runner.block.defer(id, Stopped::Full);
        }
        if !self.coordinator.has_room_to_prepare(&id, signed) || !self.has_room_for_calls(&signed.transaction)
        {
            return self.runner.block.defer(id, Stopped::Room);
        }
        let since_ms = self.runner.locks.claimed_since(&id).unwrap_or(self.now_ms);
        let record = CoordinatorRecord {
            attempt: 1,
            since_ms,
            since_height: self.runner.block.height,
            participants,
            stage: CoordinatorStage::Waiting { until_ms: 0, because: AbortReason::Conflict },
            transaction: signed.clone(),
        };
        match self.lock_part(&signed.transaction, Holder { id, attempt: 1 }, since_ms) {
            Ok(_) => {
                self.send_prepares(id, record);
                self.runner.block.note_started(id);
            }
            Err(LockFailure::Conflict(key)) => self.runner.block.defer(id, Stopped::Lock(key)),
            Err(LockFailure::Full) => self.runner.block.defer(id, Stopped::Room),
            Err(LockFailure::Failed(reason)) => {
                let outcome = self.runner.failure(&signed.transaction, reason);
                self.runner.receipt(&signed.transaction, id, outcome, Vec::new());
            }
            Err(LockFailure::CallFailed(failure)) => {
                let outcome = TransactionOutcome::CallFailed { failure, aborted: false };
                self.runner.receipt(&signed.transaction, id, outcome, Vec::new());
            }
        }
    }

    /// A participant whose channel has no room for the prepare in this block.
    fn full_channel(&self, participants: &[GroupId], signed: &SignedTransaction) -> Option<GroupId> {
        let route = self.routes.plan(&signed.transaction, self.runner.ownership.map());
        let bytes = signed.size() + PREPARE_BYTES + route.as_ref().map_or(0, encoded_length);
        let has_room = |group: &&GroupId| self.channels.has_room_for_prepare(**group, bytes);
        participants.iter().find(|group| !has_room(group)).copied()
    }

    /// Starts an attempt, once this group's own keys are locked.
    fn send_prepares(&mut self, id: TxId, record: CoordinatorRecord) {
        let stage = CoordinatorStage::Preparing {
            taken_at_ms: self.now_ms,
            deadline_ms: self.deadline_ms(&record),
            votes: Vec::new(),
        };
        let CoordinatorRecord { attempt, since_ms, .. } = record;
        let transaction = record.transaction.clone();
        let route = self.routes.plan(&transaction.transaction, self.runner.ownership.map());
        let prepare = match route.clone() {
            Some(route) => Message::RoutedPrepare { attempt, since_ms, transaction, route },
            None => Message::Prepare { attempt, since_ms, transaction },
        };
        self.routes.set(id, route);
        self.channels.broadcast(&record.participants, &prepare);
        self.coordinator.put(id, CoordinatorRecord { stage, ..record });
    }

    /// The deadline for the votes of an attempt that starts now. A read-only transaction holds its locks briefly, and doubles
    /// that time with each attempt so that slow groups can answer. In all it takes no longer than a write, except for conflicts.
    fn deadline_ms(&self, record: &CoordinatorRecord) -> u64 {
        if self.runner.epochs.has(Rule::Farewells) && self.has_left(record) {
            return self.now_ms;
        }
        let transaction = &record.transaction.transaction;
        let Parameters { read_timeout_ms, prepare_timeout_ms, .. } = *self.parameters;
        if !is_read_only(transaction) {
            return self.now_ms.saturating_add(prepare_timeout_ms);
        }
        let doublings = u32::try_from(record.attempt.saturating_sub(1)).unwrap_or(u32::MAX);
        let factor = 2_u64.checked_pow(doublings).unwrap_or(u64::MAX);
        let longer_ms = self.now_ms.saturating_add(read_timeout_ms.saturating_mul(factor));
        let least_ms = self.now_ms.saturating_add(read_timeout_ms);
        let last_ms = self.last_deadline_ms(record).max(least_ms);
        longer_ms.min(last_ms).min(transaction.expires_at_ms)
    }

    /// Handles a vote. A yes on any attempt but the current one is answered with an abort, which releases its locks.
    pub(crate) fn on_vote(&mut self, source: GroupId, id: TxId, attempt: u64, answer: Answer) {
        let awaited = self.coordinator.get(&id).filter(|it| self.awaits(it, source, attempt)).cloned();
        match (awaited, answer) {
            (None, Answer::No { .. }) => {}
            (None, Answer::Yes { .. }) => {
                let stale = self.group.planted.is(PlantedFault::CommitToStaleAttempt);
                let decision = if stale { Decision::Commit } else { Decision::Abort };
                self.send_decision(source, id, attempt, decision);
            }
            (Some(record), Answer::Yes { reads }) => {
                self.count_vote(id, record, Vote { group: source, reads })
            }
            (Some(record), Answer::No { refusal: why @ (Refusal::Conflict | Refusal::Full) }) => {
                let refused = Some(Refused { by: source, why });
                self.retry_later(id, record, AbortReason::Conflict, refused);
            }
            (Some(_), Answer::No { refusal: Refusal::CheckFailed(check) }) => {
                self.abort(&id, TransactionOutcome::CheckFailed { check, aborted: true });
            }
            (Some(_), Answer::No { refusal: Refusal::CallFailed(failure) }) => {
                self.abort(&id, TransactionOutcome::CallFailed { failure, aborted: true });
            }
            (Some(_), Answer::No { refusal: Refusal::Failed(reason) }) => {
                self.abort(&id, TransactionOutcome::Aborted { reason: AbortReason::Failed(reason) });
            }
        }
    }

    /// Whether this group's vote on this attempt is outstanding.
    fn awaits(&self, record: &CoordinatorRecord, source: GroupId, attempt: u64) -> bool {
        let counts_all = self.group.planted.is(PlantedFault::OldVoteCounts);
        match &record.stage {
            CoordinatorStage::Waiting { .. } | CoordinatorStage::Precommitted { .. } => false,
            CoordinatorStage::Preparing { votes, .. } => {
                (record.attempt == attempt || counts_all)
                    && record.participants.contains(&source)
                    && votes.iter().all(|vote| vote.group != source)
            }
        }
    }

    fn count_vote(&mut self, id: TxId, mut record: CoordinatorRecord, vote: Vote) {
        if let CoordinatorStage::Preparing { votes, .. } = &mut record.stage {
            votes.push(vote);
            let bytes: usize = votes.iter().map(|vote| reads_size(&vote.reads)).sum();
            if bytes > MAX_READ_BYTES {
                let reason = AbortReason::Failed(FailureReason::ReadTooLarge);
                return self.abort(&id, TransactionOutcome::Aborted { reason });
            }
        }
        self.coordinator.put(id, record);
    }

    /// Takes the due steps: first the commits, then the most overdue deadlines and retries.
    pub(crate) fn settle_due(&mut self) {
        let mut may_commit = true;
        for id in self.coordinator.due(self.now_ms, MAX_DUE) {
            let Some(record) = self.coordinator.get(&id) else { continue };
            let has_room_for_message = |group: &GroupId| self.channels.has_room_for_message(*group);
            if !record.participants.iter().all(has_room_for_message) {
                continue;
            }
            let precommits = record.transaction.transaction.is_three_phase() && !record.is_precommitted();
            if let Some(votes) = record.all_votes() {
                // Once one commit finds no room, the rest wait too, or hundreds would be measured in vain.
                may_commit = may_commit && self.has_room_to_commit(votes);
                if !may_commit {
                    continue;
                }
            }
            let record = record.clone();
            match (&record.stage, record.all_votes()) {
                (_, Some(_)) if precommits => self.precommit(id, record),
                (CoordinatorStage::Precommitted { .. }, None) => {}
                (_, Some(votes)) => self.commit(&id, &record.transaction.transaction, votes),
                (CoordinatorStage::Preparing { .. }, None) => self.miss_deadline(id, record),
                (CoordinatorStage::Waiting { because, .. }, None) => {
                    let because = *because;
                    self.retry(id, record, because);
                }
            }
            self.runner.block.next_index();
        }
    }

    /// Whether the block has room for a commit with these votes' reads. If not, it stays due for the next block.
    fn has_room_to_commit(&self, votes: &[Vote]) -> bool {
        let elsewhere: usize = votes.iter().map(|vote| reads_size(&vote.reads)).sum();
        !self.runner.block.is_full()
            && self.runner.block.receipt_room() >= elsewhere.saturating_add(MAX_READ_BYTES)
    }

    /// Commits a transaction for which all groups have voted.
    fn commit(&mut self, id: &TxId, transaction: &Transaction, votes: &[Vote]) {
        let elsewhere: usize = votes.iter().map(|vote| reads_size(&vote.reads)).sum();
        let own = self.apply_part(transaction, *id);
        if reads_size(&own).saturating_add(elsewhere) > MAX_READ_BYTES {
            self.runner.block.overlay.undo();
            let reason = AbortReason::Failed(FailureReason::ReadTooLarge);
            return self.abort(id, TransactionOutcome::Aborted { reason });
        }
        if transaction.is_three_phase() {
            let writes = self.runner.block.overlay.writes();
            self.runner.block.note_part(PartEvent::Released { id: *id, writes });
        }
        self.runner.block.overlay.keep();
        let reads = self.merge(id, transaction, own, votes);
        self.end_transaction(id, TransactionOutcome::Applied { reads }, Decision::Commit);
    }

    /// Merges all groups' reads in the order of the transaction's ops.
    fn merge(&self, id: &TxId, transaction: &Transaction, own: Vec<Read>, votes: &[Vote]) -> Vec<Read> {
        let mut of_group: BTreeMap<GroupId, std::vec::IntoIter<Read>> =
            votes.iter().map(|vote| (vote.group, vote.reads.clone().into_iter())).collect();
        of_group.insert(self.group.id, own.into_iter());
        let read = |op: &Op| {
            let key = returned_key(transaction, op)?;
            of_group.get_mut(&self.routes.owner(id, &key)?)?.next()
        };
        transaction.ops.iter().filter_map(read).collect()
    }

    /// Whether a transaction that missed its deadline gets another attempt.
    fn may_retry_read(&self, record: &CoordinatorRecord) -> bool {
        is_read_only(&record.transaction.transaction) && self.now_ms < self.last_deadline_ms(record)
    }

    fn last_deadline_ms(&self, record: &CoordinatorRecord) -> u64 {
        record.since_ms.saturating_add(self.parameters.prepare_timeout_ms)
    }

    /// Whether a participant has left. It never votes, and its slots have a new owner.
    fn has_left(&self, record: &CoordinatorRecord) -> bool {
        record.participants.iter().any(|group| self.channels.is_closed(*group))
    }

    /// Ends the wait of each attempt with a participant that has left.
    pub(crate) fn expire_unanswerable(&mut self) {
        let records: Vec<_> = self.coordinator.records().filter(|it| self.has_left(it)).cloned().collect();
        for mut record in records {
            if let CoordinatorStage::Preparing { deadline_ms, .. } = &mut record.stage {
                *deadline_ms = self.now_ms;
                self.coordinator.put(record.transaction.id(), record);
            }
        }
    }

    fn miss_deadline(&mut self, id: TxId, record: CoordinatorRecord) {
        let reason = AbortReason::Deadline;
        if self.has_left(&record) || self.may_retry_read(&record) {
            self.retry_later(id, record, reason, None);
        } else {
            self.abort(&id, TransactionOutcome::Aborted { reason });
        }
    }

    /// Ends the attempt and schedules the next, unless the transaction would expire first or too many wait. The group that
    /// refused holds no lock, and needs no decision.
    fn retry_later(
        &mut self,
        id: TxId,
        record: CoordinatorRecord,
        because: AbortReason,
        refused: Option<Refused>,
    ) {
        let CoordinatorRecord { attempt, .. } = record;
        let until_ms = self.next_attempt_ms(&id, attempt);
        let is_late = until_ms > record.transaction.transaction.expires_at_ms;
        if is_late || !self.coordinator.has_room_to_wait(&record) {
            return self.abort(&id, TransactionOutcome::Aborted { reason: because });
        }
        if matches!(record.stage, CoordinatorStage::Preparing { .. }) {
            let holder = Holder { id, attempt };
            // Only a conflict earns a claim: a full or silent group must not block other transactions.
            let decision = if refused.is_some_and(|refused| refused.why == Refusal::Conflict) {
                self.yield_locks(&record.transaction.transaction, holder, record.since_ms);
                Decision::StepBack
            } else {
                self.release(&holder);
                Decision::Abort
            };
            let refused = refused.map(|refused| refused.by);
            for group in record.participants.iter().filter(|group| Some(**group) != refused) {
                self.send_decision(*group, id, attempt, decision);
            }
        }
        let (attempt, stage) = (attempt.saturating_add(1), CoordinatorStage::Waiting { until_ms, because });
        let next = CoordinatorRecord { attempt, stage, ..record };
        self.coordinator.put(id, next);
    }

    /// Starts the next attempt, or postpones it if there is no room.
    fn retry(&mut self, id: TxId, record: CoordinatorRecord, because: AbortReason) {
        let signed = &record.transaction;
        // A verdict may have ended it at a participant whose slots have since moved here.
        let expiry = self.group.expiry_of(id, signed.transaction.expires_at_ms);
        let has_ended = signed.transaction.is_three_phase() && self.runner.moves.has_inherited(&expiry);
        if signed.transaction.expires_at_ms < self.now_ms || has_ended {
            return self.abort(&id, TransactionOutcome::Aborted { reason: because });
        }
        // Slots may have moved since the last attempt. That of the first key stays while the transaction is pending.
        let participants = match self.runner.ownership.place(&signed.transaction) {
            Place::Across(participants) => participants,
            Place::Here | Place::Elsewhere => Vec::new(),
        };
        let has_room = self.coordinator.has_room_to_prepare(&id, signed)
            && !self.runner.moves.pauses(&signed.transaction, Some(record.since_ms))
            && self.has_room_for_calls(&signed.transaction);
        if self.runner.block.is_full() || !has_room || self.full_channel(&participants, signed).is_some() {
            // If it stayed due, it would force block after block, and delay the others.
            let until_ms = self.next_attempt_ms(&id, record.attempt);
            let postponed =
                CoordinatorRecord { stage: CoordinatorStage::Waiting { until_ms, because }, ..record };
            return self.coordinator.put(id, postponed);
        }
        let holder = Holder { id, attempt: record.attempt };
        match self.lock_part(&signed.transaction, holder, record.since_ms) {
            Ok(_) => self.send_prepares(id, CoordinatorRecord { participants, ..record }),
            Err(LockFailure::Conflict(_) | LockFailure::Full) => {
                self.retry_later(id, record, AbortReason::Conflict, None)
            }
            Err(LockFailure::Failed(reason)) => {
                let outcome = self.runner.failure(&signed.transaction, reason);
                self.abort(&id, outcome);
            }
            Err(LockFailure::CallFailed(failure)) => {
                self.abort(&id, TransactionOutcome::CallFailed { failure, aborted: false });
            }
        }
    }

    /// Ends a transaction without effect.
    pub(crate) fn abort(&mut self, id: &TxId, outcome: TransactionOutcome) {
        if self.attempts.of(id).is_some() {
            self.runner.block.note_part(PartEvent::Released { id: *id, writes: Vec::new() });
        }
        self.end_transaction(id, outcome, Decision::GiveUp);
    }

    /// Releases a transaction's locks, sends the decision, and writes the receipt.
    fn end_transaction(&mut self, id: &TxId, outcome: TransactionOutcome, decision: Decision) {
        let Some(record) = self.coordinator.remove(id) else { return };
        let CoordinatorRecord { attempt, participants, transaction, .. } = record;
        self.release(&Holder { id: *id, attempt });
        self.runner.locks.drop_claim(id);
        self.routes.set(*id, None);
        self.end_attempt(id);
        let participants = participants
            .into_iter()
            .map(|group| Participant { group, place: self.send_decision(group, *id, attempt, decision) })
            .collect();
        self.runner.receipt(&transaction.transaction, *id, outcome, participants);
    }

    fn send_decision(&mut self, group: GroupId, id: TxId, attempt: u64, decision: Decision) -> u64 {
        self.channels.send(group, &Message::Decision { id, attempt, decision })
    }

    /// The time of the next attempt: an exponential backoff, with a jitter from the ID so that two conflicting transactions
    /// do not meet again.
    fn next_attempt_ms(&self, id: &TxId, attempt: u64) -> u64 {
        // More doublings would exceed every bound.
        let doublings = u32::try_from(attempt.saturating_sub(1)).unwrap_or(u32::MAX).min(8);
        let most = BACKOFF_FOR_EACH_MS.saturating_mul(self.coordinator.len() as u64);
        let most = most.clamp(*MAX_BACKOFF_MS.start(), *MAX_BACKOFF_MS.end());
        let least = BACKOFF_MS.saturating_mul(1 << doublings).min(most);
        let [.., low] = id.0.0;
        let spread = u64::from(low).wrapping_mul(31).wrapping_add(attempt.wrapping_mul(17)) % 64;
        self.now_ms.saturating_add(least + least * spread / 64)
    }
}
