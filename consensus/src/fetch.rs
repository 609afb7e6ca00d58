//! Missing blocks, fetched among members: what a quorum vouched for must be held, and its ancestors down to the newest
//! stable block. Messages and bookkeeping are the same for every engine that spreads blocks by proposals.

use crate::engine::{Instance, Rejected, Seq, Tick};
use crate::pacing::RateLimit;
use crate::tree::{Kept, Tree};
use borsh::{BorshDeserialize, BorshSerialize};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;
use witan_types::codec::{bounded, encoded_length};
use witan_types::{Block, BlockId, Header, Height, SignerSet, ValidatorIndex};

/// The most blocks that one answer to a [`Fetch`] carries.
pub const MAX_FETCHED_BLOCKS: usize = 16;
/// The most blocks held that neither reach the tree nor stand in a record. A deeper gap is for sealed blocks to fill, and if there are none for
/// members, once it is known which blocks are in it.
const MAX_DETACHED_BLOCKS: usize = 128;
/// Of so many blocks it is remembered that a quorum vouched for them. A deeper gap can be filled by sealed blocks alone.
const MAX_PASSED_BLOCKS: usize = 8_192;

/// Asks for a block and as many of its ancestors as fit, down to a height.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Fetch {
    /// The block.
    pub block: BlockId,
    /// The asker has everything up to this height.
    pub above: Height,
}

/// Blocks, each followed by its parent: the first is the one asked for, so all are what a quorum vouched for.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Blocks(#[borsh(deserialize_with = "bounded::<MAX_FETCHED_BLOCKS, _, _>")] pub Vec<Arc<Block>>);

impl Blocks {
    /// Checks that they are a chain of blocks that each pass the engine's own `check`.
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
    /// Here they are.
    Blocks(Blocks),
    /// Not held: the tree starts at this height.
    Gone(Height),
}

/// A block that must be held, and who holds it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Goal {
    pub(crate) block: BlockId,
    /// Those who signed for it.
    pub(crate) holders: SignerSet,
    /// Who built on it, if anyone: asked first.
    pub(crate) builder: Option<ValidatorIndex>,
}

/// What fetching remembers.
#[derive(Clone, Debug, Default)]
pub(crate) struct Fetching {
    /// Blocks that a quorum vouched for, whose ancestors are still missing.
    detached: BTreeMap<(Height, BlockId), Kept>,
    /// Such blocks that there was no room for, with their parents.
    passed: BTreeMap<(Height, BlockId), BlockId>,
    /// Missing blocks, and how often each was asked for.
    asked: BTreeMap<BlockId, usize>,
    /// When each member was last given blocks, and up to which height.
    served: RateLimit,
}

impl Fetching {
    /// Takes a block that is on record or vouched for.
    pub(crate) fn adopt(&mut self, id: BlockId, kept: Kept) {
        self.detached.entry((kept.block.header.height, id)).or_insert(kept);
    }

    /// Takes a block, if it was asked for.
    pub(crate) fn offer(&mut self, id: BlockId, block: &Arc<Block>) {
        if self.asked.contains_key(&id) {
            self.adopt(id, Kept { block: Arc::clone(block), seq: None });
        }
    }

    /// The oldest record that a detached block stands in.
    pub(crate) fn oldest_record(&self) -> Option<Seq> {
        self.detached.values().filter_map(|kept| kept.seq).min()
    }

    /// Whether something is missing that has not come.
    pub(crate) fn is_waiting(&self) -> bool {
        !self.asked.is_empty() || self.sealed_needed().is_some()
    }

    /// The block that keeps `goal` from reaching the tree. None if it does reach it, or never will.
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

    /// Puts into the tree what reaches it. Of the rest the newest stay, since sealed blocks come from below. Says up to which height these must
    /// fill the gap, if it is too deep for members.
    pub(crate) fn attach(&mut self, tree: &mut Tree) -> Option<Height> {
        let root = tree.root().height;
        // Ascending, so parents come first.
        self.detached.retain(|(height, id), kept| *height > root && !tree.insert(*id, kept.clone()));
        let excess = self.unrecorded().count().saturating_sub(MAX_DETACHED_BLOCKS);
        // What was passed before came again because it was asked for, and the next question starts below it.
        let is_new = |place: &(Height, BlockId), kept: &mut Kept| {
            kept.seq.is_none() && !self.passed.contains_key(place)
        };
        let passed: Vec<_> = self.detached.extract_if(.., is_new).take(excess).collect();
        self.passed.extend(passed.into_iter().map(|(place, kept)| (place, kept.block.header.parent)));
        let is_over = |(height, _): &(Height, BlockId)| *height <= root;
        while self.passed.len() > MAX_PASSED_BLOCKS || self.passed.keys().next().is_some_and(is_over) {
            self.passed.pop_first();
        }
        self.sealed_needed()
    }

    /// What to ask for where no more blocks can be held above the gap. First the block below all that are known, until these reach the
    /// tree; then those that there was no room for, from the tree up, as many at a time as an answer carries.
    fn missing_in_gap(&self, tree: &Tree, goal: BlockId) -> Option<BlockId> {
        let known = self.detached.keys().chain(self.passed.keys()).find(|(_, id)| *id == goal);
        let (mut place, mut lowest) = (known.copied().unwrap_or((0, goal)), VecDeque::new());
        while tree.place(place.1).is_none() {
            let parent = match (self.detached.get(&place), self.passed.get(&place)) {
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

    /// The heights of detached blocks that stand in no record, ascending.
    fn unrecorded(&self) -> impl Iterator<Item = Height> {
        self.detached.iter().filter(|(_, kept)| kept.seq.is_none()).map(|((height, _), _)| *height)
    }

    /// Up to which height sealed blocks must come, if no more can be held above: then what members gave would be dropped.
    fn sealed_needed(&self) -> Option<Height> {
        let is_full = self.unrecorded().count() >= MAX_DETACHED_BLOCKS;
        self.unrecorded().next().filter(|_| is_full).map(|lowest| lowest.saturating_sub(1))
    }

    /// Whom to ask for what is missing and was not asked for yet; what `may_be_coming` is only noted.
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
        let mut questions = Vec::new();
        for (block, goal) in missing {
            let times = self.asked.entry(block).or_default();
            if *times == 0 && !may_be_coming(block) {
                questions.extend(question(tree, me, block, goal, times));
            }
        }
        questions
    }

    /// Whom to ask next for each block that did not come, and for what is in a gap too deep for [`Fetching::ask`]: sealed blocks may fill it, or
    /// there are none since nothing is decided.
    pub(crate) fn ask_again(
        &mut self,
        tree: &Tree,
        me: ValidatorIndex,
        goals: &[Goal],
    ) -> Vec<(ValidatorIndex, Fetch)> {
        let missing = if self.sealed_needed().is_some() {
            let missing = missing(goals, |goal| self.missing_in_gap(tree, goal));
            let times = |(block, _): &(BlockId, Goal)| (*block, self.asked.get(block).copied().unwrap_or(0));
            self.asked = missing.iter().map(times).collect();
            missing
        } else {
            missing(goals, |goal| self.missing_below(tree, goal))
        };
        let mut questions = Vec::new();
        for (block, goal) in missing {
            if let Some(times) = self.asked.get_mut(&block) {
                questions.extend(question(tree, me, block, goal, times));
            }
        }
        questions
    }

    /// Answers at most so often, since an answer is thousands of times as large as what asks for it. Blocks up to `new_up_to` that the
    /// member was not given before need not wait.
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

    /// Believes blocks only as what was asked for, or its ancestors: a quorum vouched for those.
    pub(crate) fn take(&mut self, blocks: Blocks) {
        if blocks.0.first().is_some_and(|first| self.asked.contains_key(&first.id())) {
            blocks.0.into_iter().for_each(|block| self.adopt(block.id(), Kept { block, seq: None }));
        }
    }
}

/// What each goal lacks, each block once.
fn missing(goals: &[Goal], lacks: impl Fn(BlockId) -> Option<BlockId>) -> Vec<(BlockId, Goal)> {
    let mut missing: Vec<(BlockId, Goal)> = Vec::new();
    for goal in goals {
        let new = lacks(goal.block).filter(|block| missing.iter().all(|(known, _)| known != block));
        missing.extend(new.map(|block| (block, *goal)));
    }
    missing
}

/// Asks whoever is next in turn: who built on the block first, then those who signed for it, beginning after this member.
/// Where leaders take turns, the one whose block did not come is then asked last when this member is to build on it.
fn question(
    tree: &Tree,
    me: ValidatorIndex,
    block: BlockId,
    goal: Goal,
    times: &mut usize,
) -> Option<(ValidatorIndex, Fetch)> {
    let (before, after): (Vec<_>, Vec<_>) = goal.holders.iter().partition(|holder| *holder < me);
    let holders = goal.builder.into_iter().chain(after).chain(before);
    let holders: Vec<ValidatorIndex> = holders.filter(|holder| *holder != me).collect();
    let holder = holders.get(times.checked_rem(holders.len()).unwrap_or_default())?;
    *times = times.saturating_add(1);
    Some((*holder, Fetch { block, above: tree.root().height }))
}

#[cfg(test)]
mod tests;
