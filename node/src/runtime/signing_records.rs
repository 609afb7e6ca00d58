//! Startup checks of whether a validator can rely on its consensus records for a group.

use crate::error::NodeError;
use crate::log_keys::LOG_EPOCH;
use std::path::Path;
use witan_consensus::engine::Seq;
use witan_replica::host::LogWitnesses;
use witan_storage::{LedgerStore, StorageError, marker};
use witan_types::Genesis;

/// The file that marks the home of a devnet validator's second process, which the `twin` fault starts in order to equivocate.
const TWIN_FILE: &str = "TWIN";

/// The position that the log, whose last record is `newest`, lacks, if it has lost records. The signing marker preserves
/// that result across restarts.
pub(crate) fn lost(
    home: &Path,
    store: &LedgerStore,
    newest: Option<Seq>,
) -> Result<Option<Seq>, StorageError> {
    let group = store.group();
    let witnesses = LogWitnesses {
        ledger: store.recorded(LOG_EPOCH)?,
        marker: marker::recorded(home, group, LOG_EPOCH)?,
    };
    let Some(required) = witnesses.lost(newest) else { return Ok(None) };
    if witnesses.marker != Some(required) {
        marker::mark_recorded(home, group, LOG_EPOCH, required)?;
    }
    Ok(Some(required))
}

/// Whether a validator without records checks the sealed chain for its own signature before it votes.
pub(crate) fn needs_screening(home: &Path, genesis: &Genesis) -> bool {
    !(genesis.devnet && home.join(TWIN_FILE).exists())
}

/// Refuses to vote where synced records can be lost. On macOS only `F_FULLFSYNC` flushes the disk's cache, and RocksDB is built
/// without it.
pub(crate) fn require_durable_syncs(system: &'static str, genesis: &Genesis) -> Result<(), NodeError> {
    if system == "macos" && !genesis.devnet { Err(NodeError::NoDurableSync { system }) } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::runtime::groups::tests::genesis;

    #[test]
    fn on_macos_only_a_devnet_has_validators() {
        let real = Genesis { devnet: false, ..genesis() };
        let refused = require_durable_syncs("macos", &real).unwrap_err();
        assert!(refused.to_string().contains("run it on Linux"), "{refused}");
        require_durable_syncs("macos", &genesis()).unwrap();
        require_durable_syncs("linux", &real).unwrap();
    }

    #[test]
    fn only_a_twin_on_a_devnet_skips_screening() {
        let home = tempfile::tempdir().unwrap();
        assert!(needs_screening(home.path(), &genesis()));
        std::fs::write(home.path().join(TWIN_FILE), "").unwrap();
        assert!(!needs_screening(home.path(), &genesis()));
        assert!(needs_screening(home.path(), &Genesis { devnet: false, ..genesis() }));
    }
}
