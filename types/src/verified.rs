//! A cache of validators' signatures that were found valid.
//!
//! Certificates repeat the signatures of votes, and many messages repeat a certificate. Each signer has its own
//! capacity, so a Byzantine validator that floods the cache evicts only its own entries.

use crate::crypto::{PublicKey, Scheme, Signature, Signed};
use crate::hash::{Hash, sha256};
use crate::lookup::Lookup;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Each signer's entries are kept in two maps ("generations") of this capacity. When the newer map fills, the older map
/// is discarded.
const GENERATION: usize = 56;
/// The maximum number of signers in the cache, which is twice `MAX_VALIDATORS`. If a new signer would exceed this
/// limit, the whole cache is cleared first.
const MAX_SIGNERS: usize = 256;

/// A cache of valid signatures, shared by its clones. All caches compare equal, because they never affect a result.
#[derive(Clone, Debug, Default)]
pub struct VerifiedSignatures(Arc<Mutex<State>>);

/// Counts the lookups and misses of a [`VerifiedSignatures`] cache.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct SignatureCounts {
    /// The number of signatures looked up.
    pub presented: u64,
    /// The number of signatures that missed the cache, and so had to be verified.
    pub verified: u64,
}

#[derive(Debug, Default)]
struct State {
    signers: Lookup<PublicKey, [Generation; 2]>,
    counts: SignatureCounts,
}

/// Maps a signature to its scheme and the hash of the signed bytes.
type Generation = Lookup<Signature, (Scheme, Hash)>;

impl PartialEq for VerifiedSignatures {
    fn eq(&self, _: &VerifiedSignatures) -> bool {
        true
    }
}

impl Eq for VerifiedSignatures {}

impl VerifiedSignatures {
    /// Returns the number of cache lookups and misses so far.
    pub fn counts(&self) -> SignatureCounts {
        self.lock().counts
    }

    /// Returns the items that are not cached, each with its position.
    pub(crate) fn unknown(&self, scheme: Scheme, items: Vec<Signed>) -> Vec<(usize, Signed)> {
        let (digests, mut state) = (digests(&items), self.lock());
        let is_cached = |item: &Signed, digest: &Hash| {
            let mut generations = state.signers.get(&item.key).into_iter().flatten();
            generations.any(|generation| generation.get(&item.signature) == Some(&(scheme, *digest)))
        };
        let items = items.into_iter().zip(&digests).enumerate();
        let unknown: Vec<(usize, Signed)> = items
            .filter(|(_, (item, digest))| !is_cached(item, digest))
            .map(|(at, (item, _))| (at, item))
            .collect();
        state.counts.presented += digests.len() as u64;
        state.counts.verified += unknown.len() as u64;
        unknown
    }

    /// Caches signatures that the caller has verified.
    pub(crate) fn learn(&self, scheme: Scheme, items: &[Signed]) {
        let (digests, mut state) = (digests(items), self.lock());
        for (item, digest) in items.iter().zip(digests) {
            if !state.signers.contains(&item.key) {
                if state.signers.len() >= MAX_SIGNERS {
                    state.signers.clear();
                }
                state.signers.insert(item.key, Default::default());
            }
            let Some([newer, older]) = state.signers.get_mut(&item.key) else { continue };
            if newer.len() >= GENERATION {
                std::mem::swap(newer, older);
                newer.clear();
            }
            newer.insert(item.signature, (scheme, digest));
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Hashes each item's message. Consecutive equal messages, as in most certificates, are hashed only once.
fn digests(items: &[Signed]) -> Vec<Hash> {
    let runs = items.chunk_by(|one, next| one.message == next.message);
    runs.flat_map(|run| run.first().map(|first| vec![sha256(&[&first.message]); run.len()]))
        .flatten()
        .collect()
}

#[cfg(test)]
mod tests;
