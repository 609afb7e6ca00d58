//! Finds validators by name, and prepares new ones.

use crate::error::CliError;
use std::path::Path;
use std::time::Duration;
use witan_node::home::Home;
use witan_node::keys::{self, Access};
use witan_rpc::{MembershipView, ValidatorEntry, ValidatorState};
use witan_testnet::local::Network;
use witan_types::genesis::GenesisValidator;
use witan_types::{Action, GroupId, Hash, NodeId, PublicKey};

const START_TIMEOUT: Duration = Duration::from_secs(60);

/// Finds a validator that is not leaving.
///
/// # Errors
/// If there is none with that name.
pub(crate) fn find<'a>(view: &'a MembershipView, name: &str) -> Result<&'a ValidatorEntry, CliError> {
    let staying = || view.validators.iter().filter(|entry| entry.state != ValidatorState::Leaving);
    staying().find(|entry| entry.validator.name == name).ok_or_else(|| {
        let names: Vec<&str> = staying().map(|entry| entry.validator.name.as_str()).collect();
        CliError::failed(format!("there is no validator {name:?}: the validators are {}", names.join(", ")))
    })
}

/// The action that adds a validator to some shards, or to all.
pub(crate) fn addition(
    view: &MembershipView,
    validator: GenesisValidator,
    shards: Option<Vec<u32>>,
) -> Action {
    let all = || view.groups.iter().map(|entry| entry.group.0).collect();
    let mut shards: Vec<GroupId> =
        shards.unwrap_or_else(all).into_iter().filter(|id| *id != 0).map(GroupId).collect();
    // Operators who list the same shards must approve the same bytes.
    shards.sort_unstable();
    shards.dedup();
    Action::AddValidator { validator, shards }
}

/// Prepares a node to become a validator, and returns its identity.
///
/// # Errors
/// If its files cannot be read or written.
pub(crate) async fn candidate(
    network: &mut Network,
    name: &str,
    dry_run: bool,
) -> Result<GenesisValidator, CliError> {
    let home = Home::new(&network.node(name)?.home);
    let key_path = Home::new(network.node(name)?.key_home()).validator_key_path();
    if !dry_run {
        network.mark_newcomer(name)?;
    }
    let key = ensure_key(network, name, &key_path, dry_run).await?;
    Ok(GenesisValidator {
        name: name.to_owned(),
        key,
        node: NodeId(Hash(public_key(&home.node_key_path())?.0)),
    })
}

/// Returns the key in a node's key file. If there is none, generates one and restarts the node to load it.
pub(crate) async fn ensure_key(
    network: &mut Network,
    name: &str,
    path: &Path,
    dry_run: bool,
) -> Result<PublicKey, CliError> {
    if path.exists() {
        return public_key(path);
    }
    let secret = keys::generate();
    if !dry_run {
        keys::write_plain(path, &secret)?;
        network.stop_signer(name).await?;
        restart_if_running(network, name).await?;
    }
    Ok(secret.public())
}

pub(crate) fn public_key(path: &Path) -> Result<PublicKey, CliError> {
    Ok(keys::inspect(path, Access::from_environment().map_err(CliError::failed)?)?.0)
}

pub(crate) async fn restart_if_running(network: &mut Network, name: &str) -> Result<(), CliError> {
    if network.is_running(name) {
        network.restart(name).await?;
        network.wait_answering(&[name.to_owned()], START_TIMEOUT).await?;
    }
    Ok(())
}
