//! Gossip streams survive large control messages and large payloads, among nodes and with a plain libp2p peer.

use crate::harness::{GROUP, Node, config, validators, within};
use crate::plain_peer::{PingedEvent, dialing, transactions_topic};
use futures::StreamExt as _;
use libp2p::gossipsub::{self, IdentTopic, MessageAuthenticity, MessageId, ValidationMode};
use libp2p::swarm::SwarmEvent;
use std::time::Duration;
use tokio::sync::mpsc;
use witan_p2p::{Limits, MAX_GOSSIP_BYTES, NetworkConfig, NetworkEvent, Topic};
use witan_types::sha256;

const TOPIC: Topic = Topic::Transactions(GROUP);
/// A number of messages so large that their IDs do not fit in a gossipsub control message of 16 KiB.
const MANY: u32 = 700;
/// The number of messages that a test publishes before it waits for them to arrive. This many messages fit in every
/// queue.
const STEP: u32 = 100;
/// How long to wait for the three gossipsub heartbeats that advertise the first messages. They occur 5, 6 and 7 s after
/// startup.
const HEARTBEATS: Duration = Duration::from_millis(7_200);
/// The largest payload that a node sends.
const LARGEST_SENT: usize = MAX_GOSSIP_BYTES - 8_448;

fn numbered(number: u32) -> Vec<u8> {
    number.to_le_bytes().to_vec()
}

async fn hear(node: &mut Node, count: u32) {
    for _ in 0..count {
        let is_numbered =
            |event: &NetworkEvent| matches!(event, NetworkEvent::Gossip { bytes, .. } if bytes.len() == 4);
        node.find("numbered gossip", |event| is_numbered(event).then_some(())).await;
    }
}

/// Publishes probes until `heard` completes: a subscription takes a moment to reach the publisher.
async fn probe(from: &Node, round: &mut u64, heard: impl Future) {
    let publish = async {
        loop {
            *round += 1;
            from.network.publish(TOPIC, round.to_le_bytes().to_vec());
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    tokio::select! {
        () = publish => {}
        _ = heard => {}
    }
}

/// A mesh has at most 12 peers, so among 14 nodes the publisher always sends IHAVE to a peer outside its mesh.
#[tokio::test]
async fn fourteen_nodes_still_hear_a_publisher_after_it_advertises_hundreds_of_messages() {
    let mut nodes = validators(14).await;
    let (publisher, mut round) = (nodes.pop().unwrap(), 0);
    for node in &mut nodes {
        probe(&publisher, &mut round, node.gossip()).await;
    }
    for first in (0..MANY).step_by(STEP as usize) {
        (first..first + STEP).for_each(|number| publisher.network.publish(TOPIC, numbered(number)));
        for node in &mut nodes {
            hear(node, STEP).await;
        }
    }
    tokio::time::sleep(HEARTBEATS).await;
    // No node relays gossip here, so the next message arrives only if the publisher's streams have survived.
    publisher.network.publish(TOPIC, numbered(MANY));
    for node in &mut nodes {
        hear(node, 1).await;
    }
}

/// A plain gossipsub peer that keeps no mesh. Gossipsub advertises message IDs only outside the mesh, so this peer and
/// the node advertise their message IDs to each other.
struct PlainPeer {
    publish: mpsc::UnboundedSender<Vec<u8>>,
    heard: mpsc::UnboundedReceiver<Vec<u8>>,
}

impl PlainPeer {
    async fn connect(node: &Node) -> PlainPeer {
        let id = |message: &gossipsub::Message| {
            MessageId::from(sha256(&[message.topic.as_str().as_bytes(), &[0], &message.data]).0.to_vec())
        };
        let settings = gossipsub::ConfigBuilder::default()
            .validation_mode(ValidationMode::Anonymous)
            .message_id_fn(id)
            .max_transmit_size(MAX_GOSSIP_BYTES)
            .mesh_outbound_min(0)
            .mesh_n_low(0)
            .mesh_n(0)
            .mesh_n_high(0)
            .build()
            .unwrap();
        let mut gossip: gossipsub::Behaviour =
            gossipsub::Behaviour::new(MessageAuthenticity::Anonymous, settings).unwrap();
        let topic = IdentTopic::new(transactions_topic());
        gossip.subscribe(&topic).unwrap();
        let mut swarm = dialing(node, gossip);
        let ((publish, mut to_publish), (sender, heard)) =
            (mpsc::unbounded_channel(), mpsc::unbounded_channel());
        tokio::spawn(async move {
            loop {
                tokio::select! {
                    bytes = to_publish.recv() => {
                        let Some(bytes) = bytes else { return };
                        swarm.behaviour_mut().inner.publish(topic.clone(), bytes).unwrap();
                    }
                    event = swarm.select_next_some() => {
                        if let SwarmEvent::Behaviour(PingedEvent::Inner(event)) = event
                            && let gossipsub::Event::Message { message, .. } = event
                        {
                            sender.send(message.data).ok();
                        }
                    }
                }
            }
        });
        let mut peer = PlainPeer { publish, heard };
        probe(node, &mut 0, peer.hear(8)).await;
        peer
    }

    /// Waits for a message of this length.
    async fn hear(&mut self, length: usize) {
        within("gossip at the plain peer", async {
            while self.heard.recv().await.unwrap().len() != length {}
        })
        .await;
    }
}

#[tokio::test]
async fn control_messages_of_a_node_fit_the_default_limit_of_libp2p() {
    let node = Node::start(config(1, &[1]));
    let mut peer = PlainPeer::connect(&node).await;
    for number in 0..MANY {
        node.network.publish(TOPIC, numbered(number));
        peer.hear(4).await;
    }
    tokio::time::sleep(HEARTBEATS).await;
    node.network.publish(TOPIC, numbered(MANY));
    peer.hear(4).await;
}

#[tokio::test]
async fn a_node_accepts_the_largest_control_message_that_libp2p_sends_by_default() {
    let mut node = Node::start(config(1, &[1]));
    let peer = PlainPeer::connect(&node).await;
    for first in (0..5_000).step_by(1_000) {
        (first..first + 1_000).for_each(|number| peer.publish.send(numbered(number)).unwrap());
        hear(&mut node, 1_000).await;
    }
    tokio::time::sleep(HEARTBEATS).await;
    peer.publish.send(numbered(5_000)).unwrap();
    hear(&mut node, 1).await;
}

#[tokio::test]
async fn a_node_publishes_no_payload_that_would_end_the_stream_of_a_plain_peer() {
    let node = Node::start(config(1, &[1]));
    let mut peer = PlainPeer::connect(&node).await;
    for bytes in
        [vec![1; MAX_GOSSIP_BYTES], vec![2; LARGEST_SENT + 1], vec![3; LARGEST_SENT], vec![4; LARGEST_SENT]]
    {
        node.network.publish(TOPIC, bytes);
    }
    assert_eq!(node.network.counters().gossip_dropped, 2);
    peer.hear(LARGEST_SENT).await;
    peer.hear(LARGEST_SENT).await;
}

#[tokio::test]
async fn a_node_accepts_the_largest_payload_and_forwards_only_what_it_would_publish() {
    let mut nodes = validators(2).await;
    let (mut next, mut node) = (nodes.pop().unwrap(), nodes.pop().unwrap());
    probe(&node, &mut (1 << 32), next.gossip()).await;
    let peer = PlainPeer::connect(&node).await;
    let sized = |length| {
        move |event: &NetworkEvent| match event {
            NetworkEvent::Gossip { token, bytes, .. } if bytes.len() == length => Some(token.clone()),
            _ => None,
        }
    };
    for length in [MAX_GOSSIP_BYTES, LARGEST_SENT] {
        peer.publish.send(vec![1; length]).unwrap();
        let token = node.find("large gossip", sized(length)).await;
        node.network.pass_on(token);
    }
    next.find("forwarded gossip", sized(LARGEST_SENT)).await;
    assert!(!next.saw(|event| sized(MAX_GOSSIP_BYTES)(event).is_some()));
}

#[tokio::test]
async fn gossip_that_overflows_the_queue_of_one_peer_is_counted_as_dropped() {
    let limits = Limits { queued_gossip: 4, ..Limits::default() };
    let node = Node::start(NetworkConfig { limits, ..config(1, &[1]) });
    let mut fast = Node::start(NetworkConfig { peers: vec![node.address()], ..config(2, &[1]) });
    probe(&node, &mut (1 << 32), fast.gossip()).await;
    // Run the slow peer on its own runtime, which stalls once the peer has received a gossip message.
    let stalled = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let peers = vec![node.address()];
    let starting = tokio::task::spawn_blocking(move || {
        let slow = stalled.block_on(async {
            let mut slow = Node::start(NetworkConfig { peers, ..config(3, &[1]) });
            slow.gossip().await;
            slow
        });
        (stalled, slow)
    });
    let mut started = None;
    probe(&node, &mut 0, async { started = Some(starting.await.unwrap()) }).await;
    let (stalled, _slow) = started.unwrap();
    let before = node.network.counters().gossip_dropped;
    for number in 0..20 {
        node.network.publish(TOPIC, vec![number; 100_000]);
        fast.find("large gossip", |event| (event.size() == 100_000).then_some(())).await;
    }
    stalled.shutdown_background();
    within("a count of dropped gossip", async {
        while node.network.counters().gossip_dropped < before + 10 {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    })
    .await;
}
