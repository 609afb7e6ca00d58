//! The report of a run.

pub(crate) mod total;
pub(crate) mod trace;

use crate::checkers::Promise;
use crate::faults::FaultKind;
use crate::faults::crash_points::{Crashed, Step};
use crate::faults::timetable::Course;
use crate::workload::overload::OverloadReport;
use crate::workload::prediction::{Prediction, Work};
use crate::workload::surge::SurgeReport;
use serde::Serialize;
use std::collections::BTreeMap;
use std::fmt;
use witan_replica::attack::Attack;
use witan_types::{EngineKind, GroupId};

/// A violated invariant.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Violation {
    /// The invariant.
    pub promise: Promise,
    /// A description of the violation.
    pub what: String,
    /// Time of detection, in virtual milliseconds.
    pub at_ms: u64,
    /// The last events before the violation, oldest first.
    pub events: Vec<String>,
}

/// The summary of a run.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Report {
    /// The seed.
    pub seed: u64,
    /// Number of validators.
    pub nodes: usize,
    /// The engine of every group that `group_engines` does not name.
    pub engine: EngineKind,
    /// Number of shards.
    pub shards: u32,
    /// The groups whose engine differs from `engine`.
    pub group_engines: BTreeMap<GroupId, EngineKind>,
    /// The command that replays the run.
    pub replay: String,
    /// The attack of each Byzantine validator, by node index.
    pub attackers: BTreeMap<usize, Attack>,
    /// Number of valid equivocation reports against attackers.
    pub accusations: u64,
    /// Sum of the heights of all groups.
    pub blocks: u64,
    /// The highest round, view or term of an honest validator, summed over groups. Each epoch starts at 0.
    pub views: u64,
    /// Number of transactions acknowledged as committed.
    pub transactions: usize,
    /// Number of transaction batches written by honest nodes.
    pub batches: u64,
    /// Number of messages delivered.
    pub messages: u64,
    /// Number of cross-group messages delivered before the heal.
    pub crossings: u64,
    /// Outcomes of cross-shard transactions.
    pub across: Across,
    /// Transactions that each other group committed while one group was stalled.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub beside_stall: BTreeMap<GroupId, Beside>,
    /// Number of configuration changes; 0 unless the root group runs.
    pub changes: u64,
    /// The epoch changes; all 0 unless the run has [`Epochs`](crate::Epochs).
    pub epochs: EpochCounts,
    /// The slot moves; all 0 unless the run has [`Epochs::Moving`](crate::Epochs::Moving).
    pub moves: MoveCounts,
    /// The recoveries; all 0 unless the run has [`Epochs::Recovering`](crate::Epochs::Recovering).
    pub recoveries: RecoveryCounts,
    /// The strict reads and scans; all 0 unless the run has [`Plan::Reads`](crate::Plan::Reads).
    pub reads: ReadCounts,
    /// The use of contracts; all 0 unless the run has [`Plan::Contracts`](crate::Plan::Contracts).
    pub contracts: ContractCounts,
    /// The use of three-phase commit; all 0 unless the run has [`Plan::ThreePhase`](crate::Plan::ThreePhase).
    pub three_phase: ThreePhaseCounts,
    /// The work of the remote signers; all 0 unless the run has [`Plan::Signers`](crate::Plan::Signers).
    pub signers: SignerCounts,
    /// The longest time for which a participant held locks, in block time.
    pub participant_locks: LockTimes,
    /// The protocol version that each node's root replica reported as unsupported, by node index.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub unsupported: BTreeMap<usize, u32>,
    /// Number of completed snapshots of all balances.
    pub snapshots: usize,
    /// Longest time that a cross-shard transaction held locks, in milliseconds of block time.
    pub longest_lock_ms: u64,
    /// Number of node crashes.
    pub crashes: u64,
    /// Number of blocks deleted by pruning, summed over all nodes.
    pub pruned_blocks: u64,
    /// Number of snapshots that honest nodes installed.
    pub state_syncs: u64,
    /// Number of restarts that found a partly fetched snapshot.
    pub resumed_syncs: u64,
    /// Number of false snapshot parts that were rejected.
    pub rejected_parts: u64,
    /// Number of injections of each kind of fault.
    pub faults: BTreeMap<FaultKind, u64>,
    /// Duration of the run, in virtual milliseconds.
    pub virtual_ms: u64,
    /// Time from the heal to full recovery, in virtual milliseconds; `None` if the run did not recover.
    pub well_after_ms: Option<u64>,
    /// Whether the run is meaningful. With random faults, every shard must have decided enough blocks under enough
    /// kinds of fault.
    pub counts: bool,
    /// Hash of all events; identical for the same scenario and seed.
    pub trace: String,
    /// The first violated invariant.
    pub violation: Option<Violation>,
    /// The crash points that nodes passed, in order, if the run enumerates pipeline crash points.
    #[serde(skip)]
    pub places: Vec<(usize, Step)>,
    /// The planned pipeline crash, if it occurred.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub crashed: Option<Crashed>,
    /// The observations that a scenario file asked for, which appear in its verdict.
    #[serde(skip)]
    pub course: Course,
    /// The predicted performance, if this was a prediction run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub prediction: Option<Prediction>,
    /// The messages, signatures and fsyncs of that run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub work: Option<Work>,
    /// The measurements of a run under overload.
    #[serde(skip)]
    pub overload: OverloadReport,
    /// The measurements of a surge.
    #[serde(skip)]
    pub surge: SurgeReport,
}

/// Counts of the completed epoch changes of all groups, and of the faults that concern them. One change may be of
/// several kinds.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct EpochCounts {
    /// All changes.
    pub changes: u64,
    /// Changes that added a node.
    pub joins: u64,
    /// Changes that removed a node.
    pub departures: u64,
    /// Changes that gave a member another key.
    pub rotations: u64,
    /// Changes of the engine.
    pub engine_swaps: u64,
    /// Changes that gave a member its vote back.
    pub rejoins: u64,
    /// Disks that were lost or restored from a backup.
    pub lost_disks: u64,
    /// Envelopes forged with the keys of a retired epoch.
    pub forged_envelopes: u64,
    /// View changes of primary-backup shards, which are not epoch changes.
    pub view_changes: u64,
}

/// Counts of the slot moves.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct MoveCounts {
    /// Completed moves.
    pub done: u64,
    /// Cancelled moves.
    pub cancelled: u64,
    /// Transactions that clients submitted again.
    pub resubmitted: u64,
    /// Blocks that advanced a move.
    pub steps: u64,
    /// Shards that operators added.
    pub added_shards: u64,
    /// Shards that retired.
    pub retired_shards: u64,
}

/// Counts of the strict reads and consistent scans.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct ReadCounts {
    /// Strict reads that a poll served.
    pub polled: u64,
    /// Strict reads that needed a transaction.
    pub fallbacks: u64,
    /// Strict reads that began before the first fault, at a node that hosts all shards.
    pub calm: u64,
    /// Those of them that a poll served.
    pub calm_polled: u64,
    /// Consistent scans that got a view.
    pub scans: u64,
    /// Changes that subscriptions delivered after a scan.
    pub mirrored_changes: u64,
    /// Mirrors that were compared with the final state.
    pub compared_mirrors: u64,
}

/// Counts of the contract ops and their transactions.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct ContractCounts {
    /// Committed deploys.
    pub deploys: u64,
    /// Committed upgrades.
    pub upgrades: u64,
    /// Committed calls.
    pub calls: u64,
    /// Those of them with a withdrawal.
    pub withdrawals: u64,
    /// Committed cross-shard transactions with contract ops.
    pub across: u64,
    /// Transactions in which a contract op failed.
    pub failures: u64,
    /// Those of them that ran out of fuel.
    pub out_of_fuel: u64,
}

/// Counts of the recoveries, and of the situations that they met.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct RecoveryCounts {
    /// Recoveries of the root group that got a sealed block.
    pub of_root: u64,
    /// Recoveries of a shard that got a sealed block.
    pub of_shards: u64,
    /// Recoveries during a slot move.
    pub during_moves: u64,
    /// Restores of the whole network from a backup.
    pub restores: u64,
    /// Those of them whose backup had been used before.
    pub repeated_restores: u64,
    /// Lost validators whose names went to spare nodes.
    pub replacements: u64,
    /// Executed blocks that recoveries dropped.
    pub dropped_blocks: u64,
    /// Ledgers that were rewound or emptied because they held such blocks.
    pub rewinds: u64,
    /// Recoveries that the planner refused because the groups' states did not fit together.
    pub refused_cuts: u64,
    /// Changes that the planner's quorum guard refused.
    pub refused_changes: u64,
    /// Recoveries of a shard while intact members of another were down.
    pub beside_down_nodes: u64,
    /// Recoveries that the planner refused because such members might know more.
    pub unwitnessed: u64,
}

/// Counts of what the remote signers did.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct SignerCounts {
    /// The requests that they signed.
    pub signed: u64,
    /// The requests that they refused.
    pub refused: u64,
    /// Their crashes.
    pub crashes: u64,
}

impl fmt::Display for SignerCounts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} remote signatures, {} refusals, {} signer crashes",
            self.signed, self.refused, self.crashes
        )
    }
}

/// Counts of the steps of three-phase commit.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct ThreePhaseCounts {
    /// Transactions that their coordinator precommitted.
    pub precommits: u64,
    /// Attempts that the root group committed.
    pub commit_verdicts: u64,
    /// Attempts that the root group aborted.
    pub abort_verdicts: u64,
}

/// The longest time for which a transaction held locks, by its commit protocol.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct LockTimes {
    /// Under two-phase commit, in milliseconds.
    pub two_phase_ms: u64,
    /// Under three-phase commit, in milliseconds.
    pub three_phase_ms: u64,
}

impl LockTimes {
    /// Counts a transaction that has held locks for this many milliseconds.
    pub fn note(&mut self, is_three_phase: bool, held_ms: u64) {
        let longest = if is_three_phase { &mut self.three_phase_ms } else { &mut self.two_phase_ms };
        *longest = held_ms.max(*longest);
    }
}

impl fmt::Display for LockTimes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let LockTimes { two_phase_ms, three_phase_ms } = self;
        write!(
            f,
            "longest lock in a running shard: {two_phase_ms} ms under two-phase commit, {three_phase_ms} ms under three-phase commit"
        )
    }
}

/// Counts of cross-shard transactions by outcome.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Across {
    /// Applied in all participating shards.
    pub applied: usize,
    /// Aborted because of a lock conflict.
    pub conflicts: usize,
    /// Aborted because a shard did not respond before the deadline.
    pub late: usize,
    /// Failed or aborted for any other reason.
    pub failed: usize,
}

/// Counts of the transactions that a group reported committed while another group was stalled.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Beside {
    /// Single-shard transactions.
    pub alone: usize,
    /// Cross-shard transactions that this group coordinated and that did not involve the stalled group.
    pub across: usize,
}

impl Report {
    /// Writes the counts of the features that the run has.
    fn write_features(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ReadCounts { polled, fallbacks, scans, .. } = self.reads;
        if polled + fallbacks > 0 {
            write!(f, "{polled} reads by a poll, {fallbacks} fallbacks, {scans} scans, ")?;
        }
        if self.reads.mirrored_changes > 0 {
            write!(f, "{scans} scans, {} mirrored changes, ", self.reads.mirrored_changes)?;
        }
        let ContractCounts { deploys, calls, across, .. } = self.contracts;
        if deploys > 0 {
            write!(f, "{deploys} contracts, {calls} calls, {across} cross-shard transactions on them, ")?;
        }
        if self.signers != SignerCounts::default() {
            write!(f, "{}, ", self.signers)?;
        }
        let ThreePhaseCounts { precommits, commit_verdicts, abort_verdicts } = self.three_phase;
        if self.three_phase != ThreePhaseCounts::default() {
            write!(f, "{precommits} precommits, {} verdicts, ", commit_verdicts + abort_verdicts)?;
        }
        let RecoveryCounts { of_root, of_shards, restores, .. } = self.recoveries;
        if of_root + of_shards > 0 {
            write!(f, "{} recoveries, {restores} restores, ", of_root + of_shards)?;
        }
        if self.moves.added_shards > 0 {
            write!(f, "{} added, {} retired, ", self.moves.added_shards, self.moves.retired_shards)?;
        }
        if self.moves.steps > 0 {
            write!(f, "{} slot moves, {} cancelled, ", self.moves.done, self.moves.cancelled)?;
        }
        if self.epochs.view_changes > 0 {
            write!(f, "{} failovers, ", self.epochs.view_changes)?;
        }
        if self.epochs.changes > 0 {
            write!(f, "{} epoch changes, {} lost disks, ", self.epochs.changes, self.epochs.lost_disks)?;
        } else if self.changes > 0 {
            write!(f, "{} parameter changes, ", self.changes)?;
        }
        Ok(())
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Report { seed, nodes, blocks, views, transactions, crashes, trace, .. } = self;
        let (kinds, seconds) = (self.faults.len(), self.virtual_ms / 1_000);
        write!(f, "seed {seed}: {nodes} nodes, ")?;
        if self.shards > 1 {
            write!(f, "{} shards, ", self.shards)?;
        }
        write!(f, "{blocks} blocks in {views} views, {transactions} transactions, ")?;
        if self.shards > 1 {
            let Across { applied, conflicts, late, failed } = self.across;
            write!(
                f,
                "cross-shard {applied} applied, {conflicts} conflicted, {late} timed out, {failed} failed, "
            )?;
        }
        self.write_features(f)?;
        if self.pruned_blocks > 0 {
            write!(f, "{} blocks pruned, {} state syncs, ", self.pruned_blocks, self.state_syncs)?;
        }
        for (at, attack) in &self.attackers {
            write!(f, "node {at} Byzantine ({attack}), ")?;
        }
        if !self.attackers.is_empty() {
            write!(f, "{} equivocation reports, ", self.accusations)?;
        }
        write!(f, "{kinds} kinds of fault, {crashes} crashes, {seconds} s, trace {trace}")?;
        if let Some(Crashed { node, step, hit }) = &self.crashed {
            write!(f, ", node {node} was at {step:?} when {hit:?} crashed")?;
        }
        if let Some(after) = self.well_after_ms {
            write!(f, ", recovered {after} ms after the heal")?;
        }
        if !self.counts {
            f.write_str(", not counted: too few blocks or faults")?;
        }
        let Some(Violation { promise, what, at_ms, events }) = &self.violation else { return Ok(()) };
        write!(f, "\nVIOLATION at {at_ms} ms: {promise}\n  {what}\n\nlast events:\n")?;
        events.iter().try_for_each(|event| writeln!(f, "{event}"))?;
        write!(f, "\nreplay: {}", self.replay)
    }
}
