//! Client signatures: verified once, many at a time, and remembered.

use std::sync::{Mutex, PoisonError};
use witan_replica::SignatureCache;
use witan_types::{IdentifiedTransaction, Lookup, Signature, TxId};

/// Signatures remembered, in each of two generations, which together outnumber what waits in a mempool.
const GENERATION: usize = 28_000;

/// Remembers the newest valid signatures: when a generation is full, the one before it is forgotten.
#[derive(Debug, Default)]
pub(crate) struct Signatures {
    generations: Mutex<(Generation, Generation)>,
}

/// An id says what was signed, by whom; together with the signature it is the whole claim.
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
