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
    let (mut changing_since, mut behind_since) = (None, None);
    loop {
        let (error, since, timeout) = match read().await {
            Err(error) if error == slot_moving() || error == reopening() => {
                (error, &mut changing_since, CHANGE_TIMEOUT)
            }
            // The guard ends this wait itself. The quorum that ends it may show that the shard is behind.
            Err(error) if error == unconfirmed() => {
                behind_since = None;
                tokio::time::sleep(RETRY_INTERVAL).await;
                continue;
            }
            Err(error) if is_catching_up(&error) => (error, &mut behind_since, CATCH_UP_TIMEOUT),
            result => return result,
        };
        if since.get_or_insert_with(Instant::now).elapsed() >= timeout {
            return Err(error);
        }
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::backend::errors::catching_up;
    use std::cell::Cell;
    use witan_types::GroupId;

    #[tokio::test]
    async fn other_waits_leave_a_shard_its_time_to_catch_up() {
        let behind = || catching_up(GroupId(2));
        let read = async |first, slow| {
            let (results, calls) = ([Err(first), Err(slow), Err(behind()), Ok(())], Cell::new(0_usize));
            let attempt = || async {
                let call = calls.replace(calls.get() + 1);
                if call == 1 {
                    tokio::time::sleep(CATCH_UP_TIMEOUT).await;
                }
                results[call].clone()
            };
            with_retries(attempt).await
        };
        let results = tokio::join!(
            read(reopening(), unconfirmed()),
            read(reopening(), reopening()),
            read(behind(), unconfirmed()),
            read(behind(), behind()),
        );
        assert_eq!(results, (Ok(()), Ok(()), Ok(()), Err(behind())));
    }
}
