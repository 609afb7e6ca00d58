//! Errors that list the problems of one file with their positions.

use crate::text::{MAX_EXCERPT_CHARS, escape};
use std::fmt;

/// The most problems that one error lists.
pub const MAX_PROBLEMS: usize = 50;

/// A position in a text. Lines and columns count from 1, and columns count characters.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    /// The line.
    pub line: usize,
    /// The column.
    pub column: usize,
}

impl Position {
    /// Returns the position of a byte offset in a text with LF line ends.
    pub fn of(text: &str, offset: usize) -> Position {
        let before = text.get(..text.floor_char_boundary(offset)).unwrap_or_default();
        let line = before.rsplit('\n').next().unwrap_or_default();
        Position { line: before.matches('\n').count() + 1, column: line.chars().count() + 1 }
    }
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}, column {}", self.line, self.column)
    }
}

/// One problem of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// Its position, or `None` if it concerns the whole file.
    pub position: Option<Position>,
    /// The cause, and the fix if there is one.
    pub message: String,
}

impl Problem {
    /// Creates a problem of the whole file.
    pub fn of_file(message: impl Into<String>) -> Problem {
        Problem { position: None, message: message.into() }
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(position) = self.position {
            write!(f, "{position}: ")?;
        }
        let mut characters = self.message.chars();
        // A message may quote the file, whose control characters must not reach a terminal.
        f.write_str(&escape(&characters.by_ref().take(MAX_EXCERPT_CHARS).collect::<String>()))?;
        if characters.next().is_some() { f.write_str("...") } else { Ok(()) }
    }
}

/// A file that cannot be used.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InputError {
    /// The file's path, or another name such as `stdin`.
    pub name: String,
    /// The problems in the order of the file: at least one, and at most [`MAX_PROBLEMS`].
    pub problems: Vec<Problem>,
}

impl InputError {
    /// Creates an error from the first [`MAX_PROBLEMS`] problems by position.
    pub fn new(name: impl Into<String>, mut problems: Vec<Problem>) -> InputError {
        problems.sort_by_key(|problem| problem.position);
        problems.truncate(MAX_PROBLEMS);
        InputError { name: name.into(), problems }
    }

    /// Formats the problems without the file's name, for errors that name the file themselves.
    pub fn details(&self) -> String {
        match self.problems.as_slice() {
            [only] => only.to_string(),
            all => {
                let at_least = if all.len() >= MAX_PROBLEMS { "at least " } else { "" };
                let lines: Vec<String> = all.iter().map(|problem| format!("\n  {problem}")).collect();
                format!("{at_least}{} problems:{}", all.len(), lines.concat())
            }
        }
    }
}

impl fmt::Display for InputError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.name, self.details())
    }
}

impl std::error::Error for InputError {}
