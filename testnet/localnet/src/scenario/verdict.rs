//! The verdict of a scenario run.

use super::file::{Liveness, Right, Safety, Scenario};
use serde::Serialize;
use std::fmt;
use witan_checks::Promise;
use witan_checks::faults::Span;
use witan_checks::timeline::Note;

/// The full result of a scenario run.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Verdict {
    /// The scenario's name.
    pub scenario: String,
    /// The scenario's description.
    pub about: String,
    /// The backend: `simulator` or `processes`.
    pub stage: &'static str,
    /// The seed of the run.
    pub seed: u64,
    /// The scheduled faults and their predictions.
    pub faults: Vec<Staged>,
    /// The events of the run, in order.
    pub timeline: Vec<Note>,
    /// The result of each expectation.
    pub expectations: Vec<Seen>,
    /// The result of each invariant check.
    pub checks: Vec<Checked>,
    /// The expected safety and liveness results.
    pub right: Right,
    /// The overall result.
    pub outcome: Outcome,
    /// The reasons for failure; empty if the run passed.
    pub reasons: Vec<String>,
    /// The command that repeats the run.
    pub replay: String,
}

/// A scheduled fault and its prediction.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Staged {
    /// A description of the fault.
    pub fault: String,
    /// The start time.
    pub at: Span,
    /// The end time.
    pub until: Span,
    /// The prediction for each group.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub theory: Vec<String>,
}

/// The result of one expectation.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Seen {
    /// A description of the expectation.
    pub expectation: String,
    /// The reason that the scenario gives for it.
    pub because: String,
    /// Whether it was met.
    pub seen: bool,
    /// The observed heights.
    pub evidence: String,
}

/// The result of one invariant check.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Checked {
    /// The invariant's name.
    pub promise: String,
    /// The class of a violation.
    pub kind: Kind,
    /// Whether the invariant held; `None` if the check was inconclusive.
    pub holds: Option<bool>,
    /// The evidence for a failed or inconclusive check, or `up to <time>` if checking stopped
    /// early.
    pub evidence: String,
}

impl Kind {
    /// Returns the class of a violation of this invariant.
    pub fn of(promise: Promise) -> Kind {
        match promise {
            Promise::Agreement => Kind::Fork,
            Promise::ValidSeals | Promise::Durability | Promise::Serializability | Promise::Conservation => {
                Kind::OneChain
            }
            Promise::Liveness | Promise::NoOrphans | Promise::Configuration | Promise::Fairness => {
                Kind::Liveness
            }
            Promise::Order
            | Promise::WriteAhead
            | Promise::Innocence
            | Promise::Bounds
            | Promise::Epochs
            | Promise::Ownership
            | Promise::NoPanic => Kind::Safety,
        }
    }
}

/// The class of an invariant violation.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Kind {
    /// The chain forked. A scenario may expect this.
    Fork,
    /// An invariant that assumes a single chain was violated. This is tolerated after an expected
    /// fork.
    OneChain,
    /// Another safety invariant was violated. This is never tolerated.
    Safety,
    /// A liveness invariant was violated.
    Liveness,
}

/// The overall result of a run.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum Outcome {
    /// The run met all expectations.
    Pass,
    /// An expectation was not met, a check was inconclusive, or a step could not be carried out.
    Fail,
    /// An unexpected liveness violation occurred.
    Liveness,
    /// An unexpected safety violation occurred.
    Safety,
}

impl Outcome {
    /// Returns the command's exit status.
    pub fn exit_code(self) -> u8 {
        match self {
            Outcome::Pass => 0,
            Outcome::Fail => 1,
            Outcome::Liveness => 3,
            Outcome::Safety => 4,
        }
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Outcome::Pass => "PASS",
            Outcome::Fail => "FAIL",
            Outcome::Liveness => "LIVENESS",
            Outcome::Safety => "SAFETY",
        })
    }
}

/// The raw results of a run, from which its outcome is derived.
#[derive(Debug, Default)]
pub(super) struct Results {
    pub(super) expectations: Vec<Seen>,
    pub(super) checks: Vec<Checked>,
    /// The steps that could not be carried out as specified.
    pub(super) failed_steps: Vec<String>,
}

impl Verdict {
    /// Builds the verdict from a run's results.
    pub(super) fn of(
        scenario: &Scenario,
        stage: &'static str,
        timeline: Vec<Note>,
        found: Results,
        replay: String,
    ) -> Verdict {
        let (outcome, reasons) = evaluate(scenario.right, &found);
        let Results { expectations, checks, .. } = found;
        Verdict {
            scenario: scenario.name.clone(),
            about: scenario.about.clone(),
            stage,
            seed: scenario.seed,
            faults: scenario.staged(),
            timeline,
            expectations,
            checks,
            right: scenario.right,
            outcome,
            reasons,
            replay,
        }
    }
}

/// Returns the most severe unexpected result, and all reasons for failure.
fn evaluate(right: Right, found: &Results) -> (Outcome, Vec<String>) {
    let forked = found.checks.iter().any(|check| check.kind == Kind::Fork && check.holds == Some(false));
    let may_fork = right.safety == Safety::Broken;
    let mut worst = Outcome::Pass;
    let mut reasons = Vec::new();
    let mut note = |outcome: Outcome, reason: String| {
        if outcome.exit_code() > worst.exit_code() {
            worst = outcome;
        }
        reasons.push(reason);
    };
    for check in found.checks.iter().filter(|check| check.holds == Some(false)) {
        let Checked { promise, evidence, .. } = check;
        match check.kind {
            Kind::Fork | Kind::OneChain if may_fork && forked => {}
            Kind::Fork | Kind::OneChain | Kind::Safety => {
                note(Outcome::Safety, format!("{promise} violated: {evidence}"))
            }
            Kind::Liveness if right.liveness == Liveness::Lost => {}
            Kind::Liveness => note(Outcome::Liveness, format!("{promise} violated: {evidence}")),
        }
    }
    if may_fork && !forked {
        note(Outcome::Fail, "a fork was expected, but no checker found one".into());
    }
    for unsure in found.checks.iter().filter(|check| check.holds.is_none()) {
        // Inconclusive checks are acceptable after an expected fork, as are liveness checks if a
        // halt is expected.
        let expected =
            (forked && may_fork) || (unsure.kind == Kind::Liveness && right.liveness == Liveness::Lost);
        if !expected {
            note(Outcome::Fail, format!("{} could not be checked: {}", unsure.promise, unsure.evidence));
        }
    }
    for missed in found.expectations.iter().filter(|seen| !seen.seen) {
        note(Outcome::Fail, format!("not met: {}; {}", missed.expectation, missed.evidence));
    }
    found.failed_steps.iter().for_each(|failed_steps| note(Outcome::Fail, failed_steps.clone()));
    (worst, reasons)
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for seen in &self.expectations {
            let Seen { expectation, because, evidence, .. } = seen;
            let mark = if seen.seen { "met" } else { "NOT MET" };
            writeln!(f, "{mark}: {expectation}, because {because}\n      {evidence}")?;
        }
        let held = self.checks.iter().filter(|check| check.holds == Some(true));
        let name = |check: &Checked| match check.evidence.strip_prefix("up to ") {
            Some(until) => format!("{} (up to {until})", check.promise),
            None => check.promise.clone(),
        };
        let held = held.map(name).collect::<Vec<_>>().join(", ");
        if !held.is_empty() {
            writeln!(f, "held: {held}")?;
        }
        for Checked { promise, holds, evidence, .. } in &self.checks {
            match holds {
                Some(true) => {}
                Some(false) => writeln!(f, "VIOLATED: {promise}\n      {evidence}")?,
                None => writeln!(f, "not checked: {promise}\n      {evidence}")?,
            }
        }
        write!(f, "{}: {} (seed {})", self.outcome, self.scenario, self.seed)?;
        if self.outcome == Outcome::Pass && self.right.safety == Safety::Broken {
            f.write_str(": the expected SAFETY violation was detected")?;
        }
        self.reasons.iter().try_for_each(|reason| write!(f, "\n  - {reason}"))?;
        if self.outcome != Outcome::Pass {
            write!(f, "\nreplay: {}", self.replay)?;
        }
        Ok(())
    }
}
