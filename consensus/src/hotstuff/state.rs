//! HotStuff's persistent state and log records.

use super::certificate::{
    MAX_CERTIFICATE_BYTES, MAX_TIMEOUT_CERTIFICATE_BYTES, OrderCertificate, QuorumCertificate, Round,
    TimeoutCertificate,
};
use super::message::{Proposal, Timeout, Vote};
use super::rules::Promises;
use borsh::{BorshDeserialize, BorshSerialize};
use std::sync::Arc;
use witan_types::{Block, BlockId, Signature, Wire};

/// A record of the consensus log.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub enum Record {
    /// The complete safety state. Supersedes the previous safety record.
    Safety(Box<SafetyState>),
    /// A block that this member proposed or voted for.
    Block(Arc<Block>),
}

impl Wire for Record {
    const MAX_BYTES: usize = Block::MAX_BYTES + SafetyState::MAX_BYTES;
}

/// A proposal without its block, which is logged separately as a [`Record::Block`].
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Proposed {
    /// The round.
    pub round: Round,
    /// The block.
    pub block: BlockId,
    /// The parent's certificate.
    pub justify: QuorumCertificate,
    /// The previous round's timeout certificate. `None` if `justify` is from the previous round.
    pub tc: Option<TimeoutCertificate>,
    /// The leader's signature on the proposal.
    pub signature: Signature,
}

impl Proposed {
    /// Copies `proposal`, replacing its block with the id `block`.
    pub fn of(proposal: &Proposal, block: BlockId) -> Proposed {
        let Proposal { justify, tc, signature, .. } = proposal.clone();
        Proposed { round: proposal.round(), block, justify, tc, signature }
    }

    /// Rebuilds the full proposal from this record and its block.
    pub fn with(&self, block: Arc<Block>) -> Proposal {
        Proposal { block, justify: self.justify.clone(), tc: self.tc.clone(), signature: self.signature }
    }
}

/// A validator's promises, its latest signed messages, and the certificates that justify those messages and the current
/// round. The state is written atomically as one record, so a restart finds either this state or the previous one.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct SafetyState {
    /// The limits on what the validator may sign next.
    pub promises: Promises,
    /// The highest quorum certificate known.
    pub high_qc: QuorumCertificate,
    /// The highest timeout certificate known.
    pub high_tc: Option<TimeoutCertificate>,
    /// The newest order certificate known.
    pub order: Option<OrderCertificate>,
    /// The last proposal made.
    pub last_proposed: Option<Proposed>,
    /// The last vote cast.
    pub last_vote: Option<Vote>,
    /// The last order vote cast.
    pub last_order_vote: Option<Vote>,
    /// The last timeout signed.
    pub last_timeout: Option<Timeout>,
}

impl SafetyState {
    /// The state at the start of an epoch.
    pub fn of_base(base: BlockId) -> SafetyState {
        SafetyState {
            promises: Promises::default(),
            high_qc: QuorumCertificate::of_base(base),
            high_tc: None,
            order: None,
            last_proposed: None,
            last_vote: None,
            last_order_vote: None,
            last_timeout: None,
        }
    }

    /// The current round: one above the highest QC or TC. A timer alone never advances the round (Jolteon, figure 2,
    /// "Advance round").
    pub fn round(&self) -> Round {
        let tc_round = self.high_tc.as_ref().map_or(0, |tc| tc.round);
        self.high_qc.round.max(tc_round).saturating_add(1)
    }

    /// The timeout certificate that started the current round. `None` if a QC started the round.
    pub fn opening_tc(&self) -> Option<&TimeoutCertificate> {
        self.high_tc.as_ref().filter(|tc| tc.round > self.high_qc.round)
    }

    /// The number of rounds that have timed out since the highest QC.
    pub fn consecutive_timeouts(&self) -> u64 {
        self.round().saturating_sub(self.high_qc.round).saturating_sub(1)
    }

    /// Whether this validator has timed out in the current round.
    pub fn has_timed_out(&self) -> bool {
        self.last_timeout.as_ref().is_some_and(|timeout| timeout.round == self.round())
    }
}

impl Wire for SafetyState {
    const MAX_BYTES: usize = 1024 + 4 * MAX_CERTIFICATE_BYTES + 3 * MAX_TIMEOUT_CERTIFICATE_BYTES;
}

#[cfg(test)]
mod tests;
