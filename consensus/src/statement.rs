//! An engine-independent summary of a signed message. A host uses it to skip, before verification, messages that are
//! neither needed nor possible evidence of equivocation.

use witan_types::BlockId;

/// The claim of a vote, a timeout or a view change. It is unverified.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Statement {
    /// A vote for a block.
    Vote {
        /// Whether it belongs to the phase that finalizes, and so binds the sender's later reports.
        is_final: bool,
        /// The round or view.
        view: u64,
        /// The block's round or height.
        number: u64,
        /// The block.
        block: BlockId,
    },
    /// The sender gives up a round or view.
    Report {
        /// That round or view.
        view: u64,
        /// The report covers the sender's final votes up to this number. It may omit a higher one.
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

/// An engine's progress.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Settled {
    /// Its round or view. Reports about earlier ones are stale.
    pub view: u64,
    /// Its round, or the height that it has decided.
    pub number: u64,
    /// For each phase, the newest vote for which it holds a certificate.
    pub votes: [Option<Statement>; 2],
}
