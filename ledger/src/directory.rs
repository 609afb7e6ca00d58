//! The directory: the validators, the epochs of each group, and the owner of each slot.

use crate::configuration::{EpochRecord, GroupRecord, Member, RecoveryRecord, Roster};
use crate::records::Record;
use crate::slots::SlotMap;
use crate::store::Store;
use crate::value::{Entry, Value};
use std::collections::BTreeMap;
use std::ops::{Bound, ControlFlow};
use std::sync::Arc;
use witan_types::{
    ChainId, CodecError, Committee, EngineKind, Epoch, Genesis, GroupId, Key, NodeId, PublicKey,
    ValidatorIndex, Wire as _,
};

/// A network's membership and slot ownership, as the root group's state holds them. Hosts and replicas read these here
/// and not from genesis, which only supplies the initial values.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Directory {
    chain: ChainId,
    roster: Roster,
    /// Derived from the roster and the running epochs.
    validators: Vec<Validator>,
    groups: BTreeMap<GroupId, History>,
    slots: SlotMap,
}

#[derive(Clone, PartialEq, Eq, Debug)]
struct History {
    epochs: BTreeMap<Epoch, Arc<GroupEntry>>,
    latest: GroupRecord,
    recoveries: BTreeMap<Epoch, Arc<RecoveryRecord>>,
}

/// A validator's name and identities.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Validator {
    /// The index among all validators.
    pub place: ValidatorIndex,
    /// The display name.
    pub name: String,
    /// The key that signs votes and seals.
    pub key: PublicKey,
    /// The network identity.
    pub node: NodeId,
}

impl From<&Member> for Validator {
    fn from(Member { place, validator }: &Member) -> Validator {
        let name = String::from_utf8_lossy(&validator.name).into_owned();
        Validator { place: *place, name, key: validator.key, node: validator.node }
    }
}

/// One epoch of one group.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct GroupEntry {
    /// The epoch's number.
    pub epoch: Epoch,
    /// The consensus engine.
    pub engine: EngineKind,
    /// The members, in committee order.
    pub members: Vec<Validator>,
    /// The members' keys and the quorum rule.
    pub committee: Committee,
    /// The record from which the other fields derive.
    pub record: EpochRecord,
}

impl GroupEntry {
    /// The entry of an epoch.
    pub fn of(record: EpochRecord) -> GroupEntry {
        let (members, committee) = (record.members.iter().map(Validator::from).collect(), record.committee());
        GroupEntry { epoch: record.epoch, engine: record.engine, members, committee, record }
    }

    /// The committee index of the member with this key.
    pub fn index_of(&self, key: &PublicKey) -> Option<ValidatorIndex> {
        self.committee.place_of(key)
    }
}

impl Directory {
    /// The directory at genesis.
    pub fn first(genesis: &Genesis) -> Directory {
        let history = |record: EpochRecord| History {
            epochs: BTreeMap::from([(record.epoch, Arc::new(GroupEntry::of(record.clone())))]),
            latest: GroupRecord::first(record),
            recoveries: BTreeMap::new(),
        };
        let records = genesis.groups.iter().filter_map(|group| EpochRecord::first(genesis, group.id));
        let roster = Roster::first(genesis);
        Directory {
            chain: genesis.chain(),
            validators: roster.validators.iter().map(Validator::from).collect(),
            roster,
            groups: records.map(|record| (record.group, history(record))).collect(),
            slots: SlotMap::first(genesis),
        }
    }

    /// The directory that the root group's store holds. An unreadable record is skipped: opening the ledger reports it.
    pub fn read(genesis: &Genesis, root: &dyn Store) -> Directory {
        let mut directory = Directory::first(genesis);
        root.visit_reserved(&Key(vec![0]), &mut |key, entry| {
            directory.learn(&key, &entry);
            ControlFlow::Continue(())
        });
        directory
    }

    /// Takes in an entry of the root group's state. Entries may come in any order.
    pub fn learn(&mut self, key: &Key, entry: &Entry) {
        if let (Some(record), Value::Record(bytes)) = (Record::of(key), &entry.value) {
            self.restore(record, bytes).ok();
        }
    }

    pub(crate) fn restore(&mut self, record: Record, bytes: &[u8]) -> Result<(), CodecError> {
        match record {
            Record::Epoch(..) => self.set_epoch(EpochRecord::decode(bytes)?),
            Record::Group(_) => self.set_record(GroupRecord::decode(bytes)?),
            Record::Roster => self.set_roster(Roster::decode(bytes)?),
            Record::Recovery(..) => self.set_recovery(RecoveryRecord::decode(bytes)?),
            _ => {}
        }
        Ok(())
    }

    pub(crate) fn set_epoch(&mut self, record: EpochRecord) {
        if let Some(history) = self.groups.get_mut(&record.group) {
            let is_running = !history.latest.is_open;
            history.epochs.insert(record.epoch, Arc::new(GroupEntry::of(record)));
            if is_running {
                self.derive_validators();
            }
        }
    }

    pub(crate) fn set_record(&mut self, record: GroupRecord) {
        self.groups.entry(record.terms.record.group).and_modify(|history| history.latest = record);
        self.derive_validators();
    }

    pub(crate) fn set_roster(&mut self, roster: Roster) {
        self.roster = roster;
        self.derive_validators();
    }

    pub(crate) fn set_recovery(&mut self, record: RecoveryRecord) {
        let (group, epoch) = (record.certificate.recovery.group, record.certificate.recovery.epoch);
        self.groups
            .entry(group)
            .and_modify(|history| drop(history.recoveries.insert(epoch, Arc::new(record))));
    }

    fn derive_validators(&mut self) {
        let mut validators: Vec<Validator> = self.roster.validators.iter().map(Validator::from).collect();
        for member in self.groups.keys().flat_map(|group| self.running(*group)) {
            if !validators.iter().any(|known| (known.key, known.node) == (member.key, member.node)) {
                validators.push(member);
            }
        }
        self.validators = validators;
    }

    /// The members of a group's latest epoch and, while that is in flight, of the one before it.
    fn running(&self, group: GroupId) -> impl Iterator<Item = Validator> {
        self.groups.get(&group).into_iter().flat_map(|History { epochs, latest, .. }| {
            let before = epochs.range(..latest.terms.epoch()).next_back().filter(|_| !latest.is_open);
            let before = before.into_iter().flat_map(|(_, entry)| &entry.record.members);
            latest.terms.record.members.iter().chain(before).map(Validator::from)
        })
    }

    /// The network's chain ID.
    pub fn chain(&self) -> ChainId {
        self.chain
    }

    /// The validators, engines and protocol version that operators want.
    pub fn roster(&self) -> &Roster {
        &self.roster
    }

    /// The roster's validators, followed by the former identities that a running epoch still lists.
    pub fn validators(&self) -> &[Validator] {
        &self.validators
    }

    /// The nodes that may connect, or `None` if any node may.
    pub fn admitted(&self) -> Option<Vec<NodeId>> {
        let validators = self.validators.iter().map(|validator| validator.node);
        self.roster.permissioned.then(|| validators.chain(self.roster.followers.iter().copied()).collect())
    }

    /// All groups in ascending order, starting with the root group, each with its latest epoch.
    pub fn groups(&self) -> impl Iterator<Item = (GroupId, &GroupEntry)> {
        self.groups.keys().filter_map(|id| Some((*id, self.group(*id)?)))
    }

    /// All groups except the root group, in ascending order.
    pub fn shards(&self) -> impl Iterator<Item = GroupId> {
        self.groups.keys().copied().filter(|id| *id != GroupId::ROOT)
    }

    /// A group's latest epoch, if the group exists.
    pub fn group(&self, id: GroupId) -> Option<&GroupEntry> {
        self.groups.get(&id)?.epochs.values().next_back().map(Arc::as_ref)
    }

    /// One epoch of a group.
    pub fn epoch(&self, id: GroupId, epoch: Epoch) -> Option<&GroupEntry> {
        self.groups.get(&id)?.epochs.get(&epoch).map(Arc::as_ref)
    }

    /// The records of a group's epochs, in ascending order.
    pub fn epochs(&self, id: GroupId) -> impl DoubleEndedIterator<Item = &EpochRecord> {
        self.groups
            .get(&id)
            .into_iter()
            .flat_map(|history| history.epochs.values().map(|entry| &entry.record))
    }

    /// A group's latest terms and pending enrolments.
    pub fn record(&self, id: GroupId) -> Option<&GroupRecord> {
        self.groups.get(&id).map(|history| &history.latest)
    }

    /// The epochs after `epoch` that operators imposed on a group, in ascending order.
    pub fn recoveries(&self, id: GroupId, epoch: Epoch) -> impl Iterator<Item = &Arc<RecoveryRecord>> {
        let later = (Bound::Excluded(epoch), Bound::Unbounded);
        self.groups
            .get(&id)
            .into_iter()
            .flat_map(move |history| history.recoveries.range(later).map(|(_, it)| it))
    }

    /// Whether the latest recovery of a block's group has dropped it.
    pub fn is_dropped(&self, outcome: &witan_types::Outcome) -> bool {
        let latest = self.recoveries(outcome.group, outcome.epoch).last();
        latest.is_some_and(|record| outcome.height > record.certificate.recovery.height)
    }

    /// The members of a group's latest epoch, in committee order. Empty if the group does not exist.
    pub fn members(&self, id: GroupId) -> &[Validator] {
        self.group(id).map_or(&[], |entry| &entry.members)
    }

    /// The node IDs of [`Directory::members`].
    pub fn nodes(&self, id: GroupId) -> Vec<NodeId> {
        self.members(id).iter().map(|member| member.node).collect()
    }

    /// The nodes of a group's latest epoch in committee order, followed by the leavers of a change in flight.
    pub fn running_nodes(&self, id: GroupId) -> Vec<NodeId> {
        let mut nodes = Vec::new();
        for member in self.running(id) {
            nodes.extend(Some(member.node).filter(|node| !nodes.contains(node)));
        }
        nodes
    }

    /// The nodes that must host a group: its members, its joiners, and the leavers of a change in flight.
    pub fn hosts(&self, id: GroupId) -> Vec<NodeId> {
        let wanted = self.roster.members(id).map(|member| member.validator.node);
        let mut nodes: Vec<NodeId> = self.running(id).map(|member| member.node).chain(wanted).collect();
        nodes.sort_unstable();
        nodes.dedup();
        nodes
    }

    /// The owner of each slot.
    pub fn slots(&self) -> &SlotMap {
        &self.slots
    }
}
