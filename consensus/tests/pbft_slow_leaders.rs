//! PBFT's limit on the turns of a slow leader, in simulated time: whom it cuts short, and whom it leaves alone.

use crate::common::pbft::{Stage, leader};
use crate::common::stage::Drafts;
use crate::common::{BASE_TIMEOUT, sealed};
use std::time::Duration;
use witan_consensus::engine::Input;
use witan_consensus::pbft::{TURN_HEIGHTS, Timer, View};
use witan_types::{Height, Scheme};

const ALL: [usize; 4] = [0, 1, 2, 3];
const SLOW: usize = 1;
/// A turn of such blocks takes two timeouts.
const USUAL: Duration = Duration::from_micros(62_500);

/// Four members with work waiting. A leader's block takes as long as the story says, unless the timers fire first.
struct Group {
    stage: Stage,
    /// How long each member has led.
    led: [Duration; 4],
}

impl Group {
    fn new() -> Group {
        let mut stage = Stage::told(4, Drafts::WhenTold, None);
        stage.deeds = None;
        stage.now += BASE_TIMEOUT;
        ALL.into_iter().for_each(|place| stage.give(place, Input::Pending(true)));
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

    /// The leader's next block is decided after `delay`, or the view changes.
    fn step(&mut self, delay: Duration) {
        let (leader, timeout) = (self.leader(), self.timeout());
        self.led[leader] += delay.min(timeout);
        self.stage.now += delay.min(timeout);
        if delay >= timeout {
            return self.stage.ask_for(&ALL, self.view() + 1);
        }
        assert!(self.stage.draft(leader));
        self.stage.deliver(|_| true);
        let stable = sealed(&self.stage.decided(0).last().unwrap().header, 4, Scheme::StandIn);
        ALL.into_iter().for_each(|place| self.stage.give(place, Input::Stable(stable.clone())));
    }

    /// Runs `turns` turns' worth of heights, in which each leader's blocks take `delay(leader)`.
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

    /// A group that has measured a slow leader, with `led` reset.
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
    // Its limit is lifted too.
    group.run(4, |leader| if leader == SLOW { USUAL * 2 } else { USUAL });
    assert_eq!(group.view(), view);
}

#[test]
fn idle_time_makes_no_leader_slow() {
    let mut group = Group::new();
    for _ in 0..12 * TURN_HEIGHTS {
        if group.leader() == SLOW {
            ALL.into_iter().for_each(|place| group.stage.give(place, Input::Pending(false)));
            group.stage.now += BASE_TIMEOUT * 60;
            ALL.into_iter().for_each(|place| group.stage.give(place, Input::Pending(true)));
        }
        assert!(group.timeout() >= BASE_TIMEOUT);
        group.step(USUAL);
    }
}

#[test]
fn one_member_is_followed_out_of_a_slow_leaders_turn_only_near_its_limit() {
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
    group.stage.ask_for(&ALL, group.view() + 4);
    assert_eq!(group.leader(), SLOW);
    assert!(group.timeout() >= BASE_TIMEOUT * 5, "{:?}", group.timeout());
}
