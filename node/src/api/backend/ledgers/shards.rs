//! Queries for the mapping of keys and slots to shards.

use super::Ledgers;
use witan_ledger::configuration::{FIRST_VERSION, reading};
use witan_ledger::directory::GroupEntry;
use witan_ledger::slot_of;
use witan_rpc::view::{KeyShardView, ShardView, SlotRange};
use witan_types::{GroupId, Key};

impl Ledgers {
    /// Returns the shard that owns a key.
    pub(crate) fn group_of(&self, key: &Key) -> GroupId {
        self.directory().slots().owner(key)
    }

    pub(crate) fn read_shard_of(&self, key: &Key) -> KeyShardView {
        let slot = slot_of(key);
        KeyShardView { slot, group: self.directory().slots().owner_of_slot(slot) }
    }

    pub(crate) fn read_shards(&self) -> Vec<ShardView> {
        let directory = self.directory();
        // The root group has no slots.
        let is_listed =
            |id: GroupId| id != GroupId::ROOT && (self.stores.topology.hosts(id) || self.remote.has(id));
        let shard = |(group, entry): (GroupId, &GroupEntry)| ShardView {
            group,
            engine: entry.engine,
            faults: entry.engine.faults(),
            slots: directory
                .slots()
                .ranges_of(group)
                .map(|(first, last)| SlotRange { first, last })
                .collect(),
            parameters_version: self.stores.find(group, |store| {
                Some(reading::parameters(store).map_or(FIRST_VERSION, |record| record.version))
            }),
        };
        directory.groups().filter(|(id, _)| is_listed(*id)).map(shard).collect()
    }
}
