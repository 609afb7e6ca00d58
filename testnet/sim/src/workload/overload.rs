//! Runs on modelled hardware in which messages queue and signatures take CPU time, so that a network can be slowed by its
//! own traffic. After a disturbance, it must commit again within [`Overload::DEADLINE`].

use crate::checkers::{Promise, ensure};
use crate::faults::SimFault;
use crate::host::hardware::Hardware;
use crate::scenario::GROUP;
use crate::world::{ReplicaEvent, SimEvent, World};
use std::collections::BTreeSet;
use std::time::Duration;
use witan_checks::{micros, sign};
use witan_ledger::BlockCommit;
use witan_types::{IdentifiedTransaction, Key, Op, SecretKey, TxId, sha256};

/// The start of the disturbance, after the nodes have connected and committed, in microseconds.
pub(crate) const DISTURBS_AT: u64 = 4_000_000;
const SECOND: u64 = 1_000_000;
/// The value size of the puts that fill blocks. Each is large enough to travel in a batch.
const VALUE_BYTES: usize = 16 * 1024;
/// The largest clock offset that a node may report, in milliseconds. All clocks are exact.
const MAX_OFFSET_MS: u64 = 1_000;

/// The configuration of a run under overload.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Overload {
    /// The hardware that the network runs on.
    pub hardware: Hardware,
    /// The CPU time to verify a validator's signature, in nanoseconds.
    pub signature_ns: u64,
    /// The disturbance that the network must recover from.
    pub disturbance: Disturbance,
    /// A mutant with the behaviour of release 0.1.1: every vote is broadcast, every message and signature is verified, and
    /// engines retransmit at a fixed rate.
    pub is_unprotected: bool,
}

/// A temporary disturbance.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Disturbance {
    /// Other processes take most of every machine's CPU, while one transaction arrives.
    Shortage {
        /// Their share.
        percent: u64,
        /// The duration.
        seconds: u64,
    },
    /// The leader crashes, while this many validators each receive a put of 16 KiB.
    LeaderCrash {
        /// The number of puts.
        puts: usize,
    },
}

impl Overload {
    /// The time after a disturbance within which its transactions, and a new one, must commit.
    pub const DEADLINE: Duration = Duration::from_secs(20);
}

/// The measurements of a run under overload.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct OverloadReport {
    /// The time from the end of the disturbance until its transactions had committed, in milliseconds.
    pub recovered_after_ms: Option<u64>,
    /// The bytes of the transactions in the fullest block.
    pub fullest_block_bytes: usize,
    /// The most views in a row that a node saw time out after the disturbance began.
    pub timeouts: u32,
}

/// The state of a run under overload.
#[derive(Debug, Default)]
pub(crate) struct OverloadWatch {
    pub(crate) report: OverloadReport,
    pending: BTreeSet<TxId>,
    ended_us: Option<u64>,
}

impl OverloadWatch {
    pub(crate) fn committed(&mut self, commit: &BlockCommit) {
        let bytes = commit.block.payload.transactions().map(IdentifiedTransaction::size).sum();
        self.report.fullest_block_bytes = self.report.fullest_block_bytes.max(bytes);
        for receipt in &commit.receipts {
            self.pending.remove(&receipt.id);
        }
    }
}

impl World {
    /// Runs one second of the disturbance.
    pub(crate) fn disturb(&mut self, overload: Overload) {
        let second = (self.queue.now_us() - DISTURBS_AT) / SECOND;
        match overload.disturbance {
            Disturbance::Shortage { percent, seconds } if second < seconds => {
                let stolen_ns = overload.hardware.cores * percent * 10_000_000;
                for machine in 0..overload.hardware.machines {
                    self.net.machines.occupy(self.queue.now_us(), machine, stolen_ns);
                }
                if second == 0 {
                    self.submit_put(0, 1);
                }
                return self.queue.schedule(SECOND, SimEvent::PlanStep);
            }
            Disturbance::Shortage { .. } => self.submit_put(0, 1),
            Disturbance::LeaderCrash { puts } => {
                let (leaders, others): (Vec<usize>, Vec<usize>) =
                    self.honest().partition(|at| self.leads(*at, GROUP));
                leaders
                    .into_iter()
                    .for_each(|at| self.inject(SimFault::crash(at), micros(Overload::DEADLINE)));
                self.apply_faults();
                others.into_iter().take(puts).for_each(|at| self.submit_put(at, VALUE_BYTES));
            }
        }
        self.plan.overload.ended_us = Some(self.queue.now_us());
    }

    fn submit_put(&mut self, at: usize, bytes: usize) {
        let (salt, key) =
            (self.queue.next_id(), SecretKey::from_seed(sha256(&[b"witan simulation overload"]).0));
        let put = Op::Put { key: Key(format!("overload-{salt}").into_bytes()), value: vec![7; bytes] };
        let expiry_ms = self.queue.wall_ms() + self.genesis.parameters.max_tx_lifetime_ms * 3 / 4;
        let signed = sign(self.genesis.chain(), &key.under(self.scenario.scheme), salt, expiry_ms, vec![put]);
        let transaction = IdentifiedTransaction::from(signed);
        self.plan.overload.pending.insert(transaction.id());
        self.schedule_replica(0, at, GROUP, ReplicaEvent::Submit(transaction));
    }

    /// Checks the nodes' diagnosis and the deadline, and heals the network once it has recovered.
    pub(crate) fn check_overload(&mut self) {
        if self.scenario.overload().is_none()
            || self.progress.is_healed()
            || self.queue.now_us() < DISTURBS_AT
        {
            return;
        }
        let (observer, now) = (self.scenario.nodes / 2, self.clocks(self.scenario.nodes / 2));
        if let Some(status) = self.nodes.node(observer).replica(GROUP).map(|replica| replica.status(now)) {
            let timeouts = status.consensus.map_or(0, |engine| engine.consecutive_timeouts);
            self.plan.overload.report.timeouts = self.plan.overload.report.timeouts.max(timeouts);
            let offset = status.clocks_ahead_ms.iter().map(|(_, ms)| ms.unsigned_abs()).max().unwrap_or(0);
            self.record_result(ensure(Promise::Innocence, offset <= MAX_OFFSET_MS, || {
                format!("a node reports a clock offset of {offset} ms, but all clocks are exact")
            }));
        }
        let Some(waited_us) = self.plan.overload.ended_us.map(|ended| self.queue.now_us() - ended) else {
            return;
        };
        if self.plan.overload.pending.is_empty() {
            self.plan.overload.report.recovered_after_ms = Some(waited_us / 1_000);
            self.plan.counts = true;
            return self.heal();
        }
        let pending = self.plan.overload.pending.len();
        self.record_result(ensure(Promise::Liveness, waited_us < micros(Overload::DEADLINE), || {
            format!(
                "{pending} transactions have not committed {:?} after the disturbance",
                Overload::DEADLINE
            )
        }));
    }
}
