//! The directory: the validators, the epochs of each group, and the owner of each slot.

pub(crate) mod moves;
pub(crate) mod rebalancer;
mod recoveries;
pub(crate) mod registry;
pub(crate) mod shards;
#[cfg(test)]
mod tests;
pub(crate) mod transitions;
pub(crate) mod views;

use super::recovery::ImposedEpoch;
use crate::model::configuration::{EpochRecord, FIRST_VERSION, Member, Roster, Terms};
use crate::model::records::Record;
use crate::model::shared_map::SharedMap;
use crate::model::slots::{SlotMap, SlotSet};
use crate::model::value::{Entry, Value};
use crate::store::Store;
use moves::MoveRecord;
use rebalancer::Rebalancer;
use recoveries::Recovered;
use shards::{Founding, ShardRecord, ShardStage};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::ops::ControlFlow;
use std::sync::Arc;
use transitions::GroupRecord;
use views::{Spares, ViewRecord};
use witan_types::{
    ChainId, CodecError, Committee, EngineKind, Epoch, Genesis, GroupId, Height, Key, NodeId, PublicKey,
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
    recoveries: BTreeMap<(GroupId, Epoch), Recovered>,
    slots: SlotMap,
    first_slots: SlotMap,
    /// Every move since genesis, by ID.
    moves: SharedMap<u32, Arc<MoveRecord>>,
    active_moves: BTreeSet<u32>,
    map_version: u64,
    shards: BTreeMap<GroupId, Arc<ShardRecord>>,
    foundings: BTreeMap<GroupId, Founding>,
    rebalancer: Option<Rebalancer>,
    views: SharedMap<(GroupId, Epoch), Arc<ViewRecord>>,
    spares: BTreeMap<GroupId, Spares>,
    /// The height of the root group's latest block that named a view.
    last_view_change: Height,
}

#[derive(Clone, PartialEq, Eq, Debug)]
struct History {
    epochs: SharedMap<Epoch, Arc<GroupEntry>>,
    /// The epochs whose records state no end.
    unclosed: BTreeSet<Epoch>,
    latest: GroupRecord,
}

impl History {
    fn new(latest: GroupRecord) -> History {
        History { epochs: SharedMap::default(), unclosed: BTreeSet::new(), latest }
    }

    fn insert(&mut self, record: EpochRecord) {
        self.unclosed.remove(&record.epoch);
        self.unclosed.extend(record.closed.is_none().then_some(record.epoch));
        self.epochs.insert(record.epoch, Arc::new(GroupEntry::of(record)));
    }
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
        let history = |record: EpochRecord| {
            let mut history = History::new(GroupRecord::first(Terms::of_genesis(genesis, record.clone())));
            history.insert(record);
            history
        };
        let records = genesis.groups.iter().filter_map(|group| EpochRecord::first(genesis, group.id));
        let (roster, slots) = (Roster::first(genesis), SlotMap::first(genesis));
        Directory {
            chain: genesis.chain(),
            validators: roster.validators.iter().map(Validator::from).collect(),
            roster,
            groups: records.map(|record| (record.group, history(record))).collect(),
            recoveries: BTreeMap::new(),
            first_slots: slots.clone(),
            slots,
            moves: SharedMap::default(),
            active_moves: BTreeSet::new(),
            map_version: FIRST_VERSION,
            shards: BTreeMap::new(),
            foundings: BTreeMap::new(),
            rebalancer: None,
            views: SharedMap::default(),
            spares: BTreeMap::new(),
            last_view_change: 0,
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

    fn restore(&mut self, record: Record, bytes: &[u8]) -> Result<(), CodecError> {
        match record {
            Record::Epoch(..) => self.set_epoch(EpochRecord::decode(bytes)?),
            Record::Group(_) => self.set_record(GroupRecord::decode(bytes)?),
            Record::Roster => self.set_roster(Roster::decode(bytes)?),
            Record::Recovery(..) => self.set_recovery(ImposedEpoch::decode(bytes)?),
            Record::Move(_) => self.set_move(MoveRecord::decode(bytes)?),
            Record::Shard(_) => self.set_shard(ShardRecord::decode(bytes)?),
            Record::Founding(group) => self.set_founding(group, Founding::decode(bytes)?),
            Record::View(..) => self.set_view(ViewRecord::decode(bytes)?),
            Record::Spares(group) => drop(self.spares.insert(group, Spares::decode(bytes)?)),
            Record::Rebalancer => self.set_rebalancer(Rebalancer::decode(bytes)?),
            _ => {}
        }
        Ok(())
    }

    /// The history of a group, which starts with `latest` if this is its first record.
    fn history(&mut self, group: GroupId, latest: impl FnOnce() -> GroupRecord) -> &mut History {
        self.groups.entry(group).or_insert_with(|| History::new(latest()))
    }

    fn set_epoch(&mut self, record: EpochRecord) {
        let history = self.history(record.group, || GroupRecord::first(Terms::founding(record.clone())));
        let is_running = !history.latest.is_open;
        history.insert(record);
        if is_running {
            self.derive_validators();
        }
    }

    fn set_record(&mut self, record: GroupRecord) {
        self.history(record.terms.record.group, || record.clone()).latest.clone_from(&record);
        self.derive_validators();
    }

    fn set_shard(&mut self, record: ShardRecord) {
        self.shards.insert(record.group, Arc::new(record));
        self.derive_validators();
    }

    fn set_founding(&mut self, group: GroupId, founding: Founding) {
        self.foundings.insert(group, founding);
    }

    /// For a shard that was added after genesis: the terms of its first epoch, and the other groups' epochs at that time.
    pub fn founding(&self, group: GroupId) -> Option<(Terms, &[(GroupId, Epoch)])> {
        let fences = self.shard(group).map(|shard| shard.fences.as_slice()).filter(|it| !it.is_empty())?;
        Some((self.founding_terms(self.epochs(group).next()?.clone()), fences))
    }

    /// The number of a group's first epoch. It is above 1 only for a shard that was added after a recovery of the root
    /// group, from protocol version 7. The base block, which nobody seals, names epoch 1 even then.
    pub fn first_epoch(&self, group: GroupId) -> Epoch {
        self.epochs(group).next().map_or(Epoch(1), |record| record.epoch)
    }

    /// The terms of an added shard's first epoch.
    fn founding_terms(&self, first: EpochRecord) -> Terms {
        let added_at = self.foundings.get(&first.group).map_or(0, |founding| founding.protocol);
        let terms = Terms::founding(first);
        Terms { protocol: terms.protocol.max(added_at), ..terms }
    }

    fn set_rebalancer(&mut self, rebalancer: Rebalancer) {
        self.rebalancer = Some(rebalancer).filter(|it| it.max_slots > 0);
    }

    fn set_view(&mut self, record: ViewRecord) {
        self.last_view_change = self.last_view_change.max(record.since);
        self.views.insert((record.group, record.epoch), Arc::new(record));
    }

    fn set_roster(&mut self, roster: Roster) {
        self.roster = roster;
        self.derive_validators();
    }

    fn set_move(&mut self, record: MoveRecord) {
        let plan = &record.plan;
        if let Some(version) = record.map_version {
            self.slots.assign(&plan.slots, plan.target, plan.id);
            self.map_version = self.map_version.max(version);
        }
        self.active_moves.remove(&plan.id);
        self.active_moves.extend(record.stage.is_active().then_some(plan.id));
        self.moves.insert(plan.id, Arc::new(record));
    }

    fn derive_validators(&mut self) {
        let mut validators: Vec<Validator> = self.roster.validators.iter().map(Validator::from).collect();
        for member in self.live_groups().flat_map(|group| self.running(group)) {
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

    fn live_groups(&self) -> impl Iterator<Item = GroupId> {
        self.groups.keys().copied().filter(|id| !self.is_retired(*id))
    }

    /// The groups that are not retired, in ascending order from the root group, each with its latest epoch.
    pub fn groups(&self) -> impl Iterator<Item = (GroupId, &GroupEntry)> {
        self.live_groups().filter_map(|id| Some((id, self.group(id)?)))
    }

    /// The shards that are not retired, in ascending order.
    pub fn shards(&self) -> impl Iterator<Item = GroupId> {
        self.live_groups().filter(|id| *id != GroupId::ROOT)
    }

    /// The retired shards, in ascending order. Their epochs stay, so that their seals can be verified.
    pub fn retired(&self) -> impl Iterator<Item = GroupId> {
        self.shards.keys().copied().filter(|id| self.is_retired(*id))
    }

    /// Whether a group is a retired shard.
    pub fn is_retired(&self, id: GroupId) -> bool {
        self.shard(id).is_some_and(|shard| shard.stage == ShardStage::Retired)
    }

    /// The records of the shards that were added or drained, in ascending order.
    pub fn shard_records(&self) -> impl Iterator<Item = &ShardRecord> {
        self.shards.values().map(Arc::as_ref)
    }

    pub(crate) fn shard(&self, id: GroupId) -> Option<&ShardRecord> {
        self.shards.get(&id).map(Arc::as_ref)
    }

    /// The ID of the next shard to be added.
    pub fn next_group(&self) -> GroupId {
        GroupId(self.groups.keys().next_back().map_or(0, |last| last.0.saturating_add(1)))
    }

    /// The account that may move slots without approvals.
    pub fn rebalancer(&self) -> Option<Rebalancer> {
        self.rebalancer
    }

    /// A group's latest epoch, if the group exists or is retired.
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

    /// A group's epochs from `first` on, in ascending order.
    pub fn epochs_from(&self, id: GroupId, first: Epoch) -> impl Iterator<Item = &Arc<GroupEntry>> {
        self.groups
            .get(&id)
            .into_iter()
            .flat_map(move |history| history.epochs.range(first..).map(|(_, entry)| entry))
    }

    /// A group's latest terms and pending enrolments.
    pub fn record(&self, id: GroupId) -> Option<&GroupRecord> {
        self.groups.get(&id).map(|history| &history.latest)
    }

    /// The record of an epoch's latest view, once it has changed or has a vacancy.
    pub fn view_record(&self, id: GroupId, epoch: Epoch) -> Option<&ViewRecord> {
        self.views.get(&(id, epoch)).map(Arc::as_ref)
    }

    /// The height of the root group's latest block that changed a view, or 0.
    pub fn last_view_change(&self) -> Height {
        self.last_view_change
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

    /// The nodes that must host a group: its members, its joiners and invited spares, and the leavers of a change in flight.
    pub fn hosts(&self, id: GroupId) -> Vec<NodeId> {
        let wanted = self.candidates(id).map(|member| member.validator.node);
        let mut nodes: Vec<NodeId> = self.running(id).map(|member| member.node).chain(wanted).collect();
        nodes.sort_unstable();
        nodes.dedup();
        nodes
    }

    /// The owner of each slot.
    pub fn slots(&self) -> &SlotMap {
        &self.slots
    }

    /// The owner of each slot at genesis.
    pub fn first_slots(&self) -> &SlotMap {
        &self.first_slots
    }

    /// Every move since genesis, by ascending ID.
    pub fn moves(&self) -> impl DoubleEndedIterator<Item = &MoveRecord> {
        self.moves.values().map(Arc::as_ref)
    }

    /// The unfinished moves, by ascending ID.
    pub fn active_moves(&self) -> impl Iterator<Item = &MoveRecord> {
        self.active_moves.iter().filter_map(|id| self.find_move(*id))
    }

    /// Whether any move has been planned since genesis.
    pub fn has_moves(&self) -> bool {
        !self.moves.is_empty()
    }

    /// The version of the slot map, which rises by one whenever slots change their owner.
    pub fn map_version(&self) -> u64 {
        self.map_version
    }

    /// The slots that a group owned in a version of the slot map.
    pub fn slots_in(&self, version: u64, group: GroupId) -> SlotSet {
        if version >= self.map_version {
            return self.slots.slots_of(group);
        }
        let past = self.moves().filter(|record| record.map_version.is_some_and(|since| since <= version));
        past.fold(self.first_slots.slots_of(group), |owned, it| {
            owned.with(&it.plan.slots, it.plan.target == group)
        })
    }

    /// One move.
    pub fn find_move(&self, id: u32) -> Option<&MoveRecord> {
        self.moves.get(&id).map(Arc::as_ref)
    }
}
