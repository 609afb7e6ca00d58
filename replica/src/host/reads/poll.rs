//! One poll: the marks that members have returned for a nonce. The rule is in [`witan_consensus::marks`].

use super::Replicas;
use crate::faults::{Mutant, PlantedFault};
use crate::inspection::Inspection;
use crate::message::GroupMark;
use std::collections::{BTreeMap, BTreeSet};
use witan_consensus::marks::{self, Mark};
use witan_types::{EngineKind, Epoch, GroupId, Hash, Header, NodeId};

/// The marks of one group, in the epoch that the reader ran when it asked.
#[derive(Debug)]
pub(super) struct Tally {
    engine: EngineKind,
    epoch: Epoch,
    epoch_id: Hash,
    quorum: usize,
    /// The members that were asked and have not answered.
    awaited: BTreeSet<NodeId>,
    marks: Vec<Mark>,
    /// The highest mark that the blocks seen so far have reached.
    reached: Mark,
    mutant: Mutant,
}

/// The other members that may have a mark and understand polls.
fn pollable<'a>(replica: &'a Inspection<'_>, peers: &'a BTreeSet<NodeId>) -> impl Iterator<Item = NodeId> {
    let members = replica.members;
    let seated =
        members.iter().filter(|(index, node)| members.is_seated(*index) && *node != members.own_node());
    seated.map(|(_, node)| node).filter(|node| peers.contains(node))
}

/// Whether enough members can be asked.
pub(super) fn reaches_quorum(replica: &Inspection<'_>, peers: &BTreeSet<NodeId>) -> bool {
    pollable(replica, peers).count() + usize::from(replica.mark.is_some()) >= replica.quorum
}

/// A member's answer to a poll of these groups.
pub(super) fn own_marks(groups: &[GroupId], replicas: &Replicas<'_>) -> Vec<GroupMark> {
    let mark = |group: &GroupId| {
        let replica = replicas.get(group)?;
        Some(GroupMark { group: *group, epoch: replica.members.epoch_id(), mark: replica.mark? })
    };
    groups.iter().filter_map(mark).collect()
}

impl Tally {
    /// Starts with the reader's own mark.
    pub(super) fn new(replica: &Inspection<'_>, peers: &BTreeSet<NodeId>) -> Tally {
        Tally {
            engine: replica.members.entry().engine,
            epoch: replica.members.instance().epoch,
            epoch_id: replica.members.epoch_id(),
            quorum: replica.quorum,
            awaited: pollable(replica, peers).collect(),
            marks: replica.mark.into_iter().collect(),
            reached: replica.reached,
            mutant: replica.mutant,
        }
    }

    pub(super) fn awaited(&self) -> &BTreeSet<NodeId> {
        &self.awaited
    }

    /// Counts a member's first answer, which may lack a mark.
    fn add(&mut self, from: NodeId, answer: Option<&GroupMark>) {
        let counts =
            |it: &&GroupMark| it.epoch == self.epoch_id || self.mutant.is(PlantedFault::PollIgnoresEpoch);
        if self.awaited.remove(&from) {
            self.marks.extend(answer.filter(counts).map(|it| it.mark));
        }
    }

    /// The mark that the ledger must reach, once a quorum has answered. Further answers can only lower it.
    pub(super) fn required(&self) -> Option<Mark> {
        let required = marks::required(self.marks.iter().copied(), self.quorum)?;
        if self.mutant.is(PlantedFault::PollWaitsForHighest) {
            return self.marks.iter().copied().max();
        }
        let matching = self.marks.iter().filter(|it| **it == required).count();
        (!self.mutant.is(PlantedFault::PollNeedsEqualMarks) || matching >= self.quorum).then_some(required)
    }

    /// Whether too few members are left to answer.
    pub(super) fn has_failed(&self) -> bool {
        self.marks.len() + self.awaited.len() < self.quorum
    }

    /// Whether the replica still runs the polled epoch. After its last block, a later epoch may have any number of blocks.
    pub(super) fn is_current(&self, replica: &Inspection<'_>) -> bool {
        (replica.is_open && replica.members.epoch_id() == self.epoch_id)
            || self.mutant.is(PlantedFault::PollOutlivesEpoch)
    }

    pub(super) fn is_covered(&self) -> bool {
        self.required().is_some_and(|required| required <= self.reached)
    }

    /// Notes an executed block, and returns the mark that its parent had reached.
    pub(super) fn advance(&mut self, header: &Header) -> Mark {
        std::mem::replace(&mut self.reached, marks::reached(self.engine, self.epoch, header))
    }
}

/// The tallies of one poll.
pub(super) type Tallies = BTreeMap<GroupId, Tally>;

/// Counts a member's answer in every group that awaits it, and returns whether any did.
pub(super) fn count(tallies: &mut Tallies, from: NodeId, marks: &[GroupMark]) -> bool {
    let is_awaited = tallies.values().any(|it| it.awaited.contains(&from));
    for (group, tally) in tallies {
        tally.add(from, marks.iter().find(|it| it.group == *group));
    }
    is_awaited
}
