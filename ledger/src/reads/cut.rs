//! A finished view of some keys: a block of each shard, and the corrections to the entries stored there.

use crate::execute::{KeyWrite, Overlay, PreparedPart, StateView};
use crate::model::value::{Entry, Version};
use std::collections::BTreeMap;
use std::ops::RangeBounds;
use std::sync::Arc;
use witan_types::{BlockId, GroupId, Height, Key};

/// The block at which a shard is read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct CutPoint {
    /// Its height.
    pub height: Height,
    /// Its ID.
    pub block_id: BlockId,
    /// Its time; Unix milliseconds.
    pub time_ms: u64,
}

/// A key's TTL has ended. Only a block can tell whether the key is gone, because a prepared renewal may keep it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("the key's TTL has ended")]
pub struct Expired;

/// One state of several shards, in which every transaction is whole or absent.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Cut {
    pub(super) points: BTreeMap<GroupId, CutPoint>,
    /// Empty for a range.
    pub(super) owners: BTreeMap<Key, GroupId>,
    pub(super) patches: Patches,
    /// The latest time known to the reader; Unix milliseconds.
    pub(super) time_ms: u64,
}

impl Cut {
    /// The shards that are read. Their stores hold these blocks.
    pub fn points(&self) -> &BTreeMap<GroupId, CutPoint> {
        &self.points
    }

    /// The shard of a key, in a cut of listed keys.
    pub fn owner(&self, key: &Key) -> Option<(GroupId, CutPoint)> {
        let group = *self.owners.get(key)?;
        Some((group, *self.points.get(&group)?))
    }

    /// The later block that wrote a key's entry in the cut, if its owner's block lacks that entry.
    pub fn applied_in(&self, key: &Key) -> Option<CutPoint> {
        Some(self.patches.keys.get(key)?.steps.last()?.block)
    }

    /// The entry of a listed key, given the one that is stored at its owner's block.
    ///
    /// # Errors
    /// If its TTL has ended by block time or by the reader's clock.
    pub fn read(&self, key: &Key, stored: Option<Entry>) -> Result<Option<Entry>, Expired> {
        let entry = self.patches.apply(key, stored);
        if entry.as_ref().is_some_and(|it| it.has_expired(self.time_ms)) { Err(Expired) } else { Ok(entry) }
    }

    /// The corrections, which are all that a reader of a range needs besides the blocks.
    pub fn into_patches(self) -> Patches {
        self.patches
    }
}

/// The keys whose stored entries are not those of the cut. Committed parts have yet to change them, or a lock keeps them
/// beyond their TTL.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Patches {
    pub(super) keys: BTreeMap<Key, Patch>,
    pub(super) bytes: usize,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Patch {
    group: GroupId,
    steps: Vec<Step>,
    /// The version before the next step, for a key that other adds may change meanwhile.
    expected: Option<Version>,
    is_reordered: bool,
}

/// A part, as its participant applied it.
#[derive(Clone, PartialEq, Eq, Debug)]
struct Step {
    part: Arc<PreparedPart>,
    version: Version,
    block: CutPoint,
}

impl Patch {
    pub(super) fn new(group: GroupId, expected: Option<Version>) -> Patch {
        Patch { group, steps: Vec::new(), expected, is_reordered: false }
    }

    pub(super) fn push(&mut self, part: &Arc<PreparedPart>, write: &KeyWrite, block: CutPoint) {
        self.is_reordered |= self.expected.is_some_and(|it| it != write.before);
        self.expected = self.expected.map(|_| write.after);
        // The cut's sum was then never stored. It gets a version that existed only under this part's lock, and so
        // passes no check.
        let version = if self.is_reordered { write.before } else { write.after };
        self.steps.push(Step { part: Arc::clone(part), version, block });
    }

    pub(super) fn is_reordered(&self) -> bool {
        self.is_reordered
    }
}

/// A state of one key.
struct Only(Option<Entry>);

impl StateView for Only {
    fn entry(&self, _: &Key) -> Option<Entry> {
        self.0.clone()
    }
}

impl Patches {
    /// The keys in a range, in ascending order, each with its shard. They count whatever their TTL.
    pub fn range(&self, range: impl RangeBounds<Key>) -> impl DoubleEndedIterator<Item = (&Key, GroupId)> {
        self.keys.range(range).map(|(key, patch)| (key, patch.group))
    }

    /// Whether a key is corrected.
    pub fn contains(&self, key: &Key) -> bool {
        self.keys.contains_key(key)
    }

    /// Whether a later add was applied before one of the cut, so that the key's version does not belong to its value.
    pub fn is_provisional(&self, key: &Key) -> bool {
        self.keys.get(key).is_some_and(Patch::is_reordered)
    }

    /// The size of the keys and transactions that it holds.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// A key's entry in the cut, given the stored one. The parts' locks ensure that they apply to that entry; for any
    /// other, the result is meaningless.
    pub fn apply(&self, key: &Key, stored: Option<Entry>) -> Option<Entry> {
        let Some(patch) = self.keys.get(key) else { return stored };
        let before = Only(stored);
        let mut overlay = Overlay::new(&before);
        for Step { part, version, block } in &patch.steps {
            part.apply(&mut overlay, (key, *version), block.time_ms).ok()?;
        }
        overlay.peek(key)
    }
}
