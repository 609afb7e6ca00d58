//! The client of `witan-rpc`.

use std::time::{Duration, Instant};
use witan_rpc::server::ScanRange;
use witan_rpc::subscriptions::SubscribeEvents;
use witan_rpc::{
    At, Blob, Bookmark, CallView, Client, ClientError, ClientOptions, ContractEvent, ContractView,
    EstimateItem, EstimateView, EventNews, FailedCall, Following, Generation, Lease, Order, Position,
    QueryView, ScanPage, Since, Subscriber, TransactionResult, TxStatusView, WriteError, Writer,
};
use witan_types::{Account, GroupId, Hash, Op, Transaction, TxId};

built!(Bookmark { group: GroupId, height: u64, index: u32, generation: Option<Generation> });
read!(TransactionResult { calls: Vec<CallView>, failed_call: Option<FailedCall> });
read!(CallView { contract: Account, fuel_used: u64, output: Blob, events: Vec<Blob>, first_event: u64 });
read!(FailedCall { op: u8, cause: String, code: Option<u32>, message: String });
read!(ContractView { code_hash: Hash, admin: Option<Account>, version: u128, balance: u128, events: u64 });
read!(QueryView { output: Option<Blob>, fuel_used: Option<u64>, failed_call: Option<FailedCall> });
read!(EstimateView { items: Vec<EstimateItem> });
read!(EstimateItem { op: u8, fuel: u64, withdraw: Option<u128>, failed_call: Option<FailedCall> });
read!(ContractEvent { contract: Account, sequence: u64, data: Blob, tx_id: TxId, next: Position });

signatures! {
    Bookmark::new => fn(Position, Option<Generation>) -> Bookmark;
    Since::Bookmarks => fn(Vec<Bookmark>) -> Since;
    Following::<SubscribeEvents>::bookmarks => fn(&Following<SubscribeEvents>) -> Vec<Bookmark>;
    EventNews::Event => fn(ContractEvent) -> EventNews;
    EstimateView::fill => fn(&EstimateView, &mut [Op], &[usize]);
    Writer::account => fn(&Writer) -> Account;
    WriteError::failed_call => fn(&WriteError) -> Option<&FailedCall>;
    Lease::token_text => fn(&Lease) -> String;
    Lease::valid_until => fn(&Lease) -> Instant;
}

async fn calls(
    client: &Client,
    range: &ScanRange,
    contract: Account,
    tx: &Transaction,
) -> Result<(), ClientError> {
    let _: ScanPage = client.scan_consistently((range, Order::Asc), 1u32, None::<String>).await?;
    let _: ContractView = client.contract(contract, At::Latest).await?;
    let _: QueryView =
        client.query_contract(contract, "method", b"input", Some(contract), At::Latest).await?;
    let _: EstimateView = client.estimate_contracts(tx).await?;
    Ok(())
}

async fn events(
    url: &str,
    options: &ClientOptions,
    contract: Account,
) -> Result<Option<EventNews>, ClientError> {
    let subscriber: Subscriber = Subscriber::connect_with_options(url, options).await?;
    let mut events: Following<SubscribeEvents> = subscriber.events(contract, None::<Since>).await?;
    events.next().await
}

async fn writes(writer: &Writer, bytes: &[u8], ops: Vec<Op>) -> Result<(), WriteError> {
    let (contract, _): (Account, TxStatusView) = writer.deploy(bytes, Some(writer.account()), bytes).await?;
    let _: TxStatusView = writer.call(contract, "method", bytes, 1u128).await?;
    let _: TxStatusView = writer.upgrade(contract, bytes, bytes).await?;
    let lease: Option<Lease> = writer.lock_until(bytes, bytes, Duration::ZERO, async {}).await?;
    if let Some(mut lease) = lease {
        let _: TxStatusView = writer.send_applied(vec![lease.guard()], ops).await?;
        lease.keep_alive_with(|_: &Lease| {}).await;
    }
    writer.locks_settled().await;
    Ok(())
}
