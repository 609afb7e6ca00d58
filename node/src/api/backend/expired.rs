//! Confirmation that an expired transaction did not end at another owner of its first slot.
//!
//! A client that hears "expired" signs the transaction again, so a wrong answer executes it twice. One shard's verdict
//! covers only the time in which that shard served the slot, and a node's replicas can lag behind each other.

use super::NodeBackend;
use super::transactions::too_late;
use crate::remote::{require_serving, slot_moving};
use std::collections::BTreeSet;
use witan_ledger::execute::keys;
use witan_ledger::moves::{Markers, Move, MoveRecord, MoveStage};
use witan_ledger::records::Record;
use witan_ledger::{Store as _, slot_of};
use witan_rpc::RpcError;
use witan_rpc::view::{TransactionState, TxStatusView};
use witan_types::{GroupId, IdentifiedTransaction, TxId};

fn first_slot(tx: &IdentifiedTransaction) -> Option<u16> {
    keys(&tx.transaction).next().map(|key| slot_of(&key))
}

/// Whether the result of a submission says that the transaction has expired.
pub(super) fn is_expired(result: &Result<TxStatusView, RpcError>) -> bool {
    result.as_ref().map_or_else(|error| *error == too_late(), |it| it.status == TransactionState::Expired)
}

impl NodeBackend {
    /// The former owners of a transaction's first key that may have executed it.
    pub(super) fn former_owners(&self, tx: &IdentifiedTransaction) -> BTreeSet<GroupId> {
        let (directory, parameters) = (self.directory(), &self.genesis.parameters);
        let Some(slot) = first_slot(tx) else {
            return BTreeSet::new();
        };
        let expires_at_ms = tx.transaction.expires_at_ms;
        let earliest_ms = expires_at_ms
            .saturating_sub(parameters.max_tx_lifetime_ms)
            .saturating_sub(2 * parameters.max_drift_ms);
        let ended_at_ms = |id| {
            let root = self.stores.get(&GroupId::ROOT)?;
            let height = root.entry(&Record::Move(id).key())?.version.height();
            Some(root.header(height.max(root.floor()))?.time_ms)
        };
        let is_candidate = |it: &&MoveRecord| match it.stage {
            MoveStage::Cancelled => false,
            MoveStage::Done => ended_at_ms(it.plan.id).is_none_or(|ended_ms| earliest_ms <= ended_ms),
            _ => true,
        };
        directory
            .moves()
            .filter(|it| it.plan.slots.contains(slot))
            .filter(is_candidate)
            .map(|it| it.plan.source)
            .collect()
    }

    /// Returns the outcome of a transaction that a shard has reported as expired, if it ended at another owner.
    /// `map_version` is that of the slot map by which it was routed.
    ///
    /// # Errors
    /// `NotReady` if this node cannot rule out such an outcome yet.
    pub(super) async fn other_outcome(
        &self,
        tx: &IdentifiedTransaction,
        map_version: u64,
    ) -> Result<Option<TxStatusView>, RpcError> {
        let Some(slot) = first_slot(tx) else { return Ok(None) };
        let owner = self.directory().slots().owner_of_slot(slot);
        // Checked before the lookup, so that the lookup sees all blocks that the check relies on.
        let is_current =
            !self.lacks_slot(owner, tx) && self.replicas_agree_on(|plan| plan.slots.contains(slot));
        let mut former = self.former_owners(tx);
        former.remove(&owner);
        if let Some(status) = self.outcome_at(&former, tx.id()).await? {
            return Ok(Some(status));
        }
        former.into_iter().try_for_each(|group| self.require_known_outcome(group, tx))?;
        if is_current && self.directory().map_version() == map_version {
            Ok(None)
        } else {
            Err(slot_moving())
        }
    }

    /// The status of a transaction that expired in a local mempool. Its slot is not known, so any move may concern it.
    pub(super) async fn status_of_expired(&self, id: TxId) -> TxStatusView {
        let is_current = self.replicas_agree_on(|_| true);
        let directory = self.directory();
        let moved = directory.moves().filter(|it| it.stage.has_moved());
        let owners: BTreeSet<GroupId> = moved.flat_map(|it| [it.plan.source, it.plan.target]).collect();
        match self.outcome_at(&owners, id).await {
            Ok(Some(status)) => status,
            Ok(None) if is_current => TxStatusView::outside_blocks(id, TransactionState::Expired),
            Ok(None) | Err(_) => TxStatusView::outside_blocks(id, TransactionState::Unknown),
        }
    }

    /// Looks up a transaction in all hosted groups, and in the remote ones among `groups`.
    async fn outcome_at(
        &self,
        groups: &BTreeSet<GroupId>,
        id: TxId,
    ) -> Result<Option<TxStatusView>, RpcError> {
        if let Some(status) = self.traced_everywhere(&id).await {
            return Ok(Some(status));
        }
        let mut absence = Ok(None);
        for &group in groups {
            if self.remote.has(group) {
                match self.remote.past_receipt(group, id).await {
                    Ok(Some(proved)) => return Ok(Some(self.found_remote(group, proved).await.status)),
                    Ok(None) => {}
                    Err(error) => absence = Err(error),
                }
            }
        }
        absence
    }

    /// Whether a hosted shard has frozen or lost a transaction's first slot, or has yet to gain it.
    pub(crate) fn lacks_slot(&self, group: GroupId, tx: &IdentifiedTransaction) -> bool {
        let Some((store, slot)) = self.stores.get(&group).zip(first_slot(tx)) else { return false };
        let key = Record::Markers.key();
        match store.entry(&key).and_then(|entry| Markers::of_entry(&key, &entry)) {
            Some(markers) => {
                require_serving(markers.by_slot().get(usize::from(slot)).copied().flatten()).is_err()
            }
            None => self.directory().first_slots().owner_of_slot(slot) != group,
        }
    }

    /// Whether the hosted shards have stored exactly those handoffs of some moves that the root group knows of.
    pub(crate) fn replicas_agree_on(&self, is_relevant: impl Fn(&Move) -> bool) -> bool {
        let directory = self.directory();
        self.stores.iter().all(|(group, store)| {
            let (tip, tenure) = (store.tip(), self.tenure(*group));
            let stored = tenure.iter().flat_map(|it| it.handoffs()).filter(|it| Some(it.height) <= tip);
            let announced = directory.moves().filter(|it| it.stage.has_moved()).map(|it| &it.plan);
            let counts = |plan: &&Move| [plan.source, plan.target].contains(group) && is_relevant(plan);
            stored.map(|it| &it.plan).filter(counts).eq(announced.filter(counts))
        })
    }
}
