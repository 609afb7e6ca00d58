//! The buffer of outgoing transactions, and its batching delay.

use crate::event::Now;
use crate::stretch::{self, MAX_UNCROWDED};
use std::time::Duration;
use witan_consensus::engine::Tick;
use witan_ledger::Mempool;
use witan_ledger::mempool::Parked;
use witan_types::{IdentifiedTransaction, TxId};

/// The normal batching delay: transactions that arrive within it are sent together.
const DELAY: Duration = Duration::from_millis(5);
/// The delay while the previous batch is uncertified or the host is crowded (see `stretch`). Larger batches
/// cost busy members less per transaction.
const BUSY_DELAY: Duration = Duration::from_millis(50);
/// Upper bound on the delay, whatever the CPU pressure.
const MAX_DELAY: Duration = Duration::from_millis(400);
/// The delay in crash-fault groups. They create no batches, so waiting saves only messages, not signatures.
const UNBATCHED_DELAY: Duration = Duration::from_millis(2);
/// The default minimum batch size in bytes. Smaller amounts of transactions are forwarded to mempools
/// unbatched.
pub const MIN_BATCH_BYTES: usize = 4 * 1024;
/// A buffer of this many bytes is flushed without further delay.
const FULL_BYTES: usize = 96 * 1024;

#[derive(Debug)]
pub(super) struct Buffer {
    min_batch_bytes: usize,
    transactions: Vec<IdentifiedTransaction>,
    bytes: usize,
    flushed: Option<Tick>,
    /// The last transaction of the latest flush.
    last_sent: Option<TxId>,
}

fn size(list: &[IdentifiedTransaction]) -> usize {
    list.iter().map(IdentifiedTransaction::size).sum()
}

impl Buffer {
    pub(super) fn new(min_batch_bytes: usize) -> Buffer {
        Buffer { min_batch_bytes, transactions: Vec::new(), bytes: 0, flushed: None, last_sent: None }
    }

    pub(super) fn extend(&mut self, list: Vec<IdentifiedTransaction>) {
        self.bytes += size(&list);
        self.transactions.extend(list);
    }

    pub(super) fn take(&mut self, now: Now) -> Vec<IdentifiedTransaction> {
        (self.bytes, self.flushed) = (0, Some(now.tick));
        self.last_sent = self.transactions.last().map(IdentifiedTransaction::id);
        std::mem::take(&mut self.transactions)
    }

    /// Whether the buffer holds little and the previous flush is decided, so that waiting would gather nothing. A block
    /// has already dealt with a parked transaction, unless it is withheld.
    pub(super) fn is_alone(&self, mempool: &Mempool, factor: u32) -> bool {
        let is_undecided = |id: TxId| {
            mempool.contains(&id) && matches!(mempool.obstacle(&id), None | Some(Parked::Withheld))
        };
        let is_little = self.transactions.len() == 1 || self.bytes < self.min_batch_bytes;
        is_little && factor <= MAX_UNCROWDED && !self.last_sent.is_some_and(is_undecided)
    }

    /// Whether the transactions reach the minimum batch size.
    pub(super) fn fills_batch(&self, list: &[IdentifiedTransaction]) -> bool {
        size(list) >= self.min_batch_bytes
    }

    /// Time until the next flush, or `None` if the buffer is empty.
    pub(super) fn delay(
        &self,
        now: Now,
        factor: u32,
        makes_batches: bool,
        is_busy: bool,
    ) -> Option<Duration> {
        let base = if is_busy || factor > MAX_UNCROWDED { BUSY_DELAY } else { DELAY };
        let delay = if makes_batches { base.saturating_mul(factor).min(MAX_DELAY) } else { UNBATCHED_DELAY };
        let since = self.flushed.filter(|_| self.bytes < FULL_BYTES);
        let left = since.map_or(Duration::ZERO, |since| stretch::time_left(delay, since, now, factor));
        (!self.transactions.is_empty()).then_some(left)
    }
}
