//! The list-append workload: transactions append to and read several lists across shards, and the
//! recorded history is checked for strict serializability.

use super::submit::{Fate, Patience, Reach, see_through};
use crate::history::{History, MicroOperation, Outcome, Summary, Transaction as Recorded, Violation, check};
use crate::list_append::{fill_reads, value_of};
use crate::{micros, millis, sign, unix_ms};
use rand::RngExt;
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};
use witan_rpc::{TransactionState, ValueView};
use witan_types::{ChainId, Key, Op, SecretKey, SignedTransaction};

/// The time that a client keeps retrying after its transaction expires.
const GRACE: Duration = Duration::from_secs(5);
/// The timeout of a strict read.
const READ_TIMEOUT: Duration = Duration::from_secs(6);
/// The delay after a failed strict read.
const PAUSE: Duration = Duration::from_millis(50);
/// The number of operations after which the active lists are replaced by new ones.
const ROTATE_EVERY: u64 = 400;

/// The parameters of a list-append run.
#[derive(Clone, Copy, Debug)]
pub struct ListsPlan {
    /// The number of concurrent clients, each with one transaction in flight.
    pub clients: usize,
    /// The number of lists active at a time.
    pub lists: u64,
    /// The percentage of requests that are strict reads of several lists instead of transactions.
    pub strict_reads: u32,
    /// The duration of the run.
    pub window: Duration,
    /// The lifetime of each transaction.
    pub lifetime: Duration,
}

/// The results of a run whose history is strictly serializable.
#[derive(Clone, Debug)]
pub struct ListsReport {
    /// The size of the checked history.
    pub summary: Summary,
    /// The number of committed cross-shard transactions.
    pub across: usize,
    /// The number of successful strict reads.
    pub strict_reads: usize,
}

struct Run<'a, R> {
    nodes: &'a [R],
    key: &'a SecretKey,
    chain: ChainId,
    plan: &'a ListsPlan,
    start: Instant,
    /// A random key prefix that separates this run's lists from those of other runs.
    tag: u64,
    /// The next value to append. Values are unique, as the history checker requires.
    next: AtomicU64,
    history: Mutex<History>,
    across: AtomicU64,
    strict_reads: AtomicU64,
}

/// Runs the workload and checks its history for strict serializability.
///
/// # Errors
/// Returns the violation found.
pub async fn run_lists<R: Reach>(
    nodes: &[R],
    chain: ChainId,
    key: &SecretKey,
    plan: &ListsPlan,
) -> Result<ListsReport, Violation> {
    let run = Run {
        nodes,
        key,
        chain,
        plan,
        start: Instant::now(),
        tag: rand::rng().random(),
        next: AtomicU64::new(1),
        history: Mutex::default(),
        across: AtomicU64::new(0),
        strict_reads: AtomicU64::new(0),
    };
    futures::future::join_all((0..plan.clients as u64).map(|client| run.work(client))).await;
    let history = run.history.into_inner().unwrap_or_else(PoisonError::into_inner);
    let count = |counted: AtomicU64| usize::try_from(counted.into_inner()).unwrap_or(usize::MAX);
    let (across, strict_reads) = (count(run.across), count(run.strict_reads));
    check(&history).map(|summary| ListsReport { summary, across, strict_reads })
}

impl<R: Reach> Run<'_, R> {
    async fn work(&self, client: u64) {
        while self.start.elapsed() < self.plan.window {
            let strict = rand::rng().random_ratio(self.plan.strict_reads.min(100), 100);
            let recorded = if strict { self.read(client).await } else { Some(self.transact(client).await) };
            match recorded {
                Some(recorded) => {
                    self.history.lock().unwrap_or_else(PoisonError::into_inner).transactions.push(recorded);
                }
                None => sleep(PAUSE).await,
            }
        }
    }

    async fn transact(&self, client: u64) -> Recorded {
        let (signed, mut operations) = self.draw();
        let invoked_us = micros(self.start.elapsed());
        let first = rand::rng().random_range(0..self.nodes.len().max(1));
        let patience = Patience { first, until: Instant::now() + self.plan.lifetime + GRACE };
        let fate = see_through(self.nodes, &signed, patience).await.fate;
        let (outcome, completed_us) = self.classify(&fate, &mut operations);
        Recorded { client, invoked_us, completed_us, outcome, operations }
    }

    /// Performs a strict read of several lists on one node. A failed read carries no information
    /// and returns `None`.
    async fn read(&self, client: u64) -> Option<Recorded> {
        let lists: BTreeSet<u64> = (0..rand::rng().random_range(2..=4))
            .map(|_| self.list(self.next.load(Ordering::Relaxed)))
            .collect();
        let keys: Vec<Vec<u8>> = lists.iter().map(|list| self.key_of(*list).0).collect();
        let node = self.nodes.get(rand::rng().random_range(0..self.nodes.len().max(1)))?;
        let invoked_us = micros(self.start.elapsed());
        let values = timeout(READ_TIMEOUT, node.strict_read(&keys)).await.ok()?.ok()?;
        let completed_us = Some(micros(self.start.elapsed()));
        let read = |(list, value): (&u64, &Option<ValueView>)| MicroOperation::Read {
            key: *list,
            values: Some(items_of(value.as_ref())),
        };
        let operations: Vec<MicroOperation> = lists.iter().zip(&values).map(read).collect();
        self.strict_reads.fetch_add(1, Ordering::Relaxed);
        (operations.len() == lists.len()).then_some(Recorded {
            client,
            invoked_us,
            completed_us,
            outcome: Outcome::Committed,
            operations,
        })
    }

    /// Picks a random list among those active when the counter is at `value`.
    fn list(&self, value: u64) -> u64 {
        value / ROTATE_EVERY * self.plan.lists + rand::rng().random_range(0..self.plan.lists.max(1))
    }

    fn key_of(&self, list: u64) -> Key {
        Key(format!("list/{:016x}/{list}", self.tag).into_bytes())
    }

    /// Generates a transaction of two to four appends and reads. Key hashing spreads the lists over
    /// all shards.
    fn draw(&self) -> (SignedTransaction, Vec<MicroOperation>) {
        let mut rng = rand::rng();
        let (mut ops, mut operations) = (Vec::new(), Vec::new());
        for _ in 0..rng.random_range(2..=4) {
            let value = self.next.fetch_add(1, Ordering::Relaxed);
            let list = self.list(value);
            let key = self.key_of(list);
            if rng.random_bool(0.5) {
                ops.push(Op::Append { key, item: value.to_le_bytes().to_vec() });
                operations.push(MicroOperation::Append { key: list, value });
            } else {
                ops.push(Op::Get { key });
                operations.push(MicroOperation::Read { key: list, values: None });
            }
        }
        (sign(self.chain, self.key, rng.random(), unix_ms() + millis(self.plan.lifetime), ops), operations)
    }

    fn classify(&self, fate: &Fate, operations: &mut [MicroOperation]) -> (Outcome, Option<u64>) {
        let Fate::Ended(status) = fate else { return (Outcome::Unknown, None) };
        match status.status {
            TransactionState::Committed => {
                self.across.fetch_add(u64::from(!status.phases.is_empty()), Ordering::Relaxed);
                let reads = status.result.iter().flat_map(|result| &result.reads);
                fill_reads(operations, reads.map(|read| items_of(read.value.as_ref())));
                (Outcome::Committed, Some(micros(self.start.elapsed())))
            }
            TransactionState::Failed | TransactionState::Aborted => {
                (Outcome::Aborted, Some(micros(self.start.elapsed())))
            }
            // A node that reports expiry may never have seen the transaction, so the outcome is
            // unknown.
            TransactionState::Expired
            | TransactionState::Unknown
            | TransactionState::Accepted
            | TransactionState::Pending => (Outcome::Unknown, None),
        }
    }
}

/// Decodes a list's values, oldest first.
fn items_of(value: Option<&ValueView>) -> Vec<u64> {
    match value {
        Some(ValueView::List(items)) => items.iter().filter_map(|item| value_of(item.as_ref())).collect(),
        _ => Vec::new(),
    }
}
