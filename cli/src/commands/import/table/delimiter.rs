//! Detection of a CSV file's separator.

use super::rows::Row;
use super::{header, labels, most_common};
use crate::commands::import::options::Options;
use std::io;

const CANDIDATES: [u8; 4] = [b',', b';', b'\t', b'|'];

/// The sample, split by one separator.
struct Reading {
    delimiter: u8,
    rows: Vec<Row>,
}

/// Returns the only separator that explains the sample. `split` parses the sample with a candidate.
///
/// # Errors
/// If none does, or several do.
pub(super) fn detect(
    split: impl Fn(u8) -> Vec<Row>,
    options: &Options,
    is_named_tsv: bool,
) -> io::Result<u8> {
    let mut readings = Vec::from(CANDIDATES.map(|delimiter| Reading { delimiter, rows: split(delimiter) }));
    if readings.iter().all(|reading| reading.rows.iter().all(Row::is_blank_line)) {
        return Ok(b',');
    }
    readings.retain(|reading| !reading.regular_lines().is_empty());
    narrow(&mut readings, |reading| header::find_named(&reading.rows, options).is_some());
    narrow(&mut readings, |reading| is_named_tsv && reading.delimiter == b'\t');
    narrow(&mut readings, Reading::splits_most_rows);
    narrow(&mut readings, Reading::explains_most_quotes);
    narrow(&mut readings, Reading::alone_splits_header);
    narrow(&mut readings, Reading::has_decimal_commas);
    let wins = |reading: &&Reading| {
        readings.iter().all(|other| other.delimiter == reading.delimiter || reading.outperforms(other))
    };
    if let Some(winner) = readings.iter().find(wins) {
        return Ok(winner.delimiter);
    }
    let flags: Vec<String> =
        readings.iter().map(|reading| format!("--delimiter {}", name(reading.delimiter))).collect();
    Err(io::Error::other(match flags.is_empty() {
        true => "no row has two columns separated by a comma, semicolon, tab or '|': a record needs a key and a value; \
                 name another separator with --delimiter"
            .to_owned(),
        false => format!("the separator is ambiguous, since several split the rows: pass {}", flags.join(" or ")),
    }))
}

/// Returns a separator as `--delimiter` takes it in a shell.
pub(super) fn name(delimiter: u8) -> String {
    if delimiter == b'\t' { "tab".into() } else { format!("{:?}", char::from(delimiter)) }
}

/// Keeps the readings that have a property, if any has it.
fn narrow(readings: &mut Vec<Reading>, has_property: impl Fn(&Reading) -> bool) {
    if readings.iter().any(&has_property) {
        readings.retain(has_property);
    }
}

impl Reading {
    fn filled_rows(&self) -> impl Iterator<Item = &Row> {
        self.rows.iter().filter(|row| !row.is_blank_line())
    }

    fn split_rows(&self) -> impl Iterator<Item = &Row> {
        self.rows.iter().filter(|row| row.cells.len() >= 2 && !row.has_misplaced_quote())
    }

    /// Returns the lines of the rows that have the most common number of columns.
    fn regular_lines(&self) -> Vec<u64> {
        let width = |row: &Row| row.width().max(2);
        let common = most_common(self.split_rows().map(width));
        self.split_rows().filter(|row| Some(width(row)) == common).map(|row| row.line).collect()
    }

    fn splits_most_rows(&self) -> bool {
        self.split_rows().count() * 2 > self.filled_rows().count()
    }

    /// A wrong separator leaves the quotes of quoted fields in the middle of cells.
    fn explains_most_quotes(&self) -> bool {
        self.split_rows().filter(|row| row.has_bare_quote).count() * 2 <= self.split_rows().count()
    }

    /// Whether the first row looks like a header that no other separator splits. Titles have commas too, so a comma counts
    /// only between common column names.
    fn alone_splits_header(&self) -> bool {
        let is_evidence = |cell: &String| {
            let has_separator = cell.bytes().any(|byte| CANDIDATES.contains(&byte));
            !has_separator && (self.delimiter != b',' || cell.is_empty() || labels::is_column_word(cell))
        };
        labels::header_like(&self.rows).is_some_and(|row| row.cells.iter().all(is_evidence))
    }

    /// Whether this separator leaves commas only inside numbers such as `12,50`. One in the first column is no evidence:
    /// `1,10;20` may be an id and a list.
    fn has_decimal_commas(&self) -> bool {
        let cells = self.split_rows().flat_map(|row| row.cells.iter().enumerate());
        let mut with_comma = cells.filter(|(_, cell)| cell.contains(',')).peekable();
        self.delimiter != b','
            && with_comma.peek().is_some()
            && with_comma.all(|(column, cell)| column > 0 && is_decimal(cell))
    }

    /// Whether this separator splits every row that the other does, and a tenth more. Rows at the top and the last row are no
    /// evidence, since a title or a footer may contain any punctuation.
    fn outperforms(&self, other: &Reading) -> bool {
        let ours = self.regular_lines();
        let theirs: Vec<u64> = other.split_rows().map(|row| row.line).collect();
        let is_inner =
            |line: &&u64| theirs.first().is_some_and(|first| first < *line) && Some(*line) != ours.last();
        let only_ours =
            ours.iter().filter(is_inner).filter(|line| theirs.binary_search(line).is_err()).count();
        only_ours * 10 >= ours.len() && theirs.iter().all(|line| ours.binary_search(line).is_ok())
    }
}

/// Recognizes amounts such as `12,50`, `-1.234,5` and `9,99 kg`.
fn is_decimal(cell: &str) -> bool {
    let is_unit = |character: char| character.is_whitespace() || "€$£%".contains(character);
    let number =
        cell.trim_end_matches(char::is_alphabetic).trim_matches(is_unit).trim_start_matches(['-', '+']);
    number.split_once(',').is_some_and(|(whole, fraction)| {
        let is_digits = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
        whole.split(['.', ' ', '\'', '\u{a0}', '\u{202f}']).all(is_digits) && is_digits(fraction)
    })
}
