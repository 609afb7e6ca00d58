//! SHA-256 and its 32-byte output, the type of every id, root and digest in Witan.
//!
//! On CPUs with SHA instructions, `sha2` has the least overhead per call. On others, such as Intel servers before 2021,
//! `ring` is twice as fast, and hashing many inputs at once with SIMD (`lanes`) is several times faster still.

mod lanes;

use borsh::{BorshDeserialize, BorshSerialize};
use ring::digest::{Context, SHA256};
use sha2::block_api::compress256;
use sha2::{Digest, Sha256};
use std::fmt;
use std::str::FromStr;

/// A SHA-256 value: 32 bytes, shown as lowercase `0x` hex.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, BorshSerialize, BorshDeserialize)]
pub struct Hash(pub [u8; 32]);

/// Writes two integers, which a hash map's hasher processes much faster than a byte slice.
impl std::hash::Hash for Hash {
    #[inline]
    fn hash<H: std::hash::Hasher>(&self, state: &mut H) {
        self.0.as_chunks().0.iter().for_each(|half| state.write_u128(u128::from_ne_bytes(*half)));
    }
}

impl Hash {
    /// The all-zero hash, which means "none" in formats with a mandatory hash field.
    pub const ZERO: Hash = Hash([0; 32]);

    /// The 32 bytes.
    pub fn as_bytes(&self) -> &[u8; 32] {
        &self.0
    }
}

/// SHA-256 over the concatenation of `parts`. The caller makes the concatenation unambiguous: by a leading tag and
/// parts of fixed length, or by hashing an encoding.
pub fn sha256(parts: &[&[u8]]) -> Hash {
    if has_sha_instructions() { hash_with_sha2(parts) } else { hash_with_ring(parts) }
}

/// Whether [`sha256_each`] and [`sha256_pairs`] are faster on this CPU than hashing each input separately.
pub fn are_hashed_faster_together() -> bool {
    !has_sha_instructions() && lanes::has_simd()
}

fn has_sha_instructions() -> bool {
    #[cfg(target_arch = "x86_64")]
    return std::is_x86_feature_detected!("sha");
    #[cfg(not(target_arch = "x86_64"))]
    true
}

fn hash_with_sha2(parts: &[&[u8]]) -> Hash {
    let mut hasher = Sha256::new();
    for part in parts {
        hasher.update(part);
    }
    Hash(hasher.finalize().into())
}

fn hash_with_ring(parts: &[&[u8]]) -> Hash {
    let mut hasher = Context::new(&SHA256);
    for part in parts {
        hasher.update(part);
    }
    let mut hash = [0; 32];
    hash.copy_from_slice(hasher.finish().as_ref());
    Hash(hash)
}

/// The initial hash value of SHA-256 (FIPS 180-4, section 5.3.3).
const INITIAL_STATE: [u32; 8] =
    [0x6a09_e667, 0xbb67_ae85, 0x3c6e_f372, 0xa54f_f53a, 0x510e_527f, 0x9b05_688c, 0x1f83_d9ab, 0x5be0_cd19];

/// The length in bits of a tag and two hashes.
const PAIR_BITS: u64 = 8 * (1 + 32 + 32);

/// [`sha256`] of a tag and two hashes, as in most Merkle tree nodes. With SHA instructions, it avoids hasher overhead.
#[must_use]
pub fn sha256_pair(tag: u8, left: &Hash, right: &Hash) -> Hash {
    if has_sha_instructions() {
        hash_pair_with_sha2(tag, left, right)
    } else {
        hash_with_ring(&[&[tag], &left.0, &right.0])
    }
}

fn hash_pair_with_sha2(tag: u8, left: &Hash, right: &Hash) -> Hash {
    let [mut first, mut last] = [[0; 64]; 2];
    first[0] = tag;
    first[1..33].copy_from_slice(&left.0);
    first[33..].copy_from_slice(&right.0[..31]);
    last[0] = right.0[31];
    // Padding: a single 1 bit, then the message length in bits.
    last[1] = 0x80;
    last[56..].copy_from_slice(&PAIR_BITS.to_be_bytes());
    let mut state = INITIAL_STATE;
    compress256(&mut state, &[first, last]);
    let mut hash = [0; 32];
    for (to, word) in hash.chunks_exact_mut(4).zip(state) {
        to.copy_from_slice(&word.to_be_bytes());
    }
    Hash(hash)
}

/// The maximum number of inputs that `sha256_each` holds in memory at once.
const MAX_BUFFERED_INPUTS: usize = 64;

/// The [`sha256`] of `text(item)` for each item. Without SHA instructions, SIMD speeds up inputs of similar length.
pub fn sha256_each<'a, I, T: AsRef<[u8]>>(items: &'a [I], mut text: impl FnMut(&'a I) -> T) -> Vec<Hash> {
    if !are_hashed_faster_together() {
        return items.iter().map(|item| sha256(&[text(item).as_ref()])).collect();
    }
    let mut hashes = Vec::with_capacity(items.len());
    for items in items.chunks(MAX_BUFFERED_INPUTS) {
        hashes.extend(lanes::sha256_in_lanes(&items.iter().map(&mut text).collect::<Vec<T>>()));
    }
    hashes
}

/// The [`sha256_pair`] of each entry, with the same speedup as [`sha256_each`].
pub fn sha256_pairs(pairs: &[(u8, Hash, Hash)]) -> Vec<Hash> {
    if are_hashed_faster_together() {
        lanes::sha256_in_lanes(&pairs.iter().map(pair_preimage).collect::<Vec<_>>())
    } else {
        pairs.iter().map(|(tag, left, right)| sha256_pair(*tag, left, right)).collect()
    }
}

fn pair_preimage((tag, left, right): &(u8, Hash, Hash)) -> [u8; 65] {
    let mut text = [*tag; 65];
    text[1..33].copy_from_slice(&left.0);
    text[33..].copy_from_slice(&right.0);
    text
}

/// A string that is not `0x` followed by 64 hex digits.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("expected 0x and 64 hex digits, got {0:?}")]
pub struct ParseHashError(pub String);

impl fmt::Display for Hash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut digits = [0; 64];
        // Cannot fail: the buffer has exactly two digits per byte.
        hex::encode_to_slice(self.0, &mut digits).map_err(|_| fmt::Error)?;
        f.write_str("0x")?;
        f.write_str(std::str::from_utf8(&digits).map_err(|_| fmt::Error)?)
    }
}

impl fmt::Debug for Hash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "0x{}…", hex::encode(self.0.get(..4).unwrap_or_default()))
    }
}

impl FromStr for Hash {
    type Err = ParseHashError;

    fn from_str(text: &str) -> Result<Self, ParseHashError> {
        let bad = || ParseHashError(text.chars().take(80).collect());
        let mut bytes = [0; 32];
        // The decoder strips one `0x` prefix itself.
        let is_valid = text.starts_with("0x") && hex::decode_to_slice(text, &mut bytes).is_ok();
        if !is_valid {
            return Err(bad());
        }
        Ok(Hash(bytes))
    }
}

#[cfg(test)]
mod tests;
