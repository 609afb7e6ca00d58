//! Slow leaders, Byzantine and honest: their share of simulated time, and the view changes that they cause.

use crate::common::sample;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use witan_testnet::faults::{Fault, Line, Span, Who};
use witan_testnet::scenario::{Load, Timed};
use witan_testnet::sim::{Attack, Plan, Report, Scenario, Timetable, run};
use witan_types::EngineKind;
use witan_types::genesis::Parameters;

/// A run under load with the default timeouts, in which these faults last throughout.
fn play(engine: EngineKind, nodes: usize, tps: u32, seconds: u64, faults: Vec<Fault>) -> Report {
    let lasts = Duration::from_secs(seconds);
    let faults = faults.into_iter().map(|fault| Timed { fault, at: Duration::ZERO, until: lasts }).collect();
    // The run ends once a few blocks follow the load.
    let parameters = Parameters { idle_interval_ms: 1_000, ..Parameters::default() };
    let load = Some(Load { tps, cross_shard_percent: 0 });
    let (file, looks) = ("no file".into(), BTreeSet::new());
    let timetable = Timetable { file, faults, lasts, looks, load, parameters, forks: false };
    let scenario = Scenario { followers: 0, ..Scenario::of(1, nodes).with(engine) };
    let report = run(&scenario.planned(Plan::Timetable(Arc::new(timetable)))).unwrap();
    assert!(report.violation.is_none(), "{report}");
    report
}

fn slow_leaders(places: &[u16]) -> Vec<Fault> {
    let attack = |place: &u16| Fault::Byzantine { node: Who::Node(*place), behaviour: Attack::SlowLeader };
    places.iter().map(attack).collect()
}

/// The percentage of the time for which these nodes led.
fn share(report: &Report, places: &[u16]) -> u128 {
    let led = &report.course.led;
    let theirs: Duration = places.iter().filter_map(|place| led.get(&usize::from(*place))).sum();
    100 * theirs.as_millis() / led.values().sum::<Duration>().as_millis()
}

/// The first slow turn takes ten seconds, since nothing is known of its leader yet. The shares include it.
#[test]
fn slow_leaders_keep_about_their_share_of_the_time_under_pbft() {
    for (nodes, attackers, most) in [(4, &[1][..], 33), (7, &[1, 2], 45)] {
        let report = play(EngineKind::Pbft, nodes, 20, 120, slow_leaders(attackers));
        let share = share(&report, attackers);
        println!("PBFT, {} of {nodes}: {share}% of the time, {} views", attackers.len(), report.views);
        assert!(share <= most, "{} of {nodes} lead {share}% of the time", attackers.len());
        assert!(report.views > 0, "the attack has no effect");
    }
}

#[test]
fn slow_leaders_keep_at_most_their_share_of_the_time_under_hotstuff() {
    for (nodes, attackers, most) in [(4, &[1][..], 33), (7, &[1, 2], 38)] {
        let report = play(EngineKind::HotStuff, nodes, 20, 60, slow_leaders(attackers));
        let share = share(&report, attackers);
        println!("HotStuff, {} of {nodes}: {share}% of the time", attackers.len());
        assert!(share <= most, "{} of {nodes} lead {share}% of the time", attackers.len());
    }
}

#[test]
fn honest_hotstuff_leaders_lose_no_round_on_a_fast_or_a_uniformly_slow_network() {
    let line = Line { delay: Span(Duration::from_millis(200)), ..Line::default() };
    let slow = Fault::Link { from: (0..4).map(Who::Node).collect(), to: Vec::new(), line };
    for (tps, seconds, faults) in [(1, 100, Vec::new()), (20, 20, Vec::new()), (20, 30, vec![slow])] {
        let report = play(EngineKind::HotStuff, 4, tps, seconds, faults);
        // The newest round has no decided block yet.
        assert!(report.blocks > 30 && report.views <= report.blocks + 2, "{tps} a second: {report}");
    }
}

#[test]
fn honest_pbft_leaders_cause_no_view_change_from_a_trickle_to_a_steady_load() {
    for (tps, seconds) in [(1, 200), (20, 30)] {
        let report = play(EngineKind::Pbft, 4, tps, seconds, Vec::new());
        assert!(report.blocks > 5 * 32 && report.views == 0, "{tps} a second: {report}");
    }
}

#[test]
fn an_honest_pbft_leader_on_a_slow_link_causes_at_most_one_view_change_per_rotation() {
    let line = Line { delay: Span(Duration::from_millis(400)), ..Line::default() };
    let slow = Fault::Link { from: vec![Who::Node(1)], to: Vec::new(), line };
    let report = play(EngineKind::Pbft, 4, 20, 60, vec![slow]);
    println!("{report}");
    // A turn that is cut shortens the rotation to three turns.
    assert!((1..=report.blocks.div_ceil(3 * 32)).contains(&report.views), "{report}");
}

#[test]
fn slow_collectors_keep_about_their_share_of_the_time() {
    let attackers = [1, 2, 3, 4, 5];
    for (engine, most) in sample([(EngineKind::Pbft, 50), (EngineKind::HotStuff, 33)]) {
        let report = play(engine, 16, 10, 150, slow_leaders(&attackers));
        let share = share(&report, &attackers);
        println!("{engine}, 5 of 16: {share}% of the time, {} blocks, {} views", report.blocks, report.views);
        assert!(share <= most, "5 of 16 lead {share}% of the time under {engine}");
        let lost_views =
            report.views.saturating_sub(if engine == EngineKind::Pbft { 0 } else { report.blocks });
        assert!(lost_views > 2, "the attack has no effect");
    }
}

#[test]
fn a_member_that_is_cut_from_its_collector_stays_in_the_view() {
    let cut = Fault::Partition { sides: vec![vec![Who::Node(0)], vec![Who::Node(5)]], one_way: false };
    let report = play(EngineKind::Pbft, 16, 5, 12, vec![cut]);
    assert!(report.blocks > 32 && report.views == 0, "{report}");
}
