//! The state tree: a Merkle tree over every key of a group, whose root is signed in each block's seal.
//!
//! A key's place is its slot (12 bits) and then its path in the slot (256 bits). The top is a full binary tree over
//! the 4,096 slots; a slot that the group does not own stands there as a fixed value, and an owned one as the hash of
//! its marker with the root of its own tree. In a slot's tree a leaf stands at the highest point where it is alone, so
//! the root follows from the content and not from its history.
//!
//! The tree changes in place. What an update replaced is its `Undo`, which is enough to prove what older trees held
//! (`past`). Of a large one only a part is in memory ([`Paging`]).

mod batch;
mod checkpoint;
pub(crate) mod chunk;
mod hashing;
mod node;
mod page;
mod paging;
mod past;
mod pieces;
mod proof;
#[cfg(test)]
mod tests;
mod together;
mod whole;
mod workers;

pub use checkpoint::{SavedTree, TreeCheckpoint};
pub use node::MAX_PAGE_BYTES;
pub use paging::{PageId, PageStore, Paging};
pub(crate) use past::{Past, Undo};
pub use proof::{OtherLeaf, StateProof};
pub use whole::SlotProof;
pub(crate) use workers::Parallel;
pub use workers::{Job, Workers};

use crate::model::slots::{SLOTS, SlotSet, slot_of_hashed};
use batch::Batch;
use borsh::{BorshDeserialize, BorshSerialize};
use hashing::{EMPTY, FOREIGN, TOP, root_hash, slot_text};
use node::Node;
use page::head;
use past::Replaced;
use std::borrow::Borrow;
use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::fmt;
use witan_types::{Hash, Key, are_hashed_faster_together, sha256, sha256_each, sha256_pairs};

/// What a group may do in a slot it owns.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum SlotState {
    /// Reads and writes.
    Serving,
    /// Arriving or leaving: the group serves no reads or writes, and its entries may be incomplete.
    Frozen,
}

/// Says that a group owns a slot. Part of every proof, so that only an owner can prove absence.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct SlotMarker {
    /// The ID of the slot's latest move, or 0. It rises with each move.
    pub incarnation: u32,
    /// What the group may do in it.
    pub state: SlotState,
}

/// The pseudo-slot of the reserved keys, above all slots.
const RESERVED: u16 = SLOTS;

/// A key's position in the tree.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct Place {
    pub(crate) slot: u16,
    pub(crate) path: Hash,
}

impl Place {
    pub(crate) fn of(key: &Key) -> Place {
        Place::of_hashed(key, sha256(&[&key.0]))
    }

    /// The path is the key's SHA-256 with its first two bytes moved to the end: most keys of a slot share their first
    /// 12 bits, because those name the slot, and would fork only below them.
    fn of_hashed(key: &Key, mut hash: Hash) -> Place {
        let slot = if key.is_reserved() { RESERVED } else { slot_of_hashed(key, &hash) };
        hash.0.rotate_left(2);
        Place { slot, path: hash }
    }

    /// Like `cmp`, but usually decided by the slots and the paths' first bits.
    fn order(&self, other: &Place) -> Ordering {
        let heads = (self.slot, head(&self.path)).cmp(&(other.slot, head(&other.path)));
        heads.then_with(|| self.path.cmp(&other.path))
    }

    fn is_reserved(&self) -> bool {
        self.slot == RESERVED
    }

    /// Whether the way to the slot goes right at `depth` in the top.
    fn slot_bit(&self, depth: usize) -> bool {
        self.slot & (SLOTS >> 1).checked_shr(depth.try_into().unwrap_or(u32::MAX)).unwrap_or(0) != 0
    }
}

/// Whether a path goes right at `depth` in a slot's tree.
fn path_bit(path: &Hash, depth: usize) -> bool {
    path.0.get(depth / 8).is_some_and(|byte| byte & (0x80 >> (depth % 8)) != 0)
}

/// A key's new state.
#[derive(Clone, Copy, Debug)]
struct Change {
    place: Place,
    entry: Option<Hash>,
}

/// How many of these, which ascend by path, go left at `depth`.
fn middle(changes: &[Change], depth: usize) -> usize {
    changes.partition_point(|change| !path_bit(&change.place.path, depth))
}

/// The index of a slot's hash, or that of the reserved keys, among the top hashes. They form a heap: the state root is at
/// 0, the root of all slots at 1, and the children of `n` at `2n` and `2n + 1`. The slots start at `SLOTS`, and the
/// reserved keys follow them.
fn index_of(slot: u16) -> u16 {
    slot.saturating_add(SLOTS)
}

/// The index of the state root among the top hashes.
const ROOT: u16 = 0;
/// The index of the root of all slots.
const ALL_SLOTS: u16 = 1;

/// The number of slots that an update prefetches and hashes as one batch. Their data fits the CPU's first caches, and has
/// enough independent hashes.
const READ_TOGETHER: usize = 64;

/// The number of such batches that threads update at once. Pages are evicted in between, which bounds their memory.
const PARALLEL_BATCHES: usize = 16;

/// A slot with its tree. The last one is that of the reserved keys, which has no marker.
#[derive(Clone, Debug)]
struct Slot {
    /// `None` for a slot of another group.
    marker: Option<SlotMarker>,
    root: Node,
}

/// The state tree of a group. A clone shares all pages until one of both changes them.
#[derive(Clone)]
pub struct Tree {
    slots: Vec<Slot>,
    /// Those of the top, see [`index_of`].
    hashes: Vec<Hash>,
    paging: Option<Paging>,
    /// How many keys are in memory.
    resident: usize,
    /// The slot whose pages leave memory next.
    next_out: usize,
    /// Whether any page may be out of memory.
    has_stored_pages: bool,
    pub(crate) parallel: Parallel,
}

impl fmt::Debug for Tree {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "tree {:?}", self.root())
    }
}

impl Tree {
    /// An empty tree of a group that owns and serves these slots, all in one incarnation.
    pub fn new(owned: impl Iterator<Item = u16>, incarnation: u32) -> Tree {
        let empty = Slot { marker: None, root: Node::default() };
        let mut slots = vec![empty; usize::from(RESERVED) + 1];
        for slot in owned.filter(|slot| *slot < SLOTS) {
            if let Some(slot) = slots.get_mut(usize::from(slot)) {
                slot.marker = Some(SlotMarker { incarnation, state: SlotState::Serving });
            }
        }
        let hashes = vec![Hash::ZERO; usize::from(index_of(RESERVED)) + 1];
        let mut tree = Tree {
            slots,
            hashes,
            paging: None,
            resident: 0,
            next_out: 0,
            has_stored_pages: false,
            parallel: Parallel::default(),
        };
        tree.refresh(tree.hashes_of((0..=RESERVED).map(|slot| (slot, EMPTY)).collect()));
        tree
    }

    /// Limits the tree's memory to what `paging` allows, from the next update on.
    #[must_use]
    pub fn paged(self, paging: Option<Paging>) -> Tree {
        Tree { paging, ..self }
    }

    /// The state root.
    pub fn root(&self) -> Hash {
        self.hash(ROOT)
    }

    /// The marker of a slot, if the group owns it.
    pub fn marker(&self, slot: u16) -> Option<SlotMarker> {
        self.slot(slot % SLOTS).and_then(|slot| slot.marker)
    }

    /// The tree after `changes`: for each key the hash of its new entry, or `None` if it is gone. Of several changes
    /// of one key the last counts.
    ///
    /// # Panics
    /// If a key's slot is not owned: execution defers such a transaction.
    #[must_use]
    pub fn update<'a>(mut self, changes: impl IntoIterator<Item = (&'a Key, Option<Hash>)>) -> Tree {
        self.apply(changes);
        self
    }

    /// Like [`Tree::update`], in place. Returns the undo record.
    pub(crate) fn apply<'a>(&mut self, changes: impl IntoIterator<Item = (&'a Key, Option<Hash>)>) -> Undo {
        self.apply_by(are_hashed_faster_together(), changes)
    }

    /// Applies changes and replaces the markers of all slots. The changes may be in any slot that has a marker before or
    /// after, and a slot that loses its marker must end up empty.
    pub(crate) fn apply_marked<'a>(
        &mut self,
        changes: impl IntoIterator<Item = (&'a Key, Option<Hash>)>,
        markers: &[Option<SlotMarker>],
    ) -> Undo {
        let either = markers.iter().zip(&self.slots).map(|(new, slot)| slot.marker.or(*new));
        let gained = self.mark(&either.collect::<Vec<_>>());
        let changed = self.apply(changes);
        gained.then(changed).then(self.mark(markers))
    }

    /// Replaces the markers of all slots.
    pub(crate) fn mark(&mut self, markers: &[Option<SlotMarker>]) -> Undo {
        let (mut roots, mut replaced) = (Vec::new(), BTreeMap::new());
        for ((number, slot), marker) in (0..SLOTS).zip(&mut self.slots).zip(markers) {
            if slot.marker != *marker {
                replaced.insert(number, std::mem::replace(&mut slot.marker, *marker));
                roots.push((number, slot.root.hash(0)));
            }
        }
        Undo { hashes: self.refresh(self.hashes_of(roots)), changes: Vec::new(), markers: replaced }
    }

    /// Whether every key is in a slot with a marker. The root does not cover any other.
    pub(crate) fn owns_all_keys(&self) -> bool {
        self.slots
            .iter()
            .take(usize::from(SLOTS))
            .all(|slot| slot.marker.is_some() || slot.root.leaves() == 0)
    }

    /// A hash of the entries in these slots, whatever their markers.
    pub(crate) fn digest(&self, slots: &SlotSet) -> Hash {
        let roots = slots.iter().filter_map(|slot| self.slot(slot)).flat_map(|slot| slot.root.hash(0).0);
        sha256(&[b"witan slots", &roots.collect::<Vec<u8>>()])
    }

    /// The number of keys in each slot.
    pub fn key_counts(&self) -> Vec<u64> {
        self.slots.iter().take(usize::from(SLOTS)).map(|slot| slot.root.leaves() as u64).collect()
    }

    /// Like [`Tree::apply`], with batched or immediate hashing.
    fn apply_by<'a>(
        &mut self,
        together: bool,
        changes: impl IntoIterator<Item = (&'a Key, Option<Hash>)>,
    ) -> Undo {
        let (keys, entries): (Vec<&Key>, Vec<Option<Hash>>) = changes.into_iter().unzip();
        let parallel = self.parallel.for_changes(keys.len());
        let hashes = parallel.hash(&keys, |keys| sha256_each(keys, |key| &key.0));
        let places = keys.into_iter().zip(hashes).map(|(key, hash)| Place::of_hashed(key, hash));
        let mut changes: Vec<Change> =
            places.zip(entries).map(|(place, entry)| Change { place, entry }).collect();
        changes.reverse();
        changes.sort_by(|one, other| one.place.order(&other.place));
        changes.dedup_by_key(|change| change.place);
        let mut slots: Vec<&mut [Change]> =
            changes.chunk_by_mut(|one, other| one.place.slot == other.place.slot).collect();
        let mut roots = Vec::with_capacity(slots.len());
        let at_once = if parallel.0.is_some() { PARALLEL_BATCHES } else { 1 };
        for near in slots.chunks_mut(READ_TOGETHER * at_once) {
            let batches = Batch::split(&mut self.slots, near, READ_TOGETHER);
            for updated in parallel.map(batches, |batch| batch.update(together)) {
                self.resident = self.resident + updated.resident_after - updated.resident_before;
                roots.extend(updated.roots);
            }
            self.page_out();
        }
        let hashes = self.refresh(self.hashes_of(roots));
        Undo { hashes, changes, markers: BTreeMap::new() }
    }

    /// Asks the page store to read the stored pages of these keys in the background.
    pub(crate) fn prefetch(&self, keys: impl Iterator<Item = impl Borrow<Key>>) {
        let Some(paging) = self.paging.as_ref().filter(|_| self.has_stored_pages) else { return };
        let keys: Vec<_> = keys.collect();
        let hashes = sha256_each(&keys, |key| &key.borrow().0);
        let places = keys.iter().zip(hashes).map(|(key, hash)| Place::of_hashed(key.borrow(), hash));
        let pages = places.filter_map(|place| self.slot(place.slot)?.root.stored_page(&place.path));
        paging.store.prefetch(pages.collect());
    }

    /// Evicts the excess pages, round robin by slot, so that a frequently changed page is written at most once per round.
    fn page_out(&mut self) {
        let Some(Paging { store, resident_keys }) = &self.paging else { return };
        while self.resident > *resident_keys {
            self.has_stored_pages = true;
            if let Some(slot) = self.slots.get_mut(self.next_out) {
                self.resident -= slot.root.page_out(0, self.resident - resident_keys, store);
            }
            self.next_out = (self.next_out + 1) % self.slots.len();
        }
    }

    /// Proves what the tree holds at a key: its entry, or that there is none. In a slot of another group neither can
    /// be proved, and the proof only says so.
    pub fn prove(&self, key: &Key) -> StateProof {
        let place = Place::of(key);
        self.now().slot(place.slot).prove(&place.path)
    }

    /// The current tree, as a [`Past`] without undo records.
    fn now(&self) -> Past<'_> {
        Past::new(self, std::iter::empty())
    }

    fn slot(&self, slot: u16) -> Option<&Slot> {
        self.slots.get(usize::from(slot))
    }

    /// A hash of the top.
    fn hash(&self, index: u16) -> Hash {
        self.hashes.get(usize::from(index)).copied().unwrap_or_default()
    }

    /// Computes the indices and hashes of slots, in descending order, from their ascending roots.
    fn hashes_of(&self, roots: Vec<(u16, Hash)>) -> Vec<(u16, Hash)> {
        let marker = |slot: u16| self.slot(slot).and_then(|slot| slot.marker);
        let owned = roots.iter().filter_map(|(slot, root)| Some((marker(*slot)?, *root)));
        let mut owned =
            self.parallel.hash(&owned.collect::<Vec<_>>(), |owned| sha256_each(owned, slot_text)).into_iter();
        let hash = |(slot, root): (u16, Hash)| {
            let hash = match marker(slot) {
                Some(_) => owned.next().unwrap_or_default(),
                None if slot == RESERVED => root,
                None => FOREIGN,
            };
            (index_of(slot), hash)
        };
        let mut hashes: Vec<(u16, Hash)> = roots.into_iter().map(hash).collect();
        hashes.reverse();
        hashes
    }

    /// Stores slot hashes, given by descending index, and recomputes all above them. Returns the replaced hashes in the
    /// same order.
    fn refresh(&mut self, slots: Vec<(u16, Hash)>) -> Replaced {
        let mut replaced = Replaced::with_room_for(slots.len());
        if slots.is_empty() {
            return replaced;
        }
        let mut level: Vec<u16> = slots.iter().map(|(index, _)| *index).collect();
        for (index, hash) in slots {
            self.replace(index, hash, &mut replaced);
        }
        level.retain(|index| *index < index_of(RESERVED));
        while level.first().is_some_and(|index| *index > ALL_SLOTS) {
            level.iter_mut().for_each(|index| *index /= 2);
            level.dedup();
            let pair = |index: &u16| (TOP, self.hash(2 * index), self.hash(2 * index + 1));
            let hashes = self.parallel.hash(&level.iter().map(pair).collect::<Vec<_>>(), sha256_pairs);
            for (index, hash) in level.iter().zip(hashes) {
                self.replace(*index, hash, &mut replaced);
            }
        }
        let hash = root_hash(&self.hash(ALL_SLOTS), &self.hash(index_of(RESERVED)));
        self.replace(ROOT, hash, &mut replaced);
        replaced
    }

    fn replace(&mut self, index: u16, hash: Hash, replaced: &mut Replaced) {
        if let Some(place) = self.hashes.get_mut(usize::from(index)) {
            replaced.indices.push(index);
            replaced.hashes.push(std::mem::replace(place, hash));
        }
    }
}
