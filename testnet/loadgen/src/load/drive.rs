//! The open-loop load driver.
//!
//! Each transaction is sent at its scheduled time, regardless of earlier responses, and its latency
//! is measured from that time. A stall therefore shows in the latency of every transaction that it
//! delays (no coordinated omission).

use super::outcome::Outcomes;
use super::report::LoadReport;
use super::series::Series;
use super::{GroupKeys, Layout, LoadError, LoadPlan, Prepared, Schedule, found, presign};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::sync::mpsc::{Receiver, UnboundedReceiver, UnboundedSender, channel, unbounded_channel};
use tokio::time::{Instant, MissedTickBehavior, interval, sleep_until};
use witan_checks::check::acknowledged::Acknowledged;
use witan_checks::unix_ms;
use witan_checks::workload::{Fate, Journey, Patience, see_bytes_through};
use witan_rpc::{ClientOptions, Subscriber, TransactionState, TrustRoots};
use witan_types::{ChainId, Genesis};

/// The maximum number of transactions in one run.
pub const MAX_TRANSACTIONS: u64 = 2_000_000;
/// The maximum rate, in transactions per second.
pub const MAX_RATE: u64 = 100_000;
/// The maximum number of connections.
pub const MAX_CLIENTS: usize = 256;
/// The concurrent calls allowed per connection, below a node's per-connection limit.
const CALLS_OF_CLIENT: usize = 200;
/// The maximum transaction lifetime.
const LIFETIME: Duration = Duration::from_secs(30);
/// The time that a client keeps retrying after its transaction expires.
const GRACE: Duration = Duration::from_secs(5);
/// The span of the schedule that is signed at a time.
const SLICE: Duration = Duration::from_secs(1);
/// The number of slices signed in advance.
const SLICES_AHEAD: usize = 2;
/// The interval between progress reports.
const TELL_EVERY: Duration = Duration::from_millis(200);
/// The delay before the schedule starts, which gives the first slices time to be signed.
const LEAD: Duration = Duration::from_millis(500);

/// A target node of the load.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LoadNode {
    /// The node's name.
    pub name: String,
    /// The node's RPC URL.
    pub rpc: String,
}

/// The parameters of a load run.
#[derive(Clone, Debug)]
pub struct DrivePlan {
    /// The target nodes, used round-robin.
    pub nodes: Vec<LoadNode>,
    /// The bearer token, if the nodes require one.
    pub token: Option<String>,
    /// The offered rate, in transactions per second.
    pub per_second: u64,
    /// The number of connections.
    pub clients: usize,
    /// The percentage of transactions that span two shards.
    pub across: u32,
    /// The size of each signed transaction.
    pub bytes: usize,
    /// The duration of the load.
    pub window: Duration,
    /// The seed that determines the generated transactions.
    pub seed: u64,
}

/// The progress of a load run.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Progress {
    /// The time since the schedule started.
    pub elapsed: Duration,
    /// The number of transactions scheduled so far.
    pub due: u64,
    /// The number of finished submissions, whatever their outcome.
    pub ended: u64,
    /// The number of committed transactions.
    pub committed: u64,
    /// The number of transactions in flight.
    pub in_flight: u64,
    /// The recent commit rate, in transactions per second.
    pub per_second: f64,
    /// The progress of verification after the load, as (verified, acknowledged).
    pub verified: Option<(u64, u64)>,
    /// The number of acknowledged transactions that no node confirms.
    pub lost: u64,
}

/// The result of a load run.
#[derive(Clone, Debug)]
pub struct Driven {
    /// The run's report.
    pub report: LoadReport,
    /// The transactions acknowledged as committed.
    pub acknowledged: Vec<Acknowledged>,
}

/// A finished submission, with its scheduled and completion times.
struct Ended {
    due: Duration,
    at: Duration,
    journey: Journey,
}

/// Runs a load, then verifies that every acknowledged transaction is still committed.
///
/// # Errors
/// Fails if no node is reachable, or the plan has no transactions or more than
/// [`MAX_TRANSACTIONS`].
pub async fn drive(
    plan: &DrivePlan,
    genesis: &Genesis,
    tell: &mut dyn FnMut(&Progress),
) -> Result<Driven, LoadError> {
    drive_with_roots(plan, None, genesis, tell).await
}

/// Runs [`drive`] with the certificates that wss trusts; `None` means the system's.
///
/// # Errors
/// As [`drive`].
pub async fn drive_with_roots(
    plan: &DrivePlan,
    roots: Option<TrustRoots>,
    genesis: &Genesis,
    tell: &mut dyn FnMut(&Progress),
) -> Result<Driven, LoadError> {
    let schedule = Schedule::per_second(plan.per_second);
    let count = schedule.count(plan.window);
    if count == 0 || count > MAX_TRANSACTIONS {
        return Err(LoadError::Count { count, most: MAX_TRANSACTIONS });
    }
    let (clients, reached) = connect(plan, roots).await?;
    let clients: Arc<[Subscriber]> = clients.into();
    let lifetime = LIFETIME.min(Duration::from_millis(genesis.parameters.max_tx_lifetime_ms / 2));
    let start = Instant::now() + LEAD;
    let signing = Signing {
        chain: genesis.chain(),
        seed: plan.seed,
        bytes: plan.bytes,
        layout: Layout::Spread(Arc::new(GroupKeys::new(genesis)), plan.across),
        schedule,
        count,
        // The lifetime is at most half the limit, because block time may differ slightly from this
        // clock.
        starts_at_ms: unix_ms().saturating_add(millis(LEAD + lifetime)),
    };
    let signed = signing.begin();
    let run = Run {
        clients: Arc::clone(&clients),
        schedule,
        start,
        patience: lifetime + GRACE,
        places: Arc::new(Semaphore::new(CALLS_OF_CLIENT.saturating_mul(clients.len()))),
        collected: Collected::new(plan.window),
    };
    let mut collected = run.run(signed, count, tell).await;
    let acknowledged = std::mem::take(&mut collected.acknowledged);
    let mut progress = collected.progress;
    let mut show = |verified, lost| {
        (progress.verified, progress.lost) = (Some((verified, acknowledged.len() as u64)), lost);
        tell(&progress);
    };
    let missing = found::look_again(&clients, reached, &acknowledged, found::LOOK_AGAIN, &mut show).await;
    let acknowledged = acknowledged.into_iter().map(|(entry, _)| entry).collect();
    let report = LoadReport::new(plan, genesis, count, collected.outcomes, collected.series, missing);
    Ok(Driven { report, acknowledged })
}

/// Opens the connections round-robin over the reachable nodes, and returns them with the number of
/// nodes used. At least one node must be reachable.
async fn connect(plan: &DrivePlan, roots: Option<TrustRoots>) -> Result<(Vec<Subscriber>, usize), LoadError> {
    let options = ClientOptions::default().token(plan.token.as_deref()).roots(roots);
    let (mut reached, mut last) = (Vec::new(), None);
    for node in &plan.nodes {
        match Subscriber::connect_with_options(&node.rpc, &options).await {
            Ok(_) => reached.push(node),
            Err(error) => last = Some(error),
        }
    }
    let mut clients = Vec::new();
    for node in reached.iter().cycle().take(plan.clients.clamp(1, MAX_CLIENTS)) {
        clients.push(Subscriber::connect_with_options(&node.rpc, &options).await?);
    }
    match (clients.is_empty(), last) {
        (false, _) => {
            let nodes = reached.len().min(clients.len());
            Ok((clients, nodes))
        }
        (true, Some(error)) => Err(error.into()),
        (true, None) => Err(LoadError::NoNodes),
    }
}

fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

/// A background signer that stays slightly ahead of the schedule.
struct Signing {
    chain: ChainId,
    seed: u64,
    bytes: usize,
    layout: Layout,
    schedule: Schedule,
    count: u64,
    /// The expiry of the first transaction, in Unix milliseconds.
    starts_at_ms: u64,
}

impl Signing {
    fn begin(self) -> Receiver<Vec<Prepared>> {
        let (parts, signed) = channel(SLICES_AHEAD);
        tokio::task::spawn_blocking(move || {
            let mut first = 0;
            let slice = self.schedule.count(SLICE).max(1);
            while first < self.count {
                let count = slice.min(self.count - first);
                let due_ms = millis(self.schedule.due(first));
                let part = presign(&LoadPlan {
                    chain: self.chain,
                    seed: self.seed,
                    first,
                    count: usize::try_from(count).unwrap_or(0),
                    bytes: self.bytes,
                    expires_at_ms: self.starts_at_ms.saturating_add(due_ms),
                    layout: self.layout.clone(),
                });
                if parts.blocking_send(part).is_err() {
                    break;
                }
                first += count;
            }
        });
        signed
    }
}

/// The results collected so far.
struct Collected {
    outcomes: Outcomes,
    series: Series,
    acknowledged: Vec<(Acknowledged, usize)>,
    progress: Progress,
    /// The time and commit count at the last update of the recent rate.
    lately: (Duration, u64),
}

impl Collected {
    fn new(window: Duration) -> Collected {
        Collected {
            outcomes: Outcomes::new(),
            series: Series::new(window),
            acknowledged: Vec::new(),
            progress: Progress::default(),
            lately: (Duration::ZERO, 0),
        }
    }

    fn ended(&mut self, ended: Ended) {
        let Ended { due, at, journey } = ended;
        let latency = at.saturating_sub(due);
        self.progress.ended += 1;
        if let Fate::Ended(status) = &journey.fate
            && status.status == TransactionState::Committed
        {
            self.progress.committed += 1;
            self.series.committed(due, at, latency);
            if let (Some(group), Some(height)) = (status.group, status.height) {
                self.acknowledged.push((Acknowledged { id: status.tx_id, group, height }, journey.told_by));
            }
        }
        self.outcomes.add(&journey, latency);
    }

    fn look(&mut self, elapsed: Duration) -> &Progress {
        let (since, before) = self.lately;
        let seconds = elapsed.saturating_sub(since).as_secs_f64();
        if seconds >= 1.0 {
            #[expect(clippy::cast_precision_loss, reason = "a rate for people")]
            let rate = self.progress.committed.saturating_sub(before) as f64 / seconds;
            self.progress.per_second = rate;
            self.lately = (elapsed, self.progress.committed);
        }
        self.progress.elapsed = elapsed;
        self.progress.in_flight = self.progress.due.saturating_sub(self.progress.ended);
        &self.progress
    }
}

/// The state of a running load.
struct Run {
    clients: Arc<[Subscriber]>,
    schedule: Schedule,
    start: Instant,
    patience: Duration,
    /// The permits that limit concurrent calls.
    places: Arc<Semaphore>,
    collected: Collected,
}

impl Run {
    async fn run(
        mut self,
        mut signed: Receiver<Vec<Prepared>>,
        count: u64,
        tell: &mut dyn FnMut(&Progress),
    ) -> Collected {
        let (ends, mut ended) = unbounded_channel();
        let mut number = 0;
        let mut ticks = interval(TELL_EVERY);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
        let mut part = Vec::new().into_iter();
        while number < count {
            let Some(next) = part.next() else {
                match signed.recv().await {
                    Some(more) => part = more.into_iter(),
                    None => break,
                }
                continue;
            };
            let due = self.schedule.due(number);
            self.wait_until(due, &mut ended, &mut ticks, tell).await;
            self.send(number, due, next, ends.clone());
            self.collected.series.due(due);
            number += 1;
            self.collected.progress.due = number;
        }
        drop(ends);
        while let Some(end) = self.next_end(&mut ended, &mut ticks, tell).await {
            self.collected.ended(end);
        }
        tell(self.collected.look(self.start.elapsed()));
        self.collected
    }

    /// Collects results and reports progress until the next transaction is due.
    async fn wait_until(
        &mut self,
        due: Duration,
        ended: &mut UnboundedReceiver<Ended>,
        ticks: &mut tokio::time::Interval,
        tell: &mut dyn FnMut(&Progress),
    ) {
        loop {
            tokio::select! {
                biased;
                () = sleep_until(self.start + due) => return,
                _ = ticks.tick() => tell(self.collected.look(self.start.elapsed())),
                Some(end) = ended.recv() => self.collected.ended(end),
            }
        }
    }

    /// Waits for the next result after all transactions have been sent.
    async fn next_end(
        &mut self,
        ended: &mut UnboundedReceiver<Ended>,
        ticks: &mut tokio::time::Interval,
        tell: &mut dyn FnMut(&Progress),
    ) -> Option<Ended> {
        loop {
            tokio::select! {
                end = ended.recv() => return end,
                _ = ticks.tick() => tell(self.collected.look(self.start.elapsed())),
            }
        }
    }

    fn send(&self, number: u64, due: Duration, next: Prepared, ends: UnboundedSender<Ended>) {
        let (clients, places) = (Arc::clone(&self.clients), Arc::clone(&self.places));
        let (start, patience) = (self.start, self.patience);
        tokio::spawn(async move {
            // The semaphore is never closed. Time spent waiting for a permit counts as latency.
            let _place = places.acquire().await;
            let first = usize::try_from(number % clients.len().max(1) as u64).unwrap_or(0);
            let patience = Patience { first, until: start + due + patience };
            let journey = see_bytes_through(&clients, next.id, &next.bytes, patience).await;
            // The receiver is gone only if the run was aborted.
            ends.send(Ended { due, at: start.elapsed(), journey }).ok();
        });
    }
}
