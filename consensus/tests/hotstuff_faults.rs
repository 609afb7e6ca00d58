//! Mutation tests of HotStuff's safety rules. Each scenario forks the chain with its mutant and not without it, which
//! shows that the mutated rule is necessary.

use crate::common::hotstuff::{Stage, block};
use crate::common::stage::Letter;
use std::sync::Arc;
use witan_consensus::hotstuff::{
    Kind, Message, PlantedFault, Proposal, QuorumCertificate, TimeoutCertificate, Vote,
};

/// Runs `story` with and without a mutant, and asserts that the chain forks only with the mutant.
fn forks_only_under(fault: PlantedFault, story: impl Fn(&mut Stage)) {
    let mut honest = Stage::of_four();
    story(&mut honest);
    assert!(!honest.has_forked(), "the rules hold");
    let mut faulty = Stage::of_four_with(Some(fault));
    story(&mut faulty);
    assert!(faulty.has_forked(), "the story finds the fault");
}

/// Fires the round timer of each of `members`, and delivers their timeout messages for `round` to each other.
fn time_out_among(stage: &mut Stage, members: &[usize], round: u64) {
    members.iter().for_each(|member| stage.time_out(*member));
    stage.deliver(|letter| {
        letter.is_timeout(round) && members.contains(&letter.from) && members.contains(&letter.to)
    });
}

/// Runs `round` from proposal to decision among `members`.
fn run_round(stage: &mut Stage, members: &[usize], round: u64) {
    let among = |letter: &Letter<Message>| members.contains(&letter.from) && members.contains(&letter.to);
    stage.deliver(|letter| letter.is_proposal(round) && among(letter));
    stage.deliver(|letter| letter.is_vote(round) && among(letter));
    stage.deliver(|letter| letter.is_fetching() && among(letter));
    stage.deliver(|letter| letter.is_order_vote(round) && among(letter));
}

#[test]
fn an_order_vote_that_forgets_its_lock_in_a_crash_forks() {
    forks_only_under(PlantedFault::OrderVoteWithoutLock, |stage| {
        // All members certify the block of round 1 and cast order votes (the second voting phase, like PBFT's commit).
        // Only member 2 receives the order votes, and decides the block.
        stage.deliver(|letter| letter.is_proposal(1));
        stage.deliver(|letter| letter.is_vote(1));
        stage.deliver(|letter| letter.is_order_vote(1) && letter.to == 2);
        assert_eq!(stage.decided(2).len(), 1);
        // The other members restart. The mutant makes them forget the block's quorum certificate, so they build on the
        // block's parent instead.
        stage.lose(|_| true);
        let others = [0, 1, 3];
        others.iter().for_each(|member| stage.restart(*member));
        while stage.round(0) < 3 {
            let round = stage.round(0);
            time_out_among(stage, &others, round);
        }
        run_round(stage, &others, 3);
        assert!(!stage.decided(0).is_empty(), "the block of round 3 is decided");
    });
}

#[test]
fn an_order_vote_after_a_timeout_in_its_round_forks() {
    forks_only_under(PlantedFault::OrderVoteAfterTimeout, |stage| {
        // All vote for block A in round 1. The votes are delayed, so all time out without a quorum certificate.
        stage.deliver(|letter| letter.is_proposal(1));
        time_out_among(stage, &[0, 1, 2, 3], 1);
        // In round 2, all vote for block B, which conflicts with A.
        stage.deliver(|letter| letter.is_proposal(2));
        // The votes for A arrive. Under the mutant, members cast order votes despite their timeouts, and member 3
        // decides A. The others then decide B.
        stage.deliver(|letter| letter.is_vote(1));
        stage.deliver(|letter| letter.is_order_vote(1) && letter.to == 3);
        run_round(stage, &[0, 1, 2], 2);
    });
}

#[test]
fn a_vote_below_what_a_timeout_certificate_reports_forks() {
    forks_only_under(PlantedFault::TimeoutMaximumIgnored, |stage| {
        // All certify block A in round 1, and member 0 decides A.
        stage.deliver(|letter| letter.is_proposal(1));
        stage.deliver(|letter| letter.is_vote(1));
        stage.deliver(|letter| letter.is_order_vote(1) && letter.to == 0);
        assert_eq!(stage.decided(0).len(), 1);
        stage.lose(|_| true);
        // Round 2 times out, and its timeout certificate reports A's quorum certificate. The Byzantine leader of round
        // 3 ignores the report, and proposes block B on A's parent.
        time_out_among(stage, &[0, 1, 2], 2);
        let tc = opening_certificate(stage);
        let (setup, base) = (stage.setup(3).clone(), crate::common::base());
        let lie = block(&setup, 3, &base, base.time_ms + 9);
        let justify = QuorumCertificate::of_base(base.id());
        let proposal = Proposal::sign(&setup.instance, &setup.key, lie, justify, Some(tc));
        stage.lose(|_| true);
        (0..3).for_each(|member| stage.inject(3, member, Message::Proposal(proposal.clone())));
        stage.deliver(|letter| letter.is_vote(3) && letter.to != 3);
        stage.deliver(|letter| letter.is_order_vote(3) && letter.to != 3);
    });
}

#[test]
fn a_timeout_that_reports_less_than_its_lock_forks() {
    forks_only_under(PlantedFault::TimeoutBelowLock, |stage| {
        // All certify block A in round 1, and member 2 decides A.
        stage.deliver(|letter| letter.is_proposal(1));
        stage.deliver(|letter| letter.is_vote(1));
        stage.deliver(|letter| letter.is_order_vote(1) && letter.to == 2);
        assert_eq!(stage.decided(2).len(), 1);
        stage.lose(|_| true);
        // Rounds 2 and 3 time out. The members are locked on A, but the mutant lets their timeouts report an older
        // quorum certificate. The timeout certificate of round 3 then omits A, which lets the Byzantine leader of round
        // 4 propose a conflicting block B on A's parent.
        time_out_among(stage, &[0, 1, 3], 2);
        time_out_among(stage, &[0, 1, 3], 3);
        let tc = opening_certificate(stage);
        let setup = stage.setup(0).clone();
        let lie = block(&setup, 4, &crate::common::base(), crate::common::base().time_ms + 9);
        let justify = QuorumCertificate::of_base(crate::common::base().id());
        let proposal = Proposal::sign(&setup.instance, &setup.key, Arc::clone(&lie), justify, Some(tc));
        stage.lose(|_| true);
        [1, 3].iter().for_each(|member| stage.inject(0, *member, Message::Proposal(proposal.clone())));
        let vote = |kind| Vote::sign(&setup.instance, &setup.key, kind, 4, lie.id());
        let members = [1, 3];
        members.iter().for_each(|member| stage.inject(0, *member, Message::Vote(vote(Kind::Vote))));
        stage.deliver(|letter| letter.is_vote(4) && members.contains(&letter.to));
        members.iter().for_each(|member| stage.inject(0, *member, Message::OrderVote(vote(Kind::OrderVote))));
        stage.deliver(|letter| letter.is_order_vote(4) && members.contains(&letter.to));
    });
}

/// The timeout certificate that opened member 0's current round, taken from member 0's reply to a `Hello`.
fn opening_certificate(stage: &mut Stage) -> TimeoutCertificate {
    let in_flight = stage.pool.len();
    let mut other = Vec::new();
    std::mem::swap(&mut other, &mut stage.pool);
    let asked = stage
        .verify(3, 0, Message::Hello(witan_consensus::hotstuff::Hello { round: 0, decided: 0 }))
        .unwrap();
    stage.feed(0, witan_consensus::engine::Input::Message(asked));
    let answers = std::mem::replace(&mut stage.pool, other);
    assert_eq!(in_flight, stage.pool.len());
    let certificate = answers.into_iter().find_map(|letter| match letter.message {
        Message::Certificates(certificates) => certificates.tc,
        _ => None,
    });
    certificate.expect("the round was opened by a time-out certificate")
}

#[test]
fn a_commit_across_a_gap_of_rounds_forks() {
    forks_only_under(PlantedFault::CommitAcrossGap, |stage| {
        // Round 1 proposes block A, and round 2 a conflicting block B. Both rounds time out before their votes arrive.
        // Only member 3 sees A's quorum certificate.
        stage.deliver(|letter| letter.is_proposal(1));
        time_out_among(stage, &[0, 1, 2, 3], 1);
        stage.deliver(|letter| letter.is_proposal(2));
        stage.deliver(|letter| letter.is_vote(1) && letter.to == 3);
        time_out_among(stage, &[0, 1, 2, 3], 2);
        // In round 3, member 3 proposes a child of A, and only member 1 sees the child's certificate. The two-chain
        // rule needs a parent and child from consecutive rounds. A is from round 1, so member 1 must not decide A.
        stage.deliver(|letter| letter.is_proposal(3));
        stage.deliver(|letter| letter.is_vote(3) && letter.to == 1);
        stage.lose(|letter| letter.is_vote(3));
        // The delayed votes for B reach member 0, which leads round 4 and extends B.
        stage.deliver(|letter| letter.is_vote(2) && letter.to == 0);
        time_out_among(stage, &[0, 2, 3], 3);
        run_round(stage, &[0, 2, 3], 4);
        assert!(!stage.decided(0).is_empty(), "the block of round 4 is decided");
    });
}
