//! `witan status` and `witan peers`: one node's own view.

use crate::context::Context;
use crate::error::CliError;
use crate::output::{Table, lines};
use crate::support::remote::{connect, failed};
use witan_rpc::{Direction, GroupStatus, Health, NodeStatus, PeerView, Standing};

/// Show a node's readiness, and its progress in each group.
#[derive(clap::Args, Debug)]
#[command(after_help = "Example:\n  witan status --rpc http://127.0.0.1:27001")]
pub(crate) struct StatusArgs {}

/// List the peers to which a node is connected.
#[derive(clap::Args, Debug)]
#[command(after_help = "Example:\n  witan peers --rpc http://127.0.0.1:27001")]
pub(crate) struct PeersArgs {}

/// Prints a node's status.
///
/// # Errors
/// If the node does not respond.
pub(crate) async fn status(context: &Context) -> Result<(), CliError> {
    let client = connect(context)?;
    let (status, health) = tokio::try_join!(client.status(), client.health()).map_err(failed)?;
    context.output.result(&status, || describe(&status, &health));
    Ok(())
}

fn describe(status: &NodeStatus, health: &Health) -> String {
    let role = match health.voting {
        None => "follower",
        Some(true) => "validator, voting",
        Some(false) => "validator, NOT VOTING",
    };
    let state =
        if health.ready { "ready".into() } else { format!("NOT READY ({})", health.reasons.join(", ")) };
    let mut table = Table::new(["GROUP", "ENGINE", "EPOCH", "ROLE", "HEIGHT", "SEALED", "VOTERS", "MEMPOOL"]);
    for group in &status.groups {
        table.row([
            group.group.to_string(),
            group.engine.label().to_string(),
            group.epoch.map_or(1, |epoch| epoch.0).to_string(),
            standing(group).into(),
            group.height.to_string(),
            group.sealed_height.to_string(),
            format!("{} of {}", group.connected_validators, group.validators),
            group.mempool.to_string(),
        ]);
    }
    let problems = health.details.iter().chain(health.warnings.iter().map(|warning| &warning.text));
    let head = lines([
        format!("{}: {state}; {role}; peers: {}", status.name.as_deref().unwrap_or("node"), status.peers),
        format!("node     {}", status.node_id),
        format!("chain    {}", status.chain),
        format!("version  {}", status.version),
    ]);
    format!("{head}\n\n{table}{}", lines([""].into_iter().chain(problems.map(String::as_str))))
}

fn standing(group: &GroupStatus) -> &'static str {
    match group.standing {
        _ if group.syncing => "syncing",
        None => "-",
        Some(Standing::Follower) => "follower",
        Some(Standing::Joining) => "joining",
        Some(Standing::Starting) => "starting",
        Some(Standing::Voting) => "voting",
        Some(Standing::Lost) => "needs rejoin",
        Some(Standing::Rejoining) => "rejoining",
    }
}

/// Prints a node's peers.
///
/// # Errors
/// If the node does not respond.
pub(crate) async fn peers(context: &Context) -> Result<(), CliError> {
    let peers = connect(context)?.peers().await.map_err(failed)?;
    context.output.result(&serde_json::json!({ "items": peers }), || describe_peers(&peers));
    Ok(())
}

fn describe_peers(peers: &[PeerView]) -> String {
    if peers.is_empty() {
        return "The node has no peers. Check its p2p.peers, or run `witan doctor` on its machine.".into();
    }
    let mut sorted: Vec<&PeerView> = peers.iter().collect();
    sorted.sort_by_key(|peer| (peer.validator.is_none(), peer.validator));
    let mut table = Table::new(["VALIDATOR", "ADDRESS", "DIRECTION", "RTT", "SUSPICION", "VERSION", "NODE"]);
    for peer in sorted {
        let direction =
            peer.direction.map(|it| if it == Direction::Inbound { "inbound" } else { "outbound" });
        let cells = [
            peer.name.clone(),
            peer.address.clone(),
            direction.map(str::to_owned),
            peer.round_trip_us.map(|micros| format!("{}.{} ms", micros / 1000, micros / 100 % 10)),
            peer.suspicion.map(|level| level.to_string()),
            peer.version.clone(),
            Some(peer.node_id.to_string()),
        ];
        table.row(cells.map(|cell| cell.unwrap_or_else(|| "-".into())));
    }
    table.to_string()
}
