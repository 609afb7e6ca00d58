//! Tokenizer for JSON that `serde_json` has already validated. It keeps the offsets and the spelling that a parser discards.

use std::borrow::Cow;

/// Returns each string, number, literal and punctuation mark with its byte offset.
pub(super) fn tokens(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let mut rest = text;
    std::iter::from_fn(move || {
        rest = rest.trim_ascii_start();
        let length = match rest.as_bytes().first()? {
            b'"' => string_length(rest),
            byte if is_punctuation(*byte) => 1,
            _ => {
                rest.bytes().take_while(|byte| !is_punctuation(*byte) && !byte.is_ascii_whitespace()).count()
            }
        };
        let offset = text.len() - rest.len();
        let (token, after) = rest.split_at_checked(length)?;
        rest = after;
        Some((offset, token))
    })
}

/// Decodes a string token, so that `"a"` and `"\u0061"` are the same name.
pub(super) fn field_name(token: &str) -> Cow<'_, str> {
    let inner = token.get(1..token.len().saturating_sub(1)).unwrap_or_default();
    match inner.contains('\\') {
        true => serde_json::from_str(token).map_or(Cow::Borrowed(inner), Cow::Owned),
        false => Cow::Borrowed(inner),
    }
}

fn is_punctuation(byte: u8) -> bool {
    matches!(byte, b'{' | b'}' | b'[' | b']' | b':' | b',')
}

fn string_length(text: &str) -> usize {
    let mut escaped = false;
    let end = text.bytes().skip(1).position(|byte| {
        let closes = byte == b'"' && !escaped;
        escaped = byte == b'\\' && !escaped;
        closes
    });
    end.map_or(text.len(), |index| index + 2)
}
