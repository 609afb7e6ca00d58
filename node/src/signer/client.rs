//! The node's connection to its signer. It has a thread of its own, reconnects without end, and verifies every signature.

use super::home::SignerHome;
use super::wire::{self, Call, Reply, Report, Stream, invalid};
use super::{socket, tls};
use crate::config::SignerAddress;
use crate::error::NodeError;
use crate::health::signer::SignerWatch;
use crate::runtime::Command;
use std::fmt;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::SyncSender;
use std::time::{Duration, Instant};
use tokio::io::BufReader;
use tokio::net::TcpStream;
use tokio::runtime::Runtime;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use tokio_rustls::TlsConnector;
use witan_consensus::guard::{Refusal, Request};
use witan_p2p::PeerAddress;
use witan_types::{ChainId, Domain, GroupId, PublicKey, Scheme, SecretKey, Signature};

/// The time for a connection or a reply. A signer that hangs then counts as unreachable.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The interval of status calls, which also keep an idle connection open.
const STATUS_INTERVAL: Duration = Duration::from_secs(1);
const RECONNECT_PAUSE: Duration = Duration::from_millis(200);

#[derive(Clone)]
enum Transport {
    Socket(PathBuf),
    Tls(PeerAddress, TlsConnector),
}

/// A signer, and how to reach it.
#[derive(Clone)]
pub(crate) struct Endpoint {
    transport: Transport,
    chain: ChainId,
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.transport {
            Transport::Socket(path) => path.display().fmt(f),
            Transport::Tls(address, _) => address.fmt(f),
        }
    }
}

impl Endpoint {
    /// The signer of the node in `home`, which identifies itself with its node key.
    pub(crate) fn new(
        home: &Path,
        address: &SignerAddress,
        node_key: &SecretKey,
        chain: ChainId,
    ) -> Result<Endpoint, NodeError> {
        let transport = match address {
            SignerAddress::Socket(path) => Transport::Socket(home.join(path)),
            SignerAddress::Tls(address) => {
                let connector = tls::connector(node_key, address.node);
                Transport::Tls(
                    address.clone(),
                    connector.map_err(|error| NodeError::Signer(format!("cannot set up TLS: {error}")))?,
                )
            }
        };
        Ok(Endpoint { transport, chain })
    }

    pub(super) async fn connect(&self) -> io::Result<Connection> {
        timeout(TIMEOUT, Connection::open(&self.transport)).await?
    }

    /// Asks for a report, and checks its chain.
    pub(super) async fn status(&self, connection: &mut Connection) -> io::Result<Report> {
        let report = connection.status().await?;
        if report.chain == self.chain { Ok(report) } else { Err(invalid("it serves another chain")) }
    }

    /// Blocks until the signer has told its keys, for at most `wait`.
    pub(crate) fn fetch_keys(&self, wait: Duration) -> Result<Vec<PublicKey>, String> {
        let mut why = describe(&ErrorKind::TimedOut.into());
        let attempts = async {
            loop {
                match async { self.status(&mut self.connect().await?).await }.await {
                    Ok(report) if report.view.keys.is_empty() => why = "it holds no key".into(),
                    Ok(report) => return report.view.keys,
                    Err(error) => why = describe(&error),
                }
                sleep(RECONNECT_PAUSE).await;
            }
        };
        let runtime = runtime().map_err(|error| error.to_string())?;
        let keys = runtime.block_on(async { timeout(wait, attempts).await });
        // A name lookup may still be running.
        runtime.shutdown_background();
        keys.map_err(|_| why)
    }
}

pub(super) struct Connection(BufReader<Box<dyn Stream>>);

impl Connection {
    async fn open(transport: &Transport) -> io::Result<Connection> {
        let stream: Box<dyn Stream> = match transport {
            Transport::Socket(path) => Box::new(socket::connect(path).await?),
            Transport::Tls(address, connector) => {
                let stream = TcpStream::connect((address.host.as_str(), address.port)).await?;
                stream.set_nodelay(true)?;
                Box::new(connector.connect(stream.peer_addr()?.ip().into(), stream).await?)
            }
        };
        Ok(Connection(BufReader::new(stream)))
    }

    async fn call(&mut self, call: &Call) -> io::Result<Reply> {
        let exchange = async {
            wire::write(&mut self.0, call).await?;
            wire::read(&mut self.0).await
        };
        timeout(TIMEOUT, exchange).await?
    }

    async fn status(&mut self) -> io::Result<Report> {
        match self.call(&Call::Status).await? {
            Reply::Status(report) => Ok(report),
            Reply::Signed(_) => Err(invalid("its reply does not match the call")),
        }
    }

    /// Returns a verified signature or a refusal for each request.
    pub(super) async fn sign(&mut self, requests: &[Request]) -> io::Result<Vec<Result<Signature, Refusal>>> {
        let answers = match self.call(&Call::Sign(requests.to_vec())).await? {
            Reply::Signed(answers) if answers.len() == requests.len() => answers,
            _ => return Err(invalid("its reply does not match the call")),
        };
        let is_valid = |(request, answer): (&Request, &Result<Signature, Refusal>)| {
            answer.ok().is_none_or(|signature| {
                Scheme::Ed25519.verify(&request.key, &request.statement.bytes, &signature)
            })
        };
        if requests.iter().zip(&answers).all(is_valid) {
            Ok(answers)
        } else {
            Err(invalid("it returned an invalid signature"))
        }
    }
}

/// The cause of a failure, without the signer's address.
pub(super) fn describe(error: &io::Error) -> String {
    match error.kind() {
        _ if tls::is_unlisted(error) => "it has another ID than the one in signer.address".into(),
        _ if tls::is_denied(error) => "its --allow option does not list this node's id".into(),
        ErrorKind::NotFound | ErrorKind::ConnectionRefused => "nothing listens at its address".into(),
        ErrorKind::PermissionDenied => "this user may not open its socket".into(),
        ErrorKind::TimedOut => "it does not answer".into(),
        ErrorKind::UnexpectedEof | ErrorKind::BrokenPipe | ErrorKind::ConnectionReset => {
            "it closed the connection".into()
        }
        _ => error.to_string(),
    }
}

fn runtime() -> io::Result<Runtime> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()
}

/// Asks the signer in `home` for its report. It must not be called from async code.
///
/// # Errors
/// If the signer is not running, or does not answer.
pub fn status(home: &SignerHome) -> Result<Report, NodeError> {
    let transport = Transport::Socket(home.socket_path());
    let report = runtime()
        .map_err(NodeError::Thread)?
        .block_on(async { Connection::open(&transport).await?.status().await });
    report.map_err(|error| {
        let root = home.files().root().display();
        NodeError::Signer(match error.kind() {
            ErrorKind::NotFound | ErrorKind::ConnectionRefused => {
                format!("no signer is running in {root}: start it with `witan signer start --home {root}`")
            }
            _ => format!("cannot reach the signer in {root}: {}", describe(&error)),
        })
    })
}

/// Starts the connection's thread, and returns the slot for the requests in flight. The thread ends when that is dropped.
pub(crate) fn start(
    endpoint: Endpoint,
    observed: Arc<SignerWatch>,
    commands: SyncSender<Command>,
) -> io::Result<watch::Sender<(u64, Vec<Request>)>> {
    let ((sender, to_sign), runtime) = (watch::channel((0, Vec::new())), runtime()?);
    let link = Link { endpoint, observed, commands, to_sign, is_connected: false };
    std::thread::Builder::new().name("signer".into()).spawn(move || runtime.block_on(link.run()))?;
    Ok(sender)
}

struct Link {
    endpoint: Endpoint,
    observed: Arc<SignerWatch>,
    commands: SyncSender<Command>,
    to_sign: watch::Receiver<(u64, Vec<Request>)>,
    is_connected: bool,
}

impl Link {
    async fn run(mut self) {
        while let Err(error) = self.serve().await {
            let why = describe(&error);
            if self.observed.set_connection(Err(why.clone())) {
                tracing::warn!(signer = %self.endpoint, why, "the signer is unreachable: this node signs nothing until it returns");
            }
            if std::mem::take(&mut self.is_connected) {
                self.commands.send(Command::Signer(None)).ok();
            }
            // The host asks anew after the next connection.
            if self.to_sign.has_changed().is_err() {
                return;
            }
            sleep(RECONNECT_PAUSE).await;
            self.to_sign.mark_unchanged();
        }
    }

    /// Serves one connection, until it fails or the event loop has ended.
    async fn serve(&mut self) -> io::Result<()> {
        let mut connection = self.endpoint.connect().await?;
        loop {
            let view = self.endpoint.status(&mut connection).await?.view;
            if !std::mem::replace(&mut self.is_connected, true) {
                tracing::info!(signer = %self.endpoint, "connected to the signer");
            }
            if self.observed.set_connection(Ok(view.clone())) {
                self.commands.send(Command::Signer(Some(view))).ok();
            }
            let next_status = tokio::time::Instant::now() + STATUS_INTERVAL;
            while tokio::time::Instant::now() < next_status {
                match tokio::time::timeout_at(next_status, self.to_sign.changed()).await {
                    Ok(Ok(())) => self.sign(&mut connection).await?,
                    Ok(Err(_)) => return Ok(()),
                    Err(_) => {}
                }
            }
        }
    }

    async fn sign(&mut self, connection: &mut Connection) -> io::Result<()> {
        let ((id, requests), started) = (self.to_sign.borrow_and_update().clone(), Instant::now());
        let answers = connection.sign(&requests).await?;
        metrics::histogram!("witan_signer_duration_seconds").record(started.elapsed());
        for (request, refusal) in
            requests.iter().zip(&answers).filter_map(|(it, answer)| Some((it, answer.err()?)))
        {
            let group =
                Domain::split(&request.statement.bytes).map_or(GroupId::ROOT, |(domain, _)| domain.group);
            self.observed.on_refusal(Instant::now(), group, refusal);
        }
        self.commands.send(Command::Signed(id, answers.into_iter().map(Result::ok).collect())).ok();
        Ok(())
    }
}
