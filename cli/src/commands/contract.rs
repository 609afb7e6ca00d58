//! `witan contract`: creates, checks, deploys, calls and inspects contracts.

mod events;
mod module;
mod project;
mod query;
mod send;
pub(super) mod show;
mod values;

use crate::context::Context;
use crate::error::CliError;
use serde_json::json;
use std::path::PathBuf;

const EXAMPLE: &str = "\
Example:
  witan contract new counter                           Write a Rust project
  witan contract check token.wasm
  witan contract deploy token.wasm --arg u128:1000     Prints the contract's address
  witan contract call witan1... transfer --arg account:1 --arg u128:5
  witan contract query witan1... balance --arg account:1 --returns u128
  witan contract events witan1... --all

Fuel and withdrawals are estimated unless you pass them. `witan tx send` submits several calls as one atomic
transaction. Exits 1 if a deploy, a call, an upgrade or a query fails.";

/// Create, deploy and call WebAssembly contracts.
#[derive(clap::Args, Debug)]
#[command(after_help = EXAMPLE)]
pub(crate) struct Args {
    #[command(subcommand)]
    what: What,
}

#[derive(clap::Subcommand, Debug)]
enum What {
    /// Write a Rust project with a working contract and its tests
    #[command(after_help = "Example:\n  witan contract new counter")]
    New {
        /// Directory to create; it must be empty if it exists
        #[arg(value_name = "DIR")]
        folder: PathBuf,
    },
    /// Check offline that a module is a valid contract, and list its methods
    #[command(after_help = "Example:\n  witan contract check token.wasm")]
    Check {
        /// WebAssembly module
        file: PathBuf,
    },
    /// Deploy a module, and run its _init with the input
    #[command(after_help = "Example:\n  witan contract deploy token.wasm --arg u128:1000\n  \
        witan contract deploy escrow.wasm --final --salt 1")]
    Deploy(send::Deploy),
    /// Call a method in a transaction
    #[command(
        after_help = "Example:\n  witan contract call witan1... transfer --arg account:1 --arg u128:5\n  \
        witan contract call witan1... bid --deposit 100 --from 2"
    )]
    Call(send::Call),
    /// Run a read-only method on one node, without a transaction or a proof
    #[command(
        after_help = "Example:\n  witan contract query witan1... balance --arg account:1 --returns u128"
    )]
    Query(query::Args),
    /// Replace a contract's code as its admin, and run the new code's _migrate with the input
    #[command(after_help = "Example:\n  witan contract upgrade witan1... token.wasm")]
    Upgrade(send::Upgrade),
    /// Show a contract's code hash, admin, balance and methods
    #[command(after_help = "Example:\n  witan contract show witan1...")]
    Show(show::Args),
    /// Print a contract's events until Ctrl-C; with --json, one document per line
    #[command(after_help = "Example:\n  witan contract events witan1...\n  \
        witan contract events witan1... --all --limit 10 --fields account,account,u128")]
    Events(events::Args),
    /// Print typed arguments as hex, for the input of an op in `witan tx send`
    #[command(after_help = "Example:\n  witan contract encode account:1 u128:5")]
    Encode {
        #[arg(required = true, value_name = "TYPE:VALUE", help = values::ARGUMENT_HELP)]
        args: Vec<String>,
    },
}

/// Runs a subcommand.
///
/// # Errors
/// If it fails, or the contract does.
pub(crate) async fn run(args: Args, context: &Context) -> Result<(), CliError> {
    match args.what {
        What::New { folder } => project::create(&folder, context),
        What::Check { file } => module::check(&file, context),
        What::Deploy(args) => args.run(context).await,
        What::Call(args) => args.run(context).await,
        What::Query(args) => query::run(&args, context).await,
        What::Upgrade(args) => args.run(context).await,
        What::Show(args) => show::run(&args, context).await,
        What::Events(args) => events::run(&args, context).await,
        What::Encode { args } => {
            let input = witan_rpc::encoding::write_hex(&values::encode(&args, context)?);
            context.output.result(&json!({ "input": input }), || input.clone());
            Ok(())
        }
    }
}

impl Args {
    /// Whether the subcommand talks to a node.
    pub(crate) fn is_client(&self) -> bool {
        !matches!(self.what, What::New { .. } | What::Check { .. } | What::Encode { .. })
    }
}
