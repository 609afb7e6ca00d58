//! The safety predicates of primary-backup. The rule by which the view service picks the next view is in
//! [`View::after`], and the rules for replicating blocks are in [`crate::replication::rules`].
//!
//! Sources: Lamport, Malkhi and Zhou, "Vertical Paxos and Primary-Backup Replication" (PODC 2009), and Lin, Yang, Zhang
//! and Zhou, "PacificA: Replication in Log-Based Distributed Storage Systems" (MSR-TR-2008-25), section 2.

use borsh::{BorshDeserialize, BorshSerialize};
use witan_types::{ValidatorIndex, View};

/// Identifies one period of a primary's leadership. A restarted primary increments `attempt`, because it may have sent
/// blocks under its previous ballot that never reached its own disk.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default, BorshSerialize, BorshDeserialize)]
pub struct Ballot {
    /// The view's number.
    pub view: u64,
    /// The number of times that the primary has started leading in this view, including this time.
    pub attempt: u64,
}

/// Returns the ballot under which `me` may lead `view`. Returns `None` if `me` is not the view's primary, or has
/// promised a ballot of a later view.
///
/// Promising the returned ballot fences the old primary: this member then refuses the old primary's blocks, and they
/// cannot be decided without this member.
pub fn ballot_to_lead(view: &View, me: ValidatorIndex, promised: Ballot) -> Option<Ballot> {
    let attempt = if promised.view == view.number { promised.attempt.checked_add(1)? } else { 1 };
    (view.primary == me && view.number >= promised.view).then_some(Ballot { view: view.number, attempt })
}

/// The number of members that must hold a block before it is decided, which is every member of the view. Each member
/// therefore has all decided blocks, and can become the primary without asking the others.
pub fn quorum(view: &View) -> usize {
    view.members.count()
}
