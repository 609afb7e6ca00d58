//! The node's reaction to a changed directory: new peers, new verifiers, and new groups to host.

mod admission;

pub(crate) use admission::{Admission, RootReach};

use super::groups;
use crate::config::Follow;
use crate::maintenance::{mark_abandoned, mark_unhosted};
use crate::topology::{Live, Topology};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc::Sender;
use witan_ledger::Directory;
use witan_p2p::Network;
use witan_replica::host::Host;
use witan_replica::{GroupStatus, MessageVerifier};
use witan_types::{FIRST_PROTOCOL, GroupId, Height, NEWEST_PROTOCOL, NodeId};

/// Work on a group's ledger that is too slow for the event loop.
#[derive(Clone, Copy, Debug)]
pub(crate) enum GroupTask {
    /// Opens a group that this node has to host from now on.
    Host(GroupId),
    /// Reopens a group without its blocks above this height.
    Rewind(GroupId, Height),
    /// Reopens a shard with an empty ledger.
    Discard(GroupId),
    /// Releases the resources that only a running shard needs.
    Suspend(GroupId),
}

/// The view of the membership that message verification uses.
#[derive(Clone, Debug, Default)]
pub(crate) struct Senders {
    pub(crate) verifiers: Live<BTreeMap<GroupId, MessageVerifier>>,
    pub(crate) validators: Live<BTreeSet<NodeId>>,
    /// On a permissioned network, the nodes that are served.
    pub(crate) listed: Live<Option<BTreeSet<NodeId>>>,
    /// The groups of which this node is a settled member, so that it needs no gossip of their headers.
    pub(crate) own_groups: Live<BTreeSet<GroupId>>,
    /// The network's protocol version.
    pub(crate) protocol: Live<u32>,
}

impl Senders {
    /// Whether a peer may read and write through this node.
    pub(crate) fn lists(&self, node: &NodeId) -> bool {
        Option::as_ref(&self.listed.get()).is_none_or(|listed| listed.contains(node))
    }
}

/// Passes the directory on to the rest of the node.
#[derive(Debug)]
pub(crate) struct Adopter {
    pub(crate) node: NodeId,
    pub(crate) topology: Topology,
    pub(crate) senders: Senders,
    pub(crate) network: Network,
    /// The nodes in `p2p.peers`.
    pub(crate) configured: Vec<NodeId>,
    pub(crate) root: RootReach,
    pub(crate) tasks: Sender<GroupTask>,
    /// The groups that are hosted or being opened.
    pub(crate) claimed: BTreeSet<GroupId>,
    pub(crate) follow: Follow,
    /// The ledger's folder.
    pub(crate) ledger: PathBuf,
}

/// The groups in whose latest epoch a node is a member, except those with a change in flight.
pub(crate) fn own_groups(directory: &Directory, node: NodeId) -> BTreeSet<GroupId> {
    let is_own = |group: &GroupId| {
        directory.nodes(*group).contains(&node) && directory.record(*group).is_some_and(|it| it.is_open)
    };
    directory.groups().map(|(group, _)| group).filter(is_own).collect()
}

impl Adopter {
    /// Publishes the host's verdicts, and persists those on its open replicas. Other groups keep their marks, which are
    /// read when they open.
    pub(super) fn publish_verdicts<R>(&self, host: &Host<R>) {
        if self.lacks_verdicts(host) {
            let verdicts = host.eligibility();
            self.topology.eligibility.set(Arc::clone(verdicts));
            host.groups().for_each(|(id, _)| mark_abandoned(&self.ledger, id, verdicts.is_abandoned(id)));
        }
    }

    pub(super) fn lacks_verdicts<R>(&self, host: &Host<R>) -> bool {
        !Arc::ptr_eq(&self.topology.eligibility.get(), host.eligibility())
    }

    /// Adapts the admitted peers to the root replica's epoch and quorum.
    pub(super) fn on_root_status(&mut self, status: &GroupStatus) {
        let root = RootReach::of(status);
        if root != self.root {
            self.root = root;
            self.admit(&self.topology.directory.get());
        }
    }

    fn admit(&self, directory: &Directory) {
        let Admission { validators, listed, sources } =
            Admission::new(directory, &self.root, &self.configured);
        self.senders.validators.set(validators.iter().copied().collect::<BTreeSet<_>>());
        self.senders.listed.set(listed.clone().map(BTreeSet::<NodeId>::from_iter));
        if let Err(error) = self.network.set_members_with_sources(&validators, listed.as_deref(), &sources) {
            tracing::error!(%error, "cannot apply the new membership to the network");
        }
    }

    pub(super) fn adopt(&mut self, directory: Arc<Directory>) {
        self.admit(&directory);
        self.senders.own_groups.set(own_groups(&directory, self.node));
        self.senders.protocol.set(directory.roster().protocol);
        let first_new = self.topology.directory.get().next_group();
        let is_wanted = |group: &GroupId| {
            directory.hosts(*group).contains(&self.node)
                || (*group >= first_new && groups::follows(&directory, Some(self.node), &self.follow, *group))
        };
        let joined: Vec<GroupId> =
            directory.shards().filter(|group| is_wanted(group) && !self.claimed.contains(group)).collect();
        // Before the directory, so that no reader takes these shards for those of other nodes.
        self.topology.opening.update(|opening| opening.extend(&joined));
        self.topology.directory.set(directory);
        self.subscribe();
        for group in joined {
            self.claimed.insert(group);
            mark_unhosted(&self.ledger, group, false);
            tracing::info!(group = group.0, "this node joins the group, and starts to host it");
            self.run(GroupTask::Host(group));
        }
    }

    pub(super) fn set_verifier(&self, group: GroupId, verifier: MessageVerifier) {
        self.senders.verifiers.update(|verifiers| drop(verifiers.insert(group, verifier)));
    }

    pub(super) fn on_retired(&mut self, group: GroupId, serves_history: bool) {
        // A recovery of the root group may undo the retirement.
        self.claimed.remove(&group);
        self.topology.hosted.update(|hosted| hosted.retain(|it| serves_history || *it != group));
        self.senders.verifiers.update(|verifiers| drop(verifiers.remove(&group)));
        self.run(GroupTask::Suspend(group));
    }

    /// Makes a group visible to clients and peers, once its replica has published a status.
    pub(super) fn on_opened(&self, group: GroupId) {
        if !self.topology.hosts(group) {
            self.topology.hosted.update(|hosted| hosted.extend([group]));
            self.topology.opening.update(|opening| opening.retain(|it| *it != group));
            self.subscribe();
        }
    }

    pub(super) fn run(&self, task: GroupTask) {
        // The thread has ended if the node is stopping.
        self.tasks.send(task).ok();
    }

    fn subscribe(&self) {
        let (hosted, own) = (self.topology.hosted.get(), self.senders.own_groups.get());
        self.network
            .set_groups(hosted.iter().copied().collect(), own.intersection(&hosted).copied().collect());
    }

    /// The newest protocol version that every connected member of the root group supports, provided that they make a
    /// quorum. A member that is down cannot object, or it could block its own removal.
    pub(super) fn upgradable(&self) -> u32 {
        let (directory, peers) = (self.topology.directory.get(), self.network.peers());
        let announced = |node: &NodeId| match *node == self.node {
            true => Some(NEWEST_PROTOCOL),
            false => peers
                .iter()
                .find(|peer| peer.node == *node)
                .map(|peer| peer.protocol.unwrap_or(FIRST_PROTOCOL)),
        };
        let versions: Vec<u32> = directory.nodes(GroupId::ROOT).iter().filter_map(announced).collect();
        let has_quorum =
            directory.group(GroupId::ROOT).is_some_and(|root| versions.len() >= root.committee.quorum());
        versions.into_iter().min().filter(|_| has_quorum).unwrap_or(FIRST_PROTOCOL)
    }
}
