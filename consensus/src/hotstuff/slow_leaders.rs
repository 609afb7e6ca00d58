//! A shorter timeout for leaders that are much slower than their peers.
//!
//! A leader that proposes just before the timeout never fails, yet its one round can outlast all the others together. Each member
//! therefore averages how long it waits under each leader, and puts an outlier on probation. There the leader either keeps the pace
//! of the others, or times out and is skipped like any failed one. This is local policy: timing out is always safe.

use super::certificate::Round;
use crate::engine::Setup;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;
use witan_types::ValidatorIndex;

/// A leader is slow if its rounds average this many reference rounds,
const SLOW_FACTOR: u32 = 2;
/// and more than the base timeout divided by this.
const SLOW_DIVISOR: u32 = 8;
/// The timeout on probation, in percent of the reference round,
const LIMIT_PERCENT: u32 = 150;
/// and at least the base timeout divided by this.
const LIMIT_DIVISOR: u32 = 32;
/// A new round weighs one in this many in a leader's average.
const SMOOTHING: u32 = 8;
/// One round counts as at most this many thresholds, so that a single stall does not make a leader slow.
const MAX_SAMPLE_FACTOR: u32 = 4;
/// A probation lasts this many rotations of the leaders.
const PROBATION_ROTATIONS: u64 = 256;

/// Each leader's pace, and those on probation.
#[derive(Clone, Debug, Default)]
pub(super) struct SlowLeaders {
    averages: BTreeMap<ValidatorIndex, Duration>,
    /// At most f leaders, each with the round in which its probation ends; oldest first.
    probation: VecDeque<(ValidatorIndex, Round)>,
}

impl SlowLeaders {
    /// Records that this member waited so long for the certificate of `leader`'s round.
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
            // The average stays, so one more slow round after the probation renews it.
            let rounds = PROBATION_ROTATIONS.saturating_mul(setup.committee.size() as u64);
            self.probation.retain(|(other, end)| *other != leader && round < *end);
            self.probation.push_back((leader, round.saturating_add(rounds)));
            if self.probation.len() > setup.committee.max_faulty() {
                self.probation.pop_front();
            }
        }
    }

    /// The timeout of a leader on probation. After more than f failed rounds in a row there is none, so liveness does not depend on
    /// the measurement.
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

    /// The average of the (f + 1)-th slowest leader. Byzantine members cannot raise it above every honest leader's, and a network
    /// that is slow as a whole has no slow leader.
    fn reference(&self, setup: &Setup) -> Duration {
        let mut averages: Vec<Duration> = self.averages.values().copied().collect();
        averages.sort_unstable_by(|one, other| other.cmp(one));
        averages.get(setup.committee.max_faulty()).copied().unwrap_or_default()
    }
}
