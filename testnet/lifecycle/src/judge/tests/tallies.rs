//! The rules for strict reads and consistent scans of the bank.

use super::{SECOND, call, fails, history, passes, rolled_back, with};
use crate::bank;
use crate::judge::verdicts;
use serde_json::{Value, json};

/// Transfer 0 moves 1 between the accounts 0, and transfer 1 moves 2 between the accounts 1.
const FIRST: [(&str, i64); 2] = [("from/0", -1), ("to/0", 1)];
const BOTH: [(&str, i64); 4] = [("from/0", -1), ("from/1", -2), ("to/0", 1), ("to/1", 2)];

fn transfer(number: u64, status: &str) -> Value {
    let request = json!({"op": "transfer", "transfer": {"number": number, "from": number, "to": number}});
    call("rust", request, json!({"is": "outcome", "status": status, "reads": []}))
}

fn scan(values: &[(&str, i64)]) -> Value {
    let counters: Vec<Value> =
        values.iter().map(|(key, value)| json!({"key": format!("bank/0/{key}"), "value": value})).collect();
    let request = json!({"op": "scanCounters", "round": 0, "limit": 2, "reverse": false});
    call("rust", request, json!({"is": "counters", "counters": counters, "shards": 3}))
}

fn read(values: &[(&str, i64)]) -> Value {
    let value = |key: &str| values.iter().find(|(end, _)| key.ends_with(*end)).map(|(_, value)| *value);
    let counters: Vec<Value> =
        bank::keys(0).iter().map(|key| json!({"key": key, "value": value(key)})).collect();
    let request = json!({"op": "readCounters", "round": 0});
    call("rust", request, json!({"is": "counters", "counters": counters, "shards": 3}))
}

#[test]
fn a_view_has_every_transfer_that_was_acknowledged_or_seen_before() {
    for view in [read, scan] {
        let (committed, unknown) = (|| transfer(0, "committed"), || transfer(1, "unknown"));
        passes(&[view(&[]), committed(), unknown(), view(&FIRST), view(&BOTH)], &[]);
        fails("tallies", "transfer 0 is missing", &[committed(), view(&[])], &[]);
        fails("tallies", "transfer 1 is missing", &[committed(), unknown(), read(&BOTH), view(&FIRST)], &[]);
        passes(
            &rolled_back(&[committed()], &[transfer(1, "committed"), view(&BOTH)], &[], &[view(&FIRST)]),
            &[],
        );
        fails("tallies", "is missing", &rolled_back(&[committed()], &[], &[], &[view(&[])]), &[]);
    }
}

#[test]
fn a_view_has_only_whole_transfers_that_may_have_committed() {
    for view in [read, scan] {
        let after = |status: &str, values: &[(&str, i64)]| [transfer(0, status), view(values)];
        fails("tallies", "sum to -1", &after("unknown", &[("from/0", -1)]), &[]);
        fails("tallies", "whole transfers", &after("unknown", &[("from/1", -1), ("to/0", 1)]), &[]);
        fails("tallies", "whole transfers", &after("unknown", &[("from/0", -2), ("to/0", 2)]), &[]);
        fails("tallies", "Failed, but took effect", &after("aborted", &FIRST), &[]);
        fails("tallies", "had not begun", &[view(&FIRST), transfer(0, "committed")], &[]);
    }
}

#[test]
fn a_scan_has_each_key_once_and_in_order() {
    let ([debit, credit], after) = (FIRST, |view: Value| [transfer(0, "committed"), view]);
    let reversed = |view| with(view, "/request/reverse", json!(true));
    passes(&after(reversed(scan(&[credit, debit]))), &[]);
    for view in [scan(&[credit, debit]), reversed(scan(&FIRST)), scan(&[debit, debit, credit, credit])] {
        fails("tallies", "out of order", &after(view), &[]);
    }
    fails("tallies", "other keys", &[with(read(&[]), "/reply/counters", json!([]))], &[]);
}

#[test]
fn full_nodes_must_answer_most_reads_by_a_poll() {
    let fallback = || with(read(&[]), "/reply/shards", json!(0));
    let elsewhere = with(fallback(), "/nodes", json!(["n1"]));
    assert!(verdicts(&history(&[read(&[]), read(&[]), fallback(), elsewhere], &[]))["polls"].is_empty());
    fails("polls", "1 of 2", &[read(&[]), fallback()], &[]);
}

#[test]
fn views_must_succeed_during_changes() {
    let step = json!({"kind": "MoveSlots", "detail": "", "beganUs": 0, "endedUs": 101 * SECOND});
    let events = [scan(&[]), json!({ "step": step }), read(&[])];
    fails("coverage", "1 of 100 consistent scans", &events, &[]);
    fails("coverage", "no polled reads across shards during a slot move", &events, &[]);
    let gaps = &verdicts(&history(&events, &[]))["coverage"];
    assert!(!gaps.iter().any(|gap| gap.contains("scans across shards during a slot move")), "{gaps:#?}");
}
