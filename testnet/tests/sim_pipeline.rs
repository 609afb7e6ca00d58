//! Crashes at every point of the transaction pipeline: batching, dissemination, persistence, acknowledgement, proposal,
//! fetch, execution, unsynced write, fsync and pruning. At each point, each kind of node crashes, and so do all nodes
//! at once.

use crate::common::{hold_every_promise, sample};
use std::collections::BTreeMap;
use witan_testnet::sim::{Crash, Crashed, PipelineCrash, Plan, Report, Scenario, Step, Whom, run};
use witan_types::{EngineKind, FaultModel};

/// The number of validators. They and one follower each get a transaction after the heal.
const NODES: usize = 4;
const FRESH: usize = NODES + 1;
/// The nodes that clients submit to, with the number of transactions for each.
const AUTHORS: [(usize, usize); 2] = [(1, 3), (2, 1)];
/// A process crash is tested at every Nth crash point, and a power failure at all of them.
const PROCESSES_END_AT: usize = 3;

fn scenario(engine: EngineKind, place: usize, whom: Whom, crash: Crash) -> Scenario {
    let plan = Plan::CrashInPipeline(PipelineCrash { place, whom, crash });
    Scenario::of(6, NODES).with(engine).planned(plan)
}

/// Whether this engine reaches the crash point. Members of a crash-fault group create no batches.
fn is_due(step: Step, engine: EngineKind) -> bool {
    engine.faults() == FaultModel::Byzantine || !step.is_of_batches()
}

/// Returns the crash points of a fault-free run, and asserts that none is missing.
fn places(engine: EngineKind) -> Vec<(usize, Step)> {
    let calm = run(&scenario(engine, 0, Whom::All, Crash::Power)).unwrap();
    assert!(calm.violation.is_none() && calm.crashed.is_none(), "{calm}");
    assert_eq!(calm.transactions, FRESH + 4, "{calm}");
    for step in Step::ALL {
        let nodes = calm.places.iter().filter(|(_, at)| *at == step).count();
        assert_eq!(nodes > 0, is_due(step, engine), "{engine}: nodes came to {step:?} {nodes} times");
    }
    calm.places
}

fn counted(places: impl Iterator<Item = (usize, Step)>) -> BTreeMap<(usize, Step), usize> {
    let mut counts = BTreeMap::new();
    places.for_each(|place| *counts.entry(place).or_default() += 1);
    counts
}

/// Tests a power failure at every crash point, and a process crash at some.
fn crash_everywhere(engine: EngineKind) {
    let places = places(engine);
    let all: Vec<usize> = (1..=places.len()).collect();
    let some: Vec<usize> = all.iter().copied().step_by(PROCESSES_END_AT).collect();
    println!("{engine}: {} places, at all of them power is lost, at {} processes end", all.len(), some.len());
    let at = |places: Vec<usize>, crash| places.into_iter().map(move |place| (place, crash));
    let crashes: Vec<(usize, Crash)> = at(all, Crash::Power).chain(at(some, Crash::Process)).collect();
    let sweep = sample(Whom::ALL.iter().flat_map(|whom| crashes.iter().map(move |crash| (*whom, *crash))));
    for whom in Whom::ALL {
        let crashes: Vec<_> = sweep.iter().filter(|(of, _)| *of == whom).map(|(_, crash)| *crash).collect();
        let runs = crashes.iter().map(|(place, crash)| scenario(engine, *place, whom, *crash));
        let reports = hold_every_promise(runs.collect());
        let expected = crashes.iter().filter_map(|(place, _)| places.get(place - 1).copied());
        let hit = reports.iter().map(|report| report.crashed.as_ref().unwrap());
        assert_eq!(counted(hit.map(|crashed| (crashed.node, crashed.step))), counted(expected), "{whom:?}");
        reports.iter().for_each(nothing_is_lost);
    }
}

/// Transactions submitted to a node that did not crash must be committed.
fn nothing_is_lost(report: &Report) {
    let Crashed { hit, .. } = report.crashed.as_ref().unwrap();
    let stay = AUTHORS.iter().filter(|(author, _)| !hit.contains(author));
    let expected: usize = stay.map(|(_, transactions)| transactions).sum();
    assert!(report.transactions >= FRESH + expected, "{report}");
}

#[test]
fn a_crash_at_any_pipeline_point_violates_no_invariant_under_hotstuff() {
    crash_everywhere(EngineKind::HotStuff);
}

#[test]
fn a_crash_at_any_pipeline_point_violates_no_invariant_under_pbft() {
    crash_everywhere(EngineKind::Pbft);
}

#[test]
fn a_crash_at_any_pipeline_point_violates_no_invariant_under_raft() {
    crash_everywhere(EngineKind::Raft);
}
