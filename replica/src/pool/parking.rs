//! Parking of deferred transactions until their obstacle clears, so that they do not count as pending work.

use std::collections::{BTreeMap, BTreeSet};
use witan_ledger::cost::EntrySizes;
use witan_ledger::mempool::Parked;
use witan_ledger::{Executed, Ledger, Mempool, Stopped, Store};
use witan_types::{Key, TxId};

/// Transactions parked for lack of cross-shard capacity are retried after a block: one for each cross-shard
/// transaction that ended in it, plus this many.
const EXTRA_RETRIES: usize = 16;
/// The number of transactions parked on a key that are retried when it is first unlocked.
const FIRST_KEY_RETRIES: usize = 4;

/// Unlocked keys on which transactions are still parked.
#[derive(Debug, Default)]
pub(super) struct UnlockedKeys {
    /// Keys with no conflict since they were unlocked, each with the number of locking transactions to retry
    /// next.
    retries: BTreeMap<Key, usize>,
    /// Keys for which only non-locking transactions were retried. The locking ones go next.
    skipped: BTreeSet<Key>,
    /// The moves that paused their slots after the previous block.
    pausing: Vec<u32>,
}

impl UnlockedKeys {
    /// Parks a block's deferred transactions, and unparks those that can be retried. Returns whether there are
    /// any of the latter.
    pub(super) fn park<S: Store>(
        &mut self,
        ledger: &Ledger<S>,
        mempool: &mut Mempool,
        sizes: &mut EntrySizes,
        executed: &Executed,
    ) -> bool {
        let (height, time_ms) = (ledger.tip().height, ledger.tip().time_ms);
        let mut over_budget = Vec::new();
        for (id, stopped) in &executed.deferred {
            if let Stopped::Lock(key) | Stopped::Key(key) = stopped {
                self.retries.remove(key);
            }
            match stopped {
                Stopped::Lock(key) => mempool.park(id, Parked::Lock(key.clone()), height),
                Stopped::Key(key) => mempool.park(id, Parked::Key(key.clone()), height),
                Stopped::Group(group) => mempool.park(id, Parked::Group(*group), height),
                Stopped::Room => mempool.park(id, Parked::Room, height),
                Stopped::Full => {
                    let cost = mempool.get(id).and_then(|tx| sizes.measure(ledger, tx));
                    over_budget.extend(cost.map(|cost| (*id, cost)));
                }
                Stopped::Moving => mempool.park(id, Parked::Moving, height),
                Stopped::Elsewhere => {}
            }
        }
        // Unpark only some: most would be deferred again and crowd other transactions out of blocks.
        let ended =
            executed.commit.receipts.iter().filter(|receipt| !receipt.participants.is_empty()).count();
        let has_capacity = !executed.freed.is_empty() || !ledger.coordinates_any();
        let mut unparked = mempool.end_backoffs(time_ms);
        mempool.back_off(&over_budget, time_ms);
        let retries = if has_capacity { ended.saturating_add(EXTRA_RETRIES) } else { 0 };
        unparked += mempool.unpark_fairly(&Parked::Room, retries);
        for group in mempool.parked_for() {
            unparked += mempool.unpark_fairly(&Parked::Group(group), ledger.room_for_prepares(group));
        }
        unparked += self.unpark_resumed(ledger, mempool, executed);
        unparked + self.unpark_keys(ledger, mempool, &executed.freed) > 0
    }

    /// Unparks the transactions whose slots are no longer paused.
    fn unpark_resumed<S: Store>(
        &mut self,
        ledger: &Ledger<S>,
        mempool: &mut Mempool,
        executed: &Executed,
    ) -> usize {
        let before = std::mem::replace(&mut self.pausing, ledger.pausing_moves());
        if before == self.pausing && executed.deferred.iter().all(|(_, stopped)| *stopped != Stopped::Moving)
        {
            return 0;
        }
        let resumed = mempool.parked_on(&Parked::Moving).filter(|tx| !ledger.is_paused(&tx.transaction));
        let ids: Vec<TxId> = resumed.map(|tx| tx.id()).collect();
        mempool.unpark_these(ids.into_iter(), &Parked::Moving, usize::MAX)
    }

    /// Unparks transactions that would lock a freed key: a few at first, doubling after each block without a
    /// conflict on it. If one of them takes the lock, the rest would only waste block space.
    fn unpark_keys<S: Store>(
        &mut self,
        ledger: &Ledger<S>,
        mempool: &mut Mempool,
        freed: &BTreeSet<Key>,
    ) -> usize {
        let skipped = std::mem::take(&mut self.skipped);
        for key in freed.union(&skipped).filter(|key| mempool.is_parked_on_key(key)) {
            self.retries.entry(key.clone()).or_insert(FIRST_KEY_RETRIES);
        }
        let mut unparked = 0;
        for (key, limit) in std::mem::take(&mut self.retries) {
            unparked += self.unpark_key(ledger, mempool, &key, limit);
            if mempool.is_parked_on_key(&key) {
                self.retries.insert(key, limit.saturating_mul(2));
            }
        }
        unparked
    }

    /// Unparks transactions waiting on `key`. If it is free, the non-locking ones go first, all at once.
    fn unpark_key<S: Store>(
        &mut self,
        ledger: &Ledger<S>,
        mempool: &mut Mempool,
        key: &Key,
        limit: usize,
    ) -> usize {
        // Deposits (adds to a balance) share a lock, so each one that ends may make room for others while the
        // key stays locked.
        let is_locked = ledger.is_locked(key);
        let non_locking =
            mempool.unpark(&Parked::Key(key.clone()), if is_locked { limit } else { usize::MAX });
        if non_locking > 0 && !is_locked {
            self.skipped.insert(key.clone());
            return non_locking;
        }
        let obstacle = Parked::Lock(key.clone());
        // Transactions with a claim on the key go first, since the others would be deferred again.
        let claimants = mempool.unpark_these(ledger.claimants(key), &obstacle, limit);
        non_locking + claimants + mempool.unpark(&obstacle, limit - claimants)
    }
}
