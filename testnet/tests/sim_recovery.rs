//! Simulated disasters. Groups lose their quorum or all their disks, and operators restore backups and recover them.

use crate::common::{hold_every_promise, sample};
use witan_ledger::two_phase::PlantedFault as LedgerFault;
use witan_replica::PlantedFault;
use witan_testnet::sim::{
    Attacks, CannotRun, Epochs, Plan, Promise, RecoveryCounts, Report, Scenario, Signatures, run,
};
use witan_types::EngineKind;

/// The campaign's scenario for a seed. The divisors share no factor with each other or with those of the simulator.
fn varied(seed: u64) -> Scenario {
    let engine = *EngineKind::ALL.iter().cycle().nth(usize::try_from(seed % 5).unwrap()).unwrap();
    let scenario = Scenario::of(seed, 4).with(engine).with_recoveries();
    let scenario = match seed % 7 {
        0 | 1 => scenario,
        2 => scenario.among(&[&[0, 1]]),
        3 => scenario.sharded(2),
        4 => scenario.among(&[&[0, 1], &[2, 3]]),
        5 => scenario.among(&[&[0, 1, 2], &[1, 2, 3]]),
        _ => scenario.among(&[&[0], &[1, 2], &[1, 2, 3]]).mixed(&EngineKind::ALL),
    };
    let scenario = if seed % 11 < 2 { scenario.planned(Plan::Pruning(None)) } else { scenario };
    scenario.signed(if seed.is_multiple_of(47) { Signatures::Real } else { Signatures::StandIn })
}

fn recoveries(report: &Report) -> u64 {
    report.recoveries.of_root + report.recoveries.of_shards
}

#[test]
fn networks_return_from_disasters_under_every_engine() {
    let reports = hold_every_promise(sample((1..=55).map(varied)));
    assert!(reports.iter().all(|report| recoveries(report) >= 2));
}

/// These met a view that the root group lost (170, 829), a seal that formed after its quorum was gone (103, 203), an
/// envelope of a lost block in a stalled group's inbox (41), a root group whose loss was not yet noticed (117), and a
/// shard whose only validator lacked its key (131).
#[test]
fn seeds_that_exposed_rare_faults_stay_clean() {
    hold_every_promise(sample([41, 170, 829, 103, 203, 117, 131].map(varied)));
}

#[test]
fn a_run_with_recoveries_replays_exactly_and_has_no_attackers() {
    let scenario = Scenario::of(2, 4).with_recoveries();
    let first = run(&scenario).unwrap();
    assert_eq!(run(&scenario).unwrap().trace, first.trace);
    assert_eq!(first.replay, "witan sim run -n 4 --engine hotstuff --recover --seed 2");
    assert_eq!(scenario.under(Attacks::Drawn).check(), Err(CannotRun::Recoveries));
}

/// Asserts that a mutant violates an invariant, in a scenario that passes without it.
fn assert_caught(mutate: impl Fn(Scenario) -> Scenario, promise: Promise, expected: &str) {
    let report =
        (1..=100).map(|seed| run(&mutate(varied(seed))).unwrap()).find(|report| report.violation.is_some());
    let report = report.expect("no seed found the mutant");
    let violation = report.violation.as_ref().unwrap();
    let headline = violation.what.lines().next().unwrap();
    println!("seed {}: {}: {headline}", report.seed, violation.promise);
    assert!(violation.promise == promise && headline.contains(expected), "{report}");
    hold_every_promise(vec![varied(report.seed)]);
}

#[test]
fn a_mutant_that_accepts_an_inconsistent_cut_is_caught() {
    let mutate = |mut scenario: Scenario| {
        if let Plan::Epochs(epochs, _) = &mut scenario.plan {
            *epochs = Epochs::RecoveringAnyCut;
        }
        scenario
    };
    assert_caught(mutate, Promise::Serializability, "has acted on a dropped block");
}

#[test]
fn a_mutant_that_keeps_its_old_log_id_is_caught() {
    let mutate = |it| Scenario { replica_fault: Some(PlantedFault::KeepsOldLog), ..it };
    assert_caught(mutate, Promise::Epochs, "records");
}

#[test]
fn a_mutant_that_ignores_the_generation_is_caught() {
    let mutate = |it| Scenario { ledger_fault: Some(LedgerFault::GenerationIgnored), ..it };
    assert_caught(mutate, Promise::Ownership, "a version fell or repeated");
}

/// `make sim SWEEP=recovery` runs it with hundreds of seeds, which must meet every kind of situation.
#[test]
fn campaign() {
    let reports = crate::common::campaign("WITAN_RECOVERY_SEEDS", "56..155", varied);
    let sum = |count: fn(&RecoveryCounts) -> u64| {
        reports.iter().map(|report| count(&report.recoveries)).sum::<u64>()
    };
    let totals = [
        ("root recoveries", sum(|it| it.of_root)),
        ("shard recoveries", sum(|it| it.of_shards)),
        ("during moves", sum(|it| it.during_moves)),
        ("restores", sum(|it| it.restores)),
        ("repeated restores", sum(|it| it.repeated_restores)),
        ("replacements", sum(|it| it.replacements)),
        ("dropped blocks", sum(|it| it.dropped_blocks)),
        ("rewinds", sum(|it| it.rewinds)),
        ("refused cuts", sum(|it| it.refused_cuts)),
        ("refused changes", sum(|it| it.refused_changes)),
        ("key rotations", reports.iter().map(|it| it.epochs.rotations).sum()),
        ("pruned blocks", reports.iter().map(|it| it.pruned_blocks).sum()),
        ("state syncs", reports.iter().map(|it| it.state_syncs).sum()),
    ];
    println!("{totals:?}");
    assert!(reports.len() < 100 || totals.iter().all(|(_, count)| *count > 0));
}
