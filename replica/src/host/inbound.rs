//! Per-peer queues in front of the threads that verify validators' messages.
//!
//! A message's size bounds its cost, since each signature takes 64 bytes. Small messages, such as votes, and large ones
//! have separate threads, and on each peers take turns by [`FairOrder`]. A peer is served by one thread at a time, so
//! its messages keep their order and an expensive one delays only that peer's later messages.

mod fair_order;

pub use fair_order::FairOrder;

use std::collections::{BTreeMap, VecDeque};
use witan_types::NodeId;

/// The byte budget of one peer's frames, and of its requests.
pub const QUEUE_BYTES: usize = 16 << 20;
/// The minimum charge for a request, however short it is.
pub const MIN_REQUEST_BYTES: usize = QUEUE_BYTES / 64;
/// The maximum number of events in a batch, which bounds the delay of the first one.
pub const MAX_BATCH: usize = 32;
/// The size at which a batch stops growing, so that a vote does not wait for a large block's transactions.
pub const MAX_BATCH_BYTES: usize = 32 << 10;
/// The largest small message, and the most that one peer adds to a batch of them: at most 64 signatures.
const SMALL_BYTES: usize = 4 << 10;
/// The least that an event is charged, however short it is.
const MIN_COST: usize = 128;
/// The number of a peer's newest waiting events among which a copy of a frame is looked for.
const MAX_COMPARED: usize = 32;

/// A network event, as the queue sees it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Kind<'a> {
    /// A one-way message with these bytes.
    Frame(&'a [u8]),
    /// A request or gossip of this size. These have their own budget, so they never displace votes.
    Request(usize),
    /// An event of this size that must not be lost: a change of connection, or a response to this node's request.
    Unbounded(usize),
}

/// An event that can wait in an [`InboundQueue`].
pub trait Inbound {
    /// The peer that it concerns.
    fn sender(&self) -> NodeId;
    /// Its kind.
    fn kind(&self) -> Kind<'_>;
}

impl Kind<'_> {
    fn cost(self) -> usize {
        match self {
            Kind::Frame(bytes) => bytes.len().max(MIN_COST),
            Kind::Request(size) | Kind::Unbounded(size) => size.max(MIN_COST),
        }
    }

    fn size(self) -> Size {
        if self.cost() <= SMALL_BYTES { Size::Small } else { Size::Large }
    }
}

/// The size class of a message, which selects its thread pool.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Size {
    /// At most 4 KiB; verified in batches.
    Small,
    /// Anything longer; verified alone.
    Large,
}

/// Events that one thread verifies together.
#[derive(Debug)]
pub struct Turn<T> {
    /// The events, in each peer's order.
    pub events: Vec<T>,
    /// Their senders, which no other thread serves until [`InboundQueue::finish`].
    peers: Vec<NodeId>,
}

impl<T> Default for Turn<T> {
    fn default() -> Turn<T> {
        Turn { events: Vec::new(), peers: Vec::new() }
    }
}

/// The queues of all peers.
#[derive(Debug)]
pub struct InboundQueue<T> {
    /// Peers that have events waiting or are in a turn. Each is either in a turn or in one of the two orders.
    peers: BTreeMap<NodeId, Backlog<T>>,
    small: FairOrder,
    large: FairOrder,
}

impl<T> Default for InboundQueue<T> {
    fn default() -> InboundQueue<T> {
        InboundQueue { peers: BTreeMap::new(), small: FairOrder::default(), large: FairOrder::default() }
    }
}

/// One peer's waiting events.
#[derive(Debug)]
struct Backlog<T> {
    events: VecDeque<T>,
    frame_bytes: usize,
    request_bytes: usize,
}

impl<T: Inbound> InboundQueue<T> {
    /// Queues an event. Drops it and returns false if its sender has too much waiting, or a copy of this frame.
    pub fn put(&mut self, event: T) -> bool {
        let (peer, size) = (event.sender(), event.kind().size());
        if !self.peers.contains_key(&peer) {
            self.order(size).push(peer);
        }
        let empty = || Backlog { events: VecDeque::new(), frame_bytes: 0, request_bytes: 0 };
        self.peers.entry(peer).or_insert_with(empty).push(event)
    }

    /// Whether [`InboundQueue::take`] would return an event.
    pub fn is_ready(&self, size: Size) -> bool {
        !(if size == Size::Small { &self.small } else { &self.large }).is_empty()
    }

    /// Takes one large event, or the small events of several peers; none if none is ready.
    pub fn take(&mut self, size: Size) -> Turn<T> {
        let (mut turn, mut total) = (Turn::default(), 0);
        while turn.events.len() < MAX_BATCH
            && total < MAX_BATCH_BYTES
            && let Some(peer) = self.order(size).pop()
        {
            let spent = self.peers.get_mut(&peer).map_or(0, |backlog| backlog.give(&mut turn.events));
            self.order(size).charge(peer, spent);
            turn.peers.push(peer);
            total += spent;
            if size == Size::Large {
                break;
            }
        }
        turn
    }

    /// Ends a turn, so that its peers can be served again.
    pub fn finish(&mut self, turn: &Turn<T>) {
        for peer in &turn.peers {
            match self.peers.get(peer).and_then(|backlog| backlog.events.front()).map(|it| it.kind().size()) {
                Some(size) => self.order(size).push(*peer),
                None => drop(self.peers.remove(peer)),
            }
        }
    }

    fn order(&mut self, size: Size) -> &mut FairOrder {
        if size == Size::Small { &mut self.small } else { &mut self.large }
    }
}

impl<T: Inbound> Backlog<T> {
    /// The first event always fits.
    fn push(&mut self, event: T) -> bool {
        let kind = event.kind();
        // A frame from before a reconnection may have reached a replica that has since forgotten its sender.
        let mut waiting = self
            .events
            .iter()
            .rev()
            .take(MAX_COMPARED)
            .map(T::kind)
            .take_while(|it| *it != Kind::Unbounded(0));
        if matches!(kind, Kind::Frame(_)) && waiting.any(|earlier| earlier == kind) {
            return false;
        }
        if let Some((used, bytes)) = self.budget(kind) {
            if *used > 0 && *used + bytes > QUEUE_BYTES {
                return false;
            }
            *used += bytes;
        }
        self.events.push_back(event);
        true
    }

    /// Moves the first event to `batch`, and those after it that fit in [`SMALL_BYTES`] with it. Returns their cost.
    fn give(&mut self, batch: &mut Vec<T>) -> usize {
        let mut spent = 0;
        while batch.len() < MAX_BATCH
            && let Some(event) =
                self.events.pop_front_if(|event| spent == 0 || spent + event.kind().cost() <= SMALL_BYTES)
        {
            spent += event.kind().cost();
            if let Some((used, bytes)) = self.budget(event.kind()) {
                *used -= bytes;
            }
            batch.push(event);
        }
        spent
    }

    /// Returns the budget that an event counts against, and its charge in bytes.
    fn budget(&mut self, kind: Kind<'_>) -> Option<(&mut usize, usize)> {
        match kind {
            // Backpressure keeps a link far below this budget, unless its peer keeps opening new streams.
            Kind::Frame(_) => Some((&mut self.frame_bytes, kind.cost())),
            Kind::Request(size) => Some((&mut self.request_bytes, size.max(MIN_REQUEST_BYTES))),
            Kind::Unbounded(_) => None,
        }
    }
}

#[cfg(test)]
mod tests;
