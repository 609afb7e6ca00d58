//! The root group's side of moves: starts and cancels them, tracks their stages, and announces new owners.

use crate::model::messages::Message;
use crate::model::messages::moves::{Move, MoveMessage, Report};
use crate::tables::channels::Channels;
use crate::tables::directory::moves::{MoveRecord, MoveStage};
use crate::tables::directory::registry::Registry;
use crate::tables::directory::shards::ShardStage;
use witan_types::{GroupId, SlotAssignment};

pub(crate) struct RootMoves<'a> {
    pub(crate) registry: &'a mut Registry,
    pub(crate) channels: &'a mut Channels,
    /// The shards to which it announces new owners.
    pub(crate) shards: &'a [GroupId],
}

impl RootMoves<'_> {
    pub(crate) fn start(&mut self, ranges: &[SlotAssignment]) {
        for plan in self.registry.directory().plan_moves(ranges).unwrap_or_default() {
            self.registry.set_shard_stage(plan.target, ShardStage::Active);
            self.send(plan.target, MoveMessage::Expect(plan.clone()));
            self.registry.set_move_stage(plan, MoveStage::Planned);
        }
    }

    pub(crate) fn cancel(&mut self, id: u32) {
        let Some(plan) = self.registry.directory().find_move(id).map(|record| record.plan.clone()) else {
            return;
        };
        [plan.source, plan.target].into_iter().for_each(|group| self.send(group, MoveMessage::Cancel(id)));
        self.registry.set_move_stage(plan, MoveStage::Cancelling);
    }

    /// Cancels the unfinished moves that `selects` accepts.
    pub(crate) fn cancel_where(&mut self, selects: impl Fn(&Move) -> bool) {
        let own = self.registry.directory().active_moves().filter(|it| selects(&it.plan));
        let unfinished = own.filter(|it| matches!(it.stage, MoveStage::Planned | MoveStage::Copying));
        for id in unfinished.map(|it| it.plan.id).collect::<Vec<u32>>() {
            self.cancel(id);
        }
    }

    pub(crate) fn on_report(&mut self, from: GroupId, id: u32, report: Report) {
        let Some(MoveRecord { plan, stage, .. }) = self.registry.directory().find_move(id).cloned() else {
            return;
        };
        let reporter =
            if matches!(report, Report::Ready | Report::Discarded) { plan.target } else { plan.source };
        match (report, stage) {
            _ if from != reporter => {}
            (Report::Ready, MoveStage::Planned) => {
                self.send(plan.source, MoveMessage::Start(plan.clone()));
                self.registry.set_move_stage(plan, MoveStage::Copying);
            }
            (Report::HandedOver, MoveStage::Copying | MoveStage::Cancelling) => {
                self.channels.broadcast(self.shards, &Message::Move(MoveMessage::Moved(plan.clone())));
                self.registry.hand_over(plan);
            }
            (Report::Cleaned, MoveStage::Cleaning) => self.registry.set_move_stage(plan, MoveStage::Done),
            (Report::Abandoned, MoveStage::Copying) => self.cancel(id),
            (Report::Discarded, MoveStage::Planned | MoveStage::Copying | MoveStage::Cancelling) => {
                self.send(plan.source, MoveMessage::Thaw(id));
                self.registry.set_move_stage(plan, MoveStage::Cancelled);
            }
            _ => {}
        }
    }

    fn send(&mut self, to: GroupId, message: MoveMessage) {
        self.channels.send(to, &Message::Move(message));
    }
}
