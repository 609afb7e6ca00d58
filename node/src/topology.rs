//! The directory and the hosted groups, which change while the node runs and which many threads read.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, PoisonError, RwLock};
use witan_ledger::Directory;
use witan_replica::Discounted;
use witan_storage::LedgerStore;
use witan_types::genesis::MAX_GROUP_IDS;
use witan_types::{GroupId, NodeId};

/// Every ID that a group may have. Peers can learn of a new shard before this node does.
pub(crate) fn possible_groups() -> impl Iterator<Item = GroupId> {
    (0..).map(GroupId).take(MAX_GROUP_IDS)
}

/// A value that one thread replaces and others read. Clones share it.
#[derive(Debug, Default)]
pub(crate) struct Live<T>(Arc<RwLock<Arc<T>>>);

impl<T> Clone for Live<T> {
    fn clone(&self) -> Self {
        Live(Arc::clone(&self.0))
    }
}

impl<T> From<T> for Live<T> {
    fn from(value: T) -> Self {
        Live(Arc::new(RwLock::new(Arc::new(value))))
    }
}

impl<T: Clone> Live<T> {
    pub(crate) fn get(&self) -> Arc<T> {
        Arc::clone(&self.0.read().unwrap_or_else(PoisonError::into_inner))
    }

    pub(crate) fn set(&self, value: impl Into<Arc<T>>) {
        *self.0.write().unwrap_or_else(PoisonError::into_inner) = value.into();
    }

    pub(crate) fn update(&self, change: impl FnOnce(&mut T)) {
        change(Arc::make_mut(&mut self.0.write().unwrap_or_else(PoisonError::into_inner)));
    }
}

/// The network's membership, and this node's share of it.
#[derive(Clone, Debug)]
pub(crate) struct Topology {
    /// The directory of the root group's latest executed block.
    pub(crate) directory: Live<Directory>,
    /// The hosted groups, and the retired shards whose history this node serves.
    pub(crate) hosted: Live<BTreeSet<GroupId>>,
    /// The shards that this node is about to host.
    pub(crate) opening: Live<BTreeSet<GroupId>>,
    /// The hosted groups that must not be served, because a recovery has or may have discarded their blocks.
    pub(crate) abandoned: Live<BTreeSet<GroupId>>,
    /// The peers that are not known to be on this node's branch.
    pub(crate) discounted: Live<Discounted>,
}

impl Topology {
    pub(crate) fn new(directory: Directory, hosted: impl IntoIterator<Item = GroupId>) -> Topology {
        let hosted: BTreeSet<GroupId> = hosted.into_iter().collect();
        Topology {
            directory: directory.into(),
            hosted: hosted.into(),
            opening: Live::default(),
            abandoned: Live::default(),
            discounted: Live::default(),
        }
    }

    /// The root group answers for all shards, since remote and retired ones have no replica here.
    pub(crate) fn is_abandoned(&self, group: GroupId) -> bool {
        self.abandoned.get().iter().any(|it| [GroupId::ROOT, group].contains(it))
    }

    pub(crate) fn set_abandoned(&self, group: GroupId, is_abandoned: bool) {
        if self.abandoned.get().contains(&group) != is_abandoned {
            self.abandoned.update(|groups| {
                groups.remove(&group);
                groups.extend(is_abandoned.then_some(group));
            });
        }
    }

    /// Whether a peer may answer for a remote group.
    pub(crate) fn counts(&self, group: GroupId, node: NodeId) -> bool {
        !self.is_abandoned(GroupId::ROOT) && !self.discounted.get().contains(group, node)
    }

    pub(crate) fn hosts(&self, group: GroupId) -> bool {
        self.hosted.get().contains(&group)
    }
}

/// The ledgers of the hosted groups.
#[derive(Debug)]
pub(crate) struct Stores {
    /// A handle for the ledger of each possible group.
    pub(crate) all: BTreeMap<GroupId, LedgerStore>,
    pub(crate) topology: Topology,
}

impl Stores {
    /// A hosted group's ledger, if it may be served.
    pub(crate) fn get(&self, group: &GroupId) -> Option<&LedgerStore> {
        self.even_abandoned(group).filter(|_| !self.topology.is_abandoned(*group))
    }

    /// A hosted group's ledger, for reports on this node itself.
    pub(crate) fn even_abandoned(&self, group: &GroupId) -> Option<&LedgerStore> {
        self.all.get(group).filter(|_| self.contains_key(group))
    }

    pub(crate) fn contains_key(&self, group: &GroupId) -> bool {
        self.topology.hosts(*group)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&GroupId, &LedgerStore)> {
        let hosted = self.topology.hosted.get();
        self.all.iter().filter(move |(group, _)| hosted.contains(group))
    }

    /// The ledgers that may be served.
    pub(crate) fn served(&self) -> impl Iterator<Item = (&GroupId, &LedgerStore)> {
        self.iter().filter(|(group, _)| !self.topology.is_abandoned(**group))
    }

    pub(crate) fn keys(&self) -> impl Iterator<Item = &GroupId> {
        self.iter().map(|(group, _)| group)
    }
}
