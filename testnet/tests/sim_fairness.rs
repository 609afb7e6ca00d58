//! Floods of expensive transactions: full blocks and large values.

use crate::common::{hold_every_promise, sample};
use witan_replica::PlantedFault;
use witan_testnet::sim::{Flood, FloodCost, Plan, Promise, Scenario, Signatures, run};
use witan_types::EngineKind;

fn flooded(seed: u64, engine: EngineKind, flood: Flood) -> Scenario {
    Scenario::of(seed, 4).with(engine).signed(Signatures::StandIn).planned(Plan::Flood(flood))
}

fn is_fair_under(cost: FloodCost, fills_mempool: bool) {
    let floods = [false, true].map(|new_signers| Flood { cost, new_signers, fills_mempool });
    let settings = EngineKind::ALL.into_iter().flat_map(|engine| floods.map(|flood| (engine, flood)));
    let runs = settings.zip(1..).map(|((engine, flood), seed)| flooded(seed, engine, flood));
    // Large writes cost several times the CPU time of large reads, which always cover every setting.
    let runs = if matches!(cost, FloodCost::LargeWrites) { sample(runs) } else { runs.collect() };
    for report in hold_every_promise(runs) {
        // Each run has 17 transactions outside the flood, and a block executes at least four flood transactions.
        assert!(report.transactions >= 17 + 3 * 4, "the flood makes progress too: {report}");
    }
}

#[test]
fn a_flood_of_large_reads_starves_nobody() {
    is_fair_under(FloodCost::LargeReads, false);
}

#[test]
fn a_flood_of_large_writes_starves_nobody() {
    is_fair_under(FloodCost::LargeWrites, false);
}

#[test]
fn a_flood_that_fills_the_mempool_starves_nobody() {
    is_fair_under(FloodCost::LargeReads, true);
    is_fair_under(FloodCost::LargeWrites, true);
}

#[test]
fn a_mempool_that_ignores_its_limits_breaks_the_bounds() {
    let flood = Flood { cost: FloodCost::LargeReads, new_signers: true, fills_mempool: true };
    let replica_fault = Some(PlantedFault::UnboundedMempool);
    let report = run(&Scenario { replica_fault, ..flooded(1, EngineKind::HotStuff, flood) }).unwrap();
    assert_eq!(report.violation.map(|violation| violation.promise), Some(Promise::Bounds));
}
