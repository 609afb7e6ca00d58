//! Locks and leader election. A lease is an expiring key, and that key's version is its fencing token.

use super::ClientError;
use super::writer::{WriteError, Writer, is_transient, millis, unix_ms};
use crate::parameter::At;
use crate::view::StateValue;
use std::time::Duration;
use tokio::time::{Instant, sleep, sleep_until, timeout, timeout_at};
use witan_types::{Check, Key, Op};

/// The delay between two looks at a held lock, in milliseconds. It is random so that contenders take turns.
const POLL_MS: std::ops::Range<u64> = 50..250;
const RETRY_DELAY: Duration = Duration::from_millis(50);

/// A held lock. It expires unless [`Lease::keep_alive`] is being polled.
///
/// A paused holder can lose it without noticing, so guard every write with [`Lease::guard`] or [`Lease::token`].
#[derive(Debug)]
pub struct Lease {
    writer: Writer,
    key: Key,
    token: u128,
    ttl: Duration,
    /// When the last confirmed write was sent, which precedes the block from which its TTL counts.
    confirmed: Instant,
}

impl Writer {
    /// Takes the lock `name` if it is free. `value` tells others who holds it.
    ///
    /// # Errors
    /// As [`Writer::send`]. A lock that was taken with an unknown outcome expires by itself.
    pub async fn try_lock(
        &self,
        name: &[u8],
        value: &[u8],
        ttl: Duration,
    ) -> Result<Option<Lease>, WriteError> {
        let (key, sent) = (Key(name.to_vec()), Instant::now());
        let put = Op::PutExpiring { key: key.clone(), value: value.to_vec(), ttl_ms: millis(ttl) };
        let status = match self
            .send(vec![Check::Absent { key: key.clone() }], vec![put, Op::Get { key: key.clone() }])
            .await
        {
            Err(error) if error.is_conflict() => return Ok(None),
            result => result?,
        };
        let Some(token) = status.result.and_then(|result| Some(result.reads.first()?.version)) else {
            let error = ClientError::Answer { method: "tx_submit", why: "it lacks the read".into() };
            return Err(WriteError::Unknown(status.tx_id, error));
        };
        let mut lease = Lease { writer: self.clone(), key, token, ttl, confirmed: sent };
        // One silent node must not use up the TTL.
        lease.writer.node_timeout = self.node_timeout.min(ttl / 4);
        let is_held =
            sent.elapsed() <= ttl / 3 || matches!(timeout(ttl * 2 / 3, lease.renew()).await, Ok(Ok(())));
        Ok(is_held.then_some(lease))
    }

    /// Waits for the lock `name`, also through an outage. Contenders are not served in order.
    ///
    /// For an election, each candidate calls this with its address as `value`, and others call [`Writer::holder`].
    ///
    /// # Errors
    /// If the network refuses the write, for example for lack of permission.
    pub async fn lock(&self, name: &[u8], value: &[u8], ttl: Duration) -> Result<Lease, WriteError> {
        loop {
            match self.try_lock(name, value, ttl).await {
                Ok(Some(lease)) => return Ok(lease),
                Ok(None) | Err(WriteError::Unknown(..)) => self.until_free(name).await?,
                Err(error) => return Err(error),
            }
        }
    }

    /// Polls with plain reads, which cost no block. A node that is cut off shows a lease for ever, so its expiry counts too.
    async fn until_free(&self, name: &[u8]) -> Result<(), ClientError> {
        loop {
            sleep(Duration::from_millis(rand::random_range(POLL_MS))).await;
            match self.ask(|node| async move { node.state(name, At::Latest, false).await }).await {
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
        let read = self.ask(|node| async move { node.strict_state(name).await }).await?;
        Ok(Some(read).filter(|read| read.value.is_some()))
    }
}

impl Lease {
    /// The fencing token. Each later holder of this lock gets a higher one.
    pub fn token(&self) -> u128 {
        self.token
    }

    /// A check that passes only while this lease lasts.
    pub fn guard(&self) -> Check {
        Check::Version { key: self.key.clone(), version: self.token }
    }

    async fn renew(&mut self) -> Result<(), WriteError> {
        let (sent, renew) = (Instant::now(), Op::Renew { key: self.key.clone(), ttl_ms: millis(self.ttl) });
        self.writer.send(vec![self.guard()], vec![renew]).await?;
        self.confirmed = sent;
        Ok(())
    }

    /// Renews the lease three times per TTL, and returns once it is lost: when its key is gone or replaced, or when no
    /// renewal was confirmed for nine tenths of the TTL. Race it against the guarded work with `tokio::select!`.
    pub async fn keep_alive(&mut self) {
        loop {
            sleep_until(self.confirmed + self.ttl / 3).await;
            match timeout_at(self.confirmed + self.ttl * 9 / 10, self.renew()).await {
                Ok(Ok(())) => {}
                Ok(Err(error)) if error.reason() != Some("CHECK_FAILED") => sleep(RETRY_DELAY).await,
                _ => return,
            }
        }
    }

    /// Frees the lock, and returns whether this lease still held it.
    ///
    /// # Errors
    /// As [`Writer::send`]. The lock then expires by itself.
    pub async fn release(self) -> Result<bool, WriteError> {
        match self.writer.send(vec![self.guard()], vec![Op::Delete { key: self.key.clone() }]).await {
            Err(error) if error.reason() == Some("CHECK_FAILED") => Ok(false),
            result => result.map(|_| true),
        }
    }
}
