//! `witan testnet up --fork`: copies a snapshot's keys, balances and contracts into a new local network.

mod batches;

use crate::context::Context;
use crate::error::CliError;
use crate::support::maintenance::with_progress;
use crate::support::nodes::Nodes;
use crate::support::remote::failed;
use crate::support::{genesis, signing};
use batches::{Batches, Counts};
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use std::collections::BTreeMap;
use std::path::Path;
use std::pin::pin;
use std::time::{Duration, Instant};
use tokio::sync::mpsc::{Sender, channel};
use witan_export::{ExportError, NetworkState};
use witan_ledger::SlotMap;
use witan_rpc::{GroupStatus, Writer};
use witan_testnet::local::{Network, Spec, command};
use witan_types::{Genesis, GroupId, Height, Op};

/// The transactions in flight, and as many again that wait for their turn. Together they bound the memory.
const MAX_IN_FLIGHT: usize = 16;
/// The signatures of one batch, each after an abort or an expiry of the last.
const MAX_ATTEMPTS: usize = 10;
const PROGRESS_INTERVAL: Duration = Duration::from_secs(2);
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(120);
const CATCH_UP_POLL: Duration = Duration::from_millis(20);

/// A verified snapshot and the genesis of its network.
pub(super) struct Source {
    pub(super) genesis: Genesis,
    state: NetworkState,
}

impl Source {
    /// Verifies the snapshot, before the network in `replaced` is deleted or a new one exists.
    pub(super) fn read(
        (snapshot, genesis): (&Path, &Path),
        replaced: Option<&Path>,
        context: &Context,
    ) -> Result<Source, CliError> {
        let refuse = |why: &str| CliError::failed(format!("can't fork {}: {why}", snapshot.display()));
        let folder = replaced.and_then(|folder| folder.canonicalize().ok());
        let is_doomed = |file: &&Path| {
            file.canonicalize().ok().zip(folder.as_ref()).is_some_and(|(it, folder)| it.starts_with(folder))
        };
        if let Some(file) = [snapshot, genesis].into_iter().find(is_doomed) {
            return Err(refuse(&format!("--reset would delete {}; copy it elsewhere first", file.display())));
        }
        let genesis = genesis::read(genesis, context.output)?.genesis;
        if !snapshot.metadata().map_err(|error| refuse(&error.to_string()))?.is_file() {
            return Err(refuse("it is read twice, so it must be a regular file"));
        }
        let state = with_progress(context.output, |report| NetworkState::read(snapshot, &genesis, report));
        Ok(Source { state: state.map_err(|error| refuse(&error.to_string()))?, genesis })
    }

    pub(super) fn shards(&self) -> u32 {
        u32::try_from(self.state.shards()).unwrap_or(u32::MAX)
    }

    /// Creates the fork's files. The network counts as incomplete until [`Source::load`] has finished.
    pub(super) async fn create(&self, spec: &Spec) -> Result<Network, CliError> {
        let network = Network::create_fork(spec, &self.genesis).await?;
        let again = command(network.folder(), "testnet up --reset --fork SNAPSHOT --fork-genesis FILE");
        network.mark_incomplete(&format!("the fork has not finished: if it was killed, run `{again}`"))?;
        Ok(network)
    }

    /// Copies the state into a new network, and waits until every node has it.
    pub(super) async fn load(self, network: &Network, context: &Context) -> Result<(), CliError> {
        let clients = Nodes::of_local(network.clone(), context)?.into_clients();
        let key = signing::development_account(0, "account ", context)?;
        let writer = &Writer::connect(clients, key).await.map_err(failed)?;
        let (slots, (batches, mut queue)) = (SlotMap::first(&network.genesis()?), channel(MAX_IN_FLIGHT));
        let reader = tokio::task::spawn_blocking(move || read(self.state, slots, &batches));
        let sends = stream::poll_fn(move |waker| queue.poll_recv(waker)).map(|ops| send(writer, ops));
        let (mut sends, mut copied, mut noted) =
            (pin!(sends.buffer_unordered(MAX_IN_FLIGHT)), 0, Instant::now());
        while let Some(ops) = sends.try_next().await? {
            copied += ops;
            if noted.elapsed() >= PROGRESS_INTERVAL {
                context.output.note(&format!("{copied} keys copied so far"));
                noted = Instant::now();
            }
        }
        let Counts { keys, balances, contracts } =
            reader.await.map_err(CliError::failed)?.map_err(CliError::failed)?;
        wait_for_all_nodes(network).await?;
        network.mark_complete()?;
        let chain = self.genesis.chain();
        context.output.note(&format!(
            "Forked chain {chain}. Keys: {keys}, balances: {balances}, contracts: {contracts}."
        ));
        Ok(())
    }
}

fn read(state: NetworkState, slots: SlotMap, queue: &Sender<Vec<Op>>) -> Result<Counts, ExportError> {
    let send =
        |ops| queue.blocking_send(ops).map_err(|_| ExportError::Refused("the fork has stopped".into()));
    let mut batches = Batches::new(slots);
    state.visit(|row, time_ms| {
        batches.push(row, time_ms).map_err(ExportError::Refused)?.map_or(Ok(()), send)
    })?;
    let (rest, counts) = batches.finish().map_err(ExportError::Refused)?;
    rest.into_iter().try_for_each(send).map(|()| counts)
}

/// Commits a batch exactly once, and returns its length.
async fn send(writer: &Writer, ops: Vec<Op>) -> Result<usize, CliError> {
    let mut attempts = 1;
    loop {
        match writer.send_applied(Vec::new(), ops.clone()).await {
            Ok(_) => return Ok(ops.len()),
            Err(error) if error.is_conflict() && attempts < MAX_ATTEMPTS => attempts += 1,
            Err(error) => return Err(CliError::failed(format!("can't copy the state: {error}"))),
        }
    }
}

/// Waits until every node has sealed the blocks that any node has executed by now.
async fn wait_for_all_nodes(network: &Network) -> Result<(), CliError> {
    let (deadline, mut goal) = (Instant::now() + CATCH_UP_TIMEOUT, None);
    while Instant::now() < deadline {
        let statuses: Option<Vec<_>> =
            network.status().await.into_iter().map(|report| report.status).collect();
        if let Some(statuses) = statuses {
            let groups: Vec<GroupStatus> = statuses.into_iter().flat_map(|status| status.groups).collect();
            let goal = goal.get_or_insert_with(|| highest(&groups));
            if groups.iter().all(|it| goal.get(&it.group).is_none_or(|height| it.sealed_height >= *height)) {
                return Ok(());
            }
        }
        tokio::time::sleep(CATCH_UP_POLL).await;
    }
    Err(CliError::failed(format!("a node did not catch up within {} s", CATCH_UP_TIMEOUT.as_secs())))
}

fn highest(groups: &[GroupStatus]) -> BTreeMap<GroupId, Height> {
    let mut heights = BTreeMap::new();
    for status in groups {
        let height = heights.entry(status.group).or_default();
        *height = status.height.max(*height);
    }
    heights
}
