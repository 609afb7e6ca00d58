//! The report of the main benchmark.

use super::Fates;
use serde::Serialize;
use std::collections::BTreeMap;
use std::fmt;
use witan_types::{EngineKind, FaultModel};

/// The results of one run. Its field names are those of `witan bench --json`.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct BenchReport {
    /// The consensus engine of the shards.
    pub engine: EngineKind,
    /// The engine's fault model.
    pub faults: FaultModel,
    /// The number of shards.
    pub shards: usize,
    /// The number of running validators, each a member of every group.
    pub nodes: usize,
    /// The number of CPU cores.
    pub cores: usize,
    /// The length of the measurement window, which excludes the warm-up.
    pub seconds: f64,
    /// The number of transactions committed in the window.
    pub transactions: u64,
    /// Committed transactions per second.
    pub tx_per_s: f64,
    /// The throughput in submissions per second.
    pub requests_per_s: f64,
    /// The median latency from submission (in an open loop, from the scheduled time) until the
    /// client saw the commit in a block or a response.
    pub p50_ms: f64,
    /// The 95th percentile latency.
    pub p95_ms: f64,
    /// The 99th percentile latency.
    pub p99_ms: f64,
    /// The maximum latency.
    pub max_ms: f64,
    /// The CPU time of all nodes per committed transaction, in microseconds.
    pub cpu_us_per_tx: f64,
    /// That time by thread name, without threads that have ended. Empty if validators were killed, and outside Linux.
    pub cpu_us_per_tx_by_thread: BTreeMap<String, f64>,
    /// The client's CPU time per committed transaction, in microseconds.
    pub client_cpu_us_per_tx: f64,
    /// The sum of node and client CPU time per committed transaction.
    pub total_cpu_us_per_tx: f64,
    /// The highest peak resident set size of any node, in megabytes (10^6 bytes). Outside Linux, the size at the end.
    pub rss_mb: f64,
    /// The peak resident set size of each node.
    pub rss_mb_per_node: Vec<f64>,
    /// The minimum time to verify one signature in batches of 256, in microseconds on one core,
    /// measured before and after the load.
    pub verify_us: f64,
    /// `tx_per_s` as a fraction of the verification limit, cores / (nodes x `verify_us`): the
    /// throughput if each node did nothing but batch-verify every signature once.
    pub share_of_limit: f64,
    /// The size of each signed transaction.
    pub tx_bytes: usize,
    /// The number of preloaded keys that the load overwrites; `None` without preloading.
    pub keys: Option<u64>,
    /// The number of transactions per submission.
    pub batch: usize,
    /// The number of submissions in flight at the end of the window.
    pub in_flight: usize,
    /// The number of retries caused by backpressure.
    pub mempool_full: u64,
    /// The number of submissions that failed for other reasons.
    pub failed: u64,
    /// The number of submitted transactions still uncommitted at the end of the drain period.
    pub lost: u64,
    /// What became of them, after a further wait without retries.
    pub lost_fates: Fates,
    /// Whether the presigned transactions ran out, which ended the window early.
    pub load_ran_out: bool,
    /// The additional results of an open-loop run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub offered: Option<Offered>,
}

/// The offered load of an open-loop run, and whether the network sustained it.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Offered {
    /// The offered rate, in transactions per second.
    pub rate: u64,
    /// The number of transactions scheduled in the window. Latencies cover all that nodes accepted;
    /// one that never committed counts until the end of the run.
    pub transactions: u64,
    /// Whether 99% of the scheduled transactions, less one submission, committed within the window.
    pub held: bool,
    /// The client's longest delay in sending a submission, in milliseconds. Latencies include it.
    pub sent_late_ms: f64,
    /// The longest time without a commit while transactions were pending, in milliseconds. If
    /// validators were killed, this covers only the time before.
    pub stall_ms: f64,
    /// The stalls after validators were killed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub killed: Option<AfterKill>,
}

/// The stalls after validators were killed with SIGKILL in the middle of the window.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct AfterKill {
    /// The number of validators killed.
    pub nodes: usize,
    /// The longest stall in the two seconds after the kill, which include the first view changes,
    /// in milliseconds.
    pub stall_ms: f64,
    /// The longest stall after those two seconds, in milliseconds.
    pub stall_later_ms: f64,
}

/// Returns the throughput at which `cores` are fully occupied verifying each signature on `nodes`
/// validators, at `verify_us` microseconds each.
#[expect(clippy::cast_precision_loss, reason = "small counts")]
pub(super) fn limit_tx_per_s(cores: usize, nodes: usize, verify_us: f64) -> f64 {
    cores as f64 / (nodes.max(1) as f64 * verify_us.max(f64::MIN_POSITIVE) * 1e-6)
}

impl BenchReport {
    /// Lists the threads that use at least 1% of the nodes' CPU time, the busiest first.
    fn write_threads(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut threads: Vec<(&String, &f64)> = self.cpu_us_per_tx_by_thread.iter().collect();
        threads.sort_by(|one, other| other.1.total_cmp(one.1));
        let percent = |us: f64| 100.0 * us / self.cpu_us_per_tx.max(f64::MIN_POSITIVE);
        let mut busy = threads.into_iter().filter(|(_, us)| percent(**us) >= 1.0);
        busy.try_for_each(|(name, us)| writeln!(f, "    {name:<14}{us:>9.1} us/tx  ({:.0}%)", percent(*us)))
    }
}

impl fmt::Display for BenchReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let memory: Vec<String> =
            self.rss_mb_per_node.iter().map(|megabytes| format!("{megabytes:.0}")).collect();
        let BenchReport { engine, shards, nodes, cores, tx_bytes, batch, .. } = self;
        let groups = if *shards == 1 { String::new() } else { format!(" with {shards} shards") };
        let ending = |is_one: bool| if is_one { "" } else { "s" };
        let machine =
            format!("{nodes} validator{} on {cores} core{}", ending(*nodes == 1), ending(*cores == 1));
        writeln!(
            f,
            "{}{groups}, {machine}, {tx_bytes}-byte transactions in batches of {batch}",
            engine.label()
        )?;
        writeln!(
            f,
            "  throughput      {:>9.0} tx/s  ({} in {:.1} s, {:.0} submissions/s)",
            self.tx_per_s, self.transactions, self.seconds, self.requests_per_s
        )?;
        if let Some(offered) = &self.offered {
            writeln!(f, "{offered}")?;
        }
        writeln!(
            f,
            "  commit latency  {:>9.1} ms p50, {:.1} ms p95, {:.1} ms p99, {:.1} ms max",
            self.p50_ms, self.p95_ms, self.p99_ms, self.max_ms
        )?;
        writeln!(
            f,
            "  CPU             {:>9.1} us/tx over all nodes, {:.1} us/tx client, {:.1} us/tx total",
            self.cpu_us_per_tx, self.client_cpu_us_per_tx, self.total_cpu_us_per_tx
        )?;
        self.write_threads(f)?;
        let when = if super::process::HAS_PEAK_MEMORY { "peak" } else { "at the end" };
        writeln!(
            f,
            "  memory          {:>9.0} MB {when}  (each node: {} MB)",
            self.rss_mb,
            memory.join(", ")
        )?;
        writeln!(f, "  verification    {:>9.2} us per signature, best case", self.verify_us)?;
        writeln!(
            f,
            "  share of limit  {:>9.3}  (limit: {:.0} tx/s = cores / (nodes x verification))",
            self.share_of_limit,
            limit_tx_per_s(*cores, *nodes, self.verify_us)
        )?;
        write!(f, "  unconfirmed {}", self.lost)?;
        self.lost_fates.write(f)?;
        write!(f, ", failed submissions {}, mempool full {} times", self.failed, self.mempool_full)?;
        if self.load_ran_out {
            write!(f, "\n  the measurement ended early because the presigned transactions ran out")?;
        }
        Ok(())
    }
}

impl fmt::Display for Offered {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Offered { rate, held, sent_late_ms, stall_ms, killed, .. } = self;
        let held = if *held { "sustained" } else { "NOT sustained" };
        writeln!(f, "  offered         {rate:>9} tx/s  ({held}; max send delay {sent_late_ms:.1} ms)")?;
        write!(f, "  longest stall   {stall_ms:>9.0} ms")?;
        match killed {
            None => Ok(()),
            Some(AfterKill { nodes, stall_ms, stall_later_ms }) => write!(
                f,
                " before killing {nodes}, {stall_ms:.0} ms in the next 2 s, {stall_later_ms:.0} ms afterwards"
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_limit_is_derived_from_cores_and_nodes() {
        // Two cores at 20 microseconds verify 100,000 signatures per second, and four nodes verify
        // each one.
        assert!((limit_tx_per_s(2, 4, 20.0) - 25_000.0).abs() < 1e-6);
    }
}
