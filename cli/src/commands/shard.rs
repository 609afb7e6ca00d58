//! `witan shard`: which group holds what.

mod auto;
mod lifecycle;
mod moves;
mod rebalance;

use crate::context::Context;
use crate::error::CliError;
use crate::output::Table;
use crate::support::contact::Contact;
use crate::support::governance::Options;
use crate::support::nodes::Nodes;
use crate::support::remote::{failed, with_encoding, write_readable};
use crate::support::text::{self, plural};
use witan_rpc::{LockPage, ShardView, SlotRange};
use witan_types::{EngineKind, GroupId, SlotAssignment};

const EXAMPLE: &str = "\
Example:
  witan shard list
  witan shard for-key greeting
  witan shard for-key '{order-7}/state'    Keys with the same {tag} share a slot
  witan shard locks --group 1
  witan shard add && witan shard rebalance --apply

Each key hashes to one of 4096 slots. A shard is a consensus group that owns slots.";

/// Locks on a page.
const PAGE: usize = 1_000;

/// Show shards, key placement and locks; add and drain shards, and move slots.
#[derive(clap::Args, Debug)]
#[command(after_help = EXAMPLE)]
pub(crate) struct Args {
    #[command(subcommand)]
    what: What,
}

#[derive(clap::Subcommand, Debug)]
enum What {
    /// List the shards and the slots that each owns
    #[command(after_help = "Example:\n  witan shard list")]
    List,
    /// Show a key's slot and the shard that owns it
    #[command(after_help = "Example:\n  witan shard for-key '{order-7}/state'")]
    ForKey {
        /// Key to locate
        key: String,
        /// Read the key as hex
        #[arg(long)]
        hex: bool,
    },
    /// List a shard's keys that are locked by undecided cross-shard transactions
    #[command(after_help = "Example:\n  witan shard locks --group 1")]
    Locks {
        /// Group number of the shard
        #[arg(long)]
        group: u32,
        /// Maximum number of locks to list
        #[arg(long, default_value_t = 100)]
        limit: usize,
        /// Print keys as hex
        #[arg(long)]
        hex: bool,
    },
    /// Add a shard without slots
    #[command(
        after_help = "Example:\n  witan shard add --engine pbft --members n0,n1,n2,n3\n  witan shard rebalance --apply"
    )]
    Add {
        /// Its engine: hotstuff, pbft, or on a permissioned network raft, paxos or primary-backup [default: that of the newest shard]
        #[arg(long)]
        engine: Option<EngineKind>,
        /// Its validators, by name [default: all, or two for primary-backup]
        #[arg(long, value_delimiter = ',', value_name = "NAMES")]
        members: Vec<String>,
        #[command(flatten)]
        options: Options,
    },
    /// Move a range of slots to another shard
    #[command(after_help = "Example:\n  witan shard move --slots 0..511 --to 2")]
    Move {
        /// First and last slot, inclusive, or a single slot
        #[arg(long, value_name = "FIRST..LAST", value_parser = moves::slot_range)]
        slots: (u16, u16),
        /// Group number of the new owner
        #[arg(long, value_name = "GROUP")]
        to: u32,
        #[command(flatten)]
        options: Options,
    },
    /// Move all slots of a shard to the others, and retire it
    #[command(after_help = "Example:\n  witan shard drain 3")]
    Drain {
        /// Group number of the shard
        group: u32,
        #[command(flatten)]
        options: Options,
    },
    /// Plan the moves that balance the shards, and optionally run them
    #[command(
        after_help = "Example:\n  witan shard rebalance --by load\n  witan shard rebalance --by keys --apply"
    )]
    Rebalance(rebalance::Args),
    /// Rebalance automatically, within limits that operators approve
    #[command(subcommand, after_help = auto::EXAMPLE)]
    Auto(auto::What),
    /// Show the progress of slot moves
    #[command(after_help = "Example:\n  witan shard moves")]
    Moves,
    /// Cancel a move whose target has not accepted the slots yet
    #[command(after_help = "Example:\n  witan shard cancel 4")]
    Cancel {
        /// Number of the move, from `witan shard moves`
        id: u32,
        #[command(flatten)]
        options: Options,
    },
}

/// Asks and prints.
///
/// # Errors
/// If the node has no answer.
pub(crate) async fn run(args: Args, context: &Context) -> Result<(), CliError> {
    let contact = Contact::find(context)?;
    match args.what {
        What::List => {
            let shards = contact.node().shards().await.map_err(failed)?;
            context.output.result(&shards, || table(&shards).to_string());
        }
        What::ForKey { key, hex } => {
            let key = text::bytes(&key, hex).map_err(CliError::Usage)?;
            let found = contact.node().shard_of(&key).await.map_err(failed)?;
            context.output.result(&found, || format!("group {} (slot {})", found.group, found.slot));
        }
        What::Locks { group, limit, hex } => {
            let page = locks(&contact, GroupId(group), limit).await?;
            show_locks(page, hex, context)?;
        }
        What::Move { slots: (first, last), to, options } => {
            let range = SlotAssignment { first, last, to: GroupId(to) };
            moves::run(&Nodes::find(context)?, &[range], &options, context).await?.print(context);
        }
        What::Add { engine, members, options } => lifecycle::add(engine, &members, &options, context).await?,
        What::Drain { group, options } => lifecycle::drain(GroupId(group), &options, context).await?,
        What::Auto(what) => auto::run(what, context).await?,
        What::Rebalance(args) => rebalance::run(&args, context).await?,
        What::Moves => moves::list(context).await?,
        What::Cancel { id, options } => moves::cancel(id, &options, context).await?,
    }
    Ok(())
}

/// The first locks of a group, page by page.
async fn locks(contact: &Contact, group: GroupId, limit: usize) -> Result<LockPage, CliError> {
    let mut found = LockPage { items: Vec::new(), next_cursor: None };
    loop {
        let left = limit.saturating_sub(found.items.len()).clamp(1, PAGE);
        let left = u32::try_from(left).unwrap_or(1);
        let cursor = found.next_cursor.take();
        let page = contact.ask(async |node| node.locks(group, left, cursor.clone()).await).await?;
        found.items.extend(page.items);
        found.next_cursor = page.next_cursor;
        if found.next_cursor.is_none() || found.items.len() >= limit {
            // A page has one lock at least.
            found.items.truncate(limit);
            return Ok(found);
        }
    }
}

fn show_locks(mut page: LockPage, hex: bool, context: &Context) -> Result<(), CliError> {
    let has_phases = page.items.iter().any(|lock| lock.phase.is_some());
    let mut table = Table::new(
        ["KEY", "MODE", "SINCE BLOCK", "TRANSACTION"].into_iter().chain(has_phases.then_some("THREE-PHASE")),
    );
    for lock in &page.items {
        let delta = lock.delta.as_ref().map_or(String::new(), |delta| format!(" {delta}"));
        let mode = format!("{}{delta}", lock.mode.name());
        let since = lock.since_height.to_string();
        let phase = has_phases.then(|| lock.phase.map_or("-", |phase| phase.name()).to_owned());
        table.row([text::show(&lock.key, hex), mode, since, lock.tx_id.to_string()].into_iter().chain(phase));
    }
    if !context.output.is_json() {
        let more = if page.next_cursor.is_some() { "; raise --limit to see more" } else { "" };
        context.output.note(&format!("{}{more}", plural(page.items.len(), "lock")));
    }
    let shown = if page.items.is_empty() { String::new() } else { table.to_string() };
    let encoding = write_readable(&mut page, hex);
    context.output.result(&with_encoding(&page, encoding)?, || shown);
    Ok(())
}

fn table(shards: &[ShardView]) -> Table {
    let mut table = Table::new(["GROUP", "ENGINE", "SLOTS", "COUNT"]);
    for shard in shards {
        let (ranges, count) = describe_slots(&shard.slots);
        table.row([shard.group.to_string(), shard.engine.label(), ranges, count.to_string()]);
    }
    table
}

/// The first few ranges as text, and the number of slots in all of them.
fn describe_slots(ranges: &[SlotRange]) -> (String, usize) {
    const SHOWN: usize = 4;
    let mut words: Vec<String> =
        ranges.iter().take(SHOWN).map(|it| format!("{}-{}", it.first, it.last)).collect();
    words.extend(
        ranges.len().checked_sub(SHOWN).filter(|more| *more > 0).map(|more| format!("and {more} more")),
    );
    (
        if words.is_empty() { "none".into() } else { words.join(" ") },
        ranges.iter().map(|it| (it.first..=it.last).len()).sum(),
    )
}
