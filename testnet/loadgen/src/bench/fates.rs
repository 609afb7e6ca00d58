//! What became of the transactions that were still uncommitted at the end of a run.

use futures::{StreamExt as _, stream};
use serde::Serialize;
use std::fmt;
use std::time::Duration;
use tokio::time::{Instant, timeout_at};
use witan_rpc::{Client, TransactionState};
use witan_types::TxId;

/// The maximum number of concurrent lookups.
const CONCURRENCY: usize = 16;
/// The time allowed for all lookups.
const ASK_WITHIN: Duration = Duration::from_secs(30);

/// The answer to a transaction's latest submission.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Answer {
    Awaited,
    Accepted,
    /// Refused with a retry hint.
    Refused,
    /// Given up, and counted as a failure.
    Failed,
}

/// The transactions that a report counts as `lost`, by what became of them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Fates {
    /// Executed, but not seen in a block before the drain period ended.
    pub committed_late: u64,
    /// Refused with a retry hint, and never accepted.
    pub refused: u64,
    /// Submitted without an answer, and unknown to every node.
    pub unanswered: u64,
    /// Still waiting on a node.
    pub pending: u64,
    /// Expired without being executed.
    pub expired: u64,
    /// Accepted, but unknown to every running node.
    pub dropped: u64,
    /// Not found, but a node did not answer the lookup in time.
    pub unchecked: u64,
}

impl Fates {
    /// Asks the nodes about each transaction that they did not refuse.
    pub(super) async fn ask(nodes: &[Client], open: Vec<(TxId, Answer)>) -> Fates {
        let (mut fates, deadline) = (Fates::default(), Instant::now() + ASK_WITHIN);
        let lookups = stream::iter(open).map(|(id, answer)| async move {
            let nodes = if answer == Answer::Refused { &[] } else { nodes };
            (answer, states(nodes, id, deadline).await)
        });
        let mut lookups = lookups.buffer_unordered(CONCURRENCY);
        while let Some((answer, states)) = lookups.next().await {
            fates.count(answer, &states);
        }
        fates
    }

    fn count(&mut self, answer: Answer, states: &[Option<TransactionState>]) {
        use TransactionState::{Aborted, Accepted, Committed, Expired, Failed, Pending};
        let any = |wanted: &[TransactionState]| states.iter().flatten().any(|state| wanted.contains(state));
        let count = match answer {
            _ if any(&[Committed, Failed, Aborted]) => &mut self.committed_late,
            _ if any(&[Expired]) => &mut self.expired,
            _ if any(&[Accepted, Pending]) => &mut self.pending,
            _ if states.contains(&None) => &mut self.unchecked,
            Answer::Accepted => &mut self.dropped,
            Answer::Refused => &mut self.refused,
            Answer::Awaited | Answer::Failed => &mut self.unanswered,
        };
        *count += 1;
    }

    /// Lists the fates that occurred, in parentheses after a space.
    pub(super) fn write(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let counts = [
            (self.committed_late, "committed late"),
            (self.refused, "refused with a retry hint"),
            (self.unanswered, "never answered"),
            (self.pending, "still pending"),
            (self.expired, "expired"),
            (self.dropped, "accepted but unknown to all nodes"),
            (self.unchecked, "could not be looked up"),
        ];
        let occurred = counts.iter().filter(|(count, _)| *count > 0);
        let parts: Vec<String> = occurred.map(|(count, fate)| format!("{count} {fate}")).collect();
        if parts.is_empty() { Ok(()) } else { write!(f, " ({})", parts.join(", ")) }
    }
}

/// Returns a transaction's state on each node, or `None` for a node that does not answer.
async fn states(nodes: &[Client], id: TxId, deadline: Instant) -> Vec<Option<TransactionState>> {
    let mut states = vec![None; nodes.len()];
    for (node, state) in nodes.iter().zip(&mut states) {
        if Instant::now() < deadline
            && let Ok(Ok(view)) = timeout_at(deadline, node.transaction(id)).await
        {
            *state = Some(view.status);
        }
    }
    states
}

#[cfg(test)]
mod tests {
    use super::*;
    use TransactionState::{Accepted, Committed, Expired, Unknown};

    #[test]
    fn a_transaction_is_dropped_only_if_it_was_accepted_and_every_node_denies_it() {
        for (answer, states, expected) in [
            (Answer::Accepted, [Some(Unknown), Some(Unknown)], "dropped"),
            (Answer::Accepted, [Some(Unknown), None], "unchecked"),
            (Answer::Accepted, [Some(Accepted), Some(Committed)], "committed_late"),
            (Answer::Accepted, [Some(Accepted), Some(Expired)], "expired"),
            (Answer::Awaited, [None, Some(Accepted)], "pending"),
            (Answer::Awaited, [Some(Unknown), Some(Unknown)], "unanswered"),
        ] {
            let mut fates = Fates::default();
            fates.count(answer, &states);
            assert_eq!(serde_json::to_value(&fates).unwrap()[expected], 1, "{fates:?}");
        }
    }
}
