//! The sources of an export: a node's home, or a snapshot file.

use crate::commands::maintenance::on_node;
use crate::context::Context;
use crate::error::CliError;
use crate::output::Output;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use witan_export::Source;
use witan_node::NodeError;
use witan_node::home::Home;
use witan_node::maintenance::{Report, create_snapshot, write_blocks};
use witan_types::{GroupId, Height};

pub(super) struct FromNode {
    pub(super) home: Home,
    pub(super) output: Output,
}

impl FromNode {
    fn ask<T: DeserializeOwned>(
        &self,
        work: impl FnOnce(Report<'_>) -> Result<T, NodeError>,
        call: (&str, Value),
    ) -> Result<T, String> {
        let answer = crate::commands::block_on(on_node(&self.home, self.output, work, call));
        answer.map_err(|error| error.to_string())
    }
}

fn text(path: &Path) -> Result<&str, String> {
    path.to_str().ok_or_else(|| format!("{} is not a valid UTF-8 path", path.display()))
}

impl Source for FromNode {
    /// Every node has the same blocks, so another one can continue.
    fn id(&self) -> String {
        "node".into()
    }

    fn snapshot(&mut self, out: &Path) -> Result<(), String> {
        let call = ("admin_snapshotTo", json!({ "path": text(out)? }));
        self.ask(|report| create_snapshot(&self.home, out, report), call).map(drop)
    }

    fn blocks(
        &mut self,
        group: GroupId,
        heights: RangeInclusive<Height>,
        out: &Path,
    ) -> Result<Option<Height>, String> {
        // JSON numbers are exact only up to 2^53.
        let last = (*heights.end()).min((1 << 53) - 1);
        let call = (
            "admin_blocksTo",
            json!({ "group": group, "first": heights.start(), "last": last, "path": text(out)? }),
        );
        self.ask(|_| write_blocks(&self.home, group, heights, out), call).map(|report| report.last)
    }
}

pub(super) struct FromFile(pub(super) PathBuf);

impl Source for FromFile {
    fn id(&self) -> String {
        let modified = self.0.metadata().and_then(|metadata| metadata.modified()).ok();
        format!("{} {modified:?}", self.0.display())
    }

    fn is_immutable(&self) -> bool {
        true
    }

    fn snapshot(&mut self, out: &Path) -> Result<(), String> {
        let copied = std::fs::copy(&self.0, out).and_then(|_| std::fs::File::open(out)?.sync_all());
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
    let rank = async |name: &str| {
        let status = network.client(name).ok()?.status().await.ok()?;
        Some((status.groups.len(), status.ready))
    };
    let ranks = crate::commands::block_on(async {
        Ok(futures::future::join_all(nodes.iter().map(|node| rank(&node.name))).await)
    })?;
    let best = nodes.iter().zip(ranks).rev().max_by_key(|(_, rank)| *rank);
    best.map(|(node, _)| node.home.clone()).ok_or_else(needs_home)
}
