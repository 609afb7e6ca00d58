//! Simulated cross-shard transactions. List appends and reads are strictly serializable under crashes, partitions and
//! duplicated messages. A crash between any two messages leaks no state, and a stalled group blocks only the
//! transactions that involve it.

use crate::common::{hold_every_promise, sample};
use std::collections::BTreeMap;
use witan_testnet::sim::{Across, Beside, Plan, Report, Scenario, run};
use witan_types::{EngineKind, GroupId};

/// Three groups on four nodes, each under a different engine.
fn three_groups(seed: u64) -> Scenario {
    Scenario::of(seed, 4).sharded(3).mixed(&EngineKind::ALL)
}

/// Asserts that enough cross-shard activity occurred for the runs to be meaningful.
fn cross(reports: &[Report]) {
    for report in reports {
        assert!(report.across.applied >= 10, "too little crossed: {report}");
        // Every second seed sends all transactions in batches, in the groups that use a BFT engine.
        assert!(
            !report.seed.is_multiple_of(2) || report.batches >= 100,
            "{} batches: {report}",
            report.batches
        );
    }
    let snapshots: usize = reports.iter().map(|report| report.snapshots).sum();
    assert!(snapshots >= reports.len() / 2, "{snapshots} snapshots in {} runs", reports.len());
}

#[test]
fn thirty_seeds_of_three_groups_with_an_engine_each_are_strictly_serializable() {
    cross(&hold_every_promise(sample((1..=30).map(three_groups))));
}

#[test]
fn ten_seeds_of_four_groups_with_one_engine_are_strictly_serializable() {
    cross(&hold_every_promise(sample((1..=10).map(|seed| Scenario::of(seed, 4).sharded(4)))));
}

/// Three groups on eight nodes. Each group has four nodes and shares two of them with the next.
const OVERLAPPING: [&[u16]; 3] = [&[0, 1, 2, 3], &[2, 3, 4, 5], &[4, 5, 6, 7]];
/// Three disjoint groups on twelve nodes.
const APART: [&[u16]; 3] = [&[0, 1, 2, 3], &[4, 5, 6, 7], &[8, 9, 10, 11]];

#[test]
fn seeds_of_overlapping_groups_satisfy_every_invariant() {
    let scenario = |seed| Scenario::of(seed, 8).among(&OVERLAPPING).mixed(&EngineKind::ALL);
    cross(&hold_every_promise(sample((1..=6).map(scenario))));
}

#[test]
fn seeds_of_disjoint_groups_satisfy_every_invariant() {
    let scenario = |seed| Scenario::of(seed, 12).among(&APART).mixed(&EngineKind::ALL);
    cross(&hold_every_promise(sample((1..=6).map(scenario))));
}

#[test]
fn a_crash_with_envelopes_in_flight_leaves_one_outcome_and_no_lock() {
    let scenario = || Scenario::of(1, 8).among(&[&[0, 1, 2, 3], &[3, 4, 5, 6, 7]]);
    let calm = run(&scenario().planned(Plan::CrashAt { node: 0, message: 0 })).unwrap();
    assert!(calm.violation.is_none() && calm.across.applied == 1 && calm.crossings >= 20, "{calm}");
    let crash = |node| {
        let messages = (1..=calm.crossings).step_by(3);
        messages.map(move |message| scenario().planned(Plan::CrashAt { node, message }))
    };
    for report in hold_every_promise(sample([0, 3, 4].into_iter().flat_map(crash))) {
        let Across { applied, late, conflicts, failed } = report.across;
        assert_eq!((report.crashes, applied + late + conflicts, failed), (1, 1, 0), "{report}");
    }
}

#[test]
fn a_crash_of_any_node_between_any_two_messages_leaves_one_outcome_and_no_lock() {
    let calm = run(&three_groups(1).planned(Plan::CrashAt { node: 0, message: 0 })).unwrap();
    assert!(calm.violation.is_none() && calm.across.applied == 1 && calm.crossings >= 30, "{calm}");
    let crash = |node| {
        (1..=calm.crossings).map(move |message| three_groups(1).planned(Plan::CrashAt { node, message }))
    };
    let reports = hold_every_promise(sample((0..4).flat_map(crash)));
    for report in &reports {
        assert_eq!(report.crashes, 1, "{report}");
        let Across { applied, late, conflicts, failed } = report.across;
        assert_eq!((applied + late + conflicts, failed), (1, 0), "{report}");
    }
}

#[test]
fn a_stalled_group_blocks_only_transactions_that_involve_it() {
    for stalled in (1..=3).map(GroupId) {
        let runs = (1..=4).map(|seed| three_groups(seed).planned(Plan::Stall(stalled)));
        let mut all_across: BTreeMap<GroupId, usize> = BTreeMap::new();
        for report in hold_every_promise(runs.collect()) {
            assert!(report.across.late > 0, "what needs group {stalled} is given up in time: {report}");
            assert!(report.across.applied > 0, "{report}");
            let others: Vec<GroupId> = (1..=3).map(GroupId).filter(|group| *group != stalled).collect();
            let beside = &report.beside_stall;
            assert_eq!(
                beside.keys().copied().collect::<Vec<_>>(),
                others,
                "the other groups go on: {report}"
            );
            for (group, Beside { alone, across }) in beside {
                assert!(*alone >= 15, "group {group}: {alone} alone, {across} across; {report}");
                *all_across.entry(*group).or_default() += across;
            }
        }
        println!("{all_across:?} across beside group {stalled}");
        // The count varies randomly between seeds.
        assert!(all_across.values().all(|across| *across >= 8), "beside group {stalled}: {all_across:?}");
    }
}
