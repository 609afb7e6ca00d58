//! Heartbeats, peer tracking and catch-up by fetching sealed blocks. Peers are not trusted: a fetched block
//! is accepted only on the strength of its seal.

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

/// The heartbeat interval.
pub(crate) const HEARTBEAT: Duration = Duration::from_millis(1000);
/// Rate limit for serving blocks and batches, so that reads do not delay votes. Members share one such budget
/// equally, and non-members share another.
const SERVED_BYTES_A_SECOND: usize = 16 * 1024 * 1024;
/// A connected peer counts as unreachable after this long without a heartbeat.
const SILENCE: Duration = Duration::from_secs(4);
/// Minimum charge for serving a block, to account for the lookup.
const MIN_SERVED_BYTES: usize = 4 * 1024;
/// Size limit of the first block response to a peer, small enough for a slow link to deliver before the
/// timeout.
const FIRST_ANSWER_BYTES: usize = 256 * 1024;
/// Floor of the adaptive response size limit. A response's first block may exceed the limit.
const LEAST_ANSWER_BYTES: usize = 16 * 1024;
/// Maximum number of peers tracked. Validators are tracked even beyond it.
const MAX_PEERS: usize = 1024;

/// A peer's connection state and last heartbeat.
#[derive(Clone, Copy, Debug)]
struct Peer {
    connected: bool,
    since: Tick,
    heard: Option<(Heartbeat, Tick)>,
    /// The start height of the peer's last block request, and the size limit of the response.
    fetched: (Height, usize),
}

impl Peer {
    /// A peer that has just connected.
    fn new(now: Now) -> Peer {
        Peer { connected: true, since: now.tick, heard: None, fetched: (0, FIRST_ANSWER_BYTES) }
    }

    fn is_reached(&self, now: Now) -> bool {
        let last = self.heard.map_or(self.since, |(_, at)| at.max(self.since));
        self.connected && now.tick.0.saturating_sub(last.0) < SILENCE
    }
}

/// Estimates a peer's wall clock from its last heartbeat and the time since.
fn clock_of(now: Now, (heartbeat, at): (Heartbeat, Tick)) -> u64 {
    let since = now.tick.0.saturating_sub(at.0).as_millis();
    heartbeat.wall_ms.saturating_add(u64::try_from(since).unwrap_or(u64::MAX))
}

/// Peer state, outstanding block requests and serving quotas.
#[derive(Debug, Default)]
pub(crate) struct CatchUp {
    peers: BTreeMap<NodeId, Peer>,
    /// The height that the engine asked to catch up to. The engine repeats the request for as long as it
    /// needs to.
    wanted: Height,
    pub(crate) questions: Questions,
    served_to_members: Served,
    served_to_strangers: Served,
    /// The executed and sealed heights at the last heartbeat. No progress since then suggests message loss.
    last_beat: (Height, Height),
    /// Whether there was no progress between the last two heartbeats.
    stands_still: bool,
    /// Whether a fork was detected: a fetched sealed block does not extend this node's sealed tip.
    is_contradicted: bool,
}

/// The bytes served to one class of peers (members or non-members) in the current second.
#[derive(Debug, Default)]
struct Served {
    since: Tick,
    bytes_of: BTreeMap<NodeId, usize>,
    /// The number of peers served in the previous second.
    before: usize,
}

impl Served {
    /// Charges `bytes` to `node` and returns whether it is still within its fair share.
    fn count(&mut self, now: Now, node: NodeId, bytes: usize) -> bool {
        if now.tick.0.saturating_sub(self.since.0) >= Duration::from_secs(1) {
            let before = self.bytes_of.len();
            *self = Served { since: now.tick, bytes_of: BTreeMap::new(), before };
        }
        let of_node = self.bytes_of.entry(node).or_default();
        *of_node = of_node.saturating_add(bytes);
        let fetched = *of_node;
        let all: usize = self.bytes_of.values().sum();
        // Reserve a share for one more peer, which may arrive late in the second.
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

    /// Whether the validator votes, which is assumed until a heartbeat says otherwise.
    fn votes(&self, node: &NodeId) -> bool {
        let heard = self.peers.get(node).and_then(|peer| peer.heard);
        heard.is_none_or(|(heartbeat, _)| heartbeat.votes)
    }

    /// Whether the node is reachable and reports that it reaches a quorum.
    fn is_told_of_quorum(&self, now: Now, node: &NodeId) -> bool {
        let peer = self.peers.get(node).filter(|peer| peer.is_reached(now));
        peer.and_then(|peer| peer.heard).is_some_and(|(heartbeat, _)| heartbeat.reaches_quorum)
    }

    /// Whether the node is connected and not silent.
    pub(crate) fn is_reached(&self, now: Now, node: &NodeId) -> bool {
        self.peers.get(node).is_some_and(|peer| peer.is_reached(now))
    }

    /// The highest sealed height that at least one honest validator has, according to the heartbeats of
    /// connected validators, of which at most `max_faulty` are Byzantine.
    fn sealed_elsewhere(&self, validators: &[NodeId], max_faulty: usize) -> Height {
        let peers = validators.iter().filter_map(|node| self.peers.get(node)).filter(|peer| peer.connected);
        let mut claims: Vec<Height> =
            peers.filter_map(|peer| peer.heard).map(|(heard, _)| heard.sealed).collect();
        claims.sort_unstable_by(|one, other| other.cmp(one));
        claims.get(max_faulty).copied().unwrap_or(0)
    }

    /// Whether a sealed chain was seen that conflicts with this node's.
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

    /// The median of the validators' estimated wall clocks and this node's own.
    pub(crate) fn median_clock(&self, now: Now, validators: &[NodeId]) -> u64 {
        let heard = validators.iter().filter_map(|node| self.peers.get(node)).filter_map(|peer| peer.heard);
        let mut clocks: Vec<u64> = heard.map(|heard| clock_of(now, heard)).collect();
        clocks.push(now.wall_ms);
        clock::median(&clocks).unwrap_or(now.wall_ms)
    }

    /// A peer's clock offset from this node in milliseconds, if it is reachable and has sent a heartbeat.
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

    /// Adapts and returns the size limit of a peer's block response. A response that is too large for the
    /// link times out, so a repeated request halves the limit and any other request raises it by a quarter.
    fn answer_bytes(&mut self, node: &NodeId, from: Height) -> usize {
        let Some(peer) = self.peers.get_mut(node) else { return FIRST_ANSWER_BYTES };
        let (last, bytes) = peer.fetched;
        let bytes = if last == from { bytes / 2 } else { bytes + bytes / 4 };
        let bytes = bytes.clamp(LEAST_ANSWER_BYTES, BLOCKS_BYTES);
        peer.fetched = (from, bytes);
        bytes
    }

    /// The connected peers to ask for blocks above `sealed`. Validators that report a higher seal come first.
    /// Failing that, if the engine knows of such blocks, any validator may have sealed them since its last
    /// heartbeat. The last resort is non-members that report a higher seal, perhaps falsely.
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
    /// The reachable validators that vote according to their heartbeats, including this node if it votes.
    pub(crate) fn connected_validators(&self, now: Now) -> Vec<ValidatorIndex> {
        let votes = |node: &NodeId| match *node == self.identity.node {
            true => self.votes(),
            false => self.catch_up.is_reached(now, node) && self.catch_up.votes(node),
        };
        let places = self.committee.validators().zip(&self.validators);
        places.filter(|(_, node)| votes(node)).map(|(place, _)| place).collect()
    }

    /// The clock offsets of the other reachable validators from this node, in milliseconds.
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

    /// Builds this node's heartbeat.
    pub(crate) fn heartbeat(&self, now: Now) -> Heartbeat {
        Heartbeat {
            wall_ms: now.wall_ms,
            executed: self.ledger.tip().height,
            sealed: self.sealing.sealed(),
            votes: self.votes(),
            reaches_quorum: self.connected_validators(now).len() >= self.committee.quorum(),
        }
    }

    /// Whether a validator reports reaching a quorum. Only non-validators rely on this, since they may be
    /// connected to few validators.
    pub(crate) fn is_told_of_quorum(&self, now: Now) -> bool {
        self.identity.validator.is_none()
            && self.validators.iter().any(|node| self.catch_up.is_told_of_quorum(now, node))
    }

    /// Sends a heartbeat: one-way between validators, and otherwise as a request if the peer may have a
    /// replica.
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

    /// Sends heartbeats, and fetches blocks if this node is stalled or behind.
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

    /// Prompts the engine to query a member that is ahead, if nothing was executed here since the last
    /// heartbeat: the consensus messages may be lost. Fetching sealed blocks may not close the gap, because
    /// sealing them may need this node's share.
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

    /// Handles the engine's request for blocks that peers' engines have pruned. The height may come from an
    /// untrusted peer, so it is dropped once no peer has more or a fetch returns nothing.
    pub(crate) fn on_behind(&mut self, now: Now, height: Height, effects: &mut Effects) {
        self.catch_up.wanted = self.catch_up.wanted.max(height);
        self.fetch_if_told(now, effects);
    }

    /// Fetches blocks if the engine asked for them, or if this node has no engine to decide them.
    fn fetch_if_told(&mut self, now: Now, effects: &mut Effects) {
        if self.engine.is_none() || self.catch_up.wanted > self.sealing.sealed() {
            self.fetch(now, effects);
        }
    }

    /// Requests the missing sealed blocks from one peer that may have them.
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

    /// Executes fetched blocks, whose seals are already verified, and compares each result with its seal.
    ///
    /// # Panics
    /// If a local result differs from the sealed one, because continuing would spread the damage.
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

    /// Applies a sealed block, or only its seal if the block is already executed. Returns false if it is not
    /// the next block of this chain.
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

    /// Continues fetching without waiting for a heartbeat while this node is far behind or `fetch_if_told`
    /// applies.
    pub(crate) fn fetch_rest(&mut self, now: Now, effects: &mut Effects) {
        if self.is_well_behind() {
            self.fetch(now, effects);
        }
        self.fetch_if_told(now, effects);
    }

    /// Whether the group's sealed height is more than half a full block response ahead of this node's.
    pub(crate) fn is_well_behind(&self) -> bool {
        self.sealed_elsewhere().saturating_sub(self.sealing.sealed()) > MAX_BLOCKS as u64 / 2
    }

    /// The highest sealed height that at least one honest validator has.
    pub(crate) fn sealed_elsewhere(&self) -> Height {
        self.catch_up.sealed_elsewhere(&self.validators, self.committee.max_faulty())
    }

    /// Serves sealed blocks starting at `from`, within the response limits. Returns nothing if the peer has
    /// used up its quota.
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

    /// Charges served bytes to `node` and returns whether it is still within its share for this second.
    pub(crate) fn serve(&mut self, now: Now, node: NodeId, bytes: usize) -> bool {
        let served = match self.validators.contains(&node) {
            true => &mut self.catch_up.served_to_members,
            false => &mut self.catch_up.served_to_strangers,
        };
        served.count(now, node, bytes)
    }
}
