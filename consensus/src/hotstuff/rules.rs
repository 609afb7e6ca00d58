//! HotStuff's safety predicates: what a validator may sign, and which blocks are final. Safety depends on these rules,
//! and on the updated [`Promises`] being durable before a signed message is sent.
//!
//! Sources: Jolteon (Gelashvili et al., "Jolteon and Ditto", FC 2022, figure 2) for votes, timeouts and the
//! two-chain rule; AIP-89 of the Aptos project for order votes.

use super::certificate::Round;
use crate::tree::Place;
use borsh::{BorshDeserialize, BorshSerialize};
use witan_types::BlockId;

/// The limits that a validator's past signatures put on its future ones. No field ever decreases.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, BorshSerialize, BorshDeserialize)]
pub struct Promises {
    /// The validator casts no further vote in this round or an earlier one.
    pub last_voted_round: Round,
    /// The lock: every later timeout must report a QC from this round or a higher one.
    pub one_chain_round: Round,
    /// The highest round in which the validator timed out. It casts no order vote for this round or an earlier one.
    pub highest_timeout_round: Round,
}

/// The fields of a timeout certificate that the voting rule needs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TimeoutReport {
    /// The round that timed out.
    pub round: Round,
    /// The highest QC round that any signer reported.
    pub high_qc_round: Round,
}

/// Whether `next` is the round right after `round`.
pub fn follows(next: Round, round: Round) -> bool {
    round.checked_add(1) == Some(next)
}

/// Whether a validator may vote for a proposal in `round` whose parent was certified in `justify_round`. It votes at
/// most once per round. The parent's QC must be from the previous round, or at least as high as the highest QC in the
/// previous round's timeout certificate (Jolteon, figure 2, "Vote").
pub fn may_vote(
    promises: &Promises,
    round: Round,
    justify_round: Round,
    timeout: Option<TimeoutReport>,
) -> bool {
    let extends_last_round = follows(round, justify_round);
    let extends_highest = timeout
        .is_some_and(|timeout| follows(round, timeout.round) && justify_round >= timeout.high_qc_round);
    round > promises.last_voted_round && (extends_last_round || extends_highest)
}

/// The promises after a vote: no second vote in `round`, and a lock of at least `justify_round`.
pub fn after_vote(promises: Promises, round: Round, justify_round: Round) -> Promises {
    Promises {
        last_voted_round: promises.last_voted_round.max(round),
        one_chain_round: promises.one_chain_round.max(justify_round),
        ..promises
    }
}

/// Whether a validator may cast an order vote for a block certified in `round`. It may not after timing out in that
/// round or a later one, because the timeout may have reported a lower QC (AIP-89, "safety rules").
pub fn may_order_vote(promises: &Promises, round: Round) -> bool {
    round > promises.highest_timeout_round
}

/// The promises after an order vote: this validator's later timeouts report a QC of at least `round`. Once a quorum has
/// promised that, no timeout certificate of this or a later round can justify extending a lower block. As defence in
/// depth, voting also ends for all rounds up to `round`.
pub fn after_order_vote(promises: Promises, round: Round) -> Promises {
    Promises {
        last_voted_round: promises.last_voted_round.max(round),
        one_chain_round: promises.one_chain_round.max(round),
        ..promises
    }
}

/// Whether a validator may time out in `round` and report a QC of `high_qc_round`. It must have entered the round by a
/// QC or TC, must not have voted in a later round, and must not report a QC below its lock (Jolteon, figure 2,
/// "Timeout").
pub fn may_time_out(
    promises: &Promises,
    round: Round,
    high_qc_round: Round,
    tc_round: Option<Round>,
) -> bool {
    let entered = follows(round, high_qc_round) || tc_round.is_some_and(|tc_round| follows(round, tc_round));
    let keeps_lock = promises.one_chain_round <= high_qc_round && high_qc_round < round;
    entered && keeps_lock && round >= promises.last_voted_round
}

/// The promises after a timeout: no further vote or order vote for rounds up to `round`.
pub fn after_timeout(promises: Promises, round: Round) -> Promises {
    Promises {
        last_voted_round: promises.last_voted_round.max(round),
        highest_timeout_round: promises.highest_timeout_round.max(round),
        ..promises
    }
}

/// The fields of a block that the commit rule needs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Link {
    /// The block's id.
    pub id: BlockId,
    /// The parent's id.
    pub parent: BlockId,
    /// The round in which the block was proposed.
    pub round: Round,
}

impl Link {
    pub(super) fn of(place: &Place) -> Link {
        Link { id: place.id, parent: place.parent, round: place.tag }
    }
}

/// The two-chain rule: the certified block `child` finalizes its direct `parent` if their rounds are consecutive
/// (Jolteon, figure 2, "Commit"). If the rounds are not consecutive, a conflicting block may have been certified in a
/// round between them.
pub fn is_final(parent: &Link, child: &Link) -> bool {
    child.parent == parent.id && follows(child.round, parent.round)
}

#[cfg(test)]
mod tests;
