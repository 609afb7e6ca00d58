//! Consistent scans: the keys of all shards at one cut, merged in key order.

mod views;

use super::scan::{SCAN_BYTES, SCAN_STEPS, remainder, scan, slots_of};
use crate::api::backend::cuts::{fresh_cut, unstalled};
use crate::api::backend::ledgers::Ledgers;
use crate::api::backend::strict::Fallback;
use crate::api::backend::views::{scan_item, size_of_item};
use crate::runtime::Command;
use std::collections::VecDeque;
use std::ops::Bound;
use std::sync::Arc;
use std::sync::mpsc::SyncSender;
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::Instant;
use views::Views;
use witan_ledger::SlotSet;
use witan_ledger::reads::Patches;
use witan_replica::host::{MAX_RANGES, NoCut, Subject};
use witan_rpc::parameter::{At, Order};
use witan_rpc::server::{CutNext, CutSlice, ScanRange};
use witan_rpc::view::{ReadPoint, ScanItem};
use witan_rpc::{NotReady, RpcError};
use witan_types::{GroupId, Height, Key};

/// The keys that a shard reads ahead beyond its even share of a page.
const READ_AHEAD: usize = 16;
/// The time after which a scan's cut is taken to be stalled.
const STALLED_AFTER: Duration = Duration::from_secs(2);

#[derive(Debug)]
pub(crate) struct Scanner {
    ledgers: Arc<Ledgers>,
    commands: SyncSender<Command>,
    fallback: Arc<Fallback>,
    /// Scans queue here for the host, which refuses more than these at once.
    starting: Semaphore,
    views: Views,
}

/// One shard's part of a page.
struct Source {
    at: ReadPoint,
    slots: SlotSet,
    buffer: VecDeque<ScanItem>,
    /// The first key that was not visited.
    unread: Option<Vec<u8>>,
}

impl Source {
    /// The first key that it may still yield.
    fn head(&self) -> Option<&[u8]> {
        self.buffer.front().map(|item| item.key.bytes()).or(self.unread.as_deref())
    }
}

impl Scanner {
    pub(crate) fn new(
        ledgers: Arc<Ledgers>,
        commands: SyncSender<Command>,
        fallback: Arc<Fallback>,
    ) -> Scanner {
        Scanner { ledgers, commands, fallback, starting: Semaphore::new(MAX_RANGES), views: Views::default() }
    }

    pub(crate) async fn scan(
        &self,
        from: Option<CutNext>,
        (range, order): (ScanRange, Order),
        limit: usize,
    ) -> Result<CutSlice, RpcError> {
        let (heights, view, patches, range) = match from {
            Some(CutNext { heights, view, key }) => {
                let find = |id| self.views.get(Instant::now(), id, &heights).ok_or(RpcError::ScanExpired);
                let patches = view.map(find).transpose()?.unwrap_or_default();
                (heights, view, patches, remainder(&range, order, key))
            }
            None => {
                let (heights, patches) = self.begin(&range).await?;
                (heights, None, Arc::new(patches), range)
            }
        };
        let page = || self.read_page(&heights, &patches, (&range, order), limit);
        let (items, at, next) = self.ledgers.expensive.run(page).await?;
        let next = next.map(|key| {
            // Without corrections ahead, any node can continue.
            let is_needed = patches.range(bounds(&remainder(&range, order, key.clone()))).next().is_some();
            let keep = || view.unwrap_or_else(|| self.views.insert(Instant::now(), &heights, &patches));
            CutNext { view: is_needed.then(keep), heights: heights.clone(), key }
        });
        Ok(CutSlice { items, next, at, heights })
    }

    async fn begin(&self, range: &ScanRange) -> Result<(Vec<(GroupId, Height)>, Patches), RpcError> {
        let _turn = self.starting.acquire().await;
        let subject = Subject::Range { start: Key(range.start.clone()), end: range.end.clone().map(Key) };
        let cut = unstalled(fresh_cut(&self.commands, subject), STALLED_AFTER, self.fallback.make_blocks());
        let cut = cut.await?.map_err(|failure| self.refusal(failure))?;
        let heights = cut.points().iter().map(|(group, point)| (*group, point.height)).collect();
        Ok((heights, cut.into_patches()))
    }

    fn refusal(&self, failure: NoCut) -> RpcError {
        let directory = self.ledgers.directory();
        let owners = directory.shards().filter(|it| directory.slots().ranges_of(*it).next().is_some());
        let missing = owners.filter_map(|group| self.ledgers.require_readable(group).err()).next();
        let (reason, detail) = match (failure, missing) {
            (_, Some(error)) => return error,
            (NoCut::NoQuorum, _) => (
                NotReady::NoQuorum,
                "a consistent scan needs answers from a quorum of each shard's members, of release 0.1.2 or later",
            ),
            _ => (
                NotReady::Syncing,
                "this node has not reached a state of all shards that is current and consistent, or a key in the range \
                 is locked by a transaction that does not end",
            ),
        };
        RpcError::NotReady { reason, detail: detail.into() }
    }

    /// Opens the shards of a cursor that have slots. A client may have altered it, so each `wanted` slot must have
    /// exactly one holder. Other slots may be in the middle of a move.
    fn sources(&self, heights: &[(GroupId, Height)], wanted: &SlotSet) -> Result<Vec<Source>, RpcError> {
        let (mut sources, mut covered, mut failure) = (Vec::new(), SlotSet::from_iter([]), None);
        for (group, height) in heights {
            // A shard without slots may have been pruned or retired meanwhile.
            let at = match self.ledgers.point(*group, At::Height(*height)) {
                Ok(at) => at,
                Err(error) => {
                    failure.get_or_insert(error);
                    continue;
                }
            };
            let at_genesis = || self.ledgers.directory().first_slots().slots_of(*group);
            let slots = self.ledgers.tenure(*group).map_or_else(at_genesis, |it| it.held_at(*height));
            let has_slots = slots.iter().next().is_some();
            let slots: SlotSet = slots.iter().filter(|slot| wanted.contains(*slot)).collect();
            if covered.overlaps(&slots) {
                return Err(RpcError::CursorInvalid);
            } else if has_slots {
                covered = covered.with(&slots, true);
                sources.push(Source { at, slots, buffer: VecDeque::new(), unread: None });
            }
        }
        if covered.includes(wanted) { Ok(sources) } else { Err(failure.unwrap_or(RpcError::CursorInvalid)) }
    }

    /// Returns a page's items, its first shard's block and the next key.
    #[expect(clippy::type_complexity, reason = "the caller takes it apart at once")]
    fn read_page(
        &self,
        heights: &[(GroupId, Height)],
        patches: &Patches,
        (range, order): (&ScanRange, Order),
        limit: usize,
    ) -> Result<(Vec<ScanItem>, ReadPoint, Option<Vec<u8>>), RpcError> {
        let before = self.ledgers.stores.verdicts();
        let mut sources = self.sources(heights, &slots_of(range))?;
        let (share, mut budget) = (limit / sources.len() + READ_AHEAD, SCAN_STEPS);
        let mut refill = |source: &mut Source, range: &ScanRange| {
            let mut steps = 4 * share;
            let slice = self.ledgers.read(source.at.group, |store| {
                Ok(scan(store, (range, order, Some(&source.slots)), share, source.at, &mut steps))
            })?;
            budget = budget.saturating_sub(4 * share - steps);
            source.buffer.extend(
                slice.items.into_iter().filter(|it| !patches.contains(&Key(it.key.bytes().to_vec()))),
            );
            source.unread = slice.next.and_then(|next| next.key);
            Ok::<_, RpcError>(budget > 0)
        };
        let mut has_budget = true;
        for source in &mut sources {
            has_budget = refill(source, range)?;
        }
        let mut patched: VecDeque<(&Key, GroupId)> = match order {
            Order::Asc => patches.range(bounds(range)).collect(),
            Order::Desc => patches.range(bounds(range)).rev().collect(),
        };
        let compare =
            |one: &[u8], other: &[u8]| if order == Order::Asc { one.cmp(other) } else { other.cmp(one) };
        let (mut items, mut bytes) = (Vec::new(), 0);
        let next = loop {
            let stored = sources.iter().enumerate().filter_map(|(index, it)| Some((it.head()?, Some(index))));
            let heads = patched.front().map(|(key, _)| (key.0.as_slice(), None)).into_iter().chain(stored);
            let Some((key, index)) = heads.min_by(|one, other| compare(one.0, other.0)) else { break None };
            let key = key.to_vec();
            let source = index.and_then(|index| sources.get_mut(index));
            let needs_refill = source.as_ref().is_some_and(|it| it.buffer.is_empty());
            if items.len() == limit || bytes > SCAN_BYTES || (needs_refill && !has_budget) {
                break Some(key);
            }
            let item = match source {
                Some(source) if needs_refill => {
                    has_budget = refill(source, &remainder(range, order, key))?;
                    None
                }
                Some(source) => source.buffer.pop_front(),
                None => patched
                    .pop_front()
                    .map(|it| self.read_patched(heights, patches, it))
                    .transpose()?
                    .flatten(),
            };
            bytes += item.as_ref().map_or(0, size_of_item);
            items.extend(item);
        };
        sources.iter().try_for_each(|it| self.ledgers.stores.require_open_since(&before, it.at.group))?;
        sources.iter().try_for_each(|it| self.ledgers.require_retained(it.at.group, it.at.height))?;
        Ok((items, sources.first().ok_or(RpcError::CursorInvalid)?.at, next))
    }

    fn read_patched(
        &self,
        heights: &[(GroupId, Height)],
        patches: &Patches,
        (key, group): (&Key, GroupId),
    ) -> Result<Option<ScanItem>, RpcError> {
        let (_, height) = heights.iter().find(|(id, _)| *id == group).ok_or(RpcError::CursorInvalid)?;
        let entry = patches.apply(key, self.ledgers.read(group, |store| Ok(store.entry_at(key, *height)))?);
        Ok(entry.map(|entry| ScanItem {
            provisional: patches.is_provisional(key),
            ..scan_item(key, Some(&entry))
        }))
    }
}

fn bounds(range: &ScanRange) -> (Bound<Key>, Bound<Key>) {
    let end = range.end.as_ref().map(|end| Key(end.max(&range.start).clone()));
    (Bound::Included(Key(range.start.clone())), end.map_or(Bound::Unbounded, Bound::Excluded))
}
