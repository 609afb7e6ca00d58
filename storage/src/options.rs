//! How the two instances are tuned. Together they take about 70 MB: the shared block cache, the write buffers, and the indexes and
//! filters of the state, which stay outside the cache since every block needs them. Those of what grows with the chain come and go in the
//! cache, in pieces, so that they take hardly more as it grows.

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

/// The block cache that both instances share, in bytes, unless told otherwise.
pub const DEFAULT_CACHE_BYTES: usize = 24 * 1024 * 1024;
/// How many keys of each group's state tree stay in memory, unless told otherwise.
pub const DEFAULT_RESIDENT_KEYS: u32 = 2_000_000;
/// The exit code of a node whose disk failed under a read that has no way to fail.
pub const EXIT_DISK_FAILED: i32 = 3;

/// All write buffers of the ledger together, those that are being flushed included.
const LEDGER_BUFFER_BYTES: usize = 32 * 1024 * 1024;
/// One write buffer of the ledger for values that come in the order of their keys: each flush makes a file of it.
const SEQUENCE_BUFFER_BYTES: usize = 3 * 1024 * 1024;
/// One write buffer of the ledger for entries at random places: small, so that the processor's cache holds it while they find
/// their places.
const RANDOM_BUFFER_BYTES: usize = 512 * 1024;
/// So many of these are flushed into one file.
const RANDOM_BUFFERS_A_FLUSH: i32 = 4;
/// The most of them, those that wait for their flush included.
const MAX_RANDOM_BUFFERS: i32 = 10;
/// One write buffer of the consensus log; there are at most two. It lasts for seconds under full load, so that most of what it took is deleted
/// again before it is flushed.
const LOG_BUFFER_BYTES: usize = 8 * 1024 * 1024;
/// A write buffer of the consensus log is flushed once it holds this many range tombstones. Logs of the first release hold
/// overlapping ones, which cost about 60 bytes times their number squared to flush; RocksDB applies this limit during recovery too.
const MAX_RANGE_TOMBSTONES: u32 = 512;
/// One write buffer of a column family that holds little.
const SMALL_BUFFER_BYTES: usize = 1024 * 1024;
/// What the write-ahead logs of the consensus log may take on disk before buffers are flushed.
const MAX_WAL_BYTES: u64 = 64 * 1024 * 1024;
/// The same for the ledger, whose small families never fill a buffer and so keep it at the limit. A start replays all of it.
const MAX_LEDGER_WAL_BYTES: u64 = 24 * 1024 * 1024;
/// The most tables that one instance has open.
const OPEN_TABLES: u16 = 256;
/// The most that the ledger and the consensus log have open together.
pub const MAX_OPEN_TABLES: u64 = 2 * OPEN_TABLES as u64;
/// One flush and the rest merges: a long merge of one column family must not hold up those of the others.
const BACKGROUND_JOBS: i32 = 4;
const BLOOM_BITS_PER_KEY: f64 = 10.0;
const DATA_BLOCK_BYTES: usize = 8 * 1024;
/// Smaller values stay with their keys.
pub(crate) const MIN_APART_BYTES: u64 = 256;
/// The maximum size of a blob file. Pruning needs room for the live values of one.
const BLOB_FILE_BYTES: u64 = 32 * 1024 * 1024;
/// So many files are merged.
const MERGED_FILES: i32 = 8;
/// Of entries at random places so many files may stand side by side: a read may look at each.
const MERGED_RANDOM_FILES: i32 = 16;
/// At least so many of them are merged at once,
const LEAST_MERGED: i32 = 4;
/// and an older one joins them that is at most so many percent larger than they are together.
const LARGER_BY_PERCENT: i32 = 50;
/// Writes wait a little once merging is so many files behind: a minute under full load.
pub(crate) const SLOW_AT_FILES: i32 = 64;
/// And until it has caught up once it is so many behind.
pub(crate) const STOP_AT_FILES: i32 = 96;
/// Written to disk steadily, so that a flush does not stall the log's syncs.
const BYTES_PER_SYNC: u64 = 1024 * 1024;
/// What a file that is written buffers. RocksDB would let this grow to a megabyte for each new file, and fresh memory costs more than the
/// writes that it saves.
const FILE_BUFFER_BYTES: u64 = 64 * 1024;
const INFO_LOG_BYTES: usize = 1024 * 1024;
const INFO_LOGS: usize = 2;

/// What to do when a read that can't fail meets a broken disk.
pub type FailureHandler = Arc<dyn Fn(StorageError) + Send + Sync>;

/// Choices at opening.
#[derive(Clone)]
pub struct Options {
    /// Called when a read of [`witan_ledger::Store`] fails. The default prints the reason and ends the process with
    /// [`EXIT_DISK_FAILED`]. If a handler returns, the read answers as if nothing were stored; that of a
    /// page of the state tree panics.
    pub on_failure: FailureHandler,
    /// The block cache that both instances share, in bytes.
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

/// Starts the threads that flush and merge for all instances of this process, which on Linux take the priority of the thread that calls.
/// Otherwise they start when an instance opens.
pub fn start_background_threads() {
    if let Ok(mut threads) = Env::new() {
        threads.set_high_priority_background_threads(1);
        threads.set_background_threads(BACKGROUND_JOBS - 1);
    }
}

/// The settings of universal compaction that apply while the disk has room.
#[derive(Clone, Copy)]
pub(crate) struct Merging {
    /// The number of sorted runs at which merging starts.
    pub(crate) trigger: usize,
    pub(crate) min_width: usize,
    pub(crate) size_ratio: i32,
}

impl Shape {
    /// `None` for leveled compaction.
    pub(crate) fn merging(self) -> Option<Merging> {
        match self {
            // The width and the ratio are RocksDB's defaults.
            Shape::Sequence => Some(Merging { trigger: MERGED_FILES as usize, min_width: 2, size_ratio: 1 }),
            Shape::State | Shape::Lookup | Shape::Order => Some(Merging {
                trigger: MERGED_RANDOM_FILES as usize,
                min_width: LEAST_MERGED as usize,
                size_ratio: LARGER_BY_PERCENT,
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

/// The kinds of instance.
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
    /// What an operator does about corruption.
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
/// Recovery of the consensus log tolerates an incomplete record at the end of the write-ahead log, the trace of a crash in mid-write,
/// and refuses damage elsewhere. The alternative, recovery to a point in time, would silently drop everything after a
/// damaged record: synced votes, so that a validator could contradict itself. The ledger's end is not synced with every write, and
/// a loss of power may leave its pages in any order: it recovers to a point in time, and what is above is executed again or fetched.
pub(crate) fn database(role: Role) -> rocksdb::Options {
    let mut options = match role {
        Role::Consensus | Role::Signer => rocksdb::Options::default(),
        // A compaction would reserve space by the size of its input, even if pruning has left nothing of it.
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

/// The column families of an instance with their options. RocksDB wants its `default` among them.
pub(crate) fn families(
    families: &[Family],
    cache: &Cache,
    floors: &Floors,
    holds_merges: bool,
) -> Vec<ColumnFamilyDescriptor> {
    let descriptor = |(name, shape): &Family| {
        let mut options = family(*shape, cache);
        options.set_disable_auto_compactions(holds_merges);
        // Pruning copies values here, and later steps replace many of them. Blob files return that space a few at a time.
        if *name == HISTORY {
            keep_values_apart(&mut options, cache);
        }
        floors.add_filter(name, &mut options);
        ColumnFamilyDescriptor::new(*name, options)
    };
    families.iter().map(descriptor).collect()
}

/// The options for writing a table file of a column family outside the database.
pub(crate) fn table_writer(shape: Shape) -> rocksdb::Options {
    family(shape, &Cache::new_lru_cache(0))
}

fn family(shape: Shape, cache: &Cache) -> rocksdb::Options {
    let mut table = BlockBasedOptions::default();
    table.set_block_cache(cache);
    table.set_block_size(DATA_BLOCK_BYTES);
    table.set_cache_index_and_filter_blocks(false);
    if shape.grows_with_the_chain() {
        keep_indexes_in_pieces(&mut table);
    }
    if matches!(shape, Shape::State | Shape::Lookup) {
        table.set_bloom_filter(BLOOM_BITS_PER_KEY, false);
    }
    let mut options = match shape {
        Shape::State | Shape::Lookup | Shape::Order => inserting_from_the_last(),
        Shape::Log => with_option(&format!("memtable_max_range_deletions={MAX_RANGE_TOMBSTONES}")),
        Shape::Sequence | Shape::Small => rocksdb::Options::default(),
    };
    options.set_block_based_table_factory(&table);
    options.set_write_buffer_size(shape.buffer_bytes());
    options.set_max_write_buffer_number(2);
    match shape {
        Shape::Sequence => {
            merge_by_size(&mut options);
            keep_values_apart(&mut options, cache);
        }
        Shape::State | Shape::Lookup | Shape::Order => {
            merge_by_size(&mut options);
            merge_seldom(&mut options);
            flush_several_buffers(&mut options);
        }
        Shape::Log | Shape::Small => {}
    }
    options.set_compression_type(DBCompressionType::None);
    options
}

/// Indexes and filters are cut into blocks like what they lead to, and read like it; the few that lead to them stay in memory.
fn keep_indexes_in_pieces(table: &mut BlockBasedOptions) {
    table.set_index_type(BlockBasedIndexType::TwoLevelIndexSearch);
    table.set_partition_filters(true);
    table.set_cache_index_and_filter_blocks(true);
    table.set_pin_top_level_index_and_filter(true);
}

/// Files of about the same size are merged, so that an entry is written as often as the logarithm of their number, and not once for
/// each flush that comes after it.
fn merge_by_size(options: &mut rocksdb::Options) {
    options.set_compaction_style(DBCompactionStyle::Universal);
    options.set_level_zero_file_num_compaction_trigger(MERGED_FILES);
    options.set_level_zero_slowdown_writes_trigger(SLOW_AT_FILES);
    options.set_level_zero_stop_writes_trigger(STOP_AT_FILES);
    // The library's default is to merge all of a family into one file once a month: that takes as much room again, on every node of a
    // network at about the same time.
    options.set_periodic_compaction_seconds(0);
    options.set_ttl(0);
}

/// With room for few files the newest two or three would be merged again and again.
fn merge_seldom(options: &mut rocksdb::Options) {
    let mut merging = UniversalCompactOptions::default();
    merging.set_min_merge_width(LEAST_MERGED);
    merging.set_size_ratio(LARGER_BY_PERCENT);
    options.set_universal_compaction_options(&merging);
    options.set_level_zero_file_num_compaction_trigger(MERGED_RANDOM_FILES);
}

/// Small entries at random places have small buffers.
fn flush_several_buffers(options: &mut rocksdb::Options) {
    options.set_min_write_buffer_number_to_merge(RANDOM_BUFFERS_A_FLUSH);
    options.set_max_write_buffer_number(MAX_RANDOM_BUFFERS);
}

/// A block's entries come in the order of their keys, so the place of each is looked for from that of the one before in its group, whose
/// number takes the first four bytes.
fn inserting_from_the_last() -> rocksdb::Options {
    with_option("memtable_insert_with_hint_prefix_extractor=rocksdb.CappedPrefix.4")
}

/// Default options plus one that the library accepts only as text.
fn with_option(option: &str) -> rocksdb::Options {
    rocksdb::Options::default().get_options_from_string(option).expect("RocksDB supports the option")
}

/// Values that come in the order of their keys go to files of their own, and are not written again when their keys are merged: the
/// keys of several groups lie apart, so merging would write every older block again.
fn keep_values_apart(options: &mut rocksdb::Options, cache: &Cache) {
    options.set_enable_blob_files(true);
    options.set_min_blob_size(MIN_APART_BYTES);
    options.set_blob_file_size(BLOB_FILE_BYTES);
    options.set_blob_cache(cache);
}

/// Has values leave their keys not at a flush but when the files of several flushes are merged for the first time: each flush would make a file of
/// values that stays for good. The library can say this only to an instance that is open.
pub(crate) fn gather_values(db: &DB, families: &[Family]) -> Result<(), rocksdb::Error> {
    let of_sequences = families.iter().filter(|(_, shape)| *shape == Shape::Sequence);
    of_sequences
        .filter_map(|(name, _)| db.cf_handle(name))
        .try_for_each(|family| db.set_options_cf(family, &[("blob_file_starting_level", "1")]))
}
