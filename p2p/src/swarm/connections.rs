//! Connections: dialing, admission of new members, faults and bans.

use super::{Connection, Driver, Notice, Peer};
use crate::NetworkEvent;
use crate::address::{PeerAddress, multiaddr_of, node_of, peer_of, socket_of};
use crate::behaviour::Members;
use crate::handshakes::HandshakeFailure;
use crate::listen::canonical;
use crate::peers;
use crate::score::{Allowance, Misbehaviour};
use crate::suspicion::Detector;
use crate::swarm::links::Link;
use libp2p::PeerId;
use libp2p::core::ConnectedPoint;
use libp2p::swarm::dial_opts::{DialOpts, PeerCondition};
use libp2p::swarm::{ConnectionId, DialError};
use std::collections::{BTreeSet, VecDeque};
use std::fmt::Display;
use std::net::SocketAddr;
use std::time::SystemTime;
use tokio::time::Instant;
use witan_types::NodeId;

impl Driver {
    /// Dials a peer, first resolving its host name if it has no IP address.
    pub(super) fn dial(&mut self, address: PeerAddress) {
        self.shared.unreached.insert_new(&address);
        if let Some(socket) = address.socket() {
            return self.dial_sockets(address.node, vec![socket]);
        }
        let (resolver, notices, node) = (self.resolver.clone(), self.notices.clone(), address.node);
        tokio::spawn(async move {
            let sockets = resolver.resolve(address).await;
            // An error means that the network has stopped.
            notices.send(Notice::Resolved(node, sockets)).await.ok();
        });
    }

    /// Dials the addresses concurrently; the first completed handshake wins.
    pub(super) fn dial_sockets(&mut self, node: NodeId, sockets: Vec<SocketAddr>) {
        if sockets.is_empty() {
            return self.on_unreached(node, &"its host name does not resolve", None);
        }
        let sockets: Vec<SocketAddr> = sockets.into_iter().map(canonical).collect();
        let Some(peer) = peer_of(node) else { return self.dialer.remove(node) };
        // Use an ephemeral port. If two nodes dialed each other from their listening ports at once, TCP simultaneous
        // open would merge the two dials into one broken connection.
        let options = DialOpts::peer_id(peer)
            .condition(PeerCondition::DisconnectedAndNotDialing)
            .addresses(sockets.iter().copied().map(multiaddr_of).collect())
            .allocate_new_port()
            .build();
        let connection = options.connection_id();
        self.swarm.behaviour_mut().admission.expect_dial(connection);
        match self.swarm.dial(options) {
            Ok(()) => {
                self.dials.insert(connection, (node, sockets));
            }
            Err(error) => self.on_unreached(node, &error, None),
        }
    }

    pub(super) fn on_dial_failed(&mut self, connection: ConnectionId, error: &DialError) {
        let Some((node, mut sockets)) = self.dials.remove(&connection) else { return };
        self.shared.tally.connections_refused.one();
        // libp2p abandons the other addresses once any node answers, even the wrong one.
        if let DialError::WrongPeerId { address, .. } = error
            && let Some(wrong) = sockets.iter().position(|socket| Some(*socket) == socket_of(address))
            && sockets.len() > 1
        {
            sockets.remove(wrong);
            return self.dial_sockets(node, sockets);
        }
        let answered = match error {
            DialError::WrongPeerId { obtained, .. } => node_of(obtained),
            _ => None,
        };
        let other = answered
            .zip(self.dialer.pending(node))
            .map(|(node, dialed)| PeerAddress { node, ..dialed.clone() });
        self.on_unreached(node, error, other.map(HandshakeFailure::OtherNode));
    }

    fn note_unreached(&self, node: NodeId, is_running: bool) {
        if let Some(address) = self.dialer.pending(node) {
            self.shared.unreached.insert(address.clone(), is_running);
        }
    }

    fn on_unreached(&mut self, node: NodeId, why: &dyn Display, handshake: Option<HandshakeFailure>) {
        self.shared.handshakes.set(node, handshake);
        self.shared.unreached.retain(|other| self.dialer.pending(other).is_some());
        self.note_unreached(
            node,
            self.discovery.as_ref().is_some_and(|discovery| discovery.is_running(node)),
        );
        match self.dialer.failed(node, Instant::now()) {
            Some(PeerAddress { host, port, .. }) => {
                tracing::warn!(%node, address = %format!("{host}:{port}"), %why, "can't reach a peer; retrying");
            }
            None => tracing::debug!(%node, %why, "dialing a peer failed"),
        }
    }

    pub(super) fn on_established(&mut self, id: PeerId, connection: ConnectionId, endpoint: &ConnectedPoint) {
        self.shared.tally.connections_opened.one();
        self.dials.remove(&connection);
        let (Some(node), Some(address)) = (node_of(&id), socket_of(endpoint.get_remote_address())) else {
            self.swarm.close_connection(connection);
            return;
        };
        self.dialer.connected(node);
        self.shared.unreached.retain(|other| other != node);
        let connection = Connection { id: connection, address, inbound: endpoint.is_listener() };
        match self.peers.get_mut(&node) {
            Some(peer) => {
                peer.connections.push_back(connection);
                if peer.connections.len() > self.limits.connections_per_node
                    && let Some(oldest) = peer.connections.front()
                {
                    self.swarm.close_connection(oldest.id);
                }
                self.shared.peers.change(node, |peer| {
                    peer.address = connection.address;
                    peer.inbound = connection.inbound;
                });
            }
            None => self.on_first_connection(node, id, connection),
        }
        self.open_link(node);
    }

    fn on_first_connection(&mut self, node: NodeId, id: PeerId, connection: Connection) {
        let peer = Peer {
            id,
            connections: VecDeque::from([connection]),
            link: Link::None,
            readers: VecDeque::new(),
            allowance: Allowance::new(self.limits.peer_bytes_per_second, Instant::now()),
            ban_at: None,
            close_means_refusal: !connection.inbound,
            is_unreadable: false,
        };
        self.peers.insert(node, peer);
        let seen = peers::Peer {
            address: connection.address,
            inbound: connection.inbound,
            validator: self.members.validators.contains(&id),
            rtt: None,
            version: String::new(),
            state_sync: false,
            outcomes: false,
            protocol: None,
            since: SystemTime::now(),
            detector: Detector::new(self.ping_interval, std::time::Instant::now()),
            queue: self.new_queue(&id),
        };
        self.shared.peers.insert(node, seen);
        self.update_header_subscriptions();
        self.shared.emit(NetworkEvent::Connected(node));
    }

    pub(super) fn on_closed(&mut self, id: &PeerId, connection: ConnectionId) {
        self.shared.tally.connections_closed.one();
        let Some(node) = node_of(id) else { return };
        let Some(peer) = self.peers.get_mut(&node) else { return };
        peer.connections.retain(|other| other.id != connection);
        if peer.connections.is_empty() {
            peer.end_tasks();
            if peer.close_means_refusal {
                self.shared.handshakes.set(node, Some(HandshakeFailure::Refused));
            }
            self.peers.remove(&node);
            self.shared.peers.remove(node);
            self.dialer.lost(node, Instant::now());
            self.note_unreached(node, false);
            self.forget_neighbour(id);
            self.update_header_subscriptions();
            self.shared.emit(NetworkEvent::Disconnected(node));
        } else {
            peer.link.on_connection_closed(connection);
            self.open_link(node);
        }
    }

    /// Adds a penalty for `fault` to the peer's misbehaviour score. If the score reaches the threshold, bans and
    /// disconnects the peer.
    pub(super) fn report(&mut self, node: NodeId, fault: Misbehaviour) {
        self.shared.tally.misbehaviours.one();
        let now = Instant::now();
        if self.scores.report(node, fault, now)
            && let Some(peer) = peer_of(node)
        {
            self.shared.tally.bans.one();
            tracing::warn!(%node, ?fault, "temporarily banned a peer for repeated misbehaviour");
            self.swarm.behaviour_mut().admission.ban(peer, now);
            self.disconnect(node);
        }
    }

    /// Closes every connection with a node.
    pub(super) fn disconnect(&mut self, node: NodeId) {
        if let Some(peer) = self.peers.get_mut(&node) {
            peer.close_means_refusal = false;
            // An error means that the peer is already disconnected.
            self.swarm.disconnect_peer_id(peer.id).ok();
        }
    }

    /// Injects a partition: disconnects these nodes, and refuses them until the set is replaced.
    pub(super) fn partition(&mut self, nodes: &BTreeSet<NodeId>) {
        let partitioned = nodes.iter().filter_map(|node| peer_of(*node)).collect();
        self.swarm.behaviour_mut().admission.set_partitioned(partitioned);
        for node in nodes {
            self.disconnect(*node);
        }
    }

    pub(super) fn set_members(&mut self, members: Members) {
        let behaviour = self.swarm.behaviour_mut();
        let admitted = members.allowed.as_ref().map(|allowed| allowed | &members.sources);
        behaviour.admission.set_members(members.validators.clone(), admitted);
        behaviour.gossip.set_members(&members);
        behaviour.kademlia.set_members(&members);
        behaviour.link.set_partners(members.partners.clone());
        let before = std::mem::replace(&mut self.members, members);
        self.discover_members();
        let now = Instant::now();
        let everyone: Vec<(NodeId, PeerId)> =
            self.peers.iter().map(|(node, peer)| (*node, peer.id)).collect();
        for (node, id) in everyone {
            let has_changed = before.lists(&id) != self.members.lists(&id);
            if has_changed || self.swarm.behaviour().admission.admits(&id, now).is_err() {
                self.disconnect(node);
            }
            self.change_partner(node, &id);
        }
        self.update_header_subscriptions();
    }
}
