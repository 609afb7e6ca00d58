//! The one place that decides whether this node may vote in a group, serve its ledger, and count a peer.
//!
//! Each replica reports [`Facts`] about its own group. The [host](crate::host::Host) combines them in its [`Eligibility`],
//! passes the root group's consequences on to the shards, and publishes the result to RPC, readiness and diagnosis.

use crate::branch::Discounted;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use witan_consensus::engine::Tick;
use witan_types::{GroupId, NodeId};

/// A replica's position relative to its group.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum Position {
    /// It has heard too few members to tell.
    #[default]
    Unknown,
    /// It has not caught up since it opened, and the group is known to have later blocks.
    Behind,
    /// It has the blocks of every peer that it hears, but those are no voting quorum.
    Level,
    /// It has reached the height of a quorum. Ordinary lag does not undo that.
    CaughtUp,
}

/// A replica's findings about its own group.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Facts {
    /// A recovery has or may have discarded sealed blocks of its ledger.
    pub(crate) is_abandoned: bool,
    /// For the root group: this node cannot learn which of its shards' blocks a recovery has discarded.
    pub(crate) hides_shard_recoveries: bool,
    pub(crate) position: Position,
    /// It hears some members, possibly only itself, but they are no quorum even if all of them voted.
    pub(crate) is_in_minority: bool,
    /// Its engine runs or is about to, which takes a seat in the epoch and an unbroken consensus log.
    pub(crate) has_engine: bool,
    pub(crate) is_paused: bool,
    pub(crate) is_stranded: bool,
    pub(crate) lacks_signer: bool,
    pub(crate) waits_for_disk: bool,
    pub(crate) has_outdated_log: bool,
}

/// The reason why this node does not vote in a group.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Abstention {
    /// See [`Withheld::Abandoned`].
    Abandoned,
    /// It runs no engine: it has no seat, has lost its consensus log, or has yet to fetch blocks.
    NoEngine,
    /// The operator has paused voting.
    Paused,
    /// It refuses its primary-backup view, and no other view can follow.
    Stranded,
    /// Its remote signer does not sign.
    NoSigner,
    /// Its disk lags too far behind the decided blocks.
    SlowDisk,
    /// Its consensus log depends on a block that another group's recovery dropped.
    OutdatedLog,
}

/// The reason why this node does not answer from its ledger of a group.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Withheld {
    /// A recovery has or may have discarded sealed blocks of this ledger or of the root group's.
    Abandoned,
    /// The replica is closed, while its ledger is rewound, emptied or replaced by a snapshot.
    Closed,
    /// The ledger's blocks are valid, but its tip is not the group's current state.
    CatchingUp,
    /// The replica has just opened, and has heard too few peers to tell whether it is behind.
    Unconfirmed,
}

impl Facts {
    /// A replica applies this rule within its own step, before the host has seen the facts.
    pub(crate) fn may_vote(self) -> Result<(), Abstention> {
        let obstacles = [
            (self.is_abandoned, Abstention::Abandoned),
            (!self.has_engine, Abstention::NoEngine),
            (self.is_paused, Abstention::Paused),
            (self.is_stranded, Abstention::Stranded),
            (self.lacks_signer, Abstention::NoSigner),
            (self.waits_for_disk, Abstention::SlowDisk),
            (self.has_outdated_log, Abstention::OutdatedLog),
        ];
        obstacles.into_iter().find(|(applies, _)| *applies).map_or(Ok(()), |(_, reason)| Err(reason))
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
struct Entry {
    facts: Facts,
    opened: Tick,
    is_closed: bool,
    closings: u64,
}

/// This node's verdicts on all groups. For a group without a replica, only the root group's facts count.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Eligibility {
    groups: BTreeMap<GroupId, Entry>,
    /// The shards whose ledgers count as behind until they have caught up, because they are new here or were emptied.
    joining: BTreeSet<GroupId>,
    discounted: Arc<Discounted>,
}

impl Eligibility {
    /// How long after a replica opens proofs wait for a quorum. A node that stays alone must still prove what it holds.
    pub const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(5);

    /// Whether this node takes part in a group's consensus.
    ///
    /// # Errors
    /// The first reason why not.
    pub fn may_vote(&self, group: GroupId) -> Result<(), Abstention> {
        let Entry { facts, is_closed, .. } = self.entry(group);
        Facts { is_abandoned: self.is_abandoned(group), has_engine: facts.has_engine && !is_closed, ..facts }
            .may_vote()
    }

    /// Whether this node may answer from a group's stored blocks, and from its state at a given height.
    ///
    /// # Errors
    /// The reason why not, which is [`Withheld::Abandoned`] or [`Withheld::Closed`].
    pub fn may_serve_history(&self, group: GroupId) -> Result<(), Withheld> {
        if self.is_abandoned(group) {
            Err(Withheld::Abandoned)
        } else if self.entry(group).is_closed {
            Err(Withheld::Closed)
        } else {
            Ok(())
        }
    }

    /// Whether this node may present its tip as a group's latest state, and take what it lacks for absent.
    ///
    /// # Errors
    /// The reason why not.
    pub fn may_serve_latest(&self, group: GroupId) -> Result<(), Withheld> {
        self.may_serve_history(group)?;
        let is_behind = self.joining.contains(&group) || self.entry(group).facts.position == Position::Behind;
        if is_behind { Err(Withheld::CatchingUp) } else { Ok(()) }
    }

    /// Whether this node may prove values as a group's latest. A proof cannot carry the flag of a possibly stale read.
    ///
    /// # Errors
    /// The reason why not.
    pub fn may_prove_latest(&self, now: Tick, group: GroupId) -> Result<(), Withheld> {
        self.may_serve_latest(group)?;
        let is_recent = |it: &&Entry| now.0.saturating_sub(it.opened.0) < Self::CONFIRMATION_TIMEOUT;
        let is_unconfirmed =
            self.groups.get(&group).filter(is_recent).is_some_and(|Entry { facts, .. }| {
                facts.position == Position::Unknown
                    || (facts.position == Position::Level && facts.is_in_minority)
            });
        if is_unconfirmed { Err(Withheld::Unconfirmed) } else { Ok(()) }
    }

    /// Whether a peer counts toward a group's quorum, and may answer for it.
    pub fn counts(&self, group: GroupId, peer: NodeId) -> bool {
        !self.is_abandoned(GroupId::ROOT) && !self.discounted.contains(group, peer)
    }

    /// Whether the verdict is [`Withheld::Abandoned`].
    pub fn is_abandoned(&self, group: GroupId) -> bool {
        let root = self.entry(GroupId::ROOT).facts;
        let is_hidden = group != GroupId::ROOT && root.hides_shard_recoveries;
        root.is_abandoned || self.groups.get(&group).is_some_and(|it| it.facts.is_abandoned || is_hidden)
    }

    /// How often a group's replica was closed. A read on another thread is valid only if this did not change meanwhile.
    pub fn closings(&self, group: GroupId) -> u64 {
        self.entry(group).closings
    }

    fn entry(&self, group: GroupId) -> Entry {
        self.groups.get(&group).copied().unwrap_or_default()
    }

    /// Records the facts of an open replica. This runs after every step, so the verdicts are copied only for a change.
    pub(crate) fn on_facts(self: &mut Arc<Self>, now: Tick, group: GroupId, facts: Facts) {
        let opened = self.groups.get(&group).filter(|it| !it.is_closed).map_or(now, |it| it.opened);
        let entry = Entry { facts, opened, is_closed: false, ..self.entry(group) };
        if self.groups.get(&group) != Some(&entry) {
            let this = Arc::make_mut(self);
            this.groups.insert(group, entry);
            if matches!(facts.position, Position::Level | Position::CaughtUp) {
                this.joining.remove(&group);
            }
        }
    }

    pub(crate) fn on_discounted(self: &mut Arc<Self>, discounted: Arc<Discounted>) {
        if self.discounted != discounted {
            Arc::make_mut(self).discounted = discounted;
        }
    }

    /// Records that this node is about to host a shard that has run without it.
    pub(crate) fn on_joining(self: &mut Arc<Self>, shard: GroupId) {
        if !self.groups.contains_key(&shard) {
            Arc::make_mut(self).joining.insert(shard);
        }
    }

    pub(crate) fn on_closed(self: &mut Arc<Self>, group: GroupId) {
        let this = Arc::make_mut(self);
        let Some(entry) = this.groups.get_mut(&group) else { return };
        entry.is_closed = true;
        entry.closings = entry.closings.wrapping_add(1);
        if group != GroupId::ROOT && (entry.facts.is_abandoned || entry.facts.position == Position::Behind) {
            this.joining.insert(group);
        }
    }

    /// A retired shard has no replica and no later blocks, so its history is served as it is.
    pub(crate) fn on_retired(self: &mut Arc<Self>, shard: GroupId) {
        let this = Arc::make_mut(self);
        this.groups.remove(&shard);
        this.joining.remove(&shard);
    }

    /// The root group's consequences for the replicas of all shards.
    pub(crate) fn for_shards(&self) -> ForShards {
        let is_root_abandoned = self.entry(GroupId::ROOT).facts.hides_shard_recoveries;
        ForShards { is_root_abandoned, discounted: Arc::clone(&self.discounted) }
    }
}

/// A replica opens with the default, and gets each change as an event.
#[derive(PartialEq, Eq, Debug, Default)]
pub(crate) struct ForShards {
    pub(crate) is_root_abandoned: bool,
    pub(crate) discounted: Arc<Discounted>,
}

/// The verdicts of a node without replicas, which discounts these peers.
impl From<Discounted> for Eligibility {
    fn from(discounted: Discounted) -> Eligibility {
        Eligibility { discounted: Arc::new(discounted), ..Eligibility::default() }
    }
}

#[cfg(test)]
mod tests;
