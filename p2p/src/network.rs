//! The node's handle on the network.

use crate::address::{PeerAddress, node_of, peer_of};
use crate::behaviour::{Members, TopicSet, libp2p_error, listening_swarm, topics};
use crate::codec::{MAX_REQUEST_BYTES, MAX_RESPONSE_BYTES};
use crate::counters::{Counters, Tally};
use crate::cuts::{Cut, Cuts};
use crate::discovery::{Discovery, DiscoveryConfig};
use crate::events::EventQueue;
use crate::foreign_chains::{OtherChain, OtherChains};
use crate::gossip_limits::MAX_PAYLOAD_BYTES_SENT;
use crate::handshakes::{HandshakeFailure, HandshakeFailures};
use crate::line_faults::{FaultOutcome, Line, Lines, Outbound};
use crate::peers::PeerTable;
use crate::resolver::Resolver;
use crate::score::Misbehaviour;
use crate::swarm::{Command, Driver};
use crate::unreached::{Unreached, UnreachedTable};
use crate::{
    GossipToken, NetworkConfig, NetworkError, NetworkEvent, PeerInfo, Priority, REQUEST_TIMEOUT,
    RequestError, ResponseToken, Topic,
};
use libp2p::PeerId;
use libp2p::identity::Keypair;
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot};
use witan_types::{GroupId, NodeId};

/// The capacity of the swarm task's command queue. If the task is stuck, or this node issues commands too fast, the
/// queue fills up and further commands are dropped.
const MAX_COMMANDS: usize = 4096;

/// A cloneable handle to a running network, which stops on [`Network::shutdown`] or when the last handle is dropped.
#[derive(Clone, Debug)]
pub struct Network {
    shared: Arc<Shared>,
    commands: mpsc::Sender<Command>,
}

/// State shared between the handles and the swarm task.
#[derive(Debug)]
pub(crate) struct Shared {
    pub(crate) me: NodeId,
    pub(crate) listen: SocketAddr,
    pub(crate) peers: PeerTable,
    pub(crate) events: EventQueue,
    pub(crate) tally: Tally,
    pub(crate) others: OtherChains,
    pub(crate) unreached: UnreachedTable,
    pub(crate) handshakes: HandshakeFailures,
    /// The membership update that the swarm task has yet to apply. It is kept outside the command queue, because a full
    /// queue would drop the update and a removed peer would stay admitted.
    next_members: Mutex<Option<Members>>,
    pub(crate) cuts: Arc<Cuts>,
    pub(crate) own_topics: TopicSet,
    lines: Lines,
    runtime: Handle,
}

/// Starts listening and dialing, and returns the handle and the event receiver. While the receiver is full, validator
/// links apply backpressure, and inbound gossip and requests are dropped.
///
/// # Errors
/// [`NetworkError`] if the listen address is unavailable, or an id in `config` is not an ed25519 public key.
pub fn start(
    config: NetworkConfig,
    runtime: &Handle,
) -> Result<(Network, mpsc::Receiver<NetworkEvent>), NetworkError> {
    start_with(config, None, Resolver::system(), runtime)
}

/// Like [`start`], and also finds the validators through the configured peers.
///
/// # Errors
/// As [`start`].
pub fn start_discovering(
    config: NetworkConfig,
    discovery: DiscoveryConfig,
    runtime: &Handle,
) -> Result<(Network, mpsc::Receiver<NetworkEvent>), NetworkError> {
    start_with(config, Some(discovery), Resolver::system(), runtime)
}

/// Like [`start`], but looks up the peers' host names with `resolver`.
pub(crate) fn start_with(
    config: NetworkConfig,
    discovery: Option<DiscoveryConfig>,
    resolver: Resolver,
    runtime: &Handle,
) -> Result<(Network, mpsc::Receiver<NetworkEvent>), NetworkError> {
    let keypair = identity(config.identity_seed)?;
    let me = keypair.public().to_peer_id();
    let members = members(&me, &config.validators, config.allowed.as_deref(), &[])?;
    if let Some(unknown) = config.peers.iter().find(|peer| peer_of(peer.node).is_none()) {
        return Err(NetworkError::NoKey(unknown.node));
    }
    let _guard = runtime.enter();
    let own_topics =
        TopicSet::new(topics(config.chain, &config.groups).into_keys().collect::<HashSet<_>>().into());
    let (swarm, listen) =
        listening_swarm(&config, keypair.clone(), &members, &own_topics, discovery.is_some())?;
    let (bounds, cuts) = (&config.limits, Arc::new(Cuts::default()));
    let (events, receiver) =
        EventQueue::new(bounds.queued_events, bounds.queued_event_bytes, Arc::clone(&cuts));
    let me = node_of(&me).ok_or_else(|| libp2p_error("the identity is not an ed25519 key"))?;
    let (peers, tally, others) = (PeerTable::default(), Tally::default(), OtherChains::default());
    let shared = Arc::new(Shared {
        me,
        listen,
        peers,
        events,
        tally,
        others,
        unreached: UnreachedTable::default(),
        handshakes: HandshakeFailures::default(),
        next_members: Mutex::default(),
        cuts,
        own_topics,
        lines: Lines::default(),
        runtime: runtime.clone(),
    });
    let (commands, inbox) = mpsc::channel(MAX_COMMANDS);
    let discovery = discovery.map(|settings| Discovery::new(settings, (me, keypair), config.chain, listen));
    runtime.spawn(Driver::new(config, swarm, members, resolver, discovery, Arc::clone(&shared)).run(inbox));
    Ok((Network { shared, commands }, receiver))
}

pub(crate) fn identity(seed: [u8; 32]) -> Result<Keypair, NetworkError> {
    Keypair::ed25519_from_bytes(seed).map_err(libp2p_error)
}

fn members(
    me: &PeerId,
    validators: &[NodeId],
    allowed: Option<&[NodeId]>,
    sources: &[NodeId],
) -> Result<Members, NetworkError> {
    let peers = |nodes: &[NodeId]| -> Result<BTreeSet<PeerId>, NetworkError> {
        nodes.iter().map(|node| peer_of(*node).ok_or(NetworkError::NoKey(*node))).collect()
    };
    let validators = peers(validators)?;
    let allowed = allowed.map(peers).transpose()?;
    let mut partners = if validators.contains(me) { validators.clone() } else { BTreeSet::new() };
    partners.remove(me);
    Ok(Members { validators, partners, allowed, sources: peers(sources)? })
}

impl Network {
    /// Queues a frame of at most [`crate::MAX_FRAME_BYTES`] for a validator, without blocking. Returns `false` if the
    /// frame was dropped, as when the peer is not a connected validator or its vote queue is full. `true` does not
    /// guarantee delivery.
    pub fn send(&self, to: NodeId, priority: Priority, frame: Arc<[u8]>) -> bool {
        match self.shared.lines.apply(to, Outbound::Frame(priority, frame)) {
            FaultOutcome::Unaffected(message) => self.deliver(to, message),
            outcome => self.on_fault_outcome(to, outcome),
        }
    }

    /// Like [`Network::send`], but after a delay. Fault injection uses this to make a node withhold messages.
    pub fn send_later(&self, to: NodeId, priority: Priority, frame: Arc<[u8]>, after: Duration) -> bool {
        let outcome = self.shared.lines.hold_for(to, Outbound::Frame(priority, frame), after);
        self.on_fault_outcome(to, outcome)
    }

    /// Acts on the result of fault injection. Returns `false` if the message was dropped.
    fn on_fault_outcome(&self, to: NodeId, outcome: FaultOutcome) -> bool {
        match outcome {
            FaultOutcome::Held { start_task } => {
                if start_task {
                    self.shared.runtime.spawn(self.clone().deliver_held());
                }
                return true;
            }
            FaultOutcome::Lost(Outbound::Frame(..)) => self.shared.tally.frames_dropped.one(),
            // On a real network, the sender notices a lost request only when it times out.
            FaultOutcome::Lost(Outbound::Request { id, .. }) => {
                let network = self.clone();
                self.shared.runtime.spawn(async move {
                    tokio::time::sleep(REQUEST_TIMEOUT).await;
                    network.shared.fail_request(to, id, RequestError::Timeout);
                });
            }
            FaultOutcome::Lost(Outbound::Answer { .. }) => self.shared.tally.requests_dropped.one(),
            FaultOutcome::Unaffected(message) => return self.deliver(to, message),
        }
        false
    }

    /// Sends delayed messages as they become due, until none is left.
    async fn deliver_held(self) {
        while let Some((to, message)) = self.shared.lines.next().await {
            self.deliver(to, message);
        }
    }

    fn deliver(&self, to: NodeId, message: Outbound) -> bool {
        match message {
            Outbound::Frame(priority, frame) => return self.send_now(to, priority, frame),
            Outbound::Request { id, bytes } => self.request_now(to, id, bytes),
            Outbound::Answer { token, bytes } => {
                if self.commands.try_send(Command::Respond { token, bytes }).is_err() {
                    self.shared.tally.requests_dropped.one();
                }
            }
        }
        true
    }

    fn send_now(&self, to: NodeId, priority: Priority, frame: Arc<[u8]>) -> bool {
        let queue = self.shared.peers.queue(to).filter(|_| !self.shared.cuts.blocks_outbound(to));
        let Some(queue) = queue else {
            self.shared.tally.frames_dropped.one();
            return false;
        };
        let pushed = queue.push(priority, frame);
        self.shared.tally.frames_dropped.add(pushed.dropped);
        pushed.queued
    }

    /// Gossips `bytes`. The size limit is [`crate::MAX_GOSSIP_BYTES`] minus 8,448 bytes that receivers need for
    /// framing. A duplicate of a message seen in the last ten seconds is not sent.
    pub fn publish(&self, topic: Topic, bytes: Vec<u8>) {
        if bytes.len() > MAX_PAYLOAD_BYTES_SENT
            || self.commands.try_send(Command::Publish { topic, bytes }).is_err()
        {
            self.shared.tally.gossip_dropped.one();
        }
    }

    /// Forwards a gossip message that the node has validated. Does nothing if the message arrived more than a few
    /// seconds ago.
    pub fn pass_on(&self, token: GossipToken) {
        if self.commands.try_send(Command::PassOn(token)).is_err() {
            self.shared.tally.gossip_dropped.one();
        }
    }

    /// Counts a received gossip message that the node dropped for lack of capacity.
    pub fn count_dropped_gossip(&self) {
        self.shared.tally.gossip_dropped.one();
    }

    /// Sends a request of at most [`MAX_REQUEST_BYTES`] to a connected peer. Exactly one [`NetworkEvent::Response`]
    /// with `id` follows, even on failure.
    pub fn request(&self, to: NodeId, id: u64, bytes: Vec<u8>) {
        match self.shared.lines.apply(to, Outbound::Request { id, bytes }) {
            FaultOutcome::Unaffected(message) => self.deliver(to, message),
            outcome => self.on_fault_outcome(to, outcome),
        };
    }

    fn request_now(&self, to: NodeId, id: u64, bytes: Vec<u8>) {
        if self.shared.cuts.blocks_outbound(to) {
            return self.shared.fail_request(to, id, RequestError::NotConnected);
        }
        let fits = bytes.len() <= MAX_REQUEST_BYTES;
        if !fits || self.commands.try_send(Command::Request { to, id, bytes }).is_err() {
            self.shared.fail_request(to, id, RequestError::Refused);
        }
    }

    /// Sends a response of at most [`MAX_RESPONSE_BYTES`]. A larger response is dropped, which fails the request.
    pub fn respond(&self, token: ResponseToken, bytes: Vec<u8>) {
        if bytes.len() > MAX_RESPONSE_BYTES {
            return self.shared.tally.requests_dropped.one();
        }
        let to = token.to;
        match self.shared.lines.apply(to, Outbound::Answer { token, bytes }) {
            FaultOutcome::Unaffected(message) => self.deliver(to, message),
            outcome => self.on_fault_outcome(to, outcome),
        };
    }

    /// The connected peers, in the order of their ids.
    pub fn peers(&self) -> Vec<PeerInfo> {
        self.shared.peers.list()
    }

    /// The peers that this node dials without success, in the order of their ids.
    pub fn unreached(&self) -> Vec<Unreached> {
        self.shared.unreached.list()
    }

    /// The peers whose latest dial failed even though a node was running at the address. Either that node refused the
    /// connection, or it was not the expected peer.
    pub fn handshake_failures(&self) -> BTreeMap<NodeId, HandshakeFailure> {
        self.shared.handshakes.list()
    }

    /// Adds penalty points to a peer's score. At a threshold, the peer is disconnected and temporarily banned.
    pub fn report(&self, node: NodeId, fault: Misbehaviour) {
        self.command(Command::Report { node, fault });
    }

    /// Connects to a peer and stays connected. Updates the address if the peer is already known.
    ///
    /// # Errors
    /// [`NetworkError::NoKey`] if the peer's id is not an ed25519 public key.
    pub fn add_peer(&self, peer: PeerAddress) -> Result<(), NetworkError> {
        peer_of(peer.node).ok_or(NetworkError::NoKey(peer.node))?;
        self.command(Command::AddPeer(peer));
        Ok(())
    }

    /// Stops dialing a peer and closes the connections to it. The peer can still reconnect by dialing this node.
    pub fn remove_peer(&self, node: NodeId) {
        self.command(Command::RemovePeer(node));
    }

    /// Replaces [`NetworkConfig::validators`] and [`NetworkConfig::allowed`], such as at the start of an epoch. Peers
    /// that are no longer admitted are disconnected.
    ///
    /// # Errors
    /// [`NetworkError::NoKey`] if an id is not an ed25519 public key. Nothing changes in that case.
    pub fn set_members(&self, validators: &[NodeId], allowed: Option<&[NodeId]>) -> Result<(), NetworkError> {
        self.set_members_with_sources(validators, allowed, &[])
    }

    /// Like [`Network::set_members`], but also admits `sources`: peers outside the allowlist to which this node needs
    /// to send requests. Sources take no part in gossip or discovery. Requests from them are still delivered, so the
    /// caller must refuse those.
    ///
    /// # Errors
    /// As [`Network::set_members`].
    pub fn set_members_with_sources(
        &self,
        validators: &[NodeId],
        allowed: Option<&[NodeId]>,
        sources: &[NodeId],
    ) -> Result<(), NetworkError> {
        let me = peer_of(self.shared.me).ok_or(NetworkError::NoKey(self.shared.me))?;
        let members = members(&me, validators, allowed, sources)?;
        *self.shared.next_members.lock().unwrap_or_else(PoisonError::into_inner) = Some(members);
        // A full queue may drop this wake-up. That is harmless, because the commands already queued wake the task.
        self.commands.try_send(Command::Wake).ok();
        Ok(())
    }

    /// Adds `groups` to [`NetworkConfig::groups`], and replaces [`NetworkConfig::member_of`] with `member_of`. The node
    /// stays subscribed to the gossip of the groups that were added earlier.
    pub fn set_groups(&self, groups: Vec<GroupId>, member_of: Vec<GroupId>) {
        self.command(Command::SetGroups { groups, member_of });
    }

    /// Returns up to 64 recently seen peers that belong to another chain, according to the latest message that each
    /// sent in libp2p's identify protocol.
    pub fn other_chains(&self) -> Vec<OtherChain> {
        self.shared.others.list(std::time::Instant::now())
    }

    /// Injects a network partition. `cuts` gives the direction in which traffic with each peer is blocked, and replaces
    /// the setting of any earlier call.
    pub fn set_cuts(&self, cuts: BTreeMap<NodeId, Cut>) {
        let partitioned = |(node, cut): (&NodeId, &Cut)| (*cut == Cut::Both).then_some(*node);
        let partitioned = cuts.iter().filter_map(partitioned).collect();
        self.shared.cuts.set(cuts);
        self.command(Command::Partition(partitioned));
    }

    /// Injects faults into the links to these peers. Replaces all earlier link faults.
    pub fn set_lines(&self, lines: BTreeMap<NodeId, Line>) {
        self.shared.lines.set(lines);
    }

    /// The configured listen address, with port 0 resolved to the bound port.
    pub fn listen_address(&self) -> SocketAddr {
        self.shared.listen
    }

    /// This node's id.
    pub fn node(&self) -> NodeId {
        self.shared.me
    }

    /// The traffic and connection totals since startup.
    pub fn counters(&self) -> Counters {
        self.shared.tally.read()
    }

    /// Closes all connections and the listener, and waits for that to finish. The event receiver then closes.
    pub async fn shutdown(self) {
        let (done, ended) = oneshot::channel();
        // An error on either channel means that the network has already stopped.
        if self.commands.send(Command::Shutdown(done)).await.is_ok() {
            ended.await.ok();
        }
    }

    fn command(&self, command: Command) {
        if self.commands.try_send(command).is_err() {
            tracing::warn!("the network task has stopped, or its command queue is full");
        }
    }
}

impl Shared {
    pub(crate) fn take_next_members(&self) -> Option<Members> {
        self.next_members.lock().unwrap_or_else(PoisonError::into_inner).take()
    }

    /// Queues a connection or response event, using the reserved capacity because the node must not miss it.
    pub(crate) fn emit(&self, event: NetworkEvent) {
        if self.events.push_reserved(event).is_err() {
            self.tally.events_lost.one();
        }
    }

    pub(crate) fn fail_request(&self, from: NodeId, id: u64, error: RequestError) {
        self.tally.requests_failed.one();
        self.emit(NetworkEvent::Response { from, id, result: Err(error) });
    }
}
