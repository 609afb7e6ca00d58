//! The Byzantine validators of a run.
//!
//! A randomized run has as many as the group tolerates. Their behaviour derives from the seed and continues after
//! faults heal.

#[cfg(test)]
mod tests;
mod twins;

pub(super) use twins::Twins;

use super::random::Random;
use super::scenario::Scenario;
use std::collections::{BTreeMap, BTreeSet};
use witan_consensus::engine::Instance;
use witan_replica::attack::{Attack, Attacker, Letter, Said};
use witan_types::{Epoch, Genesis, GroupId, NodeId, ValidatorIndex};

/// A Byzantine node's message rewriter for each of its groups.
pub(super) type Lies = BTreeMap<GroupId, Attacker>;

/// The Byzantine nodes of a run.
#[derive(Debug)]
pub(super) struct Attackers {
    /// Behaviours by node index. An entry is empty while that node follows the protocol.
    attackers: BTreeMap<usize, Lies>,
    twins: Twins,
}

impl Attackers {
    /// Creates the set; `nodes` is the node count without twins.
    pub(super) fn new(attackers: BTreeMap<usize, Lies>, seed: u64, nodes: usize) -> Attackers {
        let doubled = attackers.iter().filter(|(_, lies)| plays(lies, Attack::Twin));
        let twins = Twins::new(seed, doubled.map(|(place, _)| *place), nodes);
        Attackers { attackers, twins }
    }

    /// Disables all behaviours until a timetable activates them.
    pub(super) fn honest_at_first(mut self) -> Attackers {
        self.attackers.values_mut().for_each(Lies::clear);
        self.twins = self.twins.alone();
        self
    }

    /// Replaces a node's behaviour. With empty `lies`, its messages pass unchanged.
    pub(super) fn turn(&mut self, at: usize, lies: Lies) {
        self.attackers.insert(at, lies);
    }

    /// Starts the twin of `first` with this audience, or stops it if the audience is empty.
    pub(super) fn double(&mut self, first: usize, audience: BTreeSet<usize>) {
        self.twins.double(first, audience);
    }

    /// Whether a node should exist; false for a twin that is not active.
    pub(super) fn is_there(&self, at: usize) -> bool {
        self.twins.is_there(at)
    }

    pub(super) fn twins(&self) -> &Twins {
        &self.twins
    }

    /// Whether the node follows the protocol for the whole run.
    pub(super) fn is_honest(&self, at: usize) -> bool {
        !self.attackers.contains_key(&self.twins.home(at))
    }

    /// Whether the node loses its consensus records at every crash (an amnesia attack).
    pub(super) fn forgets(&self, at: usize) -> bool {
        self.attackers.get(&at).is_some_and(|lies| plays(lies, Attack::Forget))
    }

    /// Returns the indexes of the nodes that run the amnesia attack.
    pub(super) fn forgetful(&self) -> Vec<usize> {
        self.attackers.keys().copied().filter(|at| self.forgets(*at)).collect()
    }

    /// Returns the messages that a Byzantine node sends in place of `letter`, or `None` if the letter passes unchanged.
    pub(super) fn say(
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
    pub(super) fn is_slow_leader(&self, node: NodeId) -> bool {
        self.attackers()
            .into_iter()
            .any(|(at, attack)| attack == Attack::SlowLeader && self.node_id(at) == node)
    }

    /// Builds the message rewriters of node `at`, one for each group that it is a member of.
    pub(super) fn lies(&self, at: usize, attack: Attack, genesis: &Genesis) -> Lies {
        let lie = |group| {
            let instance = Instance { chain: genesis.chain(), group, epoch: Epoch(1) };
            let place = ValidatorIndex(self.place_in(group, at)?);
            Some((
                group,
                Attacker::new(attack, instance, self.engine_of(group), place, self.validator_key(at)),
            ))
        };
        self.running().filter_map(lie).collect()
    }
}

fn plays(lies: &Lies, attack: Attack) -> bool {
    lies.values().any(|attacker| attacker.attack() == attack)
}
