//! The signing key: a development account by its index, or a key file.

use crate::context::Context;
use crate::error::CliError;
use crate::support::nodes::Nodes;
use crate::support::remote::failed;
use crate::support::text::plural;
use std::path::{Path, PathBuf};
use witan_node::keys::{self, Access, PasswordSource};
use witan_rpc::Writer;
use witan_testnet::local::LocalError;
use witan_types::{Account, Hash, PublicKey, SecretKey};

/// The flag of the commands that sign with a key file.
#[derive(clap::Args, Clone, Debug, Default)]
pub(crate) struct PasswordFile {
    /// Read the password of the --from key from the first line of this file instead of prompting
    #[arg(long, global = true, value_name = "FILE")]
    password_file: Option<PathBuf>,
}

/// Connects a signer to all nodes that the command line means, so that it can fail over.
pub(crate) async fn writer(
    from: &str,
    password: &PasswordFile,
    context: &Context,
) -> Result<Writer, CliError> {
    Writer::connect(Nodes::find(context)?.into_clients(), find(from, password, context)?)
        .await
        .map_err(failed)
}

/// The key that `--from` means: an index into the development accounts of the local network, or the path of a key
/// file, whose password is asked for if it has one.
///
/// # Errors
/// If there is no such account or file.
pub(crate) fn find(from: &str, password: &PasswordFile, context: &Context) -> Result<SecretKey, CliError> {
    match account_index(from) {
        Some(index) => development_account(index, "--from ", context),
        None => {
            let source = PasswordSource::choose(password.password_file.as_deref());
            Ok(keys::load_with(Path::new(from), &source, access()?)?)
        }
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
        let is_missing = matches!(error, CliError::Local(LocalError::Missing { .. }));
        // A new local network would not help a user who has named a node.
        CliError::failed(if is_missing && context.rpcs().next().is_some() {
            format!(
                "pass a key file with {option}FILE: development account {index} exists only on a local network. \
                 `witan keys new --out FILE` creates a key"
            )
        } else {
            format!(
                "{error}; {option}{index} refers to a development account of a local network: without one, pass a key file"
            )
        })
    })?;
    let accounts = &network.description().accounts;
    let account = accounts.get(index).ok_or_else(|| {
        let count = plural(accounts.len(), "development account");
        CliError::Usage(format!("{option}{index}: the network has {count}, numbered from 0"))
    })?;
    let seed: Hash = account.secret.parse().map_err(|_| {
        CliError::failed(format!(
            "the secret of account {index} in testnet.json is not 32 bytes of 0x-prefixed hex"
        ))
    })?;
    Ok(SecretKey::from_seed(seed.0))
}
