//! Atomic swaps between two tokens, through kills, a slot move and an upgrade.

mod events;
mod market;

use super::{TOKEN, account, ask, describe, send, upgrade};
use crate::harness::command::{run, text};
use crate::harness::network::{Testnet, signal, tell_story};
use crate::harness::slots::Slot;
use crate::harness::wait::{at_least, find, until};
use crate::membership::epochs::{govern, json};
use market::{Market, SWAP};
use nix::sys::signal::Signal;
use serde_json::json;
use std::time::Duration;
use witan_ledger::slot_of;
use witan_rpc::{At, MoveState, TransactionDetail, TxStatusView};
use witan_testnet::local::Spec;
use witan_types::contract::descriptor_key;
use witan_types::{EngineKind, GroupId, sha256};

#[test]
fn swaps_conserve_both_tokens_through_kills_a_slot_move_and_an_upgrade() {
    let slot = Slot::take();
    let spec = Spec {
        shards: 3,
        group_engines: [(GroupId(2), EngineKind::Pbft), (GroupId(3), EngineKind::Raft)].into(),
        permissioned: true,
        // A move waits for half of this.
        max_tx_lifetime: Some(Duration::from_secs(12)),
        port_base: slot.port_base(),
        ..Spec::default()
    };
    tell_story(spec, async |testnet: &mut Testnet| {
        govern(testnet, "chain upgrade").await;
        testnet.settled().await;
        let market = Market::open(testnet).await;
        market.refuses_an_underpayment().await;
        let trading = async {
            tokio::join!(market.trade(0), market.trade(1), market.audit(testnet), disturb(testnet, &market));
            market.close();
        };
        let ((), events) = tokio::join!(trading, events::follow(testnet, &market));
        assert_eq!(events, market.expected_events());

        testnet.network.refresh().unwrap();
        a_new_node_replays(testnet).await;
        for node in testnet.names() {
            market.has_exactly_the_acknowledged_swaps(testnet, &node).await;
        }
        verifies_offline(testnet, &market.last_swap()).await;
    });
}

async fn disturb(testnet: &Testnet, market: &Market) {
    let kill = |node| signal(testnet.network.pid(node).unwrap(), Signal::SIGKILL);
    let restart = async |node| {
        market.progress().await;
        json(testnet, &format!("testnet start {node}")).await;
        testnet.ready(node).await;
    };
    market.progress().await;
    kill("n0");
    restart("n0").await;

    let slot = slot_of(&descriptor_key(&market.tokens[0]));
    let line = format!("shard move --slots {slot}..{slot} --to 3");
    let kill_during_the_move = async {
        until("the move has begun", async || {
            find(testnet.client("n0").moves().await?.items, |it| it.stage != MoveState::Cancelled)
        })
        .await;
        kill("n1");
    };
    tokio::join!(govern(testnet, &line), kill_during_the_move);
    restart("n1").await;
    assert_eq!(describe(testnet, "n0", market.tokens[0]).await["group"], 3);

    upgrade_both(testnet, market).await;
    kill("n2");
    restart("n2").await;
    market.progress().await;
    market.stop();
}

/// The module with another name of the same length for one of its methods.
fn renamed(code: &[u8], old: &str, new: &str) -> Vec<u8> {
    let export = [&[u8::try_from(old.len()).unwrap()], old.as_bytes(), &[0]].concat();
    let start = code.windows(export.len()).position(|bytes| bytes == export).unwrap() + 1;
    [&code[..start], new.as_bytes(), &code[start + old.len()..]].concat()
}

/// Upgrades the moved token and the swap in one transaction.
async fn upgrade_both(testnet: &Testnet, market: &Market) {
    let (admin, token) = (account(testnet, 0), market.tokens[0]);
    let upgrades =
        [(token, renamed(TOKEN, "supply", "issued")), (market.swap, renamed(SWAP, "order", "terms"))];
    let ops = upgrades.iter().map(|(contract, code)| upgrade(*contract, code, admin)).collect();
    let height = send(testnet, 0, ops).await.unwrap().height.unwrap();
    for node in testnet.names() {
        until(&format!("{node} has executed the upgrade"), async || {
            at_least(
                testnet.client(&node).block(GroupId(3), At::Latest, TransactionDetail::None).await?.height,
                height,
            )
        })
        .await;
        for (contract, code) in &upgrades {
            assert_eq!(describe(testnet, &node, *contract).await["codeHash"], sha256(&[code]).to_string());
        }
        for (method, cause) in [("issued", json!(null)), ("supply", json!("NO_METHOD"))] {
            let params = json!({"contract": token.to_string(), "method": method});
            let response = ask(testnet, &node, "contract_query", params).await;
            assert!(response["error"].is_null(), "{response}");
            assert_eq!(response["result"]["failedCall"]["cause"], cause, "{node}: {response}");
        }
    }
}

async fn a_new_node_replays(testnet: &mut Testnet) {
    json(testnet, "testnet add").await;
    testnet.network.refresh().unwrap();
    // This compares the state roots of all nodes.
    testnet.settled().await;
    let groups = testnet.status("n4").await.groups;
    assert_eq!(groups.len(), 4);
    for group in groups.iter().map(|status| status.group) {
        // A node that had downloaded the state would lack the first block.
        testnet.client("n4").block(group, At::Height(1), TransactionDetail::None).await.unwrap();
    }
}

async fn verifies_offline(testnet: &mut Testnet, swap: &TxStatusView) {
    let mut document = json(testnet, &format!("tx status {} --prove", swap.tx_id)).await;
    assert_eq!(document["result"]["calls"].as_array().unwrap().len(), 3, "{document}");
    testnet.network.kill_all().await.unwrap();
    let (file, genesis) = (testnet.path("swap.json"), testnet.network.genesis_path());
    let verify = async |document: &serde_json::Value| {
        std::fs::write(&file, document.to_string()).unwrap();
        run(&["verify", text(&file), "--genesis", text(&genesis), "--json"]).await
    };
    assert_eq!(verify(&document).await.json()["verified"], true);
    let calls = &mut document["result"]["calls"];
    calls[0]["events"] = calls[2]["events"].clone();
    let said = verify(&document).await;
    assert!(said.code == Some(1) && format!("{said:?}").contains("not verified"), "{said:?}");
}
