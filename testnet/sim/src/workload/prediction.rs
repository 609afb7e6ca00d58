//! Performance prediction: a fault-free run under client load on modelled hardware. The result is only as accurate as
//! the CPU costs that it is given.

use crate::host::hardware::{Hardware, Usage};
use crate::scenario::Scenario;
use crate::scenario::plan::Plan;
use crate::world::queue::EventQueue;
use crate::world::{CHECK_INTERVAL_US, ReplicaEvent, SimEvent, World};
use hdrhistogram::Histogram;
use serde::Serialize;
use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;
use witan_checks::micros;
use witan_ledger::BlockCommit;
use witan_types::{GroupId, Height, IdentifiedTransaction, Scheme, TxId};

/// Start of the load, after the nodes have connected, in microseconds.
const BEGINS: u64 = 1_000_000;
/// Warm-up time before measurement starts, in microseconds.
const WARM_UP: u64 = 2_000_000;
/// Maximum transactions per submission, and (`SUBMISSIONS_PER_SECOND`) submissions per second at lower rates. Both match `witan
/// bench`.
const MAX_SUBMISSION: u64 = 100;
const SUBMISSIONS_PER_SECOND: u64 = 20;
/// Upper bound of the latency histogram, in microseconds.
const MAX_LATENCY_US: u64 = 600_000_000;

/// The configuration of a performance prediction.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Prospect {
    /// The hardware that the network runs on.
    pub hardware: Hardware,
    /// Validators per group, assigned round-robin; `None` puts all validators in every group.
    pub members: Option<u16>,
    /// The offered load.
    pub offered: Offered,
    /// The measurement duration.
    pub lasts: Duration,
}

/// The offered load: 256-byte transactions with one put each, in submissions of up to 100, spread evenly over all
/// shards and their members.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Offered {
    /// Closed loop: this many submissions of 100 transactions are in flight per shard.
    UnderWay(usize),
    /// Open loop: this many transactions per second in total, regardless of completions.
    Rate(u64),
    /// Closed loop: one client per shard submits single puts to the shard's first member.
    OneByOne,
}

impl fmt::Display for Prospect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Prospect { hardware, members, offered, lasts } = self;
        let offered = match offered {
            Offered::UnderWay(count) => format!("--under-way {count}"),
            Offered::Rate(rate) => format!("--rate {rate}"),
            Offered::OneByOne => "(one put at a time)".into(),
        };
        let members = members.map(|count| format!(" --members {count}")).unwrap_or_default();
        write!(f, "{hardware}{members} {offered} --for {}s", lasts.as_secs())
    }
}

impl Scenario {
    /// Turns the scenario into a fault-free performance prediction, with stand-in signatures and no followers.
    /// [`Prospect::members`], if set, overrides [`Scenario::among`].
    #[must_use]
    pub fn foretold(mut self, prospect: Prospect) -> Scenario {
        if self.seats().is_some() {
            self.members.clear();
        }
        let scenario = self.planned(Plan::Prospect(prospect));
        Scenario { followers: 0, scheme: Scheme::StandIn, ..scenario }.seated()
    }

    /// Spreads the shards over the validators, if a prediction limits their size.
    pub(crate) fn seated(self) -> Scenario {
        let Some(count) = self.seats() else { return self };
        let nodes = u32::try_from(self.nodes).unwrap_or(u32::MAX).max(1);
        let members_of = |group: GroupId| {
            let first = (group.0 - 1).saturating_mul(count.into()) % nodes;
            let places = (first..).take(count.into()).map(|index| index % nodes);
            let mut places: Vec<u16> = places.filter_map(|index| u16::try_from(index).ok()).collect();
            places.sort_unstable();
            (group, places)
        };
        Scenario { members: self.groups().map(members_of).collect(), ..self }
    }

    pub(crate) fn is_foretold(&self) -> bool {
        self.prospect().is_some() && self.followers == 0
    }

    fn seats(&self) -> Option<u16> {
        self.prospect()?.members.filter(|_| self.is_foretold())
    }

    fn prospect(&self) -> Option<&Prospect> {
        if let Plan::Prospect(prospect) = self.inner_plan() { Some(prospect) } else { None }
    }
}

/// The predicted performance.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Prediction {
    /// Committed transactions per second, over all groups.
    pub tx_per_s: u64,
    /// Median latency from submission to the same node's commit notification, in milliseconds.
    pub p50_ms: f64,
    /// 99th percentile of that latency, in milliseconds.
    pub p99_ms: f64,
    /// Blocks per second, over all groups.
    pub blocks_per_s: u64,
    /// CPU utilization of the busiest machine, in percent.
    pub processor_percent: u64,
    /// CPU time per transaction, summed over all machines, in microseconds.
    pub processor_us_per_tx: u64,
    /// Mean outbound traffic per machine, in kilobytes per second.
    pub sent_kb_per_s: u64,
    /// Highest outbound traffic of any machine, in kilobytes per second.
    pub most_sent_kb_per_s: u64,
}

/// The work of all nodes during a prediction's measurement.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct Work {
    /// Committed transactions.
    pub transactions: u64,
    /// Messages between nodes, heartbeats included.
    pub messages: u64,
    /// Validators' signatures that were verified.
    pub signatures: u64,
    /// Fsyncs of consensus logs.
    pub log_syncs: u64,
    /// Fsyncs of ledgers.
    pub ledger_syncs: u64,
}

/// Load generator state and measurements.
#[derive(Debug, Default)]
pub(crate) struct LoadMeter {
    /// The submission ID of each transaction that its receiving node has not yet reported committed.
    open: BTreeMap<TxId, u64>,
    submissions: BTreeMap<u64, Submission>,
    /// Number of submissions so far, which drives the round-robin over groups and members.
    count: usize,
    /// Start time of the measurement, and the block count at that time.
    since: Option<(u64, Height)>,
    pub(crate) work: Work,
    /// `work` at the end of the measurement.
    pub(crate) measured: Option<Work>,
    latencies_us: Option<Histogram<u64>>,
}

#[derive(Debug)]
struct Submission {
    /// The node that received it.
    at: usize,
    group: GroupId,
    submitted_us: u64,
    left: usize,
}

impl LoadMeter {
    /// Records a node's commit notification. Returns the group of each submission that it completes.
    fn committed(&mut self, at: usize, now_us: u64, commit: &BlockCommit) -> Vec<GroupId> {
        let mut ended = Vec::new();
        for receipt in &commit.receipts {
            let Some(number) = self.open.get(&receipt.id).copied() else { continue };
            let Some(submission) = self.submissions.get_mut(&number).filter(|one| one.at == at) else {
                continue;
            };
            self.open.remove(&receipt.id);
            if let Some(latencies) = &mut self.latencies_us {
                latencies.saturating_record(now_us.saturating_sub(submission.submitted_us));
                self.work.transactions += 1;
            }
            submission.left -= 1;
            if submission.left == 0 {
                ended.extend(self.submissions.remove(&number).map(|submission| submission.group));
            }
        }
        ended
    }
}

impl fmt::Display for Prediction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Prediction { tx_per_s, p50_ms, p99_ms, blocks_per_s, .. } = self;
        writeln!(f, "  throughput       {tx_per_s:>8} tx/s  ({blocks_per_s} blocks/s)")?;
        writeln!(f, "  commit latency   {p50_ms:>8.0} ms p50, {p99_ms:.0} ms p99")?;
        let (percent, us) = (self.processor_percent, self.processor_us_per_tx);
        writeln!(f, "  CPU              {us:>8} us/tx over all machines, {percent} % on the busiest")?;
        let (mean, most) = (self.sent_kb_per_s, self.most_sent_kb_per_s);
        write!(f, "  sent             {mean:>8} kB/s per machine, {most} kB/s max")
    }
}

impl EventQueue {
    pub(crate) fn begin_prediction(&mut self, lasts: Duration) {
        self.schedule(BEGINS, SimEvent::ClientTick);
        self.schedule(BEGINS + WARM_UP, SimEvent::PlanStep);
        self.schedule(BEGINS + WARM_UP + micros(lasts), SimEvent::Heal);
    }
}

impl World {
    /// Starts the closed loop, or makes the next open-loop submission.
    pub(crate) fn offer(&mut self, offered: Offered) {
        let groups: Vec<GroupId> = self.scenario.groups().collect();
        match offered {
            Offered::UnderWay(count) => {
                for group in groups.iter().flat_map(|group| std::iter::repeat_n(*group, count)) {
                    self.submit_load(group, MAX_SUBMISSION);
                }
            }
            Offered::OneByOne => groups.into_iter().for_each(|group| self.submit_load(group, 1)),
            Offered::Rate(rate) => {
                let at_once = (rate / SUBMISSIONS_PER_SECOND).clamp(1, MAX_SUBMISSION);
                self.queue.schedule(at_once * 1_000_000 / rate.max(1), SimEvent::ClientTick);
                if let Some(group) = groups.get(self.plan.meter.count % groups.len().max(1)) {
                    self.submit_load(*group, at_once);
                }
            }
        }
    }

    /// Submits `count` transactions to the group's next member.
    fn submit_load(&mut self, group: GroupId, count: u64) {
        let (hosts, groups) = (self.nodes.hosts_of(group), self.scenario.groups().count().max(1));
        let is_one_client = self.scenario.prospect().is_some_and(|it| it.offered == Offered::OneByOne);
        let turn = if is_one_client { 0 } else { self.plan.meter.count / groups };
        self.plan.meter.count += 1;
        let Some(at) = hosts.get(turn % hosts.len().max(1)).copied() else { return };
        let (wall_ms, number, submitted_us) =
            (self.queue.wall_ms(), self.queue.next_id(), self.queue.now_us());
        let put = |_| self.load.clients.put(&mut self.random, wall_ms, group);
        let list: Vec<IdentifiedTransaction> = (0..count).filter_map(put).map(Into::into).collect();
        self.plan.meter.open.extend(list.iter().map(|known| (known.id(), number)));
        self.plan.meter.submissions.insert(number, Submission { at, group, submitted_us, left: list.len() });
        self.schedule_replica(0, at, group, ReplicaEvent::Load(list));
    }

    /// In a closed loop, repeats a submission that the admission window has refused.
    pub(crate) fn retry_load(
        &mut self,
        after: Duration,
        at: usize,
        group: GroupId,
        list: Vec<IdentifiedTransaction>,
    ) {
        let is_closed = self.scenario.prospect().is_some_and(|it| !matches!(it.offered, Offered::Rate(_)));
        if is_closed && !self.progress.is_healed() {
            self.schedule_replica(micros(after), at, group, ReplicaEvent::Load(list));
        }
    }

    /// Records a commit notification and, in a closed loop, replaces each completed submission.
    pub(crate) fn meter_commit(&mut self, at: usize, commit: &BlockCommit) {
        let Some(offered) = self.scenario.prospect().map(|prospect| prospect.offered) else { return };
        let ended = self.plan.meter.committed(at, self.queue.now_us(), commit);
        let count = match offered {
            Offered::UnderWay(_) => MAX_SUBMISSION,
            Offered::OneByOne => 1,
            Offered::Rate(_) => return,
        };
        if !self.progress.is_healed() {
            ended.into_iter().for_each(|group| self.submit_load(group, count));
        }
    }

    /// Updates each node's batching delay factor from its CPU load, as the real node does.
    pub(crate) fn update_batch_delay(&mut self) {
        if self.scenario.prospect().is_none() {
            return;
        }
        for at in 0..self.nodes.len() {
            let shortage = self.net.machines.shortage(self.queue.now_us(), at, CHECK_INTERVAL_US);
            self.with_host(at, |host, now| {
                shortage.into_iter().for_each(|waited| host.on_cpu_pressure(now.tick, waited));
                host.update_stretch(now);
            });
        }
    }

    /// Ends the warm-up and starts measuring.
    pub(crate) fn begin_to_measure(&mut self) {
        self.plan.meter.since = Some((self.queue.now_us(), self.checks.blocks()));
        self.plan.meter.latencies_us = Histogram::new_with_bounds(1, MAX_LATENCY_US, 3).ok();
        self.plan.meter.work = Work::default();
        self.net.machines.used();
    }

    /// Ends the measurement and computes the prediction.
    pub(crate) fn finish_prediction(&mut self) -> Option<Prediction> {
        let cores = self.scenario.prospect()?.hardware.cores.max(1);
        let (since_us, blocks) = self.plan.meter.since?;
        let us = self.queue.now_us().saturating_sub(since_us).max(1);
        let latencies = self.plan.meter.latencies_us.take()?;
        let millis =
            |quantile| Duration::from_micros(latencies.value_at_quantile(quantile)).as_secs_f64() * 1e3;
        let per_second = |count: u64| count.saturating_mul(1_000_000) / us;
        let (used, work) = (self.net.machines.used(), *self.plan.meter.measured.insert(self.plan.meter.work));
        let most = |of: fn(&Usage) -> u64| used.iter().map(of).max().unwrap_or(0);
        let sum = |of: fn(&Usage) -> u64| used.iter().map(of).sum::<u64>();
        let (sent, processor) = (sum(|used| used.sent), sum(|used| used.cpu_ns));
        Some(Prediction {
            tx_per_s: per_second(work.transactions),
            p50_ms: millis(0.5),
            p99_ms: millis(0.99),
            blocks_per_s: per_second(self.checks.blocks().saturating_sub(blocks)),
            processor_percent: (most(|used| used.cpu_ns) / (10 * us * cores)).min(100),
            processor_us_per_tx: processor / 1_000 / work.transactions.max(1),
            sent_kb_per_s: per_second(sent) / 1_000 / (used.len() as u64).max(1),
            most_sent_kb_per_s: per_second(most(|used| used.sent)) / 1_000,
        })
    }
}
