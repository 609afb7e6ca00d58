use super::*;
use crate::fixtures::{child, genesis, get, ledger_holding, put, signed, transaction};
use crate::ledger::Ledger;
use crate::memory_store::MemoryStore;
use crate::mempool::{Limits, Mempool, Origin, Wanted};
use crate::slots::SlotMap;
use proptest::collection::vec;
use proptest::prelude::*;
use witan_types::genesis::GenesisGroup;
use witan_types::{BatchName, Check, EngineKind, GroupId, Key, Op, Transaction};

const LARGE: usize = 63 * 1024;

fn known(salt: u64, checks: Vec<Check>, ops: Vec<Op>) -> IdentifiedTransaction {
    signed(transaction(salt, checks, ops)).into()
}

/// Executes blocks of what a leader selects until nothing is left. Returns the number of transactions in each, and of deferrals.
fn drain(
    mut ledger: Ledger<MemoryStore>,
    list: Vec<IdentifiedTransaction>,
    blocks: usize,
) -> (Vec<usize>, usize) {
    let (mut sizes, mut mempool) = (EntrySizes::default(), Mempool::new(Limits::default()));
    for known in list {
        let cost = sizes.measure(&ledger, &known).unwrap();
        mempool.admit(known, Origin::Local, cost).unwrap();
        // An empty block renews the allowance of reads.
        sizes.observe(&[]);
    }
    let (mut counts, mut deferred) = (Vec::new(), 0);
    while !mempool.is_empty() && counts.len() < blocks {
        let wanted = Wanted { exclude: &|_| false, expensive: true };
        let taken = mempool.select(&mut Budget::new(&ledger, &mut sizes), &wanted);
        let list: Vec<Transaction> = taken.iter().map(|known| known.transaction.clone()).collect();
        let executed = ledger.execute(child(ledger.tip(), ledger.tip().time_ms + 1, list).into());
        sizes.observe(&executed.commit.changes);
        taken.iter().for_each(|known| assert!(mempool.remove(&known.id())));
        counts.push(taken.len());
        deferred += executed.deferred.len();
    }
    (counts, deferred)
}

#[test]
fn the_estimate_of_a_receipt_counts_state_and_the_transactions_own_writes() {
    let (ledger, mut sizes) = (ledger_holding(&genesis(), &[("large", LARGE)]), EntrySizes::default());
    let mut cost = |ops| sizes.estimate(&ledger, &known(0, vec![], ops)).unwrap();
    let stored = ledger.entry(&Key::from("large")).unwrap().size();
    assert_eq!(cost(vec![get("large"); 2]).receipt, RECEIPT_BYTES + 2 * (5 + "large".len() + stored));
    assert_eq!(cost(vec![get("large"); 9]).receipt, RECEIPT_BYTES + MAX_READ_BYTES);
    let own = [vec![put("new", &"v".repeat(2_000))], vec![get("new"); 100]].concat();
    assert!(cost(own).receipt > 200_000);
    assert!(cost(vec![get("large")]).is_expensive());
    for cheap in [cost(vec![get("absent")]), cost(vec![put("large", "v")])] {
        assert!(cheap.is_light() && !cheap.is_expensive());
    }
}

#[test]
fn blocks_are_full_of_reads_and_defer_none() {
    let list = (0..10).map(|salt| known(salt, vec![], vec![get("large"); 4])).collect();
    assert_eq!(drain(ledger_holding(&genesis(), &[("large", LARGE)]), list, 9), (vec![4, 4, 2], 0));
}

#[test]
fn loaded_bytes_limit_a_block_and_each_key_counts_once() {
    let keys: Vec<String> = (0..1_200).map(|number| number.to_string()).collect();
    let values: Vec<(&str, usize)> = keys.iter().map(|key| (key.as_str(), LARGE)).collect();
    let checks = |salt: u64, keys: &[String]| {
        let checks = keys.iter().map(|key| Check::Exists { key: Key::from(key.as_str()) });
        known(salt, checks.collect(), vec![put("key", "v")])
    };
    let distinct = (0..).zip(keys.chunks(100)).map(|(salt, keys)| checks(salt, keys)).collect();
    assert_eq!(drain(ledger_holding(&genesis(), &values), distinct, 9), (vec![5, 5, 2], 0));
    let same = (0..12).map(|salt| checks(salt, &keys[..100])).collect();
    assert_eq!(drain(ledger_holding(&genesis(), &values[..100]), same, 9), (vec![12], 0));
}

#[test]
fn estimates_between_two_blocks_read_no_more_than_a_block_may_load() {
    let keys: Vec<String> = (0..1_200).map(|number| number.to_string()).collect();
    let values: Vec<(&str, usize)> = keys.iter().map(|key| (key.as_str(), LARGE)).collect();
    let (ledger, mut sizes) = (ledger_holding(&genesis(), &values), EntrySizes::default());
    let known_as_large = |sizes: &mut EntrySizes| {
        let costs = keys.iter().map(|key| sizes.measure(&ledger, &known(0, vec![], vec![get(key)])).unwrap());
        costs.filter(Cost::is_expensive).count()
    };
    let first = known_as_large(&mut sizes);
    assert!((1_000..=MAX_LOADED_BYTES / LARGE + 1).contains(&first), "{first}");
    sizes.observe(&[]);
    assert_eq!(known_as_large(&mut sizes), keys.len());
}

#[test]
fn a_block_starts_no_more_transactions_across_groups_than_a_channel_takes() {
    let mut genesis = genesis();
    genesis.groups.push(GenesisGroup::of_all(GroupId(2), EngineKind::HotStuff));
    let slots = SlotMap::first(&genesis);
    let keys = |group: u32| {
        let (all, slots) = ((0..).map(|number: u32| number.to_string()), &slots);
        all.filter(move |key| slots.owner(&Key::from(key.as_str())) == GroupId(group))
    };
    let across = |(here, there): (String, String)| known(0, vec![], vec![put(&here, ""), put(&there, "")]);
    let list = keys(1).zip(keys(2)).take(600).map(across).collect();
    assert_eq!(drain(ledger_holding(&genesis, &[]), list, 9), (vec![512, 88], 0));
}

#[test]
fn writes_of_ancestors_that_are_not_executed_count() {
    let (ledger, mut sizes) = (ledger_holding(&genesis(), &[]), EntrySizes::default());
    let batch: Vec<_> = (0..50).map(|salt| known(salt, vec![], vec![get("large")])).collect();
    let name = BatchName::of(&batch);
    assert_eq!(Budget::new(&ledger, &mut sizes).charge_batch(&name, &batch, 1), Fit::Yes);
    let mut budget = Budget::new(&ledger, &mut sizes);
    budget.note_writes(&known(0, vec![], vec![put("large", &"v".repeat(LARGE))]));
    assert_eq!(budget.charge_batch(&name, &batch, 1), Fit::Never);
}

#[test]
fn named_batches_count_half_up_to_one_mebibyte() {
    let batch: Vec<_> = vec![known(0, vec![], vec![put("key", &"v".repeat(LARGE))])];
    let name = BatchName::of(&batch);
    let filled = |kib: u64| {
        let mut genesis = genesis();
        genesis.parameters.max_block_bytes = kib * 1024;
        let (ledger, mut sizes) = (ledger_holding(&genesis, &[]), EntrySizes::default());
        let mut budget = Budget::new(&ledger, &mut sizes);
        (0..100).take_while(|_| budget.charge_batch(&name, &batch, 1) == Fit::Yes).count()
    };
    assert_eq!([256, 512, 1024].map(filled), [8, 16, 16]);
}

fn ops() -> impl Strategy<Value = Vec<Op>> {
    let op =
        (0..6_u8, 0..3_u8, prop_oneof![0..100_usize, 20_000..30_000_usize]).prop_map(|(kind, key, bytes)| {
            let key = Key(vec![b'a' + key]);
            match kind {
                0 => Op::Put { key, value: vec![0; bytes] },
                1 => Op::Append { key, item: vec![0; bytes] },
                _ => Op::Get { key },
            }
        });
    vec(op, 1..5)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]
    #[test]
    fn whatever_is_selected_executes_and_everything_is_selected(list in vec(ops(), 100..200)) {
        let count = list.len();
        let list = (0..).zip(list).map(|(salt, ops)| known(salt, vec![], ops)).collect();
        let (counts, deferred) = drain(ledger_holding(&genesis(), &[("a", LARGE)]), list, count);
        prop_assert_eq!((counts.iter().sum::<usize>(), deferred), (count, 0));
    }
}
