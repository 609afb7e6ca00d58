//! RocksDB's own statistics of the ledger, for monitoring.

use crate::database::LedgerDb;
use crate::families::FAMILIES;
use crate::instance::merges;

/// RocksDB's disk, memory and compaction statistics for the ledger database. Collecting them does no I/O.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct EngineStats {
    /// The bytes of table and blob files.
    pub file_bytes: u64,
    /// The bytes of all memtables.
    pub memtable_bytes: u64,
    /// The bytes in the block cache.
    pub cache_bytes: u64,
    /// The estimated bytes that compaction has yet to rewrite.
    pub pending_compaction_bytes: u64,
    /// Whether RocksDB delays or stops writes until compaction catches up.
    pub is_throttling: bool,
}

impl LedgerDb {
    /// Reads the current statistics.
    pub fn engine_stats(&self) -> EngineStats {
        let db = self.instance.db();
        let each = |property: &'static str| {
            let families = FAMILIES.iter().map(|family| self.instance.family(family.0));
            families.filter_map(move |family| db.property_int_value_cf(family, property).ok()?)
        };
        let is_set = |property| db.property_int_value(property).ok().flatten().is_some_and(|value| value > 0);
        EngineStats {
            file_bytes: self.file_bytes(),
            memtable_bytes: each("rocksdb.size-all-mem-tables").sum(),
            // The families share one cache.
            cache_bytes: each("rocksdb.block-cache-usage").max().unwrap_or(0),
            pending_compaction_bytes: each("rocksdb.estimate-pending-compaction-bytes").sum::<u64>()
                + merges::pending_bytes(&self.instance, &FAMILIES),
            is_throttling: is_set("rocksdb.is-write-stopped") || is_set("rocksdb.actual-delayed-write-rate"),
        }
    }
}
