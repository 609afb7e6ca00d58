//! Shared helpers for the simulator tests.

use std::collections::BTreeSet;
use std::num::NonZero;
use witan_testnet::sim::{Report, Scenario, Total, run, run_all};

/// Returns every run of a sweep, or every Nth with `WITAN_TEST_SAMPLE=N`, which the shorter test tiers set.
pub(crate) fn sample<T>(runs: impl IntoIterator<Item = T>) -> Vec<T> {
    let stride = std::env::var("WITAN_TEST_SAMPLE").map_or(NonZero::<usize>::MIN, |text| {
        text.parse().expect("WITAN_TEST_SAMPLE must be a positive integer")
    });
    runs.into_iter().step_by(stride.get()).collect()
}

/// Runs scenarios on all cores. Each must finish, be non-vacuous and satisfy every invariant.
pub(crate) fn hold_every_promise(scenarios: Vec<Scenario>) -> Vec<Report> {
    let count = scenarios.len();
    let threads = std::thread::available_parallelism().map_or(1, NonZero::get);
    let mut reports = Vec::new();
    run_all(scenarios, threads, &mut |report| reports.push(report)).unwrap();
    assert_eq!(reports.len(), count, "every run ends");
    let bad = |report: &&Report| report.violation.is_some() || !report.counts;
    let bad: Vec<String> = reports.iter().filter(bad).map(Report::to_string).collect();
    assert!(bad.is_empty(), "{} of {count} runs are not as they should be:\n{}", bad.len(), bad.join("\n\n"));
    reports
}

/// Returns the first run from seed `first` on that violates an invariant. Start at the seed that a test prints, which
/// moves whenever the simulated timing changes.
pub(crate) fn first_violation(name: &str, first: u64, mutant: impl Fn(u64) -> Scenario) -> Report {
    let mut reports = (first..first + 400).map(|seed| run(&mutant(seed)).unwrap());
    let report =
        reports.find(|report| report.violation.is_some()).unwrap_or_else(|| panic!("no seed found {name}"));
    println!("{name}, seed {}", report.seed);
    report
}

/// Runs the seeds `FIRST..LAST` of an environment variable, or the default ones, and prints each failure as it occurs.
pub(crate) fn campaign(
    variable: &str,
    default: &str,
    scenario: impl Fn(u64) -> Scenario + Send,
) -> Vec<Report> {
    let seeds = std::env::var(variable).unwrap_or_else(|_| default.into());
    let (first, last) = seeds.split_once("..").unwrap_or_else(|| panic!("{variable} must be FIRST..LAST"));
    let seeds = first.parse().unwrap()..=last.parse().unwrap();
    let threads = std::thread::available_parallelism().map_or(1, NonZero::get);
    let (mut total, mut reports, started) = (Total::default(), Vec::new(), std::time::Instant::now());
    run_all(seeds.map(scenario), threads, &mut |report| {
        if report.violation.is_some() || !report.counts {
            println!("{report}\n");
        }
        total.add(&report);
        reports.push(report);
    })
    .unwrap();
    total.took(started.elapsed());
    println!("{total}");
    let failed = reports.iter().filter(|report| report.violation.is_some() || !report.counts);
    assert!(
        total.is_good(),
        "failing seeds: {:?}",
        failed.map(|report| report.seed).collect::<BTreeSet<_>>()
    );
    reports
}
