//! Block timing: immediate when there is work, delayed under load to fill blocks, and periodic when idle.

use super::Progress;
use super::undecided::UndecidedBlocks;
use crate::batches::BatchStore;
use crate::context::Context;
use crate::event::{Now, Round};
use crate::faults::PlantedFault;
use crate::relay::Inbox;
use crate::stretch;
use std::time::Duration;
use witan_consensus::engine::{Tick, Turn};
use witan_ledger::cost::batch_capacity;
use witan_ledger::mempool::Parked;
use witan_ledger::{Ledger, MAX_NAMED_BATCHES, Mempool, Store};
use witan_types::{BatchName, Hash, Height};

/// A minimum interval between blocks under load, which amortizes the fixed cost of a block.
#[derive(Clone, Copy)]
struct Pace {
    /// The load threshold: the number of transactions in all undecided ancestors, or in the parent alone
    /// (decided or not).
    min_transactions: usize,
    gap: Duration,
}

impl Pace {
    /// Whether the leader delays its block, which it does under CPU pressure or load. It stops once as many
    /// new transactions are pending as the parent had, because closed-loop clients have then all resubmitted.
    fn applies(self, has_cpu_pressure: bool, in_parent: usize, undecided: usize, new: usize) -> bool {
        let is_loaded = in_parent.max(undecided) >= self.min_transactions;
        let all_resubmitted = in_parent >= self.min_transactions && new >= in_parent;
        (has_cpu_pressure || is_loaded) && !all_resubmitted
    }
}

/// Upper bound on the leader's delay, whatever the CPU pressure.
const MAX_GAP: Duration = Duration::from_millis(400);
/// Pacing in BFT groups, where a block costs every member a quorum of signatures.
const BFT_PACE: Pace = Pace { min_transactions: 256, gap: stretch::BASE_INTERVAL };
/// Pacing in crash-fault groups, where blocks are unsigned and cost only messages and writes.
const CRASH_FAULT_PACE: Pace = Pace { min_transactions: 4, gap: Duration::from_millis(20) };
/// The longest wait for a round, from the parent's arrival.
const MAX_ROUND_WAIT: Duration = Duration::from_millis(100);
/// From this many transactions on, a block amortizes its cost, and its shard keeps its own pace.
const MAX_ROUND_TRANSACTIONS: usize = 256;
/// That limit under CPU pressure, where the spacing of blocks saves more than a round does.
const MAX_PRESSED_ROUND_TRANSACTIONS: usize = 32;

/// The block time of the next deadline: a cross-shard timeout or retry, or the end of a parked transaction's
/// lifetime, of its backoff, or of a claim that blocks it.
pub(super) fn next_deadline_ms<S: Store>(ledger: &Ledger<S>, mempool: &Mempool) -> Option<u64> {
    let parked = mempool.parked_until_ms().map(|until_ms| until_ms.saturating_add(1));
    let claims = if mempool.is_parked_on_locks() { ledger.claims_until_ms() } else { None };
    [ledger.next_due_ms(), parked, claims, mempool.backoff_until_ms()].into_iter().flatten().min()
}

/// A read-only view of the pending work at one moment.
pub(crate) struct Pacing<'a, S> {
    pub(super) cx: &'a Context<S>,
    pub(super) now: Now,
    pub(super) mempool: &'a Mempool,
    pub(super) batches: &'a BatchStore,
    pub(super) inbox: &'a Inbox,
    pub(super) undecided: &'a UndecidedBlocks,
}

impl<S: Store> Pacing<'_, S> {
    /// Whether a block is needed: transactions, batches or envelopes are pending, a deadline has passed, or
    /// the group has long been idle. Idleness counts only after two intervals, which gives the leader one to
    /// spare.
    pub(crate) fn has_work(&self) -> bool {
        self.mempool.has_unparked()
            || (self.cx.mutant.is(PlantedFault::WithheldIsWork)
                && self.mempool.is_parked_on(&Parked::Withheld))
            || self.ready_batches(&[]).next().is_some()
            || self.has_envelopes()
            || self.passed_deadline().is_some()
            || self.idle_for() >= self.idle_interval().saturating_mul(2)
    }

    /// The delay before proposing for this turn, or `None` to propose now. Advances the mempool scan cursor.
    pub(super) fn delay(
        &self,
        turn: &Turn,
        scan_from: &mut u64,
        Progress { sealed, is_first_block_due, .. }: Progress,
    ) -> Option<Duration> {
        let gap = self.block_time_left(turn).max(self.pace_left(turn, sealed));
        if gap.is_some()
            || turn.at_once
            || self.has_new_transactions(scan_from)
            || self.has_envelopes()
            || self.has_unhandled_deadline()
        {
            return gap;
        }
        if !turn.ancestors.is_empty() {
            // The ancestors get decided without this block, and the engine then announces the turn again.
            return Some(self.idle_interval());
        }
        Some(self.idle_left()).filter(|left| !left.is_zero() && !is_first_block_due)
    }

    /// The longest delay after the parent: half the base timeout, so that followers do not time out.
    fn max_delay(&self) -> Duration {
        Duration::from_millis(self.cx.ledger.parameters().base_timeout_ms / 2)
    }

    /// The time that the leader may still wait without risking a timeout.
    pub(super) fn time_before_timeout(&self, turn: &Turn) -> Duration {
        let (arrived, _) = self.undecided.parent(&turn.parent);
        self.max_delay().saturating_sub(self.now.tick.0.saturating_sub(arrived.0))
    }

    fn has_envelopes(&self) -> bool {
        self.inbox.needs_block(&self.cx.ledger, self.mempool, self.undecided.envelopes())
    }

    fn passed_deadline(&self) -> Option<u64> {
        next_deadline_ms(&self.cx.ledger, self.mempool).filter(|due_ms| *due_ms <= self.cx.clock_ms(self.now))
    }

    /// Whether a deadline has passed that no ancestor of the turn handles.
    pub(super) fn has_unhandled_deadline(&self) -> bool {
        self.passed_deadline().is_some_and(|due_ms| !self.undecided.handles_deadline(due_ms))
    }

    fn idle_for(&self) -> Duration {
        self.now.tick.0.saturating_sub(self.undecided.executed_at().0)
    }

    fn idle_interval(&self) -> Duration {
        Duration::from_millis(self.cx.ledger.parameters().idle_interval_ms)
    }

    /// Time until an idle group's next block: the next multiple of the idle interval on the median clock, and
    /// at most one interval after the last block. The alignment lets a network's groups share fsyncs.
    fn idle_left(&self) -> Duration {
        let interval_ms = self.cx.ledger.parameters().idle_interval_ms;
        let due_ms = self.cx.ledger.tip().time_ms.saturating_add(1).checked_next_multiple_of(interval_ms);
        let left = Duration::from_millis(due_ms.unwrap_or(0).saturating_sub(self.cx.clock_ms(self.now)));
        left.min(self.idle_interval().saturating_sub(self.idle_for()))
    }

    /// Time left in the configured block time, measured on the median clock that also timestamps blocks.
    fn block_time_left(&self, turn: &Turn) -> Option<Duration> {
        let gap = Some(self.cx.ledger.parameters().block_time_ms).filter(|gap| *gap > 0)?;
        let left = turn.parent_time_ms.saturating_add(gap).saturating_sub(self.cx.clock_ms(self.now));
        (left > 0).then(|| Duration::from_millis(left.min(gap)))
    }

    /// Time left in the pacing delay under load or CPU pressure. It uses local clocks, so the parent's
    /// proposer cannot influence it. Time spent in a failed round counts toward it, and a full block is not
    /// delayed. In a round, the wait for the other shards replaces it.
    fn pace_left(&self, turn: &Turn, sealed: Height) -> Option<Duration> {
        let (pace, factor) =
            (if self.cx.members.is_bft() { BFT_PACE } else { CRASH_FAULT_PACE }, self.cx.stretch);
        let (arrived, in_parent) = self.undecided.parent(&turn.parent);
        if self.is_in_round(in_parent) {
            return self
                .round_left(arrived, turn.height.saturating_sub(1) > sealed)
                .filter(|_| !turn.at_once);
        }
        let applies = pace.applies(factor > 1, in_parent, self.undecided.transactions(), self.new_inline());
        let gap = pace.gap.saturating_mul(factor).min(MAX_GAP).min(self.max_delay());
        let left = stretch::time_left(gap, arrived, self.now, factor);
        (applies && !turn.at_once && !left.is_zero() && !self.is_block_full()).then_some(left)
    }

    fn is_in_round(&self, in_parent: usize) -> bool {
        let limit = if self.cx.stretch > 1 { MAX_PRESSED_ROUND_TRANSACTIONS } else { MAX_ROUND_TRANSACTIONS };
        self.cx.round != Round::Alone && in_parent.max(self.undecided.transactions()) < limit
    }

    /// Time left in the wait for the parent's seal and for the neighbouring shards.
    fn round_left(&self, arrived: Tick, is_parent_unsealed: bool) -> Option<Duration> {
        let waited = self.now.tick.0.saturating_sub(arrived.0);
        let left = MAX_ROUND_WAIT.min(self.max_delay()).saturating_sub(waited);
        let waits = is_parent_unsealed || self.cx.round == Round::Waiting;
        (waits && !left.is_zero() && !self.is_block_full()).then_some(left)
    }

    /// The time for which the leader may still wait for its round after the latest executed block.
    pub(crate) fn leader_wait(&self, sealed: Height) -> Option<Duration> {
        let (arrived, in_parent) = self.undecided.last_executed();
        self.is_in_round(in_parent).then(|| self.round_left(arrived, self.cx.ledger.tip().height > sealed))?
    }

    /// Whether the ready batches outside the turn's ancestors already fill a block.
    fn is_block_full(&self) -> bool {
        let included = self.undecided.batches();
        let names = self.ready_batches(&included).take(MAX_NAMED_BATCHES);
        let (count, bytes) =
            names.fold((0, 0), |(count, bytes), name| (count + 1, bytes + u64::from(name.bytes)));
        count == MAX_NAMED_BATCHES || bytes >= batch_capacity(self.cx.ledger.parameters())
    }

    /// The batches outside `included` that a block proposed now could reference, oldest first.
    fn ready_batches(&self, included: &[Hash]) -> impl Iterator<Item = BatchName> {
        let clock_ms = self.cx.clock_ms(self.now);
        let expiries = clock_ms..=clock_ms.saturating_add(self.cx.ledger.parameters().max_tx_lifetime_ms);
        let names = self.batches.ready().map(|entry| entry.name);
        names.filter(move |name| expiries.contains(&name.until_ms) && !included.contains(&name.digest))
    }

    /// A lower bound on the number of pending unbatched transactions that are in no ancestor of the turn.
    fn new_inline(&self) -> usize {
        self.mempool.unparked().saturating_sub(self.undecided.inline().map(<[_]>::len).sum())
    }

    /// Whether any pending transaction is in no ancestor of the turn. The cursor avoids rescanning the mempool.
    fn has_new_transactions(&self, scan_from: &mut u64) -> bool {
        if self.ready_batches(&self.undecided.batches()).next().is_some() || self.new_inline() > 0 {
            return true;
        }
        let first = self.mempool.since(*scan_from).find(|(_, tx)| !self.undecided.contains_inline(&tx.id()));
        *scan_from = first.map_or(self.mempool.next_arrival(), |(arrival, _)| arrival);
        first.is_some()
    }
}

#[cfg(test)]
mod tests;
