//! The client workload: seeded random transactions, some of them cross-shard if there are several shards.

use super::contracts::Contracts;
use crate::random::Random;
use crate::scenario::{LIFETIME_MS, LONG_LIFETIME_MS, Scenario};
use std::collections::BTreeMap;
use witan_ledger::{first_owner, slot_of};
use witan_types::{
    Account, ChainId, Check, Genesis, GroupId, Key, Op, SecretKey, SignedTransaction, Transaction,
};

/// Default percentage of cross-shard transactions, if there are several shards.
const CROSS_SHARD_PERCENT: u64 = 35;
/// Size of a load transaction, and (`PUT_BYTES`) the size of a put with an empty key and value.
const LOAD_BYTES: usize = 256;
const PUT_BYTES: usize = 161;

/// The workload's accounts and keys that one shard owns.
#[derive(Debug)]
struct ShardKeys {
    signers: Vec<SecretKey>,
    keys: Vec<Key>,
    counters: Vec<Key>,
    lists: Vec<Key>,
}

/// The body of a transaction: checks and ops.
pub(super) type Body = (Vec<Check>, Vec<Op>);

impl ShardKeys {
    fn new(scenario: &Scenario, genesis: &Genesis, group: GroupId) -> ShardKeys {
        let named = |name: &str, count: usize| {
            let keys = (0..).map(|number| Key(format!("{name}-{number}").into_bytes()));
            keys.filter(|key| first_owner(genesis, slot_of(key)) == group).take(count).collect()
        };
        ShardKeys {
            signers: scenario.client_keys(genesis, group),
            keys: named("key", 20),
            counters: named("counter", 4),
            lists: named("list", 4),
        }
    }

    fn body(&self, random: &mut Random) -> Option<Body> {
        let key = drawn(&self.keys, random)?;
        let counter = drawn(&self.counters, random)?;
        let list = drawn(&self.lists, random)?;
        let value = random.number().to_le_bytes().to_vec();
        let put = Op::Put { key: key.clone(), value: value.clone() };
        Some(match random.below(12) {
            0 | 1 => (vec![], vec![put]),
            2 | 3 => (vec![], vec![Op::Add { key: counter, delta: 1 }]),
            4..=6 => (vec![], vec![self.transfer(random), Op::Add { key: counter, delta: -1 }]),
            7 => (vec![], vec![Op::Delete { key }]),
            8 => (vec![], vec![Op::Append { key: list, item: value }]),
            9 => (vec![Check::Exists { key: key.clone() }], vec![put, Op::Get { key }]),
            10 => (vec![Check::Absent { key: key.clone() }], vec![put, Op::Add { key, delta: 1 }]),
            _ => (vec![Check::Version { key, version: 0 }], vec![put, self.transfer(random)]),
        })
    }

    /// Returns a transfer to a random account of this shard, possibly the signer's. Some amounts exceed every balance.
    fn transfer(&self, random: &mut Random) -> Op {
        let to = drawn(&self.signers, random).map(|key| Account(key.public()));
        let most = if random.chance(10) { 100_000 } else { 300 };
        Op::Transfer {
            to: to.unwrap_or(Account(witan_types::PublicKey([0; 32]))),
            amount: u128::from(random.within(1..=most)),
        }
    }
}

fn drawn<T: Clone>(list: &[T], random: &mut Random) -> Option<T> {
    list.get(random.index(list.len())).cloned()
}

/// The transaction generator for all clients.
#[derive(Debug)]
pub(crate) struct Clients {
    chain: ChainId,
    shards: BTreeMap<GroupId, ShardKeys>,
    pub(crate) contracts: Contracts,
    /// Percentage of cross-shard transactions.
    across: u64,
    lifetime_ms: u64,
    long_lifetime_ms: u64,
    salt: u64,
    /// Whether the next transactions select three-phase commit.
    pub(crate) is_three_phase: bool,
}

impl Clients {
    pub(crate) fn new(scenario: &Scenario, genesis: &Genesis) -> Clients {
        let shards = scenario.groups().map(|group| (group, ShardKeys::new(scenario, genesis, group)));
        let across = scenario.cross_shard_percent().unwrap_or(CROSS_SHARD_PERCENT);
        // Transactions queue for contracts, and a run cannot end before the queue has drained or expired.
        let is_short = scenario.has_moves() || scenario.has_contracts();
        let lifetime_ms = if is_short { super::moves::LIFETIME_MS } else { LIFETIME_MS };
        Clients {
            chain: genesis.chain(),
            shards: shards.collect(),
            contracts: Contracts::new(scenario, genesis),
            across,
            lifetime_ms: scenario.lifetime_ms(lifetime_ms),
            long_lifetime_ms: scenario.lifetime_ms(LONG_LIFETIME_MS),
            salt: 0,
            is_three_phase: false,
        }
    }

    /// Generates a random transaction at wall-clock time `wall_ms`. Some expire quickly, and some will fail.
    pub(crate) fn next(&mut self, random: &mut Random, wall_ms: u64) -> Option<SignedTransaction> {
        let group = self.draw(random)?;
        let lives = if random.chance(10) { random.within(1..=500) } else { self.lifetime_ms };
        let across = self.shards.len() > 1 && random.chance(self.across);
        let body =
            if across { self.cross_shard_body(random, group) } else { self.shards.get(&group)?.body(random) };
        self.sign(random, wall_ms.saturating_add(lives), group, body?)
    }

    /// Generates a transaction on leases and bounded counters.
    pub(crate) fn on_leases(&mut self, random: &mut Random, wall_ms: u64) -> Option<SignedTransaction> {
        let (group, body) = (self.draw(random)?, super::leases::body(random));
        self.sign(random, wall_ms.saturating_add(self.lifetime_ms), group, body)
    }

    /// Generates a transaction on contracts, which may include a plain op of any shard.
    pub(super) fn on_contracts(
        &mut self,
        random: &mut Random,
        wall_ms: u64,
        is_deployed: impl Fn(&Account) -> bool,
    ) -> Option<SignedTransaction> {
        let (group, shard) = (self.draw(random)?, self.shards.get(&self.draw(random)?)?);
        let plain = match random.below(3) {
            0 => shard.transfer(random),
            1 => Op::Add { key: drawn(&shard.counters, random)?, delta: 1 },
            _ => Op::Put { key: drawn(&shard.keys, random)?, value: random.number().to_le_bytes().to_vec() },
        };
        let expires_at_ms = wall_ms.saturating_add(self.lifetime_ms);
        match self.contracts.body(random, plain, is_deployed)? {
            (body, Some(signer)) => Some(self.sign_as(&signer, expires_at_ms, body)),
            (body, None) => self.sign(random, expires_at_ms, group, body),
        }
    }

    /// Generates a transaction for `group` that lives long enough for a healthy network to commit it. With `reads_all`
    /// and several shards, it reads every list.
    pub(crate) fn long_lived(
        &mut self,
        random: &mut Random,
        wall_ms: u64,
        group: GroupId,
        reads_all: bool,
    ) -> Option<SignedTransaction> {
        let body = if self.shards.len() > 1 && reads_all {
            self.append_and_read_all(random, group)
        } else {
            self.shards.get(&group)?.body(random)
        };
        self.sign(random, wall_ms.saturating_add(self.long_lifetime_ms), group, body?)
    }

    /// Generates a load transaction: one put, 256 bytes in total.
    pub(crate) fn put(
        &mut self,
        random: &mut Random,
        wall_ms: u64,
        group: GroupId,
    ) -> Option<SignedTransaction> {
        let key = drawn(&self.shards.get(&group)?.keys, random)?;
        let value = vec![0; (LOAD_BYTES - PUT_BYTES).saturating_sub(key.0.len())];
        let body = (vec![], vec![Op::Put { key, value }]);
        self.sign(random, wall_ms.saturating_add(LONG_LIFETIME_MS), group, body)
    }

    /// Generates a cross-shard transaction body that starts from `group`.
    fn cross_shard_body(&self, random: &mut Random, group: GroupId) -> Option<Body> {
        let (here, there) = (self.shards.get(&group)?, self.other(random, group)?);
        Some(match random.below(20) {
            0..=8 => (vec![], self.on_lists(random, group)?),
            9..=13 => (vec![], vec![there.transfer(random)]),
            14 | 15 => {
                let counter = drawn(&there.counters, random)?;
                (vec![], vec![there.transfer(random), Op::Add { key: counter, delta: 1 }])
            }
            16..=18 => {
                let (key, value) = (drawn(&there.keys, random)?, random.number().to_le_bytes().to_vec());
                let put = |key: Key| Op::Put { key, value: value.clone() };
                (
                    vec![Check::Absent { key: drawn(&here.keys, random)? }],
                    vec![put(drawn(&here.keys, random)?), put(key)],
                )
            }
            _ => (vec![], self.balances().map(|key| Op::Get { key }).collect()),
        })
    }

    fn other(&self, random: &mut Random, group: GroupId) -> Option<&ShardKeys> {
        let others: Vec<&ShardKeys> =
            self.shards.iter().filter(|(id, _)| **id != group).map(|(_, shards)| shards).collect();
        others.get(random.index(others.len())).copied()
    }

    /// Generates appends and reads on lists of random shards, the first in `group`.
    fn on_lists(&self, random: &mut Random, group: GroupId) -> Option<Vec<Op>> {
        let mut ops = Vec::new();
        let mut shards = self.shards.get(&group)?;
        for _ in 0..random.within(2..=3) {
            let key = drawn(&shards.lists, random)?;
            let item = random.number().to_le_bytes().to_vec();
            ops.push(if random.chance(50) { Op::Append { key, item } } else { Op::Get { key } });
            shards = self.shards.values().nth(random.index(self.shards.len()))?;
        }
        Some(ops)
    }

    /// Generates an append to a list of `group`, followed by a read of every list.
    fn append_and_read_all(&self, random: &mut Random, group: GroupId) -> Option<Body> {
        let key = drawn(&self.shards.get(&group)?.lists, random)?;
        let append = Op::Append { key, item: random.number().to_le_bytes().to_vec() };
        let lists = self.shards.values().flat_map(|shards| shards.lists.iter().cloned());
        Some((vec![], std::iter::once(append).chain(lists.map(|key| Op::Get { key })).collect()))
    }

    /// Draws the keys of a strict read: all balances, some lists, some leases and their counters, or any few.
    pub(crate) fn keys_to_read(&self, random: &mut Random, has_leases: bool) -> Vec<Key> {
        let kind = random.below(8);
        if kind < 2 {
            return self.balances().collect();
        }
        let count = random.within(1..=4);
        let mut draw = || {
            let shard = self.shards.get(&self.draw(random)?)?;
            match (kind, random.below(3)) {
                (2 | 3, _) => drawn(&shard.lists, random),
                (4 | 5, which) if has_leases => {
                    Some(super::leases::key(if which == 0 { "stock" } else { "lease" }, random))
                }
                (_, 0) => drawn(&shard.keys, random),
                _ => drawn(&shard.counters, random),
            }
        };
        (0..count).filter_map(|_| draw()).collect()
    }

    /// Generates the transaction that reads these keys.
    pub(crate) fn read_of(
        &mut self,
        random: &mut Random,
        wall_ms: u64,
        keys: &[Key],
    ) -> Option<SignedTransaction> {
        let (group, ops) =
            (self.draw(random)?, keys.iter().map(|key| Op::Get { key: key.clone() }).collect());
        self.sign(random, wall_ms.saturating_add(self.lifetime_ms), group, (vec![], ops))
    }

    /// Returns the keys of the balances of all clients and contracts.
    fn balances(&self) -> impl Iterator<Item = Key> {
        let signers = self.shards.values().flat_map(|shards| &shards.signers);
        let accounts = signers.map(|key| Account(key.public()));
        accounts.chain(self.contracts.addresses.iter().copied()).map(|account| Key::balance_of(&account))
    }

    /// Whether a transaction reads every balance and does nothing else.
    pub(crate) fn reads_all_balances(&self, signed: &SignedTransaction) -> bool {
        let reads = |(key, op): (Key, &Op)| matches!(op, Op::Get { key: read } if *read == key);
        let ops = &signed.transaction.ops;
        ops.len() == self.balances().count() && self.balances().zip(ops).all(reads)
    }

    /// Generates a transaction that appends to one list in every shard.
    pub(crate) fn spanning(&mut self, wall_ms: u64) -> Option<SignedTransaction> {
        let first = self.shards.values().next()?;
        let signer = first.signers.first()?.clone();
        let item = (self.salt + 1).to_le_bytes().to_vec();
        let append =
            |shards: &ShardKeys| Some(Op::Append { key: shards.lists.first()?.clone(), item: item.clone() });
        let ops: Option<Vec<Op>> = self.shards.values().map(append).collect();
        Some(self.sign_as(&signer, wall_ms.saturating_add(LIFETIME_MS), (Vec::new(), ops?)))
    }

    /// Picks a random shard. With a single shard, it consumes no randomness.
    fn draw(&self, random: &mut Random) -> Option<GroupId> {
        let several = self.shards.len() > 1;
        let index = if several { random.index(self.shards.len()) } else { 0 };
        self.shards.keys().nth(index).copied()
    }

    fn sign(
        &mut self,
        random: &mut Random,
        expires_at_ms: u64,
        group: GroupId,
        body: Body,
    ) -> Option<SignedTransaction> {
        let signer = drawn(&self.shards.get(&group)?.signers, random)?;
        Some(self.sign_as(&signer, expires_at_ms, body))
    }

    fn sign_as(
        &mut self,
        signer: &SecretKey,
        expires_at_ms: u64,
        (mut checks, ops): Body,
    ) -> SignedTransaction {
        checks.extend(self.is_three_phase.then_some(Check::ThreePhase));
        self.salt += 1;
        let transaction = Transaction {
            chain: self.chain,
            signer: Account(signer.public()),
            salt: self.salt,
            expires_at_ms,
            checks,
            ops,
        };
        transaction.sign(signer)
    }
}

#[cfg(test)]
mod tests;
