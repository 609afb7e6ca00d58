//! Crashes, damaged files and foreign directories. Torn writes are dropped, and errors name the affected path.

use crate::common::{CHAIN, GROUP, assert_whole, open, plain_commit};
use std::fs;
use std::path::{Path, PathBuf};
use witan_ledger::Store as _;
use witan_storage::{LogBatch, Options, Storage, StorageError};
use witan_types::{ChainId, Epoch, Hash, Height};

const EPOCH: Epoch = Epoch(1);
const RECORD_BYTES: usize = 1000;
const PAGE_BYTES: usize = 4096;
const SECTOR_BYTES: usize = 512;

/// Copies an open data directory, which simulates the state after `kill -9`.
fn copy_as_killed(from: &Path) -> tempfile::TempDir {
    let to = tempfile::tempdir().unwrap();
    for instance in ["consensus", "ledger"] {
        fs::create_dir_all(to.path().join(instance)).unwrap();
        for file in fs::read_dir(from.join(instance)).unwrap() {
            let file = file.unwrap();
            fs::copy(file.path(), to.path().join(instance).join(file.file_name())).unwrap();
        }
    }
    to
}

/// The newest non-empty file with this extension.
fn newest(dir: &Path, extension: &str) -> PathBuf {
    let files = fs::read_dir(dir).unwrap().map(|file| file.unwrap().path());
    files
        .filter(|path| path.extension().is_some_and(|found| found == extension))
        .filter(|path| fs::metadata(path).unwrap().len() > 0)
        .max()
        .unwrap()
}

fn cut(path: &Path, bytes: u64) {
    let length = fs::metadata(path).unwrap().len();
    fs::OpenOptions::new().write(true).open(path).unwrap().set_len(length.saturating_sub(bytes)).unwrap();
}

fn damage_the_middle(path: &Path) {
    let mut bytes = fs::read(path).unwrap();
    let middle = bytes.len() / 2;
    bytes[middle] ^= 0xFF;
    fs::write(path, bytes).unwrap();
}

fn write_blocks(storage: &Storage, heights: std::ops::Range<Height>) {
    let ledger = storage.ledger(GROUP);
    let commits: Vec<_> = heights.map(plain_commit).collect();
    ledger.write_blocks(&commits, &[]).unwrap();
}

fn write_records(storage: &Storage, seqs: std::ops::Range<u64>) {
    for seq in seqs {
        let mut batch = LogBatch::new();
        batch.append(GROUP, EPOCH, [(seq, vec![seq.to_le_bytes()[0]; RECORD_BYTES])]);
        storage.consensus_log().commit(batch).unwrap();
    }
}

fn assert_corrupt_inside(error: &StorageError, folder: &Path) {
    let StorageError::Corrupt { path, .. } = error else { panic!("{error}") };
    assert!(path.starts_with(folder) && path != folder, "{error}");
}

#[test]
fn a_killed_node_finds_every_committed_block_and_record() {
    let dir = tempfile::tempdir().unwrap();
    let storage = open(dir.path()).unwrap();
    for height in 0..20 {
        write_blocks(&storage, height..height + 1);
        write_records(&storage, height..height + 1);
        let copy = copy_as_killed(dir.path());
        let after = open(copy.path()).unwrap();
        assert_whole(&after.ledger(GROUP), height);
        assert_eq!(after.consensus_log().load(GROUP, EPOCH).unwrap().len() as u64, height + 1);
    }
}

#[test]
fn a_truncated_ledger_wal_recovers_whole_blocks_and_accepts_more() {
    let dir = tempfile::tempdir().unwrap();
    let storage = open(dir.path()).unwrap();
    write_blocks(&storage, 0..8);
    let mut tips = std::collections::BTreeSet::new();
    for bytes in (1..9000).step_by(317) {
        let copy = copy_as_killed(dir.path());
        cut(&newest(&copy.path().join("ledger"), "log"), bytes);
        let after = open(copy.path()).unwrap();
        let tip = after.ledger(GROUP).tip().unwrap();
        assert_whole(&after.ledger(GROUP), tip);
        tips.insert(tip);
        write_blocks(&after, tip + 1..9);
        drop(after);
        assert_whole(&open(copy.path()).unwrap().ledger(GROUP), 8);
    }
    assert!(tips.len() > 3 && !tips.contains(&7), "{tips:?}");
}

#[test]
fn a_torn_record_at_the_end_of_the_consensus_log_is_cut() {
    let dir = tempfile::tempdir().unwrap();
    let storage = open(dir.path()).unwrap();
    write_records(&storage, 0..5);
    for bytes in [1, 7, 500, RECORD_BYTES as u64] {
        let copy = copy_as_killed(dir.path());
        cut(&newest(&copy.path().join("consensus"), "log"), bytes);
        let after = open(copy.path()).unwrap();
        assert_eq!(after.consensus_log().load(GROUP, EPOCH).unwrap().len(), 4);
        write_records(&after, 4..6);
        drop(after);
        assert_eq!(open(copy.path()).unwrap().consensus_log().load(GROUP, EPOCH).unwrap().len(), 6);
    }
}

/// Zeroes a page, as if it had never been written.
fn lose_page(path: &Path, page: usize) {
    let mut bytes = fs::read(path).unwrap();
    let end = bytes.len().min((page + 1) * PAGE_BYTES);
    bytes[page * PAGE_BYTES..end].fill(0);
    fs::write(path, bytes).unwrap();
}

/// A file's new length may reach the disk before its new pages do, so a crash can leave a hole anywhere in the last
/// record.
#[test]
fn the_consensus_log_drops_a_last_record_with_any_page_missing() {
    let dir = tempfile::tempdir().unwrap();
    let storage = open(dir.path()).unwrap();
    let large = |seq: u64| {
        let mut batch = LogBatch::new();
        batch.append(GROUP, EPOCH, [(seq, vec![7; 90_000])]);
        batch
    };
    write_records(&storage, 0..5);
    storage.consensus_log().commit(large(5)).unwrap();
    let log = newest(&dir.path().join("consensus"), "log");
    let before = fs::read(&log).unwrap().len();
    storage.consensus_log().commit(large(6)).unwrap();
    let after = fs::read(&log).unwrap().len();
    let records = |path: &Path| {
        let storage = open(path)?;
        let records = storage.consensus_log().load(GROUP, EPOCH)?.len() as u64;
        write_records(&storage, records..records + 2);
        drop(storage);
        assert_eq!(open(path)?.consensus_log().load(GROUP, EPOCH)?.len() as u64, records + 2);
        Ok::<u64, StorageError>(records)
    };
    for page in before.div_ceil(PAGE_BYTES)..after.div_ceil(PAGE_BYTES) {
        let copy = copy_as_killed(dir.path());
        lose_page(&newest(&copy.path().join("consensus"), "log"), page);
        assert_eq!(records(copy.path()), Ok(6), "page {page}");
    }
    // The last record starts in the page where the previous record ends. The previous record was already synced, so
    // zero only the last record's part of that page.
    let copy = copy_as_killed(dir.path());
    let log = newest(&copy.path().join("consensus"), "log");
    let mut bytes = fs::read(&log).unwrap();
    bytes[before..before.next_multiple_of(PAGE_BYTES)].fill(0);
    fs::write(&log, bytes).unwrap();
    assert_eq!(records(copy.path()), Ok(6));
}

/// Opens a killed node's directory after `damage` has changed its consensus log. Returns the number of records left.
fn records_after(dir: &Path, damage: impl FnOnce(&mut Vec<u8>)) -> Result<usize, StorageError> {
    let copy = copy_as_killed(dir);
    let log = newest(&copy.path().join("consensus"), "log");
    let mut bytes = fs::read(&log).unwrap();
    damage(&mut bytes);
    fs::write(&log, &bytes).unwrap();
    let opened = open(copy.path());
    if let Err(error) = &opened {
        assert!(matches!(error, StorageError::Corrupt { path, .. } if *path == log), "{error}");
        assert_eq!(fs::read(&log).unwrap(), bytes, "a refused log stays as it is");
    }
    Ok(opened?.consensus_log().load(GROUP, EPOCH)?.len())
}

/// Commits each value as one record. Returns each record's offset in the write-ahead log, followed by the end offset.
fn write_values(dir: &Path, storage: &Storage, values: Vec<Vec<u8>>) -> Vec<usize> {
    let length = || fs::read(newest(&dir.join("consensus"), "log")).unwrap().len();
    let mut offsets = vec![length()];
    for record in (0..).zip(values) {
        let mut batch = LogBatch::new();
        batch.append(GROUP, EPOCH, [record]);
        storage.consensus_log().commit(batch).unwrap();
        offsets.push(length());
    }
    offsets
}

#[test]
fn the_consensus_log_drops_a_last_record_with_any_sector_missing() {
    let dir = tempfile::tempdir().unwrap();
    let storage = open(dir.path()).unwrap();
    // The last record spans two of the log's 32 KiB blocks.
    let offsets = write_values(dir.path(), &storage, vec![vec![7; 29_000], vec![7; 6_000]]);
    let (start, end) = (offsets[1], offsets[2]);
    for sector in start / SECTOR_BYTES..end.div_ceil(SECTOR_BYTES) {
        let lost = start.max(sector * SECTOR_BYTES)..end.min((sector + 1) * SECTOR_BYTES);
        assert_eq!(records_after(dir.path(), |log| log[lost].fill(0)), Ok(1), "sector {sector}");
    }
}

#[test]
fn a_damaged_header_near_the_end_of_the_consensus_log_is_not_taken_for_a_torn_write() {
    let dir = tempfile::tempdir().unwrap();
    let storage = open(dir.path()).unwrap();
    let offsets = write_values(dir.path(), &storage, vec![vec![7; RECORD_BYTES]; 5]);
    assert_eq!(records_after(dir.path(), |_| ()), Ok(5));
    for &start in &offsets[2..5] {
        let refused = |what: &str, damage: &dyn Fn(&mut [u8])| {
            let left = records_after(dir.path(), |log| damage(&mut log[start..start + 7]));
            assert!(left.is_err(), "{what} at byte {start} left {left:?} of 5 records");
        };
        refused("a zeroed header", &|header| header.fill(0));
        refused("a header of ones", &|header| header.fill(0xFF));
        for bit in 0..7 * 8 {
            refused(&format!("flipped bit {bit}"), &|header| header[bit / 8] ^= 1 << (bit % 8));
        }
    }
}

#[test]
fn damage_that_looks_like_a_torn_write_is_refused_if_a_record_follows() {
    let dir = tempfile::tempdir().unwrap();
    let storage = open(dir.path()).unwrap();
    let start = write_values(dir.path(), &storage, vec![vec![7; RECORD_BYTES]; 5])[3];
    let sector = start..(start + 7).next_multiple_of(SECTOR_BYTES);
    assert!(records_after(dir.path(), |log| log[sector].fill(0)).is_err());
    // Checksum and length are both wrong, and the length reaches beyond the file.
    assert!(records_after(dir.path(), |log| log[start..start + 6].fill(0x20)).is_err());
}

#[test]
fn a_value_that_looks_like_a_record_does_not_make_a_torn_write_look_like_damage() {
    // Build a value out of real records from another write-ahead log. Their sequence numbers are well above those of
    // the record that this test tears.
    let other = tempfile::tempdir().unwrap();
    let offsets = write_values(other.path(), &open(other.path()).unwrap(), vec![vec![7; 10]; 30]);
    let mut value = fs::read(newest(&other.path().join("consensus"), "log")).unwrap().split_off(offsets[10]);
    value.extend([7; 100]);
    let dir = tempfile::tempdir().unwrap();
    let storage = open(dir.path()).unwrap();
    let end = write_values(dir.path(), &storage, vec![vec![7; RECORD_BYTES], value])[2];
    assert_eq!(records_after(dir.path(), |log| log.truncate(end - 50)), Ok(1));
}

#[test]
fn a_page_that_is_missing_before_the_last_record_stops_the_node() {
    let dir = tempfile::tempdir().unwrap();
    let storage = open(dir.path()).unwrap();
    write_records(&storage, 0..100);
    let copy = copy_as_killed(dir.path());
    let log = newest(&copy.path().join("consensus"), "log");
    let whole = fs::metadata(&log).unwrap().len();
    lose_page(&log, 3);
    for _ in 0..2 {
        assert!(matches!(open(copy.path()), Err(StorageError::Corrupt { .. })));
    }
    assert_eq!(fs::metadata(&log).unwrap().len(), whole, "and nothing of it is lost");
}

#[test]
fn damage_in_the_middle_of_the_consensus_log_stops_the_node_and_names_the_file() {
    let dir = tempfile::tempdir().unwrap();
    let storage = open(dir.path()).unwrap();
    write_records(&storage, 0..50);
    let copy = copy_as_killed(dir.path());
    let file = newest(&copy.path().join("consensus"), "log");
    damage_the_middle(&file);
    let error = open(copy.path()).unwrap_err();
    assert!(matches!(&error, StorageError::Corrupt { path, .. } if *path == file), "{error}");
}

#[test]
fn a_damaged_ledger_wal_recovers_to_the_last_block_before_the_damage() {
    let dir = tempfile::tempdir().unwrap();
    let storage = open(dir.path()).unwrap();
    write_blocks(&storage, 0..50);
    let copy = copy_as_killed(dir.path());
    damage_the_middle(&newest(&copy.path().join("ledger"), "log"));
    let after = open(copy.path()).unwrap();
    let tip = after.ledger(GROUP).tip().unwrap();
    assert!((1..49).contains(&tip), "{tip}");
    assert_whole(&after.ledger(GROUP), tip);
    write_blocks(&after, tip + 1..50);
    drop(after);
    assert_whole(&open(copy.path()).unwrap().ledger(GROUP), 49);
}

/// Damage to a record's header can produce a record kind that RocksDB uses only in recycled write-ahead log files.
/// RocksDB's recovery loops forever on such a header, so this test checks that opening the storage does not hang.
#[test]
fn a_damaged_record_kind_in_the_ledgers_log_is_refused_or_recovered_from() {
    let dir = tempfile::tempdir().unwrap();
    let storage = open(dir.path()).unwrap();
    write_blocks(&storage, 0..3);
    let kind_at = fs::metadata(newest(&dir.path().join("ledger"), "log")).unwrap().len() + 6;
    write_blocks(&storage, 3..6);
    for kind in [0, 5, 6, 7, 8, 9, 10, 11, 12, 130, 131, 255] {
        let copy = copy_as_killed(dir.path());
        let log = newest(&copy.path().join("ledger"), "log");
        let mut bytes = fs::read(&log).unwrap();
        bytes[usize::try_from(kind_at).unwrap()] = kind;
        fs::write(&log, &bytes).unwrap();
        let (sender, receiver) = std::sync::mpsc::channel();
        let path = copy.path().to_owned();
        std::thread::spawn(move || sender.send(open(&path).map(|storage| storage.ledger(GROUP).tip())));
        let opened = receiver.recv_timeout(std::time::Duration::from_secs(60));
        match opened.unwrap_or_else(|_| panic!("kind {kind}: opening does not end")) {
            Ok(tip) => assert!(tip >= Some(2), "kind {kind}: {tip:?}"),
            Err(error) => {
                assert_corrupt_inside(&error, &copy.path().join("ledger"));
                assert_eq!(fs::read(&log).unwrap(), bytes, "a refused log stays as it is");
            }
        }
    }
}

/// Reopens the storage, which flushes the write-ahead log to table files.
fn reopened(dir: &Path) {
    drop(open(dir).unwrap());
    drop(open(dir).unwrap());
}

#[test]
fn damage_in_a_sorted_file_is_reported_when_it_is_read() {
    let dir = tempfile::tempdir().unwrap();
    let storage = open(dir.path()).unwrap();
    write_records(&storage, 0..50);
    drop(storage);
    reopened(dir.path());
    let folder = dir.path().join("consensus");
    for file in fs::read_dir(&folder).unwrap().map(|file| file.unwrap().path()) {
        if file.extension().is_some_and(|extension| extension == "sst") {
            damage_the_middle(&file);
        }
    }
    let error = open(dir.path()).and_then(|storage| storage.consensus_log().load(GROUP, EPOCH)).unwrap_err();
    assert_corrupt_inside(&error, &folder);
}

#[test]
fn a_failed_read_of_the_ledger_reaches_the_handler() {
    let dir = tempfile::tempdir().unwrap();
    let storage = open(dir.path()).unwrap();
    write_blocks(&storage, 0..50);
    drop(storage);
    reopened(dir.path());
    for file in fs::read_dir(dir.path().join("ledger")).unwrap().map(|file| file.unwrap().path()) {
        if file.extension().is_some_and(|extension| extension == "sst") {
            damage_the_middle(&file);
        }
    }
    let errors = std::sync::Arc::new(std::sync::Mutex::new(Vec::new()));
    let seen = std::sync::Arc::clone(&errors);
    let on_failure = std::sync::Arc::new(move |error| seen.lock().unwrap().push(error));
    match Storage::open(dir.path(), Options { on_failure, ..Options::default() }) {
        Err(error) => assert_corrupt_inside(&error, &dir.path().join("ledger")),
        Ok(storage) => {
            let ledger = storage.ledger(GROUP);
            (0..50).for_each(|height| drop((ledger.block(height), ledger.receipts(height))));
            assert_corrupt_inside(errors.lock().unwrap().first().unwrap(), &dir.path().join("ledger"));
        }
    }
}

#[test]
fn a_block_lost_below_the_tip_is_noticed() {
    let dir = tempfile::tempdir().unwrap();
    write_blocks(&open(dir.path()).unwrap(), 0..9);
    let path = dir.path().join("ledger");
    let options = rocksdb::Options::default();
    let database =
        rocksdb::DB::open_cf(&options, &path, rocksdb::DB::list_cf(&options, &path).unwrap()).unwrap();
    let height_5 = [&GROUP.0.to_be_bytes()[..], &5_u64.to_be_bytes()].concat();
    database.delete_cf(database.cf_handle("outcomes").unwrap(), height_5).unwrap();
    drop(database);
    let error = open(dir.path()).unwrap_err();
    assert!(error.to_string().contains("group 1 is missing a block below height 6"), "{error}");
}

#[test]
fn an_instance_without_its_current_file_is_reported_as_corrupt() {
    let dir = tempfile::tempdir().unwrap();
    write_records(&open(dir.path()).unwrap(), 0..3);
    let current = dir.path().join("consensus/CURRENT");
    fs::remove_file(&current).unwrap();
    let error = open(dir.path()).unwrap_err();
    assert!(matches!(&error, StorageError::Corrupt { path, .. } if *path == current), "{error}");
}

#[test]
fn a_lost_sorted_file_is_noticed() {
    let dir = tempfile::tempdir().unwrap();
    write_blocks(&open(dir.path()).unwrap(), 0..3);
    reopened(dir.path());
    let files = fs::read_dir(dir.path().join("ledger")).unwrap().map(|file| file.unwrap().path());
    let tables = files.filter(|path| path.extension().is_some_and(|extension| extension == "sst"));
    fs::remove_file(tables.max().unwrap()).unwrap();
    let error = open(dir.path()).unwrap_err();
    assert!(error.to_string().contains("ledger"), "{error}");
}

#[test]
fn the_directory_of_another_chain_is_refused_with_both_chain_ids() {
    let dir = tempfile::tempdir().unwrap();
    drop(open(dir.path()).unwrap());
    let other = ChainId(Hash([9; 32]));
    let error = Storage::open(dir.path(), Options::default()).unwrap().set_identity(other).unwrap_err();
    assert_eq!(
        error,
        StorageError::OtherChain { dir: dir.path().join("consensus"), found: CHAIN, expected: other }
    );
    open(dir.path()).unwrap();
}

#[test]
fn a_ledger_moved_in_from_another_chain_is_refused() {
    let (ours, theirs) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let other = ChainId(Hash([9; 32]));
    drop(open(ours.path()).unwrap());
    Storage::open(theirs.path(), Options::default()).unwrap().set_identity(other).unwrap();
    fs::remove_dir_all(ours.path().join("ledger")).unwrap();
    fs::rename(theirs.path().join("ledger"), ours.path().join("ledger")).unwrap();
    let error = open(ours.path()).unwrap_err();
    assert_eq!(
        error,
        StorageError::OtherChain { dir: ours.path().join("ledger"), found: other, expected: CHAIN }
    );
}

#[test]
fn a_newer_format_is_refused_before_anything_is_read() {
    let dir = tempfile::tempdir().unwrap();
    drop(open(dir.path()).unwrap());
    let path = dir.path().join("ledger");
    let options = rocksdb::Options::default();
    let mut database =
        rocksdb::DB::open_cf(&options, &path, rocksdb::DB::list_cf(&options, &path).unwrap()).unwrap();
    database.put(b"format", u32::MAX.to_be_bytes()).unwrap();
    drop(database);
    let error = open(dir.path()).unwrap_err();
    assert!(matches!(&error, StorageError::NewerFormat { dir, .. } if *dir == path), "{error}");

    database = rocksdb::DB::open_cf(&options, &path, rocksdb::DB::list_cf(&options, &path).unwrap()).unwrap();
    database.put(b"format", 3_u32.to_be_bytes()).unwrap();
    database.create_cf("proofs", &options).unwrap();
    drop(database);
    let error = open(dir.path()).unwrap_err();
    assert!(error.to_string().contains("proofs"), "{error}");
}

#[test]
fn an_older_format_is_refused_with_advice() {
    let refused = |dir: &Path| {
        let error = open(dir).unwrap_err();
        assert_eq!(error, StorageError::OlderFormat { dir: dir.join("ledger"), known: 3 });
        assert!(error.to_string().contains("move this folder away and start again"), "{error}");
    };
    let options = rocksdb::Options::default();
    let dir = tempfile::tempdir().unwrap();
    drop(open(dir.path()).unwrap());
    let path = dir.path().join("ledger");
    let mut database =
        rocksdb::DB::open_cf(&options, &path, rocksdb::DB::list_cf(&options, &path).unwrap()).unwrap();
    database.put(b"format", 2_u32.to_be_bytes()).unwrap();
    drop(database);
    refused(dir.path());

    database = rocksdb::DB::open_cf(&options, &path, rocksdb::DB::list_cf(&options, &path).unwrap()).unwrap();
    database.create_cf("listed", &options).unwrap();
    drop(database);
    refused(dir.path());
}

#[test]
fn a_directory_in_use_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let first = open(dir.path()).unwrap();
    let error = open(dir.path()).unwrap_err();
    assert_eq!(error, StorageError::Locked { dir: dir.path().join("consensus") });
    drop(first);
    open(dir.path()).unwrap();
}

#[test]
fn a_lock_file_that_cannot_be_opened_is_not_taken_for_another_process() {
    let dir = tempfile::tempdir().unwrap();
    drop(open(dir.path()).unwrap());
    let lock = dir.path().join("consensus/LOCK");
    std::fs::remove_file(&lock).unwrap();
    std::fs::create_dir(&lock).unwrap();
    let error = open(dir.path()).unwrap_err();
    assert!(matches!(error, StorageError::Io { .. }), "{error}");
}

#[test]
fn a_data_directory_that_cannot_be_made_is_an_error_with_its_path() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("file");
    fs::write(&file, "").unwrap();
    let error = open(&file).unwrap_err();
    assert!(matches!(&error, StorageError::Io { path, .. } if path.starts_with(&file)), "{error}");
}
