//! `witan testnet list`: the networks in a directory.

use crate::context::Context;
use crate::error::CliError;
use crate::output::Table;
use serde::Serialize;
use std::collections::BTreeSet;
use std::path::PathBuf;
use witan_testnet::local::{DEFAULT_NAME, Network, command};
use witan_types::EngineKind;

#[derive(Serialize)]
struct Listed {
    name: String,
    folder: PathBuf,
    #[serde(flatten)]
    summary: Option<Summary>,
    /// Why there is no summary.
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<String>,
}

#[derive(Serialize)]
struct Summary {
    chain: String,
    nodes: usize,
    running: usize,
    shards: usize,
    engines: BTreeSet<EngineKind>,
    /// The URL of a running node.
    rpc: Option<String>,
}

impl Summary {
    fn of(network: &Network) -> Summary {
        let description = network.description();
        let running: Vec<_> =
            description.nodes.iter().filter(|node| network.is_running(&node.name)).collect();
        Summary {
            chain: description.chain.clone(),
            nodes: description.nodes.len(),
            running: running.len(),
            shards: description.groups.len().saturating_sub(1),
            engines: description.groups.iter().map(|group| group.engine).collect(),
            rpc: running.iter().min_by_key(|node| !node.validator).map(|node| node.rpc.clone()),
        }
    }

    fn cells(&self) -> Vec<String> {
        let engines: Vec<String> = self.engines.iter().map(ToString::to_string).collect();
        let rpc = self.rpc.clone().unwrap_or_else(|| "-".into());
        vec![format!("{} of {}", self.running, self.nodes), self.shards.to_string(), engines.join(", "), rpc]
    }
}

/// Prints the networks. A damaged one does not hide the others.
///
/// # Errors
/// If the directory cannot be read.
pub(super) fn run(context: &Context) -> Result<(), CliError> {
    let dir = std::path::absolute(context.dir()).map_err(CliError::failed)?;
    let (mut all, mut table) = (Vec::new(), Table::new(["NAME", "RUNNING", "SHARDS", "ENGINES", "RPC"]));
    for name in Network::names(&dir)? {
        let opened = Network::open(&dir, &name);
        let (summary, error) = (opened.as_ref().ok().map(Summary::of), opened.err().map(|it| it.to_string()));
        let cells = summary.as_ref().map_or_else(|| vec!["unreadable".into()], Summary::cells);
        table.row(std::iter::once(name.clone()).chain(cells));
        context.output.warn_all(error.as_slice());
        all.push(Listed { folder: dir.join(&name), name, summary, error });
    }
    context.output.result(&all, || match all.is_empty() {
        true => format!(
            "No network is in {}. `{}` creates one.",
            dir.display(),
            command(&dir.join(DEFAULT_NAME), "dev")
        ),
        false => format!("Networks in {}\n{table}", dir.display()),
    });
    Ok(())
}
