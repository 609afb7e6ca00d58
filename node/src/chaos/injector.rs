//! Fault injection that rewrites, delays or drops outgoing messages.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use witan_consensus::engine::Instance;
use witan_ledger::Directory;
use witan_replica::attack::{Attack, Attacker, Chance, Letter, Said, is_proposal};
use witan_replica::message::{Message, split_epoch};
use witan_types::{Genesis, GroupId, NodeId, SecretKey, Wire as _};

/// A message that a fault has changed or delayed.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Delivery {
    pub(crate) to: NodeId,
    pub(crate) bytes: Arc<[u8]>,
    pub(crate) delay: Duration,
}

/// Applies the active [`Script`] to outgoing messages. Without a fault, each call costs only atomic loads.
#[derive(Debug)]
pub(crate) struct Injector {
    script: Arc<Script>,
    /// `None` unless this node is a validator of a devnet.
    validator: Option<ByzantineValidator>,
}

impl Injector {
    pub(crate) fn new(
        script: Arc<Script>,
        genesis: &Genesis,
        directory: &Arc<Directory>,
        key: Option<SecretKey>,
    ) -> Injector {
        Injector { script, validator: key.and_then(|key| ByzantineValidator::new(genesis, directory, key)) }
    }

    /// Forges messages for the latest epochs from now on.
    pub(crate) fn adopt(&mut self, directory: &Arc<Directory>) {
        if let Some(validator) = &mut self.validator {
            (validator.directory, validator.attackers) = (Arc::clone(directory), BTreeMap::new());
        }
    }

    /// Returns the messages to send in place of a one-way message, or `None` if no fault affects it.
    pub(crate) fn intercept(
        &mut self,
        group: GroupId,
        members: &[NodeId],
        to: &[NodeId],
        bytes: &Arc<[u8]>,
    ) -> Option<Vec<Delivery>> {
        let validator = self.validator.as_mut()?;
        if self.script.drops_shares()
            && matches!(Message::decode(split_epoch(bytes).1), Ok(Message::Shares { .. }))
        {
            return Some(Vec::new());
        }
        if let Some(attack) = self.script.attack() {
            let forge = |to: &NodeId| {
                let (to, forged) = (*to, validator.forge(attack, group, index_of(members, *to), bytes));
                forged.into_iter().map(move |said| Delivery {
                    to,
                    bytes: said.bytes,
                    delay: Duration::from_micros(said.after_us),
                })
            };
            return Some(to.iter().flat_map(forge).collect());
        }
        let delay = self.script.proposal_delay(group).filter(|_| validator.proposes(group, bytes))?;
        Some(to.iter().map(|to| Delivery { to: *to, bytes: Arc::clone(bytes), delay }).collect())
    }

    /// Returns the bytes to send in place of a request or a response.
    pub(crate) fn rewrite(
        &mut self,
        group: GroupId,
        members: &[NodeId],
        to: NodeId,
        bytes: Arc<[u8]>,
    ) -> Arc<[u8]> {
        let (Some(attack), Some(validator)) = (self.script.attack(), &mut self.validator) else {
            return bytes;
        };
        let forged = validator.forge(attack, group, index_of(members, to), &bytes);
        forged.into_iter().find(|said| !said.unasked).map_or(bytes, |said| said.bytes)
    }

    /// Whether envelopes from one group to another are dropped.
    pub(crate) fn blocks_channel(&self, from: GroupId, to: GroupId) -> bool {
        self.script.blocks_channel(from, to)
    }
}

/// Returns a node's index in the committee, or the committee's size for a node outside it.
fn index_of(members: &[NodeId], node: NodeId) -> usize {
    members.iter().position(|member| *member == node).unwrap_or(members.len())
}

/// The active message faults, set by the fault registry and read by the event loop. While there are none, a read costs
/// one atomic load.
#[derive(Debug, Default)]
pub(crate) struct Script {
    any: AtomicBool,
    part: Mutex<Part>,
}

/// The contents of a [`Script`].
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Part {
    /// The Byzantine behavior, if any.
    pub(crate) attack: Option<Attack>,
    /// The proposal delay for each group.
    pub(crate) proposals: BTreeMap<GroupId, Duration>,
    /// The blocked cross-group channels, as (source, destination).
    pub(crate) channels: BTreeSet<(GroupId, GroupId)>,
    /// Whether seal shares are dropped.
    pub(crate) drops_shares: bool,
}

impl Script {
    pub(crate) fn set(&self, part: Part) {
        let mut now = self.lock();
        self.any.store(part != Part::default(), Ordering::Release);
        *now = part;
    }

    fn attack(&self) -> Option<Attack> {
        self.any.load(Ordering::Acquire).then(|| self.lock().attack).flatten()
    }

    /// Whether envelopes from one group to another are dropped.
    fn blocks_channel(&self, from: GroupId, to: GroupId) -> bool {
        self.any.load(Ordering::Acquire) && self.lock().channels.contains(&(from, to))
    }

    fn drops_shares(&self) -> bool {
        self.any.load(Ordering::Acquire) && self.lock().drops_shares
    }

    /// Returns the proposal delay for a group, if any.
    fn proposal_delay(&self, group: GroupId) -> Option<Duration> {
        self.any.load(Ordering::Acquire).then(|| self.lock().proposals.get(&group).copied()).flatten()
    }

    fn lock(&self) -> MutexGuard<'_, Part> {
        self.part.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The key and state with which this validator forges messages.
#[derive(Debug)]
struct ByzantineValidator {
    directory: Arc<Directory>,
    key: SecretKey,
    /// The most recently used attacker of each group.
    attackers: BTreeMap<GroupId, Attacker>,
}

impl ByzantineValidator {
    /// Returns `None` outside a devnet, where fault injection is disabled.
    fn new(genesis: &Genesis, directory: &Arc<Directory>, key: SecretKey) -> Option<ByzantineValidator> {
        genesis.devnet.then(|| ByzantineValidator {
            directory: Arc::clone(directory),
            key,
            attackers: BTreeMap::new(),
        })
    }

    /// Returns the messages that replace one addressed to the member at index `to`.
    fn forge(&mut self, attack: Attack, group: GroupId, to: usize, bytes: &Arc<[u8]>) -> Vec<Said> {
        let letter = Letter { to, bytes: Arc::clone(bytes) };
        if self.attackers.get(&group).is_none_or(|attacker| attacker.attack() != attack) {
            let Some(attacker) = self.attacker(attack, group) else { return vec![letter.truly()] };
            self.attackers.insert(group, attacker);
        }
        let attacker = self.attackers.get_mut(&group);
        attacker.map_or_else(Vec::new, |attacker| attacker.say(&letter, &mut SystemRandom))
    }

    fn attacker(&self, attack: Attack, group: GroupId) -> Option<Attacker> {
        let entry = self.directory.group(group)?;
        let instance = Instance { chain: self.directory.chain(), group, epoch: entry.epoch };
        Some(Attacker::new(
            attack,
            instance,
            entry.engine,
            entry.index_of(&self.key.public())?,
            self.key.clone(),
        ))
    }

    /// Whether a message is a block proposal of a group in which this validator votes.
    fn proposes(&self, group: GroupId, bytes: &[u8]) -> bool {
        let entry = self.directory.group(group).filter(|entry| entry.index_of(&self.key.public()).is_some());
        entry.is_some_and(|entry| is_proposal(entry.engine, bytes))
    }
}

/// Unseeded randomness: runs with real processes are not reproducible anyway.
struct SystemRandom;

impl Chance for SystemRandom {
    fn number(&mut self) -> u64 {
        rand::random()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::runtime::groups::tests::{directory, genesis, key};

    #[test]
    fn a_script_reports_its_faults_until_it_ends() {
        let script = Script::default();
        let (one, other) = (GroupId(1), GroupId(2));
        assert_eq!((script.attack(), script.blocks_channel(one, other)), (None, false));
        script.set(Part {
            drops_shares: false,
            attack: Some(Attack::Mute),
            proposals: BTreeMap::from([(one, Duration::from_secs(3))]),
            channels: BTreeSet::from([(one, other)]),
        });
        assert_eq!(script.proposal_delay(one), Some(Duration::from_secs(3)));
        assert_eq!(script.proposal_delay(other), None);
        assert_eq!((script.attack(), script.blocks_channel(one, other)), (Some(Attack::Mute), true));
        assert!(!script.blocks_channel(other, one), "one way alone");
        script.set(Part::default());
        assert_eq!((script.attack(), script.blocks_channel(one, other)), (None, false));
    }

    #[test]
    fn only_an_active_fault_changes_outgoing_messages() {
        let (group, bytes): (_, Arc<[u8]>) = (GroupId(1), vec![1, 2, 3].into());
        let members: Vec<NodeId> = genesis().members(group).iter().map(|member| member.node).collect();
        let script = Arc::new(Script::default());
        let mut injector = Injector::new(Arc::clone(&script), &genesis(), &directory(), Some(key(0)));
        assert_eq!(injector.intercept(group, &members, &members, &bytes), None);
        script.set(Part { attack: Some(Attack::Mute), ..Part::default() });
        assert_eq!(injector.intercept(group, &members, &members, &bytes), Some(Vec::new()));
        let mut of_follower = Injector::new(script, &genesis(), &directory(), None);
        assert_eq!(of_follower.intercept(group, &members, &members, &bytes), None);
    }

    #[test]
    fn a_byzantine_fault_applies_to_the_groups_of_the_node() {
        let bytes: Arc<[u8]> = vec![1, 2, 3].into();
        let mut byzantine = ByzantineValidator::new(&genesis(), &directory(), key(0)).unwrap();
        assert_eq!(byzantine.forge(Attack::Mute, GroupId(1), 1, &bytes), []);
        let says = byzantine.forge(Attack::Mute, GroupId(2), 0, &bytes);
        assert_eq!(says.len(), 1, "where it has no vote it has nothing to lie about");
        let of_no_devnet = Genesis { devnet: false, ..genesis() };
        assert!(ByzantineValidator::new(&of_no_devnet, &directory(), key(0)).is_none());
    }
}
