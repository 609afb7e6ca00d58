//! Discovery of validators through a seed.

use crate::harness::{Node, config, id, ids, within};
use crate::plain_peer::{PLAIN, PingedEvent, dialing, name};
use futures::StreamExt as _;
use libp2p::identity::{Keypair, PublicKey};
use libp2p::swarm::SwarmEvent;
use libp2p::{StreamProtocol, identify, kad};
use std::path::Path;
use std::time::{Duration, Instant};
use witan_p2p::{DiscoveryConfig, NetworkConfig, NetworkEvent};

const VALIDATORS: [u8; 4] = [1, 2, 3, 4];

fn start(number: u8, seed: Option<&Node>, discovery: DiscoveryConfig) -> Node {
    let peers = seed.map(Node::address).into_iter().collect();
    Node::discovering(NetworkConfig { peers, ..config(number, &VALIDATORS) }, discovery)
}

fn with_book(path: &Path) -> DiscoveryConfig {
    let mut discovery = DiscoveryConfig::default();
    discovery.address_book = Some(path.to_owned());
    discovery
}

async fn until(what: &str, holds: impl Fn() -> bool) {
    within(what, async {
        while !holds() {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    })
    .await;
}

#[tokio::test]
async fn one_seed_connects_all_validators_and_a_follower() {
    let seed = start(1, None, DiscoveryConfig::default());
    let mut others = [2, 3, 4, 9].map(|number| start(number, Some(&seed), DiscoveryConfig::default()));
    for node in &mut others {
        for validator in ids(&VALIDATORS) {
            if validator != node.id {
                node.connected(validator).await;
            }
        }
    }
}

#[tokio::test]
async fn the_address_book_replaces_a_dead_seed() {
    let folder = tempfile::tempdir().unwrap();
    let book = folder.path().join("addresses");
    let seed = start(1, None, DiscoveryConfig::default());
    let _other = start(2, Some(&seed), DiscoveryConfig::default());
    let moving = start(3, Some(&seed), with_book(&book));
    let read = || std::fs::read_to_string(&book).unwrap_or_default();
    until("the book has three records", || read().lines().count() == 3).await;
    seed.network.shutdown().await;
    moving.network.shutdown().await;
    std::fs::write(&book, format!("damaged\n{}", read())).unwrap();
    start(3, None, with_book(&book)).connected(id(2)).await;
}

#[tokio::test]
async fn a_permissioned_network_reveals_no_addresses_to_an_unlisted_peer() {
    let closed = NetworkConfig { allowed: Some(ids(&VALIDATORS)), ..config(1, &VALIDATORS) };
    let seed = Node::discovering(closed, DiscoveryConfig::default());
    start(2, Some(&seed), DiscoveryConfig::default()).connected(seed.id).await;
    let refused = seed.network.counters().connections_refused;
    let mut stranger = start(9, Some(&seed), DiscoveryConfig::default());
    until("the stranger is refused repeatedly", || seed.network.counters().connections_refused > refused + 4)
        .await;
    assert!(!stranger.saw(|event| matches!(event, NetworkEvent::Connected(node) if *node != seed.id)));
    assert!(stranger.network.unreached().iter().all(|peer| peer.address.node == seed.id));
}

#[tokio::test]
async fn a_wrong_advertised_address_is_distinguished_from_a_stopped_validator() {
    // A bound socket that does not listen refuses connections, and keeps others off its port.
    let closed = tokio::net::TcpSocket::new_v4().unwrap();
    closed.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let mut wrong = DiscoveryConfig::default();
    wrong.advertise = Some(("127.0.0.1".into(), closed.local_addr().unwrap().port()));
    let seed = start(1, None, DiscoveryConfig::default());
    let hidden = start(2, Some(&seed), wrong);
    let stopping = start(3, Some(&seed), DiscoveryConfig::default());
    let mut follower = start(9, Some(&seed), DiscoveryConfig::default());
    follower.connected(stopping.id).await;
    stopping.network.shutdown().await;
    let verdict = |node| {
        follower
            .network
            .unreached()
            .into_iter()
            .find(|peer| peer.address.node == node)
            .map(|peer| peer.is_running)
    };
    until("both have been dialed", || verdict(hidden.id) == Some(true) && verdict(id(3)).is_some()).await;
    assert_eq!(verdict(id(3)), Some(false));
}

fn plain_key() -> PublicKey {
    Keypair::ed25519_from_bytes([PLAIN; 32]).unwrap().public()
}

#[tokio::test]
async fn identify_lists_none_of_the_hosts_addresses() {
    let node = start(1, None, DiscoveryConfig::default());
    let mut peer = dialing(&node, identify::Behaviour::new(identify::Config::new(name("node"), plain_key())));
    loop {
        if let SwarmEvent::Behaviour(PingedEvent::Inner(identify::Event::Received { info, .. })) =
            within("identify", peer.select_next_some()).await
        {
            return assert!(info.listen_addrs.is_empty(), "{info:?}");
        }
    }
}

#[tokio::test]
async fn lookups_by_a_non_validator_are_all_answered_at_up_to_25_per_second() {
    let (node, me) = (start(1, None, DiscoveryConfig::default()), plain_key().to_peer_id());
    let settings = kad::Config::new(StreamProtocol::try_from_owned(name("kad")).unwrap());
    let mut peer =
        dialing(&node, kad::Behaviour::with_config(me, kad::store::MemoryStore::new(me), settings));
    let (started, mut answers) = (Instant::now(), 0);
    within("25 answers", async {
        while answers < 25 {
            match peer.select_next_some().await {
                SwarmEvent::ConnectionEstablished { peer_id, endpoint, .. } => {
                    let kademlia = &mut peer.behaviour_mut().inner;
                    kademlia.add_address(&peer_id, endpoint.get_remote_address().clone());
                    for _ in 0..25 {
                        kademlia.get_record(kad::RecordKey::new(id(1).0.as_bytes()));
                    }
                }
                SwarmEvent::Behaviour(PingedEvent::Inner(kad::Event::OutboundQueryProgressed {
                    result: kad::QueryResult::GetRecord(Ok(kad::GetRecordOk::FoundRecord(_))),
                    ..
                })) => answers += 1,
                _ => {}
            }
        }
    })
    .await;
    // Assert only a lower bound on the time, so that a slow machine cannot fail the test.
    assert!(started.elapsed() >= Duration::from_secs(1), "{:?}", started.elapsed());
}
