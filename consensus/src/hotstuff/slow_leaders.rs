//! A shorter timeout for leaders that are much slower than their peers.
//!
//! A leader that always proposes just before the timeout is never treated as failed, yet its round can take longer than
//! all other leaders' rounds together. Each member therefore averages how long it waits under each leader, and puts an
//! unusually slow leader on *probation*: that leader's rounds get a shorter timeout. The leader must then keep pace, or
//! it times out and is skipped like any failed leader. Members need not agree on who is slow, because timing out is
//! always safe.

use super::certificate::Round;
use crate::engine::Setup;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;
use witan_types::ValidatorIndex;

/// A leader is slow only if its average round time exceeds this multiple of [`SlowLeaders::reference`].
const SLOW_FACTOR: u32 = 2;
/// A leader is slow only if its average round time also exceeds `base_timeout / SLOW_DIVISOR`.
const SLOW_DIVISOR: u32 = 8;
/// The timeout of a leader on probation, in percent of [`SlowLeaders::reference`].
const LIMIT_PERCENT: u32 = 150;
/// The timeout of a leader on probation is at least `base_timeout / LIMIT_DIVISOR`.
const LIMIT_DIVISOR: u32 = 32;
/// A new sample has weight 1 / `SMOOTHING` in a leader's moving average.
const SMOOTHING: u32 = 8;
/// Samples are capped at this multiple of the slowness threshold, so one stall does not mark a leader as slow.
const MAX_SAMPLE_FACTOR: u32 = 4;
/// A probation lasts this many rotations of the leaders.
const PROBATION_ROTATIONS: u64 = 256;

/// Each leader's average round time, and the leaders on probation.
#[derive(Clone, Debug, Default)]
pub(super) struct SlowLeaders {
    averages: BTreeMap<ValidatorIndex, Duration>,
    /// The slow leaders that are on probation, which means that their rounds get a shorter timeout. Each entry also
    /// holds the round in which the probation ends. There are at most f entries, oldest first.
    probation: VecDeque<(ValidatorIndex, Round)>,
}

impl SlowLeaders {
    /// Records how long this member waited for the QC of `leader`'s round, and puts a slow leader on probation.
    pub(super) fn record(&mut self, setup: &Setup, round: Round, leader: ValidatorIndex, waited: Duration) {
        if self.is_on_probation(leader, round) {
            return;
        }
        let threshold =
            self.reference(setup).saturating_mul(SLOW_FACTOR).max(setup.base_timeout / SLOW_DIVISOR);
        let sample = waited.min(threshold.saturating_mul(MAX_SAMPLE_FACTOR));
        let average = self.averages.entry(leader).or_default();
        *average = average.saturating_sub(*average / SMOOTHING).saturating_add(sample / SMOOTHING);
        if waited > threshold && *average > threshold {
            // The leader's average is not reset. After this probation ends, one slow round is therefore enough to start
            // a new probation.
            let rounds = PROBATION_ROTATIONS.saturating_mul(setup.committee.size() as u64);
            self.probation.retain(|(other, end)| *other != leader && round < *end);
            self.probation.push_back((leader, round.saturating_add(rounds)));
            if self.probation.len() > setup.committee.max_faulty() {
                self.probation.pop_front();
            }
        }
    }

    /// The shortened round timeout for `leader`, if it is on probation for being slow. Returns `None` once more than f
    /// consecutive rounds have failed, so that a wrong estimate of round times cannot break liveness.
    pub(super) fn limit(
        &self,
        setup: &Setup,
        round: Round,
        leader: ValidatorIndex,
        failures: u64,
    ) -> Option<Duration> {
        let applies = self.is_on_probation(leader, round) && failures <= setup.committee.max_faulty() as u64;
        applies.then(|| {
            let limit = self.reference(setup).saturating_mul(LIMIT_PERCENT) / 100;
            limit.max(setup.base_timeout / LIMIT_DIVISOR)
        })
    }

    fn is_on_probation(&self, leader: ValidatorIndex, round: Round) -> bool {
        self.probation.iter().any(|(other, end)| *other == leader && round < *end)
    }

    /// The baseline against which leaders are judged: the average round time of the (f + 1)-th slowest leader. At most
    /// f leaders are Byzantine, so they cannot raise the baseline above the slowest honest leader's average. If the
    /// whole network is slow, the baseline rises too, so no leader counts as slow.
    fn reference(&self, setup: &Setup) -> Duration {
        let mut averages: Vec<Duration> = self.averages.values().copied().collect();
        averages.sort_unstable_by(|one, other| other.cmp(one));
        averages.get(setup.committee.max_faulty()).copied().unwrap_or_default()
    }
}
