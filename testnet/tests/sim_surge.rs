//! The admission window under sustained overload. Each run checks the fate of every put, and counts only if some were
//! refused.

use crate::common::{hold_every_promise, sample};
use witan_replica::PlantedFault;
use witan_testnet::sim::{Plan, Promise, Scenario, Signatures, Surge, run};
use witan_types::EngineKind;

/// The window's target wait: 1.5 s and three blocks. Each node's minimum window adds up to one block.
const TARGET_MS: u64 = 2_700;

fn surging(engine: EngineKind, surge: Surge) -> Scenario {
    Scenario::of(1, 4).with(engine).signed(Signatures::StandIn).planned(Plan::Surge(surge))
}

fn keeps_up(surge: Surge, engines: impl IntoIterator<Item = EngineKind>) {
    let reports = hold_every_promise(engines.into_iter().map(|engine| surging(engine, surge)).collect());
    reports.iter().for_each(|report| println!("{}: {:?}", report.engine, report.surge));
    for report in reports {
        assert_eq!(report.crashes, u64::from(surge == Surge::LeaderCrash), "{report}");
        assert!(report.surge.goodput_percent >= 80, "{report}");
        assert!((TARGET_MS / 2..2 * TARGET_MS).contains(&report.surge.median_wait_ms), "{report}");
    }
}

#[test]
fn blocks_stay_full_and_waits_stay_near_the_target() {
    keeps_up(Surge::Steady, EngineKind::ALL);
}

#[test]
fn goodput_returns_after_a_leader_crash() {
    keeps_up(Surge::LeaderCrash, sample(EngineKind::ALL));
}

#[test]
fn a_window_without_exceptions_starves_the_light_client() {
    let replica_fault = Some(PlantedFault::WindowStarvesLightClients);
    let report = run(&Scenario { replica_fault, ..surging(EngineKind::Raft, Surge::Steady) }).unwrap();
    assert_eq!(report.violation.map(|violation| violation.promise), Some(Promise::Fairness));
}
