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
/// Formats of a signer's state.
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
/// The format of a pruned ledger, which records its lowest unpruned height and stores some values in the history index.
pub(crate) const PRUNED_LEDGER: u32 = 4;
/// The format of a ledger that started from a snapshot, or whose receipts store read values by reference.
pub(crate) const SNAPSHOT_LEDGER: u32 = 5;
/// The format of a ledger with blocks or records of protocol version 2.
pub(crate) const EPOCH_LEDGER: u32 = 6;
/// The format of a ledger with blocks or records of slot moves, which transfer part of the key space between shards.
pub(crate) const MOVE_LEDGER: u32 = 7;
/// The format of a ledger with actions or records that mention Paxos, primary-backup or primary-backup views.
pub(crate) const FAILOVER_LEDGER: u32 = 8;
/// The format of a ledger with a group that runs protocol version 5, or that stores that version's write permissions.
pub(crate) const LEASE_LEDGER: u32 = 9;
/// The format of a ledger whose blocks or state store large values as references into the `changes` column family.
pub(crate) const SHARED_LEDGER: u32 = 10;
/// The format of a ledger with a group that runs protocol version 6, or with blocks that are not indexed by signer.
/// From this format on, new blocks are stored in compact form (`ledger/compact_block.rs`).
pub(crate) const GENERATION_LEDGER: u32 = 11;
/// The format of a ledger with a group that runs protocol version 7, or with one of that version's actions.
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
    /// The rewrite passes, in order. Empty if old data stays valid. Opening then keeps the stored format number, so a
    /// downgrade is possible until the first batch that uses the new format raises the number.
    pub(crate) passes: &'static [Pass],
}

/// One scan of a column family in key order.
pub(crate) struct Pass {
    pub(crate) family: &'static str,
    pub(crate) rewrite: Rewrite,
}

/// Adds the writes for one key and its value to the batch, which is committed exactly once.
///
/// Reads of the instance do not see the pending batch. If a rewrite adds a key ahead of the cursor in the family being
/// scanned, the scan may visit that key too.
pub(crate) type Rewrite = fn(&Instance, &[u8], &[u8], &mut WriteBatch) -> Result<(), StorageError>;

impl Formats {
    /// The newest format that this version reads.
    pub(crate) fn newest(&self) -> u32 {
        self.steps.last().map_or(self.oldest, |step| step.format)
    }

    /// The oldest format that this version uses without rewriting. New instances start in it.
    pub(crate) fn required(&self) -> u32 {
        self.steps.iter().rfind(|step| !step.passes.is_empty()).map_or(self.oldest, |step| step.format)
    }
}

impl From<&Formats> for FormatRange {
    fn from(formats: &Formats) -> FormatRange {
        FormatRange { oldest: formats.oldest, required: formats.required(), newest: formats.newest() }
    }
}
