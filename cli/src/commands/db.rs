//! `witan db`: maintenance of a node's database.

use crate::context::Context;
use crate::error::CliError;
use crate::output::{Output, Table};
use serde_json::json;
use std::path::PathBuf;
use witan_node::NodeError;
use witan_node::home::Home;
use witan_node::prune::{PruneReport, prune_home};

const EXAMPLE: &str = "Example:\n  witan db prune --keep-blocks 100000 --home /var/lib/witan";

/// Maintain a node's database.
#[derive(clap::Args, Debug)]
#[command(after_help = EXAMPLE)]
pub(crate) struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(clap::Subcommand, Debug)]
enum Command {
    /// Delete old blocks of a running or stopped node, and free their disk space
    ///
    /// Current values stay, however old they are. A node that falls behind needs a peer that still has its blocks, so
    /// leave one validator of each group unpruned. To prune continuously, set storage.keep_blocks or storage.keep_for.
    #[command(after_help = EXAMPLE)]
    Prune {
        /// Number of sealed blocks to keep in each group; more are kept if the node needs them
        #[arg(long, value_name = "N")]
        keep_blocks: u64,
        /// Home directory of the node
        #[arg(long, default_value = "witan-home", env = "WITAN_HOME", hide_env_values = true)]
        home: PathBuf,
    },
}

pub(crate) async fn run(args: Args, context: &Context) -> Result<(), CliError> {
    let Command::Prune { keep_blocks, home } = args.command;
    let report = prune(&Home::new(home), keep_blocks, context.output).await?;
    context.output.result(&report, || {
        let mut table = Table::new(["GROUP", "OLDEST HEIGHT", "BLOCKS DELETED"]);
        for group in &report.groups {
            table.row(
                [u64::from(group.group.0), group.oldest_height, group.pruned_blocks]
                    .map(|cell| cell.to_string()),
            );
        }
        let megabytes = |bytes: u64| format!("{}.{} MB", bytes / 1_000_000, bytes / 100_000 % 10);
        format!(
            "{table}Ledger size: {} before, {} after.",
            megabytes(report.bytes_before),
            megabytes(report.bytes_after)
        )
    });
    Ok(())
}

async fn prune(home: &Home, keep_blocks: u64, output: Output) -> Result<PruneReport, CliError> {
    let progress = |group, floor, target| {
        if output.stderr_is_terminal() {
            output.note_over(&format!("Pruning group {group}: height {floor} of {target}"));
        }
    };
    let result = prune_home(home, keep_blocks, &progress);
    if output.stderr_is_terminal() {
        output.note_over("");
    }
    if !matches!(result, Err(NodeError::Locked { .. })) {
        return Ok(result?);
    }
    output.note("The node is running and prunes its own ledger. This can take minutes.");
    let socket = home.admin_socket();
    let report =
        witan_rpc::call_admin(&socket, "admin_pruneBlocks", json!({ "keepBlocks": keep_blocks })).await;
    let report = report.and_then(|report| Ok(serde_json::from_value(report)?));
    report.map_err(|error| CliError::failed(format!("cannot prune through {}: {error}", socket.display())))
}
