//! Discovery of validators. Each signs its own address, and Kademlia stores and finds those records.
//!
//! Kademlia queries only connected peers, and only a validator's newest signed address is ever dialed, so
//! non-validators can neither direct this node's dials nor grow its address book. See
//! docs/decisions/0059-validators-sign-their-addresses.md.

mod book;
mod record;

use crate::address::{PeerAddress, multiaddr_of, peer_of, socket_of};
use crate::behaviour::Members;
use book::AddressBook;
use libp2p::identity::Keypair;
use libp2p::kad::store::{MemoryStore, MemoryStoreConfig, RecordStore as _};
use libp2p::kad::{self, GetRecordOk, InboundRequest, QueryResult, Record, RecordKey};
use libp2p::{Multiaddr, PeerId, StreamProtocol};
use record::{SignedAddress, unix_ms};
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;
use tokio::time::Instant;
use witan_types::{ChainId, NodeId};

/// The interval between rounds of lookups for validators that are not connected.
const LOOKUP_INTERVAL: Duration = Duration::from_secs(1);
/// The maximum number of concurrent Kademlia queries. Queries open streams, and a connection allows only a limited
/// number of streams.
const MAX_LOOKUPS: usize = 8;
/// The interval at which a validator signs its address again, as a heartbeat for nodes that cannot reach it.
const RENEWAL_MS: u64 = 5_000;
/// A record younger than this counts as evidence that its author is running.
const FRESH_MS: u64 = 3 * RENEWAL_MS;
/// The assumed bound on the difference between two validators' clocks.
const CLOCK_SKEW_MS: u64 = 1_000;
/// The minimum interval between two Kademlia put requests from one validator. A request that arrives sooner is dropped
/// before its signature is checked.
const PUT_INTERVAL: Duration = Duration::from_millis(100);
/// The minimum interval between processing two Kademlia messages from a non-validator. It is short enough for this node
/// and the peer to each run [`MAX_LOOKUPS`] lookups per [`LOOKUP_INTERVAL`].
pub(crate) const MESSAGE_INTERVAL: Duration = Duration::from_millis(40);
const QUERY_TIMEOUT: Duration = Duration::from_secs(5);

pub(crate) type Kademlia = kad::Behaviour<MemoryStore>;

/// The settings of peer discovery, for [`crate::start_discovering`].
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct DiscoveryConfig {
    /// The host and port at which others reach this node. The default is the listen address or, if that is a wildcard,
    /// the IP address that peers observe.
    pub advertise: Option<(String, u16)>,
    /// The file that keeps the discovered addresses across restarts.
    pub address_book: Option<PathBuf>,
}

pub(crate) fn kademlia(me: PeerId, protocol: StreamProtocol) -> Kademlia {
    let mut config = kad::Config::new(protocol);
    config
        .set_query_timeout(QUERY_TIMEOUT)
        .set_record_filtering(kad::StoreInserts::FilterBoth)
        .set_kbucket_inserts(kad::BucketInserts::Manual)
        .set_caching(kad::Caching::Disabled)
        .set_record_ttl(None)
        .set_replication_interval(None)
        .set_publication_interval(None)
        .set_provider_publication_interval(None)
        .set_periodic_bootstrap_interval(None);
    let mut kademlia =
        Kademlia::with_config(me, MemoryStore::with_config(me, MemoryStoreConfig::default()), config);
    kademlia.set_mode(Some(kad::Mode::Server));
    kademlia
}

fn key_of(node: NodeId) -> RecordKey {
    RecordKey::new(node.0.as_bytes())
}

/// The discovery state of one node. Its methods return the addresses that the caller should dial.
pub(crate) struct Discovery {
    me: NodeId,
    keypair: Keypair,
    chain: ChainId,
    listen: SocketAddr,
    advertise: Option<(String, u16)>,
    /// This node's IP address, as its first neighbour saw it.
    observed: Option<IpAddr>,
    book: AddressBook,
    validators: BTreeSet<NodeId>,
    /// The connected peers that run discovery.
    neighbours: BTreeSet<PeerId>,
    /// When each validator was last connected, in Unix milliseconds.
    lost_ms: BTreeMap<NodeId, u64>,
    /// When each validator last stored its record here.
    last_put: BTreeMap<NodeId, Instant>,
    /// When this node last signed its address, in Unix milliseconds.
    signed_ms: u64,
    /// The validator after which the next round of lookups starts.
    cursor: Option<NodeId>,
    next_lookup: Instant,
}

impl Discovery {
    pub(crate) fn new(
        config: DiscoveryConfig,
        (me, keypair): (NodeId, Keypair),
        chain: ChainId,
        listen: SocketAddr,
    ) -> Self {
        Discovery {
            me,
            keypair,
            chain,
            listen,
            advertise: config.advertise,
            observed: None,
            book: AddressBook::open(config.address_book, chain),
            validators: BTreeSet::new(),
            neighbours: BTreeSet::new(),
            lost_ms: BTreeMap::new(),
            last_put: BTreeMap::new(),
            signed_ms: 0,
            cursor: None,
            next_lookup: Instant::now(),
        }
    }

    /// Adopts a set of validators. Returns the known addresses of all of them.
    pub(crate) fn set_members(&mut self, kademlia: &mut Kademlia, members: &Members) -> Vec<PeerAddress> {
        let validators: BTreeSet<NodeId> =
            members.validators.iter().filter_map(crate::address::node_of).collect();
        for former in self.validators.difference(&validators) {
            kademlia.store_mut().remove(&key_of(*former));
        }
        self.validators = validators;
        self.book.retain(&self.validators);
        self.last_put.retain(|node, _| self.validators.contains(node));
        self.lost_ms.retain(|node, _| self.validators.contains(node));
        self.book.records().for_each(|record| store(kademlia, record));
        self.publish(kademlia, None);
        let addresses = self.book.records().map(|record| record.address.clone());
        addresses.filter(|address| address.node != self.me).collect()
    }

    /// Adds a peer to the routing table and sends it this node's record. `observed` is this node's address as seen by
    /// that peer.
    pub(crate) fn on_identified(
        &mut self,
        kademlia: &mut Kademlia,
        (peer, address): (PeerId, SocketAddr),
        observed: &Multiaddr,
    ) {
        let seen = socket_of(observed).map(|socket| socket.ip().to_canonical());
        // If this node had lost all its neighbours, its IP address may have changed. In that case, prefer the address
        // that this peer sees to the stored one.
        let known = self.observed.filter(|_| !self.neighbours.is_empty());
        self.observed = choose_observed(self.listen, known, seen).or(self.observed);
        if self.neighbours.insert(peer) {
            kademlia.add_address(&peer, multiaddr_of(address));
            self.publish(kademlia, Some(peer));
        }
    }

    pub(crate) fn on_disconnected(&mut self, kademlia: &mut Kademlia, peer: &PeerId) {
        self.neighbours.remove(peer);
        kademlia.remove_peer(peer);
        let validator = crate::address::node_of(peer).filter(|node| self.validators.contains(node));
        self.lost_ms.extend(validator.map(|node| (node, unix_ms())));
    }

    /// Whether a validator's latest record is both fresh and newer than the validator's last disconnect from this node.
    pub(crate) fn is_running(&self, node: NodeId) -> bool {
        let lost_ms = self.lost_ms.get(&node).map_or(0, |time| time.saturating_add(CLOCK_SKEW_MS));
        self.book
            .get(node)
            .is_some_and(|it| it.time_ms > lost_ms && it.time_ms.abs_diff(unix_ms()) < FRESH_MS)
    }

    /// Sends this validator's record to the neighbour `only`, or to all neighbours if `only` is `None`. If the address
    /// has changed or a renewal is due, signs a new record and sends it to all neighbours regardless.
    fn publish(&mut self, kademlia: &mut Kademlia, mut only: Option<PeerId>) {
        let ip = Some(self.listen.ip()).filter(|ip| !ip.is_unspecified()).or(self.observed);
        let host_port = self.advertise.clone().or(ip.map(|ip| (ip.to_string(), self.listen.port())));
        let Some((host, port)) = host_port.filter(|_| self.validators.contains(&self.me)) else { return };
        let (address, known) = (PeerAddress { node: self.me, host, port }, self.book.get(self.me));
        let has_moved = known.is_none_or(|known| known.address != address);
        if has_moved || self.is_renewal_due() {
            let Some(record) = SignedAddress::sign(&self.keypair, self.chain, address, known) else { return };
            if has_moved || self.signed_ms == 0 {
                tracing::info!(address = %record.address, "advertising this validator's address");
            }
            self.signed_ms = unix_ms();
            store(kademlia, &record);
            self.book.insert(record);
            only = None;
        }
        let Some(own) = self.book.get(self.me) else { return };
        let peers: Vec<PeerId> =
            only.map_or_else(|| self.neighbours.iter().copied().collect(), |peer| vec![peer]);
        if !peers.is_empty() {
            let record = Record::new(key_of(self.me), own.bytes.clone());
            kademlia.put_record_to(record, peers.into_iter(), kad::Quorum::All);
        }
    }

    fn is_renewal_due(&self) -> bool {
        unix_ms().abs_diff(self.signed_ms) >= RENEWAL_MS
    }

    pub(crate) fn next_due(&self) -> Instant {
        self.next_lookup
    }

    /// Renews this node's record, and looks up the validators that are not connected, a few at a time.
    pub(crate) fn on_time(
        &mut self,
        kademlia: &mut Kademlia,
        now: Instant,
        is_connected: impl Fn(&NodeId) -> bool,
    ) {
        if now < self.next_lookup {
            return;
        }
        self.next_lookup = now + LOOKUP_INTERVAL;
        if self.is_renewal_due() {
            self.publish(kademlia, None);
        }
        let is_missing =
            |node: &&NodeId| **node != self.me && !is_connected(node) && peer_of(**node).is_some();
        let (earlier, later): (Vec<NodeId>, Vec<NodeId>) =
            self.validators.iter().filter(is_missing).partition(|node| Some(**node) <= self.cursor);
        let room = MAX_LOOKUPS.saturating_sub(kademlia.iter_queries().count());
        for node in later.into_iter().chain(earlier).take(if self.neighbours.is_empty() { 0 } else { room }) {
            kademlia.get_record(key_of(node));
            self.cursor = Some(node);
        }
    }

    /// Handles a record from a peer's put or from a lookup. `is_local` returns whether a peer is on this machine.
    pub(crate) fn on_event(
        &mut self,
        kademlia: &mut Kademlia,
        event: kad::Event,
        is_local: impl Fn(&PeerId) -> bool,
    ) -> Option<PeerAddress> {
        let (source, record) = match event {
            kad::Event::InboundRequest { request: InboundRequest::PutRecord { source, record, .. } } => {
                // A validator may put only its own record, at a bounded rate, since each put costs a signature check.
                let node = crate::address::node_of(&source).filter(|node| self.validators.contains(node))?;
                let is_due = self.last_put.get(&node).is_none_or(|last| last.elapsed() >= PUT_INTERVAL);
                let record = record.filter(|record| is_due && record.key == key_of(node))?;
                self.last_put.insert(node, Instant::now());
                (source, record)
            }
            kad::Event::OutboundQueryProgressed {
                result: QueryResult::GetRecord(Ok(GetRecordOk::FoundRecord(found))),
                ..
            } => (found.peer?, found.record),
            _ => return None,
        };
        let Record { key, value, .. } = record;
        let record = SignedAddress::parse(value).filter(|record| key_of(record.address.node) == key)?;
        let node = record.address.node;
        let is_newer = self.book.get(node).is_none_or(|known| known.time_ms < record.time_ms);
        let is_wanted = node != self.me && self.validators.contains(&node) && is_newer;
        (is_wanted && record.is_dialable(is_local(&source)) && record.is_authentic(self.chain))
            .then_some(())?;
        let has_moved = self.book.get(node).is_none_or(|known| known.address != record.address);
        let address = has_moved.then(|| record.address.clone());
        store(kademlia, &record);
        self.book.insert(record);
        address.inspect(|address| tracing::debug!(%address, "discovered a validator's address"))
    }
}

/// Chooses which observed IP address to advertise. Prefers a non-loopback address, and on a tie prefers `known` to
/// `seen`. An IPv6 `seen` is ignored if the node listens only on IPv4.
fn choose_observed(listen: SocketAddr, known: Option<IpAddr>, seen: Option<IpAddr>) -> Option<IpAddr> {
    let seen = seen.filter(|ip| ip.is_ipv4() || listen.is_ipv6());
    known.into_iter().chain(seen).min_by_key(IpAddr::is_loopback)
}

fn store(kademlia: &mut Kademlia, record: &SignedAddress) {
    if let Err(error) =
        kademlia.store_mut().put(Record::new(key_of(record.address.node), record.bytes.clone()))
    {
        tracing::debug!(%error, "cannot store an address record");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_reachable_observed_address_is_advertised() {
        let choose = |listen: &str, known: &str, seen: &str| {
            choose_observed(listen.parse().unwrap(), known.parse().ok(), seen.parse().ok())
                .map(|ip| ip.to_string())
        };
        assert_eq!(choose("0.0.0.0:1", "", "2001:db8::1"), None);
        assert_eq!(choose("[::]:1", "", "2001:db8::1").unwrap(), "2001:db8::1");
        assert_eq!(choose("0.0.0.0:1", "127.0.0.1", "192.0.2.1").unwrap(), "192.0.2.1");
        assert_eq!(choose("0.0.0.0:1", "192.0.2.1", "192.0.2.2").unwrap(), "192.0.2.1");
    }
}
