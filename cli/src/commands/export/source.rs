//! The sources of an export: a node's home, or a snapshot file.

use crate::context::Context;
use crate::error::CliError;
use crate::output::Output;
use crate::support::maintenance::fetch::{self, Fetched};
use std::fs::File;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use witan_export::Source;
use witan_node::home::Home;
use witan_node::maintenance::{open_snapshot, require_room_beside};
use witan_types::{GroupId, Height};

pub(super) struct FromNode {
    pub(super) home: Home,
    pub(super) output: Output,
}

impl FromNode {
    fn store<T>(&self, fetched: Fetched<T>, out: &Path) -> Result<T, CliError> {
        if fetched.bytes == 0 {
            return Ok(fetched.report);
        }
        require_room_beside(&self.home, out.parent().unwrap_or(out), fetched.bytes)?;
        let file = File::create_new(out)
            .map_err(|error| CliError::failed(format!("cannot write {}: {error}", out.display())))?;
        fetched.store(&file, out, self.output)
    }
}

impl Source for FromNode {
    /// Every node has the same blocks, so another one can continue.
    fn id(&self) -> String {
        "node".into()
    }

    fn snapshot(&mut self, out: &Path) -> Result<(), String> {
        let fetched = fetch::snapshot(&self.home, out.parent(), self.output);
        fetched.and_then(|fetched| self.store(fetched, out)).map_err(|error| error.to_string())?;
        fetch::record_snapshot(&self.home, self.output);
        Ok(())
    }

    fn blocks(
        &mut self,
        group: GroupId,
        heights: RangeInclusive<Height>,
        out: &Path,
    ) -> Result<Option<Height>, String> {
        let fetched = fetch::blocks(&self.home, group, heights, out.parent(), self.output);
        Ok(fetched.and_then(|fetched| self.store(fetched, out)).map_err(|error| error.to_string())?.last)
    }
}

pub(super) struct FromFile(pub(super) PathBuf);

impl Source for FromFile {
    fn id(&self) -> String {
        match self.0.metadata().ok().filter(std::fs::Metadata::is_file) {
            Some(file) => format!("{} {:?}", self.0.display(), file.modified().ok()),
            // A pipe may carry another snapshot each time, so its export never resumes.
            None => format!("pipe {}", rand::random::<u64>()),
        }
    }

    fn is_immutable(&self) -> bool {
        true
    }

    fn snapshot(&mut self, out: &Path) -> Result<(), String> {
        let mut input = open_snapshot(&self.0).map_err(|error| error.to_string())?;
        let copied = File::create_new(out)
            .and_then(|mut file| std::io::copy(&mut input, &mut file).and_then(|_| file.sync_all()));
        copied.map_err(|error| format!("cannot copy {}: {error}", self.0.display()))
    }

    fn blocks(&mut self, _: GroupId, _: RangeInclusive<Height>, _: &Path) -> Result<Option<Height>, String> {
        Err("the folder holds blocks, which a snapshot cannot continue: export from a node, or choose another folder".into())
    }
}

/// The home of the local network's node that `--rpc` names, or else of the one that hosts the most groups.
pub(super) fn local_home(context: &Context) -> Result<PathBuf, CliError> {
    let needs_home = || {
        CliError::Usage(
            "an export reads a node's files, not its RPC: pass --home DIR or --snapshot FILE".into(),
        )
    };
    let network = context
        .network()
        .map_err(|error| if context.wanted_rpcs().is_empty() { error } else { needs_home() })?;
    let nodes = &network.description().nodes;
    if let Some(url) = context.wanted_rpcs().first() {
        let named = nodes.iter().find(|node| node.rpc == url.trim_end_matches('/'));
        return named.map(|node| node.home.clone()).ok_or_else(needs_home);
    }
    // A removed validator may still run, with ledgers that end at its removal.
    let reports = crate::support::runtime::block_on(async { Ok(network.status().await) })?;
    let ranks =
        reports.into_iter().map(|report| report.status.map(|status| (status.groups.len(), status.ready)));
    let best = nodes.iter().zip(ranks).rev().max_by_key(|(_, rank)| *rank);
    best.map(|(node, _)| node.home.clone()).ok_or_else(needs_home)
}
