//! The folder and the lifetime of `witan testnet up --temporary`, on which the clients' test helpers build.

use crate::error::CliError;
use std::os::fd::AsFd as _;
use std::os::unix::fs::FileTypeExt as _;
use tempfile::TempDir;

/// Creates a private directory for networks, which is deleted when it is dropped.
pub(super) fn directory() -> Result<TempDir, CliError> {
    let made = tempfile::Builder::new().prefix("witan-").tempdir();
    made.map_err(|error| CliError::failed(format!("can't create a temporary directory: {error}")))
}

/// Ends when the process that feeds standard input closes it or dies. A terminal, a file or `/dev/null` never ends it.
pub(super) async fn parent_gone() {
    let stdin = std::io::stdin().as_fd().try_clone_to_owned().map(std::fs::File::from);
    let kind = stdin.and_then(|file| file.metadata()).map(|metadata| metadata.file_type());
    if !kind.is_ok_and(|kind| kind.is_fifo() || kind.is_socket()) {
        return std::future::pending().await;
    }
    let (open, closed) = tokio::sync::oneshot::channel::<()>();
    // A blocking task of the runtime would delay the exit until the read returns.
    std::thread::spawn(move || {
        std::io::copy(&mut std::io::stdin(), &mut std::io::sink()).ok();
        drop(open);
    });
    closed.await.ok();
}
