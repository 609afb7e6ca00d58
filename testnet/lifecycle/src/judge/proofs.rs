//! Verifiers accept what honest nodes prove, and reject altered proofs and retired epochs. The other judges check that
//! what was proved is true.

use super::{Index, Line};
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
            // The node may not have recorded a new epoch or group yet.
            _ => (!matches!(reply, Reply::Invalid { .. }) || rejects(reply, "unknown"), "a node's"),
        };
        (!is_right).then(|| format!("{line}: {subject} proof gave {reply:?}"))
    };
    index.lines.iter().filter_map(violation).collect()
}

/// The verifiers' reasons differ only in case and underscores.
fn rejects(reply: &Reply, name: &str) -> bool {
    matches!(reply, Reply::Invalid { reason } if reason.to_lowercase().replace('_', "").starts_with(name))
}
