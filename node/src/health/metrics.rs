//! Prometheus metrics, derived from the replicas' notices and status because the I/O-free crates record none.
//!
//! The metric names are listed in docs/monitoring.md.

mod help;
mod intervals;

use crate::error::NodeError;
use intervals::Intervals;
use metrics::{counter, gauge, histogram};
use metrics_exporter_prometheus::{Matcher, PrometheusBuilder};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::net::SocketAddr;
use std::sync::OnceLock;
use std::time::{Duration, Instant};
use witan_ledger::TransactionOutcome;
use witan_p2p::Counters;
use witan_replica::host::state_sync::SyncProgress;
use witan_replica::{GroupStatus, Notice, Standing};
use witan_rpc::server::start_metrics_with_probes;
use witan_rpc::view::Health;
use witan_types::{GroupId, Header, Height, ValidatorIndex};

/// The interval at which histogram samples are aggregated; until then each sample uses memory.
const UPKEEP_INTERVAL: Duration = Duration::from_secs(5);
/// The upper bounds of the histograms' buckets, in seconds.
const BUCKETS: [f64; 14] =
    [0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0];
/// The gauges that only a group's members have.
const ENGINE_GAUGES: [&str; 2] = ["witan_view", "witan_consecutive_timeouts"];

/// Set together with the global recorder.
static INTERVALS: OnceLock<Intervals> = OnceLock::new();

/// Installs the metrics recorder and serves it, with the health probes, at `address`.
///
/// # Errors
/// [`NodeError::Metrics`] if a recorder is already installed or the address cannot be bound.
pub(crate) async fn serve(
    address: SocketAddr,
    health: impl Fn() -> Option<Health> + Clone + Send + 'static,
) -> Result<(), NodeError> {
    let refused = |error: &dyn Display| NodeError::Metrics(format!("{address}: {error}"));
    let figures = PrometheusBuilder::new()
        .set_buckets_for_metric(Matcher::Suffix("_duration_seconds".into()), &BUCKETS)
        .and_then(PrometheusBuilder::install_recorder)
        .map_err(|error| refused(&error))?;
    help::describe();
    gauge!("witan_build_info", "version" => env!("CARGO_PKG_VERSION")).set(1);
    let (shown, intervals) = (figures.clone(), INTERVALS.get_or_init(Intervals::default));
    start_metrics_with_probes(address, move || shown.render() + &intervals.render(), health)
        .await
        .map_err(|error| refused(&error))?;
    tokio::spawn(async move {
        loop {
            tokio::time::sleep(UPKEEP_INTERVAL).await;
            figures.run_upkeep();
            intervals.run_upkeep();
        }
    });
    Ok(())
}

/// Converts replica notices and status to metrics.
#[derive(Debug, Default)]
pub(crate) struct Meter {
    last_block: BTreeMap<GroupId, Instant>,
    /// The sealed height at the previous sample.
    sealed: BTreeMap<GroupId, Height>,
    /// The groups in which this node ran an engine at the previous sample.
    engines: BTreeSet<GroupId>,
}

impl Meter {
    pub(crate) fn notice(&mut self, notice: &Notice, wall_ms: u64) {
        let age = |header: &Header| Duration::from_millis(wall_ms.saturating_sub(header.time_ms));
        match notice {
            Notice::Committed(commit) => {
                let header = &commit.block.header;
                let group = header.group.to_string();
                counter!("witan_blocks_total", "group" => group.clone()).increment(1);
                let (mut applied, mut failed, mut aborted) = (0_u64, 0_u64, 0_u64);
                for receipt in &commit.receipts {
                    match receipt.outcome {
                        TransactionOutcome::Applied { .. } => applied += 1,
                        _ if receipt.outcome.is_abort() => aborted += 1,
                        _ => failed += 1,
                    }
                }
                counter!("witan_transactions_applied_total", "group" => group.clone()).increment(applied);
                counter!("witan_transactions_failed_total", "group" => group.clone()).increment(failed);
                counter!("witan_transactions_aborted_total", "group" => group.clone()).increment(aborted);
                histogram!("witan_commit_duration_seconds", "group" => group).record(age(header));
                let now = Instant::now();
                if let Some((last, intervals)) =
                    self.last_block.insert(header.group, now).zip(INTERVALS.get())
                {
                    intervals.record(header.group, now - last);
                }
                tracing::info!(
                    group = header.group.0,
                    height = header.height,
                    view = header.tag,
                    txs = applied + failed + aborted,
                    failed,
                    aborted,
                    "block"
                );
            }
            Notice::Sealed(sealed) => {
                let group = sealed.header.group.to_string();
                histogram!("witan_seal_duration_seconds", "group" => group).record(age(&sealed.header));
            }
            Notice::Expired(ids) => {
                counter!("witan_transactions_expired_total").increment(ids.len() as u64);
            }
            Notice::Dropped(list) => {
                counter!("witan_transactions_expired_total").increment(list.len() as u64);
            }
        }
    }

    #[expect(clippy::cast_precision_loss, reason = "gauges are floats; these counts stay below 2^53")]
    pub(crate) fn status(&mut self, status: &GroupStatus) {
        self.count_missed_votes(status);
        let group = status.group.to_string();
        gauge!("witan_height", "group" => group.clone()).set(status.tip.height as f64);
        gauge!("witan_sealed_height", "group" => group.clone()).set(status.sealed as f64);
        gauge!("witan_mempool_transactions", "group" => group.clone()).set(status.mempool_count as f64);
        gauge!("witan_mempool_bytes", "group" => group.clone()).set(status.mempool_bytes as f64);
        let connected = status.connected_validators.len() as f64;
        gauge!("witan_connected_validators", "group" => group.clone()).set(connected);
        gauge!("witan_validators", "group" => group.clone()).set(status.epoch.members.len() as f64);
        gauge!("witan_quorum", "group" => group.clone()).set(status.quorum as f64);
        // Primary-backup needs all members of a view, but a failover can shrink the view to one.
        let min_quorum = if status.view.is_some() { 1 } else { status.quorum };
        gauge!("witan_min_quorum", "group" => group.clone()).set(min_quorum as f64);
        gauge!("witan_epoch", "group" => group.clone()).set(status.epoch.epoch.0 as f64);
        gauge!("witan_protocol_version", "group" => group.clone()).set(f64::from(status.protocol));
        if let Some(consensus) = &status.consensus {
            gauge!("witan_view", "group" => group.clone()).set(consensus.view as f64);
            gauge!("witan_consecutive_timeouts", "group" => group)
                .set(f64::from(consensus.consecutive_timeouts));
            self.engines.insert(status.group);
        } else if self.engines.remove(&status.group) {
            end_series(status.group, &ENGINE_GAUGES);
        }
    }

    /// A seal holds only the fastest quorum's signatures, so absence from it would blame members that are merely far away.
    fn count_missed_votes(&mut self, status: &GroupStatus) {
        let before = self.sealed.insert(status.group, status.sealed).unwrap_or(status.sealed);
        if status.standing != Standing::Voter {
            return;
        }
        for (member, index) in status.epoch.members.iter().zip(0..) {
            let votes = status.connected_validators.contains(&ValidatorIndex(index));
            let missed = if votes || !status.has_quorum { 0 } else { status.sealed.saturating_sub(before) };
            counter!("witan_missed_votes_total", "validator" => member.name.clone()).increment(missed);
        }
    }

    /// Records the network's cumulative counters.
    pub(crate) fn network(&self, totals: &Counters) {
        counter!("witan_frames_sent_total").absolute(totals.frames_out);
        counter!("witan_frames_received_total").absolute(totals.frames_in);
        counter!("witan_frame_bytes_sent_total").absolute(totals.frame_bytes_out);
        counter!("witan_frame_bytes_received_total").absolute(totals.frame_bytes_in);
        counter!("witan_frames_dropped_total").absolute(totals.frames_dropped);
        counter!("witan_gossip_dropped_total").absolute(totals.gossip_dropped);
        counter!("witan_peer_misbehaviours_total").absolute(totals.misbehaviours);
    }
}

/// Adds to the equivocation counter. Stored evidence is counted at startup, so that an alert survives a restart.
pub(crate) fn accused(count: usize) {
    counter!("witan_accusations_total").increment(count as u64);
}

/// Records a group's state sync, or its absence.
#[expect(clippy::cast_precision_loss, reason = "gauges are floats; these counts stay below 2^53")]
pub(crate) fn state_sync(group: GroupId, progress: Option<&SyncProgress>) {
    let values = progress.map_or([0; 5], |it| [1, it.height.unwrap_or(0), it.keys, it.total_keys, it.bytes]);
    let names = [
        "witan_state_sync_active",
        "witan_state_sync_height",
        "witan_state_sync_keys",
        "witan_state_sync_total_keys",
        "witan_state_sync_bytes",
    ];
    for (name, value) in names.into_iter().zip(values) {
        gauge!(name, "group" => group.to_string()).set(value as f64);
    }
}

pub(crate) fn strict_read() {
    counter!("witan_strict_reads_total").increment(1);
}

pub(crate) fn strict_read_fallback(reason: &'static str) {
    counter!("witan_strict_read_fallbacks_total", "reason" => reason).increment(1);
}

/// Ends the series of a retired shard.
pub(crate) fn retired(group: GroupId) {
    let names = [
        "witan_height",
        "witan_sealed_height",
        "witan_mempool_transactions",
        "witan_mempool_bytes",
        "witan_connected_validators",
        "witan_validators",
        "witan_quorum",
        "witan_min_quorum",
        "witan_epoch",
        "witan_protocol_version",
    ];
    end_series(group, &names);
    end_series(group, &ENGINE_GAUGES);
    state_sync(group, None);
    INTERVALS.get().inspect(|intervals| intervals.remove(group));
}

/// The exporter cannot remove a series, and its last value could keep an alert firing.
fn end_series(group: GroupId, names: &[&'static str]) {
    names.iter().for_each(|&name| gauge!(name, "group" => group.to_string()).set(f64::NAN));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shard_that_retires_during_a_state_sync_stops_reporting_it() {
        let recorder = PrometheusBuilder::new().build_recorder();
        metrics::with_local_recorder(&recorder, || {
            gauge!("witan_state_sync_active", "group" => "1").set(1);
            retired(GroupId(1));
        });
        let page = recorder.handle().render();
        assert!(page.contains(r#"witan_state_sync_active{group="1"} 0"#), "{page}");
    }
}
