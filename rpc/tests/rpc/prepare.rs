//! Writes by a client that has an ed25519 key, but neither Witan's codec nor bech32m.

use crate::support::{Network, devnet, put, secret};
use serde_json::{Value, json};
use std::time::SystemTime;
use witan_rpc::encoding::{read_hex, write_hex};
use witan_rpc::transaction_json::{signed_to_json, unsigned_to_json};
use witan_rpc::{Encoding, PreparedView};
use witan_types::{Account, Key, Op};

/// Prepares a put whose text value is also valid hex, and returns the result and its signature.
async fn prepare(network: &Network) -> (Value, String) {
    let ops = json!([{"op": "put", "key": "k", "value": "0x61"}]);
    let params =
        json!({"unsigned": {"signer": hex::encode(secret().public().0), "ops": ops}, "encoding": "utf8"});
    let prepared = network.result("tx_prepare", params).await;
    let message = read_hex(prepared["signingBytes"].as_str().unwrap()).unwrap();
    (prepared, hex::encode(secret().sign_bytes(&message).0))
}

fn unix_ms() -> u64 {
    SystemTime::UNIX_EPOCH.elapsed().unwrap().as_millis() as u64
}

#[tokio::test]
async fn a_draft_is_completed_and_can_be_submitted_in_either_form() {
    let network = devnet().await;
    let (before, (prepared, signature), after) = (unix_ms(), prepare(&network).await, unix_ms());
    let mut json = prepared["transaction"].clone();
    json["signature"] = format!("0x{signature}").into();
    for tx in [json, format!("{}{signature}", prepared["encoded"].as_str().unwrap()).into()] {
        assert_eq!(network.result("tx_submit", json!([tx])).await["txId"], prepared["txId"]);
    }
    let submitted = network.node.submitted.lock().unwrap()[0].transaction.clone();
    assert_eq!(submitted.chain, network.client.genesis().await.unwrap().chain);
    assert_eq!(submitted.ops, [Op::Put { key: Key::from("k"), value: b"0x61".to_vec() }]);
    assert!((before..=after).contains(&(submitted.expires_at_ms - 60_000)), "{submitted:?}");
    assert_eq!(prepared["transaction"]["signer"], Account(secret().public()).to_string());
    assert_ne!(prepare(&network).await.0["transaction"]["salt"], prepared["transaction"]["salt"]);
}

#[tokio::test]
async fn a_field_that_is_given_is_never_replaced() {
    let network = devnet().await;
    let whole = unsigned_to_json(&put("k", b"v", 7).transaction, Encoding::Hex);
    for field in ["chain", "salt", "expiresAtMs"] {
        let mut draft = json!({"signer": whole["signer"], "ops": whole["ops"], field: whole[field]});
        assert_eq!(network.result("tx_prepare", json!([draft])).await["transaction"][field], whole[field]);
        draft[field] = Value::Null;
        let error = network.error("tx_prepare", json!([draft])).await;
        assert_eq!(error["data"]["parameter"], format!("unsigned.{field}"));
    }
}

#[tokio::test]
async fn a_submission_gets_no_defaults() {
    let network = devnet().await;
    for field in ["chain", "salt", "expiresAtMs"] {
        let mut tx = signed_to_json(&put("k", b"v", 7), Encoding::Hex);
        tx.remove(field);
        assert_eq!(network.error("tx_submit", json!([tx])).await["data"]["parameter"], format!("tx.{field}"));
    }
}

#[tokio::test]
async fn only_the_signer_may_be_a_public_key_in_hex() {
    let (network, signed, key) = (devnet().await, put("k", b"v", 7), hex::encode(secret().public().0));
    let with = |field: &str, value: Value| {
        let mut tx = signed_to_json(&signed, Encoding::Hex);
        tx[field] = value;
        json!([tx])
    };
    for signer in [key.clone(), format!("0x{key}"), key.to_uppercase()] {
        let status = network.result("tx_submit", with("signer", signer.into())).await;
        assert_eq!(status["txId"], signed.id().to_string());
    }
    for (params, path) in [
        (with("signer", key[2..].into()), "tx.signer"),
        (with("signer", format!("{key}00").into()), "tx.signer"),
        (with("signer", format!("0x0x{key}").into()), "tx.signer"),
        (with("ops", json!([{"op": "transfer", "to": format!("0x{key}"), "amount": "1"}])), "tx.ops[0].to"),
    ] {
        assert_eq!(network.error("tx_submit", params).await["data"]["parameter"], path);
    }
}

#[test]
fn the_result_of_a_released_node_is_still_read() {
    let transaction = put("k", b"v", 7).transaction;
    let result = json!({"signingBytes": write_hex(&transaction.signing_bytes()), "txId": transaction.id().to_string()});
    assert_eq!(serde_json::from_value::<PreparedView>(result).unwrap().tx_id, transaction.id());
}
