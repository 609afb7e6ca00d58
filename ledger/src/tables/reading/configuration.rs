//! Queries on the configuration in a flushed ledger.

use super::read;
use crate::model::configuration::{Configuration, EpochRecord, OpenBudget, ParametersRecord, WriteRules};
use crate::model::records::Record;
use crate::model::value::{Entry, Value};
use crate::store::Store;
use crate::tables::access::SignerRecord;
use crate::tables::directory::Directory;
use crate::tables::directory::shards::{ShardRecord, ShardStage};
use crate::tables::epochs::{OwnEpoch, OwnGeneration};
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use witan_types::{Account, Change, Epoch, GroupId, Hash, Height, Wire as _};

/// Reads the configuration from the root group's store.
pub fn configuration(root: &dyn Store) -> Option<Configuration> {
    read(root, Record::Configuration)
}

/// The parameters of which a group has heard; none while those of genesis hold.
pub fn parameters(store: &dyn Store) -> Option<ParametersRecord> {
    read(store, Record::Parameters)
}

/// What operators approve that has not happened, each change once with those who approve it.
pub fn approvals(root: &dyn Store) -> Vec<(Change, Vec<Account>)> {
    let mut found: Vec<(Change, Vec<Account>)> = Vec::new();
    root.visit_reserved(&Record::first_approval(), &mut |key, entry| {
        let (Some(Record::Approval(operator)), Value::Record(bytes)) = (Record::of(&key), entry.value) else {
            return ControlFlow::Break(());
        };
        if let Ok(change) = Change::decode(&bytes) {
            match found.iter_mut().find(|(known, _)| *known == change) {
                Some((_, operators)) => operators.push(operator),
                None => found.push((change, vec![operator])),
            }
        }
        ControlFlow::Continue(())
    });
    found.sort_by_key(|(change, _)| -> Hash { change.hash() });
    found
}

/// The generation of the latest recovery of which a group's store has a block, or 0.
pub fn generation(store: &dyn Store) -> u32 {
    read(store, Record::Generation).map_or(0, |OwnGeneration(generation)| generation)
}

/// Whether only allowed accounts may sign.
pub fn is_restricted(store: &dyn Store) -> bool {
    store.entry(&Record::Restricted.key()).is_some()
}

/// The open budget in bytes per minute, if one is set.
pub fn open_budget(store: &dyn Store) -> Option<u64> {
    read(store, Record::OpenBudget).as_ref().map(OpenBudget::bytes_per_minute)
}

/// The protected prefixes.
pub fn write_rules(store: &dyn Store) -> WriteRules {
    read(store, Record::WriteRules).unwrap_or_default()
}

/// An account's permission and quota.
pub fn signer(store: &dyn Store, account: Account) -> SignerRecord {
    read(store, Record::Signer(account)).unwrap_or_default()
}

/// At most `limit` of the accounts that are allowed or have a quota, in ascending order of their keys from `first` on.
pub fn signers(store: &dyn Store, first: Account, limit: usize) -> Vec<(Account, SignerRecord)> {
    let mut found = Vec::new();
    store.visit_reserved(
        &Record::Signer(first).key(),
        &mut |key, entry| match (Record::of(&key), entry.value) {
            (Some(Record::Signer(account)), Value::Record(bytes)) if found.len() < limit => {
                found.extend(SignerRecord::decode(&bytes).map(|record| (account, record)));
                ControlFlow::Continue(())
            }
            _ => ControlFlow::Break(()),
        },
    );
    found
}

/// The record of an epoch, as the root group's store holds it.
pub fn epoch(root: &dyn Store, group: GroupId, epoch: Epoch) -> Option<EpochRecord> {
    read(root, Record::Epoch(group, epoch))
}

/// All epochs of a group, from the first on.
pub fn epochs(root: &dyn Store, group: GroupId) -> Vec<EpochRecord> {
    epochs_from(root, group, Epoch(0))
}

/// A group's latest stored epoch. The directory only tells where to start, so it may be ahead of the store or behind it.
pub fn latest_epoch(root: &dyn Store, directory: &Directory, group: GroupId) -> Option<EpochRecord> {
    let starts = directory.epochs(group).rev().map(|record| record.epoch);
    starts.chain([Epoch(0)]).find_map(|first| epochs_from(root, group, first).pop())
}

fn epochs_from(root: &dyn Store, group: GroupId, first: Epoch) -> Vec<EpochRecord> {
    let mut found = Vec::new();
    root.visit_reserved(&Record::Epoch(group, first).key(), &mut |key, entry| match Record::of(&key) {
        Some(Record::Epoch(of, _)) if of == group => {
            found.extend(epoch_of(&entry));
            ControlFlow::Continue(())
        }
        _ => ControlFlow::Break(()),
    });
    found
}

/// Whether a shard was retired after the root group's block `height`.
pub fn is_retired(root: &dyn Store, shard: GroupId, height: Height) -> bool {
    let Some(Entry { value: Value::Record(bytes), version }) = root.entry(&Record::Shard(shard).key()) else {
        return false;
    };
    version.height() <= height && ShardRecord::decode(&bytes).is_ok_and(|it| it.stage == ShardStage::Retired)
}

/// Each shard's last epoch that had ended by the root group's block `height`. All epochs of a retired shard have ended,
/// although its last record stays open.
///
/// Closing an epoch and retiring a shard are the last writes to their records, so the versions date them without history.
pub fn retired_epochs(root: &dyn Store, height: Height) -> Vec<(GroupId, Epoch)> {
    let (mut latest, mut ended) = (BTreeMap::new(), BTreeMap::new());
    root.visit_reserved(&Record::Epoch(GroupId(1), Epoch(0)).key(), &mut |key, entry| {
        let Some(Record::Epoch(shard, epoch)) = Record::of(&key) else { return ControlFlow::Break(()) };
        latest.insert(shard, epoch);
        if entry.version.height() <= height && epoch_of(&entry).is_some_and(|it| it.closed.is_some()) {
            ended.insert(shard, epoch);
        }
        ControlFlow::Continue(())
    });
    ended.extend(latest.into_iter().filter(|(shard, _)| is_retired(root, *shard, height)));
    ended.into_iter().collect()
}

/// The record of an epoch in an entry; none if it is another's.
pub fn epoch_of(entry: &Entry) -> Option<EpochRecord> {
    let Value::Record(bytes) = &entry.value else { return None };
    EpochRecord::decode(bytes).ok()
}

/// The protocol version in the entry of a [`Record::OwnEpoch`].
pub fn protocol_of(entry: &Entry) -> Option<u32> {
    let Value::Record(bytes) = &entry.value else { return None };
    OwnEpoch::decode(bytes).ok().map(|epoch| epoch.terms.protocol)
}
