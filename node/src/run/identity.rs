//! The startup check of a node's keys against the validators that its own ledger lists.

use crate::config::Config;
use crate::error::NodeError;
use crate::home::Home;
use crate::signer::client::Endpoint;
use crate::signer::known_keys;
use std::time::Duration;
use witan_ledger::Directory;
use witan_ledger::directory::Validator;
use witan_types::{Hash, NodeId, PublicKey, SecretKey};

/// The time that a start waits for its signer, with and without a record of the signer's keys.
const KNOWN_SIGNER_WAIT: Duration = Duration::from_secs(1);
const NEW_SIGNER_WAIT: Duration = Duration::from_secs(10);

/// Refuses a home that has both a signer and a validator secret, which would defeat the signer.
pub(super) fn require_no_secret(home: &Home, config: &Config) -> Result<(), NodeError> {
    let paths = [home.validator_key_path(), home.next_validator_key_path()];
    match paths.iter().find(|path| config.signer.address.0.is_some() && path.exists()) {
        None => Ok(()),
        Some(path) => Err(NodeError::Signer(format!(
            "signer.address is set, but {} exists: delete that file once the signer has the key, or set \
             signer.address to \"off\"",
            path.display()
        ))),
    }
}

/// Returns the signer's keys. The recorded ones stand in while it is unreachable or holds the wrong key.
pub(super) fn remote_keys(
    home: &Home,
    signer: &Endpoint,
    directory: &Directory,
    node: NodeId,
    is_newcomer: bool,
) -> Result<Vec<SecretKey>, NodeError> {
    let known = known_keys::read(home)?;
    tracing::info!(%signer, "asking the signer for its public keys");
    let reported = signer.fetch_keys(if known.is_some() { KNOWN_SIGNER_WAIT } else { NEW_SIGNER_WAIT });
    let listed = directory.validators().iter().find(|it| it.node == node && !is_newcomer);
    let lacks_key = |keys: &[PublicKey]| listed.is_some_and(|it| !keys.contains(&it.key));
    let reported = reported.and_then(|keys| match listed.filter(|_| lacks_key(&keys)) {
        Some(it) => Err(format!(
            "it does not hold {}, which the ledger lists for {}. If that key has been rotated, set node.newcomer = true",
            Hash(it.key.0),
            it.name
        )),
        None => Ok(keys),
    });
    let keys = match (reported, known) {
        (Ok(keys), known) => {
            if let Some(lost) = known
                .as_ref()
                .filter(|known| !known.iter().any(|key| keys.contains(key)))
                .and_then(|known| known.first())
            {
                tracing::warn!(%signer, expected = %Hash(lost.0), "the signer holds a different validator key than this node had recorded");
            }
            if known.as_ref() != Some(&keys) {
                known_keys::write(home, &keys);
            }
            keys
        }
        (Err(why), Some(known)) if !lacks_key(&known) => {
            tracing::warn!(%signer, why, "the signer is unusable: starting with the recorded public keys");
            known
        }
        (Err(why), Some(_)) => {
            let text = format!(
                "keys/validator.pub lacks the key that the ledger lists, and {signer} is unusable: {why}"
            );
            return Err(NodeError::Signer(text));
        }
        (Err(why), None) => {
            let text = format!(
                "a node's first start with a signer needs its public keys, but {signer} is unusable: {why}"
            );
            return Err(NodeError::Signer(text));
        }
    };
    Ok(keys.into_iter().map(SecretKey::remote).collect())
}

/// Returns whether the node may sign as a validator. A newcomer's ledger may predate its keys, so it is never refused.
///
/// # Errors
/// If a permissioned network does not list the node, or a validator has only one of its two listed keys.
pub(super) fn check(
    directory: &Directory,
    node: NodeId,
    keys: &[PublicKey],
    is_newcomer: bool,
) -> Result<bool, NodeError> {
    let has_key = |entry: &&Validator| keys.contains(&entry.key);
    let validators = || directory.validators().iter();
    if is_newcomer || validators().filter(has_key).any(|entry| entry.node == node) {
        return Ok(!keys.is_empty());
    }
    if directory.admitted().is_some_and(|admitted| !admitted.contains(&node)) {
        return Err(NodeError::NotAdmitted { node });
    }
    if let Some(listed) = validators().find(|entry| entry.node == node) {
        return Err(NodeError::NoValidatorKey { name: listed.name.clone() });
    }
    if let Some(listed) = validators().find(has_key) {
        return Err(NodeError::OtherNode { listed: listed.node, own: node });
    }
    if !keys.is_empty() {
        tracing::warn!(
            "the network does not list this validator key: running as a non-voting follower until it is added"
        );
    }
    Ok(false)
}
