//! Cross-shard transactions in a group whose peer group never responds.

use crate::cluster::{Cluster, client, genesis};
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::Duration;
use witan_ledger::{SlotMap, Store as _};
use witan_replica::Admission;
use witan_types::genesis::GenesisGroup;
use witan_types::{Account, EngineKind, GroupId, Key, Op, SignedTransaction, Transaction, TxId};

/// Keys of a group.
fn keys(cluster: &Cluster, group: u32) -> impl Iterator<Item = Key> {
    let slots = SlotMap::first(&cluster.genesis);
    let all = (0..).map(|number: u32| Key::from(number.to_string().as_str()));
    all.filter(move |key| slots.owner(key) == GroupId(group))
}

fn signed(cluster: &Cluster, salt: u64, ops: Vec<Op>) -> SignedTransaction {
    let (chain, signer) = (cluster.genesis.chain(), Account(client().public()));
    let expires_at_ms = cluster.now().wall_ms + 60_000;
    Transaction { chain, signer, salt, expires_at_ms, checks: vec![], ops }.sign(&client())
}

/// Group 1, whose peer group never responds.
fn beside_a_silent_group() -> Cluster {
    let mut genesis = genesis(1);
    genesis.groups.push(GenesisGroup::of_all(GroupId(2), EngineKind::HotStuff));
    let mut cluster = Cluster::of_genesis(genesis, 0);
    cluster.run(Duration::from_millis(200));
    cluster
}

/// Counts the blocks that include each transaction.
fn carried(cluster: &Cluster) -> BTreeMap<TxId, usize> {
    let mut carried = BTreeMap::<TxId, usize>::new();
    for height in 1..=cluster.height(0) {
        let block = cluster.nodes[0].disk.read(|store| store.block(height)).unwrap();
        block.payload.transactions().for_each(|known| *carried.entry(known.id()).or_default() += 1);
    }
    carried
}

/// Each transaction holds 120 locks, so 136 fit. Read-only ones soon release their locks and acquire them again.
#[test]
fn transactions_over_the_lock_capacity_are_not_proposed_in_every_block() {
    let mut cluster = beside_a_silent_group();
    for salt in 0..300 {
        let read = keys(&cluster, 1).take(120).chain(keys(&cluster, 2).take(1));
        let reads = signed(&cluster, salt, read.map(|key| Op::Get { key }).collect());
        assert_eq!(cluster.submit(0, &reads), Admission::Pending);
        cluster.run(Duration::from_millis(5));
    }
    cluster.run(Duration::from_secs(2));
    let carried = carried(&cluster);
    assert_eq!(carried.len(), 300);
    let again: usize = carried.values().map(|times| times - 1).sum();
    let blocks = cluster.height(0) as usize;
    assert!(again < 18 * blocks, "{again} times for nothing, in {blocks} blocks");
}

/// A write of the first key of each of these groups.
fn write(cluster: &Cluster, salt: u64, groups: &[u32]) -> SignedTransaction {
    let keys = groups.iter().filter_map(|group| keys(cluster, *group).next());
    signed(cluster, salt, keys.map(|key| Op::Put { key, value: vec![] }).collect())
}

/// Counts how many of these transactions were executed.
fn executed(cluster: &Cluster, list: &[SignedTransaction]) -> usize {
    let is_found = |write: &&SignedTransaction| {
        cluster.nodes[0].disk.read(|store| store.find_transaction(&write.id()).is_some())
    };
    list.iter().filter(is_found).count()
}

/// Single-shard writes that stay blocked for four seconds, because another transaction has locked the key.
fn write_alone_and_wait(cluster: &mut Cluster, salts: RangeInclusive<u64>) -> Vec<SignedTransaction> {
    let writes: Vec<_> = salts.map(|salt| write(cluster, salt, &[1])).collect();
    for write in &writes {
        assert_eq!(cluster.submit(0, write), Admission::Pending);
    }
    cluster.run(Duration::from_secs(4));
    assert_eq!(executed(cluster, &writes), 0);
    writes
}

/// Each transaction locks the key until its deadline, five seconds later.
#[test]
fn releasing_a_key_proposes_only_a_few_of_its_waiters() {
    let mut cluster = beside_a_silent_group();
    for salt in 0..300 {
        let write = write(&cluster, salt, &[1, 2]);
        assert_eq!(cluster.submit(0, &write), Admission::Pending);
    }
    cluster.run(Duration::from_secs(28));
    let carried = carried(&cluster);
    let ended = cluster.nodes[0]
        .disk
        .read(|store| carried.keys().filter(|id| store.find_transaction(id).is_some()).count());
    let again: usize = carried.values().map(|times| times - 1).sum();
    assert_eq!((carried.len(), ended), (300, 5));
    assert!(again < 300, "{again} times for nothing");
}

#[test]
fn all_waiters_proceed_once_a_key_stays_unlocked() {
    let mut cluster = beside_a_silent_group();
    let holder = write(&cluster, 0, &[1, 2]);
    cluster.submit(0, &holder);
    cluster.run(Duration::from_millis(100));
    let waiting = write_alone_and_wait(&mut cluster, 1..=300);
    cluster.run(Duration::from_secs(3));
    assert_eq!(executed(&cluster, &waiting), 300);
}

/// Otherwise each of the twenty locking transactions would delay them by five seconds.
#[test]
fn waiters_that_do_not_lock_a_key_precede_those_that_do() {
    let mut cluster = beside_a_silent_group();
    for salt in 0..20 {
        assert_eq!(cluster.submit(0, &write(&cluster, salt, &[1, 2])), Admission::Pending);
        cluster.run(Duration::from_millis(5));
    }
    let alone = write_alone_and_wait(&mut cluster, 20..=119);
    cluster.run(Duration::from_secs(2));
    assert_eq!(executed(&cluster, &alone), 100);
}
