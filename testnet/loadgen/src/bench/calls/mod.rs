//! The RPC benchmark: throughput and latency of individual methods on one node.
//!
//! It measures `state_get` with two value sizes, `tx_submit` and `tx_submitBatch`, over HTTP with
//! keep-alive and over WebSocket. Each connection has one call in flight, and transactions are
//! signed before timing starts.
//!
//! The baseline is [`no_op`], a bare server whose only method does nothing. Every round measures
//! the baseline and then each method, so that both see the same machine conditions. The node's
//! mempools drain between measurements.
//!
//! [`CallsReport`] gives each method's median rate over the rounds, its ratio to the baseline and
//! its latency percentiles.

pub mod no_op;
mod report;

pub use report::{CallsReport, MethodFigures};

use super::BenchError;
use super::connection::{Connection, Requests, Transport, contains, request};
use crate::latency::histogram;
use crate::load::presign::{LoadPlan, Prepared, presign};
use hdrhistogram::Histogram;
use report::Round;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};
use witan_checks::{micros, sign, unix_ms};
use witan_rpc::encoding::write_hex;
use witan_rpc::{Client, Wait};
use witan_types::{ChainId, Key, Op, SecretKey, sha256};

/// The keys to read, each with its value size.
const SHORT: (&str, usize) = ("bench/short", 32);
const LONG: (&str, usize) = ("bench/long", 256);
/// The size of each signed transaction.
const BYTES: usize = 256;
/// The number of transactions per batch.
const BATCH: usize = 100;
/// The numbers of single submissions and of batches signed per measurement.
const SUBMISSIONS: usize = 8_000;
const BATCHES: usize = 300;
/// The transaction lifetime, in milliseconds.
const LIFETIME_MS: u64 = 90_000;
/// The polling interval while mempools drain.
const SETTLE_INTERVAL: Duration = Duration::from_millis(20);

/// The parameters of the RPC benchmark.
#[derive(Clone, Debug)]
pub struct CallsPlan {
    /// The node's RPC address.
    pub node: SocketAddr,
    /// The address of the baseline server.
    pub no_op: SocketAddr,
    /// The number of concurrent connections, each with one call in flight.
    pub connections: usize,
    /// The time spent on each method per round.
    pub window: Duration,
    /// The number of rounds.
    pub rounds: usize,
    /// The seed that determines the generated transactions.
    pub seed: u64,
}

/// A method under measurement.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Method {
    NoOp,
    StateGet,
    StateGetLong,
    Submit,
    SubmitBatch,
}

impl Method {
    const ALL: [Method; 5] =
        [Method::NoOp, Method::StateGet, Method::StateGetLong, Method::Submit, Method::SubmitBatch];

    fn name(self) -> &'static str {
        match self {
            Method::NoOp => "no-op",
            Method::StateGet => "state_get of 32 bytes",
            Method::StateGetLong => "state_get of 256 bytes",
            Method::Submit => "tx_submit",
            Method::SubmitBatch => "tx_submitBatch of 100",
        }
    }
}

/// Measures every method over every transport in each round.
///
/// # Errors
/// Fails if a server does not respond or returns an error.
pub async fn run_calls(plan: &CallsPlan) -> Result<CallsReport, BenchError> {
    let client = Client::new(&format!("http://{}", plan.node))?;
    let genesis = client.genesis().await?;
    write_values(&client, genesis.chain, plan.seed).await?;
    let mut bodies = Bodies { plan, signed: 0, chain: genesis.chain };
    let mut report = CallsReport::new(plan.connections, plan.rounds);
    for _ in 0..plan.rounds {
        for transport in Transport::ALL {
            for method in Method::ALL {
                let calls = bodies.of(method);
                let address = if method == Method::NoOp { plan.no_op } else { plan.node };
                let round = measure(plan, transport, address, calls).await;
                let round = round
                    .map_err(|error| BenchError::Calls { method: method.name(), why: error.to_string() })?;
                report.add(method.name(), transport.name(), round);
                settle(&client).await?;
            }
        }
    }
    Ok(report)
}

/// Waits for the node's mempools to drain, so that one measurement does not affect the next.
async fn settle(client: &Client) -> Result<(), BenchError> {
    while client.mempools(None).await?.iter().any(|mempool| mempool.transactions > 0) {
        tokio::time::sleep(SETTLE_INTERVAL).await;
    }
    Ok(())
}

/// Writes the values that the read methods fetch.
async fn write_values(client: &Client, chain: ChainId, seed: u64) -> Result<(), BenchError> {
    let key = SecretKey::from_seed(sha256(&[b"witan calls", &seed.to_le_bytes()]).0);
    let ops = [SHORT, LONG].map(|(key, bytes)| Op::Put { key: Key::from(key), value: vec![7; bytes] });
    let signed = sign(chain, &key, seed, unix_ms() + LIFETIME_MS, ops.into());
    client.submit(&signed, Wait::Applied, Duration::from_secs(10)).await?;
    Ok(())
}

/// A generator of request bodies.
struct Bodies<'a> {
    plan: &'a CallsPlan,
    /// The number of transactions signed so far, which varies the seed of the next ones.
    signed: u64,
    chain: ChainId,
}

impl Bodies<'_> {
    fn sign(&mut self, count: usize) -> Vec<Prepared> {
        let seed = self.plan.seed.wrapping_add(self.signed);
        self.signed = self.signed.wrapping_add(count as u64);
        presign(&LoadPlan::scattered(self.chain, seed, count, BYTES, unix_ms() + LIFETIME_MS))
    }

    fn of(&mut self, method: Method) -> Requests {
        let key = |(key, _): (&str, usize)| format!("{{\"key\":\"{}\"}}", write_hex(key.as_bytes()));
        let quoted = |one: &Prepared| format!("\"{}\"", write_hex(&one.bytes));
        match method {
            Method::NoOp => Requests::again(request("no_op", &key(SHORT))),
            Method::StateGet => Requests::again(request("state_get", &key(SHORT))),
            Method::StateGetLong => Requests::again(request("state_get", &key(LONG))),
            Method::Submit => {
                let one = |one: &Prepared| request("tx_submit", &format!("[{}]", quoted(one)));
                Requests::each(self.sign(SUBMISSIONS).iter().map(one).collect())
            }
            Method::SubmitBatch => {
                let signed = self.sign(BATCHES * BATCH);
                let batch = |batch: &[Prepared]| {
                    let all = batch.iter().map(quoted).collect::<Vec<_>>().join(",");
                    request("tx_submitBatch", &format!("[[{all}]]"))
                };
                Requests::each(signed.chunks(BATCH).map(batch).collect())
            }
        }
    }
}

/// Calls one method on all connections until the window ends or the requests run out.
async fn measure(
    plan: &CallsPlan,
    transport: Transport,
    address: SocketAddr,
    calls: Requests,
) -> io::Result<Round> {
    let calls = Arc::new(calls);
    let mut connections = Vec::with_capacity(plan.connections);
    for _ in 0..plan.connections {
        connections.push(Connection::open(transport, address, None).await?);
    }
    let started = Instant::now();
    let until = started + plan.window;
    let callers = connections
        .into_iter()
        .map(|connection| tokio::spawn(call_until(connection, Arc::clone(&calls), until)));
    let mut times = histogram();
    for caller in callers.collect::<Vec<_>>() {
        times.add(caller.await.map_err(io::Error::other)??).map_err(io::Error::other)?;
    }
    Ok(Round { times, seconds: started.elapsed().as_secs_f64() })
}

/// Makes sequential calls on one connection and returns their latencies in microseconds.
async fn call_until(
    mut connection: Connection,
    calls: Arc<Requests>,
    until: Instant,
) -> io::Result<Histogram<u64>> {
    let mut times = histogram();
    while Instant::now() < until {
        let Some(body) = calls.next() else { break };
        let sent = Instant::now();
        let answer = connection.call(body).await?;
        let took = micros(sent.elapsed());
        if !answer.windows(RESULT.len()).any(|part| part == RESULT) {
            // The node's backlog is full, and further calls would measure only refusals.
            if contains(answer, "retryAfterMs") {
                break;
            }
            return Err(io::Error::other(String::from_utf8_lossy(answer).into_owned()));
        }
        times.saturating_record(took);
    }
    Ok(times)
}

/// The bytes that mark a successful response.
const RESULT: &[u8] = b"\"result\":";
