//! The tables and the manifest that follow from a snapshot and block files, all verified from genesis.

use crate::coverage::Coverage;
use crate::error::ExportError;
use crate::manifest::{BlockRange, FORMAT, FileEntry, GroupState, Manifest, read_bounded};
use crate::retired;
use crate::rows;
use crate::table::Table;
use std::collections::BTreeMap;
use std::path::Path;
use witan_ledger::Directory;
use witan_ledger::export::{Cut, Row, Segment, SegmentError, Survey};
use witan_ledger::snapshot::{Part, Rules};
use witan_node::maintenance::{Report, visit_snapshot};
use witan_types::{BlockId, Genesis, GroupId, Height, Scheme, Seal, Wire as _};

/// The limits of a state file, which bound the memory of the export and of its readers. Changing them changes the format.
const FILE_ROWS: usize = 1 << 17;
const FILE_BYTES: usize = 32 * 1024 * 1024;

/// Receives each table under the name of its file: it writes the file, or compares it.
pub(crate) type Sink<'a> = &'a mut dyn FnMut(&str, Table) -> Result<FileEntry, ExportError>;

/// A verified block file.
pub(crate) struct Blocks {
    pub(crate) tables: [FileEntry; 2],
    /// The ID of its first block's parent.
    pub(crate) parent: BlockId,
    pub(crate) last: BlockId,
    /// The block in which its shard was told to leave.
    pub(crate) end: Option<Height>,
}

/// A step through the state of a shard.
pub(crate) enum Found {
    /// A key that has not expired at the time of the shard's block.
    Row {
        row: Row,
        time_ms: u64,
    },
    End,
}

/// A verified snapshot of all groups.
#[derive(Debug)]
pub(crate) struct Surveyed {
    genesis: Genesis,
    directory: Directory,
    rules: BTreeMap<GroupId, Rules>,
    /// The seal and time of each group's block.
    heads: BTreeMap<GroupId, (Seal, u64)>,
    keys: u64,
    completed: usize,
}

impl Surveyed {
    pub(crate) fn read(
        snapshot: &Path,
        genesis: &Genesis,
        report: Report<'_>,
    ) -> Result<(Surveyed, Cut), ExportError> {
        let (mut survey, mut directory) = (Survey::default(), Directory::first(genesis));
        let (mut heads, mut keys) = (BTreeMap::new(), 0);
        visit_snapshot::<ExportError>(snapshot, genesis, &mut |group, part| {
            match part {
                Part::Head(head) => {
                    drop(heads.insert(group, (head.block.seal, head.block.block.header.time_ms)))
                }
                Part::State(chunk) => {
                    survey.add_chunk(group, &chunk)?;
                    let configuration = chunk.entries.iter().filter(|_| group == GroupId::ROOT);
                    configuration.for_each(|(key, entry)| directory.learn(key, entry));
                    keys += chunk.entries.len() as u64;
                    report(&format!("state: verified {keys} keys"));
                }
                Part::History(_) => {}
            }
            Ok(())
        })?;
        let cut = survey.finish(&directory)?;
        let lifetime_ms = genesis.parameters.max_tx_lifetime_ms;
        let rules_of = |group| Some((group, Rules::new(&directory, group, lifetime_ms, Scheme::Ed25519)?));
        let rules = heads.keys().copied().chain(directory.retired()).filter_map(rules_of).collect();
        Ok((
            Surveyed { genesis: genesis.clone(), directory, rules, heads, keys, completed: cut.completed() },
            cut,
        ))
    }

    /// Every group, with its height in the cut unless it is retired.
    pub(crate) fn groups(&self) -> impl Iterator<Item = (GroupId, Option<Height>)> {
        let retired = self.retired().map(|group| (group, None));
        let live = self.heads.iter().map(|(group, (seal, _))| (*group, Some(seal.outcome.height)));
        retired.chain(live).collect::<BTreeMap<_, _>>().into_iter()
    }

    pub(crate) fn shards(&self) -> usize {
        self.directory.shards().count()
    }

    pub(crate) fn retired(&self) -> impl Iterator<Item = GroupId> {
        self.directory.retired()
    }

    /// The coverage of every group that the root group's state knows, given the verified blocks and their [`Blocks::end`]s.
    pub(crate) fn coverage(&self, ranges: &[BlockRange], ends: &BTreeMap<GroupId, Height>) -> Vec<Coverage> {
        let of_group = |(group, tip): (GroupId, Option<Height>)| {
            let retired = self.directory.is_retired(group);
            Coverage::of(group, retired, if retired { ends.get(&group).copied() } else { tip }, ranges)
        };
        self.groups().map(of_group).collect()
    }

    /// Reads the snapshot again, and derives the state files. Every shard has at least one.
    pub(crate) fn state(
        &self,
        snapshot: &Path,
        cut: Cut,
        sink: Sink<'_>,
        report: Report<'_>,
    ) -> Result<Vec<FileEntry>, ExportError> {
        let mut files = StateFiles { sink, table: rows::state_table(), number: 0, done: Vec::new() };
        self.visit_rows(snapshot, cut, report, &mut |group, found| match found {
            Found::Row { row, .. } => files.push(group, &row),
            Found::End => files.end_group(group),
        })?;
        Ok(files.done)
    }

    /// Reads the snapshot again, and visits the rows of one shard after another.
    pub(crate) fn visit_rows(
        &self,
        snapshot: &Path,
        cut: Cut,
        report: Report<'_>,
        visit: Visitor<'_>,
    ) -> Result<(), ExportError> {
        let (mut rows, mut keys) = (Rows { cut, visit, group: GroupId::ROOT, time_ms: 0 }, 0);
        visit_snapshot::<ExportError>(snapshot, &self.genesis, &mut |group, part| {
            match part {
                Part::Head(head)
                    if self.heads.get(&group).is_some_and(|(seal, _)| *seal == head.block.seal) =>
                {
                    rows.end_group()?;
                    (rows.group, rows.time_ms) = (group, head.block.block.header.time_ms);
                }
                Part::Head(_) => return Err(ExportError::file(snapshot, "it changed while it was read")),
                Part::State(chunk) => {
                    keys += chunk.entries.len();
                    for (key, entry) in chunk.entries {
                        rows.cut.row(group, key, entry)?.map_or(Ok(()), |row| rows.push(row))?;
                    }
                    report(&format!("state: {keys} of {} keys", self.keys));
                }
                Part::History(_) => {}
            }
            Ok(())
        })?;
        rows.end_group()
    }

    /// Verifies a block file, and derives its two tables.
    pub(crate) fn blocks(
        &self,
        path: &Path,
        range: BlockRange,
        sink: Sink<'_>,
    ) -> Result<Blocks, ExportError> {
        let rules = self.rules.get(&range.group);
        let rules =
            rules.ok_or_else(|| ExportError::file(path, format!("there is no group {}", range.group)))?;
        let segment = Segment::from_file(&read_bounded(path, Segment::MAX_BYTES as u64)?, rules);
        let segment = segment.map_err(|error| ExportError::file(path, error))?;
        let ends = segment.blocks().next().zip(segment.blocks().next_back());
        let (first, last) = ends
            .map(|((first, _), (last, _))| (&first.block.header, &last.seal.outcome))
            .filter(|(first, last)| (first.height, last.height) == (range.first, range.last))
            .ok_or_else(|| ExportError::file(path, "it does not hold the blocks that its name states"))?;
        if self
            .heads
            .get(&range.group)
            .is_some_and(|(head, _)| last.height >= head.outcome.height && *last != head.outcome)
        {
            return Err(ExportError::file(path, "its blocks do not lead to the exported state"));
        }
        let (mut blocks, mut transactions) = (rows::blocks_table(), rows::transactions_table());
        let bodies: BTreeMap<_, _> = segment.transactions().collect();
        for (sealed, receipts) in segment.blocks() {
            let header = &sealed.block.header;
            rows::push_block(&mut blocks, sealed, receipts);
            for receipt in receipts {
                let body = bodies
                    .get(&receipt.id)
                    .ok_or_else(|| ExportError::file(path, SegmentError::Transaction(header.height)))?;
                rows::push_transaction(&mut transactions, header, receipt, body);
            }
        }
        let [of_blocks, of_transactions] = range.tables();
        Ok(Blocks {
            tables: [sink(&of_blocks, blocks)?, sink(&of_transactions, transactions)?],
            parent: first.parent,
            last: last.block_id,
            end: retired::end_in(&segment, &self.directory),
        })
    }

    pub(crate) fn manifest(&self, blocks: Vec<BlockRange>, mut files: Vec<FileEntry>) -> Manifest {
        let state = |(seal, time_ms): &(Seal, u64)| {
            let outcome = &seal.outcome;
            Some(GroupState {
                group: outcome.group,
                engine: self.directory.epoch(outcome.group, outcome.epoch)?.engine,
                height: outcome.height,
                time_ms: *time_ms,
                block_id: outcome.block_id.to_string(),
                state_root: outcome.state_root.to_string(),
                seal: hex::encode_prefixed(seal.encode()),
            })
        };
        files.sort_by(|one, other| one.path.cmp(&other.path));
        Manifest {
            format: FORMAT.into(),
            chain: self.directory.chain().to_string(),
            groups: self.heads.values().filter_map(state).collect(),
            retired: self.retired().collect(),
            completed_transactions: self.completed,
            blocks,
            files,
        }
    }
}

type Visitor<'a> = &'a mut dyn FnMut(GroupId, Found) -> Result<(), ExportError>;

/// Passes the cut's rows to a visitor.
struct Rows<'a> {
    cut: Cut,
    visit: Visitor<'a>,
    group: GroupId,
    /// The time of the group's block, at which expired keys are left out.
    time_ms: u64,
}

impl Rows<'_> {
    fn push(&mut self, row: Row) -> Result<(), ExportError> {
        let time_ms = self.time_ms;
        if row.ttl_ms(time_ms) == Some(0) {
            Ok(())
        } else {
            (self.visit)(self.group, Found::Row { row, time_ms })
        }
    }

    fn end_group(&mut self) -> Result<(), ExportError> {
        if self.group == GroupId::ROOT {
            return Ok(());
        }
        self.cut.new_rows(self.group)?.into_iter().try_for_each(|row| self.push(row))?;
        (self.visit)(self.group, Found::End)
    }
}

/// Splits each shard's rows into files.
struct StateFiles<'a> {
    sink: Sink<'a>,
    table: Table,
    /// The number of the current shard's finished files.
    number: usize,
    done: Vec<FileEntry>,
}

impl StateFiles<'_> {
    fn push(&mut self, group: GroupId, row: &Row) -> Result<(), ExportError> {
        if self.table.rows() >= FILE_ROWS || self.table.bytes() >= FILE_BYTES {
            self.flush(group)?;
        }
        rows::push_key(&mut self.table, group, row);
        Ok(())
    }

    fn flush(&mut self, group: GroupId) -> Result<(), ExportError> {
        let name = format!("state/group-{:03}-{:06}.parquet", group.0, self.number);
        self.done.push((self.sink)(&name, std::mem::replace(&mut self.table, rows::state_table()))?);
        self.number += 1;
        Ok(())
    }

    fn end_group(&mut self, group: GroupId) -> Result<(), ExportError> {
        self.flush(group)?;
        self.number = 0;
        Ok(())
    }
}
