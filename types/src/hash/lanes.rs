//! SHA-256 of several inputs at once, one per SIMD lane. Notation and section numbers follow FIPS 180-4.

use super::{Hash, INITIAL_STATE, hash_with_ring};
use pulp::bytemuck::cast_slice;
use pulp::{Arch, Simd, WithSimd};
use std::slice::from_ref;

/// The number of 32-bit lanes in the widest SIMD vectors.
const MAX_LANES: usize = 16;
/// The size of a SHA-256 block, in bytes.
const BLOCK: usize = 64;
/// The number of 32-bit words in a block.
const WORDS: usize = 16;

/// The SHA-256 round constants (FIPS 180-4, section 4.2.2).
const ROUNDS: [[u32; WORDS]; 4] = [
    [
        0x428a_2f98,
        0x7137_4491,
        0xb5c0_fbcf,
        0xe9b5_dba5,
        0x3956_c25b,
        0x59f1_11f1,
        0x923f_82a4,
        0xab1c_5ed5,
        0xd807_aa98,
        0x1283_5b01,
        0x2431_85be,
        0x550c_7dc3,
        0x72be_5d74,
        0x80de_b1fe,
        0x9bdc_06a7,
        0xc19b_f174,
    ],
    [
        0xe49b_69c1,
        0xefbe_4786,
        0x0fc1_9dc6,
        0x240c_a1cc,
        0x2de9_2c6f,
        0x4a74_84aa,
        0x5cb0_a9dc,
        0x76f9_88da,
        0x983e_5152,
        0xa831_c66d,
        0xb003_27c8,
        0xbf59_7fc7,
        0xc6e0_0bf3,
        0xd5a7_9147,
        0x06ca_6351,
        0x1429_2967,
    ],
    [
        0x27b7_0a85,
        0x2e1b_2138,
        0x4d2c_6dfc,
        0x5338_0d13,
        0x650a_7354,
        0x766a_0abb,
        0x81c2_c92e,
        0x9272_2c85,
        0xa2bf_e8a1,
        0xa81a_664b,
        0xc24b_8b70,
        0xc76c_51a3,
        0xd192_e819,
        0xd699_0624,
        0xf40e_3585,
        0x106a_a070,
    ],
    [
        0x19a4_c116,
        0x1e37_6c08,
        0x2748_774c,
        0x34b0_bcb5,
        0x391c_0cb3,
        0x4ed8_aa4a,
        0x5b9c_ca4f,
        0x682e_6ff3,
        0x748f_82ee,
        0x78a5_636f,
        0x84c8_7814,
        0x8cc7_0208,
        0x90be_fffa,
        0xa450_6ceb,
        0xbef9_a3f7,
        0xc671_78f2,
    ],
];

/// Hashing this many inputs sequentially takes about as long as one SIMD pass over all lanes.
const BREAK_EVEN_INPUTS: usize = 2;

/// Whether the CPU has a SIMD instruction set that `pulp` supports.
pub(super) fn has_simd() -> bool {
    !matches!(Arch::new(), Arch::Scalar)
}

/// Returns the SHA-256 of each input.
pub(super) fn sha256_in_lanes<T: AsRef<[u8]>>(texts: &[T]) -> Vec<Hash> {
    let mut hashes = vec![Hash::ZERO; texts.len()];
    Arch::new().dispatch(InLanes { texts, hashes: &mut hashes });
    hashes
}

struct InLanes<'a, T> {
    texts: &'a [T],
    hashes: &'a mut [Hash],
}

// Only the function that `pulp` dispatches to is compiled with the CPU's SIMD features, so all vector code must be
// inlined into it. For that reason, the vector code uses no closures.
impl<T: AsRef<[u8]>> WithSimd for InLanes<'_, T> {
    type Output = ();

    #[inline(always)]
    fn with_simd<S: Simd>(self, simd: S) {
        let lanes = S::U32_LANES.min(MAX_LANES);
        for (texts, hashes) in self.texts.chunks(lanes).zip(self.hashes.chunks_mut(lanes)) {
            let lengths = texts.iter().map(|text| blocks_of(text.as_ref()));
            let (all, blocks) = lengths.fold((0, 0), |(all, most), blocks| (all + blocks, blocks.max(most)));
            // With few inputs, or one much longer than the rest, most lanes would be idle: hash sequentially.
            if all <= BREAK_EVEN_INPUTS * blocks {
                for (text, hash) in texts.iter().zip(hashes) {
                    *hash = hash_with_ring(&[text.as_ref()]);
                }
                continue;
            }
            let mut state = [simd.splat_u32s(0); 8];
            for (variable, word) in state.iter_mut().zip(INITIAL_STATE) {
                *variable = simd.splat_u32s(word);
            }
            for number in 0..blocks {
                compress(simd, &mut state, &transposed(texts, number));
                for (lane, (text, hash)) in texts.iter().zip(hashes.iter_mut()).enumerate() {
                    if number + 1 == blocks_of(text.as_ref()) {
                        *hash = lane_hash::<S>(lane, &state);
                    }
                }
            }
        }
    }
}

/// The number of blocks in `text` after padding, which adds a 1 bit and an eight-byte length.
fn blocks_of(text: &[u8]) -> usize {
    (text.len() + 8) / BLOCK + 1
}

/// Pads `text` (FIPS 180-4, section 5.1.1) and returns the 64-byte block at index `number`. The result is meaningless
/// if `number` is past the last block.
fn block(text: &[u8], number: usize) -> [u8; BLOCK] {
    let (from, mut block) = (number * BLOCK, [0; BLOCK]);
    let rest = text.get(from..).unwrap_or_default();
    if let Some(whole) = rest.first_chunk() {
        return *whole;
    }
    for (to, byte) in block.iter_mut().zip(rest) {
        *to = *byte;
    }
    if let Some(end) = text.len().checked_sub(from).and_then(|end| block.get_mut(end)) {
        *end = 0x80;
    }
    if number + 1 == blocks_of(text)
        && let Some(length) = block.last_chunk_mut()
    {
        *length = (text.len() as u64 * 8).to_be_bytes();
    }
    block
}

/// Block `number` of every input, indexed as `[word][lane]`.
#[inline(always)]
fn transposed<T: AsRef<[u8]>>(texts: &[T], number: usize) -> [[u32; MAX_LANES]; WORDS] {
    let mut words = [[0; MAX_LANES]; WORDS];
    for (lane, text) in texts.iter().enumerate() {
        let block = block(text.as_ref(), number);
        for (lanes, bytes) in words.iter_mut().zip(block.as_chunks().0) {
            if let Some(word) = lanes.get_mut(lane) {
                *word = u32::from_be_bytes(*bytes);
            }
        }
    }
    words
}

/// Extracts the hash from one lane of the state, after that lane's last block.
#[inline(always)]
fn lane_hash<S: Simd>(lane: usize, state: &[S::u32s; 8]) -> Hash {
    let mut hash = [0; 32];
    for (to, variable) in hash.as_chunks_mut().0.iter_mut().zip(state) {
        let lanes: &[u32] = cast_slice(from_ref(variable));
        *to = lanes.get(lane).copied().unwrap_or(0).to_be_bytes();
    }
    Hash(hash)
}

/// Unrolls `$action` over the 16 word indices. A loop would spill the words from registers, and take twice as long.
macro_rules! for_each_word {
    ($index:ident, $action:expr) => {
        for_each_word!($index, $action, 0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15)
    };
    ($index:ident, $action:expr, $($number:literal)*) => {
        $({
            const $index: usize = $number;
            $action;
        })*
    };
}

/// Runs the SHA-256 compression function (FIPS 180-4, section 6.2.2) in every SIMD lane.
#[inline(always)]
fn compress<S: Simd>(simd: S, state: &mut [S::u32s; 8], block: &[[u32; MAX_LANES]; WORDS]) {
    let mut words = [simd.splat_u32s(0); WORDS];
    for (word, lanes) in words.iter_mut().zip(block) {
        if let Some(lanes) = S::as_simd_u32s(lanes).0.first() {
            *word = *lanes;
        }
    }
    let mut variables = *state;
    for (number, constants) in ROUNDS.iter().enumerate() {
        if number > 0 {
            for_each_word!(
                AT,
                words[AT] = next_word(
                    simd,
                    words[AT],
                    words[(AT + 1) % 16],
                    words[(AT + 9) % 16],
                    words[(AT + 14) % 16]
                )
            );
        }
        for_each_word!(AT, variables = round(simd, variables, words[AT], constants[AT]));
    }
    for (old, new) in state.iter_mut().zip(variables) {
        *old = simd.add_u32s(*old, new);
    }
}

/// The next word of the message schedule, from the words 16, 15, 7 and 2 positions earlier.
#[inline(always)]
fn next_word<S: Simd>(simd: S, w16: S::u32s, w15: S::u32s, w7: S::u32s, w2: S::u32s) -> S::u32s {
    let sigma0 = simd.xor_u32s(rotated_twice(simd, w15, 7, 18), shifted(simd, w15, 3));
    let sigma1 = simd.xor_u32s(rotated_twice(simd, w2, 17, 19), shifted(simd, w2, 10));
    simd.add_u32s(simd.add_u32s(w16, sigma0), simd.add_u32s(w7, sigma1))
}

#[inline(always)]
fn round<S: Simd>(simd: S, variables: [S::u32s; 8], word: S::u32s, constant: u32) -> [S::u32s; 8] {
    let [a, b, c, d, e, f, g, h] = variables;
    let sigma1 = simd.xor_u32s(rotated_twice(simd, e, 6, 11), rotated(simd, e, 25));
    let choice = simd.xor_u32s(g, simd.and_u32s(e, simd.xor_u32s(f, g)));
    let added = simd.add_u32s(word, simd.splat_u32s(constant));
    let t1 = simd.add_u32s(simd.add_u32s(h, sigma1), simd.add_u32s(choice, added));
    let sigma0 = simd.xor_u32s(rotated_twice(simd, a, 2, 13), rotated(simd, a, 22));
    let majority = simd.or_u32s(simd.and_u32s(a, b), simd.and_u32s(c, simd.or_u32s(a, b)));
    let t2 = simd.add_u32s(sigma0, majority);
    [simd.add_u32s(t1, t2), a, b, c, simd.add_u32s(d, t1), e, f, g]
}

#[inline(always)]
fn shifted<S: Simd>(simd: S, word: S::u32s, right: u32) -> S::u32s {
    simd.wrapping_dyn_shr_u32s(word, simd.splat_u32s(right))
}

#[inline(always)]
fn rotated<S: Simd>(simd: S, word: S::u32s, right: u32) -> S::u32s {
    let over = simd.wrapping_dyn_shl_u32s(word, simd.splat_u32s(32 - right));
    simd.or_u32s(shifted(simd, word, right), over)
}

#[inline(always)]
fn rotated_twice<S: Simd>(simd: S, word: S::u32s, one: u32, other: u32) -> S::u32s {
    simd.xor_u32s(rotated(simd, word, one), rotated(simd, word, other))
}
