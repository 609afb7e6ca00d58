//! The safety predicates of phase one of Multi-Paxos. [`crate::replication::rules`] has those of phase two.
//!
//! Sources: Lamport, "Paxos Made Simple" (ACM SIGACT News 32(4), 2001), and van Renesse and Altinbuken, "Paxos Made
//! Moderately Complex" (ACM Computing Surveys 47(3), 2015).

use borsh::{BorshDeserialize, BorshSerialize};
use witan_types::{Height, ValidatorIndex};

/// A ballot number. Ballots are totally ordered and each has one leader (van Renesse and Altinbuken, section 2.2). The
/// default is below every ballot in use.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default, BorshSerialize, BorshDeserialize)]
pub struct Ballot {
    /// Counts from 1.
    pub round: u64,
    /// The member that owns the ballot.
    pub leader: ValidatorIndex,
}

impl Ballot {
    /// Returns a ballot that is higher than `self` and owned by `leader`.
    pub fn next(self, leader: ValidatorIndex) -> Ballot {
        Ballot { round: self.round.saturating_add(1), leader }
    }
}

/// Whether an acceptor may answer a prepare request (Lamport, phase 1b). A repeated request is answered again.
pub fn may_promise(promised: Ballot, ballot: Ballot) -> bool {
    ballot >= promised
}

/// Whether an acceptor can report every block that it accepted above height `known`, given that its log is truncated up
/// to `root`. An incomplete report would hide chosen blocks.
pub fn can_report(root: Height, known: Height) -> bool {
    root <= known
}

/// Selects the block that a new leader must propose as the child of `parent` (Lamport, P2c; `pmax` in van Renesse and
/// Altinbuken, section 2.4). `reported` lists the proposals accepted at the child's height, as
/// `(ballot, parent, block)`.
///
/// Among the children of `parent`, the highest ballot wins. A block with a different parent cannot have been chosen,
/// because the parent of a chosen block is also chosen. Returns `None` if no child was reported. The leader may then
/// propose new blocks from this height on.
pub fn select<Id: PartialEq, V>(parent: &Id, reported: impl Iterator<Item = (Ballot, Id, V)>) -> Option<V> {
    reported.filter(|(_, of, _)| of == parent).max_by_key(|(ballot, _, _)| *ballot).map(|(_, _, block)| block)
}
