//! Channels between groups: what a block says to another group is an entry in its outbox, which its seal covers. Each
//! channel is ordered and without gaps, its cursor lives in state, so every message is consumed exactly once.

#[cfg(test)]
mod tests;

use crate::records::{Record, Records};
use borsh::{BorshDeserialize, BorshSerialize};
use std::collections::{BTreeMap, BTreeSet};
use witan_types::envelope::{MAX_CONTENTS_BYTES, MAX_ENVELOPE_MESSAGES};
use witan_types::merkle_list::{self, ListProof};
use witan_types::{Contents, Envelope, GroupId, Hash, Height, Wire};

/// At this many messages that a group has not acknowledged, no new prepare goes to it.
pub(crate) const MAX_OUTBOX: u64 = 2_048;
/// The most bytes that prepares, and votes with what they read, may take of a block's contents for one group. The rest is
/// for votes without reads and for decisions, which are small and always find room.
pub(crate) const BULK_BYTES: usize = MAX_CONTENTS_BYTES - MAX_ENVELOPE_MESSAGES * SMALL_BYTES - 1024;
/// What the small messages take that answer others, at most, their length included.
const SMALL_BYTES: usize = 64;
/// The most prepares that a block has for one group.
pub(crate) const MAX_PREPARES: usize = 512;
/// A group acknowledges what it has consumed with its own messages, and without any in a block that has nothing else to do, or
/// once this many wait for it.
const ACKNOWLEDGE_EVERY: u64 = 256;

/// What is known of a channel to this group.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, BorshSerialize, BorshDeserialize)]
pub(crate) struct Incoming {
    /// How many messages were consumed: the place of the next one.
    pub(crate) consumed: u64,
    /// How many of them were acknowledged to the sender.
    acknowledged: u64,
}

/// What is known of a channel from this group.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, BorshSerialize, BorshDeserialize)]
pub(crate) struct Outgoing {
    /// The place of the next message.
    pub(crate) next: u64,
    /// How many the receiver has acknowledged.
    pub(crate) acknowledged: u64,
}

/// What a block said to one group, kept until that group acknowledges it.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub(crate) struct Sent {
    pub(crate) contents: Contents,
    pub(crate) proof: ListProof,
}

impl Wire for Incoming {
    const MAX_BYTES: usize = 16;
}

impl Wire for Outgoing {
    const MAX_BYTES: usize = 16;
}

impl Wire for Sent {
    const MAX_BYTES: usize = Contents::MAX_BYTES + ListProof::MAX_BYTES;
}

/// What the block that executes says to one group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Draft {
    messages: Vec<Vec<u8>>,
    bytes: usize,
    prepares: usize,
}

/// All channels of a group, in both directions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Channels {
    incoming: BTreeMap<GroupId, Incoming>,
    outgoing: BTreeMap<GroupId, Outgoing>,
    /// The blocks whose contents are not acknowledged yet, with the places of the first message of each and after its last.
    outbox: BTreeMap<GroupId, BTreeMap<Height, (u64, u64)>>,
    drafts: BTreeMap<GroupId, Draft>,
    /// The retired shards, to which nothing is sent.
    closed: BTreeSet<GroupId>,
}

impl Channels {
    /// How many messages of a group were consumed here.
    pub(crate) fn consumed(&self, source: GroupId) -> u64 {
        self.incoming.get(&source).map_or(0, |incoming| incoming.consumed)
    }

    /// How many messages to a group it has acknowledged.
    pub(crate) fn acknowledged(&self, destination: GroupId) -> u64 {
        self.outgoing.get(&destination).map_or(0, |outgoing| outgoing.acknowledged)
    }

    /// Consumes what is next of an envelope: nothing of one that repeats, and nothing of one that leaves a gap. Says
    /// which messages those are.
    pub(crate) fn receive<'a>(&mut self, envelope: &'a Envelope, records: &mut Records) -> &'a [Vec<u8>] {
        let (source, contents) = (envelope.source(), &envelope.contents);
        self.acknowledge(source, contents.consumed, records);
        let consumed = self.consumed(source);
        let known = consumed.checked_sub(contents.first).and_then(|known| usize::try_from(known).ok());
        let news = known.and_then(|known| contents.messages.get(known..)).unwrap_or_default();
        if !news.is_empty() {
            let incoming = self.incoming.entry(source).or_default();
            incoming.consumed = contents.next();
            records.put(Record::Incoming(source), incoming);
        }
        news
    }

    /// A planted mistake: takes what is missing before an envelope for consumed.
    pub(crate) fn skip_gap(&mut self, envelope: &Envelope) {
        let incoming = self.incoming.entry(envelope.source()).or_default();
        incoming.consumed = incoming.consumed.max(envelope.contents.first);
    }

    /// A receiver says how many it has consumed; what is above all that was sent is a lie without effect.
    fn acknowledge(&mut self, receiver: GroupId, consumed: u64, records: &mut Records) {
        let Some(outgoing) = self.outgoing.get_mut(&receiver) else { return };
        if consumed <= outgoing.acknowledged || consumed > outgoing.next {
            return;
        }
        outgoing.acknowledged = consumed;
        records.put(Record::Outgoing(receiver), outgoing);
        let Some(kept) = self.outbox.get_mut(&receiver) else { return };
        while let Some(oldest) = kept.first_entry().filter(|oldest| oldest.get().1 <= consumed) {
            records.delete(Record::Sent(receiver, *oldest.key()));
            oldest.remove();
        }
        if kept.is_empty() {
            self.outbox.remove(&receiver);
        }
    }

    /// How many more messages may be on their way to a group before no prepare goes there.
    fn room(&self, destination: GroupId) -> u64 {
        let outgoing = self.outgoing.get(&destination);
        MAX_OUTBOX.saturating_sub(outgoing.map_or(0, |it| it.next.saturating_sub(it.acknowledged)))
    }

    /// How many prepares may go to a group in the next block, as far as their bytes allow.
    pub(crate) fn room_for_prepares(&self, destination: GroupId) -> usize {
        usize::try_from(self.room(destination)).unwrap_or(usize::MAX).min(MAX_PREPARES)
    }

    /// Whether a prepare of this many bytes may go to a group in the block that executes.
    pub(crate) fn has_room_for_prepare(&self, destination: GroupId, bytes: usize) -> bool {
        let draft = self.drafts.get(&destination);
        self.room(destination) > 0
            && self.has_room_for_message(destination)
            && draft.is_none_or(|draft| draft.prepares < MAX_PREPARES)
            && self.has_room_for_bytes(destination, bytes)
    }

    /// Whether one more message fits into what the block that executes says to a group. Answers to what it hears always do:
    /// it hears no more messages than it may say.
    pub(crate) fn has_room_for_message(&self, destination: GroupId) -> bool {
        self.drafts.get(&destination).is_none_or(|draft| draft.messages.len() < MAX_ENVELOPE_MESSAGES)
    }

    /// Whether a message of this many bytes may go to a group in the block that executes.
    pub(crate) fn has_room_for_bytes(&self, destination: GroupId, bytes: usize) -> bool {
        let taken = self.drafts.get(&destination).map_or(0, |draft| draft.bytes);
        bytes.saturating_add(4) <= SMALL_BYTES || taken.saturating_add(bytes) <= BULK_BYTES
    }

    /// The bytes that large messages to a group may still take in the block that executes.
    pub(crate) fn bulk_room(&self, destination: GroupId) -> usize {
        BULK_BYTES.saturating_sub(self.drafts.get(&destination).map_or(0, |draft| draft.bytes))
    }

    /// Drops all that a retiring shard has not acknowledged, and all that is sent to it later.
    pub(crate) fn abandon(&mut self, group: GroupId, records: &mut Records) {
        self.drafts.remove(&group);
        self.acknowledge(group, self.outgoing.get(&group).map_or(0, |outgoing| outgoing.next), records);
        for height in self.outbox.remove(&group).unwrap_or_default().into_keys() {
            records.delete(Record::Sent(group, height));
        }
        self.restore_closed(group);
    }

    pub(crate) fn is_closed(&self, group: GroupId) -> bool {
        self.closed.contains(&group)
    }

    pub(crate) fn restore_closed(&mut self, group: GroupId) {
        self.closed.insert(group);
    }

    /// Sends a message; says its place in the channel.
    pub(crate) fn send(&mut self, destination: GroupId, message: Vec<u8>, is_prepare: bool) -> u64 {
        if self.closed.contains(&destination) {
            return self.acknowledged(destination);
        }
        let outgoing = self.outgoing.entry(destination).or_default();
        let place = outgoing.next;
        outgoing.next = place.saturating_add(1);
        let draft = self.drafts.entry(destination).or_default();
        draft.bytes += message.len() + 4;
        draft.prepares += usize::from(is_prepare);
        draft.messages.push(message);
        place
    }

    /// Ends a block: what it says to each group becomes its outbox, whose root is returned. An idle one, which carries neither
    /// transactions nor envelopes, acknowledges all that is consumed: the rest is offered again and again. Nobody acknowledges an
    /// acknowledgement, so groups without work fall silent.
    pub(crate) fn close(&mut self, height: Height, is_idle: bool, records: &mut Records) -> Hash {
        let mut drafts = std::mem::take(&mut self.drafts);
        let enough = if is_idle { 1 } else { ACKNOWLEDGE_EVERY };
        for (source, incoming) in self.incoming.iter().filter(|(source, _)| !self.closed.contains(source)) {
            if incoming.consumed.saturating_sub(incoming.acknowledged) >= enough {
                drafts.entry(*source).or_default();
            }
        }
        let contents: Vec<Contents> = drafts
            .into_iter()
            .map(|(destination, draft)| self.contents(destination, draft, records))
            .collect();
        let leaves: Vec<Hash> = contents.iter().map(Contents::leaf).collect();
        for (place, contents) in contents.into_iter().enumerate() {
            if let Some(proof) = merkle_list::prove(&leaves, place) {
                self.keep(height, Sent { contents, proof }, records);
            }
        }
        merkle_list::root(&leaves)
    }

    fn contents(&mut self, destination: GroupId, draft: Draft, records: &mut Records) -> Contents {
        let consumed = self.consumed(destination);
        if let Some(incoming) = self.incoming.get_mut(&destination).filter(|it| it.acknowledged < consumed) {
            incoming.acknowledged = consumed;
            records.put(Record::Incoming(destination), incoming);
        }
        let next = self.outgoing.get(&destination).map_or(0, |outgoing| outgoing.next);
        let first = next.saturating_sub(draft.messages.len() as u64);
        Contents { destination, first, consumed, messages: draft.messages }
    }

    /// Keeps what was said until it is acknowledged. What only acknowledged is no longer needed once something
    /// later does so too.
    fn keep(&mut self, height: Height, sent: Sent, records: &mut Records) {
        let destination = sent.contents.destination;
        let outgoing = self.outgoing.entry(destination).or_default();
        records.put(Record::Outgoing(destination), outgoing);
        let kept = self.outbox.entry(destination).or_default();
        if let Some(last) = kept.last_entry().filter(|last| last.get().0 == last.get().1) {
            records.delete(Record::Sent(destination, *last.key()));
            last.remove();
        }
        kept.insert(height, (sent.contents.first, sent.contents.next()));
        records.put(Record::Sent(destination, height), &sent);
    }

    /// The blocks whose contents for other groups are not acknowledged yet, oldest first for each group.
    pub(crate) fn outbox(&self) -> impl Iterator<Item = (GroupId, Height)> {
        self.outbox.iter().flat_map(|(group, kept)| kept.keys().map(move |height| (*group, *height)))
    }

    pub(crate) fn restore_incoming(&mut self, source: GroupId, incoming: Incoming) {
        self.incoming.insert(source, incoming);
    }

    pub(crate) fn restore_outgoing(&mut self, destination: GroupId, outgoing: Outgoing) {
        self.outgoing.insert(destination, outgoing);
    }

    pub(crate) fn restore_sent(&mut self, height: Height, sent: &Sent) {
        let kept = self.outbox.entry(sent.contents.destination).or_default();
        kept.insert(height, (sent.contents.first, sent.contents.next()));
    }
}
