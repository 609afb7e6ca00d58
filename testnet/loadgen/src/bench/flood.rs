//! The RPC flood benchmark, which tests whether RPC overload slows consensus. It compares block
//! intervals under a steady load, alternately with and without a flood at many times each node's
//! rate limit.

use super::BenchError;
use super::connection::{Connection, Transport, contains, submission};
use crate::latency::histogram;
use crate::load::{LoadPlan, Prepared, Schedule, presign};
use hdrhistogram::Histogram;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;
use tokio::time::Instant;
use witan_checks::unix_ms;
use witan_rpc::{At, Client, Order, TransactionDetail};
use witan_types::{ChainId, GroupId, Height};

/// The source address of the steady load. It differs from the flood's, so that it is rate-limited
/// separately.
const LOADED_FROM: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 0, 2));
/// The rate of the steady load, sent as single transactions to the nodes round-robin.
const LOAD_PER_S: u64 = 200;
/// The size of each signed transaction.
const LOAD_BYTES: usize = 256;
/// The transaction lifetime, in milliseconds.
const LIFETIME_MS: u64 = 90_000;
/// The number of blocks read per request.
const PAGE: u32 = 1_000;
/// The number of flood connections per node.
const FLOOD_CONNECTIONS: usize = 16;

/// The parameters of the flood benchmark.
#[derive(Clone, Debug)]
pub struct FloodPlan {
    /// The RPC addresses of all nodes.
    pub nodes: Vec<SocketAddr>,
    /// The group whose block intervals are measured.
    pub group: GroupId,
    /// The duration of each phase of a round, without and with the flood.
    pub window: Duration,
    /// The number of rounds.
    pub rounds: usize,
    /// The nodes' rate limit, in calls per second per client address.
    pub limit_per_s: u32,
    /// The seed that determines the generated transactions.
    pub seed: u64,
}

/// The call counts reported by the flooding process.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Flooded {
    /// The number of calls that received any response.
    pub calls: u64,
    /// The number of calls rejected by the rate limit.
    pub refused: u64,
}

/// Block intervals without and with the flood. Its field names are those of
/// `witan bench --flood --json`.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct FloodReport {
    /// The number of blocks without the flood.
    pub blocks_at_rest: u64,
    /// The number of blocks during the flood.
    pub blocks_flooded: u64,
    /// The median block interval without the flood, in milliseconds.
    pub p50_at_rest_ms: u64,
    /// The 99th percentile block interval without the flood.
    pub p99_at_rest_ms: u64,
    /// The median block interval during the flood.
    pub p50_flooded_ms: u64,
    /// The 99th percentile block interval during the flood.
    pub p99_flooded_ms: u64,
    /// The ratio of the 99th percentile during the flood to that without it.
    pub p99_ratio: f64,
    /// The flood calls answered per second per node.
    pub flood_calls_per_s: f64,
    /// The flood rate as a multiple of the rate limit.
    pub times_the_limit: f64,
    /// The fraction of flood calls rejected by the rate limit.
    pub refused_share: f64,
    /// The number of steady-load transactions that a node rejected.
    pub load_failed: u64,
}

/// Measures block intervals without and with a flood in each round. `flood` must flood all nodes
/// for the given duration.
///
/// # Errors
/// Fails if a node does not respond.
pub async fn run_flood(
    plan: &FloodPlan,
    flood: impl AsyncFn(Duration) -> io::Result<Flooded>,
) -> Result<FloodReport, BenchError> {
    let first = plan.nodes.first().ok_or(BenchError::NoNodes)?;
    let client = Client::new(&format!("http://{first}"))?;
    let mut load = Load { chain: client.genesis().await?.chain, seed: plan.seed, signed: 0, failed: 0 };
    let (mut rest, mut flooded) = (histogram(), histogram());
    let mut total = Flooded::default();
    for _ in 0..plan.rounds {
        let from = tip(&client, plan.group).await?;
        load.run(plan).await?;
        let between = tip(&client, plan.group).await?;
        let (loaded, counts) = tokio::join!(load.run(plan), flood(plan.window));
        loaded?;
        let counts = counts.map_err(failed)?;
        total = Flooded { calls: total.calls + counts.calls, refused: total.refused + counts.refused };
        // The flood drained this address's rate-limit tokens, which refill within a second.
        tokio::time::sleep(Duration::from_secs(1)).await;
        let to = tip(&client, plan.group).await?;
        add_intervals(&mut rest, &client, plan.group, from, between).await?;
        add_intervals(&mut flooded, &client, plan.group, between, to).await?;
    }
    Ok(report(plan, &rest, &flooded, total, load.failed))
}

#[expect(clippy::needless_pass_by_value, reason = "passed to map_err")]
fn failed(error: impl ToString) -> BenchError {
    BenchError::Calls { method: "flood", why: error.to_string() }
}

async fn tip(client: &Client, group: GroupId) -> Result<Height, BenchError> {
    Ok(client.block(group, At::Latest, TransactionDetail::None).await?.height)
}

/// Records the intervals between the blocks from `from` to `to`, in milliseconds.
async fn add_intervals(
    intervals: &mut Histogram<u64>,
    client: &Client,
    group: GroupId,
    from: Height,
    to: Height,
) -> Result<(), BenchError> {
    let (mut next, mut before): (Height, Option<u64>) = (from, None);
    while next <= to {
        let page = client.blocks(group, Some(next), Order::Asc, PAGE, None).await?;
        for block in page.items.iter().filter(|block| block.height <= to) {
            if let Some(before) = before {
                intervals.saturating_record(block.time_ms.saturating_sub(before));
            }
            before = Some(block.time_ms);
        }
        match page.items.last() {
            Some(last) => next = last.height.saturating_add(1),
            None => break,
        }
    }
    Ok(())
}

/// The generator of the steady load.
struct Load {
    chain: ChainId,
    seed: u64,
    /// The number of transactions signed so far.
    signed: u64,
    failed: u64,
}

impl Load {
    /// Sends transactions on a fixed schedule for one window.
    async fn run(&mut self, plan: &FloodPlan) -> Result<(), BenchError> {
        let count = LOAD_PER_S.saturating_mul(plan.window.as_secs());
        let prepared = self.sign(usize::try_from(count).unwrap_or(0));
        let (nodes, schedule) = (plan.nodes.len(), Schedule::per_second(LOAD_PER_S));
        let started = Instant::now();
        let mut senders = Vec::with_capacity(nodes);
        for (turn, node) in plan.nodes.iter().enumerate() {
            let connection =
                Connection::open(Transport::Http, *node, Some(LOADED_FROM)).await.map_err(failed)?;
            let due = (0_u64..).zip(&prepared).skip(turn).step_by(nodes);
            let due = due.map(|(index, one)| (schedule.due(index), submission(one, "accepted"))).collect();
            senders.push(tokio::spawn(send_when_due(connection, due, started)));
        }
        for sender in senders {
            self.failed += sender.await.map_err(failed)?.map_err(failed)?;
        }
        Ok(())
    }

    fn sign(&mut self, count: usize) -> Vec<Prepared> {
        let expires_at_ms = unix_ms().saturating_add(LIFETIME_MS);
        let first = self.signed;
        let plan = LoadPlan::scattered(self.chain, self.seed, count, LOAD_BYTES, expires_at_ms);
        self.signed = self.signed.saturating_add(count as u64);
        presign(&LoadPlan { first, ..plan })
    }
}

/// Sends each request at its scheduled time and returns the number rejected.
async fn send_when_due(
    mut connection: Connection,
    due: Vec<(Duration, Vec<u8>)>,
    started: Instant,
) -> io::Result<u64> {
    let mut failed = 0;
    for (at, body) in due {
        tokio::time::sleep_until(started + at).await;
        let answer = connection.call(&body).await?;
        failed += u64::from(contains(answer, "\"error\""));
    }
    Ok(failed)
}

/// Floods the nodes for `window` with a mix of cheap and expensive calls, as fast as they respond.
///
/// # Errors
/// Fails if a node is unreachable.
pub async fn flood(nodes: &[SocketAddr], window: Duration) -> io::Result<Flooded> {
    let until = Instant::now() + window;
    let mut callers = Vec::new();
    for node in nodes {
        for number in 0..FLOOD_CONNECTIONS {
            let connection = Connection::open(Transport::Http, *node, None).await?;
            callers.push(tokio::spawn(call_on(connection, number, until)));
        }
    }
    let mut total = Flooded::default();
    for caller in callers {
        let one = caller.await.map_err(io::Error::other)??;
        total = Flooded { calls: total.calls + one.calls, refused: total.refused + one.refused };
    }
    Ok(total)
}

/// The requests that the flood cycles through.
const FLOOD: [&str; 8] = [
    r#"{"jsonrpc":"2.0","id":1,"method":"state_get","params":["0x61"]}"#,
    r#"{"jsonrpc":"2.0","id":1,"method":"node_status","params":[]}"#,
    r#"{"jsonrpc":"2.0","id":1,"method":"tx_get","params":["0x0000000000000000000000000000000000000000000000000000000000000000"]}"#,
    r#"{"jsonrpc":"2.0","id":1,"method":"state_get","params":{"key":"0x62","prove":true}}"#,
    r#"{"jsonrpc":"2.0","id":1,"method":"mempool_status","params":[]}"#,
    r#"{"jsonrpc":"2.0","id":1,"method":"state_scan","params":{"prefix":"0x","limit":1000}}"#,
    r#"{"jsonrpc":"2.0","id":1,"method":"chain_getBlock","params":{"group":1,"txs":"full"}}"#,
    r#"{"jsonrpc":"2.0","id":1,"method":"chain_listBlocks","params":{"group":1,"limit":1000}}"#,
];

async fn call_on(mut connection: Connection, number: usize, until: Instant) -> io::Result<Flooded> {
    let mut counts = Flooded::default();
    for body in FLOOD.iter().cycle().skip(number) {
        if Instant::now() >= until {
            break;
        }
        let answer = connection.call(body.as_bytes()).await?;
        counts.calls += 1;
        counts.refused += u64::from(contains(answer, "\"RATE_LIMITED\""));
    }
    Ok(counts)
}

#[expect(clippy::cast_precision_loss, reason = "counts far below 2^53")]
fn report(
    plan: &FloodPlan,
    rest: &Histogram<u64>,
    flooded: &Histogram<u64>,
    flood: Flooded,
    load_failed: u64,
) -> FloodReport {
    let seconds = plan.window.as_secs_f64() * plan.rounds.max(1) as f64;
    let flood_calls_per_s = flood.calls as f64 / seconds / plan.nodes.len().max(1) as f64;
    let (p99_at_rest_ms, p99_flooded_ms) = (rest.value_at_quantile(0.99), flooded.value_at_quantile(0.99));
    FloodReport {
        blocks_at_rest: rest.len(),
        blocks_flooded: flooded.len(),
        p50_at_rest_ms: rest.value_at_quantile(0.5),
        p99_at_rest_ms,
        p50_flooded_ms: flooded.value_at_quantile(0.5),
        p99_flooded_ms,
        p99_ratio: p99_flooded_ms as f64 / p99_at_rest_ms.max(1) as f64,
        flood_calls_per_s,
        times_the_limit: flood_calls_per_s / f64::from(plan.limit_per_s.max(1)),
        refused_share: flood.refused as f64 / flood.calls.max(1) as f64,
        load_failed,
    }
}

impl fmt::Display for FloodReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{:<10} {:>8} {:>8} {:>8}", "BLOCKS", "COUNT", "P50 MS", "P99 MS")?;
        let row = |name, count, p50, p99| format!("{name:<10} {count:>8} {p50:>8} {p99:>8}");
        writeln!(f, "{}", row("baseline", self.blocks_at_rest, self.p50_at_rest_ms, self.p99_at_rest_ms))?;
        writeln!(f, "{}", row("flooded", self.blocks_flooded, self.p50_flooded_ms, self.p99_flooded_ms))?;
        write!(
            f,
            "p99 flooded / baseline {:.2}; {:.0} calls/s per node, {:.1} times the limit, {:.0} % refused; \
             {} load transactions rejected",
            self.p99_ratio,
            self.flood_calls_per_s,
            self.times_the_limit,
            self.refused_share * 100.0,
            self.load_failed
        )
    }
}
