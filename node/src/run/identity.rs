//! The startup check of a node's keys against the validators that its own ledger lists.

use crate::error::NodeError;
use witan_ledger::Directory;
use witan_ledger::directory::Validator;
use witan_types::{NodeId, PublicKey};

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
