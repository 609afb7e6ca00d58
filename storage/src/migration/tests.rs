//! These tests run made-up migration steps through the same code that [`Storage::open`] uses.

use super::*;
use crate::families;
use crate::formats::{CONSENSUS, LEDGER};
use crate::{Options, Storage, log};
use rocksdb::{DB, IteratorMode};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use tempfile::TempDir;

const KEYS: u8 = 5;
/// Limits that split a pass over [`KEYS`] entries into three batches.
const SMALL: Limits = Limits { batch_entries: 2, batch_bytes: usize::MAX, report_interval: Duration::MAX };
/// Each database's folder, with the column families that the test migrations rewrite in that database.
const DATA: [(&str, [&str; 2]); 2] = [("consensus", ["records", "batches"]), ("ledger", ["state", "blocks"])];

/// A migration pass that appends a byte to each value, so a test can tell if an entry was migrated twice or skipped.
macro_rules! append {
    ($family:literal, $byte:literal) => {
        Pass {
            family: $family,
            rewrite: |instance, key, value, batch| {
                batch.put_cf(instance.family($family), key, [value, &[$byte]].concat());
                Ok(())
            },
        }
    };
}

/// Two steps that rewrite data, each followed by a step that does not.
const LOG_STEPS: &[Step] = &[
    Step { format: 2, passes: &[append!("records", b'a'), append!("batches", b'b')] },
    Step { format: 3, passes: &[] },
    Step { format: 4, passes: &[append!("records", b'c')] },
    Step { format: 5, passes: &[] },
];
const LEDGER_STEPS: &[Step] = &[
    Step { format: 4, passes: &[append!("state", b'a'), append!("blocks", b'b')] },
    Step { format: 5, passes: &[] },
    Step { format: 6, passes: &[append!("state", b'c')] },
    Step { format: 7, passes: &[] },
];

/// Opens `dir` like a release that knows only the given migration steps.
fn open_with(
    dir: &Path,
    [log, ledger]: [&'static [Step]; 2],
    limits: Limits,
) -> Result<Storage, StorageError> {
    let (log, ledger) = (Formats { steps: log, ..CONSENSUS }, Formats { steps: ledger, ..LEDGER });
    Storage::open_formats(dir, Options::default(), &log, &ledger, limits)
}

/// Opens `dir` like a release that knows only the first `count` migration steps.
fn open(dir: &Path, count: usize) -> Result<Storage, StorageError> {
    open_with(dir, [&LOG_STEPS[..count], &LEDGER_STEPS[..count]], SMALL)
}

fn instances(storage: &Storage) -> [&Instance; 2] {
    [&storage.consensus, &storage.ledger.instance]
}

fn formats(storage: &Storage) -> [u32; 2] {
    instances(storage).map(|instance| instance.format().unwrap().unwrap())
}

fn put(instance: &Instance, family: &str, key: &[u8], value: &[u8]) {
    let mut batch = WriteBatch::new();
    batch.put_cf(instance.family(family), key, value);
    instance.write(batch, true).unwrap();
}

/// Creates a data directory whose databases are in their oldest supported formats.
fn released() -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    let storage = open(dir.path(), 0).unwrap();
    for (instance, (_, families)) in instances(&storage).into_iter().zip(DATA) {
        let mut batch = WriteBatch::new();
        for family in families {
            (0..KEYS).for_each(|key| batch.put_cf(instance.family(family), [key], [b'0' + key]));
        }
        instance.write(batch, true).unwrap();
    }
    dir
}

type Contents = BTreeMap<(&'static str, Vec<u8>), Vec<u8>>;

/// Returns every entry of the consensus log's database and of the ledger's database.
fn contents(storage: &Storage) -> [Contents; 2] {
    [(&storage.consensus, &log::FAMILIES[..]), (&storage.ledger.instance, &families::FAMILIES[..])].map(
        |(instance, families)| {
            let entries = |family: &'static str| {
                let entries = instance.db().iterator_cf(instance.family(family), IteratorMode::Start);
                entries.map(Result::unwrap).map(move |(key, value)| ((family, key.into()), value.into()))
            };
            families.iter().flat_map(|(family, _)| entries(family)).collect()
        },
    )
}

/// The expected contents of the consensus log and the ledger after migrating the directory that [`released`] creates.
/// `formats` holds the two databases' format numbers. `DATA` lists two column families per database, and `suffixes`
/// holds the text that the migration appends to each value of the first family and of the second.
fn expected(formats: [u32; 2], suffixes: [&str; 2]) -> [Contents; 2] {
    [0, 1].map(|index| {
        let mut all = Contents::from([(("default", FORMAT_KEY.into()), formats[index].to_be_bytes().into())]);
        for (family, suffix) in DATA[index].1.into_iter().zip(suffixes) {
            all.extend((0..KEYS).map(|key| ((family, vec![key]), format!("{key}{suffix}").into_bytes())));
        }
        all
    })
}

fn migrated() -> [Contents; 2] {
    expected([4, 6], ["ac", "b"])
}

/// Every file of a data directory, by relative path.
fn files(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let folders = fs::read_dir(dir).unwrap().map(|folder| folder.unwrap().path());
    let paths = folders.flat_map(|folder| fs::read_dir(folder).unwrap()).map(|file| file.unwrap().path());
    paths.map(|path| (path.strip_prefix(dir).unwrap().into(), fs::read(&path).unwrap())).collect()
}

/// The end offset of each write in a write-ahead log of less than one 32 KiB block.
fn write_ends(log: &[u8]) -> Vec<usize> {
    assert!(log.len() < 32 * 1024);
    // A record's header is a checksum (4 bytes), a length (2) and a type (1).
    let next = |start: usize| {
        let header = log.get(start..start + 7)?;
        Some(start + 7 + usize::from(u16::from_le_bytes([header[4], header[5]])))
    };
    std::iter::successors(next(0), |end| next(*end)).collect()
}

/// The path of the newest write-ahead log file of the database in `folder`.
fn newest_log(files: &BTreeMap<PathBuf, Vec<u8>>, folder: &str) -> PathBuf {
    let is_log = |path: &&PathBuf| path.starts_with(folder) && path.extension().is_some_and(|it| it == "log");
    files.keys().filter(is_log).max().unwrap().clone()
}

/// Runs `action` and returns the log lines about migration, with the path `dir` removed from each line.
fn logged(dir: &Path, action: impl FnOnce()) -> Vec<String> {
    let file = tempfile::NamedTempFile::new().unwrap();
    let subscriber = tracing_subscriber::fmt().without_time().with_ansi(false).with_target(false);
    // `tracing` caches for all threads whether a log statement is enabled. While only one dispatcher exists, another
    // test's thread that has no subscriber can cache "disabled". A second dispatcher prevents that.
    let _second = tracing::Dispatch::new(tracing_subscriber::registry());
    let subscriber = subscriber.with_writer(Mutex::new(file.reopen().unwrap())).finish();
    tracing::subscriber::with_default(subscriber, action);
    let text = fs::read_to_string(file.path()).unwrap().replace(&format!("dir={}/", dir.display()), "");
    text.lines().map(|line| line.trim().replace("INFO storage migration ", "")).collect()
}

#[test]
fn every_format_since_the_first_release_has_a_step() {
    for (name, formats, released) in [("consensus log", CONSENSUS, 1), ("ledger", LEDGER, 3)] {
        let steps: Vec<u32> = formats.steps.iter().map(|step| step.format).collect();
        assert!(
            formats.oldest == released && steps.iter().copied().eq(released + 1..=formats.newest()),
            "the {name} was released in format {released} and needs one migration step for each later format, but it \
             starts at {} with steps to {steps:?}; see \"Changing a format\" in CONTRIBUTING.md",
            formats.oldest
        );
    }
}

#[test]
fn steps_run_in_order_and_once() {
    let dir = released();
    assert_eq!(contents(&open(dir.path(), 4).unwrap()), migrated());
    assert_eq!(contents(&open(dir.path(), 4).unwrap()), migrated());
}

#[test]
fn upgrading_one_version_at_a_time_gives_the_same_contents() {
    let dir = released();
    assert_eq!(contents(&open(dir.path(), 1).unwrap()), expected([2, 4], ["a", "b"]));
    assert_eq!(contents(&open(dir.path(), 2).unwrap()), expected([2, 4], ["a", "b"]));
    assert_eq!(contents(&open(dir.path(), 3).unwrap()), migrated());
}

#[test]
fn a_format_without_rewriting_is_raised_by_its_first_writer_and_not_by_opening() {
    let dir = tempfile::tempdir().unwrap();
    assert_eq!(formats(&open(dir.path(), 2).unwrap()), [2, 4], "a new directory");
    drop(open(dir.path(), 1).expect("the older version still opens it"));
    put(&open(dir.path(), 2).unwrap().ledger.instance, "default", FORMAT_KEY, &5_u32.to_be_bytes());
    assert!(matches!(open(dir.path(), 1), Err(StorageError::NewerFormat { known: 4, .. })));
    assert_eq!(formats(&open(dir.path(), 2).unwrap()), [2, 5]);
    assert_eq!(formats(&open(dir.path(), 3).unwrap()), [4, 6]);
}

#[test]
fn a_crash_in_or_after_any_batch_is_refused_by_older_versions_and_resumed() {
    let dir = released();
    drop(open(dir.path(), 4).unwrap());
    let complete = files(dir.path());
    let logs = DATA.map(|(folder, _)| newest_log(&complete, folder));
    for (index, log) in logs.iter().enumerate() {
        let ends = write_ends(&complete[log]);
        assert_eq!(ends.len(), 9, "three passes of three atomic batches");
        // Cut the log one byte before the end of each write, and finally leave it whole. RocksDB drops the torn write,
        // so each cut also simulates a crash just after the previous batch.
        for (committed, length) in ends.iter().map(|end| end - 1).chain([ends[8]]).enumerate() {
            let crashed = tempfile::tempdir().unwrap();
            DATA.iter().for_each(|(folder, _)| fs::create_dir(crashed.path().join(folder)).unwrap());
            for (path, bytes) in &complete {
                let other = if *path == logs[1 - index] { 0 } else { bytes.len() };
                fs::write(crashed.path().join(path), &bytes[..if path == log { length } else { other }])
                    .unwrap();
            }
            // Once a migration step has committed a batch, a release that lacks the step must refuse the directory.
            // Batches 1 to 6 belong to step 1 and the rest to step 3, so such a release knows 0 or 2 steps
            // respectively.
            match open(crashed.path(), if committed > 6 { 2 } else { 0 }) {
                Ok(storage) if committed == 0 => assert_eq!(contents(&storage), expected([1, 3], ["", ""])),
                Err(StorageError::NewerFormat { dir, .. }) if committed > 0 => {
                    assert_eq!(dir, crashed.path().join(DATA[index].0));
                }
                other => panic!("{other:?} after {committed} batches of {log:?}"),
            }
            let resumed = open(crashed.path(), 4).unwrap();
            assert_eq!(contents(&resumed), migrated(), "after {committed} batches of {log:?}");
        }
    }
}

/// A variant of the ledger's first migration step that fails partway through its second batch.
const FAILING: &[Step] = &[Step {
    format: 4,
    passes: &[Pass {
        family: "state",
        rewrite: |instance, key, value, batch| {
            if key == [3] {
                batch.delete_cf(instance.family("state"), key);
                return Err(instance.malformed("test entry"));
            }
            (LEDGER_STEPS[0].passes[0].rewrite)(instance, key, value, batch)
        },
    }],
}];

#[test]
fn a_failing_step_loses_nothing() {
    let dir = released();
    for _ in 0..2 {
        let error = open_with(dir.path(), [&[], FAILING], SMALL).unwrap_err();
        assert!(error.to_string().contains("test entry"), "{error}");
    }
    assert!(matches!(open(dir.path(), 0), Err(StorageError::NewerFormat { known: 3, .. })));
    assert_eq!(contents(&open(dir.path(), 4).unwrap()), migrated());
}

#[test]
fn a_batch_ends_at_its_byte_limit() {
    let dir = released();
    let limits = Limits { batch_bytes: WriteBatch::new().size_in_bytes() + 1, ..Limits::default() };
    assert_eq!(contents(&open_with(dir.path(), [LOG_STEPS, LEDGER_STEPS], limits).unwrap()), migrated());
    let files = files(dir.path());
    assert_eq!(write_ends(&files[&newest_log(&files, "ledger")]).len(), 3 * usize::from(KEYS));
}

#[test]
fn a_pass_over_the_default_family_does_not_see_the_format_or_the_cursor() {
    const PASS: Pass = Pass {
        family: "default",
        rewrite: |_, key, _, batch| {
            assert_eq!(key.len(), 1, "{key:?}");
            batch.delete(key);
            Ok(())
        },
    };
    let dir = released();
    let storage = open(dir.path(), 0).unwrap();
    b"abcz".iter().for_each(|key| put(&storage.ledger.instance, "default", &[*key], b""));
    drop(storage);
    let storage = open_with(dir.path(), [&[], &[Step { format: 4, passes: &[PASS] }]], SMALL).unwrap();
    assert_eq!(contents(&storage), expected([1, 4], ["", ""]));
}

#[test]
fn a_cursor_that_matches_no_step_is_corruption() {
    for cursor in [encode(&Cursor { pass: 2, ..Cursor::default() }), vec![0]] {
        let dir = tempfile::tempdir().unwrap();
        put(&open(dir.path(), 1).unwrap().ledger.instance, "default", CURSOR_KEY, &cursor);
        let error = open(dir.path(), 1).unwrap_err();
        assert!(error.to_string().contains("cursor matches no step to format 4"), "{error}");
    }
}

#[test]
fn a_refused_format_leaves_every_file_of_both_instances_as_it_was() {
    for (format, advice) in [(2_u32, "move this folder away"), (8, "run that version")] {
        let dir = released();
        let (path, options) = (dir.path().join("ledger"), rocksdb::Options::default());
        let mut database = DB::open_cf(&options, &path, DB::list_cf(&options, &path).unwrap()).unwrap();
        database.drop_cf("headers").unwrap();
        database.put(FORMAT_KEY, format.to_be_bytes()).unwrap();
        drop(database);
        let before = files(dir.path());
        let error = open(dir.path(), 4).unwrap_err();
        assert!(error.to_string().contains(advice), "{error}");
        assert!(files(dir.path()) == before, "refusing format {format} changed files");
    }
}

#[test]
fn progress_is_logged_and_continues_from_the_cursor() {
    let dir = released();
    open_with(dir.path(), [&[], FAILING], SMALL).unwrap_err();
    let limits = Limits { report_interval: Duration::ZERO, ..SMALL };
    let lines =
        logged(dir.path(), || drop(open_with(dir.path(), [&[], &LEDGER_STEPS[..1]], limits).unwrap()));
    assert_eq!(lines.iter().filter(|line| line.contains(" estimated_total=")).count(), 5, "{lines:?}");
    let lines: Vec<_> = lines.iter().map(|line| line.split(" estimated_total=").next().unwrap()).collect();
    let expected = [
        "started ledger format=4 resumed=true",
        "in progress ledger format=4 family=\"state\" entries=4",
        "in progress ledger format=4 family=\"state\" entries=5",
        "in progress ledger format=4 family=\"blocks\" entries=2",
        "in progress ledger format=4 family=\"blocks\" entries=4",
        "in progress ledger format=4 family=\"blocks\" entries=5",
        "finished ledger format=4",
    ];
    assert_eq!(lines, expected);
}

#[test]
fn progress_lines_are_rate_limited_and_a_current_format_logs_nothing() {
    let dir = released();
    let lines = logged(dir.path(), || (0..2).for_each(|_| drop(open(dir.path(), 1).unwrap())));
    let expected = [
        "started consensus format=2 resumed=false",
        "finished consensus format=2",
        "started ledger format=4 resumed=false",
        "finished ledger format=4",
    ];
    assert_eq!(lines, expected);
}
