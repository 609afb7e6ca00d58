//! Requests for cuts, which the event loop obtains by polling the shards' members.

use super::errors::{RETRY_AFTER_MS, stopping};
use crate::runtime::Command;
use std::sync::mpsc::{SyncSender, TrySendError};
use std::time::Duration;
use tokio::sync::oneshot;
use witan_ledger::reads::Cut;
use witan_replica::host::{NoCut, Subject};
use witan_rpc::RpcError;

/// Returns a cut that reflects every block executed anywhere before this call, or the reason for which there is none.
pub(super) async fn fresh_cut(
    commands: &SyncSender<Command>,
    subject: Subject,
) -> Result<Result<Cut, NoCut>, RpcError> {
    let (answer, cut) = oneshot::channel();
    let cut = match commands.try_send(Command::Read(subject, answer)) {
        Ok(()) => cut.await.map_err(|_| stopping())?,
        Err(TrySendError::Full(_)) => Err(NoCut::Busy),
        Err(TrySendError::Disconnected(_)) => return Err(stopping()),
    };
    match cut {
        Err(NoCut::Busy) => Err(RpcError::RateLimited { retry_after_ms: RETRY_AFTER_MS }),
        cut => Ok(cut),
    }
}

/// Waits for a cut, and runs `make_blocks` if that takes `patience`. A member may keep the mark of an abandoned block, which an idle
/// shard reaches only with its next one.
pub(super) async fn unstalled<T>(
    cut: impl Future<Output = T>,
    patience: Duration,
    make_blocks: impl Future<Output = ()>,
) -> T {
    let remedy = async {
        tokio::time::sleep(patience).await;
        make_blocks.await;
        std::future::pending().await
    };
    tokio::select! {
        cut = cut => cut,
        never = remedy => never,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_a_stalled_cut_causes_blocks() {
        const MINUTE: Duration = Duration::from_secs(60);
        unstalled(tokio::task::yield_now(), MINUTE, async { panic!("it needs no block") }).await;
        let (block, cut) = oneshot::channel();
        let stalled = unstalled(cut, Duration::ZERO, async { block.send(7).unwrap() });
        assert_eq!(tokio::time::timeout(MINUTE, stalled).await, Ok(Ok(7)));
    }
}
