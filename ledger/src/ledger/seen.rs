//! Replay protection: the IDs of the executed transactions that have not expired.

use crate::model::error::LedgerError;
use crate::store::Store;
use std::collections::BTreeMap;
use witan_types::{Header, Lookup, TxId};

/// The width of an expiry bucket in milliseconds. Its IDs are forgotten together.
const SPAN_MS: u64 = 4_096;

/// The first half of an ID. A collision takes 2^64 attempts and costs only the signer's own second transaction. A second
/// preimage is infeasible.
type Half = u128;

/// IDs by expiry bucket and table. Callers supply a transaction's expiry, so the set stores nothing but IDs.
#[derive(Clone, Debug, Default)]
pub(super) struct SeenSet {
    spans: BTreeMap<(u64, u8), Lookup<Half, ()>>,
    /// The latest expiry among them. If it has passed, it may differ after a restart.
    pub(super) latest_expiry_ms: u64,
}

impl SeenSet {
    /// The set as it stands after the block `tip`. No transaction may expire more than `max_tx_lifetime_ms` after its
    /// block, so what older blocks executed has expired.
    pub(super) fn rebuild<S: Store>(
        store: &S,
        tip: &Header,
        max_tx_lifetime_ms: u64,
    ) -> Result<SeenSet, LedgerError> {
        let mut seen = SeenSet::default();
        let mut height = tip.height;
        // The base block has no transactions.
        while height > 0 {
            let missing = LedgerError::Missing { what: "block", height, tip: tip.height };
            let time_ms = store.block_header(height).ok_or(missing)?.time_ms;
            if time_ms.saturating_add(max_tx_lifetime_ms) < tip.time_ms {
                break;
            }
            seen.extend(store.expiries(height));
            height -= 1;
        }
        seen.advance(tip.time_ms);
        Ok(seen)
    }

    /// Whether it holds a transaction with this expiry. An expired one may already be forgotten.
    pub(super) fn contains(&self, id: &TxId, expires_at_ms: u64) -> bool {
        self.spans.get(&(span(expires_at_ms), table(id))).is_some_and(|ids| ids.contains(&half(id)))
    }

    /// Like [`SeenSet::contains`], for an unknown expiry.
    pub(super) fn contains_id(&self, id: &TxId) -> bool {
        self.spans.iter().any(|((_, number), ids)| *number == table(id) && ids.contains(&half(id)))
    }

    /// Adds transactions with their expiry times.
    pub(super) fn extend(&mut self, executed: impl IntoIterator<Item = (TxId, u64)>) {
        for (id, expires_at_ms) in executed {
            self.latest_expiry_ms = self.latest_expiry_ms.max(expires_at_ms);
            self.spans.entry((span(expires_at_ms), table(&id))).or_default().insert(half(&id), ());
        }
    }

    /// Forgets spans that have passed at this block time.
    pub(super) fn advance(&mut self, time_ms: u64) {
        while let Some(first) = self.spans.first_entry().filter(|first| first.key().0 < span(time_ms)) {
            first.remove();
        }
    }
}

fn span(expires_at_ms: u64) -> u64 {
    expires_at_ms / SPAN_MS
}

/// One of 16 tables. A resize briefly doubles a table's memory and stalls execution, so their shares of the IDs differ, and
/// they resize one at a time.
fn table(id: &TxId) -> u8 {
    id.0.0[0].isqrt()
}

fn half(id: &TxId) -> Half {
    id.0.0.first_chunk().copied().map_or(0, Half::from_le_bytes)
}
