//! Channels between groups. A block's messages form its outbox, which its seal covers. Each channel is ordered and has its
//! cursor in the state, so every message is consumed exactly once.

#[cfg(test)]
mod tests;

use crate::model::messages::Message;
use crate::model::records::{Record, Records};
use crate::model::value::{Entry, Value};
use borsh::{BorshDeserialize, BorshSerialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use witan_types::envelope::{MAX_CONTENTS_BYTES, MAX_ENVELOPE_MESSAGES};
use witan_types::merkle_list::ListProof;
use witan_types::{CodecError, Contents, Envelope, Epoch, GroupId, Hash, Height, Wire, merkle_list};

/// At this many unacknowledged messages, a group is sent no new prepare.
pub(crate) const MAX_OUTBOX: u64 = 2_048;
/// The most bytes that prepares, and votes with what they read, may take of a block's contents for one group. The rest is
/// for votes without reads and for decisions, which are small and always find room.
pub(crate) const BULK_BYTES: usize = MAX_CONTENTS_BYTES - MAX_ENVELOPE_MESSAGES * SMALL_BYTES - 1024;
/// The maximum size of a small reply, including its length.
const SMALL_BYTES: usize = 64;
/// The most prepares that a block sends to one group.
pub(crate) const MAX_PREPARES: usize = 512;
/// A group acknowledges what it has consumed with its own messages, and without any in a block that has nothing else to do, or
/// once this many wait for it.
const ACKNOWLEDGE_EVERY: u64 = 256;

/// The cursor of a channel to this group.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, BorshSerialize, BorshDeserialize)]
pub(crate) struct Incoming {
    /// The number of consumed messages, and so the position of the next one.
    pub(crate) consumed: u64,
    /// How many of them were acknowledged to the sender.
    acknowledged: u64,
}

/// The cursor of a channel from this group.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, BorshSerialize, BorshDeserialize)]
pub(crate) struct Outgoing {
    /// The position of the next message.
    pub(crate) next: u64,
    /// How many the receiver has acknowledged.
    pub(crate) acknowledged: u64,
}

/// A block's messages to one group, kept until that group acknowledges them.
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

/// The value of [`Record::Fence`].
#[derive(BorshSerialize, BorshDeserialize)]
pub(super) struct Fence(pub(super) Epoch);

impl Wire for Fence {
    const MAX_BYTES: usize = 8;
}

/// The fence of a retired shard, above all its epochs.
const RETIRED: Epoch = Epoch(u64::MAX);

/// Whether the entry under a [`Record::Fence`] says that the channels with that group are closed.
pub(crate) fn is_closed(fence: &Entry) -> bool {
    matches!(&fence.value, Value::Record(bytes) if Fence::decode(bytes).is_ok_and(|it| it.0 == RETIRED))
}

/// The current block's messages to one group.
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
    /// The blocks with unacknowledged messages, each with the half-open range of their positions.
    outbox: BTreeMap<GroupId, BTreeMap<Height, (u64, u64)>>,
    drafts: BTreeMap<GroupId, Draft>,
    /// The retired shards, to which nothing is sent.
    closed: BTreeSet<GroupId>,
    /// For each other group, the oldest epoch whose envelopes count, if that is not the first.
    fences: BTreeMap<GroupId, Epoch>,
    changes: Records,
}

impl Channels {
    /// How many messages of a group were consumed here.
    pub(crate) fn consumed(&self, source: GroupId) -> u64 {
        self.incoming.get(&source).map_or(0, |incoming| incoming.consumed)
    }

    /// How many messages were sent to a group.
    pub(crate) fn sent(&self, destination: GroupId) -> u64 {
        self.outgoing.get(&destination).map_or(0, |outgoing| outgoing.next)
    }

    /// How many messages to a group it has acknowledged.
    pub(crate) fn acknowledged(&self, destination: GroupId) -> u64 {
        self.outgoing.get(&destination).map_or(0, |outgoing| outgoing.acknowledged)
    }

    /// Consumes and returns an envelope's new messages. A repeated envelope has none, nor has one that leaves a gap.
    pub(crate) fn receive<'a>(&mut self, envelope: &'a Envelope) -> &'a [Vec<u8>] {
        let (source, contents) = (envelope.source(), &envelope.contents);
        self.acknowledge(source, contents.consumed);
        let consumed = self.consumed(source);
        let known = consumed.checked_sub(contents.first).and_then(|known| usize::try_from(known).ok());
        let unseen = known.and_then(|known| contents.messages.get(known..)).unwrap_or_default();
        if !unseen.is_empty() {
            let incoming = self.incoming.entry(source).or_default();
            incoming.consumed = contents.next();
            self.changes.put(Record::Incoming(source), incoming);
        }
        unseen
    }

    /// Treats a group's messages below a position as consumed.
    pub(crate) fn skip_incoming(&mut self, source: GroupId, position: u64) {
        if position > self.consumed(source) {
            let incoming = self.incoming.entry(source).or_default();
            incoming.consumed = position;
            self.changes.put(Record::Incoming(source), incoming);
        }
    }

    /// Gives the next message to a group at least this position.
    pub(crate) fn skip_outgoing(&mut self, destination: GroupId, position: u64) {
        if position > self.sent(destination) {
            let outgoing = self.outgoing.entry(destination).or_default();
            outgoing.next = position;
            self.changes.put(Record::Outgoing(destination), outgoing);
        }
    }

    /// The groups to which anything was ever sent.
    pub(crate) fn destinations(&self) -> impl Iterator<Item = GroupId> {
        self.outgoing.keys().copied()
    }

    /// A mutant: treats the messages that are missing before an envelope as consumed.
    pub(crate) fn skip_gap(&mut self, envelope: &Envelope) {
        let incoming = self.incoming.entry(envelope.source()).or_default();
        incoming.consumed = incoming.consumed.max(envelope.contents.first);
    }

    /// Handles an acknowledgement. One above all that was sent is ignored.
    fn acknowledge(&mut self, receiver: GroupId, consumed: u64) {
        let Some(outgoing) = self.outgoing.get_mut(&receiver) else { return };
        if consumed <= outgoing.acknowledged || consumed > outgoing.next {
            return;
        }
        outgoing.acknowledged = consumed;
        self.changes.put(Record::Outgoing(receiver), outgoing);
        let Some(kept) = self.outbox.get_mut(&receiver) else { return };
        while let Some(oldest) = kept.first_entry().filter(|oldest| oldest.get().1 <= consumed) {
            self.changes.delete(Record::Sent(receiver, *oldest.key()));
            oldest.remove();
        }
        if kept.is_empty() {
            self.outbox.remove(&receiver);
        }
    }

    /// The number of messages that may still be in flight to a group before prepares stop.
    fn room(&self, destination: GroupId) -> u64 {
        let outgoing = self.outgoing.get(&destination);
        MAX_OUTBOX.saturating_sub(outgoing.map_or(0, |it| it.next.saturating_sub(it.acknowledged)))
    }

    /// How many prepares may go to a group in the next block, as far as their bytes allow.
    pub(crate) fn room_for_prepares(&self, destination: GroupId) -> usize {
        usize::try_from(self.room(destination)).unwrap_or(usize::MAX).min(MAX_PREPARES)
    }

    /// Whether a prepare of this many bytes may go to a group in the current block.
    pub(crate) fn has_room_for_prepare(&self, destination: GroupId, bytes: usize) -> bool {
        let draft = self.drafts.get(&destination);
        self.room(destination) > 0
            && self.has_room_for_message(destination)
            && draft.is_none_or(|draft| draft.prepares < MAX_PREPARES)
            && self.has_room_for_bytes(destination, bytes)
    }

    /// Whether one more message fits into what the current block sends to a group. Replies always do, because a block
    /// receives no more messages than it may send.
    pub(crate) fn has_room_for_message(&self, destination: GroupId) -> bool {
        self.has_room_for_messages(destination, 1)
    }

    /// Whether this many small messages fit into what the current block sends to a group.
    pub(crate) fn has_room_for_messages(&self, destination: GroupId, count: usize) -> bool {
        self.drafted(destination) + count <= MAX_ENVELOPE_MESSAGES
    }

    /// The number of messages that the current block sends to a group so far.
    pub(crate) fn drafted(&self, destination: GroupId) -> usize {
        self.drafts.get(&destination).map_or(0, |draft| draft.messages.len())
    }

    /// Whether a message of this many bytes may go to a group in the current block.
    pub(crate) fn has_room_for_bytes(&self, destination: GroupId, bytes: usize) -> bool {
        let taken = self.drafts.get(&destination).map_or(0, |draft| draft.bytes);
        bytes.saturating_add(4) <= SMALL_BYTES || taken.saturating_add(bytes) <= BULK_BYTES
    }

    /// The bytes that large messages to a group may still take in the current block.
    pub(crate) fn bulk_room(&self, destination: GroupId) -> usize {
        BULK_BYTES.saturating_sub(self.drafts.get(&destination).map_or(0, |draft| draft.bytes))
    }

    /// Raises the fence of an envelope's source. Call it when a message of the envelope is consumed: channels are
    /// ordered, so every message of earlier epochs has then been consumed too.
    pub(crate) fn raise_fence(&mut self, envelope: &Envelope) {
        let epoch = envelope.seal.outcome.epoch;
        if epoch > Epoch(1) && self.fences.insert(envelope.source(), epoch) != Some(epoch) {
            self.changes.put(Record::Fence(envelope.source()), &Fence(epoch));
        }
    }

    /// Sets an added shard's first fence of a group, unless the state has a later one. It needs no record.
    pub(crate) fn default_fence(&mut self, group: GroupId, epoch: Epoch) {
        self.fences.entry(group).or_insert(epoch);
    }

    /// The oldest epoch of a group whose envelopes count. No consumed message is from a later one.
    pub(crate) fn fence(&self, source: GroupId) -> Epoch {
        self.fences.get(&source).copied().unwrap_or(Epoch(1))
    }

    /// Whether an envelope is signed by the keys of an epoch that this group has seen replaced.
    pub(crate) fn is_fenced(&self, envelope: &Envelope) -> bool {
        self.fences.get(&envelope.source()).is_some_and(|fence| envelope.seal.outcome.epoch < *fence)
    }

    /// Closes both channels with a retiring shard, and drops all that it has not acknowledged.
    pub(crate) fn close(&mut self, group: GroupId) {
        self.fences.insert(group, RETIRED);
        self.changes.put(Record::Fence(group), &Fence(RETIRED));
        self.drafts.remove(&group);
        self.acknowledge(group, self.sent(group));
        for height in self.outbox.remove(&group).unwrap_or_default().into_keys() {
            self.changes.delete(Record::Sent(group, height));
        }
        self.closed.insert(group);
    }

    pub(crate) fn is_closed(&self, group: GroupId) -> bool {
        self.closed.contains(&group)
    }

    /// Sends a message, and returns its position in the channel.
    pub(crate) fn send(&mut self, destination: GroupId, message: &Message) -> u64 {
        self.push(destination, message.encode(), message.is_prepare())
    }

    /// Sends one message to several groups.
    pub(crate) fn broadcast<'a>(
        &mut self,
        destinations: impl IntoIterator<Item = &'a GroupId>,
        message: &Message,
    ) {
        let bytes = message.encode();
        for destination in destinations {
            self.push(*destination, bytes.clone(), message.is_prepare());
        }
    }

    fn push(&mut self, destination: GroupId, message: Vec<u8>, is_prepare: bool) -> u64 {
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

    /// Turns the block's messages into its outbox, and returns its root. An idle block, without transactions or envelopes,
    /// acknowledges all that is consumed, which stops the retransmissions. Nobody acknowledges an acknowledgement, so groups
    /// without work fall silent.
    pub(crate) fn end_block(&mut self, height: Height, is_idle: bool) -> Hash {
        let mut drafts = std::mem::take(&mut self.drafts);
        let enough = if is_idle { 1 } else { ACKNOWLEDGE_EVERY };
        for (source, incoming) in self.incoming.iter().filter(|(source, _)| !self.closed.contains(source)) {
            if incoming.consumed.saturating_sub(incoming.acknowledged) >= enough {
                drafts.entry(*source).or_default();
            }
        }
        let contents: Vec<Contents> =
            drafts.into_iter().map(|(destination, draft)| self.contents(destination, draft)).collect();
        let leaves: Vec<Hash> = contents.iter().map(Contents::leaf).collect();
        for (place, contents) in contents.into_iter().enumerate() {
            if let Some(proof) = merkle_list::prove(&leaves, place) {
                self.keep(height, Sent { contents, proof });
            }
        }
        merkle_list::root(&leaves)
    }

    fn contents(&mut self, destination: GroupId, draft: Draft) -> Contents {
        let consumed = self.consumed(destination);
        if let Some(incoming) = self.incoming.get_mut(&destination).filter(|it| it.acknowledged < consumed) {
            incoming.acknowledged = consumed;
            self.changes.put(Record::Incoming(destination), incoming);
        }
        let first = self.sent(destination).saturating_sub(draft.messages.len() as u64);
        Contents { destination, first, consumed, messages: draft.messages }
    }

    /// Keeps sent contents until they are acknowledged. Later contents supersede a bare acknowledgement.
    fn keep(&mut self, height: Height, sent: Sent) {
        let destination = sent.contents.destination;
        let outgoing = self.outgoing.entry(destination).or_default();
        self.changes.put(Record::Outgoing(destination), outgoing);
        let kept = self.outbox.entry(destination).or_default();
        if let Some(last) = kept.last_entry().filter(|last| last.get().0 == last.get().1) {
            self.changes.delete(Record::Sent(destination, *last.key()));
            last.remove();
        }
        kept.insert(height, (sent.contents.first, sent.contents.next()));
        self.changes.put(Record::Sent(destination, height), &sent);
    }

    /// The blocks whose contents for other groups are not acknowledged yet, oldest first for each group.
    pub(crate) fn outbox(&self) -> impl Iterator<Item = (GroupId, Height)> {
        self.outbox.iter().flat_map(|(group, kept)| kept.keys().map(move |height| (*group, *height)))
    }

    pub(crate) fn restore(&mut self, record: Record, bytes: &[u8]) -> Result<(), CodecError> {
        match record {
            Record::Incoming(source) => {
                self.incoming.insert(source, Incoming::decode(bytes)?);
            }
            Record::Outgoing(destination) => {
                self.outgoing.insert(destination, Outgoing::decode(bytes)?);
            }
            Record::Sent(_, height) => {
                let Sent { contents, .. } = Sent::decode(bytes)?;
                self.outbox
                    .entry(contents.destination)
                    .or_default()
                    .insert(height, (contents.first, contents.next()));
            }
            Record::Fence(group) => {
                let Fence(epoch) = Fence::decode(bytes)?;
                self.fences.insert(group, epoch);
                self.closed.extend((epoch == RETIRED).then_some(group));
            }
            _ => {}
        }
        Ok(())
    }

    pub(crate) fn flush(&mut self, records: &mut Records) {
        records.append(&mut self.changes);
    }
}
