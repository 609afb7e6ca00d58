//! Mutation tests of Raft's safety rules. Each scenario forks the chain with its mutant and not without it, which shows
//! that the mutated rule is necessary.

use crate::common::BASE_TIMEOUT;
use crate::common::raft::Stage;
use crate::common::stage::{Letter, forks_only_under};
use witan_consensus::engine::{Input, Verdict};
use witan_consensus::raft::{Message, PlantedFault};

/// Members 0 and 1 both campaign in term 1 and request member 2's vote, in that order. `between` runs between the two
/// requests.
fn two_candidates_in_one_term(stage: &mut Stage, between: impl Fn(&mut Stage)) {
    stage.start_pre_vote(0);
    stage.deliver(|letter| letter.is_pre_vote() && letter.is_between(&[0, 2]));
    let asked: Vec<Letter<Message>> = stage.pool.iter().filter(|letter| letter.is_vote()).cloned().collect();
    stage.start_pre_vote(1);
    stage.deliver(|letter| letter.is_pre_vote() && letter.is_between(&[1, 2]));
    stage.pool.extend(asked);
    stage.deliver(|letter| letter.is_vote() && letter.is_between(&[0, 2]));
    between(stage);
    stage.deliver(|letter| letter.is_vote() && letter.is_between(&[1, 2]));
    assert!(stage.leads(0) && stage.term(0) == 1 && stage.term(1) == 1);
}

/// Member 0 commits block A by replicating it to member 2, but member 2 does not learn of the commit. If member 1 has
/// also won the election, member 1 then replicates a conflicting block B to member 2.
fn both_append(stage: &mut Stage) {
    stage.draft(0);
    stage.deliver(|letter| letter.is_replication() && letter.is_between(&[0, 2]) && !advances_commit(letter));
    assert_eq!(stage.decided(0).len(), 1);
    stage.lose(|letter| !letter.is_between(&[1, 2]));
    stage.append(1, &[1, 2]);
}

/// Whether the message is an append whose commit index is above the base block.
fn advances_commit(letter: &Letter<Message>) -> bool {
    matches!(&letter.message, Message::Append(append) if append.commit > 100)
}

/// Member 0 is elected and commits a block with member 1, which does not learn the new commit index.
fn zero_decides(stage: &mut Stage) {
    assert!(stage.elect(0, &[1]));
    stage.draft(0);
    stage.deliver(|letter| letter.is_replication() && letter.is_between(&[0, 1]) && !advances_commit(letter));
    assert_eq!(stage.decided(0).len(), 1);
    assert!(stage.decided(1).is_empty());
    stage.lose(|_| true);
}

#[test]
fn an_entry_of_an_older_term_committed_by_counting_forks() {
    forks_only_under(PlantedFault::CommitOlderTerm, 5, |stage: &mut Stage| {
        // Figure 8 of the Raft paper. (a) Member 0 leads, and its block A reaches only member 1.
        assert!(stage.elect(0, &[2, 3]));
        stage.append(0, &[0, 1]);
        assert_eq!(stage.end(1), 101);
        // (b) Members 2 and 3 elect member 4, which appends block B at A's height but does not replicate B.
        assert!(stage.elect(4, &[2, 3]));
        stage.draft(4);
        // (c) Member 0 leads again. A reaches a majority, but no entry of the current term follows it.
        assert!(stage.elect(0, &[1, 2]));
        stage.replicate(&[0, 1, 2]);
        assert_eq!(stage.end(2), 101);
        // (d) Member 4 leads again, overwrites A with B, and commits B through an entry of the current term.
        assert!(stage.elect(4, &[2, 3]));
        stage.append(4, &[2, 3, 4]);
        assert_eq!(stage.decided(4).len(), 2);
    });
}

#[test]
fn two_votes_in_a_term_fork() {
    forks_only_under(PlantedFault::VoteTwice, 3, |stage: &mut Stage| {
        two_candidates_in_one_term(stage, |_| {});
        both_append(stage);
    });
}

#[test]
fn a_vote_forgotten_in_a_crash_forks() {
    forks_only_under(PlantedFault::BallotWithoutRecord, 3, |stage: &mut Stage| {
        two_candidates_in_one_term(stage, |stage| stage.restart(2));
        both_append(stage);
    });
}

#[test]
fn counting_a_refusal_as_a_vote_forks() {
    forks_only_under(PlantedFault::RefusalCounts, 3, |stage: &mut Stage| {
        two_candidates_in_one_term(stage, |_| {});
        both_append(stage);
    });
}

#[test]
fn an_entry_forgotten_in_a_crash_forks() {
    forks_only_under(PlantedFault::EntryWithoutRecord, 3, |stage: &mut Stage| {
        zero_decides(stage);
        // Member 1 crashes. If it forgets the block, it votes for member 2, which never had the block.
        stage.restart(1);
        stage.elect(2, &[1]);
        stage.append(2, &[1, 2]);
        // If member 1 kept the block through the crash, it refused to vote for member 2 above. In that case, only
        // member 1 can win an election.
        stage.elect(1, &[2]);
        stage.append(1, &[1, 2]);
        assert!(!stage.decided(1).is_empty());
    });
}

#[test]
fn a_follower_that_commits_what_it_appends_forks() {
    forks_only_under(PlantedFault::CommitOnAppend, 3, |stage: &mut Stage| {
        // The leader sends a block ahead of its own fsync, and loses it in a crash. Only member 1 has the block.
        assert!(stage.elect(0, &[1, 2]));
        stage.replicate(&[0, 1, 2]);
        let durable = stage.disk(0).len();
        stage.draft(0);
        stage.deliver(|letter| letter.has_entries() && letter.to == 1);
        stage.restart_with(0, durable);
        assert_eq!((stage.end(0), stage.end(1)), (100, 101));
        assert!(stage.elect(2, &[0]));
        stage.append(2, &[0, 2]);
        assert_eq!(stage.decided(2).len(), 1);
    });
}

#[test]
fn a_leader_that_lacks_what_was_committed_forks() {
    forks_only_under(PlantedFault::OutdatedCandidate, 3, |stage: &mut Stage| {
        zero_decides(stage);
        stage.elect(2, &[1]);
        stage.append(2, &[1, 2]);
    });
}

#[test]
fn appending_without_matching_the_previous_entry_forks() {
    forks_only_under(PlantedFault::AppendWithoutMatch, 3, |stage: &mut Stage| {
        // Member 0 appends block A, then member 1 appends block B at the same height. Neither block is replicated.
        assert!(stage.elect(0, &[2]));
        stage.draft(0);
        assert!(stage.elect(1, &[2]));
        stage.draft(1);
        // Member 1 is re-elected. Its first append to member 0 names B as the previous entry.
        assert!(stage.elect(1, &[2]));
        stage.append(1, &[0, 1]);
        assert_eq!(stage.decided(1).len(), 2);
        assert_eq!(stage.decided(0).len(), 2);
    });
}

#[test]
fn applying_the_commit_index_to_unmatched_entries_forks() {
    forks_only_under(PlantedFault::CommitUnmatched, 3, |stage: &mut Stage| {
        // Member 0 appends block A without replicating it. Member 1 is elected, and proposes block B at that height.
        assert!(stage.elect(0, &[2]));
        stage.draft(0);
        assert!(stage.elect(1, &[2]));
        stage.pool.clear();
        stage.heartbeat(1);
        stage.draft(1);
        stage
            .deliver(|letter| letter.is_replication() && !letter.has_entries() && letter.is_between(&[0, 1]));
        // Member 0 misses B, but then receives a heartbeat whose commit index covers B's height.
        stage.lose(|letter| letter.has_entries() && letter.to == 0);
        stage.replicate(&[1, 2]);
        assert_eq!(stage.decided(1).len(), 1);
        stage.heartbeat(1);
        stage.deliver(|letter| letter.is_append() && !letter.has_entries() && letter.to == 0);
    });
}

#[test]
fn counting_an_acknowledgement_from_an_earlier_term_forks() {
    forks_only_under(PlantedFault::OldAnswerCounts, 5, |stage: &mut Stage| {
        // Member 0 leads and replicates three blocks to member 1, whose last acknowledgement is delayed.
        assert!(stage.elect(0, &[2, 3]));
        stage.append(0, &[0, 1]);
        for _ in 0..2 {
            stage.draft(0);
        }
        stage.deliver(|letter| letter.is_append() && letter.to == 1);
        let late: Vec<Letter<Message>> =
            stage.pool.iter().filter(|letter| letter.is_matched(103)).cloned().collect();
        assert_eq!(late.len(), 1);
        // Member 4 leads, and overwrites member 0's log.
        assert!(stage.elect(4, &[2, 3]));
        stage.append(4, &[0, 4]);
        assert_eq!(stage.end(0), 101);
        // Member 0 leads again and replicates a new block to member 2. Member 1 holds a different block at that height.
        assert!(stage.elect(0, &[2, 3]));
        stage.append(0, &[0, 2]);
        assert_eq!(stage.end(2), 102);
        stage.pool.extend(late);
        stage.deliver(|letter| letter.is_matched(103));
        stage.lose(|_| true);
        // Member 4 is elected again, without members 0 and 2.
        assert!(stage.elect(4, &[1, 3]));
        stage.append(4, &[1, 3, 4]);
        assert_eq!(stage.decided(4).len(), 2);
    });
}

#[test]
fn a_new_leader_that_still_appends_its_predecessors_entries_forks() {
    forks_only_under(PlantedFault::LeaderTakesIn, 3, |stage: &mut Stage| {
        assert!(stage.elect(0, &[1, 2]));
        stage.append(0, &[0, 1, 2]);
        // Member 0 sends block A to member 1, which starts validating it. Member 0 then transfers leadership.
        stage.verdict = None;
        stage.now += BASE_TIMEOUT / 10;
        stage.append(0, &[0, 1]);
        let waiting = *stage.asked(1).last().unwrap();
        // Leadership goes to the follower that replied last.
        stage.heartbeat(0);
        stage.replicate(&[0, 1]);
        stage.feed(0, Input::Leaving);
        stage.deliver(|letter| !letter.is_replication());
        assert!(stage.leads(1));
        // Member 1 now leads, and commits block B at A's height with member 2.
        stage.verdict = Some(Verdict::Valid);
        stage.append(1, &[1, 2]);
        assert_eq!(stage.decided(1).len(), 2);
        // Validation of A finishes only now. Member 1 must not replace B: a leader never overwrites its own log.
        stage.feed(1, Input::Validated(waiting, Verdict::Valid));
        stage.heartbeat(1);
        stage.replicate(&[0, 1]);
        stage.append(1, &[0, 1]);
        assert!(stage.decided(0).len() > 1);
    });
}
