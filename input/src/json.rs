//! Strict JSON: no repeated field, bounded nesting and memory, and all problems in one pass.

mod budget;
mod tokens;
mod tree;

pub use budget::{MAX_TOKENS, check_tokens};
pub(crate) use tree::Node;

use crate::MAX_PROBLEMS;
use crate::text::excerpt;
use serde::de::{DeserializeOwned, IgnoredAny};
use std::collections::BTreeSet;
use tokens::{field_name, tokens};

/// The deepest nesting of arrays and objects, which is also `serde_json`'s limit.
pub const MAX_DEPTH: usize = 127;
/// The most bytes that are parsed again to find further problems, so that a large invalid file is refused quickly.
const MAX_REPARSED_BYTES: usize = 128 * 1024 * 1024;

/// A problem of a JSON text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Flaw {
    /// The byte offset in the text.
    pub offset: usize,
    /// The cause.
    pub message: String,
}

impl Flaw {
    /// Converts an error of parsing `text`, and names the likely cause of a syntax error.
    pub fn of(error: &serde_json::Error, text: &str) -> Flaw {
        let line_start: usize =
            text.split_inclusive('\n').take(error.line().saturating_sub(1)).map(str::len).sum();
        let offset = text.floor_char_boundary((line_start + error.column()).saturating_sub(1));
        let message = message_of(error);
        let message = match syntax_hint(error, text, offset) {
            Some(hint) => format!("{message}: {hint}"),
            None => message,
        };
        Flaw { offset, message }
    }
}

/// Verifies the nesting depth of valid JSON, and that no object repeats a field.
///
/// # Errors
/// The first violation.
pub fn check_structure(text: &str) -> Result<(), Flaw> {
    check_depth(text)?;
    let mut open = Vec::new();
    let mut previous = (0, "");
    for (offset, token) in tokens(text) {
        match token {
            "{" => open.push(BTreeSet::new()),
            "}" => drop(open.pop()),
            ":" if open.last_mut().is_some_and(|names| !names.insert(field_name(previous.1))) => {
                return Err(Flaw { offset: previous.0, message: repeated(&field_name(previous.1)) });
            }
            _ => {}
        }
        previous = (offset, token);
    }
    Ok(())
}

/// Removes the whitespace between the tokens of valid JSON. Numbers, strings and the order of fields stay as written.
pub fn compact(text: &str) -> String {
    let mut compact = String::with_capacity(text.len());
    compact.extend(tokens(text).map(|(_, token)| token));
    compact
}

pub(crate) fn parse<T: DeserializeOwned>(text: &str) -> Result<T, Vec<Flaw>> {
    if let Err(error) = serde_json::from_str::<IgnoredAny>(text) {
        let flaw = Flaw::of(&error, text);
        return Err(vec![Flaw { message: format!("invalid JSON: {}", flaw.message), ..flaw }]);
    }
    check_depth(text).and_then(|()| check_tokens(text, MAX_TOKENS)).map_err(|flaw| vec![flaw])?;
    let first = match check_structure(text).map(|()| serde_json::from_str(text)) {
        Ok(Ok(value)) => return Ok(value),
        Ok(Err(error)) => Flaw::of(&error, text),
        Err(flaw) => flaw,
    };
    let all = all_flaws::<T>(text);
    Err(if all.is_empty() { vec![first] } else { all })
}

/// Serde stops at its first error, so this removes each offending value and parses the rest again.
fn all_flaws<T: DeserializeOwned>(text: &str) -> Vec<Flaw> {
    let mut tree = Node::parse(text);
    let mut flaws = Vec::new();
    tree.remove_repeated_fields(&mut flaws);
    let mut reparsed = 0;
    while flaws.len() < MAX_PROBLEMS && reparsed < MAX_REPARSED_BYTES {
        let mut rest = String::new();
        tree.write(&mut rest);
        reparsed += rest.len();
        let mut parser = serde_json::Deserializer::from_str(&rest);
        let Err(error) = serde_path_to_error::deserialize::<_, T>(&mut parser) else { break };
        let removed = tree.remove(error.path());
        let message = message_of(error.inner());
        if !removed.is_explained_by_earlier_removal(&message) {
            let message =
                if removed.is_root() { message } else { format!("{}: {message}", excerpt(&removed.path)) };
            flaws.push(Flaw { offset: removed.offset, message });
        }
        if removed.is_root() {
            break;
        }
    }
    flaws
}

fn check_depth(text: &str) -> Result<(), Flaw> {
    let mut depth = 0_usize;
    for (offset, token) in tokens(text) {
        match token {
            "{" | "[" if depth == MAX_DEPTH => {
                return Err(Flaw {
                    offset,
                    message: format!("nested deeper than the limit of {MAX_DEPTH} levels"),
                });
            }
            "{" | "[" => depth += 1,
            "}" | "]" => depth = depth.saturating_sub(1),
            _ => {}
        }
    }
    Ok(())
}

fn repeated(name: &str) -> String {
    excerpt(format_args!("duplicate field `{name}`"))
}

/// Returns an excerpt of the error, without the position that `serde_json` appends.
fn message_of(error: &serde_json::Error) -> String {
    let message = excerpt(error);
    let position = format!(" at line {} column {}", error.line(), error.column());
    message.strip_suffix(&position).unwrap_or(&message).to_owned()
}

fn syntax_hint(error: &serde_json::Error, text: &str, offset: usize) -> Option<&'static str> {
    if error.is_eof() {
        return Some(if text.trim().is_empty() { "the text is empty" } else { "the text ends too early" });
    }
    let rest = text.get(offset..)?;
    let character = rest.chars().next().filter(|_| error.is_syntax())?;
    if error.to_string().starts_with("invalid escape") {
        return Some("write a backslash as \\\\");
    }
    match character {
        _ if error.to_string().starts_with("trailing comma") => None,
        '}' | ']' if text.get(..offset)?.trim_end().ends_with(',') => Some("remove the trailing comma"),
        '/' | '#' => Some("JSON has no comments"),
        '\'' => Some("JSON needs double quotes"),
        'N' | 'I' if ["NaN", "Infinity"].iter().any(|word| rest.starts_with(word)) => {
            Some("JSON has no NaN or Infinity")
        }
        '`' => Some("remove the Markdown fence"),
        '\u{2018}'..='\u{201f}' => Some("replace the typographic quote with \""),
        '\u{a0}' | '\u{202f}' => Some("replace the non-breaking space with a plain one"),
        '\u{200b}'..='\u{200f}' | '\u{feff}' | '\0' | '\u{1a}' => Some("remove the invisible character"),
        _ => None,
    }
}
