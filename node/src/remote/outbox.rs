//! The outbox of transactions for remote groups.
//!
//! A transaction stays until it is final or expired. It is offered to members in turn until one admits it, and then
//! resubmitted periodically in case that member fails.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use witan_ledger::cost::Cost;
use witan_ledger::mempool::{Load, Loads};
use witan_ledger::{Limits, Mempool, Origin, Refusal};
use witan_replica::Admission;
use witan_replica::window::Backlog;
use witan_types::genesis::Parameters;
use witan_types::{Account, GroupId, IdentifiedTransaction, NodeId, TxId};

use super::fitting;

/// The retry delay for a transaction that no member has admitted.
pub(crate) const RETRY_DELAY: Duration = Duration::from_secs(1);
/// The resubmission delay for a transaction that a member has admitted.
pub(crate) const FORWARD_AGAIN: Duration = Duration::from_secs(3);

/// The stored transactions, bounded by mempool limits.
#[derive(Debug)]
pub(crate) struct Outbox {
    pool: Mempool,
    waiting: BTreeMap<TxId, Waiting>,
    queues: BTreeMap<GroupId, Queue>,
}

/// The transactions for one group.
#[derive(Debug, Default)]
struct Queue {
    /// All of them, by due time and then by arrival, so that those which members refuse cannot starve the others.
    schedule: BTreeMap<(Duration, u64), TxId>,
    /// When each was stored that no member has reported started or ended, by arrival.
    pending: BTreeMap<u64, Duration>,
    /// The load of the pending ones.
    loads: Loads,
    /// The running totals of [`Backlog`].
    drained: Load,
    executed: Load,
}

impl Queue {
    fn due(&self, now: Duration) -> impl Iterator<Item = &TxId> {
        self.schedule.range(..=(now, u64::MAX)).map(|(_, id)| id)
    }

    fn reschedule(&mut self, id: TxId, waiting: &mut Waiting, due: Duration) {
        self.schedule.remove(&(waiting.due, waiting.arrival));
        self.schedule.insert((due, waiting.arrival), id);
        waiting.due = due;
    }

    /// Stops counting a transaction as pending. One member's word suffices, because a lie only widens the window.
    fn settle(&mut self, waiting: &Waiting, is_executed: bool) {
        if self.pending.remove(&waiting.arrival).is_none() {
            return;
        }
        self.loads.remove(waiting.origin, waiting.load);
        if is_executed {
            self.executed = self.executed + waiting.load;
            if matches!(waiting.origin, Origin::Client(_)) {
                self.drained = self.drained + waiting.load;
            }
        }
    }
}

#[derive(Debug)]
struct Waiting {
    group: GroupId,
    origin: Origin,
    load: Load,
    arrival: u64,
    /// The member that got the latest retry, or else the first to answer.
    asked: Option<NodeId>,
    /// The next submission time, on the node's monotonic clock.
    due: Duration,
    /// The members that reported it final, expired or moved.
    ended: BTreeSet<NodeId>,
    /// Whether a retry or a second request has taken it up.
    is_repeated: bool,
}

impl Outbox {
    pub(crate) fn new(limits: Limits) -> Outbox {
        Outbox { pool: Mempool::new(limits), waiting: BTreeMap::new(), queues: BTreeMap::new() }
    }

    /// Stores a verified transaction, which the caller must forward immediately. Returns false if it was already
    /// stored.
    ///
    /// # Errors
    /// If a limit would be exceeded.
    pub(crate) fn keep(
        &mut self,
        now: Duration,
        origin: Origin,
        group: GroupId,
        pooled: IdentifiedTransaction,
    ) -> Result<bool, Refusal> {
        // The state is remote, so only the size contributes to the cost.
        let (id, cost, arrival) = (pooled.id(), Cost::minimum(&pooled), self.pool.next_arrival());
        match self.pool.admit(pooled, origin, cost) {
            Ok(()) => {
                let (due, load, ended) = (now.saturating_add(RETRY_DELAY), Load::from(cost), BTreeSet::new());
                let queue = self.queues.entry(group).or_default();
                queue.schedule.insert((due, arrival), id);
                queue.pending.insert(arrival, now);
                queue.loads.add(origin, load);
                let waiting =
                    Waiting { group, origin, load, arrival, asked: None, due, ended, is_repeated: false };
                self.waiting.insert(id, waiting);
                Ok(true)
            }
            Err(Refusal::Duplicate) => {
                self.waiting.entry(id).and_modify(|waiting| waiting.is_repeated = true);
                Ok(false)
            }
            Err(refusal) => Err(refusal),
        }
    }

    /// Records a member's admission result. The transaction is removed once `enough` members report it final,
    /// expired or moved; fewer could all be Byzantine.
    pub(crate) fn heard(
        &mut self,
        now: Duration,
        id: &TxId,
        member: NodeId,
        admission: &Admission,
        enough: usize,
    ) {
        let Some(waiting) = self.waiting.get_mut(id) else { return };
        let queue = self.queues.entry(waiting.group).or_default();
        waiting.asked.get_or_insert(member);
        let delay = match admission {
            Admission::Final(_) | Admission::Expired | Admission::Elsewhere => {
                let is_final = matches!(admission, Admission::Final(_));
                queue.settle(waiting, is_final);
                // The next member can confirm it at once.
                if waiting.ended.insert(member) && is_final { Duration::ZERO } else { RETRY_DELAY }
            }
            Admission::Started => {
                queue.settle(waiting, true);
                FORWARD_AGAIN
            }
            Admission::Pending => FORWARD_AGAIN,
            Admission::MempoolFull
            | Admission::SignerFull
            | Admission::ExpiryTooFar(_)
            | Admission::NotPermitted
            | Admission::QuotaExceeded
            | Admission::LowSpace
            | Admission::NeedsProtocol(_) => RETRY_DELAY,
        };
        queue.reschedule(*id, waiting, now.saturating_add(delay));
        if waiting.ended.len() >= enough {
            self.end(id);
        }
    }

    /// Whether a transaction is stored, and only the request that stored it has offered it to members.
    pub(crate) fn is_offered_once(&self, id: &TxId) -> bool {
        self.waiting.get(id).is_some_and(|waiting| !waiting.is_repeated)
    }

    /// Removes a transaction that is proved final.
    pub(crate) fn on_proved(&mut self, id: &TxId) {
        if let Some(waiting) = self.waiting.get(id) {
            self.queues.entry(waiting.group).or_default().settle(waiting, true);
        }
        self.end(id);
    }

    /// Removes a transaction.
    pub(crate) fn end(&mut self, id: &TxId) {
        self.pool.remove(id);
        let Some(waiting) = self.waiting.remove(id) else { return };
        let queue = self.queues.entry(waiting.group).or_default();
        queue.schedule.remove(&(waiting.due, waiting.arrival));
        queue.settle(&waiting, false);
    }

    /// Removes the transactions that have expired by Unix time `time_ms`.
    pub(crate) fn expire(&mut self, time_ms: u64) {
        for id in self.pool.expire(time_ms) {
            self.end(&id);
        }
    }

    /// The groups for which transactions are stored.
    pub(crate) fn groups(&self) -> impl Iterator<Item = GroupId> {
        self.queues.iter().filter(|(_, queue)| !queue.schedule.is_empty()).map(|(group, _)| *group)
    }

    pub(crate) fn has_due(&self, now: Duration, group: GroupId) -> bool {
        self.queues.get(&group).is_some_and(|queue| queue.due(now).next().is_some())
    }

    /// Returns one request's worth of due transactions, and schedules their next retry. Its recipient is the next of
    /// `members` in the first transaction's rotation, if possible one that has not reported its end.
    pub(crate) fn next_retry(
        &mut self,
        now: Duration,
        group: GroupId,
        members: &[NodeId],
    ) -> Option<(NodeId, Vec<IdentifiedTransaction>)> {
        let queue = self.queues.get_mut(&group)?;
        let first = self.waiting.get(queue.due(now).next()?)?;
        let turn =
            |node: &NodeId| (first.ended.contains(node), first.asked.map(|last| (*node <= last, *node)));
        let member = members.iter().copied().min_by_key(turn)?;
        let stored = |id: &TxId| self.pool.get(id);
        let count = fitting(queue.due(now).filter_map(stored).map(IdentifiedTransaction::size));
        let list: Vec<IdentifiedTransaction> =
            queue.due(now).filter_map(stored).take(count).cloned().collect();
        for id in list.iter().map(IdentifiedTransaction::id) {
            let Some(waiting) = self.waiting.get_mut(&id) else { continue };
            (waiting.is_repeated, waiting.asked) = (true, Some(member));
            queue.reschedule(id, waiting, now.saturating_add(RETRY_DELAY));
        }
        Some((member, list))
    }

    /// The pending and the executed load of a shard with this many members.
    pub(crate) fn backlog(&self, group: GroupId, parameters: &Parameters, members: usize) -> Backlog {
        let mut backlog = Backlog::new(parameters, self.pool.limits(), members);
        if let Some(queue) = self.queues.get(&group) {
            backlog.pending = queue.loads.clone();
            (backlog.drained, backlog.executed) = (queue.drained, queue.executed);
        }
        backlog
    }

    /// The longest wait of a group's pending transactions.
    pub(crate) fn age(&self, now: Duration, group: GroupId) -> Duration {
        let oldest = self.queues.get(&group).and_then(|queue| queue.pending.values().next());
        oldest.map_or(Duration::ZERO, |since| now.saturating_sub(*since))
    }

    /// The number of a signer's stored transactions.
    pub(crate) fn count_of(&self, signer: &Account) -> usize {
        self.pool.count_of(signer)
    }

    /// Returns the destination group of a stored transaction.
    pub(crate) fn group_of(&self, id: &TxId) -> Option<GroupId> {
        self.waiting.get(id).map(|waiting| waiting.group)
    }
}

#[cfg(test)]
mod tests;
