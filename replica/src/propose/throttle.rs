//! Rate limit for expensive transactions during a flood. Receipts copy the values that gets return, so a few
//! bytes of requests could otherwise write a megabyte per block at the full block rate.

use super::undecided::UndecidedBlocks;
use crate::event::Now;
use std::time::Duration;
use witan_consensus::engine::{Tick, Turn};
use witan_ledger::Mempool;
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
pub(super) struct Throttle {
    /// The block time at which the rate limit has covered all receipts written so far, in Unix milliseconds.
    paid_at_ms: u64,
    /// The end of the leader's current pause in selecting transactions.
    paused_until: Option<Tick>,
}

impl Throttle {
    /// Charges the receipt bytes of the expensive transactions that a block executed at `time_ms`.
    pub(super) fn charge(&mut self, time_ms: u64, receipt_bytes: usize) {
        let paid_at_ms = self.paid_at_ms.max(time_ms).saturating_add(receipt_bytes as u64 / BYTES_PER_MS);
        self.paid_at_ms = paid_at_ms.min(time_ms.saturating_add(MAX_DEBT_MS));
    }

    /// Time left in the pause, unless the turn needs an immediate block.
    pub(super) fn pause_left(&self, now: Now, turn: &Turn) -> Option<Duration> {
        let left = self.paused_until?.0.saturating_sub(now.tick.0);
        (!left.is_zero() && !turn.at_once).then_some(left)
    }

    /// Whether a block at `time_ms` must omit expensive transactions. Those in ancestors are charged only on
    /// execution, so the pipeline may hold only one block of them.
    pub(super) fn is_active(&self, mempool: &Mempool, undecided: &UndecidedBlocks, time_ms: u64) -> bool {
        let is_expensive = |id| mempool.cost(id).is_some_and(|cost| cost.is_expensive());
        mempool.expensive_bytes() > FLOOD_BYTES
            && (time_ms < self.paid_at_ms || undecided.inline().flatten().any(is_expensive))
    }

    /// Starts a pause of at most `limit`. The other members see pending work, so the leader must propose well
    /// before they time out.
    pub(super) fn pause(&mut self, now: Now, limit: Duration) -> Option<Duration> {
        let pause = Some(limit.min(PAUSE)).filter(|pause| !pause.is_zero())?;
        self.paused_until = Some(Tick(now.tick.0.saturating_add(pause)));
        Some(pause)
    }
}
