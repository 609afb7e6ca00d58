//! The root group's transactions: operators approve changes, validators enrol or report failures, and the rebalancer moves slots.

mod policy;

pub(super) use policy::Policy;

use super::moves::RootMoves;
use super::pending::{PendingBlock, Stopped};
use super::shards::RootShards;
use crate::model::messages::Message;
use crate::model::value::{FailureReason, TransactionOutcome};
use crate::tables::access::Access;
use crate::tables::channels::Channels;
use crate::tables::configuration::ActiveConfiguration;
use crate::tables::directory::rebalancer::Rebalancer;
use crate::tables::directory::registry::Registry;
use crate::tables::directory::shards::ShardStage;
use crate::tables::epochs::Epochs;
use crate::tables::recovery::{Certificate, ImposedEpoch, RecoveryRecord, RootProof};
use witan_types::codec::encoded_length;
use witan_types::{Account, Action, Change, ChangeKind, GroupId, Signature, Transaction};

/// An upper bound on the encoded size of a message that carries parameters.
const CONFIGURE_BYTES: usize = 128;

pub(super) struct Governance<'a> {
    pub(super) configuration: &'a mut ActiveConfiguration,
    pub(super) registry: &'a mut Registry,
    pub(super) access: &'a mut Access,
    pub(super) channels: &'a mut Channels,
    pub(super) epochs: &'a Epochs,
}

impl Governance<'_> {
    fn policy(&self) -> Policy<'_> {
        let (directory, epochs) = (self.registry.directory(), self.epochs);
        Policy { configuration: self.configuration, directory, access: self.access, epochs }
    }

    pub(super) fn moves(&mut self) -> RootMoves<'_> {
        RootMoves { registry: self.registry, channels: self.channels, shards: self.configuration.shards() }
    }

    pub(super) fn shards(&mut self) -> RootShards<'_> {
        let Governance { configuration, registry, access, channels, epochs } = self;
        RootShards { registry, configuration, channels, access, epochs }
    }

    /// Executes a transaction of the root group. At most one change happens in a block: its messages to each group stay
    /// small, and a later approval is checked against the new version in the next block.
    pub(super) fn execute(
        &mut self,
        block: &PendingBlock<'_>,
        transaction: &Transaction,
    ) -> Result<TransactionOutcome, Stopped> {
        if block.is_full() || self.configuration.has_changed() {
            return Err(Stopped::Full);
        }
        let (signer, now_ms) = (transaction.signer, block.now_ms);
        let result = match transaction.approves().filter(|_| transaction.check_form().is_ok()) {
            // Voted in by a faulty quorum.
            None => Err(FailureReason::ForbiddenKey),
            Some(Change { kind: ChangeKind::Action(Action::Enrol { group, epoch, log }), .. }) => {
                let verdict = self.policy().check_transaction(transaction, now_ms);
                verdict.and_then(|()| self.registry.enrol((signer.0, *log), (*group, *epoch), now_ms))
            }
            Some(Change { kind: ChangeKind::Action(Action::Rebalance { map_version, ranges }), .. }) => {
                let verdict =
                    self.registry.directory().check_rebalance(&signer, (*map_version, ranges), now_ms);
                verdict.map(|rebalancer| {
                    self.registry.put_rebalancer(rebalancer);
                    self.moves().start(ranges);
                })
            }
            Some(Change { kind: ChangeKind::Action(action @ Action::Suspect { .. }), .. }) => {
                self.policy().check_report(transaction, action).map(|mut record| {
                    record.since = block.height;
                    self.registry.put_view(record);
                })
            }
            Some(change) => {
                let verdict = self.policy().check_transaction(transaction, now_ms);
                if let Some(group) = self.full_channel(change).filter(|_| verdict.is_ok()) {
                    return Err(Stopped::Group(group));
                }
                verdict.map(|()| self.approve(signer, change))
            }
        };
        Ok(match result {
            Ok(()) => TransactionOutcome::Applied { reads: Vec::new() },
            Err(reason) => TransactionOutcome::Failed { reason },
        })
    }

    /// A group whose channel has no room for the change. Membership changes need none, so that a dead group cannot block
    /// its own recovery.
    fn full_channel(&self, change: &Change) -> Option<GroupId> {
        let bytes = match &change.kind {
            ChangeKind::Action(action) if Access::concerns(action) => encoded_length(action) + 1,
            ChangeKind::Action(action @ Action::RepairChannels { group, other, .. }) => {
                let is_full =
                    |shard: &GroupId| !self.channels.has_room_for_prepare(*shard, encoded_length(action));
                return [*group, *other].into_iter().find(is_full);
            }
            ChangeKind::Action(_) => return None,
            ChangeKind::Parameters(_) | ChangeKind::Operators(_) => CONFIGURE_BYTES,
        };
        self.configuration
            .shards()
            .iter()
            .copied()
            .find(|group| !self.channels.has_room_for_prepare(*group, bytes))
    }

    fn approve(&mut self, operator: Account, change: &Change) {
        let authority = self.policy().authority();
        if self.configuration.approve(&authority, operator, change) {
            self.enact(change, Vec::new(), None);
        }
    }

    /// Enacts the root group's own recovery, which a certificate has approved.
    pub(super) fn enact_recovery(&mut self, imposed: ImposedEpoch) {
        let version = self.configuration.next_version().unwrap_or(u64::MAX);
        let change = Change { version, ..imposed.signed().change() };
        self.enact(&change, imposed.record.certificate.approvals, imposed.record.proof);
    }

    /// Puts an approved change into effect. A recovery of the root group comes with its approvals and their proof.
    fn enact(&mut self, change: &Change, approvals: Vec<(Account, Signature)>, proof: Option<RootProof>) {
        if let Some(parameters) = self.configuration.enact(change) {
            self.channels.broadcast(self.configuration.shards(), &Message::Configure(parameters));
        }
        let ChangeKind::Action(action) = &change.kind else { return };
        if Access::concerns(action) {
            self.access.apply(action);
            return self.channels.broadcast(self.configuration.shards(), &Message::Access(action.clone()));
        }
        let Ok(roster) = self.policy().roster_after(action) else { return };
        match action {
            Action::MoveSlots { ranges } => return self.moves().start(ranges),
            Action::RepairChannels { .. } => return self.order_repair(action),
            Action::CancelMove { id } => return self.moves().cancel(*id),
            Action::DrainShard { group, ranges } => {
                self.moves().start(ranges);
                return self.registry.set_shard_stage(*group, ShardStage::Draining);
            }
            &Action::SetRebalancer { account, max_slots, interval_seconds } => {
                return self.registry.put_rebalancer(Rebalancer {
                    account,
                    max_slots,
                    interval_seconds,
                    next_ms: 0,
                });
            }
            Action::SetSpares { group, limited, places } => {
                self.registry.put_spares(*group, limited.then_some(places.as_slice()));
            }
            _ => {}
        }
        let protocol = roster.protocol;
        self.registry.put_roster(roster);
        if let Some((recovery, generation)) = action.recovery() {
            let certificate = Certificate { recovery: recovery.clone(), approvals };
            self.registry.recover(ImposedEpoch {
                record: RecoveryRecord { certificate, protocol, proof },
                generation,
            });
            if generation > 0 {
                self.moves().cancel_where(|plan| plan.involves(recovery.group));
            }
        }
        if let Action::AddShard { group, .. } = action {
            self.shards().add(*group);
        }
    }
}
