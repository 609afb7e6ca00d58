//! A block's uncommitted writes, layered over the state before it.

use super::{KeyWrite, StateView};
use crate::model::effects::module_writes;
use crate::model::transaction::payments;
use crate::model::value::{Entry, FailureReason, MAX_LIST_ITEMS, Value, Version};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry as Slot;
use std::ops::RangeInclusive;
use witan_types::contract::descriptor_key;
use witan_types::transaction::MAX_VALUE_BYTES;
use witan_types::{Account, Key, Op, Transaction, sha256};

/// A key as the block sees it.
#[derive(Debug)]
struct Cell {
    entry: Option<Entry>,
    /// [`Entry::size`], 0 without one, kept so that growing a list does not measure it again.
    bytes: usize,
    /// Whether it differs from the state before the block.
    dirty: bool,
}

impl Cell {
    /// Its size in memory, which is the cost of loading or copying it.
    fn memory(&self) -> usize {
        self.bytes + self.entry.as_ref().map_or(0, |entry| entry.value.overhead())
    }
}

/// An entry of the undo log. It does not copy lists, so many small appends to a long list stay cheap.
#[derive(Debug)]
enum Undo {
    /// Put this cell back, or none.
    Replaced(Key, Option<Cell>),
    /// Take the last item off the list, and restore the rest.
    Appended { key: Key, version: Version, bytes: usize, dirty: bool },
}

/// Keys that the block has loaded or changed, and how to undo the transaction that runs.
pub(crate) struct Overlay<'a> {
    view: &'a dyn StateView,
    cells: BTreeMap<Key, Cell>,
    undo: Vec<Undo>,
    loaded_bytes: usize,
}

impl<'a> Overlay<'a> {
    pub(crate) fn new(view: &'a dyn StateView) -> Overlay<'a> {
        Overlay { view, cells: BTreeMap::new(), undo: Vec::new(), loaded_bytes: 0 }
    }

    /// The memory of the keys and entries that the block has loaded or copied, including for failed transactions.
    pub(super) fn loaded_bytes(&self) -> usize {
        self.loaded_bytes
    }

    /// Caps the count of the bytes loaded so far.
    pub(super) fn count_at_most(&mut self, bytes: usize) {
        self.loaded_bytes = self.loaded_bytes.min(bytes);
    }

    /// Copies an entry for a get.
    pub(super) fn copy(&mut self, key: &Key) -> Option<Entry> {
        let cell = self.cell(key);
        let (copy, bytes) = (cell.entry.clone(), key.0.len() + cell.memory());
        self.loaded_bytes = self.loaded_bytes.saturating_add(bytes);
        copy
    }

    /// A key's current entry.
    pub(crate) fn entry(&mut self, key: &Key) -> Option<&Entry> {
        self.cell(key).entry.as_ref()
    }

    /// Bytes of the entry's encoding.
    pub(super) fn size(&mut self, key: &Key) -> usize {
        self.cell(key).bytes
    }

    fn cell(&mut self, key: &Key) -> &mut Cell {
        match self.cells.entry(key.clone()) {
            Slot::Occupied(cell) => cell.into_mut(),
            Slot::Vacant(place) => {
                let entry = self.view.entry(key);
                let bytes = entry.as_ref().map_or(0, Entry::size);
                let cell = Cell { entry, bytes, dirty: false };
                self.loaded_bytes = self.loaded_bytes.saturating_add(key.0.len() + cell.memory());
                place.insert(cell)
            }
        }
    }

    fn replace(&mut self, key: &Key, entry: Option<Entry>) {
        let bytes = entry.as_ref().map_or(0, Entry::size);
        let old = self.cells.insert(key.clone(), Cell { entry, bytes, dirty: true });
        self.undo.push(Undo::Replaced(key.clone(), old));
    }

    /// Sets a key's entry with its own version, without an undo step.
    pub(crate) fn install(&mut self, key: &Key, entry: Option<Entry>) {
        self.replace(key, entry);
        self.keep();
    }

    /// A key's current entry, without keeping it loaded.
    pub(crate) fn peek(&self, key: &Key) -> Option<Entry> {
        self.peek_over(key, None)
    }

    /// Like [`Overlay::peek`], given the key's entry before the block if the caller has it.
    pub(crate) fn peek_over(&self, key: &Key, before: Option<Entry>) -> Option<Entry> {
        self.cells.get(key).map_or_else(|| before.or_else(|| self.view.entry(key)), |cell| cell.entry.clone())
    }

    /// The keys that the block has changed so far, in ascending order.
    pub(crate) fn changed(&self) -> impl Iterator<Item = &Key> {
        self.cells.iter().filter(|(_, cell)| cell.dirty).map(|(key, _)| key)
    }

    /// Makes the writes of an op to those keys for which `version_of` gives a version. TTLs count from `now_ms`. Of a
    /// contract op it makes only the payments.
    pub(crate) fn write(
        &mut self,
        transaction: &Transaction,
        op: &Op,
        now_ms: u64,
        version_of: &impl Fn(&Key) -> Option<Version>,
    ) -> Result<(), FailureReason> {
        match op {
            Op::Transfer { to, amount } => self.transfer((&transaction.signer, to, *amount), version_of),
            Op::Deploy { .. } | Op::Upgrade { .. } | Op::Call { .. } => {
                payments(&transaction.signer, op).try_for_each(|payment| self.transfer(payment, version_of))
            }
            Op::Put { key, value } => {
                version_of(key)
                    .into_iter()
                    .for_each(|version| self.put(key, Value::Bytes(value.clone()), version));
                Ok(())
            }
            Op::Delete { key } => {
                version_of(key).into_iter().for_each(|_| self.delete(key));
                Ok(())
            }
            Op::Append { key, item } => {
                version_of(key).map_or(Ok(()), |version| self.append(key, item, version))
            }
            Op::Add { key, delta } => version_of(key)
                .map_or(Ok(()), |version| self.add(key, *delta, i128::MIN..=i128::MAX, version)),
            Op::AddBounded { key, delta, min, max } => {
                version_of(key).map_or(Ok(()), |version| self.add(key, *delta, *min..=*max, version))
            }
            Op::PutExpiring { key, value, ttl_ms } => {
                if let Some(version) = version_of(key) {
                    let expires_at_ms = now_ms.saturating_add(*ttl_ms);
                    self.put(key, Value::Expiring { bytes: value.clone(), expires_at_ms }, version);
                }
                Ok(())
            }
            Op::Renew { key, ttl_ms } => {
                version_of(key).map_or(Ok(()), |_| self.renew(key, now_ms.saturating_add(*ttl_ms)))
            }
            Op::Force { key, value } => {
                if let Some(version) = version_of(key) {
                    self.put(key, Value::forced(value, now_ms), version);
                }
                Ok(())
            }
            Op::ForceContract { contract, code, admin } => {
                if let Some(version) = version_of(&descriptor_key(contract)) {
                    self.write_bytes(&module_writes(contract, code, sha256(&[code]), *admin), version);
                }
                Ok(())
            }
            Op::Get { .. } => Ok(()),
            // Only the root group executes it, and not here.
            Op::Approve { .. } => Err(FailureReason::ForbiddenKey),
        }
    }

    fn transfer(
        &mut self,
        (from, to, amount): (&Account, &Account, u128),
        version_of: &impl Fn(&Key) -> Option<Version>,
    ) -> Result<(), FailureReason> {
        let (from, to) = (Key::balance_of(from), Key::balance_of(to));
        version_of(&from).map_or(Ok(()), |version| self.debit(&from, amount, version))?;
        version_of(&to).map_or(Ok(()), |version| self.credit(&to, amount, version))
    }

    /// Makes the writes of a contract op.
    pub(super) fn write_bytes<'w>(
        &mut self,
        writes: impl IntoIterator<Item = &'w (Key, Option<Vec<u8>>)>,
        version: Version,
    ) {
        for (key, bytes) in writes {
            match bytes {
                Some(bytes) => self.put(key, Value::Bytes(bytes.clone()), version),
                None => self.delete(key),
            }
        }
    }

    pub(super) fn put(&mut self, key: &Key, value: Value, version: Version) {
        self.replace(key, Some(Entry { value, version }));
    }

    pub(super) fn delete(&mut self, key: &Key) {
        if self.entry(key).is_some() {
            self.replace(key, None);
        }
    }

    pub(super) fn append(&mut self, key: &Key, item: &[u8], version: Version) -> Result<(), FailureReason> {
        let cell = self.cell(key);
        let Some(entry) = &mut cell.entry else {
            let list = Value::List(vec![item.to_vec()]);
            if list.size() > MAX_VALUE_BYTES {
                return Err(FailureReason::Overflow);
            }
            self.put(key, list, version);
            return Ok(());
        };
        let Value::List(items) = &mut entry.value else {
            return Err(FailureReason::WrongType);
        };
        let bytes = cell.bytes + Value::item_size(item);
        // The bound is on the value, without the version beside it.
        if bytes - size_of::<Version>() > MAX_VALUE_BYTES || items.len() >= MAX_LIST_ITEMS {
            return Err(FailureReason::Overflow);
        }
        items.push(item.to_vec());
        let undo =
            Undo::Appended { key: key.clone(), version: entry.version, bytes: cell.bytes, dirty: cell.dirty };
        (entry.version, cell.bytes, cell.dirty) = (version, bytes, true);
        self.undo.push(undo);
        Ok(())
    }

    fn renew(&mut self, key: &Key, expires_at_ms: u64) -> Result<(), FailureReason> {
        let Entry { value, version } = self.copy(key).ok_or(FailureReason::KeyAbsent)?;
        let Value::Expiring { bytes, .. } = value else { return Err(FailureReason::WrongType) };
        self.put(key, Value::Expiring { bytes, expires_at_ms }, version);
        Ok(())
    }

    /// The counter at a key; an absent one is 0.
    pub(super) fn counter(&mut self, key: &Key) -> Result<i128, FailureReason> {
        match self.entry(key).map(|entry| &entry.value) {
            None => Ok(0),
            Some(Value::Counter(count)) => Ok(*count),
            Some(_) => Err(FailureReason::WrongType),
        }
    }

    fn add(
        &mut self,
        key: &Key,
        delta: i128,
        bounds: RangeInclusive<i128>,
        version: Version,
    ) -> Result<(), FailureReason> {
        let sum = self.counter(key)?.checked_add(delta).ok_or(FailureReason::Overflow)?;
        if !bounds.contains(&sum) {
            return Err(FailureReason::OutOfBounds);
        }
        self.put(key, Value::Counter(sum), version);
        Ok(())
    }

    /// The balance at a key; an absent one is 0.
    pub(super) fn balance(&mut self, key: &Key) -> Result<u128, FailureReason> {
        match self.entry(key).map(|entry| &entry.value) {
            None => Ok(0),
            Some(Value::Balance(balance)) => Ok(*balance),
            Some(_) => Err(FailureReason::WrongType),
        }
    }

    /// Takes from a balance.
    pub(super) fn debit(&mut self, key: &Key, amount: u128, version: Version) -> Result<(), FailureReason> {
        let left = self.balance(key)?.checked_sub(amount).ok_or(FailureReason::InsufficientBalance)?;
        self.put(key, Value::Balance(left), version);
        Ok(())
    }

    /// Adds to a balance.
    pub(super) fn credit(&mut self, key: &Key, amount: u128, version: Version) -> Result<(), FailureReason> {
        let sum = self.balance(key)?.checked_add(amount).ok_or(FailureReason::Overflow)?;
        self.put(key, Value::Balance(sum), version);
        Ok(())
    }

    /// The current transaction's writes, by ascending key. It loads nothing, which would count against the block.
    pub(super) fn writes(&self) -> Vec<KeyWrite> {
        let version = |cell: Option<&Cell>| cell.and_then(|it| it.entry.as_ref()).map(|it| it.version);
        let mut before = BTreeMap::new();
        for step in &self.undo {
            match step {
                Undo::Replaced(key, cell) => before.entry(key).or_insert(version(cell.as_ref())),
                Undo::Appended { key, version, .. } => before.entry(key).or_insert(Some(*version)),
            };
        }
        let write = |(key, before): (&Key, Option<Version>)| KeyWrite {
            key: key.clone(),
            before: before.unwrap_or_default(),
            after: version(self.cells.get(key)).unwrap_or_default(),
        };
        before.into_iter().map(write).collect()
    }

    /// Keeps the current transaction's writes.
    pub(crate) fn keep(&mut self) {
        self.undo.clear();
    }

    /// Rolls back the current transaction's writes.
    pub(crate) fn undo(&mut self) {
        while let Some(step) = self.undo.pop() {
            match step {
                Undo::Replaced(key, Some(cell)) => {
                    self.cells.insert(key, cell);
                }
                Undo::Replaced(key, None) => {
                    self.cells.remove(&key);
                }
                Undo::Appended { key, version, bytes, dirty } => {
                    if let Some(Cell { entry: Some(entry), bytes: now, dirty: is_dirty }) =
                        self.cells.get_mut(&key)
                    {
                        if let Value::List(items) = &mut entry.value {
                            items.pop();
                        }
                        (entry.version, *now, *is_dirty) = (version, bytes, dirty);
                    }
                }
            }
        }
    }

    /// Each changed key once, ascending.
    pub(crate) fn into_changes(self) -> Vec<(Key, Option<Entry>)> {
        self.cells.into_iter().filter(|(_, cell)| cell.dirty).map(|(key, cell)| (key, cell.entry)).collect()
    }
}
