//! Slot moves between shards that keep serving.
//!
//! The root group records each move and announces its result (`root`). The source copies the slots while it serves them,
//! then drains and freezes them (`source`). The target stages the entries, and serves them once their digest matches
//! (`target`). Whoever ends up without the slots deletes its copy (`cleanup`). The protocol is in docs/protocol.md,
//! "Slot moves".

mod cleanup;
mod root;
mod source;
mod target;

pub(super) use root::RootMoves;
pub(super) use source::abandon_unfrozen;

use super::group::Group;
use super::pending::PendingBlock;
use super::view::LedgerView;
use crate::model::messages::Message;
use crate::model::messages::moves::{MoveMessage, Report};
use crate::tables::channels::Channels;
use crate::tables::coordinator::CoordinatorTable;
use crate::tables::epochs::Epochs;
use crate::tables::locks::LockTable;
use crate::tables::moves::Moves;
use crate::tables::moves::sender::Timeouts;
use crate::tables::ownership::Ownership;
use crate::tables::participant::ParticipantTable;
use witan_types::GroupId;

/// A shard's side of its moves.
pub(super) struct Mover<'a, 'v> {
    pub(super) block: &'a mut PendingBlock<'v>,
    pub(super) moves: &'a mut Moves,
    pub(super) ownership: &'a mut Ownership,
    pub(super) channels: &'a mut Channels,
    pub(super) view: &'a dyn LedgerView,
    pub(super) group: &'a Group,
    pub(super) epochs: &'a Epochs,
    pub(super) locks: &'a LockTable,
    pub(super) coordinator: &'a CoordinatorTable,
    pub(super) participant: &'a ParticipantTable,
    pub(super) timeouts: Timeouts,
}

impl Mover<'_, '_> {
    /// Handles a message about a move. One from a group that has no say in it is ignored.
    pub(super) fn on_message(&mut self, from: GroupId, message: MoveMessage) {
        let is_from_root = from == GroupId::ROOT;
        match message {
            MoveMessage::Expect(plan) if is_from_root => self.expect(plan),
            MoveMessage::Start(plan) if is_from_root => self.start_sending(plan),
            MoveMessage::Moved(plan) if is_from_root => self.ownership.learn(&plan),
            MoveMessage::Cancel(id) if is_from_root => self.on_cancel(id),
            MoveMessage::Thaw(id) if is_from_root => self.stop_sending(id),
            MoveMessage::Chunk(id, chunk) => self.on_chunk(from, id, chunk),
            MoveMessage::Received(id) => self.on_received(from, id),
            MoveMessage::Handover { id, digest, horizon_ms } => {
                self.on_handover((from, id), digest, horizon_ms)
            }
            MoveMessage::Accepted(id) => self.on_accepted(from, id),
            _ => {}
        }
    }

    /// Ends a block's work on moves: sends its changes, takes the steps that are due, and updates the markers.
    pub(super) fn advance(&mut self) {
        self.activate_due();
        self.advance_senders();
        self.moves.end_block(self.ownership, self.group.planted);
    }

    fn send(&mut self, to: GroupId, message: MoveMessage) {
        self.channels.send(to, &Message::Move(message));
    }

    fn report(&mut self, id: u32, report: Report) {
        self.send(GroupId::ROOT, MoveMessage::Report(id, report));
    }
}
