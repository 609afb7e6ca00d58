//! Pruning keeps everything at and above a height called the floor, and reclaims the space of older blocks.

use crate::common::{GROUP, Model, commit_of, entry, open, parties, plain_commit, seal_of, tx_id};
use proptest::prelude::*;
use std::collections::BTreeSet;
use std::ops::ControlFlow;
use witan_ledger::{BlockCommit, Entry, Store as _, Value, Version};
use witan_storage::{LedgerStore, ListPlace};
use witan_types::{GroupId, Height, Key, sha256};

fn write(ledger: &LedgerStore, commit: &BlockCommit) {
    ledger.write_blocks(std::slice::from_ref(commit), &[seal_of(commit)]).unwrap();
}

fn prune(ledger: &LedgerStore, target: Height, pinned: &[Height]) {
    while ledger.prune_step(target, &pinned.iter().copied().collect()).unwrap() < target {}
}

fn key(number: u8) -> Key {
    Key(vec![b'k', number])
}

/// Checks a ledger that was pruned below height `floor`. Reads at or above that height must match the model, and reads
/// below it must find nothing.
fn assert_matches(ledger: &LedgerStore, model: &Model, floor: Height) {
    assert_eq!(ledger.floor(), floor);
    let signer = parties(1).signer;
    for (height, commit) in (0..).zip(&model.commits) {
        let is_kept = height >= floor;
        assert_eq!(ledger.block(height), is_kept.then(|| commit.block.clone()));
        assert_eq!([ledger.seal(height).is_some(), ledger.header(height).is_some()], [is_kept; 2]);
        assert_eq!(
            ledger.find_transaction(&tx_id(height, 0)),
            is_kept.then(|| (height, commit.receipts[0].clone()))
        );
        assert_eq!(
            [ledger.receipts(height).len(), ledger.transactions_at(&signer, height).len()],
            [usize::from(is_kept); 2]
        );
        if is_kept {
            let (mut changes, mut state) = (Vec::new(), Vec::new());
            ledger.visit_changes(height, |key, entry| {
                changes.push((key, entry));
                ControlFlow::Continue(())
            });
            ledger.visit_at(.., height, &mut 1_000, |key, entry| {
                state.push((key, entry));
                ControlFlow::Continue(())
            });
            assert_eq!(
                (&changes, state),
                (&commit.changes, model.scan(.., 1_000, height)),
                "height {height}"
            );
            for key in (0..5).map(key) {
                assert_eq!(ledger.entry_at(&key, height).as_ref(), model.state_at(height).get(&key));
            }
        }
    }
    for account in [None, Some(&signer)] {
        let listed = ledger.transactions(account, ListPlace { height: Height::MAX, place: 0 }, 1_000);
        let heights: Vec<Height> = listed.iter().rev().map(|listed| listed.at.height).collect();
        assert_eq!(heights, (floor..model.commits.len() as u64).collect::<Vec<_>>());
    }
}

/// Returns the entry that `key` has after a change. `kind` 0 deletes the key, and 1 overwrites it. Any other `kind`
/// appends an item to the key's list, which exercises the delta encoding of lists.
fn change(model: &Model, height: Height, key: &Key, kind: u8) -> Option<Entry> {
    let mut items = match model.states.last().and_then(|state| state.get(key)) {
        Some(Entry { value: Value::List(items), .. }) => items.clone(),
        _ => Vec::new(),
    };
    items.push(vec![kind; 600]);
    match kind {
        0 => None,
        1 => Some(entry(height, 0, &[])),
        _ => Some(Entry { value: Value::List(items), version: Version::new(0, height, 0) }),
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(16))]

    #[test]
    fn reads_above_the_floor_are_unchanged(
        blocks in prop::collection::vec((prop::collection::btree_map(0..5_u8, 0..8_u8, 0..3), prop::option::weighted(0.2, 0..8_u64)), 1..50),
    ) {
        let dir = tempfile::tempdir().unwrap();
        let storage = open(dir.path()).unwrap();
        let (ledger, mut model, mut floor) = (storage.ledger(GROUP), Model::default(), 0);
        for (height, (changes, keep)) in (0_u64..).zip(blocks) {
            let changes = changes.into_iter().map(|(n, kind)| (key(n), change(&model, height, &key(n), kind)));
            let commit = commit_of(GROUP, height, changes.collect(), 1);
            write(&ledger, &commit);
            model.commit(commit);
            if let Some(keep) = keep {
                floor = floor.max(height.saturating_sub(keep));
                prune(&ledger, floor, &[]);
                assert_matches(&ledger, &model, floor);
            }
        }
        storage.ledger_db().compact(0).unwrap();
        drop((ledger, storage));
        assert_matches(&open(dir.path()).unwrap().ledger(GROUP), &model, floor);
    }
}

#[test]
fn pruning_keeps_pinned_seals_and_stops_at_the_sealed_tip() {
    let dir = tempfile::tempdir().unwrap();
    let ledger = open(dir.path()).unwrap().ledger(GROUP);
    (0..=20).for_each(|height| write(&ledger, &plain_commit(height)));
    ledger.write_blocks(&[plain_commit(21)], &[]).unwrap();
    let sealed = || {
        (0..=21)
            .filter(|height| ledger.seal(*height).zip(ledger.header(*height)).is_some())
            .collect::<Vec<_>>()
    };
    prune(&ledger, 19, &[3, 5]);
    assert_eq!(sealed(), [3, 5, 19, 20]);
    assert_eq!(ledger.prune_step(99, &BTreeSet::from([5])).unwrap(), 20);
    assert_eq!(sealed(), [5, 20]);
}

#[test]
fn compaction_returns_the_space_and_leaves_other_groups_alone() {
    let dir = tempfile::tempdir().unwrap();
    let storage = open(dir.path()).unwrap();
    let (ledger, other) = (storage.ledger(GROUP), storage.ledger(GroupId(2)));
    let noise = |height: Height| -> Vec<u8> {
        (0..1_000_u64).flat_map(|n| sha256(&[&(height << 16 | n).to_be_bytes()]).0).collect()
    };
    let commit =
        |group, height| commit_of(group, height, vec![(key(0), Some(entry(height, 0, &noise(height))))], 300);
    write(&other, &commit(GroupId(2), 0));
    (0..=400).for_each(|height| write(&ledger, &commit(GROUP, height)));
    storage.ledger_db().compact(0).unwrap();
    let before = storage.ledger_db().bytes().unwrap();
    prune(&ledger, 390, &[]);
    assert!(matches!(storage.ledger_db().compact(u64::MAX), Err(witan_storage::StorageError::Full { .. })));
    storage.ledger_db().compact(0).unwrap();
    let after = storage.ledger_db().bytes().unwrap();
    assert!(after < before / 10, "{before} bytes became {after}");
    assert_eq!(other.entry_at(&key(0), 0), Some(entry(0, 0, &noise(0))));
    assert!(other.find_transaction(&tx_id(0, 0)).is_some());
    assert_eq!(storage.ledger_db().groups().unwrap(), [GROUP, GroupId(2)]);
}

/// A read must not fail when concurrent pruning deletes the data that an index entry points to. A failed read calls the
/// store's failure handler, which panics in this test.
#[test]
fn reads_run_beside_pruning() {
    let dir = tempfile::tempdir().unwrap();
    let ledger = open(dir.path()).unwrap().ledger(GROUP);
    let value = |height: Height| {
        Key(height.to_be_bytes().map(|byte| byte | 0x80).into_iter().chain(height.to_be_bytes()).collect())
    };
    for height in 0..=300 {
        write(&ledger, &commit_of(GROUP, height, vec![(value(height), Some(entry(height, 0, b"live")))], 1));
    }
    std::thread::scope(|scope| {
        let pruner = scope.spawn(|| (1..=300).for_each(|floor| prune(&ledger, floor, &[])));
        while !pruner.is_finished() {
            let height = ledger.floor();
            assert_eq!(ledger.entry_at(&value(height), 300), Some(entry(height, 0, b"live")));
            assert!(ledger.find_transaction(&tx_id(height, 0)).is_some() || ledger.floor() > height);
            assert!(
                !ledger
                    .transactions(Some(&parties(1).signer), ListPlace { height: 300, place: 0 }, 400)
                    .is_empty()
            );
        }
    });
}

#[test]
fn the_format_is_raised_by_the_first_deletion() {
    let dir = tempfile::tempdir().unwrap();
    let format_after = |floor| {
        let ledger = open(dir.path()).unwrap().ledger(GROUP);
        write(&ledger, &plain_commit(floor));
        prune(&ledger, floor, &[]);
        drop(ledger);
        let database =
            rocksdb::DB::open_for_read_only(&rocksdb::Options::default(), dir.path().join("ledger"), false);
        database.unwrap().get(b"format").unwrap().unwrap()
    };
    assert_eq!([0, 1].map(format_after), [3_u32, 4].map(u32::to_be_bytes));
}

/// `WITAN_WRITE_FIXTURE=1` writes the fixture if it is absent. An existing fixture is never rewritten.
#[test]
fn the_format_4_fixture_opens_whole_and_can_be_pruned_further() {
    let fixture = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/ledger-4");
    let mut model = Model::default();
    for height in 0..30_u8 {
        let (height, kinds) = (u64::from(height), [2, height % 3, 1]);
        let keys = (0..3).zip(kinds).filter(|(n, _)| *n < 2 || height == 1);
        let changes = keys.map(|(n, kind)| (key(n), change(&model, height, &key(n), kind))).collect();
        model.commit(commit_of(GROUP, height, changes, 1));
    }
    let dir = tempfile::tempdir().unwrap();
    if std::env::var_os("WITAN_WRITE_FIXTURE").is_some() && !fixture.exists() {
        let source = tempfile::tempdir().unwrap();
        let ledger = open(source.path()).unwrap().ledger(GROUP);
        model.commits.iter().for_each(|commit| write(&ledger, commit));
        prune(&ledger, 20, &[7]);
        drop(ledger);
        copy_database(&source.path().join("ledger"), &fixture);
    }
    copy_database(&fixture, &dir.path().join("ledger"));
    let ledger = open(dir.path()).unwrap().ledger(GROUP);
    assert_eq!((ledger.floor(), ledger.seal(7)), (20, Some(seal_of(&model.commits[7]))));
    prune(&ledger, 21, &[]);
    assert_matches(&ledger, &model, 21);
}

/// Copies a database without its info log, options and lock.
pub(crate) fn copy_database(from: &std::path::Path, to: &std::path::Path) {
    std::fs::create_dir_all(to).unwrap();
    for name in std::fs::read_dir(from).unwrap().map(|file| file.unwrap().file_name().into_string().unwrap())
    {
        if !["LOG", "OPTIONS", "LOCK"].iter().any(|prefix| name.starts_with(prefix)) {
            std::fs::copy(from.join(&name), to.join(&name)).unwrap();
        }
    }
}
