//! The state of the connection to the remote signer, for diagnosis and metrics.

use metrics::{counter, gauge};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use witan_consensus::guard::Refusal;
use witan_replica::SignerView;
use witan_types::GroupId;

/// The time for which a refusal is reported, and the interval between log lines about refusals.
const REFUSAL_SHOWN_FOR: Duration = Duration::from_secs(60);

#[derive(Clone, Debug)]
pub(crate) struct SignerState {
    /// The signer's report, or why it is unreachable. Health needs no token, so the reason names no address.
    pub(crate) connection: Result<SignerView, String>,
    /// The latest refusal, if it is recent.
    pub(crate) refusal: Option<(GroupId, Refusal)>,
}

#[derive(Debug, Default)]
struct Observed {
    connection: Option<Result<SignerView, String>>,
    refusal: Option<(Instant, GroupId, Refusal)>,
    logged: Option<Instant>,
}

#[derive(Debug, Default)]
pub(crate) struct SignerWatch(Mutex<Observed>);

impl SignerWatch {
    fn lock(&self) -> MutexGuard<'_, Observed> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records the connection's state, and returns whether it has changed.
    pub(crate) fn set_connection(&self, connection: Result<SignerView, String>) -> bool {
        gauge!("witan_signer_connected").set(f64::from(connection.is_ok()));
        counter!("witan_signer_refusals_total").increment(0);
        self.lock().connection.replace(connection.clone()) != Some(connection)
    }

    pub(crate) fn on_refusal(&self, now: Instant, group: GroupId, refusal: Refusal) {
        counter!("witan_signer_refusals_total").increment(1);
        let mut observed = self.lock();
        observed.refusal = Some((now, group, refusal));
        if observed.logged.is_none_or(|at| now.duration_since(at) >= REFUSAL_SHOWN_FOR) {
            observed.logged = Some(now);
            tracing::warn!(group = group.0, %refusal, "the signer refused a statement: run `witan explain`");
        }
    }

    pub(crate) fn state(&self, now: Instant) -> SignerState {
        let observed = self.lock();
        let recent = observed.refusal.filter(|(at, ..)| now.duration_since(*at) < REFUSAL_SHOWN_FOR);
        SignerState {
            connection: observed.connection.clone().unwrap_or_else(|| Err("it has not answered yet".into())),
            refusal: recent.map(|(_, group, refusal)| (group, refusal)),
        }
    }
}
