//! Every value that a client sees was committed. Transactions and strict reads are strictly serializable.

use super::{Index, Line};
use crate::protocol::{Plan, Reply, Request, Status};
use std::collections::BTreeMap;
use witan_checks::history::{self, History, MicroOperation, Outcome, Transaction};

pub(super) fn judge(index: &Index<'_>) -> Vec<String> {
    let mut violations = Vec::new();
    for line in &index.lines {
        let lists = line.lists();
        if asked_keys(*line).is_some_and(|keys| !keys.iter().eq(lists.iter().map(|entry| &entry.key))) {
            violations.push(format!("{line}: the reply has other keys than the request"));
        }
        for entry in lists.iter().filter(|entry| !index.list(&entry.key).starts_with(&entry.items)) {
            violations.push(format!("{line}: {} never held {:?}", entry.key, entry.items));
        }
    }
    for transaction in index.transactions.values() {
        let receipts: Vec<_> =
            transaction.answers.iter().filter(|line| asked_keys(**line).is_some()).collect();
        for (one, next) in receipts.iter().zip(receipts.iter().skip(1)) {
            if !one.lists().iter().map(|it| &it.items).eq(next.lists().iter().map(|it| &it.items)) {
                violations.push(format!("{next}: the receipt has other values than in {one}"));
            }
        }
    }
    let anomaly = history::check(&list_append_history(index)).err();
    violations
        .extend(anomaly.map(|it| format!("not strictly serializable (clients are line numbers): {it}")));
    violations
}

/// The keys that a successful reply must have.
fn asked_keys(line: Line<'_>) -> Option<&[String]> {
    match (&line.call.request, &line.call.reply) {
        (Request::Read { keys, .. }, Reply::Entries { .. }) => Some(keys),
        (Request::Prove { key } | Request::Verify { key, .. }, Reply::Entries { .. }) => {
            Some(std::slice::from_ref(key))
        }
        (
            Request::Write { plan } | Request::Submit { plan, .. } | Request::Status { plan, .. },
            Reply::Outcome { status: Status::Committed, .. },
        ) => Some(&plan.gets),
        _ => None,
    }
}

/// Treats all but commits as unknown, because the judge of outcomes reports false failures.
fn list_append_history(index: &Index<'_>) -> History {
    let numbers: BTreeMap<&str, u64> = index.lists.keys().copied().zip(1..).collect();
    let number = |key: &str| numbers.get(key).copied().unwrap_or(0);
    let convert = |plan: Option<&Plan>, invoked_us, success: Option<&Line<'_>>| {
        let mut operations = Vec::new();
        if let Some(Plan { item, appends, .. }) = plan {
            operations
                .extend(appends.iter().map(|key| MicroOperation::Append { key: number(key), value: *item }));
        }
        for entry in success.iter().flat_map(|line| line.lists()) {
            operations
                .push(MicroOperation::Read { key: number(&entry.key), values: Some(entry.items.clone()) });
        }
        Transaction {
            client: success.map_or(0, |line| line.number as u64),
            invoked_us,
            completed_us: success.map(|line| line.call.ended_us),
            outcome: if success.is_some() { Outcome::Committed } else { Outcome::Unknown },
            operations,
        }
    };
    let succeeded = |line: &&Line<'_>| asked_keys(**line).is_some();
    let writes = index
        .transactions
        .values()
        .map(|it| convert(Some(it.plan), it.began_us, it.answers.iter().find(succeeded)));
    let strict =
        index.lines.iter().filter(|line| matches!(line.call.request, Request::Read { strict: true, .. }));
    let reads = strict.filter(succeeded).map(|line| convert(None, line.call.began_us, Some(line)));
    History { transactions: writes.chain(reads).collect() }
}
