//! RocksDB tuning. A node has two RocksDB instances: the consensus log and the ledger.
//!
//! Together they use about 70 MB of memory for a shared block cache, the write buffers, and the indexes and filters of
//! the state column family. Those indexes and filters stay outside the cache, because executing any block needs them.
//! The column families that grow with the chain load their indexes and filters through the cache, one partition at a
//! time, so their memory use stays nearly constant.

use crate::error::StorageError;
use crate::families::{Family, HISTORY, Shape};
use crate::floors::Floors;
use rocksdb::{
    BlockBasedIndexType, BlockBasedOptions, Cache, ColumnFamilyDescriptor, DB, DBCompactionStyle,
    DBCompressionType, DBRecoveryMode, Env, LogLevel, UniversalCompactOptions,
};
use std::fmt;
use std::process;
use std::sync::Arc;

/// The default size in bytes of the RocksDB block cache, which the ledger and the consensus log share.
pub const DEFAULT_CACHE_BYTES: usize = 24 * 1024 * 1024;
/// The default number of keys of each group's state tree that stay in memory.
pub const DEFAULT_RESIDENT_KEYS: u32 = 2_000_000;
/// The exit code for a disk failure during a read. Some reads have no way to return an error to their caller, so by
/// default the process exits instead.
pub const EXIT_DISK_FAILED: i32 = 3;

/// The total size of the ledger's write buffers, including those being flushed.
const LEDGER_BUFFER_BYTES: usize = 32 * 1024 * 1024;
/// The size of a ledger write buffer for values written in key order. Each flush turns one buffer into a file.
const SEQUENCE_BUFFER_BYTES: usize = 3 * 1024 * 1024;
/// The size of a ledger write buffer for keys written in random order. It is small so that inserts hit the CPU cache.
const RANDOM_BUFFER_BYTES: usize = 512 * 1024;
/// The number of write buffers that are flushed into one file, in a column family written in random key order.
const RANDOM_BUFFERS_PER_FLUSH: i32 = 4;
/// The maximum number of write buffers of a column family written in random key order, including the buffers that await
/// a flush.
const MAX_RANDOM_BUFFERS: i32 = 10;
/// The size of a write buffer of the consensus log. Each column family has at most two buffers. Even under full load a
/// buffer takes seconds to fill, so most of its records are already deleted when it is flushed.
const LOG_BUFFER_BYTES: usize = 8 * 1024 * 1024;
/// A consensus log write buffer is flushed once it holds this many range tombstones, even during WAL replay. Logs
/// written by the first release have overlapping tombstones, and flushing n of those takes about 60 * n^2 bytes of
/// memory.
const MAX_RANGE_TOMBSTONES: u32 = 512;
/// The size of a write buffer of a low-volume column family.
const SMALL_BUFFER_BYTES: usize = 1024 * 1024;
/// The RocksDB instance that stores the consensus log is flushed once its write-ahead log files total this size.
const MAX_WAL_BYTES: u64 = 64 * 1024 * 1024;
/// The total size of the ledger's write-ahead log files that forces a flush. Low-volume families never fill a write
/// buffer, so their unflushed writes keep the log near this size. Startup replays the whole log.
const MAX_LEDGER_WAL_BYTES: u64 = 24 * 1024 * 1024;
/// The maximum number of table files that each RocksDB instance keeps open.
const OPEN_TABLES: u16 = 256;
/// The maximum number of table files that the ledger and the consensus log have open together.
pub const MAX_OPEN_TABLES: u64 = 2 * OPEN_TABLES as u64;
/// One job flushes and the others compact, so that a long compaction of one family does not block other families.
const BACKGROUND_JOBS: i32 = 4;
const BLOOM_BITS_PER_KEY: f64 = 10.0;
const DATA_BLOCK_BYTES: usize = 8 * 1024;
/// The minimum size of a value in a blob file. Smaller values stay in the tables.
pub(crate) const MIN_BLOB_BYTES: u64 = 256;
/// The maximum size of a blob file. Pruning needs enough free space to rewrite one file's live values.
const BLOB_FILE_BYTES: u64 = 32 * 1024 * 1024;
/// The number of sorted runs that triggers a compaction in a family written in key order.
const SEQUENCE_MERGE_TRIGGER: i32 = 8;
/// The number of sorted runs that triggers a compaction in a column family written in random key order. A read may have
/// to search every run.
const RANDOM_MERGE_TRIGGER: i32 = 16;
/// The minimum number of sorted runs that one compaction merges, in a column family written in random key order.
const MIN_MERGE_WIDTH: i32 = 4;
/// An older run joins a compaction if `run size <= total size of the selected runs * (1 + SIZE_RATIO_PERCENT / 100)`.
const SIZE_RATIO_PERCENT: i32 = 50;
/// Writes are throttled once this many files await compaction. Full load produces that many in a minute.
pub(crate) const SLOW_AT_FILES: i32 = 64;
/// Writes stop once this many files await compaction, and resume when compaction catches up.
pub(crate) const STOP_AT_FILES: i32 = 96;
/// Files are synced incrementally in steps of this size, so that a flush does not stall the log's fsyncs.
const BYTES_PER_SYNC: u64 = 1024 * 1024;
/// The size of the output buffer of each file being written. By default, RocksDB grows this buffer to a megabyte for
/// every new file. A smaller buffer needs more write calls, but they cost less than that allocation.
const FILE_BUFFER_BYTES: u64 = 64 * 1024;
const INFO_LOG_BYTES: usize = 1024 * 1024;
const INFO_LOGS: usize = 2;

/// A callback that handles disk failures during reads whose interface has no way to return an error.
pub type FailureHandler = Arc<dyn Fn(StorageError) + Send + Sync>;

/// Options for opening the storage.
#[derive(Clone)]
pub struct Options {
    /// Called when a read through [`witan_ledger::Store`] fails. The default prints the reason and exits with
    /// [`EXIT_DISK_FAILED`]. If the handler returns, the read behaves as if nothing were stored, except that a failed
    /// read of a state tree page panics.
    pub on_failure: FailureHandler,
    /// The size in bytes of the RocksDB block cache, which the ledger and the consensus log share.
    pub cache_bytes: usize,
    /// How many keys of each group's state tree stay in memory, at about 115 bytes each.
    pub resident_keys: usize,
}

impl Default for Options {
    fn default() -> Options {
        Options {
            on_failure: Arc::new(|error| end_process(&error)),
            cache_bytes: DEFAULT_CACHE_BYTES,
            resident_keys: DEFAULT_RESIDENT_KEYS as usize,
        }
    }
}

impl fmt::Debug for Options {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Options").field("cache_bytes", &self.cache_bytes).finish_non_exhaustive()
    }
}

fn end_process(error: &StorageError) {
    eprintln!("stopping the node: {error}");
    process::exit(EXIT_DISK_FAILED);
}

/// Starts the flush and compaction threads that all instances in this process share. On Linux they inherit the calling
/// thread's priority. Without this call, they start when an instance opens.
pub fn start_background_threads() {
    start_flush_thread();
    if let Ok(mut threads) = Env::new() {
        threads.set_background_threads(BACKGROUND_JOBS - 1);
    }
}

/// Starts only the flush thread, so that it can inherit another priority than the compaction threads.
pub fn start_flush_thread() {
    if let Ok(mut threads) = Env::new() {
        threads.set_high_priority_background_threads(1);
    }
}

/// A column family's normal settings for universal compaction. They apply unless disk space is low.
#[derive(Clone, Copy)]
pub(crate) struct Merging {
    /// The number of sorted runs at which merging starts.
    pub(crate) trigger: usize,
    pub(crate) min_width: usize,
    pub(crate) size_ratio: i32,
}

impl Shape {
    /// The universal compaction settings, or `None` if this shape uses leveled compaction.
    pub(crate) fn merging(self) -> Option<Merging> {
        match self {
            // These values of `min_width` and `size_ratio` are RocksDB's defaults.
            Shape::Sequence => {
                Some(Merging { trigger: SEQUENCE_MERGE_TRIGGER as usize, min_width: 2, size_ratio: 1 })
            }
            Shape::State | Shape::Lookup | Shape::Order => Some(Merging {
                trigger: RANDOM_MERGE_TRIGGER as usize,
                min_width: MIN_MERGE_WIDTH as usize,
                size_ratio: SIZE_RATIO_PERCENT,
            }),
            Shape::Log | Shape::Small => None,
        }
    }

    fn buffer_bytes(self) -> usize {
        match self {
            Shape::Log => LOG_BUFFER_BYTES,
            Shape::Sequence => SEQUENCE_BUFFER_BYTES,
            Shape::State | Shape::Lookup | Shape::Order => RANDOM_BUFFER_BYTES,
            Shape::Small => SMALL_BUFFER_BYTES,
        }
    }

    fn grows_with_the_chain(self) -> bool {
        matches!(self, Shape::Lookup | Shape::Order | Shape::Sequence)
    }
}

/// The purpose of a RocksDB instance.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Role {
    /// The consensus log.
    Consensus,
    /// The ledger.
    Ledger,
    /// A remote signer's state, which is synced and recovered like the consensus log.
    Signer,
}

impl Role {
    /// Advice for the operator when this instance is corrupt.
    pub(crate) fn next_step(self) -> &'static str {
        match self {
            Role::Consensus => {
                "stop using this disk and keep the folder for inspection; if you move it away, the \
                 validator starts without its signing records and does not vote until the next epoch"
            }
            Role::Signer => "check the disk, and see \"If the signer's state is lost\" in docs/signer.md",
            Role::Ledger => {
                "check the disk, then move only data/ledger away and start again: the node fetches the \
                 blocks from its peers. `witan snapshot restore` also replaces the ledger"
            }
        }
    }
}

/// Options of a whole instance.
///
/// Crash recovery of the consensus log tolerates an incomplete last record, which a crash in mid-write leaves, and
/// refuses other damage. Point-in-time recovery would silently drop the synced votes after a damaged record, so the
/// validator could equivocate. The ledger does use point-in-time recovery: it is not synced on every write, so a power
/// failure may persist any subset of its last pages. The dropped blocks are executed again or fetched.
pub(crate) fn database(role: Role) -> rocksdb::Options {
    let mut options = match role {
        Role::Consensus | Role::Signer => rocksdb::Options::default(),
        // Disable preallocation. With it, a compaction reserves disk space according to the size of its input, even if
        // pruning discards all of that input.
        Role::Ledger => with_option("allow_fallocate=false"),
    };
    options.create_if_missing(true);
    options.create_missing_column_families(true);
    options.set_wal_recovery_mode(match role {
        Role::Consensus | Role::Signer => DBRecoveryMode::TolerateCorruptedTailRecords,
        Role::Ledger => DBRecoveryMode::PointInTime,
    });
    options.set_track_and_verify_wals_in_manifest(true);
    options.set_paranoid_checks(true);
    options.set_max_total_wal_size(if role == Role::Ledger { MAX_LEDGER_WAL_BYTES } else { MAX_WAL_BYTES });
    options.set_max_background_jobs(BACKGROUND_JOBS);
    options.set_max_open_files(i32::from(OPEN_TABLES));
    options.set_bytes_per_sync(BYTES_PER_SYNC);
    options.set_writable_file_max_buffer_size(FILE_BUFFER_BYTES);
    options.set_keep_log_file_num(INFO_LOGS);
    options.set_max_log_file_size(INFO_LOG_BYTES);
    options.set_log_level(LogLevel::Warn);
    options.set_stats_dump_period_sec(0);
    if role == Role::Ledger {
        options.set_db_write_buffer_size(LEDGER_BUFFER_BYTES);
    }
    options
}

/// The descriptors of an instance's column families. RocksDB requires `default` to be among them.
pub(crate) fn families(
    families: &[Family],
    cache: &Cache,
    floors: &Floors,
    disables_compaction: bool,
) -> Vec<ColumnFamilyDescriptor> {
    let descriptor = |(name, shape): &Family| {
        let mut options = family(*shape, cache);
        options.set_disable_auto_compactions(disables_compaction);
        // Pruning copies values into the history index, and later pruning makes many of those copies obsolete. With the
        // values in blob files, their space can be reclaimed a few files at a time.
        if *name == HISTORY {
            enable_blob_files(&mut options, cache);
        }
        floors.add_filter(name, &mut options);
        ColumnFamilyDescriptor::new(*name, options)
    };
    families.iter().map(descriptor).collect()
}

/// The options for writing a standalone SST file for a column family of this shape.
pub(crate) fn table_writer(shape: Shape) -> rocksdb::Options {
    family(shape, &Cache::new_lru_cache(0))
}

fn family(shape: Shape, cache: &Cache) -> rocksdb::Options {
    let mut table = BlockBasedOptions::default();
    table.set_block_cache(cache);
    table.set_block_size(DATA_BLOCK_BYTES);
    table.set_cache_index_and_filter_blocks(false);
    if shape.grows_with_the_chain() {
        partition_indexes(&mut table);
    }
    if matches!(shape, Shape::State | Shape::Lookup) {
        table.set_bloom_filter(BLOOM_BITS_PER_KEY, false);
    }
    let mut options = match shape {
        Shape::State | Shape::Lookup | Shape::Order => with_insert_hints(),
        Shape::Log => with_option(&format!("memtable_max_range_deletions={MAX_RANGE_TOMBSTONES}")),
        Shape::Sequence | Shape::Small => rocksdb::Options::default(),
    };
    options.set_block_based_table_factory(&table);
    options.set_write_buffer_size(shape.buffer_bytes());
    options.set_max_write_buffer_number(2);
    match shape {
        Shape::Sequence => {
            use_universal_compaction(&mut options);
            enable_blob_files(&mut options, cache);
        }
        Shape::State | Shape::Lookup | Shape::Order => {
            use_universal_compaction(&mut options);
            widen_compactions(&mut options);
            flush_several_buffers(&mut options);
        }
        Shape::Log | Shape::Small => {}
    }
    options.set_compression_type(DBCompressionType::None);
    options
}

/// Partitions indexes and filters into blocks that are cached like data. Only their top level is pinned in memory.
fn partition_indexes(table: &mut BlockBasedOptions) {
    table.set_index_type(BlockBasedIndexType::TwoLevelIndexSearch);
    table.set_partition_filters(true);
    table.set_cache_index_and_filter_blocks(true);
    table.set_pin_top_level_index_and_filter(true);
}

/// Selects universal compaction, which merges files of similar size. An entry is then rewritten O(log n) times for n
/// flushes, instead of once per later flush.
fn use_universal_compaction(options: &mut rocksdb::Options) {
    options.set_compaction_style(DBCompactionStyle::Universal);
    options.set_level_zero_file_num_compaction_trigger(SEQUENCE_MERGE_TRIGGER);
    options.set_level_zero_slowdown_writes_trigger(SLOW_AT_FILES);
    options.set_level_zero_stop_writes_trigger(STOP_AT_FILES);
    // Disable RocksDB's default monthly full compaction. It would temporarily double a family's disk usage, on every
    // node of a network at about the same time.
    options.set_periodic_compaction_seconds(0);
    options.set_ttl(0);
}

/// Makes compactions run less often and merge more files at a time. If a few files were enough to trigger a compaction,
/// the newest two or three would be merged repeatedly.
fn widen_compactions(options: &mut rocksdb::Options) {
    let mut merging = UniversalCompactOptions::default();
    merging.set_min_merge_width(MIN_MERGE_WIDTH);
    merging.set_size_ratio(SIZE_RATIO_PERCENT);
    options.set_universal_compaction_options(&merging);
    options.set_level_zero_file_num_compaction_trigger(RANDOM_MERGE_TRIGGER);
}

/// Makes each flush combine several write buffers into one file. Column families written in random key order have small
/// buffers, so flushing each buffer separately would create many small files.
fn flush_several_buffers(options: &mut rocksdb::Options) {
    options.set_min_write_buffer_number_to_merge(RANDOM_BUFFERS_PER_FLUSH);
    options.set_max_write_buffer_number(MAX_RANDOM_BUFFERS);
}

/// Enables memtable insert hints: RocksDB remembers the last insert position for each group (the 4-byte key prefix),
/// and searches from there on the next insert. A block's entries are written in key order, so that search is short.
fn with_insert_hints() -> rocksdb::Options {
    with_option("memtable_insert_with_hint_prefix_extractor=rocksdb.CappedPrefix.4")
}

/// The default options with `option` applied, for settings that the `rocksdb` crate accepts only as a string.
fn with_option(option: &str) -> rocksdb::Options {
    rocksdb::Options::default().get_options_from_string(option).expect("RocksDB supports the option")
}

/// Stores large values in blob files, so that compaction rewrites only their keys. Each flushed file holds keys of
/// several groups, so its key range overlaps the older files. Without blob files, compacting these overlapping files
/// would rewrite all older blocks.
fn enable_blob_files(options: &mut rocksdb::Options, cache: &Cache) {
    options.set_enable_blob_files(true);
    options.set_min_blob_size(MIN_BLOB_BYTES);
    options.set_blob_file_size(BLOB_FILE_BYTES);
    options.set_blob_cache(cache);
}

/// Makes flushes leave large values in table files, so that only compactions create blob files. Otherwise every flush
/// would add a blob file that is never merged with others. The `rocksdb` crate can set this option only on an open
/// instance.
pub(crate) fn defer_blob_files(db: &DB, families: &[Family]) -> Result<(), rocksdb::Error> {
    let of_sequences = families.iter().filter(|(_, shape)| *shape == Shape::Sequence);
    of_sequences
        .filter_map(|(name, _)| db.cf_handle(name))
        .try_for_each(|family| db.set_options_cf(family, &[("blob_file_starting_level", "1")]))
}
