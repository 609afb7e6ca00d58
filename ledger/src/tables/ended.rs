//! The IDs of transactions that have ended, kept until they expire so that none executes twice.

use crate::model::messages::two_phase::{Expiry, MAX_ENDED_AT_ONCE};
use borsh::{BorshDeserialize, BorshSerialize};
use std::collections::BTreeSet;
use std::fmt::Debug;
use witan_types::codec::bounded;
use witan_types::{Height, Wire};

/// The most IDs that a participant keeps.
const MAX_ENDED: usize = 1 << 20;

/// The IDs in one record.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub(super) struct EndedRecord(
    #[borsh(deserialize_with = "bounded::<MAX_ENDED_AT_ONCE, _, _>")] pub(super) Vec<Expiry>,
);

impl Wire for EndedRecord {
    const MAX_BYTES: usize = 4 + 40 * MAX_ENDED_AT_ONCE;
}

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct EndedIds {
    ids: BTreeSet<Expiry>,
    records: BTreeSet<RecordExpiry>,
}

/// The latest expiry in a record, and the record's number.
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

    /// Keeps the IDs of the record with this number.
    pub(super) fn keep(&mut self, height: Height, EndedRecord(ended): EndedRecord) {
        let last = ended.iter().map(|expiry| expiry.keep_until_ms).max();
        self.records.extend(last.map(|keep_until_ms| RecordExpiry { keep_until_ms, height }));
        self.ids.extend(ended);
    }

    /// Forgets the expired IDs, and returns the numbers of the records that can be deleted.
    pub(super) fn forget(&mut self, now_ms: u64) -> Vec<Height> {
        while self.ids.first().is_some_and(|expiry| expiry.keep_until_ms < now_ms) {
            self.ids.pop_first();
        }
        let kept = self.records.split_off(&RecordExpiry { keep_until_ms: now_ms, height: 0 });
        std::mem::replace(&mut self.records, kept).into_iter().map(|record| record.height).collect()
    }
}
