//! The contents of a proposal: batches and inline transactions, within the block's size and execution budgets.

use super::Sources;
use super::throttle::Throttle;
use super::undecided::UndecidedBlocks;
use crate::batches::BatchEntry;
use crate::context::Context;
use crate::event::Now;
use crate::faults::PlantedFault;
use crate::pool::must_go_inline;
use std::collections::VecDeque;
use witan_consensus::engine::{Draft, Turn};
use witan_ledger::cost::{Budget, Fit};
use witan_ledger::mempool::Wanted;
use witan_ledger::{MAX_NAMED_BATCHES, Origin, Store, clock};
use witan_types::{Batch, BatchName, Hash, HeldBatch, IdentifiedTransaction, Payload};

/// Batch selection for one block.
struct Selection<'a> {
    ready: VecDeque<&'a BatchEntry>,
    selected: Vec<HeldBatch>,
    /// Batches too expensive for any block. Their author underestimated the cost or did not check it.
    oversized: Vec<&'a BatchEntry>,
}

impl Selection<'_> {
    /// Selects batches in order while the block stays within `1 / parts` of its budgets.
    fn fill<S: Store>(&mut self, budget: &mut Budget<'_, S>, parts: usize) {
        while let Some(entry) = self.ready.front().filter(|_| self.selected.len() < MAX_NAMED_BATCHES) {
            let Some(held) = entry.certificate() else { return };
            match budget.charge_certified(&held, entry.transactions(), parts) {
                Fit::Yes | Fit::Last => self.selected.push(held),
                Fit::Never => self.oversized.push(entry),
                Fit::No => return,
            }
            self.ready.pop_front();
        }
    }
}

/// Drafts the block for a turn. Also returns the batches that are too expensive for any block.
pub(super) fn draft<S: Store>(
    cx: &Context<S>,
    now: Now,
    Sources { pool, batches, inbox }: &mut Sources<'_>,
    turn: &Turn,
    undecided: &UndecidedBlocks,
    throttle: &Throttle,
) -> (Draft, Vec<(Hash, Origin)>) {
    let time_ms = clock::propose_time(turn.parent_time_ms, cx.clock_ms(now));
    // The clock that admitted a transaction may be ahead of the block's timestamp.
    let expiries = time_ms..=time_ms.saturating_add(cx.ledger.parameters().max_tx_lifetime_ms);
    let allowance = pool.allowance(cx, time_ms);
    let (store, included, (mempool, sizes)) = (batches.store(), undecided.batches(), pool.for_selection());
    let fits = |name: &BatchName| expiries.contains(&name.until_ms) && !included.contains(&name.digest);
    // A batch may have been certified before the open budget applied to it.
    let has_limits = cx.ledger.open_read_rate().is_some();
    let is_metered =
        |entry: &&BatchEntry| has_limits && entry.transactions().iter().any(|tx| must_go_inline(cx, tx));
    let (oversized, ready): (Vec<_>, Vec<_>) =
        store.ready_round_robin(MAX_NAMED_BATCHES, fits).into_iter().partition(is_metered);
    let mut selection = Selection { ready: ready.into(), selected: Vec::new(), oversized };
    let mut budget = Budget::new(&cx.ledger, sizes);
    for block in turn.ancestors.iter().chain(batches.decided()) {
        let batched = block.payload.named().filter_map(|held| store.transactions(&held.name.digest));
        for tx in batched.flatten().chain(block.payload.transactions()) {
            budget.note_writes(tx);
            if block.header.height > cx.ledger.tip().height {
                allowance.take(cx, tx);
            }
        }
    }
    // Reserve half of the block for inline transactions, if any are pending, however many batches are ready.
    selection.fill(&mut budget, if mempool.has_unparked() { 2 } else { 1 });
    let exclude = |tx: &IdentifiedTransaction| {
        !expiries.contains(&tx.transaction.expires_at_ms)
            || undecided.contains_inline(&tx.id())
            || !(allowance.take(cx, tx) || cx.mutant.is(PlantedFault::ProposalsIgnoreBudget))
    };
    let expensive = !throttle.is_active(mempool, undecided, time_ms);
    let inline = mempool.select(&mut budget, &Wanted { exclude: &exclude, expensive });
    selection.fill(&mut budget, 1);
    let inline = (!inline.is_empty()).then_some(Batch::Inline(inline));
    let batches = selection.selected.into_iter().map(Batch::Named).chain(inline).collect();
    let payload = Payload { batches, envelopes: inbox.envelopes(&cx.ledger, undecided.envelopes()) };
    let oversized =
        selection.oversized.iter().map(|entry| (entry.name.digest, cx.members.origin(entry.author())));
    (Draft { time_ms, payload }, oversized.collect())
}
