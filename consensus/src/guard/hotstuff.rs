//! The guard's rules for HotStuff. The guard tracks the same [`Promises`] as the engine, but it sees no certificates,
//! so it omits the checks that need them.

use super::claim::decode;
use super::{PlantedFault, Refusal, Verdict};
use crate::hotstuff::rules::{self, Promises};
use crate::hotstuff::{Kind, Round};
use crate::planted::Planted;
use borsh::{BorshDeserialize, BorshSerialize};
use witan_types::{BlockId, Hash};

#[derive(Clone, Copy)]
pub(super) struct Claim {
    kind: Kind,
    round: Round,
    /// For a vote, the round on which the voter locks. For a timeout, the round of the QC that the timeout reports.
    certified: Round,
}

impl Claim {
    pub(super) fn parse(message: u8, statement: &[u8], lock: Round) -> Result<Claim, Refusal> {
        let kinds = [Kind::Proposal, Kind::Vote, Kind::OrderVote, Kind::Timeout];
        let kind = kinds.into_iter().find(|kind| *kind as u8 == message).ok_or(Refusal::Unknown)?;
        let (round, certified) = match kind {
            Kind::Proposal => (decode::<(Round, BlockId, Hash)>(statement)?.0, 0),
            Kind::Vote => (decode::<(Round, BlockId)>(statement)?.0, lock),
            Kind::OrderVote => (decode::<(Round, BlockId)>(statement)?.0, 0),
            Kind::Timeout => decode(statement)?,
        };
        if certified < round { Ok(Claim { kind, round, certified }) } else { Err(Refusal::Unknown) }
    }
}

/// The round and digest of the last signed statement of one kind. Remembering the last one is enough, because an engine
/// never asks to have an older statement signed again.
type Last = Option<(Round, Hash)>;

#[derive(Clone, PartialEq, Eq, Debug, Default, BorshSerialize, BorshDeserialize)]
pub(super) struct Signed {
    promises: Promises,
    proposal: Last,
    vote: Last,
    order_vote: Last,
    timeout: Last,
}

impl Signed {
    pub(super) fn admit(&mut self, claim: Claim, digest: Hash, planted: Planted<PlantedFault>) -> Verdict {
        let Claim { kind, round, certified } = claim;
        let last = match kind {
            Kind::Proposal => &mut self.proposal,
            Kind::Vote => &mut self.vote,
            Kind::OrderVote => &mut self.order_vote,
            Kind::Timeout => &mut self.timeout,
        };
        if *last == Some((round, digest)) && !planted.is(PlantedFault::RefusesRepeats) {
            return Ok(false);
        }
        let (promises, last_round) = (self.promises, last.map_or(0, |(round, _)| round));
        let (is_allowed, mut after) = match kind {
            Kind::Proposal => (round > last_round || planted.is(PlantedFault::ProposesTwice), promises),
            Kind::Vote => (
                round > promises.last_voted_round || planted.is(PlantedFault::VotesTwice),
                rules::after_vote(promises, round, certified),
            ),
            Kind::OrderVote => (
                (round > last_round || planted.is(PlantedFault::OrdersTwice))
                    && (rules::may_order_vote(&promises, round)
                        || planted.is(PlantedFault::OrdersAfterTimeout)),
                rules::after_order_vote(promises, round),
            ),
            // The guard sees no certificates, so it assumes that the previous round has a timeout certificate. The
            // peers that receive this timeout check its certificates.
            Kind::Timeout => (
                rules::may_time_out(&promises, round, certified, round.checked_sub(1)),
                rules::after_timeout(promises, round),
            ),
        };
        if !is_allowed {
            let is_past = round < last_round.max(promises.last_voted_round);
            return Err(if is_past { Refusal::Outdated } else { Refusal::Conflict });
        }
        if planted.is(if kind == Kind::Vote {
            PlantedFault::IgnoresVoteLock
        } else {
            PlantedFault::IgnoresOrderLock
        }) {
            after.one_chain_round = promises.one_chain_round;
        }
        *last = Some((round, digest));
        self.promises = after;
        Ok(true)
    }
}
