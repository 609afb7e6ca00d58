//! `witan chain recover`: restarts a group that has lost its quorum for good, from its highest sealed block.

use crate::commands::governance::{self, Goal, Node, Nodes, Options, Plan, Report, Status};
use crate::commands::remote::failed;
use crate::commands::state::write_document;
use crate::context::Context;
use crate::error::CliError;
use serde::Deserialize;
use serde_json::json;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use witan_input::Document;
use witan_ledger::configuration::Certificate;
use witan_rpc::{HexBytes, HostedGroup, MembershipView, ValidatorState};
use witan_types::{Account, Action, EngineKind, Epoch, GroupId, Recovery, Survivor, Wire as _};

const MAX_CERTIFICATE_FILE_BYTES: u64 = 1 << 20;

pub(super) const EXAMPLE: &str = "\
Example:
  witan chain recover --group 2 --dry-run
  witan chain recover --group 2 --rpc http://v0:27001,http://v1:27001 --from operator.key
  witan chain recover --group 0 --rpc http://v0:27001,http://v1:27001 --from operator.key --certificate recovery.json

Name every surviving node with --rpc. Use this only if the other members will never run again: blocks that no named
node has sealed are lost.";

#[derive(clap::Args, Debug)]
pub(super) struct Args {
    /// New members [default: the validators that respond and host the group]
    #[arg(long, value_name = "NAME,...", value_delimiter = ',')]
    members: Vec<String>,
    /// New engine [default: the current one]
    #[arg(long)]
    engine: Option<EngineKind>,
    /// For the root group: the file in which operators collect their approvals
    #[arg(long, value_name = "FILE")]
    certificate: Option<PathBuf>,
    #[command(flatten)]
    options: Options,
}

/// The file that operators pass from one to the next.
#[derive(Deserialize)]
struct CertificateFile {
    certificate: HexBytes,
}

pub(super) async fn run(args: Args, group: GroupId, context: &Context) -> Result<(), CliError> {
    let nodes = Nodes::find(context)?;
    let survey = async || {
        let (all, best) = (nodes.all_agreeing().await, nodes.best(context).await?);
        if !args.options.force {
            require_coverage(&nodes.silent(&all), &best.view, &all)?;
        }
        let can_approve =
            all.iter().filter_map(|node| node.hosted(GroupId::ROOT)).any(|root| root.has_quorum);
        prepare(&args, group, &best.view, &all).map(|prepared| (best, can_approve, prepared))
    };
    let (mut best, can_approve, (mut recovery, mut notes)) = survey().await?;
    // An upgrade takes an epoch number, so it has to precede the plan.
    if can_approve && nodes.is_local() && args.options.from.is_none() && !args.options.dry_run {
        governance::upgrade(&nodes, args.options.timeout, context).await?;
        (best, _, (recovery, notes)) = survey().await?;
    }
    let report = if group == GroupId::ROOT {
        let mut plan = Plan::new(&best.view, Action::Recover { recovery: recovery.clone() }, true)?;
        plan.notes = notes;
        recover_root(&args, (plan, recovery), (&nodes, &best), context).await?
    } else if can_approve {
        let proposed =
            governance::propose(&nodes, (Action::Recover { recovery }, notes), &args.options, context)
                .await?;
        governance::complete(&nodes, proposed, &args.options, context).await?
    } else {
        let first = context.command("chain recover --group 0");
        return Err(CliError::failed(format!("the root group has no quorum either: run `{first}` first")));
    };
    report.print(context);
    Ok(())
}

/// Refuses to plan without a node that may hold a higher seal, or without a view of every group.
fn require_coverage(silent: &[&str], view: &MembershipView, all: &[Node]) -> Result<(), CliError> {
    let unseen = view.groups.iter().find(|entry| all.iter().all(|node| node.hosted(entry.group).is_none()));
    let gap = match (silent, unseen) {
        ([], None) => return Ok(()),
        ([], Some(entry)) => format!("no responding node hosts group {}", entry.group),
        (names, _) => format!("no response from {}", names.join(", ")),
    };
    Err(CliError::failed(format!(
        "refused: {gap}, so the recovery could drop blocks that are still needed. Name every surviving node with --rpc, \
         or pass --force"
    )))
}

/// Builds the recovery from what the nodes hold, with a statement of what it loses.
fn prepare(
    args: &Args,
    group: GroupId,
    view: &MembershipView,
    all: &[Node],
) -> Result<(Recovery, Vec<String>), CliError> {
    let latest = view.groups.iter().find(|entry| entry.group == group);
    let latest = latest.ok_or_else(|| CliError::failed(format!("there is no group {group}")))?;
    let hosts: Vec<(&Node, &HostedGroup)> =
        all.iter().filter_map(|node| Some((node, node.hosted(group)?))).collect();
    if let Some((node, _)) = hosts.iter().find(|(_, hosted)| hosted.has_quorum) {
        return Err(CliError::failed(format!(
            "refused: {} reaches a quorum of group {group}. Use `witan validator remove` or `witan validator replace`",
            node.name
        )));
    }
    // Its failover could seal further blocks before the recovery takes effect.
    let survivor = hosts.iter().find(|(node, hosted)| {
        hosted.height > 0 && hosted.voters.iter().any(|it| it == node.validator_name())
    });
    if let Some((node, _)) = survivor.filter(|_| latest.engine.has_views()) {
        return Err(CliError::failed(format!(
            "refused: {} is a current replica of group {group}, and takes over once the root group has a quorum. To recover \
             without it, stop it first",
            node.name
        )));
    }
    let (holder, base) = hosts.iter().max_by_key(|(_, hosted)| hosted.sealed_height).ok_or_else(|| {
        CliError::failed(format!(
            "no responding node hosts group {group}: start one that has its ledger or a snapshot"
        ))
    })?;
    check_channels(group, base, all)?;
    let epoch = hosts.iter().map(|(_, hosted)| hosted.epoch).fold(latest.epoch, Epoch::max);
    let recovery = Recovery {
        group,
        epoch: Epoch(epoch.0.saturating_add(1)),
        engine: args.engine.unwrap_or(latest.engine),
        height: base.sealed_height,
        block_id: base.sealed_block_id,
        members: survivors(&args.members, group, view, &hosts)?,
    };
    let unsealed = hosts.iter().filter(|(_, hosted)| hosted.height > base.sealed_height);
    let lost = unsealed.map(|(_, hosted)| hosted.unsealed_transactions).max().unwrap_or(0);
    let mut notes = vec![
        format!("Kept: every block up to {}, which {} has sealed.", base.sealed_height, holder.name),
        format!(
            "Lost: all later blocks. The responding nodes know of {lost} committed transactions in them."
        ),
        "Lost: any block that only the missing members hold, even a sealed one.".into(),
        "Cross-shard transactions resume, and release their locks.".into(),
    ];
    if group == GroupId::ROOT {
        notes.push(
            "All other validators are removed. Verifiers need a new checkpoint for later epochs.".into(),
        );
    }
    Ok((recovery, notes))
}

/// Refuses a base block that lacks a message or an acknowledgement on which another group has acted.
fn check_channels(group: GroupId, base: &HostedGroup, all: &[Node]) -> Result<(), CliError> {
    for other in all.iter().flat_map(|node| &node.view.groups) {
        let Some(theirs) =
            other.hosted.iter().flat_map(|hosted| &hosted.channels).find(|it| it.group == group)
        else {
            continue;
        };
        let own = base.channels.iter().find(|it| it.group == other.group);
        let (sent, consumed) = own.map_or((0, 0), |own| (own.sent, own.sealed_consumed));
        // The other group has deleted what was acknowledged, so it could never send that again.
        if theirs.consumed > sent || theirs.acknowledged > consumed {
            return Err(CliError::failed(format!(
                "refused: group {} has acted on a block of group {group} above {}, which no responding node holds. \
                 Dropping it could apply half a transaction. Start a node that has more of group {group}",
                other.group, base.sealed_height
            )));
        }
    }
    Ok(())
}

fn survivors(
    wanted: &[String],
    group: GroupId,
    view: &MembershipView,
    hosts: &[(&Node, &HostedGroup)],
) -> Result<Vec<Survivor>, CliError> {
    let mut found: Vec<Survivor> = Vec::new();
    for entry in view.validators.iter().filter(|entry| entry.state != ValidatorState::Leaving) {
        let host = hosts.iter().find(|(node, _)| node.view.node_id == entry.validator.node);
        let is_wanted = wanted.is_empty() || wanted.contains(&entry.validator.name);
        if let Some(log) = host.and_then(|(_, hosted)| hosted.log).filter(|_| is_wanted) {
            found.push(Survivor { place: entry.place, validator: entry.validator.clone(), log });
        }
    }
    found.sort_by_key(|survivor| survivor.place);
    let missing = wanted.iter().find(|name| found.iter().all(|it| it.validator.name != **name));
    if missing.is_none() && !found.is_empty() {
        return Ok(found);
    }
    let who = missing.map_or("no validator responds and hosts".into(), |name| {
        format!("{name:?} is not a responding validator that hosts")
    });
    Err(CliError::failed(format!(
        "{who} group {group}: name the members with --rpc. `witan chain set-members` makes validators host a shard"
    )))
}

/// The root group cannot execute approvals without a quorum, so operators sign a certificate that each node verifies.
async fn recover_root(
    args: &Args,
    (plan, recovery): (Plan, Recovery),
    (nodes, best): (&Nodes, &Node),
    context: &Context,
) -> Result<Report, CliError> {
    plan.print(context);
    if args.options.dry_run {
        return Ok(Report::new(Status::Planned, plan));
    }
    let chain = best.client.genesis().await.map_err(failed)?.chain;
    let mut certificate = Certificate { recovery, approvals: Vec::new() };
    if let Some(path) = args.certificate.as_deref().filter(|path| path.exists()) {
        certificate.approvals = earlier_approvals(path, &certificate)?;
    }
    for key in governance::signers(nodes, &best.view, args.options.from.as_deref(), context)? {
        let signer = Account(key.public());
        let signature = certificate.approval(chain, signer).sign(&key).signature;
        if certificate.approvals.iter().all(|(account, _)| *account != signer) {
            certificate.approvals.push((signer, signature));
        }
    }
    certificate.approvals.truncate(plan.required_approvals);
    certificate.approvals.sort_by_key(|(account, _)| *account);
    let (approvals, encoded) = (certificate.approvals.len(), certificate.encode());
    match &args.certificate {
        Some(path) => write_document(path, &json!({ "certificate": HexBytes(encoded.clone()) }))?,
        None if approvals < plan.required_approvals => {
            return Err(CliError::Usage(
                "pass --certificate FILE to collect the operators' approvals".into(),
            ));
        }
        None => {}
    }
    if approvals < plan.required_approvals {
        return Ok(Report { approvals, ..Report::new(Status::Pending, plan) });
    }
    // The node with the base block can verify the certificate, and passes it on.
    let height = certificate.recovery.height;
    let all = nodes.all().await;
    let holder =
        all.iter().find(|node| node.hosted(GroupId::ROOT).is_some_and(|root| root.sealed_height == height));
    holder.unwrap_or(best).client.recover(&encoded).await.map_err(failed)?;
    let goal = Goal::of(&plan, height, &best.view, &BTreeSet::new());
    let report = Report { approvals, ..Report::new(Status::Approved, plan) };
    governance::complete(nodes, (report, Some(goal)), &args.options, context).await
}

fn earlier_approvals(
    path: &Path,
    own: &Certificate,
) -> Result<Vec<(Account, witan_types::Signature)>, CliError> {
    let file: CertificateFile = (Document::read_or_stdin(path, MAX_CERTIFICATE_FILE_BYTES))
        .and_then(|document| document.json())
        .map_err(CliError::failed)?;
    let earlier = Certificate::decode(&file.certificate.0)
        .map_err(|error| CliError::failed(format!("{}: {error}", path.display())))?;
    if earlier.change() != own.change() {
        return Err(CliError::failed(format!(
            "{} approves another plan: name the same nodes and options as the first operator, or start a new file",
            path.display()
        )));
    }
    Ok(earlier.approvals)
}
