//! Election and heartbeat timers.

use super::rules::Term;
use super::{Raft, Role};
use crate::fanout::is_turn_to_repeat;
use crate::pacing::{backed_off, spread};
use borsh::{BorshDeserialize, BorshSerialize};
use std::time::Duration;

/// The shortest delay for an election timer that is set again to wait out the rest of a timeout. A minimum is needed
/// because the host's clock may be too coarse to measure a shorter delay.
const MIN_WAIT: Duration = Duration::from_millis(1);

/// The engine's timers.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, BorshSerialize, BorshDeserialize)]
pub enum Timer {
    /// Starts a pre-vote, unless this member has heard from a leader since the timer was set. The value is a serial
    /// number, by which the engine recognizes stale timers.
    Election(u64),
    /// Makes the leader of this term send heartbeats.
    Heartbeat(Term),
}

impl witan_types::Wire for Timer {
    const MAX_BYTES: usize = 9;
}

/// The state of the timers.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Running {
    /// The serial number of the latest election timer.
    elections: u64,
    /// Whether the election timer is running.
    election: bool,
    /// The current election timeout. `since` is the time at which the timer was last set.
    wait: Duration,
    since: Duration,
    heartbeat: Option<Term>,
}

impl Running {
    pub(super) fn is_election_timer_running(&self) -> bool {
        self.election
    }

    /// The election timer, if it is running.
    pub(super) fn election_timer(&self) -> Option<Timer> {
        self.election.then_some(Timer::Election(self.elections))
    }
}

impl Raft {
    /// Whether the host has pending work, an entry is not known to be committed, or a reachable follower lags.
    fn has_work(&self) -> bool {
        let last = self.log.last().height;
        let lags = match &self.role {
            Role::Leader(leading) => leading.has_lagging_follower(last, self.now, self.contact_timeout()),
            _ => false,
        };
        self.pending || self.incoming.is_waiting() || last > self.commit || lags
    }

    /// The time without a reply after which a leader considers a follower unreachable.
    pub(super) fn contact_timeout(&self) -> Duration {
        self.setup.base_timeout.saturating_mul(2)
    }

    /// Whether the heartbeat timer is stopped, which on a leader means that there is no work.
    pub(super) fn is_idle(&self) -> bool {
        self.running.heartbeat.is_none()
    }

    /// Starts the timer that the role needs, unless it is running. Stops all timers while there is no work.
    pub(super) fn run_timers(&mut self) {
        if !self.has_work() {
            self.running.election = false;
            self.running.heartbeat = None;
            return;
        }
        let (now, term) = (self.now, self.term());
        if let Role::Leader(leading) = &mut self.role {
            self.running.election = false;
            if self.running.heartbeat != Some(term) {
                leading.reset_contact_times(now);
                self.set_heartbeat();
            }
        } else {
            self.running.heartbeat = None;
            if !self.running.election {
                self.running.wait = self.election_timeout();
                self.set_election_timer(self.running.wait);
            }
        }
    }

    fn set_heartbeat(&mut self) {
        self.running.heartbeat = Some(self.term());
        self.out.timers.push((Timer::Heartbeat(self.term()), self.setup.base_timeout / 4));
    }

    fn set_election_timer(&mut self, wait: Duration) {
        self.running.election = true;
        self.running.since = self.now.0;
        self.running.elections = self.running.elections.saturating_add(1);
        self.out.timers.push((Timer::Election(self.running.elections), wait));
    }

    /// The time to wait before starting an election. It starts at the base timeout and grows with each failed election.
    /// Up to 100% jitter is added to avoid split votes (Raft paper, section 5.2).
    ///
    /// A new epoch has no leader to wait for, so one designated member gets a short timeout.
    fn election_timeout(&self) -> Duration {
        let size = u64::try_from(self.setup.committee.size()).unwrap_or(u64::MAX).max(1);
        let is_fresh = self.term() == 0 && self.log.last().term == 0 && matches!(self.role, Role::Follower);
        if is_fresh && u64::from(self.setup.me.0) == self.log.root().height % size {
            return self.setup.base_timeout / 10;
        }
        let draw = self.term().wrapping_mul(1_000_003).wrapping_add(self.running.elections);
        spread(&self.setup, draw, backed_off(&self.setup, self.failures), 1000)
    }

    pub(super) fn on_timer(&mut self, timer: Timer) {
        match timer {
            Timer::Election(number) if self.running.election && number == self.running.elections => {
                self.on_election_timer();
            }
            Timer::Heartbeat(term) if self.running.heartbeat == Some(term) && term == self.term() => {
                self.check_quorum();
                self.reset_stalled_followers();
                if matches!(self.role, Role::Leader(_)) {
                    self.send_heartbeats();
                    self.set_heartbeat();
                }
            }
            Timer::Election(_) | Timer::Heartbeat(_) => {}
        }
    }

    /// Starts a pre-vote if the leader has been silent for a whole election timeout. Otherwise sets the timer again, to
    /// fire one timeout after the leader's last message.
    fn on_election_timer(&mut self) {
        self.running.election = false;
        let heard = self.heard.map(|heard| heard.0).filter(|heard| *heard > self.running.since);
        let due = heard.map_or(self.now.0, |heard| heard.saturating_add(self.running.wait));
        let left = due.saturating_sub(self.now.0);
        if !left.is_zero() {
            self.set_election_timer(left.max(MIN_WAIT));
            return;
        }
        // Only real elections back off, since a pre-vote cannot split votes. Otherwise timeouts would grow while no
        // quorum is reachable, and delay recovery afterwards.
        if matches!(self.role, Role::Candidate(_)) {
            self.failures = self.failures.saturating_add(1);
        }
        if !matches!(self.role, Role::PreCandidate(_))
            || is_turn_to_repeat(&self.setup, self.running.elections)
        {
            self.start_pre_vote();
        }
    }
}
