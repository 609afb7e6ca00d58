//! Leader selection: round-robin rotation that skips members that keep failing.
//!
//! The leader depends only on the round and on the chain that a proposal extends. Members that proposed none of the
//! chain's recent blocks are skipped, unless there are more than f of them. All members that hold the parent therefore
//! agree on the leader, whatever their decided height. One in [`TRIAL_TURNS`] of a member's turns is a *trial*, which
//! it leads regardless of the chain. Trials let a recovered member return, and they ensure liveness, because even
//! members with different chains agree on a trial's leader. Safety does not depend on leader selection.
//!
//! The idea is from DiemBFT v4 ("State Machine Replication in the Diem Blockchain", 2021, section 4.4), which draws
//! leaders from the voters of recently committed blocks. Here a member loses turns only after failing as leader.

use super::HotStuff;
use super::certificate::Round;
use crate::engine::PROPOSERS_A_MEMBER;
use std::collections::VecDeque;
use witan_types::{BlockId, Committee, Header, SignerSet, ValidatorIndex};

/// Once in this many rotations, a member leads its round even if leader selection would otherwise skip it. Such a round
/// is called a trial. The trials of different members are staggered across rotations.
pub const TRIAL_TURNS: u64 = 16;

/// The round-robin leader of `round` in a committee of `size`, before any skipping.
pub fn home_of(round: Round, size: usize) -> ValidatorIndex {
    member_after(round, 0, size_of(size))
}

/// The possible leaders of `round` in order of preference: the round-robin leader, then f substitutes. The first
/// substitute changes with each rotation. A trial round has no substitutes, because it gives a skipped member the
/// chance to lead again (see [`TRIAL_TURNS`]).
pub fn candidates(round: Round, committee: &Committee) -> impl Iterator<Item = ValidatorIndex> + use<> {
    let size = size_of(committee.size());
    let turn = round / size;
    let is_trial = turn.wrapping_add(round % size).is_multiple_of(TRIAL_TURNS);
    let others = if is_trial { 0 } else { committee.max_faulty() };
    let nth_other = move |nth: u64| {
        let ahead = turn.wrapping_add(nth).checked_rem(size.saturating_sub(1)).unwrap_or_default();
        member_after(round, ahead.saturating_add(1), size)
    };
    std::iter::once(member_after(round, 0, size)).chain((0..).take(others).map(nth_other))
}

/// The members that leader selection skips: those that proposed none of the last [`PROPOSERS_A_MEMBER`] * n blocks.
/// `proposers` lists the chain's proposers, newest first.
///
/// Nobody is skipped while the epoch has fewer blocks than that. Nor is anybody skipped if more than f members proposed
/// nothing, because they cannot all be faulty.
pub fn skipped(committee: &Committee, proposers: impl Iterator<Item = ValidatorIndex>) -> SignerSet {
    let span = span_of(committee);
    let (mut active, mut seen) = (SignerSet::default(), 0_usize);
    for proposer in proposers.take(span) {
        active.insert(proposer);
        seen = seen.saturating_add(1);
    }
    let mut absent = SignerSet::default();
    for member in committee.validators().filter(|member| !active.contains(*member)) {
        absent.insert(member);
    }
    let counts = seen == span && absent.count() <= committee.max_faulty();
    if counts { absent } else { SignerSet::default() }
}

/// The leader of `round`, given the `proposers` of the chain that the round extends, newest first.
pub fn leader_of(
    round: Round,
    committee: &Committee,
    proposers: impl Iterator<Item = ValidatorIndex>,
) -> ValidatorIndex {
    let skipped = skipped(committee, proposers);
    let mut eligible = candidates(round, committee).filter(|candidate| !skipped.contains(*candidate));
    // The fallback applies only in a trial round, whose single candidate leads even if it is in `skipped`. Any other
    // round has f + 1 candidates, of which at most f are skipped.
    eligible.next().unwrap_or_else(|| home_of(round, committee.size()))
}

fn size_of(size: usize) -> u64 {
    u64::try_from(size).unwrap_or(u64::MAX).max(1)
}

/// The member `ahead` positions after the round-robin leader of `round`.
fn member_after(round: Round, ahead: u64, size: u64) -> ValidatorIndex {
    let at = (round % size).saturating_add(ahead) % size;
    ValidatorIndex(u16::try_from(at).unwrap_or_default())
}

/// The number of recent blocks that leader selection examines.
fn span_of(committee: &Committee) -> usize {
    committee.size().saturating_mul(PROPOSERS_A_MEMBER)
}

/// The proposers of the last `span` stable blocks, newest first.
#[derive(Clone, Debug)]
pub(super) struct ProposerHistory {
    proposers: VecDeque<ValidatorIndex>,
    span: usize,
}

impl ProposerHistory {
    pub(super) fn new(committee: &Committee, proposers: &[ValidatorIndex]) -> ProposerHistory {
        let span = span_of(committee);
        ProposerHistory { proposers: proposers.iter().take(span).copied().collect(), span }
    }

    /// Records the proposer of a new stable block. `last` is the previous stable block. If `last` is not the new
    /// block's parent, this member has missed blocks, so the history is cleared first.
    pub(super) fn push(&mut self, header: &Header, last: BlockId) {
        if header.parent != last {
            self.proposers.clear();
        }
        self.proposers.push_front(header.proposer);
        self.proposers.truncate(self.span);
    }
}

impl HotStuff {
    /// The leader of `round` for a block that extends `parent`. `None` if `parent` is not in the tree.
    pub(super) fn leader_above(&self, parent: BlockId, round: Round) -> Option<ValidatorIndex> {
        self.tree.place(parent)?;
        let above = self.tree.path_down(parent, self.tree.root().height);
        let above = above.iter().map(|place| place.proposer);
        Some(leader_of(round, &self.setup.committee, above.chain(self.history.proposers.iter().copied())))
    }

    /// The leader of `round`, assuming that the round extends the highest certified block. If this member does not have
    /// that block, returns the round-robin leader.
    pub(super) fn leader(&self, round: Round) -> ValidatorIndex {
        let leader = self.leader_above(self.state.high_qc.block, round);
        leader.unwrap_or_else(|| home_of(round, self.setup.committee.size()))
    }
}

#[cfg(test)]
mod tests;
