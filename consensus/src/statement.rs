//! An engine-independent summary of a signed message. A host uses it to skip, before verification, messages that are
//! neither needed nor possible evidence of equivocation.

use witan_types::BlockId;

/// The unverified summary of a vote, a timeout or a view change.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Statement {
    /// A vote for a block.
    Vote {
        /// Whether this is a HotStuff order vote or a PBFT commit vote, which the sender's later reports must reflect.
        is_final: bool,
        /// The round or view.
        view: u64,
        /// The block's round or height.
        number: u64,
        /// The block.
        block: BlockId,
    },
    /// A HotStuff timeout or a PBFT view change.
    Report {
        /// The round or view that the sender abandons.
        view: u64,
        /// The round or height up to which the report reflects the sender's order votes or commit votes. The report may
        /// omit higher votes.
        covers: u64,
    },
}

impl Statement {
    /// Whether two statements of one sender may be evidence of equivocation, or a retransmission.
    pub fn concerns(&self, other: &Statement) -> bool {
        use Statement::{Report, Vote};
        match (*self, *other) {
            (Vote { is_final, view, number, .. }, Vote { is_final: phase, view: within, number: at, .. }) => {
                (is_final, view, number) == (phase, within, at)
            }
            (Report { view, .. }, Report { view: other, .. }) => view == other,
            (Vote { is_final, view, number, .. }, Report { view: left, covers })
            | (Report { view: left, covers }, Vote { is_final, view, number, .. }) => {
                is_final && view <= left && number > covers
            }
        }
    }
}

/// An engine's progress, from which the host tells which votes, timeouts and view changes are no longer needed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Settled {
    /// The current round or view. Reports about earlier ones are stale.
    pub view: u64,
    /// HotStuff's current round, or PBFT's decided height.
    pub number: u64,
    /// For each voting phase, the newest vote for which the engine holds a certificate.
    pub votes: [Option<Statement>; 2],
}
