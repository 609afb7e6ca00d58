//! What Raft writes down before it says anything, and what it remembers of it after a crash at any record.

use crate::common::raft::{Stage, append, entries, root};
use crate::common::{base, sealed, setup};
use witan_consensus::engine::{Draft, Engine as _, Input, Outputs, Setup, Tick, Turn};
use witan_consensus::raft::{
    Append, AppendResult, Appended, End, IN_FLIGHT, Message, Raft, Record, Reply, Request, Term,
};
use witan_types::{Height, Payload, Scheme, ValidatorIndex};

/// What is said to member 0, one after the other.
fn say_each(stage: &mut Stage, messages: &[(usize, Message)]) {
    messages.iter().for_each(|(from, message)| stage.say(*from, 0, message.clone()));
}

/// A candidate of `term`, whose log is as long as anyone's, asks for a vote.
fn asks(term: Term) -> Message {
    Message::RequestVote(Request { term, end: End { term: 9, height: 999 }, handed_over: true })
}

/// For whom member 0 voted in a term, by what it says.
fn votes(stage: &Stage, term: Term) -> Vec<usize> {
    let granted = Message::VoteReply(Reply { term, granted: true });
    let mut votes: Vec<usize> =
        stage.pool.iter().filter(|letter| letter.message == granted).map(|letter| letter.to).collect();
    votes.dedup();
    votes
}

#[test]
fn a_crash_at_any_record_of_an_election_frees_no_vote_that_was_given() {
    let story = [(1, asks(1)), (2, asks(3)), (1, asks(2)), (3, asks(4)), (4, asks(4)), (4, asks(7))];
    let mut whole = Stage::raft(5, None);
    say_each(&mut whole, &story);
    let records = whole.disk(0).len();
    assert!(records >= 4);
    for said in 0..=story.len() {
        let mut stage = Stage::raft(5, None);
        say_each(&mut stage, &story[..said]);
        // All of what was said rests on these; the step after them writes some of its records, and says nothing.
        let held = stage.disk(0).len();
        for count in held..=records {
            let mut again = stage.clone();
            say_each(&mut again, &story[said..]);
            again.pool.clone_from(&stage.pool);
            again.restart_with(0, count);
            for term in 1..=7 {
                (1..5).for_each(|candidate| again.say(candidate, 0, asks(term)));
                let given = votes(&again, term);
                assert!(given.len() <= 1, "{said} steps, {count} records: {given:?} in term {term}");
            }
            assert_eq!(votes(&again, 7).len(), 1);
        }
    }
}

#[test]
fn a_candidate_that_comes_back_has_voted_for_itself() {
    let mut stage = Stage::raft(3, None);
    stage.stand(0);
    stage.deliver(|letter| letter.is_pre_vote());
    assert_eq!(stage.term(0), 1);
    stage.restart(0);
    assert_eq!(stage.term(0), 1);
    stage.lose(|_| true);
    say_each(&mut stage, &[(1, asks(1))]);
    assert!(votes(&stage, 1).is_empty());
}

#[test]
fn a_crash_at_any_record_of_a_log_leaves_a_log_that_is_a_beginning_of_it() {
    let mut whole = Stage::raft(3, None);
    let setup = whole.setup(0).clone();
    let (old, new) = (entries(&setup, &base(), &[1, 1, 1, 1]), entries(&setup, &base(), &[2, 2]));
    say_each(&mut whole, &[(1, append(1, root(), &old, 100)), (2, append(2, root(), &new, 101))]);
    let records: Vec<Record> = whole.disk(0).iter().map(|(_, record)| record.clone()).collect();
    assert_eq!(records.len(), 8, "two ballots and six entries");
    assert_eq!(whole.decided(0).len(), 1);
    for count in 0..=records.len() {
        let mut stage = whole.clone();
        stage.restart_with(0, count);
        let is_entry = |record: &&Record| matches!(record, Record::Entry(_));
        let written = records[..count].iter().filter(is_entry).count();
        let expected = if written > old.len() { written - old.len() } else { written };
        assert_eq!(stage.end(0), 100 + u64::try_from(expected).unwrap(), "after {count} records");
        assert!(stage.decided(0).is_empty(), "what is committed is learned again");
        // Whatever it is, the leader brings it to its own.
        say_each(&mut stage, &[(2, append(2, root(), &new, 102))]);
        assert_eq!((stage.end(0), stage.decided(0).len()), (102, 2));
        assert!(!stage.has_forked());
    }
}

#[test]
fn a_ballot_keeps_few_stable_blocks_on_disk_and_is_never_lost_with_them() {
    let mut stage = Stage::raft(3, None);
    assert!(stage.elect(0, &[0, 1, 2]));
    for _ in 0..40 {
        stage.append(0, &[0, 1, 2]);
        let newest = stage.decided(0).last().unwrap().header.clone();
        for place in [0, 1] {
            stage.give(place, Input::Stable(sealed(&newest, 3, Scheme::StandIn)));
            assert!(stage.disk(place).len() < 10, "{} records", stage.disk(place).len());
        }
        let mut again = stage.clone();
        again.restart_from(0, &newest);
        say_each(&mut again, &[(2, asks(1))]);
        assert_eq!((again.term(0), votes(&again, 1)), (1, vec![]));
    }
}

/// A member alone, that has work, with its disk in the story's hands.
fn alone() -> (Raft, Outputs<Raft>) {
    let (mut engine, opened) = Raft::open(setup::<Raft>(0, 1, Scheme::StandIn, 1), Vec::new());
    assert!(opened.timers.is_empty(), "without work it waits for nothing");
    let mut outputs = engine.step(Tick::default(), Input::Pending(true));
    let (timer, wait) = outputs.timers.remove(0);
    let outputs = engine.step(Tick(wait), Input::Timeout(timer));
    (engine, outputs)
}

#[test]
fn a_member_alone_leads_once_its_vote_is_on_disk() {
    let (mut engine, outputs) = alone();
    let [(seq, Record::Ballot(_))] = outputs.persist[..] else { panic!("a ballot: {outputs:?}") };
    assert!(outputs.want.is_none() && engine.status().leader.is_none());
    let outputs = engine.step(Tick::default(), Input::Durable(seq));
    assert!(outputs.want.is_some() && engine.status().leader.is_some());
}

#[test]
fn a_member_alone_decides_a_block_once_it_is_on_disk() {
    // etcd, issue 14370: a cluster of one answered before its disk did.
    let (mut engine, outputs) = alone();
    let seq = outputs.persist[0].0;
    let turn = engine.step(Tick::default(), Input::Durable(seq)).want.unwrap();
    let draft = Draft { time_ms: turn.parent_time_ms + 1, payload: Payload::default() };
    let outputs = engine.step(Tick::default(), Input::Payload(turn, draft));
    let [(entry, Record::Entry(_))] = outputs.persist[..] else { panic!("an entry: {outputs:?}") };
    assert!(outputs.decided.is_empty() && engine.status().decided == 100);
    assert!(engine.step(Tick::default(), Input::Durable(seq)).decided.is_empty(), "that is the ballot");
    let outputs = engine.step(Tick::default(), Input::Durable(entry));
    assert_eq!(outputs.decided.len(), 1);
}

/// A member hears what another one says.
fn hears(engine: &mut Raft, from: u16, message: Message) -> Outputs<Raft> {
    let Setup { instance, committee, .. } = setup::<Raft>(0, 3, Scheme::StandIn, 1);
    let verified = Raft::verify(&instance, &committee, ValidatorIndex(from), message).unwrap();
    engine.step(Tick::default(), Input::Message(verified))
}

fn holds(height: Height) -> Message {
    Message::Appended(Appended { term: 1, result: AppendResult::Matched(height) })
}

/// The leader of three, whose followers hold what it does, at its first turn.
fn leader_of_three() -> (Raft, Turn) {
    let mut engine = Raft::open(setup::<Raft>(0, 3, Scheme::StandIn, 1), Vec::new()).0;
    let (timer, wait) = engine.step(Tick::default(), Input::Pending(true)).timers.remove(0);
    assert!(engine.step(Tick(wait), Input::Timeout(timer)).persist.is_empty(), "it asks before it stands");
    let granted = Reply { term: 1, granted: true };
    let outputs = hears(&mut engine, 1, Message::PreVoteReply(granted));
    let [(ballot, Record::Ballot(_))] = outputs.persist[..] else { panic!("a ballot: {outputs:?}") };
    for other in [1, 2] {
        let outputs = hears(&mut engine, other, Message::VoteReply(granted));
        assert!(outputs.want.is_none(), "it would not know after a crash that it led this term");
    }
    let turn = engine.step(Tick::default(), Input::Durable(ballot)).want.unwrap();
    for other in [1, 2] {
        assert!(hears(&mut engine, other, holds(100)).decided.is_empty());
    }
    (engine, turn)
}

/// It makes an empty block.
fn makes(engine: &mut Raft, turn: Turn) -> Outputs<Raft> {
    let draft = Draft { time_ms: turn.parent_time_ms + 1, payload: Payload::default() };
    engine.step(Tick::default(), Input::Payload(turn, draft))
}

#[test]
fn a_leader_writes_its_entry_while_followers_do_and_counts_it_once_it_is_written() {
    let (mut engine, turn) = leader_of_three();
    let outputs = makes(&mut engine, turn);
    let [(entry, Record::Entry(_))] = outputs.persist[..] else { panic!("an entry: {outputs:?}") };
    let appends: Vec<&Append> =
        outputs.at_once.iter().filter_map(|(_, message)| append_in(message)).collect();
    assert!(appends.len() == 2 && appends.iter().all(|append| append.entries.len() == 1));
    assert!(hears(&mut engine, 1, holds(101)).decided.is_empty(), "one of three holds it");
    assert_eq!(engine.step(Tick::default(), Input::Durable(entry)).decided.len(), 1);
}

#[test]
fn a_leader_whose_disk_hangs_falls_silent() {
    let (mut engine, turn) = leader_of_three();
    let mut turn = Some(turn);
    for height in 101..=100 + IN_FLIGHT {
        let outputs = makes(&mut engine, turn.take().unwrap());
        assert_eq!(outputs.at_once.is_empty(), height == 100 + IN_FLIGHT, "{height}");
        turn = outputs.want;
        // The others need it for none of their blocks.
        for other in [1, 2] {
            turn = hears(&mut engine, other, holds(height)).want.or(turn);
        }
        assert_eq!(engine.status().decided, height);
    }
}

fn append_in(message: &Message) -> Option<&Append> {
    if let Message::Append(append) = message { Some(append) } else { None }
}
