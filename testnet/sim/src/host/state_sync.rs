//! A model of the node's state sync threads, around the production [`StateSync`] and [`SnapshotServer`].

use super::node::Nodes;
use crate::checkers::{Promise, ensure};
use crate::report::trace::TraceEvent;
use crate::world::identities::Identities;
use crate::world::{Delivery, NodeEvent, Packet, World};
use std::sync::Arc;
use witan_ledger::snapshot::{Export, Part, Rules, SnapshotVerifier};
use witan_ledger::{Directory, MemoryStore, Store as _};
use witan_replica::Event;
use witan_replica::host::Retention;
use witan_replica::host::state_sync::{
    Holding, SnapshotServer, StateSync, SyncAction, SyncMode, SyncRequest, SyncResponse,
};
use witan_types::{GroupId, Height, NodeId, Wire as _};

/// The group ID that marks state sync packets.
pub(crate) const STATE_SYNC: GroupId = GroupId(u32::MAX);
/// The interval between ticks, in microseconds.
const TICK_US: u64 = 100_000;
/// The request timeout, in microseconds.
const TIMEOUT_US: u64 = 1_000_000;
/// The duration of an export and of an install, in microseconds.
const WORK_US: std::ops::RangeInclusive<u64> = 10_000..=600_000;
/// A part size at which the simulator's small states still have many parts.
const PART_BYTES: usize = 6_000;

/// An event for a node's state sync.
#[derive(Clone, Copy, Debug)]
pub(crate) enum SyncEvent {
    Tick,
    Timeout(u64),
    Exported,
    /// Checks whether a closed replica's writes are done. `was_idle` is the previous answer.
    Draining {
        group: GroupId,
        was_idle: bool,
    },
    Installed(GroupId),
}

/// The state that a crash loses.
#[derive(Debug)]
pub(crate) struct SyncProcess {
    client: StateSync,
    pub(crate) server: SnapshotServer<Vec<u8>>,
    /// The export whose duration has not elapsed yet.
    export: Option<Export<Vec<u8>>>,
}

impl Nodes {
    /// Passes a node's new directory to its state sync.
    pub(super) fn adopt_in_state_sync(&mut self, at: usize, directory: &Arc<Directory>) {
        self.sync_process(at).into_iter().for_each(|sync| sync.client.set_directory(directory));
    }

    fn holdings(&self, at: usize) -> Vec<Holding> {
        let groups = self.get(at).into_iter().flat_map(|node| &node.groups);
        let holding = |group, store: &dyn witan_ledger::Store| Holding {
            group,
            floor: store.floor(),
            sealed: store.sealed_tip(),
        };
        groups.map(|(group, hosted)| holding(*group, &hosted.disk.store)).collect()
    }

    pub(crate) fn sync_process(&mut self, at: usize) -> Option<&mut SyncProcess> {
        self.node(at).process.as_mut()?.sync.as_mut()
    }

    pub(crate) fn connected_peers(&self, identities: &Identities, at: usize) -> Vec<NodeId> {
        let process = self.get(at).and_then(|node| node.process.as_ref());
        process.iter().flat_map(|it| it.connections.keys()).filter_map(|peer| identities.id(*peer)).collect()
    }
}

impl World {
    pub(crate) fn rules(&self, at: usize, group: GroupId) -> Rules {
        let lifetime_ms = self.genesis.parameters.max_tx_lifetime_ms;
        Rules::new(&self.directory_of(at), group, lifetime_ms, self.scenario.scheme)
            .expect("the group is in genesis")
    }

    /// Starts a node's state sync, which resumes from the staged parts.
    pub(crate) fn start_state_sync(&mut self, at: usize) {
        let hosted =
            self.nodes.holdings(at).into_iter().map(|it| (self.rules(at, it.group), it.sealed)).collect();
        let policy = (SyncMode::Auto, Retention::default());
        let mut client = StateSync::new(self.directory_of(at), hosted, policy, self.queue.next_id() << 32);
        if let Some(verifier) = self.verify_staged(at) {
            client.resume(self.clocks(at).tick, verifier);
            self.tally.resumed_syncs += 1;
        }
        let sync = SyncProcess { client, server: SnapshotServer::new(1 << 20), export: None };
        self.nodes.node(at).process.iter_mut().next().map(|process| process.sync.replace(sync));
        self.schedule_node(TICK_US, at, NodeEvent::Sync(SyncEvent::Tick));
    }

    /// Adds a group that a running node starts to host.
    pub(super) fn add_to_state_sync(&mut self, at: usize, group: GroupId) {
        let (rules, sealed) = (self.rules(at, group), self.nodes.hosted(at, group).disk.store.sealed_tip());
        if let Some(sync) = self.nodes.sync_process(at) {
            sync.client.add_group(rules, sealed);
        }
    }

    fn verify_staged(&self, at: usize) -> Option<SnapshotVerifier> {
        let (Part::Head(head), rest) = self.nodes.get(at)?.staged.split_first()? else { return None };
        let group = Some(head.block.block.header.group).filter(|group| self.nodes.hosts(at, *group))?;
        let mut verifier = SnapshotVerifier::new(self.rules(at, group), head).ok()?;
        rest.iter().all(|part| verifier.accept(part.clone()).is_ok()).then_some(verifier)
    }

    pub(crate) fn sync_event(&mut self, at: usize, event: SyncEvent) {
        let (now, holdings, peers) =
            (self.clocks(at).tick, self.nodes.holdings(at), self.nodes.connected_peers(&self.identities, at));
        let Some(sync) = self.nodes.sync_process(at) else { return };
        match event {
            SyncEvent::Tick => {
                let sealed = |group| holdings.iter().find(|it| it.group == group).map_or(0, |it| it.sealed);
                sync.client.tick(now, &peers, sealed);
                sync.server.expire(now, false);
                self.schedule_node(TICK_US, at, NodeEvent::Sync(SyncEvent::Tick));
            }
            SyncEvent::Timeout(id) => sync.client.on_response(now, id, None),
            SyncEvent::Exported => sync.server.on_built(now, sync.export.take()),
            SyncEvent::Draining { group, was_idle } => self.drain(at, group, was_idle),
            SyncEvent::Installed(group) => {
                sync.client.on_installed();
                self.finish_install(at, group);
            }
        }
        self.perform_sync_actions(at);
    }

    pub(crate) fn sync_message(&mut self, at: usize, Packet { from, delivery, bytes, .. }: Packet) {
        let (now, mut holdings, is_validator) =
            (self.clocks(at).tick, self.nodes.holdings(at), self.home(from) < self.scenario.nodes);
        let is_abandoned =
            |it: &mut Holding| self.nodes.node(at).replica(it.group).is_some_and(|it| it.is_abandoned());
        let abandoned: Vec<Holding> = holdings.extract_if(.., is_abandoned).collect();
        let (Some(sender), Some(sync)) = (self.identities.id(from), self.nodes.sync_process(at)) else {
            return;
        };
        abandoned.iter().for_each(|it| sync.server.forget(it.group));
        match (delivery, SyncRequest::decode(&bytes)) {
            (Delivery::Request(id), Ok(request)) => {
                let mut response = sync.server.respond(now, (sender, is_validator), request, || holdings);
                if let Some((group, height)) = sync.server.take_build() {
                    self.start_export(at, group, height);
                }
                if !self.attackers.is_honest(at) {
                    falsify(&mut response);
                }
                self.send_sync(at, from, Delivery::Response(id), response.encode());
            }
            (Delivery::Response(id), _) => {
                sync.client.on_response(now, id, SyncResponse::decode(&bytes).ok());
                self.perform_sync_actions(at);
            }
            _ => {}
        }
    }

    fn send_sync(&mut self, from: usize, to: usize, delivery: Delivery, bytes: Vec<u8>) {
        self.trace.bytes(&bytes);
        self.transmit(to, 0, &Packet { from, group: STATE_SYNC, delivery, bytes: bytes.into() });
    }

    fn start_export(&mut self, at: usize, group: GroupId, height: Height) {
        let (store, rules) = (self.nodes.hosted(at, group).disk.store.clone(), self.rules(at, group));
        let export = Export::build((&store, height), &rules, Default::default(), PART_BYTES, &mut |_| Ok(()));
        self.nodes
            .sync_process(at)
            .into_iter()
            .zip(export)
            .for_each(|(sync, export)| sync.export = Some(export));
        let takes = self.random.within(WORK_US);
        self.schedule_node(takes, at, NodeEvent::Sync(SyncEvent::Exported));
    }

    fn perform_sync_actions(&mut self, at: usize) {
        for action in self.nodes.sync_process(at).map(|sync| sync.client.take_actions()).unwrap_or_default() {
            match action {
                SyncAction::Request(node, id, request) => {
                    self.schedule_node(TIMEOUT_US, at, NodeEvent::Sync(SyncEvent::Timeout(id)));
                    self.identities
                        .index_of(&node)
                        .inspect(|to| self.send_sync(at, *to, Delivery::Request(id), request.encode()));
                }
                SyncAction::Stage(_, head @ Part::Head(_)) => self.nodes.node(at).staged = vec![head],
                SyncAction::Stage(_, part) => self.nodes.node(at).staged.push(part),
                SyncAction::Discard(..) => self.nodes.node(at).staged.clear(),
                SyncAction::Install(group) => self.close_replica(at, group),
                SyncAction::PeerPruned(group, node, floor) => {
                    self.step(at, group, Event::PeerPruned(node, floor))
                }
                SyncAction::HoldBlockSync(group, is_held) => {
                    self.step(at, group, Event::HoldBlockSync(is_held))
                }
                SyncAction::Report(node, error) => {
                    self.tally.rejected_parts += 1;
                    let is_honest =
                        self.identities.index_of(&node).is_some_and(|peer| self.attackers.is_honest(peer));
                    self.record_result(ensure(Promise::Innocence, !is_honest, || {
                        format!("node {at} rejected the state sync response of honest node {node}: {error}")
                    }));
                }
            }
        }
    }

    fn close_replica(&mut self, at: usize, group: GroupId) {
        self.trace.event_in(
            self.queue.now_us(),
            at,
            group,
            TraceEvent::Fault("closes its replica for a snapshot".into()),
        );
        self.nodes.close(at, group);
        self.drain(at, group, false);
    }

    /// Waits until the old replica's writes are durable and their reports delivered, and then deletes the ledger.
    fn drain(&mut self, at: usize, group: GroupId, was_idle: bool) {
        let is_idle = self.nodes.hosted(at, group).disk.is_idle();
        if !(is_idle && was_idle) {
            return self.schedule_node(
                TICK_US,
                at,
                NodeEvent::Sync(SyncEvent::Draining { group, was_idle: is_idle }),
            );
        }
        let height = self.verify_staged(at).map_or(0, |verifier| verifier.header().height);
        let disk = &mut self.nodes.hosted(at, group).disk;
        if disk.store.sealed_tip() < height {
            disk.replace_ledger(MemoryStore::default());
        }
        let takes = self.random.within(WORK_US);
        self.schedule_node(takes, at, NodeEvent::Sync(SyncEvent::Installed(group)));
    }

    fn finish_install(&mut self, at: usize, group: GroupId) {
        let (verifier, parts) = (self.verify_staged(at), std::mem::take(&mut self.nodes.node(at).staged));
        let verifier =
            verifier.filter(SnapshotVerifier::is_complete).expect("an install follows a complete download");
        if self.nodes.hosted(at, group).disk.store.tip().is_none() {
            let (store, height) = (MemoryStore::from_snapshot(parts, &verifier), verifier.header().height);
            if let Some(seal) = store.seal(height).filter(|_| self.attackers.is_honest(at)) {
                let verdict = self.check_seal(at, &seal);
                self.record_group_result(group, verdict);
                self.tally.state_syncs += 1;
            }
            self.nodes.hosted(at, group).disk.replace_ledger(store);
        }
        self.reopen(at, group);
    }
}

/// Makes a Byzantine node's response false in a way that only verification reveals.
fn falsify(response: &mut SyncResponse) {
    match response {
        SyncResponse::Part(Part::State(chunk)) => drop(chunk.entries.pop()),
        SyncResponse::Part(Part::History(blocks)) => {
            blocks.iter_mut().for_each(|block| drop(block.receipts.pop()))
        }
        _ => {}
    }
}
