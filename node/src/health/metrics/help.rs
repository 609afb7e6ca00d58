//! The HELP text of every metric.

use metrics::{describe_counter, describe_gauge, describe_histogram};

/// Counters start at 0 with the process.
const COUNTERS: &[(&str, &str)] = &[
    ("witan_blocks_total", "Blocks executed and flushed"),
    ("witan_transactions_applied_total", "Transactions executed successfully"),
    ("witan_transactions_failed_total", "Transactions executed without effect"),
    ("witan_transactions_aborted_total", "Aborted cross-shard transactions that this group coordinated"),
    ("witan_transactions_expired_total", "Transactions that expired in the mempool"),
    ("witan_transactions_refused_total", "Client transactions refused for lack of room"),
    (
        "witan_missed_votes_total",
        "Blocks sealed while this node voted and that member was unreachable or not voting",
    ),
    ("witan_accusations_total", "Equivocations detected, including those before a restart"),
    ("witan_frames_sent_total", "Messages sent on validator links"),
    ("witan_frames_received_total", "Messages received on validator links"),
    ("witan_frame_bytes_sent_total", "Bytes sent on validator links"),
    ("witan_frame_bytes_received_total", "Bytes received on validator links"),
    ("witan_frames_dropped_total", "Messages lost to a full queue or a broken connection"),
    (
        "witan_gossip_dropped_total",
        "Gossip dropped for a full queue, the sender's rate or its size; outbound messages count once per peer",
    ),
    ("witan_peer_misbehaviours_total", "Protocol violations by peers"),
    ("witan_rpc_errors_total", "RPC calls that returned an error"),
    ("witan_rpc_rate_limited_total", "RPC calls refused by the rate limit or rpc.max_calls"),
    ("witan_connection_limit_total", "Connections closed or refused at a connection limit"),
    ("witan_strict_reads_total", "Strict reads that clients requested"),
    (
        "witan_strict_read_fallbacks_total",
        "Strict reads that a poll could not serve, and that needed a transaction",
    ),
    ("witan_signer_refusals_total", "Statements that the remote signer refused"),
    ("witan_log_lines_dropped_total", "Log lines lost because stderr blocked or failed"),
    ("witan_state_sync_rejected_total", "Invalid state sync responses from peers"),
    ("witan_state_sync_served_bytes_total", "Snapshot bytes sent to peers"),
];

/// Gauges are sampled once a second.
const GAUGES: &[(&str, &str)] = &[
    ("witan_height", "Latest executed block"),
    ("witan_sealed_height", "Latest sealed block; leaders pause at 16 unsealed blocks"),
    ("witan_mempool_transactions", "Transactions in the mempool"),
    ("witan_mempool_bytes", "Size of the mempool"),
    ("witan_backlog_age_seconds", "Longest wait of a pending transaction that this node accepted"),
    ("witan_window_transactions", "Transactions that this node's clients may have pending"),
    ("witan_window_bytes", "Bytes that this node's clients may have pending"),
    ("witan_validators", "Members of the group"),
    ("witan_quorum", "Votes that the group needs"),
    ("witan_min_quorum", "Fewest members that keep the group running: the quorum, or 1 under primary-backup"),
    ("witan_connected_validators", "Reachable voting members, including this one"),
    ("witan_epoch", "Current epoch"),
    ("witan_protocol_version", "Protocol version of the current epoch"),
    ("witan_view", "Current view; validators only"),
    ("witan_consecutive_timeouts", "Consecutive views that timed out; validators only"),
    ("witan_slots", "Slots that the shard owns"),
    ("witan_slot_map_version", "Version of the slot map; it rises with each completed move"),
    ("witan_moves_active", "Unfinished slot moves"),
    ("witan_moves_stuck", "Slot moves, and added or drained shards, that cannot advance"),
    ("witan_move_sent_entries", "Entries sent by the unfinished moves whose source this node hosts"),
    ("witan_build_info", "Always 1"),
    (
        "witan_tls_certificate_not_before_seconds",
        "Unix time from which the served chain is valid; absent without TLS",
    ),
    (
        "witan_tls_certificate_not_after_seconds",
        "Unix time at which the served chain expires; absent without TLS",
    ),
    ("witan_reload_failed", "1 while a certificate or token file is unusable"),
    ("witan_ready", "1 if the node is ready to serve clients"),
    ("witan_signer_connected", "1 if the remote signer answers, else 0; absent with a local key"),
    ("witan_voting", "1 if this validator votes in all its groups, else 0; NaN on a follower"),
    (
        "witan_problem",
        "1 while this readiness failure or warning applies to the node; absent until it first does",
    ),
    ("witan_peers", "Connected peers: validator or follower"),
    ("witan_peer_suspicion", "Phi of the failure detector; 99 if disconnected, NaN once removed"),
    ("witan_queue_age_seconds", "Recent wait inside the node: messages from validators, or transactions"),
    ("witan_disk_free_bytes", "Free space on the fuller of the data disks"),
    ("witan_disk_min_free_bytes", "Free space below which the node stops"),
    ("witan_disk_refuse_below_bytes", "Free space below which the node refuses new writes"),
    (
        "witan_refusing_writes",
        "1 while the node refuses new writes because it or a shard is low on disk space",
    ),
    ("witan_rocksdb_file_bytes", "Size of the ledger's table and blob files"),
    ("witan_rocksdb_memtable_bytes", "Size of the ledger's memtables"),
    ("witan_rocksdb_cache_bytes", "Size of the block cache"),
    ("witan_rocksdb_pending_compaction_bytes", "Estimated bytes that compaction has yet to rewrite"),
    ("witan_rocksdb_throttling", "1 while RocksDB delays or stops writes"),
    ("witan_state_sync_active", "1 while the group needs or fetches a snapshot; absent until it first does"),
    ("witan_state_sync_height", "Height of the snapshot being fetched"),
    ("witan_state_sync_total_keys", "Keys in the snapshot being fetched"),
    ("witan_state_sync_keys", "Snapshot keys verified so far"),
    ("witan_state_sync_bytes", "Snapshot bytes verified so far"),
];

/// Histograms and summaries.
const DISTRIBUTIONS: &[(&str, &str)] = &[
    ("witan_block_interval_seconds", "Time between flushed blocks"),
    ("witan_commit_duration_seconds", "Time from a block's timestamp until it is executed and flushed"),
    ("witan_seal_duration_seconds", "Time from a block's timestamp until it is sealed"),
    ("witan_rpc_duration_seconds", "Duration of RPC calls, including any wait for a transaction"),
    ("witan_fsync_duration_seconds", "Duration of the consensus log's fsyncs"),
    ("witan_signer_duration_seconds", "Time from a request to the remote signer until its answer"),
];

pub(super) fn describe() {
    COUNTERS.iter().for_each(|(name, help)| describe_counter!(*name, *help));
    GAUGES.iter().for_each(|(name, help)| describe_gauge!(*name, *help));
    DISTRIBUTIONS.iter().for_each(|(name, help)| describe_histogram!(*name, *help));
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn the_manual_lists_every_metric_with_its_help() {
        let rows = include_str!("../../../../docs/monitoring.md").lines().filter_map(|line| {
            let (name, _) = line.strip_prefix("| `")?.split_once(['{', '`'])?;
            let (_, help) = line.strip_suffix(" |")?.rsplit_once("| ")?;
            name.starts_with("witan_").then_some((name, help))
        });
        let described: BTreeSet<_> = [COUNTERS, GAUGES, DISTRIBUTIONS].concat().into_iter().collect();
        assert_eq!(rows.collect::<BTreeSet<_>>(), described);
    }
}
