//! An engine-independent summary of a signed message. The host reads the summary before it verifies the message. It
//! skips the message if the engine does not need it and it cannot be evidence of equivocation.

use witan_types::BlockId;

/// The unverified summary of a vote, a timeout or a view change.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Statement {
    /// A vote for a block.
    Vote {
        /// Whether the vote is of the last phase: a HotStuff order vote or a PBFT commit vote. The sender must account
        /// for such a vote in its later timeouts or view changes.
        is_final: bool,
        /// The HotStuff round or PBFT view in which the vote was cast.
        view: u64,
        /// The block's round under HotStuff, or its height under PBFT.
        number: u64,
        /// The block.
        block: BlockId,
    },
    /// A HotStuff timeout or a PBFT view change.
    Report {
        /// The round or view that the sender abandons.
        view: u64,
        /// The round of the timeout's highest QC, or the view change's decided height. An order vote or commit vote at
        /// or below this number cannot conflict with the message. A higher vote may prove that the sender hid it.
        covers: u64,
    },
}

impl Statement {
    /// Whether two statements from the same sender are worth comparing: they may prove equivocation together, or one
    /// may be a retransmission of the other.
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

/// A summary of an engine's progress. The host uses it to recognize votes, timeouts and view changes that the engine no
/// longer needs.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Settled {
    /// The current round or view. Timeouts and view changes that abandon an earlier round or view are stale.
    pub view: u64,
    /// HotStuff's current round, or PBFT's decided height.
    pub number: u64,
    /// For each voting phase, the newest vote for which the engine holds a certificate.
    pub votes: [Option<Statement>; 2],
}
