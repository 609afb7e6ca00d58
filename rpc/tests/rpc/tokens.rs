//! Tokens with scopes and prefixes, against every method and subscription of the tables.

use crate::socket::Socket;
use crate::support::{FakeNode, Network, TIP, devnet, get, post, put, secret, send};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;
use witan_rpc::encoding::write_hex;
use witan_rpc::server::{Grant, Scope, Token, Tokens, start_with_tokens};
use witan_rpc::*;
use witan_types::{Account, TxId, Wire as _};

const PRIMARY: &str = "the-token-that-grants-all";
/// Its base64url differs from its standard base64, in alphabet and padding.
const NAMED: &str = "the-token-of-an-application???~~~,";
const BOTH: &[Scope] = &[Scope::Read, Scope::Submit];

/// The methods whose examples any token may call. Check what a result can reveal before adding one.
const METADATA: &str = "rpc.discover node_status node_health node_version chain_getGenesis chain_listBlocks \
    chain_getSeal chain_getMembership chain_checkPositions tx_prepare tx_get shard_list shard_forKey shard_listMoves \
    shard_listHandoffs chain_subscribeBlocks tx_subscribe";

fn grant(tokens: &Tokens, scopes: &[Scope], prefixes: &[&str]) {
    let prefixes = (!prefixes.is_empty()).then(|| prefixes.iter().map(|it| it.as_bytes().to_vec()).collect());
    tokens.set_named([(Token::parse(NAMED).unwrap().digest(), Grant::new(scopes.to_vec(), prefixes))]);
}

/// A server whose client has the named token.
async fn serve(scopes: &[Scope], prefixes: &[&str]) -> (Network, Tokens) {
    let (node, tokens) = (Arc::new(FakeNode::default()), Tokens::default());
    grant(&tokens, scopes, prefixes);
    let config = RpcConfig { devnet: true, token: Token::parse(PRIMARY).ok(), ..RpcConfig::default() };
    let server = start_with_tokens(config, Vec::new(), None, tokens.clone(), node.clone()).await.unwrap();
    let client = Client::with_token(&format!("http://{}", server.local_addr()), NAMED).unwrap();
    (Network { server, node, client }, tokens)
}

async fn connect(network: &Network, token: &str) -> Socket {
    Socket::connect_with(network.server.local_addr(), &format!("Authorization: Bearer {token}\r\n")).await
}

async fn call(network: &Network, token: &str, method: &str, params: &Value) -> Value {
    let mut socket = connect(network, token).await;
    socket.send(1, method, params.clone()).await;
    socket.next().await.unwrap()
}

fn is_forbidden(answer: &Value) -> bool {
    answer["error"]["data"]["reason"] == "FORBIDDEN"
}

/// Calls the example of every method and subscription, and returns the names of those that are, and are not, allowed.
async fn walk(scopes: &[Scope], prefixes: &[&str]) -> (Vec<&'static str>, Vec<&'static str>) {
    let ((network, _), generator) =
        (serve(scopes, prefixes).await, &mut schemars::SchemaGenerator::default());
    let mut table = witan_rpc::methods::describe_all(generator);
    table.extend(witan_rpc::subscriptions::describe_all(generator).into_iter().map(|it| it.method));
    let (mut allowed, mut forbidden) = (Vec::new(), Vec::new());
    for method in table {
        let answer = call(&network, NAMED, method.name, &method.example).await;
        // A batch reports a refusal in its item.
        let is_refused = is_forbidden(&answer) || is_forbidden(&answer["result"]["items"][0]);
        if is_refused { forbidden.push(method.name) } else { allowed.push(method.name) }
    }
    (allowed, forbidden)
}

#[tokio::test]
async fn outside_its_prefix_a_token_gets_only_metadata_from_the_whole_table() {
    assert_eq!(walk(BOTH, &["mine/"]).await.0.join(" "), METADATA);
}

#[tokio::test]
async fn scopes_divide_the_whole_table() {
    assert!(walk(BOTH, &[]).await.1.is_empty());
    let writes = ["chain_recover", "tx_submit", "tx_submitBatch", "fault_set", "fault_clear"];
    assert_eq!(walk(&[Scope::Read], &[]).await.1, writes);
    // The example transaction has a check.
    assert_eq!(walk(&[Scope::Submit], &[]).await.0.join(" "), METADATA);
}

#[tokio::test]
async fn no_parameter_widens_an_allowed_request() {
    let (network, _) = serve(BOTH, &["name"]).await;
    let (own, other) = (write_hex(b"name"), write_hex(b"list"));
    let [own_tx, other_tx] = ["name", "list"].map(|key| write_hex(&put(key, b"", 1).encode()));
    let (id, account) = (TxId::default().to_string(), Account(secret().public()).to_string());
    for (method, mut params, change) in [
        ("state_get", json!({"key": own}), json!({"prove": true})),
        ("state_get", json!({"key": own, "strict": true}), json!({"key": other})),
        ("state_get", json!({"key": "name", "encoding": "utf8"}), json!({"encoding": "base64"})),
        ("state_getMany", json!({"keys": [own]}), json!({"keys": [own, other]})),
        ("state_history", json!({"key": own}), json!({"key": other})),
        ("state_scan", json!({"prefix": own}), json!({"prefix": write_hex(b"nam")})),
        ("state_scan", json!({"start": own, "end": write_hex(b"namf")}), json!({"end": null})),
        ("state_subscribe", json!({"prefix": own}), json!({"prefix": "0x"})),
        ("chain_getBlock", json!({"group": 1}), json!({"txs": "ids"})),
        ("chain_subscribeBlocks", json!({"group": 1}), json!({"txs": "full"})),
        ("tx_get", json!({"txId": id}), json!({"prove": true})),
        ("tx_subscribe", json!({"txId": id}), json!({"txId": null, "account": account})),
        ("tx_submit", json!({"tx": own_tx}), json!({"tx": other_tx})),
        ("tx_simulate", json!({"tx": own_tx}), json!({"tx": other_tx})),
    ] {
        let answer = call(&network, NAMED, method, &params).await;
        assert!(answer["error"].is_null(), "{method} {params}: {answer}");
        params.as_object_mut().unwrap().extend(change.as_object().unwrap().clone());
        let answer = call(&network, NAMED, method, &params).await;
        assert!(is_forbidden(&answer), "{method} {params}: {answer}");
    }
    let batch = call(&network, NAMED, "tx_submitBatch", &json!({"txs": [other_tx, own_tx]})).await;
    assert_eq!([0, 1].map(|index| is_forbidden(&batch["result"]["items"][index])), [true, false]);
    assert_eq!(*network.node.submitted.lock().unwrap(), [put("name", b"", 1), put("name", b"", 1)]);
}

#[tokio::test]
async fn neither_a_cursor_nor_a_long_list_leads_outside_the_prefix() {
    let (network, _) = serve(BOTH, &["name"]).await;
    let page = call(&network, PRIMARY, "state_scan", &json!({"prefix": "0x", "limit": 1})).await;
    let params = json!({"prefix": write_hex(b"name"), "cursor": page["result"]["nextCursor"]});
    let answer = call(&network, NAMED, "state_scan", &params).await;
    assert_eq!(answer["error"]["data"]["reason"], "CURSOR_INVALID", "{answer}");
    let keys = [vec!["name"; witan_rpc::methods::MAX_KEYS], vec!["list"]].concat();
    assert!(network.client.states(&keys, At::Latest).await.is_err());
}

#[tokio::test]
async fn a_receipt_needs_access_to_all_its_reads() {
    let (network, tokens) = serve(BOTH, &["name"]).await;
    // The fake node's receipts read the key "name".
    let status =
        network.client.submit(&put("name", b"", 1), Wait::Sealed, Duration::from_secs(5)).await.unwrap();
    network.node.chain.tell(status.clone());
    assert_eq!(network.client.transaction(status.tx_id).await.unwrap(), status);
    for (scopes, prefix) in [(BOTH, "mine/"), (&[Scope::Submit][..], "name")] {
        grant(&tokens, scopes, &[prefix]);
        let mut watch = network.client.subscriber().await.unwrap().transaction(status.tx_id).await.unwrap();
        for error in
            [network.client.transaction(status.tx_id).await.unwrap_err(), watch.next().await.unwrap_err()]
        {
            assert_eq!(error.rpc().map(RpcError::reason), Some("FORBIDDEN"));
            assert!(!error.to_string().contains("name"), "{error}");
        }
    }
}

#[tokio::test]
async fn a_change_closes_the_websockets_of_that_token_only() {
    let (network, tokens) = serve(BOTH, &["key/"]).await;
    let subscribe = async |token| {
        let mut socket = connect(&network, token).await;
        socket.send(1, "state_subscribe", json!({"prefix": write_hex(b"key/")})).await;
        socket.result(1).await;
        socket
    };
    let (mut primary, mut narrowed) = (subscribe(PRIMARY).await, subscribe(NAMED).await);
    grant(&tokens, &[Scope::Read], &["key/"]);
    assert_eq!(narrowed.close_code().await, 1008);

    let mut revoked = subscribe(NAMED).await;
    network.client.version().await.unwrap();
    tokens.set_named([]);
    network.node.chain.grow_to(TIP + 1);
    let last = revoked.next().await.unwrap();
    assert_eq!(last["params"]["result"]["error"]["data"]["reason"], "UNAUTHORIZED", "{last}");
    assert_eq!(revoked.close_code().await, 1008);
    assert_eq!(network.client.version().await.unwrap_err().rpc(), Some(&RpcError::Unauthorized));
    assert_eq!(primary.next().await.unwrap()["params"]["result"]["type"], "change");
}

#[tokio::test]
async fn the_first_token_closes_everything_but_probes_and_static_files() {
    let (node, tokens) = (Arc::new(FakeNode::default()), Tokens::default());
    let server =
        start_with_tokens(RpcConfig::default(), Vec::new(), None, tokens.clone(), node).await.unwrap();
    let address = server.local_addr();
    let mut anonymous = Socket::connect(address).await;
    grant(&tokens, BOTH, &[]);
    assert_eq!(anonymous.close_code().await, 1008);
    assert_eq!(post(address, "{}").await.status, 401);
    for path in ["/", "/ws", "//ws/", "/a-future-route", "/readyz/more"] {
        assert_eq!(get(address, path).await.status, 401, "{path}");
    }
    for path in ["/livez", "/readyz", "/openrpc.json", "/ui/"] {
        assert_eq!(get(address, path).await.status, 200, "{path}");
    }
}

/// The header with which a browser passes a token.
fn offer(token: &str) -> String {
    format!("Sec-WebSocket-Protocol: witan, witan.bearer.{}\r\n", URL_SAFE_NO_PAD.encode(token))
}

fn selected(head: &str) -> Vec<&str> {
    head.lines().filter_map(|line| line.strip_prefix("sec-websocket-protocol: ")).collect()
}

#[tokio::test]
async fn a_token_in_a_subprotocol_has_its_grant_until_it_is_revoked() {
    let (network, tokens) = serve(BOTH, &["name"]).await;
    // A proxy's basic authentication may occupy the header.
    let headers = format!("Authorization: Basic YTpi\r\n{}", offer(NAMED));
    let (mut socket, head) = Socket::handshake(network.server.local_addr(), &headers).await;
    assert_eq!(selected(&head), ["witan"], "{head}");
    socket.send(1, "state_get", json!({"key": "name", "encoding": "utf8"})).await;
    assert_eq!(socket.result(1).await["value"], "witan");
    socket.send(2, "state_get", json!({"key": "list", "encoding": "utf8"})).await;
    assert!(is_forbidden(&socket.next().await.unwrap()));
    tokens.set_named([]);
    assert_eq!(socket.close_code().await, 1008);
}

#[tokio::test]
async fn a_subprotocol_admits_only_an_upgrade_with_a_valid_token() {
    let (network, _) = serve(BOTH, &[]).await;
    let (address, unknown) = (network.server.local_addr(), "a-token-of-another-node");
    for headers in [
        offer(unknown),
        offer(unknown) + &offer(PRIMARY),
        format!("Authorization: Bearer {unknown}\r\n{}", offer(PRIMARY)),
        "Sec-WebSocket-Protocol: witan\r\n".to_owned(),
        "Sec-WebSocket-Protocol: witan, witan.bearer.!\r\n".to_owned(),
    ] {
        let (_, head) = Socket::handshake(address, &headers).await;
        assert!(head.starts_with("HTTP/1.1 401 ") && selected(&head).is_empty(), "{headers}{head}");
    }
    let json = "Content-Type: application/json\r\nContent-Length: 0\r\n";
    for (method, more) in
        [("GET", ""), ("POST", ""), ("POST", "Connection: Upgrade\r\nUpgrade: websocket\r\n")]
    {
        let reply = send(address, method, "/", &format!("{json}{more}{}", offer(PRIMARY)), b"").await;
        assert_eq!(reply.status, 401, "{method} {more}");
    }
}

#[tokio::test]
async fn a_node_without_tokens_selects_witan_if_offered_and_never_the_token() {
    let network = devnet().await;
    let only_token = offer(NAMED).replace("witan, ", "");
    for (headers, expected) in [(offer(NAMED), vec!["witan"]), (only_token, vec![]), (String::new(), vec![])]
    {
        let (_, head) = Socket::handshake(network.server.local_addr(), &headers).await;
        assert!(head.starts_with("HTTP/1.1 101 "), "{head}");
        assert_eq!(selected(&head), expected, "{headers}");
    }
}

#[tokio::test]
async fn the_hint_covers_a_token_that_the_node_does_not_know() {
    let (network, _) = serve(BOTH, &[]).await;
    let header = "Authorization: Bearer a-token-of-another-node\r\n";
    let reply = send(network.server.local_addr(), "POST", "/", header, b"").await;
    let hint = reply.json()["error"]["data"]["hint"].to_string();
    assert!(hint.contains("missing") && hint.contains("unknown"), "{hint}");
}
