//! Simulated Paxos and primary-backup groups under the usual random faults.

use crate::common::{campaign, hold_every_promise, sample};
use witan_testnet::sim::{CannotRun, Plan, Scenario, run};
use witan_types::{EngineKind, GroupId};

/// Shards of two or three members, with spares.
fn primary_backup(seed: u64) -> Scenario {
    let scenario =
        Scenario::of(seed, if seed.is_multiple_of(3) { 5 } else { 4 }).with(EngineKind::PrimaryBackup);
    match seed % 7 {
        0 => scenario.among(&[&[0, 1], &[1, 2]]),
        1 | 2 => scenario.among(&[&[0, 2, 3]]),
        3 if seed % 11 == 3 => scenario.among(&[&[0, 1]]).planned(Plan::Pruning(None)),
        _ => scenario.among(&[&[0, 1]]),
    }
}

fn paxos(seed: u64) -> Scenario {
    let members = match seed % 5 {
        1 => 4,
        2 => 5,
        4 => 7,
        _ => 3,
    };
    let scenario = Scenario::of(seed, members).with(EngineKind::Paxos);
    match seed {
        _ if seed.is_multiple_of(41) => scenario.planned(Plan::Pruning(None)),
        _ if seed.is_multiple_of(13) => scenario.sharded(3),
        _ => scenario,
    }
}

#[test]
fn spares_stand_in_and_give_their_seats_back() {
    let reports = hold_every_promise(sample((1..=21).map(primary_backup)));
    assert!(reports.iter().all(|report| report.epochs.view_changes >= 3 && report.epochs.changes > 0));
    assert!(reports.iter().any(|report| report.epochs.joins > 0 && report.epochs.lost_disks > 0));
}

#[test]
fn a_run_brings_its_own_view_service_and_replays_exactly() {
    let first = run(&primary_backup(4)).unwrap();
    assert_eq!(run(&primary_backup(4)).unwrap().trace, first.trace);
    assert_eq!(first.replay, "witan sim run -n 4 --engine primary-backup --group-nodes 1=n0+n1 --seed 4");
    let engines = [(GroupId::ROOT, EngineKind::PrimaryBackup)].into();
    assert_eq!(
        Scenario { engines, ..primary_backup(4) }.check(),
        Err(CannotRun::RootEngine(EngineKind::PrimaryBackup))
    );
}

/// `make sim SWEEP=failover` runs both campaigns with thousands of seeds.
#[test]
fn campaign_of_paxos() {
    campaign("WITAN_FAILOVER_SEEDS", "1..41", paxos);
}

#[test]
fn campaign_of_primary_backup() {
    let reports = campaign("WITAN_FAILOVER_SEEDS", "22..41", primary_backup);
    let sum = |count: fn(&witan_testnet::sim::EpochCounts) -> u64| {
        reports.iter().map(|it| count(&it.epochs)).sum::<u64>()
    };
    println!(
        "{} failovers, {} recruited spares, {} lost disks",
        sum(|it| it.view_changes),
        sum(|it| it.joins),
        sum(|it| it.lost_disks)
    );
}
