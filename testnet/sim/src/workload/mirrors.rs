//! Clients that keep a copy of all keys: they scan, and then subscribe from the scan's positions, each time at any node.
//!
//! Every delivered change must continue from the entry in the copy, and at rest the copy must equal the state.

use crate::checkers::{CheckResult, Promise, ensure};
use crate::host::following::Followed;
use crate::world::{SimEvent, World};
use std::collections::{BTreeMap, BTreeSet};
use witan_ledger::reads::Cut;
use witan_ledger::{BlockCommit, Entry};
use witan_replica::host::{NoCut, Subject};
use witan_rpc::view::{Bookmark, Position};
use witan_types::{GroupId, Height, Key};

/// The interval at which clients act, in microseconds.
const TICK_US: u64 = 300_000;
/// The percentage of ticks in which a client starts over with a scan.
const SCAN_PERCENT: u64 = 50;
const MAX_MIRRORS: usize = 8;

#[derive(Debug)]
struct Mirror {
    copy: BTreeMap<Key, Entry>,
    /// The positions that the scan returned.
    scanned: Vec<Bookmark>,
    positions: Vec<Bookmark>,
    /// The percentage of ticks in which it resumes.
    diligence: u64,
}

#[derive(Debug, Default)]
pub(crate) struct Mirrors {
    mirrors: Vec<Mirror>,
    /// The scans that wait for a cut, by node and the host's ID.
    scans: BTreeSet<(usize, u64)>,
}

/// The surviving blocks of each shard, from height 0.
struct Chains<'a>(BTreeMap<GroupId, Vec<&'a BlockCommit>>);

impl<'a> Chains<'a> {
    fn of(world: &'a World) -> Chains<'a> {
        let mut chains = BTreeMap::<_, Vec<_>>::new();
        for commit in world.recoveries.timeline.blocks() {
            chains.entry(commit.outcome.group).or_default().push(&**commit);
        }
        Chains(chains)
    }

    fn up_to(&self, group: GroupId, height: Height) -> &[&'a BlockCommit] {
        let chain = self.0.get(&group).map(Vec::as_slice).unwrap_or_default();
        chain.split_at(chain.partition_point(|it| it.outcome.height <= height)).0
    }
}

fn stored<'a>(blocks: &[&'a BlockCommit], key: &Key) -> Option<&'a Entry> {
    let written = |commit: &&'a BlockCommit| {
        commit.changes.get(commit.changes.binary_search_by_key(&key, |(changed, _)| changed).ok()?)
    };
    blocks.iter().rev().find_map(written)?.1.as_ref()
}

impl Mirror {
    fn write(&mut self, key: &Key, entry: Option<&Entry>) -> Option<Entry> {
        match entry {
            Some(entry) => self.copy.insert(key.clone(), entry.clone()),
            None => self.copy.remove(key),
        }
    }

    /// Applies all changes that a node delivers, and adds their number to `count`.
    fn resume(&mut self, node: &Followed, chains: &Chains<'_>, count: &mut u64) -> CheckResult {
        let (from, mut verdict) = (self.positions.clone(), Ok(()));
        let reached = node.subscribe(&from, |group, height| {
            let Some((block, earlier)) = chains.up_to(group, height).split_last() else { return };
            let served = node.held_at(group, height.saturating_sub(1));
            for (key, entry) in block.changes.iter().filter(|(key, _)| !key.is_reserved() && served.holds(key)) {
                let (copied, previous) = (self.write(key, entry.as_ref()), stored(earlier, key));
                *count += 1;
                verdict = std::mem::replace(&mut verdict, Ok(())).and(ensure(
                    Promise::Serializability,
                    copied.as_ref() == previous,
                    || {
                        format!(
                            "a mirror with {copied:?} for {key:?} got block {height} of group {group}, which follows \
                             {previous:?}; it scanned at {:?} and resumed from {from:?}",
                            self.scanned
                        )
                    },
                ));
            }
        });
        self.positions = reached.unwrap_or(from);
        verdict
    }
}

impl World {
    pub(crate) fn mirror_tick(&mut self) {
        self.queue.schedule(TICK_US, SimEvent::MirrorTick);
        // A recovery may abandon their positions.
        if self.recoveries.is_recovering() {
            self.load.mirrors = Mirrors::default();
            return;
        }
        if self.random.chance(SCAN_PERCENT) {
            let (at, all) =
                (self.random.index(self.nodes.len()), Subject::Range { start: Key(vec![1]), end: None });
            if !self.faults.is_paused(at) {
                let id = self.with_host(at, |host, now| host.read(now, all));
                self.load.mirrors.scans.extend(id.map(|id| (at, id)));
            }
        }
        let mut mirrors = std::mem::take(&mut self.load.mirrors.mirrors);
        for mirror in &mut mirrors {
            let at = self.random.index(self.nodes.len());
            if self.random.chance(mirror.diligence) {
                self.resume_mirror(mirror, at);
            }
        }
        self.load.mirrors.mirrors = mirrors;
    }

    /// Returns whether the mirror has all that the node has.
    fn resume_mirror(&mut self, mirror: &mut Mirror, at: usize) -> bool {
        let Some(node) = self.followed(at) else { return false };
        let mut count = 0;
        let verdict = mirror.resume(&node, &Chains::of(self), &mut count);
        self.load.reads.counts.mirrored_changes += count;
        self.record_result(verdict);
        node.is_exhausted(&mirror.positions) && node.subscribe(&mirror.positions, |_, _| {}).is_some()
    }

    /// Starts a mirror with the entries at a cut's blocks. Half of them have the scanning node add the markers.
    pub(crate) fn on_scan(&mut self, at: usize, id: u64, cut: Result<Cut, NoCut>) {
        let (true, Ok(cut), Some(node)) = (self.load.mirrors.scans.remove(&(at, id)), cut, self.followed(at))
        else {
            return;
        };
        let after = |(&group, point): (&GroupId, &witan_ledger::reads::CutPoint)| {
            Bookmark::from(Position { group, height: point.height + 1, index: 0 })
        };
        let plain: Vec<Bookmark> = cut.points().iter().map(after).collect();
        let Some(scanned) = (if self.random.chance(50) { Some(plain) } else { node.complete(&plain) }) else {
            return;
        };
        let diligence = self.random.pick(&[3, 15, 50]).unwrap_or(0);
        let mut mirror = Mirror { copy: BTreeMap::new(), positions: scanned.clone(), scanned, diligence };
        let chains = Chains::of(self);
        for (&group, point) in cut.points() {
            let held = node.held_at(group, point.height);
            let changes = chains.up_to(group, point.height).iter().flat_map(|it| &it.changes);
            for (key, entry) in changes.filter(|(key, _)| !key.is_reserved() && held.holds(key)) {
                mirror.write(key, entry.as_ref());
            }
        }
        self.load.reads.counts.scans += 1;
        if self.load.mirrors.mirrors.len() == MAX_MIRRORS {
            self.load.mirrors.mirrors.swap_remove(self.random.index(MAX_MIRRORS));
        }
        self.load.mirrors.mirrors.push(mirror);
    }

    /// Compares each mirror that some node can bring up to date with the final state.
    pub(crate) fn check_mirrors_at_rest(&mut self) {
        for mut mirror in std::mem::take(&mut self.load.mirrors.mirrors) {
            if (0..self.nodes.len()).any(|at| self.resume_mirror(&mut mirror, at)) {
                self.load.reads.counts.compared_mirrors += 1;
                let state: BTreeMap<&Key, &Entry> = self.checks.ownership.entries().collect();
                let mut keys = state.keys().copied().chain(mirror.copy.keys());
                let wrong = keys.find(|key| state.get(key).copied() != mirror.copy.get(key));
                self.record_result(ensure(Promise::Serializability, wrong.is_none(), || {
                    format!("a mirror that scanned at {:?} has missed a change of {wrong:?}", mirror.scanned)
                }));
            }
        }
    }
}
