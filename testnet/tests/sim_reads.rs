//! Simulated strict reads and consistent scans, under random faults with attackers, epochs, moves and TTLs.

use crate::common::{first_violation, hold_every_promise, sample};
use witan_ledger::two_phase::PlantedFault as LedgerFault;
use witan_replica::PlantedFault;
use witan_testnet::sim::{Attack, Attacks, Plan, Promise, Report, Scenario, run};
use witan_types::EngineKind;

/// The campaign's scenario for a seed. The divisors share no factor with the twelve attacks or with each other.
fn varied(seed: u64) -> Scenario {
    let nth = |engines: &[EngineKind], number: u64| {
        *engines.iter().cycle().nth(usize::try_from(number).unwrap()).unwrap()
    };
    let plain = Scenario::of(seed, 4).sharded(if seed.is_multiple_of(7) { 3 } else { 2 });
    let scenario = match seed {
        _ if seed.is_multiple_of(37) => plain.with_moves().planned(Plan::Pruning(None)),
        _ if seed.is_multiple_of(23) => plain.with_resharding(),
        _ if seed % 11 < 3 => plain.with_epochs(),
        _ => plain.with_moves(),
    };
    let scenario = match seed % 5 {
        1 | 2 => {
            scenario.with(nth(&[EngineKind::HotStuff, EngineKind::Pbft], seed / 60)).under(Attacks::Drawn)
        }
        3 => scenario.mixed(&EngineKind::ALL),
        _ => scenario.with(nth(&EngineKind::ALL, seed / 5)),
    };
    scenario.with_reads()
}

/// The percentage of the reads before any fault that needed no transaction.
fn calm_share(reports: &[Report]) -> u64 {
    let sum = |count: fn(&Report) -> u64| reports.iter().map(count).sum::<u64>();
    100 * sum(|it| it.reads.calm_polled) / sum(|it| it.reads.calm)
}

#[test]
fn reads_are_strictly_serializable_under_faults_attackers_and_moves() {
    let reports = hold_every_promise(sample((1..=12).map(varied)));
    assert!(reports.iter().all(|it| it.reads.polled > 20 && it.reads.scans > 0));
    assert!(calm_share(&reports) >= 75, "{}%", calm_share(&reports));
}

#[test]
fn every_engine_serves_reads_by_a_poll_on_members_and_followers() {
    for engine in EngineKind::ALL {
        // A run has only about 40 calm reads, so its own share varies widely.
        let scenario = |seed| Scenario::of(seed, 4).with(engine).sharded(2).with_reads();
        let share = calm_share(&hold_every_promise((1..=3).map(scenario).collect()));
        assert!(share >= 85, "{engine:?}: {share}%");
    }
}

#[test]
fn nodes_that_host_some_shards_read_those_by_a_poll() {
    let scenario = |seed| Scenario::of(seed, 6).among(&[&[0, 1, 2, 3], &[2, 3, 4, 5]]).with_reads();
    let reports = hold_every_promise(sample((1..=3).map(scenario)));
    assert!(reports.iter().all(|it| it.reads.polled > 20 && it.reads.fallbacks > 20));
}

/// Node 2 answers a pre-vote in a new shard, loses its disk before it has any record there, and later votes.
#[test]
fn a_founder_may_vote_after_it_loses_a_disk_without_records() {
    let reports = hold_every_promise(vec![varied(414)]);
    assert!(reports.iter().all(|it| it.epochs.lost_disks > 0 && it.moves.added_shards > 0));
}

#[test]
fn a_run_with_reads_replays_exactly() {
    let scenario = Scenario::of(2, 4).sharded(2).with_reads();
    let first = run(&scenario).unwrap();
    assert_eq!(run(&scenario).unwrap().trace, first.trace);
    assert_eq!(first.replay, "witan sim run -n 4 --engine hotstuff --shards 2 --reads --seed 2");
}

fn assert_caught(name: &str, first: u64, mutant: impl Fn(u64) -> Scenario) {
    let report = first_violation(name, first, mutant);
    let violation = report.violation.as_ref().unwrap();
    assert!(violation.promise == Promise::Serializability && violation.what.starts_with("node"), "{report}");
}

#[test]
fn mutants_of_the_poll_are_caught() {
    use EngineKind::{HotStuff, Paxos, Pbft, PrimaryBackup, Raft};
    use PlantedFault::{MarksAreExecuted, PollNeedsFewMarks, PollTrustsLeader};
    let cases = [HotStuff, Pbft].map(|engine| (engine, MarksAreExecuted)).into_iter().chain([
        (Raft, MarksAreExecuted),
        (Raft, PollTrustsLeader),
        (Paxos, PollTrustsLeader),
        (PrimaryBackup, PollNeedsFewMarks),
    ]);
    for (engine, fault) in cases {
        assert_caught(&format!("{fault:?} under {engine}"), 1, |seed| Scenario {
            replica_fault: Some(fault),
            ..Scenario::of(seed, 4).with(engine).with_reads()
        });
    }
}

#[test]
fn a_mutant_with_too_few_marks_believes_a_liar_and_a_laggard() {
    assert_caught("f + 1 marks", 1, |seed| Scenario {
        replica_fault: Some(PlantedFault::PollNeedsFewMarks),
        ..Scenario::of(seed, 4).under(Attacks::All(Attack::MisleadSync)).with_reads()
    });
}

#[test]
fn mutants_of_the_cut_are_caught() {
    use LedgerFault::{
        ReadsCompleteNothing, ReadsIgnoreCoordinators, ReadsIgnoreWrites, ScansIgnoreCausality,
    };
    for (fault, first) in [
        (ReadsIgnoreWrites, 1),
        (ReadsIgnoreCoordinators, 11),
        (ReadsCompleteNothing, 1),
        (ScansIgnoreCausality, 162),
    ] {
        assert_caught(&format!("{fault:?}"), first, |seed| Scenario {
            ledger_fault: Some(fault),
            // A scan needs the root group.
            root: fault == ScansIgnoreCausality,
            ..Scenario::of(seed, 4).sharded(3).with_reads()
        });
    }
}

/// `make sim SWEEP=reads` runs it with a thousand seeds.
#[test]
fn campaign() {
    let reports = crate::common::campaign("WITAN_READ_SEEDS", "13..16", varied);
    let sum = |count: fn(&Report) -> u64| reports.iter().map(count).sum::<u64>();
    let (polled, fallbacks, scans) =
        (sum(|it| it.reads.polled), sum(|it| it.reads.fallbacks), sum(|it| it.reads.scans));
    let share = calm_share(&reports);
    println!(
        "{polled} reads by a poll, {fallbacks} fallbacks, {scans} scans; {share}% by a poll before any fault"
    );
    assert!(share >= 75);
}
