//! A shard's latest repair with each other shard, and the test for channels that need one.

use super::channels::Channels;
use crate::model::messages::Message;
use crate::model::records::{Record, Records};
use borsh::{BorshDeserialize, BorshSerialize};
use std::collections::BTreeMap;
use witan_types::{CodecError, Envelope, Epoch, GroupId, TxId, Wire, generation};

/// The value of [`Record::Repair`].
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub(crate) struct Repair {
    /// The other shard's epoch at the repair. Operators have accepted all losses up to it.
    pub(crate) epoch: Epoch,
    /// The lowest ID among the prepared transactions that still need an inquiry.
    pub(crate) inquire_from: Option<TxId>,
}

impl Wire for Repair {
    const MAX_BYTES: usize = 8 + 1 + 32;
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Repairs {
    latest: BTreeMap<GroupId, Repair>,
    changes: Records,
}

impl Repairs {
    /// The epoch of a shard up to which its channels are repaired, or 0.
    pub(crate) fn epoch(&self, other: GroupId) -> Epoch {
        self.latest.get(&other).map_or(Epoch(0), |repair| repair.epoch)
    }

    /// The repairs that have inquiries to send, each with its next transaction.
    pub(crate) fn unfinished(&self) -> impl Iterator<Item = (GroupId, TxId)> {
        self.latest.iter().filter_map(|(other, repair)| Some((*other, repair.inquire_from?)))
    }

    /// Whether an envelope follows a recovery of its source, after which no message was consumed and no repair made.
    fn follows_recovery(&self, channels: &Channels, envelope: &Envelope) -> bool {
        let generation = |epoch: Epoch| epoch.0 / generation::first_epoch(1).0;
        let known = channels.fence(envelope.source()).max(self.epoch(envelope.source()));
        generation(envelope.seal.outcome.epoch) > generation(known)
    }

    /// Whether an envelope shows that its source has lost blocks on which this shard has acted.
    pub(crate) fn shows_loss(&self, channels: &Channels, envelope: &Envelope) -> bool {
        let (source, epoch, contents) = (envelope.source(), envelope.seal.outcome.epoch, &envelope.contents);
        // Every node runs the root group, so the planner always sees both ends of its channels.
        let has_root = source == GroupId::ROOT || contents.destination == GroupId::ROOT;
        if has_root || epoch <= self.epoch(source) || channels.is_fenced(envelope) {
            return false;
        }
        let consumed = channels.consumed(source);
        if !(contents.first..contents.next()).contains(&consumed) {
            // A repeated envelope cannot be of an epoch from which nothing was consumed.
            return contents.first < consumed
                && !contents.messages.is_empty()
                && epoch > channels.fence(source);
        }
        let opens = |bytes: &Vec<u8>| matches!(Message::decode(bytes), Ok(Message::Opened { .. }));
        let reuses_positions = contents.first < consumed;
        let retracts_acknowledgement = contents.consumed < channels.acknowledged(source);
        let skips_opening = consumed > 0
            && self.follows_recovery(channels, envelope)
            && !contents.messages.first().is_some_and(opens);
        reuses_positions || retracts_acknowledgement || skips_opening
    }

    pub(crate) fn put(&mut self, other: GroupId, repair: Repair) {
        self.changes.put(Record::Repair(other), &repair);
        self.latest.insert(other, repair);
    }

    pub(crate) fn restore(&mut self, other: GroupId, bytes: &[u8]) -> Result<(), CodecError> {
        self.latest.insert(other, Repair::decode(bytes)?);
        Ok(())
    }

    pub(crate) fn flush(&mut self, records: &mut Records) {
        records.append(&mut self.changes);
    }
}
