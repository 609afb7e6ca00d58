//! Peer selection and retry for requests that any of several peers can serve.
//!
//! One peer is asked at a time. An unresponsive peer is skipped and then ranked last, so it cannot stall the
//! requester.

use std::collections::BTreeMap;
use std::time::Duration;
use witan_consensus::engine::Tick;
use witan_types::NodeId;

/// Timeout before another peer is also asked. It doubles with each unanswered request, because the links may
/// be slow and duplicate responses would slow them further.
const PATIENCE: Duration = Duration::from_secs(1);
/// Maximum number of doublings, at which the timeout exceeds `GIVEN_UP_AFTER`.
const MOST_DOUBLED: u32 = 4;
/// An outstanding request is abandoned after this long.
const GIVEN_UP_AFTER: Duration = Duration::from_secs(12);

/// Outstanding requests and each peer's failure count.
#[derive(Debug, Default)]
pub(crate) struct Questions {
    /// The send time of the outstanding request to each peer.
    open: BTreeMap<NodeId, Tick>,
    /// Each peer's number of failed or empty responses since its last useful one.
    failures: BTreeMap<NodeId, u32>,
    /// The backoff exponent: incremented by a timeout, decremented by a useful response.
    in_vain: u32,
    turn: usize,
}

impl Questions {
    /// Picks the next peer from `able`, round-robin among those with the fewest failures. Returns `None`
    /// while a request is within its timeout, or if every candidate has one outstanding.
    pub(crate) fn next(&mut self, now: Tick, able: &[NodeId]) -> Option<NodeId> {
        let age = |since: Tick| now.0.saturating_sub(since.0);
        let given_up: Vec<NodeId> = self
            .open
            .iter()
            .filter(|(_, since)| age(**since) >= GIVEN_UP_AFTER)
            .map(|(node, _)| *node)
            .collect();
        given_up.iter().for_each(|node| self.unanswered(now, node));
        let patience = PATIENCE.saturating_mul(1 << self.in_vain);
        if self.open.values().any(|since| age(*since) < patience) {
            return None;
        }
        self.failures.retain(|node, _| able.contains(node));
        let failures = |node: &NodeId| self.failures.get(node).copied().unwrap_or(0);
        let free: Vec<&NodeId> = able.iter().filter(|node| !self.open.contains_key(node)).collect();
        let least = free.iter().map(|node| failures(node)).min()?;
        let best: Vec<&NodeId> = free.into_iter().filter(|node| failures(node) == least).collect();
        self.turn = self.turn.wrapping_add(1);
        let node = **best.get(self.turn.checked_rem(best.len())?)?;
        self.open.insert(node, now);
        Some(node)
    }

    /// Whether a request to `node` is outstanding.
    pub(crate) fn is_asked(&self, node: &NodeId) -> bool {
        self.open.contains_key(node)
    }

    /// Records a response. `brought` is whether it contained anything useful.
    pub(crate) fn answered(&mut self, node: &NodeId, brought: bool) {
        self.open.remove(node);
        if brought {
            self.failures.remove(node);
            // Reduce the backoff by only one step, since the link is probably still slow.
            self.in_vain = self.in_vain.saturating_sub(1);
        } else {
            self.note_failure(node);
        }
    }

    /// Cancels the requests still within the initial timeout, without penalty, because the data arrived
    /// another way.
    pub(crate) fn settle(&mut self, now: Tick) {
        self.open.retain(|_, since| now.0.saturating_sub(since.0) >= PATIENCE);
    }

    /// Records a failed request.
    pub(crate) fn unanswered(&mut self, now: Tick, node: &NodeId) {
        let Some(since) = self.open.remove(node) else { return };
        self.note_failure(node);
        // An immediate connection failure does not indicate a slow link.
        if now.0.saturating_sub(since.0) >= PATIENCE {
            self.in_vain = self.in_vain.saturating_add(1).min(MOST_DOUBLED);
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
    fn who_keeps_silent_costs_one_wait_and_is_asked_last_from_then_on() {
        let mut questions = Questions::default();
        let silent = questions.next(at(0), &NODES).unwrap();
        assert_eq!(questions.next(at(0), &NODES), None, "it has time to answer");
        for second in 1..60 {
            let asked = questions.next(at(second), &NODES).unwrap();
            assert_ne!(asked, silent, "second {second}");
            questions.answered(&asked, true);
        }
        assert_eq!(questions.next(at(60), &[silent]), Some(silent), "nobody else knows");
        questions.answered(&silent, true);
        assert!((0..3).any(|_| {
            let asked = questions.next(at(60), &NODES).unwrap();
            questions.answered(&asked, true);
            asked == silent
        }));
    }

    #[test]
    fn on_slow_lines_ever_fewer_are_asked_at_the_same_time() {
        let mut questions = Questions::default();
        let mut most_open = Vec::new();
        for minute in 0..4 {
            let mut most = 0;
            for second in minute * 60..minute * 60 + 60 {
                questions.next(at(second), &NODES);
                most = most.max(questions.open.len());
            }
            most_open.push(most);
        }
        assert_eq!(most_open, [3, 1, 1, 1]);
    }

    #[test]
    fn connections_that_end_make_nobody_wait() {
        let mut questions = Questions::default();
        for _ in 0..9 {
            let asked = questions.next(at(1), &NODES).unwrap();
            questions.unanswered(at(1), &asked);
        }
        assert_eq!(questions.in_vain, 0);
    }
}
