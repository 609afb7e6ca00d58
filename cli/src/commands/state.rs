//! `witan state`: reads keys and accounts, with proofs if asked for.

mod history;
mod scan;

use crate::context::Context;
use crate::error::CliError;
use crate::files::write_document;
use crate::output::Table;
use crate::support::arguments::parse_at;
use crate::support::clock::{date, span, unix_ms};
use crate::support::contact::Contact;
use crate::support::epoch_proofs::EpochProofs;
use crate::support::remote::{failed, with_encoding, write_readable};
use crate::support::signing::find_account;
use crate::support::text::plural;
use crate::support::views::{place, warn_if_out_of_touch};
use crate::support::{follow, text};
use std::path::{Path, PathBuf};
use witan_proofs::epochs_of;
use witan_rpc::{At, ScanItem, SlotView, StateValue};
use witan_types::Height;

const EXAMPLE: &str = "\
Example:
  witan state get greeting
  witan state get greeting --strict    See every earlier commit, even on a lagging node
  witan state get greeting --prove --out proof.json && witan verify proof.json --genesis genesis.json
  witan state slot '{user1}' --prove --json | witan verify -
  witan state scan user/ --limit 20
  witan state watch user/
  witan state history greeting
  witan state account witan1...";

/// Read keys and account balances.
#[derive(clap::Args, Debug)]
#[command(after_help = EXAMPLE)]
pub(crate) struct Args {
    #[command(subcommand)]
    what: What,
    /// Block to read at: latest, sealed or a height [default: latest, or sealed with --prove]
    #[arg(long, global = true, value_name = "HEIGHT", value_parser = parse_at)]
    at: Option<At>,
    /// Read and print keys and values as hex
    #[arg(long, global = true)]
    hex: bool,
}

#[derive(clap::Subcommand, Debug)]
enum What {
    /// Print the value of a key
    #[command(after_help = "Example:\n  witan state get greeting --prove --json | witan verify -")]
    Get {
        /// Key to read
        key: String,
        /// Include a proof for `witan verify`
        #[arg(long)]
        prove: bool,
        /// Linearizable read: reflects every earlier commit, as a quorum confirms
        #[arg(long, conflicts_with_all = ["prove", "at"])]
        strict: bool,
        /// Also write the result to this file, as JSON
        #[arg(long, value_name = "FILE")]
        out: Option<PathBuf>,
    },
    /// List all keys in one slot
    #[command(after_help = "Example:\n  witan state slot '{user1}' --prove --json | witan verify -")]
    Slot {
        /// Any key in the slot; `witan shard for-key KEY` shows its slot number
        #[arg(required_unless_present = "slot")]
        key: Option<String>,
        /// Slot number, 0 to 4095, instead of a key
        #[arg(long, conflicts_with = "key")]
        slot: Option<u16>,
        /// Include a proof for `witan verify`, which also shows that no key is omitted
        #[arg(long)]
        prove: bool,
        /// Also write the result to this file, as JSON
        #[arg(long, value_name = "FILE")]
        out: Option<PathBuf>,
    },
    /// List keys and values: shard by shard or, with --consistent, in one order
    #[command(
        after_help = "Example:\n  witan state scan user/ --limit 20\n  witan state scan --prefix user/ --consistent"
    )]
    Scan(scan::Args),
    /// Print changes to keys until Ctrl-C; with --json, one document per line
    #[command(
        after_help = "Example:\n  witan state watch user/\n  witan state watch user/ --positions watch.json\n\n\
        With --positions, a later run continues after the last printed change. After a crash it may repeat the last few."
    )]
    Watch {
        /// Watch only keys with this prefix
        #[arg(default_value = "", hide_default_value = true, conflicts_with = "at")]
        prefix: String,
        /// The same, as a flag
        #[arg(long = "prefix", value_name = "PREFIX", conflicts_with_all = ["prefix", "at"])]
        prefix_flag: Option<String>,
        /// Resume from the positions in this file if it exists, and keep it up to date
        #[arg(long, value_name = "FILE")]
        positions: Option<PathBuf>,
        /// Exit after this many changes
        #[arg(long)]
        limit: Option<std::num::NonZeroU64>,
        /// Also print what each key held before
        #[arg(long)]
        previous: bool,
    },
    /// List the versions of a key, newest first
    #[command(after_help = "Example:\n  witan state history greeting --limit 5")]
    History {
        /// Key to look up
        key: String,
        /// Maximum number of versions to list
        #[arg(long, default_value_t = 20)]
        limit: usize,
    },
    /// Show an account's balance
    #[command(after_help = "Example:\n  witan state account 0 --strict")]
    Account {
        /// Address, development account index or key file
        account: String,
        /// Linearizable read: reflects every earlier commit, as a quorum confirms
        #[arg(long, conflicts_with = "at")]
        strict: bool,
    },
}

/// Reads and prints.
///
/// # Errors
/// If the node has no answer.
pub(crate) async fn run(args: Args, context: &Context) -> Result<(), CliError> {
    if let What::Watch { prefix, prefix_flag, positions, limit, previous } = &args.what {
        let prefix =
            text::bytes(prefix_flag.as_ref().unwrap_or(prefix), args.hex).map_err(CliError::Usage)?;
        return follow::state(&prefix, (positions.as_deref(), *limit), *previous, args.hex, context).await;
    }
    let contact = Contact::find(context)?;
    let client = contact.node();
    match args.what {
        What::Watch { .. } => Ok(()),
        What::Get { key, prove, strict, out } => {
            let at = args.at.unwrap_or(if prove { At::Sealed } else { At::Latest });
            let key = text::bytes(&key, args.hex).map_err(CliError::Usage)?;
            let value =
                if strict { client.strict_state(&key).await } else { client.state(&key, at, prove).await };
            let value = value.map_err(failed)?;
            warn_if_out_of_touch(value.out_of_touch, context);
            let epochs = EpochProofs::fetch(client, epochs_of(value.proof.as_ref())).await?;
            show(value, &epochs, args.hex, out.as_deref(), context)
        }
        What::Slot { key, slot, prove, out } => {
            let at = args.at.unwrap_or(if prove { At::Sealed } else { At::Latest });
            let slot = match (slot, key) {
                (Some(slot), _) => slot,
                (None, key) => {
                    let key = text::bytes(&key.unwrap_or_default(), args.hex).map_err(CliError::Usage)?;
                    client.shard_of(&key).await.map_err(failed)?.slot
                }
            };
            let view = contact.ask(async |node| node.slot(slot, at, prove).await).await?;
            warn_if_out_of_touch(view.out_of_touch, context);
            let epochs = EpochProofs::fetch(client, epochs_of(view.proof.as_ref())).await?;
            show_slot(view, &epochs, args.hex, out.as_deref(), context)
        }
        What::Scan(scan) => scan::show(&contact, &scan, args.at, args.hex, context).await,
        What::History { key, limit } => {
            if args.at.is_some() {
                return Err(CliError::Usage("`state history` lists all versions and does not take --at: to read one version, use `state get --at`".into()));
            }
            let key = text::bytes(&key, args.hex).map_err(CliError::Usage)?;
            history::show(&contact, &key, limit, args.hex, context).await
        }
        What::Account { account, strict } => {
            let account = find_account(&account, "account ", context)?;
            let view = if strict {
                client.strict_account(account).await
            } else {
                client.account(account, args.at.unwrap_or_default()).await
            };
            let view = view.map_err(failed)?;
            warn_if_out_of_touch(view.out_of_touch, context);
            context.output.result(&view, || {
                let at = place(&view.at);
                format!("{}\nbalance {}  (version {}, {at})", view.account, view.balance, view.version)
            });
            Ok(())
        }
    }
}

/// The value on stdout, and what is to be known of it on stderr: so that a script gets the value alone.
fn show(
    mut value: StateValue,
    epochs: &EpochProofs,
    hex: bool,
    out: Option<&Path>,
    context: &Context,
) -> Result<(), CliError> {
    let shown = value.value.as_ref().map(|value| text::whole_value(value, hex));
    let encoding = write_readable(&mut value, hex);
    let document = epochs.attach(with_encoding(&value, encoding)?);
    if let Some(path) = out {
        write_document(path, &document)?;
    }
    if !context.output.is_json() {
        let proof = if value.proof.is_some() { ", with a proof" } else { "" };
        let what = if shown.is_some() { format!("version {}", value.version) } else { "absent".into() };
        let left = |at_ms: u64| span(at_ms.saturating_sub(unix_ms()).div_ceil(1_000).saturating_mul(1_000));
        let expiry = value
            .expires_at_ms
            .map_or(String::new(), |at_ms| format!(", expires in {} ({})", left(at_ms), date(at_ms)));
        context.output.note(&format!("{what}{expiry}, {}{proof}", place(&value.at)));
    }
    context.output.value(&document, shown.unwrap_or_default());
    Ok(())
}

fn show_slot(
    mut view: SlotView,
    epochs: &EpochProofs,
    hex: bool,
    out: Option<&Path>,
    context: &Context,
) -> Result<(), CliError> {
    let table = table_of(&view.items, hex);
    let encoding = write_readable(&mut view, hex);
    let document = epochs.attach(with_encoding(&view, encoding)?);
    if let Some(path) = out {
        write_document(path, &document)?;
    }
    if !context.output.is_json() {
        let proof = if view.proof.is_some() { ", with a proof" } else { "" };
        let (count, slot) = (plural(view.items.len(), "key"), view.slot);
        context.output.note(&format!("{count} in slot {slot}, {}{proof}", place(&view.at)));
    }
    context.output.result(&document, || table.to_string());
    Ok(())
}

fn table_of(items: &[ScanItem], hex: bool) -> Table {
    let mut table = Table::new(["KEY", "VALUE", "WRITTEN AT"]);
    for ScanItem { key, value, version, .. } in items {
        let value = value.as_ref().map_or(String::new(), |value| text::whole_value(value, hex));
        table.row([text::show(key, hex), shorten(&value), written_at(*version).to_string()]);
    }
    table
}

/// The height in a version, which is (incarnation: 32 bits, height: 64, index: 32).
fn written_at(version: u128) -> Height {
    Height::try_from((version >> 32) & u128::from(u64::MAX)).unwrap_or(0)
}

/// A value's start on one line of a table.
fn shorten(value: &str) -> String {
    const SHOWN: usize = 80;
    let line = value.replace('\n', "⏎");
    match line.char_indices().nth(SHOWN) {
        Some((end, _)) => format!("{}…", line.get(..end).unwrap_or_default()),
        None => line,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_version_names_the_block_that_wrote() {
        assert_eq!(written_at((7 << 96) | (42 << 32) | 3), 42);
        assert_eq!(written_at(0), 0);
    }

    #[test]
    fn a_document_is_written_whole_under_its_name() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("proof.json");
        write_document(&path, &serde_json::json!({"a": 1})).unwrap();
        let read: serde_json::Value = serde_json::from_slice(&std::fs::read(&path).unwrap()).unwrap();
        assert_eq!(read["a"], 1);
        assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), 1, "no part is left behind");
    }
}
