//! PBFT's timers: backoff, per-leader timeouts, idle groups and stale timers.

use crate::common::pbft::{Stage, leader};
use crate::common::stage::Drafts;
use crate::common::{BASE_TIMEOUT, MAX_TIMEOUT, sealed};
use std::time::Duration;
use witan_consensus::engine::Input;
use witan_consensus::pbft::{FinalCertificate, Finality, Message, TURN_HEIGHTS, Timer, View, ViewChange};
use witan_types::{Height, Scheme, SealedHeader};

const ALL: [usize; 4] = [0, 1, 2, 3];

/// Returns the duration of the latest progress timer that `member` set for `view` and `height`. The member leaves the
/// view if this timer fires before a block above `height` is decided.
fn view_timeout(stage: &Stage, member: usize, view: View, height: Height) -> Duration {
    let timers = stage.timers(member).iter().rev();
    let wait =
        timers.filter(|(timer, _)| *timer == Timer::Progress(view, height)).map(|(_, wait)| *wait).next();
    wait.expect("it waits")
}

/// Whether `wait` equals `expected`, allowing for up to 10% more.
fn is_about(wait: Duration, expected: Duration) -> bool {
    wait >= expected && wait <= expected * 11 / 10
}

/// The last height before member 3, the initial leader, gets its first turn in view 1.
fn before_the_next_turn_of_3() -> Height {
    let turn = (100 / TURN_HEIGHTS..).map(|turn| turn * TURN_HEIGHTS).find(|height| leader(1, *height) == 3);
    turn.expect("it leads again in view 1") - 1
}

/// Delivers messages among `members` until all have decided height `goal`. Reports every eighth block as stable (on
/// disk, with its execution result signed by a quorum), so that the voting window advances.
fn run_to_height(stage: &mut Stage, members: &[usize], goal: Height) {
    while members.iter().any(|member| stage.status(*member).decided < goal) {
        let at = stage.pool.iter().position(|letter| letter.is_among(members)).expect("something is said");
        let letter = stage.pool.remove(at);
        let (to, before) = (letter.to, stage.decided(letter.to).len());
        stage.inject(letter.from, letter.to, letter.message);
        if let Some(newest) = stage.decided(to)[before..].iter().rfind(|block| block.header.height % 8 == 0) {
            let newest = sealed(&newest.header.clone(), 4, Scheme::StandIn);
            stage.feed(to, Input::Stable(newest));
        }
    }
}

#[test]
fn timeouts_grow_by_half_per_failed_view_up_to_a_cap_and_reset_on_a_decision() {
    let mut stage = Stage::of_four();
    stage.lose(|_| true);
    // Twelve consecutive views start but decide nothing.
    for view in 1..=12 {
        stage.change_view_to(&ALL, view);
        stage.lose(|_| true);
    }
    let mut expected = BASE_TIMEOUT;
    for view in 0..=12 {
        assert!(is_about(view_timeout(&stage, 2, view, 100), expected), "view {view}");
        expected = (expected + expected / 2).min(MAX_TIMEOUT);
    }
    assert_eq!(expected, MAX_TIMEOUT);
    // View 12 decides a block, which resets the timeout to its base value.
    ALL.iter().for_each(|member| stage.resend(*member));
    stage.run(&ALL, 12, 101);
    assert!(is_about(view_timeout(&stage, 2, 12, 101), BASE_TIMEOUT));
}

#[test]
fn the_new_view_timer_starts_at_a_quorum_of_view_changes() {
    let mut stage = Stage::of_four();
    stage.lose(|_| true);
    let waits = |stage: &Stage| stage.timers(2).iter().any(|(timer, _)| *timer == Timer::NewView(1));
    stage.change_view(2);
    stage.change_view(1);
    stage.deliver(|letter| letter.is_view_change(1) && letter.to == 2);
    assert!(!waits(&stage), "two are no quorum");
    stage.change_view(0);
    stage.deliver(|letter| letter.is_view_change(1) && letter.to == 2);
    assert!(waits(&stage));
    // The `NewView` never arrives, so the member requests the next view.
    stage.feed(2, Input::Timeout(Timer::NewView(1)));
    assert_eq!(stage.view(2), 2);
}

#[test]
fn only_a_leader_whose_last_turn_failed_gets_a_shorter_timeout() {
    let mut stage = Stage::of_four();
    let others = [0, 1, 2];
    // Member 3, the initial leader, is silent.
    stage.lose(|letter| letter.from == 3);
    stage.change_view_to(&others, 1);
    let before = before_the_next_turn_of_3();
    run_to_height(&mut stage, &others, before);
    assert!(is_about(view_timeout(&stage, 2, 1, before - 1), BASE_TIMEOUT));
    assert!(is_about(view_timeout(&stage, 2, 1, before), BASE_TIMEOUT / 8), "it was never heard of since");
    // The next leader gets the full timeout.
    stage.lose(|_| true);
    stage.change_view_to(&others, 2);
    assert!(view_timeout(&stage, 2, 2, before) >= BASE_TIMEOUT);
}

#[test]
fn a_failed_leader_that_is_active_again_gets_half_the_timeout() {
    let mut stage = Stage::of_four();
    stage.lose(|_| true);
    stage.change_view_to(&ALL, 1);
    let before = before_the_next_turn_of_3();
    run_to_height(&mut stage, &ALL, before);
    assert!(is_about(view_timeout(&stage, 2, 1, before), BASE_TIMEOUT / 2));
}

#[test]
fn a_leader_that_always_proposes_just_in_time_has_its_turn_cut_short() {
    let mut stage = Stage::of_four();
    let mut height = 100;
    while !view_timeout(&stage, 2, 0, height).is_zero() {
        height += 1;
        stage.now += BASE_TIMEOUT * 9 / 10;
        stage.run(&ALL, 0, height);
        assert!(height <= 115, "3 holds the group up");
    }
    assert!(height > 110, "whoever is only slow has time for its blocks");
    stage.change_view_to(&ALL, 1);
    run_to_height(&mut stage, &ALL, height + 1);
    assert!(
        is_about(view_timeout(&stage, 2, 1, height + 1), BASE_TIMEOUT),
        "the next leader has its own time"
    );
    // Member 3 was slow rather than silent, so it gets the full timeout in its next turn.
    let before = before_the_next_turn_of_3();
    run_to_height(&mut stage, &ALL, before);
    assert!(is_about(view_timeout(&stage, 2, 1, before), BASE_TIMEOUT));
}

#[test]
fn a_single_view_change_is_joined_only_near_the_turns_time_limit() {
    for (heights, view) in [(9, 0), (11, 1)] {
        let mut stage = Stage::of_four();
        for height in 101..101 + heights {
            stage.now += BASE_TIMEOUT * 9 / 10;
            stage.run(&ALL, 0, height);
        }
        assert!(!view_timeout(&stage, 0, 0, 100 + heights).is_zero(), "it would still wait");
        stage.lose(|_| true);
        stage.change_view(2);
        stage.deliver(|letter| letter.is_view_change(1) && letter.to == 0);
        assert_eq!(stage.view(0), view);
    }
}

#[test]
fn idle_time_does_not_count_towards_a_turn() {
    let mut stage = Stage::recording(4, Drafts::WhenTold, None);
    for height in 101..=120 {
        stage.feed(2, Input::Pending(true));
        assert!(stage.draft(3));
        stage.run(&ALL, 0, height);
        stage.feed(2, Input::Pending(false));
        stage.now += BASE_TIMEOUT;
    }
    stage.feed(2, Input::Pending(true));
    assert!(is_about(view_timeout(&stage, 2, 0, 120), BASE_TIMEOUT));
}

#[test]
fn stale_timers_are_ignored() {
    let mut stage = Stage::of_four();
    stage.run(&ALL, 0, 101);
    stage.lose(|_| true);
    for stale in [
        Timer::Progress(0, 100),
        Timer::NewView(0),
        Timer::NewView(1),
        Timer::Resend(0, 100),
        Timer::Progress(7, 101),
    ] {
        stage.feed(0, Input::Timeout(stale));
        assert!(stage.view(0) == 0 && stage.pool.is_empty(), "{stale:?}");
    }
    stage.feed(0, Input::Timeout(Timer::Progress(0, 101)));
    assert_eq!(stage.view(0), 1);
    stage.lose(|_| true);
    for stale in [Timer::Progress(0, 101), Timer::Progress(1, 101), Timer::NewView(1), Timer::Resend(0, 101)]
    {
        stage.feed(0, Input::Timeout(stale));
        assert!(stage.view(0) == 1 && stage.pool.is_empty(), "{stale:?}");
    }
}

#[test]
fn a_member_that_lacks_blocks_stays_in_a_view_that_makes_progress() {
    let mut stage = Stage::of_four();
    // Member 2 receives the votes but not the blocks.
    for height in 101..=103 {
        stage.deliver(|letter| letter.is_pre_prepare(0, height) && letter.to != 2);
        stage.deliver(|letter| letter.is_prepare(0, height));
        stage.deliver(|letter| letter.is_commit(0, height));
        stage.feed(2, Input::Timeout(Timer::Progress(0, height - 1)));
        assert_eq!((stage.view(2), stage.status(2).decided), (0, 100));
    }
    // Suppose that the peers' engines have discarded these blocks. Member 2 then catches up outside consensus, and its
    // engine learns of each block through `Input::Stable`. Each such input must restart the view timer.
    for height in 101..=102 {
        let header = stage.decided(0)[height - 101].header.clone();
        let before = stage.timers(2).len();
        stage.feed(2, Input::Stable(sealed(&header, 4, Scheme::StandIn)));
        assert!(stage.timers(2)[before..].iter().any(|(timer, _)| *timer == Timer::Progress(0, 103)));
    }
    stage.feed(2, Input::Timeout(Timer::Progress(0, 103)));
    assert_eq!(stage.view(2), 1, "nothing more came");
}

#[test]
fn view_timers_run_only_while_work_is_pending() {
    let mut stage = Stage::of_four();
    stage.run(&ALL, 0, 101);
    assert!(ALL.iter().all(|member| stage.status(*member).timer_running));
    let mut idle = Stage::of_four();
    idle.lose(|_| true);
    idle.feed(0, Input::Pending(false));
    assert!(!idle.status(0).timer_running);
    idle.feed(0, Input::Timeout(Timer::Progress(0, 100)));
    assert_eq!(idle.view(0), 0, "a timer set before there was no work is stale");
}

#[test]
fn abandoned_proposals_do_not_keep_the_view_timer_running() {
    let mut stage = Stage::of_four();
    // Member 3 has four heights in flight. All members prepare them, but the prepares are lost.
    stage.deliver(|letter| (101..=104).any(|height| letter.is_pre_prepare(0, height)));
    stage.lose(|_| true);
    stage.drafts = Drafts::WhenTold;
    stage.change_view_to(&ALL, 1);
    // The next leader fits all pending work into one block, and no more work arrives.
    assert!(stage.draft(leader(1, 101)));
    stage.run(&ALL, 1, 101);
    ALL.iter().for_each(|member| stage.feed(*member, Input::Pending(false)));
    for member in ALL {
        assert_eq!(stage.status(member).decided, 101);
        assert!(!stage.status(member).timer_running, "an idle group gives no view up");
    }
}

#[test]
fn an_idle_member_continues_a_view_change_that_it_requested() {
    let mut stage = Stage::of_four();
    stage.lose(|_| true);
    // Only member 2 leaves view 0. Its view-change message is lost, and the member then runs out of work.
    stage.change_view(2);
    stage.lose(|_| true);
    stage.feed(2, Input::Pending(false));
    // Member 3 is silent, so members 0 and 1 need member 2's view change for a quorum.
    stage.change_view(0);
    stage.change_view(1);
    stage.deliver(|letter| letter.is_view_change(1) && letter.to == 2);
    assert!(stage.status(2).timer_running, "a quorum asks for view 1");
    stage.resend(2);
    assert!(stage.pool.iter().any(|letter| letter.from == 2 && letter.is_view_change(1)));
}

/// Member 2 is cut off and requests view 1 while the others decide up to height 105. Byzantine member 1 then requests
/// view 1 too.
fn lagging_and_byzantine_request_view() -> Stage {
    let mut stage = Stage::of_four();
    stage.change_view(2);
    stage.run(&[0, 1, 3], 0, 105);
    stage.deliver(|letter| letter.is_view_change(1) && letter.to == 0);
    let SealedHeader { header, seal } = sealed(&stage.decided(1)[4].header, 4, Scheme::StandIn);
    let decided = FinalCertificate { header, finality: Finality::Seal(seal) };
    let liar = stage.setup(1);
    let lie = ViewChange::sign(&liar.instance, &liar.key, 1, decided, Vec::new());
    stage.inject(1, 0, Message::ViewChange(lie));
    stage
}

#[test]
fn a_byzantine_and_a_lagging_member_cannot_end_a_view_that_makes_progress() {
    let mut stage = lagging_and_byzantine_request_view();
    assert_eq!(stage.view(0), 0);
    // Each decision restarts the view timer, so the earlier timer is stale.
    stage.run(&[0, 1, 3], 0, 106);
    stage.feed(0, Input::Timeout(Timer::Progress(0, 105)));
    assert_eq!(stage.view(0), 0);
}

#[test]
fn an_idle_member_joins_f_plus_one_view_changes_once_progress_stops() {
    let mut stage = lagging_and_byzantine_request_view();
    stage.lose(|_| true);
    stage.feed(0, Input::Pending(false));
    assert!(stage.status(0).timer_running, "both may be honest, and in need of its word");
    stage.feed(0, Input::Timeout(Timer::Progress(0, 105)));
    assert_eq!(stage.view(0), 1);
}
