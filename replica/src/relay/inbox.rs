//! Cross-group message relay.
//!
//! The envelopes of a sealed block go to the destination group's replica on this node, and over the network
//! to its members that do not run this group. They are retransmitted until the destination acknowledges
//! consuming them. Incoming envelopes wait in an inbox until a block includes them.
//!
//! Every member relays, so delivery does not depend on any single node.

pub(crate) mod routes;

use crate::event::{Effects, Relay};
use crate::replica::Replica;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use witan_consensus::engine::Engine;
use witan_ledger::mempool::Parked;
use witan_ledger::{Ledger, MAX_BLOCK_MESSAGES, MAX_ENVELOPES_BYTES, Store};
use witan_types::block::MAX_ENVELOPES;
use witan_types::{Envelope, GroupId, Height, NodeId, Seal, codec::encoded_length};

/// Maximum number of inbox envelopes per source group. The source retransmits any that are dropped.
const MAX_WAITING: usize = 256;
/// Maximum total size of those envelopes, in bytes.
const MAX_WAITING_BYTES: usize = 32 * 1024 * 1024;
/// Maximum number of envelopes retransmitted to one group per heartbeat.
const OFFERED_AGAIN: usize = 64;
/// Limit on the envelope bytes retransmitted to each remote member of a group per heartbeat.
const SENT_AGAIN_BYTES: usize = 1024 * 1024;

/// Incoming envelopes that wait for a block.
#[derive(Debug, Default)]
pub(crate) struct Inbox {
    /// Envelopes by source group and the channel offset of their first message.
    waiting: BTreeMap<GroupId, BTreeMap<u64, Waiting>>,
    /// Groups that resent consumed messages, and so have missed the acknowledgement.
    repeats: BTreeSet<GroupId>,
}

/// An inbox entry.
#[derive(Debug)]
struct Waiting {
    envelope: Arc<Envelope>,
    /// The encoded size.
    bytes: usize,
}

/// For each source group, the channel offset of the next message to include in a block.
pub(crate) type Cursors = BTreeMap<GroupId, u64>;

impl Inbox {
    /// Adds an envelope unless it is stale. On overflow, drops the envelopes with the highest offsets.
    fn take<S: Store>(&mut self, envelope: Arc<Envelope>, ledger: &Ledger<S>) {
        let (source, first) = (envelope.source(), envelope.contents.first);
        if !is_news(&envelope, ledger) {
            if !envelope.contents.messages.is_empty() {
                self.repeats.insert(source);
            }
            return;
        }
        let waiting = self.waiting.entry(source).or_default();
        let reach = |envelope: &Envelope| (envelope.contents.next(), envelope.contents.consumed);
        let brings_less = |held: &Waiting| reach(&held.envelope) >= reach(&envelope);
        if waiting.get(&first).is_some_and(brings_less) {
            return;
        }
        let bytes = encoded_length(&*envelope);
        waiting.insert(first, Waiting { envelope, bytes });
        // Channels are consumed in order, so later envelopes are useless without the first.
        let taken = |waiting: &BTreeMap<u64, Waiting>| waiting.values().map(|it| it.bytes).sum::<usize>();
        while waiting.len() > 1 && (waiting.len() > MAX_WAITING || taken(waiting) > MAX_WAITING_BYTES) {
            waiting.pop_last();
        }
    }

    /// Drops the envelopes that the latest block made stale.
    fn forget<S: Store>(&mut self, ledger: &Ledger<S>) {
        for waiting in self.waiting.values_mut() {
            waiting.retain(|_, waiting| is_news(&waiting.envelope, ledger));
        }
    }

    /// Whether any channel has messages at its cursor, which calls for a block.
    fn has_messages(&self, cursors: &Cursors) -> bool {
        let has_next = |source: &GroupId, waiting: &BTreeMap<u64, Waiting>| {
            let next = waiting.get(&cursors.get(source).copied().unwrap_or(0));
            next.is_some_and(|waiting| !waiting.envelope.contents.messages.is_empty())
        };
        self.waiting.iter().any(|(source, waiting)| has_next(source, waiting))
    }

    /// The groups with a pending envelope that only acknowledges consumption.
    fn tellers(&self) -> impl Iterator<Item = &GroupId> {
        let only_tells = |waiting: &Waiting| waiting.envelope.contents.messages.is_empty();
        self.waiting
            .iter()
            .filter(move |(_, waiting)| waiting.values().any(only_tells))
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
                let Some(next) = self.waiting.get(source).and_then(|waiting| waiting.get(cursor)) else {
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

/// Whether an envelope has unconsumed messages or a new acknowledgement.
fn is_news<S: Store>(envelope: &Envelope, ledger: &Ledger<S>) -> bool {
    let (source, contents) = (envelope.source(), &envelope.contents);
    contents.next() > ledger.consumed(source) || contents.consumed > ledger.acknowledged(source)
}

impl<E: Engine + Send, S: Store + Send> Replica<E, S> {
    /// Handles an envelope from the source group's local replica or from one of its members.
    pub(crate) fn on_envelope(&mut self, envelope: Arc<Envelope>) {
        if envelope.contents.destination == self.group && envelope.source() != self.group {
            self.inbox.take(envelope, &self.ledger);
        }
    }

    /// Drops the envelopes that an executed block consumed.
    pub(crate) fn forget_consumed(&mut self) {
        self.inbox.forget(&self.ledger);
    }

    /// The cursors of the incoming channels as they will be after the turn's ancestors execute.
    fn cursors(&self) -> Cursors {
        let sources = self.inbox.waiting.keys();
        let mut cursors: Cursors = sources.map(|source| (*source, self.ledger.consumed(*source))).collect();
        for (source, next) in self.proposing.heard() {
            let cursor = cursors.entry(source).or_default();
            *cursor = (*cursor).max(next);
        }
        cursors
    }

    /// Whether the inbox needs a block beyond the executed ones and the turn's ancestors.
    pub(crate) fn has_envelopes(&self) -> bool {
        // Fast path: this runs after every event, and the inbox is usually empty.
        if self.inbox.waiting.values().all(BTreeMap::is_empty) {
            return false;
        }
        // An acknowledgement can wait for the next block, unless a transaction is parked on the channel
        // capacity that it frees.
        self.inbox.has_messages(&self.cursors())
            || self.inbox.tellers().any(|group| self.mempool.is_parked_on(&Parked::Group(*group)))
    }

    /// The envelopes to include in the block for the current turn.
    pub(crate) fn envelopes(&self) -> Vec<Envelope> {
        self.inbox.select(self.cursors(), self.ledger.tip().height)
    }

    /// Relays the envelopes of a newly sealed block, whose seal makes them provable.
    pub(crate) fn offer(&self, seal: &Seal, effects: &mut Effects) {
        let height = seal.outcome.height;
        let destinations = self.ledger.outbox().filter(|(_, at)| *at == height).map(|(group, _)| group);
        for group in destinations {
            let nodes = self.abroad.get(&group).map(|route| route.first.clone()).unwrap_or_default();
            let envelope = self.ledger.envelope(seal, group);
            effects.relays.extend(envelope.map(|envelope| relay(envelope, nodes)));
        }
    }

    /// Retransmits unacknowledged envelopes, a bounded number at a time in rotation. Acknowledgement-only
    /// envelopes are resent only to groups that have missed them.
    pub(crate) fn offer_again(&mut self, effects: &mut Effects) {
        let mut kept: BTreeMap<GroupId, Vec<Height>> = BTreeMap::new();
        for (group, height) in self.ledger.outbox() {
            kept.entry(group).or_default().push(height);
        }
        let repeats = std::mem::take(&mut self.inbox.repeats);
        for (group, heights) in kept {
            let last = self.offered_again.get(&group).copied().unwrap_or(0);
            let heights = next_in_turn(heights, last);
            self.offered_again.extend(heights.last().map(|last| (group, *last)));
            self.offer_to(group, &heights, repeats.contains(&group), effects);
        }
    }

    fn offer_to(&self, group: GroupId, heights: &[Height], repeats: bool, effects: &mut Effects) {
        let mut bytes = 0;
        for height in heights {
            let seal = self.ledger.store().seal(*height);
            let Some(envelope) = seal.and_then(|seal| self.ledger.envelope(&seal, group)) else { continue };
            if envelope.contents.messages.is_empty() && !repeats {
                continue;
            }
            let route = self.abroad.get(&group).filter(|_| bytes < SENT_AGAIN_BYTES);
            let nodes = route.map(|route| route.all.clone()).unwrap_or_default();
            if !nodes.is_empty() {
                bytes += encoded_length(&envelope);
            }
            effects.relays.push(relay(envelope, nodes));
        }
    }
}

fn relay(envelope: Envelope, nodes: Vec<NodeId>) -> Relay {
    Relay { to: envelope.contents.destination, envelope: Arc::new(envelope), nodes }
}

/// The next heights to retransmit: up to `OFFERED_AGAIN`, starting above `last` and wrapping around. The
/// cursor is a height and not an index, because acknowledged entries leave the front of the list between
/// calls.
fn next_in_turn(mut heights: Vec<Height>, last: Height) -> Vec<Height> {
    if heights.len() > OFFERED_AGAIN {
        let next = heights.partition_point(|height| *height <= last);
        heights.rotate_left(next);
        heights.truncate(OFFERED_AGAIN);
    }
    heights
}

#[cfg(test)]
mod tests;
