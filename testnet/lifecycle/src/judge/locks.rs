//! Leases do not overlap, their tokens rise, and a former holder's guarded writes fail.

use super::{Index, Line};
use crate::protocol::{LOCK, Plan, Reply, Request, Version};
use std::collections::BTreeMap;

struct Lease<'a> {
    grant: Line<'a>,
    /// The holder relied on it at some moment after this one, however late its replies arrived.
    held_us: u64,
    /// It was released or succeeded by this time.
    over_us: u64,
}

pub(super) fn judge(index: &Index<'_>) -> Vec<String> {
    let mut violations = Vec::new();
    let mut leases = leases(index, &mut violations);
    // The earliest grant of a higher token.
    let mut successor: Option<Line<'_>> = None;
    for lease in leases.values_mut().rev() {
        if let Some(next) = successor {
            lease.over_us = lease.over_us.min(next.call.ended_us);
            if next.call.ended_us < lease.held_us {
                violations
                    .push(format!("{}: the lease was held after {next} got a higher token", lease.grant));
            }
        }
        successor = successor.into_iter().chain([lease.grant]).min_by_key(|line| line.call.ended_us);
    }
    for (item, transaction) in index.transactions.iter().filter(|(_, it)| index.took_effect(it.plan)) {
        let lease = token_of(transaction.plan).and_then(|token| leases.get(&token));
        if let Some(Lease { grant, .. }) = lease.filter(|lease| lease.over_us < transaction.began_us) {
            violations.push(format!("{grant}: the lease had ended, but guarded transaction {item}"));
        }
    }
    for (key, items) in &index.lists {
        if !items.iter().filter_map(|item| token_of(index.transactions.get(item)?.plan)).is_sorted() {
            violations.push(format!("{key} has guarded writes out of token order"));
        }
    }
    violations
}

fn token_of(plan: &Plan) -> Option<Version> {
    plan.guard.as_ref().filter(|guard| guard.key == LOCK).map(|guard| guard.version)
}

fn leases<'a>(index: &Index<'a>, violations: &mut Vec<String>) -> BTreeMap<Version, Lease<'a>> {
    let (mut leases, mut latest) = (BTreeMap::new(), BTreeMap::new());
    for line @ Line { call, .. } in &index.lines {
        if let Reply::Lease { token, text } = &call.reply {
            latest.insert(&call.client, *token);
            let lease = Lease { grant: *line, held_us: call.began_us, over_us: u64::MAX };
            if let Some(other) = leases.insert(*token, lease) {
                violations.push(format!("{line}: the same token was granted in {}", other.grant));
            }
            if *text != format!("{:039}", token.0) {
                violations.push(format!("{line}: {text} is not the token's fixed-width form"));
            }
        }
        let Some(lease) = latest.get(&call.client).and_then(|token| leases.get_mut(token)) else { continue };
        match (&call.request, &call.reply) {
            (Request::Hold { .. }, Reply::Held { held: true }) => lease.held_us = call.began_us,
            (Request::Release, Reply::Held { .. }) => lease.over_us = call.ended_us,
            _ => {}
        }
    }
    leases
}
