//! The engine's wrapper around the safety rules, where mutation tests plant faults.

use super::rules::{self, Link, Point, Report, View};
use crate::engine::Rejected;
use crate::planted::Planted;
use crate::tree::{Place, ascending};
use witan_types::{BlockId, Height, ValidatorIndex};

/// A deliberate bug for mutation tests, chosen when the engine is opened. Each fault breaks safety or liveness, so the
/// tests must detect it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PlantedFault {
    /// A new view re-proposes blocks only up to the certificate with the highest view and height, instead of choosing
    /// height by height.
    OneCertificateForAll,
    /// A member casts a commit vote for a block before doing so for the parent.
    CommitOutOfOrder,
    /// A prepare is sent without being persisted, so after a crash the validator prepares a different block.
    PrepareWithoutRecord,
    /// A later proposal replaces the first, so two blocks are prepared at one height in one view.
    PrepareTwice,
    /// A view change omits all prepared certificates.
    ViewChangeForgets,
    /// A member forgets the view's starting block in a crash, and votes in the view before deciding that block.
    StartForgotten,
    /// A block is prepared although it does not extend the block accepted at the previous height.
    PrepareWithoutParent,
    /// A prepared certificate is accepted although its prepares were signed for an earlier view.
    ViewUnbound,
    /// The prepared certificates in a new view are not verified.
    ProofsUnchecked,
    /// A new view is accepted although some of its claims have no certificate.
    ClaimsUnproven,
    /// A member that is listed several times in a new view counts towards the quorum each time.
    SignatoryRepeated,
    /// A new view re-proposes nothing, ignoring the reported prepared blocks.
    ChoiceIgnored,
    /// The ancestors of a final block are emitted newest first.
    NewestFirst,
    /// A decided block is emitted again with its descendants.
    DecidedAgain,
    /// A member votes for re-proposed blocks above its high water mark. A view change can report only a limited number
    /// of heights, so the member's next view change omits the excess votes.
    VoteBeyondWindow,
    /// A remote signer is asked to sign a message before the message's log record is durable.
    SignsBeforeDurable,
    /// A message is sent before the remote signer has signed it.
    SendsBlank,
    /// A member counts its own vote before the remote signer has signed it.
    CountsBlank,
}

/// Applies [`rules`], altered by the planted fault if there is one.
#[derive(Clone, Copy, Debug)]
pub(super) struct SafetyRules(pub(super) Planted<PlantedFault>);

/// The context for stateless verification of PBFT messages.
pub(super) type Verifier<'a> = crate::verify::Verifier<'a, SafetyRules>;

impl SafetyRules {
    pub(super) fn may_prepare(
        &self,
        view: View,
        link: &Link,
        below: Point,
        before: Option<(View, BlockId)>,
    ) -> bool {
        let before = before.filter(|_| !self.0.is(PlantedFault::PrepareTwice));
        let below = if self.needs_parent() { below } else { Point { id: link.parent, ..below } };
        rules::may_prepare(view, link, below, before)
    }

    pub(super) fn first_proposal_counts(&self) -> bool {
        !self.0.is(PlantedFault::PrepareTwice)
    }

    pub(super) fn start_is_remembered(&self) -> bool {
        !self.0.is(PlantedFault::StartForgotten)
    }

    pub(super) fn may_take_part(&self, start: Height, decided: Height) -> bool {
        !self.start_is_remembered() || rules::may_take_part(start, decided)
    }

    pub(super) fn needs_parent(&self) -> bool {
        !self.0.is(PlantedFault::PrepareWithoutParent)
    }

    pub(super) fn may_commit(&self, view: View, prepared_view: View, is_committed_below: bool) -> bool {
        let in_order = is_committed_below || self.0.is(PlantedFault::CommitOutOfOrder);
        rules::may_commit(view, prepared_view, in_order)
    }

    pub(super) fn prepare_is_saved(&self) -> bool {
        !self.0.is(PlantedFault::PrepareWithoutRecord)
    }

    pub(super) fn keeps_window(&self) -> bool {
        !self.0.is(PlantedFault::VoteBeyondWindow)
    }

    pub(super) fn reports_prepared(&self) -> bool {
        !self.0.is(PlantedFault::ViewChangeForgets)
    }

    /// Verifies a certificate's signatures for `view` with `check`. The `ViewUnbound` fault also accepts earlier views.
    pub(super) fn verify_signed_view(
        &self,
        view: View,
        check: impl Fn(View) -> Result<(), Rejected>,
    ) -> Result<(), Rejected> {
        let unbound = self.0.is(PlantedFault::ViewUnbound) && (0..view).any(|other| check(other).is_ok());
        if unbound { Ok(()) } else { check(view) }
    }

    pub(super) fn checks_proofs(&self) -> bool {
        !self.0.is(PlantedFault::ProofsUnchecked)
    }

    pub(super) fn needs_proof(&self) -> bool {
        !self.0.is(PlantedFault::ClaimsUnproven)
    }

    pub(super) fn are_distinct(&self, authors: &[ValidatorIndex]) -> bool {
        authors.is_sorted_by(|a, b| a < b) || self.0.is(PlantedFault::SignatoryRepeated)
    }

    /// The blocks to emit, oldest first. `path` lists a final block and its ancestors, newest first, down to the child
    /// of `decided`.
    pub(super) fn blocks_to_emit(&self, path: &[Place], decided: Place, emitted: Height) -> Vec<Place> {
        let mut places = ascending(path, emitted);
        if self.0.is(PlantedFault::NewestFirst) {
            places.reverse();
        }
        if self.0.is(PlantedFault::DecidedAgain) {
            places.insert(0, decided);
        }
        places
    }

    pub(super) fn choose(&self, reports: &[Report]) -> Option<(Point, Vec<Link>)> {
        if self.0.is(PlantedFault::ChoiceIgnored) {
            return rules::start(reports).map(|start| (start, Vec::new()));
        }
        let highest = reports.iter().flat_map(|report| &report.prepared);
        let highest = highest.max_by_key(|prepared| (prepared.view, prepared.link.height)).copied();
        match highest.filter(|_| self.0.is(PlantedFault::OneCertificateForAll)) {
            None => rules::choose(reports),
            Some(highest) => {
                let (start, chosen) = rules::choose(reports)?;
                Some((start, chosen.into_iter().filter(|link| link.height <= highest.link.height).collect()))
            }
        }
    }
}
