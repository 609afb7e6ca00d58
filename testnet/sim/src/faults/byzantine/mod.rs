//! The Byzantine validators of a run.
//!
//! A randomized run has as many as the group tolerates. Their behaviour derives from the seed and continues after
//! faults heal.

#[cfg(test)]
mod tests;
mod twins;

pub(crate) use twins::Twins;

use crate::random::Random;
use crate::scenario::Scenario;
use std::collections::{BTreeMap, BTreeSet};
use witan_consensus::engine::Instance;
use witan_replica::attack::{Attack, Attacker, Letter, Said};
use witan_types::{EngineKind, Epoch, Genesis, GroupId, NodeId, SecretKey, ValidatorIndex};

/// A Byzantine node's message rewriter for each of its groups.
pub(crate) type Rewriters = BTreeMap<GroupId, Attacker>;

/// The Byzantine nodes of a run.
#[derive(Debug)]
pub(crate) struct Attackers {
    /// Behaviours by node index. An entry is empty while that node follows the protocol.
    attackers: BTreeMap<usize, Rewriters>,
    twins: Twins,
}

impl Attackers {
    /// Creates the set; `nodes` is the node count without twins.
    pub(crate) fn new(attackers: BTreeMap<usize, Rewriters>, seed: u64, nodes: usize) -> Attackers {
        let doubled = attackers.iter().filter(|(_, rewriters)| runs_attack(rewriters, Attack::Twin));
        let twins = Twins::new(seed, doubled.map(|(index, _)| *index), nodes);
        Attackers { attackers, twins }
    }

    /// Disables all behaviours until a timetable activates them.
    pub(crate) fn initially_honest(mut self) -> Attackers {
        self.attackers.values_mut().for_each(Rewriters::clear);
        self.twins = self.twins.alone();
        self
    }

    /// Replaces a node's behaviour. With empty `rewriters`, its messages pass unchanged.
    pub(crate) fn set_rewriters(&mut self, at: usize, rewriters: Rewriters) {
        self.attackers.insert(at, rewriters);
    }

    /// Moves an attacker to its seat in another epoch of a group.
    pub(crate) fn retarget(
        &mut self,
        at: usize,
        instance: Instance,
        engine: EngineKind,
        (index, key): (ValidatorIndex, SecretKey),
    ) -> Option<()> {
        let attacker = self.attackers.get_mut(&at)?.get_mut(&instance.group)?;
        if attacker.instance() != instance {
            *attacker = Attacker::new(attacker.attack(), instance, engine, index, key);
        }
        Some(())
    }

    /// Starts the twin of `first` with this audience, or stops it if the audience is empty.
    pub(crate) fn set_audience(&mut self, first: usize, audience: BTreeSet<usize>) {
        self.twins.set_audience(first, audience);
    }

    /// Whether a node should exist; false for a twin that is not active.
    pub(crate) fn is_active(&self, at: usize) -> bool {
        self.twins.is_active(at)
    }

    pub(crate) fn twins(&self) -> &Twins {
        &self.twins
    }

    /// Whether the node follows the protocol for the whole run.
    pub(crate) fn is_honest(&self, at: usize) -> bool {
        !self.attackers.contains_key(&self.twins.home(at))
    }

    /// Whether the node loses its consensus records at every crash (an amnesia attack).
    pub(crate) fn forgets(&self, at: usize) -> bool {
        self.attackers.get(&at).is_some_and(|rewriters| runs_attack(rewriters, Attack::Forget))
    }

    /// Returns the indexes of the nodes that run the amnesia attack.
    pub(crate) fn amnesiacs(&self) -> Vec<usize> {
        self.attackers.keys().copied().filter(|at| self.forgets(*at)).collect()
    }

    /// Returns the messages that a Byzantine node sends in place of `letter`, or `None` if the letter passes unchanged.
    pub(crate) fn say(
        &mut self,
        (from, group): (usize, GroupId),
        letter: &Letter,
        random: &mut Random,
    ) -> Option<Vec<Said>> {
        Some(self.attackers.get_mut(&from)?.get_mut(&group)?.say(letter, random))
    }
}

impl Scenario {
    /// Whether this node is a slow leader. The attack wraps its engine, so it lasts for the whole run.
    pub(crate) fn is_slow_leader(&self, node: NodeId) -> bool {
        self.attackers()
            .into_iter()
            .any(|(at, attack)| attack == Attack::SlowLeader && self.node_id(at) == node)
    }

    /// Builds the message rewriters of node `at`, one for each group that it is a member of.
    pub(crate) fn rewriters(&self, at: usize, attack: Attack, genesis: &Genesis) -> Rewriters {
        let lie = |group| {
            let instance = Instance { chain: genesis.chain(), group, epoch: Epoch(1) };
            let index = ValidatorIndex(self.validator_index(group, at)?);
            Some((
                group,
                Attacker::new(attack, instance, self.engine_of(group), index, self.validator_key(at)),
            ))
        };
        self.possible().filter_map(lie).collect()
    }
}

fn runs_attack(rewriters: &Rewriters, attack: Attack) -> bool {
    rewriters.values().any(|attacker| attacker.attack() == attack)
}
