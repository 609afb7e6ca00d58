//! A history in which too little happened proves nothing.

use crate::history::{CLIENTS, Call, Event};
use crate::nemesis::KINDS;
use crate::operator::ACTIONS;
use crate::protocol::{Defect, LOCK, PREFIX, Reply, Request, Status};
use std::collections::BTreeMap;

/// What each client must have been told, and how often.
const REQUIRED: [(&str, usize); 20] = [
    ("commits", 30),
    ("receipts after expiry", 3),
    ("unknown outcomes after pruning", 3),
    ("expiries", 1),
    ("rejections", 1),
    ("version checks", 3),
    ("strict reads", 10),
    ("plain reads", 10),
    ("leases", 3),
    ("guarded writes", 2),
    ("fenced writes", 2),
    ("batches of changes", 30),
    ("resumptions", 5),
    ("resumptions with quiet shards", 5),
    ("abandoned positions", 1),
    ("state proofs", 5),
    ("outcome proofs", 3),
    ("checkpoint proofs", 2),
    ("altered proofs", 1),
    ("retired proofs", 1),
];
/// What must happen a few times more after a rollback.
const AFTER_ROLLBACK: [&str; 5] = ["commits", "plain reads", "leases", "batches of changes", "state proofs"];

fn classify(call: &Call) -> Option<&'static str> {
    Some(match (&call.request, &call.reply) {
        (Request::Submit { signed, .. }, Reply::Outcome { status: Status::Committed, .. })
            if signed.expires_at_ms < call.began_us / 1000 =>
        {
            "receipts after expiry"
        }
        (Request::Submit { .. }, Reply::Error(error)) if error.reason.as_deref() == Some("PRUNED") => {
            "unknown outcomes after pruning"
        }
        (Request::Write { plan } | Request::Submit { plan, .. }, Reply::Outcome { status, .. }) => {
            match (status, plan.guard.as_ref().map(|guard| guard.key.as_str())) {
                (Status::Committed, None) => "commits",
                (Status::Committed, Some(LOCK)) => "guarded writes",
                (Status::Committed, Some(_)) => "version checks",
                (Status::Failed, Some(LOCK)) => "fenced writes",
                (Status::Expired, _) => "expiries",
                (Status::Rejected, _) => "rejections",
                _ => return None,
            }
        }
        (Request::Read { strict: true, .. }, Reply::Entries { .. }) => "strict reads",
        (Request::Read { .. }, Reply::Entries { .. }) => "plain reads",
        (_, Reply::Lease { .. }) => "leases",
        (_, reply) if reply.is_abandoned() => "abandoned positions",
        (
            Request::Follow { prefix, open: true, positions: Some(_), .. },
            Reply::Changes { error: None, .. },
        ) => {
            if prefix == PREFIX {
                "resumptions"
            } else {
                "resumptions with quiet shards"
            }
        }
        (_, Reply::Changes { changes, .. }) if !changes.is_empty() => "batches of changes",
        (Request::Prove { .. }, Reply::Entries { .. }) => "state proofs",
        (Request::ProveOutcome { .. }, Reply::Outcome { .. }) => "outcome proofs",
        (Request::Verify { defect: None, .. }, _) => "checkpoint proofs",
        (Request::Verify { defect: Some(Defect::Altered), .. }, _) => "altered proofs",
        (Request::Verify { defect: Some(Defect::Retired), .. }, _) => "retired proofs",
        _ => return None,
    })
}

/// Counts the answers of each kind.
pub(crate) fn counts<'a>(events: impl IntoIterator<Item = &'a Event>) -> BTreeMap<&'static str, usize> {
    let mut counts = BTreeMap::new();
    for event in events {
        if let Event::Call(call) = event
            && let Some(kind) = classify(call)
        {
            *counts.entry(kind).or_default() += 1;
        }
    }
    counts
}

pub(crate) fn gaps(events: &[Event]) -> Vec<String> {
    let mut gaps = Vec::new();
    for step in ACTIONS.iter().map(|it| format!("{it:?}")).chain(KINDS.iter().map(|it| format!("{it:?}"))) {
        if !events.iter().any(|event| matches!(event, Event::Step { kind, .. } if *kind == step)) {
            gaps.push(format!("no {step} was completed"));
        }
    }
    let recovered = events.rsplit(|event| matches!(event, Event::Rollback { .. })).next().unwrap_or(events);
    let later = counts(recovered);
    for kind in AFTER_ROLLBACK.into_iter().filter(|kind| later.get(kind).is_none_or(|count| *count < 3)) {
        gaps.push(format!("too few {kind} followed the last rollback"));
    }
    for client in CLIENTS {
        let counts =
            counts(events.iter().filter(|it| matches!(it, Event::Call(call) if call.client == client)));
        for (kind, least) in REQUIRED {
            let count = counts.get(kind).copied().unwrap_or(0);
            if count < least {
                gaps.push(format!("{client} had {count} of {least} {kind}"));
            }
        }
    }
    gaps
}
