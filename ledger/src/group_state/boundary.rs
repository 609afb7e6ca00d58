//! Epoch boundaries in a group's execution: the first block of an epoch, the last one, and the messages about them.

use super::GroupState;
use crate::configuration::{ImposedEpoch, OwnEpoch, OwnGeneration, Terms};
use crate::records::Record;
use crate::two_phase::{Message, PlantedFault};
use crate::value::{Entry, Value};
use borsh::{BorshDeserialize, BorshSerialize};
use std::sync::Arc;
use witan_types::action::ACTIONS_PROTOCOL;
use witan_types::{BlockId, Change, Envelope, Epoch, GroupId, Header, Height, Wire};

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

impl GroupState {
    /// Starts the epoch that follows the block `base`: the imposed one if there is one, else the one that `base` named.
    /// The first block tells every other group, which from then on ignores the keys of earlier epochs.
    pub(crate) fn enter_epoch(&mut self, base: &Header, imposed: Option<ImposedEpoch>) {
        let Some(terms) = imposed.as_ref().map(ImposedEpoch::terms).or(self.epoch.next.take()) else {
            return;
        };
        if let Some(imposed) = imposed {
            self.apply_recovery(imposed);
        }
        let (epoch, last) = (terms.epoch(), (base.height, base.id()));
        self.epoch = OwnEpoch { terms, base: base.clone(), next: None };
        self.records.put(Record::OwnEpoch, &self.epoch);
        self.on_opened(self.me, epoch, last);
        let message = Message::Opened { base: last }.encode();
        let groups = self.configuration.others().iter().chain([&GroupId::ROOT]);
        for group in groups.filter(|group| **group != self.me) {
            self.channels.send(*group, message.clone(), false);
        }
    }

    fn apply_recovery(&mut self, imposed: ImposedEpoch) {
        if imposed.generation > self.generation {
            self.generation = imposed.generation;
            self.records.put(Record::Generation, &OwnGeneration(self.generation));
            self.abandon_unfrozen_moves();
        }
        if self.me == GroupId::ROOT {
            let version = self.configuration.next_version().unwrap_or(u64::MAX);
            let change = Change { version, ..imposed.signed().change() };
            self.enact(&change, imposed.record.certificate.approvals, imposed.record.proof);
        }
    }

    /// Handles the first block of a group's epoch.
    pub(crate) fn on_opened(&mut self, group: GroupId, epoch: Epoch, base: (Height, BlockId)) {
        if self.me == GroupId::ROOT {
            let is_news =
                self.directory.record(group).is_some_and(|it| !it.is_open && it.terms.epoch() == epoch);
            Arc::make_mut(&mut self.directory).open_epoch(group, epoch, base, &mut self.records);
            // A shard ignores a budget that arrives before its own upgrade.
            if is_news && self.configuration.others().contains(&group) {
                self.send_budget(group);
            }
        }
    }

    /// In the root group: tells a shard the open budget, if one is set.
    pub(crate) fn send_budget(&mut self, group: GroupId) {
        if let Some(action) = self.access.budget_action() {
            self.channels.send(group, Message::Access(action).encode(), false);
        }
    }

    /// Raises the fence of an envelope's source. Call it when a message of the envelope is consumed: channels are
    /// ordered, so every message of earlier epochs has then been consumed too.
    pub(crate) fn raise_fence(&mut self, envelope: &Envelope) {
        let epoch = envelope.seal.outcome.epoch;
        if epoch > Epoch(1) && self.fences.insert(envelope.source(), epoch) != Some(epoch) {
            self.records.put(Record::Fence(envelope.source()), &Fence(epoch));
        }
    }

    pub(super) fn restore_fence(&mut self, group: GroupId, Fence(epoch): Fence) {
        self.fences.insert(group, epoch);
        if epoch == RETIRED {
            self.channels.restore_closed(group);
        }
    }

    /// Sets a group's fence, unless the state has one.
    pub(crate) fn default_fence(&mut self, group: GroupId, epoch: Epoch) {
        self.fences.entry(group).or_insert(epoch);
    }

    /// Stops hearing and addressing a shard that retires.
    pub(crate) fn close_channels(&mut self, group: GroupId) {
        self.fences.insert(group, RETIRED);
        self.records.put(Record::Fence(group), &Fence(RETIRED));
        self.channels.abandon(group, &mut self.records);
    }

    /// Whether an envelope is signed by the keys of an epoch that this group has seen replaced.
    pub(crate) fn is_retired(&self, envelope: &Envelope) -> bool {
        let is_below = |fence: &Epoch| envelope.seal.outcome.epoch < *fence;
        self.fences.get(&envelope.source()).is_some_and(is_below)
            && !self.planted.is(PlantedFault::NoEpochFence)
    }

    /// Ends the epoch with the current block.
    pub(crate) fn close_epoch(&mut self, next: Terms) {
        if self.epoch.close(next) {
            self.records.put(Record::OwnEpoch, &self.epoch);
        }
    }

    /// In the root group: starts the next epoch of every group that differs from the roster and has no change in flight,
    /// and invites spares to the shards that still lack members.
    pub(super) fn start_due_epochs(&mut self, header: &Header) {
        if self.me != GroupId::ROOT || self.directory.roster().protocol < ACTIONS_PROTOCOL {
            return;
        }
        for terms in self.directory.due_epochs(self.planted.is(PlantedFault::TwoChangesInFlight)) {
            let (group, directory) = (terms.record.group, Arc::make_mut(&mut self.directory));
            directory.start_epoch(terms.clone(), &mut self.records);
            if group == GroupId::ROOT {
                directory.close_epochs(group, terms.epoch(), (header.height, header.id()), &mut self.records);
                self.close_epoch(terms);
            } else {
                self.channels.send(group, Message::Close(Box::new(terms)).encode(), false);
            }
        }
        for record in self.directory.due_invitations(header.time_ms) {
            Arc::make_mut(&mut self.directory).put_view(record, &mut self.records);
        }
    }
}
