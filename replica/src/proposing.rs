//! The leader's turn: a block is made once it is time for it (`pacing`), with what waits and no undecided block carries.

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

/// The most undecided blocks whose transactions are remembered.
const MAX_UNDECIDED: usize = 256;

/// What must be remembered of an undecided block.
#[derive(Debug)]
struct Undecided {
    /// When it came; if this node made it, when the next turn was told.
    since: Tick,
    height: Height,
    time_ms: u64,
    /// Those that are in it, ascending.
    transactions: Vec<TxId>,
    /// The digests of the batches that it names.
    batches: Vec<Hash>,
    /// How many transactions are in those.
    named: usize,
    /// For each group that it hears, the place after the last message.
    heard: Vec<(GroupId, u64)>,
}

/// What the replica knows of undecided blocks and of its own turn.
#[derive(Debug)]
pub(crate) struct Proposing {
    /// The turn that waits for an answer.
    turn: Option<Turn>,
    /// The ancestors of the newest turn that are not executed here: undecided, or waiting for a batch.
    ancestors: Vec<BlockId>,
    /// What came into the mempool before this number is in an ancestor of the turn.
    news_from: u64,
    undecided: BTreeMap<BlockId, Undecided>,
    /// When the newest block was executed.
    last_block: Tick,
    /// When it came, and how many transactions are in it.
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

    /// The engine asks for a payload, while final blocks wait to be executed. A later turn replaces an earlier one. Ancestors that
    /// nobody asked to judge here, since this node made them or voted for them before a restart, are remembered now.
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

    /// A block was executed: what was undecided at its height no longer is.
    pub(crate) fn executed(&mut self, now: Now, header: &Header) {
        self.last_block = now.tick;
        let known = self.undecided.get(&header.id());
        self.last_came = known.map_or((now.tick, 0), |block| (block.since, block.carried()));
        self.undecided.retain(|_, block| block.height > header.height);
    }

    /// An undecided block counts from now on.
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

    /// The time of an undecided block.
    pub(crate) fn time_of(&self, id: &BlockId) -> Option<u64> {
        self.undecided.get(id).map(|block| block.time_ms)
    }

    /// When the parent of a turn came, and how many transactions are in it.
    fn parent(&self, turn: &Turn) -> (Tick, usize) {
        let parent = self.undecided.get(&turn.parent);
        parent.map_or(self.last_came, |parent| (parent.since, parent.carried()))
    }

    fn ancestors(&self) -> impl Iterator<Item = &Undecided> {
        self.ancestors.iter().filter_map(|ancestor| self.undecided.get(ancestor))
    }

    /// What the ancestors of the newest turn hear of other groups: the place after the last message of each.
    pub(crate) fn heard(&self) -> impl Iterator<Item = (GroupId, u64)> {
        self.ancestors().flat_map(|block| block.heard.iter().copied())
    }

    /// The batches that ancestors of the newest turn name.
    fn carried_batches(&self) -> Vec<Hash> {
        self.ancestors().flat_map(|block| block.batches.iter().copied()).collect()
    }

    /// How many transactions the ancestors of the newest turn carry.
    fn undecided_transactions(&self) -> usize {
        self.ancestors().map(Undecided::carried).sum()
    }

    /// Whether an ancestor of the newest turn does what is due at this time.
    fn does_what_is_due(&self, due_ms: u64) -> bool {
        self.ancestors().any(|block| block.time_ms >= due_ms)
    }

    /// What waited in the mempool without being news may be news now.
    pub(crate) fn look_again(&mut self) {
        self.news_from = 0;
    }

    /// Whether an ancestor of the newest turn carries the transaction.
    fn is_repeated(&self, id: &TxId) -> bool {
        self.ancestors().any(|block| block.transactions.binary_search(id).is_ok())
    }
}

impl<E: Engine + Send, S: Store + Send> Replica<E, S> {
    /// Answers the leader's turn as soon as a block should be made.
    pub(crate) fn answer_turn(&mut self, now: Now, effects: &mut Effects) {
        // What is decided and waits for a batch counts, too, so that there is a bound on it.
        let waiting = self.delivery.waiting().back().map(|block| block.header.height);
        let decided = waiting.max(Some(self.ledger.tip().height)).unwrap_or(0);
        let waits_for_seals = decided.saturating_sub(self.sealing.sealed()) >= MAX_UNSEALED;
        if self.is_disk_behind() {
            return;
        }
        // Where nothing moves, others may lack this very block to decide, execute and seal those before it.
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

    /// Whether a block made now could name a batch that none of these is.
    fn has_ready_batch(&self, now: Now, carried: &[Hash]) -> bool {
        self.fresh_batches(now, carried).next().is_some()
    }

    /// All such batches, oldest first.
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
