//! The physical lines of a text, in bounded memory.

use super::records::MAX_RECORD_BYTES;
use std::io::{self, BufRead};

/// The UTF-8 byte order mark. Concatenated files have one at the start of each part.
pub(super) const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();

/// The characters that end a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LineEnds {
    /// LF after any number of CRs. Another CR is data.
    Lf,
    /// CR, LF or CRLF.
    Any,
}

impl LineEnds {
    /// Takes CR as a line end only if most lines of the sample end with it, so that a stray CR does not split a value.
    pub(super) fn detect(sample: &[u8]) -> LineEnds {
        let (mut is_quoted, mut returns, mut feeds, mut pending_returns) = (false, 0, 0, 0);
        for byte in sample {
            match byte {
                b'\r' if !is_quoted => pending_returns += 1,
                b'\n' if !is_quoted => (feeds, pending_returns) = (feeds + 1, 0),
                _ => returns += std::mem::take(&mut pending_returns),
            }
            is_quoted ^= *byte == b'"';
        }
        let has_only_returns = sample.contains(&b'\r') && !sample.contains(&b'\n');
        if has_only_returns || returns + pending_returns > feeds { LineEnds::Any } else { LineEnds::Lf }
    }
}

/// One physical line.
#[derive(Debug, Default)]
pub(super) struct TextLine {
    /// Its number, from 1.
    pub(super) number: u64,
    /// Its content; empty if it is too long.
    pub(super) text: Vec<u8>,
    /// Its line end as written, which belongs to the value if the line ends inside quotes.
    pub(super) end: Vec<u8>,
    /// For a line above [`MAX_RECORD_BYTES`], the number of quotes in it.
    pub(super) too_long: Option<u64>,
}

impl TextLine {
    pub(super) fn strip_byte_order_marks(&mut self) {
        let marks =
            self.text.chunks(BYTE_ORDER_MARK.len()).take_while(|chunk| *chunk == BYTE_ORDER_MARK).count();
        self.text.drain(..marks * BYTE_ORDER_MARK.len());
    }

    /// Whether it has only whitespace, or the end-of-file mark of DOS.
    pub(super) fn is_blank(&self) -> bool {
        self.too_long.is_none() && matches!(self.text.trim_ascii(), b"" | b"\x1a")
    }

    fn append(&mut self, part: &[u8]) {
        self.text.extend_from_slice(part);
        if self.text.len() > MAX_RECORD_BYTES || self.too_long.is_some() {
            let quotes = if self.text.contains(&b'"') {
                self.text.iter().filter(|byte| **byte == b'"').count()
            } else {
                0
            };
            *self.too_long.get_or_insert(0) += quotes as u64;
            self.text.clear();
        }
    }
}

pub(super) struct Lines<R> {
    input: R,
    ends: LineEnds,
    count: u64,
}

impl<R: BufRead> Lines<R> {
    pub(super) fn new(input: R, ends: LineEnds) -> Lines<R> {
        Lines { input, ends, count: 0 }
    }

    /// Returns the next line, or `None` at the end of the input.
    pub(super) fn next(&mut self) -> io::Result<Option<TextLine>> {
        if self.input.fill_buf()?.is_empty() {
            return Ok(None);
        }
        self.count += 1;
        let mut line = TextLine { number: self.count, ..TextLine::default() };
        let terminator = loop {
            let buffer = self.input.fill_buf()?;
            let (content, terminator) = split_at_line_end(buffer, self.ends)?;
            line.append(content);
            let (consumed, is_at_end) =
                (content.len() + usize::from(terminator.is_some()), buffer.is_empty());
            self.input.consume(consumed);
            if terminator.is_some() || is_at_end {
                break terminator;
            }
        };
        let returns = line.text.iter().rev().take_while(|byte| **byte == b'\r').count();
        line.end = line.text.split_off(line.text.len() - returns);
        line.end.extend(terminator);
        if terminator == Some(b'\r') && self.input.fill_buf()?.first() == Some(&b'\n') {
            self.input.consume(1);
            line.end.push(b'\n');
        }
        Ok(Some(line))
    }
}

/// Returns the bytes before the first line end, and that line end.
fn split_at_line_end(buffer: &[u8], ends: LineEnds) -> io::Result<(&[u8], Option<u8>)> {
    let length = match ends {
        // `skip_until` searches a word at a time.
        LineEnds::Lf => { buffer }.skip_until(b'\n')?,
        LineEnds::Any => buffer
            .iter()
            .position(|byte| matches!(byte, b'\r' | b'\n'))
            .map_or(buffer.len(), |index| index + 1),
    };
    let taken = buffer.get(..length).unwrap_or_default();
    Ok(match taken.split_last() {
        Some((b'\n', content)) => (content, Some(b'\n')),
        Some((b'\r', content)) if ends == LineEnds::Any => (content, Some(b'\r')),
        _ => (taken, None),
    })
}
