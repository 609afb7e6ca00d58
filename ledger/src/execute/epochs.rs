//! Epoch boundaries: the first block of an epoch, the last one, and the messages about them.

use super::group::Group;
use crate::model::configuration::Terms;
use crate::model::faults::PlantedFault;
use crate::model::messages::Message;
use crate::model::rules::Rule;
use crate::tables::access::Access;
use crate::tables::channels::Channels;
use crate::tables::directory::registry::Registry;
use crate::tables::epochs::Epochs;
use std::collections::BTreeSet;
use witan_types::{BlockId, Epoch, GroupId, Header, Height};

pub(super) struct Boundary<'a> {
    pub(super) epochs: &'a mut Epochs,
    pub(super) registry: &'a mut Registry,
    pub(super) channels: &'a mut Channels,
    pub(super) group: &'a Group,
    pub(super) shards: &'a [GroupId],
    pub(super) access: &'a Access,
}

impl Boundary<'_> {
    /// Starts the epoch that follows the block `base`. Its first block tells every other group, which from then on
    /// ignores the keys of earlier epochs.
    pub(super) fn open(&mut self, terms: Terms, base: &Header) {
        let (epoch, last) = (terms.epoch(), (base.height, base.id()));
        self.epochs.open(terms, base);
        self.on_opened(self.group.id, epoch, last);
        let mut others: BTreeSet<GroupId> = self.shards.iter().copied().chain([GroupId::ROOT]).collect();
        if self.epochs.has(Rule::Repairs) {
            // A new or leaving shard may be unlisted, and would take a missing message for a broken channel.
            others.extend(self.channels.destinations());
        }
        others.remove(&self.group.id);
        self.channels.broadcast(&others, &Message::Opened { base: last });
    }

    /// Handles the first block of a group's epoch.
    pub(super) fn on_opened(&mut self, group: GroupId, epoch: Epoch, base: (Height, BlockId)) {
        if !self.group.is_root() {
            return;
        }
        let is_new = self
            .registry
            .directory()
            .record(group)
            .is_some_and(|it| !it.is_open && it.terms.epoch() == epoch);
        self.registry.open_epoch(group, epoch, base);
        // A shard ignores a budget that arrives before its own upgrade.
        if let Some(action) = self.access.budget_action().filter(|_| is_new && self.shards.contains(&group)) {
            self.channels.send(group, &Message::Access(action));
        }
    }

    /// Ends the epoch with the current block.
    pub(super) fn close(&mut self, next: Terms) {
        self.epochs.close(next);
    }

    /// In the root group: starts the next epoch of every group that differs from the roster and has no change in flight,
    /// and invites spares to the shards that still lack members.
    pub(super) fn start_due_epochs(&mut self, header: &Header) {
        if !self.group.is_root() || !Rule::Epochs.applies_in(self.registry.directory().roster().protocol) {
            return;
        }
        for terms in
            self.registry.directory().due_epochs(self.group.planted.is(PlantedFault::TwoChangesInFlight))
        {
            let group = terms.record.group;
            self.registry.start_epoch(terms.clone());
            if group == GroupId::ROOT {
                self.registry.close_epochs(group, terms.epoch(), (header.height, header.id()));
                self.close(terms);
            } else {
                self.channels.send(group, &Message::Close(Box::new(terms)));
            }
        }
        for record in self.registry.directory().due_invitations(header.time_ms) {
            self.registry.put_view(record);
        }
    }
}
