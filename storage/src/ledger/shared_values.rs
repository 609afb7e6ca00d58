//! Large values are stored once, among their block's changes. The stored block and the state refer to that copy.

use super::items::ItemLocation;
use super::{CHANGES, LedgerSnapshot, LedgerStore, compact_block, compress};
use crate::error::StorageError;
use borsh::{BorshDeserialize, BorshSerialize};
use memchr::memmem;
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use witan_ledger::{BlockCommit, Entry, Value};
use witan_types::codec::encode;
use witan_types::{Block, Height, Key, Op};

/// The minimum size of a value that is stored by reference. Copying a smaller value costs less than a second lookup.
const MIN_SHARED_BYTES: usize = 512;
/// The first bytes of a stored block or entry whose large values are replaced by references. Without references, a
/// block starts with its length and an entry with its type byte, and neither can match this tag.
const TAG: [u8; 4] = [u8::MAX; 4];

/// The bytes of an entry's value, if it is a byte string large enough to be shared.
pub(super) fn shared_bytes(entry: Option<&Entry>) -> Option<&[u8]> {
    match &entry?.value {
        Value::Bytes(bytes) if bytes.len() >= MIN_SHARED_BYTES => Some(bytes),
        _ => None,
    }
}

/// A reference that the state stores in place of a large entry. The entry itself is stored among the changes of the
/// block at `height`.
#[derive(BorshSerialize, BorshDeserialize)]
pub(super) struct EntryReference {
    pub(super) height: Height,
    pub(super) location: [u8; ItemLocation::BYTES],
    /// The encoded size of the entry itself, not of this reference. Moves of keys between shards use entry sizes, so
    /// every node must see the same size, whether or not it stores the entry by reference.
    pub(super) size: usize,
}

impl EntryReference {
    pub(super) fn encode(&self) -> Vec<u8> {
        encode(&(TAG, self))
    }

    pub(super) fn decode(stored: &[u8]) -> Option<EntryReference> {
        borsh::from_slice(stored.strip_prefix(&TAG)?).ok()
    }
}

/// A block's encoding, split wherever a shared value was removed. Each piece holds the bytes that precede a removed
/// value, and that value's key in the block's changes. No value follows the last piece, so it has no key.
type Pieces<Bytes, K> = Vec<(Bytes, Option<K>)>;

/// Encodes a block for ledger formats below 11. Release 0.1.1 can read this encoding after a downgrade.
pub(super) fn stored_block(commit: &BlockCommit) -> Vec<u8> {
    let encoding = encode(&*commit.block);
    let encoding = encoding.as_slice();
    let (mut pieces, mut rest): (Pieces<&[u8], &Key>, _) = (Vec::new(), encoding);
    let left_under = |key: &Key| {
        let index = commit.changes.binary_search_by(|(changed, _)| changed.cmp(key)).ok()?;
        shared_bytes(commit.changes.get(index)?.1.as_ref())
    };
    for op in commit.block.payload.transactions().flat_map(|tx| &tx.transaction.ops) {
        if let Op::Put { key, value } = op
            && value.len() >= MIN_SHARED_BYTES
            && !key.is_reserved()
            && left_under(key) == Some(value)
            && let Some(start) = memmem::find(rest, value)
        {
            let (before, from_value) = rest.split_at(start);
            pieces.push((before, Some(key)));
            rest = from_value.split_at(value.len()).1;
        }
    }
    if pieces.is_empty() {
        return compress(encoding);
    }
    pieces.push((rest, None));
    [TAG.as_slice(), &compress(&encode(&pieces))].concat()
}

impl LedgerStore {
    /// Decodes a state value that was read without a RocksDB snapshot. The value may be a reference into a block's
    /// changes. Since the read, the key may have been overwritten and that block pruned. So instead of following such a
    /// reference, this function reads the key again under a snapshot.
    pub(super) fn latest_entry(&self, key: &Key, stored: &[u8]) -> Result<Option<Entry>, StorageError> {
        if stored.starts_with(&TAG) {
            self.snapshot().read_entry(key)
        } else {
            self.decode("entry", stored).map(Some)
        }
    }
}

impl LedgerSnapshot<'_> {
    /// Decodes a value of the state.
    pub(super) fn decode_entry(&self, key: &Key, stored: &[u8]) -> Result<Entry, StorageError> {
        let Some(EntryReference { height, location, .. }) = EntryReference::decode(stored) else {
            return self.store.decode("entry", stored);
        };
        // If the referenced block is pruned, its changes are gone, but pruning has copied the value into the history
        // index.
        let entry = match height < self.read_floor()? {
            true => self.read_entry_at(key, height)?,
            false => self.read_version(&crate::keys::history(self.store.group, key, height), &location)?.1,
        };
        entry.ok_or_else(|| self.missing_value(key, height))
    }

    pub(super) fn decode_block(&self, height: Height, stored: &[u8]) -> Result<Block, StorageError> {
        let store = self.store;
        if let Some(stored) = stored.strip_prefix(&compact_block::TAG) {
            return self.decode_compact_block(height, stored);
        }
        let Some(stored) = stored.strip_prefix(&TAG) else {
            return store.decode("block", &store.decompress(stored)?);
        };
        let pieces: Pieces<Vec<u8>, Key> =
            borsh::from_slice(&store.decompress(stored)?).map_err(|_| store.instance.malformed("block"))?;
        let mut entries: BTreeMap<&Key, Option<Entry>> =
            pieces.iter().filter_map(|(_, key)| Some((key.as_ref()?, None))).collect();
        self.visit_items(CHANGES, height, |mut item| {
            let malformed = |_| store.instance.malformed("change");
            if let Some(entry) = entries.get_mut(&Key::deserialize(&mut item).map_err(malformed)?) {
                *entry = borsh::from_slice(item).map_err(malformed)?;
            }
            Ok(ControlFlow::Continue(()))
        })?;
        let mut encoding = Vec::new();
        for (bytes, key) in &pieces {
            encoding.extend_from_slice(bytes);
            if let Some(key) = key {
                let value = entries.get(key).and_then(|entry| shared_bytes(entry.as_ref()));
                encoding.extend_from_slice(value.ok_or_else(|| self.missing_value(key, height))?);
            }
        }
        store.decode("block", &encoding)
    }

    fn missing_value(&self, key: &Key, height: Height) -> StorageError {
        self.store.instance.corrupt(format!("the value of {key:?} in block {height} is missing"))
    }
}
