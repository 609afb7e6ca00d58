//! Readiness probes on nodes that are up and cannot do all of their work.

use crate::harness::http::{call, get};
use crate::harness::network::{DEADLINE, Testnet, on_four_validators, tell_story};
use crate::harness::slots::Slot;
use crate::harness::wait::{require, until};
use serde_json::{Value, json};
use witan_rpc::FaultEffect;
use witan_testnet::local::Spec;
use witan_types::EngineKind;

/// Waits until a probe of the node has this status and this value in a field of its body; returns the body.
async fn probe(testnet: &Testnet, node: &str, path: &str, status: u16, field: (&str, Value)) -> Value {
    let rpc = &testnet.network.node(node).unwrap().rpc;
    until(&format!("{path} of {node} is {status} with {field:?}"), async || {
        let answer = get(rpc, path).await;
        require(answer.status == status && answer.body[field.0] == field.1, &answer)?;
        Ok(answer.body)
    })
    .await
}

#[test]
fn a_validator_without_its_signing_records_serves_clients_and_fails_the_voting_probe() {
    on_four_validators(EngineKind::HotStuff, async |testnet| {
        let node = testnet.network.node("n3").unwrap().clone();
        // A validator that starts late may fetch the first blocks without signing anything.
        until("n3 has signed", async || {
            testnet.put("n3", "before", "the loss").await;
            Ok(node.home.join("signed/group-1-epoch-1").metadata()?)
        })
        .await;
        probe(testnet, "n3", "/readyz/voting", 200, ("voting", json!(true))).await;
        testnet.network.stop("n3").await.unwrap();
        std::fs::remove_dir_all(node.home.join("data/consensus")).unwrap();
        testnet.network.start("n3").unwrap();
        testnet.network.wait_answering(&["n3".to_owned()], DEADLINE).await.unwrap();

        let plain = probe(testnet, "n3", "/readyz", 200, ("voting", json!(false))).await;
        assert!(
            plain["warnings"].as_array().unwrap().iter().any(|it| it["reason"] == "NOT_VOTING"),
            "{plain}"
        );
        let strict = probe(testnet, "n3", "/readyz/voting", 503, ("reasons", json!(["NOT_VOTING"]))).await;
        let cause = "n3 is not voting: it has lost";
        assert!(strict["details"][0].as_str().unwrap().starts_with(cause), "{strict}");
        assert_eq!(call(&node.rpc, "node_health", json!([])).await.body["result"]["voting"], false);
        testnet.explains(|text| text.contains(cause)).await;
        testnet.put("n3", "after", "the loss").await;
        probe(testnet, "n0", "/readyz/voting", 200, ("voting", json!(true))).await;
    });
}

#[test]
fn a_node_whose_block_time_expires_every_transaction_is_not_ready() {
    let slot = Slot::take();
    tell_story(Spec { validators: 1, port_base: slot.port_base(), ..Spec::default() }, async |testnet| {
        // Setting the clock back leaves the newest block an hour ahead of it.
        let client = testnet.client("n0");
        client.set_fault(FaultEffect::Clock { offset_ms: -3_600_000 }, None).await.unwrap();
        let body = probe(testnet, "n0", "/readyz", 503, ("clockRejectsTransactions", json!(true))).await;
        assert!(body["reasons"].as_array().unwrap().contains(&json!("CLOCK_SKEW")), "{body}");
        testnet.explains(|text| text.contains("every new transaction is rejected as expired")).await;
        client.clear_faults(None).await.unwrap();
        probe(testnet, "n0", "/readyz", 200, ("clockRejectsTransactions", Value::Null)).await;
    });
}
