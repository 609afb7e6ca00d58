//! Transactions of other groups that have ended here and of which only the id is remembered, so that nobody can ask for the
//! same effect twice.

use borsh::{BorshDeserialize, BorshSerialize};
use std::collections::BTreeSet;
use witan_types::codec::bounded;
use witan_types::{Height, TxId, Wire};

/// The most that are kept.
const MAX_ENDED: usize = 1 << 20;
/// The most that one record names.
pub(crate) const MAX_ENDED_AT_ONCE: usize = 4_096;

/// When a transaction is forgotten.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, BorshSerialize, BorshDeserialize)]
pub struct Expiry {
    /// In blocks above this time; Unix milliseconds.
    pub keep_until_ms: u64,
    /// The transaction.
    pub id: TxId,
}

/// Those that a block reduced to their ids.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub(crate) struct EndedRecord(
    #[borsh(deserialize_with = "bounded::<MAX_ENDED_AT_ONCE, _, _>")] pub(crate) Vec<Expiry>,
);

impl Wire for EndedRecord {
    const MAX_BYTES: usize = 4 + 40 * MAX_ENDED_AT_ONCE;
}

/// All that were reduced to their ids.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct EndedIds {
    ids: BTreeSet<Expiry>,
    records: BTreeSet<RecordExpiry>,
}

/// Until when a record is of use, and the block that wrote it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
struct RecordExpiry {
    keep_until_ms: u64,
    height: Height,
}

impl EndedIds {
    pub(crate) fn contains(&self, expiry: &Expiry) -> bool {
        self.ids.contains(expiry)
    }

    pub(crate) fn len(&self) -> usize {
        self.ids.len()
    }

    /// The time until which the last one is kept, or 0.
    pub(crate) fn latest_ms(&self) -> u64 {
        self.ids.last().map_or(0, |expiry| expiry.keep_until_ms)
    }

    /// How many more may be kept.
    pub(crate) fn room(&self) -> usize {
        MAX_ENDED.saturating_sub(self.ids.len())
    }

    /// Keeps the ids that the block at a height wrote.
    pub(crate) fn keep(&mut self, height: Height, EndedRecord(ended): EndedRecord) {
        let last = ended.iter().map(|expiry| expiry.keep_until_ms).max();
        self.records.extend(last.map(|keep_until_ms| RecordExpiry { keep_until_ms, height }));
        self.ids.extend(ended);
    }

    /// Forgets what is over at this block time, and says which blocks' records are of no more use.
    pub(crate) fn forget(&mut self, now_ms: u64) -> Vec<Height> {
        while self.ids.first().is_some_and(|expiry| expiry.keep_until_ms < now_ms) {
            self.ids.pop_first();
        }
        let kept = self.records.split_off(&RecordExpiry { keep_until_ms: now_ms, height: 0 });
        std::mem::replace(&mut self.records, kept).into_iter().map(|record| record.height).collect()
    }
}
