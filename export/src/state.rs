//! The keys of a whole network, as an export lists them, without the files.

use crate::derive::{Found, Surveyed};
use crate::error::ExportError;
use std::path::{Path, PathBuf};
use witan_ledger::export::{Cut, Row};
use witan_node::maintenance::Report;
use witan_types::Genesis;

/// A verified snapshot that is one state of all groups.
#[derive(Debug)]
pub struct NetworkState {
    snapshot: PathBuf,
    surveyed: Surveyed,
    cut: Cut,
}

impl NetworkState {
    /// Verifies a snapshot from genesis.
    ///
    /// # Errors
    /// If it is invalid, lacks a group, or its groups are not consistent.
    pub fn read(snapshot: &Path, genesis: &Genesis, report: Report<'_>) -> Result<NetworkState, ExportError> {
        let (surveyed, cut) = Surveyed::read(snapshot, genesis, report)?;
        Ok(NetworkState { snapshot: snapshot.to_owned(), surveyed, cut })
    }

    /// The number of shards that are not retired.
    pub fn shards(&self) -> usize {
        self.surveyed.shards()
    }

    /// Reads the file again, and passes each key that has not expired to `visit`, with the time of its shard's block in
    /// Unix milliseconds. The keys of a slot are adjacent, except those that a pending commit creates.
    ///
    /// # Errors
    /// If the file has changed, or `visit` fails.
    pub fn visit(
        self,
        mut visit: impl FnMut(Row, u64) -> Result<(), ExportError>,
    ) -> Result<(), ExportError> {
        self.surveyed.visit_rows(&self.snapshot, self.cut, &|_| {}, &mut |_, found| match found {
            Found::Row { row, time_ms } => visit(row, time_ms),
            Found::End => Ok(()),
        })
    }
}
