//! The concurrency limit for reads whose cost grows with the data.
//!
//! Such reads must not block the two RPC worker threads. Point lookups, such as one key, run inline instead.

use std::time::Duration;
use tokio::sync::Semaphore;
use witan_rpc::RpcError;

/// The maximum number of concurrent expensive reads; further ones wait.
const MAX_EXPENSIVE: usize = 2;
/// The timeout for acquiring a permit.
const PERMIT_TIMEOUT: Duration = Duration::from_secs(20);
/// The retry delay suggested to a client after that timeout.
const RETRY_AFTER_MS: u64 = 1_000;

/// A semaphore that limits expensive reads.
#[derive(Debug)]
pub(crate) struct ExpensiveReads(Semaphore);

impl ExpensiveReads {
    pub(crate) fn new() -> ExpensiveReads {
        ExpensiveReads(Semaphore::new(MAX_EXPENSIVE))
    }

    /// Acquires a permit and runs `read`, while the runtime moves this thread's other tasks to another thread.
    pub(crate) async fn run<T>(
        &self,
        read: impl FnOnce() -> Result<T, RpcError> + Send,
    ) -> Result<T, RpcError> {
        let turn = tokio::time::timeout(PERMIT_TIMEOUT, self.0.acquire()).await;
        let Ok(Ok(_turn)) = turn else {
            return Err(RpcError::RateLimited { retry_after_ms: RETRY_AFTER_MS });
        };
        tokio::task::block_in_place(read)
    }
}

#[cfg(test)]
mod tests;
