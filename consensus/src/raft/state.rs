//! Raft's write-ahead log records, and recovery from them.

use super::log::Log;
use super::rules::Ballot;
use crate::engine::Seq;
use borsh::{BorshDeserialize, BorshSerialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use witan_types::{Block, Height, Wire};

/// A record of the consensus log.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum Record {
    /// The current term and vote, superseding any earlier such record. With separate records, a crash between the two
    /// writes could allow a second vote in a term.
    Ballot(Ballot),
    /// A log entry. It replaces any entries at or above its height.
    Entry(Arc<Block>),
}

impl Wire for Record {
    const MAX_BYTES: usize = Block::MAX_BYTES + 64;
}

/// The current term and vote, with the sequence number of their latest record, if any.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Recorded {
    pub(super) ballot: Ballot,
    pub(super) seq: Option<Seq>,
}

/// Replays the records: adds to `log` the entries that extend its root, and returns the latest term and vote.
pub(super) fn restore(log: &mut Log, records: Vec<(Seq, Record)>) -> Recorded {
    let mut recorded = Recorded::default();
    let mut entries: BTreeMap<Height, (Arc<Block>, Seq, ())> = BTreeMap::new();
    for (seq, record) in records {
        match record {
            Record::Ballot(ballot) => recorded = Recorded { ballot, seq: Some(seq) },
            Record::Entry(block) => {
                let height = block.header.height;
                drop(entries.split_off(&height));
                entries.insert(height, (block, seq, ()));
            }
        }
    }
    log.chain.restore(entries);
    recorded
}
