//! Nothing goes backwards unnoticed: versions rise across a rollback, and each mirror is told that it has lost changes.

use super::{Line, overlaps};
use crate::history::Event;
use crate::operator::Action;
use crate::protocol::{Reply, Request};
use std::collections::{BTreeMap, BTreeSet};

pub(super) fn judge(events: &[Event]) -> Vec<String> {
    [versions(events), mirrors(events)].concat()
}

fn versions(events: &[Event]) -> Vec<String> {
    let mut violations = Vec::new();
    // The highest version and item so far, and as of the last rollback. Items are numbered in order.
    let (mut highest, mut newest, mut lost) = (None, None, None);
    for (number, event) in (1..).zip(events) {
        if matches!(event, Event::Rollback { .. }) {
            lost = Some((highest, newest));
        }
        let Event::Call(call) = event else { continue };
        if let Request::Write { plan } | Request::Submit { plan, .. } = &call.request {
            newest = newest.max(Some(plan.item));
        }
        let line = Line { number, call };
        for entry in line.lists().into_iter().filter(|entry| entry.version.is_some()) {
            highest = highest.max(entry.version);
            if lost
                .is_some_and(|(version, item)| entry.items.last().copied() > item && entry.version <= version)
            {
                violations
                    .push(format!("{line}: the new version of {} is not above the lost ones", entry.key));
            }
        }
    }
    violations
}

fn mirrors(events: &[Event]) -> Vec<String> {
    let mut violations = Vec::new();
    // By client and prefix: when each mirror with positions started, and those that have yet to hear of a rollback.
    let (mut opened_us, mut unaware, mut rollback_us) = (BTreeMap::new(), BTreeSet::new(), 0);
    for (number, event) in (1..).zip(events) {
        if let Event::Rollback { at_us, .. } = event {
            unaware.extend(opened_us.keys().copied());
            rollback_us = *at_us;
        }
        let Event::Call(call) = event else { continue };
        if let (Request::Scan { prefix }, Reply::Scanned { .. }) = (&call.request, &call.reply) {
            let name = (call.client.as_str(), prefix.as_str());
            opened_us.insert(name, call.began_us);
            unaware.remove(&name);
        }
        let Request::Follow { prefix, positions, .. } = &call.request else { continue };
        let (line, name) = (Line { number, call }, (call.client.as_str(), prefix.as_str()));
        if positions.is_none() {
            opened_us.remove(&name);
            if unaware.remove(&name) && call.began_us > rollback_us {
                violations.push(format!("{line}: {prefix} was refused without being told of the rollback"));
            }
        }
        if matches!(call.reply, Reply::Changes { .. }) {
            opened_us.entry(name).or_insert(call.began_us);
        }
        if unaware.contains(&name) && !line.lists().is_empty() {
            violations.push(format!("{line}: {prefix} continued from a discarded block"));
        }
        if call.reply.is_abandoned() {
            let since_us = opened_us.remove(&name).unwrap_or(call.began_us);
            // A recovery that loses no transaction may still discard a block.
            let met = |action| overlaps(events, action, since_us, call.ended_us);
            if !unaware.remove(&name) && !met(Action::LoseShard) && !met(Action::LoseQuorum) {
                violations.push(format!("{line}: {prefix} was abandoned without a recovery"));
            }
        }
    }
    let untold = |(client, prefix): (&str, &str)| {
        format!("the {client} mirror of {prefix} never heard of the rollback")
    };
    violations.extend(unaware.into_iter().map(untold));
    violations
}
