//! The queries for the locks of cross-shard transactions, and for those in doubt.

use super::Reader;
use crate::api::backend::tracker::phase_of_step;
use witan_ledger::Store;
use witan_ledger::locks::{Delta, Mode};
use witan_ledger::records::in_doubt;
use witan_ledger::records::reading::{self, LockPlace, StoredLock};
use witan_rpc::RpcError;
use witan_rpc::encoding::Blob;
use witan_rpc::parameter::IdText;
use witan_rpc::server::{LockNext, LockSlice};
use witan_rpc::view::{InDoubtPage, LockMode, LockView};
use witan_types::{GroupId, Height, Key};

/// The maximum number of transaction records scanned per page, including finished ones that hold no locks.
const MAX_RECORDS: usize = 1_024;

impl Reader {
    pub(crate) fn read_locks(
        &self,
        group: GroupId,
        from: Option<LockNext>,
        limit: usize,
    ) -> Result<LockSlice, RpcError> {
        let from = from.map(|LockNext { record, key }| LockPlace { record: Key(record), key: Key(key) });
        if from.as_ref().is_some_and(|from| !from.is_of_a_transaction()) {
            return Err(RpcError::CursorInvalid);
        }
        let owns = |key: &Key| self.ledgers.group_of(key) == group;
        self.ledgers.read_current(group, |store| {
            let (locks, next) = reading::locks(store, &owns, from.as_ref(), limit, MAX_RECORDS);
            let next = next.map(|LockPlace { record, key }| LockNext { record: record.0, key: key.0 });
            Ok(LockSlice { items: locks.into_iter().map(|lock| view(lock, store)).collect(), next })
        })
    }

    pub(crate) fn read_in_doubt(
        &self,
        group: GroupId,
        other: GroupId,
        from: Option<Height>,
    ) -> Result<InDoubtPage, RpcError> {
        self.ledgers.read_current(group, |store| {
            let prepared = if from.is_none() { in_doubt::prepared(store, other) } else { Vec::new() };
            let applied = in_doubt::applied(store, &self.ledgers.directory(), other, from);
            Ok(InDoubtPage {
                prepared: prepared.into_iter().map(IdText).collect(),
                applied: applied.ids.into_iter().map(IdText).collect(),
                next: applied.next,
                pruned: applied.is_pruned,
            })
        })
    }
}

fn view(lock: StoredLock, store: &dyn Store) -> LockView {
    let (mode, delta) = match lock.mode {
        Mode::Read => (LockMode::Read, None),
        Mode::Write => (LockMode::Write, None),
        Mode::Add(Delta::Up(amount)) | Mode::BoundedAdd { delta: Delta::Up(amount), .. } => {
            (LockMode::Add, Some(amount.to_string()))
        }
        Mode::Add(Delta::Down(amount)) | Mode::BoundedAdd { delta: Delta::Down(amount), .. } => {
            (LockMode::Add, Some(format!("-{amount}")))
        }
    };
    let (key, since_height) = (Blob::from(lock.key.0), lock.since_height);
    let phase = reading::three_phase_step(store, &lock.id).map(|step| phase_of_step(step).0);
    LockView { key, tx_id: lock.id, mode, delta, since_height, encoding: None, phase }
}
