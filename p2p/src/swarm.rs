//! The task that drives libp2p: it dials and admits peers, keeps validator links open, and emits network events.

mod connections;
mod discovering;
mod links;
mod traffic;

use crate::address::PeerAddress;
use crate::behaviour::{Behaviour, BehaviourEvent, Members, own_headers, ping_interval, topics};
use crate::dial::Dialer;
use crate::discovery::Discovery;
use crate::network::Shared;
use crate::resolver::Resolver;
use crate::score::{Allowance, Misbehaviour, Scores};
use crate::{GossipToken, Limits, NetworkConfig, ResponseToken, Topic};
use futures::StreamExt as _;
use libp2p::gossipsub::TopicHash;
use libp2p::request_response::{InboundRequestId, OutboundRequestId};
use libp2p::swarm::{ConnectionId, SwarmEvent};
use libp2p::{PeerId, Swarm};
use links::Link;
use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};
use tokio::task::AbortHandle;
use tokio::time::Instant;
use witan_types::{ChainId, NodeId};

/// Capacity of the channel from helper tasks to the swarm task. Senders wait while it is full.
const MAX_NOTICES: usize = 256;
/// The longest the task sleeps when nothing is due.
const IDLE_SLEEP: Duration = Duration::from_secs(60);

/// A command from a `Network` handle to the swarm task.
#[derive(Debug)]
pub(crate) enum Command {
    Publish {
        topic: Topic,
        bytes: Vec<u8>,
    },
    PassOn(GossipToken),
    Request {
        to: NodeId,
        id: u64,
        bytes: Vec<u8>,
    },
    Respond {
        token: ResponseToken,
        bytes: Vec<u8>,
    },
    Report {
        node: NodeId,
        fault: Misbehaviour,
    },
    AddPeer(PeerAddress),
    RemovePeer(NodeId),
    /// Only wakes the task, which applies any pending membership update before handling a command.
    Wake,
    SetGroups {
        groups: Vec<witan_types::GroupId>,
        member_of: Vec<witan_types::GroupId>,
    },
    /// Replaces the set of nodes blocked by an injected partition.
    Partition(BTreeSet<NodeId>),
    Shutdown(oneshot::Sender<()>),
}

/// A message from a reader, writer or resolver task to the swarm task.
#[derive(Debug)]
enum Notice {
    /// The task that writes frames to the peer on this connection has ended.
    WriterEnded(NodeId, ConnectionId),
    /// A peer violated the protocol on its validator link.
    Misbehaved(NodeId, Misbehaviour),
    /// A host name was looked up.
    Resolved(NodeId, Vec<SocketAddr>),
}

/// A connected peer.
struct Peer {
    id: PeerId,
    /// The open connections, oldest first. Never empty.
    connections: VecDeque<Connection>,
    link: Link,
    /// The tasks that read the peer's link streams, oldest first.
    readers: VecDeque<AbortHandle>,
    /// The rate limit on the peer's gossip and requests.
    allowance: Allowance,
    /// When to ban the peer. This is set if the peer's identify message names a different chain.
    ban_at: Option<Instant>,
    /// Whether this node dialed the peer and still awaits its identify message. If the peer disconnects during that
    /// wait, the handshake is reported as refused.
    close_means_refusal: bool,
    /// Whether the peer has sent an identify message that could not be decoded.
    is_unreadable: bool,
}

#[derive(Clone, Copy)]
struct Connection {
    id: ConnectionId,
    address: SocketAddr,
    inbound: bool,
}

/// The state of the swarm task.
pub(crate) struct Driver {
    swarm: Swarm<Behaviour>,
    shared: Arc<Shared>,
    chain: ChainId,
    limits: Limits,
    ping_interval: Duration,
    members: Members,
    topics: BTreeMap<TopicHash, Topic>,
    /// The gossip topics that carry the quorum-signed headers of this node's own groups. The node subscribes to them
    /// only while `forwards_headers` is true.
    own_headers: Vec<Topic>,
    forwards_headers: bool,
    dialer: Dialer,
    resolver: Resolver,
    discovery: Option<Discovery>,
    /// The dials under way, each with the addresses that it tries.
    dials: BTreeMap<ConnectionId, (NodeId, Vec<SocketAddr>)>,
    scores: Scores,
    peers: BTreeMap<NodeId, Peer>,
    requests: HashMap<OutboundRequestId, (NodeId, u64)>,
    /// The size in bytes of each response in flight to a non-validator.
    answers: HashMap<InboundRequestId, usize>,
    notices: mpsc::Sender<Notice>,
    notice_inbox: mpsc::Receiver<Notice>,
}

impl Driver {
    pub(crate) fn new(
        config: NetworkConfig,
        swarm: Swarm<Behaviour>,
        members: Members,
        resolver: Resolver,
        discovery: Option<Discovery>,
        shared: Arc<Shared>,
    ) -> Driver {
        let now = Instant::now();
        let (notices, notice_inbox) = mpsc::channel(MAX_NOTICES);
        let (mut dialer, ping_interval) = (Dialer::default(), ping_interval(&config));
        let (topics, own_headers) = (topics(config.chain, &config.groups), own_headers(&config).collect());
        for address in config.peers.into_iter().filter(|peer| peer.node != shared.me) {
            dialer.add(address, false, now);
        }
        Driver {
            swarm,
            shared,
            chain: config.chain,
            limits: config.limits,
            ping_interval,
            members,
            topics,
            own_headers,
            forwards_headers: false,
            dialer,
            resolver,
            discovery,
            dials: BTreeMap::new(),
            scores: Scores::default(),
            peers: BTreeMap::new(),
            requests: HashMap::new(),
            answers: HashMap::new(),
            notices,
            notice_inbox,
        }
    }

    /// Runs until a shutdown command arrives or every handle is dropped.
    pub(crate) async fn run(mut self, mut commands: mpsc::Receiver<Command>) {
        self.discover_members();
        let done = loop {
            self.run_timers();
            let due = self.next_due();
            tokio::select! {
                event = self.swarm.select_next_some() => self.on_swarm_event(event),
                Some(notice) = self.notice_inbox.recv() => self.on_notice(notice),
                command = commands.recv() => match command {
                    Some(Command::Shutdown(done)) => break Some(done),
                    Some(command) => self.on_command(command),
                    None => break None,
                },
                () = tokio::time::sleep_until(due) => {}
            }
        };
        self.end();
        // The send fails only if the `shutdown` future was dropped.
        done.and_then(|done| done.send(()).ok());
    }

    fn end(self) {
        for (node, mut peer) in self.peers {
            peer.end_tasks();
            self.shared.peers.remove(node);
        }
        drop(self.swarm);
        self.shared.events.close();
    }

    fn run_timers(&mut self) {
        let now = Instant::now();
        for address in self.dialer.due(now) {
            self.dial(address);
        }
        self.look_up_validators(now);
        self.reopen_links(now);
        self.ban_wrong_chain_peers(now);
    }

    fn next_due(&self) -> Instant {
        let links = self.peers.values().filter_map(|peer| peer.link.due()).min();
        let bans = self.peers.values().filter_map(|peer| peer.ban_at).min();
        let idle = Instant::now() + IDLE_SLEEP;
        [self.dialer.next(), self.discovery.as_ref().map(Discovery::next_due), links, bans]
            .into_iter()
            .flatten()
            .min()
            .map_or(idle, |due| due.min(idle))
    }

    fn on_command(&mut self, command: Command) {
        if let Some(members) = self.shared.take_next_members() {
            self.set_members(members);
        }
        match command {
            Command::Publish { topic, bytes } => self.publish(topic, bytes),
            Command::PassOn(token) => self.pass_on(token),
            Command::Request { to, id, bytes } => self.request(to, id, bytes),
            Command::Respond { token, bytes } => self.respond(token, bytes),
            Command::Report { node, fault } => self.report(node, fault),
            Command::AddPeer(address) if address.node != self.shared.me => {
                self.dialer.add(address.clone(), self.peers.contains_key(&address.node), Instant::now());
            }
            Command::AddPeer(_) | Command::Wake | Command::Shutdown(_) => {}
            Command::RemovePeer(node) => {
                self.dialer.remove(node);
                self.shared.handshakes.set(node, None);
                self.disconnect(node);
            }
            Command::SetGroups { groups, member_of } => self.set_groups(&groups, &member_of),
            Command::Partition(nodes) => self.partition(&nodes),
        }
    }

    fn on_notice(&mut self, notice: Notice) {
        match notice {
            Notice::WriterEnded(node, connection) => self.on_writer_ended(node, connection),
            Notice::Misbehaved(node, fault) => self.report(node, fault),
            Notice::Resolved(node, sockets) => self.dial_sockets(node, sockets),
        }
    }

    fn on_swarm_event(&mut self, event: SwarmEvent<BehaviourEvent>) {
        match event {
            SwarmEvent::Behaviour(BehaviourEvent::Link(event)) => self.on_link(event),
            SwarmEvent::Behaviour(BehaviourEvent::Gossip(event)) => self.on_gossip(event),
            SwarmEvent::Behaviour(BehaviourEvent::Requests(event)) => self.on_request_event(event),
            SwarmEvent::Behaviour(BehaviourEvent::Identify(event)) => self.on_identify(event),
            SwarmEvent::Behaviour(BehaviourEvent::Ping(event)) => self.on_ping(&event),
            SwarmEvent::Behaviour(BehaviourEvent::Kademlia(event)) => self.on_kademlia(event),
            SwarmEvent::Behaviour(BehaviourEvent::Admission(never)) => match never {},
            SwarmEvent::ConnectionEstablished { peer_id, connection_id, endpoint, .. } => {
                self.on_established(peer_id, connection_id, &endpoint);
            }
            SwarmEvent::ConnectionClosed { peer_id, connection_id, .. } => {
                self.on_closed(&peer_id, connection_id);
            }
            SwarmEvent::OutgoingConnectionError { connection_id, error, .. } => {
                self.on_dial_failed(connection_id, &error);
            }
            SwarmEvent::IncomingConnectionError { error, send_back_addr, .. } => {
                self.shared.tally.connections_refused.one();
                tracing::debug!(from = %send_back_addr, %error, "an inbound connection failed");
            }
            SwarmEvent::ListenerError { error, .. } => tracing::warn!(%error, "listener error"),
            SwarmEvent::ListenerClosed { reason, .. } => tracing::error!(?reason, "the listener closed"),
            _ => {}
        }
    }
}
