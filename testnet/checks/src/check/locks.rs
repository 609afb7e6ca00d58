//! The orphan lock check: no key stays locked after its transaction has finished or exceeded its
//! maximum lifetime.

use super::evidence::Evidence;
use super::report::{Finding, Verdict};
use super::{LiveNode, Network, Source};
use crate::Promise;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::{Instant, sleep};
use witan_rpc::{LockView, TxStatusView};
use witan_types::{GroupId, Height, TxId};

/// The number of blocks that a group must commit during the check before a finished transaction's
/// lock counts as orphaned.
const BLOCKS: u64 = 2;

/// A lock holder: the reporting node's index, the group, the transaction, and the height since
/// which it has been in flight.
type Holder = (usize, GroupId, TxId, Height);

pub(super) async fn check<S: Source>(network: &mut Network<'_, S>) -> Finding {
    let mut finding = Finding::of(Promise::NoOrphans);
    let before: Vec<Vec<Height>> = heights(network);
    let (first, answers) = list_locks(network, &mut finding).await;
    let seen = first.len();
    let prepare = Duration::from_millis(network.genesis.parameters.prepare_timeout_ms);
    let held = still_held(network, first, prepare * 2 + network.waits.lock, &mut finding).await;
    let over = finished(network, &held).await;
    let held = if over.is_empty() {
        held
    } else {
        still_held(network, held, network.waits.decision, &mut finding).await
    };
    network.refresh().await;
    for (holder, lock) in &held {
        check_lock(network, &before, (*holder, lock), over.get(holder), &mut finding).await;
    }
    let left = held.len();
    finding.covered = format!("{seen} locks on {}, {left} still held after waiting", network.names());
    if answers == 0 {
        finding.verdict = Verdict::NotJudged;
    }
    finding
}

/// Returns the height of each group, indexed by node and then by group.
fn heights<S: Source>(network: &Network<'_, S>) -> Vec<Vec<Height>> {
    let of = |live: &LiveNode<'_, S>| {
        network.groups().map(|group| live.group(group).map_or(0, |status| status.height)).collect()
    };
    network.live_nodes.iter().map(of).collect()
}

/// Returns one lock per holder, and the number of successful responses.
async fn list_locks<S: Source>(
    network: &Network<'_, S>,
    finding: &mut Finding,
) -> (BTreeMap<Holder, LockView>, usize) {
    let (mut found, mut answers) = (BTreeMap::new(), 0_usize);
    for (index, live) in network.live_nodes.iter().enumerate() {
        for group in network.groups().filter(|group| live.group(*group).is_some()) {
            match live.source.locks(group).await {
                Ok(locks) => {
                    answers = answers.saturating_add(1);
                    for lock in locks {
                        found.entry((index, group, lock.tx_id, lock.since_height)).or_insert(lock);
                    }
                }
                Err(error) => finding.add_gap(format!("group {group} on {}: {error}", live.name())),
            }
        }
    }
    (found, answers)
}

/// Polls for up to `wait` and returns the locks in `held` that were never released.
async fn still_held<S: Source>(
    network: &Network<'_, S>,
    mut held: BTreeMap<Holder, LockView>,
    wait: Duration,
    finding: &mut Finding,
) -> BTreeMap<Holder, LockView> {
    let until = Instant::now() + wait;
    while !held.is_empty() && Instant::now() < until {
        sleep(network.waits.look).await;
        let (now, _) = list_locks(network, finding).await;
        held.retain(|holder, _| now.contains_key(holder));
    }
    held
}

/// Returns the holders whose transaction is final according to the node that reports the lock, with
/// that status.
async fn finished<S: Source>(
    network: &Network<'_, S>,
    held: &BTreeMap<Holder, LockView>,
) -> BTreeMap<Holder, TxStatusView> {
    let mut over = BTreeMap::new();
    for holder in held.keys() {
        let Some(live) = network.live_nodes.get(holder.0) else { continue };
        if let Ok(status) = live.source.transaction(holder.2).await
            && status.status.is_final()
        {
            over.insert(*holder, status);
        }
    }
    over
}

async fn check_lock<S: Source>(
    network: &Network<'_, S>,
    before: &[Vec<Height>],
    ((index, group, tx_id, since_height), lock): (Holder, &LockView),
    over: Option<&TxStatusView>,
    finding: &mut Finding,
) {
    let Some(live) = network.live_nodes.get(index) else { return };
    let now = live.group(group).map_or(0, |status| status.height);
    let of_group = network.groups().position(|entry| entry == group);
    let was = of_group.and_then(|at| before.get(index)?.get(at)).copied().unwrap_or(0);
    let parameters = &network.genesis.parameters;
    let longest_ms = parameters.max_tx_lifetime_ms.saturating_add(2 * parameters.prepare_timeout_ms);
    let age_ms = age(live, group, since_height, now).await;
    let why = match (over, age_ms) {
        (_, Some(age_ms)) if age_ms > longest_ms => {
            format!("held for {} s of block time, above the limit of {} s", age_ms / 1000, longest_ms / 1000)
        }
        (Some(over), _) if now >= was.saturating_add(BLOCKS) => {
            format!(
                "the transaction is {}, and the group has since committed {} blocks",
                over.status.name(),
                now.saturating_sub(was)
            )
        }
        (Some(_), _) => {
            return finding.add_gap(format!(
                "locks of group {group} on {}: the group is not committing blocks",
                live.name()
            ));
        }
        (None, _) => {
            return finding.add_gap(format!("locks of pending transactions in group {group}"));
        }
    };
    finding.add_violation(Evidence::Lock {
        node: live.name().to_owned(),
        group,
        key: witan_rpc::encoding::write_hex(lock.key.as_ref()),
        tx_id: tx_id.to_string(),
        since_height,
        why,
    });
}

/// Returns the block time elapsed between two heights of a group, in milliseconds.
async fn age<S: Source>(live: &LiveNode<'_, S>, group: GroupId, from: Height, to: Height) -> Option<u64> {
    let (from, to) = (live.source.blocks(group, from, 1).await, live.source.blocks(group, to, 1).await);
    let time = |page: Result<Vec<witan_rpc::BlockView>, _>| Some(page.ok()?.first()?.time_ms);
    Some(time(to)?.saturating_sub(time(from)?))
}
