//! Validator links: each pair of connected validators (link partners) keeps one stream in each direction.

use super::{Driver, Notice, Peer};
use crate::link::{Event, Opened};
use crate::score::Misbehaviour;
use crate::stream::{SendQueue, read_frames, write_frames};
use libp2p::swarm::ConnectionId;
use libp2p::{PeerId, Stream};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::AbortHandle;
use tokio::time::Instant;
use witan_types::NodeId;

/// How long to wait before opening a stream again.
const REOPEN_AFTER: Duration = Duration::from_millis(100);
/// How long to wait for another validator to accept a stream.
const OPEN_TIMEOUT: Duration = Duration::from_secs(12);
/// Maximum number of streams read from one peer at once: the newest, and the stream that it replaces.
const MAX_READERS: usize = 2;

/// The state of the outbound stream to a link partner. An open stream never moves to a newer connection, so that no
/// frame is lost or reordered when two nodes dial each other at once.
#[derive(Debug)]
pub(super) enum Link {
    /// The peer is not a link partner, or no stream has been requested yet.
    None,
    /// The stream failed, and will be reopened at this time.
    Waiting(Instant),
    /// A stream has been requested on the given connection, and must open by the given deadline.
    Opening(ConnectionId, Instant),
    /// The stream is open on the given connection. The handle aborts the task that writes to the stream.
    Open(ConnectionId, AbortHandle),
}

impl Link {
    /// The time at which to retry opening the stream.
    pub(super) fn due(&self) -> Option<Instant> {
        match self {
            Link::Waiting(at) | Link::Opening(_, at) => Some(*at),
            Link::None | Link::Open(..) => None,
        }
    }

    fn connection(&self) -> Option<ConnectionId> {
        match self {
            Link::Opening(connection, _) | Link::Open(connection, _) => Some(*connection),
            Link::None | Link::Waiting(_) => None,
        }
    }

    /// Resets the link if its stream was on the closed connection.
    pub(super) fn on_connection_closed(&mut self, connection: ConnectionId) {
        if self.connection() == Some(connection) {
            self.end();
        }
    }

    fn end(&mut self) {
        if let Link::Open(_, writer) = self {
            writer.abort();
        }
        *self = Link::None;
    }
}

impl Peer {
    /// Aborts the link's writer and reader tasks.
    pub(super) fn end_tasks(&mut self) {
        self.link.end();
        for reader in self.readers.drain(..) {
            reader.abort();
        }
    }
}

impl Driver {
    /// Creates a send queue if the peer is a link partner.
    pub(super) fn new_queue(&self, id: &PeerId) -> Option<Arc<SendQueue>> {
        self.members.partners.contains(id).then(|| Arc::new(SendQueue::new(&self.limits)))
    }

    /// Opens the outbound stream on the peer's newest connection, if the peer is a link partner without a stream.
    pub(super) fn open_link(&mut self, node: NodeId) {
        let Some(peer) = self.peers.get_mut(&node) else { return };
        if !self.members.partners.contains(&peer.id) || !matches!(peer.link, Link::None) {
            return;
        }
        if let Some(connection) = peer.connections.back() {
            peer.link = Link::Opening(connection.id, Instant::now() + OPEN_TIMEOUT);
            self.swarm.behaviour_mut().link.open(peer.id, connection.id);
        }
    }

    /// Reopens the links whose retry delay or opening deadline has passed.
    pub(super) fn reopen_links(&mut self, now: Instant) {
        let due = |peer: &Peer| peer.link.due().is_some_and(|at| at <= now);
        let nodes: Vec<NodeId> =
            self.peers.iter().filter(|(_, peer)| due(peer)).map(|(node, _)| *node).collect();
        for node in nodes {
            if let Some(peer) = self.peers.get_mut(&node) {
                peer.link.end();
            }
            self.open_link(node);
        }
    }

    pub(super) fn on_link(&mut self, event: Event) {
        let node = self.peers.iter().find(|(_, peer)| peer.id == event.peer).map(|(node, _)| *node);
        let Some(node) = node else { return };
        match event.opened {
            Opened::Inbound(stream) => self.read(node, stream),
            Opened::Outbound(stream) => self.write(node, event.connection, stream),
            Opened::Failed => self.on_writer_ended(node, event.connection),
        }
    }

    fn read(&mut self, node: NodeId, stream: Stream) {
        let Some(peer) = self.peers.get_mut(&node) else { return };
        let (shared, notices) = (Arc::clone(&self.shared), self.notices.clone());
        let reader = tokio::spawn(async move {
            let ended = read_frames(node, stream, &shared.events, &shared.tally).await;
            tracing::debug!(%node, %ended, "the stream from a validator closed");
            if ended.kind() == io::ErrorKind::InvalidData {
                // Sending fails only if the network has stopped, so the error can be ignored.
                notices.send(Notice::Misbehaved(node, Misbehaviour::Oversized)).await.ok();
            }
        });
        peer.readers.retain(|reader| !reader.is_finished());
        peer.readers.push_back(reader.abort_handle());
        if peer.readers.len() > MAX_READERS
            && let Some(oldest) = peer.readers.pop_front()
        {
            oldest.abort();
        }
    }

    fn write(&mut self, node: NodeId, connection: ConnectionId, stream: Stream) {
        let (Some(peer), Some(queue)) = (self.peers.get_mut(&node), self.shared.peers.queue(node)) else {
            return;
        };
        if !matches!(peer.link, Link::Opening(asked, _) if asked == connection) {
            return;
        }
        let (shared, notices) = (Arc::clone(&self.shared), self.notices.clone());
        let writer = tokio::spawn(async move {
            let ended = write_frames(queue, stream, &shared.tally).await;
            tracing::debug!(%node, %ended, "the stream to a validator closed");
            // Sending fails only if the network has stopped, so the error can be ignored.
            notices.send(Notice::WriterEnded(node, connection)).await.ok();
        });
        peer.link = Link::Open(connection, writer.abort_handle());
    }

    /// Schedules a retry after the outbound stream was refused or broke. Does nothing if the link no longer uses
    /// `connection`.
    pub(super) fn on_writer_ended(&mut self, node: NodeId, connection: ConnectionId) {
        if let Some(peer) = self.peers.get_mut(&node)
            && peer.link.connection() == Some(connection)
        {
            peer.link = Link::Waiting(Instant::now() + REOPEN_AFTER);
        }
    }

    /// Opens or closes the link with a connected peer after a membership change.
    pub(super) fn change_partner(&mut self, node: NodeId, id: &PeerId) {
        let validator = self.members.validators.contains(id);
        let queue = self.new_queue(id);
        let partner = queue.is_some();
        self.shared.peers.change(node, |peer| {
            peer.validator = validator;
            peer.queue = queue.filter(|_| partner).map(|new| peer.queue.take().unwrap_or(new));
        });
        if partner {
            self.open_link(node);
        } else if let Some(peer) = self.peers.get_mut(&node) {
            peer.end_tasks();
        }
    }
}
