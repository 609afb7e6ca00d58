//! The serving side: exports snapshots on request, keeps them while they are used, and limits the rate.

use super::message::{Holding, MAX_LINKS, SyncRequest, SyncResponse};
use crate::sync::ServeQuota;
use std::collections::BTreeMap;
use std::time::Duration;
use witan_consensus::engine::Tick;
use witan_ledger::snapshot::{Export, STATE_WINDOW, Scratch};
use witan_types::codec::encoded_length;
use witan_types::{GroupId, Height, NodeId};

/// The maximum number of exports of one group. Each takes as much disk space as its state.
const MAX_EXPORTS: usize = 2;
/// An export that was not requested for this long may be dropped to make room, or for pruning on request.
const IN_USE_FOR: Duration = Duration::from_secs(15);
/// An export is dropped after this long without a request, which allows for a restart of the requester.
const KEEP_IDLE: Duration = Duration::from_secs(120);
/// An export is dropped at this age in any case, so that a peer cannot hold back pruning for good.
const MAX_AGE: Duration = Duration::from_secs(2 * 3600);
/// After an export, a non-validator cannot start another of that group for this many times its duration.
const COOLDOWN_FACTOR: u32 = 3;
/// The minimum charge for a request, to account for the lookup.
const MIN_COST: usize = 4 * 1024;

#[derive(Debug)]
struct Kept<S> {
    export: Export<S>,
    created: Tick,
    used: Tick,
}

/// Answers the state sync requests of peers. The host builds the exports, one at a time.
#[derive(Debug)]
pub struct SnapshotServer<S> {
    exports: BTreeMap<(GroupId, Height), Kept<S>>,
    /// The export in progress, with its start time.
    building: Option<(GroupId, Height, Tick)>,
    /// Whether that export is to be dropped when it is done.
    is_build_void: bool,
    /// The export that the host has yet to start.
    wanted: Option<(GroupId, Height)>,
    /// Each group's last height whose export failed.
    failed: BTreeMap<GroupId, Height>,
    cooldowns: BTreeMap<GroupId, Tick>,
    /// `None` if serving snapshots is turned off.
    quota: Option<ServeQuota>,
}

impl<S: Scratch> SnapshotServer<S> {
    /// Creates a server that sends validators at most `bytes_per_second` together, and all other peers as much again.
    /// With 0 it only reports its holdings.
    pub fn new(bytes_per_second: usize) -> SnapshotServer<S> {
        let (exports, building, wanted, failed, cooldowns) = Default::default();
        let quota = (bytes_per_second > 0).then(|| ServeQuota::new(bytes_per_second));
        SnapshotServer { exports, building, is_build_void: false, wanted, failed, cooldowns, quota }
    }

    /// Answers a request from a peer, which may be a validator. `holdings` describes the hosted groups.
    pub fn respond(
        &mut self,
        now: Tick,
        (from, is_validator): (NodeId, bool),
        request: SyncRequest,
        holdings: impl FnOnce() -> Vec<Holding>,
    ) -> SyncResponse {
        match request {
            SyncRequest::Holdings => SyncResponse::Holdings(holdings()),
            _ if self.quota.is_none() => SyncResponse::Unavailable,
            SyncRequest::Prepare { group, heights } => {
                let holding = holdings().into_iter().find(|holding| holding.group == group);
                holding.map_or(SyncResponse::Unavailable, |holding| {
                    self.prepare(now, is_validator, holding, heights)
                })
            }
            SyncRequest::Part(group, height, id) => {
                self.serve(now, (from, is_validator), (group, height), |export| {
                    export.part_for_peer(id).ok().flatten().map(SyncResponse::Part)
                })
            }
            SyncRequest::Links(height, after) => {
                self.serve(now, (from, is_validator), (GroupId::ROOT, height), |export| {
                    let links: Vec<_> = export.links_after(after).take(MAX_LINKS).cloned().collect();
                    (!links.is_empty()).then_some(SyncResponse::Links(links))
                })
            }
            SyncRequest::Retain(group, height) => self.touch(now, group, height),
        }
    }

    fn touch(&mut self, now: Tick, group: GroupId, height: Height) -> SyncResponse {
        let Some(kept) = self.exports.get_mut(&(group, height)) else { return SyncResponse::Unavailable };
        kept.used = now;
        SyncResponse::Ready(height)
    }

    fn prepare(
        &mut self,
        now: Tick,
        is_validator: bool,
        holding: Holding,
        (low, high): (Height, Height),
    ) -> SyncResponse {
        let (group, acceptable) = (holding.group, low.max(1)..=high);
        // A new download should not start on an export that is about to expire, unless there is no room for another.
        let must_share =
            low == high || (self.of(group).count() >= MAX_EXPORTS && self.idle(now, group).is_none());
        let is_fresh = |kept: &Kept<S>| must_share || now.0.saturating_sub(kept.created.0) < MAX_AGE / 2;
        let existing =
            self.of(group).filter(|(height, kept)| acceptable.contains(height) && is_fresh(kept)).last();
        if let Some(height) = existing.map(|(height, _)| height) {
            return self.touch(now, group, height);
        }
        let height = high.min(holding.sealed);
        let oldest = holding.floor.max(holding.sealed.saturating_sub(STATE_WINDOW));
        match self.building {
            Some((of, height, _)) if of == group && acceptable.contains(&height) => {
                SyncResponse::Preparing(height)
            }
            _ if !acceptable.contains(&height)
                || height < oldest
                || self.failed.get(&group) == Some(&height) =>
            {
                SyncResponse::Unavailable
            }
            Some(_) => SyncResponse::Busy,
            None if !is_validator && self.cooldowns.get(&group).is_some_and(|until| now < *until) => {
                SyncResponse::Busy
            }
            None => {
                if !self.make_room(now, group) {
                    return SyncResponse::Busy;
                }
                (self.building, self.wanted) = (Some((group, height, now)), Some((group, height)));
                SyncResponse::Preparing(height)
            }
        }
    }

    fn make_room(&mut self, now: Tick, group: GroupId) -> bool {
        if self.of(group).count() < MAX_EXPORTS {
            return true;
        }
        self.idle(now, group).and_then(|height| self.exports.remove(&(group, height))).is_some()
    }

    /// The height of the group's least recently used export, unless it is in use.
    fn idle(&self, now: Tick, group: GroupId) -> Option<Height> {
        let idle = self.of(group).filter(|(_, kept)| now.0.saturating_sub(kept.used.0) >= IN_USE_FOR);
        idle.min_by_key(|(_, kept)| kept.used).map(|(height, _)| height)
    }

    fn serve(
        &mut self,
        now: Tick,
        (from, is_validator): (NodeId, bool),
        key: (GroupId, Height),
        read: impl FnOnce(&Export<S>) -> Option<SyncResponse>,
    ) -> SyncResponse {
        let (Some(kept), Some(quota)) = (self.exports.get_mut(&key), &mut self.quota) else {
            return SyncResponse::Unavailable;
        };
        kept.used = now;
        if !quota.charge(now, is_validator, from, 0) {
            return SyncResponse::Busy;
        }
        let response = read(&kept.export).unwrap_or(SyncResponse::Unavailable);
        quota.charge(now, is_validator, from, encoded_length(&response).max(MIN_COST));
        response
    }

    fn of(&self, group: GroupId) -> impl Iterator<Item = (Height, &Kept<S>)> {
        self.exports.range((group, 0)..=(group, Height::MAX)).map(|((_, height), kept)| (*height, kept))
    }

    /// Takes the group and height that the host must export next. It reports the result to [`SnapshotServer::on_built`].
    pub fn take_build(&mut self) -> Option<(GroupId, Height)> {
        self.wanted.take()
    }

    /// Takes the finished export, or `None` if it failed.
    pub fn on_built(&mut self, now: Tick, export: Option<Export<S>>) {
        let Some((group, height, started)) = self.building.take() else { return };
        let cooldown = now.0.saturating_sub(started.0).saturating_mul(COOLDOWN_FACTOR);
        self.cooldowns.insert(group, Tick(now.0.saturating_add(cooldown)));
        let is_void = std::mem::take(&mut self.is_build_void);
        match export.filter(|_| !is_void) {
            Some(export) => {
                drop(self.exports.insert((group, height), Kept { export, created: now, used: now }))
            }
            None => drop(self.failed.insert(group, height)),
        }
    }

    /// Drops the exports that have expired. With `all_unused`, it drops every one that is not in use.
    pub fn expire(&mut self, now: Tick, all_unused: bool) {
        let (age, idle) =
            (|since: Tick| now.0.saturating_sub(since.0), if all_unused { IN_USE_FOR } else { KEEP_IDLE });
        self.exports.retain(|_, kept| age(kept.used) < idle && age(kept.created) < MAX_AGE);
    }

    /// Drops a group's exports, even the one in progress, because a recovery has discarded blocks of its ledger.
    pub fn forget(&mut self, group: GroupId) {
        self.exports.retain(|(of, _), _| *of != group);
        self.is_build_void |= self.building.is_some_and(|(of, ..)| of == group);
    }

    /// Drops all exports, which frees their space and lets pruning continue. Returns whether there were any.
    pub fn drop_exports(&mut self) -> bool {
        !std::mem::take(&mut self.exports).is_empty()
    }

    /// The highest floor to which a group may be pruned, since whoever fetches a snapshot needs the blocks after it.
    pub fn max_floor(&self, group: GroupId) -> Height {
        let building = self.building.filter(|(of, ..)| *of == group).map(|(_, height, _)| height);
        self.of(group).map(|(height, _)| height).chain(building).min().unwrap_or(Height::MAX)
    }
}
