//! Flushing a consensus log that was truncated thousands of times takes little memory.
//!
//! Peak memory is measured per process, so each test runs again in a child process that does nothing else.
#![cfg(target_os = "linux")]

use crate::common::{GROUP, open};
use std::path::Path;
use std::process::Command;
use witan_storage::LogBatch;
use witan_types::Epoch;

const EPOCH: Epoch = Epoch(1);
/// Each log truncation writes a RocksDB range tombstone. If this many tombstones overlap, flushing them at once takes
/// over 500 MB of memory.
const TRUNCATIONS: u64 = 3_000;
const MAX_PEAK_KIB: u64 = 100 * 1024;
const IN_CHILD: &str = "WITAN_TEST_IN_CHILD";

/// Runs `work` in a child process that runs only the calling test, and checks that process's peak memory.
fn with_bounded_memory(work: impl FnOnce(&Path)) {
    if std::env::var_os(IN_CHILD).is_none() {
        let test = std::thread::current().name().unwrap().to_owned();
        let mut child = Command::new(std::env::current_exe().unwrap());
        let output = child.args(["--exact", &test]).env(IN_CHILD, "1").output().unwrap();
        let printed = String::from_utf8_lossy(&output.stdout);
        assert!(output.status.success() && printed.contains(" 1 passed"), "{printed}");
        return;
    }
    work(tempfile::tempdir().unwrap().path());
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).unwrap();
    let peak: u64 = peak.trim_end_matches("kB").trim().parse().unwrap();
    assert!(peak < MAX_PEAK_KIB, "the peak was {peak} KiB");
}

/// Reopens the storage, which flushes the write-ahead log, and checks that only the last record remains.
fn reopen_and_find_the_last_record(dir: &Path) {
    let records = open(dir).unwrap().consensus_log().load(GROUP, EPOCH).unwrap();
    assert_eq!(records, [(TRUNCATIONS, b"vote".to_vec())]);
}

#[test]
fn a_log_that_is_truncated_after_every_record_flushes_in_bounded_memory() {
    with_bounded_memory(|dir| {
        let storage = open(dir).unwrap();
        for seq in 1..=TRUNCATIONS {
            let mut batch = LogBatch::new();
            batch.append(GROUP, EPOCH, [(seq, b"vote".to_vec())]);
            batch.truncate_before(GROUP, EPOCH, seq, seq);
            storage.consensus_log().commit(batch).unwrap();
        }
        drop(storage);
        reopen_and_find_the_last_record(dir);
    });
}

/// In a consensus log written by Witan's first release, every range tombstone starts at record 0, so they all overlap.
#[test]
fn a_log_with_overlapping_tombstones_opens_in_bounded_memory() {
    with_bounded_memory(|dir| {
        drop(open(dir).unwrap());
        let (path, options) = (dir.join("consensus"), rocksdb::Options::default());
        let families = rocksdb::DB::list_cf(&options, &path).unwrap();
        let database = rocksdb::DB::open_cf(&options, &path, families).unwrap();
        let records = database.cf_handle("records").unwrap();
        let key =
            |seq: u64| [&GROUP.0.to_be_bytes()[..], &EPOCH.0.to_be_bytes(), &seq.to_be_bytes()].concat();
        for seq in 1..=TRUNCATIONS {
            database.put_cf(records, key(seq), b"vote").unwrap();
            database.delete_range_cf(records, key(0), key(seq)).unwrap();
        }
        drop(database);
        reopen_and_find_the_last_record(dir);
    });
}
