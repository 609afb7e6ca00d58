//! Keeps unlisted signers within their limits before execution, because a transaction that fails there is already stored.
//!
//! Each member admits as much as the bucket holds, so together they can admit more. Leaders propose only what it holds, and
//! the excess is parked.

use crate::context::Context;
use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use witan_ledger::configuration::{Meter, OpenBudget};
use witan_ledger::execute::MAX_READ_BYTES;
use witan_ledger::mempool::Parked;
use witan_ledger::{Executed, FailureReason, Mempool, Store};
use witan_types::codec::encoded_length;
use witan_types::{Hash, IdentifiedTransaction, NodeId, TxId};

/// Parked transactions are retried at multiples of this block time, so that all members expect the same blocks.
const RETRY_MS: u64 = 500;

/// The limit that a transaction counts against. The strict reads of validators and listed followers have none.
pub(crate) fn meter<S: Store>(cx: &Context<S>, tx: &IdentifiedTransaction) -> Option<Meter> {
    let is_listed_node = || {
        let node = NodeId(Hash(tx.transaction.signer.0.0));
        cx.directory.validators().iter().any(|it| it.node == node)
            || cx.directory.roster().followers.contains(&node)
    };
    cx.ledger.meter(&tx.transaction).filter(|it| *it == Meter::Budget || !is_listed_node())
}

/// The metered transactions of one replica.
#[derive(Debug, Default)]
pub(super) struct Metering {
    /// The base charge of each one in the mempool, and the sums of those.
    pending: BTreeMap<TxId, (Meter, usize)>,
    pending_bytes: BTreeMap<Meter, usize>,
    /// The block time until which a meter has parked transactions.
    parked_until_ms: BTreeMap<Meter, u64>,
    /// The bucket of `Meter::Reads`. It follows the executed blocks, so members agree on it until one restarts.
    reads: Option<OpenBudget>,
    /// The metered reads that await a receipt. The coordinator's table bounds them.
    running_reads: BTreeSet<TxId>,
}

impl Metering {
    fn bucket<S: Store>(&self, cx: &Context<S>, meter: Meter) -> Option<OpenBudget> {
        match meter {
            Meter::Budget => cx.ledger.open_budget(),
            Meter::Reads => {
                let rate = cx.ledger.open_read_rate()?;
                Some(self.reads.filter(|it| it.bytes_per_minute() == rate).unwrap_or(OpenBudget::new(rate)))
            }
        }
    }

    /// Whether the pending transactions use up a bucket.
    pub(super) fn is_exhausted<S: Store>(&self, cx: &Context<S>, meter: Meter, now_ms: u64) -> bool {
        let pending = self.pending_bytes.get(&meter).copied().unwrap_or(0);
        self.bucket(cx, meter).is_some_and(|it| it.charged(pending, now_ms).is_empty(now_ms))
    }

    pub(super) fn on_added<S: Store>(
        &mut self,
        cx: &Context<S>,
        mempool: &mut Mempool,
        tx: &IdentifiedTransaction,
    ) {
        let Some(meter) = meter(cx, tx) else { return };
        let (bytes, tip) = (OpenBudget::base_charge(&tx.transaction), cx.ledger.tip());
        self.pending.insert(tx.id(), (meter, bytes));
        *self.pending_bytes.entry(meter).or_default() += bytes;
        if let Some(until_ms) = self.parked_until_ms.get(&meter).filter(|it| **it > tip.time_ms) {
            mempool.park(&tx.id(), Parked::Backoff(*until_ms), tip.height);
        }
    }

    pub(super) fn forget(&mut self, id: &TxId) {
        if let Some((meter, bytes)) = self.pending.remove(id) {
            *self.pending_bytes.entry(meter).or_default() -= bytes;
        }
    }

    /// Charges a block's reads, and parks the transactions whose bucket is empty.
    pub(super) fn on_executed<S: Store>(
        &mut self,
        cx: &Context<S>,
        mempool: &mut Mempool,
        executed: &Executed,
    ) {
        let (tip, read_bytes) = (cx.ledger.tip(), self.read_bytes(cx, executed));
        self.reads = self.bucket(cx, Meter::Reads).map(|it| it.charged(read_bytes, tip.time_ms));
        let until_ms = (tip.time_ms - tip.time_ms % RETRY_MS).saturating_add(RETRY_MS);
        for limit in [Meter::Budget, Meter::Reads] {
            if self.bucket(cx, limit).is_some_and(|it| it.is_empty(tip.time_ms)) {
                let metered = mempool.since(0).filter(|(_, tx)| meter(cx, tx) == Some(limit));
                for id in metered.map(|(_, tx)| tx.id()).collect::<Vec<_>>() {
                    mempool.park(&id, Parked::Backoff(until_ms), tip.height);
                }
                self.parked_until_ms.insert(limit, until_ms);
            }
        }
    }

    fn read_bytes<S: Store>(&mut self, cx: &Context<S>, executed: &Executed) -> usize {
        let (commit, mut bytes) = (&executed.commit, 0);
        for tx in commit.block.payload.transactions().filter(|tx| meter(cx, tx) == Some(Meter::Reads)) {
            bytes += OpenBudget::base_charge(&tx.transaction);
            self.running_reads.insert(tx.id());
        }
        for receipt in commit.receipts.iter().filter(|it| self.running_reads.contains(&it.id)) {
            bytes += encoded_length(&receipt.outcome);
            // It returns nothing, but the votes carried its values.
            if receipt.outcome.reason() == Some(FailureReason::ReadTooLarge.name()) {
                bytes += MAX_READ_BYTES * receipt.participants.len();
            }
        }
        self.running_reads.retain(|id| cx.ledger.coordinator_record(id).is_some());
        bytes
    }

    pub(super) fn allowance<S: Store>(&self, cx: &Context<S>, time_ms: u64) -> Allowance {
        let buckets = [Meter::Budget, Meter::Reads]
            .into_iter()
            .filter_map(|it| Some((it, Cell::new(self.bucket(cx, it)?))));
        Allowance { buckets: buckets.collect(), time_ms }
    }
}

/// A copy of the buckets for drafting one block.
pub(crate) struct Allowance {
    buckets: BTreeMap<Meter, Cell<OpenBudget>>,
    time_ms: u64,
}

impl Allowance {
    /// Charges a transaction, and returns whether the block may include it.
    pub(crate) fn take<S: Store>(&self, cx: &Context<S>, tx: &IdentifiedTransaction) -> bool {
        let Some(bucket) = meter(cx, tx).and_then(|it| self.buckets.get(&it)) else { return true };
        let has_room = !bucket.get().is_empty(self.time_ms);
        if has_room {
            bucket.set(bucket.get().charged(OpenBudget::base_charge(&tx.transaction), self.time_ms));
        }
        has_room
    }
}
