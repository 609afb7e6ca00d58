//! The choice of peers. On a permissioned network only the ledger grants access, never the configuration.

use std::collections::BTreeSet;
use witan_ledger::Directory;
use witan_replica::GroupStatus;
use witan_types::{FIRST_PROTOCOL, NodeId};

/// The facts of the root group's replica that the directory lacks.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct RootReach {
    /// The members of the running epoch. After a recovery, the directory lists them only once they have decided a block.
    members: Vec<NodeId>,
    /// Whether this node reaches no quorum of them, so that its directory may be outdated.
    is_cut_off: bool,
}

impl RootReach {
    pub(super) fn of(root: &GroupStatus) -> RootReach {
        RootReach {
            members: root.epoch.members.iter().map(|member| member.node).collect(),
            // `has_quorum` would let one member's false report keep a follower from its sources.
            is_cut_off: root.connected_validators.len() < root.quorum,
        }
    }
}

/// The nodes that may connect.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Admission {
    pub(crate) validators: Vec<NodeId>,
    /// On a permissioned network, all nodes that are served.
    pub(crate) listed: Option<Vec<NodeId>>,
    /// The unlisted nodes from which this node may fetch the blocks that list them.
    pub(crate) sources: Vec<NodeId>,
}

impl Admission {
    /// `configured` are the nodes in `p2p.peers`.
    pub(crate) fn new(directory: &Directory, root: &RootReach, configured: &[NodeId]) -> Admission {
        let usable = |nodes: Vec<NodeId>| -> Vec<NodeId> {
            let nodes: BTreeSet<NodeId> = nodes.into_iter().collect();
            // Operators may have added an ID that is no public key. It can never connect, and must not stop the others.
            let is_genesis = directory.roster().protocol == FIRST_PROTOCOL;
            let imposed =
                root.members.iter().filter(|node| !nodes.contains(*node) && witan_p2p::is_node_id(**node));
            nodes
                .iter()
                .filter(|node| is_genesis || witan_p2p::is_node_id(**node))
                .chain(imposed)
                .copied()
                .collect()
        };
        let validators = usable(directory.validators().iter().map(|validator| validator.node).collect());
        let listed = directory.admitted().map(usable);
        let is_source =
            |node: &NodeId| root.is_cut_off && listed.as_ref().is_some_and(|listed| !listed.contains(node));
        let sources = configured.iter().copied().filter(is_source).collect();
        Admission { validators, listed, sources }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::runtime::groups::tests::genesis;
    use witan_types::Genesis;

    fn admission(permissioned: bool, root: &RootReach) -> Admission {
        let directory = Directory::first(&Genesis { permissioned, ..genesis() });
        Admission::new(&directory, root, &[directory.validators()[1].node, unlisted()])
    }

    fn unlisted() -> NodeId {
        witan_p2p::node_id([9; 32]).unwrap()
    }

    #[test]
    fn an_unlisted_peer_is_never_served_and_is_a_source_only_without_a_quorum() {
        for (is_cut_off, sources) in [(false, vec![]), (true, vec![unlisted()])] {
            let admission = admission(true, &RootReach { members: Vec::new(), is_cut_off });
            assert_eq!(admission.sources, sources);
            assert!(!admission.listed.unwrap().contains(&unlisted()));
        }
    }

    #[test]
    fn the_members_of_an_imposed_epoch_are_validators_before_its_first_block() {
        for permissioned in [false, true] {
            let admission =
                admission(permissioned, &RootReach { members: vec![unlisted()], is_cut_off: true });
            assert!(admission.validators.contains(&unlisted()) && admission.sources.is_empty());
            assert_eq!(admission.listed, permissioned.then_some(admission.validators));
        }
    }
}
