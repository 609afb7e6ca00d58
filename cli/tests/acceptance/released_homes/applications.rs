//! Expiries, write permissions, slot owners and contracts that a release stored still govern new blocks.

use super::fixture::{Applications, Fixture};
use crate::harness::wait::require_eq;
use serde_json::Value;

pub(super) async fn stored_rules_apply(fixture: &Fixture, keys: &Applications) {
    assert!(!keys.expiring.is_empty(), "{}", fixture.problem("no expiring keys are recorded"));
    for key in &keys.expiring {
        let is_absent = async || require_eq(fixture.value(&fixture.expected.witness, key).await, Value::Null);
        fixture.until(&format!("{key} expires"), is_absent).await;
    }

    fails(fixture, &["tx", "put", &keys.protected, "new", "--from", "2"], "no grant").await;
    fixture.run(&["tx", "put", &keys.protected, "new", "--from", "1"]).await;

    fails(fixture, &["tx", "add", &keys.moved, "-3", "--min", "0"], "OUT_OF_BOUNDS").await;
    fixture.run(&["tx", "add", &keys.moved, "-2", "--min", "0"]).await;

    if let Some(contract) = &keys.contract {
        let call = fixture.run(&["contract", "call", contract, "increment"]).await;
        assert!(
            call["output"] == "0x0300000000000000",
            "{}",
            fixture.problem(format!("the count is not 3: {call}"))
        );
    }
}

async fn fails(fixture: &Fixture, arguments: &[&str], reason: &str) {
    let said = fixture.attempt(arguments).await;
    let has_failed = said.code == Some(1) && (said.stdout.contains(reason) || said.stderr.contains(reason));
    let what = format!("`witan {}` must fail with {reason:?}: {said:?}", arguments.join(" "));
    assert!(has_failed, "{}", fixture.problem(what));
}
