//! A decoder for the TOML tables of a scenario file that collects every problem with its position.

use super::error::ScenarioError;
use serde::de::DeserializeOwned;
use toml::Spanned;
use toml::de::{DeTable, DeValue, Deserializer};
use witan_input::{Document, MAX_PROBLEMS, Problem};

/// The prefix of messages about a `[[fault]]` table.
pub(super) const IN_FAULT: &str = "in this fault: ";

/// A table with the positions of its keys and values.
pub(super) type Table<'a> = Spanned<DeTable<'a>>;

/// The problems of one file.
pub(super) struct Problems<'a> {
    document: &'a Document,
    syntax: Vec<Problem>,
    found: Vec<Problem>,
    /// Whether a key or value outside a fault could not be decoded, which selects [`ScenarioError::Text`].
    is_malformed: bool,
}

/// A table, decoded without its invalid entries.
pub(super) struct Decoded<T> {
    /// `None` if a required entry is missing or invalid.
    pub(super) value: Option<T>,
    /// The keys of the invalid entries.
    pub(super) dropped: Vec<String>,
}

impl<T> Decoded<T> {
    /// Returns the value if every entry was valid.
    pub(super) fn complete(self) -> Option<T> {
        self.value.filter(|_| self.dropped.is_empty())
    }
}

impl<'a> Problems<'a> {
    /// Parses the document. Returns its top-level table, and its syntax errors.
    pub(super) fn parse(document: &'a Document) -> (Table<'a>, Problems<'a>) {
        let (table, syntax) = document.toml();
        (table, Problems { document, is_malformed: !syntax.is_empty(), syntax, found: Vec::new() })
    }

    /// Records a broken rule, unless a syntax error may have removed the line that satisfies it.
    pub(super) fn add(&mut self, offset: usize, why: impl Into<String>) {
        if self.syntax.is_empty() && self.found.len() < MAX_PROBLEMS {
            self.found.push(self.document.problem_at(offset, why));
        }
    }

    /// Records a broken rule unless `holds`, which it returns.
    pub(super) fn require(&mut self, holds: bool, offset: usize, why: impl FnOnce() -> String) -> bool {
        if !holds {
            self.add(offset, why());
        }
        holds
    }

    /// Records the error of a rule, if there is one.
    pub(super) fn check<T>(&mut self, offset: usize, result: Result<T, String>) -> Option<T> {
        result.map_err(|why| self.add(offset, why)).ok()
    }

    /// Records an invalid key or value, unless its line already has a syntax error.
    fn invalid(&mut self, offset: usize, why: String) {
        self.is_malformed |= !why.starts_with(IN_FAULT);
        let problem = self.document.problem_at(offset, why);
        let line = |problem: &Problem| problem.position.map(|position| position.line);
        if self.syntax.iter().all(|error| line(error) != line(&problem)) {
            self.found.push(problem);
        }
    }

    /// Decodes a table. Serde stops at its first error, so this drops each invalid entry and decodes the rest again.
    pub(super) fn decode<T: DeserializeOwned>(&mut self, mut table: Table<'_>, context: &str) -> Decoded<T> {
        let mut dropped: Vec<String> = Vec::new();
        while self.found.len() < MAX_PROBLEMS {
            let error = match T::deserialize(Deserializer::from(table.clone())) {
                Ok(value) => return Decoded { value: Some(value), dropped },
                Err(error) => error,
            };
            let (offset, message) = (error.span().unwrap_or(table.span()).start, error.message());
            let key = drop_entry(table.get_mut(), offset, message);
            match (message.strip_prefix("missing field "), &key) {
                (Some(field), _) if dropped.iter().any(|key| field.trim_matches('`') == key) => {}
                (Some(_), _) => self.add(offset, format!("{context}{message}")),
                (None, Some(key)) if !message.starts_with("unknown field") => {
                    self.invalid(offset, format!("{context}`{key}`: {message}"));
                }
                (None, _) => self.invalid(offset, format!("{context}{message}")),
            }
            let Some(key) = key else { break };
            dropped.push(key);
        }
        Decoded { value: None, dropped }
    }

    /// Removes the array of tables `[[key]]` from `table`, and returns its tables.
    pub(super) fn take_tables<'i>(&mut self, table: &mut Table<'i>, key: &str) -> Vec<Table<'i>> {
        let Some(list) = table.get_mut().remove(key) else { return Vec::new() };
        let (start, mut tables) = (list.span().start, Vec::new());
        let items = list.get_ref().as_array().map(|items| items.iter());
        let is_list = items.is_some_and(|mut items| {
            items.all(|item| {
                tables
                    .extend(item.get_ref().as_table().map(|table| Spanned::new(item.span(), table.clone())));
                item.get_ref().is_table()
            })
        });
        if !is_list {
            self.invalid(start, format!("`{key}` must be a list of tables: start each with [[{key}]]"));
        }
        tables
    }

    /// Returns `value` if the file has no problem.
    pub(super) fn finish<T>(mut self, value: Option<T>) -> Result<T, ScenarioError> {
        self.found.append(&mut self.syntax);
        if let Some(value) = value.filter(|_| self.found.is_empty()) {
            return Ok(value);
        }
        let error = self.document.error(self.found);
        Err(match error.problems.as_slice() {
            [Problem { position: Some(at), message }] if !self.is_malformed => {
                let why = format!("column {}: {}", at.column, Problem::of_file(message));
                ScenarioError::Nonsense { name: error.name, line: at.line, why }
            }
            _ => ScenarioError::Text { why: error.details(), name: error.name },
        })
    }
}

/// Removes the innermost entry that an error is about, and returns its key.
fn drop_entry(table: &mut DeTable<'_>, offset: usize, message: &str) -> Option<String> {
    let inner = table.iter_mut().find_map(|(_, value)| match value.get_mut() {
        DeValue::Table(inner) => drop_entry(inner, offset, ""),
        _ => None,
    });
    inner.or_else(|| {
        // The errors of a tagged enum point at its table, so only the message names an unknown key.
        let (key, _) = table.iter().find(|(key, value)| {
            key.span().contains(&offset)
                || value.span().contains(&offset)
                || message.starts_with(&format!("unknown field `{}`", key.get_ref()))
        })?;
        let key = key.get_ref().to_string();
        table.remove(key.as_str());
        Some(key)
    })
}
