//! The order checker: executed blocks, ledger writes and notifications ascend without gaps, and a restart resumes from
//! the state on disk.

use super::{CheckResult, Promise, ensure};
use witan_replica::WriteSeq;
use witan_types::Height;

/// The next expected sequence number and heights of one replica, since its last start.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Order {
    node: usize,
    write: WriteSeq,
    executed: Height,
    sealed: Height,
    committed: Height,
    notified_sealed: Height,
}

impl Order {
    /// Initializes the expectations from the ledger tip and sealed height on disk.
    pub(crate) fn starts(node: usize, tip: Option<Height>, sealed: Height) -> Order {
        let next = tip.map_or(0, |tip| tip.saturating_add(1));
        let seal = sealed.saturating_add(1);
        Order { node, write: 1, executed: next, sealed: seal, committed: next, notified_sealed: seal }
    }

    pub(crate) fn writes(&mut self, seq: WriteSeq) -> CheckResult {
        next(self.node, "ledger write", &mut self.write, seq)
    }

    pub(crate) fn executes(&mut self, height: Height) -> CheckResult {
        next(self.node, "executed block", &mut self.executed, height)
    }

    pub(crate) fn seals(&mut self, height: Height) -> CheckResult {
        next(self.node, "seal", &mut self.sealed, height)
    }

    pub(crate) fn notifies_committed(&mut self, height: Height) -> CheckResult {
        next(self.node, "block notification", &mut self.committed, height)
    }

    pub(crate) fn notifies_sealed(&mut self, height: Height) -> CheckResult {
        next(self.node, "seal notification", &mut self.notified_sealed, height)
    }
}

fn next(node: usize, what: &str, expected: &mut u64, found: u64) -> CheckResult {
    let due = *expected;
    *expected = found.saturating_add(1);
    ensure(Promise::Order, found == due, || {
        format!("node {node}: {what} {found} is out of order, expected {due}")
    })
}
