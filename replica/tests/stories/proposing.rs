//! Timing of block proposals.

use crate::cluster::{Cluster, client, genesis, node};
use std::sync::Arc;
use std::time::Duration;
use witan_ledger::Store as _;
use witan_replica::{Admission, Event, Message, Notice};
use witan_types::{Account, Block, Key, Op, Transaction};

const MINUTE: Duration = Duration::from_secs(60);

#[test]
fn the_first_block_is_proposed_as_soon_as_a_quorum_is_connected() {
    let mut cluster = Cluster::of(4, 0);
    cluster.connect(0, 1);
    cluster.run(Duration::from_secs(3));
    assert_eq!(cluster.height(0), 0, "two of four are no quorum");
    cluster.connect(0, 2);
    cluster.connect(1, 2);
    cluster.run(Duration::from_secs(4));
    assert_eq!(cluster.height(0), 1, "and one block is enough for a start");

    let mut whole = Cluster::of(4, 0);
    whole.connect_all();
    whole.run(Duration::from_millis(1));
    assert_eq!(whole.height(0), 1);
    whole.assert_sealed_alike(1);
}

#[test]
fn an_idle_network_produces_exactly_one_block_per_idle_interval() {
    let mut cluster = Cluster::running(4, 0);
    let before = cluster.height(0);
    cluster.run(6 * MINUTE);
    assert_eq!(cluster.height(0) - before, 6, "an idle interval is a minute");
    assert_eq!(cluster.status(0).consensus.unwrap().consecutive_timeouts, 0, "and nobody grows impatient");
}

#[test]
fn idle_groups_align_their_blocks_regardless_of_earlier_load() {
    let times_ms = [0, 17].map(|later_s| {
        let mut cluster = Cluster::running(4, 0);
        cluster.run(Duration::from_secs(later_s));
        cluster.execute(0, 1);
        cluster.run(2 * MINUTE);
        cluster.nodes[0].disk.read(|store| store.block(cluster.height(0))).unwrap().header.time_ms
    });
    let [one, other] = times_ms.map(|time_ms| time_ms % 60_000);
    assert!(one < 10 && other < 10, "{times_ms:?}: at full minutes");
}

#[test]
fn a_transaction_needs_one_block_whichever_node_admits_it() {
    for validators in [1, 4] {
        let mut cluster = Cluster::running(validators, 0);
        for salt in 0..8 {
            let before = cluster.height(0);
            cluster.execute(salt as usize % validators, salt);
            assert_eq!(
                cluster.height(0),
                before + 1,
                "of {validators}: the next leader makes no empty block"
            );
        }
    }
}

#[test]
fn a_leader_pauses_at_sixteen_unsealed_blocks_until_seals_arrive() {
    let mut cluster = Cluster::running(4, 0);
    cluster.loses = |_, _, message| matches!(message, Message::Shares { .. } | Message::Seals(_));
    for salt in 0..40 {
        let transaction = cluster.put(salt);
        cluster.submit(0, &transaction);
        cluster.run(Duration::from_millis(50));
    }
    let status = cluster.status(0);
    assert_eq!((status.sealed, status.tip.height), (1, 17));
    assert!(status.mempool_count > 0);
    cluster.loses = |_, _, _| false;
    cluster.run(Duration::from_secs(20));
    let status = cluster.status(0);
    assert_eq!((status.sealed, status.mempool_count), (status.tip.height, 0));
    cluster.assert_sealed_alike(status.sealed);
}

#[test]
fn a_single_validator_that_crashed_before_its_seals_were_written_seals_again() {
    let mut cluster = Cluster::running(1, 0);
    cluster.nodes[0].loses_seals = true;
    (0..20).for_each(|salt| {
        cluster.execute(0, salt);
    });
    cluster.crash(0);
    assert_eq!(cluster.nodes[0].disk.read(witan_ledger::Store::sealed_tip), 1);
    cluster.nodes[0].loses_seals = false;
    cluster.restart(0);
    cluster.execute(0, 20);
    cluster.assert_sealed_alike(22);
}

#[test]
fn engine_messages_are_sent_only_after_their_record_is_durable() {
    let mut cluster = Cluster::running(4, 0);
    (0..4).for_each(|place| cluster.nodes[place].log_stalls = true);
    (0..4).for_each(|place| cluster.nodes[place].sent.clear());
    let transaction = cluster.put(1);
    (0..4).for_each(|place| {
        cluster.submit(place, &transaction);
    });
    cluster.run(Duration::from_secs(5));
    let engine_messages = |cluster: &Cluster| {
        let sent = cluster.nodes.iter().flat_map(|node| &node.sent);
        sent.filter(|message| matches!(message, Message::Engine(_))).count()
    };
    assert_eq!(engine_messages(&cluster), 0, "a proposal and time-outs wait for four disks");
    (0..4).for_each(|place| cluster.flush_log(place));
    cluster.run(Duration::from_secs(5));
    assert!(engine_messages(&cluster) > 0);
    assert_eq!(cluster.submit(0, &transaction), Admission::Final(2));
}

#[test]
fn clients_are_notified_of_a_block_only_after_it_is_written() {
    let mut cluster = Cluster::running(4, 0);
    let transaction = cluster.execute(0, 1);
    let told = cluster.nodes[3].notices.iter().any(|notice| match notice {
        Notice::Committed(commit) => commit.receipts.iter().any(|receipt| receipt.id == transaction.id()),
        Notice::Sealed(_) | Notice::Expired(_) | Notice::Dropped(_) => false,
    });
    assert!(told);
    let late = cluster.put(2);
    cluster.nodes[0].notices.clear();
    cluster.submit(0, &late);
    assert!(cluster.nodes[0].notices.is_empty(), "nothing is written in the step that takes it in");
}

#[test]
fn a_partitioned_leader_is_replaced_and_catches_up_after_reconnecting() {
    let mut cluster = Cluster::running(4, 0);
    for round in 0..4 {
        cluster.isolate(round);
        let other = (round + 1) % 4;
        let transaction = cluster.put(round as u64);
        cluster.submit(other, &transaction);
        cluster.run(Duration::from_secs(10));
        assert!(matches!(cluster.submit(other, &transaction), Admission::Final(_)), "round {round}");
        cluster.connect_all();
        cluster.run(Duration::from_secs(10));
        assert!(matches!(cluster.submit(round, &transaction), Admission::Final(_)), "round {round}");
    }
    assert_eq!(cluster.nodes.iter().map(|node| node.accused.len()).sum::<usize>(), 0);
    cluster.step(0, Event::PeerDown(node(3)));
}

#[test]
fn a_leader_that_crashed_does_not_repeat_the_transactions_of_its_undecided_block() {
    let mut cluster = Cluster::running(1, 0);
    let transaction = cluster.put(1);
    cluster.submit(0, &transaction);
    cluster.crash(0);
    cluster.restart(0);
    // The client saw no answer, so it sends the same bytes again.
    cluster.submit(0, &transaction);
    let other = cluster.put(2);
    cluster.submit(0, &other);
    cluster.run(Duration::from_secs(5));
    let carried = cluster.nodes[0].disk.read(|disk| {
        let blocks = (0..=disk.tip().unwrap()).filter_map(|height| disk.block(height));
        let ids =
            |block: Arc<Block>| block.payload.transactions().map(|signed| signed.id()).collect::<Vec<_>>();
        blocks.flat_map(ids).collect::<Vec<_>>()
    });
    assert_eq!(carried, [transaction.id(), other.id()]);
}

/// Asserts the block interval under one transaction every 10 ms with this batching delay factor. Blocks are counted
/// over a multiple of every interval, and the first transaction may add one block.
fn assert_distance(cluster: &mut Cluster, stretch: u32, distance_ms: u64) {
    const WATCHED_MS: u64 = 2_000;
    (0..4).for_each(|place| cluster.step(place, Event::Stretch(stretch)));
    cluster.run(Duration::from_millis(400));
    let before = cluster.height(0);
    for _ in 0..WATCHED_MS / 10 {
        let transaction = cluster.put(cluster.elapsed.as_millis() as u64);
        assert_eq!(cluster.submit(0, &transaction), Admission::Pending);
        cluster.run(Duration::from_millis(10));
    }
    assert_eq!(cluster.status(0).consensus.unwrap().consecutive_timeouts, 0);
    let (made, expected) = (cluster.height(0) - before, WATCHED_MS / distance_ms);
    assert!((expected..=expected + 1).contains(&made), "{made} blocks with {stretch}, not {expected}");
}

#[test]
fn blocks_are_spaced_out_only_under_cpu_pressure() {
    let mut cluster = Cluster::running(4, 0);
    assert_distance(&mut cluster, 1, 10);
    assert_distance(&mut cluster, 4, 100);
    // The interval is capped, however high the CPU pressure is.
    assert_distance(&mut cluster, u32::MAX, 400);
    assert_distance(&mut cluster, 1, 10);
}

#[test]
fn the_batching_delay_never_causes_a_leader_timeout() {
    let mut genesis = genesis(4);
    genesis.parameters.base_timeout_ms = 80;
    let mut cluster = Cluster::of_genesis(genesis, 0);
    cluster.connect_all();
    cluster.run(Duration::from_millis(200));
    // Half of the timeout.
    assert_distance(&mut cluster, 2, 40);
}

/// Each block changes 7 MB, which stays in memory until it is written.
#[test]
fn a_leader_stops_proposing_while_its_disk_lags() {
    let mut cluster = Cluster::running(1, 0);
    let append = |cluster: &Cluster, salt: u64, bytes: usize| {
        let item = vec![0; bytes];
        let ops = (0..120_u32)
            .map(|key| Op::Append { key: Key::from(key.to_string().as_str()), item: item.clone() });
        let (chain, signer) = (cluster.genesis.chain(), Account(client().public()));
        let expires_at_ms = cluster.now().wall_ms + 60_000;
        Transaction { chain, signer, salt, expires_at_ms, checks: vec![], ops: ops.collect() }.sign(&client())
    };
    let mut salts = 0..;
    let mut append = |cluster: &mut Cluster, bytes| {
        let transaction = append(cluster, salts.next().unwrap(), bytes);
        assert_eq!(cluster.submit(0, &transaction), Admission::Pending);
        cluster.run(Duration::from_millis(50));
    };
    (0..60).for_each(|_| append(&mut cluster, 1_000));
    let before = cluster.height(0);
    cluster.nodes[0].ledger_stalls = true;
    (0..40).for_each(|_| append(&mut cluster, 1));
    let blocks = cluster.height(0) - before;
    assert!((10..25).contains(&blocks), "{blocks} blocks");
    cluster.nodes[0].ledger_stalls = false;
    cluster.on_the_way.push_back((0, Event::Written(u64::MAX)));
    cluster.run(Duration::from_secs(1));
    assert_eq!(cluster.status(0).mempool_count, 0);
}

/// A group of four with about 600 blocks. The last member has a slow disk, so it has executed few of them and knows few
/// more.
fn with_a_slow_disk() -> Cluster {
    let mut cluster = Cluster::running(4, 0);
    let before = cluster.height(3);
    cluster.nodes[3].ledger_stalls = true;
    (0..600).for_each(|salt| drop(cluster.execute(0, salt)));
    let (others, behind) = (cluster.height(0) - before, cluster.height(3) - before);
    assert!(others > 300 && behind < 140, "{others} blocks, {behind} of them where the disk is slow");
    let consensus = cluster.status(3).consensus.unwrap();
    assert!(consensus.decided - before < 220, "{} blocks stand in its memory", consensus.decided - before);
    assert_eq!(consensus.consecutive_timeouts, 0, "it gives no view up that it does not hear of");
    assert!(cluster.status(3).waits_for_disk && !cluster.status(0).waits_for_disk);
    assert_eq!(cluster.status(0).connected_validators.len(), 3, "it says that it does not vote");
    cluster
}

fn disk_catches_up(cluster: &mut Cluster) {
    cluster.nodes[3].ledger_stalls = false;
    cluster.on_the_way.push_back((3, Event::Written(u64::MAX)));
    cluster.run(Duration::from_secs(3));
    assert_eq!(cluster.height(3), cluster.height(0));
    assert_eq!(cluster.status(3).sealed, cluster.status(0).sealed);
}

#[test]
fn a_member_with_a_lagging_disk_pauses_execution_without_blocking_others() {
    disk_catches_up(&mut with_a_slow_disk());
}

#[test]
fn a_member_whose_disk_lagged_replaces_a_failed_member_in_the_quorum() {
    let mut cluster = with_a_slow_disk();
    cluster.crash(2);
    // Further seals need this member, and only this member lacks the blocks decided so far.
    (600..620).for_each(|salt| drop(cluster.execute(0, salt)));
    disk_catches_up(&mut cluster);
    let before = cluster.height(0);
    cluster.execute(0, 620);
    assert!(cluster.height(0) > before);
    assert_eq!(cluster.status(0).mempool_count, 0);
}
