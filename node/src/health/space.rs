//! Decides from free space and the validators' reports where new writes are refused.

use std::collections::BTreeMap;
use witan_ledger::Directory;
use witan_replica::event::LowSpace;
use witan_types::{Committee, FaultModel, GroupId, NodeId};

/// Writes resume once the free space exceeds the threshold by this fraction of it, so that the refusal does not flap.
const RESUME_DIVISOR: u64 = 16;

/// What this node knows about its own and the validators' disk space.
#[derive(Clone, Debug, Default)]
pub(crate) struct Space {
    pub(crate) free_bytes: u64,
    /// The value of `storage.refuse_below_bytes` in effect.
    pub(crate) threshold: u64,
    pub(crate) is_low: bool,
    /// The groups that refuse writes, with the names of their members that are low.
    pub(crate) groups: BTreeMap<GroupId, Vec<String>>,
    /// The nodes that last reported low space, and whether each still responds.
    reports: BTreeMap<NodeId, bool>,
}

impl Space {
    /// The free space at which a node that is low admits writes again.
    pub(crate) fn resume_bytes(&self) -> u64 {
        self.threshold.saturating_add(self.threshold / RESUME_DIVISOR)
    }

    pub(crate) fn measure(&mut self, free_bytes: u64, threshold: u64) {
        (self.free_bytes, self.threshold) = (free_bytes, threshold);
        self.is_low = free_bytes < if self.is_low { self.resume_bytes() } else { threshold };
    }

    /// Records a node's answer. One that falls silent stays low, since a full disk may have stopped it.
    pub(crate) fn report(&mut self, node: NodeId, is_low: Option<bool>) {
        if is_low.unwrap_or_else(|| self.reports.contains_key(&node)) {
            self.reports.insert(node, is_low.is_some());
        } else {
            self.reports.remove(&node);
        }
    }

    /// Updates `groups`, and returns what the replicas must know.
    pub(crate) fn judge(&mut self, me: NodeId, directory: &Directory) -> LowSpace {
        self.report(me, Some(self.is_low));
        self.reports.retain(|node, _| directory.validators().iter().any(|it| it.node == *node));
        self.groups.clear();
        for group in directory.shards().filter(|_| !self.reports.is_empty()) {
            let serving = directory.serving_nodes(group);
            if directory.group(group).is_some_and(|entry| self.endangers(&entry.committee, &serving)) {
                let is_low = |node: &NodeId| serving.contains(node) && self.reports.contains_key(node);
                let low = directory.validators().iter().filter(|it| is_low(&it.node));
                self.groups.insert(group, low.map(|it| it.name.clone()).collect());
            }
        }
        LowSpace { is_local: self.is_low, groups: self.groups.keys().copied().collect() }
    }

    /// Whether a group would halt if its members that are low stopped. Under BFT they then include an honest one.
    fn endangers(&self, committee: &Committee, serving: &[NodeId]) -> bool {
        let low: Vec<bool> = serving.iter().filter_map(|node| self.reports.get(node).copied()).collect();
        // Every member of a primary-backup view must store each block.
        let needed =
            if committee.faults() == FaultModel::Failover { serving.len() } else { committee.quorum() };
        low.contains(&true) && serving.len() - low.len() < needed
    }
}

#[cfg(test)]
mod tests;
