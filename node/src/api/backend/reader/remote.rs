//! Verified reads from the groups that this node does not host.

use super::Reader;
use crate::api::backend::views::{proved_entry, state_value};
use crate::remote::RemoteRead;
use futures::future::join_all;
use std::collections::BTreeMap;
use witan_ledger::{Entry, PortableStateProof};
use witan_rpc::RpcError;
use witan_rpc::parameter::At;
use witan_rpc::view::{ProofView, ReadPoint, StateValue};
use witan_types::{GroupId, Height, Key, Wire as _};

/// Maps `at` to a remote read height. `Latest` means `Sealed`, since only sealed state can be verified.
fn sealed_height(at: At) -> Option<Height> {
    match at {
        At::Latest | At::Sealed => None,
        At::Height(height) => Some(height),
    }
}

impl Reader {
    pub(crate) async fn read_entry_remote(
        &self,
        group: GroupId,
        key: &Key,
        at: At,
    ) -> Result<(ReadPoint, Option<Entry>), RpcError> {
        let (point, proof) = self.prove_remote(group, key, at).await?;
        Ok((point, proof.entry))
    }

    async fn prove_remote(
        &self,
        group: GroupId,
        key: &Key,
        at: At,
    ) -> Result<(ReadPoint, PortableStateProof), RpcError> {
        let mut read = self.ledgers.remote.state(group, std::slice::from_ref(key), sealed_height(at)).await?;
        let point = read.point(group);
        let proof = read.proofs.pop().ok_or_else(|| RpcError::internal("a remote read returned no value"))?;
        Ok((point, proof))
    }

    /// Reads a key of a remote group at its latest sealed block, or at a height within its proof window.
    pub(crate) async fn read_state_remote(
        &self,
        group: GroupId,
        key: &Key,
        at: At,
        prove: bool,
    ) -> Result<StateValue, RpcError> {
        let (point, portable) = self.prove_remote(group, key, at).await?;
        let mut value = state_value(key, proved_entry(&portable), point);
        value.proof = prove.then(|| ProofView::new(portable.encode()));
        Ok(value)
    }

    /// Reads those `keys` that belong to remote groups, in their given order and at one block per group.
    pub(crate) async fn read_all_remote(
        &self,
        keys: Vec<(&Key, GroupId)>,
        at: At,
    ) -> Result<BTreeMap<GroupId, RemoteRead>, RpcError> {
        let mut by_group: BTreeMap<GroupId, Vec<Key>> = BTreeMap::new();
        for (key, group) in keys {
            if self.ledgers.remote.has(group) {
                by_group.entry(group).or_default().push(key.clone());
            }
        }
        let read = |(group, keys): (GroupId, Vec<Key>)| async move {
            self.ledgers.remote.state(group, &keys, sealed_height(at)).await.map(|read| (group, read))
        };
        join_all(by_group.into_iter().map(read)).await.into_iter().collect()
    }
}
