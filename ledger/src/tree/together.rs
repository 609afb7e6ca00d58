//! Batched hashing of tree nodes, which is several times faster on a CPU without SHA-256 instructions
//! ([`witan_types::sha256_pairs`]).
//!
//! A node's hash depends on its children, but different slots are independent. The tree is therefore walked twice in the
//! same order: the first walk collects the [`Wanted`] hashes, and the second reads them from [`Made`].

use super::hashing::Hashing;
use witan_types::{Hash, sha256_pairs};

/// The approximate number of hashes above a change in its slot, including siblings.
const HASHES_A_CHANGE: usize = 10;

/// The hashes that a walk asks for, in its order.
#[derive(Debug)]
pub(super) struct Wanted {
    pairs: Vec<(u8, Noted, Noted)>,
    /// Their numbers: first those that need no other, then those that need only these, and so on.
    waves: Vec<Vec<usize>>,
}

/// A hash that is known, or that will be.
#[derive(Clone, Copy, Debug)]
pub(super) enum Noted {
    Known(Hash),
    Later { number: usize, wave: usize },
}

impl Noted {
    /// The first wave that can use it.
    fn next_wave(self) -> usize {
        match self {
            Noted::Known(_) => 0,
            Noted::Later { wave, .. } => wave + 1,
        }
    }

    fn among(self, made: &[Hash]) -> Hash {
        match self {
            Noted::Known(hash) => hash,
            Noted::Later { number, .. } => made.get(number).copied().unwrap_or_default(),
        }
    }
}

impl Hashing for Wanted {
    type Hash = Noted;

    fn known(hash: Hash) -> Noted {
        Noted::Known(hash)
    }

    fn pair(&mut self, tag: u8, left: Noted, right: Noted) -> Noted {
        let (number, wave) = (self.pairs.len(), left.next_wave().max(right.next_wave()));
        self.pairs.push((tag, left, right));
        if wave == self.waves.len() {
            self.waves.push(Vec::new());
        }
        if let Some(numbers) = self.waves.get_mut(wave) {
            numbers.push(number);
        }
        Noted::Later { number, wave }
    }

    fn ready(_: Noted) -> Option<Hash> {
        None
    }
}

impl Wanted {
    pub(super) fn with_room_for(changes: usize) -> Wanted {
        Wanted { pairs: Vec::with_capacity(changes.saturating_mul(HASHES_A_CHANGE)), waves: Vec::new() }
    }

    /// Computes them.
    pub(super) fn make(self) -> Made {
        let mut made = vec![Hash::ZERO; self.pairs.len()];
        for wave in self.waves {
            let wanted = wave.iter().filter_map(|number| self.pairs.get(*number));
            let pairs: Vec<(u8, Hash, Hash)> =
                wanted.map(|(tag, left, right)| (*tag, left.among(&made), right.among(&made))).collect();
            for (number, hash) in wave.into_iter().zip(sha256_pairs(&pairs)) {
                if let Some(place) = made.get_mut(number) {
                    *place = hash;
                }
            }
        }
        Made(made.into_iter())
    }
}

/// The hashes for a second walk, in its order.
#[derive(Debug)]
pub(super) struct Made(std::vec::IntoIter<Hash>);

impl Hashing for Made {
    type Hash = Hash;

    fn known(hash: Hash) -> Hash {
        hash
    }

    /// # Panics
    /// If it is not the same walk.
    fn pair(&mut self, _: u8, _: Hash, _: Hash) -> Hash {
        self.0.next().expect("the second traversal must follow the same path as the first")
    }

    fn ready(hash: Hash) -> Option<Hash> {
        Some(hash)
    }
}
