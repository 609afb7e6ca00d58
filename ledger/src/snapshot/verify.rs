//! Verification of a snapshot's parts, and tracking of those that are still missing.

use super::{
    Head, Part, PastBlock, Position, Rules, SnapshotError, StateChunk, Subtree, always_pinned, pinned_by,
};
use crate::model::value::Receipt;
use std::collections::BTreeSet;
use std::ops::Range;
use witan_types::{BlockId, Hash, Header, Height, SealedHeader};

/// Verifies the parts of one snapshot, trusting only the [`Rules`].
#[derive(Clone, Debug)]
pub struct SnapshotVerifier {
    rules: Rules,
    header: Header,
    state_root: Hash,
    claimed_keys: u64,
    keys: u64,
    /// The positions that no chunk has covered, in ascending order.
    gaps: Vec<Range<Position>>,
    /// Every required past block from this height up is verified.
    cursor: Height,
    /// The parent of the oldest verified block.
    parent: BlockId,
    /// The oldest of the consecutive blocks with receipts, once they are complete.
    oldest_receipts: Option<Height>,
    /// The heights whose seals the verified state refers to.
    pinned: BTreeSet<Height>,
}

impl SnapshotVerifier {
    /// Verifies a snapshot's head.
    ///
    /// # Errors
    /// If its block is not sealed by the group.
    pub fn new(mut rules: Rules, head: &Head) -> Result<SnapshotVerifier, SnapshotError> {
        head.links.iter().try_for_each(|link| rules.follow(link))?;
        let (block, seal) = (&head.block.block, &head.block.seal);
        rules.verify_seal(&SealedHeader { header: block.header.clone(), seal: seal.clone() })?;
        if !block.is_whole() {
            return Err(SnapshotError::Contents("transactions", block.header.height));
        }
        Ok(SnapshotVerifier {
            header: block.header.clone(),
            state_root: seal.outcome.state_root,
            claimed_keys: head.keys,
            keys: 0,
            gaps: vec![Subtree::ROOT.positions()],
            cursor: block.header.height.saturating_add(1),
            parent: block.header.parent,
            oldest_receipts: None,
            pinned: always_pinned(rules.group).into_iter().collect(),
            rules,
        })
    }

    /// Verifies a part, and returns the portion of it that is new, if any.
    ///
    /// # Errors
    /// If it does not match its seal. The verifier is then unchanged.
    pub fn accept(&mut self, part: Part) -> Result<Option<Part>, SnapshotError> {
        match part {
            Part::Head(_) => Ok(None),
            Part::State(chunk) => Ok(self.accept_chunk(&chunk)?.then_some(Part::State(chunk))),
            Part::History(blocks) => {
                let before = (self.cursor, self.oldest_receipts);
                let accepted = self.accept_history(blocks);
                let blocks = accepted.inspect_err(|_| (self.cursor, self.oldest_receipts) = before)?;
                Ok((!blocks.is_empty()).then_some(Part::History(blocks)))
            }
        }
    }

    fn accept_chunk(&mut self, chunk: &StateChunk) -> Result<bool, SnapshotError> {
        if chunk.root() != Some(self.state_root) {
            return Err(SnapshotError::Chunk);
        }
        let covered = chunk.subtree.positions();
        let remainder = |gap: &Range<Position>| {
            [gap.start..gap.end.min(covered.start), gap.start.max(covered.end)..gap.end]
        };
        let gaps: Vec<_> = self.gaps.iter().flat_map(remainder).filter(|gap| !gap.is_empty()).collect();
        let is_new = gaps != self.gaps;
        if is_new {
            self.gaps = gaps;
            self.keys += chunk.entries.len() as u64;
            self.pinned.extend(chunk.entries.iter().filter_map(|(key, entry)| pinned_by(key, entry)));
        }
        Ok(is_new)
    }

    fn accept_history(&mut self, blocks: Vec<PastBlock>) -> Result<Vec<PastBlock>, SnapshotError> {
        let mut accepted = Vec::new();
        for mut block in blocks {
            let height = block.sealed.header.height;
            if Some(height) != self.next_height() {
                continue;
            }
            if block.sealed.header.id() == self.parent {
                self.rules.verify_ancestor(&block.sealed)?;
            } else {
                self.rules.verify_seal(&block.sealed)?;
            }
            if self.oldest_receipts.is_some() {
                block.receipts.clear();
            } else if Receipt::root_of(&block.receipts) != block.sealed.seal.outcome.receipts_root {
                return Err(SnapshotError::Contents("receipts", height));
            } else if self.rules.is_enough_history(&self.header, &block.sealed.header) {
                self.oldest_receipts = Some(height);
            }
            (self.cursor, self.parent) = (height, block.sealed.header.parent);
            accepted.push(block);
        }
        Ok(accepted)
    }

    /// The positions that no chunk has covered yet, in ascending order.
    pub fn gaps(&self) -> &[Range<Position>] {
        &self.gaps
    }

    /// The height of the next past block that is required. The pinned ones are known only after the reserved keys.
    pub fn next_height(&self) -> Option<Height> {
        if self.oldest_receipts.is_none() {
            return self.cursor.checked_sub(1);
        }
        let has_reserved_keys =
            self.gaps.last().is_none_or(|gap| gap.end <= Subtree::RESERVED.positions().start);
        self.pinned.range(..self.cursor).next_back().copied().filter(|_| has_reserved_keys)
    }

    /// Whether every part is verified.
    pub fn is_complete(&self) -> bool {
        self.gaps.is_empty() && self.oldest_receipts.is_some() && self.next_height().is_none()
    }

    /// The header of the snapshot's block.
    pub fn header(&self) -> &Header {
        &self.header
    }

    /// The sealed state root.
    pub fn state_root(&self) -> Hash {
        self.state_root
    }

    /// The number of keys in the accepted chunks, and the unverified total from the head.
    pub fn keys(&self) -> (u64, u64) {
        (self.keys, self.claimed_keys)
    }

    /// The oldest height with receipts, once the history is complete.
    pub fn oldest_receipts(&self) -> Height {
        self.oldest_receipts.unwrap_or(self.cursor)
    }

    /// The older heights of which the snapshot holds only header and seal.
    pub fn pinned(&self) -> impl Iterator<Item = Height> {
        self.pinned.range(..self.oldest_receipts()).copied()
    }
}
