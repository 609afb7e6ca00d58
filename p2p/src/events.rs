//! The queue of events from the network to the node, bounded by count and by bytes.
//!
//! The swarm never waits for the node: it drops events that do not fit. A validator link's reader waits instead, which
//! applies backpressure to its peer.

use crate::NetworkEvent;
use crate::cuts::Cuts;
use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::mpsc;

/// Capacity reserved for connection and response events, so that unsolicited traffic cannot crowd them out.
const RESERVED_EVENTS: usize = 2048;
/// While the queue is full, the task that reads a validator's frames tries to queue its event again at this interval.
const RETRY: Duration = Duration::from_millis(1);

/// Why an event was not queued.
#[derive(Debug)]
pub(crate) enum PushError {
    /// The queue is full. Carries the rejected event.
    Full(NetworkEvent),
    /// The receiver was dropped, or the network has shut down.
    Closed,
}

/// The sending end of the event queue.
#[derive(Debug)]
pub(crate) struct EventQueue {
    state: Mutex<State>,
    byte_bound: usize,
    cuts: Arc<Cuts>,
}

#[derive(Debug)]
struct State {
    sender: Option<mpsc::Sender<NetworkEvent>>,
    /// The size of each event in the channel, oldest first.
    sizes: VecDeque<usize>,
    bytes: usize,
}

impl EventQueue {
    /// Creates a queue and its receiver. `events` and `bytes` are the limits that [`EventQueue::try_push`] enforces.
    pub(crate) fn new(
        events: usize,
        bytes: usize,
        cuts: Arc<Cuts>,
    ) -> (EventQueue, mpsc::Receiver<NetworkEvent>) {
        let (sender, receiver) = mpsc::channel(events.saturating_add(RESERVED_EVENTS));
        let state = State { sender: Some(sender), sizes: VecDeque::new(), bytes: 0 };
        (EventQueue { state: Mutex::new(state), byte_bound: bytes, cuts }, receiver)
    }

    /// Queues a frame, gossip message or request, without using the capacity reserved for connection and response
    /// events. Drops the event if an injected network partition blocks it.
    pub(crate) fn try_push(&self, event: NetworkEvent) -> Result<(), PushError> {
        if self.cuts.blocks(&event) {
            return Ok(());
        }
        let mut state = self.lock();
        let Some(free) = state.release_consumed() else { return Err(PushError::Closed) };
        let over = state.bytes.saturating_add(event.size()) > self.byte_bound && !state.sizes.is_empty();
        if over || free <= RESERVED_EVENTS { Err(PushError::Full(event)) } else { state.push(event) }
    }

    /// Queues a connection or response event. These events are exempt from the byte limit, and can use the part of the
    /// queue that is reserved for them.
    pub(crate) fn push_reserved(&self, event: NetworkEvent) -> Result<(), PushError> {
        let mut state = self.lock();
        match state.release_consumed() {
            Some(_) => state.push(event),
            None => Err(PushError::Closed),
        }
    }

    /// Like [`EventQueue::try_push`], but waits while the queue is full. Returns `false` if the queue is closed.
    pub(crate) async fn push(&self, mut event: NetworkEvent) -> bool {
        loop {
            match self.try_push(event) {
                Ok(()) => return true,
                Err(PushError::Closed) => return false,
                Err(PushError::Full(back)) => event = back,
            }
            tokio::time::sleep(RETRY).await;
        }
    }

    /// Closes the queue. The receiver gets the remaining events and then `None`.
    pub(crate) fn close(&self) {
        self.lock().sender = None;
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    /// Subtracts the sizes of the events that the node has consumed. Returns the free capacity, or `None` if closed.
    fn release_consumed(&mut self) -> Option<usize> {
        let sender = self.sender.as_ref().filter(|sender| !sender.is_closed())?;
        let free = sender.capacity();
        let waiting = sender.max_capacity().saturating_sub(free);
        while self.sizes.len() > waiting {
            self.bytes = self.bytes.saturating_sub(self.sizes.pop_front().unwrap_or(0));
        }
        Some(free)
    }

    fn push(&mut self, event: NetworkEvent) -> Result<(), PushError> {
        let bytes = event.size();
        let sender = self.sender.as_ref().ok_or(PushError::Closed)?;
        sender.try_send(event).map_err(|refused| match refused {
            mpsc::error::TrySendError::Full(event) => PushError::Full(event),
            mpsc::error::TrySendError::Closed(_) => PushError::Closed,
        })?;
        self.sizes.push_back(bytes);
        self.bytes = self.bytes.saturating_add(bytes);
        Ok(())
    }
}

#[cfg(test)]
mod tests;
