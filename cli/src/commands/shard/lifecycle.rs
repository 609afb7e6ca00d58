//! `witan shard add` and `drain`.

use super::moves::{self, Layout};
use crate::context::Context;
use crate::error::CliError;
use crate::support::governance::{Options, Report, Status};
use crate::support::nodes::{Node, Nodes};
use crate::support::validators;
use std::collections::BTreeSet;
use witan_ledger::SLOTS;
use witan_ledger::moves::planner::rebalance;
use witan_rpc::ValidatorState;
use witan_types::{Action, EngineKind, GroupId};

pub(super) async fn add(
    engine: Option<EngineKind>,
    members: &[String],
    options: &Options,
    context: &Context,
) -> Result<(), CliError> {
    let nodes = Nodes::find(context)?;
    let node = nodes.best(context).await?;
    let (layout, view) = (Layout::of(&node).await?, &node.view);
    let engine = engine.or(view.groups.last().map(|newest| newest.engine)).unwrap_or(EngineKind::HotStuff);
    let places: BTreeSet<_> = match members {
        [] => {
            let mut all: Vec<_> =
                view.validators.iter().filter(|it| it.state != ValidatorState::Leaving).collect();
            // Stable, so that all operators arrive at the same pair.
            all.sort_by_key(|it| it.groups.len());
            all.iter().take(if engine.has_views() { 2 } else { all.len() }).map(|it| it.place).collect()
        }
        names => names
            .iter()
            .map(|name| Ok(validators::find(view, name)?.place))
            .collect::<Result<_, CliError>>()?,
    };
    let group = layout.moves.next_group;
    let action = Action::AddShard { group, engine, places: places.into_iter().collect() };
    let report = enact(&nodes, (&node, &layout), action, options, context).await?;
    context.output.result(&report, || match report.status {
        Status::InForce => {
            format!("Shard {group} runs. `{}` gives it slots.", context.command("shard rebalance --apply"))
        }
        _ => report.describe(context),
    });
    Ok(())
}

/// Spreads a shard's slots over the active ones. It counts slots, so that every operator gets the same plan.
pub(super) async fn drain(group: GroupId, options: &Options, context: &Context) -> Result<(), CliError> {
    let nodes = Nodes::find(context)?;
    let node = nodes.best(context).await?;
    let layout = Layout::of(&node).await?;
    layout.require_serving(group)?;
    let targets: Vec<GroupId> = layout.active().into_iter().filter(|other| *other != group).collect();
    if targets.is_empty() {
        return Err(CliError::failed(format!(
            "no other shard can take its slots: run `{}` first",
            context.command("shard add")
        )));
    }
    if let Some(busy) = layout.moves.items.iter().find(|it| it.target == group && !it.stage.is_final()) {
        return Err(CliError::failed(format!(
            "move {} brings slots to shard {group}, and has not finished",
            busy.id
        )));
    }
    let ranges = layout.check(&rebalance(&layout.map, &[1; SLOTS as usize], &targets, u32::MAX).ranges)?;
    let report =
        enact(&nodes, (&node, &layout), Action::DrainShard { group, ranges }, options, context).await?;
    context.output.result(&report, || match report.status {
        Status::InForce => format!("Shard {group} is retired. Its former hosts still serve its history."),
        _ => report.describe(context),
    });
    Ok(())
}

/// Enacts the action, and records a local network's new groups in `testnet.json`.
async fn enact(
    nodes: &Nodes,
    before: (&Node, &Layout),
    action: Action,
    options: &Options,
    context: &Context,
) -> Result<Report, CliError> {
    let report = moves::enact(nodes, before, action, options, context).await;
    if let Some(mut network) = nodes.local.clone().filter(|_| !options.dry_run) {
        network.record_members(&nodes.best(context).await?.view)?;
    }
    report
}
