//! A simulated disk, with a separate consensus log (WAL) and ledger.
//!
//! Writes become durable when a sync completes. A crash keeps all synced writes and a random prefix of the rest. Ledger
//! writes are readable before they are synced.

use crate::faults::crash_points::Crash;
use crate::random::Random;
use crate::scenario::Disks;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use witan_consensus::engine::Seq;
use witan_ledger::{Entry, MemoryStore, Receipt, Store};
use witan_replica::host::LogWitnesses;
use witan_replica::{LedgerWrite, LogHead, Truncation, WriteSeq};
use witan_types::{Block, Epoch, Header, Height, Key, LogId, Outcome, Seal, TxId};

/// Percentage of deletions (log truncations and batch removals) that a sync applies. Replicas must tolerate a deletion
/// that is late or does not happen before a crash.
const DELETE_PERCENT: u64 = 70;
/// Maximum number of durable records that a `ForgetRecords` disk loses in a crash.
const MAX_LOST_RECORDS: usize = 4;

/// The readable ledger, shared between the replica that reads it and the disk that writes it.
#[derive(Clone, Debug, Default)]
pub(crate) struct SharedStore(Arc<Mutex<MemoryStore>>);

impl SharedStore {
    fn lock(&self) -> MutexGuard<'_, MemoryStore> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Copies the ledger as it is now.
    pub(crate) fn copy(&self) -> MemoryStore {
        self.lock().clone()
    }

    fn write(&self, write: LedgerWrite) {
        write_to(&mut self.lock(), write);
    }
}

/// Applies a write, unless the sync of a pruning step has already done so.
fn write_to(store: &mut MemoryStore, write: LedgerWrite) {
    match write {
        LedgerWrite::Block(commit) if store.tip() >= Some(commit.outcome.height) => {}
        LedgerWrite::Seal(seal) if seal.outcome.height < store.floor() => {}
        LedgerWrite::Block(commit) => store.apply(&commit),
        LedgerWrite::Seal(seal) => store.put_seal(*seal),
    }
}

impl Store for SharedStore {
    fn tip(&self) -> Option<Height> {
        self.lock().tip()
    }
    fn entry(&self, key: &Key) -> Option<Entry> {
        self.lock().entry(key)
    }
    fn visit_entries(&self, visit: &mut dyn FnMut(Key, Entry)) {
        self.lock().visit_entries(visit);
    }
    fn block(&self, height: Height) -> Option<Arc<Block>> {
        self.lock().block(height)
    }
    fn outcome(&self, height: Height) -> Option<Outcome> {
        self.lock().outcome(height)
    }
    fn seal(&self, height: Height) -> Option<Seal> {
        self.lock().seal(height)
    }
    fn sealed_tip(&self) -> Height {
        self.lock().sealed_tip()
    }
    fn floor(&self) -> Height {
        self.lock().floor()
    }
    fn oldest_receipts(&self) -> Height {
        self.lock().oldest_receipts()
    }
    fn block_header(&self, height: Height) -> Option<Header> {
        self.lock().block_header(height)
    }
    fn visit_state_at(&self, height: Height, visit: &mut dyn FnMut(Key, Entry) -> ControlFlow<()>) -> bool {
        self.lock().visit_state_at(height, visit)
    }
    fn receipts(&self, height: Height) -> Vec<Receipt> {
        self.lock().receipts(height)
    }
    fn find_transaction(&self, id: &TxId) -> Option<(Height, Receipt)> {
        self.lock().find_transaction(id)
    }
}

/// An ordered write queue: the writes covered by the sync in progress, and those waiting behind it.
#[derive(Debug)]
struct Queue<T> {
    syncing: Vec<T>,
    waiting: Vec<T>,
}

impl<T> Default for Queue<T> {
    fn default() -> Self {
        Queue { syncing: Vec::new(), waiting: Vec::new() }
    }
}

impl<T> Queue<T> {
    fn is_empty(&self) -> bool {
        self.syncing.is_empty() && self.waiting.is_empty()
    }

    /// Starts a sync of all waiting writes. Returns false if none is waiting or a sync is in progress.
    fn start(&mut self) -> bool {
        let starts = self.syncing.is_empty() && !self.waiting.is_empty();
        if starts {
            self.syncing = std::mem::take(&mut self.waiting);
        }
        starts
    }

    /// Drains the queue and returns the random prefix that survives a crash.
    fn surviving(&mut self, random: &mut Random) -> Vec<T> {
        let mut writes = std::mem::take(&mut self.syncing);
        writes.append(&mut self.waiting);
        writes.truncate(random.index(writes.len() + 1));
        writes
    }
}

#[derive(Debug)]
enum LogWrite {
    /// A head, with the stable height of the truncation that accompanies it.
    Head(Box<LogHead>, Option<Height>),
    Record(Seq, Vec<u8>),
    Truncate(Truncation),
    Batch(u64, Vec<u8>),
    Forget(u64),
}

/// The main content of a log sync, which selects its crash point. Earlier variants take precedence.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum SyncContent {
    Head,
    Batches,
    Forgetting,
    Truncation,
    Records,
}

/// The log writes and batch deletions that became durable through a sync, or that survived a crash.
#[derive(Debug, Default)]
pub(crate) struct Synced {
    pub(crate) records: Vec<(Seq, Vec<u8>)>,
    pub(crate) batches: Vec<(u64, Vec<u8>)>,
    pub(crate) forgotten: Vec<u64>,
    /// The epoch and start of the head that is durable now.
    pub(crate) head: Option<(Epoch, Seq)>,
}

/// The disk of one replica.
#[derive(Debug, Default)]
pub(crate) struct Disk {
    /// The readable ledger, including unsynced writes.
    pub(crate) store: SharedStore,
    /// The part of the ledger that is guaranteed to survive a crash.
    durable_ledger: MemoryStore,
    log: BTreeMap<Seq, Vec<u8>>,
    pub(crate) head: Option<LogHead>,
    /// Whether the disk was erased, and no head has replaced the lost log yet.
    pub(crate) is_erased: bool,
    /// The IDs of all logs that were ever durable here, for the checkers.
    stored_logs: Vec<LogId>,
    /// The IDs of the logs that were erased.
    lost_logs: Vec<LogId>,
    /// The stable height at the last log truncation.
    pub(crate) stable: Height,
    batches: BTreeMap<u64, Vec<u8>>,
    witnesses: LogWitnesses,
    /// The highest epoch that the signing marker names.
    pub(crate) marker_epoch: Option<Epoch>,
    /// The added shards that the signing marker applies to.
    pub(crate) marker_foundings: Vec<witan_types::Hash>,
    log_queue: Queue<LogWrite>,
    /// Ledger writes that are not readable yet; they then move to `ledger_syncs` to await a sync.
    ledger_writes: Queue<(WriteSeq, LedgerWrite)>,
    ledger_syncs: Queue<(WriteSeq, LedgerWrite)>,
    behaviour: Disks,
    /// Percentage of deletions that are applied.
    delete_percent: u64,
}

impl Disk {
    /// Creates an empty disk. With `always_deletes`, every deletion is applied.
    pub(crate) fn new(behaviour: Disks, always_deletes: bool) -> Disk {
        Disk {
            behaviour,
            delete_percent: if always_deletes { 100 } else { DELETE_PERCENT },
            ..Disk::default()
        }
    }

    /// Queues a head, which must precede the records that it covers.
    pub(crate) fn write_head(&mut self, head: Option<Box<LogHead>>, stable: Option<Height>) {
        self.log_queue.waiting.extend(head.map(|head| LogWrite::Head(head, stable)));
    }

    /// Queues consensus records and an optional truncation.
    pub(crate) fn write_log(&mut self, records: Vec<(Seq, Vec<u8>)>, truncate: Option<Truncation>) {
        let records = records.into_iter().map(|(seq, bytes)| LogWrite::Record(seq, bytes));
        self.log_queue.waiting.extend(records);
        self.log_queue.waiting.extend(truncate.map(LogWrite::Truncate));
    }

    /// Queues batch writes and deletions.
    pub(crate) fn write_batches(&mut self, batches: Vec<(u64, Vec<u8>)>, forgotten: Vec<u64>) {
        let batches = batches.into_iter().map(|(number, bytes)| LogWrite::Batch(number, bytes));
        self.log_queue.waiting.extend(batches);
        self.log_queue.waiting.extend(forgotten.into_iter().map(LogWrite::Forget));
    }

    /// Queues ledger writes.
    pub(crate) fn queue_ledger_writes(&mut self, writes: Vec<(WriteSeq, LedgerWrite)>) {
        self.ledger_writes.waiting.extend(writes);
    }

    /// Starts the queued ledger writes and returns their count and the last sequence number, if there are any.
    pub(crate) fn start_ledger_write(&mut self) -> Option<(usize, WriteSeq)> {
        self.ledger_writes.start();
        self.ledger_writes.syncing.last().map(|(seq, _)| (self.ledger_writes.syncing.len(), *seq))
    }

    /// Whether a ledger write in progress ends an epoch.
    pub(crate) fn is_ending_epoch(&self) -> bool {
        self.ledger_writes.syncing.iter().any(|(_, write)| write.ends_epoch())
    }

    /// Starts a log sync if writes are waiting and none is in progress. Returns whether it did.
    pub(crate) fn start_log_sync(&mut self) -> bool {
        self.log_queue.start()
    }

    /// Starts a sync of the ledger writes completed since the last one.
    pub(crate) fn start_ledger_sync(&mut self) {
        self.ledger_syncs.start();
    }

    /// Classifies the log sync in progress.
    pub(crate) fn sync_content(&self) -> SyncContent {
        let any = |is: fn(&LogWrite) -> bool| self.log_queue.syncing.iter().any(is);
        if any(|write| matches!(write, LogWrite::Head(..))) {
            SyncContent::Head
        } else if any(|write| matches!(write, LogWrite::Batch(..))) {
            SyncContent::Batches
        } else if any(|write| matches!(write, LogWrite::Forget(_))) {
            SyncContent::Forgetting
        } else if any(|write| matches!(write, LogWrite::Truncate(_))) {
            SyncContent::Truncation
        } else {
            SyncContent::Records
        }
    }

    /// Completes the log sync and returns the changes that became durable.
    pub(crate) fn finish_log_sync(&mut self, random: &mut Random) -> Synced {
        let mut synced = Synced::default();
        for write in std::mem::take(&mut self.log_queue.syncing) {
            match write {
                LogWrite::Head(head, stable) => self.store_head(*head, stable),
                LogWrite::Record(seq, bytes) => {
                    self.log.insert(seq, bytes.clone());
                    self.witnesses.marker.get_or_insert(0);
                    synced.records.push((seq, bytes));
                }
                LogWrite::Truncate(Truncation { before, stable }) if random.chance(self.delete_percent) => {
                    (self.log, self.stable) = (self.log.split_off(&before), stable);
                }
                LogWrite::Batch(number, bytes) => {
                    self.batches.insert(number, bytes.clone());
                    synced.batches.push((number, bytes));
                }
                LogWrite::Forget(number) if random.chance(self.delete_percent) => {
                    self.batches.remove(&number);
                    synced.forgotten.push(number);
                }
                LogWrite::Truncate(_) | LogWrite::Forget(_) => {}
            }
        }
        Synced { head: self.head.as_ref().map(|head| (head.epoch, head.start)), ..synced }
    }

    /// Completes the ledger writes and returns the sequence number of the latest readable one.
    pub(crate) fn finish_ledger_write(&mut self) -> Option<WriteSeq> {
        let mut newest = None;
        for (seq, write) in std::mem::take(&mut self.ledger_writes.syncing) {
            self.store.write(write.clone());
            self.ledger_syncs.waiting.push((seq, write));
            newest = Some(seq);
        }
        newest
    }

    /// Completes the ledger sync, which also stores the log's position in both witnesses.
    pub(crate) fn finish_ledger_sync(&mut self) {
        for (_, write) in std::mem::take(&mut self.ledger_syncs.syncing) {
            write_to(&mut self.durable_ledger, write);
        }
        if let (Some(_), Some(seq)) = (self.witnesses.marker, self.position().filter(|_| !self.is_erased)) {
            self.witnesses = LogWitnesses { ledger: seq, marker: Some(seq) };
        }
    }

    /// Simulates a crash. Synced writes survive; `planned` decides the fate of the rest, or chance if it is `None`.
    /// Returns the log writes that survived without having been reported durable.
    pub(crate) fn crash(&mut self, planned: Option<Crash>, random: &mut Random) -> Synced {
        match planned {
            Some(Crash::Power) => {
                (self.log_queue, self.ledger_writes, self.ledger_syncs) = Default::default();
            }
            Some(Crash::Process) => {
                (self.log_queue, self.ledger_writes) = Default::default();
                self.durable_ledger = self.store.lock().clone();
                self.ledger_syncs = Queue::default();
            }
            None => {}
        }
        let mut survived = Synced::default();
        for write in self.log_queue.surviving(random) {
            match write {
                LogWrite::Head(head, stable) => self.store_head(*head, stable),
                LogWrite::Record(seq, bytes) => survived.records.push((seq, bytes)),
                LogWrite::Batch(number, bytes) => survived.batches.push((number, bytes)),
                LogWrite::Truncate(_) | LogWrite::Forget(_) => {}
            }
        }
        self.log.extend(survived.records.iter().cloned());
        self.batches.extend(survived.batches.iter().cloned());
        if self.behaviour == Disks::ForgetRecords {
            for _ in 0..random.index(MAX_LOST_RECORDS + 1) {
                self.log.pop_last();
            }
        }
        self.ledger_syncs.waiting.append(&mut self.ledger_writes.syncing);
        self.ledger_syncs.waiting.append(&mut self.ledger_writes.waiting);
        for (_, write) in self.ledger_syncs.surviving(random) {
            write_to(&mut self.durable_ledger, write);
        }
        if self.behaviour == Disks::LoseLedger {
            (self.durable_ledger, self.witnesses.ledger) = Default::default();
        }
        if self.loses_log() {
            self.lose_log();
            self.head = None;
        }
        // The old store can be replaced, because its only reader died with the process.
        self.store = SharedStore(Arc::new(Mutex::new(self.durable_ledger.clone())));
        Synced { head: self.head.as_ref().map(|head| (head.epoch, head.start)), ..survived }
    }

    /// Prunes the ledger. Like a real pruning step, this makes all readable writes durable.
    pub(crate) fn prune(&mut self, floor: Height, pinned: &BTreeSet<Height>) {
        if floor > self.store.floor() {
            self.store.lock().prune(floor, pinned);
            self.durable_ledger = self.store.lock().clone();
        }
    }

    /// Durably replaces the ledger, which no replica may have open.
    pub(crate) fn replace_ledger(&mut self, ledger: MemoryStore) {
        self.store = SharedStore(Arc::new(Mutex::new(ledger.clone())));
        self.durable_ledger = ledger;
    }

    /// Replaces a stopped node's ledger, which takes its witness of the log with it.
    pub(crate) fn restore_ledger(&mut self, ledger: MemoryStore) {
        self.replace_ledger(ledger);
        self.witnesses.ledger = 0;
    }

    /// The latest seal that would survive a power failure.
    pub(crate) fn durable_sealed_tip(&self) -> Height {
        self.durable_ledger.sealed_tip()
    }

    /// Whether every write is durable.
    pub(crate) fn is_idle(&self) -> bool {
        self.log_queue.is_empty() && self.ledger_writes.is_empty() && self.ledger_syncs.is_empty()
    }

    /// Whether every crash erases the consensus log.
    pub(crate) fn loses_log(&self) -> bool {
        self.behaviour == Disks::LoseLog
    }

    /// Makes a head durable.
    pub(super) fn store_head(&mut self, head: LogHead, stable: Option<Height>) {
        // A deletion may come late, but a height that a recovery has lowered is stored with its head.
        self.stable = stable.map_or(self.stable, |stable| stable.min(self.stable));
        self.stored_logs.extend([head.id, head.successor()]);
        self.marker_epoch = self.marker_epoch.max(Some(head.highest_epoch()));
        self.marker_foundings.extend(head.founding().filter(|it| !self.marker_foundings.contains(it)));
        // A head stored during screening says nothing yet about the erased log.
        self.is_erased &= head.is_unscreened();
        self.head = Some(head);
    }

    /// Whether a log with this ID was ever durable here.
    pub(crate) fn has_stored(&self, log: LogId) -> bool {
        log == LogId::GENESIS || self.stored_logs.contains(&log)
    }

    /// Whether a log with this ID was erased.
    pub(crate) fn has_lost(&self, log: LogId) -> bool {
        self.lost_logs.contains(&log) && self.log_id() != Some(log)
    }

    /// The newest position that the log has reached.
    fn position(&self) -> Option<Seq> {
        self.log.keys().next_back().copied().max(self.head.as_ref().and_then(LogHead::position))
    }

    /// The ID of the stored log, if there is one.
    pub(crate) fn log_id(&self) -> Option<LogId> {
        self.head.as_ref().map(|head| head.id).or((!self.log.is_empty()).then_some(LogId::GENESIS))
    }

    /// The position in the signing marker.
    pub(crate) fn marker(&self) -> Option<Seq> {
        self.witnesses.marker
    }

    /// Replaces the disk of a stopped node with one that holds only this signing marker.
    pub(crate) fn erase(&mut self, marker: Option<Seq>) {
        let (behaviour, delete_percent, witnesses) =
            (self.behaviour, self.delete_percent, LogWitnesses { ledger: 0, marker });
        let stored_logs = std::mem::take(&mut self.stored_logs);
        let marker_epoch = self.marker_epoch.filter(|_| marker.is_some() && marker == self.marker());
        // A marker without foundings applies to any shard with this number, so the node cannot be a founder again.
        let of_founder = (marker.is_some() && marker_epoch.is_none()).then_some(LogId::GENESIS);
        let erased = stored_logs.iter().copied().chain(self.log_id()).chain(of_founder);
        let lost_logs = erased.chain(self.lost_logs.drain(..)).collect();
        *self = Disk {
            behaviour,
            delete_percent,
            witnesses,
            marker_epoch,
            marker_foundings: marker_epoch.map(|_| self.marker_foundings.clone()).unwrap_or_default(),
            stored_logs,
            lost_logs,
            is_erased: true,
            ..Disk::default()
        };
    }

    /// Runs the startup check for lost records, and returns the position that the log lacks.
    pub(crate) fn lost_records(&mut self) -> Option<Seq> {
        let required = self.witnesses.lost(self.position());
        self.witnesses.marker = required.or(self.witnesses.marker);
        required
    }

    /// Erases the consensus log and the batches.
    pub(crate) fn lose_log(&mut self) {
        self.log.clear();
        self.batches.clear();
        self.stable = 0;
        self.log_queue = Queue::default();
    }

    /// Returns the consensus records for recovery at startup.
    pub(crate) fn records(&self) -> Vec<(Seq, Vec<u8>)> {
        self.log.iter().map(|(seq, bytes)| (*seq, bytes.clone())).collect()
    }

    /// Returns the stored batches for recovery at startup.
    pub(crate) fn batches(&self) -> Vec<(u64, Vec<u8>)> {
        self.batches.iter().map(|(number, bytes)| (*number, bytes.clone())).collect()
    }

    /// Returns the number of records in the log.
    pub(crate) fn log_length(&self) -> usize {
        self.log.len()
    }
}
