//! Comparison of several runs of one invocation: engines side by side, with and without failed
//! validators. Absolute figures vary between machines and over time, so the ratios matter most.

use super::BenchReport;
use serde::Serialize;
use std::fmt;

/// The results for one engine, with all validators and optionally with some failed.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct EngineRun {
    /// The run with all validators.
    #[serde(flatten)]
    pub report: BenchReport,
    /// The throughput relative to the first engine's, if there are several.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub relative: Option<f64>,
    /// The number of validators never started in the degraded run; 0 if there was no such run.
    pub dead: usize,
    /// The degraded run.
    #[serde(flatten)]
    pub without: Option<WithDead>,
    /// The saturation run, if the offered rate was set as a fraction of its throughput.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub full: Option<BenchReport>,
    /// A repeat of the offered load in which validators are killed midway.
    #[serde(flatten)]
    pub killed: Option<WithKilled>,
}

/// The results of a run in which some validators never started.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct WithDead {
    /// The throughput as a fraction of the fault-free run's.
    pub kept: f64,
    /// The 99th percentile commit latency, in milliseconds.
    pub p99_dead_ms: f64,
    /// The full report. Its `nodes` counts only the running validators.
    pub with_dead: BenchReport,
}

/// The results of an open-loop run in which validators were killed midway.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct WithKilled {
    /// The throughput as a fraction of the fault-free run's.
    pub kept_killed: f64,
    /// The full report. Its `offered.killed` has the stalls.
    pub with_killed: BenchReport,
}

impl EngineRun {
    /// Combines a fault-free run with an optional degraded run, given as (validators never started,
    /// report).
    pub fn new(report: BenchReport, with_dead: Option<(usize, BenchReport)>) -> EngineRun {
        let dead = with_dead.as_ref().map_or(0, |(dead, _)| *dead);
        let without = with_dead.map(|(_, other)| WithDead {
            kept: other.tx_per_s / report.tx_per_s,
            p99_dead_ms: other.p99_ms,
            with_dead: other,
        });
        EngineRun { report, relative: None, dead, without, full: None, killed: None }
    }

    /// Adds the run in which validators were killed.
    pub fn with_killed(&mut self, with_killed: BenchReport) {
        let kept_killed = with_killed.tx_per_s / self.report.tx_per_s;
        self.killed = Some(WithKilled { kept_killed, with_killed });
    }
}

impl fmt::Display for EngineRun {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(full) = &self.full {
            write!(f, "full load: {full}\n\noffered: ")?;
        }
        write!(f, "{}", self.report)?;
        if let Some(WithKilled { kept_killed, with_killed }) = &self.killed {
            write!(
                f,
                "\n\nkilled midway: {with_killed}\n\n  kept            {kept_killed:>9.3}  of the throughput"
            )?;
        }
        let Some(WithDead { kept, p99_dead_ms, with_dead }) = &self.without else { return Ok(()) };
        let validators = self.report.nodes;
        write!(
            f,
            "\n\nwith {} of {validators} down from the start: {with_dead}\n\n  kept            {kept:>9.3}  \
             of the throughput; p99 {p99_dead_ms:.0} ms, without faults {:.0} ms",
            self.dead, self.report.p99_ms
        )
    }
}

/// A comparison of engines and shard counts.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Suite {
    /// The runs in execution order.
    pub runs: Vec<EngineRun>,
}

impl Suite {
    /// Creates a suite, computing each run's throughput relative to the first.
    pub fn new(mut runs: Vec<EngineRun>) -> Suite {
        let first = runs.first().map_or(f64::NAN, |run| run.report.tx_per_s);
        for run in &mut runs {
            run.relative = Some(run.report.tx_per_s / first);
        }
        Suite { runs }
    }

    /// Returns the column headings for [`Suite::rows`].
    pub fn headings(&self) -> Vec<&'static str> {
        let mut headings = vec![
            "ENGINE",
            "FAULTS",
            "SHARDS",
            "TX/S",
            "RELATIVE",
            "P50 MS",
            "P95 MS",
            "P99 MS",
            "CPU US/TX",
            "RSS MB",
            "SHARE",
        ];
        if self.runs.iter().any(|run| run.without.is_some()) {
            headings.extend(["DEAD", "TX/S DEAD", "KEPT", "P99 MS DEAD"]);
        }
        headings
    }

    /// Returns one table row per run. CPU time is summed over nodes, memory is the largest node's,
    /// and the share is relative to the verification limit.
    pub fn rows(&self) -> Vec<Vec<String>> {
        self.runs.iter().map(EngineRun::row).collect()
    }
}

impl EngineRun {
    fn row(&self) -> Vec<String> {
        let BenchReport { engine, faults, shards, tx_per_s, p50_ms, p95_ms, p99_ms, .. } = &self.report;
        let mut row = vec![
            engine.to_string(),
            faults.to_string(),
            shards.to_string(),
            format!("{tx_per_s:.0}"),
            self.relative.map_or_else(|| "-".into(), |relative| format!("{relative:.2}")),
            format!("{p50_ms:.0}"),
            format!("{p95_ms:.0}"),
            format!("{p99_ms:.0}"),
            format!("{:.1}", self.report.cpu_us_per_tx),
            format!("{:.0}", self.report.rss_mb),
            format!("{:.3}", self.report.share_of_limit),
        ];
        if let Some(WithDead { kept, p99_dead_ms, with_dead }) = &self.without {
            let dead = format!("{} of {}", self.dead, self.report.nodes);
            row.extend([
                dead,
                format!("{:.0}", with_dead.tx_per_s),
                format!("{kept:.3}"),
                format!("{p99_dead_ms:.0}"),
            ]);
        }
        row
    }
}

#[cfg(test)]
mod tests;
