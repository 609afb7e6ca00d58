//! The contents of a proposal: batches and inline transactions, within the block's size and execution budgets.

use crate::batches::{Batches, Known};
use crate::event::Now;
use crate::replica::Replica;
use std::collections::VecDeque;
use witan_consensus::engine::{Draft, Engine, Turn};
use witan_ledger::cost::{Budget, Fit};
use witan_ledger::mempool::Wanted;
use witan_ledger::{MAX_NAMED_BATCHES, Origin, Store, clock};
use witan_types::{Batch, BatchName, Block, Hash, HeldBatch, IdentifiedTransaction, Payload};

/// Batch selection for one block.
struct Naming<'a> {
    ready: VecDeque<&'a Known>,
    named: Vec<HeldBatch>,
    /// Batches too expensive for any block. Their author underestimated the cost or did not check it.
    oversized: Vec<(Hash, Origin)>,
}

impl Naming<'_> {
    /// Selects batches in order while the block stays within `1 / parts` of its budgets.
    fn fill<S: Store>(
        &mut self,
        budget: &mut Budget<'_, S>,
        parts: usize,
        origin: impl Fn(&Known) -> Origin,
    ) {
        while let Some(known) = self.ready.front().filter(|_| self.named.len() < MAX_NAMED_BATCHES) {
            match budget.charge_batch(&known.name, known.transactions(), parts) {
                Fit::Yes | Fit::Last => self.named.extend(known.held()),
                Fit::Never => self.oversized.push((known.name.digest, origin(known))),
                Fit::No => return,
            }
            self.ready.pop_front();
        }
    }
}

impl<E: Engine + Send, S: Store + Send> Replica<E, S> {
    /// Drafts the block for this turn.
    pub(super) fn draft(&mut self, now: Now, turn: &Turn) -> Draft {
        let time_ms =
            clock::propose_time(turn.parent_time_ms, self.catch_up.median_clock(now, &self.validators));
        // The clock that admitted a transaction may be ahead of the block's timestamp.
        let expiry_ms = time_ms..=time_ms.saturating_add(self.ledger.parameters().max_tx_lifetime_ms);
        let (carried, expensive) = (self.proposing.carried_batches(), !self.is_throttled(time_ms));
        let fits = |name: &BatchName| expiry_ms.contains(&name.until_ms) && !carried.contains(&name.digest);
        let ready = self.batches.ready_in_turn(MAX_NAMED_BATCHES, fits).into();
        let mut naming = Naming { ready, named: Vec::new(), oversized: Vec::new() };
        let origin = |known: &Known| {
            let author = known.author().and_then(|author| self.validators.get(author.at()));
            author.map_or(Origin::Local, |node| Origin::Peer(*node))
        };
        let mut budget = Budget::new(&self.ledger, &mut self.sizes);
        for block in turn.ancestors.iter().chain(self.delivery.waiting()) {
            contents(block, &self.batches).for_each(|known| budget.note_writes(known));
        }
        // Reserve half of the block for inline transactions, if any are pending, however many batches are
        // ready.
        naming.fill(&mut budget, if self.mempool.has_unparked() { 2 } else { 1 }, origin);
        let exclude = |known: &IdentifiedTransaction| {
            !expiry_ms.contains(&known.transaction.expires_at_ms) || self.proposing.is_repeated(&known.id())
        };
        let inline = self.mempool.select(&mut budget, &Wanted { exclude: &exclude, expensive });
        naming.fill(&mut budget, 1, origin);
        let Naming { named, oversized, .. } = naming;
        self.dissolve(now, oversized);
        let inline = (!inline.is_empty()).then_some(Batch::Inline(inline));
        let batches = named.into_iter().map(Batch::Named).chain(inline).collect();
        Draft { time_ms, payload: Payload { batches, envelopes: self.envelopes() } }
    }

    /// Splits these batches into individual mempool transactions.
    fn dissolve(&mut self, now: Now, batches: Vec<(Hash, Origin)>) {
        for (digest, origin) in batches {
            let latest = self.latest_expiry(now);
            for known in self.batches.dissolve(&digest) {
                self.take_in(latest, origin, &known);
                self.mempool.set_batched(&known.id(), false);
            }
            self.proposing.look_again();
        }
    }
}

/// The transactions of a block, including those of the referenced batches that are available locally.
fn contents<'a>(block: &'a Block, batches: &'a Batches) -> impl Iterator<Item = &'a IdentifiedTransaction> {
    let named = block.payload.named().filter_map(|held| batches.transactions(&held.name.digest));
    named.flatten().chain(block.payload.transactions())
}
