//! The passage of client requests through a node's admission window, in the same steps as in the real node.

use crate::world::{ReplicaEvent, World};
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;
use witan_ledger::mempool::Load;
use witan_replica::window::Place;
use witan_replica::{Admission, Origin};
use witan_types::{GroupId, IdentifiedTransaction};

/// All clients share one address, which is the hardest case for a light one.
const CLIENT: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

/// The part of a request that the window has admitted.
#[derive(Debug)]
pub(crate) struct Admitted {
    place: Place,
    list: Vec<IdentifiedTransaction>,
}

impl World {
    /// Handles a request whose verification takes no time.
    pub(crate) fn submit_as_client(&mut self, at: usize, group: GroupId, list: Vec<IdentifiedTransaction>) {
        if let Some(admitted) = self.enter_window(at, group, list) {
            self.leave_window(at, group, admitted);
        }
    }

    /// Starts a bulk request. Only the admitted part costs CPU time, during which it holds its place.
    pub(crate) fn begin_load(&mut self, at: usize, group: GroupId, list: Vec<IdentifiedTransaction>) {
        let Some(admitted) = self.enter_window(at, group, list) else { return };
        let (id, count) = (self.queue.next_id(), admitted.list.len() as u64);
        if let Some(process) = &mut self.nodes.node(at).process {
            process.unverified.insert(id, admitted);
        }
        self.schedule_replica(0, at, group, ReplicaEvent::LoadVerified { id, count });
    }

    pub(crate) fn finish_load(&mut self, at: usize, group: GroupId, id: u64) {
        if let Some(admitted) = self.nodes.node(at).process.as_mut().and_then(|it| it.unverified.remove(&id))
        {
            self.leave_window(at, group, admitted);
        }
    }

    /// Hands transactions to a group, bypassing the window. A node that is down gives no answers.
    pub(crate) fn admit(
        &mut self,
        at: usize,
        group: GroupId,
        origin: Origin,
        list: Vec<IdentifiedTransaction>,
    ) -> Vec<Admission> {
        let list = list.into_iter().map(|transaction| (origin, transaction)).collect();
        let admissions = self.with_host(at, |host, now| host.submit(now, group, list)).unwrap_or_default();
        admissions.iter().for_each(|admission| self.trace.admission(admission));
        self.report_backlog(at, group);
        admissions
    }

    pub(super) fn report_backlog(&mut self, at: usize, group: GroupId) {
        let now = self.clocks(at);
        if let Some(process) = &mut self.nodes.node(at).process
            && let Some(backlog) = process.host.group(group).and_then(|it| it.backlog())
        {
            process.window.observe(now.tick, group, backlog);
        }
    }

    /// Refuses the transactions that find no room, and returns the others, if any.
    fn enter_window(
        &mut self,
        at: usize,
        group: GroupId,
        list: Vec<IdentifiedTransaction>,
    ) -> Option<Admitted> {
        // This replaces the real node's periodic report.
        self.report_backlog(at, group);
        let now = self.clocks(at);
        let process = self.nodes.node(at).process.as_mut()?;
        let routed: Vec<_> = list.iter().map(|tx| (group, tx.clone())).collect();
        if let Some(place) = process.window.try_admit(now.tick, CLIENT, &routed) {
            return Some(Admitted { place, list });
        }
        let presences: Vec<_> = list.iter().map(|tx| process.host.presence(now, group, tx)).collect();
        let (place, verdicts) = process.window.admit(now.tick, CLIENT, &routed, &presences);
        let mut verdicts = verdicts.into_iter();
        let (list, refused): (Vec<_>, Vec<_>) = list.into_iter().partition(|_| verdicts.next() == Some(true));
        let admitted = if list.is_empty() {
            process.window.release(place, false);
            None
        } else {
            Some(Admitted { place, list })
        };
        refused.iter().for_each(|_| self.trace.admission(&Admission::MempoolFull));
        if let Some(hint) = self.retry_hint(at, group, refused.iter()) {
            self.retry_load(hint, at, group, refused);
        }
        admitted
    }

    fn leave_window(&mut self, at: usize, group: GroupId, Admitted { place, list }: Admitted) {
        let incarnation = self.nodes.node(at).incarnation;
        let admissions = self.admit(at, group, Origin::Client(CLIENT), list.clone());
        let node = self.nodes.node(at);
        // The step may have reached a crash point.
        if node.incarnation == incarnation
            && let Some(process) = &mut node.process
        {
            process.window.release(place, admissions.contains(&Admission::Pending));
            let refused = list
                .iter()
                .zip(admissions)
                .filter(|it| matches!(it.1, Admission::MempoolFull | Admission::SignerFull));
            self.retry_hint(at, group, refused.map(|it| it.0));
        }
    }

    /// Records refusals for lack of room, if any. The hint has no jitter, which would cost a random draw.
    fn retry_hint<'a>(
        &mut self,
        at: usize,
        group: GroupId,
        refused: impl Iterator<Item = &'a IdentifiedTransaction>,
    ) -> Option<Duration> {
        let load = refused.map(Load::of).reduce(|sum, load| sum + load)?;
        let now = self.clocks(at);
        Some(self.nodes.node(at).process.as_mut()?.window.on_refused(now.tick, group, load, 0))
    }
}
