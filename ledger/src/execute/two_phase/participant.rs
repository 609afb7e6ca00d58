//! The participant: checks and locks its part of a transaction, votes, and applies the decision. It never decides alone.

use super::LockFailure;
use super::TwoPhase;
use crate::execute::{KeyWrite, PartEvent};
use crate::model::faults::PlantedFault;
use crate::model::messages::Message;
use crate::model::messages::two_phase::{Answer, Decision, Refusal, Route};
use crate::model::transaction::{groups_of, keys};
use crate::model::value::FailureReason;
use crate::tables::locks::Holder;
use crate::tables::participant::{ParticipantRecord, ParticipantStage};
use witan_types::{GroupId, Key, SignedTransaction, Transaction, TxId, Wire as _};

/// A received prepare.
pub(crate) struct Prepare {
    pub(crate) attempt: u64,
    pub(crate) since_ms: u64,
    pub(crate) transaction: SignedTransaction,
    /// Whether the transaction's signature is valid.
    pub(crate) is_signed: bool,
}

impl TwoPhase<'_, '_> {
    /// Votes on a prepare. One signature has at most one effect, so it ignores a prepare that repeats an attempt, overlaps an
    /// undecided one, or follows the transaction's end.
    pub(crate) fn on_prepare(&mut self, source: GroupId, prepare: Prepare, route: Option<Route>) {
        let id = prepare.transaction.id();
        let known = self.participant.get(&id);
        let is_new = known.is_none_or(|known| known.attempt < prepare.attempt && known.allows_retry());
        let expires_at_ms = prepare.transaction.transaction.expires_at_ms;
        let expiry = self.group.expiry_of(id, expires_at_ms);
        if !is_new || self.participant.has_reduced(&expiry) || self.runner.moves.has_inherited(&expiry) {
            return;
        }
        let attempt = prepare.attempt;
        let refusal = if !self.is_valid(source, &prepare, route.as_ref()) {
            // It is not remembered, or a forged prepare would block the real one.
            Some(Refusal::Failed(FailureReason::ForbiddenKey))
        } else if !self.is_timely(expires_at_ms) || !self.serves_route(source, &prepare, route.as_ref()) {
            Some(Refusal::Full)
        } else {
            None
        };
        if let Some(refusal) = refusal {
            let answer = Answer::No { refusal };
            self.channels.send(source, &Message::Vote { id, attempt, answer });
            return;
        }
        let (answer, stage) = match self.prepare(source, id, &prepare) {
            Ok(answer) => {
                let is_stale = self.group.planted.is(PlantedFault::PrepareUnderStaleMap);
                let own = || self.routes.plan(&prepare.transaction.transaction, self.runner.ownership.map());
                let route = if is_stale { own() } else { route };
                self.routes.set(id, route);
                let writes = self.locked_for_writing(&Holder { id, attempt });
                self.runner.block.note_part(PartEvent::Prepared { writes });
                let transaction = prepare.transaction.clone();
                if transaction.transaction.is_three_phase() {
                    self.watch_coordinator(source, (id, &transaction.transaction), attempt);
                }
                let (taken_at_ms, since_ms) = (self.now_ms, prepare.since_ms);
                (answer, Some(ParticipantStage::Prepared { taken_at_ms, since_ms, transaction }))
            }
            Err(refusal) => (Answer::No { refusal }, None),
        };
        let has_room = self.has_room_to_prepare(source, &prepare.transaction);
        if has_room || stage.is_some() {
            let record = ParticipantRecord {
                coordinator: source,
                attempt,
                voted_at: self.runner.block.height,
                keep_until_ms: expiry.keep_until_ms,
                stage: stage.unwrap_or(ParticipantStage::Refused),
            };
            self.participant.put(id, record, self.runner.locks);
        }
        self.channels.send(source, &Message::Vote { id, attempt, answer });
    }

    /// Whether a transaction with this expiry may be prepared: an earlier execution would still be remembered, and the expiry
    /// is within the lifetime limit. The coordinator's block time may be ahead of this group's by one timeout.
    fn is_timely(&self, expires_at_ms: u64) -> bool {
        let slack_ms = self.group.remember_ms;
        let latest = self.now_ms.saturating_add(self.group.max_tx_lifetime_ms).saturating_add(slack_ms);
        expires_at_ms.saturating_add(slack_ms) >= self.now_ms && expires_at_ms <= latest
    }

    /// Whether one more transaction of a coordinator may be prepared, and remembered.
    fn has_room_to_prepare(&self, coordinator: GroupId, signed: &SignedTransaction) -> bool {
        let locks = self.runner.owned_modes(&signed.transaction).map_or(0, |modes| modes.len());
        self.participant.has_room(coordinator, signed, locks)
    }

    /// Checks and locks this group's part of a transaction.
    pub(crate) fn prepare(
        &mut self,
        source: GroupId,
        id: TxId,
        prepare: &Prepare,
    ) -> Result<Answer, Refusal> {
        let Prepare { attempt, since_ms, transaction: signed, .. } = prepare;
        if self.runner.block.is_full_for_prepares()
            || !self.has_room_to_prepare(source, signed)
            || !self.has_room_for_calls(&signed.transaction)
        {
            return Err(Refusal::Full);
        }
        let holder = Holder { id, attempt: *attempt };
        let reads = match self.lock_part(&signed.transaction, holder, *since_ms) {
            Ok(reads) => reads,
            Err(LockFailure::Conflict(_)) => return Err(Refusal::Conflict),
            Err(LockFailure::Full) => return Err(Refusal::Full),
            Err(LockFailure::CallFailed(failure)) => return Err(Refusal::CallFailed(failure)),
            Err(LockFailure::Failed(reason)) => {
                let check = self.runner.failure(&signed.transaction, reason).failed_check();
                return Err(check.map_or(Refusal::Failed(reason), Refusal::CheckFailed));
            }
        };
        let answer = Answer::Yes { reads };
        let bytes = Message::Vote { id, attempt: *attempt, answer: answer.clone() }.encode().len();
        if !self.channels.has_room_for_bytes(source, bytes) {
            self.release(&holder);
            return Err(Refusal::Full);
        }
        if self.group.planted.is(PlantedFault::ReadLocksReleasedAtVote) {
            self.runner.locks.release_reads(&holder);
        }
        Ok(answer)
    }

    /// Whether the route agrees with this group's slot map on the coordinator and on this group's keys, and no move has
    /// paused them. If not, one of the maps is stale, and a later attempt may succeed.
    fn serves_route(&self, source: GroupId, prepare: &Prepare, route: Option<&Route>) -> bool {
        let (ownership, transaction) = (self.runner.ownership, &prepare.transaction.transaction);
        let is_current = || {
            let agrees =
                |key: &Key| ownership.owns(key) == (self.routes.owner_by(route, key) == Some(self.group.id));
            ownership.coordinator(transaction) == Some(source) && keys(transaction).all(|key| agrees(&key))
        };
        let is_genesis = route.is_none() && !ownership.map().has_moved();
        (is_genesis || is_current() || self.group.planted.is(PlantedFault::PrepareUnderStaleMap))
            && !self.runner.moves.pauses(transaction, Some(prepare.since_ms))
    }

    /// Whether the transaction is signed, well-formed and of this network, and its route gives the first key to the sender and
    /// some key to this group.
    fn is_valid(&self, source: GroupId, prepare: &Prepare, route: Option<&Route>) -> bool {
        let transaction = &prepare.transaction.transaction;
        let mut owners =
            groups_of(transaction, |key| self.routes.owner_by(route, key).unwrap_or(GroupId::ROOT));
        prepare.is_signed
            && transaction.chain == self.group.chain
            && transaction.check_form().is_ok()
            && owners.next() == Some(source)
            && source != self.group.id
            && owners.any(|owner| owner == self.group.id)
    }

    /// Applies the coordinator's decision, or a verdict in its place.
    pub(crate) fn on_decision(&mut self, source: GroupId, id: TxId, attempt: u64, decision: Decision) {
        let Some(known) = self.participant.get(&id).cloned() else { return };
        if known.coordinator != source || known.attempt > attempt {
            return;
        }
        // The coordinator may give up before the next attempt's prepare. That ends the earlier attempt's claim. Its
        // locks are gone already, because every attempt gets a decision.
        let is_later = known.attempt < attempt;
        match &known.stage {
            ParticipantStage::Prepared { transaction, since_ms, .. } if !is_later => {
                let holder = Holder { id, attempt };
                let writes = match decision {
                    Decision::Commit => self.commit_part(&transaction.transaction, id),
                    Decision::Abort | Decision::GiveUp | Decision::StepBack => Vec::new(),
                };
                self.runner.block.note_part(PartEvent::Released { id, writes });
                self.routes.set(id, None);
                match decision {
                    Decision::StepBack => self.yield_locks(&transaction.transaction, holder, *since_ms),
                    Decision::Commit | Decision::Abort | Decision::GiveUp => {
                        self.release(&holder);
                    }
                }
            }
            ParticipantStage::Refused if !is_later && decision != Decision::Commit => {}
            ParticipantStage::Refused if is_later && decision == Decision::GiveUp => {}
            ParticipantStage::Decided { decision: before, .. }
                if before.allows_retry() && is_later && decision == Decision::GiveUp => {}
            _ => return,
        }
        if decision == Decision::GiveUp {
            self.runner.locks.drop_claim(&id);
        }
        let height = self.runner.block.height;
        let stage = match self.end_attempt(&id).filter(|_| !decision.allows_retry()) {
            Some(it) => ParticipantStage::Ended {
                commits: decision == Decision::Commit,
                has_reads: it.has_reads,
                height,
            },
            None => ParticipantStage::Decided { decision, height },
        };
        let known = ParticipantRecord { attempt, stage, ..known };
        self.participant.put(id, known, self.runner.locks);
    }

    /// Applies a committed part, and returns its writes.
    fn commit_part(&mut self, transaction: &Transaction, id: TxId) -> Vec<KeyWrite> {
        self.apply_part(transaction, id);
        let writes = self.runner.block.overlay.writes();
        self.runner.block.overlay.keep();
        self.runner.note_ended(transaction, id);
        writes
    }

    /// A mutant: aborts the transactions that have waited for longer than the prepare timeout.
    pub(super) fn decide_alone(&mut self) {
        let timeout_ms = self.parameters.prepare_timeout_ms;
        let before_ms = self.now_ms.saturating_sub(timeout_ms);
        for id in self.participant.prepared_before(before_ms).collect::<Vec<TxId>>() {
            if let Some(known) = self.participant.get(&id).cloned() {
                self.on_decision(known.coordinator, id, known.attempt, Decision::Abort);
            }
        }
    }
}
