//! Copies a range of blocks to a file, for an export.

use super::{Failures, Ledgers};
use crate::error::NodeError;
use crate::home::Home;
use serde::{Deserialize, Serialize};
use std::fs::File;
use std::io::Write as _;
use std::ops::RangeInclusive;
use std::path::Path;
use witan_ledger::export::Segment;
use witan_ledger::records::Record;
use witan_ledger::{Directory, Store};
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
        let segment = collect_verifiable(&store.snapshot(), &directory, heights, self.tx_lifetime_ms);
        failures.take().pop().map_or(Ok(()), Err)?;
        let segment = segment.map_err(refuse)?;
        let last = segment.blocks().next_back().map(|(sealed, _)| sealed.block.header.height);
        Ok((BlocksReport { last }, last.map(|_| segment.to_file()).unwrap_or_default()))
    }
}

/// Collects a segment that ends with a block which verifiers know to be kept. It vouches for the others.
fn collect_verifiable(
    store: &dyn Store,
    directory: &Directory,
    heights: RangeInclusive<Height>,
    tx_lifetime_ms: u64,
) -> Result<Segment, String> {
    let first = *heights.start();
    let collect =
        |heights| Segment::collect(store, heights, tx_lifetime_ms).map_err(|error| error.to_string());
    let segment = collect(heights)?;
    let Some(last) = segment.blocks().next_back().map(|(sealed, _)| sealed.block.header.clone()) else {
        return Ok(segment);
    };
    match directory
        .in_doubt_above(&last)
        .filter(|_| directory.kept_bases(last.group).all(|id| id != last.id()))
    {
        None => Ok(segment),
        // The next segment then has all its room to get past the epoch's real end.
        Some(end) if first <= end => collect(first..=end),
        Some(end) => Err(format!(
            "a file cannot end with block {}: a replaced recovery ended epoch {} at block {end} on record, so its later \
             blocks are verified only together with the chain that follows. End the range at block {end}, or in a later epoch",
            last.height, last.epoch
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::maintenance::fixture::{Chains, SHARD};
    use witan_ledger::snapshot::Rules;
    use witan_types::{Action, Epoch, Recovery, Scheme};

    /// A shard, and a recovery from each of its last three blocks.
    fn with_bases() -> (Chains, [Recovery; 3]) {
        let mut chains = Chains::new(1, 2);
        let bases = ["a", "b", "c"].map(|value| {
            chains.put(value);
            chains.plan(SHARD, 3)
        });
        (chains, bases)
    }

    fn verifies(chains: &Chains, file: &[u8]) -> bool {
        Segment::from_file(file, &Rules::new(&chains.directory(), SHARD, 0, Scheme::Ed25519).unwrap()).is_ok()
    }

    #[test]
    fn no_file_ends_between_the_bases_of_a_replaced_recovery() {
        let (mut chains, [low, between, high]) = with_bases();
        chains.approve(Action::recover(low.clone(), 0));
        chains.approve(Action::recover(Recovery { epoch: Epoch(4), ..high.clone() }, 0));
        let dir = chains.home();
        let home = Home::new(dir.path());
        for (asked, last) in [(between.height, low.height), (high.height, high.height)] {
            let (report, file) = read_blocks(&home, SHARD, 1..=asked).unwrap();
            assert_eq!((report.last, verifies(&chains, &file)), (Some(last), true));
        }
        let said = read_blocks(&home, SHARD, between.height..=between.height).unwrap_err().to_string();
        assert!(said.contains("a replaced recovery"), "{said}");
    }

    #[test]
    fn a_third_recovery_does_not_revive_the_blocks_that_the_second_discarded() {
        let (mut chains, [low, lost, other]) = with_bases();
        let dir = chains.home();
        let (_, file) = read_blocks(&Home::new(dir.path()), SHARD, 1..=lost.height).unwrap();
        for (epoch, base, is_kept) in
            [(3, lost, true), (4, low, false), (5, Recovery { height: 50, ..other }, false)]
        {
            chains.approve(Action::recover(Recovery { epoch: Epoch(epoch), ..base }, 0));
            assert_eq!(verifies(&chains, &file), is_kept, "{epoch}");
        }
    }
}
