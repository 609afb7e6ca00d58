//! Raft's persistence: records are durable before the messages that depend on them, and a crash at any record is safe.

use crate::common::raft::{Stage, append, entries, root};
use crate::common::{base, sealed, setup};
use witan_consensus::engine::{Draft, Engine as _, Input, Outputs, Setup, Tick, Turn};
use witan_consensus::raft::{
    Append, AppendResult, Appended, End, IN_FLIGHT, Message, Raft, Record, Reply, Request, Term,
};
use witan_types::{Height, Payload, Scheme, ValidatorIndex};

/// Delivers each (sender, message) pair to member 0, in order.
fn inject_all(stage: &mut Stage, messages: &[(usize, Message)]) {
    messages.iter().for_each(|(from, message)| stage.inject(*from, 0, message.clone()));
}

/// A vote request for `term`, from a candidate whose log is ahead of every member's.
fn vote_request(term: Term) -> Message {
    Message::RequestVote(Request { term, end: End { term: 9, height: 999 }, handed_over: true })
}

/// The candidates to which member 0 has sent a vote in `term`.
fn votes(stage: &Stage, term: Term) -> Vec<usize> {
    let granted = Message::VoteReply(Reply { term, granted: true });
    let mut votes: Vec<usize> =
        stage.pool.iter().filter(|letter| letter.message == granted).map(|letter| letter.to).collect();
    votes.dedup();
    votes
}

#[test]
fn a_crash_at_any_record_never_allows_a_second_vote_in_a_term() {
    let story = [
        (1, vote_request(1)),
        (2, vote_request(3)),
        (1, vote_request(2)),
        (3, vote_request(4)),
        (4, vote_request(4)),
        (4, vote_request(7)),
    ];
    let mut whole = Stage::raft(5, None);
    inject_all(&mut whole, &story);
    let records = whole.disk(0).len();
    assert!(records >= 4);
    for delivered in 0..=story.len() {
        let mut stage = Stage::raft(5, None);
        inject_all(&mut stage, &story[..delivered]);
        // The member has already sent replies that depend on its first `held` records, so those records must survive a
        // crash. The test discards all later replies as if they were never sent, so the crash may cut the log at any
        // point after those records.
        let held = stage.disk(0).len();
        for count in held..=records {
            let mut again = stage.clone();
            inject_all(&mut again, &story[delivered..]);
            again.pool.clone_from(&stage.pool);
            again.restart_with(0, count);
            for term in 1..=7 {
                (1..5).for_each(|candidate| again.inject(candidate, 0, vote_request(term)));
                let given = votes(&again, term);
                assert!(given.len() <= 1, "{delivered} steps, {count} records: {given:?} in term {term}");
            }
            assert_eq!(votes(&again, 7).len(), 1);
        }
    }
}

#[test]
fn a_restarted_candidate_remembers_voting_for_itself() {
    let mut stage = Stage::raft(3, None);
    stage.start_pre_vote(0);
    stage.deliver(|letter| letter.is_pre_vote());
    assert_eq!(stage.term(0), 1);
    stage.restart(0);
    assert_eq!(stage.term(0), 1);
    stage.lose(|_| true);
    inject_all(&mut stage, &[(1, vote_request(1))]);
    assert!(votes(&stage, 1).is_empty());
}

#[test]
fn a_crash_at_any_record_leaves_a_prefix_of_the_log() {
    let mut whole = Stage::raft(3, None);
    let setup = whole.setup(0).clone();
    let (old, new) = (entries(&setup, &base(), &[1, 1, 1, 1]), entries(&setup, &base(), &[2, 2]));
    inject_all(&mut whole, &[(1, append(1, root(), &old, 100)), (2, append(2, root(), &new, 101))]);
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
        // Whichever records survived, the leader's append repairs the log.
        inject_all(&mut stage, &[(2, append(2, root(), &new, 102))]);
        assert_eq!((stage.end(0), stage.decided(0).len()), (102, 2));
        assert!(!stage.has_forked());
    }
}

#[test]
fn truncation_keeps_the_log_short_and_preserves_the_ballot() {
    let mut stage = Stage::raft(3, None);
    assert!(stage.elect(0, &[0, 1, 2]));
    for _ in 0..40 {
        stage.append(0, &[0, 1, 2]);
        let newest = stage.decided(0).last().unwrap().header.clone();
        for member in [0, 1] {
            stage.feed(member, Input::Stable(sealed(&newest, 3, Scheme::StandIn)));
            assert!(stage.disk(member).len() < 10, "{} records", stage.disk(member).len());
        }
        let mut again = stage.clone();
        again.restart_from(0, &newest);
        inject_all(&mut again, &[(2, vote_request(1))]);
        assert_eq!((again.term(0), votes(&again, 1)), (1, vec![]));
    }
}

/// The engine of a single-member group, just after its election timeout. The test decides when records are durable.
fn single_member() -> (Raft, Outputs<Raft>) {
    let (mut engine, opened) = Raft::open(setup::<Raft>(0, 1, Scheme::StandIn, 1), Vec::new());
    assert!(opened.timers.is_empty(), "without work it waits for nothing");
    let mut outputs = engine.step(Tick::default(), Input::Pending(true));
    let (timer, wait) = outputs.timers.remove(0);
    let outputs = engine.step(Tick(wait), Input::Timeout(timer));
    (engine, outputs)
}

#[test]
fn a_single_member_leads_once_its_vote_is_on_disk() {
    let (mut engine, outputs) = single_member();
    let [(seq, Record::Ballot(_))] = outputs.persist[..] else { panic!("a ballot: {outputs:?}") };
    assert!(outputs.want.is_none() && engine.status().leader.is_none());
    let outputs = engine.step(Tick::default(), Input::Durable(seq));
    assert!(outputs.want.is_some() && engine.status().leader.is_some());
}

#[test]
fn a_single_member_decides_a_block_once_it_is_on_disk() {
    // etcd issue 14370: a single-node cluster acknowledged writes before they were durable.
    let (mut engine, outputs) = single_member();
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

/// Verifies a message from member `from`, and steps the engine with it.
fn receive(engine: &mut Raft, from: u16, message: Message) -> Outputs<Raft> {
    let Setup { instance, committee, .. } = setup::<Raft>(0, 3, Scheme::StandIn, 1);
    let verified = Raft::verify(&instance, &committee, ValidatorIndex(from), message).unwrap();
    engine.step(Tick::default(), Input::Message(verified))
}

fn matched(height: Height) -> Message {
    Message::Appended(Appended { term: 1, result: AppendResult::Matched(height) })
}

/// Returns the newly elected leader of three members with matching logs, and the leader's first request for a payload.
fn leader_of_three() -> (Raft, Turn) {
    let mut engine = Raft::open(setup::<Raft>(0, 3, Scheme::StandIn, 1), Vec::new()).0;
    let (timer, wait) = engine.step(Tick::default(), Input::Pending(true)).timers.remove(0);
    assert!(engine.step(Tick(wait), Input::Timeout(timer)).persist.is_empty(), "it asks before it stands");
    let granted = Reply { term: 1, granted: true };
    let outputs = receive(&mut engine, 1, Message::PreVoteReply(granted));
    let [(ballot, Record::Ballot(_))] = outputs.persist[..] else { panic!("a ballot: {outputs:?}") };
    for other in [1, 2] {
        let outputs = receive(&mut engine, other, Message::VoteReply(granted));
        assert!(outputs.want.is_none(), "it would not know after a crash that it led this term");
    }
    let turn = engine.step(Tick::default(), Input::Durable(ballot)).want.unwrap();
    for other in [1, 2] {
        assert!(receive(&mut engine, other, matched(100)).decided.is_empty());
    }
    (engine, turn)
}

/// Makes the leader propose an empty block.
fn propose(engine: &mut Raft, turn: Turn) -> Outputs<Raft> {
    let draft = Draft { time_ms: turn.parent_time_ms + 1, payload: Payload::default() };
    engine.step(Tick::default(), Input::Payload(turn, draft))
}

#[test]
fn a_leader_replicates_before_its_fsync_but_counts_itself_only_after() {
    let (mut engine, turn) = leader_of_three();
    let outputs = propose(&mut engine, turn);
    let [(entry, Record::Entry(_))] = outputs.persist[..] else { panic!("an entry: {outputs:?}") };
    let appends: Vec<&Append> =
        outputs.at_once.iter().filter_map(|(_, message)| append_in(message)).collect();
    assert!(appends.len() == 2 && appends.iter().all(|append| append.entries.len() == 1));
    assert!(receive(&mut engine, 1, matched(101)).decided.is_empty(), "one of three holds it");
    assert_eq!(engine.step(Tick::default(), Input::Durable(entry)).decided.len(), 1);
}

#[test]
fn a_leader_whose_disk_hangs_falls_silent() {
    let (mut engine, turn) = leader_of_three();
    let mut turn = Some(turn);
    for height in 101..=100 + IN_FLIGHT {
        let outputs = propose(&mut engine, turn.take().unwrap());
        assert_eq!(outputs.at_once.is_empty(), height == 100 + IN_FLIGHT, "{height}");
        turn = outputs.want;
        // The two followers form a quorum, so blocks commit without the leader's disk.
        for other in [1, 2] {
            turn = receive(&mut engine, other, matched(height)).want.or(turn);
        }
        assert_eq!(engine.status().decided, height);
    }
}

fn append_in(message: &Message) -> Option<&Append> {
    if let Message::Append(append) = message { Some(append) } else { None }
}
