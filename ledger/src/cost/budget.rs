//! The budgets of a block that a leader is filling.

use super::sizes::{Earlier, loaded_keys, written_key};
use super::{Cost, EntrySizes, LOAD_BUDGET};
use crate::execute::fuel::{LARGE_FUEL, TRANSACTION_FUEL};
use crate::execute::{MAX_RECEIPT_BYTES, PREPARE_BYTES, RECEIPT_BYTES};
use crate::ledger::Ledger;
use crate::model::transaction::Place;
use crate::store::Store;
use crate::tables::channels::{BULK_BYTES, MAX_PREPARES};
use std::collections::BTreeMap;
use witan_types::block::MAX_PAYLOAD_BYTES;
use witan_types::codec::encoded_length;
use witan_types::genesis::Parameters;
use witan_types::{BatchName, GroupId, HeldBatch, IdentifiedTransaction, Key, Op};

/// A transaction that loads more than this goes last in its block. Execution lets the last one exceed the budget by any amount.
const LAST_LOAD: usize = LOAD_BUDGET / 4;
/// The most keys that are looked up for transactions which then do not fit. Beyond that, only those that load nothing are tried.
const MAX_WASTED_LOOKUPS: usize = 32_768;

/// Divisor of a batch's charge against `maxBlockBytes`. A proposal carries only the batch's name (decision 66).
const BATCH_DISCOUNT: usize = 2;
/// The maximum size of a block's transactions, equal to the largest `maxBlockBytes`. It leaves room for envelopes, and RPC
/// response limits depend on it.
const MAX_CONTENT_BYTES: usize = MAX_PAYLOAD_BYTES / 2;

/// The bytes of named batches that fill a block.
pub fn batch_capacity(parameters: &Parameters) -> u64 {
    parameters.max_block_bytes.saturating_mul(BATCH_DISCOUNT as u64).min(MAX_CONTENT_BYTES as u64)
}

/// Whether a transaction or batch goes into the block.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Fit {
    /// It does, and the budget is charged.
    Yes,
    /// The transaction does, after all others.
    Last,
    /// Not into this one.
    No,
    /// The batch would crowd everything else out of any block.
    Never,
}

/// Use of the budgets.
#[derive(Clone, Debug, Default)]
struct Usage {
    /// Charged against `maxBlockBytes`.
    bytes: usize,
    /// The size of the transactions, with batches counted in full.
    payload: usize,
    receipts: usize,
    loaded: usize,
    fuel: u64,
    /// The count and the bytes of prepares, by destination.
    prepares: BTreeMap<GroupId, (usize, usize)>,
}

impl Usage {
    fn add(&mut self, cost: Cost) {
        self.bytes += cost.bytes;
        self.payload += cost.bytes;
        self.receipts += cost.receipt;
        self.loaded += cost.loaded;
        self.fuel += cost.fuel.min(LARGE_FUEL);
    }

    fn add_prepares(&mut self, transaction_bytes: usize, participants: &[GroupId]) {
        for group in participants {
            let (count, bytes) = self.prepares.entry(*group).or_default();
            (*count, *bytes) = (*count + 1, *bytes + transaction_bytes + PREPARE_BYTES + size_of::<u32>());
        }
    }

    /// Whether it stays within `1 / parts` of every budget.
    fn is_within(&self, max_bytes: usize, parts: usize) -> bool {
        let has_room =
            |(count, bytes): &(usize, usize)| *count <= MAX_PREPARES / parts && *bytes <= BULK_BYTES / parts;
        self.bytes <= max_bytes / parts
            && self.payload <= MAX_CONTENT_BYTES / parts
            && self.receipts <= MAX_RECEIPT_BYTES / parts
            && self.loaded <= LOAD_BUDGET / parts
            && self.fuel <= TRANSACTION_FUEL / parts as u64
            && self.prepares.values().all(has_room)
    }
}

/// A block's remaining size, receipt bytes, loaded bytes, fuel, and prepares for each other group.
#[derive(Debug)]
pub struct Budget<'a, S> {
    ledger: &'a Ledger<S>,
    sizes: &'a mut EntrySizes,
    max_bytes: usize,
    used: Usage,
    earlier: Earlier,
    has_last: bool,
    wasted_lookups: usize,
}

impl<'a, S: Store> Budget<'a, S> {
    /// The budget of an empty block, under the ledger's current parameters.
    pub fn new(ledger: &'a Ledger<S>, sizes: &'a mut EntrySizes) -> Budget<'a, S> {
        let max_bytes = usize::try_from(ledger.parameters().max_block_bytes).unwrap_or(usize::MAX);
        let (used, earlier) = (Usage::default(), Earlier::default());
        Budget { ledger, sizes, max_bytes, used, earlier, has_last: false, wasted_lookups: 0 }
    }

    /// Notes the writes of a transaction that executes earlier, such as one in an ancestor that is not executed yet.
    pub fn note_writes(&mut self, known: &IdentifiedTransaction) {
        for op in &known.transaction.ops {
            // A value no larger than a receipt changes no estimate by much, and most puts are that small.
            let is_small = matches!(op, Op::Put { value, .. } if value.len() <= RECEIPT_BYTES);
            let Some(key) = written_key(op).filter(|_| !is_small) else { continue };
            let size = self.earlier.written.get_or_insert_with(key.clone(), Default::default);
            *size = size.after(op);
        }
    }

    /// Whether transactions of these costs are likely to fit all together.
    pub(crate) fn has_room_for(&self, costs: impl Iterator<Item = Cost>) -> bool {
        let (mut used, mut cross_group) = (self.used.clone(), 0);
        for cost in costs {
            used.add(cost);
            cross_group += usize::from(cost.is_cross_group);
        }
        used.is_within(self.max_bytes, 1) && cross_group <= MAX_PREPARES
    }

    /// Charges a transaction if it fits. Its stored estimate is revised by the newest state and by what executes before it.
    pub(crate) fn charge(&mut self, known: &IdentifiedTransaction, stored: &mut Cost) -> Fit {
        let descriptors = known.transaction.ops.iter().filter_map(Op::fuel).count();
        let lookups = loaded_keys(&known.transaction).count() + descriptors;
        let is_over = self.used.bytes + stored.bytes > self.max_bytes
            || self.used.receipts + stored.receipt > MAX_RECEIPT_BYTES;
        if is_over || (lookups > 0 && self.wasted_lookups >= MAX_WASTED_LOOKUPS) {
            return Fit::No;
        }
        let now = self.sizes.after(self.ledger, known, &self.earlier);
        // What this block has loaded already is free in this block alone.
        let (loaded, fuel) = (stored.loaded.max(now.loaded), stored.fuel.max(now.fuel));
        *stored = stored.revised(Cost { loaded, fuel, is_cross_group: stored.is_cross_group, ..now });
        let is_last = now.loaded > LAST_LOAD || now.fuel > LARGE_FUEL;
        let participants = if stored.is_cross_group { self.participants(known) } else { Vec::new() };
        let mut used = self.used.clone();
        used.add(Cost { loaded: if is_last { 0 } else { now.loaded }, fuel: now.fuel, ..*stored });
        used.add_prepares(known.size(), &participants);
        if (is_last && self.has_last) || !self.allows(&used, &participants) {
            self.wasted_lookups += lookups;
            return Fit::No;
        }
        self.used = used;
        self.note_writes(known);
        if is_last {
            self.has_last = true;
            return Fit::Last;
        }
        self.note_loads(known, &mut Vec::new());
        let (_, modules) =
            self.sizes.modules.fuel(self.ledger, &known.transaction, Some(&self.earlier.modules));
        self.earlier.modules.extend(modules);
        Fit::Yes
    }

    /// Whether a transaction with these participants fits. A batch may have overdrawn the channel to another group.
    fn allows(&self, used: &Usage, participants: &[GroupId]) -> bool {
        let prepares = participants.iter().filter_map(|group| Some((*group, *used.prepares.get(group)?)));
        Usage { prepares: prepares.collect(), ..*used }.is_within(self.max_bytes, 1)
    }

    /// Charges a batch if the block then stays within `1 / parts` of every budget, or if it is the block's first content.
    /// `transactions` is empty if only its name is known.
    pub fn charge_batch(
        &mut self,
        name: &BatchName,
        transactions: &[IdentifiedTransaction],
        parts: usize,
    ) -> Fit {
        self.charge_named((name, 0), transactions, parts)
    }

    /// Like [`Budget::charge_batch`], and also charges the certificate, which the proposal carries in full.
    pub fn charge_certified(
        &mut self,
        held: &HeldBatch,
        transactions: &[IdentifiedTransaction],
        parts: usize,
    ) -> Fit {
        self.charge_named((&held.name, encoded_length(held)), transactions, parts)
    }

    fn charge_named(
        &mut self,
        (name, certificate_bytes): (&BatchName, usize),
        transactions: &[IdentifiedTransaction],
        parts: usize,
    ) -> Fit {
        let (mut used, mut loaded) = (self.used.clone(), Vec::new());
        used.bytes += (name.bytes as usize).div_ceil(BATCH_DISCOUNT) + certificate_bytes;
        used.payload += name.bytes as usize;
        let is_first = self.used.bytes == 0 && name.bytes as usize <= self.max_bytes;
        if !is_first && !used.is_within(self.max_bytes, parts) {
            return Fit::No;
        }
        if transactions.is_empty() {
            used.receipts += RECEIPT_BYTES * name.transactions as usize;
        }
        let mut is_oversized = false;
        for known in transactions {
            let cost = self.sizes.after(self.ledger, known, &self.earlier);
            used.add(Cost { bytes: 0, ..cost });
            used.add_prepares(known.size(), &self.participants(known));
            self.note_writes(known);
            self.note_loads(known, &mut loaded);
            is_oversized = used.receipts - self.used.receipts > MAX_RECEIPT_BYTES / 2
                || used.loaded - self.used.loaded > LOAD_BUDGET / 2
                || used.fuel - self.used.fuel > TRANSACTION_FUEL / 2;
            if is_oversized {
                break;
            }
        }
        if !is_oversized && (is_first || used.is_within(self.max_bytes, parts)) {
            self.used = used;
            return Fit::Yes;
        }
        // Its writes stay noted, which only raises later estimates.
        for key in loaded {
            self.earlier.loaded.remove(key);
        }
        if is_oversized { Fit::Never } else { Fit::No }
    }

    /// Notes the keys that a transaction loads, and adds to `new` those that the block had not loaded.
    fn note_loads<'t>(&mut self, known: &'t IdentifiedTransaction, new: &mut Vec<&'t Key>) {
        for key in loaded_keys(&known.transaction) {
            if !self.earlier.loaded.contains(key) {
                self.earlier.loaded.insert(key.clone(), ());
                new.push(key);
            }
        }
    }

    fn participants(&self, known: &IdentifiedTransaction) -> Vec<GroupId> {
        let transaction = &known.transaction;
        // Finding a key's group takes a hash, and a single put is in one group.
        if transaction.checks.is_empty() && matches!(transaction.ops.as_slice(), [Op::Put { .. }]) {
            return Vec::new();
        }
        match self.ledger.place(transaction) {
            Place::Across(groups) => groups,
            Place::Here | Place::Elsewhere => Vec::new(),
        }
    }
}
