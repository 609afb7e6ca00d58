//! The real-time scenario runner, generic over the network that it runs on.

use super::file::Scenario;
use super::verdict::{Checked, Results, Verdict};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::{Instant, sleep_until};
use witan_checks::faults::{Fault, Span};
use witan_checks::timeline::Load;
use witan_checks::timeline::{Note, Sample, Standing};
use witan_types::GroupId;

/// The lateness beyond which a sample is invalid. It leaves room for the 2 s status timeout of a
/// paused node.
const MAX_SAMPLE_DELAY: Duration = Duration::from_secs(4);
/// The polling interval while a fault waits for its group to have a leader.
const LEADER_POLL: Duration = Duration::from_millis(200);

/// A network on which a scenario runs.
///
/// Faults are identified by their index in [`Scenario::faults`]. Their leader targets are already
/// resolved, except in link faults that track the leader ([`Fault::follows_leaders`]).
pub trait Venue {
    /// Injects a fault.
    ///
    /// # Errors
    /// Returns a user-facing description of the failure.
    fn begin(&mut self, index: usize, fault: &Fault) -> impl Future<Output = Result<(), String>>;

    /// Heals an active fault.
    ///
    /// # Errors
    /// Returns a user-facing description of the failure.
    fn end(&mut self, index: usize, fault: &Fault) -> impl Future<Output = Result<(), String>>;

    /// Heals all remaining faults.
    ///
    /// # Errors
    /// Returns a user-facing description of the failure.
    fn heal(&mut self) -> impl Future<Output = Result<(), String>>;

    /// Returns the height of each responsive node in each of its groups.
    fn standings(&mut self) -> impl Future<Output = Vec<Standing>>;

    /// Returns the index of a group's leader, if any node reports one.
    fn leader(&mut self, group: GroupId) -> impl Future<Output = Option<u16>>;

    /// Starts the client load.
    fn begin_load(&mut self, load: Load) -> impl Future<Output = ()>;

    /// Stops the client load.
    fn end_load(&mut self) -> impl Future<Output = ()>;

    /// Runs the invariant checks after the final heal.
    fn check(&mut self) -> impl Future<Output = Vec<Checked>>;
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Event {
    Sample,
    End(usize),
    Start(usize),
}

/// Returns the scenario's events in time order. At equal times, samples come first, because
/// injecting and healing take time; then heals; then injections.
fn events(scenario: &Scenario) -> Vec<(Duration, Event)> {
    let mut events = Vec::new();
    for (index, timed) in scenario.faults.iter().enumerate() {
        events.push((timed.at, Event::Start(index)));
        events.push((timed.until, Event::End(index)));
    }
    events.extend(scenario.looks().into_iter().map(|at| (at, Event::Sample)));
    events.sort_unstable();
    events
}

/// Runs a scenario on a network in which every node has committed, and returns the verdict. Events
/// are passed to `notify` as they happen.
pub async fn play<V: Venue>(scenario: &Scenario, venue: &mut V, notify: &mut dyn FnMut(&Note)) -> Verdict {
    let start = Instant::now();
    let mut runner = Runner {
        scenario,
        venue,
        notify,
        start,
        notes: Vec::new(),
        samples: Vec::new(),
        waiting: BTreeSet::new(),
        begun: BTreeMap::new(),
        failed_steps: Vec::new(),
    };
    if let Some(load) = scenario.load {
        runner.venue.begin_load(load).await;
    }
    for (at, event) in events(scenario) {
        runner.wait_until(at).await;
        match event {
            Event::Start(index) => runner.begin(index).await,
            Event::End(index) => runner.end(index).await,
            Event::Sample => runner.sample(at).await,
        }
    }
    runner.wait_until(scenario.lasts).await;
    runner.finish().await
}

struct Runner<'a, V> {
    scenario: &'a Scenario,
    venue: &'a mut V,
    notify: &'a mut dyn FnMut(&Note),
    start: Instant,
    notes: Vec<Note>,
    samples: Vec<Sample>,
    /// The faults waiting for their group to have a leader.
    waiting: BTreeSet<usize>,
    /// The active faults, with their targets resolved.
    begun: BTreeMap<usize, Fault>,
    failed_steps: Vec<String>,
}

impl<V: Venue> Runner<'_, V> {
    fn note(&mut self, text: String) {
        let note = Note { at: Span(self.start.elapsed()), text };
        (self.notify)(&note);
        self.notes.push(note);
    }

    /// Records a step that could not be carried out as specified.
    fn fail(&mut self, why: String) {
        self.note(why.clone());
        self.failed_steps.push(why);
    }

    async fn wait_until(&mut self, at: Duration) {
        let end = self.start + at;
        loop {
            let next = Instant::now() + LEADER_POLL;
            if self.waiting.is_empty() || next >= end {
                return sleep_until(end).await;
            }
            sleep_until(next).await;
            self.begin_waiting().await;
        }
    }

    /// Returns a fault with its leader targets resolved, unless it tracks leader changes.
    async fn resolved(&mut self, index: usize) -> Option<Result<Fault, GroupId>> {
        let fault = self.scenario.faults.get(index)?.fault.clone();
        if fault.follows_leaders() {
            return Some(Ok(fault));
        }
        let mut leaders = BTreeMap::new();
        for who in fault.named() {
            if let witan_checks::faults::Who::Leader(group) = who {
                leaders.insert(group, self.venue.leader(group).await);
            }
        }
        Some(fault.resolve(&|group| leaders.get(&group).copied().flatten()))
    }

    async fn begin(&mut self, index: usize) {
        match self.resolved(index).await {
            Some(Ok(fault)) => {
                self.waiting.remove(&index);
                self.note(fault.to_string());
                match self.venue.begin(index, &fault).await {
                    Ok(()) => drop(self.begun.insert(index, fault)),
                    Err(why) => self.fail(format!("{fault}: {why}")),
                }
            }
            Some(Err(group)) if self.waiting.insert(index) => {
                self.note(format!("waiting for group {group} to elect a leader"));
            }
            Some(Err(_)) | None => {}
        }
    }

    async fn end(&mut self, index: usize) {
        if self.waiting.remove(&index) {
            let fault = self.scenario.faults.get(index).map(|timed| timed.fault.to_string());
            return self
                .fail(format!("not injected because no leader was elected: {}", fault.unwrap_or_default()));
        }
        let Some(fault) = self.begun.remove(&index) else { return };
        self.note(format!("healed: {fault}"));
        if let Err(why) = self.venue.end(index, &fault).await {
            self.fail(format!("cannot heal {fault}: {why}"));
        }
    }

    /// Retries the faults that are waiting for a leader.
    async fn begin_waiting(&mut self) {
        for index in self.waiting.clone() {
            self.begin(index).await;
        }
    }

    async fn sample(&mut self, at: Duration) {
        let standings = self.venue.standings().await;
        let late = self.start.elapsed().saturating_sub(at);
        if late > MAX_SAMPLE_DELAY {
            self.fail(format!(
                "heights were sampled {} s later than the scheduled {} s",
                late.as_secs(),
                at.as_secs()
            ));
        }
        self.samples.push(Sample { at: Span(at), standings });
    }

    async fn finish(mut self) -> Verdict {
        self.venue.end_load().await;
        self.note("all faults heal".into());
        if let Err(why) = self.venue.heal().await {
            self.fail(format!("cannot heal all faults: {why}"));
        }
        let checks = self.venue.check().await;
        let scenario = self.scenario;
        let found = Results {
            expectations: scenario.evaluate(&self.samples),
            checks,
            failed_steps: self.failed_steps,
        };
        let replay = format!("witan testnet run {} --seed {}", scenario.file, scenario.seed);
        Verdict::of(scenario, "processes", self.notes, found, replay)
    }
}
