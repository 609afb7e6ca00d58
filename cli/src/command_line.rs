//! Parses the command line, and runs the command that it names.

mod discovery;
mod help;
mod ignored;
mod suggest;

use crate::commands::{
    bench, chain, completions, config, contract, db, doctor, explain, export, genesis, import, init, keys,
    lock, man, shard, signer, sim, snapshot, start, state, status, testnet, token, tx, validator, verify,
};
use crate::context::{Context, Global};
use crate::error::CliError;
use crate::owner;
use crate::support::runtime::block_on;
use clap::parser::ValueSource;
use clap::{Arg, CommandFactory as _, FromArgMatches as _};
use std::ffi::OsString;
use std::future::Future;
use std::path::Path;
use std::sync::LazyLock;
use witan_node::NodeError;

/// The parsed command line.
#[derive(clap::Parser, Debug)]
#[command(name = "witan", version, long_version = LONG_VERSION.as_str(), propagate_version = true)]
#[command(about = ABOUT, long_about = LONG_ABOUT, after_help = EXAMPLE)]
pub(crate) struct Cli {
    #[command(flatten)]
    pub(crate) global: Global,
    #[command(subcommand)]
    pub(crate) command: Command,
    /// One warning for each flag or variable that has no effect.
    #[arg(skip)]
    pub(crate) warnings: Vec<String>,
    /// The home whose owner runs the command in place of root.
    #[arg(skip)]
    pub(crate) home: Option<std::path::PathBuf>,
}

static LONG_VERSION: LazyLock<String> = LazyLock::new(|| {
    let range = |(name, oldest, newest): (&str, u32, u32)| match oldest == newest {
        true => format!("{name} {oldest}"),
        false => format!("{name} {oldest} to {newest}"),
    };
    format!(
        "{}\ncommit: {}\n{}\nstorage formats: {}",
        env!("CARGO_PKG_VERSION"),
        env!("BUILD_COMMIT"),
        range(("protocol versions:", 1, witan_types::action::NEWEST_PROTOCOL)),
        witan_node::supported_formats().map(range).join(", ")
    )
});

const ABOUT: &str = "Witan is a Byzantine fault-tolerant (BFT) consensus node with a sharded key-value store";

const LONG_ABOUT: &str = "\
Witan is a Byzantine fault-tolerant (BFT) consensus node with a sharded key-value store.

Validators order transactions with a Byzantine or a crash-fault engine, execute them atomically across shards,
and sign the results, so that clients can verify them offline.";

const EXAMPLE: &str = "\
Example:
  witan dev -d                   Start four validators on this machine
  witan tx put greeting hello    Write a key
  witan state get greeting       Read it back
  witan testnet down             Stop the network

Commands use the local network unless --rpc or WITAN_RPC names a node, such as http://127.0.0.1:27001 or
https://node.example/witan/. A --name or --dir on the command line overrides WITAN_RPC.

Run `witan help COMMAND` for a command's options and examples.";

impl Cli {
    /// Returns the parser with its help laid out as users see it.
    pub(crate) fn parser() -> clap::Command {
        help::arrange(Cli::command())
    }

    /// Reads a command line, the program's name first.
    ///
    /// # Errors
    /// If it is wrong, or asks for help.
    pub(crate) fn read(words: impl IntoIterator<Item = OsString>) -> Result<Cli, clap::Error> {
        let (command, words) = (Cli::command(), Vec::from_iter(words));
        let matches = without_empty_variables(help::arrange(command.clone()))
            .try_get_matches_from(&words)
            .map_err(|error| suggest::commands(&command, &words, error))?;
        let mut cli = Cli::from_arg_matches(&matches)?;
        let typed = |option: &str| matches.value_source(option) == Some(ValueSource::CommandLine);
        cli.global.rpc_is_typed = typed("rpc");
        let (path, flags) = ignored::typed_flags(&command, &matches);
        cli.global.typed = flags.iter().filter_map(|arg| arg.get_long()).map(str::to_owned).collect();
        // `witan testnet env` leaves a node of one network in WITAN_RPC: whoever names another network means that one.
        if !typed("rpc") && (typed("name") || typed("dir")) {
            cli.global.rpc.clear();
        }
        cli.warnings = ignored::flags(&command, &matches);
        if matches.value_source("dir") == Some(ValueSource::DefaultValue) {
            cli.warnings.extend(discovery::apply(&path, &mut cli.global));
        }
        cli.home = owner::home_of(&matches, &cli.global.dir.join(&cli.global.name));
        cli.warnings.extend(ignored::variables(&command, std::env::vars_os()));
        if let Command::Start(args) = &cli.command {
            cli.warnings.extend(args.overridden_settings());
        }
        Ok(cli)
    }
}

/// Whether a command line that is wrong asks for its error as JSON. Help is none, though it comes the same way.
pub(crate) fn wants_json(words: &[OsString], error: &clap::Error) -> bool {
    error.use_stderr() && words.iter().take_while(|word| *word != "--").any(|word| word == "--json")
}

/// The usage error of a command line, without the heading that the text form has.
pub(crate) fn misuse(error: &clap::Error) -> CliError {
    let text = error.render().to_string();
    CliError::Usage(text.strip_prefix("error: ").unwrap_or(&text).trim_end().to_owned())
}

/// The same command where an empty variable counts as none, as in shells.
fn without_empty_variables(command: clap::Command) -> clap::Command {
    let is_empty = |arg: &Arg| {
        let value = arg.get_env().and_then(std::env::var_os);
        value.is_some_and(|value| value.is_empty())
    };
    command
        .mut_args(|arg| if is_empty(&arg) { arg.env(None::<&'static str>) } else { arg })
        .mut_subcommands(without_empty_variables)
}

/// The commands.
#[derive(clap::Subcommand, Debug)]
pub(crate) enum Command {
    Dev(testnet::dev::Args),
    /// Run a test network on this machine, apply load and inject faults
    Testnet(testnet::Args),
    /// Create a node's home directory with its keys and configuration
    Init(init::Args),
    /// Run a node in the foreground
    Start(start::Args),
    Signer(signer::Args),
    /// Create, show, import and export key files, and list a node's public keys
    Keys(keys::Args),
    Token(token::Args),
    Genesis(genesis::Args),
    Config(config::Args),
    Doctor(doctor::Args),
    Status(status::StatusArgs),
    Peers(status::PeersArgs),
    /// Maintain a node's database
    Db(db::Args),
    Snapshot(snapshot::Args),
    /// Submit transactions and look up their status
    Tx(tx::Args),
    /// Read keys and account balances
    State(state::Args),
    Lock(lock::Args),
    Contract(contract::Args),
    /// Show shards, key placement and locks
    Shard(shard::Args),
    /// Show blocks, seals and epochs, and change the chain configuration
    Chain(chain::Args),
    Validator(validator::Args),
    /// Diagnose a network: report its health, or why it has stalled
    Explain(explain::Args),
    Export(export::Args),
    /// Verify a proof, block, seal, epoch, evidence or export offline
    Verify(verify::Args),
    /// Load keys and values from a file
    Import(import::Args),
    /// Benchmark throughput and latency on a temporary local network
    Bench(bench::Args),
    /// Simulate networks deterministically to check invariants or predict performance
    Sim(sim::Args),
    /// Print a shell completion script
    Completions(completions::Args),
    /// Generate man pages
    Man(man::Args),
}

/// Runs a command to its end.
///
/// # Errors
/// If the command fails.
fn dispatch(command: Command, context: &Context) -> Result<(), CliError> {
    match command {
        Command::Dev(args) => block_on(testnet::dev::run(args, context)),
        Command::Testnet(args) => block_on(testnet::run(args, context)),
        Command::Init(args) => init::run(&args, context),
        Command::Start(args) => start::run(&args, context.output),
        Command::Signer(args) => signer::run(args, context),
        Command::Keys(args) => keys::run(args, context),
        Command::Token(args) => block_on(token::run(args, context)),
        Command::Genesis(args) => genesis::run(args, context),
        Command::Config(args) => config::run(args, context),
        Command::Doctor(args) => block_on(doctor::run(&args, context)),
        Command::Status(_) => as_client(context, status::status(context)),
        Command::Peers(_) => as_client(context, status::peers(context)),
        Command::Db(args) => block_on(db::run(args, context)),
        Command::Snapshot(args) => snapshot::run(args, context),
        Command::Tx(args) => as_client(context, tx::run(args, context)),
        Command::State(args) => as_client(context, state::run(args, context)),
        Command::Lock(args) => as_client(context, lock::run(args, context)),
        Command::Contract(args) if args.is_client() => as_client(context, contract::run(args, context)),
        Command::Contract(args) => block_on(contract::run(args, context)),
        Command::Shard(args) => as_client(context, shard::run(args, context)),
        Command::Chain(args) => as_client(context, chain::run(args, context)),
        Command::Validator(args) => block_on(validator::run(args, context)),
        Command::Explain(args) => block_on(explain::run(args, context)),
        Command::Export(args) => {
            context.warn_if_incomplete();
            export::run(&args, context)
        }
        Command::Verify(args) => verify::run(&args, context),
        Command::Import(args) => as_client(context, import::run(args, context)),
        Command::Bench(args) => block_on(bench::run(args, context)),
        Command::Sim(args) => sim::run(&args, context),
        Command::Completions(args) => completions::run(&args, Cli::command(), context),
        Command::Man(args) => man::run(&args, Cli::parser(), context),
    }
}

/// Runs a command that may choose a node of the local network.
fn as_client(context: &Context, command: impl Future<Output = Result<(), CliError>>) -> Result<(), CliError> {
    let command = Box::pin(command);
    context.warn_if_incomplete();
    block_on(async {
        context.refresh_contacts().await;
        command.await
    })
}

/// Runs a whole command, as the owner of `home` if there is one.
pub(crate) fn run(command: Command, home: Option<&Path>, context: &Context) -> Result<(), CliError> {
    let needs_existing_home = !matches!(command, Command::Start(_) | Command::Init(_));
    match run_as_owner(command, home, context) {
        // The usual advice, to create a home, would not help a user who means the node at that URL.
        Err(CliError::Node(NodeError::NoHome { home, .. }))
            if needs_existing_home && context.is_typed("rpc") =>
        {
            Err(CliError::failed(format!(
                "this command works on a node's files, not over --rpc, and {} is not a node's home directory: run it on \
                 the node's machine, with --home DIR",
                home.display()
            )))
        }
        result => result,
    }
}

fn run_as_owner(command: Command, home: Option<&Path>, context: &Context) -> Result<(), CliError> {
    let Some(home) = home else { return dispatch(command, context) };
    let is_check =
        matches!(&command, Command::Config(args) if args.is_check()) || matches!(command, Command::Doctor(_));
    let user = owner::assume(home, is_check, context.output)?;
    #[cfg(target_os = "linux")]
    if user.is_some() && matches!(command, Command::Config(_) | Command::Doctor(_)) {
        owner::limit_reading(home).map_err(CliError::failed)?;
    }
    dispatch(command, context).map_err(|error| owner::explain(error, user))
}

#[cfg(test)]
mod tests;
