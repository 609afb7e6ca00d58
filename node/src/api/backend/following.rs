//! Data sources for subscriptions: chain heads, and each block's transactions and state changes.

use super::NodeBackend;
use super::errors::{not_started, reopening};
use super::ledgers::{is_syncing, lineage};
use super::views::{has_expired, outcome_of, scan_item, size_of_value};
use std::ops::ControlFlow;
use tokio::sync::watch;
use witan_ledger::Directory;
use witan_ledger::moves::{Handoff, Move, Role, Transfer};
use witan_replica::host::state_sync::SyncPhase;
use witan_rpc::parameter::At;
use witan_rpc::server::{ChangedKey, Departure, Followed, Heights, Lineage, NewsSlice, ShardHistory};
use witan_rpc::view::Incarnation;
use witan_rpc::view::{AccountTransaction, ContractEvent, HandoffView, Position, ScanItem, TxStatusView};
use witan_rpc::{NotReady, RpcError};
use witan_storage::LedgerStore;
use witan_types::{Account, GroupId, Height, Key, TxId};

/// The maximum number of items in a slice of a block's notifications.
const SLICE_ITEMS: usize = 1_000;
/// A slice of changes ends once its keys and values reach this size.
const SLICE_BYTES: usize = 1024 * 1024;

impl Followed for NodeBackend {
    fn heads(&self, group: Option<GroupId>) -> Result<Heights, RpcError> {
        let head = |group: GroupId| {
            let tip = self.followed_tip(group)?.ok_or_else(not_started)?;
            self.ledgers.require_kept(group, tip).map(|()| (group, tip))
        };
        match group {
            Some(group) => Ok([head(group)?].into()),
            None => self.ledgers.stores.hosted().into_iter().map(head).collect(),
        }
    }

    fn hosts_all(&self) -> Result<(), RpcError> {
        let directory = self.ledgers.directory();
        let has_keys = |group: &GroupId| {
            directory.slots().ranges_of(*group).next().is_some()
                || directory.active_moves().any(|it| it.plan.target == *group)
        };
        self.ledgers.remote.groups().filter(has_keys).try_for_each(|group| self.followed_tip(group).map(drop))
    }

    fn is_added(&self, group: GroupId) -> bool {
        self.ledgers.genesis.engine(group).is_none()
    }

    fn committed(&self) -> watch::Receiver<Heights> {
        self.ledgers.shared.committed()
    }

    fn sealed(&self) -> watch::Receiver<Heights> {
        self.ledgers.shared.sealed()
    }

    fn traced(&self, id: &TxId) -> Option<TxStatusView> {
        self.ledgers.if_kept(self.tracker.traced_with_witness(id)?).ok()
    }

    fn decided_for(
        &self,
        account: &Account,
        group: GroupId,
        height: Height,
        skip: u32,
    ) -> Result<NewsSlice<AccountTransaction>, RpcError> {
        self.read_news(group, height, |store| {
            let at = self.ledgers.point(group, At::Height(height))?;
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
                    generation: None,
                }
            });
            let mut decided = decided.skip(as_count(skip));
            let items: Vec<AccountTransaction> = decided.by_ref().take(SLICE_ITEMS).collect();
            self.ledgers.require_changes(group, height)?;
            Ok(NewsSlice { items, more: decided.next().is_some(), at })
        })
    }

    fn emitted(&self, contract: &Account, from: Position) -> Result<NewsSlice<ContractEvent>, RpcError> {
        self.read_news(from.group, from.height, |store| self.contracts.emitted(store, contract, from))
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
        self.read_news(group, height, |store| {
            let at = self.ledgers.point(group, At::Height(height))?;
            let (mut skipped, mut items, mut bytes, mut more) = (0, Vec::new(), 0_usize, false);
            // Staged copies and the deletions after a move are no changes for clients.
            let served = self.ledgers.tenure(group).map(|tenure| tenure.held_at(height.saturating_sub(1)));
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
            self.ledgers.require_changes(group, height)?;
            if with_previous {
                self.ledgers.require_retained(group, height.saturating_sub(1))?;
            }
            Ok(NewsSlice { items, more, at })
        })
    }

    fn precursors(&self, group: GroupId, height: Height) -> Vec<(GroupId, Height)> {
        let Some(tenure) = self.ledgers.tenure(group) else { return Vec::new() };
        let handed_off = |plan: &Move| self.ledgers.tenure(plan.source)?.handoff(plan.id)?.frozen_at;
        let last_change = |plan: &Move| {
            let frozen_at =
                self.ledgers.stores.find(plan.source, |store| match Transfer::read(store, plan.id)?.role {
                    Role::Sending(sender) => sender.frozen_at(),
                    _ => None,
                });
            // Until this node's replica of the source has frozen the slots, any of its blocks may change them.
            frozen_at.or_else(|| handed_off(plan)).unwrap_or(Height::MAX)
        };
        // Finished moves need no read from the disk.
        let precursor = |plan: &Move| (plan.source, handed_off(plan).unwrap_or_else(|| last_change(plan)));
        tenure.recent_gains(height).map(|it| precursor(&it.plan)).collect()
    }

    fn shard_histories(&self) -> Vec<ShardHistory> {
        let directory = self.ledgers.directory();
        let mut shards: Vec<GroupId> = directory.shards().chain(directory.retired()).collect();
        shards.sort_unstable();
        let tenures =
            shards.iter().filter_map(|group| Some((*group, self.ledgers.tenure(*group)?))).collect();
        let departures = self.departures.get(&directory, tenures);
        shards.into_iter().map(|group| self.shard_history(&directory, group, departures.of(group))).collect()
    }

    fn next_with_slots(&self, group: GroupId, height: Height) -> Option<Height> {
        let view = self.ledgers.shared.view(group)?;
        // After a snapshot is installed, the store is briefly ahead of the view and its tenure.
        let next = self.ledgers.tips(group).ok()?.latest?.min(view.status.tip.height).saturating_add(1);
        let first = match view.proofs.tenure() {
            None if group == GroupId::ROOT || self.is_added(group) => next,
            Some(tenure) if tenure.is_vacant(height) => {
                let gains = tenure.handoffs().filter(|it| it.plan.target == group && it.height >= height);
                gains.map(|it| it.height.saturating_add(1)).fold(next, Height::min)
            }
            _ => return None,
        };
        (first > height).then_some(first)
    }

    fn sealed_height(&self, group: GroupId) -> Height {
        self.ledgers.tips(group).map_or(0, |tips| tips.sealed)
    }

    fn lineage(&self, group: GroupId) -> Option<Lineage> {
        lineage(&self.ledgers.directory(), group)
    }

    fn incarnation(&self) -> Option<Incarnation> {
        self.ledgers.incarnation
    }

    fn is_current(&self) -> bool {
        self.ledgers
            .shared
            .view(GroupId::ROOT)
            .is_some_and(|root| root.status.has_quorum && !is_syncing(&root))
    }

    fn catching_up(&self) -> Vec<GroupId> {
        let stores = &self.ledgers.stores;
        stores.hosted().into_iter().filter(|group| stores.is_catching_up(*group)).collect()
    }

    fn will_skip_blocks(&self, group: GroupId) -> bool {
        let shared = &self.ledgers.shared;
        let is_blocked = shared.sync_progress(group).is_some_and(|it| it.phase == SyncPhase::Blocked);
        shared.is_pruned_past(group) || (self.ledgers.is_fetching_state(group) && !is_blocked)
    }

    fn is_out_of_touch(&self, shard: GroupId) -> bool {
        let is_in_touch = |group: GroupId| {
            self.ledgers.shared.view(group).is_some_and(|view| view.status.is_in_touch)
                || (self.reader.forwards(group, At::Latest) && self.ledgers.remote.reaches_quorum(group))
        };
        // A retired shard has no quorum, but still serves history.
        !(is_in_touch(GroupId::ROOT) && (is_in_touch(shard) || self.ledgers.directory().is_retired(shard)))
    }

    fn owner(&self, key: &Key) -> Option<GroupId> {
        Some(self.ledgers.group_of(key))
    }

    fn first_owner(&self, key: &Key) -> GroupId {
        self.ledgers.directory().first_slots().owner(key)
    }

    fn handoffs(&self, group: GroupId, from: Height) -> Vec<HandoffView> {
        let Some(tenure) = self.ledgers.tenure(group) else { return Vec::new() };
        let view = |it: &Handoff| HandoffView {
            id: it.plan.id,
            source: it.plan.source,
            target: it.plan.target,
            height: it.height,
            frozen_at: it.frozen_at,
        };
        tenure.since(from).map(view).collect()
    }
}

impl NodeBackend {
    /// Reads a block's events. A subscription waits after `FutureHeight`, so it outlasts a rewind.
    fn read_news<T>(
        &self,
        group: GroupId,
        height: Height,
        read: impl FnOnce(&LedgerStore) -> Result<T, RpcError>,
    ) -> Result<T, RpcError> {
        match self.ledgers.read(group, read) {
            Err(error) if error == reopening() => {
                Err(RpcError::FutureHeight { height: height.saturating_sub(1) })
            }
            news => news,
        }
    }

    /// A ledger's tip, or a retryable error for a shard that this node is about to host.
    fn followed_tip(&self, group: GroupId) -> Result<Option<Height>, RpcError> {
        // Read first, because a shard is hosted before it stops opening.
        let is_opening = self.ledgers.stores.topology.opening.get().contains(&group);
        match self.ledgers.tips(group) {
            Err(_) if is_opening && !self.ledgers.directory().is_retired(group) => Err(RpcError::NotReady {
                reason: NotReady::Syncing,
                detail: format!("the node is opening shard {group}"),
            }),
            tips => Ok(tips?.latest),
        }
    }

    pub(crate) fn shard_history(
        &self,
        directory: &Directory,
        group: GroupId,
        departures: Vec<Departure>,
    ) -> ShardHistory {
        let tip = self.followed_tip(group).map(|tip| tip.unwrap_or(0));
        let is_whole = |tip: &Height| {
            departures.iter().all(|it| it.frozen_at.is_some())
                && self
                    .ledgers
                    .tenure(group)
                    .is_none_or(|it| it.since(tip.saturating_add(1)).next().is_none())
        };
        // An incomplete ledger is about to be flushed or closed, and its tip is not the shard's end.
        let is_retired = directory.is_retired(group) && tip.as_ref().ok().is_none_or(is_whole);
        ShardHistory { group, is_added: self.is_added(group), is_retired, tip, departures }
    }
}

fn as_count(skip: u32) -> usize {
    usize::try_from(skip).unwrap_or(usize::MAX)
}
