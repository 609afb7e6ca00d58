//! The batch store: contents, availability certificates and block inclusion of every batch that this node
//! knows.
//!
//! A received batch is persisted. Once a quorum certifies it as durable, it is *ready* for proposal until a
//! decided block includes it, or until it is *spent* because other blocks included all its transactions. It
//! is kept until no restart can re-execute its block. The certificate, or a block that references the batch,
//! may arrive before the contents.

mod entry;

pub(crate) use entry::BatchEntry;

use crate::retry::QueueFront;
use entry::{Availability, Contents, Quota, Stage};
use std::collections::BTreeMap;
use witan_consensus::engine::Tick;
use witan_types::genesis::Parameters;
use witan_types::{
    BatchName, Hash, Height, HeldBatch, IdentifiedTransaction, QuorumSignatures, Signature, ValidatorIndex,
};

/// Per-author quota for stored batches that are not yet in an executed block, in bytes.
pub(crate) const MAX_AUTHOR_BYTES: usize = 16 * 1024 * 1024;
/// Maximum batch size in bytes. The smallest allowed block fits four such batches.
const MAX_BATCH_BYTES: usize = 128 * 1024;
/// Shared quota for spent and dissolved batches, in bytes. Batches within it do not count against their
/// author.
const MAX_SPENT_BYTES: usize = 32 * 1024 * 1024;
/// Minimum quota charge per batch, in bytes, to account for its metadata.
const MIN_CHARGE: usize = 1_024;
/// Maximum number of batches known only by name.
const MAX_NAMED: usize = 1_024;

/// All batches known to this node.
#[derive(Debug, Default)]
pub(crate) struct BatchStore {
    entries: BTreeMap<Hash, BatchEntry>,
    /// The number of entries in `entries` that have contents.
    stored: usize,
    /// Batches ready for proposal, in the order in which their certificates arrived.
    ready: BTreeMap<u64, Hash>,
    next_number: u64,
    /// Batches that are written but not yet durable, by storage number.
    unsynced: BTreeMap<u64, Hash>,
    /// The bytes charged to each quota.
    bytes: BTreeMap<Quota, usize>,
    /// For each executed batch, in `entries` or not: the latest height that included it, and its expiry.
    executed: BTreeMap<Hash, (Height, u64)>,
    /// The progress of each author's batches, by storage number.
    fronts: BTreeMap<ValidatorIndex, QueueFront<u64>>,
}

/// A batch's storage number and its on-disk encoding.
pub(crate) type Stored = (u64, Vec<u8>);

/// Decodes a record of [`Effects::batches`](crate::Effects::batches) into its author and transactions.
pub fn decode_stored_batch(bytes: &[u8]) -> Option<(ValidatorIndex, Vec<IdentifiedTransaction>)> {
    let (author, encoding) = bytes.split_first_chunk()?;
    Some((ValidatorIndex(u16::from_le_bytes(*author)), borsh::from_slice(encoding).ok()?))
}

impl BatchStore {
    /// Loads a batch from disk at startup. Returns its author and name, or `None` if it does not decode.
    pub(crate) fn restore(
        &mut self,
        now: Tick,
        number: u64,
        bytes: &[u8],
    ) -> Option<(ValidatorIndex, BatchName)> {
        let (author, list) = decode_stored_batch(bytes)?;
        let name = BatchName::of(&list);
        self.next_number = self.next_number.max(number.saturating_add(1));
        self.put(now, name, Contents::new(number, author, list));
        self.durable_up_to(number);
        Some((author, name))
    }

    /// Whether to accept a batch: it is neither stored nor executed, and fits the size limit and its author's
    /// quota.
    pub(crate) fn accepts(&self, author: ValidatorIndex, name: &BatchName) -> bool {
        !self.contains(&name.digest)
            && name.bytes as usize <= MAX_BATCH_BYTES
            && !self.executed.contains_key(&name.digest)
            && self.fits_quota(Quota::Author(author), name, MAX_AUTHOR_BYTES)
    }

    pub(crate) fn contains(&self, digest: &Hash) -> bool {
        self.transactions(digest).is_some()
    }

    /// Stores a batch and returns the record to persist.
    pub(crate) fn insert(
        &mut self,
        now: Tick,
        author: ValidatorIndex,
        name: BatchName,
        list: Vec<IdentifiedTransaction>,
        encoding: &[u8],
    ) -> Stored {
        let number = self.next_number;
        self.next_number = number.saturating_add(1);
        self.put(now, name, Contents::new(number, author, list));
        (number, [author.0.to_le_bytes().as_slice(), encoding].concat())
    }

    fn put(&mut self, now: Tick, name: BatchName, contents: Contents) {
        if self.entries.get(&name.digest).is_some_and(|entry| entry.name != name) {
            // The known name had the right digest but false metadata, so discard everything recorded under
            // it.
            self.remove(&name.digest);
        }
        let quota = Quota::Author(contents.author);
        self.unsynced.insert(contents.number, name.digest);
        let entry = self.entries.entry(name.digest).or_insert_with(|| BatchEntry::named(now, name));
        if entry.contents.replace(contents).is_none() {
            self.stored += 1;
        }
        if !self.executed.contains_key(&name.digest) {
            self.charge_to(Some(quota), &name.digest);
        }
    }

    /// Whether the batch fits in `quota`, given a quota of `limit` bytes.
    fn fits_quota(&self, quota: Quota, name: &BatchName, limit: usize) -> bool {
        let held = self.bytes.get(&quota).copied().unwrap_or(0);
        held.saturating_add(charge_of(name)) <= limit
    }

    /// Moves the batch's charge from its current quota to `quota`.
    fn charge_to(&mut self, quota: Option<Quota>, digest: &Hash) {
        let Some(BatchEntry { name, contents: Some(contents), .. }) = self.entries.get_mut(digest) else {
            return;
        };
        if let Some(before) = std::mem::replace(&mut contents.quota, quota) {
            let bytes = self.bytes.entry(before).or_default();
            *bytes = bytes.saturating_sub(charge_of(name));
        }
        if let Some(quota) = quota {
            let bytes = self.bytes.entry(quota).or_default();
            *bytes = bytes.saturating_add(charge_of(name));
        }
    }

    /// Marks batches up to `number` as durable. Returns the author and name of each newly durable one.
    pub(crate) fn durable_up_to(&mut self, number: u64) -> Vec<(ValidatorIndex, BatchName)> {
        let later = self.unsynced.split_off(&number.saturating_add(1));
        let durable = std::mem::replace(&mut self.unsynced, later);
        let survives = |digest: Hash| {
            let entry = self.entries.get_mut(&digest)?;
            let contents = entry.contents.as_mut()?;
            contents.is_durable = true;
            Some((contents.author, entry.name))
        };
        durable.into_values().filter_map(survives).collect()
    }

    /// Whether a batch with exactly this name is durable here.
    pub(crate) fn is_durable(&self, name: &BatchName) -> bool {
        let entry = self.entries.get(&name.digest).filter(|entry| entry.name == *name);
        entry.and_then(|entry| entry.contents.as_ref()).is_some_and(|contents| contents.is_durable)
    }

    /// Records a member's acknowledgement of this node's batch. Returns the certificate on reaching `quorum`;
    /// the caller then marks the batch certified, so this happens once.
    pub(crate) fn acknowledged(
        &mut self,
        name: &BatchName,
        by: ValidatorIndex,
        signature: Signature,
        quorum: usize,
    ) -> Option<HeldBatch> {
        let entry = self.entries.get_mut(&name.digest).filter(|entry| entry.name == *name)?;
        let Availability::Acknowledged(holders) = &mut entry.availability else { return None };
        holders.insert(by, signature);
        (holders.len() >= quorum).then(|| HeldBatch {
            name: *name,
            held_by: QuorumSignatures::collect(holders.iter().map(|(by, signature)| (*by, *signature))),
        })
    }

    /// Records a verified certificate, which makes the batch ready for blocks from `time_ms` on even without
    /// its contents. Returns whether the certificate is new: duplicates may arrive, also after the batch was
    /// executed or expired.
    pub(crate) fn certified(&mut self, now: Tick, held: HeldBatch, time_ms: u64) -> bool {
        let HeldBatch { name, held_by } = held;
        let is_known = self.entries.contains_key(&name.digest);
        let fits = name.until_ms >= time_ms && self.entries.len() - self.stored < MAX_NAMED;
        if self.executed.contains_key(&name.digest) || !(is_known || fits) {
            return false;
        }
        let entry = self.entries.entry(name.digest).or_insert_with(|| BatchEntry::named(now, name));
        let is_new = entry.name == name && matches!(entry.availability, Availability::Acknowledged(_));
        if is_new {
            let position = self.ready.last_key_value().map_or(0, |(last, _)| last.saturating_add(1));
            entry.availability = Availability::Certified { held_by, stage: Stage::Ready(position) };
            self.ready.insert(position, name.digest);
        }
        is_new
    }

    /// Whether the batch is known but neither certified nor executed.
    pub(crate) fn is_uncertified(&self, digest: &Hash) -> bool {
        let entry = self.entries.get(digest).filter(|_| !self.executed.contains_key(digest));
        entry.is_some_and(|entry| matches!(entry.availability, Availability::Acknowledged(_)))
    }

    /// The batches ready for proposal, oldest first.
    pub(crate) fn ready(&self) -> impl Iterator<Item = &BatchEntry> {
        self.ready.values().filter_map(|digest| self.entries.get(digest))
    }

    /// The ready batches that satisfy `fits`, up to `limit` per author. Authors are interleaved round-robin,
    /// oldest batch first, so that one with many small batches cannot crowd out the others.
    pub(crate) fn ready_round_robin(
        &self,
        limit: usize,
        fits: impl Fn(&BatchName) -> bool,
    ) -> Vec<&BatchEntry> {
        let mut taken: BTreeMap<Option<ValidatorIndex>, usize> = BTreeMap::new();
        let mut selected = Vec::new();
        for entry in self.ready() {
            let turn = taken.entry(entry.author()).or_default();
            if *turn < limit && fits(&entry.name) {
                *turn += 1;
                selected.push((*turn, entry));
            }
        }
        selected.sort_by_key(|(turn, _)| *turn);
        selected.into_iter().map(|(_, entry)| entry).collect()
    }

    /// Removes from the ready queue all batches whose transactions were all executed by other means.
    pub(crate) fn retire_spent(&mut self, is_executed: impl Fn(&IdentifiedTransaction) -> bool) {
        for digest in self.ready.values().copied().collect::<Vec<Hash>>() {
            self.retire_if_spent(&digest, &is_executed);
        }
    }

    /// Removes one batch from the ready queue if it is spent. The contents stay, because a leader that does
    /// not know this yet may reference it.
    pub(crate) fn retire_if_spent(
        &mut self,
        digest: &Hash,
        is_executed: impl Fn(&IdentifiedTransaction) -> bool,
    ) {
        let Some(entry) = self.entries.get(digest).filter(|entry| entry.contents.is_some()) else { return };
        if entry.transactions().iter().all(is_executed) {
            let name = entry.name;
            self.take_from_ready(digest, Stage::Spent);
            if self.fits_quota(Quota::Spent, &name, MAX_SPENT_BYTES) {
                self.charge_to(Some(Quota::Spent), digest);
            }
        }
    }

    /// Removes a batch that is too expensive for any block from the ready queue, and returns its
    /// transactions. The contents stay, because another leader may reference it.
    pub(crate) fn dissolve(&mut self, digest: &Hash) -> Vec<IdentifiedTransaction> {
        self.take_from_ready(digest, Stage::Dissolved);
        if self
            .entries
            .get(digest)
            .is_some_and(|entry| self.fits_quota(Quota::Spent, &entry.name, MAX_SPENT_BYTES))
        {
            self.charge_to(Some(Quota::Spent), digest);
        }
        self.transactions(digest).cloned().unwrap_or_default()
    }

    /// Retires every batch at the start of an epoch, and returns the transactions of the unexecuted ones. The contents
    /// stay until they expire: after a restart they may belong to the new epoch, and peers may need them.
    pub(crate) fn retire_all(&mut self) -> Vec<IdentifiedTransaction> {
        self.ready.clear();
        let mut pending = Vec::new();
        for digest in self.entries.keys().copied().collect::<Vec<Hash>>() {
            self.charge_to(None, &digest);
            let Some(entry) = self.entries.get_mut(&digest) else { continue };
            entry.availability = Availability::Retired;
            if !self.executed.contains_key(&digest) {
                pending.extend_from_slice(entry.transactions());
            }
        }
        pending
    }

    /// The author's batches whose transactions are still withheld from inline proposal.
    pub(crate) fn pending_of(&self, author: ValidatorIndex) -> impl Iterator<Item = &BatchEntry> {
        self.entries.values().filter(move |entry| {
            let is_reserved = entry.contents.as_ref().is_some_and(|it| it.author == author && it.is_reserved);
            is_reserved && !entry.is_spent() && !self.executed.contains_key(&entry.name.digest)
        })
    }

    /// Removes a batch from the ready queue because a decided block includes it.
    pub(crate) fn decided(&mut self, digest: &Hash) {
        self.take_from_ready(digest, Stage::Final);
    }

    fn take_from_ready(&mut self, digest: &Hash, next: Stage) {
        let availability = self.entries.get_mut(digest).map(|entry| &mut entry.availability);
        if let Some(Availability::Certified { stage, .. }) = availability
            && let Stage::Ready(position) = *stage
        {
            self.ready.remove(&position);
            *stage = next;
        }
    }

    /// The batch's transactions, if they are stored here.
    pub(crate) fn transactions(&self, digest: &Hash) -> Option<&Vec<IdentifiedTransaction>> {
        Some(&self.entries.get(digest)?.contents.as_ref()?.transactions)
    }

    /// The height of the latest executed block that included the batch.
    pub(crate) fn executed_at(&self, digest: &Hash) -> Option<Height> {
        self.executed.get(digest).map(|(height, _)| *height)
    }

    /// Records that the executed block at `height` included the batch.
    pub(crate) fn executed(&mut self, height: Height, digest: Hash, until_ms: u64) {
        if let Some(contents) = self.entries.get(&digest).and_then(|entry| entry.contents.as_ref()) {
            self.fronts.entry(contents.author).or_default().on_executed(contents.number);
        }
        self.decided(&digest);
        self.charge_to(None, &digest);
        let (newest, _) = self.executed.entry(digest).or_insert((height, until_ms));
        // Several blocks may include the same batch, and a peer must be able to fetch it for the last of
        // them.
        *newest = height.max(*newest);
    }

    /// Drops batches executed at or below `stable`, which no restart re-executes, and unexecuted ones that
    /// expired before `time_ms`. Returns the storage numbers to delete.
    pub(crate) fn forget(&mut self, stable: Height, time_ms: u64) -> Vec<u64> {
        let is_over = |entry: &&BatchEntry| match self.executed_at(&entry.name.digest) {
            Some(height) => height <= stable,
            None => entry.name.until_ms < time_ms,
        };
        let over: Vec<Hash> = self.entries.values().filter(is_over).map(|entry| entry.name.digest).collect();
        self.executed.retain(|_, (height, until_ms)| *until_ms >= time_ms || *height > stable);
        over.iter().filter_map(|digest| self.remove(digest)).collect()
    }

    /// Drops a batch. Returns its storage number if its contents were stored.
    fn remove(&mut self, digest: &Hash) -> Option<u64> {
        self.decided(digest);
        self.charge_to(None, digest);
        let number = self.entries.remove(digest)?.contents?.number;
        self.stored -= 1;
        self.unsynced.remove(&number);
        Some(number)
    }

    /// The stored batches that are neither executed nor spent, and were received or last sent no later than
    /// `before`. Leaves out those that wait behind their author's earlier batches, except for another member's
    /// uncertified ones, which it may be withholding.
    pub(crate) fn overdue(
        &mut self,
        before: Tick,
        me: Option<ValidatorIndex>,
    ) -> impl Iterator<Item = &mut BatchEntry> {
        let (executed, fronts) = (&self.executed, &self.fronts);
        self.entries.values_mut().filter(move |entry| {
            let Some((contents, overdue)) = entry.contents.as_ref().zip(before.0.checked_sub(entry.since.0))
            else {
                return false;
            };
            let is_queued = (Some(contents.author) == me
                || matches!(entry.availability, Availability::Certified { .. }))
                && fronts
                    .get(&contents.author)
                    .is_some_and(|front| front.postpones(contents.number, overdue));
            !is_queued && !entry.is_spent() && !executed.contains_key(&entry.name.digest)
        })
    }

    pub(crate) fn on_heartbeat(&mut self, parameters: &Parameters) {
        self.fronts.values_mut().for_each(|front| front.on_heartbeat(parameters));
    }

    /// Records that the batch's transactions are withheld from inline proposal in favour of the batch.
    pub(crate) fn reserve(&mut self, digest: &Hash) {
        if let Some(contents) = self.entries.get_mut(digest).and_then(|entry| entry.contents.as_mut()) {
            contents.is_reserved = true;
        }
    }
}

/// The bytes that a batch is charged against a quota.
fn charge_of(name: &BatchName) -> usize {
    (name.bytes as usize).max(MIN_CHARGE)
}

#[cfg(test)]
mod tests;
