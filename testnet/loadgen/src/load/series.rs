//! A time series of offered load, throughput and latency, in buckets of one second or more.

use crate::latency::micros;
use hdrhistogram::Histogram;
use serde::Serialize;
use std::time::Duration;

/// The maximum number of buckets in the window. Longer runs use wider buckets.
const MAX_STEPS: u64 = 300;
/// The minimum bucket width.
const STEP: Duration = Duration::from_secs(1);
/// The number of extra buckets after the window, for late commits.
const MAX_LATE_STEPS: u64 = 60;

/// One time bucket.
#[derive(Debug)]
struct Step {
    due: u64,
    committed: u64,
    /// The latencies of transactions scheduled in this bucket, in microseconds.
    latency_us: Histogram<u64>,
}

/// All buckets since the start of the schedule.
#[derive(Debug)]
pub(super) struct Series {
    length: Duration,
    steps: Vec<Step>,
    most: usize,
}

/// One bucket of the time series in a report.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Point {
    /// The bucket's start, in seconds since the start of the schedule.
    pub at_s: f64,
    /// Scheduled transactions per second.
    pub due_per_s: f64,
    /// Committed transactions per second.
    pub committed_per_s: f64,
    /// The median latency of transactions scheduled in this bucket, in milliseconds; `None` if none
    /// committed.
    pub p50_ms: Option<f64>,
    /// The 95th percentile latency.
    pub p95_ms: Option<f64>,
    /// The 99th percentile latency.
    pub p99_ms: Option<f64>,
    /// The maximum latency.
    pub max_ms: Option<f64>,
}

impl Series {
    pub(super) fn new(window: Duration) -> Series {
        let seconds = window.as_secs().div_ceil(MAX_STEPS).max(1);
        let most = window.as_secs().div_ceil(seconds).saturating_add(MAX_LATE_STEPS);
        let length = STEP * u32::try_from(seconds).unwrap_or(u32::MAX);
        Series { length, steps: Vec::new(), most: usize::try_from(most).unwrap_or(1) }
    }

    fn step(&mut self, at: Duration) -> Option<&mut Step> {
        let index = at.as_nanos().checked_div(self.length.as_nanos())?;
        let index = usize::try_from(index).unwrap_or(usize::MAX).min(self.most.saturating_sub(1));
        while self.steps.len() <= index {
            // Two significant digits are enough for a plot.
            let latency_us = Histogram::new(2).ok()?;
            self.steps.push(Step { due: 0, committed: 0, latency_us });
        }
        self.steps.get_mut(index)
    }

    /// Records a scheduled transaction.
    pub(super) fn due(&mut self, at: Duration) {
        if let Some(step) = self.step(at) {
            step.due += 1;
        }
    }

    /// Records a commit in the bucket of `at`, and its latency in the bucket of `due`.
    pub(super) fn committed(&mut self, due: Duration, at: Duration, latency: Duration) {
        if let Some(step) = self.step(at) {
            step.committed += 1;
        }
        if let Some(step) = self.step(due) {
            // The histogram resizes automatically, so recording does not fail.
            step.latency_us.record(micros(latency)).ok();
        }
    }

    /// Returns one point per bucket. The last bucket may be partial.
    #[expect(clippy::cast_precision_loss, reason = "precision loss is harmless in a report")]
    pub(super) fn points(&self) -> Vec<Point> {
        let seconds = self.length.as_secs_f64();
        let point = |(index, step): (usize, &Step)| {
            let quantile = |quantile| {
                let some = !step.latency_us.is_empty();
                some.then(|| step.latency_us.value_at_quantile(quantile) as f64 / 1e3)
            };
            Point {
                at_s: index as f64 * seconds,
                due_per_s: step.due as f64 / seconds,
                committed_per_s: step.committed as f64 / seconds,
                p50_ms: quantile(0.5),
                p95_ms: quantile(0.95),
                p99_ms: quantile(0.99),
                max_ms: quantile(1.0),
            }
        };
        self.steps.iter().enumerate().map(point).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn latency_is_bucketed_by_scheduled_time_and_commits_by_commit_time() {
        let mut series = Series::new(Duration::from_secs(3));
        let (due, at) = (Duration::from_millis(500), Duration::from_millis(2_500));
        series.due(due);
        series.committed(due, at, at - due);
        let points = series.points();
        assert_eq!(points.iter().map(|point| point.due_per_s).collect::<Vec<_>>(), [1.0, 0.0, 0.0]);
        assert_eq!(points.iter().map(|point| point.committed_per_s).collect::<Vec<_>>(), [0.0, 0.0, 1.0]);
        let stalled = points[0].p50_ms.unwrap();
        assert!((1_980.0..2_040.0).contains(&stalled), "{stalled}");
        assert_eq!((points[1].p99_ms, points[2].max_ms), (None, None));
    }

    #[test]
    fn the_number_of_steps_is_bounded_for_any_duration() {
        let mut series = Series::new(Duration::from_secs(3_600));
        series.due(Duration::from_secs(3_599));
        series.due(Duration::from_secs(1_000_000));
        assert_eq!(series.steps.len() as u64, MAX_STEPS + MAX_LATE_STEPS);
        assert_eq!(series.points().iter().map(|point| point.due_per_s * 12.0).sum::<f64>().round(), 2.0);
    }
}
