//! Tests PBFT's time limit on a leader's turn (`TURN_HEIGHTS` consecutive heights), in simulated time. The limit must
//! end the turns of slow leaders early, and leave other leaders alone.

use crate::common::pbft::{Stage, leader};
use crate::common::stage::Drafts;
use crate::common::{BASE_TIMEOUT, sealed};
use std::time::Duration;
use witan_consensus::engine::Input;
use witan_consensus::pbft::{TURN_HEIGHTS, Timer, View};
use witan_types::{Height, Scheme};

const ALL: [usize; 4] = [0, 1, 2, 3];
const SLOW: usize = 1;
/// A normal leader's time per block. At this rate, a turn takes twice `BASE_TIMEOUT`.
const USUAL: Duration = Duration::from_micros(62_500);

/// Four members with pending work. The test sets how long each block takes, unless the view timer fires first.
struct Group {
    stage: Stage,
    /// How long each member has led.
    led: [Duration; 4],
}

impl Group {
    fn new() -> Group {
        let mut stage = Stage::recording(4, Drafts::WhenTold, None);
        stage.steps = None;
        stage.now += BASE_TIMEOUT;
        ALL.into_iter().for_each(|member| stage.feed(member, Input::Pending(true)));
        Group { stage, led: Default::default() }
    }

    fn decided(&self) -> Height {
        self.stage.status(0).decided
    }

    fn view(&self) -> View {
        self.stage.view(0)
    }

    fn leader(&self) -> usize {
        leader(self.view(), self.decided() + 1)
    }

    fn timeout(&self) -> Duration {
        let running = Timer::Progress(self.view(), self.decided());
        self.stage.timers(0).iter().rfind(|(timer, _)| *timer == running).expect("the timer runs").1
    }

    /// Decides the next block after `delay`, or changes the view if the timeout expires first.
    fn step(&mut self, delay: Duration) {
        let (leader, timeout) = (self.leader(), self.timeout());
        self.led[leader] += delay.min(timeout);
        self.stage.now += delay.min(timeout);
        if delay >= timeout {
            return self.stage.change_view_to(&ALL, self.view() + 1);
        }
        assert!(self.stage.draft(leader));
        self.stage.deliver(|_| true);
        let stable = sealed(&self.stage.decided(0).last().unwrap().header, 4, Scheme::StandIn);
        ALL.into_iter().for_each(|member| self.stage.feed(member, Input::Stable(stable.clone())));
    }

    /// Decides `turns * TURN_HEIGHTS` blocks, each of which takes `delay(leader)`.
    fn run(&mut self, turns: Height, delay: impl Fn(usize) -> Duration) {
        let goal = self.decided() + turns * TURN_HEIGHTS;
        while self.decided() < goal {
            self.step(delay(self.leader()));
        }
    }

    /// Runs until a turn of the slow member begins.
    fn run_to_slow_turn(&mut self) {
        while self.leader() == SLOW {
            self.step(just_in_time(SLOW));
        }
        while self.leader() != SLOW {
            self.step(USUAL);
        }
    }

    /// Creates a group and runs it long enough to detect that member `SLOW` is a slow leader. Returns the group at the
    /// start of that member's next turn, with the times in `led` reset to zero.
    fn with_slow_leader() -> Group {
        let mut group = Group::new();
        group.run(4, just_in_time);
        group.run_to_slow_turn();
        Group { led: Default::default(), ..group }
    }

    fn slow_percent(&self) -> u128 {
        100 * self.led[SLOW].as_millis() / self.led.iter().sum::<Duration>().as_millis()
    }
}

fn just_in_time(leader: usize) -> Duration {
    if leader == SLOW { BASE_TIMEOUT * 9 / 10 } else { USUAL }
}

#[test]
fn a_leader_that_proposes_just_in_time_keeps_about_its_share_of_the_time() {
    let mut group = Group::with_slow_leader();
    group.run(24, just_in_time);
    assert!(group.slow_percent() <= 33, "{}%", group.slow_percent());
}

#[test]
fn fast_turns_between_slow_ones_gain_a_leader_little() {
    for fast_turns in 1..=4 {
        let mut group = Group::with_slow_leader();
        for turn in 0..4 * (fast_turns + 1) {
            let delay =
                if turn % (fast_turns + 1) == 0 { just_in_time(SLOW) } else { Duration::from_millis(1) };
            while group.leader() == SLOW {
                group.step(delay);
            }
            group.run_to_slow_turn();
        }
        assert!(group.slow_percent() <= 40, "{fast_turns} fast turns: {}%", group.slow_percent());
    }
}

#[test]
fn a_network_that_slows_down_or_speeds_up_as_a_whole_changes_no_view() {
    let mut group = Group::new();
    for (turns, block_ms) in [(5, 2), (5, 250), (6, 5), (1, 250), (9, 60), (2, 200), (5, 2)] {
        group.run(turns, |_| Duration::from_millis(block_ms));
    }
    assert_eq!(group.view(), 0);
}

#[test]
fn a_leader_that_is_somewhat_slower_or_needs_less_than_a_timeout_keeps_its_turns() {
    for (usual_ms, slower_ms) in [(100, 140), (1, 30)] {
        let mut group = Group::new();
        group.run(16, |leader| Duration::from_millis(if leader == SLOW { slower_ms } else { usual_ms }));
        assert_eq!(group.view(), 0, "{slower_ms} ms against {usual_ms} ms");
    }
}

#[test]
fn an_honest_slow_leader_costs_one_view_change_per_rotation_and_none_once_it_recovers() {
    let mut group = Group::new();
    group.run(4 + 3 * 5, |leader| if leader == SLOW { USUAL * 3 } else { USUAL });
    assert!((1..=6).contains(&group.view()), "{} view changes", group.view());
    let view = group.view();
    group.run(24, |_| USUAL);
    assert_eq!(group.view(), view);
    // The recovered leader has the full time limit again, so even blocks that take twice as long cause no view change.
    group.run(4, |leader| if leader == SLOW { USUAL * 2 } else { USUAL });
    assert_eq!(group.view(), view);
}

#[test]
fn idle_time_does_not_count_against_a_leader() {
    let mut group = Group::new();
    for _ in 0..12 * TURN_HEIGHTS {
        if group.leader() == SLOW {
            ALL.into_iter().for_each(|member| group.stage.feed(member, Input::Pending(false)));
            group.stage.now += BASE_TIMEOUT * 60;
            ALL.into_iter().for_each(|member| group.stage.feed(member, Input::Pending(true)));
        }
        assert!(group.timeout() >= BASE_TIMEOUT);
        group.step(USUAL);
    }
}

#[test]
fn a_single_view_change_is_joined_only_near_a_slow_leaders_time_limit() {
    for (blocks, follows) in [(2, false), (3, true)] {
        let mut group = Group::with_slow_leader();
        let view = group.view();
        (0..blocks).for_each(|_| group.step(BASE_TIMEOUT * 7 / 10));
        group.stage.change_view(2);
        group.stage.deliver(|letter| letter.is_view_change(view + 1) && letter.to == 0);
        assert_eq!(group.view() > view, follows, "after {blocks} blocks");
    }
}

#[test]
fn a_slow_leader_gets_the_full_timeout_after_more_than_f_failed_views() {
    let mut group = Group::with_slow_leader();
    group.stage.change_view_to(&ALL, group.view() + 4);
    assert_eq!(group.leader(), SLOW);
    assert!(group.timeout() >= BASE_TIMEOUT * 5, "{:?}", group.timeout());
}
