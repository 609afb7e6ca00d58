//! The markers of a shard's slots, as a record.

use crate::model::records::Record;
use crate::model::runs::{MAX_RUNS, compress, expand};
use crate::model::value::{Entry, Value};
use crate::tree::SlotMarker;
use borsh::{BorshDeserialize, BorshSerialize};
use std::fmt::Debug;
use witan_types::codec::bounded;
use witan_types::{Key, Wire};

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
