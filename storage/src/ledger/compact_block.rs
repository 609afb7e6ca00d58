//! The stored form of a block in ledger format 11 and later. It omits values that are already stored in the block's
//! changes, and leaves signatures uncompressed.
//!
//! The layout is [`TAG`], the byte length of the signatures, the signatures, and a compressed sequence of pieces. Each
//! piece is a length, that many bytes of the block's encoding, and a *hole*: a number that identifies the omitted bytes
//! that follow. All numbers are little-endian `u32`s.

use super::{CHANGES, LedgerSnapshot, compress};
use crate::error::StorageError;
use borsh::{BorshDeserialize, BorshSerialize as _};
use std::io;
use std::iter::Peekable;
use std::ops::ControlFlow;
use witan_ledger::{BlockCommit, Entry, Value};
use witan_types::{Block, Height, IdentifiedTransaction, Key, Op, Signature};

/// The first bytes of a block stored in this format. The other formats start with a length prefix or with the tag of
/// [`super::shared_values`], and neither can equal these bytes.
pub(super) const TAG: [u8; 4] = [0xFE, 0xFF, 0xFF, 0xFF];
/// A hole is the number stored in place of omitted bytes. `END` ends the block, and `SIGNATURE` stands for the next
/// signature. Any other number is the index of the change that holds the omitted value.
const END: u32 = u32::MAX;
const SIGNATURE: u32 = u32::MAX - 1;
/// The minimum size of a value that is omitted from the stored block. Replacing a shorter value with a reference would
/// save no space.
const MIN_VALUE_BYTES: usize = 16;
const NUMBER_BYTES: usize = size_of::<u32>();

fn number(count: usize) -> [u8; NUMBER_BYTES] {
    u32::try_from(count).expect("a block is far below 4 GiB").to_le_bytes()
}

/// A writer that splits a block's encoding into pieces, omitting the slices in `holes`. Borsh passes byte strings to
/// the writer without copying them, so the writer recognizes a slice by its memory address. A slice that is not
/// recognized stays in the encoding, which is harmless.
struct Splitter<'a, I: Iterator<Item = (&'a [u8], u32)>> {
    holes: Peekable<I>,
    pieces: Vec<u8>,
    /// The offset of the current piece's bytes.
    start: usize,
    signatures: Vec<u8>,
}

impl<'a, I: Iterator<Item = (&'a [u8], u32)>> Splitter<'a, I> {
    fn begin_piece(&mut self) {
        self.pieces.extend_from_slice(&[0; NUMBER_BYTES]);
        self.start = self.pieces.len();
    }

    fn end_piece(&mut self, hole: u32) {
        let (before, piece) = self.pieces.split_at_mut(self.start);
        if let Some(length) = before.last_chunk_mut() {
            *length = number(piece.len());
        }
        self.pieces.extend_from_slice(&hole.to_le_bytes());
    }
}

impl<'a, I: Iterator<Item = (&'a [u8], u32)>> io::Write for Splitter<'a, I> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.write_all(bytes).map(|()| bytes.len())
    }

    #[inline]
    fn write_all(&mut self, bytes: &[u8]) -> io::Result<()> {
        let may_be_hole = bytes.len() >= MIN_VALUE_BYTES;
        if may_be_hole && let Some((_, hole)) = self.holes.next_if(|(slice, _)| std::ptr::eq(*slice, bytes)) {
            if hole == SIGNATURE {
                self.signatures.extend_from_slice(bytes);
            }
            self.end_piece(hole);
            self.begin_piece();
        } else {
            self.pieces.extend_from_slice(bytes);
        }
        Ok(())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// The stored form of a block.
pub(super) fn encode(commit: &BlockCommit) -> Vec<u8> {
    // Skip the reserved keys (the ledger's internal records), which sort first. The block's stored changes exclude
    // them, and the indexes computed below must match the stored changes.
    let changes = commit.changes.split_at(commit.changes.partition_point(|(key, _)| key.is_reserved())).1;
    let index_of = |key: &Key, value: &Vec<u8>| {
        let index = changes.binary_search_by(|(changed, _)| changed.cmp(key)).ok()?;
        let is_kept =
            matches!(&changes.get(index)?.1, Some(Entry { value: Value::Bytes(left), .. }) if left == value);
        is_kept.then(|| u32::from_le_bytes(number(index)))
    };
    let transactions = || commit.block.payload.transactions();
    let holes = transactions().flat_map(|tx| {
        let values = tx.transaction.ops.iter().filter_map(|op| match op {
            Op::Put { key, value } if value.len() >= MIN_VALUE_BYTES => {
                Some((&**value, index_of(key, value)?))
            }
            _ => None,
        });
        values.chain([(tx.signature.0.as_slice(), SIGNATURE)])
    });
    let pieces = Vec::with_capacity(transactions().map(IdentifiedTransaction::size).sum());
    let signatures = Vec::with_capacity(transactions().count() * size_of::<Signature>());
    let mut splitter = Splitter { holes: holes.peekable(), pieces, start: 0, signatures };
    splitter.begin_piece();
    commit.block.serialize(&mut splitter).expect("writing to memory cannot fail");
    splitter.end_piece(END);
    [&TAG, &number(splitter.signatures.len()), splitter.signatures.as_slice(), &compress(&splitter.pieces)]
        .concat()
}

fn take_number(bytes: &mut &[u8]) -> Option<u32> {
    u32::deserialize(bytes).ok()
}

fn take_counted<'a>(bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = usize::try_from(take_number(bytes)?).ok()?;
    bytes.split_off(..length)
}

/// Rebuilds a block's encoding by reinserting the omitted signatures and values. `values[i]` holds the bytes that the
/// block's change `i` wrote.
fn join(mut pieces: &[u8], mut signatures: &[u8], values: &[Option<Vec<u8>>]) -> Option<Vec<u8>> {
    let mut encoding = Vec::with_capacity(pieces.len() + signatures.len());
    loop {
        encoding.extend_from_slice(take_counted(&mut pieces)?);
        encoding.extend_from_slice(match take_number(&mut pieces)? {
            END => return (pieces.is_empty() && signatures.is_empty()).then_some(encoding),
            SIGNATURE => signatures.split_off(..size_of::<Signature>())?,
            index => values.get(usize::try_from(index).ok()?)?.as_deref()?,
        });
    }
}

impl LedgerSnapshot<'_> {
    /// Decodes a compact block whose [`TAG`] has been stripped.
    pub(super) fn decode_compact_block(
        &self,
        height: Height,
        mut stored: &[u8],
    ) -> Result<Block, StorageError> {
        let (store, mut values) = (self.store, Vec::new());
        let signatures = take_counted(&mut stored).ok_or_else(|| store.instance.malformed("block"))?;
        self.visit_items(CHANGES, height, |mut item| {
            take_counted(&mut item).ok_or_else(|| store.instance.malformed("change"))?;
            // A change that stores only a list's appended items fails to decode here, and yields `None`. Its value is
            // never needed, because `encode` omits only byte strings from a block.
            values.push(match borsh::from_slice(item) {
                Ok(Some(Entry { value: Value::Bytes(bytes), .. })) => Some(bytes),
                _ => None,
            });
            Ok(ControlFlow::Continue(()))
        })?;
        let encoding = join(&store.decompress(stored)?, signatures, &values);
        let missing = || store.instance.corrupt(format!("a value or signature of block {height} is missing"));
        store.decode("block", &encoding.ok_or_else(missing)?)
    }
}
