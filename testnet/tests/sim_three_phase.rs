//! Three-phase commit beside two-phase commit: a coordinator that stops at every step, and random faults with stalled
//! groups, strict reads, contracts, epochs, moves, pruning and recoveries.

use crate::common::{hold_every_promise, sample};
use witan_ledger::two_phase::PlantedFault;
use witan_testnet::sim::{Attacks, Plan, Promise, Report, Scenario, Signatures, run};
use witan_types::EngineKind;

/// Three of the simulator's prepare timeouts.
const LOCK_LIMIT_MS: u64 = 3 * 1_500;

fn stopped_at(message: u64) -> Scenario {
    let scenario = Scenario::of(1, 4).sharded(3).mixed(&EngineKind::ALL).signed(Signatures::StandIn);
    Scenario { followers: 0, ..scenario.with_epochs().planned(Plan::StopCoordinator { message }) }
}

fn stop_at_every_step(scenario: impl Fn(u64) -> Scenario) -> Vec<Report> {
    let calm = hold_every_promise(vec![scenario(0)]).remove(0);
    assert!(calm.across.applied == 1 && calm.crossings >= 20, "{calm}");
    hold_every_promise(sample((1..=calm.crossings).map(scenario)))
}

#[test]
fn wherever_the_coordinator_stops_the_other_shards_release_their_locks() {
    let reports = stop_at_every_step(|message| stopped_at(message).with_three_phase());
    for report in &reports {
        assert_eq!(report.across.applied + report.across.late, 1, "{report}");
        assert!(report.participant_locks.three_phase_ms <= LOCK_LIMIT_MS, "{report}");
    }
    assert!(reports.iter().any(|it| it.three_phase.commit_verdicts > 0));
    assert!(reports.iter().any(|it| it.three_phase.abort_verdicts > 0));
}

#[test]
fn under_two_phase_commit_they_wait_for_the_coordinator() {
    let reports = stop_at_every_step(stopped_at);
    assert!(reports.iter().any(|it| it.participant_locks.two_phase_ms > LOCK_LIMIT_MS));
}

/// The campaign's scenario for a seed. The divisors share no factor with the twelve attacks or with each other.
fn varied(seed: u64) -> Scenario {
    let nth = |engines: &[EngineKind], number: u64| {
        *engines.iter().cycle().nth(usize::try_from(number).unwrap()).unwrap()
    };
    let plain = Scenario::of(seed, 4).sharded(if seed.is_multiple_of(7) { 2 } else { 3 });
    let recovers = seed.is_multiple_of(11);
    let scenario = match seed {
        _ if recovers => plain.with_recoveries(),
        _ if seed % 47 == 20 => plain.with_moves().planned(Plan::Pruning(None)),
        _ if seed % 67 == 30 => plain.with_resharding(),
        _ if seed % 11 > 8 => plain.with_moves(),
        _ => plain.with_epochs(),
    };
    let scenario = match seed % 5 {
        1 if !recovers => {
            scenario.with(nth(&[EngineKind::HotStuff, EngineKind::Pbft], seed / 60)).under(Attacks::Drawn)
        }
        3 => scenario.mixed(&[nth(&EngineKind::ALL, seed / 5), nth(&EngineKind::ALL, seed / 5 + 2)]),
        _ => scenario.with(nth(&EngineKind::ALL, seed / 5)),
    };
    let scenario = match seed % 13 {
        0..=3 => scenario.with_contracts(),
        _ if recovers => scenario,
        _ => scenario.with_reads(),
    };
    scenario.signed(Signatures::StandIn).with_three_phase()
}

#[test]
fn both_protocols_hold_every_promise_under_faults_moves_and_recoveries() {
    let reports = hold_every_promise(sample([4, 1, 2, 3, 9, 11, 13].map(varied)));
    assert!(reports.iter().all(|it| it.three_phase.precommits > 0));
    let replay = "witan sim run -n 4 --engine hotstuff --shards 3 --epochs --reads --three-phase --seed 4";
    assert!(reports.iter().any(|it| it.replay == replay));
}

/// Asserts that a mutant splits a transaction or a read, in a scenario that passes without it. The search starts at a seed
/// that is known to do so.
fn assert_caught(fault: PlantedFault, first: u64) {
    let scenario = |seed| {
        let plain = Scenario::of(seed, 4).with(EngineKind::Raft).sharded(3).signed(Signatures::StandIn);
        plain.with_epochs().with_reads().with_three_phase()
    };
    let mut reports = (first..first + 100)
        .map(|seed| run(&Scenario { ledger_fault: Some(fault), ..scenario(seed) }).unwrap());
    let report =
        reports.find(|it| it.violation.as_ref().is_some_and(|it| it.promise == Promise::Serializability));
    let report = report.unwrap_or_else(|| panic!("no seed found {fault:?}"));
    println!("{fault:?}, seed {}: {}", report.seed, report.violation.as_ref().unwrap().what);
    hold_every_promise(vec![scenario(report.seed)]);
}

#[test]
fn a_mutant_that_aborts_after_its_precommit_is_caught() {
    assert_caught(PlantedFault::AbortsAfterPrecommit, 5);
}

#[test]
fn a_mutant_whose_reads_ignore_precommits_is_caught() {
    assert_caught(PlantedFault::ReadsIgnorePrecommits, 1);
}

/// `make sim SWEEP=three-phase` runs it with hundreds of seeds, which must meet every kind of situation.
#[test]
fn campaign() {
    let reports = crate::common::campaign("WITAN_THREE_PHASE_SEEDS", "20..21", varied);
    let sum = |count: fn(&Report) -> u64| reports.iter().map(count).sum::<u64>();
    let totals = [
        ("precommits", sum(|it| it.three_phase.precommits)),
        ("commit verdicts", sum(|it| it.three_phase.commit_verdicts)),
        ("abort verdicts", sum(|it| it.three_phase.abort_verdicts)),
        ("cross-shard calls", sum(|it| it.contracts.across)),
        ("strict reads", sum(|it| it.reads.polled)),
        ("scans", sum(|it| it.reads.scans)),
        ("epoch changes", sum(|it| it.epochs.changes)),
        ("slot moves", sum(|it| it.moves.done)),
        ("state syncs", sum(|it| it.state_syncs)),
        ("recoveries", sum(|it| it.recoveries.of_root + it.recoveries.of_shards)),
    ];
    println!("{totals:?}");
    assert!(reports.len() < 40 || totals.iter().all(|(_, count)| *count > 0));
}
