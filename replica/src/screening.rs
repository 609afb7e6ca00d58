//! Screening of a member that starts without consensus records: it is either new, or its key was restored without them.
//!
//! A member that has signed in this epoch and lost its records could contradict itself, so it must not vote. The sealed chain is the
//! evidence: the member signs nothing until it has the blocks that a quorum reported as sealed, and never votes if one of those
//! carries its signature. This detects most such members, not all: a seal holds only a quorum of the signatures.

use crate::context::Context;
use crate::membership::Membership;
use std::collections::BTreeMap;
use witan_ledger::Store;
use witan_types::{Height, NodeId, SealedHeader};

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

    pub(crate) fn blocks_engine(&self) -> bool {
        matches!(self.0, Phase::CatchingUp { .. })
    }

    pub(crate) fn blocks_shares(&self) -> bool {
        !matches!(self.0, Phase::Over)
    }

    /// Records another member's sealed height.
    pub(crate) fn report(&mut self, member: NodeId, sealed: Height) {
        if let Phase::CatchingUp { reported, .. } = &mut self.0 {
            reported.entry(member).and_modify(|lowest| *lowest = sealed.min(*lowest)).or_insert(sealed);
        }
    }

    /// Records that the ledger is sealed and durable up to `height`.
    pub(crate) fn on_stable(&mut self, height: Height) {
        if let Phase::CatchingUp { stable, .. } = &mut self.0 {
            *stable = height;
        }
    }

    /// Searches the stored seals up to `sealed` for this member's signature, newest first.
    pub(crate) fn find_stored_signature<S: Store>(&self, cx: &Context<S>, sealed: Height) -> Option<Height> {
        let me = cx.members.own_index().filter(|_| self.blocks_engine())?;
        // Under primary-backup one member seals, but all have accepted the first epoch's first block.
        let has_accepted = cx.members.view().is_some() && cx.members.base().height == 0;
        let is_signed = |height: &Height| {
            cx.ledger
                .store()
                .seal(*height)
                .is_some_and(|seal| has_accepted || seal.signatures.signers.contains(me))
        };
        (cx.ledger.store().oldest_receipts().max(cx.members.base().height.saturating_add(1))..=sealed)
            .rev()
            .find(is_signed)
    }

    /// Whether a newly verified seal shows that this member has signed or proposed before.
    pub(crate) fn finds_signature(&self, members: &Membership, sealed: &SealedHeader) -> bool {
        let me = members.own_index().filter(|_| self.blocks_engine());
        // Under primary-backup, every member of the view has accepted every block.
        me.is_some_and(|me| {
            sealed.seal.signatures.signers.contains(me)
                || sealed.header.proposer == me
                || members.view().is_some()
        })
    }

    /// Passes once this member has every block that a quorum, itself included, reported, and returns the
    /// newest durable sealed height. Members that are down or overstate their height cannot delay this, as
    /// long as the group could decide without them.
    pub(crate) fn pass_if_caught_up(&mut self, sealed: Height, quorum: usize) -> Option<Height> {
        let Phase::CatchingUp { reported, stable } = &self.0 else { return None };
        let reached = reported.values().filter(|height| **height <= sealed).count();
        let stable = Some(*stable).filter(|_| reached.saturating_add(1) >= quorum)?;
        self.0 = Phase::Unrecorded;
        Some(stable)
    }

    /// Handles a durable consensus record. Returns whether it ends screening.
    pub(crate) fn finish(&mut self) -> bool {
        let ends = matches!(self.0, Phase::Unrecorded);
        if ends {
            self.0 = Phase::Over;
        }
        ends
    }
}
