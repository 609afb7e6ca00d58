//! The rules for payments from the token contracts.

use super::{call, fails, passes, rolled_back, with};
use crate::tokens::SUPPLY;
use serde_json::{Value, json};

/// Payment N pays 2^N.
fn pay(number: u64, status: &str) -> Value {
    let tokens = ["a", "b"];
    let request =
        json!({"op": "pay", "number": number, "tokens": tokens, "input": "0x", "acrossShards": true});
    call("python", request, json!({"is": "outcome", "status": status, "reason": null, "reads": []}))
}

fn query(balance: u128) -> Value {
    let request = json!({"op": "queryBalance", "round": 0, "token": "a", "input": "0x"});
    call("python", request, json!({"is": "balances", "balances": [balance.to_string()]}))
}

fn read(balances: [u128; 2]) -> Value {
    let request = json!({"op": "readBalances", "round": 0, "keys": ["0x", "0x"]});
    call("python", request, json!({"is": "balances", "balances": balances.map(|it| it.to_string())}))
}

fn scan(balances: [u128; 2]) -> Value {
    let book = |paid: u128| {
        let rounds = if paid == 0 { json!([]) } else { json!([[0, paid.to_string()]]) };
        json!({"unpaid": (SUPPLY - paid).to_string(), "paid": rounds})
    };
    let request = json!({"op": "scanBalances", "tokens": ["a", "b"]});
    call("rust", request, json!({"is": "books", "books": balances.map(book)}))
}

#[test]
fn each_token_is_conserved() {
    let after = |view| [pay(0, "committed"), view];
    passes(&after(scan([1, 1])), &[]);
    let minted = with(scan([1, 1]), "/reply/books/0/unpaid", json!(SUPPLY.to_string()));
    fails("payments", "token 0 sum to", &after(minted), &[]);
    let burnt = with(scan([1, 1]), "/reply/books/1/unpaid", json!((SUPPLY - 2).to_string()));
    fails("payments", "token 1 sum to", &after(burnt), &[]);
}

#[test]
fn a_payment_that_was_acknowledged_or_seen_survives() {
    for view in [read, scan] {
        let (committed, unknown) = (|| pay(0, "committed"), || pay(1, "unknown"));
        passes(&[view([0, 0]), committed(), unknown(), view([1, 1]), view([3, 3]), query(0)], &[]);
        fails("payments", "payment 0 is missing", &[committed(), view([0, 0])], &[]);
        fails("payments", "payment 1 is missing", &[committed(), unknown(), query(3), view([1, 1])], &[]);
        passes(&rolled_back(&[committed()], &[pay(1, "committed"), view([3, 3])], &[], &[view([1, 1])]), &[]);
        fails("payments", "is missing", &rolled_back(&[committed()], &[], &[], &[view([0, 0])]), &[]);
    }
}

#[test]
fn a_payment_takes_effect_in_both_tokens_or_in_neither() {
    for view in [read, scan] {
        fails("payments", "not paid alike", &[pay(0, "unknown"), view([1, 0])], &[]);
        fails("payments", "not paid alike", &[pay(0, "unknown"), view([0, 1])], &[]);
    }
}

#[test]
fn a_balance_has_only_payments_that_may_have_committed() {
    for view in [|| query(1), || read([1, 1]), || scan([1, 1])] {
        passes(&[pay(0, "unknown"), view()], &[]);
        fails("payments", "Failed, but took effect", &[pay(0, "aborted"), view()], &[]);
        fails("payments", "had not begun", &[view(), pay(0, "committed")], &[]);
        fails("payments", "no set of payments", &[view()], &[]);
    }
}

#[test]
fn a_payment_may_abort_but_its_calls_must_not_fail() {
    let aborted = |reason: &str| [with(pay(0, "aborted"), "/reply/reason", json!(reason))];
    passes(&aborted("DEADLINE"), &[]);
    fails("payments", "a call of payment 0 failed", &aborted("CALL_FAILED"), &[]);
}

#[test]
fn each_client_must_pay_across_shards_and_look() {
    let within_a_shard = with(pay(1, "committed"), "/request/acrossShards", json!(false));
    let events = [pay(0, "committed"), within_a_shard, pay(2, "aborted"), query(3), read([3, 3])];
    for gap in ["1 of 5 payments across shards", "1 of 5 balance queries", "1 of 5 balance reads"] {
        fails("coverage", &format!("python had {gap}"), &events, &[]);
    }
    fails("coverage", "0 of 10 balance scans", &events, &[]);
}
