//! The scenario backend for a local network of real processes.

use super::file::Scenario;
use super::locks::LockWatch;
use super::runner::Venue;
use super::verdict::{Checked, Kind};
use crate::faults::Probe;
use crate::faults::stage::{Stage, StageError};
use crate::faults::watch::{Watch, heights};
use crate::local::{Network, Spec};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread;
use std::time::Duration;
use tokio::runtime::Builder;
use tokio::sync::{Mutex, oneshot};
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};
use witan_checks::Promise;
use witan_checks::check::{self, Node, Options, Subject, acknowledged};
use witan_checks::faults::Fault;
use witan_checks::timeline::Load;
use witan_checks::timeline::Standing;
use witan_loadgen::load::{DrivePlan, Driven, LoadNode, drive, drive_both_commits};
use witan_types::{Genesis, GroupId};

/// The interval between probes and chain comparisons.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The time allowed for in-flight transactions to finish after the load ends, including recovery
/// from faults.
const LOAD_TIMEOUT: Duration = Duration::from_secs(150);
/// The duration of the list-append workload after the final heal.
const LISTS: Duration = Duration::from_secs(3);
/// The load's transaction size and connection count.
const LOAD_BYTES: usize = 256;
const LOAD_CLIENTS: usize = 8;

/// A local network that runs a scenario.
pub struct Processes {
    stage: Stage,
    genesis: Genesis,
    seed: u64,
    lasts: Duration,
    /// The id of each active fault, keyed by its index in the scenario.
    staged: BTreeMap<usize, u64>,
    watch: Arc<Mutex<Watch>>,
    busy: JoinHandle<()>,
    load: Option<oneshot::Receiver<Result<Driven, String>>>,
    /// Present if the load uses both commit protocols.
    locks: Option<(JoinHandle<()>, Arc<Mutex<LockWatch>>)>,
}

impl Processes {
    /// Returns the specification of the scenario's network, to be created in `dir` under `name`.
    pub fn spec(scenario: &Scenario, dir: &Path, name: String) -> Spec {
        let network = &scenario.network;
        Spec {
            dir: dir.to_owned(),
            name,
            validators: usize::from(network.nodes),
            engine: network.engine,
            shards: network.shards,
            group_engines: network.engines.clone(),
            group_nodes: network.members.clone(),
            seed: Some(scenario.seed),
            port_base: 0,
            block_time: network.block_time,
            permissioned: network.permissioned,
            ..Spec::default()
        }
    }

    /// Takes over a network in which every node has committed, and starts probing its shards and
    /// comparing its chains.
    ///
    /// # Errors
    /// Fails if the network's files cannot be read.
    pub async fn take(network: Network, scenario: &Scenario) -> Result<Processes, StageError> {
        let genesis = network.genesis()?;
        let watch = Arc::new(Mutex::new(Watch::begin(&network).await));
        let probe = Probe::current(&network, &genesis).await;
        let busy = tokio::spawn(monitor(network.clone(), probe, Arc::clone(&watch)));
        Ok(Processes {
            stage: Stage::open(network)?,
            genesis,
            seed: scenario.seed,
            lasts: scenario.lasts,
            staged: BTreeMap::new(),
            watch,
            busy,
            load: None,
            locks: None,
        })
    }

    /// Makes half of the load use three-phase commit, and starts to time the locks. The network must run protocol version 6.
    pub fn use_both_commits(&mut self) {
        let (network, watch) = (self.stage.network().clone(), Arc::new(Mutex::new(LockWatch::default())));
        let shared = Arc::clone(&watch);
        let task = tokio::spawn(async move {
            loop {
                shared.lock().await.look(&network).await;
                sleep(POLL_INTERVAL).await;
            }
        });
        self.locks = Some((task, watch));
    }

    /// The longest locks since [`Processes::use_both_commits`].
    pub async fn longest_locks(&self) -> Option<witan_sim::LockTimes> {
        Some(self.locks.as_ref()?.1.lock().await.longest)
    }

    /// Stops probing and returns the network.
    pub fn leave(self) -> Network {
        self.busy.abort();
        self.locks.iter().for_each(|(task, _)| task.abort());
        self.stage.into_network()
    }

    fn journal(&self) -> PathBuf {
        self.stage.network().folder().join(acknowledged::FILE_NAME)
    }

    /// Waits for the load to finish and journals its acknowledged transactions. Returns `None` if
    /// the scenario has no load.
    async fn settle_load(&mut self) -> Option<Checked> {
        let (kind, promise) = (Kind::OneChain, "load".to_owned());
        let (holds, evidence) = match timeout(LOAD_TIMEOUT, self.load.take()?).await {
            Ok(Ok(Ok(driven))) => match self.journal_commits(&driven) {
                Ok(()) => check_load(&driven),
                Err(why) => (None, why),
            },
            Ok(Ok(Err(why))) => (None, why),
            Ok(Err(_)) | Err(_) => (None, "the load did not finish".into()),
        };
        Some(Checked { promise, kind, holds, evidence })
    }

    fn journal_commits(&self, driven: &Driven) -> Result<(), String> {
        acknowledged::append(&self.journal(), self.genesis.chain(), &driven.acknowledged)
            .map_err(|error| error.to_string())
    }

    async fn check_by_rpc(&self) -> Result<Vec<Checked>, String> {
        let text = |error: &dyn std::fmt::Display| error.to_string();
        let network = self.stage.network();
        let running = |name: &String| network.is_running(name);
        let (asked, absent): (Vec<String>, Vec<String>) = network.node_names().into_iter().partition(running);
        let node = |name: &String| {
            let url = &network.node(name).map_err(|error| text(&error))?.rpc;
            Node::new(name, url, None).map_err(|error| text(&error))
        };
        let subject = Subject {
            genesis: self.genesis.clone(),
            nodes: asked.iter().map(node).collect::<Result<_, String>>()?,
            absent: absent.into_iter().map(|name| (name, "not running".to_owned())).collect(),
        };
        let options = Options { window: LISTS, acknowledged: Some(self.journal()), ..Options::default() };
        let report = check::run(&subject, &options, &mut |_| {}).await.map_err(|error| text(&error))?;
        let silent = report.nodes.iter().filter_map(|node| Some((&node.name, node.not_asked.as_ref()?)));
        let silent = silent.map(|(name, why)| Checked {
            promise: format!("restart of {name}"),
            kind: Kind::Liveness,
            holds: Some(false),
            evidence: why.clone(),
        });
        Ok(silent.chain(report.findings.iter().map(checked)).collect())
    }
}

/// Checks that the load committed at least one transaction and lost none.
fn check_load(driven: &Driven) -> (Option<bool>, String) {
    let report = &driven.report;
    let holds = report.lost == 0 && report.outcomes.applied > 0;
    (Some(holds), format!("{} acknowledged transactions lost; {report}", report.lost))
}

/// Converts a finding of the RPC checks to a scenario check result.
fn checked(finding: &check::Finding) -> Checked {
    let holds = match finding.verdict {
        check::Verdict::Kept => Some(true),
        check::Verdict::Broken => Some(false),
        check::Verdict::NotJudged => None,
    };
    let (promise, evidence) = (finding.promise.to_string(), finding.to_string());
    Checked { promise, kind: Kind::of(finding.promise), holds, evidence }
}

/// Sends probes and compares all nodes' chains until the task is aborted.
async fn monitor(mut network: Network, mut probe: Option<Probe>, watch: Arc<Mutex<Watch>>) {
    loop {
        // Another task stops and starts nodes concurrently. A failed read is retried in the next
        // round.
        if network.refresh().is_ok() {
            if let Some(probe) = &mut probe {
                probe.send(&network);
            }
            watch.lock().await.look(&network).await;
        }
        sleep(POLL_INTERVAL).await;
    }
}

impl Venue for Processes {
    async fn begin(&mut self, index: usize, fault: &Fault) -> Result<(), String> {
        let id = self.stage.begin(fault, None).await.map_err(|error| error.to_string())?;
        self.staged.insert(index, id);
        Ok(())
    }

    async fn end(&mut self, index: usize, _: &Fault) -> Result<(), String> {
        let Some(id) = self.staged.remove(&index) else { return Ok(()) };
        self.stage.end(id).await.map(drop).map_err(|error| error.to_string())
    }

    async fn heal(&mut self) -> Result<(), String> {
        self.staged.clear();
        self.stage.heal().await.map(drop).map_err(|error| error.to_string())
    }

    async fn standings(&mut self) -> Vec<Standing> {
        // Bypass the chain monitor's lock, because a sample must be taken on time.
        let heights = heights(self.stage.network()).await;
        let names = self.stage.network().node_names();
        let index = |name: &String| names.iter().position(|known| known == name)?.try_into().ok();
        let of_group = |(group, nodes): (&GroupId, &BTreeMap<String, u64>)| {
            let standing = |(name, height): (&String, &u64)| {
                Some(Standing { node: index(name)?, group: *group, height: *height })
            };
            nodes.iter().filter_map(standing).collect::<Vec<_>>()
        };
        heights.iter().flat_map(of_group).collect()
    }

    async fn leader(&mut self, group: GroupId) -> Option<u16> {
        self.stage.leader(group).await
    }

    async fn begin_load(&mut self, load: Load) {
        let genesis = self.genesis.clone();
        let node =
            |node: &crate::local::NodeEntry| LoadNode { name: node.name.clone(), rpc: node.rpc.clone() };
        let plan = DrivePlan {
            nodes: self.stage.network().description().nodes.iter().map(node).collect(),
            token: None,
            per_second: load.tps.into(),
            clients: LOAD_CLIENTS,
            across: load.cross_shard_percent.into(),
            bytes: LOAD_BYTES,
            window: self.lasts,
            seed: self.seed,
        };
        // A detached thread runs the load, so that an aborted scenario does not wait for it.
        let ((sender, ended), uses_both_commits) = (oneshot::channel(), self.locks.is_some());
        let runtime = Builder::new_current_thread().enable_all().build();
        thread::spawn(move || {
            let driven = runtime.map_err(|error| error.to_string()).and_then(|runtime| {
                let driven = match uses_both_commits {
                    true => runtime.block_on(drive_both_commits(&plan, &genesis)),
                    false => runtime.block_on(drive(&plan, &genesis, &mut |_| {})),
                };
                driven.map_err(|error| error.to_string())
            });
            // The receiver is gone if the scenario was aborted.
            drop(sender.send(driven));
        });
        self.load = Some(ended);
    }

    /// Does nothing: the load stops on its own schedule, and in-flight transactions finish after
    /// the heal.
    async fn end_load(&mut self) {}

    async fn check(&mut self) -> Vec<Checked> {
        let load = self.settle_load().await;
        self.watch.lock().await.look(self.stage.network()).await;
        let watch = self.watch.lock().await;
        let conflicts = watch.conflicts();
        let seen = Checked {
            promise: Promise::Agreement.to_string(),
            kind: Kind::Fork,
            holds: Some(conflicts.is_empty()),
            evidence: match conflicts.first() {
                Some(conflict) => format!("observed during the run: {conflict}"),
                None => format!("nodes agreed at all {} heights compared during the run", watch.compared()),
            },
        };
        let forked = !conflicts.is_empty();
        drop(watch);
        let mut checks: Vec<Checked> = load.into_iter().chain([seen]).collect();
        // Nodes that detect a fork exit, so the RPC checks would have no nodes to query.
        if !forked {
            match self.check_by_rpc().await {
                Ok(more) => checks.extend(more),
                Err(why) => checks.push(Checked {
                    promise: Promise::Liveness.to_string(),
                    kind: Kind::Liveness,
                    holds: Some(false),
                    evidence: why,
                }),
            }
        }
        checks
    }
}
