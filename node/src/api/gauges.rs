//! Periodic sampling of the metrics that the event loop does not see: health, peers, the disk and the process.

use crate::api::backend::{Ledgers, NodeBackend};
use metrics::gauge;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};
use witan_p2p::MAX_SUSPICION;
use witan_rpc::server::Backend as _;
use witan_storage::Storage;
use witan_types::{GroupId, NodeId};

const SAMPLE_INTERVAL: Duration = Duration::from_secs(1);
/// The gauges that end when their shard retires.
const SHARD_GAUGES: [&str; 4] =
    ["witan_slots", "witan_backlog_age_seconds", "witan_window_transactions", "witan_window_bytes"];

/// The label values of the previous sample. The exporter cannot remove a series, so those that end are overwritten.
#[derive(Default)]
struct Sampler {
    problems: BTreeSet<String>,
    validators: BTreeSet<String>,
    shards: BTreeSet<GroupId>,
}

/// Samples for the node's lifetime.
pub(crate) async fn sample(backend: Arc<NodeBackend>, storage: Storage, min_free_bytes: u64) {
    let (mut sampler, process) = (Sampler::default(), metrics_process::Collector::default());
    process.describe();
    loop {
        sampler.health(&backend);
        sampler.peers(&backend);
        sampler.slots(&backend);
        backlogs(&backend.ledgers);
        moves(&backend);
        refusal(&backend);
        queues(&backend);
        disk(&storage, min_free_bytes);
        process.collect();
        tokio::time::sleep(SAMPLE_INTERVAL).await;
    }
}

impl Sampler {
    fn health(&mut self, backend: &NodeBackend) {
        let health = backend.health();
        gauge!("witan_ready").set(u8::from(health.ready));
        gauge!("witan_voting").set(health.voting.map_or(f64::NAN, f64::from));
        let warnings = health.warnings.into_iter().map(|warning| warning.reason);
        let problems: BTreeSet<String> = health.reasons.into_iter().chain(warnings).collect();
        for reason in problems.union(&self.problems) {
            gauge!("witan_problem", "reason" => reason.clone()).set(u8::from(problems.contains(reason)));
        }
        self.problems = problems;
    }

    fn peers(&mut self, backend: &NodeBackend) {
        let peers = backend.network.peers();
        for (role, is_validator) in [("validator", true), ("follower", false)] {
            let count = peers.iter().filter(|peer| peer.validator == is_validator).count();
            gauge!("witan_peers", "role" => role).set(count as f64);
        }
        let levels: BTreeMap<NodeId, u32> = peers.iter().map(|peer| (peer.node, peer.suspicion)).collect();
        let mut former = std::mem::take(&mut self.validators);
        let directory = backend.ledgers.directory();
        for validator in
            directory.validators().iter().filter(|validator| validator.node != backend.ledgers.node)
        {
            let level = levels.get(&validator.node).copied().unwrap_or(MAX_SUSPICION);
            gauge!("witan_peer_suspicion", "validator" => validator.name.clone()).set(level);
            former.remove(&validator.name);
            self.validators.insert(validator.name.clone());
        }
        for name in former {
            gauge!("witan_peer_suspicion", "validator" => name).set(f64::NAN);
        }
    }

    fn slots(&mut self, backend: &NodeBackend) {
        let directory = backend.ledgers.directory();
        let former = std::mem::replace(&mut self.shards, directory.shards().collect());
        for group in &self.shards {
            gauge!("witan_slots", "group" => group.to_string())
                .set(directory.slots().slots_of(*group).iter().count() as f64);
        }
        for group in former.difference(&self.shards) {
            for name in SHARD_GAUGES {
                gauge!(name, "group" => group.to_string()).set(f64::NAN);
            }
        }
    }
}

pub(super) fn backlogs(ledgers: &Ledgers) {
    for (group, age) in ledgers.backlog_ages() {
        gauge!("witan_backlog_age_seconds", "group" => group.to_string()).set(age);
        let Some(limit) = ledgers.shared.window.lock().limit(group) else { continue };
        gauge!("witan_window_transactions", "group" => group.to_string()).set(limit.count as f64);
        gauge!("witan_window_bytes", "group" => group.to_string()).set(limit.bytes as f64);
    }
}

fn moves(backend: &NodeBackend) {
    let (list, directory) = (backend.diagnosis.read_moves(), backend.ledgers.directory());
    let obstacles = list.items.iter().map(|it| &it.obstacle).chain(list.shards.iter().map(|it| &it.obstacle));
    gauge!("witan_slot_map_version").set(list.map_version as f64);
    gauge!("witan_moves_active").set(directory.active_moves().count() as f64);
    gauge!("witan_moves_stuck").set(obstacles.flatten().count() as f64);
    gauge!("witan_move_sent_entries")
        .set(list.items.iter().filter_map(|it| it.sent_entries).sum::<u64>() as f64);
}

fn refusal(backend: &NodeBackend) {
    let space = backend.disk.space();
    gauge!("witan_disk_refuse_below_bytes").set(space.threshold as f64);
    gauge!("witan_refusing_writes").set(u8::from(space.is_low || !space.groups.is_empty()));
}

fn queues(backend: &NodeBackend) {
    let ages = backend.ledgers.shared.backlog().ages(Instant::now());
    gauge!("witan_queue_age_seconds", "queue" => "messages").set(ages.messages);
    gauge!("witan_queue_age_seconds", "queue" => "transactions").set(ages.transactions);
}

fn disk(storage: &Storage, min_free_bytes: u64) {
    gauge!("witan_disk_free_bytes").set(storage.free_bytes().map_or(f64::NAN, |bytes| bytes as f64));
    gauge!("witan_disk_min_free_bytes").set(min_free_bytes as f64);
    let stats = storage.ledger_db().engine_stats();
    gauge!("witan_rocksdb_file_bytes").set(stats.file_bytes as f64);
    gauge!("witan_rocksdb_memtable_bytes").set(stats.memtable_bytes as f64);
    gauge!("witan_rocksdb_cache_bytes").set(stats.cache_bytes as f64);
    gauge!("witan_rocksdb_pending_compaction_bytes").set(stats.pending_compaction_bytes as f64);
    gauge!("witan_rocksdb_throttling").set(u8::from(stats.is_throttling));
}
