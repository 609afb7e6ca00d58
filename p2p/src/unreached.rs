//! The peers that this node dials without success, for diagnostics.

use crate::address::PeerAddress;
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use witan_types::NodeId;

/// A peer whose address is known, but which is not connected.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Unreached {
    /// The address that was dialed.
    pub address: PeerAddress,
    /// Whether the peer seems to be running although the dial failed. This is true if other nodes have relayed an
    /// address record that the peer signed within the last few seconds.
    pub is_running: bool,
}

/// The peers that this node is dialing but has not reached, with one entry per peer.
#[derive(Default, Debug)]
pub(crate) struct UnreachedTable(Mutex<BTreeMap<NodeId, Unreached>>);

impl UnreachedTable {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<NodeId, Unreached>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn insert(&self, address: PeerAddress, is_running: bool) {
        self.lock().insert(address.node, Unreached { address, is_running });
    }

    /// Adds a peer whose first dial is under way.
    pub(crate) fn insert_new(&self, address: &PeerAddress) {
        self.lock()
            .entry(address.node)
            .or_insert_with(|| Unreached { address: address.clone(), is_running: false });
    }

    pub(crate) fn retain(&self, keeps: impl Fn(NodeId) -> bool) {
        self.lock().retain(|node, _| keeps(*node));
    }

    pub(crate) fn list(&self) -> Vec<Unreached> {
        self.lock().values().cloned().collect()
    }
}
