//! Bounds the memory of parsed JSON. A limit in bytes does not: a tree of tiny objects takes over 100 times its text.

use super::Flaw;
use super::tokens::tokens;

/// The default limit of [`check_tokens`]. The largest genesis fits it.
pub const MAX_TOKENS: usize = 1 << 24;
/// The tokens that a text may have beyond one for each of its bytes.
const SPARE_TOKENS: usize = 1 << 16;
/// What an object counts for. In a tree, it takes as much memory as this many scalars.
const OBJECT_TOKENS: usize = 16;
/// The same for an array.
const ARRAY_TOKENS: usize = 4;

/// Verifies that a text, which need not be valid JSON, has at most `limit` tokens, and at most 65,536 more than it has bytes.
/// Each comma and colon counts as one token, an array as 4 and an object as 16. A tree takes about 40 bytes for each.
///
/// # Errors
/// At the first token too many.
pub fn check_tokens(text: &str, limit: usize) -> Result<(), Flaw> {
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
