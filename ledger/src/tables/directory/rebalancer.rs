//! The account that operators allow to move slots alone, and its limits.

use super::Directory;
use super::shards::ShardStage;
use crate::model::value::FailureReason;
use borsh::{BorshDeserialize, BorshSerialize};
use std::fmt::Debug;
use witan_types::{Account, SlotAssignment, Wire};

/// The permission to start moves without approvals.
#[derive(Clone, Copy, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Rebalancer {
    /// The account.
    pub account: Account,
    /// The maximum number of slots in one plan, or 0 if the permission is revoked.
    pub max_slots: u16,
    /// The minimum block time between two plans.
    pub interval_seconds: u32,
    /// The block time from which the next plan may start; Unix milliseconds.
    pub next_ms: u64,
}

impl Wire for Rebalancer {
    const MAX_BYTES: usize = 32 + 2 + 4 + 8;
}

impl Directory {
    /// Checks a request of the rebalancer at block time `now_ms`, and returns its permission after that. It may neither
    /// interfere with the operators' moves nor undo a drain.
    pub(crate) fn check_rebalance(
        &self,
        signer: &Account,
        (map_version, ranges): (u64, &[SlotAssignment]),
        now_ms: u64,
    ) -> Result<Rebalancer, FailureReason> {
        let rebalancer =
            self.rebalancer().filter(|it| it.account == *signer).ok_or(FailureReason::NotPermitted)?;
        let slots: usize = ranges.iter().map(|range| (range.first..=range.last).len()).sum();
        let is_active = |range: &SlotAssignment| self.stage(range.to) == Some(&ShardStage::Active);
        if map_version != self.map_version() || self.active_moves().next().is_some() {
            Err(FailureReason::StaleVersion)
        } else if slots > rebalancer.max_slots.into() || now_ms < rebalancer.next_ms {
            Err(FailureReason::QuotaExceeded)
        } else if !ranges.iter().all(is_active) || self.require_moves().and(self.plan_moves(ranges)).is_err()
        {
            Err(FailureReason::BadChange)
        } else {
            let next_ms = now_ms.saturating_add(u64::from(rebalancer.interval_seconds) * 1_000);
            Ok(Rebalancer { next_ms, ..rebalancer })
        }
    }
}
