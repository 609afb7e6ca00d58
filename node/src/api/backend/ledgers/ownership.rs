//! Which shard serves a read while slots move.
//!
//! A node's replicas learn of a move at different times, and a shard's store also holds slots that are arriving or
//! leaving. Every read therefore checks that its shard held the slot at its height, and is retried if not.

use super::Ledgers;
use crate::remote::slot_moving;
use std::sync::Arc;
use witan_ledger::SlotSet;
use witan_ledger::moves::{Handoff, Tenure};
use witan_rpc::RpcError;
use witan_rpc::parameter::At;
use witan_rpc::view::ReadPoint;
use witan_types::GroupId;

impl Ledgers {
    /// `None` if the group has never stored any slots but those of genesis. Call it after choosing the height to read.
    pub(crate) fn tenure(&self, group: GroupId) -> Option<Arc<Tenure>> {
        self.shared.view(group)?.proofs.tenure()
    }

    /// The shard from which to read a slot. A hosted target takes over before the root group hears of it, so that clients
    /// read their own writes.
    pub(crate) fn server_of(&self, slot: u16) -> GroupId {
        let directory = self.directory();
        let moving =
            directory.active_moves().map(|record| &record.plan).find(|plan| plan.slots.contains(slot));
        let arrived =
            moving.filter(|plan| self.tenure(plan.target).is_some_and(|it| it.handoff(plan.id).is_some()));
        arrived.map_or_else(|| directory.slots().owner_of_slot(slot), |plan| plan.target)
    }

    pub(crate) fn holds(&self, point: ReadPoint, slot: u16) -> bool {
        let at_genesis = || self.directory().first_slots().owner_of_slot(slot) == point.group;
        self.tenure(point.group).map_or_else(at_genesis, |tenure| tenure.holds(slot, point.height))
    }

    /// Fails unless the state at `point`, to which `at` resolved, has the slot.
    pub(crate) fn require_held(&self, point: ReadPoint, slot: u16, at: At) -> Result<(), RpcError> {
        if self.holds(point, slot) {
            Ok(())
        } else {
            Err(self.not_held(point, &SlotSet::from_iter([slot]), at))
        }
    }

    /// The error for slots that the state at `point` lacks. A height from before they arrived counts as pruned.
    pub(crate) fn not_held(&self, point: ReadPoint, slots: &SlotSet, at: At) -> RpcError {
        let is_later_gain = |it: &&Handoff| {
            it.height > point.height && it.plan.target == point.group && it.plan.slots.overlaps(slots)
        };
        let tenure = self.tenure(point.group).filter(|_| matches!(at, At::Height(_)));
        let arrived =
            tenure.and_then(|tenure| tenure.handoffs().filter(is_later_gain).map(|it| it.height).max());
        arrived.map_or_else(slot_moving, |oldest_height| RpcError::Pruned { oldest_height })
    }
}
