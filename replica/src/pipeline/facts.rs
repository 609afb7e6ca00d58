//! The pipeline's findings on whether it can vote and has caught up, which [`crate::eligibility`] judges.

use super::Pipeline;
use crate::eligibility::{Facts, Position};
use crate::event::Now;
use witan_ledger::Store;
use witan_types::{Height, NodeId};

/// A replica is behind again if, at an epoch change, it lags by more blocks than this.
const MAX_LAG: Height = 16;

#[derive(Debug, Default)]
pub(super) struct CatchUp {
    pub(super) position: Position,
    /// The quorum's height at the last heartbeat. A busy group is always a few blocks ahead of its followers.
    target: Option<Height>,
    /// The highest height that a validator has reported. It stays known when that validator disconnects.
    claimed: Height,
    /// It is only kept current until the replica has caught up.
    is_in_minority: bool,
}

impl<S: Store> Pipeline<S> {
    pub(crate) fn facts(&self) -> Facts {
        // Every member of a new network is in screening until a quorum is up, so it must count toward that quorum.
        let is_about_to_start = self.screening.blocks_engine() && !self.is_far_behind();
        Facts {
            is_abandoned: self.abandoned().is_some(),
            hides_shard_recoveries: false,
            position: self.catch_up.position,
            is_in_minority: self.catch_up.is_in_minority,
            has_engine: self.cx.has_engine || is_about_to_start,
            is_paused: self.is_paused,
            is_stranded: self.is_stranded(),
            // A primary-backup shard needs every member's unsigned acknowledgement, but only one share.
            lacks_signer: self.cannot_sign() && self.cx.members.view().is_none(),
            waits_for_disk: self.is_overloaded(),
            has_outdated_log: self.has_outdated_log(),
        }
    }

    /// Whether this node takes part in consensus.
    pub(super) fn votes(&self) -> bool {
        self.facts().may_vote().is_ok()
    }

    /// Whether a primary-backup member refuses its view, and no other view can follow. A recovery of the root group may
    /// have dropped the one that it has promised.
    fn is_stranded(&self) -> bool {
        self.cx.has_engine
            && self.is_leaderless
            && self.cx.members.view().is_some()
            && !self.cx.directory.may_fail_over(self.cx.ledger.tip())
    }

    /// Runs after every event.
    pub(crate) fn update_position(&mut self, now: Now) {
        let lacks_epoch = self.lacks_epoch();
        if lacks_epoch {
            self.doubt_position(now);
        }
        if self.catch_up.position == Position::CaughtUp {
            return;
        }
        self.catch_up.claimed = self.catch_up.claimed.max(self.highest_claim(now));
        self.catch_up.is_in_minority = self.is_in_minority(now);
        // Clients read the store, which trails the replica.
        let stored = self.cx.ledger.store().sealed_tip();
        let mut targets = self.catch_up.target.into_iter().chain(self.quorum_height(now));
        self.catch_up.position = if lacks_epoch {
            Position::Behind
        } else if targets.any(|target| target <= stored) {
            Position::CaughtUp
        } else if self.catch_up.claimed > stored {
            Position::Behind
        } else if stored > 0 && self.is_level_with_peers(now, stored) {
            Position::Level
        } else {
            Position::Unknown
        };
    }

    /// A follower that hears no member is in no minority, because other followers may be its only peers.
    fn is_in_minority(&self, now: Now) -> bool {
        let members = &self.cx.members;
        let responsive = self.cx.peers.responsive(now, members);
        let heard = members.iter().filter(|(index, node)| {
            let is_heard =
                *node == members.own_node() || (responsive.contains(index) && self.cx.peers.counts(node));
            is_heard && members.is_seated(*index)
        });
        (1..members.deciding_quorum()).contains(&heard.count())
    }

    /// A group's only member has no peer to wait for, even while it does not vote.
    fn is_level_with_peers(&self, now: Now, stored: Height) -> bool {
        let is_alone = self.cx.members.nodes().iter().all(|node| *node == self.cx.members.own_node());
        self.highest_of(now, self.cx.peers.connected()).map_or(is_alone, |highest| highest <= stored)
    }

    /// Runs at an epoch change, since the members that confirmed this replica's position may have been replaced long ago.
    pub(super) fn doubt_position(&mut self, now: Now) {
        if self.highest_claim(now) > self.sealed().saturating_add(MAX_LAG) {
            self.catch_up = CatchUp::default();
        }
    }

    /// Runs at each heartbeat.
    pub(super) fn sample_quorum_height(&mut self, now: Now) {
        if self.catch_up.position != Position::CaughtUp {
            self.catch_up.target = self.quorum_height(now).filter(|_| !self.lacks_epoch());
        }
    }

    /// Whether the root group knows of an epoch change that this replica has not reached.
    fn lacks_epoch(&self) -> bool {
        let (directory, running) = (&self.cx.directory, self.cx.members.instance());
        let mut later = directory.epochs(running.group).rev().take_while(|it| it.epoch >= running.epoch);
        later.any(|it| it.closed.is_some_and(|(last, _)| last > self.sealed()))
            || directory
                .record(running.group)
                .is_some_and(|it| it.is_open && it.terms.epoch() > running.epoch)
    }

    /// The lowest sealed height that a quorum has not passed, if so many members were heard.
    fn quorum_height(&self, now: Now) -> Option<Height> {
        let (mut heights, needed) = self.reported_heights(now);
        heights.sort_unstable();
        let height = *heights.get(needed.checked_sub(1)?)?;
        // The few voters that a follower reaches may all lag.
        Some(if needed < self.cx.members.deciding_quorum() {
            height.max(self.highest_claim(now))
        } else {
            height
        })
    }

    /// The highest sealed height that a validator on this branch reports. Members of later epochs count too.
    fn highest_claim(&self, now: Now) -> Height {
        let validators = self.cx.directory.validators().iter().map(|it| it.node);
        self.highest_of(now, validators.chain(self.cx.members.nodes().iter().copied())).unwrap_or(0)
    }

    fn highest_of(&self, now: Now, nodes: impl Iterator<Item = NodeId>) -> Option<Height> {
        let peers = &self.cx.peers;
        let heard = nodes.filter(|node| peers.counts(node) && peers.is_reachable(now, node));
        heard.filter_map(|node| peers.heartbeat(&node)).map(|it| it.sealed).max()
    }
}
