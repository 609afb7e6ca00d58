//! Adaptive concurrency control that keeps the median commit latency near a target.

use std::time::Duration;

/// The lower bound of the adaptive in-flight limit.
pub const MIN_BATCHES: usize = 2;
/// The upper bound of the adaptive in-flight limit.
pub const MAX_BATCHES: usize = 512;
/// The minimum number of batches between adjustments, so that one slow block changes the limit only
/// once.
const ROUND: usize = 8;

/// A limit on in-flight batches. It grows while batches commit within the target latency, and
/// shrinks when they do not or a mempool is full.
#[derive(Clone, Debug)]
pub struct Pace {
    target: Duration,
    limit: usize,
    fixed: bool,
    finished: usize,
    slow: usize,
    /// The highest batch latency so far.
    longest: Duration,
}

impl Pace {
    /// Creates an adaptive limit that starts low and aims for a commit latency of `target`.
    pub fn aiming_for(target: Duration) -> Pace {
        Pace { target, limit: 4 * MIN_BATCHES, fixed: false, finished: 0, slow: 0, longest: Duration::ZERO }
    }

    /// Creates a fixed limit of `limit` batches, at least one.
    pub fn fixed(limit: usize) -> Pace {
        Pace { limit: limit.max(1), fixed: true, ..Pace::aiming_for(Duration::ZERO) }
    }

    /// Returns the number of batches currently allowed in flight.
    pub fn limit(&self) -> usize {
        self.limit
    }

    /// Records a batch's latency: the time from submission until half of it had committed.
    pub fn committed(&mut self, after: Duration) {
        if self.fixed {
            return;
        }
        self.finished += 1;
        self.longest = self.longest.max(after);
        self.slow += usize::from(after > self.target);
        if self.finished < ROUND.max(self.limit / 2) {
            return;
        }
        // If more than half of the round exceeded the target, so did the median.
        self.limit = if 2 * self.slow > self.finished {
            (self.limit - self.limit.div_ceil(8)).max(MIN_BATCHES)
        } else {
            // Grow quickly at first, so that the ramp-up finishes within the warm-up.
            let step = self.limit.div_ceil(if self.longest < self.target * 3 / 4 { 4 } else { 16 });
            (self.limit + step).min(MAX_BATCHES)
        };
        (self.finished, self.slow) = (0, 0);
    }

    /// Shrinks the limit after a node applied backpressure.
    pub fn refused(&mut self) {
        if !self.fixed {
            self.limit = (self.limit - self.limit.div_ceil(4)).max(MIN_BATCHES);
            (self.finished, self.slow) = (0, 0);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TARGET: Duration = Duration::from_millis(250);

    /// Returns the limit reached on a network that commits `capacity` batches per target interval
    /// and queues the rest.
    fn settle(mut pace: Pace, capacity: usize) -> usize {
        for _ in 0..20_000 {
            let after = TARGET * u32::try_from(pace.limit()).unwrap() / u32::try_from(capacity).unwrap();
            pace.committed(after);
        }
        pace.limit()
    }

    #[test]
    fn the_limit_settles_where_the_network_meets_the_target() {
        for capacity in [8, 40, 300] {
            let limit = settle(Pace::aiming_for(TARGET), capacity);
            assert!(
                (capacity * 3 / 4..=capacity * 5 / 4).contains(&limit),
                "{limit} for a capacity of {capacity}"
            );
        }
    }

    #[test]
    fn the_limit_converges_within_the_warm_up() {
        let (mut pace, capacity) = (Pace::aiming_for(TARGET), 150);
        // The number of batches committed in three target intervals.
        for _ in 0..3 * capacity {
            pace.committed(TARGET * u32::try_from(pace.limit()).unwrap() / capacity);
        }
        assert!((120..=180).contains(&pace.limit()), "{}", pace.limit());
    }

    #[test]
    fn the_limit_stays_within_its_bounds() {
        assert_eq!(settle(Pace::aiming_for(TARGET), 1), MIN_BATCHES);
        assert_eq!(settle(Pace::aiming_for(TARGET), 1_000_000), MAX_BATCHES);
    }

    #[test]
    fn a_full_mempool_shrinks_the_limit_and_a_fixed_one_stays() {
        let mut pace = Pace::aiming_for(TARGET);
        let before = pace.limit();
        pace.refused();
        assert!(pace.limit() < before);
        let mut fixed = Pace::fixed(7);
        fixed.refused();
        assert_eq!(settle(fixed, 1), 7);
    }
}
