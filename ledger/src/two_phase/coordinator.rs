//! The coordinator: asks the other groups of a transaction to prepare it, counts their votes, and decides once.

use super::coordinator_table::{CoordinatorRecord, CoordinatorStage, Vote};
use super::message::{Answer, Decision, Message, Refusal};
use super::part::NotLocked;
use super::{Place, PlantedFault, only_reads};
use crate::execute::{Executor, MAX_READ_BYTES, Stopped, bytes_of};
use crate::locks::Holder;
use crate::value::{AbortReason, FailureReason, Participant, Read, TransactionOutcome};
use std::collections::BTreeMap;
use witan_types::codec::encoded_length;
use witan_types::genesis::Parameters;
use witan_types::{GroupId, Op, SignedTransaction, Transaction, TxId, Wire};

/// The most decisions, give-ups and attempts that are made in a block because they are due.
const MAX_DUE: usize = 512;
/// How long the second attempt waits for at least; each further one waits for twice as long. Milliseconds of block time.
const BACK_OFF_MS: u64 = 20;
/// No attempt waits for more than twice this while few transactions are pending; the more are, the longer one may wait, up
/// to twice the second: a few that meet come through soon, and many that do not leave the group busy with refusals.
const MAX_BACK_OFF_MS: std::ops::RangeInclusive<u64> = 40..=1_280;
/// How much longer an attempt may wait for each transaction that is pending. Milliseconds.
const BACK_OFF_FOR_EACH_MS: u64 = 2;

/// What a prepare takes beside its transaction, at most: its kind, attempt and age, and its length in the outbox.
pub(crate) const PREPARE_BYTES: usize = 32;

/// A participant's no, after which another attempt may go through.
#[derive(Clone, Copy)]
struct Refused {
    by: GroupId,
    why: Refusal,
}

impl Executor<'_> {
    /// The first execution of a transaction of several groups, this one first.
    pub(crate) fn coordinate(&mut self, signed: &SignedTransaction, id: TxId, participants: Vec<GroupId>) {
        if let Some(group) = self.without_room(&participants, signed) {
            return self.defer(id, Stopped::Group(group));
        }
        if self.is_full() {
            return self.defer(id, Stopped::Full);
        }
        if !self.state.coordinator.has_room_to_prepare(&id, signed) {
            return self.defer(id, Stopped::Room);
        }
        let since_ms = self.state.locks.claimed_since(&id).unwrap_or(self.now_ms);
        let record = CoordinatorRecord {
            attempt: 1,
            since_ms,
            since_height: self.height,
            participants,
            stage: CoordinatorStage::Waiting { until_ms: 0, because: AbortReason::Conflict },
            transaction: signed.clone(),
        };
        match self.lock_part(&signed.transaction, Holder { id, attempt: 1 }, since_ms) {
            Ok(_) => {
                self.send_prepares(id, record);
                self.result.started.push(id);
            }
            Err(NotLocked::Conflict(key)) => self.defer(id, Stopped::Lock(key)),
            Err(NotLocked::Full) => self.defer(id, Stopped::Room),
            Err(NotLocked::Failed(reason)) => {
                let outcome = self.failure(&signed.transaction, reason);
                self.receipt(&signed.transaction, id, outcome, Vec::new());
            }
        }
    }

    /// A participant to which no prepare may go in this block.
    fn without_room(&self, participants: &[GroupId], signed: &SignedTransaction) -> Option<GroupId> {
        let route = self.state.routes.plan(&signed.transaction, &self.state.slots);
        let bytes = signed.size() + PREPARE_BYTES + route.as_ref().map_or(0, encoded_length);
        let has_room = |group: &&GroupId| self.state.channels.has_room_for_prepare(**group, bytes);
        participants.iter().find(|group| !has_room(group)).copied()
    }

    /// Asks the participants to prepare; this group's own keys are locked.
    fn send_prepares(&mut self, id: TxId, record: CoordinatorRecord) {
        let stage = CoordinatorStage::Preparing {
            taken_at_ms: self.now_ms,
            deadline_ms: self.deadline_ms(&record),
            votes: Vec::new(),
        };
        let CoordinatorRecord { attempt, since_ms, .. } = record;
        let transaction = record.transaction.clone();
        let route = self.state.routes.plan(&transaction.transaction, &self.state.slots);
        let prepare = match route.clone() {
            Some(route) => Message::RoutedPrepare { attempt, since_ms, transaction, route }.encode(),
            None => Message::Prepare { attempt, since_ms, transaction }.encode(),
        };
        self.state.routes.set(id, route, &mut self.state.records);
        for group in &record.participants {
            self.state.channels.send(*group, prepare.clone(), true);
        }
        self.state.coordinator.put(id, CoordinatorRecord { stage, ..record }, &mut self.state.records);
    }

    /// Until when the votes on an attempt that begins now are waited for. What only reads keeps others from its keys for a
    /// short time, then lets them pass and tries again for twice as long, so that slow groups answer in time at last; but
    /// for no longer in all than anything else, unless conflicts have held it up.
    fn deadline_ms(&self, record: &CoordinatorRecord) -> u64 {
        let transaction = &record.transaction.transaction;
        let Parameters { read_timeout_ms, prepare_timeout_ms, .. } = *self.state.configuration.parameters();
        if !only_reads(transaction) {
            return self.now_ms.saturating_add(prepare_timeout_ms);
        }
        let doublings = u32::try_from(record.attempt.saturating_sub(1)).unwrap_or(u32::MAX);
        let factor = 2_u64.checked_pow(doublings).unwrap_or(u64::MAX);
        let longer_ms = self.now_ms.saturating_add(read_timeout_ms.saturating_mul(factor));
        let least_ms = self.now_ms.saturating_add(read_timeout_ms);
        let last_ms = self.last_deadline_ms(record).max(least_ms);
        longer_ms.min(last_ms).min(transaction.expires_at_ms)
    }

    /// A participant's vote. One on anything but the current attempt is answered with the end of that attempt, so that
    /// nothing stays locked for it.
    pub(crate) fn on_vote(&mut self, source: GroupId, id: TxId, attempt: u64, answer: Answer) {
        let awaited = self.state.coordinator.get(&id).filter(|it| self.awaits(it, source, attempt)).cloned();
        match (awaited, answer) {
            (None, Answer::No { .. }) => {}
            (None, Answer::Yes { .. }) => {
                let stale = self.state.planted.is(PlantedFault::CommitToStaleAttempt);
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
                self.give_up(&id, TransactionOutcome::CheckFailed { check, aborted: true });
            }
            (Some(_), Answer::No { refusal: Refusal::Failed(reason) }) => {
                self.give_up(&id, TransactionOutcome::Aborted { reason: AbortReason::Failed(reason) });
            }
        }
    }

    /// Whether the vote of a group on an attempt is awaited.
    fn awaits(&self, record: &CoordinatorRecord, source: GroupId, attempt: u64) -> bool {
        let counts_all = self.state.planted.is(PlantedFault::OldVoteCounts);
        match &record.stage {
            CoordinatorStage::Waiting { .. } => false,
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
            let bytes: usize = votes.iter().map(|vote| bytes_of(&vote.reads)).sum();
            if bytes > MAX_READ_BYTES {
                let reason = AbortReason::Failed(FailureReason::ReadTooLarge);
                return self.give_up(&id, TransactionOutcome::Aborted { reason });
            }
        }
        self.state.coordinator.put(id, record, &mut self.state.records);
    }

    /// Does what is due by now: first what every vote is there for, then what has waited the longest.
    pub(crate) fn settle_due(&mut self) {
        let mut may_commit = true;
        for id in self.state.coordinator.due(self.now_ms, MAX_DUE) {
            let Some(record) = self.state.coordinator.get(&id) else { continue };
            let has_room_for_message = |group: &GroupId| self.state.channels.has_room_for_message(*group);
            if !record.participants.iter().all(has_room_for_message) {
                continue;
            }
            if let Some(votes) = record.all_votes() {
                // Behind one that finds no room all others wait, too: hundreds would be measured and copied for nothing.
                may_commit = may_commit && self.has_room_to_commit(votes);
                if !may_commit {
                    continue;
                }
            }
            let record = record.clone();
            match (&record.stage, record.all_votes()) {
                (_, Some(votes)) => self.commit(&id, &record.transaction.transaction, votes),
                (CoordinatorStage::Preparing { .. }, None) => self.miss_deadline(id, record),
                (CoordinatorStage::Waiting { because, .. }, None) => {
                    let because = *because;
                    self.retry(id, record, because);
                }
            }
            self.next_index();
        }
    }

    /// Whether the block has room for what a transaction does and returns on which these are the votes. Without it the commit
    /// stays due, and the next block does it.
    fn has_room_to_commit(&self, votes: &[Vote]) -> bool {
        let elsewhere: usize = votes.iter().map(|vote| bytes_of(&vote.reads)).sum();
        !self.is_full() && self.receipt_room() >= elsewhere.saturating_add(MAX_READ_BYTES)
    }

    /// All groups voted yes.
    fn commit(&mut self, id: &TxId, transaction: &Transaction, votes: &[Vote]) {
        let elsewhere: usize = votes.iter().map(|vote| bytes_of(&vote.reads)).sum();
        let own = self.apply_part(transaction, *id);
        if bytes_of(&own).saturating_add(elsewhere) > MAX_READ_BYTES {
            self.overlay.undo();
            let reason = AbortReason::Failed(FailureReason::ReadTooLarge);
            return self.give_up(id, TransactionOutcome::Aborted { reason });
        }
        self.overlay.keep();
        let reads = self.merge(id, transaction, own, votes);
        self.end_transaction(id, TransactionOutcome::Applied { reads }, Decision::Commit);
    }

    /// What the gets return, in the order of the transaction, whichever group owns their keys.
    fn merge(&self, id: &TxId, transaction: &Transaction, own: Vec<Read>, votes: &[Vote]) -> Vec<Read> {
        let mut of_group: BTreeMap<GroupId, std::vec::IntoIter<Read>> =
            votes.iter().map(|vote| (vote.group, vote.reads.clone().into_iter())).collect();
        of_group.insert(self.state.me, own.into_iter());
        let read = |op: &Op| match op {
            Op::Get { key } => of_group.get_mut(&self.state.routes.owner(id, key)?)?.next(),
            _ => None,
        };
        transaction.ops.iter().filter_map(read).collect()
    }

    /// Whether what missed its deadline is asked for again.
    fn may_ask_again(&self, record: &CoordinatorRecord) -> bool {
        only_reads(&record.transaction.transaction) && self.now_ms < self.last_deadline_ms(record)
    }

    fn last_deadline_ms(&self, record: &CoordinatorRecord) -> u64 {
        record.since_ms.saturating_add(self.state.configuration.parameters().prepare_timeout_ms)
    }

    /// Not every vote came in time.
    fn miss_deadline(&mut self, id: TxId, record: CoordinatorRecord) {
        let reason = AbortReason::Deadline;
        // A shard that has retired never votes, and its slots have a new owner.
        let has_left = record.participants.iter().any(|group| self.state.channels.is_closed(*group));
        if has_left || self.may_ask_again(&record) {
            self.retry_later(id, record, reason, None);
        } else {
            self.give_up(&id, TransactionOutcome::Aborted { reason });
        }
    }

    /// The attempt ends, and another one follows, unless the transaction would have expired by then or too many wait. Whoever
    /// refused holds nothing and need not be told.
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
        if is_late || !self.state.coordinator.has_room_to_wait(&record) {
            return self.give_up(&id, TransactionOutcome::Aborted { reason: because });
        }
        if matches!(record.stage, CoordinatorStage::Preparing { .. }) {
            let holder = Holder { id, attempt };
            // Nobody is kept from keys for a group that has no room or does not answer.
            let decision = if refused.is_some_and(|refused| refused.why == Refusal::Conflict) {
                self.step_back(&record.transaction.transaction, holder, record.since_ms);
                Decision::StepBack
            } else {
                self.state.locks.release(&holder);
                Decision::Abort
            };
            let refused = refused.map(|refused| refused.by);
            for group in record.participants.iter().filter(|group| Some(**group) != refused) {
                self.send_decision(*group, id, attempt, decision);
            }
        }
        let (attempt, stage) = (attempt.saturating_add(1), CoordinatorStage::Waiting { until_ms, because });
        let next = CoordinatorRecord { attempt, stage, ..record };
        self.state.coordinator.put(id, next, &mut self.state.records);
    }

    /// The next attempt is due. Without room for its prepares it is put off.
    fn retry(&mut self, id: TxId, record: CoordinatorRecord, because: AbortReason) {
        let signed = &record.transaction;
        if signed.transaction.expires_at_ms < self.now_ms {
            return self.give_up(&id, TransactionOutcome::Aborted { reason: because });
        }
        // Slots may have moved since the last attempt. That of the first key stays while the transaction is pending.
        let participants = match self.state.place(&signed.transaction) {
            Place::Across(participants) => participants,
            Place::Here | Place::Elsewhere => Vec::new(),
        };
        let has_room = self.state.coordinator.has_room_to_prepare(&id, signed)
            && !self.state.moves.pauses(&signed.transaction, Some(record.since_ms));
        if self.is_full() || !has_room || self.without_room(&participants, signed).is_some() {
            // Due at once it would ask for block after block, and keep others waiting behind it.
            let until_ms = self.next_attempt_ms(&id, record.attempt);
            let put_off =
                CoordinatorRecord { stage: CoordinatorStage::Waiting { until_ms, because }, ..record };
            return self.state.coordinator.put(id, put_off, &mut self.state.records);
        }
        let holder = Holder { id, attempt: record.attempt };
        match self.lock_part(&signed.transaction, holder, record.since_ms) {
            Ok(_) => self.send_prepares(id, CoordinatorRecord { participants, ..record }),
            Err(NotLocked::Conflict(_) | NotLocked::Full) => {
                self.retry_later(id, record, AbortReason::Conflict, None)
            }
            Err(NotLocked::Failed(reason)) => {
                let outcome = self.failure(&signed.transaction, reason);
                self.give_up(&id, outcome);
            }
        }
    }

    /// The transaction ends without effect.
    fn give_up(&mut self, id: &TxId, outcome: TransactionOutcome) {
        self.end_transaction(id, outcome, Decision::GiveUp);
    }

    /// The one end of a transaction: its keys are released, the participants told, and its receipt is left.
    fn end_transaction(&mut self, id: &TxId, outcome: TransactionOutcome, decision: Decision) {
        let Some(record) = self.state.coordinator.remove(id, &mut self.state.records) else { return };
        let CoordinatorRecord { attempt, participants, transaction, .. } = record;
        self.state.locks.release(&Holder { id: *id, attempt });
        self.state.locks.drop_claim(id);
        self.state.routes.set(*id, None, &mut self.state.records);
        let participants = participants
            .into_iter()
            .map(|group| Participant { group, place: self.send_decision(group, *id, attempt, decision) })
            .collect();
        self.receipt(&transaction.transaction, *id, outcome, participants);
    }

    fn send_decision(&mut self, group: GroupId, id: TxId, attempt: u64, decision: Decision) -> u64 {
        self.state.channels.send(group, Message::Decision { id, attempt, decision }.encode(), false)
    }

    /// When the attempt after this one is made: exponential, the later the more transactions are pending, and spread by the
    /// id so that two that met do not meet again.
    fn next_attempt_ms(&self, id: &TxId, attempt: u64) -> u64 {
        // More doublings are above every bound.
        let doublings = u32::try_from(attempt.saturating_sub(1)).unwrap_or(u32::MAX).min(8);
        let most = BACK_OFF_FOR_EACH_MS.saturating_mul(self.state.coordinator.len() as u64);
        let most = most.clamp(*MAX_BACK_OFF_MS.start(), *MAX_BACK_OFF_MS.end());
        let least = BACK_OFF_MS.saturating_mul(1 << doublings).min(most);
        let [.., low] = id.0.0;
        let spread = u64::from(low).wrapping_mul(31).wrapping_add(attempt.wrapping_mul(17)) % 64;
        self.now_ms.saturating_add(least + least * spread / 64)
    }
}
