//! Raises a benchmark's network, which starts at protocol version 1, to the newest version of its nodes.

use super::READY_WITHIN;
use crate::context::Context;
use crate::error::CliError;
use crate::support::governance;
use crate::support::nodes::Nodes;
use std::time::{Duration, Instant};
use witan_rpc::Client;
use witan_testnet::local::Network;
use witan_types::{FIRST_PROTOCOL, NEWEST_PROTOCOL};

const POLL: Duration = Duration::from_millis(50);

/// Upgrades a network whose running nodes all have the same binary, and waits until every group has followed.
pub(super) async fn upgrade(network: Network, context: &Context) -> Result<(), CliError> {
    let clients = Nodes::of_local(network.clone(), context)?.into_clients();
    let Some(first) = clients.first() else { return Ok(()) };
    let supported = first.version().await.map_err(CliError::failed)?.protocol.unwrap_or(FIRST_PROTOCOL);
    if supported == FIRST_PROTOCOL {
        return Ok(());
    }
    // The upgrade is refused while a connected validator has yet to announce its version.
    let deadline = Instant::now() + READY_WITHIN;
    for client in &clients {
        while announced(client).await? < clients.len() {
            if Instant::now() > deadline {
                return Err(CliError::failed(format!("{} has not heard from all validators", client.url())));
            }
            tokio::time::sleep(POLL).await;
        }
    }
    let nodes = Nodes::of_local(network, context)?;
    governance::upgrade(&nodes, supported.min(NEWEST_PROTOCOL), READY_WITHIN, context).await
}

/// The number of validators whose protocol version a node knows, including its own.
async fn announced(node: &Client) -> Result<usize, CliError> {
    let validators = node.membership().await.map_err(CliError::failed)?.validators;
    Ok(validators.iter().filter(|it| it.supported_protocol.is_some()).count())
}
