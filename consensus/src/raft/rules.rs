//! The safety predicates of Raft, for voting, overwriting entries and committing. Safety depends on these rules,
//! and on persisting terms, votes and entries before sending the messages that rely on them.
//!
//! Sources: Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm" (USENIX ATC 2014, extended
//! version), sections 5.2 to 5.4, and Ongaro's thesis (Stanford 2014), sections 3.10 (hand-over), 6.2 (check-quorum)
//! and 9.6 (pre-vote).

use borsh::{BorshDeserialize, BorshSerialize};
use witan_types::{Height, ValidatorIndex};

/// A Raft term; the first is 1. The epoch's base block has term 0.
pub type Term = u64;

/// The position of a log's last entry. The derived order compares terms and then heights, so the greater value belongs
/// to the more up-to-date log (section 5.4.1).
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, BorshSerialize, BorshDeserialize,
)]
pub struct End {
    /// The term of the last entry.
    pub term: Term,
    /// The height of the last entry.
    pub height: Height,
}

/// The paper's `currentTerm` and `votedFor`, which are persisted atomically (figure 2, "Persistent state").
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, BorshSerialize, BorshDeserialize,
)]
pub struct Ballot {
    /// The term.
    pub term: Term,
    /// The candidate that this member voted for in the term.
    pub vote: Option<ValidatorIndex>,
}

/// Whether the candidate's log is at least as up to date as the voter's. This election restriction ensures that a
/// leader has all committed entries (section 5.4.1).
pub fn is_up_to_date(candidate: End, own: End) -> bool {
    candidate >= own
}

/// Whether to vote for a candidate: once a term, and only if its log is up to date (figure 2, "RequestVote").
pub fn may_vote(ballot: Ballot, own: End, term: Term, candidate: ValidatorIndex, candidate_end: End) -> bool {
    let is_free = match ballot.vote {
        Some(given) if term == ballot.term => given == candidate,
        _ => term >= ballot.term,
    };
    is_free && is_up_to_date(candidate_end, own)
}

/// Whether to grant a pre-vote (thesis, section 9.6). The voter must not have heard from a leader recently, `term` must
/// be later than the voter's, and the candidate's log must be up to date. A pre-vote does not bind the voter.
pub fn would_vote(ballot: Ballot, own: End, hears_leader: bool, term: Term, candidate_end: End) -> bool {
    !hears_leader && term > ballot.term && is_up_to_date(candidate_end, own)
}

/// The highest height that is replicated on a quorum, given each member's matched height (figure 2, "Rules for
/// Servers", leaders). `None` with fewer members than a quorum.
pub fn held_by_quorum(matched: &[Height], quorum: usize) -> Option<Height> {
    let mut descending = matched.to_vec();
    descending.sort_unstable_by(|a, b| b.cmp(a));
    quorum.checked_sub(1).and_then(|position| descending.get(position)).copied()
}

/// Whether a leader may commit an entry by counting replicas: only if it is from the leader's own term. That commits
/// all earlier entries too. An older term's entry can be overwritten even if a majority stores it (section 5.4.2,
/// figure 8).
pub fn may_commit(entry_term: Term, term: Term) -> bool {
    entry_term == term
}

/// Whether a leader's entries may overwrite the log from `height` on. Committed entries must stay (section 5.3).
pub fn may_replace(height: Height, commit: Height) -> bool {
    height > commit
}

#[cfg(test)]
mod tests;
