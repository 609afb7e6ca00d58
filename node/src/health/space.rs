//! Decides from free space and the validators' reports where new writes are refused.

use std::collections::{BTreeMap, BTreeSet};
use witan_ledger::Directory;
use witan_replica::event::LowSpace;
use witan_types::{FaultModel, GroupId, NodeId};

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
    /// The validators that this validator is not connected to.
    pub(crate) absent: BTreeSet<NodeId>,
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

    /// Whether any node has reported low space.
    pub(crate) fn has_reports(&self) -> bool {
        !self.reports.is_empty()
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
        let low_members = |group| {
            let serving = directory.serving_nodes(group).into_iter();
            (group, serving.filter(|node| self.reports.contains_key(node)).collect::<BTreeSet<_>>())
        };
        let shards = directory.shards().filter(|_| !self.reports.is_empty()).map(low_members);
        let (mut refusing, others): (Vec<_>, Vec<_>) = shards
            .filter(|(_, low)| !low.is_empty())
            .partition(|(group, low)| self.endangers(directory, *group, low));
        // The root group may need the members that each of these shards could spare.
        if self.endangers(
            directory,
            GroupId::ROOT,
            &others.iter().flat_map(|(_, low)| low).copied().collect(),
        ) {
            refusing.extend(others);
        }
        let named = |(group, low): (GroupId, BTreeSet<NodeId>)| {
            let validators = directory.validators().iter().filter(|it| low.contains(&it.node));
            (group, validators.map(|it| it.name.clone()).collect())
        };
        self.groups = refusing.into_iter().map(named).collect();
        LowSpace { is_local: self.is_low, groups: self.groups.keys().copied().collect() }
    }

    /// Whether a group would halt if these members stopped. Faulty ones gain nothing by lying, since they could stop.
    fn endangers(&self, directory: &Directory, group: GroupId, low: &BTreeSet<NodeId>) -> bool {
        let is_current = low.iter().any(|node| self.reports.get(node) == Some(&true));
        let Some(entry) = directory.group(group).filter(|_| is_current) else { return false };
        let (committee, serving) = (&entry.committee, directory.serving_nodes(group));
        // Every member of a primary-backup view must store each block.
        let needed =
            if committee.faults() == FaultModel::Failover { serving.len() } else { committee.quorum() };
        serving.iter().filter(|node| !low.contains(node) && !self.absent.contains(node)).count() < needed
    }
}

#[cfg(test)]
mod tests;
