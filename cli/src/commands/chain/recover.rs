//! `witan chain recover`: restarts groups that have lost their quorum for good, by the steps that the planner names.

mod all;
mod base;
mod certificate;
mod survey;

use crate::context::Context;
use crate::error::CliError;
use crate::support::governance::{self, Goal, Options, Plan, Report, Status, Waiting};
use crate::support::identity::Identity;
use crate::support::nodes::Nodes;
use std::path::PathBuf;
use std::sync::OnceLock;
use std::time::{Duration, Instant};
use survey::Survey;
use witan_planner::{RecoveryPlan, Refusal, Request, Step};
use witan_types::action::GENERATIONS_PROTOCOL;
use witan_types::genesis::{GenesisValidator, Parameters};
use witan_types::{Action, EngineKind, Epoch, GroupId};

pub(super) const EXAMPLE: &str = "\
Example:
  witan chain recover --group 2 --dry-run
  witan chain recover --group 2 --rpc http://v0:27001,http://v1:27001 --from operator.key
  witan chain recover --all --rpc http://v0:27001,http://v1:27001 --from operator.key --certificate recovery.json
  witan chain recover --all --replace v3=identity.json

Name every surviving node with --rpc. Use this only if the other members will never run again: blocks that no named
node has sealed are lost. With --all, --members and --epoch apply to the root group.";

#[derive(clap::Args, Debug)]
pub(super) struct Args {
    /// Recover every group without a quorum, the root group first; run it again to resume
    #[arg(long, conflicts_with_all = ["engine", "group"])]
    all: bool,
    /// New members [default: the validators that respond and host the group]
    #[arg(long, value_name = "NAME,...", value_delimiter = ',')]
    members: Vec<String>,
    /// Give a lost validator's name and seats to the running node with this identity.json
    #[arg(long, value_name = "NAME=FILE", value_parser = parse_replacement)]
    replace: Vec<(String, PathBuf)>,
    /// New engine [default: the current one]
    #[arg(long)]
    engine: Option<EngineKind>,
    /// Number of the new epoch [default: above all that may have been used]
    #[arg(long, value_name = "NUMBER")]
    epoch: Option<u64>,
    /// Also raise a protocol version below 6, so that versions and fencing tokens cannot repeat
    #[arg(long)]
    upgrade: bool,
    /// For the root group: the file in which operators collect their approvals
    #[arg(long, value_name = "FILE")]
    certificate: Option<PathBuf>,
    /// With --all: wait for the other operators, up to --timeout for each group, and then approve the next
    #[arg(long, requires = "all")]
    wait: bool,
    #[command(flatten)]
    options: Options,
}

fn parse_replacement(text: &str) -> Result<(String, PathBuf), String> {
    let parts = text.split_once('=').filter(|(name, file)| !name.is_empty() && !file.is_empty());
    let (name, file) = parts.ok_or("expected NAME=FILE, such as v3=identity.json")?;
    Ok((name.to_owned(), file.into()))
}

fn read_replacement((name, path): &(String, PathBuf)) -> Result<GenesisValidator, CliError> {
    let identity = Identity::read(path)?.validator();
    let identity =
        identity.ok_or_else(|| CliError::failed(format!("{} has no validator key", path.display())))?;
    Ok(GenesisValidator { name: name.clone(), ..identity })
}

pub(super) async fn run(args: Args, group: GroupId, context: &Context) -> Result<(), CliError> {
    let nodes = Nodes::find(context)?;
    let request = Request {
        // A single group only gets a warning, because existing scripts choose its members by omitting nodes.
        may_omit_nodes: args.all && !nodes.is_local(),
        members: args.members.clone(),
        engine: args.engine,
        epoch: args.epoch.map(Epoch),
        replacements: args.replace.iter().map(read_replacement).collect::<Result<_, _>>()?,
        upgrade: args.upgrade,
        force: args.options.force,
        ..Request::default()
    };
    let session =
        Session { args, request, nodes, context, started: Instant::now(), parameters: OnceLock::new() };
    if session.args.all {
        return all::run(&session).await;
    }
    session.recover_group(group).await?.print(context);
    Ok(())
}

/// One run of the command.
struct Session<'a> {
    args: Args,
    /// The part of each request that the command line gives.
    request: Request,
    nodes: Nodes,
    context: &'a Context,
    started: Instant,
    /// The parameters of genesis, from the first survey.
    parameters: OnceLock<Parameters>,
}

impl Session<'_> {
    async fn recover_group(&self, group: GroupId) -> Result<Report, CliError> {
        let mut waiting = Waiting::start();
        loop {
            let survey = self.survey().await?;
            let options = self.options();
            let step = witan_planner::recover_group(&survey.reports, group, &survey.request);
            if matches!(step, Err(Refusal::HasQuorum { .. })) && !self.confirm_quorums(&survey).await {
                continue;
            }
            // A local network of an older release cannot start a generation, but can take an earlier version.
            if let Err(Refusal::NeedsUpgrade { needed, .. }) = step
                && needed < GENERATIONS_PROTOCOL
                && group != GroupId::ROOT
                && self.signs_for_all()
            {
                if options.dry_run {
                    return self.preview(&survey, group).await;
                }
                governance::upgrade(&self.nodes, needed, options.timeout, self.context).await?;
                self.pause(&mut waiting, "the network is upgrading").await?;
                continue;
            }
            match step.map_err(|refusal| self.refused(&refusal))? {
                _ if options.dry_run => return self.preview(&survey, group).await,
                Step::Recover(planned) => {
                    let approved = self.approve(&survey, *planned).await?;
                    return self.complete(&survey, approved).await;
                }
                Step::Upgrade => {
                    if let Some(report) = self.upgrade().await?.filter(|it| it.status == Status::Pending) {
                        return Ok(report);
                    }
                }
                Step::Wait(reason) => self.pause(&mut waiting, &reason).await?,
                Step::Done => return Err(CliError::failed(format!("group {group} needs no recovery"))),
            }
        }
    }

    /// Lengthens a wait for blocks on a slow network.
    fn scale(&self, wait: Duration) -> Duration {
        self.parameters.get().map_or(wait, |it| it.scale(wait))
    }

    /// The approval options, with the default timeout scaled.
    fn options(&self) -> Options {
        let mut options = self.args.options.clone();
        if !self.context.is_typed("timeout") {
            options.timeout = self.scale(options.timeout);
        }
        options
    }

    /// Whether the command signs for all operators of a local network.
    fn signs_for_all(&self) -> bool {
        self.nodes.is_local() && self.args.options.from.is_none()
    }

    fn refused(&self, refusal: &Refusal) -> CliError {
        match refusal {
            Refusal::RootStalled => {
                let first = self.context.command("chain recover --group 0");
                CliError::failed(format!("{refusal}: run `{first}` first"))
            }
            _ => CliError::failed(refusal),
        }
    }

    async fn pause(&self, waiting: &mut Waiting, reason: &str) -> Result<(), CliError> {
        let timeout = self.options().timeout;
        if waiting.exceeds(timeout) {
            return Err(CliError::failed(format!(
                "the recovery is not complete after {} s: {reason}. Run `{}`, and then this command again",
                timeout.as_secs(),
                self.context.command("explain")
            )));
        }
        waiting.pause(reason, self.context).await;
        Ok(())
    }

    async fn show(&self, survey: &Survey, planned: &RecoveryPlan) -> Result<Plan, CliError> {
        // A recovered shard reuses the positions of its dropped messages, which hides them from the planner's counts.
        let (group, height) = (planned.recovery.group, planned.recovery.height);
        if !survey.request.force
            && let Some(holder) = survey.nodes().find(|it| it.view.node_id == planned.holder)
            && let Some(&other) = holder.hosted(group).and_then(|it| it.broken_channels.first())
        {
            return Err(self.refused(&Refusal::DroppedInput {
                group,
                height,
                other,
                node: holder.name.clone(),
            }));
        }
        let mut plan = Plan::new(survey.basis(planned), &[], planned.action.clone(), true)?;
        let warnings = survey.compare_chains(planned.recovery.group).await?;
        plan.notes = [planned.notes.clone(), warnings, plan.notes].concat();
        plan.print(self.context);
        Ok(plan)
    }

    async fn preview(&self, survey: &Survey, group: GroupId) -> Result<Report, CliError> {
        let planned =
            witan_planner::preview(&survey.reports, group, &survey.request).map_err(CliError::failed)?;
        Ok(Report::new(Status::Planned, self.show(survey, &planned).await?))
    }

    async fn approve(
        &self,
        survey: &Survey,
        planned: RecoveryPlan,
    ) -> Result<(Report, Option<Goal>), CliError> {
        let plan = self.show(survey, &planned).await?;
        if planned.recovery.group == GroupId::ROOT {
            self.certify(survey, plan, &planned).await
        } else {
            governance::approve(&self.nodes, &survey.best, plan, &self.options(), self.context).await
        }
    }

    async fn complete(
        &self,
        survey: &Survey,
        (report, goal): (Report, Option<Goal>),
    ) -> Result<Report, CliError> {
        if let Some((recovery, _)) =
            report.plan.action.recovery().filter(|_| report.status == Status::Approved)
        {
            self.detect_late_seals(survey, recovery).await?;
        }
        governance::complete(&self.nodes, (report, goal), &self.options(), self.context).await
    }

    /// Approves the upgrade that a shard's recovery needs. A local network does that without a report, like other commands.
    async fn upgrade(&self) -> Result<Option<Report>, CliError> {
        let (options, action) = (&self.options(), Action::Upgrade { protocol: GENERATIONS_PROTOCOL });
        if self.signs_for_all() && !options.dry_run {
            return governance::upgrade(&self.nodes, GENERATIONS_PROTOCOL, options.timeout, self.context)
                .await
                .map(|()| None);
        }
        governance::enact(&self.nodes, action, options, self.context).await.map(Some)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command_line::Cli;
    use crate::context::tests::network;
    use std::ffi::OsString;
    use witan_testnet::local::Spec;

    #[tokio::test]
    async fn waits_grow_on_a_slow_network_except_a_typed_timeout() {
        for (line, seconds) in [("witan chain recover", 1_200), ("witan chain recover --timeout 5m", 300)] {
            let context = &Context::new(Cli::read(line.split(' ').map(OsString::from)).unwrap().global);
            let folder = tempfile::tempdir().unwrap();
            let session = Session {
                args: Args {
                    all: false,
                    members: Vec::new(),
                    replace: Vec::new(),
                    engine: None,
                    epoch: None,
                    upgrade: false,
                    certificate: None,
                    wait: false,
                    options: Options::default(),
                },
                request: Request::default(),
                nodes: Nodes::of_local(network(folder.path(), Spec::default(), &["n0"]), context).unwrap(),
                context,
                started: Instant::now(),
                parameters: Parameters { base_timeout_ms: 4_000, ..Parameters::default() }.into(),
            };
            assert_eq!(session.options().timeout.as_secs(), seconds, "{line}");
            assert_eq!(session.scale(Duration::from_secs(5)).as_secs(), 20);
        }
    }
}
