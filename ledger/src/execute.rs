//! Execution: what a block does to state. A function of the state before and the block alone, so every
//! node comes to the same result.

mod charges;
mod checks;
mod keys;
mod overlay;
mod simulate;
#[cfg(test)]
mod tests;

pub use keys::{groups_of, keys};
pub use simulate::{PartOutcome, Simulated, TriedPart, put_together, try_part, try_part_under};

use crate::group_state::GroupState;
use crate::locks::{BEFORE_CLAIMS, Holder, Outcome, Request};
use crate::slots::SlotSet;
use crate::two_phase::{Message, Place, PlantedFault, Prepare};
use crate::value::{Entry, FailureReason, Participant, Parties, Read, Receipt, TransactionOutcome};
pub(crate) use overlay::Overlay;
use std::collections::BTreeSet;
use std::ops::ControlFlow;
use witan_types::action::LEASES_PROTOCOL;
use witan_types::{
    Block, Envelope, GroupId, Hash, Header, Height, IdentifiedTransaction, Key, Lookup, Op,
    SignedTransaction, Transaction, TxId, Wire,
};

/// The most bytes that the gets of one transaction may return, keys and versions included.
pub const MAX_READ_BYTES: usize = 256 * 1024;
/// The most bytes that the receipts of one block may take.
pub const MAX_RECEIPT_BYTES: usize = 1024 * 1024;
/// Once a block has loaded or returned keys and entries that take this many bytes of memory, its other transactions are
/// deferred.
pub const MAX_LOADED_BYTES: usize = 64 * 1024 * 1024;
/// No receipt takes more bytes than this beside what its gets returned and whom it names.
pub(crate) const RECEIPT_BYTES: usize = 64;
/// What a receipt takes for each group that took part.
const PARTICIPANT_BYTES: usize = 12;

/// The state before a block, as execution reads it.
pub trait StateView {
    /// What a key holds.
    fn entry(&self, key: &Key) -> Option<Entry>;
}

/// What slot moves read of the ledger before a block.
pub(crate) trait LedgerView: StateView {
    /// Calls `visit` for every key from `from` on with the size of its entry, in ascending order, until it breaks.
    fn visit_keys(&self, from: &Key, visit: &mut dyn FnMut(&Key, usize) -> ControlFlow<()>);
    /// A hash of the entries in these slots.
    fn digest(&self, slots: &SlotSet) -> Hash;
    /// The latest expiry of an executed transaction. Nodes agree on it only if it has not passed.
    fn latest_expiry_ms(&self) -> u64;
}

/// What stopped a transaction that may execute in a later block.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Stopped {
    /// It would lock this key, which a transaction that is not decided yet holds, or one that waited longer claims.
    Lock(Key),
    /// A transaction that is not decided yet holds this key. This one is of one group alone, and would leave it free.
    Key(Key),
    /// No more may be sent to this group now.
    Group(GroupId),
    /// The block has no room left.
    Full,
    /// The group has no room for it until others have ended.
    Room,
    /// Its first key is another group's.
    Elsewhere,
    /// A move has paused one of its slots.
    Moving,
}

/// What a block did.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Execution {
    /// One for each transaction that ended, in order.
    pub receipts: Vec<Receipt>,
    /// Whom the transaction of each receipt concerns.
    pub parties: Vec<Parties>,
    /// Each changed key once, ascending, with its new entry or `None` if it is gone.
    pub changes: Vec<(Key, Option<Entry>)>,
    /// Transactions that could not execute in this block but may in a later one, and why.
    pub deferred: Vec<(TxId, Stopped)>,
    /// Transactions without effect or receipt: repeated or expired.
    pub skipped: Vec<TxId>,
    /// Transactions of several groups that are pending from here on.
    pub started: Vec<TxId>,
    /// Keys that are free again, or freer than they were.
    pub freed: BTreeSet<Key>,
    /// The root of what the block says to other groups.
    pub outbox_root: Hash,
}

/// Why a transaction stops before its end.
pub(crate) enum Stop {
    Failed(FailureReason),
    Deferred,
}

impl From<FailureReason> for Stop {
    fn from(reason: FailureReason) -> Stop {
        Stop::Failed(reason)
    }
}

/// How much of a transaction runs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Part {
    /// All of it: every key is this group's.
    Whole,
    /// What it does with keys of this group.
    Mine,
    /// What the route of its current attempt assigns to this group, which may have gained slots since.
    Attempt(TxId),
}

/// Executes a block: what other groups say, then what is due, then its transactions, each in order. `seen` says which
/// ids executed in earlier blocks. Signatures of its transactions are judged before a vote, and not again.
pub(crate) fn execute_block(
    view: &dyn LedgerView,
    block: &Block,
    seen: &dyn Fn(&IdentifiedTransaction) -> bool,
    max_tx_lifetime_ms: u64,
    state: &mut GroupState,
) -> Execution {
    let mut executor = Executor {
        overlay: Overlay::new(view),
        state,
        now_ms: block.header.time_ms,
        height: block.header.height,
        max_tx_lifetime_ms,
        index: 0,
        receipt_bytes: 0,
        result: Execution::default(),
    };
    executor.state.begin_block(block.header.height, block.header.time_ms);
    executor.sweep_expired();
    executor.delete_moved_slots(view);
    executor.decide_alone();
    if executor.state.planted.is(PlantedFault::DeadlineBeforeVotes) {
        executor.settle_due();
    }
    executor.receive(view, &block.payload.envelopes);
    executor.leave_room();
    executor.settle_due();
    executor.leave_room();
    // What this block decided is not seen yet, and no longer pending.
    let mut done: Lookup<TxId, ()> = Lookup::default();
    for receipt in &executor.result.receipts {
        done.insert(receipt.id, ());
    }
    let count = block.payload.transactions().count();
    executor.result.receipts.reserve(count);
    executor.result.parties.reserve(count);
    for signed in block.payload.transactions() {
        let id = signed.id();
        let is_pending = executor.state.coordinator.get(&id).is_some()
            && !executor.state.planted.is(PlantedFault::PendingIsUnseen);
        let expired = signed.transaction.expires_at_ms < block.header.time_ms;
        let is_inherited = executor.state.is_inherited(id, signed.transaction.expires_at_ms);
        // Voters do not see the transactions of named batches.
        let is_premature = !executor.has_leases() && signed.transaction.protocol() >= LEASES_PROTOCOL;
        if expired
            || is_premature
            || is_pending
            || is_inherited
            || seen(signed)
            || done.insert(id, ()).is_some()
        {
            executor.result.skipped.push(id);
        } else {
            executor.execute(signed, id);
        }
        executor.next_index();
    }
    executor.advance_moves(view);
    let is_idle = block.payload.envelopes.is_empty() && block.payload.transactions().next().is_none();
    executor.finish(&block.header, is_idle)
}

/// Executes one block.
pub(crate) struct Executor<'a> {
    /// The keys of users, as the block has changed them so far.
    pub(crate) overlay: Overlay<'a>,
    /// All other state of the group.
    pub(crate) state: &'a mut GroupState,
    /// The block's time, Unix milliseconds.
    pub(crate) now_ms: u64,
    pub(crate) height: Height,
    pub(crate) max_tx_lifetime_ms: u64,
    /// The place of what executes now among all that the block executes.
    index: u32,
    receipt_bytes: usize,
    pub(crate) result: Execution,
}

impl Executor<'_> {
    /// Whether the epoch runs protocol version 5 or later.
    pub(crate) fn has_leases(&self) -> bool {
        self.state.epoch.terms.protocol >= LEASES_PROTOCOL
    }

    /// Obeys what other groups say. Users' signatures in it are judged here, all at once: that a group asks is no proof
    /// that its user did.
    fn receive(&mut self, view: &dyn LedgerView, envelopes: &[Envelope]) {
        let mut received = Vec::new();
        let me = self.state.me;
        for envelope in envelopes.iter().filter(|envelope| envelope.contents.destination == me) {
            if self.state.is_retired(envelope) {
                continue;
            }
            let GroupState { channels, records, planted, .. } = &mut *self.state;
            if planted.is(PlantedFault::GapsAreConsumed) {
                channels.skip_gap(envelope);
            }
            let news = channels.receive(envelope, records);
            let replayed = planted.is(PlantedFault::NoReplayCursor);
            let news = if replayed { envelope.contents.messages.as_slice() } else { news };
            if !news.is_empty() {
                self.state.raise_fence(envelope);
            }
            // What is no message is consumed like any other, and asks for nothing.
            let messages = news.iter().filter_map(|bytes| Message::decode(bytes).ok());
            let messages = messages.filter(|message| message.protocol() <= self.state.epoch.terms.protocol);
            received.extend(messages.map(|message| (&envelope.seal.outcome, message)));
        }
        let mut signed: Vec<bool> = self.signed(&received);
        signed.reverse();
        for (&witan_types::Outcome { group: source, epoch, .. }, message) in received {
            match message {
                Message::Prepare { attempt, since_ms, transaction } => {
                    let is_signed = signed.pop().unwrap_or(false);
                    self.on_prepare(source, Prepare { attempt, since_ms, transaction, is_signed }, None);
                }
                Message::RoutedPrepare { attempt, since_ms, transaction, route } => {
                    let is_signed = signed.pop().unwrap_or(false);
                    self.on_prepare(
                        source,
                        Prepare { attempt, since_ms, transaction, is_signed },
                        Some(route),
                    );
                }
                Message::Move(message) => self.on_move(view, source, message),
                Message::Shard(message) => self.state.on_shard_message(source, message),
                Message::Vote { id, attempt, answer } => self.on_vote(source, id, attempt, answer),
                Message::Decision { id, attempt, decision } => {
                    self.on_decision(source, id, attempt, decision)
                }
                Message::Configure(told) => {
                    let GroupState { configuration, records, planted, .. } = &mut *self.state;
                    if !planted.is(PlantedFault::ParametersUnheard) {
                        configuration.obey(source, told, records);
                    }
                }
                Message::Opened { base } => self.state.on_opened(source, epoch, base),
                Message::Close(_) | Message::Access(_) if source != GroupId::ROOT => {}
                Message::Close(terms) => self.state.close_epoch(*terms),
                Message::Access(action) => self.state.access.apply(&action, &mut self.state.records),
            }
            self.next_index();
        }
    }

    /// For each prepare, in order, whether its transaction is its signer's.
    fn signed<T>(&self, received: &[(T, Message)]) -> Vec<bool> {
        let transactions = received.iter().filter_map(|(_, message)| match message {
            Message::Prepare { transaction, .. } | Message::RoutedPrepare { transaction, .. } => {
                Some(transaction.signed())
            }
            _ => None,
        });
        let items: Vec<_> = transactions.collect();
        let bad: BTreeSet<usize> = self.state.scheme.verify_batch(&items).into_iter().collect();
        (0..items.len()).map(|place| !bad.contains(&place)).collect()
    }

    /// A transaction of the block's own.
    fn execute(&mut self, signed: &SignedTransaction, id: TxId) {
        let (transaction, deferred) = (&signed.transaction, self.result.deferred.len());
        let place = self.state.place(transaction);
        let is_user = place != Place::Elsewhere && self.state.me != GroupId::ROOT;
        if is_user && self.state.moves.pauses(transaction, None) {
            if self.check_budget(transaction).is_ok() {
                self.charge_inclusion(transaction, id);
            }
            return self.defer(id, Stopped::Moving);
        }
        // Only a faulty former owner of its first key fails to pass on its ID.
        if is_user && self.state.slots.has_moved() && self.state.participant.get(&id).is_some() {
            return self.result.skipped.push(id);
        }
        let (protocol, within_budget) = (self.state.epoch.terms.protocol, self.check_budget(transaction));
        match self.state.access.check(transaction, self.now_ms, 0, protocol).and(within_budget) {
            Err(_) if is_user && self.is_full() => self.defer(id, Stopped::Full),
            Err(reason) if is_user => {
                self.state.locks.drop_claim(&id);
                self.receipt(transaction, id, TransactionOutcome::Failed { reason }, Vec::new());
            }
            _ => {
                self.execute_at(place, signed, id);
                if is_user && self.result.deferred.len() == deferred {
                    self.state.access.charge(transaction, self.now_ms, protocol, &mut self.state.records);
                }
            }
        }
        // Charges stop at the overdraft limit, or one block of a faulty leader could lock users out for days.
        if is_user && within_budget.is_ok() {
            self.charge_inclusion(transaction, id);
        }
    }

    fn execute_at(&mut self, place: Place, signed: &SignedTransaction, id: TxId) {
        match place {
            Place::Here if self.state.me == GroupId::ROOT => self.execute_approval(&signed.transaction, id),
            Place::Here => self.execute_here(&signed.transaction, id),
            Place::Across(_) if signed.transaction.check_form().is_err() => {
                let outcome = TransactionOutcome::Failed { reason: FailureReason::ForbiddenKey };
                self.receipt(&signed.transaction, id, outcome, Vec::new());
            }
            Place::Across(participants) => self.coordinate(signed, id, participants),
            Place::Elsewhere => self.defer(id, Stopped::Elsewhere),
        }
    }

    /// A transaction of this group alone: it passes no lock.
    fn execute_here(&mut self, transaction: &Transaction, id: TxId) {
        if self.is_full() {
            return self.defer(id, Stopped::Full);
        }
        if let Err(key) = self.evict_expired(transaction) {
            return self.defer(id, Stopped::Key(key));
        }
        let outcome = match self.look_at_locks(transaction, id) {
            Some(Outcome::Conflict { key, .. }) => return self.defer(id, Stopped::Key(key)),
            Some(Outcome::Impossible { reason, .. }) => {
                let reason = self.first_failure(transaction, Part::Whole, reason);
                self.failure(transaction, reason)
            }
            Some(Outcome::Granted | Outcome::Full) | None => {
                let room = self.receipt_room() - RECEIPT_BYTES;
                match self.run(transaction, Part::Whole, room) {
                    Ok(reads) => {
                        self.overlay.keep();
                        TransactionOutcome::Applied { reads }
                    }
                    Err(Stop::Failed(reason)) => {
                        self.overlay.undo();
                        self.failure(transaction, reason)
                    }
                    Err(Stop::Deferred) => {
                        self.overlay.undo();
                        return self.defer(id, Stopped::Full);
                    }
                }
            }
        };
        self.state.locks.drop_claim(&id);
        self.receipt(transaction, id, outcome, Vec::new());
    }

    /// What the locks say to a transaction of this group alone. It passes claims: over at once and without a lock, it keeps
    /// nobody from theirs. If it is refused, it claims what it wants, so that others don't lock that before it for ever.
    fn look_at_locks(&mut self, transaction: &Transaction, id: TxId) -> Option<Outcome> {
        if self.state.locks.is_empty() {
            return None;
        }
        // Without modes it fails whatever it meets, and says why when it runs.
        let modes = self.state.modes_here(transaction)?;
        let committed = self.committed(&modes);
        let holder = Holder { id, attempt: 0 };
        let request =
            Request { holder, since_ms: BEFORE_CLAIMS, expires_at_ms: transaction.expires_at_ms, modes };
        let outcome = self.state.locks.judge(&request, &|key| committed.get(key).cloned().flatten());
        let claims = !self.state.planted.is(PlantedFault::NoClaims);
        if claims && matches!(outcome, Outcome::Conflict { .. }) {
            let since_ms = self.state.locks.claimed_since(&id).unwrap_or(self.now_ms);
            self.state.locks.leave_claim(&Request { since_ms, ..request }, self.now_ms);
        }
        Some(outcome)
    }

    pub(crate) fn defer(&mut self, id: TxId, stopped: Stopped) {
        self.result.deferred.push((id, stopped));
    }

    /// Leaves the receipt of a transaction that ended.
    pub(crate) fn receipt(
        &mut self,
        transaction: &Transaction,
        id: TxId,
        outcome: TransactionOutcome,
        participants: Vec<Participant>,
    ) {
        self.receipt_bytes +=
            RECEIPT_BYTES + PARTICIPANT_BYTES * participants.len() + bytes_of(outcome.reads());
        let (expires_at_ms, index) = (transaction.expires_at_ms, self.index);
        self.result.receipts.push(Receipt { id, expires_at_ms, index, outcome, participants });
        self.result.parties.push(Parties::of(transaction));
        self.note_ended(transaction, id);
    }

    /// Bytes that are left for receipts.
    pub(crate) fn receipt_room(&self) -> usize {
        MAX_RECEIPT_BYTES.saturating_sub(self.receipt_bytes)
    }

    /// Whether the block has done or told as much as one may.
    pub(crate) fn is_full(&self) -> bool {
        self.receipt_room() < RECEIPT_BYTES || self.overlay.loaded_bytes() >= MAX_LOADED_BYTES
    }

    /// Whether judging what other groups ask has loaded its share of a block: the rest is for the group's own.
    pub(crate) fn has_spent_share_of_others(&self) -> bool {
        self.overlay.loaded_bytes() >= MAX_LOADED_BYTES / 2
    }

    /// Half of a block is left for what follows, however much was loaded before: a single transaction that looks at many long
    /// lists may load more than a block should.
    fn leave_room(&mut self) {
        self.overlay.count_at_most(MAX_LOADED_BYTES / 2);
    }

    fn finish(self, header: &Header, is_idle: bool) -> Execution {
        let mut result = self.result;
        let outbox_root = self.state.end_block(header, is_idle);
        let mut written = self.overlay.into_changes();
        self.state.expiries.update(&written, &mut self.state.records);
        let mut changes = std::mem::take(&mut self.state.records).into_changes(self.height);
        // Reserved keys sort before all others.
        changes.append(&mut written);
        result.freed = self.state.locks.freed();
        Execution { changes, outbox_root, ..result }
    }

    /// What comes next has another place in the block.
    pub(crate) fn next_index(&mut self) {
        self.index = self.index.saturating_add(1);
    }

    /// A number that is unique to what executes now.
    pub(crate) fn position(&self) -> u64 {
        (self.height << 16) | u64::from(self.index)
    }

    /// Checks on the state before, then ops in order; whatever it wrote is undone by the caller if it stops, or kept.
    pub(crate) fn run(
        &mut self,
        transaction: &Transaction,
        part: Part,
        room: usize,
    ) -> Result<Vec<Read>, Stop> {
        // Judged before a vote: what does not pass here was voted in by a faulty quorum, and has no effect.
        transaction.check_form().map_err(|_| FailureReason::ForbiddenKey)?;
        if self.failing_check(transaction, part).is_some() {
            return Err(Stop::Failed(FailureReason::CheckFailed));
        }
        if !self.state.has_room_to_expire(transaction, part) {
            return Err(Stop::Failed(FailureReason::Overflow));
        }
        let reads = self.run_ops(transaction, part, room)?;
        self.charge_copies(transaction, part, &reads);
        Ok(reads)
    }

    /// The ops in order, without the checks.
    pub(crate) fn run_ops(
        &mut self,
        transaction: &Transaction,
        part: Part,
        room: usize,
    ) -> Result<Vec<Read>, Stop> {
        let mut reads = Reads { list: Vec::new(), bytes: 0, room };
        for op in &transaction.ops {
            self.apply(transaction, op, part, &mut reads)?;
        }
        Ok(reads.list)
    }

    fn is_mine(&self, part: Part, key: &Key) -> bool {
        self.state.is_in(part, key)
    }

    fn apply(
        &mut self,
        transaction: &Transaction,
        op: &Op,
        part: Part,
        reads: &mut Reads,
    ) -> Result<(), Stop> {
        match op {
            Op::Get { key } if self.is_mine(part, key) => {
                reads.charge(key.0.len() + self.overlay.size(key))?;
                reads.list.push(Read { key: key.clone(), entry: self.overlay.copy(key) });
            }
            _ => {
                let (state, height, index) = (&*self.state, self.height, self.index);
                self.overlay.write(transaction, op, self.now_ms, &|key| {
                    state.is_in(part, key).then(|| state.version(key, height, index))
                })?;
            }
        }
        Ok(())
    }
}

/// What a transaction's gets return, within the bounds of the transaction and of the block.
struct Reads {
    list: Vec<Read>,
    bytes: usize,
    room: usize,
}

impl Reads {
    /// Counts a read before it is copied.
    fn charge(&mut self, bytes: usize) -> Result<(), Stop> {
        self.bytes += READ_BYTES + bytes;
        if self.bytes > MAX_READ_BYTES {
            Err(Stop::Failed(FailureReason::ReadTooLarge))
        } else if self.bytes > self.room {
            Err(Stop::Deferred)
        } else {
            Ok(())
        }
    }
}

/// What the encoding of a read takes beside key and entry: the key's length and the entry's tag.
pub(crate) const READ_BYTES: usize = 5;

/// What the encoding of these reads takes.
pub(crate) fn bytes_of(reads: &[Read]) -> usize {
    reads.iter().map(|read| READ_BYTES + read.key.0.len() + read.entry.as_ref().map_or(0, Entry::size)).sum()
}
