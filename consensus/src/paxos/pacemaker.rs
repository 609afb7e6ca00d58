//! The timers of Paxos. They affect only progress, and run only while there is work.

use super::{Paxos, Role};
use crate::engine::Tick;
use crate::fanout::is_turn_to_repeat;
use crate::pacing::{Countdown, backed_off, spread};
use borsh::{BorshDeserialize, BorshSerialize};
use std::collections::BTreeMap;
use std::time::Duration;
use witan_types::{ValidatorIndex, Wire};

/// The number of heartbeats in a base timeout.
const BEATS: u32 = 4;
/// A follower counts as reachable until it has missed this many heartbeats.
const MAX_MISSED: u32 = 2 * BEATS;
/// When the leader is known to be absent, the election timeout shrinks to `base_timeout / SHORT_WAIT`, plus jitter.
const SHORT_WAIT: u32 = 10;

/// The engine's timers. Each has a serial number, by which stale timeouts are ignored.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, BorshSerialize, BorshDeserialize)]
pub enum Timer {
    /// The election timeout. It starts a pre-vote, unless this member has heard from a leader in the meantime.
    Election(u64),
    /// Sends the leader's heartbeats, or repeats a candidate's requests.
    Heartbeat(u64),
}

impl Wire for Timer {
    const MAX_BYTES: usize = 9;
}

#[derive(Clone, Debug, Default)]
pub(super) struct Pacemaker {
    pub(super) election: Countdown,
    heartbeat: Countdown,
    /// The current election timeout.
    wait: Duration,
    /// The time of the last message from a leader.
    heard: Option<Tick>,
    /// Whether the next election timeout is short, because the epoch is new or the leader has disconnected.
    is_leaderless: bool,
    /// The number of consecutive runs of phase one that timed out.
    pub(super) failures: u32,
    /// For each follower, the number of heartbeats sent since its last reply. Only the leader uses this.
    missed: BTreeMap<ValidatorIndex, u32>,
}

impl Pacemaker {
    pub(super) fn restart_wait(&mut self) {
        self.is_leaderless = false;
        self.election.stop();
    }

    /// Restarts the election timer with a short timeout.
    pub(super) fn on_no_leader(&mut self) {
        self.restart_wait();
        self.heard = None;
        self.is_leaderless = true;
    }

    pub(super) fn on_leader_heard(&mut self, now: Tick) {
        self.heard = Some(now);
        self.failures = 0;
        if self.is_leaderless {
            self.restart_wait();
        }
    }

    pub(super) fn on_leadership(&mut self, followers: impl Iterator<Item = ValidatorIndex>) {
        self.missed = followers.map(|follower| (follower, 0)).collect();
        self.failures = 0;
    }

    pub(super) fn on_answer(&mut self, follower: ValidatorIndex) {
        self.missed.insert(follower, 0);
    }

    /// Whether a follower has answered recently.
    pub(super) fn hears(&self, follower: ValidatorIndex) -> bool {
        self.missed.get(&follower).is_some_and(|missed| *missed < MAX_MISSED)
    }

    /// The number of members that have missed fewer than `limit` heartbeats, including the leader.
    fn reached(&self, limit: u32) -> usize {
        self.missed.values().filter(|missed| **missed < limit).count() + 1
    }
}

impl Paxos {
    /// Whether this member has recently heard from its leader or, if it leads, from a quorum.
    pub(super) fn hears_leader(&self) -> bool {
        let setup = &self.log.setup;
        let is_recent = |heard: Tick| self.now.0.saturating_sub(heard.0) < setup.base_timeout;
        match self.role {
            Role::Leading => self.pacemaker.reached(BEATS) >= setup.committee.quorum(),
            Role::Following(Some(_)) => self.pacemaker.heard.is_some_and(is_recent),
            _ => false,
        }
    }

    /// Starts the timers that the role needs, and stops the others.
    pub(super) fn run_timers(&mut self) {
        let last = Some(self.log.acceptor.last().height);
        let has_laggard = self.log.leader().is_some_and(|leader| {
            leader.followers().any(|it| self.pacemaker.hears(it) && leader.accepted(it) < last)
        });
        let is_preparing = matches!(self.role, Role::Preparing(_));
        let is_busy = self.log.has_work() || has_laggard || is_preparing;
        let (setup, pacemaker, leads) =
            (&self.log.setup, &mut self.pacemaker, matches!(self.role, Role::Leading));
        if !is_busy || !(leads || is_preparing) {
            pacemaker.heartbeat.stop();
        } else if pacemaker.heartbeat.running().is_none() {
            self.log
                .out
                .timers
                .push((Timer::Heartbeat(pacemaker.heartbeat.start()), setup.base_timeout / BEATS));
        }
        if !is_busy || leads {
            pacemaker.election.stop();
        } else if pacemaker.election.running().is_none() {
            let (number, is_short) = (pacemaker.election.start(), pacemaker.is_leaderless && !is_preparing);
            let timeout = if is_short {
                setup.base_timeout / SHORT_WAIT
            } else {
                backed_off(setup, pacemaker.failures.into())
            };
            pacemaker.wait = spread(setup, number, timeout, 1000);
            self.log.out.timers.push((Timer::Election(number), pacemaker.wait));
        }
    }

    pub(super) fn on_timer(&mut self, timer: Timer) {
        match timer {
            Timer::Election(number) if self.pacemaker.election.fires(number) => {
                self.on_election_timer(number)
            }
            Timer::Heartbeat(number) if self.pacemaker.heartbeat.fires(number) => self.on_heartbeat_timer(),
            _ => {}
        }
    }

    fn on_election_timer(&mut self, number: u64) {
        let pacemaker = &mut self.pacemaker;
        let due = pacemaker.heard.map_or(Duration::ZERO, |heard| heard.0.saturating_add(pacemaker.wait));
        if let Some(left) = due.checked_sub(self.now.0).filter(|left| !left.is_zero()) {
            let timer = Timer::Election(pacemaker.election.start());
            return self.log.out.timers.push((timer, left.max(Duration::from_millis(1))));
        }
        // Only a failed phase one lengthens the timeout; a failed pre-vote does not. The timeout thus stays short while
        // no majority is reachable, and the group elects a leader quickly afterwards.
        pacemaker.failures =
            pacemaker.failures.saturating_add(matches!(self.role, Role::Preparing(_)).into());
        pacemaker.is_leaderless = false;
        if !matches!(self.role, Role::Probing(..)) || is_turn_to_repeat(&self.log.setup, number) {
            self.probe();
        }
    }

    /// Sends heartbeats or repeats `Prepare`. A leader without a responsive majority steps down to allow an election.
    fn on_heartbeat_timer(&mut self) {
        self.repeat_prepare();
        self.pacemaker.missed.values_mut().for_each(|missed| *missed = missed.saturating_add(1));
        if matches!(self.role, Role::Leading)
            && self.pacemaker.reached(MAX_MISSED) < self.log.setup.committee.quorum()
        {
            self.step_down();
        }
        self.log.heartbeat();
    }
}
