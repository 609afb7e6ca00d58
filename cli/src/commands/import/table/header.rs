//! Detection of a CSV file's header, and of the title rows above its records.

use super::labels::{MAX_LABEL_CHARS, header_like, is_name, is_names};
use super::rows::Row;
use crate::commands::import::options::{Options, Switch};
use std::io;

/// The number of rows at the top that may be titles or the header.
const MAX_PREAMBLE_ROWS: usize = 30;

/// The rows at the top of a file that are not records.
#[derive(Default)]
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
    let top = rows.iter().position(|row| !row.is_empty()).filter(|_| options.header != Switch::No);
    let Some(top) = top else { return Ok(Preamble::default()) };
    let with_header = |index: usize| Preamble { header: rows.get(index), length: index + 1 };
    let is_declared = options.header == Switch::Yes || !column_names(options).is_empty();
    if is_declared && options.skip_lines.is_some() {
        return Ok(with_header(top));
    }
    if let Some(index) = find_named(rows, options) {
        return require_titles_above(rows, index).map(|()| with_header(index));
    }
    let first = rows.iter().take(MAX_PREAMBLE_ROWS).position(|row| !is_title(row)).unwrap_or(top);
    refuse_later_header(rows, first)?;
    if is_declared { declared_header(rows, first).map(with_header) } else { headerless(rows, first) }
}

/// Returns the index of a row near the top that has the names of the key and value columns.
pub(super) fn find_named(rows: &[Row], options: &Options) -> Option<usize> {
    let named = column_names(options);
    let names = if named.is_empty() { vec!["key", "value"] } else { named };
    let has_names =
        |row: &Row| names.iter().all(|name| row.cells.iter().any(|cell| is_same_name(cell, name)));
    let top = || rows.iter().take(MAX_PREAMBLE_ROWS);
    // A title may be a column's name too, so a row with a single name comes second.
    let full = top().position(|row| row.filled_cells() >= 2 && has_names(row));
    full.or_else(|| top().position(|row| row.cells.len() >= 2 && has_names(row)))
}

/// Compares column names without regard to case, padding and leftover quotes.
pub(super) fn is_same_name(cell: &str, name: &str) -> bool {
    let is_padding = |character: char| character.is_whitespace() || "\"'#\u{feff}".contains(character);
    cell.trim_matches(is_padding).to_lowercase() == name.trim_matches(is_padding).to_lowercase()
}

/// Returns the column flags that are names, not numbers.
fn column_names(options: &Options) -> Vec<&str> {
    let flags = [&options.key_column, &options.value_column].into_iter().flatten();
    flags.map(String::as_str).filter(|flag| flag.parse::<usize>().is_err()).collect()
}

fn is_title(row: &Row) -> bool {
    row.filled_cells() <= 1 || row.cell(0).starts_with("# ")
}

/// Refuses to skip a row above the header that may be a record.
fn require_titles_above(rows: &[Row], header: usize) -> io::Result<()> {
    let (above, below) = rows.split_at(header);
    let is_set_apart = above.last().is_some_and(Row::is_empty);
    // An unquoted title such as `Stock, March` splits into cells.
    let is_prose = |row: &Row| is_set_apart && is_name(row.cell(0)) && row.cell(1).starts_with(' ');
    match (above.iter().find(|row| !is_title(row) && !is_prose(row)), below.first()) {
        (Some(row), Some(header)) => Err(competing_headers(row, header)),
        _ => Ok(()),
    }
}

/// Returns the index of a header that a flag promises. `first` is the index of the first row with two values.
fn declared_header(rows: &[Row], first: usize) -> io::Result<usize> {
    let (above, body) = rows.split_at(first);
    // A row such as `,price` or `# id,price` is a header, or a title that a spreadsheet has padded.
    let block = above.iter().enumerate().rev().take_while(|(_, row)| !row.is_empty());
    let partial = block.filter(|(_, row)| row.cells.len() >= 2).last();
    match (partial, body.first()) {
        (Some((index, upper)), Some(lower)) if header_like(body).is_none() => {
            let is_padded_title = upper.cell(1).is_empty();
            let is_clear = index + 1 == first && !is_padded_title && !is_names(lower);
            if is_clear { Ok(index) } else { Err(competing_headers(upper, lower)) }
        }
        _ => Ok(first),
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
    let gap = rest.iter().take(MAX_PREAMBLE_ROWS).position(Row::is_empty);
    match (rest.first(), gap.and_then(|gap| header_like(rest.split_at(gap).1))) {
        (Some(upper), Some(lower)) if upper.cells != lower.cells => Err(competing_headers(upper, lower)),
        _ => Ok(()),
    }
}

fn competing_headers(upper: &Row, lower: &Row) -> io::Error {
    io::Error::other(format!(
        "the header may be line {} ({}) or line {} ({}): pass --header yes with --skip-lines {} for the first or \
         --skip-lines {} for the second, or --header no to load every line",
        upper.line,
        excerpt(upper),
        lower.line,
        excerpt(lower),
        upper.line - 1,
        lower.line - 1
    ))
}

/// Returns the start of a row for a message, with control characters escaped.
pub(super) fn excerpt(row: &Row) -> String {
    let short = |cell: &String| format!("{:?}", cell.chars().take(MAX_LABEL_CHARS).collect::<String>());
    let shown: Vec<String> = row.cells.iter().take(row.width().min(12)).map(short).collect();
    shown.join(", ")
}
