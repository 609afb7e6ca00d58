//! `witan export`: verified Parquet files of the whole network.

mod source;

use crate::context::Context;
use crate::error::CliError;
use crate::output::Table;
use crate::support::genesis;
use crate::support::maintenance::{describe_export, with_progress};
use source::{FromFile, FromNode};
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use witan_export::{Manifest, Source};
use witan_node::home::Home;
use witan_types::{Genesis, Height};

const EXAMPLE: &str = "\
Example:
  witan export --out ledger                          The state of the local network
  witan export --out ledger --blocks ..              With all blocks and transactions
  witan export --out ledger --home /var/lib/witan    From a running or stopped node
  witan export --out ledger --snapshot backup.snapshot --genesis genesis.json
  witan verify ledger

The same command resumes an interrupted export. On a complete one, it replaces the state and appends the later blocks.";

/// Write the state, blocks and transactions of all shards as verified Parquet files.
#[derive(clap::Args, Debug)]
#[command(after_help = EXAMPLE)]
pub(crate) struct Args {
    /// Folder of the export
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
    /// Also export each group's blocks and transactions at these heights; either end may be omitted
    #[arg(long, value_name = "FIRST..LAST", value_parser = heights)]
    blocks: Option<RangeInclusive<Height>>,
    /// Home of a node that hosts all groups [default: one of the local network]
    #[arg(long, env = "WITAN_HOME", hide_env_values = true)]
    home: Option<PathBuf>,
    /// Read a snapshot file or pipe instead of a node; it holds no blocks
    #[arg(long, value_name = "FILE", conflicts_with = "blocks")]
    snapshot: Option<PathBuf>,
    /// Genesis file to trust [default: the node's, or the local network's]
    #[arg(long, value_name = "FILE")]
    genesis: Option<PathBuf>,
}

fn heights(text: &str) -> Result<RangeInclusive<Height>, String> {
    let end = |text: &str, default| if text.is_empty() { Some(default) } else { text.parse().ok() };
    let range =
        text.split_once("..").and_then(|(first, last)| Some(end(first, 1)?.max(1)..=end(last, Height::MAX)?));
    range
        .filter(|range| !range.is_empty())
        .ok_or("expected ascending heights, such as 1..1000, 500.. or .. for all".into())
}

pub(crate) fn run(args: &Args, context: &Context) -> Result<(), CliError> {
    let (genesis, mut source) = open(args, context)?;
    let staging = args.out.join(witan_export::STAGING);
    if staging.exists() {
        context.output.note(&format!(
            "An unfinished export continues if its options were the same. To start over, delete {}.",
            staging.display()
        ));
    }
    let manifest = with_progress(context.output, |report| {
        witan_export::export(&args.out, &genesis, &mut *source, args.blocks.clone(), report)
    });
    let manifest = manifest.map_err(|error| CliError::failed(format!("not exported: {error}")))?;
    let bytes = args.out.join(witan_export::manifest::MANIFEST).metadata().map_or(0, |it| it.len());
    if bytes > witan_export::manifest::MAX_MANIFEST_BYTES / 4 * 3 {
        context
            .output
            .warn("the manifest is over three quarters of its size limit: continue in a new folder soon");
    }
    context.output.result(&manifest, || {
        format!("{}\nExported {} to {}.", table(&manifest), describe_export(&manifest), args.out.display())
    });
    Ok(())
}

fn open(args: &Args, context: &Context) -> Result<(Genesis, Box<dyn Source>), CliError> {
    let read = |path: &Path| genesis::read(path, context.output).map(|file| file.genesis);
    if let Some(path) = &args.snapshot {
        let genesis = args.genesis.clone().map_or_else(|| genesis::local(context), Ok)?;
        return Ok((read(&genesis)?, Box::new(FromFile(path.clone()))));
    }
    let home = Home::new(&args.home.clone().map_or_else(|| source::local_home(context), Ok)?);
    home.require()?;
    let genesis = args.genesis.as_deref().map_or_else(|| Ok(home.genesis()?), read)?;
    Ok((genesis, Box::new(FromNode { home, output: context.output })))
}

fn table(manifest: &Manifest) -> Table {
    let mut table = Table::new(["GROUP", "HEIGHT", "BLOCKS", "STATE ROOT"]);
    let live = manifest.groups.iter().map(|it| (it.group, it.height.to_string(), it.state_root.as_str()));
    for (group, height, root) in
        live.chain(manifest.retired.iter().map(|group| (*group, "retired".into(), "-")))
    {
        let mut ranges = manifest.blocks.iter().filter(|range| range.group == group);
        let blocks = ranges
            .next()
            .map(|first| format!("{}..{}", first.first, ranges.next_back().unwrap_or(first).last));
        table.row([group.to_string(), height, blocks.unwrap_or("-".into()), root.to_owned()]);
    }
    table
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_may_omit_its_ends() {
        let parsed = ["2..5", "0..5", "7..", "..9", ".."].map(|text| heights(text).unwrap());
        assert_eq!(parsed, [2..=5, 1..=5, 7..=Height::MAX, 1..=9, 1..=Height::MAX]);
        for text in ["", "5", "5..2", "..0", "a..b", "-1..2", "1...2", "1..=2"] {
            assert!(heights(text).is_err(), "{text}");
        }
    }
}
