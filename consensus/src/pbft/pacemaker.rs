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
    pub(super) resend: Option<(View, Height)>,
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
    /// after others failed does not: there the network is slow, or was. For a slow leader it does.
    pub(super) fn pass_time(&mut self, now: Tick) {
        let is_first = self.now == Tick::default(); // Until the first step the time was not known.
        let counts = self.failures == 0 || self.left_for_slow_leader().is_some();
        if self.running.progress.is_some() && counts && !is_first {
            self.turns.wait(now.0.saturating_sub(self.now.0));
        }
        self.now = now;
    }

    /// Time left in a slow leader's turn. After more than f failed views in a row every leader gets the full timeout, so
    /// liveness does not depend on the measurement.
    fn left_for_slow_leader(&self) -> Option<Duration> {
        let few = usize::try_from(self.failures).is_ok_and(|few| few <= self.setup.committee.max_faulty());
        self.turns.left_if_slow().filter(|_| few)
    }

    /// Sets the timers that must run and do not. None runs while there is no work.
    pub(super) fn run_timers(&mut self) {
        self.turns.advance(&self.setup, self.promises.view, self.decided.height);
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
    pub(super) fn newest_final(&self) -> Height {
        self.target.as_ref().map_or(self.decided.height, |target| target.block.height)
    }

    /// How long to wait for the next decision; not at all once the leader's turn has taken its time.
    fn patience(&self) -> Duration {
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
            Timer::Progress(view, _) if self.running.counts_down() == Some(timer) => {
                self.give_up(view.saturating_add(1));
            }
            Timer::NewView(view) if self.running.new_view == Some(view) && !self.promises.is_active() => {
                self.give_up(view.saturating_add(1));
            }
            Timer::Resend(view, height)
                if self.running.resend == Some((view, height)) && here == (view, height) =>
            {
                self.fall_back();
                self.set_resend_timer(here);
            }
            Timer::Fetch => self.ask_again(),
            Timer::Progress(..) | Timer::NewView(_) | Timer::Resend(..) => {}
        }
    }
}
