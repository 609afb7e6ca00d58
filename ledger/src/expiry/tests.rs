//! Protocol version 5 across shards and through moves: expiring keys, bounded adds, named checks and write permissions.

use crate::expiry::MAX_SWEPT_KEYS;
use crate::fixtures::network::Network;
use crate::fixtures::{account, get, put};
use crate::{Stopped, TransactionOutcome, Value};
use witan_types::action::LEASES_PROTOCOL;
use witan_types::{Action, Check, EngineKind, GroupId, Op, SignedTransaction, ValidatorIndex};

fn upgraded() -> Network {
    let mut network = Network::start();
    network.enact(Action::Upgrade { protocol: LEASES_PROTOCOL });
    network.until_settled();
    network
}

fn lease(key: &str, ttl_ms: u64) -> Op {
    Op::PutExpiring { key: key.into(), value: vec![1], ttl_ms }
}

fn renew(key: &str, ttl_ms: u64) -> Op {
    Op::Renew { key: key.into(), ttl_ms }
}

fn outcome(network: &mut Network, group: u32, tx: &SignedTransaction) -> TransactionOutcome {
    network.until(|it| it.ledger(group).find_transaction(&tx.id()).is_some());
    network.ledger(group).find_transaction(&tx.id()).unwrap().1.outcome
}

fn attempt(network: &mut Network, group: u32, checks: Vec<Check>, ops: Vec<Op>) -> TransactionOutcome {
    let tx = network.checked(checks, ops);
    network.block(group, vec![tx.clone()]);
    outcome(network, group, &tx)
}

#[test]
fn new_ops_have_no_effect_before_the_upgrade() {
    let mut network = Network::start();
    let key = network.key(1, "lease");
    let tx = network.signed(vec![lease(&key, 100)]);
    assert_eq!(network.ledger(1).lacks_protocol(&tx.transaction), Some(LEASES_PROTOCOL));
    assert_eq!((network.block(1, vec![tx]).commit.receipts.len(), network.entry(&key)), (0, None));
}

#[test]
fn a_renewal_keeps_the_version_and_an_idle_shard_sweeps_the_key() {
    let mut network = upgraded();
    let key = network.key(1, "lease");
    network.run(1, vec![lease(&key, 100)]);
    let first = network.entry(&key).unwrap();
    network.run(1, vec![renew(&key, 500)]);
    assert_eq!(network.entry(&key).unwrap().version, first.version);
    assert_eq!(network.ledger(1).next_due_ms(), Some(network.now_ms + 500));
    network.until_settled();
    assert_eq!(network.entry(&key), None);
    assert_eq!(attempt(&mut network, 1, vec![], vec![renew(&key, 500)]).reason(), Some("KEY_ABSENT"));
    network.run(1, vec![lease(&key, 100)]);
    network.run(1, vec![put(&key, "permanent")]);
    assert_eq!(network.ledger(1).next_due_ms(), None);
}

#[test]
fn a_mass_expiry_is_swept_in_bounded_steps_and_unswept_keys_are_absent() {
    let mut network = upgraded();
    let names: Vec<String> = (0..2_000).map(|number| network.key(1, &format!("k{number}-"))).collect();
    let list = names
        .chunks(100)
        .map(|keys| network.signed(keys.iter().map(|key| lease(key, 5)).collect()))
        .collect();
    network.block(1, list);
    network.block(1, vec![]);
    assert_eq!(network.user_keys(1), names.len() - MAX_SWEPT_KEYS);
    let stored = names.iter().filter(|key| network.entry(key).is_some());
    let checks = stored.take(128).map(|key| Check::Absent { key: key.as_str().into() }).collect();
    assert_eq!(attempt(&mut network, 1, checks, vec![put(&names[0], "new")]).reason(), None);
    network.until_settled();
    assert_eq!(network.user_keys(1), 1);
}

#[test]
fn every_block_executes_other_transactions_while_100_000_keys_expire_at_once() {
    const KEYS: usize = 100_000;
    let mut network = upgraded();
    network.checks_restarts = false;
    let names: Vec<String> = (0..KEYS).map(|number| network.key(1, &format!("k{number}-"))).collect();
    let (other, expiry_ms) = (network.key(1, "other"), network.now_ms + 60_000);
    for block in names.chunks(2_000) {
        let ttl_ms = expiry_ms - network.now_ms - 10;
        let leases = |keys: &[String]| network.signed(keys.iter().map(|key| lease(key, ttl_ms)).collect());
        let list = block.chunks(100).map(leases).collect();
        network.block(1, list);
    }
    assert_eq!((network.user_keys(1), network.ledger(1).next_due_ms()), (KEYS, Some(expiry_ms)));
    network.now_ms = expiry_ms;
    for _ in 0..KEYS.div_ceil(MAX_SWEPT_KEYS) {
        let tx = network.signed(vec![put(&other, "v")]);
        let commit = network.block(1, vec![tx]).commit;
        assert_eq!(commit.receipts[0].outcome.reason(), None);
        assert!(commit.changes.iter().filter(|(key, _)| !key.is_reserved()).count() <= MAX_SWEPT_KEYS + 1);
    }
    assert_eq!(network.user_keys(1), 1);
}

#[test]
fn a_locked_key_outlives_its_ttl_until_the_decision_and_admits_no_new_reader() {
    let mut network = upgraded();
    let (key, other) = (network.key(1, "lease"), network.key(2, "other"));
    network.run(1, vec![lease(&key, 100)]);
    let prepared = network.run(1, vec![get(&key), put(&other, "guarded")]);
    network.now_ms += 200;
    let reader = network.signed(vec![get(&key)]);
    assert_eq!(
        network.block(1, vec![reader.clone()]).deferred,
        [(reader.id(), Stopped::Key(key.as_str().into()))]
    );
    assert!(network.ledger(1).next_due_ms() > Some(network.now_ms), "no block is due for it");
    assert!(outcome(&mut network, 1, &prepared).reads()[0].entry.is_some());
    network.until_settled();
    assert_eq!(network.entry(&key), None);
}

#[test]
fn a_key_expires_at_the_shard_to_which_it_has_moved() {
    let mut network = upgraded();
    let (short, long) = (network.key(1, "short"), network.key(1, "long"));
    network.run(1, vec![lease(&short, 300), lease(&long, 60_000)]);
    let entry = network.entry(&long);
    network.move_all(1, 2);
    network.until(|it| it.ledger(0).directory().active_moves().next().is_none());
    assert_eq!(
        (network.entry(&short), network.entry(&long), network.ledger(1).next_due_ms()),
        (None, entry, None)
    );
    network.until_settled();
    assert_eq!(network.user_keys(2), 0);
}

#[test]
fn bounded_adds_share_a_key_as_far_as_every_bound_is_safe() {
    let mut network = upgraded();
    let (stock, sold) = (network.key(1, "stock"), network.key(2, "sold"));
    let add = |key: &str, delta, min| Op::add_within(key.into(), delta, min, None);
    let sale = vec![add(&stock, -1, Some(0)), add(&sold, 1, None)];
    network.run(1, vec![add(&stock, 3, None)]);
    let mut list: Vec<_> = (0..4).map(|_| network.signed(sale.clone())).collect();
    list.push(network.signed(vec![add(&stock, -1, None)]));
    let executed = network.block(1, list);
    assert_eq!((executed.started.len(), executed.deferred.len()), (3, 2));
    network.flush(1);
    network.until_settled();
    assert_eq!(attempt(&mut network, 1, vec![], sale).reason(), Some("OUT_OF_BOUNDS"));
    assert_eq!([stock, sold].map(|key| network.entry(&key).unwrap().value), [0, 3].map(Value::Counter));
}

#[test]
fn the_failed_one_of_several_checks_is_named_in_any_shard() {
    let mut network = upgraded();
    let (here, there) = (network.key(1, "a"), network.key(2, "b"));
    for (key, aborted) in [(&here, false), (&there, true)] {
        let checks = vec![
            Check::AtMost { key: here.as_str().into(), bound: 0 },
            Check::AtLeast { key: key.as_str().into(), bound: 1 },
        ];
        assert_eq!(
            attempt(&mut network, 1, checks, vec![get(&here)]),
            TransactionOutcome::CheckFailed { check: 1, aborted }
        );
    }
}

#[test]
fn a_forbidden_write_fails_at_intake_in_a_block_at_a_prepare_and_in_a_new_shard() {
    let mut network = upgraded();
    let (open, closed) = (network.key(1, "open"), network.key(2, "app/"));
    let rule = |account, allowed| Action::AllowWriter { prefix: b"app/".to_vec(), account, allowed };
    // Shard 1 does not hear of the rule, so it asks like a Byzantine coordinator.
    network.cut.insert((0, 1));
    network.enact(rule(account(9), true));
    network.until_settled();
    let across = attempt(&mut network, 1, vec![], vec![put(&open, "v"), put(&closed, "v")]);
    assert_eq!((across.is_abort(), across.reason()), (true, Some("FORBIDDEN_KEY")));
    network.cut.clear();
    network.enact(Action::AddShard {
        group: GroupId(4),
        engine: EngineKind::Pbft,
        places: vec![ValidatorIndex(0)],
    });
    network.until_settled();
    let tx = network.signed(vec![put(&closed, "v")]);
    assert!((1..=4).all(|id| network.ledger(id).permits(&tx.transaction, 0, || 0).is_err()));
    for (action, reason) in [
        (rule(account(9), false), Some("FORBIDDEN_KEY")),
        (rule(network.signer(), true), None),
        (rule(network.signer(), false), Some("FORBIDDEN_KEY")),
        (Action::OpenPrefix { prefix: b"app/".to_vec() }, None),
    ] {
        network.enact(action);
        network.until_settled();
        assert_eq!(attempt(&mut network, 2, vec![], vec![put(&closed, "v")]).reason(), reason);
    }
}
