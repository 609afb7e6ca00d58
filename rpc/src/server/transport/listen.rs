//! The listening socket and its connections.

use super::at_limit::Listener;
use super::http::Front;
use super::one_shot::OneShots;
use super::outflow::Patient;
use super::room::{Place, Room};
use super::tls::TlsIdentity;
use crate::server::access::tokens::{Session, Tokens};
use crate::server::handlers::Service;
use crate::server::jsonrpc::dispatch::Caller;
use crate::server::limits::Limits;
use crate::server::limits::proxies::Proxies;
use crate::server::limits::source::Source;
use crate::server::{Backend, RpcConfig, RpcStartError, subscriptions};
use hyper::body::Bytes;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use ipnet::IpNet;
use jsonrpsee::Methods;
use jsonrpsee::server::{ConnectionId, ServerHandle, StopHandle, stop_channel};
use std::io;
use std::net::{IpAddr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::task::{JoinHandle, JoinSet};
use tokio_util::task::TaskTracker;

/// How long a connection may be open between requests, and how long the head of one may take to arrive.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// The most bytes of a request that are taken in before they are looked at; its head must fit.
const READ_BUFFER: usize = 64 * 1024;
/// How long requests under way may take to end after [`RpcServer::stop`], and an evicted connection to close.
const STOP_GRACE: Duration = Duration::from_secs(2);
/// How long to wait after the system refused a connection (out of file descriptors, say).
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// Connections that may wait to be accepted.
const BACKLOG: u32 = 128;

/// A running server. It stops when dropped or told to.
#[derive(Debug)]
pub struct RpcServer {
    local_addr: SocketAddr,
    handle: ServerHandle,
    accepting: JoinHandle<()>,
}

impl RpcServer {
    /// Where it listens.
    pub fn local_addr(&self) -> SocketAddr {
        self.local_addr
    }

    /// Stops it: takes no more connections, and gives requests under way two seconds to end.
    pub async fn stop(self) {
        if self.handle.stop().is_ok()
            && let Err(error) = self.accepting.await
        {
            tracing::warn!(%error, "the RPC server did not stop gracefully");
        }
    }
}

/// Starts the server on the tokio runtime that polls this.
///
/// # Errors
/// If the address can't be listened on.
pub async fn start(config: RpcConfig, backend: Arc<dyn Backend>) -> Result<RpcServer, RpcStartError> {
    start_with_tokens(config, Vec::new(), None, Tokens::default(), backend).await
}

/// Starts the server like [`start`]. For requests from `trusted_proxies`, rate limits and quotas follow `X-Forwarded-For`.
///
/// # Errors
/// As [`start`].
#[deprecated(note = "use `server::start_with_tokens`")]
pub async fn start_behind_proxies(
    config: RpcConfig,
    trusted_proxies: Vec<IpNet>,
    backend: Arc<dyn Backend>,
) -> Result<RpcServer, RpcStartError> {
    start_with_tokens(config, trusted_proxies, None, Tokens::default(), backend).await
}

/// Starts the server like [`start_behind_proxies`]. With an identity, it accepts only HTTPS and WSS.
///
/// # Errors
/// As [`start`].
#[deprecated(note = "use `server::start_with_tokens`")]
pub async fn start_with_tls(
    config: RpcConfig,
    trusted_proxies: Vec<IpNet>,
    tls: Option<TlsIdentity>,
    backend: Arc<dyn Backend>,
) -> Result<RpcServer, RpcStartError> {
    start_with_tokens(config, trusted_proxies, tls, Tokens::default(), backend).await
}

/// Starts the server like [`start`], with `tokens` that can change while it runs. A token in `config` becomes the primary one.
///
/// For requests from `trusted_proxies`, rate limits and quotas follow `X-Forwarded-For`. With `tls`, it accepts only HTTPS
/// and WSS.
///
/// # Errors
/// As [`start`].
pub async fn start_with_tokens(
    mut config: RpcConfig,
    trusted_proxies: Vec<IpNet>,
    tls: Option<TlsIdentity>,
    tokens: Tokens,
    backend: Arc<dyn Backend>,
) -> Result<RpcServer, RpcStartError> {
    if let Some(token) = config.token.take() {
        tokens.set_primary(token);
    }
    let address = config.listen;
    let refuse = |source| RpcStartError::Listen { address, source };
    let listener = bind(address).map_err(refuse)?;
    let local_addr = listener.local_addr().map_err(refuse)?;
    let (stop, handle) = stop_channel();
    let acceptor = Acceptor { tls, ..Acceptor::new(config, trusted_proxies, tokens, backend, stop)? };
    let accepting = tokio::spawn(acceptor.run(listener));
    Ok(RpcServer { local_addr, handle, accepting })
}

/// Listens on `address`. `[::]` accepts IPv4 too, whatever the system's default for `IPV6_V6ONLY`.
pub(crate) fn bind(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
    if address.ip() == Ipv6Addr::UNSPECIFIED {
        socket2::SockRef::from(&socket).set_only_v6(false)?;
    }
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

/// Takes connections until told to stop.
struct Acceptor {
    service: Arc<Service>,
    subscriptions: Methods,
    limits: Arc<Limits>,
    proxies: Arc<Proxies>,
    tokens: Tokens,
    openrpc: Bytes,
    /// All that are open.
    open: TaskTracker,
    /// Connections so far: the number of the next one.
    taken: AtomicUsize,
    stop: StopHandle,
    tls: Option<TlsIdentity>,
}

impl Acceptor {
    fn new(
        config: RpcConfig,
        trusted_proxies: Vec<IpNet>,
        tokens: Tokens,
        backend: Arc<dyn Backend>,
        stop: StopHandle,
    ) -> Result<Acceptor, RpcStartError> {
        let limits = Arc::new(Limits::new(&config));
        let proxies = Arc::new(Proxies::new(trusted_proxies, config.max_connections as usize));
        let service = Arc::new(Service::new(config, backend));
        let subscriptions = subscriptions::table(&service)?;
        let openrpc = Bytes::from(service.openrpc.to_string());
        let (open, taken) = (TaskTracker::new(), AtomicUsize::new(0));
        Ok(Acceptor {
            tokens,
            service,
            subscriptions,
            limits,
            proxies,
            openrpc,
            open,
            taken,
            stop,
            tls: None,
        })
    }

    async fn run(self, listener: TcpListener) {
        let stopped = self.stop.clone().shutdown();
        tokio::pin!(stopped);
        let mut connections = JoinSet::new();
        let mut room = Room::new(self.service.config.max_connections as usize);
        let mut overflow = OneShots::new(Listener::Rpc);
        loop {
            tokio::select! {
                () = &mut stopped => break,
                accepted = listener.accept() => match accepted {
                    Ok((socket, remote)) => {
                        let source = self.proxies.connection_source(remote.ip());
                        let place = room.admit(source, Instant::now());
                        if place.was_full {
                            // Lets an evicted connection release its descriptor before more are accepted.
                            tokio::task::yield_now().await;
                        }
                        if place.refusal().is_some() {
                            overflow.spawn(source, self.serve(socket, remote.ip(), place)).await;
                        } else {
                            connections.spawn(self.serve(socket, remote.ip(), place));
                        }
                    }
                    Err(error) => {
                        tracing::warn!(%error, "a connection could not be accepted");
                        tokio::time::sleep(ACCEPT_PAUSE).await;
                    }
                },
                Some(_) = connections.join_next() => {}
            }
        }
        drop(listener);
        self.open.close();
        if tokio::time::timeout(STOP_GRACE, self.open.wait()).await.is_err() {
            tracing::info!("RPC connections were closed forcibly");
        }
    }

    /// Returns the task that serves one connection.
    fn serve(
        &self,
        socket: TcpStream,
        address: IpAddr,
        place: Arc<Place>,
    ) -> impl Future<Output = ()> + Send + use<> {
        if let Err(error) = socket.set_nodelay(true) {
            tracing::debug!(%error, "TCP_NODELAY could not be set");
        }
        let config = &self.service.config;
        let socket =
            Patient::new(socket, Arc::clone(&place), config.following.cut, config.max_subscriptions as usize);
        let front = Arc::new(self.front(address, &socket, place));
        let tls = self.tls.clone();
        async move {
            let Some(tls) = tls else { return serve_http(socket, front).await };
            match tokio::time::timeout(HANDSHAKE_TIMEOUT, tls.0.accept(socket)).await {
                Ok(Ok(stream)) => serve_http(stream, front).await,
                Ok(Err(error)) => tracing::debug!(%address, %error, "a TLS handshake failed"),
                Err(_) => tracing::debug!(%address, "a TLS handshake timed out"),
            }
        }
    }

    fn front(&self, peer: IpAddr, socket: &Patient, place: Arc<Place>) -> Front {
        let caller = Caller {
            service: Arc::clone(&self.service),
            subscriptions: self.subscriptions.clone(),
            limits: Arc::clone(&self.limits),
            source: Source::of(peer),
            connection: ConnectionId(self.taken.fetch_add(1, Ordering::Relaxed)),
            told: None,
            session: Session::anonymous(self.tokens.clone()),
        };
        Front {
            caller,
            peer,
            proxies: Arc::clone(&self.proxies),
            outflow: socket.outflow(),
            openrpc: self.openrpc.clone(),
            stop: self.stop.clone(),
            place,
            _open: self.open.token(),
        }
    }
}

/// Serves a connection until it ends, it is evicted or the server stops. Without a place, it gets one response.
async fn serve_http(stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static, front: Arc<Front>) {
    let (address, stopped) = (front.peer, front.stop.clone().shutdown());
    let place = Arc::clone(&front.place);
    place.set_idle();
    let answer = service_fn(move |request| Arc::clone(&front).answer(request));
    let connection = http1::Builder::new()
        .keep_alive(place.refusal().is_none())
        .timer(TokioTimer::new())
        .header_read_timeout(IDLE_TIMEOUT)
        .max_buf_size(READ_BUFFER)
        .serve_connection(TokioIo::new(stream), answer)
        .with_upgrades();
    tokio::pin!(connection, stopped);
    let ended = tokio::select! {
        // A request that arrives together with the eviction is read first, so that it gets a refusal.
        biased;
        ended = &mut connection => ended,
        () = place.evicted() => {
            connection.as_mut().graceful_shutdown();
            tokio::time::timeout(STOP_GRACE, connection).await.unwrap_or(Ok(()))
        }
        () = &mut stopped => {
            connection.as_mut().graceful_shutdown();
            connection.await
        }
    };
    if let Err(error) = ended {
        tracing::debug!(%address, %error, "an RPC connection ended early");
    }
}

#[cfg(test)]
mod tests;
