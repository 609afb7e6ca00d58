//! Methods for who runs the node, on a Unix socket that only its owner can open.

mod transfer;

pub use transfer::AdminFile;

use super::RpcConfig;
use super::jsonrpc::answer::{Answer, Answers, Draft, error_under};
use super::jsonrpc::fault::Fault;
use super::jsonrpc::request::{self, Call, CallId, Message, Request};
use super::limits::source::Source;
use super::transport::at_limit::{self, Action, Listener};
use super::transport::http::{HttpAnswer, Received, receive, refuse, reply, too_large};
use super::transport::one_shot::{OneShots, answer_once};
use crate::download::Download;
use crate::error::RpcError;
use crate::method::{Arguments, Method};
use crate::methods::admin::{
    self, AddPeer, BlocksTo, DbStats, DbVerify, DebugBundle, Discover, MakeSnapshot, PauseVoting, Prune,
    PruneBlocks, Rejoin, ReloadTokens, RemovePeer, ResumeVoting, SetLogFilter, Shutdown, SnapshotTo,
    for_every_method,
};
use crate::openrpc;
use crate::view::{LogFilter, PeerChange, Stopping, Voting};
use http_body_util::{Either, Full};
use hyper::body::{Bytes, Incoming};
use hyper::{Response, StatusCode};
use jsonrpsee::core::BoxError;
use jsonrpsee::server::{HttpRequest, serve_with_graceful_shutdown, stop_channel};
use serde_json::Value;
use std::fs::Permissions;
use std::io;
use std::net::Ipv4Addr;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::net::UnixListener;
use transfer::{FileBody, Reader, Transfers};
use witan_types::NodeId;

/// The most connections at a time: those of people and their scripts.
const MAX_CONNECTIONS: usize = 16;
/// How long to wait after the system refused a connection (out of file descriptors, say).
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// Only the owner may connect.
const MODE: u32 = 0o600;

/// What the node must be able to do for who runs it.
#[jsonrpsee::core::async_trait]
pub trait AdminBackend: Send + Sync + 'static {
    /// Connects to a peer, `0x<node id>@host:port`, and stays connected.
    async fn add_peer(&self, peer: &str) -> Result<NodeId, RpcError>;

    /// Stops connecting to a peer.
    async fn remove_peer(&self, node: NodeId) -> Result<(), RpcError>;

    /// Says which lines the log gets.
    async fn set_log_filter(&self, filter: &str) -> Result<(), RpcError>;

    /// Says nothing in consensus, or takes part again.
    async fn pause_voting(&self, paused: bool) -> Result<(), RpcError>;

    /// Begins to stop in order.
    async fn shut_down(&self) -> Result<(), RpcError>;

    /// What helps to understand the node from afar, without secrets.
    async fn debug_bundle(&self) -> Result<Value, RpcError>;

    /// Prunes the ledger to `keep_blocks`, or else to the configured retention, and frees the disk space.
    async fn prune(&self, _keep_blocks: Option<u64>) -> Result<Value, RpcError> {
        Err(RpcError::Unsupported { what: "pruning".into() })
    }

    /// Writes a snapshot to `path`, or else to a default file.
    async fn snapshot(&self, _path: Option<&str>) -> Result<Value, RpcError> {
        Err(RpcError::Unsupported { what: "snapshots".into() })
    }

    /// Writes the first blocks of a range to a new file.
    async fn write_blocks(
        &self,
        _group: witan_types::GroupId,
        _first: u64,
        _last: u64,
        _path: &str,
    ) -> Result<Value, RpcError> {
        Err(RpcError::Unsupported { what: "block files".into() })
    }

    /// Loads the named tokens, and returns their names.
    async fn reload_tokens(&self) -> Result<Value, RpcError> {
        Err(RpcError::Unsupported { what: "named tokens".into() })
    }

    /// Prepares a file for the caller. The future is dropped if the caller disconnects.
    async fn download(&self, _request: Download) -> Result<AdminFile, RpcError> {
        Err(RpcError::Unsupported { what: "downloads".into() })
    }

    /// Measures the data directory.
    async fn database_stats(&self) -> Result<Value, RpcError> {
        Err(RpcError::Unsupported { what: "database statistics".into() })
    }

    /// Verifies the ledger.
    async fn verify_database(&self) -> Result<Value, RpcError> {
        Err(RpcError::Unsupported { what: "database verification".into() })
    }

    /// Asks for the vote back where the signing records are lost, and returns the membership.
    async fn rejoin(&self) -> Result<Value, RpcError> {
        Err(RpcError::Unsupported { what: "rejoining".into() })
    }
}

/// Serves `backend` at `path` until the runtime ends. A socket that an ended process left there is taken over.
///
/// # Errors
/// If the socket can't be made. The folder must let nobody else in: the socket is narrowed only after it is made.
pub async fn start_admin(path: &Path, backend: Arc<dyn AdminBackend>) -> io::Result<()> {
    match std::fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        Ok(()) | Err(_) => {}
    }
    let listener = UnixListener::bind(&crate::SocketPath::new(path)?)?;
    std::fs::set_permissions(path, Permissions::from_mode(MODE))?;
    tokio::spawn(accept(listener, Front { backend, transfers: Arc::default() }));
    Ok(())
}

async fn accept(listener: UnixListener, front: Front) {
    // The handle is kept for as long as connections are accepted: dropped, it would stop them.
    let (stop, _handle) = stop_channel();
    let room = Arc::new(tokio::sync::Semaphore::new(MAX_CONNECTIONS));
    let mut overflow = OneShots::new(Listener::Admin);
    let owner = Source::of(Ipv4Addr::LOCALHOST.into());
    loop {
        let (socket, address) = match listener.accept().await {
            Ok(accepted) => accepted,
            Err(error) => {
                tracing::warn!(%error, "a connection to the admin socket could not be accepted");
                tokio::time::sleep(ACCEPT_PAUSE).await;
                continue;
            }
        };
        let Ok(place) = Arc::clone(&room).try_acquire_owned() else {
            overflow
                .spawn(owner, answer_once(socket, move |request| too_many_connections(owner, request)))
                .await;
            continue;
        };
        let front = front.clone();
        let stopped = stop.clone().shutdown();
        tokio::spawn(async move {
            let reader = Arc::<Reader>::default();
            let watched = Arc::clone(&reader);
            let answer = tower::service_fn(move |request: HttpRequest<Incoming>| {
                front.clone().route(request, Arc::clone(&reader))
            });
            tokio::select! {
                served = serve_with_graceful_shutdown(socket, answer, stopped) => {
                    if let Err(error) = served {
                        tracing::debug!(?address, error, "an admin connection ended early");
                    }
                }
                () = watched.stalled() => tracing::warn!("ended a download whose reader had paused"),
            }
            drop(place);
        });
    }
}

async fn too_many_connections(owner: Source, request: HttpRequest<Incoming>) -> Result<HttpAnswer, BoxError> {
    Listener::Admin.record(Action::Refused, owner);
    let message = format!("too many connections: the admin socket serves {MAX_CONNECTIONS} at a time");
    // A download's errors are not JSON-RPC.
    if request.method() == hyper::Method::GET {
        return refuse(StatusCode::TOO_MANY_REQUESTS, &message);
    }
    at_limit::refusal(&message, request.into_body()).await
}

/// Answers the owner's requests.
#[derive(Clone)]
struct Front {
    backend: Arc<dyn AdminBackend>,
    transfers: Arc<Transfers>,
}

impl Front {
    async fn route(
        self,
        request: HttpRequest<Incoming>,
        reader: Arc<Reader>,
    ) -> Result<Response<Either<Full<Bytes>, FileBody>>, BoxError> {
        let download = Download::parse(request.uri()).filter(|_| request.method() == hyper::Method::GET);
        let answer = match download {
            None => self.answer(request).await,
            Some(Err(usage)) => refuse(StatusCode::BAD_REQUEST, usage),
            Some(Ok(download)) => {
                self.transfers.make_room(Instant::now());
                match self.backend.download(download).await {
                    Ok(file) => return Ok(self.transfers.send(file, reader)?.map(Either::Right)),
                    Err(error) => refuse(StatusCode::INTERNAL_SERVER_ERROR, &error.to_string()),
                }
            }
        };
        Ok(answer?.map(Either::Left))
    }

    async fn answer(self, request: HttpRequest<Incoming>) -> Result<HttpAnswer, BoxError> {
        if request.method() != hyper::Method::POST {
            return refuse(StatusCode::METHOD_NOT_ALLOWED, "POST / accepts JSON-RPC");
        }
        match receive(request, RpcConfig::MAX_BODY_BYTES as usize).await? {
            Received::Message(message) => reply(self.message(&message).await),
            Received::TooLarge(fault) => too_large(fault),
            Received::Refused(answer) => Ok(answer),
        }
    }

    /// What is answered to a message, if anything is.
    async fn message(&self, message: &[u8]) -> Option<Answer> {
        let text = match request::read(message, RpcConfig::MAX_BATCH as usize) {
            Err(fault) => return Some(Answer::error(fault)),
            Ok(Message::Single(request)) => self.request(request).await?,
            Ok(Message::Batch(requests)) => {
                let mut answers = Answers::within(RpcConfig::MAX_RESPONSE_BYTES as usize);
                for request in requests {
                    let id = request.id();
                    if let Some(answer) = self.request(request).await {
                        answers.push(&answers.fit(id.json(), answer));
                    }
                }
                answers.end()?
            }
        };
        Some(Answer::new(text, None))
    }

    async fn request(&self, request: Request<'_>) -> Option<String> {
        match request {
            Request::Call(id, call) => Some(self.call(&call, id).await),
            Request::Notification(call) => {
                self.call(&call, CallId::NULL).await;
                None
            }
            Request::Invalid(id) => Some(error_under(id.json(), Fault::NoRequest)),
        }
    }

    async fn call(&self, call: &Call<'_>, id: CallId<'_>) -> String {
        let draft = Draft::under(id.json(), RpcConfig::MAX_RESPONSE_BYTES as usize);
        let (params, backend) = (call.params.map(|params| params.get()), self.backend.as_ref());
        macro_rules! answer {
            ($request:ident) => {
                if call.method == admin::$request::NAME {
                    return draft.end(answer_call::<admin::$request>(params, backend).await);
                }
            };
        }
        for_every_method!(answer);
        draft.error(Fault::unknown_method(&call.method))
    }
}

/// A method that a node's owner may call.
trait HandleAdmin: Method {
    fn handle(
        self,
        backend: &dyn AdminBackend,
    ) -> impl Future<Output = Result<Self::Answer, RpcError>> + Send;
}

async fn answer_call<M: HandleAdmin>(
    params: Option<&str>,
    backend: &dyn AdminBackend,
) -> Result<M::Answer, RpcError> {
    M::read(&Arguments::split(params, M::NAMES)?)?.handle(backend).await
}

impl HandleAdmin for Discover {
    async fn handle(self, _: &dyn AdminBackend) -> Result<Value, RpcError> {
        Ok(openrpc::admin_document())
    }
}

impl HandleAdmin for AddPeer {
    async fn handle(self, backend: &dyn AdminBackend) -> Result<PeerChange, RpcError> {
        Ok(PeerChange { node_id: backend.add_peer(&self.peer).await? })
    }
}

impl HandleAdmin for RemovePeer {
    async fn handle(self, backend: &dyn AdminBackend) -> Result<PeerChange, RpcError> {
        backend.remove_peer(self.node_id.0).await?;
        Ok(PeerChange { node_id: self.node_id.0 })
    }
}

impl HandleAdmin for SetLogFilter {
    async fn handle(self, backend: &dyn AdminBackend) -> Result<LogFilter, RpcError> {
        backend.set_log_filter(&self.filter).await?;
        Ok(LogFilter { filter: self.filter })
    }
}

impl HandleAdmin for PauseVoting {
    async fn handle(self, backend: &dyn AdminBackend) -> Result<Voting, RpcError> {
        backend.pause_voting(true).await.map(|()| Voting { paused: true })
    }
}

impl HandleAdmin for ResumeVoting {
    async fn handle(self, backend: &dyn AdminBackend) -> Result<Voting, RpcError> {
        backend.pause_voting(false).await.map(|()| Voting { paused: false })
    }
}

impl HandleAdmin for MakeSnapshot {
    async fn handle(self, backend: &dyn AdminBackend) -> Result<Value, RpcError> {
        backend.snapshot(None).await
    }
}

impl HandleAdmin for SnapshotTo {
    async fn handle(self, backend: &dyn AdminBackend) -> Result<Value, RpcError> {
        backend.snapshot(Some(&self.path)).await
    }
}

impl HandleAdmin for BlocksTo {
    async fn handle(self, backend: &dyn AdminBackend) -> Result<Value, RpcError> {
        backend.write_blocks(self.group, self.first, self.last, &self.path).await
    }
}

impl HandleAdmin for DbStats {
    async fn handle(self, backend: &dyn AdminBackend) -> Result<Value, RpcError> {
        backend.database_stats().await
    }
}

impl HandleAdmin for DbVerify {
    async fn handle(self, backend: &dyn AdminBackend) -> Result<Value, RpcError> {
        backend.verify_database().await
    }
}

impl HandleAdmin for ReloadTokens {
    async fn handle(self, backend: &dyn AdminBackend) -> Result<Value, RpcError> {
        backend.reload_tokens().await
    }
}

impl HandleAdmin for Rejoin {
    async fn handle(self, backend: &dyn AdminBackend) -> Result<Value, RpcError> {
        backend.rejoin().await
    }
}

impl HandleAdmin for Prune {
    async fn handle(self, backend: &dyn AdminBackend) -> Result<Value, RpcError> {
        backend.prune(None).await
    }
}

impl HandleAdmin for PruneBlocks {
    async fn handle(self, backend: &dyn AdminBackend) -> Result<Value, RpcError> {
        backend.prune(Some(self.keep_blocks)).await
    }
}

impl HandleAdmin for Shutdown {
    async fn handle(self, backend: &dyn AdminBackend) -> Result<Stopping, RpcError> {
        backend.shut_down().await.map(|()| Stopping { stopping: true })
    }
}

impl HandleAdmin for DebugBundle {
    async fn handle(self, backend: &dyn AdminBackend) -> Result<Value, RpcError> {
        backend.debug_bundle().await
    }
}
