//! Fault injection: unreliable network links ("lines") that delay, drop, duplicate or reorder outbound messages.

use crate::{Priority, ResponseToken};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use tokio::sync::Notify;
use witan_types::NodeId;

/// Maximum number of delayed messages. Further messages are dropped, as by a router with a full queue.
const MAX_HELD: usize = 1 << 16;
/// Maximum total size of the delayed messages.
const MAX_HELD_BYTES: usize = 64 << 20;
/// The minimum extra delay of a reordered message.
const REORDER_DELAY: Duration = Duration::from_millis(20);

/// The faults injected into the frames, requests and responses that this node sends to a peer. A zero field has no
/// effect. Gossip is unaffected, since any peer may relay it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Line {
    /// Fixed delay added to every message.
    pub delay: Duration,
    /// Maximum random delay on top of `delay`. Jitter does not reorder messages.
    pub jitter: Duration,
    /// Percentage of messages that are dropped.
    pub loss_percent: u8,
    /// Percentage of frames that are delivered twice.
    pub duplicate_percent: u8,
    /// Percentage of messages that are delayed further, so that later messages overtake them.
    pub reorder_percent: u8,
    /// Bandwidth limit in bytes per second, or 0 for no limit.
    pub bytes_per_second: u64,
}

/// An outbound message.
#[derive(Debug)]
pub(crate) enum Outbound {
    Frame(Priority, Arc<[u8]>),
    Request { id: u64, bytes: Vec<u8> },
    Answer { token: ResponseToken, bytes: Vec<u8> },
}

impl Outbound {
    fn len(&self) -> usize {
        match self {
            Outbound::Frame(_, bytes) => bytes.len(),
            Outbound::Request { bytes, .. } | Outbound::Answer { bytes, .. } => bytes.len(),
        }
    }

    /// Copies a frame. Requests and responses cannot be duplicated, because libp2p pairs them one to one.
    fn duplicate(&self) -> Option<Outbound> {
        match self {
            Outbound::Frame(priority, frame) => Some(Outbound::Frame(*priority, Arc::clone(frame))),
            Outbound::Request { .. } | Outbound::Answer { .. } => None,
        }
    }
}

/// The result of applying link faults to a message.
#[derive(Debug)]
pub(crate) enum FaultOutcome {
    /// The link has no faults, so the caller sends the message at once.
    Unaffected(Outbound),
    /// The message is delayed. If `start_task` is `true`, no delivery task is running and the caller must start it.
    Held { start_task: bool },
    /// The message is dropped.
    Lost(Outbound),
}

/// The faulty links and their delayed messages. While no link is faulty, a send costs only one extra atomic load.
#[derive(Debug, Default)]
pub(crate) struct Lines {
    any: AtomicBool,
    state: Mutex<State>,
    earlier: Notify,
}

#[derive(Debug, Default)]
struct State {
    lines: BTreeMap<NodeId, (Line, Timing)>,
    held: BinaryHeap<Reverse<Held>>,
    bytes: usize,
    number: u64,
    /// Whether a delivery task is running.
    has_delivery_task: bool,
}

#[derive(Debug)]
struct Held {
    due: Instant,
    number: u64,
    to: NodeId,
    message: Outbound,
}

/// The status of the earliest delayed message.
enum Due {
    Now(NodeId, Outbound),
    At(Instant),
    Never,
}

/// The timing state of one faulty link.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Timing {
    /// The time at which the bandwidth limit lets the next transmission start.
    free_at: Instant,
    /// The delivery time of the last message that was not reordered.
    last: Instant,
}

impl Line {
    /// Returns a message's delivery times: none if it is lost, two if duplicated. `draw` yields numbers in `0..100`.
    fn arrivals(
        &self,
        timing: &mut Timing,
        bytes: usize,
        now: Instant,
        draw: &mut dyn FnMut() -> u8,
    ) -> Vec<Instant> {
        if draw() < self.loss_percent {
            return Vec::new();
        }
        let mut due = now;
        if self.bytes_per_second > 0 {
            let takes = bytes as f64 / self.bytes_per_second as f64;
            timing.free_at = timing.free_at.max(now) + Duration::from_secs_f64(takes);
            due = timing.free_at;
        }
        due += self.delay + self.jitter * u32::from(draw()) / 100;
        if draw() < self.reorder_percent {
            due += self.delay + self.jitter + REORDER_DELAY;
        } else {
            due = due.max(timing.last);
            timing.last = due;
        }
        vec![due; 1 + usize::from(draw() < self.duplicate_percent)]
    }
}

impl Lines {
    /// Replaces all link faults. Messages that are already delayed are still delivered.
    pub(crate) fn set(&self, lines: BTreeMap<NodeId, Line>) {
        let now = Instant::now();
        let mut state = self.lock();
        self.any.store(!lines.is_empty(), Ordering::Release);
        let earlier = std::mem::take(&mut state.lines);
        let timing =
            |node| earlier.get(&node).map_or(Timing { free_at: now, last: now }, |(_, timing)| *timing);
        state.lines = lines.into_iter().map(|(node, line)| (node, (line, timing(node)))).collect();
    }

    /// Applies the faults of the link to peer `to`, if any, to a message.
    pub(crate) fn apply(&self, to: NodeId, message: Outbound) -> FaultOutcome {
        if !self.any.load(Ordering::Acquire) {
            return FaultOutcome::Unaffected(message);
        }
        let now = Instant::now();
        let mut state = self.lock();
        let Some((line, timing)) = state.lines.get_mut(&to) else { return FaultOutcome::Unaffected(message) };
        let arrivals = line.arrivals(timing, message.len(), now, &mut || rand::random_range(0..100));
        let Some((first, duplicate)) = arrivals.split_first() else { return FaultOutcome::Lost(message) };
        let second = duplicate.first().and_then(|due| Some((*due, message.duplicate()?)));
        let outcome = self.hold(&mut state, to, message, *first);
        if let (FaultOutcome::Held { .. }, Some((due, message))) = (&outcome, second) {
            self.hold(&mut state, to, message, due);
        }
        outcome
    }

    /// Delays a message by `delay`, regardless of the link's faults.
    pub(crate) fn hold_for(&self, to: NodeId, message: Outbound, delay: Duration) -> FaultOutcome {
        self.hold(&mut self.lock(), to, message, Instant::now() + delay)
    }

    fn hold(&self, state: &mut State, to: NodeId, message: Outbound, due: Instant) -> FaultOutcome {
        if state.held.len() >= MAX_HELD || state.bytes.saturating_add(message.len()) > MAX_HELD_BYTES {
            return FaultOutcome::Lost(message);
        }
        state.bytes += message.len();
        state.number += 1;
        let number = state.number;
        if state.held.peek().is_some_and(|Reverse(first)| due < first.due) {
            self.earlier.notify_one();
        }
        state.held.push(Reverse(Held { due, number, to, message }));
        FaultOutcome::Held { start_task: !std::mem::replace(&mut state.has_delivery_task, true) }
    }

    /// Waits for the next due message. Returns `None` when none is left, and the delivery task must then exit.
    pub(crate) async fn next(&self) -> Option<(NodeId, Outbound)> {
        loop {
            let due = match self.take_due(Instant::now()) {
                Due::Now(to, message) => return Some((to, message)),
                Due::At(due) => due,
                Due::Never => return None,
            };
            tokio::select! {
                () = tokio::time::sleep_until(due.into()) => {}
                () = self.earlier.notified() => {}
            }
        }
    }

    fn take_due(&self, now: Instant) -> Due {
        let mut state = self.lock();
        match state.held.peek().map(|Reverse(first)| first.due) {
            None => {
                state.has_delivery_task = false;
                Due::Never
            }
            Some(due) if due > now => Due::At(due),
            Some(_) => state.held.pop().map_or(Due::Never, |Reverse(held)| {
                state.bytes -= held.message.len();
                Due::Now(held.to, held.message)
            }),
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl PartialEq for Held {
    fn eq(&self, other: &Held) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Held {}

impl PartialOrd for Held {
    fn partial_cmp(&self, other: &Held) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Held {
    fn cmp(&self, other: &Held) -> std::cmp::Ordering {
        (self.due, self.number).cmp(&(other.due, other.number))
    }
}

#[cfg(test)]
mod tests;
