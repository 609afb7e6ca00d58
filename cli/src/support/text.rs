//! Keys, values, counts and durations as users write and read them.

use std::fmt::Display;
use witan_input::text::escape;
use witan_rpc::{Encoding, ValueView};

pub(crate) use witan_node::config::parse_duration as duration;

/// How the command line writes keys and values.
pub(crate) fn encoding(hex: bool) -> Encoding {
    if hex { Encoding::Hex } else { Encoding::Utf8 }
}

/// The bytes that a key or value on the command line stands for: text, or hex with or without `0x`.
///
/// # Errors
/// If `hex` is set and it is none.
pub(crate) fn bytes(text: &str, hex: bool) -> Result<Vec<u8>, String> {
    if !hex {
        return Ok(text.as_bytes().to_vec());
    }
    hex::decode(text).map_err(|error| format!("{text:?} is not valid hex ({error}); omit --hex to pass text"))
}

/// The input of a contract op. It is often binary, so `0x` marks it as hex even among keys and values that are text.
///
/// # Errors
/// If it is marked as hex, and is none.
pub(crate) fn contract_input(text: &str, hex: bool) -> Result<Vec<u8>, String> {
    if hex || !text.starts_with("0x") {
        return bytes(text, hex);
    }
    hex::decode(text).map_err(|error| format!("the input starts with 0x, but is not valid hex ({error})"))
}

/// Like [`show`], but as hex if the text has several lines.
pub(crate) fn show_line(bytes: &[u8], hex: bool) -> String {
    show(bytes, hex || bytes.contains(&b'\n'))
}

/// Bytes for people, on one line.
pub(crate) fn show(bytes: &[u8], hex: bool) -> String {
    escape(&whole(bytes, hex))
}

/// A value for people, on one line.
pub(crate) fn show_value(value: &ValueView, hex: bool) -> String {
    escape(&whole_value(value, hex))
}

/// Bytes as text, with its line breaks, if they are printable, else as hex.
pub(crate) fn whole(bytes: &[u8], hex: bool) -> String {
    let text = std::str::from_utf8(bytes).ok().filter(|_| !hex);
    let printable =
        text.filter(|text| !text.chars().any(|char| char.is_control() && char != '\n' && char != '\t'));
    printable.map_or_else(|| format!("0x{}", hex::encode(bytes)), str::to_owned)
}

/// A value with its line breaks; a list has one item a line.
pub(crate) fn whole_value(value: &ValueView, hex: bool) -> String {
    match value {
        ValueView::Bytes(bytes) => whole(bytes, hex),
        ValueView::List(items) => items.iter().map(|item| whole(item, hex)).collect::<Vec<_>>().join("\n"),
        ValueView::Counter(count) => count.to_string(),
        ValueView::Balance(balance) => balance.to_string(),
    }
}

/// A number with its noun, such as `1 key` or `2 keys`.
pub(crate) fn plural(count: impl Display, noun: &str) -> String {
    let count = count.to_string();
    format!("{count} {noun}{}", if count == "1" { "" } else { "s" })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_one_takes_the_singular() {
        assert_eq!([0, 1, 11].map(|count| plural(count, "key")), ["0 keys", "1 key", "11 keys"]);
    }

    #[test]
    fn bytes_are_text_unless_they_are_said_to_be_hex() {
        assert_eq!(bytes("0a", false), Ok(b"0a".to_vec()));
        assert_eq!(bytes("0a", true), Ok(vec![10]));
        assert_eq!(bytes("0x0a", true), Ok(vec![10]));
        assert!(bytes("0g", true).is_err());
    }

    #[test]
    fn the_input_of_a_contract_is_hex_after_0x() {
        assert_eq!(contract_input("0a", false), Ok(b"0a".to_vec()));
        assert_eq!(contract_input("0x0a", false), Ok(vec![10]));
        assert_eq!(contract_input("0a", true), Ok(vec![10]));
        assert!(contract_input("0x0", false).is_err());
    }

    #[test]
    fn bytes_that_would_upset_a_terminal_are_shown_as_hex() {
        assert_eq!(whole("grün\n".as_bytes(), false), "grün\n");
        assert_eq!(show("grün\n".as_bytes(), false), "grün\\n");
        assert_eq!(show(b"\x1b[2J", false), "0x1b5b324a");
        assert_eq!(show(&[0xff], false), "0xff");
        assert_eq!(show(b"a", true), "0x61");
    }
}
