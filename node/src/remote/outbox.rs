//! The outbox of transactions for remote groups.
//!
//! A transaction stays until it is final or expired. It is offered to members in turn until one admits it, and then
//! resubmitted periodically in case that member fails.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use witan_ledger::cost::Cost;
use witan_ledger::{Limits, Mempool, Origin, Refusal};
use witan_replica::Admission;
use witan_types::{GroupId, IdentifiedTransaction, NodeId, TxId};

use super::message::{FORWARDED_BYTES, MAX_FORWARDED};

/// The retry delay for a transaction that no member has admitted.
pub(crate) const RETRY_DELAY: Duration = Duration::from_secs(1);
/// The resubmission delay for a transaction that a member has admitted.
pub(crate) const FORWARD_AGAIN: Duration = Duration::from_secs(3);

/// The stored transactions, bounded by mempool limits.
#[derive(Debug)]
pub(crate) struct Outbox {
    pool: Mempool,
    waiting: BTreeMap<TxId, Waiting>,
}

#[derive(Debug)]
struct Waiting {
    group: GroupId,
    /// The next submission time, on the node's monotonic clock.
    due: Duration,
    /// The members that reported it final, expired or moved.
    ended: BTreeSet<NodeId>,
    /// Whether a retry or a second request has taken it up.
    is_repeated: bool,
}

impl Outbox {
    pub(crate) fn new(limits: Limits) -> Outbox {
        Outbox { pool: Mempool::new(limits), waiting: BTreeMap::new() }
    }

    /// Stores a verified transaction, which the caller must forward immediately. Returns false if it was already
    /// stored.
    ///
    /// # Errors
    /// If a limit would be exceeded.
    pub(crate) fn keep(
        &mut self,
        now: Duration,
        group: GroupId,
        pooled: IdentifiedTransaction,
    ) -> Result<bool, Refusal> {
        // The state is remote, so only the size contributes to the cost.
        let (id, cost) = (pooled.id(), Cost::minimum(&pooled));
        match self.pool.admit(pooled, Origin::Local, cost) {
            Ok(()) => {
                let due = now.saturating_add(RETRY_DELAY);
                self.waiting.insert(id, Waiting { group, due, ended: BTreeSet::new(), is_repeated: false });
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
        match admission {
            Admission::Final(_) | Admission::Expired | Admission::Elsewhere => {
                waiting.ended.insert(member);
                waiting.due = now.saturating_add(RETRY_DELAY);
                if waiting.ended.len() >= enough {
                    self.end(id);
                }
            }
            Admission::Pending | Admission::Started => waiting.due = now.saturating_add(FORWARD_AGAIN),
            Admission::MempoolFull
            | Admission::SignerFull
            | Admission::ExpiryTooFar(_)
            | Admission::NotPermitted
            | Admission::QuotaExceeded
            | Admission::LowSpace
            | Admission::NeedsProtocol(_) => waiting.due = now.saturating_add(RETRY_DELAY),
        }
    }

    /// Whether a transaction is stored, and only the request that stored it has offered it to members.
    pub(crate) fn is_offered_once(&self, id: &TxId) -> bool {
        self.waiting.get(id).is_some_and(|waiting| !waiting.is_repeated)
    }

    /// Removes a transaction that is proved final or was rejected.
    pub(crate) fn end(&mut self, id: &TxId) {
        self.pool.remove(id);
        self.waiting.remove(id);
    }

    /// Removes the transactions that have expired by Unix time `time_ms`.
    pub(crate) fn expire(&mut self, time_ms: u64) {
        for id in self.pool.expire(time_ms) {
            self.waiting.remove(&id);
        }
    }

    /// Returns the due transactions, at most one request's worth per group, and schedules their next retry.
    pub(crate) fn due(&mut self, now: Duration) -> BTreeMap<GroupId, Vec<IdentifiedTransaction>> {
        let mut due: BTreeMap<GroupId, (usize, Vec<IdentifiedTransaction>)> = BTreeMap::new();
        for (id, waiting) in self.waiting.iter_mut().filter(|(_, waiting)| waiting.due <= now) {
            let Some(pooled) = self.pool.get(id) else { continue };
            let (bytes, list) = due.entry(waiting.group).or_default();
            if list.len() < MAX_FORWARDED && (list.is_empty() || *bytes + pooled.size() <= FORWARDED_BYTES) {
                *bytes += pooled.size();
                list.push(pooled.clone());
                waiting.is_repeated = true;
                waiting.due = now.saturating_add(RETRY_DELAY);
            }
        }
        due.into_iter().map(|(group, (_, list))| (group, list)).collect()
    }

    /// Returns the destination group of a stored transaction.
    pub(crate) fn group_of(&self, id: &TxId) -> Option<GroupId> {
        self.waiting.get(id).map(|waiting| waiting.group)
    }
}

#[cfg(test)]
mod tests;
