//! A light client beside the flood: the same address, its own signer, and one `tx_submit` at a time.

use super::{DRAIN, LightClient};
use crate::latency::{histogram, micros};
use crate::load::presign::{LOAD_SIGNERS, load_signer};
use crate::load::{LoadPlan, load_key};
use std::ops::Range;
use std::time::{Duration, Instant};
use tokio::time::{sleep, sleep_until, timeout_at};
use witan_checks::failover::retry_after;
use witan_checks::workload::Reach;
use witan_rpc::{Client, TransactionState, Wait};
use witan_types::{Op, Wire as _};

/// The pause between two puts.
const PAUSE: Duration = Duration::from_millis(50);

/// Puts through each node in turn, for the length of the window.
#[expect(clippy::cast_precision_loss, reason = "precision loss is harmless in a report")]
pub(super) async fn run(nodes: &[Client], load: &LoadPlan, window: &Range<Instant>) -> LightClient {
    let signer = load_signer(load.seed, LOAD_SIGNERS as u64);
    let (mut report, mut latencies_us) = (LightClient::default(), histogram());
    sleep_until(window.start.into()).await;
    for (salt, node) in (load.first..).zip(nodes.iter().cycle()).take_while(|_| Instant::now() < window.end) {
        let ops = vec![Op::Put { key: load_key(0), value: Vec::new() }];
        let bytes = witan_checks::sign(load.chain, &signer, salt, load.expires_at_ms, ops).encode();
        let sent = Instant::now();
        match timeout_at(window.end.into(), commits(node, bytes, &mut report.refusals)).await {
            Ok(true) => latencies_us.saturating_record(micros(sent.elapsed())),
            Ok(false) => report.failed += 1,
            Err(_) => {}
        }
        report.max_ms = report.max_ms.max(sent.elapsed().as_secs_f64() * 1e3);
        sleep_until(window.end.min(Instant::now() + PAUSE).into()).await;
    }
    let p50_ms = (!latencies_us.is_empty()).then(|| latencies_us.value_at_quantile(0.5) as f64 / 1e3);
    LightClient { commits: latencies_us.len(), p50_ms, ..report }
}

/// Submits a transaction, obeying retry hints, and returns whether it committed.
async fn commits(node: &Client, bytes: Vec<u8>, refusals: &mut u64) -> bool {
    loop {
        match Reach::submit(node, bytes.clone(), Wait::Committed, DRAIN).await {
            Err(error) if let Some(delay) = retry_after(&error) => {
                *refusals += 1;
                sleep(delay).await;
            }
            answer => return answer.is_ok_and(|view| view.status == TransactionState::Committed),
        }
    }
}
