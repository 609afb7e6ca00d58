//! The flood workload: one client floods a group with expensive transactions while a regular client submits small puts
//! to the same node.

use crate::scenario::GROUP;
use crate::world::{ReplicaEvent, SimEvent, World};
use witan_checks::sign;
use witan_ledger::Limits;
use witan_types::{IdentifiedTransaction, Key, Op, SecretKey, sha256};

/// The schedule in microseconds: write the large values, start the flood, then start the usual liveness check.
pub(crate) const PREPARES_AT: u64 = 1_000_000;
const FLOODS_AT: u64 = 2_000_000;
pub(crate) const HEALS_AT: u64 = 6_000_000;
/// Interval between the regular client's puts after the flood starts, in microseconds.
const PUT_EVERY: u64 = 150_000;
const PUTS: u64 = 8;
/// The flood expires before the run ends, but after the first puts would be overdue.
const LIFETIME_MS: u64 = 3_000;
const VALUE_BYTES: usize = 63 * 1024;
const VALUES: usize = 4;
/// Transactions per submission request.
const REQUEST: usize = 100;
/// The smallest block size that genesis allows, so that a flood fills many blocks.
pub(crate) const BLOCK_BYTES: u64 = 256 * 1024;

/// The parameters of a flood.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Flood {
    /// The kind of transaction in the flood.
    pub cost: FloodCost,
    /// Whether every transaction has a new signer.
    pub new_signers: bool,
    /// Whether the flood is larger than a mempool. It then arrives as if another node had forwarded it.
    pub fills_mempool: bool,
}

/// A kind of expensive transaction.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FloodCost {
    /// A small transaction that reads four values of 63 KiB; a block executes four such transactions.
    LargeReads,
    /// A transaction that writes a value of 63 KiB; eight of them, in batches, fill a block.
    LargeWrites,
}

impl Flood {
    fn transactions(self) -> usize {
        match self.cost {
            FloodCost::LargeReads => 3_000,
            FloodCost::LargeWrites => 600,
        }
    }

    pub(crate) fn mempool(self) -> Limits {
        let half = Limits { max_transactions: self.transactions() / 2, ..Limits::default() };
        if self.fills_mempool { half } else { Limits::default() }
    }

    fn ops(self, number: usize) -> Vec<Op> {
        match self.cost {
            FloodCost::LargeReads => (0..VALUES).map(|value| Op::Get { key: large_key(value) }).collect(),
            FloodCost::LargeWrites => vec![large_put(number % VALUES)],
        }
    }
}

fn large_key(number: usize) -> Key {
    Key(format!("large-{number}").into_bytes())
}

fn large_put(number: usize) -> Op {
    Op::Put { key: large_key(number), value: vec![7; VALUE_BYTES] }
}

impl World {
    /// Runs the step that is due: writing the large values, the flood itself, or one put by the regular client.
    pub(crate) fn flood_step(&mut self, flood: Flood) {
        let at = usize::try_from(self.scenario.seed).unwrap_or(0) % self.scenario.nodes.max(1);
        if self.queue.now_us() < FLOODS_AT {
            let values =
                (0..VALUES).map(|number| self.flood_transaction(0, vec![large_put(number)])).collect();
            self.schedule_replica(0, at, GROUP, ReplicaEvent::Load(values));
            self.queue.schedule(FLOODS_AT - self.queue.now_us(), SimEvent::PlanStep);
        } else if self.queue.now_us() == FLOODS_AT {
            let signer = |number| if flood.new_signers { number } else { 0 };
            let numbers = 0..flood.transactions();
            let all: Vec<_> =
                numbers.map(|number| self.flood_transaction(signer(number), flood.ops(number))).collect();
            self.checks.of(GROUP).fairness.flooded(all.len());
            // The admission window could stop the node's own clients before the mempool is full.
            let event = if flood.fills_mempool { ReplicaEvent::Forwarded } else { ReplicaEvent::Load };
            for request in all.chunks(REQUEST) {
                self.schedule_replica(0, at, GROUP, event(request.to_vec()));
            }
            (1..=PUTS).for_each(|put| self.queue.schedule(put * PUT_EVERY, SimEvent::PlanStep));
        } else {
            let (now_us, wall_ms) = (self.queue.now_us(), self.queue.wall_ms());
            let Some(put) = self.load.clients.put(&mut self.random, wall_ms, GROUP) else { return };
            self.checks.of(GROUP).fairness.submitted(put.id(), now_us);
            self.schedule_replica(0, at, GROUP, ReplicaEvent::Submit(put.into()));
        }
    }

    /// Builds a flood transaction. Its signer has no funds.
    fn flood_transaction(&mut self, signer: usize, ops: Vec<Op>) -> IdentifiedTransaction {
        let seed = sha256(&[b"witan simulation flood", &(signer as u64).to_le_bytes()]);
        let key = SecretKey::from_seed(seed.0).under(self.scenario.scheme);
        sign(
            self.genesis.chain(),
            &key,
            self.queue.next_id(),
            self.queue.wall_ms().saturating_add(LIFETIME_MS),
            ops,
        )
        .into()
    }
}
