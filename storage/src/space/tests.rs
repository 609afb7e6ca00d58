use super::*;
use crate::families::{BLOCKS, HISTORY, STATE, TRANSACTIONS};
use crate::{Options, keys};
use std::ops::Range;
use witan_types::{ChainId, GroupId, Hash};

const VALUE: u64 = 10_000;

fn open(dir: &tempfile::TempDir) -> LedgerDb {
    LedgerDb::open(dir.path(), ChainId(Hash::ZERO), Options::default()).unwrap()
}

/// Writes and flushes one entry per height. Each value starts with the height, as the transaction index's values do.
fn write(db: &LedgerDb, family: &str, group: u32, heights: Range<u64>) {
    for height in heights {
        let value = height.to_be_bytes().repeat(usize::try_from(VALUE / 8).unwrap());
        db.instance
            .db()
            .put_cf(db.instance.family(family), keys::at_height(GroupId(group), height), value)
            .unwrap();
    }
    db.instance.db().flush_cf(db.instance.family(family)).unwrap();
}

fn delete_blocks(db: &LedgerDb, floor: u64) {
    let [start, end] = [0, floor].map(|height| keys::at_height(GroupId(1), height));
    db.instance.db().delete_range_cf(db.instance.family(BLOCKS), start, end).unwrap();
}

fn reclaim(db: &LedgerDb, room_for_values: u64) -> bool {
    db.reclaim_within(&|| Ok(room_for_values * VALUE)).unwrap()
}

#[test]
fn tables_need_room_only_for_their_live_entries() {
    let dir = tempfile::tempdir().unwrap();
    let db = open(&dir);
    let families = [BLOCKS, TRANSACTIONS, STATE];
    families.iter().for_each(|family| write(&db, family, 1, 0..100));
    delete_blocks(&db, 90);
    db.instance.floors().set(GroupId(1), 90);
    let values = || families.map(|family| db.family_bytes(family) / VALUE / 10 * 10);
    assert_eq!((reclaim(&db, 5), values()), (false, [100, 100, 100]));
    assert_eq!((reclaim(&db, 15), values()), (false, [10, 10, 100]));
    assert!(reclaim(&db, 110));
}

#[test]
fn blob_files_are_collected_in_turns_when_their_live_values_do_not_fit_at_once() {
    let dir = tempfile::tempdir().unwrap();
    let db = open(&dir);
    for first in (0..50).step_by(10) {
        (1..=2).for_each(|group| write(&db, BLOCKS, group, first..first + 10));
        db.compact_family(BLOCKS);
    }
    delete_blocks(&db, 50);
    assert_eq!((reclaim(&db, 5), db.family_bytes(BLOCKS) / VALUE / 10), (false, 10));
    assert_eq!((reclaim(&db, 25), db.family_bytes(BLOCKS) / VALUE / 10), (true, 5));
    assert_eq!(
        db.instance
            .db()
            .iterator_cf(db.instance.family(BLOCKS), rocksdb::IteratorMode::Start)
            .flatten()
            .count(),
        50
    );
    let is_blob = |file: &fs::DirEntry| file.path().extension().is_some_and(|it| it == "blob");
    assert_eq!(fs::read_dir(db.dir()).unwrap().flatten().filter(is_blob).count(), 3, "one for each turn");
}

#[test]
fn data_that_a_snapshot_sees_counts_as_live() {
    let dir = tempfile::tempdir().unwrap();
    let db = open(&dir);
    write(&db, BLOCKS, 1, 0..100);
    let snapshot = db.instance.db().snapshot();
    delete_blocks(&db, 100);
    assert!(!reclaim(&db, 15));
    drop(snapshot);
    assert!(reclaim(&db, 15));
}

#[test]
fn the_historys_blob_files_count_for_the_group_with_the_large_values() {
    let dir = tempfile::tempdir().unwrap();
    let db = open(&dir);
    for group in [1_u32, 2] {
        db.instance.db().put([&b"tip"[..], &group.to_be_bytes()].concat(), [0; 8]).unwrap();
    }
    for height in 0..5_000 {
        db.instance
            .db()
            .put_cf(db.instance.family(HISTORY), keys::at_height(GroupId(2), height), [0; 8])
            .unwrap();
    }
    write(&db, HISTORY, 1, 0..100);
    let (_, bytes) = db.usage().unwrap().kinds.into_iter().find(|(kind, _)| *kind == "history").unwrap();
    assert!(bytes[&GroupId(1)] >= 100 * VALUE && bytes[&GroupId(2)] < 20 * VALUE, "{bytes:?}");
}

#[test]
fn blob_collection_is_disabled_after_enabling_it_fails() {
    let dir = tempfile::tempdir().unwrap();
    let db = open(&dir);
    for first in [0, 10] {
        (1..=2).for_each(|group| write(&db, BLOCKS, group, first..first + 10));
        db.compact_family(BLOCKS);
    }
    delete_blocks(&db, 20);
    db.compact_family(BLOCKS);
    let collect = || drop(db.collect_blobs(BLOCKS, &|| Ok(u64::MAX)).unwrap_err());
    assert!(
        !db.instance.options_after_failed(collect, || ()).contains("enable_blob_garbage_collection=true")
    );
}
