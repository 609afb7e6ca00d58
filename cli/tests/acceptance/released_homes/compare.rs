//! Comparison of current answers with recorded ones. Objects may gain fields; everything else must be equal.

use super::fixture::{Answer, Fixture};
use serde_json::{Value, json};

/// The most differences that a failure lists.
const MAX_SHOWN: usize = 5;

/// The first place where `current` lacks or changes something in `recorded`.
pub(super) fn difference(path: &str, recorded: &Value, current: &Value) -> Option<String> {
    match (recorded, current) {
        (Value::Object(recorded), Value::Object(current)) => recorded.iter().find_map(|(name, recorded)| {
            let path = format!("{path}.{name}");
            match current.get(name) {
                Some(current) => difference(&path, recorded, current),
                None => Some(format!("{path} is missing")),
            }
        }),
        (Value::Array(recorded), Value::Array(current)) if recorded.len() == current.len() => {
            let mut pairs = recorded.iter().zip(current).enumerate();
            pairs.find_map(|(index, (recorded, current))| {
                difference(&format!("{path}[{index}]"), recorded, current)
            })
        }
        (Value::Array(recorded), Value::Array(current)) => {
            Some(format!("{path} had {} items and has {}", recorded.len(), current.len()))
        }
        _ => (recorded != current).then(|| format!("{path} was {recorded} and is {current}")),
    }
}

/// Asserts that `node` gives the recorded answers.
pub(super) async fn answers(fixture: &Fixture, node: &str, recorded: &[Answer]) {
    assert!(!recorded.is_empty(), "{}", fixture.problem("no answers are recorded"));
    let mut found = Vec::new();
    for Answer { method, params, result } in recorded {
        let current = fixture.call(node, method, params.clone()).await;
        found.extend(difference("result", result, &current).map(|what| format!("{method} {params}: {what}")));
    }
    let (count, total) = (found.len(), recorded.len());
    found.truncate(MAX_SHOWN);
    let what =
        format!("{count} of {total} answers of {node} differ from the release's:\n{}", found.join("\n"));
    assert!(count == 0, "{}", fixture.problem(what));
}

/// Asserts that `witan verify` accepts the release's proofs offline, with the same verdicts.
pub(super) async fn proofs(fixture: &Fixture) {
    assert!(!fixture.expected.proofs.is_empty(), "{}", fixture.problem("no proofs are recorded"));
    for proof in &fixture.expected.proofs {
        std::fs::write(fixture.testnet.path("proof.json"), proof.document.to_string()).unwrap();
        let verdict = fixture.run(&["verify", "proof.json", "--genesis", "local/genesis.json"]).await;
        if let Some(what) = difference("verdict", &proof.verdict, &verdict) {
            panic!("{}", fixture.problem(format!("the proof from `witan {}`: {what}", proof.command)));
        }
    }
}

#[test]
fn only_added_fields_are_tolerated() {
    let recorded = json!({"items": [{"value": null, "height": 1}]});
    let differs = |items: Value| difference("result", &recorded, &json!({"items": items, "added": true}));
    assert_eq!(differs(json!([{"value": null, "height": 1, "added": 2}])), None);
    assert_eq!(differs(json!([{"height": 1}])).unwrap(), "result.items[0].value is missing");
    let changed = differs(json!([{"value": null, "height": "1"}]));
    assert_eq!(changed.unwrap(), "result.items[0].height was 1 and is \"1\"");
    assert_eq!(differs(json!([])).unwrap(), "result.items had 1 items and has 0");
}
