//! Heuristics that tell a row of column names from a record. A match alone never skips a row.

use super::rows::Row;

pub(super) const MAX_LABEL_CHARS: usize = 40;
/// Words that are more likely a column's name, or the end of one, than its content.
const COLUMN_WORDS: &str = "address amount balance category city code col column content count country data date description \
    email field hash id item k key keys label name number path price product property qty quantity score setting sku status \
    stock tags text title total type url user username v val value values";

/// Returns the first non-empty row if its cells are common column names, or names that are unlike the rows below.
pub(super) fn header_like(rows: &[Row]) -> Option<&Row> {
    let mut filled = rows.iter().filter(|row| !row.is_empty() && row.cells.len() >= 2);
    let first = filled.next()?;
    let below: Vec<&Row> = filled.collect();
    let cells = first.cells.get(..first.width().max(2)).filter(|_| !below.is_empty())?;
    if cells.iter().all(|cell| is_column_word(cell)) {
        return Some(first);
    }
    let column = |index: usize| -> Vec<&str> {
        below.iter().map(|row| row.cell(index).trim()).filter(|cell| !cell.is_empty()).collect()
    };
    if !is_names(first) || resembles_keys(first.cell(0).trim(), &column(0)) {
        return None;
    }
    let evidence: usize =
        cells.iter().enumerate().map(|(index, cell)| contrast(cell.trim(), &column(index))).sum();
    let has_role =
        |cell: &String| ["key", "id", "value"].iter().any(|name| cell.trim().eq_ignore_ascii_case(name));
    (evidence >= 2 || cells.iter().any(has_role)).then_some(first)
}

/// Whether every cell could be a column's name.
pub(super) fn is_names(row: &Row) -> bool {
    is_name(row.cell(0)) && row.cells.iter().take(row.width()).all(|cell| is_name(cell) || is_year(cell))
}

/// Returns the number of cells in a column that differ in kind from its first cell, if nearly all do.
fn contrast(first: &str, below: &[&str]) -> usize {
    let kinds: [fn(&str) -> bool; 4] = [is_words, is_capitalized, is_year, |cell| !is_number(cell)];
    let unlike = |kind: &fn(&str) -> bool| below.iter().filter(|cell| kind(first) && !kind(cell)).count();
    // A column of numbers may have gaps such as `NULL`.
    kinds.iter().map(unlike).filter(|count| count * 3 >= below.len() * 2).max().unwrap_or(0)
}

/// Whether a cell follows the pattern of most keys, as `item7` does that of `item12`.
fn resembles_keys(first: &str, keys: &[&str]) -> bool {
    let pattern = |cell: &str| cell.replace(|character: char| character.is_ascii_digit(), "");
    let is_letter = |cell: &str| cell.chars().count() == 1 && is_words(cell);
    let is_alike = |key: &&&str| is_letter(first) && is_letter(key) || pattern(first) == pattern(key);
    keys.iter().filter(is_alike).count() * 2 > keys.len()
}

pub(super) fn is_column_word(cell: &str) -> bool {
    let name = cell.trim().to_lowercase();
    let unnumbered =
        name.trim_end_matches(|character: char| character.is_ascii_digit()).trim_end_matches([' ', '_']);
    let last_word = name.rsplit([' ', '_']).next().unwrap_or_default();
    COLUMN_WORDS.split(' ').any(|word| word == last_word) || ["col", "column", "field"].contains(&unnumbered)
}

/// Whether a cell is short text without the punctuation of keys. A unit in brackets, such as `(EUR/kg)`, may follow.
pub(super) fn is_name(cell: &str) -> bool {
    let cell = cell.trim();
    cell.starts_with(char::is_alphabetic)
        && cell.chars().count() <= MAX_LABEL_CHARS
        && !cell.split(['(', '[']).next().unwrap_or_default().contains(['/', ':', '@', '{', '='])
}

fn is_words(cell: &str) -> bool {
    is_name(cell) && !cell.contains(|character: char| character.is_ascii_digit())
}

fn is_capitalized(cell: &str) -> bool {
    cell.starts_with(char::is_uppercase)
}

fn is_year(cell: &str) -> bool {
    cell.trim().parse::<u16>().is_ok_and(|year| (1900..2100).contains(&year))
}

fn is_number(cell: &str) -> bool {
    cell.chars().all(|character| character.is_ascii_digit() || "+-.,' %€$£".contains(character))
}
