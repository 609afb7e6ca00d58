//! Listening on `[::]`, and IPv4-mapped addresses.

use crate::harness::{Node, config, id};
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener};
use tokio::runtime::Handle;
use witan_p2p::{NetworkConfig, NetworkError, PeerAddress, start};

fn on_every_address(port: u16) -> NetworkConfig {
    NetworkConfig { listen: (Ipv6Addr::UNSPECIFIED, port).into(), ..config(1, &[1]) }
}

fn is_refused(config: NetworkConfig) -> bool {
    matches!(start(config, &Handle::current()), Err(NetworkError::Listen { .. }))
}

#[tokio::test]
async fn the_unspecified_ipv6_address_accepts_both_families() {
    if TcpListener::bind("[::]:0").is_err() {
        return assert!(is_refused(on_every_address(0)), "a machine without IPv6 gets an error");
    }
    let mut node = Node::start(on_every_address(0));
    let port = node.socket().port();
    let mut addresses = vec![SocketAddr::from((Ipv4Addr::LOCALHOST, port))];
    if TcpListener::bind("[::1]:0").is_ok() {
        addresses.push((Ipv6Addr::LOCALHOST, port).into());
    }
    for (number, address) in (2..).zip(addresses) {
        let peers = vec![PeerAddress::new(node.id, address)];
        let _peer = Node::start(NetworkConfig { peers, ..config(number, &[1]) });
        node.connected(id(number)).await;
        let seen = node.network.peers().into_iter().find(|peer| peer.node == id(number)).unwrap();
        assert_eq!(seen.address.ip(), address.ip());
    }
}

#[tokio::test]
async fn the_unspecified_ipv6_address_is_refused_where_a_node_has_the_ipv4_port() {
    let node = Node::start(config(2, &[1]));
    assert!(is_refused(on_every_address(node.socket().port())));
}

#[tokio::test]
async fn an_ipv4_mapped_peer_address_is_dialed_over_ipv4() {
    let mut node = Node::start(config(1, &[1]));
    let mapped = SocketAddr::from((Ipv4Addr::LOCALHOST.to_ipv6_mapped(), node.socket().port()));
    let _peer =
        Node::start(NetworkConfig { peers: vec![PeerAddress::new(node.id, mapped)], ..config(2, &[1]) });
    node.connected(id(2)).await;
}
