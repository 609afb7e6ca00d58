//! Fetching of missing blocks from peers, shared by the BFT engines.
//!
//! A member needs every certified block, and that block's ancestors down to the member's newest
//! [stable](crate::engine::Input::Stable) block. An engine drops the blocks below its own stable block, so it cannot
//! serve a member that lags far behind. That member's host fetches *sealed* blocks from peers' ledgers instead. A block
//! is sealed once a quorum has signed its execution result.

use crate::engine::{Instance, Rejected, Seq, Tick};
use crate::pacing::RateLimit;
use crate::tree::{Kept, Tree};
use borsh::{BorshDeserialize, BorshSerialize};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;
use witan_types::codec::{bounded, encoded_length};
use witan_types::{Block, BlockId, Header, Height, SignerSet, ValidatorIndex};

/// The maximum number of blocks in a response to a [`Fetch`].
pub const MAX_FETCHED_BLOCKS: usize = 16;
/// The maximum number of blocks that are buffered while an ancestor is missing, not counting blocks in the write-ahead
/// log. A member that lags further behind gets the older blocks from peers' ledgers, through its host. If no ledger has
/// them yet, the member first learns the ids of all blocks in the gap, and then fetches the blocks from peers' engines
/// (see `missing_in_gap`).
const MAX_DETACHED_BLOCKS: usize = 128;
/// The maximum number of evicted blocks whose ids are remembered. A member that lacks more blocks than this can catch
/// up only from peers' ledgers.
const MAX_EVICTED_BLOCKS: usize = 8_192;

/// Asks for a block and for its ancestors above a given height, as many as fit in one response.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Fetch {
    /// The block.
    pub block: BlockId,
    /// The requester has all blocks up to this height.
    pub above: Height,
}

/// The requested block and its ancestors, newest first. Each block contains its parent's hash, so a certificate for the
/// first block authenticates them all.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Blocks(#[borsh(deserialize_with = "bounded::<MAX_FETCHED_BLOCKS, _, _>")] pub Vec<Arc<Block>>);

impl Blocks {
    /// Checks that the blocks form a non-empty chain, and that each passes the engine's `check`.
    pub(crate) fn verify(
        &self,
        instance: &Instance,
        check: fn(&Instance, &Block) -> Result<(), Rejected>,
    ) -> Result<(), Rejected> {
        let mut expected = None;
        for block in &self.0 {
            check(instance, block)?;
            if expected.is_some_and(|parent| parent != block.id()) {
                return Err(Rejected::Inconsistent("the fetched blocks do not form a chain"));
            }
            expected = Some(block.header.parent);
        }
        if expected.is_some() {
            Ok(())
        } else {
            Err(Rejected::Inconsistent("the fetch response contains no block"))
        }
    }
}

/// An answer to a [`Fetch`].
pub(crate) enum Answer {
    /// The requested block and some of its ancestors.
    Blocks(Blocks),
    /// The responder's engine cannot supply the block. The value is the height up to which that engine has discarded
    /// its blocks.
    Gone(Height),
}

/// A block that this member needs, and the peers that should have it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Goal {
    pub(crate) block: BlockId,
    /// The signers of the block's certificate.
    pub(crate) holders: SignerSet,
    /// The member that proposed a child of the block, if any. The first request for the block goes to this member.
    pub(crate) builder: Option<ValidatorIndex>,
}

/// The state of block fetching, as both requester and responder.
#[derive(Clone, Debug, Default)]
pub(crate) struct Fetching {
    /// Certified or logged blocks that cannot join the tree because an ancestor is missing.
    detached: BTreeMap<(Height, BlockId), Kept>,
    /// The parent id of each block that was evicted from `detached`.
    evicted: BTreeMap<(Height, BlockId), BlockId>,
    /// Missing blocks, and how often each was asked for.
    asked: BTreeMap<BlockId, usize>,
    /// Limits the rate of responses to each peer, and remembers the greatest height served to that peer.
    served: RateLimit,
}

impl Fetching {
    /// Buffers a block until it can join the tree. The block must either come from the write-ahead log, or be certified
    /// by its own certificate or by a descendant's.
    pub(crate) fn adopt(&mut self, id: BlockId, kept: Kept) {
        self.detached.entry((kept.block.header.height, id)).or_insert(kept);
    }

    /// Buffers `block` if it is one of the missing blocks that this member is waiting for, and otherwise ignores it.
    pub(crate) fn offer(&mut self, id: BlockId, block: &Arc<Block>) {
        if self.asked.contains_key(&id) {
            self.adopt(id, Kept { block: Arc::clone(block), seq: None });
        }
    }

    /// The sequence number of the oldest write-ahead log record whose block still waits for a missing ancestor.
    pub(crate) fn oldest_record(&self) -> Option<Seq> {
        self.detached.values().filter_map(|kept| kept.seq).min()
    }

    /// Whether any needed block is still missing.
    pub(crate) fn is_waiting(&self) -> bool {
        !self.asked.is_empty() || self.sealed_needed().is_some()
    }

    /// Follows parent links from `goal` towards the tree, and returns the first missing block. Returns `None` if no
    /// block is missing, or if `goal` turns out not to descend from the tree's root.
    pub(crate) fn missing_below(&self, tree: &Tree, goal: BlockId) -> Option<BlockId> {
        let held = self.detached.keys().rev().find(|(_, id)| *id == goal);
        let mut next = held.copied().unwrap_or((0, goal));
        while tree.place(next.1).is_none() {
            let Some(kept) = self.detached.get(&next) else { return Some(next.1) };
            let Header { height, parent, .. } = kept.block.header;
            if height <= tree.root().height.saturating_add(1) {
                return None;
            }
            next = (height.saturating_sub(1), parent);
        }
        None
    }

    /// Moves blocks from the `detached` buffer into the tree once their parents are in the tree. If too many blocks
    /// remain in the buffer, evicts the lowest ones, because the host can fetch old blocks from peers' ledgers.
    ///
    /// If the buffer is full, returns the height up to which the host should fetch blocks.
    pub(crate) fn attach(&mut self, tree: &mut Tree) -> Option<Height> {
        let root = tree.root().height;
        // Ascending, so parents come first.
        self.detached.retain(|(height, id), kept| *height > root && !tree.insert(*id, kept.clone()));
        let excess = self.unrecorded().count().saturating_sub(MAX_DETACHED_BLOCKS);
        // Never evict a block twice. An evicted block is back only because `missing_in_gap` requested it, and it must
        // stay so that the next request can move on to its ancestors.
        let is_evictable = |place: &(Height, BlockId), kept: &mut Kept| {
            kept.seq.is_none() && !self.evicted.contains_key(place)
        };
        let evicted: Vec<_> = self.detached.extract_if(.., is_evictable).take(excess).collect();
        self.evicted.extend(evicted.into_iter().map(|(place, kept)| (place, kept.block.header.parent)));
        let is_obsolete = |(height, _): &(Height, BlockId)| *height <= root;
        while self.evicted.len() > MAX_EVICTED_BLOCKS || self.evicted.keys().next().is_some_and(is_obsolete) {
            self.evicted.pop_first();
        }
        self.sealed_needed()
    }

    /// Chooses the next block to request when the buffer of blocks with a missing ancestor (`detached`) is full.
    ///
    /// Fetching then takes two passes. The first walks from `goal` down to the tree, and remembers only the ids of the
    /// blocks that do not fit in `detached`. The second fetches those blocks again, lowest first and one response at a
    /// time, so that they can join the tree.
    fn missing_in_gap(&self, tree: &Tree, goal: BlockId) -> Option<BlockId> {
        let known = self.detached.keys().chain(self.evicted.keys()).find(|(_, id)| *id == goal);
        let (mut place, mut lowest) = (known.copied().unwrap_or((0, goal)), VecDeque::new());
        while tree.place(place.1).is_none() {
            let parent = match (self.detached.get(&place), self.evicted.get(&place)) {
                (Some(kept), _) => {
                    lowest.clear();
                    kept.block.header.parent
                }
                (None, Some(parent)) => {
                    lowest.push_back(place.1);
                    *parent
                }
                (None, None) => return Some(place.1),
            };
            if lowest.len() > MAX_FETCHED_BLOCKS {
                lowest.pop_front();
            }
            place = (place.0.checked_sub(1)?, parent);
        }
        lowest.pop_front()
    }

    /// The heights of the detached blocks that are not in the write-ahead log, ascending.
    fn unrecorded(&self) -> impl Iterator<Item = Height> {
        self.detached.iter().filter(|(_, kept)| kept.seq.is_none()).map(|((height, _), _)| *height)
    }

    /// Returns the height up to which the host should fetch blocks from peers' ledgers. That is needed only when
    /// `detached`, the buffer of blocks with a missing ancestor, is full. If the engine fetched more blocks itself, the
    /// buffer would only evict them.
    fn sealed_needed(&self) -> Option<Height> {
        let is_full = self.unrecorded().count() >= MAX_DETACHED_BLOCKS;
        self.unrecorded().next().filter(|_| is_full).map(|lowest| lowest.saturating_sub(1))
    }

    /// Builds a request for each missing block that has not been requested yet, and returns the requests with their
    /// recipients. If `may_be_coming` says that a block may already be on its way, the block is recorded as missing but
    /// is not requested yet.
    pub(crate) fn ask(
        &mut self,
        tree: &Tree,
        me: ValidatorIndex,
        goals: &[Goal],
        may_be_coming: impl Fn(BlockId) -> bool,
    ) -> Vec<(ValidatorIndex, Fetch)> {
        if self.sealed_needed().is_some() {
            return Vec::new();
        }
        let missing = missing(goals, |goal| self.missing_below(tree, goal));
        self.asked.retain(|id, _| missing.iter().any(|(block, _)| block == id));
        let mut requests = Vec::new();
        for (block, goal) in missing {
            let attempts = self.asked.entry(block).or_default();
            if *attempts == 0 && !may_be_coming(block) {
                requests.extend(next_request(tree, me, block, goal, attempts));
            }
        }
        requests
    }

    /// Requests each missing block again, from the next peer.
    ///
    /// Unlike [`Fetching::ask`], this sends requests even while the buffer of blocks with a missing ancestor
    /// (`detached`) is full. The host normally fetches the missing blocks from peers' ledgers in that case, but
    /// undecided blocks are in no ledger.
    pub(crate) fn ask_again(
        &mut self,
        tree: &Tree,
        me: ValidatorIndex,
        goals: &[Goal],
    ) -> Vec<(ValidatorIndex, Fetch)> {
        let missing = if self.sealed_needed().is_some() {
            let missing = missing(goals, |goal| self.missing_in_gap(tree, goal));
            let attempts =
                |(block, _): &(BlockId, Goal)| (*block, self.asked.get(block).copied().unwrap_or(0));
            self.asked = missing.iter().map(attempts).collect();
            missing
        } else {
            missing(goals, |goal| self.missing_below(tree, goal))
        };
        let mut requests = Vec::new();
        for (block, goal) in missing {
            if let Some(attempts) = self.asked.get_mut(&block) {
                requests.extend(next_request(tree, me, block, goal, attempts));
            }
        }
        requests
    }

    /// Answers a fetch request. Responses are rate-limited, because they can be thousands of times larger than
    /// requests. A request bypasses the limit if `new_up_to` exceeds every height served to this peer so far. The
    /// response then contains only blocks above the heights already served.
    ///
    /// Pass the requested block's height as `new_up_to` to allow the bypass, or 0 to always apply the limit.
    pub(crate) fn answer(
        &mut self,
        tree: &Tree,
        from: ValidatorIndex,
        fetch: Fetch,
        limit: (Tick, Duration),
        new_up_to: Height,
    ) -> Option<Answer> {
        let above = self.served.new_above(from, limit, new_up_to)?.max(fetch.above);
        let mut blocks = Vec::new();
        let mut bytes = 0_usize;
        for place in tree.path_down(fetch.block, above).into_iter().take(MAX_FETCHED_BLOCKS) {
            let Some(kept) = tree.get(place.id) else { break };
            bytes = bytes.saturating_add(encoded_length(&*kept.block));
            if bytes > <Block as witan_types::Wire>::MAX_BYTES && !blocks.is_empty() {
                break;
            }
            blocks.push(Arc::clone(&kept.block));
        }
        let held = !blocks.is_empty();
        Some(if held { Answer::Blocks(Blocks(blocks)) } else { Answer::Gone(tree.root().height) })
    }

    /// Accepts a response only if its first block was requested. The remaining blocks are that block's ancestors, so
    /// the chain of parent hashes authenticates them.
    pub(crate) fn take(&mut self, blocks: Blocks) {
        if blocks.0.first().is_some_and(|first| self.asked.contains_key(&first.id())) {
            blocks.0.into_iter().for_each(|block| self.adopt(block.id(), Kept { block, seq: None }));
        }
    }
}

/// Lists the blocks to fetch, each with the goal that needs it. `lacks` maps a goal's block to the next block to fetch
/// for that goal. A block that several goals need is listed once, with the first of those goals.
fn missing(goals: &[Goal], lacks: impl Fn(BlockId) -> Option<BlockId>) -> Vec<(BlockId, Goal)> {
    let mut missing: Vec<(BlockId, Goal)> = Vec::new();
    for goal in goals {
        let new = lacks(goal.block).filter(|block| missing.iter().all(|(known, _)| known != block));
        missing.extend(new.map(|block| (block, *goal)));
    }
    missing
}

/// Builds a request for `block`, addressed to the next peer to try. `goal.builder` is tried first. The certificate's
/// signers follow in committee order, starting after this member, so this member's predecessor comes last.
///
/// That order helps when this member is the leader. Under round-robin rotation, its predecessor proposed the missing
/// block, and has already failed to deliver it once.
fn next_request(
    tree: &Tree,
    me: ValidatorIndex,
    block: BlockId,
    goal: Goal,
    attempts: &mut usize,
) -> Option<(ValidatorIndex, Fetch)> {
    let (before, after): (Vec<_>, Vec<_>) = goal.holders.iter().partition(|holder| *holder < me);
    let holders = goal.builder.into_iter().chain(after).chain(before);
    let holders: Vec<ValidatorIndex> = holders.filter(|holder| *holder != me).collect();
    let holder = holders.get(attempts.checked_rem(holders.len()).unwrap_or_default())?;
    *attempts = attempts.saturating_add(1);
    Some((*holder, Fetch { block, above: tree.root().height }))
}

#[cfg(test)]
mod tests;
