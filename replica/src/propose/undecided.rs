//! Block proposal: the leader's pending turn, and tracking of undecided blocks so that proposals do not
//! repeat their contents. `pacing` decides when to propose, and `drafting` selects the contents.

mod drafting;
mod pacing;
mod throttle;

use crate::event::{Effects, Now, Timer};
use crate::replica::Replica;
use crate::sealing::MAX_UNSEALED;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use throttle::Throttle;
use witan_consensus::engine::{Engine, Input, Tick, Turn};
use witan_ledger::Store;
use witan_types::{
    BatchName, Block, BlockId, GroupId, Hash, Header, Height, IdentifiedTransaction, Payload, TxId,
};

/// Maximum number of undecided blocks tracked.
const MAX_UNDECIDED: usize = 256;

/// A summary of an undecided block.
#[derive(Debug)]
struct Undecided {
    /// The arrival time or, for this node's own block, the time when the engine announced the next turn.
    since: Tick,
    height: Height,
    time_ms: u64,
    /// The IDs of the inline transactions, sorted.
    transactions: Vec<TxId>,
    /// The digests of the referenced batches.
    batches: Vec<Hash>,
    /// The number of transactions in the referenced batches.
    named: usize,
    /// For each envelope, its source group and the channel offset after its last message.
    heard: Vec<(GroupId, u64)>,
}

/// The pending turn and the undecided blocks.
#[derive(Debug)]
pub(crate) struct Proposing {
    /// The turn for which the engine awaits a payload.
    turn: Option<Turn>,
    /// The latest turn's ancestors that are not executed here: undecided, or waiting for a batch.
    ancestors: Vec<BlockId>,
    /// Mempool scan cursor: transactions with a lower arrival number are in an ancestor of the turn.
    news_from: u64,
    undecided: BTreeMap<BlockId, Undecided>,
    /// The time when the latest block was executed.
    last_block: Tick,
    /// The arrival time and transaction count of that block.
    last_came: (Tick, usize),
    pub(crate) throttle: Throttle,
}

impl Undecided {
    fn carried(&self) -> usize {
        self.transactions.len() + self.named
    }
}

impl Proposing {
    pub(crate) fn new(now: Now) -> Proposing {
        Proposing {
            turn: None,
            ancestors: Vec::new(),
            news_from: 0,
            undecided: BTreeMap::new(),
            last_block: now.tick,
            last_came: (now.tick, 0),
            throttle: Throttle::default(),
        }
    }

    /// Records the engine's request for a payload, replacing any earlier turn. `waiting` holds the decided
    /// blocks that are not executed yet. Also starts tracking ancestors that were not validated here, because
    /// this node proposed them or voted for them before a restart.
    pub(crate) fn take_turn(&mut self, now: Now, turn: Turn, waiting: &VecDeque<Arc<Block>>) {
        self.ancestors.clear();
        for block in turn.ancestors.iter().chain(waiting) {
            let id = block.id();
            self.ancestors.push(id);
            if !self.undecided.contains_key(&id) {
                self.remember(now, id, block);
            }
        }
        (self.turn, self.news_from) = (Some(turn), 0);
    }

    /// Records an executed block and drops the undecided blocks at or below its height.
    pub(crate) fn executed(&mut self, now: Now, header: &Header) {
        self.last_block = now.tick;
        let known = self.undecided.get(&header.id());
        self.last_came = known.map_or((now.tick, 0), |block| (block.since, block.carried()));
        self.undecided.retain(|_, block| block.height > header.height);
    }

    /// Starts tracking an undecided block.
    pub(crate) fn remember(&mut self, now: Now, id: BlockId, block: &Block) {
        if self.undecided.len() < MAX_UNDECIDED {
            let mut transactions: Vec<TxId> =
                block.payload.transactions().map(IdentifiedTransaction::id).collect();
            transactions.sort_unstable();
            let Header { height, time_ms, .. } = block.header;
            let heard = block.payload.envelopes.iter();
            let heard = heard.map(|envelope| (envelope.source(), envelope.contents.next())).collect();
            let batches = block.payload.named().map(|held| held.name.digest).collect();
            let named = block.payload.named().map(|held| held.name.transactions as usize).sum();
            let since = now.tick;
            let block = Undecided { since, height, time_ms, transactions, batches, named, heard };
            self.undecided.entry(id).or_insert(block);
        }
    }

    /// The timestamp of an undecided block.
    pub(crate) fn time_of(&self, id: &BlockId) -> Option<u64> {
        self.undecided.get(id).map(|block| block.time_ms)
    }

    /// The arrival time and transaction count of the turn's parent.
    fn parent(&self, turn: &Turn) -> (Tick, usize) {
        let parent = self.undecided.get(&turn.parent);
        parent.map_or(self.last_came, |parent| (parent.since, parent.carried()))
    }

    fn ancestors(&self) -> impl Iterator<Item = &Undecided> {
        self.ancestors.iter().filter_map(|ancestor| self.undecided.get(ancestor))
    }

    /// The source group and end offset of each envelope in the latest turn's ancestors.
    pub(crate) fn heard(&self) -> impl Iterator<Item = (GroupId, u64)> {
        self.ancestors().flat_map(|block| block.heard.iter().copied())
    }

    /// The batches that the latest turn's ancestors reference.
    fn carried_batches(&self) -> Vec<Hash> {
        self.ancestors().flat_map(|block| block.batches.iter().copied()).collect()
    }

    /// The number of transactions in the latest turn's ancestors.
    fn undecided_transactions(&self) -> usize {
        self.ancestors().map(Undecided::carried).sum()
    }

    /// Whether an ancestor of the latest turn has a timestamp at or after `due_ms`, and so handles that
    /// deadline.
    fn does_what_is_due(&self, due_ms: u64) -> bool {
        self.ancestors().any(|block| block.time_ms >= due_ms)
    }

    /// Resets the mempool scan cursor, because skipped transactions may have become eligible.
    pub(crate) fn look_again(&mut self) {
        self.news_from = 0;
    }

    /// Whether an ancestor of the latest turn contains the transaction inline.
    fn is_repeated(&self, id: &TxId) -> bool {
        self.ancestors().any(|block| block.transactions.binary_search(id).is_ok())
    }
}

impl<E: Engine + Send, S: Store + Send> Replica<E, S> {
    /// Gives the engine a payload for the pending turn, once a block is due.
    pub(crate) fn answer_turn(&mut self, now: Now, effects: &mut Effects) {
        // Decided blocks that wait for a batch count as unsealed too, which bounds their number.
        let waiting = self.delivery.waiting().back().map(|block| block.header.height);
        let decided = waiting.max(Some(self.ledger.tip().height)).unwrap_or(0);
        let waits_for_seals = decided.saturating_sub(self.sealing.sealed()) >= MAX_UNSEALED;
        if self.is_disk_behind() {
            return;
        }
        // In a stalled group, peers may need this block to decide, execute and seal its ancestors.
        let stands_still = self.catch_up.stands_still();
        let turn = self.proposing.turn.take_if(|turn| !waits_for_seals || (turn.at_once && stands_still));
        let Some(turn) = turn else { return };
        if let Some(wait) =
            self.wait_before_block(now, &turn).or_else(|| self.proposing.throttle.pause_left(now, &turn))
        {
            effects.timers.push((Timer::Propose, wait));
            self.proposing.turn = Some(turn);
            return;
        }
        let mut draft = self.draft(now, &turn);
        if let Some(wait) = self.pause_if_throttled(now, &turn, &draft) {
            effects.timers.push((Timer::Propose, wait));
            self.proposing.turn = Some(turn);
            return;
        }
        if waits_for_seals {
            draft.payload = Payload::default();
        }
        self.tell(now, Input::Payload(turn, draft), effects);
    }

    /// Whether a block proposed now could reference a batch that is not in `carried`.
    fn has_ready_batch(&self, now: Now, carried: &[Hash]) -> bool {
        self.fresh_batches(now, carried).next().is_some()
    }

    /// The batches outside `carried` that a block proposed now could reference, oldest first.
    fn fresh_batches(&self, now: Now, carried: &[Hash]) -> impl Iterator<Item = BatchName> {
        let clock_ms = self.catch_up.median_clock(now, &self.validators);
        let latest = clock_ms.saturating_add(self.ledger.parameters().max_tx_lifetime_ms);
        let is_news = move |name: &BatchName| {
            (clock_ms..=latest).contains(&name.until_ms) && !carried.contains(&name.digest)
        };
        self.batches.ready().map(|known| known.name).filter(is_news)
    }
}

#[cfg(test)]
mod tests;
