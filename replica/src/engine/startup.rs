//! The engine's recovery state, which is kept until the ledger is complete enough to start it.

use super::running::Launch;
use crate::context::Context;
use crate::signing::Records;
use std::time::Duration;
use witan_consensus::engine::{PROPOSERS_A_MEMBER, Seq, Setup, Tick};
use witan_ledger::{LedgerError, Store};
use witan_types::Height;

#[derive(Debug)]
pub(crate) struct Startup {
    pub(crate) records: Records,
    /// The last sequence number of earlier epochs.
    pub(crate) offset: Seq,
    pub(crate) seed: u64,
}

impl Startup {
    /// Prepares the engine's start on a ledger sealed up to `sealed`. Returns `None` if this node does not vote.
    pub(crate) fn launch<S: Store>(
        self,
        cx: &Context<S>,
        now: Tick,
        sealed: Height,
    ) -> Result<Option<Launch>, LedgerError> {
        let Some((me, key)) = cx.members.signer() else { return Ok(None) };
        let (ledger, committee, tip) = (&cx.ledger, cx.members.committee(), cx.ledger.tip().height);
        let missing = LedgerError::Missing { what: "block", height: sealed, tip };
        let headers = (cx.members.base().height.saturating_add(1)..=sealed)
            .rev()
            .map_while(|height| ledger.header(height));
        let proposers = headers.map(|header| header.proposer);
        let setup = Setup {
            instance: cx.members.instance(),
            committee: committee.clone(),
            me,
            key: key.clone(),
            base: cx.members.base().clone(),
            stable: ledger.header(sealed).ok_or(missing)?,
            stable_seal: ledger.store().seal(sealed).filter(|_| sealed > cx.members.base().height),
            proposers: proposers.take(committee.size().saturating_mul(PROPOSERS_A_MEMBER)).collect(),
            durable: tip,
            base_timeout: Duration::from_millis(ledger.parameters().base_timeout_ms),
            max_timeout: Duration::from_millis(ledger.parameters().max_timeout_ms),
            seed: self.seed,
        };
        let (nodes, offset) = (cx.members.nodes().to_vec(), self.offset);
        Ok(Some(Launch { now, setup, nodes, offset, records: self.records.list }))
    }

    /// Whether pruning, which follows the latest written seal, has deleted blocks that a setup at the older height
    /// `sealed` reads. The engine then starts when the later seal is durable.
    pub(crate) fn is_overtaken_by_pruning<S: Store>(cx: &Context<S>, sealed: Height) -> bool {
        let (store, proposers) =
            (cx.ledger.store(), cx.members.committee().size().saturating_mul(PROPOSERS_A_MEMBER));
        let first_read = sealed.saturating_add(1).saturating_sub(proposers as u64);
        store.oldest_receipts() > first_read && store.sealed_tip() > sealed
    }
}
