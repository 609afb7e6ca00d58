//! A model of what a node tells its subscriptions, around the production [`Cursors`].

use crate::world::World;
use std::collections::BTreeMap;
use std::sync::Arc;
use witan_ledger::moves::{Handoff, Tenure, departures};
use witan_ledger::records::Record;
use witan_ledger::{Directory, SlotSet, Store as _, Value};
use witan_rpc::RpcError;
use witan_rpc::parameter::Since;
use witan_rpc::server::simulated::{Cursors, Subject, Tenures, complete_positions};
use witan_rpc::server::{Departure, ShardHistory};
use witan_rpc::view::{Bookmark, Position};
use witan_types::{GroupId, Height, Wire as _};

/// A shard's ledger on a node.
struct Ledger {
    floor: Height,
    tip: Height,
}

/// One node's shards at one moment.
pub(crate) struct Followed {
    directory: Arc<Directory>,
    ledgers: BTreeMap<GroupId, Ledger>,
    tenures: BTreeMap<GroupId, Arc<Tenure>>,
}

impl World {
    /// `None` unless the node runs, and holds only blocks that have survived all recoveries.
    pub(crate) fn followed(&self, at: usize) -> Option<Followed> {
        let (node, directory) = (self.nodes.get(at)?, self.directory_of(at));
        node.replica(GroupId::ROOT)?;
        let (mut ledgers, mut tenures) = (BTreeMap::new(), BTreeMap::new());
        for (&group, hosted) in node.groups.iter().chain(&node.dormant) {
            let store = &hosted.disk.store;
            let is_retired = directory.is_retired(group);
            let Some(tip) = store.tip().filter(|_| is_retired || node.replica(group).is_some()) else {
                continue;
            };
            if self.checks.groups.get(&group)?.agreement.outcome(tip) != store.outcome(tip).as_ref() {
                return None;
            }
            let handoff = |id: u32| match store.entry(&Record::Handoff(id).key())?.value {
                Value::Record(bytes) => Handoff::decode(&bytes).ok(),
                _ => None,
            };
            let mut losses = directory.moves().filter(|it| it.plan.source == group && it.stage.has_moved());
            // A node keeps a retired shard only if its copy has reached the last handoff.
            if group != GroupId::ROOT && (!is_retired || losses.all(|it| handoff(it.plan.id).is_some())) {
                let handoffs = self.directory.moves().filter_map(|it| handoff(it.plan.id));
                let tenure = Tenure::restore(group, directory.first_slots().slots_of(group), handoffs);
                tenures.insert(group, Arc::new(tenure));
                ledgers.insert(group, Ledger { floor: store.floor(), tip });
            }
        }
        Some(Followed { directory, ledgers, tenures })
    }
}

impl Tenures for Followed {
    fn gains(&self, group: GroupId) -> Vec<(GroupId, Height)> {
        self.handoffs(group)
            .filter(|it| it.plan.target == group)
            .map(|it| (it.plan.source, it.height))
            .collect()
    }

    fn is_vacant(&self, group: GroupId, height: Height) -> bool {
        self.tenures.get(&group).is_some_and(|it| it.is_vacant(height))
    }
}

impl Followed {
    fn handoffs(&self, group: GroupId) -> impl Iterator<Item = &Handoff> {
        self.tenures.get(&group).into_iter().flat_map(|it| it.handoffs())
    }

    fn handoff(&self, group: GroupId, id: u32) -> Option<&Handoff> {
        self.tenures.get(&group)?.handoff(id)
    }

    /// The slots that a hosted shard holds after a block.
    pub(crate) fn held_at(&self, group: GroupId, height: Height) -> SlotSet {
        let at_genesis = || self.directory.first_slots().slots_of(group);
        self.tenures.get(&group).map_or_else(at_genesis, |it| it.held_at(height))
    }

    fn shards(&self) -> Vec<ShardHistory> {
        let mut groups: Vec<GroupId> = self.directory.shards().chain(self.directory.retired()).collect();
        groups.sort_unstable();
        let describe = |target, arrived_at, frozen_at| Departure { target, arrived_at, frozen_at };
        let mut by_source = departures(&self.directory, &self.tenures, describe);
        let history = |group: GroupId| {
            let tip = self.ledgers.get(&group).map(|it| it.tip);
            ShardHistory {
                group,
                is_added: self.directory.first_slots().ranges_of(group).next().is_none(),
                is_retired: self.directory.is_retired(group),
                tip: tip.ok_or(RpcError::NotHosted { group, nodes: Vec::new() }),
                departures: by_source.remove(&group).unwrap_or_default(),
            }
        };
        groups.into_iter().map(history).collect()
    }

    /// Adds the markers to the positions from which a subscription resumes.
    pub(crate) fn complete(&self, positions: &[Bookmark]) -> Option<Vec<Bookmark>> {
        complete_positions(positions, &self.shards(), self).ok()
    }

    /// Subscribes to all changes, and passes each block that the node can deliver to `read`. Returns the positions after
    /// them, or `None` if the node refuses.
    pub(crate) fn subscribe(
        &self,
        from: &[Bookmark],
        mut read: impl FnMut(GroupId, Height),
    ) -> Option<Vec<Bookmark>> {
        let directory = &self.directory;
        let has_keys = |group: &GroupId| {
            directory.slots().ranges_of(*group).next().is_some()
                || directory.active_moves().any(|it| it.plan.target == *group)
        };
        if !directory.shards().filter(has_keys).all(|it| self.ledgers.contains_key(&it)) {
            return None;
        }
        let heads = self.ledgers.iter().map(|(group, it)| (*group, it.tip)).collect();
        let (from, shards) = (Since::Bookmarks(self.complete(from)?), self.shards());
        let mut cursors = Cursors::open(Subject::State, (None, Some(from)), &heads, &shards).ok()?;
        while let Some(position) = cursors.readable().into_iter().find(|it| self.can_read(&cursors, *it)) {
            read(position.group, position.height);
            cursors.set(Position { height: position.height + 1, ..position });
        }
        // An error ends the subscription at these positions.
        drop(cursors.reconcile(&shards));
        Some(cursors.all().map(Bookmark::from).collect())
    }

    /// Whether the node has a block, and the changes of its slots' former owners are delivered.
    fn can_read(&self, cursors: &Cursors, Position { group, height, .. }: Position) -> bool {
        let mut gains = self.handoffs(group).filter(|it| it.plan.target == group && it.height < height);
        self.ledgers.get(&group).is_some_and(|it| (it.floor..=it.tip).contains(&height))
            && !gains.any(|Handoff { plan, .. }| {
                let frozen_at = self.handoff(plan.source, plan.id).and_then(|it| it.frozen_at);
                cursors.is_before(plan.source, frozen_at.unwrap_or(Height::MAX))
            })
    }

    /// Whether no hosted shard has a block at or after these positions.
    pub(crate) fn is_exhausted(&self, positions: &[Bookmark]) -> bool {
        let is_unread =
            |it: &Bookmark| self.ledgers.get(&it.group).is_some_and(|ledger| it.height <= ledger.tip);
        !positions.iter().any(|it| it.index == 0 && is_unread(it))
    }
}
