//! Block timing: immediate when there is work, delayed under load to fill blocks, and periodic when idle.

use crate::event::{Effects, Now, Timer};
use crate::replica::Replica;
use crate::stretch;
use std::time::Duration;
use witan_consensus::engine::{Engine, Turn};
use witan_ledger::{MAX_NAMED_BATCHES, Store};
use witan_types::{FaultModel, IdentifiedTransaction};

/// A minimum interval between blocks under load. It amortizes the fixed cost that each block has for every
/// member.
#[derive(Clone, Copy)]
struct Pace {
    /// The load threshold: the number of transactions in all undecided ancestors, or in the parent alone
    /// (decided or not).
    from_transactions: usize,
    /// The leader's delay above that threshold. It ends once as many transactions are pending as the parent
    /// had.
    gap: Duration,
}

impl Pace {
    /// Whether the leader delays its block, which it does under CPU pressure or load. It stops once as many
    /// new transactions are pending as the parent had, because closed-loop clients have then all resubmitted.
    fn is_kept(self, is_short: bool, in_parent: usize, undecided: usize, fresh: usize) -> bool {
        let is_much = in_parent.max(undecided) >= self.from_transactions;
        let are_back = in_parent >= self.from_transactions && fresh >= in_parent;
        (is_short || is_much) && !are_back
    }
}

/// Upper bound on the leader's delay, whatever the CPU pressure.
const LONGEST_GAP: Duration = Duration::from_millis(400);
/// The delay is also capped at the base timeout divided by this, so that followers do not time out.
pub(super) const TIMEOUT_BY_GAP: u64 = 2;

/// Pacing in BFT groups, where a block costs every member a quorum of signatures.
const SIGNED_PACE: Pace = Pace { from_transactions: 256, gap: stretch::USUAL };
/// Pacing in crash-fault groups, where blocks are unsigned and cost only messages and writes.
const TRUSTED_PACE: Pace = Pace { from_transactions: 4, gap: Duration::from_millis(20) };

impl<E: Engine + Send, S: Store + Send> Replica<E, S> {
    /// Whether a block is needed: transactions, batches or envelopes are pending, a deadline or the first
    /// block is due, or the group has long been idle. Idleness counts only after two intervals, which gives
    /// the leader one to spare.
    pub(crate) fn has_work(&self, now: Now) -> bool {
        self.mempool.has_unparked()
            || self.has_ready_batch(now, &[])
            || self.has_envelopes()
            || self.is_due(now)
            || self.first_block_due(now)
            || self.idle_for(now) >= self.idle_interval().saturating_mul(2)
    }

    /// The block time of the next deadline: a cross-shard timeout or retry, or the end of a parked
    /// transaction's lifetime, of its backoff, or of a claim that blocks it.
    fn next_due_ms(&self) -> Option<u64> {
        let parked = self.mempool.parked_until_ms().map(|until_ms| until_ms.saturating_add(1));
        let claims = if self.mempool.is_parked_on_locks() { self.ledger.claims_until_ms() } else { None };
        self.ledger
            .next_due_ms()
            .into_iter()
            .chain(parked)
            .chain(claims)
            .chain(self.mempool.backoff_until_ms())
            .min()
    }

    fn is_due(&self, now: Now) -> bool {
        let clock_ms = || self.catch_up.median_clock(now, &self.validators);
        self.next_due_ms().is_some_and(|due_ms| due_ms <= clock_ms())
    }

    /// Whether a deadline has passed that no ancestor of the turn handles.
    pub(super) fn has_due_news(&self, now: Now) -> bool {
        self.is_due(now) && self.next_due_ms().is_some_and(|due_ms| !self.proposing.does_what_is_due(due_ms))
    }

    /// Sets `Timer::Due` for the next deadline, once per deadline.
    pub(crate) fn wake_when_due(&mut self, now: Now, effects: &mut Effects) {
        let due_ms = self.next_due_ms();
        if due_ms == self.due_timer {
            return;
        }
        let clock_ms = self.catch_up.median_clock(now, &self.validators);
        if let Some(wait_ms) = due_ms.and_then(|due_ms| due_ms.checked_sub(clock_ms)).filter(|wait| *wait > 0)
        {
            effects.timers.push((Timer::Due, Duration::from_millis(wait_ms.min(60_000))));
            self.due_timer = due_ms;
        }
    }

    fn first_block_due(&self, now: Now) -> bool {
        self.ledger.tip().height == 0 && self.connected_validators(now).len() >= self.committee.quorum()
    }

    fn idle_for(&self, now: Now) -> Duration {
        now.tick.0.saturating_sub(self.proposing.last_block.0)
    }

    fn idle_interval(&self) -> Duration {
        Duration::from_millis(self.ledger.parameters().idle_interval_ms)
    }

    /// The delay before proposing for this turn, or `None` to propose now.
    pub(super) fn wait_before_block(&mut self, now: Now, turn: &Turn) -> Option<Duration> {
        let gap = self.gap_left(now, turn);
        if gap.is_some()
            || turn.at_once
            || self.has_news(now)
            || self.has_envelopes()
            || self.has_due_news(now)
        {
            return gap;
        }
        if !turn.ancestors.is_empty() {
            // The ancestors get decided without this block, and the engine then announces the turn again.
            return Some(self.idle_interval());
        }
        let left = self.idle_left(now);
        (!left.is_zero() && !self.first_block_due(now)).then_some(left)
    }

    /// Time until an idle group's next block: the next multiple of the idle interval on the median clock, and
    /// at most one interval after the last block. The alignment lets a network's groups share fsyncs.
    fn idle_left(&self, now: Now) -> Duration {
        let interval_ms = self.ledger.parameters().idle_interval_ms;
        let due_ms = self.ledger.tip().time_ms.saturating_add(1).checked_next_multiple_of(interval_ms);
        let clock_ms = self.catch_up.median_clock(now, &self.validators);
        let left = Duration::from_millis(due_ms.unwrap_or(0).saturating_sub(clock_ms));
        left.min(self.idle_interval().saturating_sub(self.idle_for(now)))
    }

    /// Time left in the minimum interval between blocks.
    fn gap_left(&self, now: Now, turn: &Turn) -> Option<Duration> {
        self.block_time_left(now, turn).max(self.pace_left(now, turn))
    }

    /// Time left in the configured block time, measured on the median clock that also timestamps blocks.
    fn block_time_left(&self, now: Now, turn: &Turn) -> Option<Duration> {
        let gap = self.ledger.parameters().block_time_ms;
        if gap == 0 {
            return None;
        }
        let due = turn.parent_time_ms.saturating_add(gap);
        let left = due.saturating_sub(self.catch_up.median_clock(now, &self.validators));
        (left > 0).then(|| Duration::from_millis(left.min(gap)))
    }

    /// Time left in the pacing delay under load or CPU pressure. It uses local clocks, so the parent's
    /// proposer cannot influence it. Time spent in a failed round counts toward it, and a full block is not
    /// delayed.
    fn pace_left(&self, now: Now, turn: &Turn) -> Option<Duration> {
        let pace = match self.committee.faults() {
            FaultModel::Byzantine => SIGNED_PACE,
            FaultModel::Crash => TRUSTED_PACE,
        };
        let (parent, in_parent) = self.proposing.parent(turn);
        let (undecided, fresh) = (self.proposing.undecided_transactions(), self.fresh_transactions());
        let is_kept = !turn.at_once && pace.is_kept(self.stretch > 1, in_parent, undecided, fresh);
        let timeout = Duration::from_millis(self.ledger.parameters().base_timeout_ms / TIMEOUT_BY_GAP);
        let gap = pace.gap.saturating_mul(self.stretch).min(LONGEST_GAP).min(timeout);
        let left = stretch::left_of(gap, parent, now, self.stretch);
        (is_kept && !left.is_zero() && !self.is_block_full(now)).then_some(left)
    }

    /// Whether the ready batches outside the turn's ancestors already fill a block, so that waiting gains
    /// nothing.
    fn is_block_full(&self, now: Now) -> bool {
        let carried = self.proposing.carried_batches();
        let fresh = self.fresh_batches(now, &carried).take(MAX_NAMED_BATCHES);
        fresh.map(|name| u64::from(name.bytes)).sum::<u64>() >= self.ledger.parameters().max_block_bytes
    }

    /// A lower bound on the number of pending unbatched transactions that are in no ancestor of the turn.
    fn fresh_transactions(&self) -> usize {
        let carried: usize = self.proposing.ancestors().map(|block| block.transactions.len()).sum();
        self.mempool.unparked().saturating_sub(carried)
    }

    /// Whether any pending transaction is in no ancestor of the turn. A cursor avoids rescanning the mempool.
    fn has_news(&mut self, now: Now) -> bool {
        if self.has_ready_batch(now, &self.proposing.carried_batches()) {
            return true;
        }
        if self.fresh_transactions() > 0 {
            return true;
        }
        let mut waiting = self.mempool.since(self.proposing.news_from);
        let is_new = |known: &IdentifiedTransaction| !self.proposing.is_repeated(&known.id());
        let news = waiting.find(|(_, known)| is_new(known)).map(|(arrival, _)| arrival);
        self.proposing.news_from = news.unwrap_or(self.mempool.next_arrival());
        news.is_some()
    }
}

#[cfg(test)]
mod tests;
