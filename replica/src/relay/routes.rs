//! Network routes for envelopes to destination members that have no local replica of the source group.

use crate::membership::Membership;
use std::collections::BTreeMap;
use witan_ledger::Directory;
use witan_types::{GroupId, NodeId};

/// The remote recipients of this node's envelopes for one destination group.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct Route {
    /// The members that this node sends to as soon as a block is sealed.
    pub(super) first: Vec<NodeId>,
    /// All destination members outside this group. Every member of this group retransmits to all of them
    /// until the envelope is acknowledged.
    pub(super) all: Vec<NodeId>,
}

/// A node's routes from its group to each other group. Empty if the node is not a member of its group.
///
/// When a block is sealed, each destination member outside this group gets `f + 1` copies, where `f` is this
/// group's fault bound. The senders are consecutive members, starting at the receiver's index and wrapping
/// around. Retransmission covers lost copies.
pub(super) fn routes(directory: &Directory, own: &Membership) -> BTreeMap<GroupId, Route> {
    let (group, members) = (own.instance().group, own.nodes());
    let Some(index) = members.iter().position(|member| *member == own.own_node()) else {
        return BTreeMap::new();
    };
    let copies = own.committee().max_faulty().saturating_add(1);
    let others = directory.groups().map(|(id, _)| id).filter(|other| *other != group);
    let route = |other: GroupId| {
        let receivers = directory.running_nodes(other).into_iter();
        let all: Vec<NodeId> = receivers.filter(|node| !members.contains(node)).collect();
        let sends = |at: usize| {
            let behind = index.saturating_add(members.len()).saturating_sub(at % members.len().max(1));
            behind.checked_rem(members.len()).is_some_and(|behind| behind < copies)
        };
        let first = all.iter().enumerate().filter(|(at, _)| sends(*at)).map(|(_, node)| *node).collect();
        (other, Route { first, all })
    };
    others.map(route).filter(|(_, route)| !route.all.is_empty()).collect()
}

#[cfg(test)]
mod tests;
