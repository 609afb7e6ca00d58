//! Per-peer queues in front of the threads that verify validators' messages.
//!
//! A message's size bounds its cost, since each signature takes 64 bytes. Small messages, such as votes, and large ones
//! have separate threads, and on each peers take turns by [`FairOrder`]. A peer is served by one thread at a time, so
//! its messages keep their order and an expensive one delays only that peer's later messages.

use super::fair_order::FairOrder;
use super::{MAX_BATCH, MAX_BATCH_BYTES, MIN_BYTES, QUEUE_BYTES};
use std::collections::{BTreeMap, VecDeque};
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use witan_p2p::NetworkEvent;
use witan_types::NodeId;

/// The largest small message, and the most that one peer adds to a batch of them: at most 64 signatures.
const SMALL_BYTES: usize = 4 << 10;
/// The least that an event is charged, however short it is.
const MIN_COST: usize = 128;

/// The size class of a message, which selects its thread pool.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Size {
    /// At most [`SMALL_BYTES`]; verified in batches.
    Small,
    /// Anything longer; verified alone.
    Large,
}

impl Size {
    fn of(event: &NetworkEvent) -> Size {
        if event.size() <= SMALL_BYTES { Size::Small } else { Size::Large }
    }
}

/// The queues of all peers.
#[derive(Debug, Default)]
pub(super) struct Schedule {
    state: Mutex<State>,
    small_ready: Condvar,
    large_ready: Condvar,
}

/// Events that one thread verifies together.
#[derive(Debug, Default)]
pub(super) struct Turn {
    pub(super) events: Vec<NetworkEvent>,
    /// Their senders, which no other thread serves until this is passed back to [`Schedule::next`].
    peers: Vec<NodeId>,
}

#[derive(Debug, Default)]
struct State {
    /// Peers that have events waiting or are in a turn. Each is either in a turn or in one of the two orders.
    peers: BTreeMap<NodeId, Backlog>,
    small: FairOrder,
    large: FairOrder,
    is_closed: bool,
}

/// One peer's waiting events. Frames and requests have separate budgets, so requests never displace votes.
#[derive(Debug, Default)]
struct Backlog {
    events: VecDeque<NetworkEvent>,
    frame_bytes: usize,
    request_bytes: usize,
}

impl Schedule {
    /// Queues an event; false, and it is dropped, if its sender has too much waiting.
    pub(super) fn put(&self, event: NetworkEvent) -> bool {
        let (peer, size) = (sender(&event), Size::of(&event));
        let mut state = self.lock();
        if let Some(backlog) = state.peers.get_mut(&peer) {
            return backlog.push(event);
        }
        state.peers.entry(peer).or_default().push(event);
        state.order(size).push(peer);
        drop(state);
        self.ready(size).notify_one();
        true
    }

    /// Ends the calling thread's previous turn and waits for its next; `None` once the schedule is closed.
    pub(super) fn next(&self, size: Size, last: &Turn) -> Option<Turn> {
        let mut state = self.lock();
        last.peers.iter().for_each(|peer| state.release(*peer));
        while !state.is_closed {
            let turn = state.take(size);
            for size in [Size::Small, Size::Large] {
                if !state.order(size).is_empty() {
                    self.ready(size).notify_one();
                }
            }
            if !turn.events.is_empty() {
                return Some(turn);
            }
            state = self.ready(size).wait(state).unwrap_or_else(PoisonError::into_inner);
        }
        None
    }

    /// Stops the workers without verifying the queued events.
    pub(super) fn close(&self) {
        self.lock().is_closed = true;
        self.small_ready.notify_all();
        self.large_ready.notify_all();
    }

    fn ready(&self, size: Size) -> &Condvar {
        match size {
            Size::Small => &self.small_ready,
            Size::Large => &self.large_ready,
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn order(&mut self, size: Size) -> &mut FairOrder {
        match size {
            Size::Small => &mut self.small,
            Size::Large => &mut self.large,
        }
    }

    /// Takes one large event, or the small events of several peers; empty if none is ready.
    fn take(&mut self, size: Size) -> Turn {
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

    fn release(&mut self, peer: NodeId) {
        match self.peers.get(&peer).and_then(|backlog| backlog.events.front()).map(Size::of) {
            Some(size) => self.order(size).push(peer),
            None => drop(self.peers.remove(&peer)),
        }
    }
}

impl Backlog {
    /// Enqueues an event; drops it and returns false if it exceeds its budget. The first event always fits.
    fn push(&mut self, event: NetworkEvent) -> bool {
        if let Some((used, bytes)) = self.budget(&event) {
            if *used > 0 && *used + bytes > QUEUE_BYTES {
                return false;
            }
            *used += bytes;
        }
        self.events.push_back(event);
        true
    }

    /// Moves the first event to `batch`, and those after it that fit in [`SMALL_BYTES`] with it. Returns their cost.
    fn give(&mut self, batch: &mut Vec<NetworkEvent>) -> usize {
        let mut spent = 0;
        while batch.len() < MAX_BATCH
            && let Some(event) =
                self.events.pop_front_if(|event| spent == 0 || spent + cost(event) <= SMALL_BYTES)
        {
            spent += cost(&event);
            if let Some((used, bytes)) = self.budget(&event) {
                *used -= bytes;
            }
            batch.push(event);
        }
        spent
    }

    /// Returns the budget that an event counts against, and its charge in bytes.
    fn budget(&mut self, event: &NetworkEvent) -> Option<(&mut usize, usize)> {
        match event {
            // Backpressure keeps a link far below this budget, unless its peer keeps opening new streams.
            NetworkEvent::Frame { .. } => Some((&mut self.frame_bytes, cost(event))),
            NetworkEvent::Request { .. } | NetworkEvent::Gossip { .. } => {
                Some((&mut self.request_bytes, event.size().max(MIN_BYTES)))
            }
            // These must not be lost. Responses are bounded by this node's own requests.
            NetworkEvent::Connected(_) | NetworkEvent::Disconnected(_) | NetworkEvent::Response { .. } => {
                None
            }
        }
    }
}

fn cost(event: &NetworkEvent) -> usize {
    event.size().max(MIN_COST)
}

fn sender(event: &NetworkEvent) -> NodeId {
    match event {
        NetworkEvent::Connected(node) | NetworkEvent::Disconnected(node) => *node,
        NetworkEvent::Frame { from, .. }
        | NetworkEvent::Gossip { from, .. }
        | NetworkEvent::Request { from, .. }
        | NetworkEvent::Response { from, .. } => *from,
    }
}

#[cfg(test)]
mod tests;
