//! The phi accrual failure detector (Hayashibara et al., "The φ Accrual Failure Detector", SRDS 2004), with answered
//! pings as heartbeats. Its result is only reported: no protocol decision depends on it.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

/// The highest suspicion level. A disconnected peer is reported with this level.
pub const MAX_SUSPICION: u32 = 99;
/// The number of recent intervals between heartbeats that the detector uses to estimate their mean and variance.
const WINDOW: usize = 100;
/// The floor of the standard deviation, in seconds. On a steady link, one late heartbeat would otherwise mean failure.
const MIN_DEVIATION: f64 = 0.25;

/// The heartbeat history of one peer.
#[derive(Debug)]
pub(crate) struct Detector {
    last: Instant,
    /// The recent intervals between heartbeats, in seconds, oldest first. Never empty.
    intervals: VecDeque<f64>,
}

impl Detector {
    /// Starts with the assumption that heartbeats arrive at the `expected` interval.
    pub(crate) fn new(expected: Duration, now: Instant) -> Detector {
        Detector { last: now, intervals: VecDeque::from([expected.as_secs_f64()]) }
    }

    pub(crate) fn heartbeat(&mut self, now: Instant) {
        if self.intervals.len() == WINDOW {
            self.intervals.pop_front();
        }
        self.intervals.push_back(now.saturating_duration_since(self.last).as_secs_f64());
        self.last = now;
    }

    /// Returns phi, rounded down. The probability that a live peer would stay silent from the last heartbeat until
    /// `now` is at most 10^-phi.
    #[expect(clippy::cast_possible_truncation, reason = "the value is clamped")]
    pub(crate) fn level(&self, now: Instant) -> u32 {
        let count = self.intervals.len() as f64;
        let mean = self.intervals.iter().sum::<f64>() / count;
        let variance = self.intervals.iter().map(|interval| (interval - mean).powi(2)).sum::<f64>() / count;
        let silence = now.saturating_duration_since(self.last).as_secs_f64();
        let score = (silence - mean) / variance.sqrt().max(MIN_DEVIATION);
        // The logistic approximation of the normal distribution's tail (Bowling et al., 2009).
        let phi = (1.0 + (score * (1.5976 + 0.070_566 * score * score)).exp()).log10();
        phi.clamp(0.0, f64::from(MAX_SUSPICION)) as u32
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Feeds a detector heartbeats at the repeating `intervals`, and returns its suspicion level once `silence` has
    /// passed since the last heartbeat. All times are in milliseconds.
    fn level(intervals: &[u64], silence: u64) -> u32 {
        let mut now = Instant::now();
        let mut detector = Detector::new(Duration::from_secs(1), now);
        for interval in intervals.iter().cycle().take(3 * WINDOW) {
            now += Duration::from_millis(*interval);
            detector.heartbeat(now);
        }
        assert_eq!(detector.intervals.len(), WINDOW);
        detector.level(now + Duration::from_millis(silence))
    }

    #[test]
    fn suspicion_follows_the_tail_of_the_normal_distribution() {
        // The probability of exceeding the mean by 0, 2 and 3 standard deviations is 0.5, 0.023 and 0.0013.
        assert_eq!([0, 1000, 1500, 1750].map(|silence| level(&[1000], silence)), [0, 0, 1, 2]);
        assert!(level(&[1000], 2500) >= 8);
        assert_eq!(level(&[1000], 3_600_000), MAX_SUSPICION);
    }

    #[test]
    fn an_irregular_peer_is_suspected_later() {
        assert_eq!(level(&[1000, 3000], 3000), 0);
        assert!(level(&[1000, 3000], 8000) >= 8);
    }
}
