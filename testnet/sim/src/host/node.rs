//! The state of a simulated node: one process on one machine, and the groups that it hosts.

use super::admission::Admitted;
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
use witan_replica::window::Window;
use witan_replica::{Group, GroupStatus, MessageVerifier, Now, Timer};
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
    pub(crate) window: Window,
    /// The bulk requests that wait for CPU time, by ID.
    pub(crate) unverified: BTreeMap<u64, Admitted>,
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

/// All nodes of a run, by index: validators, then followers, then twins.
#[derive(Debug)]
pub(crate) struct Nodes(Vec<Node>);

impl Nodes {
    pub(crate) fn new(nodes: Vec<Node>) -> Nodes {
        Nodes(nodes)
    }

    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Node> {
        self.0.iter()
    }

    pub(crate) fn get(&self, at: usize) -> Option<&Node> {
        self.0.get(at)
    }

    pub(crate) fn get_mut(&mut self, at: usize) -> Option<&mut Node> {
        self.0.get_mut(at)
    }

    /// The height up to which a node's consensus log relies on its ledger.
    pub(crate) fn newest_on(&self, at: usize, group: GroupId) -> u64 {
        self.0.get(at).and_then(|node| node.groups.get(&group)).map_or(0, |hosted| hosted.disk.stable)
    }

    /// Returns a replica's status, if its node is running.
    pub(crate) fn status(&self, at: usize, group: GroupId) -> Option<GroupStatus> {
        let replica = self.0.get(at)?.replica(group)?;
        Some(replica.status(Now { tick: Default::default(), wall_ms: 0 }))
    }

    #[expect(
        clippy::indexing_slicing,
        reason = "node indexes come from this world, which never removes a node"
    )]
    pub(crate) fn node(&mut self, at: usize) -> &mut Node {
        &mut self.0[at]
    }

    /// Returns a node's state for a group that it hosts.
    pub(crate) fn hosted(&mut self, at: usize, group: GroupId) -> &mut Hosted {
        self.node(at).groups.get_mut(&group).expect("the node hosts this group")
    }

    /// Whether a node hosts a group.
    pub(crate) fn hosts(&self, at: usize, group: GroupId) -> bool {
        self.0.get(at).is_some_and(|node| node.groups.contains_key(&group))
    }

    /// Returns the nodes that host a group.
    pub(crate) fn hosts_of(&self, group: GroupId) -> Vec<usize> {
        (0..self.0.len()).filter(|at| self.hosts(*at, group)).collect()
    }

    pub(crate) fn is_outstanding(&mut self, at: usize, request: u64) -> bool {
        self.node(at)
            .process
            .as_ref()
            .is_some_and(|process| process.host.requests().any(|(id, _)| id == request))
    }

    /// Closes a replica, and cancels its rewind. It asks again when it reopens.
    pub(crate) fn close(&mut self, at: usize, group: GroupId) {
        if let Some(process) = &mut self.node(at).process {
            process.host.remove_group(group);
            process.timers.retain(|(of, _), _| *of != group);
            process.rewinds.remove(&group);
        }
    }

    pub(crate) fn disk(&self, at: usize, group: GroupId) -> Option<&Disk> {
        Some(&self.0.get(at)?.groups.get(&group)?.disk)
    }

    pub(crate) fn is_in_latest_epoch(&self, directory: &Directory, at: usize, group: GroupId) -> bool {
        let latest = directory.group(group).map(|entry| entry.epoch);
        self.status(at, group).is_some_and(|it| Some(it.epoch.epoch) == latest && it.abandoned.is_none())
    }
}
