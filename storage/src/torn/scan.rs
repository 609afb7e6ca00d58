//! Verifies the checksums of a RocksDB write-ahead log, and classifies its first bad fragment.
//!
//! The format: <https://github.com/facebook/rocksdb/wiki/Write-Ahead-Log-File-Format>.

use std::ops::Range;

/// RocksDB divides its write-ahead log into blocks of this size. It splits each record into fragments, so that no
/// fragment crosses a block boundary.
const BLOCK_BYTES: usize = 32 * 1024;
/// The size of a fragment's header: a 4-byte checksum, a 2-byte length and a 1-byte kind.
const HEADER_BYTES: usize = 7;
/// The fragment kinds. A fragment holds either a whole record, or the first, middle or last part of a split record.
const WHOLE: u8 = 1;
const FIRST: u8 = 2;
const MIDDLE: u8 = 3;
const LAST: u8 = 4;
/// The fragment kinds that RocksDB writes only when it reuses old log files. Witan never enables that option, so these
/// kinds indicate damage.
const RECYCLED_KINDS: [u8; 6] = [5, 6, 7, 8, 11, 131];
/// The smallest unit that a disk writes whole or not at all.
const SECTOR_BYTES: usize = 512;

/// The state of a log's end, with the offset of the first record that is not intact.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum End {
    Complete,
    /// The last record was only partly written, which a crash can cause.
    Torn(usize),
    /// The record has damage that a crash cannot cause.
    Damaged(usize),
}

#[derive(Clone, Copy)]
struct Header {
    at: usize,
    checksum: u32,
    length: usize,
    kind: u8,
}

impl Header {
    fn read(log: &[u8], at: usize) -> Option<Header> {
        let [a, b, c, d, low, high, kind] = *log.get(at..)?.first_chunk()?;
        // RocksDB stores the checksum masked.
        let checksum = u32::from_le_bytes([a, b, c, d]).wrapping_sub(0xa282_ead8).rotate_left(15);
        Some(Header { at, checksum, length: usize::from(u16::from_le_bytes([low, high])), kind })
    }

    fn end(self) -> usize {
        self.at + HEADER_BYTES + self.length
    }

    fn is_well_formed(self) -> bool {
        (WHOLE..=LAST).contains(&self.kind) && self.end() <= (self.at + 1).next_multiple_of(BLOCK_BYTES)
    }

    fn starts_record(self) -> bool {
        matches!(self.kind, WHOLE | FIRST)
    }

    fn is_intact(self, log: &[u8]) -> bool {
        // The checksum covers the kind and the payload.
        let covered = log.get(self.at + HEADER_BYTES - 1..self.end());
        self.is_well_formed() && covered.is_some_and(|covered| crc32c::crc32c(covered) == self.checksum)
    }

    /// The sequence numbers of the write batch that starts in this fragment. Returns `None` if the fragment does not
    /// start a record, or is too short to hold the batch's header.
    fn sequences(self, log: &[u8]) -> Option<Range<u64>> {
        let payload = log.get(self.at + HEADER_BYTES..self.end().min(log.len()))?;
        let (first, rest) = payload.split_first_chunk().filter(|_| self.starts_record())?;
        let (first, count) = (u64::from_le_bytes(*first), u32::from_le_bytes(*rest.first_chunk()?));
        Some(first..first.saturating_add(u64::from(count)))
    }
}

pub(super) fn end_of(log: &[u8]) -> End {
    // The current record starts at `record`, and its next fragment at `at`.
    let (mut record, mut at, mut next_sequence) = (0, 0, None);
    while let Some(header) = Header::read(log, at).filter(|header| header.is_intact(log)) {
        if header.starts_record() != (record == at) {
            return End::Damaged(record);
        }
        next_sequence = header.sequences(log).map(|sequences| sequences.end).or(next_sequence);
        at = after_padding(header.end());
        if !matches!(header.kind, FIRST | MIDDLE) {
            record = at;
        }
    }
    if record >= log.len() {
        End::Complete
    } else if (is_truncated(log, at) || has_unwritten_sector(log, at))
        && !has_record_after(log, at, next_sequence)
    {
        End::Torn(record)
    } else {
        End::Damaged(record)
    }
}

/// The offset of the first fragment header whose kind is one of the [`RECYCLED_KINDS`]. If the search meets a fragment
/// that is bad in another way, it skips to the next log block, as RocksDB's reader does.
pub(super) fn recycled_header(log: &[u8]) -> Option<usize> {
    (0..log.len()).step_by(BLOCK_BYTES).find_map(|block| {
        let next = |header: &Header| header.is_intact(log).then(|| Header::read(log, header.end()))?;
        std::iter::successors(Header::read(log, block), next)
            .take_while(|header| header.at + HEADER_BYTES <= block + BLOCK_BYTES)
            .find(|header| RECYCLED_KINDS.contains(&header.kind))
            .map(|header| header.at)
    })
}

/// Skips the padding at the end of a block if no header fits there.
fn after_padding(at: usize) -> usize {
    let block_end = at.next_multiple_of(BLOCK_BYTES);
    if block_end - at < HEADER_BYTES { block_end } else { at }
}

/// Whether the file ends inside the fragment at `at`. A damaged length field can also point past the end of the file.
/// In that case the checksum matches a shorter payload, and this function returns false.
fn is_truncated(log: &[u8], at: usize) -> bool {
    let Some(header) = Header::read(log, at) else { return true };
    let covered = log.get(at + HEADER_BYTES - 1..).unwrap_or_default();
    let mut checksums = covered.iter().scan(0, |checksum, byte| {
        *checksum = crc32c::crc32c_append(*checksum, &[*byte]);
        Some(*checksum)
    });
    header.is_well_formed() && header.end() > log.len() && !checksums.any(|it| it == header.checksum)
}

/// Whether the fragment at `at` overlaps a disk sector that reads as all zeros. In the first sector, only the bytes
/// from `at` onward are checked, because the earlier bytes are not part of this fragment.
fn has_unwritten_sector(log: &[u8], at: usize) -> bool {
    let end =
        Header::read(log, at).filter(|header| header.is_well_formed()).map_or(at + HEADER_BYTES, Header::end);
    (at / SECTOR_BYTES..end.min(log.len()).div_ceil(SECTOR_BYTES)).any(|sector| {
        let part = at.max(sector * SECTOR_BYTES)..log.len().min((sector + 1) * SECTOR_BYTES);
        log.get(part).is_some_and(|bytes| bytes.iter().all(|byte| *byte == 0))
    })
}

/// Whether another record starts after the bad fragment at `at`. Each write is synced before the next begins, so a
/// later record proves that the bad record is damaged rather than torn.
///
/// A user's value may contain bytes that look like a record. A candidate record therefore counts only if its first
/// RocksDB sequence number is plausible. If the fragment headers place the candidate inside the bad record's payload,
/// the candidate's first number must directly follow the bad record's last number.
///
/// Any other candidate is compared with `next`, the next sequence number expected after the intact fragments. Records
/// in between may be lost, so the candidate's number may exceed `next` by up to `candidate offset - at + BLOCK_BYTES`.
fn has_record_after(log: &[u8], at: usize, next: Option<u64>) -> bool {
    let well_formed = |at| Header::read(log, at).filter(|header| header.is_well_formed());
    let after_bad =
        well_formed(at).and_then(|bad| bad.sequences(log)).map(|sequences| sequences.end).or(next);
    let is_in_payload = |offset: usize| {
        let block = offset - offset % BLOCK_BYTES;
        let around =
            if block <= at { well_formed(at) } else { well_formed(block).filter(|it| !it.starts_record()) };
        around.is_some_and(|fragment| offset < fragment.end())
    };
    let continues = |header: &Header| match header.sequences(log) {
        Some(sequences) if is_in_payload(header.at) => Some(sequences.start) == after_bad,
        Some(sequences) => next.is_none_or(|next| {
            let skipped = sequences.start.checked_sub(next);
            skipped.is_some_and(|skipped| skipped <= (header.at - at + BLOCK_BYTES) as u64)
        }),
        // The candidate is too short to hold sequence numbers. A real record starts with such a short fragment only
        // when the record is split at the end of a block.
        None => !is_in_payload(header.at) && header.end().is_multiple_of(BLOCK_BYTES),
    };
    let headers = (at + 1..log.len()).filter_map(|at| Header::read(log, at));
    headers.filter(|header| header.starts_record()).filter(continues).any(|header| header.is_intact(log))
}
