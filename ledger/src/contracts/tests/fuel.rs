//! The fuel of a block: what execution defers, and what a leader selects.

use super::*;
use crate::Stopped;
use crate::cost::{Budget, EntrySizes};
use crate::mempool::{Limits, Mempool, Origin, Wanted};
use witan_types::{IdentifiedTransaction, Scheme, SecretKey, Transaction};

fn heavy(contract: Account) -> Op {
    Op::Call { contract, method: "read".into(), input: vec![], fuel: MAX_FUEL, deposit: 0, withdraw: 0 }
}

fn by_another(tx: SignedTransaction) -> SignedTransaction {
    by(2, tx)
}

fn by(signer: u8, tx: SignedTransaction) -> SignedTransaction {
    let key = SecretKey::from_seed([signer; 32]).under(Scheme::StandIn);
    Transaction { signer: Account(key.public()), ..tx.transaction }.sign(&key)
}

#[test]
fn a_block_defers_the_calls_beyond_its_fuel_and_runs_everything_else() {
    let (mut network, [a, ..]) = start(None);
    let ops = [heavy(a), heavy(a), heavy(a), put(&network.key(1, "k"), "v"), call(a, "read")];
    let list = ops.map(|op| network.signed(vec![op]));
    let executed = network.block(1, list.to_vec());
    assert_eq!((executed.deferred, executed.commit.receipts.len()), (vec![(list[2].id(), Stopped::Full)], 4));
}

#[test]
fn a_block_pays_once_for_each_module_whatever_the_cache_holds() {
    let (mut network, _) = start(None);
    let [a, same, b, c] = [0, 0, 1, 2].map(|filler| network.deploy(1, padded(100_000, filler)));
    for _ in ["warm", "cold"] {
        let list = [a, a, same, b, c, b].map(|it| network.signed(vec![call(it, "read")]));
        assert_eq!(network.block(1, list.to_vec()).deferred, [(list[4].id(), Stopped::Full)]);
        network.restart(None);
    }
    let failure = network.outcome_of([a, same, b, c].map(|it| call(it, "read")).into()).failed_call();
    assert_eq!(failure, Some(CallFailure { op: 3, cause: CallCause::TooMuchCode, code: 0 }));
}

#[test]
fn one_signer_gets_only_half_of_the_fuel_for_prepares() {
    let (mut network, _) = start(None);
    let [a, b, c] = [0, 1, 2].map(|filler| network.deploy(2, padded(50_000, filler)));
    let [first, second, third] = [heavy(a), call(b, "read"), call(c, "read")].map(|op| {
        let key = network.key(1, &format!("{}-", network.now_ms));
        network.now_ms += 1;
        network.signed(vec![put(&key, "v"), op])
    });
    let list = [first, second, by_another(third)];
    network.block(1, list.to_vec());
    network.receive(2);
    assert_eq!([a, b, c].map(|it| network.ledger(2).is_locked(&descriptor_key(&it))), [true, false, true]);
    assert!(list.iter().all(|tx| network.finish(tx).reason().is_none()));
}

#[test]
fn a_leader_fills_blocks_by_fuel_and_a_flood_delays_no_put_or_small_call() {
    let (mut network, [a, ..]) = start(None);
    let (mut sizes, mut mempool) = (EntrySizes::default(), Mempool::new(Limits::default()));
    let mut list: Vec<_> = (0..10).map(|_| network.signed(vec![heavy(a)])).collect();
    list.extend(
        [put(&network.key(1, "k"), "v"), call(a, "read")].map(|op| by_another(network.signed(vec![op]))),
    );
    for known in list.iter().cloned().map(IdentifiedTransaction::from) {
        let cost = sizes.estimate(network.ledger(1), &known).unwrap();
        mempool.admit(known, Origin::Local, cost).unwrap();
    }
    let wanted = Wanted { exclude: &|_| false, expensive: true };
    let taken = mempool.select(&mut Budget::new(network.ledger(1), &mut sizes), &wanted);
    list.retain(|tx| taken.iter().any(|it| it.id() == tx.id()));
    assert_eq!(
        list.iter().map(|tx| tx.transaction.signer == network.signer()).collect::<Vec<_>>(),
        [true, true, false, false]
    );
    assert!(network.block(1, list).deferred.is_empty());
}

#[test]
fn a_transaction_above_a_blocks_fuel_goes_last_beside_small_calls() {
    let (mut network, [a, ..]) = start(None);
    let large = [0, 1].map(|filler| call(network.deploy(1, padded(MAX_CODE_BYTES, filler)), "read"));
    let large = by_another(network.signed(large.into()));
    let (mut sizes, mut mempool) = (EntrySizes::default(), Mempool::new(Limits::default()));
    let small: Vec<_> = (0..200).map(|_| network.signed(vec![call(a, "read")])).collect();
    for known in small.into_iter().chain([large.clone()]).map(IdentifiedTransaction::from) {
        let cost = sizes.estimate(network.ledger(1), &known).unwrap();
        mempool.admit(known, Origin::Local, cost).unwrap();
    }
    let wanted = Wanted { exclude: &|_| false, expensive: true };
    let taken = mempool.select(&mut Budget::new(network.ledger(1), &mut sizes), &wanted);
    assert!(taken.len() > 30 && taken.last().unwrap().id() == large.id());
    assert!(
        network.block(1, taken.iter().map(|it| SignedTransaction::clone(it)).collect()).deferred.is_empty()
    );
}

#[test]
fn a_block_has_room_for_one_large_prepare_of_each_of_two_signers() {
    let (mut network, _) = start(None);
    let (contracts, key) = ([(); 4].map(|()| network.deploy(2, guest())), network.key(1, "k"));
    let signed = |(signer, contract)| by(signer, network.signed(vec![get(&key), heavy(contract)]));
    let list = [2, 2, 3, 4].into_iter().zip(contracts).map(signed).collect();
    network.block(1, list);
    network.receive(2);
    let is_prepared = |contract| network.ledger(2).is_locked(&descriptor_key(&contract));
    assert_eq!(contracts.map(is_prepared), [true, false, true, false]);
}

#[test]
fn the_open_budget_is_charged_for_loading_a_module_even_if_the_call_fails() {
    let (mut network, _) = start(None);
    let contract = network.deploy(1, padded(MAX_CODE_BYTES, 0));
    network.enact(Action::SetOpenBudget { bytes_per_minute: 50_000 });
    network.until_settled();
    let op = Op::Call { contract, method: "read".into(), input: vec![], fuel: 1, deposit: 0, withdraw: 0 };
    let tx = by_another(network.signed(vec![op]));
    assert_eq!(cause(&network.block(1, vec![tx]).commit.receipts[0].outcome), Some(CallCause::OutOfFuel));
    assert!(network.ledger(1).open_budget().unwrap().is_empty(network.now_ms));
}

#[test]
fn cost_estimates_read_a_bounded_number_of_descriptors_between_blocks() {
    let (mut network, [a, ..]) = start(None);
    let mut sizes = EntrySizes::default();
    let mut fuel_of = |sizes: &mut EntrySizes, contract| {
        let known = network.signed(vec![call(contract, "read")]).into();
        sizes.estimate(network.ledger(1), &known).map(|cost| cost.fuel)
    };
    let absent = (0..).filter_map(|salt| fuel_of(&mut sizes, address(&a, salt)));
    assert!(absent.take(5_000).all(|fuel| fuel == FUEL));
    assert_eq!(fuel_of(&mut sizes, a), Some(FUEL), "its descriptor is not read");
    sizes.observe(&[]);
    assert!(fuel_of(&mut sizes, a) > Some(FUEL));
}

#[test]
fn an_estimate_applies_the_limit_on_code_to_each_shard() {
    let (mut network, _) = start(None);
    let [a, b, c] = [0, 1, 2].map(|filler| network.deploy(1, padded(100_000, filler)));
    let transaction = network.signed([a, b, c].map(|it| call(it, "read")).into()).transaction;
    let causes = |shard_of_c| {
        let shard_of = |it: &Account| Some(GroupId(if *it == c { shard_of_c } else { 1 }));
        let items = estimate(network.ledger(1), shard_of, &CodeCache::default(), &transaction, 0);
        items.iter().map(|it| it.failure.map(|it| it.cause)).collect::<Vec<_>>()
    };
    assert_eq!(causes(1), [None, None, Some(CallCause::TooMuchCode)]);
    assert_eq!(causes(2), [None; 3]);
}
