//! Delay of cross-shard submissions that would meet a lock, so that readers and writers of a hot key take turns in groups.
//!
//! A conflict in two-phase commit costs several consensus rounds and a backoff, whereas a wait here ends as soon as the
//! other side is decided. It happens before the transaction is submitted, so it cannot affect safety (decision 64).

mod undecided;

use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};
use undecided::{Access, Undecided};
use witan_ledger::BlockCommit;
use witan_ledger::records::Record;
use witan_types::{IdentifiedTransaction, TxId};

/// Readers stop waiting at multiples of this wall-clock time, so that those of all nodes start together and share locks.
const READ_INTERVAL_MS: u64 = 250;
/// The longest wait of a writer.
const MAX_WRITE_WAIT: Duration = Duration::from_secs(1);
/// A transaction waits for those that it meets and once more for those that overtook it, so a stream of them cannot starve it.
const ROUNDS: usize = 2;
/// The maximum number of waiting transactions, each of which is woken by every decision. Further ones do not wait.
const MAX_WAITING: usize = 1_024;

/// The undecided transactions that this node has submitted or seen in blocks.
#[derive(Debug, Default)]
pub(crate) struct Contention {
    undecided: watch::Sender<Undecided>,
}

/// Counts a submission as undecided until it is dropped.
#[derive(Debug)]
pub(crate) struct Turn<'a> {
    contention: &'a Contention,
    /// Absent if the transaction was already counted, or there was no room.
    id: Option<TxId>,
}

impl Contention {
    /// Notes the transactions that a block decided, started or deferred.
    pub(crate) fn on_block(&self, commit: &BlockCommit) {
        let records = commit.changes.iter().take_while(|(key, _)| key.is_reserved());
        let mut pending: Vec<TxId> = records
            .filter_map(|(key, entry)| match (Record::of(key)?, entry) {
                (Record::Coordinator(id) | Record::Claim(id), Some(_)) => Some(id),
                _ => None,
            })
            .collect();
        pending.sort_unstable();
        let started =
            commit.block.payload.transactions().filter(|tx| pending.binary_search(&tx.id()).is_ok());
        let started: Vec<_> = started.map(|tx| (tx.id(), Access::of(&tx.transaction))).collect();
        self.undecided.send_if_modified(|undecided| {
            let ended = commit.receipts.iter().filter(|receipt| undecided.remove(&receipt.id)).count();
            for (id, access) in started {
                undecided.insert(Instant::now(), id, access);
            }
            ended > 0
        });
    }

    /// Waits until a transaction is unlikely to meet a lock, for at most half the time to `deadline` and to its expiry.
    pub(crate) async fn wait_turn(
        &self,
        tx: &IdentifiedTransaction,
        wall_ms: u64,
        deadline: Instant,
    ) -> Turn<'_> {
        let (access, now) = (Access::of(&tx.transaction), Instant::now());
        let longest = match access.is_read_only() {
            true => Duration::from_millis(READ_INTERVAL_MS - wall_ms % READ_INTERVAL_MS),
            false => MAX_WRITE_WAIT,
        };
        let lifetime = Duration::from_millis(tx.transaction.expires_at_ms.saturating_sub(wall_ms));
        let until = now + longest.min(lifetime.min(deadline.saturating_duration_since(now)) / 2);
        if self.undecided.receiver_count() < MAX_WAITING {
            let mut undecided = self.undecided.subscribe();
            for _ in 0..ROUNDS {
                let before = undecided.borrow().next_number();
                // Expiry notifies no waiter, so the timer covers it.
                while let Some(end) = wait_end(&mut undecided, &access, before, until) {
                    drop(timeout_at(end, undecided.changed()).await);
                }
            }
        }
        let mut is_counted = false;
        self.update_silently(|undecided| is_counted = undecided.insert(Instant::now(), tx.id(), access));
        Turn { contention: self, id: is_counted.then(|| tx.id()) }
    }

    fn update_silently(&self, update: impl FnOnce(&mut Undecided)) {
        self.undecided.send_if_modified(|undecided| {
            update(undecided);
            false
        });
    }
}

/// The end of the wait for the transactions numbered below `before`, or `None` if it is over.
fn wait_end(
    undecided: &mut watch::Receiver<Undecided>,
    access: &Access,
    before: u64,
    until: Instant,
) -> Option<Instant> {
    let end = undecided.borrow_and_update().blocked_until(access, before)?.min(until);
    (end > Instant::now()).then_some(end)
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        self.contention
            .undecided
            .send_if_modified(|undecided| self.id.is_some_and(|id| undecided.remove(&id)));
    }
}

#[cfg(test)]
mod tests;
