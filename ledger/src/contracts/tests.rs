//! Contracts on whole ledgers: their ops, payments, permissions and dry runs.

mod crossing;
mod force;
mod fuel;

use crate::contracts::{CodeCache, Query, estimate, query};
use crate::fixtures::network::Network;
use crate::fixtures::{account, get, put};
use crate::reads::tests::holds_except_under;
use crate::two_phase::PlantedFault;
use crate::{TransactionOutcome, Value};
use witan_types::action::{CONTRACTS_PROTOCOL, LEASES_PROTOCOL};
use witan_types::contract::{
    CallCause, CallFailure, CallResult, MAX_CODE_BYTES, MAX_FUEL, address, code_keys, data_key,
    descriptor_key,
};
use witan_types::{Account, Action, GroupId, Key, Op, SignedTransaction, Wire as _};

const FUEL: u64 = 100_000;

fn guest() -> Vec<u8> {
    wat::parse_str(include_str!("tests/guest.wat")).unwrap()
}

/// The guest with a custom section that brings it to this size.
fn padded(bytes: usize, filler: u8) -> Vec<u8> {
    let mut code = guest();
    let size = bytes - code.len() - 4;
    code.extend([0, size | 0x80, (size >> 7) | 0x80, size >> 14, 0].map(|byte| byte.to_le_bytes()[0]));
    code.resize(bytes, filler);
    code
}

fn call(contract: Account, method: &str) -> Op {
    Op::Call { contract, method: method.into(), input: vec![], fuel: FUEL, deposit: 0, withdraw: 0 }
}

fn pay(contract: Account, deposit: u128, paid: u128, withdraw: u128) -> Op {
    Op::Call {
        contract,
        method: "pay".into(),
        input: paid.to_le_bytes().into(),
        fuel: FUEL,
        deposit,
        withdraw,
    }
}

fn number_key(contract: Account) -> String {
    String::from_utf8(data_key(&contract, b"n").0).unwrap()
}

fn results(outcome: &TransactionOutcome) -> Vec<CallResult> {
    let decode = |read: &crate::Read| match &read.entry.as_ref()?.value {
        Value::Bytes(bytes) if read.key.0.starts_with(b"@/result/") => CallResult::decode(bytes).ok(),
        _ => None,
    };
    outcome.reads().iter().filter_map(decode).collect()
}

fn cause(outcome: &TransactionOutcome) -> Option<CallCause> {
    outcome.failed_call().map(|it| it.cause)
}

/// A network with 1,000 for its signer, and a contract in each shard.
fn start(mutant: Option<PlantedFault>) -> (Network, [Account; 3]) {
    let mut network = Network::funded(1_000);
    network.enact(Action::Upgrade { protocol: CONTRACTS_PROTOCOL });
    network.until_settled();
    let contracts = [1, 2, 3].map(|shard| network.deploy(shard, guest()));
    network.restart(mutant);
    (network, contracts)
}

impl Network {
    fn shard_of(&self, key: &Key) -> u32 {
        self.ledger(0).directory().slots().owner(key).0
    }

    /// The first unused address in a shard, and the op that deploys there.
    fn deployment(&self, shard: u32, code: Vec<u8>) -> (Account, Op) {
        let is_free = |salt: &u64| {
            let key = descriptor_key(&address(&self.signer(), *salt));
            self.shard_of(&key) == shard && self.ledger(shard).entry(&key).is_none()
        };
        let (salt, admin) = ((0..).find(is_free).unwrap(), Some(self.signer()));
        (address(&self.signer(), salt), Op::Deploy { salt, code, admin, input: vec![], fuel: FUEL })
    }

    fn deploy(&mut self, shard: u32, code: Vec<u8>) -> Account {
        let (contract, op) = self.deployment(shard, code);
        self.run(shard, vec![op]);
        contract
    }

    /// Runs a transaction until all shards have finished it.
    fn outcome_of(&mut self, ops: Vec<Op>) -> TransactionOutcome {
        let tx = self.signed(ops);
        self.block(self.coordinator_of(&tx), vec![tx.clone()]);
        self.finish(&tx)
    }

    fn coordinator_of(&self, tx: &SignedTransaction) -> u32 {
        self.shard_of(&crate::execute::keys(&tx.transaction).next().unwrap())
    }

    fn finish(&mut self, tx: &SignedTransaction) -> TransactionOutcome {
        self.until_settled();
        assert!((1..=3).all(|id| self.ledger(id).state().effects().iter().next().is_none()));
        self.ledger(self.coordinator_of(tx)).find_transaction(&tx.id()).unwrap().1.outcome
    }

    fn number(&self, contract: Account) -> u64 {
        match self.entry(&number_key(contract)).map(|entry| entry.value) {
            Some(Value::Bytes(bytes)) => u64::from_le_bytes(bytes.try_into().unwrap()),
            _ => 0,
        }
    }

    fn balance(&self, account: Account) -> u128 {
        match self.entry(&format!("@{account}/balance")).map(|entry| entry.value) {
            Some(Value::Balance(balance)) => balance,
            _ => 0,
        }
    }
}

#[test]
fn ops_see_each_others_writes_and_events_are_numbered() {
    let (mut network, _) = start(None);
    let (new, deploy) = network.deployment(1, guest());
    let outcome = network.outcome_of(vec![
        deploy,
        call(new, "increment"),
        get(&number_key(new)),
        call(new, "increment"),
    ]);
    let shown: Vec<_> =
        results(&outcome).into_iter().map(|it| (it.output, it.first_event, it.events.len())).collect();
    let [one, two] = [1_u64, 2].map(|it| it.to_le_bytes().to_vec());
    assert_eq!(shown, [(vec![], 0, 0), (one.clone(), 0, 1), (two, 1, 1)]);
    assert_eq!(outcome.reads()[2].entry.as_ref().unwrap().value, Value::Bytes(one));
}

#[test]
fn a_failed_op_names_itself_and_undoes_its_transaction() {
    let (mut network, [a, ..]) = start(None);
    let key = network.key(1, "plain");
    let outcome = network.outcome_of(vec![put(&key, "x"), call(a, "increment"), call(a, "reject")]);
    let failure = CallFailure { op: 2, cause: CallCause::Rejected, code: 7 };
    assert_eq!(outcome, TransactionOutcome::CallFailed { failure, aborted: false });
    assert_eq!((network.number(a), network.entry(&key)), (0, None));
    let (absent, invalid) = network.deployment(1, b"junk".to_vec());
    let (_, again) = network.deployment(2, guest());
    for (ops, expected) in [
        (vec![call(a, "spin")], CallCause::OutOfFuel),
        (vec![call(a, "missing")], CallCause::NoMethod),
        (vec![call(absent, "read")], CallCause::NoContract),
        (vec![invalid], CallCause::InvalidCode),
        (vec![again.clone(), again], CallCause::ContractExists),
    ] {
        assert_eq!(cause(&network.outcome_of(ops)), Some(expected));
    }
}

#[test]
fn only_the_admin_upgrades_and_the_state_stays() {
    let (mut network, _) = start(None);
    let contract = network.deploy(1, padded(MAX_CODE_BYTES, 0));
    network.restart(None);
    network.outcome_of(vec![call(contract, "increment")]);
    let [_, second] = code_keys(&contract);
    assert!(network.ledger(1).entry(&second).is_some());
    let upgrade = |admin| vec![Op::Upgrade { contract, code: guest(), admin, input: vec![], fuel: FUEL }];
    assert_eq!(network.outcome_of(upgrade(Some(account(9)))).reason(), None);
    assert_eq!((network.number(contract), network.ledger(1).entry(&second)), (2, None));
    assert_eq!(cause(&network.outcome_of(upgrade(None))), Some(CallCause::NotAdmin));
    network.restart(None);
    assert_eq!(network.outcome_of(vec![call(contract, "increment")]).reason(), None);
}

#[test]
fn a_withdrawal_must_equal_the_payments_and_fit_the_balance() {
    holds_except_under(PlantedFault::WithdrawalWithoutPay, |mutant| {
        let (mut network, contracts) = start(mutant);
        let is_sound = contracts.map(|contract| {
            assert_eq!(network.outcome_of(vec![pay(contract, 100, 30, 30)]).reason(), None);
            assert_eq!(
                network.outcome_of(vec![pay(contract, 0, 71, 71)]).reason(),
                Some("INSUFFICIENT_BALANCE")
            );
            assert_eq!(
                network.outcome_of(vec![pay(contract, 1_000, 0, 0)]).reason(),
                Some("INSUFFICIENT_BALANCE")
            );
            let causes = [(0, 5), (5, 0)]
                .map(|(paid, withdraw)| cause(&network.outcome_of(vec![pay(contract, 0, paid, withdraw)])));
            causes == [Some(CallCause::WrongWithdrawal); 2] && network.balance(contract) == 70
        });
        is_sound == [true; 3] && network.balance(network.signer()) == 790
    });
}

#[test]
fn a_result_does_not_depend_on_the_cache() {
    holds_except_under(PlantedFault::CacheHitsCostLess, |mutant| {
        let (mut network, [a, ..]) = start(mutant);
        let [cold, warm] = [(); 2].map(|()| network.outcome_of(vec![call(a, "read")]));
        cold == warm
    });
}

#[test]
fn grants_restrict_deployers_and_callers_separately() {
    for (prefix, expected) in [("@/code/", [true, true, false]), ("@/contract/", [false, false, true])] {
        let (mut network, [a, ..]) = start(None);
        network.enact(Action::AllowWriter { prefix: prefix.into(), account: account(9), allowed: true });
        network.until_settled();
        let upgrade = Op::Upgrade { contract: a, code: guest(), admin: None, input: vec![], fuel: FUEL };
        let ops = [network.deployment(2, guest()).1, upgrade, call(a, "read")];
        assert_eq!(ops.map(|op| network.outcome_of(vec![op]).reason() == Some("FORBIDDEN_KEY")), expected);
    }
}

#[test]
fn the_open_budget_is_charged_for_fuel_and_for_what_a_contract_writes() {
    let (mut network, [a, ..]) = start(None);
    let fuel = FUEL + witan_wasm::load_fuel(guest().len());
    network.enact(Action::SetOpenBudget { bytes_per_minute: 1_100 + fuel / 64 });
    network.until_settled();
    let mut empties = |method| {
        network.now_ms += 600_000;
        network.outcome_of(vec![call(a, method)]);
        network.ledger(1).open_budget().unwrap().is_empty(network.now_ms)
    };
    assert_eq!([empties("read"), empties("increment")], [false, true]);
}

#[test]
fn contract_ops_do_not_run_before_their_protocol_version() {
    let mut network = Network::start();
    network.enact(Action::Upgrade { protocol: LEASES_PROTOCOL });
    network.until_settled();
    let tx = network.signed(vec![network.deployment(1, guest()).1]);
    let executed = network.block(1, vec![tx]);
    assert!(executed.commit.receipts.is_empty() && network.user_keys(1) == 0);
}

#[test]
fn a_query_reads_but_cannot_write() {
    let (mut network, [contract, ..]) = start(None);
    network.outcome_of(vec![call(contract, "increment")]);
    let ask = |method: &str| {
        let asked = Query { contract, method: method.into(), input: vec![], signer: account(1), time_ms: 0 };
        query(network.ledger(1), &CodeCache::default(), &asked).map(|it| it.output).map_err(|it| it.cause)
    };
    assert_eq!([ask("read"), ask("increment")], [Ok(1_u64.to_le_bytes().into()), Err(CallCause::ReadOnly)]);
}

#[test]
fn an_estimate_measures_known_contracts_up_to_a_failure_and_shares_the_rest() {
    let (mut network, [a, b, _]) = start(None);
    let ops = vec![put("k", "v"), pay(a, 9, 5, 0), call(b, "read"), call(a, "reject"), call(a, "read")];
    let transaction = network.signed(ops).transaction;
    let items = estimate(
        network.ledger(1),
        |it| (*it == a).then_some(GroupId(1)),
        &CodeCache::default(),
        &transaction,
        0,
    );
    let used = results(&network.outcome_of(vec![pay(a, 9, 5, 5)]))[0].fuel_used;
    let shown: Vec<_> = items.iter().map(|it| (it.op, it.measured, it.failure.map(|it| it.code))).collect();
    assert_eq!(shown, [(1, Some((used, 5)), None), (2, None, None), (3, None, Some(7)), (4, None, None)]);
    assert!((used + 1..2 * used + 10_000).contains(&items[0].fuel) && items[1].fuel > MAX_FUEL / 4);
    assert!(items.iter().map(|it| it.fuel).sum::<u64>() <= MAX_FUEL);
}
