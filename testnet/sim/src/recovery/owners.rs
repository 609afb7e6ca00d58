//! What the owners of the nodes do between disasters: they bring machines back, install and destroy keys, and rejoin.

use super::disasters::Keeps;
use crate::faults::SimFault;
use crate::world::{ReplicaEvent, World};
use witan_replica::Standing;
use witan_types::{GroupId, NodeId, PublicKey, SecretKey};

/// The percentage of ticks in which an owner acts. Disasters thus meet unfinished work, such as a key that nobody holds.
const DILIGENCE_PERCENT: u64 = 25;
/// The downtime of a restart, in microseconds.
const RESTART_US: u64 = 20_000;

impl World {
    pub(super) fn holds_key(&self, node: &NodeId, key: &PublicKey) -> bool {
        let held = self.identities.index_of(node).and_then(|at| self.recoveries.keys.get(at));
        held.is_some_and(|held| held.iter().any(|it| it.public() == *key))
    }

    pub(super) fn tend_nodes(&mut self) {
        for at in 0..self.nodes.len() {
            if !self.progress.is_settling() && !self.random.chance(DILIGENCE_PERCENT) {
                continue;
            }
            if self.recoveries.absent.remove(&at) {
                self.note(format!("node {at} returns"));
                self.apply_faults();
            }
            if self.nodes.status(at, GroupId::ROOT).is_some_and(|status| status.abandoned.is_some()) {
                assert!(self.recoveries.had_stale_node, "node {at} takes its root ledger for abandoned");
                self.restore_node(at, None, Keeps::Logs);
                self.restart_stopped();
            }
            if self.recoveries.stale.contains(&at)
                && self
                    .groups_of(at)
                    .into_iter()
                    .all(|it| self.nodes.is_in_latest_epoch(&self.directory, at, it))
            {
                self.recoveries.stale.remove(&at);
            }
            self.update_keys(at);
            self.rejoin(at);
        }
    }

    /// Gives every running node the keys that the directory lists for it.
    pub(super) fn install_keys(&mut self) {
        for at in self.present() {
            self.update_keys(at);
        }
    }

    /// Leaves a validator with the keys that the directory lists for it. A new key takes a restart.
    fn update_keys(&mut self, at: usize) -> Option<()> {
        let (id, validators) = (self.scenario.node_id(at), self.directory.validators());
        let own = validators.iter().rev().filter(|it| it.node == id);
        let listed: Vec<SecretKey> = own.filter_map(|it| self.identities.secret_key(it).cloned()).collect();
        if listed.iter().any(|key| !self.holds_key(&id, &key.public())) {
            self.note(format!("node {at} restarts with a new key"));
            self.inject(SimFault::crash(at), RESTART_US);
        } else if listed.is_empty() || listed.len() == self.recoveries.keys.get(at)?.len() {
            return None;
        } else {
            self.note(format!("node {at} destroys a key and restarts"));
            self.inject(SimFault::crash(at), RESTART_US);
        }
        *self.recoveries.keys.get_mut(at)? = listed;
        self.apply_faults();
        Some(())
    }

    fn rejoin(&mut self, at: usize) {
        for group in self.groups_of(at) {
            if self.nodes.status(at, group).is_some_and(|status| status.standing == Standing::Lost) {
                self.note(format!("node {at} asks to rejoin group {group}"));
                self.schedule_replica(500, at, group, ReplicaEvent::Rejoin);
            }
        }
    }
}
