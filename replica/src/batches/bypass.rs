//! Transactions that bypass batches.
//!
//! A leader includes or omits a batch as a whole, so transactions that it must schedule individually travel
//! inline: expensive ones, and, while this node's batches have a backlog, those of signers with nothing else
//! pending.

use crate::event::{Effects, Now};
use crate::replica::Replica;
use std::collections::BTreeSet;
use witan_consensus::engine::Engine;
use witan_ledger::Store;
use witan_types::{Account, IdentifiedTransaction, Lookup};

/// This node's pending batches count as a backlog once they would fill more than this many blocks.
const BACKLOG_BLOCKS: u64 = 2;
/// Maximum bytes per flush that may overtake a backlog. More than this is bulk load, which is cheaper in
/// batches.
const MAX_OVERTAKING_BYTES: usize = 4 * 1024;

/// Inline transactions held until their signer's earlier batches are executed or overdue, to preserve the
/// signer's order. All of them are in the mempool, which bounds their number.
#[derive(Debug, Default)]
pub(crate) struct Bypass {
    held: Vec<IdentifiedTransaction>,
}

impl<E: Engine + Send, S: Store + Send> Replica<E, S> {
    /// Holds the transactions that bypass batches and returns the rest. All of a signer's transactions take
    /// the same path, to stay in order.
    pub(crate) fn without_bypassing(
        &mut self,
        list: Vec<IdentifiedTransaction>,
    ) -> Vec<IdentifiedTransaction> {
        let mut signers = self.newcomers(&list);
        // Further batches from such a signer would overtake its held transactions and keep them held.
        signers.extend(self.dissemination.bypass.held.iter().map(|known| known.transaction.signer));
        let (bypassing, rest): (Vec<_>, Vec<_>) = list.into_iter().partition(|known| {
            let signer = &known.transaction.signer;
            self.mempool.has_expensive(signer) || signers.contains(signer)
        });
        self.dissemination.bypass.held.extend(bypassing);
        rest
    }

    /// The signers that may overtake a backlog: those whose only pending transactions are light ones in
    /// `list`. Empty if there is no backlog.
    fn newcomers(&self, list: &[IdentifiedTransaction]) -> BTreeSet<Account> {
        let pending = self.place().into_iter().flat_map(|me| self.batches.pending_of(me));
        let backlog: u64 = pending.map(|known| u64::from(known.name.bytes)).sum();
        let mut newcomers = BTreeSet::new();
        if backlog <= BACKLOG_BLOCKS * self.ledger.parameters().max_block_bytes {
            return newcomers;
        }
        let mut light: Lookup<Account, (usize, usize)> = Lookup::default();
        let mut overtaking = 0;
        for known in
            list.iter().filter(|known| self.mempool.cost(&known.id()).is_some_and(|it| it.is_light()))
        {
            let signer = known.transaction.signer;
            let (count, bytes) = light.get(&signer).copied().unwrap_or_default();
            light.insert(signer, (count + 1, bytes + known.size()));
            if count + 1 == self.mempool.count_of(&signer) {
                overtaking += bytes + known.size();
                if overtaking > MAX_OVERTAKING_BYTES {
                    return BTreeSet::new();
                }
                newcomers.insert(signer);
            }
        }
        newcomers
    }

    /// Forwards the held transactions that can be released.
    pub(crate) fn send_bypassing(&mut self, now: Now, effects: &mut Effects) {
        let free = self.release_bypassing();
        self.send_one_by_one(now, free, effects);
    }

    /// Removes and returns the held transactions whose signers have nothing in this node's pending batches.
    pub(crate) fn release_bypassing(&mut self) -> Vec<IdentifiedTransaction> {
        let mut held = std::mem::take(&mut self.dissemination.bypass.held);
        held.retain(|known| self.mempool.contains(&known.id()));
        let Some(me) = self.place().filter(|_| !held.is_empty()) else { return Vec::new() };
        let mut in_batches: Lookup<Account, ()> = Lookup::default();
        for known in self.batches.pending_of(me).flat_map(|batch| batch.transactions()) {
            in_batches.insert(known.transaction.signer, ());
        }
        let (held, free) = held.into_iter().partition(|known| in_batches.contains(&known.transaction.signer));
        self.dissemination.bypass.held = held;
        free
    }
}
