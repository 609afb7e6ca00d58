//! Transactions that bypass batches.
//!
//! A leader includes or omits a batch as a whole, so transactions that it must schedule individually travel
//! inline: expensive ones, those under the open budget, and, while this node's batches have a backlog, those of
//! signers with nothing else pending.

use super::BatchStore;
use crate::context::Context;
use crate::membership::Membership;
use crate::pool::must_go_inline;
use std::collections::BTreeSet;
use witan_ledger::cost::batch_capacity;
use witan_ledger::{Mempool, Store};
use witan_types::{Account, IdentifiedTransaction, Lookup};

/// This node's pending batches count as a backlog once they would fill more than this many blocks.
const BACKLOG_BLOCKS: u64 = 2;
/// Maximum bytes per flush that may overtake a backlog. More than this is bulk load, which is cheaper in
/// batches.
const MAX_OVERTAKING_BYTES: usize = 4 * 1024;

/// Inline transactions held until their signer's earlier batches are executed or overdue, to preserve the
/// signer's order. All of them are in the mempool, which bounds their number.
#[derive(Debug, Default)]
pub(super) struct Bypass {
    held: Vec<IdentifiedTransaction>,
}

impl Bypass {
    /// Holds the transactions that bypass batches and returns the rest. All of a signer's transactions take
    /// the same path, to stay in order.
    pub(super) fn divert<S: Store>(
        &mut self,
        cx: &Context<S>,
        store: &BatchStore,
        mempool: &Mempool,
        list: Vec<IdentifiedTransaction>,
    ) -> Vec<IdentifiedTransaction> {
        let pending = cx.members.own_index().into_iter().flat_map(|me| store.pending_of(me));
        let backlog: u64 = pending.map(|entry| u64::from(entry.name.bytes)).sum();
        let has_backlog = backlog > BACKLOG_BLOCKS * batch_capacity(cx.ledger.parameters());
        let mut signers = if has_backlog { overtaking_signers(mempool, &list) } else { BTreeSet::new() };
        // Further batches from such a signer would overtake its held transactions and keep them held.
        signers.extend(self.held.iter().map(|tx| tx.transaction.signer));
        signers.extend(list.iter().filter(|tx| must_go_inline(cx, tx)).map(|tx| tx.transaction.signer));
        let bypasses = |signer: &Account| mempool.has_expensive(signer) || signers.contains(signer);
        let (bypassing, rest): (Vec<_>, Vec<_>) =
            list.into_iter().partition(|tx| bypasses(&tx.transaction.signer));
        self.held.extend(bypassing);
        rest
    }

    /// Removes and returns the held transactions whose signers have nothing in this node's pending batches.
    pub(super) fn release(
        &mut self,
        members: &Membership,
        store: &BatchStore,
        mempool: &Mempool,
    ) -> Vec<IdentifiedTransaction> {
        let mut held = std::mem::take(&mut self.held);
        held.retain(|tx| mempool.contains(&tx.id()));
        let Some(me) = members.own_index().filter(|_| !held.is_empty()) else { return Vec::new() };
        let mut in_batches: Lookup<Account, ()> = Lookup::default();
        for tx in store.pending_of(me).flat_map(|batch| batch.transactions()) {
            in_batches.insert(tx.transaction.signer, ());
        }
        let (held, released) = held.into_iter().partition(|tx| in_batches.contains(&tx.transaction.signer));
        self.held = held;
        released
    }
}

/// The signers that may overtake a backlog: those whose only pending transactions are light ones in `list`.
fn overtaking_signers(mempool: &Mempool, list: &[IdentifiedTransaction]) -> BTreeSet<Account> {
    let (mut signers, mut overtaking) = (BTreeSet::new(), 0);
    let mut light: Lookup<Account, (usize, usize)> = Lookup::default();
    for tx in list.iter().filter(|tx| mempool.cost(&tx.id()).is_some_and(|cost| cost.is_light())) {
        let signer = tx.transaction.signer;
        let (count, bytes) = light.get(&signer).copied().unwrap_or_default();
        light.insert(signer, (count + 1, bytes + tx.size()));
        if count + 1 == mempool.count_of(&signer) {
            overtaking += bytes + tx.size();
            if overtaking > MAX_OVERTAKING_BYTES {
                return BTreeSet::new();
            }
            signers.insert(signer);
        }
    }
    signers
}
