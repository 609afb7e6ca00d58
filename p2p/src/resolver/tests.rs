use super::*;
use crate::network::start_with;
use crate::{Limits, Network, NetworkConfig, NetworkEvent};
use tokio::net::{TcpListener, TcpSocket};
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use witan_types::{ChainId, NodeId};

const LOOPBACK: &str = "127.0.0.1:0";

/// Resolves every name to these addresses.
fn resolver(sockets: Vec<SocketAddr>) -> Resolver {
    Resolver(Arc::new(move |_, _| Box::pin(std::future::ready(Ok(sockets.clone())))))
}

fn named(node: NodeId) -> PeerAddress {
    PeerAddress { node, host: "peer.test".to_owned(), port: 1 }
}

fn start(number: u8, resolver: Resolver) -> (Network, mpsc::Receiver<NetworkEvent>) {
    let config = NetworkConfig {
        identity_seed: [number; 32],
        listen: LOOPBACK.parse().unwrap(),
        peers: Vec::new(),
        chain: ChainId::default(),
        validators: Vec::new(),
        allowed: None,
        groups: Vec::new(),
        member_of: Vec::new(),
        limits: Limits::default(),
    };
    start_with(config, None, resolver, &Handle::current()).unwrap()
}

/// Asserts that a node connects to a peer even though the peer's host name resolves to the wrong addresses in `before`
/// first, and to the real address last.
async fn connects_past(before: Vec<SocketAddr>) {
    let (peer, _events) = start(1, resolver(Vec::new()));
    let (node, mut events) = start(2, resolver([before, vec![peer.listen_address()]].concat()));
    node.add_peer(named(peer.node())).unwrap();
    let event = tokio::time::timeout(Duration::from_secs(60), events.recv()).await.expect("a connection");
    assert!(matches!(event, Some(NetworkEvent::Connected(who)) if who == peer.node()), "{event:?}");
}

#[tokio::test]
async fn a_peer_is_reached_behind_addresses_that_refuse_or_stay_silent() {
    let refusing = TcpSocket::new_v4().unwrap();
    refusing.bind(LOOPBACK.parse().unwrap()).unwrap();
    let silent = TcpListener::bind(LOOPBACK).await.unwrap();
    connects_past(vec![refusing.local_addr().unwrap(), silent.local_addr().unwrap()]).await;
}

/// libp2p dials eight addresses at a time. The first eight addresses here belong to other nodes, so a wrong node always
/// answers before the real peer is dialed.
#[tokio::test]
async fn a_peer_is_reached_behind_addresses_where_other_nodes_answer() {
    let others: Vec<_> = (10..18).map(|number| start(number, resolver(Vec::new()))).collect();
    connects_past(others.iter().map(|(other, _)| other.listen_address()).collect()).await;
}

#[tokio::test]
async fn the_addresses_of_a_name_are_distinct_and_bounded() {
    let socket = |port| SocketAddr::from(([127, 0, 0, 1], port));
    let twice = (1..1_000).flat_map(|port| [socket(port); 2]).collect();
    let expected: Vec<SocketAddr> = (1..1_000).map(socket).take(MAX_ADDRESSES).collect();
    assert_eq!(resolver(twice).resolve(named(NodeId::default())).await, expected);
}
