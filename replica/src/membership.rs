//! The group's members in the current epoch, and this node's role among them.

use crate::triage::Triage;
use std::sync::Arc;
use witan_consensus::engine::Instance;
use witan_ledger::configuration::Terms;
use witan_ledger::directory::GroupEntry;
use witan_ledger::{Directory, Origin};
use witan_types::codec::encode;
use witan_types::{
    Committee, FaultModel, Hash, Header, Holders, NodeId, Scheme, SecretKey, SignerSet, ValidatorIndex,
    VerifiedSignatures, View, sha256,
};

/// This node's identity in the group.
#[derive(Clone, Debug)]
pub struct Identity {
    /// The node's network identity.
    pub node: NodeId,
    /// The node's committee index and signing key, if it votes.
    pub validator: Option<(ValidatorIndex, SecretKey)>,
}

/// The epoch that a replica runs, from this node's point of view.
#[derive(Debug)]
pub(crate) struct Membership {
    instance: Instance,
    terms: Terms,
    entry: Arc<GroupEntry>,
    /// The block before the epoch's first.
    base: Header,
    epoch_id: Hash,
    committee: Committee,
    triage: Triage,
    /// The other members that are connected and take part in vote collection. Empty in a small group.
    collectors: SignerSet,
    nodes: Vec<NodeId>,
    outsiders: Vec<NodeId>,
    identity: Identity,
    /// The latest sealed view, if the engine has views.
    view: Option<View>,
}

impl Membership {
    pub(crate) fn new(terms: Terms, base: Header, identity: Identity, scheme: Scheme) -> Membership {
        let entry = Arc::new(GroupEntry::of(terms.record.clone()));
        Membership {
            instance: Instance { chain: base.chain, group: base.group, epoch: entry.epoch },
            epoch_id: sha256(&[b"witan epoch", &encode(&(entry.epoch, base.id(), &terms.logs))]),
            committee: entry.committee.clone().under(scheme).caching(&VerifiedSignatures::default()),
            triage: Triage::new(entry.engine, &entry.committee),
            collectors: SignerSet::default(),
            nodes: entry.members.iter().map(|member| member.node).collect(),
            outsiders: Vec::new(),
            view: entry.engine.has_views().then(|| View::first(entry.members.len())),
            terms,
            entry,
            base,
            identity,
        }
    }

    /// Notes which validators have no part in this group.
    pub(crate) fn set_outsiders(&mut self, directory: &Directory) {
        let (hosts, validators) = (directory.hosts(self.instance.group), directory.validators().iter());
        let is_outsider = |node: &NodeId| !self.nodes.contains(node) && !hosts.contains(node);
        self.outsiders = validators.map(|validator| validator.node).filter(is_outsider).collect();
    }

    /// Notes which peers take part in vote collection.
    pub(crate) fn set_collectors(&mut self, collects: impl Fn(&NodeId) -> bool) {
        let members = self.iter().filter(|(_, node)| self.committee.is_large() && collects(node));
        self.collectors = members.map(|(index, _)| index).collect();
    }

    pub(crate) fn collectors(&self) -> SignerSet {
        self.collectors
    }

    pub(crate) fn triage(&self) -> &Triage {
        &self.triage
    }

    pub(crate) fn terms(&self) -> &Terms {
        &self.terms
    }

    pub(crate) fn entry(&self) -> &Arc<GroupEntry> {
        &self.entry
    }

    pub(crate) fn base(&self) -> &Header {
        &self.base
    }

    /// Identifies the epoch even across recoveries, which can repeat its number.
    pub(crate) fn epoch_id(&self) -> Hash {
        self.epoch_id
    }

    pub(crate) fn instance(&self) -> Instance {
        self.instance
    }

    /// The signing domain of batch acknowledgements.
    pub(crate) fn holders(&self) -> Holders {
        let Instance { chain, group, epoch } = self.instance;
        Holders { chain, group, epoch }
    }

    pub(crate) fn committee(&self) -> &Committee {
        &self.committee
    }

    pub(crate) fn is_bft(&self) -> bool {
        self.committee.faults() == FaultModel::Byzantine
    }

    pub(crate) fn view(&self) -> Option<View> {
        self.view
    }

    pub(crate) fn set_view(&mut self, view: View) {
        self.view = Some(view);
    }

    /// Whether no view has removed a member.
    pub(crate) fn is_seated(&self, member: ValidatorIndex) -> bool {
        self.view.is_none_or(|view| view.members.contains(member))
    }

    /// The number of seated members that a block needs.
    pub(crate) fn deciding_quorum(&self) -> usize {
        self.view.map_or(self.committee.quorum(), |view| view.members.count())
    }

    pub(crate) fn index_of(&self, node: &NodeId) -> Option<ValidatorIndex> {
        self.iter().find(|(_, member)| member == node).map(|(index, _)| index)
    }

    /// The members' node IDs, in committee order.
    pub(crate) fn nodes(&self) -> &[NodeId] {
        &self.nodes
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (ValidatorIndex, NodeId)> {
        self.committee.validators().zip(self.nodes.iter().copied())
    }

    pub(crate) fn node(&self, index: ValidatorIndex) -> Option<NodeId> {
        self.nodes.get(index.at()).copied()
    }

    /// The mempool origin of the transactions that a member supplied.
    pub(crate) fn origin(&self, member: Option<ValidatorIndex>) -> Origin {
        member.and_then(|index| self.node(index)).map_or(Origin::Local, Origin::Peer)
    }

    pub(crate) fn contains(&self, node: &NodeId) -> bool {
        self.nodes.contains(node)
    }

    /// Whether `node` is a validator of other groups only. It normally has no replica of this one.
    pub(crate) fn is_outsider(&self, node: &NodeId) -> bool {
        self.outsiders.contains(node)
    }

    pub(crate) fn own_node(&self) -> NodeId {
        self.identity.node
    }

    /// This node's committee index, if it may sign.
    pub(crate) fn own_index(&self) -> Option<ValidatorIndex> {
        self.signer().map(|(index, _)| index)
    }

    pub(crate) fn signer(&self) -> Option<(ValidatorIndex, &SecretKey)> {
        self.identity.validator.as_ref().map(|(index, key)| (*index, key))
    }

    /// Drops the signing key, which makes this node a follower.
    pub(crate) fn stop_signing(&mut self) {
        self.identity.validator = None;
    }
}
