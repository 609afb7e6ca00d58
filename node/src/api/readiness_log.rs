//! The log tells when the node stops being ready, with the reasons, and when it is ready again.

use crate::api::backend::NodeBackend;
use std::sync::Arc;
use std::time::Duration;
use witan_rpc::server::Backend as _;

/// How often the node looks at itself.
const LOOK: Duration = Duration::from_secs(1);
/// What has lasted for so many looks is told: a start, or one lost turn, is no news.
const LASTS: u32 = 4;

/// Runs as long as the node does.
pub(crate) async fn tell_changes(backend: Arc<NodeBackend>) {
    let (mut told, mut seen, mut times) = (Vec::new(), Vec::new(), 0);
    loop {
        tokio::time::sleep(LOOK).await;
        let health = backend.health();
        times = if health.reasons == seen { times + 1 } else { 1 };
        seen = health.reasons;
        if times != LASTS || seen == told {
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
