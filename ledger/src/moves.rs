//! Slot moves between shards that keep serving.
//!
//! The root group records each move and announces its result (`registry`). The source copies the slots while it serves
//! them, then drains and freezes them (`source`). The target stages the entries, and serves them once their digest
//! matches (`target`). Whoever ends up without the slots deletes its copy (`cleanup`). `planner` chooses moves outside
//! consensus. The protocol is in docs/protocol.md, "Slot moves".

mod backlog;
mod cleanup;
mod markers;
mod message;
pub mod planner;
mod registry;
mod source;
mod table;
mod target;
mod tenure;
#[cfg(test)]
mod tests;

pub use markers::{Markers, Owners};
pub use message::{Chunk, Move, MoveMessage, Report};
pub use registry::{MAX_ACTIVE_MOVES, MoveRecord, MoveStage};
pub use source::{Phase, Sender};
pub(crate) use table::Moves;
pub use table::{Role, Transfer};
pub use tenure::{Handoff, Tenure};

use crate::execute::{Executor, LedgerView};
use crate::group_state::GroupState;
use crate::records::Record;
use crate::two_phase::Message;
use std::sync::Arc;
use witan_types::{GroupId, Wire as _};

impl Executor<'_> {
    /// Handles a message about a move. One from a group that has no say in it is ignored.
    pub(crate) fn on_move(&mut self, view: &dyn LedgerView, from: GroupId, message: MoveMessage) {
        let is_from_root = from == GroupId::ROOT;
        match message {
            MoveMessage::Report(id, report) if self.state.me == GroupId::ROOT => {
                self.state.on_report(from, id, report)
            }
            MoveMessage::Expect(plan) if is_from_root => self.expect(plan),
            MoveMessage::Start(plan) if is_from_root => self.start_sending(view, plan),
            MoveMessage::Moved(plan) if is_from_root => self.state.on_moved(&plan),
            MoveMessage::Cancel(id) if is_from_root => self.on_cancel(id),
            MoveMessage::Thaw(id) if is_from_root => self.stop_sending(id),
            MoveMessage::Chunk(id, chunk) => self.on_chunk(from, id, chunk),
            MoveMessage::Received(id) => self.on_received(from, id),
            MoveMessage::Handover { id, digest, horizon_ms } => {
                self.on_handover(view, (from, id), digest, horizon_ms)
            }
            MoveMessage::Accepted(id) => self.on_accepted(from, id),
            _ => {}
        }
    }

    /// Ends a block's work on moves: sends its changes, takes the steps that are due, and updates the markers.
    pub(crate) fn advance_moves(&mut self, view: &dyn LedgerView) {
        self.activate_due();
        self.advance_senders(view);
        let GroupState { me, slots, moves, records, planted, .. } = &mut *self.state;
        moves.end_block((*me, slots), *planted, records);
    }
}

impl GroupState {
    fn send_move(&mut self, to: GroupId, message: MoveMessage) {
        self.channels.send(to, Message::Move(message).encode(), false);
    }

    fn report(&mut self, id: u32, report: Report) {
        self.send_move(GroupId::ROOT, MoveMessage::Report(id, report));
    }

    /// Learns of a move between other shards. A shard gains and loses its own slots only by a handover.
    fn on_moved(&mut self, plan: &Move) {
        if plan.target != self.me && !self.slots.slots_of(self.me).overlaps(&plan.slots) {
            self.assign(plan);
        }
    }

    /// Gains or loses a move's slots.
    fn hand_off(&mut self, handoff: Handoff) {
        self.records.put(Record::Handoff(handoff.plan.id), &handoff);
        self.assign(&handoff.plan);
        Arc::make_mut(&mut self.tenure).insert(handoff);
    }

    fn assign(&mut self, plan: &Move) {
        self.slots.assign(&plan.slots, plan.target, plan.id);
        self.records.put(Record::Owners, &Owners::of(&self.slots));
    }
}
