//! The checks of the root group's transactions. They change nothing, so admission and recovery use them too.

use crate::execute::repair;
use crate::model::configuration::Roster;
use crate::model::rules::Rule;
use crate::model::value::FailureReason;
use crate::tables::access::Access;
use crate::tables::access::MAX_SIGNERS;
use crate::tables::configuration::ActiveConfiguration;
use crate::tables::directory::Directory;
use crate::tables::directory::views::ViewRecord;
use crate::tables::epochs::Epochs;
use crate::tables::recovery::Authority;
use witan_types::{Action, GroupId, Transaction};

pub(crate) struct Policy<'a> {
    pub(crate) configuration: &'a ActiveConfiguration,
    pub(crate) directory: &'a Directory,
    pub(crate) access: &'a Access,
    pub(crate) epochs: &'a Epochs,
}

impl Policy<'_> {
    /// The accounts that approve changes.
    pub(crate) fn authority(&self) -> Authority {
        self.configuration.authority(&self.epochs.terms().record)
    }

    /// Checks an approval or an enrolment against the current state.
    pub(super) fn check_transaction(
        &self,
        transaction: &Transaction,
        now_ms: u64,
    ) -> Result<(), FailureReason> {
        let change = transaction.approves().ok_or(FailureReason::ForbiddenKey)?;
        match transaction.action() {
            Some(Action::Upgrade { .. }) => {}
            Some(action) if self.epochs.protocol() < action.protocol() => {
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
            None if !self.epochs.has(Rule::Epochs) && !self.configuration.has_operators() => {
                return Err(FailureReason::NotAnOperator);
            }
            _ => {}
        }
        self.configuration.check_approval(&self.authority(), &transaction.signer, change)?;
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
    pub(super) fn check_report(
        &self,
        transaction: &Transaction,
        action: &Action,
    ) -> Result<ViewRecord, FailureReason> {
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
        if let Action::RepairChannels { group, other, .. } = action {
            repair::check(self.directory, *group, *other)?;
        }
        if !self.access.has_room(action) {
            return Err(format!("at most {MAX_SIGNERS} accounts may be listed"));
        }
        self.access.write_rules().after(action)?;
        self.directory.check_moves(action)?;
        self.directory.roster().after(action)
    }
}
