//! Directed tests of Paxos. A scenario with a mutant must violate safety with the mutant, and not without it.

use crate::common::stage::{Drafts, Letter, Staged, forks_only_under, ids};
use crate::common::{MAX_TIMEOUT, sealed};
use witan_consensus::engine::{Draft, Engine as _, Input, Outputs, Seq, Setup, Tick};
use witan_consensus::paxos::{Ballot, Message, Paxos, PlantedFault, Record};
use witan_consensus::replication::{self, PlantedFault as PhaseTwo};
use witan_types::{Payload, Scheme, ValidatorIndex};

type Stage = crate::common::stage::Stage<Paxos>;

impl Staged for Paxos {
    type Fault = PlantedFault;

    fn open_with(
        setup: Setup,
        records: Vec<(Seq, Record)>,
        fault: Option<PlantedFault>,
    ) -> (Paxos, Outputs<Paxos>) {
        match fault {
            Some(fault) => Paxos::open_with_fault(setup, records, fault),
            None => Paxos::open(setup, records),
        }
    }

    fn is_greeting(_: &Message) -> bool {
        false
    }
}

fn stage(size: usize) -> Stage {
    let mut stage = Stage::new(size, None);
    stage.drafts = Drafts::WhenTold;
    stage
}

fn is_phase_two(letter: &Letter<Message>) -> bool {
    matches!(letter.message, Message::Replication(_))
}

fn leads(stage: &Stage, member: usize) -> bool {
    stage.status(member).leader == Some(stage.setup(member).me)
}

/// Restarts a member and fires its timers, so that it sends a `Probe` to ask for support as leader.
fn time_out(stage: &mut Stage, member: usize) {
    stage.lose(|_| true);
    stage.restart(member);
    stage.now += 2 * MAX_TIMEOUT;
    stage.fire_timers(member);
}

/// Runs phase one between `member` and `acceptors`. No phase-two message is delivered.
fn elect(stage: &mut Stage, member: usize, acceptors: &[usize]) {
    acceptors.iter().for_each(|acceptor| stage.restart(*acceptor));
    time_out(stage, member);
    let members = [acceptors, &[member]].concat();
    stage.deliver(|letter| !is_phase_two(letter) && letter.is_between(&members));
}

/// Runs phase two among these members. Followers do not learn what is chosen.
fn replicate(stage: &mut Stage, members: &[usize]) {
    let is_chosen = |letter: &Letter<Message>| {
        matches!(letter.message, Message::Replication(replication::Message::Chosen(..)))
    };
    stage.deliver(|letter| is_phase_two(letter) && !is_chosen(letter) && letter.is_between(members));
    stage.lose(|_| true);
}

fn propose(stage: &mut Stage, leader: usize, members: &[usize]) {
    stage.draft(leader);
    replicate(stage, members);
}

/// Members 0 and 1 choose a block. Member 2 then becomes leader with a promise from member 1.
fn chosen_then_succeeded(stage: &mut Stage) {
    elect(stage, 0, &[1]);
    propose(stage, 0, &[0, 1]);
    assert_eq!(stage.decided(0).len(), 1);
    elect(stage, 2, &[1]);
    propose(stage, 2, &[1, 2]);
    assert!(!stage.decided(2).is_empty());
}

#[test]
fn a_stable_leader_skips_phase_one_and_pipelines() {
    let mut stage = stage(3);
    elect(&mut stage, 0, &[1, 2]);
    stage.deliver(|_| true);
    assert_eq!((0..10).filter(|_| stage.draft(0)).count() as u64, replication::IN_FLIGHT);
    assert!(stage.pool.iter().all(is_phase_two));
    stage.deliver(is_phase_two);
    assert!(stage.pool.is_empty() && (0..3).all(|member| stage.decided(member).len() == 4));
}

#[test]
fn a_member_with_an_empty_log_leads_and_recovers_the_same_blocks_without_a_new_one() {
    let mut stage = stage(3);
    elect(&mut stage, 0, &[1]);
    (0..3).for_each(|_| propose(&mut stage, 0, &[0, 1]));
    let chosen = ids(stage.decided(0));
    elect(&mut stage, 2, &[1]);
    replicate(&mut stage, &[1, 2]);
    assert_eq!((chosen.len(), ids(stage.decided(2))), (3, chosen));
}

#[test]
fn a_member_that_receives_nothing_does_not_preempt_the_leader() {
    let mut stage = stage(3);
    elect(&mut stage, 0, &[1]);
    for _ in 0..5 {
        stage.now += 2 * MAX_TIMEOUT;
        propose(&mut stage, 0, &[0, 1]);
        stage.fire_timers(2);
        assert!(stage.pool.iter().any(|letter| matches!(letter.message, Message::Probe(_))));
        stage.deliver(|letter| letter.to != 2);
        assert!(!stage.pool.iter().any(|letter| matches!(letter.message, Message::Support(_))));
    }
    assert!(leads(&stage, 0) && stage.decided(0).len() == 5);
}

#[test]
fn of_two_duelling_proposers_the_higher_ballot_wins() {
    let mut stage = stage(3);
    stage.now += 2 * MAX_TIMEOUT;
    [0, 2].into_iter().for_each(|member| stage.fire_timers(member));
    stage.deliver(|letter| matches!(letter.message, Message::Probe(_) | Message::Support(_)));
    assert_eq!(stage.pool.iter().filter(|it| matches!(it.message, Message::Prepare(..))).count(), 4);
    stage.deliver(|_| true);
    assert_eq!([0, 1, 2].map(|member| leads(&stage, member)), [false, false, true]);
}

#[test]
fn a_leader_that_stops_hands_over_without_a_timeout() {
    let mut stage = stage(3);
    elect(&mut stage, 0, &[1, 2]);
    propose(&mut stage, 0, &[0, 1]);
    stage.feed(0, Input::Leaving);
    stage.deliver(|letter| letter.to != 0);
    assert!(leads(&stage, 1) && stage.decided(2).len() == 1);
}

#[test]
fn malformed_messages_are_rejected() {
    let (stage, foreign) = (stage(3), Ballot { round: 1, leader: ValidatorIndex(2) });
    let huge = Ballot { round: u64::MAX, leader: ValidatorIndex(1) };
    let parent = replication::Point { height: 4, id: Default::default() };
    let (ballot, blocks) = (Ballot { round: 1, ..huge }, vec![crate::common::vectors::block(0)]);
    let of_another_chain =
        replication::Message::Accept(replication::Accept { ballot, parent, blocks, chosen: 0 });
    let Setup { instance, committee, .. } = stage.setup(0);
    for message in [
        Message::Prepare(foreign, 0),
        Message::Prepare(huge, 0),
        Message::Support(huge),
        of_another_chain.into(),
    ] {
        assert!(
            Paxos::verify(instance, committee, ValidatorIndex(1), message.clone()).is_err(),
            "{message:?}"
        );
    }
    assert!(Paxos::verify(instance, committee, ValidatorIndex(3), Message::Probe(0)).is_err());
}

#[test]
fn a_leader_that_ignores_reports_forks() {
    forks_only_under(PlantedFault::IgnoresReports, 3, chosen_then_succeeded);
}

#[test]
fn a_block_that_is_not_saved_forks() {
    forks_only_under(PlantedFault::Replication(PhaseTwo::BlockNotSaved), 3, chosen_then_succeeded);
}

#[test]
fn a_leader_with_too_few_promises_forks() {
    forks_only_under(PlantedFault::TooFewPromises, 3, chosen_then_succeeded);
}

#[test]
fn a_small_quorum_forks() {
    forks_only_under(PlantedFault::Replication(PhaseTwo::SmallQuorum), 3, |stage: &mut Stage| {
        elect(stage, 0, &[1]);
        propose(stage, 0, &[0]);
        elect(stage, 2, &[1]);
        propose(stage, 2, &[1, 2]);
    });
}

/// Member 0 proposes block A, but the proposal is delayed. Member 1 promises a higher ballot to member 2, which
/// proposes block B. Member 1 then restarts and receives A, which it must refuse. Member 3 accepts A and then B.
fn late_proposal(stage: &mut Stage) {
    elect(stage, 0, &[1, 3]);
    stage.draft(0);
    let late = stage.pool.clone();
    // Member 1 tells member 2 about member 0's ballot, so member 2 picks a higher ballot.
    time_out(stage, 2);
    stage.deliver(|letter| !is_phase_two(letter) && letter.is_between(&[1, 2, 4]));
    stage.draft(2);
    let current = std::mem::replace(&mut stage.pool, late);
    stage.restart(1);
    replicate(stage, &[0, 1, 3]);
    stage.pool = current;
    replicate(stage, &[2, 3, 4]);
    assert_eq!(stage.decided(2).len(), 1);
}

#[test]
fn a_broken_or_forgotten_promise_forks() {
    forks_only_under(PlantedFault::Replication(PhaseTwo::AcceptsBelowPromise), 5, late_proposal);
    forks_only_under(PlantedFault::Replication(PhaseTwo::PromiseNotSaved), 5, late_proposal);
}

/// Members 0 and 2 each accept a block of their own.
fn two_unchosen_blocks(stage: &mut Stage) {
    elect(stage, 0, &[1]);
    propose(stage, 0, &[0]);
    elect(stage, 2, &[1]);
    propose(stage, 2, &[2]);
}

#[test]
fn recovering_the_lowest_ballot_forks() {
    forks_only_under(PlantedFault::LowestBallotWins, 3, |stage: &mut Stage| {
        elect(stage, 0, &[1]);
        propose(stage, 0, &[0]);
        elect(stage, 2, &[1]);
        propose(stage, 2, &[1, 2]);
        elect(stage, 0, &[1]);
        replicate(stage, &[0, 1]);
        assert_eq!(stage.decided(0).len(), 1);
    });
}

#[test]
fn a_raised_ballot_that_is_not_saved_forks() {
    forks_only_under(PlantedFault::Replication(PhaseTwo::BallotNotSaved), 3, |stage: &mut Stage| {
        two_unchosen_blocks(stage);
        elect(stage, 0, &[1]);
        replicate(stage, &[0, 1]);
        assert_eq!(stage.decided(0).len(), 1);
        elect(stage, 2, &[0]);
        replicate(stage, &[0, 2]);
        assert_eq!(stage.decided(2).len(), 1);
    });
}

#[test]
fn recovering_the_child_of_another_block_breaks_the_chain() {
    for fault in [None, Some(PlantedFault::IgnoresParents)] {
        let mut stage = stage(3);
        stage.plant(fault);
        elect(&mut stage, 0, &[1]);
        (0..2).for_each(|_| propose(&mut stage, 0, &[0]));
        elect(&mut stage, 2, &[1]);
        propose(&mut stage, 2, &[2]);
        elect(&mut stage, 2, &[0]);
        let is_refused = stage.pool.iter().any(|letter| {
            let Setup { instance, committee, .. } = stage.setup(0);
            Paxos::verify(instance, committee, stage.setup(letter.from).me, letter.message.clone()).is_err()
        });
        assert_eq!(is_refused, fault.is_some());
    }
}

#[test]
fn a_promise_that_counts_before_its_last_page_forks() {
    forks_only_under(PlantedFault::FirstPageSuffices, 3, |stage: &mut Stage| {
        elect(stage, 0, &[1]);
        (0..70).for_each(|_| propose(stage, 0, &[0, 1]));
        elect(stage, 2, &[1]);
        replicate(stage, &[1, 2]);
        propose(stage, 2, &[1, 2]);
        assert!(stage.decided(2).len() > 64);
    });
}

#[test]
fn a_promise_past_a_truncated_log_forks() {
    forks_only_under(PlantedFault::ReportsPastTruncation, 5, |stage: &mut Stage| {
        elect(stage, 0, &[1, 2]);
        propose(stage, 0, &[0, 1, 2]);
        let header = stage.decided(0)[0].header.clone();
        stage.feed(2, Input::Stable(sealed(&header, 5, Scheme::StandIn)));
        stage.restart_from(2, &header);
        time_out(stage, 4);
        stage.deliver(|letter| {
            letter.is_between(&[2, 3, 4])
                && !matches!(letter.message, Message::Replication(replication::Message::Accept(_)))
        });
        assert!(leads(stage, 4) || stage.behind(4) == Some(header.height));
        propose(stage, 4, &[1, 3, 4]);
    });
}

#[test]
fn an_answer_to_an_earlier_ballot_forks() {
    forks_only_under(PlantedFault::Replication(PhaseTwo::OldAnswerCounts), 5, |stage: &mut Stage| {
        // Member 1 accepts block A from member 0, but the acknowledgement is delayed. Member 1 then replaces A with
        // member 4's block B. Member 0 leads again and receives the old acknowledgement, which it must not count.
        elect(stage, 0, &[2, 3]);
        stage.draft(0);
        stage.deliver(|letter| is_phase_two(letter) && letter.to == 1);
        let late: Vec<_> = stage.pool.iter().filter(|letter| letter.from == 1).cloned().collect();
        elect(stage, 4, &[2, 3]);
        propose(stage, 4, &[1, 4]);
        elect(stage, 0, &[2, 3]);
        stage.pool.extend(late);
        stage.deliver(|letter| is_phase_two(letter) && (letter.from == 1 || letter.is_between(&[0, 2])));
        elect(stage, 4, &[1, 3]);
        replicate(stage, &[1, 3, 4]);
        assert_eq!(stage.decided(4).len(), 1);
    });
}

/// This test needs a block that is not yet on disk. The `Stage` harness completes every write at once, so the test
/// clones the leader's engine and drives the clone directly.
#[test]
fn a_leader_that_counts_its_unwritten_copy_decides_too_early() {
    for fault in [None, Some(PlantedFault::Replication(PhaseTwo::CountsUnwritten))] {
        let mut stage = stage(1);
        stage.plant(fault);
        time_out(&mut stage, 0);
        let (turn, mut leader) = (stage.wanted(0).unwrap().clone(), stage.engine(0).clone());
        let outputs = leader
            .step(Tick(stage.now), Input::Payload(turn, Draft { time_ms: 0, payload: Payload::default() }));
        assert_eq!((outputs.persist.len(), outputs.decided.len()), (1, usize::from(fault.is_some())));
    }
}
