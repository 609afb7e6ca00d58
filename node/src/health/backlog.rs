//! The time that messages wait inside this node, which tells whether it is overloaded.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};
use witan_types::NodeId;

/// The time for which a measurement counts. It covers the heartbeat interval of a large group.
const MEMORY: Duration = Duration::from_secs(5);

/// The recent waiting times.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct QueueAges {
    /// From reading a validator's message to handling it. It is the median over the senders, because one that floods
    /// delays only itself.
    pub(crate) messages: Duration,
    /// The wait for the verification of transactions' signatures, while the CPU is short.
    pub(crate) transactions: Duration,
}

#[derive(Debug, Default)]
pub(crate) struct Backlog {
    /// Each validator's last wait, and when it ended.
    messages: BTreeMap<NodeId, (Instant, Duration)>,
    transactions: Option<(Instant, Duration)>,
}

impl Backlog {
    pub(crate) fn on_message(&mut self, now: Instant, from: NodeId, waited: Duration) {
        if self.messages.insert(from, (now, waited)).is_none() {
            self.messages.retain(|_, (at, _)| now.duration_since(*at) < MEMORY);
        }
    }

    pub(crate) fn on_transactions(&mut self, now: Instant, waited: Duration) {
        self.transactions = Some((now, waited));
    }

    pub(crate) fn ages(&self, now: Instant) -> QueueAges {
        let recent =
            |(at, waited): &(Instant, Duration)| (now.duration_since(*at) < MEMORY).then_some(*waited);
        let mut waits: Vec<Duration> = self.messages.values().filter_map(recent).collect();
        waits.sort_unstable();
        QueueAges {
            messages: waits.get(waits.len().saturating_sub(1) / 2).copied().unwrap_or_default(),
            transactions: self.transactions.as_ref().and_then(recent).unwrap_or_default(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use witan_types::Hash;

    #[test]
    fn the_age_is_that_of_most_senders_and_is_forgotten() {
        let (now, mut backlog) = (Instant::now(), Backlog::default());
        let mut wait = |sender, seconds| {
            backlog.on_message(now, NodeId(Hash([sender; 32])), Duration::from_secs(seconds));
            backlog.ages(now).messages.as_secs()
        };
        assert_eq!([wait(1, 0), wait(2, 30), wait(3, 0), wait(3, 2)], [0, 0, 0, 2]);
        backlog.on_transactions(now, MEMORY);
        assert_eq!(backlog.ages(now).transactions, MEMORY);
        assert_eq!(backlog.ages(now + MEMORY), QueueAges::default());
    }
}
