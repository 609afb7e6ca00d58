//! Simulated slot moves, beside epoch changes and under the usual random faults.

use crate::common::{first_violation, hold_every_promise, sample};
use witan_ledger::two_phase::PlantedFault;
use witan_testnet::sim::{Attacks, Plan, Promise, Scenario, run};
use witan_types::EngineKind;

fn moving(seed: u64) -> Scenario {
    Scenario::of(seed, 4).with_moves()
}

/// The campaign's scenario for a seed. The divisors share no factor with the twelve attacks or with each other.
fn varied(seed: u64) -> Scenario {
    let nth = |engines: &[EngineKind], number: u64| {
        *engines.iter().cycle().nth(usize::try_from(number).unwrap()).unwrap()
    };
    let scenario = moving(seed).sharded(if seed.is_multiple_of(7) { 3 } else { 2 });
    let scenario = match seed {
        _ if seed.is_multiple_of(37) => scenario.planned(Plan::Pruning(None)),
        _ if seed.is_multiple_of(11) => scenario.with_resharding(),
        _ => scenario,
    };
    match seed % 5 {
        1 | 2 => {
            scenario.with(nth(&[EngineKind::HotStuff, EngineKind::Pbft], seed / 60)).under(Attacks::Drawn)
        }
        3 => scenario.mixed(&EngineKind::ALL),
        _ => scenario.with(nth(&EngineKind::ALL, seed / 5)),
    }
}

#[test]
fn moves_are_safe_and_live_under_faults_and_attackers() {
    let reports = hold_every_promise(sample((1..=14).map(varied)));
    assert!(reports.iter().all(|report| report.moves.done >= 2 && report.moves.resubmitted > 0));
}

#[test]
fn shards_are_added_and_retired_under_faults_and_attackers() {
    let reports = hold_every_promise(sample((1..=5).map(|seed| varied(seed).with_resharding())));
    assert!(reports.iter().all(|report| report.moves.added_shards > 0 && report.moves.retired_shards > 0));
}

#[test]
fn pruned_nodes_catch_up_from_snapshots_taken_during_moves() {
    let reports = hold_every_promise(sample((1..=2).map(|seed| moving(seed).planned(Plan::Pruning(None)))));
    assert!(reports.iter().all(|report| report.state_syncs > 0 && report.moves.done >= 2));
}

#[test]
fn a_power_failure_at_each_step_of_a_move_violates_no_invariant() {
    let scenario = |step| moving(3).with(EngineKind::Raft).planned(Plan::CrashInMove { step });
    let calm = hold_every_promise(vec![scenario(0)]).remove(0);
    assert!(calm.moves.done == 1 && calm.moves.steps >= 10, "{calm}");
    let reports = hold_every_promise(sample((1..=calm.moves.steps).map(scenario)));
    println!("crashed at {} of {} steps", reports.len(), calm.moves.steps);
    assert!(reports.iter().all(|report| report.crashes >= 6 && report.moves.done == 1));
}

#[test]
fn a_run_with_moves_replays_exactly() {
    let first = run(&moving(2)).unwrap();
    assert_eq!(run(&moving(2)).unwrap().trace, first.trace);
    assert_eq!(first.replay, "witan sim run -n 4 --engine hotstuff --shards 2 --moves --seed 2");
}

fn assert_caught(fault: PlantedFault, first: u64, promises: &[Promise]) {
    assert_caught_in(|seed| moving(seed).with(EngineKind::Raft).sharded(3), fault, first, promises);
}

fn assert_caught_in(
    scenario: impl Fn(u64) -> Scenario,
    fault: PlantedFault,
    first: u64,
    promises: &[Promise],
) {
    let mutant = |seed| Scenario { ledger_fault: Some(fault), ..scenario(seed) };
    let report = first_violation(&format!("{fault:?}"), first, mutant);
    assert!(promises.contains(&report.violation.as_ref().unwrap().promise), "{report}");
    let control = run(&scenario(report.seed)).unwrap();
    assert!(control.violation.is_none(), "the seed also fails without {fault:?}: {control}");
}

/// A lost or doubled write shows in any of these.
const LOST_WRITE: [Promise; 4] =
    [Promise::Conservation, Promise::Serializability, Promise::Ownership, Promise::NoPanic];

#[test]
fn a_mutant_that_freezes_without_draining_is_caught() {
    assert_caught(PlantedFault::FreezeWithoutDrain, 13, &LOST_WRITE);
}

#[test]
fn a_mutant_that_prepares_under_a_stale_map_is_caught() {
    assert_caught(PlantedFault::PrepareUnderStaleMap, 8, &LOST_WRITE);
}

#[test]
fn a_mutant_that_does_not_move_ids_is_caught() {
    // Without faults a move is quick, so transactions from before it are still valid afterwards.
    let calm = |seed| moving(seed).with(EngineKind::Raft).planned(Plan::CrashInMove { step: 0 });
    // The new owner then runs one again, or reports it as expired.
    assert_caught_in(calm, PlantedFault::IdsNotMoved, 2, &[Promise::Ownership, Promise::Durability]);
}

#[test]
fn mutants_that_let_two_shards_serve_a_slot_are_caught() {
    use PlantedFault::{ActivationBeforeRoot, CancelAfterFreeze, OldOwnerProvesAbsence};
    for (fault, first) in [(ActivationBeforeRoot, 1), (CancelAfterFreeze, 77), (OldOwnerProvesAbsence, 1)] {
        assert_caught(fault, first, &[Promise::Ownership]);
    }
}

#[test]
fn a_mutant_that_expires_a_locked_key_is_caught() {
    assert_caught(PlantedFault::LockedKeyExpires, 1, &[Promise::Serializability, Promise::NoPanic]);
}

/// `make sim SWEEP=moves` runs it with thousands of seeds.
#[test]
fn campaign() {
    let reports = crate::common::campaign("WITAN_MOVE_SEEDS", "15..20", varied);
    let moves = reports
        .iter()
        .fold((0, 0), |(done, cancelled), it| (done + it.moves.done, cancelled + it.moves.cancelled));
    println!("{} moves done, {} cancelled", moves.0, moves.1);
}
