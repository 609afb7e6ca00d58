//! Admission while disks are nearly full.

use crate::cluster::{Cluster, GROUP, client, genesis, node, put};
use crate::hosts::Hosts;
use std::time::Duration;
use witan_ledger::{first_owner, slot_of};
use witan_replica::event::LowSpace;
use witan_replica::{Admission, Event, Message, Origin, Source, Ticket};
use witan_types::action::{MOVES_PROTOCOL, SlotAssignment};
use witan_types::genesis::GenesisGroup;
use witan_types::{
    Account, Action, Change, ChangeKind, Check, EngineKind, GroupId, Key, Op, SecretKey, Transaction,
};

fn low(is_local: bool, groups: &[GroupId]) -> Event {
    Event::LowSpace(LowSpace { is_local, groups: groups.iter().copied().collect() })
}

fn submit(cluster: &mut Cluster, checks: Vec<Check>, ops: Vec<Op>) -> Admission {
    cluster.submit(0, &Transaction { checks, ops, ..cluster.put(9).transaction }.sign(&client()))
}

#[test]
fn only_new_writes_are_refused_and_they_leave_no_trace() {
    let mut cluster = Cluster::running(4, 0);
    let (executed, pending, refused) = (cluster.execute(0, 1), cluster.put(2), cluster.put(3));
    cluster.submit(0, &pending);
    cluster.step(0, low(true, &[]));
    assert!(matches!(cluster.submit(0, &executed), Admission::Final(_)));
    assert_eq!(cluster.submit(0, &pending), Admission::Pending);
    assert_eq!(cluster.submit(0, &refused), Admission::LowSpace);
    cluster.run(Duration::from_secs(5));
    cluster.step(0, low(false, &[]));
    assert_eq!(cluster.submit(0, &refused), Admission::Pending);
    cluster.step(0, low(true, &[]));
    cluster.run(Duration::from_secs(300));
    assert!(matches!(cluster.submit(0, &executed), Admission::Final(_)), "also after its expiry");
}

#[test]
fn a_delete_passes_if_its_key_exists_and_it_carries_nothing_else() {
    let mut cluster = Cluster::running(4, 0);
    cluster.execute(0, 1);
    cluster.step(0, low(true, &[GROUP]));
    let (delete, get) = (|key: &str| Op::Delete { key: key.into() }, |key: &str| Op::Get { key: key.into() });
    let check = |bytes| vec![Check::Value { key: "key".into(), value: vec![0; bytes] }];
    let guard = Check::Version { key: "lost lock".into(), version: 1 };
    assert_eq!(submit(&mut cluster, vec![guard], vec![delete("lost lock")]), Admission::Pending);
    for (checks, ops) in [
        (vec![], vec![delete("absent")]),
        (vec![], vec![get("key")]),
        (vec![], vec![delete("key"), get("other")]),
        (vec![], vec![delete("key"), Op::Add { key: "other".into(), delta: 1 }]),
        (check(4_097), vec![delete("key")]),
    ] {
        assert_eq!(submit(&mut cluster, checks, ops.clone()), Admission::LowSpace, "{ops:?}");
    }
    assert_eq!(
        submit(&mut cluster, check(4_096), vec![get("key"), delete("key"), delete("absent")]),
        Admission::Pending
    );
}

#[test]
fn a_group_that_is_low_takes_writes_only_from_its_members() {
    for (source, groups, admitted) in [
        (Source::Gossip(node(1)), &[GROUP][..], 0),
        (Source::Request(node(4), Ticket(1)), &[GROUP], 0),
        (Source::Request(node(4), Ticket(1)), &[], 1),
        (Source::Node(node(1)), &[GROUP], 1),
    ] {
        let mut cluster = Cluster::running(4, 1);
        cluster.step(0, low(true, groups));
        let message = Message::Transactions(vec![cluster.put(1).into()]);
        cluster.step(0, Event::Message(source, cluster.judged(1, &message)));
        assert_eq!(cluster.status(0).mempool_count, admitted, "{source:?} {groups:?}");
    }
}

#[test]
fn a_coordinator_refuses_writes_to_a_participant_that_is_low() {
    let mut genesis = genesis(4);
    genesis.groups.push(GenesisGroup::of_all(GroupId(2), EngineKind::HotStuff));
    let [here, there] = [GROUP, GroupId(2)].map(|group| {
        (1..=u8::MAX)
            .map(|byte| Key(vec![b'k', byte]))
            .find(|key| first_owner(&genesis, slot_of(key)) == group)
            .unwrap()
    });
    let mut cluster = Cluster::of_genesis(genesis, 0);
    cluster.step(0, low(false, &[GroupId(2)]));
    let add = |key: &Key| Op::Add { key: key.clone(), delta: 1 };
    assert_eq!(submit(&mut cluster, vec![], vec![add(&here), add(&there)]), Admission::LowSpace);
    assert_eq!(submit(&mut cluster, vec![], vec![add(&here)]), Admission::Pending);
    let deletes = [here, there].map(|key| Op::Delete { key });
    assert_eq!(submit(&mut cluster, vec![], deletes.into()), Admission::Pending);
}

#[test]
fn an_approval_passes_unless_it_is_a_strangers_or_moves_slots_to_a_shard_that_is_low() {
    let (mut hosts, stranger) =
        (Hosts::upgraded(&[0, 1, 2, 3], MOVES_PROTOCOL), SecretKey::from_seed([231; 32]));
    for (salt, (space, signer, to, admitted)) in (0..).zip([
        (low(false, &[]), &stranger, 2, 1),
        (low(true, &[]), &stranger, 2, 0),
        (low(false, &[GROUP]), &stranger, 2, 0),
        (low(true, &[GROUP]), &client(), 2, 1),
        (low(false, &[GROUP]), &client(), 1, 0),
    ]) {
        hosts.step(0, GroupId::ROOT, space);
        let ranges = vec![SlotAssignment { first: 0, last: 0, to: GroupId(to) }];
        let change = Change { version: 9, kind: ChangeKind::Action(Action::MoveSlots { ranges }) };
        let blank = put(&hosts.genesis, salt, hosts.now().wall_ms + 30_000).transaction;
        let tx = Transaction { signer: Account(signer.public()), ops: vec![Op::Approve { change }], ..blank };
        let (list, before) =
            (vec![(Origin::Local, tx.sign(signer).into())], hosts.status(0, GroupId::ROOT).mempool_count);
        hosts.with_host(0, |host, now| drop(host.submit(now, GroupId::ROOT, list)));
        assert_eq!(hosts.status(0, GroupId::ROOT).mempool_count - before, admitted, "case {salt}");
    }
}
