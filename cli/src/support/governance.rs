//! The steps that every governance command shares: print the plan, approve it, and wait until it is in force.

pub(crate) mod approvals;
mod plan;
mod progress;
mod reports;

pub(crate) use approvals::signers;
pub(crate) use plan::{Plan, describe_action};
pub(crate) use progress::{Goal, Waiting};

use crate::context::Context;
use crate::error::CliError;
use crate::support::contact::Contact;
use crate::support::nodes::{Node, Nodes};
use crate::support::signing::PasswordFile;
use crate::support::text;
use approvals::Approval;
use serde::Serialize;
use std::time::Duration;
use witan_rpc::MembershipView;
use witan_types::action::{ACTIONS_PROTOCOL, LEASES_PROTOCOL, REPAIRS_PROTOCOL};
use witan_types::{Action, FIRST_PROTOCOL, GroupId, NEWEST_PROTOCOL};

const DEFAULT_TIMEOUT: Duration = Duration::from_secs(300);

/// The options of every governance command.
#[derive(clap::Args, Clone, Debug)]
#[command(next_help_heading = "Approval options")]
pub(crate) struct Options {
    /// Sign one approval with this key file or development account [default: enough development accounts]
    #[arg(long, value_name = "KEY")]
    pub(crate) from: Option<String>,
    #[command(flatten)]
    pub(crate) password: PasswordFile,
    /// Only print the plan
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Accept a plan that lowers a group's fault tolerance or pauses it, or a recovery or repair that cannot be fully checked
    #[arg(long)]
    pub(crate) force: bool,
    /// Time to wait for a local network to apply the change
    #[arg(long, default_value = "5m", value_parser = text::duration, value_name = "TIME")]
    pub(crate) timeout: Duration,
}

impl Default for Options {
    fn default() -> Options {
        Options {
            from: None,
            password: PasswordFile::default(),
            dry_run: false,
            force: false,
            timeout: DEFAULT_TIMEOUT,
        }
    }
}

/// How far a change has come.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Status {
    /// The network already is as the change wants it.
    Unchanged,
    /// Nothing was signed.
    Planned,
    /// It needs more approvals.
    Pending,
    /// It has enough approvals, and groups are adopting it.
    Approved,
    /// Every running node has applied it, except those on a lost branch.
    InForce,
}

/// The result of a governance command.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Report {
    pub(crate) status: Status,
    pub(crate) plan: Plan,
    /// The number of approvals that the change has.
    pub(crate) approvals: usize,
    /// The joiners that groups still wait for.
    pub(crate) awaited: Vec<String>,
    /// The running nodes that cannot apply it, because a recovery discarded their blocks.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) abandoned: Vec<String>,
}

impl Report {
    pub(crate) fn new(status: Status, plan: Plan) -> Report {
        Report { status, plan, approvals: 0, awaited: Vec::new(), abandoned: Vec::new() }
    }

    /// Prints the outcome. People have already seen the plan.
    pub(crate) fn print(&self, context: &Context) {
        context.output.result(self, || self.describe(context));
    }

    pub(crate) fn describe(&self, context: &Context) -> String {
        let is_move = matches!(self.plan.action, Action::AddShard { .. })
            || self.plan.action.protocol() == witan_types::action::MOVES_PROTOCOL;
        let (version, list) =
            (self.plan.version, context.command(if is_move { "shard moves" } else { "validator list" }));
        match self.status {
            Status::Unchanged => "Nothing to do: the network is already configured this way.".into(),
            Status::Planned => "Dry run: nothing was signed.".into(),
            Status::Pending
                if self.plan.action.recovery().is_some_and(|(it, _)| it.group == GroupId::ROOT) =>
            {
                format!(
                    "{} of {} required approvals. Send the --certificate file to another operator, who must run the same \
                 command with their key.",
                    self.approvals, self.plan.required_approvals
                )
            }
            Status::Pending => format!(
                "{} of {} required approvals. Another operator must run the same command with their key.",
                self.approvals, self.plan.required_approvals
            ),
            Status::Approved if self.awaited.is_empty() => {
                format!("Approved as configuration version {version}. `{list}` shows the progress.")
            }
            Status::Approved => format!(
                "Approved as configuration version {version}. The members change once {} has started and caught up. \
                 `{list}` shows the progress.",
                crate::output::lines([self.awaited.join(", ")])
            ),
            Status::InForce if !self.abandoned.is_empty() => format!(
                "In force as configuration version {version}, except on {}, whose blocks a recovery discarded. Restore a \
                 new snapshot there.",
                crate::output::lines([self.abandoned.join(", ")])
            ),
            Status::InForce => format!("In force on every running node: configuration version {version}."),
        }
    }
}

/// Runs a whole command: `action` builds the change from the current membership.
///
/// # Errors
/// If the plan is refused, an approval fails, or a local network does not apply the change in time.
pub(crate) async fn run(
    options: &Options,
    context: &Context,
    action: impl FnOnce(&MembershipView) -> Result<Action, CliError>,
) -> Result<(), CliError> {
    let nodes = Nodes::find(context)?;
    let action = action(&nodes.best(context).await?.view)?;
    enact(&nodes, action, options, context).await?.print(context);
    Ok(())
}

/// Plans and approves an action. A local network that lacks the protocol version for it is upgraded first.
///
/// # Errors
/// As [`run`].
pub(crate) async fn enact(
    nodes: &Nodes,
    action: Action,
    options: &Options,
    context: &Context,
) -> Result<Report, CliError> {
    let proposed = propose(nodes, (action, Vec::new()), options, context).await?;
    complete(nodes, proposed, options, context).await
}

/// The first half of [`enact`], with further notes for the plan. The goal is present if the change has all approvals.
///
/// # Errors
/// As [`run`].
pub(crate) async fn propose(
    nodes: &Nodes,
    (action, notes): (Action, Vec<String>),
    options: &Options,
    context: &Context,
) -> Result<(Report, Option<Goal>), CliError> {
    let (mut node, mut others) = nodes.best_and_others(context).await?;
    let mut plan = Plan::new(&node, &others, action.clone(), options.force)?;
    let may_upgrade = nodes.is_local() && options.from.is_none();
    let needed = if may_upgrade { advised_protocol(&action, &node.view) } else { action.protocol() };
    if node.view.protocol < needed && plan.changes {
        if !may_upgrade {
            return Err(needs_version(needed, &node.view, &context.command("chain upgrade --from KEY")));
        }
        if options.dry_run {
            let protocol = common_protocol(&node.view).max(needed);
            plan.notes.push(format!("The network is first upgraded to protocol version {protocol}."));
        } else {
            upgrade(nodes, needed, options.timeout, context).await?;
            (node, others) = nodes.best_and_others(context).await?;
            plan = Plan::new(&node, &others, action, options.force)?;
        }
    }
    plan.notes.extend(notes);
    if !plan.changes {
        return Ok((Report::new(Status::Unchanged, plan), None));
    }
    plan.print(context);
    if options.dry_run {
        return Ok((Report::new(Status::Planned, plan), None));
    }
    approve(nodes, &node, plan, options, context).await
}

/// The version that an action needs, or a later one that makes it safe, if the validators support that.
fn advised_protocol(action: &Action, view: &MembershipView) -> u32 {
    let is_recovered = view.root_recoveries.as_ref().is_some_and(|it| !it.is_empty());
    let may_reuse_number = is_recovered && matches!(action, Action::AddShard { .. });
    if may_reuse_number && common_protocol(view) >= REPAIRS_PROTOCOL {
        REPAIRS_PROTOCOL
    } else {
        action.protocol()
    }
}

/// The error for a network whose protocol version is too old for a command.
pub(crate) fn needs_upgrade(view: &MembershipView, command: &str) -> CliError {
    needs_version(ACTIONS_PROTOCOL, view, command)
}

fn needs_version(needed: u32, view: &MembershipView, command: &str) -> CliError {
    CliError::failed(format!(
        "this needs protocol version {needed}, and the network runs version {}: first approve `{command}` with \
         {} of the keys that govern it",
        view.protocol, view.authority.threshold
    ))
}

/// The newest protocol version that this release and all connected validators support.
fn common_protocol(view: &MembershipView) -> u32 {
    let connected = view.validators.iter().filter(|it| it.connected);
    connected.map(|it| it.supported_protocol.unwrap_or(FIRST_PROTOCOL)).fold(NEWEST_PROTOCOL, u32::min)
}

/// Raises a local network that is below the `needed` protocol version to the newest one that it supports.
///
/// # Errors
/// As [`run`].
pub(crate) async fn upgrade(
    nodes: &Nodes,
    needed: u32,
    timeout: Duration,
    context: &Context,
) -> Result<(), CliError> {
    let node = nodes.best(context).await?;
    if node.view.protocol < needed {
        let protocol = common_protocol(&node.view).max(needed);
        context.output.note(&format!("Upgrading the network to protocol version {protocol} first."));
        raise((nodes, &node), protocol, timeout, context).await?;
    }
    Ok(())
}

/// Raises a local network to exactly this protocol version unless it has it, and returns the version that it then runs.
///
/// # Errors
/// As [`run`].
pub(crate) async fn require_version(
    nodes: &Nodes,
    protocol: u32,
    context: &Context,
) -> Result<u32, CliError> {
    let node = nodes.best(context).await?;
    if node.view.protocol < protocol {
        let parameters = node.client.genesis().await.map_err(CliError::failed)?.genesis.parameters;
        raise((nodes, &node), protocol, parameters.scale(DEFAULT_TIMEOUT), context).await?;
    }
    Ok(node.view.protocol.max(protocol))
}

async fn raise(
    (nodes, node): (&Nodes, &Node),
    protocol: u32,
    timeout: Duration,
    context: &Context,
) -> Result<(), CliError> {
    let plan = Plan::new(node, &[], Action::Upgrade { protocol }, false)?;
    let options = Options { timeout, ..Options::default() };
    complete(nodes, approve(nodes, node, plan, &options, context).await?, &options, context).await.map(drop)
}

/// Raises a local network's protocol version if a transaction needs that. Other networks reject the transaction.
///
/// # Errors
/// As [`run`].
pub(crate) async fn upgrade_local(needed: u32, context: &Context) -> Result<(), CliError> {
    let Some(network) = context.whole_network().filter(|_| needed >= LEASES_PROTOCOL) else { return Ok(()) };
    let view = Contact::find(context)?.ask(async |node| node.membership().await).await?;
    if view.protocol >= needed && view.groups.iter().all(|group| group.settled) {
        return Ok(());
    }
    // Commands that start together, such as the contenders for a lock, wait for the first one's upgrade.
    let path = network.genesis_path();
    let _exclusive = std::fs::File::open(&path)
        .and_then(|file| file.lock().map(|()| file))
        .map_err(|error| CliError::failed(format!("can't lock {}: {error}", path.display())))?;
    let timeout = network.genesis()?.parameters.scale(DEFAULT_TIMEOUT);
    upgrade(&Nodes::of_local(network, context)?, needed, timeout, context).await
}

/// Submits this command's approvals of a plan. The goal is present if the change then has enough.
///
/// # Errors
/// If an approval fails.
pub(crate) async fn approve(
    nodes: &Nodes,
    node: &Node,
    plan: Plan,
    options: &Options,
    context: &Context,
) -> Result<(Report, Option<Goal>), CliError> {
    let keys = signers(nodes, &node.view, options, context)?;
    let stalled = nodes.stalled_groups().await;
    let (status, approvals, goal) = match approvals::submit(node, &plan, &keys, context).await? {
        Approval::Pending(approvals) => (Status::Pending, approvals, None),
        Approval::Enacted(height) => {
            (Status::Approved, plan.required_approvals, Some(Goal::of(&plan, height, &node.view, &stalled)))
        }
    };
    Ok((Report { approvals, ..Report::new(status, plan) }, goal))
}

/// The second half of [`enact`]: waits for a local network to apply an approved change.
///
/// # Errors
/// If that takes too long.
pub(crate) async fn complete(
    nodes: &Nodes,
    (mut report, goal): (Report, Option<Goal>),
    options: &Options,
    context: &Context,
) -> Result<Report, CliError> {
    if let Some(mut goal) = goal.filter(|_| nodes.is_local()) {
        (report.awaited, report.abandoned) = progress::wait(nodes, &goal, options.timeout, context).await?;
        // A group may have lacked its quorum only because a member was starting.
        while !goal.skipped.is_empty() && goal.resume(&nodes.stalled_groups().await) {
            (report.awaited, report.abandoned) =
                progress::wait(nodes, &goal, options.timeout, context).await?;
        }
        if report.awaited.is_empty() && goal.skipped.is_empty() {
            report.status = Status::InForce;
        }
    }
    Ok(report)
}
