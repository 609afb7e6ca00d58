//! A model of the real node's ledger writer, shared by all groups of a node.
//!
//! It performs one operation at a time: it writes the queued blocks and seals, reports them written, and syncs after a
//! delay or after enough writes. Its reports reach the replicas in order.

use super::node::Node;
use crate::faults::active::micros;
use crate::faults::crash_points::Step;
use crate::world::{NodeEvent, ReplicaEvent, World, WriterEvent};
use std::collections::BTreeMap;
use std::time::Duration;
use witan_consensus::engine::Tick;
use witan_replica::WriteSeq;
use witan_replica::host::{LedgerSync, SYNC_WITHIN};
use witan_types::GroupId;

/// The state of a node's ledger writer.
#[derive(Debug, Default)]
pub(crate) struct LedgerWriter {
    is_busy: bool,
    policy: LedgerSync,
    /// Each group's latest write that the sync in progress covers.
    syncing: BTreeMap<GroupId, WriteSeq>,
    /// Delivery time of the latest report, used to keep reports in order.
    last_report_us: u64,
}

impl World {
    /// Starts the next sync or write, unless the writer is busy.
    pub(crate) fn write_ledgers(&mut self, at: usize) {
        let (now, lags) =
            (Tick(Duration::from_micros(self.queue.now_us())), self.faults.has_ledger_lag(self.home(at)));
        // Sync eagerly with a small PBFT window, which would otherwise stall on every sync, not only on a lagging
        // ledger's.
        let is_eager = self.scenario.small_window().is_some();
        let Node { ledger_writer: writer, groups, .. } = self.nodes.node(at);
        if writer.is_busy {
            return;
        }
        let due_in = writer.policy.due_in(now);
        if due_in.is_some_and(|delay| is_eager || delay.is_zero()) && !lags {
            (writer.is_busy, writer.syncing) = (true, writer.policy.start());
            groups.values_mut().for_each(|hosted| hosted.disk.start_ledger_sync());
            self.plan.meter.work.ledger_syncs += 1;
            let takes = self.sync_time(at);
            return self.schedule_node(takes, at, NodeEvent::Disk(WriterEvent::LedgerSynced));
        }
        for (group, hosted) in groups {
            if let Some((count, newest)) = hosted.disk.start_ledger_write() {
                writer.policy.wrote(now, *group, count, newest);
                if hosted.disk.is_ending_epoch() {
                    writer.policy.hurry();
                }
                writer.is_busy = true;
            }
        }
        if writer.is_busy {
            if due_in.is_none() {
                self.schedule_node(micros(SYNC_WITHIN), at, NodeEvent::Disk(WriterEvent::SyncDue));
            }
            let takes = self.random.within(self.net.delays.write.clone());
            self.schedule_node(takes, at, NodeEvent::Disk(WriterEvent::LedgerWritten));
        }
    }

    /// Handles a completed write, a completed sync or the sync timer.
    pub(crate) fn ledger_writer_event(&mut self, at: usize, work: WriterEvent) {
        let (during, after) = match work {
            WriterEvent::LedgerWritten => (Step::BlockWriting, Step::BlockWritten),
            WriterEvent::LedgerSynced => (Step::LedgerSyncing, Step::LedgerSynced),
            WriterEvent::SyncDue if self.faults.has_ledger_lag(self.home(at)) => {
                return self.schedule_node(micros(SYNC_WITHIN), at, NodeEvent::Disk(WriterEvent::SyncDue));
            }
            WriterEvent::SyncDue => return self.write_ledgers(at),
        };
        if self.crash_point(at, during) {
            return;
        }
        let Node { ledger_writer: writer, groups, .. } = self.nodes.node(at);
        let mut done = Vec::new();
        for (group, hosted) in groups {
            if work == WriterEvent::LedgerWritten {
                done.extend(
                    hosted.disk.finish_ledger_write().map(|seq| (*group, ReplicaEvent::Written(seq))),
                );
            } else {
                hosted.disk.finish_ledger_sync();
                done.extend(
                    writer.syncing.remove(group).map(|seq| (*group, ReplicaEvent::LedgerDurable(seq))),
                );
            }
        }
        if self.crash_point(at, after) {
            return;
        }
        self.nodes.node(at).ledger_writer.is_busy = false;
        done.into_iter().for_each(|(group, event)| self.schedule_report(at, group, event));
        self.write_ledgers(at);
    }

    /// Schedules a report to the replica, after all earlier reports.
    fn schedule_report(&mut self, at: usize, group: GroupId, event: ReplicaEvent) {
        let (now_us, takes) = (self.queue.now_us(), self.random.within(self.net.delays.notification.clone()));
        let writer = &mut self.nodes.node(at).ledger_writer;
        writer.last_report_us = writer.last_report_us.max(now_us.saturating_add(takes));
        let after = writer.last_report_us.saturating_sub(now_us);
        self.schedule_replica(after, at, group, event);
    }
}
