//! The source of a move: copies the slots and their later changes while it serves them, then drains and freezes them.

use super::backlog::Item;
use super::cleanup::{first_key, scan};
use super::message::MAX_CHUNK_ENTRIES;
use super::{Chunk, Handoff, Move, MoveMessage, Report, Role};
use crate::execute::{Executor, LedgerView, Overlay, keys};
use crate::group_state::GroupState;
use crate::two_phase::{MAX_ENDED_AT_ONCE, PlantedFault};
use borsh::{BorshDeserialize, BorshSerialize};
use std::collections::BTreeSet;
use witan_types::action::GENERATIONS_PROTOCOL;
use witan_types::codec::encoded_length;
use witan_types::{GroupId, Height, Key, Transaction, TxId, generation};

/// The maximum size of a chunk's contents. A move sends one chunk per block.
const CHUNK_BYTES: usize = 300 * 1024;
/// The size of a chunk's message without its contents, at most.
const CHUNK_OVERHEAD: usize = 32;
/// The number of unacknowledged chunks. More would delay the prepares behind them in the channel.
const WINDOW: u32 = 4;
/// At this many queued items, new transactions on the slots wait.
pub(super) const MAX_BACKLOG: usize = 32_768;
/// A move whose backlog is full is abandoned if the target acknowledges nothing for this long. Milliseconds.
const SILENCE_MS: u64 = 10_000;
/// The time allowed for the first drain. Each further one gets twice as long, after a rest of twice that. Milliseconds.
const FIRST_DRAIN_MS: u64 = 1_000;
const MAX_DRAIN_DOUBLINGS: u32 = 4;

/// How the source treats transactions on the moving slots.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum Phase {
    /// It executes them.
    Serving {
        /// The block time from which it may drain; Unix milliseconds.
        until_ms: u64,
    },
    /// It defers new ones, and lets those finish that began earlier.
    Draining {
        /// Unix milliseconds.
        since_ms: u64,
    },
    /// It defers all, and only the target's answer ends that.
    Frozen {
        /// The block that froze the slots.
        height: Height,
    },
}

/// The source's progress in a move.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Sender {
    /// The phase.
    pub phase: Phase,
    /// The next key to copy, or `None` once all are copied.
    pub cursor: Option<Key>,
    /// The number of entries sent, including changes.
    pub sent: u64,
    /// The number of unacknowledged chunks.
    pub in_flight: u32,
    /// The block time since which an acknowledgement is awaited; Unix milliseconds.
    pub awaited_since_ms: u64,
    /// The number of drains that timed out.
    pub failed_drains: u32,
    /// Whether the target has acknowledged nothing since a drain timed out with chunks in flight.
    pub is_target_silent: bool,
    /// At least the last expiry of the transactions that ended before the move, whose slots are not on record.
    pub(crate) horizon_ms: u64,
}

impl Sender {
    /// The height at which the slots were frozen, once they are.
    pub fn frozen_at(&self) -> Option<Height> {
        if let Phase::Frozen { height } = self.phase { Some(height) } else { None }
    }

    /// See [`Moves::pauses`](super::Moves::pauses). Older transactions pass during a drain, so that two sources whose
    /// pending transactions need each other's slots cannot block each other.
    pub(super) fn pauses(&self, began_ms: Option<u64>, backlog: usize) -> bool {
        match self.phase {
            Phase::Serving { .. } => backlog >= MAX_BACKLOG,
            Phase::Draining { since_ms } => began_ms.is_none_or(|began_ms| began_ms > since_ms),
            Phase::Frozen { .. } => true,
        }
    }

    pub(super) fn next_due_ms(&self, backlog: usize) -> Option<u64> {
        if self.in_flight < WINDOW && (self.cursor.is_some() || backlog > 0) {
            return Some(0);
        }
        let phase_ends_ms = match self.phase {
            Phase::Serving { until_ms } => self.may_drain().then_some(until_ms),
            Phase::Draining { since_ms } => Some(since_ms.saturating_add(self.drain_ms())),
            Phase::Frozen { .. } => None,
        };
        phase_ends_ms.into_iter().chain(self.abandon_at_ms(backlog)).min()
    }

    fn may_drain(&self) -> bool {
        self.cursor.is_none() && self.in_flight < WINDOW && !self.is_target_silent
    }

    fn drain_ms(&self) -> u64 {
        FIRST_DRAIN_MS << self.failed_drains.min(MAX_DRAIN_DOUBLINGS)
    }

    fn abandon_at_ms(&self, backlog: usize) -> Option<u64> {
        (backlog >= MAX_BACKLOG && self.in_flight > 0)
            .then(|| self.awaited_since_ms.saturating_add(SILENCE_MS))
    }
}

/// A chunk that is being filled.
struct Draft<'a> {
    state: &'a Overlay<'a>,
    chunk: Chunk,
    keys: BTreeSet<Key>,
    room: usize,
}

impl Draft<'_> {
    /// Adds a key's current entry, unless that leaves less than `reserve` bytes.
    fn add_key(&mut self, key: &Key, reserve: usize) -> bool {
        if self.keys.contains(key) {
            return true;
        }
        let change = (key.clone(), self.state.peek(key));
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
            Item::Changed(key) => self.add_key(key, 0),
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

impl GroupState {
    /// Abandons the moves whose slots this shard still writes. In a new generation its versions exceed their IDs, so
    /// they would fall at the target. The root group's cancellation may arrive too late to prevent that.
    pub(crate) fn abandon_unfrozen_moves(&mut self) {
        let unfrozen = self.moves.senders().filter(|(_, sender)| sender.frozen_at().is_none());
        for id in unfrozen.map(|(plan, _)| plan.id).collect::<Vec<u32>>() {
            self.moves.remove(id, &mut self.records);
            self.report(id, Report::Abandoned);
        }
    }

    /// The block time before which a move's ID must not appear in versions. A later recovery takes its generation from
    /// the clock, and must exceed the ID even if it has lost the move.
    fn earliest_handover_ms(&self, id: u32, now_ms: u64) -> u64 {
        let has_generations = self.epoch.terms.protocol >= GENERATIONS_PROTOCOL && generation::at(now_ms) > 0;
        if has_generations { generation::start_ms(id.saturating_add(1)).max(now_ms) } else { now_ms }
    }
}

impl Executor<'_> {
    pub(super) fn start_sending(&mut self, view: &dyn LedgerView, plan: Move) {
        let state = &mut *self.state;
        let owns_all = plan.slots.iter().all(|slot| state.slots.owner_of_slot(slot) == state.me);
        let predates_recovery = plan.id < state.generation;
        if !owns_all || predates_recovery || state.moves.is_busy(&plan.slots) {
            return state.report(plan.id, Report::Abandoned);
        }
        let in_block = self.result.receipts.iter().map(|receipt| receipt.expires_at_ms);
        let before =
            [view.latest_expiry_ms(), state.participant.latest_ms(), state.moves.inherited().latest_ms()];
        let horizon_ms =
            in_block.chain(before).fold(state.earliest_handover_ms(plan.id, self.now_ms), u64::max);
        let sender = Sender {
            phase: Phase::Serving { until_ms: horizon_ms.saturating_add(1) },
            cursor: Some(first_key()),
            sent: 0,
            in_flight: 0,
            awaited_since_ms: self.now_ms,
            failed_drains: 0,
            is_target_silent: false,
            horizon_ms,
        };
        state.moves.put(plan, Role::Sending(sender), &mut state.records);
    }

    fn sender(&self, id: u32) -> Option<(Move, Sender)> {
        self.state
            .moves
            .senders()
            .find(|(plan, _)| plan.id == id)
            .map(|(plan, it)| (plan.clone(), it.clone()))
    }

    /// Queues the ID of an ended transaction for each move of its slots. One that ends after the freeze had no effect
    /// on them, and is still remembered by the owner of its first key.
    pub(crate) fn note_ended(&mut self, transaction: &Transaction, id: TxId) {
        let senders = self.state.moves.senders().filter(|(_, sender)| sender.frozen_at().is_none());
        let touched = senders.filter(|(plan, _)| keys(transaction).any(|key| plan.slots.holds(&key)));
        for moved in touched.map(|(plan, _)| plan.id).collect::<Vec<u32>>() {
            let item = Item::Ended(self.state.expiry_of(id, transaction.expires_at_ms));
            self.state.moves.backlogs.entry(moved).or_default().push(item);
        }
    }

    pub(super) fn on_received(&mut self, from: GroupId, id: u32) {
        let Some((plan, sender)) = self.sender(id).filter(|(plan, _)| plan.target == from) else { return };
        let in_flight = sender.in_flight.saturating_sub(1);
        let sender = Sender { in_flight, awaited_since_ms: self.now_ms, is_target_silent: false, ..sender };
        self.state.moves.put(plan, Role::Sending(sender), &mut self.state.records);
    }

    pub(super) fn on_accepted(&mut self, from: GroupId, id: u32) {
        let Some((plan, sender)) = self.sender(id).filter(|(plan, _)| plan.target == from) else { return };
        let Some(frozen_at) = sender.frozen_at() else { return };
        self.state.hand_off(Handoff { plan: plan.clone(), height: self.height, frozen_at: Some(frozen_at) });
        self.state.report(id, Report::HandedOver);
        self.start_deleting(plan);
    }

    /// Stops either side of a move. A frozen source goes on, because the target may already serve the slots.
    pub(super) fn on_cancel(&mut self, id: u32) {
        let Some(transfer) = self.state.moves.get(id) else { return };
        let always = self.state.planted.is(PlantedFault::CancelAfterFreeze);
        match &transfer.role {
            Role::Sending(sender) if sender.frozen_at().is_none() || always => self.stop_sending(id),
            Role::Staging | Role::Verified { .. } => self.start_deleting(transfer.plan.clone()),
            Role::Sending(_) | Role::Deleting { .. } => {}
        }
    }

    pub(super) fn stop_sending(&mut self, id: u32) {
        if self.sender(id).is_some() {
            self.state.moves.remove(id, &mut self.state.records);
        }
    }

    pub(super) fn advance_senders(&mut self, view: &dyn LedgerView) {
        let senders = self.state.moves.senders().filter(|(_, sender)| sender.frozen_at().is_none());
        let mut senders: Vec<(Move, Sender)> = senders.map(|(plan, it)| (plan.clone(), it.clone())).collect();
        let scans = senders.iter().filter(|(_, it)| it.cursor.is_some() && it.in_flight < WINDOW).count();
        // Moves to the same target share its channel, so they take turns at going first.
        let first = self.height.checked_rem(senders.len() as u64).and_then(|first| first.try_into().ok());
        senders.rotate_left(first.unwrap_or(0));
        for (plan, mut sender) in senders {
            let may_send = sender.in_flight < WINDOW && self.state.channels.has_room_for_message(plan.target);
            let is_due = matches!(sender.phase, Phase::Serving { until_ms } if until_ms <= self.now_ms);
            let starts_drain = is_due && may_send && sender.may_drain();
            let chunk = self.next_chunk(view, (&plan, &mut sender), may_send, scans);
            // A drain starts with a chunk, even an empty one: its acknowledgement shows that the target is alive.
            if starts_drain || chunk != Chunk::default() {
                if sender.in_flight == 0 {
                    sender.awaited_since_ms = self.now_ms;
                }
                (sender.in_flight, sender.sent) =
                    (sender.in_flight + 1, sender.sent + chunk.entries.len() as u64);
                self.state.send_move(plan.target, MoveMessage::Chunk(plan.id, chunk));
            }
            if starts_drain {
                sender.phase = Phase::Draining { since_ms: self.now_ms };
            }
            self.end_drain(view, &plan, &mut sender);
            let abandon_at_ms = sender.abandon_at_ms(self.state.moves.backlog_len(plan.id));
            if abandon_at_ms.is_some_and(|at_ms| at_ms <= self.now_ms) {
                self.stop_sending(plan.id);
                self.state.report(plan.id, Report::Abandoned);
            } else {
                self.state.moves.put(plan, Role::Sending(sender), &mut self.state.records);
            }
        }
    }

    /// Continues the copy, queues the block's changes to copied keys, and takes from the queue what fits.
    fn next_chunk(
        &mut self,
        view: &dyn LedgerView,
        (plan, sender): (&Move, &mut Sender),
        may_send: bool,
        scans: usize,
    ) -> Chunk {
        let room = self.state.channels.bulk_room(plan.target).saturating_sub(CHUNK_OVERHEAD).min(CHUNK_BYTES);
        let mut draft = Draft { state: &self.overlay, chunk: Chunk::default(), keys: BTreeSet::new(), room };
        let backlog = self.state.moves.backlogs.entry(plan.id).or_default();
        if let Some(cursor) = sender.cursor.as_ref().filter(|_| may_send) {
            // The copy and the backlog each get half, so that neither starves.
            let reserve = if backlog.len() > 0 { room / 2 } else { 0 };
            let (keys, next) = scan(view, (&plan.slots, cursor), scans, room - reserve);
            sender.cursor = keys.into_iter().find(|key| !draft.add_key(key, reserve)).or(next);
        }
        let is_copied = |key: &Key| sender.cursor.as_ref().is_none_or(|cursor| key < cursor);
        for key in self.overlay.changed().filter(|key| is_copied(key) && plan.slots.holds(key)) {
            backlog.push(Item::Changed(key.clone()));
        }
        backlog.drain_while(|item| may_send && draft.add(item));
        draft.chunk
    }

    /// Freezes the slots if the drain is complete, or serves them again if it has timed out.
    fn end_drain(&mut self, view: &dyn LedgerView, plan: &Move, sender: &mut Sender) {
        let Phase::Draining { since_ms } = sender.phase else { return };
        // Nothing queued or in flight also means that this block has not changed the slots, so `view` is current.
        let is_sent = sender.in_flight == 0 && self.state.moves.backlog_len(plan.id) == 0;
        if is_sent && self.is_drained(plan) && self.state.channels.has_room_for_message(plan.target) {
            let (id, digest, horizon_ms) = (plan.id, view.digest(&plan.slots), sender.horizon_ms);
            self.state.send_move(plan.target, MoveMessage::Handover { id, digest, horizon_ms });
            sender.phase = Phase::Frozen { height: self.height };
        } else if since_ms.saturating_add(sender.drain_ms()) <= self.now_ms {
            sender.phase = Phase::Serving { until_ms: self.now_ms.saturating_add(2 * sender.drain_ms()) };
            sender.failed_drains = sender.failed_drains.saturating_add(1);
            sender.is_target_silent = sender.in_flight > 0;
        }
    }

    /// Whether no undecided transaction depends on this shard owning the slots. One that waits for its next attempt holds
    /// no lock, but must end at the owner of its first key.
    fn is_drained(&self, plan: &Move) -> bool {
        let pending = self.state.coordinator.records();
        let mut first_keys = pending.filter_map(|record| keys(&record.transaction.transaction).next());
        self.state.planted.is(PlantedFault::FreezeWithoutDrain)
            || (!self.state.locks.locks().any(|lock| plan.slots.holds(lock.key))
                && !first_keys.any(|key| plan.slots.holds(&key)))
    }
}
