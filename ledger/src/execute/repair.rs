//! The repair of two shards' channels after a forced recovery: see docs/protocol.md, "Broken channels".
//!
//! Both shards skip the lost messages. Each then asks the other about every transaction that it has prepared for it. The
//! answer follows any real decision in the channel, so a repair cannot split a transaction that is still running.

use super::governance::Governance;
use super::two_phase::TwoPhase;
use crate::model::messages::Message;
use crate::model::messages::moves::MoveMessage;
use crate::model::messages::repair::RepairMessage;
use crate::model::messages::shards::{ShardList, ShardMessage};
use crate::model::messages::two_phase::Decision;
use crate::model::rules::Rule;
use crate::tables::coordinator::{CoordinatorRecord, CoordinatorStage};
use crate::tables::directory::Directory;
use crate::tables::directory::moves::MAX_ACTIVE_MOVES;
use crate::tables::directory::shards::ShardStage;
use crate::tables::locks::Holder;
use crate::tables::repairs::Repair;
use witan_types::action::MAX_REPAIR_COMMITS;
use witan_types::{Action, GroupId, Hash, Height, TxId};

/// The most inquiries that a block sends to one shard.
const MAX_INQUIRIES: usize = 256;

/// Checks that two shards can take a repair.
pub(super) fn check(directory: &Directory, group: GroupId, other: GroupId) -> Result<(), String> {
    for shard in [group, other] {
        if directory.stage(shard).is_none_or(|stage| *stage == ShardStage::Retired) {
            return Err(format!("there is no shard {shard}"));
        }
        // It would drop the messages that arrive before its upgrade.
        if !directory
            .record(shard)
            .is_some_and(|it| it.is_open && Rule::Repairs.applies_in(it.terms.protocol))
        {
            return Err(format!("shard {shard} is still changing its epoch"));
        }
    }
    if group < other { Ok(()) } else { Err("a repair names two shards in ascending order".into()) }
}

impl Governance<'_> {
    /// Sends an approved repair to both shards.
    pub(super) fn order_repair(&mut self, action: &Action) {
        let &Action::RepairChannels { group, other, outgoing, incoming, ref commits } = action else {
            return;
        };
        for (shard, coordinator) in [(group, other), (other, group)] {
            self.channels
                .send(shard, &Message::Repair(RepairMessage::Commit { coordinator, ids: commits.clone() }));
        }
        if commits.len() < MAX_REPAIR_COMMITS {
            self.moves().cancel_where(|plan| plan.involves(group) && plan.involves(other));
            self.order_resume(group, other, outgoing, incoming);
            self.order_resume(other, group, incoming, outgoing);
        }
    }

    fn order_resume(&mut self, shard: GroupId, other: GroupId, outgoing: u64, incoming: u64) {
        let directory = self.registry.directory();
        let Some(epoch) = directory.group(other).map(|entry| entry.epoch) else { return };
        self.channels
            .send(shard, &Message::Repair(RepairMessage::Resume { other, epoch, outgoing, incoming }));
        // Its farewell may be among the skipped messages.
        if matches!(directory.stage(shard), Some(ShardStage::Leaving(awaited)) if awaited.0.contains(&other))
        {
            self.channels.send(shard, &Message::Shard(ShardMessage::Leave(ShardList(vec![other]))));
        }
    }
}

impl TwoPhase<'_, '_> {
    /// Handles a message. One from a group that has no say in it is ignored.
    pub(super) fn on_repair(&mut self, from: GroupId, message: RepairMessage) {
        let is_from_root = from == GroupId::ROOT;
        match message {
            RepairMessage::Commit { coordinator, ids } if is_from_root => {
                for id in ids {
                    if let Some(record) = self.participant.get(&id).filter(|it| it.awaits(coordinator)) {
                        self.on_decision(coordinator, id, record.attempt, Decision::Commit);
                        self.runner.block.next_index();
                    }
                }
            }
            RepairMessage::Resume { other, epoch, outgoing, incoming } if is_from_root => {
                self.channels.skip_outgoing(other, outgoing);
                self.channels.skip_incoming(other, incoming);
                self.repairs.put(other, Repair { epoch, inquire_from: Some(TxId(Hash::ZERO)) });
            }
            RepairMessage::Inquire { id, attempt, consumed } if !is_from_root && !self.group.is_root() => {
                let is_running = |record: &CoordinatorRecord| {
                    record.attempt == attempt && !matches!(record.stage, CoordinatorStage::Waiting { .. })
                };
                self.channels.skip_outgoing(from, consumed);
                if !self.coordinator.get(&id).is_some_and(is_running) {
                    self.channels.send(from, &Message::Decision { id, attempt, decision: Decision::Abort });
                }
            }
            _ => {}
        }
    }

    /// The attempts that only this coordinator can decide. The root group can decide those of three-phase commit.
    fn undecided(&self, coordinator: GroupId, from: TxId) -> impl Iterator<Item = Holder> {
        self.participant.awaiting(coordinator, from).filter(|it| self.attempts.of(&it.id).is_none())
    }

    /// Aborts the attempts of a coordinator that leaves, and so answers no inquiry. Its decisions precede its farewell.
    pub(super) fn release_orphans(&mut self, coordinator: GroupId) {
        for Holder { id, attempt } in self.undecided(coordinator, TxId(Hash::ZERO)).collect::<Vec<_>>() {
            self.on_decision(coordinator, id, attempt, Decision::Abort);
        }
    }

    /// Sends the next inquiries of each unfinished repair.
    pub(super) fn inquire_due(&mut self) {
        for (other, from) in self.repairs.unfinished().collect::<Vec<_>>() {
            if !self.channels.has_room_for_messages(other, MAX_INQUIRIES + 1 + MAX_ACTIVE_MOVES) {
                continue;
            }
            let consumed = self.channels.consumed(other);
            let orphans: Vec<Holder> = self.undecided(other, from).take(MAX_INQUIRIES + 1).collect();
            let mut awaiting = orphans.into_iter();
            for Holder { id, attempt } in awaiting.by_ref().take(MAX_INQUIRIES) {
                self.channels.send(other, &Message::Repair(RepairMessage::Inquire { id, attempt, consumed }));
            }
            let inquire_from = awaiting.next().map(|holder| holder.id);
            if inquire_from.is_none() {
                // The original may have been skipped, and the other shard needs it to retire this one's earlier keys.
                let base = self.runner.epochs.base();
                self.channels.send(other, &Message::Opened { base: (base.height, base.id()) });
                // A source stays frozen until it hears this.
                let gains = self.runner.ownership.tenure().recent_gains(Height::MAX);
                for gain in gains.filter(|it| it.plan.source == other) {
                    self.channels.send(other, &Message::Move(MoveMessage::Accepted(gain.plan.id)));
                }
            }
            self.repairs.put(other, Repair { epoch: self.repairs.epoch(other), inquire_from });
        }
    }
}
