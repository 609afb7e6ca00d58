//! `witan tx`: signs a transaction here, submits it, and says what became of it.

mod approve;
mod delete_prefix;
mod file;
mod force;
mod listing;
mod show;
mod value;

use crate::context::Context;
use crate::error::CliError;
use crate::files::write_document;
use crate::support::contact::Contact;
use crate::support::epoch_proofs::EpochProofs;
use crate::support::remote::{failed, with_encoding, write_readable};
use crate::support::signing::find_account;
use crate::support::transaction::draft::Draft;
use crate::support::transaction::{NO_SUMMARY, Options, report};
use crate::support::{follow, text};
use std::path::PathBuf;
use std::time::Duration;
use witan_proofs::epochs_of;
use witan_types::{Check, Key, Op, Transaction, TxId};

const EXAMPLE: &str = "\
Example:
  witan tx put greeting hello
  witan tx put greeting hi --check greeting=value:hello    Compare and set
  witan tx add hits 1 --wait applied                       Wait until the change is visible in every group
  witan tx transfer --from 1 --to 2 --amount 5
  witan tx transfer --to 2 --amount 5 --commit three-phase Other shards unlock even if the coordinator's fails
  witan tx transfer --to witan1... --amount 5 --dry-run    Preview the result without submitting
  witan tx send --file ops.json
  witan tx approve --set idleIntervalMs=2000
  witan tx show 0x...
  witan tx watch 0x...
  witan tx list --account 1 --limit 50
  witan tx status 0x... --prove --json | witan verify -

A transaction takes effect only if every --check holds. The forms are KEY=absent, KEY=exists, KEY=value:TEXT,
KEY=version:NUMBER, KEY=atLeast:NUMBER and KEY=atMost:NUMBER (for counters), and
@ACCOUNT=balance:NUMBER (a minimum balance).

Exits 0 if the transaction committed (with --wait accepted: if a node accepted it), and 1 if it failed, was aborted,
was rejected or expired.";

/// Submit transactions and look up their status.
#[derive(clap::Args, Debug)]
#[command(after_help = EXAMPLE)]
pub(crate) struct Args {
    #[command(subcommand)]
    what: What,
    #[command(flatten)]
    options: Options,
}

#[derive(clap::Subcommand, Debug)]
enum What {
    /// Set a key to a value
    #[command(
        after_help = "Example:\n  witan tx put greeting hello\n  witan tx put workers/a alive --ttl 30s\n  \
            gzip < config.json | witan tx put config --value-file -"
    )]
    Put {
        /// Key to set
        key: String,
        #[command(flatten)]
        value: value::Source,
        /// Delete the key after this time, unless it is renewed
        #[arg(long, value_parser = text::duration, value_name = "TIME")]
        ttl: Option<Duration>,
    },
    /// Give an expiring key a new lifetime, keeping its value and version
    #[command(after_help = "Example:\n  witan tx renew workers/a --ttl 30s")]
    Renew {
        /// Key to renew
        key: String,
        /// New lifetime, from now
        #[arg(long, value_parser = text::duration, value_name = "TIME")]
        ttl: Duration,
    },
    /// Read several keys atomically, in one transaction
    #[command(after_help = "Example:\n  witan tx get greeting user/1")]
    Get {
        /// Keys to read
        #[arg(required = true)]
        keys: Vec<String>,
    },
    /// Delete a key
    #[command(after_help = "Example:\n  witan tx delete greeting")]
    Delete {
        /// Key to delete
        key: String,
    },
    /// Delete all keys with a prefix, in batches
    #[command(after_help = delete_prefix::EXAMPLE)]
    DeletePrefix {
        /// Prefix of the keys to delete
        #[arg(required = true, conflicts_with = "prefix_flag")]
        prefix: Option<String>,
        /// The same, as a flag
        #[arg(long = "prefix", value_name = "PREFIX")]
        prefix_flag: Option<String>,
    },
    /// Add to a counter
    #[command(
        after_help = "Example:\n  witan tx add hits -1 --wait applied\n  witan tx add stock -1 --min 0"
    )]
    Add {
        /// Key of the counter
        key: String,
        /// Amount to add; may be negative
        #[arg(allow_negative_numbers = true)]
        delta: i128,
        /// Fail if the result would be below this
        #[arg(long, allow_negative_numbers = true)]
        min: Option<i128>,
        /// Fail if the result would be above this
        #[arg(long, allow_negative_numbers = true)]
        max: Option<i128>,
    },
    /// Append an item to a list
    #[command(after_help = "Example:\n  witan tx append events started")]
    Append {
        /// Key of the list
        key: String,
        #[command(flatten)]
        value: value::Source,
    },
    /// Transfer funds to another account
    #[command(after_help = "Example:\n  witan tx transfer --to witan1... --amount 5 --from 1")]
    Transfer {
        /// Recipient: an address, development account index or key file
        #[arg(long, value_name = "ACCOUNT")]
        to: String,
        /// Amount to transfer
        #[arg(long)]
        amount: u128,
    },
    /// Submit the operations in a JSON file as one atomic transaction
    #[command(after_help = "Example:\n  witan tx send --file ops.json\n  \
        echo '[{\"op\":\"put\",\"key\":\"a\",\"value\":\"1\"},{\"op\":\"get\",\"key\":\"a\"}]' | witan tx send --file -\n\n\
        A contract op without fuel, or a call without withdraw, gets an estimate. Its input is hex if it starts with 0x.")]
    Send {
        /// JSON file: an array of operations, or {"ops": [...], "checks": [...]}; - for stdin
        #[arg(long)]
        file: PathBuf,
    },
    /// On a local network, set any owner's key or a contract's admin
    #[command(after_help = force::EXAMPLE, override_usage = force::USAGE)]
    Force(force::Args),
    /// Approve a configuration change as an operator
    #[command(after_help = "Example:\n  witan tx approve --set idleIntervalMs=2000\n\n\
        The change takes effect once the threshold number of operators have approved it.")]
    Approve(approve::Wanted),
    /// Follow one transaction until it finishes, or an account's transactions until Ctrl-C
    #[command(after_help = "Example:\n  witan tx watch --account 0")]
    Watch {
        /// Transaction ID
        #[arg(required_unless_present = "account")]
        id: Option<TxId>,
        /// Account or contract to follow: an address, development account index or key file
        #[arg(long, conflicts_with = "id")]
        account: Option<String>,
    },
    /// List finished transactions, newest first
    #[command(after_help = "Example:\n  witan tx list --account 1 --limit 50\n\n\
        Here --from is an alternative to --account: it has no default, and nothing is signed.")]
    List(listing::Listing),
    /// Show a transaction's signer, checks, ops, outcome and time
    #[command(after_help = show::EXAMPLE)]
    Show {
        /// Transaction ID
        id: TxId,
    },
    /// Show the status of a submitted transaction
    #[command(after_help = "Example:\n  witan tx status 0x... --prove --json | witan verify -\n\n\
        Exits 0 if the transaction has committed. The command never waits; with --wait accepted it also exits 0\n\
        for a transaction that is still in progress.")]
    Status {
        /// Transaction ID
        id: TxId,
        /// Include a proof of the outcome in every group involved, for `witan verify`
        #[arg(long)]
        prove: bool,
        /// Also write the result to this file, as JSON
        #[arg(long, value_name = "FILE")]
        out: Option<PathBuf>,
    },
}

/// Signs, submits, waits, reports.
///
/// # Errors
/// If it was not applied.
pub(crate) async fn run(args: Args, context: &Context) -> Result<(), CliError> {
    if let What::Status { id, prove, out } = &args.what {
        let contact = Contact::find(context)?;
        let status = match prove {
            true => contact.ask(async |node| node.proved_transaction(*id).await).await?,
            false => contact.node().transaction(*id).await.map_err(failed)?,
        };
        let epochs = EpochProofs::fetch(contact.node(), epochs_of(status.proof.as_ref())).await?;
        if let Some(path) = out {
            let mut written = status.clone();
            let encoding = write_readable(&mut written, args.options.hex);
            write_document(path, &epochs.attach(with_encoding(&written, encoding)?))?;
        }
        let has_ops = show::latest_block(&status).is_some() && !prove && !context.output.is_json();
        let reported = report((status, &[]), (None, NO_SUMMARY), &epochs, &args.options, context);
        if has_ops {
            context
                .output
                .note(&format!("For its ops, run `{}`.", context.command(&format!("tx show {id}"))));
        }
        return reported;
    }
    if let What::Show { id } = &args.what {
        return show::run(*id, args.options.hex, context).await;
    }
    if let What::Watch { id, account } = &args.what {
        return watch(*id, account.as_deref(), args.options.hex, context).await;
    }
    if let What::DeletePrefix { prefix, prefix_flag } = &args.what {
        let prefix = prefix_flag.as_deref().or(prefix.as_deref()).unwrap_or_default();
        return delete_prefix::run(prefix, &args.options, context).await;
    }
    if let What::List(listing) = &args.what {
        return listing.show(args.options.from.as_deref(), context).await;
    }
    sign_and_submit(&args, context).await
}

async fn sign_and_submit(args: &Args, context: &Context) -> Result<(), CliError> {
    let mut draft = Draft::new(&args.options, context).await?;
    if let What::Approve(wanted) = &args.what {
        draft.change = Some(wanted.change(draft.contact.node(), context).await?);
    }
    draft.open_withdrawals = args.fill(&mut draft.transaction, context)?;
    if let What::Force(force) = &args.what {
        draft.transaction.ops.push(force.op(&draft.contact, args.options.hex, context).await?);
    }
    draft.send(&args.options, NO_SUMMARY, context).await
}

/// Follows a transaction, or an account.
async fn watch(
    id: Option<TxId>,
    account: Option<&str>,
    hex: bool,
    context: &Context,
) -> Result<(), CliError> {
    match (id, account) {
        (Some(id), _) => follow::transaction(id, hex, context).await,
        (None, Some(account)) => {
            follow::account(find_account(account, "--account ", context)?, hex, context).await
        }
        (None, None) => Err(CliError::Usage("nothing to watch: pass a transaction ID or --account".into())),
    }
}

impl Args {
    /// Writes ops and checks into a transaction, and returns the indexes of the calls without a withdrawal.
    fn fill(&self, transaction: &mut Transaction, context: &Context) -> Result<Vec<usize>, CliError> {
        let (hex, mut open_withdrawals) = (self.options.hex, Vec::new());
        if let What::Send { file } = &self.what {
            (*transaction, open_withdrawals) =
                file::read(file, transaction, hex).map_err(CliError::failed)?;
        } else {
            transaction.ops = self.what.ops(hex, context)?;
        }
        if self.options.commit.is_some() {
            transaction.checks.retain(|check| *check != Check::ThreePhase);
        }
        transaction.checks.extend(self.options.checks(context)?);
        // These never span shards, and allow no checks.
        if matches!(self.what, What::Approve(_) | What::Force(_)) {
            transaction.checks.retain(|check| *check != Check::ThreePhase);
        }
        Ok(open_withdrawals)
    }
}

impl What {
    fn ops(&self, hex: bool, context: &Context) -> Result<Vec<Op>, CliError> {
        let key = |text: &String| text::bytes(text, hex).map(Key).map_err(CliError::Usage);
        let millis = |ttl: &Duration| ttl.as_millis().try_into().unwrap_or(u64::MAX);
        Ok(match self {
            What::Put { key: name, value, ttl: Some(ttl) } => {
                vec![Op::PutExpiring { key: key(name)?, value: value.read(hex)?, ttl_ms: millis(ttl) }]
            }
            What::Renew { key: name, ttl } => vec![Op::Renew { key: key(name)?, ttl_ms: millis(ttl) }],
            What::Put { key: name, value, ttl: None } => {
                vec![Op::Put { key: key(name)?, value: value.read(hex)? }]
            }
            What::Append { key: name, value } => {
                vec![Op::Append { key: key(name)?, item: value.read(hex)? }]
            }
            What::Get { keys } => {
                keys.iter().map(|name| Ok(Op::Get { key: key(name)? })).collect::<Result<_, CliError>>()?
            }
            What::Delete { key: name } => vec![Op::Delete { key: key(name)? }],
            What::Add { key: name, delta, min, max } => vec![Op::add_within(key(name)?, *delta, *min, *max)],
            What::Transfer { to, amount } => {
                vec![Op::Transfer { to: find_account(to, "--to ", context)?, amount: *amount }]
            }
            What::Send { .. }
            | What::DeletePrefix { .. }
            | What::Force(_)
            | What::Approve(_)
            | What::List(_)
            | What::Show { .. }
            | What::Status { .. }
            | What::Watch { .. } => Vec::new(),
        })
    }
}

#[cfg(test)]
mod tests;
