//! Paginated key range scans, one shard after another.

use super::Reader;
use crate::api::backend::views::{has_expired, scan_item, size_of_value};
use crate::remote::slot_moving;
use std::collections::BTreeSet;
use std::ops::{Bound, ControlFlow};
use witan_ledger::configuration::FIRST_VERSION;
use witan_ledger::moves::{Handoff, MoveRecord};
use witan_ledger::slots::{SLOTS, slot_of_range};
use witan_ledger::{Entry, SlotSet};
use witan_rpc::RpcError;
use witan_rpc::parameter::{At, Order};
use witan_rpc::server::{ScanNext, ScanRange, ScanSlice};
use witan_rpc::view::ReadPoint;
use witan_storage::LedgerStore;
use witan_types::{GroupId, Key};

/// A page ends once its keys and values exceed this size.
pub(super) const SCAN_BYTES: usize = 1024 * 1024;
/// The maximum number of history entries visited per page, even if that leaves it empty. Entries of deleted or later
/// keys count too. A full page needs three steps per key.
pub(super) const SCAN_STEPS: usize = 8_192;
/// The first shard; the root group has no user keys.
const FIRST_WITH_KEYS: GroupId = GroupId(1);

impl Reader {
    /// Returns the next page of a scan. It skips empty shards until the step budget runs out, and takes its keys from a
    /// single shard, so that it reflects one block.
    ///
    /// A remote shard is never skipped, because the result would be silently incomplete. The client must pass the
    /// cursor that leads there to a node that hosts it.
    ///
    /// All pages divide the keys by the slot map of the first, so a move neither hides nor repeats one.
    pub(crate) fn read_scan(
        &self,
        (from, map): (Option<ScanNext>, Option<u64>),
        (range, order): (&ScanRange, Order),
        limit: usize,
        at: At,
    ) -> Result<(ScanSlice, Option<u64>), RpcError> {
        let is_new = from.is_none();
        let version =
            if is_new { self.ledgers.directory().map_version() } else { map.unwrap_or(FIRST_VERSION) };
        let map = Some(version).filter(|version| *version != FIRST_VERSION);
        let (group, key) = from.map_or((FIRST_WITH_KEYS, None), |from| (from.group, from.key));
        let hosted = self.ledgers.stores.hosted().into_iter();
        let mut all: BTreeSet<GroupId> =
            hosted.chain(self.ledgers.remote.groups()).chain(self.ledgers.remote.retired()).collect();
        if group < FIRST_WITH_KEYS || !all.contains(&group) {
            return Err(RpcError::CursorInvalid);
        }
        let (directory, wanted) = (self.ledgers.directory(), slots_of(range));
        // A new scan would read such a shard from before its loss, and miss all later writes.
        let is_unannounced = |it: &MoveRecord| {
            it.map_version.is_none()
                && it.plan.slots.overlaps(&wanted)
                && self.ledgers.tenure(it.plan.source).is_some_and(|own| own.handoff(it.plan.id).is_some())
        };
        if is_new && at == At::Latest && directory.active_moves().any(is_unannounced) {
            return Err(slot_moving());
        }
        all.retain(|group| directory.slots_in(version, *group).iter().next().is_some());
        let mut groups = all.range(group..).copied().peekable();
        let range = key.clone().map_or_else(|| range.clone(), |key| remainder(range, order, key));
        let mut steps = SCAN_STEPS;
        loop {
            let group = groups.next().ok_or(RpcError::CursorInvalid)?;
            let mut slice = self.ledgers.read(group, |store| {
                let (point, slots) = self.part_of_scan(group, (version, &wanted), at)?;
                Ok(scan(store, (&range, order, slots.as_ref()), limit, point, &mut steps))
            })?;
            self.ledgers.require_retained(group, slice.at.height)?;
            let Some(other) = groups.peek().filter(|_| slice.next.is_none()) else {
                return Ok((slice, map));
            };
            if key.is_some() || !slice.items.is_empty() || steps == 0 || self.ledgers.remote.has(*other) {
                slice.next = Some(ScanNext { group: *other, key: None });
                return Ok((slice, map));
            }
        }
    }

    /// The block at which to read a shard, and the slots to read unless they are all that it stores. A shard that has lost
    /// `wanted` slots since the map's `version` is read just before that.
    fn part_of_scan(
        &self,
        group: GroupId,
        (version, wanted): (u64, &SlotSet),
        at: At,
    ) -> Result<(ReadPoint, Option<SlotSet>), RpcError> {
        let (point, directory) = (self.ledgers.point(group, at)?, self.ledgers.directory());
        let tenure = self.ledgers.tenure(group);
        if version == FIRST_VERSION && tenure.is_none() {
            return Ok((point, None));
        }
        if version > directory.map_version() {
            return Err(slot_moving());
        }
        let owned: SlotSet =
            directory.slots_in(version, group).iter().filter(|slot| wanted.contains(*slot)).collect();
        let is_later_loss = |it: &&Handoff| {
            let since = directory.find_move(it.plan.id).and_then(|record| record.map_version);
            it.plan.source == group
                && it.plan.slots.overlaps(wanted)
                && it.height <= point.height
                && since.is_none_or(|since| since > version)
        };
        let lost_at = tenure.as_ref().and_then(|tenure| {
            // The current map reflects all finished moves.
            let last = directory.moves().next_back().filter(|_| version == directory.map_version());
            let later =
                tenure.handoffs().rev().take_while(|it| last.is_none_or(|last| it.plan.id > last.plan.id));
            let active = directory.active_moves().filter_map(|it| tenure.handoff(it.plan.id));
            later.chain(active).filter(is_later_loss).map(|it| it.height).min()
        });
        let point = lost_at
            .map_or(Ok(point), |height| self.ledgers.point(group, At::Height(height.saturating_sub(1))))?;
        let held =
            tenure.map_or_else(|| directory.first_slots().slots_of(group), |it| it.held_at(point.height));
        match lost_at {
            _ if held.includes(&owned) => Ok((point, Some(owned))),
            // It lost some slots before it gained others, so no block has all of that version.
            Some(_) if version < directory.map_version() => Err(RpcError::CursorInvalid),
            _ => Err(self.ledgers.not_held(point, &owned, at)),
        }
    }
}

/// The slots in which a range may have keys.
pub(super) fn slots_of(range: &ScanRange) -> SlotSet {
    let only = slot_of_range(&Key(range.start.clone()), range.end.clone().map(Key).as_ref());
    only.map_or(0..SLOTS, |slot| slot..slot + 1).collect()
}

/// The part of a range that is left when `next` is the next key.
pub(super) fn remainder(range: &ScanRange, order: Order, next: Vec<u8>) -> ScanRange {
    match order {
        Order::Asc => ScanRange { start: next, end: range.end.clone() },
        Order::Desc => ScanRange { start: range.start.clone(), end: Some([next, vec![0]].concat()) },
    }
}

/// Scans one shard until the page is full or `steps` is exhausted.
pub(super) fn scan(
    store: &LedgerStore,
    (range, order, slots): (&ScanRange, Order, Option<&SlotSet>),
    limit: usize,
    at: ReadPoint,
    steps: &mut usize,
) -> ScanSlice {
    let end = range.end.clone().map_or(Bound::Unbounded, |end| Bound::Excluded(Key(end)));
    let bounds = (Bound::Included(Key(range.start.clone())), end);
    let (mut items, mut more, mut bytes) = (Vec::new(), None, 0);
    let visit = |key: Key, entry: Entry| {
        if slots.is_some_and(|slots| !slots.holds(&key)) || has_expired(store, &entry, at.height) {
            return ControlFlow::Continue(());
        }
        if items.len() == limit || bytes > SCAN_BYTES {
            more = Some(key);
            return ControlFlow::Break(());
        }
        bytes += key.0.len() + size_of_value(&entry.value);
        items.push(scan_item(&key, Some(&entry)));
        ControlFlow::Continue(())
    };
    let unseen = match order {
        Order::Asc => store.visit_at(bounds, at.height, steps, visit),
        Order::Desc => store.visit_back_at(bounds, at.height, steps, visit),
    };
    let next = more.or(unseen).map(|key| ScanNext { group: at.group, key: Some(key.0) });
    ScanSlice { items, next, at }
}

#[cfg(test)]
mod tests;
