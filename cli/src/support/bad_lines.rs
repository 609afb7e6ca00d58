//! Delay and loss between all nodes of a local network.

use crate::error::CliError;
use witan_testnet::faults::stage::Stage;
use witan_testnet::faults::{Fault, Line};
use witan_testnet::local::Network;

/// Stages a fault of the lines between all nodes, as `witan testnet fault link` does.
pub(crate) async fn with_bad_lines(network: Network, line: Line) -> Result<(), CliError> {
    let everyone = network.node_names().iter().filter_map(|name| name.parse().ok()).collect();
    let mut stage = Stage::open(network).map_err(CliError::failed)?;
    let fault = Fault::Link { from: everyone, to: Vec::new(), line };
    stage.begin(&fault, None).await.map(drop).map_err(CliError::failed)
}
