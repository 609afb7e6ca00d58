//! The choice between replaying blocks and fetching a snapshot.

use super::message::Holding;
use crate::host::Retention;
use std::time::Duration;
use witan_consensus::engine::Tick;
use witan_types::Height;

/// A node that may skip blocks does so when it is more than this many behind.
const FAR_BEHIND: u64 = 10_000;
/// A node within this many blocks of its peers has caught up.
pub(super) const CAUGHT_UP: u64 = 16;
/// The time to wait for a peer with the next block to connect, after the known peers have pruned it.
const PRUNED_GRACE: Duration = Duration::from_secs(3);
/// Once peers have pruned the next block, block sync must gain `MIN_GAIN` blocks on the network in this time. That
/// defeats a peer that claims to have the blocks and withholds them.
const SLOW_GRACE: Duration = Duration::from_secs(30);
const MIN_GAIN: u64 = 30;

/// The operator's preference.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum SyncMode {
    /// Fetches a snapshot if no peer has the next block, or if a pruning node is far behind and has no history that it would
    /// keep.
    #[default]
    Auto,
    /// Also fetches a snapshot if the ledger is empty or far behind, whatever the retention.
    Snapshot,
    /// Never fetches a snapshot.
    Blocks,
}

/// The reason for fetching a snapshot.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Need {
    /// Block sync is stuck, so the snapshot is not needed if it resumes.
    Stuck,
    /// Too few peers say so to rule out a lie, but they may be the only ones with the data.
    Suspected,
    /// Block sync may work, but a snapshot is preferred.
    Shortcut,
}

/// The holdings of the peers that host a group.
#[derive(Debug)]
pub(super) struct Claims {
    pub(super) members: Vec<Holding>,
    pub(super) others: Vec<Holding>,
    pub(super) max_faulty: usize,
}

impl Claims {
    /// The highest value that more members claim than can be Byzantine. With too few members it is their lowest claim,
    /// and with none the median claim of the other peers.
    fn corroborated(&self, field: fn(&Holding) -> Height) -> Option<Height> {
        let (claims, rank) = match self.members.is_empty() {
            true => (&self.others, self.others.len() / 2),
            false => (&self.members, self.max_faulty),
        };
        let mut values: Vec<Height> = claims.iter().map(field).collect();
        values.sort_unstable_by(|one, other| other.cmp(one));
        values.get(rank).or(values.last()).copied()
    }
}

/// One group's position relative to its peers.
#[derive(Debug, Default)]
pub(super) struct Lag {
    pub(super) sealed: Height,
    /// The corroborated floor of the peers, and the distance to their sealed height.
    pub(super) peers_floor: Height,
    pub(super) gap: Option<u64>,
    /// The time since which a peer has been pruned past this node without any new block here.
    stalled_since: Option<Tick>,
    /// The time and the gap at which block sync last gained on peers that are pruned past this node.
    last_gain: Option<(Tick, u64)>,
    pub(super) is_stuck: bool,
    /// Whether a snapshot was installed since the node last caught up. Another shortcut could repeat forever.
    has_skipped: bool,
}

impl Lag {
    /// The state after an install.
    pub(super) fn after_install() -> Lag {
        Lag { has_skipped: true, ..Lag::default() }
    }

    /// Updates the position, and returns the reason for a snapshot, if there is one.
    pub(super) fn observe(
        &mut self,
        now: Tick,
        sealed: Height,
        claims: &Claims,
        (mode, retention): (SyncMode, Retention),
    ) -> Option<Need> {
        let (next, age) = (sealed.saturating_add(1), |since: Tick| now.0.saturating_sub(since.0));
        let ahead = || claims.members.iter().chain(&claims.others).filter(|holding| holding.sealed > sealed);
        let has_progressed = std::mem::replace(&mut self.sealed, sealed) != sealed;
        let is_stalled = !has_progressed && ahead().any(|holding| holding.floor > next);
        self.stalled_since = is_stalled.then(|| self.stalled_since.unwrap_or(now));
        self.peers_floor = claims.corroborated(|holding| holding.floor).unwrap_or(0);
        self.gap = claims.corroborated(|holding| holding.sealed).map(|theirs| theirs.saturating_sub(sealed));
        let (gap, stalled) = (self.gap?, self.stalled_since.map_or(Duration::ZERO, age));
        self.has_skipped &= gap > CAUGHT_UP;
        let has_gained = self.last_gain.is_none_or(|(_, before)| gap.saturating_add(MIN_GAIN) <= before);
        if self.peers_floor <= next || has_gained {
            (self.last_gain, self.is_stuck) = ((self.peers_floor > next).then_some((now, gap)), false);
        }
        if let Some((since, _)) = self.last_gain {
            let is_unavailable = stalled >= PRUNED_GRACE && ahead().all(|holding| holding.floor > next);
            self.is_stuck |= is_unavailable || age(since) >= SLOW_GRACE;
        }
        let is_far = gap > FAR_BEHIND && !self.has_skipped;
        let may_skip = match mode {
            SyncMode::Blocks => return None,
            SyncMode::Snapshot => is_far || (sealed == 0 && ahead().next().is_some()),
            SyncMode::Auto => {
                is_far && (retention.is_exceeded_by(gap) || (sealed == 0 && retention.is_limited()))
            }
        };
        let needs = [
            (may_skip, Need::Shortcut),
            (self.is_stuck, Need::Stuck),
            (stalled >= SLOW_GRACE, Need::Suspected),
        ];
        needs.into_iter().find_map(|(holds, need)| holds.then_some(need))
    }

    /// Whether the peers have pruned the next block.
    pub(super) fn is_pruned_past(&self) -> bool {
        self.last_gain.is_some()
    }
}
