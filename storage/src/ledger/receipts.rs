//! Stored receipts and their indexes.
//!
//! A receipt holds every value that its transaction read. If a large value is also in the state just before or just
//! after the block, the stored receipt refers to the key's history instead of copying the value. Pruning keeps both
//! states for every retained block, so a reference never dangles.

use super::items::ItemLocation;
use super::{ACCOUNTS, LedgerSnapshot, LedgerStore, RECEIPTS, TRANSACTIONS};
use crate::error::StorageError;
use crate::keys;
use borsh::{BorshDeserialize, BorshSerialize};
use rocksdb::WriteBatch;
use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use witan_ledger::{
    BlockCommit, Entry, Parties, Read, Receipt, Store as _, TransactionOutcome, Value, Version,
};
use witan_types::codec::encode_onto;
use witan_types::{Account, Height, Key, PublicKey, TxId};

/// The minimum size of an entry that a receipt stores by reference. Copying a smaller entry costs less than a lookup.
const MIN_REFERENCED_BYTES: usize = 128;

/// Says where to find a value that a transaction read, so that its stored receipt need not copy the value.
#[derive(Clone, Copy, BorshSerialize, BorshDeserialize)]
enum Reference {
    /// The transaction read the value that the key had before the block was executed.
    Before,
    /// The first `items` items of the list that the key holds after the block. Used when a transaction read the list
    /// and the same block then appended to it.
    ListPrefix { items: u32, version: Version },
    /// The transaction read the value that the key has after the block is executed.
    After,
}

/// A stored receipt with its signer. Large values that the transaction read may be omitted from `receipt`. For each
/// omitted value, `references` has the index of the read and says where to find the value.
pub(super) struct StoredReceipt {
    pub(super) signer: Account,
    pub(super) receipt: Receipt,
    references: Vec<(u32, Reference)>,
}

impl LedgerStore {
    /// Adds a block's receipts and their index entries to the batch. Returns whether any receipt stores a [`Reference`]
    /// in place of a value that it read.
    pub(super) fn put_receipts(&self, batch: &mut WriteBatch, commit: &BlockCommit) -> bool {
        let (height, mut before, mut has_references) = (commit.block.header.height, BTreeMap::new(), false);
        let signed = commit.receipts.iter().zip(&commit.parties);
        let places = self.put_items(batch, height, signed.clone(), |(receipt, parties), item| {
            item.extend_from_slice(&parties.signer.0.0);
            has_references |= self.encode_receipt(receipt, commit, &mut before, item);
            receipt.id
        });
        self.put_accounts(batch, height, commit.parties.iter().zip(places));
        has_references
    }

    /// Adds each receipt's location to the account index, under each recipient of the transaction. If `indexes_signers`
    /// is set, the location is also added under the signer.
    fn put_accounts<'a>(
        &self,
        batch: &mut WriteBatch,
        height: Height,
        parties: impl Iterator<Item = (&'a Parties, ItemLocation)>,
    ) {
        let mut listed: Vec<(&Account, ItemLocation)> = Vec::new();
        for (Parties { signer, recipients }, place) in parties {
            let accounts = self.indexes_signers.then_some(signer).into_iter().chain(recipients);
            listed.extend(accounts.map(|account| (account, place)));
        }
        listed.sort_by(|(one, _), (other, _)| compare(&one.0.0, &other.0.0));
        let (family, mut buffer, mut places) =
            (self.instance.family(ACCOUNTS), keys::Buffer::default(), Vec::new());
        for of_account in listed.chunk_by(|(one, _), (other, _)| one == other) {
            places.clear();
            of_account.iter().for_each(|(_, place)| places.extend_from_slice(&place.encode()));
            if let Some((account, _)) = of_account.first() {
                batch.put_cf(family, buffer.account_index(self.group, account, height), &places);
            }
        }
    }

    /// Adds receipts imported from a snapshot. A snapshot includes neither their signers nor older versions of keys, so
    /// each receipt is stored with an all-zero signer and full copies of the values that it read.
    pub(super) fn put_past_receipts(&self, batch: &mut WriteBatch, height: Height, receipts: &[Receipt]) {
        self.put_items(batch, height, receipts.iter(), |receipt, item| {
            encode_onto(&([0_u8; 32], receipt), item);
            receipt.id
        });
    }

    /// Stores and indexes the receipts, and returns their locations. `encode` writes a receipt's bytes and returns its
    /// transaction ID.
    fn put_items<T>(
        &self,
        batch: &mut WriteBatch,
        height: Height,
        receipts: impl Iterator<Item = T>,
        mut encode: impl FnMut(T, &mut Vec<u8>) -> TxId,
    ) -> Vec<ItemLocation> {
        let (mut items, mut item) = (self.items(RECEIPTS, height), Vec::new());
        let push = |receipt| {
            item.clear();
            (encode(receipt, &mut item), items.push(batch, &item))
        };
        let mut ids: Vec<(TxId, ItemLocation)> = receipts.map(push).collect();
        items.finish(batch);
        let places = ids.iter().map(|(_, place)| *place).collect();
        // Inserting in key order keeps the memtable's search path in the CPU cache.
        ids.sort_unstable_by(|(one, _), (other, _)| compare(&one.0.0, &other.0.0));
        let transactions = self.instance.family(TRANSACTIONS);
        let (mut buffer, mut location) = (keys::Buffer::default(), height.to_be_bytes().to_vec());
        for (id, place) in ids {
            location.truncate(size_of::<Height>());
            location.extend_from_slice(&place.encode());
            batch.put_cf(transactions, buffer.transaction(self.group, &id), &location);
        }
        places
    }

    /// Encodes a receipt, and returns whether any value that it read was replaced by a [`Reference`]. `before` caches
    /// lookups in the state that precedes the block.
    fn encode_receipt<'a>(
        &self,
        receipt: &'a Receipt,
        commit: &BlockCommit,
        before: &mut BTreeMap<&'a Key, Option<Entry>>,
        item: &mut Vec<u8>,
    ) -> bool {
        let reads = match &receipt.outcome {
            TransactionOutcome::Applied { reads } => reads.as_slice(),
            _ => &[],
        };
        let locate = |(index, Read { key, entry }): (u32, &'a Read)| {
            let entry = entry.as_ref().filter(|entry| entry.size() >= MIN_REFERENCED_BYTES)?;
            let was_stored = before.entry(key).or_insert_with(|| self.entry(key)).as_ref() == Some(entry);
            Some((index, if was_stored { Reference::Before } else { written_by(commit, key, entry)? }))
        };
        let references: Vec<(u32, Reference)> = (0..).zip(reads).filter_map(locate).collect();
        if references.is_empty() {
            encode_onto(receipt, item);
            return false;
        }
        let strip = |(index, read): (u32, &Read)| match references.iter().any(|(at, _)| *at == index) {
            true => Read { key: read.key.clone(), entry: None },
            false => read.clone(),
        };
        let outcome = TransactionOutcome::Applied { reads: (0..).zip(reads).map(strip).collect() };
        encode_onto(
            &(Receipt { outcome, participants: receipt.participants.clone(), ..*receipt }, references),
            item,
        );
        true
    }

    pub(super) fn decode_receipt(&self, mut item: &[u8]) -> Result<StoredReceipt, StorageError> {
        let malformed = |_| self.instance.malformed("receipt");
        let (signer, receipt) = BorshDeserialize::deserialize(&mut item).map_err(malformed)?;
        let references =
            if item.is_empty() { Vec::new() } else { borsh::from_slice(item).map_err(malformed)? };
        Ok(StoredReceipt { signer: Account(PublicKey(signer)), receipt, references })
    }
}

/// Like `cmp`, but without a call to `memcmp`.
fn compare(one: &[u8; 32], other: &[u8; 32]) -> Ordering {
    let word = |bytes: &[u8; 8]| u64::from_be_bytes(*bytes);
    one.as_chunks().0.iter().map(word).cmp(other.as_chunks().0.iter().map(word))
}

/// Returns a reference to `entry` if it can be derived from the key's entry after the block.
fn written_by(commit: &BlockCommit, key: &Key, entry: &Entry) -> Option<Reference> {
    let at = commit.changes.binary_search_by_key(&key, |(changed, _)| changed).ok()?;
    let after = commit.changes.get(at)?.1.as_ref()?;
    match (&entry.value, &after.value) {
        _ if after == entry => Some(Reference::After),
        // The transaction read a prefix of the list. Resolving a reference to that prefix requires decoding the whole
        // list, so use a reference only if the list is at most twice as large as the prefix.
        (Value::List(read), Value::List(items))
            if items.starts_with(read)
                && items.len() <= 2 * read.len()
                && after.size() <= 2 * entry.size() =>
        {
            Some(Reference::ListPrefix { items: read.len().try_into().ok()?, version: entry.version })
        }
        _ => None,
    }
}

impl LedgerSnapshot<'_> {
    /// Applies `map` to each stored receipt of a block, and collects the results.
    pub(super) fn read_receipts<T>(
        &self,
        height: Height,
        map: impl Fn(StoredReceipt) -> Result<T, StorageError>,
    ) -> Result<Vec<T>, StorageError> {
        let mut found = Vec::new();
        self.visit_items(RECEIPTS, height, |item| {
            found.push(map(self.store.decode_receipt(item)?)?);
            Ok(ControlFlow::Continue(()))
        })?;
        Ok(found)
    }

    pub(super) fn read_transaction(
        &self,
        id: &TxId,
        location: &[u8],
    ) -> Result<Option<(Height, Receipt)>, StorageError> {
        let location = location
            .split_first_chunk()
            .and_then(|(height, place)| Some((height, ItemLocation::decode(place)?)));
        let (height, place) =
            location.ok_or_else(|| self.store.instance.malformed("transaction location"))?;
        let height = Height::from_be_bytes(*height);
        if height < self.read_oldest_receipts()? || self.read_tip()? < Some(height) {
            return Ok(None);
        }
        let stored = self.read_item(RECEIPTS, height, place, |item| self.store.decode_receipt(item))?;
        if stored.receipt.id != *id {
            let reason =
                format!("the index entry of transaction {id} points to another receipt of block {height}");
            return Err(self.store.instance.corrupt(reason));
        }
        Ok(Some((height, self.resolve(height, stored)?)))
    }

    /// Rebuilds the full receipt by looking up each value that `stored` holds only as a reference. `height` is the
    /// height of the receipt's block.
    pub(super) fn resolve(&self, height: Height, stored: StoredReceipt) -> Result<Receipt, StorageError> {
        let StoredReceipt { mut receipt, references, .. } = stored;
        let TransactionOutcome::Applied { reads } = &mut receipt.outcome else { return Ok(receipt) };
        let dangling =
            || self.store.instance.corrupt(format!("a receipt of block {height} refers to a missing value"));
        for (index, reference) in references {
            let read = reads.get_mut(index as usize).ok_or_else(dangling)?;
            let at = if matches!(reference, Reference::Before) { height.saturating_sub(1) } else { height };
            let mut entry = self.read_entry_at(&read.key, at)?.ok_or_else(dangling)?;
            if let (Reference::ListPrefix { items, version }, Value::List(list)) =
                (reference, &mut entry.value)
            {
                list.truncate(items as usize);
                entry.version = version;
            }
            read.entry = Some(entry);
        }
        Ok(receipt)
    }
}
