//! The report of a load run.

use super::drive::DrivePlan;
use super::outcome::{Counts, Outcomes};
use super::series::{Point, Series};
use super::verify::Missing;
use serde::Serialize;
use std::collections::BTreeMap;
use std::fmt;
use witan_types::Genesis;

/// The latency percentiles that a report includes.
pub const PERCENTILES: [f64; 14] =
    [0.0, 10.0, 25.0, 50.0, 75.0, 90.0, 95.0, 98.0, 99.0, 99.5, 99.9, 99.95, 99.99, 100.0];

/// A latency percentile.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Percentile {
    /// The percentile, from 0 to 100.
    pub percent: f64,
    /// The latency, in milliseconds.
    pub ms: f64,
}

/// The report of a load run. Its field names are those of `witan testnet load --json`.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct LoadReport {
    /// The chain id.
    pub chain: String,
    /// The consensus engine of each shard.
    pub engines: Vec<String>,
    /// The names of the target nodes.
    pub nodes: Vec<String>,
    /// The offered rate, in transactions per second.
    pub offered_per_s: u64,
    /// The planned duration, in seconds.
    pub seconds: f64,
    /// The number of connections.
    pub clients: usize,
    /// The percentage of committed transactions that spanned two shards, rounded.
    pub cross_shard_percent: u32,
    /// The percentage that was requested. It needs two shards with slots.
    pub requested_cross_shard_percent: u32,
    /// The size of each signed transaction.
    pub tx_bytes: usize,
    /// The seed that generated the transactions.
    pub seed: u64,
    /// The number of scheduled transactions.
    pub due: u64,
    /// The transaction counts by outcome.
    pub outcomes: Counts,
    /// The number of committed cross-shard transactions.
    pub applied_across: u64,
    /// Committed transactions per second, over the planned duration or until the last commit if
    /// that is later.
    pub tx_per_s: f64,
    /// The median latency from a transaction's scheduled time until its commit was known, in
    /// milliseconds.
    pub p50_ms: f64,
    /// The 95th percentile latency.
    pub p95_ms: f64,
    /// The 99th percentile latency.
    pub p99_ms: f64,
    /// The maximum latency.
    pub max_ms: f64,
    /// The latency at each of [`PERCENTILES`].
    pub percentiles: Vec<Percentile>,
    /// The number of failovers caused by an unreachable, full or slow node.
    pub resubmitted: u64,
    /// The number of acknowledged transactions that no node confirmed afterwards.
    pub lost: u64,
    /// The number of acknowledged transactions that could not be verified because no node
    /// responded.
    pub unchecked: u64,
    /// The number of acknowledged transactions that could not be verified because their blocks are pruned.
    pub pruned: u64,
    /// Throughput and latency over time.
    pub series: Vec<Point>,
}

impl LoadReport {
    #[expect(clippy::cast_precision_loss, reason = "precision loss is harmless in a report")]
    pub(super) fn new(
        plan: &DrivePlan,
        genesis: &Genesis,
        due: u64,
        outcomes: Outcomes,
        series: Series,
        Missing { lost, unchecked, pruned }: Missing,
    ) -> LoadReport {
        let latency = &outcomes.latency_us;
        let ms = |quantile: f64| latency.value_at_quantile(quantile) as f64 / 1e3;
        let percentile = |percent: f64| Percentile { percent, ms: ms(percent / 100.0) };
        let series = series.points();
        let last = series.iter().rposition(|point| point.committed_per_s > 0.0).map_or(0, |index| index + 1);
        let step = series.get(1).map_or(1.0, |point| point.at_s);
        let seconds = plan.window.as_secs_f64();
        // The last commit's time is known only to the bucket, so take that bucket's start, or the
        // window if longer.
        let took =
            if outcomes.counts.applied == 0 { seconds } else { seconds.max((last as f64 - 1.0) * step) };
        LoadReport {
            chain: genesis.chain().to_string(),
            engines: genesis
                .user_groups()
                .filter_map(|group| genesis.engine(group))
                .map(|engine| engine.label())
                .collect(),
            nodes: plan.nodes.iter().map(|node| node.name.clone()).collect(),
            offered_per_s: plan.per_second,
            seconds,
            clients: plan.clients,
            cross_shard_percent: percent(outcomes.across, outcomes.counts.applied),
            requested_cross_shard_percent: plan.across,
            tx_bytes: plan.bytes,
            seed: plan.seed,
            due,
            applied_across: outcomes.across,
            tx_per_s: outcomes.counts.applied as f64 / took.max(f64::MIN_POSITIVE),
            p50_ms: ms(0.5),
            p95_ms: ms(0.95),
            p99_ms: ms(0.99),
            max_ms: latency.max() as f64 / 1e3,
            percentiles: PERCENTILES.into_iter().map(percentile).collect(),
            resubmitted: outcomes.resubmitted,
            outcomes: outcomes.counts,
            lost,
            unchecked,
            pruned,
            series,
        }
    }
}

fn percent(part: u64, whole: u64) -> u32 {
    let rounded = part.saturating_mul(100).saturating_add(whole / 2).checked_div(whole);
    rounded.and_then(|it| it.try_into().ok()).unwrap_or(0)
}

/// Returns a count for each outcome, with labels such as `failed CHECK_FAILED`.
pub(super) fn rows(counts: &Counts) -> Vec<(String, u64)> {
    let each = |name: &str, by: &BTreeMap<String, u64>| -> Vec<(String, u64)> {
        if by.is_empty() {
            return vec![(name.to_owned(), 0)];
        }
        by.iter().map(|(reason, count)| (format!("{name} {reason}"), *count)).collect()
    };
    let mut rows = vec![("applied".to_owned(), counts.applied)];
    rows.extend(each("failed", &counts.failed));
    rows.extend(each("aborted", &counts.aborted));
    rows.push(("expired".to_owned(), counts.expired));
    rows.extend(each("refused", &counts.refused));
    rows.push(("unknown".to_owned(), counts.unknown));
    rows
}

impl fmt::Display for LoadReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            f,
            "{} transactions in {:.0} s at {} tx/s, {} bytes each: {:.0} tx/s committed, {}% cross-shard{}",
            self.due,
            self.seconds,
            self.offered_per_s,
            self.tx_bytes,
            self.tx_per_s,
            self.cross_shard_percent,
            if self.requested_cross_shard_percent > 0 && self.engines.len() == 1 {
                " (one shard owns every slot)"
            } else {
                ""
            }
        )?;
        writeln!(
            f,
            "latency from the scheduled send time: p50 {:.1} ms, p95 {:.1} ms, p99 {:.1} ms, max {:.1} ms",
            self.p50_ms, self.p95_ms, self.p99_ms, self.max_ms
        )?;
        for (outcome, count) in rows(&self.outcomes) {
            writeln!(f, "  {outcome:<24} {count}")?;
        }
        writeln!(f, "  {:<24} {}", "resubmitted", self.resubmitted)?;
        if self.pruned > 0 {
            writeln!(f, "{} not verified because their blocks are pruned", self.pruned)?;
        }
        match self.unchecked {
            0 => write!(f, "lost = {}", self.lost),
            count => {
                write!(f, "lost = {}, and {count} not verified because no node responded", self.lost)
            }
        }
    }
}
