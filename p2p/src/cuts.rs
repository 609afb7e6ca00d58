//! Fault injection: network partitions between this node and chosen peers.

use crate::NetworkEvent;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{PoisonError, RwLock};
use witan_types::NodeId;

/// The direction in which traffic with a peer is blocked. Gossip relayed by other nodes still gets through.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Cut {
    /// Messages from the peer are dropped.
    In,
    /// Frames and requests to the peer are dropped, and its requests go unanswered.
    Out,
    /// Both directions are blocked: connections with the peer are closed and refused.
    Both,
}

/// The injected partitions that are in effect. While there are none, checking a message costs only one atomic load.
#[derive(Debug, Default)]
pub(crate) struct Cuts {
    any: AtomicBool,
    by_node: RwLock<BTreeMap<NodeId, Cut>>,
}

impl Cuts {
    pub(crate) fn set(&self, cuts: BTreeMap<NodeId, Cut>) {
        let mut by_node = self.by_node.write().unwrap_or_else(PoisonError::into_inner);
        self.any.store(!cuts.is_empty(), Ordering::Release);
        *by_node = cuts;
    }

    fn of(&self, node: NodeId) -> Option<Cut> {
        if !self.any.load(Ordering::Acquire) {
            return None;
        }
        self.by_node.read().unwrap_or_else(PoisonError::into_inner).get(&node).copied()
    }

    /// Whether traffic from `node` is blocked.
    pub(crate) fn blocks_inbound(&self, node: NodeId) -> bool {
        matches!(self.of(node), Some(Cut::In | Cut::Both))
    }

    /// Whether traffic to `node` is blocked.
    pub(crate) fn blocks_outbound(&self, node: NodeId) -> bool {
        matches!(self.of(node), Some(Cut::Out | Cut::Both))
    }

    /// Whether an inbound frame, gossip message or request must be dropped. An outbound cut also drops requests,
    /// because their responses could not be sent.
    pub(crate) fn blocks(&self, event: &NetworkEvent) -> bool {
        match event {
            NetworkEvent::Frame { from, .. } | NetworkEvent::Gossip { from, .. } => {
                self.blocks_inbound(*from)
            }
            NetworkEvent::Request { from, .. } => self.of(*from).is_some(),
            NetworkEvent::Connected(_) | NetworkEvent::Disconnected(_) | NetworkEvent::Response { .. } => {
                false
            }
        }
    }
}
