//! The unbatched closed loop: each client has its own connection and waits for one transaction to
//! commit before it submits the next.

use super::batches::{resident_bytes, usage};
use super::connection::{Connection, Requests, Transport, contains, submission};
use super::run::Measured;
use super::{BenchError, BenchPlan, Fates};
use crate::latency::{histogram, micros};
use crate::load::Prepared;
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// The substrings that identify a commit, a full mempool and an error in a response.
const COMMITTED: &str = "\"status\":\"committed\"";
const FULL: &str = "\"MEMPOOL_FULL\"";
const ERROR: &str = "\"error\":";
/// The delay before retrying after a full mempool.
const RETRY_AFTER: Duration = Duration::from_millis(5);

/// One client's measurements.
struct ClientStats {
    /// A plain list, because one histogram for each of hundreds of clients would crowd the CPU
    /// cache.
    latencies_us: Vec<u64>,
    mempool_full: u64,
    failed: u64,
    last_failure: Option<String>,
}

fn requests(load: &[Prepared]) -> Requests {
    Requests::each(load.iter().map(|one| submission(one, "committed")).collect())
}

/// Runs `clients` clients, assigned to nodes round-robin, and measures the responses within the
/// window.
pub(super) async fn measure(
    plan: &BenchPlan,
    clients: usize,
    load: Vec<Prepared>,
) -> Result<Measured, BenchError> {
    let requests = Arc::new(requests(&load));
    drop(load);
    let addresses: Vec<&str> = plan.nodes.iter().map(|node| node.rpc.trim_start_matches("http://")).collect();
    let mut connections = Vec::with_capacity(clients);
    for address in addresses.iter().cycle().take(clients) {
        let address = address.parse().map_err(failed)?;
        connections.push(Connection::open(Transport::Http, address, None).await.map_err(failed)?);
    }
    let begin = Instant::now() + plan.warm_up;
    let end = begin + plan.window;
    let callers: Vec<_> = connections
        .into_iter()
        .map(|connection| tokio::spawn(run_client(connection, Arc::clone(&requests), begin, end)))
        .collect();
    sleep(plan.warm_up).await;
    let from = usage(&plan.nodes)?;
    sleep(end.saturating_duration_since(Instant::now())).await;
    let to = usage(&plan.nodes)?;
    let mut measured = Measured {
        from,
        to,
        committed: 0,
        latencies_us: histogram(),
        resident_bytes: resident_bytes(&plan.nodes)?,
        in_flight: clients,
        mempool_full: 0,
        failed: 0,
        last_failure: "none".into(),
        lost: 0,
        lost_fates: Fates::default(),
        load_ran_out: requests.ran_out(),
        offered: None,
    };
    for caller in callers {
        let stats = caller.await.map_err(failed)?.map_err(failed)?;
        stats.latencies_us.into_iter().for_each(|latency| measured.latencies_us.saturating_record(latency));
        measured.mempool_full += stats.mempool_full;
        measured.failed += stats.failed;
        measured.last_failure = stats.last_failure.unwrap_or(measured.last_failure);
    }
    Ok(Measured { committed: measured.latencies_us.len(), ..measured })
}

fn failed(error: impl std::error::Error) -> BenchError {
    BenchError::Calls { method: "tx_submit", why: error.to_string() }
}

/// Sends sequential requests until `end`, recording the latencies of commits from `begin` on.
async fn run_client(
    mut connection: Connection,
    requests: Arc<Requests>,
    begin: Instant,
    end: Instant,
) -> io::Result<ClientStats> {
    let mut stats = ClientStats { latencies_us: Vec::new(), mempool_full: 0, failed: 0, last_failure: None };
    while Instant::now() < end {
        let Some(body) = requests.next() else { break };
        let sent = Instant::now();
        loop {
            let answer = connection.call(body).await?;
            let now = Instant::now();
            if contains(answer, COMMITTED) {
                if (begin..end).contains(&now) {
                    stats.latencies_us.push(micros(now - sent));
                }
                break;
            }
            if contains(answer, ERROR) && contains(answer, FULL) && now < end {
                stats.mempool_full += 1;
                sleep(RETRY_AFTER).await;
                continue;
            }
            stats.failed += 1;
            stats.last_failure = Some(String::from_utf8_lossy(answer).into_owned());
            break;
        }
    }
    Ok(stats)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::load::{LoadPlan, presign};
    use serde_json::Value;
    use witan_rpc::encoding::write_hex;
    use witan_types::ChainId;

    #[test]
    fn every_request_is_taken_once_and_submits_one_transaction_of_the_load() {
        let load = presign(&LoadPlan::scattered(ChainId::default(), 1, 3, 256, 1));
        let requests = requests(&load);
        for one in &load {
            assert!(!requests.ran_out());
            let request: Value = serde_json::from_slice(requests.next().unwrap()).unwrap();
            assert_eq!(request["method"], "tx_submit");
            assert_eq!(request["params"][0], write_hex(&one.bytes));
            assert_eq!(request["params"][1], "committed");
        }
        assert!(requests.next().is_none() && requests.ran_out());
    }
}
