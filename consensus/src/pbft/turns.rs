//! Time limits on a leader's turn, relative to the turns of the other leaders.
//!
//! Each decision restarts the progress timer, so a leader that proposes just in time could stall the group for its
//! whole turn, in every rotation. Each member therefore measures every leader's pace. If a leader is much slower than
//! the others, its turns are ended early, in the spirit of Aardvark (Clement et al., NSDI 2009). This is local policy:
//! it only decides when a member asks for a view change, which is always safe.

use super::pacemaker::{TURN_HEIGHTS, leader_of};
use super::rules::View;
use crate::engine::Setup;
use std::collections::BTreeMap;
use std::time::Duration;
use witan_types::{Height, ValidatorIndex};

/// The limit on the total time that a member waits for decisions during one leader's turn, as a multiple of the base
/// timeout. An honest leader must stay within the limit even on a local network, where the block time can be a large
/// fraction of the timeout. For example, if each block takes a quarter of the base timeout, a turn of 32 heights takes
/// eight base timeouts.
const TURN_TIMEOUTS: u32 = 10;
/// A leader is slow if its average turn exceeds both the base timeout and this percentage of the (f + 1)-th slowest
/// leader's turn ([`Turns::reference`]).
const SLOW_PERCENT: u32 = 150;
/// The time limit of a slow leader's turn, in percent of [`Turns::reference`].
const LIMIT_PERCENT: u32 = 125;
/// The minimum time limit of a slow leader's turn, in percent of the base timeout.
const MIN_LIMIT_PERCENT: u32 = 25;
/// Members measure slightly different times, so one member may give up on a slow leader just before the others would.
/// When a peer requests a view change, this member therefore judges the leader more strictly: it lowers both the
/// slowness threshold and the turn's time limit to this percentage.
const FOLLOW_PERCENT: u32 = 80;
/// Each time a leader's turn is measured, the weight of its earlier turns is scaled to this percentage.
const DECAY_PERCENT: u32 = 75;

fn percent(time: Duration, percent: u32) -> Duration {
    time.saturating_mul(percent) / 100
}

/// One leader's speed: the time waited and the heights decided, each summed over the leader's turns. Older turns have
/// exponentially less weight.
#[derive(Clone, Copy, Debug, Default)]
struct Pace {
    waited: Duration,
    /// The weighted number of decided heights, multiplied by 100 for precision in integer arithmetic.
    heights: u32,
}

impl Pace {
    fn add(&mut self, waited: Duration, heights: Height) {
        let hundredths = u32::try_from(heights.min(TURN_HEIGHTS) * 100).unwrap_or_default();
        self.waited = percent(self.waited, DECAY_PERCENT).saturating_add(waited);
        self.heights = self.heights * DECAY_PERCENT / 100 + hundredths;
    }

    /// How long a whole turn takes at this pace.
    fn full_turn(&self) -> Duration {
        let hundredths = u32::try_from(TURN_HEIGHTS * 100).unwrap_or_default();
        self.waited.saturating_mul(hundredths) / self.heights.max(1)
    }
}

/// The current leader's turn: the consecutive heights that it leads in one view.
#[derive(Clone, Copy, Debug, Default)]
struct Turn {
    view: View,
    /// The decided height when the turn began.
    from: Height,
    /// The number of heights decided in the turn so far.
    heights: Height,
    /// The time spent waiting for decisions. Idle time does not count.
    waited: Duration,
    /// The waiting time at which the turn is cut short. Set only if the leader is slow.
    limit: Option<Duration>,
    /// Once `waited` reaches this value, this member requests a view change as soon as any one peer does. Set only if
    /// the leader is slow or nearly slow.
    follow_after: Option<Duration>,
}

/// The index of the leader turn that contains height `decided + 1`.
fn number(decided: Height) -> Height {
    decided.saturating_add(1) / TURN_HEIGHTS
}

/// The current turn, and the pace of each member that has led.
#[derive(Clone, Debug, Default)]
pub(super) struct Turns {
    current: Option<Turn>,
    paces: BTreeMap<ValidatorIndex, Pace>,
}

impl Turns {
    /// Tracks the member's view and decided height, and starts a new turn when the leader changes.
    pub(super) fn advance(&mut self, setup: &Setup, view: View, decided: Height) {
        let leader = |view, from: Height| leader_of(view, from.saturating_add(1), setup.committee.size());
        if let Some(turn) = &mut self.current {
            let last = number(turn.from).saturating_add(1).saturating_mul(TURN_HEIGHTS).saturating_sub(1);
            turn.heights = decided.min(last).saturating_sub(turn.from);
            if (turn.view, number(turn.from)) == (view, number(decided)) {
                return;
            }
            // Skip turns that give no measure of pace: those without a block (timeouts) or without any waiting.
            if turn.heights > 0 && !turn.waited.is_zero() {
                self.paces.entry(leader(turn.view, turn.from)).or_default().add(turn.waited, turn.heights);
            }
        }
        let (limit, follow_after) = self.limits(setup, leader(view, decided));
        self.current = Some(Turn { view, from: decided, limit, follow_after, ..Turn::default() });
    }

    /// Computes `Turn::limit` and `Turn::follow_after` for a new turn, from the pace of `leader` in its earlier turns.
    fn limits(&self, setup: &Setup, leader: ValidatorIndex) -> (Option<Duration>, Option<Duration>) {
        let (Some(pace), Some(reference)) = (self.paces.get(&leader), self.reference(setup)) else {
            return (None, None);
        };
        let slow = percent(reference, SLOW_PERCENT).max(setup.base_timeout);
        let limit = percent(reference, LIMIT_PERCENT).max(percent(setup.base_timeout, MIN_LIMIT_PERCENT));
        let is_nearly_slow = pace.full_turn() > percent(slow, FOLLOW_PERCENT);
        ((pace.full_turn() > slow).then_some(limit), is_nearly_slow.then(|| percent(limit, FOLLOW_PERCENT)))
    }

    /// The baseline for judging a leader as slow: the turn duration of the (f + 1)-th slowest leader. At most f leaders
    /// are Byzantine, so they cannot raise the baseline above the duration of the slowest honest leader. A uniformly
    /// slow network raises the baseline too, so no leader counts as slow there.
    fn reference(&self, setup: &Setup) -> Option<Duration> {
        let mut turns: Vec<Duration> = self.paces.values().map(Pace::full_turn).collect();
        turns.sort_unstable_by(|a, b| b.cmp(a));
        turns.get(setup.committee.max_faulty()).copied()
    }

    /// Adds time spent waiting for a decision.
    pub(super) fn wait(&mut self, passed: Duration) {
        if let Some(turn) = &mut self.current {
            turn.waited = turn.waited.saturating_add(passed);
        }
    }

    /// The time left before the current turn reaches `TURN_TIMEOUTS`, the limit that applies even if the leader is not
    /// considered slow.
    pub(super) fn left(&self, setup: &Setup) -> Duration {
        let waited = self.current.map_or(Duration::ZERO, |turn| turn.waited);
        setup.base_timeout.saturating_mul(TURN_TIMEOUTS).saturating_sub(waited)
    }

    /// Time left in the turn, if its leader is slow.
    pub(super) fn left_if_slow(&self) -> Option<Duration> {
        self.current.and_then(|turn| Some(turn.limit?.saturating_sub(turn.waited)))
    }

    /// Whether the turn is so close to its time limit that other members may already consider it over.
    pub(super) fn is_nearly_over(&self, setup: &Setup) -> bool {
        let is_due = |turn: Turn| turn.follow_after.is_some_and(|after| turn.waited >= after);
        self.left(setup) <= setup.base_timeout || self.current.is_some_and(is_due)
    }

    /// Whether a block was decided in the turn.
    pub(super) fn has_decided(&self) -> bool {
        self.current.is_some_and(|turn| turn.heights > 0)
    }
}
