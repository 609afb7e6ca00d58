//! Contention: a few accounts that many clients transfer between and read strictly.

use super::window::observe;
use super::{BenchError, BenchNode};
use crate::latency::{histogram, micros};
use futures::future::try_join_all;
use rand::rngs::StdRng;
use rand::seq::SliceRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use serde::Serialize;
use std::fmt;
use std::ops::Range;
use std::time::{Duration, Instant};
use witan_rpc::{Client, ClientError, RpcError, ValueView, Writer};
use witan_types::{Account, EngineKind, GroupId, Key, Op, SecretKey};

/// The share of operations that are transfers. The others read all balances strictly.
const TRANSFER_SHARE: f64 = 0.7;

/// The parameters of [`run_hot_keys`].
#[derive(Clone, Debug)]
pub struct HotKeysPlan {
    /// The running validators.
    pub nodes: Vec<BenchNode>,
    /// Two or more funded accounts.
    pub accounts: Vec<SecretKey>,
    /// The number of clients, each with one operation in flight.
    pub clients: usize,
    /// The unmeasured time before the window.
    pub warm_up: Duration,
    /// The length of the measurement window.
    pub window: Duration,
    /// The seed of the clients' choices.
    pub seed: u64,
}

/// The operations that ended within the window.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct HotKeysReport {
    /// The engine of the shards.
    pub engine: EngineKind,
    /// The number of shards.
    pub shards: usize,
    /// Committed transfers.
    pub transfers: u64,
    /// Answered strict reads.
    pub reads: u64,
    /// Operations that were given up because of conflicts or a deadline.
    pub aborted: u64,
    /// Transfers and reads per second.
    pub ops_per_s: f64,
    /// Their median latency.
    pub p50_ms: f64,
    /// Their 99th percentile latency.
    pub p99_ms: f64,
    /// The mean number of cores that the nodes kept busy.
    pub busy_cores: f64,
    /// The blocks of all groups.
    pub blocks: u64,
    /// The answered strict reads that took a transaction instead of a poll.
    pub fallbacks: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Ended {
    Transfer,
    Read { fell_back: bool },
    Aborted,
}

/// Runs the load. Each transfer also adds to a counter of its sender and one of its recipient.
///
/// # Errors
/// If an operation fails for another reason than contention, or a read sees a wrong total.
#[expect(clippy::cast_precision_loss, reason = "precision loss is harmless in a report")]
pub async fn run_hot_keys(plan: &HotKeysPlan) -> Result<HotKeysReport, BenchError> {
    let first = Client::new(&plan.nodes.first().ok_or(BenchError::NoNodes)?.rpc)?;
    let (genesis, total) = (first.genesis().await?.genesis, plan.total(&first).await?.0);
    let begin = Instant::now() + plan.warm_up;
    let window = begin..begin + plan.window;
    let clients = (0..).zip(plan.nodes.iter().cycle()).take(plan.clients);
    let clients = try_join_all(clients.map(|(number, node)| plan.run_client(number, node, total, &window)));
    let (operations, work) = futures::try_join!(clients, observe(&plan.nodes, &window))?;
    let (operations, mut latencies_us) = (operations.concat(), histogram());
    for (_, latency) in operations.iter().filter(|(ended, _)| *ended != Ended::Aborted) {
        latencies_us.saturating_record(micros(*latency));
    }
    let count = |kind| operations.iter().filter(|(ended, _)| *ended == kind).count() as u64;
    let fallbacks = count(Ended::Read { fell_back: true });
    Ok(HotKeysReport {
        engine: genesis.engine(GroupId(1)).ok_or(BenchError::NoGroups)?,
        shards: genesis.user_groups().count(),
        transfers: count(Ended::Transfer),
        reads: count(Ended::Read { fell_back: false }) + fallbacks,
        aborted: count(Ended::Aborted),
        ops_per_s: latencies_us.len() as f64 / plan.window.as_secs_f64(),
        p50_ms: latencies_us.value_at_quantile(0.5) as f64 / 1e3,
        p99_ms: latencies_us.value_at_quantile(0.99) as f64 / 1e3,
        busy_cores: work.cpu_time.div_duration_f64(plan.window),
        blocks: work.blocks,
        fallbacks,
    })
}

impl HotKeysPlan {
    /// Returns the sum of the balances, and whether the read took a transaction.
    async fn total(&self, node: &Client) -> Result<(u128, bool), ClientError> {
        let keys: Vec<Vec<u8>> =
            self.accounts.iter().map(|key| Key::balance_of(&Account(key.public())).0).collect();
        let read = node.strict_states(&keys).await?;
        let balance = |value| if let Some(ValueView::Balance(balance)) = value { balance } else { 0 };
        Ok((read.items.into_iter().map(|item| balance(item.value)).sum(), read.heights.is_empty()))
    }

    async fn run_client(
        &self,
        number: u64,
        node: &BenchNode,
        total: u128,
        window: &Range<Instant>,
    ) -> Result<Vec<(Ended, Duration)>, BenchError> {
        let (node, mut accounts, mut operations) = (Client::new(&node.rpc)?, Vec::new(), Vec::new());
        for key in &self.accounts {
            accounts.push((Account(key.public()), Writer::connect(vec![node.clone()], key.clone()).await?));
        }
        let mut random = StdRng::seed_from_u64(self.seed.rotate_left(32) ^ number);
        while Instant::now() < window.end {
            accounts.shuffle(&mut random);
            let started = Instant::now();
            let ended = match accounts.as_slice() {
                [(from, writer), (to, _), ..] if random.random_bool(TRANSFER_SHARE) => {
                    transfer(writer, *from, *to).await?
                }
                _ => match self.total(&node).await {
                    Ok((sum, fell_back)) if sum == total => Ended::Read { fell_back },
                    Ok((sum, _)) => {
                        let why = format!("the balances sum to {sum}, and not to {total}");
                        return Err(BenchError::Calls { method: "state_getMany", why });
                    }
                    Err(ClientError::Rpc(RpcError::ReadAborted { .. })) => Ended::Aborted,
                    Err(error) => return Err(error.into()),
                },
            };
            operations.extend(window.contains(&Instant::now()).then(|| (ended, started.elapsed())));
        }
        Ok(operations)
    }
}

async fn transfer(writer: &Writer, from: Account, to: Account) -> Result<Ended, BenchError> {
    let count = |key: String| Op::Add { key: Key(key.into_bytes()), delta: 1 };
    let ops =
        vec![Op::Transfer { to, amount: 1 }, count(format!("sent/{from}")), count(format!("received/{to}"))];
    match writer.send(Vec::new(), ops).await {
        Ok(_) => Ok(Ended::Transfer),
        Err(error) if error.is_conflict() => Ok(Ended::Aborted),
        Err(error) => Err(BenchError::Calls { method: "tx_submit", why: error.to_string() }),
    }
}

impl fmt::Display for HotKeysReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let HotKeysReport {
            engine,
            shards,
            transfers,
            reads,
            aborted,
            ops_per_s,
            p50_ms,
            p99_ms,
            busy_cores,
            blocks,
            fallbacks,
        } = self;
        writeln!(
            f,
            "{} with {shards} shard{}, hot keys",
            engine.label(),
            if *shards == 1 { "" } else { "s" }
        )?;
        writeln!(
            f,
            "  throughput  {ops_per_s:>7.0} ops/s  ({transfers} transfers, {reads} strict reads, {aborted} aborted)"
        )?;
        writeln!(f, "  latency     {p50_ms:>7.1} ms p50, {p99_ms:.1} ms p99")?;
        writeln!(f, "  blocks      {blocks:>7}  ({fallbacks} strict reads took a transaction)")?;
        write!(f, "  CPU         {busy_cores:>7.2} cores over all nodes")
    }
}
