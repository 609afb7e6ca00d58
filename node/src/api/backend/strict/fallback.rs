//! Strict reads as transactions, for when a poll cannot serve them.
//!
//! The node signs a transaction of gets and orders it like any other, so the result is a snapshot across groups that
//! includes every earlier commit. Concurrent reads of the same groups share one transaction.

use super::batcher::{Batcher, Groups, ReadBatch, StrictRead};
use super::budget::Budget;
use super::too_large;
use crate::api::backend::errors::{RETRY_AFTER_MS, stopping};
use crate::api::backend::ledgers::Ledgers;
use crate::api::backend::submitter::Submitter;
use crate::api::backend::tracker::{Found, Tracker};
use crate::api::backend::views::size_of_item;
use crate::remote::slot_moving;
use futures::future::join_all;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};
use witan_ledger::execute::MAX_READ_BYTES;
use witan_ledger::{AbortReason, FailureReason};
use witan_replica::Origin;
use witan_rpc::parameter::Wait;
use witan_rpc::view::{ManyValues, ReadPoint, ReadView, ScanItem, TransactionState, TxStatusView};
use witan_rpc::{NoSnapshot, NotReady, RpcError};
use witan_types::{
    Account, GroupId, IdentifiedTransaction, Key, Op, SecretKey, SignedTransaction, Transaction,
};

/// The lifetime of a strict read's transaction, which bounds its wait for locked keys.
const LIFETIME_MS: u64 = 5_000;
/// The additional wait for the outcome. By then block time has passed the expiry too, if blocks are being produced.
const GRACE: Duration = Duration::from_secs(5);
/// The maximum number of pending strict reads, and also the capacity of their input channel.
pub(crate) const MAX_STRICT_READS: usize = 4_096;

/// Batches incoming strict reads into transactions until the channel closes.
pub(crate) async fn serve_strict_reads(reader: Arc<Fallback>, mut reads: mpsc::Receiver<StrictRead>) {
    let (mut batcher, mut under_way) = (Batcher::default(), JoinSet::<Groups>::new());
    loop {
        let has_room = batcher.waiting() + under_way.len() < MAX_STRICT_READS;
        tokio::select! {
            read = reads.recv(), if has_room => match read {
                Some(read) => batcher.add(Instant::now(), reader.groups_of(&read.keys), read),
                None => return,
            },
            Some(ended) = under_way.join_next() => match ended {
                Ok(groups) => batcher.ended(&groups),
                Err(error) => tracing::error!(%error, "a strict read task failed"),
            },
            () = shards_read(batcher.next_due()) => {}
        }
        // Drain the channel, so that simultaneous reads share a batch.
        while batcher.waiting() < MAX_STRICT_READS
            && let Ok(read) = reads.try_recv()
        {
            batcher.add(Instant::now(), reader.groups_of(&read.keys), read);
        }
        for together in batcher.ready(Instant::now()) {
            let reader = Arc::clone(&reader);
            under_way.spawn(async move { reader.read_together(together).await });
        }
    }
}

/// Sleeps until `instant`, or forever if it is `None`.
async fn shards_read(instant: Option<Instant>) {
    match instant {
        Some(instant) => sleep_until(instant).await,
        None => std::future::pending().await,
    }
}

/// Reads through consensus, with transactions that this node signs.
#[derive(Debug)]
pub(crate) struct Fallback {
    pub(crate) ledgers: Arc<Ledgers>,
    pub(crate) tracker: Arc<Tracker>,
    pub(crate) submitter: Arc<Submitter>,
    /// The node's network identity key, which signs strict reads.
    pub(crate) node_key: SecretKey,
    /// The channel to [`serve_strict_reads`].
    pub(crate) strict_reads: mpsc::Sender<StrictRead>,
    pub(crate) budget: Budget,
}

impl Fallback {
    pub(super) async fn read(&self, keys: Vec<Key>) -> Result<ManyValues, RpcError> {
        let (answer, told) = oneshot::channel();
        match self.strict_reads.try_send(StrictRead { keys, answer }) {
            Ok(()) => told.await.map_err(|_| stopping())?,
            Err(mpsc::error::TrySendError::Full(_)) => {
                Err(RpcError::MempoolFull { retry_after_ms: RETRY_AFTER_MS })
            }
            Err(mpsc::error::TrySendError::Closed(_)) => Err(stopping()),
        }
    }

    /// Causes a block in every shard that has slots, by a read of one key in each. Failures are ignored.
    pub(crate) async fn make_blocks(&self) {
        let directory = self.ledgers.directory();
        let slots = directory.slots();
        let key_in = |shard: GroupId| {
            slots.ranges_of(shard).next()?;
            // A shard with a single slot takes about 4,096 tries.
            let mut keys = (0..1_u32 << 16).map(|number| Key(format!("scan/{number}").into_bytes()));
            keys.find(|key| slots.owner(key) == shard)
        };
        let keys: Vec<Key> = directory.shards().filter_map(key_in).collect();
        join_all(keys.into_iter().map(|key| self.read(vec![key]))).await;
    }

    fn groups_of(&self, keys: &[Key]) -> Groups {
        keys.iter().map(|key| self.ledgers.group_of(key)).collect()
    }

    /// Serves a batch with one transaction. On failure it retries each read separately, since the cause may affect only
    /// some of them.
    async fn read_together(&self, together: ReadBatch) -> Groups {
        let keys = together.keys();
        let ReadBatch { groups, reads } = together;
        match self.read_once(keys).await {
            Ok(read) => {
                let values = by_key(&read);
                for StrictRead { keys, answer } in reads {
                    respond(answer, Ok(part_of(&values, read.at.clone(), &keys)));
                }
            }
            Err(_) if reads.len() > 1 => {
                let alone = reads.into_iter().filter(|read| !read.answer.is_closed());
                join_all(alone.map(|read| self.read_alone(read))).await;
            }
            Err(unread) => reads.into_iter().for_each(|read| respond(read.answer, Err(unread.clone()))),
        }
        groups
    }

    async fn read_alone(&self, read: StrictRead) {
        let StrictRead { keys, answer } = read;
        let read = self.read_once(keys.clone()).await;
        respond(answer, read.map(|read| part_of(&by_key(&read), read.at.clone(), &keys)));
    }

    /// Reads within the budget. The transaction is charged beforehand, and its values once they are known.
    async fn read_once(&self, keys: Vec<Key>) -> Result<ManyValues, RpcError> {
        // Each shard stores the transaction, and a participant's values are also stored in its vote.
        let shards = self.groups_of(&keys).len();
        let transaction = self.read_of(keys).sign(&self.node_key);
        self.budget.take(Instant::now(), shards * transaction.size())?;
        let read = self.submit(transaction).await;
        let values = match &read {
            Ok(read) => read.items.iter().map(size_of_item).sum(),
            Err(error) if shards > 1 && *error == too_large() => MAX_READ_BYTES,
            Err(_) => 0,
        };
        self.budget.charge(Instant::now(), shards.min(2) * values);
        read
    }

    async fn submit(&self, transaction: SignedTransaction) -> Result<ManyValues, RpcError> {
        let timeout = self.ledgers.genesis.parameters.scale(Duration::from_millis(LIFETIME_MS) + GRACE);
        let pooled = IdentifiedTransaction::from(transaction);
        let group = self.ledgers.coordinator_of(&pooled)?;
        let (id, deadline) = (pooled.id(), Instant::now() + timeout);
        let direct = async {
            if self.ledgers.remote.has(group) {
                return self
                    .submitter
                    .submit_remote(Origin::Local, group, pooled, Wait::Committed, deadline)
                    .await;
            }
            let status = self
                .submitter
                .submit_to_owner(Origin::Local.into(), pooled, Wait::Committed, deadline)
                .await?;
            // The key may have moved to a remote group since `group` was chosen.
            match status.group.filter(|group| self.ledgers.remote.has(*group)) {
                Some(_) => self.tracker.find_anywhere(id).await.ok_or_else(slot_moving),
                None => Ok(self.tracker.found_here(status)),
            }
        };
        let found = self.tracker.following_moves(id, Wait::Committed, direct).await;
        match found {
            Ok(found) => reads_of(found),
            Err(RpcError::WaitTimeout { .. }) if self.ledgers.shared.is_stopping() => Err(stopping()),
            Err(RpcError::WaitTimeout { .. }) if self.lacks_quorum(group) => {
                let detail = format!("group {group} has no quorum, so it can't serve a strict read");
                Err(RpcError::NotReady { reason: NotReady::NoQuorum, detail })
            }
            Err(RpcError::WaitTimeout { .. }) => Err(RpcError::ReadAborted { reason: NoSnapshot::Deadline }),
            Err(error) => Err(error),
        }
    }

    /// Whether a hosted group currently lacks a quorum.
    fn lacks_quorum(&self, group: GroupId) -> bool {
        self.ledgers.shared.view(group).is_some_and(|view| !view.status.has_quorum)
    }

    /// Builds the transaction that reads `keys`.
    fn read_of(&self, keys: Vec<Key>) -> Transaction {
        let lifetime_ms = self.ledgers.genesis.parameters.lifetime_ms(LIFETIME_MS);
        Transaction {
            chain: self.ledgers.chain,
            signer: Account(self.node_key.public()),
            salt: rand::random(),
            expires_at_ms: self.now_ms().saturating_add(lifetime_ms),
            checks: Vec::new(),
            ops: keys.into_iter().map(|key| Op::Get { key }).collect(),
        }
    }

    /// Returns the later of the local clock and the latest block time, so that a slow clock cannot produce transactions
    /// that have already expired.
    fn now_ms(&self) -> u64 {
        let blocks = self.ledgers.shared.views().into_iter().map(|view| view.status.tip.time_ms);
        blocks.fold(self.ledgers.shared.clock.wall_ms(), u64::max)
    }
}

fn reads_of(found: Found) -> Result<ManyValues, RpcError> {
    let TxStatusView { status: state, result, group, height, .. } = found.status;
    let result = result.unwrap_or_default();
    if state != TransactionState::Committed {
        return Err(no_snapshot(result.reason.as_deref()));
    }
    let decided =
        group.zip(height).ok_or_else(|| RpcError::internal("the strict read has no deciding block"))?;
    let block_id = found
        .block_id
        .ok_or_else(|| RpcError::internal("the block that decided the strict read is missing"))?;
    let at = ReadPoint { group: decided.0, height: decided.1, block_id };
    let item = |ReadView { key, value, version, encoding, expires_at_ms, .. }| ScanItem {
        key,
        value,
        version,
        encoding,
        expires_at_ms,
        provisional: false,
    };
    Ok(ManyValues {
        items: result.reads.into_iter().map(item).collect(),
        at: vec![at],
        heights: Vec::new(),
        out_of_touch: false,
    })
}

fn by_key(read: &ManyValues) -> BTreeMap<&[u8], &ScanItem> {
    read.items.iter().map(|item| (item.key.bytes(), item)).collect()
}

/// Extracts one request's keys from a batch's result, in request order.
fn part_of(values: &BTreeMap<&[u8], &ScanItem>, at: Vec<ReadPoint>, keys: &[Key]) -> ManyValues {
    let items = keys.iter().filter_map(|key| values.get(key.0.as_slice())).map(|item| (*item).clone());
    ManyValues { items: items.collect(), at, heights: Vec::new(), out_of_touch: false }
}

/// Sends a result, ignoring clients that have disconnected.
fn respond(answer: oneshot::Sender<Result<ManyValues, RpcError>>, read: Result<ManyValues, RpcError>) {
    drop(answer.send(read));
}

/// Maps an uncommitted read to an error. Expiry means that it was blocked in its first group, or that no block was
/// produced.
fn no_snapshot(reason: Option<&str>) -> RpcError {
    if reason == Some(FailureReason::ReadTooLarge.name()) {
        return too_large();
    }
    let conflict = reason == Some(AbortReason::Conflict.name());
    let reason = if conflict { NoSnapshot::Conflict } else { NoSnapshot::Deadline };
    RpcError::ReadAborted { reason }
}
