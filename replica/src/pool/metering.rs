//! Keeps unlisted signers within their limits before execution, because a transaction that fails there is already stored.
//!
//! Each member admits as much as the bucket holds, so together they can admit more. Leaders propose only what it holds, and
//! the excess is parked.

use crate::context::Context;
use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use witan_ledger::configuration::{Meter, OpenBudget};
use witan_ledger::mempool::Parked;
use witan_ledger::two_phase::Message;
use witan_ledger::{Executed, Mempool, Store};
use witan_types::codec::encoded_length;
use witan_types::{Hash, IdentifiedTransaction, NodeId, TxId, Wire as _};

/// Parked transactions are retried at multiples of this block time, so that all members expect the same blocks.
const RETRY_MS: u64 = 500;
/// How long after a read has aborted its votes are still charged, in block time.
const LATE_VOTE_MS: u64 = 60_000;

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
    /// The metered reads for which votes may arrive. The coordinator's table and the bucket bound them.
    crossing: BTreeMap<TxId, CrossingRead>,
}

/// A metered read that has asked other shards for their values.
#[derive(Debug)]
struct CrossingRead {
    base_charge: usize,
    /// Withheld from proposals while it runs, or a whole flood would start before its first value is charged.
    reserve: usize,
    last_running_ms: u64,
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

    /// What a bucket holds for proposals.
    fn unreserved<S: Store>(&self, cx: &Context<S>, meter: Meter, now_ms: u64) -> Option<OpenBudget> {
        let reserved = match meter {
            Meter::Budget => 0,
            Meter::Reads => self.crossing.values().map(|read| read.reserve).sum(),
        };
        Some(self.bucket(cx, meter)?.charged(reserved, now_ms))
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
            if self.unreserved(cx, limit, tip.time_ms).is_some_and(|it| it.is_empty(tip.time_ms)) {
                let metered = mempool.since(0).filter(|(_, tx)| meter(cx, tx) == Some(limit));
                for id in metered.map(|(_, tx)| tx.id()).collect::<Vec<_>>() {
                    mempool.park(&id, Parked::Backoff(until_ms), tip.height);
                }
                self.parked_until_ms.insert(limit, until_ms);
            }
        }
    }

    fn read_bytes<S: Store>(&mut self, cx: &Context<S>, executed: &Executed) -> usize {
        let (payload, now_ms) = (&executed.commit.block.payload, cx.ledger.tip().time_ms);
        let is_running = |id: &TxId| cx.ledger.coordinator_record(id).is_some();
        let (mut bytes, mut included) = (0, BTreeSet::new());
        for tx in payload.transactions().filter(|tx| meter(cx, tx) == Some(Meter::Reads)) {
            let base_charge = OpenBudget::base_charge(&tx.transaction);
            bytes += base_charge;
            included.insert(tx.id());
            if is_running(&tx.id()) {
                let reserve = cx.ledger.read_reserve(&tx.transaction);
                self.crossing.insert(tx.id(), CrossingRead { base_charge, reserve, last_running_ms: now_ms });
            }
        }
        // Each attempt stores a prepare and a vote, even if the read returns nothing in the end.
        for message in payload.envelopes.iter().flat_map(|envelope| &envelope.contents.messages) {
            if !self.crossing.is_empty()
                && let Ok(Message::Vote { id, .. }) = Message::decode(message)
                && let Some(read) = self.crossing.get(&id)
            {
                bytes += read.base_charge + message.len();
            }
        }
        for receipt in &executed.commit.receipts {
            let is_applied = receipt.outcome.reason().is_none();
            if (is_applied && self.crossing.remove(&receipt.id).is_some()) || included.contains(&receipt.id) {
                bytes += encoded_length(&receipt.outcome);
            }
        }
        self.crossing.retain(|id, read| {
            if is_running(id) {
                read.last_running_ms = now_ms;
            } else {
                read.reserve = 0;
            }
            now_ms.saturating_sub(read.last_running_ms) < LATE_VOTE_MS
        });
        bytes
    }

    pub(super) fn allowance<S: Store>(&self, cx: &Context<S>, time_ms: u64) -> Allowance {
        let buckets = [Meter::Budget, Meter::Reads]
            .into_iter()
            .filter_map(|it| Some((it, Cell::new(self.unreserved(cx, it, time_ms)?))));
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
        let Some((limit, bucket)) = meter(cx, tx).and_then(|it| self.buckets.get_key_value(&it)) else {
            return true;
        };
        let has_room = !bucket.get().is_empty(self.time_ms);
        if has_room {
            let reserve = if *limit == Meter::Reads { cx.ledger.read_reserve(&tx.transaction) } else { 0 };
            bucket
                .set(bucket.get().charged(OpenBudget::base_charge(&tx.transaction) + reserve, self.time_ms));
        }
        has_room
    }
}
