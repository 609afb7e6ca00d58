//! Guests that try to exhaust a node or to escape their limits.

use super::{ask, deployment, describe, result_of, send};
use crate::conformance::keys_of_both_groups;
use crate::harness::network::{DEADLINE, Testnet, put};
use crate::harness::wait::{require_eq, until};
use futures::future::join_all;
use serde_json::{Value, json};
use std::cell::Cell;
use witan_rpc::{TransactionState, TxStatusView, Wait};
use witan_types::contract::{MAX_FUEL, data_key};
use witan_types::{Account, Op};

/// Each method writes a key and emits an event before it misbehaves.
const GUEST: &str = r#"(module
  (import "witan1" "put" (func $put (param i32 i32 i32 i32)))
  (import "witan1" "emit" (func $emit (param i32 i32)))
  (import "witan1" "output" (func $output (param i32 i32)))
  (memory (export "memory") 1)
  (data (i32.const 0) "k")
  (func $mark (export "mark")
    (call $put (i32.const 0) (i32.const 1) (i32.const 0) (i32.const 1))
    (call $emit (i32.const 0) (i32.const 1)))
  (func $descend (call $descend))
  (func (export "spin") (call $mark) (loop (br 0)))
  (func (export "recurse") (call $mark) (call $descend))
  (func (export "grow_forever") (call $mark) (loop (drop (memory.grow (i32.const 1))) (br 0)))
  (func (export "grow_past_the_limit") (call $mark)
    (drop (memory.grow (i32.const 64)))
    (i32.store (i32.const 65536) (i32.const 1)))
  (func (export "store_outside") (call $mark) (i64.store (i32.const 65532) (i64.const 1)))
  (func (export "pass_a_wrapping_pointer") (call $mark) (call $output (i32.const -1) (i32.const 2)))
  (func (export "output_too_much") (call $mark) (call $output (i32.const 0) (i32.const 65536)))
  (func (export "emit_forever") (call $mark) (loop (call $emit (i32.const 0) (i32.const 1000)) (br 0))))"#;

const CAUSES: [(&str, &str); 8] = [
    ("spin", "OUT_OF_FUEL"),
    ("recurse", "CALL_DEPTH"),
    ("grow_forever", "OUT_OF_FUEL"),
    ("grow_past_the_limit", "BAD_POINTER"),
    ("store_outside", "BAD_POINTER"),
    ("pass_a_wrapping_pointer", "BAD_POINTER"),
    ("output_too_much", "LIMIT_EXCEEDED"),
    ("emit_forever", "LIMIT_EXCEEDED"),
];

/// Deploys the guest into shard 1, which every node hosts.
async fn deploy_guest(testnet: &Testnet) -> Account {
    let (op, guest) = deployment(testnet, 0, 1, &wat::parse_str(GUEST).unwrap(), b"").await;
    send(testnet, 0, vec![op]).await.unwrap();
    guest
}

fn with_full_fuel(contract: Account, method: &str, deposit: u128) -> Op {
    Op::Call { contract, method: method.into(), input: Vec::new(), fuel: MAX_FUEL, deposit, withdraw: 0 }
}

async fn submit(testnet: &Testnet, signer: usize, ops: Vec<Op>) -> TxStatusView {
    let transaction = testnet.unsigned(signer, ops).sign(&testnet.secret(signer));
    testnet.client("n0").submit(&transaction, Wait::Applied, DEADLINE).await.unwrap()
}

/// Submits a transaction whose last op must fail with this cause, and compares the receipts of all nodes.
async fn fails_everywhere(testnet: &Testnet, ops: Vec<Op>, cause: &str) -> TransactionState {
    let last = ops.len() - 1;
    let status = submit(testnet, 0, ops).await;
    let result = result_of(&status);
    let failure = (&result["reason"], &result["failedCall"]["op"], &result["failedCall"]["cause"]);
    assert_eq!(failure, (&json!("CALL_FAILED"), &json!(last), &json!(cause)), "{status:?}");
    assert_eq!(result["calls"], Value::Null);
    for node in testnet.names() {
        until(&format!("{node} has the same receipt"), async || {
            let found = testnet.client(&node).transaction(status.tx_id).await?;
            require_eq((found.status, &found.result), (status.status, &status.result))
        })
        .await;
    }
    status.status
}

pub(super) async fn each_guest_fails_with_its_cause_on_every_node_and_without_effect(testnet: &mut Testnet) {
    let (guest, [near, far]) = (deploy_guest(testnet).await, keys_of_both_groups(testnet, "hostile").await);
    for (method, cause) in CAUSES {
        println!("    {method}");
        let in_one_shard = vec![put(&near, method), with_full_fuel(guest, method, 0)];
        assert_eq!(fails_everywhere(testnet, in_one_shard, cause).await, TransactionState::Failed);
        let across_shards = vec![put(&far, method), with_full_fuel(guest, method, 5)];
        assert_eq!(fails_everywhere(testnet, across_shards, cause).await, TransactionState::Aborted);
    }
    let keys = [near.as_bytes(), far.as_bytes(), &data_key(&guest, b"k").0].map(<[u8]>::to_vec);
    let effects = async |node: &str| {
        let written =
            testnet.strict_read(node, &keys).await.items.iter().filter(|it| it.value.is_some()).count();
        let view = describe(testnet, node, guest).await;
        json!({"keys": written, "events": view["events"], "balance": view["balance"]})
    };
    testnet.settled().await;
    for node in testnet.names() {
        assert_eq!(effects(&node).await, json!({"keys": 0, "events": 0, "balance": "0"}), "{node}");
    }
    // The same ops do have these effects if the guest returns.
    submit(testnet, 0, vec![put(&near, ""), put(&far, ""), with_full_fuel(guest, "mark", 5)]).await;
    testnet.settled().await;
    assert_eq!(effects("n0").await, json!({"keys": 3, "events": 1, "balance": "5"}));
}

pub(super) async fn a_module_that_is_too_slow_to_compile_is_invalid(testnet: &mut Testnet) {
    // A run of locals takes three bytes, however long it is.
    let module = |locals: usize| {
        let functions = format!("(func (local {}))", "i64 ".repeat(locals)).repeat(20);
        wat::parse_str(format!(r#"(module (memory (export "memory") 1) {functions})"#)).unwrap()
    };
    let (op, contract) = deployment(testnet, 0, 1, &module(1_000), b"").await;
    fails_everywhere(testnet, vec![op], "INVALID_CODE").await;
    for node in testnet.names() {
        let response = ask(testnet, &node, "contract_get", json!({"contract": contract.to_string()})).await;
        assert_eq!(response["error"]["data"]["reason"], "NOT_FOUND", "{node}: {response}");
    }
    let (op, _) = deployment(testnet, 0, 1, &module(1), b"").await;
    send(testnet, 0, vec![op]).await.unwrap();
}

pub(super) async fn puts_commit_while_another_account_sends_only_endless_loops(testnet: &mut Testnet) {
    /// The loops that are pending at any time. They take the fuel of several blocks.
    const BACKLOG: usize = 12;
    let testnet = &*testnet;
    let (guest, [near, far]) = (deploy_guest(testnet).await, keys_of_both_groups(testnet, "bystander").await);
    let (loops, is_done) = (Cell::new(0), Cell::new(false));
    let flood = join_all((0..BACKLOG).map(|_| async {
        while !is_done.get() {
            let status = submit(testnet, 1, vec![with_full_fuel(guest, "spin", 0)]).await;
            assert_eq!(result_of(&status)["failedCall"]["cause"], "OUT_OF_FUEL", "{status:?}");
            loops.set(loops.get() + 1);
        }
    }));
    let puts = async {
        let mut puts = 0;
        while puts < 6 || loops.get() < 2 * BACKLOG {
            let ops = [put(&near, "v"), put(&far, "v")].into_iter().take(1 + puts % 2).collect();
            let status = submit(testnet, 2 + puts % 3, ops).await;
            assert_eq!(status.status, TransactionState::Committed, "{status:?}");
            puts += 1;
        }
        is_done.set(true);
        println!("    {puts} puts committed beside {} endless loops", loops.get());
    };
    tokio::join!(flood, puts);
    testnet.settled().await;
}
