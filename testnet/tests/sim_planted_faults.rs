//! Mutation tests of the checkers. Faulty disks and mutants of the engines, the relay, two-phase commit and pruning
//! must each violate the expected invariants.

use std::collections::BTreeSet;
use std::num::NonZero;
use std::ops::Range;
use witan_consensus::hotstuff::PlantedFault;
use witan_ledger::two_phase::PlantedFault as Mistake;
use witan_replica::PlantedFault as TooEarly;
use witan_testnet::sim::{
    Attacks, CannotRun, Crash, Disks, PipelineCrash, Plan, Promise, Relays, Report, RuleFault, Scenario,
    Step, Whom, run, run_all,
};
use witan_types::{EngineKind, GroupId};

fn with(disks: Disks, seed: u64, unchecked: &[Promise]) -> Scenario {
    let unchecked: BTreeSet<Promise> = unchecked.iter().copied().collect();
    Scenario { disks, unchecked, ..Scenario::of(seed, 4) }
}

/// Returns the first violated invariant of each run.
fn broken_in(scenarios: impl Iterator<Item = Scenario> + Send) -> Vec<Promise> {
    let threads = std::thread::available_parallelism().map_or(1, NonZero::get);
    let mut broken = Vec::new();
    run_all(scenarios, threads, &mut |report| broken.extend(report.violation.map(|found| found.promise)))
        .unwrap();
    broken
}

/// Returns the invariants that these seeds violate with this disk fault.
fn broken(disks: Disks, seeds: std::ops::RangeInclusive<u64>, unchecked: &[Promise]) -> Vec<Promise> {
    broken_in(seeds.map(|seed| with(disks, seed, unchecked)))
}

fn count(broken: &[Promise], promise: Promise) -> usize {
    broken.iter().filter(|found| **found == promise).count()
}

/// The checkers that detect a fault before two nodes disagree.
const EARLIER: [Promise; 3] = [Promise::WriteAhead, Promise::Innocence, Promise::Liveness];

#[test]
fn a_disk_that_loses_records_in_a_crash_breaks_agreement() {
    let broken = broken(Disks::ForgetRecords, 1..=100, &EARLIER);
    assert!(count(&broken, Promise::Agreement) > 0, "of 100 seeds: {broken:?}");
}

#[test]
fn a_validator_whose_disk_lost_records_is_caught_equivocating() {
    let broken = broken(Disks::ForgetRecords, 1..=60, &[]);
    assert!(count(&broken, Promise::Innocence) > 0, "of 60 seeds: {broken:?}");
}

#[test]
fn premature_durability_reports_are_detected_at_the_first_message() {
    let broken = broken(Disks::ReportEarly, 1..=10, &[]);
    assert_eq!(count(&broken, Promise::WriteAhead), 10, "{broken:?}");
}

#[test]
fn messages_released_before_their_records_are_durable_break_agreement_in_a_crash() {
    let broken = broken(Disks::ReportEarly, 1..=60, &EARLIER);
    assert!(count(&broken, Promise::Agreement) > 0, "of 60 seeds: {broken:?}");
}

#[test]
fn a_violation_reports_its_invariant_seed_and_replay_command() {
    let scenario = with(Disks::ReportEarly, 7, &[]);
    let report = run(&scenario).unwrap();
    let text = report.to_string();
    assert!(text.contains("nothing before it is durable"), "{text}");
    assert!(text.contains("witan sim run -n 4 --engine hotstuff --seed 7"), "{text}");
    let events = |report: Report| report.violation.unwrap().events;
    let again = run(&scenario).unwrap();
    assert_eq!(again.trace, report.trace);
    assert_eq!(events(again), events(report));
}

#[test]
fn an_invalid_scenario_is_rejected_with_the_reason() {
    let trusting = Scenario::of(1, 4).with(EngineKind::Raft).under(Attacks::Drawn);
    assert_eq!(run(&trusting).err(), Some(CannotRun::Trusting(EngineKind::Raft)));
    let few = Scenario::of(1, 3).under(Attacks::Drawn);
    assert_eq!(run(&few).err(), Some(CannotRun::TooFew(3)));
    let attacked = Scenario::of(1, 4).sharded(2).under(Attacks::Drawn);
    assert_eq!(run(&attacked).err(), Some(CannotRun::AttackedShards(2)));
    assert_eq!(run(&Scenario::of(1, 4).sharded(0)).err(), Some(CannotRun::Shards(0)));
    assert_eq!(run(&Scenario::of(1, 4).sharded(65)).err(), Some(CannotRun::Shards(65)));
    let beyond = Scenario { engines: [(GroupId(2), EngineKind::Pbft)].into(), ..Scenario::of(1, 4) };
    assert_eq!(run(&beyond).err(), Some(CannotRun::NoGroup(GroupId(2), 1)));
}

#[test]
fn a_mutant_of_one_engine_is_detected_in_the_group_that_runs_it() {
    let rule_fault = Some(RuleFault::HotStuff(PlantedFault::OrderVoteWithoutLock));
    let mixed = |seed| Scenario::of(seed, 4).sharded(2).mixed(&[EngineKind::Pbft, EngineKind::HotStuff]);
    let report = run(&Scenario { rule_fault, ..mixed(1) }).unwrap();
    let found = report.violation.unwrap();
    assert_eq!(found.promise, Promise::WriteAhead);
    assert!(found.what.starts_with("group 2: "), "{}", found.what);
    assert!(found.events.iter().any(|event| event.contains("group 1")), "events name their groups");
    assert!(run(&mixed(1)).unwrap().violation.is_none());
}

/// Searches for a seed that violates an invariant. Such seeds are rare, so the range should start near one.
fn first_with(promise: Promise, seeds: Range<u64>, broken: impl Fn(u64) -> Vec<Promise>) {
    let first = seeds.clone().find(|seed| broken(*seed).contains(&promise));
    println!("{promise:?} is broken first at seed {first:?}");
    assert!(first.is_some(), "{promise:?} holds in all of {seeds:?}");
}

/// Returns the invariants that these seeds violate when every validator runs this engine mutant.
fn broken_by(
    fault: PlantedFault,
    seeds: std::ops::RangeInclusive<u64>,
    unchecked: &[Promise],
) -> Vec<Promise> {
    let rule_fault = Some(RuleFault::HotStuff(fault));
    broken_in(seeds.map(|seed| Scenario { rule_fault, ..with(Disks::Honest, seed, unchecked) }))
}

#[test]
fn an_unpersisted_order_vote_is_detected_immediately_and_forks_after_a_crash() {
    let noticed = broken_by(PlantedFault::OrderVoteWithoutLock, 1..=5, &[]);
    assert_eq!(count(&noticed, Promise::WriteAhead), 5, "{noticed:?}");
    let broken = |seed| broken_by(PlantedFault::OrderVoteWithoutLock, seed..=seed, &EARLIER);
    first_with(Promise::Agreement, 190..290, broken);
}

#[test]
fn an_order_vote_after_a_timeout_yields_evidence_against_its_author() {
    let broken = broken_by(PlantedFault::OrderVoteAfterTimeout, 7..=16, &[]);
    // In a seed or two, no validator casts such a vote.
    let proven = count(&broken, Promise::Innocence);
    assert!(proven >= 8 && proven == broken.len(), "of 10 seeds: {broken:?}");
}

/// Three groups on four nodes, each under a different engine.
fn three_groups(seed: u64) -> Scenario {
    Scenario::of(seed, 4).sharded(3).mixed(&EngineKind::ALL)
}

#[test]
fn a_relay_that_offers_only_once_never_recovers_lost_envelopes() {
    let relays = Relays::OfferOnce;
    let broken = broken_in((1..=40).map(|seed| Scenario { relays, ..three_groups(seed) }));
    let (live, orphans) = (count(&broken, Promise::Liveness), count(&broken, Promise::NoOrphans));
    println!("{live} of 40 seeds do not go on, {orphans} leave orphans");
    // In a seed or two, every lost message is resent for another reason.
    assert!(live > 0 && orphans > 0 && live + orphans >= 26, "{broken:?}");
}

#[test]
fn groups_that_miss_new_parameters_are_detected_after_the_heal() {
    let ledger_fault = Some(Mistake::ParametersUnheard);
    let broken = broken_in((1..=3).map(|seed| Scenario { ledger_fault, ..three_groups(seed).rooted() }));
    // Replay after a restart runs without the mutant, so in such seeds the nodes diverge first.
    assert!(broken.len() == 3 && count(&broken, Promise::Configuration) >= 2, "{broken:?}");
}

/// Returns the invariants that these seeds violate with this two-phase commit mutant. A group stalls but no node
/// crashes, because a restart would rebuild the locks correctly from disk.
fn broken_across(
    fault: Mistake,
    seeds: std::ops::RangeInclusive<u64>,
    unchecked: &[Promise],
) -> Vec<Promise> {
    let ledger_fault = Some(fault);
    let unchecked: BTreeSet<Promise> = unchecked.iter().copied().collect();
    let stalls = |seed| three_groups(seed).planned(Plan::Stall(GroupId(1)));
    broken_in(seeds.map(|seed| Scenario { ledger_fault, unchecked: unchecked.clone(), ..stalls(seed) }))
}

#[test]
fn read_locks_released_at_the_vote_expose_inconsistent_state() {
    let broken = |seed| broken_across(Mistake::ReadLocksReleasedAtVote, seed..=seed, &[]);
    first_with(Promise::Conservation, 100..400, broken);
}

#[test]
fn reads_that_ignore_locks_expose_partial_transfers_and_unserializable_lists() {
    let broken = broken_across(Mistake::ReadIgnoresLocks, 1..=4, &[]);
    assert!(count(&broken, Promise::Conservation) > 0, "of 4 seeds: {broken:?}");
    let broken = |seed| broken_across(Mistake::ReadIgnoresLocks, seed..=seed, &[Promise::Conservation]);
    first_with(Promise::Serializability, 37..137, broken);
}

#[test]
fn adds_without_locks_expose_partial_transfers() {
    let broken = broken_across(Mistake::AddLockIsNone, 1..=4, &[]);
    assert!(count(&broken, Promise::Conservation) > 0, "of 4 seeds: {broken:?}");
}

#[test]
fn a_participant_that_decides_unilaterally_applies_a_partial_transfer() {
    let broken = broken_across(Mistake::ParticipantDecidesAlone, 10..=13, &[]);
    assert!(count(&broken, Promise::Conservation) > 0, "of 4 seeds: {broken:?}");
}

/// Only every Nth crash point is tried, plus those just before a ledger sync, because a network that has lost data
/// stalls until the run times out.
const PLACES_TRIED: usize = 8;

/// Returns the invariants that are violated when every replica runs this mutant and all nodes lose power at crash
/// points of the transaction pipeline.
fn broken_in_the_pipeline(engine: EngineKind, fault: TooEarly) -> Vec<Promise> {
    let scenario = |place| {
        let crash = PipelineCrash { place, whom: Whom::All, crash: Crash::Power };
        let planned = Scenario::of(6, 4).with(engine).planned(Plan::CrashInPipeline(crash));
        Scenario { replica_fault: Some(fault), ..planned }
    };
    let places = run(&scenario(0)).unwrap().places;
    let is_tried = |place: &usize| {
        let step = places.get(place.wrapping_sub(1)).map(|(_, step)| *step);
        place.is_multiple_of(PLACES_TRIED) || step == Some(Step::LedgerSyncing)
    };
    let tried: Vec<usize> = (0..=places.len()).filter(is_tried).collect();
    let broken = broken_in(tried.iter().copied().map(scenario));
    println!("{engine}, {fault:?}: {} of {} places tried: {broken:?}", broken.len(), tried.len());
    broken
}

/// Raft is excluded: it uses no batches, and truncates its log only after many more records than these runs write.
const WITH_BATCHES: [EngineKind; 2] = [EngineKind::HotStuff, EngineKind::Pbft];

#[test]
fn acknowledging_a_batch_before_it_is_durable_is_detected_immediately() {
    for engine in WITH_BATCHES {
        let broken = broken_in_the_pipeline(engine, TooEarly::HeldBeforeDurable);
        assert!(!broken.is_empty() && broken.iter().all(|promise| *promise == Promise::WriteAhead));
    }
}

#[test]
fn batches_pruned_before_their_blocks_are_durable_are_lost_in_a_power_failure() {
    for engine in WITH_BATCHES {
        let broken = broken_in_the_pipeline(engine, TooEarly::ForgetsAtWritten);
        // The number of decided blocks stays bounded while no node can execute them.
        assert_eq!(count(&broken, Promise::Bounds), 0, "{broken:?}");
        assert!(count(&broken, Promise::Liveness) > 0, "{broken:?}");
    }
}

#[test]
fn blocks_pruned_by_an_engine_before_they_are_durable_are_lost_in_a_power_failure() {
    for engine in WITH_BATCHES {
        let broken = broken_in_the_pipeline(engine, TooEarly::StableAtWritten);
        assert!(count(&broken, Promise::Liveness) + count(&broken, Promise::Agreement) > 0, "{broken:?}");
    }
}
