//! Tests how a node in a permissioned network treats peers that are not on its allowlist.

use crate::harness::{GROUP, Node, config, id, ids, within};
use crate::peers::gossips_to;
use std::time::Duration;
use witan_p2p::{HandshakeFailure, NetworkConfig, NetworkEvent, PeerAddress, Topic};

const TOPIC: Topic = Topic::Transactions(GROUP);

async fn reports(node: &Node, peer: u8, expected: Option<HandshakeFailure>) {
    within("the handshake's result", async {
        while node.network.handshake_failures().remove(&id(peer)) != expected {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    })
    .await;
}

#[tokio::test]
async fn a_source_answers_requests_and_exchanges_gossip_only_once_it_is_listed() {
    let (mut source, mut follower) = (Node::start(config(2, &[1, 2])), Node::start(config(5, &[1])));
    let peers = vec![source.address(), follower.address()];
    let mut node = Node::start(NetworkConfig { peers, allowed: Some(ids(&[5])), ..config(1, &[1]) });
    node.network.set_members_with_sources(&ids(&[1]), Some(&ids(&[5])), &ids(&[2])).unwrap();
    node.connected(id(2)).await;
    // The round trips leave time for any gossip to arrive.
    for round in 0..20 {
        node.network.publish(TOPIC, vec![1, 1, 1, round]);
        source.network.publish(TOPIC, vec![2, 2, 2, round]);
        node.network.request(id(2), round.into(), Vec::new());
        let (_, token, _) = source.request().await;
        source.network.respond(token, vec![round]);
        assert_eq!(node.response().await.2, Ok(vec![round]));
    }
    gossips_to(&node, &mut follower, TOPIC).await;
    let is_gossip = |event: &NetworkEvent| matches!(event, NetworkEvent::Gossip { .. });
    assert!(!source.saw(is_gossip) && !node.saw(is_gossip));

    node.network.set_members(&ids(&[1, 2]), Some(&[])).unwrap();
    gossips_to(&node, &mut source, TOPIC).await;
    gossips_to(&source, &mut node, TOPIC).await;
}

#[tokio::test]
async fn a_removal_takes_effect_although_the_command_queue_is_full() {
    let mut node = Node::start(NetworkConfig { allowed: Some(ids(&[5])), ..config(1, &[1]) });
    let _follower = Node::start(NetworkConfig { peers: vec![node.address()], ..config(5, &[1]) });
    node.connected(id(5)).await;
    // Publish until the queue overflows. The runtime has one thread and this loop never yields, so the network task
    // cannot drain the queue.
    while node.network.counters().gossip_dropped == 0 {
        node.network.publish(TOPIC, vec![0]);
    }
    node.network.set_members(&ids(&[1]), Some(&[])).unwrap();
    node.disconnected(id(5)).await;
}

#[tokio::test]
async fn a_refusal_and_a_changed_node_key_are_reported_while_they_last() {
    let validator = Node::start(NetworkConfig { allowed: Some(Vec::new()), ..config(1, &[1]) });
    let peers = vec![validator.address(), PeerAddress::new(id(2), validator.socket())];
    let node = Node::start(NetworkConfig { peers, ..config(5, &[1]) });
    reports(&node, 1, Some(HandshakeFailure::Refused)).await;
    reports(&node, 2, Some(HandshakeFailure::OtherNode(validator.address()))).await;
    node.network.remove_peer(id(2));
    validator.network.set_members(&ids(&[1]), Some(&ids(&[5]))).unwrap();
    reports(&node, 1, None).await;
    reports(&node, 2, None).await;
}
