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
//! peer with a bad score is disconnected and banned for a time. A permissioned network admits only validators, the
//! nodes in [`NetworkConfig::allowed`], and the extra peers passed as `sources` to
//! [`Network::set_members_with_sources`].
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

/// Maximum size of a received gossip message, in bytes. [`Network::publish`] has a lower limit for sending.
pub const MAX_GOSSIP_BYTES: usize = 256 << 10;
/// How long a request waits for its response.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// The number of characters to which a peer's self-reported agent version is truncated.
pub const MAX_VERSION_CHARS: usize = 64;

/// The settings for [`start`].
#[derive(Clone)]
pub struct NetworkConfig {
    /// The seed of this node's network identity, an ed25519 key. [`node_id`] gives its public half.
    pub identity_seed: [u8; 32],
    /// The listen address; `[::]` covers IPv4 too. Port 0 picks a free port: see [`Network::listen_address`].
    pub listen: SocketAddr,
    /// The peers to dial and stay connected to. An entry for this node is ignored.
    pub peers: Vec<PeerAddress>,
    /// The chain id. It is part of every protocol name, so nodes of different chains exchange no messages.
    pub chain: ChainId,
    /// All validators, including this node if it is a validator. They keep direct streams to each other.
    pub validators: Vec<NodeId>,
    /// The non-validators that may connect to a permissioned network. `None` admits any node.
    pub allowed: Option<Vec<NodeId>>,
    /// The groups whose gossip topics this node subscribes to.
    pub groups: Vec<GroupId>,
    /// The subset of `groups` in which this node is a member. A member gets sealed headers without gossip, so it
    /// subscribes to these groups' header topics only while a non-validator is connected and may need them forwarded.
    pub member_of: Vec<GroupId>,
    /// Resource limits.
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

/// Limits on queues, connections and traffic. The limits on send queues apply per peer.
#[derive(Clone, Debug, PartialEq)]
pub struct Limits {
    /// Maximum number of frames queued for a peer, per priority.
    pub queued_frames: usize,
    /// Maximum bytes of the frames queued for a peer, per priority.
    pub queued_bytes: usize,
    /// Maximum number of events queued for the node. Connection and response events have extra capacity.
    pub queued_events: usize,
    /// Maximum bytes of the events queued for the node.
    pub queued_event_bytes: usize,
    /// Maximum number of gossip messages queued for a peer.
    pub queued_gossip: usize,
    /// Maximum number of inbound connections that have not completed their handshake.
    pub pending_inbound: usize,
    /// Maximum number of pending inbound handshakes from one non-loopback address.
    pub pending_inbound_per_address: usize,
    /// Maximum number of inbound connections from non-validators. Validators are exempt.
    pub inbound: usize,
    /// Maximum number of inbound non-validator connections from one non-loopback IPv4 address or IPv6 /64.
    pub inbound_per_address: usize,
    /// Replaces `inbound_per_address` for a loopback address, which all nodes of a local test network share.
    pub inbound_loopback: usize,
    /// Maximum number of connections with one node. A further connection closes the oldest.
    pub connections_per_node: usize,
    /// Maximum number of requests in flight with one peer, in each direction.
    pub requests_per_peer: usize,
    /// Maximum number of outbound requests in flight, over all peers.
    pub requests: usize,
    /// Maximum total bytes of the responses in flight to non-validators. Further responses are dropped, so that a peer
    /// that never reads its responses cannot exhaust memory.
    pub answer_bytes: usize,
    /// Rate limit on the gossip and requests from one peer, in bytes per second. Excess messages are dropped, and count
    /// as misbehaviour unless the peer is a validator.
    pub peer_bytes_per_second: usize,
    /// How long a misbehaving non-validator is banned.
    pub ban: Duration,
    /// How long a misbehaving validator is banned.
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
    /// The listen address is in use, or does not belong to this machine.
    #[error("can't listen on {address}: {reason}")]
    Listen {
        /// The configured listen address.
        address: SocketAddr,
        /// The underlying error message.
        reason: String,
    },
    /// The id of a peer, validator or allowed node is not an ed25519 public key.
    #[error("{0} is not an ed25519 public key")]
    NoKey(NodeId),
    /// libp2p refused its configuration.
    #[error("libp2p did not start: {0}")]
    Libp2p(String),
}

/// The send priority of a frame, from highest to lowest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Priority {
    /// Consensus messages. When the queue is full the new frame is refused.
    Vote,
    /// Batches of transactions. When the queue is full the oldest frames are dropped.
    Batch,
    /// Catch-up traffic for a lagging peer. When the queue is full the oldest frames are dropped.
    Sync,
}

/// A gossip topic.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Topic {
    /// Transactions for a group.
    Transactions(GroupId),
    /// Headers of a group with their seals.
    SealedHeaders(GroupId),
}

/// An event that the network delivers to the node.
#[derive(Debug)]
pub enum NetworkEvent {
    /// The first connection with a peer is established. Between validators, frames can be sent from now on.
    Connected(NodeId),
    /// The last connection with a peer has closed. Frames queued for the peer are discarded.
    Disconnected(NodeId),
    /// A frame from a validator. At most [`MAX_FRAME_BYTES`].
    Frame {
        /// The sender.
        from: NodeId,
        /// The payload.
        bytes: Vec<u8>,
        /// The backpressure permit. Drop it after processing the frame, so that more can be read from the sender.
        room: LinkRoom,
    },
    /// A gossip message. At most [`MAX_GOSSIP_BYTES`].
    Gossip {
        /// The topic on which the message was published.
        topic: Topic,
        /// The peer that delivered the message. Gossip is anonymous, so the publisher is unknown.
        from: NodeId,
        /// The token for [`Network::pass_on`]. The message is not forwarded before that call.
        token: GossipToken,
        /// The payload.
        bytes: Vec<u8>,
    },
    /// A request from a peer. At most [`MAX_REQUEST_BYTES`].
    Request {
        /// The requesting peer.
        from: NodeId,
        /// The token for [`Network::respond`]. Dropping it refuses the request.
        token: ResponseToken,
        /// The payload.
        bytes: Vec<u8>,
    },
    /// The outcome of a [`Network::request`]. Each request has exactly one outcome.
    Response {
        /// The peer to which the request was sent.
        from: NodeId,
        /// The id given with the request.
        id: u64,
        /// The response, of at most [`MAX_RESPONSE_BYTES`], or the reason for the failure.
        result: Result<Vec<u8>, RequestError>,
    },
}

impl NetworkEvent {
    /// The size of the event's payload, in bytes.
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

/// Identifies a received gossip message that has not been forwarded yet.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct GossipToken {
    pub(crate) from: NodeId,
    pub(crate) id: Vec<u8>,
}

/// A handle for responding to one request, valid for [`REQUEST_TIMEOUT`].
#[derive(Debug)]
pub struct ResponseToken {
    pub(crate) to: NodeId,
    pub(crate) id: InboundRequestId,
    pub(crate) channel: ResponseChannel<Vec<u8>>,
}

impl ResponseToken {
    /// The peer that sent the request.
    pub fn asker(&self) -> NodeId {
        self.to
    }
}

/// Why a request has no response.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum RequestError {
    /// The peer is not connected.
    #[error("not connected")]
    NotConnected,
    /// This node has too many requests in flight, or the request exceeds [`MAX_REQUEST_BYTES`].
    #[error("too many requests in flight, or the request is too large")]
    Refused,
    /// No answer within [`REQUEST_TIMEOUT`].
    #[error("timed out")]
    Timeout,
    /// The peer declined the request or is overloaded, or the connection closed.
    #[error("the peer closed the request")]
    Closed,
}

/// A connected peer.
#[derive(Clone, PartialEq, Debug)]
pub struct PeerInfo {
    /// The peer's node id.
    pub node: NodeId,
    /// The remote address of the newest connection.
    pub address: SocketAddr,
    /// Whether the peer is a validator.
    pub validator: bool,
    /// Whether the newest connection was opened by the peer rather than by this node.
    pub inbound: bool,
    /// The round-trip time of the last answered ping.
    pub rtt: Option<Duration>,
    /// The peer's agent version, of at most [`MAX_VERSION_CHARS`] printable characters. Empty until it is received.
    pub version: String,
    /// Whether the peer has announced that it understands state sync requests.
    pub state_sync: bool,
    /// Whether the peer has announced that it understands requests to confirm a transaction's outcome: whether the
    /// transaction has expired, and the final versions of the keys that it read. Disk-space queries are also sent only
    /// to peers with this flag, because older releases penalize them.
    pub outcomes: bool,
    /// The newest protocol version that the peer supports, once it has identified itself.
    pub protocol: Option<u32>,
    /// The number of frames queued for the peer.
    pub queued_frames: usize,
    /// The bytes of the frames queued for the peer.
    pub queued_bytes: usize,
    /// The time since which the peer has been continuously connected.
    pub connected_since: SystemTime,
    /// The failure detector's phi, from 0 to [`MAX_SUSPICION`]. The probability that a live peer would leave pings
    /// unanswered for as long as this peer has is at most 10^-phi.
    pub suspicion: u32,
}

/// Derives the node id from an identity seed.
///
/// # Errors
/// [`NetworkError::Libp2p`] if libp2p rejects the seed, which does not happen in practice.
pub fn node_id(identity_seed: [u8; 32]) -> Result<NodeId, NetworkError> {
    let peer = network::identity(identity_seed)?.public().to_peer_id();
    address::node_of(&peer)
        .ok_or_else(|| NetworkError::Libp2p("the identity is not an ed25519 key".to_owned()))
}

/// Whether `node` is an ed25519 public key, as every node id must be.
pub fn is_node_id(node: NodeId) -> bool {
    address::peer_of(node).is_some()
}
