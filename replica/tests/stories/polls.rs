//! Polls for strict reads, with the members' answers under the test's control.

use crate::cluster::{GROUP, node};
use crate::hosts::Hosts;
use std::time::Duration;
use witan_replica::host::{NoCut, Subject};
use witan_replica::message::GroupMark;
use witan_replica::{Event, Message, PlantedFault, Source};
use witan_types::{Action, EngineKind, Hash};

const ALL: &[usize] = &[0, 1, 2, 3, 4];

/// A network with some blocks, which holds back the answers to polls.
fn network(mutant: Option<PlantedFault>) -> Hosts {
    let mut hosts = Hosts::upgraded(&[0, 1, 2, 3], 6);
    hosts.stop(ALL);
    hosts.mutant = mutant;
    hosts.start(ALL);
    hosts.put();
    hosts.loses = |_, message| matches!(message, Message::Marks { .. });
    hosts
}

/// Starts a read at a node. Returns its ID, and the answers that were held back.
fn read(hosts: &mut Hosts, at: usize) -> (u64, Vec<(usize, Message)>) {
    let mut id = 0;
    hosts.with_host(at, |host, now| id = host.read(now, Subject::Keys(["key".into()].into())));
    hosts.lost.clear();
    hosts.pass(Duration::ZERO);
    (id, std::mem::take(&mut hosts.lost))
}

/// Delivers answers to node 0, after a change to each sender's mark.
fn deliver(hosts: &mut Hosts, answers: Vec<(usize, Message)>, change: impl Fn(usize, &mut GroupMark)) {
    let loses = std::mem::replace(&mut hosts.loses, |_, _| false);
    for (from, mut answer) in answers {
        let Message::Marks { marks, .. } = &mut answer else { panic!("{answer:?}") };
        marks.iter_mut().for_each(|mark| change(from, mark));
        let verified = hosts.verify(from, 0, GROUP, &answer.bytes()).unwrap();
        hosts.step(0, GROUP, Event::Message(Source::Node(node(from)), verified));
    }
    hosts.loses = loses;
    hosts.pass(Duration::ZERO);
}

fn is_served(hosts: &Hosts, at: usize, id: u64) -> bool {
    hosts.machines[at].reads.get(&id).is_some_and(Result::is_ok)
}

fn is_served_after(mutant: Option<PlantedFault>, change: impl Fn(usize, &mut GroupMark)) -> bool {
    let mut hosts = network(mutant);
    let (id, answers) = read(&mut hosts, 0);
    assert!(answers.len() == 3 && !is_served(&hosts, 0, id));
    deliver(&mut hosts, answers, change);
    is_served(&hosts, 0, id)
}

#[test]
fn one_inflated_mark_stalls_no_read_but_two_do() {
    let inflate = |liars: usize| move |from, it: &mut GroupMark| it.mark += u64::from(from <= liars);
    assert!(is_served_after(None, inflate(1)));
    assert!(!is_served_after(None, inflate(2)));
    assert!(!is_served_after(Some(PlantedFault::PollWaitsForHighest), inflate(1)));
}

#[test]
fn the_marks_of_lagging_members_count() {
    let lag = |from, it: &mut GroupMark| it.mark -= u64::from(from <= 2);
    assert!(is_served_after(None, lag));
    assert!(!is_served_after(Some(PlantedFault::PollNeedsEqualMarks), lag));
}

#[test]
fn the_marks_of_another_epoch_do_not_count() {
    let other_epoch = |_, it: &mut GroupMark| it.epoch = Hash::default();
    assert!(!is_served_after(None, other_epoch));
    assert!(is_served_after(Some(PlantedFault::PollIgnoresEpoch), other_epoch));
}

#[test]
fn a_member_counts_once() {
    let mut hosts = network(None);
    let (id, answers) = read(&mut hosts, 0);
    deliver(&mut hosts, vec![answers[0].clone(); 3], |_, _| ());
    assert!(!is_served(&hosts, 0, id));
}

#[test]
fn answers_from_before_a_read_do_not_serve_it() {
    for mutant in [None, Some(PlantedFault::PollIgnoresNonce), Some(PlantedFault::ReadsJoinPolls)] {
        let mut hosts = network(mutant);
        let (_, early) = read(&mut hosts, 0);
        hosts.pass(Duration::from_millis(20));
        let (id, _) = read(&mut hosts, 0);
        deliver(&mut hosts, early, |_, _| ());
        assert_eq!(is_served(&hosts, 0, id), mutant.is_some(), "{mutant:?}");
    }
}

#[test]
fn a_poll_ends_with_its_epoch() {
    for mutant in [None, Some(PlantedFault::PollOutlivesEpoch)] {
        let mut hosts = network(mutant);
        let (epoch, (id, answers)) = (hosts.status(0, GROUP).tip.epoch, read(&mut hosts, 0));
        hosts.settles_for = Duration::from_millis(500);
        hosts.approve(Action::SetEngine { group: GROUP, engine: EngineKind::Pbft });
        assert!(hosts.status(0, GROUP).tip.epoch > epoch);
        deliver(&mut hosts, answers, |_, it| it.mark = 0);
        assert_eq!(is_served(&hosts, 0, id), mutant.is_some(), "{mutant:?}");
    }
}

#[test]
fn every_engine_serves_members_and_followers_without_a_block() {
    let mut hosts = network(None);
    hosts.loses = |_, _| false;
    for engine in EngineKind::ALL.into_iter().cycle().skip(1).take(EngineKind::ALL.len()) {
        hosts.approve(Action::SetEngine { group: GROUP, engine });
        hosts.put();
        let height = hosts.status(0, GROUP).tip.height;
        // Without gossip, the follower learns of an idle block by the next heartbeat.
        hosts.pass(Duration::from_secs(2));
        for at in ALL {
            let (id, _) = read(&mut hosts, *at);
            let cut = hosts.machines[*at].reads.get(&id).cloned().and_then(Result::ok);
            assert_eq!(cut.map(|it| it.points()[&GROUP].height), Some(height), "{engine} at {at}");
        }
        assert_eq!(hosts.status(0, GROUP).tip.height, height);
    }
}

#[test]
fn a_read_fails_without_a_quorum_of_answers() {
    let mut hosts = network(None);
    let (unanswered, _) = read(&mut hosts, 0);
    hosts.settle();
    hosts.stop(&[2, 3]);
    let (unasked, polled) = read(&mut hosts, 0);
    let reads = &hosts.machines[0].reads;
    assert_eq!([&reads[&unanswered], &reads[&unasked]], [&Err(NoCut::NoQuorum); 2]);
    assert_eq!(polled, []);
}

#[test]
fn an_old_release_is_not_polled() {
    let mut hosts = Hosts::running(&[0, 1, 2, 3]);
    hosts.stop(&[3]);
    hosts.old = Some(3);
    hosts.start(&[3]);
    hosts.loses = |_, message| matches!(message, Message::Marks { .. });
    let (id, answers) = read(&mut hosts, 0);
    assert_eq!(answers.iter().map(|(from, _)| *from).collect::<Vec<_>>(), [1, 2]);
    deliver(&mut hosts, answers, |_, _| ());
    assert!(is_served(&hosts, 0, id));
}

#[test]
fn a_follower_limits_its_unanswered_polls_and_its_reads_wait_for_room() {
    let mut hosts = network(None);
    let mut polls = 0;
    for _ in 0..40 {
        read(&mut hosts, 4);
        hosts.pass(Duration::from_millis(10));
        polls = hosts.machines[4].host.as_ref().unwrap().requests().count();
    }
    assert_eq!((polls, hosts.machines[4].reads.len()), (4 * 16, 0));
}

#[test]
fn a_failed_request_counts_as_an_answer_without_a_mark() {
    let mut hosts = network(None);
    hosts.loses = |_, message| matches!(message, Message::Poll { .. });
    let (id, _) = read(&mut hosts, 4);
    hosts.pass(Duration::from_millis(300));
    assert_eq!(hosts.machines[4].reads.get(&id), Some(&Err(NoCut::NoQuorum)));
}

#[test]
fn a_scan_polls_again_as_soon_as_its_epoch_has_ended() {
    let mut hosts = network(None);
    let mut id = 0;
    hosts.with_host(0, |host, now| id = host.read(now, Subject::Range { start: "k".into(), end: None }));
    hosts.pass(Duration::ZERO);
    hosts.loses = |_, _| false;
    hosts.settles_for = Duration::from_millis(500);
    hosts.approve(Action::SetEngine { group: GROUP, engine: EngineKind::Pbft });
    assert!(is_served(&hosts, 0, id));
}
