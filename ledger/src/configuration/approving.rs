//! The root group's transactions: operators approve changes, validators enrol or report failures, and the rebalancer moves slots.

use super::{Access, Authority, Certificate, ImposedEpoch, RecoveryRecord, RootProof, Roster, ViewRecord};
use crate::execute::{Executor, Stopped};
use crate::group_state::GroupState;
use crate::shards::{Rebalancer, ShardStage};
use crate::two_phase::Message;
use crate::value::{FailureReason, TransactionOutcome};
use std::sync::Arc;
use witan_types::action::ACTIONS_PROTOCOL;
use witan_types::codec::encoded_length;
use witan_types::{Account, Action, Change, ChangeKind, GroupId, Transaction, TxId, Wire};

/// An upper bound on the encoded size of a message that carries parameters.
const CONFIGURE_BYTES: usize = 128;

impl Executor<'_> {
    /// Executes a transaction of the root group. At most one change happens in a block: what it says to each group stays
    /// small, and a later approval is judged by the new version in the next block.
    pub(crate) fn execute_approval(&mut self, transaction: &Transaction, id: TxId) {
        if self.is_full() || self.state.configuration.has_changed() {
            return self.defer(id, Stopped::Full);
        }
        let (state, signer) = (&mut *self.state, transaction.signer);
        let result = match transaction.approves().filter(|_| transaction.check_form().is_ok()) {
            // Voted in by a faulty quorum.
            None => Err(FailureReason::ForbiddenKey),
            Some(Change { kind: ChangeKind::Action(Action::Enrol { group, epoch, log }), .. }) => {
                state.judge_root_transaction(transaction, self.now_ms).and_then(|()| {
                    let directory = Arc::make_mut(&mut state.directory);
                    directory.enrol((signer.0, *log), (*group, *epoch), self.now_ms, &mut state.records)
                })
            }
            Some(Change { kind: ChangeKind::Action(Action::Rebalance { map_version, ranges }), .. }) => state
                .directory
                .check_rebalance(&signer, (*map_version, ranges), self.now_ms)
                .map(|rebalancer| {
                    state.put_rebalancer(rebalancer);
                    state.start_moves(ranges);
                }),
            Some(Change { kind: ChangeKind::Action(action @ Action::Suspect { .. }), .. }) => {
                state.check_report(transaction, action).map(|mut record| {
                    record.since = self.height;
                    Arc::make_mut(&mut state.directory).put_view(record, &mut state.records);
                })
            }
            Some(change) => {
                let verdict = state.judge_root_transaction(transaction, self.now_ms);
                if let Some(group) = state.full_channel(change).filter(|_| verdict.is_ok()) {
                    return self.defer(id, Stopped::Group(group));
                }
                verdict.map(|()| state.approve(signer, change))
            }
        };
        let outcome = match result {
            Ok(()) => TransactionOutcome::Applied { reads: Vec::new() },
            Err(reason) => TransactionOutcome::Failed { reason },
        };
        self.receipt(transaction, id, outcome, Vec::new());
    }
}

impl GroupState {
    /// The accounts that approve changes.
    pub(crate) fn authority(&self) -> Authority {
        self.configuration.authority(&self.epoch.terms.record)
    }

    /// Checks an approval or an enrolment against the current state.
    pub(crate) fn judge_root_transaction(
        &self,
        transaction: &Transaction,
        now_ms: u64,
    ) -> Result<(), FailureReason> {
        let change = transaction.approves().ok_or(FailureReason::ForbiddenKey)?;
        let has_actions = self.epoch.terms.protocol >= ACTIONS_PROTOCOL;
        match transaction.action() {
            Some(Action::Upgrade { .. }) => {}
            Some(action) if self.epoch.terms.protocol < action.protocol() => {
                return Err(FailureReason::BadChange);
            }
            Some(Action::Enrol { group, epoch, .. }) => {
                return self
                    .directory
                    .check_enrolment(&transaction.signer.0, *group, *epoch, now_ms)
                    .map(drop);
            }
            Some(Action::Rebalance { map_version, ranges }) => {
                return self
                    .directory
                    .check_rebalance(&transaction.signer, (*map_version, ranges), now_ms)
                    .map(drop);
            }
            Some(action @ Action::Suspect { .. }) => {
                return self.check_report(transaction, action).map(drop);
            }
            // Version 1 gives validators no authority, except to leave it.
            None if !has_actions && !self.configuration.has_operators() => {
                return Err(FailureReason::NotAnOperator);
            }
            _ => {}
        }
        self.configuration.judge(&self.authority(), &transaction.signer, change)?;
        match transaction.action() {
            Some(action) if action.recovery().is_some_and(|(it, _)| it.group == GroupId::ROOT) => {
                Err(FailureReason::BadChange)
            }
            Some(action) => self.roster_after(action).map(drop).map_err(|_| FailureReason::BadChange),
            None => Ok(()),
        }
    }

    /// Checks a failure report. Its salt names the root group's generation: a report from before a recovery may come
    /// from a member that a dropped block had removed.
    fn check_report(&self, transaction: &Transaction, action: &Action) -> Result<ViewRecord, FailureReason> {
        let generation = self.directory.generation(GroupId::ROOT);
        if generation > 0 && transaction.salt != u64::from(generation) {
            return Err(FailureReason::StaleVersion);
        }
        self.directory.check_suspicion(&transaction.signer.0, action)
    }

    /// The roster after an action, or the rule that the action breaks.
    pub(crate) fn roster_after(&self, action: &Action) -> Result<Roster, String> {
        if let Some((recovery, generation)) = action.recovery() {
            self.directory.check_recovery(recovery, generation)?;
        }
        if !self.access.has_room(action) {
            return Err(format!("at most {} accounts may be listed", super::MAX_SIGNERS));
        }
        self.access.write_rules.after(action)?;
        self.directory.check_moves(action)?;
        self.directory.roster().after(action)
    }

    /// A group whose channel has no room for the change. Membership changes need none, so that a dead group cannot block
    /// its own recovery.
    fn full_channel(&self, change: &Change) -> Option<GroupId> {
        let bytes = match &change.kind {
            ChangeKind::Action(action) if Access::concerns(action) => encoded_length(action) + 1,
            ChangeKind::Action(_) => return None,
            ChangeKind::Parameters(_) | ChangeKind::Operators(_) => CONFIGURE_BYTES,
        };
        self.configuration
            .others()
            .iter()
            .copied()
            .find(|group| !self.channels.has_room_for_prepare(*group, bytes))
    }

    fn approve(&mut self, operator: Account, change: &Change) {
        if self.configuration.approve(&self.authority(), operator, change, &mut self.records) {
            self.enact(change, Vec::new(), None);
        }
    }

    /// Puts an approved change into effect. A recovery of the root group comes with its approvals and their proof.
    pub(crate) fn enact(
        &mut self,
        change: &Change,
        approvals: Vec<(Account, witan_types::Signature)>,
        proof: Option<RootProof>,
    ) {
        if let Some(parameters) = self.configuration.enact(change, &mut self.records) {
            self.tell_shards(&Message::Configure(parameters));
        }
        let ChangeKind::Action(action) = &change.kind else { return };
        if Access::concerns(action) {
            self.access.apply(action, &mut self.records);
            return self.tell_shards(&Message::Access(action.clone()));
        }
        let Ok(roster) = self.roster_after(action) else { return };
        match action {
            Action::MoveSlots { ranges } => return self.start_moves(ranges),
            Action::CancelMove { id } => return self.cancel_move(*id),
            Action::DrainShard { group, ranges } => {
                self.start_moves(ranges);
                return self.set_shard_stage(*group, ShardStage::Draining);
            }
            &Action::SetRebalancer { account, max_slots, interval_seconds } => {
                return self.put_rebalancer(Rebalancer { account, max_slots, interval_seconds, next_ms: 0 });
            }
            Action::SetSpares { group, limited, places } => {
                let allowed = limited.then_some(places.as_slice());
                Arc::make_mut(&mut self.directory).put_spares(*group, allowed, &mut self.records);
            }
            _ => {}
        }
        let (protocol, directory) = (roster.protocol, Arc::make_mut(&mut self.directory));
        directory.put_roster(roster, &mut self.records);
        if let Some((recovery, generation)) = action.recovery() {
            let certificate = Certificate { recovery: recovery.clone(), approvals };
            let record = RecoveryRecord { certificate, protocol, proof };
            directory.recover(ImposedEpoch { record, generation }, &mut self.records);
            if generation > 0 {
                self.cancel_moves_of(recovery.group);
            }
        }
        if let Action::AddShard { group, .. } = action {
            self.add_shard(*group, self.configuration.newest().clone());
        }
    }

    pub(crate) fn tell_shards(&mut self, message: &Message) {
        let message = message.encode();
        for group in self.configuration.others() {
            self.channels.send(*group, message.clone(), false);
        }
    }
}
