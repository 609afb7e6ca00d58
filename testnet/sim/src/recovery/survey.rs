//! The reports that operators collect from the nodes for the planner, and its quorum guard.

use crate::host::node::Nodes;
use crate::scenario::Epochs;
use crate::scenario::Scenario;
use crate::world::World;
use crate::world::queue::EventQueue;
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::time::Duration;
use witan_consensus::engine::Tick;
use witan_ledger::configuration::reading;
use witan_ledger::{Directory, Store as _};
use witan_planner::{Local, Refusal, ReplicaReport, Report, review};
use witan_replica::{GroupStatus, Now};
use witan_types::{Action, GroupId, Key, NEWEST_PROTOCOL};

impl Nodes {
    /// A replica's status at the present time, on which its count of voters depends.
    pub(super) fn current_status(
        &self,
        queue: &EventQueue,
        at: usize,
        group: GroupId,
    ) -> Option<GroupStatus> {
        let process = self.get(at)?.process.as_ref()?;
        let tick = Tick(Duration::from_micros(queue.now_us() - process.started_us));
        Some(process.host.group(group)?.status(Now { tick, wall_ms: queue.wall_ms() }))
    }

    fn replica_report(
        &self,
        queue: &EventQueue,
        scenario: &Scenario,
        at: usize,
        group: GroupId,
        directory: &Directory,
    ) -> Option<ReplicaReport> {
        let (status, store) = (self.current_status(queue, at, group)?, &self.disk(at, group)?.store);
        let (sealed, mut records) = (store.sealed_tip(), BTreeMap::new());
        let is_tip = store.tip() == Some(sealed);
        if !is_tip {
            store.visit_state_at(sealed, &mut |key, entry| {
                records.insert(key, entry);
                ControlFlow::Continue(())
            });
        }
        let record = |key: &Key| if is_tip { store.entry(key) } else { records.get(key).cloned() };
        let mut report = ReplicaReport::new(&status, directory, store, (sealed, &record))?;
        if scenario.epochs() == Some(Epochs::RecoveringAnyCut) {
            report.channels.clear();
        }
        Some(report)
    }
}

impl World {
    /// The reports of all nodes that respond.
    pub(super) fn survey(&self) -> Vec<Report> {
        (0..self.nodes.len())
            .filter(|at| !self.faults.is_paused(*at))
            .filter_map(|at| self.node_report(at))
            .collect()
    }

    fn node_report(&self, at: usize) -> Option<Report> {
        let (root, directory) =
            (self.nodes.current_status(&self.queue, at, GroupId::ROOT)?, self.directory_of(at));
        let peers = self.nodes.connected_peers(&self.identities, at);
        let peers: Vec<_> = peers.into_iter().map(|it| (it, Some(NEWEST_PROTOCOL))).collect();
        let replica = |(group, _)| {
            Some((group, self.nodes.replica_report(&self.queue, &self.scenario, at, group, &directory)?))
        };
        Some(Report::new(Local {
            name: format!("node {at}"),
            node: self.identities.id(at)?,
            now_ms: self.queue.wall_ms().saturating_add_signed(self.nodes.get(at)?.skew_ms),
            version: reading::configuration(&self.nodes.disk(at, GroupId::ROOT)?.store)?.version,
            directory: &directory,
            root: &root,
            peers: &peers,
            replicas: directory.groups().filter_map(replica).collect(),
        }))
    }

    /// Whether an action changes the roster and passes the quorum guard. Operators often accept a lower fault tolerance.
    pub(crate) fn passes_guard(&mut self, action: &Action) -> bool {
        let reports = self.survey();
        let rank = |it: &&Report| (it.group(GroupId::ROOT).map(|root| root.generation), it.version);
        let Some(reference) = reports.iter().max_by_key(rank) else { return false };
        match review(reference, &reports, action, self.random.chance(50)) {
            Ok(review) => review.roster != reference.roster,
            Err(Refusal::Invalid(_)) => false,
            Err(_) => {
                self.recoveries.counts.refused_changes += 1;
                false
            }
        }
    }
}
