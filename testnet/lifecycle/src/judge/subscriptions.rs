//! A subscription delivers each change of a key once and in order, and resumes wherever its blocks are kept.

use super::{Index, Line, overlaps};
use crate::history::Event;
use crate::operator::Action;
use crate::protocol::{Change, Entry, LOCK, Reply, Request};
use std::collections::{BTreeMap, BTreeSet};

/// How far a mirror's position in a quiet shard may trail its latest change. It covers the longest fault.
const MAX_SKEW_US: u64 = 15_000_000;

/// A subscriber's copy of a prefix, built since it last scanned, or started without positions.
struct Mirror<'a> {
    opened_us: u64,
    /// It has received a change that was made after this time.
    current_us: u64,
    entries: BTreeMap<&'a str, &'a Entry>,
    /// If it began with a scan: the keys whose entries are still the scan's.
    scanned: Option<BTreeSet<&'a str>>,
}

/// By client and prefix.
type Mirrors<'a> = BTreeMap<(&'a str, &'a str), Mirror<'a>>;

pub(super) fn judge(index: &Index<'_>) -> Vec<String> {
    let (mirrors, mut violations) = replay(index);
    violations.extend(missing(index, &mirrors));
    violations
}

pub(super) fn is_lagging(index: &Index<'_>) -> bool {
    !missing(index, &replay(index).0).is_empty()
}

fn replay<'a>(index: &Index<'a>) -> (Mirrors<'a>, Vec<String>) {
    let (mut mirrors, mut violations) = (Mirrors::new(), Vec::new());
    for (number, event) in (1..).zip(index.events) {
        if matches!(event, Event::Rollback { .. }) {
            mirrors.clear();
        }
        // A node may lack the last blocks of a drained shard, which only a mirror past the drain can do without.
        if let Event::Refusal { client, prefix, error, at_us, kept_since_us } = event
            && let Some(mirror) = mirrors.get(&(client.as_str(), prefix.as_str()))
            && mirror.current_us > kept_since_us.saturating_add(MAX_SKEW_US)
            && !(error.reason.as_deref() == Some("NOT_FOUND")
                && overlaps(index.events, Action::DrainShard, mirror.current_us, *at_us))
        {
            let message = &error.message;
            violations.push(format!("line {number} ({client}): {prefix} had missed nothing, but: {message}"));
        }
        let Event::Call(call) = event else { continue };
        if let (Request::Scan { prefix }, Reply::Scanned { entries, .. }) = (&call.request, &call.reply) {
            let entries: BTreeMap<&str, &Entry> = entries.iter().map(|it| (it.key.as_str(), it)).collect();
            let scanned = Some(entries.keys().copied().collect());
            mirrors.insert(
                (&call.client, prefix),
                Mirror { opened_us: 0, current_us: call.began_us, entries, scanned },
            );
        }
        let (Request::Follow { prefix, positions, .. }, Reply::Changes { changes, .. }) =
            (&call.request, &call.reply)
        else {
            continue;
        };
        let name = (call.client.as_str(), prefix.as_str());
        if positions.is_none() {
            mirrors.remove(&name);
        }
        let new = Mirror { opened_us: call.ended_us, current_us: 0, entries: BTreeMap::new(), scanned: None };
        let mirror = mirrors.entry(name).or_insert(new);
        for change in changes {
            if let Some(problem) = mirror.apply(index, prefix, change) {
                violations.push(format!(
                    "{}: the change of {} {problem}",
                    Line { number, call },
                    change.entry.key
                ));
            }
        }
    }
    (mirrors, violations)
}

impl<'a> Mirror<'a> {
    fn apply(&mut self, index: &Index<'_>, prefix: &str, change: &'a Change) -> Option<&'static str> {
        let Change { entry, previous } = change;
        self.current_us = self.current_us.max(index.written_after_us(&entry.items));
        let is_first = self.scanned.as_mut().is_some_and(|keys| keys.remove(entry.key.as_str()));
        let continues = match self.entries.insert(&entry.key, entry) {
            // A scan includes a write that is committed but not applied, which then arrives as a change too.
            Some(last) if is_first => last.items == previous.items || last.items == entry.items,
            Some(last) => last.version == previous.version,
            None if self.scanned.is_some() => previous.items.is_empty(),
            None => index.written_after_us(&previous.items) <= self.opened_us,
        };
        if !entry.key.starts_with(prefix) {
            Some("is outside the prefix")
        } else if !continues {
            Some("does not follow the last one delivered")
        } else {
            // Renewing the lock changes only its expiry.
            (entry.key != LOCK && entry.items == previous.items).then_some("changes nothing")
        }
    }
}

/// A lost change shows in the next one of its key, unless it was the last.
fn missing(index: &Index<'_>, mirrors: &Mirrors<'_>) -> Vec<String> {
    let mut violations = Vec::new();
    for ((client, prefix), mirror) in mirrors {
        for (key, items) in index.lists.iter().filter(|(key, _)| key.starts_with(prefix)) {
            let is_due = match mirror.scanned {
                Some(_) => !items.is_empty(),
                None => index.written_after_us(items) > mirror.opened_us,
            };
            if mirror.entries.get(key).map_or(is_due, |last| last.items != *items) {
                violations
                    .push(format!("the {client} mirror of {prefix} never got the last change of {key}"));
            }
        }
    }
    violations
}
