//! The server of `witan-rpc`, with backends defined outside the crate.

use jsonrpsee::core::async_trait;
use serde_json::Value;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use witan_rpc::server::{
    AdminBackend, Backend, BlockSlice, EvidenceFrom, EvidenceSlice, FaultWanted, Followed, Heights,
    HistoryFrom, HistorySlice, ListFrom, LockNext, LockSlice, NewsSlice, ScanNext, ScanRange, ScanSlice,
    TransactionSlice, Trial,
};
use witan_rpc::{
    AccountTransaction, AccountView, At, BlockView, ConfigurationView, ConsensusStatusView, EpochView,
    Explanation, FaultView, GenesisView, Health, KeyShardView, LightBlockView, ManyValues, MempoolView,
    NetInfo, NodeStatus, Order, PeerView, RpcConfig, RpcError, RpcServer, RpcStartError, ScanItem, SealView,
    ShardView, SimulationView, SlotView, StateValue, TransactionDetail, TxStatusView, ValidatorSetView,
    VersionView, Wait,
};
use witan_types::{Account, Epoch, GroupId, Height, Key, NodeId, SignedTransaction, TxId};

async fn serve(backend: Arc<dyn Backend>) -> Result<RpcServer, RpcStartError> {
    witan_rpc::start(RpcConfig { max_batch: 1u32, ..RpcConfig::default() }, Arc::new(Proxy(backend))).await
}

struct Proxy(Arc<dyn Backend>);

impl Followed for Proxy {
    fn heads(&self, group: Option<GroupId>) -> Result<Heights, RpcError> {
        self.0.heads(group)
    }
    fn hosts_all(&self) -> Result<(), RpcError> {
        self.0.hosts_all()
    }
    fn committed(&self) -> watch::Receiver<Heights> {
        self.0.committed()
    }
    fn sealed(&self) -> watch::Receiver<Heights> {
        self.0.sealed()
    }
    fn traced(&self, id: &TxId) -> Option<TxStatusView> {
        self.0.traced(id)
    }
    fn decided_for(
        &self,
        account: &Account,
        group: GroupId,
        height: Height,
        skip: u32,
    ) -> Result<NewsSlice<AccountTransaction>, RpcError> {
        self.0.decided_for(account, group, height, skip)
    }
    fn changed(
        &self,
        prefix: &[u8],
        group: GroupId,
        height: Height,
        skip: u32,
    ) -> Result<NewsSlice<ScanItem>, RpcError> {
        self.0.changed(prefix, group, height, skip)
    }
}

#[async_trait]
impl Backend for Proxy {
    fn health(&self) -> Health {
        self.0.health()
    }
    async fn status(&self) -> Result<NodeStatus, RpcError> {
        self.0.status().await
    }
    async fn explanation(&self) -> Result<Explanation, RpcError> {
        self.0.explanation().await
    }
    async fn set_fault(&self, wanted: FaultWanted) -> Result<u64, RpcError> {
        self.0.set_fault(wanted).await
    }
    async fn faults(&self) -> Result<Vec<FaultView>, RpcError> {
        self.0.faults().await
    }
    async fn clear_faults(&self, id: Option<u64>) -> Result<Vec<u64>, RpcError> {
        self.0.clear_faults(id).await
    }
    fn version(&self) -> VersionView {
        self.0.version()
    }
    fn genesis(&self) -> GenesisView {
        self.0.genesis()
    }
    async fn configuration(&self) -> Result<ConfigurationView, RpcError> {
        self.0.configuration().await
    }
    async fn block(&self, group: GroupId, at: At, txs: TransactionDetail) -> Result<BlockView, RpcError> {
        self.0.block(group, at, txs).await
    }
    async fn blocks(
        &self,
        group: GroupId,
        from: Option<Height>,
        order: Order,
        limit: usize,
    ) -> Result<BlockSlice, RpcError> {
        self.0.blocks(group, from, order, limit).await
    }
    async fn seal(&self, group: GroupId, height: Height) -> Result<SealView, RpcError> {
        self.0.seal(group, height).await
    }
    async fn light_block(&self, group: GroupId, at: At) -> Result<LightBlockView, RpcError> {
        self.0.light_block(group, at).await
    }
    async fn epoch(&self, group: GroupId, epoch: Option<Epoch>, prove: bool) -> Result<EpochView, RpcError> {
        self.0.epoch(group, epoch, prove).await
    }
    async fn submit(
        &self,
        tx: SignedTransaction,
        wait: Wait,
        timeout: Duration,
    ) -> Result<TxStatusView, RpcError> {
        self.0.submit(tx, wait, timeout).await
    }
    async fn submit_batch(&self, txs: Vec<SignedTransaction>) -> Vec<Result<TxStatusView, RpcError>> {
        self.0.submit_batch(txs).await
    }
    async fn transaction(&self, id: TxId) -> Result<TxStatusView, RpcError> {
        self.0.transaction(id).await
    }
    async fn proved_transaction(&self, id: TxId) -> Result<TxStatusView, RpcError> {
        self.0.proved_transaction(id).await
    }
    async fn transactions(
        &self,
        account: Option<Account>,
        group: Option<GroupId>,
        from: Option<Vec<ListFrom>>,
        limit: usize,
    ) -> Result<TransactionSlice, RpcError> {
        self.0.transactions(account, group, from, limit).await
    }
    async fn simulate(&self, trial: Trial) -> Result<SimulationView, RpcError> {
        self.0.simulate(trial).await
    }
    async fn history(
        &self,
        key: Key,
        from: Option<HistoryFrom>,
        limit: usize,
    ) -> Result<HistorySlice, RpcError> {
        self.0.history(key, from, limit).await
    }
    async fn evidence(&self, from: Option<EvidenceFrom>, limit: usize) -> Result<EvidenceSlice, RpcError> {
        self.0.evidence(from, limit).await
    }
    async fn state(&self, key: Key, at: At, prove: bool) -> Result<StateValue, RpcError> {
        self.0.state(key, at, prove).await
    }
    async fn slot(&self, slot: u16, at: At, prove: bool) -> Result<SlotView, RpcError> {
        self.0.slot(slot, at, prove).await
    }
    async fn states(&self, keys: Vec<Key>, at: At) -> Result<ManyValues, RpcError> {
        self.0.states(keys, at).await
    }
    async fn strict_states(&self, keys: Vec<Key>) -> Result<ManyValues, RpcError> {
        self.0.strict_states(keys).await
    }
    async fn scan(
        &self,
        from: Option<ScanNext>,
        range: ScanRange,
        limit: usize,
        at: At,
    ) -> Result<ScanSlice, RpcError> {
        self.0.scan(from, range, limit, at).await
    }
    fn shards(&self) -> Vec<ShardView> {
        self.0.shards()
    }
    fn shard_of(&self, key: &Key) -> KeyShardView {
        self.0.shard_of(key)
    }
    async fn locks(
        &self,
        group: GroupId,
        from: Option<LockNext>,
        limit: usize,
    ) -> Result<LockSlice, RpcError> {
        self.0.locks(group, from, limit).await
    }
    async fn account(&self, account: Account, at: At) -> Result<AccountView, RpcError> {
        self.0.account(account, at).await
    }
    async fn mempools(&self, group: Option<GroupId>) -> Result<Vec<MempoolView>, RpcError> {
        self.0.mempools(group).await
    }
    async fn net_info(&self) -> Result<NetInfo, RpcError> {
        self.0.net_info().await
    }
    async fn peers(&self) -> Result<Vec<PeerView>, RpcError> {
        self.0.peers().await
    }
    async fn consensus(&self, group: GroupId) -> Result<ConsensusStatusView, RpcError> {
        self.0.consensus(group).await
    }
    async fn validators(&self, group: GroupId, at: At) -> Result<ValidatorSetView, RpcError> {
        self.0.validators(group, at).await
    }
}

struct AdminProxy(Arc<dyn AdminBackend>);

#[async_trait]
impl AdminBackend for AdminProxy {
    async fn add_peer(&self, peer: &str) -> Result<NodeId, RpcError> {
        self.0.add_peer(peer).await
    }
    async fn remove_peer(&self, node: NodeId) -> Result<(), RpcError> {
        self.0.remove_peer(node).await
    }
    async fn set_log_filter(&self, filter: &str) -> Result<(), RpcError> {
        self.0.set_log_filter(filter).await
    }
    async fn pause_voting(&self, paused: bool) -> Result<(), RpcError> {
        self.0.pause_voting(paused).await
    }
    async fn shut_down(&self) -> Result<(), RpcError> {
        self.0.shut_down().await
    }
    async fn debug_bundle(&self) -> Result<Value, RpcError> {
        self.0.debug_bundle().await
    }
}
