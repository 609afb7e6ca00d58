//! Bounds the memory of parsed JSON. A limit in bytes does not: a tree of tiny objects takes over 100 times its text.

use super::Flaw;
use super::tokens::tokens;

/// The default limit of [`check_tokens`]. The largest genesis fits it.
pub const MAX_TOKENS: usize = 1 << 24;
/// The tokens that a text may have beyond one for each of its bytes.
const SPARE_TOKENS: usize = 1 << 16;
/// The weight of an object. In a tree, it takes as much memory as this many scalars.
const OBJECT_TOKENS: usize = 16;
/// The same for an array.
const ARRAY_TOKENS: usize = 4;
/// The most [inflating bytes](inflating_bytes) in one string. Only hex and other ASCII is ever this long.
const MAX_INFLATING_BYTES: usize = 1 << 20;

/// Verifies that a text, which need not be valid JSON, has at most `limit` tokens, and at most 65,536 more than it has bytes.
/// Each comma and colon counts as one token, an array as 4 and an object as 16. A tree takes about 40 bytes for each.
///
/// It also refuses a string with more than 1 MiB outside printable ASCII. Serde's errors quote a string whole, and escape it
/// to as much as six times its size before any caller can clip it.
///
/// # Errors
/// At such a string, or at the first token too many.
pub fn check_tokens(text: &str, limit: usize) -> Result<(), Flaw> {
    check_strings(text)?;
    let limit = limit.min(text.len().saturating_add(SPARE_TOKENS));
    // Batches of transactions arrive here under load. Their few brackets settle it without a tokenizer.
    let brackets = text.matches('{').count() + text.matches('[').count();
    if brackets.saturating_mul(OBJECT_TOKENS).saturating_add(text.len()) <= limit {
        return Ok(());
    }
    let mut count = 0;
    for (offset, token) in tokens(text) {
        count += match token {
            "{" => OBJECT_TOKENS,
            "[" => ARRAY_TOKENS,
            "," | ":" => 1,
            _ => 0,
        };
        if count > limit {
            let message = format!("too many values: above the limit of {limit} JSON tokens");
            return Err(Flaw { offset, message });
        }
    }
    Ok(())
}

fn check_strings(text: &str) -> Result<(), Flaw> {
    let inflates =
        |part: &str| part.len() > MAX_INFLATING_BYTES && inflating_bytes(part) > MAX_INFLATING_BYTES;
    if inflates(text)
        && let Some((offset, _)) = tokens(text).find(|(_, token)| inflates(token))
    {
        let message = format!("a string has more than {MAX_INFLATING_BYTES} bytes outside printable ASCII");
        return Err(Flaw { offset, message });
    }
    Ok(())
}

/// Counts the bytes whose escapes in Rust may be much longer than their JSON.
fn inflating_bytes(json: &str) -> usize {
    let escapes = json.split('\\').skip(1).filter(|rest| rest.starts_with(['b', 'f'])).count();
    escapes + json.bytes().filter(|byte| *byte > b'~').count()
}
