//! Peer scoring: decaying penalty points for misbehaviour, and a rate limit on inbound bytes.

use std::collections::BTreeMap;
use tokio::time::Instant;
use witan_types::NodeId;

/// The score at which a peer is disconnected and temporarily banned. Two forgeries or five malformed messages within
/// ten seconds reach it.
pub(crate) const BAN_POINTS: f64 = 90.0;
const POINTS_DECAY_PER_SECOND: f64 = 1.0;
/// Maximum number of scored nodes. At the limit, a new node evicts the node with the fewest points.
const MAX_SCORED: usize = 4096;

/// A kind of peer misbehaviour.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Misbehaviour {
    /// A message that does not decode, or that its sender should know is invalid.
    Malformed,
    /// A signature, seal or proof that doesn't verify.
    Forged,
    /// A declared message size above the limit.
    Oversized,
    /// Traffic reserved for validators, from a non-validator.
    Unauthorized,
    /// Traffic above the peer's rate limit.
    Flooding,
    /// A useless or missing response.
    Useless,
    /// A node of another chain.
    WrongChain,
}

impl Misbehaviour {
    fn points(self) -> f64 {
        match self {
            Misbehaviour::Useless => 2.0,
            Misbehaviour::Flooding => 5.0,
            Misbehaviour::Malformed | Misbehaviour::Unauthorized => 20.0,
            Misbehaviour::Forged | Misbehaviour::Oversized => 50.0,
            Misbehaviour::WrongChain => BAN_POINTS,
        }
    }
}

/// The penalty points of each node, which decay over time.
#[derive(Default, Debug)]
pub(crate) struct Scores {
    nodes: BTreeMap<NodeId, Score>,
}

#[derive(Debug)]
struct Score {
    points: f64,
    at: Instant,
}

impl Score {
    fn now(&self, now: Instant) -> f64 {
        let faded = now.saturating_duration_since(self.at).as_secs_f64() * POINTS_DECAY_PER_SECOND;
        (self.points - faded).max(0.0)
    }
}

impl Scores {
    /// Adds the points for a fault. Returns `true` if the node must now be banned, and then resets its score.
    pub(crate) fn report(&mut self, node: NodeId, fault: Misbehaviour, now: Instant) -> bool {
        let points = self.nodes.get(&node).map_or(0.0, |score| score.now(now)) + fault.points();
        if points >= BAN_POINTS {
            self.nodes.remove(&node);
            return true;
        }
        if self.nodes.len() >= MAX_SCORED && !self.nodes.contains_key(&node) {
            self.evict_lowest(now);
        }
        self.nodes.insert(node, Score { points, at: now });
        false
    }

    fn evict_lowest(&mut self, now: Instant) {
        let least = self.nodes.iter().min_by(|left, right| left.1.now(now).total_cmp(&right.1.now(now)));
        if let Some(node) = least.map(|(node, _)| *node) {
            self.nodes.remove(&node);
        }
    }
}

/// A token bucket that refills at `rate` bytes per second, and allows bursts of twice that many bytes.
#[derive(Debug)]
pub(crate) struct Allowance {
    bytes: f64,
    rate: f64,
    at: Instant,
}

impl Allowance {
    pub(crate) fn new(bytes_per_second: usize, now: Instant) -> Allowance {
        let rate = f64::from(u32::try_from(bytes_per_second).unwrap_or(u32::MAX));
        Allowance { bytes: 2.0 * rate, rate, at: now }
    }

    /// Consumes `bytes` tokens. Returns `false`, and consumes nothing, if too few are available.
    pub(crate) fn take(&mut self, bytes: usize, now: Instant) -> bool {
        let elapsed = now.saturating_duration_since(self.at).as_secs_f64();
        self.at = now;
        self.bytes = (self.bytes + elapsed * self.rate).min(2.0 * self.rate);
        let wanted = f64::from(u32::try_from(bytes).unwrap_or(u32::MAX));
        let enough = wanted <= self.bytes;
        if enough {
            self.bytes -= wanted;
        }
        enough
    }
}

#[cfg(test)]
mod tests;
