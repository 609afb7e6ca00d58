//! Pure functions from a history to its violations, one for each section of docs/guarantees.md.

mod branches;
pub(crate) mod coverage;
pub(crate) mod growth;
mod locks;
mod outcomes;
mod payments;
mod proofs;
mod reads;
mod recoveries;
mod subscriptions;
mod tallies;
#[cfg(test)]
mod tests;
mod versions;

use crate::history::{Call, Event};
use crate::operator::Action;
use crate::protocol::{Entry, LOCK, Plan, Reply, Request, Status};
use std::collections::BTreeMap;
use std::fmt;

type Judge = fn(&Index<'_>) -> Vec<String>;

const JUDGES: [(&str, Judge); 8] = [
    ("outcomes", outcomes::judge),
    ("reads", reads::judge),
    ("tallies", tallies::judge),
    ("payments", payments::judge),
    ("versions", versions::judge),
    ("locks", locks::judge),
    ("subscriptions", subscriptions::judge),
    ("proofs", proofs::judge),
];

/// Returns each judge's violations. Without a final state, the guarantees cannot be judged.
pub(crate) fn verdicts(events: &[Event]) -> BTreeMap<&'static str, Vec<String>> {
    let abort = |event: &Event| if let Event::Abort(why) = event { Some(why.clone()) } else { None };
    let mut aborts: Vec<String> = events.iter().filter_map(abort).collect();
    let mut verdicts = BTreeMap::from([("coverage", coverage::gaps(events))]);
    verdicts.insert("recoveries", recoveries::judge(events));
    if !growth::levels(events).is_empty() {
        verdicts.insert("growth", growth::judge(events));
    }
    verdicts.insert("polls", tallies::fallbacks(events));
    for branch in branches::all(events) {
        let Some(index) = Index::of(&branch) else {
            aborts.push("the history has no final state".into());
            continue;
        };
        for (name, judge) in JUDGES {
            let (violations, mut found) = (verdicts.entry(name).or_default(), judge(&index));
            // Branches share their beginning.
            found.retain(|violation| !violations.contains(violation));
            violations.extend(found);
        }
    }
    verdicts.insert("completion", aborts);
    verdicts
}

pub(crate) fn has_lagging_mirror(events: &[Event]) -> bool {
    Index::of(&branches::last(events)).is_some_and(|index| subscriptions::is_lagging(&index))
}

/// Whether an action was in progress at some time in this range.
fn overlaps(events: &[Event], action: Action, from_us: u64, until_us: u64) -> bool {
    let action = format!("{action:?}");
    events.iter().any(|event| match event {
        Event::Step { kind, began_us, ended_us, .. } => {
            *kind == action && *began_us <= until_us && from_us <= *ended_us
        }
        _ => false,
    })
}

/// A call with its line in the history. It displays as the start of a violation.
#[derive(Clone, Copy)]
struct Line<'a> {
    number: usize,
    call: &'a Call,
}

impl fmt::Display for Line<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {} ({} via {})", self.number, self.call.client, self.call.nodes.join(" "))
    }
}

impl<'a> Line<'a> {
    fn status(self) -> Status {
        if let Reply::Outcome { status, .. } = self.call.reply { status } else { Status::Unknown }
    }

    fn is_submission(self) -> bool {
        matches!(self.call.request, Request::Write { .. } | Request::Submit { .. })
    }

    /// The lists in the reply.
    fn lists(self) -> Vec<&'a Entry> {
        let mut entries: Vec<&Entry> = match &self.call.reply {
            Reply::Outcome { reads: entries, .. }
            | Reply::Entries { entries }
            | Reply::Scanned { entries, .. } => entries.iter().collect(),
            Reply::Changes { changes, .. } => {
                changes.iter().flat_map(|it| [&it.previous, &it.entry]).collect()
            }
            _ => Vec::new(),
        };
        entries.retain(|entry| entry.key != LOCK);
        entries
    }
}

struct Transaction<'a> {
    plan: &'a Plan,
    /// The start of its first submission, or the largest number if there was none.
    began_us: u64,
    answers: Vec<Line<'a>>,
}

struct Index<'a> {
    events: &'a [Event],
    lines: Vec<Line<'a>>,
    /// By their item.
    transactions: BTreeMap<u64, Transaction<'a>>,
    /// The final state.
    lists: BTreeMap<&'a str, &'a [u64]>,
}

impl<'a> Index<'a> {
    fn of(events: &'a [Event]) -> Option<Index<'a>> {
        let (mut lines, mut transactions, mut lists) = (Vec::new(), BTreeMap::new(), None);
        for (number, event) in (1..).zip(events) {
            match event {
                Event::Call(call) => lines.push(Line { number, call }),
                Event::Final(entries) => {
                    lists = Some(entries.iter().map(|it| (&*it.key, &*it.items)).collect())
                }
                Event::Rollback { .. } => lists = None,
                _ => {}
            }
        }
        for line in &lines {
            if let Request::Write { plan }
            | Request::Submit { plan, .. }
            | Request::Status { plan, .. }
            | Request::ProveOutcome { plan, .. } = &line.call.request
            {
                let new = Transaction { plan, began_us: u64::MAX, answers: Vec::new() };
                let transaction = transactions.entry(plan.item).or_insert(new);
                transaction.answers.push(*line);
                if line.is_submission() {
                    transaction.began_us = transaction.began_us.min(line.call.began_us);
                }
            }
        }
        Some(Index { events, lines, transactions, lists: lists? })
    }

    fn list(&self, key: &str) -> &'a [u64] {
        self.lists.get(key).copied().unwrap_or_default()
    }

    fn took_effect(&self, plan: &Plan) -> bool {
        plan.appends.iter().any(|key| self.list(key).contains(&plan.item))
    }

    /// A time before the list had these items.
    fn written_after_us(&self, items: &[u64]) -> u64 {
        items.last().and_then(|item| self.transactions.get(item)).map_or(0, |it| it.began_us)
    }
}
