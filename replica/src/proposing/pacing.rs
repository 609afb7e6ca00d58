//! When a block is made: at once if there is work, later where blocks had better carry more, and now and then if there is none.

use crate::event::{Effects, Now, Timer};
use crate::replica::Replica;
use crate::stretch;
use std::time::Duration;
use witan_consensus::engine::{Engine, Turn};
use witan_ledger::{MAX_NAMED_BATCHES, Store};
use witan_types::{FaultModel, IdentifiedTransaction};

/// When blocks keep a distance, so that each carries what comes meanwhile: it costs every member the same, whatever it carries.
#[derive(Clone, Copy)]
struct Pace {
    /// So many transactions are in blocks that are not decided yet, or in the parent alone, be it decided or not.
    from_transactions: usize,
    /// How long a leader then waits for more to carry, unless as many wait as the parent carried.
    gap: Duration,
}

impl Pace {
    /// Whether a leader waits for more to carry: where its host's processor is short, or much is under way; but not once as many
    /// fresh ones wait as the parent carried, since clients that go on when they are answered are all back then.
    fn is_kept(self, is_short: bool, in_parent: usize, undecided: usize, fresh: usize) -> bool {
        let is_much = in_parent.max(undecided) >= self.from_transactions;
        let are_back = in_parent >= self.from_transactions && fresh >= in_parent;
        (is_short || is_much) && !are_back
    }
}

/// A leader waits for more to carry no longer than this, however short its host's processor is.
const LONGEST_GAP: Duration = Duration::from_millis(400);
/// Nor does it wait longer than the base time-out divided by this: else others would soon give it up.
pub(super) const TIMEOUT_BY_GAP: u64 = 2;

/// A block costs every member a quorum of signatures.
const SIGNED_PACE: Pace = Pace { from_transactions: 256, gap: stretch::USUAL };
/// Members who trust each other don't sign blocks. A block costs them messages and writes.
const TRUSTED_PACE: Pace = Pace { from_transactions: 4, gap: Duration::from_millis(20) };

impl<E: Engine + Send, S: Store + Send> Replica<E, S> {
    /// Whether a block should be made: transactions wait, the first block is due, or the group was idle for long.
    /// A follower of an idle leader waits one more interval before it calls that work.
    pub(crate) fn has_work(&self, now: Now) -> bool {
        self.mempool.has_unparked()
            || self.has_ready_batch(now, &[])
            || self.has_envelopes()
            || self.is_due(now)
            || self.first_block_due(now)
            || self.idle_for(now) >= self.idle_interval().saturating_mul(2)
    }

    /// The block time at which something is due next: a deadline or an attempt of a transaction across groups, the end of
    /// one that waits for something in the mempool, of its backoff, or of a claim that it waits for.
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

    /// Whether something is due that no ancestor of the turn does.
    pub(super) fn has_due_news(&self, now: Now) -> bool {
        self.is_due(now) && self.next_due_ms().is_some_and(|due_ms| !self.proposing.does_what_is_due(due_ms))
    }

    /// Asks to be woken when something is due, once for each moment.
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

    /// How long to wait before making a block at this turn; `None` if it is time.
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
            // They are decided without this block, and then the engine tells the turn anew.
            return Some(self.idle_interval());
        }
        let left = self.idle_left(now);
        (!left.is_zero() && !self.first_block_due(now)).then_some(left)
    }

    /// What is left until an idle group makes a block: at the next multiple of the interval by the clock of all, so that the groups
    /// of a network are at it together, and few syncs do for all of them. Never later than an interval after the last block.
    fn idle_left(&self, now: Now) -> Duration {
        let interval_ms = self.ledger.parameters().idle_interval_ms;
        let due_ms = self.ledger.tip().time_ms.saturating_add(1).checked_next_multiple_of(interval_ms);
        let clock_ms = self.catch_up.median_clock(now, &self.validators);
        let left = Duration::from_millis(due_ms.unwrap_or(0).saturating_sub(clock_ms));
        left.min(self.idle_interval().saturating_sub(self.idle_for(now)))
    }

    /// What is left of the least time between blocks.
    fn gap_left(&self, now: Now, turn: &Turn) -> Option<Duration> {
        self.block_time_left(now, turn).max(self.pace_left(now, turn))
    }

    /// What is left until the network's block time is over, by the same clocks that give a block its time.
    fn block_time_left(&self, now: Now, turn: &Turn) -> Option<Duration> {
        let gap = self.ledger.parameters().block_time_ms;
        if gap == 0 {
            return None;
        }
        let due = turn.parent_time_ms.saturating_add(gap);
        let left = due.saturating_sub(self.catch_up.median_clock(now, &self.validators));
        (left > 0).then(|| Duration::from_millis(left.min(gap)))
    }

    /// What is left of the distance that blocks keep under load, or where the processor is short, by this node's own clocks: who made the
    /// parent has no say in it. A lost round was distance enough, and a full block keeps none.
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

    /// Whether batches that no ancestor of the turn carries fill a block: it would carry no more later.
    fn is_block_full(&self, now: Now) -> bool {
        let carried = self.proposing.carried_batches();
        let fresh = self.fresh_batches(now, &carried).take(MAX_NAMED_BATCHES);
        fresh.map(|name| u64::from(name.bytes)).sum::<u64>() >= self.ledger.parameters().max_block_bytes
    }

    /// How many transactions at least wait, those in batches left out, that no ancestor of the turn carries.
    fn fresh_transactions(&self) -> usize {
        let carried: usize = self.proposing.ancestors().map(|block| block.transactions.len()).sum();
        self.mempool.unparked().saturating_sub(carried)
    }

    /// Whether a transaction waits that no ancestor of the turn carries. What was looked at is not looked at again.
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
