//! Verified reads from the groups that this node does not host, or has yet to catch up with.

use super::Reader;
use crate::api::backend::errors::catching_up;
use crate::api::backend::views::{proved_entry, state_value};
use crate::remote::{RemoteRead, slot_moving};
use futures::future::join_all;
use std::collections::BTreeMap;
use witan_ledger::{Entry, PortableStateProof, Store as _};
use witan_replica::Withheld;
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
    /// Whether a read of keys goes to the group's members.
    pub(crate) fn forwards(&self, group: GroupId, at: At) -> bool {
        if self.ledgers.remote.has(group) {
            return true;
        } else if group == GroupId::ROOT {
            return false;
        }
        let floor = self.ledgers.remote.read_floor(group);
        match (self.ledgers.stores.verdicts().may_serve_latest(group), at) {
            (Err(Withheld::Abandoned), _) => false,
            // A client may read again at the height of a forwarded answer.
            (_, At::Height(height)) => height <= floor && self.own_height(group, At::Latest) < height,
            // A ledger that has caught up waits until it reaches the floor. Each forwarded read would raise that again.
            (verdict, _) => verdict.is_err(),
        }
    }

    /// Like [`Reader::forwards`], for a proved read. Verifiers refuse a current value from an epoch that has ended.
    pub(super) fn forwards_proof(&self, group: GroupId, at: At) -> bool {
        if matches!(at, At::Height(_)) {
            return self.forwards(group, at);
        }
        let open = self.ledgers.directory().record(group).filter(|it| it.is_open).map(|it| it.terms.epoch());
        let sealed = self.ledgers.stores.find(group, |store| store.outcome(store.sealed_tip()));
        self.forwards(group, At::Sealed) || sealed.is_some_and(|it| it.height > 0 && Some(it.epoch) < open)
    }

    fn own_height(&self, group: GroupId, at: At) -> Height {
        self.ledgers.stored_point(group, at).map_or(0, |point| point.height)
    }

    async fn forward(&self, group: GroupId, keys: &[Key], at: At) -> Result<RemoteRead, RpcError> {
        let read = self.ledgers.remote.state(group, keys, sealed_height(at));
        if self.ledgers.remote.has(group) {
            return read.await;
        }
        // A client may have seen this node's own blocks, so an older answer will not do.
        let own = self.own_height(group, at);
        match read.await {
            Ok(read) if read.height >= own => Ok(read),
            Err(error) if error == slot_moving() => Err(error),
            _ => self.ledgers.require_readable(group).and(Err(catching_up(group))),
        }
    }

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
        let mut read = self.forward(group, std::slice::from_ref(key), at).await?;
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

    /// Reads those `keys` whose reads are forwarded, in their given order and at one block per group.
    pub(crate) async fn read_all_remote(
        &self,
        keys: Vec<(&Key, GroupId)>,
        at: At,
    ) -> Result<BTreeMap<GroupId, RemoteRead>, RpcError> {
        let mut by_group: BTreeMap<GroupId, Vec<Key>> = BTreeMap::new();
        for (key, group) in keys {
            if self.forwards(group, at) {
                by_group.entry(group).or_default().push(key.clone());
            }
        }
        let read = |(group, keys): (GroupId, Vec<Key>)| async move {
            self.forward(group, &keys, at).await.map(|read| (group, read))
        };
        join_all(by_group.into_iter().map(read)).await.into_iter().collect()
    }
}
