//! The safety predicates of replication under ballots: phase two in Lamport, "Paxos Made Simple" (2001), section 2.2.

use witan_types::Height;

/// Whether an acceptor may accept a proposal under `ballot`. It may, unless it has promised a higher ballot
/// (requirement P1a in "Paxos Made Simple").
pub fn may_accept<B: Ord>(promised: B, ballot: B) -> bool {
    ballot >= promised
}

/// Returns the highest height that a quorum has accepted, which makes it chosen ("Paxos Made Simple", section 2.3).
/// `accepted` holds each member's highest durably accepted height, all under the same ballot.
pub fn chosen(accepted: &[Height], quorum: usize) -> Option<Height> {
    crate::raft::rules::held_by_quorum(accepted, quorum)
}

/// Sets `ballots[i]` to the maximum of `ballots[i..]`, because accepting a block also accepts its ancestors under the
/// same ballot. `ballots` is in height order.
pub fn inherit_ballots<B: Ord + Copy>(ballots: &mut [B]) {
    let mut highest = None;
    for ballot in ballots.iter_mut().rev() {
        *ballot = highest.map_or(*ballot, |above: B| above.max(*ballot));
        highest = Some(*ballot);
    }
}
