//! The workload of runs with [`Plan::Contracts`](crate::Plan::Contracts): instances of the bank in `contracts/bank.wat`.
//!
//! Tokens move only by a debit and a credit in one transaction, so every state has as many as the deploys have minted.

use super::clients::Body;
use crate::checkers::contracts::bank::{Book, HOLDERS, code, input};
use crate::checkers::contracts::books;
use crate::random::Random;
use crate::scenario::{GROUP, Scenario};
use crate::world::{Workloads, World};
use witan_ledger::{Store as _, first_owner, slot_of};
use witan_types::contract::{MAX_FUEL, address, descriptor_key, event_count_key};
use witan_types::{Account, Check, Genesis, GroupId, Key, Op, SecretKey, SignedTransaction};

/// The share of the transactions, and of the strict reads, that use contracts.
pub(crate) const PERCENT: u64 = 75;
/// The mean interval between client transactions, in microseconds.
pub(crate) const PAUSE_US: u64 = 90_000;
const PER_SHARD: usize = 2;
/// The tokens that a deploy mints.
const SUPPLY: u64 = 100;
/// Enough fuel for every method that ends, and (`STARVED_FUEL`) too little for any.
const FUEL: u64 = 60_000;
const STARVED_FUEL: u64 = 1_000;

/// The contracts of a run; none unless its plan has them.
#[derive(Debug, Default)]
pub(crate) struct Contracts {
    /// The creator and admin of all of them.
    admin: Option<SecretKey>,
    salts: Vec<u64>,
    pub(crate) addresses: Vec<Account>,
}

fn holder(random: &mut Random) -> u8 {
    random.pick(&HOLDERS).unwrap_or_default()
}

fn call(random: &mut Random, contract: Account, method: &str, amount: u64) -> Op {
    paid_call(random, contract, (method, amount), (0, 0))
}

fn paid_call(
    random: &mut Random,
    contract: Account,
    (method, amount): (&str, u64),
    (deposit, withdraw): (u64, u64),
) -> Op {
    let fuel = match random.below(40) {
        0 => STARVED_FUEL,
        // A few of these use up a block's share. A transaction has at most four calls.
        1..=4 if method != "spin" => MAX_FUEL / 4,
        _ => FUEL,
    };
    let (method, input) = (method.into(), input(holder(random), amount));
    Op::Call { contract, method, input, fuel, deposit: deposit.into(), withdraw: withdraw.into() }
}

/// Draws one of the keys that calls of a contract write.
fn any_key(random: &mut Random, contract: &Account) -> Key {
    match random.below(8) {
        0..=2 => Book::Tokens.key(contract, holder(random)),
        3 => Book::Deposits.key(contract, holder(random)),
        4 => Book::Clock.key(contract, holder(random)),
        5 => Key::balance_of(contract),
        _ => event_count_key(contract),
    }
}

impl Contracts {
    pub(crate) fn new(scenario: &Scenario, genesis: &Genesis) -> Contracts {
        let admin = scenario.has_contracts().then(|| scenario.client_keys(genesis, GROUP).pop()).flatten();
        let Some(creator) = admin.as_ref().map(|key| Account(key.public())) else {
            return Contracts::default();
        };
        let owner = |salt: &u64| first_owner(genesis, slot_of(&descriptor_key(&address(&creator, *salt))));
        let salts_of = |group: GroupId| (0..).filter(move |salt| owner(salt) == group).take(PER_SHARD);
        let salts: Vec<u64> = scenario.groups().flat_map(salts_of).collect();
        Contracts { admin, addresses: salts.iter().map(|salt| address(&creator, *salt)).collect(), salts }
    }

    /// Draws a transaction body, and its signer if that matters. `plain` is an op that it may include.
    pub(super) fn body(
        &self,
        random: &mut Random,
        plain: Op,
        is_deployed: impl Fn(&Account) -> bool,
    ) -> Option<(Body, Option<SecretKey>)> {
        let index = random.index(self.addresses.len());
        let (contract, salt) = (*self.addresses.get(index)?, *self.salts.get(index)?);
        let admin = self.admin.as_ref().map(|key| Account(key.public()));
        let deploys = random.chance(if is_deployed(&contract) { 1 } else { 90 });
        if !deploys && !random.chance(5) {
            return Some((self.calls(random, contract, plain)?, None));
        }
        let (input, fuel) = (input(holder(random), SUPPLY), FUEL);
        let mut code = code(random.number().to_le_bytes()[0]);
        if random.chance(5) {
            code.truncate(code.len() / 2);
        }
        let mut ops = vec![match deploys {
            true => Op::Deploy { salt, code, admin, input, fuel },
            false => Op::Upgrade { contract, code, admin, input, fuel },
        }];
        ops.extend(random.chance(50).then(|| call(random, contract, "stamp", 0)));
        ops.extend(random.chance(50).then_some(plain));
        Some(((vec![], ops), self.admin.clone().filter(|_| deploys || random.chance(80))))
    }

    fn calls(&self, random: &mut Random, contract: Account, plain: Op) -> Option<Body> {
        let (other, amount) = (random.pick(&self.addresses)?, random.within(1..=4) * 10);
        // Payments use only two contracts, of different shards, so that most withdrawals find a deposit.
        let till = *self.addresses.get(random.index(2) * PER_SHARD)?;
        let get = |random: &mut Random, of: &Account| Op::Get { key: any_key(random, of) };
        let mut ops = match random.below(20) {
            0..=6 => vec![call(random, contract, "debit", amount), call(random, other, "credit", 0)],
            7..=9 => vec![paid_call(random, till, ("deposit", 0), (amount * 3, 0))],
            10..=12 => {
                // Some ask for more than the contract pays.
                let withdraw = amount + u64::from(random.chance(35));
                vec![paid_call(random, till, ("withdraw", amount), (0, withdraw))]
            }
            13..=15 => vec![call(random, contract, "stamp", 0), call(random, other, "stamp", 0)],
            16 => vec![call(random, contract, "balance", 0), get(random, &other)],
            17 => {
                let method = if random.chance(80) { "spin" } else { "missing" };
                vec![call(random, contract, "stamp", 0), call(random, other, method, 0)]
            }
            _ => vec![get(random, &contract), get(random, &other), get(random, &other)],
        };
        // Only the ends take more ops, since a credit must follow its debit.
        let extra = match random.below(10) {
            0 | 1 => Some(plain),
            2 => Some(get(random, &contract)),
            3 => Some(get(random, &other)),
            4 => Some(call(random, other, "balance", 0)),
            _ => None,
        };
        if let Some(op) = extra {
            ops.insert(if random.chance(50) { 0 } else { ops.len() }, op);
        }
        let key = Book::Tokens.key(&random.pick(&self.addresses)?, holder(random));
        let check = match random.below(20) {
            0 | 1 => Some(Check::Exists { key }),
            2 => Some(Check::Absent { key }),
            _ => None,
        };
        Some((check.into_iter().collect(), ops))
    }

    /// Draws the keys of a strict read: all the books, or any few keys.
    pub(super) fn keys_to_read(&self, random: &mut Random) -> Vec<Key> {
        if random.chance(25) {
            return books::keys(&self.addresses).collect();
        }
        let contracts: Vec<Account> =
            (0..random.within(1..=3)).filter_map(|_| random.pick(&self.addresses)).collect();
        contracts.iter().map(|contract| any_key(random, contract)).collect()
    }
}

impl World {
    /// Generates a transaction on contracts. Clients mostly deploy those that no node has stored.
    pub(crate) fn contract_transaction(&mut self) -> Option<SignedTransaction> {
        let wall_ms = self.queue.wall_ms();
        let World { nodes, load: Workloads { clients, .. }, random, .. } = self;
        let is_deployed = |contract: &Account| {
            let (key, mut hosted) =
                (descriptor_key(contract), nodes.iter().flat_map(|node| node.groups.values()));
            hosted.any(|it| it.disk.store.entry(&key).is_some())
        };
        clients.on_contracts(random, wall_ms, is_deployed)
    }
}
