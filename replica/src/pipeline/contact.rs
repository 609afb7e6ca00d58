//! Whether a quorum is on this replica's chain. Members on another branch are discounted, but old releases state none,
//! and this replica may have stopped following its own.
//!
//! Heights prove nothing, so the result only labels reads. It must never stop a replica.

use super::Pipeline;
use crate::branch::Discounted;
use crate::eligibility::Position;
use crate::event::Now;
use witan_ledger::Store;
use witan_types::Height;

impl<S: Store> Pipeline<S> {
    pub(crate) fn discount(&mut self, discounted: &Discounted) {
        self.cx.peers.discount(discounted.nodes(self.cx.members.instance().group));
    }

    /// Whether a quorum agrees with this chain, or did a moment ago. Heartbeats trail the blocks of a busy group.
    pub(crate) fn is_confirmed(&self, now: Now) -> bool {
        let is_recent =
            self.confirmed_at.is_some_and(|at| now.tick.0.saturating_sub(at.0) < self.cx.peers.silence());
        // Fetching old blocks seals them too.
        let is_following = is_recent && self.catch_up.position == Position::CaughtUp;
        !self.has_forked && (is_following || self.is_level_with_quorum(now))
    }

    /// Whether a quorum reports this replica's sealed height.
    pub(super) fn is_level_with_quorum(&self, now: Now) -> bool {
        let (heights, needed) = self.reported_heights(now);
        heights.into_iter().filter(|height| *height == self.sealed()).count() >= needed
    }

    /// The voters' sealed heights, and how many of them make a quorum. A follower that reaches fewer needs all of them.
    pub(super) fn reported_heights(&self, now: Now) -> (Vec<Height>, usize) {
        let (members, voters) = (&self.cx.members, self.voters(now));
        let heights = voters.iter().filter_map(|index| match members.node(*index)? {
            node if node == members.own_node() => Some(self.sealed()),
            node => self.cx.peers.heartbeat(&node).map(|it| it.sealed),
        });
        let needed = match self.is_quorum_reported(now) {
            true => members.deciding_quorum().min(voters.len().max(1)),
            false => members.deciding_quorum(),
        };
        (heights.collect(), needed)
    }

    /// A follower may be connected to few validators, so it relies on their reports.
    pub(crate) fn is_quorum_reported(&self, now: Now) -> bool {
        self.cx.members.own_index().is_none() && self.cx.peers.any_reaches_quorum(now, &self.cx.members)
    }
}
