//! Copies a range of blocks to a file, for an export.

use super::{Failures, Ledgers};
use crate::error::NodeError;
use crate::home::Home;
use serde::{Deserialize, Serialize};
use std::fs::File;
use std::io::Write as _;
use std::ops::RangeInclusive;
use std::path::Path;
use witan_ledger::Store as _;
use witan_ledger::export::Segment;
use witan_ledger::records::Record;
use witan_storage::require_space;
use witan_types::{GroupId, Height};

/// The result of [`write_blocks`].
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct BlocksReport {
    /// The last block in the file. `None` if the node has no sealed block in the range, and wrote no file.
    pub last: Option<Height>,
}

/// Writes the first blocks of a range, about 16 MiB of them, from a stopped node's ledger to a new file.
///
/// # Errors
/// [`NodeError::Locked`] if the node is running, or if the blocks are pruned or `out` cannot be created.
pub fn write_blocks(
    home: &Home,
    group: GroupId,
    heights: RangeInclusive<Height>,
    out: &Path,
) -> Result<BlocksReport, NodeError> {
    let (ledgers, _lock) = Ledgers::open(home)?;
    ledgers.write_blocks(group, heights, out)
}

/// Like [`write_blocks`], but returns the file's contents, which are empty if there are no blocks.
///
/// # Errors
/// [`NodeError::Locked`] if the node is running, or if the blocks are pruned.
pub fn read_blocks(
    home: &Home,
    group: GroupId,
    heights: RangeInclusive<Height>,
) -> Result<(BlocksReport, Vec<u8>), NodeError> {
    let (ledgers, _lock) = Ledgers::open(home)?;
    ledgers.read_blocks(group, heights)
}

impl Ledgers {
    pub(crate) fn write_blocks(
        &self,
        group: GroupId,
        heights: RangeInclusive<Height>,
        out: &Path,
    ) -> Result<BlocksReport, NodeError> {
        let (report, contents) = self.read_blocks(group, heights)?;
        if report.last.is_some() {
            require_space(out.parent().unwrap_or(out), 0, self.reserve_bytes)?;
            let written = File::create_new(out)
                .and_then(|mut file| file.write_all(&contents).and_then(|()| file.sync_all()));
            written.map_err(|error| NodeError::WriteBlocks {
                group,
                why: format!("{}: {error}", out.display()),
            })?;
        }
        Ok(report)
    }

    pub(crate) fn read_blocks(
        &self,
        group: GroupId,
        heights: RangeInclusive<Height>,
    ) -> Result<(BlocksReport, Vec<u8>), NodeError> {
        let none = (BlocksReport { last: None }, Vec::new());
        let refuse = |why: String| NodeError::WriteBlocks { group, why };
        self.require_kept(group).map_err(refuse)?;
        let (directory, failures) = (self.directory.get(), Failures::default());
        if !self.db.groups()?.contains(&group) {
            let absent = directory.is_retired(group).then_some(none);
            return absent.ok_or_else(|| refuse("this node does not store them".into()));
        }
        let store = failures.watch(&self.db).ledger(group);
        // A node that was behind when a shard retired lacks the end of its chain, which no reader could tell.
        let mut losses = directory.moves().filter(|it| it.plan.source == group && it.stage.has_moved());
        if directory.is_retired(group)
            && losses.any(|it| store.entry(&Record::Handoff(it.plan.id).key()).is_none())
        {
            return Ok(failures.take().pop().map_or(Ok(none), Err)?);
        }
        let segment = Segment::collect(&store.snapshot(), heights, self.tx_lifetime_ms);
        failures.take().pop().map_or(Ok(()), Err)?;
        let segment = segment.map_err(|error| refuse(error.to_string()))?;
        let last = segment.blocks().next_back().map(|(sealed, _)| sealed.block.header.height);
        Ok((BlocksReport { last }, last.map(|_| segment.to_file()).unwrap_or_default()))
    }
}
