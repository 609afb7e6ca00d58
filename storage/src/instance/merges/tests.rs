use super::*;
use crate::families::{FAMILIES, HISTORY};
use crate::{LedgerDb, Options};
use witan_types::{ChainId, Hash};

const RUN_BYTES: usize = 100_000;

fn open(dir: &tempfile::TempDir) -> LedgerDb {
    LedgerDb::open(dir.path(), ChainId(Hash::ZERO), Options::default()).unwrap()
}

/// Waits for pending compactions, and returns the sizes of the sorted runs.
fn settle(instance: &Instance) -> Vec<u64> {
    instance.db().wait_for_compact(&rocksdb::WaitForCompactOptions::default()).unwrap();
    sorted_runs(&instance.db().live_files().unwrap(), HISTORY)
}

fn add_run(instance: &Instance, key: u8, bytes: usize) -> Vec<u64> {
    // Split the data into small values. A large value would go to a blob file, and would not add to the sorted run's
    // size.
    for (index, value) in (u32::from(key) << 16..).zip(vec![key; bytes].chunks(250)) {
        instance.db().put_cf(instance.family(HISTORY), index.to_be_bytes(), value).unwrap();
    }
    instance.db().flush_cf(instance.family(HISTORY)).unwrap();
    settle(instance)
}

#[test]
fn a_backlog_of_universal_compaction_is_reported() {
    let dir = tempfile::tempdir().unwrap();
    let db = open(&dir);
    db.instance.set_options(HISTORY, &[("disable_auto_compactions", "true")]).unwrap();
    (0..20).for_each(|key| drop(add_run(&db.instance, key, RUN_BYTES)));
    assert_eq!(db.instance.property(HISTORY, "rocksdb.estimate-pending-compaction-bytes"), 0);
    assert_eq!(db.engine_stats().pending_compaction_bytes / RUN_BYTES as u64, 5);
    db.instance.set_options(HISTORY, &[("disable_auto_compactions", "false")]).unwrap();
    settle(&db.instance);
    assert_eq!(db.engine_stats().pending_compaction_bytes, 0);
}

#[test]
fn only_small_runs_are_merged_until_there_is_room() {
    let dir = tempfile::tempdir().unwrap();
    let instance = open(&dir).instance;
    (0..15).for_each(|key| drop(add_run(&instance, key, RUN_BYTES)));
    let large = settle(&instance);
    for key in 15..40 {
        limit(&instance, &FAMILIES, 10 * RUN_BYTES as u64).unwrap();
        let runs = add_run(&instance, key, 100);
        assert!(runs.ends_with(&large) && runs.len() < large.len() + WIDTH, "{runs:?}");
    }
    limit(&instance, &FAMILIES, u64::MAX).unwrap();
    assert!(settle(&instance).len() < large.len());
}

#[test]
fn runs_from_before_a_restart_stall_no_writes() {
    let dir = tempfile::tempdir().unwrap();
    let instance = open(&dir).instance;
    instance.set_options(HISTORY, &[("disable_auto_compactions", "true")]).unwrap();
    (0..40).for_each(|key| drop(add_run(&instance, key, 100)));
    instance.merge_limits().0.lock().unwrap().clear();
    limit(&instance, &FAMILIES, u64::MAX).unwrap();
    assert_eq!(
        instance.merge_limits().0.lock().unwrap()[HISTORY],
        Limit { frozen: None, excused: 40, is_uncertain: false }
    );
}

#[test]
fn frozen_runs_stall_no_writes_while_they_are_merged_later() {
    let limited = Limit::default().next(&[10; 100], 50);
    let lifted = limited.next(&[10; 100], 5_000);
    assert_eq!(lifted, Limit { frozen: None, excused: 100, is_uncertain: false });
    assert_eq!(lifted.next(&[1_000], 5_000), Limit::default());
}

#[test]
fn large_values_of_the_history_stay_out_of_tables_after_a_limit() {
    let dir = tempfile::tempdir().unwrap();
    let instance = open(&dir).instance;
    add_run(&instance, 0, 100);
    limit(&instance, &FAMILIES, 0).unwrap();
    limit(&instance, &FAMILIES, u64::MAX).unwrap();
    instance.db().put_cf(instance.family(HISTORY), b"large", vec![0; RUN_BYTES]).unwrap();
    assert!(add_run(&instance, 1, 100).iter().sum::<u64>() < RUN_BYTES as u64);
}

#[test]
fn limits_apply_to_every_family_despite_errors_and_can_be_lifted() {
    let dir = tempfile::tempdir().unwrap();
    let instance = open(&dir).instance;
    let merged: Vec<_> = FAMILIES.iter().filter(|(_, shape)| shape.merging().is_some()).collect();
    for (name, _) in &merged {
        instance.db().put_cf(instance.family(name), [0; 32], [0; 32]).unwrap();
        instance.db().flush_cf(instance.family(name)).unwrap();
    }
    let limited_after = |then: &dyn Fn()| {
        let options =
            instance.options_after_failed(|| drop(limit(&instance, &FAMILIES, 0).unwrap_err()), then);
        options.matches(&format!("max_size_amplification_percent={UNREACHED_PERCENT}")).count()
    };
    assert_eq!(limited_after(&|| limit(&instance, &FAMILIES, u64::MAX).unwrap()), 0);
    assert_eq!(limited_after(&|| ()), merged.len());
}
