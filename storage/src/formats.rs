//! Storage formats: which ones this version reads, and the steps that lead from each to the next.
//!
//! See "Changing a format" in CONTRIBUTING.md before adding a step.

use crate::error::StorageError;
use crate::instance::Instance;
use crate::instance::format::FormatRange;
use rocksdb::WriteBatch;

/// Formats of the consensus log.
pub(crate) const CONSENSUS: Formats =
    Formats { oldest: 1, steps: &[Step { format: UNSIGNED_LOG, passes: &[] }] };
/// The format of a consensus log whose records may have blank signatures, because its node uses a remote signer.
pub(crate) const UNSIGNED_LOG: u32 = 2;
/// Formats of a remote signer's database.
pub(crate) const SIGNER: Formats = Formats { oldest: 1, steps: &[] };
/// Formats of the ledger. Formats 1 and 2 were never released.
pub(crate) const LEDGER: Formats = Formats {
    oldest: 3,
    steps: &[
        Step { format: PRUNED_LEDGER, passes: &[] },
        Step { format: SNAPSHOT_LEDGER, passes: &[] },
        Step { format: EPOCH_LEDGER, passes: &[] },
        Step { format: MOVE_LEDGER, passes: &[] },
        Step { format: FAILOVER_LEDGER, passes: &[] },
        Step { format: LEASE_LEDGER, passes: &[] },
        Step { format: SHARED_LEDGER, passes: &[] },
        Step { format: GENERATION_LEDGER, passes: &[] },
        Step { format: REPAIR_LEDGER, passes: &[] },
    ],
};
/// The ledger format required once blocks are pruned. A pruned ledger records its lowest unpruned height, and its
/// history index holds the values that are still needed from the pruned blocks.
pub(crate) const PRUNED_LEDGER: u32 = 4;
/// The ledger format required once a snapshot is installed, or once a stored receipt refers to a value in the key's
/// history instead of holding a copy of the value.
pub(crate) const SNAPSHOT_LEDGER: u32 = 5;
/// The ledger format required once a block or an internal record uses a feature of protocol version 2, such as an epoch
/// change.
pub(crate) const EPOCH_LEDGER: u32 = 6;
/// The ledger format required once a block or an internal record involves a slot move, which transfers part of the key
/// space between shards.
pub(crate) const MOVE_LEDGER: u32 = 7;
/// The ledger format required once a governance action or an internal record uses a feature of protocol version 4: the
/// Paxos engine, or the primary-backup engine and its views.
pub(crate) const FAILOVER_LEDGER: u32 = 8;
/// The ledger format required once a group runs protocol version 5 or stores write permissions, which version 5
/// introduced.
pub(crate) const LEASE_LEDGER: u32 = 9;
/// The ledger format required once a large value is stored only in the `changes` column family. The stored block and
/// the state then refer to that copy.
pub(crate) const SHARED_LEDGER: u32 = 10;
/// The ledger format required once a group runs protocol version 6, or once a block is stored without indexing its
/// transactions by signer. From this format on, new blocks are stored in compact form (`ledger/compact_block.rs`).
pub(crate) const GENERATION_LEDGER: u32 = 11;
/// The ledger format required once a group runs protocol version 7, or once a block contains a governance action
/// introduced in version 7.
pub(crate) const REPAIR_LEDGER: u32 = 12;

/// Returns the name of each database with the oldest and the newest format that this version opens.
pub fn supported_formats() -> [(&'static str, u32, u32); 2] {
    [("ledger", LEDGER), ("consensus log", CONSENSUS)].map(|(name, it)| (name, it.oldest, it.newest()))
}

/// The format history of one RocksDB instance.
#[derive(Clone, Copy)]
pub(crate) struct Formats {
    /// The first released format. Never raised: every release opens the data of all earlier ones.
    pub(crate) oldest: u32,
    /// One step for each later format, in order.
    pub(crate) steps: &'static [Step],
}

/// The change from one format to the next.
pub(crate) struct Step {
    /// The format that this step produces.
    pub(crate) format: u32,
    /// The passes that migrate existing data, in order. Empty if existing data is also valid in the new format.
    ///
    /// A step without passes does not raise the stored format number when the database is opened. The number is raised
    /// only by the first write that needs the new format, so the node can be downgraded until then.
    pub(crate) passes: &'static [Pass],
}

/// One scan of a column family in key order.
pub(crate) struct Pass {
    pub(crate) family: &'static str,
    pub(crate) rewrite: Rewrite,
}

/// Migrates one key-value pair by adding the necessary writes to the batch. The batch is committed exactly once.
///
/// Reads of the instance do not see the pending batch. If a rewrite adds a key ahead of the cursor in the family being
/// scanned, the scan may visit that key too.
pub(crate) type Rewrite = fn(&Instance, &[u8], &[u8], &mut WriteBatch) -> Result<(), StorageError>;

impl Formats {
    /// The newest format that this version reads.
    pub(crate) fn newest(&self) -> u32 {
        self.steps.last().map_or(self.oldest, |step| step.format)
    }

    /// The oldest format that this release can use without migrating the data. New databases are created in this
    /// format.
    pub(crate) fn required(&self) -> u32 {
        self.steps.iter().rfind(|step| !step.passes.is_empty()).map_or(self.oldest, |step| step.format)
    }
}

impl From<&Formats> for FormatRange {
    fn from(formats: &Formats) -> FormatRange {
        FormatRange { oldest: formats.oldest, required: formats.required(), newest: formats.newest() }
    }
}
