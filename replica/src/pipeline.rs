//! Execution of decided blocks: applying them to the ledger, signing the result, writing it and notifying
//! clients.

use crate::event::{Class, Effects, LedgerWrite, Notice, Now, WriteSeq};
use crate::faults::PlantedFault;
use crate::message::Message;
use crate::replica::{Replica, outgoing};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use witan_consensus::engine::{Engine, Input};
use witan_ledger::mempool::Parked;
use witan_ledger::{BlockCommit, Origin, Stopped, Store};
use witan_types::{Block, Key, Outcome, SealShare, SealedHeader, TxId, ValidatorIndex};

/// The disk counts as behind when the in-flight ledger writes exceed this count or the size below.
const MAX_UNWRITTEN: usize = 256;
const MAX_UNWRITTEN_BYTES: usize = 128 * 1024 * 1024;

/// Transactions parked for lack of cross-shard capacity are retried after a block: one for each cross-shard
/// transaction that ended in it, plus this many.
const SPARE_PLACES: usize = 16;
/// The number of transactions parked on a key that are retried when it is first unlocked.
const FIRST_AT_KEY: usize = 4;

/// An in-flight ledger write, with the data for the notifications that follow it.
#[derive(Debug)]
pub(crate) enum Unwritten {
    /// A block, its size in bytes, and the transactions that expired at its timestamp.
    Block(Arc<BlockCommit>, usize, Vec<TxId>),
    /// A seal with its header.
    Seal(Box<SealedHeader>),
}

/// Unlocked keys on which transactions are still parked.
#[derive(Debug, Default)]
pub(crate) struct FreeKeys {
    /// Keys with no conflict since they were unlocked, each with the number of locking transactions to retry
    /// next.
    places: BTreeMap<Key, usize>,
    /// Keys for which only non-locking transactions were retried. The locking ones go next.
    passed_over: BTreeSet<Key>,
}

impl<E: Engine + Send, S: Store + Send> Replica<E, S> {
    /// Executes a decided block and broadcasts this node's seal share, unless catch-up has already executed
    /// the block.
    pub(crate) fn decide(&mut self, now: Now, block: Arc<Block>, effects: &mut Effects) {
        if block.header.height <= self.ledger.tip().height {
            return;
        }
        let outcome = self.execute(now, block, effects);
        if let Some(share) = self.own_share(outcome) {
            effects
                .send
                .push(outgoing(Class::Consensus, &Message::Shares { again: false, shares: vec![share] }));
        }
        self.seal_ready(effects);
    }

    /// Executes the next block, updates the mempool and issues the ledger write.
    pub(crate) fn execute(&mut self, now: Now, block: Arc<Block>, effects: &mut Effects) -> Outcome {
        let executed = self.ledger.execute(block);
        let commit = executed.commit;
        self.sizes.observe(&commit.changes);
        let expensive_before = self.mempool.expensive_bytes();
        for id in commit.receipts.iter().map(|receipt| &receipt.id).chain(&executed.started) {
            self.mempool.remove(id);
            self.intake.forget(id);
        }
        self.proposing
            .throttle
            .executed(commit.block.header.time_ms, expensive_before - self.mempool.expensive_bytes());
        self.keep_deferred(&commit.block, &executed.deferred);
        let ended = commit.receipts.iter().filter(|receipt| !receipt.participants.is_empty()).count();
        self.park(executed.deferred, &executed.freed, ended);
        self.forget_consumed();
        let expired = self.mempool.expire(commit.block.header.time_ms);
        expired.iter().for_each(|id| self.intake.forget(id));
        self.proposing.executed(now, &commit.block.header);
        self.validating.executed(commit.block.header.height);
        self.put_spent_aside();
        self.send_bypassing(now, effects);
        let outcome = commit.outcome.clone();
        self.sealing.executed(commit.block.header.clone(), outcome.clone());
        self.write_block(commit, expired, effects);
        outcome
    }

    /// Keeps a block's deferred transactions in the mempool for inline proposal, even those that came in a
    /// batch. If the mempool is full, other members keep them and the node that accepted them retransmits.
    fn keep_deferred(&mut self, block: &Block, deferred: &[(TxId, Stopped)]) {
        let ids = deferred.iter().map(|(id, _)| *id);
        let mut missing: BTreeSet<TxId> = ids.filter(|id| !self.mempool.set_batched(id, false)).collect();
        let proposer = self.validators.get(block.header.proposer.at());
        let origin = proposer.map_or(Origin::Local, |node| Origin::Peer(*node));
        for known in block.payload.transactions().filter(|known| missing.remove(&known.id())) {
            if let Some(cost) = self.sizes.estimate(&self.ledger, known) {
                self.mempool.admit(known.clone(), origin, cost).ok();
            }
        }
    }

    /// Parks deferred transactions until their obstacle clears, so that they do not count as pending work,
    /// and unparks those that can be retried. `ended` is the number of cross-shard transactions that ended
    /// and freed capacity.
    fn park(&mut self, deferred: Vec<(TxId, Stopped)>, freed: &BTreeSet<Key>, ended: usize) {
        let (height, time_ms) = (self.ledger.tip().height, self.ledger.tip().time_ms);
        let mut crowded_out = Vec::new();
        for (id, stopped) in deferred {
            match stopped {
                Stopped::Lock(key) => {
                    self.free_keys.places.remove(&key);
                    self.mempool.park(&id, Parked::Lock(key), height);
                }
                Stopped::Key(key) => {
                    self.free_keys.places.remove(&key);
                    self.mempool.park(&id, Parked::Key(key), height);
                }
                Stopped::Group(group) => self.mempool.park(&id, Parked::Group(group), height),
                Stopped::Room => self.mempool.park(&id, Parked::Room, height),
                Stopped::Full => {
                    let cost =
                        self.mempool.get(&id).and_then(|known| self.sizes.measure(&self.ledger, known));
                    crowded_out.extend(cost.map(|cost| (id, cost)));
                }
                // It belongs to another group, so it can never execute here.
                Stopped::Elsewhere => {
                    self.mempool.remove(&id);
                    self.intake.forget(&id);
                }
            }
        }
        // Unpark only some: most would be deferred again and crowd other transactions out of blocks.
        let has_room = !freed.is_empty() || self.ledger.next_due_ms().is_none();
        let places = if has_room { ended.saturating_add(SPARE_PLACES) } else { 0 };
        let mut offered = self.mempool.end_backoffs(time_ms);
        self.mempool.back_off(&crowded_out, time_ms);
        offered += self.mempool.unpark_fairly(&Parked::Room, places);
        for group in self.mempool.parked_for() {
            let places = self.ledger.room_for_prepares(group);
            offered += self.mempool.unpark_fairly(&Parked::Group(group), places);
        }
        offered += self.unpark_keys(freed);
        if offered > 0 {
            self.proposing.look_again();
        }
    }

    /// Unparks transactions that would lock a freed key: a few at first, doubling after each block without a
    /// conflict on it. If one of them takes the lock, the rest would only waste block space.
    fn unpark_keys(&mut self, freed: &BTreeSet<Key>) -> usize {
        let passed_over = std::mem::take(&mut self.free_keys.passed_over);
        for key in freed.union(&passed_over).filter(|key| self.mempool.is_parked_on_key(key)) {
            self.free_keys.places.entry(key.clone()).or_insert(FIRST_AT_KEY);
        }
        let mut offered = 0;
        for (key, places) in std::mem::take(&mut self.free_keys.places) {
            offered += self.unpark_key(&key, places);
            if self.mempool.is_parked_on_key(&key) {
                self.free_keys.places.insert(key, places.saturating_mul(2));
            }
        }
        offered
    }

    /// Unparks transactions waiting on `key`. If it is free, the non-locking ones go first, all at once.
    fn unpark_key(&mut self, key: &Key, places: usize) -> usize {
        // Deposits (adds to a balance) share a lock, so each one that ends may make room for others while the
        // key stays locked.
        let is_locked = self.ledger.is_locked(key);
        let passing =
            self.mempool.unpark(&Parked::Key(key.clone()), if is_locked { places } else { usize::MAX });
        if passing > 0 && !is_locked {
            self.free_keys.passed_over.insert(key.clone());
            return passing;
        }
        let obstacle = Parked::Lock(key.clone());
        // Transactions with a claim on the key go first, since the others would be deferred again.
        let claimants = self.mempool.unpark_these(self.ledger.claimants(key), &obstacle, places);
        passing + claimants + self.mempool.unpark(&obstacle, places - claimants)
    }

    /// Signs an execution result, unless this node is not a validator or screening withholds its shares.
    pub(crate) fn own_share(&mut self, outcome: Outcome) -> Option<SealShare> {
        let (me, key) = self.identity.validator.as_ref().filter(|_| !self.screening.holds_shares())?;
        let share = SealShare::sign(outcome, *me, key);
        self.sealing.add_own(share.clone());
        Some(share)
    }

    /// Assembles and writes every seal that has a quorum of shares, in height order.
    pub(crate) fn seal_ready(&mut self, effects: &mut Effects) {
        while let Some(sealed) = self.sealing.next_seal(&self.committee) {
            self.write_seal(sealed, effects);
        }
    }

    /// Whether to stop proposing, executing and fetching blocks until the disk catches up. In-flight writes
    /// are held in memory.
    pub(crate) fn is_disk_behind(&self) -> bool {
        self.unwritten.len() > MAX_UNWRITTEN || self.unwritten_bytes > MAX_UNWRITTEN_BYTES
    }

    pub(crate) fn write_block(
        &mut self,
        commit: Arc<BlockCommit>,
        expired: Vec<TxId>,
        effects: &mut Effects,
    ) {
        self.written = self.written.saturating_add(1);
        effects.writes.push((self.written, LedgerWrite::Block(Arc::clone(&commit))));
        let bytes = commit.size();
        self.unwritten_bytes += bytes;
        self.unwritten.push_back((self.written, Unwritten::Block(commit, bytes, expired)));
    }

    /// Issues a seal's ledger write and announces the seal. A node that is far behind skips the announcement:
    /// other members made it long ago, and unacknowledged envelopes are retransmitted anyway.
    pub(crate) fn write_seal(&mut self, sealed: SealedHeader, effects: &mut Effects) {
        self.screen_seal(&sealed, effects);
        if !self.is_well_behind() {
            self.tell_of(&sealed, effects);
        }
        self.written = self.written.saturating_add(1);
        effects.writes.push((self.written, LedgerWrite::Seal(Box::new(sealed.seal.clone()))));
        self.unwritten.push_back((self.written, Unwritten::Seal(Box::new(sealed))));
    }

    /// Relays a sealed block's envelopes. The block's proposer also gossips the header to non-members.
    fn tell_of(&self, sealed: &SealedHeader, effects: &mut Effects) {
        if self.place() == Some(sealed.header.proposer) {
            effects.gossip.push(Message::SealedHeader(sealed.clone()));
        }
        self.offer(&sealed.seal, effects);
    }

    pub(crate) fn place(&self) -> Option<ValidatorIndex> {
        self.identity.validator.as_ref().map(|(place, _)| *place)
    }

    /// Emits the notifications for ledger writes up to `seq`, which have become readable.
    pub(crate) fn on_written(&mut self, now: Now, seq: WriteSeq, effects: &mut Effects) {
        while self.unwritten.front().is_some_and(|(next, _)| *next <= seq) {
            match self.unwritten.pop_front() {
                Some((_, Unwritten::Block(commit, bytes, expired))) => {
                    self.unwritten_bytes = self.unwritten_bytes.saturating_sub(bytes);
                    self.ledger.flushed(commit.outcome.height);
                    effects.notices.push(Notice::Committed(commit));
                    if !expired.is_empty() {
                        effects.notices.push(Notice::Expired(expired));
                    }
                }
                Some((written, Unwritten::Seal(sealed))) => {
                    effects.notices.push(Notice::Sealed(sealed.clone()));
                    self.undurable.push_back((written, sealed));
                }
                None => return,
            }
        }
        self.forget_too_early(now, seq, effects);
        // Execution and fetching may have been waiting for the disk.
        self.deliver(now, effects);
        self.fetch_rest(now, effects);
    }

    /// Mutants that treat written data as durable.
    fn forget_too_early(&mut self, now: Now, seq: WriteSeq, effects: &mut Effects) {
        if self.planted.is(PlantedFault::StableAtWritten) {
            self.on_ledger_durable(now, seq, effects);
        }
        if self.planted.is(PlantedFault::ForgetsAtWritten)
            && let Some((_, newest)) = self.undurable.back()
        {
            let (stable, time_ms) = (newest.header.height, self.ledger.tip().time_ms);
            effects.forget_batches.extend(self.batches.forget(stable, time_ms));
        }
    }

    /// Handles the fsync of ledger writes up to `seq`. Blocks sealed in them are never re-executed, so the
    /// engine may truncate their records and their batches may be deleted. Until then, recovery from power
    /// loss needs both.
    pub(crate) fn on_ledger_durable(&mut self, now: Now, seq: WriteSeq, effects: &mut Effects) {
        let durable = self.undurable.partition_point(|(written, _)| *written <= seq);
        let stable: VecDeque<Input<E>> =
            self.undurable.drain(..durable).map(|(_, sealed)| Input::Stable(*sealed)).collect();
        let Some(Input::Stable(newest)) = stable.back() else { return };
        let (height, time_ms) = (newest.header.height, self.ledger.tip().time_ms);
        effects.forget_batches.extend(self.batches.forget(height, time_ms));
        self.drive(now, stable, effects);
        self.start_if_complete(now, height, effects);
    }
}
