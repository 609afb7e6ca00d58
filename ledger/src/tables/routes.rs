//! Routes: which group handles which keys in one attempt of a transaction.
//!
//! Slot maps differ between groups and change while an attempt is undecided. All groups must still apply the same
//! partition, or a write would be lost or applied twice, so the coordinator fixes it for each attempt.

use crate::model::messages::two_phase::Route;
use crate::model::records::{Record, Records};
use crate::model::slots::SlotMap;
use std::collections::BTreeMap;
use std::fmt::Debug;
use witan_types::{GroupId, Key, Transaction, TxId};

/// The routes of the attempts that a group coordinates or has prepared. An attempt without one follows the slot map of
/// genesis, so messages and records are unchanged until a slot moves.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Routes {
    genesis: SlotMap,
    explicit: BTreeMap<TxId, Route>,
    changes: Records,
}

impl Routes {
    pub(crate) fn new(genesis: SlotMap) -> Routes {
        Routes { genesis, explicit: BTreeMap::new(), changes: Records::default() }
    }

    /// The route of a new attempt under `map`, if it needs to be stated.
    pub(crate) fn plan(&self, transaction: &Transaction, map: &SlotMap) -> Option<Route> {
        let route = map.has_moved().then(|| Route::of(transaction, map))?;
        route.differs_from(&self.genesis).then_some(route)
    }

    /// The group that handles a key under a stated route, or else under genesis.
    pub(crate) fn owner_by(&self, route: Option<&Route>, key: &Key) -> Option<GroupId> {
        route.map_or_else(|| Some(self.genesis.owner(key)), |route| route.owner(key))
    }

    /// The group that handles a key in a transaction's current attempt.
    pub(crate) fn owner(&self, id: &TxId, key: &Key) -> Option<GroupId> {
        self.owner_by(self.explicit.get(id), key)
    }

    pub(crate) fn set(&mut self, id: TxId, route: Option<Route>) {
        if let Some(route) = route {
            self.changes.put(Record::Route(id), &route);
            self.restore(id, route);
        } else if self.explicit.remove(&id).is_some() {
            self.changes.delete(Record::Route(id));
        }
    }

    pub(crate) fn restore(&mut self, id: TxId, route: Route) {
        self.explicit.insert(id, route);
    }

    pub(crate) fn flush(&mut self, records: &mut Records) {
        records.append(&mut self.changes);
    }
}
