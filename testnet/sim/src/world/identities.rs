//! The node IDs and validator keys of a run.

use crate::scenario::Scenario;
use witan_ledger::directory::Validator;
use witan_replica::GroupStatus;
use witan_types::{NodeId, PublicKey, SecretKey};

#[derive(Debug)]
pub(crate) struct Identities {
    /// The ID of each node. Twins share one.
    ids: Vec<NodeId>,
    /// The validator keys of each machine.
    keys: Vec<Vec<SecretKey>>,
}

impl Identities {
    /// `homes` lists the machine of each node.
    pub(super) fn new(scenario: &Scenario, homes: &[usize]) -> Identities {
        Identities {
            ids: homes.iter().map(|home| scenario.node_id(*home)).collect(),
            keys: (0..scenario.all_nodes()).map(|home| scenario.validator_keys(home)).collect(),
        }
    }

    pub(crate) fn id(&self, at: usize) -> Option<NodeId> {
        self.ids.get(at).copied()
    }

    pub(crate) fn ids(&self) -> std::slice::Iter<'_, NodeId> {
        self.ids.iter()
    }

    pub(crate) fn keys(&self, home: usize) -> Option<&Vec<SecretKey>> {
        self.keys.get(home)
    }

    pub(super) fn public_keys(&self) -> Vec<Vec<PublicKey>> {
        self.keys.iter().map(|keys| keys.iter().map(SecretKey::public).collect()).collect()
    }

    pub(crate) fn index_of(&self, node: &NodeId) -> Option<usize> {
        self.ids.iter().position(|id| id == node)
    }

    pub(crate) fn secret_key(&self, member: &Validator) -> Option<&SecretKey> {
        self.keys.get(self.index_of(&member.node)?)?.iter().find(|key| key.public() == member.key)
    }

    pub(crate) fn key_name(&self, key: &PublicKey) -> String {
        let found = self.keys.iter().enumerate().find_map(|(at, keys)| {
            keys.iter().position(|it| it.public() == *key).map(|number| format!("{at}.{number}"))
        });
        found.unwrap_or_default()
    }

    pub(crate) fn leader_in(&self, status: &GroupStatus) -> Option<usize> {
        self.index_of(&status.epoch.members.get(status.consensus.as_ref()?.leader?.at())?.node)
    }
}
