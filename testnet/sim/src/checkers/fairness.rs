//! The fairness checker for floods: a regular client's transactions commit promptly, and blocks do not repeatedly carry
//! transactions without executing them.

use super::{CheckResult, Promise, ensure};
use std::collections::BTreeMap;
use witan_types::{Height, TxId};

/// Maximum commit latency for the regular client, in microseconds.
const MAX_WAIT_US: u64 = 2_000_000;

/// Fairness state of one group. It checks nothing until a flood is announced.
#[derive(Debug, Default)]
pub(crate) struct Fairness {
    /// The regular client's uncommitted transactions, with their submission times.
    waiting: BTreeMap<TxId, u64>,
    flooded: usize,
    /// Number of times that a block carried a transaction without executing it.
    deferrals: usize,
    newest: Height,
}

impl Fairness {
    /// Records `count` transactions from the flooding client.
    pub(crate) fn flooded(&mut self, count: usize) {
        self.flooded += count;
    }

    /// Records a transaction from the regular client.
    pub(crate) fn submitted(&mut self, id: TxId, now_us: u64) {
        self.waiting.insert(id, now_us);
    }

    /// Records a block that carried `carried` transactions and executed `executed`, and checks the deferral bound. Only
    /// the first report of a height counts.
    pub(crate) fn committed(&mut self, height: Height, carried: usize, executed: &[TxId]) -> CheckResult {
        if self.flooded == 0 || height <= self.newest {
            return Ok(());
        }
        self.newest = height;
        self.waiting.retain(|id, _| !executed.contains(id));
        self.deferrals += carried.saturating_sub(executed.len());
        // A transaction's cost may be unknown until a block has carried it once.
        let Fairness { deferrals, flooded, .. } = *self;
        ensure(Promise::Fairness, deferrals <= 2 * flooded, || {
            format!("blocks up to {height} deferred transactions {deferrals} times in a flood of {flooded}")
        })
    }

    /// Checks that none of the regular client's transactions is overdue.
    pub(crate) fn check_deadline(&self, now_us: u64) -> CheckResult {
        let overdue =
            self.waiting.values().filter(|since| now_us.saturating_sub(**since) > MAX_WAIT_US).count();
        ensure(Promise::Fairness, overdue == 0, || {
            format!(
                "{overdue} transactions of another client have waited behind a flood for {MAX_WAIT_US} us"
            )
        })
    }
}
