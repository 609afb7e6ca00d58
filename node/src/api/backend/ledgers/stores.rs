//! The backend's only access to the stores. Each is lent to a closure, under the host's verdicts.

use crate::api::backend::errors::{catching_up, installing, reopening, unconfirmed};
use crate::remote::discarded;
use crate::topology::{Topology, possible_groups};
use std::collections::BTreeMap;
use std::sync::Arc;
use witan_ledger::Store as _;
use witan_replica::{Eligibility, Withheld};
use witan_rpc::RpcError;
use witan_storage::{LedgerStore, Storage};
use witan_types::GroupId;

/// The hosted ledgers, even if they are withheld. Only the guards and the reports on this node hold one, in private
/// fields, and no handler has the [`Storage`] to make another.
#[derive(Debug)]
pub(crate) struct UnguardedStores {
    /// A handle for the ledger of each possible group.
    all: BTreeMap<GroupId, LedgerStore>,
    topology: Topology,
}

impl UnguardedStores {
    pub(crate) fn new(storage: &Storage, topology: Topology) -> UnguardedStores {
        UnguardedStores {
            all: possible_groups().map(|group| (group, storage.ledger(group))).collect(),
            topology,
        }
    }

    /// `None` if the group is not hosted.
    pub(crate) fn inspect<T>(&self, group: GroupId, inspect: impl FnOnce(&LedgerStore) -> T) -> Option<T> {
        self.all.get(&group).filter(|_| self.topology.hosts(group)).map(inspect)
    }
}

/// The ledgers of the hosted groups.
#[derive(Debug)]
pub(crate) struct Stores {
    pub(super) unguarded: UnguardedStores,
    pub(crate) topology: Topology,
}

impl Stores {
    pub(crate) fn new(storage: &Storage, topology: Topology) -> Stores {
        Stores { unguarded: UnguardedStores::new(storage, topology.clone()), topology }
    }

    pub(crate) fn hosted(&self) -> Vec<GroupId> {
        self.topology.hosted.get().iter().copied().collect()
    }

    pub(crate) fn verdicts(&self) -> Arc<Eligibility> {
        self.topology.eligibility.get()
    }

    /// Reads a ledger, and fails unless it could be served throughout. `None` if the group is not hosted.
    pub(super) fn read<T>(
        &self,
        group: GroupId,
        read: impl FnOnce(&LedgerStore) -> T,
    ) -> Option<Result<T, RpcError>> {
        self.unguarded.inspect(group, |store| {
            let before = self.verdicts();
            before.may_serve_history(group).map_err(|why| self.refusal(group, why))?;
            let result = read(store);
            self.require_open_since(&before, group).map(|()| result)
        })
    }

    /// Looks for evidence in a ledger. `None` proves nothing, since the ledger may be remote or withheld.
    pub(crate) fn find<T>(&self, group: GroupId, find: impl FnOnce(&LedgerStore) -> Option<T>) -> Option<T> {
        self.read(group, find)?.ok()?
    }

    /// Like [`Stores::find`], in all hosted ledgers.
    pub(crate) fn find_any<T>(&self, find: impl Fn(GroupId, &LedgerStore) -> Option<T>) -> Option<T> {
        self.topology.hosted.get().iter().find_map(|group| self.find(*group, |store| find(*group, store)))
    }

    /// Fails unless a ledger could be served from `before` until now, as an answer that combines several reads needs.
    pub(crate) fn require_open_since(&self, before: &Eligibility, group: GroupId) -> Result<(), RpcError> {
        let now = self.verdicts();
        let same = if now.closings(group) == before.closings(group) { Ok(()) } else { Err(Withheld::Closed) };
        let verdict = now.may_serve_history(group).and(before.may_serve_history(group)).and(same);
        verdict.map_err(|why| self.refusal(group, why))
    }

    /// Fails unless a ledger's tip may stand for its group's current state. The root group's always may, because a node
    /// has no other source for it.
    pub(crate) fn require_current(&self, verdicts: &Eligibility, group: GroupId) -> Result<(), RpcError> {
        match verdicts.may_serve_latest(group) {
            Err(Withheld::CatchingUp) if group == GroupId::ROOT => Ok(()),
            verdict => verdict.map_err(|why| self.refusal(group, why)),
        }
    }

    pub(crate) fn is_catching_up(&self, shard: GroupId) -> bool {
        shard != GroupId::ROOT && self.verdicts().may_serve_latest(shard) == Err(Withheld::CatchingUp)
    }

    pub(crate) fn is_closed(&self, group: GroupId) -> bool {
        self.verdicts().may_serve_history(group) == Err(Withheld::Closed)
    }

    pub(super) fn refusal(&self, group: GroupId, why: Withheld) -> RpcError {
        match why {
            Withheld::Abandoned => discarded(group),
            // A ledger has no block during an installation, which takes too long to wait for.
            Withheld::Closed if self.unguarded.all.get(&group).is_some_and(|it| it.tip().is_none()) => {
                installing()
            }
            Withheld::Closed => reopening(),
            Withheld::CatchingUp => catching_up(group),
            Withheld::Unconfirmed => unconfirmed(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::runtime::groups::tests::{RootHost, genesis};
    use witan_ledger::Directory;

    #[test]
    fn a_read_during_or_across_a_closing_is_refused() {
        let (mut node, group) = (RootHost::new(), GroupId::ROOT);
        let stores = Stores::new(&node.storage, Topology::new(Directory::first(&genesis()), [group]));
        let publish = |node: &RootHost| stores.topology.eligibility.set(Arc::clone(node.host.eligibility()));
        publish(&node);
        let across = stores.read(group, |_| {
            node.host.remove_group(group);
            publish(&node);
            assert!(stores.read(group, |_| ()).unwrap().is_err());
            node.open();
            publish(&node);
        });
        assert_eq!(across.unwrap().unwrap_err().reason(), "SYNCING");
        assert_eq!(stores.read(group, |_| ()), Some(Ok(())));
        assert_eq!(stores.read(GroupId(1), |_| ()), None);
    }
}
