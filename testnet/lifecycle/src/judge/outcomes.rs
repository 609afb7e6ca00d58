//! A transaction takes effect wholly and at most once, and every definite answer about it is true.

use super::{Index, Transaction};
use crate::protocol::Status;
use std::collections::BTreeMap;

pub(super) fn judge(index: &Index<'_>) -> Vec<String> {
    let (mut violations, seen_us) = (Vec::new(), first_sightings(index));
    for (item, Transaction { plan, answers, .. }) in &index.transactions {
        let took_effect = index.took_effect(plan);
        for key in plan.appends.iter().filter(|_| took_effect) {
            let count = index.list(key).iter().filter(|other| *other == item).count();
            if count != 1 {
                violations.push(format!("transaction {item} took effect, but {count} times in {key}"));
            }
        }
        let has_failed = answers.iter().any(|line| line.status() == Status::Failed);
        for line in answers {
            let truth = match line.status() {
                Status::Committed if !took_effect => "had no effect",
                Status::Failed | Status::Expired if took_effect => "took effect",
                Status::Expired if has_failed => "ran and failed",
                _ => continue,
            };
            violations
                .push(format!("{line}: transaction {item} was reported as {:?}, but {truth}", line.status()));
        }
        // A submission cannot explain an effect that was seen before it began.
        let seen_us = seen_us.get(item).copied().unwrap_or(u64::MAX);
        let mut submissions =
            answers.iter().filter(|line| line.is_submission() && line.call.began_us <= seen_us);
        if took_effect && submissions.all(|line| line.status() == Status::Rejected) {
            violations.push(format!("transaction {item} took effect, but every submission was rejected"));
        }
    }
    for (key, items) in &index.lists {
        let is_planned =
            |item| index.transactions.get(item).is_some_and(|it| it.plan.appends.iter().any(|to| to == key));
        let strays = items.iter().filter(|item| !is_planned(*item));
        violations.extend(strays.map(|item| format!("{key} holds {item}, which nobody appended")));
    }
    violations
}

/// When each item first appeared in a reply.
fn first_sightings(index: &Index<'_>) -> BTreeMap<u64, u64> {
    let mut seen_us = BTreeMap::new();
    for line in &index.lines {
        for item in line.lists().into_iter().flat_map(|entry| &entry.items) {
            seen_us.entry(*item).or_insert(line.call.ended_us);
        }
    }
    seen_us
}
