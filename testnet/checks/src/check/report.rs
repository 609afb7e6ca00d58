//! The results of a check.

use super::evidence::Evidence;
use crate::Promise;
use serde::Serialize;
use std::fmt;

/// The maximum number of violations printed per invariant.
const SHOWN: usize = 5;
/// The maximum number of violations stored per invariant. Further ones are only counted.
pub const MAX_EVIDENCE: usize = 20;

/// The verdict on one invariant.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Verdict {
    /// The invariant held for everything examined.
    Kept,
    /// The invariant was violated.
    Broken,
    /// The check was skipped or inconclusive.
    NotJudged,
}

/// The result of checking one invariant.
#[derive(Clone, PartialEq, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Finding {
    /// The invariant.
    pub promise: Promise,
    /// The verdict.
    pub verdict: Verdict,
    /// A description of what was examined, or the reason for skipping the check.
    pub covered: String,
    /// Gaps in coverage, each with its reason.
    pub left: Vec<String>,
    /// The number of violations, including those beyond [`MAX_EVIDENCE`].
    pub violations: usize,
    /// The evidence for the first violations.
    pub evidence: Vec<Evidence>,
}

impl Finding {
    /// Creates a finding that passes until a violation is recorded.
    pub(super) fn of(promise: Promise) -> Finding {
        Finding {
            promise,
            verdict: Verdict::Kept,
            covered: String::new(),
            left: Vec::new(),
            violations: 0,
            evidence: Vec::new(),
        }
    }

    /// Creates the finding of a skipped or inconclusive check.
    pub(super) fn skipped(promise: Promise, why: impl Into<String>) -> Finding {
        Finding { verdict: Verdict::NotJudged, covered: why.into(), ..Finding::of(promise) }
    }

    /// Records a violation.
    pub(super) fn add_violation(&mut self, evidence: Evidence) {
        self.verdict = Verdict::Broken;
        self.violations = self.violations.saturating_add(1);
        if self.evidence.len() < MAX_EVIDENCE {
            self.evidence.push(evidence);
        }
    }

    /// Records a gap in coverage.
    pub(super) fn add_gap(&mut self, what: impl Into<String>) {
        let what = what.into();
        if !self.left.contains(&what) && self.left.len() < MAX_EVIDENCE {
            self.left.push(what);
        }
    }
}

/// Whether violating this invariant is a liveness failure rather than a safety failure.
pub fn is_about_liveness(promise: Promise) -> bool {
    matches!(promise, Promise::Liveness | Promise::NoOrphans)
}

/// The overall result, ordered by severity: a safety failure outranks a liveness failure.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub enum Outcome {
    /// No violation was found.
    Kept,
    /// A liveness invariant was violated.
    Liveness,
    /// A safety invariant was violated.
    Safety,
}

impl Outcome {
    /// Returns the exit status: 0 for success, 3 for a liveness failure, 4 for a safety failure.
    pub fn exit_code(self) -> u8 {
        match self {
            Outcome::Kept => 0,
            Outcome::Liveness => 3,
            Outcome::Safety => 4,
        }
    }
}

/// A node and whether the check queried it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Asked {
    /// The node's name.
    pub name: String,
    /// The reason why the node was skipped; null if it was queried.
    pub not_asked: Option<String>,
}

/// The full report of a check.
#[derive(Clone, PartialEq, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct CheckReport {
    /// The chain id.
    pub chain: String,
    /// The overall result.
    pub outcome: Outcome,
    /// All known nodes of the network.
    pub nodes: Vec<Asked>,
    /// One finding per invariant.
    pub findings: Vec<Finding>,
}

impl CheckReport {
    /// Creates a report whose outcome is that of the most severe finding.
    pub(super) fn new(chain: String, nodes: Vec<Asked>, findings: Vec<Finding>) -> CheckReport {
        let broken = findings.iter().filter(|finding| finding.verdict == Verdict::Broken);
        let severity = |promise| if is_about_liveness(promise) { Outcome::Liveness } else { Outcome::Safety };
        let outcome = broken.map(|finding| severity(finding.promise)).max().unwrap_or(Outcome::Kept);
        CheckReport { chain, outcome, nodes, findings }
    }

    /// Returns the finding for an invariant.
    pub fn finding(&self, promise: Promise) -> Option<&Finding> {
        self.findings.iter().find(|finding| finding.promise == promise)
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let sign = match self.verdict {
            Verdict::Kept => "✓",
            Verdict::Broken => "✗",
            Verdict::NotJudged => "-",
        };
        // Unlike a simulated network, a checked one need not be recovering from a fault.
        let name =
            if self.promise == Promise::Liveness { "liveness".into() } else { self.promise.to_string() };
        write!(f, "{sign} {:<22} {}", name, self.covered)?;
        for evidence in self.evidence.iter().take(SHOWN) {
            for line in evidence.to_string().lines() {
                write!(f, "\n    {line}")?;
            }
        }
        match self.violations.saturating_sub(self.evidence.len().min(SHOWN)) {
            0 => {}
            more => write!(f, "\n    and {more} more")?,
        }
        self.left.iter().try_for_each(|left| write!(f, "\n    not checked: {left}"))
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Outcome::Kept => "all checked invariants hold",
            Outcome::Liveness => "LIVENESS: the network is not making progress",
            Outcome::Safety => "SAFETY: a safety invariant is violated",
        })
    }
}
