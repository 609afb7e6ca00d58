//! Retries of transactions that found no room: backoff after full blocks, and fair turns at full tables and channels.

use super::{Mempool, Parked, Turn};
use crate::cost::Cost;
use crate::model::transaction::has_reads;
use std::collections::BTreeMap;
use witan_types::{Account, TxId};

/// How long a transaction backs off after its second full block, in milliseconds. Each further one doubles that.
const FIRST_BACKOFF_MS: u64 = 25;
/// The most doublings: 800 ms.
const MAX_DOUBLINGS: u32 = 5;

impl Mempool {
    /// A block of this time had no room for these transactions, whose cost was measured after it. The first retry is immediate.
    /// Later ones back off, together with the signer's later transactions so that they stay in order.
    pub fn back_off(&mut self, deferred: &[(TxId, Cost)], block_time_ms: u64) {
        let mut signers: BTreeMap<Account, (u64, u64)> = BTreeMap::new();
        for (id, measured) in deferred {
            let Some(arrival) = self.arrivals.get(id).copied() else { continue };
            let Some(waiting) = self.by_arrival.get_mut(&arrival) else { continue };
            let mut cost = waiting.cost.revised(*measured);
            if let Some(doublings) = waiting.full_blocks.checked_sub(1) {
                cost = cost.revised(waiting.cost.escalated());
                let until_ms = block_time_ms.saturating_add(FIRST_BACKOFF_MS << doublings.min(MAX_DOUBLINGS));
                let (from, until) = signers.entry(waiting.known.transaction.signer).or_insert((arrival, 0));
                (*from, *until) = (arrival.min(*from), until_ms.max(*until));
            }
            waiting.full_blocks = waiting.full_blocks.saturating_add(1);
            self.reprice(arrival, cost);
        }
        if signers.is_empty() {
            return;
        }
        let held = self.since(0).filter_map(|(arrival, known)| {
            let (from, until_ms) = signers.get(&known.transaction.signer)?;
            (arrival >= *from).then_some((arrival, *until_ms))
        });
        for (arrival, until_ms) in held.collect::<Vec<_>>() {
            self.hold(arrival, Parked::Backoff(until_ms));
        }
        for (signer, (_, until_ms)) in signers {
            let until_ms = self.shares.signer(&signer).backoff_until_ms.max(Some(until_ms));
            self.shares.set_backoff(&signer, until_ms);
        }
    }

    /// The block time at which the first backoff ends; Unix milliseconds.
    pub fn backoff_until_ms(&self) -> Option<u64> {
        match self.parked_by_obstacle.range(Parked::Backoff(0)..).next() {
            Some((Parked::Backoff(until_ms), _)) => Some(*until_ms),
            _ => None,
        }
    }

    /// Offers the transactions whose backoff is over at this block time, and returns their number.
    pub fn end_backoffs(&mut self, block_time_ms: u64) -> usize {
        self.block_time_ms = block_time_ms;
        let mut offered = 0;
        while let Some(until_ms) = self.backoff_until_ms().filter(|until_ms| *until_ms <= block_time_ms) {
            offered += self.unpark(&Parked::Backoff(until_ms), usize::MAX);
        }
        offered
    }

    /// Like [`Mempool::unpark`], but kinds of transactions take turns, and signers within each kind. The order depends on the
    /// transactions alone, not on local estimates or sources, so members offer the same ones.
    pub fn unpark_fairly(&mut self, obstacle: &Parked, most: usize) -> usize {
        let Some(parked) = self.parked_by_obstacle.get(obstacle).filter(|_| most > 0) else { return 0 };
        let described = parked.iter().filter_map(|turn| {
            let known = self.get(&turn.1)?;
            // A coordinator reserves the largest possible reads for any transaction that has some.
            let kind = (has_reads(&known.transaction), Cost::minimum(known).class());
            Some((*turn, known.transaction.signer, kind))
        });
        let by_signer = interleaved(described.collect(), |(_, signer, _)| *signer);
        let by_kind = interleaved(by_signer, |(_, _, kind)| *kind);
        let turns: Vec<Turn> = by_kind.into_iter().take(most).map(|(turn, ..)| turn).collect();
        self.offer(turns)
    }
}

/// Round robin: the first item of each key, then the second of each, and so on.
fn interleaved<T, K: Ord>(items: Vec<T>, key: impl Fn(&T) -> K) -> Vec<T> {
    let mut counts: BTreeMap<K, usize> = BTreeMap::new();
    let rounds = items.into_iter().map(|item| {
        let count = counts.entry(key(&item)).or_default();
        *count += 1;
        (*count, item)
    });
    let mut rounds: Vec<(usize, T)> = rounds.collect();
    rounds.sort_by_key(|(round, _)| *round);
    rounds.into_iter().map(|(_, item)| item).collect()
}
