//! A wrapper of one RocksDB instance, which validates it on opening and converts its errors to [`StorageError`].

pub(crate) mod format;
pub(crate) mod merges;

use crate::error::StorageError;
use crate::families::Family;
use crate::files::bytes_under;
use crate::floors::Floors;
use crate::options::{self, Role};
use crate::torn::{self, TornEnd};
use format::{FORMAT_KEY, FormatRange};
use merges::MergeLimits;
use rocksdb::{
    Cache, ColumnFamily, DB, DBPinnableSlice, DBRawIterator, ReadOptions, WriteBatch, WriteOptions,
};
use std::fs;
use std::path::{Path, PathBuf};
use witan_types::{ChainId, CodecError, Hash};

/// Column families that identify a ledger in an old, unreleased format.
const RETIRED_FAMILIES: [&str; 3] = ["listed", "news", "block_ids"];

const CHAIN_KEY: &[u8] = b"chain";

pub(crate) struct Instance {
    db: DB,
    dir: PathBuf,
    role: Role,
    /// The options for point reads. They are reused, because creating them takes almost as long as most reads.
    plain_read: ReadOptions,
    floors: Floors,
    merge_limits: MergeLimits,
}

impl Instance {
    /// Fails if this release can neither read nor migrate the database in `dir`. Call this read-only check first,
    /// because [`Instance::open`] modifies the database before checking the format: it flushes the write-ahead log and
    /// creates missing column families.
    pub(crate) fn inspect(
        dir: &Path,
        role: Role,
        families: &[Family],
        formats: impl Into<FormatRange>,
    ) -> Result<(), StorageError> {
        let formats = formats.into();
        if !dir.join("CURRENT").exists() {
            return Ok(());
        }
        refuse_unknown_families(dir, role, families, formats)?;
        // Check before RocksDB reads the write-ahead log: its recovery can loop forever on a damaged record header.
        torn::refuse_damage(dir, role)?;
        // Errors can be ignored here, because `Instance::open` runs into them again and reports them. That function
        // also repeats the format check while it holds the database's file lock.
        let db = DB::open_for_read_only(&options::database(role), dir, false).ok();
        let found = db.and_then(|db| db.get(FORMAT_KEY).ok()??.try_into().ok());
        found.map_or(Ok(()), |found| formats.check(dir, u32::from_be_bytes(found)))
    }

    /// Opens or creates the database in `dir`, without migrating it to a newer format. Call [`Instance::inspect`]
    /// first.
    pub(crate) fn open(
        dir: &Path,
        role: Role,
        families: &[Family],
        formats: impl Into<FormatRange>,
        cache: &Cache,
    ) -> Result<Instance, StorageError> {
        let formats = formats.into();
        fs::create_dir_all(dir).map_err(|error| StorageError::from_io(&error, dir))?;
        if !dir.join("CURRENT").exists() {
            refuse_data_without_current(dir, role)?;
        }
        let floors = Floors::default();
        // On a nearly full disk, an unrestricted compaction could use up the remaining space. In that case, open the
        // database with compactions disabled, and enable them after `merges::limit` has capped their size.
        let room = fs4::available_space(dir).map_or(u64::MAX, |free| free / 4);
        let is_tight = role == Role::Ledger && bytes_under(dir) > room;
        let open = || {
            let (database, descriptors) =
                (options::database(role), options::families(families, cache, &floors, is_tight));
            DB::open_cf_descriptors(&database, dir, descriptors).map_err(|error| {
                name_damaged_log(StorageError::from_rocksdb(&error, dir, role.next_step()), dir)
            })
        };
        let db = match open() {
            Err(StorageError::Corrupt { .. }) if role != Role::Ledger => open_without_torn_end(dir, open)?,
            opened => opened?,
        };
        let instance = Instance {
            db,
            dir: dir.to_path_buf(),
            role,
            plain_read: ReadOptions::default(),
            floors,
            merge_limits: MergeLimits::default(),
        };
        options::defer_blob_files(&instance.db, families).map_err(|error| instance.error(&error))?;
        merges::limit(&instance, families, if is_tight { room } else { u64::MAX })?;
        if is_tight {
            for (name, _) in families {
                instance.set_options(name, &[("disable_auto_compactions", "false")])?;
            }
        }
        if let Some(found) = instance.format()? {
            formats.check(dir, found)?;
        } else {
            let mut batch = WriteBatch::new();
            batch.put(FORMAT_KEY, formats.required.to_be_bytes());
            instance.write(batch, true)?;
        }
        Ok(instance)
    }

    /// Opens the database in `dir` without locking or changing it. The database must belong to `chain`. Returns `None`
    /// if there is no database.
    pub(crate) fn open_read_only(
        dir: &Path,
        role: Role,
        families: &[Family],
        chain: ChainId,
    ) -> Result<Option<Instance>, StorageError> {
        if !dir.exists() {
            return Ok(None);
        }
        if !dir.join("CURRENT").exists() {
            return refuse_data_without_current(dir, role).map(|()| None);
        }
        let failed = |error| name_damaged_log(StorageError::from_rocksdb(&error, dir, role.next_step()), dir);
        let (database, floors) = (options::database(role), Floors::default());
        // Missing column families mean that creation was interrupted, so the instance is empty.
        if DB::list_cf(&database, dir).map_err(failed)?.len() < families.len() {
            return Ok(None);
        }
        let cache = Cache::new_lru_cache(options::DEFAULT_CACHE_BYTES);
        let descriptors = options::families(families, &cache, &floors, true);
        let db = DB::open_cf_descriptors_read_only(&database, dir, descriptors, false).map_err(failed)?;
        let instance = Instance {
            db,
            dir: dir.to_path_buf(),
            role,
            plain_read: ReadOptions::default(),
            floors,
            merge_limits: MergeLimits::default(),
        };
        if let Some(bytes) = instance.get("default", CHAIN_KEY)? {
            instance.require_chain(&bytes, chain)?;
        }
        Ok(Some(instance))
    }

    /// The stored format number; `None` while the instance is being created.
    pub(crate) fn format(&self) -> Result<Option<u32>, StorageError> {
        let Some(bytes) = self.get("default", FORMAT_KEY)? else { return Ok(None) };
        Ok(Some(u32::from_be_bytes(bytes.as_ref().try_into().map_err(|_| self.malformed("format"))?)))
    }

    /// If the stored format is below `format`, adds a write to `batch` that raises it. Until the batch is written, the
    /// caller must hold a lock that excludes other format changes.
    pub(crate) fn require_format(&self, batch: &mut WriteBatch, format: u32) -> Result<(), StorageError> {
        if self.format()? < Some(format) {
            batch.put(FORMAT_KEY, format.to_be_bytes());
        }
        Ok(())
    }

    /// Stores the chain id if the database has none yet. Fails if the database holds a different chain id.
    pub(crate) fn set_chain(&self, chain: ChainId) -> Result<(), StorageError> {
        let Some(bytes) = self.get("default", CHAIN_KEY)? else {
            let mut batch = WriteBatch::new();
            batch.put(CHAIN_KEY, chain.0.as_bytes());
            return self.write(batch, true);
        };
        self.require_chain(&bytes, chain)
    }

    fn require_chain(&self, stored: &[u8], chain: ChainId) -> Result<(), StorageError> {
        let found = ChainId(Hash(stored.try_into().map_err(|_| self.malformed("chain"))?));
        if found != chain {
            return Err(StorageError::OtherChain { dir: self.dir.clone(), found, expected: chain });
        }
        Ok(())
    }

    pub(crate) fn floors(&self) -> &Floors {
        &self.floors
    }

    pub(crate) fn merge_limits(&self) -> &MergeLimits {
        &self.merge_limits
    }

    /// Changes a family's options. They may take effect even if this returns an error: RocksDB first applies them and
    /// then writes its options file, and that write fails on a full disk.
    pub(crate) fn set_options(&self, family: &str, options: &[(&str, &str)]) -> Result<(), StorageError> {
        self.db.set_options_cf(self.family(family), options).map_err(|error| self.error(&error))
    }

    /// Lets a test see which options are in effect after an option change has failed. Calls `change` while RocksDB
    /// cannot create files, as on a full disk, and calls `then` once it can again. Returns the text of RocksDB's newest
    /// options file.
    #[cfg(test)]
    pub(crate) fn options_after_failed(&self, change: impl FnOnce(), then: impl FnOnce()) -> String {
        let away = self.dir.with_extension("away");
        fs::rename(&self.dir, &away).unwrap();
        change();
        fs::rename(&away, &self.dir).unwrap();
        then();
        self.db.set_options(&[("disable_auto_compactions", "false")]).unwrap();
        let names = fs::read_dir(&self.dir).unwrap().map(|file| file.unwrap().file_name());
        let newest = names.filter(|name| name.as_encoded_bytes().starts_with(b"OPTIONS-")).max();
        fs::read_to_string(self.dir.join(newest.unwrap())).unwrap()
    }

    /// A numeric property of a family, or 0 if RocksDB has none.
    pub(crate) fn property(&self, family: &str, name: &str) -> u64 {
        self.db.property_int_value_cf(self.family(family), name).ok().flatten().unwrap_or(0)
    }

    /// The total size in bytes of a column family's live SST files. Blob files are not counted.
    pub(crate) fn table_bytes(&self, family: &str) -> u64 {
        self.property(family, "rocksdb.live-sst-files-size")
    }

    pub(crate) fn dir(&self) -> &Path {
        &self.dir
    }

    /// The underlying RocksDB handle.
    pub(crate) fn db(&self) -> &DB {
        &self.db
    }

    #[expect(clippy::expect_used, reason = "every family is opened with the instance")]
    pub(crate) fn family(&self, name: &str) -> &ColumnFamily {
        self.db.cf_handle(name).expect("the column family was opened with the database")
    }

    pub(crate) fn get(&self, family: &str, key: &[u8]) -> Result<Option<DBPinnableSlice<'_>>, StorageError> {
        self.db
            .get_pinned_cf_opt(self.family(family), key, &self.plain_read)
            .map_err(|error| self.error(&error))
    }

    /// Writes a batch atomically, and fsyncs it if `sync` is true.
    pub(crate) fn write(&self, batch: WriteBatch, sync: bool) -> Result<(), StorageError> {
        let mut options = WriteOptions::default();
        options.set_sync(sync);
        self.db.write_opt(batch, &options).map_err(|error| self.error(&error))
    }

    /// Makes all earlier writes durable.
    pub(crate) fn sync(&self) -> Result<(), StorageError> {
        self.db.flush_wal(true).map_err(|error| self.error(&error))
    }

    /// An iterator over a snapshot of the family, with the exclusive upper bound `end`.
    pub(crate) fn iterate(&self, family: &str, end: Option<Vec<u8>>) -> DBRawIterator<'_> {
        let mut options = ReadOptions::default();
        if let Some(end) = end {
            options.set_iterate_upper_bound(end);
        }
        self.db.raw_iterator_cf_opt(self.family(family), options)
    }

    /// Returns the error that stopped an iterator, if any.
    pub(crate) fn finish(&self, iterator: &DBRawIterator<'_>) -> Result<(), StorageError> {
        iterator.status().map_err(|error| self.error(&error))
    }

    pub(crate) fn error(&self, error: &rocksdb::Error) -> StorageError {
        StorageError::from_rocksdb(error, &self.dir, self.role.next_step())
    }

    /// The error for stored bytes that have a valid checksum but cannot be decoded.
    pub(crate) fn undecodable(&self, what: &str, error: &CodecError) -> StorageError {
        self.corrupt(format!("can't decode a stored {what} ({error})"))
    }

    pub(crate) fn malformed(&self, what: &str) -> StorageError {
        self.corrupt(format!("a stored {what} has the wrong length"))
    }

    pub(crate) fn corrupt(&self, reason: String) -> StorageError {
        StorageError::Corrupt { path: self.dir.clone(), reason, next_step: self.role.next_step() }
    }
}

/// Truncates a partly written last record from the write-ahead log, and calls `open` again. If opening still fails,
/// puts the truncated bytes back.
fn open_without_torn_end(
    dir: &Path,
    open: impl Fn() -> Result<DB, StorageError>,
) -> Result<DB, StorageError> {
    let Some(end) = TornEnd::cut(dir)? else { return open() };
    open().or_else(|error| end.put_back().and(Err(error)))
}

/// Rejects an instance with unknown column families. RocksDB would reject it too, but without a useful message.
fn refuse_unknown_families(
    dir: &Path,
    role: Role,
    families: &[Family],
    formats: FormatRange,
) -> Result<(), StorageError> {
    let found = DB::list_cf(&options::database(role), dir)
        .map_err(|error| StorageError::from_rocksdb(&error, dir, role.next_step()))?;
    match found.into_iter().find(|name| !families.iter().any(|(known, _)| known == name)) {
        None => Ok(()),
        Some(name) if RETIRED_FAMILIES.contains(&name.as_str()) => Err(formats.too_old(dir)),
        Some(name) => Err(formats.too_new(dir, format!("unknown column family {name:?}"))),
    }
}

/// Rejects data files in a folder that lacks `CURRENT`. RocksDB would ignore them and create an empty database.
fn refuse_data_without_current(dir: &Path, role: Role) -> Result<(), StorageError> {
    let entries = fs::read_dir(dir).map_err(|error| StorageError::from_io(&error, dir))?;
    for entry in entries {
        let path = entry.map_err(|error| StorageError::from_io(&error, dir))?.path();
        if path
            .extension()
            .is_some_and(|extension| ["sst", "blob", "log"].iter().any(|known| extension == *known))
        {
            return Err(StorageError::Corrupt {
                path: dir.join("CURRENT"),
                reason: format!("the file is missing, although {} exists", path.display()),
                next_step: role.next_step(),
            });
        }
    }
    Ok(())
}

/// If a corruption error does not say which file is damaged, makes it point to the write-ahead log. That log is the
/// likely cause, because RocksDB does name the file when an SST file is damaged.
fn name_damaged_log(error: StorageError, dir: &Path) -> StorageError {
    let StorageError::Corrupt { path, reason, next_step } = error else { return error };
    if path != dir {
        return StorageError::Corrupt { path, reason, next_step };
    }
    let files = fs::read_dir(dir).into_iter().flatten().flatten();
    let mut logs: Vec<PathBuf> = files
        .filter(|file| file.metadata().is_ok_and(|metadata| metadata.len() > 0))
        .map(|file| file.path())
        .filter(|path| path.extension().is_some_and(|extension| extension == "log"))
        .collect();
    logs.sort();
    match logs.as_slice() {
        [log] => StorageError::Corrupt { path: log.clone(), reason, next_step },
        _ => StorageError::Corrupt {
            path,
            reason: format!("{reason}, probably in one of {logs:?}"),
            next_step,
        },
    }
}
