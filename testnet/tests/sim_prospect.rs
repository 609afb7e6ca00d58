//! Performance predictions are deterministic per seed, and slower for slower networks.

use std::time::Duration;
use witan_testnet::sim::{Costs, Hardware, Offered, Prediction, Prospect, Scenario, run};

const COSTS: Costs = Costs { transaction: 100_000, message: 100_000 };

fn hardware(machines: usize, regions: usize) -> Hardware {
    Hardware { machines, cores: 2, regions, costs: COSTS }
}

fn foretell(nodes: usize, shards: u32, hardware: Hardware, offered: Offered) -> Prediction {
    let prospect = Prospect { hardware, members: Some(4), offered, lasts: Duration::from_secs(1) };
    let report = run(&Scenario::of(1, nodes).sharded(shards).foretold(prospect)).expect("it can be run");
    assert!(report.violation.is_none(), "{report}");
    report.prediction.expect("a run that measures foretells")
}

#[test]
fn dedicated_machines_beat_a_shared_one_and_one_region_beats_several() {
    let full = |hardware| foretell(4, 1, hardware, Offered::UnderWay(20));
    let (shared, own, apart) = (full(hardware(1, 1)), full(hardware(4, 1)), full(hardware(4, 4)));
    assert_eq!(full(hardware(1, 1)), shared, "nothing but the seed decides");
    assert!(shared.tx_per_s < own.tx_per_s && apart.tx_per_s < own.tx_per_s, "{shared:?} {own:?} {apart:?}");
    assert!(shared.processor_percent > 90 && shared.sent_kb_per_s == 0 && own.sent_kb_per_s > 0);
    assert!(apart.p50_ms > 2.0 * 44.0, "a quorum is further away than the nearest region: {apart:?}");
}

#[test]
fn a_network_commits_the_offered_load_up_to_its_capacity() {
    let offered = |rate| foretell(4, 1, hardware(1, 1), Offered::Rate(rate));
    let (little, too_much) = (offered(200), offered(20_000));
    assert!((180..=220).contains(&little.tx_per_s) && little.processor_percent < 50, "{little:?}");
    assert!(too_much.tx_per_s < 10_000 && too_much.p50_ms > little.p50_ms, "{too_much:?}");
}

#[test]
fn back_to_back_puts_take_under_eight_messages_among_three_crash_fault_members() {
    for engine in [witan_types::EngineKind::Raft, witan_types::EngineKind::Paxos] {
        let (offered, lasts) = (Offered::OneByOne, Duration::from_secs(1));
        // With fewer cores, CPU pressure would space the blocks.
        let hardware = Hardware { cores: 64, ..hardware(3, 1) };
        let prospect = Prospect { hardware, members: None, offered, lasts };
        let report = run(&Scenario::of(1, 3).with(engine).foretold(prospect)).expect("it can be run");
        let work = report.work.expect("it was measured");
        assert!(report.violation.is_none() && work.transactions > 100, "{report}");
        assert!((4..8).contains(&(work.messages / work.transactions)), "{engine}: {work:?}");
    }
}

#[test]
fn groups_on_dedicated_machines_share_the_load() {
    let full = |nodes, shards| foretell(nodes, shards, hardware(nodes, 1), Offered::UnderWay(20));
    let (one, two) = (full(4, 1), full(8, 2));
    assert!(two.tx_per_s > one.tx_per_s, "{one:?} {two:?}");
}
