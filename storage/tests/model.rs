//! The ledger on disk answers exactly as a naive ledger in memory would, at every height, also after reopening.

use crate::common::{
    CHAIN, GROUP, Model, assert_whole, commit_of, entry, open, plain_commit, seal_of, tx_id,
};
use proptest::collection::{btree_map, vec};
use proptest::prelude::*;
use std::ops::{Bound, ControlFlow, RangeBounds};
use witan_ledger::{Entry, Store as _};
use witan_storage::LedgerStore;
use witan_types::{GroupId, Height, Key, TxId};

/// One generated block: its state changes (`None` deletes the key), its number of receipts, and whether it gets a seal
/// (a quorum-signed execution result).
type Step = (Vec<(Key, Option<Vec<u8>>)>, u32, bool);

/// An arbitrary user key. Reserved keys, which start with a zero byte, are excluded because they have no history.
fn key() -> impl Strategy<Value = Key> {
    let rest = vec(prop_oneof![Just(0), Just(b'a'), Just(b'b'), Just(0xFF)], 0..3);
    let first = prop_oneof![Just(b'a'), Just(b'b'), Just(0xFF)];
    (first, rest).prop_map(|(first, rest)| Key([vec![first], rest].concat()))
}

fn step() -> impl Strategy<Value = Step> {
    // Include large values and long receipt lists, so that a block's changes and receipts are split across several
    // database records.
    let value = prop_oneof![4 => vec(any::<u8>(), 0..20), 1 => vec(any::<u8>(), 900..2_100)];
    let value = proptest::option::weighted(0.7, value);
    let receipts = prop_oneof![0_u32..4, 60_u32..70];
    (btree_map(key(), value, 0..12), receipts, any::<bool>())
        .prop_map(|(changes, receipts, sealed)| (changes.into_iter().collect(), receipts, sealed))
}

fn bound() -> impl Strategy<Value = Bound<Key>> {
    prop_oneof![Just(Bound::Unbounded), key().prop_map(Bound::Included), key().prop_map(Bound::Excluded)]
}

fn apply(model: &mut Model, ledger: &LedgerStore, steps: &[Step]) {
    for (changes, receipts, sealed) in steps {
        let height = model.commits.len() as Height;
        let changes = changes
            .iter()
            .map(|(key, value)| (key.clone(), value.as_ref().map(|value| entry(height, 0, value))))
            .collect();
        let commit = commit_of(GROUP, height, changes, *receipts);
        let seals = if *sealed { vec![seal_of(&commit)] } else { vec![] };
        ledger.write_blocks(std::slice::from_ref(&commit), &seals).unwrap();
        model.seals.extend(seals.into_iter().map(|seal| (height, seal)));
        model.commit(commit);
    }
}

fn assert_same(model: &Model, ledger: &LedgerStore, keys: &[Key]) {
    let tip = model.commits.len() as Height - 1;
    assert_eq!(ledger.tip(), Some(tip));
    assert_eq!(ledger.sealed_tip(), model.seals.keys().max().copied().unwrap_or(0));
    let mut entries = Vec::new();
    ledger.visit_entries(&mut |key, entry| entries.push((key, entry)));
    assert_eq!(entries, model.scan(.., usize::MAX, tip));
    for (height, commit) in (0..).zip(&model.commits) {
        assert_eq!(ledger.block(height).as_ref(), Some(&commit.block));
        assert_eq!(ledger.outcome(height).as_ref(), Some(&commit.outcome));
        assert_eq!(ledger.seal(height).as_ref(), model.seals.get(&height));
        assert_eq!(ledger.receipts(height), commit.receipts);
        let mut changed = Vec::new();
        ledger.visit_changes(height, |key, entry| {
            changed.push((key, entry));
            ControlFlow::Continue(())
        });
        assert_eq!(changed, commit.changes);
        for receipt in &commit.receipts {
            assert_eq!(ledger.find_transaction(&receipt.id), Some((height, receipt.clone())));
        }
    }
    for key in keys {
        assert_eq!(ledger.entry(key).as_ref(), model.state_at(tip).get(key));
        for height in 0..=tip + 1 {
            assert_eq!(ledger.entry_at(key, height).as_ref(), model.state_at(height).get(key));
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    #[test]
    fn every_read_equals_the_naive_ledger_also_after_reopening(
        steps in vec(step(), 1..12), later in vec(step(), 0..4), keys in vec(key(), 8),
    ) {
        let dir = tempfile::tempdir().unwrap();
        let mut model = Model::default();
        let storage = open(dir.path()).unwrap();
        let ledger = storage.ledger(GROUP);
        apply(&mut model, &ledger, &steps);
        assert_same(&model, &ledger, &keys);
        drop((storage, ledger));

        let ledger = open(dir.path()).unwrap().ledger(GROUP);
        assert_same(&model, &ledger, &keys);
        apply(&mut model, &ledger, &later);
        assert_same(&model, &ledger, &keys);
    }

    #[test]
    fn every_scan_equals_the_naive_ledger_at_every_height(
        steps in vec(step(), 1..12), ranges in vec((bound(), bound(), 0_usize..10), 10),
    ) {
        let dir = tempfile::tempdir().unwrap();
        let mut model = Model::default();
        let ledger = open(dir.path()).unwrap().ledger(GROUP);
        apply(&mut model, &ledger, &steps);
        for at in 0..=steps.len() as Height {
            for (start, end, limit) in &ranges {
                let range = (start.clone(), end.clone());
                prop_assert_eq!(scan(&ledger, range.clone(), *limit, at), model.scan(range.clone(), *limit, at));
                prop_assert_eq!(scan_in_steps(&ledger, range.clone(), at), model.scan(range, usize::MAX, at));
            }
        }
    }
}

/// The first `limit` keys in a range.
fn scan(ledger: &LedgerStore, range: impl RangeBounds<Key>, limit: usize, at: Height) -> Vec<(Key, Entry)> {
    let (mut found, mut steps) = (Vec::new(), usize::MAX);
    if limit > 0 {
        ledger.visit_at(range, at, &mut steps, |key, entry| {
            found.push((key, entry));
            if found.len() < limit { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        });
    }
    found
}

/// Scans a whole range by calling `visit_at` repeatedly. Each call's work limit, `steps`, is the smallest that still
/// lets the scan advance.
fn scan_in_steps(
    ledger: &LedgerStore,
    (mut start, end): (Bound<Key>, Bound<Key>),
    at: Height,
) -> Vec<(Key, Entry)> {
    let mut found = Vec::new();
    loop {
        let mut steps = 2;
        let next = ledger.visit_at((start, end.clone()), at, &mut steps, |key, entry| {
            found.push((key, entry));
            ControlFlow::Continue(())
        });
        let Some(next) = next else { return found };
        start = Bound::Included(next);
    }
}

#[test]
fn pages_at_a_fixed_height_are_consistent_while_blocks_are_committed() {
    let dir = tempfile::tempdir().unwrap();
    let mut model = Model::default();
    let ledger = open(dir.path()).unwrap().ledger(GROUP);
    let keys: Vec<Key> = (1..51_u8).map(|number| Key(vec![number])).collect();
    let write =
        |value: Option<Vec<u8>>| (keys.iter().map(|key| (key.clone(), value.clone())).collect(), 0, false);
    apply(&mut model, &ledger, &[write(Some(vec![1]))]);

    let (mut found, mut start) = (Vec::new(), Bound::Unbounded);
    loop {
        let page = scan(&ledger, (start, Bound::Unbounded), 7, 0);
        apply(&mut model, &ledger, &[write(None), write(Some(vec![2]))]);
        let Some((last, _)) = page.last() else { break };
        start = Bound::Excluded(last.clone());
        found.extend(page);
    }
    assert_eq!(found, model.scan(.., usize::MAX, 0));
    assert_eq!(found.len(), 50);
}

#[test]
fn groups_do_not_see_each_other() {
    let dir = tempfile::tempdir().unwrap();
    let storage = open(dir.path()).unwrap();
    let groups = [GroupId(0), GroupId(1), GroupId(u32::MAX)];
    for group in groups {
        let name = group.to_string();
        let changes = vec![(Key::from("name"), Some(entry(0, 0, name.as_bytes())))];
        storage.ledger(group).write_blocks(&[commit_of(group, 0, changes, 1)], &[]).unwrap();
    }
    for group in groups {
        let ledger = storage.ledger(group);
        let expected = (Key::from("name"), entry(0, 0, group.to_string().as_bytes()));
        assert_eq!(scan(&ledger, .., 99, 0), vec![expected.clone()]);
        let mut entries = Vec::new();
        ledger.visit_entries(&mut |key, entry| entries.push((key, entry)));
        assert_eq!(entries, vec![expected]);
    }
    assert_eq!(storage.ledger(GroupId(2)).tip(), None);
}

#[test]
fn a_block_or_seal_out_of_order_is_refused_and_changes_nothing() {
    use witan_storage::StorageError::OutOfOrder;
    let dir = tempfile::tempdir().unwrap();
    let ledger = open(dir.path()).unwrap().ledger(GROUP);
    let refused = |commit: &witan_ledger::BlockCommit| ledger.write_blocks(std::slice::from_ref(commit), &[]);
    assert_eq!(refused(&plain_commit(1)), Err(OutOfOrder { group: GROUP, expected: 0, got: 1 }));
    assert_eq!(ledger.tip(), None);
    ledger.write_blocks(&[plain_commit(0), plain_commit(1)], &[]).unwrap();
    assert_eq!(refused(&plain_commit(1)), Err(OutOfOrder { group: GROUP, expected: 2, got: 1 }));
    assert_eq!(refused(&plain_commit(3)), Err(OutOfOrder { group: GROUP, expected: 2, got: 3 }));
    let early = seal_of(&plain_commit(2));
    assert_eq!(
        ledger.write_blocks::<witan_ledger::BlockCommit>(&[], &[early]),
        Err(OutOfOrder { group: GROUP, expected: 1, got: 2 })
    );
    assert_whole(&ledger, 1);
    assert_eq!(ledger.sealed_tip(), 0);
}

#[test]
fn reads_of_an_empty_ledger_find_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let storage = open(dir.path()).unwrap();
    let ledger = storage.ledger(GROUP);
    assert_eq!((ledger.tip(), ledger.sealed_tip()), (None, 0));
    assert_eq!(ledger.entry(&Key::from("a")), None);
    assert_eq!(ledger.entry_at(&Key::from("a"), 5), None);
    assert_eq!(ledger.find_transaction(&TxId::default()), None);
    assert_eq!(ledger.find_transaction(&tx_id(0, 0)), None);
    assert_eq!(ledger.receipts(0), vec![]);
    storage.set_identity(CHAIN).unwrap();
}

#[test]
fn reserved_keys_have_a_current_entry_but_no_history() {
    let dir = tempfile::tempdir().unwrap();
    let ledger = open(dir.path()).unwrap().ledger(GROUP);
    let reserved: Vec<Key> = [b"\0a", b"\0c", b"\0d"].map(|key| Key(key.to_vec())).to_vec();
    for height in 0..2 {
        let written = |key: &Key| (key.clone(), Some(entry(height, 0, &[1])));
        let mut changes: Vec<_> = reserved.iter().map(written).collect();
        changes.push(written(&Key::from("a")));
        ledger.write_blocks(&[commit_of(GROUP, height, changes, 0)], &[]).unwrap();
    }
    assert!(reserved.iter().all(|key| ledger.entry(key) == Some(entry(1, 0, &[1]))));
    assert!(reserved.iter().all(|key| ledger.entry_at(key, 1).is_none()));
    assert_eq!(scan(&ledger, .., usize::MAX, 1), [(Key::from("a"), entry(1, 0, &[1]))]);
    let mut changed = Vec::new();
    ledger.visit_changes(1, |key, _| {
        changed.push(key);
        ControlFlow::Continue(())
    });
    assert_eq!(changed, [Key::from("a")]);
    let visited = |from: &[u8], most: usize| {
        let mut keys = Vec::new();
        ledger.visit_reserved(&Key(from.to_vec()), &mut |key, _| {
            keys.push(key);
            if keys.len() < most { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        });
        keys
    };
    assert_eq!(visited(&[0], usize::MAX), reserved);
    assert_eq!(visited(b"\0b", usize::MAX), reserved[1..]);
    assert_eq!(visited(b"\0b", 1), reserved[1..2]);
}
