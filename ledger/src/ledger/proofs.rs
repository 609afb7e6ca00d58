//! The state tree with the undo records that allow proofs for the latest heights.

use crate::model::slots::{SLOTS, SlotSet};
use crate::tables::tenure::Tenure;
use crate::tree::{Parallel, Past, Place, SlotMarker, SlotProof, StateProof, Tree, Undo};
use std::collections::VecDeque;
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard};
use witan_types::{Hash, Height, Key};

/// The number of latest heights that can be proved. It exceeds a group's unsealed blocks, so one of them is always sealed.
pub const PROOF_WINDOW: usize = 32;

/// The state tree of the newest height, and what the blocks before replaced in it.
#[derive(Debug)]
struct Kept {
    newest: Height,
    tree: Tree,
    /// The undo record of each recent block, oldest first. There is one fewer than provable heights.
    undone: VecDeque<Undo>,
}

/// The state tree of a group, block after block. Its proofs are made through the [`ProofWindow`].
#[derive(Debug)]
pub struct StateTrees {
    window: ProofWindow,
}

/// Builds state proofs for the latest heights, on any thread. It follows the ledger, and is cheap to clone.
#[derive(Clone, Debug)]
pub struct ProofWindow {
    // A prover holds the lock for microseconds, to copy one slot's path. Execution holds it for a whole update.
    kept: Arc<RwLock<Kept>>,
    // Apart from the tree, so that plain reads do not wait for an update.
    tenure: Arc<RwLock<Option<Arc<Tenure>>>>,
}

impl StateTrees {
    /// Starts with the tree of one height.
    pub fn new(newest: Height, tree: Tree) -> StateTrees {
        let kept = Kept { newest, tree, undone: VecDeque::with_capacity(PROOF_WINDOW) };
        StateTrees { window: ProofWindow { kept: Arc::new(RwLock::new(kept)), tenure: Arc::default() } }
    }

    /// Makes the tree that of the next height, and returns its root: for each changed key the hash of its new entry, or
    /// `None` if it is gone. Of several changes of one key the last counts.
    ///
    /// # Panics
    /// If a key's slot is not owned: execution defers such a transaction.
    pub fn advance<'a>(&mut self, changes: impl IntoIterator<Item = (&'a Key, Option<Hash>)>) -> Hash {
        self.advance_marked(changes, None)
    }

    /// Like [`StateTrees::advance`], with the markers of all slots if the block changes any.
    pub(super) fn advance_marked<'a>(
        &mut self,
        changes: impl IntoIterator<Item = (&'a Key, Option<Hash>)>,
        markers: Option<&[Option<SlotMarker>]>,
    ) -> Hash {
        let mut kept = self.window.kept.write().unwrap_or_else(PoisonError::into_inner);
        let undo = match markers {
            Some(markers) => kept.tree.apply_marked(changes, markers),
            None => kept.tree.apply(changes),
        };
        kept.newest = kept.newest.saturating_add(1);
        kept.undone.push_back(undo);
        let outdated = if kept.undone.len() < PROOF_WINDOW { None } else { kept.undone.pop_front() };
        let root = kept.tree.root();
        drop(kept);
        drop(outdated);
        root
    }

    pub(super) fn set_parallel(&self, parallel: Parallel) {
        self.window.kept.write().unwrap_or_else(PoisonError::into_inner).tree.parallel = parallel;
    }

    pub(super) fn parallel(&self) -> Parallel {
        self.window.read().tree.parallel.clone()
    }

    pub(super) fn set_tenure(&self, tenure: Option<&Arc<Tenure>>) {
        *self.window.tenure.write().unwrap_or_else(PoisonError::into_inner) = tenure.cloned();
    }

    pub(super) fn digest(&self, slots: &SlotSet) -> Hash {
        self.window.read().tree.digest(slots)
    }

    pub(super) fn prefetch(&self, keys: impl Iterator<Item = impl std::borrow::Borrow<Key>>) {
        self.window.read().tree.prefetch(keys);
    }

    /// Makes proofs on any thread.
    pub fn window(&self) -> &ProofWindow {
        &self.window
    }
}

impl ProofWindow {
    /// Proves what the state after the block at `height` holds at a key; `None` if that is not kept.
    pub fn prove(&self, height: Height, key: &Key) -> Option<StateProof> {
        let place = Place::of(key);
        let slot = self.read().at(height)?.slot(place.slot);
        Some(slot.prove(&place.path))
    }

    /// The Merkle path from a slot to the state root after the block at `height`, or `None` if that is not kept or the
    /// group does not own the slot.
    pub fn prove_slot(&self, height: Height, slot: u16) -> Option<SlotProof> {
        let slot = self.read().at(height)?.slot(slot % SLOTS);
        slot.prove_whole()
    }

    /// The number of keys in a slot after the block at `height`, capped at `most + 1`, or `None` as for its path.
    pub fn keys_in(&self, height: Height, slot: u16, most: usize) -> Option<usize> {
        let slot = self.read().at(height)?.slot(slot % SLOTS);
        slot.keys(most)
    }

    /// The newest height and a clone of its tree, which shares all pages with the original.
    pub fn newest_tree(&self) -> (Height, Tree) {
        let kept = self.read();
        (kept.newest, kept.tree.clone())
    }

    /// The heights at which the group held each slot, or `None` if it has never stored any but those of genesis. It is updated before
    /// a block is written, so it covers every height that the store had before this call.
    pub fn tenure(&self) -> Option<Arc<Tenure>> {
        self.tenure.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// The number of keys in each slot at the newest height.
    pub fn key_counts(&self) -> Vec<u64> {
        self.read().tree.key_counts()
    }

    /// The lowest height for which proofs can be made.
    pub fn oldest(&self) -> Option<Height> {
        Some(self.read().oldest())
    }

    /// Frees the undo records that only proofs below `height` need.
    pub fn forget_below(&self, height: Height) {
        let mut kept = self.kept.write().unwrap_or_else(PoisonError::into_inner);
        while kept.oldest() < height && kept.undone.pop_front().is_some() {}
    }

    fn read(&self) -> RwLockReadGuard<'_, Kept> {
        self.kept.read().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Kept {
    fn oldest(&self) -> Height {
        let undone = u64::try_from(self.undone.len()).unwrap_or(u64::MAX);
        self.newest.saturating_sub(undone)
    }

    /// The tree as it was at a height.
    fn at(&self, height: Height) -> Option<Past<'_>> {
        let since = usize::try_from(height.checked_sub(self.oldest())?).ok()?;
        (height <= self.newest).then(|| Past::new(&self.tree, self.undone.iter().skip(since)))
    }
}
