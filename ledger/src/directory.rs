//! The directory: the validators, the members and engine of each group, and the owner of each slot.

use crate::configuration::EpochRecord;
use crate::slots::SlotMap;
use std::collections::BTreeMap;
use witan_types::{
    ChainId, Committee, EngineKind, Epoch, Genesis, GroupId, NodeId, PublicKey, ValidatorIndex,
};

/// A network's membership and slot ownership. Hosts and replicas read these here and not from genesis, which only
/// supplies the initial values.
#[derive(Clone, Debug)]
pub struct Directory {
    chain: ChainId,
    validators: Vec<Validator>,
    groups: BTreeMap<GroupId, GroupEntry>,
    slots: SlotMap,
}

/// A validator's name and identities.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Validator {
    /// The display name.
    pub name: String,
    /// The key that signs votes and seals.
    pub key: PublicKey,
    /// The network identity.
    pub node: NodeId,
}

/// The current epoch of one group.
#[derive(Clone, Debug)]
pub struct GroupEntry {
    /// The epoch's number.
    pub epoch: Epoch,
    /// The consensus engine.
    pub engine: EngineKind,
    /// The members, in committee order.
    pub members: Vec<Validator>,
    /// The members' keys and the quorum rule.
    pub committee: Committee,
}

impl GroupEntry {
    fn of(record: &EpochRecord) -> GroupEntry {
        let members = record.members.iter().map(|member| Validator {
            name: String::from_utf8_lossy(&member.validator.name).into_owned(),
            key: member.validator.key,
            node: member.validator.node,
        });
        let (epoch, engine) = (record.epoch, record.engine);
        GroupEntry { epoch, engine, members: members.collect(), committee: record.committee() }
    }

    /// The committee index of the member with this key.
    pub fn index_of(&self, key: &PublicKey) -> Option<ValidatorIndex> {
        self.committee
            .validators()
            .zip(&self.members)
            .find(|(_, member)| member.key == *key)
            .map(|(index, _)| index)
    }
}

impl Directory {
    /// The directory at genesis.
    pub fn first(genesis: &Genesis) -> Directory {
        let validators = genesis.validators.iter();
        let validators = validators.map(|it| Validator { name: it.name.clone(), key: it.key, node: it.node });
        let records = genesis.groups.iter().filter_map(|group| EpochRecord::first(genesis, group.id));
        Directory {
            chain: genesis.chain(),
            validators: validators.collect(),
            groups: records.map(|record| (record.group, GroupEntry::of(&record))).collect(),
            slots: SlotMap::first(genesis),
        }
    }

    /// The network's chain ID.
    pub fn chain(&self) -> ChainId {
        self.chain
    }

    /// All validators, by their network-wide index.
    pub fn validators(&self) -> &[Validator] {
        &self.validators
    }

    /// All groups in ascending order, starting with the root group.
    pub fn groups(&self) -> impl Iterator<Item = (GroupId, &GroupEntry)> {
        self.groups.iter().map(|(id, entry)| (*id, entry))
    }

    /// All groups except the root group, in ascending order.
    pub fn shards(&self) -> impl Iterator<Item = GroupId> {
        self.groups.keys().copied().filter(|id| *id != GroupId::ROOT)
    }

    /// A group's current epoch, if the group exists.
    pub fn group(&self, id: GroupId) -> Option<&GroupEntry> {
        self.groups.get(&id)
    }

    /// A group's members in committee order. Empty if the group does not exist.
    pub fn members(&self, id: GroupId) -> &[Validator] {
        self.group(id).map_or(&[], |entry| &entry.members)
    }

    /// The node IDs of [`Directory::members`].
    pub fn nodes(&self, id: GroupId) -> Vec<NodeId> {
        self.members(id).iter().map(|member| member.node).collect()
    }

    /// The owner of each slot.
    pub fn slots(&self) -> &SlotMap {
        &self.slots
    }
}
