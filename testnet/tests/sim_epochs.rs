//! Simulated epoch changes. Operators change validators, keys and engines, and validators lose their disks and rejoin,
//! under the usual random faults.

use crate::common::{hold_every_promise, sample};
use witan_ledger::two_phase::PlantedFault as LedgerFault;
use witan_replica::PlantedFault;
use witan_testnet::sim::{
    Attacks, CannotRun, Crash, EpochCounts, Epochs, PipelineCrash, Plan, Promise, Report, RetentionFault,
    Scenario, Step, Whom, run,
};
use witan_types::{EngineKind, NEWEST_PROTOCOL};

const BFT: [EngineKind; 2] = [EngineKind::HotStuff, EngineKind::Pbft];
/// The boundary sweep crashes at every crash point of a log head, and at every Nth other one.
const OTHER_POINTS_EVERY: usize = 37;

fn epochs(seed: u64) -> Scenario {
    Scenario::of(seed, 4).with_epochs()
}

fn nth<const N: usize>(engines: [EngineKind; N], number: u64) -> EngineKind {
    *engines.iter().cycle().nth(usize::try_from(number % N as u64).unwrap()).unwrap()
}

/// Sums each kind of change and fault over the reports.
fn totals(reports: &[Report]) -> [(&'static str, u64); 8] {
    let sum = |count: fn(&EpochCounts) -> u64| reports.iter().map(|report| count(&report.epochs)).sum();
    [
        ("changes", sum(|it| it.changes)),
        ("joins", sum(|it| it.joins)),
        ("departures", sum(|it| it.departures)),
        ("rotations", sum(|it| it.rotations)),
        ("engine swaps", sum(|it| it.engine_swaps)),
        ("rejoins", sum(|it| it.rejoins)),
        ("lost disks", sum(|it| it.lost_disks)),
        ("forged envelopes", sum(|it| it.forged_envelopes)),
    ]
}

fn assert_every_kind_happened(reports: &[Report]) {
    assert!(totals(reports).iter().all(|(_, count)| *count > 0), "{:?}", totals(reports));
}

#[test]
fn every_kind_of_epoch_change_is_safe_and_live_under_every_engine() {
    for engine in EngineKind::ALL {
        // Only about half of the primary-backup runs lose a disk.
        let seeds = if engine.has_views() { 1..=12 } else { 1..=6 };
        assert_every_kind_happened(&hold_every_promise(
            seeds.map(|seed| epochs(seed).with(engine)).collect(),
        ));
    }
}

#[test]
fn attackers_cannot_disturb_epoch_changes() {
    let runs = (1..=12).map(|seed| epochs(seed).with(nth(BFT, seed / 3)).under(Attacks::Drawn));
    let larger = Scenario::of(13, 7).with_epochs().under(Attacks::Drawn);
    let reports = hold_every_promise(sample(runs.chain([larger])));
    assert!(reports.iter().all(|report| report.epochs.changes >= 6 && !report.attackers.is_empty()));
}

#[test]
fn cross_shard_transactions_survive_epoch_changes() {
    let reports =
        hold_every_promise(sample((1..=4).map(|seed| epochs(seed).sharded(3).mixed(&EngineKind::ALL))));
    assert!(reports.iter().all(|report| report.across.applied > 0 && report.epochs.changes >= 12));
}

#[test]
fn pruned_nodes_catch_up_from_snapshots_of_later_epochs() {
    let runs = (1..=3).map(|seed| epochs(seed).with(nth(EngineKind::ALL, seed)).planned(Plan::Pruning(None)));
    let reports = hold_every_promise(sample(runs));
    assert!(reports.iter().all(|report| report.state_syncs > 0 && report.epochs.changes >= 6));
}

#[test]
fn a_run_with_epochs_replays_exactly_and_needs_the_root_group() {
    let first = run(&epochs(2)).unwrap();
    assert_eq!(run(&epochs(2)).unwrap().trace, first.trace);
    assert_eq!(first.replay, "witan sim run -n 4 --engine hotstuff --epochs --seed 2");
    assert_eq!(Scenario { root: false, ..epochs(2) }.check(), Err(CannotRun::NoRoot));
}

#[test]
fn a_crash_around_an_epoch_boundary_violates_no_invariant() {
    for engine in EngineKind::ALL {
        let scenario = |place, whom, crash| {
            epochs(6).with(engine).planned(Plan::CrashInPipeline(PipelineCrash { place, whom, crash }))
        };
        let calm = hold_every_promise(vec![scenario(0, Whom::All, Crash::Power)]).remove(0);
        for step in Step::OF_EPOCHS {
            assert!(
                calm.places.iter().any(|(_, at)| *at == step),
                "{engine}: no node came to {step:?}: {calm}"
            );
        }
        let is_chosen =
            |place: usize, step| Step::OF_EPOCHS.contains(step) || place.is_multiple_of(OTHER_POINTS_EVERY);
        let places = (1..).zip(&calm.places).filter(|(place, (_, step))| is_chosen(*place, step));
        let kinds = [
            (Whom::All, Crash::Power),
            (Whom::Other, Crash::Power),
            (Whom::All, Crash::Process),
            (Whom::Leader, Crash::Power),
        ];
        let runs = places
            .zip(kinds.iter().cycle())
            .map(|((place, _), (whom, crash))| scenario(place, *whom, *crash));
        let reports = hold_every_promise(sample(runs));
        println!("{engine}: crashed at {} of {} points", reports.len(), calm.places.len());
        for report in reports {
            // A primary-backup member that the crash has cost its seat joins again.
            let has_joined = report.epochs.joins == 2 || (engine.has_views() && report.epochs.joins > 2);
            assert!(report.crashed.is_some() && has_joined, "{report}");
        }
    }
}

#[test]
fn a_replica_reports_a_protocol_version_that_it_lacks() {
    let report = run(&epochs(2).planned(Plan::Epochs(Epochs::Unsupported, Box::default()))).unwrap();
    assert!(report.violation.is_none(), "{report}");
    assert_eq!(report.unsupported, (0..6).map(|at| (at, NEWEST_PROTOCOL + 1)).collect());
    assert_eq!(report.epochs.changes, 0, "no block of the unsupported epoch exists");
}

/// Asserts that the first violation that a mutant causes is the expected one.
fn assert_caught(mutant: impl Fn(u64) -> Scenario, promise: Promise, expected: &str) {
    let report = (1..=40).map(|seed| run(&mutant(seed)).unwrap()).find(|report| report.violation.is_some());
    let report = report.unwrap_or_else(|| panic!("no seed found that {expected}"));
    let violation = report.violation.as_ref().unwrap();
    println!("seed {}: {}", report.seed, violation.what);
    assert!(violation.promise == promise && violation.what.contains(expected), "{report}");
}

fn assert_replica_mutant_caught(fault: PlantedFault, expected: &str) {
    assert_caught(|seed| Scenario { replica_fault: Some(fault), ..epochs(seed) }, Promise::Epochs, expected);
}

#[test]
fn a_mutant_that_executes_past_the_closing_block_is_caught() {
    assert_replica_mutant_caught(PlantedFault::ExecutesPastClosingBlock, "the closing blocks are");
}

#[test]
fn a_mutant_that_counts_retired_keys_is_caught() {
    let mutant = |seed| Scenario { replica_fault: Some(PlantedFault::CountsRetiredKeys), ..epochs(seed) };
    // In many runs, the retired member's own signature is caught before a seal counts it.
    let mut violations = (1..=40).filter_map(|seed| run(&mutant(seed)).unwrap().violation);
    assert!(violations.any(|it| it.promise == Promise::ValidSeals && it.what.contains("does not verify")));
}

#[test]
fn a_mutant_whose_joiners_vote_early_is_caught() {
    assert_replica_mutant_caught(PlantedFault::JoinerVotesEarly, "before it held the previous closing block");
}

#[test]
fn mutants_that_vote_with_a_lost_log_are_caught() {
    assert_replica_mutant_caught(PlantedFault::ReplaysRejoin, "failed screening");
    assert_replica_mutant_caught(PlantedFault::OldBackupVotes, "after losing its records");
}

#[test]
fn a_mutant_that_enrols_a_log_before_it_is_durable_is_caught() {
    let mutant = |seed| Scenario { replica_fault: Some(PlantedFault::EnrolsBeforeDurable), ..epochs(seed) };
    assert_caught(mutant, Promise::WriteAhead, "enrolled a log before it was durable");
}

#[test]
fn mutants_of_the_epoch_rules_in_the_ledger_are_caught() {
    for (fault, expected) in [
        (LedgerFault::NoEpochFence, "consumed a retired envelope"),
        (LedgerFault::TwoChangesInFlight, "two changes are in flight"),
    ] {
        assert_caught(
            |seed| Scenario { ledger_fault: Some(fault), ..epochs(seed) },
            Promise::Epochs,
            expected,
        );
    }
}

#[test]
fn a_mutant_that_prunes_the_closing_seals_of_the_root_group_is_caught() {
    let mutant = |seed| epochs(seed).planned(Plan::Pruning(Some(RetentionFault::ClosingSeals)));
    assert_caught(mutant, Promise::Liveness, "has not caught up");
}

/// The campaign's scenario for a seed. The costly kinds are rare, and the divisors share no factor with the twelve
/// attacks or with each other.
fn varied(seed: u64) -> Scenario {
    let nodes = if seed.is_multiple_of(47) { 7 } else { 4 };
    let scenario =
        Scenario::of(seed, nodes).with_epochs().sharded(if seed.is_multiple_of(11) { 2 } else { 1 });
    let scenario = if seed.is_multiple_of(37) { scenario.planned(Plan::Pruning(None)) } else { scenario };
    match seed % 5 {
        1 | 2 => scenario.with(nth(BFT, seed / 60)).under(Attacks::Drawn),
        _ => scenario.with(nth(EngineKind::ALL, seed / 5)),
    }
}

/// `make sim SWEEP=epochs` runs it with thousands of seeds.
#[test]
fn campaign() {
    let reports = crate::common::campaign("WITAN_EPOCH_SEEDS", "1..40", varied);
    println!("{:?}", totals(&reports));
    assert_every_kind_happened(&reports);
}
