//! Batch dissemination, which distributes transactions ahead of proposals.
//!
//! The member that accepts transactions batches them and broadcasts the batch. Each receiver verifies it
//! once, persists it and signs an acknowledgement. A quorum of acknowledgements is an availability
//! certificate, with which a block references the batch by name. Votes therefore never wait for transaction
//! data, and no member can stall a leader by withholding it. At low load, transactions go to the mempools
//! unbatched and into blocks inline.
//!
//! The design follows Narwhal (Danezis et al., 2022, section 3): availability first, ordering afterwards.

use crate::batches::Known;
use crate::bypass::Bypass;
use crate::event::{Class, Effects, Now, Outgoing, Recipient, Timer};
use crate::faults::PlantedFault;
use crate::intake::parts;
use crate::message::{MAX_BATCHES_ASKED, Message};
use crate::replica::{Replica, outgoing};
use crate::stretch::{self, USUAL_MOST};
use crate::verify::JudgedBatch;
use std::sync::Arc;
use std::time::Duration;
use witan_consensus::engine::{Engine, Tick};
use witan_ledger::{Origin, Store};
use witan_types::{
    BatchName, Block, FaultModel, Hash, HeldBatch, Holders, IdentifiedTransaction, NodeId, Signature,
    ValidatorIndex,
};

/// The normal batching delay: transactions that arrive within it are sent together.
const GATHER: Duration = Duration::from_millis(5);
/// The batching delay while the previous batch is uncertified or the host is crowded (see `stretch`). Larger
/// batches cost busy members less per transaction.
const GATHER_BUSY: Duration = Duration::from_millis(50);
/// Upper bound on the batching delay, whatever the CPU pressure.
const LONGEST_GATHER: Duration = Duration::from_millis(400);
/// The delay in crash-fault groups. They create no batches, so waiting saves only messages, not signatures.
const GATHER_TRUSTED: Duration = Duration::from_millis(2);
/// The default minimum batch size in bytes. Smaller amounts of transactions are forwarded to mempools
/// unbatched.
pub const MIN_BATCH_BYTES: usize = 4 * 1024;
/// A buffer of this many bytes is flushed without further delay.
const FULL_BATCH_BYTES: usize = 96 * 1024;
/// A batch not executed after this long is retransmitted, and its transactions may be proposed inline.
const OVERDUE: Duration = Duration::from_secs(3);

/// The buffer of outgoing transactions.
#[derive(Debug)]
pub(crate) struct Dissemination {
    min_batch_bytes: usize,
    /// Transactions waiting for the batching delay to end.
    gathered: Vec<IdentifiedTransaction>,
    gathered_bytes: usize,
    /// The time of the last flush.
    left: Option<Tick>,
    /// The digest of the last batch created here.
    newest: Option<Hash>,
    pub(crate) bypass: Bypass,
}

impl Dissemination {
    pub(crate) fn new(min_batch_bytes: usize) -> Dissemination {
        Dissemination {
            min_batch_bytes,
            gathered: Vec::new(),
            gathered_bytes: 0,
            left: None,
            newest: None,
            bypass: Bypass::default(),
        }
    }
}

impl<E: Engine + Send, S: Store + Send> Replica<E, S> {
    /// The signing domain of this group's batch acknowledgements.
    pub(crate) fn holders(&self) -> Holders {
        let tip = self.ledger.tip();
        Holders { chain: tip.chain, group: tip.group, epoch: tip.epoch }
    }

    /// Whether this node creates batches. Crash-fault groups gain nothing from availability certificates.
    fn makes_batches(&self) -> bool {
        self.committee.faults() == FaultModel::Byzantine && self.engine.is_some()
    }

    /// Buffers transactions accepted here for dissemination. A node without an engine forwards them
    /// immediately.
    pub(crate) fn disseminate(&mut self, now: Now, list: Vec<IdentifiedTransaction>, effects: &mut Effects) {
        if list.is_empty() || self.engine.is_none() {
            return self.pass_on(now, list, effects);
        }
        let in_batches = self.makes_batches();
        for known in list.iter().filter(|_| in_batches) {
            // Do not propose it inline meanwhile: peers would have to verify it before they could vote.
            self.mempool.set_batched(&known.id(), true);
        }
        let Dissemination { gathered, gathered_bytes, .. } = &mut self.dissemination;
        *gathered_bytes += list.iter().map(IdentifiedTransaction::size).sum::<usize>();
        gathered.extend(list);
        if *gathered_bytes >= FULL_BATCH_BYTES {
            self.send_gathered(now, effects);
        } else {
            self.gather(now, effects);
        }
    }

    /// Flushes the buffer if the batching delay is over, and otherwise sets a timer for its end.
    pub(crate) fn gather(&mut self, now: Now, effects: &mut Effects) {
        if self.dissemination.gathered.is_empty() {
            return;
        }
        match self.gathering_left(now) {
            Some(left) => effects.timers.push((Timer::Gather, left)),
            None => self.send_gathered(now, effects),
        }
    }

    /// Time left in the batching delay, or `None` if it is over.
    fn gathering_left(&self, now: Now) -> Option<Duration> {
        let Dissemination { newest, left, .. } = &self.dissemination;
        let is_busy =
            self.stretch > USUAL_MOST || newest.is_some_and(|newest| self.batches.is_under_way(&newest));
        let usual = if is_busy { GATHER_BUSY } else { GATHER };
        let wait = match self.makes_batches() {
            true => usual.saturating_mul(self.stretch).min(LONGEST_GATHER),
            false => GATHER_TRUSTED,
        };
        let left = stretch::left_of(wait, (*left)?, now, self.stretch);
        (!left.is_zero()).then_some(left)
    }

    /// Flushes the buffer: as batches, or unbatched if it is below the minimum batch size.
    fn send_gathered(&mut self, now: Now, effects: &mut Effects) {
        let mut list = std::mem::take(&mut self.dissemination.gathered);
        (self.dissemination.gathered_bytes, self.dissemination.left) = (0, Some(now.tick));
        if self.makes_batches() {
            list = self.without_bypassing(list);
        }
        let bytes: usize = list.iter().map(IdentifiedTransaction::size).sum();
        let is_much = bytes >= self.dissemination.min_batch_bytes;
        let Some(me) = self.place().filter(|_| is_much && self.makes_batches()) else {
            list.extend(self.release_bypassing());
            return self.send_one_by_one(now, list, effects);
        };
        for part in parts(list) {
            let (name, encoding) = BatchName::with_encoding(&part);
            if !self.batches.wants(me, &name) {
                self.send_one_by_one(now, part, effects);
                continue;
            }
            self.dissemination.newest = Some(name.digest);
            effects.send.push(outgoing(Class::Transactions, &Message::Batch(part.clone())));
            effects.batches.push(self.batches.hold(now.tick, me, name, part, &encoding));
            self.batches.carries(&name.digest);
        }
        self.send_bypassing(now, effects);
    }

    pub(crate) fn send_one_by_one(
        &mut self,
        now: Now,
        list: Vec<IdentifiedTransaction>,
        effects: &mut Effects,
    ) {
        for known in &list {
            self.mempool.set_batched(&known.id(), false);
        }
        self.pass_on(now, list, effects);
    }

    /// Persists a member's verified batch. The acknowledgement follows once the batch is durable.
    pub(crate) fn on_batch(&mut self, now: Now, from: NodeId, batch: JudgedBatch, effects: &mut Effects) {
        let JudgedBatch { author, name, transactions, encoding } = batch;
        if self.batches.is_durable(&name) {
            // A retransmission means that the sender has not received the acknowledgement.
            return self.acknowledge(&name, from, effects);
        }
        let latest = self.latest_expiry(now);
        // No block can include an expired batch, so persisting it would be wasted work.
        let fits = name.until_ms > self.ledger.tip().time_ms && name.until_ms <= latest;
        if !self.makes_batches() || !fits || !self.batches.wants(author, &name) {
            return;
        }
        for known in &transactions {
            // A transaction already in the mempool stays eligible inline, so an author cannot censor it by
            // withholding the batch.
            if self.take_in(latest, Origin::Peer(from), known).is_new() {
                self.mempool.set_batched(&known.id(), true);
            }
        }
        effects.batches.push(self.batches.hold(now.tick, author, name, transactions, &encoding));
        self.batches.carries(&name.digest);
        if self.planted.is(PlantedFault::HeldBeforeDurable) {
            self.acknowledge(&name, from, effects);
        }
        self.deliver(now, effects);
    }

    fn acknowledge(&self, name: &BatchName, to: NodeId, effects: &mut Effects) {
        let Some((me, key)) = &self.identity.validator else { return };
        let (by, signature) = (*me, name.sign(&self.holders(), key));
        let bytes = Message::BatchHeld { name: *name, by, signature }.bytes();
        effects.send.push(Outgoing { to: Recipient::Node(to), class: Class::Consensus, bytes });
    }

    /// Acknowledges the batches up to `number`, which have become durable.
    pub(crate) fn on_batches_durable(&mut self, now: Now, number: u64, effects: &mut Effects) {
        for (author, name) in self.batches.durable_up_to(number) {
            let Some((me, key)) = &self.identity.validator else { return };
            let node = self.validators.get(author.at()).copied();
            if author == *me {
                let signature = name.sign(&self.holders(), key);
                self.on_held(now, &name, *me, signature, effects);
            } else if let Some(node) = node {
                self.acknowledge(&name, node, effects);
            }
        }
    }

    /// Counts a verified acknowledgement of this node's batch, and broadcasts the certificate on reaching a
    /// quorum.
    pub(crate) fn on_held(
        &mut self,
        now: Now,
        name: &BatchName,
        by: ValidatorIndex,
        signature: Signature,
        effects: &mut Effects,
    ) {
        if let Some(held) = self.batches.acknowledged(name, by, signature, self.committee.quorum()) {
            effects.send.push(outgoing(Class::Consensus, &Message::BatchReady(held.clone())));
            self.on_batch_ready(now, held);
            self.gather(now, effects);
        }
    }

    /// Handles a verified availability certificate.
    pub(crate) fn on_batch_ready(&mut self, now: Now, held: HeldBatch) {
        let digest = held.name.digest;
        if !self.batches.certified(now.tick, held, self.ledger.tip().time_ms) {
            return;
        }
        // The certificate may arrive after the batch was decided or all its transactions were executed.
        let mut waiting = self.delivery.waiting().iter();
        if waiting.any(|block| block.payload.named().any(|held| held.name.digest == digest)) {
            self.batches.decided(&digest);
        } else {
            let ledger = &self.ledger;
            self.batches.put_aside_if_spent(&digest, |known| ledger.is_seen(known));
        }
    }

    /// Removes spent batches from the ready queue.
    pub(crate) fn put_spent_aside(&mut self) {
        let ledger = &self.ledger;
        self.batches.put_spent_aside(|known| ledger.is_seen(known));
    }

    /// Whether every batch that the block references will be available for execution: it is durable here or
    /// has a valid certificate.
    pub(crate) fn are_held(&self, block: &Block) -> bool {
        let holders = self.holders();
        block
            .payload
            .named()
            .all(|held| self.batches.is_durable(&held.name) || held.verify(&holders, &self.committee).is_ok())
    }

    /// Runs once a second. Makes the transactions of overdue batches eligible inline. Resends this node's own
    /// overdue batches to the members that have not acknowledged them, or rebroadcasts the certificate if
    /// there is one.
    pub(crate) fn batches_again(&mut self, now: Now, effects: &mut Effects) {
        let before = Tick(now.tick.0.saturating_sub(OVERDUE));
        let me = self.place();
        self.delivery.beat();
        let mut sent = 0;
        for released in self.batches.overdue(before).flat_map(Known::release) {
            self.mempool.set_batched(&released.id(), false);
        }
        for known in self.batches.overdue(before) {
            if known.author() != me || sent >= MAX_BATCHES_ASKED {
                continue;
            }
            sent += 1;
            known.sent(now.tick);
            if let Some(held) = known.held() {
                effects.send.push(outgoing(Class::Consensus, &Message::BatchReady(held)));
                continue;
            }
            let bytes = Message::Batch(known.transactions().to_vec()).bytes();
            for (place, node) in self.committee.validators().zip(&self.validators) {
                if !known.is_acknowledged_by(place) && Some(place) != me {
                    let (to, bytes) = (Recipient::Node(*node), Arc::clone(&bytes));
                    effects.send.push(Outgoing { to, class: Class::Transactions, bytes });
                }
            }
        }
        self.send_bypassing(now, effects);
        self.deliver(now, effects);
    }

    /// Restores the stored batches at startup. Also marks as executed the batches of recent and unsealed
    /// blocks, which later blocks may reference again and peers may still need.
    pub(crate) fn restore_batches(&mut self, now: Now, stored: Vec<(u64, Vec<u8>)>, effects: &mut Effects) {
        if self.committee.faults() != FaultModel::Byzantine {
            return;
        }
        let tip = self.ledger.tip().clone();
        let lifetime_ms = self.ledger.parameters().max_tx_lifetime_ms;
        for height in (1..=tip.height).rev() {
            let Some(block) = self.ledger.block(height) else { break };
            let is_old = block.header.time_ms.saturating_add(lifetime_ms) < tip.time_ms;
            if is_old && height <= self.sealing.sealed() {
                break;
            }
            self.batches_executed(&block, &block);
        }
        for (number, bytes) in stored {
            match read_stored(&bytes) {
                Some((author, list)) => {
                    let name = self.batches.restore(now.tick, number, author, list);
                    if let Some((me, key)) = self.identity.validator.clone().filter(|(me, _)| *me == author) {
                        let signature = name.sign(&self.holders(), &key);
                        self.on_held(now, &name, me, signature, effects);
                    }
                }
                None => effects.forget_batches.push(number),
            }
        }
    }
}

/// Decodes a stored batch into its author and transactions.
fn read_stored(bytes: &[u8]) -> Option<(ValidatorIndex, Vec<IdentifiedTransaction>)> {
    let (author, encoding) = bytes.split_first_chunk()?;
    Some((ValidatorIndex(u16::from_le_bytes(*author)), borsh::from_slice(encoding).ok()?))
}
