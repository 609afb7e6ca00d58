//! Cuts for reads without locks. Each scenario also runs with the mutant that it must tell apart.

use crate::fixtures::network::Network;
use crate::fixtures::{get, put};
use crate::ledger::Executed;
use crate::reads::{Cut, Draft, Expired, Obstacle, ShardState, Shards};
use crate::two_phase::PlantedFault;
use crate::{Entry, Value};
use witan_types::action::LEASES_PROTOCOL;
use witan_types::{Action, GroupId, Key, Op};

/// A network, and one key of each shard.
fn start(mutant: Option<PlantedFault>) -> (Network, [String; 3]) {
    let mut network = Network::start();
    network.enact(Action::Upgrade { protocol: LEASES_PROTOCOL });
    network.until_settled();
    network.restart(mutant);
    let keys = [1, 2, 3].map(|id| network.key(id, "k"));
    (network, keys)
}

pub(crate) fn shards(network: &Network) -> Shards<'_> {
    (1..=3).map(|id| (GroupId(id), ShardState::of(network.ledger(id)))).collect()
}

pub(crate) fn draft(network: &Network, key: &str) -> Draft {
    Draft::of_keys(&[key.into()].into(), &shards(network)).unwrap()
}

pub(crate) fn conflicts(draft: &mut Draft, executed: &Executed) -> bool {
    draft.observe(&executed.commit, &executed.footprint)
}

pub(crate) fn finish(network: &mut Network, draft: Draft) -> Cut {
    (1..=3).for_each(|id| network.flush(id));
    assert!(draft.is_complete(&shards(network)));
    draft.finish(network.now_ms)
}

fn add(key: &str, delta: i128) -> Op {
    Op::Add { key: key.into(), delta }
}

#[track_caller]
pub(crate) fn holds_except_under(mutant: PlantedFault, holds: impl Fn(Option<PlantedFault>) -> bool) {
    assert_eq!((holds(None), holds(Some(mutant))), (true, false));
}

#[test]
fn a_committed_part_is_read_with_the_version_that_its_participant_gives_it() {
    holds_except_under(PlantedFault::ReadsCompleteNothing, |mutant| {
        let (mut network, [a, b, _]) = start(mutant);
        network.run(2, vec![add(&b, 1)]);
        network.run(1, vec![add(&a, -5), add(&b, 5)]);
        network.receive(2);
        network.receive(1);
        (1..=3).for_each(|id| network.flush(id));
        let (mut draft, stored) = (draft(&network, &b), network.entry(&b));
        assert_eq!(draft.is_complete(&shards(&network)), mutant.is_some());
        conflicts(&mut draft, &network.receive(2));
        let cut = finish(&mut network, draft);
        let (read, applied) =
            (cut.read(&b.as_str().into(), stored).unwrap(), cut.applied_in(&b.as_str().into()));
        assert_eq!(applied.map(|it| it.height), mutant.is_none().then(|| network.ledger(2).tip().height));
        assert_eq!(network.entry(&b).unwrap().value, Value::Counter(6));
        read == network.entry(&b)
    });
}

#[test]
fn an_aborted_part_is_not_read() {
    let (mut network, [a, b, c]) = start(None);
    network.run(3, vec![put(&c, "not a counter")]);
    network.run(1, vec![put(&a, "x"), put(&b, "x"), add(&c, 1)]);
    [2, 3, 1].into_iter().for_each(|id| drop(network.receive(id)));
    let mut draft = draft(&network, &b);
    assert!(draft.is_contended() && !conflicts(&mut draft, &network.receive(2)));
    assert_eq!(finish(&mut network, draft).read(&b.as_str().into(), None), Ok(None));
}

#[test]
fn a_cut_waits_for_its_blocks_to_be_stored() {
    let (mut network, [a, ..]) = start(None);
    while network.ledger(1).flushed_height() == Some(network.ledger(1).tip().height) {
        network.run(1, vec![put(&a, "x")]);
    }
    let draft = draft(&network, &a);
    assert!(!draft.is_complete(&shards(&network)));
    finish(&mut network, draft);
}

#[test]
fn only_a_write_to_a_listed_key_is_a_conflict() {
    holds_except_under(PlantedFault::ReadsIgnoreWrites, |mutant| {
        let (mut network, [a, ..]) = start(mutant);
        let (mut draft, other) = (draft(&network, &a), network.key(1, "other"));
        let [unrelated, write] = [vec![put(&other, "x"), get(&a)], vec![put(&a, "x")]].map(|ops| {
            let tx = network.signed(ops);
            conflicts(&mut draft, &network.block(1, vec![tx]))
        });
        !unrelated && write
    });
}

#[test]
fn a_prepared_write_is_a_conflict_and_a_prepared_read_is_not() {
    holds_except_under(PlantedFault::ReadsIgnorePrepares, |mutant| {
        let [read, write] = [false, true].map(|writes| {
            let (mut network, [a, b, _]) = start(mutant);
            network.run(1, vec![put(&a, "x"), if writes { put(&b, "x") } else { get(&b) }]);
            conflicts(&mut draft(&network, &b), &network.receive(2))
        });
        !read && write
    });
}

#[test]
fn the_commit_of_a_prepared_write_is_a_conflict_at_its_coordinator() {
    holds_except_under(PlantedFault::ReadsIgnoreCoordinators, |mutant| {
        let (mut network, [a, b, _]) = start(mutant);
        network.run(1, vec![put(&a, "x"), put(&b, "x")]);
        network.receive(2);
        let mut draft = draft(&network, &b);
        draft.groups().contains(&GroupId(1)) && conflicts(&mut draft, &network.receive(1))
    });
}

#[test]
fn a_sum_that_was_never_stored_gets_no_current_version() {
    holds_except_under(PlantedFault::ReadsIgnoreReordering, |mutant| {
        let (mut network, [a, b, c]) = start(mutant);
        network.run(1, vec![put(&a, "x"), add(&c, 1)]);
        network.run(2, vec![put(&b, "x"), add(&c, 10)]);
        network.receive(3);
        network.receive(1);
        let mut draft = draft(&network, &c);
        network.cut.insert((1, 3));
        network.receive(2);
        conflicts(&mut draft, &network.receive(3));
        network.cut.clear();
        conflicts(&mut draft, &network.receive(3));
        let (is_reordered, stored) = (draft.is_reordered(), network.entry(&c).unwrap());
        let Entry { value, version, .. } =
            finish(&mut network, draft).read(&c.as_str().into(), None).unwrap().unwrap();
        assert_eq!((value, stored.value), (Value::Counter(1), Value::Counter(11)));
        is_reordered && version != stored.version
    });
}

#[test]
fn a_frozen_slot_is_not_read_at_its_source() {
    holds_except_under(PlantedFault::ReadsFrozenSlots, |mutant| {
        let (mut network, [a, ..]) = start(mutant);
        network.run(1, vec![put(&a, "x")]);
        network.move_all(1, 2);
        network.until(|it| it.sender(1).is_some_and(|sender| sender.frozen_at().is_some()));
        let mut shards = shards(&network);
        assert_eq!(Draft::of_range(&"k".into(), None, &shards).err(), Some(Obstacle::Unserved));
        shards.remove(&GroupId(2));
        Draft::of_keys(&[a.as_str().into()].into(), &shards).err() == Some(Obstacle::Unserved)
    });
}

#[test]
fn a_move_blocks_only_the_ranges_that_may_have_its_slots() {
    let (mut network, [moving, _, resting]) = start(None);
    let obstacle = |network: &Network, tag: &str| {
        let [start, end] = ["/", "0"].map(|last| Key::from(format!("{{{tag}}}{last}").as_str()));
        Draft::of_range(&start, Some(&end), &shards(network)).err()
    };
    network.move_all(1, 2);
    network.until(|it| it.sender(1).is_some_and(|sender| sender.frozen_at().is_some()));
    assert_eq!([&moving, &resting].map(|tag| obstacle(&network, tag)), [Some(Obstacle::Unserved), None]);
    // The target accepts, and the slots have two owners until the source hears of it.
    network.receive(2);
    assert!([1, 2].iter().all(|id| network.ledger(*id).state().ownership().owns(&moving.as_str().into())));
    assert_eq!([&moving, &resting].map(|tag| obstacle(&network, tag)), [Some(Obstacle::Unserved), None]);
}

#[test]
fn a_freeze_after_the_cut_is_a_conflict() {
    holds_except_under(PlantedFault::ReadsFrozenSlots, |mutant| {
        let (mut network, [a, ..]) = start(mutant);
        network.move_all(1, 2);
        for _ in 0..100 {
            [0, 2].into_iter().for_each(|id| drop(network.receive(id)));
            let is_conflict = conflicts(&mut draft(&network, &a), &network.receive(1));
            if network.sender(1).is_some_and(|sender| sender.frozen_at().is_some()) {
                return is_conflict;
            }
        }
        panic!("the slots never froze");
    });
}

#[test]
fn a_ttl_that_has_ended_by_the_readers_clock_needs_a_block() {
    holds_except_under(PlantedFault::ReadsIgnoreExpiry, |mutant| {
        let (mut network, [a, ..]) = start(mutant);
        let key = Key::from(a.as_str());
        network.run(1, vec![Op::PutExpiring { key: key.clone(), value: vec![1], ttl_ms: 100 }]);
        let [before, after] = [99, 1].map(|elapsed_ms| {
            network.now_ms += elapsed_ms;
            let draft = draft(&network, &a);
            finish(&mut network, draft).read(&key, network.entry(&a))
        });
        assert_eq!(before, Ok(network.entry(&a)));
        after == Err(Expired)
    });
}

#[test]
fn a_range_is_not_read_while_a_participant_is_ahead_of_its_coordinator() {
    holds_except_under(PlantedFault::ScansIgnoreCausality, |mutant| {
        let ((behind, _), (mut network, [a, b, _])) = (start(mutant), start(mutant));
        network.run(1, vec![add(&a, -1), add(&b, 1)]);
        network.until_settled();
        let mut shards = shards(&network);
        shards.insert(GroupId(1), ShardState::of(behind.ledger(1)));
        Draft::of_range(&"k".into(), None, &shards).err() == Some(Obstacle::Lagging)
    });
}

#[test]
fn a_prepared_write_needs_its_coordinators_ledger() {
    let (mut network, [a, b, _]) = start(None);
    network.run(1, vec![put(&a, "x"), put(&b, "x")]);
    network.receive(2);
    let mut shards = shards(&network);
    shards.remove(&GroupId(1));
    assert_eq!(Draft::of_keys(&[b.as_str().into()].into(), &shards).err(), Some(Obstacle::NotHosted));
}

#[test]
fn a_range_in_one_slot_needs_every_shard_with_slots() {
    let (network, [tag, ..]) = start(None);
    let [first, end] = ["/", "0"].map(|last| Key::from(format!("{{{tag}}}{last}").as_str()));
    let mut hosted = shards(&network);
    hosted.remove(&GroupId(3));
    assert_eq!(Draft::of_range(&first, Some(&end), &hosted).err(), Some(Obstacle::Unserved));
}
