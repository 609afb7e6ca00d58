//! The Twins attack: two instances of one validator, with the same key and node ID.
//!
//! Every other node talks to exactly one instance, and the assignment changes periodically. The code calls the original
//! the *first* and its twin the *second*; twins have indexes after all other nodes. A twin's *audience* is the set of
//! nodes that talk to it.
//!
//! Source: Bano et al., "Twins: BFT Systems Made Robust" (OPODIS 2021).

use crate::world::Delivery;
use std::collections::{BTreeMap, BTreeSet};
use witan_types::sha256;

/// Interval at which audiences are redrawn, in microseconds.
const AUDIENCE: u64 = 1_500_000;

/// The duplicated validators and their audiences.
#[derive(Debug)]
pub(crate) struct Twins {
    seed: u64,
    /// The twin's index, by the original's index.
    seconds: BTreeMap<usize, usize>,
    /// The audience of each active twin, by the original's index. `None` if audiences derive from the seed.
    audiences: Option<BTreeMap<usize, BTreeSet<usize>>>,
}

impl Twins {
    pub(super) fn new(seed: u64, originals: impl Iterator<Item = usize>, nodes: usize) -> Twins {
        Twins { seed, seconds: originals.zip(nodes..).collect(), audiences: None }
    }

    /// Switches to explicit audiences, with no twin active yet.
    pub(super) fn alone(self) -> Twins {
        Twins { audiences: Some(BTreeMap::new()), ..self }
    }

    /// Starts the twin of `first` with this audience, or stops it if the audience is empty.
    pub(super) fn set_audience(&mut self, first: usize, audience: BTreeSet<usize>) {
        if let Some(audiences) = &mut self.audiences {
            audiences.remove(&first);
            if !audience.is_empty() {
                audiences.insert(first, audience);
            }
        }
    }

    /// Whether the node is an original or an active twin.
    pub(super) fn is_active(&self, at: usize) -> bool {
        let home = self.home(at);
        at == home || self.audiences.as_ref().is_none_or(|audiences| audiences.contains_key(&home))
    }

    /// Returns the indexes of the duplicated validators, in the order of their twins' indexes.
    pub(crate) fn originals(&self) -> impl Iterator<Item = usize> {
        self.seconds.keys().copied()
    }

    /// Returns the index of a node's twin, if it has one.
    pub(crate) fn twin_of(&self, at: usize) -> Option<usize> {
        self.seconds.get(&at).copied()
    }

    /// Returns the machine that a node runs on: the original's index for a twin, otherwise its own.
    pub(crate) fn home(&self, at: usize) -> usize {
        let first = self.seconds.iter().find(|(_, second)| **second == at);
        first.map_or(at, |(first, _)| *first)
    }

    /// Routes a message: returns the instance that receives it, or `None` if it is dropped.
    pub(crate) fn route(&self, now_us: u64, from: usize, to: usize, delivery: Delivery) -> Option<usize> {
        let (sender, receiver) = (self.home(from), self.home(to));
        if sender == receiver {
            return None;
        }
        // A response goes to the instance that sent the request.
        if matches!(delivery, Delivery::Response(_)) {
            return Some(to);
        }
        let is_second = from != sender;
        if self.seconds.contains_key(&sender) && self.is_in_audience(now_us, sender, receiver) != is_second {
            return None;
        }
        match self.twin_of(receiver) {
            Some(second) if self.is_in_audience(now_us, receiver, sender) => Some(second),
            _ => Some(receiver),
        }
    }

    /// Whether `node` is in the audience of the twin of `first`.
    fn is_in_audience(&self, now_us: u64, first: usize, node: usize) -> bool {
        if let Some(audiences) = &self.audiences {
            return audiences.get(&first).is_some_and(|audience| audience.contains(&node));
        }
        let parts = [self.seed, first as u64, node as u64, now_us / AUDIENCE].map(u64::to_le_bytes);
        let draw = sha256(&[b"audience", parts.as_flattened()]);
        draw.as_bytes().first().is_some_and(|byte| byte % 2 == 0)
    }
}
