//! The identity of a branch: the recoveries that a node's chains have passed. Heights and epoch numbers can repeat.

use borsh::{BorshDeserialize, BorshSerialize};
use std::collections::BTreeSet;
use witan_types::codec::{bounded, encode};
use witan_types::genesis::MAX_GROUP_IDS;
use witan_types::{GroupId, Hash, Height, NodeId, Recovery, sha256};

/// The number of root recoveries that a [`Branch`] lists.
pub(crate) const MAX_FORKS: usize = 64;

/// A node's statement of its branch.
#[derive(Clone, PartialEq, Eq, Debug, Default, BorshSerialize, BorshDeserialize)]
pub struct Branch {
    /// The ID of each recovered group's latest recovery.
    #[borsh(deserialize_with = "bounded::<MAX_GROUP_IDS, _, _>")]
    pub(crate) latest: Vec<(GroupId, Hash)>,
    /// The number of root recoveries before `forks`.
    pub(crate) omitted: u64,
    /// The last root recoveries that have a sealed block, oldest first.
    #[borsh(deserialize_with = "bounded::<MAX_FORKS, _, _>")]
    pub(crate) forks: Vec<Fork>,
    /// Whether the node knows that this branch is lost.
    pub(crate) is_abandoned: bool,
}

/// The summary of a recovery.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub(crate) struct Fork {
    pub(crate) id: Hash,
    pub(crate) generation: u32,
    /// The last block that it kept.
    pub(crate) base: Height,
}

impl Fork {
    pub(crate) fn of(recovery: &Recovery, generation: u32) -> Fork {
        let id = sha256(&[b"witan recovery", &encode(&(generation, recovery))]);
        Fork { id, generation, base: recovery.height }
    }
}

impl Branch {
    /// Whether this peer continues the same chain of `group` as `own`.
    pub(crate) fn agrees(&self, own: &Branch, group: GroupId) -> bool {
        let latest = |branch: &Branch| branch.latest.iter().find(|(id, _)| *id == group).copied();
        !self.is_abandoned && latest(self) == latest(own)
    }

    /// Whether this branch states a recovery of a shard that `own` does not.
    pub(crate) fn has_other_shard_recovery(&self, own: &Branch) -> bool {
        !self.is_abandoned && self.latest.iter().any(|it| it.0 != GroupId::ROOT && !own.latest.contains(it))
    }

    /// Whether this branch's next recovery after `own` keeps the root block at `height`.
    pub(crate) fn keeps(&self, own: &[Fork], height: Height) -> bool {
        let next = self.forks.strip_prefix(own).and_then(<[Fork]>::first);
        !self.is_abandoned && self.omitted == 0 && next.is_some_and(|next| next.base >= height)
    }

    /// The height at which this branch leaves a root chain with the recoveries `own`. `None` if it is behind that
    /// chain, or is known to be the older one.
    pub(crate) fn leaves(&self, own: &[Fork]) -> Option<Height> {
        let generation = |forks: &[Fork]| forks.last().map_or(0, |it| it.generation);
        if self.is_abandoned || (1..generation(own)).contains(&generation(&self.forks)) {
            return None;
        }
        let mut own = own.iter().skip(usize::try_from(self.omitted).ok()?);
        self.forks.iter().find_map(|theirs| match own.next() {
            Some(own) => (own != theirs).then_some(own.base.min(theirs.base)),
            None => Some(theirs.base),
        })
    }
}

/// The peers that count toward no quorum, because they are on another branch or have yet to state theirs.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Discounted(BTreeSet<(GroupId, NodeId)>);

impl Discounted {
    /// Whether a peer is discounted in `group`. One that is in the root group is in all.
    pub fn contains(&self, group: GroupId, node: NodeId) -> bool {
        self.0.contains(&(GroupId::ROOT, node)) || self.0.contains(&(group, node))
    }

    pub(crate) fn nodes(&self, group: GroupId) -> BTreeSet<NodeId> {
        self.0.iter().filter(|(id, _)| [GroupId::ROOT, group].contains(id)).map(|(_, node)| *node).collect()
    }
}

impl FromIterator<(GroupId, NodeId)> for Discounted {
    fn from_iter<I: IntoIterator<Item = (GroupId, NodeId)>>(peers: I) -> Discounted {
        Discounted(peers.into_iter().collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use witan_types::{BlockId, EngineKind, Epoch};

    /// Peers of different releases compare this ID.
    #[test]
    fn a_recovery_has_a_known_id() {
        let (group, epoch, engine) = (GroupId(1), Epoch(2), EngineKind::Pbft);
        let recovery = Recovery {
            group,
            epoch,
            engine,
            height: 3,
            block_id: BlockId(Hash([4; 32])),
            members: Vec::new(),
        };
        assert_eq!(
            Fork::of(&recovery, 5).id.to_string(),
            "0x7b766b32d659294b45a9c45f49892c0501663a63bbc8e1d1e9a9a65b6d40fd0e"
        );
    }

    #[test]
    fn a_branch_leaves_a_chain_at_the_first_recovery_that_they_do_not_share() {
        let fork = |id, generation, base| Fork { id: Hash([id; 32]), generation, base };
        let (first, second, rival) = (fork(1, 0, 5), fork(2, 0, 9), fork(3, 0, 20));
        let (older, newer) = (fork(4, 1, 5), fork(5, 2, 7));
        for (omitted, forks, own, expected) in [
            (0, vec![first], vec![first, second], None),
            (0, vec![first, second], vec![first], Some(9)),
            (1, vec![second], vec![first, second], None),
            (1, vec![rival], vec![first, second], Some(9)),
            (0, vec![newer], vec![older], Some(5)),
            (0, vec![older], vec![newer], None),
            (0, vec![rival], vec![newer], Some(7)),
        ] {
            let branch = Branch { omitted, forks, ..Branch::default() };
            assert_eq!(branch.leaves(&own), expected, "{branch:?}");
            assert_eq!(Branch { is_abandoned: true, ..branch }.leaves(&own), None);
        }
    }
}
