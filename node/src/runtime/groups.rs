//! Selection of the hosted groups, and their recovery from disk.

use crate::config::{Config, Follow};
use crate::error::NodeError;
use crate::log_keys::{LOG_EPOCH, StoredLog, read_log};
use crate::runtime::signing_records;
use std::path::Path;
use std::sync::Arc;
use witan_ledger::{Directory, Limits, Store as _};
use witan_replica::{
    Credentials, Effects, Group, Identity, MIN_BATCH_BYTES, MessageVerifier, Now, Open, open_member,
};
use witan_storage::{Storage, marker};
use witan_types::{Genesis, GroupId, NodeId, Scheme, SecretKey};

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
    pub(crate) directory: Arc<Directory>,
    pub(crate) home: &'a Path,
    pub(crate) storage: &'a Storage,
    pub(crate) config: &'a Config,
    pub(crate) node: NodeId,
    /// The validator keys: two during a rotation.
    pub(crate) keys: &'a [SecretKey],
    pub(crate) now: Now,
}

impl Opening<'_> {
    /// Restores a group from disk. A validator whose consensus records are lost opens it without voting.
    pub(crate) fn open(&self, id: GroupId) -> Result<OpenGroup, NodeError> {
        let log = self.storage.consensus_log();
        let (StoredLog { head, records }, stable) = (read_log(self.storage, id)?, log.stable(id, LOG_EPOCH)?);
        let (store, keys) =
            (self.storage.ledger(id), if self.directory.is_retired(id) { &[] } else { self.keys });
        if self.directory.hosts(id).contains(&self.node) && !keys.is_empty() {
            signing_records::require_durable_syncs(std::env::consts::OS, self.genesis)?;
        }
        let newest =
            records.last().map(|(seq, _)| *seq).max(head.as_ref().and_then(witan_replica::LogHead::position));
        let lost = if keys.is_empty() { None } else { signing_records::lost(self.home, &store, newest)? };
        // The ledger is always the current shard's, so no marker excuses a loss that it shows.
        let is_witnessed = store.recorded(LOG_EPOCH)? > newest.unwrap_or(0);
        let foundings = if is_witnessed { Vec::new() } else { marker::foundings(self.home, id)? };
        let sealed = store.sealed_tip();
        if !keys.is_empty() && lost.is_none() && sealed < stable {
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
            identity: Identity { node: self.node, validator: None },
            store,
            records,
            stable,
            batches: log.batches(id, LOG_EPOCH)?,
            mempool: mempool_limits(self.config),
            min_batch_bytes: MIN_BATCH_BYTES,
            seed: u64::from_le_bytes(first_bytes(&self.node)),
            scheme: Scheme::Ed25519,
        };
        let credentials = Credentials {
            keys: keys.to_vec(),
            head,
            lost,
            screens: signing_records::needs_screening(self.home, self.genesis),
            entropy: rand::random(),
            directory: Arc::clone(&self.directory),
        };
        let marked = marker::highest_epoch(self.home, id, LOG_EPOCH)?.unwrap_or(LOG_EPOCH);
        let credentials = credentials.after_foundings(id, &foundings).after_epoch(marked);
        let (group, verifier, effects) = open_member(open, credentials, self.now)?;
        Ok(OpenGroup { group, verifier, effects })
    }
}

fn first_bytes(node: &NodeId) -> [u8; 8] {
    node.0.0.first_chunk().copied().unwrap_or_default()
}

/// Returns the groups that a node hosts: the root group, the shards in which it is a validator, and those that it
/// follows.
///
/// # Errors
/// If the configuration names a shard that the directory lacks.
pub(crate) fn hosted(
    directory: &Directory,
    validator: Option<NodeId>,
    follow: &Follow,
) -> Result<Vec<GroupId>, NodeError> {
    if let Follow::Listed(listed) = follow
        && let Some(unknown) = listed.iter().find(|id| directory.stage(GroupId(**id)).is_none())
    {
        let groups = directory.shards().map(|group| group.0).collect();
        return Err(NodeError::NoGroup { unknown: *unknown, groups });
    }
    let is_own = |group: &GroupId| validator.is_some_and(|node| directory.hosts(*group).contains(&node));
    let users =
        directory.shards().filter(|group| is_own(group) || follows(directory, validator, follow, *group));
    Ok(std::iter::once(GroupId::ROOT).chain(users).collect())
}

/// Whether the configuration asks a node to host a shard.
pub(crate) fn follows(
    directory: &Directory,
    validator: Option<NodeId>,
    follow: &Follow,
    group: GroupId,
) -> bool {
    match follow {
        Follow::Auto => {
            !validator.is_some_and(|node| directory.shards().any(|it| directory.hosts(it).contains(&node)))
        }
        Follow::All => true,
        Follow::Listed(listed) => listed.contains(&group.0),
    }
}

/// Whether a retired shard's ledger has history to serve, and all of it. A node that was behind when the shard retired can
/// never fetch the rest, and must ask other nodes.
pub(crate) fn has_whole_history(
    directory: &Directory,
    group: GroupId,
    has_handoff: impl Fn(u32) -> bool,
) -> bool {
    let mut losses =
        directory.moves().filter(|it| it.plan.source == group && it.stage.has_moved()).peekable();
    losses.peek().is_some() && losses.all(|it| has_handoff(it.plan.id))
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
