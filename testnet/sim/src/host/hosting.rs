//! Changes to the replicas that a node runs: partial hosting, and the rewinds that recoveries cause.

use crate::scenario::Scenario;
use crate::world::{ReplicaEvent, World};
use witan_ledger::{Directory, MemoryStore, Store as _};
use witan_replica::Event;
use witan_types::committee::LARGE_GROUP;
use witan_types::{GroupId, Height, IdentifiedTransaction};

/// The interval at which a closed replica's writes are checked, in microseconds. It exceeds the delay of their reports.
const DRAIN_US: u64 = 100_000;
/// The time that forwarding to another node takes, in microseconds.
const FORWARD_US: u64 = 50_000;

impl Scenario {
    /// Whether a node of a large network collects no votes. With every third seed, two nodes do not.
    fn is_old_release(&self, node: usize) -> bool {
        self.is_unprotected() || (self.seed.is_multiple_of(3) && (1..=2).contains(&node))
    }
}

impl World {
    /// Whether a node follows all shards. The last one is configured to, and others do if no shard needs them.
    fn follows_all(&self, at: usize, directory: &Directory) -> bool {
        let id = self.scenario.node_id(at);
        at + 1 == self.nodes.len()
            || self.recoveries.full_hosts.contains(&at)
            || !directory.shards().any(|group| directory.hosts(group).contains(&id))
    }

    /// Selects the groups that a starting node hosts.
    pub(super) fn select_groups(&mut self, at: usize, directory: &Directory) {
        let (id, follows_all) = (self.scenario.node_id(at), self.follows_all(at, directory));
        let shards = directory.shards().filter(|group| follows_all || directory.hosts(*group).contains(&id));
        // A shard that a recovery has dropped is not opened, so it must stay dormant until its number is reused.
        let shards: Vec<GroupId> = shards.filter(|group| self.directory.group(*group).is_some()).collect();
        let node = self.nodes.node(at);
        node.dormant.append(&mut node.groups);
        node.groups.extend(
            shards.into_iter().chain([GroupId::ROOT]).filter_map(|group| node.dormant.remove_entry(&group)),
        );
    }

    /// Opens the shards that a running node joins, and the added ones that it follows.
    pub(super) fn host_joined_groups(&mut self, at: usize) {
        let (id, directory) = (self.scenario.node_id(at), self.directory_of(at));
        for group in directory.shards() {
            let is_followed = group.0 > self.scenario.shards && self.follows_all(at, &directory);
            if (is_followed || directory.hosts(group).contains(&id))
                && let Some(hosted) = self.nodes.node(at).dormant.remove(&group)
            {
                self.nodes.node(at).groups.insert(group, hosted);
                self.add_to_state_sync(at, group);
                self.reopen(at, group);
            }
        }
    }

    /// Passes transactions to a node that hosts their group.
    pub(super) fn forward(&mut self, group: GroupId, mut list: Vec<IdentifiedTransaction>) {
        list.retain(|it| it.transaction.expires_at_ms > self.queue.wall_ms());
        let hosts = self.nodes.hosts_of(group);
        if let Some(at) = self.random.pick(&hosts).filter(|_| !list.is_empty()) {
            self.schedule_replica(FORWARD_US, at, group, ReplicaEvent::Forwarded(list));
        }
    }

    /// Opens a replica on a node that already has peers.
    pub(super) fn reopen(&mut self, at: usize, group: GroupId) {
        self.open(at, group);
        for peer in self.nodes.connected_peers(&self.identities, at) {
            self.identify(at, group, peer);
            self.step(at, group, Event::PeerUp(peer));
        }
    }

    /// Reports a peer's release in the scenarios in which that matters: branches can differ, members are polled, or votes are collected.
    pub(crate) fn identify(&mut self, at: usize, group: GroupId, peer: witan_types::NodeId) {
        let collects = self.scenario.nodes >= LARGE_GROUP
            && [Some(self.home(at)), self.identities.index_of(&peer)]
                .into_iter()
                .flatten()
                .all(|node| !self.scenario.is_old_release(node));
        if group == GroupId::ROOT && (self.scenario.recovers() || self.scenario.reads() || collects) {
            self.step(at, group, Event::PeerProtocol(peer, Some(witan_types::NEWEST_PROTOCOL)));
        }
    }

    /// Closes a replica to drop its blocks above `kept`, or all of them.
    pub(super) fn begin_rewind(&mut self, at: usize, group: GroupId, kept: Option<Height>) {
        assert!(self.scenario.recovers(), "node {at} rewinds group {group} to {kept:?} without a recovery");
        self.note(format!("node {at} rewinds group {group} to {kept:?}"));
        self.nodes.close(at, group);
        if let Some(process) = &mut self.nodes.node(at).process {
            process.rewinds.insert(group, kept);
        }
        self.schedule_replica(0, at, group, ReplicaEvent::Rewinding { was_idle: false });
    }

    /// Rewinds and reopens a closed replica, once its writes are durable and their reports delivered.
    pub(crate) fn continue_rewind(&mut self, at: usize, group: GroupId, was_idle: bool) {
        let is_idle = self.nodes.hosted(at, group).disk.is_idle();
        let Some(process) = self.nodes.node(at).process.as_mut().filter(|it| it.rewinds.contains_key(&group))
        else {
            return;
        };
        if !(is_idle && was_idle) {
            return self.schedule_replica(DRAIN_US, at, group, ReplicaEvent::Rewinding { was_idle: is_idle });
        }
        let kept = process.rewinds.remove(&group).flatten();
        if let Some(sync) = process.sync.as_mut().filter(|_| kept.is_none()) {
            sync.server.forget(group);
        }
        let disk = &mut self.nodes.hosted(at, group).disk;
        let mut ledger = disk.store.copy();
        match kept {
            Some(height) if ledger.sealed_tip() > height => {}
            Some(height) => ledger.rewind(height),
            None => ledger = MemoryStore::default(),
        }
        disk.replace_ledger(ledger);
        self.recoveries.counts.rewinds += 1;
        self.reopen(at, group);
    }
}
