//! A light client: verifies blocks, seals, epochs, state and transaction outcomes without trusting any node.
//!
//! The crate is pure: the caller fetches proofs and passes them to a [`Verifier`]. Every proof leads to a *seal*, a
//! quorum's signatures on the result of executing a block. Start at [`Verifier::verify_state`] for one key,
//! [`Verifier::verify_slot`] for all keys of a slot, or [`Verifier::verify_outcome`] for a transaction.
//!
//! # Trust anchors
//!
//! - **Genesis** ([`Verifier::new`]) and the validator keys in it. Genesis cannot show when a signature was made, so
//!   results hold only if **no quorum of the keys of any epoch so far has ever leaked**, even long after those
//!   validators have left. Old keys could sign a different end to an old epoch (a long-range attack).
//! - **A checkpoint** ([`Verifier::from_checkpoint_with`]): an epoch of the root group and the list of the shards' epochs
//!   that had ended, from a source that the user trusts. The keys of those epochs, and of the root group's earlier ones,
//!   then have no authority. A false checkpoint can make the verifier accept anything.
//!
//! Committees are never taken on a node's word. The seal of each root epoch's last block commits to the next epoch's
//! record ([`Verifier::learn_root_epoch`]), and the root group's sealed state holds the epoch records of all groups
//! ([`Verifier::learn_epoch`]). The crate `witan-proofs` fetches both from a node.
//!
//! # Limits
//!
//! - A proof does not show that its result is the latest. Each verified result carries its height and block time.
//! - Members of a crash-fault (Raft) group are trusted to be honest: a Byzantine quorum there can seal anything.
//! - A statement about several groups is only as strong as the weakest of them.
//!
//! # Example: verify a state proof
//!
//! ```no_run
//! use witan_light::{Entry, PortableStateProof, Verifier};
//! use witan_types::{Genesis, Key, Wire};
//!
//! /// `genesis` comes from a trusted source, and `bytes` from any node.
//! fn read(genesis: &Genesis, key: &Key, bytes: &[u8]) -> Result<Option<Entry>, Box<dyn std::error::Error>> {
//!     let proof = PortableStateProof::decode(bytes)?;
//!     let verified = Verifier::new(genesis)?.verify_state(&proof)?;
//!     if verified.key != *key {
//!         return Err("the proof is for a different key".into());
//!     }
//!     Ok(verified.entry) // `None` proves that the key was absent at `verified.height`.
//! }
//! ```

mod checkpoint;
mod epochs;
mod error;
mod proofs;

pub use checkpoint::{Checkpoint, Retired};
pub use epochs::{MAX_EPOCHS, VerifiedEpoch};
pub use error::{Bound, LightError};
pub use proofs::{VerifiedOutcome, VerifiedSlot};

use checkpoint::Retirements;
use epochs::Eras;
use witan_types::{
    BlockId, ChainId, Epoch, Genesis, GroupId, Header, Height, Key, Seal, SealedBlock, SealedHeader,
};

/// What a proved key holds.
pub use witan_ledger::{Entry, PortableStateProof, Value};

/// A block whose outcome a quorum of its group signed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct VerifiedBlock {
    /// The group.
    pub group: GroupId,
    /// Its epoch.
    pub epoch: Epoch,
    /// The block's height.
    pub height: Height,
    /// The block.
    pub block_id: BlockId,
    /// Its time, Unix milliseconds.
    pub time_ms: u64,
}

impl VerifiedBlock {
    fn of(header: &Header) -> VerifiedBlock {
        let Header { group, epoch, height, time_ms, .. } = *header;
        VerifiedBlock { group, epoch, height, block_id: header.id(), time_ms }
    }
}

/// A proved fact: at this height of this group the key held this entry, or nothing.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct VerifiedEntry {
    /// The group that owns the key.
    pub group: GroupId,
    /// Its epoch then.
    pub epoch: Epoch,
    /// The height after which it held.
    pub height: Height,
    /// The block at that height.
    pub block_id: BlockId,
    /// The block's time, Unix milliseconds.
    pub time_ms: u64,
    /// Which key.
    pub key: Key,
    /// What it held; `None` is proved absence.
    pub entry: Option<Entry>,
}

/// Judges what nodes say by a genesis or a checkpoint, and by the epochs that were proved to it since.
#[derive(Clone, Debug)]
pub struct Verifier {
    chain: ChainId,
    eras: Eras,
    retirements: Retirements,
}

impl Verifier {
    /// A verifier for the network that `genesis` starts: it knows the first epoch of every group.
    ///
    /// # Errors
    /// If the genesis breaks a rule.
    pub fn new(genesis: &Genesis) -> Result<Verifier, LightError> {
        genesis.check()?;
        Ok(Verifier {
            chain: genesis.chain(),
            eras: Eras::of_genesis(genesis)?,
            retirements: Retirements::default(),
        })
    }

    /// The network it judges for.
    pub fn chain(&self) -> ChainId {
        self.chain
    }

    /// Checks that a quorum of the validators of the seal's group and epoch signed the result, and that the block may be one
    /// of that epoch as far as its bounds are known.
    ///
    /// # Errors
    /// If it is about another chain, an unknown group or epoch or a retired one, or is not signed by a quorum.
    pub fn verify_seal(&self, seal: &Seal) -> Result<(), LightError> {
        let (expected, found) = (self.chain, seal.outcome.chain);
        if found != expected {
            return Err(LightError::WrongChain { expected, found });
        }
        self.check_not_retired(seal.outcome.group, seal.outcome.epoch)?;
        self.eras.verify(seal)
    }

    /// Checks a header: it is final, and the seal says what its execution led to.
    ///
    /// # Errors
    /// If the seal is about another block or does not count.
    pub fn verify_header(&self, sealed: &SealedHeader) -> Result<(), LightError> {
        if !sealed.is_consistent() {
            return Err(LightError::SealOfAnotherBlock);
        }
        self.verify_seal(&sealed.seal)
    }

    /// Checks a whole block: its header is final and its payload is the one that was agreed on.
    ///
    /// # Errors
    /// If the header is not proved or the payload is another's.
    pub fn verify_block(&self, sealed: &SealedBlock) -> Result<(), LightError> {
        self.verify_header(&SealedHeader { header: sealed.block.header.clone(), seal: sealed.seal.clone() })?;
        if sealed.block.is_whole() { Ok(()) } else { Err(LightError::PayloadOfAnotherBlock) }
    }
}
