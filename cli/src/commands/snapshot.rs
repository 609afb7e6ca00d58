//! `witan snapshot`: creation, verification and restoration of snapshot files.

mod network;

use super::genesis;
use super::maintenance::{HomeArg, on_node, size, with_progress};
use crate::context::Context;
use crate::error::CliError;
use crate::output::Table;
use serde_json::json;
use std::path::{Path, PathBuf};
use witan_node::maintenance::{Report, SnapshotReport, create_snapshot, restore_snapshot, verify_snapshot};

/// Back up a node's state, verify a backup, and restore it.
#[derive(clap::Args, Debug)]
#[command(after_help = "Example:\n  witan snapshot create --home /var/lib/witan --out backup.snapshot")]
pub(crate) struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(clap::Subcommand, Debug)]
enum Command {
    /// Write the sealed state of all groups of a running or stopped node to a file
    ///
    /// The file holds no keys, signing records or old blocks. Its folder needs room for about twice its final size. A
    /// running node writes the file itself, so it needs access to that folder.
    #[command(after_help = "Example:\n  witan snapshot create --home /var/lib/witan --out backup.snapshot")]
    Create {
        #[command(flatten)]
        home: HomeArg,
        /// File to write; an existing snapshot is replaced once the new one is complete
        #[arg(long, value_name = "FILE")]
        out: PathBuf,
    },
    /// Check a snapshot against the seals of a network's validators, without a node
    #[command(
        after_help = "Example:\n  witan snapshot verify backup.snapshot --genesis genesis.json --network"
    )]
    Verify {
        /// Snapshot file
        file: PathBuf,
        /// Genesis file of the network, from a source that you trust
        #[arg(long, value_name = "FILE")]
        genesis: PathBuf,
        /// Fail unless the whole network can be recovered from this file, and list the keys that it takes
        #[arg(long)]
        network: bool,
    },
    /// Verify a snapshot, and make it the ledger of a stopped node
    ///
    /// The switch is atomic, and the previous ledger is kept in data/ledger/replaced. Signing records are kept. A
    /// validator without them gives up its vote in the shards that the file lacks, until it rejoins or they are recovered.
    /// When the node starts, it fetches the later blocks from its peers.
    #[command(after_help = "Example:\n  witan snapshot restore backup.snapshot --home /var/lib/witan")]
    Restore {
        /// Snapshot file
        file: PathBuf,
        #[command(flatten)]
        home: HomeArg,
    },
}

pub(crate) async fn run(args: Args, context: &Context) -> Result<(), CliError> {
    let output = context.output;
    let (report, summary) = match args.command {
        Command::Create { home, out } => {
            let (home, path) = (home.home(), absolute(&out)?);
            let work = |report: Report<'_>| create_snapshot(&home, Path::new(&path), report);
            let report = on_node(&home, output, work, ("admin_snapshotTo", json!({ "path": path }))).await?;
            if report.consistent == Some(false) {
                output.note(
                    "warning: one group depends on blocks of another that this node does not have yet. The snapshot \
                     can restore a node, but not the whole network, and sums across groups may be off.",
                );
            }
            let summary = format!("Wrote {} ({}).", out.display(), size(report.bytes));
            (report, summary)
        }
        Command::Verify { file, genesis, network } => {
            let genesis = genesis::read(&genesis, output)?.genesis;
            if network {
                return network::verify(&file, &genesis, output);
            }
            let report = with_progress(output, |report| verify_snapshot(&file, &genesis, report))?;
            (
                report,
                format!("{} is complete, and every part matches a seal of this network.", file.display()),
            )
        }
        Command::Restore { file, home } => {
            let home = home.home();
            let report = with_progress(output, |report| restore_snapshot(&file, &home, report))?;
            let kept = report.previous_ledger.as_ref().map(|folder| {
                format!(
                    "\nThe previous ledger is in {}. Delete it once the node has caught up.",
                    folder.display()
                )
            });
            (report, format!("Restored the ledger of {}.{}", home.root().display(), kept.unwrap_or_default()))
        }
    };
    output.result(&report, || format!("{}\n{summary}", table(&report)));
    Ok(())
}

/// The path as a running node needs it, whose working directory differs.
fn absolute(path: &Path) -> Result<String, CliError> {
    let absolute = std::path::absolute(path).ok().and_then(|path| path.into_os_string().into_string().ok());
    absolute.ok_or_else(|| CliError::Usage(format!("--out {} is not a valid UTF-8 path", path.display())))
}

fn table(report: &SnapshotReport) -> Table {
    let mut table = Table::new(["GROUP", "HEIGHT", "KEYS", "STATE ROOT"]);
    for group in &report.groups {
        table.row([
            group.group.to_string(),
            group.height.to_string(),
            group.keys.to_string(),
            group.state_root.clone(),
        ]);
    }
    table
}
