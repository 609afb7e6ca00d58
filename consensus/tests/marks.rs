//! For a linearizable read, the reader asks a quorum of members which height (in HotStuff, which round) it must wait
//! for. Each answer is called a *mark*. These tests cover `marks::required` and `marks::reached`, and show how a read
//! stalls when a mark is above every decided block. `models/polls.rs` and `laws.rs` check that reads are never stale.

use crate::common::stage::{Drafts, Stage, Staged};
use crate::common::{BASE_TIMEOUT, MAX_TIMEOUT, base};
use witan_consensus::engine::Input;
use witan_consensus::marks::{Mark, reached, required};
use witan_consensus::paxos::Paxos;
use witan_consensus::pbft::Pbft;
use witan_consensus::primary_backup::PrimaryBackup;
use witan_types::{EngineKind, Epoch, Header, Height};

#[test]
fn the_required_mark_is_the_highest_of_the_lowest_quorum() {
    assert_eq!(required([7, 3, 5], 1), Some(3));
    assert_eq!(required([7, 3, 5], 2), Some(5));
    assert_eq!(required([7, 3, 5], 3), Some(7));
    assert_eq!(required([5, 0, 5, 0], 3), Some(5), "equal marks count once for each member");
}

#[test]
fn too_few_marks_or_an_empty_quorum_give_no_required_mark() {
    assert_eq!(required([7, 3], 3), None);
    assert_eq!(required([], 1), None);
    assert_eq!(required([7, 3], 0), None);
}

#[test]
fn an_inflated_mark_counts_only_until_a_quorum_of_others_has_answered() {
    assert_eq!(required([4, Mark::MAX, 5], 3), Some(Mark::MAX));
    assert_eq!(required([4, Mark::MAX, 5, 5], 3), Some(5));
}

/// A reader derives the height to wait for from the members' answers (marks). Raising or omitting an answer must never
/// lower that height. The models and `laws.rs` rely on this: they check only the worst case, in which every member
/// gives its lowest answer.
#[test]
fn neither_a_higher_mark_nor_a_missing_one_lowers_the_required_mark() {
    for digits in 0..256 {
        let marks: [Mark; 4] = std::array::from_fn(|member| (digits >> (2 * member)) % 4);
        for quorum in 1..=4 {
            let least = required(marks, quorum).unwrap();
            for member in 0..4 {
                let mut higher = marks;
                higher[member] += 1;
                assert!(required(higher, quorum).unwrap() >= least, "{higher:?}, quorum {quorum}");
            }
            for set in 0..16 {
                let some: Vec<Mark> = (0..4).filter(|it| set & (1 << it) != 0).map(|it| marks[it]).collect();
                let of_some = required(some.iter().copied(), quorum);
                assert_eq!(of_some.is_some(), some.len() >= quorum);
                assert!(of_some.is_none_or(|mark| mark >= least), "{some:?} of {marks:?}, quorum {quorum}");
            }
        }
    }
}

fn tip(epoch: Epoch, height: Height, tag: u64) -> Header {
    Header { epoch, height, tag, ..base() }
}

#[test]
fn a_hotstuff_ledger_reaches_the_round_of_its_tip_in_that_epoch_only() {
    let reaches = |epoch, tip| reached(EngineKind::HotStuff, epoch, &tip);
    assert_eq!(reaches(Epoch(2), tip(Epoch(2), 101, 9)), 9);
    assert_eq!(reaches(Epoch(2), tip(Epoch(1), 100, 77)), 0, "the base");
    assert_eq!(reaches(Epoch(2), tip(Epoch(3), 120, 5)), 0, "a later epoch");
    assert_eq!(reaches(Epoch(0), tip(Epoch(0), 0, 77)), 0, "the genesis block");
}

#[test]
fn under_the_other_engines_a_ledger_reaches_its_height() {
    for engine in [EngineKind::Pbft, EngineKind::Raft, EngineKind::Paxos, EngineKind::PrimaryBackup] {
        assert_eq!(reached(engine, Epoch(2), &tip(Epoch(2), 101, 9)), 101);
        assert_eq!(reached(engine, Epoch(2), &tip(Epoch(1), 100, 77)), 100, "the base");
        assert_eq!(reached(engine, Epoch(0), &tip(Epoch(0), 0, 77)), 0, "the genesis block");
    }
}

/// Runs the members of `quorum` for 100 timeouts, without work and connected only to each other. Returns two heights:
/// the height that a linearizable read would wait for, and the highest height that these members have decided.
fn run_idle<E: Staged>(stage: &mut Stage<E>, quorum: &[usize]) -> (Mark, Height) {
    quorum.iter().for_each(|member| stage.feed(*member, Input::Pending(false)));
    for _ in 0..100 {
        for member in quorum {
            stage.deliver(|letter| letter.is_between(quorum));
            stage.fire_timers(*member);
        }
        stage.deliver(|letter| letter.is_between(quorum));
        stage.lose(|_| true);
        stage.now += BASE_TIMEOUT;
    }
    let marks = quorum.iter().map(|member| stage.engine(*member).mark().unwrap());
    let decided = quorum.iter().map(|member| stage.status(*member).decided);
    (required(marks, quorum.len()).unwrap(), decided.max().unwrap())
}

/// Asserts that a linearizable read stalls until a new block is proposed. The caller must have left a member with an
/// undecided block at `height`. The read waits for that height, but an idle group neither decides nor drops the block.
fn is_reached_only_by_new_work<E: Staged>(stage: &mut Stage<E>, quorum: &[usize], height: Height) {
    assert_eq!(run_idle(stage, quorum), (height, height - 1));
    assert!(quorum.iter().filter(|member| stage.draft(**member)).count() > 0);
    assert_eq!(run_idle(stage, quorum), (height, height));
}

#[test]
fn a_block_that_the_primary_sent_and_lost_stalls_polls_until_the_next_block() {
    let mut stage = Stage::<PrimaryBackup>::recording(2, Drafts::WhenTold, None);
    stage.deliver(|_| true);
    stage.draft(0);
    stage.deliver(|_| true);
    let written = stage.disk(0).len();
    stage.draft(0);
    stage.deliver(|letter| letter.to == 1);
    stage.lose(|_| true);
    stage.restart_with(0, written);
    is_reached_only_by_new_work(&mut stage, &[0, 1], 102);
}

#[test]
fn a_pbft_commit_that_a_new_view_dropped_stalls_polls_until_the_next_block() {
    let mut stage = Stage::<Pbft>::of_four();
    stage.drafts = Drafts::WhenTold;
    stage.deliver(|letter| letter.is_pre_prepare(0, 101));
    stage.deliver(|letter| letter.is_prepare(0, 101) && letter.to == 2);
    stage.lose(|_| true);
    stage.change_view_to(&[0, 1, 3], 1);
    is_reached_only_by_new_work(&mut stage, &[0, 1, 2], 101);
}

#[test]
fn a_block_that_only_a_deposed_paxos_leader_holds_stalls_polls_until_the_next_block() {
    let mut stage = Stage::<Paxos>::recording(3, Drafts::WhenTold, None);
    stage.now += 2 * MAX_TIMEOUT;
    stage.fire_timers(0);
    stage.deliver(|_| true);
    assert!(stage.draft(0));
    stage.deliver(|_| true);
    assert!(stage.draft(0));
    stage.lose(|_| true);
    stage.restart(1);
    stage.restart(2);
    stage.now += 2 * MAX_TIMEOUT;
    stage.fire_timers(1);
    stage.deliver(|letter| letter.is_between(&[1, 2]));
    is_reached_only_by_new_work(&mut stage, &[0, 1], 102);
}
