//! Batching of concurrent strict reads of the same groups.
//!
//! A read starts immediately unless another one for the same groups is in flight. It then waits for that one, but only
//! briefly. Many clients thus cost few transactions, and a blocked read does not hold up the rest.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::Instant;
use witan_rpc::RpcError;
use witan_rpc::view::ManyValues;
use witan_types::transaction::MAX_OPS;
use witan_types::{GroupId, Key};

/// The maximum time that a read waits for in-flight reads of the same groups.
const BATCH_DELAY: Duration = Duration::from_millis(50);

/// The groups that own a read's keys.
pub(super) type Groups = BTreeSet<GroupId>;

/// A client's pending strict read.
#[derive(Debug)]
pub(crate) struct StrictRead {
    /// At most [`MAX_OPS`] keys.
    pub(super) keys: Vec<Key>,
    pub(super) answer: oneshot::Sender<Result<ManyValues, RpcError>>,
}

/// Reads that share one transaction.
#[derive(Debug)]
pub(super) struct ReadBatch {
    pub(super) groups: Groups,
    pub(super) reads: Vec<StrictRead>,
}

impl ReadBatch {
    /// Returns the distinct keys of all reads.
    pub(super) fn keys(&self) -> Vec<Key> {
        let keys: BTreeSet<&Key> = self.reads.iter().flat_map(|read| &read.keys).collect();
        keys.into_iter().cloned().collect()
    }
}

/// The queue for one set of groups.
#[derive(Debug, Default)]
struct Lane {
    /// Reads with their arrival times, oldest first.
    waiting: VecDeque<(Instant, StrictRead)>,
    /// The number of transactions in flight.
    under_way: usize,
}

impl Lane {
    /// Returns the time at which the oldest read starts even if others are in flight.
    fn due(&self) -> Option<Instant> {
        self.waiting.front().map(|(since, _)| *since + BATCH_DELAY)
    }

    fn is_ready(&self, now: Instant) -> bool {
        self.due().is_some_and(|due| self.under_way == 0 || due <= now)
    }

    /// Removes the oldest reads that fit in one transaction.
    fn take(&mut self) -> Vec<StrictRead> {
        let (mut taken, mut keys) = (Vec::new(), BTreeSet::new());
        while let Some((_, next)) = self.waiting.front() {
            let more: BTreeSet<&Key> = next.keys.iter().filter(|key| !keys.contains(*key)).collect();
            if !taken.is_empty() && keys.len() + more.len() > MAX_OPS {
                break;
            }
            let more: Vec<Key> = more.into_iter().cloned().collect();
            keys.extend(more);
            taken.extend(self.waiting.pop_front().map(|(_, read)| read));
        }
        self.under_way += 1;
        taken
    }
}

/// The strict reads that are not yet part of a transaction.
#[derive(Debug, Default)]
pub(super) struct Batcher {
    lanes: BTreeMap<Groups, Lane>,
}

impl Batcher {
    pub(super) fn add(&mut self, now: Instant, groups: Groups, read: StrictRead) {
        self.lanes.entry(groups).or_default().waiting.push_back((now, read));
    }

    /// Returns the number of queued reads.
    pub(super) fn waiting(&self) -> usize {
        self.lanes.values().map(|lane| lane.waiting.len()).sum()
    }

    /// Records that a transaction for `groups` has finished.
    pub(super) fn ended(&mut self, groups: &Groups) {
        if let Some(lane) = self.lanes.get_mut(groups) {
            lane.under_way = lane.under_way.saturating_sub(1);
            if lane.under_way == 0 && lane.waiting.is_empty() {
                self.lanes.remove(groups);
            }
        }
    }

    /// Removes the batches that are due, and drops reads whose clients have disconnected.
    pub(super) fn ready(&mut self, now: Instant) -> Vec<ReadBatch> {
        let mut ready = Vec::new();
        for (groups, lane) in &mut self.lanes {
            lane.waiting.retain(|(_, read)| !read.answer.is_closed());
            while lane.is_ready(now) {
                ready.push(ReadBatch { groups: groups.clone(), reads: lane.take() });
            }
        }
        self.lanes.retain(|_, lane| lane.under_way > 0 || !lane.waiting.is_empty());
        ready
    }

    /// Returns the earliest batching deadline.
    pub(super) fn next_due(&self) -> Option<Instant> {
        self.lanes.values().filter_map(Lane::due).min()
    }
}

#[cfg(test)]
mod tests;
