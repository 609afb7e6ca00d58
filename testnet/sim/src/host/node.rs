//! The state of a simulated node: one process on one machine, and the groups that it hosts.

use super::disk::Disk;
use super::ingress::Ingress;
use super::ledger_writer::LedgerWriter;
use super::state_sync::SyncProcess;
use crate::checkers::{Order, WriteAhead};
use crate::faults::crash_points::Crash;
use crate::random::Random;
use crate::world::NodeEvent;
use std::collections::BTreeMap;
use witan_ledger::Directory;
use witan_ledger::snapshot::Part;
use witan_replica::host::Host;
use witan_replica::{Group, MessageVerifier, Timer};
use witan_types::{GroupId, Height};

/// A node's groups, and its process while it is running.
#[derive(Debug)]
pub(crate) struct Node {
    /// Incarnation number, incremented by each crash.
    pub(crate) incarnation: u64,
    /// Baseline wall-clock error, in milliseconds.
    pub(crate) skew_ms: i64,
    pub(crate) process: Option<Process>,
    /// Events queued while the process is paused.
    pub(crate) paused_events: Vec<NodeEvent>,
    pub(crate) ledger_writer: LedgerWriter,
    pub(crate) groups: BTreeMap<GroupId, Hosted>,
    /// The disks of the groups that it does not host at present, in runs with recoveries.
    pub(crate) dormant: BTreeMap<GroupId, Hosted>,
    /// The stored parts of a snapshot that is being fetched.
    pub(crate) staged: Vec<Part>,
}

/// The state of a running process that all its groups share.
#[derive(Debug)]
pub(crate) struct Process {
    pub(crate) started_us: u64,
    /// The replicas. A request's responder is the requester's index and its request ID.
    pub(crate) host: Host<(usize, u64)>,
    pub(crate) verifiers: BTreeMap<GroupId, MessageVerifier>,
    /// The latest generation of each timer; expirations of older ones are ignored.
    pub(crate) timers: BTreeMap<(GroupId, Timer), u64>,
    /// The connection ID last reported to the groups, by peer.
    pub(crate) connections: BTreeMap<usize, u64>,
    /// The closed replicas that wait for a rewind, each with the height to keep; `None` keeps nothing.
    pub(crate) rewinds: BTreeMap<GroupId, Option<Height>>,
    /// Present in runs with pruning or recoveries.
    pub(crate) sync: Option<SyncProcess>,
    pub(crate) ingress: Ingress,
}

/// One group on one node: the state that survives crashes.
#[derive(Debug)]
pub(crate) struct Hosted {
    pub(crate) disk: Disk,
    pub(crate) write_ahead: WriteAhead,
    pub(crate) order: Order,
    /// Whether the replica was opened on an erased disk without a signing marker.
    pub(crate) opened_unmarked: bool,
}

impl Node {
    /// A group's replica, if the node is running and hosts it.
    pub(crate) fn replica(&self, group: GroupId) -> Option<&dyn Group> {
        self.process.as_ref()?.host.group(group)
    }

    /// Kills the process and discards all state that does not survive on disk.
    pub(crate) fn crash(&mut self, planned: Option<Crash>, random: &mut Random, directory: &Directory) {
        self.process = None;
        self.incarnation += 1;
        self.paused_events.clear();
        self.ledger_writer = LedgerWriter::default();
        // The staged file is not synced while it grows.
        if !self.staged.is_empty() && random.chance(50) {
            self.staged.truncate(random.index(self.staged.len()));
        }
        for hosted in self.groups.values_mut() {
            let survived = hosted.disk.crash(planned, random);
            hosted.write_ahead.synced(&survived, directory);
        }
    }
}
