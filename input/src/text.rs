//! Untrusted text, made safe to print.

use std::collections::VecDeque;
use std::fmt::{self, Display};

/// The most characters that an [`excerpt`] keeps.
pub const MAX_EXCERPT_CHARS: usize = 600;

/// Whether a character can end a line, command a terminal, or reorder the text around it (Unicode's UAX #9).
pub fn is_unsafe(character: char) -> bool {
    character.is_control() || matches!(character, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Returns the text on one line, with each unsafe character escaped as in Rust. Escaping it again changes nothing.
pub fn escape(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        match is_unsafe(character) {
            true => escaped.extend(character.escape_default()),
            false => escaped.push(character),
        }
    }
    escaped
}

/// Returns a message that may quote untrusted text, [clipped](clip) to [`MAX_EXCERPT_CHARS`].
pub fn excerpt(message: impl Display) -> String {
    let mut ends = Ends::default();
    // Only the message can fail, and its text so far is still worth showing.
    fmt::write(&mut ends, format_args!("{message}")).unwrap_or_default();
    clip(&ends.head.into_iter().chain(ends.tail).collect::<String>(), MAX_EXCERPT_CHARS)
}

/// The first and last characters of a text, so that a long message is never copied whole.
#[derive(Default)]
struct Ends {
    head: Vec<char>,
    tail: VecDeque<char>,
}

impl fmt::Write for Ends {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        let mut characters = text.chars();
        let room = MAX_EXCERPT_CHARS - self.head.len();
        self.head.extend(characters.by_ref().take(room));
        for character in characters {
            if self.tail.len() == MAX_EXCERPT_CHARS {
                self.tail.pop_front();
            }
            self.tail.push_back(character);
        }
        Ok(())
    }
}

/// Like [`escape`], but keeps at most `max_chars` characters. It drops the middle, because a message that quotes a value
/// has its cause at one end or the other.
pub fn clip(text: &str, max_chars: usize) -> String {
    let length = text.chars().count();
    if length <= max_chars {
        return escape(text);
    }
    let (head, tail) = (text.chars().take(max_chars / 2), text.chars().skip(length - max_chars / 2));
    escape(&head.chain(['…']).chain(tail).collect::<String>())
}
