//! The steps on a validator's own machine, which commands perform themselves for the nodes of a local network.

use crate::context::Context;
use crate::error::CliError;
use crate::support::governance::{self, Options, Plan, Report, Status, Waiting};
use crate::support::nodes::{Node, Nodes};
use crate::support::validators::{ensure_key, find, public_key, restart_if_running};
use std::time::Duration;
use witan_node::home::Home;
use witan_node::keys;
use witan_rpc::{Standing, ValidatorEntry};
use witan_testnet::local::Network;
use witan_types::genesis::GenesisValidator;
use witan_types::{Action, Hash, NodeId};

/// Lists a leaver of a permissioned local network as a follower, so that its process goes on serving clients.
pub(super) async fn keep_as_follower(
    nodes: &Nodes,
    leaver: &ValidatorEntry,
    action: &Action,
    options: &Options,
    context: &Context,
) -> Result<(), CliError> {
    let is_convicted =
        matches!(action, Action::RemoveValidator { evidence, .. } if *evidence != Hash::default());
    if !nodes.is_local() || options.from.is_some() || options.dry_run || is_convicted {
        return Ok(());
    }
    let (node, others) = nodes.best_and_others(context).await?;
    // A refused plan must change nothing.
    Plan::new(&node, &others, action.clone(), options.force)?;
    let has_process =
        nodes.local.as_ref().is_some_and(|network| network.node(&leaver.validator.name).is_ok());
    if has_process && node.report()?.roster.permissioned {
        let allow = Action::AllowFollower { node: leaver.validator.node, allowed: true };
        governance::enact(nodes, allow, options, context).await?;
    }
    Ok(())
}

/// Generates a new key for a validator, has it approved, and installs it.
pub(super) async fn rotate(
    name: &str,
    node_key: bool,
    options: &Options,
    context: &Context,
) -> Result<(), CliError> {
    let network =
        context.whole_network().filter(|network| network.node(name).is_ok() && options.from.is_none());
    let mut network = network.ok_or_else(|| {
        CliError::Usage("pass the new public key with --key or --node: `witan keys new` prints it".into())
    })?;
    let view = Nodes::find(context)?.best(context).await?.view;
    let entry = find(&view, name)?;
    if !options.dry_run {
        network.mark_newcomer(name)?;
    }
    let report = if node_key {
        rotate_node_key(&mut network, entry, options, context).await?
    } else {
        rotate_validator_key(&mut network, entry, options, context).await?
    };
    report.print(context);
    Ok(())
}

async fn rotate_validator_key(
    network: &mut Network,
    entry: &ValidatorEntry,
    options: &Options,
    context: &Context,
) -> Result<Report, CliError> {
    let ValidatorEntry { place, validator: old, .. } = entry;
    let home = Home::new(network.node(&old.name)?.key_home());
    let next = home.next_validator_key_path();
    let promote = || {
        std::fs::rename(&next, home.validator_key_path())
            .map_err(|error| CliError::failed(format!("cannot rename {}: {error}", next.display())))
    };
    // An earlier rotation may have been interrupted after its approval.
    if next.exists() && public_key(&next)? == old.key && entry.votes && !options.dry_run {
        promote()?;
    }
    let key = ensure_key(network, &old.name, &next, options.dry_run).await?;
    let action =
        Action::ReplaceValidator { place: *place, validator: GenesisValidator { key, ..old.clone() } };
    let report = governance::enact(&Nodes::find(context)?, action, options, context).await?;
    if report.status == Status::InForce {
        promote()?;
    }
    Ok(report)
}

/// A node has one network identity at a time, so it restarts with the new one as soon as that is approved.
async fn rotate_node_key(
    network: &mut Network,
    entry: &ValidatorEntry,
    options: &Options,
    context: &Context,
) -> Result<Report, CliError> {
    let ValidatorEntry { place, validator: old, .. } = entry;
    let secret = keys::generate();
    let validator = GenesisValidator { node: NodeId(Hash(secret.public().0)), ..old.clone() };
    let (nodes, action) = (Nodes::find(context)?, Action::ReplaceValidator { place: *place, validator });
    // This command ends the pause of a small group itself.
    let options = &Options { force: true, ..options.clone() };
    let (report, goal) = governance::propose(&nodes, (action, Vec::new()), options, context).await?;
    if goal.is_some() {
        network.replace_node_key(&old.name, &secret)?;
        await_handover(&nodes, &report.plan, options.timeout, context).await;
        restart_if_running(network, &old.name).await?;
    }
    governance::complete(&nodes, (report, goal), options, context).await
}

/// Waits until the groups that need the old node key have ended their epochs.
async fn await_handover(nodes: &Nodes, plan: &Plan, timeout: Duration, context: &Context) {
    let has_entered = |node: &Node| {
        let paused = plan.pauses.iter().filter_map(|group| node.group(*group));
        let mut hosted = paused.filter_map(|latest| Some((latest, latest.hosted.as_ref()?)));
        hosted.all(|(latest, own)| {
            own.standing != Standing::Voting
                || (node.view.version >= plan.version && own.epoch == latest.epoch)
        })
    };
    let mut waiting = Waiting::start();
    while !plan.pauses.is_empty()
        && !waiting.exceeds(timeout)
        && !nodes.admitted().await.iter().all(has_entered)
    {
        waiting.pause("a group still needs the old node key", context).await;
    }
}
