//! In-flight ledger writes, and the notifications that follow them.

use crate::context::Step;
use crate::event::{LedgerWrite, Notice, WriteSeq};
use std::collections::VecDeque;
use std::sync::Arc;
use witan_ledger::BlockCommit;
use witan_types::{Height, SealedHeader, TxId};

/// The disk counts as behind when the in-flight writes exceed this count or the size below.
const MAX_UNWRITTEN: usize = 256;
const MAX_UNWRITTEN_BYTES: usize = 128 * 1024 * 1024;

#[derive(Debug)]
enum Write {
    /// A block, its size in bytes, and the transactions that expired at its timestamp.
    Block(Arc<BlockCommit>, usize, Vec<TxId>),
    Seal(Box<SealedHeader>),
}

#[derive(Debug, Default)]
pub(crate) struct WriteQueue {
    /// The sequence number of the last write issued.
    last: WriteSeq,
    /// Writes that the host has not yet reported as `Written`.
    unwritten: VecDeque<(WriteSeq, Write)>,
    unwritten_bytes: usize,
    /// Seals that are written but not yet reported as durable.
    unsynced: VecDeque<(WriteSeq, Box<SealedHeader>)>,
}

impl WriteQueue {
    /// Whether to stop proposing, executing and fetching blocks until the disk catches up, because in-flight
    /// writes are held in memory.
    pub(crate) fn is_full(&self) -> bool {
        self.unwritten.len() > MAX_UNWRITTEN || self.unwritten_bytes > MAX_UNWRITTEN_BYTES
    }

    pub(crate) fn write_block(&mut self, step: &mut Step, commit: Arc<BlockCommit>, expired: Vec<TxId>) {
        let bytes = commit.size();
        self.unwritten_bytes += bytes;
        self.issue(step, LedgerWrite::Block(Arc::clone(&commit)), Write::Block(commit, bytes, expired));
    }

    pub(crate) fn write_seal(&mut self, step: &mut Step, sealed: SealedHeader) {
        self.issue(step, LedgerWrite::Seal(Box::new(sealed.seal.clone())), Write::Seal(Box::new(sealed)));
    }

    fn issue(&mut self, step: &mut Step, write: LedgerWrite, pending: Write) {
        self.last = self.last.saturating_add(1);
        step.effects.writes.push((self.last, write));
        self.unwritten.push_back((self.last, pending));
    }

    /// Emits the notifications for the writes up to `seq`, and calls `flushed` with each block's height.
    pub(crate) fn on_written(&mut self, step: &mut Step, seq: WriteSeq, mut flushed: impl FnMut(Height)) {
        let notices = &mut step.effects.notices;
        while let Some((written, write)) = self.unwritten.pop_front_if(|(next, _)| *next <= seq) {
            match write {
                Write::Block(commit, bytes, expired) => {
                    self.unwritten_bytes = self.unwritten_bytes.saturating_sub(bytes);
                    flushed(commit.outcome.height);
                    notices.push(Notice::Committed(commit));
                    notices.extend((!expired.is_empty()).then_some(Notice::Expired(expired)));
                }
                Write::Seal(sealed) => {
                    notices.push(Notice::Sealed(sealed.clone()));
                    self.unsynced.push_back((written, sealed));
                }
            }
        }
    }

    /// The height of the newest seal that is written but not durable.
    pub(crate) fn last_unsynced(&self) -> Option<Height> {
        self.unsynced.back().map(|(_, sealed)| sealed.header.height)
    }

    /// Removes and returns the seals that became durable with the writes up to `seq`.
    pub(crate) fn on_durable(&mut self, seq: WriteSeq) -> Vec<SealedHeader> {
        let durable = self.unsynced.partition_point(|(written, _)| *written <= seq);
        self.unsynced.drain(..durable).map(|(_, sealed)| *sealed).collect()
    }
}
