//! CSV rows, parsed by the `csv` crate.
//!
//! That parser accepts any input: it drops misplaced quotes, and reads an unclosed one to the end of the file. This module
//! feeds it one line at a time, bounds each row, and verifies that the fields spell the text that they came from.

use crate::commands::import::lines::{LineEnds, Lines, TextLine};
use crate::commands::import::records::{Fault, MAX_RECORD_BYTES, Reason};
use csv::{ByteRecord, ReaderBuilder, Terminator};
use std::collections::VecDeque;
use std::io::{self, BufRead, Read};

/// The most lines that are parsed again after unclosed quotes, which could otherwise take quadratic time.
const MAX_REPARSED_LINES: usize = 1_000_000;
/// The number of lines after a misplaced quote in which a lone closing quote counts as the end of the same value.
const MAX_FRAGMENT_LINES: u64 = 100;

/// The rules that split a text into rows and fields.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Syntax {
    pub(super) delimiter: u8,
    pub(super) quote: Option<u8>,
    /// Whether spaces around fields are dropped.
    pub(super) trim: bool,
}

/// One row. A blank line has neither cells nor a fault.
#[derive(Debug, Default)]
pub(super) struct Row {
    /// Its first line.
    pub(super) line: u64,
    pub(super) cells: Vec<String>,
    /// The reason to reject it. Its cells are then only good for detection.
    pub(super) fault: Option<Fault>,
    pub(super) is_multiline: bool,
    /// Whether it spans lines that all contain the separator.
    pub(super) may_be_several_rows: bool,
    /// Whether an unquoted field contains a quote, such as an inch mark.
    pub(super) has_bare_quote: bool,
    /// Whether its line end has more than one CR.
    pub(super) has_extra_return: bool,
}

impl Row {
    pub(super) fn is_blank_line(&self) -> bool {
        self.cells.is_empty() && self.fault.is_none()
    }

    /// Whether it is a blank line or has only separators.
    pub(super) fn is_empty(&self) -> bool {
        self.fault.is_none() && self.filled_cells() == 0
    }

    /// Whether it is a line of dashes, as database shells print under a header.
    pub(super) fn is_ruler(&self) -> bool {
        let is_drawn = |cell: &String| cell.chars().all(|character| "-+: ".contains(character));
        self.cells.iter().any(|cell| cell.contains("---")) && self.cells.iter().all(is_drawn)
    }

    pub(super) fn has_misplaced_quote(&self) -> bool {
        self.fault.as_ref().is_some_and(|fault| fault.reason == Reason::BadCsv)
    }

    pub(super) fn filled_cells(&self) -> usize {
        self.cells.iter().filter(|cell| !cell.is_empty()).count()
    }

    /// Returns the number of cells up to the last one with content.
    pub(super) fn width(&self) -> usize {
        self.cells.iter().rposition(|cell| !cell.is_empty()).map_or(0, |index| index + 1)
    }

    pub(super) fn cell(&self, index: usize) -> &str {
        self.cells.get(index).map_or("", String::as_str)
    }
}

pub(super) struct Rows<R> {
    /// `None` only while it is replaced.
    parser: Option<csv::Reader<Feed<R>>>,
    record: ByteRecord,
    syntax: Syntax,
    skip_lines: u64,
    reparsed_lines: usize,
    /// The line of the last row with a misplaced quote.
    misquoted_line: Option<u64>,
}

impl<R: BufRead> Rows<R> {
    /// Reads `input`. Each of its first `skip_lines` lines becomes a row of one cell, without being parsed.
    pub(super) fn new(input: R, ends: LineEnds, syntax: Syntax, skip_lines: u64) -> Rows<R> {
        let lines = Lines::new(input, ends);
        let feed = Feed { lines, returned: VecDeque::new(), syntax, row: RowText::default() };
        Rows {
            parser: Some(parser(feed)),
            record: ByteRecord::new(),
            syntax,
            skip_lines,
            reparsed_lines: 0,
            misquoted_line: None,
        }
    }

    /// Returns the next row, or `None` at the end of the input.
    ///
    /// # Errors
    /// If the input cannot be read, or an unclosed quote hides where the next row starts.
    pub(super) fn next(&mut self) -> io::Result<Option<Row>> {
        let Some(parser) = &mut self.parser else { return Ok(None) };
        let Some(mut first) = parser.get_mut().next_line()? else { return Ok(None) };
        first.strip_byte_order_marks();
        let mut row = Row { line: first.number, ..Row::default() };
        match first.too_long {
            None if first.is_blank() => return Ok(Some(row)),
            _ if row.line <= self.skip_lines => return Ok(Some(Row { cells: vec![String::new()], ..row })),
            Some(quotes) if self.syntax.quote == Some(b'"') && quotes % 2 == 1 => {
                return Err(unclosed_quote(row.line));
            }
            Some(_) => return Ok(Some(Row { fault: Some(Fault::too_long()), ..row })),
            None => {}
        }
        parser.get_mut().start_row(first);
        parser.read_byte_record(&mut self.record).map_err(io::Error::other)?;
        let text = &parser.get_ref().row;
        match verify_spelling(&text.normalized, &self.record, self.syntax) {
            Some(has_bare_quote) => {
                (row.has_bare_quote, row.is_multiline) = (has_bare_quote, text.lines.len() > 1);
                row.may_be_several_rows = row.is_multiline
                    && text.lines.iter().all(|line| line.text.contains(&self.syntax.delimiter));
                row.has_extra_return = text.lines.last().is_some_and(|line| line.end.starts_with(b"\r\r"));
                let ends_with_quote =
                    self.syntax.quote.is_some_and(|quote| text.normalized.ends_with(&[quote, b'\n']));
                let opening = self.misquoted_line.filter(|line| row.line - line <= MAX_FRAGMENT_LINES);
                if let Some(line) = opening.filter(|_| has_bare_quote && ends_with_quote) {
                    return Err(unclosed_quote(line));
                }
                fill_cells(&mut row, &self.record, &text.lines);
            }
            None => {
                fill_cells(&mut row, &self.record, &text.lines);
                let detail = "a quote is not closed, or text follows a closing quote; --quote none reads quotes as text";
                row.fault = Some(Fault::new(Reason::BadCsv, detail));
                self.misquoted_line = Some(row.line);
                self.resume_after_first_line(row.line)?;
            }
        }
        Ok(Some(row))
    }

    /// Makes the lines that a stray quote has swallowed rows again. If they do not look like rows, they are more likely a
    /// damaged value of several lines, whose text must not be loaded as records.
    fn resume_after_first_line(&mut self, line: u64) -> io::Result<()> {
        let Some(mut feed) = self.parser.take().map(csv::Reader::into_inner) else { return Ok(()) };
        for swallowed in std::mem::take(&mut feed.row.lines).into_iter().skip(1).rev() {
            self.reparsed_lines += 1;
            // A separator with a space after it is more likely the punctuation of prose.
            let is_prose = !self.syntax.trim
                && swallowed.text.windows(2).any(|pair| pair == [self.syntax.delimiter, b' ']);
            let has_quote = self.syntax.quote.is_some_and(|quote| swallowed.text.contains(&quote));
            let is_row = swallowed.is_blank()
                || swallowed.text.contains(&self.syntax.delimiter) && (!is_prose || has_quote);
            if !is_row || self.reparsed_lines > MAX_REPARSED_LINES {
                return Err(unclosed_quote(line));
            }
            feed.returned.push_front(swallowed);
        }
        // The old parser may have seen the end of the input.
        self.parser = Some(parser(feed));
        Ok(())
    }
}

fn parser<R: BufRead>(feed: Feed<R>) -> csv::Reader<Feed<R>> {
    let mut builder = ReaderBuilder::new();
    builder.has_headers(false).flexible(true).terminator(Terminator::Any(b'\n'));
    builder.quoting(feed.syntax.quote.is_some()).quote(feed.syntax.quote.unwrap_or(b'"'));
    builder.delimiter(feed.syntax.delimiter).from_reader(feed)
}

fn unclosed_quote(line: u64) -> io::Error {
    io::Error::other(format!(
        "line {line} opens a quote that is not properly closed within {MAX_RECORD_BYTES} bytes, so the end of its row is \
         unknown: correct that row, or pass --quote none if quotes are ordinary text in this file"
    ))
}

/// Returns `None` unless `text` is exactly these fields, each unquoted or properly quoted. Otherwise returns whether an
/// unquoted field contains a quote.
fn verify_spelling(mut text: &[u8], record: &ByteRecord, syntax: Syntax) -> Option<bool> {
    let (mut has_bare_quote, quote) = (false, syntax.quote.unwrap_or(b'"'));
    for field in record {
        match text.strip_prefix(&[quote]).filter(|_| syntax.quote.is_some()) {
            Some(mut quoted) => {
                for part in field.split_inclusive(|byte| *byte == quote) {
                    quoted = quoted.strip_prefix(part)?;
                    if part.ends_with(&[quote]) {
                        quoted = quoted.strip_prefix(&[quote])?;
                    }
                }
                text = quoted.strip_prefix(&[quote])?;
            }
            None => {
                has_bare_quote |= field.contains(&quote);
                text = text.strip_prefix(field)?;
            }
        }
        text = text.strip_prefix(&[syntax.delimiter]).or_else(|| text.strip_prefix(b"\n"))?;
    }
    text.is_empty().then_some(has_bare_quote)
}

/// Copies the fields, with the line ends that the file has in place of the LFs that the parser saw.
fn fill_cells(row: &mut Row, record: &ByteRecord, lines: &[TextLine]) {
    let mut ends = lines.iter().map(|line| line.end.as_slice());
    for field in record {
        let mut bytes = Vec::with_capacity(field.len());
        if lines.len() == 1 {
            bytes.extend_from_slice(field);
        } else {
            for (index, part) in field.split(|byte| *byte == b'\n').enumerate() {
                bytes.extend(if index == 0 { &[] } else { ends.next().unwrap_or_default() });
                bytes.extend_from_slice(part);
            }
        }
        row.cells.push(String::from_utf8(bytes).unwrap_or_else(|error| {
            row.fault = Some(Fault::not_text());
            String::from_utf8_lossy(error.as_bytes()).into_owned()
        }));
    }
}

/// The text of the row that is being parsed.
#[derive(Default)]
struct RowText {
    lines: Vec<TextLine>,
    /// The lines as the parser sees them: trimmed if asked for, and each ended by one LF.
    normalized: Vec<u8>,
    /// The number of bytes of `normalized` that the parser has taken.
    delivered: usize,
    /// The size of the lines in the file.
    size: usize,
}

/// Reader that hands the parser a further line only when the row needs it, so that it never reads ahead.
struct Feed<R> {
    lines: Lines<R>,
    /// Lines to read again before the rest of the input.
    returned: VecDeque<TextLine>,
    syntax: Syntax,
    row: RowText,
}

impl<R: BufRead> Feed<R> {
    fn next_line(&mut self) -> io::Result<Option<TextLine>> {
        self.returned.pop_front().map_or_else(|| self.lines.next(), |line| Ok(Some(line)))
    }

    fn start_row(&mut self, first: TextLine) {
        self.row.lines.clear();
        self.row.normalized.clear();
        (self.row.delivered, self.row.size) = (0, 0);
        self.push(first);
    }

    fn push(&mut self, line: TextLine) {
        match self.syntax.trim {
            // A row continues on a further line only inside quotes.
            true => {
                push_trimmed(&line.text, !self.row.lines.is_empty(), self.syntax, &mut self.row.normalized)
            }
            false => self.row.normalized.extend_from_slice(&line.text),
        }
        self.row.normalized.push(b'\n');
        self.row.size += line.text.len() + line.end.len();
        self.row.lines.push(line);
    }
}

impl<R: BufRead> Read for Feed<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.row.delivered == self.row.normalized.len() {
            let Some(line) = self.next_line()? else { return Ok(0) };
            if line.too_long.is_some() || self.row.size + line.text.len() > MAX_RECORD_BYTES {
                return Err(unclosed_quote(self.row.lines.first().map_or(line.number, |first| first.number)));
            }
            self.push(line);
        }
        let count = self.row.normalized.get(self.row.delivered..).unwrap_or_default().read(buffer)?;
        self.row.delivered += count;
        Ok(count)
    }
}

/// Appends a line without the spaces around its fields. The parser recognizes a quote only directly after a separator.
fn push_trimmed(line: &[u8], mut is_quoted: bool, syntax: Syntax, output: &mut Vec<u8>) {
    let (mut is_field_start, mut has_opening_quote, mut spaces) = (!is_quoted, is_quoted, Vec::new());
    for &byte in line {
        if !is_quoted && byte == syntax.delimiter {
            (is_field_start, has_opening_quote) = (true, false);
            spaces.clear();
        } else if !is_quoted && matches!(byte, b' ' | b'\t') {
            spaces.extend((!is_field_start).then_some(byte));
            continue;
        } else {
            has_opening_quote |= is_field_start && Some(byte) == syntax.quote;
            is_quoted ^= has_opening_quote && Some(byte) == syntax.quote;
            is_field_start = false;
            output.append(&mut spaces);
        }
        output.push(byte);
    }
}
