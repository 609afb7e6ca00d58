//! The participant: judges its part of a transaction for itself, votes, and obeys the decision. It never decides alone.

use super::PlantedFault;
use super::Route;
use super::ended::Expiry;
use super::message::{Answer, Decision, Message, Refusal};
use super::part::NotLocked;
use super::participant_table::{ParticipantRecord, ParticipantStage};
use crate::execute::keys;
use crate::execute::{Executor, groups_of};
use crate::locks::Holder;
use crate::value::FailureReason;
use witan_types::Key;
use witan_types::{GroupId, SignedTransaction, TxId, Wire};

/// What a prepare asks for.
pub(crate) struct Prepare {
    pub(crate) attempt: u64,
    pub(crate) since_ms: u64,
    pub(crate) transaction: SignedTransaction,
    /// Whether the transaction is its signer's.
    pub(crate) is_signed: bool,
}

impl Executor<'_> {
    /// The coordinator asks for a vote. One on an attempt that was asked for before, while an earlier one is undecided, or
    /// once the transaction has ended, is none: nobody who keeps the rules sends that, and one signature is good for one
    /// effect.
    pub(crate) fn on_prepare(&mut self, source: GroupId, prepare: Prepare, route: Option<Route>) {
        let id = prepare.transaction.id();
        let known = self.state.participant.get(&id);
        let is_new = known.is_none_or(|known| known.attempt < prepare.attempt && known.may_be_asked_again());
        let expires_at_ms = prepare.transaction.transaction.expires_at_ms;
        let keep_until_ms = expires_at_ms.saturating_add(self.state.remember_ms);
        let expiry = Expiry { keep_until_ms, id };
        if !is_new
            || self.state.participant.ended_ids.contains(&expiry)
            || self.state.moves.has_inherited(&expiry)
        {
            return;
        }
        let attempt = prepare.attempt;
        let refusal = if !self.is_asked_rightly(source, &prepare, route.as_ref()) {
            // Not remembered: whoever forges a prepare would keep the coordinator's own from being heard.
            Some(Refusal::Failed(FailureReason::ForbiddenKey))
        } else if !self.is_asked_in_time(expires_at_ms)
            || !self.serves_route(source, &prepare, route.as_ref())
        {
            Some(Refusal::Full)
        } else {
            None
        };
        if let Some(refusal) = refusal {
            let answer = Answer::No { refusal };
            self.state.channels.send(source, Message::Vote { id, attempt, answer }.encode(), false);
            return;
        }
        let (answer, stage) = match self.prepare(source, id, &prepare) {
            Ok(answer) => {
                let is_stale = self.state.planted.is(PlantedFault::PrepareUnderStaleMap);
                let own = || self.state.routes.plan(&prepare.transaction.transaction, &self.state.slots);
                let route = if is_stale { own() } else { route };
                self.state.routes.set(id, route, &mut self.state.records);
                let transaction = prepare.transaction.clone();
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
                voted_at: self.height,
                keep_until_ms,
                stage: stage.unwrap_or(ParticipantStage::Refused),
            };
            self.state.participant.put(id, record, &self.state.locks, &mut self.state.records);
        }
        self.state.channels.send(source, Message::Vote { id, attempt, answer }.encode(), false);
    }

    /// Whether a transaction that expires then may be prepared: it would still be remembered if it had been before, and it
    /// does not expire later than any may. The coordinator's block time may be ahead of this group's by a time-out.
    fn is_asked_in_time(&self, expires_at_ms: u64) -> bool {
        let slack_ms = self.state.remember_ms;
        let latest = self.now_ms.saturating_add(self.max_tx_lifetime_ms).saturating_add(slack_ms);
        expires_at_ms.saturating_add(slack_ms) >= self.now_ms && expires_at_ms <= latest
    }

    /// Whether one more transaction of a coordinator may be prepared, and remembered.
    fn has_room_to_prepare(&self, coordinator: GroupId, signed: &SignedTransaction) -> bool {
        let locks = self.state.modes_here(&signed.transaction).map_or(0, |modes| modes.len());
        self.state.participant.has_room(coordinator, signed, locks)
    }

    /// Judges and locks the part of a transaction in this group.
    pub(crate) fn prepare(
        &mut self,
        source: GroupId,
        id: TxId,
        prepare: &Prepare,
    ) -> Result<Answer, Refusal> {
        let Prepare { attempt, since_ms, transaction: signed, .. } = prepare;
        if self.has_spent_share_of_others() || !self.has_room_to_prepare(source, signed) {
            return Err(Refusal::Full);
        }
        let holder = Holder { id, attempt: *attempt };
        let reads = match self.lock_part(&signed.transaction, holder, *since_ms) {
            Ok(reads) => reads,
            Err(NotLocked::Conflict(_)) => return Err(Refusal::Conflict),
            Err(NotLocked::Full) => return Err(Refusal::Full),
            Err(NotLocked::Failed(reason)) => {
                let check = self.failure(&signed.transaction, reason).failed_check();
                return Err(check.map_or(Refusal::Failed(reason), Refusal::CheckFailed));
            }
        };
        let answer = Answer::Yes { reads };
        let bytes = Message::Vote { id, attempt: *attempt, answer: answer.clone() }.encode().len();
        if !self.state.channels.has_room_for_bytes(source, bytes) {
            self.state.locks.release(&holder);
            return Err(Refusal::Full);
        }
        if self.state.planted.is(PlantedFault::ReadLocksReleasedAtVote) {
            self.state.locks.release_reads(&holder);
        }
        Ok(answer)
    }

    /// Whether the route agrees with this group's slot map on the coordinator and on this group's keys, and no move has
    /// paused them. If not, one of the maps is stale, and a later attempt may succeed.
    fn serves_route(&self, source: GroupId, prepare: &Prepare, route: Option<&Route>) -> bool {
        let (state, transaction) = (&*self.state, &prepare.transaction.transaction);
        let is_current = || {
            let agrees = |key: &Key| state.owns(key) == (state.routes.owner_by(route, key) == Some(state.me));
            groups_of(transaction, |key| state.slots.owner(key)).next() == Some(source)
                && keys(transaction).all(|key| agrees(&key))
        };
        let is_genesis = route.is_none() && !state.slots.has_moved();
        (is_genesis || is_current() || state.planted.is(PlantedFault::PrepareUnderStaleMap))
            && !state.moves.pauses(transaction, Some(prepare.since_ms))
    }

    /// Whether the transaction is its signer's, this network's and well-formed, and its route gives the first key to the
    /// sender and some key to this group.
    fn is_asked_rightly(&self, source: GroupId, prepare: &Prepare, route: Option<&Route>) -> bool {
        let transaction = &prepare.transaction.transaction;
        let mut owners =
            groups_of(transaction, |key| self.state.routes.owner_by(route, key).unwrap_or(GroupId::ROOT));
        prepare.is_signed
            && transaction.chain == self.state.chain
            && transaction.check_form().is_ok()
            && owners.next() == Some(source)
            && source != self.state.me
            && owners.any(|owner| owner == self.state.me)
    }

    /// The coordinator has decided.
    pub(crate) fn on_decision(&mut self, source: GroupId, id: TxId, attempt: u64, decision: Decision) {
        let Some(known) = self.state.participant.get(&id).cloned() else { return };
        if known.coordinator != source || known.attempt > attempt {
            return;
        }
        // The coordinator may give up before it asks for the next attempt here. What an earlier one claims ends all the
        // same; prepared it no longer is, since the end of each attempt is told.
        let is_unasked = known.attempt < attempt;
        match &known.stage {
            ParticipantStage::Prepared { transaction, since_ms, .. } if !is_unasked => {
                if decision == Decision::Commit {
                    self.apply_part(&transaction.transaction, id);
                    self.overlay.keep();
                    self.note_ended(&transaction.transaction, id);
                }
                self.state.routes.set(id, None, &mut self.state.records);
                let holder = Holder { id, attempt };
                match decision {
                    Decision::StepBack => self.step_back(&transaction.transaction, holder, *since_ms),
                    Decision::Commit | Decision::Abort | Decision::GiveUp => {
                        self.state.locks.release(&holder);
                    }
                }
            }
            ParticipantStage::Refused if !is_unasked && decision != Decision::Commit => {}
            ParticipantStage::Refused if is_unasked && decision == Decision::GiveUp => {}
            ParticipantStage::Decided { decision: before, .. }
                if before.may_be_followed() && is_unasked && decision == Decision::GiveUp => {}
            _ => return,
        }
        if decision == Decision::GiveUp {
            self.state.locks.drop_claim(&id);
        }
        let stage = ParticipantStage::Decided { decision, height: self.height };
        let known = ParticipantRecord { attempt, stage, ..known };
        self.state.participant.put(id, known, &self.state.locks, &mut self.state.records);
    }

    /// A planted mistake: gives up what has waited for longer than the prepare time-out.
    pub(crate) fn decide_alone(&mut self) {
        if !self.state.planted.is(PlantedFault::ParticipantDecidesAlone) {
            return;
        }
        let timeout_ms = self.state.configuration.parameters().prepare_timeout_ms;
        let before_ms = self.now_ms.saturating_sub(timeout_ms);
        for id in self.state.participant.prepared_before(before_ms).collect::<Vec<TxId>>() {
            if let Some(known) = self.state.participant.get(&id).cloned() {
                self.on_decision(known.coordinator, id, known.attempt, Decision::Abort);
            }
        }
    }
}
