//! Compaction filters that drop index entries of pruned blocks.
//!
//! The transaction and account indexes are not ordered by height, so pruning them directly would cost one delete per
//! entry. Instead, readers ignore entries below the floor (the lowest unpruned height), and compaction drops them.

use crate::families::{ACCOUNTS, TRANSACTIONS};
use crate::keys;
use rocksdb::compaction_filter::Decision;
use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError, RwLock};
use witan_types::{GroupId, Height};

/// Each group's lowest unpruned height, called its floor. Compaction irreversibly drops the index entries below the
/// floors in this map, so a new floor must be durable on disk before it is set here.
#[derive(Clone, Default)]
pub(crate) struct Floors(Arc<RwLock<BTreeMap<GroupId, Height>>>);

impl Floors {
    pub(crate) fn set(&self, group: GroupId, floor: Height) {
        self.0.write().unwrap_or_else(PoisonError::into_inner).insert(group, floor);
    }

    /// Whether compaction drops this entry of `family`.
    pub(crate) fn drops(&self, family: &str, key: &[u8], value: &[u8]) -> bool {
        let height = match family {
            TRANSACTIONS => value.first_chunk().copied().map(Height::from_be_bytes),
            ACCOUNTS => keys::decode_account_index(key),
            _ => return false,
        };
        let floors = self.0.read().unwrap_or_else(PoisonError::into_inner);
        let floor = keys::decode_group(key).and_then(|group| floors.get(&group));
        height.zip(floor).is_some_and(|(height, floor)| height < *floor)
    }

    /// If `family` is the transaction index or the account index, installs the compaction filter that drops the entries
    /// of pruned blocks.
    pub(crate) fn add_filter(&self, family: &'static str, options: &mut rocksdb::Options) {
        if [TRANSACTIONS, ACCOUNTS].contains(&family) {
            let floors = self.clone();
            options.set_compaction_filter("floor", move |_level, key: &[u8], value: &[u8]| {
                if floors.drops(family, key, value) { Decision::Remove } else { Decision::Keep }
            });
        }
    }
}
