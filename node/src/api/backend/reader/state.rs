//! Queries for values, state proofs and accounts.

use super::Reader;
use crate::api::backend::views::{has_expired, proved_entry, scan_item, state_value, version_of};
use crate::remote::require_serving;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry as Slot;
use std::time::Duration;
use tokio::time::Instant;
use witan_ledger::{Entry, PortableStateProof, Store as _, Value, slot_of};
use witan_rpc::RpcError;
use witan_rpc::parameter::At;
use witan_rpc::view::{AccountView, ManyValues, ProofView, ReadPoint, StateValue};
use witan_types::{Account, GroupId, Key, SealedHeader, Wire};

/// The time that a proved read waits for the latest block's seal.
const SEAL_TIMEOUT: Duration = Duration::from_secs(1);

impl Reader {
    /// Reads the stored entry, which may have expired.
    fn read_entry(&self, group: GroupId, key: &Key, at: At) -> Result<(ReadPoint, Option<Entry>), RpcError> {
        self.ledgers.read(group, |store| {
            let point = self.ledgers.point(group, at)?;
            self.ledgers.require_held(point, slot_of(key), at)?;
            let entry = store.entry_at(key, point.height);
            self.ledgers.require_retained(group, point.height).map(|()| (point, entry))
        })
    }

    pub(crate) async fn read_value(&self, key: &Key, at: At, prove: bool) -> Result<StateValue, RpcError> {
        let slot = slot_of(key);
        let group = self.ledgers.server_of(slot);
        let is_forwarded = if prove { self.forwards_proof(group, at) } else { self.forwards(group, at) };
        if is_forwarded {
            return self.read_state_remote(group, key, at, prove).await;
        } else if prove {
            return self.read_proved(group, key, at).await;
        } else if at == At::Latest
            && let Some((at, entry)) =
                self.read_newest(group, key).filter(|(at, _)| self.ledgers.holds(*at, slot))
        {
            return Ok(state_value(key, Some(&entry), at));
        }
        self.ledgers.read(group, |store| {
            let (point, entry) = self.read_entry(group, key, at)?;
            let entry = entry.filter(|entry| !has_expired(store, entry, point.height));
            self.ledgers
                .require_retained(group, point.height)
                .map(|()| state_value(key, entry.as_ref(), point))
        })
    }

    /// The fast path for most reads: a single lookup of the key's latest entry. The entry is valid at the latest
    /// announced block if it was written at or below that height; otherwise this returns `None`.
    fn read_newest(&self, group: GroupId, key: &Key) -> Option<(ReadPoint, Entry)> {
        let newest = self
            .ledgers
            .read_current(group, |store| Ok(self.ledgers.shared.flushed(group).zip(store.entry(key))));
        let (point, entry) =
            newest.ok()?.filter(|(at, _)| at.height >= self.ledgers.remote.read_floor(group))?;
        // A renewal keeps the version, so that of an expiring entry does not date it.
        (entry.version.height() <= point.height && entry.expires_at_ms().is_none()).then_some((point, entry))
    }

    /// Reads a value with its proof, which requires a sealed block. `latest` waits briefly for the tip's seal, so that
    /// clients read their own writes, and falls back to the latest sealed block on a timeout.
    async fn read_proved(&self, group: GroupId, key: &Key, at: At) -> Result<StateValue, RpcError> {
        let at = if at == At::Latest {
            let newest = self.ledgers.point(group, at)?;
            self.ledgers.is_sealed_by(newest.group, newest.height, Instant::now() + SEAL_TIMEOUT).await?;
            At::Sealed
        } else {
            at
        };
        self.ledgers.read(group, |store| {
            self.ledgers.require_confirmed(group, at)?;
            let (point, entry) = self.read_entry(group, key, at)?;
            let sealed = store.sealed_tip();
            if point.height > sealed || sealed == 0 {
                return Err(RpcError::FutureHeight { height: sealed });
            }
            let proofs = &self.ledgers.view(point.group)?.proofs;
            let oldest_height = proofs.oldest().unwrap_or(0).max(1);
            let pruned = RpcError::Pruned { oldest_height };
            let proof = proofs.prove(point.height, key).ok_or_else(|| pruned.clone())?;
            require_serving(proof.marker)?;
            let (header, seal) = store.header(point.height).zip(store.seal(point.height)).ok_or(pruned)?;
            self.ledgers.require_provable(&header)?;
            let header = SealedHeader { header, seal };
            let portable = PortableStateProof { header, key: key.clone(), entry, proof };
            let mut value = state_value(key, proved_entry(&portable), point);
            value.proof = Some(ProofView::new(portable.encode()));
            Ok(value)
        })
    }

    pub(crate) async fn read_states(&self, keys: &[Key], at: At) -> Result<ManyValues, RpcError> {
        let groups: Vec<GroupId> = keys.iter().map(|key| self.ledgers.server_of(slot_of(key))).collect();
        let found = self.read_all_remote(keys.iter().zip(groups.iter().copied()).collect(), at).await?;
        // Read all keys of a group at one height, so that the values are consistent.
        let mut points: BTreeMap<GroupId, ReadPoint> =
            found.iter().map(|(group, read)| (*group, read.point(*group))).collect();
        let mut entries: BTreeMap<GroupId, _> =
            found.into_iter().map(|(group, read)| (group, read.proofs.into_iter())).collect();
        let (mut items, before) = (Vec::with_capacity(keys.len()), self.ledgers.stores.verdicts());
        for (key, group) in keys.iter().zip(groups) {
            if let Some(proofs) = entries.get_mut(&group) {
                items.push(scan_item(key, proofs.next().as_ref().and_then(proved_entry)));
                continue;
            }
            let point = match points.entry(group) {
                Slot::Occupied(known) => known.into_mut(),
                Slot::Vacant(new) => new.insert(self.ledgers.point(group, at)?),
            };
            self.ledgers.require_held(*point, slot_of(key), at)?;
            let entry = self.ledgers.read(group, |store| {
                Ok(store.entry_at(key, point.height).filter(|entry| !has_expired(store, entry, point.height)))
            })?;
            items.push(scan_item(key, entry.as_ref()));
        }
        for point in points.values().filter(|point| !entries.contains_key(&point.group)) {
            self.ledgers.stores.require_open_since(&before, point.group)?;
            self.ledgers.require_retained(point.group, point.height)?;
        }
        Ok(ManyValues { items, at: points.into_values().collect(), heights: Vec::new(), out_of_touch: false })
    }

    pub(crate) async fn read_account(&self, account: Account, at: At) -> Result<AccountView, RpcError> {
        let key = Key::balance_of(&account);
        let group = self.ledgers.server_of(slot_of(&key));
        let (at, entry) = if self.forwards(group, at) {
            self.read_entry_remote(group, &key, at).await?
        } else {
            self.read_entry(group, &key, at)?
        };
        let balance = match entry.as_ref().map(|entry| &entry.value) {
            Some(Value::Balance(balance)) => *balance,
            _ => 0,
        };
        Ok(AccountView { account, balance, version: version_of(entry.as_ref()), at, out_of_touch: false })
    }
}
