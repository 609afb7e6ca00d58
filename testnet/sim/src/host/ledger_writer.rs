//! A model of the real node's ledger writer, shared by all groups of a node.
//!
//! It performs one operation at a time: it writes the queued blocks and seals, reports them written, and syncs after a
//! delay or after enough writes. Its reports reach the replicas in order.

use crate::faults::crash_points::Step;
use crate::world::{NodeEvent, ReplicaEvent, World, WriterEvent};
use witan_types::GroupId;

/// A sync is due this long after the first unsynced write, in microseconds.
const SYNC_WITHIN: u64 = 250_000;
/// A sync is also due after this many unsynced writes.
const SYNC_AFTER_WRITES: usize = 16;

/// The state of a node's ledger writer.
#[derive(Debug, Default)]
pub(crate) struct LedgerWriter {
    is_busy: bool,
    /// Start time of the oldest unsynced write, and the number of unsynced writes.
    unsynced: Option<(u64, usize)>,
    /// Delivery time of the latest report, used to keep reports in order.
    last_report_us: u64,
}

impl LedgerWriter {
    fn is_sync_due(&self, now_us: u64) -> bool {
        let is_due = |(since, count): (u64, usize)| {
            count >= SYNC_AFTER_WRITES || now_us >= since.saturating_add(SYNC_WITHIN)
        };
        self.unsynced.is_some_and(is_due)
    }
}

impl World {
    /// Starts the next sync or write, unless the writer is busy.
    pub(crate) fn write_ledgers(&mut self, at: usize) {
        let (now_us, lags) = (self.now_us, self.faults.has_ledger_lag(self.home(at)));
        // Sync eagerly with a small PBFT window, which would otherwise stall on every sync, not only on a lagging
        // ledger's.
        let is_eager = self.scenario.small_window().is_some();
        let writer = &self.node(at).ledger_writer;
        let is_due = writer.is_sync_due(now_us) || (is_eager && writer.unsynced.is_some());
        if writer.is_busy {
            return;
        }
        let (takes, work) = if is_due && !lags {
            self.node(at).groups.values_mut().for_each(|hosted| hosted.disk.start_ledger_sync());
            (self.sync_time(at), WriterEvent::LedgerSynced)
        } else {
            let groups = self.node(at).groups.values_mut();
            let count: usize = groups.map(|hosted| hosted.disk.start_ledger_write()).sum();
            if count == 0 {
                return;
            }
            self.add_unsynced(at, count);
            (self.random.within(self.delays.write.clone()), WriterEvent::LedgerWritten)
        };
        self.node(at).ledger_writer.is_busy = true;
        self.schedule_node(takes, at, NodeEvent::Disk(work));
    }

    fn add_unsynced(&mut self, at: usize, count: usize) {
        let now_us = self.now_us;
        let unsynced = &mut self.node(at).ledger_writer.unsynced;
        match unsynced {
            Some((_, before)) => *before = before.saturating_add(count),
            None => {
                *unsynced = Some((now_us, count));
                self.schedule_node(SYNC_WITHIN, at, NodeEvent::Disk(WriterEvent::SyncDue));
            }
        }
    }

    /// Handles a completed write, a completed sync or the sync timer.
    pub(crate) fn ledger_writer_event(&mut self, at: usize, work: WriterEvent) {
        let (during, after) = match work {
            WriterEvent::LedgerWritten => (Step::BlockWriting, Step::BlockWritten),
            WriterEvent::LedgerSynced => (Step::LedgerSyncing, Step::LedgerSynced),
            WriterEvent::SyncDue if self.faults.has_ledger_lag(self.home(at)) => {
                return self.schedule_node(SYNC_WITHIN, at, NodeEvent::Disk(WriterEvent::SyncDue));
            }
            WriterEvent::SyncDue => return self.write_ledgers(at),
        };
        if self.crash_point(at, during) {
            return;
        }
        let mut done = Vec::new();
        for group in self.groups_of(at) {
            let disk = &mut self.hosted(at, group).disk;
            done.extend(match work {
                WriterEvent::LedgerWritten => {
                    disk.finish_ledger_write().map(|seq| (group, ReplicaEvent::Written(seq)))
                }
                WriterEvent::LedgerSynced | WriterEvent::SyncDue => {
                    disk.finish_ledger_sync().map(|seq| (group, ReplicaEvent::LedgerDurable(seq)))
                }
            });
        }
        if self.crash_point(at, after) {
            return;
        }
        let writer = &mut self.node(at).ledger_writer;
        writer.is_busy = false;
        writer.unsynced = writer.unsynced.filter(|_| work == WriterEvent::LedgerWritten);
        done.into_iter().for_each(|(group, event)| self.schedule_report(at, group, event));
        self.write_ledgers(at);
    }

    /// Schedules a report to the replica, after all earlier reports.
    fn schedule_report(&mut self, at: usize, group: GroupId, event: ReplicaEvent) {
        let (now_us, takes) = (self.now_us, self.random.within(self.delays.notification.clone()));
        let writer = &mut self.node(at).ledger_writer;
        writer.last_report_us = writer.last_report_us.max(now_us.saturating_add(takes));
        let after = writer.last_report_us.saturating_sub(now_us);
        self.schedule_replica(after, at, group, event);
    }
}
