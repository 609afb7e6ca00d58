//! A large value is stored once, among its block's changes. The stored block and the state refer to that copy.

use crate::prune::copy_database;
use crate::snapshots::{GROUP, append, assert_matches, execute, ledger, model_of, noise, open, own, prune};
use std::ops::ControlFlow;
use std::path::Path;
use witan_ledger::Store;
use witan_storage::LedgerStore;
use witan_types::{Height, Key, Op};

pub(crate) fn put(name: impl std::fmt::Display, value: Vec<u8>) -> Op {
    Op::Put { key: own(name), value }
}

/// The transactions of one block. Some values are short enough to be stored inline, and others are stored by reference.
/// Some puts are repeated, overwritten or rolled back, and one value is contained in another.
fn workload(height: Height) -> Vec<Vec<Op>> {
    vec![
        vec![put("hot", noise(height, 3_000)), put(format!("small{height}"), noise(height, 511))],
        vec![
            put(height, noise(height, 512)),
            put("twin", noise(height, 512)),
            put(height, noise(height, 512)),
        ],
        vec![put("hot", noise(height + 100, 600)), Op::Get { key: own(1) }, Op::Get { key: own("hot") }],
        vec![put("undone", noise(0, 700)), Op::Add { key: own("undone"), delta: 1 }],
        vec![put("ones", vec![0xff; 800]), Op::Delete { key: own(height / 2 * 2) }],
    ]
}

fn write(dir: &Path, tip: Height) -> LedgerStore {
    let mut ledger = ledger(&open(dir).ledger(GROUP));
    (1..=tip).for_each(|height| drop(append(&mut ledger, workload(height))));
    ledger.store().clone()
}

fn assert_whole(store: &LedgerStore, tip: Height) {
    assert_whole_under(workload, store, tip);
}

pub(crate) fn assert_whole_under(workload: fn(Height) -> Vec<Vec<Op>>, store: &LedgerStore, tip: Height) {
    let model = model_of(tip, workload);
    assert_matches(store, &model);
    (store.floor()..=tip).for_each(|height| assert_eq!(store.block(height), model.block(height)));
    let state = |store: &dyn Store| {
        let mut state = Vec::new();
        store.scan(&Key(Vec::new()), &mut |key, size, read| {
            assert!(read().is_none_or(|entry| store.entry(key) == Some(entry)));
            state.push((key.clone(), size, store.entry(key)));
            ControlFlow::Continue(())
        });
        state
    };
    assert_eq!(state(store), state(&model));
}

#[test]
fn blocks_and_state_stay_whole_through_a_rewind_and_pruning() {
    let dir = tempfile::tempdir().unwrap();
    let store = write(dir.path(), 12);
    assert_whole(&store, 12);
    let (unsealed, _) = execute(&mut ledger(&store), workload(13));
    store.write_blocks(&[unsealed], &[]).unwrap();
    store.rewind(12).unwrap();
    // Prune only up to height 6, because `assert_whole` exports a snapshot that needs the later blocks. For replay
    // protection, a snapshot includes all receipts from the last `max_tx_lifetime_ms` milliseconds.
    for floor in 1..=6 {
        prune(&store, floor);
        assert_whole(&store, 12);
    }
}

#[test]
fn a_large_value_is_stored_once() {
    let dir = tempfile::tempdir().unwrap();
    let db = open(dir.path());
    let mut ledger = ledger(&db.ledger(GROUP));
    for block in 0..10 {
        append(&mut ledger, (block * 50..).take(50).map(|key| vec![put(key, noise(key, 8_000))]).collect());
    }
    db.compact(0).unwrap();
    assert!(db.bytes().unwrap() < 6_000_000, "4 MB of values took {} bytes", db.bytes().unwrap());
}

/// `WITAN_WRITE_FIXTURE=1` writes the fixture if it is absent. An existing fixture is never rewritten.
#[test]
fn the_fixture_of_ledger_format_10_opens_whole() {
    let fixture = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/ledger-10");
    if std::env::var_os("WITAN_WRITE_FIXTURE").is_some() && !fixture.exists() {
        let source = tempfile::tempdir().unwrap();
        prune(&write(source.path(), 9), 3);
        std::fs::remove_dir_all(source.path().join("ledger/trees")).unwrap();
        copy_database(&source.path().join("ledger"), &fixture);
    }
    let dir = tempfile::tempdir().unwrap();
    copy_database(&fixture, &dir.path().join("ledger"));
    assert_whole(&open(dir.path()).ledger(GROUP), 9);
}

#[test]
fn the_first_large_value_raises_the_format() {
    for (bytes, format) in [(511, 3_u32), (512, 10)] {
        let dir = tempfile::tempdir().unwrap();
        append(&mut ledger(&open(dir.path()).ledger(GROUP)), vec![vec![put("key", noise(0, bytes))]]);
        let raw =
            rocksdb::DB::open_for_read_only(&Default::default(), dir.path().join("ledger"), false).unwrap();
        assert_eq!(raw.get(b"format").unwrap().unwrap(), format.to_be_bytes());
    }
}
