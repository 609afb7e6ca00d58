//! Large groups: recovery from overload, and vote collection under faults and attacks.

use crate::common::sample;
use witan_testnet::sim::{
    Attack, Attacks, Costs, Disturbance, Hardware, Overload, Plan, Promise, Report, Scenario, Signatures, run,
};
use witan_types::EngineKind;

const BFT: [EngineKind; 2] = [EngineKind::HotStuff, EngineKind::Pbft];

/// The costs are those of 2 GHz cores on a virtual machine.
fn overloaded(
    engine: EngineKind,
    nodes: usize,
    machines: usize,
    disturbance: Disturbance,
    is_unprotected: bool,
) -> Report {
    let hardware =
        Hardware { machines, cores: 2, regions: 1, costs: Costs { transaction: 100_000, message: 120_000 } };
    let overload = Overload { hardware, signature_ns: 40_000, disturbance, is_unprotected };
    let scenario = Scenario { followers: 0, ..Scenario::of(1, nodes) };
    run(&scenario.with(engine).signed(Signatures::StandIn).planned(Plan::Overload(overload))).unwrap()
}

const SHORTAGE: Disturbance = Disturbance::Shortage { percent: 90, seconds: 12 };

fn assert_clean(report: &Report) {
    assert!(report.violation.is_none() && report.counts, "{report}");
}

#[test]
fn validators_that_share_a_machine_commit_soon_after_any_shortage() {
    let shortages = [(90, 12), (100, 3), (60, 30), (100, 40)];
    let sizes = shortages.into_iter().flat_map(|shortage| [31, 4, 15, 16, 49].map(|nodes| (nodes, shortage)));
    let runs = sizes.flat_map(|run| {
        EngineKind::ALL.into_iter().filter(|it| !it.has_views()).map(move |engine| (engine, run))
    });
    for (engine, (nodes, (percent, seconds))) in sample(runs) {
        let report = overloaded(engine, nodes, 1, Disturbance::Shortage { percent, seconds }, false);
        println!("{engine}, {nodes} nodes, {percent}% for {seconds} s: {:?}", report.overload);
        assert_clean(&report);
    }
}

#[test]
fn a_network_that_verifies_and_retransmits_everything_stays_stopped() {
    for engine in BFT {
        assert_clean(&overloaded(engine, 31, 1, SHORTAGE, false));
        let report = overloaded(engine, 31, 1, SHORTAGE, true);
        assert_eq!(report.violation.as_ref().map(|it| it.promise), Some(Promise::Liveness), "{report}");
        assert_clean(&overloaded(engine, 10, 1, SHORTAGE, true));
    }
}

#[test]
fn sixty_four_validators_on_two_cores_recover_too() {
    for engine in sample(BFT) {
        let report = overloaded(engine, 64, 1, SHORTAGE, false);
        println!("{engine}: {:?}", report.overload);
        assert_clean(&report);
    }
}

#[test]
fn the_largest_group_changes_its_leader_with_full_blocks() {
    for engine in sample(BFT) {
        let report = overloaded(engine, 128, 128, Disturbance::LeaderCrash { puts: 64 }, false);
        assert_clean(&report);
        // Blocks hold 256 KiB, and a batch of 16 KiB counts half, plus its certificate of 5.5 KiB.
        assert!(report.overload.timeouts > 0, "{:?}", report.overload);
        assert_eq!(report.overload.fullest_block_bytes / (16 * 1024), 18, "{:?}", report.overload);
    }
}

/// With every third seed, two of the validators run an older release.
#[test]
fn collected_votes_are_safe_and_live_under_faults_and_attackers() {
    for seed in sample(1..=24) {
        let scenario = Scenario::of(seed, 16).signed(Signatures::StandIn);
        let scenario = match seed % 6 {
            0 => scenario.with(EngineKind::Raft),
            1 => scenario.sharded(2).mixed(&BFT),
            _ => scenario.with(BFT[usize::from(seed % 2 == 0)]).under(Attacks::Drawn),
        };
        assert_clean(&run(&scenario).unwrap());
    }
}

#[test]
fn equivocation_is_reported_although_votes_are_collected() {
    for engine in BFT {
        let scenario = Scenario::of(1, 16).with(engine).under(Attacks::All(Attack::Equivocate));
        let report = run(&scenario).unwrap();
        assert_clean(&report);
        assert!(report.accusations > 0, "{report}");
    }
}
