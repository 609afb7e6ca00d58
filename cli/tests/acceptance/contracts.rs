//! Contracts on real processes.

mod access;
mod hostile;
mod hosting;
mod snapshots;
mod swaps;

use crate::harness::network::{Testnet, in_two_groups, tell_story};
use crate::harness::slots::Slot;
use crate::harness::traffic::LIFETIME;
use crate::harness::wait::until;
use crate::membership::epochs::{govern, json};
use serde_json::{Value, json};
use witan_rpc::encoding::{read_hex, write_hex};
use witan_rpc::{Client, TxStatusView, WriteError, Writer};
use witan_testnet::local::Spec;
use witan_types::contract::{address, descriptor_key};
use witan_types::{Account, EngineKind, GroupId, Op};

pub(crate) const TOKEN: &[u8] = include_bytes!("../../../contracts/examples/wasm/token.wasm");
pub(crate) const SUPPLY: u128 = 1_000_000;
/// Enough for any method of the examples.
const FUEL: u64 = 300_000;

/// n3 does not host shard 2.
#[test]
fn hostile_guests_fail_alike_and_any_node_serves_the_granted_accounts() {
    in_two_groups(EngineKind::HotStuff, &[0, 1, 2], async |testnet| {
        // Four nodes that run full blocks on a busy machine can miss the default deadline.
        for operator in [0, 1] {
            json(testnet, &format!("tx approve --set prepareTimeoutMs=60000 --from {operator}")).await;
        }
        govern(testnet, "chain upgrade").await;
        testnet.settled().await;
        sharing!(testnet:
            hostile::each_guest_fails_with_its_cause_on_every_node_and_without_effect,
            hostile::a_module_that_is_too_slow_to_compile_is_invalid,
            hostile::puts_commit_while_another_account_sends_only_endless_loops,
            hosting::a_node_without_the_shard_submits_describes_and_estimates_but_does_not_query,
            access::grants_restrict_deployers_and_callers_separately,
        );
    });
}

/// No node hosts both shards.
#[test]
fn clients_find_the_hosts_of_a_contract() {
    let slot = Slot::take();
    let (max_tx_lifetime, port_base) = (Some(2 * LIFETIME), slot.port_base());
    let group_nodes = [(GroupId(1), vec![0, 1]), (GroupId(2), vec![2, 3])].into();
    let spec = Spec { shards: 2, group_nodes, max_tx_lifetime, port_base, ..Spec::default() };
    tell_story(spec, async |testnet: &mut Testnet| {
        govern(testnet, "chain upgrade").await;
        testnet.settled().await;
        sharing!(testnet:
            hosting::a_writer_gets_a_withdrawal_from_a_later_node_that_hosts_the_contract,
            hosting::all_events_include_those_of_a_retired_shard_on_other_nodes,
        );
    });
}

/// The first case raises the protocol version, and the last makes the node require a token.
#[test]
fn contracts_need_protocol_6_survive_a_pruned_restore_and_obey_rpc_tokens() {
    let slot = Slot::take();
    let (max_tx_lifetime, port_base) = (Some(LIFETIME), slot.port_base());
    let spec = Spec { validators: 1, shards: 2, max_tx_lifetime, port_base, ..Spec::default() };
    tell_story(spec, async |testnet: &mut Testnet| {
        sharing!(testnet:
            access::contract_ops_are_refused_below_protocol_6,
            snapshots::a_contract_runs_after_a_restore_from_a_pruned_ledger,
            access::an_rpc_token_reaches_only_the_contracts_in_its_prefixes,
        );
    });
}

fn account(testnet: &Testnet, index: usize) -> Account {
    Account(testnet.secret(index).public())
}

/// An op that deploys into this shard, with the creator as the admin, and the contract's address.
pub(crate) async fn deployment(
    testnet: &Testnet,
    creator: usize,
    shard: u32,
    code: &[u8],
    input: &[u8],
) -> (Op, Account) {
    let (creator, client) = (account(testnet, creator), testnet.client("n0"));
    loop {
        let salt = rand::random();
        let contract = address(&creator, salt);
        if client.shard_of(&descriptor_key(&contract).0).await.unwrap().group == GroupId(shard) {
            let op =
                Op::Deploy { salt, code: code.into(), admin: Some(creator), input: input.into(), fuel: FUEL };
            return (op, contract);
        }
    }
}

/// Deploys a token whose creator owns the whole [`SUPPLY`].
async fn deploy_token(testnet: &Testnet, creator: usize, shard: u32) -> Account {
    let (op, token) = deployment(testnet, creator, shard, TOKEN, &SUPPLY.to_le_bytes()).await;
    send(testnet, creator, vec![op]).await.unwrap();
    token
}

fn call(contract: Account, method: &str, input: Vec<u8>) -> Op {
    Op::Call { contract, method: method.into(), input, fuel: FUEL, deposit: 0, withdraw: 0 }
}

pub(crate) fn transfer(token: Account, to: Account, amount: u128) -> Op {
    call(token, "transfer", [to.0.0.as_slice(), &amount.to_le_bytes()].concat())
}

fn upgrade(contract: Account, code: &[u8], admin: Account) -> Op {
    Op::Upgrade { contract, code: code.into(), admin: Some(admin), input: Vec::new(), fuel: FUEL }
}

/// Submits through n0.
async fn send(testnet: &Testnet, signer: usize, ops: Vec<Op>) -> Result<TxStatusView, WriteError> {
    send_through(testnet, testnet.client("n0"), signer, ops).await
}

async fn send_through(
    testnet: &Testnet,
    client: Client,
    signer: usize,
    ops: Vec<Op>,
) -> Result<TxStatusView, WriteError> {
    decide(&Writer::connect(vec![client], testnet.secret(signer)).await?, ops).await
}

/// Waits for every shard, so that later reads see the writes. Signs anew after a lock conflict or an expiry, which have no effect and are not the contract's doing.
async fn decide(writer: &Writer, ops: Vec<Op>) -> Result<TxStatusView, WriteError> {
    until("a transaction is decided", async || match writer.send_applied(Vec::new(), ops.clone()).await {
        Err(error) if error.is_conflict() || refusal_of(&error) == Some("EXPIRED") => Err(error.into()),
        result => Ok(result),
    })
    .await
}

/// The reason for which a node refused a transaction.
fn refusal_of(error: &WriteError) -> Option<&'static str> {
    if let WriteError::Refused(error) = error { error.rpc().map(witan_rpc::RpcError::reason) } else { None }
}

/// The `result` of an executed transaction, as JSON.
fn result_of(status: &TxStatusView) -> Value {
    serde_json::to_value(&status.result).unwrap()
}

/// The whole JSON-RPC response of a node.
async fn ask(testnet: &Testnet, node: &str, method: &str, params: Value) -> Value {
    crate::harness::http::call(&testnet.network.node(node).unwrap().rpc, method, params).await.body
}

/// The result of `contract_get`, without the block that it was read at.
async fn describe(testnet: &Testnet, node: &str, contract: Account) -> Value {
    let response = ask(testnet, node, "contract_get", json!({"contract": contract.to_string()})).await;
    let mut view = response["result"].as_object().unwrap_or_else(|| panic!("{response}")).clone();
    view.retain(|name, _| name != "height" && name != "blockId");
    view.into()
}

fn balance_query(token: Account, owner: Account) -> Value {
    json!({"contract": token.to_string(), "method": "balance", "input": write_hex(&owner.0.0)})
}

async fn balance(testnet: &Testnet, node: &str, token: Account, owner: Account) -> u128 {
    let response = ask(testnet, node, "contract_query", balance_query(token, owner)).await;
    let output = response["result"]["output"].as_str().unwrap_or_else(|| panic!("{response}"));
    u128::from_le_bytes(read_hex(output).unwrap().try_into().unwrap())
}
