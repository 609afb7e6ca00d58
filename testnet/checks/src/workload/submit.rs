//! Transaction submission with failover: if a node does not respond, the same bytes go to the next
//! node.

use crate::failover::{Failover, retry_after};
use crate::millis;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};
use witan_rpc::methods::SubmitTransaction;
use witan_rpc::parameter::TxInput;
use witan_rpc::{
    At, Client, ClientError, Rejection, RpcError, Subscriber, TransactionState, TxStatusView, ValueView, Wait,
};
use witan_types::{GroupId, Height, SignedTransaction, TxId, Wire as _};

/// The time that one node is given to report an outcome.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(4);
/// Extra time for a response to arrive before the node is treated as unresponsive.
const RESPONSE_GRACE: Duration = Duration::from_secs(1);
/// The base delay before trying the next node.
const PAUSE: Duration = Duration::from_millis(50);
/// The maximum retry delay, which also caps a delay that a node suggests.
const MAX_BACKOFF: Duration = Duration::from_secs(1);

type Answer<T> = Result<T, ClientError>;

/// The RPC calls that a workload client makes to a node.
pub trait Reach {
    /// Calls `tx_submit` with a signed, encoded transaction.
    fn submit(
        &self,
        bytes: Vec<u8>,
        wait: Wait,
        within: Duration,
    ) -> impl Future<Output = Answer<TxStatusView>> + Send;

    /// Calls `tx_get`.
    fn transaction(&self, id: TxId) -> impl Future<Output = Answer<TxStatusView>> + Send;

    /// Calls `state_getMany` as a strict read and returns the values in the order of `keys`.
    fn strict_read(&self, keys: &[Vec<u8>]) -> impl Future<Output = Answer<Vec<Option<ValueView>>>> + Send;

    /// Whether the node reports a group's block at `height` as pruned.
    fn has_pruned(&self, _group: GroupId, _height: Height) -> impl Future<Output = bool> + Send {
        async { false }
    }
}

fn is_pruned<T>(answer: &Answer<T>) -> bool {
    matches!(answer, Err(witan_rpc::ClientError::Rpc(witan_rpc::RpcError::Pruned { .. })))
}

impl<R: Reach + Sync> Reach for &R {
    async fn submit(&self, bytes: Vec<u8>, wait: Wait, within: Duration) -> Answer<TxStatusView> {
        R::submit(self, bytes, wait, within).await
    }

    async fn transaction(&self, id: TxId) -> Answer<TxStatusView> {
        R::transaction(self, id).await
    }

    async fn strict_read(&self, keys: &[Vec<u8>]) -> Answer<Vec<Option<ValueView>>> {
        R::strict_read(self, keys).await
    }

    async fn has_pruned(&self, group: GroupId, height: Height) -> bool {
        R::has_pruned(self, group, height).await
    }
}

/// Builds a `tx_submit` request.
fn submission(bytes: Vec<u8>, wait: Wait, within: Duration) -> SubmitTransaction {
    let timeout_ms = Some(millis(within));
    SubmitTransaction { tx: TxInput::Bytes(bytes), wait: Some(wait), timeout_ms, encoding: None }
}

impl Reach for Client {
    async fn has_pruned(&self, group: GroupId, height: Height) -> bool {
        is_pruned(&self.call(&witan_rpc::methods::GetSeal { group, height }).await)
    }

    async fn submit(&self, bytes: Vec<u8>, wait: Wait, within: Duration) -> Answer<TxStatusView> {
        self.call(&submission(bytes, wait, within)).await
    }

    async fn transaction(&self, id: TxId) -> Answer<TxStatusView> {
        Client::transaction(self, id).await
    }

    async fn strict_read(&self, keys: &[Vec<u8>]) -> Answer<Vec<Option<ValueView>>> {
        let read = self.strict_states(keys).await?;
        Ok(read.items.into_iter().map(|item| item.value).collect())
    }
}

/// Multiplexes concurrent calls over one WebSocket.
impl Reach for Subscriber {
    async fn has_pruned(&self, group: GroupId, height: Height) -> bool {
        is_pruned(&self.call(&witan_rpc::methods::GetSeal { group, height }).await)
    }

    async fn submit(&self, bytes: Vec<u8>, wait: Wait, within: Duration) -> Answer<TxStatusView> {
        self.call(&submission(bytes, wait, within)).await
    }

    async fn transaction(&self, id: TxId) -> Answer<TxStatusView> {
        let tx_id = witan_rpc::parameter::IdText(id);
        self.call(&witan_rpc::methods::GetTransaction { tx_id, encoding: None, prove: None }).await
    }

    async fn strict_read(&self, keys: &[Vec<u8>]) -> Answer<Vec<Option<ValueView>>> {
        let keys = keys.iter().map(|key| witan_rpc::encoding::write_hex(key)).collect();
        let request =
            witan_rpc::methods::GetManyStates { keys, at: None::<At>, encoding: None, strict: Some(true) };
        Ok(self.call(&request).await?.items.into_iter().map(|item| item.value).collect())
    }
}

/// The outcome of a submission, as known to the client.
#[derive(Clone, Debug)]
pub enum Fate {
    /// A node reported the transaction's status.
    Ended(Box<TxStatusView>),
    /// Every node that responded rejected the transaction before it reached a block.
    Refused {
        /// The reason code, such as `MEMPOOL_FULL` or `EXPIRED`.
        reason: String,
        /// The full error message.
        detail: String,
    },
    /// No node reported an outcome before the deadline.
    Unknown,
}

impl Fate {
    /// Whether the transaction committed.
    pub fn is_committed(&self) -> bool {
        matches!(self, Fate::Ended(status) if status.status == TransactionState::Committed)
    }
}

/// The failover settings of a submission.
#[derive(Clone, Copy, Debug)]
pub struct Patience {
    /// The index of the first node to try. The others follow round-robin.
    pub first: usize,
    /// The deadline for starting another attempt.
    pub until: Instant,
}

/// The outcome of a submission, and its failover history.
#[derive(Clone, Debug)]
pub struct Journey {
    /// The outcome.
    pub fate: Fate,
    /// The index of the node that reported the outcome.
    pub told_by: usize,
    /// The number of failovers to another node.
    pub moves: u32,
}

/// The reason why an attempt produced no outcome.
enum Failure {
    /// The node definitely did not accept the transaction; a retry may succeed.
    NotTaken { reason: String, detail: String, pause: Duration },
    /// The node may have accepted the transaction.
    Unclear,
    /// The node rejected the transaction, and did not pass it on.
    Rejected { reason: String, detail: String },
}

/// Submits a transaction to each node in turn until one reports its outcome or the deadline passes.
pub async fn see_through<R: Reach>(nodes: &[R], signed: &SignedTransaction, patience: Patience) -> Journey {
    see_bytes_through(nodes, signed.id(), &signed.encode(), patience).await
}

/// Like [`see_through`], for a transaction that is already encoded.
pub async fn see_bytes_through<R: Reach>(nodes: &[R], id: TxId, bytes: &[u8], patience: Patience) -> Journey {
    let (mut moves, mut may_be_taken, mut refused) = (0_u32, false, None);
    let mut failover = Failover::new(nodes, patience.first);
    loop {
        let told_by = failover.index();
        let Some(node) = failover.node().filter(|_| Instant::now() < patience.until) else {
            let fate = match refused {
                Some((reason, detail)) if !may_be_taken => Fate::Refused { reason, detail },
                _ => Fate::Unknown,
            };
            return Journey { fate, told_by, moves };
        };
        let submitted = node.submit(bytes.to_vec(), Wait::Committed, ATTEMPT_TIMEOUT);
        let answer = timeout(ATTEMPT_TIMEOUT + RESPONSE_GRACE, submitted).await;
        match answer.map_or(Err(Failure::Unclear), outcome) {
            Ok(status) => return Journey { fate: Fate::Ended(status), told_by, moves },
            Err(Failure::Unclear) => {
                may_be_taken = true;
                // Back off linearly with each full round over the nodes.
                let rounds = moves.checked_div(u32::try_from(nodes.len()).unwrap_or(u32::MAX)).unwrap_or(0);
                sleep(PAUSE.saturating_mul(rounds.saturating_add(1)).min(MAX_BACKOFF)).await;
            }
            Err(Failure::NotTaken { reason, detail, pause }) => {
                refused = Some((reason, detail));
                sleep(pause.clamp(PAUSE, MAX_BACKOFF)).await;
            }
            Err(Failure::Rejected { reason, detail }) => {
                let fate = confirm_rejection(nodes, id, may_be_taken, reason, detail).await;
                return Journey { fate, told_by, moves };
            }
        }
        failover.advance();
        moves = moves.saturating_add(1);
    }
}

/// Classifies a response as a final status or a failed attempt.
fn outcome(answer: Answer<TxStatusView>) -> Result<Box<TxStatusView>, Failure> {
    let error = match answer {
        Ok(status) if status.status.is_final() => return Ok(Box::new(status)),
        Ok(_) => return Err(Failure::Unclear),
        Err(error) => error,
    };
    let detail = error.to_string();
    let Some(known) = error.rpc().filter(|it| it.rules_out_commit()) else { return Err(Failure::Unclear) };
    let reason = known.reason().to_owned();
    Err(match (known, retry_after(&error)) {
        (RpcError::Rejected { .. }, _) => Failure::Rejected { reason, detail },
        (_, Some(pause)) => Failure::NotTaken { reason, detail, pause },
        _ => Failure::Unclear,
    })
}

/// Looks up a rejected transaction, since an earlier attempt may have executed before a retry was
/// rejected as expired.
async fn confirm_rejection<R: Reach>(
    nodes: &[R],
    id: TxId,
    may_be_taken: bool,
    reason: String,
    detail: String,
) -> Fate {
    match look_up(nodes, id).await {
        Some((_, status)) if status.status.is_final() => Fate::Ended(Box::new(status)),
        _ if may_be_taken && reason != Rejection::Expired.name() => Fate::Unknown,
        _ => Fate::Refused { reason, detail },
    }
}

/// Returns the index of the first node that knows the transaction, and the status that it reports.
pub async fn look_up<R: Reach>(nodes: &[R], id: TxId) -> Option<(usize, TxStatusView)> {
    for (index, node) in nodes.iter().enumerate() {
        match timeout(ATTEMPT_TIMEOUT, node.transaction(id)).await {
            Ok(Ok(status)) if status.status != TransactionState::Unknown => return Some((index, status)),
            _ => {}
        }
    }
    None
}
