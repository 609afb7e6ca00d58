//! `witan signer init`: creates a signer's home, adds the genesis to one, or replaces a lost state.

use super::HomeArg;
use crate::context::Context;
use crate::error::CliError;
use crate::files;
use crate::support::genesis;
use crate::support::keys::{KeyReport, Protection};
use serde_json::json;
use std::path::PathBuf;
use witan_node::NodeError;
use witan_node::keys::{self, Access};
use witan_node::signer::SignerHome;
use witan_types::ChainId;

const EXAMPLE: &str = "\
Example:
  witan signer init --home signer --chain genesis.json --key node/keys/validator.key
  witan signer init --home signer                         Create a new key before the genesis file exists
  witan signer init --home signer --chain genesis.json    Add the genesis, or create a new key for an existing chain
  witan signer init --home signer --new-state             After the loss of data/state: see docs/signer.md

Keys are encrypted with a password by default. If --chain names a development network, they are stored
unencrypted unless a password file is given.";

/// Create a signer's home directory with its keys and state.
#[derive(clap::Args, Debug)]
#[command(after_help = EXAMPLE)]
pub(super) struct Args {
    #[command(flatten)]
    home: HomeArg,
    /// Genesis file of the one chain to serve; it is copied into the home directory
    #[arg(long, value_name = "GENESIS")]
    chain: Option<PathBuf>,
    /// Copy this validator key file instead of creating a key
    #[arg(long, value_name = "FILE")]
    key: Option<PathBuf>,
    /// Replace a lost state with an empty one, which forgets all earlier signatures
    #[arg(long, conflicts_with_all = ["chain", "key"])]
    new_state: bool,
    #[command(flatten)]
    protection: Protection,
}

pub(super) fn run(args: &Args, context: &Context) -> Result<(), CliError> {
    let home = SignerHome::new(&args.home.home);
    let (paths, root) = (home.files(), args.home.home.display());
    let has_keys = home.identity_path().exists() && paths.validator_key_path().exists();
    if args.new_state {
        return replace_state(&home, has_keys, context);
    }
    let is_completing = has_keys && args.chain.is_some() && args.key.is_none();
    let key_paths = [paths.validator_key_path(), home.identity_path()].into_iter().filter(|_| !is_completing);
    if let Some(path) =
        key_paths.chain([paths.node_key_path(), paths.genesis_path()]).find(|path| path.exists())
    {
        return Err(NodeError::Exists { path }.into());
    }
    let file = args.chain.as_deref().map(|path| genesis::read(path, context.output)).transpose()?;
    let reports = match is_completing {
        true => read_keys(&home)?,
        false => create_keys(&home, args, file.as_ref().is_some_and(|file| file.genesis.devnet))?,
    };
    if let Some(file) = &file {
        add_chain(&home, file.genesis.chain())?;
        files::create(&paths.genesis_path(), file.text(), 0o600)?;
    }
    let chain = file.map(|file| file.genesis.chain().to_string());
    context.output.result(&json!({ "home": paths.root(), "chain": chain, "keys": reports }), || {
        let verb = if is_completing { "Added the genesis to" } else { "Created" };
        let next = match (&chain, home.state_path().exists()) {
            (None, _) => format!("init --home {root} --chain genesis.json"),
            (Some(_), true) => format!("start --home {root}"),
            (Some(_), false) => format!(
                "init --home {root} --new-state\nThese keys may have signed before, so first read \"If the \
                 signer's state is lost\" in docs/signer.md."
            ),
        };
        let original = args
            .key
            .as_ref()
            .map(|key| format!("Delete {} before the node uses the signer.\n", key.display()));
        format!(
            "{verb} {root}\n\n{}\n{}Next, run: witan signer {next}",
            KeyReport::table(&reports),
            original.unwrap_or_default()
        )
    });
    if reports.iter().any(|key| !key.encrypted) {
        context
            .output
            .note("warning: the keys are stored unencrypted; use them only on a development network");
    }
    Ok(())
}

/// The file that marks keys that no signer has run with. It is outside `keys/`, so a restored backup lacks it.
fn unused_marker(home: &SignerHome) -> PathBuf {
    home.files().data_path().join("NEW")
}

/// Creates the first state. Restored keys get none, because only `--new-state` may forget signatures.
fn add_chain(home: &SignerHome, chain: ChainId) -> Result<(), CliError> {
    let marker = unused_marker(home);
    if !marker.exists() {
        return Ok(());
    }
    // An interrupted run may have created it.
    if !home.state_path().exists() {
        home.create_state(chain)?;
    }
    std::fs::remove_file(&marker)
        .map_err(|error| CliError::failed(format!("cannot remove {}: {error}", marker.display())))
}

fn create_keys(home: &SignerHome, args: &Args, is_devnet: bool) -> Result<[KeyReport; 2], CliError> {
    if args.key.as_ref().is_some_and(|path| path.ends_with("node.key")) {
        return Err(CliError::failed("a node keeps its node.key: pass its keys/validator.key as --key"));
    }
    let access = Access::from_environment().map_err(CliError::failed)?;
    let existing = args.key.as_deref().map(|path| keys::load_with(path, &args.protection.source(), access));
    let (key, password) =
        (existing.transpose()?.unwrap_or_else(keys::generate), args.protection.password(is_devnet)?);
    home.files().create()?;
    files::replace(&unused_marker(home), "")?;
    Ok([
        KeyReport::store("validator", &home.files().validator_key_path(), &key, password.as_ref())?,
        KeyReport::make("signer", &home.identity_path(), password.as_ref())?,
    ])
}

fn read_keys(home: &SignerHome) -> Result<[KeyReport; 2], CliError> {
    let access = Access::from_environment().map_err(CliError::failed)?;
    Ok([
        KeyReport::read("validator", &home.files().validator_key_path(), access)?,
        KeyReport::read("signer", &home.identity_path(), access)?,
    ])
}

fn replace_state(home: &SignerHome, has_keys: bool, context: &Context) -> Result<(), CliError> {
    let (root, path) = (home.files().root().display(), home.state_path());
    if !has_keys {
        return Err(CliError::failed(format!(
            "{root} lacks a signer's keys: restore keys/ and genesis.json first"
        )));
    }
    home.create_state(home.files().genesis()?.chain())?;
    context.output.result(&json!({ "state": path }), || {
        format!(
            "Created an empty state in {}. It cannot refuse what contradicts an earlier signature, so let only one \
             node use this signer, with its own consensus log.",
            path.display()
        )
    });
    Ok(())
}
