//! The overload benchmark: peak throughput, and then multiples of it on the same network.

mod generator;
mod light;
mod replies;
mod report;

pub use report::{LightClient, Offers, Overload, OverloadReport};

use super::batches::{resident_bytes, usage};
use super::run::{MAX_PREPARED, check_lifetime, expiry_ms};
use super::submission::Following;
use super::{BenchError, BenchPlan, Fates};
use crate::load::presign::LOAD_KEYS;
use crate::load::{Layout, LoadPlan, Schedule, presign};
use crate::open_loop::OpenLoop;
use generator::Generator;
use std::net::SocketAddr;
use std::time::{Duration, Instant};
use tokio::sync::mpsc::unbounded_channel;
use witan_rpc::Client;

/// The time allowed for accepted transactions to commit after a flood: the clients' default lifetime.
const DRAIN: Duration = Duration::from_secs(60);
/// The number of transactions to sign for mempools and open requests, beyond those that can commit.
const BACKLOG: u64 = 150_000;

/// Measures the peak as [`run()`](super::run()) does, and then offers each multiple of it in an open loop, for the
/// plan's warm-up and window.
///
/// # Errors
/// As [`run()`](super::run()).
pub async fn run_overload(
    plan: &BenchPlan,
    factors: &[u8],
    notify: &mut dyn FnMut(&str),
) -> Result<OverloadReport, BenchError> {
    let peak = super::run(plan, notify).await?;
    let clients: Vec<Client> =
        plan.nodes.iter().map(|node| Client::new(&node.rpc)).collect::<Result<_, _>>()?;
    let genesis = clients.first().ok_or(BenchError::NoNodes)?.genesis().await?;
    let lifetime = Duration::from_millis(genesis.genesis.parameters.max_tx_lifetime_ms);
    let time = plan.warm_up + plan.window;
    let mut overloads = Vec::new();
    for (round, factor) in (1_u64..).zip(factors.iter().copied()) {
        let count_at = |factor| schedule(peak.tx_per_s, factor).count(time);
        // Refused transactions are offered again, so only those that nodes may accept need a signature.
        let count = (count_at(factor) + plan.batch() as u64).min(count_at(2) + BACKLOG);
        let count = usize::try_from(count).unwrap_or(MAX_PREPARED).min(MAX_PREPARED);
        check_lifetime(count, time + DRAIN, lifetime)?;
        let load = LoadPlan {
            first: round * MAX_PREPARED as u64,
            layout: Layout::Scattered(plan.keys.unwrap_or(LOAD_KEYS)),
            ..LoadPlan::scattered(genesis.chain, plan.seed, count, plan.tx_bytes, expiry_ms(lifetime))
        };
        notify(&format!("offering {factor} times the peak of {:.0} tx/s for {time:?}", peak.tx_per_s));
        overloads.push(flood(plan, &clients, &load, peak.tx_per_s, factor).await?);
    }
    Ok(OverloadReport { peak, overloads })
}

#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "`as` saturates")]
fn schedule(peak: f64, factor: u8) -> Schedule {
    Schedule::per_second((peak * f64::from(factor)) as u64)
}

#[expect(clippy::cast_precision_loss, reason = "precision loss is harmless in a report")]
async fn flood(
    plan: &BenchPlan,
    clients: &[Client],
    load: &LoadPlan,
    peak: f64,
    factor: u8,
) -> Result<Overload, BenchError> {
    let addresses = plan.nodes.iter().map(|node| node.rpc.trim_start_matches("http://").parse());
    let addresses = addresses.collect::<Result<Vec<SocketAddr>, _>>();
    let addresses =
        addresses.map_err(|error| BenchError::Calls { method: "tx_submitBatch", why: error.to_string() })?;
    let (events, blocks) = unbounded_channel();
    let mut generator = Generator::new(&addresses, presign(load), plan.batch(), blocks);
    let _following = Following::start(&plan.nodes.first().ok_or(BenchError::NoNodes)?.rpc, &events).await?;

    let from = usage(&plan.nodes)?;
    let window = from.at + plan.warm_up..from.at + plan.warm_up + plan.window;
    generator.window = window.clone();
    let mut open_loop = OpenLoop::new(from.at, schedule(peak, factor));
    let ((), light_client) =
        tokio::join!(open_loop.run_until(&mut generator, window.end), light::run(clients, load, &window));
    let to = usage(&plan.nodes)?;
    let lost = generator.drain(Instant::now() + DRAIN).await;

    let seconds = (to.at - from.at).as_secs_f64();
    let goodput_tx_per_s = generator.commits as f64 / plan.window.as_secs_f64();
    let quantile_ms = |quantile| generator.latencies_us.value_at_quantile(quantile) as f64 / 1e3;
    Ok(Overload {
        factor,
        offered_tx_per_s: generator.offers.sent as f64 / seconds,
        sent_late_ms: open_loop.late.as_secs_f64() * 1e3,
        client_cores: to.client.saturating_sub(from.client).as_secs_f64() / seconds,
        goodput_tx_per_s,
        share_of_peak: goodput_tx_per_s / peak,
        p50_ms: (!generator.latencies_us.is_empty()).then(|| quantile_ms(0.5)),
        max_ms: generator.slowest.as_secs_f64() * 1e3,
        rss_mb: resident_bytes(&plan.nodes)?.into_iter().max().unwrap_or(0) as f64 / 1e6,
        offers: generator.offers,
        lost: lost.len() as u64,
        lost_fates: Fates::ask(clients, lost).await,
        light_client,
    })
}
