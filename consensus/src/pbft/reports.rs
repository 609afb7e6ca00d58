//! View-change and new-view messages, and their verification.

use super::certificate::{
    FinalCertificate, Kind, MAX_FINAL_BYTES, MAX_PREPARED_BYTES, PreparedCertificate, point,
};
use super::faults::Verifier;
use super::leader_of;
use super::message::{MAX_PROOFS, WINDOW};
use super::rules::{self, Link, Point, Prepared, Report, View};
use crate::engine::{Instance, Rejected};
use borsh::{BorshDeserialize, BorshSerialize};
use std::collections::BTreeMap;
use witan_types::codec::{bounded, encode};
use witan_types::committee::MAX_VALIDATORS;
use witan_types::{Hash, SecretKey, Signature, ValidatorIndex, sha256};

/// Maximum encoded size of one member's [`Claims`], in bytes.
const MAX_CLAIMS_BYTES: usize = 64 + 48 * WINDOW;
/// Maximum encoded size of a [`ViewChange`], in bytes.
pub(super) const MAX_VIEW_CHANGE_BYTES: usize = 128 + MAX_FINAL_BYTES + WINDOW * MAX_PREPARED_BYTES;
/// Maximum encoded size of a [`NewView`], in bytes.
pub(super) const MAX_NEW_VIEW_BYTES: usize =
    128 + MAX_VALIDATORS * (MAX_CLAIMS_BYTES + 80) + MAX_FINAL_BYTES + MAX_PROOFS * MAX_PREPARED_BYTES;

/// A member's claim that a quorum prepared a block in a view.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, BorshSerialize, BorshDeserialize)]
pub struct Claim {
    /// The block.
    pub block: Point,
    /// The view.
    pub view: View,
}

/// The signed part of a view change: the blocks that a member claims are decided and prepared. The signature excludes
/// their certificates, so a new-view message can carry a quorum's claims without repeating each member's certificates.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Claims {
    /// The member's newest decided block.
    pub decided: Point,
    /// For each height above `decided`, in ascending order, the block that was prepared in the highest view.
    #[borsh(deserialize_with = "bounded::<WINDOW, _, _>")]
    pub prepared: Vec<Claim>,
}

impl Claims {
    fn of(decided: &FinalCertificate, prepared: &[PreparedCertificate]) -> Claims {
        Claims { decided: decided.point(), prepared: prepared.iter().map(claim).collect() }
    }

    fn is_ascending(&self) -> bool {
        let mut below = self.decided.height;
        self.prepared
            .iter()
            .all(|claim| std::mem::replace(&mut below, claim.block.height) < claim.block.height)
    }
}

fn claim(certificate: &PreparedCertificate) -> Claim {
    let Prepared { view, link } = certificate.prepared();
    Claim { block: link.point(), view }
}

/// A request to change view, with certificates for the member's decided and prepared blocks. Its author is the sender.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct ViewChange {
    /// The requested view.
    pub view: View,
    /// The proof of the author's newest decided block.
    pub decided: FinalCertificate,
    /// The prepared certificates above `decided`, ascending by height.
    #[borsh(deserialize_with = "bounded::<WINDOW, _, _>")]
    pub prepared: Vec<PreparedCertificate>,
    /// The author's signature on view and claims.
    pub signature: Signature,
}

impl ViewChange {
    /// Makes and signs a view change.
    pub fn sign(
        instance: &Instance,
        key: &SecretKey,
        view: View,
        decided: FinalCertificate,
        prepared: Vec<PreparedCertificate>,
    ) -> ViewChange {
        let bytes = signing_bytes(instance, view, &Claims::of(&decided, &prepared));
        ViewChange { view, decided, prepared, signature: key.sign_bytes(&bytes) }
    }

    /// The claims that the author signed.
    pub fn claims(&self) -> Claims {
        Claims::of(&self.decided, &self.prepared)
    }

    /// The decided and prepared blocks, in the form that the safety rules use.
    pub(super) fn report(&self) -> Report {
        let prepared = self.prepared.iter().map(PreparedCertificate::prepared).collect();
        Report { decided: self.decided.point(), prepared }
    }

    pub(super) fn verify(&self, verifier: &Verifier<'_>, from: ValidatorIndex) -> Result<(), Rejected> {
        let claims = self.claims();
        verify_claims(verifier, from, self.view, &claims, &self.signature)?;
        self.decided.verify(verifier)?;
        self.prepared.iter().try_for_each(|proof| proof.verify(verifier))?;
        if claims.prepared.iter().all(|claim| claim.view < self.view) {
            Ok(())
        } else {
            Err(Rejected::Inconsistent("a prepared block of a later view"))
        }
    }
}

/// The bytes that a member signs for a view change.
pub(super) fn signing_bytes(instance: &Instance, view: View, claims: &Claims) -> Vec<u8> {
    Kind::ViewChange.signing_bytes(instance, &(view, claims))
}

fn verify_claims(
    verifier: &Verifier<'_>,
    author: ValidatorIndex,
    view: View,
    claims: &Claims,
    signature: &Signature,
) -> Result<(), Rejected> {
    if view == 0 {
        return Err(Rejected::Inconsistent("a view change to view 0"));
    }
    if !claims.is_ascending() {
        return Err(Rejected::Inconsistent("claims that are not in ascending order"));
    }
    verifier.check_signature(author, &signing_bytes(verifier.instance, view, claims), signature)
}

/// One member's signed claims in a [`NewView`].
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Signatory {
    /// The member that requested the view change.
    pub author: ValidatorIndex,
    /// The author's decided and prepared blocks.
    pub claims: Claims,
    /// The author's signature on the view and the claims.
    pub signature: Signature,
}

/// Starts a view from a quorum's view changes. Every member applies [`rules::choose`] to this message, and so derives
/// the same blocks to re-propose. Claims for the same block share one certificate, whichever member supplied it.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct NewView {
    /// The view.
    pub view: View,
    /// The members' claims, ascending by author.
    #[borsh(deserialize_with = "bounded::<MAX_VALIDATORS, _, _>")]
    pub signatories: Vec<Signatory>,
    /// The certificate of the highest decided block that any of the members reports. The view starts from this block.
    pub decided: FinalCertificate,
    /// The prepared certificates for the claims above `decided`.
    #[borsh(deserialize_with = "bounded::<MAX_PROOFS, _, _>")]
    pub prepared: Vec<PreparedCertificate>,
    /// The signature of the view's first leader, which leads the height just above `decided`.
    pub signature: Signature,
}

impl NewView {
    /// Builds and signs a new view from `view_changes`, which must all request `view`. Returns `None` if the map is
    /// empty, or if the claims need more than [`MAX_PROOFS`] certificates.
    pub fn sign(
        instance: &Instance,
        key: &SecretKey,
        view: View,
        view_changes: &BTreeMap<ValidatorIndex, ViewChange>,
    ) -> Option<NewView> {
        let highest = view_changes.values().max_by_key(|change| change.decided.point())?;
        let decided = highest.decided.clone();
        // Keep only each block's highest-view certificate, which also covers claims for that block from lower views.
        let mut prepared: BTreeMap<Point, PreparedCertificate> = BTreeMap::new();
        for proof in view_changes.values().flat_map(|change| &change.prepared) {
            if proof.header.height > decided.header.height {
                let last = prepared.entry(point(&proof.header)).or_insert_with(|| proof.clone());
                if last.view < proof.view {
                    *last = proof.clone();
                }
            }
        }
        let signatory = |(author, change): (&ValidatorIndex, &ViewChange)| Signatory {
            author: *author,
            claims: change.claims(),
            signature: change.signature,
        };
        let signatories = view_changes.iter().map(signatory).collect();
        let prepared: Vec<PreparedCertificate> = prepared.into_values().collect();
        if prepared.len() > MAX_PROOFS {
            return None;
        }
        let mut new_view = NewView { view, signatories, decided, prepared, signature: Signature([0; 64]) };
        new_view.signature = key.sign_bytes(&new_view.signing_bytes(instance));
        Some(new_view)
    }

    pub(super) fn signing_bytes(&self, instance: &Instance) -> Vec<u8> {
        let grounds: Hash = sha256(&[
            b"witan pbft grounds",
            &encode(&self.signatories),
            &encode(&self.decided),
            &encode(&self.prepared),
        ]);
        Kind::NewView.signing_bytes(instance, &(self.view, grounds))
    }

    /// The member that signs the new view: the leader of the height just above `decided`.
    pub(super) fn first_leader(view: View, decided: Point, size: usize) -> ValidatorIndex {
        leader_of(view, decided.height.saturating_add(1), size)
    }

    /// Converts the members' claims to the form that the safety rules use, omitting claims that have no certificate. In
    /// a valid message, only claims at or below the height of `decided` can lack a certificate.
    pub(super) fn reports(&self) -> Vec<Report> {
        let links = self.prepared.iter().map(|proof| proof.prepared().link);
        let links: BTreeMap<Point, Link> = links.map(|link| (link.point(), link)).collect();
        let prepared =
            |claim: &Claim| links.get(&claim.block).map(|link| Prepared { view: claim.view, link: *link });
        let report = |signatory: &Signatory| Report {
            decided: signatory.claims.decided,
            prepared: signatory.claims.prepared.iter().filter_map(prepared).collect(),
        };
        self.signatories.iter().map(report).collect()
    }

    /// Checks that a quorum signed view changes, and that `decided` is the highest decided block that they report.
    /// Every prepared block that they report above `decided` must have a valid certificate.
    pub(super) fn verify(&self, verifier: &Verifier<'_>) -> Result<(), Rejected> {
        let authors: Vec<ValidatorIndex> =
            self.signatories.iter().map(|signatory| signatory.author).collect();
        if authors.len() < verifier.committee.quorum() || !verifier.rules.are_distinct(&authors) {
            return Err(Rejected::Inconsistent("a new view without a quorum"));
        }
        let start = rules::start(&self.reports());
        if start != Some(self.decided.point()) {
            return Err(Rejected::Inconsistent("a new view with the wrong starting block"));
        }
        self.verify_claims_are_proven(verifier)?;
        for Signatory { author, claims, signature } in &self.signatories {
            verify_claims(verifier, *author, self.view, claims, signature)?;
        }
        let first_leader = NewView::first_leader(self.view, self.decided.point(), verifier.committee.size());
        verifier.check_signature(first_leader, &self.signing_bytes(verifier.instance), &self.signature)?;
        self.decided.verify(verifier)?;
        let mut proofs = self.prepared.iter().filter(|_| verifier.rules.checks_proofs());
        proofs.try_for_each(|proof| proof.verify(verifier))
    }

    fn verify_claims_are_proven(&self, verifier: &Verifier<'_>) -> Result<(), Rejected> {
        let proven: Vec<Claim> = self.prepared.iter().map(claim).collect();
        let above = |claim: &&Claim| claim.block.height > self.decided.header.height;
        let mut claims =
            self.signatories.iter().flat_map(|signatory| &signatory.claims.prepared).filter(above);
        let proves = |proof: &Claim, claim: &Claim| {
            proof.block == claim.block && (claim.view..self.view).contains(&proof.view)
        };
        let is_proven =
            |claim: &Claim| proven.iter().any(|proof| proves(proof, claim)) || !verifier.rules.needs_proof();
        if claims.all(|claim| claim.view < self.view && is_proven(claim)) {
            Ok(())
        } else {
            Err(Rejected::Inconsistent("a claim without proof"))
        }
    }
}

#[cfg(test)]
mod tests;
