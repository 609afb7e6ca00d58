//! Simulated pruning and state sync. Every node keeps as little history as it may, while outages and wiped ledgers
//! force nodes to fetch snapshots under the usual random faults.

use crate::common::{hold_every_promise, sample};
use witan_testnet::sim::{Attacks, Plan, Promise, Report, RetentionFault, Scenario, run};
use witan_types::EngineKind;

fn pruning(seed: u64) -> Scenario {
    Scenario::of(seed, 4).planned(Plan::Pruning(None))
}

fn total(reports: &[Report], count: fn(&Report) -> u64) -> u64 {
    reports.iter().map(count).sum()
}

#[test]
fn pruned_nodes_catch_up_from_snapshots_under_every_engine() {
    let runs =
        EngineKind::ALL.into_iter().flat_map(|engine| (1..=12).map(move |seed| pruning(seed).with(engine)));
    let reports = hold_every_promise(sample(runs));
    assert!(reports.iter().all(|report| report.pruned_blocks > 0));
    assert!(total(&reports, |report| report.state_syncs) >= reports.len() as u64);
}

#[test]
fn cross_shard_transactions_survive_pruning_and_state_sync() {
    let runs = (1..=8).map(|seed| pruning(seed).sharded(3).mixed(&EngineKind::ALL).rooted());
    let reports = hold_every_promise(sample(runs));
    assert!(total(&reports, |report| report.state_syncs) > 0);
    assert!(reports.iter().all(|report| report.across.applied > 0));
}

#[test]
fn byzantine_peers_cannot_feed_or_starve_a_joining_node() {
    let reports = hold_every_promise((1..=12).map(|seed| pruning(seed).under(Attacks::Drawn)).collect());
    assert!(total(&reports, |report| report.rejected_parts) > 0);
    assert!(total(&reports, |report| report.resumed_syncs) > 0);
}

/// Returns the first violation that a mutant causes.
fn catch(fault: RetentionFault, shards: u32) -> (Promise, String) {
    let runs = (1..=20).map(|seed| Scenario::of(seed, 4).sharded(shards).planned(Plan::Pruning(Some(fault))));
    let violation = runs.into_iter().find_map(|scenario| run(&scenario).unwrap().violation);
    violation.map(|violation| (violation.promise, violation.what)).expect("no seed caught the mutant")
}

#[test]
fn mutants_that_prune_what_a_restart_needs_are_caught() {
    for (fault, expected) in [
        (RetentionFault::SeenSet, "is missing from the store"),
        (RetentionFault::Proposers, "recent proposers"),
        (RetentionFault::SealedTip, "cannot restart"),
    ] {
        let (promise, what) = catch(fault, 1);
        assert!(promise == Promise::Durability && what.contains(expected), "{fault:?}: {what}");
    }
}

#[test]
fn a_mutant_that_prunes_the_seals_of_undelivered_messages_is_caught() {
    let (promise, what) = catch(RetentionFault::OutboxSeals, 2);
    assert!(matches!(promise, Promise::Liveness | Promise::NoOrphans), "{what}");
}
