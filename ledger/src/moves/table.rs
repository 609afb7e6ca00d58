//! A shard's state for moves: its side of each unfinished one, the resulting markers, and the IDs that it has inherited.

use super::backlog::Backlog;
use super::{Markers, Move, Sender};
use crate::execute::keys;
use crate::records::{Record, Records};
use crate::slots::{SLOTS, SlotMap, SlotSet};
use crate::store::Store;
use crate::tree::{SlotMarker, SlotState};
use crate::two_phase::{EndedIds, EndedRecord, Expiry, Planted, PlantedFault};
use crate::value::Value;
use borsh::{BorshDeserialize, BorshSerialize};
use std::collections::BTreeMap;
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
        let Value::Record(bytes) = store.entry(&Record::Transfer(id).key())?.value else { return None };
        Transfer::decode(&bytes).ok()
    }
}

impl Wire for Transfer {
    const MAX_BYTES: usize = Move::BYTES + MAX_KEY_BYTES + 128;
}

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Moves {
    transfers: BTreeMap<u32, Transfer>,
    /// One for each transfer in which this shard sends.
    pub(super) backlogs: BTreeMap<u32, Backlog>,
    inherited: EndedIds,
    markers: Option<Markers>,
    /// Whether the current block has changed a transfer.
    has_changed: bool,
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

    pub(super) fn get(&self, id: u32) -> Option<&Transfer> {
        self.transfers.get(&id)
    }

    /// The moves in which this shard sends.
    pub(super) fn senders(&self) -> impl Iterator<Item = (&Move, &Sender)> {
        self.transfers().filter_map(|transfer| match &transfer.role {
            Role::Sending(sender) => Some((&transfer.plan, sender)),
            _ => None,
        })
    }

    pub(super) fn backlog_len(&self, id: u32) -> usize {
        self.backlogs.get(&id).map_or(0, Backlog::len)
    }

    /// Whether any of these slots is in a transfer.
    pub(super) fn is_busy(&self, slots: &SlotSet) -> bool {
        self.transfers().any(|transfer| transfer.plan.slots.overlaps(slots))
    }

    fn insert(&mut self, transfer: Transfer) {
        if matches!(transfer.role, Role::Sending(_)) {
            self.backlogs.entry(transfer.plan.id).or_default();
        }
        self.transfers.insert(transfer.plan.id, transfer);
    }

    pub(super) fn put(&mut self, plan: Move, role: Role, records: &mut Records) {
        let transfer = Transfer { plan, role };
        if self.get(transfer.plan.id) != Some(&transfer) {
            records.put(Record::Transfer(transfer.plan.id), &transfer);
            self.insert(transfer);
            self.has_changed = true;
        }
    }

    pub(super) fn remove(&mut self, id: u32, records: &mut Records) {
        self.transfers.remove(&id);
        records.delete(Record::Transfer(id));
        self.backlogs.remove(&id).into_iter().for_each(|backlog| backlog.delete(id, records));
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
    pub(crate) fn next_due_ms(&self) -> Option<u64> {
        let due = |transfer: &Transfer| match &transfer.role {
            Role::Sending(sender) => sender.next_due_ms(self.backlog_len(transfer.plan.id)),
            Role::Staging => None,
            Role::Verified { horizon_ms } => Some(horizon_ms.saturating_add(1)),
            Role::Deleting { .. } => Some(0),
        };
        self.transfers().filter_map(due).min()
    }

    pub(crate) fn has_inherited(&self, expiry: &Expiry) -> bool {
        self.inherited.contains(expiry)
    }

    pub(super) fn inherited(&self) -> &EndedIds {
        &self.inherited
    }

    /// Keeps IDs in the record with an unused page number.
    pub(super) fn inherit(&mut self, page: u64, ended: Vec<Expiry>, records: &mut Records) {
        let ended = EndedRecord(ended);
        records.put(Record::Inherited(page), &ended);
        self.inherited.keep(page, ended);
    }

    /// Forgets the inherited IDs that have expired.
    pub(crate) fn forget(&mut self, now_ms: u64, records: &mut Records) {
        self.inherited.forget(now_ms).into_iter().for_each(|page| records.delete(Record::Inherited(page)));
    }

    pub(crate) fn markers(&self) -> Option<&Markers> {
        self.markers.as_ref()
    }

    /// Writes the changed pages of the backlogs, and the markers if they have changed.
    pub(super) fn end_block(
        &mut self,
        (me, map): (GroupId, &SlotMap),
        planted: Planted,
        records: &mut Records,
    ) {
        self.backlogs.iter_mut().for_each(|(id, backlog)| backlog.flush(*id, records));
        if !std::mem::take(&mut self.has_changed) {
            return;
        }
        let marker = |(slot, (owner, incarnation)): (u16, (GroupId, u32))| {
            let transfer = self.transfers().find(|transfer| transfer.plan.slots.contains(slot));
            let state = match transfer.map(|transfer| &transfer.role) {
                None if owner != me => return None,
                None => SlotState::Serving,
                Some(Role::Sending(sender)) if sender.frozen_at().is_none() => SlotState::Serving,
                Some(Role::Deleting { .. }) if planted.is(PlantedFault::OldOwnerProvesAbsence) => {
                    SlotState::Serving
                }
                Some(_) => SlotState::Frozen,
            };
            Some(SlotMarker { incarnation, state })
        };
        let markers = Markers::of((0..SLOTS).zip(map.iter()).map(marker));
        if self.markers.as_ref() != Some(&markers) {
            records.put(Record::Markers, &markers);
            self.markers = Some(markers);
        }
    }
}
