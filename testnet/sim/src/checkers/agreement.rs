//! The agreement checker: every execution of a height, on any node and across restarts, yields the same block and
//! result. A recovery starts a new branch of the chain, and nodes must still agree on the one that it dropped.

use super::{CheckResult, Promise, ensure};
use std::collections::BTreeMap;
use witan_types::{Epoch, Height, Outcome};

/// The first outcome seen at each height, with the node that produced it. An outcome includes the block ID.
#[derive(Debug, Default)]
pub(crate) struct Agreement {
    outcomes: BTreeMap<Height, (usize, Outcome)>,
    dropped: BTreeMap<(Epoch, Height), (usize, Outcome)>,
}

impl Agreement {
    /// Checks a node's execution of a block against the first one at that height.
    pub(crate) fn executed(&mut self, node: usize, outcome: &Outcome) -> CheckResult {
        let first = self.outcomes.entry(outcome.height).or_insert_with(|| (node, outcome.clone()));
        Agreement::compare(first, node, outcome)
    }

    /// Like `executed`, for a block that a recovery has dropped. The node may not have heard of the recovery yet.
    pub(crate) fn executed_dropped(&mut self, node: usize, outcome: &Outcome) -> CheckResult {
        let first =
            self.dropped.entry((outcome.epoch, outcome.height)).or_insert_with(|| (node, outcome.clone()));
        Agreement::compare(first, node, outcome)
    }

    /// Starts a branch with `epoch` after the block at `height`.
    pub(crate) fn recover(&mut self, epoch: Epoch, height: Height) {
        let later = self.outcomes.split_off(&(height + 1)).into_iter();
        self.dropped.extend(later.map(|(height, first)| ((first.1.epoch, height), first)));
        self.dropped.retain(|(of, _), _| *of < epoch);
    }

    fn compare(first: &(usize, Outcome), node: usize, outcome: &Outcome) -> CheckResult {
        ensure(Promise::Agreement, first.1 == *outcome, || {
            let (height, other) = (outcome.height, first.0);
            format!(
                "at height {height} node {other} has {}, node {node} has {}",
                named(&first.1),
                named(outcome)
            )
        })
    }

    /// Returns the outcome at a height, if any node has executed it.
    pub(crate) fn outcome(&self, height: Height) -> Option<&Outcome> {
        self.outcomes.get(&height).map(|(_, outcome)| outcome)
    }

    /// Returns the highest height that any node has executed.
    pub(crate) fn newest(&self) -> Height {
        self.outcomes.last_key_value().map_or(0, |(height, _)| *height)
    }
}

fn named(outcome: &Outcome) -> String {
    let Outcome { block_id, state_root, receipts_root, outbox_root, .. } = outcome;
    format!("block {block_id:?} (state {state_root:?}, receipts {receipts_root:?}, outbox {outbox_root:?})")
}
