//! The batches that this node knows: what it holds for its group, what a quorum holds, and what of it is in blocks.
//!
//! A batch comes and is written down; once a quorum says that it survives a loss of power there, it may go into a block, until a final
//! one carries it or others have carried all of its transactions. It is kept until no restart executes that block again. Its name may
//! come before it does, with a quorum's word, and so may a block that names it.

mod known;

pub(crate) use known::Known;

use known::{Availability, Contents, Room, Stage};
use std::collections::BTreeMap;
use witan_consensus::engine::Tick;
use witan_types::{
    BatchName, Hash, Height, HeldBatch, IdentifiedTransaction, QuorumSignatures, Signature, ValidatorIndex,
};

/// The most bytes of one author's batches that are held and not in a final block yet.
pub(crate) const MAX_AUTHOR_BYTES: usize = 16 * 1024 * 1024;
/// The most bytes of a batch: the smallest block has room for two of them.
const MAX_BATCH_BYTES: usize = 128 * 1024;
/// The most bytes of batches that count for nobody's room since all that is in them was executed otherwise.
const MAX_SPENT_BYTES: usize = 32 * 1024 * 1024;
/// Each takes at least so much of its author's room, in bytes: what is known of it takes memory, too.
const LEAST_ROOM: usize = 1_024;
/// The most batches known by name alone.
const MAX_NAMED: usize = 1_024;

/// All of them.
#[derive(Debug, Default)]
pub(crate) struct Batches {
    known: BTreeMap<Hash, Known>,
    /// How many of them are here, not by name alone.
    held: usize,
    /// What may go into a block, in the order in which a quorum's word came.
    ready: BTreeMap<u64, Hash>,
    next_number: u64,
    /// What was written and may not survive a loss of power yet, by its number on disk.
    undurable: BTreeMap<u64, Hash>,
    /// The bytes that are held in each room.
    bytes: BTreeMap<Room, usize>,
    /// The newest executed block that each batch was in, known or not, and after which time no later one may carry it.
    done: BTreeMap<Hash, (Height, u64)>,
}

/// What must be written of a batch.
pub(crate) type Stored = (u64, Vec<u8>);

impl Batches {
    /// Starts with a batch that is on disk, and says its name.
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

    /// Whether there is room for another batch of this author that this node does not hold yet, nor has executed.
    pub(crate) fn wants(&self, author: ValidatorIndex, name: &BatchName) -> bool {
        !self.holds(&name.digest)
            && name.bytes as usize <= MAX_BATCH_BYTES
            && !self.done.contains_key(&name.digest)
            && self.has_room(Room::Author(author), name, MAX_AUTHOR_BYTES)
    }

    pub(crate) fn holds(&self, digest: &Hash) -> bool {
        self.transactions(digest).is_some()
    }

    /// Takes a batch in, and says what to write.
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
            // Somebody named what is not: nothing that was said under that name counts.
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

    /// Whether a room of so many bytes in all has some left for a batch.
    fn has_room(&self, room: Room, name: &BatchName, most: usize) -> bool {
        let held = self.bytes.get(&room).copied().unwrap_or(0);
        held.saturating_add(room_of(name)) <= most
    }

    /// Counts the bytes of a batch in this room, and no longer where they were.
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

    /// What is on disk up to this number survives a loss of power: the names of what does so since now, and who sent it.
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

    /// Whether a batch of this very name survives a loss of power here.
    pub(crate) fn is_durable(&self, name: &BatchName) -> bool {
        let known = self.known.get(&name.digest).filter(|known| known.name == *name);
        known.and_then(|known| known.contents.as_ref()).is_some_and(|contents| contents.is_durable)
    }

    /// A member holds a batch that this node made. Once `quorum` do, gives their word, once.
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

    /// A quorum holds it, whose word was verified: it may go into a block of this time or later, whether it is here or not. Says
    /// whether that is news: the same word may come again and again, also when no block may carry the batch any more.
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

    /// Whether a batch is known that no quorum is known to hold and no executed block carried.
    pub(crate) fn is_under_way(&self, digest: &Hash) -> bool {
        let known = self.known.get(digest).filter(|_| !self.done.contains_key(digest));
        known.is_some_and(|known| matches!(known.availability, Availability::Acknowledged(_)))
    }

    /// What may go into a block, oldest first.
    pub(crate) fn ready(&self) -> impl Iterator<Item = &Known> {
        self.ready.values().filter_map(|digest| self.known.get(digest))
    }

    /// What of it fits, no more than `most` of each author: the authors in turn, each one's oldest first, so that whoever makes many
    /// small batches takes no places from others.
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

    /// Takes those that bring nothing any more from what may go into a block: blocks carried all their transactions otherwise.
    pub(crate) fn put_spent_aside(&mut self, is_executed: impl Fn(&IdentifiedTransaction) -> bool) {
        for digest in self.ready.values().copied().collect::<Vec<Hash>>() {
            self.put_aside_if_spent(&digest, &is_executed);
        }
    }

    /// The same for one of them. Its contents stay, since a leader that can't know may name it.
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

    /// Takes a batch that is too expensive for any block from those that this node names, and returns its transactions. Its contents
    /// stay, since another leader may name it.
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

    /// An author's batches whose transactions still wait for them.
    pub(crate) fn pending_of(&self, author: ValidatorIndex) -> impl Iterator<Item = &Known> {
        self.known.values().filter(move |known| {
            let carries = known.contents.as_ref().is_some_and(|it| it.author == author && it.carries);
            carries && !known.is_spent() && !self.done.contains_key(&known.name.digest)
        })
    }

    /// It is in a block that is final: no later one should carry it.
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

    /// What is in a batch.
    pub(crate) fn transactions(&self, digest: &Hash) -> Option<&Vec<IdentifiedTransaction>> {
        Some(&self.known.get(digest)?.contents.as_ref()?.transactions)
    }

    /// The newest executed block that carried it.
    pub(crate) fn done_at(&self, digest: &Hash) -> Option<Height> {
        self.done.get(digest).map(|(height, _)| *height)
    }

    /// The block at this height was executed, and these were in it.
    pub(crate) fn executed(&mut self, height: Height, digest: Hash, until_ms: u64) {
        self.decided(&digest);
        self.count_in(None, &digest);
        let (newest, _) = self.done.entry(digest).or_insert((height, until_ms));
        // Several blocks may carry the same one: who lacks it for the last of them has to find it somewhere.
        *newest = height.max(*newest);
    }

    /// Forgets what is in blocks up to `stable`, which no restart executes again, and what no block of this time or later may
    /// carry. Gives the numbers of what may leave the disk.
    pub(crate) fn forget(&mut self, stable: Height, time_ms: u64) -> Vec<u64> {
        let is_over = |known: &&Known| match self.done_at(&known.name.digest) {
            Some(height) => height <= stable,
            None => known.name.until_ms < time_ms,
        };
        let over: Vec<Hash> = self.known.values().filter(is_over).map(|known| known.name.digest).collect();
        self.done.retain(|_, (height, until_ms)| *until_ms >= time_ms || *height > stable);
        over.iter().filter_map(|digest| self.remove(digest)).collect()
    }

    /// Gives the number of what may leave the disk, if it was here.
    fn remove(&mut self, digest: &Hash) -> Option<u64> {
        self.decided(digest);
        self.count_in(None, digest);
        let number = self.known.remove(digest)?.contents?.number;
        self.held -= 1;
        self.undurable.remove(&number);
        Some(number)
    }

    /// Batches that are here and in no executed block, nor is all that they bring, and that came or were last sent up to this
    /// moment.
    pub(crate) fn overdue(&mut self, before: Tick) -> impl Iterator<Item = &mut Known> {
        let done = &self.done;
        self.known.values_mut().filter(move |known| {
            let is_needed = !known.is_spent() && !done.contains_key(&known.name.digest);
            known.contents.is_some() && is_needed && known.since <= before
        })
    }

    /// Remembers that the transactions of a batch wait for it.
    pub(crate) fn carries(&mut self, digest: &Hash) {
        if let Some(contents) = self.known.get_mut(digest).and_then(|known| known.contents.as_mut()) {
            contents.carries = true;
        }
    }
}

/// How much of its author's room a batch takes.
fn room_of(name: &BatchName) -> usize {
    (name.bytes as usize).max(LEAST_ROOM)
}

#[cfg(test)]
mod tests;
