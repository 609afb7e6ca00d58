//! The client of `witan-rpc`.

use std::time::Duration;
use witan_rpc::client::TrustRootsError;
use witan_rpc::server::ScanRange;
use witan_rpc::{
    At, Client, ClientError, ClientOptions, EpochLinks, Lease, MembershipView, MoveList, MoveView, Order,
    ScanItem, ScanPage, SignerPage, SlotLoad, StateValue, Subscriber, TrustRoots, TxStatusView, WriteError,
    WriteRuleList, Writer,
};
use witan_types::{Check, Epoch, GroupId, Op, SecretKey, TxId};

read!(MembershipView { version: u64, protocol: u32, restricted_signers: bool });
read!(MoveList { map_version: u64, items: Vec<MoveView>, next_group: GroupId });
read!(SlotLoad { keys: Vec<u64>, bytes: Vec<u64>, load: Vec<u64>, window_ms: u64 });

signatures! {
    Client::with_options => fn(&str, &ClientOptions) -> Result<Client, ClientError>;
    ClientOptions::timeout => fn(ClientOptions, Duration) -> ClientOptions;
    ClientOptions::token => fn(ClientOptions, Option<&str>) -> ClientOptions;
    ClientOptions::roots => fn(ClientOptions, Option<TrustRoots>) -> ClientOptions;
    TrustRoots::from_pem => fn(&str) -> Result<TrustRoots, TrustRootsError>;
    WriteError::Refused => fn(ClientError) -> WriteError;
    WriteError::NotApplied => fn(Box<TxStatusView>) -> WriteError;
    WriteError::Unknown => fn(TxId, ClientError) -> WriteError;
    WriteError::reason => fn(&WriteError) -> Option<&str>;
    WriteError::is_conflict => fn(&WriteError) -> bool;
    Lease::token => fn(&Lease) -> u128;
    Lease::guard => fn(&Lease) -> Check;
}

async fn calls(client: &Client, range: &ScanRange, cursor: Option<String>) -> Result<(), ClientError> {
    let _: Subscriber = client.subscriber().await?;
    let _: ScanPage = client.scan_in_order((range, Order::Asc), 1u32, cursor.clone(), At::Latest).await?;
    let _: EpochLinks = client.epoch_links(Epoch(1)).await?;
    let _: MembershipView = client.membership().await?;
    let _: SignerPage = client.signers(cursor).await?;
    let _: WriteRuleList = client.write_rules().await?;
    let _: MoveList = client.moves().await?;
    let _: SlotLoad = client.slot_load(GroupId(1)).await?;
    Ok(())
}

async fn writes(nodes: Vec<Client>, secret: SecretKey, key: &[u8], ops: Vec<Op>) -> Result<(), WriteError> {
    let writer: Writer = Writer::connect(nodes, secret).await?;
    let _: Option<Lease> = writer.try_lock(key, key, Duration::ZERO).await?;
    let mut lease: Lease = writer.lock(key, key, Duration::ZERO).await?;
    let _: Option<StateValue> = writer.holder(key).await?;
    let _: Option<TxStatusView> = writer.update(&[key], |_: &[ScanItem]| ops.clone()).await?;
    let _: TxStatusView = writer.send(vec![lease.guard()], ops).await?;
    let _: usize = writer.delete_prefix(key, &[lease.guard()], |_: usize| {}).await?;
    lease.keep_alive().await;
    let _: bool = lease.release().await?;
    Ok(())
}
