//! A held lock. A lease is an expiring key, and that key's version is its fencing token.
//!
//! The leases of one key are disjoint in block time, and each holder acts only while its own clock is inside its lease.
//! See docs/applications.md, "Clocks".

mod acquire;
mod term;

use super::ClientError;
use super::submission::Urgency;
use super::writer::{WriteError, Writer, millis, unix_ms};
use crate::parameter::Wait;
use std::time::Duration;
use term::Term;
use tokio::time::{Instant, sleep, sleep_until, timeout_at};
use witan_types::{Check, Key, Op};

const RETRY_DELAY: Duration = Duration::from_millis(50);
/// The longest that one node may take for a write to a lease.
const NODE_TIMEOUT: Duration = Duration::from_secs(5);

/// A held lock. It expires unless [`Lease::keep_alive`] is being polled.
///
/// A paused holder can lose it without noticing, so guard every write with [`Lease::guard`] or [`Lease::token`].
#[derive(Debug)]
pub struct Lease {
    writer: Writer,
    key: Key,
    token: u128,
    ttl: Duration,
    term: Term,
}

impl Writer {
    /// Commits an op that gives the checked key this TTL. Returns the key's version and the resulting term.
    async fn write_lease(
        &self,
        check: Check,
        op: Op,
        ttl: Duration,
        expires_at_ms: u64,
        urgency: Urgency,
    ) -> Result<(u128, Term), WriteError> {
        let (key, sent, sent_ms) = (check.key().into_owned(), Instant::now(), unix_ms());
        let transaction = self.draft(vec![check], vec![op, Op::Get { key }], expires_at_ms)?;
        let status = self.sign_and_submit(transaction, Wait::Committed, Some(urgency)).await?;
        // A guard with version 0 would pass exactly when the lock is free.
        let read =
            status.result.as_ref().and_then(|result| result.reads.first()).filter(|read| read.version > 0);
        let Some((version, Some(end_ms))) = read.map(|read| (read.version, read.expires_at_ms)) else {
            let error = ClientError::Answer { method: "tx_submit", why: "it lacks the lock's entry".into() };
            return Err(WriteError::Unknown(status.tx_id, error));
        };
        Ok((version, Term { sent, sent_ms, block_ms: end_ms.saturating_sub(millis(ttl)), ttl }))
    }
}

impl Lease {
    /// The fencing token. Each later holder of this lock gets a higher one. It can need all 128 bits.
    pub fn token(&self) -> u128 {
        self.token
    }

    /// The fencing token as 39 decimal digits with leading zeros, which sort as text.
    pub fn token_text(&self) -> String {
        format!("{:039}", self.token)
    }

    /// A check that passes only while this lease lasts.
    pub fn guard(&self) -> Check {
        Check::Version { key: self.key.clone(), version: self.token }
    }

    /// The time from which another client may hold the lock, unless this lease is renewed. It includes no margin.
    pub fn valid_until(&self) -> std::time::Instant {
        self.term.end().into_std()
    }

    async fn renew(&mut self, expires_at_ms: u64) -> Result<(), WriteError> {
        let renew = Op::Renew { key: self.key.clone(), ttl_ms: millis(self.ttl) };
        (_, self.term) =
            self.writer.write_lease(self.guard(), renew, self.ttl, expires_at_ms, self.urgency()).await?;
        Ok(())
    }

    /// One node without a quorum must not use up the TTL.
    fn urgency(&self) -> Urgency {
        let limit = NODE_TIMEOUT.min(self.ttl / 4);
        Urgency { first: limit, later: limit }
    }

    /// Renews the lease three times per TTL, and returns once it is lost: when its key is gone or replaced, or a tenth of
    /// the TTL before [`Lease::valid_until`]. Race it against the guarded work with `tokio::select!`.
    pub async fn keep_alive(&mut self) {
        self.keep_alive_with(|_| {}).await;
    }

    /// Like [`Lease::keep_alive`], and calls `renewed` after each renewal.
    pub async fn keep_alive_with(&mut self, mut renewed: impl FnMut(&Lease)) {
        loop {
            sleep_until(self.term.renew_at().min(self.term.lost_at())).await;
            if Instant::now() >= self.term.lost_at() {
                return;
            }
            // No block older than the last write's may include this expiry. After a move to a shard whose time lags, a
            // renewal would otherwise shorten the lease.
            let floor_ms = self.term.block_ms.saturating_add(self.writer.max_lifetime_ms);
            let expires_at_ms = floor_ms.max(self.writer.default_expiry_ms());
            match timeout_at(self.term.lost_at(), self.renew(expires_at_ms)).await {
                Ok(Ok(())) => renewed(self),
                Ok(Err(error)) if error.reason() != Some("CHECK_FAILED") => {
                    // A node with a slow clock refuses the expiry.
                    let nodes = &self.writer.client.nodes;
                    nodes.leave(nodes.current());
                    sleep(RETRY_DELAY).await;
                }
                _ => return,
            }
        }
    }

    /// Frees the lock, and returns whether this lease still held it.
    ///
    /// # Errors
    /// As [`Writer::send`]. The lock then expires by itself.
    pub async fn release(self) -> Result<bool, WriteError> {
        let (writer, delete) = (&self.writer, Op::Delete { key: self.key.clone() });
        let transaction = writer.draft(vec![self.guard()], vec![delete], writer.default_expiry_ms())?;
        match writer.sign_and_submit(transaction, Wait::Committed, Some(self.urgency())).await {
            Err(error) if error.reason() == Some("CHECK_FAILED") => Ok(false),
            result => result.map(|_| true),
        }
    }
}
