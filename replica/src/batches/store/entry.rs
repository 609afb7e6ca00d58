//! The state of one batch: contents, availability and inclusion in blocks.

use crate::retry::backed_off;
use std::collections::BTreeMap;
use std::time::Duration;
use witan_consensus::engine::Tick;
use witan_types::{BatchName, HeldBatch, IdentifiedTransaction, QuorumSignatures, Signature, ValidatorIndex};

/// A batch known to this node.
#[derive(Debug)]
pub(crate) struct BatchEntry {
    pub(crate) name: BatchName,
    /// The contents, or `None` if only the name is known.
    pub(super) contents: Option<Contents>,
    pub(super) availability: Availability,
    /// The time when the batch was first seen or last retransmitted, plus its backoff.
    pub(super) since: Tick,
    retransmissions: u32,
}

/// A locally stored batch.
#[derive(Debug)]
pub(super) struct Contents {
    /// The member that sent it first, whose quota is charged.
    pub(super) author: ValidatorIndex,
    pub(super) transactions: Vec<IdentifiedTransaction>,
    /// The batch's key on disk.
    pub(super) number: u64,
    /// Whether the batch is fsynced.
    pub(super) is_durable: bool,
    /// Whether its transactions are withheld from inline proposal in favour of this batch.
    pub(super) is_reserved: bool,
    /// The quota charged, or `None` once a block that includes the batch is executed.
    pub(super) quota: Option<Quota>,
}

/// A storage quota.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Quota {
    Author(ValidatorIndex),
    /// The quota shared by all spent and dissolved batches.
    Spent,
}

/// A batch's availability, as known to this node.
#[derive(Debug)]
pub(super) enum Availability {
    /// Not certified yet. Holds the acknowledgements that the author has collected.
    Acknowledged(BTreeMap<ValidatorIndex, Signature>),
    /// Certified by a quorum, so blocks may reference it.
    Certified { held_by: QuorumSignatures, stage: Stage },
    /// Received in an earlier epoch, whose acknowledgements and certificates no longer count.
    Retired,
}

/// The inclusion status of a certified batch.
#[derive(Debug)]
pub(super) enum Stage {
    /// Ready for proposal, at this position in the ready queue.
    Ready(u64),
    /// Included in a decided block.
    Final,
    /// Redundant: blocks included all its transactions by other means.
    Spent,
    /// Too expensive to execute in one block, so this node proposes its transactions inline.
    Dissolved,
}

impl Contents {
    /// Contents that are being written under `number` and are not durable yet.
    pub(super) fn new(
        number: u64,
        author: ValidatorIndex,
        transactions: Vec<IdentifiedTransaction>,
    ) -> Contents {
        Contents { author, transactions, number, is_durable: false, is_reserved: false, quota: None }
    }
}

impl BatchEntry {
    /// A batch known only by name.
    pub(super) fn named(now: Tick, name: BatchName) -> BatchEntry {
        let availability = Availability::Acknowledged(BTreeMap::new());
        BatchEntry { name, contents: None, availability, since: now, retransmissions: 0 }
    }

    /// The member that the batch is attributed to, if its contents are stored here.
    pub(crate) fn author(&self) -> Option<ValidatorIndex> {
        self.contents.as_ref().map(|contents| contents.author)
    }

    /// The batch's transactions. Empty if only the name is known.
    pub(crate) fn transactions(&self) -> &[IdentifiedTransaction] {
        self.contents.as_ref().map_or(&[], |contents| &contents.transactions)
    }

    /// Records a retransmission. The batch was overdue after `delay`, and will be again after a longer one.
    pub(crate) fn sent(&mut self, now: Tick, delay: Duration) {
        self.retransmissions += 1;
        self.since = Tick(now.0 + backed_off(delay, self.retransmissions) - delay);
    }

    /// Stops withholding the batch's transactions from inline proposal, and returns them if they were
    /// withheld.
    pub(crate) fn release(&mut self) -> impl Iterator<Item = &IdentifiedTransaction> {
        let was_reserved =
            self.contents.as_mut().is_some_and(|contents| std::mem::take(&mut contents.is_reserved));
        self.transactions().iter().filter(move |_| was_reserved)
    }

    /// Whether `member` has acknowledged the batch. Always false once the batch is certified.
    pub(crate) fn is_acknowledged_by(&self, member: ValidatorIndex) -> bool {
        matches!(&self.availability, Availability::Acknowledged(by) if by.contains_key(&member))
    }

    /// The batch's name and availability certificate, if it is certified.
    pub(crate) fn certificate(&self) -> Option<HeldBatch> {
        match &self.availability {
            Availability::Acknowledged(_) | Availability::Retired => None,
            Availability::Certified { held_by, .. } => {
                Some(HeldBatch { name: self.name, held_by: held_by.clone() })
            }
        }
    }

    /// Whether the batch is spent, dissolved or retired, so that its transactions reach blocks without it.
    pub(super) fn is_spent(&self) -> bool {
        matches!(
            self.availability,
            Availability::Certified { stage: Stage::Spent | Stage::Dissolved, .. } | Availability::Retired
        )
    }
}
