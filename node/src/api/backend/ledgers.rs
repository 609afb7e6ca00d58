//! This node's ledgers, with the checks that every request shares: who holds a key, and which heights may be served.

mod ownership;
mod recoveries;
mod retries;
mod shards;
mod stores;

pub(super) use recoveries::lineage;
pub(super) use retries::with_retries;
pub(crate) use stores::{Stores, UnguardedStores};

use super::errors::{catching_up, installing, needs_protocol, not_started};
use super::expensive::ExpensiveReads;
use crate::remote::RemoteGroups;
use crate::runtime::Command;
use crate::runtime::shared::{Shared, View};
use std::collections::BTreeMap;
use std::sync::mpsc::SyncSender;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::time::Instant;
use witan_ledger::directory::Validator;
use witan_ledger::execute::groups_of;
use witan_ledger::{Directory, Store as _};
use witan_replica::Event;
use witan_replica::host::state_sync::SyncPhase;
use witan_rpc::parameter::At;
use witan_rpc::view::{Incarnation, ReadPoint};
use witan_rpc::{NotReady, RpcError};
use witan_storage::LedgerStore;
use witan_types::{
    ChainId, Genesis, GroupId, Height, IdentifiedTransaction, NodeId, PublicKey, ValidatorIndex,
};

/// What this node knows of each group. It depends on no other part of the backend.
#[derive(Debug)]
pub(crate) struct Ledgers {
    pub(crate) node: NodeId,
    /// The public validator keys.
    pub(crate) keys: Vec<PublicKey>,
    pub(crate) genesis: Genesis,
    pub(crate) chain: ChainId,
    pub(crate) incarnation: Option<Incarnation>,
    pub(crate) shared: Arc<Shared>,
    pub(crate) stores: Stores,
    /// The groups that this node does not host.
    pub(crate) remote: Arc<RemoteGroups>,
    pub(crate) expensive: ExpensiveReads,
    pub(crate) commands: SyncSender<Command>,
    /// The block of each group whose seal the event loop was last asked for.
    pub(crate) awaited_seals: Mutex<BTreeMap<GroupId, Height>>,
}

/// The lag in blocks beyond which a node counts as catching up.
pub(super) const SYNCING_BLOCKS: u64 = 16;

pub(super) fn is_syncing(view: &View) -> bool {
    view.status.sealed_elsewhere > view.status.sealed.saturating_add(SYNCING_BLOCKS)
}

/// The heights of a ledger's last block and last sealed block.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Tips {
    pub(crate) latest: Option<Height>,
    pub(crate) sealed: Height,
}

impl Ledgers {
    /// Reads a hosted ledger, and fails unless it could be served throughout.
    pub(crate) fn read<T>(
        &self,
        group: GroupId,
        read: impl FnOnce(&LedgerStore) -> Result<T, RpcError>,
    ) -> Result<T, RpcError> {
        self.stores
            .read(group, read)
            .unwrap_or_else(|| self.require_served(group).and(Err(self.remote.not_hosted(group))))?
    }

    /// Like [`Ledgers::read`], for an answer that presents the tip as the group's current state.
    pub(crate) fn read_current<T>(
        &self,
        group: GroupId,
        read: impl FnOnce(&LedgerStore) -> Result<T, RpcError>,
    ) -> Result<T, RpcError> {
        self.read(group, |store| {
            self.stores.require_current(&self.stores.verdicts(), group)?;
            self.require_read_floor(group, store.tip().unwrap_or(0))?;
            read(store)
        })
    }

    pub(crate) fn require_readable(&self, group: GroupId) -> Result<(), RpcError> {
        self.read(group, |_| Ok(()))
    }

    pub(crate) fn require_current(&self, group: GroupId) -> Result<(), RpcError> {
        self.read_current(group, |_| Ok(()))
    }

    /// Fails if a proof for `at` would present an unconfirmed tip as current, while peers may yet be connecting.
    pub(crate) fn require_confirmed(&self, group: GroupId, at: At) -> Result<(), RpcError> {
        if group == GroupId::ROOT || matches!(at, At::Height(_)) {
            return Ok(());
        }
        let verdict = self.stores.verdicts().may_prove_latest(self.shared.now().tick, group);
        verdict.map_err(|why| self.stores.refusal(group, why))
    }

    /// Fails while a ledger is being replaced. Planners would take it for missing in a report on all groups.
    pub(crate) fn require_complete(&self) -> Result<(), RpcError> {
        let is_replaced = |group| self.require_readable(group) == Err(installing());
        if self.stores.hosted().into_iter().any(is_replaced) { Err(installing()) } else { Ok(()) }
    }

    /// Also answers for a closed ledger, so that subscriptions and waiting submissions outlast a rewind.
    pub(crate) fn tips(&self, group: GroupId) -> Result<Tips, RpcError> {
        let tips =
            self.stores.unguarded.inspect(group, |it| Tips { latest: it.tip(), sealed: it.sealed_tip() });
        self.require_served(group)?;
        tips.ok_or_else(|| self.remote.not_hosted(group))
    }

    pub(crate) fn view(&self, group: GroupId) -> Result<Arc<View>, RpcError> {
        if self.remote.has(group) {
            return Err(self.remote.not_hosted(group));
        }
        let view = self.shared.view(group);
        view.ok_or_else(|| RpcError::not_found(format!("group {group} on this node")))
    }

    /// For each running group, the longest wait of a transaction that this node must forward.
    pub(crate) fn backlog_ages(&self) -> BTreeMap<GroupId, Duration> {
        let age = |group: GroupId| {
            let hosted = self.shared.view(group).map_or(Duration::ZERO, |view| view.status.backlog_age);
            (group, hosted.max(self.remote.backlog_age(group)))
        };
        self.directory().shards().chain([GroupId::ROOT]).map(age).collect()
    }

    /// One lying peer can start a state sync, so it counts only if the group is known to be ahead.
    pub(crate) fn is_fetching_state(&self, group: GroupId) -> bool {
        let is_behind = |view: Arc<View>| view.status.sealed_elsewhere > view.status.sealed;
        self.shared.sync_progress(group).is_some_and(|progress| {
            progress.phase == SyncPhase::Installing || self.shared.view(group).is_some_and(is_behind)
        })
    }

    /// Resolves `at` for a read of state. The tip of a shard that is catching up is refused.
    pub(crate) fn point(&self, group: GroupId, at: At) -> Result<ReadPoint, RpcError> {
        if matches!(at, At::Height(_)) {
            return self.stored_point(group, at);
        }
        let point = self.read_current(group, |_| self.stored_point(group, at))?;
        self.require_read_floor(group, point.height).map(|()| point)
    }

    /// No read may be older than one that was forwarded. A retired shard is exempt, because it gets no further blocks.
    fn require_read_floor(&self, group: GroupId, height: Height) -> Result<(), RpcError> {
        let is_older = height < self.remote.read_floor(group) && !self.directory().is_retired(group);
        if is_older { Err(catching_up(group)) } else { Ok(()) }
    }

    /// Resolves `at` among this node's blocks, however far behind they are.
    pub(crate) fn stored_point(&self, group: GroupId, at: At) -> Result<ReadPoint, RpcError> {
        self.read(group, |store| {
            let tip = store.tip().ok_or_else(not_started)?;
            let height = match at {
                At::Latest => tip,
                At::Sealed => store.sealed_tip(),
                At::Height(height) if height > tip => return Err(RpcError::FutureHeight { height: tip }),
                At::Height(height) => height,
            };
            let outcome = store.outcome(height).ok_or_else(|| {
                self.pruned_or(group, height, RpcError::not_found(format!("block {height}")))
            })?;
            self.require_kept(group, height)?;
            Ok(ReadPoint { group, height, block_id: outcome.block_id })
        })
    }

    /// Fails if `height` is pruned. Call it after reading at that height, since pruning may pass it during the read.
    pub(crate) fn require_retained(&self, group: GroupId, height: Height) -> Result<(), RpcError> {
        let oldest_height = self.read(group, |store| Ok(store.floor()))?;
        if height < oldest_height { Err(RpcError::Pruned { oldest_height }) } else { Ok(()) }
    }

    /// Like `require_retained`, for a block's changes and lists. A ledger lacks them for the block of its snapshot.
    pub(crate) fn require_changes(&self, group: GroupId, height: Height) -> Result<(), RpcError> {
        let oldest_height = self.read(group, |store| Ok(store.oldest_changes()))?;
        if height < oldest_height { Err(RpcError::Pruned { oldest_height }) } else { Ok(()) }
    }

    /// The error for data that is missing at `height`.
    pub(crate) fn pruned_or(&self, group: GroupId, height: Height, error: RpcError) -> RpcError {
        self.require_retained(group, height).err().unwrap_or(error)
    }

    pub(crate) fn validator_name(&self, node: &NodeId) -> Option<String> {
        self.directory().validators().iter().find(|entry| entry.node == *node).map(|entry| entry.name.clone())
    }

    pub(crate) fn place(&self, node: &NodeId) -> Option<ValidatorIndex> {
        self.directory().validators().iter().find(|entry| entry.node == *node).map(|entry| entry.place)
    }

    /// This node's index among all validators, if it is one.
    pub(crate) fn own_place(&self) -> Option<ValidatorIndex> {
        let is_own = |entry: &&Validator| entry.node == self.node && self.keys.contains(&entry.key);
        self.directory().validators().iter().find(is_own).map(|entry| entry.place)
    }

    pub(crate) fn directory(&self) -> Arc<Directory> {
        self.stores.topology.directory.get()
    }

    /// Rejects ops and checks that the network does not run yet, where no local mempool does. Members with an older
    /// release would ban this node for forwarding them.
    pub(crate) fn require_protocol(&self, transaction: &witan_types::Transaction) -> Result<(), RpcError> {
        let needed = transaction.protocol();
        let is_premature = transaction.action().is_none() && needed > self.directory().roster().protocol;
        if is_premature { Err(self.unless_behind(needs_protocol(needed))) } else { Ok(()) }
    }

    /// Rejects the forced writes of other signers than the devnet's first account, with the exact cause.
    pub(crate) fn require_forcible(&self, transaction: &witan_types::Transaction) -> Result<(), RpcError> {
        if !transaction.is_forced() {
            return Ok(());
        }
        let expected = match self.genesis.forcing_account() {
            None => "no forced write, because this network is not a devnet".into(),
            Some(account) if account != transaction.signer => {
                format!("a signature of the first genesis account, {account}, which alone may force writes")
            }
            Some(_) => return Ok(()),
        };
        Err(RpcError::parameter("tx", expected))
    }

    /// Withholds a rejection that rests on the network's configuration while this node's copy of it may be outdated.
    pub(crate) fn unless_behind(&self, rejection: RpcError) -> RpcError {
        // An empty replica cannot tell how far behind it is until it hears from its group.
        let views = self.shared.views();
        if views
            .iter()
            .any(|view| is_syncing(view) || (view.status.tip.height == 0 && !view.status.has_quorum))
        {
            let detail = "the node is catching up, and can't tell whether the network admits the transaction";
            return RpcError::NotReady { reason: NotReady::Syncing, detail: detail.into() };
        }
        rejection
    }

    /// Returns the group of a transaction's first key, which admits it and coordinates it if it is cross-shard.
    pub(crate) fn coordinator_of(&self, pooled: &IdentifiedTransaction) -> Result<GroupId, RpcError> {
        let group = groups_of(&pooled.transaction, |key| self.group_of(key)).next();
        group.ok_or_else(|| RpcError::internal("the transaction touches no group"))
    }

    /// Waits for a block's seal; returns false if the deadline passes first.
    pub(crate) async fn is_sealed_by(
        &self,
        group: GroupId,
        height: Height,
        deadline: Instant,
    ) -> Result<bool, RpcError> {
        let mut sealed = self.shared.sealed();
        let reached = sealed.wait_for(|heights| heights.get(&group).is_some_and(|sealed| *sealed >= height));
        if self.tips(group)?.sealed >= height {
            return Ok(true);
        }
        self.hurry_seal(group, height);
        Ok(matches!(tokio::time::timeout_at(deadline, reached).await, Ok(Ok(_))))
    }

    /// Ends the delay of a crash-fault group's shares, once for all clients of a block.
    fn hurry_seal(&self, group: GroupId, height: Height) {
        let is_lazy =
            self.shared.view(group).is_some_and(|view| view.status.engine.faults().trusts_members());
        let awaited = || self.awaited_seals.lock().unwrap_or_else(PoisonError::into_inner);
        if is_lazy && awaited().insert(group, height) != Some(height) {
            // If the queue is full, the shares leave by their timer.
            drop(self.commands.try_send(Command::Step(group, Box::new(Event::SealAwaited(height)))));
        }
    }
}

#[cfg(test)]
pub(super) mod tests;
