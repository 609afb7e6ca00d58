//! In-order delivery of decided blocks to execution. A block waits until all batches that it references are
//! available, and missing ones are fetched from other members.

use crate::event::{Effects, Now};
use crate::message::{BLOCKS_BYTES, MAX_BATCHES_ASKED, Message};
use crate::questions::Questions;
use crate::replica::Replica;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use witan_consensus::engine::Engine;
use witan_ledger::Store;
use witan_types::{
    Batch, BatchName, Block, FaultModel, Hash, HeldBatch, IdentifiedTransaction, NodeId, Payload,
    ValidatorIndex,
};

/// Maximum number of blocks read per member and heartbeat to serve batch requests, because reads delay votes.
const MAX_BLOCKS_READ: usize = 32;

/// Backpressure: with this many decided blocks waiting for the disk, the node suspends consensus. Otherwise
/// the queue would grow for as long as the disk is slower than the group.
const MAX_WAITING: usize = 64;

/// The queue of decided blocks and the state of batch fetching.
#[derive(Debug, Default)]
pub(crate) struct Delivery {
    /// Decided blocks that wait for a batch or for the disk, oldest first.
    waiting: VecDeque<Arc<Block>>,
    /// Outstanding batch requests.
    questions: Questions,
    /// The number of failed batch requests since the last heartbeat.
    retries: usize,
    /// The number of blocks read for each member since the last heartbeat.
    read_for: BTreeMap<NodeId, usize>,
}

impl Delivery {
    /// Decided blocks that wait for a batch or for the disk, oldest first.
    pub(crate) fn waiting(&self) -> &VecDeque<Arc<Block>> {
        &self.waiting
    }

    /// Resets the per-heartbeat limits.
    pub(crate) fn beat(&mut self) {
        self.retries = 0;
        self.read_for.clear();
    }

    /// Counts a block read for `member` and returns whether it is within the limit.
    fn may_read_for(&mut self, member: NodeId) -> bool {
        let read = self.read_for.entry(member).or_default();
        *read += 1;
        *read <= MAX_BLOCKS_READ
    }
}

impl<E: Engine + Send, S: Store + Send> Replica<E, S> {
    /// Queues a decided block. It executes after its predecessors, once its batches are available.
    pub(crate) fn on_decided(&mut self, now: Now, block: Arc<Block>, effects: &mut Effects) {
        for held in block.payload.named() {
            self.batches.decided(&held.name.digest);
        }
        self.delivery.waiting.push_back(block);
        self.deliver(now, effects);
    }

    /// Executes queued blocks until one lacks a batch, and requests that block's missing batches. Also stops
    /// while the disk is behind, because a block's state changes take more memory than the block.
    pub(crate) fn deliver(&mut self, now: Now, effects: &mut Effects) {
        while let Some(block) = self.delivery.waiting.front() {
            // Catch-up may have executed it already.
            if block.header.height > self.ledger.tip().height {
                if self.is_disk_behind() {
                    return;
                }
                let Some(whole) = self.whole(block) else { return self.ask_for_missing(now, effects) };
                let known = Arc::clone(block);
                self.delivery.waiting.pop_front();
                self.batches_executed(&known, &whole);
                self.decide(now, whole, effects);
            } else {
                self.delivery.waiting.pop_front();
            }
        }
        self.delivery.questions.settle(now.tick);
    }

    /// Whether the disk is so far behind that messages to the engine are dropped. Afterwards the node catches
    /// up as it does after any outage.
    pub(crate) fn is_overwhelmed(&self) -> bool {
        self.delivery.waiting.len() >= MAX_WAITING && self.is_disk_behind()
    }

    /// The block with its referenced batches inlined, or `None` if one is missing.
    fn whole(&self, block: &Arc<Block>) -> Option<Arc<Block>> {
        if block.payload.is_whole() {
            return Some(Arc::clone(block));
        }
        let batches = block.payload.batches.iter().map(|batch| match batch {
            Batch::Inline(_) => Some(batch.clone()),
            Batch::Named(held) => self.contents(&held.name.digest).map(Batch::Inline),
        });
        let payload = Payload { batches: batches.collect::<Option<_>>()?, ..block.payload.clone() };
        Some(Arc::new(Block { header: block.header.clone(), payload }))
    }

    /// A batch's transactions, from the batch store or from the executed block that included it.
    fn contents(&self, digest: &Hash) -> Option<Vec<IdentifiedTransaction>> {
        if let Some(transactions) = self.batches.transactions(digest) {
            return Some(transactions.clone());
        }
        let block = self.ledger.block(self.batches.done_at(digest)?)?;
        let batch = block.payload.batches.iter().find(|batch| batch.digest() == *digest)?;
        Some(batch.transactions().to_vec())
    }

    /// Requests the next block's missing batches from one member at a time.
    pub(crate) fn ask_for_missing(&mut self, now: Now, effects: &mut Effects) {
        // Allow one retry per member and heartbeat, to avoid a busy loop when no peer is reachable.
        if self.delivery.retries >= self.validators.len() {
            return;
        }
        let Some(block) = self.delivery.waiting.front() else { return };
        let missing = block.payload.named().filter(|held| self.contents(&held.name.digest).is_none());
        let missing: Vec<&HeldBatch> = missing.take(MAX_BATCHES_ASKED).collect();
        let Some(first) = missing.first() else { return };
        let me = self.identity.node;
        let signers: Vec<ValidatorIndex> = first.held_by.signers.iter().collect();
        let signed = |place: &ValidatorIndex| signers.contains(place);
        // Non-signers are candidates too: a member that had the batch voted without verifying the
        // certificate.
        let (holders, others): (Vec<ValidatorIndex>, Vec<_>) = self.committee.validators().partition(signed);
        let holders = holders.into_iter().chain(others).filter_map(|place| self.validators.get(place.at()));
        let holders: Vec<NodeId> = holders.filter(|node| **node != me).copied().collect();
        let digests = missing.iter().map(|held| held.name.digest).collect();
        if let Some(node) = self.delivery.questions.next(now.tick, &holders) {
            effects.requests.push((node, Message::BatchesRequest(digests)));
        }
    }

    /// Handles a batch response. Keeps only batches that a queued block references; the digest authenticates
    /// them.
    pub(crate) fn on_batches(
        &mut self,
        now: Now,
        from: NodeId,
        lists: Vec<Vec<IdentifiedTransaction>>,
        effects: &mut Effects,
    ) {
        if !self.delivery.questions.is_asked(&from) {
            return;
        }
        let mut has_news = false;
        for list in lists {
            let waiting = self.delivery.waiting.iter().flat_map(|block| block.payload.named());
            let (name, encoding) = BatchName::with_encoding(&list);
            let is_wanted = waiting.map(|held| held.name.digest).any(|digest| digest == name.digest);
            if is_wanted && !self.batches.holds(&name.digest) {
                has_news = true;
                let author = self.place().unwrap_or_default();
                effects.batches.push(self.batches.hold(now.tick, author, name, list, &encoding));
            }
        }
        self.delivery.questions.answered(&from, has_news);
        if has_news {
            self.deliver(now, effects);
        } else {
            self.ask_another(now, effects);
        }
    }

    /// Retries a failed batch request with another member.
    pub(crate) fn on_batches_unanswered(&mut self, now: Now, node: &NodeId, effects: &mut Effects) {
        if self.delivery.questions.is_asked(node) {
            self.delivery.questions.unanswered(now.tick, node);
            self.ask_another(now, effects);
        }
    }

    fn ask_another(&mut self, now: Now, effects: &mut Effects) {
        self.delivery.retries += 1;
        self.ask_for_missing(now, effects);
    }

    /// Serves a batch request from local data, without duplicates and within the response size and read
    /// limits. Returns nothing if the member has used up its quota.
    pub(crate) fn batches_asked_for(
        &mut self,
        now: Now,
        by: NodeId,
        digests: &[Hash],
    ) -> Vec<Vec<IdentifiedTransaction>> {
        if !self.serve(now, by, 0) {
            return Vec::new();
        }
        let (mut lists, mut room) = (Vec::new(), BLOCKS_BYTES);
        for digest in digests.iter().collect::<BTreeSet<_>>() {
            let must_read = !self.batches.holds(digest) && self.batches.done_at(digest).is_some();
            if must_read && !self.delivery.may_read_for(by) {
                break;
            }
            let Some(list) = self.contents(digest) else { continue };
            let bytes: usize = list.iter().map(IdentifiedTransaction::size).sum();
            if bytes > room {
                break;
            }
            room -= bytes;
            lists.push(list);
        }
        self.serve(now, by, BLOCKS_BYTES - room);
        lists
    }

    /// Marks a block's batches as executed. `known` is the block as the engine had it, and `whole` has its
    /// batches inlined. Inline batches count too, because other members may have them by reference and
    /// request them. Crash-fault groups reference no batches.
    pub(crate) fn batches_executed(&mut self, known: &Block, whole: &Block) {
        if self.committee.faults() == FaultModel::Crash {
            return;
        }
        for (batch, contents) in known.payload.batches.iter().zip(&whole.payload.batches) {
            let until = contents.transactions().iter().map(|known| known.transaction.expires_at_ms).max();
            self.batches.executed(whole.header.height, batch.digest(), until.unwrap_or(0));
        }
    }
}
