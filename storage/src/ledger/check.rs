//! Checks on opening the ledger: each group's newest blocks must be consecutive.

use super::{INSTALLING, OUTCOMES, TIP};
use crate::error::StorageError;
use crate::instance::Instance;
use crate::keys;
use witan_types::{GroupId, Height};

/// The number of newest blocks to check. Only blocks written shortly before a crash can be missing.
const CHECKED_BLOCKS: Height = 4096;

/// Fails if one of a group's recent blocks is missing, because the state would then lack that block's changes. This
/// happens if RocksDB's write-ahead log loses a write but keeps later ones, for example because the disk persisted
/// pages out of order.
pub(crate) fn refuse_gaps(instance: &Instance) -> Result<(), StorageError> {
    tips(instance)?.into_iter().try_for_each(|(group, tip)| refuse_gaps_of(instance, group, tip))
}

pub(crate) fn tips(instance: &Instance) -> Result<Vec<(GroupId, Height)>, StorageError> {
    let decode = |(group, tip): (GroupId, Vec<u8>)| {
        Ok((group, Height::from_be_bytes(tip.try_into().map_err(|_| instance.malformed("height"))?)))
    };
    by_group(instance, TIP)?.into_iter().map(decode).collect()
}

/// The groups whose snapshot install is incomplete.
pub(crate) fn installing(instance: &Instance) -> Result<Vec<GroupId>, StorageError> {
    Ok(by_group(instance, INSTALLING)?.into_iter().map(|(group, _)| group).collect())
}

/// Reads every metadata key that consists of `prefix` and a group ID, and returns each group with its value.
fn by_group(instance: &Instance, prefix: &[u8]) -> Result<Vec<(GroupId, Vec<u8>)>, StorageError> {
    let mut found = Vec::new();
    let mut iterator = instance.iterate("default", None);
    iterator.seek(prefix);
    while let Some((key, value)) = iterator.item() {
        let Some(group) = key.strip_prefix(prefix) else { break };
        let group = group.try_into().map_err(|_| instance.malformed("metadata key"))?;
        found.push((GroupId(u32::from_be_bytes(group)), value.to_vec()));
        iterator.next();
    }
    instance.finish(&iterator).map(|()| found)
}

fn refuse_gaps_of(instance: &Instance, group: GroupId, tip: Height) -> Result<(), StorageError> {
    let mut iterator = instance.iterate(OUTCOMES, keys::group_end(group));
    iterator.seek(keys::at_height(group, tip.saturating_sub(CHECKED_BLOCKS)));
    let mut newest: Option<Height> = None;
    while let Some(key) = iterator.key() {
        let height = keys::decode_height(key).ok_or_else(|| instance.malformed("height"))?;
        if newest.is_some_and(|newest| newest.checked_add(1) != Some(height)) {
            return Err(instance.corrupt(format!("group {group} is missing a block below height {height}")));
        }
        newest = Some(height);
        iterator.next();
    }
    instance.finish(&iterator)?;
    if newest == Some(tip) {
        return Ok(());
    }
    Err(instance.corrupt(format!("group {group} has its tip at height {tip}, but that block is missing")))
}
