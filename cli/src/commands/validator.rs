//! `witan validator`: lists and changes the validators of a running network.

mod list;
mod local;
mod rejoin;

use crate::context::Context;
use crate::error::CliError;
use crate::support::document;
use crate::support::document::file::{read, refuse};
use crate::support::governance::{self, Options};
use crate::support::nodes::Nodes;
use crate::support::remote::failed;
use crate::support::validators::{addition, candidate, find};
use std::path::{Path, PathBuf};
use witan_light::Verifier;
use witan_rpc::{Client, MembershipView, ValidatorEntry};
use witan_types::genesis::GenesisValidator;
use witan_types::{Action, Hash, NodeId, PublicKey};

const EXAMPLE: &str = "\
Example:
  witan validator list
  witan validator add v4 --key 0x... --node 0x... --from operator.key
  witan validator remove v0 --dry-run
  witan validator rejoin --home /var/lib/witan

A change takes effect once enough operators have run the same command, each with their key. On a local network, omit
--from to sign with its development accounts and wait for the result.";

/// List, add, remove and replace validators, and rotate their keys.
#[derive(clap::Args, Debug)]
#[command(after_help = EXAMPLE)]
pub(crate) struct Args {
    #[command(subcommand)]
    what: What,
}

#[derive(clap::Subcommand, Debug)]
enum What {
    /// List the validators, each group's epoch, and the changes in progress
    #[command(after_help = "Example:\n  witan validator list")]
    List,
    /// Add a validator; it gets its vote once it has caught up
    #[command(
        after_help = "Example:\n  witan validator add v4 --key 0x... --node 0x... --from operator.key\n  \
        witan validator add n4    Promote a follower of the local network"
    )]
    Add {
        /// Name of the new validator
        #[arg(id = "validator", value_name = "NAME")]
        name: String,
        #[command(flatten)]
        keys: Keys,
        /// Shards that it joins, besides the root group [default: all]
        #[arg(long, value_name = "G,...", value_delimiter = ',')]
        shards: Option<Vec<u32>>,
        #[command(flatten)]
        options: Options,
    },
    /// Remove a validator from all groups; its process keeps running
    #[command(after_help = "Example:\n  witan validator remove v0 --from operator.key\n  \
        witan validator remove v0 --evidence evidence.json --from operator.key")]
    Remove {
        /// Name of the validator
        #[arg(id = "validator", value_name = "NAME")]
        name: String,
        /// Verify and cite its equivocation: the output of `witan chain evidence --json`
        #[arg(long, value_name = "FILE")]
        evidence: Option<PathBuf>,
        #[command(flatten)]
        options: Options,
    },
    /// Give a validator's seats to a new one, in one step that keeps the fault tolerance
    #[command(
        after_help = "Example:\n  witan validator replace v0 v4 --key 0x... --node 0x... --from operator.key"
    )]
    Replace {
        /// Name of the validator that leaves
        #[arg(id = "validator", value_name = "NAME")]
        name: String,
        /// Name of the new validator
        new_name: String,
        #[command(flatten)]
        keys: Keys,
        #[command(flatten)]
        options: Options,
    },
    /// Change a validator's validator key, its node key, or both
    #[command(after_help = "Example:\n  witan validator rotate-key v0 --key 0x... --from operator.key\n  \
        witan validator rotate-key n0    Generate and install a new key on the local network\n\n\
        The validator needs the new validator key in keys/validator-next.key, and a restart, before the change applies.")]
    RotateKey {
        /// Name of the validator
        #[arg(id = "validator", value_name = "NAME")]
        name: String,
        #[command(flatten)]
        keys: Keys,
        /// On a local network, generate a new node key instead of a new validator key
        #[arg(long, conflicts_with_all = ["key", "node"])]
        node_key: bool,
        /// Cancel its pending rotation or replacement, and keep its current keys
        #[arg(long, conflicts_with_all = ["key", "node", "node_key"])]
        cancel: bool,
        #[command(flatten)]
        options: Options,
    },
    /// Get a validator's vote back after it lost its signing records; needs no operator
    #[command(after_help = "Example:\n  witan validator rejoin --home /var/lib/witan")]
    Rejoin(rejoin::Args),
}

/// The public keys of a validator, as `witan keys list` prints them.
#[derive(clap::Args, Debug)]
struct Keys {
    /// Public validator key, from `witan keys list`
    #[arg(long, value_name = "HEX")]
    key: Option<Hash>,
    /// Public node key (the node ID), from `witan keys list`
    #[arg(long, value_name = "HEX")]
    node: Option<Hash>,
}

impl Keys {
    /// Returns the identity of a new validator. A node of a local network is given a key if it needs one.
    async fn identity(
        &self,
        name: &str,
        options: &Options,
        context: &Context,
    ) -> Result<GenesisValidator, CliError> {
        match (self.key, self.node, context.whole_network()) {
            (Some(key), Some(node), _) => {
                Ok(GenesisValidator { name: name.to_owned(), key: PublicKey(key.0), node: NodeId(node) })
            }
            (None, None, Some(mut network)) if network.node(name).is_ok() => {
                candidate(&mut network, name, options.dry_run).await
            }
            _ => Err(CliError::Usage(
                "pass the new validator's public keys with --key and --node: `witan keys list` prints them"
                    .into(),
            )),
        }
    }
}

/// Runs a command of `witan validator`.
///
/// # Errors
/// If the change is refused or fails.
pub(crate) async fn run(args: Args, context: &Context) -> Result<(), CliError> {
    match args.what {
        What::List => list::run(context).await,
        What::Add { name, keys, shards, options } => {
            let validator = keys.identity(&name, &options, context).await?;
            governance::run(&options, context, |view| Ok(addition(view, validator, shards))).await
        }
        What::Remove { name, evidence, options } => {
            let nodes = Nodes::find(context)?;
            let node = nodes.best(context).await?;
            let entry = find(&node.view, &name)?;
            let evidence = match evidence {
                Some(file) => evidence_against(&file, &entry.validator, &node.client).await?,
                None => Hash::default(),
            };
            retire(&nodes, entry, Action::RemoveValidator { place: entry.place, evidence }, &options, context)
                .await
        }
        What::Replace { name, new_name, keys, options } => {
            let view = Nodes::find(context)?.best(context).await?.view;
            let entry = find(&view, &name)?;
            let validator = keys.identity(&new_name, &options, context).await?;
            let action = Action::ReplaceValidator { place: entry.place, validator };
            retire(&Nodes::find(context)?, entry, action, &options, context).await
        }
        What::RotateKey { name, cancel: true, options, .. } => {
            let nodes = Nodes::find(context)?;
            let report = nodes.best(context).await?.report()?;
            let action = witan_planner::cancel_replacement(&report, &name).map_err(CliError::failed)?;
            governance::enact(&nodes, action, &options, context).await?.print(context);
            Ok(())
        }
        What::RotateKey { name, keys: Keys { key: None, node: None }, node_key, options, .. } => {
            local::rotate(&name, node_key, &options, context).await
        }
        What::RotateKey { name, keys, options, .. } => {
            let action = |view: &MembershipView| {
                let ValidatorEntry { place, validator: old, .. } = find(view, &name)?;
                let (key, node) =
                    (keys.key.map_or(old.key, |key| PublicKey(key.0)), keys.node.map_or(old.node, NodeId));
                Ok(Action::ReplaceValidator {
                    place: *place,
                    validator: GenesisValidator { key, node, ..old.clone() },
                })
            };
            governance::run(&options, context, action).await
        }
        What::Rejoin(args) => rejoin::run(&args, context).await,
    }
}

/// Enacts an action that takes a validator's seats away.
async fn retire(
    nodes: &Nodes,
    leaver: &ValidatorEntry,
    action: Action,
    options: &Options,
    context: &Context,
) -> Result<(), CliError> {
    local::keep_as_follower(nodes, leaver, &action, options, context).await?;
    governance::enact(nodes, action, options, context).await?.print(context);
    Ok(())
}

/// Verifies a file of evidence against a node's genesis, and returns the hash of an item that convicts `validator`.
///
/// # Errors
/// If the evidence is invalid, or none of it is against that validator.
async fn evidence_against(
    file: &Path,
    validator: &GenesisValidator,
    client: &Client,
) -> Result<Hash, CliError> {
    let text = read(file)?;
    let genesis = client.genesis().await.map_err(failed)?.genesis;
    let mut verifier = Verifier::new(&genesis).map_err(|error| refuse(file, &error))?;
    let items = document::read_with_epochs(text.text(), &mut verifier)
        .and_then(|document| document::evidence::items(&document, &verifier))
        .map_err(|error| refuse(file, &error))?;
    let against = items.iter().filter(|item| item.key.0 == validator.key.0);
    against.map(document::evidence::hash).min().ok_or_else(|| {
        CliError::failed(format!("{} has no evidence against the key of {}", file.display(), validator.name))
    })
}
