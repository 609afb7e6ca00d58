//! Timetables: the fault schedule of a scenario file, and the observations collected for its verdict.

use super::SimFault;
use super::byzantine::Rewriters;
use crate::report::trace::TraceEvent;
use crate::scenario::plan::Plan;
use crate::scenario::{GROUP, Scenario};
use crate::world::queue::EventQueue;
use crate::world::{AMNESIA_UPTIME_US, CHECK_INTERVAL_US, NodeEvent, SimEvent, World};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use witan_checks::faults::{Fault, Span};
use witan_checks::micros;
use witan_checks::timeline::{Load, Note, Sample, Standing, Timed};
use witan_replica::attack::Attack;
use witan_types::GroupId;
use witan_types::genesis::Parameters;

/// Time for the nodes to connect before the timetable's clock starts, in microseconds.
const CONNECT_US: u64 = 1_000_000;

/// The fault schedule and other run settings from a scenario file.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Timetable {
    /// Path of the scenario file, for the replay command.
    pub file: String,
    /// The faults, with their start and end times.
    pub faults: Vec<Timed>,
    /// The time at which all faults heal.
    pub lasts: Duration,
    /// The times at which all validators' heights are sampled.
    pub looks: BTreeSet<Duration>,
    /// The client load; with `None`, nothing is submitted before the heal.
    pub load: Option<Load>,
    /// The chain parameters.
    pub parameters: Parameters,
    /// Whether the faults are expected to fork the chain. If so, the run continues past the violation until the heal.
    pub forks: bool,
}

impl Timetable {
    /// Returns every node that is Byzantine at some time, with its first listed attack.
    pub(crate) fn attackers(&self) -> BTreeMap<usize, Attack> {
        let mut attackers = BTreeMap::new();
        for timed in &self.faults {
            let (who, attack) = match &timed.fault {
                Fault::Twin { node, .. } => (node, Attack::Twin),
                Fault::Byzantine { node, behaviour } => (node, *behaviour),
                _ => continue,
            };
            if let Some(index) = who.place() {
                attackers.entry(usize::from(index)).or_insert(attack);
            }
        }
        attackers
    }
}

/// A timetable event. Faults are identified by their index in the timetable.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum TimetableEvent {
    Start(usize),
    End(usize),
    Sample,
}

/// The observations from a timetable run.
#[derive(Clone, Debug, Default)]
pub struct Course {
    /// The validators' heights at each sampling time.
    pub samples: Vec<Sample>,
    /// The event log, in order.
    pub notes: Vec<Note>,
    /// Faults that never started, because they target the leader of a group that had none.
    pub unbegun: Vec<String>,
    /// The time for which each node led the first shard before the heal, by node index.
    pub led: BTreeMap<usize, Duration>,
    /// Faults that are waiting for a leader to be elected.
    waiting: BTreeSet<usize>,
    /// The ID of each active fault, by its index in the timetable.
    active: BTreeMap<usize, u64>,
}

impl Scenario {
    fn timetable(&self) -> Option<&Arc<Timetable>> {
        if let Plan::Timetable(timetable) = self.inner_plan() { Some(timetable) } else { None }
    }

    /// Returns the timetable's chain parameters.
    pub(crate) fn timetable_parameters(&self) -> Option<Parameters> {
        self.timetable().map(|timetable| timetable.parameters.clone())
    }

    /// Returns the timetable's mean interval between transactions, in microseconds.
    pub(crate) fn client_pause_us(&self) -> Option<u64> {
        let tps = self.timetable()?.load?.tps;
        Some(1_000_000_u64.checked_div(u64::from(tps)).unwrap_or(1_000_000))
    }

    /// Returns the timetable's percentage of cross-shard transactions.
    pub(crate) fn cross_shard_percent(&self) -> Option<u64> {
        Some(u64::from(self.timetable()?.load?.cross_shard_percent))
    }

    /// Returns the path of the scenario file, for the replay command.
    pub(crate) fn file(&self) -> Option<&str> {
        self.timetable().map(|timetable| timetable.file.as_str())
    }

    /// Whether the run continues after a violation, because the timetable expects a fork.
    pub(crate) fn expects_fork(&self) -> bool {
        self.timetable().is_some_and(|timetable| timetable.forks)
    }

    fn timed(&self, index: usize) -> Option<Timed> {
        self.timetable()?.faults.get(index).cloned()
    }
}

impl EventQueue {
    pub(crate) fn begin_timetable(&mut self, timetable: &Timetable) {
        let at = |time: Duration| CONNECT_US.saturating_add(micros(time));
        if timetable.load.is_some() {
            self.schedule(CONNECT_US / 2, SimEvent::ClientTick);
        }
        // Insertion order breaks ties: samples first, then fault ends, then fault starts.
        for look in &timetable.looks {
            self.schedule(at(*look), SimEvent::Timetable(TimetableEvent::Sample));
        }
        for (index, timed) in timetable.faults.iter().enumerate() {
            self.schedule(at(timed.until), SimEvent::Timetable(TimetableEvent::End(index)));
        }
        for (index, timed) in timetable.faults.iter().enumerate() {
            self.schedule(at(timed.at), SimEvent::Timetable(TimetableEvent::Start(index)));
        }
        self.schedule(at(timetable.lasts), SimEvent::Heal);
    }
}

impl World {
    pub(crate) fn timetable_event(&mut self, moment: TimetableEvent) {
        match moment {
            TimetableEvent::Start(index) => self.start_timed(index),
            TimetableEvent::End(index) => self.end_timed(index),
            TimetableEvent::Sample => {
                let sample = self.sample();
                self.plan.course.samples.push(sample);
            }
        }
    }

    /// Retries the faults that are waiting for a leader.
    pub(crate) fn retry_leader_faults(&mut self) {
        for index in self.plan.course.waiting.clone() {
            self.start_timed(index);
        }
    }

    /// Attributes the last sampling interval to the first shard's leader.
    pub(crate) fn count_leading_time(&mut self) {
        let is_measured = self.scenario.timetable().is_some() && !self.progress.is_healed();
        if let Some(leader) = is_measured.then(|| self.leader(GROUP)).flatten() {
            *self.plan.course.led.entry(leader).or_default() += Duration::from_micros(CHECK_INTERVAL_US);
        }
    }

    fn start_timed(&mut self, index: usize) {
        let Some(Timed { fault, .. }) = self.scenario.timed(index) else { return };
        // A link fault resolves its leader per message, so it stays unresolved here.
        let is_link = matches!(fault, Fault::Link { .. });
        let leader = |group| self.leader(group).and_then(|at| u16::try_from(at).ok());
        let resolved = if is_link { Ok(fault) } else { fault.resolve(&leader) };
        match resolved {
            Ok(fault) => {
                self.plan.course.waiting.remove(&index);
                self.log_timeline(fault.to_string());
                self.stage(index, fault);
            }
            Err(group) if self.plan.course.waiting.insert(index) => {
                self.log_timeline(format!("waiting for group {group} to elect a leader"));
            }
            Err(_) => {}
        }
    }

    fn stage(&mut self, index: usize, fault: Fault) {
        match &fault {
            Fault::Twin { node, audience } => {
                let Some(first) = node.place().map(usize::from) else { return };
                let audience = audience.iter().filter_map(|who| who.place()).map(usize::from);
                self.attackers.set_audience(first, audience.collect());
                self.apply_faults();
                self.connect_twin(first);
            }
            Fault::Byzantine { node, behaviour } => {
                let Some(at) = node.place().map(usize::from) else { return };
                let rewriters = self.scenario.rewriters(at, *behaviour, &self.genesis);
                self.attackers.set_rewriters(at, rewriters);
                if *behaviour == Attack::Forget {
                    self.queue.schedule(*AMNESIA_UPTIME_US.start(), SimEvent::Amnesia(at));
                }
            }
            _ => {
                self.plan.course.active.insert(index, self.faults.begin(SimFault::Shared(fault)));
                self.apply_faults();
            }
        }
    }

    /// Notifies a newly started twin of the original's existing connections.
    fn connect_twin(&mut self, first: usize) {
        let Some(second) = self.attackers.twins().twin_of(first) else { return };
        for peer in (0..self.scenario.all_nodes()).filter(|peer| *peer != first) {
            self.schedule_node(1_000, second, NodeEvent::PeerChanged(peer));
        }
    }

    fn end_timed(&mut self, index: usize) {
        let Some(Timed { fault, .. }) = self.scenario.timed(index) else { return };
        if self.plan.course.waiting.remove(&index) {
            self.plan.course.unbegun.push(fault.to_string());
            return;
        }
        match &fault {
            Fault::Twin { node, .. } => {
                let first = node.place().map(usize::from);
                first.into_iter().for_each(|first| self.attackers.set_audience(first, BTreeSet::new()));
            }
            Fault::Byzantine { node, .. } => {
                node.place()
                    .into_iter()
                    .for_each(|at| self.attackers.set_rewriters(usize::from(at), Rewriters::new()));
            }
            _ => self.plan.course.active.remove(&index).into_iter().for_each(|id| self.faults.end(id)),
        }
        self.log_timeline(format!("healed: {fault}"));
        self.apply_faults();
    }

    fn log_timeline(&mut self, text: String) {
        self.trace.event(self.queue.now_us(), 0, TraceEvent::Fault(text.clone()));
        let at = Span(Duration::from_millis(self.queue.now_us().saturating_sub(CONNECT_US) / 1_000));
        self.plan.course.notes.push(Note { at, text });
    }

    /// Stops the node if its disk rejects writes, since it must not send anything that is not durable. Returns whether
    /// it did.
    pub(crate) fn exits_on_disk_fault(&mut self, at: usize) -> bool {
        let home = self.home(at);
        let Some(trouble) = self.faults.fails(home) else { return false };
        self.log_timeline(format!("n{home} exited: disk {trouble}"));
        self.faults.record_exit(home);
        self.apply_faults();
        true
    }

    /// Whether a node considers itself the leader of a group.
    pub(crate) fn leads(&self, at: usize, group: GroupId) -> bool {
        self.nodes.status(at, group).and_then(|status| self.identities.leader_in(&status))
            == Some(self.home(at))
    }

    /// Returns a group's leader according to the validator with the highest view among those that know one.
    pub(crate) fn leader(&self, group: GroupId) -> Option<usize> {
        let statuses = (0..self.scenario.nodes).filter_map(|at| self.nodes.status(at, group));
        let led = statuses.filter_map(|it| {
            Some(((it.epoch.epoch, it.consensus.as_ref()?.view), self.identities.leader_in(&it)?))
        });
        led.max_by_key(|(view, _)| *view).map(|(_, leader)| leader)
    }

    /// Samples the height of every running validator in each of its groups.
    fn sample(&self) -> Sample {
        let mut standings = Vec::new();
        for at in 0..self.scenario.nodes {
            for group in self.groups_of(at) {
                let Some(status) = self.nodes.status(at, group) else { continue };
                let node = u16::try_from(at).unwrap_or(u16::MAX);
                standings.push(Standing { node, group, height: status.tip.height });
            }
        }
        let at = Span(Duration::from_millis(self.queue.now_us().saturating_sub(CONNECT_US) / 1_000));
        Sample { at, standings }
    }
}
