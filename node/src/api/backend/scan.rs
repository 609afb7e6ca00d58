//! Paginated key range scans, one shard after another.

use super::NodeBackend;
use super::state::{scan_item, size_of_value};
use std::collections::BTreeSet;
use std::ops::{Bound, ControlFlow};
use witan_rpc::RpcError;
use witan_rpc::parameter::At;
use witan_rpc::server::{ScanNext, ScanRange, ScanSlice};
use witan_rpc::view::ReadPoint;
use witan_storage::LedgerStore;
use witan_types::{GroupId, Key};

/// A page ends once its keys and values exceed this size.
const SCAN_BYTES: usize = 1024 * 1024;
/// The maximum number of history entries visited per page, even if that leaves it empty. Entries of deleted or later
/// keys count too. A full page needs three steps per key.
const SCAN_STEPS: usize = 8_192;
/// The first shard; the root group has no user keys.
const FIRST_WITH_KEYS: GroupId = GroupId(1);

impl NodeBackend {
    /// Returns the next page of a scan. It skips empty shards until the step budget runs out, and takes its keys from a
    /// single shard, so that it reflects one block.
    ///
    /// A remote shard is never skipped, because the result would be silently incomplete. The client must pass the
    /// cursor that leads there to a node that hosts it.
    pub(super) fn read_scan(
        &self,
        from: Option<ScanNext>,
        range: &ScanRange,
        limit: usize,
        at: At,
    ) -> Result<ScanSlice, RpcError> {
        let (group, key) = from.map_or((FIRST_WITH_KEYS, None), |from| (from.group, from.key));
        let hosted = self.stores.keys().copied();
        let all: BTreeSet<GroupId> = hosted.chain(self.remote.groups()).collect();
        if group < FIRST_WITH_KEYS || !all.contains(&group) {
            return Err(RpcError::CursorInvalid);
        }
        let mut groups = all.range(group..).copied().peekable();
        let start = key.as_ref().unwrap_or(&range.start).clone();
        let range = ScanRange { start, end: range.end.clone() };
        let mut steps = SCAN_STEPS;
        loop {
            let group = groups.next().ok_or(RpcError::CursorInvalid)?;
            let mut slice = scan(self.store(group)?, &range, limit, self.point(group, at)?, &mut steps);
            self.require_retained(group, slice.at.height)?;
            let Some(other) = groups.peek().filter(|_| slice.next.is_none()) else {
                return Ok(slice);
            };
            if key.is_some() || !slice.items.is_empty() || steps == 0 || self.remote.has(*other) {
                slice.next = Some(ScanNext { group: *other, key: None });
                return Ok(slice);
            }
        }
    }
}

/// Scans one shard until the page is full or `steps` is exhausted.
fn scan(store: &LedgerStore, range: &ScanRange, limit: usize, at: ReadPoint, steps: &mut usize) -> ScanSlice {
    let end = range.end.clone().map_or(Bound::Unbounded, |end| Bound::Excluded(Key(end)));
    let bounds = (Bound::Included(Key(range.start.clone())), end);
    let (mut items, mut more, mut bytes) = (Vec::new(), None, 0);
    let unseen = store.visit_at(bounds, at.height, steps, |key, entry| {
        if items.len() == limit || bytes > SCAN_BYTES {
            more = Some(key);
            return ControlFlow::Break(());
        }
        bytes += key.0.len() + size_of_value(&entry.value);
        items.push(scan_item(&key, Some(&entry)));
        ControlFlow::Continue(())
    });
    let next = more.or(unseen).map(|key| ScanNext { group: at.group, key: Some(key.0) });
    ScanSlice { items, next, at }
}

#[cfg(test)]
mod tests;
