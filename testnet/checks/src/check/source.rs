//! The checks' interface to a node, limited to the public RPC API.

use super::CheckError;
use crate::workload::Reach;
use std::future::Future;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::time::{sleep, timeout};
use witan_rpc::methods::{CheckPositions, MAX_PAGE};
use witan_rpc::server::ScanRange;
use witan_rpc::{
    At, BlockView, Bookmark, Client, ClientError, ClientOptions, EpochLinks, EpochView, Explanation,
    LockView, NodeStatus, Order, RpcError, SealView, TxStatusView, ValueView, Wait, redact_url,
};
use witan_types::{Epoch, GroupId, Height, TxId};

/// The timeout for a read, or for the start of the response to a submission.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(20);
/// The timeout for `node_status`. A node that misses it at the start is excluded from the check.
const STATUS_TIMEOUT: Duration = Duration::from_secs(5);
/// The maximum number of retries of a rate-limited call.
const MAX_RETRIES: u32 = 50;
/// The maximum number of pages read from a scan or a lock list.
const MAX_PAGES: usize = 200;

/// The prefix of account-owned keys, which include balances.
const ACCOUNTS: &[u8] = b"@";

type Answer<T> = Result<T, ClientError>;

/// The balances listed by a node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Balances {
    /// Each balance as (key, amount).
    pub items: Vec<(Vec<u8>, u128)>,
    /// False if the scan stopped at the page limit.
    pub complete: bool,
}

/// The RPC calls that checks make. [`Node`] implements them for a real node; tests use a fake.
pub trait Source: Reach {
    /// Returns the node's display name.
    fn name(&self) -> &str;
    /// Calls `node_status`.
    fn status(&self) -> impl Future<Output = Answer<NodeStatus>>;
    /// Calls `node_explain`.
    fn explain(&self) -> impl Future<Output = Answer<Explanation>>;
    /// Calls `chain_listBlocks` in ascending order from a height.
    fn blocks(
        &self,
        group: GroupId,
        from: Height,
        limit: u32,
    ) -> impl Future<Output = Answer<Vec<BlockView>>>;
    /// Calls `chain_getSeal`.
    fn seal(&self, group: GroupId, height: Height) -> impl Future<Output = Answer<SealView>>;
    /// Calls `chain_getEpoch`, requesting a proof.
    fn epoch(&self, group: GroupId, epoch: Epoch) -> impl Future<Output = Answer<EpochView>>;
    /// Calls `shard_locks`, following pagination.
    fn locks(&self, group: GroupId) -> impl Future<Output = Answer<Vec<LockView>>>;
    /// Calls `state_scan` over account-owned keys and returns the balances.
    fn balances(&self) -> impl Future<Output = Answer<Balances>>;
    /// Calls `shard_list`. An empty list stands for the shards of genesis.
    fn shards(&self) -> impl Future<Output = Answer<Vec<witan_rpc::ShardView>>> {
        async { Ok(Vec::new()) }
    }
    /// Calls `chain_getEpochLinks`.
    fn epoch_links(&self, _from: Epoch) -> impl Future<Output = Answer<EpochLinks>> {
        async { Err(ClientError::Rpc(RpcError::not_found("epoch links"))) }
    }
    /// Calls `chain_checkPositions`.
    fn check_positions(&self, positions: Vec<Bookmark>) -> impl Future<Output = Answer<Vec<Bookmark>>> {
        async { Ok(positions) }
    }
    /// Returns the error, if the node has refused the token since the previous call of this method.
    fn take_refusal(&self) -> Option<String> {
        None
    }
}

/// A node reached over JSON-RPC.
#[derive(Clone, Debug)]
pub struct Node {
    name: String,
    client: Client,
    refusal: Arc<Mutex<Option<String>>>,
}

impl Node {
    /// Creates a client for the node at `url`, with an access token if the node requires one.
    ///
    /// # Errors
    /// Fails if the URL or token is invalid.
    pub fn new(name: &str, url: &str, token: Option<&str>) -> Result<Node, CheckError> {
        Node::with_options(name, url, &ClientOptions::default().token(token))
    }

    /// Creates a node with a client's settings, such as a private CA. A check uses its own timeout.
    ///
    /// # Errors
    /// As [`Node::new`].
    pub fn with_options(name: &str, url: &str, options: &ClientOptions) -> Result<Node, CheckError> {
        let client = Client::with_options(url, &options.clone().timeout(RESPONSE_TIMEOUT));
        let refuse = |error: ClientError| CheckError::Address { name: name.into(), why: error.to_string() };
        Ok(Node { name: name.into(), client: client.map_err(refuse)?, refusal: Arc::default() })
    }

    /// Retries a rate-limited call after the delay that the node suggests, and records a refusal of the token.
    async fn with_retries<T, F: Future<Output = Answer<T>>>(&self, mut call: impl FnMut() -> F) -> Answer<T> {
        for _ in 0..MAX_RETRIES {
            match call().await {
                Err(ClientError::Rpc(RpcError::RateLimited { retry_after_ms })) => {
                    sleep(Duration::from_millis(retry_after_ms.clamp(1, 1_000))).await;
                }
                answer => return answer.inspect_err(|error| self.record_refusal(error)),
            }
        }
        call().await.inspect_err(|error| self.record_refusal(error))
    }

    fn record_refusal(&self, error: &ClientError) {
        if matches!(error.rpc(), Some(RpcError::Unauthorized | RpcError::Forbidden { .. })) {
            *self.refusal.lock().unwrap_or_else(PoisonError::into_inner) = Some(error.to_string());
        }
    }
}

impl Reach for Node {
    async fn submit(&self, bytes: Vec<u8>, wait: Wait, within: Duration) -> Answer<TxStatusView> {
        self.with_retries(|| Reach::submit(&self.client, bytes.clone(), wait, within)).await
    }

    async fn transaction(&self, id: TxId) -> Answer<TxStatusView> {
        self.with_retries(|| Reach::transaction(&self.client, id)).await
    }

    async fn strict_read(&self, keys: &[Vec<u8>]) -> Answer<Vec<Option<ValueView>>> {
        self.with_retries(|| Reach::strict_read(&self.client, keys)).await
    }
}

impl Source for Node {
    fn name(&self) -> &str {
        &self.name
    }

    fn take_refusal(&self) -> Option<String> {
        self.refusal.lock().unwrap_or_else(PoisonError::into_inner).take()
    }

    async fn shards(&self) -> Answer<Vec<witan_rpc::ShardView>> {
        self.with_retries(|| self.client.shards()).await
    }

    async fn epoch_links(&self, from: Epoch) -> Answer<EpochLinks> {
        self.with_retries(|| self.client.epoch_links(from)).await
    }

    async fn check_positions(&self, positions: Vec<Bookmark>) -> Answer<Vec<Bookmark>> {
        let request = CheckPositions { positions };
        Ok(self.with_retries(|| self.client.call(&request)).await?.positions)
    }

    async fn status(&self) -> Answer<NodeStatus> {
        let silent = || {
            let why = format!("no response within {} s", STATUS_TIMEOUT.as_secs());
            Err(ClientError::Transport { url: redact_url(self.client.url()), why })
        };
        timeout(STATUS_TIMEOUT, self.with_retries(|| self.client.status())).await.unwrap_or_else(|_| silent())
    }

    async fn explain(&self) -> Answer<Explanation> {
        self.with_retries(|| self.client.explain()).await
    }

    async fn blocks(&self, group: GroupId, from: Height, limit: u32) -> Answer<Vec<BlockView>> {
        let page = || self.client.blocks(group, Some(from), Order::Asc, limit, None);
        Ok(self.with_retries(page).await?.items)
    }

    async fn seal(&self, group: GroupId, height: Height) -> Answer<SealView> {
        self.with_retries(|| self.client.seal(group, height)).await
    }

    async fn epoch(&self, group: GroupId, epoch: Epoch) -> Answer<EpochView> {
        self.with_retries(|| self.client.epoch(group, Some(epoch), true)).await
    }

    async fn locks(&self, group: GroupId) -> Answer<Vec<LockView>> {
        let (mut all, mut cursor) = (Vec::new(), None);
        for _ in 0..MAX_PAGES {
            let page = self.with_retries(|| self.client.locks(group, MAX_PAGE, cursor.clone())).await?;
            all.extend(page.items);
            cursor = page.next_cursor;
            if cursor.is_none() {
                break;
            }
        }
        Ok(all)
    }

    async fn balances(&self) -> Answer<Balances> {
        let range = ScanRange::prefix(ACCOUNTS.to_vec());
        let (mut found, mut cursor) = (Balances::default(), None);
        for _ in 0..MAX_PAGES {
            let page = || self.client.scan(&range, MAX_PAGE, cursor.clone(), At::Latest);
            let page = self.with_retries(page).await?;
            found.items.extend(page.items.into_iter().filter_map(|item| match item.value {
                Some(ValueView::Balance(balance)) => {
                    let key: &[u8] = item.key.as_ref();
                    Some((key.to_vec(), balance))
                }
                _ => None,
            }));
            cursor = page.next_cursor;
            if cursor.is_none() {
                found.complete = true;
                break;
            }
        }
        Ok(found)
    }
}
