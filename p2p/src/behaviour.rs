//! The libp2p behaviours a node runs, and the swarm that runs them.

use crate::address::multiaddr_of;
use crate::codec::BytesCodec;
use crate::discovery::{self, Kademlia};
use crate::gossip_limits::{MAX_BUFFERED_BYTES, MAX_CONTROL_BYTES_ACCEPTED, MAX_IDS_SENT};
use crate::listed_only::ListedOnly;
use crate::listen::{free_address, listeners};
use crate::muxer::Yamux;
use crate::{Limits, MAX_GOSSIP_BYTES, NetworkConfig, NetworkError, REQUEST_TIMEOUT, Topic, admission, link};
use libp2p::core::Transport as _;
use libp2p::core::muxing::StreamMuxerBox;
use libp2p::core::transport::Boxed;
use libp2p::core::upgrade::Version;
use libp2p::gossipsub::{
    self, DataTransform, IdentTopic, IdentityTransform, Message, MessageAuthenticity, MessageId, RawMessage,
    TopicHash, ValidationMode, WhitelistSubscriptionFilter,
};
use libp2p::identity::Keypair;
use libp2p::request_response::{self, ProtocolSupport};
use libp2p::swarm::NetworkBehaviour;
use libp2p::swarm::behaviour::toggle::Toggle;
use libp2p::{PeerId, StreamProtocol, Swarm, SwarmBuilder, identify, noise, ping, tcp};
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, RwLock};
use std::time::Duration;
use witan_types::committee::LARGE_GROUP;
use witan_types::genesis::MAX_GROUP_IDS;
use witan_types::{ChainId, GroupId, NEWEST_PROTOCOL, sha256};

/// An idle connection is closed after this time.
const IDLE_TIMEOUT: Duration = Duration::from_secs(3600);
/// Time limit for establishing a connection, which bounds how long a half-open connection holds resources.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(4);
/// The interval between pings, which measure the round-trip time.
const PING_INTERVAL: Duration = Duration::from_secs(1);
/// The ping interval in a large network, where pings between all pairs would be most of an idle node's work.
const LARGE_PING_INTERVAL: Duration = Duration::from_secs(10);
/// Time limit for a ping. After a failure, libp2p tries another stream for ten seconds. The connection is closed only
/// if that fails too, because the peer may just be busy.
const PING_TIMEOUT: Duration = Duration::from_secs(5);
/// `TCP_USER_TIMEOUT`: a connection fails if sent data stays unacknowledged, or the peer's receive window stays closed,
/// for this long. Otherwise a full send buffer would block even closing the connection.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(15);
/// How long gossip message ids are cached to detect duplicates. Each costs about 200 bytes, and any peer can add
/// entries. libp2p forwards no message that is older than half of this time.
const DUPLICATE_CACHE_TIME: Duration = Duration::from_secs(10);
/// Streams allowed per connection for non-request protocols, which need about a dozen. The connection's limit is
/// `2 * requests_per_peer + SPARE_STREAMS`, counting both directions, and a peer that exceeds it loses the connection.
/// The default limit is 96 streams, whose receive windows total at most 32 MiB: see [`Yamux::new`].
const SPARE_STREAMS: usize = 32;

/// All protocols of a node. `admission` must come first, so that no other behaviour sees a refused connection.
#[derive(NetworkBehaviour)]
pub(crate) struct Behaviour {
    pub(crate) admission: admission::Behaviour,
    pub(crate) link: link::Behaviour,
    pub(crate) gossip: ListedOnly<Gossip>,
    pub(crate) requests: Requests,
    pub(crate) identify: identify::Behaviour,
    pub(crate) ping: ping::Behaviour,
    pub(crate) kademlia: ListedOnly<Toggle<Kademlia>>,
}

pub(crate) type Gossip = gossipsub::Behaviour<OwnTopics, WhitelistSubscriptionFilter>;
pub(crate) type Requests = request_response::Behaviour<BytesCodec>;

/// Rejects gossip on topics that this node has not joined. libp2p would cache such messages for a few seconds without
/// emitting an event, so any peer could exhaust memory unnoticed.
pub(crate) struct OwnTopics(TopicSet);

/// The topics of the hosted groups. The swarm task updates the set.
pub(crate) type TopicSet = Arc<RwLock<HashSet<TopicHash>>>;

impl DataTransform for OwnTopics {
    fn inbound_transform(&self, message: RawMessage) -> io::Result<Message> {
        // Witan does not use the `key` field, but libp2p forwards it. A peer could fill that field so that the
        // forwarded message exceeds the next receiver's size limit, so reject any message that has a key.
        let is_oversized = message.key.is_some() || message.data.len() > MAX_GOSSIP_BYTES;
        if is_oversized || !self.0.read().is_ok_and(|own| own.contains(&message.topic)) {
            return Err(io::ErrorKind::InvalidData.into());
        }
        IdentityTransform.inbound_transform(message)
    }

    fn outbound_transform(&self, topic: &TopicHash, data: Vec<u8>) -> io::Result<Vec<u8>> {
        IdentityTransform.outbound_transform(topic, data)
    }
}

/// The roles of the network's nodes, by libp2p peer id.
#[derive(Clone, Debug)]
pub(crate) struct Members {
    pub(crate) validators: BTreeSet<PeerId>,
    /// The peers to which this node keeps direct streams. On a validator these are all other validators. On any other
    /// node the set is empty.
    pub(crate) partners: BTreeSet<PeerId>,
    pub(crate) allowed: Option<BTreeSet<PeerId>>,
    /// Peers that are not on the allowlist but may still connect. They may only exchange requests and responses.
    pub(crate) sources: BTreeSet<PeerId>,
}

impl Members {
    /// Whether a peer may use all protocols that are not reserved for validators.
    pub(crate) fn lists(&self, peer: &PeerId) -> bool {
        self.validators.contains(peer) || self.allowed.as_ref().is_none_or(|allowed| allowed.contains(peer))
    }
}

/// A second name for the request protocol. A node advertises this name to show that it understands state sync requests.
/// Never send those requests to a node that does not advertise it, because Witan 0.1.0 penalizes the sender of an
/// unknown request.
pub(crate) const STATE_SYNC: &str = "state-sync";
/// Another name for the request protocol, like [`STATE_SYNC`]. A node advertises this name to show that it understands
/// the requests that confirm a transaction's outcome, such as whether the transaction has expired, and disk-space
/// queries.
pub(crate) const OUTCOMES: &str = "outcomes";
pub(crate) const KADEMLIA: &str = "kad";
/// Prefix of the protocol name by which a node announces its newest supported protocol version.
pub(crate) const VERSION: &str = "version/";

/// The wire name of a protocol or topic, which includes the wire format's version and the chain id.
pub(crate) fn protocol_name(chain: ChainId, protocol: &str) -> String {
    format!("/witan/1/{chain}/{protocol}")
}

/// The `protocol_version` that this node sends in libp2p's identify protocol. A peer that sends a different value is
/// treated as belonging to another chain.
pub(crate) fn chain_name(chain: ChainId) -> String {
    protocol_name(chain, "node")
}

/// Parses the chain id from a peer's identify `protocol_version`. `None` if the format or version is unknown.
pub(crate) fn parse_chain(protocol_version: &str) -> Option<ChainId> {
    let chain = protocol_version.strip_prefix("/witan/1/")?.strip_suffix("/node")?;
    chain.parse().ok()
}

fn stream_protocol(chain: ChainId, protocol: &str) -> Result<StreamProtocol, NetworkError> {
    StreamProtocol::try_from_owned(protocol_name(chain, protocol)).map_err(libp2p_error)
}

pub(crate) fn topic_name(chain: ChainId, topic: Topic) -> IdentTopic {
    IdentTopic::new(match topic {
        Topic::Transactions(group) => protocol_name(chain, &format!("transactions/{group}")),
        Topic::SealedHeaders(group) => protocol_name(chain, &format!("sealed-headers/{group}")),
    })
}

/// The gossip topics of `groups`, keyed by their wire names.
pub(crate) fn topics(chain: ChainId, groups: &[GroupId]) -> BTreeMap<TopicHash, Topic> {
    let both = groups.iter().flat_map(|group| [Topic::Transactions(*group), Topic::SealedHeaders(*group)]);
    both.map(|topic| (topic_name(chain, topic).hash(), topic)).collect()
}

/// The sealed-header topics of the groups in which this node is a member. It gets those headers without gossip.
pub(crate) fn own_headers(config: &NetworkConfig) -> impl Iterator<Item = Topic> {
    config.member_of.iter().map(|group| Topic::SealedHeaders(*group))
}

/// Builds the swarm and starts listening. Also returns the bound address.
pub(crate) fn listening_swarm(
    config: &NetworkConfig,
    keypair: Keypair,
    members: &Members,
    own_topics: &TopicSet,
    discovers: bool,
) -> Result<(Swarm<Behaviour>, SocketAddr), NetworkError> {
    let mut behaviour = behaviour(config, &keypair, members, own_topics)?;
    if discovers {
        let protocol = stream_protocol(config.chain, KADEMLIA)?;
        *behaviour.kademlia = Some(discovery::kademlia(keypair.public().to_peer_id(), protocol)).into();
        behaviour.admission.restrict_dials();
    }
    let streams = config.limits.requests_per_peer.saturating_mul(2).saturating_add(SPARE_STREAMS);
    let transport = transport(&keypair, streams)?;
    let mut swarm = SwarmBuilder::with_existing_identity(keypair)
        .with_tokio()
        .with_other_transport(|_| transport)
        .map_err(libp2p_error)?
        .with_behaviour(|_| behaviour)
        .map_err(libp2p_error)?
        .with_swarm_config(|swarm| swarm.with_idle_connection_timeout(IDLE_TIMEOUT))
        .with_connection_timeout(HANDSHAKE_TIMEOUT)
        .build();
    let refused = |reason: String| NetworkError::Listen { address: config.listen, reason };
    let address = free_address(config.listen).map_err(|reason| refused(reason.to_string()))?;
    for listener in listeners(address) {
        swarm.listen_on(multiaddr_of(listener)).map_err(|reason| refused(reason.to_string()))?;
    }
    Ok((swarm, address))
}

/// The ping interval for the initial number of validators. libp2p cannot change the interval after startup.
pub(crate) fn ping_interval(config: &NetworkConfig) -> Duration {
    if config.validators.len() >= LARGE_GROUP { LARGE_PING_INTERVAL } else { PING_INTERVAL }
}

/// TCP with Noise and yamux.
fn transport(keypair: &Keypair, streams: usize) -> Result<Boxed<(PeerId, StreamMuxerBox)>, NetworkError> {
    Ok(tcp::tokio::Transport::new(tcp::Config::default().nodelay(true))
        .map(|stream, _| {
            #[cfg(target_os = "linux")]
            if let Err(error) = socket2::SockRef::from(&stream.0).set_tcp_user_timeout(Some(DELIVERY_TIMEOUT))
            {
                tracing::debug!(%error, "could not set TCP_USER_TIMEOUT; the system default applies");
            }
            stream
        })
        .upgrade(Version::V1Lazy)
        .authenticate(noise::Config::new(keypair).map_err(libp2p_error)?)
        .multiplex(Yamux::new(streams))
        .boxed())
}

fn behaviour(
    config: &NetworkConfig,
    keypair: &Keypair,
    members: &Members,
    own_topics: &TopicSet,
) -> Result<Behaviour, NetworkError> {
    let Members { validators, partners, allowed, .. } = members.clone();
    let chain = config.chain;
    let about = identify::Config::new(chain_name(chain), keypair.public())
        .with_agent_version(format!("witan/{}", env!("CARGO_PKG_VERSION")))
        // No peer uses the listen addresses, and a few hundred would exceed the 4 KiB that a receiver accepts.
        .with_hide_listen_addrs(true)
        .with_cache_size(0);
    let requests = request_response::Config::default()
        .with_request_timeout(REQUEST_TIMEOUT)
        .with_max_concurrent_streams(config.limits.requests_per_peer.saturating_mul(2));
    let protocols = [
        (stream_protocol(chain, "request")?, ProtocolSupport::Full),
        (stream_protocol(chain, STATE_SYNC)?, ProtocolSupport::Inbound),
        (stream_protocol(chain, OUTCOMES)?, ProtocolSupport::Inbound),
        (stream_protocol(chain, &format!("{VERSION}{NEWEST_PROTOCOL}"))?, ProtocolSupport::Inbound),
    ];
    Ok(Behaviour {
        admission: admission::Behaviour::new(config.limits.clone(), validators, allowed),
        link: link::Behaviour::new(stream_protocol(chain, "link")?, partners),
        gossip: ListedOnly::new(gossip(config, own_topics)?, members),
        requests: Requests::new(protocols, requests),
        identify: identify::Behaviour::new(about),
        ping: ping::Behaviour::new(
            ping::Config::new().with_interval(ping_interval(config)).with_timeout(PING_TIMEOUT),
        ),
        kademlia: ListedOnly::new(Toggle::from(None), members).paced(discovery::MESSAGE_INTERVAL),
    })
}

fn gossip(config: &NetworkConfig, own_topics: &TopicSet) -> Result<Gossip, NetworkError> {
    let Limits { queued_gossip, .. } = config.limits;
    let settings = gossipsub::ConfigBuilder::default()
        .validation_mode(ValidationMode::Anonymous)
        .message_id_fn(content_id)
        .validate_messages()
        .max_transmit_size(MAX_BUFFERED_BYTES)
        .max_control_messages_sent(MAX_IDS_SENT)
        .max_control_message_size(MAX_CONTROL_BYTES_ACCEPTED)
        .connection_handler_queue_len(queued_gossip)
        .duplicate_cache_time(DUPLICATE_CACHE_TIME)
        .build()
        .map_err(libp2p_error)?;
    let topics = topics(config.chain, &config.groups);
    // Peers announce a subscription only once, so also track subscriptions to groups that this node may host later.
    let all_groups: Vec<GroupId> =
        (0..).map(GroupId).take(MAX_GROUP_IDS).chain(config.groups.iter().copied()).collect();
    let filter = WhitelistSubscriptionFilter(self::topics(config.chain, &all_groups).into_keys().collect());
    let own = OwnTopics(Arc::clone(own_topics));
    let anonymous = MessageAuthenticity::Anonymous;
    let mut gossip = Gossip::new_with_subscription_filter_and_transform(anonymous, settings, filter, own)
        .map_err(libp2p_error)?;
    let is_needed = |topic: &&Topic| !own_headers(config).any(|own| own == **topic);
    for topic in topics.values().filter(is_needed) {
        gossip.subscribe(&topic_name(config.chain, *topic)).map_err(libp2p_error)?;
    }
    Ok(gossip)
}

/// Identifies a gossip message by topic and payload, so that duplicates are detected regardless of the publisher.
fn content_id(message: &Message) -> MessageId {
    MessageId::from(sha256(&[message.topic.as_str().as_bytes(), &[0], &message.data]).0.to_vec())
}

pub(crate) fn libp2p_error(error: impl std::fmt::Display) -> NetworkError {
    NetworkError::Libp2p(error.to_string())
}

#[cfg(test)]
mod tests;
