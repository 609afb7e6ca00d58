//! The directory and the hosted groups, which change while the node runs and which many threads read.

use std::collections::BTreeSet;
use std::sync::{Arc, PoisonError, RwLock};
use witan_ledger::Directory;
use witan_replica::Eligibility;
use witan_types::GroupId;
use witan_types::genesis::MAX_GROUP_IDS;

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
    /// The host's verdicts. Only the event loop writes them, before it hosts a group or lets its ledger be changed.
    pub(crate) eligibility: Live<Eligibility>,
}

impl Topology {
    pub(crate) fn new(directory: Directory, hosted: impl IntoIterator<Item = GroupId>) -> Topology {
        let hosted: BTreeSet<GroupId> = hosted.into_iter().collect();
        Topology {
            directory: directory.into(),
            hosted: hosted.into(),
            opening: Live::default(),
            eligibility: Live::default(),
        }
    }

    pub(crate) fn hosts(&self, group: GroupId) -> bool {
        self.hosted.get().contains(&group)
    }
}
