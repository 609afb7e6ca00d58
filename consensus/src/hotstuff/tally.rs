//! Tallies of votes and timeouts. Each signer counts once per round, and conflicting votes are detected.

use super::certificate::{QuorumCertificate, Round, TimeoutCertificate};
use super::message::{Timeout, Vote};
use std::collections::BTreeMap;
use witan_types::{BlockId, QuorumSignatures, Signature, ValidatorIndex};

/// The number of rounds before and after the current round for which votes are counted. Other votes are dropped: a
/// member that lags further catches up through retransmitted certificates.
pub const ROUND_WINDOW: Round = 64;

/// The result of adding a vote to a tally.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Counted {
    /// The author's first vote in the round.
    New,
    /// The same vote was already counted. The author is probably resending it because it has not seen the round's
    /// certificate.
    Duplicate,
    /// Equivocation. Holds the author's earlier vote for a different block in the same round.
    Conflicts(Vote),
    /// Too far from the current round.
    OutOfWindow,
}

/// Whether `round` is near enough to the current one to be counted.
pub(super) fn in_window(round: Round, current: Round) -> bool {
    round.abs_diff(current) <= ROUND_WINDOW
}

/// Votes of one kind, by round and author.
#[derive(Clone, Debug, Default)]
pub(super) struct Votes {
    rounds: BTreeMap<Round, BTreeMap<ValidatorIndex, Vote>>,
}

impl Votes {
    pub(super) fn add(&mut self, current: Round, from: ValidatorIndex, vote: &Vote) -> Counted {
        if !in_window(vote.round, current) {
            return Counted::OutOfWindow;
        }
        let authors = self.rounds.entry(vote.round).or_default();
        match authors.get(&from) {
            None => {
                authors.insert(from, vote.clone());
                Counted::New
            }
            Some(earlier) if earlier.block == vote.block => Counted::Duplicate,
            Some(earlier) => Counted::Conflicts(earlier.clone()),
        }
    }

    fn votes_for(&self, round: Round, block: BlockId) -> impl Iterator<Item = (&ValidatorIndex, &Vote)> {
        self.rounds.get(&round).into_iter().flatten().filter(move |(_, vote)| vote.block == block)
    }

    /// The number of votes for `block` in `round`.
    pub(super) fn count(&self, round: Round, block: BlockId) -> usize {
        self.votes_for(round, block).count()
    }

    /// The signatures for `block` in `round`, if they form a quorum.
    pub(super) fn certify(&self, round: Round, block: BlockId, quorum: usize) -> Option<QuorumSignatures> {
        let signatures = || self.votes_for(round, block).map(|(from, vote)| (*from, vote.signature));
        (self.count(round, block) >= quorum).then(|| QuorumSignatures::collect(signatures()))
    }

    /// The votes of `from` in rounds up to `round`, newest first.
    pub(super) fn up_to(&self, round: Round, from: ValidatorIndex) -> impl Iterator<Item = &Vote> {
        self.rounds.range(..=round).rev().filter_map(move |(_, authors)| authors.get(&from))
    }

    pub(super) fn forget_before(&mut self, round: Round) {
        self.rounds = self.rounds.split_off(&round);
    }
}

/// The signed fields of a timeout, with the signature.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct SignedTimeout {
    pub(super) round: Round,
    pub(super) high_round: Round,
    pub(super) signature: Signature,
}

impl From<&Timeout> for SignedTimeout {
    fn from(timeout: &Timeout) -> SignedTimeout {
        SignedTimeout {
            round: timeout.round,
            high_round: timeout.high_qc.round,
            signature: timeout.signature,
        }
    }
}

/// The timeouts of one round, and the highest QC that they report.
#[derive(Clone, Debug)]
struct RoundTimeouts {
    high_qc: QuorumCertificate,
    authors: BTreeMap<ValidatorIndex, SignedTimeout>,
}

/// Timeouts, by round and author.
#[derive(Clone, Debug, Default)]
pub(super) struct Timeouts {
    rounds: BTreeMap<Round, RoundTimeouts>,
}

impl Timeouts {
    /// Counts a timeout. Returns false if its round is more than `ROUND_WINDOW` rounds from `current`, or if `from` is
    /// already counted in that round.
    pub(super) fn add(&mut self, current: Round, from: ValidatorIndex, timeout: &Timeout) -> bool {
        if !in_window(timeout.round, current) {
            return false;
        }
        let in_round = self
            .rounds
            .entry(timeout.round)
            .or_insert_with(|| RoundTimeouts { high_qc: timeout.high_qc.clone(), authors: BTreeMap::new() });
        if in_round.authors.contains_key(&from) {
            return false;
        }
        if timeout.high_qc.round > in_round.high_qc.round {
            in_round.high_qc = timeout.high_qc.clone();
        }
        in_round.authors.insert(from, SignedTimeout::from(timeout));
        true
    }

    /// The members that have timed out in `round`.
    pub(super) fn authors(&self, round: Round) -> Vec<ValidatorIndex> {
        self.rounds.get(&round).map_or_else(Vec::new, |in_round| in_round.authors.keys().copied().collect())
    }

    /// The timeout certificate of `round`, if a quorum has timed out.
    pub(super) fn certify(&self, round: Round, quorum: usize) -> Option<TimeoutCertificate> {
        let in_round = self.rounds.get(&round).filter(|in_round| in_round.authors.len() >= quorum)?;
        let signatures = in_round.authors.iter().map(|(from, signed)| (*from, signed.signature));
        Some(TimeoutCertificate {
            round,
            high_qc: in_round.high_qc.clone(),
            high_rounds: in_round.authors.values().map(|signed| signed.high_round).collect(),
            signatures: QuorumSignatures::collect(signatures),
        })
    }

    /// The timeouts that `from` signed in `round` or later.
    pub(super) fn at_or_above(
        &self,
        round: Round,
        from: ValidatorIndex,
    ) -> impl Iterator<Item = &SignedTimeout> {
        self.rounds.range(round..).filter_map(move |(_, in_round)| in_round.authors.get(&from))
    }

    pub(super) fn forget_before(&mut self, round: Round) {
        self.rounds = self.rounds.split_off(&round);
    }
}
