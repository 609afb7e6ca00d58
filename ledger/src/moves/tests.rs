//! Moves among ledgers alone. Blocks are made one at a time and envelopes are carried by hand, so no seal is signed.

use super::*;
use crate::fixtures::network::{Network, append, items};
use crate::fixtures::{get, put};
use crate::records::Record;
use crate::slots::{SLOTS, slot_of};
use crate::tree::SlotState;
use crate::value::Value;
use crate::{Stopped, fixtures};
use witan_types::{Action, GroupId, Hash, Key, Op, SlotAssignment};

#[test]
fn a_move_carries_entries_and_concurrent_changes_and_empties_the_source() {
    let mut network = Network::start();
    let keys: Vec<String> = (0..40).map(|number| network.key(1, &format!("k{number}-"))).collect();
    let large = "v".repeat(60_000);
    keys.iter().for_each(|key| drop(network.run(1, vec![put(key, &large)])));
    let untouched = network.entry(&keys[5]).unwrap();
    network.move_all(1, 2);
    network.until(|it| it.sender(1).is_some_and(|sender| sender.sent > 0));
    assert!(network.sender(1).unwrap().cursor.is_some(), "the copy takes several blocks");
    let (new, last) = (network.key(1, "a"), network.key(1, "z"));
    network.run(1, vec![put(&keys[0], "changed"), Op::Delete { key: keys[1].as_str().into() }]);
    network.run(1, vec![append(&new), append(&last)]);
    network.until_settled();

    assert_eq!(network.stage(1), MoveStage::Done);
    assert_eq!(network.user_keys(1), 0);
    assert_eq!(network.entry(&keys[0]).unwrap().value, Value::Bytes(b"changed".to_vec()));
    assert_eq!((network.entry(&keys[1]), items(&network, &new), items(&network, &last)), (None, 1, 1));
    assert_eq!(network.entry(&keys[5]), Some(untouched.clone()));
    network.run(2, vec![put(&keys[5], "later")]);
    assert!(network.entry(&keys[5]).unwrap().version > untouched.version);
    assert!((1..=3).all(|id| network.ledger(id).slots() == network.ledger(0).directory().slots()));
}

#[test]
fn a_block_copies_or_deletes_a_bounded_number_of_keys() {
    let mut network = Network::start();
    for batch in 0..12 {
        let ops = (0..100).map(|number| put(&network.key(1, &format!("k{batch}-{number}-")), "v")).collect();
        network.run(1, ops);
    }
    network.move_all(1, 2);
    network.until(|it| it.user_keys(2) > 0);
    assert_eq!(network.user_keys(2), 512);
    network.until(|it| it.user_keys(1) < 1_200);
    assert_eq!(network.user_keys(1), 1_200 - 512);
    network.until_settled();
    assert_eq!((network.user_keys(1), network.user_keys(2)), (0, 1_200));
}

#[test]
fn only_the_serving_shard_proves_a_key_at_each_height() {
    let mut network = Network::start();
    let key = Key::from(network.key(1, "k").as_str());
    network.run(1, vec![Op::Put { key: key.clone(), value: vec![1] }]);
    let written_at = network.ledger(1).tip().height;
    network.move_all(1, 2);
    network.until_settled();
    let hash = network.ledger(2).entry(&key).unwrap().hash();
    let states = |id: u32| {
        let (ledger, proofs) = (network.ledger(id), network.ledger(id).proofs());
        let mut states = Vec::new();
        for height in if id == 1 { written_at } else { 0 }..=ledger.tip().height {
            let (proof, root) =
                (proofs.prove(height, &key).unwrap(), ledger.outcome(height).unwrap().state_root);
            let state = proof.marker.map(|marker| marker.state);
            let (present, absent) = (proof.verify(&root, &key, Some(hash)), proof.verify(&root, &key, None));
            assert_eq!(present || absent, state.is_some());
            if state == Some(SlotState::Serving) {
                assert!(present && proofs.tenure().unwrap().holds(slot_of(&key), height));
            }
            states.push(state);
        }
        states.dedup();
        states
    };
    assert_eq!(states(1), [Some(SlotState::Serving), Some(SlotState::Frozen), None]);
    assert_eq!(states(2), [None, Some(SlotState::Frozen), Some(SlotState::Serving)]);
}

#[test]
fn a_transaction_from_before_or_during_two_moves_does_not_run_again() {
    let mut network = Network::start();
    let key = network.key(1, "list");
    let before = network.run(1, vec![append(&key)]);
    network.move_all(1, 2);
    network.until(|it| it.sender(1).is_some());
    network.lifetime_ms = 50_000;
    let during = network.run(1, vec![append(&key)]);
    for owner in [2, 3] {
        network.until_settled();
        network.block(owner, vec![before.clone(), during.clone()]);
        assert_eq!(items(&network, &key), 2);
        if owner == 2 {
            assert!(during.transaction.expires_at_ms > network.now_ms);
            network.move_all(2, 3);
        }
    }
}

#[test]
fn a_target_whose_clock_is_behind_waits_for_the_horizon() {
    let mut network = Network::start();
    let key = network.key(1, "list");
    network.lifetime_ms = 30_000;
    let before = network.run(1, vec![append(&key)]);
    network.move_all(1, 2);
    network.slow = Some(2);
    network.until(|it| it.ledger(2).transfers().any(|it| matches!(it.role, Role::Verified { .. })));
    assert!(network.ledger(2).tip().time_ms < before.transaction.expires_at_ms);
    assert_eq!(network.block(2, vec![before.clone()]).deferred, [(before.id(), Stopped::Elsewhere)]);
    network.slow = None;
    network.until_settled();
    assert_eq!((network.stage(1), items(&network, &key)), (MoveStage::Done, 1));
}

#[test]
fn a_coordinator_with_a_stale_map_applies_every_part_once() {
    let mut network = Network::start();
    let (own, moved, stays) = (network.key(3, "a"), network.key(1, "b"), network.key(1, "c"));
    let slot = slot_of(&moved.as_str().into());
    network.enact(Action::MoveSlots {
        ranges: vec![SlotAssignment { first: slot, last: slot, to: GroupId(2) }],
    });
    network.cut.insert((0, 3));
    network.until_settled();
    let tx = network.run(3, vec![append(&own), append(&moved), append(&stays), get(&moved)]);
    network.until(|it| it.ledger(3).coordinator_record(&tx.id()).unwrap().attempt > 2);
    assert_eq!(items(&network, &stays), 0);
    network.cut.clear();
    network.until_settled();
    assert_eq!([&own, &moved, &stays].map(|key| items(&network, key)), [1, 1, 1]);
    let receipt = network.ledger(3).find_transaction(&tx.id()).unwrap().1;
    assert_eq!(
        receipt.outcome.reads()[0].entry.as_ref().unwrap().value,
        network.entry(&moved).unwrap().value
    );
}

#[test]
fn a_participant_that_gains_a_slot_before_the_decision_does_not_apply_its_part_again() {
    let mut network = Network::start();
    let keys = [network.key(3, "a"), network.key(1, "b"), network.key(2, "c")];
    let tx = network.run(3, keys.iter().map(|key| append(key)).collect());
    network.until(|it| it.ledger(2).participant_record(&tx.id()).is_some());
    network.cut.insert((3, 2));
    network.move_all(1, 2);
    network.until(|it| it.stage(1) == MoveStage::Done);
    network.cut.clear();
    network.until_settled();
    assert_eq!(keys.map(|key| items(&network, &key)), [1, 1, 1]);
}

#[test]
fn a_frozen_source_asks_for_no_blocks_when_a_waiting_transaction_ends() {
    let mut network = Network::start();
    let (first, moved, other) = (network.key(1, "a"), network.key(1, "b"), network.key(3, "c"));
    let (slot, blocker) = (slot_of(&moved.as_str().into()), network.key(2, "d"));
    let blocker = network.run(2, vec![append(&blocker), append(&other)]);
    network.until(|it| it.ledger(3).participant_record(&blocker.id()).is_some());
    network.cut.insert((2, 3));
    network.lifetime_ms = 20_000;
    let tx = network.run(1, vec![append(&first), append(&moved), append(&other)]);
    network.enact(Action::MoveSlots {
        ranges: vec![SlotAssignment { first: slot, last: slot, to: GroupId(2) }],
    });
    network.until(|it| it.sender(1).is_some_and(|sender| sender.frozen_at().is_some()));
    assert!(network.ledger(1).coordinator_record(&tx.id()).is_some());
    network.cut.insert((2, 1));
    network.until(|it| it.ledger(1).coordinator_record(&tx.id()).is_none());
    assert_eq!(network.ledger(1).next_due_ms(), None);
}

#[test]
fn a_drain_that_cannot_finish_gives_the_slots_back_for_a_while() {
    let mut network = Network::start();
    let (locked, free, other) = (network.key(1, "a"), network.key(1, "b"), network.key(3, "c"));
    let tx = network.run(3, vec![append(&other), append(&locked)]);
    network.until(|it| it.ledger(1).participant_record(&tx.id()).is_some());
    network.cut.insert((3, 1));
    network.move_all(1, 2);
    network.until(|it| it.sender(1).is_some_and(|sender| matches!(sender.phase, Phase::Draining { .. })));
    let late = network.signed(vec![append(&free)]);
    assert_eq!(network.block(1, vec![late.clone()]).deferred, [(late.id(), Stopped::Moving)]);
    network.until(|it| it.sender(1).unwrap().failed_drains == 1);
    network.run(1, vec![append(&free)]);
    network.cut.clear();
    network.until_settled();
    assert_eq!((network.stage(1), items(&network, &locked), items(&network, &free)), (MoveStage::Done, 1, 1));
}

#[test]
fn from_protocol_7_slots_that_every_slow_block_writes_still_move() {
    const BLOCK_MS: u64 = 20_000;
    for (protocol, finishes) in [(6, false), (7, true)] {
        let mut network = Network::funded_under(1, |genesis| {
            genesis.parameters = witan_types::genesis::Parameters::for_block_time(BLOCK_MS);
        });
        network.now_ms = witan_types::generation::start_ms(200_000_000);
        network.enact(Action::Upgrade { protocol });
        network.until_settled();
        let key = network.key(1, "a");
        network.move_all(1, 2);
        network.until(|it| it.sender(1).is_some());
        for _ in 0..100 {
            network.now_ms += BLOCK_MS;
            let tx = network.signed(vec![put(&key, "busy")]);
            network.blocks_at_once((1, vec![tx]), 2);
            if network.sender(1).unwrap().frozen_at().is_some() {
                break;
            }
        }
        assert_eq!(network.sender(1).unwrap().frozen_at().is_some(), finishes, "version {protocol}");
    }
}

#[test]
fn a_silent_target_never_gets_the_slots_frozen_and_a_full_backlog_abandons_the_move() {
    let mut network = Network::start();
    network.move_all(1, 2);
    network.until(|it| it.stage(1) == MoveStage::Copying);
    network.cut.insert((1, 2));
    network.until(|it| it.sender(1).is_some_and(|sender| sender.is_target_silent));
    let tag = network.key(1, "tag");
    let ops: Vec<Op> =
        (0..witan_types::transaction::MAX_OPS).map(|it| put(&format!("{{{tag}}}{it}"), "")).collect();
    while network.ledger(1).pausing_moves().is_empty() {
        network.run_unchecked(1, ops.clone());
    }
    assert!(matches!(network.sender(1).unwrap().phase, Phase::Serving { .. }));
    network.until(|it| it.sender(1).is_none());
    network.cut.clear();
    network.until_settled();
    assert_eq!(
        (network.stage(1), network.user_keys(1), network.user_keys(2)),
        (MoveStage::Cancelled, ops.len(), 0)
    );
}

#[test]
fn a_cancellation_at_any_moment_leaves_exactly_one_copy() {
    let mut stages = Vec::new();
    for rounds in 0.. {
        let mut network = Network::start();
        network.lifetime_ms = 300;
        let key = network.key(1, "list");
        network.run(1, vec![append(&key)]);
        network.move_all(1, 2);
        (0..rounds).for_each(|_| network.round());
        if network.ledger(0).directory().check_moves(&Action::CancelMove { id: 1 }).is_err() {
            break;
        }
        network.enact(Action::CancelMove { id: 1 });
        network.until_settled();
        let owner = if network.stage(1) == MoveStage::Done { 2 } else { 1 };
        network.run(owner, vec![append(&key)]);
        assert_eq!((items(&network, &key), network.user_keys(3 - owner)), (2, 0));
        stages.push(network.stage(1));
    }
    stages.dedup();
    assert_eq!(stages, [MoveStage::Cancelled, MoveStage::Done]);
}

#[test]
fn a_target_refuses_a_wrong_digest_and_invalid_entries_and_the_source_serves_again() {
    let tamperings: [fn(&mut MoveMessage); 4] = [
        |message| {
            if let MoveMessage::Handover { digest, .. } = message {
                *digest = Hash::ZERO;
            }
        },
        |message| {
            if let MoveMessage::Chunk(_, chunk) = message {
                chunk.entries.clear();
            }
        },
        |message| {
            if let MoveMessage::Chunk(_, chunk) = message {
                chunk.entries.push((Record::OwnEpoch.key(), None));
            }
        },
        |message| {
            if let MoveMessage::Chunk(_, chunk) = message {
                let is_other = |key: &Key| slot_of(key) == SLOTS - 1;
                chunk.entries.push((
                    (0..).map(|it| Key::from(format!("{it}").as_str())).find(is_other).unwrap(),
                    None,
                ));
            }
        },
    ];
    for tamper in tamperings {
        let mut network = Network::start();
        let key = network.key(1, "list");
        network.run(1, vec![append(&key)]);
        network.tamper = tamper;
        network.move_all(1, 2);
        network.until_settled();
        network.run(1, vec![append(&key)]);
        assert_eq!(
            (network.stage(1), items(&network, &key), network.user_keys(2)),
            (MoveStage::Cancelled, 2, 0)
        );
    }
}

#[test]
fn the_root_group_refuses_invalid_plans() {
    let mut network = Network::start();
    network.move_all(1, 2);
    let range = |first, last, to| SlotAssignment { first, last, to: GroupId(to) };
    for (ranges, why) in [
        (vec![], "already have"),
        (vec![range(4000, 4095, 3)], "already have"),
        (vec![range(9, 8, 3)], "not a range"),
        (vec![range(0, SLOTS, 3)], "not a range"),
        (vec![range(4000, 4001, 1), range(4001, 4002, 2)], "without overlap"),
        (vec![range(4000, 4001, 0)], "no shard 0"),
        (vec![range(4000, 4001, 4)], "no shard 4"),
        (vec![range(0, 0, 3)], "in move 1"),
    ] {
        let error = network.ledger(0).directory().check_moves(&Action::MoveSlots { ranges }).unwrap_err();
        assert!(error.contains(why), "{error}");
    }
    let old = crate::Directory::first(&fixtures::genesis());
    assert!(old.check_moves(&Action::MoveSlots { ranges: vec![] }).unwrap_err().contains("epoch change"));
    assert!(network.ledger(0).entry(&Record::Move(2).key()).is_none());
}
