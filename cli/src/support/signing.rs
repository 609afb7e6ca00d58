//! The signing key: a development account by its index, or a key file.

use crate::context::Context;
use crate::error::CliError;
use crate::support::nodes::Nodes;
use crate::support::remote::failed;
use std::path::Path;
use witan_node::keys::{self, Access, PasswordSource};
use witan_rpc::Writer;
use witan_types::{Account, Hash, PublicKey, SecretKey};

/// Connects a signer to all nodes that the command line means, so that it can fail over.
pub(crate) async fn writer(from: &str, context: &Context) -> Result<Writer, CliError> {
    Writer::connect(Nodes::find(context)?.into_clients(), find(from, context)?).await.map_err(failed)
}

/// The key that `--from` means: an index into the development accounts of the local network, or the path of a key
/// file, whose password is asked for if it has one.
///
/// # Errors
/// If there is no such account or file.
pub(crate) fn find(from: &str, context: &Context) -> Result<SecretKey, CliError> {
    match account_index(from) {
        Some(index) => development_account(index, "--from ", context),
        None => Ok(keys::load_with(Path::new(from), &PasswordSource::choose(None), access()?)?),
    }
}

/// The public key of a development account or a key file, which needs no password. `option` precedes it in errors.
///
/// # Errors
/// As [`find`].
pub(crate) fn find_public(text: &str, option: &str, context: &Context) -> Result<PublicKey, CliError> {
    match account_index(text) {
        Some(index) => Ok(development_account(index, option, context)?.public()),
        None => Ok(keys::inspect(Path::new(text), access()?)?.0),
    }
}

/// The account of an address, or of a development account or key file; `option` is what stands before it on the command
/// line.
pub(crate) fn find_account(text: &str, option: &str, context: &Context) -> Result<Account, CliError> {
    match text.parse() {
        Ok(account) => Ok(account),
        Err(_) if account_index(text).is_some() || Path::new(text).exists() => {
            find_public(text, option, context).map(Account)
        }
        Err(error) if text.starts_with("witan1") => Err(CliError::Usage(format!("{error}"))),
        Err(_) => Err(CliError::Usage(format!(
            "{option}{text:?} is neither an address (witan1...), a development account's index nor a key file"
        ))),
    }
}

fn account_index(text: &str) -> Option<usize> {
    text.parse().ok().filter(|_| !Path::new(text).exists())
}

fn access() -> Result<Access, CliError> {
    Access::from_environment().map_err(CliError::failed)
}

pub(crate) fn development_account(
    index: usize,
    option: &str,
    context: &Context,
) -> Result<SecretKey, CliError> {
    let network = context.network().map_err(|error| {
        CliError::failed(format!(
            "{error}; {option}{index} refers to a development account of a local network: without one, pass a key file"
        ))
    })?;
    let accounts = &network.description().accounts;
    let account = accounts.get(index).ok_or_else(|| {
        let count = accounts.len();
        CliError::Usage(format!(
            "{option}{index}: the network has {count} development accounts, numbered from 0"
        ))
    })?;
    let seed: Hash = account.secret.parse().map_err(|_| {
        CliError::failed(format!(
            "the secret of account {index} in testnet.json is not 32 bytes of 0x-prefixed hex"
        ))
    })?;
    Ok(SecretKey::from_seed(seed.0))
}
