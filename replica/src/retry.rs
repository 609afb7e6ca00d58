//! Peer selection and retry for requests that any of several peers can serve.
//!
//! One peer is asked at a time. An unresponsive peer is skipped and then ranked last, so it cannot stall the
//! requester.

use std::collections::BTreeMap;
use std::time::Duration;
use witan_consensus::engine::Tick;
use witan_types::NodeId;
use witan_types::genesis::Parameters;

/// Timeout before another peer is also asked. It doubles with each unanswered request, because the links may
/// be slow and duplicate responses would slow them further.
const TIMEOUT: Duration = Duration::from_secs(1);
/// Maximum number of doublings, at which the timeout exceeds `ABANDON_AFTER`.
const MAX_DOUBLINGS: u32 = 4;
/// An outstanding request is abandoned after this long.
const ABANDON_AFTER: Duration = Duration::from_secs(12);

/// The delay before a retransmission that follows `earlier` others. It doubles twice.
pub(crate) fn backed_off(first: Duration, earlier: u32) -> Duration {
    first.saturating_mul(1 << earlier.min(2))
}

/// A moving queue postpones a retransmission for at most one part in so many of the longest transaction lifetime.
const POSTPONEMENT_PARTS: u64 = 10;

/// The earliest position in a sender's queue that was executed in this heartbeat interval, and in the previous one.
///
/// Items behind that position are probably waiting their turn. Sending them again would only add to an overload.
#[derive(Debug, Default)]
pub(crate) struct QueueFront<T> {
    current: Option<T>,
    previous: Option<T>,
    max_postponement: Duration,
}

impl<T: Copy + Ord> QueueFront<T> {
    pub(crate) fn on_executed(&mut self, position: T) {
        self.current = Some(self.current.map_or(position, |front| front.min(position)));
    }

    /// Starts the next interval.
    pub(crate) fn on_heartbeat(&mut self, parameters: &Parameters) {
        self.previous = self.current.take();
        self.max_postponement = Duration::from_millis(parameters.max_tx_lifetime_ms / POSTPONEMENT_PARTS);
    }

    /// Whether the item at `position`, whose retransmission has been due for `overdue`, should go on waiting.
    pub(crate) fn postpones(&self, position: T, overdue: Duration) -> bool {
        overdue < self.max_postponement
            && self.current.iter().chain(&self.previous).any(|front| *front <= position)
    }
}

/// Outstanding requests and each peer's failure count.
#[derive(Debug, Default)]
pub(crate) struct Requests {
    /// The send time of the outstanding request to each peer.
    open: BTreeMap<NodeId, Tick>,
    /// Each peer's number of failed or empty responses since its last useful one.
    failures: BTreeMap<NodeId, u32>,
    /// The backoff exponent: incremented by a timeout, decremented by a useful response.
    backoff: u32,
    cursor: usize,
}

impl Requests {
    /// Picks the next peer from `candidates`, round-robin among those with the fewest failures. Returns `None`
    /// while a request is within its timeout, or if every candidate has one outstanding.
    pub(crate) fn next(&mut self, now: Tick, candidates: &[NodeId]) -> Option<NodeId> {
        let age = |since: Tick| now.0.saturating_sub(since.0);
        let abandoned: Vec<NodeId> = self
            .open
            .iter()
            .filter(|(_, since)| age(**since) >= ABANDON_AFTER)
            .map(|(node, _)| *node)
            .collect();
        abandoned.iter().for_each(|node| self.on_failure(now, node));
        let timeout = TIMEOUT.saturating_mul(1 << self.backoff);
        if self.open.values().any(|since| age(*since) < timeout) {
            return None;
        }
        self.failures.retain(|node, _| candidates.contains(node));
        let failures = |node: &NodeId| self.failures.get(node).copied().unwrap_or(0);
        let free: Vec<&NodeId> = candidates.iter().filter(|node| !self.open.contains_key(node)).collect();
        let least = free.iter().map(|node| failures(node)).min()?;
        let best: Vec<&NodeId> = free.into_iter().filter(|node| failures(node) == least).collect();
        self.cursor = self.cursor.wrapping_add(1);
        let node = **best.get(self.cursor.checked_rem(best.len())?)?;
        self.open.insert(node, now);
        Some(node)
    }

    /// Whether a request to `node` is outstanding.
    pub(crate) fn is_pending(&self, node: &NodeId) -> bool {
        self.open.contains_key(node)
    }

    /// Records a response. `was_useful` is whether it contained anything useful.
    pub(crate) fn on_response(&mut self, node: &NodeId, was_useful: bool) {
        self.open.remove(node);
        if was_useful {
            self.failures.remove(node);
            // Reduce the backoff by only one step, since the link is probably still slow.
            self.backoff = self.backoff.saturating_sub(1);
        } else {
            self.note_failure(node);
        }
    }

    /// Cancels the requests still within the initial timeout, without penalty, because the data arrived
    /// another way.
    pub(crate) fn cancel_recent(&mut self, now: Tick) {
        self.open.retain(|_, since| now.0.saturating_sub(since.0) >= TIMEOUT);
    }

    /// Records a failed request.
    pub(crate) fn on_failure(&mut self, now: Tick, node: &NodeId) {
        let Some(since) = self.open.remove(node) else { return };
        self.note_failure(node);
        // An immediate connection failure does not indicate a slow link.
        if now.0.saturating_sub(since.0) >= TIMEOUT {
            self.backoff = self.backoff.saturating_add(1).min(MAX_DOUBLINGS);
        }
    }

    fn note_failure(&mut self, node: &NodeId) {
        let failures = self.failures.entry(*node).or_default();
        *failures = failures.saturating_add(1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use witan_types::Hash;

    const NODES: [NodeId; 3] = [NodeId(Hash([1; 32])), NodeId(Hash([2; 32])), NodeId(Hash([3; 32]))];

    fn at(seconds: u64) -> Tick {
        Tick(Duration::from_secs(seconds))
    }

    #[test]
    fn a_silent_peer_costs_one_timeout_and_is_then_ranked_last() {
        let mut requests = Requests::default();
        let silent = requests.next(at(0), &NODES).unwrap();
        assert_eq!(requests.next(at(0), &NODES), None, "it has time to answer");
        for second in 1..60 {
            let asked = requests.next(at(second), &NODES).unwrap();
            assert_ne!(asked, silent, "second {second}");
            requests.on_response(&asked, true);
        }
        assert_eq!(requests.next(at(60), &[silent]), Some(silent), "nobody else knows");
        requests.on_response(&silent, true);
        assert!((0..3).any(|_| {
            let asked = requests.next(at(60), &NODES).unwrap();
            requests.on_response(&asked, true);
            asked == silent
        }));
    }

    #[test]
    fn backoff_reduces_concurrent_requests_on_slow_links() {
        let mut requests = Requests::default();
        let mut most_open = Vec::new();
        for minute in 0..4 {
            let mut most = 0;
            for second in minute * 60..minute * 60 + 60 {
                requests.next(at(second), &NODES);
                most = most.max(requests.open.len());
            }
            most_open.push(most);
        }
        assert_eq!(most_open, [3, 1, 1, 1]);
    }

    #[test]
    fn immediate_failures_cause_no_backoff() {
        let mut requests = Requests::default();
        for _ in 0..9 {
            let asked = requests.next(at(1), &NODES).unwrap();
            requests.on_failure(at(1), &asked);
        }
        assert_eq!(requests.backoff, 0);
    }
}
