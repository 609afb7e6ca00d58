//! Each rule accepts a true history, and rejects the same history with one false answer.

mod payments;
mod tallies;

use super::*;
use serde_json::{Value, json};

const SECOND: u64 = 1_000_000;

fn call(client: &str, request: Value, reply: Value) -> Value {
    json!({"call": {"client": client, "nodes": ["n0"], "request": request, "reply": reply}})
}

fn entry(items: &[u64]) -> Value {
    json!({"key": "a", "items": items, "version": (items.len() * 10).to_string()})
}

fn write(item: u64, status: &str) -> Value {
    let plan = json!({"item": item, "appends": ["a"], "gets": []});
    call(
        "rust",
        json!({"op": "write", "plan": plan}),
        json!({"is": "outcome", "status": status, "reads": []}),
    )
}

fn commit(item: u64) -> Value {
    write(item, "committed")
}

fn guarded(item: u64, key: &str, version: &str) -> Value {
    let mut event = commit(item);
    event["call"]["request"]["plan"]["guard"] = json!({"key": key, "version": version});
    event
}

fn read(items: &[u64], strict: bool) -> Value {
    let request = json!({"op": "read", "keys": ["a"], "strict": strict});
    call("rust", request, json!({"is": "entries", "entries": [entry(items)]}))
}

fn with(mut event: Value, pointer: &str, value: Value) -> Value {
    *event["call"].pointer_mut(pointer).unwrap() = value;
    event
}

fn lease(client: &str, token: u8) -> Value {
    let reply = json!({"is": "lease", "token": token.to_string(), "text": format!("{token:039}")});
    call(client, json!({"op": "lock", "key": LOCK, "ttlMs": 1, "waitMs": 1}), reply)
}

fn hold(op: &str, held: bool) -> Value {
    call("rust", json!({"op": op, "waitMs": 1}), json!({"is": "held", "held": held}))
}

fn subscribe() -> Value {
    let request = json!({"op": "follow", "prefix": "a", "open": true, "positions": null, "waitMs": 1});
    call("rust", request, json!({"is": "changes", "changes": []}))
}

fn change(previous: &[u64], items: &[u64]) -> Value {
    let changes = json!([{"previous": entry(previous), "entry": entry(items)}]);
    with(with(subscribe(), "/request/positions", json!([])), "/reply/changes", changes)
}

/// Makes the calls sequential, one a second from second 100, and appends the final state.
fn history(events: &[Value], last: &[u64]) -> Vec<Event> {
    let all = events.iter().cloned().chain([json!({"final": [entry(last)]})]);
    let timed = (100..).zip(all).map(|(second, mut event): (u64, Value)| {
        if let Some(call) = event.get_mut("call") {
            call["beganUs"] = json!(second * SECOND);
            call["endedUs"] = json!(second * SECOND + 1);
        }
        serde_json::from_value(event).unwrap()
    });
    timed.collect()
}

#[track_caller]
fn passes(events: &[Value], last: &[u64]) {
    let verdicts = verdicts(&history(events, last));
    assert!(JUDGES.iter().all(|(name, _)| verdicts[name].is_empty()), "{verdicts:#?}");
    assert!(verdicts["recoveries"].is_empty(), "{verdicts:#?}");
}

#[track_caller]
fn fails(judge: &str, why: &str, events: &[Value], last: &[u64]) {
    let found = &verdicts(&history(events, last))[judge];
    assert!(found.iter().any(|violation| violation.contains(why)), "{found:#?}");
}

#[test]
fn a_definite_outcome_must_match_the_final_state() {
    passes(
        &[commit(1), write(2, "expired"), write(3, "aborted"), write(4, "unknown"), write(5, "pending")],
        &[1, 4],
    );
    fails("outcomes", "had no effect", &[commit(1)], &[]);
    fails("outcomes", "Expired, but took effect", &[commit(1), write(1, "expired")], &[1]);
    fails("outcomes", "Failed, but took effect", &[write(1, "aborted")], &[1]);
    fails("outcomes", "ran and failed", &[write(1, "failed"), write(1, "expired")], &[]);
}

#[test]
fn a_rejection_covers_only_its_own_submission() {
    passes(&[write(1, "unknown"), write(1, "rejected")], &[1]);
    fails("outcomes", "was rejected", &[write(1, "rejected"), read(&[1], false), commit(1)], &[1]);
    fails("outcomes", "was rejected", &[write(1, "rejected"), write(1, "rejected")], &[1]);
}

#[test]
fn a_transaction_takes_effect_wholly_and_once() {
    fails("outcomes", "2 times in a", &[commit(1)], &[1, 1]);
    fails("outcomes", "0 times in b", &[with(commit(1), "/request/plan/appends", json!(["a", "b"]))], &[1]);
    fails("outcomes", "nobody appended", &[commit(1)], &[1, 2]);
}

#[test]
fn only_a_plain_read_may_be_stale_and_none_may_be_dirty() {
    passes(&[commit(1), read(&[], false), read(&[1], true)], &[1]);
    fails("reads", "not strictly serializable", &[commit(1), read(&[], true), read(&[1], true)], &[1]);
    fails("reads", "never held", &[write(1, "unknown"), read(&[1], false)], &[]);
    fails("reads", "other keys", &[with(read(&[], false), "/request/keys", json!(["b"]))], &[]);
}

#[test]
fn a_receipt_never_changes_its_values() {
    let get = with(commit(1), "/request/plan/gets", json!(["a"]));
    let receipt = |items: &[u64]| with(get.clone(), "/reply/reads", json!([entry(items)]));
    passes(&[receipt(&[1]), commit(2), receipt(&[1])], &[1, 2]);
    fails("reads", "other values", &[receipt(&[1]), commit(2), receipt(&[1, 2])], &[1, 2]);
}

#[test]
fn a_version_names_one_value_unless_it_is_provisional() {
    let at = |items: &[u64], version: Value| with(read(items, false), "/reply/entries/0/version", version);
    passes(&[commit(1), read(&[1], false), at(&[1], Value::Null)], &[1]);
    fails("versions", "version 9, but 10", &[read(&[1], false), at(&[1], json!("9"))], &[1]);
    fails("versions", "did not rise", &[read(&[1], false), at(&[1, 2], json!("10"))], &[1, 2]);
    fails("versions", "absent", &[at(&[1], json!("0"))], &[1]);
}

#[test]
fn a_version_check_fails_after_another_write() {
    passes(&[commit(1), read(&[1], false), guarded(2, "a", "10")], &[1, 2]);
    fails("versions", "stale", &[commit(1), read(&[1], false), commit(3), guarded(2, "a", "10")], &[1, 3, 2]);
}

#[test]
fn leases_are_exclusive_and_their_tokens_rise() {
    passes(&[lease("rust", 1), hold("hold", true), lease("python", 2), hold("hold", false)], &[]);
    fails("locks", "higher token", &[lease("rust", 1), lease("python", 2), hold("hold", true)], &[]);
    fails("locks", "higher token", &[lease("rust", 2), lease("python", 1)], &[]);
    fails("locks", "same token", &[lease("rust", 1), lease("python", 1)], &[]);
    fails("locks", "fixed-width", &[with(lease("rust", 1), "/reply/text", json!("1"))], &[]);
}

#[test]
fn a_former_holder_is_fenced() {
    let both = [lease("rust", 1), guarded(1, LOCK, "1"), lease("python", 2), guarded(2, LOCK, "2")];
    passes(&both, &[1, 2]);
    fails("locks", "token order", &both, &[2, 1]);
    for end in [hold("release", true), lease("python", 2)] {
        fails("locks", "had ended", &[lease("rust", 1), end, guarded(1, LOCK, "1")], &[1]);
    }
}

#[test]
fn a_mirror_gets_each_change_once() {
    let after = |changes: &[Value]| [&[subscribe(), commit(1), commit(2)], changes].concat();
    let (first, second) = (|| change(&[], &[1]), || change(&[1], &[1, 2]));
    passes(&after(&[first(), second()]), &[1, 2]);
    passes(&after(&[change(&[], &[1, 2])]), &[1, 2]);
    passes(&[subscribe(), commit(1), subscribe(), commit(2), second()], &[1, 2]);
    for (why, changes) in [
        ("does not follow", vec![second()]),
        ("does not follow", vec![first(), first(), second()]),
        ("changes nothing", vec![first(), change(&[1], &[1]), second()]),
        ("outside the prefix", vec![with(first(), "/request/prefix", json!("b"))]),
        ("never got", vec![first()]),
        ("never got", vec![]),
    ] {
        fails("subscriptions", why, &after(&changes), &[1, 2]);
    }
}

#[test]
fn only_a_mirror_behind_the_kept_history_may_be_refused() {
    let refused = |reason: &str, kept_since: u64, drained: u64| {
        let refusal = json!({"refusal": {
            "client": "rust", "prefix": "a", "error": {"reason": reason, "message": ""},
            "atUs": 103 * SECOND, "keptSinceUs": kept_since * SECOND,
        }});
        let drain = json!({"kind": "DrainShard", "detail": "", "beganUs": 0, "endedUs": drained * SECOND});
        [subscribe(), commit(1), change(&[], &[1]), refusal, json!({ "step": drain })]
    };
    passes(&refused("PRUNED", 102, 90), &[1]);
    passes(&refused("NOT_FOUND", 70, 104), &[1]);
    fails("subscriptions", "missed nothing", &refused("PRUNED", 70, 104), &[1]);
    fails("subscriptions", "missed nothing", &refused("NOT_FOUND", 70, 90), &[1]);
}

#[test]
fn exactly_the_defective_proofs_are_rejected() {
    let valid = || json!({"is": "entries", "entries": [entry(&[])]});
    let invalid = |reason: &str| json!({"is": "invalid", "reason": reason});
    let prove = |reply| call("rust", json!({"op": "prove", "key": "a"}), reply);
    let verify = |defect: Option<&str>, reply| {
        let request = json!({"op": "verify", "key": "a", "proof": "", "epochProof": "", "checkpoint": {}, "defect": defect});
        call("rust", request, reply)
    };
    passes(
        &[
            verify(None, valid()),
            verify(Some("retired"), invalid("RetiredEpoch")),
            prove(invalid("UNKNOWN_EPOCH")),
        ],
        &[],
    );
    fails("proofs", "a retired", &[verify(Some("retired"), valid())], &[]);
    fails("proofs", "a retired", &[verify(Some("retired"), invalid("UNKNOWN_EPOCH"))], &[]);
    fails("proofs", "an altered", &[verify(Some("altered"), valid())], &[]);
    fails("proofs", "valid proof", &[verify(None, invalid("RETIRED_EPOCH"))], &[]);
    fails("proofs", "a current", &[prove(invalid("RETIRED_EPOCH"))], &[]);
    fails("proofs", "WRONG_PATH", &[prove(invalid("WRONG_PATH"))], &[]);
    let lost = |defect| rolled_back(&[], &[verify(defect, valid())], &[], &[]);
    passes(&lost(None), &[]);
    fails("proofs", "an altered", &lost(Some("altered")), &[]);
}

/// A history with a snapshot after `kept`, and a rollback to it after `lost`, which left the list `state`.
fn rolled_back(kept: &[Value], lost: &[Value], state: &[u64], later: &[Value]) -> Vec<Value> {
    let before = |count: usize| (100 + count as u64) * SECOND - 1;
    let rollback =
        json!({"rollback": {"keptUs": before(kept.len()), "atUs": before(kept.len() + lost.len() + 1)}});
    [kept, lost, &[json!({"final": [entry(state)]}), rollback], later].concat()
}

#[test]
fn a_rollback_undoes_only_answers_after_its_snapshot_which_must_have_been_true() {
    let events = rolled_back(&[commit(1)], &[commit(2), read(&[1, 2], true)], &[1, 2], &[commit(3)]);
    passes(&events, &[1, 3]);
    passes(&events, &[1, 2, 3]);
    fails("outcomes", "transaction 1 was reported as Committed", &events, &[3]);
    fails("outcomes", "transaction 3 was reported as Committed", &events, &[1]);
    fails("outcomes", "had no effect", &rolled_back(&[], &[commit(1)], &[], &[]), &[]);
    fails("reads", "never held", &rolled_back(&[], &[commit(1)], &[1], &[read(&[1], false)]), &[]);
    let both = with(commit(1), "/request/plan/appends", json!(["a", "b"]));
    let undecided = with(both, "/reply/status", json!("unknown"));
    fails("outcomes", "0 times in b", &rolled_back(&[], &[undecided], &[], &[]), &[1]);
}

#[test]
fn versions_and_tokens_rise_across_a_rollback() {
    let after =
        |later: &[Value]| rolled_back(&[], &[commit(1), read(&[1], false), lease("rust", 5)], &[1], later);
    let higher = with(read(&[2], false), "/reply/entries/0/version", json!("11"));
    passes(&after(&[commit(2), higher, lease("rust", 6)]), &[2]);
    fails("recoveries", "not above the lost", &after(&[commit(2), read(&[2], false)]), &[2]);
    fails("versions", "stale", &after(&[commit(2), guarded(3, "a", "10")]), &[2, 3]);
    fails("locks", "higher token", &after(&[lease("rust", 4)]), &[]);
}

#[test]
fn exactly_the_mirrors_of_a_lost_branch_are_abandoned() {
    let abandoned =
        || with(change(&[], &[]), "/reply", json!({"is": "error", "reason": "ABANDONED", "message": ""}));
    let after = |later: &[Value]| rolled_back(&[subscribe()], &[commit(1), change(&[], &[1])], &[1], later);
    passes(&after(&[abandoned(), subscribe()]), &[]);
    fails("recoveries", "never heard", &after(&[]), &[]);
    fails("recoveries", "without being told", &after(&[subscribe()]), &[]);
    fails("recoveries", "discarded block", &after(&[commit(2), change(&[], &[2]), abandoned()]), &[2]);
    fails("recoveries", "without a recovery", &after(&[abandoned(), subscribe(), abandoned()]), &[]);
    fails("subscriptions", "never got", &after(&[abandoned(), subscribe(), commit(2)]), &[2]);
}

#[test]
fn only_an_outcome_from_before_the_checkpoint_may_be_retired() {
    let trust = || call("rust", json!({"op": "trust", "checkpoint": {}}), json!({"is": "done"}));
    let request = json!({"op": "proveOutcome", "plan": commit(1)["call"]["request"]["plan"], "txId": ""});
    let retired = || call("rust", request.clone(), json!({"is": "invalid", "reason": "RETIRED_EPOCH"}));
    passes(&[commit(1), trust(), retired()], &[1]);
    fails("proofs", "a recent", &[trust(), commit(1), retired()], &[1]);
    fails("proofs", "a recent", &[commit(1), retired(), trust()], &[1]);
}

#[test]
fn a_short_or_aborted_run_does_not_pass() {
    let mut events: Vec<Value> = (0..29).map(commit).collect();
    for gap in ["rust had 29 of 30 commits", "python had 0 of 30 commits", "no DrainShard", "no Kill"] {
        fails("coverage", gap, &events, &[]);
    }
    let before = coverage::gaps(&history(&events, &[])).len();
    events.extend([commit(29), json!({"step": {"kind": "Kill", "detail": "", "beganUs": 0, "endedUs": 0}})]);
    assert_eq!(coverage::gaps(&history(&events, &[])).len(), before - 2);
    fails("completion", "n0 has exited", &[json!({"abort": "n0 has exited"})], &[]);
    assert_eq!(verdicts(&[])["completion"], ["the history has no final state"]);
}

#[test]
fn a_subscription_continues_from_its_scan() {
    let scan = |lists: &[&[u64]]| {
        let entries: Vec<Value> = lists.iter().map(|items| entry(items)).collect();
        call(
            "rust",
            json!({"op": "scan", "prefix": "a"}),
            json!({"is": "scanned", "entries": entries, "positions": []}),
        )
    };
    let after = |events: &[Value]| [&[commit(1), commit(2)], events].concat();
    let (first, second) = (change(&[], &[1]), change(&[1], &[1, 2]));
    passes(&after(&[scan(&[&[1]]), second.clone()]), &[1, 2]);
    passes(&after(&[scan(&[&[1, 2]]), second.clone()]), &[1, 2]);
    fails("subscriptions", "does not follow", &after(&[scan(&[&[1, 2]]), first, second.clone()]), &[1, 2]);
    fails("subscriptions", "does not follow", &after(&[scan(&[]), second]), &[1, 2]);
    fails("subscriptions", "never got", &after(&[scan(&[&[1]])]), &[1, 2]);
    fails("subscriptions", "never got", &after(&[scan(&[])]), &[1, 2]);
    let refusal = json!({"refusal": {
        "client": "rust", "prefix": "a", "error": {"reason": "PRUNED", "message": ""},
        "atUs": 103 * SECOND, "keptSinceUs": 70 * SECOND,
    }});
    fails("subscriptions", "missed nothing", &after(&[scan(&[&[1, 2]]), refusal]), &[1, 2]);
}
