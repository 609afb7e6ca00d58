//! `witan snapshot`: creation, verification and restoration of snapshot files.

mod create;
mod network;

use crate::context::Context;
use crate::error::CliError;
use crate::output::Table;
use crate::owner;
use crate::support::genesis;
use crate::support::maintenance::{HomeArg, with_progress};
use std::path::PathBuf;
use witan_node::maintenance::{SnapshotReport, open_snapshot, restore_snapshot_from, verify_snapshot};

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
    /// The file holds no keys, signing records or old blocks. It is built in temporary files of about twice its size: on the
    /// node's disk, or in the file's folder (for a pipe, TMPDIR) if the node can write there and finds more room.
    #[command(
        after_help = "Example:\n  witan snapshot create --home /var/lib/witan --out backup.snapshot\n  \
        witan snapshot create --home /var/lib/witan --stdout | gzip > backup.snapshot.gz"
    )]
    Create {
        #[command(flatten)]
        home: HomeArg,
        /// File or named pipe to write; an existing snapshot is replaced once the new one is complete
        #[arg(long, value_name = "FILE", required = true)]
        out: Option<PathBuf>,
        /// Write the snapshot to stdout instead of --out, and the report to stderr
        #[arg(long, conflicts_with = "out")]
        stdout: bool,
    },
    /// Check a snapshot against the seals of a network's validators, without a node
    #[command(
        after_help = "Example:\n  witan snapshot verify backup.snapshot --genesis genesis.json --network"
    )]
    Verify {
        /// Snapshot file or pipe; - for stdin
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
        /// Snapshot file or pipe; - for stdin
        file: PathBuf,
        #[command(flatten)]
        home: HomeArg,
    },
}

pub(crate) fn run(args: Args, context: &Context) -> Result<(), CliError> {
    let output = context.output;
    let (report, summary) = match args.command {
        Command::Create { home, out, stdout } => {
            return create::run(&home.home(), out.as_deref().filter(|_| !stdout), output);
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
            home.require().and_then(|()| home.require_stopped())?;
            let input = open_snapshot(&file)?;
            let restore =
                || Ok(with_progress(output, |report| restore_snapshot_from(input, &file, &home, report))?);
            let report = owner::within(&home, output, restore)?;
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
