//! Dial scheduling: the peers to stay connected to, and retries with exponential backoff.

use crate::address::PeerAddress;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;
use witan_types::NodeId;

/// The delay after the first failed dial. It doubles with each further failure.
pub(crate) const FIRST_BACK_OFF: Duration = Duration::from_millis(100);
/// Maximum delay between two dials, so a restarted validator is reconnected within about this time.
pub(crate) const MAX_BACK_OFF: Duration = Duration::from_secs(1);
/// Maximum number of peers to stay connected to.
pub(crate) const MAX_TARGETS: usize = 1024;

/// The peers this node dials.
#[derive(Default, Debug)]
pub(crate) struct Dialer {
    targets: BTreeMap<NodeId, Target>,
}

#[derive(Debug)]
struct Target {
    /// The address of the latest attempt.
    address: PeerAddress,
    configured: Option<PeerAddress>,
    discovered: Option<PeerAddress>,
    state: State,
    back_off: Duration,
}

#[derive(Debug, PartialEq)]
enum State {
    Waiting(Instant),
    Dialing,
    Connected,
}

impl Dialer {
    /// Adds a peer, or gives it a new address, and dials it now unless it is `connected`.
    pub(crate) fn add(&mut self, address: PeerAddress, connected: bool, now: Instant) {
        let known = self.targets.contains_key(&address.node);
        if known || self.targets.len() < MAX_TARGETS {
            let state = if connected { State::Connected } else { State::Waiting(now) };
            let discovered = self.targets.remove(&address.node).and_then(|target| target.discovered);
            let configured = Some(address.clone());
            self.targets.insert(
                address.node,
                Target { address, configured, discovered, state, back_off: FIRST_BACK_OFF },
            );
        }
    }

    /// Adds a peer's discovered address. If the peer also has a configured address, dials alternate between the two.
    pub(crate) fn discover(&mut self, address: PeerAddress, connected: bool, now: Instant) {
        let (node, is_new) = (address.node, !self.targets.contains_key(&address.node));
        if is_new {
            self.add(address.clone(), connected, now);
        }
        if let Some(target) = self.targets.get_mut(&node) {
            target.configured.take_if(|_| is_new);
            target.discovered = Some(address);
        }
    }

    /// Forgets the discovered address of each node for which `keeps` returns `false`.
    pub(crate) fn retain_discovered(&mut self, keeps: impl Fn(NodeId) -> bool) {
        self.targets.retain(|node, target| {
            target.discovered.take_if(|_| !keeps(*node));
            target.configured.is_some() || target.discovered.is_some()
        });
    }

    /// Forgets a peer's configured address.
    pub(crate) fn remove(&mut self, node: NodeId) {
        self.targets.entry(node).and_modify(|target| target.configured = None);
        self.targets.retain(|_, target| target.configured.is_some() || target.discovered.is_some());
    }

    /// Returns the addresses to dial now. Report each outcome with [`Dialer::connected`] or [`Dialer::failed`].
    pub(crate) fn due(&mut self, now: Instant) -> Vec<PeerAddress> {
        let mut due = Vec::new();
        for target in self.targets.values_mut() {
            if matches!(target.state, State::Waiting(at) if at <= now) {
                target.state = State::Dialing;
                let mut known = target.configured.iter().chain(&target.discovered);
                let is_first_attempt = target.back_off == FIRST_BACK_OFF;
                let next = known.clone().find(|address| (**address == target.address) == is_first_attempt);
                if let Some(next) = next.or_else(|| known.next()) {
                    target.address = next.clone();
                }
                due.push(target.address.clone());
            }
        }
        due
    }

    /// The address that was last dialed for `node`, if this node wants a connection to that peer but has none.
    pub(crate) fn pending(&self, node: NodeId) -> Option<&PeerAddress> {
        self.targets
            .get(&node)
            .filter(|target| target.state != State::Connected)
            .map(|target| &target.address)
    }

    /// The time of the next scheduled dial.
    pub(crate) fn next(&self) -> Option<Instant> {
        let waiting = |target: &Target| match target.state {
            State::Waiting(at) => Some(at),
            State::Dialing | State::Connected => None,
        };
        self.targets.values().filter_map(waiting).min()
    }

    /// Records an established connection, inbound or outbound, and resets the backoff.
    pub(crate) fn connected(&mut self, node: NodeId) {
        if let Some(target) = self.targets.get_mut(&node) {
            target.state = State::Connected;
            target.back_off = FIRST_BACK_OFF;
        }
    }

    /// Schedules a retry. Returns the address only when the backoff first reaches its maximum, so that the caller warns
    /// once per outage.
    pub(crate) fn failed(&mut self, node: NodeId, now: Instant) -> Option<&PeerAddress> {
        let target = self.targets.get_mut(&node).filter(|target| target.state == State::Dialing)?;
        target.state = State::Waiting(now + target.back_off);
        let before = target.back_off;
        target.back_off = (before * 2).min(MAX_BACK_OFF);
        (before < MAX_BACK_OFF && target.back_off == MAX_BACK_OFF).then_some(&target.address)
    }

    /// Schedules a redial after the last connection with the peer has closed.
    pub(crate) fn lost(&mut self, node: NodeId, now: Instant) {
        if let Some(target) = self.targets.get_mut(&node) {
            target.back_off = FIRST_BACK_OFF;
            target.state = State::Waiting(now + FIRST_BACK_OFF);
        }
    }
}

#[cfg(test)]
mod tests;
