//! The driver's handling of gossip, requests, identify and ping.

use super::{Driver, Peer};
use crate::address::{node_of, peer_of};
use crate::behaviour::{
    OUTCOMES, STATE_SYNC, VERSION, chain_name, parse_chain, protocol_name, topic_name, topics,
};
use crate::codec::Request;
use crate::gossip_limits::MAX_PAYLOAD_BYTES_SENT;
use crate::score::Misbehaviour;
use crate::{GossipToken, MAX_VERSION_CHARS, NetworkEvent, RequestError, ResponseToken, Topic};
use libp2p::gossipsub::{self, MessageAcceptance, MessageId, PublishError};
use libp2p::request_response::{self, Message, OutboundFailure};
use libp2p::swarm::StreamUpgradeError;
use libp2p::{PeerId, identify, ping};
use std::io;
use std::time::Duration;
use tokio::time::Instant;
use witan_types::NodeId;

/// Bytes charged to a peer's rate limit per message on top of the payload, for the fixed cost of processing.
const MESSAGE_COST: usize = 512;
/// The delay before banning a peer of another chain. It lets the peer receive this node's identify message, so that
/// both sides can report the mismatch.
const WRONG_CHAIN_GRACE: Duration = Duration::from_millis(500);

impl Driver {
    pub(super) fn publish(&mut self, topic: Topic, bytes: Vec<u8>) {
        let name = topic_name(self.chain, topic);
        match self.swarm.behaviour_mut().gossip.publish(name, bytes) {
            Ok(_) => self.shared.tally.gossip_out.one(),
            Err(PublishError::Duplicate | PublishError::NoPeersSubscribedToTopic) => {}
            // Do not count this drop here: the next `SlowPeer` event reports it for each affected peer.
            Err(PublishError::AllQueuesFull(_)) => {}
            Err(_) => self.shared.tally.gossip_dropped.one(),
        }
    }

    pub(super) fn pass_on(&mut self, GossipToken { from, id }: GossipToken) {
        if let Some(from) = peer_of(from) {
            let gossip = &mut self.swarm.behaviour_mut().gossip;
            gossip.report_message_validation_result(&MessageId::from(id), &from, MessageAcceptance::Accept);
        }
    }

    /// Subscribes to the sealed headers of this node's own groups while a peer without a validator link is connected,
    /// and unsubscribes otherwise. Such a peer may depend on this node to forward the headers. Validators do not,
    /// because they are all connected directly to the publisher.
    pub(super) fn update_header_subscriptions(&mut self) {
        let needed = self.peers.values().any(|peer| !self.members.partners.contains(&peer.id));
        if std::mem::replace(&mut self.forwards_headers, needed) == needed {
            return;
        }
        let gossip = &mut self.swarm.behaviour_mut().gossip;
        for topic in self.own_headers.iter().map(|topic| topic_name(self.chain, *topic)) {
            let changed = if needed { gossip.subscribe(&topic).is_ok() } else { gossip.unsubscribe(&topic) };
            if !changed {
                tracing::warn!(%topic, "could not change a gossip subscription");
            }
        }
    }

    pub(super) fn set_groups(&mut self, groups: &[witan_types::GroupId], member_of: &[witan_types::GroupId]) {
        self.topics.extend(topics(self.chain, groups));
        self.own_headers = member_of.iter().map(|group| Topic::SealedHeaders(*group)).collect();
        if let Ok(mut own) = self.shared.own_topics.write() {
            own.extend(self.topics.keys().cloned());
        }
        let gossip = &mut self.swarm.behaviour_mut().gossip;
        for topic in self.topics.values() {
            let name = topic_name(self.chain, *topic);
            if self.own_headers.contains(topic) && !self.forwards_headers {
                gossip.unsubscribe(&name);
            } else if let Err(error) = gossip.subscribe(&name) {
                tracing::warn!(topic = %name, %error, "could not subscribe to a gossip topic");
            }
        }
    }

    pub(super) fn on_gossip(&mut self, event: gossipsub::Event) {
        match event {
            gossipsub::Event::Message { propagation_source, message_id, message } => {
                self.on_gossip_message(&propagation_source, message_id, message);
            }
            gossipsub::Event::SlowPeer { failed_messages: failed, .. } => {
                self.shared.tally.gossip_dropped.add(failed.priority.saturating_add(failed.non_priority));
            }
            _ => {}
        }
    }

    fn on_gossip_message(&mut self, source: &PeerId, message_id: MessageId, message: gossipsub::Message) {
        let (Some(from), Some(topic)) = (node_of(source), self.topics.get(&message.topic).copied()) else {
            return;
        };
        if message.data.len() > MAX_PAYLOAD_BYTES_SENT {
            // Deliver the message locally, but do not forward it: it may exceed the next receiver's size limit, which
            // would make that receiver stop reading the stream.
            let gossip = &mut self.swarm.behaviour_mut().gossip;
            gossip.report_message_validation_result(&message_id, source, MessageAcceptance::Ignore);
        }
        let (bytes, token) = (message.data, GossipToken { from, id: message_id.0 });
        let is_within_limit = self.try_charge(from, bytes.len());
        if is_within_limit
            && self.shared.events.try_push(NetworkEvent::Gossip { topic, from, token, bytes }).is_ok()
        {
            self.shared.tally.gossip_in.one();
        } else {
            self.shared.tally.gossip_dropped.one();
        }
    }

    /// Charges a message to a peer's rate limit, and returns `false` if the message must be dropped. A non-validator
    /// that exceeds the limit is also penalized. A validator is not, because it may be relaying a flood from others.
    fn try_charge(&mut self, from: NodeId, bytes: usize) -> bool {
        let Some(peer) = self.peers.get_mut(&from) else { return false };
        let enough = peer.allowance.take(bytes.saturating_add(MESSAGE_COST), Instant::now());
        if !enough && !self.members.validators.contains(&peer.id) {
            self.report(from, Misbehaviour::Flooding);
        }
        enough
    }

    pub(super) fn request(&mut self, to: NodeId, id: u64, bytes: Vec<u8>) {
        let Some(peer) = self.peers.get(&to) else {
            return self.shared.fail_request(to, id, RequestError::NotConnected);
        };
        let in_flight = self.requests.values().filter(|(node, _)| *node == to).count();
        if self.requests.len() >= self.limits.requests || in_flight >= self.limits.requests_per_peer {
            return self.shared.fail_request(to, id, RequestError::Refused);
        }
        let request = self.swarm.behaviour_mut().requests.send_request(&peer.id, Request::Bytes(bytes));
        self.requests.insert(request, (to, id));
        self.shared.tally.requests_out.one();
    }

    pub(super) fn respond(&mut self, token: ResponseToken, bytes: Vec<u8>) {
        let ResponseToken { to, id, channel } = token;
        let size = bytes.len();
        let is_validator = self.peers.get(&to).is_some_and(|peer| self.members.validators.contains(&peer.id));
        let bytes_in_flight: usize = self.answers.values().sum();
        let fits = is_validator || bytes_in_flight.saturating_add(size) <= self.limits.answer_bytes;
        if !fits || self.swarm.behaviour_mut().requests.send_response(channel, bytes).is_err() {
            return self.shared.tally.requests_dropped.one();
        }
        if !is_validator {
            self.answers.insert(id, size);
        }
    }

    pub(super) fn on_request_event(&mut self, event: request_response::Event<Request, Vec<u8>>) {
        match event {
            request_response::Event::Message { peer, message, .. } => {
                let Some(from) = node_of(&peer) else { return };
                match message {
                    Message::Request { request_id: id, request: Request::Bytes(bytes), channel } => {
                        self.on_request(from, ResponseToken { to: from, id, channel }, bytes);
                    }
                    Message::Request { request: Request::Oversized, .. } => {
                        self.shared.tally.requests_dropped.one();
                        self.report(from, Misbehaviour::Oversized);
                    }
                    Message::Response { request_id, response } => {
                        if let Some((from, id)) = self.requests.remove(&request_id) {
                            self.on_response(from, id, response);
                        }
                    }
                }
            }
            request_response::Event::OutboundFailure { request_id, error, .. } => {
                if let Some((node, id)) = self.requests.remove(&request_id) {
                    self.on_request_failed(node, id, &error);
                }
            }
            request_response::Event::InboundFailure { request_id, .. }
            | request_response::Event::ResponseSent { request_id, .. } => {
                self.answers.remove(&request_id);
            }
        }
    }

    fn on_response(&self, from: NodeId, id: u64, response: Vec<u8>) {
        if self.shared.cuts.blocks_inbound(from) {
            return self.shared.fail_request(from, id, RequestError::Timeout);
        }
        self.shared.emit(NetworkEvent::Response { from, id, result: Ok(response) });
    }

    fn on_request(&mut self, from: NodeId, token: ResponseToken, bytes: Vec<u8>) {
        let is_within_limit = self.try_charge(from, bytes.len());
        if is_within_limit
            && self.shared.events.try_push(NetworkEvent::Request { from, token, bytes }).is_ok()
        {
            self.shared.tally.requests_in.one();
        } else {
            self.shared.tally.requests_dropped.one();
        }
    }

    fn on_request_failed(&mut self, node: NodeId, id: u64, error: &OutboundFailure) {
        let reason = match error {
            OutboundFailure::Timeout => RequestError::Timeout,
            OutboundFailure::DialFailure => RequestError::NotConnected,
            OutboundFailure::Io(error) if error.kind() == io::ErrorKind::InvalidData => {
                self.report(node, Misbehaviour::Oversized);
                RequestError::Closed
            }
            OutboundFailure::ConnectionClosed
            | OutboundFailure::UnsupportedProtocols
            | OutboundFailure::Io(_) => RequestError::Closed,
        };
        self.shared.fail_request(node, id, reason);
    }

    pub(super) fn on_identify(&mut self, event: identify::Event) {
        let (peer_id, info) = match event {
            identify::Event::Received { peer_id, info, .. } => (peer_id, info),
            identify::Event::Error {
                peer_id,
                error: StreamUpgradeError::Apply(identify::UpgradeError::Codec(error)),
                ..
            } => {
                return self.note_unreadable(&peer_id, &error.into());
            }
            _ => return,
        };
        if let Some(node) = node_of(&peer_id) {
            self.peers.entry(node).and_modify(|peer| peer.close_means_refusal = false);
            self.shared.handshakes.set(node, None);
        }
        // A refused peer can still send messages until its connection has closed.
        let is_admitted = self.swarm.behaviour().admission.admits(&peer_id, Instant::now()).is_ok();
        let Some(node) = node_of(&peer_id).filter(|_| is_admitted) else { return };
        if info.protocol_version != chain_name(self.chain) {
            return self.note_other_chain(node, &info.protocol_version);
        }
        self.shared.others.forget(node);
        self.discover_through(node, &info);
        let printable = info.agent_version.chars().filter(|char| !char.is_control());
        let version = printable.take(MAX_VERSION_CHARS).collect();
        let [state_sync, outcomes] = [STATE_SYNC, OUTCOMES]
            .map(|name| protocol_name(self.chain, name))
            .map(|name| info.protocols.iter().any(|protocol| protocol.as_ref() == name));
        let prefix = protocol_name(self.chain, VERSION);
        let announced =
            info.protocols.iter().filter_map(|name| name.as_ref().strip_prefix(&prefix)?.parse().ok());
        let protocol = Some(announced.max().unwrap_or(witan_types::FIRST_PROTOCOL));
        self.shared.peers.change(node, |peer| {
            peer.version = version;
            peer.protocol = protocol;
            peer.state_sync = state_sync;
            peer.outcomes = outcomes;
        });
    }

    /// Records that a peer's identify message is oversized or malformed. Logs one warning if the peer is a validator or
    /// this node dialed it.
    fn note_unreadable(&mut self, id: &PeerId, error: &io::Error) {
        let Some(node) = node_of(id).filter(|_| error.kind() == io::ErrorKind::InvalidData) else { return };
        let Some(peer) = self.peers.get_mut(&node).filter(|peer| !peer.is_unreadable) else { return };
        peer.is_unreadable = true;
        peer.close_means_refusal = false;
        if self.members.validators.contains(id) || peer.connections.iter().any(|it| !it.inbound) {
            tracing::warn!(
                %node,
                %error,
                "cannot read a peer's identify message, so discovery and state sync skip that peer. If its host has \
                 hundreds of addresses, upgrade it or set its p2p.listen to one address"
            );
        }
    }

    /// Records that a peer is on another chain, and schedules its ban. Repeated identify messages are ignored.
    fn note_other_chain(&mut self, node: NodeId, protocol_version: &str) {
        let Some(peer) = self.peers.get_mut(&node).filter(|peer| peer.ban_at.is_none()) else { return };
        tracing::warn!(%node, "a peer uses a different chain or protocol version");
        peer.ban_at = Some(Instant::now() + WRONG_CHAIN_GRACE);
        if let Some(connection) = peer.connections.back() {
            self.shared.others.record(
                node,
                connection.address,
                parse_chain(protocol_version),
                std::time::Instant::now(),
            );
        }
    }

    /// Bans the peers of other chains whose [`WRONG_CHAIN_GRACE`] has passed.
    pub(super) fn ban_wrong_chain_peers(&mut self, now: Instant) {
        let is_due = |peer: &Peer| peer.ban_at.is_some_and(|due| due <= now);
        let due: Vec<NodeId> =
            self.peers.iter().filter(|(_, peer)| is_due(peer)).map(|(node, _)| *node).collect();
        for node in due {
            if let Some(peer) = self.peers.get_mut(&node) {
                peer.ban_at = None;
            }
            self.report(node, Misbehaviour::WrongChain);
        }
    }

    pub(super) fn on_ping(&mut self, event: &ping::Event) {
        match &event.result {
            Ok(rtt) => {
                if let Some(node) = node_of(&event.peer) {
                    self.shared.peers.change(node, |peer| {
                        peer.rtt = Some(*rtt);
                        peer.detector.heartbeat(std::time::Instant::now());
                    });
                }
            }
            // libp2p retries the first failed ping without reporting it. If the peer is unresponsive, the retry usually
            // cannot even open a stream, so the reported failure is `Other` rather than `Timeout`.
            Err(failure @ (ping::Failure::Timeout | ping::Failure::Other { .. })) => {
                tracing::debug!(peer = %event.peer, %failure, "a peer is not answering pings");
                self.swarm.close_connection(event.connection);
            }
            Err(ping::Failure::Unsupported) => {}
        }
    }
}
