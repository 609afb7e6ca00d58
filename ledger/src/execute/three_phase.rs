//! Three-phase commit (Skeen, "Nonblocking Commit Protocols", SIGMOD 1981), with the root group as [witness](super::witness).
//!
//! It adds a precommit between the votes and the decision of [two-phase commit](super::two_phase), and lets a shard that
//! has timed out appeal: for a commit if it has precommitted, and otherwise for an abort. A direct commit needs every
//! acknowledgement, and so excludes appeals for an abort. A direct abort precedes the precommit, and so excludes appeals
//! for a commit. `consensus/tests/models/witness.rs` checks these rules.

use super::two_phase::TwoPhase;
use crate::execute::PartEvent;
use crate::model::faults::PlantedFault;
use crate::model::messages::Message;
use crate::model::messages::three_phase::{Attempt, Case, ThreePhaseMessage};
use crate::model::messages::two_phase::Decision;
use crate::model::transaction::{MAX_READ_BYTES, groups_of, has_reads, reads_size};
use crate::model::value::{AbortReason, FailureReason, TransactionOutcome};
use crate::tables::attempts::AttemptRecord;
use crate::tables::coordinator::{CoordinatorRecord, CoordinatorStage, Vote};
use crate::tables::locks::Holder;
use crate::tables::participant::ParticipantStage;
use std::collections::BTreeSet;
use witan_types::{GroupId, Transaction, TxId, Wire as _};

/// The most appeals in one block.
const MAX_DUE: usize = 512;
/// The prepare timeouts after which a participant appeals. A coordinator that runs has ended the vote after one.
const PARTICIPANT_TIMEOUTS: u64 = 2;
/// The delay of an appeal that finds the channel to the root group full.
const FULL_CHANNEL_MS: u64 = 250;

const TIMED_OUT: TransactionOutcome = TransactionOutcome::Aborted { reason: AbortReason::Deadline };

impl TwoPhase<'_, '_> {
    /// Handles a message. One from a group that has no say in it is ignored.
    pub(super) fn on_three_phase(&mut self, from: GroupId, message: ThreePhaseMessage) {
        let is_from_root = from == GroupId::ROOT;
        match message {
            ThreePhaseMessage::Precommit(case) => self.on_precommit(from, case),
            ThreePhaseMessage::Acknowledge(case) => self.on_acknowledge(from, case),
            ThreePhaseMessage::Decline(case) => self.on_decline(from, case),
            ThreePhaseMessage::Postponed { case, behind } if is_from_root => self.on_postponed(case, behind),
            ThreePhaseMessage::Verdict { attempt, commits } if is_from_root => {
                if attempt.coordinator == self.group.id {
                    self.on_coordinators_verdict(&attempt, commits);
                } else {
                    self.on_participants_verdict(&attempt, commits);
                }
            }
            _ => {}
        }
    }

    fn send(&mut self, to: GroupId, message: ThreePhaseMessage) {
        self.channels.send(to, &Message::ThreePhase(message));
    }

    fn after(&self, timeouts: u64) -> Option<u64> {
        Some(self.now_ms.saturating_add(self.parameters.prepare_timeout_ms.saturating_mul(timeouts)))
    }

    fn start_timer(&mut self, attempt: Attempt, is_precommitted: bool, timeouts: u64) {
        let (appeal_at_ms, height) = (self.after(timeouts), self.runner.block.height);
        let (has_appealed, has_verdict) = (false, false);
        self.attempts.put(AttemptRecord {
            attempt,
            is_precommitted,
            has_appealed,
            has_verdict,
            postponed_for: None,
            appeal_at_ms,
            height,
        });
    }

    /// Starts a participant's timer, once it has voted yes and stored the attempt's route.
    pub(super) fn watch_coordinator(
        &mut self,
        coordinator: GroupId,
        (id, transaction): (TxId, &Transaction),
        number: u64,
    ) {
        let mut participants: BTreeSet<GroupId> =
            groups_of(transaction, |key| self.routes.owner(&id, key).unwrap_or(GroupId::ROOT)).collect();
        participants.remove(&coordinator);
        let attempt = Attempt::of((id, transaction), number, coordinator, participants.into_iter().collect());
        self.start_timer(attempt, false, PARTICIPANT_TIMEOUTS);
    }

    /// An attempt of a transaction that this group coordinates, if it had the present participants.
    fn own_attempt(&self, id: TxId, record: &CoordinatorRecord, number: u64) -> Attempt {
        Attempt::of((id, &record.transaction.transaction), number, self.group.id, record.participants.clone())
    }

    /// Precommits a transaction for which all have voted yes. Nothing may fail afterwards, so it measures the reads first.
    pub(super) fn precommit(&mut self, id: TxId, record: CoordinatorRecord) {
        let CoordinatorStage::Preparing { taken_at_ms, votes, .. } = record.stage.clone() else { return };
        if self.reads_too_much(id, &record.transaction.transaction, &votes) {
            let reason = AbortReason::Failed(FailureReason::ReadTooLarge);
            return self.abort(&id, TransactionOutcome::Aborted { reason });
        } else if record.participants.iter().any(|shard| self.attempts.is_postponed_for(*shard)) {
            // No verdict could release its locks.
            return self.abort(&id, TIMED_OUT);
        }
        let attempt = self.own_attempt(id, &record, record.attempt);
        self.channels.broadcast(
            &record.participants,
            &Message::ThreePhase(ThreePhaseMessage::Precommit(attempt.case())),
        );
        self.start_timer(attempt, true, 1);
        let writes = self.locked_for_writing(&Holder { id, attempt: record.attempt });
        self.runner.block.note_part(PartEvent::Precommitted { id, writes });
        let stage =
            CoordinatorStage::Precommitted { taken_at_ms, votes, awaited: record.participants.clone() };
        self.coordinator.put(id, CoordinatorRecord { stage, ..record });
    }

    fn reads_too_much(&mut self, id: TxId, transaction: &Transaction, votes: &[Vote]) -> bool {
        if !has_reads(transaction) {
            return false;
        }
        let own = self.apply_part(transaction, id);
        self.runner.block.overlay.undo();
        votes.iter().map(|vote| reads_size(&vote.reads)).sum::<usize>() + reads_size(&own) > MAX_READ_BYTES
    }

    fn on_precommit(&mut self, from: GroupId, case: Case) {
        let ignores_appeal = self.group.planted.is(PlantedFault::AcknowledgesAfterAppeal);
        let may_precommit = |it: &&AttemptRecord| {
            it.attempt.coordinator == from && !it.is_precommitted && (!it.has_appealed || ignores_appeal)
        };
        if let Some(record) = self.attempts.get(&case).filter(may_precommit).cloned() {
            self.attempts.put(AttemptRecord {
                is_precommitted: true,
                height: self.runner.block.height,
                ..record
            });
            self.send(from, ThreePhaseMessage::Acknowledge(case));
        }
    }

    fn on_acknowledge(&mut self, from: GroupId, case: Case) {
        if self.attempts.get(&case).is_some() {
            self.stop_awaiting(case.id, |group| group == from);
        }
    }

    /// The commit is due once no acknowledgement is awaited.
    fn stop_awaiting(&mut self, id: TxId, is_done: impl Fn(GroupId) -> bool) {
        let Some(mut record) = self.coordinator.get(&id).cloned() else { return };
        if let CoordinatorStage::Precommitted { awaited, .. } = &mut record.stage {
            awaited.retain(|group| !is_done(*group));
            self.coordinator.put(id, record);
        }
    }

    /// Sends the appeals that are due.
    pub(super) fn appeal_due(&mut self) {
        for record in self.attempts.due(self.now_ms, MAX_DUE) {
            let is_coordinator = record.attempt.coordinator == self.group.id;
            if is_coordinator && self.group.planted.is(PlantedFault::AbortsAfterPrecommit) {
                self.abort(&record.attempt.id, TIMED_OUT);
            } else if self.channels.has_room_for_prepare(GroupId::ROOT, Attempt::MAX_BYTES + 8) {
                let (attempt, commits) = (record.attempt.clone(), record.is_precommitted);
                self.send(GroupId::ROOT, ThreePhaseMessage::Appeal { attempt, commits });
                let height = self.runner.block.height;
                self.attempts.put(AttemptRecord { has_appealed: true, appeal_at_ms: None, height, ..record });
            } else {
                let appeal_at_ms = Some(self.now_ms.saturating_add(FULL_CHANNEL_MS));
                self.attempts.put(AttemptRecord { appeal_at_ms, ..record });
            }
        }
    }

    fn on_postponed(&mut self, case: Case, behind: GroupId) {
        if let Some(record) = self.attempts.get(&case).filter(|it| !it.has_verdict).cloned() {
            self.attempts.put(AttemptRecord {
                postponed_for: Some(behind),
                appeal_at_ms: self.after(1),
                ..record
            });
        }
    }

    fn on_coordinators_verdict(&mut self, attempt: &Attempt, commits: bool) {
        let (id, case) = (attempt.id, attempt.case());
        let held = self.attempts.get(&case).cloned();
        if let Some(record) = held.clone().filter(|_| commits) {
            // The commit needs room for its receipt, so `settle_due` makes it, and confirms the verdict then.
            self.attempts.put(AttemptRecord { has_verdict: true, appeal_at_ms: None, ..record });
            return self.stop_awaiting(id, |_| true);
        }
        // A participant that has applied an abort refuses all later attempts.
        let has_ended = held.is_some() || (!commits && self.may_give_up(case, Some(attempt.number)));
        if has_ended {
            self.abort(&id, TIMED_OUT);
        }
        self.send(GroupId::ROOT, ThreePhaseMessage::Confirm { case, has_ended });
    }

    /// Whether a case is the given or else the current attempt of a three-phase transaction that this group may still
    /// abort alone.
    fn may_give_up(&self, case: Case, number: Option<u64>) -> bool {
        self.coordinator.get(&case.id).is_some_and(|record| {
            record.transaction.transaction.is_three_phase()
                && !record.is_precommitted()
                && self.own_attempt(case.id, record, number.unwrap_or(record.attempt)).case() == case
        })
    }

    fn on_decline(&mut self, from: GroupId, case: Case) {
        let is_participant = self.coordinator.get(&case.id).is_some_and(|it| it.participants.contains(&from));
        if is_participant && self.may_give_up(case, None) {
            self.abort(&case.id, TIMED_OUT);
        }
    }

    fn on_participants_verdict(&mut self, attempt: &Attempt, commits: bool) {
        let (id, case) = (attempt.id, attempt.case());
        let has_ended = self.attempts.get(&case).is_some();
        if has_ended && commits {
            self.on_decision(attempt.coordinator, id, attempt.number, Decision::Commit);
        } else if has_ended {
            // The refusal of later attempts must follow the slots.
            if let Some(ParticipantStage::Prepared { transaction, .. }) =
                self.participant.get(&id).map(|it| &it.stage)
            {
                self.runner.note_ended(&transaction.transaction, id);
            }
            self.on_decision(attempt.coordinator, id, attempt.number, Decision::GiveUp);
        } else if !commits && !self.group.planted.is(PlantedFault::NoDecline) {
            // The prepare may still arrive. If the coordinator then precommitted, this shard could appeal for a commit
            // after the root group has deleted the abort.
            self.send(attempt.coordinator, ThreePhaseMessage::Decline(case));
        }
        self.send(GroupId::ROOT, ThreePhaseMessage::Confirm { case, has_ended });
    }

    /// Forgets an attempt whose locks are released, and returns it if it was one of three-phase commit.
    pub(super) fn end_attempt(&mut self, id: &TxId) -> Option<Attempt> {
        let record = self.attempts.remove(id)?;
        if record.has_verdict {
            self.send(
                GroupId::ROOT,
                ThreePhaseMessage::Confirm { case: record.attempt.case(), has_ended: true },
            );
        }
        Some(record.attempt)
    }
}
