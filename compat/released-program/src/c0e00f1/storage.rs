//! `witan-storage`.

use std::path::Path;
use witan_ledger::snapshot::Part;
use witan_storage::snapshot_file::{FileError, Manifest, SnapshotReader, SnapshotWriter};
use witan_storage::{LedgerDb, Storage, StorageError};
use witan_types::{ChainId, GroupId};

built!(Manifest { chain: ChainId, groups: Vec<(GroupId, u64)> });

signatures! {
    Storage::ledger_db => fn(&Storage) -> &LedgerDb;
    SnapshotReader::open => fn(&Path) -> Result<(SnapshotReader, Manifest), FileError>;
    SnapshotReader::part => fn(&mut SnapshotReader) -> Result<Part, FileError>;
    SnapshotWriter::create => fn(&Path, &Manifest) -> Result<SnapshotWriter, StorageError>;
    SnapshotWriter::append => fn(&mut SnapshotWriter, &Part) -> Result<(), StorageError>;
}
