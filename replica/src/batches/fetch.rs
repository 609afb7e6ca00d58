//! Requests for the batches that a decided block lacks, and responses to other members' requests.

use super::Batches;
use crate::context::{Context, Step};
use crate::event::Now;
use crate::message::{BLOCKS_BYTES, BatchContents, MAX_BATCHES_ASKED, Message};
use crate::retry::Requests;
use std::collections::{BTreeMap, BTreeSet};
use witan_ledger::{Ledger, Store};
use witan_types::{BatchName, Hash, HeldBatch, IdentifiedTransaction, NodeId};

/// Maximum number of blocks read per member and heartbeat to serve batch requests, because reads delay votes.
const MAX_BLOCKS_READ: usize = 32;

#[derive(Debug, Default)]
pub(crate) struct BatchFetcher {
    requests: Requests,
    /// The number of failed requests since the last heartbeat.
    retries: usize,
    /// The number of blocks read for each member since the last heartbeat.
    blocks_read: BTreeMap<NodeId, usize>,
}

impl BatchFetcher {
    /// Resets the per-heartbeat limits.
    pub(crate) fn on_heartbeat(&mut self) {
        self.retries = 0;
        self.blocks_read.clear();
    }

    /// Requests the next decided block's missing batches from one member at a time.
    pub(crate) fn request<S: Store>(&mut self, cx: &Context<S>, step: &mut Step, batches: &Batches) {
        // Allow one retry per member and heartbeat, to avoid a busy loop when no peer is reachable.
        let Some(block) = batches.decided.front().filter(|_| self.retries < cx.members.nodes().len()) else {
            return;
        };
        let missing =
            block.payload.named().filter(|held| batches.contents(&cx.ledger, &held.name.digest).is_none());
        let missing: Vec<&HeldBatch> = missing.take(MAX_BATCHES_ASKED).collect();
        let Some(first) = missing.first() else { return };
        // Non-signers are candidates too: a member that had the batch voted without verifying the certificate.
        let others = cx.members.iter().filter(|(_, node)| *node != cx.members.own_node());
        let (signers, rest): (Vec<_>, Vec<_>) =
            others.partition(|(index, _)| first.held_by.signers.contains(*index));
        let candidates: Vec<NodeId> = signers.into_iter().chain(rest).map(|(_, node)| node).collect();
        if let Some(node) = self.requests.next(step.now.tick, &candidates) {
            let digests = missing.iter().map(|held| held.name.digest).collect();
            step.effects.requests.push((node, Message::BatchesRequest(digests)));
        }
    }

    /// Cancels recent requests, because no batch is missing.
    pub(crate) fn cancel(&mut self, now: Now) {
        self.requests.cancel_recent(now.tick);
    }

    /// Stores the batches of a response that a decided block references; the digest authenticates them.
    /// Returns whether there were any, and otherwise tries another member.
    pub(crate) fn on_response<S: Store>(
        &mut self,
        cx: &Context<S>,
        step: &mut Step,
        batches: &mut Batches,
        from: NodeId,
        lists: Vec<BatchContents>,
    ) -> bool {
        if !self.requests.is_pending(&from) {
            return false;
        }
        let (mut is_useful, author) = (false, cx.members.own_index().unwrap_or_default());
        for BatchContents(list) in lists {
            let (name, encoding) = BatchName::with_encoding(&list);
            if batches.is_awaited(&name.digest) && !batches.store.contains(&name.digest) {
                is_useful = true;
                step.effects.batches.push(batches.store.insert(step.now.tick, author, name, list, &encoding));
            }
        }
        self.requests.on_response(&from, is_useful);
        if !is_useful {
            self.retries += 1;
            self.request(cx, step, batches);
        }
        is_useful
    }

    /// Retries a failed request with another member.
    pub(crate) fn on_failure<S: Store>(
        &mut self,
        cx: &Context<S>,
        step: &mut Step,
        batches: &Batches,
        node: &NodeId,
    ) {
        if self.requests.is_pending(node) {
            self.requests.on_failure(step.now.tick, node);
            self.retries += 1;
            self.request(cx, step, batches);
        }
    }

    /// Serves a request without duplicates, within the response size and read limits. Also returns the size.
    pub(crate) fn serve<S: Store>(
        &mut self,
        ledger: &Ledger<S>,
        batches: &Batches,
        to: NodeId,
        digests: &[Hash],
    ) -> (Vec<BatchContents>, usize) {
        let (mut lists, mut total) = (Vec::new(), 0);
        for digest in digests.iter().collect::<BTreeSet<_>>() {
            if !batches.store.contains(digest) && batches.store.executed_at(digest).is_some() {
                let read = self.blocks_read.entry(to).or_default();
                *read += 1;
                if *read > MAX_BLOCKS_READ {
                    break;
                }
            }
            let Some(list) = batches.contents(ledger, digest) else { continue };
            let bytes: usize = list.iter().map(IdentifiedTransaction::size).sum();
            if total + bytes > BLOCKS_BYTES {
                break;
            }
            total += bytes;
            lists.push(BatchContents(list));
        }
        (lists, total)
    }
}
