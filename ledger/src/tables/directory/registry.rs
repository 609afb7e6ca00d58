//! The directory as a table: the only way to change it, with a record of each change.

use super::Directory;
use super::moves::{MoveRecord, MoveStage};
use super::rebalancer::Rebalancer;
use super::shards::{ShardRecord, ShardStage};
use super::views::ViewRecord;
use crate::model::configuration::{EpochRecord, Roster, SlotMapRecord, Terms, ValidatorRecord};
use crate::model::messages::moves::Move;
use crate::model::records::{Record, Records};
use crate::model::value::FailureReason;
use crate::tables::recovery::ImposedEpoch;
use std::fmt::Debug;
use std::sync::Arc;
use witan_types::{
    BlockId, CodecError, Epoch, Genesis, GroupId, Height, LogId, PublicKey, ValidatorIndex, Wire as _,
};

/// A group's directory. It changes only in the root group, and is copied on write because readers share it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Registry {
    directory: Arc<Directory>,
    changes: Records,
}

impl Registry {
    pub(crate) fn first(genesis: &Genesis) -> Registry {
        Registry { directory: Arc::new(Directory::first(genesis)), changes: Records::default() }
    }

    pub(crate) fn directory(&self) -> &Arc<Directory> {
        &self.directory
    }

    fn edit(&mut self) -> (&mut Directory, &mut Records) {
        (Arc::make_mut(&mut self.directory), &mut self.changes)
    }

    /// Records a validator's request for a vote in the epoch after a group's latest.
    pub(crate) fn enrol(
        &mut self,
        member: (PublicKey, LogId),
        latest: (GroupId, Epoch),
        now_ms: u64,
    ) -> Result<(), FailureReason> {
        let (directory, changes) = self.edit();
        directory.enrol(member, latest, now_ms, changes)
    }

    /// Makes `terms` a group's latest epoch.
    pub(crate) fn start_epoch(&mut self, terms: Terms) {
        let (directory, changes) = self.edit();
        directory.start_epoch(terms, changes);
    }

    /// Records that the open epochs of a group below `epoch` end with the block `last`.
    pub(crate) fn close_epochs(&mut self, group: GroupId, epoch: Epoch, last: (Height, BlockId)) {
        let (directory, changes) = self.edit();
        directory.close_epochs(group, epoch, last, changes);
    }

    /// Records that an epoch's first block follows `base`.
    pub(crate) fn open_epoch(&mut self, group: GroupId, epoch: Epoch, base: (Height, BlockId)) {
        let (directory, changes) = self.edit();
        directory.open_epoch(group, epoch, base, changes);
    }

    /// Imposes an epoch on a group.
    pub(crate) fn recover(&mut self, imposed: ImposedEpoch) {
        let (directory, changes) = self.edit();
        directory.recover(imposed, changes);
    }

    /// Replaces the roster.
    pub(crate) fn put_roster(&mut self, roster: Roster) {
        let (directory, changes) = self.edit();
        directory.put_roster(roster, changes);
    }

    /// Limits the validators that a shard may recruit, or lifts the limit.
    pub(crate) fn put_spares(&mut self, group: GroupId, limit: Option<&[ValidatorIndex]>) {
        let (directory, changes) = self.edit();
        directory.put_spares(group, limit, changes);
    }

    /// Replaces an epoch's view.
    pub(crate) fn put_view(&mut self, record: ViewRecord) {
        let (directory, changes) = self.edit();
        directory.put_view(record, changes);
    }

    pub(crate) fn put_rebalancer(&mut self, rebalancer: Rebalancer) {
        let (directory, changes) = self.edit();
        changes.put(Record::Rebalancer, &rebalancer);
        directory.set_rebalancer(rebalancer);
    }

    /// Adds a shard with its first epoch. `fences` are the other groups' epochs.
    pub(crate) fn add_shard(&mut self, first: EpochRecord, protocol: u32, fences: Vec<(GroupId, Epoch)>) {
        let (group, (directory, changes)) = (first.group, self.edit());
        directory.found_group(first, protocol, changes);
        self.put_shard(ShardRecord { group, stage: ShardStage::Starting, fences });
    }

    pub(crate) fn set_shard_stage(&mut self, group: GroupId, stage: ShardStage) {
        if self.directory.stage(group) != Some(&stage) {
            let fences = self.directory.shard(group).map(|shard| shard.fences.clone()).unwrap_or_default();
            self.put_shard(ShardRecord { group, stage, fences });
        }
    }

    fn put_shard(&mut self, record: ShardRecord) {
        let (directory, changes) = self.edit();
        changes.put(Record::Shard(record.group), &record);
        directory.set_shard(record);
    }

    pub(crate) fn set_move_stage(&mut self, plan: Move, stage: MoveStage) {
        let (directory, changes) = self.edit();
        let known = directory.find_move(plan.id).and_then(|record| record.map_version);
        let map_version = known.or_else(|| stage.has_moved().then(|| directory.map_version() + 1));
        let record = MoveRecord { plan, stage, map_version };
        changes.put(Record::Move(record.plan.id), &record);
        directory.set_move(record);
    }

    /// Gives a move's slots to its target, in a new version of the slot map.
    pub(crate) fn hand_over(&mut self, plan: Move) {
        self.set_move_stage(plan, MoveStage::Cleaning);
        let record = SlotMapRecord::of(self.directory.map_version(), self.directory.slots());
        self.changes.put(Record::SlotMap, &record);
    }

    pub(crate) fn restore(&mut self, record: Record, bytes: &[u8]) -> Result<(), CodecError> {
        match record {
            // These exist for proofs, and follow from the other records.
            Record::SlotMap => SlotMapRecord::decode(bytes).map(drop),
            Record::Validator(_) => ValidatorRecord::decode(bytes).map(drop),
            _ => Arc::make_mut(&mut self.directory).restore(record, bytes),
        }
    }

    pub(crate) fn flush(&mut self, records: &mut Records) {
        records.append(&mut self.changes);
    }
}
