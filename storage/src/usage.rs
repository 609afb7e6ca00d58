//! Disk usage of the ledger by kind of data and by group.

use crate::database::LedgerDb;
use crate::error::StorageError;
use crate::families::{
    ACCOUNTS, BLOCKS, CHANGES, HEADERS, HISTORY, OUTCOMES, RECEIPTS, SEALS, STATE, TRANSACTIONS,
};
use crate::files::bytes_under;
use crate::keys;
use crate::options::MIN_BLOB_BYTES;
use crate::pages;
use crate::switch;
use std::collections::BTreeMap;
use witan_ledger::Store as _;
use witan_types::GroupId;

/// The kinds of data, with their column families.
const KINDS: [(&str, &[&str]); 6] = [
    ("state", &[STATE]),
    ("history", &[HISTORY, CHANGES]),
    ("blocks", &[BLOCKS]),
    ("receipts", &[RECEIPTS]),
    ("seals", &[HEADERS, OUTCOMES, SEALS]),
    ("indexes", &[TRANSACTIONS, ACCOUNTS]),
];
/// The maximum number of heights or entries sampled to estimate a group's share of blob files.
const SAMPLES: u64 = 512;

/// The bytes of the files in the ledger's folder.
#[derive(Clone, Debug, Default)]
pub struct Usage {
    /// Each kind of data with its bytes by group. A kind's total is exact, but the split among groups is an estimate.
    pub kinds: Vec<(&'static str, BTreeMap<GroupId, u64>)>,
    /// The bytes of the old ledgers that a restore or a state sync replaced.
    pub replaced: u64,
    /// Everything in the folder, including the write-ahead log and metadata.
    pub total: u64,
}

/// Adds `bytes` to the groups' totals, in proportion to their positive weights.
fn share_out(
    totals: &mut BTreeMap<GroupId, u64>,
    bytes: u64,
    weight: impl Fn(GroupId) -> Result<u128, StorageError>,
) -> Result<(), StorageError> {
    let weights = totals.keys().copied().map(weight).collect::<Result<Vec<_>, _>>()?;
    let (mut left, mut weight_left) = (bytes, weights.iter().sum::<u128>());
    for (total, weight) in totals.values_mut().zip(weights) {
        let share = u64::try_from(u128::from(left) * weight / weight_left).unwrap_or(left);
        *total += share;
        left -= share;
        weight_left -= weight;
    }
    Ok(())
}

impl LedgerDb {
    /// Flushes the memtables and measures the files.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn usage(&self) -> Result<Usage, StorageError> {
        let (groups, mut kinds) = (self.groups()?, Vec::new());
        for (kind, families) in KINDS {
            let mut bytes: BTreeMap<GroupId, u64> = groups.iter().map(|group| (*group, 0)).collect();
            for family in families {
                self.instance
                    .db()
                    .flush_cf(self.instance.family(family))
                    .map_err(|error| self.instance.error(&error))?;
                let mut rest = self.family_bytes(family);
                if *family == HISTORY {
                    let blobs = self.instance.property(HISTORY, "rocksdb.total-blob-file-size").min(rest);
                    share_out(&mut bytes, blobs, |group| self.history_blob_weight(group))?;
                    rest -= blobs;
                }
                share_out(&mut bytes, rest, |group| self.weight(family, group))?;
            }
            kinds.push((kind, bytes));
        }
        let tree = |group: &GroupId| {
            (*group, pages::paths(self.dir(), *group).iter().map(|it| bytes_under(it)).sum())
        };
        kinds.push(("tree", groups.iter().map(tree).collect()));
        Ok(Usage {
            kinds,
            replaced: bytes_under(&self.dir().join(switch::REPLACED)),
            total: bytes_under(self.dir()),
        })
    }

    /// The bytes of a family's table and blob files.
    pub(crate) fn family_bytes(&self, family: &str) -> u64 {
        let size = |property| self.instance.property(family, property);
        size("rocksdb.total-sst-files-size").saturating_add(size("rocksdb.total-blob-file-size"))
    }

    /// Estimates how many bytes of the history index's blob files belong to `group`. The estimate is extrapolated from
    /// the group's first index entries.
    fn history_blob_weight(&self, group: GroupId) -> Result<u128, StorageError> {
        let ((start, end), tables) = (keys::group_range(group), self.weight(HISTORY, group)?);
        let (mut in_blobs, mut inline, mut iterator) = (1, 1, self.instance.iterate(HISTORY, Some(end)));
        iterator.seek(start);
        for _ in 0..SAMPLES {
            let Some((key, value)) = iterator.item() else {
                return self.instance.finish(&iterator).map(|()| in_blobs);
            };
            let large = if value.len() as u64 >= MIN_BLOB_BYTES { value.len() } else { 0 };
            in_blobs += large as u128;
            inline += (key.len() + value.len() - large) as u128;
            iterator.next();
        }
        Ok(in_blobs * tables.max(inline) / inline)
    }

    /// A positive number proportional to a group's bytes in a column family. Blocks, changes and receipts are stored in
    /// blob files, which RocksDB's size estimate omits, so their size is extrapolated from a sample of heights.
    fn weight(&self, family: &str, group: GroupId) -> Result<u128, StorageError> {
        let (start, end) = keys::group_range(group);
        if ![BLOCKS, CHANGES, RECEIPTS].contains(&family) {
            let range = rocksdb::Range::new(&start, &end);
            let sizes = self.instance.db().get_approximate_sizes_cf(self.instance.family(family), &[range]);
            return Ok(u128::from(sizes.first().copied().unwrap_or(0)) + 1);
        }
        let store = self.ledger(group);
        let (oldest, tip) = (store.oldest_receipts(), store.tip().unwrap_or(0));
        let stride = tip.saturating_sub(oldest) / SAMPLES + 1;
        let (mut bytes, mut iterator) = (0, self.instance.iterate(family, Some(end)));
        for height in (oldest..=tip).step_by(usize::try_from(stride).unwrap_or(usize::MAX)) {
            let prefix = keys::at_height(group, height);
            iterator.seek(&prefix);
            while let Some((key, value)) = iterator.item().filter(|(key, _)| key.starts_with(&prefix)) {
                bytes += (key.len() + value.len()) as u128;
                iterator.next();
            }
            self.instance.finish(&iterator)?;
        }
        Ok(bytes * u128::from(stride) + 1)
    }
}
