//! LZ4 compression that gives up on data that does not shrink.

use lz4_flex::block::{CompressTable, compress_into_with_table, get_maximum_output_size};

/// A record compresses poorly if it shrinks by less than `record.len() / MIN_SAVING_PARTS` bytes.
const MIN_SAVING_PARTS: usize = 8;
/// The number of records stored uncompressed after a record that compressed poorly.
const SKIPPED_RECORDS: u32 = 7;
/// LZ4 encodes a literal length as 4 bits of a token, followed by optional extension bytes. In each of these fields,
/// the maximum value means that another extension byte follows.
const MORE_IN_TOKEN: u8 = 15;
const MORE_IN_BYTE: u8 = 255;

/// Compresses a series of records of the same kind from one block. Such records tend to compress equally well.
#[derive(Default)]
pub(super) struct Compressor {
    table: CompressTable,
    output: Vec<u8>,
    skips: u32,
}

impl Compressor {
    /// Returns the record's length as a little-endian `u32`, followed by an LZ4 block.
    pub(super) fn compress(&mut self, record: &[u8]) -> &[u8] {
        let length = u32::try_from(record.len()).expect("a record is far below 4 GiB").to_le_bytes();
        if let Some(skips) = self.skips.checked_sub(1) {
            self.skips = skips;
            self.output.clear();
            self.output.extend_from_slice(&length);
            push_literals(&mut self.output, record);
            return &self.output;
        }
        let room = length.len() + get_maximum_output_size(record.len());
        self.output.resize(room.max(self.output.len()), 0);
        let (prefix, block) = self.output.split_at_mut(length.len());
        prefix.copy_from_slice(&length);
        let size =
            compress_into_with_table(record, block, &mut self.table).expect("there is room for any block");
        if size > record.len() - record.len() / MIN_SAVING_PARTS {
            self.skips = SKIPPED_RECORDS;
        }
        self.output.split_at(length.len() + size).0
    }
}

/// Appends `bytes` uncompressed, as an LZ4 block of literals only, so that readers need no special case.
fn push_literals(output: &mut Vec<u8>, bytes: &[u8]) {
    let in_token = u8::try_from(bytes.len()).unwrap_or(u8::MAX).min(MORE_IN_TOKEN);
    output.push(in_token << 4);
    if let Some(rest) = bytes.len().checked_sub(MORE_IN_TOKEN.into()) {
        output.extend(std::iter::repeat_n(MORE_IN_BYTE, rest / usize::from(MORE_IN_BYTE)));
        output.extend(u8::try_from(rest % usize::from(MORE_IN_BYTE)));
    }
    output.extend_from_slice(bytes);
}

#[cfg(test)]
mod tests {
    use super::*;
    use lz4_flex::decompress_size_prepended;
    use witan_types::sha256;

    fn random(length: usize) -> Vec<u8> {
        (0_u32..).flat_map(|number| sha256(&[&number.to_le_bytes()]).0).take(length).collect()
    }

    #[test]
    fn records_of_every_length_read_back_whether_or_not_they_were_compressed() {
        let mut compressor = Compressor::default();
        for length in (1..800).chain([65_534, 65_535, 70_000, 3]) {
            for (record, skips) in [(random(length), 0), (random(length), 1), (vec![7; length], 0)] {
                compressor.skips = skips;
                assert_eq!(decompress_size_prepended(compressor.compress(&record)).unwrap(), record);
            }
        }
    }

    #[test]
    fn compression_pauses_after_a_record_that_did_not_shrink() {
        let mut compressor = Compressor::default();
        let mut shrinks = |record: &[u8]| compressor.compress(record).len() < record.len();
        assert!(shrinks(&[0; 1_000]) && shrinks(&[0; 1_000]) && !shrinks(&random(1_000)));
        assert_eq!((0..20).position(|_| shrinks(&[0; 1_000])), Some(SKIPPED_RECORDS as usize));
    }
}
