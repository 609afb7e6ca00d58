//! Recovery of nodes after a disconnection, a crash or invalid responses.

use crate::cluster::{Cluster, client, node};
use crate::disk::Disk;
use std::time::Duration;
use witan_ledger::{LedgerError, Store};
use witan_replica::message::Heartbeat;
use witan_replica::{Admission, Event, Message};
use witan_types::transaction::MAX_VALUE_BYTES;
use witan_types::{Account, Op, Transaction};

fn requests_for_blocks(cluster: &Cluster, place: usize) -> usize {
    let asked = &cluster.nodes[place].asked;
    asked.iter().filter(|(_, message)| matches!(message, Message::BlocksRequest { .. })).count()
}

fn lie(cluster: &Cluster, sealed: u64) -> Message {
    let wall_ms = cluster.now().wall_ms;
    Message::Heartbeat(Heartbeat { wall_ms, executed: sealed, sealed, votes: true, reaches_quorum: true })
}

#[test]
fn a_follower_syncs_sealed_blocks_over_several_responses() {
    let mut cluster = Cluster::running(4, 1);
    cluster.isolate(4);
    (0..300).for_each(|salt| {
        cluster.execute(salt as usize % 4, salt);
    });
    assert_eq!((cluster.height(0), cluster.height(4)), (301, 1));
    (0..4).for_each(|other| cluster.connect(4, other));
    cluster.run(Duration::from_secs(2));
    cluster.assert_sealed_alike(301);
}

#[test]
fn a_validator_behind_the_engines_history_fetches_sealed_blocks() {
    let mut cluster = Cluster::running(4, 0);
    cluster.isolate(3);
    (0..60).for_each(|salt| {
        cluster.execute(salt as usize % 3, salt);
        cluster.run(Duration::from_millis(1_500));
    });
    cluster.connect_all();
    cluster.run(Duration::from_secs(10));
    assert!(requests_for_blocks(&cluster, 3) > 0);
    let height = cluster.height(0);
    cluster.assert_sealed_alike(height);
    let before = cluster.nodes[3].sent.len();
    cluster.execute(3, 1_000);
    assert!(cluster.nodes[3].sent[before..].iter().any(|message| matches!(message, Message::Shares { .. })));
    cluster.assert_sealed_alike(height + 1);
}

/// Peers send a heartbeat once a second and sealed the block after their last one. Their engines report it as pruned.
#[test]
fn a_validator_requests_a_missed_block_before_peers_announce_its_seal() {
    let mut cluster = Cluster::of(4, 0);
    (0..3).for_each(|one| (0..one).for_each(|other| cluster.connect(one, other)));
    cluster.run(Duration::from_millis(200));
    assert_eq!((cluster.height(0), cluster.height(3)), (1, 0));
    cluster.loses = |_, to, message| to == 3 && matches!(message, Message::Heartbeat(_));
    (0..3).for_each(|other| cluster.connect(3, other));
    let wall_ms = cluster.now().wall_ms;
    let before =
        Message::Heartbeat(Heartbeat { wall_ms, executed: 1, sealed: 0, votes: true, reaches_quorum: true });
    (0..3).for_each(|other| cluster.tell(other, 3, &before));
    cluster.run(Duration::from_millis(500));
    assert_eq!(cluster.height(3), 1);
}

#[test]
fn a_validator_without_its_ledger_does_not_vote_until_it_has_synced() {
    let mut cluster = Cluster::running(4, 0);
    (0..30).for_each(|salt| {
        cluster.execute(0, salt);
    });
    cluster.crash(3);
    cluster.nodes[3].disk = Disk::default();
    cluster.loses = |_, to, message| to == 3 && matches!(message, Message::Blocks(_));
    let before = cluster.nodes[3].sent.len();
    cluster.restart(3);
    cluster.run(Duration::from_secs(5));
    assert!(cluster.status(3).consensus.is_none());
    assert!(!cluster.nodes[3].sent[before..].iter().any(|message| matches!(message, Message::Engine(_))));
    cluster.loses = |_, _, _| false;
    cluster.run(Duration::from_secs(10));
    assert!(cluster.status(3).consensus.is_some());
    // A quorum needs this validator from here on.
    cluster.crash(2);
    cluster.execute(0, 100);
    cluster.run(Duration::from_secs(5));
    let height = cluster.height(0);
    assert!(height > 31);
    assert_eq!(cluster.nodes[3].disk.read(|store| store.sealed_tip()), height);
}

#[test]
fn a_validator_that_lost_its_seals_fetches_only_the_seals_and_votes_again() {
    let mut cluster = Cluster::running(4, 0);
    cluster.nodes[3].loses_seals = true;
    (0..30).for_each(|salt| {
        cluster.execute(0, salt);
    });
    assert_eq!(cluster.nodes[3].disk.read(|store| (store.tip(), store.sealed_tip())), (Some(31), 1));
    cluster.crash(3);
    cluster.nodes[3].loses_seals = false;
    cluster.run(Duration::from_secs(5));
    cluster.restart(3);
    cluster.run(Duration::from_secs(10));
    (1..=31).for_each(|height| cluster.assert_sealed_alike(height));
    // With node 0 down, every quorum needs node 3.
    cluster.crash(0);
    cluster.execute(1, 1_000);
    cluster.run(Duration::from_secs(10));
    assert!(cluster.height(1) > 31);
}

#[test]
fn nodes_that_crash_one_after_another_under_load_lose_nothing() {
    let mut cluster = Cluster::running(4, 1);
    let mut all = vec![];
    for salt in 0..60_u64 {
        let place = salt as usize % 5;
        let transaction = cluster.put(salt);
        let keeper = (place + 1) % 5;
        // The last writes before the crash may not be durable.
        cluster.nodes[place].log_stalls = salt % 3 == 0;
        cluster.nodes[place].loses_seals = salt % 4 == 0;
        cluster.submit(keeper, &transaction);
        all.push((keeper, transaction));
        cluster.run(Duration::from_millis(salt * 7 % 50));
        cluster.crash(place);
        cluster.nodes[place].log_stalls = false;
        cluster.nodes[place].loses_seals = false;
        cluster.run(Duration::from_millis(100 + salt * 37));
        cluster.restart(place);
        cluster.run(Duration::from_millis(salt * 13));
    }
    cluster.run(Duration::from_secs(20));
    cluster.assert_sealed_alike(cluster.height(0));
    for (_, transaction) in all {
        let found =
            |place: usize| cluster.nodes[place].disk.find_transaction(&transaction.id()).map(|(at, _)| at);
        assert_eq!(found(0), found(4));
    }
}

#[test]
fn a_node_that_crashed_before_genesis_was_written_starts_again() {
    let mut cluster = Cluster::of(4, 0);
    cluster.crash(2);
    cluster.nodes[2].disk = Default::default();
    cluster.connect_all();
    cluster.run(Duration::from_secs(1));
    cluster.restart(2);
    cluster.execute(0, 1);
    cluster.run(Duration::from_secs(2));
    cluster.assert_sealed_alike(cluster.height(0));
}

#[test]
fn a_ledger_with_a_seal_above_its_tip_is_refused() {
    let mut cluster = Cluster::running(4, 0);
    cluster.execute(0, 1);
    let seal = cluster.nodes[0].disk.seal(2).unwrap();
    cluster.crash(0);
    cluster.nodes[0].disk = Default::default();
    cluster.open(0).unwrap();
    cluster.deliver();
    cluster.crash(0);
    cluster.nodes[0].disk.put_seal(seal);
    let refused = LedgerError::Missing { what: "block", height: 2, tip: 0 };
    assert_eq!(cluster.open(0), Err(refused));
}

#[test]
fn a_peer_that_advertises_blocks_it_lacks_is_rarely_queried() {
    let mut cluster = Cluster::running(4, 1);
    cluster.isolate(4);
    cluster.connect(4, 3);
    cluster.deliver();
    cluster.loses = |from, to, message| (from, to) == (3, 4) && matches!(message, Message::Heartbeat(_));
    let boast = lie(&cluster, u64::MAX);
    cluster.tell(3, 4, &boast);
    let before = requests_for_blocks(&cluster, 4);
    cluster.run(Duration::from_secs(10));
    let asked = requests_for_blocks(&cluster, 4) - before;
    assert!(asked <= 12, "{asked}: no more than one each second, and one after each block that came");
}

#[test]
fn a_useless_response_is_not_retried_immediately() {
    let mut cluster = Cluster::running(4, 1);
    cluster.isolate(4);
    let boast = lie(&cluster, u64::MAX);
    let old = cluster.ask(1, 0, &Message::BlocksRequest { from: 1 }).remove(0);
    assert!(matches!(&old, Message::Blocks(blocks) if !blocks.is_empty()));
    cluster.deliver();
    cluster.step(4, Event::PeerUp(node(3)));
    cluster.tell(3, 4, &boast);
    let before = requests_for_blocks(&cluster, 4);
    for _ in 0..50 {
        cluster.tell(3, 4, &old);
    }
    assert!(requests_for_blocks(&cluster, 4) - before <= 1);
}

#[test]
fn a_failed_request_is_not_retried_immediately() {
    let mut cluster = Cluster::of(4, 1);
    cluster.loses = |_, _, message| matches!(message, Message::BlocksRequest { .. });
    cluster.connect_all();
    cluster.execute(0, 1);
    cluster.run(Duration::from_secs(5));
    assert!(requests_for_blocks(&cluster, 4) > 1, "it is made again, to several peers");
    cluster.loses = |_, _, _| false;
    cluster.run(Duration::from_secs(3));
    cluster.assert_sealed_alike(2);
}

#[test]
fn unsolicited_sealed_blocks_are_ignored() {
    let mut cluster = Cluster::running(4, 1);
    cluster.isolate(4);
    cluster.execute(0, 1);
    let blocks = cluster.ask(1, 0, &Message::BlocksRequest { from: 2 }).remove(0);
    cluster.tell(3, 4, &blocks);
    assert_eq!(cluster.height(4), 1);
}

#[test]
fn one_byzantine_peer_cannot_make_a_node_consider_itself_behind() {
    let mut cluster = Cluster::running(4, 1);
    let boast = lie(&cluster, u64::MAX);
    for (liar, kind) in [(4, "a stranger"), (3, "one of four validators")] {
        cluster.ask(liar, 0, &boast);
        cluster.tell(liar, 0, &boast);
        assert!(cluster.status(0).sealed_elsewhere <= cluster.height(0), "{kind}");
    }
}

#[test]
fn non_members_and_members_each_share_a_serving_quota_per_second() {
    let mut cluster = Cluster::running(4, 2);
    let request = Message::BlocksRequest { from: 1 };
    let is_full = |answer: &[Message]| matches!(answer, [Message::Blocks(blocks)] if !blocks.is_empty());
    for (greedy, other) in [(4, 5), (1, 2)] {
        let served = (0..100_000).take_while(|_| is_full(&cluster.ask(greedy, 0, &request))).count();
        assert!((1..100_000).contains(&served), "{served} answers until it has had its share");
        assert!(is_full(&cluster.ask(other, 0, &request)), "which leaves that of another one");
    }
    cluster.run(Duration::from_millis(1_100));
    assert!(is_full(&cluster.ask(4, 0, &request)), "and the next second is another one");
}

#[test]
fn a_follower_learns_of_a_quorum_from_its_only_reachable_validator() {
    let mut cluster = Cluster::running(4, 1);
    cluster.isolate(4);
    cluster.run(Duration::from_secs(5));
    assert!(!cluster.status(4).has_quorum);
    cluster.connect(4, 0);
    cluster.run(Duration::from_secs(2));
    assert_eq!((cluster.status(4).connected_validators.len(), cluster.status(4).has_quorum), (1, true));
    (2..4).for_each(|place| cluster.isolate(place));
    cluster.run(Duration::from_secs(6));
    assert!(!cluster.status(4).has_quorum, "nor does a validator that lost the others");
}

/// Simulates members restored from old copies of their logs: the follower has a block that they have lost.
#[test]
fn a_node_reports_a_conflict_with_its_sealed_chain() {
    let [mut before, mut after] = [1, 2].map(|salt| {
        let mut cluster = Cluster::running(4, 1);
        cluster.execute(0, salt);
        cluster.run(Duration::from_secs(2));
        cluster
    });
    after.isolate(4);
    after.nodes[4] = before.nodes.pop().unwrap();
    after.execute(0, 3);
    assert!(!after.status(4).contradicted);
    (0..4).for_each(|place| after.connect(place, 4));
    after.run(Duration::from_secs(5));
    assert!(after.status(4).contradicted && !after.status(0).contradicted);
}
#[test]
fn an_unresponsive_validator_does_not_block_sync() {
    let mut cluster = Cluster::running(4, 1);
    cluster.isolate(4);
    (0..1_200).for_each(|salt| {
        cluster.execute(salt as usize % 4, salt);
    });
    // Node 2 sends heartbeats as usual, but never delivers blocks.
    cluster.loses = |from, to, message| (from, to) == (2, 4) && matches!(message, Message::Blocks(_));
    (0..4).for_each(|other| cluster.connect(4, other));
    cluster.run(Duration::from_secs(10));
    assert!(cluster.height(4) >= 1_201, "{}", cluster.height(4));
}

#[test]
fn sync_falls_back_to_smaller_responses_on_a_link_that_drops_large_ones() {
    let mut cluster = Cluster::running(4, 1);
    cluster.isolate(4);
    for salt in 0..40 {
        let large = Op::Put { key: "key".into(), value: vec![0; MAX_VALUE_BYTES] };
        let signer = Account(client().public());
        let (chain, expires_at_ms) = (cluster.genesis.chain(), cluster.now().wall_ms + 60_000);
        let transaction =
            Transaction { chain, signer, salt, expires_at_ms, checks: vec![], ops: vec![large] };
        assert_eq!(cluster.submit(0, &transaction.sign(&client())), Admission::Pending);
        cluster.run(Duration::from_millis(100));
    }
    let height = cluster.height(0);
    cluster.loses = |_, to, message| {
        to == 4 && matches!(message, Message::Blocks(_)) && message.bytes().len() > 256 * 1024
    };
    (0..4).for_each(|other| cluster.connect(4, other));
    cluster.run(Duration::from_secs(300));
    cluster.assert_sealed_alike(height);
}

#[test]
fn a_syncing_validator_does_not_gossip_its_old_blocks() {
    let mut cluster = Cluster::running(4, 0);
    (0..200).for_each(|salt| {
        cluster.execute(salt as usize % 4, salt);
    });
    let told = |cluster: &Cluster| {
        let sealed = cluster.nodes[3].gossiped.iter();
        sealed.filter(|message| matches!(message, Message::SealedHeader(_))).count()
    };
    let at_first = told(&cluster);
    cluster.crash(3);
    cluster.nodes[3].disk = Disk::default();
    cluster.nodes[3].gossiped.clear();
    cluster.restart(3);
    cluster.run(Duration::from_secs(10));
    cluster.assert_sealed_alike(201);
    assert!(told(&cluster) * 2 < at_first, "{} of {at_first} again", told(&cluster));
}
