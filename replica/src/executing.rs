//! From a final block to the disk: execute, sign the result, write, and tell whoever waits.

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

/// With more ledger writes than this under way, or more bytes in them, the disk is behind.
const MAX_UNWRITTEN: usize = 256;
const MAX_UNWRITTEN_BYTES: usize = 128 * 1024 * 1024;

/// Of the transactions across groups that found no room, so many are tried again after a block beside as many as ended in it.
const SPARE_PLACES: usize = 16;
/// Of the transactions that wait for a key, so many are tried once it is given back.
const FIRST_AT_KEY: usize = 4;

/// What follows once a ledger write can be read.
#[derive(Debug)]
pub(crate) enum Unwritten {
    /// The block, its bytes, and the transactions that expired with it.
    Block(Arc<BlockCommit>, usize, Vec<TxId>),
    /// The seal.
    Seal(Box<SealedHeader>),
}

/// Keys that were given back and for which transactions wait.
#[derive(Debug, Default)]
pub(crate) struct FreeKeys {
    /// Those that nobody has met since, and how many of the transactions that would lock them go next.
    places: BTreeMap<Key, usize>,
    /// Those that were left to transactions that leave them free: the others go next.
    passed_over: BTreeSet<Key>,
}

impl<E: Engine + Send, S: Store + Send> Replica<E, S> {
    /// A final block from the engine. Catching up may have executed it already.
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

    /// Executes the next block of the chain and hands it to the disk.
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

    /// What a block deferred goes into a later one by itself, whatever brought it into this one. Where there is no room for it,
    /// others keep it, and whoever took it in sends it again.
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

    /// Transactions that met something wait until it is gone: they are no work until then. `ended` is how many across groups made room.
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
                // Another group's: nothing that this one does can change that.
                Stopped::Elsewhere => {
                    self.mempool.remove(&id);
                    self.intake.forget(&id);
                }
            }
        }
        // Not all at once: most would be refused again, and crowd others out of blocks.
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

    /// Of those that would lock a free key a few go first, and twice as many after each block in which nobody met it: if one takes it,
    /// all others would be in blocks for nothing.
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

    /// Those that would leave the key free go all at once, and before the others.
    fn unpark_key(&mut self, key: &Key, places: usize) -> usize {
        // Deposits hold a key together: each that ends may make room for others.
        let is_locked = self.ledger.is_locked(key);
        let passing =
            self.mempool.unpark(&Parked::Key(key.clone()), if is_locked { places } else { usize::MAX });
        if passing > 0 && !is_locked {
            self.free_keys.passed_over.insert(key.clone());
            return passing;
        }
        let obstacle = Parked::Lock(key.clone());
        // Whoever claims it goes before the others, who would be refused.
        let claimants = self.mempool.unpark_these(self.ledger.claimants(key), &obstacle, places);
        passing + claimants + self.mempool.unpark(&obstacle, places - claimants)
    }

    /// Signs a result, if this node votes.
    pub(crate) fn own_share(&mut self, outcome: Outcome) -> Option<SealShare> {
        let (me, key) = self.identity.validator.as_ref().filter(|_| !self.screening.holds_shares())?;
        let share = SealShare::sign(outcome, *me, key);
        self.sealing.add_own(share.clone());
        Some(share)
    }

    /// Turns shares into seals as far as they reach.
    pub(crate) fn seal_ready(&mut self, effects: &mut Effects) {
        while let Some(sealed) = self.sealing.next_seal(&self.committee) {
            self.write_seal(sealed, effects);
        }
    }

    /// Whether no block is made, executed or fetched until the disk catches up: what it has not taken yet is held in memory.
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

    /// Hands a seal to the disk, and tells of it unless others did long ago: what they say to other groups and was not heard is offered
    /// again anyway.
    pub(crate) fn write_seal(&mut self, sealed: SealedHeader, effects: &mut Effects) {
        self.screen_seal(&sealed, effects);
        if !self.is_well_behind() {
            self.tell_of(&sealed, effects);
        }
        self.written = self.written.saturating_add(1);
        effects.writes.push((self.written, LedgerWrite::Seal(Box::new(sealed.seal.clone()))));
        self.unwritten.push_back((self.written, Unwritten::Seal(Box::new(sealed))));
    }

    /// The other groups hear what a sealed block says to them; its proposer tells the nodes outside the group.
    fn tell_of(&self, sealed: &SealedHeader, effects: &mut Effects) {
        if self.place() == Some(sealed.header.proposer) {
            effects.gossip.push(Message::SealedHeader(sealed.clone()));
        }
        self.offer(&sealed.seal, effects);
    }

    pub(crate) fn place(&self) -> Option<ValidatorIndex> {
        self.identity.validator.as_ref().map(|(place, _)| *place)
    }

    /// Ledger writes up to `seq` can be read: users may hear of them.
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
        // Final blocks and fetching may have waited for the disk.
        self.deliver(now, effects);
        self.fetch_rest(now, effects);
    }

    /// Planted mistakes: what only what is durable allows.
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

    /// Ledger writes up to `seq` are durable: what is sealed in them is never executed again, so the engine may forget it, and
    /// batches that are in it may leave the disk. Until then both are what a loss of power is made good from.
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
