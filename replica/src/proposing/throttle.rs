//! Rate limit for expensive transactions during a flood. Receipts copy what gets return, so a few bytes of requests would otherwise
//! write a megabyte in every block, as fast as blocks can be made.

use super::pacing::TIMEOUT_BY_GAP;
use crate::event::Now;
use crate::replica::Replica;
use std::time::Duration;
use witan_consensus::engine::{Draft, Engine, Tick, Turn};
use witan_ledger::Store;
use witan_ledger::execute::MAX_RECEIPT_BYTES;

/// Waiting expensive transactions are a flood once their receipts would fill 64 blocks.
const FLOOD_BYTES: usize = 64 * MAX_RECEIPT_BYTES;
/// The receipt bytes that they may then write in a millisecond: about two full blocks a second.
const BYTES_PER_MS: u64 = 2 * 1024;
/// The longest that they wait after a block, in milliseconds.
const MAX_DEBT_MS: u64 = 1_000;
/// How long a leader that has only throttled transactions waits before it selects again.
const PAUSE: Duration = Duration::from_millis(25);

/// When expensive transactions may go next.
#[derive(Debug, Default)]
pub(crate) struct Throttle {
    /// The block time at which the receipts written so far are paid for; Unix milliseconds.
    paid_at_ms: u64,
    /// Until when this leader does not select again.
    paused_until: Option<Tick>,
}

impl Throttle {
    /// A block of this time executed expensive transactions with so many receipt bytes.
    pub(crate) fn executed(&mut self, time_ms: u64, receipt_bytes: usize) {
        let paid_at_ms = self.paid_at_ms.max(time_ms).saturating_add(receipt_bytes as u64 / BYTES_PER_MS);
        self.paid_at_ms = paid_at_ms.min(time_ms.saturating_add(MAX_DEBT_MS));
    }

    /// Time left in a pause at this turn.
    pub(super) fn pause_left(&self, now: Now, turn: &Turn) -> Option<Duration> {
        let left = self.paused_until?.0.saturating_sub(now.tick.0);
        (!left.is_zero() && !turn.at_once).then_some(left)
    }
}

impl<E: Engine + Send, S: Store + Send> Replica<E, S> {
    /// Whether a block of this time leaves expensive transactions out. Those in ancestors are paid for only once they execute, so a
    /// pipeline holds one block of them.
    pub(super) fn is_throttled(&self, time_ms: u64) -> bool {
        let mut carried = self.proposing.ancestors().flat_map(|block| &block.transactions);
        self.mempool.expensive_bytes() > FLOOD_BYTES
            && (time_ms < self.proposing.throttle.paid_at_ms
                || carried.any(|id| self.mempool.cost(id).is_some_and(|cost| cost.is_expensive())))
    }

    /// Starts a pause instead of a block that the throttle left empty. The other members see waiting work, so the block is made
    /// anyway well before they time out.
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
