//! A client that signs and submits transactions, with failover between nodes.

use super::submission::Urgency;
use super::{Client, ClientError, RESPONSE_TIMEOUT};
use crate::error::RpcError;
use crate::methods::MAX_PAGE;
use crate::parameter::{At, Wait};
use crate::server::ScanRange;
use crate::view::{FailedCall, ScanItem, TransactionState, TxStatusView, ValueView};
use std::time::{Duration, SystemTime};
use tokio::time::sleep;
use witan_types::transaction::MAX_OPS;
use witan_types::{Account, ChainId, Check, Key, Op, SecretKey, Transaction, TxId};

/// The lifetime of a transaction under the default parameters.
const LIFETIME: Duration = Duration::from_secs(60);
/// The time for which a request is still retried after a transaction's lifetime.
const GRACE: Duration = Duration::from_secs(10);
const MAX_UPDATE_ATTEMPTS: u32 = 100;
/// The random delay after a conflict doubles up to this many times, from at most 5 ms.
const MAX_BACKOFF_DOUBLINGS: u32 = 7;

/// Why a write is not known to have committed.
#[derive(Debug, Clone, thiserror::Error)]
pub enum WriteError {
    /// A read failed, or the transaction was refused or never sent. It had no effect.
    #[error("{0}; {hint}", hint = .0.hint())]
    Refused(#[from] ClientError),
    /// The transaction failed, was aborted or expired. It had no effect.
    #[error("transaction {} had no effect: {}{}", .0.tx_id, reason_of(.0), call_message(.0))]
    NotApplied(Box<TxStatusView>),
    /// The outcome is unknown. Look it up before signing the same change again.
    #[error("transaction {0} may have committed: {1}")]
    Unknown(TxId, ClientError),
    /// A lock was given back, because block time is behind this clock by this much, over half of its TTL.
    #[error(
        "block time is {0:?} behind this clock, over half of the lock's TTL; synchronize the clocks or raise the TTL"
    )]
    ClockSkew(Duration),
}

fn reason_of(status: &TxStatusView) -> &str {
    status.result.as_ref().and_then(|result| result.reason.as_deref()).unwrap_or(status.status.name())
}

fn failed_call_of(status: &TxStatusView) -> Option<&FailedCall> {
    status.result.as_ref()?.failed_call.as_ref()
}

fn call_message(status: &TxStatusView) -> String {
    failed_call_of(status).map_or(String::new(), |failed| format!(" in op {}: {}", failed.op, failed.message))
}

impl WriteError {
    /// With the reason `CALL_FAILED`: the op that failed, and its cause or the contract's error code.
    pub fn failed_call(&self) -> Option<&FailedCall> {
        if let WriteError::NotApplied(status) = self { failed_call_of(status) } else { None }
    }

    /// The reason for which an executed transaction had no effect, such as `CHECK_FAILED`.
    pub fn reason(&self) -> Option<&str> {
        if let WriteError::NotApplied(status) = self { Some(reason_of(status)) } else { None }
    }

    /// Whether the transaction had no effect because of others or of timing, so that a new one may succeed.
    pub fn is_conflict(&self) -> bool {
        matches!(self.reason(), Some("CHECK_FAILED" | "CONFLICT" | "DEADLINE" | "expired"))
    }
}

pub(super) fn millis(duration: Duration) -> u64 {
    duration.as_millis().try_into().unwrap_or(u64::MAX)
}

pub(super) fn unix_ms() -> u64 {
    SystemTime::UNIX_EPOCH.elapsed().map_or(0, millis)
}

/// An account's connection to a network. After a lost response it resubmits the same signed bytes, so a transaction
/// executes at most once. Clones share their connections.
#[derive(Clone, Debug)]
pub struct Writer {
    pub(super) client: Client,
    key: SecretKey,
    chain: ChainId,
    pub(super) lifetime: Duration,
    /// The network's `maxTxLifetimeMs`.
    pub(super) max_lifetime_ms: u64,
    /// Has a receiver for each lock attempt that is neither complete nor undone.
    pub(super) attempts: tokio::sync::watch::Sender<()>,
}

impl Writer {
    /// Connects to the network of these nodes, to sign with `key`.
    ///
    /// # Errors
    /// If none of them responds within ten seconds.
    pub async fn connect(nodes: Vec<Client>, key: SecretKey) -> Result<Writer, ClientError> {
        let client = Client { retry_for: GRACE, node_timeout: GRACE, ..Client::with_failover(nodes)? };
        let genesis = client.genesis().await?;
        let lifetime = genesis.genesis.parameters.lifetime(LIFETIME);
        Ok(Writer {
            client: Client { retry_for: lifetime + GRACE, node_timeout: RESPONSE_TIMEOUT, ..client },
            key,
            chain: genesis.chain,
            lifetime,
            max_lifetime_ms: genesis.genesis.parameters.max_tx_lifetime_ms,
            attempts: tokio::sync::watch::Sender::new(()),
        })
    }

    /// The client for reads and subscriptions. It stays with the node of the last write, and retries through an outage.
    pub fn client(&self) -> &Client {
        &self.client
    }

    /// The account that signs.
    pub fn account(&self) -> Account {
        Account(self.key.public())
    }

    /// Signs a transaction, and waits until it has committed.
    ///
    /// A contract op with a `fuel` of 0 gets an estimate. If it is a call with a `withdraw` of 0, that is estimated too,
    /// which needs a node that hosts the contract.
    ///
    /// # Errors
    /// If it had no effect, or its outcome is unknown.
    pub async fn send(&self, checks: Vec<Check>, ops: Vec<Op>) -> Result<TxStatusView, WriteError> {
        self.send_in_turn(checks, ops, Wait::Committed).await
    }

    /// Like [`Writer::send`], but waits until every shard has applied its part.
    ///
    /// # Errors
    /// As [`Writer::send`].
    pub async fn send_applied(&self, checks: Vec<Check>, ops: Vec<Op>) -> Result<TxStatusView, WriteError> {
        self.send_in_turn(checks, ops, Wait::Applied).await
    }

    pub(super) fn default_expiry_ms(&self) -> u64 {
        unix_ms().saturating_add(millis(self.lifetime))
    }

    async fn send_in_turn(
        &self,
        checks: Vec<Check>,
        ops: Vec<Op>,
        wait: Wait,
    ) -> Result<TxStatusView, WriteError> {
        let mut transaction = self.draft(checks, ops, self.default_expiry_ms())?;
        self.estimate(&mut transaction).await?;
        let _place = self.client.nodes.place().await;
        // Its lifetime must not pass in the queue.
        transaction.expires_at_ms = self.default_expiry_ms();
        self.sign_and_submit(transaction, wait, None).await
    }

    pub(super) fn draft(
        &self,
        checks: Vec<Check>,
        ops: Vec<Op>,
        expires_at_ms: u64,
    ) -> Result<Transaction, ClientError> {
        let signer = self.account();
        let transaction =
            Transaction { chain: self.chain, signer, salt: rand::random(), expires_at_ms, checks, ops };
        transaction.check_form().map_err(|error| ClientError::Rpc(error.into()))?;
        Ok(transaction)
    }

    /// Does not queue behind other calls.
    pub(super) async fn sign_and_submit(
        &self,
        transaction: Transaction,
        wait: Wait,
        urgency: Option<Urgency>,
    ) -> Result<TxStatusView, WriteError> {
        let signed = transaction.sign(&self.key);
        match self.client.deliver(&signed, wait, self.lifetime + GRACE, urgency).await? {
            status if status.status == TransactionState::Committed => Ok(status),
            status if status.status.is_final() => Err(WriteError::NotApplied(status.into())),
            TxStatusView { status, .. } => {
                let tx_id = signed.id();
                Err(WriteError::Unknown(tx_id, ClientError::Rpc(RpcError::WaitTimeout { tx_id, status })))
            }
        }
    }

    /// Reads up to 128 keys, and commits the ops that `change` derives from them unless one of those keys has changed.
    /// After a conflict it starts again, so `change` must have no side effects. Returns `None` if it returns no ops.
    ///
    /// # Errors
    /// As [`Writer::send`]. The hundredth conflict is returned too.
    pub async fn update<K: AsRef<[u8]>>(
        &self,
        keys: &[K],
        mut change: impl FnMut(&[ScanItem]) -> Vec<Op>,
    ) -> Result<Option<TxStatusView>, WriteError> {
        let mut attempt = 0;
        loop {
            let items = self.client.strict_states(keys).await?.items;
            if !items.iter().map(|item| item.key.bytes()).eq(keys.iter().map(AsRef::as_ref)) {
                let why = "it has other keys than the request".into();
                return Err(ClientError::Answer { method: "state_getMany", why }.into());
            }
            let ops = change(&items);
            if ops.is_empty() {
                return Ok(None);
            }
            let unchanged =
                |item: &ScanItem| Check::Version { key: Key(item.key.to_vec()), version: item.version };
            match self.send(items.iter().map(unchanged).collect(), ops).await {
                Err(error) if error.is_conflict() && attempt + 1 < MAX_UPDATE_ATTEMPTS => {}
                result => return result.map(Some),
            }
            sleep(Duration::from_millis(rand::random_range(0..=5 << attempt.min(MAX_BACKOFF_DOUBLINGS))))
                .await;
            attempt += 1;
        }
    }

    /// Deletes the keys with a prefix, except balances, and returns their number. `progress` gets the running total.
    ///
    /// It is not atomic: each transaction deletes at most 128 keys, under `checks`. Keys that are created meanwhile, or
    /// that a lagging node does not list yet, may remain. Call it again to resume after an error.
    ///
    /// # Errors
    /// As [`Writer::send`], or if the prefix is empty.
    pub async fn delete_prefix(
        &self,
        prefix: &[u8],
        checks: &[Check],
        mut progress: impl FnMut(usize),
    ) -> Result<usize, WriteError> {
        if prefix.is_empty() {
            return Err(ClientError::Rpc(RpcError::parameter("prefix", "at least one byte")).into());
        }
        let (range, mut cursor, mut deleted) = (&ScanRange::prefix(prefix.to_vec()), None, 0);
        loop {
            let mut page = self.client.scan(range, MAX_PAGE, cursor, At::Latest).await?;
            // A faulty node must not get other keys deleted under this signer's grants.
            page.items.retain(|item| {
                item.key.starts_with(prefix) && !matches!(item.value, Some(ValueView::Balance(_)))
            });
            for batch in page.items.chunks(MAX_OPS) {
                let ops = batch.iter().map(|item| Op::Delete { key: Key(item.key.to_vec()) });
                self.send_applied(checks.to_vec(), ops.collect()).await?;
                deleted += batch.len();
                progress(deleted);
            }
            cursor = page.next_cursor;
            if cursor.is_none() {
                return Ok(deleted);
            }
        }
    }
}
