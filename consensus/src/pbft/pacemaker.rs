//! Views in time: who leads, how long to wait, when to say things again.

use super::Pbft;
use super::rules::View;
use crate::engine::Tick;
use crate::pacing::{backed_off, spread};
use borsh::{BorshDeserialize, BorshSerialize};
use std::time::Duration;
use witan_types::{Height, ValidatorIndex};

/// How many heights a leader's turn lasts.
pub const TURN_HEIGHTS: Height = 32;
/// How many base time-outs a leader's turn may take while work waits: each decision gives it time for the next, so a liar could
/// hold the group up for all its heights. With four blocks a time-out, as slow as local networks make them, a turn takes eight.
const TURN_TIMEOUTS: u32 = 10;

/// The engine's timers. A view in which blocks are decided has new ones for each.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, BorshSerialize, BorshDeserialize)]
pub enum Timer {
    /// Gives the view up, unless a block above this height became final.
    Progress(View, Height),
    /// Gives up waiting for the new view.
    NewView(View),
    /// Says again what was said in the view about heights above this one.
    Resend(View, Height),
    /// Asks somebody else for missing blocks.
    Fetch,
}

impl witan_types::Wire for Timer {
    const MAX_BYTES: usize = 17;
}

/// The leader of a height in a view, in a committee of `size`: each in turn, and each view moves all turns by one.
pub fn leader_of(view: View, height: Height, size: usize) -> ValidatorIndex {
    let size = u64::try_from(size).unwrap_or(u64::MAX).max(1);
    let turn = (view % size).saturating_add(height / TURN_HEIGHTS % size) % size;
    ValidatorIndex(u16::try_from(turn).unwrap_or_default())
}

/// Which timers run.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Running {
    /// The view, the newest final block known then, and the newest decided.
    progress: Option<(View, Height, Height)>,
    pub(super) new_view: Option<View>,
    resend: Option<(View, Height)>,
    /// The view and the number of the leader's turn, and how long its decisions were waited for so far.
    turn: (View, Height),
    turn_taken: Duration,
    /// Whether the fetch timer runs.
    pub(super) fetch: bool,
}

impl Running {
    /// Whether a view will be given up if nothing happens.
    pub(super) fn is_counting_down(&self) -> bool {
        self.counts_down().is_some()
    }

    /// The timer that gives the view up.
    pub(super) fn counts_down(&self) -> Option<Timer> {
        let progress = self.progress.map(|(view, height, _)| Timer::Progress(view, height));
        progress.or(self.new_view.map(Timer::NewView))
    }
}

impl Pbft {
    /// Whether anything waits to be agreed on: the host's work, a block that may be under way, or the next view.
    fn has_work(&self) -> bool {
        let is_proposed = self.held.values().any(|held| held.view == self.promises.view);
        let is_known = self.target.is_some() || !self.chosen.is_empty() || is_proposed;
        let is_needed = if self.promises.is_active() {
            self.may_decide() || self.is_asked_to_leave()
        } else {
            self.may_help()
        };
        self.pending || is_known || is_needed
    }

    /// Whether a block may be decided in this view for which it gave a promise here. What it promised in an earlier one, and the new
    /// view did not choose, is void.
    fn may_decide(&self) -> bool {
        let view = Some(self.promises.view);
        let mut above = self.promises.slots.range(self.decided.height.saturating_add(1)..);
        above.any(|(_, slot)| slot.prepared().map(|(view, _)| view) == view || slot.committed_in() == view)
    }

    /// Whether a view that it asked for is needed: for what it promised, or by others who ask for it too.
    fn may_help(&self) -> bool {
        let is_promised =
            self.promises.slots.last_key_value().is_some_and(|(height, _)| *height > self.decided.height);
        let others = self.view_changes.iter().filter(|(from, _)| **from != self.setup.me);
        is_promised || others.map(|(_, change)| change.view).any(|view| view >= self.promises.view)
    }

    /// Time passes, which counts towards the leader's turn while a decision is waited for. What a view needs for its first one
    /// after others failed does not: there the network is slow, or was.
    pub(super) fn pass_time(&mut self, now: Tick) {
        let is_first = self.now == Tick::default(); // Until the first step the time was not known.
        if self.running.progress.is_some() && self.failures == 0 && !is_first {
            let passed = now.0.saturating_sub(self.now.0);
            self.running.turn_taken = self.running.turn_taken.saturating_add(passed);
        }
        self.now = now;
    }

    /// Whether the leader's turn has taken its time, or has for members who counted a little more of it.
    pub(super) fn is_turn_as_good_as_over(&self) -> bool {
        self.turn_left() <= self.setup.base_timeout
    }

    /// What is left of the time that the leader's turn may take.
    fn turn_left(&self) -> Duration {
        self.setup.base_timeout.saturating_mul(TURN_TIMEOUTS).saturating_sub(self.running.turn_taken)
    }

    /// Sets the timers that must run and do not. None runs while there is no work.
    pub(super) fn run_timers(&mut self) {
        let turn = (self.promises.view, self.decided.height.saturating_add(1) / TURN_HEIGHTS);
        if self.running.turn != turn {
            (self.running.turn, self.running.turn_taken) = (turn, Duration::ZERO);
        }
        if !self.has_work() {
            (self.running.progress, self.running.new_view, self.running.resend) = (None, None, None);
            return;
        }
        let view = self.promises.view;
        let (here, newest) = ((view, self.decided.height), self.newest_final());
        let progress = Some((view, newest, self.decided.height));
        if !self.promises.is_active() {
            self.running.progress = None;
            if self.is_new_view_due() && self.running.new_view != Some(view) {
                self.running.new_view = Some(view);
                let wait = spread(&self.setup, view, backed_off(&self.setup, self.failures), 100);
                self.out.timers.push((Timer::NewView(view), wait));
            }
        } else if self.running.progress != progress {
            (self.running.progress, self.running.new_view) = (progress, None);
            self.out.timers.push((Timer::Progress(view, newest), self.patience()));
        }
        if self.running.resend != Some(here) {
            self.set_resend_timer(here);
        }
    }

    /// The height of the newest block known to be final, held or not. Whoever only lacks blocks that the view brought has no reason to
    /// leave it, and if it did, would take no part until the others follow.
    fn newest_final(&self) -> Height {
        self.target.as_ref().map_or(self.decided.height, |target| target.block.height)
    }

    /// How long to wait for the next decision; not at all once the leader's turn has taken its time.
    fn patience(&self) -> Duration {
        if self.turn_left().is_zero() {
            return Duration::ZERO;
        }
        let leader = self.leader(self.decided.height.saturating_add(1));
        self.doubts.patience(&self.setup, self.promises.view, leader, self.failures)
    }

    fn set_resend_timer(&mut self, here: (View, Height)) {
        self.running.resend = Some(here);
        // A view change is said again at the base rate, never backed off, so that members that come back hear it soon.
        let base = self.setup.base_timeout;
        let wait = if self.promises.is_active() { base / 2 } else { base };
        self.out.timers.push((Timer::Resend(here.0, here.1), wait));
    }

    pub(super) fn on_timer(&mut self, timer: Timer) {
        let here = (self.promises.view, self.decided.height);
        match timer {
            Timer::Progress(view, _) if self.running.counts_down() == Some(timer) => {
                self.give_up(view.saturating_add(1));
            }
            Timer::NewView(view) if self.running.new_view == Some(view) && !self.promises.is_active() => {
                self.give_up(view.saturating_add(1));
            }
            Timer::Resend(view, height)
                if self.running.resend == Some((view, height)) && here == (view, height) =>
            {
                self.resend();
                self.set_resend_timer(here);
            }
            Timer::Fetch => self.ask_again(),
            Timer::Progress(..) | Timer::NewView(_) | Timer::Resend(..) => {}
        }
    }
}
