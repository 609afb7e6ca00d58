//! Findings about this node.

use super::super::situation::{GroupSituation, Situation};
use super::super::words::{by_count, listed, seconds};
use super::{Found, critical, info};
use std::time::Duration;
use witan_replica::host::state_sync::{SyncPhase, SyncProgress};
use witan_replica::window::Backlog;

/// The allowance for message latency, added to the clock drift that genesis permits.
const CLOCK_NOISE_MS: u64 = 1_000;
/// The median fsync latency of a slow disk: several views may time out while one block becomes durable.
const SLOW_SYNC: Duration = Duration::from_millis(500);
/// The minimum number of fsyncs for a meaningful median.
const MIN_SYNCS: usize = 3;
/// The time after which an unfinished fsync counts as hung.
const HUNG_SYNC: Duration = Duration::from_secs(2);
/// The wait inside the node from which it counts as overloaded. By default, a view times out after as long.
const OVERLOADED_AFTER: Duration = Duration::from_secs(1);
/// The time without a block after which a full mempool makes the node not ready.
const FULL_FOR: Duration = Duration::from_secs(5);

/// Reports that the node is starting or stopping, or that its event loop has stalled.
pub(super) fn liveness(situation: &Situation, found: &mut Vec<Found>) {
    let me = situation.node.as_str();
    if !situation.live {
        let text = format!("{me}'s event loop has been stalled for 5 seconds.");
        found.push(critical(
            "STALLED",
            None,
            &[me],
            text,
            format!("Check {me}'s disk and CPU, then restart it."),
        ));
    }
    if situation.stopping {
        let text = format!("{me} is shutting down on request.");
        found.push(critical("STOPPING", None, &[me], text, "Start it again when you need it.".to_owned()));
    } else if situation.groups.is_empty() {
        let text = format!("{me} is starting: no group is open yet.");
        found.push(critical("STARTING", None, &[me], text, "Wait a moment.".to_owned()));
    }
}

/// Reports that a quorum sealed a chain that conflicts with this node's.
pub(super) fn forked(situation: &Situation, found: &mut Vec<Found>) {
    let me = situation.node.as_str();
    for group in
        situation.groups.iter().filter(|it| it.contradicted && !situation.abandoned.contains(&it.group))
    {
        let text = format!(
            "{me} is at block {} of group {}, but a quorum has sealed a block that does not extend it: the \
             chain has forked.",
            group.height, group.group
        );
        let fix = "Stop writing, and compare the members with `witan testnet check`: some are Byzantine or have lost \
         their voting records, for example by restoring data/consensus. See \"A forked chain\" in \
         docs/recovery.md for recovery."
            .to_owned();
        found.push(critical("FORKED", Some(group.group), &[me], text, fix));
    }
}

/// Reports clock skew: this node's if it deviates from the median, otherwise that of each deviating validator.
pub(super) fn clock(situation: &Situation, found: &mut Vec<Found>) {
    let limit = situation.max_drift_ms.saturating_add(CLOCK_NOISE_MS);
    let median = median_ahead(&situation.clocks);
    let me = situation.node.as_str();
    let fix = |who: &str| {
        format!(
            "Synchronize {who}'s clock (NTP): a validator delays its vote while its clock is more than {} \
             ms behind a block's time.",
            situation.max_drift_ms
        )
    };
    if median.unsigned_abs() > limit {
        let others: Vec<&str> = situation.clocks.iter().map(|(name, _)| name.as_str()).collect();
        let way = if median < 0 { "ahead of" } else { "behind" };
        let text = format!(
            "{me}'s clock is {} {way} the clocks of {}.",
            seconds(median.unsigned_abs()),
            listed(&others)
        );
        found.push(critical("CLOCK_SKEW", None, &[me], text, fix(me)));
        return;
    }
    for (name, ahead) in situation.clocks.iter().filter(|(_, ahead)| ahead.unsigned_abs() > limit) {
        let way = if *ahead < 0 { "behind" } else { "ahead of" };
        let text = format!("{name}'s clock is {} {way} {me}'s.", seconds(ahead.unsigned_abs()));
        found.push(info("CLOCK_SKEW", None, &[name], text, fix(name)));
    }
}

/// Returns the median clock offset, counting this node as zero. Of two middle values it takes the one nearer to zero,
/// so that one wrong clock never makes another node's look wrong.
fn median_ahead(others: &[(String, i64)]) -> i64 {
    let mut ahead: Vec<i64> = others.iter().map(|(_, ahead)| *ahead).chain([0]).collect();
    ahead.sort_unstable();
    let middle = [(ahead.len() - 1) / 2, ahead.len() / 2].map(|place| ahead.get(place).copied().unwrap_or(0));
    middle.into_iter().min_by_key(|ahead| ahead.unsigned_abs()).unwrap_or(0)
}

/// Reports block time that is ahead of this node's clock for a reason other than clock skew. Expiry follows block time,
/// so transactions with a later expiry still commit if the maximum lifetime permits one.
pub(super) fn block_time(situation: &Situation, found: &mut Vec<Found>) {
    let me = situation.node.as_str();
    if let Some(group) = expires_everything(situation) {
        let text = format!(
            "The latest block of group {} is {} ahead of {me}'s clock, and the maximum transaction lifetime \
             is {}: every new transaction is rejected as expired.",
            group.group,
            seconds(group.ahead_ms),
            seconds(situation.max_tx_lifetime_ms)
        );
        let fix = "Synchronize the clocks (NTP). If they are already correct, then most of them were ahead earlier, \
         or the genesis timeMs is in the future. Block time never decreases, so wait until the clocks have \
         caught up with it."
            .to_owned();
        return found.push(critical("CLOCK_SKEW", Some(group.group), &[me], text, fix));
    }
    let limit = situation.max_drift_ms.saturating_add(CLOCK_NOISE_MS);
    let ahead = situation.groups.iter().max_by_key(|group| group.ahead_ms);
    let Some(group) = ahead.filter(|group| group.ahead_ms > limit) else { return };
    if found.iter().any(|found| found.finding.reason == "CLOCK_SKEW") {
        return;
    }
    let text = format!(
        "The latest block of group {} is {} ahead of {me}'s clock: transactions that expire before its time \
         are rejected.",
        group.group,
        seconds(group.ahead_ms)
    );
    let fix = "Synchronize the clocks (NTP). If they are already correct, then most of them were ahead earlier, or \
     the genesis timeMs is in the future. Transactions with a later expiry still commit."
        .to_owned();
    found.push(info("CLOCK_SKEW", Some(group.group), &[me], text, fix));
}

/// Returns a group whose block time leads the validators' median clock by a transaction's whole lifetime, so that no
/// expiry derived from a client's clock is accepted. The median keeps one wrong clock, including this node's, from
/// triggering this.
pub(in crate::api::backend::diagnosis::explain) fn expires_everything(
    situation: &Situation,
) -> Option<&GroupSituation> {
    let median = median_ahead(&situation.clocks);
    let limit = situation.max_tx_lifetime_ms.max(situation.max_drift_ms.saturating_add(CLOCK_NOISE_MS));
    let group = situation.groups.iter().max_by_key(|group| group.ahead_ms)?;
    (group.ahead_ms.saturating_sub(median.max(0).unsigned_abs()) >= limit).then_some(group)
}

/// Reports the groups that need or fetch a snapshot.
pub(super) fn state_sync(situation: &Situation, found: &mut Vec<Found>) {
    let me = situation.node.as_str();
    for (group, SyncProgress { phase, height, keys, total_keys, sources, .. }) in &situation.state_sync {
        let snapshot = format!(
            "a snapshot of group {group}{}",
            height.map(|it| format!(" at block {it}")).unwrap_or_default()
        );
        let wait = "Wait: it then fetches the later blocks. A restart keeps the progress.";
        let (text, fix) = match phase {
            SyncPhase::Blocked => (
                format!(
                    "{me} cannot catch up in group {group}: its peers have pruned the blocks that it needs."
                ),
                "Set sync.mode to \"auto\", restore a recent snapshot, or connect a peer that has those blocks.",
            ),
            SyncPhase::Waiting => (
                format!("{me} is waiting to fetch {snapshot}."),
                "It fetches one group at a time. If this lasts, check that a peer is connected that serves snapshots.",
            ),
            SyncPhase::Preparing => (format!("{me} is waiting for its peers to export {snapshot}."), wait),
            SyncPhase::Downloading => {
                let peers = by_count(*sources, "peer", "peers");
                (
                    format!(
                        "{me} is fetching {snapshot}: it has {keys} of {total_keys} keys, from {sources} {peers}."
                    ),
                    wait,
                )
            }
            SyncPhase::Installing => {
                (format!("{me} is installing {snapshot}, with {total_keys} keys."), wait)
            }
        };
        found.push(critical("SYNCING", Some(*group), &[me], text, fix.to_owned()));
    }
}

/// Reports that the node is catching up.
pub(super) fn syncing(situation: &Situation, found: &mut Vec<Found>) {
    let me = situation.node.as_str();
    let replaying = situation.groups.iter().filter(|group| !situation.state_sync.contains_key(&group.group));
    for group in
        replaying.clone().filter(|it| it.behind().is_none() && situation.catching_up.contains(&it.group))
    {
        let (shard, sealed) = (group.group, group.sealed);
        let text = format!(
            "{me} is catching up: it has sealed block {sealed} in group {shard}, and has yet to reach the \
             height of a quorum."
        );
        let fix = "Wait. Until then it forwards reads of keys to the members, and refuses scans.";
        found.push(critical("SYNCING", Some(shard), &[me], text, fix.to_owned()));
    }
    for (group, behind) in replaying.filter_map(|group| Some((group, group.behind()?))) {
        let sources = group.members.iter().filter(|member| member.reached && !member.is_me);
        let sources: Vec<&str> = sources.map(|member| member.name.as_str()).collect();
        let text = format!(
            "{me} is catching up: it has sealed block {} of {} in group {}, and is fetching the remaining \
             {behind} from {}.",
            group.sealed,
            group.sealed_elsewhere,
            group.group,
            if sources.is_empty() { "its peers".to_owned() } else { listed(&sources) }
        );
        let fix = match group.seal_rate.filter(|speed| *speed > 0) {
            Some(speed) => format!(
                "Wait: at the recent rate of {speed} blocks per second this takes {}, plus the time for new \
                 blocks. Reads may be stale, and report their height.",
                seconds(behind.saturating_mul(1000) / speed)
            ),
            None => "Wait until it has caught up. Reads may be stale, and report their height.".to_owned(),
        };
        found.push(critical("SYNCING", Some(group.group), &[me], text, fix));
    }
}

/// Reports a full mempool: as backpressure while blocks drain it, otherwise as a stall that affects readiness.
pub(super) fn mempool(situation: &Situation, found: &mut Vec<Found>) {
    let me = situation.node.as_str();
    for group in situation.groups.iter().filter(|group| group.mempool.is_full()) {
        let fill = group.mempool;
        let text = format!(
            "{me}'s mempool for group {} is full ({} of {} transactions, {} of {} bytes), so new \
             transactions are rejected.",
            group.group, fill.transactions, fill.max_transactions, fill.bytes, fill.max_bytes
        );
        let (name, group_id) = ("MEMPOOL_FULL", Some(group.group));
        found.push(if !group.has_quorum() || group.stalled >= FULL_FOR {
            let fix = format!("It will drain once group {} produces blocks again.", group.group);
            critical(name, group_id, &[me], text, fix)
        } else {
            let fix = format!(
                "Reduce the load, or raise mempool.max_transactions and mempool.max_bytes in {me}'s config.toml."
            );
            info(name, group_id, &[me], text, fix)
        });
    }
}

/// Reports refused writes. The node stays ready, because it still serves reads and deletes.
pub(super) fn space(situation: &Situation, found: &mut Vec<Found>) {
    let (me, space) = (situation.node.as_str(), &situation.space);
    let fix = |who: &str| {
        format!("Enlarge the disk or run `witan db prune` on {who}. Writes resume without a restart.")
    };
    if space.is_low {
        let free = space.free_bytes / 1_000_000;
        let [threshold, resume] =
            [space.threshold, space.resume_bytes()].map(|bytes| bytes.div_ceil(1_000_000));
        let text = format!(
            "{me} refuses new writes: its free disk space fell below storage.refuse_below_bytes \
             ({threshold} MB). It has {free} MB, and needs {resume} MB to resume."
        );
        found.push(info("LOW_DISK", None, &[me], text, fix(me)));
    }
    for (group, names) in &space.groups {
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        let text =
            format!("Group {group} refuses new writes because disk space is low on {}.", listed(&names));
        found.push(info("LOW_DISK", Some(*group), &names, text, fix(&listed(&names))));
    }
}

/// Reports long queues. The node stays ready, because taking it out of service would overload the others.
pub(super) fn overloaded(situation: &Situation, found: &mut Vec<Found>) {
    let (me, queues) = (situation.node.as_str(), situation.queues);
    let (age, what) = match queues.messages >= OVERLOADED_AFTER {
        true => (queues.messages, "messages from validators"),
        false => (queues.transactions, "transactions"),
    };
    if age >= OVERLOADED_AFTER {
        let age = seconds(u64::try_from(age.as_millis()).unwrap_or(u64::MAX));
        let text = format!("{me} is overloaded: {what} wait {age} in its queue.");
        let fix =
            format!("Reduce the load, or give {me} more CPU. Check for other busy processes on its host.");
        found.push(info("OVERLOADED", None, &[me], text, fix));
    }
}

/// Reports accepted transactions that are not executed. The node stays ready, because the cause may lie elsewhere.
pub(super) fn old_backlog(situation: &Situation, found: &mut Vec<Found>) {
    let (me, limit) = (situation.node.as_str(), Backlog::old_after(&situation.parameters));
    for (group, age) in situation.backlog_ages.iter().filter(|(_, age)| **age > limit) {
        let age = seconds(u64::try_from(age.as_millis()).unwrap_or(u64::MAX));
        let text = format!("{me} has a backlog for group {group}: an accepted transaction has waited {age}.");
        let fix = "Check that the group's members are reachable and admit transactions, or reduce the load.";
        found.push(info("OLD_BACKLOG", Some(*group), &[me], text, fix.to_owned()));
    }
}

/// Reports slow fsyncs of the consensus log, which delay votes but lose no data.
pub(super) fn disk(situation: &Situation, found: &mut Vec<Found>) {
    let (me, disk) = (situation.node.as_str(), situation.disk);
    let ms = |time: Duration| seconds(u64::try_from(time.as_millis()).unwrap_or(u64::MAX));
    let is_slow = disk.syncs >= MIN_SYNCS && disk.median >= SLOW_SYNC;
    let hangs = disk.under_way.filter(|since| *since >= HUNG_SYNC);
    let text = match hangs {
        Some(since) => {
            format!("{me}'s disk is slow: an fsync of its consensus log has been running for {}.", ms(since))
        }
        None if is_slow => format!(
            "{me}'s disk is slow: the last {} fsyncs of its consensus log took a median of {} and a maximum of {}.",
            disk.syncs,
            ms(disk.median),
            ms(disk.longest)
        ),
        None => return,
    };
    let fix =
        format!("Check {me}'s disk and other processes that write to it: every vote waits for an fsync.");
    found.push(info("SLOW_DISK", None, &[me], text, fix));
}

/// Reports active injected faults.
pub(super) fn faults(situation: &Situation, found: &mut Vec<Found>) {
    if situation.faults.is_empty() {
        return;
    }
    let me = situation.node.as_str();
    let count = situation.faults.len();
    let text = format!(
        "{me} has {count} injected {}: {}.",
        by_count(count, "fault", "faults"),
        situation.faults.join("; ")
    );
    found.push(info(
        "FAULT",
        None,
        &[me],
        text,
        format!(
            "Clear {} with `witan testnet fault heal`, or call fault_clear on {me}.",
            by_count(count, "it", "them")
        ),
    ));
}

/// Formats the duration of a group's stall.
pub(super) fn waited(group: &GroupSituation) -> String {
    seconds(u64::try_from(group.stalled.as_millis()).unwrap_or(u64::MAX))
}
