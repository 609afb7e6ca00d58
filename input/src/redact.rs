//! Errors of files that hold secrets.

use crate::{InputError, Problem};

/// Parts of JSON error messages, each with a replacement that quotes nothing.
const CAUSES: [(&str, &str); 5] = [
    ("duplicate field", "duplicate field"),
    ("unknown field", "unknown field"),
    ("missing field", "a required field is missing"),
    ("nested deeper", "nested too deeply"),
    ("too many values", "too many values"),
];

impl InputError {
    /// Reduces an error of [`crate::Document::json`] to positions and causes, without any of the file's content.
    #[must_use]
    pub fn redacted(mut self) -> InputError {
        // Syntax errors are fixed texts.
        let may_quote = |problem: &&mut Problem| !problem.message.starts_with("invalid JSON: ");
        for problem in self.problems.iter_mut().filter(may_quote) {
            let cause = CAUSES.iter().find(|(part, _)| problem.message.contains(part));
            problem.message = cause.map_or("a value of the wrong type or range", |(_, cause)| cause).into();
        }
        self
    }
}
