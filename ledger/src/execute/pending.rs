//! The block that is executing: its writes and receipts so far, and the room that it has left.

use super::footprint::{Footprint, PartEvent};
use super::fuel::Fuel;
use super::overlay::Overlay;
use super::view::StateView;
use crate::model::transaction::reads_size;
use crate::model::value::{Entry, Participant, Parties, Receipt, TransactionOutcome};
use std::collections::BTreeSet;
use std::fmt::Debug;
use witan_types::{GroupId, Hash, Height, Key, Transaction, TxId};
use witan_wasm::CodeCache;

/// The most bytes that the receipts of one block may take.
pub const MAX_RECEIPT_BYTES: usize = 1024 * 1024;
/// Once a block has loaded or returned keys and entries that take this many bytes of memory, its other transactions are
/// deferred.
pub const MAX_LOADED_BYTES: usize = 64 * 1024 * 1024;
/// The maximum size of a receipt without its reads and participants.
pub(crate) const RECEIPT_BYTES: usize = 64;
/// The size of each participant in a receipt.
const PARTICIPANT_BYTES: usize = 12;

/// The reason for which a transaction is deferred to a later block.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Stopped {
    /// It would lock this key, which an undecided transaction holds or an older one claims.
    Lock(Key),
    /// An undecided transaction holds this key. This one is single-shard, and needs no lock.
    Key(Key),
    /// The channel to this group is full.
    Group(GroupId),
    /// The block has no room left.
    Full,
    /// The group has no room for it until others have ended.
    Room,
    /// Its first key is another group's.
    Elsewhere,
    /// A move has paused one of its slots.
    Moving,
}

/// The result of a block.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Execution {
    /// One for each transaction that ended, in order.
    pub receipts: Vec<Receipt>,
    /// The parties of each receipt's transaction.
    pub parties: Vec<Parties>,
    /// Each changed key once, ascending, with its new entry or `None` if it is gone.
    pub changes: Vec<(Key, Option<Entry>)>,
    /// Transactions that could not execute in this block but may in a later one, and why.
    pub deferred: Vec<(TxId, Stopped)>,
    /// Transactions without effect or receipt: repeated or expired.
    pub skipped: Vec<TxId>,
    /// The cross-shard transactions that this block started.
    pub started: Vec<TxId>,
    /// The keys that lost a lock or a claim.
    pub freed: BTreeSet<Key>,
    /// The root of the block's messages to other groups.
    pub outbox_root: Hash,
    /// The details that only readers and schedulers need.
    pub footprint: Footprint,
}

pub(super) struct PendingBlock<'v> {
    /// Users' keys, as the block has changed them so far.
    pub(super) overlay: Overlay<'v>,
    /// The block's time; Unix milliseconds.
    pub(super) now_ms: u64,
    pub(super) height: Height,
    pub(super) fuel: Fuel,
    pub(super) code: CodeCache,
    /// The number of messages, due steps and transactions that the block has executed.
    index: u32,
    receipt_bytes: usize,
    result: Execution,
}

impl<'v> PendingBlock<'v> {
    pub(super) fn new(view: &'v dyn StateView, height: Height, now_ms: u64) -> PendingBlock<'v> {
        let (overlay, result) = (Overlay::new(view), Execution::default());
        let (fuel, code) = (Fuel::default(), CodeCache::default());
        PendingBlock { overlay, now_ms, height, fuel, code, index: 0, receipt_bytes: 0, result }
    }

    /// The result so far, without the changes.
    pub(super) fn result(&self) -> &Execution {
        &self.result
    }

    /// Returns the result, with the changes of users' keys.
    pub(super) fn finish(self) -> Execution {
        Execution { changes: self.overlay.into_changes(), ..self.result }
    }

    pub(super) fn reserve(&mut self, transactions: usize) {
        self.result.receipts.reserve(transactions);
        self.result.parties.reserve(transactions);
    }

    pub(super) fn defer(&mut self, id: TxId, stopped: Stopped) {
        if let Stopped::Lock(key) | Stopped::Key(key) = &stopped {
            self.note_conflict(key);
        }
        self.result.deferred.push((id, stopped));
    }

    pub(super) fn note_conflict(&mut self, key: &Key) {
        self.result.footprint.contended.insert(key.clone());
    }

    pub(super) fn note_part(&mut self, event: PartEvent) {
        self.result.footprint.parts.push(event);
    }

    pub(super) fn skip(&mut self, id: TxId) {
        self.result.skipped.push(id);
    }

    pub(super) fn note_started(&mut self, id: TxId) {
        self.result.started.push(id);
    }

    pub(super) fn add_receipt(
        &mut self,
        transaction: &Transaction,
        id: TxId,
        outcome: TransactionOutcome,
        participants: Vec<Participant>,
    ) {
        self.receipt_bytes +=
            RECEIPT_BYTES + PARTICIPANT_BYTES * participants.len() + reads_size(outcome.reads());
        let (expires_at_ms, index) = (transaction.expires_at_ms, self.index);
        self.result.receipts.push(Receipt { id, expires_at_ms, index, outcome, participants });
        self.result.parties.push(Parties::of(transaction));
    }

    /// The bytes that are left for receipts.
    pub(super) fn receipt_room(&self) -> usize {
        MAX_RECEIPT_BYTES.saturating_sub(self.receipt_bytes)
    }

    pub(super) fn is_full(&self) -> bool {
        self.receipt_room() < RECEIPT_BYTES || self.overlay.loaded_bytes() >= MAX_LOADED_BYTES
    }

    /// Whether other groups' prepares have loaded their half of the block. The rest is for the group's own transactions.
    pub(super) fn is_full_for_prepares(&self) -> bool {
        self.overlay.loaded_bytes() >= MAX_LOADED_BYTES / 2
    }

    /// Leaves half of the block to the next phase. A single transaction on many long lists can load more than a block's limit.
    pub(super) fn leave_room(&mut self) {
        self.overlay.count_at_most(MAX_LOADED_BYTES / 2);
    }

    pub(super) fn index(&self) -> u32 {
        self.index
    }

    pub(super) fn next_index(&mut self) {
        self.index = self.index.saturating_add(1);
    }

    /// A number that is unique to the current step in the whole chain.
    pub(super) fn position(&self) -> u64 {
        (self.height << 16) | u64::from(self.index)
    }
}
