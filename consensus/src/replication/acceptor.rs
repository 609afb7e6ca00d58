//! An acceptor's durable state: its promise and its accepted chain.

use super::faults::PlantedFault;
use super::message::{Point, Record};
use super::rules;
use crate::chain::Chain;
use crate::engine::Seq;
use crate::planted::Planted;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use witan_types::{Block, BlockId, Header, Height};

/// The promise is written again after this many records. The write-ahead log must keep the latest promise record, so an
/// old one would hold back truncation.
const REWRITE_AFTER: Seq = 8;

#[derive(Clone, Debug)]
pub(crate) struct Acceptor<B> {
    promised: B,
    /// The sequence numbers of the first and the latest log record of the current promise. The promise is written again
    /// periodically, so that older records can be truncated.
    promise_records: Option<(Seq, Seq)>,
    /// The accepted blocks, each with the highest ballot recorded for that block itself. Accepting a block implicitly
    /// accepts its ancestors too, but does not update their ballots here.
    chain: Chain<B>,
    /// The chain is accepted under the promised ballot up to this height.
    accepted: Height,
    /// The values of `accepted` whose records are not yet durable, oldest first.
    unsynced: VecDeque<(Seq, Height)>,
    durably_accepted: Height,
    /// The highest height known to be chosen. It is not persisted. A restart resets it to `stable`, the height of the
    /// newest block that is durable in the ledger with a quorum-signed execution result.
    chosen: Height,
    stable: Height,
    records: Vec<(Seq, Record<B>)>,
    newest: Seq,
    durable: Seq,
    planted: Planted<PlantedFault>,
}

fn point((header, id): (&Header, BlockId)) -> Point {
    Point { height: header.height, id }
}

impl<B: Copy + Ord + Default> Acceptor<B> {
    pub(super) fn open(
        stable: &Header,
        records: Vec<(Seq, Record<B>)>,
        planted: Planted<PlantedFault>,
    ) -> Self {
        let newest = records.last().map_or(0, |(seq, _)| *seq);
        let (mut promised, mut promise_records, mut entries) = (B::default(), None, BTreeMap::new());
        for (seq, record) in records {
            match record {
                Record::Promise(ballot) => (promised, promise_records) = (ballot, Some((seq, seq))),
                Record::Accepted(ballot, block) => {
                    drop(entries.split_off(&block.header.height));
                    entries.insert(block.header.height, (block, seq, ballot));
                }
                Record::Reaccepted(ballot, height) => {
                    entries.entry(height).and_modify(|(_, _, held)| *held = ballot);
                }
            }
        }
        let mut chain = Chain::new(stable);
        chain.restore(entries);
        Acceptor {
            promised,
            promise_records,
            chain,
            accepted: 0,
            unsynced: VecDeque::new(),
            durably_accepted: 0,
            chosen: stable.height,
            stable: stable.height,
            records: Vec::new(),
            newest,
            durable: newest,
            planted,
        }
    }

    pub(crate) fn promised(&self) -> B {
        self.promised
    }

    pub(crate) fn chain(&self) -> &Chain<B> {
        &self.chain
    }

    /// The height of the block just before the first block in the log.
    pub(crate) fn root(&self) -> Height {
        self.chain.root().0.height
    }

    pub(crate) fn last(&self) -> Point {
        point(self.chain.last())
    }

    pub(crate) fn at(&self, height: Height) -> Option<Point> {
        self.chain.at(height).map(point)
    }

    pub(crate) fn holds(&self, point: Point) -> bool {
        self.at(point.height) == Some(point)
    }

    pub(crate) fn chosen(&self) -> Height {
        self.chosen
    }

    pub(crate) fn chosen_point(&self) -> Point {
        self.at(self.chosen).unwrap_or(self.last())
    }

    pub(super) fn accepted(&self) -> Height {
        self.accepted
    }

    /// The highest block known to match the current leader's chain. This acceptor has either accepted the block under
    /// the promised ballot, or learned that it is chosen.
    pub(super) fn agreed(&self) -> Point {
        self.at(self.accepted.max(self.chosen)).unwrap_or(self.last())
    }

    pub(super) fn durably_accepted(&self) -> Height {
        if self.planted.is(PlantedFault::CountsUnwritten) { self.accepted } else { self.durably_accepted }
    }

    pub(super) fn is_promise_durable(&self) -> bool {
        self.promise_records.is_none_or(|(first, _)| first <= self.durable)
    }

    /// The sequence numbers of the newest record and of the newest durable record.
    pub(crate) fn write_progress(&self) -> (Seq, Seq) {
        (self.newest, self.durable)
    }

    /// For each block at height `from` or above, the highest ballot under which the block was accepted.
    pub(crate) fn ballots(&self, from: Height) -> Vec<B> {
        let mut ballots: Vec<B> = self.chain.from(from).map(|entry| entry.note).collect();
        rules::inherit_ballots(&mut ballots);
        ballots
    }

    /// Promises `ballot` if it is higher than the current promise, and returns whether it was.
    pub(super) fn promise(&mut self, ballot: B) -> bool {
        if ballot <= self.promised {
            return false;
        }
        self.promised = ballot;
        self.accepted = 0;
        self.durably_accepted = 0;
        self.unsynced.clear();
        if !self.planted.is(PlantedFault::PromiseNotSaved) {
            let seq = self.write(Record::Promise(ballot));
            self.promise_records = Some((seq, seq));
        }
        true
    }

    /// Accepts a chain of blocks under the promised ballot. The log must contain the first block's parent.
    pub(crate) fn accept_all(&mut self, blocks: Vec<Arc<Block>>) {
        let Some(last) = blocks.last().map(|block| block.header.height) else { return };
        for block in blocks {
            if !self.holds(Point::of(&block)) {
                self.accept(block);
            }
        }
        self.accept_up_to(last);
    }

    /// Accepts a new block, and discards any accepted blocks at the same height or above.
    pub(super) fn accept(&mut self, block: Arc<Block>) {
        if let Some((first, _)) =
            self.promise_records.filter(|(_, latest)| self.newest >= latest + REWRITE_AFTER)
        {
            self.promise_records = Some((first, self.write(Record::Promise(self.promised))));
        }
        if !self.planted.is(PlantedFault::BlockNotSaved) {
            self.write(Record::Accepted(self.promised, Arc::clone(&block)));
        }
        let height = block.header.height;
        self.chain.cut(height);
        self.chain.push(block, self.newest, self.promised);
        self.raise_accepted(height);
    }

    /// Accepts, under the promised ballot, the blocks that the log already holds up to `height`.
    pub(super) fn accept_up_to(&mut self, height: Height) {
        let promised = self.promised;
        if let Some(ballot) = self.chain.note_mut(height).filter(|ballot| **ballot < promised) {
            *ballot = promised;
            if !self.planted.is(PlantedFault::BallotNotSaved) {
                self.write(Record::Reaccepted(promised, height));
            }
        }
        self.raise_accepted(height);
    }

    fn raise_accepted(&mut self, height: Height) {
        if height > self.accepted {
            self.accepted = height;
            self.unsynced.push_back((self.newest, height));
            self.on_durable(self.durable);
        }
    }

    /// Marks a block as chosen, if the log contains it.
    pub(crate) fn learn(&mut self, point: Point) {
        if self.holds(point) {
            self.choose(point.height);
        }
    }

    pub(super) fn choose(&mut self, height: Height) {
        self.chosen = self.chosen.max(height);
    }

    pub(crate) fn on_durable(&mut self, seq: Seq) {
        self.durable = self.durable.max(seq);
        while let Some((_, height)) = self.unsynced.pop_front_if(|(seq, _)| *seq <= self.durable) {
            self.durably_accepted = height;
        }
    }

    /// Handles a block that has become [stable](super): durable in the ledger, with a quorum-signed execution result.
    /// If the log lacks that block, replaces the log with an empty one that follows the block, and returns false.
    pub(super) fn on_stable(&mut self, header: &Header) -> bool {
        if header.height <= self.stable {
            return true;
        }
        self.stable = header.height;
        let is_held = self.chain.settle_at(header);
        if !is_held {
            self.accepted = 0;
            self.durably_accepted = 0;
            self.chosen = header.height;
            self.unsynced.clear();
        }
        self.choose(header.height);
        is_held
    }

    /// The oldest record that a restart needs.
    pub(super) fn oldest_record(&self) -> Seq {
        let promise = self.promise_records.map(|(_, latest)| latest);
        self.chain.oldest_record(self.stable).into_iter().chain(promise).fold(self.newest, Seq::min)
    }

    pub(super) fn take_records(&mut self) -> Vec<(Seq, Record<B>)> {
        std::mem::take(&mut self.records)
    }

    fn write(&mut self, record: Record<B>) -> Seq {
        self.newest = self.newest.saturating_add(1);
        self.records.push((self.newest, record));
        self.newest
    }
}
