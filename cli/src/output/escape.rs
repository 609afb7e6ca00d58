//! The escaping that every writer applies, so that no key, value, name or message can command the terminal.

use std::sync::LazyLock;
use witan_input::text::{clip, escape, is_unsafe};

/// The most lines of an error.
const MAX_ERROR_LINES: usize = 100;
/// The most characters in one of them.
const MAX_ERROR_LINE_CHARS: usize = 4_000;

/// Stands for the start of a colour sequence until the text is escaped. It is random, so no user's text contains it.
pub(super) static SHADE_MARK: LazyLock<String> =
    LazyLock::new(|| format!("<{:032x}>", rand::random::<u128>()));

/// Escapes everything but line breaks and tabs.
pub(super) fn text(text: &str) -> String {
    let line = |line: &str| line.split('\t').map(escape).collect::<Vec<_>>().join("\t");
    text.split('\n').map(line).collect::<Vec<_>>().join("\n")
}

/// Turns the marks in escaped text into colour sequences.
pub(super) fn with_shades(text: &str) -> String {
    text.replace(SHADE_MARK.as_str(), "\x1b[")
}

/// Escapes the unsafe characters that JSON allows in strings. The document's value stays the same.
pub(super) fn json(document: &str) -> String {
    let mut escaped = String::with_capacity(document.len());
    for character in document.chars() {
        match character > '~' && is_unsafe(character) {
            true => escaped.push_str(&format!("\\u{:04x}", u32::from(character))),
            false => escaped.push(character),
        }
    }
    escaped
}

/// Clips and indents an error.
pub(super) fn error(message: &str) -> String {
    let mut lines = message.lines().map(|line| clip(line, MAX_ERROR_LINE_CHARS));
    let mut kept: Vec<String> = lines.by_ref().take(MAX_ERROR_LINES).collect();
    kept.extend(lines.next().map(|_| "…".to_owned()));
    super::indented(&kept.join("\n"))
}
