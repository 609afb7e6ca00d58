//! Tests of compact blocks (ledger format 11). The values that a block writes are already stored with its state
//! changes, so the stored block refers to those copies. Only very short values stay inline.

use crate::shared_values::{assert_whole_under, put};
use crate::snapshots::{GROUP, append, execute, ledger, noise, open, own, prune};
use witan_storage::{LedgerDb, LedgerStore};
use witan_types::{Height, Op};

/// Returns a store that writes compact blocks. These need ledger format 11. To trigger the upgrade to that format, this
/// disables the index of transactions by signer. The store then upgrades when it first writes a block with receipts.
fn compact(db: &LedgerDb) -> LedgerStore {
    db.ledger(GROUP).indexing_signers(false)
}

/// The transactions of one block. Some values are short enough to be stored inline in the block, and others are stored
/// by reference. Some puts are repeated, overwritten, rolled back or followed by a delete.
fn workload(height: Height) -> Vec<Vec<Op>> {
    let value = |bytes| noise(height, bytes);
    vec![
        [0, 15, 16, 64, 600, 5_000].map(|bytes| put(bytes, value(bytes))).into(),
        vec![put("twice", value(40)), put("twin", value(40)), put("twice", value(40))],
        vec![put("hot", value(41)), Op::Append { key: own("list"), item: value(100) }],
        vec![put("hot", value(42)), put("gone", value(43)), Op::Delete { key: own("gone") }],
        vec![put("undone", value(44)), Op::Add { key: own("undone"), delta: 1 }],
    ]
}

#[test]
fn compact_blocks_stay_whole_through_reopening_a_rewind_and_pruning() {
    let dir = tempfile::tempdir().unwrap();
    for heights in [1..=6, 7..=12] {
        let mut ledger = ledger(&compact(&open(dir.path())));
        heights.for_each(|height| drop(append(&mut ledger, workload(height))));
    }
    let store = open(dir.path()).ledger(GROUP);
    let (unsealed, _) = execute(&mut ledger(&store), workload(13));
    store.write_blocks(&[unsealed], &[]).unwrap();
    store.rewind(12).unwrap();
    for floor in 0..=6 {
        prune(&store, floor);
        assert_whole_under(workload, &store, 12);
    }
}

#[test]
fn rewind_and_discard_update_the_unindexed_height() {
    let dir = tempfile::tempdir().unwrap();
    let store = compact(&open(dir.path()));
    let mut ledger = ledger(&store);
    append(&mut ledger, workload(1));
    store.write_blocks(&[execute(&mut ledger, workload(2)).0], &[]).unwrap();
    assert_eq!(store.unindexed(), Some(2));
    store.rewind(1).unwrap();
    assert_eq!(store.unindexed(), Some(1));
    store.discard().unwrap();
    assert_eq!(store.unindexed(), None);
}

#[test]
fn compact_blocks_do_not_duplicate_small_values() {
    let bytes = |store: fn(&LedgerDb) -> LedgerStore| {
        let dir = tempfile::tempdir().unwrap();
        let db = open(dir.path());
        append(&mut ledger(&store(&db)), workload(1));
        let mut ledger = ledger(&db.ledger(GROUP));
        for block in 0..20 {
            append(&mut ledger, (block * 50..).take(50).map(|key| vec![put(key, noise(key, 400))]).collect());
        }
        db.compact(0).unwrap();
        db.bytes().unwrap()
    };
    let (before, after) = (bytes(|db| db.ledger(GROUP)), bytes(compact));
    assert!(after + 350_000 < before, "400 kB of values took {before} bytes, and {after} in compact blocks");
}
