//! The source of a move: copies the slots and their later changes while it serves them, then drains and freezes them.

use super::Mover;
use super::cleanup::{first_key, scan};
use crate::execute::overlay::Overlay;
use crate::model::faults::PlantedFault;
use crate::model::messages::Message;
use crate::model::messages::moves::{Chunk, MAX_CHUNK_ENTRIES, Move, MoveMessage, Report};
use crate::model::messages::two_phase::MAX_ENDED_AT_ONCE;
use crate::model::rules::Rule;
use crate::model::transaction::keys;
use crate::model::value::Entry;
use crate::tables::channels::Channels;
use crate::tables::moves::backlog::Item;
use crate::tables::moves::sender::{Phase, Sender, WINDOW};
use crate::tables::moves::{Moves, Role};
use crate::tables::tenure::Handoff;
use std::collections::BTreeSet;
use witan_types::codec::encoded_length;
use witan_types::{GroupId, Key, generation};

/// The maximum size of a chunk's contents. A move sends one chunk per block.
const CHUNK_BYTES: usize = 300 * 1024;
/// The size of a chunk's message without its contents, at most.
const CHUNK_OVERHEAD: usize = 32;

/// A chunk that is being filled.
struct Draft<'a> {
    overlay: &'a Overlay<'a>,
    chunk: Chunk,
    keys: BTreeSet<Key>,
    room: usize,
}

impl Draft<'_> {
    /// Adds a key's current entry, unless that leaves less than `reserve` bytes. `stored` saves a lookup.
    fn add_key(&mut self, key: &Key, stored: Option<Entry>, reserve: usize) -> bool {
        if self.keys.contains(key) {
            return true;
        }
        let change = (key.clone(), self.overlay.peek_over(key, stored));
        let bytes = encoded_length(&change);
        let fits = bytes + reserve <= self.room && self.chunk.entries.len() < MAX_CHUNK_ENTRIES;
        if fits {
            self.room -= bytes;
            self.keys.insert(key.clone());
            self.chunk.entries.push(change);
        }
        fits
    }

    fn add(&mut self, item: &Item) -> bool {
        match item {
            Item::Changed(key) => self.add_key(key, None, 0),
            Item::Ended(expiry) => {
                let bytes = encoded_length(expiry);
                let fits = bytes <= self.room && self.chunk.ended.len() < MAX_ENDED_AT_ONCE;
                if fits {
                    self.room -= bytes;
                    self.chunk.ended.push(*expiry);
                }
                fits
            }
        }
    }
}

/// Abandons the moves whose slots this shard still writes. In a new generation its versions exceed their IDs, so they
/// would fall at the target. The root group's cancellation may arrive too late to prevent that.
pub(crate) fn abandon_unfrozen(moves: &mut Moves, channels: &mut Channels) {
    for id in moves.unfrozen().map(|(plan, _)| plan.id).collect::<Vec<u32>>() {
        moves.remove(id);
        channels.send(GroupId::ROOT, &Message::Move(MoveMessage::Report(id, Report::Abandoned)));
    }
}

impl Mover<'_, '_> {
    pub(super) fn start_sending(&mut self, plan: Move) {
        let owns_all = plan.slots.iter().all(|slot| self.ownership.owns_slot(slot));
        let predates_recovery = plan.id < self.epochs.generation();
        if !owns_all || predates_recovery || self.moves.is_busy(&plan.slots) {
            return self.report(plan.id, Report::Abandoned);
        }
        let in_block = self.block.result().receipts.iter().map(|receipt| receipt.expires_at_ms);
        let before =
            [self.view.latest_expiry_ms(), self.participant.latest_ms(), self.moves.inherited().latest_ms()];
        let horizon_ms =
            in_block.chain(before).fold(self.earliest_handover_ms(plan.id, self.block.now_ms), u64::max);
        let sender = Sender {
            phase: Phase::Serving { until_ms: horizon_ms.saturating_add(1) },
            cursor: Some(first_key()),
            sent: 0,
            in_flight: 0,
            awaited_since_ms: self.block.now_ms,
            failed_drains: 0,
            is_target_silent: false,
            horizon_ms,
        };
        self.moves.put(plan, Role::Sending(sender));
    }

    /// The block time before which a move's ID must not appear in versions. A later recovery takes its generation from
    /// the clock, and must exceed the ID even if it has lost the move.
    fn earliest_handover_ms(&self, id: u32, now_ms: u64) -> u64 {
        let has_generations = self.epochs.has(Rule::Generations) && generation::at(now_ms) > 0;
        if has_generations { generation::start_ms(id.saturating_add(1)).max(now_ms) } else { now_ms }
    }

    fn sender(&self, id: u32) -> Option<(Move, Sender)> {
        self.moves.senders().find(|(plan, _)| plan.id == id).map(|(plan, it)| (plan.clone(), it.clone()))
    }

    pub(super) fn on_received(&mut self, from: GroupId, id: u32) {
        let Some((plan, sender)) = self.sender(id).filter(|(plan, _)| plan.target == from) else { return };
        let in_flight = sender.in_flight.saturating_sub(1);
        let sender =
            Sender { in_flight, awaited_since_ms: self.block.now_ms, is_target_silent: false, ..sender };
        self.moves.put(plan, Role::Sending(sender));
    }

    pub(super) fn on_accepted(&mut self, from: GroupId, id: u32) {
        let Some((plan, sender)) = self.sender(id).filter(|(plan, _)| plan.target == from) else { return };
        let Some(frozen_at) = sender.frozen_at() else { return };
        self.ownership.hand_off(Handoff {
            plan: plan.clone(),
            height: self.block.height,
            frozen_at: Some(frozen_at),
        });
        self.report(id, Report::HandedOver);
        self.start_deleting(plan);
    }

    /// Stops either side of a move. A frozen source goes on, because the target may already serve the slots.
    pub(super) fn on_cancel(&mut self, id: u32) {
        let Some(transfer) = self.moves.get(id) else { return };
        let always = self.group.planted.is(PlantedFault::CancelAfterFreeze);
        match &transfer.role {
            Role::Sending(sender) if sender.frozen_at().is_none() || always => self.stop_sending(id),
            Role::Staging | Role::Verified { .. } => self.start_deleting(transfer.plan.clone()),
            Role::Sending(_) | Role::Deleting { .. } => {}
        }
    }

    pub(super) fn stop_sending(&mut self, id: u32) {
        if self.sender(id).is_some() {
            self.moves.remove(id);
        }
    }

    pub(super) fn advance_senders(&mut self) {
        let senders = self.moves.unfrozen();
        let mut senders: Vec<(Move, Sender)> = senders.map(|(plan, it)| (plan.clone(), it.clone())).collect();
        let scans = senders.iter().filter(|(_, it)| it.cursor.is_some() && it.in_flight < WINDOW).count();
        // Moves to the same target share its channel, so they take turns at going first.
        let first =
            self.block.height.checked_rem(senders.len() as u64).and_then(|first| first.try_into().ok());
        senders.rotate_left(first.unwrap_or(0));
        for (plan, mut sender) in senders {
            let may_send = sender.in_flight < WINDOW && self.channels.has_room_for_message(plan.target);
            let is_due = matches!(sender.phase, Phase::Serving { until_ms } if until_ms <= self.block.now_ms);
            let starts_drain = is_due && may_send && sender.may_drain();
            let chunk = self.next_chunk((&plan, &mut sender), may_send, scans);
            // A drain starts with a chunk, even an empty one: its acknowledgement shows that the target is alive.
            if starts_drain || chunk != Chunk::default() {
                if sender.in_flight == 0 {
                    sender.awaited_since_ms = self.block.now_ms;
                }
                (sender.in_flight, sender.sent) =
                    (sender.in_flight + 1, sender.sent + chunk.entries.len() as u64);
                self.send(plan.target, MoveMessage::Chunk(plan.id, chunk));
            }
            if starts_drain {
                sender.phase = Phase::Draining { since_ms: self.block.now_ms };
            }
            self.end_drain(&plan, &mut sender);
            let abandon_at_ms = sender.abandon_at_ms(self.moves.backlog_len(plan.id), self.timeouts);
            if abandon_at_ms.is_some_and(|at_ms| at_ms <= self.block.now_ms) {
                self.stop_sending(plan.id);
                self.report(plan.id, Report::Abandoned);
            } else {
                self.moves.put(plan, Role::Sending(sender));
            }
        }
    }

    /// Continues the copy, queues the block's changes to copied keys, and takes from the queue what fits.
    fn next_chunk(&mut self, (plan, sender): (&Move, &mut Sender), may_send: bool, scans: usize) -> Chunk {
        let room = self.channels.bulk_room(plan.target).saturating_sub(CHUNK_OVERHEAD).min(CHUNK_BYTES);
        let mut draft =
            Draft { overlay: &self.block.overlay, chunk: Chunk::default(), keys: BTreeSet::new(), room };
        let backlog = self.moves.backlog_mut(plan.id);
        if let Some(cursor) = sender.cursor.as_ref().filter(|_| may_send) {
            // The copy and the backlog each get half, so that neither starves.
            let reserve = if backlog.len() > 0 { room / 2 } else { 0 };
            let (keys, next) = scan(self.view, (&plan.slots, cursor), scans, room - reserve, |read| read());
            let left_out = |(key, stored): (Key, _)| (!draft.add_key(&key, stored, reserve)).then_some(key);
            sender.cursor = keys.into_iter().find_map(left_out).or(next);
        }
        let is_copied = |key: &Key| sender.cursor.as_ref().is_none_or(|cursor| key < cursor);
        for key in self.block.overlay.changed().filter(|key| is_copied(key) && plan.slots.holds(key)) {
            backlog.push(Item::Changed(key.clone()));
        }
        backlog.drain_while(|item| may_send && draft.add(item));
        draft.chunk
    }

    /// Freezes the slots if the drain is complete, or serves them again if it has timed out.
    fn end_drain(&mut self, plan: &Move, sender: &mut Sender) {
        let Phase::Draining { since_ms } = sender.phase else { return };
        let drain_ms = sender.drain_ms(self.timeouts);
        // Nothing queued or in flight also means that this block has not changed the slots, so the view is current.
        let is_sent = sender.in_flight == 0 && self.moves.backlog_len(plan.id) == 0;
        if is_sent && self.is_drained(plan) && self.channels.has_room_for_message(plan.target) {
            let (id, digest, horizon_ms) = (plan.id, self.view.digest(&plan.slots), sender.horizon_ms);
            self.send(plan.target, MoveMessage::Handover { id, digest, horizon_ms });
            sender.phase = Phase::Frozen { height: self.block.height };
        } else if since_ms.saturating_add(drain_ms) <= self.block.now_ms {
            sender.phase = Phase::Serving { until_ms: self.block.now_ms.saturating_add(2 * drain_ms) };
            sender.failed_drains = sender.failed_drains.saturating_add(1);
            sender.is_target_silent = sender.in_flight > 0;
        }
    }

    /// Whether no undecided transaction depends on this shard owning the slots. One that waits for its next attempt holds
    /// no lock, but must end at the owner of its first key.
    fn is_drained(&self, plan: &Move) -> bool {
        let pending = self.coordinator.records();
        let mut first_keys = pending.filter_map(|record| keys(&record.transaction.transaction).next());
        self.group.planted.is(PlantedFault::FreezeWithoutDrain)
            || (!self.locks.locks().any(|lock| plan.slots.holds(lock.key))
                && !first_keys.any(|key| plan.slots.holds(&key)))
    }
}
