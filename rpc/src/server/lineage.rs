//! Decides whether a position is on the surviving chain. That takes only the root group's records of recoveries, so it
//! also works for pruned blocks and for shards that other nodes host.

use super::Backend;
use crate::error::{NotReady, RpcError};
use crate::view::{Bookmark, Generation, Incarnation, Position};
use std::collections::BTreeMap;
use witan_types::genesis::MAX_GROUP_IDS;
use witan_types::{GroupId, Height};

/// The generations of a group's chain.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Lineage {
    /// The root group's generation when the group was created. A shard's ID can be reused after a recovery.
    pub first: Generation,
    /// Each recovery's last kept block and the generation that it starts, oldest first.
    pub recoveries: Vec<(Height, Generation)>,
}

impl Lineage {
    fn at(&self, height: Height) -> Generation {
        self.recoveries.iter().rfind(|(kept, _)| *kept < height).map_or(self.first, |(_, it)| *it)
    }

    fn contains(&self, generation: Generation) -> bool {
        self.first == generation || self.recoveries.iter().any(|(_, it)| *it == generation)
    }

    /// The last block that both chains have. `None` if they are of different shards.
    fn shared_with(&self, other: &Lineage) -> Option<Height> {
        let common = self.recoveries.iter().zip(&other.recoveries).take_while(|(a, b)| a == b).count();
        let later = self.recoveries.iter().skip(common).chain(other.recoveries.iter().skip(common));
        (self.first == other.first).then(|| later.map(|(kept, _)| *kept).fold(Height::MAX, Height::min))
    }
}

/// The newest block on which a position depends. A marker depends on all.
pub(super) fn last_read(position: Position) -> Height {
    match position.index {
        0 => position.height.saturating_sub(1),
        index if index < Position::FIRST_MARKER => position.height,
        _ => Height::MAX,
    }
}

/// The lineages of all groups. Take them before reading blocks: a concurrent recovery then cannot give its generation
/// to a block that it discards.
#[derive(Clone, Debug)]
pub(super) struct Lineages {
    groups: BTreeMap<GroupId, Lineage>,
    is_current: bool,
    pub(super) incarnation: Option<Incarnation>,
}

impl Lineages {
    pub(super) fn read(backend: &dyn Backend) -> Lineages {
        let is_current = backend.is_current();
        let ids = (0..).map(GroupId).take(MAX_GROUP_IDS);
        let groups = ids.map_while(|id| Some((id, backend.lineage(id)?))).collect();
        Lineages { groups, is_current, incarnation: backend.incarnation() }
    }

    pub(super) fn groups(&self) -> impl Iterator<Item = GroupId> {
        self.groups.keys().copied()
    }

    pub(super) fn at(&self, group: GroupId, height: Height) -> Option<Generation> {
        self.groups
            .get(&group)
            .map(|lineage| Generation { incarnation: self.incarnation, ..lineage.at(height) })
    }

    pub(super) fn bookmark(&self, position: Position) -> Bookmark {
        Bookmark::new(position, self.at(position.group, last_read(position)))
    }

    /// The last block of a group that is still on the chain, given its `latest` lineage. `None` if the group is lost.
    pub(super) fn kept(&self, group: GroupId, latest: Option<&Lineage>) -> Option<Height> {
        self.groups.get(&group).map_or(Some(Height::MAX), |known| known.shared_with(latest?))
    }

    pub(super) fn update(&mut self, group: GroupId, latest: Option<Lineage>) {
        self.groups.extend(latest.map(|lineage| (group, lineage)));
    }

    /// Checks the bookmarks that have a generation. A final error takes precedence over a retryable one.
    pub(super) fn check_all(&self, bookmarks: &[Bookmark]) -> Result<(), RpcError> {
        let error = |it: &Bookmark| self.check(it.group, last_read(it.position()), it.generation?).err();
        bookmarks.iter().filter_map(error).min_by_key(RpcError::retryable).map_or(Ok(()), Err)
    }

    /// Fails unless the block at `height` belongs to this generation.
    pub(super) fn check(
        &self,
        group: GroupId,
        height: Height,
        generation: Generation,
    ) -> Result<(), RpcError> {
        if Incarnation::differ(self.incarnation, generation.incarnation) {
            return Err(RpcError::Abandoned { group });
        }
        let generation = generation.without_incarnation();
        if self.groups.get(&group).is_some_and(|lineage| lineage.at(height) == generation) {
            Ok(())
        } else if self.is_lost(group, generation) {
            Err(RpcError::Abandoned { group })
        } else {
            let detail = format!("this node has not reached generation {generation} of group {group}");
            Err(RpcError::NotReady { reason: NotReady::Syncing, detail })
        }
    }

    /// For a generation that does not match: whether it is in this node's past, as opposed to its future.
    fn is_lost(&self, group: GroupId, generation: Generation) -> bool {
        let contains = |group: GroupId| self.groups.get(&group).is_some_and(|it| it.contains(generation));
        // Only a recovery of the root group can erase a shard or an earlier recovery.
        match self.groups.get(&GroupId::ROOT).and_then(|root| root.recoveries.last()) {
            _ if contains(group) => true,
            None => false,
            Some((_, latest)) if contains(GroupId::ROOT) => generation != *latest,
            Some((_, latest)) if latest.number > 0 => generation.number < latest.number,
            // Recoveries without a number have no order.
            Some(_) => self.is_current,
        }
    }
}

#[cfg(test)]
mod tests;
