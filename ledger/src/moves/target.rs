//! The target of a move: stages chunks under frozen markers, verifies the handover, and starts serving.

use super::{Chunk, Handoff, Move, MoveMessage, Report, Role};
use crate::execute::{Executor, LedgerView};
use crate::two_phase::PlantedFault;
use crate::value::{Entry, Value, Version};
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

impl Executor<'_> {
    pub(super) fn expect(&mut self, plan: Move) {
        let state = &mut *self.state;
        if state.moves.is_busy(&plan.slots) || state.slots.slots_of(state.me).overlaps(&plan.slots) {
            return state.report(plan.id, Report::Discarded);
        }
        state.report(plan.id, Report::Ready);
        state.moves.put(plan, Role::Staging, &mut state.records);
    }

    fn staging(&self, from: GroupId, id: u32) -> Option<Move> {
        let transfer =
            self.state.moves.get(id).filter(|it| it.role == Role::Staging && it.plan.source == from);
        transfer.map(|transfer| transfer.plan.clone())
    }

    pub(super) fn on_chunk(&mut self, from: GroupId, id: u32, Chunk { entries, mut ended }: Chunk) {
        let Some(plan) = self.staging(from, id) else { return };
        let has_room = self.state.moves.inherited().len() + ended.len() <= MAX_INHERITED;
        if !has_room || !entries.iter().all(|change| is_valid(&plan, change, self.has_leases())) {
            return self.start_deleting(plan);
        }
        entries.into_iter().for_each(|(key, entry)| self.overlay.install(&key, entry));
        ended.retain(|expiry| expiry.keep_until_ms >= self.now_ms);
        if !ended.is_empty() {
            let page = self.position();
            self.state.moves.inherit(page, ended, &mut self.state.records);
        }
        self.state.send_move(from, MoveMessage::Received(id));
        if self.state.planted.is(PlantedFault::ActivationBeforeRoot) {
            self.activate(&plan);
        }
    }

    /// The source sends the handover only after every chunk is acknowledged, so the state before this block has them all.
    pub(super) fn on_handover(
        &mut self,
        view: &dyn LedgerView,
        (from, id): (GroupId, u32),
        digest: Hash,
        horizon_ms: u64,
    ) {
        let Some(plan) = self.staging(from, id) else { return };
        if view.digest(&plan.slots) == digest {
            self.state.moves.put(plan, Role::Verified { horizon_ms }, &mut self.state.records);
        } else {
            self.start_deleting(plan);
        }
    }

    /// Serves the verified slots whose horizon has passed. Before that, a transaction that the source executed but did
    /// not name could still be valid by this group's clock.
    pub(super) fn activate_due(&mut self) {
        let is_due = |role: &Role| matches!(role, Role::Verified { horizon_ms } if *horizon_ms < self.now_ms);
        let due = self.state.moves.transfers().filter(|transfer| is_due(&transfer.role));
        for plan in due.map(|transfer| transfer.plan.clone()).collect::<Vec<_>>() {
            if self.state.channels.has_room_for_message(plan.source) {
                self.activate(&plan);
            }
        }
    }

    fn activate(&mut self, plan: &Move) {
        self.state.moves.remove(plan.id, &mut self.state.records);
        self.state.hand_off(Handoff { plan: plan.clone(), height: self.height, frozen_at: None });
        self.state.send_move(plan.source, MoveMessage::Accepted(plan.id));
    }
}
