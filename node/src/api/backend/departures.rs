//! The finished moves out of each shard. Every subscription needs them twice a second, and they accumulate for good.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use witan_ledger::Directory;
use witan_ledger::moves::{Tenure, departures};
use witan_rpc::server::Departure;
use witan_types::GroupId;

type Tenures = BTreeMap<GroupId, Arc<Tenure>>;

/// The departures that follow from one directory and the tenures of the hosted shards.
#[derive(Debug)]
pub(super) struct Departures {
    directory: Arc<Directory>,
    tenures: Tenures,
    by_source: BTreeMap<GroupId, Vec<Departure>>,
}

impl Departures {
    fn new(directory: Arc<Directory>, tenures: Tenures) -> Departures {
        let describe = |target, arrived_at, frozen_at| Departure { target, arrived_at, frozen_at };
        let by_source = departures(&directory, &tenures, describe);
        Departures { directory, tenures, by_source }
    }

    /// A shard's departures, by ascending move.
    pub(super) fn of(&self, source: GroupId) -> Vec<Departure> {
        self.by_source.get(&source).cloned().unwrap_or_default()
    }
}

/// Keeps the latest [`Departures`].
#[derive(Debug, Default)]
pub(crate) struct DepartureCache(Mutex<Option<Arc<Departures>>>);

impl DepartureCache {
    /// Both inputs are copied on write, so equal addresses mean equal contents.
    pub(super) fn get(&self, directory: &Arc<Directory>, tenures: Tenures) -> Arc<Departures> {
        let mut cached = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        cached.take_if(|it| {
            !Arc::ptr_eq(&it.directory, directory)
                || it.tenures.values().map(Arc::as_ptr).ne(tenures.values().map(Arc::as_ptr))
        });
        Arc::clone(cached.get_or_insert_with(|| Arc::new(Departures::new(Arc::clone(directory), tenures))))
    }
}
