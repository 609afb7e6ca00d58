//! Keys, values, counts and durations as users write and read them.

use std::fmt::Display;
use std::time::Duration;
use witan_input::text::escape;
use witan_rpc::{Encoding, ValueView};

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

/// A duration such as `500ms`, `60s`, `1d` or `1h30m`. It is a whole number of milliseconds that fits a `u64`.
///
/// # Errors
/// If it is not.
pub(crate) fn duration(text: &str) -> Result<Duration, String> {
    let invalid = || format!("{text:?}: expected a number with ms, s, m, h or d, such as 60s or 1h30m");
    let too_long = || format!("the duration {text:?} is too long");
    let starts_term = |before: u8, next: u8| next.is_ascii_digit() && !matches!(before, b'0'..=b'9' | b'.');
    let mut total = Duration::ZERO;
    // The terms are added here, because humantime's own sum can panic at the end of its range.
    for term in text.trim().as_bytes().chunk_by(|before, next| !starts_term(*before, *next)) {
        let term = String::from_utf8_lossy(term);
        // humantime has further units, among them `M` for a month, which would pass for a minute.
        if !["", "ms", "s", "m", "h", "d"].contains(&term.trim_matches(|it: char| !it.is_alphabetic())) {
            return Err(invalid());
        }
        let part = match humantime::parse_duration(&term) {
            Ok(part) => part,
            // humantime counts milliseconds in nanoseconds, which overflow sooner.
            Err(humantime::DurationError::NumberOverflow) => {
                let millis = term.strip_suffix("ms").and_then(|number| number.parse().ok());
                let is_fraction = term.contains('.');
                Duration::from_millis(millis.ok_or_else(|| if is_fraction { invalid() } else { too_long() })?)
            }
            Err(_) => return Err(invalid()),
        };
        total = total.saturating_add(part);
    }
    if text.trim().is_empty() {
        Err(invalid())
    } else if total > Duration::from_millis(u64::MAX) {
        Err(too_long())
    } else if !total.subsec_nanos().is_multiple_of(1_000_000) {
        Err(format!("the duration {text:?} is not a whole number of milliseconds"))
    } else {
        Ok(total)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_have_a_number_and_a_unit() {
        for (text, millis) in [
            ("0", 0),
            ("0s", 0),
            ("500ms", 500),
            ("60s", 60_000),
            ("1.5s", 1_500),
            ("2m", 120_000),
            ("1h", 3_600_000),
            ("1h30m", 5_400_000),
            ("1h 30m", 5_400_000),
            ("1d", 86_400_000),
            ("18446744073709551615ms", u64::MAX),
            ("18446744073709551s", u64::MAX / 1_000 * 1_000),
        ] {
            assert_eq!(duration(text), Ok(Duration::from_millis(millis)), "{text}");
        }
        for bad in ["", " ", "s", "60", "-1s", "1 0s", "soon", "1M"] {
            assert!(duration(bad).unwrap_err().contains("expected a number with"), "{bad}");
        }
        assert!(duration("0.5ms").unwrap_err().contains("whole number of milliseconds"));
    }

    #[test]
    fn a_duration_beyond_the_range_is_an_error() {
        for text in [
            "99999999999999999999s",
            "18446744073709552s",
            "18446744073709551615h",
            "18446744073709551615s1000ms",
        ] {
            assert!(duration(text).unwrap_err().contains("too long"), "{text}");
        }
    }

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
