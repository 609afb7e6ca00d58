//! The RPC backend.
//!
//! Reads use the latest flushed state and run on the RPC threads, except expensive ones, which go through [`expensive`].
//! The event loop is queried only for state that it alone holds, and never waits for a client.

mod chain;
mod configuration;
mod departures;
mod expensive;
mod expired;
mod explain;
mod faults;
#[cfg(test)]
pub(crate) mod fixtures;
mod following;
mod listing;
mod locks;
mod membership;
mod moves;
mod network;
mod ownership;
mod proofs;
mod provisional;
mod recoveries;
mod remote_groups;
mod scan;
mod shards;
mod simulate;
mod slot_load;
mod state;
mod status;
mod strict;
mod transactions;

pub(crate) use expensive::ExpensiveReads;
pub(crate) use explain::LockCache;
pub(crate) use simulate::trials;
pub(crate) use strict::{MAX_STRICT_READS, StrictRead, serve_strict_reads};

use crate::chaos::faults::Faults;
use crate::health::disk::DiskWatch;
use crate::ingress::client_signatures::ClientVerifier;
use crate::ingress::signatures::Signatures;
use crate::remote::RemoteGroups;
use crate::runtime::Command;
use crate::runtime::shared::{Shared, View};
use crate::topology::Stores;
use jsonrpsee::core::async_trait;
use ownership::across_moves;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::mpsc::SyncSender;
use std::time::Duration;
use tokio::sync::{Semaphore, mpsc};
use witan_ledger::Directory;
use witan_ledger::directory::Validator;
use witan_ledger::{Origin, Store as _};
use witan_p2p::Network;
use witan_rpc::parameter::{At, Order, TransactionDetail, Wait};
use witan_rpc::server::{
    Backend, BlockSlice, EvidenceFrom, EvidenceSlice, FaultWanted, HistoryFrom, HistoryOwner, HistorySlice,
    ListFrom, LockNext, LockSlice, ScanNext, ScanRange, ScanSlice, TransactionSlice, Trial,
};
use witan_rpc::view::{
    AccountView, BlockView, ConfigurationView, ConsensusStatusView, EpochLinks, EpochView, Explanation,
    FaultView, GenesisView, Health, KeyShardView, LightBlockView, ManyValues, MembershipView, MempoolView,
    MoveList, NetInfo, NodeStatus, PeerView, ReadPoint, RecoveryAccepted, SealView, ShardView, SignerPage,
    SimulationView, SlotLoad, SlotView, StateValue, TxStatusView, ValidatorSetView, VersionView,
};
use witan_rpc::{NotReady, RpcError};
use witan_storage::{ConsensusLog, LedgerStore};
use witan_types::{
    Account, ChainId, EngineKind, Epoch, Genesis, GroupId, Height, Key, NEWEST_PROTOCOL, NodeId, PublicKey,
    SecretKey, SignedTransaction, TxId, ValidatorIndex,
};

/// The retry delay suggested to a client when a queue or the mempool is full.
const RETRY_AFTER_MS: u64 = 200;

/// The node's implementation of [`Backend`].
#[derive(Debug)]
pub(crate) struct NodeBackend {
    pub(crate) name: String,
    pub(crate) node: NodeId,
    /// The node's network identity key, which signs strict reads.
    pub(crate) reader: SecretKey,
    /// The public validator keys.
    pub(crate) keys: Vec<PublicKey>,
    pub(crate) genesis: Genesis,
    pub(crate) chain: ChainId,
    pub(crate) mempool: witan_ledger::Limits,
    pub(crate) shared: Arc<Shared>,
    pub(crate) stores: Stores,
    /// The groups that this node does not host.
    pub(crate) remote: Arc<RemoteGroups>,
    pub(crate) network: Network,
    pub(crate) signatures: Arc<Signatures>,
    /// The queue for verifying client submissions.
    pub(crate) client_verifier: ClientVerifier,
    pub(crate) commands: SyncSender<Command>,
    /// The channel to the task that serves strict reads.
    pub(crate) strict_reads: mpsc::Sender<StrictRead>,
    /// The source of equivocation evidence.
    pub(crate) log: ConsensusLog,
    pub(crate) expensive: ExpensiveReads,
    /// The cached lock list for explanations.
    pub(crate) lock_cache: LockCache,
    pub(crate) departures: departures::DepartureCache,
    /// Limits concurrent transaction simulations.
    pub(crate) trials: Arc<Semaphore>,
    pub(crate) disk: Arc<DiskWatch>,
    pub(crate) faults: Arc<Faults>,
}

impl NodeBackend {
    fn store(&self, group: GroupId) -> Result<&LedgerStore, RpcError> {
        self.stores
            .get(&group)
            .ok_or_else(|| self.require_served(group).err().unwrap_or_else(|| self.remote.not_hosted(group)))
    }

    fn view(&self, group: GroupId) -> Result<Arc<View>, RpcError> {
        if self.remote.has(group) {
            return Err(self.remote.not_hosted(group));
        }
        let view = self.shared.view(group);
        view.ok_or_else(|| RpcError::not_found(format!("group {group} on this node")))
    }

    /// Resolves `at` to a height and a block id.
    fn point(&self, group: GroupId, at: At) -> Result<ReadPoint, RpcError> {
        let store = self.store(group)?;
        let tip = store.tip().ok_or_else(not_started)?;
        let height = match at {
            At::Latest => tip,
            At::Sealed => store.sealed_tip(),
            At::Height(height) if height > tip => return Err(RpcError::FutureHeight { height: tip }),
            At::Height(height) => height,
        };
        let outcome = store
            .outcome(height)
            .ok_or_else(|| self.pruned_or(group, height, RpcError::not_found(format!("block {height}"))))?;
        self.require_kept(group, height)?;
        Ok(ReadPoint { group, height, block_id: outcome.block_id })
    }

    /// Fails if `height` is pruned. Call it after reading at that height, since pruning may pass it during the read.
    fn require_retained(&self, group: GroupId, height: Height) -> Result<(), RpcError> {
        let oldest_height = self.store(group)?.floor();
        if height < oldest_height { Err(RpcError::Pruned { oldest_height }) } else { Ok(()) }
    }

    /// Withholds the result of a read that names no height, since a ledger is incomplete while a snapshot is installed.
    fn unless_installing<T>(&self, result: Result<T, RpcError>) -> Result<T, RpcError> {
        if self.shared.is_installing() {
            return Err(RpcError::NotReady {
                reason: NotReady::Syncing,
                detail: "the node is installing a snapshot".into(),
            });
        }
        result
    }

    /// Like `require_retained`, for a block's changes and lists. A ledger lacks them for the block of its snapshot.
    fn require_changes(&self, group: GroupId, height: Height) -> Result<(), RpcError> {
        let oldest_height = self.store(group)?.oldest_changes();
        if height < oldest_height { Err(RpcError::Pruned { oldest_height }) } else { Ok(()) }
    }

    /// The error for data that is missing at `height`.
    fn pruned_or(&self, group: GroupId, height: Height, error: RpcError) -> RpcError {
        self.require_retained(group, height).err().unwrap_or(error)
    }

    fn validator_name(&self, node: &NodeId) -> Option<String> {
        self.directory().validators().iter().find(|entry| entry.node == *node).map(|entry| entry.name.clone())
    }

    fn place(&self, node: &NodeId) -> Option<ValidatorIndex> {
        self.directory().validators().iter().find(|entry| entry.node == *node).map(|entry| entry.place)
    }

    /// This node's index among all validators, if it is one.
    fn own_place(&self) -> Option<ValidatorIndex> {
        let is_own = |entry: &&Validator| entry.node == self.node && self.keys.contains(&entry.key);
        self.directory().validators().iter().find(is_own).map(|entry| entry.place)
    }

    fn directory(&self) -> Arc<Directory> {
        self.stores.topology.directory.get()
    }
}

fn stopping() -> RpcError {
    RpcError::NotReady { reason: NotReady::Syncing, detail: "the node is stopping".into() }
}

/// The error for reads before the genesis block is on disk.
fn not_started() -> RpcError {
    RpcError::NotReady { reason: NotReady::Syncing, detail: "the node is starting".into() }
}

#[async_trait]
impl Backend for NodeBackend {
    fn health(&self) -> Health {
        self.read_health()
    }

    async fn status(&self) -> Result<NodeStatus, RpcError> {
        self.read_status()
    }

    async fn explanation(&self) -> Result<Explanation, RpcError> {
        self.expensive.run(|| Ok(self.explain())).await
    }

    async fn set_fault(&self, wanted: FaultWanted) -> Result<u64, RpcError> {
        self.inject_fault(wanted)
    }

    async fn faults(&self) -> Result<Vec<FaultView>, RpcError> {
        Ok(self.list_faults())
    }

    async fn clear_faults(&self, id: Option<u64>) -> Result<Vec<u64>, RpcError> {
        self.end_faults(id)
    }

    fn version(&self) -> VersionView {
        VersionView {
            version: env!("CARGO_PKG_VERSION").into(),
            engines: EngineKind::ALL
                .into_iter()
                .filter(|it| it.protocol() == witan_types::FIRST_PROTOCOL)
                .collect(),
            all_engines: EngineKind::ALL.to_vec(),
            protocol: Some(NEWEST_PROTOCOL),
        }
    }

    fn genesis(&self) -> GenesisView {
        GenesisView::from(self.genesis.clone())
    }

    async fn configuration(&self) -> Result<ConfigurationView, RpcError> {
        self.unless_installing(self.read_configuration())
    }

    async fn block(&self, group: GroupId, at: At, txs: TransactionDetail) -> Result<BlockView, RpcError> {
        self.read_block(group, at, txs)
    }

    async fn blocks(
        &self,
        group: GroupId,
        from: Option<Height>,
        order: Order,
        limit: usize,
    ) -> Result<BlockSlice, RpcError> {
        self.expensive.run(|| self.read_blocks(group, from, order, limit)).await
    }

    async fn seal(&self, group: GroupId, height: Height) -> Result<SealView, RpcError> {
        self.read_seal(group, height)
    }

    async fn light_block(&self, group: GroupId, at: At) -> Result<LightBlockView, RpcError> {
        self.expensive.run(|| self.read_light_block(group, at)).await
    }

    async fn epoch(&self, group: GroupId, epoch: Option<Epoch>, prove: bool) -> Result<EpochView, RpcError> {
        self.unless_installing(self.read_epoch(group, epoch, prove).await)
    }

    async fn epoch_links(&self, from: Epoch) -> Result<EpochLinks, RpcError> {
        self.unless_installing(self.expensive.run(|| self.read_epoch_links(from)).await)
    }

    async fn membership(&self) -> Result<MembershipView, RpcError> {
        self.unless_installing(self.expensive.run(|| self.read_membership()).await)
    }

    async fn signers(&self, from: Option<Account>, limit: usize) -> Result<SignerPage, RpcError> {
        self.unless_installing(self.expensive.run(|| self.read_signers(from, limit)).await)
    }

    async fn recover(&self, certificate: Vec<u8>) -> Result<RecoveryAccepted, RpcError> {
        self.submit_recovery(&certificate).await
    }

    async fn submit(
        &self,
        tx: SignedTransaction,
        wait: Wait,
        timeout: Duration,
    ) -> Result<TxStatusView, RpcError> {
        self.submit_and_wait(Origin::Local, tx, wait, timeout).await.and_then(|status| self.if_kept(status))
    }

    async fn submit_batch(&self, txs: Vec<SignedTransaction>) -> Vec<Result<TxStatusView, RpcError>> {
        self.submit_all(Origin::Local, txs).await.into_iter().map(|status| self.if_kept(status?)).collect()
    }

    async fn submit_from(
        &self,
        client: IpAddr,
        tx: SignedTransaction,
        wait: Wait,
        timeout: Duration,
    ) -> Result<TxStatusView, RpcError> {
        self.submit_and_wait(Origin::Client(client), tx, wait, timeout)
            .await
            .and_then(|status| self.if_kept(status))
    }

    async fn submit_batch_from(
        &self,
        client: IpAddr,
        txs: Vec<SignedTransaction>,
    ) -> Vec<Result<TxStatusView, RpcError>> {
        self.submit_all(Origin::Client(client), txs)
            .await
            .into_iter()
            .map(|status| self.if_kept(status?))
            .collect()
    }

    async fn transaction(&self, id: TxId) -> Result<TxStatusView, RpcError> {
        self.unless_installing(self.read_transaction(id).await).and_then(|status| self.if_kept(status))
    }

    async fn transactions(
        &self,
        account: Option<Account>,
        group: Option<GroupId>,
        from: Option<Vec<ListFrom>>,
        limit: usize,
    ) -> Result<TransactionSlice, RpcError> {
        self.expensive.run(|| self.list_transactions(account, group, from, limit)).await
    }

    async fn simulate(&self, trial: Trial) -> Result<SimulationView, RpcError> {
        self.unless_installing(across_moves(|| self.simulate_trial(trial.clone())).await)
    }

    async fn history(
        &self,
        key: Key,
        from: Option<HistoryFrom>,
        limit: usize,
    ) -> Result<HistorySlice, RpcError> {
        self.history_by_owner(key, from.map(|from| (from, None)), limit).await.map(|(slice, _)| slice)
    }

    async fn history_by_owner(
        &self,
        key: Key,
        from: Option<(HistoryFrom, Option<HistoryOwner>)>,
        limit: usize,
    ) -> Result<(HistorySlice, Option<HistoryOwner>), RpcError> {
        across_moves(|| self.expensive.run(|| self.read_history(&key, from, limit))).await
    }

    async fn evidence(&self, from: Option<EvidenceFrom>, limit: usize) -> Result<EvidenceSlice, RpcError> {
        self.expensive.run(|| self.read_evidence(from, limit)).await
    }

    async fn proved_transaction(&self, id: TxId) -> Result<TxStatusView, RpcError> {
        self.unless_installing(self.prove_transaction(id).await.map(|status| self.flag_in_proof(status)))
            .and_then(|status| self.if_kept(status))
    }

    async fn state(&self, key: Key, at: At, prove: bool) -> Result<StateValue, RpcError> {
        across_moves(|| self.read_value(&key, at, prove)).await
    }

    async fn slot(&self, slot: u16, at: At, prove: bool) -> Result<SlotView, RpcError> {
        across_moves(|| self.read_slot(slot, at, prove)).await
    }

    async fn states(&self, keys: Vec<Key>, at: At) -> Result<ManyValues, RpcError> {
        across_moves(|| self.read_states(&keys, at)).await
    }

    async fn strict_states(&self, keys: Vec<Key>) -> Result<ManyValues, RpcError> {
        self.read_strictly(keys).await
    }

    async fn scan(
        &self,
        from: Option<ScanNext>,
        range: ScanRange,
        limit: usize,
        at: At,
    ) -> Result<ScanSlice, RpcError> {
        self.scan_by_map((from, None), range, limit, at).await.map(|(slice, _)| slice)
    }

    async fn scan_by_map(
        &self,
        (from, map): (Option<ScanNext>, Option<u64>),
        range: ScanRange,
        limit: usize,
        at: At,
    ) -> Result<(ScanSlice, Option<u64>), RpcError> {
        across_moves(|| {
            self.expensive.run(|| self.read_scan((from.clone(), map), (&range, Order::Asc), limit, at))
        })
        .await
    }

    async fn scan_back(
        &self,
        from: (Option<ScanNext>, Option<u64>),
        range: ScanRange,
        limit: usize,
        at: At,
    ) -> Result<(ScanSlice, Option<u64>), RpcError> {
        across_moves(|| self.expensive.run(|| self.read_scan(from.clone(), (&range, Order::Desc), limit, at)))
            .await
    }

    async fn write_rules(&self) -> Result<witan_rpc::WriteRuleList, RpcError> {
        self.unless_installing(self.expensive.run(|| self.read_write_rules()).await)
    }

    async fn moves(&self) -> Result<MoveList, RpcError> {
        self.unless_installing(self.expensive.run(|| Ok(self.read_moves())).await)
    }

    async fn slot_load(&self, group: GroupId) -> Result<SlotLoad, RpcError> {
        self.unless_installing(self.expensive.run(|| self.read_slot_load(group)).await)
    }

    fn shards(&self) -> Vec<ShardView> {
        self.read_shards()
    }

    fn shard_of(&self, key: &Key) -> KeyShardView {
        self.read_shard_of(key)
    }

    async fn locks(
        &self,
        group: GroupId,
        from: Option<LockNext>,
        limit: usize,
    ) -> Result<LockSlice, RpcError> {
        self.unless_installing(self.expensive.run(|| self.read_locks(group, from, limit)).await)
    }

    async fn account(&self, account: Account, at: At) -> Result<AccountView, RpcError> {
        across_moves(|| self.read_account(account, at)).await
    }

    async fn mempools(&self, group: Option<GroupId>) -> Result<Vec<MempoolView>, RpcError> {
        self.read_mempools(group)
    }

    async fn net_info(&self) -> Result<NetInfo, RpcError> {
        Ok(self.read_net_info())
    }

    async fn peers(&self) -> Result<Vec<PeerView>, RpcError> {
        Ok(self.read_peers())
    }

    async fn consensus(&self, group: GroupId) -> Result<ConsensusStatusView, RpcError> {
        self.read_consensus(group)
    }

    async fn validators(&self, group: GroupId, at: At) -> Result<ValidatorSetView, RpcError> {
        self.read_validators(group, at)
    }
}
