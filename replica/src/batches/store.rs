//! The batch store: contents, availability certificates and block inclusion of every batch that this node
//! knows.
//!
//! A received batch is persisted. Once a quorum certifies it as durable, it is *ready* for proposal until a
//! decided block includes it, or until it is *spent* because other blocks included all its transactions. It
//! is kept until no restart can re-execute its block. The certificate, or a block that references the batch,
//! may arrive before the contents.

mod known;

pub(crate) use known::Known;

use known::{Availability, Contents, Room, Stage};
use std::collections::BTreeMap;
use witan_consensus::engine::Tick;
use witan_types::{
    BatchName, Hash, Height, HeldBatch, IdentifiedTransaction, QuorumSignatures, Signature, ValidatorIndex,
};

/// Per-author quota for stored batches that are not yet in an executed block, in bytes.
pub(crate) const MAX_AUTHOR_BYTES: usize = 16 * 1024 * 1024;
/// Maximum batch size in bytes. The smallest allowed block fits two such batches.
const MAX_BATCH_BYTES: usize = 128 * 1024;
/// Shared quota for spent and dissolved batches, in bytes. Batches within it do not count against their
/// author.
const MAX_SPENT_BYTES: usize = 32 * 1024 * 1024;
/// Minimum quota charge per batch, in bytes, to account for its metadata.
const LEAST_ROOM: usize = 1_024;
/// Maximum number of batches known only by name.
const MAX_NAMED: usize = 1_024;

/// All batches known to this node.
#[derive(Debug, Default)]
pub(crate) struct Batches {
    known: BTreeMap<Hash, Known>,
    /// The number of entries in `known` that have contents.
    held: usize,
    /// Batches ready for proposal, in the order in which their certificates arrived.
    ready: BTreeMap<u64, Hash>,
    next_number: u64,
    /// Batches that are written but not yet durable, by storage number.
    undurable: BTreeMap<u64, Hash>,
    /// The bytes charged to each quota.
    bytes: BTreeMap<Room, usize>,
    /// For each executed batch, in `known` or not: the latest height that included it, and its expiry.
    done: BTreeMap<Hash, (Height, u64)>,
}

/// A batch's storage number and its on-disk encoding.
pub(crate) type Stored = (u64, Vec<u8>);

impl Batches {
    /// Loads a batch from disk at startup and returns its name.
    pub(crate) fn restore(
        &mut self,
        now: Tick,
        number: u64,
        author: ValidatorIndex,
        list: Vec<IdentifiedTransaction>,
    ) -> BatchName {
        let name = BatchName::of(&list);
        self.next_number = self.next_number.max(number.saturating_add(1));
        self.put(now, name, Contents::new(number, author, list));
        self.durable_up_to(number);
        name
    }

    /// Whether to accept a batch: it is neither stored nor executed, and fits the size limit and its author's
    /// quota.
    pub(crate) fn wants(&self, author: ValidatorIndex, name: &BatchName) -> bool {
        !self.holds(&name.digest)
            && name.bytes as usize <= MAX_BATCH_BYTES
            && !self.done.contains_key(&name.digest)
            && self.has_room(Room::Author(author), name, MAX_AUTHOR_BYTES)
    }

    pub(crate) fn holds(&self, digest: &Hash) -> bool {
        self.transactions(digest).is_some()
    }

    /// Stores a batch and returns the record to persist.
    pub(crate) fn hold(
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
        if self.known.get(&name.digest).is_some_and(|known| known.name != name) {
            // The known name had the right digest but false metadata, so discard everything recorded under
            // it.
            self.remove(&name.digest);
        }
        let room = Room::Author(contents.author);
        self.undurable.insert(contents.number, name.digest);
        let known = self.known.entry(name.digest).or_insert_with(|| Known::named(now, name));
        if known.contents.replace(contents).is_none() {
            self.held += 1;
        }
        if !self.done.contains_key(&name.digest) {
            self.count_in(Some(room), &name.digest);
        }
    }

    /// Whether the batch fits in `room`, given a quota of `most` bytes.
    fn has_room(&self, room: Room, name: &BatchName, most: usize) -> bool {
        let held = self.bytes.get(&room).copied().unwrap_or(0);
        held.saturating_add(room_of(name)) <= most
    }

    /// Moves the batch's charge from its current quota to `room`.
    fn count_in(&mut self, room: Option<Room>, digest: &Hash) {
        let Some(Known { name, contents: Some(contents), .. }) = self.known.get_mut(digest) else { return };
        if let Some(before) = std::mem::replace(&mut contents.room, room) {
            let bytes = self.bytes.entry(before).or_default();
            *bytes = bytes.saturating_sub(room_of(name));
        }
        if let Some(room) = room {
            let bytes = self.bytes.entry(room).or_default();
            *bytes = bytes.saturating_add(room_of(name));
        }
    }

    /// Marks batches up to `number` as durable. Returns the author and name of each newly durable one.
    pub(crate) fn durable_up_to(&mut self, number: u64) -> Vec<(ValidatorIndex, BatchName)> {
        let later = self.undurable.split_off(&number.saturating_add(1));
        let durable = std::mem::replace(&mut self.undurable, later);
        let survives = |digest: Hash| {
            let known = self.known.get_mut(&digest)?;
            let contents = known.contents.as_mut()?;
            contents.is_durable = true;
            Some((contents.author, known.name))
        };
        durable.into_values().filter_map(survives).collect()
    }

    /// Whether a batch with exactly this name is durable here.
    pub(crate) fn is_durable(&self, name: &BatchName) -> bool {
        let known = self.known.get(&name.digest).filter(|known| known.name == *name);
        known.and_then(|known| known.contents.as_ref()).is_some_and(|contents| contents.is_durable)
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
        let known = self.known.get_mut(&name.digest).filter(|known| known.name == *name)?;
        let Availability::Acknowledged(holders) = &mut known.availability else { return None };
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
        let is_known = self.known.contains_key(&name.digest);
        let has_place = name.until_ms >= time_ms && self.known.len() - self.held < MAX_NAMED;
        if self.done.contains_key(&name.digest) || !(is_known || has_place) {
            return false;
        }
        let known = self.known.entry(name.digest).or_insert_with(|| Known::named(now, name));
        let is_news = known.name == name && matches!(known.availability, Availability::Acknowledged(_));
        if is_news {
            let place = self.ready.last_key_value().map_or(0, |(last, _)| last.saturating_add(1));
            known.availability = Availability::Certified { held_by, stage: Stage::Ready(place) };
            self.ready.insert(place, name.digest);
        }
        is_news
    }

    /// Whether the batch is known but neither certified nor executed.
    pub(crate) fn is_under_way(&self, digest: &Hash) -> bool {
        let known = self.known.get(digest).filter(|_| !self.done.contains_key(digest));
        known.is_some_and(|known| matches!(known.availability, Availability::Acknowledged(_)))
    }

    /// The batches ready for proposal, oldest first.
    pub(crate) fn ready(&self) -> impl Iterator<Item = &Known> {
        self.ready.values().filter_map(|digest| self.known.get(digest))
    }

    /// The ready batches that satisfy `fits`, up to `most` per author. Authors are interleaved round-robin,
    /// oldest batch first, so that one with many small batches cannot crowd out the others.
    pub(crate) fn ready_in_turn(&self, most: usize, fits: impl Fn(&BatchName) -> bool) -> Vec<&Known> {
        let mut taken: BTreeMap<Option<ValidatorIndex>, usize> = BTreeMap::new();
        let mut in_turn = Vec::new();
        for known in self.ready() {
            let turn = taken.entry(known.author()).or_default();
            if *turn < most && fits(&known.name) {
                *turn += 1;
                in_turn.push((*turn, known));
            }
        }
        in_turn.sort_by_key(|(turn, _)| *turn);
        in_turn.into_iter().map(|(_, known)| known).collect()
    }

    /// Removes from the ready queue all batches whose transactions were all executed by other means.
    pub(crate) fn put_spent_aside(&mut self, is_executed: impl Fn(&IdentifiedTransaction) -> bool) {
        for digest in self.ready.values().copied().collect::<Vec<Hash>>() {
            self.put_aside_if_spent(&digest, &is_executed);
        }
    }

    /// Removes one batch from the ready queue if it is spent. The contents stay, because a leader that does
    /// not know this yet may reference it.
    pub(crate) fn put_aside_if_spent(
        &mut self,
        digest: &Hash,
        is_executed: impl Fn(&IdentifiedTransaction) -> bool,
    ) {
        let Some(known) = self.known.get(digest).filter(|known| known.contents.is_some()) else { return };
        if known.transactions().iter().all(is_executed) {
            let name = known.name;
            self.take_from_ready(digest, Stage::Spent);
            if self.has_room(Room::Spent, &name, MAX_SPENT_BYTES) {
                self.count_in(Some(Room::Spent), digest);
            }
        }
    }

    /// Removes a batch that is too expensive for any block from the ready queue, and returns its
    /// transactions. The contents stay, because another leader may reference it.
    pub(crate) fn dissolve(&mut self, digest: &Hash) -> Vec<IdentifiedTransaction> {
        self.take_from_ready(digest, Stage::Dissolved);
        if self
            .known
            .get(digest)
            .is_some_and(|known| self.has_room(Room::Spent, &known.name, MAX_SPENT_BYTES))
        {
            self.count_in(Some(Room::Spent), digest);
        }
        self.transactions(digest).cloned().unwrap_or_default()
    }

    /// The author's batches whose transactions are still withheld from inline proposal.
    pub(crate) fn pending_of(&self, author: ValidatorIndex) -> impl Iterator<Item = &Known> {
        self.known.values().filter(move |known| {
            let carries = known.contents.as_ref().is_some_and(|it| it.author == author && it.carries);
            carries && !known.is_spent() && !self.done.contains_key(&known.name.digest)
        })
    }

    /// Removes a batch from the ready queue because a decided block includes it.
    pub(crate) fn decided(&mut self, digest: &Hash) {
        self.take_from_ready(digest, Stage::Final);
    }

    fn take_from_ready(&mut self, digest: &Hash, next: Stage) {
        let availability = self.known.get_mut(digest).map(|known| &mut known.availability);
        if let Some(Availability::Certified { stage, .. }) = availability
            && let Stage::Ready(place) = *stage
        {
            self.ready.remove(&place);
            *stage = next;
        }
    }

    /// The batch's transactions, if they are stored here.
    pub(crate) fn transactions(&self, digest: &Hash) -> Option<&Vec<IdentifiedTransaction>> {
        Some(&self.known.get(digest)?.contents.as_ref()?.transactions)
    }

    /// The height of the latest executed block that included the batch.
    pub(crate) fn done_at(&self, digest: &Hash) -> Option<Height> {
        self.done.get(digest).map(|(height, _)| *height)
    }

    /// Records that the executed block at `height` included the batch.
    pub(crate) fn executed(&mut self, height: Height, digest: Hash, until_ms: u64) {
        self.decided(&digest);
        self.count_in(None, &digest);
        let (newest, _) = self.done.entry(digest).or_insert((height, until_ms));
        // Several blocks may include the same batch, and a peer must be able to fetch it for the last of
        // them.
        *newest = height.max(*newest);
    }

    /// Drops batches executed at or below `stable`, which no restart re-executes, and unexecuted ones that
    /// expired before `time_ms`. Returns the storage numbers to delete.
    pub(crate) fn forget(&mut self, stable: Height, time_ms: u64) -> Vec<u64> {
        let is_over = |known: &&Known| match self.done_at(&known.name.digest) {
            Some(height) => height <= stable,
            None => known.name.until_ms < time_ms,
        };
        let over: Vec<Hash> = self.known.values().filter(is_over).map(|known| known.name.digest).collect();
        self.done.retain(|_, (height, until_ms)| *until_ms >= time_ms || *height > stable);
        over.iter().filter_map(|digest| self.remove(digest)).collect()
    }

    /// Drops a batch. Returns its storage number if its contents were stored.
    fn remove(&mut self, digest: &Hash) -> Option<u64> {
        self.decided(digest);
        self.count_in(None, digest);
        let number = self.known.remove(digest)?.contents?.number;
        self.held -= 1;
        self.undurable.remove(&number);
        Some(number)
    }

    /// The stored batches that are neither executed nor spent, and were received or last sent no later than
    /// `before`.
    pub(crate) fn overdue(&mut self, before: Tick) -> impl Iterator<Item = &mut Known> {
        let done = &self.done;
        self.known.values_mut().filter(move |known| {
            let is_needed = !known.is_spent() && !done.contains_key(&known.name.digest);
            known.contents.is_some() && is_needed && known.since <= before
        })
    }

    /// Records that the batch's transactions are withheld from inline proposal in favour of the batch.
    pub(crate) fn carries(&mut self, digest: &Hash) {
        if let Some(contents) = self.known.get_mut(digest).and_then(|known| known.contents.as_mut()) {
            contents.carries = true;
        }
    }
}

/// The bytes that a batch is charged against a quota.
fn room_of(name: &BatchName) -> usize {
    (name.bytes as usize).max(LEAST_ROOM)
}

#[cfg(test)]
mod tests;
