//! Retries of the reads that meet a passing obstacle.

use crate::api::backend::errors::{is_catching_up, reopening, unconfirmed};
use crate::remote::slot_moving;
use std::time::Duration;
use tokio::time::Instant;
use witan_rpc::RpcError;

/// How long a read waits for a slot to reach its new owner, or for a rewound ledger to reopen.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a read waits for a shard to catch up. That covers a restart, but not a join.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(1);
const RETRY_INTERVAL: Duration = Duration::from_millis(20);

/// Repeats a read while it meets a moving slot, a ledger that is reopening or a shard that is or may be behind.
pub(crate) async fn with_retries<T, F>(read: impl Fn() -> F) -> Result<T, RpcError>
where
    F: Future<Output = Result<T, RpcError>>,
{
    let mut first_failure = None;
    loop {
        let (error, timeout) = match read().await {
            Err(error) if error == slot_moving() || error == reopening() => (error, CHANGE_TIMEOUT),
            // The guard ends this wait itself, so it counts toward no timeout.
            Err(error) if error == unconfirmed() => {
                tokio::time::sleep(RETRY_INTERVAL).await;
                continue;
            }
            Err(error) if is_catching_up(&error) => (error, CATCH_UP_TIMEOUT),
            result => return result,
        };
        if first_failure.get_or_insert_with(Instant::now).elapsed() >= timeout {
            return Err(error);
        }
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
}
