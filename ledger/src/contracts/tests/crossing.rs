//! Contract ops across shards: one run at the prepare, their locks, and the cuts that complete them.

use super::*;
use crate::Stopped;
use crate::export::tests::cut;
use crate::reads::Draft;
use crate::reads::tests::{conflicts, draft, finish, shards};

#[test]
fn calls_in_several_shards_commit_or_fail_together() {
    let (mut network, [a, b, c]) = start(None);
    let outcome = network.outcome_of(vec![
        call(b, "increment"),
        call(a, "increment"),
        call(b, "increment"),
        call(c, "read"),
    ]);
    assert_eq!(results(&outcome).iter().map(|it| it.output[0]).collect::<Vec<_>>(), [1, 1, 2, 0]);
    let outcome = network.outcome_of(vec![call(a, "increment"), call(b, "increment"), call(c, "reject")]);
    let failure = CallFailure { op: 2, cause: CallCause::Rejected, code: 7 };
    assert_eq!(outcome, TransactionOutcome::CallFailed { failure, aborted: true });
    assert_eq!([a, b, c].map(|it| network.number(it)), [1, 2, 0]);
}

/// Whether both shards store the time that the receipt reports, after a restart between the prepare and the commit.
fn stores_what_it_reported(mutant: Option<PlantedFault>) -> bool {
    let (mut network, [a, b, _]) = start(None);
    let tx = network.run(1, vec![call(a, "stamp"), call(b, "stamp")]);
    network.receive(2);
    network.restart(mutant);
    network.checks_restarts = mutant.is_none();
    let outputs: Vec<Vec<u8>> = results(&network.finish(&tx)).into_iter().map(|it| it.output).collect();
    outputs == [a, b].map(|it| network.number(it).to_le_bytes().to_vec())
}

#[test]
fn a_commit_applies_the_effects_of_the_prepare() {
    holds_except_under(PlantedFault::CommitRerunsContract, stores_what_it_reported);
    holds_except_under(PlantedFault::RestartLosesEffects, stores_what_it_reported);
}

#[test]
fn payments_stay_deltas_beside_plain_transfers() {
    let (mut network, contracts) = start(None);
    let home = network.shard_of(&Key::balance_of(&network.signer()));
    let (here, away) = (contracts[home as usize - 1], contracts[home as usize % 3]);
    let tx = network.run(home % 3 + 1, vec![call(away, "read"), pay(here, 100, 0, 0)]);
    network.receive(home);
    network.run(home, vec![Op::Transfer { to: here, amount: 5 }]);
    network.finish(&tx);
    assert_eq!([network.signer(), here].map(|it| network.balance(it)), [895, 105]);
}

#[test]
fn a_prepared_call_holds_off_reads_of_any_key_of_its_contract() {
    holds_except_under(PlantedFault::ReadsSkipDescriptor, |mutant| {
        let (mut network, [a, b, _]) = start(mutant);
        network.run(1, vec![call(a, "increment"), call(b, "increment")]);
        network.receive(2);
        let read = network.signed(vec![get(&number_key(b))]);
        network.block(2, vec![read.clone()]).deferred == [(read.id(), Stopped::Key(descriptor_key(&b)))]
    });
}

#[test]
fn a_read_that_was_prepared_before_the_upgrade_holds_off_a_deploy() {
    let mut network = Network::start();
    network.lifetime_ms = 10_000;
    let ((contract, deploy), key) = (network.deployment(2, guest()), network.key(1, "k"));
    network.run(1, vec![put(&key, "x"), get(&number_key(contract))]);
    network.receive(2);
    network.cut.insert((1, 2));
    network.enact(Action::Upgrade { protocol: CONTRACTS_PROTOCOL });
    network.until_settled();
    for _ in 0..2 {
        let tx = network.signed(vec![deploy.clone()]);
        let held = Stopped::Key(number_key(contract).as_str().into());
        assert_eq!(network.block(2, vec![tx.clone()]).deferred, [(tx.id(), held)]);
        network.restart(None);
    }
}

#[test]
fn a_waiting_reader_goes_before_younger_calls() {
    let (mut network, [a, b, c]) = start(None);
    let first = network.run(2, vec![call(b, "increment"), call(a, "increment")]);
    let read = network.signed(vec![get(&number_key(b)), get(&number_key(c))]);
    assert_eq!(network.block(2, vec![read.clone()]).deferred.len(), 1);
    network.finish(&first);
    let younger = network.signed(vec![call(b, "increment"), call(a, "increment")]);
    assert_eq!(network.block(2, vec![younger, read.clone()]).started, [read.id()]);
}

/// A transaction that shard 1 has committed, and whose call shard 2 has yet to apply.
fn half_applied(mutant: Option<PlantedFault>) -> (Network, Account) {
    let (mut network, [a, b, _]) = start(mutant);
    network.run(1, vec![call(a, "increment"), call(b, "increment")]);
    network.receive(2);
    network.receive(1);
    (network, b)
}

#[test]
fn strict_reads_and_scans_complete_a_committed_call() {
    holds_except_under(PlantedFault::ReadsIgnoreEffects, |mutant| {
        let (mut network, b) = half_applied(mutant);
        let key = Key::from(number_key(b).as_str());
        let scan = Draft::of_range(&Key::from("@/data/"), None, &shards(&network)).unwrap();
        let mut drafts = [draft(&network, &number_key(b)), scan];
        let applied = network.receive(2);
        drafts.iter_mut().for_each(|draft| _ = conflicts(draft, &applied));
        let stored = network.ledger(2).entry(&key);
        drafts.map(|draft| finish(&mut network, draft).read(&key, None)) == [Ok(stored.clone()), Ok(stored)]
    });
}

#[test]
fn a_prepared_call_conflicts_with_a_strict_read_of_a_key_that_it_creates() {
    let (mut network, [a, b, _]) = start(None);
    network.run(1, vec![call(a, "increment"), call(b, "increment")]);
    let mut draft = draft(&network, &number_key(b));
    assert!(conflicts(&mut draft, &network.receive(2)));
}

#[test]
fn an_export_completes_a_committed_call() {
    let (network, b) = half_applied(None);
    let states = [0, 1, 2, 3].map(|id| network.entries(id));
    let (rows, completed) = cut(&states.each_ref(), network.ledger(0).directory()).unwrap();
    let value = rows.into_iter().find(|row| row.key.0 == number_key(b).as_bytes()).map(|row| row.value);
    assert_eq!((completed, network.number(b), value), (1, 0, Some(Value::Bytes(1_u64.to_le_bytes().into()))));
}

#[test]
fn a_contract_moves_with_its_slot() {
    let (mut network, [a, b, _]) = start(None);
    network.outcome_of(vec![pay(b, 10, 0, 0)]);
    network.run(1, vec![call(a, "increment"), call(b, "increment")]);
    network.move_all(2, 3);
    network.until_settled();
    let outcome = network.outcome_of(vec![call(a, "increment"), call(b, "increment"), pay(b, 0, 10, 10)]);
    assert_eq!((results(&outcome)[1].first_event, network.number(b), network.user_keys(2)), (1, 2, 0));
}
