//! Logging of readiness changes and their reasons.

use crate::api::backend::NodeBackend;
use std::sync::Arc;
use std::time::Duration;
use witan_rpc::server::Backend as _;

/// The interval between health checks.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The number of consecutive checks before a change is logged, which filters out startup and single failed views.
const MIN_DURATION: u32 = 4;

/// Logs readiness changes for the node's lifetime.
pub(crate) async fn log_changes(backend: Arc<NodeBackend>) {
    let (mut told, mut seen, mut times) = (Vec::new(), Vec::new(), 0);
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        let health = backend.health();
        times = if health.reasons == seen { times + 1 } else { 1 };
        seen = health.reasons;
        if times != MIN_DURATION || seen == told {
            continue;
        }
        if seen.is_empty() {
            tracing::info!("ready again");
        } else {
            tracing::warn!(reasons = seen.join(", "), "not ready: {}", health.details.join(" "));
        }
        told.clone_from(&seen);
    }
}
