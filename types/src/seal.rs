//! Seals: the result of executing a decided block, signed by a quorum.
//!
//! A seal has the same form under every engine. Sync, light clients and messages between groups rely only on seals.

use crate::block::{Block, Header};
use crate::codec::Wire;
use crate::committee::{CertificateError, Committee, QuorumSignatures};
use crate::crypto::{Domain, Role, SecretKey, Signature};
use crate::hash::Hash;
use crate::ids::{BlockId, ChainId, Epoch, GroupId, Height, ValidatorIndex};
use borsh::{BorshDeserialize, BorshSerialize};

/// The result of executing one block: the statement a validator signs.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Outcome {
    /// The network.
    pub chain: ChainId,
    /// The group.
    pub group: GroupId,
    /// The epoch.
    pub epoch: Epoch,
    /// The block's height.
    pub height: Height,
    /// The block.
    pub block_id: BlockId,
    /// Root of the state after the block.
    pub state_root: Hash,
    /// The Merkle root of the list of the block's receipts.
    pub receipts_root: Hash,
    /// The Merkle root of the block's outbox, which is the list of messages that the block sends to other groups.
    pub outbox_root: Hash,
    /// Hash of the next epoch's record if this block ends the epoch.
    pub next_epoch: Option<Hash>,
}

impl Outcome {
    /// The bytes that a validator signs.
    pub fn signing_bytes(&self) -> Vec<u8> {
        let domain = Domain { chain: self.chain, group: self.group, epoch: self.epoch, role: Role::Seal };
        domain.signing_bytes(self)
    }
}

impl Wire for Outcome {
    const MAX_BYTES: usize = 320;
}

/// One validator's signature on a block's execution result.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct SealShare {
    /// The execution result.
    pub outcome: Outcome,
    /// The signer's index in the committee.
    pub validator: ValidatorIndex,
    /// The signature over [`Outcome::signing_bytes`].
    pub signature: Signature,
}

impl SealShare {
    /// Signs a block's execution result.
    pub fn sign(outcome: Outcome, validator: ValidatorIndex, key: &SecretKey) -> SealShare {
        let signature = key.sign_bytes(&outcome.signing_bytes());
        SealShare { outcome, validator, signature }
    }

    /// Whether the signature is valid for the member at index `validator`.
    pub fn verify(&self, committee: &Committee) -> bool {
        committee.is_signed(self.validator, &self.outcome.signing_bytes(), &self.signature)
    }
}

impl Wire for SealShare {
    const MAX_BYTES: usize = 400;
}

/// A quorum's signatures on an outcome. They prove that the block is final, and certify its execution result.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Seal {
    /// The execution result.
    pub outcome: Outcome,
    /// The signers and their signatures.
    pub signatures: QuorumSignatures,
}

impl Seal {
    /// Checks that a quorum of `committee` signed. The caller must pass the committee of the seal's chain, group and
    /// epoch.
    ///
    /// # Errors
    /// If the signatures do not form a valid quorum certificate.
    pub fn verify(&self, committee: &Committee) -> Result<(), CertificateError> {
        let message = self.outcome.signing_bytes();
        self.signatures.verify(committee, |_| message.clone())
    }

    /// Adds the signatures to the committee's [cache](Committee::caching) without a check. The caller must have
    /// verified them against the same keys.
    pub fn cache_as_verified(&self, committee: &Committee) {
        committee.cache(&self.outcome.signing_bytes(), &self.signatures);
    }
}

impl Wire for Seal {
    const MAX_BYTES: usize = Outcome::MAX_BYTES + 32 + 64 * crate::committee::MAX_VALIDATORS;
}

/// A header with the seal of its block.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct SealedHeader {
    /// The header.
    pub header: Header,
    /// Its seal.
    pub seal: Seal,
}

impl SealedHeader {
    /// Whether the seal's outcome refers to this header. Signatures are not verified.
    pub fn is_consistent(&self) -> bool {
        let (header, outcome) = (&self.header, &self.seal.outcome);
        outcome.block_id == header.id()
            && outcome.chain == header.chain
            && outcome.group == header.group
            && outcome.epoch == header.epoch
            && outcome.height == header.height
    }
}

impl Wire for SealedHeader {
    const MAX_BYTES: usize = Header::MAX_BYTES + Seal::MAX_BYTES;
}

/// A full block with its seal, as fetched by a node that is catching up.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct SealedBlock {
    /// The block.
    pub block: Block,
    /// Its seal.
    pub seal: Seal,
}

impl Wire for SealedBlock {
    const MAX_BYTES: usize = Block::MAX_BYTES + Seal::MAX_BYTES;
}
