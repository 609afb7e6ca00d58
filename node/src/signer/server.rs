//! The signer's process: its startup, listeners and connections. One thread serves all clients in turn, fsync included.

use super::home::SignerHome;
use super::service::Service;
use super::wire::{self, Call, Reply, Stream};
use super::{socket, tls};
use crate::config::Config;
use crate::error::NodeError;
use crate::keys::{self, Access, PasswordSource};
use crate::os::signals::Signals;
use crate::os::{logging, service};
use crate::runtime::signing_records::require_durable_syncs;
use std::collections::VecDeque;
use std::fmt::Display;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use tokio::io::BufReader;
use tokio::net::{TcpListener, UnixListener};
use tokio::task::JoinHandle;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use witan_consensus::guard::Guard;
use witan_types::{Hash, NodeId, SecretKey};

/// The time for a client's next call and for taking its reply. A node calls every second.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// The most unfinished TLS handshakes. A new one ends the oldest, so silent connections cannot lock a node out.
const MAX_HANDSHAKES: usize = 64;
/// The pause after a failed accept, such as for lack of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// The interval between log lines about refusals, and between those about rejected clients.
const LOG_INTERVAL: Duration = Duration::from_secs(10);
const STOP_TIMEOUT: Duration = Duration::from_secs(5);

/// An address that a signer serves.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Listen {
    /// A Unix socket, which the signer's user and group may use.
    Socket(PathBuf),
    /// A TCP address, for mutual TLS.
    Tls(SocketAddr),
}

/// The settings of a signer.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Options {
    /// The addresses to serve beside the socket in its home.
    pub listen: Vec<Listen>,
    /// The nodes that may connect over TLS.
    pub allowed: Vec<NodeId>,
}

/// Runs the signer in `home` until SIGTERM or SIGINT. Like [`run`](crate::run()), it takes over the signal handlers.
///
/// # Errors
/// If the home, keys or state are unusable, an address is in use, or the disk fails later.
pub fn run(home: &SignerHome, options: &Options, password: &PasswordSource) -> Result<(), NodeError> {
    let signals = Signals::install().map_err(NodeError::Thread)?;
    logging::start(&Config::default()).map_err(NodeError::Thread)?;
    let end = serve_until_stopped(home, options, password, &signals);
    drop(signals);
    logging::flush();
    end
}

fn serve_until_stopped(
    home: &SignerHome,
    options: &Options,
    password: &PasswordSource,
    signals: &Signals,
) -> Result<(), NodeError> {
    let (keys, identity) = signals.while_prompting(|| load_keys(home, password))?;
    let _lock = home.files().lock().map_err(|error| match error {
        NodeError::Locked { holder, .. } => {
            NodeError::Signer(format!("this signer is already running, as process {holder}"))
        }
        error => error,
    })?;
    let mut builder = tokio::runtime::Builder::new_multi_thread();
    let runtime =
        builder.worker_threads(1).thread_name("signer").enable_all().build().map_err(NodeError::Thread)?;
    let server = runtime.block_on(Server::start(home, options, keys, &identity))?;
    signals.enable_graceful_stop(STOP_TIMEOUT).map_err(NodeError::Thread)?;
    runtime.spawn(service::feed_watchdog(|| true));
    service::started();
    signals.wait_for_stop(|| server.service().failure().is_some());
    service::stopping();
    drop(runtime);
    let failure = server.service().failure();
    failure.map_or(Ok(()), Err)?;
    tracing::info!("stopped");
    Ok(())
}

/// Loads the validator keys and the identity.
fn load_keys(home: &SignerHome, password: &PasswordSource) -> Result<(Vec<SecretKey>, SecretKey), NodeError> {
    let (files, root) = (home.files(), home.files().root().display());
    if let Some(missing) = [home.identity_path(), files.genesis_path()].iter().find(|path| !path.exists()) {
        let text = format!(
            "{} is missing: restore it, or run `witan signer init --home {root} --chain genesis.json`",
            missing.display()
        );
        return Err(NodeError::Signer(text));
    }
    let access = Access::from_environment()?;
    let key = keys::load_with(&files.validator_key_path(), password, access)?;
    let next = files.with_access(access).next_validator_key(password)?;
    Ok((
        std::iter::once(key).chain(next).collect(),
        keys::load_with(&home.identity_path(), password, access)?,
    ))
}

/// Lets a log line through once in [`LOG_INTERVAL`].
#[derive(Default)]
struct Throttle(Mutex<Option<Instant>>);

impl Throttle {
    fn is_due(&self) -> bool {
        let mut last = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let is_due = last.is_none_or(|at| at.elapsed() >= LOG_INTERVAL);
        if is_due {
            *last = Some(Instant::now());
        }
        is_due
    }
}

pub(super) struct Server {
    service: Mutex<Service>,
    refusals: Throttle,
    rejections: Throttle,
}

impl Server {
    /// Opens the state, and serves all addresses on the current runtime.
    pub(super) async fn start(
        home: &SignerHome,
        options: &Options,
        keys: Vec<SecretKey>,
        identity: &SecretKey,
    ) -> Result<Arc<Server>, NodeError> {
        let genesis = home.files().genesis()?;
        require_durable_syncs(std::env::consts::OS, &genesis)?;
        let (chain, store) = (genesis.chain(), home.open_state(genesis.chain())?);
        let guard = Guard::open(chain, store.load()?).map_err(|error| {
            NodeError::Signer(format!("{} is corrupt: {error}", home.state_path().display()))
        })?;
        let public: Vec<String> = keys.iter().map(|key| Hash(key.public().0).to_string()).collect();
        let service = Mutex::new(Service::new(chain, keys, guard, store));
        let server =
            Arc::new(Server { service, refusals: Throttle::default(), rejections: Throttle::default() });
        let failed = |address: &dyn Display, error: &dyn Display| {
            NodeError::Signer(format!("cannot listen on {address}: {error}"))
        };
        // The home's socket comes last, so that it shows that the signer has started.
        for address in options.listen.iter().chain([&Listen::Socket(home.socket_path())]) {
            match address {
                Listen::Socket(path) => {
                    let listener =
                        socket::bind(path).await.map_err(|error| failed(&path.display(), &error))?;
                    tracing::info!(socket = %path.display(), "listening");
                    tokio::spawn(Arc::clone(&server).accept_local(listener));
                }
                Listen::Tls(address) => {
                    let acceptor =
                        tls::acceptor(identity, &options.allowed).map_err(|error| failed(address, &error))?;
                    let listener =
                        TcpListener::bind(address).await.map_err(|error| failed(address, &error))?;
                    let bound = listener.local_addr().unwrap_or(*address);
                    tracing::info!(address = %format!("{}@{bound}", Hash(identity.public().0)), "listening");
                    tokio::spawn(Arc::clone(&server).accept_tls(listener, acceptor));
                }
            }
        }
        tracing::info!(%chain, keys = public.join(" "), "started");
        Ok(server)
    }

    fn service(&self) -> MutexGuard<'_, Service> {
        self.service.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn reject(&self, client: impl Display, why: impl Display) {
        if self.rejections.is_due() {
            tracing::warn!(%client, %why, "rejected a client");
        }
    }

    async fn accept_local(self: Arc<Self>, listener: UnixListener) {
        loop {
            let Ok((stream, _)) = listener.accept().await else {
                tokio::time::sleep(ACCEPT_PAUSE).await;
                continue;
            };
            let peer = stream.peer_cred().ok().and_then(|peer| Some((peer.pid()?, peer.uid())));
            let client = peer.map_or_else(
                || "a local process".into(),
                |(pid, user)| format!("process {pid} of user {user}"),
            );
            tokio::spawn(Arc::clone(&self).serve(stream, client));
        }
    }

    async fn accept_tls(self: Arc<Self>, listener: TcpListener, acceptor: TlsAcceptor) {
        let mut handshakes: VecDeque<JoinHandle<()>> = VecDeque::new();
        loop {
            let Ok((stream, from)) = listener.accept().await else {
                tokio::time::sleep(ACCEPT_PAUSE).await;
                continue;
            };
            handshakes.retain(|task| !task.is_finished());
            handshakes
                .drain(..(handshakes.len() + 1).saturating_sub(MAX_HANDSHAKES))
                .for_each(|oldest| oldest.abort());
            stream.set_nodelay(true).ok();
            let (server, handshake) =
                (Arc::clone(&self), timeout(HANDSHAKE_TIMEOUT, acceptor.accept(stream)));
            handshakes.push_back(tokio::spawn(async move {
                match handshake.await.unwrap_or_else(|elapsed| Err(elapsed.into())) {
                    Ok(stream) => {
                        let id = stream
                            .get_ref()
                            .1
                            .peer_certificates()
                            .and_then(<[_]>::first)
                            .and_then(tls::id_of);
                        let client = id.map_or_else(|| from.to_string(), |id| format!("{id}@{from}"));
                        tokio::spawn(server.serve(stream, client));
                    }
                    Err(error) if tls::is_unlisted(&error) => {
                        server.reject(from, "--allow does not list its node id")
                    }
                    Err(error) => server.reject(from, error),
                }
            }));
        }
    }

    async fn serve(self: Arc<Self>, stream: impl Stream, client: String) {
        let Some(number) = self.service().connect(client.clone()) else {
            return self.reject(client, "there are too many connections");
        };
        let (mut stream, mut has_asked) = (BufReader::new(stream), false);
        let error = loop {
            match self.answer(&mut stream, number, &client).await {
                // Status calls alone would fill the log.
                Ok(Call::Sign(_)) if !std::mem::replace(&mut has_asked, true) => {
                    tracing::info!(client, "signing for a node")
                }
                Ok(_) => {}
                Err(error) => break error,
            }
        };
        self.service().disconnect(number);
        if has_asked {
            tracing::info!(client, %error, "a node has disconnected");
        } else if error.kind() == io::ErrorKind::InvalidData {
            self.reject(client, error);
        }
    }

    /// Answers the next call, and returns it.
    async fn answer(&self, stream: &mut impl Stream, number: u64, client: &str) -> io::Result<Call> {
        let call: Call = timeout(IDLE_TIMEOUT, wire::read(stream)).await??;
        let reply = self.service().answer(number, &call).map_err(io::Error::other)?;
        if let Reply::Signed(answers) = &reply
            && let Some(refusal) = answers.iter().find_map(|answer| answer.err())
            && self.refusals.is_due()
        {
            tracing::warn!(client, %refusal, "refused a statement");
        }
        timeout(IDLE_TIMEOUT, wire::write(stream, &reply)).await??;
        Ok(call)
    }
}
