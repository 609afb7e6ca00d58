//! Splits a JSON array, or a sequence of JSON values, into its elements in bounded memory.

use crate::commands::import::lines::BYTE_ORDER_MARK;
use crate::commands::import::records::MAX_RECORD_BYTES;
use std::io::{self, BufRead};
use witan_input::json::MAX_DEPTH;

/// The text of one element.
pub(super) struct Element {
    /// Its first line.
    pub(super) line: u64,
    /// `None` if it is above [`MAX_RECORD_BYTES`].
    pub(super) text: Option<Vec<u8>>,
}

/// The position between elements.
#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    /// Outside any array.
    TopLevel,
    AfterBracket,
    AfterComma,
    AfterElement,
}

pub(super) struct Elements<R> {
    input: R,
    state: State,
    line: u64,
    previous: u8,
}

impl<R: BufRead> Elements<R> {
    pub(super) fn new(input: R) -> Elements<R> {
        Elements { input, state: State::TopLevel, line: 1, previous: 0 }
    }

    /// Returns the next element, or `None` at the end.
    ///
    /// # Errors
    /// If the text between the elements is not JSON, or the file ends early.
    pub(super) fn next(&mut self) -> io::Result<Option<Element>> {
        loop {
            let Some(byte) = self.peek()? else {
                return if self.state == State::TopLevel { Ok(None) } else { Err(self.truncated()) };
            };
            self.state = match (self.state, byte) {
                (state, _) if byte.is_ascii_whitespace() => state,
                (State::TopLevel, _) if BYTE_ORDER_MARK.contains(&byte) => State::TopLevel,
                (State::TopLevel, b'[') => State::AfterBracket,
                (State::TopLevel, b'{') => return self.element().map(Some),
                (State::TopLevel, _) => return Err(self.invalid("expected `[` or `{`")),
                (State::AfterBracket | State::AfterElement, b']') => State::TopLevel,
                (State::AfterElement, b',') => State::AfterComma,
                (State::AfterElement, _) => return Err(self.invalid("expected `,` or `]`")),
                (State::AfterComma, b']') => return Err(self.invalid("trailing comma")),
                (State::AfterBracket | State::AfterComma, _) => {
                    self.state = State::AfterElement;
                    return self.element().map(Some);
                }
            };
            self.advance(byte);
        }
    }

    /// Reads up to the end of a value, by its brackets and quotes alone. The caller validates the rest.
    fn element(&mut self) -> io::Result<Element> {
        let (line, mut text) = (self.line, Vec::new());
        let (mut depth, mut in_string, mut is_escaped) = (0_usize, false, false);
        loop {
            if in_string && !is_escaped {
                self.copy_plain_text(&mut text)?;
            }
            let byte = self.peek()?.ok_or_else(|| self.truncated())?;
            let is_outside = depth == 0 && !in_string;
            if is_outside && matches!(byte, b',' | b']') {
                break;
            }
            match byte {
                _ if is_escaped => is_escaped = false,
                b'\\' => is_escaped = in_string,
                b'"' => in_string = !in_string,
                b'\n' if in_string => return Err(self.invalid("a string is not closed")),
                _ if in_string => {}
                b'{' | b'[' if depth == MAX_DEPTH => {
                    return Err(self.invalid(&format!("nested deeper than the limit of {MAX_DEPTH} levels")));
                }
                b'{' | b'[' => depth += 1,
                b'}' | b']' => depth = depth.saturating_sub(1),
                _ => {}
            }
            if text.len() <= MAX_RECORD_BYTES {
                text.push(byte);
            }
            self.advance(byte);
            if depth == 0 && !in_string && matches!(byte, b'}' | b']') {
                break;
            }
        }
        Ok(Element { line, text: (text.len() <= MAX_RECORD_BYTES).then_some(text) })
    }

    /// Copies the buffered part of a string up to its next special byte. Strings are most of a typical file.
    fn copy_plain_text(&mut self, text: &mut Vec<u8>) -> io::Result<()> {
        let buffer = self.input.fill_buf()?;
        let plain =
            buffer.split(|byte| matches!(byte, b'"' | b'\\' | b'\r' | b'\n')).next().unwrap_or_default();
        if text.len() <= MAX_RECORD_BYTES {
            text.extend_from_slice(plain);
        }
        let length = plain.len();
        self.input.consume(length);
        Ok(())
    }

    fn peek(&mut self) -> io::Result<Option<u8>> {
        Ok(self.input.fill_buf()?.first().copied())
    }

    fn advance(&mut self, byte: u8) {
        self.line += u64::from(byte == b'\r' || (byte == b'\n' && self.previous != b'\r'));
        self.previous = byte;
        self.input.consume(1);
    }

    fn truncated(&self) -> io::Error {
        self.invalid("the file ends inside an array or object, so it may be truncated")
    }

    fn invalid(&self, cause: &str) -> io::Error {
        invalid_json(self.line, cause)
    }
}

/// Creates the error for a syntax error, after which the bounds of the following elements are unknown.
pub(super) fn invalid_json(line: u64, cause: &str) -> io::Error {
    io::Error::other(format!(
        "line {line}: invalid JSON: {cause}; correct it, or pass --format jsonl if each line is one record"
    ))
}
