//! CSV files: detection of their layout, and their rows as entries.

mod columns;
mod delimiter;
mod header;
mod labels;
mod rows;
mod spelling;

use super::lines::{BYTE_ORDER_MARK, LineEnds};
use super::options::{self, Options, Quote, Switch};
use super::records::{Content, Entry, Skip};
use columns::Columns;
use rows::{Row, Rows, Syntax};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::io::{self, BufRead};

/// The most rows that detection looks at.
const SAMPLE_ROWS: usize = 1000;

/// Everything needed to read a CSV file.
#[derive(Clone, Debug)]
pub(super) struct Layout {
    syntax: Syntax,
    /// The number of lines at the top that are not parsed.
    skip_lines: u64,
    /// The first line of the last row above the records; 0 if there is none.
    preamble_end: u64,
    /// The header's line and cells.
    header: Option<(u64, Vec<String>)>,
    /// Whether a quoted value is refused if each of its lines could be a row. Most tools write tab-separated files unquoted.
    doubts_quotes: bool,
    columns: Columns,
}

impl Layout {
    /// Detects whatever `options` leave open from the start of the text.
    ///
    /// # Errors
    /// If the sample is ambiguous. The message names the flag that settles it.
    pub(super) fn detect(
        sample: &[u8],
        ends: LineEnds,
        options: &Options,
        is_named_tsv: bool,
    ) -> io::Result<Layout> {
        let declared = declared_delimiter(sample);
        let skip_lines = options.skip_lines.unwrap_or(0).max(u64::from(declared.is_some()));
        let quote = options.quote.unwrap_or(Quote::Double).character();
        let syntax = |delimiter: u8, trim: bool| Syntax { delimiter, trim, quote };
        let split = |syntax: Syntax| sample_rows(sample, ends, syntax, skip_lines);
        let delimiter = match options.delimiter.or(declared) {
            Some(delimiter) => delimiter,
            // Trimmed, since padding in front of a quoted field hides its quotes.
            None => delimiter::detect(|candidate| split(syntax(candidate, true)).0, options, is_named_tsv)
                .map_err(|error| split(syntax(b',', false)).1.unwrap_or(error))?,
        };
        let trim = match options.trim {
            Switch::Auto => {
                let [as_written, trimmed] = [false, true].map(|trim| split(syntax(delimiter, trim)).0);
                spelling::is_padded(&as_written, &trimmed, options)?
            }
            chosen => chosen == Switch::Yes,
        };
        let syntax = syntax(delimiter, trim);
        let (rows, _) = split(syntax);
        spelling::refuse_single_quotes(&rows, options)?;
        let preamble = header::detect(&rows, options)?;
        let (above, body) = rows.split_at(preamble.length);
        Ok(Layout {
            syntax,
            skip_lines,
            preamble_end: above.last().map_or(skip_lines, |row| row.line),
            header: preamble.header.map(|row| (row.line, row.cells.clone())),
            doubts_quotes: options.quote.is_none() && delimiter == b'\t',
            columns: Columns::detect(preamble.header, body, options)?,
        })
    }

    /// Whether it is `key,value` rows by RFC 4180, with no header or exactly that one.
    pub(super) fn is_plain(&self) -> bool {
        let is_plain_header = |(line, cells): &(u64, Vec<String>)| *line == 1 && cells == &["key", "value"];
        self.syntax == Syntax { delimiter: b',', quote: Some(b'"'), trim: false }
            && (self.columns.key, self.columns.value, self.columns.width) == (0, 1, 2)
            && self.header.as_ref().map_or(self.preamble_end == 0, is_plain_header)
    }

    /// Returns the layout for the JSON report. Columns count from 1.
    pub(super) fn to_json(&self) -> Value {
        json!({
            "delimiter": char::from(self.syntax.delimiter),
            "quote": self.syntax.quote.map(char::from),
            "trim": self.syntax.trim,
            "skipLines": self.skip_lines,
            "headerLine": self.header.as_ref().map(|(line, _)| line),
            "keyColumn": self.columns.key + 1,
            "valueColumn": self.columns.value + 1,
            "columns": self.columns.width,
        })
    }

    /// Describes the layout in phrases.
    pub(super) fn describe(&self) -> Vec<String> {
        let column = |index: usize| match self.header.as_ref().and_then(|(_, cells)| cells.get(index)) {
            Some(name) => format!("column {} ({:?})", index + 1, name.chars().take(40).collect::<String>()),
            None => format!("column {}", index + 1),
        };
        let unused = self.columns.width - 2;
        let phrases = [
            Some(format!("separator {}", delimiter::name(self.syntax.delimiter))),
            self.syntax.trim.then(|| "spaces around fields dropped".to_owned()),
            Some(
                self.header.as_ref().map_or("no header".into(), |(line, _)| format!("header in line {line}")),
            ),
            Some(format!("keys in {}", column(self.columns.key))),
            Some(format!("values in {}", column(self.columns.value))),
            (unused > 0).then(|| format!("{unused} of {} columns ignored", self.columns.width)),
        ];
        phrases.into_iter().flatten().collect()
    }
}

/// Reader of a CSV file's entries.
pub(super) struct Table<R> {
    rows: Rows<R>,
    layout: Layout,
}

impl<R: BufRead> Table<R> {
    pub(super) fn new(input: R, ends: LineEnds, layout: Layout) -> Table<R> {
        Table { rows: Rows::new(input, ends, layout.syntax, layout.skip_lines), layout }
    }

    /// Returns the next entry, or `None` at the end. Blank lines and the header are not entries.
    pub(super) fn next(&mut self) -> io::Result<Option<Entry>> {
        let header = self.layout.header.as_ref();
        while let Some(mut row) = self.rows.next()? {
            if row.is_blank_line() || header.is_some_and(|(line, _)| *line == row.line) {
                continue;
            }
            let (line, is_multiline) = (row.line, row.is_multiline);
            if self.layout.doubts_quotes && row.may_be_several_rows {
                return Err(io::Error::other(format!(
                    "line {line} starts a quoted value whose lines all look like rows: pass --quote double if it is one \
                     value, or --quote none if quotes are ordinary text in this file"
                )));
            }
            let is_plain = !row.has_bare_quote && !row.has_extra_return && row.cells.len() <= 2;
            // Concatenated files have one header per part.
            let is_header = header.is_some_and(|(_, cells)| *cells == row.cells);
            let is_ruler = header.is_some_and(|(header_line, _)| line == header_line + 1) && row.is_ruler();
            let content = match row.fault.take() {
                _ if line <= self.layout.preamble_end => Content::Skipped(Skip::Title),
                Some(fault) => Content::Rejected(fault),
                None if row.is_empty() || is_ruler => Content::Skipped(Skip::EmptyRow),
                None if is_header => Content::Skipped(Skip::RepeatedHeader),
                None => match self.layout.columns.extract(row) {
                    Ok((key, value)) => Content::Pair(key, value),
                    Err(fault) => Content::Rejected(fault),
                },
            };
            return Ok(Some(Entry { line, content, is_multiline, is_plain }));
        }
        Ok(None)
    }
}

/// Returns the first rows below `skip_lines`, and the error that ended them, if any.
fn sample_rows(
    sample: &[u8],
    ends: LineEnds,
    syntax: Syntax,
    skip_lines: u64,
) -> (Vec<Row>, Option<io::Error>) {
    let (mut reader, mut rows) = (Rows::new(sample, ends, syntax, skip_lines), Vec::new());
    while rows.len() < SAMPLE_ROWS {
        match reader.next() {
            Ok(Some(row)) if row.line <= skip_lines => {}
            Ok(Some(row)) => rows.push(row),
            Ok(None) => break,
            Err(error) => return (rows, Some(error)),
        }
    }
    (rows, None)
}

/// Returns the separator that a first line such as `sep=;` declares to spreadsheets.
fn declared_delimiter(sample: &[u8]) -> Option<u8> {
    let text = sample.strip_prefix(BYTE_ORDER_MARK).unwrap_or(sample);
    let line = std::str::from_utf8(text.split(|byte| matches!(byte, b'\r' | b'\n')).next()?).ok()?;
    let (word, value) = line.trim_matches('"').split_once('=')?;
    word.eq_ignore_ascii_case("sep").then(|| options::delimiter(value).ok())?
}

/// Returns the most frequent number, and the smaller one on a tie.
fn most_common(numbers: impl Iterator<Item = usize>) -> Option<usize> {
    let mut counts = BTreeMap::new();
    for number in numbers {
        *counts.entry(number).or_insert(0_usize) += 1;
    }
    counts.into_iter().rev().max_by_key(|(_, count)| *count).map(|(number, _)| number)
}
