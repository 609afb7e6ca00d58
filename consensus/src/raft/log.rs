//! Raft's log: a chain of blocks. Each block stores its term in the `tag` field of its header.

use super::message::Point;
use super::rules::{End, Term};
use crate::chain::Chain;
use witan_types::{BlockId, Header, Height};

#[derive(Clone, Debug)]
pub(super) struct Log {
    pub(super) chain: Chain,
    /// The block that precedes the epoch's first entry. It counts as term 0, whatever its header says.
    base: BlockId,
}

impl Log {
    /// An empty log above `root`.
    pub(super) fn new(root: &Header, base: BlockId) -> Log {
        Log { chain: Chain::new(root), base }
    }

    fn point(&self, (header, id): (&Header, BlockId)) -> Point {
        Point { height: header.height, term: if id == self.base { 0 } else { header.tag }, id }
    }

    /// The committed block just below the log's first entry.
    pub(super) fn root(&self) -> Point {
        self.point(self.chain.root())
    }

    /// The last entry. If the log is empty, returns the committed block that precedes the log.
    pub(super) fn last(&self) -> Point {
        self.point(self.chain.last())
    }

    pub(super) fn end(&self) -> End {
        self.last().end()
    }

    pub(super) fn last_term(&self) -> Term {
        self.last().term
    }

    /// The entry or the root at a height.
    pub(super) fn at(&self, height: Height) -> Option<Point> {
        self.chain.at(height).map(|found| self.point(found))
    }

    /// The first entry that has the same term as the entry at `height`.
    pub(super) fn first_of_term(&self, height: Height) -> Option<End> {
        let term = self.at(height)?.term;
        let headers = self.chain.down_from(height).map(|entry| &entry.block.header);
        let first = headers.take_while(|header| header.tag == term).last();
        Some(End { term, height: first.map_or(height, |header| header.height) })
    }

    /// The height of the last entry with `term <= end.term` and `height <= end.height`. If there is no such entry,
    /// returns the height just below the log's first entry.
    pub(super) fn last_up_to(&self, end: End) -> Height {
        let mut headers = self.chain.down_from(end.height).map(|entry| &entry.block.header);
        headers.find(|header| header.tag <= end.term).unwrap_or(self.chain.root().0).height
    }
}
