//! A page: all leaves below one point of a slot's tree in one piece, with the hashes of the forks among them.
//!
//! The leaves ascend by path, so every fork with something on both sides stands in the gap between two neighbours: it is
//! at the depth where their paths part, and its span are the leaves around the gap that share the path down to there. A
//! page holds for each gap that depth and that hash. Forks with an empty side have none, and are made again when needed:
//! there are few.

use super::hashing::{AtOnce, EMPTY, Hashing};
use super::pieces::Pieces;
use super::proof::OtherLeaf;
use super::{Change, middle, path_bit};
use std::cmp::Ordering;
use std::ops::Range;
use witan_types::Hash;

#[derive(Clone, Copy, Debug, Default)]
struct Leaf {
    path: Hash,
    entry: Hash,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Page {
    /// Ascending by path.
    leaves: Pieces<Leaf>,
    /// For the gap after each leaf but the last: the depth at which the paths beside it part.
    parts: Vec<u8>,
    /// For each gap the hash of its fork.
    forks: Pieces<Hash>,
}

impl Page {
    /// How many leaves it holds.
    pub(super) fn len(&self) -> usize {
        self.leaves.len()
    }

    /// How long [`Page::to_bytes`] is with so many leaves.
    pub(super) const fn bytes_for(leaves: usize) -> usize {
        leaves * size_of::<Leaf>() + leaves.saturating_sub(1) * (size_of::<Hash>() + 1)
    }

    /// The leaves, then the hashes of the gaps, then their depths.
    pub(super) fn to_bytes(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(Page::bytes_for(self.len()));
        let leaves = self.leaves.iter().flat_map(|leaf| [&leaf.path, &leaf.entry]);
        leaves.chain(self.forks.iter()).for_each(|hash| bytes.extend_from_slice(&hash.0));
        bytes.extend_from_slice(&self.parts);
        bytes
    }

    /// The page of so many leaves that gave these bytes.
    pub(super) fn from_bytes(bytes: &[u8], leaves: usize) -> Page {
        let (hashes, parts) = bytes.split_at(bytes.len() - leaves.saturating_sub(1));
        let (pairs, forks) = hashes.as_chunks().0.split_at(2 * leaves);
        let leaf = |&[path, entry]: &[[u8; 32]; 2]| Leaf { path: Hash(path), entry: Hash(entry) };
        Page {
            leaves: pairs.as_chunks().0.iter().map(leaf).collect(),
            parts: parts.to_vec(),
            forks: forks.iter().copied().map(Hash).collect(),
        }
    }

    /// Applies `changes`, which have distinct, ascending paths below the page, and are left with the previous entries.
    /// [`Page::refresh`] recomputes the hashes.
    pub(super) fn exchange(&mut self, depth: usize, changes: &mut [Change]) {
        changes.iter_mut().for_each(|change| self.exchange_one(depth, change));
    }

    /// A path's expected index, if paths are uniformly distributed.
    fn guess(&self, path: &Hash, depth: usize) -> usize {
        let length = u64::try_from(self.len()).unwrap_or(u64::MAX);
        let share = head(path).checked_shl(depth.try_into().unwrap_or(u32::MAX)).unwrap_or(0) >> 32;
        usize::try_from(share.saturating_mul(length) >> 32).unwrap_or(0).min(self.len())
    }

    /// Prefetches roughly what an update at a path will read. The result keeps the reads from being optimized away.
    pub(super) fn read_ahead(&self, path: &Hash, depth: usize) -> u8 {
        let at = self.guess(path, depth);
        let leaf = self.leaves.get(at).map_or(0, |leaf| leaf.path.0[0]);
        let part = self.parts.get(at).copied().unwrap_or(0);
        let near =
            [0, 4, 8, 16, 24, 32].into_iter().flat_map(|offset| [at.wrapping_sub(offset), at + offset]);
        let forks = near.filter_map(|gap| self.forks.get(gap)).fold(0, |all, fork| all ^ fork.0[0]);
        leaf ^ part ^ forks
    }

    /// How many leaves are below a path.
    fn find(&self, path: &Hash, depth: usize) -> usize {
        // Paths are uniform, so interpolation lands within a few neighbours, where a binary search would jump across the
        // page.
        let mut at = self.guess(path, depth);
        while at
            .checked_sub(1)
            .and_then(|before| self.leaves.get(before))
            .is_some_and(|leaf| !is_below(&leaf.path, path))
        {
            at -= 1;
        }
        while self.leaves.get(at).is_some_and(|leaf| is_below(&leaf.path, path)) {
            at += 1;
        }
        at
    }

    fn exchange_one(&mut self, depth: usize, change: &mut Change) {
        let at = self.find(&change.place.path, depth);
        let here = self.leaves.get_mut(at).filter(|leaf| leaf.path == change.place.path);
        match (here, change.entry) {
            (Some(leaf), Some(entry)) => change.entry = Some(std::mem::replace(&mut leaf.entry, entry)),
            (None, Some(entry)) => {
                self.insert(at, Leaf { path: change.place.path, entry });
                change.entry = None;
            }
            (Some(_), None) => change.entry = self.remove(at),
            (None, None) => {}
        }
    }

    fn insert(&mut self, at: usize, leaf: Leaf) {
        let before = at.checked_sub(1).and_then(|before| self.leaves.get(before));
        let from_before = before.map(|other| split_depth(&leaf.path, &other.path));
        let from_after = self.leaves.get(at).map(|other| split_depth(&leaf.path, &other.path));
        let gap = match (from_before, from_after) {
            // Its neighbours were beside each other.
            (Some(before), Some(after)) => {
                if let Some(part) = self.parts.get_mut(at.saturating_sub(1)) {
                    *part = before;
                }
                Some((at, after))
            }
            (Some(before), None) => Some((at.saturating_sub(1), before)),
            (None, after) => after.map(|after| (at, after)),
        };
        if let Some((gap, part)) = gap {
            self.parts.insert(gap, part);
            self.forks.insert(gap, Hash::ZERO);
        }
        self.leaves.insert(at, leaf);
    }

    fn remove(&mut self, at: usize) -> Option<Hash> {
        let gap = at.min(self.parts.len().saturating_sub(1));
        if gap < self.parts.len() {
            let (part, _) = (self.parts.remove(gap), self.forks.remove(gap));
            if let Some(merged) =
                at.checked_sub(1).filter(|_| gap == at).and_then(|gap| self.parts.get_mut(gap))
            {
                *merged = part.min(*merged);
            }
        }
        self.leaves.remove(at).map(|leaf| leaf.entry)
    }

    /// The hash at `depth` over everything in the page.
    pub(super) fn hash<H: Hashing>(&self, hashing: &mut H, depth: usize) -> H::Hash {
        self.span_hash(hashing, 0..self.len(), depth)
    }

    /// The gap where the leaves of a span part first, and the depth at which they do, which is `depth` or below. `None`
    /// below two leaves.
    fn split_depth(&self, span: &Range<usize>, depth: usize) -> Option<(usize, usize)> {
        let gaps = self.parts.get(span.start..span.end.checked_sub(1)?)?;
        // Paths are uniform, so many leaves nearly always split at once, near the middle.
        let (before, after) = gaps.split_at_checked(gaps.len() / 2)?;
        let outwards = before.iter().rev().zip(after).zip(0..);
        for ((one, other), offset) in outwards {
            if usize::from(*other) == depth {
                return Some((span.start + before.len() + offset, depth));
            }
            if usize::from(*one) == depth {
                return Some((span.start + before.len() - 1 - offset, depth));
            }
        }
        let least = *gaps.iter().min()?;
        let gap = gaps.iter().position(|part| *part == least)?;
        Some((span.start + gap, usize::from(least)))
    }

    /// The hash at `depth` over the leaves of a span, which share their path down to there and have no others beside them.
    fn span_hash<H: Hashing>(&self, hashing: &mut H, span: Range<usize>, depth: usize) -> H::Hash {
        match self.split_depth(&span, depth) {
            Some((gap, part)) => {
                let hash = self.forks.get(gap).copied().unwrap_or_default();
                self.raise(hashing, H::known(hash), span.start, depth..part)
            }
            None => self.lone_hash(hashing, &span),
        }
    }

    /// The hash over at most one leaf, which is the same at any depth.
    fn lone_hash<H: Hashing>(&self, hashing: &mut H, span: &Range<usize>) -> H::Hash {
        let lone = self.leaves.get(span.start).filter(|_| !span.is_empty());
        lone.map_or(H::known(EMPTY), |leaf| hashing.leaf(&leaf.path, &leaf.entry))
    }

    /// Lifts a hash through forks whose other side is empty. `below` is one of its leaves.
    fn raise<H: Hashing>(
        &self,
        hashing: &mut H,
        mut hash: H::Hash,
        below: usize,
        depths: Range<usize>,
    ) -> H::Hash {
        if depths.is_empty() {
            return hash;
        }
        let path = self.leaves.get(below).map(|leaf| leaf.path).unwrap_or_default();
        for depth in depths.rev() {
            let empty = H::known(EMPTY);
            hash = if path_bit(&path, depth) { hashing.fork(empty, hash) } else { hashing.fork(hash, empty) };
        }
        hash
    }

    /// Recomputes the forks above `changes`, which are below the page and ascend by path. Returns the page's hash at
    /// `depth`.
    pub(super) fn refresh<H: Hashing>(
        &mut self,
        hashing: &mut H,
        depth: usize,
        changes: &[Change],
    ) -> H::Hash {
        self.refresh_span(hashing, 0..self.len(), depth, changes)
    }

    fn refresh_span<H: Hashing>(
        &mut self,
        hashing: &mut H,
        span: Range<usize>,
        depth: usize,
        changes: &[Change],
    ) -> H::Hash {
        let Some((gap, part)) = self.split_depth(&span, depth) else {
            return self.lone_hash(hashing, &span);
        };
        let changes = self.changes_below(changes, span.start, depth..part);
        if changes.is_empty() {
            return self.span_hash(hashing, span, depth);
        }
        let (to_left, to_right) = changes.split_at(middle(changes, part));
        let (left, right, depth_below) = (span.start..gap + 1, gap + 1..span.end, part + 1);
        // Unchanged hashes are loaded on the way down, so that those reads overlap before any hashing.
        let (left, right) = if to_left.is_empty() {
            let left = self.span_hash(hashing, left, depth_below);
            (left, self.refresh_span(hashing, right, depth_below, to_right))
        } else {
            let right = self.refresh_span(hashing, right, depth_below, to_right);
            (self.refresh_span(hashing, left, depth_below, to_left), right)
        };
        let hash = hashing.fork(left, right);
        if let (Some(hash), Some(fork)) = (H::ready(hash), self.forks.get_mut(gap)) {
            *fork = hash;
        }
        self.raise(hashing, hash, span.start, depth..part)
    }

    /// The `changes` that follow a leaf through all one-sided forks at `depths`. Any others were removals.
    fn changes_below<'a>(&self, changes: &'a [Change], leaf: usize, depths: Range<usize>) -> &'a [Change] {
        if depths.is_empty() {
            return changes;
        }
        let path = self.leaves.get(leaf).map(|leaf| leaf.path).unwrap_or_default();
        let goes_along = |change: &Change| usize::from(split_depth(&change.place.path, &path)) >= depths.end;
        let from = changes.partition_point(|change| !goes_along(change) && change.place.path < path);
        let rest = changes.get(from..).unwrap_or_default();
        rest.get(..rest.partition_point(goes_along)).unwrap_or_default()
    }

    /// Its two halves below a fork at `depth`; one may be empty.
    pub(super) fn split(mut self, depth: usize) -> (Page, Page) {
        let goes_right = self.leaves.get(0).is_some_and(|leaf| path_bit(&leaf.path, depth));
        let middle = match self.split_depth(&(0..self.len()), depth) {
            Some((gap, part)) if part == depth => gap + 1,
            _ if goes_right => 0,
            _ => self.len(),
        };
        let gaps = middle.min(self.parts.len());
        let right = Page {
            leaves: self.leaves.split_off(middle),
            parts: self.parts.split_off(gaps),
            forks: self.forks.split_off(gaps),
        };
        self.parts.truncate(middle.saturating_sub(1));
        self.forks.truncate(middle.saturating_sub(1));
        (self, right)
    }

    /// Joins the two halves below a fork at `depth`. That fork's hash must be recomputed.
    pub(super) fn join(left: &Page, right: &Page, depth: usize) -> Page {
        let mut joined = left.clone();
        if left.len() > 0 && right.len() > 0 {
            joined.parts.push(u8::try_from(depth).unwrap_or(u8::MAX));
            joined.forks.insert(joined.forks.len(), Hash::ZERO);
        }
        joined.leaves.extend(right.leaves.iter());
        joined.parts.extend_from_slice(&right.parts);
        joined.forks.extend(right.forks.iter());
        joined
    }

    /// Walks down along `path` from `depth`, collecting siblings, and returns the leaf at the end if it is another one.
    pub(super) fn descend(
        &self,
        path: &Hash,
        mut depth: usize,
        siblings: &mut Vec<Hash>,
    ) -> Option<OtherLeaf> {
        let mut span = 0..self.len();
        while let Some((gap, part)) = self.split_depth(&span, depth) {
            let shared = self.leaves.get(gap).map(|leaf| leaf.path).unwrap_or_default();
            // Forks with an empty side.
            while depth < part {
                depth += 1;
                if path_bit(path, depth - 1) != path_bit(&shared, depth - 1) {
                    siblings.push(self.span_hash(&mut AtOnce, span, depth));
                    return None;
                }
                siblings.push(EMPTY);
            }
            let (left, right) = (span.start..gap + 1, gap + 1..span.end);
            let (next, sibling) = if path_bit(path, part) { (right, left) } else { (left, right) };
            depth = part + 1;
            siblings.push(self.span_hash(&mut AtOnce, sibling, depth));
            span = next;
        }
        let leaf = self.leaves.get(span.start).filter(|_| !span.is_empty())?;
        (leaf.path != *path).then_some(OtherLeaf { path: leaf.path, entry: leaf.entry })
    }
}

/// The first 64 bits of a path.
pub(super) fn head(path: &Hash) -> u64 {
    path.0.first_chunk().map_or(0, |bytes| u64::from_be_bytes(*bytes))
}

/// Whether a path is below another: nearly always their first bits tell.
fn is_below(one: &Hash, other: &Hash) -> bool {
    match head(one).cmp(&head(other)) {
        Ordering::Equal => one < other,
        order => order.is_lt(),
    }
}

/// The depth at which two different paths part.
fn split_depth(one: &Hash, other: &Hash) -> u8 {
    let bytes = one.0.iter().zip(&other.0).map(|(one, other)| one ^ other);
    let parted = (0_u8..).zip(bytes).find(|(_, differs)| *differs != 0);
    parted.map_or(u8::MAX, |(byte, differs)| {
        u8::try_from(differs.leading_zeros()).unwrap_or(7).saturating_add(byte.saturating_mul(8))
    })
}
