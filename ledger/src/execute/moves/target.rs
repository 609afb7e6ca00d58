//! The target of a move: stages chunks under frozen markers, verifies the handover, and starts serving.

use super::Mover;
use crate::model::faults::PlantedFault;
use crate::model::messages::moves::{Chunk, Move, MoveMessage, Report};
use crate::model::rules::Rule;
use crate::model::value::{Entry, Value, Version};
use crate::tables::moves::Role;
use crate::tables::tenure::Handoff;
use witan_types::transaction::MAX_VALUE_BYTES;
use witan_types::{GroupId, Hash, Key};

/// The maximum number of inherited IDs. A source that would exceed it has its move discarded.
const MAX_INHERITED: usize = 1 << 22;

/// Whether transactions at the source can have produced this entry, and this shard's protocol version can hold it.
fn is_valid(plan: &Move, (key, entry): &(Key, Option<Entry>), has_leases: bool) -> bool {
    let is_valid_entry = |entry: &Entry| {
        entry.version < Version::new(plan.id, 0, 0)
            && match entry.value {
                Value::List(_) => entry.value.size() <= MAX_VALUE_BYTES,
                Value::Bytes(_) | Value::Counter(_) | Value::Balance(_) => true,
                Value::Expiring { .. } => has_leases,
                Value::Record(_) => false,
            }
    };
    (1..=witan_types::transaction::MAX_KEY_BYTES).contains(&key.0.len())
        && plan.slots.holds(key)
        && entry.as_ref().is_none_or(is_valid_entry)
}

impl Mover<'_, '_> {
    pub(super) fn expect(&mut self, plan: Move) {
        if self.moves.is_busy(&plan.slots) || self.ownership.owns_any(&plan.slots) {
            return self.report(plan.id, Report::Discarded);
        }
        self.report(plan.id, Report::Ready);
        self.moves.put(plan, Role::Staging);
    }

    fn staging(&self, from: GroupId, id: u32) -> Option<Move> {
        let transfer = self.moves.get(id).filter(|it| it.role == Role::Staging && it.plan.source == from);
        transfer.map(|transfer| transfer.plan.clone())
    }

    pub(super) fn on_chunk(&mut self, from: GroupId, id: u32, Chunk { entries, mut ended }: Chunk) {
        let Some(plan) = self.staging(from, id) else { return };
        let has_room = self.moves.inherited().len() + ended.len() <= MAX_INHERITED;
        if !has_room || !entries.iter().all(|change| is_valid(&plan, change, self.epochs.has(Rule::Leases))) {
            return self.start_deleting(plan);
        }
        entries.into_iter().for_each(|(key, entry)| self.block.overlay.install(&key, entry));
        ended.retain(|expiry| expiry.keep_until_ms >= self.block.now_ms);
        if !ended.is_empty() {
            let page = self.block.position();
            self.moves.inherit(page, ended);
        }
        self.send(from, MoveMessage::Received(id));
        if self.group.planted.is(PlantedFault::ActivationBeforeRoot) {
            self.activate(&plan);
        }
    }

    /// The source sends the handover only after every chunk is acknowledged, so the state before this block has them all.
    pub(super) fn on_handover(&mut self, (from, id): (GroupId, u32), digest: Hash, horizon_ms: u64) {
        let Some(plan) = self.staging(from, id) else { return };
        if self.view.digest(&plan.slots) == digest {
            self.moves.put(plan, Role::Verified { horizon_ms });
        } else {
            self.start_deleting(plan);
        }
    }

    /// Serves the verified slots whose horizon has passed. Before that, a transaction that the source executed but did
    /// not name could still be valid by this group's clock.
    pub(super) fn activate_due(&mut self) {
        let is_due =
            |role: &Role| matches!(role, Role::Verified { horizon_ms } if *horizon_ms < self.block.now_ms);
        let due = self.moves.transfers().filter(|transfer| is_due(&transfer.role));
        for plan in due.map(|transfer| transfer.plan.clone()).collect::<Vec<_>>() {
            if self.channels.has_room_for_message(plan.source) {
                self.activate(&plan);
            }
        }
    }

    fn activate(&mut self, plan: &Move) {
        self.moves.remove(plan.id);
        self.ownership.hand_off(Handoff { plan: plan.clone(), height: self.block.height, frozen_at: None });
        self.send(plan.source, MoveMessage::Accepted(plan.id));
    }
}
