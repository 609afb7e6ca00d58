//! Forced writes on whole ledgers: who may make them, and how they meet locks and the code cache.

use super::*;
use crate::{FailureReason, Stopped};
use witan_types::force::ForcedValue;
use witan_types::genesis::{Genesis, GenesisBalance};

fn force(key: &str, value: ForcedValue) -> Op {
    Op::Force { key: key.into(), value }
}

fn force_number(contract: Account, number: u64) -> Op {
    force(&number_key(contract), ForcedValue::Bytes(number.to_le_bytes().into()))
}

#[test]
fn forced_values_behave_like_those_that_ops_build() {
    let (mut network, _) = start(None);
    network.enact(Action::AllowWriter { prefix: b"{t}".into(), account: account(9), allowed: true });
    network.until_settled();
    let forced = network.outcome_of(vec![
        force("{t}list", ForcedValue::List(vec![b"a".into()])),
        force("{t}count", ForcedValue::Counter(-2)),
    ]);
    assert_eq!(forced.reason(), None);
    network.enact(Action::OpenPrefix { prefix: b"{t}".into() });
    network.until_settled();
    network.outcome_of(vec![
        Op::Append { key: "{t}list".into(), item: b"b".into() },
        Op::Add { key: "{t}count".into(), delta: 5 },
    ]);
    assert_eq!(network.entry("{t}list").unwrap().value, Value::List(vec![b"a".into(), b"b".into()]));
    assert_eq!(network.entry("{t}count").unwrap().value, Value::Counter(3));
    let lease = force("{t}lease", ForcedValue::Expiring { bytes: b"x".into(), ttl_ms: 600_000 });
    let shard = network.shard_of(&"{t}".into());
    network.run(shard, vec![lease]);
    let expires_at_ms = network.ledger(shard).tip().time_ms + 600_000;
    assert_eq!(network.entry("{t}lease").unwrap().expires_at_ms(), Some(expires_at_ms));
    network.until_settled();
    assert_eq!(network.entry("{t}lease"), None);
}

#[test]
fn a_forced_contract_keeps_its_storage_and_runs_alike_after_a_restart() {
    let (mut network, _) = start(None);
    let (contract, admin) = (account(7), Some(network.signer()));
    let install = |code, admin| vec![Op::ForceContract { contract, code, admin }];
    network.outcome_of(vec![force_number(contract, 41)]);
    assert_eq!(network.outcome_of(install(padded(MAX_CODE_BYTES, 0), None)).reason(), None);
    network.outcome_of(vec![call(contract, "increment")]);
    assert_eq!(network.number(contract), 42);
    let upgrade = || vec![Op::Upgrade { contract, code: guest(), admin: None, input: vec![], fuel: FUEL }];
    assert_eq!(cause(&network.outcome_of(upgrade())), Some(CallCause::NotAdmin));
    network.outcome_of(install(b"junk".into(), admin));
    for _ in 0..2 {
        assert_eq!(cause(&network.outcome_of(vec![call(contract, "read")])), Some(CallCause::InvalidCode));
        network.restart(None);
    }
    assert_eq!(network.outcome_of(upgrade()).reason(), None);
}

/// The reason for which a forced write fails under a changed genesis, and the ledger's verdict at admission.
fn reasons(change: fn(&mut Genesis), mutant: Option<PlantedFault>) -> (Option<&'static str>, bool) {
    let mut network = Network::funded_under(1_000, change);
    network.enact(Action::Upgrade { protocol: CONTRACTS_PROTOCOL });
    network.until_settled();
    network.restart(mutant);
    network.checks_restarts = false;
    let ops = || vec![force(&format!("@{}/name", account(9)), ForcedValue::Counter(1))];
    let tx = network.signed(ops());
    let verdict = network.ledger(network.coordinator_of(&tx)).permits(&tx.transaction, 0, || 0);
    (network.outcome_of(ops()).reason(), verdict != Err(FailureReason::NotPermitted))
}

#[test]
fn only_the_first_account_of_a_devnet_forces_writes() {
    let refused = (Some("NOT_PERMITTED"), false);
    assert_eq!(reasons(|_| {}, None), (None, true));
    let second = |it: &mut Genesis| it.balances.insert(0, GenesisBalance { account: account(9), balance: 1 });
    assert_eq!(reasons(second, None), refused);
    holds_except_under(PlantedFault::ForceOutsideDevnet, |mutant| {
        reasons(|it| it.devnet = false, mutant) == refused
    });
}

#[test]
fn forced_writes_never_cross_shards() {
    let (mut network, [a, b, _]) = start(None);
    let outcome = network.outcome_of(vec![force_number(a, 1), force_number(b, 1)]);
    assert_eq!((outcome.reason(), network.number(a), network.number(b)), (Some("FORBIDDEN_KEY"), 0, 0));
}

#[test]
fn a_forced_write_waits_for_a_prepared_call_of_its_contract() {
    let (mut network, [a, b, _]) = start(None);
    let calls = network.run(1, vec![call(a, "increment"), call(b, "increment")]);
    network.receive(2);
    let forced = network.signed(vec![force_number(b, 9)]);
    let stopped = network.block(2, vec![forced.clone()]).deferred;
    assert!(matches!(stopped.as_slice(), [(_, Stopped::Key(_))]), "{stopped:?}");
    network.finish(&calls);
    network.block(2, vec![forced]);
    assert_eq!(network.number(b), 9);
}

#[test]
fn forced_writes_do_not_run_before_their_protocol_version() {
    let mut network = Network::funded(1);
    network.enact(Action::Upgrade { protocol: LEASES_PROTOCOL });
    network.until_settled();
    let tx = network.signed(vec![force(&network.key(1, "k"), ForcedValue::Counter(1))]);
    let before = network.user_keys(1);
    assert!(network.block(1, vec![tx]).commit.receipts.is_empty() && network.user_keys(1) == before);
}
