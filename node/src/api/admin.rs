//! The admin methods, served on the node's Unix socket.

use crate::api::backend::NodeBackend;
use crate::config::{Config, Setting as _};
use crate::error::NodeError;
use crate::home::Home;
use crate::maintenance::{Ledgers, Report, logged};
use crate::os::logging::LOG_FILTER;
use crate::os::priority;
use crate::prune::Pruner;
use crate::runtime::Command;
use crate::tokens::TokenFiles;
use jsonrpsee::core::async_trait;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde::Serialize;
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio::sync::{Mutex, oneshot};
use tracing_subscriber::EnvFilter;
use witan_p2p::PeerAddress;
use witan_rpc::server::{AdminBackend, AdminFile, Backend as _};
use witan_rpc::{Download, RpcError};
use witan_types::{GroupId, Height, NodeId};

/// The node's implementation of [`AdminBackend`].
pub(crate) struct NodeAdmin {
    pub(crate) backend: Arc<NodeBackend>,
    pub(crate) config: Config,
    pub(crate) pruner: Arc<Pruner>,
    pub(crate) home: Home,
    pub(crate) tokens: Arc<TokenFiles>,
    pub(crate) ledgers: Ledgers,
    /// Serializes the methods that read the whole ledger.
    pub(crate) long_task: Arc<Mutex<()>>,
}

impl NodeAdmin {
    /// Runs long work whose result is JSON.
    async fn run<T: Serialize + Send + 'static>(
        &self,
        task: &'static str,
        work: impl FnOnce(&Ledgers, Report<'_>) -> Result<T, NodeError> + Send + 'static,
    ) -> Result<Value, RpcError> {
        serde_json::to_value(self.in_turn(task, work).await?)
            .map_err(|error| RpcError::internal(error.to_string()))
    }

    /// Runs long work on a low-priority thread of its own, and logs its progress.
    async fn in_turn<T: Send + 'static>(
        &self,
        task: &'static str,
        work: impl FnOnce(&Ledgers, Report<'_>) -> Result<T, NodeError> + Send + 'static,
    ) -> Result<T, RpcError> {
        let (turn, ledgers) = (Arc::clone(&self.long_task).lock_owned().await, self.ledgers.for_operator());
        let (done, result) = oneshot::channel();
        let run = move || {
            priority::lower_priority(priority::SIGNATURES);
            tracing::info!("{task} on admin request");
            let result = work(&ledgers, &logged(task)).map_err(|error| error.to_string());
            drop(turn);
            // The caller may have disconnected.
            drop(done.send(result));
        };
        std::thread::Builder::new()
            .name("admin-task".into())
            .spawn(run)
            .map_err(|error| RpcError::internal(error.to_string()))?;
        result.await.map_err(|error| RpcError::internal(error.to_string()))?.map_err(RpcError::internal)
    }
}

#[async_trait]
impl AdminBackend for NodeAdmin {
    async fn add_peer(&self, peer: &str) -> Result<NodeId, RpcError> {
        let wrong = |why: String| RpcError::parameter("peer", why);
        let peer = PeerAddress::read_text(peer).map_err(wrong)?;
        let node = peer.node;
        self.backend.network.add_peer(peer).map_err(|error| wrong(error.to_string()))?;
        tracing::warn!(peer = %node, "added a peer on admin request");
        Ok(node)
    }

    async fn remove_peer(&self, node: NodeId) -> Result<(), RpcError> {
        self.backend.network.remove_peer(node);
        tracing::warn!(peer = %node, "removed a peer on admin request");
        Ok(())
    }

    async fn reload_tokens(&self) -> Result<Value, RpcError> {
        let files = Arc::clone(&self.tokens);
        let reload =
            tokio::task::spawn_blocking(move || files.reload_named().map_err(|error| error.to_string()));
        let names =
            reload.await.unwrap_or_else(|error| Err(error.to_string())).map_err(RpcError::internal)?;
        Ok(json!({ "tokens": names }))
    }

    async fn set_log_filter(&self, filter: &str) -> Result<(), RpcError> {
        let parsed = EnvFilter::try_new(filter)
            .map_err(|error| RpcError::parameter("filter", format!("comma-separated directives: {error}")))?;
        let log = LOG_FILTER.get().ok_or_else(|| {
            RpcError::internal(
                "the log filter can't be changed because the node does not manage this process's logging",
            )
        })?;
        log.reload(parsed).map_err(|error| RpcError::internal(error.to_string()))?;
        tracing::warn!(filter, "set the log filter on admin request");
        Ok(())
    }

    async fn pause_voting(&self, paused: bool) -> Result<(), RpcError> {
        let told = self.backend.commands.try_send(Command::PauseVoting(paused));
        told.map_err(|_| RpcError::internal("the node is too busy: try again"))?;
        self.backend.ledgers.shared.pause_voting(paused);
        tracing::warn!(paused, "paused or resumed voting on admin request");
        Ok(())
    }

    async fn rejoin(&self) -> Result<Value, RpcError> {
        let told = self.backend.commands.try_send(Command::Rejoin);
        told.map_err(|_| RpcError::internal("the node is too busy: try again"))?;
        Ok(json!(self.backend.membership().await?))
    }

    async fn shut_down(&self) -> Result<(), RpcError> {
        tracing::warn!("stopping on admin request");
        kill(Pid::this(), Signal::SIGTERM).map_err(|error| RpcError::internal(error.to_string()))
    }

    async fn prune(&self, keep_blocks: Option<u64>) -> Result<Value, RpcError> {
        if keep_blocks.is_none() && !self.pruner.is_configured() {
            let what = "pruning without storage.keep_blocks or storage.keep_for".into();
            return Err(RpcError::Unsupported { what });
        }
        tracing::warn!(keep_blocks, "pruning on request from the admin socket");
        let pruner = Arc::clone(&self.pruner);
        let report =
            tokio::task::spawn_blocking(move || pruner.prune_and_compact(keep_blocks, &|_, _, _| {})).await;
        let report = report.map_err(|error| RpcError::internal(error.to_string()))?;
        if self.pruner.is_stopping() {
            return Err(RpcError::internal("the node stopped before pruning finished"));
        }
        Ok(json!(report.map_err(|error| RpcError::internal(error.to_string()))?))
    }

    async fn snapshot(&self, path: Option<&str>) -> Result<Value, RpcError> {
        let path = match path.map(PathBuf::from) {
            Some(path) if path.is_absolute() => path,
            Some(_) => return Err(RpcError::parameter("path", "an absolute path")),
            None => self.ledgers.db.dir().with_file_name("latest.snapshot"),
        };
        let (path, groups): (_, Vec<_>) =
            (std::path::absolute(&path).unwrap_or(path), self.backend.ledgers.stores.hosted());
        self.run("creating a snapshot", move |ledgers, report| {
            ledgers.create_snapshot(&groups, &path, report)
        })
        .await
    }

    async fn write_blocks(
        &self,
        group: GroupId,
        first: Height,
        last: Height,
        path: &str,
    ) -> Result<Value, RpcError> {
        let path = Some(PathBuf::from(path)).filter(|path| path.is_absolute());
        let path = path.ok_or_else(|| RpcError::parameter("path", "an absolute path"))?;
        self.run("copying blocks", move |ledgers, _| ledgers.write_blocks(group, first..=last, &path)).await
    }

    async fn download(&self, request: Download) -> Result<AdminFile, RpcError> {
        match request {
            Download::Snapshot { scratch } => {
                // The server drops this future, and so `waiting`, when the caller disconnects.
                let waiting = Arc::new(());
                let request = Arc::downgrade(&waiting);
                let groups: Vec<_> = self.backend.ledgers.stores.hosted();
                let spooled = self.in_turn("creating a snapshot", move |ledgers, report| {
                    ledgers.for_request(request).spool_snapshot(
                        &groups,
                        scratch.as_deref().map(Path::new),
                        report,
                    )
                });
                let (report, file) = spooled.await?;
                Ok(AdminFile::new(json!(report), report.bytes, tokio::fs::File::from_std(file)))
            }
            Download::Blocks { group, first, last } => {
                let read = self
                    .in_turn("copying blocks", move |ledgers, _| ledgers.read_blocks(group, first..=last));
                let (report, contents) = read.await?;
                Ok(AdminFile::new(json!(report), contents.len() as u64, std::io::Cursor::new(contents)))
            }
            _ => Err(RpcError::Unsupported { what: "this download".into() }),
        }
    }

    async fn database_stats(&self) -> Result<Value, RpcError> {
        let home = self.home.clone();
        self.run("measuring the database", move |ledgers, _| ledgers.stats(&home)).await
    }

    async fn verify_database(&self) -> Result<Value, RpcError> {
        self.run("verifying the ledger", |ledgers, report| ledgers.verify(report)).await
    }

    async fn debug_bundle(&self) -> Result<Value, RpcError> {
        let backend = &self.backend;
        let mut consensus = Vec::new();
        for group in backend.ledgers.stores.hosted() {
            consensus.push(backend.consensus(group).await?);
        }
        Ok(json!({
            "version": backend.version(),
            "health": backend.health(),
            "status": backend.status().await?,
            "consensus": consensus,
            "peers": backend.peers().await?,
            "mempools": backend.mempools(None).await?,
            // The configuration names secret files but contains no secrets.
            "configuration": self.config.render(),
        }))
    }
}
