//! Deliberate bugs in Raft's rules. Mutation tests enable each bug to show that it is detected.

use super::rules::{self, Ballot, End, Term};
use crate::planted::Planted;
use witan_types::{Height, ValidatorIndex};

/// A deliberate bug that only tests can enable. Each breaks safety or liveness, and must be caught.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PlantedFault {
    /// A leader commits an entry of an earlier term by counting replicas (figure 8).
    CommitOlderTerm,
    /// A member votes twice in a term.
    VoteTwice,
    /// The term and vote are not persisted, so a member can vote again in the same term after a crash.
    BallotWithoutRecord,
    /// An entry is acknowledged without being on disk.
    EntryWithoutRecord,
    /// A follower adopts the leader's commit height even where its own log is not known to match.
    CommitUnmatched,
    /// A reply from an earlier term counts in the current term.
    OldAnswerCounts,
    /// A member votes for a candidate whose log is out of date.
    OutdatedCandidate,
    /// A refused vote counts as granted.
    RefusalCounts,
    /// A follower appends entries without checking that the preceding entry matches.
    AppendWithoutMatch,
    /// A new leader still appends queued entries from the previous leader.
    LeaderTakesIn,
    /// A member campaigns without a pre-vote.
    PreVoteSkipped,
    /// A member votes in a higher term although it has recently heard from a leader.
    LeaderDisowned,
    /// A leader does not step down when no quorum responds.
    QuorumUnchecked,
    /// A committed entry is output a second time, together with the next entry.
    DecidedAgain,
    /// A follower commits what it appends, as if the leader's copy were durable.
    CommitOnAppend,
}

/// A wrapper through which the engine calls [`rules`], so that a test can replace a rule with a deliberate bug.
#[derive(Clone, Copy, Debug)]
pub(super) struct SafetyRules(pub(super) Planted<PlantedFault>);

impl SafetyRules {
    pub(super) fn may_vote(
        &self,
        ballot: Ballot,
        own: End,
        term: Term,
        candidate: ValidatorIndex,
        end: End,
    ) -> bool {
        let vote = ballot.vote.filter(|_| !self.0.is(PlantedFault::VoteTwice));
        rules::may_vote(Ballot { vote, ..ballot }, self.own_end(own), term, candidate, end)
    }

    pub(super) fn would_vote(
        &self,
        ballot: Ballot,
        own: End,
        hears_leader: bool,
        term: Term,
        end: End,
    ) -> bool {
        rules::would_vote(ballot, self.own_end(own), hears_leader, term, end)
    }

    fn own_end(&self, own: End) -> End {
        if self.0.is(PlantedFault::OutdatedCandidate) { End::default() } else { own }
    }

    pub(super) fn is_vote(&self, granted: bool) -> bool {
        granted || self.0.is(PlantedFault::RefusalCounts)
    }

    pub(super) fn may_commit(&self, entry_term: Term, term: Term) -> bool {
        self.0.is(PlantedFault::CommitOlderTerm) || rules::may_commit(entry_term, term)
    }

    /// The height up to which a follower's log, which ends at `last`, is known to match the leader's.
    pub(super) fn agreed(&self, verified: Height, last: Height) -> Height {
        if self.0.is(PlantedFault::CommitUnmatched) { last } else { verified.min(last) }
    }

    /// The commit height of a follower whose log matches the leader's up to `agreed`.
    pub(super) fn followed_commit(&self, leader_commit: Height, agreed: Height) -> Height {
        if self.0.is(PlantedFault::CommitOnAppend) { agreed } else { leader_commit.min(agreed) }
    }

    pub(super) fn is_current(&self, answered: Term, term: Term) -> bool {
        answered == term || self.0.is(PlantedFault::OldAnswerCounts)
    }

    pub(super) fn ballot_is_saved(&self) -> bool {
        !self.0.is(PlantedFault::BallotWithoutRecord)
    }

    pub(super) fn entry_is_saved(&self) -> bool {
        !self.0.is(PlantedFault::EntryWithoutRecord)
    }

    pub(super) fn matches(&self, is_known: bool) -> bool {
        is_known || self.0.is(PlantedFault::AppendWithoutMatch)
    }

    pub(super) fn candidate_resets_incoming(&self) -> bool {
        !self.0.is(PlantedFault::LeaderTakesIn)
    }

    pub(super) fn uses_pre_vote(&self) -> bool {
        !self.0.is(PlantedFault::PreVoteSkipped)
    }

    pub(super) fn keeps_leader(&self) -> bool {
        !self.0.is(PlantedFault::LeaderDisowned)
    }

    pub(super) fn checks_quorum(&self) -> bool {
        !self.0.is(PlantedFault::QuorumUnchecked)
    }

    /// The height of the next block to report to the host as decided. The blocks up to `emitted` are already reported.
    pub(super) fn first_undecided(&self, emitted: Height, commit: Height) -> Height {
        if self.0.is(PlantedFault::DecidedAgain) && commit > emitted {
            emitted
        } else {
            emitted.saturating_add(1)
        }
    }

    pub(super) fn may_replace(&self, height: Height, commit: Height) -> bool {
        rules::may_replace(height, commit)
    }
}
