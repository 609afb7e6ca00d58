//! The network that a scenario runs on: genesis, keys and limits.

use super::delays::Delays;
use super::plan::Plan;
use super::shape::Shape;
use super::{GENESIS_MS, Scenario};
use crate::checkers::MEMPOOL;
use crate::host::hardware::Machines;
use crate::workload::flood;
use crate::workload::surge::Surge;
use witan_ledger::{Limits, first_owner, slot_of};
use witan_types::genesis::{GenesisBalance, GenesisGroup, GenesisValidator, Operators, Parameters};
use witan_types::{Account, Genesis, GroupId, Hash, Key, NodeId, SecretKey, sha256};

/// Number of client accounts per shard.
const ACCOUNTS: usize = 6;
/// Initial balance of each account.
const BALANCE: u128 = 1_000;
/// Number of operators in a run with the root group, and (`THRESHOLD`) the approvals that a change needs.
const OPERATORS: usize = 3;
const THRESHOLD: u16 = 2;

/// Number of validator keys that each node of a run with epochs holds.
pub(crate) const KEYS_PER_NODE: usize = 3;

impl Scenario {
    pub(crate) fn node_id(&self, index: usize) -> NodeId {
        NodeId(named_hash("node", index))
    }

    pub(crate) fn validator_key(&self, index: usize) -> SecretKey {
        SecretKey::from_seed(named_hash("validator", index).0).under(self.scheme)
    }

    /// Returns a node's validator keys. The first is the one that genesis lists.
    pub(crate) fn validator_keys(&self, index: usize) -> Vec<SecretKey> {
        (0..if self.has_epochs() { KEYS_PER_NODE } else { 1 })
            .map(|number| self.nth_key(index, number))
            .collect()
    }

    fn nth_key(&self, index: usize, number: usize) -> SecretKey {
        match number {
            0 => self.validator_key(index),
            _ => SecretKey::from_seed(named_hash(&format!("key {number}"), index).0).under(self.scheme),
        }
    }

    /// Returns a node's identity with one of its keys.
    pub(crate) fn validator(&self, index: usize, key: usize) -> GenesisValidator {
        GenesisValidator {
            name: format!("n{index}"),
            key: self.nth_key(index, key).public(),
            node: self.node_id(index),
        }
    }

    /// Returns the operators' keys; empty without the root group.
    pub(crate) fn operator_keys(&self) -> Vec<SecretKey> {
        let key = |index| SecretKey::from_seed(named_hash("operator", index).0).under(self.scheme);
        if self.root { (0..OPERATORS).map(key).collect() } else { Vec::new() }
    }

    fn operators(&self) -> Operators {
        let keys = self.operator_keys();
        let threshold = if keys.is_empty() { 0 } else { THRESHOLD };
        Operators { accounts: keys.iter().map(|key| Account(key.public())).collect(), threshold }
    }

    /// Returns the keys of the clients whose accounts belong to `group`.
    pub(crate) fn client_keys(&self, genesis: &Genesis, group: GroupId) -> Vec<SecretKey> {
        let key = |index| SecretKey::from_seed(named_hash("client", index).0).under(self.scheme);
        let is_of_group = |key: &SecretKey| {
            let balance = Key::balance_of(&Account(key.public()));
            first_owner(genesis, slot_of(&balance)) == group
        };
        (0..).map(key).filter(is_of_group).take(ACCOUNTS).collect()
    }

    /// Returns the chain parameters. Except on modelled hardware, timeouts are short, so that much happens in little
    /// virtual time.
    pub(crate) fn parameters(&self) -> Parameters {
        if let Some(shape) = self.shape() {
            return shape.parameters.clone();
        }
        if let Plan::Prospect(_) = *self.inner_plan() {
            return Parameters::default();
        }
        if let Plan::Overload(_) = *self.inner_plan() {
            // The liveness check needs a few blocks from an idle group.
            return Parameters {
                idle_interval_ms: 3_000,
                max_block_bytes: flood::BLOCK_BYTES,
                ..Parameters::default()
            };
        }
        if let Plan::Surge(_) = *self.inner_plan() {
            return Surge::parameters();
        }
        let block_time_ms = match self.seed % 3 {
            0 => 0,
            1 => 20,
            _ => 60,
        };
        let usual = Parameters::default();
        let is_flood = matches!(*self.inner_plan(), Plan::Flood(_));
        Parameters {
            max_block_bytes: if is_flood { flood::BLOCK_BYTES } else { usual.max_block_bytes },
            block_time_ms,
            idle_interval_ms: 500,
            base_timeout_ms: 300,
            max_timeout_ms: 2_000,
            max_tx_lifetime_ms: self.lifetime_ms(20_000),
            prepare_timeout_ms: 1_500,
            read_timeout_ms: 1_000,
            ..usual
        }
    }

    /// Returns the mempool limits of each replica.
    pub(crate) fn mempool(&self) -> Limits {
        match *self.inner_plan() {
            // A few accounts sign the whole load, so lift the per-signer limit.
            Plan::Prospect(_) | Plan::Overload(_) => {
                Limits { max_per_signer: usize::MAX, ..Limits::default() }
            }
            Plan::Flood(flood) => flood.mempool(),
            Plan::Surge(_) => Limits::default(),
            _ => MEMPOOL,
        }
    }

    /// Returns the ranges of the random delays.
    pub(crate) fn delays(&self) -> Delays {
        if let Plan::Prospect(_) | Plan::Overload(_) | Plan::Surge(_) = *self.inner_plan() {
            Delays::REALISTIC
        } else {
            self.shape().map_or(Delays::WIDE, Shape::delays)
        }
    }

    /// Returns the hardware model, which is empty unless the plan has one.
    pub(crate) fn machines(&self) -> Machines {
        match self.inner_plan() {
            Plan::Prospect(prospect) => Machines::new(prospect.hardware),
            Plan::Overload(overload) => Machines::new(overload.hardware),
            _ => Machines::default(),
        }
    }

    pub(crate) fn genesis(&self) -> Genesis {
        let group =
            |id| GenesisGroup { id, engine: self.engine_of(id), members: self.members.get(&id).cloned() };
        let groups: Vec<_> = (0..=self.shards).map(GroupId).map(group).collect();
        let mut genesis = Genesis {
            name: "simulation".into(),
            time_ms: GENESIS_MS,
            devnet: true,
            permissioned: self.has_epochs()
                || groups.iter().any(|group| group.engine.faults().trusts_members()),
            validators: (0..self.nodes).map(|index| self.validator(index, 0)).collect(),
            followers: Vec::new(),
            operators: self.operators(),
            groups,
            balances: Vec::new(),
            parameters: self.timetable_parameters().unwrap_or_else(|| self.parameters()),
        };
        let clients = self.groups().flat_map(|group| self.client_keys(&genesis, group));
        let balance = |key: SecretKey| GenesisBalance { account: Account(key.public()), balance: BALANCE };
        genesis.balances = clients.map(balance).collect();
        genesis
    }
}

fn named_hash(name: &str, index: usize) -> Hash {
    sha256(&[b"witan simulation", name.as_bytes(), &(index as u64).to_le_bytes()])
}
