//! Tests PBFT's voting window, the range between the paper's low and high water marks. A block is *stable* once it is
//! on disk and a quorum has signed its execution result. The window is the `WINDOW` heights above a member's newest
//! stable block.
//!
//! A view-change message, or report, must hold a prepared certificate for each undecided height at which the member
//! cast a commit vote. The message has room for only `WINDOW` certificates. A member must therefore never vote beyond
//! the window, nor send a truncated report.

use crate::common::pbft::{Stage, leader};
use crate::common::stage::{Drafts, Letter};
use crate::common::{BASE_TIMEOUT, base, sealed};
use witan_consensus::engine::{Engine as _, Input, Outputs, Tick};
use witan_consensus::pbft::{
    FinalCertificate, Finality, Message, Pbft, PlantedFault, Record, Timer, ViewChange, WINDOW,
};
use witan_types::{Height, Scheme, SealedHeader};

/// The member that is the first to decide a block at height `CONTESTED`.
const DECIDER: usize = 0;
/// The Byzantine member, which discards its records.
const BYZANTINE: usize = 1;
/// The member whose voting window does not advance, because it is told of no new stable block.
const LAGGING: usize = 2;
/// The member that misses view 1.
const ABSENT: usize = 3;
/// The first height above the lagging member's window.
const BEYOND: Height = 100 + WINDOW as Height + 1;
/// The height at which the chain can fork.
const CONTESTED: Height = BEYOND + 1;

fn stage(fault: Option<PlantedFault>) -> Stage {
    Stage::recording(4, Drafts::WhenTold, fault)
}

fn sealed_at(stage: &Stage, height: Height) -> SealedHeader {
    let block = stage.decided(DECIDER).iter().find(|block| block.header.height == height).unwrap();
    sealed(&block.header, 4, Scheme::StandIn)
}

fn fetch(stage: &mut Stage, member: usize) {
    stage.now += BASE_TIMEOUT / 4;
    stage.feed(member, Input::Timeout(Timer::Fetch));
    stage.deliver(Letter::is_fetch);
}

/// Makes view 1 re-propose a block that is too high for member `LAGGING` to vote on. In view 0, `LAGGING` casts commit
/// votes up to the top of its voting window, and fetches the next block. The leader proposes one more block, at height
/// `CONTESTED`. Only member `DECIDER` receives the prepare votes for that block, and view 1 then re-proposes it.
fn repropose_beyond_the_window(stage: &mut Stage) {
    for height in base().height + 1..=CONTESTED {
        assert!(stage.draft(leader(0, height)));
        stage.deliver(|letter| letter.is_pre_prepare(0, height));
        stage.deliver(|letter| letter.is_prepare(0, height) && (height < CONTESTED || letter.to == DECIDER));
        stage.deliver(|letter| letter.is_commit(0, height));
        if height < BEYOND {
            let stable = sealed_at(stage, height);
            [DECIDER, BYZANTINE, ABSENT]
                .into_iter()
                .for_each(|member| stage.feed(member, Input::Stable(stable.clone())));
        }
    }
    stage.lose(|_| true);
    fetch(stage, LAGGING);
    assert_eq!(stage.status(LAGGING).decided, BEYOND);
    stage.change_view_to(&[DECIDER, BYZANTINE, LAGGING], 1);
    fetch(stage, LAGGING);
    stage.deliver(|letter| letter.is_prepare(1, CONTESTED) && letter.to != ABSENT);
}

/// Delivers the commit votes of view 1 only to member `DECIDER`. Member `LAGGING` then restarts and times out.
fn commit_and_restart(stage: &mut Stage) {
    stage.deliver(|letter| letter.is_commit(1, CONTESTED) && letter.to == DECIDER);
    stage.restart(LAGGING);
    stage.lose(|_| true);
    stage.fire_timers(LAGGING);
}

/// All members except `DECIDER` move to a later view, where they decide a block at height `CONTESTED`.
fn decide_without_the_decider(stage: &mut Stage) {
    let (others, stable) = ([BYZANTINE, LAGGING, ABSENT], sealed_at(stage, BEYOND));
    let view = stage.view(LAGGING);
    stage.restart_from(BYZANTINE, &stable.header);
    stage.restart_with(BYZANTINE, 0);
    for asked in 1..=view {
        [BYZANTINE, ABSENT].into_iter().for_each(|member| stage.change_view(member));
        assert_eq!(stage.view(ABSENT), asked);
        stage.deliver(|letter| matches!(letter.message, Message::ViewChange(_)) && letter.is_among(&others));
    }
    stage.deliver(|letter| letter.is_new_view(view) && letter.is_among(&others));
    stage.feed(LAGGING, Input::Stable(stable));
    fetch(stage, BYZANTINE);
    stage.draft(leader(view, CONTESTED));
    stage.run(&others, view, CONTESTED);
    assert_eq!(stage.status(ABSENT).decided, CONTESTED);
}

fn forks(fault: Option<PlantedFault>) -> bool {
    let mut stage = stage(fault);
    repropose_beyond_the_window(&mut stage);
    commit_and_restart(&mut stage);
    decide_without_the_decider(&mut stage);
    stage.has_forked()
}

#[test]
fn a_vote_beyond_what_a_report_can_hold_forks() {
    assert!(!forks(None), "the rules hold");
    assert!(forks(Some(PlantedFault::VoteBeyondWindow)), "the story finds the fault");
}

fn has_committed_contested(stage: &Stage) -> bool {
    stage.status(LAGGING).certified == CONTESTED
}

#[test]
fn a_vote_beyond_the_window_is_cast_once_the_stable_block_advances() {
    let mut stage = stage(None);
    repropose_beyond_the_window(&mut stage);
    stage.feed(LAGGING, Input::Stable(sealed_at(&stage, 101)));
    let is_prepare = |record: &Record| matches!(record, Record::Prepare(it) if it.vote.view == 1);
    assert!(!stage.disk(LAGGING).iter().any(|(_, record)| is_prepare(record)), "still one height short");
    stage.feed(LAGGING, Input::Stable(sealed_at(&stage, 102)));
    stage.run(&[DECIDER, BYZANTINE, LAGGING], 1, CONTESTED);
    assert_eq!((stage.status(DECIDER).decided, stage.view(DECIDER)), (CONTESTED, 1));
}

#[test]
fn a_recorded_prepare_beyond_the_window_is_committed_only_once_the_window_reaches_it() {
    let mut stage = stage(Some(PlantedFault::VoteBeyondWindow));
    repropose_beyond_the_window(&mut stage);
    stage.plant(None);
    // The crash loses the last record, which is the commit vote.
    stage.restart_with(LAGGING, stage.disk(LAGGING).len() - 1);
    while stage.status(LAGGING).decided < BEYOND {
        fetch(&mut stage, LAGGING);
        assert!(stage.now < BASE_TIMEOUT * 5, "it catches up");
    }
    [DECIDER, BYZANTINE].into_iter().for_each(|member| stage.resend(member));
    stage.deliver(|letter| letter.is_prepare(1, CONTESTED) && letter.to == LAGGING);
    assert!(!has_committed_contested(&stage));
    stage.feed(LAGGING, Input::Stable(sealed_at(&stage, 102)));
    assert!(has_committed_contested(&stage));
}

#[test]
fn recorded_commits_beyond_the_window_are_reported_after_an_upgrade() {
    let mut stage = stage(Some(PlantedFault::VoteBeyondWindow));
    repropose_beyond_the_window(&mut stage);
    assert!(has_committed_contested(&stage));
    stage.plant(None);
    commit_and_restart(&mut stage);
    assert_eq!(stage.status(DECIDER).decided, CONTESTED);
    decide_without_the_decider(&mut stage);
    assert!(!stage.has_forked());
}

#[test]
fn a_recorded_report_that_was_truncated_is_replaced_after_an_upgrade() {
    let mut stage = stage(Some(PlantedFault::VoteBeyondWindow));
    repropose_beyond_the_window(&mut stage);
    commit_and_restart(&mut stage);
    stage.lose(|_| true);
    stage.plant(None);
    stage.restart(LAGGING);
    assert!(!stage.pool.iter().any(|letter| letter.is_view_change(2)), "it is not sent again");
    decide_without_the_decider(&mut stage);
    assert!(!stage.has_forked());
}

fn view_change_in(outputs: Outputs<Pbft>) -> Option<ViewChange> {
    outputs.send.into_iter().find_map(|(_, message)| match message {
        Message::ViewChange(change) => Some(change),
        _ => None,
    })
}

#[test]
fn a_member_whose_commits_fit_no_report_asks_for_a_view_only_after_catching_up() {
    let mut stage = Stage::of_four();
    stage.run(&[0, 1, 2, 3], 0, 104);
    let (setup, records) = (stage.setup(LAGGING).clone(), stage.disk(LAGGING).to_vec());
    let (mut engine, _) = Pbft::open_with_window(setup, records, 2);
    let time_out = |engine: &mut Pbft| {
        let timer = engine.view_timer().expect("the view timer runs");
        view_change_in(engine.step(Tick::default(), Input::Timeout(timer)))
    };
    assert_eq!(time_out(&mut engine), None, "four commits do not fit into two entries");
    let SealedHeader { header, seal } = sealed_at(&stage, 102);
    let proof = Message::Final(FinalCertificate { header, finality: Finality::Seal(seal) });
    let outputs = engine.step(Tick::default(), Input::Message(stage.verify(0, LAGGING, proof).unwrap()));
    assert!(outputs.timers.iter().any(|(timer, _)| Some(*timer) == engine.view_timer()), "it is set again");
    let report = time_out(&mut engine).expect("the rest fits");
    let heights: Vec<Height> = report.prepared.iter().map(|proof| proof.header.height).collect();
    assert_eq!((report.decided.header.height, heights), (102, vec![103, 104]));
}
