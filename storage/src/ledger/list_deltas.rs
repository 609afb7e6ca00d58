//! Delta encoding of list appends. The history stores the appended items, and only periodically the full list, so that
//! most appends take little space however long the list is.

use super::LedgerStore;
use borsh::{BorshDeserialize, BorshSerialize};
use witan_ledger::{Entry, Store as _, Value, Version};
use witan_types::Key;
use witan_types::codec::bounded;

/// A list smaller than this many bytes is always stored in full, so that reading it needs no earlier versions.
const MIN_DELTA_LIST_BYTES: usize = 1024;
/// A list is stored in full whenever its length reaches a new multiple of `FULL_LIST_INTERVAL`. This bounds the number
/// of deltas that a read must apply.
const FULL_LIST_INTERVAL: usize = 32;

/// A block's change to one key.
#[derive(BorshSerialize, BorshDeserialize)]
pub(super) enum KeyUpdate {
    /// The key was deleted.
    Deleted,
    /// The complete new entry.
    Full(Entry),
    /// Items were appended to the previous version of the list.
    Delta(ListDelta),
}

/// The items that a block appended to a list.
#[derive(BorshSerialize, BorshDeserialize)]
pub(super) struct ListDelta {
    /// The number of items before the append.
    before: u32,
    #[borsh(deserialize_with = "bounded::<FULL_LIST_INTERVAL, _, _>")]
    appended: Vec<Vec<u8>>,
    version: Version,
}

impl ListDelta {
    /// Extends `list` with `deltas`, which are given newest first. Returns `None` if they are not consecutive.
    pub(super) fn apply_all(list: Value, deltas: Vec<ListDelta>) -> Option<Entry> {
        let Value::List(mut items) = list else { return None };
        let version = deltas.first()?.version;
        for ListDelta { before, appended, .. } in deltas.into_iter().rev() {
            if usize::try_from(before) != Ok(items.len()) {
                return None;
            }
            items.extend(appended);
        }
        Some(Entry { value: Value::List(items), version })
    }
}

impl LedgerStore {
    /// Returns the items that `entry` appends to the list currently stored under `key`. Returns `None` if `entry` must
    /// be stored in full.
    pub(super) fn list_delta(&self, key: &Key, entry: &Entry) -> Option<ListDelta> {
        let Value::List(items) = &entry.value else { return None };
        if entry.size() < MIN_DELTA_LIST_BYTES {
            return None;
        }
        let Some(Entry { value: Value::List(before), .. }) = self.entry(key) else { return None };
        let appended = items.strip_prefix(before.as_slice())?;
        let is_full_due = before.len() / FULL_LIST_INTERVAL != items.len() / FULL_LIST_INTERVAL;
        let before = u32::try_from(before.len()).ok()?;
        (!appended.is_empty() && !is_full_due).then(|| ListDelta {
            before,
            appended: appended.to_vec(),
            version: entry.version,
        })
    }
}
