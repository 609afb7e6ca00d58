//! Conversions of ledger values to their RPC views.

use witan_ledger::{AbortReason, Entry, FailureReason, PortableStateProof, Value};
use witan_rpc::encoding::Blob;
use witan_rpc::view::{ReadPoint, ScanItem, StateValue, TransactionState, TxStatusView, ValueView};
use witan_storage::{Ended, LedgerStore};
use witan_types::{Height, Key, TxId};

/// Whether an entry had expired by the block at `height`. The sweep may not have reached it yet.
pub(super) fn has_expired(store: &LedgerStore, entry: &Entry, height: Height) -> bool {
    entry.expires_at_ms().is_some()
        && store.header(height).is_some_and(|header| entry.has_expired(header.time_ms))
}

/// The entry of a proof, unless it had expired by the proof's block.
pub(super) fn proved_entry(proof: &PortableStateProof) -> Option<&Entry> {
    proof.entry.as_ref().filter(|entry| !entry.has_expired(proof.header.header.time_ms))
}

pub(super) fn value_view(value: &Value) -> ValueView {
    match value {
        Value::Bytes(bytes) | Value::Expiring { bytes, .. } => ValueView::Bytes(Blob::from(bytes.clone())),
        Value::List(items) => ValueView::List(items.iter().cloned().map(Blob::from).collect()),
        Value::Counter(count) => ValueView::Counter(*count),
        Value::Balance(balance) => ValueView::Balance(*balance),
        // Records exist only under reserved keys, which clients cannot query.
        Value::Record(bytes) => ValueView::Bytes(Blob::from(bytes.clone())),
    }
}

pub(super) fn version_of(entry: Option<&Entry>) -> u128 {
    entry.map_or(0, |entry| entry.version.0)
}

pub(super) fn size_of_value(value: &Value) -> usize {
    match value {
        Value::Bytes(bytes) | Value::Expiring { bytes, .. } | Value::Record(bytes) => bytes.len(),
        Value::List(items) => items.iter().map(Vec::len).sum(),
        Value::Counter(_) | Value::Balance(_) => size_of::<u128>(),
    }
}

pub(super) fn state_value(key: &Key, entry: Option<&Entry>, at: ReadPoint) -> StateValue {
    let value = entry.map(|entry| value_view(&entry.value));
    let (key, version) = (Blob::from(key.0.clone()), version_of(entry));
    StateValue {
        key,
        value,
        version,
        expires_at_ms: entry.and_then(Entry::expires_at_ms),
        encoding: None,
        at,
        proof: None,
        out_of_touch: false,
    }
}

pub(super) fn scan_item(key: &Key, entry: Option<&Entry>) -> ScanItem {
    let value = entry.map(|entry| value_view(&entry.value));
    ScanItem {
        key: Blob::from(key.0.clone()),
        value,
        version: version_of(entry),
        expires_at_ms: entry.and_then(Entry::expires_at_ms),
        encoding: None,
        provisional: false,
    }
}

/// The size of an item's key and value.
pub(super) fn size_of_item(item: &ScanItem) -> usize {
    item.key.bytes().len()
        + match &item.value {
            Some(ValueView::Bytes(bytes)) => bytes.bytes().len(),
            Some(ValueView::List(items)) => items.iter().map(|item| item.bytes().len()).sum(),
            Some(ValueView::Counter(_) | ValueView::Balance(_)) => size_of::<u128>(),
            None => 0,
        }
}

pub(super) fn accepted(id: TxId) -> TxStatusView {
    TxStatusView::outside_blocks(id, TransactionState::Accepted)
}

pub(super) fn outcome_of(ended: Ended) -> (TransactionState, Option<&'static str>) {
    match ended {
        Ended::Applied => (TransactionState::Committed, None),
        Ended::Failed(reason) => (TransactionState::Failed, Some(FailureReason::name(reason))),
        Ended::Aborted(reason) => (TransactionState::Aborted, Some(AbortReason::name(reason))),
    }
}
