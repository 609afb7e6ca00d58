//! The peer-to-peer network: libp2p over TCP, with Noise and yamux.
//!
//! The crate carries opaque bytes and knows nothing of blocks, transactions or votes. [`start`] takes a
//! [`NetworkConfig`] and returns a [`Network`] handle and a receiver of [`NetworkEvent`]s. Peers are authenticated by
//! their ed25519 node ids. Protocol names include the chain id, so nodes of different chains exchange no messages.
//!
//! # Delivery guarantees
//!
//! - **Frames** ([`Network::send`]) travel between validators, on one long-lived stream in each direction. Votes go
//!   before batches, and batches before sync traffic ([`Priority`]). Order is preserved within a priority, and writes
//!   are coalesced. A frame is lost only when a queue is full or a connection breaks.
//! - **Gossip** ([`Network::publish`]) goes to all subscribers of a group's [`Topic`]. It is unsigned and lossy, and
//!   serves only to reduce latency. A message is forwarded only after the node has validated it and called
//!   [`Network::pass_on`].
//! - **Requests** ([`Network::request`]) go to one connected peer. Each ends in exactly one response or failure.
//!
//! # Limits and misbehaving peers
//!
//! A Byzantine peer can cost at most its own connection, a bounded amount of memory and a ban. Every bound is a
//! constant of this crate or a field of [`Limits`]. The node reports invalid messages with [`Network::report`], and a
//! peer with a bad score is disconnected and banned for a time. A permissioned network admits only validators and the
//! nodes in [`NetworkConfig::allowed`], and the sources of [`Network::set_members_with_sources`].
//!
//! When the node reads events too slowly, validator streams apply backpressure, while incoming gossip and requests are
//! dropped.
//!
//! # Where to start
//!
//! Read `network.rs` for the handle, then `swarm.rs` for the task that drives libp2p and `stream.rs` for the validator
//! queues. `admission.rs` and `score.rs` decide which peers may connect. [`Cut`] and [`Line`] inject partitions and
//! unreliable links for fault testing.

mod address;
mod admission;
mod behaviour;
mod codec;
mod counters;
mod cuts;
mod dial;
mod discovery;
mod events;
mod foreign_chains;
mod gossip_limits;
mod handshakes;
mod line_faults;
mod link;
mod listed_only;
mod listen;
mod muxer;
mod network;
mod pacer;
mod peers;
mod resolver;
mod score;
mod stream;
mod suspicion;
mod swarm;
mod unreached;

pub use address::{MAX_HOST_BYTES, ParseAddressError, PeerAddress};
pub use codec::{MAX_FRAME_BYTES, MAX_REQUEST_BYTES, MAX_RESPONSE_BYTES};
pub use counters::Counters;
pub use cuts::Cut;
pub use discovery::DiscoveryConfig;
pub use foreign_chains::OtherChain;
pub use handshakes::HandshakeFailure;
pub use line_faults::Line;
pub use network::{Network, start, start_discovering};
pub use score::Misbehaviour;
pub use stream::LinkRoom;
pub use suspicion::MAX_SUSPICION;
pub use unreached::Unreached;

use libp2p::request_response::{InboundRequestId, ResponseChannel};
use std::net::SocketAddr;
use std::time::{Duration, SystemTime};
use witan_types::{ChainId, GroupId, NodeId};

/// The most bytes of one received gossip message. See [`Network::publish`] for what is sent.
pub const MAX_GOSSIP_BYTES: usize = 256 << 10;
/// How long a request waits for its response.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// The longest agent version kept of what a peer says of itself, in characters.
pub const MAX_VERSION_CHARS: usize = 64;

/// What a network is started with.
#[derive(Clone)]
pub struct NetworkConfig {
    /// The seed of this node's network identity, an ed25519 key. [`node_id`] gives its public half.
    pub identity_seed: [u8; 32],
    /// Where to listen; `[::]` covers IPv4 too. Port 0 takes a free one; [`Network::listen_address`] says which.
    pub listen: SocketAddr,
    /// Whom to stay connected to. This node itself among them is ignored.
    pub peers: Vec<PeerAddress>,
    /// The chain. Part of every protocol name: nodes of two chains don't talk.
    pub chain: ChainId,
    /// Who keeps direct streams with each other, this node included if it is a validator.
    pub validators: Vec<NodeId>,
    /// In a permissioned network, who may connect besides the validators; `None` lets anyone.
    pub allowed: Option<Vec<NodeId>>,
    /// Whose gossip to join.
    pub groups: Vec<GroupId>,
    /// Of these, the groups that this node is a member of. Their sealed headers are no news to it: it takes part in that gossip only
    /// while a node is connected that is no validator, to pass them on.
    pub member_of: Vec<GroupId>,
    /// Bounds.
    pub limits: Limits,
}

impl std::fmt::Debug for NetworkConfig {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("NetworkConfig")
            .field("listen", &self.listen)
            .field("chain", &self.chain)
            .finish_non_exhaustive()
    }
}

/// The bounds a network keeps. Those on a node's own queues are for each peer.
#[derive(Clone, Debug, PartialEq)]
pub struct Limits {
    /// Frames that wait to be written to a peer, for each priority.
    pub queued_frames: usize,
    /// Bytes of the frames that wait to be written to a peer, for each priority.
    pub queued_bytes: usize,
    /// Events that wait for the node, connections and responses apart.
    pub queued_events: usize,
    /// Bytes of the events that wait for the node.
    pub queued_event_bytes: usize,
    /// Messages of gossip that wait to be written to a peer.
    pub queued_gossip: usize,
    /// Connections accepted and not through their handshake yet.
    pub pending_inbound: usize,
    /// The same from one address that is not loopback.
    pub pending_inbound_per_address: usize,
    /// Inbound connections of nodes that are no validators. Validators always have room.
    pub inbound: usize,
    /// The same from one address that is not loopback, or from one network of 2^64 addresses of IPv6.
    pub inbound_per_address: usize,
    /// The same from the loopback address, where a whole test network lives.
    pub inbound_loopback: usize,
    /// Connections with one node. One more closes the oldest.
    pub connections_per_node: usize,
    /// Requests under way with one peer, inbound and outbound each.
    pub requests_per_peer: usize,
    /// Requests of this node under way.
    pub requests: usize,
    /// Bytes of answers on their way to nodes that are no validators. What is over is not sent: who asks and does not read must not
    /// fill the memory here.
    pub answer_bytes: usize,
    /// Bytes of gossip and requests a second that a peer may have delivered here. What is over is dropped, and
    /// counts against the peer.
    pub peer_bytes_per_second: usize,
    /// How long a peer with a bad score is refused.
    pub ban: Duration,
    /// How long a validator with a bad score is refused.
    pub validator_ban: Duration,
}

impl Default for Limits {
    fn default() -> Limits {
        Limits {
            queued_frames: 8192,
            queued_bytes: 32 << 20,
            queued_events: 4096,
            queued_event_bytes: 64 << 20,
            queued_gossip: 512,
            pending_inbound: 256,
            pending_inbound_per_address: 32,
            inbound: 128,
            inbound_per_address: 16,
            inbound_loopback: 128,
            connections_per_node: 4,
            requests_per_peer: 32,
            requests: 512,
            answer_bytes: 64 << 20,
            peer_bytes_per_second: 16 << 20,
            ban: Duration::from_secs(60),
            validator_ban: Duration::from_secs(5),
        }
    }
}

/// Why a network did not start.
#[derive(Debug, thiserror::Error)]
pub enum NetworkError {
    /// The address to listen on is taken, or is none of this machine's.
    #[error("can't listen on {address}: {reason}")]
    Listen {
        /// The address asked for.
        address: SocketAddr,
        /// What the system says.
        reason: String,
    },
    /// A peer, validator or allowed node whose id is no ed25519 public key.
    #[error("{0} is not an ed25519 public key")]
    NoKey(NodeId),
    /// libp2p refused its configuration.
    #[error("libp2p did not start: {0}")]
    Libp2p(String),
}

/// What a frame carries, and so how urgent it is.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Priority {
    /// Consensus messages. When the queue is full the new frame is refused.
    Vote,
    /// Batches of transactions. When the queue is full the oldest frame makes room.
    Batch,
    /// Help for a peer that is behind. When the queue is full the oldest frame makes room.
    Sync,
}

/// What gossip is about.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Topic {
    /// Transactions for a group.
    Transactions(GroupId),
    /// Headers of a group with their seals.
    SealedHeaders(GroupId),
}

/// What the network tells the node.
#[derive(Debug)]
pub enum NetworkEvent {
    /// A first connection with this node stands. If both are validators, frames sent from now on are queued.
    Connected(NodeId),
    /// The last connection with this node is gone, and with it what was queued for it.
    Disconnected(NodeId),
    /// A frame from a validator. At most [`MAX_FRAME_BYTES`].
    Frame {
        /// Who sent it.
        from: NodeId,
        /// What it sent.
        bytes: Vec<u8>,
        /// Dropping it lets more come from there.
        room: LinkRoom,
    },
    /// A gossip message. At most [`MAX_GOSSIP_BYTES`].
    Gossip {
        /// About what.
        topic: Topic,
        /// Who passed it on: not its author, whom nothing names.
        from: NodeId,
        /// What [`Network::pass_on`] takes. Nobody else hears it from here before that.
        token: GossipToken,
        /// What it says.
        bytes: Vec<u8>,
    },
    /// A peer asks something. At most [`MAX_REQUEST_BYTES`].
    Request {
        /// Who asks.
        from: NodeId,
        /// What [`Network::respond`] takes. Dropping it refuses the request.
        token: ResponseToken,
        /// What is asked.
        bytes: Vec<u8>,
    },
    /// The one outcome of a [`Network::request`].
    Response {
        /// Who was asked.
        from: NodeId,
        /// The id given with the request.
        id: u64,
        /// The answer, at most [`MAX_RESPONSE_BYTES`], or why there is none.
        result: Result<Vec<u8>, RequestError>,
    },
}

impl NetworkEvent {
    /// Bytes that it brings.
    pub fn size(&self) -> usize {
        match self {
            NetworkEvent::Connected(_) | NetworkEvent::Disconnected(_) => 0,
            NetworkEvent::Frame { bytes, .. }
            | NetworkEvent::Gossip { bytes, .. }
            | NetworkEvent::Request { bytes, .. } => bytes.len(),
            NetworkEvent::Response { result, .. } => result.as_ref().map_or(0, Vec::len),
        }
    }
}

/// Names a gossip message that was heard and not passed on yet.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct GossipToken {
    pub(crate) from: NodeId,
    pub(crate) id: Vec<u8>,
}

/// The right to answer one request, within [`REQUEST_TIMEOUT`].
#[derive(Debug)]
pub struct ResponseToken {
    pub(crate) to: NodeId,
    pub(crate) id: InboundRequestId,
    pub(crate) channel: ResponseChannel<Vec<u8>>,
}

impl ResponseToken {
    /// Who asked.
    pub fn asker(&self) -> NodeId {
        self.to
    }
}

/// Why a request has no response.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum RequestError {
    /// No connection with that node.
    #[error("not connected")]
    NotConnected,
    /// Too many requests are under way here, or the request is over [`MAX_REQUEST_BYTES`].
    #[error("too many requests in flight, or the request is too large")]
    Refused,
    /// No answer within [`REQUEST_TIMEOUT`].
    #[error("timed out")]
    Timeout,
    /// The peer, or the connection, ended the request: it won't answer this, or it is overloaded.
    #[error("the peer closed the request")]
    Closed,
}

/// A connected peer.
#[derive(Clone, PartialEq, Debug)]
pub struct PeerInfo {
    /// Who.
    pub node: NodeId,
    /// The other end of the newest connection.
    pub address: SocketAddr,
    /// Whether it is a validator.
    pub validator: bool,
    /// Whether it dialed us, in the newest connection.
    pub inbound: bool,
    /// How long the last round trip took.
    pub rtt: Option<Duration>,
    /// What it says it runs, at most [`MAX_VERSION_CHARS`] printable characters; empty until it says so.
    pub version: String,
    /// Whether it has announced that it understands state sync requests.
    pub state_sync: bool,
    /// Whether it has announced that it can confirm a transaction's expiry and versions.
    pub outcomes: bool,
    /// The newest protocol version that it supports, once it has identified itself.
    pub protocol: Option<u32>,
    /// Frames that wait to be written to it.
    pub queued_frames: usize,
    /// Bytes of those frames.
    pub queued_bytes: usize,
    /// Since when it is connected.
    pub connected_since: SystemTime,
    /// The failure detector's phi, from 0 to [`MAX_SUSPICION`]: a live peer leaves pings unanswered for this long with a
    /// probability of at most 10^-phi.
    pub suspicion: u32,
}

/// The network identity of a seed.
///
/// # Errors
/// None for any seed in practice: [`NetworkError::Libp2p`] passes on what libp2p's constructor may say.
pub fn node_id(identity_seed: [u8; 32]) -> Result<NodeId, NetworkError> {
    let peer = network::identity(identity_seed)?.public().to_peer_id();
    address::node_of(&peer)
        .ok_or_else(|| NetworkError::Libp2p("the identity is not an ed25519 key".to_owned()))
}

/// Whether an ID is an ed25519 public key, as that of every node is.
pub fn is_node_id(node: NodeId) -> bool {
    address::peer_of(node).is_some()
}
