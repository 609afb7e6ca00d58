//! A strict read or a consistent scan of the bank shows whole transfers, and all that anybody knew of before it began.

use super::{Index, Line};
use crate::bank::{self, Transfer};
use crate::cluster::FULL_NODES;
use crate::history::Event;
use crate::protocol::{Counter, Reply, Request, Status};
use std::collections::BTreeMap;

/// A transfer's call, and the first reply that showed it as committed.
struct Sent<'a> {
    transfer: Transfer,
    line: Line<'a>,
    witness: Option<Line<'a>>,
}

pub(super) fn judge(index: &Index<'_>) -> Vec<String> {
    let mut rounds: BTreeMap<u64, Vec<Sent<'_>>> = BTreeMap::new();
    for &line in &index.lines {
        if let Request::Transfer { transfer } = line.call.request {
            let witness = (line.status() == Status::Committed).then_some(line);
            rounds.entry(transfer.round()).or_default().push(Sent { transfer, line, witness });
        }
    }
    let mut violations = Vec::new();
    // Lines are in the order in which they ended, so each view follows its witnesses.
    for &line in &index.lines {
        if let (
            Request::ReadCounters { round } | Request::ScanCounters { round, .. },
            Reply::Counters { counters, .. },
        ) = (&line.call.request, &line.call.reply)
        {
            let contents = check_contents(line, counters, rounds.entry(*round).or_default());
            let found = check_keys(&line.call.request, counters).into_iter().chain(contents);
            violations.extend(found.map(|why| format!("{line}: {why}")));
        }
    }
    violations
}

fn check_keys(request: &Request, counters: &[Counter]) -> Option<String> {
    let keys: Vec<&String> = counters.iter().map(|counter| &counter.key).collect();
    match *request {
        Request::ReadCounters { round } if !bank::keys(round).iter().eq(keys.iter().copied()) => {
            Some("the reply has other keys than the request".into())
        }
        Request::ScanCounters { reverse, .. }
            if !keys.is_sorted_by(|one, next| if reverse { one > next } else { one < next }) =>
        {
            Some(format!("the keys are out of order: {keys:?}"))
        }
        _ => None,
    }
}

fn check_contents<'a>(view: Line<'a>, counters: &[Counter], transfers: &mut [Sent<'a>]) -> Vec<String> {
    let mut violations = Vec::new();
    let sum: i128 = counters.iter().filter_map(|counter| counter.value).map(i128::from).sum();
    if sum != 0 {
        violations.push(format!("the counters sum to {sum}"));
    }
    let found: BTreeMap<String, i64> =
        counters.iter().filter_map(|counter| Some((counter.key.clone(), counter.value?))).collect();
    let mut expected: BTreeMap<String, i64> = BTreeMap::new();
    for Sent { transfer, line, witness } in transfers {
        let (number, [_, (credited, amount)]) = (transfer.number, transfer.entries());
        if found.get(&credited).is_none_or(|value| value & amount == 0) {
            if let Some(witness) = witness.filter(|it| it.call.ended_us < view.call.began_us) {
                violations.push(format!("transfer {number} is missing, but was committed in {witness}"));
            }
            continue;
        }
        if line.call.began_us > view.call.ended_us {
            violations.push(format!("transfer {number} had not begun"));
        } else if !matches!(line.status(), Status::Committed | Status::Unknown) {
            violations
                .push(format!("transfer {number} was reported as {:?}, but took effect", line.status()));
        }
        if witness.is_none_or(|it| it.call.ended_us > view.call.ended_us) {
            *witness = Some(view);
        }
        for (key, delta) in transfer.entries() {
            *expected.entry(key).or_default() += delta;
        }
    }
    if found != expected {
        violations.push(format!("no set of whole transfers gives {found:?}"));
    }
    violations
}

/// Nodes that host every shard must answer most strict reads by a poll, even with the faults of a run.
pub(super) fn fallbacks(events: &[Event]) -> Vec<String> {
    let (mut reads, mut fallbacks) = (0, 0);
    for event in events {
        if let Event::Call(call) = event
            && let (Request::ReadCounters { .. }, Reply::Counters { shards, .. }) =
                (&call.request, &call.reply)
            && call.nodes.iter().all(|node| FULL_NODES.contains(&node.as_str()))
        {
            reads += 1;
            fallbacks += usize::from(*shards == 0);
        }
    }
    let violation = || format!("{fallbacks} of {reads} strict reads at full nodes took a transaction");
    (fallbacks > 0 && 2 * fallbacks >= reads).then(violation).into_iter().collect()
}
