//! A fault rehearsal: predict a fault's effect, inject it, heal it and compare the result with the
//! prediction.

use super::probe::{NoCommit, Probe};
use super::stage::{Stage, StageError};
use super::watch::{Conflict, Heights, Watch, highest};
use crate::local::command;
use futures::future::{join_all, select_ok};
use serde::Serialize;
use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;
use tokio::time::{Instant, sleep};
use witan_checks::faults::theory::{Forks, GroupTheory, Progress, Theory};
use witan_checks::faults::{Fault, Span};
use witan_checks::millis;
use witan_rpc::methods::MAX_WAIT_MS;
use witan_types::{Genesis, GroupId, Height, SecretKey};

/// The delay before progress is measured, since blocks in flight at the start of a fault may still
/// commit.
const SETTLE_DELAY: Duration = Duration::from_secs(2);
/// The minimum fault duration that can demonstrate a halt. A leader change may delay the next block
/// this long.
const MIN_CONCLUSIVE: Duration = Duration::from_secs(8);
/// The polling interval.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The time allowed after healing for every node to catch up and commit. Timeouts that backed off
/// must expire first.
const RECOVERY: Duration = Duration::from_secs(90);
/// The wait for one transaction. Another follows if there is time left.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(10);

/// The maximum number of conflicts printed.
const SHOWN: usize = 2;

/// A group's observed progress during a fault.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct GroupSeen {
    /// The group id.
    pub group: GroupId,
    /// The predicted progress.
    pub expected: Progress,
    /// The group's highest block shortly after the fault began.
    pub from: Height,
    /// The group's highest block when the fault ended.
    pub to: Height,
    /// Whether progress matched the prediction; `None` if the observation was inconclusive.
    pub as_expected: Option<bool>,
}

/// The result of waiting for recovery after healing.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Recovery {
    /// Within this time, every node expected to recover had a new block, and a new transaction committed in each of
    /// their shards.
    After(Span),
    /// Some nodes did not recover in time.
    Never {
        /// The names of those nodes.
        late: Vec<String>,
    },
    /// Recovery was not checked: a chain forked, or the remaining faults prevent progress in every
    /// shard.
    NotJudged,
    /// The nodes have new blocks, but no transaction committed in time.
    NoCommit {
        /// The first such shard.
        group: GroupId,
        /// The fate of its last transaction.
        why: String,
    },
    /// The nodes have new blocks, but access rules exclude the transaction that would show a recovery.
    Excluded {
        /// The refusal.
        why: String,
    },
}

/// The overall result of a rehearsal.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    /// The network behaved as predicted.
    AsExpected,
    /// The fault was too brief for a conclusion.
    TooShort,
    /// A group halted, progressed or failed to recover, contrary to the prediction.
    Liveness,
    /// A chain forked although the prediction ruled that out.
    Safety,
}

/// The report of a rehearsal or a heal.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Verdict {
    /// The faults that were injected or healed.
    pub faults: Vec<Fault>,
    /// The prediction.
    pub theory: Option<Theory>,
    /// The fault's duration; `None` for a heal.
    pub lasted: Option<Span>,
    /// The progress of each shard. The root group is omitted because it is usually idle.
    pub groups: Vec<GroupSeen>,
    /// The forks detected.
    pub conflicts: Vec<Conflict>,
    /// The number of heights compared.
    pub compared: usize,
    /// The recovery after healing.
    pub recovery: Recovery,
    /// The overall result.
    pub outcome: Outcome,
    /// The command that lists all conflicts.
    #[serde(skip)]
    pub check: String,
}

/// Injects a fault, observes the network for `lasts`, heals the fault and waits for recovery.
///
/// # Errors
/// Fails if the fault cannot be injected or healed.
pub async fn rehearse(
    stage: &mut Stage,
    fault: &Fault,
    lasts: Duration,
    notify: &mut (dyn FnMut(&str) + Send),
) -> Result<Verdict, StageError> {
    let theory = expects(stage, fault).await?;
    let genesis = stage.network().genesis()?;
    let mut probe = Probe::current(stage.network(), &genesis).await;
    let mut watch = Watch::begin(stage.network()).await;
    let id = stage.begin(fault, Some(lasts)).await?;
    let begun = Instant::now();
    let settled_at = genesis.parameters.scale(SETTLE_DELAY).min(lasts / 2);
    let during = watch_while(stage, &mut watch, &mut probe, begun, (settled_at, lasts), notify).await;
    stage.end(id).await?;
    notify("healed");
    let (from, to) = during?;
    let is_conclusive = probe.is_some() && lasts >= genesis.parameters.scale(MIN_CONCLUSIVE);
    let groups = observed_progress(&theory, &from, &to, is_conclusive);
    let verdict = conclude(stage, watch, &genesis, (theory, groups), notify).await;
    Ok(Verdict { faults: vec![fault.clone()], lasted: Some(Span(lasts)), ..verdict })
}

/// Predicts the combined effect of `fault` and the active faults.
///
/// # Errors
/// Fails if the fault is invalid for this network.
pub async fn expects(stage: &Stage, fault: &Fault) -> Result<Theory, StageError> {
    let mut all = active(stage);
    all.push(stage.resolve(fault).await?);
    Ok(Theory::of(&stage.setting(), &all))
}

/// Heals all faults and waits for recovery.
///
/// # Errors
/// Fails if a fault cannot be healed.
pub async fn heal(stage: &mut Stage, notify: &mut (dyn FnMut(&str) + Send)) -> Result<Verdict, StageError> {
    let genesis = stage.network().genesis()?;
    let faults = active(stage);
    let theory = Theory::of(&stage.setting(), &faults);
    let mut watch = Watch::begin(stage.network()).await;
    watch.look(stage.network()).await;
    stage.heal().await?;
    notify("healed");
    Ok(Verdict { faults, ..conclude(stage, watch, &genesis, (theory, Vec::new()), notify).await })
}

/// Waits for recovery after a heal, and compares everything observed with the prediction.
async fn conclude(
    stage: &Stage,
    mut watch: Watch,
    genesis: &Genesis,
    (theory, groups): (Theory, Vec<GroupSeen>),
    notify: &mut (dyn FnMut(&str) + Send),
) -> Verdict {
    let recovery = recover(stage, &mut watch, genesis, notify).await;
    Verdict {
        faults: Vec::new(),
        outcome: outcome_of(&theory, &groups, watch.conflicts(), &recovery),
        theory: Some(theory),
        lasted: None,
        groups,
        conflicts: watch.conflicts().to_vec(),
        compared: watch.compared(),
        recovery,
        check: command(stage.network().folder(), "testnet check --no-write"),
    }
}

fn active(stage: &Stage) -> Vec<Fault> {
    stage.staged().iter().map(|staged| staged.now.clone()).collect()
}

/// Polls until the fault's time is up. Returns the heights after the settling delay and at the end.
async fn watch_while(
    stage: &mut Stage,
    watch: &mut Watch,
    probe: &mut Option<Probe>,
    begun: Instant,
    (settled_at, lasts): (Duration, Duration),
    notify: &mut (dyn FnMut(&str) + Send),
) -> Result<(Heights, Heights), StageError> {
    let (mut from, mut told) = (None, Vec::new());
    loop {
        if let Some(probe) = probe {
            probe.send(stage.network());
        }
        let heights = watch.look(stage.network()).await;
        if from.is_none() && begun.elapsed() >= settled_at {
            from = Some(heights.clone());
        }
        if let Some(conflict) = watch.conflicts().get(told.len()) {
            notify(&format!("FORK: {conflict}"));
            told.push(conflict.clone());
        }
        notify(&line(&heights, begun.elapsed(), lasts));
        let left = lasts.saturating_sub(begun.elapsed());
        if left.is_zero() {
            return Ok((from.unwrap_or_else(|| heights.clone()), heights));
        }
        sleep(left.min(POLL_INTERVAL)).await;
    }
}

/// Waits until nodes commit beyond the highest block seen so far in each of their shards, and a new transaction
/// commits in each. Nodes that the remaining faults block are exempt.
async fn recover(
    stage: &Stage,
    watch: &mut Watch,
    genesis: &Genesis,
    notify: &mut (dyn FnMut(&str) + Send),
) -> Recovery {
    let left = active(stage);
    let mut goals = goals(&Theory::of(&stage.setting(), &left), &watch.highest());
    if goals.is_empty() {
        return Recovery::NotJudged;
    }
    let (healed, limit) = (Instant::now(), genesis.parameters.scale(RECOVERY));
    let timeout = genesis.parameters.scale(COMMIT_TIMEOUT).min(Duration::from_millis(MAX_WAIT_MS));
    let throwaway = || Probe::signed_by(SecretKey::from_seed(rand::random()), genesis);
    let probe = Probe::of(stage.network(), genesis).unwrap_or_else(throwaway);
    let mut probe = probe.with_current_slots(stage.network()).await;
    loop {
        probe.send(stage.network());
        let heights = watch.look(stage.network()).await;
        // A fork is permanent, so waiting is pointless.
        if !watch.conflicts().is_empty() {
            return Recovery::NotJudged;
        }
        // A shard that has retired meanwhile makes no more blocks.
        if goals.iter().any(|goal| !heights.contains_key(&goal.group))
            && let Some(shards) = super::probe::shards_of(stage.network()).await
        {
            goals.retain(|goal| {
                heights.contains_key(&goal.group) || shards.iter().any(|it| it.group == goal.group)
            });
        }
        let mut late: Vec<String> =
            goals.iter().filter(|goal| !goal.is_reached(&heights)).map(|goal| goal.node.clone()).collect();
        late.dedup();
        let failure = match late.is_empty() {
            false => Recovery::Never { late },
            true => match commit_in_each_shard(stage, &probe, &goals, timeout).await {
                Ok(()) => return Recovery::After(Span(Duration::from_millis(millis(healed.elapsed())))),
                Err((_, NoCommit { why, is_excluded: true })) => return Recovery::Excluded { why },
                Err((group, NoCommit { why, .. })) => Recovery::NoCommit { group, why },
            },
        };
        if healed.elapsed() >= limit {
            return failure;
        }
        notify(&line(&heights, healed.elapsed(), limit));
        sleep(POLL_INTERVAL).await;
    }
}

/// Commits a transaction in each shard of the goals. Blocks alone show no recovery, because they may all be empty.
async fn commit_in_each_shard(
    stage: &Stage,
    probe: &Probe,
    goals: &[Goal],
    timeout: Duration,
) -> Result<(), (GroupId, NoCommit)> {
    let mut attempts: BTreeMap<GroupId, Vec<_>> = BTreeMap::new();
    for Goal { group, node, .. } in goals {
        attempts.entry(*group).or_default().push(Box::pin(probe.commit(
            stage.network(),
            *group,
            node,
            timeout,
        )));
    }
    let groups: Vec<GroupId> = attempts.keys().copied().collect();
    // One commit suffices, because a fault that is still active may affect any one node.
    let results = join_all(attempts.into_values().map(select_ok).collect::<Vec<_>>()).await;
    let failures = groups.into_iter().zip(results).filter_map(|(group, result)| Some((group, result.err()?)));
    failures.min_by_key(|(_, failure)| failure.is_excluded).map_or(Ok(()), Err)
}

/// A height that a node must exceed in a group to count as recovered.
struct Goal {
    group: GroupId,
    node: String,
    above: Height,
}

impl Goal {
    /// An unresponsive node has not reached its goal.
    fn is_reached(&self, heights: &Heights) -> bool {
        heights
            .get(&self.group)
            .and_then(|nodes| nodes.get(&self.node))
            .is_some_and(|height| *height > self.above)
    }
}

/// Returns a goal for each connected honest member of each shard that is predicted to progress.
fn goals(theory: &Theory, highest: &BTreeMap<GroupId, Height>) -> Vec<Goal> {
    let goes_on = |group: &&GroupTheory| {
        group.group != GroupId::ROOT && matches!(group.progress, Progress::GoesOn | Progress::GoesOnSlowly)
    };
    let of_group = |group: &GroupTheory| {
        let (group, above) = (group.group, highest.get(&group.group).copied().unwrap_or_default());
        move |node: String| Goal { group, node, above }
    };
    let groups = theory.groups.iter().filter(goes_on);
    groups.flat_map(|group| group.together.iter().cloned().map(of_group(group))).collect()
}

/// A lack of blocks `proves` a halt only if the fault lasted long enough and probes were sent.
fn observed_progress(theory: &Theory, from: &Heights, to: &Heights, proves: bool) -> Vec<GroupSeen> {
    let with_keys = theory.groups.iter().filter(|group| group.group != GroupId::ROOT);
    let look = |group: &GroupTheory| {
        let (from, to) = (highest(from, group.group), highest(to, group.group));
        let as_expected = match (group.progress, to > from) {
            (Progress::MayHalt, _) | (Progress::GoesOn | Progress::GoesOnSlowly, true) => Some(true),
            (Progress::Halts, true) => Some(false),
            (Progress::Halts, false) => proves.then_some(true),
            (Progress::GoesOn | Progress::GoesOnSlowly, false) => proves.then_some(false),
        };
        GroupSeen { group: group.group, expected: group.progress, from, to, as_expected }
    };
    with_keys.map(look).collect()
}

fn outcome_of(theory: &Theory, groups: &[GroupSeen], conflicts: &[Conflict], recovery: &Recovery) -> Outcome {
    let may_fork = |group: GroupId| {
        theory.groups.iter().any(|expected| expected.group == group && expected.forks == Forks::Possible)
    };
    if conflicts.iter().any(|conflict| !may_fork(conflict.group)) {
        return Outcome::Safety;
    }
    let halted = groups.iter().any(|group| group.as_expected == Some(false));
    if halted || matches!(recovery, Recovery::Never { .. } | Recovery::NoCommit { .. }) {
        return Outcome::Liveness;
    }
    if groups.iter().any(|group| group.as_expected.is_none()) {
        Outcome::TooShort
    } else {
        Outcome::AsExpected
    }
}

fn line(heights: &Heights, passed: Duration, of: Duration) -> String {
    let groups = heights.iter().map(|(group, nodes)| {
        let heights: Vec<String> = nodes.iter().map(|(node, height)| format!("{node} {height}")).collect();
        format!("group {group}: {}", heights.join(" "))
    });
    let groups: Vec<String> = groups.collect();
    format!("{:>3} of {} s  {}", passed.as_secs(), of.as_secs(), groups.join("   "))
}

impl fmt::Display for GroupSeen {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let GroupSeen { group, expected, from, to, as_expected } = self;
        let mark = match as_expected {
            Some(true) => "✓",
            Some(false) => "✗",
            None => "?",
        };
        let did = if to > from { format!("advanced from {from} to {to}") } else { format!("stayed at {to}") };
        write!(f, "{mark} group {group} {did}; expected: {expected}")
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for group in &self.groups {
            writeln!(f, "  {group}")?;
        }
        for conflict in self.conflicts.iter().take(SHOWN) {
            writeln!(f, "  ✗ fork: {conflict}")?;
        }
        if self.conflicts.len() > SHOWN {
            writeln!(f, "  ✗ more heights conflict: `{}` lists them with their seals", self.check)?;
        }
        if self.conflicts.is_empty() {
            writeln!(f, "  ✓ nodes agree at all {} heights compared", self.compared)?;
            match &self.recovery {
                Recovery::After(after) => {
                    writeln!(f, "  ✓ recovered {} s after the heal", after.0.as_secs())?
                }
                Recovery::Never { late } => {
                    writeln!(f, "  ✗ {} did not recover in time after the heal", late.join(", "))?;
                }
                Recovery::NoCommit { group, why } => {
                    writeln!(f, "  ✗ group {group} has new blocks, but commits no transaction: {why}")?;
                }
                Recovery::Excluded { why } => {
                    writeln!(
                        f,
                        "  - recovery not checked: there are new blocks, but this command may not write: {why}"
                    )?;
                }
                Recovery::NotJudged => {
                    writeln!(f, "  - recovery not checked: active faults halt every shard")?
                }
            }
        }
        f.write_str(match (self.outcome, self.conflicts.is_empty()) {
            (Outcome::AsExpected, true) => "verdict: PASS, as expected",
            (Outcome::AsExpected, false) => "verdict: the chain FORKED, as the fault model allows",
            (Outcome::TooShort, _) => "verdict: none, the fault was too short to evaluate; increase --for",
            (Outcome::Liveness, _) => "verdict: FAIL (liveness), progress differed from the expectation",
            (Outcome::Safety, _) => "verdict: FAIL (SAFETY), the chain forked within the fault model",
        })
    }
}

#[cfg(test)]
mod tests;
