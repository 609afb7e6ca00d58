//! The real-time scenario runner, generic over the network that it runs on.

use super::file::Scenario;
use super::verdict::{Checked, Found, Verdict};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::{Instant, sleep_until};
use witan_checks::faults::{Fault, Span};
use witan_checks::timeline::Load;
use witan_checks::timeline::{Note, Sample, Standing};
use witan_types::GroupId;

/// The lateness beyond which a sample is invalid. It leaves room for the 2 s status timeout of a
/// paused node.
const LATE: Duration = Duration::from_secs(4);
/// The polling interval while a fault waits for its group to have a leader.
const WAITS: Duration = Duration::from_millis(200);

/// A network on which a scenario runs.
///
/// Faults are identified by their index in [`Scenario::faults`]. Their leader targets are already
/// resolved, except in link faults that track the leader ([`Fault::follows_leaders`]).
pub trait Venue {
    /// Injects a fault.
    ///
    /// # Errors
    /// Returns a user-facing description of the failure.
    fn begin(&mut self, place: usize, fault: &Fault) -> impl Future<Output = Result<(), String>>;

    /// Heals an active fault.
    ///
    /// # Errors
    /// Returns a user-facing description of the failure.
    fn end(&mut self, place: usize, fault: &Fault) -> impl Future<Output = Result<(), String>>;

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
enum Moment {
    Looks,
    Ends(usize),
    Begins(usize),
}

/// Returns the scenario's events in time order. At equal times, samples come first, because
/// injecting and healing take time; then heals; then injections.
fn moments(scenario: &Scenario) -> Vec<(Duration, Moment)> {
    let mut moments = Vec::new();
    for (place, timed) in scenario.faults.iter().enumerate() {
        moments.push((timed.at, Moment::Begins(place)));
        moments.push((timed.until, Moment::Ends(place)));
    }
    moments.extend(scenario.looks().into_iter().map(|at| (at, Moment::Looks)));
    moments.sort_unstable();
    moments
}

/// Runs a scenario on a network in which every node has committed, and returns the verdict. Events
/// are passed to `tell` as they happen.
pub async fn play<V: Venue>(scenario: &Scenario, venue: &mut V, tell: &mut dyn FnMut(&Note)) -> Verdict {
    let start = Instant::now();
    let mut playing = Playing {
        scenario,
        venue,
        tell,
        start,
        notes: Vec::new(),
        samples: Vec::new(),
        waiting: BTreeSet::new(),
        begun: BTreeMap::new(),
        undone: Vec::new(),
    };
    if let Some(load) = scenario.load {
        playing.venue.begin_load(load).await;
    }
    for (at, moment) in moments(scenario) {
        playing.wait_until(at).await;
        match moment {
            Moment::Begins(place) => playing.begin(place).await,
            Moment::Ends(place) => playing.end(place).await,
            Moment::Looks => playing.look(at).await,
        }
    }
    playing.wait_until(scenario.lasts).await;
    playing.finish().await
}

struct Playing<'a, V> {
    scenario: &'a Scenario,
    venue: &'a mut V,
    tell: &'a mut dyn FnMut(&Note),
    start: Instant,
    notes: Vec<Note>,
    samples: Vec<Sample>,
    /// The faults waiting for their group to have a leader.
    waiting: BTreeSet<usize>,
    /// The active faults, with their targets resolved.
    begun: BTreeMap<usize, Fault>,
    undone: Vec<String>,
}

impl<V: Venue> Playing<'_, V> {
    fn note(&mut self, text: String) {
        let note = Note { at: Span(self.start.elapsed()), text };
        (self.tell)(&note);
        self.notes.push(note);
    }

    /// Records a step that could not be carried out as specified.
    fn fail(&mut self, why: String) {
        self.note(why.clone());
        self.undone.push(why);
    }

    async fn wait_until(&mut self, at: Duration) {
        let end = self.start + at;
        loop {
            let next = Instant::now() + WAITS;
            if self.waiting.is_empty() || next >= end {
                return sleep_until(end).await;
            }
            sleep_until(next).await;
            self.begin_waiting().await;
        }
    }

    /// Returns a fault with its leader targets resolved, unless it tracks leader changes.
    async fn resolved(&mut self, place: usize) -> Option<Result<Fault, GroupId>> {
        let fault = self.scenario.faults.get(place)?.fault.clone();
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

    async fn begin(&mut self, place: usize) {
        match self.resolved(place).await {
            Some(Ok(fault)) => {
                self.waiting.remove(&place);
                self.note(fault.to_string());
                match self.venue.begin(place, &fault).await {
                    Ok(()) => drop(self.begun.insert(place, fault)),
                    Err(why) => self.fail(format!("{fault}: {why}")),
                }
            }
            Some(Err(group)) if self.waiting.insert(place) => {
                self.note(format!("group {group} has no leader to hit yet"));
            }
            Some(Err(_)) | None => {}
        }
    }

    async fn end(&mut self, place: usize) {
        if self.waiting.remove(&place) {
            let fault = self.scenario.faults.get(place).map(|timed| timed.fault.to_string());
            return self.fail(format!("no leader was there for: {}", fault.unwrap_or_default()));
        }
        let Some(fault) = self.begun.remove(&place) else { return };
        self.note(format!("over: {fault}"));
        if let Err(why) = self.venue.end(place, &fault).await {
            self.fail(format!("{fault} does not end: {why}"));
        }
    }

    /// Retries the faults that are waiting for a leader.
    async fn begin_waiting(&mut self) {
        for place in self.waiting.clone() {
            self.begin(place).await;
        }
    }

    async fn look(&mut self, at: Duration) {
        let standings = self.venue.standings().await;
        let late = self.start.elapsed().saturating_sub(at);
        if late > LATE {
            self.fail(format!(
                "looked {} s too late to tell what was so after {} s",
                late.as_secs(),
                at.as_secs()
            ));
        }
        self.samples.push(Sample { at: Span(at), standings });
    }

    async fn finish(mut self) -> Verdict {
        self.venue.end_load().await;
        self.note("everything heals".into());
        if let Err(why) = self.venue.heal().await {
            self.fail(format!("it does not heal: {why}"));
        }
        let checks = self.venue.check().await;
        let scenario = self.scenario;
        let found = Found { expectations: scenario.judge(&self.samples), checks, undone: self.undone };
        let replay = format!("witan testnet run {} --seed {}", scenario.file, scenario.seed);
        Verdict::of(scenario, "processes", self.notes, found, replay)
    }
}
