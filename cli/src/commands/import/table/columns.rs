//! The key and value columns of a CSV file, and the number of columns that each row must have.

use super::header::{excerpt, is_same_name};
use super::most_common;
use super::rows::Row;
use crate::commands::import::options::Options;
use crate::commands::import::records::{Fault, Reason};
use std::io;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Columns {
    /// The index of the key column.
    pub(super) key: usize,
    /// The index of the value column.
    pub(super) value: usize,
    /// The number of columns, without empty ones at the end.
    pub(super) width: usize,
    /// The numbers of cells that the header and most rows have, with empty ones at the end.
    usual_lengths: [usize; 2],
}

impl Columns {
    /// Selects the columns by flag, by the names `key` and `value`, or by position if there are only two.
    ///
    /// # Errors
    /// If a flag names no column, or the choice is not obvious.
    pub(super) fn detect(header: Option<&Row>, body: &[Row], options: &Options) -> io::Result<Columns> {
        let rows = || body.iter().filter(|row| !row.is_empty() && row.cells.len() >= 2);
        let usual_length = most_common(rows().map(|row| row.cells.len())).unwrap_or(2);
        let is_selected = options.key_column.is_some() || options.value_column.is_some();
        let width = match header {
            Some(header) => header.width().max(2),
            None if !is_selected && rows().filter(|row| row.width() <= 2).count() * 2 >= rows().count() => 2,
            None => usual_length,
        };
        let has_extra_cell = |row: &&Row| header.is_some_and(|header| row.cells.len() > header.cells.len());
        let longer = || rows().filter(|row| row.cells.len() == usual_length).filter(has_extra_cell);
        // R writes row names without a name for their column. Rows whose last cell is empty would pass with shifted cells.
        if let Some(header) = header
            && longer().any(|row| row.width() > width)
            && longer().any(|row| row.width() <= width)
        {
            return Err(io::Error::other(format!(
                "most rows have {usual_length} columns, but the header has {width}: pass --skip-lines {} --header no, and \
                 column numbers to --key-column and --value-column",
                header.line
            )));
        }
        let select = |flag: &Option<String>, role: &str| match flag {
            Some(flag) => by_flag(header, width, flag, role).map(Some),
            None => by_name(header, role, role),
        };
        let (key, value) =
            match (select(&options.key_column, "key")?, select(&options.value_column, "value")?) {
                (Some(key), Some(value)) if key != value => (key, value),
                (Some(key), _)
                    if width == 2 && options.value_column.is_none() && options.key_column.is_some() =>
                {
                    (key, 1 - key)
                }
                (_, Some(value)) if width == 2 && options.key_column.is_none() => (1 - value, value),
                (Some(key), None) if width == 2 => (key, 1 - key),
                (None, None) if width == 2 => (0, 1),
                (Some(_), Some(_)) => {
                    return Err(io::Error::other(
                        "the key and the value are the same column: check --key-column and --value-column",
                    ));
                }
                _ => return Err(too_many(header, width, rows().next())),
            };
        Ok(Columns {
            key,
            value,
            width,
            usual_lengths: [header.map_or(width, |row| row.cells.len()), usual_length],
        })
    }

    /// Takes the key and the value out of a row.
    ///
    /// # Errors
    /// If the row has another shape than the table, so that its cells may be in the wrong columns.
    pub(super) fn extract(&self, mut row: Row) -> Result<(String, String), Fault> {
        let length = row.cells.len();
        // With only two columns, extra empty cells cannot have shifted anything.
        let is_usual = self.width == 2 || length == self.width || self.usual_lengths.contains(&length);
        if is_usual && row.width() <= self.width && length > self.key.max(self.value) {
            let mut take = |index: usize| row.cells.get_mut(index).map(std::mem::take).unwrap_or_default();
            return Ok((take(self.key), take(self.value)));
        }
        let detail = match length {
            1 if row.cell(0).starts_with("```") => "a Markdown fence, not a row".to_owned(),
            1 => format!("one column, where {} are expected", self.width),
            _ if length > self.width => {
                format!(
                    "{length} columns, where {} are expected: quote a value that contains the separator",
                    self.width
                )
            }
            _ => format!("{length} columns, where {} are expected", self.width),
        };
        Err(Fault::new(Reason::BadCsv, detail))
    }
}

fn by_name(header: Option<&Row>, name: &str, role: &str) -> io::Result<Option<usize>> {
    let cells = header.map_or(&[][..], |row| &row.cells);
    let mut matches =
        cells.iter().enumerate().filter(|(_, cell)| is_same_name(cell, name)).map(|(index, _)| index);
    match (matches.next(), matches.next()) {
        (Some(first), Some(second)) => Err(io::Error::other(format!(
            "columns {} and {} are both named {name:?}: pass the number of one to --{role}-column",
            first + 1,
            second + 1
        ))),
        (only, _) => Ok(only),
    }
}

fn by_flag(header: Option<&Row>, width: usize, flag: &str, role: &str) -> io::Result<usize> {
    let by_number =
        flag.parse::<usize>().ok().filter(|number| (1..=width).contains(number)).map(|number| number - 1);
    let found = if by_number.is_some() { by_number } else { by_name(header, flag, role)? };
    found.ok_or_else(|| {
        let names =
            header.map_or_else(|| "no header".to_owned(), |row| format!("the names {}", excerpt(row)));
        io::Error::other(format!(
            "--{role}-column {flag:?} matches no column: there are {width}, numbered from 1, with {names}"
        ))
    })
}

fn too_many(header: Option<&Row>, width: usize, first: Option<&Row>) -> io::Error {
    let example = header.or(first).map(excerpt).unwrap_or_default();
    io::Error::other(format!(
        "the file has {width} columns ({example}): choose two with --key-column and --value-column, or quote values that \
         contain the separator"
    ))
}
