//! A history in which too little happened proves nothing.

use crate::history::{CLIENTS, Call, Event, UPGRADE};
use crate::nemesis::{KINDS, Kind};
use crate::operator::{ACTIONS, Action};
use crate::protocol::{Defect, LOCK, PREFIX, Reply, Request, Status};
use std::collections::BTreeMap;

/// What each client must have been told, and how often.
const REQUIRED: [(&str, usize); 24] = [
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
    ("scans for a mirror", 5),
    ("state proofs", 5),
    ("outcome proofs", 3),
    ("checkpoint proofs", 2),
    ("altered proofs", 1),
    ("retired proofs", 1),
    (PAYMENTS, 5),
    ("balance queries", 5),
    ("balance reads", 5),
];
const POLLED_READS: &str = "polled reads across shards";
const SCANS: &str = "consistent scans across shards";
const PAYMENTS: &str = "payments across shards";
const BALANCE_SCANS: &str = "balance scans";
/// The results that only the Rust application gets, with their minimum counts.
const REQUIRED_TALLIES: [(&str, usize); 5] =
    [("transfers", 100), (POLLED_READS, 100), ("reads by transaction", 3), (SCANS, 100), (BALANCE_SCANS, 10)];
const THREE_PHASE_TRANSFERS: usize = 20;
/// What must happen a few times more after a rollback.
const AFTER_ROLLBACK: [&str; 9] = [
    "commits",
    "plain reads",
    "leases",
    "batches of changes",
    "state proofs",
    "transfers",
    POLLED_READS,
    SCANS,
    "balance reads",
];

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
        (Request::Transfer { .. }, Reply::Outcome { status: Status::Committed, .. }) => "transfers",
        (Request::ReadCounters { .. }, Reply::Counters { shards: 0, .. }) => "reads by transaction",
        (Request::ReadCounters { .. }, Reply::Counters { shards: 2.., .. }) => POLLED_READS,
        (Request::ScanCounters { .. }, Reply::Counters { shards: 2.., .. }) => SCANS,
        (Request::ReadCounters { .. } | Request::ScanCounters { .. }, Reply::Error(_)) => "failed tallies",
        (Request::Pay { across_shards, .. }, Reply::Outcome { status: Status::Committed, .. }) => {
            if *across_shards {
                PAYMENTS
            } else {
                "payments within a shard"
            }
        }
        (Request::Pay { .. }, _) => "failed or unknown payments",
        (Request::QueryBalance { .. }, Reply::Balances { .. }) => "balance queries",
        (Request::ReadBalances { .. }, Reply::Balances { .. }) => "balance reads",
        (_, Reply::Books { .. }) => BALANCE_SCANS,
        (_, Reply::Scanned { .. }) => "scans for a mirror",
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
    gaps.extend(tally_gaps(events));
    gaps
}

fn tally_gaps(events: &[Event]) -> Vec<String> {
    let (mut gaps, all) = (Vec::new(), counts(events));
    for (kind, least) in REQUIRED_TALLIES {
        let count = all.get(kind).copied().unwrap_or(0);
        if count < least {
            gaps.push(format!("there were {count} of {least} {kind}"));
        }
    }
    let is_three_phase = |event: &&Event| {
        let Event::Call(call) = event else { return false };
        matches!(&call.request, Request::Transfer { transfer } if !transfer.checks().is_empty())
    };
    let count = counts(events.iter().filter(is_three_phase)).get("transfers").copied().unwrap_or(0);
    if count < THREE_PHASE_TRANSFERS {
        gaps.push(format!("there were {count} of {THREE_PHASE_TRANSFERS} three-phase transfers"));
    }
    let phases = [
        ("the upgrade", vec![UPGRADE.into()]),
        ("a slot move", names(&[Action::MoveSlots, Action::DrainShard])),
        ("an epoch change", names(&[Action::SwapEngine, Action::SetMembers, Action::ReplaceValidator])),
        ("a node's outage", names(&[Kind::Kill, Kind::Pause, Kind::Isolate])),
    ];
    for (phase, steps) in phases {
        let during = counts(ended_during(events, &steps));
        for kind in [POLLED_READS, SCANS].into_iter().filter(|kind| !during.contains_key(kind)) {
            gaps.push(format!("there were no {kind} during {phase}"));
        }
    }
    gaps
}

fn names(steps: &[impl std::fmt::Debug]) -> Vec<String> {
    steps.iter().map(|step| format!("{step:?}")).collect()
}

/// The calls that ended during a step of these kinds.
fn ended_during<'a>(events: &'a [Event], kinds: &[String]) -> Vec<&'a Event> {
    let time = |event: &Event| match event {
        Event::Step { kind, began_us, ended_us, .. } if kinds.contains(kind) => Some(*began_us..=*ended_us),
        _ => None,
    };
    let times: Vec<_> = events.iter().filter_map(time).collect();
    let is_within = |call: &Call| times.iter().any(|time| time.contains(&call.ended_us));
    events.iter().filter(|event| matches!(event, Event::Call(call) if is_within(call))).collect()
}
