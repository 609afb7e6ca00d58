//! The scenario backend for the simulator, which runs production replicas in virtual time.

use super::error::ScenarioError;
use super::file::{Scenario, Script};
use super::verdict::{Checked, Kind, Results, Verdict};
use std::sync::Arc;
use std::time::Duration;
use witan_checks::Promise;
use witan_checks::faults::Span;
use witan_checks::timeline::Note;
use witan_sim::{self as sim, Plan, Report, Timetable};
use witan_types::Scheme;

/// Runs a scenario in the simulator.
///
/// # Errors
/// Fails if the simulator does not support the scenario's network.
pub fn simulate(scenario: &Scenario) -> Result<Verdict, ScenarioError> {
    Script { scenario: scenario.clone(), uses_both_commits: false }.simulate()
}

impl Script {
    /// Runs it in the simulator.
    ///
    /// # Errors
    /// Fails if the simulator does not support the scenario's network.
    pub fn simulate(&self) -> Result<Verdict, ScenarioError> {
        let Script { scenario, uses_both_commits } = self;
        let refuse = |why: sim::CannotRun| ScenarioError::CannotRun {
            name: scenario.file.clone(),
            why: why.to_string(),
        };
        let simulated = match uses_both_commits {
            true => sim::Scenario { followers: 0, ..simulated(scenario).with_three_phase() },
            false => simulated(scenario),
        };
        let report = sim::run(&simulated).map_err(refuse)?;
        let (at, text) =
            (Span(Duration::from_millis(report.virtual_ms)), report.participant_locks.to_string());
        let mut verdict = verdict(scenario, report);
        verdict.timeline.extend(uses_both_commits.then_some(Note { at, text }));
        Ok(verdict)
    }
}

/// Converts a scenario to the simulator's configuration.
fn simulated(scenario: &Scenario) -> sim::Scenario {
    let network = &scenario.network;
    let timetable = Timetable {
        file: scenario.file.clone(),
        faults: scenario.faults.clone(),
        lasts: scenario.lasts,
        looks: scenario.looks(),
        load: scenario.load,
        parameters: network.parameters(),
        forks: scenario.forks(),
    };
    sim::Scenario {
        followers: 0,
        shards: network.shards,
        root: scenario.uses_root(),
        members: network.members.clone(),
        engine: network.engine,
        engines: network.engines.clone(),
        scheme: Scheme::StandIn,
        plan: Plan::Timetable(Arc::new(timetable)),
        ..sim::Scenario::of(scenario.seed, usize::from(network.nodes))
    }
}

fn verdict(scenario: &Scenario, report: Report) -> Verdict {
    let unbegun = report.course.unbegun.iter();
    let found = Results {
        expectations: scenario.evaluate(&report.course.samples),
        checks: promises(scenario).map(|promise| checked(&report, promise)).collect(),
        failed_steps: unbegun
            .map(|fault| format!("not injected because no leader was elected: {fault}"))
            .collect(),
    };
    let sum = Note { at: Span(Duration::from_millis(report.virtual_ms)), text: totals(scenario, &report) };
    let mut notes = report.course.notes;
    notes.push(sum);
    Verdict::of(scenario, "simulator", notes, found, report.replay)
}

/// Formats a run's totals as one line.
fn totals(scenario: &Scenario, report: &Report) -> String {
    let Report { blocks, transactions, across, accusations, .. } = report;
    let mut text = format!("total: {blocks} blocks, {transactions} transactions");
    if scenario.network.shards > 1 {
        let sim::Across { applied, conflicts, late, failed } = across;
        text.push_str(&format!(
            "; cross-shard {applied} applied, {conflicts} conflicted, {late} timed out, {failed} failed"
        ));
    }
    if !report.attackers.is_empty() {
        text.push_str(&match accusations {
            0 => "; no equivocation reports".to_owned(),
            _ => format!("; {accusations} equivocation reports, each with two conflicting signatures"),
        });
    }
    text
}

/// Returns the invariants that apply to a scenario. The configuration invariant needs the root
/// group.
fn promises(scenario: &Scenario) -> impl Iterator<Item = Promise> {
    let changes = scenario.uses_root();
    // Scenarios have neither a flood nor epoch changes.
    Promise::ALL
        .into_iter()
        .filter(|promise| !matches!(promise, Promise::Fairness | Promise::Epochs))
        .filter(move |promise| changes || *promise != Promise::Configuration)
}

/// Returns the result for one invariant. A run reports only its first violation, so other
/// invariants are known to hold up to that time, and those checked at the end are inconclusive.
fn checked(report: &Report, promise: Promise) -> Checked {
    let kind = Kind::of(promise);
    let at_end = kind == Kind::Liveness || promise == Promise::Serializability;
    let (holds, evidence) = match &report.violation {
        None => (Some(true), String::new()),
        Some(violation) if violation.promise == promise => {
            (Some(false), format!("at {} ms: {}", violation.at_ms, violation.what))
        }
        Some(_) if at_end => (None, "the run stopped earlier, at another violation".into()),
        Some(violation) => (Some(true), format!("up to {} ms", violation.at_ms)),
    };
    Checked { promise: promise.to_string(), kind, holds, evidence }
}
