//! Knowing how peers stand, and catching up by fetching sealed blocks. Nothing is believed because a peer said it:
//! a block counts for its seal.

use crate::event::{Class, Effects, Now, Outgoing, Recipient, Timer};
use crate::message::{BLOCKS_BYTES, Heartbeat, MAX_BLOCKS, Message};
use crate::questions::Questions;
use crate::replica::Replica;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use witan_consensus::engine::{Engine, Input, Tick};
use witan_ledger::{Store, clock};
use witan_types::{Height, NodeId, SealedBlock, SealedHeader, ValidatorIndex};

/// The time between heartbeats.
pub(crate) const HEARTBEAT: Duration = Duration::from_millis(1000);
/// Bytes of blocks and batches a second that members may fetch here, all together, and as many for nodes outside the group: reading them
/// must not keep the votes waiting. Each of the two shares them equally.
const SERVED_BYTES_A_SECOND: usize = 16 * 1024 * 1024;
/// A connected peer that says nothing for this long counts as not reached.
const SILENCE: Duration = Duration::from_secs(4);
/// What serving a block counts for at least: finding it costs too.
const MIN_SERVED_BYTES: usize = 4 * 1024;
/// Bytes of blocks in the first answer to a peer, as much as a slow line carries in time.
const FIRST_ANSWER_BYTES: usize = 256 * 1024;
/// Answers shrink no further than this where they do not arrive, but for their first block, which may be larger.
const LEAST_ANSWER_BYTES: usize = 16 * 1024;
/// The most peers remembered, the validators apart.
const MAX_PEERS: usize = 1024;

/// What a peer last said of itself.
#[derive(Clone, Copy, Debug)]
struct Peer {
    connected: bool,
    since: Tick,
    heard: Option<(Heartbeat, Tick)>,
    /// From which height it last fetched blocks here, and how many bytes of them it could get.
    fetched: (Height, usize),
}

impl Peer {
    /// One that is connected since now.
    fn new(now: Now) -> Peer {
        Peer { connected: true, since: now.tick, heard: None, fetched: (0, FIRST_ANSWER_BYTES) }
    }

    fn is_reached(&self, now: Now) -> bool {
        let last = self.heard.map_or(self.since, |(_, at)| at.max(self.since));
        self.connected && now.tick.0.saturating_sub(last.0) < SILENCE
    }
}

/// What a peer's clock shows now, by what it said and the time since.
fn clock_of(now: Now, (heartbeat, at): (Heartbeat, Tick)) -> u64 {
    let since = now.tick.0.saturating_sub(at.0).as_millis();
    heartbeat.wall_ms.saturating_add(u64::try_from(since).unwrap_or(u64::MAX))
}

/// What is known of the peers, and who is asked for blocks.
#[derive(Debug, Default)]
pub(crate) struct CatchUp {
    peers: BTreeMap<NodeId, Peer>,
    /// The height the engine asked to be brought to; it asks again while it needs to.
    wanted: Height,
    pub(crate) questions: Questions,
    served_to_members: Served,
    served_to_strangers: Served,
    /// Executed and sealed heights at the last heartbeat: no progress since then means something was lost.
    last_beat: (Height, Height),
    /// Whether there was no progress between the last two heartbeats.
    stands_still: bool,
    /// Whether a quorum sealed a block that does not follow the newest one here, which a quorum had sealed too.
    is_contradicted: bool,
}

/// What nodes of one kind fetched in this second.
#[derive(Debug, Default)]
struct Served {
    since: Tick,
    bytes_of: BTreeMap<NodeId, usize>,
    /// How many fetched in the second before.
    before: usize,
}

impl Served {
    /// Counts what a node fetches, and says whether it has stayed within its share.
    fn count(&mut self, now: Now, node: NodeId, bytes: usize) -> bool {
        if now.tick.0.saturating_sub(self.since.0) >= Duration::from_secs(1) {
            let before = self.bytes_of.len();
            *self = Served { since: now.tick, bytes_of: BTreeMap::new(), before };
        }
        let of_node = self.bytes_of.entry(node).or_default();
        *of_node = of_node.saturating_add(bytes);
        let fetched = *of_node;
        let all: usize = self.bytes_of.values().sum();
        // A share is left for one more, who may come late in the second.
        let sharers = self.bytes_of.len().max(self.before).saturating_add(1);
        all <= SERVED_BYTES_A_SECOND && fetched.saturating_mul(sharers) <= SERVED_BYTES_A_SECOND
    }
}

impl CatchUp {
    pub(crate) fn peer_down(&mut self, node: &NodeId) {
        if let Some(peer) = self.peers.get_mut(node) {
            peer.connected = false;
        }
    }

    /// Whether the validator votes, unless it said otherwise.
    fn votes(&self, node: &NodeId) -> bool {
        let heard = self.peers.get(node).and_then(|peer| peer.heard);
        heard.is_none_or(|(heartbeat, _)| heartbeat.votes)
    }

    /// Whether the node can be reached, and says that it reaches a quorum.
    fn is_told_of_quorum(&self, now: Now, node: &NodeId) -> bool {
        let peer = self.peers.get(node).filter(|peer| peer.is_reached(now));
        peer.and_then(|peer| peer.heard).is_some_and(|(heartbeat, _)| heartbeat.reaches_quorum)
    }

    /// Whether the node is connected and not silent.
    pub(crate) fn is_reached(&self, now: Now, node: &NodeId) -> bool {
        self.peers.get(node).is_some_and(|peer| peer.is_reached(now))
    }

    /// The sealed height that at least one honest validator has, going by what connected ones say of themselves:
    /// at most `max_faulty` of them lie.
    fn sealed_elsewhere(&self, validators: &[NodeId], max_faulty: usize) -> Height {
        let peers = validators.iter().filter_map(|node| self.peers.get(node)).filter(|peer| peer.connected);
        let mut claims: Vec<Height> =
            peers.filter_map(|peer| peer.heard).map(|(heard, _)| heard.sealed).collect();
        claims.sort_unstable_by(|one, other| other.cmp(one));
        claims.get(max_faulty).copied().unwrap_or(0)
    }

    /// Whether quorums have sealed two chains, of which this node has one.
    pub(crate) fn is_contradicted(&self) -> bool {
        self.is_contradicted
    }

    /// Whether no block was sealed since the last heartbeat.
    pub(crate) fn is_sealing_stuck(&self, sealed: Height) -> bool {
        self.last_beat.1 == sealed
    }

    /// Whether nothing was executed or sealed between the last two heartbeats.
    pub(crate) fn stands_still(&self) -> bool {
        self.stands_still
    }

    /// The median of the validators' clocks as last heard plus the time since, this node's own included.
    pub(crate) fn median_clock(&self, now: Now, validators: &[NodeId]) -> u64 {
        let heard = validators.iter().filter_map(|node| self.peers.get(node)).filter_map(|peer| peer.heard);
        let mut clocks: Vec<u64> = heard.map(|heard| clock_of(now, heard)).collect();
        clocks.push(now.wall_ms);
        clock::median(&clocks).unwrap_or(now.wall_ms)
    }

    /// How many milliseconds a peer's clock is ahead of this node's, if it is reached and has said so.
    fn clock_ahead_ms(&self, now: Now, node: &NodeId) -> Option<i64> {
        let heard = self.peers.get(node).filter(|peer| peer.is_reached(now))?.heard?;
        let ahead = i128::from(clock_of(now, heard)) - i128::from(now.wall_ms);
        Some(i64::try_from(ahead).unwrap_or(if ahead < 0 { i64::MIN } else { i64::MAX }))
    }

    fn hear(&mut self, now: Now, node: NodeId, heartbeat: Heartbeat) {
        if self.peers.len() < MAX_PEERS || self.peers.contains_key(&node) {
            let peer = self.peers.entry(node).or_insert_with(|| Peer::new(now));
            peer.heard = Some((heartbeat, now.tick));
        }
    }

    /// How many bytes of blocks from this height on a peer gets at once. An answer that its line takes too long for never arrives: who
    /// asks for the same again gets half as much, and who goes on gets more.
    fn answer_bytes(&mut self, node: &NodeId, from: Height) -> usize {
        let Some(peer) = self.peers.get_mut(node) else { return FIRST_ANSWER_BYTES };
        let (last, bytes) = peer.fetched;
        let bytes = if last == from { bytes / 2 } else { bytes + bytes / 4 };
        let bytes = bytes.clamp(LEAST_ANSWER_BYTES, BLOCKS_BYTES);
        peer.fetched = (from, bytes);
        bytes
    }

    /// The connected peers that may have sealed blocks above `sealed`: validators that say so; else, if the engine knows of such blocks, all
    /// validators, who may have sealed them since they last spoke; else anybody who says so, and may only boast.
    fn sources(&self, sealed: Height, validators: &[NodeId]) -> Vec<NodeId> {
        let connected = self.peers.iter().filter(|(_, peer)| peer.connected);
        let (members, others): (Vec<_>, Vec<_>) = connected.partition(|(node, _)| validators.contains(node));
        let say_so = |peers: &[(&NodeId, &Peer)]| -> Vec<NodeId> {
            let has_more = |peer: &Peer| peer.heard.is_some_and(|(heard, _)| heard.sealed > sealed);
            peers.iter().filter(|(_, peer)| has_more(peer)).map(|(node, _)| **node).collect()
        };
        let able = say_so(&members);
        if !able.is_empty() {
            able
        } else if self.wanted > sealed && !members.is_empty() {
            members.into_iter().map(|(node, _)| *node).collect()
        } else {
            say_so(&others)
        }
    }
}

impl<E: Engine + Send, S: Store + Send> Replica<E, S> {
    /// Validators that can be reached and vote as far as they said, this one included.
    pub(crate) fn connected_validators(&self, now: Now) -> Vec<ValidatorIndex> {
        let votes = |node: &NodeId| match *node == self.identity.node {
            true => self.votes(),
            false => self.catch_up.is_reached(now, node) && self.catch_up.votes(node),
        };
        let places = self.committee.validators().zip(&self.validators);
        places.filter(|(_, node)| votes(node)).map(|(place, _)| place).collect()
    }

    /// How far the clocks of other validators are ahead of this node's, as far as they said lately.
    pub(crate) fn clocks_ahead_ms(&self, now: Now) -> Vec<(ValidatorIndex, i64)> {
        let places = self.committee.validators().zip(&self.validators);
        let others = places.filter(|(_, node)| **node != self.identity.node);
        others.filter_map(|(place, node)| Some((place, self.catch_up.clock_ahead_ms(now, node)?))).collect()
    }

    pub(crate) fn on_peer_up(&mut self, now: Now, node: NodeId, effects: &mut Effects) {
        if self.catch_up.peers.len() >= MAX_PEERS {
            self.catch_up.peers.retain(|_, peer| peer.connected);
        }
        if self.catch_up.peers.len() < MAX_PEERS || self.validators.contains(&node) {
            self.catch_up.peers.insert(node, Peer::new(now));
            self.ask(now, node, effects);
        }
    }

    /// How this node stands, for its peers.
    pub(crate) fn heartbeat(&self, now: Now) -> Heartbeat {
        Heartbeat {
            wall_ms: now.wall_ms,
            executed: self.ledger.tip().height,
            sealed: self.sealing.sealed(),
            votes: self.votes(),
            reaches_quorum: self.connected_validators(now).len() >= self.committee.quorum(),
        }
    }

    /// Whether a validator says that a quorum is there. Only a node that does not vote takes that word: it may reach few of them.
    pub(crate) fn is_told_of_quorum(&self, now: Now) -> bool {
        self.identity.validator.is_none()
            && self.validators.iter().any(|node| self.catch_up.is_told_of_quorum(now, node))
    }

    /// Tells a fellow validator how we stand; asks anyone else who may have a replica.
    fn ask(&mut self, now: Now, node: NodeId, effects: &mut Effects) {
        let message = Message::Heartbeat(self.heartbeat(now));
        if self.identity.validator.is_some() && self.validators.contains(&node) {
            effects.send.push(Outgoing {
                to: Recipient::Node(node),
                class: Class::Sync,
                bytes: message.bytes(),
            });
        } else if self.validators.contains(&node)
            || (self.identity.validator.is_none() && !self.outsiders.contains(&node))
        {
            effects.requests.push((node, message));
        }
    }

    /// The heartbeat itself, and the look at whether this node is behind.
    pub(crate) fn beat(&mut self, now: Now, effects: &mut Effects) {
        effects.timers.push((Timer::Heartbeat, HEARTBEAT));
        let up: Vec<NodeId> =
            self.catch_up.peers.iter().filter(|(_, peer)| peer.connected).map(|(node, _)| *node).collect();
        for node in up {
            self.ask(now, node, effects);
        }
        let stands = (self.ledger.tip().height, self.sealing.sealed());
        self.catch_up.stands_still = std::mem::replace(&mut self.catch_up.last_beat, stands) == stands;
        if self.catch_up.stands_still {
            self.fetch(now, effects);
        }
        self.fetch_rest(now, effects);
    }

    pub(crate) fn on_heartbeat(
        &mut self,
        now: Now,
        from: NodeId,
        heartbeat: Heartbeat,
        effects: &mut Effects,
    ) {
        self.catch_up.hear(now, from, heartbeat);
        if from != self.identity.node && self.validators.contains(&from) {
            self.screening.report(from, heartbeat.sealed);
        }
        self.fetch_if_told(now, effects);
        self.ask_if_ahead(now, from, heartbeat.executed, effects);
    }

    /// A member has executed more, and no block came here since the last heartbeat: what was said of it may be lost. Sealed blocks need not
    /// fill the gap, for it may take this very member to seal them. So the engine asks.
    fn ask_if_ahead(&mut self, now: Now, node: NodeId, executed: Height, effects: &mut Effects) {
        let tip = self.ledger.tip().height;
        if executed <= tip || self.catch_up.last_beat.0 != tip {
            return;
        }
        let place = self.validators.iter().position(|member| *member == node);
        if let Some(member) = place.and_then(|place| self.committee.validators().nth(place)) {
            self.tell(now, Input::Ahead(member), effects);
        }
    }

    pub(crate) fn on_sealed_header(
        &mut self,
        now: Now,
        from: NodeId,
        sealed: &SealedHeader,
        effects: &mut Effects,
    ) {
        let sealed = sealed.header.height;
        let heard = self.catch_up.peers.get(&from).and_then(|peer| peer.heard);
        let unheard =
            Heartbeat { wall_ms: now.wall_ms, executed: 0, sealed: 0, votes: false, reaches_quorum: false };
        let before = heard.map_or(unheard, |(heartbeat, _)| heartbeat);
        if before.sealed < sealed && self.identity.validator.is_none() {
            self.catch_up.hear(now, from, Heartbeat { executed: sealed, sealed, ..before });
            self.fetch_if_told(now, effects);
        }
    }

    /// The engine asks for what peers' engines have forgotten. A peer's word may be behind that, so it counts only
    /// until nobody has more or a fetch brought nothing.
    pub(crate) fn on_behind(&mut self, now: Now, height: Height, effects: &mut Effects) {
        self.catch_up.wanted = self.catch_up.wanted.max(height);
        self.fetch_if_told(now, effects);
    }

    /// Fetches if the engine asked for it, or if there is no engine to bring blocks here.
    fn fetch_if_told(&mut self, now: Now, effects: &mut Effects) {
        if self.engine.is_none() || self.catch_up.wanted > self.sealing.sealed() {
            self.fetch(now, effects);
        }
    }

    /// Asks one peer for the sealed blocks that are missing here, if someone has any.
    fn fetch(&mut self, now: Now, effects: &mut Effects) {
        if self.is_disk_behind() {
            return;
        }
        let sealed = self.sealing.sealed();
        let able = self.catch_up.sources(sealed, &self.validators);
        if able.is_empty() {
            self.catch_up.wanted = 0;
        } else if let Some(node) = self.catch_up.questions.next(now.tick, &able) {
            effects.requests.push((node, Message::BlocksRequest { from: sealed.saturating_add(1) }));
        }
    }

    /// Sealed blocks: their seals were verified, so each is executed and its result compared with what was sealed.
    ///
    /// # Panics
    /// If executing a sealed block gives another result here: going on would spread the damage.
    pub(crate) fn on_blocks(
        &mut self,
        now: Now,
        from: NodeId,
        blocks: Vec<SealedBlock>,
        effects: &mut Effects,
    ) {
        if !self.catch_up.questions.is_asked(&from) {
            return;
        }
        let (had_none, before) = (blocks.is_empty(), self.sealing.sealed());
        for sealed in blocks {
            if sealed.block.header.height > self.sealing.sealed() && !self.follow(now, sealed, effects) {
                break;
            }
        }
        self.deliver(now, effects);
        self.seal_ready(effects);
        let brought = self.sealing.sealed() > before;
        self.catch_up.questions.answered(&from, brought);
        if brought {
            self.fetch_rest(now, effects);
        } else if had_none {
            self.catch_up.wanted = 0;
        }
    }

    /// Takes the next sealed block over; only its seal, if the block was executed here before. Says whether it was
    /// the next.
    fn follow(&mut self, now: Now, sealed: SealedBlock, effects: &mut Effects) -> bool {
        let SealedBlock { block, seal } = sealed;
        let (header, tip) = (&block.header, self.ledger.tip());
        if header.height != self.sealing.sealed().saturating_add(1) {
            return false;
        }
        if header.height == tip.height.saturating_add(1) {
            if header.parent != self.ledger.tip_outcome().block_id {
                self.catch_up.is_contradicted = true;
                return false;
            }
            self.batches_executed(&block, &block);
            self.execute(now, Arc::new(block), effects);
        }
        let Some(sealed) = self.sealing.accept(seal) else { return false };
        self.write_seal(sealed, effects);
        true
    }

    /// More blocks at once, as long as this node is well behind.
    pub(crate) fn fetch_rest(&mut self, now: Now, effects: &mut Effects) {
        if self.is_well_behind() {
            self.fetch(now, effects);
        }
        self.fetch_if_told(now, effects);
    }

    /// Whether others have sealed many blocks that are not sealed here.
    pub(crate) fn is_well_behind(&self) -> bool {
        self.sealed_elsewhere().saturating_sub(self.sealing.sealed()) > MAX_BLOCKS as u64 / 2
    }

    /// The newest sealed height that an honest validator can be taken to have.
    pub(crate) fn sealed_elsewhere(&self) -> Height {
        self.catch_up.sealed_elsewhere(&self.validators, self.committee.max_faulty())
    }

    /// The sealed blocks kept here from a height on, within the bounds of an answer; none for a node that has had its share.
    pub(crate) fn sealed_blocks(&mut self, now: Now, to: NodeId, from: Height) -> Vec<SealedBlock> {
        if !self.serve(now, to, 0) {
            return Vec::new();
        }
        let most = self.catch_up.answer_bytes(&to, from);
        let (mut blocks, mut bytes, mut cost) = (Vec::new(), 0, 0);
        for height in (from.max(1)..=self.sealing.sealed()).take(MAX_BLOCKS) {
            let store = self.ledger.store();
            let (Some(block), Some(seal)) = (store.block(height), store.seal(height)) else { break };
            let size = witan_types::codec::encoded_length(&*block);
            if !blocks.is_empty() && bytes + size > most {
                break;
            }
            bytes += size;
            cost += size.max(MIN_SERVED_BYTES);
            blocks.push(SealedBlock { block: Arc::unwrap_or_clone(block), seal });
        }
        self.serve(now, to, cost);
        blocks
    }

    /// Counts bytes that a node fetches here, and says whether it has stayed within its share of this second.
    pub(crate) fn serve(&mut self, now: Now, node: NodeId, bytes: usize) -> bool {
        let served = match self.validators.contains(&node) {
            true => &mut self.catch_up.served_to_members,
            false => &mut self.catch_up.served_to_strangers,
        };
        served.count(now, node, bytes)
    }
}
