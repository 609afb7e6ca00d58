//! The choice of peers. On a permissioned network only the ledger grants access, never the configuration.

use std::collections::BTreeSet;
use witan_ledger::Directory;
use witan_replica::GroupStatus;
use witan_types::{Epoch, FIRST_PROTOCOL, GroupId, NodeId, generation};

const DAY_MS: u64 = 24 * 60 * 60 * 1000;
/// The days for which the validators that a recovery left out may connect to hear of it. They also see block heights.
const NOTICE_DAYS: u64 = 7;

/// The facts of the root group's replica that the directory lacks.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct RootReach {
    /// The members of the running epoch. After a recovery, the directory lists them only once they have decided a block.
    members: Vec<NodeId>,
    /// Whether this node reaches no quorum of them, so that its directory may be outdated.
    is_cut_off: bool,
    /// The time of the latest block, in days since 1970.
    day: u64,
    /// The time of the latest recovery, for one that has no generation to tell it.
    recovered_at_ms: Option<u64>,
}

impl RootReach {
    pub(super) fn of(root: &GroupStatus) -> RootReach {
        RootReach {
            members: root.epoch.members.iter().map(|member| member.node).collect(),
            // `has_quorum` would let one member's false report keep a follower from its sources.
            is_cut_off: root.connected_validators.len() < root.quorum,
            day: root.tip.time_ms / DAY_MS,
            recovered_at_ms: root.recovered_at_ms,
        }
    }
}

/// The nodes that may connect.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Admission {
    pub(crate) validators: Vec<NodeId>,
    /// On a permissioned network, all nodes that are served.
    pub(crate) listed: Option<Vec<NodeId>>,
    /// The unlisted nodes from which this node may fetch the blocks that list them, or which it tells of a recovery.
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
        let is_unlisted = |node: &NodeId| listed.as_ref().is_some_and(|listed| !listed.contains(node));
        let asked = configured.iter().copied().filter(|_| root.is_cut_off);
        let sources = asked.chain(left_out(directory, root)).filter(is_unlisted).collect();
        Admission { validators, listed, sources }
    }
}

/// The validators that recent recoveries removed. One that returns serves its abandoned blocks until it is told.
fn left_out(directory: &Directory, root: &RootReach) -> Vec<NodeId> {
    let mut nodes = Vec::new();
    for record in directory.recoveries(GroupId::ROOT, Epoch(0)) {
        let recovery = &record.certificate.recovery;
        let is_latest = directory.recoveries(GroupId::ROOT, recovery.epoch).next().is_none();
        let started_ms = match directory.generation_of(GroupId::ROOT, recovery.epoch) {
            0 => root.recovered_at_ms.filter(|_| is_latest),
            started => Some(generation::start_ms(started)),
        };
        if started_ms.is_some_and(|started_ms| root.day <= started_ms / DAY_MS + NOTICE_DAYS) {
            let before = directory.epochs(GroupId::ROOT).rfind(|it| it.epoch < recovery.epoch);
            nodes.extend(before.into_iter().flat_map(|it| &it.members).map(|it| it.validator.node));
        }
        nodes.retain(|node| recovery.members.iter().all(|it| it.validator.node != *node));
    }
    nodes.retain(|node| witan_p2p::is_node_id(*node));
    nodes
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::maintenance::fixture::{Chains, GENERATION, ROOT, SHARD};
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
            let admission = admission(true, &RootReach { is_cut_off, ..RootReach::default() });
            assert_eq!(admission.sources, sources);
            assert!(!admission.listed.unwrap().contains(&unlisted()));
        }
    }

    #[test]
    fn the_members_of_an_imposed_epoch_are_validators_before_its_first_block() {
        for permissioned in [false, true] {
            let admission = admission(
                permissioned,
                &RootReach { members: vec![unlisted()], is_cut_off: true, ..RootReach::default() },
            );
            assert!(admission.validators.contains(&unlisted()) && admission.sources.is_empty());
            assert_eq!(admission.listed, permissioned.then_some(admission.validators));
        }
    }

    #[test]
    fn a_validator_that_a_recovery_removed_is_told_for_a_week_and_never_served() {
        let mut chains = Chains::new(2, 6);
        chains.recover_root(66);
        [SHARD, SHARD, ROOT].into_iter().for_each(|group| chains.block(group));
        let (directory, removed) = (chains.directory(), chains.genesis.validators[1].node);
        assert_eq!(directory.generation(ROOT), GENERATION);
        for (days, sources) in [(7, vec![removed]), (8, vec![])] {
            let day = generation::start_ms(GENERATION) / DAY_MS + days;
            let admission = Admission::new(&directory, &RootReach { day, ..RootReach::default() }, &[]);
            assert_eq!(admission.sources, sources);
            assert!(!admission.listed.unwrap().contains(&removed));
        }
    }
}
