//! Recovery of the work that `kill -9` interrupted under the released binary.

use super::compare::difference;
use super::fixture::{Fixture, Pending};
use crate::harness::network::put;
use crate::harness::wait::{require, require_eq};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::time::Duration;
use witan_rpc::{TransactionState, Wait};

async fn status(fixture: &Fixture, node: &str, pending: &Pending) -> Value {
    fixture.call(node, "tx_get", json!({"txId": pending.tx_id})).await
}

async fn holds_lock(fixture: &Fixture, node: &str, pending: &Pending) -> bool {
    let locks = fixture.call(node, "shard_locks", json!({"group": pending.participant})).await;
    locks["items"].as_array().unwrap().iter().any(|lock| lock["txId"] == pending.tx_id)
}

/// Whether the block that the kill left unsealed has a seal on `node`, which must have executed it to the recorded root.
async fn is_sealed(fixture: &Fixture, node: &str) -> bool {
    let recorded = &fixture.expected.unsealed;
    let at = json!({"group": recorded["group"], "at": recorded["height"]});
    let block = fixture.call(node, "chain_getBlock", at).await;
    if let Some(what) = difference("block", recorded, &block) {
        panic!("{}", fixture.problem(format!("the unsealed block differs on {node}: {what}")));
    }
    block["sealed"].as_bool().unwrap()
}

/// Asserts that the witness really has an unsealed block, a half-applied transaction and an undecided one.
pub(super) async fn assert_interrupted(fixture: &Fixture) {
    let (witness, pending) = (&fixture.expected.witness, &fixture.expected.pending);
    assert!(!is_sealed(fixture, witness).await, "{}", fixture.problem("the last block is already sealed"));
    let has_both = [true, false].map(|decided| pending.iter().any(|pending| pending.decided == decided));
    assert!(has_both == [true; 2], "{}", fixture.problem("a kind of pending transaction is missing"));
    for pending in pending {
        let status = status(fixture, witness, pending).await;
        let mut written = 0;
        for key in &pending.keys {
            written += usize::from(!fixture.value(witness, key).await.is_null());
        }
        let is_pending = status["applied"] == false
            && (status["status"] == "committed") == pending.decided
            && written == usize::from(pending.decided)
            && holds_lock(fixture, witness, pending).await;
        assert!(is_pending, "{}", fixture.problem(format!("a transaction is not pending: {status}")));
    }
}

pub(super) async fn unsealed_block_is_sealed(fixture: &Fixture) {
    let witness = &fixture.expected.witness;
    fixture
        .until("the unsealed block gets its seal", async || {
            require(is_sealed(fixture, witness).await, &fixture.expected.unsealed)
        })
        .await;
}

/// A decided transaction must commit. An undecided one may commit or time out, but alike in all groups and on all nodes.
pub(super) async fn pending_transactions_end_atomically(fixture: &Fixture) {
    for pending in &fixture.expected.pending {
        let mut outcome = pending.decided.then(|| json!("committed"));
        for node in fixture.testnet.names() {
            let ended = async || {
                let status = status(fixture, &node, pending).await;
                require(status["applied"] == true, &status)?;
                require(!holds_lock(fixture, &node, pending).await, "it holds a lock").map(|()| status)
            };
            let status = fixture.until(&format!("{} ends on {node}", pending.tx_id), ended).await;
            let outcome = outcome.get_or_insert_with(|| status["status"].clone());
            let is_right = status["status"] == *outcome && (*outcome == "committed" || *outcome == "aborted");
            assert!(is_right, "{}", fixture.problem(format!("wrong outcome on {node}: {status}")));
            let wanted = if *outcome == "committed" { json!([pending.item]) } else { Value::Null };
            for key in &pending.keys {
                let value = fixture.value(&node, key).await;
                let what = format!("the transaction is {outcome}, but {key} is {value} on {node}");
                assert!(value == wanted, "{}", fixture.problem(what));
            }
        }
    }
}

/// The import skips what its journal lists as committed, and loads the rest, though the transaction in flight has expired.
pub(super) async fn import_resumes(fixture: &Fixture) {
    let (witness, import) = (&fixture.expected.witness, &fixture.expected.import);
    let report = fixture.run(&["import", "import.jsonl"]).await;
    let wanted = json!({"loaded": import.records, "loadedBefore": import.done, "rejected": 0});
    if let Some(what) = difference("report", &wanted, &report) {
        panic!("{}", fixture.problem(format!("the import did not resume from its journal: {what}")));
    }
    let lines = std::fs::read_to_string(fixture.testnet.path("import.jsonl")).unwrap();
    let records = lines.lines().map(|line| serde_json::from_str::<BTreeMap<String, String>>(line).unwrap());
    let last: BTreeMap<_, _> =
        records.map(|record| (record["key"].clone(), record["value"].clone())).collect();
    for (key, value) in last {
        let is_loaded = async || require_eq(fixture.value(witness, &key).await, value.as_str());
        fixture.until(&format!("the imported key {key} is {value}"), is_loaded).await;
    }
}

/// The encrypted key opens with its password, and spends the balance that the release gave its account.
pub(super) async fn encrypted_key_signs(fixture: &Fixture) {
    let account = &fixture.expected.account;
    let check = format!("@{account}=balance:1");
    let to = &fixture.testnet.network.description().accounts[0].address;
    let transfer =
        ["tx", "transfer", "--from", "account.key", "--to", to, "--amount", "1", "--check", &check];
    let status = fixture.run(&transfer).await;
    assert!(status["status"] == "committed", "{}", fixture.problem(format!("the transfer failed: {status}")));
}

/// The root group changes a parameter, and one transaction writes to all other groups.
pub(super) async fn all_groups_commit(fixture: &Fixture) {
    // Operator 2 approved this change under the release, so one more approval is enough.
    let approved = fixture.run(&["tx", "approve", "--from", "0", "--set", "readTimeoutMs=2000"]).await;
    let what = format!("the stored approval does not count: {approved}");
    assert!(approved["approval"]["happened"] == true, "{}", fixture.problem(what));

    let ops = fixture.expected.tags.iter().map(|tag| put(&format!("{tag}deleted"), "written again"));
    let (tx, client) =
        (fixture.testnet.signed(ops.collect()), fixture.testnet.client(&fixture.expected.witness));
    let status = client.submit(&tx, Wait::Applied, Duration::from_secs(60)).await;
    let is_applied = status.as_ref().is_ok_and(|it| it.status == TransactionState::Committed && it.applied);
    assert!(is_applied, "{}", fixture.problem(format!("a new transaction did not commit: {status:?}")));
}

/// All nodes, among them a follower that executed every block from genesis, have the same sealed tip in every group.
pub(super) async fn all_nodes_reach_the_same_roots(fixture: &Fixture) {
    let agree = async || {
        let mut tips = Vec::new();
        for node in fixture.testnet.names() {
            let groups = fixture.testnet.client(&node).status().await?.groups;
            require(groups.iter().all(|group| group.sealed_height == group.height), (&node, &groups))?;
            let tip =
                groups.iter().map(|group| (group.group, group.height, group.block_id, group.state_root));
            tips.push(tip.collect::<Vec<_>>());
        }
        require(tips.iter().all(|tip| *tip == tips[0]), &tips)
    };
    fixture.until("a new follower replays from genesis to the validators' state roots", agree).await;
}
