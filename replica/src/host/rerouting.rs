//! Transactions whose slot is between two owners, as far as this node knows.
//!
//! A node's replicas of the source, the target and the root group learn of a move at different times. The host keeps a
//! transaction that arrives in between until the owner by its directory admits it.

use std::collections::BTreeMap;
use witan_ledger::execute::groups_of;
use witan_ledger::{Directory, Limits, Mempool};
use witan_types::{GroupId, IdentifiedTransaction, TxId};

#[derive(Debug)]
pub(super) struct Rerouting {
    /// Provides the bounds, the arrival order and the expiry.
    waiting: Mempool,
}

impl Default for Rerouting {
    fn default() -> Rerouting {
        Rerouting { waiting: Mempool::new(Limits::default()) }
    }
}

impl Rerouting {
    pub(super) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    pub(super) fn contains(&self, id: &TxId) -> bool {
        self.waiting.contains(id)
    }

    /// Keeps a transaction, and returns false if there is no room.
    pub(super) fn keep(&mut self, tx: IdentifiedTransaction) -> bool {
        self.contains(&tx.id()) || self.waiting.add(tx).is_ok()
    }

    pub(super) fn remove(&mut self, id: &TxId) {
        self.waiting.remove(id);
    }

    /// The waiting transactions, by the group that owns their first key.
    pub(super) fn by_owner(&self, directory: &Directory) -> BTreeMap<GroupId, Vec<IdentifiedTransaction>> {
        let mut lists: BTreeMap<GroupId, Vec<IdentifiedTransaction>> = BTreeMap::new();
        for tx in self.waiting.iter() {
            let owner = groups_of(&tx.transaction, |key| directory.slots().owner(key)).next();
            lists.entry(owner.unwrap_or(GroupId::ROOT)).or_default().push(tx.clone());
        }
        lists
    }
}
