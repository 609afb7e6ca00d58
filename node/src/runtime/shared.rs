//! State that the event loop publishes to other threads: group status, proofs and transaction notifications.
//!
//! Readers hold its locks only briefly, so they do not stall the loop.

use super::admission::SharedWindow;
use crate::chaos::injector::Script;
use crate::health::backlog::Backlog;
use crate::health::progress::Progress;
use crate::health::signer::SignerWatch;
use crate::health::traces::Tracer;
use crate::os::clock::Clock;
use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock};
use std::time::{Duration, Instant};
use tokio::sync::{oneshot, watch};
use witan_consensus::engine::Tick;
use witan_ledger::absence::Subject;
use witan_ledger::{BlockCommit, ProofWindow};
use witan_p2p::LinkRoom;
use witan_replica::host::state_sync::SyncProgress;
use witan_replica::{GroupStatus, Notice, Now};
use witan_rpc::view::ReadPoint;
use witan_types::{GroupId, Height, NodeId, TxId};

/// The time without a heartbeat after which the event loop counts as dead.
const DEAD_AFTER: Duration = Duration::from_secs(5);
/// The number of expired transaction ids remembered.
const MAX_EXPIRED: usize = 100_000;
/// The maximum number of transactions with waiting clients.
pub(crate) const MAX_AWAITED: usize = 100_000;

/// A published snapshot of a group.
#[derive(Debug)]
pub(crate) struct View {
    pub(crate) status: GroupStatus,
    pub(crate) progress: Progress,
    pub(crate) proofs: ProofWindow,
}

/// The state shared between the event loop and the RPC threads.
#[derive(Debug)]
pub(crate) struct Shared {
    pub(crate) clock: Clock,
    /// The active faults that change outgoing messages.
    pub(crate) script: Arc<Script>,
    /// Absent if tracing is off.
    pub(crate) tracer: Option<Tracer>,
    /// Absent with a local key.
    pub(crate) signer: Option<Arc<SignerWatch>>,
    pub(crate) window: SharedWindow,
    backlog: Mutex<Backlog>,
    started: Instant,
    beat_ms: AtomicU64,
    stopping: AtomicBool,
    voting_paused: AtomicBool,
    views: RwLock<BTreeMap<GroupId, Arc<View>>>,
    /// The last view of each retired shard.
    retired: RwLock<BTreeMap<GroupId, Arc<View>>>,
    sync_progress: Mutex<BTreeMap<GroupId, SyncProgress>>,
    pruned_past: Mutex<BTreeSet<GroupId>>,
    waiting: Mutex<HashMap<TxId, Vec<oneshot::Sender<End>>>>,
    expired: Mutex<Expired>,
    /// Each group's latest block flushed since startup.
    flushed: RwLock<BTreeMap<GroupId, ReadPoint>>,
    committed: watch::Sender<BTreeMap<GroupId, Height>>,
    sealed: watch::Sender<BTreeMap<GroupId, Height>>,
}

/// The notification for a client that waits for a transaction.
#[derive(Clone, Debug)]
pub(crate) enum End {
    /// The transaction was executed in this block, with its receipt at this index.
    Executed(Arc<BlockCommit>, usize),
    /// The transaction expired.
    Expired,
}

#[derive(Debug, Default)]
struct Expired {
    /// Those that still need a search have their subject.
    ids: HashMap<TxId, Option<Subject>>,
    order: VecDeque<TxId>,
}

/// Locks despite poisoning: every critical section here is a single insertion or removal.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Shared {
    pub(crate) fn new() -> Shared {
        Shared {
            clock: Clock::default(),
            script: Arc::default(),
            tracer: None,
            signer: None,
            window: SharedWindow::default(),
            backlog: Mutex::default(),
            started: Instant::now(),
            beat_ms: AtomicU64::new(0),
            stopping: AtomicBool::new(false),
            voting_paused: AtomicBool::new(false),
            views: RwLock::default(),
            retired: RwLock::default(),
            sync_progress: Mutex::default(),
            pruned_past: Mutex::default(),
            waiting: Mutex::default(),
            expired: Mutex::default(),
            flushed: RwLock::default(),
            committed: watch::Sender::new(BTreeMap::new()),
            sealed: watch::Sender::new(BTreeMap::new()),
        }
    }

    pub(crate) fn backlog(&self) -> MutexGuard<'_, Backlog> {
        lock(&self.backlog)
    }

    /// Records how long a peer's frame has waited.
    pub(crate) fn note_wait(&self, from: NodeId, room: &LinkRoom) {
        if let Some(waited) = room.waited() {
            self.backlog().on_message(Instant::now(), from, waited);
        }
    }

    /// Reads the monotonic and wall clocks.
    pub(crate) fn now(&self) -> Now {
        Now { tick: Tick(self.started.elapsed()), wall_ms: self.clock.wall_ms() }
    }

    /// The origin of the monotonic clock.
    pub(crate) fn started(&self) -> Instant {
        self.started
    }

    pub(crate) fn publish_sync_progress(
        &self,
        progress: BTreeMap<GroupId, SyncProgress>,
        pruned_past: BTreeSet<GroupId>,
    ) {
        *lock(&self.sync_progress) = progress;
        *lock(&self.pruned_past) = pruned_past;
    }

    /// Whether the peers have pruned a group's next block, and the configuration allows a snapshot.
    pub(crate) fn is_pruned_past(&self, group: GroupId) -> bool {
        lock(&self.pruned_past).contains(&group)
    }

    /// A group's state sync, if it needs or fetches a snapshot.
    pub(crate) fn sync_progress(&self, group: GroupId) -> Option<SyncProgress> {
        lock(&self.sync_progress).get(&group).copied()
    }

    /// Forgets the latest flushed block of a group whose ledger is replaced.
    pub(crate) fn forget_flushed(&self, group: GroupId) {
        self.flushed.write().unwrap_or_else(PoisonError::into_inner).remove(&group);
    }

    /// Records a heartbeat of the event loop.
    pub(crate) fn beat(&self) {
        let now = u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX);
        self.beat_ms.store(now, Ordering::Relaxed);
    }

    /// Whether the event loop has a recent heartbeat.
    pub(crate) fn is_live(&self) -> bool {
        let last = Duration::from_millis(self.beat_ms.load(Ordering::Relaxed));
        self.started.elapsed().saturating_sub(last) < DEAD_AFTER
    }

    /// Marks the node as stopping and cancels all waiters, while the RPC server can still respond to them.
    pub(crate) fn stop(&self) {
        let mut waiting = lock(&self.waiting);
        self.stopping.store(true, Ordering::Relaxed);
        waiting.clear();
    }

    pub(crate) fn is_stopping(&self) -> bool {
        self.stopping.load(Ordering::Relaxed)
    }

    /// Whether the operator has paused voting.
    pub(crate) fn is_voting_paused(&self) -> bool {
        self.voting_paused.load(Ordering::Relaxed)
    }

    pub(crate) fn pause_voting(&self, paused: bool) {
        self.voting_paused.store(paused, Ordering::Relaxed);
    }

    pub(crate) fn publish(&self, group: GroupId, status: GroupStatus, proofs: ProofWindow) {
        let (now, height) = (Instant::now(), status.tip.height);
        let earlier = self.view(group).map(|view| view.progress.clone());
        let mut progress = earlier.unwrap_or_else(|| Progress::new(height, now));
        progress.note(height, status.sealed, status.has_work && status.has_quorum, now);
        let view = Arc::new(View { status, progress, proofs });
        self.views.write().unwrap_or_else(PoisonError::into_inner).insert(group, view);
    }

    /// Drops a shard's view, or keeps it for [`Shared::view`] alone.
    pub(crate) fn retire(&self, group: GroupId, keeps_view: bool) {
        let mut views = self.views.write().unwrap_or_else(PoisonError::into_inner);
        self.retired
            .write()
            .unwrap_or_else(PoisonError::into_inner)
            .extend(views.remove_entry(&group).filter(|_| keeps_view));
    }

    pub(crate) fn view(&self, group: GroupId) -> Option<Arc<View>> {
        let running = self.views.read().unwrap_or_else(PoisonError::into_inner).get(&group).cloned();
        running.or_else(|| self.retired.read().unwrap_or_else(PoisonError::into_inner).get(&group).cloned())
    }

    /// The views of the running replicas.
    pub(crate) fn views(&self) -> Vec<Arc<View>> {
        self.views.read().unwrap_or_else(PoisonError::into_inner).values().cloned().collect()
    }

    /// Publishes a replica's notice and wakes the affected waiters.
    pub(crate) fn notify(&self, group: GroupId, notice: &Notice) {
        match notice {
            Notice::Committed(commit) => {
                let (height, block_id) = (commit.outcome.height, commit.outcome.block_id);
                let mut flushed = self.flushed.write().unwrap_or_else(PoisonError::into_inner);
                flushed.insert(group, ReadPoint { group, height, block_id });
                drop(flushed);
                self.committed.send_modify(|heights| {
                    heights.insert(group, commit.outcome.height);
                });
                let executed = |place| End::Executed(Arc::clone(commit), place);
                self.wake(commit.receipts.iter().map(|receipt| receipt.id), executed);
            }
            Notice::Sealed(sealed) => self.sealed.send_modify(|heights| {
                heights.insert(group, sealed.header.height);
            }),
            Notice::Expired(ids) => {
                lock(&self.expired).remember(ids.iter().map(|id| (*id, None)));
                self.wake(ids.iter().copied(), |_| End::Expired);
            }
            Notice::Dropped(list) => lock(&self.expired).remember(list.iter().map(|it| (it.id, Some(*it)))),
        }
    }

    /// Notifies the waiters of each id with `end(index)`, where `index` is its position in `ids`.
    fn wake(&self, ids: impl Iterator<Item = TxId>, end: impl Fn(usize) -> End) {
        let mut waiting = lock(&self.waiting);
        if waiting.is_empty() {
            return;
        }
        for (place, id) in ids.enumerate() {
            for waiter in waiting.remove(&id).into_iter().flatten() {
                if waiter.send(end(place)).is_err() {
                    tracing::trace!("the client hung up");
                }
            }
        }
    }

    /// Registers a waiter for a transaction; `None` if there are too many. During shutdown the waiter is cancelled
    /// immediately.
    pub(crate) fn wait_for(self: &Arc<Self>, id: TxId) -> Option<Waiter> {
        let mut waiting = lock(&self.waiting);
        if waiting.len() >= MAX_AWAITED {
            return None;
        }
        let (sender, receiver) = oneshot::channel();
        if !self.is_stopping() {
            let waiters = waiting.entry(id).or_default();
            waiters.retain(|waiter| !waiter.is_closed());
            waiters.push(sender);
        }
        Some(Waiter { id, told: receiver, shared: Arc::clone(self) })
    }

    /// Removes a transaction's closed waiters.
    fn cancel_wait(&self, id: &TxId) {
        let mut waiting = lock(&self.waiting);
        if let Some(waiters) = waiting.get_mut(id) {
            waiters.retain(|waiter| !waiter.is_closed());
            if waiters.is_empty() {
                waiting.remove(id);
            }
        }
    }

    /// Records that a search has shown that an awaited transaction never ran.
    pub(crate) fn remember_expired(&self, id: TxId) {
        lock(&self.expired).remember([(id, None)]);
    }

    /// Whether the transaction recently expired on this node, with evidence that it never ran.
    pub(crate) fn has_expired(&self, id: &TxId) -> bool {
        lock(&self.expired).ids.get(id) == Some(&None)
    }

    /// A transaction that recently expired on this node without such evidence.
    pub(crate) fn dropped(&self, id: &TxId) -> Option<Subject> {
        lock(&self.expired).ids.get(id).copied().flatten()
    }

    /// Returns a group's latest block flushed since startup. The disk may briefly be ahead of it.
    pub(crate) fn flushed(&self, group: GroupId) -> Option<ReadPoint> {
        self.flushed.read().unwrap_or_else(PoisonError::into_inner).get(&group).copied()
    }

    /// Subscribes to the latest flushed heights.
    pub(crate) fn committed(&self) -> watch::Receiver<BTreeMap<GroupId, Height>> {
        self.committed.subscribe()
    }

    /// Subscribes to the latest sealed heights.
    pub(crate) fn sealed(&self) -> watch::Receiver<BTreeMap<GroupId, Height>> {
        self.sealed.subscribe()
    }
}

/// A registration for a transaction's outcome, removed on drop.
#[derive(Debug)]
pub(crate) struct Waiter {
    id: TxId,
    told: oneshot::Receiver<End>,
    shared: Arc<Shared>,
}

impl Waiter {
    /// Waits until the transaction is executed or expires; `None` if the node stops first.
    pub(crate) async fn wait(&mut self) -> Option<End> {
        (&mut self.told).await.ok()
    }
}

impl Drop for Waiter {
    fn drop(&mut self) {
        self.told.close();
        self.shared.cancel_wait(&self.id);
    }
}

impl Expired {
    fn remember(&mut self, list: impl IntoIterator<Item = (TxId, Option<Subject>)>) {
        for (id, subject) in list {
            if self.ids.insert(id, subject).is_none() {
                self.order.push_back(id);
            }
        }
        while self.order.len() > MAX_EXPIRED {
            if let Some(oldest) = self.order.pop_front() {
                self.ids.remove(&oldest);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use witan_types::Hash;

    #[test]
    fn a_cancelled_waiter_is_removed() {
        let shared = Arc::new(Shared::new());
        let id = TxId(Hash([1; 32]));
        let (first, second) = (shared.wait_for(id).unwrap(), shared.wait_for(id).unwrap());
        drop(first);
        assert_eq!(lock(&shared.waiting).get(&id).map(Vec::len), Some(1), "the other one still waits");
        drop(second);
        assert!(lock(&shared.waiting).is_empty());
    }

    #[tokio::test]
    async fn waiters_are_notified_when_the_node_stops() {
        let shared = Arc::new(Shared::new());
        let mut before = shared.wait_for(TxId(Hash([1; 32]))).unwrap();
        shared.stop();
        let mut after = shared.wait_for(TxId(Hash([2; 32]))).unwrap();
        assert!(before.wait().await.is_none() && after.wait().await.is_none());
        assert!(lock(&shared.waiting).is_empty());
    }
}
