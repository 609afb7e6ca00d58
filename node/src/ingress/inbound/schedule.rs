//! The [`InboundQueue`] that the dispatching task and the verification threads share.

use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use witan_p2p::NetworkEvent;
use witan_replica::host::inbound::{Inbound, InboundQueue, Kind, Size, Turn};
use witan_types::NodeId;

/// A network event in the queue.
#[derive(Debug)]
pub(super) struct Queued(pub(super) NetworkEvent);

impl Inbound for Queued {
    fn sender(&self) -> NodeId {
        match &self.0 {
            NetworkEvent::Connected(node) | NetworkEvent::Disconnected(node) => *node,
            NetworkEvent::Frame { from, .. }
            | NetworkEvent::Gossip { from, .. }
            | NetworkEvent::Request { from, .. }
            | NetworkEvent::Response { from, .. } => *from,
        }
    }

    fn kind(&self) -> Kind<'_> {
        match &self.0 {
            NetworkEvent::Frame { bytes, .. } => Kind::Frame(bytes),
            NetworkEvent::Request { .. } | NetworkEvent::Gossip { .. } => Kind::Request(self.0.size()),
            NetworkEvent::Connected(_) | NetworkEvent::Disconnected(_) | NetworkEvent::Response { .. } => {
                Kind::Unbounded(self.0.size())
            }
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Schedule {
    state: Mutex<State>,
    small_ready: Condvar,
    large_ready: Condvar,
}

#[derive(Debug, Default)]
struct State {
    queue: InboundQueue<Queued>,
    is_closed: bool,
}

impl Schedule {
    /// Queues an event; false if it is dropped.
    pub(super) fn put(&self, event: NetworkEvent) -> bool {
        let mut state = self.lock();
        let is_queued = state.queue.put(Queued(event));
        self.wake(state);
        is_queued
    }

    /// Ends the calling thread's previous turn and waits for its next; `None` once the schedule is closed.
    pub(super) fn next(&self, size: Size, last: &Turn<Queued>) -> Option<Turn<Queued>> {
        let mut state = self.lock();
        state.queue.finish(last);
        while !state.is_closed {
            let turn = state.queue.take(size);
            if !turn.events.is_empty() {
                self.wake(state);
                return Some(turn);
            }
            self.ready_sizes(&state).for_each(Condvar::notify_one);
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

    /// Releases the lock first, so that a woken thread does not block on it.
    fn wake(&self, state: MutexGuard<'_, State>) {
        let ready = self.ready_sizes(&state);
        drop(state);
        ready.for_each(Condvar::notify_one);
    }

    fn ready_sizes(&self, state: &State) -> impl Iterator<Item = &Condvar> + use<'_> {
        [Size::Small, Size::Large]
            .map(|size| state.queue.is_ready(size).then(|| self.ready(size)))
            .into_iter()
            .flatten()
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn closing_wakes_and_stops_a_waiting_thread() {
        let schedule = Schedule::default();
        std::thread::scope(|scope| {
            let waiting = scope.spawn(|| schedule.next(Size::Large, &Turn::default()));
            schedule.close();
            assert!(waiting.join().unwrap().is_none());
        });
    }
}
