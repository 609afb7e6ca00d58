//! Contracts through a node that does not host their shard.

use super::{
    SUPPLY, TOKEN, account, ask, balance, balance_query, decide, deploy_token, deployment, describe,
    result_of, send, send_through, transfer,
};
use crate::harness::network::Testnet;
use crate::membership::epochs::govern;
use serde_json::{Value, json};
use witan_rpc::transaction_json::unsigned_to_json;
use witan_rpc::{Encoding, Writer};
use witan_types::contract::MAX_FUEL;
use witan_types::{Op, sha256};

/// The items of `contract_estimate`.
async fn estimate(testnet: &Testnet, node: &str, ops: &[Op]) -> Vec<Value> {
    let unsigned = unsigned_to_json(&testnet.unsigned(0, ops.into()), Encoding::Hex);
    let response = ask(testnet, node, "contract_estimate", json!({ "unsigned": unsigned })).await;
    response["result"]["items"].as_array().unwrap_or_else(|| panic!("{response}")).clone()
}

pub(super) async fn a_node_without_the_shard_submits_describes_and_estimates_but_does_not_query(
    testnet: &mut Testnet,
) {
    let (owner, payee) = (account(testnet, 0), account(testnet, 1));
    let (deploy, remote) = deployment(testnet, 0, 2, TOKEN, &SUPPLY.to_le_bytes()).await;
    send_through(testnet, testnet.client("n3"), 0, vec![deploy]).await.unwrap();
    let local = deploy_token(testnet, 0, 1).await;
    testnet.settled().await;

    let mut ops = vec![transfer(local, payee, 7), transfer(remote, payee, 7)];
    let (exact, partial) = (estimate(testnet, "n0", &ops).await, estimate(testnet, "n3", &ops).await);
    assert_eq!(partial[0], exact[0]);
    assert!(exact[1]["fuelUsed"].is_u64() && partial[1]["fuelUsed"].is_null(), "{exact:?} {partial:?}");
    assert!(partial.iter().map(|item| item["fuel"].as_u64().unwrap()).sum::<u64>() <= MAX_FUEL);
    for (op, item) in ops.iter_mut().zip(&partial) {
        let Op::Call { fuel, .. } = op else { unreachable!("both ops are calls") };
        *fuel = item["fuel"].as_u64().unwrap();
    }
    let result = result_of(&send_through(testnet, testnet.client("n3"), 0, ops).await.unwrap());
    for (index, token) in [local, remote].into_iter().enumerate() {
        let call = &result["calls"][index];
        assert_eq!(call["contract"], token.to_string(), "{result}");
        assert_eq!(call["fuelUsed"], exact[index]["fuelUsed"], "{result}");
    }
    testnet.settled().await;

    let view = describe(testnet, "n3", remote).await;
    assert_eq!(view, describe(testnet, "n0", remote).await);
    let (hash, admin) = (sha256(&[TOKEN]).to_string(), owner.to_string());
    assert_eq!((&view["group"], &view["codeHash"], &view["admin"]), (&json!(2), &json!(hash), &json!(admin)));

    assert_eq!(balance(testnet, "n3", local, payee).await, 7);
    assert_eq!(balance(testnet, "n0", remote, payee).await, 7);
    let refused = ask(testnet, "n3", "contract_query", balance_query(remote, payee)).await;
    let data = &refused["error"]["data"];
    assert_eq!((&data["reason"], &data["group"]), (&json!("NOT_FOUND"), &json!(2)), "{refused}");
    assert_eq!(data["nodes"].as_array().unwrap().len(), 3, "{refused}");

    for (node, warns) in [("n3", true), ("n0", false)] {
        let rpc = &testnet.network.node(node).unwrap().rpc;
        let called = testnet.run(&["contract", "call", &remote.to_string(), "supply", "--rpc", rpc]).await;
        assert_eq!(
            (called.code, called.stderr.contains("no node measured op 0")),
            (Some(0), warns),
            "{called:?}"
        );
    }
}

pub(super) async fn a_writer_gets_a_withdrawal_from_a_later_node_that_hosts_the_contract(
    testnet: &mut Testnet,
) {
    let code = include_bytes!("../../../../contracts/examples/wasm/escrow.wasm");
    let (deploy, escrow) = deployment(testnet, 0, 2, code, &[]).await;
    let nodes = ["n0", "n2"].map(|name| testnet.client(name));
    let writer = Writer::connect(nodes.into(), testnet.secret(0)).await.unwrap();
    decide(&writer, vec![deploy]).await.unwrap();
    let (id, party) = (1_u64.to_le_bytes(), writer.account().0.0);
    let terms = [&id[..], &party, &party, &u64::MAX.to_le_bytes()].concat();
    let name = [&party[..], &id].concat();
    for (method, input, deposit) in [("open", terms, 50), ("release", name.clone(), 0), ("claim", name, 0)] {
        testnet.settled().await;
        let op = Op::Call { contract: escrow, method: method.into(), input, fuel: 0, deposit, withdraw: 0 };
        decide(&writer, vec![op]).await.unwrap();
    }
    testnet.settled().await;
    assert_eq!(describe(testnet, "n2", escrow).await["balance"], "0");
}

pub(super) async fn all_events_include_those_of_a_retired_shard_on_other_nodes(testnet: &mut Testnet) {
    let token = deploy_token(testnet, 0, 2).await;
    let payment = transfer(token, account(testnet, 1), 7);
    send(testnet, 0, vec![payment.clone()]).await.unwrap();
    govern(testnet, "shard drain 2").await;
    send(testnet, 0, vec![payment]).await.unwrap();
    let shown = testnet.run(&["contract", "events", &token.to_string(), "--all", "--limit", "2"]).await;
    assert!(shown.stdout.contains("event 0:") && shown.stdout.contains("event 1:"), "{shown:?}");
}
