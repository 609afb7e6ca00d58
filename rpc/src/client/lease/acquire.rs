//! Taking a lock. A sent transaction cannot be recalled, so an attempt first writes a short-lived *claim*, and extends
//! it to the full TTL only if its caller still waits.

use super::{Lease, NODE_TIMEOUT};
use crate::client::ClientError;
use crate::client::failover::is_transient;
use crate::client::submission::{Urgency, is_expiry};
use crate::client::writer::{WriteError, Writer, millis, unix_ms};
use crate::parameter::At;
use crate::view::StateValue;
use futures::FutureExt as _;
use futures::future::join;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};
use witan_types::transaction::{MAX_TTL_MS, TransactionError};
use witan_types::{Check, Key, Op};

/// The TTL of a claim, and the lifetime of its transaction. It doubles while the network reports that it was too short.
const FIRST_WINDOW: Duration = Duration::from_secs(3);
const MAX_WINDOW: Duration = Duration::from_secs(96);
/// The delay between two reads of a held lock, in milliseconds. It is random so that contenders take turns.
const POLL_MS: std::ops::Range<u64> = 50..250;
/// Block time can lag briefly after an outage, so a waiter tries again before it blames the clocks.
const SKEW_RETRIES: u32 = 2;
const SKEW_DELAY: Duration = Duration::from_secs(1);

#[derive(Clone)]
struct Request {
    key: Key,
    value: Vec<u8>,
    ttl: Duration,
}

/// Releases a claim that is dropped before it reaches the caller.
struct Withdrawal(Option<(Lease, watch::Receiver<()>)>);

impl Withdrawal {
    fn start(&mut self) -> Option<JoinHandle<Result<bool, WriteError>>> {
        let (lease, attempt) = self.0.take()?;
        Some(Handle::try_current().ok()?.spawn(lease.release().inspect(move |_| drop(attempt))))
    }
}

impl Drop for Withdrawal {
    fn drop(&mut self) {
        self.start();
    }
}

impl Writer {
    /// Takes the lock `name` if it is free. `value` tells others who holds it.
    ///
    /// If the future is dropped, a background task gives back whatever it took: see [`Writer::locks_settled`].
    ///
    /// # Errors
    /// As [`Writer::send`], or [`WriteError::ClockSkew`].
    pub async fn try_lock(
        &self,
        name: &[u8],
        value: &[u8],
        ttl: Duration,
    ) -> Result<Option<Lease>, WriteError> {
        let request = Request { key: Key(name.to_vec()), value: value.to_vec(), ttl };
        self.attempt_lock(&request, std::future::pending()).await
    }

    /// Waits for the lock `name`, also through an outage. Contenders are not served in order.
    ///
    /// For an election, each candidate calls this with its address as `value`, and others call [`Writer::holder`].
    ///
    /// # Errors
    /// If the network refuses the write, for example for lack of permission, or [`WriteError::ClockSkew`].
    pub async fn lock(&self, name: &[u8], value: &[u8], ttl: Duration) -> Result<Lease, WriteError> {
        loop {
            if let Some(lease) = self.lock_until(name, value, ttl, std::future::pending()).await? {
                return Ok(lease);
            }
        }
    }

    /// Like [`Writer::lock`], but gives up once `stop` has completed, such as a `tokio::time::sleep`.
    ///
    /// It makes at least one attempt, and finishes the one in progress. A silent network delays that by a few seconds.
    ///
    /// # Errors
    /// As [`Writer::lock`].
    pub async fn lock_until(
        &self,
        name: &[u8],
        value: &[u8],
        ttl: Duration,
        stop: impl Future<Output = ()>,
    ) -> Result<Option<Lease>, WriteError> {
        let request = Request { key: Key(name.to_vec()), value: value.to_vec(), ttl };
        let (stop, mut skewed) = (stop.shared(), 0);
        loop {
            match self.attempt_lock(&request, stop.clone()).await {
                Ok(None) | Err(WriteError::Unknown(..)) => skewed = 0,
                Err(WriteError::Refused(error)) if is_transient(&error) => skewed = 0,
                Err(error @ WriteError::ClockSkew(_)) => {
                    skewed += 1;
                    if skewed > SKEW_RETRIES || timeout(SKEW_DELAY, stop.clone()).await.is_ok() {
                        return Err(error);
                    }
                }
                result => return result,
            }
            match unless(stop.clone(), self.until_free(name)).await {
                Some(result) => result?,
                None => return Ok(None),
            }
        }
    }

    /// Waits until the lock attempts of this writer and its clones are complete or undone. After dropping one, await this
    /// before the runtime ends. It can take minutes in an outage.
    pub async fn locks_settled(&self) {
        self.attempts.closed().await;
    }

    async fn attempt_lock(
        &self,
        request: &Request,
        stop: impl Future<Output = ()> + Clone,
    ) -> Result<Option<Lease>, WriteError> {
        if millis(request.ttl) > MAX_TTL_MS {
            return Err(ClientError::Rpc(TransactionError::Ttl(millis(request.ttl)).into()).into());
        }
        let mut window = FIRST_WINDOW;
        loop {
            match self.claim_and_extend(request, window, stop.clone()).await {
                Err(error) if window < MAX_WINDOW && (error.is_conflict() || is_expired(&error)) => {
                    window *= 2
                }
                Err(error) if error.is_conflict() => return Ok(None),
                result => return result,
            }
        }
    }

    /// `CHECK_FAILED` means that the claim lapsed before its extension. A held lock gives `None`.
    async fn claim_and_extend(
        &self,
        request: &Request,
        window: Duration,
        stop: impl Future<Output = ()> + Clone,
    ) -> Result<Option<Lease>, WriteError> {
        // The task outlives a caller that gives up, to learn the token that the withdrawal needs.
        let claim = tokio::spawn(self.clone().claim(request.clone(), window, self.attempts.subscribe()));
        let (mut lease, mut withdrawal) = match unless(join(stop.clone(), sleep(window)), claim).await {
            Some(Ok(Err(error))) if error.reason() == Some("CHECK_FAILED") => return Ok(None),
            Some(Ok(claimed)) => claimed?,
            Some(Err(error)) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
            Some(Err(_)) | None => return Ok(None),
        };
        let is_held = lease.establish(window, stop).await;
        if matches!(is_held, Ok(true)) {
            withdrawal.0 = None;
        } else if let Some(release) = withdrawal.start() {
            // The caller may exit next.
            timeout(FIRST_WINDOW, release).await.ok();
        }
        Ok(is_held?.then_some(lease))
    }

    async fn claim(
        self,
        request: Request,
        window: Duration,
        attempt: watch::Receiver<()>,
    ) -> Result<(Lease, Withdrawal), WriteError> {
        let Request { key, value, ttl } = request;
        let put = Op::PutExpiring { key: key.clone(), value, ttl_ms: millis(ttl.min(window)) };
        let absent = Check::Absent { key: key.clone() };
        // One node without a quorum must not use up the window.
        let urgency = Urgency { first: NODE_TIMEOUT.min(window / 3), later: NODE_TIMEOUT };
        let place = self.client.nodes.place().await;
        let (token, term) =
            self.write_lease(absent, put, ttl.min(window), self.window_end_ms(window), urgency).await?;
        drop(place);
        let withdrawal =
            Withdrawal(Some((Lease { writer: self.clone(), key: key.clone(), token, ttl, term }, attempt)));
        Ok((Lease { writer: self, key, token, ttl, term }, withdrawal))
    }

    fn window_end_ms(&self, window: Duration) -> u64 {
        unix_ms().saturating_add(millis(window.min(self.lifetime)))
    }

    /// Polls with plain reads, which cost no block. A node that is cut off shows a lease for ever, so its expiry counts too.
    async fn until_free(&self, name: &[u8]) -> Result<(), ClientError> {
        loop {
            sleep(Duration::from_millis(rand::random_range(POLL_MS))).await;
            match self.client.state(name, At::Latest, false).await {
                Ok(held)
                    if held.value.is_none() || held.expires_at_ms.is_some_and(|at_ms| at_ms <= unix_ms()) =>
                {
                    return Ok(());
                }
                Err(error) if !is_transient(&error) => return Err(error),
                _ => {}
            }
        }
    }

    /// Reads a lock linearizably: its holder's value, and the fencing token as its version. `None` if it is free.
    ///
    /// # Errors
    /// If no node serves the read.
    pub async fn holder(&self, name: &[u8]) -> Result<Option<StateValue>, ClientError> {
        let read = self.client.strict_state(name).await?;
        Ok(Some(read).filter(|read| read.value.is_some()))
    }
}

impl Lease {
    /// Turns a claim into a lease, and returns whether its holder may act.
    async fn establish(
        &mut self,
        window: Duration,
        stop: impl Future<Output = ()>,
    ) -> Result<bool, WriteError> {
        let (ttl, start_ms) = (self.ttl, self.term.block_ms);
        if window < ttl || self.term.remaining() < ttl * 2 / 3 {
            let extension = timeout(ttl * 2 / 3, self.renew(self.writer.window_end_ms(window)));
            match unless(join(stop, sleep(window)), extension).await {
                Some(Ok(result)) => result?,
                _ => return Ok(false),
            }
        }
        if self.term.lag() > ttl / 2 {
            return Err(WriteError::ClockSkew(self.term.lag()));
        }
        if self.term.remaining() < ttl / 3 {
            return Ok(false);
        }
        // If block time is ahead, the previous holder may still be acting. The claim's expiry bounds the lead.
        let lead = Duration::from_millis(start_ms.saturating_sub(unix_ms())).min(window);
        Ok(lead.is_zero() || timeout(lead, self.keep_alive()).await.is_err())
    }
}

/// Runs `work`, unless `stop` completes first.
async fn unless<T>(stop: impl Future, work: impl Future<Output = T>) -> Option<T> {
    tokio::select! {
        biased;
        result = work => Some(result),
        _ = stop => None,
    }
}

/// Whether a node found the transaction past its expiry.
fn is_expired(error: &WriteError) -> bool {
    let (WriteError::Refused(cause) | WriteError::Unknown(_, cause)) = error else { return false };
    is_expiry(cause) || cause.rpc().is_some_and(|error| matches!(error.reason(), "EXPIRED" | "PRUNED"))
}
