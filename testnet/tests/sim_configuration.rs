//! Simulated configuration changes. Operators approve changes in the root group while nodes crash and messages are
//! dropped, duplicated and reordered. Every group must end up with the latest parameters.

use crate::common::{hold_every_promise, sample};
use witan_testnet::sim::{Plan, Report, Scenario, run};
use witan_types::{EngineKind, GroupId};

/// Four nodes with the root group and three shards, each shard under a different engine.
fn four_groups(seed: u64) -> Scenario {
    Scenario::of(seed, 4).sharded(3).mixed(&EngineKind::ALL).rooted()
}

/// Asserts that enough changes occurred for the runs to be meaningful.
fn change(reports: &[Report]) {
    for report in reports {
        assert!(report.changes >= 2, "one under faults, one after the heal: {report}");
    }
}

#[test]
fn eight_seeds_with_three_shards_converge_on_the_latest_parameters() {
    change(&hold_every_promise(sample((1..=8).map(four_groups))));
}

#[test]
fn the_root_group_changes_the_parameters_of_one_shard_under_every_engine() {
    // Under primary-backup, only the runs of `sim_epochs` have operators.
    for engine in EngineKind::ALL.into_iter().filter(|engine| !engine.has_views()) {
        change(&hold_every_promise(
            (1..=3).map(|seed| Scenario::of(seed, 4).with(engine).rooted()).collect(),
        ));
    }
}

#[test]
fn a_stalled_root_group_blocks_no_shard_and_applies_changes_after_recovery() {
    let runs = (1..=2).map(|seed| four_groups(seed).planned(Plan::Stall(GroupId::ROOT)));
    for report in hold_every_promise(runs.collect()) {
        assert!(report.changes >= 1, "{report}");
        assert_eq!(report.beside_stall.len(), 3, "the other groups go on: {report}");
    }
}

#[test]
fn a_run_with_the_root_group_replays_exactly_and_one_without_it_is_unaffected() {
    let rooted = run(&four_groups(5)).unwrap();
    assert_eq!(run(&four_groups(5)).unwrap().trace, rooted.trace);
    let without = run(&Scenario { root: false, ..four_groups(5) }).unwrap();
    assert_eq!(without.changes, 0);
}
