//! The effects of the prepared transactions' contract ops. They last as long as those transactions' locks.

use crate::model::effects::Effects;
use crate::model::records::{Record, Records};
use std::collections::BTreeMap;
use std::sync::Arc;
use witan_types::codec::encoded_length;
use witan_types::{CodecError, TxId, Wire as _};

/// The size from which no more contract ops are prepared.
const MAX_BYTES: usize = 64 * 1024 * 1024;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct EffectsTable {
    transactions: BTreeMap<TxId, Arc<Effects>>,
    bytes: usize,
    changes: Records,
}

impl EffectsTable {
    pub(crate) fn get(&self, id: &TxId) -> Option<&Arc<Effects>> {
        self.transactions.get(id)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&TxId, &Arc<Effects>)> {
        self.transactions.iter()
    }

    pub(crate) fn is_full(&self) -> bool {
        self.bytes >= MAX_BYTES
    }

    /// Keeps a transaction's effects, unless it has none.
    pub(crate) fn put(&mut self, id: TxId, effects: Effects) {
        if !effects.0.is_empty() {
            self.remove(&id);
            self.changes.put(Record::Effects(id), &effects);
            self.insert(id, effects);
        }
    }

    pub(crate) fn remove(&mut self, id: &TxId) {
        if let Some(effects) = self.transactions.remove(id) {
            self.bytes -= encoded_length(&*effects);
            self.changes.delete(Record::Effects(*id));
        }
    }

    pub(crate) fn restore(&mut self, id: TxId, bytes: &[u8]) -> Result<(), CodecError> {
        Effects::decode(bytes).map(|effects| self.insert(id, effects))
    }

    fn insert(&mut self, id: TxId, effects: Effects) {
        self.bytes += encoded_length(&effects);
        self.transactions.insert(id, Arc::new(effects));
    }

    /// The mutant [`PlantedFault::RestartLosesEffects`](crate::model::faults::PlantedFault::RestartLosesEffects).
    #[cfg(any(test, feature = "planted-faults"))]
    pub(crate) fn lose_writes(&mut self) {
        let effects = self.transactions.values_mut().flat_map(|effects| &mut Arc::make_mut(effects).0);
        effects.for_each(|effect| effect.writes.clear());
    }

    pub(crate) fn flush(&mut self, records: &mut Records) {
        records.append(&mut self.changes);
    }
}
