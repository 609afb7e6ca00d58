//! Dissemination of transactions in batches ahead of proposals.

use crate::cluster::{Cluster, client, node};
use std::time::Duration;
use witan_ledger::{MAX_NAMED_BATCHES, Store as _};
use witan_replica::message::BatchContents;
use witan_replica::{Admission, Event, Message, NoCache, Rejection, Ticket};
use witan_types::batch::MAX_BATCH_TRANSACTIONS;
use witan_types::{
    BatchName, HeldBatch, Holders, IdentifiedTransaction, Op, QuorumSignatures, Signature, SignedTransaction,
    ValidatorIndex, Wire as _,
};

/// The number of transactions per batch in these tests.
const COUNT: u64 = 40;

/// Four validators, and enough transactions to form a batch.
fn with_load() -> (Cluster, Vec<SignedTransaction>) {
    let cluster = Cluster::running(4, 0);
    let list = (0..COUNT).map(|salt| cluster.put(salt)).collect();
    (cluster, list)
}

/// Submits all transactions at once.
fn submit_all(cluster: &mut Cluster, place: usize, list: &[SignedTransaction]) {
    let known = list.iter().cloned().map(IdentifiedTransaction::from).collect();
    cluster.step(place, Event::Submit(Ticket(1_000_000), known));
    let admissions = std::mem::take(&mut cluster.nodes[place].admissions);
    assert_eq!(admissions, vec![Admission::Pending; list.len()]);
}

/// Asserts that every node executed each transaction once, in complete blocks, and has the same sealed chain.
fn all_have(cluster: &Cluster, list: &[SignedTransaction]) {
    for (place, state) in cluster.nodes.iter().enumerate() {
        for signed in list {
            assert!(state.disk.read(|store| store.find_transaction(&signed.id()).is_some()), "node {place}");
        }
        assert_eq!(cluster.status(place).mempool_count, 0, "node {place}");
        let tip = cluster.height(place);
        let blocks = (1..=tip).map(|height| state.disk.read(|store| store.block(height).unwrap()));
        let whole: Vec<_> = blocks.collect();
        assert!(whole.iter().all(|block| block.is_whole()), "what is on disk carries what it names");
        let carried: usize = whole.iter().map(|block| block.payload.transactions().count()).sum();
        assert_eq!(carried, list.len());
    }
}

/// Returns the number of batch references and of inline transactions in each proposal that a node sent.
fn proposed(cluster: &Cluster) -> Vec<(usize, usize)> {
    use witan_consensus::hotstuff::Message as Inner;
    let sent = cluster.nodes.iter().flat_map(|state| &state.sent);
    let engine = sent.filter_map(|message| match message {
        Message::Engine(bytes) => Inner::decode(bytes).ok(),
        _ => None,
    });
    let proposals = engine.filter_map(|message| match message {
        Inner::Proposal(proposal) => Some(proposal.block),
        _ => None,
    });
    let counts = proposals.map(|block| (block.payload.named().count(), block.payload.transactions().count()));
    counts.filter(|counts| *counts != (0, 0)).collect()
}

#[test]
fn a_batch_is_sent_once_and_blocks_reference_it_by_name() {
    let (mut cluster, list) = with_load();
    submit_all(&mut cluster, 1, &list);
    cluster.run(Duration::from_secs(2));
    all_have(&cluster, &list);
    assert_eq!(proposed(&cluster), [(1, 0)], "one proposal, with one name");
    let sent = |message: &&Message| matches!(message, Message::Batch(_) | Message::Transactions(_));
    let times: Vec<usize> =
        cluster.nodes.iter().map(|state| state.sent.iter().filter(sent).count()).collect();
    assert_eq!(times, [0, 1, 0, 0], "and the transactions left one node once");
}

#[test]
fn a_full_block_is_proposed_without_delay() {
    // Several blocks of the default size would exceed the mempool's limits.
    let mut genesis = crate::cluster::genesis(4);
    genesis.parameters.max_block_bytes = 256 * 1024;
    let mut cluster = Cluster::of_genesis(genesis, 0);
    cluster.connect_all();
    cluster.run(Duration::from_millis(200));
    (0..4).for_each(|place| cluster.step(place, Event::Stretch(8)));
    let in_a_block =
        witan_ledger::cost::batch_capacity(&cluster.genesis.parameters) / cluster.put(0).size() as u64;
    let list: Vec<SignedTransaction> = (0..in_a_block * 7 / 2).map(|salt| cluster.put(salt)).collect();
    let before = cluster.height(0);
    submit_all(&mut cluster, 1, &list);
    // A quarter of the minimum block interval.
    cluster.run(Duration::from_millis(50));
    assert!(cluster.height(0) - before >= 3, "{} blocks", cluster.height(0) - before);
    assert!(cluster.status(0).mempool_count > 0, "what fills no block waits for more");
    cluster.run(Duration::from_secs(1));
    all_have(&cluster, &list);
}

#[test]
fn a_block_with_the_maximum_number_of_batches_is_proposed_without_delay() {
    let mut cluster = Cluster::running(4, 0);
    (0..4).for_each(|place| cluster.step(place, Event::Stretch(8)));
    let tip = cluster.status(0).tip;
    let holders = Holders { chain: tip.chain, group: tip.group, epoch: tip.epoch };
    for salt in 0..MAX_NAMED_BATCHES as u64 * 7 / 2 {
        let batch = vec![IdentifiedTransaction::from(cluster.put(salt))];
        let name = BatchName::of(&batch);
        let sign = |at| (ValidatorIndex(at as u16), name.sign(&holders, &crate::cluster::key(at)));
        let held = HeldBatch { name, held_by: QuorumSignatures::collect((0..3).map(sign)) };
        for message in [Message::Batch(batch), Message::BatchReady(held)] {
            (0..4).for_each(|to| cluster.tell((to + 1) % 4, to, &message));
        }
    }
    // A quarter of the minimum block interval.
    cluster.run(Duration::from_millis(50));
    let proposals = proposed(&cluster);
    assert_eq!(proposals.iter().filter(|(named, _)| *named == MAX_NAMED_BATCHES).count(), 3, "{proposals:?}");
}

#[test]
fn a_few_transactions_are_proposed_inline() {
    let mut cluster = Cluster::running(4, 0);
    cluster.execute(1, 1);
    cluster.run(Duration::from_secs(1));
    assert_eq!(proposed(&cluster), [(0, 1)]);
}

#[test]
fn transactions_that_arrive_close_together_share_a_batch() {
    let (mut cluster, list) = with_load();
    for signed in &list {
        assert_eq!(cluster.submit(2, signed), Admission::Pending);
    }
    cluster.run(Duration::from_secs(2));
    all_have(&cluster, &list);
    let travelled =
        |message: &&Message| matches!(message, Message::Batch(list) if list.len() as u64 == COUNT - 1);
    assert_eq!(
        cluster.nodes[2].sent.iter().filter(travelled).count(),
        1,
        "all but the first, which waited for nobody"
    );
}

#[test]
fn an_op_of_a_later_protocol_version_is_neither_acknowledged_nor_fit_for_relay() {
    for is_premature in [false, true] {
        let (mut cluster, mut list) = with_load();
        let mut last = cluster.put(COUNT).transaction;
        last.ops.extend(is_premature.then(|| Op::Renew { key: "key".into(), ttl_ms: 1 }));
        list.push(last.sign(&client()));
        let gossip = cluster.judged(1, &Message::Transactions(IdentifiedTransaction::each(list.clone())));
        assert_eq!((gossip.exceeds_protocol(4), gossip.exceeds_protocol(5)), (is_premature, false));
        cluster.tell(1, 0, &Message::Batch(IdentifiedTransaction::each(list)));
        cluster.run(Duration::from_millis(100));
        let is_held =
            cluster.nodes[0].sent.iter().any(|message| matches!(message, Message::BatchHeld { .. }));
        assert_eq!(is_held, !is_premature);
    }
}

#[test]
fn a_batch_is_acknowledged_only_once_it_is_durable() {
    let (mut cluster, list) = with_load();
    cluster.nodes[3].batches_stall = true;
    submit_all(&mut cluster, 0, &list);
    cluster.run(Duration::from_millis(500));
    let holds = |message: &Message| matches!(message, Message::BatchHeld { .. });
    assert!(!cluster.nodes[3].sent.iter().any(holds));
    assert!(cluster.nodes[2].sent.iter().any(holds));
    all_have(&cluster, &list);
}

#[test]
fn a_member_without_a_batch_still_votes_and_fetches_it_to_execute() {
    let (mut cluster, list) = with_load();
    cluster.loses = |_, to, message| to == 3 && matches!(message, Message::Batch(_));
    submit_all(&mut cluster, 0, &list);
    cluster.run(Duration::from_millis(500));
    all_have(&cluster, &list);
    let asked =
        cluster.nodes[3].asked.iter().filter(|(_, message)| matches!(message, Message::BatchesRequest(_)));
    assert_eq!(asked.count(), 1);
    assert_eq!(cluster.status(0).consensus.unwrap().consecutive_timeouts, 0, "and nobody waited for it");
}

#[test]
fn a_fetch_from_an_unresponsive_holder_is_retried_elsewhere() {
    let (mut cluster, list) = with_load();
    cluster.loses = |from, to, message| {
        (to == 3 && matches!(message, Message::Batch(_)))
            || (from == 3 && to != 2 && matches!(message, Message::BatchesRequest(_)))
    };
    submit_all(&mut cluster, 0, &list);
    cluster.run(Duration::from_secs(10));
    all_have(&cluster, &list);
    let asked: Vec<_> = cluster.nodes[3]
        .asked
        .iter()
        .filter(|(_, message)| matches!(message, Message::BatchesRequest(_)))
        .map(|(to, _)| *to)
        .collect();
    assert!(asked.contains(&node(2)) && asked.len() <= 3, "{asked:?}");
}

#[test]
fn a_fetch_does_not_wait_for_a_peer_without_the_batch() {
    let (mut cluster, list) = with_load();
    cluster.loses = |_, to, message| to == 3 && matches!(message, Message::Batch(_) | Message::Batches(_));
    submit_all(&mut cluster, 0, &list);
    cluster.run(Duration::from_millis(200));
    let asked = |cluster: &Cluster| {
        let asked = cluster.nodes[3].asked.iter();
        let asked = asked.filter(|(_, message)| matches!(message, Message::BatchesRequest(_)));
        asked.map(|(to, _)| (0..4).find(|place| node(*place) == *to).unwrap()).collect::<Vec<_>>()
    };
    let first = asked(&cluster);
    assert_eq!(first.len(), 1, "its answer is on its way");
    cluster.tell(first[0], 3, &Message::Batches(vec![]));
    assert_eq!(asked(&cluster).len(), 2, "at once");
    assert_ne!(asked(&cluster)[1], first[0]);
    for _ in 0..9 {
        let last = asked(&cluster).pop().unwrap();
        cluster.tell(last, 3, &Message::Batches(vec![]));
    }
    assert!(asked(&cluster).len() <= 4, "but not without end");
}

#[test]
fn an_uncertified_batch_delays_its_transactions_only_for_seconds() {
    let (mut cluster, mut list) = with_load();
    cluster.loses = |_, _, message| matches!(message, Message::BatchHeld { .. });
    submit_all(&mut cluster, 0, &list);
    let others: Vec<SignedTransaction> = (COUNT..2 * COUNT).map(|salt| cluster.put(salt)).collect();
    submit_all(&mut cluster, 1, &others);
    list.extend(others);
    cluster.run(Duration::from_secs(2));
    assert_eq!(cluster.height(0), 1, "they wait for the batch");
    cluster.run(Duration::from_secs(8));
    all_have(&cluster, &list);
    assert!(proposed(&cluster).iter().all(|(named, _)| *named == 0));
    // The batch is certified long after all blocks are decided, and its author returns later still.
    cluster.loses = |_, _, _| false;
    cluster.run(Duration::from_secs(8));
    cluster.crash(0);
    cluster.restart(0);
    cluster.run(Duration::from_secs(8));
    all_have(&cluster, &list);
}

#[test]
fn a_leader_that_cannot_execute_a_decided_block_does_not_repeat_its_batches() {
    let (mut cluster, list) = with_load();
    cluster.loses = |_, to, message| {
        let brings = |message: &Message| matches!(message, Message::Batches(_) | Message::Blocks(_));
        to == 2 && (brings(message) || matches!(message, Message::Batch(_) | Message::BatchReady(_)))
    };
    submit_all(&mut cluster, 0, &list);
    cluster.run(Duration::from_millis(100));
    let few: Vec<SignedTransaction> = (COUNT..COUNT + 8).map(|salt| cluster.put(salt)).collect();
    for signed in &few {
        assert_eq!(cluster.submit(0, signed), Admission::Pending);
        cluster.run(Duration::from_millis(300));
    }
    assert!(cluster.height(2) + 4 < cluster.height(0), "it waits for the batch");
    // The certificate arrives long after the batch was decided.
    cluster.loses = |_, to, message| to == 2 && matches!(message, Message::Batches(_) | Message::Blocks(_));
    let word =
        cluster.nodes[0].sent.iter().find(|message| matches!(message, Message::BatchReady(_))).cloned();
    cluster.tell(0, 2, &word.unwrap());
    let more = cluster.put(COUNT + 8);
    assert_eq!(cluster.submit(2, &more), Admission::Pending);
    cluster.run(Duration::from_millis(500));
    cluster.loses = |_, _, _| false;
    cluster.run(Duration::from_secs(8));
    all_have(&cluster, &[list, few, vec![more]].concat());
}

#[test]
fn withholding_a_batch_does_not_censor_its_transactions() {
    let (mut cluster, list) = with_load();
    let known = list.iter().cloned().map(IdentifiedTransaction::from).collect();
    // Node 3 sends only one member a batch of transactions that others submit later, and then stays silent.
    cluster.loses = |_, to, message| to == 3 && matches!(message, Message::BatchHeld { .. });
    cluster.tell(3, 0, &Message::Batch(known));
    for signed in &list {
        assert_eq!(cluster.submit(0, signed), Admission::Pending);
    }
    cluster.run(Duration::from_secs(8));
    all_have(&cluster, &list);
}

#[test]
fn acknowledged_batches_survive_a_restart() {
    let (mut cluster, list) = with_load();
    // No node receives the certificate, so no block references the batch.
    cluster.loses = |_, _, message| matches!(message, Message::BatchReady(_) | Message::Engine(_));
    submit_all(&mut cluster, 0, &list);
    cluster.run(Duration::from_millis(100));
    for place in 0..4 {
        cluster.crash(place);
    }
    for place in 0..4 {
        cluster.restart(place);
    }
    assert!(cluster.nodes.iter().all(|state| state.batches.len() == 1), "on every disk");
    cluster.loses = |_, to, message| to == 2 && matches!(message, Message::Batch(_));
    cluster.run(Duration::from_secs(8));
    for state in &cluster.nodes {
        assert!(
            list.iter().all(|signed| state.disk.read(|store| store.find_transaction(&signed.id()).is_some()))
        );
    }
}

#[test]
fn batches_of_old_unsealed_blocks_survive_a_restart() {
    let (mut cluster, list) = with_load();
    // Nothing is sealed for longer than a transaction's lifetime, and node 3 cannot execute the third block.
    cluster.loses = |_, to, message| {
        matches!(message, Message::Shares { .. } | Message::Seals(_))
            || (to == 3 && matches!(message, Message::Batch(_) | Message::Batches(_)))
    };
    cluster.execute(0, COUNT);
    submit_all(&mut cluster, 0, &list);
    cluster.run(Duration::from_secs(200));
    assert_eq!((cluster.height(3), cluster.status(0).sealed), (2, 1));
    // From now on every seal needs node 3.
    (0..3).for_each(|place| cluster.crash(place));
    (0..2).for_each(|place| cluster.restart(place));
    cluster.isolate(2);
    cluster.loses = |_, to, message| to == 3 && matches!(message, Message::Batch(_) | Message::Batches(_));
    cluster.run(Duration::from_secs(5));
    assert_eq!(cluster.status(0).sealed, 2);
    cluster.loses = |_, _, _| false;
    cluster.run(Duration::from_secs(30));
    assert!(cluster.height(0) > 3);
    assert_eq!(cluster.status(3).sealed, cluster.height(0));
}

#[test]
fn batches_are_deleted_once_their_blocks_are_durable() {
    let (mut cluster, list) = with_load();
    submit_all(&mut cluster, 0, &list);
    cluster.run(Duration::from_secs(1));
    all_have(&cluster, &list);
    let more = cluster.put(COUNT);
    cluster.submit(0, &more);
    cluster.run(Duration::from_secs(1));
    assert!(cluster.nodes.iter().all(|state| state.batches.is_empty()));
}

#[test]
fn ledger_writes_lost_in_a_power_failure_are_replayed_from_the_logs() {
    let (mut cluster, list) = with_load();
    cluster.nodes.iter_mut().for_each(|state| state.ledger_unsynced = true);
    let synced: Vec<_> = cluster.nodes.iter().map(|state| state.disk.copy()).collect();
    submit_all(&mut cluster, 0, &list);
    cluster.run(Duration::from_secs(1));
    all_have(&cluster, &list);
    let chain = cluster.nodes[0].disk.read(Clone::clone);
    assert!(cluster.nodes.iter().all(|state| state.batches.len() == 1), "kept until the ledger is durable");
    for (place, disk) in synced.into_iter().enumerate() {
        cluster.crash(place);
        cluster.nodes[place].disk = disk;
    }
    for place in 0..4 {
        cluster.restart(place);
    }
    cluster.run(Duration::from_secs(2));
    all_have(&cluster, &list);
    let again = (1..=chain.tip().unwrap()).map(|height| cluster.nodes[0].disk.outcome(height));
    assert!((1..).zip(again).all(|(height, outcome)| outcome == chain.outcome(height)));
}

#[test]
fn an_invalid_batch_certificate_is_rejected() {
    let (cluster, list) = with_load();
    let known: Vec<IdentifiedTransaction> = list.iter().cloned().map(Into::into).collect();
    let parts = [0, 1, 2].map(|place| (ValidatorIndex(place), Signature([7; 64])));
    let nothing = HeldBatch { name: BatchName::of(&known), held_by: QuorumSignatures::collect(parts) };
    let judged = cluster.verifier.verify(&NoCache, node(1), &Message::BatchReady(nothing).bytes());
    assert_eq!(judged.unwrap_err(), Rejection::Seal);
}

#[test]
fn inline_transactions_of_a_block_are_served_by_batch_name() {
    let mut cluster = Cluster::running(4, 0);
    let transaction = cluster.execute(1, 1);
    cluster.run(Duration::from_secs(1));
    let carried = vec![IdentifiedTransaction::from(transaction)];
    let digest = BatchName::of(&carried).digest;
    let answers = cluster.ask(2, 0, &Message::BatchesRequest(vec![digest]));
    assert_eq!(answers, [Message::Batches(vec![BatchContents(carried.clone())])]);
    cluster.crash(0);
    cluster.restart(0);
    cluster.run(Duration::from_millis(10));
    let answers = cluster.ask(2, 0, &Message::BatchesRequest(vec![digest]));
    assert_eq!(answers, [Message::Batches(vec![BatchContents(carried)])], "after a restart too");
}

/// A block has an inline form and a by-name form, so a response must fit the largest inline payload.
#[test]
fn a_response_fits_a_batch_as_large_as_a_block() {
    let smallest = IdentifiedTransaction::from(Cluster::of(1, 0).put(0));
    let largest = Message::Batches(vec![BatchContents(vec![smallest; MAX_BATCH_TRANSACTIONS])]);
    assert!(Message::decode(&largest.bytes()) == Ok(largest));
}

#[test]
fn requests_for_old_batches_are_rate_limited() {
    let mut cluster = Cluster::running(4, 0);
    let carried = vec![IdentifiedTransaction::from(cluster.execute(1, 1))];
    cluster.run(Duration::from_secs(1));
    cluster.crash(0);
    cluster.restart(0);
    cluster.run(Duration::from_millis(10));
    let request = Message::BatchesRequest(vec![BatchName::of(&carried).digest]);
    let mut answered = |from: usize| {
        let gets_it = |answer: &Message| matches!(answer, Message::Batches(lists) if lists.len() == 1);
        (0..100).filter(|_| cluster.ask(from, 0, &request).iter().any(gets_it)).count()
    };
    let first = answered(2);
    assert!((1..100).contains(&first), "{first} answers");
    assert_eq!(answered(3), first, "others get theirs");
    assert_eq!(answered(2), 0);
    cluster.run(Duration::from_secs(1));
    assert_eq!(cluster.ask(2, 0, &request), [Message::Batches(vec![BatchContents(carried)])]);
}

#[test]
fn requests_for_recent_batches_are_limited_to_a_quota_per_second() {
    let (mut cluster, list) = with_load();
    cluster.nodes[0].ledger_unsynced = true;
    submit_all(&mut cluster, 1, &list);
    cluster.run(Duration::from_millis(500));
    let known: Vec<IdentifiedTransaction> = list.into_iter().map(Into::into).collect();
    let request = Message::BatchesRequest(vec![BatchName::of(&known).digest]);
    let is_full = |answer: &[Message]| matches!(answer, [Message::Batches(lists)] if !lists.is_empty());
    let served = (0..100_000).take_while(|_| is_full(&cluster.ask(2, 0, &request))).count();
    assert!((1..100_000).contains(&served), "{served} answers");
    assert!(is_full(&cluster.ask(3, 0, &request)), "others get theirs");
    cluster.run(Duration::from_millis(1_100));
    assert!(is_full(&cluster.ask(2, 0, &request)), "and the next second is another one");
}

#[test]
fn transactions_buffered_for_a_batch_are_not_proposed_inline_by_their_node() {
    let mut cluster = Cluster::running(4, 0);
    cluster.nodes.iter_mut().for_each(|state| state.batches_stall = true);
    let some =
        |cluster: &Cluster, from: u64| (from..from + COUNT).map(|salt| cluster.put(salt)).collect::<Vec<_>>();
    // Each node sends its first batch immediately. It is never certified, so later transactions are buffered.
    for (place, from) in (0..4).flat_map(|place| [(place, 0), (place, COUNT)]) {
        let list = some(&cluster, from + place as u64 * 2 * COUNT);
        submit_all(&mut cluster, place, &list);
    }
    cluster.run(Duration::from_millis(30));
    assert_eq!(proposed(&cluster), []);
}
#[test]
fn a_member_that_withholds_batches_does_not_slow_the_group() {
    let mut cluster = Cluster::running(4, 0);
    // Node 2 sends its batches to a quorum but not to node 3, and ignores node 3's requests. It sends no seal shares,
    // so every seal needs node 3.
    cluster.loses = |from, to, message| {
        from == 2
            && match message {
                Message::Batch(_) | Message::Batches(_) => to == 3,
                Message::Shares { .. } | Message::Seals(_) | Message::Blocks(_) => true,
                _ => false,
            }
    };
    let before = cluster.height(0);
    for round in 0..60 {
        let list: Vec<_> = (round * COUNT..(round + 1) * COUNT).map(|salt| cluster.put(salt)).collect();
        submit_all(&mut cluster, 2, &list);
        cluster.run(Duration::from_millis(60));
    }
    assert!(cluster.height(0) - before >= 40, "{} blocks", cluster.height(0) - before);
}
