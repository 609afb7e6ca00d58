//! The pacemaker: leader rotation, view timeouts and retransmission timers.

use super::Pbft;
use super::rules::View;
use crate::engine::Tick;
use crate::pacing::{backed_off, spread};
use borsh::{BorshDeserialize, BorshSerialize};
use std::time::Duration;
use witan_types::{Height, ValidatorIndex};

/// How many heights a leader's turn lasts.
pub const TURN_HEIGHTS: Height = 32;

/// The engine's timers. The progress and resend timers restart with each decision.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, BorshSerialize, BorshDeserialize)]
pub enum Timer {
    /// When it fires, the member starts a view change, unless a block above the given height has become final.
    Progress(View, Height),
    /// When it fires, the member requests the next view, unless it has entered the given view by then.
    NewView(View),
    /// Retransmits this member's pending view change or, if there is none, its votes in the given view for blocks above
    /// the given height.
    Resend(View, Height),
    /// Requests missing blocks from another member.
    Fetch,
}

impl witan_types::Wire for Timer {
    const MAX_BYTES: usize = 17;
}

/// The leader of `height` in `view`, among `size` members. Rotates every [`TURN_HEIGHTS`] heights and every view.
pub fn leader_of(view: View, height: Height, size: usize) -> ValidatorIndex {
    let size = u64::try_from(size).unwrap_or(u64::MAX).max(1);
    let turn = (view % size).saturating_add(height / TURN_HEIGHTS % size) % size;
    ValidatorIndex(u16::try_from(turn).unwrap_or_default())
}

/// The state in which the progress timer was started. A change to any field restarts the timer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Progress {
    view: View,
    newest_final: Height,
    decided: Height,
}

/// The timers that are currently running.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct RunningTimers {
    progress: Option<Progress>,
    pub(super) new_view: Option<View>,
    pub(super) resend: Option<(View, Height)>,
    /// Whether the fetch timer runs.
    pub(super) fetch: bool,
}

impl RunningTimers {
    /// Whether a timer that triggers a view change is running.
    pub(super) fn has_view_timer(&self) -> bool {
        self.view_timer().is_some()
    }

    /// The running timer that triggers a view change, if any.
    pub(super) fn view_timer(&self) -> Option<Timer> {
        let progress = self.progress.map(|at| Timer::Progress(at.view, at.newest_final));
        progress.or(self.new_view.map(Timer::NewView))
    }
}

impl Pbft {
    /// Whether consensus has work to do: pending work at the host, a block that may be in flight, or a view change.
    fn has_work(&self) -> bool {
        let is_proposed = self.held.values().any(|held| held.view == self.promises.view);
        let is_known = self.target.is_some() || !self.chosen.is_empty() || is_proposed;
        let is_needed = if self.promises.is_active() {
            self.has_undecided_votes() || self.is_asked_to_leave()
        } else {
            self.is_view_change_needed()
        };
        self.pending || is_known || is_needed
    }

    /// Whether this member has voted for an undecided block in the current view. Votes from earlier views do not count:
    /// they are void unless the new view re-proposes their blocks.
    fn has_undecided_votes(&self) -> bool {
        let view = Some(self.promises.view);
        let mut above = self.promises.slots.range(self.decided.height.saturating_add(1)..);
        above.any(|(_, slot)| slot.prepared().map(|(view, _)| view) == view || slot.committed_in() == view)
    }

    /// Whether this member's pending view change is still needed. That is the case if this member has voted for
    /// undecided blocks, or if a peer requests the same view or a later view.
    fn is_view_change_needed(&self) -> bool {
        let is_promised =
            self.promises.slots.last_key_value().is_some_and(|(height, _)| *height > self.decided.height);
        let others = self.view_changes.iter().filter(|(from, _)| **from != self.setup.me);
        is_promised || others.map(|(_, change)| change.view).any(|view| view >= self.promises.view)
    }

    /// Advances the clock, and charges the time spent waiting for a decision to the leader's time limit. After a view
    /// has failed, delays may be the network's fault. Until the next decision, the leader is therefore charged only if
    /// it is already known to be slow.
    pub(super) fn advance_clock(&mut self, now: Tick) {
        let is_first = self.now == Tick::default(); // The clock is unknown before the first step.
        let counts = self.failures == 0 || self.left_for_slow_leader().is_some();
        if self.running.progress.is_some() && counts && !is_first {
            self.turns.wait(now.0.saturating_sub(self.now.0));
        }
        self.now = now;
    }

    /// The time left in the leader's turn, if the leader is considered slow. Returns `None` once more than f views in a
    /// row have failed. Every leader then gets the full timeout, so a wrong judgement of slowness cannot harm liveness.
    fn left_for_slow_leader(&self) -> Option<Duration> {
        let few = usize::try_from(self.failures).is_ok_and(|few| few <= self.setup.committee.max_faulty());
        self.turns.left_if_slow().filter(|_| few)
    }

    /// Starts the view and resend timers if they are not running, or stops them if there is no work.
    pub(super) fn run_timers(&mut self) {
        self.turns.advance(&self.setup, self.promises.view, self.decided.height);
        if !self.has_work() {
            self.running.progress = None;
            self.running.new_view = None;
            self.running.resend = None;
            return;
        }
        let view = self.promises.view;
        let (here, newest) = ((view, self.decided.height), self.newest_final());
        let progress = Some(Progress { view, newest_final: newest, decided: self.decided.height });
        if !self.promises.is_active() {
            self.running.progress = None;
            if self.is_new_view_due() && self.running.new_view != Some(view) {
                self.running.new_view = Some(view);
                let wait = spread(&self.setup, view, backed_off(&self.setup, self.failures), 100);
                self.out.timers.push((Timer::NewView(view), wait));
            }
        } else if self.running.progress != progress {
            self.running.progress = progress;
            self.running.new_view = None;
            self.out.timers.push((Timer::Progress(view, newest), self.progress_timeout()));
        }
        if self.running.resend != Some(here) {
            self.set_resend_timer(here);
        }
    }

    /// The highest height known to be final, even if its block has not arrived. The progress timer restarts when this
    /// height rises, so a member that merely lacks blocks does not leave a working view. If it were the only member to
    /// leave, it could not vote again until the others changed view too.
    pub(super) fn newest_final(&self) -> Height {
        self.target.as_ref().map_or(self.decided.height, |target| target.block.height)
    }

    /// The timeout for the next decision. Zero once the leader's turn has used up its time.
    fn progress_timeout(&self) -> Duration {
        if self.turns.left(&self.setup).is_zero() {
            return Duration::ZERO;
        }
        let leader = self.leader(self.decided.height.saturating_add(1));
        let timeout = self.doubts.patience(
            &self.setup,
            self.promises.view,
            (leader, &self.fanout, &self.backoff),
            self.failures,
        );
        self.left_for_slow_leader().map_or(timeout, |left| left.min(timeout))
    }

    fn set_resend_timer(&mut self, here: (View, Height)) {
        self.running.resend = Some(here);
        let base = self.setup.base_timeout;
        let shortest = if self.promises.is_active() { base / 2 } else { base };
        let wait = self.backoff.at_least(&self.setup, &self.fanout, shortest);
        self.out.timers.push((Timer::Resend(here.0, here.1), wait));
    }

    pub(super) fn on_timer(&mut self, timer: Timer) {
        let here = (self.promises.view, self.decided.height);
        match timer {
            Timer::Progress(view, _) if self.running.view_timer() == Some(timer) => {
                self.start_view_change(view.saturating_add(1));
            }
            Timer::NewView(view) if self.running.new_view == Some(view) && !self.promises.is_active() => {
                self.start_view_change(view.saturating_add(1));
            }
            Timer::Resend(view, height)
                if self.running.resend == Some((view, height)) && here == (view, height) =>
            {
                self.fall_back();
                self.set_resend_timer(here);
            }
            Timer::Fetch => self.retry_fetches(),
            Timer::Progress(..) | Timer::NewView(_) | Timer::Resend(..) => {}
        }
    }
}
