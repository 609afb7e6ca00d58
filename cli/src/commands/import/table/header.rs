//! Detection of a CSV file's header, and of the title rows above its records.

use super::rows::Row;
use crate::commands::import::options::{Options, Switch};
use std::io;

/// The number of rows at the top that may be titles or the header.
const MAX_PREAMBLE_ROWS: usize = 30;
/// The most rows such as `Exported,2026-03-01` that are skipped above an empty row and the header without a flag.
const MAX_DETAIL_ROWS: usize = 5;
const MAX_LABEL_CHARS: usize = 40;
/// Words that are more likely a column's name than its content.
const COLUMN_WORDS: [&str; 30] = [
    "amount",
    "code",
    "col",
    "column",
    "content",
    "count",
    "data",
    "date",
    "description",
    "field",
    "id",
    "item",
    "k",
    "key",
    "keys",
    "label",
    "name",
    "number",
    "price",
    "product",
    "property",
    "quantity",
    "setting",
    "sku",
    "text",
    "title",
    "v",
    "val",
    "value",
    "values",
];

/// The rows at the top of a file that are not records.
pub(super) struct Preamble<'a> {
    pub(super) header: Option<&'a Row>,
    /// The number of rows in it, the header included.
    pub(super) length: usize,
}

/// Finds the header and the titles in the first rows of a file.
///
/// # Errors
/// If a row could be a header or title as well as a record.
pub(super) fn detect<'a>(rows: &'a [Row], options: &Options) -> io::Result<Preamble<'a>> {
    if options.header == Switch::No {
        return Ok(Preamble { header: None, length: 0 });
    }
    let with_header = |index: usize| Preamble { header: rows.get(index), length: index + 1 };
    if let Some(index) = find_named(rows, options) {
        let (above, below) = rows.split_at(index);
        let details = above.iter().filter(|row| !is_title(row)).count();
        let is_set_apart = above.last().is_some_and(Row::is_empty) && details <= MAX_DETAIL_ROWS;
        return match (above.iter().find(|row| !is_title(row)), below.first()) {
            (Some(row), Some(header)) if !is_set_apart && options.header == Switch::Auto => {
                Err(io::Error::other(format!(
                    "line {} looks like the header, but line {} above it looks like a record: pass --header yes to skip \
                 everything above the header, or --header no to load every line",
                    header.line, row.line
                )))
            }
            _ => Ok(with_header(index)),
        };
    }
    let first = rows.iter().take(MAX_PREAMBLE_ROWS).position(|row| !is_title(row));
    refuse_later_header(rows, first.unwrap_or(0))?;
    if options.header == Switch::Yes || names_a_column(options) {
        return Ok(declared_header(rows, first)?.map_or(Preamble { header: None, length: 0 }, with_header));
    }
    headerless(rows, first.unwrap_or(0))
}

/// Returns the index of a row near the top that has the names of the key and value columns.
pub(super) fn find_named(rows: &[Row], options: &Options) -> Option<usize> {
    let flags = [&options.key_column, &options.value_column];
    let named: Vec<&str> =
        flags.into_iter().flatten().map(String::as_str).filter(|flag| !is_number(flag)).collect();
    let names = if named.is_empty() { vec!["key", "value"] } else { named };
    let has_names =
        |row: &Row| names.iter().all(|name| row.cells.iter().any(|cell| is_same_name(cell, name)));
    rows.iter().take(MAX_PREAMBLE_ROWS).position(|row| row.cells.len() >= 2 && has_names(row))
}

/// Compares column names without regard to case, padding and leftover quotes.
pub(super) fn is_same_name(cell: &str, name: &str) -> bool {
    let plain = |text: &str| {
        text.trim_matches(|c: char| c.is_whitespace() || "\"'#\u{feff}".contains(c)).to_lowercase()
    };
    plain(cell) == plain(name)
}

fn names_a_column(options: &Options) -> bool {
    [&options.key_column, &options.value_column].into_iter().flatten().any(|flag| !is_number(flag))
}

fn is_number(flag: &str) -> bool {
    flag.parse::<usize>().is_ok()
}

fn is_title(row: &Row) -> bool {
    row.filled_cells() <= 1 || row.cell(0).starts_with("# ")
}

/// Returns the index of a header that a flag promises. `first` is the index of the first row with two values.
fn declared_header(rows: &[Row], first: Option<usize>) -> io::Result<Option<usize>> {
    let Some(first) = first else { return Ok(rows.iter().position(|row| !row.is_empty())) };
    let (above, body) = rows.split_at(first);
    // A row such as `,price` is a header with an unnamed column, or a title that a spreadsheet has padded.
    let Some(partial) = above.last().filter(|row| row.cells.len() >= 2 && row.filled_cells() == 1) else {
        return Ok(Some(first));
    };
    let has_labels = |row: &Row| row.cells.iter().take(row.width()).all(|cell| is_label(cell));
    match body.first() {
        _ if header_like(body).is_some() => Ok(Some(first)),
        Some(row) if has_labels(row) => Err(io::Error::other(format!(
            "line {0} or line {1} could be the header: pass --skip-lines {0} --header yes for line {1}, or --skip-lines {0} \
             --header no with column numbers for line {0}",
            partial.line, row.line
        ))),
        _ => Ok(Some(first - 1)),
    }
}

/// Decides the preamble of a file without known column names. `first` is the index of its first row with two values.
fn headerless(rows: &[Row], first: usize) -> io::Result<Preamble<'_>> {
    let (above, body) = rows.split_at(first);
    if let Some(row) = header_like(body) {
        return Err(io::Error::other(format!(
            "line {} ({}) looks like a header: pass --header yes to skip it, or --header no to load it as a record",
            row.line,
            excerpt(row)
        )));
    }
    let is_set_apart = above.last().is_some_and(Row::is_empty);
    // A spreadsheet pads a title with separators, so it reads like a key with an empty value.
    let is_doubtful =
        |row: &&Row| row.cells.len() >= 2 && !row.is_empty() && (is_set_apart || row.cell(0).contains(' '));
    match (above.iter().find(is_doubtful), body.first()) {
        (Some(row), Some(record)) => Err(io::Error::other(format!(
            "line {} ({}) looks like a title: pass --skip-lines {} to skip it, or --header no to load it as a record",
            row.line,
            excerpt(row),
            record.line - 1
        ))),
        _ => Ok(Preamble { header: None, length: if is_set_apart { first } else { 0 } }),
    }
}

/// Refuses a file whose table seems to start below a block of export details and an empty row.
fn refuse_later_header(rows: &[Row], first: usize) -> io::Result<()> {
    let rest = rows.get(first..).unwrap_or_default();
    let Some(gap) = rest.iter().take(MAX_PREAMBLE_ROWS).position(Row::is_empty) else { return Ok(()) };
    match header_like(rest.split_at(gap).1) {
        Some(row) => Err(io::Error::other(format!(
            "line {} ({}) looks like a header below other rows: pass --skip-lines {} --header yes to start there, or \
             --header no to load every line",
            row.line,
            excerpt(row),
            row.line - 1
        ))),
        None => Ok(()),
    }
}

/// Returns the first non-empty row if it consists of labels that are common column names, or unlike the rows below.
fn header_like(rows: &[Row]) -> Option<&Row> {
    let mut filled = rows.iter().filter(|row| !row.is_empty() && row.cells.len() >= 2);
    let first = filled.next()?;
    let below: Vec<&Row> = filled.collect();
    let cells = first.cells.get(..first.width().max(2)).filter(|_| !below.is_empty())?;
    if cells.iter().all(|cell| is_column_word(cell)) {
        return Some(first);
    }
    let differs = |column: usize, trait_of: fn(&str) -> bool| {
        trait_of(first.cell(column)) && below.iter().all(|row| !trait_of(row.cell(column)))
    };
    let unlike =
        (0..cells.len()).filter(|column| differs(*column, is_label) || differs(*column, is_capitalized));
    let has_role = |cell: &String| ["key", "id", "value"].iter().any(|name| is_same_name(cell, name));
    let is_distinct = unlike.count() * below.len() >= 2 || cells.iter().any(has_role);
    (is_distinct && cells.iter().all(|cell| is_label(cell))).then_some(first)
}

fn is_column_word(cell: &str) -> bool {
    let word = cell.trim().to_lowercase();
    let numbered = word.trim_end_matches(|c: char| c.is_ascii_digit()).trim_end_matches([' ', '_']);
    COLUMN_WORDS.contains(&word.as_str()) || ["col", "column", "field"].contains(&numbered)
}

/// Whether a cell reads like a column's name: a few words without digits or the punctuation of keys.
fn is_label(cell: &str) -> bool {
    let cell = cell.trim();
    cell.starts_with(char::is_alphabetic)
        && (2..=MAX_LABEL_CHARS).contains(&cell.chars().count())
        && !cell.contains(|c: char| c.is_ascii_digit() || "/:@{=".contains(c))
}

fn is_capitalized(cell: &str) -> bool {
    cell.trim().starts_with(char::is_uppercase)
}

/// Returns the start of a row for a message, with control characters escaped.
pub(super) fn excerpt(row: &Row) -> String {
    let short = |cell: &String| format!("{:?}", cell.chars().take(MAX_LABEL_CHARS).collect::<String>());
    let shown: Vec<String> = row.cells.iter().take(row.width().min(12)).map(short).collect();
    shown.join(", ")
}
