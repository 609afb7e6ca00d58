//! Incoming envelopes that wait for a block.

use super::losses::Losses;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use witan_ledger::mempool::Parked;
use witan_ledger::{Directory, Ledger, MAX_BLOCK_MESSAGES, MAX_ENVELOPES_BYTES, Mempool, Store};
use witan_types::block::MAX_ENVELOPES;
use witan_types::{Contents, Envelope, GroupId, codec::encoded_length};

/// Maximum number of inbox envelopes per source group. The source retransmits any that are dropped.
const MAX_WAITING: usize = 256;
/// Maximum total size of those envelopes, in bytes.
const MAX_WAITING_BYTES: usize = 32 * 1024 * 1024;

#[derive(Debug, Default)]
pub(crate) struct Inbox {
    /// Envelopes by source group and the channel offset of their first message.
    waiting: BTreeMap<GroupId, BTreeMap<u64, Waiting>>,
    /// Groups that resent consumed messages, and so have missed the acknowledgement.
    missed_acks: BTreeSet<GroupId>,
    pub(crate) losses: Losses,
}

/// An inbox entry.
#[derive(Debug)]
struct Waiting {
    envelope: Arc<Envelope>,
    /// The encoded size.
    bytes: usize,
}

/// For each source group, the channel offset of the next message to include in a block.
type Cursors = BTreeMap<GroupId, u64>;

impl Inbox {
    /// Adds an envelope unless it is stale or shows a loss. On overflow, drops the envelopes with the highest offsets.
    pub(crate) fn insert<S: Store>(&mut self, envelope: Arc<Envelope>, ledger: &Ledger<S>) {
        let (source, first) = (envelope.source(), envelope.contents.first);
        if self.losses.observe(&envelope, ledger) {
            return;
        }
        if !is_useful(&envelope, ledger) {
            if !envelope.contents.messages.is_empty() {
                self.missed_acks.insert(source);
            }
            return;
        }
        let waiting = self.waiting.entry(source).or_default();
        let progress = |envelope: &Envelope| (envelope.contents.next(), envelope.contents.consumed);
        let is_redundant = |held: &Waiting| progress(&held.envelope) >= progress(&envelope);
        if waiting.get(&first).is_some_and(is_redundant) {
            return;
        }
        let bytes = encoded_length(&*envelope);
        waiting.insert(first, Waiting { envelope, bytes });
        // Channels are consumed in order, so later envelopes are useless without the first.
        let size = |waiting: &BTreeMap<u64, Waiting>| waiting.values().map(|it| it.bytes).sum::<usize>();
        while waiting.len() > 1 && (waiting.len() > MAX_WAITING || size(waiting) > MAX_WAITING_BYTES) {
            waiting.pop_last();
        }
    }

    /// Drops the envelopes that the latest block made stale, or that contradict it.
    pub(crate) fn on_executed<S: Store>(&mut self, ledger: &Ledger<S>) {
        self.losses.on_executed(ledger);
        for waiting in self.waiting.values_mut() {
            waiting.retain(|_, it| {
                is_useful(&it.envelope, ledger) && !self.losses.observe(&it.envelope, ledger)
            });
        }
    }

    /// Drops the envelopes of blocks that a recovery has dropped.
    pub(crate) fn on_directory(&mut self, directory: &Directory) {
        self.losses.on_directory(directory);
        for waiting in self.waiting.values_mut() {
            waiting.retain(|_, waiting| !directory.is_dropped(&waiting.envelope.seal.outcome));
        }
    }

    /// For each source group, the highest `count` of an envelope that waits here or is among `logged`.
    pub(crate) fn highest<'a>(
        &'a self,
        logged: impl Iterator<Item = &'a Envelope>,
        count: fn(&Contents) -> u64,
    ) -> BTreeMap<GroupId, u64> {
        let mut highest = BTreeMap::new();
        for envelope in self.waiting.values().flat_map(BTreeMap::values).map(|it| &*it.envelope).chain(logged)
        {
            let entry = highest.entry(envelope.source()).or_default();
            *entry = count(&envelope.contents).max(*entry);
        }
        highest
    }

    /// Removes and returns the groups that have missed an acknowledgement.
    pub(crate) fn take_missed_acks(&mut self) -> BTreeSet<GroupId> {
        std::mem::take(&mut self.missed_acks)
    }

    /// Whether the inbox needs a block. `included` holds the source and end offset of each envelope in the
    /// blocks that are not executed yet.
    pub(crate) fn needs_block<S: Store>(
        &self,
        ledger: &Ledger<S>,
        mempool: &Mempool,
        included: impl Iterator<Item = (GroupId, u64)>,
    ) -> bool {
        // Fast path: this runs after every event, and the inbox is usually empty.
        if self.waiting.values().all(BTreeMap::is_empty) {
            return false;
        }
        // An acknowledgement can wait for the next block, unless a transaction is parked on the channel
        // capacity that it frees.
        self.has_messages(&self.cursors(ledger, included))
            || self.acknowledgers().any(|group| mempool.is_parked_on(&Parked::Group(*group)))
    }

    /// The envelopes for the next block, after those in `included`.
    pub(crate) fn envelopes<S: Store>(
        &self,
        ledger: &Ledger<S>,
        included: impl Iterator<Item = (GroupId, u64)>,
    ) -> Vec<Envelope> {
        self.select(self.cursors(ledger, included), ledger.tip().height)
    }

    fn cursors<S: Store>(
        &self,
        ledger: &Ledger<S>,
        included: impl Iterator<Item = (GroupId, u64)>,
    ) -> Cursors {
        let mut cursors: Cursors =
            self.waiting.keys().map(|source| (*source, ledger.consumed(*source))).collect();
        for (source, next) in included {
            let cursor = cursors.entry(source).or_default();
            *cursor = (*cursor).max(next);
        }
        cursors
    }

    /// Whether any channel has messages at its cursor, which calls for a block.
    fn has_messages(&self, cursors: &Cursors) -> bool {
        let has_next = |source: &GroupId, waiting: &BTreeMap<u64, Waiting>| {
            let next = at_cursor(waiting, cursors.get(source).copied().unwrap_or(0));
            next.is_some_and(|waiting| !waiting.envelope.contents.messages.is_empty())
        };
        self.waiting.iter().any(|(source, waiting)| has_next(source, waiting))
    }

    /// The groups with a pending envelope that only acknowledges consumption.
    fn acknowledgers(&self) -> impl Iterator<Item = &GroupId> {
        let is_ack_only = |waiting: &Waiting| waiting.envelope.contents.messages.is_empty();
        self.waiting
            .iter()
            .filter(move |(_, waiting)| waiting.values().any(is_ack_only))
            .map(|(group, _)| group)
    }

    /// Selects envelopes for a block: in order within a channel, and round-robin across sources. `turn`
    /// rotates the first source.
    fn select(&self, mut cursors: Cursors, turn: u64) -> Vec<Envelope> {
        let (mut selected, mut messages, mut bytes) = (Vec::new(), 0, 0);
        let mut sources: Vec<&GroupId> = self.waiting.keys().collect();
        let first = turn.checked_rem(sources.len() as u64).and_then(|first| usize::try_from(first).ok());
        sources.rotate_left(first.unwrap_or(0));
        while !sources.is_empty() {
            sources.retain(|source| {
                let cursor = cursors.entry(**source).or_default();
                let Some(next) = self.waiting.get(source).and_then(|waiting| at_cursor(waiting, *cursor))
                else {
                    return false;
                };
                let contents = &next.envelope.contents;
                let fits = messages + contents.messages.len() <= MAX_BLOCK_MESSAGES;
                let is_full = selected.len() >= MAX_ENVELOPES || bytes + next.bytes > MAX_ENVELOPES_BYTES;
                if (!fits && !selected.is_empty()) || is_full {
                    return false;
                }
                messages += contents.messages.len();
                bytes += next.bytes;
                *cursor = contents.next();
                selected.push((*next.envelope).clone());
                // An acknowledgement-only envelope does not advance the cursor, so this source is done.
                !contents.messages.is_empty()
            });
        }
        selected
    }
}

/// The envelope that continues a channel. After a repair, the cursor may be in the middle of one.
fn at_cursor(waiting: &BTreeMap<u64, Waiting>, cursor: u64) -> Option<&Waiting> {
    let (first, found) = waiting.range(..=cursor).next_back()?;
    (*first == cursor || found.envelope.contents.next() > cursor).then_some(found)
}

/// Whether an envelope has unconsumed messages or a new acknowledgement.
pub(super) fn is_useful<S: Store>(envelope: &Envelope, ledger: &Ledger<S>) -> bool {
    let (source, contents) = (envelope.source(), &envelope.contents);
    let has_news =
        contents.next() > ledger.consumed(source) || contents.consumed > ledger.acknowledged(source);
    has_news && !ledger.is_retired(envelope) && !ledger.awaits_repair(envelope)
}

#[cfg(test)]
mod tests;
