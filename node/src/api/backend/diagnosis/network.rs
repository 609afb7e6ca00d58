//! Queries for node status, mempools, peers, consensus state and validators.

use super::Diagnosis;
use crate::api::backend::errors::not_started;
use crate::api::backend::ledgers::SYNCING_BLOCKS;
use crate::api::backend::ledgers::is_syncing;
use crate::runtime::shared::View;
use witan_ledger::Store as _;
use witan_replica::host::state_sync::{SyncPhase, SyncProgress};
use witan_rpc::RpcError;
use witan_rpc::parameter::At;
use witan_rpc::view::{
    ConsensusStatusView, Direction, GroupStatus, Health, MempoolView, NetInfo, NodeStatus, PeerView,
    ReadPoint, StateSyncPhase, StateSyncView, ValidatorSetView, ValidatorView,
};
use witan_storage::LedgerStore;
use witan_types::{GroupId, Hash, ValidatorIndex};

impl Diagnosis {
    pub(crate) fn read_status(&self) -> Result<NodeStatus, RpcError> {
        let Health { ready, reasons, .. } = self.read_health();
        let views = self.ledgers.shared.views();
        let describe = |view: &View| {
            let group = view.status.group;
            let status = self.unguarded.inspect(group, |store| self.group_status(view, store));
            status.ok_or_else(|| self.ledgers.remote.not_hosted(group))?
        };
        Ok(NodeStatus {
            version: env!("CARGO_PKG_VERSION").into(),
            name: Some(self.own_name()),
            node_id: self.ledgers.node,
            validator: self.ledgers.own_place(),
            chain: self.ledgers.chain,
            incarnation: self.ledgers.incarnation,
            devnet: self.ledgers.genesis.devnet,
            ready,
            reasons,
            groups: views.iter().map(|view| describe(view)).collect::<Result<_, _>>()?,
            peers: self.network.peers().len(),
        })
    }

    /// A group's state sync, unless nothing but a peer's unverified claim says that this node is behind.
    pub(crate) fn sync_progress(&self, view: &View) -> Option<SyncProgress> {
        let sealed = view.status.sealed;
        self.ledgers.shared.sync_progress(view.status.group).filter(|progress| {
            let verified_height = progress.height.filter(|_| progress.keys > 0);
            sealed == 0
                || is_syncing(view)
                || progress.phase == SyncPhase::Installing
                || verified_height > Some(sealed.saturating_add(SYNCING_BLOCKS))
        })
    }

    /// A hosted group's latest flushed block, even if a recovery has discarded it.
    pub(crate) fn own_tip(&self, group: GroupId) -> Result<ReadPoint, RpcError> {
        let outcome = self.unguarded.inspect(group, |store| store.outcome(store.tip()?)).flatten();
        outcome
            .map(|it| ReadPoint { group, height: it.height, block_id: it.block_id })
            .ok_or_else(not_started)
    }

    fn group_status(&self, view: &View, store: &LedgerStore) -> Result<GroupStatus, RpcError> {
        let status = &view.status;
        // Report the latest flushed block, so that the reported height is readable.
        let progress = self.sync_progress(view);
        // While a snapshot is installed the ledger has no block, and the status keeps the last one.
        let last =
            ReadPoint { group: status.group, height: status.tip.height, block_id: status.outcome.block_id };
        let is_abandoned = self.ledgers.stores.verdicts().is_abandoned(status.group);
        let latest = self.own_tip(status.group).or_else(|error| {
            if progress.is_some() || is_abandoned || self.ledgers.stores.is_closed(status.group) {
                Ok(last)
            } else {
                Err(error)
            }
        })?;
        let root = |height| {
            let outcome = store
                .outcome(height)
                .or_else(|| Some(status.outcome.clone()).filter(|it| it.height == height));
            outcome.map_or(Hash::ZERO, |outcome| outcome.state_root)
        };
        let sealed_height = store.tip().map_or(status.sealed, |_| store.sealed_tip());
        Ok(GroupStatus {
            group: status.group,
            engine: status.engine,
            faults: status.engine.faults(),
            height: latest.height,
            block_id: latest.block_id,
            state_root: root(latest.height),
            sealed_height,
            sealed_state_root: root(sealed_height),
            view: view_of(status).0,
            leader: view_of(status).1,
            validators: status.epoch.members.len(),
            connected_validators: status.connected_validators.len(),
            mempool: status.mempool_count,
            syncing: is_syncing(view)
                || self.ledgers.stores.is_catching_up(status.group)
                || progress.is_some()
                || is_abandoned,
            oldest_height: store.floor(),
            state_sync: progress.map(state_sync_view),
            epoch: Some(status.epoch.epoch),
            standing: Some(super::membership::standing_of(status)),
            leader_name: view_of(status)
                .1
                .and_then(|it| Some(status.epoch.members.get(it.at())?.name.clone())),
        })
    }

    pub(crate) fn read_mempools(&self, group: Option<GroupId>) -> Result<Vec<MempoolView>, RpcError> {
        let views = match group {
            Some(group) => vec![self.ledgers.view(group)?],
            None => self.ledgers.shared.views(),
        };
        let mempool = |view: &View| MempoolView {
            group: view.status.group,
            transactions: view.status.mempool_count,
            bytes: view.status.mempool_bytes,
            max_transactions: self.mempool.max_transactions,
            max_bytes: self.mempool.max_bytes,
        };
        Ok(views.iter().map(|view| mempool(view)).collect())
    }

    pub(crate) fn read_net_info(&self) -> NetInfo {
        let peers = self.network.peers();
        NetInfo {
            node_id: self.ledgers.node,
            listen: vec![self.network.listen_address().to_string()],
            peers: peers.len(),
            validators: peers.iter().filter(|peer| peer.validator).count(),
            permissioned: self.ledgers.genesis.permissioned,
        }
    }

    pub(crate) fn read_peers(&self) -> Vec<PeerView> {
        let view = |peer: witan_p2p::PeerInfo| PeerView {
            node_id: peer.node,
            name: self.ledgers.validator_name(&peer.node),
            validator: self.ledgers.place(&peer.node),
            address: Some(peer.address.to_string()),
            direction: Some(if peer.inbound { Direction::Inbound } else { Direction::Outbound }),
            round_trip_us: peer.rtt.and_then(|taken| u64::try_from(taken.as_micros()).ok()),
            suspicion: Some(peer.suspicion),
            version: Some(peer.version).filter(|version| !version.is_empty()),
        };
        self.network.peers().into_iter().map(view).collect()
    }

    pub(crate) fn read_consensus(&self, group: GroupId) -> Result<ConsensusStatusView, RpcError> {
        let view = self.ledgers.view(group)?;
        let status = &view.status;
        let consensus = status.consensus.as_ref();
        Ok(ConsensusStatusView {
            group,
            engine: status.engine,
            faults: status.engine.faults(),
            epoch: status.epoch.epoch,
            view: view_of(status).0,
            leader: view_of(status).1,
            decided_height: consensus.map_or(status.tip.height, |consensus| consensus.decided),
            certified_height: consensus.map_or(status.tip.height, |consensus| consensus.certified),
            executed_height: status.tip.height,
            sealed_height: status.sealed,
            consecutive_timeouts: consensus.map_or(0, |consensus| consensus.consecutive_timeouts),
            timed_out: consensus.map(|consensus| consensus.timed_out.clone()).unwrap_or_default(),
            timer_running: consensus.is_some_and(|consensus| consensus.timer_running),
            view_members: status.view.map(|view| view.members.iter().collect()),
        })
    }

    pub(crate) fn read_validators(&self, group: GroupId, at: At) -> Result<ValidatorSetView, RpcError> {
        let view = self.ledgers.view(group)?;
        let at = self.ledgers.stored_point(group, at)?;
        let header = self.ledgers.read(group, |store| Ok(store.header(at.height)))?;
        let (directory, running) = (self.ledgers.directory(), &*view.status.epoch);
        let epoch = header.map(|it| if it.height == 0 { directory.first_epoch(group) } else { it.epoch });
        let entry = match epoch.filter(|epoch| *epoch != running.epoch) {
            Some(epoch) => directory
                .epoch(group, epoch)
                .ok_or_else(|| RpcError::not_found(format!("epoch {epoch} of group {group}")))?,
            None => running,
        };
        let voters =
            view.status.connected_validators.iter().filter_map(|index| running.members.get(index.at()));
        let committee = &entry.committee;
        let entries = entry.members.iter().zip(0_u16..);
        let validators = entries.map(|(entry, place)| ValidatorView {
            index: ValidatorIndex(place),
            name: entry.name.clone(),
            key: Hash(entry.key.0),
            node_id: entry.node,
            connected: voters.clone().any(|voter| voter.key == entry.key),
        });
        Ok(ValidatorSetView {
            at,
            epoch: entry.epoch,
            faults: entry.engine.faults(),
            max_faulty: committee.max_faulty(),
            quorum: committee.quorum(),
            validators: validators.collect(),
        })
    }
}

/// A group's view and leader. Under primary-backup a node knows them without running the engine.
pub(crate) fn view_of(status: &witan_replica::GroupStatus) -> (u64, Option<ValidatorIndex>) {
    let own = status.consensus.as_ref().map(|consensus| (consensus.view, consensus.leader));
    status.view.map(|view| (view.number, Some(view.primary))).or(own).unwrap_or((0, None))
}

fn state_sync_view(progress: SyncProgress) -> StateSyncView {
    let SyncProgress { phase, height, keys, total_keys, bytes, sources } = progress;
    let phase = match phase {
        SyncPhase::Blocked => StateSyncPhase::Blocked,
        SyncPhase::Waiting => StateSyncPhase::Waiting,
        SyncPhase::Preparing => StateSyncPhase::Preparing,
        SyncPhase::Downloading => StateSyncPhase::Downloading,
        SyncPhase::Installing => StateSyncPhase::Installing,
    };
    StateSyncView { phase, height, keys, total_keys, bytes, sources }
}
