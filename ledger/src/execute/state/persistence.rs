//! The tables as records: collecting a block's changes, and reading stored ones back.

use super::GroupState;
use crate::execute::runner::Part;
use crate::model::error::LedgerError;
use crate::model::messages::two_phase::Route;
use crate::model::records::{Record, Records};
use crate::model::value::{Entry, Value};
use crate::tables::coordinator::{CoordinatorRecord, CoordinatorStage};
use crate::tables::locks::Holder;
use crate::tables::participant::{ParticipantRecord, ParticipantStage};
use witan_types::{Key, Transaction, TxId, Wire as _};

impl GroupState {
    /// Takes every table's changes.
    pub(super) fn flush(&mut self) -> Records {
        let mut records = Records::default();
        // Without `..`, a new table cannot be forgotten.
        let GroupState {
            group: _,
            ownership,
            routes,
            moves,
            configuration,
            epochs,
            registry,
            access,
            expiries,
            channels,
            repairs,
            locks,
            coordinator,
            participant,
            attempts,
            verdicts,
            effects,
        } = self;
        ownership.flush(&mut records);
        routes.flush(&mut records);
        moves.flush(&mut records);
        configuration.flush(&mut records);
        epochs.flush(&mut records);
        registry.flush(&mut records);
        access.flush(&mut records);
        expiries.flush(&mut records);
        channels.flush(&mut records);
        repairs.flush(&mut records);
        locks.flush(&mut records);
        coordinator.flush(&mut records);
        participant.flush(&mut records);
        attempts.flush(&mut records);
        verdicts.flush(&mut records);
        effects.flush(&mut records);
        records
    }

    /// Restores a stored entry, if it is a record. Entries must come in ascending order, followed by
    /// [`GroupState::restored`].
    ///
    /// # Errors
    /// If the record is unreadable, which means that the disk is damaged.
    pub(crate) fn restore(&mut self, key: &Key, entry: &Entry) -> Result<(), LedgerError> {
        let (Some(record), Value::Record(bytes)) = (Record::of(key), &entry.value) else { return Ok(()) };
        self.read(record, bytes).map_err(|why| LedgerError::Record { key: key.clone(), why })
    }

    fn read(&mut self, record: Record, bytes: &[u8]) -> Result<(), String> {
        let result = match record {
            Record::Coordinator(id) => return self.restore_coordinator(id, bytes),
            Record::Participant(id) => return self.restore_participant(id, bytes),
            Record::Ended(height) => self.participant.restore_ended(height, bytes),
            Record::Route(id) => Route::decode(bytes).map(|route| self.routes.restore(id, route)),
            Record::Effects(id) => self.effects.restore(id, bytes),
            Record::Attempt(_) => self.attempts.restore(bytes),
            Record::Verdict(case) => self.verdicts.restore(case, bytes),
            Record::Repair(other) => self.repairs.restore(other, bytes),
            Record::Claim(id) => self.locks.restore_claim(id, bytes),
            Record::Expiry(_) => self.expiries.restore(bytes),
            Record::Incoming(_) | Record::Outgoing(_) | Record::Sent(..) | Record::Fence(_) => {
                self.channels.restore(record, bytes)
            }
            Record::Approval(_) | Record::Configuration | Record::Parameters | Record::Shards => {
                self.configuration.restore(record, bytes)
            }
            Record::OwnEpoch | Record::Generation => self.epochs.restore(record, bytes),
            Record::Signer(_) | Record::Restricted | Record::OpenBudget | Record::WriteRules => {
                self.access.restore(record, bytes)
            }
            Record::Handoff(_) | Record::Owners => self.ownership.restore(record, bytes),
            Record::Markers | Record::Transfer(_) | Record::Backlog(..) | Record::Inherited(_) => {
                self.moves.restore(record, bytes)
            }
            Record::Epoch(..)
            | Record::Group(_)
            | Record::Roster
            | Record::Recovery(..)
            | Record::Move(_)
            | Record::Shard(_)
            | Record::Founding(_)
            | Record::View(..)
            | Record::Spares(_)
            | Record::Rebalancer
            | Record::SlotMap
            | Record::Validator(_) => self.registry.restore(record, bytes),
        };
        result.map_err(|error| error.to_string())
    }

    fn restore_coordinator(&mut self, id: TxId, bytes: &[u8]) -> Result<(), String> {
        let record = CoordinatorRecord::decode(bytes).map_err(|error| error.to_string())?;
        if let CoordinatorStage::Preparing { taken_at_ms, .. }
        | CoordinatorStage::Precommitted { taken_at_ms, .. } = record.stage
        {
            self.restore_locks(
                Holder { id, attempt: record.attempt },
                &record.transaction.transaction,
                taken_at_ms,
            )?;
        }
        self.coordinator.restore(id, record);
        Ok(())
    }

    fn restore_participant(&mut self, id: TxId, bytes: &[u8]) -> Result<(), String> {
        let record = ParticipantRecord::decode(bytes).map_err(|error| error.to_string())?;
        if let ParticipantStage::Prepared { taken_at_ms, transaction, .. } = &record.stage {
            self.restore_locks(
                Holder { id, attempt: record.attempt },
                &transaction.transaction,
                *taken_at_ms,
            )?;
        }
        self.participant.restore(id, record, &self.locks);
        Ok(())
    }

    fn restore_locks(&mut self, holder: Holder, transaction: &Transaction, at_ms: u64) -> Result<(), String> {
        let part = Part::Attempt(&self.routes, holder.id);
        let modes =
            part.modes(transaction, &self.ownership, self.group.planted).ok_or("its deltas overflow")?;
        self.locks.restore(holder, &modes, at_ms).map_err(|error| error.to_string())
    }

    /// Ends the restoration, whose steps are no changes.
    pub(crate) fn restored(&mut self) {
        self.locks.set_prepare_timeout(self.configuration.parameters().prepare_timeout_ms);
        self.locks.take_freed();
        self.flush();
    }
}
