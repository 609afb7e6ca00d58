//! The peer table: connection state and the last heartbeat of each peer. Heartbeats are not trusted. They only
//! select peers to ask, and contribute to a median clock.

mod clock;

use crate::event::Now;
use crate::membership::Membership;
use crate::message::{BLOCKS_BYTES, Heartbeat};
use crate::verify::Arrival;
use clock::PeerClock;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use witan_consensus::engine::Tick;
use witan_ledger::clock::median;
use witan_types::{Height, NodeId, ValidatorIndex};

/// The heartbeat interval.
pub(crate) const HEARTBEAT: Duration = Duration::from_millis(1000);
/// A connected peer counts as unreachable after this long without a heartbeat.
const SILENCE: Duration = Duration::from_secs(4);
/// The members of a large group send a heartbeat only in every this many intervals, and tolerate this much silence.
pub(crate) const LARGE_GROUP_BEATS: u32 = 3;
pub(crate) const LARGE_GROUP_SILENCE: Duration = Duration::from_secs(10);
/// Peers that support this protocol version take part in vote collection, whichever version their network runs.
pub(crate) const COLLECTION_PROTOCOL: u32 = 6;
/// The most clock probes in one heartbeat interval. Under overload every peer seems late.
const MAX_PROBES: usize = 4;
/// Size limit of the first block response to a peer, small enough for a slow link to deliver before the
/// timeout.
const FIRST_RESPONSE_BYTES: usize = 256 * 1024;
/// Floor of the adaptive response size limit. A response's first block may exceed the limit.
const MIN_RESPONSE_BYTES: usize = 16 * 1024;
/// Maximum number of peers tracked. Validators are tracked even beyond it.
const MAX_PEERS: usize = 1024;

#[derive(Clone, Copy, Debug)]
struct Peer {
    connected: bool,
    since: Tick,
    /// The last heartbeat and its arrival time.
    heartbeat: Option<(Heartbeat, Tick)>,
    clock: Option<PeerClock>,
    /// The start height of the peer's last block request, and the size limit of the response.
    fetched: (Height, usize),
    /// The oldest block that the peer has, if it has reported pruning on this connection.
    floor: Height,
}

impl Peer {
    fn new(now: Now) -> Peer {
        Peer {
            connected: true,
            since: now.tick,
            heartbeat: None,
            clock: None,
            fetched: (0, FIRST_RESPONSE_BYTES),
            floor: 0,
        }
    }
}

#[derive(Debug, Default)]
pub(crate) struct Peers {
    table: BTreeMap<NodeId, Peer>,
    /// The peers that are not known to be on this node's branch. It may lag, so it still asks them for blocks.
    discounted: BTreeSet<NodeId>,
    /// The connected peers that take part in vote collection.
    collectors: BTreeSet<NodeId>,
    is_large_group: bool,
}

impl Peers {
    pub(crate) fn add_collector(&mut self, node: NodeId) {
        self.collectors.insert(node);
    }

    /// Adapts to the group's size, and tells it which of its members collect.
    pub(crate) fn sync_with(&mut self, members: &mut Membership) {
        self.is_large_group = members.committee().is_large();
        members.set_collectors(|node| self.collectors.contains(node));
    }

    /// The time without a heartbeat after which a peer counts as unreachable.
    pub(crate) fn silence(&self) -> Duration {
        if self.is_large_group { LARGE_GROUP_SILENCE } else { SILENCE }
    }

    /// Records the timestamp of a heartbeat that [`Peers::on_heartbeat`] has seen.
    pub(crate) fn on_timestamp(&mut self, now: Now, node: &NodeId, wall_ms: u64, arrival: Arrival) {
        if let Some(peer) = self.table.get_mut(node) {
            peer.clock = Some(PeerClock::update(peer.clock, now, wall_ms, arrival));
        }
    }

    /// Picks the members to ask for their clocks, those first that were asked longest ago.
    pub(crate) fn take_probes(&mut self, now: Now, members: &Membership) -> Vec<NodeId> {
        let due = |node: &NodeId| Some((self.table.get(node)?.clock?.due_probe(now.tick)?, *node));
        let reachable = members.nodes().iter().filter(|node| self.is_reachable(now, node));
        let due: BTreeSet<(Option<Tick>, NodeId)> = reachable.filter_map(due).collect();
        let nodes: Vec<NodeId> = due.into_iter().take(MAX_PROBES).map(|(_, node)| node).collect();
        for node in &nodes {
            self.table
                .get_mut(node)
                .into_iter()
                .flat_map(|peer| &mut peer.clock)
                .for_each(|clock| clock.on_probe(now.tick));
        }
        nodes
    }

    /// Records a new connection. Returns false if the table is full.
    pub(crate) fn connect(&mut self, now: Now, node: NodeId, is_member: bool) -> bool {
        if self.table.len() >= MAX_PEERS {
            self.table.retain(|_, peer| peer.connected);
        }
        let fits = self.table.len() < MAX_PEERS || is_member;
        if fits {
            self.table.insert(node, Peer::new(now));
        }
        fits
    }

    pub(crate) fn disconnect(&mut self, node: &NodeId) {
        self.collectors.remove(node);
        if let Some(peer) = self.table.get_mut(node) {
            peer.connected = false;
        }
    }

    pub(crate) fn on_heartbeat(&mut self, now: Now, node: NodeId, heartbeat: Heartbeat) {
        if self.table.len() < MAX_PEERS || self.table.contains_key(&node) {
            self.table.entry(node).or_insert_with(|| Peer::new(now)).heartbeat = Some((heartbeat, now.tick));
        }
    }

    /// Treats a gossiped seal as a heartbeat at that height. Returns false if the peer has already reported it.
    pub(crate) fn on_seal(&mut self, now: Now, node: NodeId, sealed: Height) -> bool {
        let blank =
            Heartbeat { wall_ms: now.wall_ms, executed: 0, sealed: 0, votes: false, reaches_quorum: false };
        let last = self.heartbeat(&node).unwrap_or(blank);
        if last.sealed < sealed {
            self.on_heartbeat(now, node, Heartbeat { executed: sealed, sealed, ..last });
        }
        last.sealed < sealed
    }

    pub(crate) fn discount(&mut self, nodes: BTreeSet<NodeId>) {
        self.discounted = nodes;
    }

    pub(crate) fn counts(&self, node: &NodeId) -> bool {
        !self.discounted.contains(node)
    }

    pub(crate) fn set_floor(&mut self, node: &NodeId, floor: Height) {
        self.table.entry(*node).and_modify(|peer| peer.floor = floor);
    }

    /// Whether the peer has reported that it no longer has the block at `height`.
    pub(crate) fn has_pruned(&self, node: &NodeId, height: Height) -> bool {
        self.table.get(node).is_some_and(|peer| height < peer.floor)
    }

    pub(crate) fn heartbeat(&self, node: &NodeId) -> Option<Heartbeat> {
        Some(self.table.get(node)?.heartbeat?.0)
    }

    pub(crate) fn connected(&self) -> impl Iterator<Item = NodeId> {
        self.table.iter().filter(|(_, peer)| peer.connected).map(|(node, _)| *node)
    }

    /// Whether the node is connected and not silent.
    pub(crate) fn is_reachable(&self, now: Now, node: &NodeId) -> bool {
        self.table.get(node).is_some_and(|peer| {
            let last = peer.heartbeat.map_or(peer.since, |(_, at)| at.max(peer.since));
            peer.connected && now.tick.0.saturating_sub(last.0) < self.silence()
        })
    }

    /// The reachable members that vote, which is assumed until a heartbeat reports otherwise. This node is
    /// included if `self_votes`.
    pub(crate) fn voters(&self, now: Now, members: &Membership, self_votes: bool) -> Vec<ValidatorIndex> {
        let votes = |node: &NodeId| match *node == members.own_node() {
            true => self_votes,
            false => {
                self.counts(node)
                    && self.is_reachable(now, node)
                    && self.heartbeat(node).is_none_or(|last| last.votes)
            }
        };
        members
            .iter()
            .filter(|(index, node)| members.is_seated(*index) && votes(node))
            .map(|(index, _)| index)
            .collect()
    }

    /// The reachable members that have sent a heartbeat on their current connection.
    pub(crate) fn responsive(&self, now: Now, members: &Membership) -> Vec<ValidatorIndex> {
        let responds = |node: &NodeId| self.is_reachable(now, node) && self.heartbeat(node).is_some();
        members.iter().filter(|(_, node)| responds(node)).map(|(index, _)| index).collect()
    }

    /// Whether a reachable member reports that it reaches a quorum.
    pub(crate) fn any_reaches_quorum(&self, now: Now, members: &Membership) -> bool {
        let mut reachable =
            members.nodes().iter().filter(|node| self.counts(node) && self.is_reachable(now, node));
        reachable.any(|node| self.heartbeat(node).is_some_and(|last| last.reaches_quorum))
    }

    /// The highest sealed height that at least one honest member has, according to the connected members.
    pub(crate) fn sealed_elsewhere(&self, members: &Membership) -> Height {
        let last = |node: &NodeId| Some(self.table.get(node).filter(|peer| peer.connected)?.heartbeat?.0);
        let voters =
            members.nodes().iter().filter(|node| self.counts(node) && last(node).is_some_and(|it| it.votes));
        // While a quorum votes on this branch, another branch's height is no sign of lag.
        let is_live =
            voters.count() + usize::from(members.own_index().is_some()) >= members.deciding_quorum();
        let peers = members.nodes().iter().filter(|node| !is_live || self.counts(node));
        let mut claims: Vec<Height> = peers.filter_map(|node| Some(last(node)?.sealed)).collect();
        claims.sort_unstable_by(|one, other| other.cmp(one));
        claims.get(members.committee().max_doubted()).copied().unwrap_or(0)
    }

    /// The median of the validators' estimated wall clocks and this node's own.
    pub(crate) fn median_clock(&self, now: Now, validators: &[NodeId]) -> u64 {
        let mut clocks: Vec<u64> =
            validators.iter().filter_map(|node| Some(self.table.get(node)?.clock?.wall_ms(now))).collect();
        clocks.push(now.wall_ms);
        median(&clocks).unwrap_or(now.wall_ms)
    }

    /// The clock offsets of the other reachable members from this node, in milliseconds.
    pub(crate) fn clock_offsets_ms(&self, now: Now, members: &Membership) -> Vec<(ValidatorIndex, i64)> {
        let offset = |(index, node): (ValidatorIndex, NodeId)| {
            let clock = self.table.get(&node)?.clock.filter(PeerClock::is_confirmed)?;
            let ahead = i128::from(clock.wall_ms(now)) - i128::from(now.wall_ms);
            Some((index, i64::try_from(ahead).unwrap_or(if ahead < 0 { i64::MIN } else { i64::MAX })))
        };
        let others = members.iter().filter(|(_, node)| *node != members.own_node());
        others.filter(|(_, node)| self.is_reachable(now, node)).filter_map(offset).collect()
    }

    /// Adapts and returns the size limit of a peer's block response. A response that is too large for the
    /// link times out, so a repeated request halves the limit and any other request raises it by a quarter.
    pub(crate) fn response_limit(&mut self, node: &NodeId, from: Height) -> usize {
        let Some(peer) = self.table.get_mut(node) else { return FIRST_RESPONSE_BYTES };
        let (last, bytes) = peer.fetched;
        let bytes = if last == from { bytes / 2 } else { bytes + bytes / 4 };
        peer.fetched = (from, bytes.clamp(MIN_RESPONSE_BYTES, BLOCKS_BYTES));
        peer.fetched.1
    }
}
