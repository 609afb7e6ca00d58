//! The draining of the outbox, and its reports to the [admission window](witan_replica::window).

use super::outbox::{FORWARD_AGAIN, RETRY_DELAY};
use super::responses::is_refusal;
use super::{RemoteGroups, lock};
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::MissedTickBehavior;
use witan_consensus::engine::Tick;
use witan_replica::Admission;
use witan_replica::window::Presence;
use witan_types::{GroupId, IdentifiedTransaction, NodeId};

/// The interval at which every group is checked for due transactions, and reported to the window.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// The maximum number of concurrent retries per member of a group.
const MAX_RETRIES: usize = 4;
/// A node that reaches no member refuses new transactions once one has waited this long.
const CUT_OFF_AFTER: Duration = Duration::from_secs(5);

impl RemoteGroups {
    /// Resubmits unfinished outbox transactions for the node's lifetime.
    pub(crate) async fn run_retries(&self) {
        self.drain(POLL_INTERVAL).await;
    }

    /// Each retry that ends starts the next, so every member sets its own pace.
    async fn drain(&self, poll_interval: Duration) {
        let mut poll = tokio::time::interval(poll_interval);
        poll.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut retries = FuturesUnordered::new();
        let mut running: BTreeMap<(GroupId, NodeId), usize> = BTreeMap::new();
        loop {
            let groups = tokio::select! {
                _ = poll.tick() => self.expire(),
                Some((group, node)) = retries.next() => {
                    running.entry((group, node)).and_modify(|count| *count -= 1);
                    BTreeSet::from([group])
                }
            };
            let now = self.started.elapsed();
            for group in groups {
                self.report_backlog(now, group);
                while lock(&self.kept).has_due(now, group) {
                    let mut free = self.in_turn(group);
                    free.retain(|node| running.get(&(group, *node)).is_none_or(|count| *count < MAX_RETRIES));
                    let Some((node, list)) = lock(&self.kept).next_retry(now, group, &free) else { break };
                    *running.entry((group, node)).or_default() += 1;
                    retries.push(self.retry(group, node, list));
                }
            }
        }
    }

    /// Drops expired transactions. Returns the remote shards, and those that were remote and still have transactions.
    fn expire(&self) -> BTreeSet<GroupId> {
        let mut kept = lock(&self.kept);
        kept.expire(self.clock.wall_ms());
        kept.groups().chain(self.groups()).collect()
    }

    /// Offers transactions to a member, and pauses unless it takes one or reports its end.
    async fn retry(
        &self,
        group: GroupId,
        node: NodeId,
        list: Vec<IdentifiedTransaction>,
    ) -> (GroupId, NodeId) {
        let said = self.offer(node, group, &list).await;
        if said.values().all(|it| is_refusal(it) && !matches!(it, Admission::Expired | Admission::Elsewhere))
        {
            tokio::time::sleep(RETRY_DELAY).await;
        }
        (group, node)
    }

    /// Reports a shard's backlog, unless it is hosted and so reported by the event loop.
    pub(super) fn report_backlog(&self, now: Duration, group: GroupId) {
        let members = self.topology.directory.get().members(group).len();
        // Held to the end, so that reports arrive in order.
        let kept = lock(&self.kept);
        let mut backlog = kept.backlog(group, &self.parameters, members);
        // Unless a client waits for it, only a resubmission reveals a commit.
        backlog.target += FORWARD_AGAIN + POLL_INTERVAL;
        backlog.is_cut_off = kept.age(now, group) >= self.parameters.scale(CUT_OFF_AFTER)
            && self.connected_members(group).is_empty();
        let mut window = self.window.lock();
        // Checked under the lock, so that this report cannot follow the event loop's first.
        if self.has(group) {
            window.observe(Tick(now), group, backlog);
        }
    }

    /// The longest wait of a transaction in the outbox.
    pub(crate) fn backlog_age(&self, group: GroupId) -> Duration {
        lock(&self.kept).age(self.started.elapsed(), group)
    }

    /// Adds what the outbox knows of a transaction to its presence in the hosted groups.
    pub(crate) fn presence(&self, group: GroupId, tx: &IdentifiedTransaction, hosted: Presence) -> Presence {
        let kept = lock(&self.kept);
        if kept.group_of(&tx.id()).is_some() {
            Presence::Known
        } else if hosted != Presence::Known && self.has(group) {
            Presence::New { pending_of_signer: kept.count_of(&tx.transaction.signer) }
        } else {
            hosted
        }
    }
}

#[cfg(test)]
mod tests;
