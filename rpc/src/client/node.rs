//! One node of a client, and the probe that tells a frozen node from a busy one.

use super::failure::Failure;
use super::raw::Parameters;
use super::transport::{Connector, Http};
use super::{Answer, ClientError};
use crate::method::Method as _;
use crate::methods::GetVersion;
use serde_json::value::RawValue;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep, timeout};

/// How long a node may send nothing before it is probed.
const PROBE_AFTER: Duration = Duration::from_millis(500);

#[derive(Debug)]
pub(super) struct Node {
    http: Http,
    /// The number of responses so far. Any response, even an error, shows that the node is alive.
    responses: AtomicU64,
    /// The latest probe that failed. The lock admits one probe at a time.
    failed_probe: Mutex<Option<FailedProbe>>,
}

#[derive(Clone, Copy, Debug)]
struct FailedProbe {
    ended: Instant,
    patience: Duration,
}

impl Node {
    pub(super) fn new(connector: Connector) -> Answer<Node> {
        Ok(Node { http: Http::new(connector)?, responses: AtomicU64::new(0), failed_probe: Mutex::new(None) })
    }

    pub(super) fn connector(&self) -> &Connector {
        &self.http.connector
    }

    pub(super) async fn call(
        &self,
        method: &'static str,
        parameters: Parameters,
    ) -> Result<Box<RawValue>, Failure> {
        let result = self.http.call(method, parameters).await;
        if result.as_ref().err().is_none_or(|failure| failure.error.code().is_some()) {
            self.responses.fetch_add(1, Ordering::Relaxed);
        }
        result
    }

    /// Completes once the node has stopped responding, and has left a probe unanswered for `patience`.
    pub(super) async fn silence(&self, patience: Duration) -> ClientError {
        loop {
            let (since, responses) = (Instant::now(), self.responses.load(Ordering::Relaxed));
            let has_responded = || self.responses.load(Ordering::Relaxed) != responses;
            sleep(PROBE_AFTER).await;
            let mut failed = self.failed_probe.lock().await;
            // Concurrent requests share a probe.
            let is_known = failed.is_some_and(|probe| probe.ended >= since && probe.patience >= patience);
            if !is_known && !has_responded() {
                drop(timeout(patience, self.probe()).await);
                *failed = (!has_responded()).then(|| FailedProbe { ended: Instant::now(), patience });
            }
            if !has_responded() {
                return self.connector().endpoint.error("the node is silent, and did not answer a probe");
            }
        }
    }

    async fn probe(&self) -> Result<Box<RawValue>, Failure> {
        self.call(GetVersion::NAME, Parameters::of(&GetVersion {})?).await
    }
}
