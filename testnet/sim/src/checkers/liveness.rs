//! The liveness checker.
//!
//! Within a bounded time after faults heal, all honest nodes of a group must gain new blocks, converge on one sealed
//! height, and commit every transaction submitted after the heal.

use super::{CheckResult, Promise, ensure};
use std::collections::{BTreeMap, BTreeSet};
use witan_types::{Height, TxId};

/// Number of blocks that every node must gain after the heal.
const BLOCKS: u64 = 5;
/// The deadline, as a multiple of the maximum consensus timeout.
const TIMEOUTS: u64 = 20;

/// A node's progress in one group.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct NodeProgress {
    /// Highest executed block.
    pub(crate) executed: Height,
    /// Highest block written to the ledger store.
    pub(crate) flushed: Height,
    /// Highest seal written to the ledger store.
    pub(crate) sealed: Height,
}

/// The progress that a group must make after the heal, and its deadline.
#[derive(Debug)]
pub(crate) struct Liveness {
    target: Height,
    deadline_us: u64,
    fresh: BTreeSet<TxId>,
    /// Transactions of `fresh` that each honest node has committed.
    committed: BTreeMap<usize, BTreeSet<TxId>>,
}

impl Liveness {
    /// Starts the check at the heal. `newest` is the highest height on any node; the `honest` nodes must advance past
    /// it.
    pub(crate) fn healed(
        at_us: u64,
        newest: Height,
        max_timeout_ms: u64,
        honest: impl Iterator<Item = usize>,
    ) -> Liveness {
        let deadline_us = at_us.saturating_add(TIMEOUTS * max_timeout_ms * 1_000);
        let committed = honest.map(|at| (at, BTreeSet::new())).collect();
        let target = newest.saturating_add(BLOCKS);
        Liveness { target, deadline_us, fresh: BTreeSet::new(), committed }
    }

    /// Requires no blocks beyond those of the new transactions, because the idle interval may be long.
    pub(crate) fn without_idle_blocks(self) -> Liveness {
        Liveness { target: self.target - BLOCKS, ..self }
    }

    /// Forgets the transactions that were submitted so far.
    pub(crate) fn without_transactions(mut self) -> Liveness {
        self.committed.values_mut().chain([&mut self.fresh]).for_each(BTreeSet::clear);
        self
    }

    /// Whether some node has yet to commit a new transaction.
    pub(crate) fn awaits_transactions(&self) -> bool {
        self.committed.values().any(|committed| committed.len() < self.fresh.len())
    }

    /// Records a transaction submitted after the heal.
    pub(crate) fn submitted(&mut self, id: TxId) {
        self.fresh.insert(id);
    }

    /// Whether `id` was submitted after the heal and `node` has not committed it yet.
    pub(crate) fn misses(&self, node: usize, id: &TxId) -> bool {
        let committed = self.committed.get(&node).is_some_and(|committed| committed.contains(id));
        self.fresh.contains(id) && !committed
    }

    /// Records a node's commit notification for a transaction.
    pub(crate) fn committed(&mut self, node: usize, id: &TxId) {
        if let Some(committed) = self.committed.get_mut(&node).filter(|_| self.fresh.contains(id)) {
            committed.insert(*id);
        }
    }

    /// Whether all liveness conditions are met.
    pub(crate) fn is_reached(&self, standings: &[NodeProgress]) -> bool {
        let together = standings.windows(2).all(|pair| pair.first() == pair.last());
        let far = |stands: &NodeProgress| {
            let NodeProgress { executed, flushed, sealed } = *stands;
            executed >= self.target && flushed == executed && sealed == executed
        };
        together && standings.iter().all(far) && !self.awaits_transactions()
    }

    /// Checks that the deadline has not passed.
    pub(crate) fn check_deadline(&self, now_us: u64, standings: &[NodeProgress]) -> CheckResult {
        ensure(Promise::Liveness, now_us < self.deadline_us, || {
            let fresh: Vec<usize> = self.committed.values().map(BTreeSet::len).collect();
            let (target, expected) = (self.target, self.fresh.len());
            format!(
                "{TIMEOUTS} maximum timeouts after the heal, the nodes have not converged at height {target} or \
                 above with all {expected} new transactions; committed: {fresh:?}, progress: {standings:?}"
            )
        })
    }
}
