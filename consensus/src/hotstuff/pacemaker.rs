//! The pacemaker: round timeouts and retransmission timers.

use super::HotStuff;
use super::certificate::Round;
use crate::engine::Tick;
use borsh::{BorshDeserialize, BorshSerialize};
use witan_types::ValidatorIndex;

/// The engine's timers.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, BorshSerialize, BorshDeserialize)]
pub enum Timer {
    /// Fires when the given round has timed out.
    Round(Round),
    /// Retransmits this member's messages of the round.
    Resend(Round),
    /// Requests missing blocks from another member.
    Fetch,
}

impl witan_types::Wire for Timer {
    const MAX_BYTES: usize = 16;
}

/// The timers that are currently running.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct RunningTimers {
    /// The round whose timer runs.
    pub(super) round: Option<Round>,
    /// The time at which the round timer was started.
    since: Tick,
    /// The round whose resend timer runs.
    pub(super) resend: Option<Round>,
    /// Whether the fetch timer runs.
    pub(super) fetch: bool,
}

impl HotStuff {
    /// Whether consensus has work to do. That is the case if the host has pending work, if a proposed or certified
    /// block is undecided, or if this member has timed out and is waiting for a timeout certificate.
    fn has_work(&self) -> bool {
        let round = self.state.round();
        let certified = self.state.high_qc.round > self.decided.tag;
        let proposed =
            !self.held.is_empty() || self.state.last_vote.as_ref().is_some_and(|vote| vote.round == round);
        self.pending || certified || proposed || self.state.has_timed_out()
    }

    /// Starts the round and resend timers if they are not running, or stops both if there is no work.
    pub(super) fn run_timers(&mut self) {
        if !self.has_work() {
            self.running.round = None;
            self.running.resend = None;
            return;
        }
        let round = self.state.round();
        if self.running.round != Some(round) {
            self.running.round = Some(round);
            self.running.since = self.now;
            // The timeout's backoff is capped. That preserves liveness, because members do not rely on ever longer
            // timeouts to meet in one round: a single message with the latest certificate brings a lagging member into
            // the current round.
            let (leader, failures) = (self.leader(round), self.state.consecutive_timeouts());
            let timeout =
                self.doubts.patience(&self.setup, round, (leader, &self.fanout, &self.backoff), failures);
            let limit = self.slow_leaders.limit(&self.setup, round, leader, failures);
            self.out.timers.push((Timer::Round(round), limit.map_or(timeout, |limit| limit.min(timeout))));
        }
        if self.running.resend != Some(round) {
            self.set_resend_timer(round);
        }
    }

    /// Records how long a certified round took, if this member waited for it.
    pub(super) fn record_pace(&mut self, round: Round, leader: ValidatorIndex) {
        if self.running.round == Some(round) {
            let waited = self.now.0.saturating_sub(self.running.since.0);
            self.slow_leaders.record(&self.setup, round, leader, waited);
        }
    }

    fn set_resend_timer(&mut self, round: Round) {
        self.running.resend = Some(round);
        let shortest =
            if self.state.has_timed_out() { self.setup.base_timeout } else { self.setup.base_timeout / 2 };
        let wait = self.backoff.at_least(&self.setup, &self.fanout, shortest);
        self.out.timers.push((Timer::Resend(round), wait));
    }

    pub(super) fn on_timer(&mut self, timer: Timer) {
        match timer {
            Timer::Round(round) if self.running.round == Some(round) && round == self.state.round() => {
                self.time_out()
            }
            Timer::Resend(round) if self.running.resend == Some(round) && round == self.state.round() => {
                self.fall_back();
                self.set_resend_timer(round);
            }
            Timer::Fetch => self.retry_fetches(),
            Timer::Round(_) | Timer::Resend(_) => {}
        }
    }
}
