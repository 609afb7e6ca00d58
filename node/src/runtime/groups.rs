//! Selection of the hosted groups, and their recovery from disk.

use crate::FIRST_EPOCH;
use crate::config::{Config, Follow};
use crate::error::NodeError;
use crate::runtime::signing_records;
use std::path::Path;
use witan_ledger::{Directory, Limits, Store as _};
use witan_replica::{
    Effects, Group, Identity, MIN_BATCH_BYTES, MessageVerifier, Now, Open, open_group, open_group_screened,
};
use witan_storage::Storage;
use witan_types::{Genesis, GroupId, NodeId, Scheme, SecretKey, ValidatorIndex};

/// An opened group, ready to be added to the event loop.
#[derive(Debug)]
pub(crate) struct OpenGroup {
    pub(crate) group: Box<dyn Group>,
    pub(crate) verifier: MessageVerifier,
    pub(crate) effects: Effects,
}

/// The inputs for opening groups.
pub(crate) struct Opening<'a> {
    pub(crate) genesis: &'a Genesis,
    pub(crate) directory: &'a Directory,
    pub(crate) home: &'a Path,
    pub(crate) storage: &'a Storage,
    pub(crate) config: &'a Config,
    pub(crate) node: NodeId,
    /// The validator key, if genesis lists it.
    pub(crate) validator: Option<SecretKey>,
    pub(crate) now: Now,
}

impl Opening<'_> {
    /// Restores a group from disk. A validator whose consensus records are lost opens it without voting.
    pub(crate) fn open(&self, id: GroupId) -> Result<OpenGroup, NodeError> {
        let log = self.storage.consensus_log();
        let (records, stable) = (log.load(id, FIRST_EPOCH)?, log.stable(id, FIRST_EPOCH)?);
        let store = self.storage.ledger(id);
        let mut validator = self.membership(id);
        if validator.is_some() {
            signing_records::require_durable_syncs(std::env::consts::OS, self.genesis)?;
        }
        let newest = records.last().map(|(seq, _)| *seq);
        if validator.is_some() && signing_records::are_lost(self.home, &store, newest)? {
            tracing::error!(
                group = id.0,
                "this validator has signed in this epoch, but its consensus records are gone: it does not vote until \
                 the next epoch, because it could contradict its earlier votes"
            );
            validator = None;
        }
        let sealed = store.sealed_tip();
        if validator.is_some() && sealed < stable {
            tracing::warn!(
                group = id.0,
                sealed,
                stable,
                "the ledger lacks blocks that this validator's consensus records depend on: it fetches them, and votes again once it has them"
            );
        }
        let open = Open {
            genesis: self.genesis,
            group: id,
            identity: Identity { node: self.node, validator },
            store,
            records,
            stable,
            batches: log.batches(id, FIRST_EPOCH)?,
            mempool: mempool_limits(self.config),
            min_batch_bytes: MIN_BATCH_BYTES,
            seed: u64::from_le_bytes(first_bytes(&self.node)),
            scheme: Scheme::Ed25519,
        };
        let (group, verifier, effects) = match signing_records::needs_screening(self.home, self.genesis) {
            true => open_group_screened(open, self.now)?,
            false => open_group(open, self.now)?,
        };
        Ok(OpenGroup { group, verifier, effects })
    }

    /// Returns this node's index in a group and its key, if it is a member.
    fn membership(&self, id: GroupId) -> Option<(ValidatorIndex, SecretKey)> {
        let key = self.validator.as_ref()?;
        Some((self.directory.group(id)?.index_of(&key.public())?, key.clone()))
    }
}

fn first_bytes(node: &NodeId) -> [u8; 8] {
    node.0.0.first_chunk().copied().unwrap_or_default()
}

/// Returns the groups that a node hosts: the root group, the shards in which it is a validator, and those that it
/// follows.
///
/// # Errors
/// If the configuration names a shard that is not in genesis.
pub(crate) fn hosted(
    directory: &Directory,
    validator: Option<&SecretKey>,
    follow: &Follow,
) -> Result<Vec<GroupId>, NodeError> {
    if let Follow::Listed(listed) = follow
        && let Some(unknown) = listed.iter().find(|id| !directory.shards().any(|group| group.0 == **id))
    {
        let groups = directory.shards().map(|group| group.0).collect();
        return Err(NodeError::NoGroup { unknown: *unknown, groups });
    }
    let is_own = |group: &GroupId| {
        let own = |key: &SecretKey| directory.members(*group).iter().any(|member| member.key == key.public());
        validator.is_some_and(own)
    };
    let votes = directory.shards().any(|group| is_own(&group));
    let follows = |group: &GroupId| match follow {
        Follow::Auto => !votes,
        Follow::All => true,
        Follow::Listed(listed) => listed.contains(&group.0),
    };
    let users = directory.shards().filter(|group| is_own(group) || follows(group));
    Ok(std::iter::once(GroupId::ROOT).chain(users).collect())
}

/// Returns the configured mempool limits.
pub(crate) fn mempool_limits(config: &Config) -> Limits {
    let size = |bytes: u64| usize::try_from(bytes).unwrap_or(usize::MAX);
    Limits {
        max_transactions: config.mempool.max_transactions as usize,
        max_bytes: size(config.mempool.max_bytes),
        max_per_signer: config.mempool.max_per_signer as usize,
    }
}

#[cfg(test)]
pub(crate) mod tests;
