//! The health probes, which both the RPC port and the metrics port serve.

use super::http::{HttpAnswer, respond};
use crate::view::Health;
use hyper::StatusCode;
use jsonrpsee::core::BoxError;
use serde_json::json;

#[derive(Clone, Copy, Debug)]
pub(crate) enum Probe {
    Live,
    Ready,
    Voting,
}

impl Probe {
    pub(crate) fn at(path: &str) -> Option<Probe> {
        match path.trim_matches('/') {
            "livez" => Some(Probe::Live),
            "readyz" => Some(Probe::Ready),
            "readyz/voting" => Some(Probe::Voting),
            _ => None,
        }
    }

    pub(crate) fn answer(self, health: Health) -> Result<HttpAnswer, BoxError> {
        match self {
            Probe::Live => respond(status(health.live), &json!({ "live": health.live })),
            Probe::Ready => ready(health),
            Probe::Voting => ready(require_vote(health)),
        }
    }
}

fn status(passes: bool) -> StatusCode {
    if passes { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE }
}

/// The answer to a readiness probe: `node_health` without `live`.
fn ready(health: Health) -> Result<HttpAnswer, BoxError> {
    let status = status(health.ready);
    let mut body = serde_json::to_value(health)?;
    if let Some(fields) = body.as_object_mut() {
        fields.remove("live");
    }
    respond(status, &body)
}

/// Health as `/readyz/voting` judges it: a node that does not vote is not ready.
fn require_vote(mut health: Health) -> Health {
    const NOT_VOTING: &str = "NOT_VOTING";
    if health.voting == Some(true) {
        return health;
    }
    health.ready = false;
    health.reasons.push(NOT_VOTING.into());
    let causes = health.warnings.extract_if(.., |warning| warning.reason == NOT_VOTING);
    health.details.extend(causes.map(|cause| format!("{} {}", cause.text, cause.fix)));
    if health.voting.is_none() {
        health.details.push("This node is not a validator. Probe /readyz instead.".into());
    }
    health
}
