//! `witan init`: makes the home of a node.

use crate::commands::genesis;
use crate::commands::keys::{KeyReport, Protection};
use crate::context::Context;
use crate::error::CliError;
use crate::output::Output;
use serde::Serialize;
use std::fmt::Write as _;
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use witan_node::NodeError;
use witan_node::config::Config;
use witan_node::home::Home;
use witan_types::Genesis;

const EXAMPLE: &str = "\
Example:
  witan init --home /var/lib/witan                         Create keys before the genesis file exists
  witan init --home /var/lib/witan --chain genesis.json    Create a node for an existing chain
  witan init --home /srv/follower --chain genesis.json --follower

Keys are encrypted with a password by default. If --chain names a development network, they are stored
unencrypted unless a password file is given.";

/// Create a node's home directory with its keys and configuration.
#[derive(clap::Args, Debug)]
#[command(after_help = EXAMPLE)]
pub(crate) struct Args {
    /// Home directory to create
    #[arg(long, default_value = "witan-home", env = "WITAN_HOME", hide_env_values = true)]
    home: PathBuf,
    /// Genesis file of the chain to join; it is copied into the home directory
    #[arg(long, value_name = "GENESIS")]
    chain: Option<PathBuf>,
    /// Create no validator key: the node follows the chain without voting
    #[arg(long)]
    follower: bool,
    #[command(flatten)]
    protection: Protection,
}

/// What was made.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Report {
    home: PathBuf,
    chain: Option<String>,
    keys: Vec<KeyReport>,
}

/// Makes the home.
///
/// # Errors
/// If the folder holds a home already, the genesis is no genesis, or a file can't be written.
pub(crate) fn run(args: &Args, context: &Context) -> Result<(), CliError> {
    let home = Home::new(&args.home);
    let taken = [home.node_key_path(), home.validator_key_path(), home.genesis_path(), home.config_path()];
    if let Some(path) = taken.into_iter().find(|path| path.exists()) {
        return Err(NodeError::Exists { path }.into());
    }
    // All that can be refused is, before the first file.
    let file = args.chain.as_deref().map(|path| genesis::read(path, context.output)).transpose()?;
    let genesis = file.as_ref().map(|file| &file.genesis);
    let plain = genesis.is_some_and(|genesis| genesis.devnet);
    let password = args.protection.password(plain)?;
    home.create()?;
    let mut keys = vec![KeyReport::make("node", &home.node_key_path(), password.as_ref())?];
    if !args.follower {
        keys.push(KeyReport::make("validator", &home.validator_key_path(), password.as_ref())?);
    }
    write_new(&home.config_path(), &Config::default().render())?;
    if let Some(file) = &file {
        write_new(&home.genesis_path(), file.text())?;
    }
    let chain = genesis.map(|genesis| genesis.chain().to_string());
    let report = Report { home: args.home.clone(), chain, keys };
    context.output.result(&report, || describe(&report, genesis, context.output));
    Ok(())
}

fn describe(report: &Report, genesis: Option<&Genesis>, output: Output) -> String {
    let home = report.home.display();
    let mut text = format!("Created {home}\n\n{}", KeyReport::table(&report.keys));
    match (&report.chain, genesis) {
        (Some(chain), Some(genesis)) => {
            write!(text, "\nChain {chain} ({}).\n", genesis.name).ok();
            writeln!(text, "Add peers to {home}/config.toml, then run: witan start --home {home}").ok();
        }
        _ => {
            text.push_str(match report.keys.len() {
                1 => "\nFor a permissioned network, send the public key to the author of the genesis file, who \
                 adds it to followers.\n",
                _ => "\nSend the public keys to the author of the genesis file: the validator key goes in \
                 validators[].key,\nand the node key in validators[].node. ",
            });
            writeln!(text, "Then put genesis.json into {home} and run: witan start --home {home}").ok();
        }
    }
    if report.keys.iter().any(|key| !key.encrypted) {
        output.note("warning: the keys are stored unencrypted; use them only on a development network");
    }
    text
}

fn write_new(path: &Path, text: &str) -> Result<(), CliError> {
    let file = std::fs::OpenOptions::new().write(true).create_new(true).mode(0o600).open(path);
    file.and_then(|mut file| file.write_all(text.as_bytes()))
        .map_err(|error| CliError::failed(format!("can't write {}: {error}", path.display())))
}
