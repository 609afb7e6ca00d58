//! A member without consensus records checks the sealed chain for its own signature before it votes.

use crate::cluster::{Cluster, credentials, key, without_log};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use witan_consensus::{engine::Engine as _, hotstuff::HotStuff};
use witan_ledger::Store as _;
use witan_replica::attack::{Custom, open_custom};
use witan_replica::message::Heartbeat;
use witan_replica::{Credentials, Group as _, Message, Replica};
use witan_types::ValidatorIndex;

const A_WHILE: Duration = Duration::from_secs(5);

fn has_voted(cluster: &Cluster, place: usize) -> bool {
    cluster.nodes[place]
        .sent
        .iter()
        .any(|message| matches!(message, Message::Engine(_) | Message::Shares { .. }))
}

/// A group with a few blocks, and a member whose share is in the first seal at every other member.
fn with_a_signer() -> (Cluster, usize) {
    let mut cluster = Cluster::running(4, 0);
    (1..=3).for_each(|salt| drop(cluster.execute(0, salt)));
    let in_seal_at = |signer: usize, at: usize| {
        let seal = cluster.nodes[at].disk.read(|store| store.seal(1)).unwrap();
        seal.signatures.signers.contains(ValidatorIndex(signer as u16))
    };
    let signer = (0..4).find(|signer| (0..4).all(|at| in_seal_at(*signer, at))).unwrap();
    (cluster, signer)
}

#[test]
fn a_key_restored_without_records_finds_its_signature_and_never_votes() {
    let (mut cluster, signer) = with_a_signer();
    cluster.wipe(signer);
    cluster.restart(signer);
    cluster.run(A_WHILE);
    let other = (signer + 1) % 4;
    cluster.execute(other, 4);
    cluster.run(A_WHILE);
    assert_eq!(cluster.nodes[signer].signed_before, Some(1));
    assert!(!has_voted(&cluster, signer));
    assert_eq!(cluster.status(other).connected_validators.len(), 3);
    cluster.assert_sealed_alike(cluster.height(other));
}

#[test]
fn seals_in_its_own_ledger_are_evidence_without_any_peer() {
    let (mut cluster, signer) = with_a_signer();
    let ledger = cluster.nodes[signer].disk.clone();
    cluster.wipe(signer);
    cluster.nodes[signer].disk = ledger;
    cluster.open(signer).unwrap();
    assert!(cluster.nodes[signer].signed_before.is_some());
    assert!(!has_voted(&cluster, signer));
}

fn heartbeat(cluster: &Cluster, sealed: u64) -> Message {
    let wall_ms = cluster.now().wall_ms;
    Message::Heartbeat(Heartbeat { wall_ms, executed: sealed, sealed, votes: true, reaches_quorum: true })
}

#[test]
fn one_member_that_hides_the_chain_does_not_make_it_vote() {
    let (mut cluster, signer) = with_a_signer();
    cluster.wipe(signer);
    cluster.open(signer).unwrap();
    for _ in 0..3 {
        cluster.tell((signer + 1) % 4, signer, &heartbeat(&cluster, 0));
    }
    cluster.run(A_WHILE);
    assert!(!has_voted(&cluster, signer));
}

#[test]
fn one_member_that_exaggerates_does_not_keep_a_new_group_from_starting() {
    let mut cluster = Cluster::of(4, 0);
    (0..4).for_each(|place| cluster.wipe(place));
    for place in 0..3 {
        cluster.open(place).unwrap();
        cluster.tell(3, place, &heartbeat(&cluster, u64::MAX));
        (0..place).for_each(|other| cluster.connect(place, other));
    }
    cluster.run(A_WHILE);
    assert!((0..3).all(|place| cluster.status(place).sealed > 0));
}

#[test]
fn a_member_that_starts_late_for_the_first_time_catches_up_and_votes() {
    let mut cluster = Cluster::of(4, 0);
    cluster.wipe(3);
    cluster.connect_all();
    for salt in 1..=3 {
        cluster.execute(0, salt);
        cluster.run(A_WHILE);
    }
    cluster.restart(3);
    cluster.crash(2);
    let before = cluster.status(0).sealed;
    cluster.execute(0, 4);
    cluster.run(4 * A_WHILE);
    assert_eq!(cluster.nodes[3].signed_before, None);
    assert!(before > 0 && cluster.status(0).sealed > before, "three of four seal with its share");
}

#[test]
fn an_engine_that_starts_after_screening_is_still_the_custom_one() {
    static STARTS: AtomicUsize = AtomicUsize::new(0);
    let start = |setup, records| {
        STARTS.fetch_add(1, Ordering::Relaxed);
        HotStuff::open(setup, records)
    };
    let mut cluster = Cluster::of(4, 0);
    cluster.wipe(3);
    let open = without_log(&cluster.genesis, 3, cluster.nodes[3].disk.clone());
    let credentials = Credentials { screens: true, ..credentials(&cluster.genesis, Some(key(3))) };
    let (replica, _, effects) = open_custom(open, Custom::new(credentials, start), cluster.now()).unwrap();
    cluster.nodes[3].replica = Some(replica);
    cluster.obey(3, effects);
    assert_eq!(STARTS.load(Ordering::Relaxed), 0);
    cluster.connect_all();
    cluster.run(A_WHILE);
    assert_eq!(STARTS.load(Ordering::Relaxed), 1);
}

#[test]
fn no_share_leaves_before_the_first_record_is_durable() {
    let mut cluster = Cluster::of(4, 0);
    cluster.wipe(3);
    cluster.nodes[3].log_stalls = true;
    cluster.open(3).unwrap();
    cluster.connect_all();
    cluster.execute(0, 1);
    cluster.run(A_WHILE);
    assert!(cluster.height(3) > 0);
    assert!(!cluster.nodes[3].sent.iter().any(|message| matches!(message, Message::Shares { .. })));

    cluster.crash(3);
    cluster.nodes[3].log_stalls = false;
    cluster.restart(3);
    cluster.run(A_WHILE);
    assert_eq!(cluster.nodes[3].signed_before, None);
    assert!(cluster.status(3).consensus.is_some());
}

#[test]
#[expect(deprecated, reason = "released API")]
fn the_first_epoch_constructors_screen_only_if_asked_and_store_no_head() {
    let (cluster, signer) = with_a_signer();
    let now = cluster.now();
    let open = || {
        let mut open = without_log(&cluster.genesis, signer, cluster.nodes[signer].disk.clone());
        open.identity.validator = Some((ValidatorIndex(signer as u16), key(signer)));
        open
    };
    for opened in
        [witan_replica::open_group(open(), now), witan_replica::attack::open_slow_leader(open(), now)]
    {
        assert!(opened.unwrap().0.status(now).consensus.is_some());
    }
    for opened in [Replica::open(open(), now), Replica::open_from(open(), now, HotStuff::open)] {
        assert!(opened.unwrap().0.status(now).consensus.is_some());
    }
    for effects in [
        witan_replica::open_group_screened(open(), now).unwrap().2,
        Replica::<HotStuff, _>::open_screened(open(), now).unwrap().2,
    ] {
        assert!(effects.signed_before.is_some() && effects.head.is_none());
    }
}
