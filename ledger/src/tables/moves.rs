//! A shard's state for moves: its side of each unfinished one, the resulting markers, and the IDs that it has inherited.

pub(crate) mod backlog;
pub(crate) mod markers;
pub(crate) mod sender;

use super::ended::{EndedIds, EndedRecord};
use super::ownership::Ownership;
use super::reading::read;
use crate::model::faults::{Planted, PlantedFault};
use crate::model::messages::moves::Move;
use crate::model::messages::two_phase::Expiry;
use crate::model::records::{Record, Records};
use crate::model::slots::SLOTS;
use crate::model::slots::SlotSet;
use crate::model::transaction::keys;
use crate::store::Store;
use crate::tree::{SlotMarker, SlotState};
use backlog::{Backlog, Item};
use borsh::{BorshDeserialize, BorshSerialize};
use markers::Markers;
use sender::{Sender, Timeouts};
use std::collections::BTreeMap;
use std::fmt::Debug;
use witan_types::transaction::MAX_KEY_BYTES;
use witan_types::{CodecError, GroupId, Key, Transaction, Wire};

/// A shard's side of an unfinished move.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Transfer {
    /// The move.
    pub plan: Move,
    /// What the shard does in it.
    pub role: Role,
}

/// What a shard does in a move.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum Role {
    /// It is the source.
    Sending(Sender),
    /// It is the target, and takes chunks.
    Staging,
    /// It is the target, the digest matches, and it waits for its block time to pass the source's horizon.
    Verified {
        /// Unix milliseconds.
        horizon_ms: u64,
    },
    /// It deletes its copy of the slots.
    Deleting {
        /// The next key to scan.
        cursor: Key,
    },
}

impl Transfer {
    /// Reads a shard's side of a move from its store.
    pub fn read(store: &dyn Store, id: u32) -> Option<Transfer> {
        read(store, Record::Transfer(id))
    }
}

impl Wire for Transfer {
    const MAX_BYTES: usize = Move::BYTES + MAX_KEY_BYTES + 128;
}

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Moves {
    transfers: BTreeMap<u32, Transfer>,
    /// One for each transfer in which this shard sends.
    backlogs: BTreeMap<u32, Backlog>,
    inherited: EndedIds,
    markers: Option<Markers>,
    /// Whether the current block has changed a transfer.
    has_changed: bool,
    changes: Records,
}

impl Moves {
    pub(crate) fn restore(&mut self, record: Record, bytes: &[u8]) -> Result<(), CodecError> {
        match record {
            Record::Markers => self.markers = Some(Markers::decode(bytes)?),
            Record::Transfer(_) => self.insert(Transfer::decode(bytes)?),
            Record::Backlog(id, page) => self.backlogs.entry(id).or_default().restore(page, bytes)?,
            Record::Inherited(page) => self.inherited.keep(page, EndedRecord::decode(bytes)?),
            _ => {}
        }
        Ok(())
    }

    pub(crate) fn transfers(&self) -> impl Iterator<Item = &Transfer> {
        self.transfers.values()
    }

    pub(crate) fn get(&self, id: u32) -> Option<&Transfer> {
        self.transfers.get(&id)
    }

    /// The moves in which this shard sends.
    pub(crate) fn senders(&self) -> impl Iterator<Item = (&Move, &Sender)> {
        self.transfers().filter_map(|transfer| match &transfer.role {
            Role::Sending(sender) => Some((&transfer.plan, sender)),
            _ => None,
        })
    }

    pub(crate) fn backlog_len(&self, id: u32) -> usize {
        self.backlogs.get(&id).map_or(0, Backlog::len)
    }

    /// The backlog of a move in which this shard sends. It records its own changes.
    pub(crate) fn backlog_mut(&mut self, id: u32) -> &mut Backlog {
        self.backlogs.entry(id).or_default()
    }

    #[cfg(test)]
    pub(crate) fn backlogs(&self) -> &BTreeMap<u32, Backlog> {
        &self.backlogs
    }

    /// The moves in which this shard sends and has not frozen the slots.
    pub(crate) fn unfrozen(&self) -> impl Iterator<Item = (&Move, &Sender)> {
        self.senders().filter(|(_, sender)| sender.frozen_at().is_none())
    }

    /// Queues the ID of an ended transaction for each move of its slots. One that ends after the freeze had no effect
    /// on them, and is still remembered by the owner of its first key.
    pub(crate) fn note_ended(&mut self, transaction: &Transaction, expiry: Expiry) {
        let touched = self.unfrozen().filter(|(plan, _)| keys(transaction).any(|key| plan.slots.holds(&key)));
        for id in touched.map(|(plan, _)| plan.id).collect::<Vec<u32>>() {
            self.backlog_mut(id).push(Item::Ended(expiry));
        }
    }

    /// Whether any of these slots is in a transfer.
    pub(crate) fn is_busy(&self, slots: &SlotSet) -> bool {
        self.transfers().any(|transfer| transfer.plan.slots.overlaps(slots))
    }

    fn insert(&mut self, transfer: Transfer) {
        if matches!(transfer.role, Role::Sending(_)) {
            self.backlogs.entry(transfer.plan.id).or_default();
        }
        self.transfers.insert(transfer.plan.id, transfer);
    }

    pub(crate) fn put(&mut self, plan: Move, role: Role) {
        let transfer = Transfer { plan, role };
        if self.get(transfer.plan.id) != Some(&transfer) {
            self.changes.put(Record::Transfer(transfer.plan.id), &transfer);
            self.insert(transfer);
            self.has_changed = true;
        }
    }

    pub(crate) fn remove(&mut self, id: u32) {
        self.transfers.remove(&id);
        self.changes.delete(Record::Transfer(id));
        self.backlogs.remove(&id).into_iter().for_each(|backlog| backlog.delete(id, &mut self.changes));
        self.has_changed = true;
    }

    /// Whether a move keeps a transaction from locking or using one of its slots. `since_ms` is the time at which a
    /// cross-shard transaction began, if it has.
    pub(crate) fn pauses(&self, transaction: &Transaction, since_ms: Option<u64>) -> bool {
        self.pausing(since_ms).any(|plan| keys(transaction).any(|key| plan.slots.holds(&key)))
    }

    pub(crate) fn pausing(&self, since_ms: Option<u64>) -> impl Iterator<Item = &Move> {
        let pausing = self.senders().filter(move |(plan, it)| it.pauses(since_ms, self.backlog_len(plan.id)));
        pausing.map(|(plan, _)| plan)
    }

    /// The block time from which a move needs a block; Unix milliseconds.
    pub(crate) fn next_due_ms(&self, timeouts: Timeouts) -> Option<u64> {
        let due = |transfer: &Transfer| match &transfer.role {
            Role::Sending(sender) => sender.next_due_ms(self.backlog_len(transfer.plan.id), timeouts),
            Role::Staging => None,
            Role::Verified { horizon_ms } => Some(horizon_ms.saturating_add(1)),
            Role::Deleting { .. } => Some(0),
        };
        self.transfers().filter_map(due).min()
    }

    pub(crate) fn has_inherited(&self, expiry: &Expiry) -> bool {
        self.inherited.contains(expiry)
    }

    pub(crate) fn inherited(&self) -> &EndedIds {
        &self.inherited
    }

    /// Keeps IDs in the record with an unused page number.
    pub(crate) fn inherit(&mut self, page: u64, ended: Vec<Expiry>) {
        let ended = EndedRecord(ended);
        self.changes.put(Record::Inherited(page), &ended);
        self.inherited.keep(page, ended);
    }

    /// Forgets the inherited IDs that have expired.
    pub(crate) fn forget(&mut self, now_ms: u64) {
        self.inherited
            .forget(now_ms)
            .into_iter()
            .for_each(|page| self.changes.delete(Record::Inherited(page)));
    }

    pub(crate) fn markers(&self) -> Option<&Markers> {
        self.markers.as_ref()
    }

    /// Writes the changed pages of the backlogs, and the markers if they have changed.
    pub(crate) fn end_block(&mut self, ownership: &Ownership, planted: Planted) {
        self.backlogs.iter_mut().for_each(|(id, backlog)| backlog.flush(*id, &mut self.changes));
        if !std::mem::take(&mut self.has_changed) {
            return;
        }
        let marker = |(slot, (owner, incarnation)): (u16, (GroupId, u32))| {
            let transfer = self.transfers().find(|transfer| transfer.plan.slots.contains(slot));
            let state = match transfer.map(|transfer| &transfer.role) {
                None if owner != ownership.group() => return None,
                None => SlotState::Serving,
                Some(Role::Sending(sender)) if sender.frozen_at().is_none() => SlotState::Serving,
                Some(Role::Deleting { .. }) if planted.is(PlantedFault::OldOwnerProvesAbsence) => {
                    SlotState::Serving
                }
                Some(_) => SlotState::Frozen,
            };
            Some(SlotMarker { incarnation, state })
        };
        let markers = Markers::of((0..SLOTS).zip(ownership.map().iter()).map(marker));
        if self.markers.as_ref() != Some(&markers) {
            self.changes.put(Record::Markers, &markers);
            self.markers = Some(markers);
        }
    }

    pub(crate) fn flush(&mut self, records: &mut Records) {
        records.append(&mut self.changes);
    }
}
