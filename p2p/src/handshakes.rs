//! The dials that reached a running node and still failed, for diagnostics.

use crate::address::PeerAddress;
use crate::dial::MAX_TARGETS;
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use witan_types::NodeId;

/// The reason why a connection attempt failed even though it reached a running node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum HandshakeFailure {
    /// The peer closed the connection at once: it does not list this node, has banned it, or is at a connection limit.
    Refused,
    /// The node that answered has an unexpected ID. The value holds that ID, and the host and port that were dialed.
    OtherNode(PeerAddress),
}

/// The failure of each peer's latest dial, for at most [`MAX_TARGETS`] peers.
#[derive(Default, Debug)]
pub(crate) struct HandshakeFailures(Mutex<BTreeMap<NodeId, HandshakeFailure>>);

impl HandshakeFailures {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<NodeId, HandshakeFailure>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn set(&self, node: NodeId, failure: Option<HandshakeFailure>) {
        let mut table = self.lock();
        table.remove(&node);
        table.extend(failure.map(|failure| (node, failure)));
        if table.len() > MAX_TARGETS {
            table.pop_first();
        }
    }

    pub(crate) fn list(&self) -> BTreeMap<NodeId, HandshakeFailure> {
        self.lock().clone()
    }
}
