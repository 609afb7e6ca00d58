//! Detection of characters around CSV fields that may or may not be data: padding and single quotes.

use super::header;
use super::rows::Row;
use crate::commands::import::options::{Options, Switch};
use std::collections::BTreeMap;
use std::io;

/// Whether the rows have padding beside their first separator. Only a padded header proves that it is not data.
///
/// # Errors
/// If they have, and the header has none.
pub(super) fn is_padded(as_written: &[Row], trimmed: &[Row], options: &Options) -> io::Result<bool> {
    let trimmed: BTreeMap<u64, &Row> = trimmed.iter().map(|row| (row.line, row)).collect();
    // Spaces inside quotes survive trimming.
    let is_padded = |row: &Row| {
        let has_space = row.cell(1).starts_with([' ', '\t']) || row.cell(0).ends_with([' ', '\t']);
        has_space && trimmed.get(&row.line).is_some_and(|other| other.cells != row.cells)
    };
    let header = header::find_named(as_written, options).filter(|_| options.header != Switch::No);
    let body = as_written.iter().skip(header.map_or(0, |index| index + 1));
    let body = body.filter(|row| row.filled_cells() >= 2 && !row.is_ruler());
    let (count, padded) = (body.clone().count(), body.filter(|row| is_padded(row)).count());
    let has_padded_header = header.and_then(|index| as_written.get(index)).is_some_and(is_padded);
    match (has_padded_header, padded * 2 > count) {
        (true, true) => Ok(true),
        (true, false) if padded == 0 => Ok(false),
        (false, is_majority) if !is_majority || padded < 2 => Ok(false),
        _ => Err(io::Error::other(
            "the rows have spaces beside their separator: pass --trim yes to drop them, or --trim no to store them",
        )),
    }
}

/// Refuses a file in which most rows have a field in single quotes, unless a flag says what they are.
pub(super) fn refuse_single_quotes(rows: &[Row], options: &Options) -> io::Result<()> {
    let is_quoted = |cell: &str| cell.strip_prefix('\'').is_some_and(|rest| rest.ends_with('\''));
    let filled = rows.iter().filter(|row| row.filled_cells() >= 2);
    let quoted = filled.clone().filter(|row| is_quoted(row.cell(0)) || is_quoted(row.cell(1))).count();
    if options.quote.is_none() && quoted * 2 > filled.count() {
        return Err(io::Error::other(
            "most rows have fields in single quotes: pass --quote single to remove them, or --quote double to store them",
        ));
    }
    Ok(())
}
