//! The send schedule of an open-loop load.

use std::time::Duration;

/// A schedule of evenly spaced transactions at a fixed rate.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Schedule {
    per_second: u64,
}

impl Schedule {
    /// Creates a schedule of `rate` transactions per second, at least one.
    pub fn per_second(rate: u64) -> Schedule {
        Schedule { per_second: rate.max(1) }
    }

    /// Returns the send time of transaction `number`, counted from 0, relative to the start.
    pub fn due(&self, number: u64) -> Duration {
        let (seconds, rest) = (number / self.per_second, number % self.per_second);
        // The remainder is less than the rate, so this is less than one second.
        let nanoseconds = u128::from(rest) * 1_000_000_000 / u128::from(self.per_second);
        Duration::new(seconds, u32::try_from(nanoseconds).unwrap_or(0))
    }

    /// Returns the number of transactions scheduled within `window`.
    pub fn count(&self, window: Duration) -> u64 {
        let count = window.as_nanos() * u128::from(self.per_second) / 1_000_000_000;
        u64::try_from(count).unwrap_or(u64::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arrivals_are_evenly_spaced_at_the_given_rate() {
        let schedule = Schedule::per_second(300);
        assert_eq!((schedule.due(0), schedule.due(300)), (Duration::ZERO, Duration::from_secs(1)));
        assert_eq!(schedule.due(150), Duration::from_millis(500));
        for window in [Duration::from_millis(500), Duration::from_secs(7)] {
            let count = schedule.count(window);
            assert!(schedule.due(count) >= window && schedule.due(count - 1) < window);
        }
        assert_eq!(Schedule::per_second(0).count(Duration::from_secs(3)), 3);
    }
}
