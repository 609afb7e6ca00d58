//! Fairness to other clients while one client floods a group.

use crate::cluster::{Cluster, genesis};
use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;
use witan_ledger::{SlotMap, Store as _};
use witan_replica::{Admission, Event, Message, Ticket};
use witan_types::genesis::GenesisGroup;
use witan_types::{
    Account, BatchName, EngineKind, GroupId, Height, HeldBatch, Holders, IdentifiedTransaction, Key, Op,
    QuorumSignatures, Scheme, SecretKey, Transaction, TxId, ValidatorIndex,
};

/// Four gets of this many bytes fit a transaction, and four such transactions fit a block.
const LARGE: usize = 63 * 1024;
/// The flooding signer, for floods that use only one, and the well-behaved signer.
const FLOODER: u64 = 1_000_000;
const HONEST: u64 = 1_000_001;
/// The minimum block interval.
const BLOCK_MS: u64 = 50;

fn running(validators: usize, shards: u32) -> Cluster {
    let mut genesis = genesis(validators);
    genesis.parameters.block_time_ms = BLOCK_MS;
    // The floods below are sized to overrun blocks with 512 KiB of batches.
    genesis.parameters.max_block_bytes = 256 * 1024;
    genesis.groups.extend((2..=shards).map(|id| GenesisGroup::of_all(GroupId(id), EngineKind::HotStuff)));
    let mut cluster = Cluster::of_genesis(genesis, 0);
    cluster.connect_all();
    cluster.run(Duration::from_millis(200));
    cluster
}

fn signed(cluster: &Cluster, signer: u64, salt: u64, ops: Vec<Op>) -> IdentifiedTransaction {
    let mut seed = [9; 32];
    seed[..8].copy_from_slice(&signer.to_be_bytes());
    let secret = SecretKey::from_seed(seed).under(Scheme::StandIn);
    let (chain, signer) = (cluster.genesis.chain(), Account(secret.public()));
    let expires_at_ms = cluster.now().wall_ms + 100_000;
    Transaction { chain, signer, salt, expires_at_ms, checks: vec![], ops }.sign(&secret).into()
}

fn put(key: &str, bytes: usize) -> Vec<Op> {
    vec![Op::Put { key: Key::from(key), value: vec![7; bytes] }]
}

fn submit(cluster: &mut Cluster, place: usize, list: &[IdentifiedTransaction]) {
    cluster.step(place, Event::Submit(Ticket(0), list.to_vec()));
    assert_eq!(std::mem::take(&mut cluster.nodes[place].admissions), vec![Admission::Pending; list.len()]);
}

fn with_large_value(validators: usize) -> Cluster {
    let mut cluster = running(validators, 1);
    let large = signed(&cluster, HONEST, 0, put("large", LARGE));
    submit(&mut cluster, 0, &[large]);
    cluster.run(Duration::from_millis(200));
    cluster
}

fn reads(cluster: &Cluster, salts: Range<u64>, signer: impl Fn(u64) -> u64) -> Vec<IdentifiedTransaction> {
    salts
        .map(|salt| signed(cluster, signer(salt), salt, vec![Op::Get { key: Key::from("large") }; 4]))
        .collect()
}

/// Returns the height and index of each of these transactions that was executed.
fn places(cluster: &Cluster, list: &[IdentifiedTransaction]) -> Vec<(Height, u32)> {
    let found = list.iter().filter_map(|known| cluster.nodes[0].disk.find_transaction(&known.id()));
    found.map(|(height, receipt)| (height, receipt.index)).collect()
}

/// Counts the transactions that blocks repeated from earlier blocks.
fn repeats(cluster: &Cluster) -> usize {
    let mut carried = BTreeMap::<TxId, usize>::new();
    for height in 1..=cluster.height(0) {
        let block = cluster.nodes[0].disk.block(height).unwrap();
        block.payload.transactions().for_each(|known| *carried.entry(known.id()).or_default() += 1);
    }
    carried.values().map(|times| times - 1).sum()
}

/// Submits three puts in sequence. Each must commit within a few blocks.
fn others_commit(cluster: &mut Cluster, place: usize) {
    for salt in 1..=3 {
        let own = [signed(cluster, HONEST, salt, put("own", 8))];
        submit(cluster, place, &own);
        cluster.run(Duration::from_millis(4 * BLOCK_MS));
        assert_eq!(places(cluster, &own).len(), 1, "put {salt}");
    }
}

fn survives_a_flood_of_reads(signer: impl Fn(u64) -> u64) {
    let mut cluster = with_large_value(4);
    let flood = reads(&cluster, 0..4_000, signer);
    submit(&mut cluster, 1, &flood);
    others_commit(&mut cluster, 1);
    let before = places(&cluster, &flood).len();
    cluster.run(Duration::from_secs(3));
    assert_eq!(repeats(&cluster), 0);
    let executed = places(&cluster, &flood).len() - before;
    assert!((16..=32).contains(&executed), "{executed}: about two full blocks a second");
    assert_eq!(cluster.status(0).consensus.unwrap().consecutive_timeouts, 0);
}

#[test]
fn expensive_reads_of_one_signer_delay_no_others_and_are_proposed_once() {
    survives_a_flood_of_reads(|_| FLOODER);
}

#[test]
fn expensive_reads_of_new_signers_delay_no_others_and_are_proposed_once() {
    survives_a_flood_of_reads(|salt| salt);
}

#[test]
fn one_signers_transactions_keep_their_order_whether_they_are_batched_or_expensive() {
    let mut cluster = with_large_value(4);
    let puts = |cluster: &Cluster, salts: Range<u64>| -> Vec<_> {
        salts.map(|salt| signed(cluster, FLOODER, salt, put("key", 8))).collect()
    };
    let lists = [puts(&cluster, 0..700), reads(&cluster, 700..730, |_| FLOODER), puts(&cluster, 730..1_400)];
    lists.iter().for_each(|list| submit(&mut cluster, 1, list));
    cluster.run(Duration::from_secs(2));
    let places = places(&cluster, &lists.concat());
    assert!(places.len() == 1_400 && places.is_sorted(), "{} executed", places.len());
    assert_eq!(repeats(&cluster), 0);
}

#[test]
fn a_transaction_held_behind_batches_is_not_starved_by_its_signers_later_ones() {
    let mut cluster = with_large_value(4);
    let puts = |cluster: &Cluster, round: u64| -> Vec<_> {
        (round * 2..(round + 1) * 2)
            .map(|salt| signed(cluster, FLOODER, salt, put("key", LARGE - 1)))
            .collect()
    };
    // A backlog of batches at node 1 outlasts the expensive reads that the same signer submitted elsewhere.
    let backlog: Vec<_> = (0..40).map(|salt| signed(&cluster, FLOODER, salt, put("key", LARGE))).collect();
    submit(&mut cluster, 1, &backlog);
    let read = reads(&cluster, 0..12, |_| FLOODER);
    submit(&mut cluster, 0, &read);
    cluster.deliver();
    let held = puts(&cluster, 0);
    submit(&mut cluster, 1, &held);
    // More than blocks can take, so some batch is always pending.
    for round in 1..=100 {
        cluster.run(Duration::from_millis(10));
        let later = puts(&cluster, round);
        submit(&mut cluster, 1, &later);
    }
    assert_eq!(places(&cluster, &held).len(), held.len(), "while the signer keeps submitting");
}

/// When the reads are admitted, the key is still absent.
#[test]
fn reads_of_an_unwritten_value_are_proposed_once() {
    let mut cluster = running(4, 1);
    let large = signed(&cluster, FLOODER, 0, put("large", LARGE));
    let flood = reads(&cluster, 1..200, |_| FLOODER);
    submit(&mut cluster, 1, &[vec![large], flood.clone()].concat());
    others_commit(&mut cluster, 1);
    cluster.run(Duration::from_secs(4));
    assert_eq!((places(&cluster, &flood).len(), repeats(&cluster)), (flood.len(), 0));
}

#[test]
fn a_batch_that_no_block_can_execute_is_proposed_piecemeal() {
    let mut cluster = with_large_value(4);
    let flood = reads(&cluster, 0..100, |salt| salt);
    let (name, tip) = (BatchName::of(&flood), cluster.status(0).tip);
    let holders = Holders { chain: tip.chain, group: tip.group, epoch: tip.epoch };
    let signatures =
        (0..3).map(|at| (ValidatorIndex(at as u16), name.sign(&holders, &crate::cluster::key(at))));
    let held = HeldBatch { name, held_by: QuorumSignatures::collect(signatures) };
    for message in [Message::Batch(flood.clone()), Message::BatchReady(held)] {
        (0..4).for_each(|to| cluster.tell((to + 1) % 4, to, &message));
    }
    others_commit(&mut cluster, 1);
    cluster.run(Duration::from_secs(2));
    assert_eq!((places(&cluster, &flood).len(), repeats(&cluster)), (100, 0));
}

#[test]
fn a_put_overtakes_the_backlog_that_it_was_batched_with() {
    let mut cluster = running(4, 1);
    let mut flood: Vec<_> = (0..200).map(|salt| signed(&cluster, salt, salt, put("key", LARGE))).collect();
    let own = [signed(&cluster, HONEST, 0, put("own", 8))];
    let last = flood.split_off(198);
    submit(&mut cluster, 1, &flood);
    submit(&mut cluster, 1, &[&own[..], &last].concat());
    cluster.run(Duration::from_millis(4 * BLOCK_MS));
    assert_eq!(places(&cluster, &own).len(), 1);
    cluster.run(Duration::from_secs(2));
    assert_eq!(places(&cluster, &[flood, last].concat()).len(), 200);
}

/// The other group never responds. A coordinator holds about a thousand reading transactions until their deadline.
#[test]
fn a_cross_shard_write_does_not_queue_behind_reads_waiting_for_capacity() {
    let mut cluster = running(1, 2);
    let slots = SlotMap::first(&cluster.genesis);
    let keys = |group: u32, skipped: usize| {
        let all = (0..).map(|number: u32| Key::from(number.to_string().as_str()));
        all.filter(|key| slots.owner(key) == GroupId(group)).nth(skipped).unwrap()
    };
    let gets = vec![Op::Get { key: keys(1, 0) }, Op::Get { key: keys(2, 0) }];
    let flood: Vec<_> = (0..3_000).map(|salt| signed(&cluster, salt, salt, gets.clone())).collect();
    submit(&mut cluster, 0, &flood);
    cluster.run(Duration::from_millis(500));
    let writes = [1, 2].map(|group| Op::Put { key: keys(group, 1), value: vec![] });
    let own = signed(&cluster, HONEST, 0, writes.into());
    submit(&mut cluster, 0, std::slice::from_ref(&own));
    cluster.run(Duration::from_millis(4 * BLOCK_MS));
    cluster.step(0, Event::Submit(Ticket(0), vec![own]));
    assert_eq!(cluster.nodes[0].admissions, [Admission::Started]);
}
