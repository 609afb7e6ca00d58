//! A client that signs and submits transactions, with failover between nodes.

use super::{Client, ClientError};
use crate::error::RpcError;
use crate::methods::MAX_PAGE;
use crate::parameter::{At, Wait};
use crate::server::ScanRange;
use crate::view::{FailedCall, ScanItem, TransactionState, TxStatusView, ValueView};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, SystemTime};
use tokio::time::{Instant, sleep, timeout};
use witan_types::transaction::MAX_OPS;
use witan_types::{Account, ChainId, Check, Key, Op, SecretKey, Transaction, TxId};

/// The lifetime of a transaction under the default parameters.
const LIFETIME: Duration = Duration::from_secs(60);
/// The time for which a request is still retried after a transaction's lifetime.
const GRACE: Duration = Duration::from_secs(10);
/// The time after which a silent node is passed over.
const NODE_TIMEOUT: Duration = Duration::from_secs(5);
const RETRY_DELAY: Duration = Duration::from_millis(50);
/// The longest delay after a node has refused a request as overloaded.
const MAX_RETRY_DELAY: Duration = Duration::from_secs(1);
const MAX_UPDATE_ATTEMPTS: u32 = 100;
/// The random delay after a conflict doubles up to this many times, from at most 5 ms.
const MAX_BACKOFF_DOUBLINGS: u32 = 7;

/// Why a write is not known to have committed.
#[derive(Debug, Clone, thiserror::Error)]
pub enum WriteError {
    /// A read failed, or the node refused the transaction. It had no effect.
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

/// The delay after the last error of a round over all nodes, which follows this many `rounds`. Retries must not add to an overload.
fn retry_delay(error: &ClientError, rounds: usize) -> Duration {
    match error.rpc() {
        Some(RpcError::MempoolFull { retry_after_ms } | RpcError::RateLimited { retry_after_ms }) => {
            let backoff =
                RETRY_DELAY.saturating_mul(1 << rounds.min(5)).mul_f64(rand::random_range(0.5..=1.0));
            backoff.max(Duration::from_millis(*retry_after_ms)).min(MAX_RETRY_DELAY)
        }
        _ => RETRY_DELAY,
    }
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

pub(super) fn is_transient(error: &ClientError) -> bool {
    use RpcError::{FutureHeight, Internal, MempoolFull, NotReady, RateLimited, ReadAborted, WaitTimeout};
    matches!(error, ClientError::Transport { .. })
        || matches!(
            error.rpc(),
            Some(
                FutureHeight { .. }
                    | Internal { .. }
                    | MempoolFull { .. }
                    | NotReady { .. }
                    | RateLimited { .. }
                    | ReadAborted { .. }
                    | WaitTimeout { .. }
            )
        )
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
    nodes: Arc<[Client]>,
    /// The index of the node to ask first.
    current: Arc<AtomicUsize>,
    key: SecretKey,
    chain: ChainId,
    pub(super) lifetime: Duration,
    /// The network's `maxTxLifetimeMs`.
    pub(super) max_lifetime_ms: u64,
    pub(super) node_timeout: Duration,
    /// A further limit for the first node that a request goes to.
    pub(super) first_timeout: Duration,
    /// Has a receiver for each lock attempt that is neither complete nor undone.
    pub(super) attempts: tokio::sync::watch::Sender<()>,
}

impl Writer {
    /// Connects to the network of these nodes, to sign with `key`.
    ///
    /// # Errors
    /// If none of them responds within ten seconds.
    pub async fn connect(nodes: Vec<Client>, key: SecretKey) -> Result<Writer, ClientError> {
        let (nodes, current) = (nodes.into(), Arc::default());
        let writer = Writer {
            nodes,
            current,
            key,
            chain: ChainId::default(),
            lifetime: Duration::ZERO,
            max_lifetime_ms: 0,
            node_timeout: NODE_TIMEOUT,
            first_timeout: NODE_TIMEOUT,
            attempts: tokio::sync::watch::Sender::new(()),
        };
        let genesis = writer.ask(|node| async move { node.genesis().await }).await?;
        let max_lifetime_ms = genesis.genesis.parameters.max_tx_lifetime_ms;
        let lifetime = genesis.genesis.parameters.lifetime(LIFETIME);
        Ok(Writer { chain: genesis.chain, lifetime, max_lifetime_ms, ..writer })
    }

    /// The account that signs.
    pub fn account(&self) -> Account {
        Account(self.key.public())
    }

    /// All nodes but the one to ask first, in turn.
    pub(super) fn others(&self) -> Vec<Client> {
        let first = self.current.load(Ordering::Relaxed);
        self.nodes.iter().cycle().skip(first).take(self.nodes.len()).skip(1).cloned().collect()
    }

    /// Starts later requests at the next node.
    pub(super) fn rotate(&self) {
        self.current.fetch_add(1, Ordering::Relaxed);
    }

    /// Makes an idempotent request, and moves on to the next node after a transient error or one that is specific to a node.
    pub(super) async fn ask<T, F>(&self, mut request: impl FnMut(Client) -> F) -> Result<T, ClientError>
    where
        F: Future<Output = Result<T, ClientError>>,
    {
        let (deadline, first) =
            (Instant::now() + self.lifetime + GRACE, self.current.load(Ordering::Relaxed));
        for (asked, (index, node)) in (1..).zip(self.nodes.iter().enumerate().cycle().skip(first)) {
            self.current.store(index, Ordering::Relaxed);
            let limit =
                if asked == 1 { self.first_timeout.min(self.node_timeout) } else { self.node_timeout };
            let error = match timeout(limit, request(node.clone())).await {
                Ok(Ok(answer)) => return Ok(answer),
                Ok(Err(error)) => error,
                Err(_) => node.http.connector.endpoint.error("the request timed out".to_owned()),
            };
            let has_other_host = matches!(
                error.rpc(),
                Some(RpcError::NotHosted { .. } | RpcError::Pruned { .. } | RpcError::Unauthorized)
            ) && asked < self.nodes.len();
            if !(is_transient(&error) || has_other_host) || Instant::now() >= deadline {
                return Err(error);
            }
            let has_asked_all = asked % self.nodes.len() == 0;
            sleep(if has_asked_all {
                retry_delay(&error, asked / self.nodes.len() - 1)
            } else {
                RETRY_DELAY
            })
            .await;
        }
        Err(ClientError::Rpc(RpcError::parameter("nodes", "at least one node")))
    }

    /// Signs a transaction, and waits until it has committed.
    ///
    /// A contract op with a `fuel` of 0 gets an estimate. If it is a call with a `withdraw` of 0, that is estimated too,
    /// which needs a node that hosts the contract.
    ///
    /// # Errors
    /// If it had no effect, or its outcome is unknown.
    pub async fn send(&self, checks: Vec<Check>, ops: Vec<Op>) -> Result<TxStatusView, WriteError> {
        self.send_until(checks, ops, Wait::Committed, self.default_expiry_ms()).await
    }

    /// Like [`Writer::send`], but waits until every shard has applied its part.
    ///
    /// # Errors
    /// As [`Writer::send`].
    pub async fn send_applied(&self, checks: Vec<Check>, ops: Vec<Op>) -> Result<TxStatusView, WriteError> {
        self.send_until(checks, ops, Wait::Applied, self.default_expiry_ms()).await
    }

    pub(super) fn default_expiry_ms(&self) -> u64 {
        unix_ms().saturating_add(millis(self.lifetime))
    }

    pub(super) async fn send_until(
        &self,
        checks: Vec<Check>,
        ops: Vec<Op>,
        wait: Wait,
        expires_at_ms: u64,
    ) -> Result<TxStatusView, WriteError> {
        let signer = self.account();
        let mut transaction =
            Transaction { chain: self.chain, signer, salt: rand::random(), expires_at_ms, checks, ops };
        transaction.check_form().map_err(|error| ClientError::Rpc(error.into()))?;
        self.estimate(&mut transaction).await?;
        let (signed, attempts) = (&transaction.sign(&self.key), &AtomicUsize::new(0));
        // A node that refuses the token has not seen the transaction.
        let counts = |error: &ClientError| error.rpc() != Some(&RpcError::Unauthorized);
        let submit = |node: Client| async move {
            attempts.fetch_add(1, Ordering::Relaxed);
            let result = node.submit(signed, wait, self.node_timeout).await;
            if result.as_ref().is_err_and(|error| !counts(error)) {
                attempts.fetch_sub(1, Ordering::Relaxed);
            }
            result
        };
        let is_only_attempt =
            |last: &ClientError| attempts.load(Ordering::Relaxed) == usize::from(counts(last));
        match self.ask(submit).await {
            Ok(status) if status.status == TransactionState::Committed => Ok(status),
            Ok(status) if status.status.is_final() => Err(WriteError::NotApplied(status.into())),
            Ok(TxStatusView { status, .. }) => {
                let tx_id = signed.id();
                Err(WriteError::Unknown(tx_id, ClientError::Rpc(RpcError::WaitTimeout { tx_id, status })))
            }
            // A later refusal says nothing of what an earlier attempt did.
            Err(error) if is_only_attempt(&error) && error.rpc().is_some_and(RpcError::rules_out_commit) => {
                Err(error.into())
            }
            Err(error) => Err(WriteError::Unknown(signed.id(), error)),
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
            let items = self.ask(|node| async move { node.strict_states(keys).await }).await?.items;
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
            let from = &cursor;
            let mut page = self
                .ask(|node| async move { node.scan(range, MAX_PAGE, from.clone(), At::Latest).await })
                .await?;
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retries_of_an_overloaded_node_follow_its_hint_and_back_off() {
        let delay = |error, rounds| retry_delay(&ClientError::Rpc(error), rounds).as_millis();
        assert_eq!(delay(RpcError::MempoolFull { retry_after_ms: 200 }, 0), 200);
        assert_eq!(delay(RpcError::RateLimited { retry_after_ms: u64::MAX }, 0), 1_000);
        assert!((800..=1_000).contains(&delay(RpcError::RateLimited { retry_after_ms: 1 }, 99)));
        assert_eq!(delay(RpcError::Unauthorized, 99), 50);
    }
}
