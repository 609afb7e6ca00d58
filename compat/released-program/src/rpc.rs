//! The client of `witan-rpc`.

use std::time::Duration;
use witan_rpc::server::ScanRange;
use witan_rpc::{
    AccountView, At, Blob, BlockNews, BlockPage, BlockView, Client, ClientError, ConfigurationView,
    EpochView, EvidencePage, GenesisView, GroupStatus, HistoryPage, KeyShardView, LockPage, ManyValues,
    NodeStatus, Order, PeerView, ProofView, ReadPoint, RpcError, ScanItem, ScanPage, SealView, ShardView,
    SimulationView, Since, SlotView, StateNews, StateValue, Subscriber, TransactionDetail, TransactionPage,
    TransactionState, TxStatusView, ValidatorSetView, ValueView, Wait,
};
use witan_types::{
    Account, BlockId, ChainId, EngineKind, Epoch, GroupId, Hash, NodeId, SignedTransaction, TxId,
};

built!(ScanRange { start: Vec<u8>, end: Option<Vec<u8>> });
read!(TxStatusView {
    tx_id: TxId, status: TransactionState, group: Option<GroupId>, height: Option<u64>, sealed: bool, applied: bool,
    proof: Option<ProofView>,
});
read!(StateValue { key: Blob, value: Option<ValueView>, version: u128, at: ReadPoint, proof: Option<ProofView> });
read!(ScanItem { key: Blob, value: Option<ValueView>, version: u128 });
read!(ManyValues { items: Vec<ScanItem>, at: Vec<ReadPoint> });
read!(NodeStatus { version: String, node_id: NodeId, chain: ChainId, ready: bool, groups: Vec<GroupStatus> });
read!(GroupStatus { group: GroupId, engine: EngineKind, height: u64, state_root: Hash, sealed_height: u64 });
read!(BlockView {
    group: GroupId,
    height: u64,
    block_id: BlockId,
    parent: BlockId,
    epoch: Epoch,
    time_ms: u64
});
read!(SealView { group: GroupId, height: u64, block_id: BlockId, state_root: Hash, receipts_root: Hash });
read!(KeyShardView { slot: u16, group: GroupId });

signatures! {
    Client::new => fn(&str) -> Result<Client, ClientError>;
    Client::with_timeout => fn(&str, Duration) -> Result<Client, ClientError>;
    Client::with_token => fn(&str, &str) -> Result<Client, ClientError>;
    ClientError::rpc => fn(&ClientError) -> Option<&RpcError>;
    RpcError::code => fn(&RpcError) -> i32;
    RpcError::retryable => fn(&RpcError) -> bool;
    At::Height => fn(u64) -> At;
    ValueView::Bytes => fn(Blob) -> ValueView;
    ValueView::List => fn(Vec<Blob>) -> ValueView;
    ValueView::Counter => fn(i128) -> ValueView;
    ValueView::Balance => fn(u128) -> ValueView;
    Blob::bytes => fn(&Blob) -> &[u8];
}

async fn calls(client: &Client, tx: &SignedTransaction, account: Account) -> Result<(), ClientError> {
    let (group, key, cursor): (GroupId, &[u8], Option<String>) = (GroupId(1), b"key", None);
    let _: NodeStatus = client.status().await?;
    let _: GenesisView = client.genesis().await?;
    let _: ConfigurationView = client.configuration().await?;
    let _: TxStatusView = client.submit(tx, Wait::Applied, Duration::ZERO).await?;
    let _: Vec<Result<(TxId, TransactionState), ClientError>> = client.submit_batch(vec![vec![0u8]]).await?;
    let _: TxStatusView = client.transaction(tx.id()).await?;
    let _: TxStatusView = client.proved_transaction(tx.id()).await?;
    let _: TransactionPage = client.transactions(Some(account), Some(group), 1u32, cursor.clone()).await?;
    let _: SimulationView = client.simulate(tx).await?;
    let _: StateValue = client.state(key, At::Sealed, true).await?;
    let _: StateValue = client.strict_state(key).await?;
    let _: ManyValues = client.states(&[key], At::Latest).await?;
    let _: ManyValues = client.strict_states(&[key]).await?;
    let _: ScanPage = client.scan(&ScanRange::prefix(key.to_vec()), 1u32, cursor.clone(), At::Latest).await?;
    let _: SlotView = client.slot(0u16, At::Sealed, true).await?;
    let _: HistoryPage = client.history(key, 1u32, cursor.clone()).await?;
    let _: AccountView = client.account(account, At::Latest).await?;
    let _: BlockView = client.block(group, At::Latest, TransactionDetail::Full).await?;
    let _: BlockPage = client.blocks(group, Some(1u64), Order::Asc, 1u32, cursor.clone()).await?;
    let _: SealView = client.seal(group, 1u64).await?;
    let _: EpochView = client.epoch(group, Some(Epoch(0)), true).await?;
    let _: Vec<ShardView> = client.shards().await?;
    let _: KeyShardView = client.shard_of(key).await?;
    let _: LockPage = client.locks(group, 1u32, cursor.clone()).await?;
    let _: EvidencePage = client.evidence(1u32, cursor).await?;
    let _: Vec<PeerView> = client.peers().await?;
    let _: ValidatorSetView = client.validators(group, At::Latest).await?;
    Ok(())
}

async fn subscriptions(url: &str) -> Result<(), ClientError> {
    let subscriber = Subscriber::connect(url).await?;
    let _: Option<BlockNews> =
        subscriber.blocks(Some(GroupId(1)), Some(Since::Height(1u64))).await?.next().await?;
    let _: Option<StateNews> = subscriber.state(b"prefix", None).await?.next().await?;
    Ok(())
}

fn retry_after_ms(error: &ClientError) -> Option<u64> {
    match error {
        ClientError::Rpc(
            RpcError::MempoolFull { retry_after_ms } | RpcError::RateLimited { retry_after_ms },
        ) => Some(*retry_after_ms),
        _ => None,
    }
}
