//! The ledger's files: their number, compression and compaction settings, and the free space on their disks.

use crate::common::{GROUP, commit_of, entry, open};
use std::fs;
use std::path::{Path, PathBuf};
use witan_types::{Height, Key, sha256};

const VALUE_BYTES: usize = 50_000;
const BLOCKS: u8 = 120;
const KEYS_PER_BLOCK: u32 = 10;

fn files_ending(dir: &Path, ending: &'static str) -> impl Iterator<Item = PathBuf> {
    let files = fs::read_dir(dir.join("ledger")).unwrap().map(|file| file.unwrap().path());
    files.filter(move |path| path.extension().is_some_and(|extension| extension == ending))
}

/// A value that does not compress.
fn value(block: u8) -> Vec<u8> {
    (0_u32..).flat_map(|part| sha256(&[&[block], &part.to_le_bytes()]).0).take(VALUE_BYTES).collect()
}

#[test]
fn a_large_compressible_value_is_only_written_compressed() {
    let dir = tempfile::tempdir().unwrap();
    let ledger = open(dir.path()).unwrap().ledger(GROUP);
    let (key, held) = (Key::from("key"), Some(entry(0, 1, &[7; VALUE_BYTES])));
    ledger.write_blocks(&[commit_of(GROUP, 0, vec![(key.clone(), held.clone())], 0)], &[]).unwrap();
    let written: usize = files_ending(dir.path(), "log").map(|log| fs::read(log).unwrap().len()).sum();
    assert!((1..VALUE_BYTES / 10).contains(&written), "{written} bytes");
    assert_eq!(ledger.entry_at(&key, 0), held);
}

/// Release builds link RocksDB without a compression library, so they cannot read files that RocksDB compressed. A
/// development build may include such a library, which RocksDB would use unless compression is turned off.
#[test]
fn rocksdb_compresses_nothing() {
    let dir = tempfile::tempdir().unwrap();
    drop(open(dir.path()).unwrap());
    for instance in ["ledger", "consensus"] {
        let files = fs::read_dir(dir.path().join(instance)).unwrap().map(|file| file.unwrap().path());
        let newest = files.filter(|path| path.to_string_lossy().contains("/OPTIONS-")).max().unwrap();
        let options = fs::read_to_string(newest).unwrap();
        let settings = options.lines().filter_map(|line| line.trim().split_once('='));
        let kinds =
            settings.filter(|(name, _)| name.ends_with("compression") || name.ends_with("compression_type"));
        let used: Vec<_> = kinds.filter(|(_, value)| value.starts_with('k')).collect();
        assert!(used.contains(&("compression", "kNoCompression")), "{options}");
        let is_off = |value: &str| ["kNoCompression", "kDisableCompressionOption"].contains(&value);
        assert!(used.iter().all(|(_, value)| is_off(value)), "{used:?}");
    }
}

/// A blob file is kept until the blocks in it are pruned. If each flush created a blob file, a busy node would have
/// millions of them within months.
#[test]
fn values_of_several_flushes_share_a_file() {
    let dir = tempfile::tempdir().unwrap();
    let storage = open(dir.path()).unwrap();
    let ledger = storage.ledger(GROUP);
    for block in 0..BLOCKS {
        let written = |index| {
            let key = Key::from(format!("key {index}").as_str());
            (key, Some(entry(Height::from(block), index, &value(block))))
        };
        let changes = (0..KEYS_PER_BLOCK).map(written).collect();
        ledger.write_blocks(&[commit_of(GROUP, Height::from(block), changes, 0)], &[]).unwrap();
    }
    // Writing 60 MB causes about 20 flushes.
    let files = files_ending(dir.path(), "blob").count();
    assert!(files <= 4, "{files} files of values");
    for block in 0..BLOCKS {
        let expected = entry(Height::from(block), 7, &value(block));
        assert_eq!(ledger.entry_at(&Key::from("key 7"), Height::from(block)), Some(expected));
    }
}

/// By default, RocksDB rewrites all files of a column family once a month.
#[test]
fn periodic_compaction_is_disabled() {
    let dir = tempfile::tempdir().unwrap();
    drop(open(dir.path()).unwrap());
    let files = fs::read_dir(dir.path().join("ledger")).unwrap().map(|file| file.unwrap());
    let options = files.filter(|file| file.file_name().to_string_lossy().starts_with("OPTIONS-"));
    let newest = options.max_by_key(|file| file.file_name()).unwrap();
    let text = fs::read_to_string(newest.path()).unwrap();
    let periods = text.lines().filter_map(|line| line.trim().strip_prefix("periodic_compaction_seconds="));
    let periods: Vec<&str> = periods.collect();
    assert!(periods.len() > 1 && periods.iter().all(|period| *period == "0"), "{periods:?}");
}

#[test]
#[cfg(target_os = "linux")]
fn free_space_is_that_of_the_fullest_disk_that_holds_data() {
    let free = |dir: &Path| fs4::available_space(dir).unwrap();
    for linked in ["ledger", "consensus"] {
        let on_disk = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
        let mut disks = [on_disk, tempfile::tempdir_in("/dev/shm").unwrap()];
        disks.sort_by_key(|disk| free(disk.path()));
        let [small, large] = disks.each_ref().map(tempfile::TempDir::path);
        std::os::unix::fs::symlink(small, large.join(linked)).unwrap();
        let storage = open(large).unwrap();
        // Other processes also write to these disks, so an exact comparison could fail. Check only that the reported
        // free space is closer to that of the fuller disk than to that of the other disk.
        let reported = storage.free_bytes().unwrap();
        assert!(reported.abs_diff(free(small)) < reported.abs_diff(free(large)), "{linked}: {reported}");
        assert_eq!(storage.fullest_folder().unwrap().0, large.join(linked));
    }
}
