//! The surge workload: two validators and the last node are offered several times the capacity of a single shard, while a
//! light client submits small puts to each. The block time and the block size fix the capacity.
//!
//! Every accepted put must commit, no refused one may, and the light client must never be refused.

use super::flood::BLOCK_BYTES;
use crate::checkers::{CheckResult, Promise, ensure};
use crate::faults::SimFault;
use crate::scenario::GROUP;
use crate::world::{SimEvent, World};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use witan_checks::sign;
use witan_ledger::BlockCommit;
use witan_ledger::cost::batch_capacity;
use witan_types::genesis::Parameters;
use witan_types::{EngineKind, IdentifiedTransaction, Key, Op, SecretKey, TxId, sha256};

/// The interval between requests to each node, in microseconds.
const TICK_US: u64 = 60_000;
/// The schedule, in microseconds.
pub(crate) const BEGINS_AT: u64 = 30 * TICK_US;
const CRASHES_AT: u64 = 80 * TICK_US;
/// The time that the first burst or a view change gets before the measurement.
const SETTLING_US: u64 = 100 * TICK_US;
const MEASURED_US: u64 = 100 * TICK_US;
const BLOCK_TIME_MS: u64 = 400;
/// The default lifetime under [`Surge::parameters`].
const LIFETIME_MS: u64 = 16_000;
/// Four requests nearly fill a block, or eight as batches. Twenty are offered for each block.
const PUTS_PER_REQUEST: usize = 8;
const VALUE_BYTES: usize = 7_800;
/// The number of ticks between the light client's puts.
const LIGHT_EVERY: u64 = 20;

/// A sustained load above the capacity.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Surge {
    /// No node fails.
    Steady,
    /// The leader crashes before the measurement.
    LeaderCrash,
}

impl Surge {
    /// The short lifetime shrinks the burst that an idle node admits.
    pub(crate) fn parameters() -> Parameters {
        Parameters {
            block_time_ms: BLOCK_TIME_MS,
            max_block_bytes: BLOCK_BYTES,
            max_tx_lifetime_ms: 2 * LIFETIME_MS,
            idle_interval_ms: 500,
            max_timeout_ms: 4_000,
            ..Parameters::default()
        }
    }

    /// The period of the measurement, at whose end the load stops.
    fn measured_us(self) -> Range<u64> {
        let start = SETTLING_US + if self == Surge::Steady { BEGINS_AT } else { CRASHES_AT };
        start..start + MEASURED_US
    }
}

/// The measurements of a surge, once it has settled.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct SurgeReport {
    /// The number of puts that were refused during the whole run.
    pub refused: usize,
    /// The committed puts, as a percentage of what full blocks at the block time would hold.
    pub goodput_percent: u64,
    /// The median time from acceptance to the first commit, in milliseconds.
    pub median_wait_ms: u64,
}

/// An accepted put.
#[derive(Debug)]
struct Accepted {
    node: usize,
    at_us: u64,
    committed_us: Option<u64>,
    /// The bytes of a block that it needs.
    charge: u64,
}

/// The fate of a surge's puts.
#[derive(Debug, Default)]
pub(crate) struct SurgeWatch {
    pub(crate) report: SurgeReport,
    accepted: BTreeMap<TxId, Accepted>,
    refused: BTreeSet<TxId>,
    crashed: Option<usize>,
}

impl SurgeWatch {
    pub(crate) fn committed(&mut self, now_us: u64, commit: &BlockCommit) -> CheckResult {
        commit.receipts.iter().try_for_each(|receipt| {
            if let Some(put) = self.accepted.get_mut(&receipt.id) {
                put.committed_us.get_or_insert(now_us);
            }
            ensure(Promise::Durability, !self.refused.contains(&receipt.id), || {
                format!("transaction {} was refused, and also executed", receipt.id)
            })
        })
    }

    /// The number of puts that have yet to commit. A mempool does not survive its node's crash.
    fn owed(&self) -> usize {
        self.accepted
            .values()
            .filter(|put| {
                put.committed_us.is_none() && (Some(put.node) != self.crashed || put.at_us > CRASHES_AT)
            })
            .count()
    }

    fn measure(&self, period_us: &Range<u64>) -> SurgeReport {
        let committed =
            self.accepted.values().filter(|put| put.committed_us.is_some_and(|us| period_us.contains(&us)));
        let used: u64 = committed.map(|put| put.charge).sum();
        let accepted = self.accepted.values().filter(|put| period_us.contains(&put.at_us));
        let mut waits_us: Vec<u64> = accepted.filter_map(|put| Some(put.committed_us? - put.at_us)).collect();
        waits_us.sort_unstable();
        SurgeReport {
            refused: self.refused.len(),
            goodput_percent: 100 * used / (MEASURED_US / 1_000 / BLOCK_TIME_MS * BLOCK_BYTES),
            median_wait_ms: waits_us.get(waits_us.len() / 2).map_or(0, |us| us / 1_000),
        }
    }
}

impl World {
    /// Runs one tick. The network heals once the load has ended and drained.
    pub(crate) fn surge_step(&mut self, surge: Surge) {
        let (now_us, measured_us) = (self.queue.now_us(), surge.measured_us());
        let deadline_us = measured_us.end + LIFETIME_MS * 1_000;
        if surge == Surge::LeaderCrash
            && now_us == CRASHES_AT
            && let Some(leader) = self.leader(GROUP)
        {
            self.plan.surge.crashed = Some(leader);
            // HotStuff gives a failed member further turns, so it has its full capacity only once that member is back.
            let returns = self.scenario.engine_of(GROUP) == EngineKind::HotStuff;
            let down_us = if returns { SETTLING_US / 3 } else { deadline_us - now_us };
            self.inject_traced(SimFault::crash(leader), down_us);
            self.apply_faults();
        }
        if now_us < measured_us.end {
            for at in BTreeSet::from([0, 1, self.scenario.all_nodes() - 1]) {
                self.surge_at(at);
            }
        } else if self.plan.surge.owed() == 0 || now_us >= deadline_us {
            let owed = self.plan.surge.owed();
            self.record_result(ensure(Promise::Liveness, owed == 0, || {
                format!("{owed} accepted puts have expired")
            }));
            self.plan.surge.report = self.plan.surge.measure(&measured_us);
            self.plan.counts = self.plan.surge.report.refused > 0;
            return self.heal();
        }
        self.queue.schedule(TICK_US, SimEvent::PlanStep);
    }

    fn surge_at(&mut self, at: usize) {
        if self.nodes.get(at).and_then(|node| node.replica(GROUP)).is_none() {
            return;
        }
        self.offer_puts(at, "heavy", PUTS_PER_REQUEST, VALUE_BYTES);
        if self.queue.now_us().is_multiple_of(LIGHT_EVERY * TICK_US) {
            let is_accepted = self.offer_puts(at, "light", 1, 1);
            self.record_result(ensure(Promise::Fairness, is_accepted, || {
                format!("node {at} refused a light client")
            }));
        }
    }

    /// Submits one request, and returns whether all of it was accepted. A client has one signer and one key per node.
    fn offer_puts(&mut self, at: usize, client: &str, count: usize, bytes: usize) -> bool {
        let name = format!("surge-{client}-{at}").into_bytes();
        let signer = SecretKey::from_seed(sha256(&[name.as_slice()]).0).under(self.scenario.scheme);
        let (chain, expiry_ms) = (self.genesis.chain(), self.queue.wall_ms() + LIFETIME_MS);
        let ops = vec![Op::Put { key: Key(name), value: vec![7; bytes] }];
        let list: Vec<IdentifiedTransaction> = (0..count)
            .map(|_| sign(chain, &signer, self.queue.next_id(), expiry_ms, ops.clone()).into())
            .collect();
        self.submit_as_client(at, GROUP, list.clone());

        // Only the members of a BFT group make batches.
        let makes_batches =
            at < self.scenario.nodes && !self.scenario.engine_of(GROUP).faults().trusts_members();
        let per_block = if makes_batches { batch_capacity(&self.genesis.parameters) } else { BLOCK_BYTES };
        let (watch, at_us) = (&mut self.plan.surge, self.queue.now_us());
        for tx in &list {
            if self.nodes.node(at).process.as_ref().is_some_and(|it| it.host.is_pending(&tx.id())) {
                let charge = tx.size() as u64 * BLOCK_BYTES / per_block;
                watch.accepted.insert(tx.id(), Accepted { node: at, at_us, committed_us: None, charge });
            } else {
                watch.refused.insert(tx.id());
            }
        }
        list.iter().all(|tx| watch.accepted.contains_key(&tx.id()))
    }
}
