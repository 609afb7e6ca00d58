//! `witan chain recover --all`. It stores no progress: the nodes' reports say what is left.

use super::{Session, Survey};
use crate::commands::chain::repair;
use crate::error::CliError;
use crate::support::governance::{Report, Status, Waiting};
use serde::Serialize;
use std::time::Duration;
use witan_planner::{Step, recover_all, stalled_groups};
use witan_types::{Action, GroupId};

/// The time within which a shard reports a broken channel: the evidence is retransmitted every four heartbeats.
const REPORT_TIME: Duration = Duration::from_secs(6);

#[derive(Serialize)]
struct Outcome {
    status: Status,
    /// The changes that this run has signed, or the first one of a dry run.
    steps: Vec<Report>,
    /// The groups that still lack a quorum.
    remaining: Vec<GroupId>,
}

impl Outcome {
    fn describe(&self, session: &Session<'_>) -> String {
        let remaining: Vec<String> = self.remaining.iter().map(ToString::to_string).collect();
        let remaining = format!("Groups to recover: {}.", remaining.join(", "));
        match (self.status, self.steps.last().map(|last| last.describe(session.context))) {
            (Status::Planned, Some(last)) => format!("{remaining}\n{last}"),
            (Status::Pending, Some(last)) => {
                format!(
                    "{last}\n{remaining} Each needs its own approvals: run this command again, or pass --wait."
                )
            }
            _ => "Every group has a quorum.".into(),
        }
    }
}

pub(super) async fn run(session: &Session<'_>) -> Result<(), CliError> {
    let (mut steps, mut waiting) = (Vec::new(), Waiting::start());
    let (status, survey) = loop {
        let survey = session.survey().await?;
        let step =
            recover_all(&survey.reports, &survey.request).map_err(|refusal| session.refused(&refusal))?;
        if let Some(reason) = obstacle(&step, &steps, survey.best.view.version) {
            session.pause(&mut waiting, &reason).await?;
            continue;
        } else if step == Step::Done {
            if !has_recovered_all(&steps, &survey) && !session.confirm_quorums(&survey).await {
                continue;
            }
            break (if steps.is_empty() { Status::Unchanged } else { Status::InForce }, survey);
        }
        let Some(report) = take(session, &survey, step).await? else { continue };
        let (status, text) = (report.status, report.describe(session.context));
        steps.push(report);
        if status == Status::Planned || (status == Status::Pending && !session.args.wait) {
            break (status, survey);
        } else if status == Status::Pending {
            session.context.output.note(&text);
        }
        waiting = Waiting::start();
    };
    let is_done = matches!(status, Status::Unchanged | Status::InForce) && !session.args.options.dry_run;
    if let Some(mut network) = session.nodes.local.clone().filter(|_| is_done) {
        // An interrupted run may not have got this far.
        network.record_members(&survey.best.view)?;
    }
    if matches!(status, Status::Unchanged | Status::InForce) && !session.request.force {
        require_intact_channels(session, &survey)?;
        if has_unchecked_channels(&steps, &survey) {
            tokio::time::sleep(REPORT_TIME).await;
            require_intact_channels(session, &session.survey().await?)?;
            // A node that has pruned the evidence cannot tell, so both ends are compared too.
            if let Some([one, other]) = repair::find_broken(&session.nodes, session.context).await? {
                return Err(broken(
                    session,
                    &format!("a recovery has broken the channels between shards {one} and {other}"),
                ));
            }
        }
    }
    let outcome = Outcome { status, steps, remaining: stalled_groups(&survey.reports) };
    session.context.output.result(&outcome, || outcome.describe(session));
    Ok(())
}

/// Whether a recovered shard runs beside another that this run has not recovered, and whose report may be outstanding.
fn has_unchecked_channels(signed: &[Report], survey: &Survey) -> bool {
    let shards = || survey.best.view.groups.iter().filter(|it| it.group != GroupId::ROOT);
    let mut copies = survey.nodes().flat_map(|node| &node.view.groups).flat_map(|it| &it.hosted);
    let is_unverified = copies.any(|it| !it.unverified_channels.is_empty());
    shards().count() > 1
        && (is_unverified || shards().any(|it| it.generation > 0 || it.recovered_at.is_some()))
        && !shards().all(|it| has_recovered(signed, it.group))
}

/// Shards are recovered one at a time, so the members of one can return after another has dropped blocks that they acted on.
fn require_intact_channels(session: &Session<'_>, survey: &Survey) -> Result<(), CliError> {
    let mut copies = survey.nodes().flat_map(|node| &node.view.groups);
    let found = copies.find_map(|it| {
        Some((it.group, *it.hosted.as_ref().filter(|copy| copy.is_current)?.broken_channels.first()?))
    });
    let Some((shard, recovered)) = found else { return Ok(()) };
    Err(broken(
        session,
        &format!("shard {shard} has acted on blocks that the recovery of shard {recovered} dropped"),
    ))
}

fn broken(session: &Session<'_>, cause: &str) -> CliError {
    CliError::failed(format!(
        "every group has a quorum, but {cause}, so transactions between them may be half applied, and new ones abort. To \
         make them whole, recover the network from a snapshot taken before the loss. To list them and carry on, run `{}`. \
         --force skips this check",
        session.context.command("chain repair")
    ))
}

/// Whether every group has formed its quorum during this run.
fn has_recovered_all(signed: &[Report], survey: &Survey) -> bool {
    survey.best.view.groups.iter().all(|it| has_recovered(signed, it.group))
}

fn has_recovered(signed: &[Report], group: GroupId) -> bool {
    signed.iter().any(|it| it.plan.action.recovery().is_some_and(|(recovery, _)| recovery.group == group))
}

/// Why a step must not be taken now, after those that this run has `signed`.
fn obstacle(step: &Step, signed: &[Report], version: u64) -> Option<String> {
    let pending = signed.last().filter(|last| last.status == Status::Pending && last.plan.version > version);
    let pending = pending.map(|last| &last.plan.action);
    let is_signed = match step {
        Step::Done => false,
        Step::Wait(reason) => return Some(reason.clone()),
        Step::Upgrade => matches!(pending, Some(Action::Upgrade { .. })),
        Step::Recover(planned) => {
            let group = planned.recovery.group;
            let concerns = |it: &&Report| it.plan.action.recovery().is_some_and(|(it, _)| it.group == group);
            match signed.iter().rfind(concerns).map(|earlier| earlier.status) {
                // A second recovery could race with the first, and is the operator's decision.
                Some(Status::Approved | Status::InForce) => {
                    return Some(format!("group {group} has no quorum yet"));
                }
                // Another operator may be submitting the certificate.
                Some(_) if group == GroupId::ROOT => true,
                _ => pending == Some(&planned.action),
            }
        }
    };
    is_signed.then(|| "another operator has to approve".into())
}

/// Signs a step, or only shows it in a dry run. Returns `None` if it is done and there is nothing to report.
async fn take(session: &Session<'_>, survey: &Survey, step: Step) -> Result<Option<Report>, CliError> {
    let (nodes, options, context) = (&session.nodes, &session.args.options, session.context);
    let approved = match step {
        Step::Recover(planned) if options.dry_run => {
            return Ok(Some(Report::new(Status::Planned, session.show(survey, &planned).await?)));
        }
        Step::Recover(planned) => session.approve(survey, *planned).await,
        _ => return session.upgrade().await,
    };
    match approved {
        Ok(approved) => session.complete(survey, approved).await.map(Some),
        Err(error) => {
            // In the meantime, other operators may have completed the step, or a leaving shard may have retired.
            let (before, now) = (&survey.best.view, nodes.best(context).await?.view);
            let is_outdated = now.version > before.version || now.groups.len() < before.groups.len();
            if is_outdated { Ok(None) } else { Err(error) }
        }
    }
}
