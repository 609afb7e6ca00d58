//! Shared helpers for the simulator tests.

use std::num::NonZero;
use witan_testnet::sim::{Report, Scenario, run_all};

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
