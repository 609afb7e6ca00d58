//! PBFT's certificates prove that a block is prepared or final. Finality is proved by a quorum's commit votes, or by a
//! *seal*: a quorum's signatures on the block's execution result.

use super::Pbft;
use super::faults::Verifier;
use super::rules::{Link, Point, Prepared, View};
use crate::engine::{Instance, Rejected};
use borsh::{BorshDeserialize, BorshSerialize};
use witan_types::committee::MAX_VALIDATORS;
use witan_types::{Header, QuorumSignatures, Seal, SealedHeader, SignerSet, Wire};

/// The kind of a signed statement. It is part of the signing domain.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Kind {
    /// A prepare. The signature covers the view, height and block id. The leader's prepare is part of its pre-prepare.
    Prepare = 0,
    /// A commit vote. The signature covers the view, height and block id.
    Commit = 1,
    /// A view change. The signature covers the requested view, and the member's decided and prepared blocks.
    ViewChange = 2,
    /// A new-view message. The signature covers the view, and a digest of the message's reports and certificates.
    NewView = 3,
}

impl Kind {
    /// The bytes signed for `statement` of this kind.
    pub fn signing_bytes<T: BorshSerialize>(self, instance: &Instance, statement: &T) -> Vec<u8> {
        instance.domain::<Pbft>(self as u8).signing_bytes(statement)
    }
}

/// Maximum encoded size of a [`PreparedCertificate`], in bytes.
pub(super) const MAX_PREPARED_BYTES: usize = Header::MAX_BYTES + 64 + 64 * MAX_VALIDATORS;
/// Maximum encoded size of a [`FinalCertificate`], in bytes.
pub(super) const MAX_FINAL_BYTES: usize = MAX_PREPARED_BYTES + Seal::MAX_BYTES;

/// Prepares of a quorum for one block in one view: no other block can be prepared at its height in that view.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct PreparedCertificate {
    /// The view.
    pub view: View,
    /// The block's header. The prepares sign the header's hash, so the certificate also proves the block's parent.
    pub header: Header,
    /// The voters and their signatures.
    pub signatures: QuorumSignatures,
}

impl PreparedCertificate {
    /// The view and block, in the form that the safety rules use.
    pub fn prepared(&self) -> Prepared {
        Prepared { view: self.view, link: link(&self.header) }
    }

    pub(super) fn verify(&self, verifier: &Verifier<'_>) -> Result<(), Rejected> {
        let of = |view: View| {
            let message = Kind::Prepare.signing_bytes(verifier.instance, &(view, point(&self.header)));
            verifier.check_quorum(&self.signatures, &message, "a prepared certificate")
        };
        verifier.rules.verify_signed_view(self.view, of)
    }
}

/// The proof that a block is final.
#[expect(clippy::large_enum_variant, reason = "a member holds a few of them, never many")]
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum Finality {
    /// The epoch's base block needs no proof. Invalid for any other block.
    Base,
    /// A quorum cast commit votes for the block in one view.
    Commits(View, QuorumSignatures),
    /// A quorum signed the block's execution result. This acts as a stable checkpoint (PBFT paper, section 4.3).
    Seal(Seal),
}

/// A block header with the proof that the block is final.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct FinalCertificate {
    /// The block's header.
    pub header: Header,
    /// The proof that the block is final.
    pub finality: Finality,
}

impl FinalCertificate {
    /// The block's height and id.
    pub fn point(&self) -> Point {
        point(&self.header)
    }

    /// The members from which the block can be fetched: the signers of the proof.
    pub(super) fn holders(&self) -> SignerSet {
        match &self.finality {
            Finality::Base => SignerSet::default(),
            Finality::Commits(_, signatures) => signatures.signers,
            Finality::Seal(seal) => seal.signatures.signers,
        }
    }

    /// Checks the signatures. [`Finality::Base`] has none, so the engine's `step` checks later that such a certificate
    /// names the block that the epoch starts from.
    pub(super) fn verify(&self, verifier: &Verifier<'_>) -> Result<(), Rejected> {
        let Instance { chain, group, epoch } = *verifier.instance;
        match &self.finality {
            Finality::Base => Ok(()),
            Finality::Commits(view, signatures) => {
                let message = Kind::Commit.signing_bytes(verifier.instance, &(view, self.point()));
                verifier.check_quorum(signatures, &message, "a commit certificate")
            }
            Finality::Seal(seal) => {
                let outcome = &seal.outcome;
                let sealed = SealedHeader { header: self.header.clone(), seal: seal.clone() };
                if (outcome.chain, outcome.group, outcome.epoch) != (chain, group, epoch)
                    || !sealed.is_consistent()
                {
                    return Err(Rejected::Inconsistent("a seal for a different block"));
                }
                seal.verify(verifier.committee).map_err(|_| Rejected::BadSignature("a seal"))
            }
        }
    }
}

pub(super) fn point(header: &Header) -> Point {
    Point { height: header.height, id: header.id() }
}

pub(super) fn link(header: &Header) -> Link {
    Link { height: header.height, id: header.id(), parent: header.parent }
}
