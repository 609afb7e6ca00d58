//! An external radix sort of entries into tree order. Stores keep their entries in key order, which is unrelated.

use super::SnapshotError;
use crate::model::value::Entry;
use crate::tree::chunk::{Position, position_of};
use borsh::BorshDeserialize as _;
use std::ops::Range;
use witan_types::Key;
use witan_types::codec::{encode_onto, encoded_length};

/// A bucket's buffer moves to the scratch space at this size. The tests use small sizes to reach every path.
const BUFFER_BYTES: usize = if cfg!(test) { 512 } else { 64 * 1024 };
/// A bucket up to this size is sorted in memory, and a larger one is split again.
const SORTED_BYTES: usize = if cfg!(test) { 4096 } else { 32 * 1024 * 1024 };
/// The shift that selects the first eight of a position's 127 bits.
const FIRST_SHIFT: u32 = 119;

/// Temporary append-only storage, such as an unnamed file.
pub trait Scratch {
    /// Appends bytes and returns their range.
    ///
    /// # Errors
    /// If the storage fails or is full.
    fn append(&mut self, bytes: &[u8]) -> Result<Range<u64>, SnapshotError>;

    /// Reads a range that `append` returned.
    ///
    /// # Errors
    /// If the storage fails.
    fn read(&self, range: &Range<u64>) -> Result<Vec<u8>, SnapshotError>;
}

impl Scratch for Vec<u8> {
    fn append(&mut self, bytes: &[u8]) -> Result<Range<u64>, SnapshotError> {
        let start = self.len() as u64;
        self.extend_from_slice(bytes);
        Ok(start..self.len() as u64)
    }

    fn read(&self, range: &Range<u64>) -> Result<Vec<u8>, SnapshotError> {
        let range = usize::try_from(range.start).ok().zip(usize::try_from(range.end).ok());
        Ok(range.and_then(|(start, end)| self.get(start..end)).ok_or_else(damaged)?.to_vec())
    }
}

pub(super) fn damaged() -> SnapshotError {
    SnapshotError::Aborted("temporary data differs from what was written".into())
}

/// Records whose positions agree in all bits from `shift` up. A record is its position, its length, and a key and entry.
#[derive(Default)]
struct Bucket {
    shift: u32,
    spilled: Vec<Range<u64>>,
    buffer: Vec<u8>,
    bytes: usize,
}

impl Bucket {
    /// Returns one bucket for each value of the eight bits from `shift` up.
    fn row(shift: u32) -> Vec<Bucket> {
        (0..=u8::MAX).map(|_| Bucket { shift, ..Bucket::default() }).collect()
    }

    /// Passes the records to `visit`, one buffer at a time.
    fn drain<S: Scratch>(
        self,
        scratch: &mut S,
        mut visit: impl FnMut(&mut S, &[u8]) -> Result<(), SnapshotError>,
    ) -> Result<(), SnapshotError> {
        for range in &self.spilled {
            let bytes = scratch.read(range)?;
            visit(scratch, &bytes)?;
        }
        visit(scratch, &self.buffer)
    }
}

fn distribute(
    row: &mut [Bucket],
    scratch: &mut impl Scratch,
    position: Position,
    record: &[u8],
) -> Result<(), SnapshotError> {
    let [digit, ..] = (position >> row.first().map_or(0, |bucket| bucket.shift)).to_le_bytes();
    let Some(bucket) = row.get_mut(usize::from(digit)) else { return Ok(()) };
    bucket.bytes += record.len();
    if bucket.buffer.len() + record.len() > BUFFER_BYTES && !bucket.buffer.is_empty() {
        bucket.spilled.push(scratch.append(&std::mem::take(&mut bucket.buffer))?);
    }
    if record.len() > BUFFER_BYTES {
        bucket.spilled.push(scratch.append(record)?);
    } else {
        bucket.buffer.extend_from_slice(record);
    }
    Ok(())
}

/// Returns the position and the byte range of each record.
fn index(bytes: &[u8]) -> Result<Vec<(Position, Range<usize>)>, SnapshotError> {
    let (mut records, mut rest) = (Vec::new(), bytes);
    while !rest.is_empty() {
        let start = bytes.len() - rest.len();
        let (position, length) = <(Position, usize)>::deserialize(&mut rest).map_err(|_| damaged())?;
        rest = rest.get(length..).ok_or_else(damaged)?;
        records.push((position, start..bytes.len() - rest.len()));
    }
    Ok(records)
}

/// Takes entries in any order with `push`, and then returns them by ascending position with `pop`.
pub(super) struct Sorter<S> {
    scratch: S,
    /// The buckets that `push` fills.
    filling: Vec<Bucket>,
    /// The unread buckets, highest first.
    waiting: Vec<Bucket>,
    /// The bucket that is being read, and its unread records, highest first.
    loaded: Vec<u8>,
    unread: Vec<(Position, Range<usize>)>,
}

impl<S: Scratch> Sorter<S> {
    pub(super) fn new(scratch: S) -> Sorter<S> {
        let (waiting, loaded, unread) = Default::default();
        Sorter { scratch, filling: Bucket::row(FIRST_SHIFT), waiting, loaded, unread }
    }

    pub(super) fn push(&mut self, key: &Key, entry: &Entry) -> Result<(), SnapshotError> {
        let position = position_of(key);
        self.loaded.clear();
        encode_onto(&(position, encoded_length(&(key, entry)), key, entry), &mut self.loaded);
        distribute(&mut self.filling, &mut self.scratch, position, &self.loaded)
    }

    pub(super) fn pop(&mut self) -> Result<Option<(Position, Key, Entry)>, SnapshotError> {
        while self.unread.is_empty() {
            self.waiting.extend(self.filling.drain(..).rev().filter(|bucket| bucket.bytes > 0));
            let Some(bucket) = self.waiting.pop() else { return Ok(None) };
            self.load(bucket)?;
        }
        let record = self.unread.pop().and_then(|(_, range)| self.loaded.get(range));
        let record = record.and_then(|bytes| <(Position, usize, Key, Entry)>::try_from_slice(bytes).ok());
        record.map(|(position, _, key, entry)| Some((position, key, entry))).ok_or_else(damaged)
    }

    /// Sorts a bucket into `unread`, or splits it into `filling`.
    fn load(&mut self, bucket: Bucket) -> Result<(), SnapshotError> {
        if let Some(shift) = bucket.shift.checked_sub(8).filter(|_| bucket.bytes > SORTED_BYTES) {
            self.filling = Bucket::row(shift);
            return bucket.drain(&mut self.scratch, |scratch, bytes| {
                index(bytes)?.into_iter().try_for_each(|(position, range)| {
                    distribute(&mut self.filling, scratch, position, bytes.get(range).unwrap_or_default())
                })
            });
        }
        self.loaded.clear();
        self.loaded.reserve_exact(bucket.bytes);
        bucket.drain(&mut self.scratch, |_, bytes| {
            self.loaded.extend_from_slice(bytes);
            Ok(())
        })?;
        self.unread = index(&self.loaded)?;
        self.unread.sort_unstable_by_key(|(position, _)| std::cmp::Reverse(*position));
        Ok(())
    }
}
