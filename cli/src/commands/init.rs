//! `witan init`: makes the home of a node.

use crate::context::Context;
use crate::error::CliError;
use crate::files;
use crate::output::Output;
use crate::support::arguments::setting;
use crate::support::identity::Identity;
use crate::support::keys::{KeyReport, Protection};
use crate::support::{config, genesis};
use serde::Serialize;
use std::fmt::Write as _;
use std::path::PathBuf;
use witan_node::NodeError;
use witan_node::config::{Config, Overrides};
use witan_node::home::Home;
use witan_node::keys::Access;
use witan_types::{Genesis, Hash, PublicKey};

const EXAMPLE: &str = "\
Example:
  witan init --home /var/lib/witan --set node.name=v0      Create keys before the genesis file exists
  witan init --home /var/lib/witan --chain genesis.json    Add the genesis, or create a node for an existing chain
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
    /// Create no validator key: a remote signer holds this public key. Needs --set signer.address=ADDRESS
    #[arg(long, value_name = "HEX", conflicts_with = "follower")]
    signer_key: Option<Hash>,
    /// Write a setting to config.toml, such as node.name=v0; repeatable
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = setting)]
    settings: Vec<(String, String)>,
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
    /// The public file to send to others.
    identity: Option<PathBuf>,
}

/// Creates the home, or gives one that lacks it its genesis.
///
/// # Errors
/// If the folder holds a complete home, the genesis or a setting is invalid, or a file cannot be written.
pub(crate) fn run(args: &Args, context: &Context) -> Result<(), CliError> {
    let home = Home::new(&args.home);
    let is_completing =
        args.chain.is_some() && home.node_key_path().exists() && !home.genesis_path().exists();
    let taken = [home.node_key_path(), home.validator_key_path(), home.genesis_path(), home.config_path()];
    if let Some(path) = taken.into_iter().find(|path| path.exists() && !is_completing) {
        return Err(NodeError::Exists { path }.into());
    }
    // Everything is validated before the first file is written.
    let file = args.chain.as_deref().map(|path| genesis::read(path, context.output)).transpose()?;
    let genesis = file.as_ref().map(|file| &file.genesis);
    if genesis.is_some_and(|genesis| genesis.devnet) {
        context.output.warn(witan_node::genesis_file::DEVNET);
    }
    let keys = if is_completing { complete(&home, args)? } else { create(&home, args, genesis)? };
    if let Some(file) = &file {
        files::create(&home.genesis_path(), file.text(), 0o600)?;
    }
    let chain = genesis.map(|genesis| genesis.chain().to_string());
    let identity = Some(Identity::path(&home)).filter(|path| path.exists());
    let report = Report { home: args.home.clone(), chain, keys, identity };
    context.output.result(&report, || describe(&report, genesis, is_completing, context.output));
    Ok(())
}

fn sets_signer(args: &Args) -> bool {
    args.settings.iter().rfind(|(key, _)| key == "signer.address").is_some_and(|(_, value)| value != "off")
}

fn create(home: &Home, args: &Args, genesis: Option<&Genesis>) -> Result<Vec<KeyReport>, CliError> {
    let settings = config::edited(&Config::default().render(), &args.settings)?;
    match (args.signer_key, sets_signer(args)) {
        (Some(key), _) if PublicKey(key.0).is_of_small_order() => {
            return Err(CliError::failed(
                "--signer-key has a small order, so anyone can forge its signatures",
            ));
        }
        (Some(_), false) => return Err(CliError::failed("--signer-key needs --set signer.address=ADDRESS")),
        (None, true) if !args.follower => {
            return Err(CliError::failed(
                "a node with a signer has no validator key: pass the one that `witan signer init` printed as --signer-key",
            ));
        }
        _ => {}
    }
    let password = args.protection.password(genesis.is_some_and(|genesis| genesis.devnet))?;
    home.create()?;
    let node = KeyReport::make("node", &home.node_key_path(), password.as_ref())?;
    let validator = match args.signer_key {
        Some(key) => {
            witan_node::signer::record_keys(home, &[PublicKey(key.0)]);
            Some(KeyReport::remote("validator", PublicKey(key.0), home))
        }
        None if args.follower => None,
        None => Some(KeyReport::make("validator", &home.validator_key_path(), password.as_ref())?),
    };
    files::create(&home.config_path(), &settings, 0o600)?;
    let named = args.settings.iter().rfind(|(key, _)| key == "node.name").map(|(_, name)| name.clone());
    // Without a name of its own, a node gets one that no other has.
    let name = named
        .unwrap_or_else(|| format!("node-{}", hex::encode(node.key.0.first_chunk::<4>().unwrap_or(&[0; 4]))));
    let identity = Identity::new(name, validator.as_ref().map(|report| report.key), node.key);
    let text = serde_json::to_string_pretty(&identity).map_err(CliError::failed)?;
    files::replace(&Identity::path(home), &(text + "\n"))?;
    Ok(std::iter::once(node).chain(validator).collect())
}

fn complete(home: &Home, args: &Args) -> Result<Vec<KeyReport>, CliError> {
    if args.signer_key.is_some() {
        return Err(CliError::failed(
            "--signer-key applies only to a new home, and this one has its identity",
        ));
    }
    if sets_signer(args) && home.validator_key_path().exists() {
        return Err(CliError::failed(
            "this home has a validator key: move it with `witan signer init --key` before you set signer.address",
        ));
    }
    let access = Access::of(&home.config(&Overrides::default())?);
    let keys = KeyReport::of_home(home, access)?;
    if !args.settings.is_empty() {
        config::set(home, &args.settings)?;
    }
    Ok(keys)
}

fn describe(report: &Report, genesis: Option<&Genesis>, is_completing: bool, output: Output) -> String {
    let home = report.home.display();
    let verb = if is_completing { "Added the genesis to" } else { "Created" };
    let mut text = format!("{verb} {home}\n\n{}", KeyReport::table(&report.keys));
    match (&report.chain, genesis) {
        (Some(chain), Some(genesis)) => {
            let own = report.keys.get(1).map(|report| report.key);
            let listed = genesis.validators.iter().find(|validator| Some(validator.key) == own);
            let role =
                listed.map_or("a follower".into(), |it| format!("validator {}", it.name.escape_debug()));
            writeln!(
                text,
                "\nChain {chain} ({}). This node starts as {role}.",
                crate::output::lines([&genesis.name])
            )
            .ok();
            writeln!(
                text,
                "Name a seed in p2p.peers unless this is the first node, then run: witan start --home {home}"
            )
            .ok();
        }
        _ => {
            writeln!(
                text,
                "\nSend {home}/identity.json, which holds no secret, to the author of the genesis file."
            )
            .ok();
            writeln!(text, "Then run: witan init --home {home} --chain genesis.json").ok();
        }
    }
    if report.keys.iter().any(|key| !key.encrypted && !key.remote) {
        output.note("warning: the keys are stored unencrypted; use them only on a development network");
    }
    text
}
