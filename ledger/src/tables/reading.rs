//! Queries on the records of a flushed ledger, for any thread. An unreadable record counts as absent: no ledger opens
//! over one.

pub mod configuration;
pub mod in_doubt;
pub mod transactions;

use super::participant::{ParticipantRecord, ParticipantStage};
use crate::model::records::Record;
use crate::model::value::Value;
use crate::store::Store;
use witan_types::{TxId, Wire};

/// The transactions across groups that a stored ledger holds open, and how: pending at their coordinator, prepared and not
/// decided, or with a verdict that is not confirmed.
pub fn open_transactions(store: &dyn Store) -> Vec<(TxId, &'static str)> {
    let mut open = Vec::new();
    store.visit_entries(&mut |key, entry| match (Record::of(&key), entry.value) {
        (Some(Record::Coordinator(id)), _) => open.push((id, "pending")),
        (Some(Record::Verdict(case)), _) => open.push((case.id, "unconfirmed")),
        (Some(Record::Participant(id)), Value::Record(bytes)) => {
            let stage = ParticipantRecord::decode(&bytes).map(|record| record.stage);
            if let Ok(ParticipantStage::Prepared { .. }) = stage {
                open.push((id, "prepared"));
            }
        }
        _ => {}
    });
    open
}

pub(super) fn read<T: Wire>(store: &dyn Store, record: Record) -> Option<T> {
    let Value::Record(bytes) = store.entry(&record.key())?.value else { return None };
    T::decode(&bytes).ok()
}
