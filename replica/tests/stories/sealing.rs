//! Seals need a quorum, are recovered after message loss, and never certify a different result.

use crate::cluster::{Cluster, key, node, verifier_of};
use std::time::Duration;
use witan_replica::{Event, Message, NoCache, Source};
use witan_types::{
    FaultModel, GroupId, Hash, Height, Outcome, QuorumSignatures, Seal, SealShare, ValidatorIndex,
};

/// A result that no honest validator signs at this height.
fn another_result(cluster: &Cluster, height: Height) -> Outcome {
    let mut outcome =
        cluster.nodes[0].disk.read(|store| witan_ledger::Store::outcome(store, height)).unwrap();
    outcome.state_root = Hash([9; 32]);
    outcome
}

fn share(outcome: &Outcome, place: usize) -> SealShare {
    SealShare::sign(outcome.clone(), ValidatorIndex(place as u16), &key(place))
}

fn forged_seal(outcome: &Outcome) -> Seal {
    let signatures = (0..3).map(|place| (ValidatorIndex(place as u16), share(outcome, place).signature));
    Seal { outcome: outcome.clone(), signatures: QuorumSignatures::collect(signatures) }
}

#[test]
fn a_transaction_submitted_anywhere_is_executed_and_sealed_everywhere() {
    let mut cluster = Cluster::running(4, 2);
    for salt in 0..6 {
        let transaction = cluster.execute(salt as usize, salt);
        cluster.run(Duration::from_secs(3));
        for place in 0..6 {
            assert!(
                matches!(cluster.submit(place, &transaction), witan_replica::Admission::Final(_)),
                "{place}"
            );
        }
    }
    cluster.assert_sealed_alike(cluster.height(0));
}

#[test]
fn lost_shares_are_resent() {
    let mut cluster = Cluster::running(4, 0);
    cluster.loses = |_, _, message| matches!(message, Message::Shares { again: false, .. });
    cluster.execute(0, 1);
    assert_eq!(cluster.status(0).sealed, 1);
    cluster.run(Duration::from_secs(3));
    cluster.assert_sealed_alike(2);
}

#[test]
fn a_member_that_missed_every_share_receives_the_seal() {
    let mut cluster = Cluster::running(4, 0);
    cluster.loses = |_, to, message| to == 3 && matches!(message, Message::Shares { .. });
    cluster.execute(0, 1);
    assert_eq!((cluster.status(0).sealed, cluster.status(3).sealed), (2, 1));
    cluster.run(Duration::from_secs(3));
    cluster.assert_sealed_alike(2);
}

/// Node 1 is Byzantine: it votes but withholds its seal share. The others are one short of a quorum.
#[test]
fn a_member_partitioned_during_a_decision_rejoins_and_seals_the_block() {
    let mut cluster = Cluster::running(4, 0);
    cluster.loses = |from, _, message| {
        let tells = matches!(
            message,
            Message::Shares { .. } | Message::Seals(_) | Message::Blocks(_) | Message::Heartbeat(_)
        );
        from == 1 && tells
    };
    cluster.isolate(3);
    cluster.execute(0, 1);
    assert_eq!((cluster.height(0), cluster.status(0).sealed), (2, 1));
    cluster.connect_all();
    cluster.run(Duration::from_secs(10));
    assert_eq!((cluster.height(0), cluster.status(0).sealed), (2, 2));
    assert_eq!((cluster.height(3), cluster.status(3).sealed), (2, 2));
}

#[test]
fn repeated_shares_are_answered_with_one_seal_per_second() {
    let mut cluster = Cluster::running(4, 0);
    cluster.execute(0, 1);
    let outcome = cluster.status(0).outcome;
    let again = Message::Shares { again: true, shares: vec![share(&outcome, 3); 64] };
    for _ in 0..2 {
        cluster.nodes[0].sent.clear();
        (0..9).for_each(|_| cluster.tell(3, 0, &again));
        assert!(matches!(&cluster.nodes[0].sent[..], [Message::Seals(seals)] if seals.len() == 1));
        cluster.run(Duration::from_secs(1));
    }
}

#[test]
fn a_validator_that_signs_two_results_is_reported_once() {
    let mut cluster = Cluster::running(4, 0);
    cluster.loses = |_, _, message| matches!(message, Message::Shares { .. } | Message::Seals(_));
    cluster.execute(0, 1);
    let truth = cluster.status(0).outcome;
    let lie = another_result(&cluster, 2);
    for _ in 0..3 {
        cluster.tell(3, 0, &Message::Shares { again: false, shares: vec![share(&truth, 3), share(&lie, 3)] });
    }
    let accused = &cluster.nodes[0].accused;
    assert_eq!(accused.len(), 1);
    assert_eq!((accused[0].validator, accused[0].key), (ValidatorIndex(3), key(3).public()));
}

#[test]
fn one_byzantine_member_stops_neither_sealing_nor_the_node() {
    let mut cluster = Cluster::running(4, 0);
    cluster.loses = |from, _, message| from == 3 && matches!(message, Message::Shares { .. });
    let transaction = cluster.put(1);
    cluster.submit(0, &transaction);
    cluster.run(Duration::from_secs(1));
    let lie = another_result(&cluster, 2);
    (0..3)
        .for_each(|to| cluster.tell(3, to, &Message::Shares { again: false, shares: vec![share(&lie, 3)] }));
    cluster.execute(1, 2);
    assert_eq!(cluster.status(0).sealed, 3);
}

#[test]
#[should_panic(expected = "the quorum sealed Outcome")]
fn a_node_stops_if_its_result_differs_from_the_seal() {
    let mut cluster = Cluster::running(4, 0);
    cluster.loses = |_, _, message| matches!(message, Message::Shares { .. } | Message::Seals(_));
    cluster.execute(0, 1);
    let seal = forged_seal(&another_result(&cluster, 2));
    cluster.tell(1, 0, &Message::Seals(vec![seal]));
}

#[test]
#[should_panic(expected = "validators signed a different result")]
fn a_node_stops_as_soon_as_an_honest_validator_must_have_another_result() {
    let mut cluster = Cluster::running(4, 0);
    cluster.loses = |_, _, message| matches!(message, Message::Shares { .. } | Message::Seals(_));
    cluster.execute(0, 1);
    let lie = another_result(&cluster, 2);
    cluster.tell(1, 0, &Message::Shares { again: false, shares: vec![share(&lie, 1), share(&lie, 2)] });
}

/// Simulates a Byzantine peer that answers a request in one group with signatures from another.
#[test]
fn signatures_from_another_group_are_ignored() {
    let mut cluster = Cluster::running(4, 0);
    let root = GroupId::ROOT;
    let verifier = verifier_of(root, &cluster.genesis, FaultModel::Byzantine, [].into());
    let next = cluster.height(0) + 1;
    let theirs = Outcome { group: root, height: next, ..another_result(&cluster, next - 1) };
    let shares = vec![share(&theirs, 1), share(&theirs, 2)];
    let message = Message::Shares { again: false, shares };
    let judged = verifier.verify(&NoCache, node(3), &message.bytes()).unwrap();
    cluster.step(0, Event::Message(Source::Node(node(3)), judged));
    cluster.execute(0, 1);
    cluster.run(Duration::from_secs(1));
    cluster.assert_sealed_alike(next);
}

/// A large group in which all members collect. It has sealed block 1.
fn collecting() -> Cluster {
    let mut cluster = Cluster::running(16, 0);
    for (place, peer) in
        (0..16).flat_map(|place| (0..16).map(move |peer| (place, peer))).filter(|(a, b)| a != b)
    {
        cluster.step(place, Event::PeerCollects(node(peer)));
    }
    assert_eq!(cluster.status(0).sealed, 1);
    cluster
}

#[test]
fn members_broadcast_their_shares_if_the_collector_withholds_the_seal() {
    let mut cluster = collecting();
    cluster.loses = |from, _, message| from == 2 && matches!(message, Message::Seals(_));
    let sealers = |cluster: &Cluster| (0..16).filter(|place| cluster.status(*place).sealed == 2).count();
    cluster.submit(0, &cluster.put(1));
    cluster.run(Duration::from_millis(400));
    assert_eq!(sealers(&cluster), 1, "only the collector, node 2, got the shares");
    cluster.run(Duration::from_millis(200));
    assert_eq!(sealers(&cluster), 16);
}

#[test]
fn a_collector_does_not_wait_for_the_seal_of_an_earlier_block() {
    let mut cluster = collecting();
    cluster.loses =
        |_, _, message| matches!(message, Message::Shares { shares, .. } if shares[0].outcome.height == 2);
    for salt in 1..=2 {
        cluster.submit(0, &cluster.put(salt));
        cluster.run(Duration::from_millis(100));
    }
    let mut sent = cluster.nodes.iter().flat_map(|node| &node.sent);
    assert!(sent.any(|message| matches!(message, Message::Seals(seals) if seals[0].outcome.height == 3)));
    assert!((0..16).all(|place| cluster.status(place).sealed == 1));
    cluster.loses = |_, _, _| false;
    cluster.run(Duration::from_millis(500));
    cluster.assert_sealed_alike(3);
}
