//! Run-length encoding of one value for each slot.

use super::slots::{SLOTS, SlotMap};
use borsh::{BorshDeserialize, BorshSerialize};
use std::fmt::Debug;
use witan_types::codec::bounded;
use witan_types::{GroupId, Wire};

pub(crate) const MAX_RUNS: usize = SLOTS as usize;

pub(crate) fn compress<T: PartialEq>(values: impl Iterator<Item = T>) -> Vec<(u16, T)> {
    let mut runs: Vec<(u16, T)> = Vec::new();
    for value in values {
        match runs.last_mut().filter(|(_, last)| *last == value) {
            Some((count, _)) => *count += 1,
            None => runs.push((1, value)),
        }
    }
    runs
}

pub(crate) fn expand<T: Copy>(runs: &[(u16, T)]) -> impl Iterator<Item = T> {
    runs.iter().flat_map(|(count, value)| std::iter::repeat_n(*value, usize::from(*count))).take(MAX_RUNS)
}

/// The value of [`Record::Owners`](crate::records::Record::Owners): each slot's owner and incarnation.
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
