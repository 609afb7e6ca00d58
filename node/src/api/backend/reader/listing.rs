//! Paginated lists: transactions and key history (both newest first), and equivocation evidence.

use super::Reader;
use crate::api::backend::views::{outcome_of, size_of_value, value_view, version_of};
use crate::remote::slot_moving;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use witan_ledger::moves::Handoff;
use witan_ledger::{Directory, Entry, Store as _, slot_of};
use witan_rpc::RpcError;
use witan_rpc::parameter::At;
use witan_rpc::server::{
    EvidenceFrom, EvidenceSlice, HistoryFrom, HistoryOwner, HistorySlice, ListFrom, TransactionSlice,
};
use witan_rpc::view::{
    AccountRole, EvidenceView, HistoryItem, ListedTransaction, ReadPoint, SignedMessageView,
};
use witan_storage::{
    ConsensusLog, EvidencePlace, LedgerStore, ListPlace, ListRole, SignedMessage, StoredEvidence,
};
use witan_types::{Account, GroupId, Hash, Header, Height, Key};

/// A history page ends once its values exceed this size.
const HISTORY_BYTES: usize = 1024 * 1024;

/// The position of a transaction in a list of several groups: its block's time, its group, its height and its index.
type Order = (Reverse<u64>, GroupId, Reverse<(Height, u32)>);

/// The position from which a list that starts at `from` is incomplete, because the index of signers was off.
fn gap_from(store: &LedgerStore, group: GroupId, from: ListPlace) -> Option<Order> {
    let ListPlace { height, place } = from.min(ListPlace { height: store.unindexed()?, place: u32::MAX });
    Some((Reverse(store.header(height).map_or(0, |header| header.time_ms)), group, Reverse((height, place))))
}

impl Reader {
    /// Merges the groups' transactions by descending block time. Block time increases monotonically, so this preserves
    /// each group's chain order. Later pages list the groups of the first, whichever have been added or retired since.
    pub(crate) fn list_transactions(
        &self,
        account: Option<Account>,
        group: Option<GroupId>,
        from: Option<Vec<ListFrom>>,
        limit: usize,
    ) -> Result<TransactionSlice, RpcError> {
        let is_continued = from.is_some();
        let from = match from {
            Some(from) if is_list_of(&from, group, self.ledgers.directory().next_group()) => from,
            Some(_) => return Err(RpcError::CursorInvalid),
            None => self.newest_of(group)?,
        };
        let mut at = Vec::with_capacity(from.len());
        let mut found = Vec::new();
        for place in &from {
            let ListFrom { group, newest, next } = *place;
            match self.ledgers.point(group, At::Height(newest)) {
                Ok(point) => at.push(point),
                // A group that has nothing left to list may have been retired or pruned.
                Err(_) if next.is_none() => {}
                Err(error) => return Err(error),
            }
            if let Some((height, place)) = next {
                if height > newest {
                    return Err(RpcError::CursorInvalid);
                }
                let place = ListPlace { height, place };
                let (gap, listed) = self.ledgers.read(group, |store| {
                    let gap = account.and_then(|_| gap_from(store, group, place));
                    Ok((gap, list_of(store, group, account.as_ref(), place, limit).into_iter()))
                })?;
                let order = |item: &ListedTransaction| {
                    (Reverse(item.time_ms), group, Reverse((item.height, item.index)))
                };
                found.extend(
                    gap.map(|gap| (gap, None))
                        .into_iter()
                        .chain(listed.map(|item| (order(&item), Some(item)))),
                );
                if is_continued {
                    self.ledgers.require_changes(group, height)
                } else {
                    self.ledgers.require_retained(group, height)
                }?;
            }
        }
        found.sort_by_key(|(order, _)| *order);
        if let Some(((_, group, Reverse((height, _))), None)) = found.first() {
            return Err(RpcError::not_found(format!(
                "index of accounts up to block {height} of group {group} (this node ran with storage.index_signers = false)"
            )));
        }
        // A page ends before a gap.
        let items: Vec<ListedTransaction> =
            found.iter_mut().take(limit).map_while(|(_, item)| item.take()).collect();
        let mut next: BTreeMap<GroupId, (Height, u32)> = BTreeMap::new();
        for ((_, group, Reverse(place)), _) in found.iter().skip(items.len()) {
            next.entry(*group).or_insert(*place);
        }
        let goes_on = |place: ListFrom| ListFrom { next: next.get(&place.group).copied(), ..place };
        let next = (!next.is_empty()).then(|| from.into_iter().map(goes_on).collect());
        Ok(TransactionSlice { items, next, at })
    }

    /// Returns cursors at the tip of one group, or of all hosted groups.
    fn newest_of(&self, group: Option<GroupId>) -> Result<Vec<ListFrom>, RpcError> {
        let newest = |group: GroupId| {
            let newest = self.ledgers.point(group, At::Latest)?.height;
            Ok(ListFrom { group, newest, next: Some((newest, u32::MAX)) })
        };
        group.map_or_else(|| self.ledgers.stores.hosted(), |one| vec![one]).into_iter().map(newest).collect()
    }

    /// Returns a page of a key's history from one of its owners, and the owner with which it continues.
    pub(crate) fn read_history(
        &self,
        key: &Key,
        mut from: Option<(HistoryFrom, Option<HistoryOwner>)>,
        limit: usize,
    ) -> Result<(HistorySlice, Option<HistoryOwner>), RpcError> {
        let slot = slot_of(key);
        let first =
            HistoryOwner { group: self.ledgers.directory().first_slots().owner_of_slot(slot), lost_by: None };
        loop {
            let (group, at, next) = match from.map(|(from, owner)| (from, owner.unwrap_or(first))) {
                None => (self.ledgers.server_of(slot), At::Latest, None),
                Some((from, HistoryOwner { group, lost_by: None })) => {
                    (group, At::Height(from.newest), Some(from.next))
                }
                Some((_, HistoryOwner { group, lost_by: Some(id) })) => {
                    self.ledgers.require_readable(group)?;
                    let lost_at = self.ledgers.tenure(group).and_then(|it| Some(it.handoff(id)?.height));
                    (group, At::Height(lost_at.ok_or_else(slot_moving)?.saturating_sub(1)), None)
                }
            };
            let point = self.ledgers.point(group, at)?;
            self.ledgers.require_held(point, slot, at)?;
            let arrival = self.ledgers.tenure(group).and_then(|it| it.latest(slot, point.height).cloned());
            let heights = (next.unwrap_or(point.height), arrival.as_ref().map(|it| it.height));
            let mut slice =
                self.ledgers.read(group, |store| self.read_versions(store, key, point, heights, limit))?;
            // Versions since a pruned arrival may be gone, and the former owner's would hide that gap.
            let floor = self.ledgers.read(group, |store| Ok(store.floor()))?;
            let Some(Handoff { plan, .. }) = arrival.filter(|it| slice.next.is_none() && it.height >= floor)
            else {
                return Ok((
                    slice,
                    Some(HistoryOwner { group, lost_by: None }).filter(|owner| *owner != first),
                ));
            };
            let former = Some(HistoryOwner { group: plan.source, lost_by: Some(plan.id) });
            slice.next = Some(HistoryFrom { newest: 0, next: 0 });
            if !slice.items.is_empty() || !self.ledgers.stores.topology.hosts(plan.source) {
                return Ok((slice, former));
            }
            from = slice.next.map(|next| (next, former));
        }
    }

    /// Reads a key's versions from the height `first` down. Those up to `arrived` are copies from its former owner.
    fn read_versions(
        &self,
        store: &LedgerStore,
        key: &Key,
        point: ReadPoint,
        (first, arrived): (Height, Option<Height>),
        limit: usize,
    ) -> Result<HistorySlice, RpcError> {
        let group = point.group;
        let (mut items, mut next, mut bytes, mut missing) = (Vec::new(), None, 0, None);
        store.visit_versions(key, first, |height, entry| {
            // Below the floor, the height of a version no longer tells on which side of the arrival it was.
            if arrived.is_some_and(|arrived| height <= arrived && arrived >= store.floor()) {
                return ControlFlow::Break(());
            }
            if items.len() == limit || bytes > HISTORY_BYTES {
                next = Some(HistoryFrom { newest: point.height, next: height });
                return ControlFlow::Break(());
            }
            let Some(header) = store.header(height).filter(|_| height >= store.floor()) else {
                missing = Some(height);
                return ControlFlow::Break(());
            };
            bytes += entry.as_ref().map_or(0, |entry| size_of_value(&entry.value));
            items.push(version_item(entry.as_ref(), &header));
            ControlFlow::Continue(())
        });
        self.ledgers.require_retained(group, first)?;
        // A snapshot holds only each key's latest version, which its own block may have written.
        let floor = store.floor();
        let ends_at_snapshot = next.is_none()
            && store.oldest_changes() > floor
            && items.last().is_some_and(|it| it.height == floor);
        match missing.or(floor.checked_sub(1).filter(|_| ends_at_snapshot)) {
            // The key has older versions. The cursor leads to the error that reports them as pruned.
            Some(next) if next < store.floor() => {
                Ok(HistorySlice { items, next: Some(HistoryFrom { newest: point.height, next }), at: point })
            }
            Some(height) => Err(RpcError::internal(format!("block {height} of group {group} has no header"))),
            None => Ok(HistorySlice { items, next, at: point }),
        }
    }

    pub(crate) fn read_evidence(
        &self,
        from: Option<EvidenceFrom>,
        limit: usize,
    ) -> Result<EvidenceSlice, RpcError> {
        evidence(&self.log, &self.ledgers.directory(), from, limit)
    }
}

/// Reads a page of evidence from the consensus log, starting at `from`.
fn evidence(
    log: &ConsensusLog,
    directory: &Directory,
    from: Option<EvidenceFrom>,
    limit: usize,
) -> Result<EvidenceSlice, RpcError> {
    let from = from.map(|EvidenceFrom { group, epoch, validator, conflict }| EvidencePlace {
        group,
        epoch,
        validator,
        conflict,
    });
    let found = log.evidence(from.as_ref(), limit.saturating_add(1));
    let mut found = found.map_err(|error| RpcError::internal(error.to_string()))?;
    let next = found.get(limit).map(|first| EvidenceFrom {
        group: first.group,
        epoch: first.epoch,
        validator: first.validator,
        conflict: first.conflict.clone(),
    });
    found.truncate(limit);
    let items = found.into_iter().map(|evidence| evidence_view(directory, evidence)).collect();
    Ok(EvidenceSlice { items, next })
}

fn evidence_view(directory: &Directory, evidence: StoredEvidence) -> EvidenceView {
    let StoredEvidence { group, epoch, validator, conflict, key, first, second, seen_ms } = evidence;
    let members = directory.epoch(group, epoch).map_or(&[][..], |entry| &entry.members);
    let name = members.get(usize::from(validator.0)).map(|member| member.name.clone());
    EvidenceView {
        group,
        epoch,
        validator,
        name: name.unwrap_or_default(),
        key: Hash(key.0),
        conflict,
        first: signed_view(first),
        second: signed_view(second),
        seen_ms,
    }
}

/// Whether a cursor names `group` if given, and otherwise the root group and any shards below `next_group`, in order.
fn is_list_of(from: &[ListFrom], group: Option<GroupId>, next_group: GroupId) -> bool {
    let named = || from.iter().map(|place| place.group);
    match group {
        Some(group) => named().eq([group]),
        None => {
            named().next() == Some(GroupId::ROOT)
                && named().is_sorted_by(|one, other| one < other)
                && named().all(|group| group < next_group)
        }
    }
}

/// Reads up to `limit + 1` transactions of a group; the extra one shows whether another page follows.
fn list_of(
    store: &LedgerStore,
    group: GroupId,
    account: Option<&Account>,
    from: ListPlace,
    limit: usize,
) -> Vec<ListedTransaction> {
    let sealed_tip = store.sealed_tip();
    let mut block: Option<(Height, u64)> = None;
    let listed = store.transactions(account, from, limit.saturating_add(1)).into_iter();
    let item = |listed: witan_storage::ListedTransaction| {
        let ListPlace { height, place } = listed.at;
        let time_ms = match block {
            Some((same, time_ms)) if same == height => time_ms,
            _ => store.header(height)?.time_ms,
        };
        block = Some((height, time_ms));
        let (status, reason) = outcome_of(listed.ended);
        Some(ListedTransaction {
            tx_id: listed.id,
            status,
            reason: reason.map(str::to_owned),
            signer: listed.signer,
            group,
            height,
            index: place,
            time_ms,
            sealed: height <= sealed_tip,
            role: listed.role.map(|role| match role {
                ListRole::Signer => AccountRole::Signer,
                ListRole::Recipient => AccountRole::Recipient,
            }),
        })
    };
    listed.map_while(item).collect()
}

fn version_item(entry: Option<&Entry>, header: &Header) -> HistoryItem {
    HistoryItem {
        expires_at_ms: entry.and_then(Entry::expires_at_ms),
        value: entry.map(|entry| value_view(&entry.value)),
        version: version_of(entry),
        height: header.height,
        block_id: header.id(),
        time_ms: header.time_ms,
        encoding: None,
    }
}

fn signed_view(signed: SignedMessage) -> SignedMessageView {
    SignedMessageView { message: signed.message, signature: signed.signature.0.to_vec() }
}

#[cfg(test)]
mod tests;
