//! What a node accepts reaches the leader: after an outage, and around a broken link.

use crate::cluster::{Cluster, GROUP, client, genesis, key, node};
use std::time::Duration;
use witan_consensus::engine::Instance;
use witan_consensus::pbft::Pbft;
use witan_replica::{Admission, Event, Message, MessageVerifier, Origin, Ticket};
use witan_types::{Committee, EngineKind, Epoch, FaultModel, Op, Scheme, SignedTransaction, Transaction};

const SECOND: Duration = Duration::from_secs(1);

fn sized(cluster: &Cluster, salt: u64, bytes: usize) -> SignedTransaction {
    let ops = vec![Op::Put { key: "key".into(), value: vec![7; bytes] }];
    Transaction { ops, ..cluster.put(salt).transaction }.sign(&client())
}

fn submit_large(cluster: &mut Cluster, at: usize, count: u64) {
    for salt in 0..count {
        assert_eq!(cluster.submit(at, &sized(cluster, salt, 60_000)), Admission::Pending);
    }
}

fn transactions_in<'a>(messages: impl IntoIterator<Item = &'a Message>) -> usize {
    let count = |message: &Message| match message {
        Message::Transactions(list) | Message::Batch(list) => list.len(),
        _ => 0,
    };
    messages.into_iter().map(count).sum()
}

#[test]
fn a_followers_backlog_leaves_as_fast_as_the_validator_takes_it() {
    let mut cluster = Cluster::running(1, 1);
    cluster.isolate(1);
    cluster.deliver();
    submit_large(&mut cluster, 1, 100);
    cluster.connect_all();
    // Without gossip, the follower hears of blocks once a second.
    cluster.run(8 * SECOND);
    assert_eq!(cluster.status(1).mempool_count, 0);
    assert_eq!(transactions_in(cluster.nodes[1].asked.iter().map(|it| &it.1)), 100, "each is sent once");
}

#[test]
fn a_backlog_that_drains_is_not_sent_again() {
    let mut genesis = genesis(4);
    (genesis.parameters.block_time_ms, genesis.parameters.max_block_bytes) = (500, 256 * 1024);
    let mut cluster = Cluster::of_genesis(genesis, 1);
    cluster.connect_all();
    cluster.run(2 * SECOND);
    submit_large(&mut cluster, 4, 100);
    cluster.run(5 * SECOND);
    assert!((1..100).contains(&cluster.status(4).mempool_count), "the backlog outlasts the first timeout");
    assert_eq!(transactions_in(cluster.nodes[4].asked.iter().map(|it| &it.1)), 100);
    assert_eq!(transactions_in(cluster.nodes.iter().flat_map(|it| &it.sent)), 100);
}

#[test]
fn a_transaction_counts_as_drained_only_once_it_is_written() {
    let mut cluster = Cluster::running(4, 0);
    let counts = |cluster: &Cluster| {
        let backlog = cluster.nodes[0].replica.as_ref().unwrap().backlog().unwrap();
        [cluster.status(0).mempool_count as u64, backlog.pending.clients().count, backlog.drained.count]
    };
    cluster.nodes[0].ledger_stalls = true;
    let list = (0..3).map(|salt| (Origin::Client([10, 0, 0, 1].into()), cluster.put(salt).into())).collect();
    cluster.step(0, Event::SubmitFrom(Ticket(1), list));
    cluster.run(SECOND);
    assert_eq!(counts(&cluster), [0, 3, 0]);
    cluster.on_the_way.push_back((0, Event::Written(u64::MAX)));
    cluster.deliver();
    assert_eq!(counts(&cluster), [0, 0, 3]);
}

fn running(engine: EngineKind) -> Cluster {
    let mut genesis = genesis(4);
    genesis.groups[1].engine = engine;
    let mut cluster = Cluster::of_genesis(genesis, 0);
    if engine == EngineKind::Pbft {
        let committee = Committee::new((0..4).map(|it| key(it).public()).collect(), FaultModel::Byzantine);
        let instance = Instance { chain: cluster.genesis.chain(), group: GROUP, epoch: Epoch(1) };
        let (committee, nodes) = (committee.under(Scheme::StandIn), [0, 1, 2, 3].map(node));
        cluster.verifier = MessageVerifier::new::<Pbft>(instance, committee, &nodes, Default::default());
    }
    cluster.connect_all();
    cluster.run(SECOND);
    cluster
}

#[test]
fn members_pass_on_what_the_leader_lacks_before_they_suspect_it() {
    for engine in [EngineKind::Pbft, EngineKind::HotStuff] {
        // Inline, and in a batch.
        for bytes in [10, 10_000] {
            let mut cluster = running(engine);
            let leader = cluster.status(0).consensus.unwrap().leader.unwrap();
            let (cut, other) = ((usize::from(leader.0) + 2) % 4, (usize::from(leader.0) + 3) % 4);
            cluster.disconnect(leader.0.into(), cut);
            let transaction = sized(&cluster, 1, bytes);
            cluster.submit(cut, &transaction);
            cluster.run(SECOND * 3 / 4);
            assert_eq!(cluster.submit(other, &transaction), Admission::Final(2), "{engine}, {bytes} bytes");
            assert_eq!(cluster.status(other).tip.proposer, leader);
            cluster.run(5 * SECOND);
            assert_eq!(cluster.submit(cut, &transaction), Admission::Final(2));
        }
    }
}

#[test]
fn an_isolated_node_reports_its_old_backlog_until_it_has_handed_it_over() {
    for at in [0, 4] {
        let mut cluster = Cluster::running(4, 1);
        let report = |cluster: &Cluster| {
            let backlog = cluster.nodes[at].replica.as_ref().unwrap().backlog().unwrap();
            (cluster.status(at).backlog_age.as_secs(), backlog.is_cut_off)
        };
        cluster.isolate(at);
        submit_large(&mut cluster, at, 1);
        cluster.run(3 * SECOND);
        assert_eq!(report(&cluster), (2, false));
        cluster.run(4 * SECOND);
        assert_eq!(report(&cluster), (6, true));
        cluster.connect_all();
        cluster.run(3 * SECOND);
        assert_eq!(report(&cluster), (0, false));
    }
}
