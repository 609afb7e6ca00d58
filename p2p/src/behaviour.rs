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

/// A connection without use is closed after this time.
const IDLE_TIMEOUT: Duration = Duration::from_secs(3600);
/// How long a connection may take to stand: a half-open one costs no more than this.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(4);
/// How often round trips are measured.
const PING_INTERVAL: Duration = Duration::from_secs(1);
/// The same in a large network, where pings between all pairs would be most of an idle node's work.
const LARGE_PING_INTERVAL: Duration = Duration::from_secs(10);
/// A ping that is unanswered for so long has failed. libp2p then tries another stream for ten seconds, and only when that fails too
/// is the connection closed: a peer may be busy.
const PING_TIMEOUT: Duration = Duration::from_secs(5);
/// A connection ends when the other machine acknowledges nothing for so long, or its node makes no room for what is sent. Otherwise
/// one with a full socket couldn't even be closed: its end would wait behind all else.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(15);
/// How long a gossip message that comes again is known. Each costs some 200 bytes until then, whoever brings it, and libp2p passes
/// none on that is older than half of this.
const GOSSIP_KNOWN_FOR: Duration = Duration::from_secs(10);
/// Streams on one connection, both directions: requests need at most twice their bound, everything else a dozen. A
/// peer that opens more loses the connection. With the default limits that is 96 streams, whose receive windows total
/// at most 32 MiB: see [`Yamux::new`].
const SPARE_STREAMS: usize = 32;

/// Everything that runs on a connection. Admission stands first: what it refuses, no other sees.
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

/// Refuses gossip on all topics but these. libp2p would keep it for some seconds and tell nobody of it: a stranger could fill the
/// memory unseen.
pub(crate) struct OwnTopics(TopicSet);

/// The topics of the hosted groups, which the swarm's task changes.
pub(crate) type TopicSet = Arc<RwLock<HashSet<TopicHash>>>;

impl DataTransform for OwnTopics {
    fn inbound_transform(&self, message: RawMessage) -> io::Result<Message> {
        // libp2p forwards the unused key field, with which a peer could pad a message beyond the next receiver's limit.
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

/// Who is who, in libp2p's names.
#[derive(Clone, Debug)]
pub(crate) struct Members {
    pub(crate) validators: BTreeSet<PeerId>,
    /// Whom this node keeps links with: the validators if it is one of them, else nobody.
    pub(crate) partners: BTreeSet<PeerId>,
    pub(crate) allowed: Option<BTreeSet<PeerId>>,
    /// The unlisted peers that may connect for requests only.
    pub(crate) sources: BTreeSet<PeerId>,
}

impl Members {
    /// Whether a peer may use all protocols that are not reserved for validators.
    pub(crate) fn lists(&self, peer: &PeerId) -> bool {
        self.validators.contains(peer) || self.allowed.as_ref().is_none_or(|allowed| allowed.contains(peer))
    }
}

/// A second name of the request protocol, by which a node announces that it understands state sync requests. The first
/// release penalizes the sender of a request that it does not know.
pub(crate) const STATE_SYNC: &str = "state-sync";
/// Like [`STATE_SYNC`], for the requests that confirm a transaction's expiry and versions.
pub(crate) const OUTCOMES: &str = "outcomes";
pub(crate) const KADEMLIA: &str = "kad";
/// With a number appended, it announces support for that protocol version.
pub(crate) const VERSION: &str = "version/";

/// The version of Witan's protocols in every protocol name.
pub(crate) fn protocol_name(chain: ChainId, protocol: &str) -> String {
    format!("/witan/1/{chain}/{protocol}")
}

/// What identify says this node speaks; a peer that says otherwise is on another chain.
pub(crate) fn chain_name(chain: ChainId) -> String {
    protocol_name(chain, "node")
}

/// The chain in what identify says that a node speaks; none if that is no version of the protocol known here.
pub(crate) fn chain_in(speaks: &str) -> Option<ChainId> {
    let chain = speaks.strip_prefix("/witan/1/")?.strip_suffix("/node")?;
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

/// A node's topics by their names on the wire.
pub(crate) fn topics(chain: ChainId, groups: &[GroupId]) -> BTreeMap<TopicHash, Topic> {
    let both = groups.iter().flat_map(|group| [Topic::Transactions(*group), Topic::SealedHeaders(*group)]);
    both.map(|topic| (topic_name(chain, topic).hash(), topic)).collect()
}

/// The topics that bring this node no news.
pub(crate) fn own_headers(config: &NetworkConfig) -> impl Iterator<Item = Topic> {
    config.member_of.iter().map(|group| Topic::SealedHeaders(*group))
}

/// A swarm that listens, and where.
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

/// libp2p fixes the interval at startup.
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
        // No peer uses them, and a few hundred exceed the 4 KiB that a receiver accepts.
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
        .duplicate_cache_time(GOSSIP_KNOWN_FOR)
        .build()
        .map_err(libp2p_error)?;
    let topics = topics(config.chain, &config.groups);
    // Peers announce a subscription only once, so those to a group that this node may host later must be kept too.
    let all_groups: Vec<GroupId> =
        (0..).map(GroupId).take(MAX_GROUP_IDS).chain(config.groups.iter().copied()).collect();
    let filter = WhitelistSubscriptionFilter(self::topics(config.chain, &all_groups).into_keys().collect());
    let own = OwnTopics(Arc::clone(own_topics));
    let anonymous = MessageAuthenticity::Anonymous;
    let mut gossip = Gossip::new_with_subscription_filter_and_transform(anonymous, settings, filter, own)
        .map_err(libp2p_error)?;
    let is_news = |topic: &&Topic| !own_headers(config).any(|own| own == **topic);
    for topic in topics.values().filter(is_news) {
        gossip.subscribe(&topic_name(config.chain, *topic)).map_err(libp2p_error)?;
    }
    Ok(gossip)
}

/// The same bytes on the same topic are the same message, whoever says them.
fn content_id(message: &Message) -> MessageId {
    MessageId::from(sha256(&[message.topic.as_str().as_bytes(), &[0], &message.data]).0.to_vec())
}

pub(crate) fn libp2p_error(error: impl std::fmt::Display) -> NetworkError {
    NetworkError::Libp2p(error.to_string())
}

#[cfg(test)]
mod tests;
