//! `witan tx`: signs a transaction here, submits it, and says what became of it.

pub(super) mod approve;
pub(crate) mod check;
mod delete_prefix;
mod dry_run;
mod file;
mod listing;

use crate::commands::contact::Contact;
use crate::commands::document::write_document;
use crate::commands::epoch_proofs::EpochProofs;
use crate::commands::outcome::describe;
use crate::commands::remote::{failed, with_encoding, write_readable};
use crate::commands::signer::find_account;
use crate::commands::{follow, governance, signer, submitting, text};
use crate::context::Context;
use crate::error::CliError;
use approve::Standing;
use std::path::PathBuf;
use std::time::Duration;
use witan_proofs::epochs_of;
use witan_rpc::{TransactionState, TxStatusView, Wait};
use witan_types::transaction::MAX_TRANSACTION_BYTES;
use witan_types::{Account, Check, Key, Op, Transaction, TxId};

const EXAMPLE: &str = "\
Example:
  witan tx put greeting hello
  witan tx put greeting hi --check greeting=value:hello    Compare and set
  witan tx add hits 1 --wait applied                       Wait until the change is visible in every group
  witan tx transfer --to witan1... --amount 5 --from 1
  witan tx transfer --to witan1... --amount 5 --dry-run    Preview the result without submitting
  witan tx send --file ops.json
  witan tx approve --set idleIntervalMs=2000
  witan tx watch 0x...
  witan tx list --account 1 --limit 50
  witan tx status 0x... --prove --json | witan verify -

A transaction takes effect only if every --check holds. The forms are KEY=absent, KEY=exists, KEY=value:TEXT,
KEY=version:NUMBER, KEY=atLeast:NUMBER and KEY=atMost:NUMBER (for counters), and
@ACCOUNT=balance:NUMBER (a minimum balance).

Exits 0 if the transaction committed (with --wait accepted: if a node accepted it), and 1 if it failed, was aborted,
was rejected or expired.";

/// How long the node is waited for beyond the transaction's own time.
const GRACE: Duration = Duration::from_secs(10);
/// Who signs if nobody is named.
const FIRST_ACCOUNT: &str = "0";
/// The default of `--expires`.
const DEFAULT_EXPIRY: Duration = Duration::from_secs(60);
/// The longest wait that a node grants.
const LONGEST_WAIT: Duration = Duration::from_secs(120);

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
        after_help = "Example:\n  witan tx put greeting hello\n  witan tx put workers/a alive --ttl 30s"
    )]
    Put {
        /// Key to set
        key: String,
        /// Value to store
        #[arg(allow_negative_numbers = true)]
        value: String,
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
        prefix: String,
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
        /// Item to append
        #[arg(allow_negative_numbers = true)]
        value: String,
    },
    /// Transfer funds to another account
    #[command(after_help = "Example:\n  witan tx transfer --to witan1... --amount 5 --from 1")]
    Transfer {
        /// Address of the recipient
        #[arg(long, value_name = "ACCOUNT")]
        to: Account,
        /// Amount to transfer
        #[arg(long)]
        amount: u128,
    },
    /// Submit the operations in a JSON file as one atomic transaction
    #[command(after_help = "Example:\n  witan tx send --file ops.json\n  \
        echo '[{\"op\":\"put\",\"key\":\"a\",\"value\":\"1\"},{\"op\":\"get\",\"key\":\"a\"}]' | witan tx send --file -")]
    Send {
        /// JSON file: an array of operations, or {"ops": [...], "checks": [...]}; - for stdin
        #[arg(long)]
        file: PathBuf,
    },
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
        /// Account to follow: an address, development account index or key file
        #[arg(long, conflicts_with = "id")]
        account: Option<String>,
    },
    /// List finished transactions, newest first
    #[command(after_help = "Example:\n  witan tx list --account 1 --limit 50\n\n\
        Here --from is an alternative to --account: it has no default, and nothing is signed.")]
    List(listing::Listing),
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

#[derive(clap::Args, Debug)]
struct Options {
    /// Signer: a development account index or a key file [default: 0]
    #[arg(long, global = true, value_name = "KEY")]
    from: Option<String>,
    /// Precondition, such as key=absent; repeatable. `witan tx --help` lists the forms
    #[arg(long, global = true, value_name = "CHECK")]
    check: Vec<String>,
    /// Time until the transaction expires; the default is shortened if the network allows less
    #[arg(long, global = true, default_value = "60s", value_parser = text::duration, value_name = "TIME")]
    expires: Duration,
    /// Stage to wait for
    #[arg(long, global = true, default_value = "committed")]
    wait: WaitFor,
    /// Simulate on the latest state without submitting; exits 1 if it would not commit
    #[arg(long, global = true)]
    dry_run: bool,
    /// Read and print keys and values as hex
    #[arg(long, global = true)]
    hex: bool,
}

/// The steps of the wait ladder.
#[derive(Clone, Copy, Debug, clap::ValueEnum)]
enum WaitFor {
    /// In a node's mempool; not yet durable
    Accepted,
    /// Ordered by consensus and executed
    Committed,
    /// Covered by a seal, so the result can be proved
    Sealed,
    /// Visible in every group involved
    Applied,
}

impl From<WaitFor> for Wait {
    fn from(wait: WaitFor) -> Wait {
        match wait {
            WaitFor::Accepted => Wait::Accepted,
            WaitFor::Committed => Wait::Committed,
            WaitFor::Sealed => Wait::Sealed,
            WaitFor::Applied => Wait::Applied,
        }
    }
}

fn expiry_within(expires: Duration, lifetime: Duration) -> Result<Duration, CliError> {
    if expires <= lifetime {
        Ok(expires)
    } else if expires == DEFAULT_EXPIRY {
        // Half leaves room for a clock that is ahead of the network's.
        Ok(lifetime / 2)
    } else {
        Err(CliError::Usage(format!(
            "--expires {expires:?} is too long: this network allows {lifetime:?} at most"
        )))
    }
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
        return report((status, &[]), None, &epochs, &args.options, context);
    }
    if let What::Watch { id, account } = &args.what {
        return watch(*id, account.as_deref(), args.options.hex, context).await;
    }
    if let What::DeletePrefix { prefix } = &args.what {
        return delete_prefix::run(prefix, &args.options, context).await;
    }
    if let What::List(listing) = &args.what {
        return listing.show(args.options.from.as_deref(), context).await;
    }
    sign_and_submit(&args, context).await
}

async fn sign_and_submit(args: &Args, context: &Context) -> Result<(), CliError> {
    let key = signer::find(args.options.from.as_deref().unwrap_or(FIRST_ACCOUNT), context)?;
    let contact = Contact::find(context)?;
    let client = contact.node();
    let genesis = client.genesis().await.map_err(failed)?;
    let lifetime = Duration::from_millis(genesis.genesis.parameters.max_tx_lifetime_ms);
    let expires = expiry_within(args.options.expires, lifetime)?;
    let expires_ms = u64::try_from(expires.as_millis()).unwrap_or(u64::MAX);
    let mut transaction = Transaction {
        chain: genesis.chain,
        signer: Account(key.public()),
        salt: rand::random(),
        expires_at_ms: witan_testnet::unix_ms().saturating_add(expires_ms),
        checks: Vec::new(),
        ops: Vec::new(),
    };
    let change = match &args.what {
        What::Approve(wanted) => Some(wanted.change(client).await?),
        _ => None,
    };
    args.fill(&mut transaction)?;
    transaction.ops.extend(change.clone().map(|change| Op::Approve { change }));
    transaction.check_form().map_err(CliError::failed)?;
    if !args.options.dry_run {
        governance::upgrade_local(transaction.protocol(), context).await?;
    }
    let signed = transaction.sign(&key);
    if signed.size() > MAX_TRANSACTION_BYTES {
        let size = signed.size();
        return Err(CliError::failed(format!(
            "the transaction is too large: {size} bytes, and the limit is {MAX_TRANSACTION_BYTES}"
        )));
    }
    if args.options.dry_run {
        return dry_run::show(&contact, &signed, args.options.hex, context).await;
    }
    let timeout = expires.saturating_add(GRACE).min(LONGEST_WAIT);
    let status = submitting::submit(client, &signed, args.options.wait.into(), timeout, context).await?;
    let standing = match change.filter(|_| status.status == TransactionState::Committed) {
        Some(change) => Some(Standing::of(&change, client).await?),
        None => None,
    };
    let (checks, hex) = (&signed.transaction.checks, args.options.hex);
    let is_unnamed = status.result.as_ref().is_some_and(|result| check::is_unnamed_failure(result, checks));
    let reported = report((status, checks), standing, &EpochProofs::default(), &args.options, context);
    if is_unnamed && let Some(failing) = dry_run::failing_check(&contact, &signed.transaction, &key).await {
        context.output.note(&format!("check that fails now: {}", check::show(failing, hex)));
    }
    reported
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

impl Options {
    fn checks(&self) -> Result<Vec<Check>, CliError> {
        self.check.iter().map(|argument| check::parse(argument, self.hex).map_err(CliError::Usage)).collect()
    }
}

impl Args {
    /// Writes ops and checks into a transaction.
    fn fill(&self, transaction: &mut Transaction) -> Result<(), CliError> {
        let hex = self.options.hex;
        if let What::Send { file } = &self.what {
            *transaction = file::read(file, transaction, hex).map_err(CliError::failed)?;
        } else {
            transaction.ops = self.what.ops(hex).map_err(CliError::Usage)?;
        }
        transaction.checks.extend(self.options.checks()?);
        Ok(())
    }
}

impl What {
    fn ops(&self, hex: bool) -> Result<Vec<Op>, String> {
        let key = |text: &String| text::bytes(text, hex).map(Key);
        let millis = |ttl: &Duration| ttl.as_millis().try_into().unwrap_or(u64::MAX);
        Ok(match self {
            What::Put { key: name, value, ttl: Some(ttl) } => vec![Op::PutExpiring {
                key: key(name)?,
                value: text::bytes(value, hex)?,
                ttl_ms: millis(ttl),
            }],
            What::Renew { key: name, ttl } => vec![Op::Renew { key: key(name)?, ttl_ms: millis(ttl) }],
            What::Put { key: name, value, ttl: None } => {
                vec![Op::Put { key: key(name)?, value: text::bytes(value, hex)? }]
            }
            What::Append { key: name, value } => {
                vec![Op::Append { key: key(name)?, item: text::bytes(value, hex)? }]
            }
            What::Get { keys } => {
                keys.iter().map(|name| Ok(Op::Get { key: key(name)? })).collect::<Result<_, String>>()?
            }
            What::Delete { key: name } => vec![Op::Delete { key: key(name)? }],
            What::Add { key: name, delta, min, max } => vec![Op::add_within(key(name)?, *delta, *min, *max)],
            What::Transfer { to, amount } => vec![Op::Transfer { to: *to, amount: *amount }],
            What::Send { .. }
            | What::DeletePrefix { .. }
            | What::Approve(_)
            | What::List(_)
            | What::Status { .. }
            | What::Watch { .. } => Vec::new(),
        })
    }
}

fn report(
    (mut status, checks): (TxStatusView, &[Check]),
    standing: Option<Standing>,
    epochs: &EpochProofs,
    options: &Options,
    context: &Context,
) -> Result<(), CliError> {
    let mut text = describe(&status, options.hex);
    text.extend(
        status.result.as_ref().and_then(|result| check::describe_failure(result, checks, options.hex)),
    );
    let encoding = write_readable(&mut status, options.hex);
    let mut document = epochs.attach(with_encoding(&status, encoding)?);
    if let Some(standing) = standing {
        text += &format!("\n{}", standing.describe());
        if let Some(object) = document.as_object_mut() {
            object.insert("approval".into(), serde_json::to_value(&standing).map_err(CliError::failed)?);
        }
    }
    context.output.result(&document, || text);
    match (status.status, options.wait) {
        (TransactionState::Committed, _) => Ok(()),
        // The user did not want to know more.
        (TransactionState::Accepted | TransactionState::Pending, WaitFor::Accepted) => Ok(()),
        _ => Err(CliError::Exit(1)),
    }
}

#[cfg(test)]
mod tests;
