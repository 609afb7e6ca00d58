//! Stores a block's small items, such as receipts and state changes. A few consecutive items are compressed together
//! into one database record. This is cheaper to write than one record per item, and cheaper to read from than one
//! record per block. Indexes store only an item's [`ItemLocation`].

use super::compression::Compressor;
use super::{LedgerSnapshot, LedgerStore};
use crate::error::StorageError;
use crate::keys;
use rocksdb::{ColumnFamily, WriteBatch};
use std::ops::ControlFlow;
use witan_types::{GroupId, Height};

/// The size at which records are split. A larger item gets its own record, so reading an item loads little else.
const RECORD_BYTES: usize = 4 * 1024;
const LENGTH_BYTES: usize = size_of::<u32>();

/// Locates an item, such as a receipt or a change, in a block. Consecutive items share one database record. `first`
/// identifies the record by the block-wide index of its first item, and `nth` is the position within the record.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct ItemLocation {
    first: u32,
    nth: u16,
}

impl ItemLocation {
    pub(super) const BYTES: usize = 6;

    pub(super) fn encode(self) -> [u8; ItemLocation::BYTES] {
        let ([a, b, c, d], [e, f]) = (self.first.to_be_bytes(), self.nth.to_be_bytes());
        [a, b, c, d, e, f]
    }

    pub(super) fn decode(bytes: &[u8]) -> Option<ItemLocation> {
        let (first, nth) = bytes.split_first_chunk()?;
        Some(ItemLocation {
            first: u32::from_be_bytes(*first),
            nth: u16::from_be_bytes(nth.try_into().ok()?),
        })
    }

    /// The item's index within its block.
    pub(super) fn index(self) -> u32 {
        self.first.saturating_add(u32::from(self.nth))
    }
}

/// Puts the items of one block into records.
pub(super) struct Items<'a> {
    family: &'a ColumnFamily,
    group: GroupId,
    height: Height,
    next: ItemLocation,
    record: Vec<u8>,
    compressor: Compressor,
}

impl Items<'_> {
    /// Adds an item, and returns its location.
    pub(super) fn push(&mut self, batch: &mut WriteBatch, item: &[u8]) -> ItemLocation {
        if self.record.len().saturating_add(item.len()) > RECORD_BYTES {
            self.finish(batch);
        }
        let location = self.next;
        self.next.nth = location.nth.saturating_add(1);
        #[expect(clippy::cast_possible_truncation, reason = "an item is far below 4 GiB")]
        let length = item.len() as u32;
        self.record.extend_from_slice(&length.to_be_bytes());
        self.record.extend_from_slice(item);
        location
    }

    /// Adds the current record to the batch, unless it is empty, and starts a new record.
    pub(super) fn finish(&mut self, batch: &mut WriteBatch) {
        if !self.record.is_empty() {
            let key = keys::item(self.group, self.height, self.next.first);
            batch.put_cf(self.family, key, self.compressor.compress(&self.record));
            self.record.clear();
        }
        self.next = ItemLocation { first: self.next.index(), nth: 0 };
    }
}

/// Iterates over the items in a record. Yields `None` for a truncated item.
pub(super) fn items_in(mut record: &[u8]) -> impl Iterator<Item = Option<&[u8]>> {
    std::iter::from_fn(move || {
        if record.is_empty() {
            return None;
        }
        let split = record.split_first_chunk::<LENGTH_BYTES>().and_then(|(length, rest)| {
            rest.split_at_checked(usize::try_from(u32::from_be_bytes(*length)).ok()?)
        });
        record = split.map_or(&[], |(_, rest)| rest);
        Some(split.map(|(item, _)| item))
    })
}

impl LedgerStore {
    pub(super) fn items(&self, family: &str, height: Height) -> Items<'_> {
        let (family, group) = (self.instance.family(family), self.group);
        let record = Vec::with_capacity(RECORD_BYTES);
        Items {
            family,
            group,
            height,
            next: ItemLocation { first: 0, nth: 0 },
            record,
            compressor: Compressor::default(),
        }
    }
}

impl LedgerSnapshot<'_> {
    /// Reads one item of a block.
    pub(super) fn read_item<T>(
        &self,
        family: &str,
        height: Height,
        location: ItemLocation,
        read: impl FnOnce(&[u8]) -> Result<T, StorageError>,
    ) -> Result<T, StorageError> {
        let record = self.get(family, &keys::item(self.store.group, height, location.first))?;
        let record = record.map(|stored| self.store.decompress(&stored)).transpose()?;
        let item = record.as_deref().and_then(|record| items_in(record).nth(usize::from(location.nth)));
        read(item.flatten().ok_or_else(|| self.store.instance.malformed("list of items"))?)
    }

    /// Visits the items of a block in their order, until `visit` breaks.
    pub(super) fn visit_items(
        &self,
        family: &str,
        height: Height,
        mut visit: impl FnMut(&[u8]) -> Result<ControlFlow<()>, StorageError>,
    ) -> Result<(), StorageError> {
        let end = height.checked_add(1).map(|next| keys::at_height(self.store.group, next));
        let mut iterator = self.iterate(family, end.or_else(|| keys::group_end(self.store.group)));
        iterator.seek(keys::at_height(self.store.group, height));
        while let Some(record) = iterator.value() {
            for item in items_in(&self.store.decompress(record)?) {
                if visit(item.ok_or_else(|| self.store.instance.malformed("list of items"))?)?.is_break() {
                    return Ok(());
                }
            }
            iterator.next();
        }
        self.store.instance.finish(&iterator)
    }
}
