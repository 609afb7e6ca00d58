//! `witan db`: maintenance of a node's database.

use crate::context::Context;
use crate::error::CliError;
use crate::output::{Output, Table, lines};
use crate::support::maintenance::{HomeArg, on_node, size};
use serde_json::json;
use std::fmt::Write as _;
use witan_node::home::Home;
use witan_node::maintenance::{self, Report, Stats, VerifyReport};
use witan_node::prune::prune_home;

/// The kinds of data in the order of the table's columns.
const KINDS: [&str; 7] = ["state", "tree", "history", "blocks", "receipts", "seals", "indexes"];

/// Measure, verify and prune a node's database.
#[derive(clap::Args, Debug)]
#[command(after_help = "Example:\n  witan db stats --home /var/lib/witan")]
pub(crate) struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(clap::Subcommand, Debug)]
enum Command {
    /// Show the disk usage of a running or stopped node, by kind of data and group
    #[command(after_help = "Example:\n  witan db stats --home /var/lib/witan")]
    Stats(HomeArg),
    /// Check the ledger of a running or stopped node against the validators' seals
    ///
    /// Verifies every kept block, seal and receipt, and recomputes the state roots. Exits with 1 if anything is damaged,
    /// and says how to repair it. Needs temporary space for a copy of the largest group's state.
    #[command(after_help = "Example:\n  witan db verify --home /var/lib/witan")]
    Verify(HomeArg),
    /// Delete old blocks of a running or stopped node, and free their disk space
    ///
    /// Current values stay, however old they are. To prune continuously, set storage.keep_blocks or storage.keep_for.
    /// Needs about 128 MiB plus 5% of the ledger's size free; on a running node, beyond storage.min_free_bytes.
    #[command(after_help = "Example:\n  witan db prune --keep-blocks 100000 --home /var/lib/witan")]
    Prune {
        /// Number of sealed blocks to keep in each group; more are kept if the node needs them
        #[arg(long, value_name = "N")]
        keep_blocks: u64,
        #[command(flatten)]
        home: HomeArg,
    },
}

pub(crate) async fn run(args: Args, context: &Context) -> Result<(), CliError> {
    let output = context.output;
    match args.command {
        Command::Stats(home) => {
            let home = home.home();
            let stats =
                on_node(&home, output, |_| maintenance::stats(&home), ("admin_dbStats", json!({}))).await?;
            output.result(&stats, || show_stats(&stats));
            Ok(())
        }
        Command::Verify(home) => {
            let home = home.home();
            let work = |report: Report<'_>| maintenance::verify(&home, report);
            let report = on_node(&home, output, work, ("admin_dbVerify", json!({}))).await?;
            output.result(&report, || show_verification(&report));
            if report.ok { Ok(()) } else { Err(CliError::Exit(1)) }
        }
        Command::Prune { keep_blocks, home } => prune(&home.home(), keep_blocks, output).await,
    }
}

fn show_stats(stats: &Stats) -> String {
    let headings = ["group", "heights"].into_iter().chain(KINDS).chain(["total"]);
    let mut table = Table::new(headings.map(str::to_uppercase));
    for group in &stats.groups {
        let bytes = KINDS.map(|kind| group.bytes.get(kind).copied().unwrap_or(0));
        let sizes = bytes.into_iter().chain([group.bytes.values().sum()]).map(size);
        table.row(
            [group.group.to_string(), format!("{}..{}", group.oldest_height, group.height)]
                .into_iter()
                .chain(sizes),
        );
    }
    let mut text = format!("{table}\n");
    for (name, bytes) in [
        ("Write-ahead log and metadata", stats.ledger_overhead_bytes),
        ("Consensus log", stats.consensus_log_bytes),
        ("Replaced ledgers in data/ledger/replaced", stats.replaced_bytes),
        ("Other files", stats.other_bytes),
    ] {
        if bytes >= 1_000 {
            writeln!(text, "{name}: {}", size(bytes)).ok();
        }
    }
    text + &format!("Total: {}", size(stats.total_bytes))
}

fn show_verification(report: &VerifyReport) -> String {
    let mut table = Table::new(["GROUP", "HEIGHTS", "SEALED", "KEYS", "STATE ROOT"]);
    for group in &report.groups {
        let heights = format!("{}..{}", group.oldest_height, group.height);
        let [sealed, keys] = [group.sealed_height, group.keys].map(|number| number.to_string());
        table.row([group.group.to_string(), heights, sealed, keys, group.state_root.clone()]);
    }
    let mut text = if report.groups.is_empty() { String::new() } else { format!("{table}\n") };
    for same_repair in report.damage.chunk_by(|one, other| one.repair == other.repair) {
        for damage in same_repair {
            let place = damage.group.map(|group| format!(" in group {group}")).unwrap_or_default();
            writeln!(text, "Damage{place}: {}", lines([&damage.what])).ok();
        }
        same_repair.first().map(|damage| writeln!(text, "Repair: {}", damage.repair));
    }
    if report.ok { text + "No damage found." } else { text.trim_end().to_owned() }
}

async fn prune(home: &Home, keep_blocks: u64, output: Output) -> Result<(), CliError> {
    let work = |report: Report<'_>| {
        prune_home(home, keep_blocks, &|group, floor, target| {
            report(&format!("group {group}: pruned to {floor} of {target}"))
        })
    };
    let report =
        on_node(home, output, work, ("admin_pruneBlocks", json!({ "keepBlocks": keep_blocks }))).await?;
    output.result(&report, || {
        let mut table = Table::new(["GROUP", "OLDEST HEIGHT", "BLOCKS DELETED"]);
        for group in &report.groups {
            table.row(
                [u64::from(group.group.0), group.oldest_height, group.pruned_blocks]
                    .map(|cell| cell.to_string()),
            );
        }
        let rest = if report.needs_space {
            "\nA part was not compacted for lack of room. Keep fewer blocks or free some space, \
             and prune again."
        } else {
            ""
        };
        format!(
            "{table}Ledger size: {} before, {} after.{rest}",
            size(report.bytes_before),
            size(report.bytes_after)
        )
    });
    Ok(())
}
