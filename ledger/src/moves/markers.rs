//! A shard's records that have one value for each slot, run-length encoded.

use crate::records::Record;
use crate::slots::{SLOTS, SlotMap};
use crate::tree::SlotMarker;
use crate::value::{Entry, Value};
use borsh::{BorshDeserialize, BorshSerialize};
use witan_types::codec::bounded;
use witan_types::{GroupId, Key, Wire};

const MAX_RUNS: usize = SLOTS as usize;

fn compress<T: PartialEq>(values: impl Iterator<Item = T>) -> Vec<(u16, T)> {
    let mut runs: Vec<(u16, T)> = Vec::new();
    for value in values {
        match runs.last_mut().filter(|(_, last)| *last == value) {
            Some((count, _)) => *count += 1,
            None => runs.push((1, value)),
        }
    }
    runs
}

fn expand<T: Copy>(runs: &[(u16, T)]) -> impl Iterator<Item = T> {
    runs.iter().flat_map(|(count, value)| std::iter::repeat_n(*value, usize::from(*count))).take(MAX_RUNS)
}

/// The value of [`Record::Markers`]: the markers in a shard's state tree. Without it they follow from genesis.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Markers(#[borsh(deserialize_with = "bounded::<MAX_RUNS, _, _>")] Vec<(u16, Option<SlotMarker>)>);

impl Wire for Markers {
    const MAX_BYTES: usize = 4 + 8 * MAX_RUNS;
}

impl Markers {
    pub(super) fn of(markers: impl Iterator<Item = Option<SlotMarker>>) -> Markers {
        Markers(compress(markers))
    }

    /// Decodes an entry of a shard's state, if it is this record.
    pub fn of_entry(key: &Key, entry: &Entry) -> Option<Markers> {
        match (&entry.value, Record::of(key)?) {
            (Value::Record(bytes), Record::Markers) => Markers::decode(bytes).ok(),
            _ => None,
        }
    }

    /// The markers that a block's sorted changes set, if they set any.
    pub fn written_in(changes: &[(Key, Option<Entry>)]) -> Option<Markers> {
        let wanted = Record::Markers.key();
        let (key, entry) = changes.get(changes.binary_search_by(|(key, _)| key.cmp(&wanted)).ok()?)?;
        Markers::of_entry(key, entry.as_ref()?)
    }

    /// The marker of each slot, or `None` where the shard holds nothing.
    pub fn by_slot(&self) -> Vec<Option<SlotMarker>> {
        expand(&self.0).collect()
    }
}

/// The value of [`Record::Owners`]: each slot's owner and incarnation.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Owners(#[borsh(deserialize_with = "bounded::<MAX_RUNS, _, _>")] Vec<(u16, (GroupId, u32))>);

impl Wire for Owners {
    const MAX_BYTES: usize = 4 + 10 * MAX_RUNS;
}

impl Owners {
    /// Encodes a slot map.
    pub fn of(map: &SlotMap) -> Owners {
        Owners(compress(map.iter()))
    }

    pub(crate) fn into_map(self) -> SlotMap {
        SlotMap::of(expand(&self.0))
    }
}
