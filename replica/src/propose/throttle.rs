//! Rate limit for expensive transactions during a flood. Receipts copy the values that gets return, so a few
//! bytes of requests could otherwise write a megabyte per block at the full block rate.

use super::pacing::TIMEOUT_BY_GAP;
use crate::event::Now;
use crate::replica::Replica;
use std::time::Duration;
use witan_consensus::engine::{Draft, Engine, Tick, Turn};
use witan_ledger::Store;
use witan_ledger::execute::MAX_RECEIPT_BYTES;

/// Pending expensive transactions count as a flood once their receipts would fill 64 blocks.
const FLOOD_BYTES: usize = 64 * MAX_RECEIPT_BYTES;
/// The receipt bytes allowed per millisecond during a flood: about two full blocks a second.
const BYTES_PER_MS: u64 = 2 * 1024;
/// Maximum delay of expensive transactions after a block, in milliseconds.
const MAX_DEBT_MS: u64 = 1_000;
/// Retry interval for a leader whose only pending transactions are throttled.
const PAUSE: Duration = Duration::from_millis(25);

/// The rate limiter's state.
#[derive(Debug, Default)]
pub(crate) struct Throttle {
    /// The block time at which the rate limit has covered all receipts written so far, in Unix milliseconds.
    paid_at_ms: u64,
    /// The end of the leader's current pause in selecting transactions.
    paused_until: Option<Tick>,
}

impl Throttle {
    /// Charges the receipt bytes of the expensive transactions that a block executed at `time_ms`.
    pub(crate) fn executed(&mut self, time_ms: u64, receipt_bytes: usize) {
        let paid_at_ms = self.paid_at_ms.max(time_ms).saturating_add(receipt_bytes as u64 / BYTES_PER_MS);
        self.paid_at_ms = paid_at_ms.min(time_ms.saturating_add(MAX_DEBT_MS));
    }

    /// Time left in the pause, unless the turn needs an immediate block.
    pub(super) fn pause_left(&self, now: Now, turn: &Turn) -> Option<Duration> {
        let left = self.paused_until?.0.saturating_sub(now.tick.0);
        (!left.is_zero() && !turn.at_once).then_some(left)
    }
}

impl<E: Engine + Send, S: Store + Send> Replica<E, S> {
    /// Whether a block at `time_ms` must omit expensive transactions. Those in ancestors are charged only on
    /// execution, so the pipeline may hold only one block of them.
    pub(super) fn is_throttled(&self, time_ms: u64) -> bool {
        let mut carried = self.proposing.ancestors().flat_map(|block| &block.transactions);
        self.mempool.expensive_bytes() > FLOOD_BYTES
            && (time_ms < self.proposing.throttle.paid_at_ms
                || carried.any(|id| self.mempool.cost(id).is_some_and(|cost| cost.is_expensive())))
    }

    /// Pauses instead of proposing a block that the throttle left empty. The other members see pending work,
    /// so the leader proposes anyway well before they time out.
    pub(super) fn pause_if_throttled(&mut self, now: Now, turn: &Turn, draft: &Draft) -> Option<Duration> {
        let is_empty = draft.payload.batches.is_empty() && draft.payload.envelopes.is_empty();
        if !is_empty || turn.at_once || !self.is_throttled(draft.time_ms) || self.has_due_news(now) {
            return None;
        }
        let longest = Duration::from_millis(self.ledger.parameters().base_timeout_ms / TIMEOUT_BY_GAP);
        let waited = now.tick.0.saturating_sub(self.proposing.parent(turn).0.0);
        let pause = Some(longest.saturating_sub(waited).min(PAUSE)).filter(|pause| !pause.is_zero())?;
        self.proposing.throttle.paused_until = Some(Tick(now.tick.0.saturating_add(pause)));
        Some(pause)
    }
}
