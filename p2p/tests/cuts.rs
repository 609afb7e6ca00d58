//! Injected partitions, silent peers, and nodes of other chains.

use crate::harness::{Node, config, id, validators, within};
use futures::StreamExt as _;
use libp2p::swarm::SwarmEvent;
use libp2p::{Multiaddr, SwarmBuilder, identify, noise, tcp, yamux};
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use witan_p2p::{Cut, Limits, NetworkConfig, PeerAddress, Priority, RequestError};
use witan_types::{ChainId, Hash};

/// Waits until a condition holds.
async fn until(what: &str, condition: impl Fn() -> bool) {
    within(what, async {
        while !condition() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    })
    .await;
}

#[tokio::test]
async fn partitioned_peers_disconnect_and_reconnect_after_healing() {
    let mut nodes = validators(2).await;
    nodes[0].network.set_cuts([(id(2), Cut::Both)].into());
    nodes[0].disconnected(id(2)).await;
    nodes[1].disconnected(id(1)).await;
    // The second node keeps dialing, and is refused.
    let refused =
        nodes[1].network.counters().connections_opened + nodes[1].network.counters().connections_refused;
    until("another attempt", || {
        let counters = nodes[1].network.counters();
        counters.connections_opened + counters.connections_refused > refused
    })
    .await;
    assert!(!nodes[0].send(&nodes[1], Priority::Vote, "through the wall"));
    assert_eq!(nodes[0].network.peers(), []);

    nodes[0].network.set_cuts([].into());
    nodes[0].connected(id(2)).await;
    nodes[1].connected(id(1)).await;
    let sent = || nodes[0].send(&nodes[1], Priority::Vote, "after the wall");
    until("a queue for the peer", sent).await;
    assert_eq!(nodes[1].frame(id(1)).await, "after the wall");
}

#[tokio::test]
async fn a_one_way_cut_blocks_only_that_direction() {
    let mut nodes = validators(2).await;
    nodes[0].network.set_cuts([(id(2), Cut::In)].into());
    assert!(nodes[1].send(&nodes[0], Priority::Vote, "lost"));
    nodes[1].network.request(id(1), 1, vec![]);
    assert_eq!(nodes[1].response().await, (id(1), 1, Err(RequestError::Closed)));
    assert!(nodes[0].send(&nodes[1], Priority::Vote, "heard"));
    assert_eq!(nodes[1].frame(id(1)).await, "heard");

    nodes[0].network.set_cuts([(id(2), Cut::Out)].into());
    assert!(!nodes[0].send(&nodes[1], Priority::Vote, "never sent"));
    nodes[0].network.request(id(2), 2, vec![]);
    assert_eq!(nodes[0].response().await, (id(2), 2, Err(RequestError::NotConnected)));
    assert!(nodes[1].send(&nodes[0], Priority::Vote, "heard too"));
    assert_eq!(nodes[0].frame(id(2)).await, "heard too", "what came during the cut is gone");
}

/// Starts a TCP proxy to `node` that silently stalls all traffic while `flows` is false. Returns the proxy's address.
async fn stalling_proxy(node: SocketAddr, flows: &watch::Receiver<bool>) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (address, flows) = (listener.local_addr().unwrap(), flows.clone());
    tokio::spawn(async move {
        while let Ok((near, _)) = listener.accept().await {
            let (from_near, to_near) = near.into_split();
            let (from_far, to_far) = TcpStream::connect(node).await.unwrap().into_split();
            tokio::spawn(copy_bytes(from_near, to_far, flows.clone()));
            tokio::spawn(copy_bytes(from_far, to_near, flows.clone()));
        }
    });
    address
}

/// Copies bytes until either end has closed.
async fn copy_bytes(mut from: OwnedReadHalf, mut to: OwnedWriteHalf, mut flows: watch::Receiver<bool>) {
    let mut bytes = vec![0; 64 << 10];
    while let Ok(count @ 1..) = from.read(&mut bytes).await
        && flows.wait_for(|flows| *flows).await.is_ok()
        && to.write_all(&bytes[..count]).await.is_ok()
    {}
}

#[tokio::test]
async fn a_peer_that_falls_silent_is_disconnected_and_found_again() {
    let (flow, flows) = watch::channel(true);
    let mut answering = Node::start(config(1, &[1, 2]));
    let proxy = PeerAddress::new(id(1), stalling_proxy(answering.socket(), &flows).await);
    let mut asking = Node::start(NetworkConfig { peers: vec![proxy], ..config(2, &[1, 2]) });
    asking.connected(id(1)).await;
    answering.connected(id(2)).await;
    let mut asked = Vec::new();
    for number in 0..Limits::default().requests_per_peer {
        asking.network.request(id(1), number as u64, vec![]);
        asked.push(answering.request().await.1);
    }
    flow.send(false).unwrap();
    // Fill the responder's send buffer, so that it cannot even write a close. The requester's buffer stays empty.
    for token in asked {
        answering.network.respond(token, vec![7; 1 << 20]);
    }
    answering.disconnected(id(2)).await;
    asking.disconnected(id(1)).await;
    flow.send(true).unwrap();
    asking.connected(id(1)).await;
    answering.connected(id(2)).await;
}

#[tokio::test]
async fn both_nodes_report_a_chain_mismatch_until_it_is_fixed() {
    let honest = Node::start(config(1, &[1, 2]));
    let peers = vec![honest.address()];
    let other = ChainId(Hash([8; 32]));
    let stray = NetworkConfig { peers: peers.clone(), chain: other, ..config(2, &[1, 2]) };
    let stray = Node::start(stray);
    until("both know", || {
        honest.network.other_chains().iter().any(|it| (it.node, it.chain) == (id(2), Some(other)))
            && stray.network.other_chains().iter().any(|it| it.node == id(1))
    })
    .await;
    stray.network.shutdown().await;
    let back = Node::start(NetworkConfig { peers, ..config(2, &[1, 2]) });
    until("it is back on the right chain", || {
        honest.network.other_chains().is_empty() && !back.network.peers().is_empty()
    })
    .await;
}

#[tokio::test]
async fn repeated_identify_messages_from_another_chain_count_once() {
    let node = Node::start(config(1, &[1]));
    let mut stranger = SwarmBuilder::with_new_identity()
        .with_tokio()
        .with_tcp(tcp::Config::default(), noise::Config::new, yamux::Config::default)
        .unwrap()
        .with_behaviour(|key| {
            identify::Behaviour::new(identify::Config::new("another chain".to_owned(), key.public()))
        })
        .unwrap()
        .build();
    let address: Multiaddr = format!("/ip4/127.0.0.1/tcp/{}", node.socket().port()).parse().unwrap();
    stranger.dial(address).unwrap();
    within("the stranger to be sent away", async {
        loop {
            match stranger.select_next_some().await {
                SwarmEvent::Behaviour(
                    identify::Event::Sent { peer_id, .. } | identify::Event::Pushed { peer_id, .. },
                ) => stranger.behaviour_mut().push([peer_id]),
                SwarmEvent::ConnectionClosed { .. } => break,
                _ => {}
            }
        }
    })
    .await;
    let noted: Vec<u64> = node.network.other_chains().iter().map(|it| it.times).collect();
    assert_eq!(noted, [1]);
}
