//! Each checker passes while its invariant holds and detects a violation.

use super::*;
use crate::scenario::{GROUP, Scenario};
use std::sync::Arc;
use witan_ledger::{
    BlockCommit, Directory, Entry, Ledger, MemoryStore, Receipt, TransactionOutcome, Value, Version,
};
use witan_types::{Epoch, Genesis, GroupId, Hash, QuorumSignatures, Seal, SealShare, TxId, ValidatorIndex};

/// The genesis commit with the given height and receipts.
fn commit(height: u64, receipts: &[u8]) -> BlockCommit {
    let (_, commit) = Ledger::open(MemoryStore::default(), &Scenario::of(1, 4).genesis(), GROUP).unwrap();
    let mut commit = Arc::unwrap_or_clone(commit.unwrap());
    let mut block = (*commit.block).clone();
    (block.header.height, commit.outcome.height) = (height, height);
    commit.outcome.block_id = block.id();
    commit.block = Arc::new(block);
    let receipt = |id: &u8| Receipt {
        id: TxId(Hash([*id; 32])),
        expires_at_ms: 0,
        index: 0,
        outcome: TransactionOutcome::Applied { reads: Vec::new() },
        participants: Vec::new(),
    };
    commit.receipts = receipts.iter().map(receipt).collect();
    commit
}

fn promise(verdict: CheckResult) -> Option<Promise> {
    verdict.err().map(|broken| broken.promise)
}

#[test]
fn two_results_at_one_height_break_agreement() {
    let mut agreement = Agreement::default();
    let outcome = commit(3, &[]).outcome;
    assert_eq!(agreement.executed(0, &outcome), Ok(()));
    assert_eq!(agreement.executed(1, &outcome), Ok(()));
    let other = witan_types::Outcome { state_root: Hash([1; 32]), ..outcome };
    assert_eq!(promise(agreement.executed(1, &other)), Some(Promise::Agreement));
}

#[test]
fn a_gap_or_a_repetition_breaks_order() {
    let mut order = Order::starts(0, Some(4), 2);
    assert_eq!((order.executes(5), order.executes(6), order.seals(3)), (Ok(()), Ok(()), Ok(())));
    assert_eq!(promise(order.executes(8)), Some(Promise::Order), "a gap");
    assert_eq!(promise(order.seals(3)), Some(Promise::Order), "a repetition");
}

#[test]
fn a_lost_or_doubled_acknowledged_transaction_breaks_durability() {
    let mut durability = Durability::default();
    assert_eq!(durability.acknowledge(&commit(1, &[7])), Ok(()));
    let mut store = MemoryStore::default();
    assert_eq!(promise(durability.at_end(0, &store)), Some(Promise::Durability), "lost");
    store.apply(&commit(1, &[7]));
    assert_eq!(durability.at_end(0, &store), Ok(()));
    store.apply(&commit(2, &[7]));
    assert_eq!(promise(durability.at_end(0, &store)), Some(Promise::Durability), "twice");
    assert_eq!(promise(durability.acknowledge(&commit(2, &[7]))), Some(Promise::Durability), "told twice");
}

#[test]
fn created_balance_violates_conservation() {
    let conservation = Conservation::new(&Scenario::of(1, 4).genesis());
    let mut store = MemoryStore::default();
    let mut genesis = commit(0, &[]);
    store.apply(&genesis);
    assert_eq!(conservation.on_disks(0, &[&store]), Ok(()));
    let (_, entry) = genesis.changes.first_mut().unwrap();
    entry.as_mut().unwrap().value = Value::Balance(1_001);
    store.apply(&genesis);
    assert_eq!(promise(conservation.on_disks(0, &[&store])), Some(Promise::Conservation));
}

#[test]
fn balances_are_conserved_over_all_groups_of_a_node_together() {
    let genesis = Scenario::of(1, 4).sharded(2).genesis();
    let conservation = Conservation::new(&genesis);
    let stores: Vec<MemoryStore> = genesis.user_groups().map(|group| at_genesis(&genesis, group)).collect();
    let [one, other] = &stores[..] else { panic!("two groups") };
    assert_eq!(conservation.on_disks(0, &[one, other]), Ok(()));
    assert_eq!(promise(conservation.on_disks(0, &[one])), Some(Promise::Conservation), "one is not all");
    let empty = MemoryStore::default();
    assert_eq!(conservation.on_disks(0, &[one, &empty]), Ok(()), "a group that does not hold genesis yet");
}

fn at_genesis(genesis: &Genesis, group: GroupId) -> MemoryStore {
    let (_, commit) = Ledger::open(MemoryStore::default(), genesis, group).unwrap();
    let mut store = MemoryStore::default();
    store.apply(&commit.unwrap());
    store
}

#[test]
fn a_seal_without_a_quorum_or_on_another_result_is_not_valid() {
    let scenario = Scenario::of(1, 4);
    let seals = Seals::new(&scenario.genesis(), GROUP, scenario.scheme);
    let mut agreement = Agreement::default();
    let outcome = commit(1, &[]).outcome;
    assert_eq!(agreement.executed(0, &outcome), Ok(()));
    let seal = |outcome: &witan_types::Outcome, signers: u16| {
        let share = |place: u16| {
            let key = scenario.validator_key(usize::from(place));
            SealShare::sign(outcome.clone(), ValidatorIndex(place), &key)
        };
        let shares = (0..signers).map(share).map(|share| (share.validator, share.signature));
        Seal { outcome: outcome.clone(), signatures: QuorumSignatures::collect(shares) }
    };
    assert_eq!(seals.sealed(0, &seal(&outcome, 3), &agreement), Ok(()));
    assert_eq!(promise(seals.sealed(0, &seal(&outcome, 2), &agreement)), Some(Promise::ValidSeals));
    let other = witan_types::Outcome { state_root: Hash([1; 32]), ..outcome };
    assert_eq!(promise(seals.sealed(0, &seal(&other, 3), &agreement)), Some(Promise::ValidSeals));
}

#[test]
fn a_signature_needs_the_closing_block_a_seat_and_the_records_of_its_epoch() {
    let scenario = Scenario::of(1, 4);
    let (mut epochs, directory) = (EpochChecker::default(), Directory::first(&scenario.genesis()));
    assert_eq!(epochs.ordered(&directory.record(GROUP).unwrap().terms), Ok(()));
    let node = |at| (at, scenario.node_id(at));
    assert_eq!(epochs.signs(node(0), Epoch(1), 0), Ok(()));
    assert_eq!(promise(epochs.signs(node(4), Epoch(1), 0)), Some(Promise::Epochs), "not a member");
    assert_eq!(promise(epochs.signs(node(1), Epoch(2), 9)), Some(Promise::Epochs), "no closing block");
    epochs.loses_records(0);
    assert_eq!(promise(epochs.signs(node(0), Epoch(1), 0)), Some(Promise::Epochs), "lost records");
}

#[test]
fn a_stalled_node_violates_liveness() {
    let mut liveness = Liveness::healed(0, 10, 1_000, 0..2);
    let id = TxId(Hash([1; 32]));
    liveness.submitted(id);
    let at = |height| NodeProgress { executed: height, flushed: height, sealed: height };
    assert!(!liveness.is_reached(&[at(15), at(15)]), "the new transaction is missing");
    (0..2).for_each(|node| liveness.committed(node, &id));
    assert!(!liveness.is_reached(&[at(15), at(10)]), "one node stands still");
    assert!(liveness.is_reached(&[at(15), at(15)]));
    assert_eq!(liveness.check_deadline(19_000_000, &[at(10), at(10)]), Ok(()));
    assert_eq!(promise(liveness.check_deadline(20_000_000, &[at(10), at(10)])), Some(Promise::Liveness));
}

#[test]
fn a_transaction_that_waits_behind_a_flood_breaks_fairness() {
    let (mut fairness, [served, starved]) = (Fairness::default(), [1, 2].map(|id| TxId(Hash([id; 32]))));
    fairness.flooded(100);
    fairness.submitted(served, 0);
    fairness.submitted(starved, 1_000_000);
    assert_eq!(fairness.committed(1, 1, &[served]), Ok(()));
    assert_eq!(fairness.check_deadline(2_500_000), Ok(()));
    assert_eq!(promise(fairness.check_deadline(3_500_000)), Some(Promise::Fairness));
}

#[test]
fn blocks_that_carry_a_flood_again_and_again_break_fairness() {
    let mut fairness = Fairness::default();
    fairness.flooded(100);
    for height in [1, 1, 1, 2] {
        assert_eq!(fairness.committed(height, 100, &[]), Ok(()), "each height counts once");
    }
    assert_eq!(promise(fairness.committed(3, 100, &[])), Some(Promise::Fairness));
}

/// A block that sets one balance.
fn balance_write(height: u64, version: Version, balance: u128) -> BlockCommit {
    let mut commit = commit(height, &[]);
    commit.changes.truncate(1);
    commit.changes[0].1 = Some(Entry { value: Value::Balance(balance), version });
    commit
}

#[test]
fn a_version_must_exceed_those_of_dropped_blocks() {
    let mut versions = Versions::default();
    let write = |generation, height| balance_write(height, Version::new(generation, height, 0), 1);
    assert_eq!(versions.executed(&write(0, 3)).and(versions.executed(&write(0, 9))), Ok(()));
    versions.recover(GROUP, 5);
    assert_eq!(versions.executed(&write(0, 3)), Ok(()), "a move copies a version that survived");
    assert_eq!(promise(versions.executed(&write(0, 6))), Some(Promise::Ownership), "it falls");
    assert_eq!(promise(versions.executed(&write(0, 9))), Some(Promise::Ownership), "it repeats");
    assert_eq!(versions.executed(&write(1, 6)), Ok(()));
}

#[test]
fn nodes_must_agree_on_both_branches_of_a_recovered_chain() {
    let (mut agreement, old) = (Agreement::default(), commit(3, &[]).outcome);
    let altered =
        |it: &witan_types::Outcome| witan_types::Outcome { state_root: Hash([1; 32]), ..it.clone() };
    let new = witan_types::Outcome { epoch: Epoch(9), ..old.clone() };
    assert_eq!(agreement.executed(0, &old), Ok(()));
    agreement.recover(Epoch(9), 2);
    assert_eq!(agreement.executed(0, &new), Ok(()));
    assert_eq!(promise(agreement.executed(1, &altered(&new))), Some(Promise::Agreement));
    assert_eq!(promise(agreement.executed_dropped(1, &altered(&old))), Some(Promise::Agreement));
}

#[test]
fn a_write_without_a_surviving_transaction_breaks_atomicity() {
    let (mut timeline, genesis) = (timeline::Timeline::default(), Scenario::of(1, 4).genesis());
    let check =
        |it: &timeline::Timeline| promise(it.check_atomicity(&genesis, &it.replay(&genesis).unwrap().0));
    timeline.executed(&Arc::new(commit(0, &[])));
    timeline.executed(&Arc::new(balance_write(1, Version::new(0, 1, 0), 1_001)));
    assert_eq!(check(&timeline), Some(Promise::Serializability));
    timeline.drop_from(GROUP, 1);
    assert_eq!(check(&timeline), None);
}
