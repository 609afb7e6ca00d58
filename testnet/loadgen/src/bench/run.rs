//! The main benchmark run: sign, warm up, measure and drain.

use super::batches::{DRAIN, Driver, Usage, resident_bytes};
use super::report::{AfterKill, BenchReport, Offered, limit_tx_per_s};
use super::verify_cost::{self, cheapest_verify_us};
use super::{BATCH, BenchError, Fates, preload, process, token, unbatched};
use crate::latency::histogram;
use crate::load::{Layout, LoadPlan, Pace, Schedule, presign};
use crate::open_loop::{OpenLoop, Submitter as _};
use hdrhistogram::Histogram;
use std::num::NonZeroUsize;
use std::time::{Duration, Instant};
use witan_checks::{millis, unix_ms};
use witan_rpc::{Client, ClientOptions};
use witan_types::{EngineKind, GroupId};

/// The maximum number of presigned transactions.
pub(super) const MAX_PREPARED: usize = 3_000_000;
/// The fraction of the verification limit that the presigned load can sustain.
const SUPPLIED_FRACTION: f64 = 0.75;
/// The highest rate of unbatched transactions that the presigned load can sustain.
const SUPPLIED_SINGLES_PER_S: f64 = 20_000.0;
/// A conservative signing rate per core per second, used to estimate the signing time.
const SIGNATURES_PER_CORE: usize = 15_000;
/// The minimum submission rate of an open loop, unless batches are already single transactions.
const SUBMISSIONS_PER_S: u64 = 20;
/// The period after a kill that covers the first view changes. Its stalls are reported separately.
const FIRST_VIEW_CHANGES: Duration = Duration::from_secs(2);
/// The fraction of offered transactions that must commit within the window for the rate to count as
/// sustained.
const SUSTAINED_FRACTION: f64 = 0.99;

/// A running validator.
#[derive(Clone, Debug)]
pub struct BenchNode {
    /// The node's name.
    pub name: String,
    /// The node's RPC URL.
    pub rpc: String,
    /// The node's process id.
    pub pid: u32,
}

/// The policy that paces submissions.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Offer {
    /// A closed loop that adapts the number of in-flight batches to keep the median commit latency
    /// near this target.
    Target(Duration),
    /// A closed loop with this many clients, each with one request in flight.
    Clients(usize),
    /// An open loop at a fixed rate, regardless of responses.
    Rate {
        /// The offered rate, in transactions per second.
        per_second: u64,
        /// The number of nodes, from the end of the list, to kill in the middle of the window.
        kill: usize,
    },
}

/// The parameters of the main benchmark.
#[derive(Clone, Debug)]
pub struct BenchPlan {
    /// The running validators.
    pub nodes: Vec<BenchNode>,
    /// The unmeasured time before the window, in which the network reaches a steady state.
    pub warm_up: Duration,
    /// The length of the measurement window.
    pub window: Duration,
    /// The pacing policy.
    pub offer: Offer,
    /// The number of transactions per submission. The default depends on `offer`.
    pub batch: Option<usize>,
    /// The size of each signed transaction.
    pub tx_bytes: usize,
    /// The number of keys to preload, which the load then overwrites. With `None`, the load writes
    /// [`LOAD_KEYS`](crate::load::presign::LOAD_KEYS) keys that do not exist beforehand.
    pub keys: Option<u64>,
    /// The seed that determines the generated transactions.
    pub seed: u64,
}

impl BenchPlan {
    /// Returns the number of transactions per submission. Low rates use smaller batches to avoid
    /// bursts.
    pub(super) fn batch(&self) -> usize {
        let fitting = match self.offer {
            Offer::Target(_) => BATCH,
            Offer::Clients(_) => 1,
            Offer::Rate { per_second, .. } => {
                usize::try_from(per_second / SUBMISSIONS_PER_S).unwrap_or(BATCH)
            }
        };
        self.batch.unwrap_or(fitting).clamp(1, BATCH)
    }

    /// Returns the number of transactions to presign.
    fn supply(&self, cores: usize, verify_us: f64) -> usize {
        let time = self.warm_up + self.window;
        let limit = limit_tx_per_s(cores, self.nodes.len(), verify_us) * SUPPLIED_FRACTION;
        let per_second = match self.offer {
            Offer::Rate { per_second, .. } => {
                let count = Schedule::per_second(per_second).count(time);
                return usize::try_from(count).unwrap_or(MAX_PREPARED).clamp(1, MAX_PREPARED);
            }
            Offer::Clients(_) if self.batch() == 1 => limit.min(SUPPLIED_SINGLES_PER_S),
            Offer::Clients(_) | Offer::Target(_) => limit,
        };
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "`as` saturates, and a bound follows"
        )]
        let count = (per_second * time.as_secs_f64()) as usize;
        count.clamp(10 * BATCH, MAX_PREPARED)
    }
}

/// Runs the benchmark, passing progress messages to `notify`.
///
/// # Errors
/// Fails if a node exits, the presigned load would expire during the run, or nothing commits.
pub async fn run(plan: &BenchPlan, notify: &mut dyn FnMut(&str)) -> Result<BenchReport, BenchError> {
    run_layout(plan, Layout::Scattered(plan.keys.unwrap_or(presign::LOAD_KEYS)), notify).await
}

/// Like [`run()`], with other keys, values or signers. The verification limit is still that of the default load.
///
/// # Errors
/// As [`run()`].
pub async fn run_layout(
    plan: &BenchPlan,
    layout: Layout,
    notify: &mut dyn FnMut(&str),
) -> Result<BenchReport, BenchError> {
    let first = plan.nodes.first().ok_or(BenchError::NoNodes)?;
    // The plan decides how many batches are in flight.
    let unbounded = ClientOptions::default().max_calls(usize::MAX);
    let clients: Vec<Client> = plan
        .nodes
        .iter()
        .map(|node| Client::with_options(&node.rpc, &unbounded))
        .collect::<Result<_, _>>()?;
    let genesis = Client::new(&first.rpc)?.genesis().await?;
    let groups: Vec<GroupId> = genesis.genesis.user_groups().collect();
    let engine =
        groups.first().and_then(|group| genesis.genesis.engine(*group)).ok_or(BenchError::NoGroups)?;
    let lifetime = Duration::from_millis(genesis.genesis.parameters.max_tx_lifetime_ms);
    let cores = cores();

    let count = verify_cost::BATCH;
    let mut load = LoadPlan::scattered(genesis.chain, plan.seed, count, plan.tx_bytes, 0);
    let sample = presign(&load);
    let before_us = cheapest_verify_us(&sample).unwrap_or(f64::INFINITY);
    load.count = plan.supply(cores, before_us);
    check_lifetime(load.count, plan.warm_up + plan.window + DRAIN, lifetime)?;
    if let Some(keys) = plan.keys {
        notify(&format!("writing {keys} keys"));
        preload::write(plan, &clients, &genesis, keys).await?;
    }
    load.layout = layout;
    load.expires_at_ms = expiry_ms(lifetime);
    notify(&format!("signing {} transactions", load.count));
    let prepared = presign(&load);
    let tx_bytes = match (&load.layout, prepared.first()) {
        (Layout::Transfers { .. }, Some(transfer)) => transfer.bytes.len(),
        _ => plan.tx_bytes,
    };

    notify(&format!("measuring for {:?} after {:?} of warm-up", plan.window, plan.warm_up));
    let batched = |load, pace| Driver::new(&plan.nodes, clients, (load, plan.batch()), pace);
    let measured = match plan.offer {
        Offer::Clients(clients) if plan.batch() == 1 => unbatched::measure(plan, clients, prepared).await?,
        Offer::Clients(clients) => closed_loop(plan, batched(prepared, Pace::fixed(clients))).await?,
        Offer::Target(target) => closed_loop(plan, batched(prepared, Pace::aiming_for(target))).await?,
        Offer::Rate { per_second, kill } => {
            open_loop(plan, batched(prepared, Pace::fixed(usize::MAX)), per_second, kill).await?
        }
    };
    if measured.failed > 0 {
        notify(&format!("the last of {} failed submissions: {}", measured.failed, measured.last_failure));
    }
    if let Layout::Transfers { contract, .. } = load.layout {
        token::require_transfers(&Client::new(&first.rpc)?, contract, measured.committed).await?;
    }
    let after_us = cheapest_verify_us(&sample).unwrap_or(before_us);

    let report = measured.report(plan, (engine, groups.len()), cores, before_us.min(after_us))?;
    Ok(BenchReport { tx_bytes, ..report })
}

fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, NonZeroUsize::get)
}

/// Checks that transactions live long enough to sign `count` of them and then run for `time`.
pub(super) fn check_lifetime(count: usize, time: Duration, lifetime: Duration) -> Result<(), BenchError> {
    let needed = Duration::from_secs((count / (SIGNATURES_PER_CORE * cores())) as u64 + 1) + time;
    if needed > lifetime { Err(BenchError::TooLong { needed, lifetime }) } else { Ok(()) }
}

/// Returns an expiry below the lifetime limit, since block time may lag behind this clock.
pub(super) fn expiry_ms(lifetime: Duration) -> u64 {
    unix_ms() + millis(lifetime) * 9 / 10
}

/// The raw measurements of a run.
pub(super) struct Measured {
    pub(super) from: Usage,
    pub(super) to: Usage,
    /// The number of transactions committed in the window.
    pub(super) committed: u64,
    pub(super) latencies_us: Histogram<u64>,
    pub(super) resident_bytes: Vec<u64>,
    pub(super) in_flight: usize,
    pub(super) mempool_full: u64,
    pub(super) failed: u64,
    pub(super) last_failure: String,
    pub(super) lost: u64,
    pub(super) lost_fates: Fates,
    pub(super) load_ran_out: bool,
    /// The additional results of an open-loop run.
    pub(super) offered: Option<Offered>,
}

async fn closed_loop(plan: &BenchPlan, mut driver: Driver<'_>) -> Result<Measured, BenchError> {
    let _following = driver.follow_blocks().await?;
    driver.load_until(Instant::now() + plan.warm_up).await;
    driver.latencies_us.reset();
    let from = driver.usage()?;
    driver.load_until(from.at + plan.window).await;
    let to = driver.usage()?;
    let latencies_us = std::mem::replace(&mut driver.latencies_us, histogram());
    let (in_flight, load_ran_out) = (driver.in_flight, driver.next_unsent().is_none());
    driver.drain().await;
    let measured = Measured::of(driver, (from, to), latencies_us.len()).await?;
    Ok(Measured { latencies_us, load_ran_out, in_flight, ..measured })
}

/// Offers `rate` transactions per second, and kills `kill` nodes in the middle of the window.
async fn open_loop(
    plan: &BenchPlan,
    mut driver: Driver<'_>,
    rate: u64,
    kill: usize,
) -> Result<Measured, BenchError> {
    let _following = driver.follow_blocks().await?;
    let schedule = Schedule::per_second(rate);
    let mut open_loop = OpenLoop::new(Instant::now(), schedule);
    let begin = open_loop.start + plan.warm_up;
    driver.counted_from = usize::MAX;
    open_loop.run_until(&mut driver, begin).await;
    driver.counted_from = driver.next;
    driver.stalls.next_phase();
    let (from, before) = (driver.usage()?, driver.commits);
    let end = begin + plan.window;
    if kill > 0 {
        let middle = begin + plan.window / 2;
        open_loop.run_until(&mut driver, middle).await;
        driver.kill_all_but(plan.nodes.len().saturating_sub(kill))?;
        driver.stalls.next_phase();
        open_loop.run_until(&mut driver, (middle + FIRST_VIEW_CHANGES).min(end)).await;
        driver.stalls.next_phase();
    }
    open_loop.run_until(&mut driver, end).await;
    let (to, committed) = (driver.usage()?, driver.commits.saturating_sub(before));
    let in_flight = driver.in_flight;
    driver.drain().await;
    driver.count_lost();
    let (late, stalls) = (open_loop.late, driver.stalls.over(Instant::now()));
    let measured = Measured { in_flight, ..Measured::of(driver, (from, to), committed).await? };
    // Count by the schedule, so that rejected and unsent transactions are included.
    let transactions = schedule.count(plan.window);
    #[expect(clippy::cast_precision_loss, reason = "precision loss is harmless in a report")]
    let held = (committed as f64 + plan.batch() as f64) >= transactions as f64 * SUSTAINED_FRACTION;
    let stall_ms = |phase: usize| stalls.get(phase).map_or(0.0, |stall| stall.as_secs_f64() * 1e3);
    let offered = Offered {
        rate: schedule.count(Duration::from_secs(1)),
        transactions,
        held,
        sent_late_ms: late.as_secs_f64() * 1e3,
        stall_ms: stall_ms(1),
        killed: (kill > 0).then(|| AfterKill {
            nodes: kill,
            stall_ms: stall_ms(2),
            stall_later_ms: stall_ms(3),
        }),
    };
    Ok(Measured { offered: Some(offered), ..measured })
}

impl Measured {
    /// Collects the measurements from a finished driver.
    async fn of(
        driver: Driver<'_>,
        (from, to): (Usage, Usage),
        committed: u64,
    ) -> Result<Measured, BenchError> {
        Ok(Measured {
            from,
            to,
            committed,
            resident_bytes: resident_bytes(driver.nodes)?,
            in_flight: driver.in_flight,
            mempool_full: driver.mempool_full,
            failed: driver.failed,
            lost: driver.open_transactions(),
            latencies_us: driver.latencies_us.clone(),
            last_failure: driver.last_failure.clone(),
            lost_fates: driver.settle().await,
            load_ran_out: false,
            offered: None,
        })
    }

    #[expect(clippy::cast_precision_loss, reason = "precision loss is harmless in a report")]
    fn report(
        self,
        plan: &BenchPlan,
        (engine, shards): (EngineKind, usize),
        cores: usize,
        verify_us: f64,
    ) -> Result<BenchReport, BenchError> {
        let (transactions, batch) = (self.committed, plan.batch());
        if transactions == 0 {
            return Err(BenchError::NothingCommitted { refused: self.failed, last: self.last_failure });
        }
        let seconds = self.to.at.duration_since(self.from.at).as_secs_f64();
        let tx_per_s = transactions as f64 / seconds;
        let quantile_ms = |quantile| self.latencies_us.value_at_quantile(quantile) as f64 / 1e3;
        let per_tx = |time: Duration| time.as_secs_f64() * 1e6 / transactions as f64;
        let nodes_us = per_tx(self.to.nodes.saturating_sub(self.from.nodes));
        let client_us = per_tx(self.to.client.saturating_sub(self.from.client));
        let threads = process::used_by_name(&self.from.threads, &self.to.threads).into_iter();
        // A killed node takes its threads' times with it.
        let has_all_threads = self.offered.as_ref().is_none_or(|offered| offered.killed.is_none());
        let cpu_us_per_tx_by_thread =
            threads.filter(|_| has_all_threads).map(|(name, time)| (name, per_tx(time))).collect();
        let megabytes: Vec<f64> = self.resident_bytes.iter().map(|bytes| *bytes as f64 / 1e6).collect();
        Ok(BenchReport {
            engine,
            faults: engine.faults(),
            shards,
            nodes: plan.nodes.len(),
            cores,
            seconds,
            transactions,
            tx_per_s,
            requests_per_s: tx_per_s / batch as f64,
            p50_ms: quantile_ms(0.5),
            p95_ms: quantile_ms(0.95),
            p99_ms: quantile_ms(0.99),
            max_ms: self.latencies_us.max() as f64 / 1e3,
            cpu_us_per_tx: nodes_us,
            cpu_us_per_tx_by_thread,
            client_cpu_us_per_tx: client_us,
            total_cpu_us_per_tx: nodes_us + client_us,
            rss_mb: megabytes.iter().copied().fold(0.0, f64::max),
            rss_mb_per_node: megabytes,
            verify_us,
            share_of_limit: tx_per_s / limit_tx_per_s(cores, plan.nodes.len(), verify_us),
            tx_bytes: plan.tx_bytes,
            keys: plan.keys,
            batch,
            in_flight: self.in_flight,
            mempool_full: self.mempool_full,
            failed: self.failed,
            lost: self.lost,
            lost_fates: self.lost_fates,
            load_ran_out: self.load_ran_out,
            offered: self.offered,
        })
    }
}

#[cfg(test)]
mod tests;
