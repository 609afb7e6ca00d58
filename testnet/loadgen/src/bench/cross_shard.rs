//! The sharding benchmark: the latency of single-shard and cross-shard transactions, and CPU time
//! per transaction for a given shard count and cross-shard percentage.

use super::batches::usage;
use super::submission::backpressure_delay;
use super::{BATCH, BenchError, BenchNode};
use crate::load::GroupKeys;
use serde::Serialize;
use std::fmt;
use std::time::{Duration, Instant};
use tokio::time::sleep;
use witan_checks::unix_ms;
use witan_rpc::{At, Client, Order, TransactionDetail, TransactionState, Wait};
use witan_types::{
    Account, ChainId, Check, EngineKind, Genesis, GroupId, Key, Op, SecretKey, SignedTransaction,
    Transaction, Wire as _, sha256,
};

/// The number of signing accounts.
const SIGNERS: u64 = 50;
/// The size of each value.
const VALUE_BYTES: usize = 64;
/// The mempool backlog above which a client pauses.
const MAX_WAITING: usize = 2_000;
/// The time allowed for the load to drain.
const DRAIN: Duration = Duration::from_secs(60);
/// The timeout of one latency sample.
const SAMPLE_TIMEOUT: Duration = Duration::from_secs(20);
/// The block interval above which the group is assumed to have been idle, in milliseconds.
const IDLE_MS: u64 = 150;

/// The parameters of the sharding benchmark.
#[derive(Clone, Debug)]
pub struct AcrossPlan {
    /// The running validators.
    pub nodes: Vec<BenchNode>,
    /// The percentage of transactions that span two shards.
    pub share: u32,
    /// The number of transactions to submit.
    pub transactions: usize,
    /// The number of clients, assigned to nodes round-robin, each with one request in flight.
    pub clients: usize,
    /// The number of sequential latency samples per kind of transaction; 0 skips them.
    pub samples: usize,
    /// The seed that determines the generated transactions.
    pub seed: u64,
}

/// Latency percentiles, in milliseconds.
#[derive(Clone, Copy, PartialEq, Debug, Default, Serialize)]
pub struct Times {
    /// The median.
    pub p50_ms: f64,
    /// The 99th percentile.
    pub p99_ms: f64,
}

/// The latencies of transactions submitted one at a time.
#[derive(Clone, Copy, PartialEq, Debug, Serialize)]
pub struct Latencies {
    /// The median block interval of a busy group.
    pub block_ms: f64,
    /// Single-shard latency until `committed`.
    pub single: Times,
    /// Cross-shard latency until `committed`, when the coordinator has decided.
    pub acknowledged: Times,
    /// Cross-shard latency until `applied`, when the writes are visible on both shards.
    pub applied: Times,
}

/// The results of the sharding benchmark.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct AcrossReport {
    /// The consensus engine of every group.
    pub engine: EngineKind,
    /// The number of shards.
    pub shards: usize,
    /// The number of validators, each a member of every group.
    pub nodes: usize,
    /// The percentage of transactions that span two shards.
    pub share: u32,
    /// The number of committed transactions.
    pub committed: usize,
    /// The number of transactions with any other outcome.
    pub other: usize,
    /// Transactions per second, with all nodes and the client sharing one machine.
    pub tx_per_s: f64,
    /// CPU time per transaction per node, in microseconds.
    pub cpu_us_per_tx_per_node: f64,
    /// The sequential latencies, if sampled.
    pub latencies: Option<Latencies>,
    /// Whether the transactions selected three-phase commit.
    pub three_phase: bool,
}

/// Runs the sharding benchmark on a running network.
///
/// # Errors
/// Fails if a node has exited, an RPC call fails, or the load does not drain in time.
pub async fn run_across(plan: &AcrossPlan) -> Result<AcrossReport, BenchError> {
    run_across_under(plan, false).await
}

/// Runs [`run_across`] under three-phase commit, or else under two-phase commit.
///
/// # Errors
/// As [`run_across`].
pub async fn run_across_under(plan: &AcrossPlan, three_phase: bool) -> Result<AcrossReport, BenchError> {
    let clients: Vec<Client> =
        plan.nodes.iter().map(|node| Client::new(&node.rpc)).collect::<Result<_, _>>()?;
    let first = clients.first().ok_or(BenchError::NoNodes)?;
    let genesis = first.genesis().await?;
    let load = Load::new(&genesis.genesis, genesis.chain, plan.seed, three_phase);
    let groups = load.keys.groups();
    let engine = genesis.genesis.engine(GroupId(1)).ok_or(BenchError::NoGroups)?;
    let latencies = if plan.samples > 0 && groups > 1 {
        Some(latencies(first, &load, plan.samples).await?)
    } else {
        None
    };
    let signed: Vec<SignedTransaction> =
        (0..plan.transactions as u64).map(|number| load.transaction(number, plan.share)).collect();
    let before = usage(&plan.nodes)?.nodes;
    let started = Instant::now();
    submit_all(&clients, plan.clients, &signed).await?;
    wait_until_drained(&clients, groups, DRAIN).await?;
    let (took, used) = (started.elapsed(), usage(&plan.nodes)?.nodes.saturating_sub(before));
    let committed = count_committed(first, &signed).await?;
    #[expect(clippy::cast_precision_loss, reason = "counts far below 2^52")]
    let (count, nodes) = (signed.len().max(1) as f64, plan.nodes.len().max(1) as f64);
    Ok(AcrossReport {
        engine,
        shards: groups,
        nodes: plan.nodes.len(),
        share: plan.share,
        committed,
        other: signed.len().saturating_sub(committed),
        tx_per_s: count / took.as_secs_f64(),
        cpu_us_per_tx_per_node: used.as_secs_f64() * 1e6 / count / nodes,
        latencies,
        three_phase,
    })
}

/// The transaction generator.
struct Load {
    chain: ChainId,
    seed: u64,
    signers: Vec<SecretKey>,
    keys: GroupKeys,
    three_phase: bool,
}

impl Load {
    fn new(genesis: &Genesis, chain: ChainId, seed: u64, three_phase: bool) -> Load {
        let signer = |number: u64| {
            SecretKey::from_seed(sha256(&[b"witan across", &seed.to_le_bytes(), &number.to_le_bytes()]).0)
        };
        Load {
            chain,
            seed,
            signers: (0..SIGNERS).map(signer).collect(),
            keys: GroupKeys::new(genesis),
            three_phase,
        }
    }

    /// Builds transaction `number` of a load in which `share` percent span two shards.
    fn transaction(&self, number: u64, share: u32) -> SignedTransaction {
        self.puts(number, &self.keys.groups_of(number, share))
    }

    /// Builds a transaction with one put in each of the shards with these indices.
    fn puts(&self, number: u64, groups: &[usize]) -> SignedTransaction {
        let filler = sha256(&[&number.to_le_bytes()]).0;
        let value: Vec<u8> = filler.iter().copied().cycle().take(VALUE_BYTES).collect();
        let put = |key: &Key| Op::Put { key: key.clone(), value: value.clone() };
        let index = usize::try_from(number % SIGNERS).unwrap_or(0);
        let signer = self.signers.get(index).cloned().unwrap_or_else(|| SecretKey::from_seed([0; 32]));
        let ops = groups.iter().filter_map(|group| self.keys.key(*group, number)).map(put).collect();
        let (chain, salt, expires_at_ms) = (self.chain, self.seed.wrapping_add(number), unix_ms() + 90_000);
        let checks = self.three_phase.then_some(Check::ThreePhase).into_iter().collect();
        Transaction { chain, signer: Account(signer.public()), salt, expires_at_ms, checks, ops }
            .sign(&signer)
    }
}

/// Measures latency one transaction at a time, alternating between the kinds.
async fn latencies(client: &Client, load: &Load, samples: usize) -> Result<Latencies, BenchError> {
    let mut times: [Vec<f64>; 3] = Default::default();
    let kinds = [(vec![0], Wait::Committed), (vec![0, 1], Wait::Committed), (vec![0, 1], Wait::Applied)];
    let from = client.block(GroupId(1), At::Latest, TransactionDetail::None).await?.height;
    for number in 0..samples as u64 {
        for (index, (groups, wait)) in kinds.iter().enumerate() {
            let salt = u64::MAX / 2 + number * 3 + index as u64;
            let signed = load.puts(salt, groups);
            let started = Instant::now();
            client.submit(&signed, *wait, SAMPLE_TIMEOUT).await?;
            if let Some(times) = times.get_mut(index) {
                times.push(started.elapsed().as_secs_f64() * 1e3);
            }
        }
    }
    let [single, acknowledged, applied] = times.map(percentiles);
    Ok(Latencies { block_ms: block_time(client, from).await?, single, acknowledged, applied })
}

/// Returns the median block interval of the first shard from height `from`, ignoring idle gaps.
async fn block_time(client: &Client, from: u64) -> Result<f64, BenchError> {
    let page = client.blocks(GroupId(1), Some(from), Order::Asc, 100, None).await?;
    let times: Vec<u64> = page.items.iter().map(|block| block.time_ms).collect();
    let gaps = times.windows(2).filter_map(|pair| Some(pair.last()?.saturating_sub(*pair.first()?)));
    #[expect(clippy::cast_precision_loss, reason = "milliseconds between two blocks")]
    let gaps: Vec<f64> = gaps.filter(|gap| *gap <= IDLE_MS).map(|gap| gap as f64).collect();
    Ok(percentiles(gaps).p50_ms)
}

fn percentiles(mut times: Vec<f64>) -> Times {
    times.sort_unstable_by(f64::total_cmp);
    let at = |part: usize| times.get(times.len().saturating_sub(1) * part / 100).copied().unwrap_or(0.0);
    Times { p50_ms: at(50), p99_ms: at(99) }
}

/// Submits all transactions in batches from `clients` concurrent clients, each throttled by its
/// node's mempool backlog.
async fn submit_all(
    nodes: &[Client],
    clients: usize,
    signed: &[SignedTransaction],
) -> Result<(), BenchError> {
    let batches: Vec<&[SignedTransaction]> = signed.chunks(BATCH).collect();
    let clients = clients.max(1);
    let to_each = nodes.iter().cycle().take(clients).enumerate().map(|(turn, node)| {
        let batches = batches.iter().skip(turn).step_by(clients);
        async move {
            for batch in batches {
                submit(node, batch).await?;
            }
            Ok::<(), BenchError>(())
        }
    });
    futures::future::try_join_all(to_each).await.map(drop)
}

/// Submits a batch, retrying transactions that meet backpressure, and waits for the backlog to
/// shrink.
async fn submit(client: &Client, batch: &[SignedTransaction]) -> Result<(), BenchError> {
    let mut rest: Vec<Vec<u8>> = batch.iter().map(SignedTransaction::encode).collect();
    while !rest.is_empty() {
        let delays: Vec<Option<Duration>> = match client.submit_batch(rest.clone()).await {
            Ok(items) => items.iter().map(|item| item.as_ref().err().and_then(backpressure_delay)).collect(),
            Err(error) => vec![Some(backpressure_delay(&error).ok_or(error)?); rest.len()],
        };
        rest = rest.into_iter().zip(&delays).filter_map(|(bytes, delay)| delay.map(|_| bytes)).collect();
        if let Some(delay) = delays.into_iter().flatten().max() {
            sleep(delay).await;
        }
        while waiting(client).await? > MAX_WAITING {
            sleep(Duration::from_millis(10)).await;
        }
    }
    Ok(())
}

async fn waiting(client: &Client) -> Result<usize, BenchError> {
    Ok(client.mempools(None).await?.iter().map(|mempool| mempool.transactions).sum())
}

/// Waits until no node has a queued transaction or a locked key.
async fn wait_until_drained(clients: &[Client], groups: usize, within: Duration) -> Result<(), BenchError> {
    let deadline = Instant::now() + within;
    for client in clients {
        loop {
            let mut open = waiting(client).await?;
            for group in (1..).map(GroupId).take(groups) {
                open += client.locks(group, 1, None).await?.items.len();
            }
            if open == 0 {
                break;
            }
            if Instant::now() >= deadline {
                return Err(BenchError::NotDrained { within });
            }
            sleep(Duration::from_millis(10)).await;
        }
    }
    Ok(())
}

async fn count_committed(client: &Client, signed: &[SignedTransaction]) -> Result<usize, BenchError> {
    let mut committed = 0;
    for part in signed.chunks(BATCH) {
        let asked = part.iter().map(|signed| client.transaction(signed.id()));
        for status in futures::future::join_all(asked).await {
            committed += usize::from(status?.status == TransactionState::Committed);
        }
    }
    Ok(committed)
}

impl fmt::Display for AcrossReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let AcrossReport { engine, shards, nodes, share, committed, other, .. } = self;
        write!(
            f,
            "{}, {nodes} validators, {shards} shards, {share} % cross-shard{}: {:.0} tx/s, {:.0} us/tx per \
             node, {committed} committed, {other} not committed",
            engine.label(),
            if self.three_phase { " in three phases" } else { "" },
            self.tx_per_s,
            self.cpu_us_per_tx_per_node
        )?;
        let Some(Latencies { block_ms, single, acknowledged, applied }) = &self.latencies else {
            return Ok(());
        };
        write!(f, "\n  sequential latency, block interval {block_ms:.1} ms:")?;
        for (what, times) in [("single-shard", single), ("acknowledged", acknowledged), ("applied", applied)]
        {
            write!(
                f,
                "\n  {what:<14} {:>6.1} ms p50, {:>6.1} ms p99, {:.1} block intervals, {:.2}x single-shard",
                times.p50_ms,
                times.p99_ms,
                times.p50_ms / block_ms.max(f64::MIN_POSITIVE),
                times.p50_ms / single.p50_ms.max(f64::MIN_POSITIVE)
            )?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use jsonrpsee::server::{RpcModule, Server};
    use serde_json::json;

    /// Waits for a node whose mempool always holds `transactions`.
    async fn wait_for(transactions: usize) -> Result<(), BenchError> {
        let server = Server::builder().build("127.0.0.1:0").await.unwrap();
        let client = Client::new(&format!("http://{}", server.local_addr().unwrap())).unwrap();
        let mempool = json!({"group": 1, "transactions": transactions, "bytes": 0, "maxTransactions": 9, "maxBytes": 9});
        let mut module = RpcModule::new(());
        module.register_method("mempool_status", move |_, (), _| json!({"items": [mempool]})).unwrap();
        let _running = server.start(module);
        wait_until_drained(&[client], 0, Duration::from_millis(50)).await
    }

    #[tokio::test]
    async fn a_load_that_does_not_drain_is_an_error() {
        wait_for(0).await.unwrap();
        assert!(wait_for(3).await.unwrap_err().to_string().contains("did not drain"));
    }
}
