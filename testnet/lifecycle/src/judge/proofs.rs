//! Verifiers accept what honest nodes prove, and reject altered proofs and retired epochs. The other judges check that
//! what was proved is true.

use super::{Index, Line, branches};
use crate::protocol::{Defect, Reply, Request};

pub(super) fn judge(index: &Index<'_>) -> Vec<String> {
    let violation = |line: &Line<'_>| {
        let reply = &line.call.reply;
        let (is_right, subject) = match line.call.request {
            Request::Verify { defect: Some(Defect::Retired), .. } => {
                (rejects(reply, "retiredepoch"), "a retired")
            }
            Request::Verify { defect: Some(Defect::Altered), .. } => {
                (rejects(reply, "wrongpath"), "an altered")
            }
            Request::Verify { defect: None, .. } => (matches!(reply, Reply::Entries { .. }), "a valid"),
            Request::ProveOutcome { ref plan, .. } if rejects(reply, "retiredepoch") => {
                (predates_checkpoint(index, *line, plan.item), "a recent")
            }
            Request::Prove { .. } if rejects(reply, "retiredepoch") => (false, "a current"),
            // The node may not have recorded a new epoch or group yet.
            _ => (!matches!(reply, Reply::Invalid { .. }) || rejects(reply, "unknown"), "a node's"),
        };
        (!is_right).then(|| format!("{line}: {subject} proof gave {reply:?}"))
    };
    // A rolled-back reply is judged on its own branch, and erased from this one.
    let lost = branches::lost_times(index.events);
    let is_kept = |line: &&Line<'_>| !lost.iter().any(|time| time.contains(&line.call.ended_us));
    index.lines.iter().filter(is_kept).filter_map(violation).collect()
}

/// Whether a transaction is older than the checkpoint with which this line's proof was verified.
fn predates_checkpoint(index: &Index<'_>, line: Line<'_>, item: u64) -> bool {
    let began_us = index.transactions.get(&item).map_or(u64::MAX, |it| it.began_us);
    let mut earlier = index.lines.iter().take_while(|other| other.number < line.number);
    earlier.any(|other| matches!(other.call.request, Request::Trust { .. }) && began_us < other.call.began_us)
}

/// The verifiers' reasons differ only in case and underscores.
fn rejects(reply: &Reply, name: &str) -> bool {
    matches!(reply, Reply::Invalid { reason } if reason.to_lowercase().replace('_', "").starts_with(name))
}
