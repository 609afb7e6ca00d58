//! A group's slot map, and the history of its own slots.

use super::tenure::{Handoff, Tenure};
use crate::model::messages::moves::Move;
use crate::model::records::{Record, Records};
use crate::model::runs::Owners;
use crate::model::slots::{SlotMap, SlotSet};
use crate::model::transaction::{Place, groups_of};
use std::collections::BTreeSet;
use std::fmt::Debug;
use std::sync::Arc;
use witan_types::{CodecError, GroupId, Key, Transaction, Wire as _};

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Ownership {
    group: GroupId,
    /// Exact for this shard's own slots, and as last announced for the others.
    map: SlotMap,
    tenure: Arc<Tenure>,
    changes: Records,
}

impl Ownership {
    pub(crate) fn new(group: GroupId, map: SlotMap) -> Ownership {
        let tenure = Arc::new(Tenure::new(group, map.slots_of(group)));
        Ownership { group, map, tenure, changes: Records::default() }
    }

    pub(crate) fn group(&self) -> GroupId {
        self.group
    }

    pub(crate) fn map(&self) -> &SlotMap {
        &self.map
    }

    pub(crate) fn tenure(&self) -> &Arc<Tenure> {
        &self.tenure
    }

    pub(crate) fn owns(&self, key: &Key) -> bool {
        self.map.owner(key) == self.group
    }

    pub(crate) fn owns_slot(&self, slot: u16) -> bool {
        self.map.owner_of_slot(slot) == self.group
    }

    pub(crate) fn owns_any(&self, slots: &SlotSet) -> bool {
        self.map.slots_of(self.group).overlaps(slots)
    }

    /// The group that owns a transaction's first key.
    pub(crate) fn coordinator(&self, transaction: &Transaction) -> Option<GroupId> {
        groups_of(transaction, |key| self.map.owner(key)).next()
    }

    pub(crate) fn place(&self, transaction: &Transaction) -> Place {
        let mut owners = groups_of(transaction, |key| self.map.owner(key));
        if owners.next() != Some(self.group) {
            return Place::Elsewhere;
        }
        let others: BTreeSet<GroupId> = owners.filter(|owner| *owner != self.group).collect();
        if others.is_empty() { Place::Here } else { Place::Across(others.into_iter().collect()) }
    }

    /// In a new shard: takes the root group's map.
    pub(crate) fn adopt(&mut self, owners: Owners) {
        self.changes.put(Record::Owners, &owners);
        self.map = owners.into_map();
    }

    /// Learns of a move between other shards. A shard gains and loses its own slots only by a handoff.
    pub(crate) fn learn(&mut self, plan: &Move) {
        if plan.target != self.group && !self.owns_any(&plan.slots) {
            self.assign(plan);
        }
    }

    /// Gains or loses a move's slots.
    pub(crate) fn hand_off(&mut self, handoff: Handoff) {
        self.changes.put(Record::Handoff(handoff.plan.id), &handoff);
        self.assign(&handoff.plan);
        Arc::make_mut(&mut self.tenure).insert(handoff);
    }

    fn assign(&mut self, plan: &Move) {
        self.map.assign(&plan.slots, plan.target, plan.id);
        self.changes.put(Record::Owners, &Owners::of(&self.map));
    }

    pub(crate) fn restore(&mut self, record: Record, bytes: &[u8]) -> Result<(), CodecError> {
        match record {
            Record::Handoff(_) => Arc::make_mut(&mut self.tenure).insert(Handoff::decode(bytes)?),
            Record::Owners => self.map = Owners::decode(bytes)?.into_map(),
            _ => {}
        }
        Ok(())
    }

    pub(crate) fn flush(&mut self, records: &mut Records) {
        records.append(&mut self.changes);
    }
}
