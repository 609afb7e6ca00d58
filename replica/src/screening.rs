//! Screening of a member that starts without consensus records: it is either new, or its key was restored without them.
//!
//! A member that has signed in this epoch and lost its records could contradict itself, so it must not vote. The sealed chain is the
//! evidence: the member signs nothing until it has the blocks that a quorum reported as sealed, and never votes if one of those
//! carries its signature. This detects most such members, not all: a seal holds only a quorum of the signatures.

use crate::event::{Effects, Now};
use crate::replica::Replica;
use std::collections::BTreeMap;
use witan_consensus::engine::Engine;
use witan_ledger::Store;
use witan_types::{Header, Height, NodeId, Seal, SealedHeader, ValidatorIndex};

/// A member's progress through screening.
#[derive(Debug, Default)]
pub(crate) struct Screening(Phase);

#[derive(Debug, Default)]
enum Phase {
    /// The engine has not started.
    CatchingUp {
        /// The lowest sealed height that each other member reported. The latest reports would be a moving
        /// target.
        reported: BTreeMap<NodeId, Height>,
        /// The newest sealed height that is durable here.
        stable: Height,
    },
    /// The engine runs. Seal shares wait for its first durable record: after a crash, a share without any record would look like
    /// lost records.
    Unrecorded,
    /// Passed, failed, or not needed.
    #[default]
    Over,
}

impl Screening {
    pub(crate) fn start(stable: Height) -> Screening {
        Screening(Phase::CatchingUp { reported: BTreeMap::new(), stable })
    }

    pub(crate) fn holds_engine(&self) -> bool {
        matches!(self.0, Phase::CatchingUp { .. })
    }

    pub(crate) fn holds_shares(&self) -> bool {
        !matches!(self.0, Phase::Over)
    }

    /// Records another member's sealed height.
    pub(crate) fn report(&mut self, member: NodeId, sealed: Height) {
        if let Phase::CatchingUp { reported, .. } = &mut self.0 {
            reported.entry(member).and_modify(|lowest| *lowest = sealed.min(*lowest)).or_insert(sealed);
        }
    }

    /// Records that the ledger is sealed and durable up to `height`.
    pub(crate) fn note_stable(&mut self, height: Height) {
        if let Phase::CatchingUp { stable, .. } = &mut self.0 {
            *stable = height;
        }
    }
}

fn is_signed_by(member: ValidatorIndex, seal: &Seal, header: Option<&Header>) -> bool {
    seal.signatures.signers.contains(member) || header.is_some_and(|header| header.proposer == member)
}

impl<E: Engine + Send, S: Store + Send> Replica<E, S> {
    /// Screens the seals already in the ledger at startup, newest first.
    pub(crate) fn screen_stored_seals(&mut self, effects: &mut Effects) {
        let Some(me) = self.place().filter(|_| self.screening.holds_engine()) else { return };
        let mut seals =
            (1..=self.sealing.sealed()).rev().filter_map(|height| self.ledger.store().seal(height));
        if let Some(seal) = seals.find(|seal| is_signed_by(me, seal, None)) {
            self.fail_screening(seal.outcome.height, effects);
        }
    }

    /// Screens a newly verified seal.
    pub(crate) fn screen_seal(&mut self, sealed: &SealedHeader, effects: &mut Effects) {
        let me = self.place().filter(|_| self.screening.holds_engine());
        if me.is_some_and(|me| is_signed_by(me, &sealed.seal, Some(&sealed.header))) {
            self.fail_screening(sealed.header.height, effects);
        }
    }

    fn fail_screening(&mut self, signed: Height, effects: &mut Effects) {
        self.screening = Screening::default();
        self.identity.validator = None;
        self.promised = None;
        self.abroad.clear();
        effects.signed_before = Some(signed);
    }

    /// Starts the engine once this member has every block that a quorum, itself included, reported. Members
    /// that are down or overstate their height cannot delay this, as long as the group could decide without
    /// them.
    pub(crate) fn pass_screening_if_caught_up(&mut self, now: Now, effects: &mut Effects) {
        let Phase::CatchingUp { reported, stable } = &self.screening.0 else { return };
        let reached = reported.values().filter(|height| **height <= self.sealing.sealed()).count();
        if reached.saturating_add(1) >= self.committee.quorum() {
            let stable = *stable;
            self.screening = Screening(Phase::Unrecorded);
            self.start_if_complete(now, stable, effects);
        }
    }

    /// Signs and sends the withheld seal shares once the first consensus record is durable.
    pub(crate) fn release_shares(&mut self, effects: &mut Effects) {
        if matches!(self.screening.0, Phase::Unrecorded) {
            self.screening = Screening::default();
            self.remake_shares();
            self.share_again(effects);
            self.seal_ready(effects);
        }
    }
}
