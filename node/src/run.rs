//! The node's lifecycle: opening storage, starting threads, serving, and graceful shutdown.

mod background;
mod identity;
pub mod preflight;

use crate::api::admin::NodeAdmin;
use crate::api::backend::{
    ExpensiveReads, Handles, MAX_STRICT_READS, NodeBackend, Stores, StrictRead, UnguardedStores,
    serve_strict_reads,
};
use crate::api::peer_queries;
use crate::api::{gauges, readiness_log, rejoin, space_watch};
use crate::certificate;
use crate::chaos::faults::Faults;
use crate::chaos::injector::Injector;
use crate::config::{Config, HostPort, Overrides, Switch};
use crate::error::NodeError;
use crate::genesis_file::{DEVNET, OPEN_NETWORK};
use crate::health::disk::DiskWatch;
use crate::health::metrics::{self, accused};
use crate::health::traces::{BlockObserver, Tracer};
use crate::home::{DataLock, Home, Keys};
use crate::ingress::client_signatures::{self, ClientVerifier};
use crate::ingress::inbound::{self, PeerVerifier};
use crate::ingress::signatures::Signatures;
use crate::keys::{Access, PasswordSource};
use crate::maintenance::{Ledgers, mark_unhosted};
use crate::os::limits::max_client_connections;
use crate::os::logging;
use crate::os::priority::{self, lower_priority};
use crate::os::reload::keep_loaded;
use crate::os::runtimes;
use crate::os::service;
use crate::os::signals::Signals;
use crate::prune::Pruner;
use crate::remote::RemoteGroups;
use crate::runtime::Command;
use crate::runtime::adopt::{self, Admission, Adopter, GroupTask, RootReach, Senders};
use crate::runtime::checkpoints;
use crate::runtime::event_loop::EventLoop;
use crate::runtime::groups::{self, mempool_limits};
use crate::runtime::hashing;
use crate::runtime::outbound::Outbound;
use crate::runtime::shared::Shared;
use crate::runtime::writers::Writers;
use crate::signer::client::{self, Endpoint};
use crate::state_sync::{Inboxes, Installer};
use crate::tokens::TokenFiles;
use crate::topology::{Topology, possible_groups};
use background::Background;
use std::collections::BTreeSet;
use std::path::Path;
use std::sync::mpsc::{Receiver, Sender, SyncSender, channel, sync_channel};
use std::sync::{Arc, OnceLock, Weak};
use std::thread::{self, JoinHandle};
use std::time::Duration;
use tokio::runtime::Runtime;
use witan_ledger::records::Record;
use witan_ledger::{Directory, Store as _};
use witan_p2p::{Network, NetworkConfig, NetworkEvent};
use witan_replica::SharedSignatures;
use witan_replica::host::Host;
use witan_rpc::server::{TlsIdentity, start_with_tokens};
use witan_rpc::view::Incarnation;
use witan_rpc::{FollowingConfig, RpcConfig, RpcServer};
use witan_storage::{EXIT_DISK_FAILED, MAX_EVIDENCE, Options, Storage, StorageError};
use witan_types::{Genesis, GroupId, SecretKey};

/// The capacity of the event loop's command queue.
const COMMANDS: usize = 8192;
/// The number of transaction lists that may wait to be forwarded after a slot move. Each is within the host's limit.
const MAX_FORWARDED_LISTS: usize = 256;
/// The timeout for sending queued validator messages at shutdown.
const FLUSH_TIMEOUT: Duration = Duration::from_millis(500);
/// The usual upper bound on one network write.
const LAST_WRITE: Duration = Duration::from_millis(20);
/// The shutdown timeout for tasks that hold stores.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);
/// The number of threads that verify small messages; as many again verify large ones.
const VERIFIER_THREADS: usize = 2;
/// The file in the ledger's folder that holds the fetched parts of a snapshot.
const STAGED_SNAPSHOT: &str = "state-sync.partial";
/// The number of RPC threads, and the maximum number of network threads.
const RUNTIME_THREADS: usize = 2;

/// Runs the node in `home` until SIGTERM or SIGINT.
///
/// This permanently takes over the process's signal handlers and panic hook: a signal during startup ends the process
/// with exit code 0, and a signal after this function returns is ignored.
///
/// # Errors
/// If the home, configuration, keys or data are unusable, an address is in use, or the disk fails later.
pub fn run(home: &Path, overrides: &Overrides, password: &PasswordSource) -> Result<(), NodeError> {
    let signals = Signals::install().map_err(NodeError::Thread)?;
    let end = start_and_serve(&Home::new(home), overrides, password, &signals);
    // The stop is complete, so a stalled log must not trigger the watchdog.
    drop(signals);
    logging::flush();
    end
}

fn start_and_serve(
    home: &Home,
    overrides: &Overrides,
    password: &PasswordSource,
    signals: &Signals,
) -> Result<(), NodeError> {
    home.require()?;
    let config = home.config(overrides)?;
    let home = &home.with_access(Access::of(&config));
    logging::start(&config).map_err(NodeError::Thread)?;
    let (genesis, incarnation) = (home.genesis()?, home.incarnation()?);
    identity::require_no_secret(home, &config)?;
    let load = || Ok::<_, NodeError>((home.keys(password)?, home.next_validator_key(password)?));
    let (keys, next_key) = signals.while_prompting(load)?;
    let signer = config.signer.address.0.as_ref();
    let signer = signer.map(|it| Endpoint::new(home.root(), it, &keys.node, genesis.chain())).transpose()?;
    let lock = home.lock()?;
    priority::start_storage_threads().map_err(NodeError::Thread)?;
    log_exposure(&config, &genesis);
    let storage = open_storage(home, &config, &genesis)?;
    let directory = Directory::read(&genesis, &storage.ledger(GroupId::ROOT));
    let validator_keys: Vec<SecretKey> = match &signer {
        Some(signer) => {
            identity::remote_keys(home, signer, &directory, keys.node_id(), config.node.newcomer)?
        }
        None => keys.validator.iter().cloned().chain(next_key).collect(),
    };
    if signer.is_some() {
        storage.consensus_log().allow_unsigned()?;
    }
    let public_keys: Vec<_> = validator_keys.iter().map(SecretKey::public).collect();
    if identity::check(&directory, keys.node_id(), &public_keys, config.node.newcomer)? {
        storage.require_original()?;
    }
    let validator = (!validator_keys.is_empty()).then(|| keys.node_id());
    let mut hosted = groups::hosted(&directory, validator, &config.node.follow)?;
    hosted.extend(directory.retired().filter(|group| {
        groups::has_whole_history(&directory, *group, |id| {
            storage.ledger(*group).entry(&Record::Handoff(id).key()).is_some()
        })
    }));
    for group in storage.ledger_db().groups()? {
        mark_unhosted(storage.ledger_db().dir(), group, !hosted.contains(&group));
    }
    let (config, genesis, topology) = (&config, &genesis, Topology::new(directory, hosted));
    let node = Starting {
        home,
        config,
        genesis,
        incarnation,
        topology,
        keys: &keys,
        validator_keys,
        signer,
        signals,
    }
    .start(lock, storage)?;
    node.serve(signals)
}

fn log_exposure(config: &Config, genesis: &Genesis) {
    let p2p = config.p2p.listen;
    match (genesis.permissioned, genesis.devnet && p2p.ip().is_loopback()) {
        (true, _) => {}
        (false, true) => tracing::info!(%p2p, "{OPEN_NETWORK}"),
        (false, false) => tracing::warn!(%p2p, "{OPEN_NETWORK}; see docs/security.md"),
    }
    match (genesis.devnet, p2p.ip().is_loopback() && config.rpc.listen.ip().is_loopback()) {
        (false, _) => {}
        (true, true) => tracing::info!("{DEVNET}"),
        (true, false) => tracing::warn!("{DEVNET}"),
    }
}

fn open_storage(home: &Home, config: &Config, genesis: &Genesis) -> Result<Storage, NodeError> {
    let cache_bytes = usize::try_from(config.storage.cache_bytes).unwrap_or(usize::MAX);
    let resident_keys = usize::try_from(config.storage.resident_keys).unwrap_or(usize::MAX);
    let storage = Storage::open(
        &home.data_path(),
        Options { cache_bytes, resident_keys, on_failure: Arc::new(exit_on_disk_failure) },
    )?;
    storage.set_identity(genesis.chain())?;
    Ok(storage)
}

/// Exits after a failed ledger read, since the node cannot continue safely with unknown state.
pub(crate) fn exit_on_disk_failure(error: StorageError) {
    tracing::error!(%error, "stopping the node: its disk failed");
    // The same last line as the command line prints for any other error.
    logging::plain(&format!("error: {error}"));
    logging::exit(EXIT_DISK_FAILED);
}

/// The inputs of startup.
struct Starting<'a> {
    home: &'a Home,
    config: &'a Config,
    genesis: &'a Genesis,
    incarnation: Option<Incarnation>,
    topology: Topology,
    keys: &'a Keys,
    /// The validator key and, during a rotation, the next one.
    validator_keys: Vec<SecretKey>,
    signer: Option<Endpoint>,
    signals: &'a Signals,
}

/// The entry points of the queues for client requests.
struct ClientQueues {
    client_verifier: ClientVerifier,
    strict_reads: tokio::sync::mpsc::Sender<StrictRead>,
}

/// The handles of a running node.
struct Running {
    event_loop: JoinHandle<Result<(), NodeError>>,
    commands: SyncSender<Command>,
    shared: Arc<Shared>,
    background: Background,
    /// An error here ends the node, but the other parts run by then and must stop in order.
    rpc: Result<RpcServer, NodeError>,
    network: Network,
    network_runtime: Runtime,
    rpc_runtime: Runtime,
    _lock: DataLock,
}

impl Starting<'_> {
    fn start(&self, lock: DataLock, storage: Storage) -> Result<Running, NodeError> {
        let (rpc_config, tls) = (self.rpc_config(), self.home.tls_identity(&self.config.rpc)?);
        let token_files = Arc::new(TokenFiles::open(self.home, &self.config.rpc)?);
        let network_runtime = runtimes::build("network", half_the_cores().min(RUNTIME_THREADS), || {})?;
        let rpc_runtime = runtimes::build("rpc", RUNTIME_THREADS, || lower_priority(priority::USERS))?;
        let (network, events) = network_runtime.block_on(async { self.start_network() })?;
        let probed = self.start_metrics(&network_runtime)?;
        accused(storage.consensus_log().evidence(None, MAX_EVIDENCE)?.len());
        let (commands, inbox) = sync_channel(COMMANDS);
        let shared = Arc::new(self.shared()?);
        let signatures = Arc::new(Signatures::default());
        let disk = Arc::new(DiskWatch::default());
        let writers = self.start_writers(&storage, &disk, &commands)?;
        let (senders, tasks) = (self.senders(), channel());
        let event_loop =
            self.event_loop(&network, writers, &shared)?.adopting(self.adopter(&network, &senders, tasks.0));
        let (asked, queries) = tokio::sync::mpsc::channel(peer_queries::MAX_WAITING);
        let (installer, inboxes) = (self.installer(&storage, &shared, &commands), Inboxes::new());
        let peer_verifier = PeerVerifier {
            senders,
            signatures: Arc::clone(&signatures),
            network: network.clone(),
            groups: possible_groups().collect(),
            commands: commands.clone(),
            queries: Arc::default(),
            asked,
            state_sync: inboxes.0.clone(),
        };
        let (forward, misrouted) = tokio::sync::mpsc::channel(MAX_FORWARDED_LISTS);
        let event_loop = event_loop.forwarding_to(forward).caching(SharedSignatures(signatures));
        let to_sign = self.signer.clone().zip(shared.signer.clone());
        let to_sign = to_sign.map(|(signer, watch)| client::start(signer, watch, commands.clone()));
        let event_loop = event_loop.signing_through(to_sign.transpose().map_err(NodeError::Thread)?);
        let event_loop = self.start_loop(event_loop, inbox, &installer, &peer_verifier.senders)?;
        let ledgers = installer.ledgers.clone();
        let background = Background::start(installer, tasks.1, &network, inboxes)?;
        let (load, client_verifier) =
            client_signatures::start(&peer_verifier, self.genesis.chain(), half_the_cores())
                .map_err(NodeError::Thread)?;
        inbound::start(&peer_verifier, VERIFIER_THREADS, load, events, network_runtime.handle())
            .map_err(NodeError::Thread)?;
        let (strict_reads, strict) = tokio::sync::mpsc::channel(MAX_STRICT_READS);
        let queues = ClientQueues { client_verifier, strict_reads };
        let backend = Arc::new(self.backend(&storage, &shared, &peer_verifier, queues, disk)?);
        probed.get_or_init(|| Arc::downgrade(&backend));
        self.spawn_maintenance(&rpc_runtime, &backend, &storage);
        let remote = Arc::clone(&backend.ledgers.remote);
        rpc_runtime.spawn(async move { remote.run_forwarding(misrouted).await });
        rpc_runtime.spawn(serve_strict_reads(Arc::clone(&backend.strict_reader.fallback), strict));
        rpc_runtime.spawn(peer_queries::serve(Arc::clone(&backend), network.clone(), queries));
        self.start_admin(&rpc_runtime, &backend, &background.pruner, ledgers, &token_files);
        let rpc = self.start_rpc(&rpc_runtime, rpc_config, tls, token_files, backend);
        if let Ok(rpc) = &rpc {
            let (node, chain) = (self.keys.node_id(), self.genesis.chain());
            tracing::info!(%node, %chain, rpc = %rpc.local_addr(), p2p = %network.listen_address(), "started");
        }
        Ok(Running {
            event_loop,
            commands,
            shared,
            background,
            rpc,
            network,
            network_runtime,
            rpc_runtime,
            _lock: lock,
        })
    }

    /// Opens the metrics port. Its probes fail until the returned cell has the backend, which they must not keep alive.
    fn start_metrics(&self, runtime: &Runtime) -> Result<Arc<OnceLock<Weak<NodeBackend>>>, NodeError> {
        let probed = Arc::new(OnceLock::<Weak<NodeBackend>>::new());
        if let Some(address) = self.config.metrics.listen.0 {
            let backend = Arc::clone(&probed);
            let health = move || Some(witan_rpc::server::Backend::health(&*backend.get()?.upgrade()?));
            runtime.block_on(metrics::serve(address, health))?;
        }
        Ok(probed)
    }

    fn installer(
        &self,
        storage: &Storage,
        shared: &Arc<Shared>,
        commands: &SyncSender<Command>,
    ) -> Installer {
        let db = storage.ledger_db().clone();
        Installer {
            genesis: self.genesis.clone(),
            config: self.config.clone(),
            home: self.home.root().to_owned(),
            storage: storage.clone(),
            staging: db.dir().join(STAGED_SNAPSHOT),
            ledgers: Ledgers::new(db, self.genesis, self.topology.directory.clone(), self.config),
            topology: self.topology.clone(),
            node: self.keys.node_id(),
            keys: self.validator_keys.clone(),
            reopening: Default::default(),
            shared: Arc::clone(shared),
            commands: commands.clone(),
        }
    }

    fn shared(&self) -> Result<Shared, NodeError> {
        let mut shared = Shared::new();
        shared.tracer = Tracer::start(self.config, self.keys.node_id(), self.genesis.chain())?;
        shared.signer = self.signer.as_ref().map(|_| Arc::default());
        Ok(shared)
    }

    fn event_loop(
        &self,
        network: &Network,
        writers: Writers,
        shared: &Arc<Shared>,
    ) -> Result<EventLoop, NodeError> {
        let (directory, key) = (self.topology.directory.get(), self.validator_keys.first().cloned());
        let injector = Injector::new(Arc::clone(&shared.script), self.genesis, &directory, key);
        let members = directory.groups().map(|(group, _)| (group, directory.nodes(group))).collect();
        let outbound = Outbound::new(members, network.clone(), injector);
        let observer =
            shared.tracer.clone().map(BlockObserver::start).transpose().map_err(NodeError::Thread)?;
        // The highest bits of a request ID have other uses.
        let host = Host::new(self.keys.node_id(), directory, rand::random::<u64>() >> 4);
        let threads = self.config.storage.tree_threads.0.map_or_else(half_the_cores, |count| count as usize);
        let workers = hashing::start(threads).map_err(NodeError::Thread)?;
        Ok(EventLoop::new(host, outbound, writers, Arc::clone(shared))
            .observed_by(observer)
            .hashing_on(workers))
    }

    fn senders(&self) -> Senders {
        let directory = self.topology.directory.get();
        let validators = directory.validators().iter().map(|validator| validator.node);
        Senders {
            verifiers: Default::default(),
            validators: validators.collect::<BTreeSet<_>>().into(),
            listed: directory.admitted().map(|nodes| nodes.into_iter().collect::<BTreeSet<_>>()).into(),
            own_groups: adopt::own_groups(&directory, self.keys.node_id()).into(),
            protocol: directory.roster().protocol.into(),
        }
    }

    fn adopter(&self, network: &Network, senders: &Senders, tasks: Sender<GroupTask>) -> Adopter {
        Adopter {
            node: self.keys.node_id(),
            topology: self.topology.clone(),
            senders: senders.clone(),
            network: network.clone(),
            configured: self.config.p2p.peers.iter().map(|peer| peer.node).collect(),
            root: RootReach::default(),
            ledger: self.home.data_path().join("ledger"),
            tasks,
            claimed: self.hosted().into_iter().collect(),
            follow: self.config.node.follow.clone(),
        }
    }

    /// Spawns the periodic tasks: fault expiry, retries of forwarded transactions, readiness logging, metrics,
    /// disk space, and a pending rejoin request.
    fn spawn_maintenance(&self, runtime: &Runtime, backend: &Arc<NodeBackend>, storage: &Storage) {
        if self.config.metrics.listen.0.is_some() {
            runtime.spawn(gauges::sample(
                Arc::clone(backend),
                storage.clone(),
                self.config.storage.min_free_bytes,
            ));
        }
        if self.genesis.devnet {
            let faults = Arc::clone(&backend.faults);
            runtime.spawn(async move { faults.expire_faults().await });
        }
        let remote = Arc::clone(&backend.ledgers.remote);
        runtime.spawn(async move { remote.run_retries().await });
        runtime.spawn(rejoin::serve_request(Arc::clone(backend), self.home.rejoin_request_path()));
        space_watch::start(runtime, backend, storage, self.config);
        runtime.spawn(readiness_log::log_changes(Arc::clone(backend)));
    }

    fn start_writers(
        &self,
        storage: &Storage,
        disk: &Arc<DiskWatch>,
        done: &SyncSender<Command>,
    ) -> Result<Writers, NodeError> {
        let (home, min_free) = (self.home.root().to_owned(), self.config.storage.min_free_bytes);
        let store =
            |group| (group, storage.ledger(group).indexing_signers(self.config.storage.index_signers));
        Writers::start(storage, home, possible_groups().map(store).collect(), min_free, disk, done)
            .map_err(NodeError::Thread)
    }

    fn hosted(&self) -> Vec<GroupId> {
        self.topology.hosted.get().iter().copied().collect()
    }

    fn start_network(&self) -> Result<(Network, tokio::sync::mpsc::Receiver<NetworkEvent>), NodeError> {
        let p2p = &self.config.p2p;
        let limits = witan_p2p::Limits {
            inbound: p2p.max_inbound as usize,
            inbound_per_address: p2p.max_inbound_per_address as usize,
            ..witan_p2p::Limits::default()
        };
        let directory = self.topology.directory.get();
        let Admission { validators, listed: allowed, .. } =
            Admission::new(&directory, &RootReach::default(), &[]);
        let config = NetworkConfig {
            identity_seed: self.keys.node.seed(),
            listen: p2p.listen,
            peers: p2p.peers.clone(),
            chain: self.genesis.chain(),
            validators,
            allowed,
            groups: self.hosted(),
            member_of: adopt::own_groups(&directory, self.keys.node_id()).into_iter().collect(),
            limits,
        };
        let runtime = tokio::runtime::Handle::current();
        // Fault injection and copies of a local network rely on nodes that know only their listed peers.
        if p2p.discovery == Switch::Off || (p2p.discovery == Switch::Auto && self.genesis.devnet) {
            return Ok(witan_p2p::start(config, &runtime)?);
        }
        let mut discovery = witan_p2p::DiscoveryConfig::default();
        discovery.advertise = p2p.advertise.0.clone().map(|HostPort(host, port)| (host, port));
        discovery.address_book = Some(self.home.address_book_path());
        Ok(witan_p2p::start_discovering(config, discovery, &runtime)?)
    }

    /// Opens the hosted groups and starts the event loop thread.
    fn start_loop(
        &self,
        mut event_loop: EventLoop,
        inbox: Receiver<Command>,
        installer: &Installer,
        senders: &Senders,
    ) -> Result<JoinHandle<Result<(), NodeError>>, NodeError> {
        for id in self.hosted() {
            checkpoints::build_if_missing(&installer.ledgers, &installer.ledgers.rules(id)?);
            let open = installer.opening().open(id)?;
            senders.verifiers.update(|verifiers| drop(verifiers.insert(id, open.verifier)));
            event_loop.add_group(id, open.group, open.effects);
        }
        self.signals.enable_graceful_stop(self.config.node.shutdown_timeout).map_err(NodeError::Thread)?;
        let builder = thread::Builder::new().name("event-loop".into());
        builder.spawn(move || event_loop.run(inbox)).map_err(NodeError::Thread)
    }

    fn backend(
        &self,
        storage: &Storage,
        shared: &Arc<Shared>,
        peer_verifier: &PeerVerifier,
        queues: ClientQueues,
        disk: Arc<DiskWatch>,
    ) -> Result<NodeBackend, NodeError> {
        let (topology, limits) = (self.topology.clone(), mempool_limits(self.config));
        let (network, queries) = (peer_verifier.network.clone(), Arc::clone(&peer_verifier.queries));
        let elsewhere = RemoteGroups::new(self.genesis, topology.clone(), limits, network, queries, shared)?;
        let ledgers = crate::api::backend::Ledgers {
            node: self.keys.node_id(),
            keys: self.validator_keys.iter().map(SecretKey::public).collect(),
            genesis: self.genesis.clone(),
            chain: self.genesis.chain(),
            incarnation: self.incarnation,
            shared: Arc::clone(shared),
            stores: Stores::new(storage, topology.clone()),
            remote: Arc::new(elsewhere),
            expensive: ExpensiveReads::new(),
            commands: peer_verifier.commands.clone(),
            awaited_seals: Default::default(),
        };
        let handles = Handles {
            name: self.config.node.name.clone(),
            node_key: self.keys.node.clone(),
            mempool: limits,
            network: peer_verifier.network.clone(),
            signatures: Arc::clone(&peer_verifier.signatures),
            client_verifier: queues.client_verifier,
            commands: peer_verifier.commands.clone(),
            strict_reads: queues.strict_reads,
            strict_read_bytes_per_minute: self.config.rpc.strict_read_bytes_per_minute,
            log: storage.consensus_log(),
            faults: Arc::new(Faults::new(
                shared.clock.clone(),
                Arc::clone(&shared.script),
                Arc::clone(&disk),
                peer_verifier.network.clone(),
            )),
            disk,
        };
        Ok(NodeBackend::new(ledgers, UnguardedStores::new(storage, topology), handles))
    }

    /// Starts the admin socket. The node works without it, so a failure is only logged.
    fn start_admin(
        &self,
        runtime: &Runtime,
        backend: &Arc<NodeBackend>,
        pruner: &Arc<Pruner>,
        ledgers: Ledgers,
        tokens: &Arc<TokenFiles>,
    ) {
        let admin = NodeAdmin {
            tokens: Arc::clone(tokens),
            backend: Arc::clone(backend),
            config: self.config.clone(),
            pruner: Arc::clone(pruner),
            home: self.home.clone(),
            ledgers,
            long_task: Arc::default(),
        };
        let path = self.home.admin_socket();
        if let Err(error) = runtime.block_on(witan_rpc::server::start_admin(&path, Arc::new(admin))) {
            tracing::warn!(%error, path = %path.display(), "could not open the admin socket");
        }
    }

    /// Starts the RPC server, and the reloading of its certificate and tokens.
    fn start_rpc(
        &self,
        runtime: &Runtime,
        config: RpcConfig,
        tls: Option<TlsIdentity>,
        files: Arc<TokenFiles>,
        backend: Arc<NodeBackend>,
    ) -> Result<RpcServer, NodeError> {
        if let Some(served) = tls.clone() {
            runtime.spawn(certificate::keep_current(self.home.clone(), self.config.rpc.clone(), served));
        }
        let (tokens, named) = (files.tokens(), Arc::clone(&files));
        runtime.spawn(keep_loaded("rpc.auth", move || files.reload_primary()));
        runtime.spawn(keep_loaded("tokens.json", move || named.reload_named().map(drop)));
        let proxies = self.config.rpc.trusted_proxies.clone();
        Ok(runtime.block_on(start_with_tokens(config, proxies, tls, tokens, backend))?)
    }

    fn rpc_config(&self) -> RpcConfig {
        let rpc = &self.config.rpc;
        RpcConfig {
            listen: rpc.listen,
            hosts: rpc.hosts.clone(),
            devnet: self.genesis.devnet,
            max_body_bytes: rpc.max_body_bytes,
            max_response_bytes: rpc.max_response_bytes,
            max_batch: rpc.max_batch,
            max_connections: max_client_connections(self.config),
            max_subscriptions: rpc.max_subscriptions,
            max_calls: rpc.max_calls,
            max_pending_bytes: rpc.max_pending_bytes,
            calls_per_second: rpc.requests_per_second,
            limit_loopback: rpc.limit_loopback,
            token: None,
            following: FollowingConfig::default(),
        }
    }
}

/// Returns the thread count for signature verification and networking. More threads would shrink verification batches
/// and add wake-ups, raising the cost per message.
fn half_the_cores() -> usize {
    thread::available_parallelism().map_or(1, |cores| cores.get().div_ceil(2))
}

impl Running {
    /// Serves until a signal arrives or the event loop exits, then shuts down in order: clears readiness, stops RPC,
    /// stops the loop after its final messages and writes, and closes the network after flushing it.
    fn serve(self, signals: &Signals) -> Result<(), NodeError> {
        if self.rpc.is_ok() {
            let shared = Arc::clone(&self.shared);
            self.network_runtime.spawn(service::feed_watchdog(move || shared.is_live()));
            service::started();
        }
        signals.wait_for_stop(|| self.rpc.is_err() || self.event_loop.is_finished());
        service::stopping();
        self.shared.stop();
        self.background.cancel();
        let served = self.rpc.map(|rpc| self.rpc_runtime.block_on(rpc.stop()));
        // The send fails if the loop has already exited.
        drop(self.commands.send(Command::Stop));
        let end = self.event_loop.join().map_err(|_| NodeError::Panicked)?;
        self.network_runtime.block_on(flush(&self.network));
        self.network_runtime.block_on(self.network.shutdown());
        self.background.stop(!matches!(end, Err(NodeError::Storage(_))));
        // Remaining tasks hold the stores; wait for them, so that the stores close before the process exits.
        self.rpc_runtime.shutdown_timeout(CLOSE_TIMEOUT);
        self.network_runtime.shutdown_background();
        self.shared.tracer.iter().for_each(Tracer::shutdown);
        let end = served.and(end);
        match &end {
            Ok(()) => tracing::info!("stopped"),
            Err(error) => tracing::error!(%error, "stopped"),
        }
        end
    }
}

/// Waits until the queued validator messages are sent, or for at most [`FLUSH_TIMEOUT`].
pub(crate) async fn flush(network: &Network) {
    let empty = async {
        while network.peers().iter().any(|peer| peer.queued_frames > 0) {
            tokio::time::sleep(LAST_WRITE).await;
        }
        // The last dequeued frames may still be being written.
        tokio::time::sleep(LAST_WRITE).await;
    };
    if tokio::time::timeout(FLUSH_TIMEOUT, empty).await.is_err() {
        tracing::debug!("some messages were not sent before shutdown");
    }
}
