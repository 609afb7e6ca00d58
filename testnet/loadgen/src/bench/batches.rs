//! The benchmark's batched load, which submits batches and tracks their commits.

use super::fates::{Answer, Fates};
use super::stalls::Stalls;
use super::submission::{Following, submit};
use super::{BenchError, BenchNode, process};
use crate::latency::{histogram, micros};
use crate::load::{Pace, Prepared};
use crate::open_loop::Submitter;
use hdrhistogram::Histogram;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::time::timeout_at;
use witan_checks::failover::Failover;
use witan_rpc::Client;
use witan_types::TxId;

/// The time allowed for in-flight transactions to commit after the window.
pub(super) const DRAIN: Duration = Duration::from_secs(15);
/// The further time allowed before the nodes are asked about lost transactions.
const SETTLE: Duration = Duration::from_secs(45);

/// An event from a submission or subscription task.
pub(super) enum Event {
    /// These transactions were seen to commit.
    Committed { ids: Vec<TxId>, seen: Instant },
    /// These transactions were answered, or sent again.
    Answers(Vec<(TxId, Answer)>),
    /// A node applied backpressure to part of a batch, which will be retried.
    Full,
    /// `refused` transactions of a batch failed and will not be retried.
    Failed { batch: usize, refused: usize, why: String },
}

/// The state of one submission.
#[derive(Clone, Copy, Default)]
pub(super) struct Batch {
    /// The submission time or, in an open loop, the scheduled time.
    pub(super) since: Option<Instant>,
    /// The number of transactions that have neither committed nor failed.
    pub(super) open: usize,
}

/// The cumulative CPU time of the nodes and the client at one instant.
#[derive(Clone)]
pub(super) struct Usage {
    pub(super) at: Instant,
    pub(super) nodes: Duration,
    /// The running nodes' time, by thread.
    pub(super) threads: process::ThreadTimes,
    pub(super) client: Duration,
}

/// The state of a run.
pub(super) struct Driver<'a> {
    /// The running nodes.
    pub(super) nodes: &'a [BenchNode],
    clients: Vec<Client>,
    events: UnboundedSender<Event>,
    inbox: UnboundedReceiver<Event>,
    load: Vec<Prepared>,
    batch: usize,
    /// The batch and the latest answer of each transaction that has not committed.
    uncommitted: HashMap<TxId, (usize, Answer)>,
    /// Ends the retries of all submissions.
    stopped: Arc<AtomicBool>,
    pub(super) batches: Vec<Batch>,
    pub(super) next: usize,
    pub(super) in_flight: usize,
    pace: Pace,
    pub(super) latencies_us: Histogram<u64>,
    /// The first batch after the warm-up. Earlier latencies are not recorded.
    pub(super) counted_from: usize,
    /// The number of transactions committed so far.
    pub(super) commits: u64,
    pub(super) stalls: Stalls,
    /// The CPU time used by nodes that were killed.
    used_by_killed: Duration,
    pub(super) mempool_full: u64,
    pub(super) failed: u64,
    pub(super) last_failure: String,
}

impl<'a> Driver<'a> {
    pub(super) fn new(
        nodes: &'a [BenchNode],
        clients: Vec<Client>,
        (load, batch): (Vec<Prepared>, usize),
        pace: Pace,
    ) -> Driver<'a> {
        let batch = batch.max(1);
        let (events, inbox) = unbounded_channel();
        Driver {
            events,
            inbox,
            nodes,
            clients,
            batches: load.chunks(batch).map(|part| Batch { since: None, open: part.len() }).collect(),
            stopped: Arc::default(),
            uncommitted: load
                .iter()
                .enumerate()
                .map(|(index, one)| (one.id, (index / batch, Answer::Awaited)))
                .collect(),
            load,
            batch,
            next: 0,
            in_flight: 0,
            pace,
            latencies_us: histogram(),
            counted_from: 0,
            commits: 0,
            stalls: Stalls::new(),
            used_by_killed: Duration::ZERO,
            mempool_full: 0,
            failed: 0,
            last_failure: "none".into(),
        }
    }

    /// Subscribes to the first node's blocks, which report the commits.
    pub(super) async fn follow_blocks(&self) -> Result<Following, BenchError> {
        Ok(Following::start(&self.nodes.first().ok_or(BenchError::NoNodes)?.rpc, &self.events).await?)
    }

    /// Runs the closed loop: keeps batches in flight until `end` or until the last batch has been submitted.
    pub(super) async fn load_until(&mut self, end: Instant) {
        while Instant::now() < end && self.next_unsent().is_some() {
            while self.in_flight < self.pace.limit() && self.next_unsent().is_some() {
                self.send_next(Instant::now()).await;
            }
            timeout_at(end.into(), self.receive()).await.ok();
        }
    }

    /// Waits up to `DRAIN` for the batches in flight.
    pub(super) async fn drain(&mut self) {
        let end = Instant::now() + DRAIN;
        while self.in_flight > 0 && Instant::now() < end {
            timeout_at(end.into(), self.receive()).await.ok();
        }
    }

    /// Stops retrying, lets the nodes work off their backlog, and finds out what became of the open transactions.
    pub(super) async fn settle(mut self) -> Fates {
        self.stopped.store(true, Ordering::Relaxed);
        self.uncommitted.retain(|_, (number, answer)| {
            let batch = self.batches.get(*number);
            *answer != Answer::Failed && batch.is_some_and(|batch| batch.since.is_some() && batch.open > 0)
        });
        let (before, end) = (self.commits, Instant::now() + SETTLE);
        let may_commit = |(_, answer): &(usize, Answer)| matches!(answer, Answer::Awaited | Answer::Accepted);
        while Instant::now() < end && (!self.inbox.is_empty() || self.uncommitted.values().any(may_commit)) {
            timeout_at(end.into(), self.receive()).await.ok();
        }
        let open = self.uncommitted.into_iter().map(|(id, (_, answer))| (id, answer)).collect();
        let mut fates = Fates::ask(&self.clients, open).await;
        fates.committed_late += self.commits - before;
        fates
    }

    /// Sends a batch to a node chosen round-robin, with the others as fallbacks.
    fn send(&self, number: usize) {
        let batch = self.load.chunks(self.batch).nth(number).unwrap_or_default();
        let nodes = Failover::new(self.clients.clone(), number);
        tokio::spawn(submit(nodes, number, batch.to_vec(), self.events.clone(), Arc::clone(&self.stopped)));
    }

    /// Kills all but the first `live` nodes and resubmits their uncommitted batches to the rest. A
    /// real client would do the same, since an accepted transaction is not durable until it
    /// commits.
    pub(super) fn kill_all_but(&mut self, live: usize) -> Result<(), BenchError> {
        let (all, killed) = (self.nodes.len(), self.nodes.get(live..).unwrap_or_default());
        for node in killed {
            self.used_by_killed += process::cpu_time(node.pid).map_err(|why| process_error(node, why))?;
            let pid =
                i32::try_from(node.pid).map_err(|error| process_error(node, std::io::Error::other(error)))?;
            kill(Pid::from_raw(pid), Signal::SIGKILL).map_err(|why| process_error(node, why.into()))?;
        }
        self.nodes = self.nodes.get(..live).unwrap_or_default();
        self.clients.truncate(live);
        let open = |(number, batch): (usize, &Batch)| {
            (number % all >= live && batch.since.is_some() && batch.open > 0).then_some(number)
        };
        self.batches.iter().enumerate().filter_map(open).for_each(|number| self.send(number));
        Ok(())
    }

    pub(super) fn handle(&mut self, event: Event) {
        match event {
            Event::Committed { ids, seen } => {
                let before = self.commits;
                ids.iter().for_each(|id| self.committed(id, seen));
                if self.commits > before {
                    self.stalls.committed(seen, self.in_flight > 0);
                }
            }
            Event::Answers(answers) => {
                for (id, answer) in answers {
                    // A node may still hold what another refuses after a kill.
                    if let Some((_, latest)) = self.uncommitted.get_mut(&id)
                        && (*latest != Answer::Accepted || answer == Answer::Failed)
                    {
                        *latest = answer;
                    }
                }
            }
            Event::Full => {
                self.mempool_full += 1;
                self.pace.refused();
            }
            Event::Failed { batch, refused, why } => {
                self.failed += 1;
                self.last_failure = why;
                self.close(batch, refused);
            }
        }
    }

    fn committed(&mut self, id: &TxId, seen: Instant) {
        let Some((number, _)) = self.uncommitted.remove(id) else {
            return;
        };
        let Some(since) = self.batches.get(number).and_then(|batch| batch.since) else {
            return;
        };
        self.commits += 1;
        let after = seen.saturating_duration_since(since);
        self.took(number, after, 1);
        self.close(number, 1);
        // Sample at half the batch, because the target is a median. The last commit would reflect
        // the slowest shard.
        if self.batches.get(number).is_some_and(|batch| batch.open == self.batch / 2) {
            self.pace.committed(after);
        }
    }

    fn took(&mut self, number: usize, after: Duration, count: u64) {
        if number >= self.counted_from {
            self.latencies_us.saturating_record_n(micros(after), count);
        }
    }

    /// Marks `count` transactions of a batch as finished.
    fn close(&mut self, number: usize, count: usize) {
        let Some(batch) = self.batches.get_mut(number) else { return };
        let was_open = batch.open > 0;
        batch.open = batch.open.saturating_sub(count);
        let closed = was_open && batch.open == 0;
        self.in_flight -= usize::from(closed && self.in_flight > 0);
    }

    /// Records each uncommitted transaction's latency as the time elapsed so far.
    pub(super) fn count_lost(&mut self) {
        let now = Instant::now();
        let after = |batch: &Batch| Some(now.saturating_duration_since(batch.since?));
        let open = self.batches.iter().enumerate().filter(|(_, batch)| batch.open > 0);
        let lost = open.filter_map(|(number, batch)| Some((number, after(batch)?, batch.open as u64)));
        let lost: Vec<_> = lost.collect();
        lost.into_iter().for_each(|(number, after, open)| self.took(number, after, open));
    }

    /// Returns the number of submitted transactions that have neither committed nor failed.
    pub(super) fn open_transactions(&self) -> u64 {
        self.batches.iter().filter(|batch| batch.since.is_some()).map(|batch| batch.open as u64).sum()
    }

    pub(super) fn usage(&self) -> Result<Usage, BenchError> {
        let usage = usage(self.nodes)?;
        Ok(Usage { nodes: usage.nodes + self.used_by_killed, ..usage })
    }
}

impl Submitter for Driver<'_> {
    fn next_unsent(&self) -> Option<u64> {
        (self.next < self.batches.len()).then(|| (self.next * self.batch) as u64)
    }

    async fn send_next(&mut self, due: Instant) {
        let Some(batch) = self.batches.get_mut(self.next) else { return };
        batch.since = Some(due);
        self.send(self.next);
        self.next += 1;
        self.in_flight += 1;
        self.stalls.due(due);
    }

    async fn receive(&mut self) {
        if let Some(event) = self.inbox.recv().await {
            self.handle(event);
        }
    }
}

/// Returns the CPU time used by these nodes and by this process.
pub(super) fn usage(nodes: &[BenchNode]) -> Result<Usage, BenchError> {
    let (mut sum, mut threads) = (Duration::ZERO, BTreeMap::new());
    for node in nodes {
        process::add_thread_times(node.pid, &mut threads);
        sum += process::cpu_time(node.pid).map_err(|why| process_error(node, why))?;
    }
    let client = process::cpu_time(std::process::id()).unwrap_or_default();
    Ok(Usage { at: Instant::now(), nodes: sum, threads, client })
}

/// Returns each node's peak resident set size.
pub(super) fn resident_bytes(nodes: &[BenchNode]) -> Result<Vec<u64>, BenchError> {
    let bytes =
        |node: &BenchNode| process::peak_resident_bytes(node.pid).map_err(|why| process_error(node, why));
    nodes.iter().map(bytes).collect()
}

fn process_error(node: &BenchNode, why: std::io::Error) -> BenchError {
    BenchError::Process { node: node.name.clone(), why }
}

#[cfg(test)]
mod tests;
