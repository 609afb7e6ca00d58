//! Batch dissemination, which distributes transactions ahead of proposals.
//!
//! The member that accepts transactions batches them and broadcasts the batch. Each receiver verifies it
//! once, persists it and signs an acknowledgement. A quorum of acknowledgements is an availability
//! certificate, with which a block references the batch by name. Votes therefore never wait for transaction
//! data, and no member can stall a leader by withholding it. At low load, transactions go to the mempools
//! unbatched and into blocks inline.
//!
//! The design follows Narwhal (Danezis et al., 2022, section 3): availability first, ordering afterwards.

mod buffer;
mod bypass;
mod fetch;
mod store;

pub use buffer::MIN_BATCH_BYTES;
pub(crate) use fetch::BatchFetcher;
pub use store::decode_stored_batch;
pub(crate) use store::{BatchEntry, BatchStore};

use crate::context::{Context, Step};
use crate::event::{Class, Outgoing, Recipient, Timer};
use crate::faults::PlantedFault;
use crate::message::{MAX_BATCHES_ASKED, Message, chunks};
use crate::pool::{Offer, Pool, must_go_inline};
use crate::verify::VerifiedBatch;
use buffer::Buffer;
use bypass::Bypass;
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;
use witan_consensus::engine::Tick;
use witan_ledger::{Ledger, Origin, Store};
use witan_types::{
    Batch, BatchName, Block, Hash, Height, HeldBatch, IdentifiedTransaction, NodeId, Payload, Signature,
    ValidatorIndex,
};

/// A batch not executed after this long is retransmitted, and its transactions may be proposed inline.
const OVERDUE: Duration = Duration::from_secs(3);

/// The most acknowledgements that wait for a remote signer. The oldest is dropped, which is like losing the message.
const MAX_UNSIGNED: usize = 128;

/// The batches known to this node, and the decided blocks that wait for them.
#[derive(Debug)]
pub(crate) struct Batches {
    store: BatchStore,
    buffer: Buffer,
    bypass: Bypass,
    /// The digest of the last batch created here.
    newest: Option<Hash>,
    decided: VecDeque<Arc<Block>>,
    /// The acknowledgements that wait for the remote signer, each with its recipient, which may be this node.
    unsigned: VecDeque<(BatchName, NodeId)>,
}

/// Whether this node creates batches. Crash-fault groups gain nothing from availability certificates.
fn makes_batches<S>(cx: &Context<S>) -> bool {
    cx.members.is_bft() && cx.has_engine
}

fn send_unbatched<S>(cx: &Context<S>, step: &mut Step, pool: &mut Pool, list: Vec<IdentifiedTransaction>) {
    list.iter().for_each(|tx| pool.set_batched(&tx.id(), false));
    pool.forward(cx, step, list);
}

impl Batches {
    pub(crate) fn new(min_batch_bytes: usize) -> Batches {
        let (store, bypass, decided, unsigned) = Default::default();
        Batches { store, buffer: Buffer::new(min_batch_bytes), bypass, newest: None, decided, unsigned }
    }

    pub(crate) fn store(&self) -> &BatchStore {
        &self.store
    }

    /// Restores the stored batches at startup. Also marks as executed the batches of recent and unsealed
    /// blocks, which later blocks may reference again and peers may still need.
    pub(crate) fn restore<S: Store>(
        &mut self,
        cx: &Context<S>,
        step: &mut Step,
        pool: &mut Pool,
        sealed: Height,
        stored: Vec<(u64, Vec<u8>)>,
    ) {
        let (tip, lifetime_ms) = (cx.ledger.tip(), cx.ledger.parameters().max_tx_lifetime_ms);
        let heights = (1..=tip.height).rev().take_while(|_| cx.members.is_bft());
        for block in heights.map_while(|height| cx.ledger.block(height)) {
            if block.header.time_ms.saturating_add(lifetime_ms) < tip.time_ms && block.header.height <= sealed
            {
                break;
            }
            self.mark_executed(cx, &block, &block);
        }
        for (number, bytes) in stored {
            match self.store.restore(step.now.tick, number, &bytes) {
                Some((author, name)) if cx.members.own_index() == Some(author) && cx.members.is_bft() => {
                    self.acknowledge(cx, step, pool, name, cx.members.own_node());
                }
                Some(_) => {}
                None => step.effects.forget_batches.push(number),
            }
        }
    }

    /// Starts an epoch: drops the blocks that the old engine decided too late, and returns the transactions of all
    /// unexecuted batches to the mempool.
    pub(crate) fn on_epoch<S: Store>(&mut self, cx: &Context<S>, step: &mut Step, pool: &mut Pool) {
        (self.decided, self.bypass, self.newest, self.unsigned) = Default::default();
        self.buffer.take(step.now);
        let latest = cx.latest_expiry(step.now);
        for tx in self.store.retire_all() {
            pool.offer(cx, latest, Origin::Local, &tx);
        }
        pool.on_epoch(cx, step);
    }

    /// Buffers transactions accepted here. A node without an engine forwards them immediately.
    pub(crate) fn disseminate<S: Store>(
        &mut self,
        cx: &Context<S>,
        step: &mut Step,
        pool: &mut Pool,
        list: Vec<IdentifiedTransaction>,
    ) {
        if list.is_empty() || !cx.has_engine {
            return pool.forward(cx, step, list);
        }
        if makes_batches(cx) {
            // Do not propose them inline meanwhile: peers would have to verify them before they could vote.
            list.iter().for_each(|tx| pool.set_batched(&tx.id(), true));
        }
        self.buffer.extend(list);
        self.flush_if_due(cx, step, pool);
    }

    /// Flushes the buffer if it is full, its transactions are alone or the batching delay is over, and otherwise sets a timer.
    pub(crate) fn flush_if_due<S: Store>(&mut self, cx: &Context<S>, step: &mut Step, pool: &mut Pool) {
        let is_busy = self.newest.is_some_and(|newest| self.store.is_uncertified(&newest));
        let is_alone = self.buffer.is_alone(pool.mempool(), cx.stretch)
            && !cx.mutant.is(PlantedFault::LoneTransactionWaits);
        match self.buffer.delay(step.now, cx.stretch, makes_batches(cx), is_busy) {
            Some(Duration::ZERO) => self.flush(cx, step, pool),
            Some(_) if is_alone || cx.mutant.is(PlantedFault::ForwardsEachSubmission) => {
                self.flush(cx, step, pool)
            }
            Some(delay) => step.effects.timers.push((Timer::Gather, delay)),
            None => {}
        }
    }

    /// Sends the buffer as batches, or unbatched if it is below the minimum batch size.
    fn flush<S: Store>(&mut self, cx: &Context<S>, step: &mut Step, pool: &mut Pool) {
        let mut list = self.buffer.take(step.now);
        if makes_batches(cx) {
            list = self.bypass.divert(cx, &self.store, pool.mempool(), list);
        }
        let Some(me) = cx.members.own_index().filter(|_| makes_batches(cx) && self.buffer.fills_batch(&list))
        else {
            list.extend(self.bypass.release(&cx.members, &self.store, pool.mempool()));
            return send_unbatched(cx, step, pool, list);
        };
        for chunk in chunks(list) {
            let (name, encoding) = BatchName::with_encoding(&chunk);
            if !self.store.accepts(me, &name) {
                send_unbatched(cx, step, pool, chunk);
                continue;
            }
            self.newest = Some(name.digest);
            step.send(Recipient::Validators, Class::Transactions, &Message::Batch(chunk.clone()));
            step.effects.batches.push(self.store.insert(step.now.tick, me, name, chunk, &encoding));
            self.store.reserve(&name.digest);
        }
        self.send_bypassed(cx, step, pool);
    }

    fn send_bypassed<S>(&mut self, cx: &Context<S>, step: &mut Step, pool: &mut Pool) {
        let released = self.bypass.release(&cx.members, &self.store, pool.mempool());
        send_unbatched(cx, step, pool, released);
    }

    /// Persists a member's batch, and returns whether it was accepted. The acknowledgement follows once the
    /// batch is durable.
    pub(crate) fn on_batch<S: Store>(
        &mut self,
        cx: &Context<S>,
        step: &mut Step,
        pool: &mut Pool,
        from: NodeId,
        batch: VerifiedBatch,
    ) -> bool {
        let VerifiedBatch { author, name, transactions, encoding } = batch;
        if self.store.is_durable(&name) {
            // A retransmission means that the sender has not received the acknowledgement.
            self.acknowledge(cx, step, pool, name, from);
            return false;
        }
        let latest = cx.latest_expiry(step.now);
        // No block can include an expired batch, so persisting it would be wasted work.
        let is_live = name.until_ms > cx.ledger.tip().time_ms && name.until_ms <= latest;
        // A member with an older release could not decode the block that names it.
        let is_premature = transactions.iter().any(|tx| cx.ledger.lacks_protocol(&tx.transaction).is_some());
        // A leader that has only the certificate could not keep it within the open budget.
        let is_metered = transactions.iter().any(|tx| must_go_inline(cx, tx));
        if !makes_batches(cx) || !is_live || is_premature || is_metered || !self.store.accepts(author, &name)
        {
            return false;
        }
        for tx in &transactions {
            // A transaction already in the mempool stays eligible inline, so an author cannot censor it by
            // withholding the batch.
            if pool.offer(cx, latest, Origin::Peer(from), tx) == Offer::Added {
                pool.set_batched(&tx.id(), true);
            }
        }
        step.effects.batches.push(self.store.insert(step.now.tick, author, name, transactions, &encoding));
        self.store.reserve(&name.digest);
        if cx.mutant.is(PlantedFault::HeldBeforeDurable) {
            self.acknowledge(cx, step, pool, name, from);
        }
        true
    }

    /// Acknowledges the batches up to `number`, which have become durable.
    pub(crate) fn on_durable<S: Store>(
        &mut self,
        cx: &Context<S>,
        step: &mut Step,
        pool: &mut Pool,
        number: u64,
    ) {
        for (author, name) in self.store.durable_up_to(number) {
            if let Some(node) = cx.members.node(author) {
                self.acknowledge(cx, step, pool, name, node);
            }
        }
    }

    fn acknowledge<S: Store>(
        &mut self,
        cx: &Context<S>,
        step: &mut Step,
        pool: &mut Pool,
        name: BatchName,
        to: NodeId,
    ) {
        let Some((by, key)) = cx.members.signer() else { return };
        if !key.is_remote() {
            self.deliver(cx, step, pool, (name, to), (by, name.sign(&cx.members.holders(), key)));
        } else if !self.unsigned.contains(&(name, to)) {
            self.unsigned.push_back((name, to));
            self.unsigned.drain(..self.unsigned.len().saturating_sub(MAX_UNSIGNED));
        }
    }

    fn deliver<S: Store>(
        &mut self,
        cx: &Context<S>,
        step: &mut Step,
        pool: &mut Pool,
        (name, to): (BatchName, NodeId),
        (by, signature): (ValidatorIndex, Signature),
    ) {
        if to == cx.members.own_node() {
            self.on_acknowledged(cx, step, pool, &name, (by, signature));
        } else {
            step.send(Recipient::Node(to), Class::Consensus, &Message::BatchHeld { name, by, signature });
        }
    }

    /// The batches whose acknowledgement waits for the remote signer.
    pub(crate) fn unsigned(&self) -> impl Iterator<Item = &BatchName> {
        self.unsigned.iter().map(|(name, _)| name)
    }

    /// Delivers an acknowledgement that the signer has answered, unless the batch was deleted meanwhile.
    pub(crate) fn on_signed<S: Store>(
        &mut self,
        cx: &Context<S>,
        step: &mut Step,
        pool: &mut Pool,
        name: BatchName,
        signed: Option<(ValidatorIndex, Signature)>,
    ) {
        let index = self.unsigned.iter().position(|(waiting, _)| *waiting == name);
        let waiting = index.and_then(|index| self.unsigned.remove(index));
        if let Some((waiting, signed)) = waiting.zip(signed).filter(|_| self.store.is_durable(&name)) {
            self.deliver(cx, step, pool, waiting, signed);
        }
    }

    /// Counts a verified acknowledgement of this node's batch, and broadcasts the certificate at a quorum.
    pub(crate) fn on_acknowledged<S: Store>(
        &mut self,
        cx: &Context<S>,
        step: &mut Step,
        pool: &mut Pool,
        name: &BatchName,
        (by, signature): (ValidatorIndex, Signature),
    ) {
        if let Some(held) = self.store.acknowledged(name, by, signature, cx.members.committee().quorum()) {
            step.send(Recipient::Validators, Class::Consensus, &Message::BatchReady(held.clone()));
            self.on_certificate(&cx.ledger, step.now.tick, held);
            self.flush_if_due(cx, step, pool);
        }
    }

    /// Handles a verified availability certificate.
    pub(crate) fn on_certificate<S: Store>(&mut self, ledger: &Ledger<S>, now: Tick, held: HeldBatch) {
        let digest = held.name.digest;
        if !self.store.certified(now, held, ledger.tip().time_ms) {
            return;
        }
        // The certificate may arrive after the batch was decided or all its transactions were executed.
        if self.is_awaited(&digest) {
            self.store.decided(&digest);
        } else {
            self.store.retire_if_spent(&digest, |tx| ledger.is_seen(tx));
        }
    }

    /// Whether a decided block that is not executed yet references the batch.
    fn is_awaited(&self, digest: &Hash) -> bool {
        self.decided.iter().flat_map(|block| block.payload.named()).any(|held| held.name.digest == *digest)
    }

    /// Makes the transactions of overdue batches eligible inline. Resends this node's own overdue batches to
    /// the members that have not acknowledged them, or rebroadcasts the certificate if there is one.
    pub(crate) fn on_heartbeat<S: Store>(&mut self, cx: &Context<S>, step: &mut Step, pool: &mut Pool) {
        let (before, me) = (Tick(step.now.tick.0.saturating_sub(OVERDUE)), cx.members.own_index());
        for tx in self.store.overdue(before, me).flat_map(BatchEntry::release) {
            pool.set_batched(&tx.id(), false);
        }
        for entry in
            self.store.overdue(before, me).filter(|entry| entry.author() == me).take(MAX_BATCHES_ASKED)
        {
            entry.sent(step.now.tick, OVERDUE);
            if let Some(held) = entry.certificate() {
                step.send(Recipient::Validators, Class::Consensus, &Message::BatchReady(held));
                continue;
            }
            let bytes = Message::Batch(entry.transactions().to_vec()).bytes();
            for (index, node) in cx.members.iter() {
                if !entry.is_acknowledged_by(index) && Some(index) != me {
                    let (to, bytes) = (Recipient::Node(node), Arc::clone(&bytes));
                    step.effects.send.push(Outgoing { to, class: Class::Transactions, bytes });
                }
            }
        }
        self.store.on_heartbeat(cx.ledger.parameters());
        self.send_bypassed(cx, step, pool);
    }

    /// Removes a batch that is too expensive for any block from the ready queue, and returns its transactions.
    pub(crate) fn dissolve(&mut self, digest: &Hash) -> Vec<IdentifiedTransaction> {
        self.store.dissolve(digest)
    }

    /// Decided blocks that wait for a batch or for the disk, oldest first.
    pub(crate) fn decided(&self) -> &VecDeque<Arc<Block>> {
        &self.decided
    }

    pub(crate) fn push_decided(&mut self, block: Arc<Block>) {
        block.payload.named().for_each(|held| self.store.decided(&held.name.digest));
        self.decided.push_back(block);
    }

    pub(crate) fn pop_decided(&mut self) -> Option<Arc<Block>> {
        self.decided.pop_front()
    }

    /// The block with its referenced batches inlined, or `None` if one is missing.
    pub(crate) fn inline<S: Store>(&self, ledger: &Ledger<S>, block: &Arc<Block>) -> Option<Arc<Block>> {
        if block.payload.is_whole() {
            return Some(Arc::clone(block));
        }
        let batches = block.payload.batches.iter().map(|batch| match batch {
            Batch::Inline(_) => Some(batch.clone()),
            Batch::Named(held) => self.contents(ledger, &held.name.digest).map(Batch::Inline),
        });
        let payload = Payload { batches: batches.collect::<Option<_>>()?, ..block.payload.clone() };
        Some(Arc::new(Block { header: block.header.clone(), payload }))
    }

    /// A batch's transactions, from the batch store or from the executed block that included it.
    fn contents<S: Store>(&self, ledger: &Ledger<S>, digest: &Hash) -> Option<Vec<IdentifiedTransaction>> {
        if let Some(transactions) = self.store.transactions(digest) {
            return Some(transactions.clone());
        }
        let block = ledger.block(self.store.executed_at(digest)?)?;
        let batch = block.payload.batches.iter().find(|batch| batch.digest() == *digest)?;
        Some(batch.transactions().to_vec())
    }

    /// Marks a block's batches as executed. `inlined` is `block` with its batches inlined. Inline batches
    /// count too, because other members may have them by reference and request them.
    pub(crate) fn mark_executed<S>(&mut self, cx: &Context<S>, block: &Block, inlined: &Block) {
        let batches = block.payload.batches.iter().zip(&inlined.payload.batches);
        for (batch, contents) in batches.filter(|_| cx.members.is_bft()) {
            let until = contents.transactions().iter().map(|tx| tx.transaction.expires_at_ms).max();
            self.store.executed(block.header.height, batch.digest(), until.unwrap_or(0));
        }
    }

    /// Retires the batches that an executed block made redundant, and sends the transactions that waited for them.
    pub(crate) fn on_executed<S: Store>(&mut self, cx: &Context<S>, step: &mut Step, pool: &mut Pool) {
        self.store.retire_spent(|tx| cx.ledger.is_seen(tx));
        self.send_bypassed(cx, step, pool);
    }

    /// Deletes the batches that no restart needs, given a durable seal at height `stable`.
    pub(crate) fn on_stable<S: Store>(&mut self, cx: &Context<S>, step: &mut Step, stable: Height) {
        step.effects.forget_batches.extend(self.store.forget(stable, cx.ledger.tip().time_ms));
    }
}
