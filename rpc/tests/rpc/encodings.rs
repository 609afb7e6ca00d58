//! What can't be written in the encoding asked for is written in hex and says so, and costs nothing else its answer.

use crate::chain::RAW;
use crate::socket::Socket;
use crate::support::{FakeNode, Network, TIP, devnet, put, secret, serve};
use serde_json::{Value, json};
use std::time::Duration;
use witan_rpc::encoding::write_hex;
use witan_rpc::*;
use witan_types::{Key, Op, Wire as _};

/// A node where what transactions read and write is no text.
async fn foreign() -> Network {
    let mut node = FakeNode::default();
    for key in ["name", "block"] {
        node.state.insert(key.into(), ValueView::Bytes(vec![0xff, 0x01].into()));
    }
    serve(node, RpcConfig { devnet: true, ..RpcConfig::default() }).await
}

/// Key, value and encoding of an item.
fn shown(item: &Value) -> Value {
    json!([item["key"], item["value"], item["encoding"]])
}

#[tokio::test]
async fn a_value_that_is_no_text_is_shown_in_hex_and_all_others_as_asked() {
    let network = devnet().await;
    let binary = json!(["0x62696e617279", "0xff00", "hex"]);
    let value =
        network.result("state_get", json!({"key": "binary", "encoding": "utf8", "prove": true})).await;
    assert_eq!((shown(&value), &value["proof"]["encoding"]), (binary.clone(), &json!("hex")));

    let lists = [
        ("state_scan", json!({"prefix": "", "encoding": "utf8"}), 6),
        ("state_getMany", json!({"keys": ["binary", "name"], "encoding": "utf8"}), 2),
        ("state_getSlot", json!({"slot": 6, "encoding": "utf8", "prove": true}), 1),
    ];
    for (method, params, count) in lists {
        let answer = network.result(method, params).await;
        let items: Vec<Value> = answer["items"].as_array().unwrap().iter().map(shown).collect();
        assert_eq!((items.len(), &items[0]), (count, &binary), "{method}");
        assert!(items.iter().skip(1).all(|item| item[2].is_null()), "{method}: {items:?}");
    }
    let history = network.result("state_history", json!({"key": "binary", "encoding": "utf8"})).await;
    assert_eq!(shown(&history["items"][0]), json!([null, "0xff00", "hex"]));
    assert_eq!(shown(&history["items"][1]), json!([null, null, null]), "what was deleted needs no bytes");

    for (encoding, key, value) in [("hex", "0x62696e617279", "0xff00"), ("base64", "YmluYXJ5", "/wA=")] {
        let item = network.result("state_get", json!({"key": key, "encoding": encoding})).await;
        assert_eq!(shown(&item), json!([key, value, null]), "what is written as asked need not say how");
    }
}

#[tokio::test]
async fn a_committed_transaction_that_read_no_text_is_answered_as_committed() {
    let network = foreign().await;
    let tx = put("k", b"v", 1);
    let status =
        network.result("tx_submit", json!({"tx": write_hex(&tx.encode()), "encoding": "utf8"})).await;
    assert_eq!(status["status"], "committed");
    let read = json!(["0x6e616d65", "0xff01", "hex"]);
    assert_eq!(shown(&status["result"]["reads"][0]), read);

    let told = network.client.submit(&tx, Wait::Committed, Duration::from_secs(1)).await.unwrap();
    network.node.chain.tell(told);
    let status = network.result("tx_get", json!({"txId": tx.id().to_string(), "encoding": "utf8"})).await;
    assert_eq!(shown(&status["result"]["reads"][0]), read);
}

#[tokio::test]
async fn a_trial_shows_in_hex_what_is_no_text_of_its_writes_and_locks() {
    let network = devnet().await;
    let mut transaction = put("k", b"\xff", 1).transaction;
    transaction.ops.push(Op::Delete { key: Key(vec![0xfe]) });
    let tx = transaction.sign(&secret());
    let params = json!({"tx": write_hex(&tx.encode()), "encoding": "utf8"});
    let simulated = network.result("tx_simulate", params).await;
    assert_eq!(shown(&simulated["writes"][0]), json!(["0x6b", "0xff", "hex"]));
    assert_eq!(shown(&simulated["locked"][0]), json!(["0xfe", null, "hex"]));
}

#[tokio::test]
async fn a_change_that_is_no_text_does_not_end_its_subscription() {
    let network = devnet().await;
    let mut socket = Socket::connect(network.server.local_addr()).await;
    let params = json!({"prefix": RAW, "group": 1, "from": TIP - 1, "encoding": "utf8"});
    socket.send(1, "state_subscribe", params).await;
    socket.result(1).await;
    for height in [TIP - 1, TIP] {
        let news = socket.next().await.unwrap()["params"]["result"].take();
        assert_eq!((&news["type"], &news["height"]), (&json!("change"), &json!(height)), "{news}");
        assert_eq!(shown(&news), json!([write_hex(RAW.as_bytes()), "0xff", "hex"]));
    }
}

#[tokio::test]
async fn a_transaction_as_a_block_shows_it_can_be_submitted_again() {
    for (network, value, encoding) in
        [(devnet().await, "text", Value::Null), (foreign().await, "0xff01", json!("hex"))]
    {
        let block = json!({"group": 1, "txs": "full", "encoding": "utf8"});
        let shown = network.result("chain_getBlock", block).await["txs"][0].take();
        assert_eq!((&shown["ops"][0]["value"], &shown["encoding"]), (&json!(value), &encoding), "{shown}");
        let status = network.result("tx_submit", json!({"tx": shown, "encoding": "utf8"})).await;
        assert_eq!((&status["txId"], &status["status"]), (&shown["txId"], &json!("committed")));

        let mut renamed = shown;
        renamed["txId"] = json!(put("k", b"v", 1).id().to_string());
        let error = network.error("tx_submit", json!({"tx": renamed, "encoding": "utf8"})).await;
        assert_eq!(error["data"]["parameter"], "tx.txId", "an id that is shown beside it has to be its own");
    }
}

#[tokio::test]
async fn the_error_for_plain_text_names_the_encoding_to_set() {
    let network = devnet().await;
    let account = put("k", b"v", 1).transaction.signer.to_string();
    let draft = |op: Value| json!({"unsigned": {"signer": account, "ops": [op]}});
    let mut socket = Socket::connect(network.server.local_addr()).await;
    for (method, mut params) in [
        ("state_get", json!({"key": "a b"})),
        ("state_getMany", json!({"keys": ["a b"]})),
        ("state_getSlot", json!({"key": "a b"})),
        ("state_history", json!({"key": "a b"})),
        ("state_scan", json!({"prefix": "a b"})),
        ("state_scan", json!({"start": "a b"})),
        ("state_subscribe", json!({"prefix": "a b"})),
        ("shard_forKey", json!({"key": "a b"})),
        ("contract_query", json!({"contract": account, "method": "count", "input": "a b"})),
        ("tx_prepare", draft(json!({"op": "get", "key": "a b"}))),
        // This key is valid in both encodings.
        ("tx_prepare", draft(json!({"op": "put", "key": "0x61", "value": "a b"}))),
        ("tx_prepare", draft(json!({"op": "force", "key": "0x61", "items": ["a b"]}))),
    ] {
        for encoding in [Value::Null, json!("base64")] {
            params["encoding"] = encoding;
            socket.send(1, method, params.clone()).await;
            let message = socket.next().await.unwrap()["error"]["message"].to_string();
            assert!(message.contains("set `encoding` to utf8"), "{method} {params}: {message}");
        }
    }
}
