//! The engine's recovery state, which is kept until the ledger is complete enough to start it.

use crate::context::Context;
use std::time::Duration;
use witan_consensus::engine::{Engine, PROPOSERS_A_MEMBER, Seq, Setup};
use witan_ledger::{LedgerError, Store};
use witan_types::{Header, Height, Wire};

#[derive(Debug)]
pub(crate) struct Startup {
    /// The records depend on the blocks up to this height.
    pub(crate) stable: Height,
    pub(crate) records: Vec<(Seq, Vec<u8>)>,
    /// The block before the epoch's first.
    pub(crate) base: Header,
    pub(crate) seed: u64,
}

impl Startup {
    /// Builds the engine's setup for a ledger sealed up to `sealed`. Returns `None` if this node does not vote.
    pub(crate) fn setup<S: Store>(
        &self,
        cx: &Context<S>,
        sealed: Height,
    ) -> Result<Option<Setup>, LedgerError> {
        let Some((me, key)) = cx.members.signer() else { return Ok(None) };
        let (ledger, committee, tip) = (&cx.ledger, cx.members.committee(), cx.ledger.tip().height);
        let missing = LedgerError::Missing { what: "block", height: sealed, tip };
        let headers =
            (self.base.height.saturating_add(1)..=sealed).rev().map_while(|height| ledger.header(height));
        let proposers = headers.map(|header| header.proposer);
        Ok(Some(Setup {
            instance: cx.members.instance(),
            committee: committee.clone(),
            me,
            key: key.clone(),
            base: self.base.clone(),
            stable: ledger.header(sealed).ok_or(missing)?,
            stable_seal: ledger.store().seal(sealed),
            proposers: proposers.take(committee.size().saturating_mul(PROPOSERS_A_MEMBER)).collect(),
            durable: tip,
            base_timeout: Duration::from_millis(ledger.parameters().base_timeout_ms),
            max_timeout: Duration::from_millis(ledger.parameters().max_timeout_ms),
            seed: self.seed,
        }))
    }

    /// Whether pruning, which follows the latest written seal, has deleted blocks that a setup at the older height
    /// `sealed` reads. The engine then starts when the later seal is durable.
    pub(crate) fn is_overtaken_by_pruning<S: Store>(cx: &Context<S>, sealed: Height) -> bool {
        let (store, proposers) =
            (cx.ledger.store(), cx.members.committee().size().saturating_mul(PROPOSERS_A_MEMBER));
        let first_read = sealed.saturating_add(1).saturating_sub(proposers as u64);
        store.oldest_receipts() > first_read && store.sealed_tip() > sealed
    }

    /// # Panics
    /// If a record does not decode: voting without it could cause equivocation.
    pub(crate) fn decode_records<E: Engine>(&self) -> Vec<(Seq, E::Record)> {
        let decode = |(seq, bytes): &(Seq, Vec<u8>)| match E::Record::decode(bytes) {
            Ok(record) => (*seq, record),
            Err(error) => panic!("cannot decode this node's consensus record {seq}: {error}"),
        };
        self.records.iter().map(decode).collect()
    }
}
