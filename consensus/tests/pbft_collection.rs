//! PBFT with vote collection: members send their votes to the leader, which broadcasts the certificates.

use crate::common::pbft::{Stage, block};
use crate::common::{BASE_TIMEOUT, base};
use witan_consensus::engine::Input;
use witan_consensus::pbft::{Kind, Message, Point, PrePrepare, Timer, Vote, leader_of};
use witan_types::ValidatorIndex;

const SIZE: usize = 16;
const MISLED: usize = 15;

/// Returns a group that uses vote collection, and the index of its leader, whose first proposals are in flight.
fn collecting() -> (Stage, usize) {
    let mut stage = Stage::new(SIZE, None);
    for member in 0..SIZE {
        let others = (0..16).map(ValidatorIndex).filter(|it| it.at() != member);
        stage.feed(member, Input::Collectors(others.collect()));
    }
    (stage, leader_of(0, base().height + 1, SIZE).at())
}

fn accusers(stage: &Stage, leader: usize) -> usize {
    (0..SIZE).filter(|it| stage.accused(*it).iter().any(|evidence| evidence.validator.at() == leader)).count()
}

/// The leader equivocates: it proposes a chain of two blocks to `MISLED`, and decides a conflicting chain of `lag`
/// blocks with the other members.
fn misled(lag: u64) -> (Stage, usize) {
    let (mut stage, leader) = collecting();
    let (setup, mut parent) = (stage.setup(leader).clone(), base());
    for _ in 0..2 {
        let rival = block(&setup, leader, &parent, parent.time_ms + 7);
        parent = rival.header.clone();
        stage.inject(
            leader,
            MISLED,
            Message::PrePrepare(PrePrepare::sign(&setup.instance, &setup.key, 0, rival)),
        );
    }
    let last = base().height + lag;
    stage.deliver(|letter| {
        letter.to != MISLED
            && letter.from != MISLED
            && !matches!(&letter.message, Message::PrePrepare(it) if it.prepare.block.height > last)
    });
    assert_eq!((stage.status(1).decided, accusers(&stage, leader)), (last, 0));
    (stage, leader)
}

#[test]
fn a_leader_with_two_proposals_is_exposed_once_without_a_fallback() {
    for lag in [1, 20] {
        let (mut stage, leader) = misled(lag);
        // The leader sends `MISLED` the certificate of the latest decided block, and nothing else.
        let is_proof = |message: &Message| matches!(message, Message::Final(_));
        let proof = stage.pool.iter().rfind(|it| it.to == MISLED && is_proof(&it.message)).unwrap().clone();
        stage.lose(|_| true);
        stage.inject(leader, MISLED, proof.message);
        for _ in 0..4 {
            stage.now += BASE_TIMEOUT;
            stage.feed(MISLED, Input::Timeout(Timer::Fetch));
            stage.deliver(|letter| letter.is_fetch());
        }
        assert_eq!(stage.status(MISLED).decided, base().height + lag);

        let is_rival = |message: &Message| matches!(message, Message::Rival(_));
        assert_eq!(stage.pool.iter().filter(|it| is_rival(&it.message)).count(), SIZE - 1);
        stage.deliver(|letter| is_rival(&letter.message));
        assert_eq!(accusers(&stage, leader), SIZE - 1, "{lag} blocks behind");
    }
}

#[test]
fn a_late_fallback_still_exposes_the_leader() {
    let (mut stage, leader) = misled(20);
    stage.lose(|_| true);
    stage.resend(MISLED);
    stage.deliver(|letter| letter.from == MISLED && matches!(letter.message, Message::Prepare(_)));
    assert_eq!(accusers(&stage, leader), SIZE - 1);
}

#[test]
fn an_honest_leader_is_not_accused_of_equivocation() {
    let (mut stage, leader) = collecting();
    let height = base().height + 1;
    stage.deliver(|letter| match &letter.message {
        Message::PrePrepare(it) => it.prepare.block.height == height,
        message => !matches!(message, Message::Rival(_)),
    });
    assert_eq!(stage.status(MISLED).decided, height);
    assert!(!stage.pool.iter().any(|letter| matches!(letter.message, Message::Rival(_))));

    let prepare = |author: usize, block| {
        let setup = stage.setup(author);
        Message::Rival(Vote::sign(&setup.instance, &setup.key, Kind::Prepare, 0, block))
    };
    let decided = Point { height, id: stage.decided(1)[0].id() };
    let (forged, repeated) =
        (prepare(MISLED, Point { id: base().id(), ..decided }), prepare(leader, decided));
    assert!(stage.verify(MISLED, 1, forged).is_err());
    stage.inject(MISLED, 1, repeated);
    assert_eq!(accusers(&stage, leader), 0);
}
