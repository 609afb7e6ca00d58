//! Routes: which group handles which keys in one attempt of a transaction.
//!
//! Slot maps differ between groups and change while an attempt is undecided. All groups must still apply the same
//! partition, or a write would be lost or applied twice, so the coordinator fixes it for each attempt.

use crate::execute::keys;
use crate::locks::MAX_KEYS;
use crate::records::{Record, Records};
use crate::slots::{SlotMap, slot_of};
use borsh::{BorshDeserialize, BorshSerialize};
use std::collections::{BTreeMap, BTreeSet};
use witan_types::codec::bounded;
use witan_types::{GroupId, Key, Transaction, TxId, Wire};

/// The group of each slot that a transaction uses, by ascending slot.
#[derive(Clone, PartialEq, Eq, Debug, BorshSerialize, BorshDeserialize)]
pub struct Route(#[borsh(deserialize_with = "bounded::<MAX_KEYS, _, _>")] Vec<(u16, GroupId)>);

impl Wire for Route {
    const MAX_BYTES: usize = 4 + 6 * MAX_KEYS;
}

impl Route {
    /// The route of a transaction under a slot map.
    pub fn of(transaction: &Transaction, map: &SlotMap) -> Route {
        let slots: BTreeSet<u16> = keys(transaction).map(|key| slot_of(&key)).collect();
        Route(slots.into_iter().map(|slot| (slot, map.owner_of_slot(slot))).collect())
    }

    /// The group that handles a key, if the route names its slot.
    pub fn owner(&self, key: &Key) -> Option<GroupId> {
        let at = self.0.binary_search_by_key(&slot_of(key), |(slot, _)| *slot).ok()?;
        self.0.get(at).map(|(_, group)| *group)
    }
}

/// The routes of the attempts that a group coordinates or has prepared. An attempt without one follows the slot map of
/// genesis, so messages and records are unchanged until a slot moves.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Routes {
    genesis: SlotMap,
    explicit: BTreeMap<TxId, Route>,
}

impl Routes {
    pub(crate) fn new(genesis: SlotMap) -> Routes {
        Routes { genesis, explicit: BTreeMap::new() }
    }

    /// The route of a new attempt under `map`, if it needs to be stated.
    pub(crate) fn plan(&self, transaction: &Transaction, map: &SlotMap) -> Option<Route> {
        let route = map.has_moved().then(|| Route::of(transaction, map))?;
        route.0.iter().any(|(slot, group)| self.genesis.owner_of_slot(*slot) != *group).then_some(route)
    }

    /// The group that handles a key under a stated route, or else under genesis.
    pub(crate) fn owner_by(&self, route: Option<&Route>, key: &Key) -> Option<GroupId> {
        route.map_or_else(|| Some(self.genesis.owner(key)), |route| route.owner(key))
    }

    /// The group that handles a key in a transaction's current attempt.
    pub(crate) fn owner(&self, id: &TxId, key: &Key) -> Option<GroupId> {
        self.owner_by(self.explicit.get(id), key)
    }

    pub(crate) fn set(&mut self, id: TxId, route: Option<Route>, records: &mut Records) {
        if let Some(route) = route {
            records.put(Record::Route(id), &route);
            self.restore(id, route);
        } else if self.explicit.remove(&id).is_some() {
            records.delete(Record::Route(id));
        }
    }

    pub(crate) fn restore(&mut self, id: TxId, route: Route) {
        self.explicit.insert(id, route);
    }
}
