//! The engine's wrapper around the safety rules, where mutation tests plant faults.

use super::certificate::{QuorumCertificate, Round};
use super::message::Message;
use super::rules::{self, Link, Promises, TimeoutReport};
use super::state::SafetyState;
use crate::engine::Rejected;
use crate::planted::Planted;
use crate::tree::{Place, ascending};
use witan_types::{BlockId, Height};

/// A deliberate bug for mutation tests, chosen when the engine is opened. Each fault breaks safety or liveness, so the
/// tests must detect it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PlantedFault {
    /// An order vote is sent without persisting the lock, so after a crash the validator reports a lower QC.
    OrderVoteWithoutLock,
    /// An order vote is cast for a round in which the validator has timed out.
    OrderVoteAfterTimeout,
    /// A vote is cast for a proposal whose parent is below the highest QC in its timeout certificate.
    TimeoutMaximumIgnored,
    /// A certified child makes its parent final even though their rounds are not consecutive.
    CommitAcrossGap,
    /// A vote is sent without being persisted, so after a crash the validator votes again in the same round.
    VoteWithoutRecord,
    /// The last voted round is restored one too low, so after a crash the validator votes again in the same round.
    VoteTwice,
    /// A timeout reports a QC below the validator's lock.
    TimeoutBelowLock,
    /// A QC is accepted although its votes were signed for an earlier round.
    RoundUnbound,
    /// The highest QC in a timeout or a timeout certificate is not verified.
    HighestUnchecked,
    /// A proposal or timeout is accepted although its certificates do not justify its round.
    GroundsUnchecked,
    /// A timeout certificate advances the round, but its highest QC is not adopted.
    HighestNotLearnt,
    /// A proposal that extends a block from before the previous round gets no vote, even if its TC justifies it.
    TimeoutCertificateIgnored,
    /// The ancestors of a final block are emitted newest first.
    NewestFirst,
    /// A decided block is emitted again with its descendants.
    DecidedAgain,
    /// The remote signer is asked to sign a statement before the statement's log record is durable.
    SignsBeforeDurable,
    /// A statement is sent before the remote signer has signed it.
    SendsBlank,
    /// A member counts its own vote before the remote signer has signed it.
    CountsBlank,
}

/// The safety [`rules`] as the engine applies them. A mutation test can plant a deliberate bug in them.
#[derive(Clone, Copy, Debug)]
pub(super) struct SafetyRules(pub(super) Planted<PlantedFault>);

/// The context for stateless verification of HotStuff messages.
pub(super) type Verifier<'a> = crate::verify::Verifier<'a, SafetyRules>;

impl SafetyRules {
    pub(super) fn may_vote(
        &self,
        promises: &Promises,
        round: Round,
        justify: Round,
        timeout: Option<TimeoutReport>,
    ) -> bool {
        let timeout = match timeout {
            Some(timeout) if self.0.is(PlantedFault::TimeoutMaximumIgnored) => {
                Some(TimeoutReport { high_qc_round: 0, ..timeout })
            }
            other => other.filter(|_| !self.0.is(PlantedFault::TimeoutCertificateIgnored)),
        };
        rules::may_vote(promises, round, justify, timeout)
    }

    /// The safety state to resume from after a restart: the logged state, unless a fault is planted.
    pub(super) fn restored_state(&self, mut state: SafetyState) -> SafetyState {
        if self.0.is(PlantedFault::VoteTwice) {
            state.promises.last_voted_round = state.promises.last_voted_round.saturating_sub(1);
        }
        state
    }

    pub(super) fn may_order_vote(&self, promises: &Promises, round: Round) -> bool {
        self.0.is(PlantedFault::OrderVoteAfterTimeout) || rules::may_order_vote(promises, round)
    }

    /// Whether a signed message is persisted before it is sent.
    pub(super) fn is_saved(&self, message: &Message) -> bool {
        match message {
            Message::Vote(_) => !self.0.is(PlantedFault::VoteWithoutRecord),
            Message::OrderVote(_) => !self.0.is(PlantedFault::OrderVoteWithoutLock),
            _ => true,
        }
    }

    /// The certificate that a timeout of the current round reports.
    pub(super) fn reported(&self, state: &SafetyState, base: BlockId) -> QuorumCertificate {
        if self.0.is(PlantedFault::TimeoutBelowLock) && state.opening_tc().is_some() {
            QuorumCertificate::of_base(base)
        } else {
            state.high_qc.clone()
        }
    }

    pub(super) fn may_time_out(
        &self,
        promises: &Promises,
        round: Round,
        high_qc_round: Round,
        tc_round: Option<Round>,
    ) -> bool {
        let forgets = self.0.is(PlantedFault::TimeoutBelowLock);
        let one_chain_round = if forgets { 0 } else { promises.one_chain_round };
        rules::may_time_out(&Promises { one_chain_round, ..*promises }, round, high_qc_round, tc_round)
    }

    /// Verifies a QC's signatures for `round` with `check`. The `RoundUnbound` fault also accepts earlier rounds.
    pub(super) fn verify_signed_round(
        &self,
        round: Round,
        check: impl Fn(Round) -> Result<(), Rejected>,
    ) -> Result<(), Rejected> {
        let unbound = self.0.is(PlantedFault::RoundUnbound) && (1..round).any(|other| check(other).is_ok());
        if unbound { Ok(()) } else { check(round) }
    }

    pub(super) fn checks_highest(&self) -> bool {
        !self.0.is(PlantedFault::HighestUnchecked)
    }

    pub(super) fn checks_round_entry(&self) -> bool {
        !self.0.is(PlantedFault::GroundsUnchecked)
    }

    pub(super) fn learns_highest(&self) -> bool {
        !self.0.is(PlantedFault::HighestNotLearnt)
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

    pub(super) fn is_final(&self, parent: &Link, child: &Link) -> bool {
        let linked = child.parent == parent.id;
        (self.0.is(PlantedFault::CommitAcrossGap) && linked) || rules::is_final(parent, child)
    }
}
