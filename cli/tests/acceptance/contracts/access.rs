//! Permission to deploy and call: the protocol version, grants, and RPC tokens.

use super::{
    SUPPLY, TOKEN, account, deploy_token, deployment, refusal_of, send, send_through, transfer, upgrade,
};
use crate::harness::command::{run, text};
use crate::harness::network::Testnet;
use crate::harness::traffic::LIFETIME;
use crate::membership::epochs::govern;
use witan_rpc::{At, Client, ClientError, RpcError, TxStatusView, WriteError};
use witan_testnet::unix_ms;
use witan_types::Account;
use witan_types::contract::descriptor_key;

/// `None` if the transaction has committed.
fn refusal(result: Result<TxStatusView, WriteError>) -> Option<&'static str> {
    result.err().map(|error| refusal_of(&error).unwrap_or_else(|| panic!("{error:?}")))
}

pub(super) async fn contract_ops_are_refused_below_protocol_6(testnet: &mut Testnet) {
    let owner = account(testnet, 0);
    let (deploy, token) = deployment(testnet, 0, 1, TOKEN, &SUPPLY.to_le_bytes()).await;
    let ops = [deploy, transfer(token, account(testnet, 1), 1), upgrade(token, TOKEN, owner)];
    for (protocol, expected) in [(5, Some("NEEDS_PROTOCOL")), (6, None)] {
        govern(testnet, &format!("chain upgrade --to {protocol}")).await;
        for op in &ops {
            assert_eq!(refusal(send(testnet, 0, vec![op.clone()]).await), expected, "protocol {protocol}");
        }
    }
}

pub(super) async fn grants_restrict_deployers_and_callers_separately(testnet: &mut Testnet) {
    let testnet = &*testnet;
    let tokens = [deploy_token(testnet, 3, 1).await, deploy_token(testnet, 4, 2).await];
    // The refusals of a deploy, an upgrade and a call by the creator of a token.
    let attempts = async |signer: usize| {
        let (own, token) = (account(testnet, signer), tokens[signer - 3]);
        let (deploy, _) = deployment(testnet, signer, 2, TOKEN, &SUPPLY.to_le_bytes()).await;
        let mut refusals = Vec::new();
        for op in [deploy, upgrade(token, TOKEN, own), transfer(token, account(testnet, 0), 1)] {
            refusals.push(refusal(send(testnet, signer, vec![op]).await));
        }
        refusals
    };
    let (yes, no) = (None, Some("NOT_PERMITTED"));
    for (change, of_3, of_4) in [
        ("grant @/code/ 3", [yes, yes, yes], [no, no, yes]),
        ("grant @/contract/ 4", [yes, yes, no], [no, no, yes]),
    ] {
        govern(testnet, &format!("chain acl {change}")).await;
        testnet.settled().await;
        assert_eq!(attempts(3).await, of_3, "account 3 after {change}");
        assert_eq!(attempts(4).await, of_4, "account 4 after {change}");
    }
}

/// Adds an RPC token to n0, and returns a client that uses it.
async fn client_with(testnet: &Testnet, name: &str, options: &[&str]) -> Client {
    let node = testnet.network.node("n0").unwrap();
    let added = run(&[&["token", "add", name, "--home", text(&node.home), "--json"], options].concat()).await;
    Client::with_token(&node.rpc, added.json()["secret"].as_str().unwrap()).unwrap()
}

fn is_allowed<T>(result: Result<T, ClientError>) -> bool {
    match result {
        Ok(_) => true,
        Err(ClientError::Rpc(RpcError::Forbidden { .. })) => false,
        Err(error) => panic!("{error}"),
    }
}

/// A client's permissions on a token contract of account 0.
async fn abilities(testnet: &Testnet, client: &Client, token: Account) -> Vec<&'static str> {
    let (owner, call) = (account(testnet, 0), transfer(token, account(testnet, 1), 1));
    let unsigned = testnet.unsigned(0, vec![call.clone()]);
    let submits = async |op| match refusal(send_through(testnet, client.clone(), 0, vec![op]).await) {
        None => true,
        Some("FORBIDDEN") => false,
        Some(other) => panic!("{other}"),
    };
    let follows = async { client.subscriber().await?.events(token, None).await };
    let abilities = [
        ("get", is_allowed(client.contract(token, At::Latest).await)),
        ("query", is_allowed(client.query_contract(token, "supply", b"", None, At::Latest).await)),
        ("estimate", is_allowed(client.estimate_contracts(&unsigned).await)),
        ("events", is_allowed(follows.await)),
        ("call", submits(call).await),
        ("upgrade", submits(upgrade(token, TOKEN, owner)).await),
    ];
    abilities.into_iter().filter_map(|(name, is_allowed)| is_allowed.then_some(name)).collect()
}

pub(super) async fn an_rpc_token_reaches_only_the_contracts_in_its_prefixes(testnet: &mut Testnet) {
    let [own, other] = [deploy_token(testnet, 0, 1).await, deploy_token(testnet, 0, 2).await];
    let (deploy, _) = deployment(testnet, 0, 1, TOKEN, &SUPPLY.to_le_bytes()).await;
    let prefix = String::from_utf8(descriptor_key(&own).0).unwrap();

    let caller = client_with(testnet, "caller", &["--prefix", &prefix]).await;
    assert_eq!(abilities(testnet, &caller, own).await, ["get", "query", "estimate", "events", "call"]);
    let dry_runs = async |client: &Client| {
        let mut payment = testnet.unsigned(0, vec![transfer(own, account(testnet, 1), 1)]);
        payment.expires_at_ms = unix_ms() + u64::try_from(LIFETIME.as_millis()).unwrap();
        is_allowed(client.simulate_unsigned(&payment).await)
    };
    assert!(!dry_runs(&caller).await, "a dry run shows the contract's storage");
    let inspector = client_with(testnet, "inspector", &["--prefix", &prefix, "--prefix", "@/data/"]).await;
    assert!(dry_runs(&inspector).await);
    assert_eq!(abilities(testnet, &caller, other).await, [""; 0]);
    assert_eq!(refusal(send_through(testnet, caller, 0, vec![deploy.clone()]).await), Some("FORBIDDEN"));

    let code_only = client_with(testnet, "code", &["--prefix", "@/code/"]).await;
    assert_eq!(abilities(testnet, &code_only, own).await, [""; 0]);
    let deployer =
        client_with(testnet, "deployer", &["--prefix", "@/code/", "--prefix", "@/contract/"]).await;
    assert_eq!(
        abilities(testnet, &deployer, own).await,
        ["get", "query", "estimate", "events", "call", "upgrade"]
    );
    assert_eq!(refusal(send_through(testnet, deployer, 0, vec![deploy]).await), None);

    let reader = client_with(testnet, "reader", &["--scope", "read"]).await;
    assert_eq!(abilities(testnet, &reader, own).await, ["get", "query", "estimate", "events"]);
    // A call returns the contract's output, which is a read.
    let sender = client_with(testnet, "sender", &["--scope", "submit"]).await;
    assert_eq!(abilities(testnet, &sender, own).await, [""; 0]);
}
