//! A sample of simulator runs for each engine. Every run must satisfy all invariants and be non-vacuous.

use crate::common::{hold_every_promise, sample};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use witan_testnet::faults::{Fault, Who};
use witan_testnet::scenario::{Load, Timed};
use witan_testnet::sim::{Attack, Attacks, Disks, Plan, Scenario, Signatures, Timetable, run};
use witan_types::genesis::Parameters;
use witan_types::{EngineKind, FaultModel, GroupId};

/// The runs of these seeds under each engine.
fn of_every_engine(seeds: std::ops::RangeInclusive<u64>, nodes: usize) -> Vec<Scenario> {
    let runs = |engine: &EngineKind| {
        let engine = *engine;
        seeds.clone().map(move |seed| Scenario::of(seed, nodes).with(engine))
    };
    EngineKind::ALL.iter().flat_map(runs).collect()
}

/// The engines that tolerate Byzantine members.
fn byzantine() -> impl Iterator<Item = EngineKind> {
    EngineKind::ALL.into_iter().filter(|engine| engine.faults() == FaultModel::Byzantine)
}

#[test]
fn four_validators_satisfy_every_invariant_under_sixty_seeds_of_faults() {
    hold_every_promise(sample(of_every_engine(1..=60, 4)));
}

#[test]
fn seven_validators_satisfy_every_invariant_under_forty_seeds_of_faults() {
    hold_every_promise(sample(of_every_engine(1..=40, 7)));
}

#[test]
fn a_group_of_one_two_or_three_satisfies_every_invariant() {
    hold_every_promise(sample((1..=3).flat_map(|nodes| of_every_engine(100..=103, nodes))));
}

/// Under primary-backup the first validator may be the last with the data. Those runs lose disks only when that is safe.
fn has_a_quorum(run: &Scenario) -> bool {
    !run.engine.has_views()
}

/// A lost ledger can be fetched again, but only the member itself knows its safety state for the blocks that it lacks.
#[test]
fn a_validator_whose_ledger_is_removed_after_each_crash_violates_no_invariant() {
    let scenarios =
        of_every_engine(1..=60, 3).into_iter().chain(of_every_engine(1..=40, 4)).filter(has_a_quorum);
    hold_every_promise(sample(scenarios.map(|run| Scenario { disks: Disks::LoseLedger, ..run })));
}

#[test]
fn a_validator_whose_consensus_log_is_removed_after_each_crash_violates_no_invariant() {
    let scenarios = of_every_engine(1..=20, 4).into_iter().filter(has_a_quorum);
    hold_every_promise(sample(scenarios.map(|run| Scenario { disks: Disks::LoseLog, ..run })));
}

#[test]
fn as_many_attackers_as_the_group_tolerates_violate_no_invariant() {
    for engine in byzantine() {
        let run = |(seed, nodes)| Scenario::of(seed, nodes).with(engine).under(Attacks::Drawn);
        let four = (1..=40).map(|seed| (seed, 4));
        let reports =
            hold_every_promise(four.chain(sample((1..=20).map(|seed| (seed, 7)))).map(run).collect());
        let mut accused = BTreeMap::new();
        for report in reports.iter().filter(|report| report.attackers.len() == 1) {
            for attack in report.attackers.values() {
                *accused.entry(*attack).or_insert(0) += report.accusations;
            }
        }
        assert_eq!(accused.len(), Attack::ALL.len(), "every attack is played: {accused:?}");
        for proven in [Attack::Equivocate, Attack::FalseShares] {
            assert!(
                accused.get(&proven) > Some(&0),
                "{engine}: nobody is accused under {proven}: {accused:?}"
            );
        }
    }
}

/// Returns the transactions committed in 14 s of load under these faults, and the blocks of the last four seconds.
fn under_load(engine: EngineKind, seed: u64, faults: Vec<Timed>) -> (usize, u64) {
    let looks = BTreeSet::from([Duration::from_secs(10), Duration::from_secs(14)]);
    // Idle groups still produce blocks, so the run ends a few blocks after the heal.
    let parameters = Parameters {
        base_timeout_ms: 300,
        max_timeout_ms: 2_000,
        idle_interval_ms: 1_000,
        ..Parameters::default()
    };
    let load = Some(Load { tps: 60, cross_shard_percent: 0 });
    let (file, lasts) = ("no file".into(), Duration::from_secs(14));
    let timetable = Timetable { file, faults, lasts, looks, load, parameters, forks: false };
    let plan = Plan::Timetable(Arc::new(timetable));
    let report = run(&Scenario::of(seed, 4).with(engine).planned(plan)).unwrap();
    assert!(report.violation.is_none() && report.batches >= 100, "{} batches: {report}", report.batches);
    let heights = report.course.samples.iter().map(|sample| sample.standings.first().unwrap().height);
    let heights: Vec<u64> = heights.collect();
    let [before, after] = heights[..] else { panic!("it is looked at twice: {heights:?}") };
    (report.transactions, after - before)
}

#[test]
fn an_author_that_withholds_batches_slows_others_only_slightly_and_temporarily() {
    for engine in byzantine() {
        let lies = Fault::Byzantine { node: Who::Node(1), behaviour: Attack::WithholdBatches };
        let (at, until) = (Duration::from_secs(2), Duration::from_secs(9));
        // Arrivals are random, and alone move one run's block count by several percent. Only even seeds batch.
        let total = |faults: Vec<Timed>| {
            let runs = [2, 4, 6].map(|seed| under_load(engine, seed, faults.clone()));
            runs.into_iter().fold((0, 0), |sum, it| (sum.0 + it.0, sum.1 + it.1))
        };
        let (calm, attacked) = (total(Vec::new()), total(vec![Timed { fault: lies, at, until }]));
        println!("{engine}: {calm:?} transactions and blocks, {attacked:?} under attack");
        assert_ne!(attacked, calm, "{engine}: it makes no difference");
        assert!(attacked.0 * 10 >= calm.0 * 9, "{engine}: {attacked:?} under attack, {calm:?} without");
        assert!(attacked.1 * 10 >= calm.1 * 9, "{engine}: {attacked:?} under attack, {calm:?} without");
    }
}

#[test]
fn the_same_seed_gives_the_same_trace_and_another_seed_another() {
    for engine in &EngineKind::ALL {
        let trace = |seed| run(&Scenario::of(seed, 4).with(*engine)).unwrap().trace;
        let first: Vec<String> = [1, 2, 3, 20].into_iter().map(trace).collect();
        let again: Vec<String> = [1, 2, 3, 20].into_iter().map(trace).collect();
        assert_eq!(first, again, "the same seed, the same trace: with stand-in and with real signatures");
        let different: BTreeSet<&String> = first.iter().collect();
        assert_eq!(different.len(), first.len(), "another seed, another trace");
    }
}

#[test]
fn a_run_with_attackers_replays_too() {
    for engine in byzantine() {
        for attack in sample(Attack::ALL) {
            let scenario = Scenario::of(9, 7).with(engine).under(Attacks::All(attack));
            let [first, again] = [run(&scenario).unwrap(), run(&scenario).unwrap()];
            assert_eq!(first.trace, again.trace, "{attack}");
        }
    }
}

#[test]
fn a_run_with_several_groups_replays_too() {
    let mixed = Scenario::of(20, 4).sharded(3).mixed(&EngineKind::ALL);
    let [first, again] = [run(&mixed).unwrap(), run(&mixed).unwrap()];
    assert_eq!(first.trace, again.trace);
    let others = BTreeMap::from([(GroupId(2), EngineKind::Pbft), (GroupId(3), EngineKind::Raft)]);
    let as_replayed = Scenario { engines: others, ..mixed };
    assert_eq!(run(&as_replayed).unwrap().trace, first.trace, "engines named as the command names them");
}

/// If the network duplicates messages, a stale response must not start another search of the follower's log. Otherwise
/// leader and follower exchange messages indefinitely.
#[test]
fn a_lagging_raft_follower_is_probed_once_per_heartbeat() {
    hold_every_promise(vec![Scenario::of(2167, 4).with(EngineKind::Raft).signed(Signatures::StandIn)]);
}

#[test]
fn a_scenario_reports_its_replay_command() {
    let scenario = Scenario::of(20, 4);
    assert_eq!(scenario.to_string(), "witan sim run -n 4 --engine hotstuff --seed 20");
    let odd = scenario.clone().signed(Signatures::StandIn).under(Attacks::Drawn);
    let command = "witan sim run -n 4 --engine hotstuff --seed 20 --byzantine --signatures stand-in";
    assert_eq!(odd.to_string(), command);
    let twin = scenario.signed(Signatures::Real).under(Attacks::All(Attack::Twin));
    assert_eq!(twin.to_string(), "witan sim run -n 4 --engine hotstuff --seed 20 --byzantine=twin");
    let sharded = Scenario::of(20, 4).sharded(3);
    assert_eq!(sharded.to_string(), "witan sim run -n 4 --engine hotstuff --shards 3 --seed 20");
    let engines = "--shards 3 --group-engines 2=pbft,3=raft";
    let command = format!("witan sim run -n 4 --engine hotstuff {engines} --seed 20");
    assert_eq!(sharded.mixed(&EngineKind::ALL).to_string(), command);
}
