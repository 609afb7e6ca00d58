//! Directed tests of Raft, message by message. Many reproduce bugs found in other implementations.

use crate::common::raft::{Stage, append, entries, point, root};
use crate::common::stage::{Drafts, Letter, ids, shuffle};
use crate::common::{BASE_TIMEOUT, Choices, MAX_TIMEOUT, base, sealed};
use witan_consensus::engine::{Input, Verdict};
use witan_consensus::raft::{Ballot, End, IN_FLIGHT, Message, Record, Reply, Request, Term};
use witan_types::{Height, Scheme, ValidatorIndex};

const ALL: [usize; 3] = [0, 1, 2];

/// Three members that all know member 0 as the leader of term 1, with no messages in flight.
fn led_by_zero() -> Stage {
    let mut stage = Stage::raft(3, None);
    assert!(stage.elect(0, &[1, 2]));
    stage.replicate(&ALL);
    stage
}

/// Runs four heartbeats, so that the leader detects and retransmits lost entries.
fn run_heartbeats(stage: &mut Stage, leader: usize) {
    for _ in 0..4 {
        stage.heartbeat(leader);
        stage.replicate(&ALL);
    }
}

fn has_sent(stage: &Stage, from: usize, matches: impl Fn(&Letter<Message>) -> bool) -> bool {
    stage.pool.iter().any(|letter| letter.from == from && matches(letter))
}

/// Asserts that all members have the same log and the same decided blocks.
fn assert_agreed(stage: &Stage) {
    for member in ALL {
        assert_eq!(ids(stage.decided(member)), ids(stage.decided(0)));
        assert_eq!(ids(&stage.entries(member)), ids(&stage.entries(0)));
    }
    assert!(!stage.has_forked());
}

fn vote_request(term: Term, end: End, handed_over: bool) -> Message {
    Message::RequestVote(Request { term, end, handed_over })
}

/// Whether `from` grants its vote in this term.
fn grants(stage: &Stage, from: usize, term: Term) -> bool {
    let granted = Message::VoteReply(Reply { term, granted: true });
    has_sent(stage, from, |letter| letter.message == granted)
}

#[test]
fn a_first_leader_is_elected_fast_and_starts_its_term_with_a_block_at_once() {
    let mut stage = Stage::raft(3, None);
    let waits = ALL.map(|member| stage.timers(member)[0].1);
    assert_eq!(waits.iter().filter(|wait| **wait < BASE_TIMEOUT / 2).count(), 1, "one goes ahead: {waits:?}");
    let first = ALL.into_iter().min_by_key(|member| waits[*member]).unwrap();
    stage.fire_timers(first);
    stage.deliver(|letter| letter.is_pre_vote() || letter.is_vote());
    assert!(stage.leads(first) && stage.term(first) == 1);
    let turn = stage.wanted(first).expect("it wants a block").clone();
    assert_eq!((turn.height, turn.tag, turn.at_once), (101, 1, true));
    stage.append(first, &ALL);
    assert!(ALL.iter().all(|member| stage.decided(*member).len() == 1));
    assert!(!stage.wanted(first).expect("it wants the next").at_once);
}

#[test]
fn a_leader_limits_its_blocks_in_flight() {
    let mut stage = led_by_zero();
    for _ in 0..10 {
        stage.draft(0);
    }
    assert_eq!(stage.end(0), 100 + IN_FLIGHT);
    assert!(stage.wanted(0).is_none() && stage.decided(0).is_empty());
    let turn_after = |stage: &mut Stage| {
        stage.replicate(&[0, 1]);
        stage.wanted(0).cloned().expect("what is decided makes room")
    };
    let turn = turn_after(&mut stage);
    assert_eq!(turn.height, 101 + IN_FLIGHT);
    assert!(turn.ancestors.is_empty(), "all below it are decided");
}

#[test]
fn a_conflicting_log_is_probed_term_by_term_and_replaced() {
    let mut stage = Stage::raft(3, None);
    let setup = stage.setup(0).clone();
    let shared = entries(&setup, &base(), &[1]);
    // Member 2 has entries of terms 2 and 3 that no other member has.
    let stray = entries(&setup, &shared[0].header, &[2, 2, 2, 2, 3, 3, 3, 3]);
    stage.inject(1, 2, append(1, root(), &shared, 100));
    stage.inject(1, 2, append(3, point(&shared[0]), &stray, 100));
    // Member 0 has conflicting entries of terms 1 and 4.
    let kept = entries(&setup, &shared[0].header, &[1, 1, 1, 4, 4, 4, 4, 4, 4, 4]);
    stage.inject(1, 0, append(1, root(), &shared, 100));
    stage.inject(1, 0, append(4, point(&shared[0]), &kept, 100));
    assert_eq!((stage.end(0), stage.end(2)), (111, 109));
    assert!(stage.elect(0, &[1]));
    stage.append(0, &[0, 2]);
    assert_eq!(stage.decided(0).len(), 12);
    assert_eq!(ids(stage.decided(0)), ids(stage.decided(2)));
    assert_eq!(ids(&stage.entries(0)), ids(&stage.entries(2)));
}

#[test]
fn backtracking_takes_at_most_one_probe_per_term() {
    let mut stage = Stage::raft(3, None);
    let setup = stage.setup(0).clone();
    let stray = entries(&setup, &base(), &[1, 1, 1, 1, 1, 3, 3, 3, 3, 3]);
    let kept = entries(&setup, &base(), &[2, 2, 2, 2, 2, 4, 4, 4, 4, 4]);
    stage.inject(1, 2, append(3, root(), &stray, 100));
    stage.inject(1, 0, append(4, root(), &kept, 100));
    assert!(stage.elect(0, &[1]));
    let mut conflicts = 0;
    while let Some(at) = stage.pool.iter().position(|letter| letter.is_between(&[0, 2])) {
        let letter = stage.pool.remove(at);
        conflicts += usize::from(letter.is_conflict());
        stage.inject(letter.from, letter.to, letter.message);
    }
    assert!((1..=4).contains(&conflicts), "{conflicts}");
    assert_eq!(ids(&stage.entries(0)), ids(&stage.entries(2)));
}

#[test]
fn a_duplicate_conflict_reply_does_not_backtrack_too_far() {
    for stray in [&[1, 1][..], &[]] {
        let mut stage = Stage::raft(3, None);
        let setup = stage.setup(0).clone();
        stage.inject(1, 2, append(1, root(), &entries(&setup, &base(), stray), 100));
        stage.inject(1, 0, append(2, root(), &entries(&setup, &base(), &[2, 2]), 100));
        assert!(stage.elect(0, &[1]));
        // The leader sends the same probe twice before either is answered.
        stage.heartbeat(0);
        stage.deliver(|letter| letter.to == 2 && letter.is_append());
        assert_eq!(stage.pool.iter().filter(|letter| letter.is_conflict()).count(), 2);
        while let Some(at) = stage.pool.iter().position(|letter| letter.is_between(&[0, 2])) {
            let letter = stage.pool.remove(at);
            assert!(!matches!(letter.message, Message::Gone(_)), "0 has all that 2 lacks");
            stage.inject(letter.from, letter.to, letter.message);
        }
        assert_eq!(ids(&stage.entries(0)), ids(&stage.entries(2)));
    }
}

#[test]
fn a_leader_that_hears_no_quorum_steps_down_and_its_tail_is_replaced() {
    let mut stage = led_by_zero();
    for _ in 0..3 {
        stage.draft(0);
    }
    stage.lose(|_| true);
    assert!(stage.leads(0));
    stage.now += BASE_TIMEOUT * 2;
    stage.heartbeat(0);
    stage.draft(0);
    assert!(!stage.leads(0) && stage.end(0) == 103, "it makes no more blocks");
    assert!(stage.elect(1, &[2]));
    stage.append(1, &[1, 2]);
    assert_eq!((stage.end(0), stage.decided(1).len()), (103, 1));
    // The old leader receives the new leader's heartbeat.
    stage.heartbeat(1);
    stage.append(1, &ALL);
    assert_eq!(stage.decided(0).len(), 2);
    assert_agreed(&stage);
}

#[test]
fn a_leader_with_replies_from_a_quorum_does_not_step_down() {
    let mut stage = led_by_zero();
    for _ in 0..20 {
        stage.now += BASE_TIMEOUT / 4;
        stage.heartbeat(0);
        stage.replicate(&[0, 1]);
    }
    assert!(stage.leads(0) && stage.term(1) == 1);
}

#[test]
fn a_restarted_member_does_not_disrupt_an_active_leader() {
    let mut stage = led_by_zero();
    stage.append(0, &ALL);
    stage.restart(2);
    stage.fire_timers(2);
    assert!(has_sent(&stage, 2, Letter::is_pre_vote), "it knows of no leader, and asks");
    stage.deliver(|_| true);
    assert!(stage.leads(0) && ALL.iter().all(|member| stage.term(*member) == 1));
    assert_eq!(stage.status(2).leader, Some(ValidatorIndex(0)), "the leader says that it is there");
}

#[test]
fn a_vote_request_of_a_later_term_is_ignored_while_the_leader_is_active() {
    let mut stage = led_by_zero();
    stage.inject(2, 1, vote_request(9, End { term: 8, height: 300 }, false));
    assert_eq!(stage.term(1), 1);
    assert!(stage.pool.is_empty(), "it is not even answered");
    // After a timeout without contact from the leader, the same request is granted.
    stage.now += BASE_TIMEOUT;
    stage.inject(2, 1, vote_request(9, End { term: 8, height: 300 }, false));
    assert!(grants(&stage, 1, 9));
}

#[test]
fn a_member_that_is_cut_off_does_not_raise_its_term() {
    let mut stage = led_by_zero();
    let mut asked = 0;
    for _ in 0..100 {
        stage.now += BASE_TIMEOUT;
        stage.heartbeat(0);
        stage.fire_timers(2);
        asked += stage.pool.iter().filter(|letter| letter.is_pre_vote()).count();
        stage.replicate(&[0, 1]);
    }
    assert!(asked > 20, "{asked}");
    assert_eq!(stage.term(2), 1);
    let waits: Vec<_> = stage.timers(2).iter().map(|(_, wait)| *wait).collect();
    assert!(waits.iter().all(|wait| *wait <= BASE_TIMEOUT * 2), "it asks as often as at first: {waits:?}");
    // The member's term is unchanged, so it does not depose the leader when it reconnects.
    stage.append(0, &[0, 1]);
    run_heartbeats(&mut stage, 0);
    assert!(stage.leads(0) && stage.term(0) == 1);
    assert_agreed(&stage);
}

#[test]
fn a_split_vote_is_resolved_in_a_later_term() {
    let mut stage = Stage::raft(4, None);
    // Members 0 and 1 campaign at the same time. Member 2 votes for 0, and member 3 for 1.
    for (member, other) in [(0, 1), (1, 0)] {
        stage.fire_timers(member);
        stage.fire_timers(member);
        stage.deliver(|letter| letter.is_pre_vote() && letter.to != other && letter.from != other);
    }
    stage.deliver(|letter| letter.is_vote() && letter.is_between(&[0, 2]));
    stage.deliver(|letter| letter.is_vote() && letter.is_between(&[1, 3]));
    stage.deliver(|letter| letter.is_vote());
    assert!((0..4).all(|member| stage.term(member) == 1 && !stage.leads(member)));
    assert!(stage.elect(1, &[0, 2, 3]));
    assert_eq!(stage.term(1), 2);
    stage.append(1, &[0, 1, 2, 3]);
    assert!((0..4).all(|member| stage.decided(member).len() == 1));
}

#[test]
fn a_stopping_leader_hands_over_to_the_most_up_to_date_follower() {
    let mut stage = led_by_zero();
    stage.append(0, &[0, 1]);
    stage.feed(0, Input::Leaving);
    let successors: Vec<usize> = stage.pool.iter().map(|letter| letter.to).collect();
    assert_eq!(successors, [1], "2 lacks a block");
    // The election succeeds at once, although member 2 has just heard from the old leader.
    stage.deliver(|letter| !letter.is_replication());
    assert!(stage.leads(1) && stage.term(1) == 2);
    stage.append(1, &[1, 2]);
    assert_eq!(stage.decided(2).len(), 2);
    // A follower that shuts down sends no leadership transfer.
    stage.feed(2, Input::Leaving);
    assert!(stage.pool.is_empty());
}

#[test]
fn a_member_that_lost_its_disk_is_not_probed_endlessly() {
    let mut stage = led_by_zero();
    (0..3).for_each(|_| stage.append(0, &ALL));
    assert_eq!(stage.end(2), 103);
    stage.restart_with(2, 0);
    // Member 2 has lost entries that it acknowledged. A leader never lowers a match index, so it cannot repair member 2
    // before the next term. The leader must keep committing, and probe member 2 only on heartbeats.
    for _ in 0..10 {
        stage.heartbeat(0);
        let mut conflicts = 0;
        while let Some(at) = stage.pool.iter().position(Letter::is_replication) {
            let letter = stage.pool.remove(at);
            conflicts += usize::from(letter.is_conflict());
            stage.inject(letter.from, letter.to, letter.message);
            assert!(conflicts < 3, "a conversation without end");
        }
    }
    stage.append(0, &[0, 1]);
    assert_eq!(stage.decided(1).len(), 4);
}

#[test]
fn a_follower_that_needs_truncated_entries_catches_up_from_sealed_blocks() {
    let mut stage = led_by_zero();
    (0..4_120).for_each(|_| stage.append(0, &[0, 1]));
    let newest = stage.decided(0).last().unwrap().header.clone();
    [0, 1].iter().for_each(|member| stage.feed(*member, Input::Stable(sealed(&newest, 3, Scheme::StandIn))));
    run_heartbeats(&mut stage, 0);
    let needed = stage.behind(2).expect("it is behind");
    assert!(needed > 100 && needed < newest.height && stage.decided(2).is_empty());
    // Member 2 fetches sealed blocks (whose execution results a quorum has signed). Normal replication then resumes.
    stage.feed(2, Input::Stable(sealed(&newest, 3, Scheme::StandIn)));
    stage.now += BASE_TIMEOUT;
    run_heartbeats(&mut stage, 0);
    stage.append(0, &ALL);
    let decided: Vec<Height> = stage.decided(2).iter().map(|block| block.header.height).collect();
    assert_eq!(decided, [newest.height + 1]);
    assert!(!stage.has_forked());
}

#[test]
fn a_leader_steps_down_on_a_sealed_block_of_a_later_term() {
    let mut stage = led_by_zero();
    let later = entries(&stage.setup(0).clone(), &base(), &[1, 3]);
    stage.feed(0, Input::Stable(sealed(&later[1].header, 3, Scheme::StandIn)));
    assert_eq!((stage.leads(0), stage.term(0)), (false, 3));
    stage.draft(0);
    assert!(!has_sent(&stage, 0, |letter| letter.has_entries()), "what it asked a payload for is no more");
}

#[test]
fn a_leader_steps_down_on_a_conflicting_sealed_block_of_an_earlier_term() {
    let mut stage = Stage::raft(3, None);
    // Member 0 appends blocks A1 and A2 in term 1. Member 2 appends a conflicting block B in term 2. In term 3, member
    // 0 replicates A1 and A2 to member 1.
    assert!(stage.elect(0, &[1]));
    (0..2).for_each(|_| assert!(stage.draft(0)));
    assert!(stage.elect(2, &[1]) && stage.draft(2));
    assert!(stage.elect(0, &[1]));
    stage.replicate(&[0, 1]);
    // In term 4, member 2 overwrites member 1's log and commits B. Member 0 learns of this only from B's seal, the
    // execution result signed by a quorum.
    assert!(stage.elect(2, &[1]));
    stage.append(2, &[1, 2]);
    let first = stage.decided(2)[0].header.clone();
    stage.feed(0, Input::Stable(sealed(&first, 3, Scheme::StandIn)));
    stage.draft(0);
    assert!(!stage.leads(0) && !stage.has_forked(), "1 no longer holds what it acknowledged");
}

/// The leader must replicate even entries that it has already executed and stored. Under load, it produces blocks
/// faster than a follower can fetch them outside Raft, so a follower that relied on fetching would never catch up.
#[test]
fn a_slow_follower_gets_recent_stable_entries_from_the_leaders_log() {
    let mut stage = led_by_zero();
    (0..1_000).for_each(|_| stage.append(0, &[0, 1]));
    let newest = stage.decided(0).last().unwrap().header.clone();
    [0, 1].iter().for_each(|member| stage.feed(*member, Input::Stable(sealed(&newest, 3, Scheme::StandIn))));
    run_heartbeats(&mut stage, 0);
    stage.append(0, &ALL);
    assert_eq!((stage.behind(2), stage.decided(2).len()), (None, 1_001));
}

#[test]
fn repeated_and_late_appends_change_nothing() {
    let mut stage = led_by_zero();
    let setup = stage.setup(0).clone();
    let all = entries(&setup, &base(), &[1, 1, 1, 1]);
    stage.inject(0, 2, append(1, root(), &all, 100));
    let before = stage.disk(2).to_vec();
    // A shorter append may just be delayed, so it must not truncate the log.
    for late in [&all[..1], &all[..0], &all[..3], &all[..]] {
        stage.inject(0, 2, append(1, root(), late, 100));
    }
    stage.inject(0, 2, append(1, point(&all[0]), &all[1..3], 100));
    assert_eq!((stage.end(2), stage.disk(2)), (104, &before[..]));
    // An outdated commit index does not lower the follower's.
    stage.inject(0, 2, append(1, root(), &all, 103));
    stage.inject(0, 2, append(1, root(), &all, 101));
    assert_eq!((stage.status(2).decided, stage.decided(2).len()), (103, 3));
}

#[test]
fn logs_converge_despite_reordered_and_duplicated_messages() {
    for seed in 0..50 {
        let mut stage = led_by_zero();
        stage.drafts = Drafts::AtOnce;
        stage.draft(0);
        let mut choices = Choices(seed);
        for _ in 0..600 {
            shuffle(&mut stage.pool, &mut choices);
            let Some(letter) = stage.pool.pop() else {
                stage.heartbeat(0);
                continue;
            };
            if choices.once_in(5) {
                stage.pool.push(letter.clone());
            }
            stage.inject(letter.from, letter.to, letter.message);
        }
        stage.drafts = Drafts::WhenTold;
        run_heartbeats(&mut stage, 0);
        assert!(stage.leads(0) && stage.decided(0).len() > 20, "{}", stage.decided(0).len());
        assert_agreed(&stage);
    }
}

#[test]
fn only_uncommitted_entries_wait_for_validation() {
    let mut stage = led_by_zero();
    stage.verdict = None;
    let setup = stage.setup(0).clone();
    let all = entries(&setup, &base(), &[1, 1, 1, 1]);
    stage.inject(0, 2, append(1, root(), &all, 102));
    assert_eq!((stage.end(2), stage.decided(2).len()), (102, 2));
    assert_eq!(stage.asked(2), [all[2].id(), all[3].id()], "of the committed ones nobody asks");
    assert!(!has_sent(&stage, 2, |letter| letter.is_matched(103)));
    // Entries are written and acknowledged in log order, whatever the order of validation.
    stage.feed(2, Input::Validated(all[3].id(), Verdict::Valid));
    assert_eq!(stage.end(2), 102);
    stage.feed(2, Input::Validated(all[2].id(), Verdict::Valid));
    assert!(stage.end(2) == 104 && has_sent(&stage, 2, |letter| letter.is_matched(104)));
    // Retransmitted entries are not validated again.
    stage.inject(0, 2, append(1, root(), &all, 102));
    assert_eq!(stage.asked(2).len(), 2);
}

#[test]
fn entries_that_fail_validation_are_appended_only_once_committed() {
    let mut stage = led_by_zero();
    stage.verdict = Some(Verdict::Never);
    let setup = stage.setup(0).clone();
    let all = entries(&setup, &base(), &[1, 1]);
    stage.inject(0, 2, append(1, root(), &all, 100));
    assert!(stage.end(2) == 100 && !has_sent(&stage, 2, |letter| letter.is_matched(101)));
    // Once the entries are committed, the follower accepts them even though they failed its own validation.
    stage.inject(0, 2, append(1, root(), &all, 102));
    assert_eq!(ids(stage.decided(2)), ids(&all));
}

#[test]
fn a_follower_commits_only_entries_known_to_match_the_leaders() {
    let mut stage = led_by_zero();
    let setup = stage.setup(0).clone();
    let all = entries(&setup, &base(), &[1, 1, 1]);
    stage.inject(0, 2, append(1, root(), &all, 100));
    stage.inject(1, 2, append(2, point(&all[0]), &[], 103));
    assert_eq!(stage.status(2).decided, 101, "what follows may not be in the log of 1");
    stage.inject(1, 2, append(2, point(&all[2]), &[], 103));
    assert_eq!(stage.status(2).decided, 103);
}

#[test]
fn a_stale_leader_steps_down_when_its_append_is_rejected() {
    let mut stage = led_by_zero();
    stage.draft(0);
    let old: Vec<Letter<Message>> = stage.pool.drain(..).filter(|letter| letter.to == 2).collect();
    assert!(stage.elect(1, &[2]));
    stage.lose(|_| true);
    assert!(stage.leads(0) && stage.term(2) == 2);
    for letter in old {
        stage.inject(letter.from, letter.to, letter.message);
    }
    assert_eq!(stage.end(2), 100, "nothing of it is taken");
    stage.deliver(|letter| letter.to == 0);
    assert!(!stage.leads(0) && stage.term(0) == 2);
}

#[test]
fn an_idle_group_sends_no_messages() {
    let mut stage = led_by_zero();
    stage.append(0, &ALL);
    ALL.iter().for_each(|member| stage.feed(*member, Input::Pending(false)));
    for _ in 0..10 {
        stage.now += MAX_TIMEOUT;
        ALL.iter().for_each(|member| stage.fire_timers(*member));
    }
    assert!(stage.pool.is_empty() && ALL.iter().all(|member| !stage.status(*member).timer_running));
    // Despite the long silence, the leader resumes without an election.
    stage.feed(0, Input::Pending(true));
    stage.heartbeat(0);
    assert!(stage.leads(0));
    stage.append(0, &ALL);
    assert_eq!(stage.decided(2).len(), 2);
}

#[test]
fn a_ballot_written_long_ago_is_written_again_before_it_is_truncated() {
    let mut stage = Stage::raft(1, None);
    stage.fire_timers(0);
    assert!(stage.leads(0), "it has its own vote");
    for _ in 0..600 {
        stage.append(0, &[0]);
    }
    let term = stage.term(0);
    let newest = stage.decided(0).last().unwrap().header.clone();
    assert_eq!(newest.height, 700);
    stage.feed(0, Input::Stable(sealed(&newest, 1, Scheme::StandIn)));
    assert!(stage.truncated(0) > 600);
    let kept = Record::Ballot(Ballot { term, vote: Some(ValidatorIndex(0)) });
    assert!(stage.disk(0).iter().any(|(_, record)| *record == kept));
    assert!(stage.disk(0).len() < 10);
    stage.restart_from(0, &newest);
    assert_eq!(stage.term(0), term);
}
