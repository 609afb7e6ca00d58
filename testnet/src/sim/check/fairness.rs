//! Fairness under a flood: another client's transactions commit promptly, and blocks do not carry the same transactions again and
//! again without executing them.

use super::{Promise, Verdict, holds};
use std::collections::BTreeMap;
use witan_types::{Height, TxId};

/// The longest that a transaction of the other client may wait, in microseconds.
const MAX_WAIT_US: u64 = 2_000_000;

/// Watches one group. It checks nothing until a flood is announced.
#[derive(Debug, Default)]
pub(in crate::sim) struct Fairness {
    /// The other client's transactions that are not committed yet, with the time of their submission.
    waiting: BTreeMap<TxId, u64>,
    flooded: usize,
    /// How often a block carried a transaction and did not execute it.
    deferrals: usize,
    newest: Height,
}

impl Fairness {
    /// The flooding client submitted this many transactions.
    pub(in crate::sim) fn flooded(&mut self, count: usize) {
        self.flooded += count;
    }

    /// The other client submitted a transaction.
    pub(in crate::sim) fn submitted(&mut self, id: TxId, now_us: u64) {
        self.waiting.insert(id, now_us);
    }

    /// A node reports a block that carried `carried` transactions and executed these. The first report of a height counts.
    pub(in crate::sim) fn committed(&mut self, height: Height, carried: usize, executed: &[TxId]) -> Verdict {
        if self.flooded == 0 || height <= self.newest {
            return Ok(());
        }
        self.newest = height;
        self.waiting.retain(|id, _| !executed.contains(id));
        self.deferrals += carried.saturating_sub(executed.len());
        // A transaction's cost may be unknown until a block has carried it once.
        let Fairness { deferrals, flooded, .. } = *self;
        holds(Promise::Fairness, deferrals <= 2 * flooded, || {
            format!("blocks up to {height} deferred {deferrals} times in a flood of {flooded} transactions")
        })
    }

    /// Whether no transaction of the other client is overdue.
    pub(in crate::sim) fn in_time(&self, now_us: u64) -> Verdict {
        let overdue =
            self.waiting.values().filter(|since| now_us.saturating_sub(**since) > MAX_WAIT_US).count();
        holds(Promise::Fairness, overdue == 0, || {
            format!(
                "{overdue} transactions of another client have waited behind a flood for {MAX_WAIT_US} us"
            )
        })
    }
}
