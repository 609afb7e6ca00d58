//! Stall tracking: the longest time without a commit while transactions were pending.

use std::time::{Duration, Instant};

/// The longest stall in each phase of a run. A stall that spans two phases counts in the later one.
#[derive(Debug)]
pub(super) struct Stalls {
    /// The start of the current stall, if transactions are pending.
    waiting_since: Option<Instant>,
    longest: Vec<Duration>,
}

impl Stalls {
    pub(super) fn new() -> Stalls {
        Stalls { waiting_since: None, longest: vec![Duration::ZERO] }
    }

    /// Records that a transaction became pending at `at`.
    pub(super) fn due(&mut self, at: Instant) {
        self.waiting_since.get_or_insert(at);
    }

    /// Records a commit. `waiting` is whether other transactions are still pending.
    pub(super) fn committed(&mut self, seen: Instant, waiting: bool) {
        self.update(seen);
        self.waiting_since = waiting.then_some(seen);
    }

    /// Starts a new phase. A stall in progress carries over.
    pub(super) fn next_phase(&mut self) {
        self.longest.push(Duration::ZERO);
    }

    /// Returns the longest stall of each phase at the end of the run.
    pub(super) fn over(&mut self, now: Instant) -> Vec<Duration> {
        self.update(now);
        self.longest.clone()
    }

    fn update(&mut self, now: Instant) {
        if let (Some(since), Some(longest)) = (self.waiting_since, self.longest.last_mut()) {
            *longest = (*longest).max(now.saturating_duration_since(since));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stall_needs_pending_transactions_and_counts_in_the_phase_where_it_ends() {
        let (start, ms) = (Instant::now(), Duration::from_millis);
        let mut stalls = Stalls::new();
        stalls.due(start);
        stalls.committed(start + ms(20), true);
        stalls.committed(start + ms(50), false);
        // Nothing is pending for one second.
        stalls.due(start + ms(1_050));
        stalls.due(start + ms(1_060));
        stalls.next_phase();
        stalls.committed(start + ms(1_350), true);
        stalls.next_phase();
        assert_eq!(stalls.over(start + ms(1_360)), [ms(30), ms(300), ms(10)]);
    }

    #[test]
    fn an_uncommitted_transaction_stalls_to_the_end() {
        let start = Instant::now();
        let mut stalls = Stalls::new();
        stalls.due(start);
        assert_eq!(stalls.over(start + Duration::from_secs(9)), [Duration::from_secs(9)]);
    }
}
