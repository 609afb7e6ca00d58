//! Data sources for subscriptions: chain heads, and each block's transactions and state changes.

use super::listing::outcome_of;
use super::state::{has_expired, scan_item, size_of_value};
use super::{NodeBackend, not_started};
use std::ops::ControlFlow;
use tokio::sync::watch;
use witan_ledger::Store as _;
use witan_ledger::moves::{Move, Role, Transfer};
use witan_rpc::RpcError;
use witan_rpc::parameter::At;
use witan_rpc::server::{ChangedKey, Followed, Heights, NewsSlice};
use witan_rpc::view::{AccountTransaction, Position, ScanItem, TxStatusView};
use witan_storage::LedgerStore;
use witan_types::{Account, GroupId, Height, TxId};

/// The maximum number of items in a slice of a block's notifications.
const SLICE_ITEMS: usize = 1_000;
/// A slice of changes ends once its keys and values reach this size.
const SLICE_BYTES: usize = 1024 * 1024;

impl Followed for NodeBackend {
    fn heads(&self, group: Option<GroupId>) -> Result<Heights, RpcError> {
        let head =
            |group: GroupId, store: &LedgerStore| store.tip().map(|tip| (group, tip)).ok_or_else(not_started);
        match group {
            Some(group) => Ok([head(group, self.store(group)?)?].into()),
            None => self.stores.iter().map(|(group, store)| head(*group, store)).collect(),
        }
    }

    fn hosts_all(&self) -> Result<(), RpcError> {
        let directory = self.directory();
        let has_keys = |group: &GroupId| {
            directory.slots().ranges_of(*group).next().is_some()
                || directory.active_moves().any(|it| it.plan.target == *group)
        };
        self.remote.groups().find(has_keys).map_or(Ok(()), |group| Err(self.remote.not_hosted(group)))
    }

    fn is_added(&self, group: GroupId) -> bool {
        self.genesis.engine(group).is_none()
    }

    fn committed(&self) -> watch::Receiver<Heights> {
        self.shared.committed()
    }

    fn sealed(&self) -> watch::Receiver<Heights> {
        self.shared.sealed()
    }

    fn traced(&self, id: &TxId) -> Option<TxStatusView> {
        NodeBackend::traced(self, id)
    }

    fn decided_for(
        &self,
        account: &Account,
        group: GroupId,
        height: Height,
        skip: u32,
    ) -> Result<NewsSlice<AccountTransaction>, RpcError> {
        let at = self.point(group, At::Height(height))?;
        let store = self.store(group)?;
        let decided = store.transactions_at(account, height).into_iter().map(|listed| {
            let (status, reason) = outcome_of(listed.ended);
            AccountTransaction {
                tx_id: listed.id,
                status,
                reason: reason.map(str::to_owned),
                signer: listed.signer,
                group,
                height,
                block_id: at.block_id,
                next: Position { group, height, index: 0 },
            }
        });
        let mut decided = decided.skip(as_count(skip));
        let items: Vec<AccountTransaction> = decided.by_ref().take(SLICE_ITEMS).collect();
        self.require_changes(group, height)?;
        Ok(NewsSlice { items, more: decided.next().is_some(), at })
    }

    fn changed(
        &self,
        prefix: &[u8],
        group: GroupId,
        height: Height,
        skip: u32,
    ) -> Result<NewsSlice<ScanItem>, RpcError> {
        let NewsSlice { items, more, at } =
            self.changed_keys(prefix, Position { group, height, index: skip }, false)?;
        Ok(NewsSlice { items: items.into_iter().map(|changed| changed.item).collect(), more, at })
    }

    fn changed_keys(
        &self,
        prefix: &[u8],
        Position { group, height, index: skip }: Position,
        with_previous: bool,
    ) -> Result<NewsSlice<ChangedKey>, RpcError> {
        let at = self.point(group, At::Height(height))?;
        let store = self.store(group)?;
        let (mut skipped, mut items, mut bytes, mut more) = (0, Vec::new(), 0_usize, false);
        // Staged copies and the deletions after a move are no changes for clients.
        let served = self.tenure(group).map(|tenure| tenure.held_at(height.saturating_sub(1)));
        store.visit_changes(height, |key, entry| {
            if !key.0.starts_with(prefix) || served.as_ref().is_some_and(|served| !served.holds(&key)) {
                return ControlFlow::Continue(());
            }
            if skipped < skip {
                skipped = skipped.saturating_add(1);
                return ControlFlow::Continue(());
            }
            if items.len() >= SLICE_ITEMS || bytes >= SLICE_BYTES {
                more = true;
                return ControlFlow::Break(());
            }
            let earlier = height.checked_sub(1).filter(|_| with_previous || entry.is_none());
            let before = earlier.and_then(|height| store.entry_at(&key, height));
            let size: usize = entry.iter().chain(&before).map(|entry| size_of_value(&entry.value)).sum();
            bytes = bytes.saturating_add(key.0.len()).saturating_add(size);
            items.push(ChangedKey {
                item: scan_item(&key, entry.as_ref()),
                previous: with_previous.then(|| scan_item(&key, before.as_ref())),
                has_expired: entry.is_none()
                    && before.is_some_and(|before| has_expired(store, &before, height)),
            });
            ControlFlow::Continue(())
        });
        self.require_changes(group, height)?;
        if with_previous {
            self.require_retained(group, height.saturating_sub(1))?;
        }
        Ok(NewsSlice { items, more, at })
    }

    fn precursors(&self, group: GroupId, height: Height) -> Vec<(GroupId, Height)> {
        let Some(tenure) = self.tenure(group) else { return Vec::new() };
        let last_change = |plan: &Move| {
            let frozen_at =
                self.stores.get(&plan.source).and_then(|store| match Transfer::read(store, plan.id)?.role {
                    Role::Sending(sender) => sender.frozen_at(),
                    _ => None,
                });
            // Until this node's replica of the source has frozen the slots, any of its blocks may change them.
            frozen_at.or_else(|| self.tenure(plan.source)?.handoff(plan.id)?.frozen_at).unwrap_or(Height::MAX)
        };
        let gains = tenure.handoffs().filter(|it| it.plan.target == group && it.height < height);
        gains.map(|it| (it.plan.source, last_change(&it.plan))).collect()
    }
}

fn as_count(skip: u32) -> usize {
    usize::try_from(skip).unwrap_or(usize::MAX)
}
