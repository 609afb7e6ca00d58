//! Transaction counts and latencies by outcome.

use crate::latency::{histogram, micros};
use hdrhistogram::Histogram;
use serde::Serialize;
use std::collections::BTreeMap;
use std::time::Duration;
use witan_checks::workload::{Fate, Journey};
use witan_rpc::TransactionState;

/// Transaction counts by outcome.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Counts {
    /// Transactions that committed and took effect.
    pub applied: u64,
    /// Transactions that executed without effect, by reason.
    pub failed: BTreeMap<String, u64>,
    /// Cross-shard transactions that aborted, by reason.
    pub aborted: BTreeMap<String, u64>,
    /// Transactions that expired before execution.
    pub expired: u64,
    /// Transactions rejected by every node that responded, by reason.
    pub refused: BTreeMap<String, u64>,
    /// Transactions with no known outcome at the deadline.
    pub unknown: u64,
}

#[derive(Debug)]
pub(super) struct Outcomes {
    pub(super) counts: Counts,
    /// The latency of committed transactions from their scheduled time, in microseconds.
    pub(super) latency_us: Histogram<u64>,
    /// The number of failovers to another node.
    pub(super) resubmitted: u64,
    /// The number of committed cross-shard transactions.
    pub(super) across: u64,
}

impl Outcomes {
    pub(super) fn new() -> Outcomes {
        Outcomes { counts: Counts::default(), latency_us: histogram(), resubmitted: 0, across: 0 }
    }

    pub(super) fn add(&mut self, journey: &Journey, latency: Duration) {
        self.resubmitted += u64::from(journey.moves);
        let counts = &mut self.counts;
        let status = match &journey.fate {
            Fate::Ended(status) => status,
            Fate::Refused { reason, .. } => return bump(&mut counts.refused, Some(reason.clone())),
            Fate::Unknown => return counts.unknown += 1,
        };
        let reason = status.result.as_ref().and_then(|result| result.reason.clone());
        match status.status {
            TransactionState::Committed => {
                counts.applied += 1;
                self.across += u64::from(!status.phases.is_empty());
                self.latency_us.saturating_record(micros(latency));
            }
            TransactionState::Failed => bump(&mut counts.failed, reason),
            TransactionState::Aborted => bump(&mut counts.aborted, reason),
            TransactionState::Expired => counts.expired += 1,
            TransactionState::Unknown | TransactionState::Accepted | TransactionState::Pending => {
                counts.unknown += 1;
            }
        }
    }
}

fn bump(counts: &mut BTreeMap<String, u64>, reason: Option<String>) {
    *counts.entry(reason.unwrap_or_else(|| "NO_REASON".into())).or_default() += 1;
}
