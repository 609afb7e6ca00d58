//! A rate limit that delays the messages of each peer instead of refusing them.

use futures::FutureExt as _;
use libp2p::PeerId;
use libp2p::swarm::ConnectionId;
use std::collections::{BTreeMap, VecDeque};
use std::pin::Pin;
use std::task::Context;
use std::time::Duration;
use tokio::time::{Sleep, sleep};

/// Maximum number of queued messages per peer. Kademlia serves 32 streams in each direction, and reads a stream's next
/// lookup only after answering the last, so an honest peer stays below this.
const MAX_WAITING: usize = 64;

/// Queues inbound messages, and releases one message from each peer in every interval. A new peer is allowed no initial
/// burst, so reconnecting with a fresh key gains nothing.
pub(crate) struct Pacer<T> {
    interval: Duration,
    waiting: BTreeMap<PeerId, VecDeque<(ConnectionId, T)>>,
    /// Runs only while messages wait.
    timer: Option<Pin<Box<Sleep>>>,
}

impl<T> Pacer<T> {
    pub(crate) fn new(interval: Duration) -> Self {
        Pacer { interval, waiting: BTreeMap::new(), timer: None }
    }

    /// Queues a message, or drops it if the peer's queue is full. The caller must poll afterwards.
    pub(crate) fn push(&mut self, peer: PeerId, connection: ConnectionId, message: T) {
        let queue = self.waiting.entry(peer).or_default();
        if queue.len() < MAX_WAITING {
            queue.push_back((connection, message));
        }
    }

    pub(crate) fn on_closed(&mut self, peer: &PeerId, closed: ConnectionId) {
        if let Some(queue) = self.waiting.get_mut(peer) {
            queue.retain(|(connection, _)| *connection != closed);
        }
    }

    /// Returns the messages that are due, and schedules a wake-up if any remain queued.
    pub(crate) fn poll_due(&mut self, cx: &mut Context<'_>) -> Vec<(PeerId, ConnectionId, T)> {
        let (mut due, interval) = (Vec::new(), self.interval);
        while !self.waiting.is_empty()
            && self.timer.get_or_insert_with(|| Box::pin(sleep(interval))).poll_unpin(cx).is_ready()
        {
            self.timer = None;
            self.waiting.retain(|peer, queue| {
                due.extend(queue.pop_front().map(|(connection, message)| (*peer, connection, message)));
                !queue.is_empty()
            });
        }
        due
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::task::Poll;

    async fn drain(pacer: &mut Pacer<usize>) -> Vec<usize> {
        let mut released = Vec::new();
        std::future::poll_fn(|cx| {
            released.extend(pacer.poll_due(cx).into_iter().map(|(.., message)| message));
            if pacer.waiting.is_empty() { Poll::Ready(()) } else { Poll::Pending }
        })
        .await;
        released
    }

    #[tokio::test]
    async fn a_flood_is_bounded_and_does_not_delay_another_peer() {
        let (mut pacer, busy) = (Pacer::new(Duration::from_millis(1)), PeerId::random());
        (0..1_000).for_each(|message| pacer.push(busy, ConnectionId::new_unchecked(1), message));
        pacer.push(PeerId::random(), ConnectionId::new_unchecked(2), 1_000);
        let released = drain(&mut pacer).await;
        assert!(released[..2].contains(&1_000), "{released:?}");
        assert_eq!(released[2..], (1..MAX_WAITING).collect::<Vec<_>>());
    }

    #[tokio::test]
    async fn a_closed_connection_loses_only_its_own_messages() {
        let (mut pacer, peer) = (Pacer::new(Duration::from_millis(1)), PeerId::random());
        (1..=2).for_each(|number| pacer.push(peer, ConnectionId::new_unchecked(number), number));
        pacer.on_closed(&peer, ConnectionId::new_unchecked(1));
        assert_eq!(drain(&mut pacer).await, [2]);
    }
}
