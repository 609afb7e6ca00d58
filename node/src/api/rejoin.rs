//! A rejoin that the operator requested while the node was stopped.

use crate::api::backend::NodeBackend;
use crate::runtime::Command;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use witan_replica::Standing;

const RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// If the file `request` exists, asks for this validator's vote until it has it in every group, and then deletes the file.
/// The request is repeated because a node may notice its loss only after it has caught up.
pub(crate) async fn serve_request(backend: Arc<NodeBackend>, request: PathBuf) {
    while request.exists() {
        backend.commands.try_send(Command::Rejoin).ok();
        tokio::time::sleep(RETRY_INTERVAL).await;
        let is_done = backend.ledgers.shared.views().iter().all(|view| {
            let status = &view.status;
            let is_current = status.has_quorum && status.sealed >= status.sealed_elsewhere;
            status.consensus.is_some() || (status.standing == Standing::Follower && is_current)
        });
        if is_done && let Err(error) = std::fs::remove_file(&request) {
            return tracing::warn!(%error, path = %request.display(), "cannot delete the rejoin request");
        }
    }
}
