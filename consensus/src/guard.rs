//! A remote signer's guard: it decides what a validator key may sign, whichever node asks.
//!
//! The guard signs only statements that it can parse. For each key and group, it keeps enough history to refuse any
//! statement that could [conflict](crate::equivocation::conflict) with an earlier one. Its rules are a subset of the
//! engines' own, so it never refuses a node, provided that the node is the key's only user and requests signatures in
//! the order of [`Engine::unsigned`](crate::engine::Engine::unsigned).
//!
//! The host must store [`Guard::take_changes`] durably before it releases a signature.

mod claim;
mod faults;
mod hotstuff;
mod pbft;
mod seals;
#[cfg(test)]
mod tests;

pub use faults::PlantedFault;
pub use seals::SEAL_WINDOW;

use crate::engine::Unsigned;
use crate::planted::Planted;
use borsh::{BorshDeserialize, BorshSerialize};
use claim::{Claim, Parsed};
use std::collections::{BTreeMap, BTreeSet};
use witan_types::{ChainId, CodecError, Epoch, GroupId, PublicKey, Wire, sha256};

/// The most requests that a node sends to its signer at once.
pub const MAX_REQUESTS: usize = 256;

/// A node's request for one signature.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Request {
    /// The validator key.
    pub key: PublicKey,
    /// The statement to sign.
    pub statement: Unsigned,
}

/// The reason why a signer does not sign. It is part of the signer's wire format, so variants are append-only.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize, thiserror::Error)]
pub enum Refusal {
    /// The signer does not hold the key.
    #[error("the signer does not hold that key")]
    UnknownKey,
    /// The statement names another chain.
    #[error("it is for another chain")]
    OtherChain,
    /// The bytes do not parse as any kind of statement that a validator signs.
    #[error("it is not a validator's statement")]
    Unknown,
    /// The key has signed in a later epoch of the group.
    #[error("the key has signed in epoch {0}, which is later")]
    OldEpoch(Epoch),
    /// The statement is too old: it could conflict with signing history that the guard has since dropped.
    #[error("the key has signed later statements")]
    Outdated,
    /// The statement contradicts an earlier one.
    #[error("it conflicts with a statement that the key has signed")]
    Conflict,
}

/// The signing history of one key in its latest epoch of one group.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
struct Memory {
    epoch: Epoch,
    seals: seals::Signed,
    hotstuff: hotstuff::Signed,
    pbft: pbft::Signed,
}

impl Wire for Memory {
    const MAX_BYTES: usize = 16 * 1024;
}

/// `Ok(changed)` if a statement is allowed, where `changed` tells whether the signing history was updated.
type Verdict = Result<bool, Refusal>;

impl Memory {
    fn new(epoch: Epoch) -> Memory {
        let (seals, hotstuff, pbft) = Default::default();
        Memory { epoch, seals, hotstuff, pbft }
    }

    fn admit(&mut self, claim: Claim, statement: &Unsigned, planted: Planted<PlantedFault>) -> Verdict {
        let digest = sha256(&[&statement.bytes]);
        match claim {
            Claim::Batch => Ok(false),
            Claim::Seal(height) => self.seals.admit(height, digest, planted),
            Claim::HotStuff(claim) => self.hotstuff.admit(claim, digest, planted),
            Claim::Pbft(claim) => self.pbft.admit(claim, digest, planted),
        }
    }
}

/// The double-sign protection of one signer on one chain.
#[derive(Clone, Debug)]
pub struct Guard {
    chain: ChainId,
    memories: BTreeMap<(PublicKey, GroupId), Memory>,
    changed: BTreeSet<(PublicKey, GroupId)>,
    planted: Planted<PlantedFault>,
}

impl Guard {
    /// Restores a guard from storage. For each key and group, `stored` holds the signing history that
    /// [`Guard::take_changes`] returned most recently.
    ///
    /// # Errors
    /// If a stored state does not decode.
    pub fn open(
        chain: ChainId,
        stored: impl IntoIterator<Item = ((PublicKey, GroupId), Vec<u8>)>,
    ) -> Result<Guard, CodecError> {
        let memories = stored.into_iter().map(|(scope, bytes)| Ok((scope, Memory::decode(&bytes)?)));
        let memories = memories.collect::<Result<_, CodecError>>()?;
        Ok(Guard { chain, memories, changed: BTreeSet::new(), planted: Planted::none() })
    }

    /// Disables one rule, for mutation tests.
    #[cfg(any(test, feature = "planted-faults"))]
    #[must_use]
    pub fn with_fault(self, fault: PlantedFault) -> Guard {
        Guard { planted: Planted::one(fault), ..self }
    }

    /// Checks that the requested statement is safe to sign, and adds it to the signing history. The caller must have
    /// checked that the signer holds the key.
    ///
    /// # Errors
    /// The reason to refuse it. The guard is then unchanged.
    pub fn admit(&mut self, Request { key, statement }: &Request) -> Result<(), Refusal> {
        let Parsed::InEpoch(group, epoch, claim) = claim::parse(self.chain, key, statement, self.planted)?
        else {
            return Ok(());
        };
        let scope = (*key, group);
        match self.memories.get_mut(&scope) {
            Some(memory) if memory.epoch > epoch && !self.planted.is(PlantedFault::SignsOldEpoch) => {
                return Err(Refusal::OldEpoch(memory.epoch));
            }
            Some(memory) if memory.epoch == epoch => {
                if !memory.admit(claim, statement, self.planted)? {
                    return Ok(());
                }
            }
            _ => {
                let mut memory = Memory::new(epoch);
                memory.admit(claim, statement, self.planted)?;
                self.memories.insert(scope, memory);
            }
        }
        self.changed.insert(scope);
        Ok(())
    }

    /// Returns the signing histories that have changed since the last call, encoded for storage. There is one history
    /// per key and group.
    pub fn take_changes(&mut self) -> Vec<((PublicKey, GroupId), Vec<u8>)> {
        let changed = std::mem::take(&mut self.changed).into_iter();
        let stored = changed.filter(|_| !self.planted.is(PlantedFault::StoresNothing));
        stored.filter_map(|scope| Some((scope, self.memories.get(&scope)?.encode()))).collect()
    }

    /// The latest epoch in which each key has signed for each group.
    pub fn epochs(&self) -> impl Iterator<Item = (PublicKey, GroupId, Epoch)> {
        self.memories.iter().map(|((key, group), memory)| (*key, *group, memory.epoch))
    }
}
