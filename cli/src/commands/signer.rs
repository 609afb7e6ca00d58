//! `witan signer`: creates, runs and inspects a remote signer.

mod init;

use crate::context::Context;
use crate::error::CliError;
use crate::output::Table;
use crate::support::text::plural;
use serde_json::json;
use std::net::SocketAddr;
use std::path::PathBuf;
use witan_node::config::Setting as _;
use witan_node::keys::{self, Access, PasswordSource};
use witan_node::signer::{self, Listen, Options, SignerHome};
use witan_types::{Hash, NodeId};

const EXAMPLE: &str = "\
Example:
  witan signer init --home signer --chain genesis.json --key node/keys/validator.key
  witan signer start --home signer
  witan signer status --home signer

A node uses the signer once its setting signer.address names it.";

const START_EXAMPLE: &str = "\
Example:
  witan signer start --home signer
  witan signer start --home signer --listen /run/witan-signer/signer.sock
  witan signer start --home signer --listen 10.0.0.5:27900 --allow NODE_ID

The signer always serves data/signer.sock in its home. `witan keys list` shows a node's id.";

/// Keep a validator's key in a separate process that never signs conflicting statements.
#[derive(clap::Args, Debug)]
#[command(after_help = EXAMPLE)]
pub(crate) struct Args {
    #[command(subcommand)]
    what: What,
}

#[derive(clap::Subcommand, Debug)]
enum What {
    Init(init::Args),
    /// Run a signer in the foreground
    #[command(after_help = START_EXAMPLE)]
    Start(Start),
    /// Show a running signer's keys, clients and progress
    #[command(after_help = "Example:\n  witan signer status --home signer")]
    Status(HomeArg),
}

#[derive(clap::Args, Debug)]
struct HomeArg {
    /// Home directory of the signer
    #[arg(long, default_value = "witan-signer", env = "WITAN_SIGNER_HOME", hide_env_values = true)]
    home: PathBuf,
}

#[derive(clap::Args, Debug)]
struct Start {
    #[command(flatten)]
    home: HomeArg,
    /// Also serve this Unix socket, for the signer's user and group, or this TCP address, with mutual TLS; repeatable
    #[arg(long, value_name = "PATH|ADDRESS:PORT", value_parser = listen, value_delimiter = ',')]
    #[arg(env = "WITAN_SIGNER_LISTEN", hide_env_values = true)]
    listen: Vec<Listen>,
    /// Id of a node that may connect over TLS; repeatable
    #[arg(long, value_name = "NODE_ID", value_parser = node_id, value_delimiter = ',')]
    #[arg(env = "WITAN_SIGNER_ALLOW", hide_env_values = true)]
    allow: Vec<NodeId>,
    /// Read the key password from the first line of this file instead of prompting
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
}

fn listen(text: &str) -> Result<Listen, String> {
    if text.contains('/') && !text.contains(':') {
        return Ok(Listen::Socket(text.into()));
    }
    SocketAddr::read_text(text)
        .map(Listen::Tls)
        .map_err(|expected| format!("expected a path with a slash, or {expected}"))
}

fn node_id(text: &str) -> Result<NodeId, String> {
    let id = text.parse().ok().map(NodeId).filter(|id| witan_node::is_node_id(*id));
    id.ok_or_else(|| "expected a node's id, as `witan keys list` shows it".into())
}

/// Runs a subcommand.
///
/// # Errors
/// If the home is unusable, or the signer cannot start or be reached.
pub(crate) fn run(args: Args, context: &Context) -> Result<(), CliError> {
    match args.what {
        What::Init(args) => init::run(&args, context),
        What::Start(args) => start(args),
        What::Status(HomeArg { home }) => status(&SignerHome::new(home), context),
    }
}

fn start(Start { home, listen, allow, password_file }: Start) -> Result<(), CliError> {
    match (listen.iter().any(|address| matches!(address, Listen::Tls(_))), allow.is_empty()) {
        (true, true) => {
            return Err(CliError::Usage(
                "a TCP address needs --allow with the id of the validator's node".into(),
            ));
        }
        (false, false) => {
            return Err(CliError::Usage(
                "--allow needs a TCP address in --listen: file permissions protect a socket".into(),
            ));
        }
        _ => {}
    }
    let mut options = Options::default();
    (options.listen, options.allowed) = (listen, allow);
    Ok(signer::run(&SignerHome::new(home.home), &options, &PasswordSource::choose(password_file.as_deref()))?)
}

fn status(home: &SignerHome, context: &Context) -> Result<(), CliError> {
    let report = signer::status(home)?;
    let access = Access::from_environment().map_err(CliError::failed)?;
    let id = Hash(keys::inspect(&home.identity_path(), access)?.0.0).to_string();
    let keys: Vec<String> = report.view.keys.iter().map(|key| Hash(key.0).to_string()).collect();
    let epochs =
        report.view.epochs.iter().map(|(key, group, epoch)| (Hash(key.0).to_string(), group.0, epoch.0));
    let document = json!({
        "id": id,
        "chain": report.chain.to_string(),
        "keys": keys,
        "epochs": epochs.clone().map(|(key, group, epoch)| json!({"key": key, "group": group, "epoch": epoch})).collect::<Vec<_>>(),
        "clients": report.clients,
        "signed": report.signed,
        "refused": report.refused,
    });
    context.output.result(&document, || {
        let clients = report.clients.iter().map(|it| it.escape_debug().to_string()).collect::<Vec<_>>();
        let mut text = format!(
            "Signer {id}\n  chain    {}\n  keys     {}\n  clients  {}\n  signed   {} since its start, and refused {}\n",
            report.chain,
            keys.join("\n           "),
            if clients.is_empty() { "none".into() } else { clients.join("\n           ") },
            plural(report.signed, "statement"),
            report.refused
        );
        if !report.view.epochs.is_empty() {
            let mut table = Table::new(["GROUP", "LATEST EPOCH", "KEY"]);
            epochs.for_each(|(key, group, epoch)| table.row([group.to_string(), epoch.to_string(), key]));
            text += &format!("\n{table}");
        }
        text
    });
    Ok(())
}
