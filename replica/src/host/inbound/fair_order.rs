//! Start-time fair queueing among peers: the next peer served is the one that has cost least since it began to wait.
//! A peer earns no credit while it is idle.

use std::collections::BTreeMap;
use witan_types::NodeId;

/// The maximum number of remembered finish times, well above the number of validators. Reaching it clears them all.
const MAX_REMEMBERED: usize = 1_024;

/// The order in which waiting peers are served.
#[derive(Debug, Default)]
pub struct FairOrder {
    /// Virtual time: the start tag of the peer served last.
    now: u64,
    arrivals: u64,
    /// Waiting peers by start tag, then by arrival.
    waiting: BTreeMap<(u64, u64), NodeId>,
    /// The virtual time at which each peer's last turn ends.
    finish: BTreeMap<NodeId, u64>,
}

impl FairOrder {
    /// Adds a peer that is not waiting yet.
    pub fn push(&mut self, peer: NodeId) {
        let start = self.finish.get(&peer).map_or(self.now, |finish| self.now.max(*finish));
        self.arrivals = self.arrivals.wrapping_add(1);
        self.waiting.insert((start, self.arrivals), peer);
    }

    /// Removes the peer to serve next. The caller must [`FairOrder::charge`] it before popping another.
    pub fn pop(&mut self) -> Option<NodeId> {
        let ((start, _), peer) = self.waiting.pop_first()?;
        self.now = start;
        Some(peer)
    }

    /// Records the cost of the turn that the peer has just been given.
    pub fn charge(&mut self, peer: NodeId, cost: usize) {
        if self.finish.len() >= MAX_REMEMBERED {
            self.finish.clear();
        }
        self.finish.insert(peer, self.now.saturating_add(cost as u64));
    }

    /// Whether no peer is waiting.
    pub fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }
}
