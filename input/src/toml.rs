//! TOML with positions: all syntax errors in one pass, and bounded nesting.

use crate::{Document, MAX_PROBLEMS, Problem};
use ::toml::Spanned;
use ::toml::de::{DeTable, DeValue, Error};

/// The deepest nesting of tables and arrays. The parser bounds brackets and dotted keys separately, so together they could
/// still overflow the stack of code that recurses.
pub const MAX_DEPTH: usize = 32;

impl Document {
    /// Parses the text as TOML. Returns what could be recovered, and the first syntax error of each line.
    /// A text that is nested deeper than [`MAX_DEPTH`] gives an empty table.
    pub fn toml(&self) -> (Spanned<DeTable<'_>>, Vec<Problem>) {
        let (table, mut errors) = DeTable::parse_recoverable(self.text());
        let offset = |error: &Error| error.span().map(|span| span.start);
        let too_deep = || format!("nested deeper than the limit of {MAX_DEPTH} levels");
        let parser_limit = errors.iter().find(|error| error.message().contains("recurs"));
        if let Some(at) = first_too_deep(table.get_ref()).map(Some).or(parser_limit.map(offset)) {
            let problem =
                at.map_or_else(|| Problem::of_file(too_deep()), |at| self.problem_at(at, too_deep()));
            return (Spanned::new(0..0, DeTable::new()), vec![problem]);
        }
        errors.sort_by_key(offset);
        let (mut problems, mut next_line) = (Vec::new(), 0);
        for error in &errors {
            let at = offset(error).unwrap_or_default();
            if at >= next_line && problems.len() < MAX_PROBLEMS {
                let (before, after) = self.text().split_at(self.text().floor_char_boundary(at));
                let start = before.rsplit('\n').next().unwrap_or_default();
                let end = after.split('\n').next().unwrap_or_default();
                next_line = at + end.len() + 1;
                let hint = hint(&format!("{start}{end}")).map(|hint| format!(": {hint}"));
                problems
                    .push(self.problem_at(at, format!("{}{}", error.message(), hint.unwrap_or_default())));
            }
        }
        (table, problems)
    }
}

/// Returns the offset of a value that is nested too deeply.
fn first_too_deep(table: &DeTable<'_>) -> Option<usize> {
    let mut pending: Vec<_> = table.values().map(|value| (1, value)).collect();
    while let Some((depth, value)) = pending.pop() {
        match value.get_ref() {
            DeValue::Table(_) | DeValue::Array(_) if depth > MAX_DEPTH => return Some(value.span().start),
            DeValue::Table(inner) => pending.extend(inner.values().map(|value| (depth + 1, value))),
            DeValue::Array(inner) => pending.extend(inner.iter().map(|value| (depth + 1, value))),
            _ => {}
        }
    }
    None
}

/// Names the likely cause of a syntax error in this line, where the parser's message would not.
fn hint(line: &str) -> Option<&'static str> {
    let of_character = |character| match character {
        '\u{2018}'..='\u{201f}' => Some("replace the typographic quotes with \""),
        '\u{a0}' | '\u{202f}' => Some("replace the non-breaking space with a plain one"),
        '\u{200b}'..='\u{200f}' | '\u{feff}' | '\0' | '\u{1a}' => Some("remove the invisible character"),
        _ => None,
    };
    let starts_with = |prefixes: &[&str]| prefixes.iter().any(|prefix| line.trim_start().starts_with(prefix));
    (line.chars().find_map(of_character))
        .or_else(|| starts_with(&["```"]).then_some("remove the Markdown fence"))
        .or_else(|| starts_with(&["//", ";"]).then_some("comments start with #"))
}
