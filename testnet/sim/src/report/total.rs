//! Aggregate statistics over many runs.

use super::Report;
use serde::Serialize;
use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;
use witan_replica::attack::Attack;

/// Totals over a set of runs.
#[derive(Clone, PartialEq, Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Total {
    /// Number of runs.
    pub runs: u64,
    /// Number of runs with enough activity to be meaningful.
    pub counted: u64,
    /// Number of runs that violated an invariant.
    pub violations: u64,
    /// Number of blocks.
    pub blocks: u64,
    /// Sum of the highest rounds, views or terms.
    pub views: u64,
    /// Number of committed transactions.
    pub transactions: u64,
    /// Number of messages delivered.
    pub messages: u64,
    /// Number of attackers that used each attack.
    pub attacks: BTreeMap<Attack, u64>,
    /// Number of valid equivocation reports against attackers.
    pub accusations: u64,
    /// Virtual time, in milliseconds.
    pub virtual_ms: u64,
    /// Elapsed real time in milliseconds, set by the caller through [`Total::took`].
    pub wall_ms: u64,
}

impl Total {
    /// Adds a run's report to the totals.
    pub fn add(&mut self, report: &Report) {
        self.runs += 1;
        self.counted += u64::from(report.counts);
        self.violations += u64::from(report.violation.is_some());
        self.blocks += report.blocks;
        self.views += report.views;
        self.transactions += report.transactions as u64;
        self.messages += report.messages;
        report.attackers.values().for_each(|attack| *self.attacks.entry(*attack).or_default() += 1);
        self.accusations += report.accusations;
        self.virtual_ms += report.virtual_ms;
    }

    /// Sets the elapsed real time.
    pub fn took(&mut self, wall: Duration) {
        self.wall_ms = witan_checks::millis(wall);
    }

    /// Whether every run was meaningful and none violated an invariant.
    pub fn is_good(&self) -> bool {
        self.violations == 0 && self.counted == self.runs
    }

    /// Returns the rate of runs per hour of real time.
    pub fn seeds_per_hour(&self) -> u64 {
        self.runs.saturating_mul(3_600_000).checked_div(self.wall_ms).unwrap_or(0)
    }
}

impl fmt::Display for Total {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Total { runs, counted, violations, blocks, views, transactions, accusations, .. } = self;
        write!(f, "{runs} runs, {counted} counted: ")?;
        if self.is_good() {
            f.write_str("all invariants held. ")?;
        } else {
            write!(f, "{violations} violated an invariant, {} not counted. ", runs.saturating_sub(*counted))?;
        }
        write!(f, "{blocks} blocks in {views} views and {transactions} transactions")?;
        if !self.attacks.is_empty() {
            let attacks = self.attacks.iter().map(|(attack, times)| format!("{attack} {times}"));
            let attacks = attacks.collect::<Vec<_>>().join(", ");
            write!(f, ", {accusations} equivocation reports under attacks ({attacks})")?;
        }
        let (virtual_s, wall_s) = (self.virtual_ms / 1_000, self.wall_ms as f64 / 1_000.0);
        write!(
            f,
            ", in {virtual_s} s of virtual time and {wall_s:.1} s of real time: {} seeds/hour",
            self.seeds_per_hour()
        )
    }
}
