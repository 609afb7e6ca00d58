//! Gossip, requests, admission control and malicious peers.

use crate::harness::{GROUP, Node, config, id, ids, validators, within};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use witan_p2p::{
    Limits, MAX_REQUEST_BYTES, MAX_RESPONSE_BYTES, Misbehaviour, NetworkConfig, NetworkEvent, Priority,
    RequestError, Topic,
};
use witan_types::{ChainId, GroupId, Hash};

/// Keeps publishing new messages on `topic` until the node `to` receives one. The first messages may be lost, because
/// the gossip mesh takes a moment to form.
pub async fn gossips_to(from: &Node, to: &mut Node, topic: Topic) {
    let mut round = 0_u32;
    let mut again = tokio::time::interval(Duration::from_millis(50));
    let publish = async {
        loop {
            again.tick().await;
            round += 1;
            from.network.publish(topic, round.to_le_bytes().to_vec());
        }
    };
    tokio::select! {
        () = publish => {}
        (heard, bytes) = to.gossip() => {
            assert_eq!(heard, topic);
            assert_eq!(bytes.len(), 4);
        }
    }
}

#[tokio::test]
async fn gossip_is_relayed_to_and_from_a_non_validator() {
    let mut nodes = validators(2).await;
    let (mut between, mut first) = (nodes.pop().unwrap(), nodes.pop().unwrap());
    let mut follower = Node::start(NetworkConfig { peers: vec![between.address()], ..config(5, &[1, 2]) });
    follower.connected(id(2)).await;
    let there_and_back = async {
        gossips_to(&first, &mut follower, Topic::SealedHeaders(GROUP)).await;
        gossips_to(&follower, &mut first, Topic::Transactions(GROUP)).await;
    };
    tokio::select! {
        () = between.forward_gossip() => panic!("the network has ended"),
        () = there_and_back => {}
    }
}

#[tokio::test]
async fn a_member_subscribes_to_sealed_headers_only_while_a_follower_is_connected() {
    let numbers = [1, 2, 3];
    let member = |number, peers| {
        Node::start(NetworkConfig { peers, member_of: vec![GROUP], ..config(number, &numbers) })
    };
    let first = member(1, Vec::new());
    let mut second = member(2, vec![first.address()]);
    let mut third = member(3, vec![first.address(), second.address()]);
    second.connected(id(1)).await;
    third.connected(id(2)).await;
    gossips_to(&first, &mut second, Topic::Transactions(GROUP)).await;
    gossips_to(&first, &mut third, Topic::Transactions(GROUP)).await;
    assert!(!receives_header(&first, &mut second).await);
    assert_eq!(first.network.counters().gossip_dropped, 0, "nothing is lost that nobody needs");

    let peers = vec![second.address()];
    let mut follower = Node::start(NetworkConfig { peers, ..config(5, &numbers) });
    follower.connected(id(2)).await;
    tokio::select! {
        () = second.forward_gossip() => panic!("the network has ended"),
        () = gossips_to(&first, &mut follower, Topic::SealedHeaders(GROUP)) => {}
    }
    assert!(!receives_header(&first, &mut third).await, "nobody needs it there");

    follower.network.shutdown().await;
    second.disconnected(id(5)).await;
    within("an end of it", async { while receives_header(&first, &mut second).await {} }).await;
}

#[tokio::test]
async fn gossip_is_forwarded_only_after_validation() {
    let mut nodes = validators(1).await;
    let mut relay = Node::start(NetworkConfig { peers: vec![nodes[0].address()], ..config(5, &[1]) });
    let mut last = Node::start(NetworkConfig { peers: vec![relay.address()], ..config(6, &[1]) });
    relay.connected(id(1)).await;
    last.connected(id(5)).await;
    for _ in 0..10 {
        gossips_to(&nodes[0], &mut relay, Topic::Transactions(GROUP)).await;
    }
    gossips_to(&relay, &mut last, Topic::SealedHeaders(GROUP)).await;
    let is_heard =
        |event: &NetworkEvent| matches!(event, NetworkEvent::Gossip { topic: Topic::Transactions(_), .. });
    assert!(!last.saw(is_heard));
    tokio::select! {
        () = relay.forward_gossip() => panic!("the network has ended"),
        () = gossips_to(&nodes[0], &mut last, Topic::Transactions(GROUP)) => {}
    }
    assert!(!nodes[0].saw(is_heard), "and it does not come back");
}

/// Publishes a sealed header and then a transaction. Returns whether `to` has the header once the transaction arrives.
async fn receives_header(from: &Node, to: &mut Node) -> bool {
    static NEXT_PAYLOAD: AtomicU32 = AtomicU32::new(1 << 20);
    let bytes = NEXT_PAYLOAD.fetch_add(1, Ordering::Relaxed).to_le_bytes().to_vec();
    let is_probe = |event: &NetworkEvent, about: Topic| match event {
        NetworkEvent::Gossip { topic, bytes: heard, .. } => *topic == about && *heard == bytes,
        _ => false,
    };
    from.network.publish(Topic::SealedHeaders(GROUP), bytes.clone());
    from.network.publish(Topic::Transactions(GROUP), bytes.clone());
    to.find("gossip", |event| is_probe(event, Topic::Transactions(GROUP)).then_some(())).await;
    to.saw(|event| is_probe(event, Topic::SealedHeaders(GROUP)))
}

#[tokio::test]
async fn gossip_of_a_group_that_a_node_has_not_joined_does_not_reach_it() {
    let mut nodes = validators(1).await;
    let (peers, groups) = (vec![nodes[0].address()], vec![GROUP, GroupId(2)]);
    let other = Node::start(NetworkConfig { peers, groups, ..config(5, &[1]) });
    nodes[0].connected(id(5)).await;
    other.network.publish(Topic::Transactions(GroupId(2)), b"for the others".to_vec());
    gossips_to(&other, &mut nodes[0], Topic::Transactions(GROUP)).await;
    assert!(!nodes[0].saw(|event| {
        matches!(event, NetworkEvent::Gossip { topic: Topic::Transactions(GroupId(2)), .. })
    }));
}

#[tokio::test]
async fn responses_are_matched_to_their_requests() {
    let mut nodes = validators(2).await;
    let mut answering = nodes.pop().unwrap();
    for number in 0..20 {
        nodes[0].network.request(id(2), number, number.to_le_bytes().to_vec());
    }
    for _ in 0..20 {
        let (from, token, bytes) = answering.request().await;
        assert_eq!(from, id(1));
        answering.network.respond(token, [bytes.as_slice(), b"!"].concat());
    }
    let mut answered = Vec::new();
    for _ in 0..20 {
        let (from, number, answer) = nodes[0].response().await;
        assert_eq!((from, answer), (id(2), Ok([number.to_le_bytes().as_slice(), b"!"].concat())));
        answered.push(number);
    }
    answered.sort_unstable();
    assert_eq!(answered, (0..20).collect::<Vec<u64>>());
}

#[tokio::test]
async fn the_largest_answer_arrives() {
    let mut nodes = validators(2).await;
    nodes[0].network.request(id(2), 1, vec![1; MAX_REQUEST_BYTES]);
    let (_, token, bytes) = nodes[1].request().await;
    assert_eq!(bytes.len(), MAX_REQUEST_BYTES);
    nodes[1].network.respond(token, vec![7; MAX_RESPONSE_BYTES]);
    assert_eq!(nodes[0].response().await, (id(2), 1, Ok(vec![7; MAX_RESPONSE_BYTES])));
}

#[tokio::test]
async fn every_failed_request_reports_an_error() {
    let mut nodes = validators(2).await;
    nodes[0].network.request(id(7), 1, vec![]);
    assert_eq!(nodes[0].response().await, (id(7), 1, Err(RequestError::NotConnected)));
    nodes[0].network.request(id(2), 2, vec![0; MAX_REQUEST_BYTES + 1]);
    assert_eq!(nodes[0].response().await, (id(2), 2, Err(RequestError::Refused)));
    nodes[0].network.request(id(2), 3, vec![]);
    drop(nodes[1].request().await);
    assert_eq!(nodes[0].response().await, (id(2), 3, Err(RequestError::Closed)));
    nodes[0].network.request(id(2), 4, vec![]);
    let (_, token, _) = nodes[1].request().await;
    nodes[1].network.respond(token, vec![0; MAX_RESPONSE_BYTES + 1]);
    assert_eq!(nodes[0].response().await, (id(2), 4, Err(RequestError::Closed)));
    nodes[0].network.request(id(2), 5, vec![]);
    let _unanswered = nodes[1].request().await;
    nodes.pop().unwrap().network.shutdown().await;
    assert_eq!(nodes[0].response().await, (id(2), 5, Err(RequestError::Closed)));
}

#[tokio::test]
async fn more_requests_than_the_bound_are_refused_at_once() {
    let mut answering = Node::start(config(1, &[]));
    let limits = Limits { requests_per_peer: 3, ..Limits::default() };
    let mut asking =
        Node::start(NetworkConfig { peers: vec![answering.address()], limits, ..config(2, &[]) });
    asking.connected(id(1)).await;
    for number in 0..4 {
        asking.network.request(id(1), number, vec![]);
    }
    assert_eq!(asking.response().await, (id(1), 3, Err(RequestError::Refused)));
    for _ in 0..3 {
        let (_, token, _) = answering.request().await;
        answering.network.respond(token, vec![]);
    }
    for _ in 0..3 {
        assert_eq!(asking.response().await.2, Ok(vec![]));
    }
}

#[tokio::test]
async fn response_bytes_in_flight_to_non_validators_are_bounded() {
    let limits = Limits { answer_bytes: 1_000, ..Limits::default() };
    let mut answering = Node::start(NetworkConfig { limits, ..config(1, &[1, 2]) });
    let peers = vec![answering.address()];
    let mut validator = Node::start(NetworkConfig { peers: peers.clone(), ..config(2, &[1, 2]) });
    let mut stranger = Node::start(NetworkConfig { peers, ..config(3, &[1, 2]) });
    for (asking, bytes, comes) in [(&mut validator, 1_001, true), (&mut stranger, 1_001, false)] {
        asking.connected(id(1)).await;
        asking.network.request(id(1), 1, vec![]);
        let (_, token, _) = answering.request().await;
        answering.network.respond(token, vec![7; bytes]);
        assert_eq!(asking.response().await.2.is_ok(), comes);
    }
    // Once a response is sent, its bytes no longer count towards the limit. The node may subtract them slightly late,
    // so some of these requests may still fail.
    let mut answered = 0;
    while answered < 5 {
        stranger.network.request(id(1), 2, vec![]);
        let (_, token, _) = answering.request().await;
        answering.network.respond(token, vec![7; 999]);
        answered += usize::from(stranger.response().await.2.is_ok());
    }
}

#[tokio::test]
async fn a_permissioned_network_refuses_unlisted_peers() {
    let mut validator = Node::start(NetworkConfig { allowed: Some(ids(&[5])), ..config(1, &[1]) });
    let peers = vec![validator.address()];
    let stranger = Node::start(NetworkConfig { peers: peers.clone(), ..config(6, &[1]) });
    let mut listed = Node::start(NetworkConfig { peers, ..config(5, &[1]) });
    listed.connected(id(1)).await;
    validator.connected(id(5)).await;
    within("a refusal", async {
        while validator.network.counters().connections_refused == 0 {
            tokio::task::yield_now().await;
        }
    })
    .await;
    assert!(!validator.saw(|event| matches!(event, NetworkEvent::Connected(who) if *who == stranger.id)));
    assert!(validator.network.peers().iter().all(|peer| peer.node == id(5)));
    // Removing a peer from the allowlist disconnects it.
    validator.network.set_members(&ids(&[1]), Some(&[])).unwrap();
    validator.disconnected(id(5)).await;
}

/// Returns a node, and a peer that it has banned and that keeps dialling it.
async fn with_a_banned_peer(ban: Duration) -> (Node, Node) {
    let limits = Limits { ban, ..Limits::default() };
    let mut node = Node::start(NetworkConfig { limits, ..config(1, &[1]) });
    let mut culprit = Node::start(NetworkConfig { peers: vec![node.address()], ..config(5, &[1]) });
    node.connected(id(5)).await;
    culprit.connected(id(1)).await;
    node.network.report(id(5), Misbehaviour::Forged);
    node.network.report(id(5), Misbehaviour::Forged);
    culprit.disconnected(id(1)).await;
    node.disconnected(id(5)).await;
    (node, culprit)
}

#[tokio::test]
async fn a_peer_with_a_bad_score_is_disconnected_and_refused() {
    let (node, _culprit) = with_a_banned_peer(Duration::from_secs(3600)).await;
    within("a refusal", async {
        while node.network.counters().connections_refused == 0 {
            tokio::task::yield_now().await;
        }
    })
    .await;
    assert!(node.network.peers().is_empty());
}

#[tokio::test]
async fn a_banned_peer_is_admitted_when_its_ban_ends() {
    let (mut node, _culprit) = with_a_banned_peer(Duration::from_millis(300)).await;
    node.connected(id(5)).await;
    let counters = node.network.counters();
    assert_eq!((counters.bans, counters.misbehaviours), (1, 2));
}

#[tokio::test]
async fn a_node_of_another_chain_is_banned() {
    let mut node = Node::start(config(1, &[1]));
    let chain = ChainId(Hash([8; 32]));
    let other = Node::start(NetworkConfig { chain, peers: vec![node.address()], ..config(5, &[1]) });
    node.connected(id(5)).await;
    node.disconnected(id(5)).await;
    // Either node may be the first to detect the mismatch and ban the other.
    assert!(node.network.counters().bans + other.network.counters().bans > 0);
}

#[tokio::test]
async fn random_bytes_and_half_open_connections_on_the_port_leave_others_working() {
    let mut nodes = validators(2).await;
    let port = nodes[0].socket();
    let mut silent = Vec::new();
    for round in 0..20_u8 {
        silent.push(TcpStream::connect(port).await.unwrap());
        let mut noisy = TcpStream::connect(port).await.unwrap();
        let noise: Vec<u8> = (0..=255).map(|byte: u8| byte.wrapping_mul(31).wrapping_add(round)).collect();
        // Ignore write errors: the node may already have closed the connection.
        noisy.write_all(&noise).await.ok();
        noisy.write_all(&[0xff; 100_000]).await.ok();
        let mut answer = Vec::new();
        within("the noisy connection to be closed", noisy.read_to_end(&mut answer)).await.ok();
    }
    assert!(nodes[0].send(&nodes[1], Priority::Vote, "still here"));
    assert_eq!(nodes[1].frame(id(1)).await, "still here");
    let mut newcomer = Node::start(NetworkConfig { peers: vec![nodes[0].address()], ..config(5, &[1, 2]) });
    newcomer.connected(id(1)).await;
    for mut connection in silent {
        let mut answer = Vec::new();
        within("the silent connection to be closed", connection.read_to_end(&mut answer)).await.ok();
    }
    assert_eq!(nodes[0].network.peers().len(), 2);
}

#[tokio::test]
async fn the_inbound_limit_refuses_only_non_validators() {
    let limits = Limits { inbound: 2, ..Limits::default() };
    let mut node = Node::start(NetworkConfig { limits, ..config(1, &[1, 2]) });
    let peers = vec![node.address()];
    let strangers: Vec<Node> = (5..8)
        .map(|number| Node::start(NetworkConfig { peers: peers.clone(), ..config(number, &[1, 2]) }))
        .collect();
    within("a refusal", async {
        while node.network.counters().connections_refused == 0 {
            tokio::task::yield_now().await;
        }
    })
    .await;
    assert_eq!(node.network.peers().len(), 2);
    let mut validator = Node::start(NetworkConfig { peers: peers.clone(), ..config(2, &[1, 2]) });
    validator.connected(id(1)).await;
    node.connected(id(2)).await;
    assert_eq!(strangers.len(), 3);
}

#[tokio::test]
async fn peer_info_includes_round_trip_time_and_agent_version() {
    let nodes = validators(2).await;
    let described = within("a round trip and a version", async {
        loop {
            let peers = nodes[0].network.peers();
            if peers.iter().any(|peer| peer.rtt.is_some() && !peer.version.is_empty()) {
                break peers;
            }
            tokio::task::yield_now().await;
        }
    })
    .await;
    assert_eq!(described.len(), 1);
    assert_eq!((described[0].node, described[0].validator, described[0].inbound), (id(2), true, true));
    assert_eq!(described[0].version, format!("witan/{}", env!("CARGO_PKG_VERSION")));
}
