//! The cache of verified client signatures.

use std::sync::{Mutex, PoisonError};
use witan_replica::SignatureCache;
use witan_types::{IdentifiedTransaction, Lookup, Signature, TxId};

/// The capacity of each of the cache's two generations. Together they should cover the transactions that wait in a
/// mempool; an evicted signature is verified again.
const GENERATION: usize = 28_000;

/// A two-generation cache of valid signatures. When the newer generation fills, the older one is discarded.
#[derive(Debug, Default)]
pub(crate) struct Signatures {
    generations: Mutex<(Generation, Generation)>,
}

/// A transaction id commits to the content and the signer, so id and signature together identify a verification.
type Generation = Lookup<TxId, Signature>;

impl SignatureCache for Signatures {
    fn unknown(&self, transactions: &[&IdentifiedTransaction]) -> Vec<usize> {
        let generations = self.generations.lock().unwrap_or_else(PoisonError::into_inner);
        let is_in = |generation: &Generation, known: &IdentifiedTransaction| {
            generation.get(&known.id()).is_some_and(|signature| *signature == known.signature)
        };
        let is_unknown =
            |known: &IdentifiedTransaction| !is_in(&generations.0, known) && !is_in(&generations.1, known);
        (0..).zip(transactions).filter(|(_, known)| is_unknown(known)).map(|(place, _)| place).collect()
    }

    fn learn(&self, transactions: &[&IdentifiedTransaction]) {
        let mut generations = self.generations.lock().unwrap_or_else(PoisonError::into_inner);
        let (newest, older) = &mut *generations;
        for known in transactions {
            if newest.len() >= GENERATION {
                std::mem::swap(newest, older);
                newest.clear();
            }
            newest.insert(known.id(), known.signature);
        }
    }
}

#[cfg(test)]
mod tests;
